//! Describes the state of the topics for operators, from the response to `/topics`.

use serde_json::Value;

use crate::http_client::text;

/// Maximum number of topics that a description names.
const NAMED_TOPICS: usize = 3;

/// Returns a description of each problem of the partitions.
pub(super) fn problems(topics: &Value) -> Vec<String> {
    let kinds = [
        ("without_leader", "have no leader"),
        ("out_of_sync", "have a replica that is down or behind"),
        ("moving", "are being moved"),
    ];
    let describe =
        |(field, problem)| Some(format!("{} {problem}", partitions(topics, |topic| &topic[field])?));
    kinds.into_iter().filter_map(describe).collect()
}

/// Describes the partitions that have a replica on `node`, if there are any.
pub(super) fn partitions_on(topics: &Value, node: u64) -> Option<String> {
    partitions(topics, |topic| &topic["replicas"][node.to_string()])
}

/// Returns whether partitions of `node` are being copied, and none of their topic lacks a leader.
pub(super) fn are_copied(topics: &Value, node: u64) -> bool {
    let mut topics = topics["topics"].as_array().into_iter().flatten();
    topics.any(|topic| {
        !topic["replicas"][node.to_string()].is_null() && topic["moving"] != 0 && topic["without_leader"] == 0
    })
}

/// Names the topics for which `count` is positive, and the sum. Returns `None` if there are none.
fn partitions(topics: &Value, count: impl Fn(&Value) -> &Value) -> Option<String> {
    let all = topics["topics"].as_array().into_iter().flatten();
    let found: Vec<_> =
        all.filter_map(|topic| Some((topic, count(topic).as_u64().filter(|count| *count > 0)?))).collect();
    let names: Vec<String> = found.iter().take(NAMED_TOPICS).map(|(topic, _)| text(&topic["name"])).collect();
    let others = match found.len() - names.len() {
        0 => String::new(),
        count => format!(" and {count} more"),
    };
    let sum: u64 = found.iter().map(|(_, count)| count).sum();
    (sum > 0).then(|| format!("{sum} partitions (topic {}{others})", names.join(", ")))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn problems_are_summed_over_the_topics() {
        let topic = |name, moving| json!({ "name": name, "moving": moving, "without_leader": 0, "replicas": { "2": 1 } });
        let topics = json!({ "topics": [topic("a", 0), topic("b", 2), topic("c", 1), topic("d", 0)] });
        assert_eq!(problems(&topics), ["3 partitions (topic b, c) are being moved"]);
        assert_eq!(partitions_on(&topics, 2).as_deref(), Some("4 partitions (topic a, b, c and 1 more)"));
        assert_eq!(
            (partitions_on(&topics, 1), are_copied(&topics, 1), are_copied(&topics, 2)),
            (None, false, true)
        );
    }
}

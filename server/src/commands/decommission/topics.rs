//! Describes the state of the topics and volumes for operators, from the response to `/topics`.

use serde_json::Value;

use crate::commands::common::output::text;

/// Describes the partitions that have a replica on `node`, if there are any.
pub(super) fn partitions_on(topics: &Value, node: u64) -> Option<String> {
    let all = topics["topics"].as_array().into_iter().flatten();
    let counts =
        all.filter_map(|topic| Some((text(&topic["name"]), topic["replicas"][node.to_string()].as_u64()?)));
    let (names, counts): (Vec<_>, Vec<_>) = counts.unzip();
    (!names.is_empty()).then(|| {
        format!(
            "{} (topic {})",
            node::count_of(counts.iter().sum::<u64>() as usize, "partition"),
            node::list_names(names)
        )
    })
}

/// Lists the replica sets other than partitions. Each entry has the JSON field, the noun for one set, and the data that it stores.
const SETS: [(&str, &str, &str); 3] =
    [("volumes", "volume", "objects"), ("ranges", "range", "SQL"), ("object_ranges", "range", "objects")];

fn sets_on(sets: &Value, node: u64) -> impl Iterator<Item = &Value> {
    let all = sets.as_array().into_iter().flatten();
    all.filter(move |set| set["nodes"].as_array().is_some_and(|nodes| nodes.iter().any(|id| *id == node)))
}

/// Describes the volumes and the ranges that have a replica on `node`, if there are any.
pub(super) fn volumes_and_ranges_on(response: &Value, node: u64) -> impl Iterator<Item = String> {
    SETS.into_iter().filter_map(move |(field, name, data)| {
        let count = sets_on(&response[field], node).count();
        (count > 0).then(|| format!("{} of {data}", node::count_of(count, name)))
    })
}

/// Returns whether the volumes or ranges of `node` are being copied or wait for their turn, or the partitions of a topic in
/// which none lacks a leader.
pub(super) fn are_copied(response: &Value, node: u64) -> bool {
    let mut topics = response["topics"].as_array().into_iter().flatten();
    let is_any_moving = |sets: &Value| sets.as_array().into_iter().flatten().any(|set| set["moving"] == true);
    SETS.iter().any(|(field, ..)| {
        sets_on(&response[field], node).next().is_some() && is_any_moving(&response[field])
    }) || topics.any(|topic| {
        !topic["replicas"][node.to_string()].is_null() && topic["moving"] != 0 && topic["without_leader"] == 0
    })
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn partitions_are_summed_over_the_topics() {
        let topic = |name, moving| json!({ "name": name, "moving": moving, "without_leader": 0, "replicas": { "2": 1 } });
        let topics = json!({ "topics": [topic("a", 0), topic("b", 2), topic("c", 1), topic("d", 0)] });
        assert_eq!(partitions_on(&topics, 2).as_deref(), Some("4 partitions (topic a, b, c, d)"));
        assert_eq!(
            (partitions_on(&topics, 1), are_copied(&topics, 1), are_copied(&topics, 2)),
            (None, false, true)
        );
    }
}

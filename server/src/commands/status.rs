//! Implements `holdfast status`, which describes the cluster and says whether it is healthy.

use std::{collections::BTreeMap, slice, time::Duration};

use node::Health;
use runtime::Clock;
use serde_json::{Value, json};

use super::common::{
    backup_status,
    node_args::NodeArgs,
    node_client::NodeClient,
    output::{list, table, text},
    owner_changes,
};
use crate::{
    exit::{ExitError, ExitReason, system},
    http_api::cluster_health::STATUS_PATH,
    report::{self, say},
    units::duration_text,
};

/// Interval at which `status --wait` asks again.
const STATUS_INTERVAL: Duration = Duration::from_millis(500);

/// Arguments of `holdfast status`.
#[derive(Debug, clap::Args)]
pub(crate) struct StatusArgs {
    #[command(flatten)]
    node_args: NodeArgs,
    /// Wait until the node runs and the cluster is healthy, for at most this number of seconds.
    #[arg(long, value_name = "SECONDS", default_value_t = 0)]
    wait: u64,
    /// Fail also after a warning, such as that the cluster would not survive the loss of some node.
    #[arg(long)]
    strict: bool,
}

/// Reports whether the cluster is healthy, and what is wrong if not. Waits until it is healthy, if the options say so.
pub(crate) fn status(options: &StatusArgs) -> Result<(), ExitError> {
    let runtime = runtime::task::runtime(1).map_err(system)?;
    let clock = Clock::real();
    let end = clock.time_since_boot().saturating_add(Duration::from_secs(options.wait));
    let mut known = None;
    let (client, Health { mut problems, mut warnings, survival, .. }) = loop {
        let is_last = || clock.time_since_boot() >= end;
        match known.take().map_or_else(|| NodeClient::new(&options.node_args), Ok) {
            Ok(client) => match client.get_as::<Health>(STATUS_PATH) {
                Ok(health) if health.problems.is_empty() || is_last() => break (client, health),
                Err(error) if is_last() => return Err(error),
                // A restarted node has a new token for its operator. A user's password stays valid.
                _ => known = Some(client).filter(|_| options.node_args.user.is_some()),
            },
            // The node may still be starting.
            Err(error) if error.exit == ExitReason::Unanswered && !is_last() => {}
            Err(error) => return Err(error),
        }
        runtime.block_on(runtime::time::sleep(STATUS_INTERVAL));
    };
    report::show(describe_cluster(&client)?);
    if options.strict {
        problems.append(&mut warnings);
    }
    report::record(
        json!({ "healthy": problems.is_empty(), "problems": problems, "warnings": warnings, "survival": survival }),
    );
    if let Some(survival) = &survival {
        say!("{}", [slice::from_ref(&survival.summary), &survival.obstacles].concat().join("\n  "));
    }
    warnings.iter().for_each(|warning| say!("warning: {warning}"));
    if !problems.is_empty() {
        return Err(ExitError::new(ExitReason::Unanswered, problems.join("\nholdfast: ")));
    }
    say!("the cluster is healthy");
    Ok(())
}

/// Describes the nodes, Raft groups, backups and tables of the cluster.
fn describe_cluster(client: &NodeClient) -> Result<String, ExitError> {
    let (nodes, groups) = (client.get_json("/nodes")?, client.get_json("/groups")?);
    let (tables, backups) = (client.get_json("/tables")?, backup_status::fetch(client)?);
    let topics = client.get_json("/topics")?;
    let group_names: Vec<_> =
        groups["groups"].as_array().into_iter().flatten().map(|group| text(&group["name"])).collect();
    let present =
        nodes["nodes"].as_array().into_iter().flatten().filter(|node| node["state"] != "gone").count();
    let present = node::count_of(present, "node");
    Ok(format!(
        "cluster {}, version {}: {present}, as node {} sees it\nRaft groups: {}\n{}{}{}{}",
        text(&nodes["name"]),
        nodes["version"],
        nodes["seen_by"],
        group_names.join(", "),
        describe_ranges(&topics["ranges"], "SQL") + &describe_ranges(&topics["object_ranges"], "objects"),
        backup_status::describe(&backups),
        describe_replicas(&tables),
        owner_changes::describe(&tables)
    ))
}

/// Says how many ranges of a store each node has, if the first one was split. `ranges` is from the response to `/topics`.
fn describe_ranges(ranges: &Value, store: &str) -> String {
    let Some(ranges) = ranges.as_array().filter(|ranges| !ranges.is_empty()) else {
        return String::new();
    };
    let mut counts: BTreeMap<u64, usize> = BTreeMap::new();
    for node in ranges.iter().flat_map(|range| range["nodes"].as_array()).flatten().filter_map(Value::as_u64)
    {
        *counts.entry(node).or_default() += 1;
    }
    let counts = Vec::from_iter(counts.iter().map(|(node, count)| format!("{count} on node {node}")));
    format!(
        "ranges of {store}: the first on all nodes, and {} more with replicas {}\n",
        ranges.len(),
        counts.join(", ")
    )
}

/// Says when the replicas of each table were last compared completely, and which nodes have prevented it since. Also
/// says how many deletions the node keeps, because deletions are not purged while a node is absent. `tables` is the
/// response to `/tables`. Tables that only one node stores are left out.
fn describe_replicas(tables: &Value) -> String {
    let titles = ["table", "replicas compared", "deletions on disk", "waits for node"];
    let mut rows = vec![titles.map(str::to_owned)];
    for table in tables["tables"].as_array().into_iter().flatten().filter(|table| table["shared"] == true) {
        let compared = match table["compared_seconds_ago"].as_u64() {
            Some(seconds) => format!("{} ago", duration_text(seconds)),
            None => "not since the start of this node".to_owned(),
        };
        rows.push([
            format!("{}.{}", text(&table["keyspace"]), text(&table["name"])),
            compared,
            text(&table["deletions"]),
            list(&table["absent"]),
        ]);
    }
    if rows.len() == 1 { String::new() } else { table(&rows) }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_status_says_when_replicas_were_compared() {
        let table = |name: &str, shared: bool, seconds: Option<u64>, absent: &[u64]| {
            json!({
                "keyspace": "k",
                "name": name,
                "shared": shared,
                "compared_seconds_ago": seconds,
                "absent": absent,
                "deletions": 1234,
            })
        };
        let tables = [table("a", true, Some(90_000), &[]), table("b", true, None, &[2, 3])];
        let described = describe_replicas(&json!({ "tables": tables }));
        let lines: Vec<&str> = described.lines().collect();
        assert_eq!(lines.len(), 3);
        assert!(lines[1].contains("25 h ago") && lines[1].contains("1234"), "{described}");
        assert!(lines[2].ends_with("2,3"), "{described}");
        assert_eq!(describe_replicas(&json!({ "tables": [table("c", false, None, &[])] })), "");
    }
}

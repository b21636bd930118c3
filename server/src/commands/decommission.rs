//! Implements `holdfast decommission`. The cluster moves the data of the node to other nodes, and then removes the
//! node. The command only reports the progress, so it may be interrupted and repeated.

mod topics;

use std::{collections::BTreeMap, time::Duration};

use serde_json::Value;

use super::common::{
    node_args::NodeArgs,
    node_client::NodeClient,
    output::{list, text},
    owner_changes::{keyspaces, progress},
};
use crate::{
    exit::{ExitError, ExitReason, system},
    report::say,
};

/// Interval between checks whether the node has left the cluster.
const CHECK_EVERY: Duration = Duration::from_millis(500);
/// Number of checks without progress after which the command fails. 240 checks take two minutes.
const MAX_CHECKS: u32 = 240;

/// Arguments of `holdfast decommission`.
#[derive(Debug, clap::Args)]
pub(crate) struct DecommissionArgs {
    /// Ids of the nodes to remove, without the node that executes the command. `holdfast nodes` lists the ids.
    #[arg(required = true, value_name = "NODE")]
    nodes: Vec<u64>,
    #[command(flatten)]
    node_args: NodeArgs,
}

/// Lets all nodes begin to leave at once, so that they give each other no data. Waits until they have left.
pub(crate) fn decommission(options: &DecommissionArgs) -> Result<(), ExitError> {
    let client = NodeClient::new(&options.node_args)?;
    let ids = Vec::from_iter(options.nodes.iter().map(u64::to_string)).join(",");
    client.post(&format!("/nodes/{ids}/decommission"))?;
    await_removal(&client, &options.nodes)
}

/// Reports the progress of the nodes that leave, and waits until the cluster has removed them.
///
/// The nodes take turns in moving their data, so the command fails only if none of them makes progress.
fn await_removal(client: &NodeClient, nodes: &[u64]) -> Result<(), ExitError> {
    let runtime = runtime::task::runtime(1).map_err(system)?;
    let mut reports = BTreeMap::from_iter(nodes.iter().map(|node| (*node, String::new())));
    let mut checks = 0;
    loop {
        let known = client.get_json("/nodes")?;
        for (node, _) in reports.extract_if(.., |node, _| is_removed(&known, *node)) {
            say!(
                "node {node} has no data any more and was removed from the cluster; its process ends by itself"
            );
            checks = 0;
        }
        let Some((node, report)) = reports.first_key_value() else { return Ok(()) };
        if checks > MAX_CHECKS {
            let why = format!("node {node} {report}, as far as the node at {} knows", client.address());
            return Err(ExitError::new(ExitReason::Unanswered, why));
        }
        let groups = client.get_json("/groups")?;
        let tables = client.get_json("/tables")?;
        let topics = client.get_json("/topics")?;
        for (node, report) in &mut reports {
            let data = describe_data(&groups, &tables, &topics, *node);
            if data != *report {
                say!("node {node} {data}");
                *report = data;
                checks = 0;
            }
        }
        // Time spent on copying does not count, because a large range or partition may take longer than the limit.
        let is_copied = |node: &u64| are_rows_copied(&tables, *node) || topics::are_copied(&topics, *node);
        checks += u32::from(!reports.keys().any(is_copied));
        runtime.block_on(runtime::time::sleep(CHECK_EVERY));
    }
}

/// Returns whether the cluster has removed a node, according to the response to `/nodes`.
fn is_removed(nodes: &Value, node: u64) -> bool {
    let mut nodes = nodes["nodes"].as_array().into_iter().flatten();
    nodes.any(|known| known["id"] == node && known["state"] == "gone")
}

/// Describes the data that a node still has, according to the responses to `/groups`, `/tables` and `/topics`.
fn describe_data(groups: &Value, tables: &Value, topics: &Value, node: u64) -> String {
    let rows = keyspaces_on(tables, node).map(|keyspace| {
        let name = text(&keyspace["name"]);
        let awaited = list(&keyspace["waits_for"]);
        let awaited = has_awaited_node(keyspace).then(|| format!("waits for node {awaited}"));
        let details: Vec<String> = progress(keyspace).into_iter().chain(awaited).collect();
        if details.is_empty() { name } else { format!("{name} ({})", details.join(", ")) }
    });
    let data = [("replicas of", groups_on(groups, node)), ("rows of", rows.collect())];
    let data = data.into_iter().filter(|(_, names)| !names.is_empty());
    let data: Vec<String> = data
        .map(|(kind, names)| format!("{kind} {}", names.join(", ")))
        .chain(topics::partitions_on(topics, node))
        .chain(topics::volumes_and_ranges_on(topics, node))
        .collect();
    match data.is_empty() {
        true => "has no data any more, and is being removed".to_owned(),
        false => format!("still has {}", data.join(", and ")),
    }
}

/// Returns the names of the Raft groups that have a replica on `node` or should have one. Groups whose members are
/// unknown are included.
fn groups_on(groups: &Value, node: u64) -> Vec<String> {
    let has_replica = |group: &&Value| {
        let is_in = |ids: &Value| ids.as_array().is_none_or(|ids| ids.iter().any(|id| *id == node));
        ["voters", "learners", "leaving"].iter().any(|of| is_in(&group[of]))
            || ["voters", "learners"].iter().any(|of| is_in(&group["wanted"][of]))
    };
    let groups = groups["groups"].as_array().into_iter().flatten();
    groups.filter(has_replica).map(|group| text(&group["name"])).collect()
}

/// Returns the keyspaces of which `node` stores rows, or of which it still has to remove some.
fn keyspaces_on(tables: &Value, node: u64) -> impl Iterator<Item = &Value> {
    let is_in = move |ids: &Value| ids.as_array().into_iter().flatten().any(|id| *id == node);
    keyspaces(tables).filter(move |keyspace| is_in(&keyspace["owners"]) || is_in(&keyspace["removing"]))
}

/// Returns whether rows of `node` are being copied, and all nodes that this needs are alive.
fn are_rows_copied(tables: &Value, node: u64) -> bool {
    keyspaces_on(tables, node).any(|keyspace| keyspace["stage"] == "copying" && !has_awaited_node(keyspace))
}

/// Returns whether the rows of a keyspace cannot move because a node is down.
fn has_awaited_node(keyspace: &Value) -> bool {
    keyspace["waits_for"].as_array().is_some_and(|ids| !ids.is_empty())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_data_that_a_node_still_has_is_listed() {
        let group = |name: &str, voters: &[u64], wanted: &[u64]| {
            let wanted = json!({ "voters": wanted, "learners": [] });
            json!({ "name": name, "wanted": wanted, "voters": voters, "learners": [], "leaving": [] })
        };
        let groups = json!({ "groups": [group("catalog", &[1, 3], &[1]), group("etcd", &[1], &[1])] });
        let keyspace = |stage: Option<&str>, owners: &[u64], removing: &[u64], waits_for: &[u64]| {
            let keyspace = json!({
                "name": "shop",
                "stage": stage,
                "copied": 1,
                "ranges": 9,
                "owners": owners,
                "removing": removing,
                "waits_for": waits_for,
            });
            json!({ "keyspaces": [keyspace] })
        };
        for (tables, expected, are_copied) in [
            (keyspace(None, &[1, 3], &[], &[]), "catalog, and rows of shop", false),
            (keyspace(Some("waiting"), &[1, 3], &[], &[]), "catalog, and rows of shop (waiting)", false),
            (keyspace(Some("copying"), &[1, 3], &[], &[]), "(copying, 1 of 9 ranges done)", true),
            (keyspace(Some("copying"), &[1, 3], &[], &[2]), "ranges done, waits for node 2)", false),
            (keyspace(None, &[1], &[3], &[]), "rows of shop (removing old rows)", false),
            (keyspace(Some("copying"), &[1, 2], &[], &[]), "still has replicas of catalog", false),
        ] {
            let data = describe_data(&groups, &tables, &Value::Null, 3);
            assert!(data.ends_with(expected), "{data}");
            assert_eq!(are_rows_copied(&tables, 3), are_copied, "{data}");
        }
        assert_eq!(
            describe_data(&groups, &json!({ "keyspaces": [] }), &Value::Null, 4),
            "has no data any more, and is being removed"
        );
    }

    #[test]
    fn the_command_ends_when_the_node_is_gone() {
        let nodes =
            |state: &str| json!({ "nodes": [{ "id": 1, "state": "gone" }, { "id": 3, "state": state }] });
        assert!(is_removed(&nodes("gone"), 3) && !is_removed(&nodes("leaving"), 3));
        assert!(!is_removed(&nodes("gone"), 4), "the node that was asked does not know it yet");
    }
}

//! Implements the commands that an operator sends to a running node: `holdfast status`, `settings`, `move-leaders`,
//! `drain`, `decommission`, `forget` and `repair accept-loss`.
//!
//! The commands are idempotent. Each exits with code 0 only after its work is done.

use std::time::Duration;

use node::Health;
use runtime::Clock;
use serde_json::Value;

use super::common::{
    backup_status,
    node_client::NodeClient,
    output::{list, table, text},
    owner_changes,
};
use crate::{
    cli::{AcceptLossArgs, ForgetArgs, NodeArgs, SettingsArgs, StatusArgs},
    exit::{ExitError, ExitReason, system},
    http_api::cluster_health::STATUS_PATH,
    units::duration_text,
};

/// Interval at which `status --wait` asks again.
const STATUS_INTERVAL: Duration = Duration::from_millis(500);

/// Reports whether the cluster is healthy, and what is wrong if not. Waits until it is healthy, if the options say so.
pub(crate) fn status(options: &StatusArgs) -> Result<(), ExitError> {
    let client = NodeClient::new(&options.node_args)?;
    let runtime = runtime::task::runtime(1).map_err(system)?;
    let clock = Clock::real();
    let end = clock.time_since_boot() + Duration::from_secs(options.wait);
    let Health { mut problems, mut warnings } = loop {
        let health = client.get_as::<Health>(STATUS_PATH);
        if health.as_ref().is_ok_and(|health| health.problems.is_empty()) || clock.time_since_boot() >= end {
            break health?;
        }
        runtime.block_on(runtime::time::sleep(STATUS_INTERVAL));
    };
    print!("{}", describe_cluster(&client)?);
    if options.strict {
        problems.append(&mut warnings);
    }
    warnings.iter().for_each(|warning| println!("warning: {warning}"));
    if !problems.is_empty() {
        return Err(ExitError::new(ExitReason::Unanswered, problems.join("\nholdfast: ")));
    }
    println!("the cluster is healthy");
    Ok(())
}

/// Describes the nodes, Raft groups, backups and tables of the cluster.
fn describe_cluster(client: &NodeClient) -> Result<String, ExitError> {
    let (nodes, groups) = (client.get_json("/nodes")?, client.get_json("/groups")?);
    let (tables, backups) = (client.get_json("/tables")?, backup_status::fetch(client)?);
    let group_names: Vec<_> =
        groups["groups"].as_array().into_iter().flatten().map(|group| text(&group["name"])).collect();
    let present =
        nodes["nodes"].as_array().into_iter().flatten().filter(|node| node["state"] != "gone").count();
    Ok(format!(
        "cluster {}, version {}: {present} nodes, as node {} sees it\nRaft groups: {}\n{}{}{}",
        text(&nodes["name"]),
        nodes["version"],
        nodes["seen_by"],
        group_names.join(", "),
        backup_status::describe(&backups),
        describe_replicas(&tables),
        owner_changes::describe(&tables)
    ))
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

/// Shows the cluster-wide settings, or changes one.
pub(crate) fn settings(options: &SettingsArgs) -> Result<(), ExitError> {
    let client = NodeClient::new(&options.query_args.node_args)?;
    if let Some(change) = &options.change {
        let invalid = || ExitError::new(ExitReason::Settings, format!("{change:?} is not NAME=VALUE"));
        let (name, value) = change.split_once('=').ok_or_else(invalid)?;
        if !is_plain(name) || !is_plain(value) {
            return Err(invalid());
        }
        client.post(&format!("/settings/{name}/{value}"))?;
    }
    let response = client.get_or_print("/settings", options.query_args.json)?;
    let Some(response) = response else { return Ok(()) };
    let mut rows = vec![["setting", "value", "default", "meaning"].map(str::to_owned)];
    for setting in response["settings"].as_array().into_iter().flatten() {
        rows.push(["name", "value", "default", "about"].map(|field| text(&setting[field])));
    }
    print!("{}", table(&rows));
    Ok(())
}

/// Returns whether a text can be a part of a path without escaping.
fn is_plain(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"._-".contains(&byte))
}

/// Hands over the Raft leadership of a node to other nodes.
pub(crate) fn move_leaders(options: &NodeArgs) -> Result<(), ExitError> {
    let client = NodeClient::new(options)?;
    client.post("/leaders/move")?;
    println!("the node at {} leads no Raft group that another node could lead", client.address());
    Ok(())
}

/// Hands over the Raft leadership of a node and disconnects its clients.
pub(crate) fn drain(options: &NodeArgs) -> Result<(), ExitError> {
    let client = NodeClient::new(options)?;
    client.post("/drain")?;
    println!(
        "the node at {} has no clients, and leads no Raft group that another node could lead; it can be stopped now",
        client.address()
    );
    Ok(())
}

/// Removes a dead node from the cluster.
pub(crate) fn forget(options: &ForgetArgs) -> Result<(), ExitError> {
    let target = &options.target_node_args;
    let rows = if options.discard_rows { "/discard-rows" } else { "" };
    let groups = if options.discard_groups { "/discard-groups" } else { "" };
    NodeClient::new(&target.node_args)?.post(&format!("/nodes/{}/forget{rows}{groups}", target.node))?;
    println!("node {} was removed from the cluster", target.node);
    Ok(())
}

/// Lets clients read the ranges of a keyspace whose rows were lost.
pub(crate) fn accept_loss(options: &AcceptLossArgs) -> Result<(), ExitError> {
    let keyspace = &options.keyspace;
    if !is_plain(keyspace) {
        return Err(ExitError::new(
            ExitReason::Settings,
            format!("{keyspace:?} is not the name of a keyspace"),
        ));
    }
    NodeClient::new(&options.node_args)?.post(&format!("/keyspaces/{keyspace}/accept-loss"))?;
    println!("clients can read all rows of {keyspace} that still exist");
    Ok(())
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

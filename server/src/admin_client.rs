//! Implements the commands that an operator sends to a running node: `holdfast status`, `settings`, `move-leaders`,
//! `drain`, `decommission`, `forget` and `repair accept-loss`.
//!
//! The commands are idempotent. Each exits with code 0 only after its work is done.

pub(crate) mod backups;
mod decommission;
mod owner_changes;
mod topics;

use std::time::Duration;

use runtime::Clock;
use serde_json::Value;

pub(crate) use self::decommission::decommission;
use crate::{
    cli::{AcceptLossArgs, ForgetArgs, NodeArgs, SettingsArgs, StatusArgs},
    exit::{ExitError, ExitReason, system},
    http_client::{duration_text, list, table, text},
    node_client::NodeClient,
};

/// Interval at which `status --wait` asks again.
const STATUS_INTERVAL: Duration = Duration::from_secs(1);

/// Reports whether the cluster is healthy, and what is wrong if not. Waits until it is healthy, if the options say so.
pub(crate) fn status(options: &StatusArgs) -> Result<(), ExitError> {
    let client = NodeClient::new(&options.node_args)?;
    let runtime = runtime::task::runtime(1).map_err(system)?;
    let clock = Clock::real();
    let end = clock.time_since_boot() + Duration::from_secs(options.wait);
    loop {
        let report = report(&client);
        let is_healthy = report.as_ref().is_ok_and(|(_, problems)| problems.is_empty());
        if is_healthy || clock.time_since_boot() >= end {
            let (text, problems) = report?;
            print!("{text}");
            if is_healthy {
                println!("the cluster is healthy");
                return Ok(());
            }
            return Err(ExitError::new(ExitReason::Unanswered, problems.join("\nholdfast: ")));
        }
        runtime.block_on(runtime::time::sleep(STATUS_INTERVAL));
    }
}

/// Describes the state of the cluster. Returns the description, and all problems.
fn report(client: &NodeClient) -> Result<(String, Vec<String>), ExitError> {
    let (nodes, groups) = (client.get_json("/nodes")?, client.get_json("/groups")?);
    let (tables, topics) = (client.get_json("/tables")?, client.get_json("/topics")?);
    let backups = backups::fetch(client)?;
    let problems = [
        find_problems(&nodes, &groups),
        owner_changes::problems(&tables),
        topics::problems(&topics),
        backups::problems(&backups),
    ]
    .concat();
    let group_names: Vec<_> =
        groups["groups"].as_array().into_iter().flatten().map(|group| text(&group["name"])).collect();
    let present =
        nodes["nodes"].as_array().into_iter().flatten().filter(|node| node["state"] != "gone").count();
    let text = format!(
        "cluster {}, version {}: {present} nodes, as node {} sees it\nRaft groups: {}\n{}{}{}",
        text(&nodes["name"]),
        nodes["version"],
        nodes["seen_by"],
        group_names.join(", "),
        backups::describe(&backups),
        describe_replicas(&tables),
        owner_changes::describe(&tables)
    );
    Ok((text, problems))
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

/// Returns a description of each problem that the responses to `/nodes` and `/groups` show.
fn find_problems(nodes: &Value, groups: &Value) -> Vec<String> {
    let mut problems = Vec::new();
    if nodes["disk_full"] == true {
        problems.push(format!(
            "the disk of node {} is full: free some space there, so that the node can write again",
            nodes["seen_by"]
        ));
    }
    for node in nodes["nodes"].as_array().into_iter().flatten() {
        let (id, state) = (&node["id"], text(&node["state"]));
        match &*state {
            "gone" => {}
            "member" if node["alive"] == true => {
                problems.extend(describe_clocks(node, &nodes["seen_by"]));
            }
            "member" => problems.push(format!("node {id} does not respond")),
            "joining" => problems.push(format!("node {id} was accepted and has not started yet")),
            _ => problems.push(format!("node {id} is {state}")),
        }
    }
    for group in groups["groups"].as_array().into_iter().flatten() {
        let name = text(&group["name"]);
        if group["damaged"] == true {
            problems.push(format!(
                "the state of the Raft group {name} is damaged on this node, and is being replaced"
            ));
        }
        // A queried node that has just joined does not know the voters yet.
        if group["voters"].as_array().is_none_or(Vec::is_empty) {
            continue;
        }
        if group["leader"].is_null() {
            problems.push(format!("the Raft group {name} has no leader"));
        }
        let is_placed = ["voters", "learners"].iter().all(|of| group[of] == group["wanted"][of]);
        if !is_placed || group["leaving"].as_array().is_some_and(|leaving| !leaving.is_empty()) {
            problems.push(format!("the replicas of the Raft group {name} are still being moved"));
        }
    }
    problems
}

/// Says which clock is ahead if a node exchanges no rows with the queried node `seen_by` because of their clocks, and
/// what to do. `node` is an entry of the response to `/nodes`.
fn describe_clocks(node: &Value, seen_by: &Value) -> Option<String> {
    let limit_ms = runtime::CLOCK_DIFFERENCE_MAX_US / 1_000;
    let ahead_ms = |field: &str| node[field].as_i64().unwrap_or(0);
    let difference_ms = ahead_ms("clock_ahead_ms");
    let excess_ms = difference_ms.unsigned_abs().checked_sub(limit_ms).filter(|excess_ms| *excess_ms > 0)?;
    let (ahead, behind) = if difference_ms > 0 { (&node["id"], seen_by) } else { (seen_by, &node["id"]) };
    if ahead_ms("wall_clock_ahead_ms").unsigned_abs() > limit_ms {
        let seconds = difference_ms.unsigned_abs() / 1_000;
        return Some(format!(
            "the clock of node {ahead} is {seconds} s ahead of that of node {behind}, so these nodes exchange no rows: \
             set the clocks with NTP"
        ));
    }
    // The node continues with the later times, because its new writes would otherwise lose against its earlier ones.
    Some(format!(
        "node {ahead} has written rows while its clock was ahead, so it exchanges no rows with node {behind} for another \
         {} min: wait, or replace node {ahead}",
        excess_ms.div_ceil(60_000)
    ))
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
    NodeClient::new(&target.node_args)?.post(&format!("/nodes/{}/forget{rows}", target.node))?;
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

    #[test]
    fn only_real_problems_are_reported() {
        let node = |id: u64, state: &str, alive: bool| json!({ "id": id, "state": state, "alive": alive });
        let group = |voters: &[u64], leader: Option<u64>| {
            let wanted = json!({ "voters": [1, 2, 3], "learners": [] });
            json!({ "name": "g", "wanted": wanted, "voters": voters, "learners": [], "leaving": [], "leader": leader })
        };
        let find_problems = |nodes: Vec<Value>, groups: Vec<Value>| {
            super::find_problems(&json!({ "nodes": nodes }), &json!({ "groups": groups }))
        };
        let healthy = vec![node(1, "member", true), node(2, "gone", false)];
        assert_eq!(find_problems(healthy, vec![group(&[1, 2, 3], Some(1)), group(&[], None)]), [""; 0]);
        let faulty = vec![node(1, "member", false), node(2, "joining", false), node(3, "leaving", true)];
        let problems = find_problems(faulty, vec![group(&[1, 2], None)]);
        assert_eq!(problems.len(), 5, "{problems:?}");
    }

    #[test]
    fn clocks_that_differ_are_reported_with_the_node_that_is_ahead() {
        let describe = |clock_ahead_ms: i64, wall_clock_ahead_ms: i64| {
            let node = json!({ "id": 3, "clock_ahead_ms": clock_ahead_ms, "wall_clock_ahead_ms": wall_clock_ahead_ms });
            describe_clocks(&node, &json!(1)).unwrap_or_default()
        };
        assert_eq!([describe(10_000, 10_000), describe(-9_000, 0)], ["", ""]);
        assert!(describe(60_000, 60_000).starts_with("the clock of node 3 is 60 s ahead of that of node 1"));
        assert!(
            describe(-60_000, -60_000).starts_with("the clock of node 1 is 60 s ahead of that of node 3")
        );
        let waits = describe(3_600_000, 5);
        assert!(waits.starts_with("node 3 has written rows") && waits.contains("another 60 min"), "{waits}");
        assert!(describe(-3_600_000, 5).ends_with("replace node 1"));
    }
}

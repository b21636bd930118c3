//! Implements `holdfast groups`, which lists the Raft groups of the cluster.

use serde_json::Value;

use super::common::{
    node_args::NodeArgs,
    node_client::NodeClient,
    output::{list, table, text},
};
use crate::{exit::ExitError, report};

/// Prints the Raft groups of the cluster.
pub(crate) fn groups(node_args: &NodeArgs) -> Result<(), ExitError> {
    let response = NodeClient::new(node_args)?.get_or_record("/groups")?;
    let Some(response) = response else { return Ok(()) };
    let mut rows = vec![
        ["group", "name", "leader", "voters", "learners", "wanted", "applied", "state"].map(str::to_owned),
    ];
    for group in response["groups"].as_array().into_iter().flatten() {
        let wanted = [&group["wanted"]["voters"], &group["wanted"]["learners"]].map(list);
        rows.push([
            text(&group["id"]),
            text(&group["name"]),
            text(&group["leader"]),
            list(&group["voters"]),
            list(&group["learners"]),
            wanted.into_iter().filter(|nodes| nodes != "-").collect::<Vec<_>>().join(" + "),
            text(&group["applied"]),
            match &group["damaged"] {
                Value::Bool(true) => "damaged here, being replaced".to_owned(),
                Value::Bool(false) => "sound".to_owned(),
                _ => "-".to_owned(),
            },
        ]);
    }
    report::show(table(&rows));
    Ok(())
}

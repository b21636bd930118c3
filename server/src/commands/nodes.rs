//! Implements `holdfast nodes`, which lists the nodes of the cluster.

use super::common::{
    node_args::NodeArgs,
    node_client::NodeClient,
    output::{table, text},
};
use crate::{
    exit::ExitError,
    report::{self, say},
};

/// Prints the nodes of the cluster.
pub(crate) fn nodes(node_args: &NodeArgs) -> Result<(), ExitError> {
    let response = NodeClient::new(node_args)?.get_or_record("/nodes")?;
    let Some(response) = response else { return Ok(()) };
    say!(
        "cluster {} ({}), version {}\n",
        text(&response["name"]),
        text(&response["cluster"]),
        response["version"]
    );
    let mut rows = vec![["node", "state", "alive", "region", "zone", "address"].map(str::to_owned)];
    for node in response["nodes"].as_array().into_iter().flatten() {
        let alive = if node["alive"] == true { "yes" } else { "no" };
        rows.push([
            text(&node["id"]),
            text(&node["state"]),
            alive.to_owned(),
            text(&node["region"]),
            text(&node["zone"]),
            text(&node["addresses"]["node"]),
        ]);
    }
    report::show(table(&rows));
    Ok(())
}

//! Implements `holdfast settings`, which shows and changes the cluster-wide settings.

use super::common::{
    node_args::NodeArgs,
    node_client::{NodeClient, is_plain},
    output::{table, text},
};
use crate::{
    exit::{ExitError, ExitReason},
    report,
};

/// Arguments of `holdfast settings`.
#[derive(Debug, clap::Args)]
pub(crate) struct SettingsArgs {
    /// Setting to change. `NAME=default` restores the default.
    #[arg(value_name = "NAME=VALUE")]
    change: Option<String>,
    #[command(flatten)]
    node_args: NodeArgs,
}

/// Shows the cluster-wide settings, or changes one.
pub(crate) fn settings(options: &SettingsArgs) -> Result<(), ExitError> {
    let client = NodeClient::new(&options.node_args)?;
    if let Some(change) = &options.change {
        post_change(&client, "/settings", change)?;
    }
    let response = client.get_or_record("/settings")?;
    let Some(response) = response else { return Ok(()) };
    let mut rows = vec![["setting", "value", "default", "meaning"].map(str::to_owned)];
    for setting in response["settings"].as_array().into_iter().flatten() {
        rows.push(["name", "value", "default", "about"].map(|field| text(&setting[field])));
    }
    report::show(table(&rows));
    Ok(())
}

/// Sends the change `NAME=VALUE` to the settings at `path`.
pub(super) fn post_change(client: &NodeClient, path: &str, change: &str) -> Result<(), ExitError> {
    let invalid = || ExitError::new(ExitReason::Settings, format!("{change:?} is not NAME=VALUE"));
    let (name, value) = change.split_once('=').ok_or_else(invalid)?;
    if !is_plain(name) || !is_plain(value) {
        return Err(invalid());
    }
    client.post(&format!("{path}/{name}/{value}"))
}

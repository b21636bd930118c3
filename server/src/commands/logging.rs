//! Implements `holdfast logging`, which shows and changes the settings of a node's log output.

use super::{
    common::{node_args::NodeArgs, node_client::NodeClient, output::text},
    settings::post_change,
};
use crate::{exit::ExitError, logging::LOGGING_PATH, report::say};

/// Arguments of `holdfast logging`.
#[derive(Debug, clap::Args)]
pub(crate) struct LoggingArgs {
    /// Setting to change: `level=error|warn|info|debug`, `format=text|json` or `slow_request_ms=NUMBER`.
    #[arg(value_name = "NAME=VALUE")]
    change: Option<String>,
    #[command(flatten)]
    node_args: NodeArgs,
}

pub(crate) fn logging(options: &LoggingArgs) -> Result<(), ExitError> {
    let client = NodeClient::new(&options.node_args)?;
    if let Some(change) = &options.change {
        post_change(&client, LOGGING_PATH, change)?;
    }
    let Some(settings) = client.get_or_record(LOGGING_PATH)? else { return Ok(()) };
    for (name, value) in settings.as_object().into_iter().flatten() {
        say!("{name}={}", text(value));
    }
    Ok(())
}

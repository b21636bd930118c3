//! Implements `holdfast replace`, which is another way to write `holdfast start --replace`.

use crate::start::args::StartArgs;

/// Arguments of `holdfast replace`.
#[derive(Debug, clap::Args)]
pub(crate) struct ReplaceArgs {
    /// Id of the dead node. `holdfast nodes` lists the ids.
    #[arg(value_name = "ID", requires = "join", value_parser = clap::value_parser!(u64).range(1..))]
    dead: u64,
    #[command(flatten)]
    start: StartArgs,
}

impl ReplaceArgs {
    /// Returns the equivalent arguments of `holdfast start`.
    pub(crate) fn start(self) -> StartArgs {
        StartArgs { replace: Some(self.dead), ..self.start }
    }
}

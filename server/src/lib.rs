//! Implements the binary `holdfast`, which consists of three programs. Each uses only those after it:
//!
//! 1. `commands` defines the command line, and runs the commands of an operator.
//! 2. `start` assembles a node, runs it and stops it.
//! 3. `http_api` answers the HTTP requests of commands, load balancers and monitoring.
//!
//! The other modules are shared, and use none of the three. `simulated` and `fuzzing` are entry points for tests.
//!
//! A node consists of the client protocols and the replicated store. This crate connects the two, which otherwise know
//! only the traits and types of the crate `api`.

// All standard output goes through `report`, so that `--json` works for every command.
#![warn(clippy::print_stdout)]

mod address;
mod client_access;
mod client_drain;
mod commands;
mod data_directory;
mod exit;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
mod http_api;
mod logging;
mod memory_total;
mod protocols;
mod report;
mod settings;
pub mod simulated;
mod start;
mod tls_settings;
mod units;

use std::process::ExitCode;

use protocol_common::ProtocolSpec;

pub use protocols::CLIENT_PROTOCOLS;

/// Parses the command line, runs the command, and returns the exit code. Nodes serve the client protocols
/// `protocols`, which must begin with [`CLIENT_PROTOCOLS`].
pub fn main(protocols: &[&'static ProtocolSpec]) -> ExitCode {
    runtime::panics::install_hook();
    protocols::install(protocols);
    logging::install();
    match commands::run() {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            report::fail(&error);
            ExitCode::from(error.exit.code())
        }
    }
}

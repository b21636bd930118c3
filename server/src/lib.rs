//! Implements the binary `holdfast`: command line, settings, operator commands, and the assembly of a node.
//!
//! A node consists of the client protocols and the replicated store. This crate connects the two, which otherwise know
//! only the traits and types of the crate `api`.

mod cli;
mod client_access;
mod client_drain;
mod commands;
mod data_directory;
mod exit;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
mod http_api;
mod protocols;
mod settings;
#[cfg(feature = "simulation")]
pub mod simulated;
mod start;
mod tls_settings;
mod units;

use std::process::ExitCode;

use clap::Parser;
use protocol_common::ProtocolSpec;

pub use protocols::CLIENT_PROTOCOLS;

/// Parses the command line, runs the command, and returns the exit code. Nodes serve the client protocols
/// `protocols`, which must begin with [`CLIENT_PROTOCOLS`].
pub fn main(protocols: &[&'static ProtocolSpec]) -> ExitCode {
    protocols::install(protocols);
    let cli = cli::Cli::parse();
    tracing_subscriber::fmt()
        .with_max_level(tracing::Level::WARN)
        .with_writer(std::io::stderr)
        .with_target(false)
        .compact()
        .init();
    let result = match cli.command {
        cli::Command::Start(options) => start::start(options),
        cli::Command::Verify(options) => commands::verify::verify(&options),
        cli::Command::Demo(options) => commands::demo::demo(&options),
        cli::Command::Token(options) => commands::token::token(&options),
        cli::Command::Certificate(options) => commands::certificate::certificate(&options),
        cli::Command::Encryption(command) => commands::encryption::encryption(&command),
        cli::Command::User(command) => commands::user::user(&command),
        cli::Command::Role(command) => commands::user::role(&command),
        cli::Command::Grant(options) => commands::user::grant(&options),
        cli::Command::Revoke(options) => commands::user::revoke(&options),
        cli::Command::Status(options) => commands::status::status(&options),
        cli::Command::Check(cli::CheckCommand::Tables(options)) => {
            commands::check::tables::check_tables(&options)
        }
        cli::Command::Check(cli::CheckCommand::Sql(options)) => commands::check::sql::check_sql(&options),
        cli::Command::Nodes(options) => commands::common::output::nodes(&options),
        cli::Command::Groups(options) => commands::common::output::groups(&options),
        cli::Command::Backup(command) => commands::backup::backup(&command),
        cli::Command::Restore(options) => commands::restore::restore(&options),
        cli::Command::Snapshot(command) => commands::snapshot::snapshot(command),
        cli::Command::Catalog(options) => commands::common::output::catalog(&options),
        cli::Command::Etcd(command) => commands::etcd::etcd(&command),
        cli::Command::Settings(options) => commands::status::settings(&options),
        cli::Command::Drain(options) => commands::status::drain(&options),
        cli::Command::Repair(cli::RepairCommand::QuorumLoss(options)) => {
            commands::repair::quorum_loss(&options)
        }
        cli::Command::Repair(cli::RepairCommand::AcceptLoss(options)) => {
            commands::status::accept_loss(&options)
        }
        cli::Command::MoveLeaders(options) => commands::status::move_leaders(&options),
        cli::Command::Decommission(options) => commands::decommission::decommission(&options),
        cli::Command::Forget(options) => commands::status::forget(&options),
        cli::Command::Replace(options) => start::start(options.start()),
    };
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("holdfast: {}", error.message);
            ExitCode::from(error.exit.code())
        }
    }
}

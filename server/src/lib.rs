//! Implements the binary `holdfast`: command line, settings, operator commands, and the assembly of a node.
//!
//! A node consists of the client protocols and the replicated store. This crate connects the two, which otherwise know
//! only the traits and types of the crate `api`.

mod access_api;
mod access_client;
mod admin_api;
mod admin_client;
mod audit_log;
mod backup;
mod backup_api;
mod backup_problems;
mod certificate;
mod cli;
mod client_access;
mod cluster_health;
mod cluster_status;
mod data_directory;
mod demo;
mod descriptors;
mod drain;
mod encryption;
mod etcd_restore;
mod exit;
#[cfg(any(test, feature = "fuzzing"))]
#[doc(hidden)]
pub mod fuzzing;
mod handover;
mod http;
mod http_client;
mod http_credentials;
mod join;
mod join_token_exchange;
mod key_rotation;
mod listener_policy;
mod listeners;
mod metrics_recorder;
mod node_client;
mod operator_token;
mod passwords;
mod peer_network;
mod process_metrics;
mod protocols;
mod repair;
mod settings;
#[cfg(feature = "simulation")]
pub mod simulated;
mod sql_check;
mod start;
mod table_check;
mod tls_settings;
mod token;
mod units;
mod verify;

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
        cli::Command::Verify(options) => verify::verify(&options),
        cli::Command::Demo(options) => demo::demo(&options),
        cli::Command::Token(options) => token::token(&options),
        cli::Command::Certificate(options) => certificate::certificate(&options),
        cli::Command::Encryption(command) => encryption::encryption(&command),
        cli::Command::User(command) => access_client::user(&command),
        cli::Command::Role(command) => access_client::role(&command),
        cli::Command::Grant(options) => access_client::grant(&options),
        cli::Command::Revoke(options) => access_client::revoke(&options),
        cli::Command::Status(options) => admin_client::status(&options),
        cli::Command::Check(cli::CheckCommand::Tables(options)) => table_check::check_tables(&options),
        cli::Command::Check(cli::CheckCommand::Sql(options)) => sql_check::check_sql(&options),
        cli::Command::Nodes(options) => http_client::nodes(&options),
        cli::Command::Groups(options) => http_client::groups(&options),
        cli::Command::Backup(command) => backup::backup(&command),
        cli::Command::Restore(options) => backup::restore(&options),
        cli::Command::Snapshot(command) => backup::snapshot(command),
        cli::Command::Catalog(options) => http_client::catalog(&options),
        cli::Command::Etcd(command) => etcd_restore::etcd(&command),
        cli::Command::Settings(options) => admin_client::settings(&options),
        cli::Command::Drain(options) => admin_client::drain(&options),
        cli::Command::Repair(cli::RepairCommand::QuorumLoss(options)) => repair::quorum_loss(&options),
        cli::Command::Repair(cli::RepairCommand::AcceptLoss(options)) => admin_client::accept_loss(&options),
        cli::Command::MoveLeaders(options) => admin_client::move_leaders(&options),
        cli::Command::Decommission(options) => admin_client::decommission(&options),
        cli::Command::Forget(options) => admin_client::forget(&options),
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

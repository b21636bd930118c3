//! Defines the command line, and runs the commands of an operator.
//!
//! Each command has a module with its name, which contains its arguments, its work and its output. Only `holdfast
//! start` is elsewhere, in [`crate::start`]. The doc comments of commands and arguments are the texts of `--help`.
//!
//! Commands that change the cluster may be repeated. Each exits with code 0 only after its work is done.

mod backup;
mod catalog;
mod certificate;
mod check;
mod common;
mod decommission;
mod demo;
mod drain;
mod encryption;
mod etcd;
mod forget;
mod grant;
mod groups;
mod logging;
mod manuals;
mod move_leaders;
mod nodes;
mod repair;
mod replace;
mod restore;
mod role;
mod settings;
mod snapshot;
mod standby;
mod status;
mod token;
mod user;
mod verify;

use clap::{CommandFactory, Parser, Subcommand};

use self::{
    backup::BackupCommand,
    catalog::CatalogCommand,
    certificate::CertificateArgs,
    check::CheckCommand,
    common::{data_directory_args::DataDirectoryArgs, node_args::NodeArgs},
    demo::DemoArgs,
    encryption::EncryptionCommand,
    etcd::EtcdCommand,
    forget::ForgetArgs,
    grant::GrantArgs,
    repair::RepairCommand,
    replace::ReplaceArgs,
    restore::RestoreArgs,
    role::RoleCommand,
    settings::SettingsArgs,
    snapshot::SnapshotCommand,
    standby::StandbyCommand,
    status::StatusArgs,
    token::TokenArgs,
    user::UserCommand,
};
use crate::{
    exit::{ExitError, ExitReason},
    report,
    start::{self, args::StartArgs},
};

/// A distributed store for clients of Cassandra, ZooKeeper, etcd, Kafka, PostgreSQL, Spanner, S3, GCS and HDFS.
#[derive(Debug, Parser)]
#[command(name = "holdfast", version, arg_required_else_help = true)]
pub(crate) struct Cli {
    #[command(subcommand)]
    pub(crate) command: Command,
    /// Print the result or the error as a JSON object.
    #[arg(long, global = true, display_order = 100)]
    json: bool,
}

/// Parses the command line, and runs its command.
pub(crate) fn run() -> Result<(), ExitError> {
    let cli = Cli::try_parse().map_err(|error| {
        if !error.use_stderr() || !std::env::args_os().any(|argument| argument == "--json") {
            error.exit();
        }
        report::use_json();
        ExitError::new(ExitReason::Usage, error.to_string().trim_start_matches("error: ").trim_end())
    })?;
    if cli.json {
        report::use_json();
    }
    cli.command.run()?;
    report::flush()
}

#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Run a node.
    ///
    /// Creates a cluster if the data directory is empty. The node listens on loopback addresses and keeps its data in
    /// ./holdfast-data, unless the options say otherwise.
    Start(StartArgs),
    /// Check all data in a data directory, without changing it.
    ///
    /// Prints a line for each fault: file, offset, owner of the data, and what is wrong. The directory must not be in
    /// use by a node. Exits with 0 if there is no fault, and with 65 if there is one.
    Verify(DataDirectoryArgs),
    /// Run a cluster of several nodes on this machine, to try out crashes, pauses and network failures.
    ///
    /// The data of the nodes is deleted when the demo ends.
    Demo(DemoArgs),
    /// Print a join token, which other nodes need to join this node's cluster.
    ///
    /// Standard output contains only the token. Run this command on the node's machine, because it reads the data
    /// directory. Anyone who can read this directory can add nodes to the cluster.
    Token(TokenArgs),
    /// Create a TLS certificate for a node, so that clients on other machines can connect to it.
    ///
    /// The node uses the certificate if the setting tls.certificate names no other one. Repeat the command to replace a
    /// certificate. The certificate authority, which clients must trust, stays the same.
    Certificate(CertificateArgs),
    /// Encrypt the files of a node.
    #[command(subcommand)]
    Encryption(EncryptionCommand),
    /// Manage users, who can log in with all protocols.
    #[command(subcommand)]
    User(UserCommand),
    /// Manage roles, which give their permissions to their members.
    #[command(subcommand)]
    Role(RoleCommand),
    /// Grant permissions to a user or role.
    Grant(GrantArgs),
    /// Revoke permissions of a user or role.
    Revoke(GrantArgs),
    /// Report whether the cluster is healthy, and list its problems if it is not.
    Status(StatusArgs),
    /// Check data that several nodes store.
    #[command(subcommand)]
    Check(CheckCommand),
    /// List the nodes of the cluster.
    Nodes(NodeArgs),
    /// List leader, voters and learners of each Raft group.
    Groups(NodeArgs),
    /// Keep restore points of the whole cluster in a directory or an S3 bucket.
    #[command(subcommand)]
    Backup(BackupCommand),
    /// Restore a cluster from a backup into an empty data directory, or one keyspace into a running cluster.
    ///
    /// Without --node and --keyspace, --data-dir becomes a single node with all data of the restore point. `holdfast
    /// start` then runs it. A restored cluster is a new one: it rejects the old nodes, and its backups are off.
    Restore(RestoreArgs),
    /// Follow the backups in another region, and replace the cluster after a disaster.
    #[command(subcommand)]
    Standby(StandbyCommand),
    /// Save the data of a single node on its own disk, and fork new nodes from it.
    #[command(subcommand)]
    Snapshot(SnapshotCommand),
    /// Back up the definitions of keyspaces and tables, or create a cluster from a backup.
    #[command(subcommand)]
    Catalog(CatalogCommand),
    /// Restore the keys of etcd from a snapshot.
    #[command(subcommand)]
    Etcd(EtcdCommand),
    /// Show the cluster-wide settings, or change one.
    Settings(SettingsArgs),
    /// Show the settings of a node's log output, or change one until the node's next start.
    Logging(logging::LoggingArgs),
    /// Hand over a node's Raft leadership and disconnect its clients.
    ///
    /// The node stays in the cluster. Run this command before you stop a node, so that its clients can finish their
    /// requests and connect to other nodes.
    Drain(NodeArgs),
    /// Recover from a failure that the cluster cannot repair by itself.
    #[command(subcommand)]
    Repair(RepairCommand),
    /// Hand over a node's Raft leadership to other nodes.
    MoveLeaders(NodeArgs),
    /// Move all data away from a node, then remove the node.
    ///
    /// Moving the rows of tables may take hours. The cluster continues if this command is interrupted, and a repeated
    /// command waits for the same work. Nodes that leave together move less data than nodes that leave in turn.
    Decommission(decommission::DecommissionArgs),
    /// Remove a node that is permanently dead or has never joined.
    ///
    /// The rows that it has stored are copied from their other replicas.
    Forget(ForgetArgs),
    /// Start a new node that replaces a permanently dead one.
    ///
    /// This is the same as `holdfast start --replace ID`.
    Replace(ReplaceArgs),
    /// Print a script with which a shell completes these commands.
    Completions {
        /// Shell that will run the script.
        shell: clap_complete::Shell,
    },
    /// Print the man page, or write the pages of all commands.
    Man {
        /// Existing directory for the pages of all commands.
        directory: Option<std::path::PathBuf>,
    },
}

impl Command {
    fn run(self) -> Result<(), ExitError> {
        match self {
            Command::Start(options) => start::start(options),
            Command::Verify(options) => verify::verify(&options),
            Command::Demo(options) => demo::demo(&options),
            Command::Token(options) => token::token(&options),
            Command::Certificate(options) => certificate::certificate(&options),
            Command::Encryption(command) => encryption::encryption(&command),
            Command::User(command) => user::user(&command),
            Command::Role(command) => role::role(&command),
            Command::Grant(options) => grant::grant(&options),
            Command::Revoke(options) => grant::revoke(&options),
            Command::Status(options) => status::status(&options),
            Command::Check(command) => check::check(&command),
            Command::Nodes(options) => nodes::nodes(&options),
            Command::Groups(options) => groups::groups(&options),
            Command::Backup(command) => backup::backup(&command),
            Command::Restore(options) => restore::restore(&options),
            Command::Standby(command) => standby::standby(command),
            Command::Snapshot(command) => snapshot::snapshot(command),
            Command::Catalog(command) => catalog::catalog(&command),
            Command::Etcd(command) => etcd::etcd(&command),
            Command::Settings(options) => settings::settings(&options),
            Command::Logging(options) => logging::logging(&options),
            Command::Drain(options) => drain::drain(&options),
            Command::Repair(command) => repair::repair(&command),
            Command::MoveLeaders(options) => move_leaders::move_leaders(&options),
            Command::Decommission(options) => decommission::decommission(&options),
            Command::Forget(options) => forget::forget(&options),
            Command::Replace(options) => start::start(options.start()),
            Command::Completions { shell } => manuals::completions(Cli::command(), shell),
            Command::Man { directory } => manuals::man(Cli::command(), directory.as_deref()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_definition_is_valid() {
        Cli::command().debug_assert();
    }

    #[test]
    fn every_command_has_the_option_json() {
        let mut root = Cli::command();
        root.build();
        let (mut unchecked, mut checked) = (vec![&root], 0);
        while let Some(command) = unchecked.pop() {
            let json = command.get_arguments().find(|argument| argument.get_long() == Some("json"));
            assert!(json.is_some_and(clap::Arg::is_global_set), "{command}");
            unchecked.extend(command.get_subcommands().filter(|command| command.get_name() != "help"));
            checked += 1;
        }
        assert!(checked > 60, "{checked}");
    }

    #[test]
    fn replace_is_start_with_the_option_replace() {
        let parse = |line: &str| Cli::try_parse_from(line.split(' '));
        let parsed = parse("holdfast replace 3 --join store-1 --data-dir new").map(|cli| cli.command);
        let Ok(Command::Replace(replace)) = parsed else { panic!("{parsed:?}") };
        let start = replace.start();
        assert_eq!((start.replace, start.join.len(), start.data_dir), (Some(3), 1, "new".into()));
        assert!(parse("holdfast replace 3").is_err(), "replace needs --join");
    }
}

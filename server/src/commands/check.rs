//! Implements `holdfast check`.

mod files;
mod sql;
mod tables;

use clap::Subcommand;

use self::tables::CheckTablesArgs;
use super::common::node_args::NodeArgs;
use crate::exit::ExitError;

/// Commands of `holdfast check`.
#[derive(Debug, Subcommand)]
pub(crate) enum CheckCommand {
    /// Compare the replicas of tables, without changing them.
    ///
    /// Exits with 0 if all replicas are equal, with 1 if some differ, and with 69 if a node does not answer. Rows that
    /// clients are writing at the same time may be reported as differences.
    Tables(CheckTablesArgs),
    /// Check that the rows, indexes and foreign keys of all SQL databases agree, without changing them.
    ///
    /// The node reads its own copy at one point in time, so clients may go on writing. Exits with 0 if all is well, with
    /// 1 if there are faults, and with 69 if the check is incomplete.
    Sql(NodeArgs),
    /// Read all files of all nodes now, and repair the damaged ones.
    ///
    /// Nodes also do so by themselves, within two weeks. Exits with 0 if all files are good or repaired, with 1 if damage
    /// remains, and with 69 if a node does not answer.
    Files(NodeArgs),
}

pub(crate) fn check(command: &CheckCommand) -> Result<(), ExitError> {
    match command {
        CheckCommand::Tables(options) => tables::check_tables(options),
        CheckCommand::Sql(options) => sql::check_sql(options),
        CheckCommand::Files(options) => files::check_files(options),
    }
}

//! Defines [`CqlError`], the error of a failed statement, with the data that the protocol's error response needs.
//!
//! Errors of CQL itself, such as syntax errors, already contain their final text. For an error of the store,
//! [`CqlError`] also records which operation failed. `errors.rs` converts both kinds to error responses.

use std::fmt;

use api::Consistency;
use core_types::Error;
use runtime::request_memory::OutOfMemory;

/// The error of a failed statement.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum CqlError {
    /// The text is not valid CQL (0x2000).
    Syntax(String),
    /// The statement is invalid, or uses a feature that is not supported yet (0x2200).
    Invalid(String),
    /// The definition of a keyspace or table is invalid (0x2300).
    Config(String),
    /// The client is not allowed to execute the statement (0x2100).
    Unauthorized(String),
    /// The request violates the protocol (0x000A).
    Protocol(String),
    /// The keyspace or table to be created exists already (0x2400).
    AlreadyExists {
        message: String,
        /// Name of the keyspace.
        keyspace: String,
        /// Name of the table. Empty if the keyspace itself exists.
        table: String,
    },
    /// A function or an operator failed for the values of the statement (0x1400).
    FunctionFailure {
        message: String,
        /// Name of the function.
        function: String,
        /// Names of the data types of its arguments.
        argument_types: Vec<String>,
    },
    /// The store could not execute the statement.
    Store {
        /// Error of the store.
        error: Error,
        /// Operation that failed.
        store_operation: StoreOperation,
        /// Consistency level of the operation.
        consistency: Consistency,
    },
}

/// Kind of the store operation that failed. The protocol's error code depends on this kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StoreOperation {
    Read,
    /// An unconditional write.
    Write,
    /// A logged batch, which writes to several partitions.
    Batch,
    /// A batch that is not logged and writes to several partitions.
    UnloggedBatch,
    /// An addition to counters.
    Counter,
    /// A conditional write (compare-and-set).
    Cas,
    SchemaChange,
    /// The deletion of all rows of a table.
    Truncate,
}

impl CqlError {
    pub(crate) fn invalid(message: impl Into<String>) -> CqlError {
        CqlError::Invalid(message.into())
    }

    /// Returns the error for a CQL feature that Holdfast does not support yet.
    pub(crate) fn unsupported(feature: impl fmt::Display) -> CqlError {
        CqlError::Invalid(format!("{feature} is not supported yet"))
    }
}

impl From<OutOfMemory> for CqlError {
    fn from(error: OutOfMemory) -> CqlError {
        CqlError::Store {
            error: error.into(),
            store_operation: StoreOperation::Read,
            consistency: Consistency::One,
        }
    }
}

impl fmt::Display for CqlError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            CqlError::Syntax(message)
            | CqlError::Invalid(message)
            | CqlError::Config(message)
            | CqlError::Unauthorized(message)
            | CqlError::Protocol(message)
            | CqlError::AlreadyExists { message, .. }
            | CqlError::FunctionFailure { message, .. } => f.write_str(message),
            CqlError::Store { error, .. } => error.fmt(f),
        }
    }
}

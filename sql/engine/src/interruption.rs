//! The reasons for which one run of a statement ends early.

use std::{sync::Arc, time::Duration};

use core_types::ReadTier;
use kv::{KvError, KvTransaction, LockMode};
use sql_types::{SqlError, SqlResult, SqlState, WorkStop};

use crate::schema::Sequence;

/// Ends a run of a statement. Except after an error, the session provides what is needed and runs the statement again.
#[derive(Debug)]
pub(crate) enum Interruption {
    Error(SqlError),
    /// The statement must read from the disk or from another node, or takes too long for a connection's thread.
    NeedsThread,
    /// This node has no more numbers of the sequence, and should reserve this many.
    NeedsNumbers(Arc<Sequence>, usize),
    /// A function has slept, and should see what others have committed meanwhile.
    NeedsSnapshot,
    /// The run must wait, and its thread cannot.
    NeedsWait(Wait),
}

/// Something that a run waits for before it can go on.
#[derive(Clone, Debug)]
pub(crate) enum Wait {
    /// Takes the lock of a row if it is free.
    RowLock(Vec<u8>, LockMode),
    /// Takes an advisory lock. With `false`, only if it is free.
    Advisory(LockName, bool),
    Sleep(Duration),
    /// Waits until this node knows all changes of topics. Otherwise records could go to a deleted topic of the same name.
    Topics,
    /// Waits until this node has every change of etcd that was acknowledged so far.
    Etcd,
    /// Waits until this node knows of every commit that was acknowledged so far.
    Commits,
}

/// Identifies an advisory lock of a session. The shared and the exclusive lock of one key are counted apart.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct LockName {
    pub(crate) key: Vec<u8>,
    pub(crate) is_shared: bool,
}

pub(crate) type RunResult<T> = Result<T, Interruption>;

impl From<SqlError> for Interruption {
    fn from(error: SqlError) -> Interruption {
        Interruption::Error(error)
    }
}

impl From<WorkStop> for Interruption {
    fn from(stop: WorkStop) -> Interruption {
        match stop {
            WorkStop::NeedsThread => Interruption::NeedsThread,
            WorkStop::Error(error) => Interruption::Error(error),
        }
    }
}

impl From<KvError> for Interruption {
    fn from(error: KvError) -> Interruption {
        match error {
            KvError::WouldBlock => Interruption::NeedsThread,
            other => Interruption::Error(sql_error(other)),
        }
    }
}

impl Interruption {
    /// Returns the error for the client, for callers that cannot provide what is needed.
    pub(crate) fn into_error(self) -> SqlError {
        match self {
            Interruption::Error(error) => error,
            other => SqlError::internal(format!("unexpected interruption: {other:?}")),
        }
    }
}

pub(crate) fn read_only_error(command: &str) -> SqlError {
    SqlError::new(
        SqlState::READ_ONLY_SQL_TRANSACTION,
        format!("cannot execute {command} in a read-only transaction"),
    )
}

/// Returns the error of `NOWAIT`.
pub(crate) fn lock_not_available(object: &str) -> SqlError {
    SqlError::new(SqlState::LOCK_NOT_AVAILABLE, format!("could not obtain lock on {object}"))
}

/// Returns the error that a client gets for a failure of `kv`.
pub(crate) fn sql_error(error: KvError) -> SqlError {
    match error {
        KvError::Conflict => SqlError::new(
            SqlState::SERIALIZATION_FAILURE,
            "could not serialize access due to concurrent update",
        )
        .with_hint("The transaction might succeed if retried."),
        KvError::Deadlock => SqlError::new(SqlState::DEADLOCK_DETECTED, "deadlock detected"),
        KvError::LockTimeout => {
            SqlError::new(SqlState::LOCK_NOT_AVAILABLE, "canceling statement due to lock timeout")
        }
        KvError::Cancelled => crate::limits::cancel_error(),
        KvError::SnapshotTooOld => SqlError::new(SqlState::SNAPSHOT_TOO_OLD, "snapshot too old"),
        KvError::TooLarge(reason) => SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, reason),
        KvError::Unavailable(reason) => SqlError::new(SqlState::CANNOT_CONNECT_NOW, reason),
        KvError::OutcomeUnknown(reason) => {
            SqlError::new(SqlState::TRANSACTION_RESOLUTION_UNKNOWN, "the outcome of the commit is unknown")
                .with_detail(reason)
        }
        KvError::DiskFull => SqlError::new(SqlState::DISK_FULL, error.to_string()),
        KvError::Failed(cause) => SqlError::new(SqlState::DATA_CORRUPTED, cause.to_string()),
        KvError::WouldBlock => SqlError::internal("a read would have to wait for the disk"),
    }
}

/// Runs a short `read` from memory, or else on a thread that may wait for the disk. Returns the transaction with the result.
pub(crate) async fn read_with<T: Send + 'static>(
    mut transaction: KvTransaction,
    mut read: impl Fn(&KvTransaction, ReadTier) -> RunResult<T> + Send + 'static,
) -> SqlResult<(KvTransaction, SqlResult<T>)> {
    let mut result = read(&transaction, ReadTier::Memory);
    while matches!(result, Err(Interruption::NeedsThread)) {
        if Box::pin(transaction.fetch_missing()).await.map_err(sql_error)? {
            result = read(&transaction, ReadTier::Memory);
            continue;
        }
        let reading =
            runtime::task::spawn_blocking(move || (read(&transaction, ReadTier::Disk), transaction, read));
        (result, transaction, read) =
            reading.await.map_err(|_| SqlError::internal("the thread that reads has ended"))?;
    }
    Ok((transaction, result.map_err(Interruption::into_error)))
}

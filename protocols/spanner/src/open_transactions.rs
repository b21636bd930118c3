//! Holds the read-write transactions of a node between their requests.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
    time::Duration,
};

use core_types::MemoryReservation;
use runtime::sync::Mutex;
use sql::TimedTransaction;

use crate::{caller::Caller, failure::Outcome, results::ResultMessage, session_pool::PooledSession};

/// The complete response to a request in a read-write transaction.
pub(crate) struct KeptResult {
    pub(crate) messages: Vec<ResultMessage>,
    pub(crate) _memory: MemoryReservation,
}

/// The parts of a transaction that its requests change.
pub(crate) struct TransactionState {
    /// `None` once the transaction has ended, and while a request uses it.
    pub(crate) session: Option<PooledSession>,
    /// Number of the requests so far.
    pub(crate) requests: u64,
    /// The checksum of each request with DML, and its answer, by its sequence number.
    pub(crate) replays: BTreeMap<i64, (u64, Outcome<Arc<KeptResult>>)>,
    /// The last results that have resume tokens.
    pub(crate) resumable: VecDeque<Arc<KeptResult>>,
    /// Accounts for the transaction, and for the errors among its `replays`.
    pub(crate) memory: MemoryReservation,
}

/// An open read-write transaction.
pub(crate) struct OpenTransaction {
    pub(crate) id: TimedTransaction,
    pub(crate) state: tokio::sync::Mutex<TransactionState>,
    pub(crate) caller: Caller,
    pub(crate) scope: u64,
}

/// The open transactions of a node, each with the time since boot at which it was last seen in use.
#[derive(Default)]
pub(crate) struct OpenTransactions(
    pub(crate) Mutex<BTreeMap<TimedTransaction, (Arc<OpenTransaction>, Duration)>>,
);

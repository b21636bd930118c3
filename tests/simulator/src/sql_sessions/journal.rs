//! Keeps what the clients of SQL have done and seen, for the scheduler and the checker.

use std::collections::{BTreeMap, BTreeSet};

use sql_types::SqlError;

use super::audit::Audit;
use crate::{
    coverage::CoveragePoint,
    transactions::checker::{Transaction, TransactionNumber},
};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Stage {
    /// The first node creates the tables.
    Creating,
    Running,
    /// Clients finish their transactions, and begin no others.
    Stopping,
    /// All clients have stopped, and each node reads all tables.
    Auditing,
}

/// A report of a client to the scheduler.
pub(super) enum Report {
    /// A statement with its answer, for the trace.
    Note(String),
    Reached(CoveragePoint),
    /// A transaction has committed changes.
    Wrote(TransactionNumber),
    /// A statement has an error that its activity does not expect.
    Failed(SqlError),
    Violation(String),
    Audited(Audit),
}

/// A row that names its writer and is never deleted. At the end, such rows show which transactions took effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Receipt {
    /// The trigger's row for an update of an account.
    Booking {
        account: u8,
        replaced: TransactionNumber,
        old_balance: i64,
        new_balance: i64,
    },
    /// A job, which is waiting or finished.
    Job,
    Finished {
        producer: TransactionNumber,
    },
    Ticket {
        gate: i64,
        number: i64,
    },
}

/// The receipts of each transaction that has any.
pub(super) type Receipts = BTreeMap<TransactionNumber, Vec<Receipt>>;

/// The data that all clients share with the scheduler.
pub(super) struct Journal {
    pub(super) stage: Stage,
    /// All transactions in the order of their beginning. The snapshots of the weaker levels count as further ones.
    pub(super) history: Vec<Transaction>,
    /// The receipts that the answers to each transaction have announced.
    pub(super) receipts: Receipts,
    /// The statements that commit by themselves and have no answer, each with the number of its receipts.
    pub(super) unanswered: BTreeMap<TransactionNumber, usize>,
    /// The transactions that have asked for their commit, in this order.
    pub(super) commit_requests: Vec<TransactionNumber>,
    pub(super) reports: Vec<Report>,
    pub(super) statements: usize,
    /// The ids of all parents that were committed, the newest last.
    pub(super) parents: Vec<i64>,
    /// The last transaction whose statement has got the row lock of tickets.
    pub(super) last_locker: TransactionNumber,
    /// Number of the commits that have changed items.
    pub(super) item_commits: u64,
    /// The planned splits that have happened.
    pub(super) splits: BTreeSet<&'static str>,
}

impl Default for Journal {
    /// Creates a journal whose first transaction stands for the initial rows.
    fn default() -> Journal {
        Journal {
            stage: Stage::Creating,
            history: vec![Transaction::default()],
            receipts: Receipts::new(),
            unanswered: BTreeMap::new(),
            commit_requests: Vec::new(),
            reports: Vec::new(),
            statements: 0,
            parents: Vec::new(),
            last_locker: 0,
            item_commits: 0,
            splits: BTreeSet::new(),
        }
    }
}

impl Journal {
    /// Records the beginning of a transaction, and returns its number.
    pub(super) fn begin(&mut self) -> TransactionNumber {
        self.history.push(Transaction::default());
        self.history.len() - 1
    }

    /// Records that a transaction precedes all that begin from now on. Only the first call has an effect.
    pub(super) fn end(&mut self, number: TransactionNumber) {
        let begun = self.history.len();
        self.history[number].ended_before.get_or_insert(begun);
    }
}

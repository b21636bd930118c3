//! Holds what all runs of a statement share: its input, its purpose, and what earlier runs leave for later ones.
//!
//! A *run* executes a statement once, on one snapshot. The session undoes a run and begins another one if, for example,
//! a row has changed while the statement was waiting for its lock (ADR 38).

use std::{
    cell::{Cell, RefCell},
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Weak},
    time::Duration,
};

use sql_syntax::ast::Expr;
use sql_types::{Datum, SqlResult, SqlType, resolve_user_type};

use super::{DeferredCheck, IndexBuild, Rare, SequenceValues, Suspended};
use crate::{
    interruption::{LockName, Wait},
    schema::StorageId,
    sequences::DrawnNumbers,
    spill::Extent,
    system::SessionState,
};

/// The input of a statement, and what it keeps from one run to the next.
#[derive(Default)]
pub(crate) struct Attempts {
    pub(crate) parameters: Vec<Datum>,
    pub(crate) purpose: Purpose,
    pub(crate) scope: TransactionScope,
    /// The checks that earlier statements of the transaction have deferred.
    pub(crate) earlier_checks: Weak<Vec<DeferredCheck>>,
    /// The numbers that earlier statements of the session have got from sequences, if there are any.
    pub(crate) sequence_values: Option<Arc<SequenceValues>>,
    pub(crate) since_snapshot: SinceSnapshot,
    pub(super) remembered: Rare<Remembered>,
}

/// Says for which command a statement runs, and holds the further input of that command.
#[derive(Default)]
pub(crate) enum Purpose {
    /// An ordinary execution, whose rows go to the client.
    #[default]
    Plain,
    /// `EXECUTE` with arguments that have calls. Each run computes its parameters from them.
    Execute(Vec<Expr>),
    /// `EXPLAIN ANALYZE`, which measures each step and keeps no rows.
    Measure,
    /// A cursor that keeps all rows of the query.
    KeepRows,
    /// A cursor that takes the [skipping locks](crate::plan::Plan::skipping_locks) later. Each row ends with their keys.
    LeaveLocks,
    /// A read that locks its keys. The commit checks them at every isolation level.
    ExclusiveRead,
    /// `COPY FROM` checks its table before its rows arrive, and fires no triggers.
    CheckCopy,
    /// `COPY FROM` stores rows: first those in a temporary file, and then those in memory.
    CopyRows { spilled: Vec<Extent>, rows: Vec<Vec<Datum>> },
    /// A step of `CREATE INDEX CONCURRENTLY` runs instead of the statement.
    BuildIndex(IndexBuild),
    /// A procedure that has ended its transaction goes on instead of the statement.
    Resume(Box<Suspended>),
}

impl Purpose {
    /// Returns whether the rows of a long query may reach the client while it runs.
    pub(crate) fn may_stream(&self) -> bool {
        !matches!(self, Purpose::Execute(_) | Purpose::Measure | Purpose::KeepRows | Purpose::ExclusiveRead)
    }

    /// Returns the input of `COPY FROM`: its blocks in a temporary file, and its rows in memory.
    pub(crate) fn copied_rows(&self) -> (&[Extent], &[Vec<Datum>]) {
        match self {
            Purpose::CopyRows { spilled, rows } => (spilled.as_slice(), rows.as_slice()),
            _ => Default::default(),
        }
    }
}

/// Says how much of its transaction a statement is.
#[derive(Clone, Copy, Default, PartialEq, Eq)]
pub(crate) enum TransactionScope {
    /// The transaction may have other statements.
    #[default]
    Shared,
    /// The statement is the only one of its transaction.
    Alone,
    /// The statement is `CALL` or `DO`, and the only one of its transaction. So it may end that transaction.
    Procedure,
}

/// Records what has happened to a statement since its snapshot was taken.
#[derive(Default)]
pub(crate) struct SinceSnapshot {
    /// `true` if the statement has got a lock or has slept.
    pub(crate) has_new_lock: Cell<bool>,
    /// `true` if the statement has asked for a new explicit lock: an advisory lock, or one such as `FOR UPDATE`.
    pub(crate) has_explicit_lock: Cell<bool>,
    /// `true` after a wait during which there may have been commits that this node does not know.
    pub(crate) needs_barrier: Cell<bool>,
}

/// Keeps the outcomes of waits and the values that later runs must get again.
#[derive(Default)]
pub(super) struct Remembered {
    /// `true` once the changes of others have made the statement run again.
    pub(super) has_conflicted: bool,
    /// Rows that the statement leaves out, because other transactions have locked them.
    pub(super) skipped: RefCell<BTreeSet<Vec<u8>>>,
    /// `true` once an optional lock was refused.
    pub(super) was_refused: bool,
    pub(super) refused_advisory_locks: RefCell<BTreeSet<LockName>>,

    pub(super) has_topic_barrier: Cell<bool>,
    /// `true` once this node knows of every commit from before the statement.
    pub(super) has_commit_barrier: Cell<bool>,
    /// `true` once this node has every change of etcd from before the statement.
    pub(super) has_etcd_barrier: Cell<bool>,
    /// The revision at which the statement reads `etcd.kv`.
    pub(super) etcd_revision: Cell<Option<i64>>,

    /// Time that all runs have spent in `pg_sleep`. A later run skips its sleeps until they exceed this time.
    pub(super) slept: Cell<Duration>,
    /// The value of `slept` when a function last got a new snapshot after a sleep.
    pub(super) slept_before_snapshot: Cell<Duration>,
    pub(super) has_corrected_clock: bool,

    /// The numbers of the storage that earlier runs have created. A function may need numbers of a sequence that it creates.
    pub(super) storage_numbers: RefCell<Vec<u64>>,
    /// The first values that each random function has returned. The next run gets them again.
    pub(super) random_values: RefCell<BTreeMap<&'static str, Vec<Datum>>>,
    pub(super) drawn: RefCell<DrawnNumbers>,
}

impl Attempts {
    pub(crate) fn new(parameters: Vec<Datum>, purpose: Purpose) -> Attempts {
        Attempts { parameters, purpose, ..Attempts::default() }
    }

    /// Completes the parameters of users' types, which are read without the schema.
    pub(crate) fn resolve_user_type(&mut self, types: &[SqlType], state: &SessionState) -> SqlResult<()> {
        for (value, sql_type) in self.parameters.iter_mut().zip(types) {
            *value = resolve_user_type(value.clone(), *sql_type, state)?;
        }
        Ok(())
    }

    /// Remembers the outcome of a wait, so that later runs need not wait for it.
    pub(crate) fn record(&self, wait: Wait, is_granted: bool) {
        let since_snapshot = &self.since_snapshot;
        if is_granted && matches!(wait, Wait::Sleep(_) | Wait::Advisory(..)) {
            since_snapshot.has_new_lock.set(true);
            since_snapshot.needs_barrier.set(true);
        }

        // A granted lock, which is the usual outcome, must not allocate the rare state.
        let remembered = &self.remembered;
        match wait {
            Wait::Sleep(time) => remembered.slept.set(remembered.slept.get() + time),
            Wait::Commits => remembered.has_commit_barrier.set(true),
            Wait::Etcd => remembered.has_etcd_barrier.set(true),
            Wait::RowLock(key, _) if !is_granted => _ = remembered.skipped.borrow_mut().insert(key),
            Wait::Advisory(name, _) if !is_granted => {
                _ = remembered.refused_advisory_locks.borrow_mut().insert(name)
            }
            Wait::Topics => remembered.has_topic_barrier.set(true),
            Wait::RowLock(..) => since_snapshot.has_new_lock.set(true),
            Wait::Advisory(..) => since_snapshot.has_explicit_lock.set(true),
        }
    }

    /// Lets later runs leave out the rows with these keys.
    pub(crate) fn skip(&mut self, keys: impl IntoIterator<Item = Vec<u8>>) {
        self.remembered.skipped.get_mut().extend(keys);
    }

    pub(super) fn is_skipped(&self, key: &[u8]) -> bool {
        self.remembered.get().is_some_and(|remembered| remembered.skipped.borrow().contains(key))
    }

    /// Records that an optional lock was refused. Later runs try each such lock when they reach its row.
    pub(crate) fn record_refusal(&mut self) {
        self.remembered.was_refused = true;
    }

    /// Records that the changes of others make the statement run again.
    pub(crate) fn record_conflict(&mut self) {
        self.remembered.has_conflicted = true;
    }

    /// Adds numbers of a sequence that were reserved for this statement alone.
    pub(crate) fn add_numbers(&mut self, sequence: StorageId, numbers: Vec<i64>) {
        self.remembered.drawn.get_mut().add(sequence, numbers);
    }

    /// Lets the next run draw new numbers from each sequence that others have used or set meanwhile.
    pub(crate) fn redraw(&mut self) {
        self.remembered.drawn.get_mut().redraw();
    }

    /// Forgets what holds only in the failed transaction, before the statement is repeated in a new one: the revision of
    /// etcd, the numbers of new storages, and the numbers from sequences that others have used since.
    pub(crate) fn begin_again(&mut self) {
        let Some(remembered) = self.remembered.get_mut() else { return };
        remembered.has_etcd_barrier.set(false);
        remembered.etcd_revision.set(None);
        remembered.storage_numbers.get_mut().clear();
        self.redraw();
    }
}

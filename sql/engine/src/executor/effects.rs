//! Collects the side effects of a run, such as locks and notices. The session applies them after the statement's last run.
//!
//! The effects are grouped by the statements that have them, so that a plain query creates and drops none of them.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use kv::{KvTransaction, LockMode};

use super::{
    DeferredCheck, Rare, SequenceValues, Suspended, late_reads::LateReads, lock_intervals::ChangedRows,
    nesting::RunningStatement, recorded_reads::RecordedReads, type_checks::BoundDomain,
};
use crate::{
    constraint_modes::ConstraintModes,
    kept_cursors::KeptCursors,
    notifications::Notification,
    results::Notice,
    role_changes::RoleChanges,
    schema::{DatabaseSchema, Sequence, StorageId},
    statistics::RowChanges,
};

/// Holds all side effects of one run.
#[derive(Default)]
pub(crate) struct Effects {
    pub(crate) locks: Vec<(Vec<u8>, LockMode)>,
    /// The statements within which another one may be running, outermost first.
    pub(super) running: Vec<RunningStatement>,
    /// Counts the statements that change rows, and the changes inside `WITH`.
    pub(super) changing_statements: u64,
    pub(super) touched: Option<Box<TouchedData>>,
    pub(crate) rare: Rare<RareEffects>,
}

/// Describes what a run has changed, locked or checked. Every change of a row needs it.
#[derive(Default)]
pub(super) struct TouchedData {
    /// The changed rows that need locks, by the OID of their table.
    pub(super) changed_rows: BTreeMap<u32, ChangedRows>,
    /// The OIDs of the definitions that the run has locked or checked, each with the mode. A check alone has none.
    pub(super) used_definitions: BTreeSet<(u32, Option<LockMode>)>,
    pub(super) row_changes: BTreeMap<StorageId, RowChanges>,
    pub(super) checks: RecordedReads,
}

/// Holds the effects of functions, sequences, schema changes and special locks.
#[derive(Default)]
pub(crate) struct RareEffects {
    /// Locks of `NOWAIT`, which fail if they are not free.
    pub(crate) immediate_locks: Vec<(Vec<u8>, LockMode)>,
    /// Locks that nobody waits for, such as those of `SKIP LOCKED`. After a refusal, the statement runs again.
    pub(crate) optional_locks: Vec<(Vec<u8>, LockMode)>,
    /// The locks of tables that the statement takes first if its intervals have caused a deadlock.
    pub(crate) deadlock_locks: Vec<(Vec<u8>, LockMode)>,
    /// The locks that replace all others if a schema change fails.
    pub(crate) failure_locks: BTreeMap<Vec<u8>, LockMode>,
    /// The rows of `FOR KEY SHARE`. Their locks permit changes, but a change of a unique key may have made them wait.
    pub(crate) key_shared_rows: Vec<Vec<u8>>,
    /// The OIDs of the tables that functions have read, and of those whose readers they have kept out.
    pub(crate) read_tables: BTreeSet<u32>,
    pub(crate) closed_tables: BTreeSet<u32>,
    pub(crate) late_reads: LateReads,
    /// The shortest `lock_timeout` with which a function has changed or locked something.
    pub(crate) lock_timeout: Option<Duration>,

    pub(crate) notices: Vec<Notice>,
    /// The descriptions of schema changes, for the audit log.
    pub(crate) audited: Vec<String>,
    pub(crate) notifications: Vec<Notification>,
    pub(crate) deferred_checks: Vec<DeferredCheck>,
    /// The schema and the changes of roles that the run leaves, if it has changed them.
    pub(crate) schema: Option<Arc<DatabaseSchema>>,
    pub(crate) role_changes: Option<RoleChanges>,
    /// The kept cursors and the modes of constraints that the run leaves, if a function has used them.
    pub(crate) cursors: Option<Arc<KeptCursors>>,
    pub(crate) constraint_modes: Option<ConstraintModes>,
    /// The OIDs of the labels that were added to existing enum types.
    pub(crate) new_labels: Vec<u32>,
    /// The `LISTEN` (`true`) and `UNLISTEN` of functions, each with its channel unless it is for all.
    pub(crate) subscriptions: Vec<(bool, Option<String>)>,
    pub(crate) suspended: Option<Box<Suspended>>,
    /// The calls of `setval`: the sequence, the number, and whether this number counts as used.
    pub(crate) set_values: Vec<(Arc<Sequence>, i64, bool)>,
    pub(crate) sequence_values: Option<SequenceValues>,

    pub(super) domains: BTreeMap<u32, BoundDomain>,
    /// Sum of the calls of `pg_sleep`.
    pub(super) sleep: Duration,
    pub(super) has_read_clock: bool,
    /// The count of the remembered numbers of storage that this run has used.
    pub(super) used_storage_numbers: usize,
    /// For each function, the count of its remembered random values that this run has used.
    pub(super) used_random_values: BTreeMap<&'static str, usize>,
    /// For each sequence, the count of the drawn numbers that this run has used.
    pub(super) used_numbers: BTreeMap<StorageId, usize>,
}

impl Effects {
    pub(super) fn touch(&mut self) -> &mut TouchedData {
        self.touched.get_or_insert_default()
    }

    /// Lets the commit of `transaction` validate what the run has read.
    pub(crate) fn pass_checks(&mut self, transaction: &mut KvTransaction) {
        if let Some(touched) = &mut self.touched {
            transaction.check_all(&touched.checks.take());
        }
    }

    /// Removes and returns the counts of the changed rows. The checks must have been passed.
    pub(crate) fn take_row_changes(&mut self) -> Option<BTreeMap<StorageId, RowChanges>> {
        let touched = self.touched.take()?;
        debug_assert!(touched.checks.is_empty(), "the transaction has got the checks");
        Some(touched.row_changes)
    }

    pub(crate) fn needs_locks(&self) -> bool {
        !self.locks.is_empty() || self.rare.get().is_some_and(RareEffects::tries_locks)
    }

    /// Returns the schema that the run leaves, if it has changed it.
    pub(super) fn changed_schema(&self) -> Option<&Arc<DatabaseSchema>> {
        self.rare.get()?.schema.as_ref()
    }

    pub(super) fn deferred_checks(&self) -> &[DeferredCheck] {
        self.rare.get().map_or(&[], |rare| &rare.deferred_checks)
    }

    pub(crate) fn lock_timeout(&self) -> Option<Duration> {
        self.rare.get()?.lock_timeout
    }
}

impl RareEffects {
    /// Returns whether the run needs locks for which it does not wait.
    pub(crate) fn tries_locks(&self) -> bool {
        !(self.immediate_locks.is_empty() && self.optional_locks.is_empty())
    }

    /// Returns whether the run has read the clock or a sequence, whose values programs use to order their changes.
    pub(crate) fn depends_on_time(&self) -> bool {
        self.has_read_clock || !self.used_numbers.is_empty()
    }
}

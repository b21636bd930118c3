//! Runs a plan once on a transaction's snapshot.
//!
//! Each step passes its rows to a callback. Changes go to the transaction. Everything else that a statement
//! causes, such as locks, is only collected as [`Effects`], because the session may run the statement again. A run waits only
//! through its [`Host`], for things that its result depends on.

mod accesses;
mod acting;
mod aggregates;
mod built_in_triggers;
mod cached_plan;
mod change_streams;
mod commit_timestamps;
mod copied_rows;
mod deferred;
mod duplicates;
mod etcd_rows;
mod exclusions;
mod facts;
mod frame;
mod group;
mod hash_table;
mod index_build;
mod join;
mod key_ranges;
mod key_reads;
mod key_set;
mod large_objects;
mod large_values;
mod late_reads;
mod loader;
mod lock_intervals;
mod locks;
mod merge;
mod modify;
mod mutations;
mod nesting;
mod partitions;
mod pending_changes;
pub(crate) mod prepared_sql;
mod recorded_reads;
mod references;
mod replay;
mod routines;
mod routing;
mod scalar;
mod scan;
mod sequence_calls;
mod sort;
mod steps;
mod store;
mod stored_facts;
mod topic_records;
mod triggers;
mod type_checks;
mod window;
mod window_frames;

use std::{
    cell::{Cell, Ref, RefCell, RefMut},
    collections::{BTreeMap, BTreeSet},
    rc::Rc,
    sync::{Arc, OnceLock, Weak},
    time::Duration,
};

use core_types::{ReadTier, RoleId};
use kv::{KvTransaction, LockMode};
use runtime::{Clock, Entropy, compute::ComputeQueue, request_memory, sync::Mutex};
use sql_functions::ResolvedFunction;
use sql_syntax::ast::{Expr, SchemaStatement};
use sql_types::{
    BaseType, Datum, SqlError, SqlResult, SqlState, SqlType, count_bytes, count_long_work, count_steps,
    out_of_query_memory, pad, resolve_user_type,
};

pub(crate) use self::{
    cached_plan::{CachedPlan, estimated_memory},
    copied_rows::CopyStep,
    deferred::{DeferredCheck, pending_checks},
    exclusions::excluding_operators,
    index_build::{BuildStage, IndexBuild},
    key_reads::BoundRead,
    loader::Loader,
    references::{find_parent, has_null},
    routines::{RoutineCache, Suspended, compile_function},
};
use self::{
    etcd_rows::EtcdReads,
    frame::{Flow, Frame},
    key_set::KeySet,
    large_values::{LARGE_BYTES, LargeValues},
    late_reads::LateReads,
    lock_intervals::ChangedRows,
    nesting::{Nesting, RunningStatement},
    recorded_reads::{ReadCheck, RecordedReads},
    references::ReferenceQueue,
    store::RowIds,
    triggers::AfterTriggers,
    type_checks::BoundDomain,
};
use crate::{
    advisory::SessionLocks,
    constraint_modes::ConstraintModes,
    exported_snapshots::{Export, ExportedSnapshots},
    injected_bugs::InjectedSqlBug,
    interruption::{Interruption, LockName, RunResult, Wait},
    kept_cursors::KeptCursors,
    limits::{Canceller, QueryMemory, Reservation, StackLimit},
    notifications::Notification,
    plan::{Action, BoundIndex, Layout, Measurements, Node, Plan, RowLock, Scalar},
    progress::Progress,
    results::{Notice, ResultColumn},
    role_changes::RoleChanges,
    schema::{DatabaseSchema, Sequence, StorageId, is_temporary},
    sequences::{DrawnNumbers, Sequences},
    spill::{Extent, KeptRows, RowBuffer, SpillSpace},
    statistics::{RowChanges, Statistics, TableSummary},
    system::SessionState,
};

/// Work of handling one row, in the steps of [`count_steps`].
const ROW_STEPS: usize = 32;
/// Maximum number of notices that the functions of one statement send. They wait in memory until it has ended.
const MAX_NOTICES: usize = 10_000;

/// Holds the handles that all statements of a session use.
pub(crate) struct Services {
    pub(crate) memory: QueryMemory,
    pub(crate) spill: SpillSpace,
    pub(crate) sequences: Arc<Sequences>,
    pub(crate) exported_snapshots: ExportedSnapshots,
    pub(crate) statistics: Arc<Statistics>,
    pub(crate) canceller: Canceller,
    pub(crate) progress: Progress,
    pub(crate) clock: Clock,
    pub(crate) threads: Arc<ComputeQueue>,
    /// Limits the statements of all sessions that wait on their threads.
    pub(crate) waiting_threads: Arc<ComputeQueue>,
    pub(crate) advisory_locks: Mutex<SessionLocks>,
    pub(crate) routines: Mutex<RoutineCache>,
    /// The prepared statements, which functions can run too. The unnamed one has the empty name.
    pub(crate) named_statements: Mutex<BTreeMap<String, prepared_sql::NamedStatement>>,
    /// Runs a schema change for a function, and returns its tag.
    pub(crate) change_schema: fn(&mut Executor<'_>, &SchemaStatement) -> RunResult<String>,
    /// See [`Settings::outbox_bytes`](crate::Settings::outbox_bytes).
    pub(crate) outbox_bytes: usize,
    /// The user whose share of `threads` the session takes. `None` without a login.
    pub(crate) user: Option<String>,
    pub(crate) injected_bug: Option<InjectedSqlBug>,
}

/// Lets a run wait, and returns `false` if a lock is refused. Returns an [`Interruption`]
/// instead if this thread cannot wait.
pub(crate) type Host<'a> = &'a dyn Fn(&KvTransaction, &Wait) -> RunResult<bool>;

/// A [`Host`] for work that never needs to wait.
pub(crate) fn refuse_waits(_: &KvTransaction, wait: &Wait) -> RunResult<bool> {
    Err(Interruption::NeedsWait(wait.clone()))
}

/// Holds the state that the writes of one transaction share.
pub(crate) struct WriterState {
    /// Draws the [id](WriterState::id) at its first use, because most queries need none.
    id: OnceLock<u64>,
    entropy: Entropy,
    row_ids: RowIds,
    /// The storage that this transaction has created. Nobody else can see its rows, so they need no locks.
    created: BTreeSet<StorageId>,
    /// Counts the changed rows of each table for the statistics, also those that a rollback to a savepoint has undone.
    pub(crate) row_changes: BTreeMap<StorageId, RowChanges>,
    /// Lists the dropped storages of tables and indexes. The commit removes their statistics from memory.
    pub(crate) dropped: BTreeSet<StorageId>,
    /// The summaries that `ANALYZE` has made. Others get them after the commit.
    pub(crate) summaries: BTreeMap<StorageId, Arc<TableSummary>>,
    /// The reads of `etcd.kv`, and their memory.
    pub(crate) etcd_reads: Mutex<(EtcdReads, Reservation)>,
    /// The keys of the rows that have had a placeholder for the commit timestamp, by the OID of their table.
    pub(crate) pending_rows: BTreeMap<u32, BTreeSet<Vec<u8>>>,
    /// `true` if the transaction locks the keys that it reads.
    pub(crate) locks_reads: bool,
    /// The number that `txid_current` has returned.
    number: Option<i64>,
    /// The snapshot that the transaction has exported last, with its timestamp.
    export: Mutex<Option<(u64, Export)>>,
    /// Accounts for the transaction's changes.
    memory: Reservation,
}

impl WriterState {
    pub(crate) fn new(state: &SessionState, memory: &QueryMemory) -> WriterState {
        WriterState {
            id: OnceLock::new(),
            entropy: state.entropy.clone(),
            row_ids: RowIds::default(),
            created: BTreeSet::new(),
            row_changes: BTreeMap::new(),
            dropped: BTreeSet::new(),
            summaries: BTreeMap::new(),
            pending_rows: BTreeMap::new(),
            locks_reads: false,
            number: None,
            export: Mutex::default(),
            etcd_reads: Mutex::new((EtcdReads::default(), memory.reservation())),
            memory: memory.reservation(),
        }
    }

    /// Returns a random number, which makes the transaction's row ids and reference keys unique.
    fn id(&self) -> u64 {
        *self.id.get_or_init(|| self.entropy.id())
    }
}

/// The numbers that a session has got from sequences, for `currval` and `lastval`.
#[derive(Clone, Default)]
pub(crate) struct SequenceValues {
    by_oid: BTreeMap<u32, i64>,
    last_oid: Option<u32>,
}

impl SequenceValues {
    /// Removes the values of temporary sequences, whose OIDs will be used again.
    pub(crate) fn remove_temporary(&mut self) {
        self.by_oid.retain(|oid, _| !is_temporary(*oid));
    }
}

/// A schema change that a commit causes.
#[derive(Clone)]
pub(crate) enum CommitStep {
    /// Empties or drops the temporary tables that have `ON COMMIT`.
    TemporaryTables,
    /// Replaces the placeholders of new roles in grants. The map has the role id for each placeholder.
    NewRoles(BTreeMap<RoleId, RoleId>),
}

/// The input of a statement, and what it keeps from one run to the next.
#[derive(Default)]
pub(crate) struct Attempts {
    pub(crate) parameters: Vec<Datum>,
    /// The arguments of `EXECUTE`, if they have calls. Each run then computes its parameters from them.
    pub(crate) arguments: Vec<Expr>,
    /// The rows of `COPY FROM`: first those in a temporary file, and then those in memory.
    pub(crate) spilled_input: Vec<Extent>,
    pub(crate) input: Vec<Vec<Datum>>,
    /// The step of `CREATE INDEX CONCURRENTLY` that runs instead of the statement.
    pub(crate) index_build: Option<IndexBuild>,
    /// Rows that the statement leaves out, because other transactions have locked them.
    pub(crate) skipped: RefCell<BTreeSet<Vec<u8>>>,
    /// `true` once an optional lock was refused.
    pub(crate) was_refused: bool,
    /// `true` for `EXPLAIN ANALYZE`, which measures each step and keeps no rows.
    pub(crate) is_measured: bool,
    /// `true` if a cursor takes the [skipping locks](Plan::skipping_locks) later. Each row then ends with their keys.
    pub(crate) leaves_locks: bool,
    /// `true` if a cursor keeps all rows of the query.
    pub(crate) keeps_rows: bool,
    /// `true` if this read locks its keys, and the commit checks them at every isolation level.
    pub(crate) is_exclusive: bool,
    /// `true` if a `COPY` only checks its table, before its rows arrive. It then fires no triggers.
    pub(crate) awaits_input: bool,
    /// `true` if the statement is the only one of its transaction.
    pub(crate) is_alone: bool,
    /// `true` if the statement is `CALL` or `DO`, and the only one of its transaction.
    pub(crate) may_end_transaction: bool,
    /// The checks that earlier statements of the transaction have deferred.
    pub(crate) earlier_checks: Weak<Vec<DeferredCheck>>,
    /// The procedure that goes on instead of the statement.
    pub(crate) resumed: Option<Box<Suspended>>,
    /// `true` if the statement has got a lock or has slept since its snapshot was taken.
    pub(crate) has_new_lock: Cell<bool>,
    /// `true` if the statement has asked for a new explicit lock since its snapshot: an advisory lock, or one such as `FOR UPDATE`.
    pub(crate) has_explicit_lock: Cell<bool>,
    /// `true` after a wait during which there may have been commits that this node does not know.
    pub(crate) needs_barrier: Cell<bool>,
    has_topic_barrier: Cell<bool>,
    /// `true` once this node knows of every commit from before the statement.
    has_commit_barrier: Cell<bool>,
    /// The numbers of the storage that earlier runs have created. A function may need numbers of a sequence that it creates.
    storage_numbers: RefCell<Vec<u64>>,
    /// `true` once the changes of others have made the statement run again.
    pub(crate) has_conflicted: bool,
    refused_advisory_locks: RefCell<BTreeSet<LockName>>,
    /// `true` once this node has every change of etcd from before the statement.
    has_etcd_barrier: Cell<bool>,
    /// The revision at which the statement reads `etcd.kv`.
    etcd_revision: Cell<Option<i64>>,
    /// Time for which the runs have slept. A later run does not sleep for it again.
    slept: Cell<Duration>,
    /// The value of `slept` when a function last got a new snapshot after a sleep.
    slept_before_snapshot: Cell<Duration>,
    has_corrected_clock: bool,
    /// The first values that each random function has returned. The next run gets them again.
    random_values: RefCell<BTreeMap<&'static str, Vec<Datum>>>,
    pub(crate) sequence_values: Arc<SequenceValues>,
    pub(crate) drawn: RefCell<DrawnNumbers>,
}

impl Attempts {
    /// Completes the parameters of users' types, which are read without the schema.
    pub(crate) fn resolve_user_type(&mut self, types: &[SqlType], state: &SessionState) -> SqlResult<()> {
        for (value, sql_type) in self.parameters.iter_mut().zip(types) {
            *value = resolve_user_type(value.clone(), *sql_type, state)?;
        }
        Ok(())
    }

    /// Remembers the outcome of a wait, so that later runs need not wait for it.
    pub(crate) fn record(&self, wait: Wait, is_granted: bool) {
        if is_granted && matches!(wait, Wait::Sleep(_) | Wait::Advisory(..)) {
            self.has_new_lock.set(true);
            self.needs_barrier.set(true);
        }
        match wait {
            Wait::Sleep(time) => self.slept.set(self.slept.get() + time),
            Wait::Commits => self.has_commit_barrier.set(true),
            Wait::Etcd => self.has_etcd_barrier.set(true),
            Wait::RowLock(key, _) if !is_granted => _ = self.skipped.borrow_mut().insert(key),
            Wait::Advisory(name, _) if !is_granted => {
                _ = self.refused_advisory_locks.borrow_mut().insert(name)
            }
            Wait::Topics => self.has_topic_barrier.set(true),
            Wait::RowLock(..) => self.has_new_lock.set(true),
            Wait::Advisory(..) => self.has_explicit_lock.set(true),
        }
    }

    /// Prepares the runs in a new transaction. They read the keys of etcd as they are then, and create other storage.
    pub(crate) fn begin_again(&mut self) {
        (self.has_etcd_barrier, self.etcd_revision, self.storage_numbers) = Default::default();
        self.drawn.get_mut().redraw();
    }

    pub(crate) fn with(parameters: Vec<Datum>, input: Vec<Vec<Datum>>) -> Attempts {
        Attempts { parameters, input, ..Attempts::default() }
    }
}

/// Collects the side effects of a run, such as locks and notices. The session applies them after the run.
#[derive(Default)]
pub(crate) struct Effects {
    pub(crate) locks: Vec<(Vec<u8>, LockMode)>,
    /// Locks of `NOWAIT`, which fail if they are not free.
    pub(crate) immediate_locks: Vec<(Vec<u8>, LockMode)>,
    /// Locks that nobody waits for, such as those of `SKIP LOCKED`. After a refusal, the statement runs again.
    pub(crate) optional_locks: Vec<(Vec<u8>, LockMode)>,
    /// The changed rows that need locks, by the OID of their table.
    changed_rows: BTreeMap<u32, ChangedRows>,
    /// The locks of tables that the statement takes first if its intervals have caused a deadlock.
    pub(crate) deadlock_locks: Vec<(Vec<u8>, LockMode)>,
    /// The locks that replace all others if a schema change fails.
    pub(crate) failure_locks: BTreeMap<Vec<u8>, LockMode>,
    /// The rows of `FOR KEY SHARE`. Their locks permit changes, but a change of a unique key may have made them wait.
    pub(crate) key_shared_rows: Vec<Vec<u8>>,
    /// The OIDs of the tables that functions have read, and of those whose readers they have kept out.
    pub(crate) read_tables: BTreeSet<u32>,
    pub(crate) closed_tables: BTreeSet<u32>,
    pub(crate) notices: Vec<Notice>,
    /// The descriptions of schema changes, for the audit log.
    pub(crate) audited: Vec<String>,
    pub(crate) notifications: Vec<Notification>,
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
    pub(crate) late_reads: LateReads,
    /// The shortest `lock_timeout` with which a function has changed or locked something.
    pub(crate) lock_timeout: Option<Duration>,
    /// The statements within which another one may be running, outermost first.
    running: Vec<RunningStatement>,
    /// Counts the statements that change rows, and the changes inside `WITH`.
    changing_statements: u64,
    /// The OIDs of the definitions that the run has locked or checked, each with the mode. A check alone has none.
    used_definitions: BTreeSet<(u32, Option<LockMode>)>,
    domains: BTreeMap<u32, BoundDomain>,
    /// The count of the numbers in [`Attempts::storage_numbers`] that this run has used.
    used_storage_numbers: usize,
    pub(crate) deferred_checks: Vec<DeferredCheck>,
    pub(crate) row_changes: BTreeMap<StorageId, RowChanges>,
    /// Sum of the calls of `pg_sleep`.
    sleep: Duration,
    has_read_clock: bool,
    /// For each function, the count of its [`Attempts::random_values`] that this run has used.
    used_random_values: BTreeMap<&'static str, usize>,
    /// The calls of `setval`: the sequence, the number, and whether this number counts as used.
    pub(crate) set_values: Vec<(Arc<Sequence>, i64, bool)>,
    pub(crate) sequence_values: Option<SequenceValues>,
    checks: RecordedReads,
    /// For each sequence, the count of the numbers in [`Attempts::drawn`] that this run has used.
    used_numbers: BTreeMap<StorageId, usize>,
}

impl Effects {
    /// Lets the commit of `transaction` validate what the run has read.
    pub(crate) fn pass_checks(&mut self, transaction: &mut KvTransaction) {
        transaction.check_all(&self.checks.take());
    }

    /// Returns whether the run has read the clock or a sequence, whose values programs use to order their changes.
    pub(crate) fn depends_on_time(&self) -> bool {
        self.has_read_clock || !self.used_numbers.is_empty()
    }

    pub(crate) fn needs_locks(&self) -> bool {
        !(self.locks.is_empty() && self.immediate_locks.is_empty() && self.optional_locks.is_empty())
    }
}

/// The result of a plan.
pub(crate) struct PlanOutput {
    pub(crate) rows: KeptRows,
    /// Number of rows that were inserted, updated or deleted.
    pub(crate) changed: u64,
    pub(crate) measurements: Option<Measurements>,
}

/// Consumes the rows of a result.
pub(crate) type RowSink<'s> = &'s mut dyn FnMut(Vec<Datum>) -> RunResult<()>;

/// Adds the trailing spaces that values of `char(n)` have only in results.
pub(crate) fn padded(columns: &[ResultColumn], mut row: Vec<Datum>) -> SqlResult<Vec<Datum>> {
    for (value, column) in
        row.iter_mut().zip(columns).filter(|(_, column)| column.sql_type.base == BaseType::Bpchar)
    {
        let elements = value.as_array().map_or(1, <[Datum]>::len);
        let bytes = elements.saturating_mul(usize::try_from(column.modifier).unwrap_or(0));
        request_memory::check_room(bytes).map_err(|_| out_of_query_memory())?;
        count_bytes(bytes)?;
        *value = pad(std::mem::take(value), column.modifier);
    }
    Ok(row)
}

/// One run of one statement.
pub(crate) struct Executor<'a> {
    /// Expressions have only a shared reference to the executor, but the functions that they call may write.
    transaction: RefCell<&'a mut KvTransaction>,
    writer: RefCell<&'a mut WriterState>,
    pub(crate) state: &'a SessionState,
    pub(crate) tier: ReadTier,
    pub(crate) services: &'a Services,
    attempts: &'a Attempts,
    host: Host<'a>,
    parameters: &'a [Datum],
    nesting: Nesting<'a>,
    /// `true` if the functions that expressions call may change rows and definitions.
    allows_changes: Cell<bool>,
    /// The value of [`Effects::changing_statements`] at the start of the statement.
    seen_changes: u64,
    effects: Rc<RefCell<Effects>>,
    /// Accounts for the effects.
    memory: Rc<RefCell<Reservation>>,
    /// Accounts for the transition tables of triggers.
    row_memory: RefCell<Reservation>,
    after_triggers: RefCell<AfterTriggers>,
    large_values: RefCell<LargeValues>,
    /// The expressions of the indexes that the run has needed so far, each with `true` if they need rights.
    bound_indexes: RefCell<BTreeMap<StorageId, (Rc<BoundIndex>, bool)>>,
    measurements: Option<RefCell<Measurements>>,
    stack: StackLimit,
}

impl<'a> Executor<'a> {
    pub(crate) fn new(
        transaction: &'a mut KvTransaction,
        writer: &'a mut WriterState,
        state: &'a SessionState,
        services: &'a Services,
        attempts: &'a Attempts,
        host: Host<'a>,
        tier: ReadTier,
    ) -> Executor<'a> {
        Executor {
            transaction: RefCell::new(transaction),
            writer: RefCell::new(writer),
            state,
            tier,
            services,
            attempts,
            host,
            parameters: &attempts.parameters,
            nesting: Nesting {
                locals: None,
                trigger_depth: 0,
                read_view: None,
                may_end_transaction: attempts.may_end_transaction,
                has_foreign_path: false,
                replaced_path: None,
                reads_late: false,
                start: StackLimit::here(),
            },
            allows_changes: Cell::new(false),
            seen_changes: 0,
            effects: Rc::default(),
            memory: Rc::new(RefCell::new(services.memory.reservation())),
            row_memory: RefCell::new(services.memory.reservation()),
            after_triggers: RefCell::default(),
            large_values: RefCell::new(LargeValues::new(&services.memory)),
            bound_indexes: RefCell::default(),
            measurements: attempts.is_measured.then(RefCell::default),
            stack: StackLimit::here(),
        }
    }

    pub(crate) fn transaction(&self) -> Ref<'_, KvTransaction> {
        Ref::map(self.transaction.borrow(), |own| &**own)
    }

    pub(crate) fn transaction_mut(&self) -> RefMut<'_, KvTransaction> {
        RefMut::map(self.transaction.borrow_mut(), |own| &mut **own)
    }

    fn writer(&self) -> Ref<'_, WriterState> {
        Ref::map(self.writer.borrow(), |own| &**own)
    }

    fn writer_mut(&self) -> RefMut<'_, WriterState> {
        RefMut::map(self.writer.borrow_mut(), |own| &mut **own)
    }

    /// Ends the run, and passes its read checks to the transaction. A failed run needs them too, because its error
    /// tells the client something about the rows.
    pub(crate) fn finish(self) -> Effects {
        let mut effects = self.effects.take();
        self.add_large_locks(&mut effects);
        effects.pass_checks(&mut self.transaction_mut());
        effects
    }

    /// Ends a run that has read through a copy of its transaction.
    pub(crate) fn into_effects(self) -> Effects {
        self.effects.take()
    }

    /// Computes the parameters of a plan from [`Attempts::arguments`], and keeps them in `values`.
    pub(crate) fn compute_parameters(&mut self, plan: &Plan, values: &'a mut Vec<Datum>) -> RunResult<()> {
        if self.attempts.arguments.is_empty() {
            return Ok(());
        }
        *values = self.with_changes(true, || {
            self.evaluate_arguments(&self.attempts.arguments, &plan.parameter_types)
        })?;
        if self.effects.borrow().schema.is_some() {
            return Err(SqlError::unsupported("a schema change in an argument of EXECUTE").into());
        }
        self.parameters = values;
        Ok(())
    }

    pub(crate) fn run_plan(&mut self, plan: &Plan) -> RunResult<PlanOutput> {
        let began = self.measurements.as_ref().map(|_| self.services.clock.time_since_boot());
        let (mut rows, is_nested) = (RowBuffer::new(&self.services.spill), self.locals().is_some());
        let mut keep = |row| match began {
            Some(_) => Ok(()),
            None => Ok(rows.push(if is_nested || self.attempts.keeps_rows {
                row
            } else {
                padded(plan.columns.as_deref().unwrap_or_default(), row)?
            })?),
        };
        if !is_nested {
            self.allows_changes.set(true);
        }
        let changed = match self.attempts.resumed.as_ref().filter(|_| !is_nested) {
            Some(suspended) => keep(self.resume(suspended)?).map(|()| 0)?,
            None => self.as_statement(plan, |executor| {
                let frame = executor.begin(plan)?;
                match plan.action.parts().0.filter(|_| executor.state.rights.is_node()) {
                    Some(expired) => {
                        executor.as_owner(&expired.table, |owner| owner.run_actions(plan, frame, &mut keep))
                    }
                    None => executor.run_actions(plan, frame, &mut keep),
                }
            })?,
        };
        if let Some(asserted) = &plan.layout.asserted_rows {
            let expected = self.evaluate(asserted, &[])?.as_int();
            if expected != Some(changed as i64) {
                let expected = expected.map_or("NULL".to_owned(), |count| count.to_string());
                let message =
                    format!("ASSERT_ROWS_MODIFIED expected {expected} rows modified, but found {changed}");
                return Err(SqlError::new(SqlState::CARDINALITY_VIOLATION, message).into());
            }
        }
        if plan.columns.is_some() {
            self.check_no_placeholders(&plan.layout.read_commit_timestamps)?;
        }
        let mut measurements = self.measurements.take().map(RefCell::into_inner);
        if let Some((measurements, began)) = measurements.as_mut().zip(began) {
            measurements.time = self.services.clock.time_since_boot().saturating_sub(began);
        }
        Ok(PlanOutput { rows: rows.finish()?, changed, measurements })
    }

    /// Runs the changes inside `WITH`, the statement's own action, and then what all these cause. Returns the number of changed rows.
    fn run_actions<'p>(&self, plan: &'p Plan, mut frame: Frame<'p>, sink: RowSink<'_>) -> RunResult<u64> {
        let (mut queue, earlier_checks) =
            (ReferenceQueue::default(), self.effects.borrow().deferred_checks.len());
        self.begin_action(&plan.action, &plan.layout)?;
        for (position, subplan) in plan.layout.subplans.iter().enumerate() {
            let Some(action) = &subplan.change else { continue };
            self.begin_action(action, &plan.layout)?;
            let mut rows = RowBuffer::new(&self.services.spill);
            self.run_action(action, &mut frame, &mut queue, &mut |row| Ok(rows.push(row)?))?;
            frame.common_rows.insert(position, Rc::new(rows.finish()?));
            self.effects.borrow_mut().changing_statements += 1;
        }
        let changed = match (self.attempts.leaves_locks && self.locals().is_none())
            .then(|| plan.skipping_locks())
            .flatten()
        {
            Some((node, outputs, locks)) => {
                self.select(node, (outputs, locks), &mut frame, sink).map(|()| 0)?
            }
            None => self.run_action(&plan.action, &mut frame, &mut queue, sink)?,
        };
        if !plan.layout.rules.is_empty() {
            self.follow_references(&plan.layout, queue)?;
            self.run_due_checks(earlier_checks)?;
            self.fire_after(&plan.layout)?;
        }
        Ok(changed)
    }

    fn run_action<'p>(
        &self,
        action: &Action,
        frame: &mut Frame<'p>,
        queue: &mut ReferenceQueue<'p>,
        sink: RowSink<'_>,
    ) -> RunResult<u64> {
        match action {
            Action::Select(rows) => self.select(&rows.node, (&rows.outputs, &[]), frame, sink).map(|()| 0),
            Action::Insert(insert) if insert.target.table.is_topic() => {
                self.insert_records(insert, frame, sink)
            }
            Action::Insert(insert) => self.insert(insert, frame, queue, sink),
            Action::Change(change) => self.change(change, frame, queue, sink),
            Action::Merge(merge) => self.merge(merge, frame, queue),
        }
    }

    /// Passes the outputs for each row of `node` to `sink`, and after them the keys for some locks.
    fn select(
        &self,
        node: &Node,
        (outputs, locks): (&[Scalar], &[RowLock]),
        frame: &mut Frame<'_>,
        sink: RowSink<'_>,
    ) -> RunResult<()> {
        let pass = &mut |frame: &mut Frame<'_>| {
            let mut row = self.values(outputs, frame)?;
            row.extend(locks.iter().map(|lock| frame.slots[lock.target.key_slot()].clone()));
            sink(row).map(|()| Flow::Continue)
        };
        self.run(node, frame, pass).map(drop)
    }

    /// Returns all rows of a read by keys.
    pub(crate) fn run_read(&self, read: &BoundRead) -> RunResult<KeptRows> {
        let mut rows = RowBuffer::new(&self.services.spill);
        self.read_by_keys(read, &mut |row| Ok(rows.push(row)?))?;
        Ok(rows.finish()?)
    }

    /// Passes each row of a query's result to `sink`.
    pub(crate) fn run_query(&self, plan: &Plan, sink: RowSink<'_>) -> RunResult<()> {
        self.query_rows(plan, &mut |row| sink(padded(plan.columns.as_deref().unwrap_or_default(), row)?))
    }

    /// Passes each row of a query to `sink`, with the values as tables store them.
    pub(crate) fn query_rows(&self, plan: &Plan, sink: RowSink<'_>) -> RunResult<()> {
        let (Action::Select(query), 1) = (&plan.action, plan.actions().count()) else {
            return Err(SqlError::unsupported("a change inside WITH in this kind of statement").into());
        };
        self.select(&query.node, (&query.outputs, &[]), &mut self.begin(plan)?, sink)
    }

    fn begin<'p>(&self, plan: &'p Plan) -> RunResult<Frame<'p>> {
        self.begin_accesses(&plan.layout).map(|()| Frame::new(&plan.layout))
    }

    /// Evaluates an expression of a table's definition.
    pub(crate) fn evaluate(&self, expression: &Scalar, row: &[Datum]) -> RunResult<Datum> {
        self.value_for_row(expression, &mut row.to_vec())
    }

    /// Checks the permissions, and protects the definitions of the tables against concurrent schema changes.
    fn begin_accesses(&self, layout: &Layout) -> RunResult<()> {
        self.state.require_privileges(layout)?;
        self.check_no_placeholders(&layout.read_commit_timestamps)?;
        if self.is_serializable() {
            layout.used_tables().try_for_each(|oid| self.use_definition(oid, None))?;
        }
        layout
            .locked_tables
            .iter()
            .try_for_each(|oid| self.use_definition(*oid, Some(LockMode::RowShare)))?;
        Ok(layout
            .rules
            .keys()
            .chain(&layout.changed_views)
            .try_for_each(|oid| self.protect_definition(*oid))?)
    }

    pub(crate) fn note_new_label(&self, oid: u32) {
        self.effects.borrow_mut().new_labels.push(oid);
    }

    /// Sends a notice, or a warning if it has the code of one.
    pub(crate) fn notice(&self, error: SqlError) {
        let severity = if error.code == SqlState::WARNING { "WARNING" } else { "NOTICE" };
        let notices = &mut self.effects.borrow_mut().notices;
        if self.state.variables.shows(severity) && notices.len() < MAX_NOTICES {
            notices.push(Notice { severity, error });
        }
    }

    /// Keeps the description of a schema change, which the audit log gets after the statement's last run.
    pub(crate) fn audit(&self, description: Option<String>) {
        self.effects.borrow_mut().audited.extend(description);
    }

    /// Sends the notice of a function, whose text may be long.
    fn raise_notice(&self, severity: &'static str, error: SqlError) -> SqlResult<()> {
        let notices = &mut self.effects.borrow_mut().notices;
        if notices.len() < MAX_NOTICES {
            let texts = [
                &error.detail,
                &error.hint,
                &error.schema,
                &error.table,
                &error.column,
                &error.constraint,
                &error.data_type,
            ];
            // The protocol makes a copy of each text.
            self.memory.borrow_mut().add(
                256 + 2 * (error.message.len() + texts.into_iter().flatten().map(String::len).sum::<usize>()),
            )?;
            notices.push(Notice { severity, error });
        } else if notices.len() == MAX_NOTICES {
            let error = SqlError::new(
                SqlState::WARNING,
                format!("a statement sends at most {MAX_NOTICES} notices, and drops the others"),
            );
            notices.push(Notice { severity: "WARNING", error });
        }
        Ok(())
    }

    fn check(&self, check: ReadCheck) -> SqlResult<()> {
        self.effects.borrow_mut().checks.add(check, &self.services.spill, &mut self.memory.borrow_mut())
    }

    fn key_set(&self) -> KeySet {
        KeySet::new(self.writer().id(), &self.services.memory)
    }

    fn is_serializable(&self) -> bool {
        self.state.variables.isolation() == crate::variables::Isolation::Serializable
    }

    /// Counts one row of work. Fails if the statement must stop, or must move to another thread.
    fn count_row(&self) -> RunResult<()> {
        Ok(count_steps(ROW_STEPS)?)
    }

    /// Counts the work of a call before it begins.
    fn count_call(&self, function: &ResolvedFunction, arguments: &[Datum]) -> SqlResult<()> {
        if function.is_cheap {
            count_bytes(arguments.iter().map(Datum::memory_bytes).sum())
        } else {
            count_long_work()
        }
    }

    /// Counts the work and the memory of a value that was just computed or read.
    fn count_value(&self, value: &Datum) -> RunResult<()> {
        if !value.is_sole_owner() {
            return Ok(());
        }
        let bytes = value.memory_bytes();
        if bytes >= LARGE_BYTES {
            self.large_values.borrow_mut().add(value, bytes)?;
        }
        Ok(count_bytes(bytes)?)
    }
}

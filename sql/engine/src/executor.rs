//! Runs a plan once on a transaction's snapshot.
//!
//! Each step passes its rows to a callback. Changes go to the transaction. Everything else that a statement
//! causes, such as locks, is only collected as [`Effects`], because the session may run the statement again. A run waits only
//! through its [`Host`], for things that its result depends on.

mod accesses;
mod acting;
mod aggregates;
mod attempts;
mod built_in_triggers;
mod cached_plan;
mod change_streams;
mod commit_timestamps;
mod copied_rows;
mod deferred;
mod duplicates;
mod effects;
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
mod rare;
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
pub(crate) mod templates;
mod topic_records;
mod triggers;
mod type_checks;
mod window;
mod window_frames;
mod writer_state;

use std::{
    cell::{Cell, Ref, RefCell, RefMut},
    collections::BTreeMap,
    rc::Rc,
    sync::Arc,
};

use core_types::{ReadTier, RoleId};
use kv::KvTransaction;
use runtime::{
    Clock,
    compute::ComputeQueue,
    request_memory::{self, RequestMeter},
    sync::Mutex,
};
use sql_functions::ResolvedFunction;
use sql_syntax::ast::SchemaStatement;
use sql_types::{
    BaseType, Datum, SqlError, SqlResult, SqlState, count_bytes, count_long_work, count_steps,
    out_of_query_memory, pad,
};

pub(crate) use self::{
    attempts::{Attempts, Purpose, TransactionScope},
    cached_plan::{CachedPlan, estimated_memory},
    copied_rows::CopyStep,
    deferred::{DeferredCheck, pending_checks},
    effects::{Effects, RareEffects},
    exclusions::excluding_operators,
    index_build::{BuildStage, IndexBuild},
    key_reads::BoundRead,
    loader::Loader,
    rare::Rare,
    references::{find_parent, has_null},
    routines::{RoutineCache, Suspended, compile_function},
    writer_state::WriterState,
};
use self::{
    frame::{Flow, Frame},
    key_set::KeySet,
    large_values::{LARGE_BYTES, LargeValues},
    nesting::{Nesting, Shared},
    recorded_reads::{ReadCheck, RecordedReads},
    references::ReferenceQueue,
    triggers::AfterTriggers,
};
use crate::{
    advisory::SessionLocks,
    exported_snapshots::ExportedSnapshots,
    injected_bugs::InjectedSqlBug,
    interruption::{Interruption, RunResult, Wait},
    limits::{Canceller, QueryMemory, Reservation, StackLimit},
    plan::{Action, BoundIndex, Layout, Measurements, Node, Plan, RowLock, Scalar},
    progress::Progress,
    results::{Notice, ResultColumn},
    schema::{StorageId, is_temporary},
    sequences::Sequences,
    spill::{KeptRows, RowBuffer, SpillSpace},
    statistics::Statistics,
    system::SessionState,
};

/// Work of handling one row, in the steps of [`count_steps`].
const ROW_STEPS: usize = 32;
/// Maximum number of notices that the functions of one statement send. They wait in memory until it has ended.
const MAX_NOTICES: usize = 10_000;

/// Holds the handles that all statements of a session use.
pub(crate) struct Services {
    pub(crate) memory: QueryMemory,
    /// Measures each piece of work on a worker thread, and is empty between two pieces.
    pub(crate) short_work_meter: RequestMeter,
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
    pub(crate) advisory_locks: Rare<Mutex<SessionLocks>>,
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

impl Services {
    /// Calls `body` with the session's advisory locks, unless it has never used one.
    pub(crate) fn if_advisory_locks<T>(&self, body: impl FnOnce(&mut SessionLocks) -> T) -> Option<T> {
        let mut locks = self.advisory_locks.get()?.lock();
        Some(body(&mut locks))
    }

    /// Returns the position of the transaction's advisory locks, for a later rollback.
    pub(crate) fn advisory_position(&self) -> usize {
        self.if_advisory_locks(|locks| locks.position()).unwrap_or(0)
    }
}

/// Lets a run wait, and returns `false` if a lock is refused. Returns an [`Interruption`]
/// instead if this thread cannot wait.
pub(crate) type Host<'a> = &'a dyn Fn(&KvTransaction, &Wait) -> RunResult<bool>;

/// A [`Host`] for work that never needs to wait.
pub(crate) fn refuse_waits(_: &KvTransaction, wait: &Wait) -> RunResult<bool> {
    Err(Interruption::NeedsWait(wait.clone()))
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
    effects: Shared<'a, RefCell<Effects>>,
    /// Accounts for the effects.
    memory: Shared<'a, RefCell<Reservation>>,
    rare: Rare<RareRunState>,
    measurements: Option<RefCell<Measurements>>,
    stack: StackLimit,
}

/// Holds what the run of a statement needs for triggers, large values and indexes of expressions.
#[derive(Default)]
struct RareRunState {
    after_triggers: RefCell<AfterTriggers>,
    /// Accounts for the transition tables of triggers.
    row_memory: RefCell<Option<Reservation>>,
    large_values: RefCell<Option<LargeValues>>,
    /// The expressions of the indexes that the run has needed so far, each with `true` if they need rights.
    bound_indexes: RefCell<BTreeMap<StorageId, (Rc<BoundIndex>, bool)>>,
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
                may_end_transaction: attempts.scope == TransactionScope::Procedure,
                has_foreign_path: false,
                replaced_path: None,
                reads_late: false,
                start: StackLimit::here(),
            },
            allows_changes: Cell::new(false),
            seen_changes: 0,
            effects: Shared::Own(RefCell::default()),
            memory: Shared::Own(RefCell::new(services.memory.reservation())),
            rare: Rare::default(),
            measurements: matches!(attempts.purpose, Purpose::Measure).then(RefCell::default),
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

    fn rare_effects(&self) -> RefMut<'_, RareEffects> {
        RefMut::map(self.effects.borrow_mut(), |effects| &mut *effects.rare)
    }

    /// Ends the run, and passes its read checks to the transaction. A failed run needs them too, because its error
    /// tells the client something about the rows.
    pub(crate) fn finish(self) -> Effects {
        let mut effects = self.effects.take();
        if effects.touched.is_some() {
            self.add_large_locks(&mut effects);
            effects.pass_checks(&mut self.transaction_mut());
        }
        effects
    }

    /// Ends a run that has read through a copy of its transaction.
    pub(crate) fn into_effects(self) -> Effects {
        self.effects.take()
    }

    /// Computes the parameters of a plan from the arguments of [`Purpose::Execute`], and keeps them in `values`.
    pub(crate) fn compute_parameters(&mut self, plan: &Plan, values: &'a mut Vec<Datum>) -> RunResult<()> {
        let Purpose::Execute(arguments) = &self.attempts.purpose else { return Ok(()) };
        *values = self.with_changes(true, || self.evaluate_arguments(arguments, &plan.parameter_types))?;
        if self.effects.borrow().changed_schema().is_some() {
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
            None => Ok(rows.push(if is_nested || matches!(self.attempts.purpose, Purpose::KeepRows) {
                row
            } else {
                padded(plan.columns.as_deref().unwrap_or_default(), row)?
            })?),
        };
        if !is_nested {
            self.allows_changes.set(true);
        }
        let changed = match &self.attempts.purpose {
            Purpose::Resume(suspended) if !is_nested => keep(self.resume(suspended)?).map(|()| 0)?,
            _ => self.as_statement(plan, |executor| {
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
        let mut queue = ReferenceQueue::default();
        let earlier_checks = self.effects.borrow().deferred_checks().len();
        self.begin_action(&plan.action, &plan.layout)?;
        for (position, subplan) in plan.layout.subplans.iter().enumerate() {
            let Some(action) = &subplan.change else { continue };
            self.begin_action(action, &plan.layout)?;
            let mut rows = RowBuffer::new(&self.services.spill);
            self.run_action(action, &mut frame, &mut queue, &mut |row| Ok(rows.push(row)?))?;
            frame.kept.common_rows.insert(position, Rc::new(rows.finish()?));
            self.effects.borrow_mut().changing_statements += 1;
        }
        let leaves_locks = matches!(self.attempts.purpose, Purpose::LeaveLocks) && self.locals().is_none();
        let changed = match leaves_locks.then(|| plan.skipping_locks()).flatten() {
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
        layout.locked_tables.iter().try_for_each(|oid| self.protect_row_keys(*oid))?;
        Ok(layout
            .rules
            .keys()
            .chain(&layout.changed_views)
            .try_for_each(|oid| self.protect_definition(*oid))?)
    }

    pub(crate) fn note_new_label(&self, oid: u32) {
        self.rare_effects().new_labels.push(oid);
    }

    /// Sends a notice, or a warning if it has the code of one.
    pub(crate) fn notice(&self, error: SqlError) {
        let severity = if error.code == SqlState::WARNING { "WARNING" } else { "NOTICE" };
        let notices = &mut self.rare_effects().notices;
        if self.state.variables.shows(severity) && notices.len() < MAX_NOTICES {
            notices.push(Notice { severity, error });
        }
    }

    /// Keeps the description of a schema change, which the audit log gets after the statement's last run.
    pub(crate) fn audit(&self, description: Option<String>) {
        self.rare_effects().audited.extend(description);
    }

    /// Sends the notice of a function, whose text may be long.
    fn raise_notice(&self, severity: &'static str, error: SqlError) -> SqlResult<()> {
        let notices = &mut self.rare_effects().notices;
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
        self.effects.borrow_mut().touch().checks.add(
            check,
            &self.services.spill,
            &mut self.memory.borrow_mut(),
        )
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
            let mut large_values = self.rare.large_values.borrow_mut();
            large_values.get_or_insert_with(|| LargeValues::new(&self.services.memory)).add(value, bytes)?;
        }
        Ok(count_bytes(bytes)?)
    }
}

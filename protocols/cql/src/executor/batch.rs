//! Executes batches, which clients send as a BATCH statement or as a BATCH message of the protocol.
//!
//! The changes of all statements have the same timestamp, unless a statement has its own. They are merged into one
//! mutation for each partition, and then written together. So a batch is atomic if it is logged, or if the same nodes
//! store all of its partitions. Counter batches are not atomic.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use api::{
    Action, BatchRequest, Completion, Consistency, CounterRequest, Increment, WriteRequest, completion,
    on_completion,
};
use bytes::Bytes;
use core_types::{Error, Mutation, PartitionChange, TableId};

use super::{
    Executor, PreparedStatement, RetryContext, batch_size,
    combined_rows::combine_rows,
    conditional_write::ConditionalWrite,
    counter_write, failed, on_runtime, trace_events, without_paxos,
    write::{EvaluatedWrite, check_timestamp, timestamp},
    write_size::WriteSize,
};
use crate::{
    cql_error::{CqlError, StoreOperation},
    messages::{
        BoundValue, BoundValues, Caller, ResultBody, StatementOutcome, StatementRequest, StatementResult,
    },
    planner::{BatchPlan, StatementPlan, WritePlan},
    syntax::BatchKind,
};

/// Number of partitions above which clients are warned of batches that are not logged. This is Cassandra's default for
/// `unlogged_batch_across_partitions_warn_threshold`.
const UNLOGGED_PARTITIONS_MAX: usize = 10;

/// Executes a BATCH statement.
pub(super) fn start(
    executor: &Arc<Executor>,
    plan: &Arc<BatchPlan>,
    retry_context: RetryContext,
    completion: Completion<StatementOutcome>,
) {
    let RetryContext { prepared, request, values } = retry_context;
    let source = BatchSource::Statement(prepared);
    BatchExecution { plan: plan.clone(), values: vec![values], request, source }.start(executor, completion);
}

impl Executor {
    /// Executes the statements of a BATCH message, each with the values for its bind markers. `request` has the other
    /// parameters. Must be called on a thread of the protocol's async runtime.
    pub(crate) fn execute_batch(
        self: &Arc<Self>,
        kind: BatchKind,
        statements: Vec<(Arc<PreparedStatement>, Vec<BoundValue>)>,
        request: StatementRequest,
        completion: Completion<StatementOutcome>,
    ) {
        let plan = match self.plan_batch(kind, &statements) {
            Ok(plan) => Arc::new(plan),
            Err(error) => return completion.complete(Ok(Err(error))),
        };
        if let Err(error) = self.authorize_writes(&plan.statements, &request.caller.principal) {
            return completion.complete(Ok(Err(error)));
        }
        let (prepared, values) = statements.into_iter().unzip();
        let source = BatchSource::Message(prepared);
        BatchExecution { plan, values, request, source }.start(self, completion);
    }

    fn plan_batch(
        &self,
        kind: BatchKind,
        statements: &[(Arc<PreparedStatement>, Vec<BoundValue>)],
    ) -> Result<BatchPlan, CqlError> {
        let schema = self.store.catalog.schema();
        let mut plans = Vec::with_capacity(statements.len());
        for (prepared, values) in statements {
            let bound = self.current(&schema, prepared)?;
            let markers = bound.markers.markers.len();
            if values.len() != markers {
                return Err(CqlError::Invalid(format!(
                    "There were {markers} markers(?) in CQL but {} bound variables",
                    values.len()
                )));
            }
            match &bound.plan {
                StatementPlan::Modify(write_plan) => plans.push(write_plan.clone()),
                _ => return Err(BatchPlan::wrong_statement()),
            }
        }
        let plan = BatchPlan { kind, timestamp: None, statements: plans };
        plan.check()?;
        Ok(plan)
    }
}

struct BatchExecution {
    plan: Arc<BatchPlan>,
    /// The values for the bind markers: one list for a BATCH statement, or one list for each statement of a BATCH
    /// message.
    values: Vec<Vec<BoundValue>>,
    /// Parameters of the request, except for the values.
    request: StatementRequest,
    source: BatchSource,
}

/// The prepared statements of a batch.
enum BatchSource {
    Statement(Arc<PreparedStatement>),
    Message(Vec<Arc<PreparedStatement>>),
}

/// The key of a partition, with its table.
type PartitionId = (TableId, Bytes);

/// Changes that are written together. The statements in `after_read` first have to read lists.
#[derive(Default)]
struct BatchChanges {
    rows: BTreeMap<PartitionId, Vec<PartitionChange>>,
    counters: BTreeMap<PartitionId, Vec<Increment>>,
    after_read: Vec<(Arc<WritePlan>, EvaluatedWrite)>,
}

impl BatchExecution {
    fn start(self, executor: &Arc<Executor>, completion: Completion<StatementOutcome>) {
        if self.plan.is_conditional() {
            return self.start_conditional(executor, completion);
        }
        let changes = match self.changes(executor) {
            Ok(changes) => changes,
            Err(error) => return completion.complete(Ok(Err(error))),
        };
        if changes.after_read.is_empty() && changes.counters.is_empty() {
            let (consistency, is_atomic) = (self.consistency(), self.is_logged());
            let warnings = self.warnings(&changes);
            let store_operation = self.store_operation(changes.rows.len());
            let (later_executor, caller) = (executor.clone(), self.request.caller.clone());
            let answer = on_completion(move |result: Result<(), Error>| {
                let outcome = result.map_err(|cause| failed(cause, store_operation, consistency));
                self.complete(&later_executor, outcome.map(|()| warnings), completion);
            });
            let mutations = changes.into_mutations();
            return write_together(executor, mutations, consistency, is_atomic, &caller, answer);
        }
        let executor = executor.clone();
        runtime::task::spawn_for_client(async move {
            let outcome = self.write(&executor, changes).await;
            self.complete(&executor, outcome, completion);
        });
    }

    fn start_conditional(self, executor: &Arc<Executor>, completion: Completion<StatementOutcome>) {
        let write = {
            let plans = self.plan.statements.iter().enumerate();
            let statements: Vec<_> = plans.map(|(index, plan)| (&**plan, self.values(index))).collect();
            ConditionalWrite::new(executor, &statements, true, &self.request)
        };
        match write {
            Ok(write) => {
                write.start(executor, completion, move |executor, done| self.start_again(executor, done));
            }
            Err(error) => completion.complete(Ok(Err(error))),
        }
    }

    /// Returns the values for the bind markers of a statement.
    fn values(&self, statement: usize) -> &[BoundValue] {
        match &self.source {
            BatchSource::Statement(_) => &self.values[0],
            BatchSource::Message(_) => &self.values[statement],
        }
    }

    /// Returns the consistency level of the writes. As in Cassandra, SERIAL has the meaning of QUORUM here.
    fn consistency(&self) -> Consistency {
        without_paxos(self.request.consistency)
    }

    fn is_logged(&self) -> bool {
        self.plan.kind == BatchKind::Logged
    }

    /// Returns the operation that errors report for a write to `partitions` partitions.
    fn store_operation(&self, partitions: usize) -> StoreOperation {
        match self.plan.kind {
            _ if partitions <= 1 => StoreOperation::Write,
            BatchKind::Logged => StoreOperation::Batch,
            BatchKind::Unlogged | BatchKind::Counter => StoreOperation::UnloggedBatch,
        }
    }

    /// Evaluates all statements.
    fn changes(&self, executor: &Executor) -> Result<BatchChanges, CqlError> {
        let mut changes = BatchChanges::default();
        if self.plan.statements.is_empty() {
            return Ok(changes);
        }
        check_timestamp(&self.request)?;
        let context = executor.evaluation_context(self.values(0));
        let timestamp = timestamp(self.plan.timestamp.as_ref(), &context)?
            .or(self.request.timestamp_micros)
            .unwrap_or_else(|| executor.next_timestamp());
        let mut size = WriteSize::default();
        for (index, write_plan) in self.plan.statements.iter().enumerate() {
            let context = executor.evaluation_context(self.values(index));
            if write_plan.adds_to_counters() {
                for request in counter_write::requests(write_plan, &context, self.consistency(), &mut size)? {
                    let partition = (request.table, request.key);
                    changes.counters.entry(partition).or_default().extend(request.increments);
                }
            } else {
                let now = self.request.now_seconds;
                let write =
                    EvaluatedWrite::new(executor, write_plan, &context, now, &mut size, || timestamp)?;
                if write_plan.lists_to_read.is_empty() {
                    changes.add(write.mutations(write_plan)?);
                } else {
                    changes.after_read.push((write_plan.clone(), write));
                }
            }
        }
        Ok(changes)
    }

    /// Writes the changes of a batch that needs several requests to the store. Returns warnings for the client.
    async fn write(
        &self,
        executor: &Arc<Executor>,
        mut changes: BatchChanges,
    ) -> Result<Vec<String>, CqlError> {
        let (consistency, caller) = (self.consistency(), &self.request.caller);
        let mut size = WriteSize::default();
        for (write_plan, write) in std::mem::take(&mut changes.after_read) {
            let mutations =
                write.mutations_after_read(executor, &write_plan, consistency, caller, &mut size).await?;
            changes.add(mutations);
        }
        let warnings = self.warnings(&changes);
        let store_operation = self.store_operation(changes.rows.len());
        let has_mutations = !changes.rows.is_empty();
        let counters = std::mem::take(&mut changes.counters);
        let (done, waiter) = completion();
        write_together(executor, changes.into_mutations(), consistency, self.is_logged(), caller, done);
        waiter.await.map_err(|cause| failed(cause, store_operation, consistency))?;
        let request = |((table, key), increments)| CounterRequest { table, key, increments, consistency };
        let requests = counters.into_iter().map(request).collect();
        let outcome = counter_write::add_all(executor, requests, has_mutations, caller).await;
        outcome.map_err(|cause| failed(cause, StoreOperation::Counter, consistency))?;
        Ok(warnings)
    }

    /// Answers the client. If a table was truncated or replaced in the meantime, the batch is executed again.
    fn complete(
        self,
        executor: &Arc<Executor>,
        outcome: Result<Vec<String>, CqlError>,
        completion: Completion<StatementOutcome>,
    ) {
        if let Err(CqlError::Store { error, .. }) = &outcome {
            let mut tables = self.plan.statements.iter().map(|statement| &statement.table);
            if tables.any(|table| executor.has_new_table_id(error, table)) {
                return self.start_again(executor, completion);
            }
        }
        let result = outcome.map(|warnings| StatementResult { body: ResultBody::Void, warnings });
        completion.complete(Ok(result));
    }

    /// Executes the batch again. May be called on any thread.
    fn start_again(mut self, executor: &Arc<Executor>, completion: Completion<StatementOutcome>) {
        on_runtime(executor.runtime.as_ref(), || match self.source {
            BatchSource::Statement(prepared) => {
                let values = BoundValues::Positional(self.values.pop().unwrap_or_default());
                executor.execute(&prepared, StatementRequest { values, ..self.request }, completion);
            }
            BatchSource::Message(prepared) => {
                let statements = prepared.into_iter().zip(self.values).collect();
                executor.execute_batch(self.plan.kind, statements, self.request, completion);
            }
        });
    }

    /// Returns Cassandra's warnings for a large batch, and for a batch that is not logged and changes many partitions.
    fn warnings(&self, changes: &BatchChanges) -> Vec<String> {
        let size_warning = batch_size::warning(&self.plan, &changes.rows);
        size_warning.into_iter().chain(self.unlogged_warning(changes)).collect()
    }

    fn unlogged_warning(&self, changes: &BatchChanges) -> Option<String> {
        if self.is_logged() {
            return None;
        }
        let changed = changes.rows.keys().chain(changes.counters.keys());
        let partitions = changed.map(|(_, key)| key).collect::<BTreeSet<_>>().len();
        if partitions <= UNLOGGED_PARTITIONS_MAX {
            return None;
        }
        let tables: BTreeSet<String> =
            self.plan.statements.iter().map(|statement| statement.table.to_string()).collect();
        let plural = if tables.len() == 1 { "" } else { "s" };
        let tables = Vec::from_iter(tables).join(", ");
        Some(format!(
            "Unlogged batch covering {partitions} partitions detected against table{plural} [{tables}]. You should use \
             a logged batch for atomicity, or asynchronous writes for performance."
        ))
    }
}

impl BatchChanges {
    fn add(&mut self, mutations: Vec<Mutation>) {
        for Mutation { table, key, changes } in mutations {
            self.rows.entry((table, key)).or_default().extend(changes);
        }
    }

    /// Returns one mutation for each partition. The mutations of a table follow each other.
    fn into_mutations(self) -> Vec<Mutation> {
        let mutation = |((table, key), changes)| Mutation { table, key, changes };
        self.rows.into_iter().map(mutation).collect()
    }
}

/// Writes mutations together. The mutations of a table must follow each other. If `is_atomic` is `true`, the write
/// takes effect completely or not at all, even if different nodes store the partitions.
pub(super) fn write_together(
    executor: &Executor,
    mut mutations: Vec<Mutation>,
    consistency: Consistency,
    is_atomic: bool,
    caller: &Caller,
    completion: Completion<()>,
) {
    let event = trace_events::write(caller.trace.as_ref(), &mutations);
    let completion = trace_events::on_answer(event, completion);
    mutations.iter_mut().for_each(|mutation| combine_rows(&mut mutation.changes));
    let permit = |table| executor.permit(caller, Action::Write, table);
    if mutations.len() == 1
        && let Some(mutation) = mutations.pop()
    {
        return match permit(mutation.table) {
            Ok(permit) => {
                executor.store.tables.write(permit, WriteRequest { mutation, consistency }, completion);
            }
            Err(cause) => completion.complete(Err(cause)),
        };
    }
    let mut tables: Vec<TableId> = mutations.iter().map(|mutation| mutation.table).collect();
    tables.dedup();
    match tables.into_iter().map(permit).collect::<Result<Vec<_>, _>>() {
        Ok(permits) if permits.is_empty() => completion.complete(Ok(())),
        Ok(permits) => {
            let batch = BatchRequest { mutations, consistency, is_atomic };
            executor.store.tables.write_batch(permits, batch, completion);
        }
        Err(cause) => completion.complete(Err(cause)),
    }
}

//! Executes unconditional writes. Each statement is converted to one mutation for each partition that it changes. All
//! its mutations are one write, which is atomic if the same nodes store all partitions. Otherwise a driver that retries
//! a statement could append to some lists twice.

use std::{future::Future, sync::Arc};

use api::{Completion, Consistency, on_completion};
use bytes::Bytes;
use core_types::{Error, MIN_TIMESTAMP, Mutation};

use super::{
    Executor, RetryContext, batch::write_together, conditional_write, counter_write, failed, keys,
    partition_edit::PartitionEdit, stored_lists, write_size::WriteSize,
};
use crate::messages::{Caller, ResultBody, StatementOutcome, StatementRequest};
use crate::{
    cql_error::{CqlError, StoreOperation},
    planner::{Evaluated, EvaluationContext, Value, WritePlan, evaluate},
    types::elements::ListKeys,
};

/// Executes an INSERT, UPDATE or DELETE.
pub(super) fn start(
    executor: &Arc<Executor>,
    write_plan: &Arc<WritePlan>,
    retry_context: RetryContext,
    completion: Completion<StatementOutcome>,
) {
    if write_plan.is_conditional() {
        return conditional_write::start(executor, write_plan, retry_context, completion);
    }
    if write_plan.adds_to_counters() {
        return counter_write::start(executor, write_plan, retry_context, completion);
    }
    let (consistency, caller) = (retry_context.request.consistency, retry_context.request.caller.clone());
    let write = match evaluated(executor, write_plan, &retry_context) {
        Ok(write) => write,
        Err(error) => return completion.complete(Ok(Err(error))),
    };
    if !write_plan.lists_to_read.is_empty() {
        let (task_executor, task_plan) = (executor.clone(), write_plan.clone());
        let work = async move {
            let size = &mut WriteSize::default();
            let mutations =
                write.mutations_after_read(&task_executor, &task_plan, consistency, &caller, size).await?;
            let (done, waiter) = api::completion();
            write_together(&task_executor, mutations, consistency, false, &caller, done);
            waiter.await.map_err(|cause| failed(cause, StoreOperation::Write, consistency))
        };
        return run_in_task(executor, write_plan, retry_context, completion, work);
    }
    let mutations = match write.mutations(write_plan) {
        Ok(mutations) => mutations,
        Err(error) => return completion.complete(Ok(Err(error))),
    };
    let answer = on_written(executor, write_plan, retry_context, completion, StoreOperation::Write);
    write_together(executor, mutations, consistency, false, &caller, answer);
}

/// Returns the [`Completion`] for a write that is a single request to the store. It answers the client.
pub(super) fn on_written(
    executor: &Arc<Executor>,
    write_plan: &Arc<WritePlan>,
    retry_context: RetryContext,
    completion: Completion<StatementOutcome>,
    store_operation: StoreOperation,
) -> Completion<()> {
    let (executor, write_plan) = (executor.clone(), write_plan.clone());
    let consistency = retry_context.request.consistency;
    on_completion(move |result: Result<(), Error>| {
        let outcome = result.map_err(|cause| failed(cause, store_operation, consistency));
        complete(&executor, &write_plan, retry_context, outcome, completion);
    })
}

/// Executes a write that needs several requests to the store as an async task, and then answers the client.
pub(super) fn run_in_task(
    executor: &Arc<Executor>,
    write_plan: &Arc<WritePlan>,
    retry_context: RetryContext,
    completion: Completion<StatementOutcome>,
    work: impl Future<Output = Result<(), CqlError>> + Send + 'static,
) {
    let (executor, write_plan) = (executor.clone(), write_plan.clone());
    runtime::task::spawn_for_client(async move {
        let outcome = work.await;
        complete(&executor, &write_plan, retry_context, outcome, completion);
    });
}

/// Answers the client. If the table was truncated or replaced in the meantime, the statement is executed again.
fn complete(
    executor: &Arc<Executor>,
    write_plan: &WritePlan,
    retry_context: RetryContext,
    outcome: Result<(), CqlError>,
    completion: Completion<StatementOutcome>,
) {
    match outcome {
        Err(CqlError::Store { error, .. }) if executor.has_new_table_id(&error, &write_plan.table) => {
            retry_context.execute(executor, completion)
        }
        outcome => completion.complete(Ok(outcome.map(|()| ResultBody::Void.into()))),
    }
}

fn evaluated(
    executor: &Executor,
    write_plan: &WritePlan,
    retry_context: &RetryContext,
) -> Result<EvaluatedWrite, CqlError> {
    let request = &retry_context.request;
    if request.consistency.is_serial() {
        return Err(CqlError::invalid("You must use conditional updates for serializable writes"));
    }
    check_timestamp(request)?;
    let context = executor.evaluation_context(&retry_context.values);
    let timestamp = || request.timestamp_micros.unwrap_or_else(|| executor.next_timestamp());
    let (now, size) = (request.now_seconds, &mut WriteSize::default());
    EvaluatedWrite::new(executor, write_plan, &context, now, size, timestamp)
}

/// Checks the timestamp that the client has set for the request.
pub(super) fn check_timestamp(request: &StatementRequest) -> Result<(), CqlError> {
    if request.timestamp_micros == Some(MIN_TIMESTAMP) {
        return Err(CqlError::Protocol(out_of_bound()));
    }
    Ok(())
}

/// Evaluates the timestamp in a USING clause. Returns `None` if there is none.
pub(super) fn timestamp(
    value: Option<&Value>,
    context: &EvaluationContext<'_>,
) -> Result<Option<i64>, CqlError> {
    let Some(value) = value else {
        return Ok(None);
    };
    match evaluate(value, context)? {
        Evaluated::Unset => Ok(None),
        Evaluated::Null => Err(CqlError::invalid("Invalid null value of timestamp")),
        Evaluated::Value(bytes) => match bytes.as_ref().try_into().map(i64::from_be_bytes) {
            Ok(MIN_TIMESTAMP) => Err(CqlError::Invalid(out_of_bound())),
            Ok(timestamp) => Ok(Some(timestamp)),
            Err(_) => Err(CqlError::invalid("Invalid empty value of timestamp")),
        },
    }
}

fn out_of_bound() -> String {
    format!("Out of bound timestamp, must be in [{}, {}]", i64::MIN + 1, i64::MAX)
}

/// An unconditional write whose values are evaluated.
pub(super) struct EvaluatedWrite {
    partitions: Vec<Bytes>,
    edit: PartitionEdit,
    timestamp: i64,
    /// Keys for new list elements. They are created when the statement is evaluated, so that the statements of a batch
    /// append their elements in order.
    list_keys: ListKeys,
    /// Current time that the client has set.
    requested_now: Option<i32>,
}

impl EvaluatedWrite {
    /// Evaluates a statement, and adds the size of its changes to `size`, which may include other statements. If the
    /// statement has no timestamp, `default_timestamp` supplies it.
    ///
    /// # Errors
    /// Fails if a value is invalid, if a key is null or too long, or if all changes together are too large.
    pub(super) fn new(
        executor: &Executor,
        write_plan: &WritePlan,
        context: &EvaluationContext<'_>,
        requested_now: Option<i32>,
        size: &mut WriteSize,
        default_timestamp: impl FnOnce() -> i64,
    ) -> Result<EvaluatedWrite, CqlError> {
        let timestamp = timestamp(write_plan.timestamp.as_ref(), context)?.unwrap_or_else(default_timestamp);
        let partitions = keys::partition_keys(&write_plan.table, &write_plan.keys, context)?;
        let edit = PartitionEdit::new(executor, write_plan, context, requested_now)?;
        size.add(edit.size(partitions.len()))?;
        if !write_plan.lists_to_read.is_empty() {
            // A batch keeps the keys of all these statements until the lists are read.
            size.add(WriteSize { changes: 0, bytes: partitions.iter().map(Bytes::len).sum() })?;
        }
        let list_keys = match edit.adds_to_lists() {
            true => ListKeys::new(executor.next_timestamp(), executor.entropy.id()),
            false => ListKeys::new(0, 0),
        };
        Ok(EvaluatedWrite { partitions, edit, timestamp, list_keys, requested_now })
    }

    /// Returns one mutation for each partition. The statement must not need stored lists.
    ///
    /// # Errors
    /// Fails only if the statement needs stored lists.
    pub(super) fn mutations(self, write_plan: &WritePlan) -> Result<Vec<Mutation>, CqlError> {
        let changes = self.edit.changes(self.timestamp, &[], &self.list_keys)?;
        if changes.is_empty() {
            return Ok(Vec::new());
        }
        let table = write_plan.table_id;
        let mut mutations = Vec::with_capacity(self.partitions.len());
        let mut partitions = self.partitions.into_iter();
        let last = partitions.next_back();
        mutations.extend(partitions.map(|key| Mutation { table, key, changes: changes.clone() }));
        mutations.extend(last.map(|key| Mutation { table, key, changes }));
        Ok(mutations)
    }

    /// Reads the lists that the statement refers to, and returns one mutation for each partition. Adds the number of
    /// changed elements to `size`, because only the lists show how many elements the statement removes.
    ///
    /// # Errors
    /// Fails if a list cannot be read, if the statement refers to the position of an element that does not exist, or if
    /// there are too many changes.
    pub(super) async fn mutations_after_read(
        self,
        executor: &Executor,
        write_plan: &WritePlan,
        consistency: Consistency,
        caller: &Caller,
        size: &mut WriteSize,
    ) -> Result<Vec<Mutation>, CqlError> {
        let mut mutations = Vec::with_capacity(self.partitions.len());
        for key in self.partitions {
            let (rows, now) = (self.edit.written_rows(), executor.now_for(self.requested_now));
            let stored =
                stored_lists::read(executor, write_plan, &key, rows, consistency, now, caller).await?;
            let changes = self.edit.changes(self.timestamp, &stored, &self.list_keys)?;
            size.add(WriteSize::of_elements(&changes))?;
            if !changes.is_empty() {
                mutations.push(Mutation { table: write_plan.table_id, key, changes });
            }
        }
        Ok(mutations)
    }
}

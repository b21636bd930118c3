//! Adds to counters, as in `UPDATE t SET c = c + 1`.
//!
//! Adding is not idempotent. So if the outcome of a request is uncertain, or if only some partitions were changed, the
//! statement is not executed again, and the client learns that the outcome is unknown.

use std::sync::Arc;

use api::{Action, Completion, Consistency, CounterRequest, Increment, completion};
use bytes::Bytes;
use core_types::{Error, ErrorKind};

use super::{Executor, RetryContext, failed, keys, trace_events, write, write_size::WriteSize};
use crate::{
    cql_error::{CqlError, StoreOperation},
    messages::{Caller, ResultBody, StatementOutcome},
    planner::{CellOperation, Evaluated, EvaluationContext, Value, WriteEffect, WritePlan, evaluate},
};

/// Executes an UPDATE that adds to counters.
pub(super) fn start(
    executor: &Arc<Executor>,
    write_plan: &Arc<WritePlan>,
    retry_context: RetryContext,
    completion: Completion<StatementOutcome>,
) {
    let (consistency, caller) = (retry_context.request.consistency, retry_context.request.caller.clone());
    let context = executor.evaluation_context(&retry_context.values);
    let requests = check_consistency(write_plan, consistency)
        .and_then(|()| requests(write_plan, &context, consistency, &mut WriteSize::default()));
    let mut requests = match requests {
        Ok(requests) => requests,
        Err(error) => return completion.complete(Ok(Err(error))),
    };
    match requests.len() {
        0 => completion.complete(Ok(Ok(ResultBody::Void.into()))),
        1 => {
            let request = requests.pop().expect("there is one request");
            let answer =
                write::on_written(executor, write_plan, retry_context, completion, StoreOperation::Counter);
            add(executor, request, &caller, answer);
        }
        _ => {
            let task_executor = executor.clone();
            let work = async move {
                let outcome = add_all(&task_executor, requests, false, &caller).await;
                outcome.map_err(|cause| failed(cause, StoreOperation::Counter, consistency))
            };
            write::run_in_task(executor, write_plan, retry_context, completion, work);
        }
    }
}

fn check_consistency(write_plan: &WritePlan, consistency: Consistency) -> Result<(), CqlError> {
    match consistency {
        Consistency::Any => Err(CqlError::Invalid(format!(
            "Consistency level ANY is not yet supported for counter table {}",
            write_plan.table.name
        ))),
        Consistency::Serial | Consistency::LocalSerial => {
            Err(CqlError::invalid("Counter operations are inherently non-serializable"))
        }
        _ => Ok(()),
    }
}

/// Evaluates a statement that adds to counters. Returns one request for each partition, and adds their size to `size`,
/// which may include other statements.
///
/// # Errors
/// Fails if a value is invalid, if a key is null or too long, or if all changes together are too large.
pub(super) fn requests(
    write_plan: &WritePlan,
    context: &EvaluationContext<'_>,
    consistency: Consistency,
    size: &mut WriteSize,
) -> Result<Vec<CounterRequest>, CqlError> {
    let metadata = &write_plan.table;
    let partitions = keys::partition_keys(metadata, &write_plan.keys, context)?;
    let keys::WrittenRows { keys: rows, forms } =
        keys::clustering_keys(metadata, &write_plan.clustering, context)?;
    if !forms.is_empty() {
        // The nodes write only their subtotals, so the row could not keep the scale.
        return Err(CqlError::unsupported(
            "a decimal with zeros at its end in the clustering key of a counter",
        ));
    }
    let WriteEffect::Write { cells, .. } = &write_plan.effect else {
        return Ok(Vec::new());
    };
    let changes = partitions.len().saturating_mul(rows.len()).saturating_mul(cells.len());
    size.add(WriteSize { changes, bytes: rows.iter().map(Bytes::len).sum() })?;
    let mut increments = Vec::new();
    for write in cells {
        let CellOperation::Add { value, negated } = &write.operation else {
            continue;
        };
        let Some(delta) = delta(value, *negated, context)? else {
            continue;
        };
        let column = metadata.columns[write.column].id;
        // As in Cassandra, a static counter is incremented once for each row.
        let is_static = metadata.is_static(write.column);
        let clustering = |row: &Bytes| if is_static { Bytes::new() } else { row.clone() };
        increments.extend(rows.iter().map(|row| Increment { clustering: clustering(row), column, delta }));
    }
    if increments.is_empty() {
        return Ok(Vec::new());
    }
    let request =
        |key| CounterRequest { table: write_plan.table_id, key, increments: increments.clone(), consistency };
    Ok(partitions.into_iter().map(request).collect())
}

/// Evaluates the number to add. Returns `None` if it is unset.
fn delta(value: &Value, negated: bool, context: &EvaluationContext<'_>) -> Result<Option<i64>, CqlError> {
    let bytes = match evaluate(value, context)? {
        Evaluated::Value(bytes) => bytes,
        Evaluated::Null => return Err(CqlError::invalid("Invalid null value for counter increment")),
        Evaluated::Unset => return Ok(None),
    };
    let Ok(delta) = bytes.as_ref().try_into().map(i64::from_be_bytes) else {
        return Err(CqlError::invalid("Invalid empty value for counter increment"));
    };
    if !negated {
        return Ok(Some(delta));
    }
    delta.checked_neg().map(Some).ok_or_else(|| {
        CqlError::Invalid(format!(
            "The negation of {delta} overflows supported counter precision (signed 8 bytes integer)"
        ))
    })
}

/// Sends a request to the store.
fn add(executor: &Executor, request: CounterRequest, caller: &Caller, completion: Completion<()>) {
    let completion = trace_events::on_answer(trace_events::counters(caller.trace.as_ref()), completion);
    match executor.permit(caller, Action::Write, request.table) {
        Ok(permit) => executor.store.tables.add_to_counters(permit, request, completion),
        Err(cause) => completion.complete(Err(cause)),
    }
}

/// Sends requests for several partitions concurrently, and waits for all of them. `is_begun` is true if other writes of
/// the same batch have already been made.
///
/// # Errors
/// If some of the writes were made, every error becomes [`ErrorKind::Uncertain`]. Otherwise the server or the client
/// would repeat all of them.
pub(super) async fn add_all(
    executor: &Executor,
    requests: Vec<CounterRequest>,
    is_begun: bool,
    caller: &Caller,
) -> Result<(), Error> {
    let mut waiters = Vec::with_capacity(requests.len());
    for request in requests {
        let (done, waiter) = completion();
        waiters.push((waiter, request.table, request.consistency));
        add(executor, request, caller, done);
    }
    let (mut is_begun, mut failure) = (is_begun, None);
    for (waiter, table, consistency) in waiters {
        match waiter.await {
            Ok(()) => is_begun = true,
            Err(cause) => {
                is_begun |= matches!(cause.kind, ErrorKind::Uncertain { .. });
                failure = Some((cause, table, consistency));
            }
        }
    }
    match failure {
        None => Ok(()),
        Some((cause, table, consistency))
            if is_begun && !matches!(cause.kind, ErrorKind::Uncertain { .. }) =>
        {
            let required = executor.required_replicas(table, consistency);
            let message = format!("only some of the counters may have changed: {cause}").into();
            Err(Error { kind: ErrorKind::Uncertain { received: 0, required }, message, ..cause })
        }
        Some((cause, ..)) => Err(cause),
    }
}

//! Executes conditional writes (lightweight transactions): `IF NOT EXISTS`, `IF EXISTS`, `IF column = ...`. A batch
//! with such statements is one conditional write, whose conditions must all be true.
//!
//! The store evaluates the conditions during a Paxos round, by calling a closure that this module creates. The closure
//! owns all values that it needs.
//!
//! [`CasResult`] describes the result that the client gets.

mod cas_result;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use api::{
    Action, CasCondition, CasOutcome, CasRequest, Completion, Consistency, Page, ReadRequest, Row, Selection,
    Slice, on_completion,
};
use bytes::Bytes;
use core_types::{Error, ErrorKind, Mutation, TableId};
use runtime::task::RuntimeHandle;

use self::cas_result::CasResult;
use super::{
    Executor, RetryContext,
    column_test::ColumnTest,
    combined_rows::combine_rows,
    failed, keys, on_runtime,
    partition_edit::{PartitionEdit, stored_row as find},
    row_projection::RowParts,
    stored_lists, trace_events, without_paxos,
    write_size::WriteSize,
};
use crate::{
    cql_error::{CqlError, StoreOperation},
    messages::{BoundValue, Caller, ResultBody, StatementOutcome, StatementRequest},
    planner::{EvaluationContext, WriteCondition, WritePlan},
    table_metadata::TableMetadata,
    types::{elements::ListKeys, partition_key::split_partition_key},
};

/// Executes a conditional write of one statement.
pub(super) fn start(
    executor: &Arc<Executor>,
    write_plan: &Arc<WritePlan>,
    retry_context: RetryContext,
    completion: Completion<StatementOutcome>,
) {
    let statements = [(&**write_plan, retry_context.values.as_slice())];
    match ConditionalWrite::new(executor, &statements, false, &retry_context.request) {
        Ok(write) => {
            write.start(executor, completion, move |executor, done| retry_context.execute(executor, done));
        }
        Err(error) => completion.complete(Ok(Err(error))),
    }
}

/// A conditional write of one partition, whose values are evaluated.
pub(super) struct ConditionalWrite {
    cas: CasRequest,
    result: CasResult,
    /// The async runtime on which the write was created. The store may complete the write on another thread.
    runtime: Option<RuntimeHandle>,
    caller: Caller,
}

/// A statement of a conditional write. In a batch, only some of the statements may have conditions.
struct CasStatement {
    edit: PartitionEdit,
    /// Clustering key of the row to which the condition applies. It is empty for the static row.
    row: Bytes,
    condition: RowCondition,
}

enum RowCondition {
    None,
    NotExists,
    Exists,
    Columns(Vec<ColumnTest>),
}

/// The kind of a condition on a row. All conditions on a row must be of the same kind.
#[derive(Clone, Copy, PartialEq, Eq)]
enum ConditionKind {
    NotExists,
    Exists,
    Columns,
}

impl ConditionalWrite {
    /// Evaluates the statements of a conditional write. Each statement has its plan and the values for its markers.
    ///
    /// # Errors
    /// Fails if a value is invalid, if the statements concern several partitions, or if their conditions contradict
    /// each other.
    pub(super) fn new(
        executor: &Executor,
        statements: &[(&WritePlan, &[BoundValue])],
        is_batch: bool,
        request: &StatementRequest,
    ) -> Result<ConditionalWrite, CqlError> {
        let Some(((first, _), _)) = statements.split_first() else {
            return Err(CqlError::invalid("A conditional update must select a row"));
        };
        let (table, table_id) = (first.table.clone(), first.table_id);
        let serial = request.serial_consistency.unwrap_or(Consistency::Serial);
        check_consistency(executor, &table, serial, request.consistency)?;
        let mut key = None;
        let mut kinds = BTreeMap::new();
        let mut rows = BTreeSet::new();
        let mut evaluated = Vec::with_capacity(statements.len());
        let mut size = WriteSize::default();
        for (write_plan, values) in statements {
            let context = executor.evaluation_context(values);
            if write_plan.has_several_partitions() {
                return Err(CqlError::invalid(
                    "Batch with conditions cannot span multiple partitions (you cannot use IN on the partition \
                     key)",
                ));
            }
            let own_key = keys::partition_keys(&table, &write_plan.keys, &context)?.pop();
            if *key.get_or_insert_with(|| own_key.clone()) != own_key {
                return Err(CqlError::invalid("Batch with conditions cannot span multiple partitions"));
            }
            if write_plan.has_several_rows() {
                return Err(write_plan.several_rows_error());
            }
            let edit = PartitionEdit::new(executor, write_plan, &context, request.now_seconds)?;
            size.add(edit.size(1))?;
            rows.extend(stored_lists::rows_to_read(write_plan, edit.written_rows()));
            let row = edit.first_row().unwrap_or_default();
            let condition = RowCondition::new(&write_plan.write_condition, &table, &context)?;
            for (row, kind) in condition.rows(&row, &table) {
                add_kind(&mut kinds, row, kind)?;
            }
            evaluated.push(CasStatement { edit, row, condition });
        }
        let key = key.flatten().ok_or_else(|| CqlError::invalid("A conditional update must select a row"))?;
        let components = split_partition_key(&key, table.partition_len)
            .ok_or_else(|| CqlError::invalid("Invalid partition key"))?;
        let now_seconds = executor.now_for(request.now_seconds);
        let partition = CasPartition { table, table_id, key: key.clone(), components, now_seconds };
        let plans = statements.iter().map(|(write_plan, _)| *write_plan);
        let result = CasResult::new(plans, is_batch, partition.clone(), kinds.into_keys().collect());
        rows.extend(result.rows_to_read());
        let cas = CasRequest {
            table: table_id,
            key,
            slices: rows.into_iter().map(Slice::row).collect(),
            now_seconds,
            condition: partition.decide(evaluated, executor.entropy.id()),
            only_deletes: statements.iter().all(|(write_plan, _)| write_plan.only_deletes()),
            serial,
            commit: request.consistency,
        };
        let (runtime, caller) = (RuntimeHandle::current(), request.caller.clone());
        Ok(ConditionalWrite { cas, result, runtime, caller })
    }

    /// Executes the write. If the table was truncated or replaced in the meantime, `retry` is called.
    pub(super) fn start(
        self,
        executor: &Arc<Executor>,
        completion: Completion<StatementOutcome>,
        retry: impl FnOnce(&Arc<Executor>, Completion<StatementOutcome>) + Send + 'static,
    ) {
        let ConditionalWrite { cas, result, runtime, caller } = self;
        // Errors report the serial consistency level, because it determines how many replicas the Paxos round needs.
        let consistency = cas.serial;
        let permit = executor.permit(&caller, Action::Write, cas.table);
        let later_executor = executor.clone();
        let event = trace_events::conditional_write(caller.trace.as_ref());
        let answer = on_completion(move |outcome: Result<CasOutcome, Error>| match outcome {
            Ok(outcome) if result.needs_first_row(&outcome) => {
                // The current thread may be the node's event loop, which must not wait for the read.
                let work = async move {
                    let row = first_row(&later_executor, &result.partition, consistency, &caller).await;
                    let rows = row.map(|row| result.rows(&outcome, row.as_ref()));
                    completion.complete(Ok(rows.map(|rows| ResultBody::Rows(rows).into())));
                };
                on_runtime(runtime.as_ref(), || runtime::task::spawn_for_client(work));
            }
            Ok(outcome) => completion.complete(Ok(Ok(ResultBody::Rows(result.rows(&outcome, None)).into()))),
            Err(cause) if later_executor.has_new_table_id(&cause, &result.partition.table) => {
                retry(&later_executor, completion)
            }
            // The closure has found that the statement is invalid for the stored values.
            Err(cause) if cause.kind == ErrorKind::Invalid => {
                completion.complete(Ok(Err(CqlError::invalid(cause.message))))
            }
            Err(cause) => completion.complete(Ok(Err(failed(cause, StoreOperation::Cas, consistency)))),
        });
        match permit {
            Ok(permit) => {
                let answer = trace_events::on_answer(event, answer);
                executor.store.tables.compare_and_set(permit, cas, answer);
            }
            Err(cause) => answer.complete(Err(cause)),
        }
    }
}

fn check_consistency(
    executor: &Executor,
    metadata: &TableMetadata,
    serial: Consistency,
    commit: Consistency,
) -> Result<(), CqlError> {
    if !serial.is_serial() {
        return Err(CqlError::invalid(
            "Invalid consistency for conditional update. Must be one of SERIAL or LOCAL_SERIAL",
        ));
    }
    if commit.is_serial() {
        let name = if commit == Consistency::Serial { "SERIAL" } else { "LOCAL_SERIAL" };
        return Err(CqlError::Invalid(format!(
            "{name} is not supported as conditional update commit consistency. Use ANY if you mean \"make sure it is \
             accepted but I don't care how many replicas commit it for non-SERIAL reads\""
        )));
    }
    if commit == Consistency::EachQuorum {
        check_each_quorum(executor, metadata)?;
    }
    Ok(())
}

/// Checks that EACH_QUORUM is used only in keyspaces with `NetworkTopologyStrategy`, which places replicas by
/// datacenter. Like Cassandra, Holdfast requires this only for conditional writes.
fn check_each_quorum(executor: &Executor, metadata: &TableMetadata) -> Result<(), CqlError> {
    let schema = executor.store.catalog.schema();
    let keyspace = schema.keyspaces.get(&*metadata.keyspace);
    let strategy = keyspace.and_then(|keyspace| keyspace.replication.get("class")).map_or("", String::as_str);
    if strategy == "NetworkTopologyStrategy" {
        return Ok(());
    }
    Err(CqlError::Invalid(format!(
        "consistency level EACH_QUORUM not compatible with replication strategy (org.apache.cassandra.locator.{strategy})"
    )))
}

/// Adds a condition on a row. Fails if the row already has a condition of another kind.
fn add_kind(
    kinds: &mut BTreeMap<Bytes, ConditionKind>,
    row: Bytes,
    kind: ConditionKind,
) -> Result<(), CqlError> {
    use ConditionKind::{Exists, NotExists};
    let earlier = *kinds.entry(row).or_insert(kind);
    let refuse = |text: &str| Err(CqlError::invalid(text));
    match (earlier, kind) {
        _ if earlier == kind => Ok(()),
        (Exists, NotExists) | (NotExists, Exists) => {
            refuse("Cannot mix IF EXISTS and IF NOT EXISTS conditions for the same row")
        }
        (NotExists, _) | (_, NotExists) => {
            refuse("Cannot mix IF conditions and IF NOT EXISTS for the same row")
        }
        _ => refuse("Cannot mix IF conditions and IF EXISTS for the same row"),
    }
}

impl RowCondition {
    fn new(
        condition: &WriteCondition,
        metadata: &TableMetadata,
        context: &EvaluationContext<'_>,
    ) -> Result<RowCondition, CqlError> {
        Ok(match condition {
            WriteCondition::None => RowCondition::None,
            WriteCondition::NotExists => RowCondition::NotExists,
            WriteCondition::Exists => RowCondition::Exists,
            WriteCondition::Columns(conditions) => {
                let tests = conditions.iter().map(|condition| ColumnTest::new(condition, metadata, context));
                RowCondition::Columns(tests.collect::<Result<_, _>>()?)
            }
        })
    }

    /// Returns the clustering keys of the rows that the condition needs. `row` is the row that the statement changes.
    fn rows(&self, row: &Bytes, metadata: &TableMetadata) -> Vec<(Bytes, ConditionKind)> {
        match self {
            RowCondition::None => Vec::new(),
            RowCondition::NotExists => vec![(row.clone(), ConditionKind::NotExists)],
            RowCondition::Exists => vec![(row.clone(), ConditionKind::Exists)],
            RowCondition::Columns(tests) => {
                let tested_row = |test: &ColumnTest| match test.is_static(metadata) {
                    true => Bytes::new(),
                    false => row.clone(),
                };
                let rows: BTreeSet<Bytes> = tests.iter().map(tested_row).collect();
                rows.into_iter().map(|row| (row, ConditionKind::Columns)).collect()
            }
        }
    }
}

/// Returns the rows on which the store has evaluated the conditions.
fn rows_of(page: &Page) -> &[Row] {
    page.partitions.first().map_or(&[][..], |partition| partition.rows.as_slice())
}

/// The partition of a conditional write.
#[derive(Clone)]
struct CasPartition {
    table: Arc<TableMetadata>,
    table_id: TableId,
    key: Bytes,
    /// Values of the partition key columns.
    components: Vec<Bytes>,
    now_seconds: u32,
}

impl CasPartition {
    /// Returns the function that evaluates the conditions and returns the mutation. `random` makes the keys of new list
    /// elements unique.
    fn decide(self, statements: Vec<CasStatement>, random: u64) -> CasCondition {
        Box::new(move |timestamp: i64, page: &Page| -> Result<Option<Mutation>, Error> {
            let rows = rows_of(page);
            if !statements.iter().all(|statement| self.is_met(statement, rows)) {
                return Ok(None);
            }
            // The keys contain the timestamp of the write, so that lists have the order in which writes were decided.
            let list_keys = ListKeys::new(timestamp, random);
            let mut changes = Vec::new();
            for statement in &statements {
                let more = statement.edit.changes(timestamp, rows, &list_keys);
                changes.extend(more.map_err(|error| Error::invalid(error.to_string()))?);
            }
            combine_rows(&mut changes);
            Ok(Some(Mutation { table: self.table_id, key: self.key.clone(), changes }))
        })
    }

    fn is_met(&self, statement: &CasStatement, rows: &[Row]) -> bool {
        let row = find(rows, &statement.row);
        let tests = match &statement.condition {
            RowCondition::None => return true,
            RowCondition::NotExists => return row.is_none(),
            RowCondition::Exists => return row.is_some(),
            RowCondition::Columns(tests) => tests,
        };
        let parts = self.parts(rows, row);
        tests.iter().all(|test| test.is_met(&self.table, parts.as_ref()))
    }

    /// Combines a row with the static row, which `rows` contains if it exists.
    fn parts<'a>(&'a self, rows: &'a [Row], row: Option<&'a Row>) -> Option<RowParts<'a>> {
        let (static_row, row) = if self.table.clustering_len == 0 {
            (None, row)
        } else {
            (find(rows, &[]), row.filter(|row| !row.clustering.is_empty()))
        };
        RowParts::new(&self.table, &self.components, static_row, row, self.now_seconds)
    }
}

/// Reads the first row of the partition, for the result of a conditional write that was not applied. Returns `None` if
/// the partition has no rows.
///
/// If all conditions concern static columns, the result contains the first row. It is read after the decision, because
/// the conditions do not depend on it.
async fn first_row(
    executor: &Executor,
    partition: &CasPartition,
    serial: Consistency,
    caller: &Caller,
) -> Result<Option<Row>, CqlError> {
    let consistency = without_paxos(serial);
    // The static row has the empty clustering key, and the slice begins with the smallest key after it.
    let slices = vec![Slice { from: Bytes::from_static(&[0]), to: None }];
    let mut read = ReadRequest {
        table: partition.table_id,
        selection: Selection::Partition { key: partition.key.clone(), slices, reversed: false },
        after: None,
        columns: None,
        limit_rows: 1,
        limit_bytes: usize::MAX,
        now_seconds: partition.now_seconds,
        consistency,
    };
    loop {
        let page = executor.read_page(read.clone(), &partition.table, caller).await;
        let page = page.map_err(|cause| failed(cause, StoreOperation::Read, consistency))?;
        let row = page.partitions.into_iter().flat_map(|partition| partition.rows).next();
        if row.is_some() || page.resume_from.is_none() {
            return Ok(row);
        }
        // The store has reached its limit for one request without finding a row. Let other tasks run before the next
        // request.
        read.after = page.resume_from;
        tokio::task::yield_now().await;
    }
}

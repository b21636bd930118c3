//! Executes the statements or the read of one request in a session, and encodes their rows.

use std::sync::Arc;

use bytes::Bytes;
use core_types::MemoryReservation;
use prost::Message;
use protocol_common::grpc::{Code, Responses};
use sql::{KeyRead, ResultColumn, ResultRows, SqlSession, StatementKind, StatementOutcome};
use sql_types::{Datum, SqlResult, check_value_size};

use super::{
    partitions,
    statements::{SQL_REQUEST_FIELDS, STATEMENT_FIELDS, Statement, changed_rows, query_stats},
};
use crate::{
    failure::{Failure, Outcome},
    messages::{
        ExecuteBatchDmlRequest, ExecuteSqlRequest, PartitionResponse, PartitionToken, PlanNode,
        PrecommitToken, QueryPlan, ReadRequest, ResultSetMetadata, ResultSetStats, RpcStatus, StructField,
        StructType, Transaction, TransactionSelector,
    },
    mutations::{KeySet, MAX_COLUMNS},
    open_transactions::KeptResult,
    results::{ResultEncoder, ResultMessage},
    service::out_of_memory,
    tokens::{ResumePoint, checksum, partition_of, partition_token},
    values::{self, field_of, type_of},
    wire::{self, put_bytes},
};

// The fields of a `ReadRequest` and of an `ExecuteBatchDmlRequest` that are read lazily.
const KEY_SET: u32 = 6;
const STATEMENTS: u32 = 3;
// The fields of an `ExecuteBatchDmlResponse`.
const RESULT_SETS: u32 = 1;
const STATUS: u32 = 2;
const PRECOMMIT_TOKEN: u32 = 3;
// Values of `query_mode` and of `lock_hint`.
const NORMAL: i32 = 0;
const PLAN: i32 = 1;
const EXCLUSIVE: i32 = 2;
/// Approximate memory use of a kept message without its content, in bytes.
const MESSAGE_BYTES: usize = 128;

pub(super) enum Work {
    /// A statement, and the `query_mode` of its request.
    Statement(Statement, i32),
    Batch(Bytes),
    Read(Arc<KeyRead>),
}

/// A request for rows or for DML.
pub(crate) struct Request {
    pub(crate) session: String,
    pub(super) selector: TransactionSelector,
    pub(super) resume_token: Bytes,
    pub(super) seqno: i64,
    /// Identifies the work, but not the transaction.
    pub(super) checksum: u64,
    is_directed: bool,
    partition_token: Bytes,
    /// The encoded `PartitionOptions`, if the request asks for the partitions of its work.
    pub(super) partition_options: Option<Bytes>,
    pub(super) work: Work,
}

/// Holds the metadata of a result, and the inputs of its resume tokens.
#[derive(Default)]
pub(super) struct Framing {
    pub(super) is_stream: bool,
    /// The scope and the source of the resume tokens.
    pub(super) scope: u64,
    pub(super) source: u64,
    pub(super) resumed_at: Option<ResumePoint>,
    pub(super) transaction: Option<Transaction>,
    pub(super) precommit_token: Option<PrecommitToken>,
}

/// Takes the messages of a result, and notes what the request has done.
pub(super) struct Destination {
    /// The client. Without it, the messages are kept.
    responses: Option<Responses>,
    kept: Vec<ResultMessage>,
    memory: MemoryReservation,
    /// `true` if other DML of the transaction has had the request's sequence number.
    pub(super) is_seqno_used: bool,
    pub(super) has_dml: bool,
    /// `true` once a statement with DML has succeeded.
    pub(super) has_changed: bool,
}

impl Destination {
    pub(super) fn new(responses: Option<Responses>, memory: MemoryReservation) -> Destination {
        Destination {
            responses,
            kept: Vec::new(),
            memory,
            is_seqno_used: false,
            has_dml: false,
            has_changed: false,
        }
    }

    pub(super) fn into_kept(self) -> KeptResult {
        KeptResult { messages: self.kept, _memory: self.memory }
    }

    pub(super) async fn take(&mut self, encoder: &mut ResultEncoder) -> Outcome<()> {
        for message in encoder.ready.drain(..) {
            match &self.responses {
                Some(responses) => responses.send(message.encoded).await?,
                None if self
                    .memory
                    .try_resize(self.memory.bytes() + MESSAGE_BYTES + message.encoded.len()) =>
                {
                    self.kept.push(message)
                }
                None => return Err(out_of_memory()),
            }
        }
        Ok(())
    }
}

impl Request {
    pub(crate) fn of_sql(encoded: Bytes) -> Outcome<Request> {
        let request: ExecuteSqlRequest = wire::decode(&encoded, &SQL_REQUEST_FIELDS)?;
        let statement = Statement::new(encoded, SQL_REQUEST_FIELDS)?;
        Ok(Request {
            session: request.session,
            selector: request.transaction.unwrap_or_default(),
            resume_token: request.resume_token,
            seqno: request.seqno,
            checksum: checksum(&[&statement.checksum.to_be_bytes(), &request.query_mode.to_be_bytes()]),
            is_directed: request.directed_read_options.is_some(),
            partition_token: request.partition_token,
            partition_options: None,
            work: Work::Statement(statement, request.query_mode),
        })
    }

    pub(crate) fn of_batch(encoded: Bytes) -> Outcome<Request> {
        let request: ExecuteBatchDmlRequest = wire::decode(&encoded, &[STATEMENTS])?;
        let mut sum = None;
        for statement in batch_statements(&encoded) {
            sum = Some(checksum(&[&sum.unwrap_or(0_u64).to_be_bytes(), &statement?.checksum.to_be_bytes()]));
        }
        Ok(Request {
            session: request.session,
            selector: request.transaction.unwrap_or_default(),
            resume_token: Bytes::new(),
            seqno: request.seqno,
            checksum: sum.ok_or_else(|| Failure::invalid("the batch has no statements"))?,
            is_directed: false,
            partition_token: Bytes::new(),
            partition_options: None,
            work: Work::Batch(encoded),
        })
    }

    pub(crate) fn of_read(encoded: Bytes) -> Outcome<Request> {
        let request: ReadRequest = wire::decode(&encoded, &[KEY_SET])?;
        let limit = u64::try_from(request.limit).map_err(|_| Failure::invalid("the limit is negative"))?;
        if !(1..=MAX_COLUMNS).contains(&request.columns.len()) {
            return Err(Failure::invalid(format!("a read needs 1 to {MAX_COLUMNS} columns")));
        }
        let (keys, columns) =
            (encoded.slice_ref(wire::single(&encoded, KEY_SET)?), request.columns.join(","));
        let parts = [
            request.table.as_bytes(),
            request.index.as_bytes(),
            columns.as_bytes(),
            &limit.to_be_bytes(),
            &keys,
        ];
        Ok(Request {
            checksum: checksum(&parts),
            session: request.session,
            selector: request.transaction.unwrap_or_default(),
            resume_token: request.resume_token,
            seqno: 0,
            is_directed: request.directed_read_options.is_some(),
            partition_token: request.partition_token,
            partition_options: None,
            work: Work::Read(Arc::new(KeyRead {
                is_of_stream: false,
                table: request.table,
                index: Some(request.index).filter(|name| !name.is_empty()),
                columns: request.columns,
                keys: Box::new(KeySet(keys)),
                limit: Some(limit).filter(|limit| *limit > 0),
                is_exclusive: request.lock_hint == EXCLUSIVE,
            })),
        })
    }

    /// Turns a request that was decoded from a `PartitionQueryRequest` or a `PartitionReadRequest` into one for its partitions.
    /// Their field `partition_options` has the number of `resume_token`, so the decoder has put the options there.
    pub(crate) fn for_partitions(mut self) -> Outcome<Request> {
        self.partition_options = Some(std::mem::take(&mut self.resume_token));
        match &self.selector {
            TransactionSelector { id: None, begin: None, .. } => {
                Err(Failure::invalid("partitions need a read-only transaction that is not single-use"))
            }
            _ => Ok(self),
        }
    }

    /// Executes the request in the transaction of `session`. Returns whether the response has a result, and so metadata.
    pub(super) async fn execute(
        &self,
        session: &mut SqlSession,
        may_write: bool,
        mut framing: Framing,
        destination: &mut Destination,
    ) -> Outcome<bool> {
        session.begin_request();
        if may_write && self.is_directed {
            return Err(Failure::invalid("a read-write transaction cannot have directed reads"));
        }
        let partition_scope = framing.scope ^ framing.source;
        match &self.partition_options {
            Some(_) if may_write => return Err(Failure::invalid("partitions need a read-only transaction")),
            Some(options) => {
                let partitions = match &self.work {
                    Work::Read(read) => partitions::of_read(session, read, options).await?,
                    Work::Statement(statement, _) => {
                        partitions::of_query(session, statement, options).await?
                    }
                    Work::Batch(_) => Vec::new(),
                };
                let partitions = partitions
                    .iter()
                    .map(|partition| PartitionToken {
                        partition_token: partition_token(partition, partition_scope),
                    })
                    .collect();
                let response = PartitionResponse { partitions, transaction: framing.transaction };
                destination
                    .kept
                    .push(ResultMessage { encoded: response.encode_to_vec().into(), point: None });
                return Ok(true);
            }
            None if self.partition_token.is_empty() => {}
            None if may_write => {
                return Err(Failure::invalid("a partition token needs its read-only transaction"));
            }
            None => session.restrict_to(partition_of(&self.partition_token, partition_scope)?)?,
        }
        match &self.work {
            Work::Read(read) => {
                let mut rows = session.read(read).await?;
                let mut encoder = framing.begin(session, rows.columns(), None);
                encode_rows(session, &mut rows, &mut encoder, destination).await?;
                encoder.finish(None)?;
                destination.take(&mut encoder).await?;
            }
            Work::Statement(statement, mode) => {
                let kinds = if may_write || *mode == PLAN {
                    &[StatementKind::Query, StatementKind::Change][..]
                } else {
                    &[StatementKind::Query]
                };
                execute_statement(session, statement, kinds, *mode, &mut framing, destination).await?;
            }
            Work::Batch(_) if !may_write => {
                return Err(Failure::invalid("DML needs a read-write transaction"));
            }
            Work::Batch(encoded) => return execute_batch(session, encoded, framing, destination).await,
        }
        Ok(true)
    }
}

fn batch_statements(request: &Bytes) -> impl Iterator<Item = Outcome<Statement>> {
    wire::repeated(request, STATEMENTS).map(|statement| {
        let statement = request.slice_ref(statement?);
        wire::decode::<()>(&statement, &STATEMENT_FIELDS)?;
        Statement::new(statement, STATEMENT_FIELDS)
    })
}

impl Framing {
    /// Returns the encoder of a result with these columns. Only the first result of a request describes the transaction.
    fn begin(
        &mut self,
        session: &SqlSession,
        columns: &[ResultColumn],
        undeclared_parameters: Option<StructType>,
    ) -> ResultEncoder {
        let is_googlesql = session.environment().is_googlesql();
        let field = |column: &ResultColumn| {
            field_of(&column.name, type_of(column.sql_type, &column.fields, is_googlesql))
        };
        self.begin_with(columns.iter().map(field).collect(), undeclared_parameters)
    }

    pub(super) fn begin_with(
        &mut self,
        fields: Vec<StructField>,
        undeclared_parameters: Option<StructType>,
    ) -> ResultEncoder {
        let row_type = Some(StructType { fields });
        let mut encoder = ResultEncoder::new(self.is_stream, self.scope, self.source, self.resumed_at);
        encoder.begin(
            &ResultSetMetadata { row_type, transaction: self.transaction.take(), undeclared_parameters },
            self.precommit_token.as_ref(),
        );
        encoder
    }
}

async fn execute_statement(
    session: &mut SqlSession,
    statement: &Statement,
    kinds: &[StatementKind],
    mode: i32,
    framing: &mut Framing,
    destination: &mut Destination,
) -> Outcome<()> {
    let parsed = statement.parse(session, kinds).await?;
    if parsed.change_stream().is_some() {
        return Err(Failure::invalid(
            "a change stream needs ExecuteStreamingSql in a single-use transaction that is strong and read-only",
        ));
    }
    let is_dml = parsed.kind() == StatementKind::Change;
    if is_dml && mode != PLAN && destination.is_seqno_used {
        return Err(Failure::invalid("an earlier request with this seqno had other DML"));
    }
    destination.has_dml |= is_dml && mode != PLAN;
    let mut prepared = statement.prepare(session, parsed).await?;
    let mut encoder =
        framing.begin(session, prepared.sql.columns().unwrap_or_default(), prepared.undeclared.take());
    let mut changed = 0;
    if mode != PLAN {
        let parameters = statement.parameters(session, &prepared).await?;
        let outcome = session
            .execute_alone(&prepared.sql, parameters)
            .await
            .map_err(|error| statement.failure(session, error))?;
        destination.has_changed |= is_dml;
        changed = match outcome {
            StatementOutcome::Rows(mut rows) => {
                encode_rows(session, &mut rows, &mut encoder, destination).await.map(|()| encoder.rows())?
            }
            StatementOutcome::Done { tag } => changed_rows(&tag),
            _ => return Err(Failure::new(Code::Internal, "the statement has no result")),
        };
    }
    let query_stats = (mode != NORMAL).then(|| query_stats(encoder.rows()));
    // Tools expect a plan with at least one node.
    let query_plan = (mode != NORMAL)
        .then(|| QueryPlan { plan_nodes: vec![PlanNode { display_name: "No query plan".into() }] });
    let row_count_exact = is_dml.then_some(changed.cast_signed());
    encoder.finish((is_dml || mode != NORMAL).then_some(ResultSetStats {
        query_plan,
        query_stats,
        row_count_exact,
        row_count_lower_bound: None,
    }))?;
    destination.take(&mut encoder).await
}

/// Executes statements until one fails. Its error is part of the response, unless it ends the transaction.
async fn execute_batch(
    session: &mut SqlSession,
    request: &Bytes,
    mut framing: Framing,
    destination: &mut Destination,
) -> Outcome<bool> {
    let (mut status, precommit_token) = (RpcStatus::default(), framing.precommit_token.take());
    for statement in batch_statements(request) {
        let has_changed_earlier = std::mem::take(&mut destination.has_changed);
        let outcome = execute_statement(
            session,
            &statement?,
            &[StatementKind::Change],
            NORMAL,
            &mut framing,
            destination,
        )
        .await;
        let has_changed = destination.has_changed;
        destination.has_changed |= has_changed_earlier;
        match outcome {
            Ok(()) => {}
            Err(failure) if has_changed || destination.is_seqno_used || failure.ends_transaction() => {
                return Err(failure);
            }
            Err(failure) => {
                status = failure.to_message();
                break;
            }
        }
    }
    let (results, mut response) = (std::mem::take(&mut destination.kept), Vec::new());
    results.iter().for_each(|result| put_bytes(RESULT_SETS, &result.encoded, &mut response));
    put_bytes(STATUS, &status.encode_to_vec(), &mut response);
    precommit_token
        .iter()
        .for_each(|token| put_bytes(PRECOMMIT_TOKEN, &token.encode_to_vec(), &mut response));
    destination.kept.push(ResultMessage { encoded: response.into(), point: None });
    Ok(!results.is_empty())
}

async fn encode_rows(
    session: &SqlSession,
    rows: &mut ResultRows,
    encoder: &mut ResultEncoder,
    destination: &mut Destination,
) -> Outcome<()> {
    let (supervisor, columns, environment) =
        (session.supervisor().clone(), rows.columns().clone(), session.environment());
    let encode = |row: &[Datum]| -> SqlResult<Vec<_>> {
        let mut bytes = 0;
        let values = row.iter().zip(columns.iter()).map(|(value, column)| {
            let encoded = values::encode(value, column.sql_type, environment)?;
            bytes += encoded.len();
            check_value_size(bytes).map(|()| encoded)
        });
        values.collect()
    };
    while supervisor.load_rows(rows).await? {
        let row = rows.next_row().unwrap_or_default();
        encoder.add_row(supervisor.run(|| encode(&row)).await?)?;
        destination.take(encoder).await?;
        supervisor.share_worker().await;
    }
    Ok(())
}

//! Changes and describes the schema of a database. Each statement of a batch commits alone, and the first error ends the batch.

use std::sync::Arc;

use protocol_common::grpc::Code;
use sql::{ParsedStatement, ReadWriteMode, SqlSession, StatementKind};
use sql_types::{SqlResult, SqlState};

use super::operations;
use crate::{
    caller::Caller,
    failure::{Failure, Outcome},
    messages::{
        Any, GetDatabaseDdlResponse, Operation, Timestamp, UpdateDatabaseDdlMetadata,
        UpdateDatabaseDdlRequest,
    },
    names::{DatabaseName, check_id},
    queries::parse_one,
    service::Service,
    session_pool::{PooledSession, on_threads},
};

/// Number of times that a statement runs if concurrent transactions abort it.
const MAX_ATTEMPTS: usize = 10;
/// Maximum size of the statements of an operation that is stored with them, in bytes.
const MAX_STORED_TEXT_BYTES: usize = 64 << 10;

/// Statements whose syntax is correct, and the session that runs them.
pub(super) struct Batch {
    session: PooledSession,
    texts: Vec<String>,
}

async fn parse_definition(session: &mut SqlSession, text: &str) -> Outcome<ParsedStatement> {
    let parsed = parse_one(session, text).await?;
    let message = "only statements that change the schema of this database are supported here";
    match parsed.kind() {
        StatementKind::Definition => Ok(parsed),
        StatementKind::Other => Err(Failure::new(Code::Unimplemented, message)),
        _ => Err(Failure::new(Code::FailedPrecondition, message)),
    }
}

/// Checks the permission of the caller, and the syntax of all statements.
pub(super) async fn parse(
    service: &Service,
    caller: &Caller,
    database: &DatabaseName,
    texts: Vec<String>,
) -> Outcome<Batch> {
    let mut session = service.open_session(caller, database).await?;
    session.sql.require_schema_change()?;
    on_threads(async move {
        for text in &texts {
            parse_definition(&mut session.sql, text).await?;
            session.sql.supervisor().share_worker().await;
        }
        Ok(Batch { session, texts })
    })
    .await
}

async fn commit_alone(session: &mut SqlSession, statement: ParsedStatement) -> SqlResult<u64> {
    session
        .begin_read_write(ReadWriteMode { is_serializable: true, locks_reads: false, is_used_at_once: true })
        .await?;
    session.execute_parsed(statement, false).await?;
    session.commit_timed().await
}

async fn apply_one(session: &mut SqlSession, text: &str) -> Outcome<u64> {
    let (statement, mut attempts) = (parse_definition(session, text).await?, 1..MAX_ATTEMPTS);
    loop {
        let committed = commit_alone(session, statement.clone()).await;
        session.reset().await;
        let failure = match committed {
            Ok(timestamp) => return Ok(timestamp),
            // Rows that violate a new constraint have this code, whatever the constraint is.
            Err(error) if matches!(error.code, SqlState::UNIQUE_VIOLATION | SqlState::CHECK_VIOLATION) => {
                Failure::new(Code::FailedPrecondition, Failure::from(error).message)
            }
            Err(error) => Failure::in_text(error, text),
        };
        if failure.code != Code::Aborted || attempts.next().is_none() {
            return Err(failure);
        }
    }
}

impl Batch {
    /// Runs the statements. Returns the timestamps of those that have committed, and the error of the next one.
    pub(super) async fn apply(mut self) -> (Vec<Timestamp>, Outcome<()>) {
        let apply = async move {
            let mut timestamps = Vec::new();
            for text in &self.texts {
                match apply_one(&mut self.session.sql, text).await {
                    Ok(timestamp) => timestamps.extend(Timestamp::of_micros(timestamp)),
                    Err(failure) => return Ok((timestamps, Err(failure))),
                }
            }
            Ok((timestamps, Ok(())))
        };
        on_threads(apply).await.unwrap_or_else(|failure| (Vec::new(), Err(failure)))
    }
}

/// Answers `UpdateDatabaseDdl`.
pub(crate) async fn update(
    service: Arc<Service>,
    caller: Caller,
    request: UpdateDatabaseDdlRequest,
) -> Outcome<Operation> {
    let UpdateDatabaseDdlRequest { database, statements, operation_id } = request;
    let database = DatabaseName::parse(&database)?;
    if statements.is_empty() {
        return Err(Failure::invalid("the request has no statements"));
    } else if !operation_id.is_empty() {
        check_id(&operation_id, 1..=128, "_")?;
    }
    let batch = parse(&service, &caller, &database, statements.clone()).await?;
    let is_short = statements.iter().map(|text| 2 + text.len()).sum::<usize>() <= MAX_STORED_TEXT_BYTES;
    let metadata = |statements, commit_timestamps| {
        let metadata =
            UpdateDatabaseDdlMetadata { database: database.full.clone(), statements, commit_timestamps };
        Some(Any::of("google.spanner.admin.database.v1.UpdateDatabaseDdlMetadata", &metadata))
    };
    let stored_statements = if is_short { statements.clone() } else { Vec::new() };
    let name = operations::name(&service, &database.full, &operation_id);
    let mut operation =
        Operation { name, metadata: metadata(stored_statements.clone(), Vec::new()), ..Operation::default() };
    operations::store(&service, &caller, &operation, true).await?;

    let (timestamps, outcome) = batch.apply().await;
    operation.done = true;
    operation.metadata = metadata(stored_statements, if is_short { timestamps.clone() } else { Vec::new() });
    match outcome {
        Ok(()) => operation.response = Some(Any::of("google.protobuf.Empty", &())),
        Err(failure) => operation.error = Some(failure.to_message()),
    }
    // The client gets the outcome anyway.
    let _ = operations::store(&service, &caller, &operation, false).await;
    Ok(Operation { metadata: metadata(statements, timestamps), ..operation })
}

/// Answers `GetDatabaseDdl`.
pub(crate) async fn get(
    service: Arc<Service>,
    caller: Caller,
    name: &str,
) -> Outcome<GetDatabaseDdlResponse> {
    let database = DatabaseName::parse(name)?;
    on_threads(async move {
        let (mut session, _) = service.begin_read_only(&caller, &database, None).await?;
        Ok(GetDatabaseDdlResponse { statements: session.sql.definitions().await? })
    })
    .await
}

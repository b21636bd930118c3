//! Splits reads and queries into partitions that any process can run, and runs partitioned DML.
//!
//! A partition is a range of the keys of one table or index. A query that combines rows has one partition.

use std::sync::Arc;

use prost::Message;
use protocol_common::grpc::Code;
use sql::{KeyRead, Partition, ReadWriteMode, Splitting, SqlSession, StatementKind, StatementOutcome};

use super::statements::{Statement, changed_rows};
use crate::{
    caller::Caller,
    failure::{Failure, Outcome},
    messages::PartitionOptions,
    names::DatabaseName,
    service::Service,
    session_pool::on_threads,
    wire::malformed,
};

/// Size of a partition of a read or a query unless the client chooses one, in bytes.
const READ_BYTES: usize = 16 << 20;
/// Maximum number of the partitions of a read or a query.
const MAX_PARTITIONS: usize = 1_000;
/// Maximum size of the rows that one transaction of partitioned DML reads, in bytes.
const CHANGE_BYTES: usize = 256 << 10;

/// Returns how the options split a table, and the maximum number of partitions.
fn splitting_of(options: &[u8]) -> Outcome<(Splitting, usize)> {
    let PartitionOptions { partition_size_bytes, max_partitions } =
        Message::decode(options).map_err(malformed)?;
    let given = |number: i64, default| match usize::try_from(number) {
        Ok(0) => Ok(default),
        number => number.map_err(|_| Failure::invalid("an option of the partitions is negative")),
    };
    let splitting = Splitting {
        from: Vec::new(),
        bytes: given(partition_size_bytes, READ_BYTES)?,
        count: MAX_PARTITIONS,
    };
    Ok((splitting, given(max_partitions, MAX_PARTITIONS)?))
}

/// Merges neighbors until there are at most `count` partitions. The last one takes all further keys.
fn merged(partitions: Vec<Partition>, count: usize) -> Vec<Partition> {
    let groups = partitions.chunks(partitions.len().div_ceil(count).max(1));
    let mut merged = Vec::from_iter(
        groups.map(|group| Partition { from: group[0].from.clone(), to: group[group.len() - 1].to.clone() }),
    );
    merged.last_mut().into_iter().for_each(|last| last.to = None);
    merged
}

pub(super) async fn of_read(
    session: &mut SqlSession,
    read: &Arc<KeyRead>,
    options: &[u8],
) -> Outcome<Vec<Partition>> {
    let (splitting, count) = splitting_of(options)?;
    Ok(merged(session.split_read(read, &splitting).await?, count))
}

pub(super) async fn of_query(
    session: &mut SqlSession,
    statement: &Statement,
    options: &[u8],
) -> Outcome<Vec<Partition>> {
    let ((splitting, count), parsed) =
        (splitting_of(options)?, statement.parse(session, &[StatementKind::Query]).await?);
    let prepared = statement.prepare(session, parsed).await?;
    Ok(session
        .split_statement(&prepared.sql, &splitting)
        .await?
        .map_or(vec![Partition::default()], |all| merged(all, count)))
}

/// Runs an `UPDATE` or a `DELETE` with one transaction for each partition. Returns the number of changed rows.
pub(crate) async fn change_all(
    service: Arc<Service>,
    caller: Caller,
    database: DatabaseName,
    statement: Statement,
) -> Outcome<u64> {
    let (statement, mut next, mut total, mut is_repeated) = (Arc::new(statement), Some(Vec::new()), 0, false);
    let mut bytes = CHANGE_BYTES;
    while let Some(from) = next.clone() {
        let (own, caller, database, statement) =
            (service.clone(), caller.clone(), database.clone(), statement.clone());
        let mode = ReadWriteMode { is_serializable: true, locks_reads: is_repeated, is_used_at_once: true };
        let run = async move {
            let (mut session, _) = own.begin_read_write(&caller, &database, mode).await?;
            let outcome = change_one(&mut session.sql, &statement, Splitting { from, bytes, count: 1 }).await;
            session.sql.reset().await;
            Ok((session, outcome))
        };
        let (session, outcome) = on_threads(run).await?;
        service.pool.put(session);
        is_repeated = outcome.as_ref().is_err_and(|failure| failure.code == Code::Aborted);
        if outcome.as_ref().is_err_and(|failure| failure.is_too_large) && bytes > 1 {
            // Cascades, indexes and change streams may multiply the rows.
            bytes /= 4;
        } else if !is_repeated {
            let (changed, end) = outcome?;
            (total, next) = (total + changed, end);
        }
    }
    Ok(total)
}

/// Changes the first partition of a splitting. Returns the number of changed rows, and the beginning of the next partition.
async fn change_one(
    session: &mut SqlSession,
    statement: &Statement,
    splitting: Splitting,
) -> Outcome<(u64, Option<Vec<u8>>)> {
    let refusal = || {
        Failure::invalid(
            "partitioned DML must be an UPDATE or a DELETE of one table, without subqueries or returned rows",
        )
    };
    let parsed = statement.parse(session, &[StatementKind::Query, StatementKind::Change]).await?;
    let prepared = statement.prepare(session, parsed).await?;
    if prepared.sql.columns().is_some() {
        return Err(refusal());
    }
    let partitions = session.split_statement(&prepared.sql, &splitting).await?;
    let partition = partitions.and_then(|mut all| all.pop()).ok_or_else(refusal)?;
    session.restrict_to(partition.clone())?;
    let parameters = statement.parameters(session, &prepared).await?;
    let outcome = session
        .execute_alone(&prepared.sql, parameters)
        .await
        .map_err(|error| statement.failure(session, error))?;
    let changed = if let StatementOutcome::Done { tag } = outcome { changed_rows(&tag) } else { 0 };
    if changed > 0 {
        session.commit_timed().await?;
    }
    Ok((changed, partition.to))
}

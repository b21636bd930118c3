//! Answers the query that reads a change stream. Source: Google's "Change streams partitions, records, and queries".
//!
//! A stream has one partition, which never splits. The query reads the new records from one snapshot after another. A resume
//! token has the commit timestamp up to which the client has all records, so that any node can go on.

mod records;

use std::{sync::Arc, time::Duration};

use protocol_common::grpc::{Code, Responses};
use sql::{ChangedRow, SqlSession, StatementKind, StatementOutcome};
use sql_types::{Datum, calendar::UNIX_EPOCH};

use self::records::Record;
use super::{
    statements::Statement,
    work::{Destination, Framing},
};
use crate::{
    failure::{Failure, Outcome},
    results::ResultEncoder,
    service::SessionCall,
    session_pool::on_threads,
};

/// The token of the only partition.
const PARTITION: &str = "all";
/// Time between two looks for new commits.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The arguments of the query. Times are microseconds since 2000.
pub(super) struct StreamQuery {
    name: String,
    start: i64,
    end: Option<i64>,
    has_partition: bool,
    heartbeat_us: i64,
    is_googlesql: bool,
}

/// Computes the arguments, if a statement reads a change stream.
async fn arguments(session: &mut SqlSession, statement: &Statement) -> Outcome<Option<StreamQuery>> {
    let parsed = statement.parse(session, &[StatementKind::Query]).await?;
    let Some(name) = parsed.change_stream().map(str::to_owned) else { return Ok(None) };
    let prepared = statement.prepare(session, parsed).await?;
    let parameters = statement.parameters(session, &prepared).await?;
    let mut row = Vec::new();
    if let StatementOutcome::Rows(mut rows) = session.execute_alone(&prepared.sql, parameters).await?
        && session.supervisor().load_rows(&mut rows).await?
    {
        row = rows.next_row().unwrap_or_default();
    }
    let [start, end, token, Datum::Int(heartbeat_ms @ 100..=300_000)] = &row[..] else {
        return Err(Failure::new(Code::OutOfRange, "heartbeat_milliseconds must be from 100 to 300000"));
    };
    let start = start.as_timestamp().map(|(micros, nanos)| micros + i64::from(nanos > 0));
    let (start, end) = (
        start.ok_or_else(|| Failure::invalid("the start_timestamp is NULL"))?,
        end.as_timestamp().map(|(micros, _)| micros),
    );
    if token.as_str().is_some_and(|token| token != PARTITION) {
        return Err(Failure::invalid("the change stream has no partition with this token"));
    } else if end.is_some_and(|end| end < start) {
        return Err(Failure::invalid("the end_timestamp is before the start_timestamp"));
    }
    let is_googlesql = session.environment().is_googlesql();
    Ok(Some(StreamQuery {
        name,
        start,
        end,
        has_partition: !token.is_null(),
        heartbeat_us: heartbeat_ms * 1_000,
        is_googlesql,
    }))
}

/// Returns the arguments of a statement that reads a change stream, and `None` for any other statement.
pub(super) async fn recognize(call: &SessionCall, statement: &Statement) -> Outcome<Option<StreamQuery>> {
    let (own, statement) = (call.clone(), statement.clone());
    let run = async move {
        let (mut session, _) = own.service.begin_read_only(&own.caller, &own.database, None).await?;
        let query = arguments(&mut session.sql, &statement).await;
        session.sql.reset().await;
        Ok((session, query))
    };
    let (session, query) = on_threads(run).await?;
    call.service.pool.put(session);
    query
}

/// Sends the records of a stream until its end timestamp.
pub(super) async fn follow(
    call: SessionCall,
    query: StreamQuery,
    mut framing: Framing,
    responses: Responses,
) -> Outcome<()> {
    let _wait = runtime::request_waits::IntendedWait::begin();
    let (service, query) = (call.service.clone(), Arc::new(query));
    let now = || service.clock.wall_micros().cast_signed() + UNIX_EPOCH;
    let sent_up_to = framing.resumed_at.map_or(query.start - 1, |point| point.source.cast_signed());
    let mut encoder = framing.begin_with(vec![records::column(&query.name, query.is_googlesql)?], None);
    encoder.use_checkpoints();
    let mut reader = Reader {
        query: query.clone(),
        encoder,
        destination: Destination::new(Some(responses), call.reserve(0)?),
        sent_up_to,
        sent_at: now(),
    };
    loop {
        // Without commits, time only passes for readers once an empty entry has a later timestamp.
        let due = (reader.sent_at + query.heartbeat_us).min(query.end.unwrap_or(i64::MAX));
        let is_due = query.has_partition && now() >= due;
        if is_due {
            service.records.advance_to((due - UNIX_EPOCH).max(0).cast_unsigned()).await?;
        }
        let (own, seen) = (call.clone(), service.records.latest());
        let run = async move {
            let (mut session, timestamp) =
                own.service.begin_read_only(&own.caller, &own.database, None).await?;
            let outcome = reader.read(&mut session.sql, timestamp.cast_signed() + UNIX_EPOCH, is_due).await;
            session.sql.reset().await;
            Ok((session, reader, outcome))
        };
        let (session, own_reader, has_ended) = on_threads(run).await?;
        service.pool.put(session);
        reader = own_reader;
        if has_ended? {
            reader.encoder.finish(None)?;
            return reader.destination.take(&mut reader.encoder).await;
        }
        let due = (reader.sent_at + query.heartbeat_us).min(query.end.unwrap_or(i64::MAX));
        runtime::time::sleep(POLL_INTERVAL).await;
        while service.records.latest() == seen && now() < due {
            runtime::time::sleep(POLL_INTERVAL).await;
        }
    }
}

struct Reader {
    query: Arc<StreamQuery>,
    encoder: ResultEncoder,
    destination: Destination,
    /// The time up to which all commits are sent.
    sent_up_to: i64,
    /// The time of the last record.
    sent_at: i64,
}

impl Reader {
    /// Sends the records up to the time of the session's snapshot. Returns whether the query has ended.
    async fn read(
        &mut self,
        session: &mut SqlSession,
        snapshot: i64,
        is_heartbeat_due: bool,
    ) -> Outcome<bool> {
        let query = self.query.clone();
        if self.sent_up_to + 1 < session.change_stream_start(&query.name)? {
            return Err(Failure::new(
                Code::OutOfRange,
                "the start_timestamp is before the creation or the retention period of the change stream",
            ));
        } else if !query.has_partition {
            return self
                .send(session, vec![Record::Partition(query.start, PARTITION)], None)
                .await
                .map(|()| true);
        }
        let (up_to, mut transaction) =
            (snapshot.min(query.end.unwrap_or(i64::MAX)), Vec::<ChangedRow>::new());
        let (mut rows, mut has_records) =
            (session.read_changes(&query.name, [self.sent_up_to, up_to]).await?, false);
        loop {
            let row = if session.supervisor().load_rows(&mut rows).await? { rows.next_row() } else { None };
            let changes =
                session.supervisor().run(|| row.as_deref().map(ChangedRow::decode).transpose()).await?;
            if let Some(time) = transaction.first().map(|first| first.committed_at).filter(|time| {
                changes.as_ref().is_none_or(|changes| changes.iter().any(|row| row.committed_at != *time))
            }) {
                self.send(session, Record::of_transaction(std::mem::take(&mut transaction)), Some(time))
                    .await?;
                has_records = true;
            }
            let Some(changes) = changes else { break };
            transaction.extend(changes);
        }
        if is_heartbeat_due && !has_records && up_to > self.sent_up_to {
            self.send(session, vec![Record::Heartbeat(up_to)], Some(up_to)).await?;
        }
        if is_heartbeat_due || has_records {
            self.sent_at = session.environment().current_time();
        }
        self.sent_up_to = self.sent_up_to.max(up_to);
        Ok(Some(up_to) == query.end)
    }

    /// Sends records, and a resume token for the time up to which they complete the stream.
    async fn send(&mut self, session: &SqlSession, records: Vec<Record>, up_to: Option<i64>) -> Outcome<()> {
        for record in records {
            self.encoder
                .add_row(vec![session.supervisor().run(|| record.encode(session.environment())).await?])?;
            self.destination.take(&mut self.encoder).await?;
        }
        up_to.into_iter().for_each(|time| self.encoder.checkpoint(time.cast_unsigned()));
        session.supervisor().share_worker().await;
        self.destination.take(&mut self.encoder).await
    }
}

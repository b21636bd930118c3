//! Runs an `INSERT` into a topic: turns its rows into records, which the transaction keeps until its commit.

use std::borrow::Cow;

use outbox::{NewRecord, RecordError, TopicWriter};
use sql_types::{
    Datum, Jsonb, SqlError, SqlResult, SqlState, calendar::UNIX_EPOCH, check_value_size, count_bytes,
};

use super::{Executor, RowSink, frame::Frame};
use crate::{
    interruption::{RunResult, Wait, sql_error},
    plan::InsertPlan,
};

impl Executor<'_> {
    /// Passes the rows of `RETURNING` to `returned`, and returns the number of records.
    pub(super) fn insert_records(
        &self,
        plan: &InsertPlan,
        frame: &mut Frame<'_>,
        returned: RowSink<'_>,
    ) -> RunResult<u64> {
        let name = &plan.target.table.name;
        if !self.attempts.remembered.has_topic_barrier.get() {
            self.wait(Wait::Topics)?;
        }
        let (writer, mut count) = (self.topic_writer(name)?, 0);
        for row in self.collect(&plan.source, frame)?.drain() {
            let mut row = row?;
            self.count_row()?;
            count_bytes(row.iter().map(Datum::memory_bytes).sum())?;
            let [key, value, headers, partition, timestamp] = &mut row[..] else {
                return Err(SqlError::internal("a row lacks the columns of a topic").into());
            };
            let texts = header_texts(headers)?;
            let headers =
                Vec::from_iter(texts.iter().map(|(name, text)| (*name, text.as_deref().map(str::as_bytes))));
            let record = NewRecord {
                key: bytes_of(key),
                value: bytes_of(value),
                headers: &headers,
                partition: partition.as_int(),
                timestamp_ms: unix_millis(timestamp),
            };
            let chosen =
                writer.add(&mut self.transaction_mut(), record).map_err(|error| record_error(name, error))?;
            *partition = Datum::Int(chosen as i64);
            self.writer_mut().memory.resize(self.transaction().memory_bytes())?;
            self.add_returned(plan.returning.as_deref(), &plan.target, &mut row, frame, returned)?;
            count += 1;
        }
        Ok(count)
    }

    /// Checks the permission first, so that an error tells others nothing about the topic.
    fn topic_writer(&self, name: &str) -> SqlResult<TopicWriter> {
        self.state.rights.require_topic(name)?;
        let logs = &*self.state.rights.store.logs;
        let topic = logs.topics().named(name).cloned().ok_or_else(|| {
            SqlError::new(SqlState::UNDEFINED_TABLE, format!("topic \"{name}\" does not exist"))
                .with_hint("Create the topic with a client of Kafka. INSERT creates none.")
        })?;
        let now_ms = self.services.clock.wall_millis() as i64;
        Ok(TopicWriter::new(logs, topic, self.services.outbox_bytes, now_ms))
    }
}

fn bytes_of(value: &Datum) -> Option<&[u8]> {
    if let Datum::Bytes(bytes) = value { Some(bytes) } else { None }
}

fn unix_millis(timestamp: &Datum) -> Option<i64> {
    let (Datum::Timestamp(micros) | Datum::PreciseTimestamp(micros, _)) = timestamp else { return None };
    Some(micros.div_euclid(1_000) - UNIX_EPOCH / 1_000)
}

/// The name and the value of a header.
type HeaderText<'a> = (&'a str, Option<Cow<'a, str>>);

/// Returns the members of a JSON object, each with the text that the operator `->>` gives.
fn header_texts(headers: &Datum) -> SqlResult<Vec<HeaderText<'_>>> {
    let Datum::Jsonb(document) = headers else { return Ok(Vec::new()) };
    let Jsonb::Object(members) = &**document else {
        let message =
            format!("the headers of a record must be a JSON object, not of type {}", document.type_name());
        return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message));
    };
    let (mut texts, mut bytes) = (Vec::new(), 0);
    for (name, value) in members.iter() {
        let text = match value {
            Jsonb::Null => None,
            Jsonb::String(text) => Some(Cow::Borrowed(&**text)),
            other => Some(Cow::Owned(other.to_string())),
        };
        bytes += name.len() + text.as_deref().map_or(0, str::len);
        check_value_size(bytes)?;
        texts.push((&**name, text));
    }
    Ok(texts)
}

fn record_error(topic: &str, error: RecordError) -> SqlError {
    let (code, hint) = match error {
        RecordError::Transaction(error) => return sql_error(error),
        RecordError::MissingKey => (SqlState::NOT_NULL_VIOLATION, None),
        RecordError::NoSuchPartition(_) => (SqlState::INVALID_PARAMETER_VALUE, None),
        RecordError::WrongTimestamp(..) => (
            SqlState::DATETIME_FIELD_OVERFLOW,
            Some(
                "See the topic's configs message.timestamp.before.max.ms and message.timestamp.after.max.ms.",
            ),
        ),
        RecordError::TooLarge { .. } => {
            (SqlState::PROGRAM_LIMIT_EXCEEDED, Some("See the topic's config max.message.bytes."))
        }
        RecordError::OutboxFull(_) => (
            SqlState::CONFIGURATION_LIMIT_EXCEEDED,
            Some(
                "\"holdfast status\" tells whether the partition is down. The limit is the setting postgresql.outbox_bytes.",
            ),
        ),
    };
    let error = SqlError::new(code, format!("cannot add a record to topic \"{topic}\": {error}"));
    hint.into_iter().fold(error, SqlError::with_hint)
}

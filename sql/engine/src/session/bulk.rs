//! Gives Spanner's protocol what it needs for data in bulk: partitions, the records of change streams, and expired rows.

use std::sync::Arc;

use sql_syntax::googlesql::quote_name;
use sql_types::{
    Datum, Environment, SqlError, SqlResult, SqlState, SqlType, calendar::MICROS_PER_HOUR, quote_identifier,
};

use super::{PreparedSql, SqlSession};
use crate::{
    access::Privilege,
    change_records::COLUMNS,
    executor::{Attempts, Executor},
    key_operations::{Encoded, KeyRead, KeySpan, Partition, SpanEnd, Splitting, find_table},
    privileges::Protected,
    results::ResultRows,
    schema::{PUBLIC, StorageId},
};

/// The records after one commit timestamp, up to another one.
struct Period([i64; 2]);

impl Encoded<KeySpan> for Period {
    fn decode<'a>(
        &'a self,
        _: &'a [SqlType],
        _: &'a dyn Environment,
    ) -> Box<dyn Iterator<Item = SqlResult<KeySpan>> + 'a> {
        let end = |micros, is_inclusive| SpanEnd { values: vec![Datum::Timestamp(micros)], is_inclusive };
        Box::new([Ok(KeySpan::Range(end(self.0[0], false), end(self.0[1], true)))].into_iter())
    }
}

impl SqlSession {
    /// Splits the table of a statement. Returns `None` unless the statement treats each row alone, and reads nothing else.
    ///
    /// # Errors
    /// Those of planning the statement, and 42501 without its privileges.
    pub async fn split_statement(
        &mut self,
        prepared: &PreparedSql,
        splitting: &Splitting,
    ) -> SqlResult<Option<Vec<Partition>>> {
        let plan = self.plan(prepared, &mut Attempts::default()).await?;
        for (table, privilege) in
            plan.layout.accesses.iter().filter(|(table, _)| !table.is_etcd() && !table.is_topic())
        {
            self.state.rights.require(&self.state.schema, Protected::table(table), *privilege)?;
        }
        // The keys of the partitions would show rows that a view hides.
        match plan.partitioned_table().filter(|_| plan.layout.view_accesses.is_empty()) {
            Some(table) => self.split_storage(table.storage, splitting).await.map(Some),
            None => Ok(None),
        }
    }

    /// Splits the table or the index of a read.
    ///
    /// # Errors
    /// Those of [`SqlSession::read`].
    pub async fn split_read(
        &mut self,
        read: &Arc<KeyRead>,
        splitting: &Splitting,
    ) -> SqlResult<Vec<Partition>> {
        let bound = self.bind_read(read).await?;
        let (table, storage) = bound.source();
        self.state.rights.require(&self.state.schema, Protected::table(table), Privilege::Select)?;
        self.split_storage(storage, splitting).await
    }

    async fn split_storage(
        &mut self,
        storage: StorageId,
        splitting: &Splitting,
    ) -> SqlResult<Vec<Partition>> {
        let split = |executor: &Executor<'_>| executor.split(storage, splitting);
        self.with_executor(&mut Attempts::default(), split).await
    }

    /// Lets the statement or the read for which a partition was made see only its rows, until [`SqlSession::reset`].
    ///
    /// # Errors
    /// 53200 if memory is short.
    pub fn restrict_to(&mut self, partition: Partition) -> SqlResult<()> {
        if partition == Partition::default() {
            return Ok(());
        }
        self.state.partition = Some(Arc::new(partition));
        // With an index, each partition would read the entries of all partitions.
        self.change_variables(|variables| variables.set_text("enable_indexscan", Some("off"), true))
    }

    /// Returns the earliest time from which a change stream has all records, in microseconds since 2000.
    ///
    /// # Errors
    /// 42P01 if the stream does not exist, and 42501 unless the client may read it.
    pub fn change_stream_start(&self, name: &str) -> SqlResult<i64> {
        let table = find_table(&self.state.schema, &self.state.rights, name, true)?;
        self.state.rights.require(&self.state.schema, Protected::table(table), Privilege::Select)?;
        let stream = table
            .change_stream
            .as_ref()
            .ok_or_else(|| SqlError::new(SqlState::UNDEFINED_TABLE, "the table is no change stream"))?;
        Ok(stream
            .created_at
            .max(self.state.now() - i64::from(stream.retention_hours().unwrap_or(0)) * MICROS_PER_HOUR))
    }

    /// Reads the records of a change stream after one time and up to another, for [`ChangedRow::decode`](crate::ChangedRow::decode).
    /// Times are microseconds since 2000.
    ///
    /// # Errors
    /// Those of [`SqlSession::read`].
    pub async fn read_changes(&mut self, name: &str, period: [i64; 2]) -> SqlResult<ResultRows> {
        let (table, columns) = (name.to_owned(), COLUMNS.map(|(column, _)| column.to_owned()).into());
        let read = KeyRead {
            table,
            index: None,
            columns,
            keys: Box::new(Period(period)),
            limit: None,
            is_exclusive: false,
            is_of_stream: true,
        };
        self.read(&Arc::new(read)).await
    }

    /// Returns a statement for each table with a row deletion policy, which deletes its expired rows.
    ///
    /// The statements do not ask for the current time, which may have jumped: see [`runtime::Clock::expiry`].
    pub fn expiry_statements(&self) -> Vec<String> {
        let now_us = self.services.clock.expiry().micros();
        let seconds = now_us as f64 / 1e6;
        let schema = &self.state.schema;
        let (quote, is_googlesql) = if schema.database.is_googlesql {
            (quote_name as fn(&str) -> String, true)
        } else {
            (quote_identifier as _, false)
        };
        let statements = schema.tables.values().filter(|_| now_us > 0).filter_map(|table| {
            let (policy, name) = (table.row_deletion?, quote(&table.name));
            let name = if is_googlesql && table.namespace == PUBLIC {
                name
            } else {
                format!("{}.{name}", quote(schema.namespace_name(table.namespace)))
            };
            let (column, hours) = (quote(&table.columns[policy.column].name), 24 * u64::from(policy.days));
            let limit = match is_googlesql {
                true => format!("TIMESTAMP_SUB(TIMESTAMP_MICROS({now_us}), INTERVAL {hours} HOUR)"),
                false => format!("to_timestamp({seconds}) - interval '{hours} hours'"),
            };
            Some(format!("DELETE FROM {name} AS t WHERE t.{column} < {limit}"))
        });
        statements.collect()
    }
}

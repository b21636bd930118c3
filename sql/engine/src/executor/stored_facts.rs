//! Reads what the catalog shows of the stored data: databases, counters, and the sizes of relations.
//!
//! A size is that of the current keys and values before compression. It is an estimate for a large table.

use sql_syntax::ast::{TriggerEvent, TriggerTiming};
use sql_types::{Datum, SqlError, SqlState, count_long_work};

use super::{Executor, prepared_sql::NamedStatement};
use crate::{
    access::Privilege,
    binder::{grouping_keys, updatable_columns},
    interruption::RunResult,
    keys::{prefix_range, storage_prefix},
    large_objects::LargeObject,
    plan::StoredFunction,
    privileges::Protected,
    schema::{Database, Index, Sequence, Table},
    schema_store::{databases, load_schema, undefined_database},
    sequences::unused_number,
    statistics::TableCounts,
    system::{PreparedFacts, StoredFacts},
};

/// Number of rows or entries from which the size of a large table or index is estimated.
const SAMPLE_ENTRIES: usize = 1000;

impl StoredFacts for Executor<'_> {
    fn databases(&self) -> RunResult<Vec<Database>> {
        databases(&self.transaction(), self.tier)
    }

    fn last_value(&self, sequence: &Sequence) -> RunResult<Option<i64>> {
        let has =
            |privilege| self.state.rights.has(&self.state.schema, Protected::sequence(sequence), privilege);
        let stored = self.transaction().get_committed(&storage_prefix(sequence.storage), self.tier)?;
        Ok(self
            .services
            .sequences
            .last_value(sequence, stored.as_deref())?
            .filter(|_| has(Privilege::Select) || has(Privilege::Usage)))
    }

    fn counts(&self, table: &Table) -> RunResult<TableCounts> {
        Ok(self.services.statistics.counts(&self.transaction(), table.storage, self.tier)?)
    }

    fn large_objects(&self) -> RunResult<Vec<(u32, LargeObject)>> {
        let mut all = Vec::new();
        let mut memory = self.services.memory.reservation();
        self.visit_large_objects(self.state.schema.database.oid, |oid, object| {
            memory.add(256).map(|()| all.push((oid, object)))
        })?;
        Ok(all)
    }

    fn grouping_keys(&self, view: &Table) -> Vec<u32> {
        Vec::from_iter(grouping_keys(self.state, view))
    }

    fn prepared_statements(&self) -> Vec<PreparedFacts> {
        let all = self.services.named_statements.lock();
        let describe = |(name, named): (&String, &NamedStatement)| PreparedFacts {
            name: name.clone(),
            text: named.prepared.shown_text().unwrap_or_default(),
            parameter_types: named.prepared.parameter_types.clone(),
            prepared_at: named.prepared_at,
            is_from_sql: named.is_from_sql,
        };
        // The trigger of another user must not read the caller's statements.
        all.iter()
            .filter(|(name, _)| !name.is_empty() && !self.state.rights.is_restricted())
            .map(describe)
            .collect()
    }
}

impl Executor<'_> {
    /// Returns a bit mask of the commands that a relation accepts: `UPDATE` 4, `INSERT` 8, `DELETE` 16.
    pub(super) fn updatable_events(&self, oid: &Datum, includes_triggers: bool) -> RunResult<i64> {
        const EVENTS: [(TriggerEvent, i64); 3] =
            [(TriggerEvent::Update, 4), (TriggerEvent::Insert, 8), (TriggerEvent::Delete, 16)];
        count_long_work()?;
        let Some(table) = self.state.schema.tables.get(&(oid.as_int().unwrap_or(0) as u32)) else {
            return Ok(0);
        };
        let columns = if table.is_view() { updatable_columns(self.state, table)? } else { None };
        let accepts = |event: TriggerEvent| {
            let mut triggers = table.triggers.iter().filter(|_| includes_triggers);
            table.query.is_none()
                || columns
                    .as_ref()
                    .is_some_and(|columns| event == TriggerEvent::Delete || !columns.is_empty())
                || triggers.any(|own| own.timing == TriggerTiming::InsteadOf && own.events.contains(&event))
        };
        Ok(EVENTS.into_iter().filter(|(event, _)| accepts(*event)).map(|(_, bit)| bit).sum())
    }

    /// Calls a function whose argument is the OID of a relation, or the name or the OID of a database.
    pub(super) fn call_stored(&self, function: StoredFunction, argument: &Datum) -> RunResult<Datum> {
        count_long_work()?;
        let (schema, oid) = (&self.state.schema, argument.as_int().unwrap_or(0) as u32);
        let index = || schema.tables.values().find_map(|table| Some((table, table.index(oid)?)));
        Ok(match (function, schema.tables.get(&oid)) {
            (StoredFunction::DatabaseSize, _) => self.database_size(argument)?.into(),
            (StoredFunction::DatabaseComment, _) => {
                self.databases()?.into_iter().find(|own| own.oid == oid).and_then(|own| own.comment).into()
            }
            (StoredFunction::LastValue | StoredFunction::Position, _) => {
                let message = || format!("the relation with OID {oid} is not a sequence");
                let sequence = schema
                    .sequences
                    .get(&oid)
                    .ok_or_else(|| SqlError::new(SqlState::WRONG_OBJECT_TYPE, message()))?;
                if function == StoredFunction::LastValue {
                    return Ok(self.last_value(sequence)?.into());
                }
                self.state.rights.require(schema, Protected::sequence(sequence), Privilege::Select)?;
                let stored =
                    self.transaction().get_committed(&storage_prefix(sequence.storage), self.tier)?;
                self.last_value(sequence)?
                    .map_or_else(|| unused_number(sequence, stored.as_deref()), Ok)?
                    .into()
            }
            (StoredFunction::RelationSize, Some(table)) => self.size(table, None)?.into(),
            (StoredFunction::IndexesSize, Some(table)) => self.indexes_size(table)?.into(),
            (StoredFunction::TotalSize, Some(table)) => {
                (self.size(table, None)? + self.indexes_size(table)?).into()
            }
            (_, None) => match index() {
                Some((table, index)) if function != StoredFunction::IndexesSize => {
                    self.size(table, Some(index))?.into()
                }
                _ => self.state.has_relation(oid).then_some(0).into(),
            },
        })
    }

    /// Offers the current snapshot to other transactions until this one ends, and returns its name.
    pub(super) fn export_snapshot(&self) -> String {
        let writer = self.writer();
        let (mut export, timestamp) = (writer.rare.export.lock(), self.transaction().snapshot_timestamp());
        export.take_if(|(own, _)| *own != timestamp);
        let add = || {
            self.services.exported_snapshots.add(
                self.state.entropy.u64(),
                self.state.schema.database.oid,
                timestamp,
            )
        };
        export.get_or_insert_with(|| (timestamp, add())).1.name()
    }

    fn database_size(&self, name_or_oid: &Datum) -> RunResult<Option<i64>> {
        let is_meant =
            |database: &Database| [database.name.as_str().into(), database.oid.into()].contains(name_or_oid);
        let Some(database) = self.databases()?.into_iter().find(is_meant) else {
            return name_or_oid.as_str().map_or(Ok(None), |name| Err(undefined_database(name).into()));
        };
        self.size_of_database(&database).map(Some)
    }

    pub(crate) fn size_of_database(&self, database: &Database) -> RunResult<i64> {
        let schema = load_schema(&self.transaction(), database, self.tier)?;
        let sizes =
            schema.tables.values().map(|table| Ok(self.size(table, None)? + self.indexes_size(table)?));
        let mut bytes = schema.stored_bytes as i64 + sizes.sum::<RunResult<i64>>()?;
        self.visit_large_objects(database.oid, |_, object| {
            bytes = bytes.saturating_add_unsigned(object.size);
            Ok(())
        })?;
        Ok(bytes)
    }

    fn indexes_size(&self, table: &Table) -> RunResult<i64> {
        table.indexes.iter().map(|index| self.size(table, Some(index))).sum()
    }

    /// Returns the bytes of a table's rows, or of an index's entries. The primary key has none, because it is the rows.
    fn size(&self, table: &Table, index: Option<&Index>) -> RunResult<i64> {
        let Some(storage) = index.map_or(Some(table.storage), |index| index.storage) else { return Ok(0) };
        let counts = self.counts(table)?;
        let has_estimate = counts.summary_time_us.is_some()
            && counts.rows > SAMPLE_ENTRIES as f64
            && index.is_none_or(|index| index.predicate.is_none());
        let ((from, to), mut bytes) = (prefix_range(storage_prefix(storage)), 0);
        for (count, entry) in self.transaction().scan(&from, &to, self.tier)?.enumerate() {
            if has_estimate && count == SAMPLE_ENTRIES {
                return Ok((bytes as f64 * counts.rows / count as f64) as i64);
            }
            self.count_row()?;
            let (key, value) = entry?;
            bytes += (key.len() + value.len()) as i64;
        }
        Ok(bytes)
    }
}

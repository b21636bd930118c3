//! Computes the system relations that need more than the schema: databases, sequences' numbers, and statistics.
//!
//! The counters are those of this node since its start. Columns that nothing counts are NULL.

use std::sync::Arc;

use sql_types::{Datum, SqlType};

use super::{
    layouts::{Row, Rows},
    roles::VisibleRoles,
    session_state::{SessionState, sql_time},
};
use crate::{
    access::Access,
    interruption::RunResult,
    large_objects::LargeObject,
    schema::{Database, Sequence, Table},
    statistics::TableCounts,
};

/// Reads what the catalog shows of the stored data.
pub(crate) trait StoredFacts {
    fn databases(&self) -> RunResult<Vec<Database>>;

    /// Returns the last number of a sequence, unless it has given none or the client may not know it.
    fn last_value(&self, sequence: &Sequence) -> RunResult<Option<i64>>;

    fn counts(&self, table: &Table) -> RunResult<TableCounts>;

    fn large_objects(&self) -> RunResult<Vec<(u32, LargeObject)>>;

    fn prepared_statements(&self) -> Vec<PreparedFacts>;

    /// Returns the OIDs of the tables whose primary keys the `GROUP BY` of a view relies on.
    fn grouping_keys(&self, view: &Table) -> Vec<u32>;
}

/// Describes a prepared statement of the session that has a name.
pub(crate) struct PreparedFacts {
    pub(crate) name: String,
    pub(crate) text: Arc<str>,
    pub(crate) parameter_types: Vec<SqlType>,
    pub(crate) prepared_at: i64,
    pub(crate) is_from_sql: bool,
}

pub(super) fn pg_prepared_statements(
    _: &SessionState,
    facts: &dyn StoredFacts,
    rows: &mut Rows,
) -> RunResult<()> {
    for PreparedFacts { name, text, parameter_types, prepared_at, is_from_sql } in facts.prepared_statements()
    {
        let types = Datum::array(parameter_types.iter().map(|own| own.oid().into()).collect());
        let mut row = rows.add();
        row.set("name", name).set("statement", Datum::Text(text)).set("parameter_types", types);
        row.set("prepare_time", Datum::Timestamp(prepared_at)).set("from_sql", is_from_sql);
    }
    Ok(())
}

pub(super) fn pg_largeobject_metadata(
    state: &SessionState,
    facts: &dyn StoredFacts,
    rows: &mut Rows,
) -> RunResult<()> {
    let roles = VisibleRoles::new(state);
    for (oid, LargeObject { owner, .. }) in facts.large_objects()? {
        rows.add().set("oid", oid).set("lomowner", roles.owner(&Access { owner, grants: None }).0);
    }
    Ok(())
}

pub(super) fn pg_database(state: &SessionState, facts: &dyn StoredFacts, rows: &mut Rows) -> RunResult<()> {
    let roles = VisibleRoles::new(state);
    for Database { oid, name, access, has_c_locale, .. } in facts.databases()? {
        rows.add()
            .set("oid", oid)
            .set("datctype", if has_c_locale { "C" } else { "C.UTF-8" })
            .set("datname", name)
            .set("datdba", roles.owner(&access).0)
            .set("datacl", roles.access_list(&access));
    }
    Ok(())
}

pub(super) fn pg_shdescription(_: &SessionState, facts: &dyn StoredFacts, rows: &mut Rows) -> RunResult<()> {
    for Database { oid, comment, .. } in facts.databases()?.into_iter().filter(|own| own.comment.is_some()) {
        rows.add().set("objoid", oid).set("description", comment);
    }
    Ok(())
}

pub(super) fn pg_stat_database(
    state: &SessionState,
    facts: &dyn StoredFacts,
    rows: &mut Rows,
) -> RunResult<()> {
    for database in facts.databases()? {
        let (sessions, counts) = state.activity.counts(database.oid);
        let mut row = rows.add();
        row.set("datid", database.oid).set("datname", database.name).set("numbackends", sessions as i64);
        row.set("xact_commit", counts.commits as i64).set("xact_rollback", counts.rollbacks as i64);
    }
    Ok(())
}

/// Adds the only row of `pg_stat_bgwriter` or `pg_stat_archiver`. Monitors need the row, but these processes do not exist.
pub(super) fn pg_stat_process(_: &SessionState, rows: &mut Rows) {
    rows.add();
}

pub(super) fn pg_sequences(state: &SessionState, facts: &dyn StoredFacts, rows: &mut Rows) -> RunResult<()> {
    let roles = VisibleRoles::new(state);
    for sequence in state.schema.sequences.values() {
        rows.add()
            .set("schemaname", state.schema.namespace_name(sequence.namespace))
            .set("sequencename", sequence.name.as_str())
            .set("sequenceowner", roles.owner(&sequence.access).1)
            .set("data_type", sequence.sql_type.oid())
            .set("start_value", sequence.start)
            .set("min_value", sequence.min)
            .set("max_value", sequence.max)
            .set("increment_by", sequence.increment)
            .set("cache_size", sequence.cache.unwrap_or(1))
            .set("cycle", sequence.cycles)
            .set("last_value", facts.last_value(sequence)?);
    }
    Ok(())
}

fn tables(state: &SessionState) -> impl Iterator<Item = &Table> {
    state.schema.tables.values().map(AsRef::as_ref).filter(|table| !table.is_view())
}

fn add_table<'a>(rows: &'a mut Rows, state: &SessionState, table: &Table) -> Row<'a> {
    let mut row = rows.add();
    row.set("relid", table.oid).set("relname", table.name.as_str());
    row.set("schemaname", state.schema.namespace_name(table.namespace));
    row
}

pub(super) fn pg_stat_tables(
    state: &SessionState,
    facts: &dyn StoredFacts,
    rows: &mut Rows,
) -> RunResult<()> {
    for table in tables(state) {
        let TableCounts { rows: live, summary_time_us, changes, changed_since_summary } =
            facts.counts(table)?;
        let deleted = changes.inserted as i64 - changes.growth;
        add_table(rows, state, table)
            .set("n_live_tup", live.max(0.0) as i64)
            .set("n_tup_ins", changes.inserted as i64)
            .set("n_tup_del", deleted)
            .set("n_tup_upd", (changes.changed - changes.inserted) as i64 - deleted)
            .set("n_mod_since_analyze", changed_since_summary as i64)
            .set("last_autoanalyze", summary_time_us.map(|time_us| Datum::Timestamp(sql_time(time_us))));
    }
    Ok(())
}

pub(super) fn pg_statio_tables(state: &SessionState, rows: &mut Rows) {
    tables(state).for_each(|table| _ = add_table(rows, state, table));
}

pub(super) fn pg_stat_indexes(state: &SessionState, rows: &mut Rows) {
    for (table, index) in state.names().indexes() {
        add_table(rows, state, table).set("indexrelid", index.oid).set("indexrelname", index.name.as_str());
    }
}

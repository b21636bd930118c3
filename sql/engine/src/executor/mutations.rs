//! Applies mutations in their order, with the defaults, constraints and indexes of their tables.
//!
//! As in Spanner, foreign keys are checked after the last mutation, but a row needs its interleaved parent at once.

use std::collections::{BTreeMap, BTreeSet};

use sql_types::{Datum, SqlError, SqlResult, SqlState};

use super::{Executor, frame::Flow, modify::rules_of, references::ReferenceQueue};
use crate::{
    access::Privilege,
    binder::bind_changed_tables,
    index_entries::unique_key,
    interruption::RunResult,
    key_operations::{
        Encoded, KeySpan, Mutations, PENDING_COMMIT_TIMESTAMP, RowChange, RowWrite, TableMutation,
        find_columns, find_table,
    },
    plan::TableRules,
    rows::StoredRow,
    schema::{ColumnDefault, Index, Table},
    spill::RowQueue,
};

fn privileges(change: &RowChange) -> &'static [Privilege] {
    match change {
        RowChange::Write(RowWrite::Insert, ..) => &[Privilege::Insert],
        RowChange::Write(RowWrite::Update, ..) => &[Privilege::Update],
        RowChange::Write(RowWrite::InsertOrUpdate, ..) => &[Privilege::Insert, Privilege::Update],
        RowChange::Write(RowWrite::Replace, ..) => &[Privilege::Insert, Privilege::Delete],
        RowChange::Delete(_) => &[Privilege::Delete],
    }
}

fn primary_key(table: &Table) -> SqlResult<&Index> {
    table.primary_key().ok_or_else(|| SqlError::internal("the table of a mutation has no primary key"))
}

/// Returns the positions of the columns that a mutation writes.
fn written_columns(table: &Table, names: &[String]) -> SqlResult<Vec<usize>> {
    let (positions, mut seen) = (find_columns(table, names)?, BTreeSet::new());
    for position in &positions {
        let column = &table.columns[*position];
        if !seen.insert(position) {
            return Err(SqlError::new(
                SqlState::SYNTAX_ERROR,
                format!("column \"{}\" specified more than once", column.name),
            ));
        } else if matches!(
            column.default,
            ColumnDefault::Generated(_) | ColumnDefault::Identity { is_always: true, .. }
        ) {
            let message = format!("cannot write the generated column \"{}\"", column.name);
            return Err(SqlError::new(SqlState::GENERATED_ALWAYS, message));
        }
    }
    Ok(positions)
}

/// Fails unless a mutation names all columns that a new row needs. Spanner also asks for them if the row exists.
fn require_not_null_columns(table: &Table, positions: &[usize]) -> SqlResult<()> {
    let mut needed = table.live_columns().filter(|(_, column)| {
        column.is_not_null && column.default == ColumnDefault::Null && column.domain.is_none()
    });
    needed.find(|(position, _)| !positions.contains(position)).map_or(Ok(()), |(_, column)| {
        let message = format!("the mutation has no value for the NOT NULL column \"{}\"", column.name);
        Err(SqlError::new(SqlState::NOT_NULL_VIOLATION, message))
    })
}

impl Executor<'_> {
    pub(crate) fn apply_mutations(&self, mutations: &dyn Mutations) -> RunResult<()> {
        let (state, mut tables) = (self.state, BTreeMap::new());
        for mutation in mutations.decode() {
            let TableMutation { table, change } = mutation?;
            let table = find_table(&state.schema, &state.rights, &table, false)?;
            tables
                .extend(privileges(&change).iter().map(|privilege| ((table.oid, *privilege), table.clone())));
        }
        let layout =
            bind_changed_tables(state, tables.into_iter().map(|((_, privilege), table)| (table, privilege)))?;
        self.begin_accesses(&layout)?;
        if let Some(rules) = layout.rules.values().find(|rules| !rules.table.triggers.is_empty()) {
            return Err(SqlError::unsupported(format_args!(
                "a mutation of the table \"{}\", which has triggers,",
                rules.table.name
            ))
            .into());
        }
        let (mut queue, mut checks) = (ReferenceQueue::default(), ReferenceQueue::default());
        for mutation in mutations.decode() {
            let TableMutation { table, change } = mutation?;
            let rules = rules_of(&layout, find_table(&state.schema, &state.rights, &table, false)?.oid)?;
            let (kind, names, rows) = match change {
                RowChange::Write(kind, names, rows) => (kind, names, rows),
                RowChange::Delete(keys) => {
                    self.delete_keys(rules, &*keys, &mut queue)?;
                    self.follow_actions(&layout, &mut queue, &mut checks)?;
                    continue;
                }
            };
            let positions = written_columns(&rules.table, &names)?;
            if kind == RowWrite::InsertOrUpdate {
                require_not_null_columns(&rules.table, &positions)?;
            }
            let types =
                Vec::from_iter(positions.iter().map(|position| rules.table.columns[*position].sql_type));
            for values in rows.decode(&types, state) {
                let mut given = self.given_values(&rules.table, &positions, values?)?;
                if matches!(kind, RowWrite::InsertOrUpdate | RowWrite::Replace) {
                    self.add_key_defaults(rules, &mut given)?;
                }
                let mut old =
                    if kind == RowWrite::Insert { None } else { self.find_row(rules, &given, kind)? };
                if let Some(replaced) = old.take_if(|_| kind == RowWrite::Replace) {
                    self.replace_parent(rules, replaced, &mut queue)?;
                    self.follow_actions(&layout, &mut queue, &mut checks)?;
                }
                let row = self.new_row(rules, old.as_ref(), given)?;
                self.write_row(rules, old, row, &positions, &mut queue)?;
            }
            self.follow_actions(&layout, &mut queue, &mut checks)?;
        }
        self.follow_references(&layout, checks)?;
        self.run_due_checks(0)
    }

    /// Returns a value for each column of the table that a mutation names.
    fn given_values(
        &self,
        table: &Table,
        positions: &[usize],
        values: Vec<Datum>,
    ) -> RunResult<Vec<Option<Datum>>> {
        let mut given = vec![None; table.columns.len()];
        for (position, value) in positions.iter().zip(values) {
            let column = &table.columns[*position];
            given[*position] = Some(match value {
                pending if pending == PENDING_COMMIT_TIMESTAMP => self.writer().placeholder(),
                value => self.fit(value, (column.sql_type, column.modifier), false)?,
            });
        }
        Ok(given)
    }

    /// Gives the columns of the key that a mutation does not name their defaults, so that it finds the row with that key.
    fn add_key_defaults(&self, rules: &TableRules, given: &mut [Option<Datum>]) -> RunResult<()> {
        for position in rules.table.key_positions() {
            if given[position].is_none() {
                given[position] = Some(self.evaluate(&rules.defaults[position], &[])?);
            }
        }
        Ok(())
    }

    /// Returns the row with the key that is among the `given` values. An update fails without one.
    fn find_row(
        &self,
        rules: &TableRules,
        given: &[Option<Datum>],
        kind: RowWrite,
    ) -> RunResult<Option<StoredRow>> {
        let (table, index) = (&*rules.table, primary_key(&rules.table)?);
        let mut row = Vec::from_iter(given.iter().map(|value| value.clone().unwrap_or_default()));
        for (position, scalar) in rules.generated.iter().filter(|(position, _)| index.uses(*position)) {
            row[*position] = self.value_for_row(scalar, &mut row)?;
        }
        let key = unique_key(table, index, &row);
        let found = key.map(|key| self.find_unique(table, index, key)).transpose()?.flatten();
        if found.is_none() && kind == RowWrite::Update {
            let message = format!("table \"{}\" has no row to update", table.name);
            let detail = format!("{} does not exist.", self.describe_key(table, index.positions(), &row));
            return Err(self.violation(SqlState::NO_DATA, message, table).with_detail(detail).into());
        }
        Ok(found
            .map(|(key, stored)| StoredRow::decode(&self.state.schema, table, key, &stored))
            .transpose()?)
    }

    /// Returns a complete row. The columns without a given value keep their old one, or get their default.
    fn new_row(
        &self,
        rules: &TableRules,
        old: Option<&StoredRow>,
        given: Vec<Option<Datum>>,
    ) -> RunResult<Vec<Datum>> {
        let value = |(position, given): (usize, Option<Datum>)| match (given, old) {
            (Some(value), _) => Ok(value),
            (None, Some(old)) => Ok(old.values[position].clone()),
            (None, None) => self.evaluate(&rules.defaults[position], &[]),
        };
        let mut row = given.into_iter().enumerate().map(value).collect::<RunResult<_>>()?;
        self.complete_row(rules, &mut row).map(|()| row)
    }

    fn delete_keys<'p>(
        &self,
        rules: &'p TableRules,
        keys: &dyn Encoded<KeySpan>,
        queue: &mut ReferenceQueue<'p>,
    ) -> RunResult<()> {
        let (table, mut rows) = (&*rules.table, RowQueue::default());
        self.visit_keys(table, primary_key(table)?, (keys, false), &mut |key, stored| {
            let row = StoredRow::decode(&self.state.schema, table, key, &stored)?;
            rows.push(&self.services.spill, (), row)?;
            Ok(Flow::Continue)
        })?;
        while let Some(((), row)) = rows.pop()? {
            self.delete_row(rules, row, queue)?;
        }
        Ok(())
    }
}

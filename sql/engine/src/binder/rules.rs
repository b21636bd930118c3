//! Binds the defaults, generated columns and checks of the tables that a statement may change.

use std::sync::Arc;

use sql_types::{SqlError, SqlResult, SqlType};

use super::{Binder, bind_stored, definitions::bind_trigger_condition, partitions::partition_conditions};
use crate::{
    access::Privilege,
    plan::{Layout, Scalar, TableRules},
    schema::{Column, ColumnDefault, ForeignKey, Table, Trigger, fields_of},
    system::SessionState,
};

/// Returns the layout for changes of tables that no statement describes. Each table comes with a privilege that is needed.
pub(crate) fn bind_changed_tables(
    state: &SessionState,
    accesses: impl Iterator<Item = (Arc<Table>, Privilege)>,
) -> SqlResult<Layout> {
    let mut binder = Binder::new(state);
    binder.layout.accesses = accesses.collect();
    binder.layout.accesses.clone().iter().try_for_each(|(table, _)| binder.add_rules(table, true))?;
    Ok(binder.layout)
}

impl Binder<'_> {
    /// Adds the rules of `table`. With `changes_rows`, also adds those of the tables that its foreign keys may change.
    pub(super) fn add_rules(&mut self, table: &Arc<Table>, changes_rows: bool) -> SqlResult<()> {
        let mut pending = vec![table.clone()];
        while let Some(table) = pending.pop() {
            if self.layout.rules.contains_key(&table.oid) {
                continue;
            }
            pending.extend(self.state.schema.leaves(&table).into_iter().cloned());
            let rules = table_rules(self.state, table)?;
            for (child, position) in rules.children.iter().filter(|_| changes_rows) {
                let key = &child.foreign_keys[*position];
                if !key.on_delete.only_checks() || !key.on_update.only_checks() {
                    pending.push(child.clone());
                }
            }
            self.layout.has_calls |= rules.defaults.iter().any(Scalar::has_call);
            self.layout.rules.insert(rules.table.oid, rules);
        }
        Ok(())
    }

    /// Returns the default of a column of a table whose rules were added.
    pub(super) fn default_of(&self, table: &Table, position: usize) -> Scalar {
        self.layout.rules.get(&table.oid).map_or(Scalar::NULL, |rules| rules.defaults[position].clone())
    }
}

pub(crate) fn table_rules(state: &SessionState, table: Arc<Table>) -> SqlResult<TableRules> {
    let stored = |expression: &_, target| {
        bind_stored(state, &table, expression, Some(target)).map(|(scalar, _)| scalar)
    };
    let default = |column: &Column| match &column.default {
        ColumnDefault::Null => {
            let of_domain =
                column.domain.and_then(|oid| state.schema.domain(oid)?.value.default.expression());
            of_domain
                .map_or(Ok(Scalar::NULL), |expression| stored(expression, (column.sql_type, column.modifier)))
        }
        ColumnDefault::Generated(_) => Ok(Scalar::NULL),
        ColumnDefault::Expression(expression) => stored(expression, (column.sql_type, column.modifier)),
        ColumnDefault::Sequence(oid) | ColumnDefault::Identity { sequence: oid, .. } => {
            next_value(state, *oid, column)
        }
    };
    let defaults = table.columns.iter().map(default).collect::<SqlResult<Vec<_>>>()?;
    let mut generated = Vec::new();
    for (position, column) in table.live_columns() {
        if let ColumnDefault::Generated(expression) = &column.default {
            generated.push((position, stored(expression, (column.sql_type, column.modifier))?));
        }
    }
    let mut checks = Vec::new();
    for check in &table.checks {
        checks.push((check.name.clone(), stored(&check.expression, (SqlType::BOOL, -1))?));
    }
    checks.sort_by(|one, other| one.0.cmp(&other.0));
    let with_position = |(child, key): (&Arc<Table>, &ForeignKey)| {
        Some((child.clone(), child.foreign_keys.iter().position(|own| std::ptr::eq(own, key))?))
    };
    let children = state.schema.references_to_rows(&table).filter_map(with_position).collect();
    let condition = |trigger: &Trigger| {
        trigger.condition.as_ref().map(|stored| bind_trigger_condition(state, &table, stored)).transpose()
    };
    let trigger_conditions = table.triggers.iter().map(condition).collect::<SqlResult<_>>()?;
    let fields =
        fields_of(table.live_columns().map(|(_, column)| column).take_while(|_| !table.triggers.is_empty()));
    let (bounds, leaves) = (
        partition_conditions(state, &state.schema, &table, 0)?,
        state.schema.leaves(&table).into_iter().map(|leaf| leaf.oid).collect(),
    );
    let mut scalars = defaults
        .iter()
        .chain(&bounds)
        .chain(generated.iter().map(|own| &own.1))
        .chain(checks.iter().map(|own| &own.1));
    let has_domain =
        |column: &Column| column.domain.is_some() || state.schema.has_domains_in(column.sql_type);
    Ok(TableRules {
        needs_rights: !table.triggers.is_empty()
            || table.columns.iter().any(has_domain)
            || scalars.any(Scalar::needs_rights),
        table,
        defaults,
        generated,
        checks,
        bounds,
        leaves,
        children,
        trigger_conditions,
        fields,
    })
}

fn next_value(state: &SessionState, oid: u32, column: &Column) -> SqlResult<Scalar> {
    let missing = || SqlError::internal(format!("the schema lacks sequence {oid}"));
    let next = Scalar::NextValue(state.schema.sequences.get(&oid).ok_or_else(missing)?.clone());
    let value = super::Typed::new(next, SqlType::INT8, 0);
    Binder::new(state).assign(value, (column.sql_type, column.modifier), "the column")
}

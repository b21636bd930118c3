//! Adds exclusion constraints, and checks the rows that exist when their index is built.

use sql_syntax::ast::{ExclusionClause, TableConstraint};

use super::{
    change::Change,
    index_methods::apply_method,
    indexes::{add_secondary_index, check_expressions, index_parts, name_after_columns},
    names::{NamedObject, check_constraint_name},
    table_rows::for_each_row,
};
use crate::{
    executor::excluding_operators,
    interruption::RunResult,
    schema::{Index, IndexKind},
};

pub(super) fn add_exclusion(
    change: &mut Change<'_, '_>,
    oid: u32,
    constraint: &TableConstraint,
    clause: &ExclusionClause,
) -> RunResult<()> {
    let (table, (keys, symbols)): (_, (Vec<_>, Vec<_>)) =
        (change.table(oid)?, clause.columns.iter().cloned().unzip());
    let name = constraint.name.clone().unwrap_or_else(|| {
        name_after_columns(change, &table, &keys, &clause.included, NamedObject::Exclusion)
    });
    change.is_name_free(table.namespace, &name, false)?;
    check_constraint_name(&table, &name)?;
    let mut order = Vec::from_iter(0..keys.len());
    order.sort_by_key(|given| symbols[*given] != "=");
    let place_of = |given| order.iter().position(|own| *own == given).unwrap_or(0);
    let sorted = Vec::from_iter(order.iter().map(|given| keys[*given].clone()));
    let mut index = Index {
        oid: change.new_oid(oid)?,
        name,
        kind: IndexKind::Exclusion(change.new_oid(oid)?),
        method: clause.method.clone(),
        deferral: constraint.deferral.map(Into::into),
        operators: symbols
            .iter()
            .enumerate()
            .map(|(given, symbol)| (place_of(given), symbol.clone()))
            .collect(),
        ..index_parts(change, &table, &sorted, &clause.included, clause.predicate.as_deref())?
    };
    check_expressions(change, &table, &mut index)?;
    apply_method(change, &table, &mut index)?;
    add_secondary_index(change, oid, index)
}

/// Checks the exclusion constraints whose entries the statement has built.
pub(super) fn check_built_exclusions(change: &Change<'_, '_>) -> RunResult<()> {
    for table in change.schema.tables.values() {
        let old_storage =
            |index: &Index| change.state.schema.tables.get(&table.oid)?.index(index.oid)?.storage;
        for index in
            table.indexes.iter().filter(|index| index.is_exclusion() && index.storage != old_storage(index))
        {
            excluding_operators(table, index)?;
            for_each_row(change, table, |row| change.executor.check_excluded_row(table, index, &row.values))?;
        }
    }
    Ok(())
}

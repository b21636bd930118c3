//! Routes rows to partitions: finds the one that stores an existing row, or that must store a new one.

use sql_types::{Datum, SqlError, SqlResult, SqlState};

use super::{Executor, modify::rules_of};
use crate::{
    interruption::RunResult,
    keys::storage_prefix,
    plan::{Layout, TableRules},
    rows::StoredRow,
};

/// Returns the rules of the table that stores a row of the table `named`.
pub(super) fn home_of<'p>(
    layout: &'p Layout,
    named: &'p TableRules,
    row: &StoredRow,
) -> SqlResult<&'p TableRules> {
    if named.table.partitioning.is_none() {
        return Ok(named);
    }
    sql_types::count_steps(named.leaves.len())?;
    let mut leaves = named.leaves.iter().filter_map(|oid| layout.rules.get(oid));
    leaves
        .find(|leaf| row.key.starts_with(&storage_prefix(leaf.table.storage)))
        .ok_or_else(|| SqlError::internal("no partition has the row"))
}

impl Executor<'_> {
    /// Returns the rules of the table that gets a new row of the table `named`.
    pub(super) fn route<'p>(
        &self,
        layout: &'p Layout,
        named: &'p TableRules,
        row: &mut Vec<Datum>,
    ) -> RunResult<&'p TableRules> {
        if named.table.partitioning.is_none() {
            return Ok(named);
        }
        // New rows mostly belong to the partitions that were created last.
        for oid in named.leaves.iter().rev() {
            let leaf = rules_of(layout, *oid)?;
            if self.is_within_bounds(leaf, row)? {
                return Ok(leaf);
            }
        }
        let (table, columns) = (&named.table, named.table.live_columns().map(|(position, _)| position));
        let error = self.violation(
            SqlState::CHECK_VIOLATION,
            format!("no partition of relation \"{}\" found for row", table.name),
            table,
        );
        Err(error
            .with_detail(format!("Failing row contains {}.", self.describe_values(table, columns, row)))
            .into())
    }

    pub(super) fn is_within_bounds(&self, rules: &TableRules, row: &mut Vec<Datum>) -> RunResult<bool> {
        for condition in &rules.bounds {
            sql_types::count_steps(4)?;
            if self.value_for_row(condition, row)?.as_bool() != Some(true) {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

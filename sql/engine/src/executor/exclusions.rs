//! Enforces exclusion constraints with a B-tree whose keys begin with the columns that have the operator `=` (ADR 63).
//!
//! A check locks the values of these columns, and reads the entries that have them. If the only other column is a range with `&&`,
//! it reads just the neighbors of an entry: among ranges in their order, an overlap always shows between two neighbors.

use bytes::Bytes;
use core_types::ScanDirection;
use kv::LockMode;
use sql_functions::{FunctionBody, FunctionCall, ResolvedFunction, resolve_operator};
use sql_types::{Datum, SqlResult, SqlState};

use super::{Executor, ReadCheck};
use crate::{
    index_entries::index_prefix,
    interruption::RunResult,
    keys::prefix_range,
    rows::StoredRow,
    schema::{Index, Table},
};

/// Returns the place and the function of each operator except `=`. The operator `<>` has no function.
pub(crate) fn excluding_operators(
    table: &Table,
    index: &Index,
) -> SqlResult<Vec<(usize, Option<ResolvedFunction>)>> {
    let resolve = |(place, symbol): &(usize, String)| {
        let sql_type = index.columns[*place].sql_type(table);
        Ok((
            *place,
            (symbol != "<>").then(|| resolve_operator(symbol, Some(sql_type), sql_type)).transpose()?,
        ))
    };
    index.operators.iter().filter(|(_, symbol)| symbol != "=").map(resolve).collect()
}

impl Executor<'_> {
    /// Fails if a stored row conflicts with another one.
    pub(crate) fn check_excluded_row(&self, table: &Table, index: &Index, row: &[Datum]) -> RunResult<()> {
        self.index_values(table, index, row)?
            .map_or(Ok(()), |values| self.check_exclusion(table, index, &values))
    }

    /// Fails if a row has these values in the columns of the index, and conflicts with another row.
    pub(super) fn check_exclusion(&self, table: &Table, index: &Index, values: &[Datum]) -> RunResult<()> {
        let from = index_prefix(table, index, values);
        let equal = index.operators.iter().filter(|(_, symbol)| symbol == "=").count();
        let end = prefix_range(index_prefix(table, index, &values[..equal])).1;
        // If the row was deleted before this check, its two neighbors may overlap. So the check takes the next entry.
        let Some((own, entry)) = self.transaction().scan(&from, &end, self.tier)?.next().transpose()? else {
            return Ok(());
        };
        let Some((_, values)) = &self.row_and_values(table, index, &entry)? else { return Ok(()) };
        let Some(other) = self.find_excluding(table, index, values, Some(&own))? else { return Ok(()) };
        let others = self.index_values(table, index, &other.values)?.unwrap_or_default();
        let [new, old] = [values, &others].map(|values| self.describe_entry(table, index, values));
        let message = format!("conflicting key value violates exclusion constraint \"{}\"", index.name);
        let error =
            self.violation(SqlState::EXCLUSION_VIOLATION, message, table).with_constraint(&index.name);
        Err(error.with_detail(format!("Key {new} conflicts with existing key {old}.")).into())
    }

    /// Finds a row that conflicts with the values. It skips the entry with the key `own`.
    pub(super) fn find_excluding(
        &self,
        table: &Table,
        index: &Index,
        values: &[Datum],
        own: Option<&[u8]>,
    ) -> RunResult<Option<StoredRow>> {
        if values.iter().any(Datum::is_null) {
            return Ok(None);
        }
        let operators = excluding_operators(table, index)?;
        let equal = values.len() - operators.len();
        let needs_neighbors_only = matches!((&values[equal..], &operators[..]), ([Datum::Range(_)], [(_, Some(function))]) if function.name == "&&");
        let (start, end) = prefix_range(index_prefix(table, index, &values[..equal]));
        let middle = own.map_or_else(|| index_prefix(table, index, values), <[u8]>::to_vec);
        let (mut read, mut found) = ([start.clone(), end.clone()], None);
        for (direction, from, to) in
            [(ScanDirection::Backward, &start, &middle), (ScanDirection::Forward, &middle, &end)]
        {
            let transaction = self.transaction();
            let others = transaction
                .scan_in(direction, from, to, self.tier)?
                .filter(|entry| !matches!(entry, Ok((key, _)) if Some(&key[..]) == own));
            for entry in others.take(if needs_neighbors_only { 1 } else { usize::MAX }) {
                let (key, value) = entry?;
                match direction {
                    _ if !needs_neighbors_only => {}
                    ScanDirection::Backward => read[0] = key.to_vec(),
                    ScanDirection::Forward => read[1] = [&key[..], &[0]].concat(),
                }
                found = found.or(self.row_if_conflicting(table, index, &value, values, &operators)?);
                if found.is_some() {
                    break;
                }
            }
        }
        if !index.storage.is_some_and(|storage| self.writer().has_created(storage)) {
            self.lock_in(table, &start, LockMode::Update)?;
            let [from, to] = read;
            self.check(ReadCheck::Range(from, to))?;
        }
        // The outcome depends on this row, which another transaction may be removing.
        found.iter().try_for_each(|row: &StoredRow| self.lock_in(table, &row.key, LockMode::Share))?;
        Ok(found)
    }

    /// Returns the row of an entry and its values in the columns of the index, unless one of these is NULL.
    fn row_and_values(
        &self,
        table: &Table,
        index: &Index,
        entry: &Bytes,
    ) -> RunResult<Option<(StoredRow, Vec<Datum>)>> {
        let (key, stored) = self.row_of_entry(None, table, index, Bytes::new(), entry.clone())?;
        let row = StoredRow::decode(&self.state.schema, table, key, &stored)?;
        let values =
            self.index_values(table, index, &row.values)?.filter(|values| !values.iter().any(Datum::is_null));
        Ok(values.map(|values| (row, values)))
    }

    /// Returns the row of an entry if all operators are true for it and the `values`.
    fn row_if_conflicting(
        &self,
        table: &Table,
        index: &Index,
        entry: &Bytes,
        values: &[Datum],
        operators: &[(usize, Option<ResolvedFunction>)],
    ) -> RunResult<Option<StoredRow>> {
        let Some((row, others)) = self.row_and_values(table, index, entry)? else { return Ok(None) };
        for (place, function) in operators {
            let pair = [values[*place].clone(), others[*place].clone()];
            let holds = match function {
                Some(ResolvedFunction { body: FunctionBody::Scalar(body), arguments, result, .. }) => {
                    body(&FunctionCall {
                        values: &pair,
                        types: arguments,
                        result: *result,
                        collation: Default::default(),
                        environment: self.state,
                    })? == true.into()
                }
                _ => pair[0] != pair[1],
            };
            if !holds {
                return Ok(None);
            }
        }
        Ok(Some(row))
    }
}

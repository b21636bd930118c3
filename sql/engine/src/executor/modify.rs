//! Runs `INSERT`, `UPDATE` and `DELETE`. A statement finds all its rows first, so it never reads its own changes.

use std::collections::BTreeSet;

use bytes::Bytes;
use kv::LockMode;
use sql_types::{Datum, SqlError, SqlResult, SqlState};

use super::{
    Executor, ReadCheck, RowSink,
    frame::{Flow, Frame},
    references::ReferenceQueue,
};
use crate::{
    index_entries::index_prefix,
    interruption::RunResult,
    keys::prefix_range,
    plan::{ChangePlan, ConflictPlan, ConflictUpdate, InsertPlan, Layout, Scalar, TableRules, TableSlots},
    rows::StoredRow,
    schema::Table,
};

pub(super) fn rules_of(layout: &Layout, table: u32) -> SqlResult<&TableRules> {
    layout
        .rules
        .get(&table)
        .ok_or_else(|| SqlError::internal(format!("the plan lacks the rules of table {table}")))
}

fn positions(assignments: Option<&Vec<(usize, Scalar)>>) -> Vec<usize> {
    assignments.into_iter().flatten().map(|(position, _)| *position).collect()
}

impl Executor<'_> {
    /// Passes the rows of `RETURNING` to `returned`, and returns the number of changed rows.
    pub(super) fn insert(
        &mut self,
        plan: &InsertPlan,
        frame: &mut Frame<'_>,
        returned: RowSink<'_>,
    ) -> RunResult<u64> {
        let layout = frame.layout;
        let rules = rules_of(layout, plan.target.table.oid)?;
        let mut rows = self.collect(&plan.source, frame)?;
        if plan.reads_target && rows.count > 1 {
            // The subquery would see the earlier rows of this statement, which it must not.
            let feature = "an INSERT of several rows that reads its table in ON CONFLICT or RETURNING";
            return Err(SqlError::unsupported(feature).into());
        }
        let (mut queue, mut count) = (ReferenceQueue::new(), 0);
        let update = plan.on_conflict.as_ref().and_then(|conflict| conflict.update.as_ref());
        let (mut written, assigned) = (BTreeSet::new(), positions(update.map(|update| &update.assignments)));
        for row in rows.drain() {
            let mut row = row?;
            self.complete_row(rules, &mut row)?;
            let conflict = plan.on_conflict.as_ref();
            let old = conflict
                .map(|conflict| self.find_conflict(&rules.table, conflict, &row))
                .transpose()?
                .flatten();
            if let Some(old) = &old {
                let Some(update) = update else { continue };
                if written.contains(&old.key) {
                    let message = "ON CONFLICT DO UPDATE command cannot affect row a second time";
                    return Err(SqlError::new(SqlState::CARDINALITY_VIOLATION, message).into());
                }
                let Some(updated) = self.resolve_conflict(&plan.target, update, old, &row, frame)? else {
                    continue;
                };
                row = updated;
            }
            // Programs read `xmax` to learn whether a row was updated.
            frame.slots[plan.target.key_slot()] = Datum::Int(old.is_some().into());
            self.add_returned(plan.returning.as_deref(), &plan.target, &mut row, frame, returned)?;
            let key = self.write_row(rules, old, row, &assigned, &mut queue)?;
            if update.is_some() {
                written.insert(key);
            }
            count += 1;
        }
        self.follow_references(layout, queue)?;
        Ok(count)
    }

    /// Returns the row that has a unique key of `row`. Asks for its lock first, because `DO UPDATE` may fail on it.
    fn find_conflict(
        &self,
        table: &Table,
        conflict: &ConflictPlan,
        row: &[Datum],
    ) -> RunResult<Option<StoredRow>> {
        for index in conflict.indexes.iter().map(|position| &table.indexes[*position]) {
            let values =
                self.index_values(table, index, row)?.filter(|values| index.forbids_duplicates_of(values));
            let Some(key) = values.map(|values| index_prefix(table, index, &values)) else { continue };
            let mut found = None;
            if index.is_unique() {
                found = self.find_unique(table, index, key.clone())?;
            } else {
                self.visit_rows(table, Some(index), prefix_range(key.clone()), &mut |row_key, stored| {
                    found = Some((row_key, stored));
                    Ok(Flow::Stop)
                })?;
            }
            if let Some((row_key, stored)) = found {
                match conflict.update {
                    Some(_) => self.lock_in(table, &row_key, LockMode::NoKeyUpdate)?,
                    None => self.lock_in(table, &key, LockMode::Presence)?,
                }
                return Ok(Some(StoredRow::decode(&self.state.schema, table, row_key, &stored)?));
            }
        }
        Ok(None)
    }

    /// Returns the row that `DO UPDATE` makes of `old`, or `None` if its condition does not hold.
    fn resolve_conflict(
        &self,
        target: &TableSlots,
        update: &ConflictUpdate,
        old: &StoredRow,
        excluded: &[Datum],
        frame: &mut Frame<'_>,
    ) -> RunResult<Option<Vec<Datum>>> {
        frame.set_row(target.first_slot, &old.values);
        frame.set_row(update.excluded.start, excluded);
        if self.holds(update.condition.as_slice(), frame)? {
            return self.assigned_row(target, &update.assignments, frame).map(Some);
        }
        self.check(ReadCheck::Key(old.key.to_vec()))?;
        Ok(None)
    }

    /// Returns the current row of `target` after the assignments.
    fn assigned_row(
        &self,
        target: &TableSlots,
        assignments: &[(usize, Scalar)],
        frame: &mut Frame<'_>,
    ) -> RunResult<Vec<Datum>> {
        let mut row = frame.slots[target.columns()].to_vec();
        for (position, scalar) in assignments {
            row[*position] = self.value(scalar, frame)?;
        }
        self.complete_row(rules_of(frame.layout, target.table.oid)?, &mut row)?;
        Ok(row)
    }

    /// Evaluates `RETURNING` for `row`. The slots are afterwards as before, because a join may still use them.
    pub(super) fn add_returned(
        &self,
        returning: Option<&[Scalar]>,
        target: &TableSlots,
        row: &mut [Datum],
        frame: &mut Frame<'_>,
        returned: RowSink<'_>,
    ) -> RunResult<()> {
        let Some(returning) = returning else { return Ok(()) };
        frame.slots[target.columns()].swap_with_slice(row);
        let values = self.values(returning, frame);
        frame.slots[target.columns()].swap_with_slice(row);
        returned(values?)
    }

    /// Passes the rows of `RETURNING` to `returned`, and returns the number of changed rows.
    pub(super) fn change(
        &mut self,
        plan: &ChangePlan,
        frame: &mut Frame<'_>,
        returned: RowSink<'_>,
    ) -> RunResult<u64> {
        let (layout, target) = (frame.layout, &plan.target);
        let (mut changes, mut seen) = (Vec::new(), BTreeSet::new());
        self.run(&plan.source, frame, &mut |frame| {
            let key = Bytes::copy_from_slice(frame.row_key(target));
            // A join can find a row several times.
            if seen.insert(key.clone()) {
                let mut old = StoredRow { key, values: frame.slots[target.columns()].to_vec() };
                let mut new = plan
                    .assignments
                    .as_ref()
                    .map(|list| self.assigned_row(target, list, frame))
                    .transpose()?;
                let shown = new.as_mut().unwrap_or(&mut old.values);
                self.add_returned(plan.returning.as_deref(), target, shown, frame, returned)?;
                self.keep(&old)?;
                new.iter().try_for_each(|new| self.memory.borrow_mut().add_row(new))?;
                changes.push((old, new));
            }
            Ok(Flow::Continue)
        })?;
        let (rules, mut queue, count) =
            (rules_of(layout, target.table.oid)?, ReferenceQueue::new(), changes.len());
        let assigned = positions(plan.assignments.as_ref());
        for (old, new) in changes {
            match new {
                Some(new) => self.write_row(rules, Some(old), new, &assigned, &mut queue).map(drop)?,
                None => self.delete_row(rules, old, &mut queue)?,
            }
        }
        self.follow_references(layout, queue)?;
        Ok(count as u64)
    }

    /// Computes the generated columns of a row, and checks the constraints that concern only this row.
    pub(super) fn complete_row(&self, rules: &TableRules, row: &mut Vec<Datum>) -> RunResult<()> {
        let table = &*rules.table;
        for (position, scalar) in &rules.generated {
            row[*position] = self.value_for_row(scalar, row)?;
        }
        let violation = |code, message, row: &[Datum]| {
            let values = self.describe_values(table, table.live_columns().map(|(position, _)| position), row);
            self.violation(code, message, table).with_detail(format!("Failing row contains {values}."))
        };
        if let Some((_, column)) =
            table.live_columns().find(|(at, column)| column.is_not_null && row[*at].is_null())
        {
            let (column, table) = (&column.name, &table.name);
            let message = format!(
                "null value in column \"{column}\" of relation \"{table}\" violates not-null constraint"
            );
            return Err(violation(SqlState::NOT_NULL_VIOLATION, message, row).with_column(column).into());
        }
        for (name, condition) in &rules.checks {
            if self.value_for_row(condition, row)?.as_bool() == Some(false) {
                let message =
                    format!("new row for relation \"{}\" violates check constraint \"{name}\"", table.name);
                return Err(violation(SqlState::CHECK_VIOLATION, message, row).with_constraint(name).into());
            }
        }
        Ok(())
    }
}

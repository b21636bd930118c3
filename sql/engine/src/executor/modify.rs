//! Runs `INSERT`, `UPDATE` and `DELETE`.
//!
//! A statement finds all its rows first, so it never reads its own changes. But its functions must see them. So a statement
//! with functions writes each row at once, and reads through its read view.

use bytes::Bytes;
use kv::LockMode;
use sql_syntax::ast::TriggerEvent;
use sql_types::{Datum, SqlError, SqlResult, SqlState};

use super::{
    Executor, ReadCheck, RowSink,
    frame::{Flow, Frame},
    pending_changes::{PendingChanges, RowChange},
    references::ReferenceQueue,
    routing::home_of,
};
use crate::{
    index_entries::index_prefix,
    interruption::{Interruption, RunResult},
    keys::prefix_range,
    plan::{
        ChangePlan, ConflictPlan, ConflictUpdate, InsertPlan, Layout, Node, NodeKind, Scalar, TableRules,
        TableSlots,
    },
    rows::StoredRow,
    schema::Table,
};

pub(super) fn rules_of(layout: &Layout, table: u32) -> SqlResult<&TableRules> {
    layout
        .rules
        .get(&table)
        .ok_or_else(|| SqlError::internal(format!("the plan lacks the rules of table {table}")))
}

/// Returns whether a statement writes each row before it computes the next one. `etcd.kv` has no read view.
pub(super) fn writes_at_once(layout: &Layout) -> bool {
    layout.has_calls && !layout.rules.values().any(|rules| rules.table.is_etcd())
}

/// Returns whether a step only reads one table, and so finds no row twice.
fn is_plain_scan(node: &Node) -> bool {
    match &node.kind {
        NodeKind::Filter { input, .. } => is_plain_scan(input),
        kind => matches!(kind, NodeKind::Scan(_)),
    }
}

/// Sets `tableoid` to the partition that stores the new row.
fn note_partition(target: &TableSlots, partition: &TableRules, frame: &mut Frame<'_>) {
    if let Some(slot) = target.partition_slot() {
        frame.slots[slot] = partition.table.oid.into();
    }
}

pub(super) fn positions(assignments: Option<&Vec<(usize, Scalar)>>) -> Vec<usize> {
    assignments.into_iter().flatten().map(|(position, _)| *position).collect()
}

impl Executor<'_> {
    /// Passes the rows of `RETURNING` to `returned`, and returns the number of changed rows.
    pub(super) fn insert<'p>(
        &self,
        plan: &InsertPlan,
        frame: &mut Frame<'p>,
        queue: &mut ReferenceQueue<'p>,
        returned: RowSink<'_>,
    ) -> RunResult<u64> {
        let rules = rules_of(frame.layout, plan.target.table.oid)?;
        let update = plan.on_conflict.as_ref().and_then(|conflict| conflict.update.as_ref());
        let assigned = positions(update.map(|update| &update.assignments));
        let start = self.transaction_mut().savepoint();
        let mut count = 0;
        let mut write = |mut row: Vec<Datum>, frame: &mut Frame<'p>| -> RunResult<()> {
            let (named, rules) = (rules, self.route(frame.layout, rules, &mut row)?);
            note_partition(&plan.target, rules, frame);
            let conflict = plan.on_conflict.as_ref();
            match self.prepare_row(rules, None, &mut row, &[]) {
                Ok(true) => {}
                // `INSERT OR IGNORE` of GoogleSQL needs no complete row if one with its key exists.
                Err(Interruption::Error(error))
                    if error.code == SqlState::NOT_NULL_VIOLATION
                        && self.state.schema.database.is_googlesql
                        && let Some(conflict) = conflict.filter(|_| update.is_none())
                        && self.find_conflict(&rules.table, conflict, &row)?.is_some() =>
                {
                    return Ok(());
                }
                other => return other.map(drop),
            }
            self.check_policies(&plan.checks.of_new_row, &plan.target, &mut row, frame)?;
            let old = conflict
                .map(|conflict| self.find_conflict(&rules.table, conflict, &row))
                .transpose()?
                .flatten();
            if let Some(old) = &old {
                let Some(update) = update else { return Ok(()) };
                if self.transaction().has_changed(&old.key, start, self.tier)? {
                    let message = "ON CONFLICT DO UPDATE command cannot affect row a second time";
                    return Err(SqlError::new(SqlState::CARDINALITY_VIOLATION, message).into());
                }
                let Some(updated) = self.resolve_conflict(&plan.target, update, old, &row, frame)? else {
                    return Ok(());
                };
                row = updated;
                if !self.prepare_row(rules, Some(old), &mut row, &assigned)? {
                    return Ok(());
                }
                self.check_policies(&update.checks.of_new_row, &plan.target, &mut row, frame)?;
            }
            // Programs read `xmax` to learn whether a row was updated.
            frame.slots[plan.target.key_slot()] = Datum::Int(old.is_some().into());
            let mut shown = plan.returning.as_ref().map_or(Vec::new(), |_| row.clone());
            if !rules.table.is_view() {
                self.add_partition_transition(named, old.as_ref(), Some(&row))?;
                self.write_row(rules, old, row, &assigned, queue)?;
            }
            count += 1;
            self.add_returned(plan.returning.as_deref(), &plan.target, &mut shown, frame, returned)
        };
        if writes_at_once(frame.layout) {
            self.run(&plan.source.node, frame, &mut |frame| {
                write(self.values(&plan.source.outputs, frame)?, frame).map(|()| Flow::Continue)
            })?;
        } else {
            self.collect(&plan.source, frame)?.drain().try_for_each(|row| write(row?, frame))?;
        }
        Ok(count)
    }

    /// Fires the triggers before a row is written, and completes it. Returns `false` if a trigger leaves it out.
    pub(super) fn prepare_row(
        &self,
        rules: &TableRules,
        old: Option<&StoredRow>,
        row: &mut Vec<Datum>,
        assigned: &[usize],
    ) -> RunResult<bool> {
        let is_wanted = self.fire_before_row(rules, old.map(|old| &old.values[..]), Some(row), assigned)?;
        if is_wanted && !rules.table.is_view() {
            self.complete_row(rules, row)?;
        }
        Ok(is_wanted)
    }

    /// Returns the row that has a unique key of `row`. Asks for its lock first, because `DO UPDATE` may fail on it.
    fn find_conflict(
        &self,
        table: &Table,
        conflict: &ConflictPlan,
        row: &[Datum],
    ) -> RunResult<Option<StoredRow>> {
        for index in
            conflict.indexes.get(&table.oid).into_iter().flatten().map(|position| &table.indexes[*position])
        {
            let values = self.index_values(table, index, row)?;
            if let Some(values) = values.as_ref().filter(|_| index.is_exclusion())
                && let Some(other) = self.find_excluding(table, index, values, None)?
            {
                return Ok(Some(other));
            }
            let values = values.filter(|values| index.forbids_duplicates_of(values));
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
        self.check_policies(&update.checks.of_old_row, target, &mut old.values.clone(), frame)?;
        frame.set_row(target.first_slot, &old.values);
        frame.set_row(update.excluded.start, excluded);
        if self.holds(update.condition.as_slice(), frame)? {
            return self.assigned_row(target, &update.assignments, frame).map(Some);
        }
        self.check(ReadCheck::Key(old.key.to_vec()))?;
        Ok(None)
    }

    /// Returns the current row of `target` after the assignments.
    pub(super) fn assigned_row(
        &self,
        target: &TableSlots,
        assignments: &[(usize, Scalar)],
        frame: &mut Frame<'_>,
    ) -> RunResult<Vec<Datum>> {
        let mut row = frame.slots[target.columns()].to_vec();
        for (position, scalar) in assignments {
            row[*position] = self.value(scalar, frame)?;
        }

        Ok(row)
    }

    /// Fails with 42501 unless `row` passes these checks of row level security.
    pub(super) fn check_policies(
        &self,
        checks: &[(String, Scalar)],
        target: &TableSlots,
        row: &mut [Datum],
        frame: &mut Frame<'_>,
    ) -> RunResult<()> {
        for (message, condition) in checks {
            frame.slots[target.columns()].swap_with_slice(row);
            let holds = self.holds(std::slice::from_ref(condition), frame);
            frame.slots[target.columns()].swap_with_slice(row);
            if !holds? {
                return Err(self.state.refusal(message).into());
            }
        }
        Ok(())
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
    pub(super) fn change<'p>(
        &self,
        plan: &ChangePlan,
        frame: &mut Frame<'p>,
        queue: &mut ReferenceQueue<'p>,
        returned: RowSink<'_>,
    ) -> RunResult<u64> {
        let (layout, target) = (frame.layout, &plan.target);
        let (rules, assigned) = (rules_of(layout, target.table.oid)?, positions(plan.assignments.as_ref()));
        // `RETURNING` may also read the rows of other tables.
        let source_slots = plan.returning.iter().flat_map(|_| Vec::from_iter(plan.source.slots().iter()));
        let other_slots = Vec::from_iter(source_slots.filter(|slot| !target.columns().contains(slot)));
        let (has_other_changes, mut count) =
            (layout.subplans.iter().any(|subplan| subplan.change.is_some()), 0);
        let mut write = |old: StoredRow,
                         mut new: Option<Vec<Datum>>,
                         frame: &mut Frame<'p>|
         -> RunResult<()> {
            // Of several changes of a row in one statement, only the first takes place.
            let is_changed = has_other_changes
                && !rules.table.is_view()
                && self.is_outdated(&home_of(layout, rules, &old)?.table, &old)?;
            let prepared = if is_changed {
                None
            } else {
                self.prepare_change(layout, rules, Some(&old), new.as_mut(), &assigned)?
            };
            let Some(homes) = prepared else { return Ok(()) };
            note_partition(target, homes[1], frame);
            new.iter_mut()
                .try_for_each(|new| self.check_policies(&plan.checks.of_new_row, target, new, frame))?;
            let mut shown =
                plan.returning.as_ref().map_or(Vec::new(), |_| new.as_ref().unwrap_or(&old.values).clone());
            self.write_change(rules, homes, Some(old), new, &assigned, queue)?;
            count += 1;
            self.add_returned(plan.returning.as_deref(), target, &mut shown, frame, returned)
        };
        let (mut changes, is_at_once) = (PendingChanges::new(&self.services.spill), writes_at_once(layout));
        let may_repeat = !rules.table.is_view() && !is_plain_scan(&plan.source);
        self.run(&plan.source, frame, &mut |frame| {
            let key = Bytes::copy_from_slice(frame.row_key(target));
            if !may_repeat || changes.note(&key) {
                let old = StoredRow { key, values: frame.slots[target.columns()].to_vec() };
                let new = plan
                    .assignments
                    .as_ref()
                    .map(|list| self.assigned_row(target, list, frame))
                    .transpose()?;
                if is_at_once {
                    return write(old, new, frame).map(|()| Flow::Continue);
                }
                let others = Vec::from_iter(frame.save(&other_slots));
                changes.push(RowChange { old: Some(old), new, others })?;
            }
            Ok(Flow::Continue)
        })?;
        changes.drain(
            || Ok(()),
            |RowChange { old, new, others }| {
                frame.restore(&other_slots, &others);
                old.map_or(Ok(()), |old| write(old, new, frame))
            },
        )?;
        Ok(count)
    }

    /// Works like [`Executor::prepare_row`], for the table that a statement names. Without a new row, the old one is deleted.
    ///
    /// Returns the tables of the old and of the new row, unless a trigger leaves the change out. A row that moves to another
    /// partition is deleted from one, and inserted into the other.
    pub(super) fn prepare_change<'p>(
        &self,
        layout: &'p Layout,
        named: &'p TableRules,
        old: Option<&StoredRow>,
        new: Option<&mut Vec<Datum>>,
        assigned: &[usize],
    ) -> RunResult<Option<[&'p TableRules; 2]>> {
        let from = old.map(|old| home_of(layout, named, old)).transpose()?;
        if let Some((from, old)) = from.zip(old) {
            let event = if new.is_some() { TriggerEvent::Update } else { TriggerEvent::Delete };
            self.lock_for_triggers(&from.table, old, event, assigned)?;
        }
        let old = old.map(|old| &old.values[..]);
        let is_deleted = |from| self.fire_before_row(from, old, None, &[]);
        let Some(new) = new else {
            return Ok(is_deleted(from.unwrap_or(named))?.then_some([from.unwrap_or(named); 2]));
        };
        if let Some(from) = from {
            if !self.fire_before_row(from, old, Some(new), assigned)? {
                return Ok(None);
            } else if from.table.is_view() {
                return Ok(Some([from; 2]));
            } else if named.table.partitioning.is_none() || self.is_within_bounds(from, new)? {
                return self.complete_row(from, new).map(|()| Some([from; 2]));
            } else if !is_deleted(from)? {
                return Ok(None);
            }
        }
        let to = self.route(layout, named, new)?;
        let is_kept = self.prepare_row(to, None, new, &[])?;
        // PostgreSQL would delete the row without a trace.
        if !is_kept && from.is_some() {
            return Err(
                SqlError::unsupported("a trigger that skips a row which moves to its partition").into()
            );
        }
        Ok(is_kept.then_some([from.unwrap_or(to), to]))
    }

    /// Writes the new row, or else deletes the old one, in the tables that [`Executor::prepare_change`] has returned.
    /// In a view, the triggers have done that.
    pub(super) fn write_change<'p>(
        &self,
        named: &TableRules,
        [from, to]: [&'p TableRules; 2],
        mut old: Option<StoredRow>,
        new: Option<Vec<Datum>>,
        assigned: &[usize],
        queue: &mut ReferenceQueue<'p>,
    ) -> RunResult<()> {
        if to.table.is_view() {
            return Ok(());
        }
        self.add_partition_transition(named, old.as_ref(), new.as_deref())?;
        if let Some(old) = old.take_if(|_| new.is_none() || from.table.oid != to.table.oid) {
            match &new {
                Some(new) => self.move_out(from, old, (&to.table, new), queue)?,
                None => self.delete_row(from, old, queue)?,
            }
        }
        new.map_or(Ok(()), |new| self.write_row(to, old, new, assigned, queue))
    }

    /// Adds a change to the transition tables of the table that a statement names, if a partition has the row.
    fn add_partition_transition(
        &self,
        named: &TableRules,
        old: Option<&StoredRow>,
        new: Option<&[Datum]>,
    ) -> RunResult<()> {
        named
            .table
            .partitioning
            .as_ref()
            .map_or(Ok(()), |_| self.add_transition(named, [old.map(|old| &old.values[..]), new]))
    }

    /// Computes the generated columns of a row, and checks the constraints that concern only this row.
    pub(super) fn complete_row(&self, rules: &TableRules, row: &mut Vec<Datum>) -> RunResult<()> {
        let table = &*rules.table;
        for (position, scalar) in &rules.generated {
            row[*position] = self.value_for_row(scalar, row)?;
        }
        for (position, column) in table.live_columns() {
            if column.domain.is_some() || column.sql_type.base.is_row() {
                self.check_type(&row[position], column.declared())?;
            }
            if column.counts_spaces() {
                row[position] = self.state.storable(std::mem::take(&mut row[position]));
            }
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
        if !self.is_within_bounds(rules, row)? {
            let message = format!("new row for relation \"{}\" violates partition constraint", table.name);
            return Err(violation(SqlState::CHECK_VIOLATION, message, row).into());
        }
        Ok(())
    }
}

//! Fires the triggers of the tables that a statement changes. Those with `AFTER` wait until it has changed all its rows.

use std::sync::Arc;

use bytes::Bytes;
use kv::LockMode;
use sql_syntax::ast::{TriggerEvent, TriggerTiming};
use sql_types::{Datum, SqlError, SqlRecord, SqlResult, SqlState};

use super::{
    Executor, Purpose, ReadCheck,
    merge::assigned_columns,
    modify::{positions, rules_of},
};
use crate::{
    binder::table_rules,
    interruption::RunResult,
    plan::{Action, Layout, TableRules},
    privileges::Rights,
    rows::StoredRow,
    schema::{Table, Trigger},
    spill::RowQueue,
};

/// Holds what the function of a trigger gets.
pub(super) struct TriggerCall<'t> {
    pub(super) table: &'t Table,
    pub(super) trigger: &'t Trigger,
    pub(super) event: TriggerEvent,
    /// The old and the new row, or NULL.
    pub(super) rows: [Datum; 2],
    /// The arrays of all old and all new rows, for the transition tables.
    pub(super) transitions: [Datum; 2],
}

/// Collects what the triggers with `AFTER` need.
#[derive(Default)]
pub(super) struct AfterTriggers {
    tables: Vec<ChangedTable>,
    /// Each row has the old values, and then the new ones.
    rows: RowQueue<RowEvent>,
}

/// One kind of change that a statement makes in one table.
struct ChangedTable {
    oid: u32,
    event: TriggerEvent,
    assigned: Vec<usize>,
    /// `true` for a partition that the statement does not name. Only its triggers for rows fire.
    is_partition: bool,
    /// The old and the new rows, if a trigger has transition tables.
    rows: [Vec<Datum>; 2],
    /// The rights with which the change has begun, for the triggers of the statement.
    rights: Arc<Rights>,
}

/// A call of a row's trigger that has not run yet.
#[derive(Clone)]
struct RowEvent {
    /// The position of its [`ChangedTable`].
    change: usize,
    /// The position among the table's triggers.
    trigger: usize,
    /// The rights with which the row was changed.
    rights: Arc<Rights>,
}

impl PartialEq for RowEvent {
    fn eq(&self, other: &RowEvent) -> bool {
        (self.change, self.trigger) == (other.change, other.trigger)
            && Arc::ptr_eq(&self.rights, &other.rights)
    }
}

/// The old and the new row of a change, with a value for each column. An insert lacks the first, and a deletion the second.
type ChangedRow<'r> = [Option<&'r [Datum]>; 2];

fn event_of(row: ChangedRow<'_>) -> TriggerEvent {
    match row {
        [None, _] => TriggerEvent::Insert,
        [_, None] => TriggerEvent::Delete,
        _ => TriggerEvent::Update,
    }
}

/// Converts rows to values of the table's row type, which has no dropped columns.
fn records(rules: &TableRules, rows: ChangedRow<'_>) -> SqlResult<[Datum; 2]> {
    let record = |row: Option<&[Datum]>| {
        let Some(row) = row else { return Ok(Datum::Null) };
        let values = rules.table.live_columns().map(|(position, _)| row[position].clone());
        SqlRecord::new(rules.fields.clone(), values.collect()).map(Datum::from)
    };
    Ok([record(rows[0])?, record(rows[1])?])
}

impl Executor<'_> {
    /// Lists the enabled triggers for an event, with their positions. `assigned` has the columns that an update sets.
    fn triggers_for<'t>(
        &self,
        table: &'t Table,
        (timing, is_for_each_row): (TriggerTiming, bool),
        event: TriggerEvent,
        assigned: &'t [usize],
    ) -> impl Iterator<Item = (usize, &'t Trigger)> + use<'t> {
        let firing = if self.state.variables.skips_foreign_keys() { 'R' } else { 'O' };
        table.triggers.iter().enumerate().filter(move |(_, trigger)| {
            let is_assigned = |position: &usize| {
                let sources = table.columns[*position].default.source_columns();
                assigned.contains(position) || sources.iter().any(|source| assigned.contains(source))
            };
            (trigger.timing, trigger.is_for_each_row) == (timing, is_for_each_row)
                && [firing, 'A'].contains(&trigger.firing)
                && trigger.events.contains(&event)
                && (event != TriggerEvent::Update
                    || trigger.columns.is_empty()
                    || trigger.columns.iter().any(is_assigned))
        })
    }

    fn condition_holds(&self, rules: &TableRules, trigger: usize, rows: ChangedRow<'_>) -> RunResult<bool> {
        let Some(condition) = &rules.trigger_conditions[trigger] else { return Ok(true) };
        let mut slots = rows
            .map(|row| row.map_or_else(|| vec![Datum::Null; rules.table.columns.len()], <[Datum]>::to_vec))
            .concat();
        Ok(self.value_for_row(condition, &mut slots)?.as_bool() == Some(true))
    }

    /// Fires the statement's triggers with one `timing` for which `is_wanted` holds.
    fn fire_statement(
        &self,
        rules: &TableRules,
        timing: TriggerTiming,
        change: &ChangedTable,
    ) -> RunResult<()> {
        let (table, event) = (&*rules.table, change.event);
        for (position, trigger) in self.triggers_for(table, (timing, false), event, &change.assigned) {
            if !matches!(self.attempts.purpose, Purpose::CheckCopy)
                && self.condition_holds(rules, position, [None; 2])?
            {
                let transitions = change.rows.clone().map(Datum::array);
                self.call_trigger(TriggerCall {
                    table,
                    trigger,
                    event,
                    rows: Default::default(),
                    transitions,
                })?;
            }
        }
        Ok(())
    }

    /// Calls [`Executor::begin_change`] for each kind of change that an action can make.
    pub(super) fn begin_action(&self, action: &Action, layout: &Layout) -> RunResult<()> {
        use TriggerEvent::{Delete, Insert, Update};
        let Some(target) = action.parts().0.filter(|target| !target.table.triggers.is_empty()) else {
            return Ok(());
        };
        let rules = rules_of(layout, target.table.oid)?;
        let (events, assigned) = match action {
            Action::Insert(plan) => {
                match plan.on_conflict.as_ref().and_then(|conflict| conflict.update.as_ref()) {
                    Some(update) => (vec![Insert, Update], positions(Some(&update.assignments))),
                    None => (vec![Insert], Vec::new()),
                }
            }
            Action::Change(plan) => (
                vec![if plan.assignments.is_some() { Update } else { Delete }],
                positions(plan.assignments.as_ref()),
            ),
            Action::Merge(plan) => {
                let has_branch = |event: &_| plan.branches.iter().any(|branch| branch.event == Some(*event));
                ([Insert, Update, Delete].into_iter().filter(has_branch).collect(), assigned_columns(plan))
            }
            Action::Select(_) => return Ok(()),
        };
        events.into_iter().try_for_each(|event| self.begin_change(rules, event, &assigned))
    }

    /// Locks a row for the triggers before its change, so that they see what the last holder of the lock has committed.
    pub(super) fn lock_for_triggers(
        &self,
        table: &Table,
        row: &StoredRow,
        event: TriggerEvent,
        assigned: &[usize],
    ) -> RunResult<()> {
        if self.triggers_for(table, (TriggerTiming::Before, true), event, assigned).next().is_some() {
            self.lock_in(
                table,
                &row.key,
                if event == TriggerEvent::Delete { LockMode::Update } else { LockMode::NoKeyUpdate },
            )?;
            // A trigger may leave the row out, which is then not written.
            self.check(ReadCheck::Key(row.key.to_vec()))?;
        }
        Ok(())
    }

    /// Notes that the statement changes a table in this way. The first such call fires the triggers before the statement.
    pub(super) fn begin_change(
        &self,
        rules: &TableRules,
        event: TriggerEvent,
        assigned: &[usize],
    ) -> RunResult<()> {
        let oid = rules.table.oid;
        if rules.table.triggers.is_empty() || self.change_position(oid, event).is_some() {
            return Ok(());
        }
        let change = ChangedTable {
            oid,
            event,
            assigned: assigned.to_vec(),
            is_partition: false,
            rows: Default::default(),
            rights: self.state.rights.clone(),
        };
        self.fire_statement(rules, TriggerTiming::Before, &change)?;
        self.rare.after_triggers.borrow_mut().tables.push(change);
        Ok(())
    }

    /// Notes that the statement changes rows of a table, which may be a partition of the table that it names.
    fn enter_partition(&self, rules: &TableRules, event: TriggerEvent, assigned: &[usize]) {
        let oid = rules.table.oid;
        if !rules.table.triggers.is_empty() && self.change_position(oid, event).is_none() {
            let change = ChangedTable {
                oid,
                event,
                assigned: assigned.to_vec(),
                is_partition: true,
                rows: Default::default(),
                rights: self.state.rights.clone(),
            };
            self.rare.after_triggers.borrow_mut().tables.push(change);
        }
    }

    fn change_position(&self, oid: u32, event: TriggerEvent) -> Option<usize> {
        self.rare
            .get()?
            .after_triggers
            .borrow()
            .tables
            .iter()
            .position(|change| (change.oid, change.event) == (oid, event))
    }

    /// Fires the triggers before a row's change, or those that replace it in a view. They may change `new`.
    /// Returns `false` if one of them leaves the row out.
    pub(super) fn fire_before_row(
        &self,
        rules: &TableRules,
        old: Option<&[Datum]>,
        mut new: Option<&mut [Datum]>,
        assigned: &[usize],
    ) -> RunResult<bool> {
        let (table, event) = (&*rules.table, event_of([old, new.as_deref()]));
        self.enter_partition(rules, event, assigned);
        let timing = if table.is_view() { TriggerTiming::InsteadOf } else { TriggerTiming::Before };
        for (position, trigger) in self.triggers_for(table, (timing, true), event, assigned) {
            let rows = [old, new.as_deref()];
            if !self.condition_holds(rules, position, rows)? {
                continue;
            } else if trigger.is_built_in() {
                if !self.fire_built_in(
                    table,
                    trigger,
                    old,
                    new.as_deref_mut().unwrap_or_default(),
                    assigned,
                )? {
                    return Ok(false);
                }
                continue;
            }
            let call = TriggerCall {
                table,
                trigger,
                event,
                rows: records(rules, rows)?,
                transitions: Default::default(),
            };
            let Datum::Record(returned) = self.call_trigger(call)? else { return Ok(false) };
            if let Some(new) = &mut new {
                table
                    .live_columns()
                    .zip(returned.values())
                    .for_each(|((position, _), value)| new[position] = value.clone());
            }
        }
        Ok(true)
    }

    /// Adds the change of a row to the transition tables of a table's triggers, if they have any.
    pub(super) fn add_transition(&self, rules: &TableRules, rows: ChangedRow<'_>) -> RunResult<()> {
        let (table, event) = (&*rules.table, event_of(rows));
        let has_transitions =
            table.triggers.iter().any(|trigger| trigger.has_transitions() && trigger.events.contains(&event));
        let Some(change) = has_transitions.then(|| self.change_position(table.oid, event)).flatten() else {
            return Ok(());
        };
        let (rows, mut after) = (records(rules, rows)?, self.rare.after_triggers.borrow_mut());
        self.rare
            .row_memory
            .borrow_mut()
            .get_or_insert_with(|| self.services.memory.reservation())
            .add_row(&rows)?;
        after.tables[change]
            .rows
            .iter_mut()
            .zip(rows)
            .filter(|(_, row)| !row.is_null())
            .for_each(|(all, row)| all.push(row));
        Ok(())
    }

    /// Remembers the change of a row for the triggers with `AFTER`.
    pub(super) fn queue_after_row(
        &self,
        rules: &TableRules,
        rows: ChangedRow<'_>,
        assigned: &[usize],
    ) -> RunResult<()> {
        let (table, event) = (&*rules.table, event_of(rows));
        let Some(change) = self.change_position(table.oid, event) else { return Ok(()) };
        self.add_transition(rules, rows)?;
        for (trigger, _) in self.triggers_for(table, (TriggerTiming::After, true), event, assigned) {
            if self.condition_holds(rules, trigger, rows)? {
                let call = RowEvent { change, trigger, rights: self.state.rights.clone() };
                let row =
                    StoredRow { key: Bytes::new(), values: rows.map(Option::unwrap_or_default).concat() };
                self.rare.after_triggers.borrow_mut().rows.push(&self.services.spill, call, row)?;
            }
        }
        Ok(())
    }

    /// Fires the triggers with `AFTER`: first those of rows, and then those of the statement.
    pub(super) fn fire_after(&self, layout: &Layout) -> RunResult<()> {
        let Some(rare) = self.rare.get() else { return Ok(()) };
        let AfterTriggers { tables, mut rows } = rare.after_triggers.take();
        let transitions = Vec::from_iter(tables.iter().map(|change| change.rows.clone().map(Datum::array)));
        while let Some((RowEvent { change, trigger, rights }, StoredRow { values, .. })) = rows.pop()? {
            let (rules, rights) =
                (rules_of(layout, tables[change].oid)?, self.state.rights.of_after_trigger(rights));
            let (table, event) = (&*rules.table, tables[change].event);
            let old = (event != TriggerEvent::Insert).then_some(&values[..]);
            let new =
                (event != TriggerEvent::Delete).then(|| &values[old.map_or(0, |_| table.columns.len())..]);
            let rows = records(rules, [old, new])?;
            let call = TriggerCall {
                table,
                trigger: &table.triggers[trigger],
                event,
                rows,
                transitions: transitions[change].clone(),
            };
            if self.state.constraint_modes.defers(call.trigger.oid, call.trigger.deferral) {
                self.defer_trigger(call, rights)?;
            } else {
                self.with_rights(rights, |executor| executor.call_trigger(call))?;
            }
        }
        for change in tables.iter().rev().filter(|change| !change.is_partition) {
            let rules = rules_of(layout, change.oid)?;
            self.with_rights(self.state.rights.of_after_trigger(change.rights.clone()), |executor| {
                executor.fire_statement(rules, TriggerTiming::After, change)
            })?;
        }
        Ok(())
    }

    /// Fires the triggers of `TRUNCATE` for these tables.
    pub(crate) fn fire_truncate(&self, oids: &[u32], timing: TriggerTiming) -> RunResult<()> {
        let schema = self.effects.borrow().rare.schema.clone();
        for oid in oids {
            let table = self.state.schema.table(*oid)?;
            if table.triggers.iter().any(|trigger| trigger.events.contains(&TriggerEvent::Truncate)) {
                let change = ChangedTable {
                    oid: *oid,
                    event: TriggerEvent::Truncate,
                    assigned: Vec::new(),
                    is_partition: false,
                    rows: Default::default(),
                    rights: self.state.rights.clone(),
                };
                let rules = table_rules(self.state, table.clone())?;
                self.with_changes(true, || self.fire_statement(&rules, timing, &change))?;
            }
        }
        if self.effects.borrow().rare.schema.as_ref().map(|later| later.version)
            != schema.map(|earlier| earlier.version)
        {
            return Err(SqlError::new(
                SqlState::FEATURE_NOT_SUPPORTED,
                "a trigger of TRUNCATE cannot change the schema",
            )
            .into());
        }
        Ok(())
    }
}

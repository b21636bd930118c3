//! Enforces foreign keys. Their checks and actions wait in a queue until the statement has changed all its own rows.
//!
//! A transaction that adds a reference locks the parent's key against removal, and deletes a [`reference_key`]. A
//! transaction that removes the parent checks these keys. So one of the two sees the other, at every isolation level.

use bytes::Bytes;
use core_types::is_injected;
use kv::LockMode;
use sql_syntax::{Dialect, ast::TriggerEvent};
use sql_types::{Datum, SqlError, SqlResult, SqlState, count_steps};

use super::{Executor, ROW_STEPS, ReadCheck, deferred::DeferredCause, frame::Flow, modify::rules_of};
use crate::{
    index_entries::index_prefix,
    injected_bugs::InjectedSqlBug,
    interruption::RunResult,
    keys::{prefix_range, reference_key, storage_prefix},
    plan::{Layout, TableRules},
    rows::{StoredRow, stored_form},
    schema::{DatabaseSchema, ForeignKey, ForeignKeyAction, Index, Table},
    spill::RowQueue,
};

/// Each task has the child's row that needs a parent, or else the parent's old row.
pub(super) type ReferenceQueue<'p> = RowQueue<ReferenceTask<'p>>;

#[derive(Clone, Copy)]
pub(super) struct ReferenceTask<'p> {
    child: &'p Table,
    key: &'p ForeignKey,
    event: Event,
}

impl PartialEq for ReferenceTask<'_> {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::eq(self.key, other.key) && self.event == other.event
    }
}

#[derive(Clone, Copy, PartialEq)]
enum Event {
    ReferenceAdded,
    ParentDeleted,
    /// A mutation has deleted the parent, and inserts it again. That causes no action.
    ParentReplaced,
    /// The parent's new values follow the old ones in the row, from this position on.
    ParentUpdated(usize),
}

fn differ(columns: &[usize], old: &[Datum], new: &[Datum]) -> bool {
    columns.iter().any(|position| old[*position] != new[*position])
}

/// Returns whether the update of a parent concerns its children. A cascade also copies an equal value, such as a `citext` in another case.
fn changes_parent_key(key: &ForeignKey, old: &[Datum], new: &[Datum]) -> bool {
    let stored = |row| stored_form(key.parent_columns.iter().copied(), row);
    match key.on_update {
        ForeignKeyAction::Cascade => stored(old) != stored(new),
        _ => differ(&key.parent_columns, old, new),
    }
}

/// Returns whether a NULL among the `columns` keeps a row from having a parent or children. In an interleaved table, NULL matches NULL.
pub(crate) fn has_null(key: &ForeignKey, columns: &[usize], row: &[Datum]) -> bool {
    !key.is_interleave && columns.iter().any(|position| row[*position].is_null())
}

/// Returns the prefix of `index` for a row of the other table. `own` and `other` are the columns of the foreign key in
/// the two tables. Returns `None` unless the index begins with the columns `own`, in any order.
fn key_for(table: &Table, index: &Index, own: &[usize], other: &[usize], row: &[Datum]) -> Option<Vec<u8>> {
    let value = |column| own.iter().position(|position| *position == column).map(|at| &row[other[at]]);
    let values: Vec<&Datum> = index.positions().take(own.len()).map(value).collect::<Option<_>>()?;
    (values.len() == own.len() && index.is_plain()).then(|| index_prefix(table, index, values))
}

/// Returns an index that finds the children of a parent's row, and the prefix of their entries.
fn children_index<'t>(child: &'t Table, key: &ForeignKey, parent: &[Datum]) -> Option<(&'t Index, Vec<u8>)> {
    let usable = |index| Some((index, key_for(child, index, &key.columns, &key.parent_columns, parent)?));
    child.indexes.iter().filter(|index| index.is_readable()).find_map(usable)
}

/// Returns the parent's unique key that has the values of `columns` in `row`. A partitioned table stores nothing there.
fn parent_key(parent: &Table, key: &ForeignKey, columns: &[usize], row: &[Datum]) -> SqlResult<Vec<u8>> {
    let found = parent
        .index(key.parent_index)
        .and_then(|index| key_for(parent, index, &key.parent_columns, columns, row));
    found.ok_or_else(|| SqlError::internal(format!("foreign key \"{}\" lacks its index", key.name)))
}

/// Finds the parent of a child's row. Returns its table or partition, its unique key, and the value at that key.
pub(crate) fn find_parent<'s>(
    schema: &'s DatabaseSchema,
    key: &ForeignKey,
    (columns, row): (&[usize], &[Datum]),
    read: impl Fn(&[u8]) -> RunResult<Option<Bytes>>,
) -> RunResult<Option<(&'s Table, Vec<u8>, Bytes)>> {
    for (table, index) in schema.stored_indexes(schema.table(key.parent)?, key.parent_index) {
        count_steps(ROW_STEPS)?;
        let Some(unique_key) = key_for(table, index, &key.parent_columns, columns, row) else { continue };
        if let Some(entry) = read(&unique_key)? {
            return Ok(Some((table, unique_key, entry)));
        }
    }
    Ok(None)
}

impl Executor<'_> {
    /// Writes a row in place of `old`, and queues what its foreign keys demand.
    pub(super) fn write_row<'p>(
        &self,
        rules: &'p TableRules,
        old: Option<StoredRow>,
        values: Vec<Datum>,
        assigned: &[usize],
        queue: &mut ReferenceQueue<'p>,
    ) -> RunResult<()> {
        let table = &*rules.table;
        old.iter().try_for_each(|old| self.check_current(table, old, "updated"))?;
        let new = StoredRow { key: self.replace_row(table, old.as_ref(), &values, assigned)?, values };
        self.queue_after_row(rules, [old.as_ref().map(|old| &old.values[..]), Some(&new.values)], assigned)?;
        for (child, position) in &rules.children {
            let key = &child.foreign_keys[*position];
            if let Some(old) = old.as_ref().filter(|old| changes_parent_key(key, &old.values, &new.values)) {
                let event = Event::ParentUpdated(old.values.len());
                self.enqueue(ReferenceTask { child, key, event }, old, &new.values, queue)?;
            }
        }
        for key in table.foreign_keys.iter().filter(|key| !has_null(key, &key.columns, &new.values)) {
            // A task finds its row by key. So a row whose key changes needs a new task.
            if old
                .as_ref()
                .is_none_or(|old| old.key != new.key || differ(&key.columns, &old.values, &new.values))
            {
                self.enqueue(
                    ReferenceTask { child: table, key, event: Event::ReferenceAdded },
                    &new,
                    &[],
                    queue,
                )?;
            }
        }
        Ok(())
    }

    pub(super) fn delete_row<'p>(
        &self,
        rules: &'p TableRules,
        row: StoredRow,
        queue: &mut ReferenceQueue<'p>,
    ) -> RunResult<()> {
        self.delete_parent(rules, (row, &[]), |_| Event::ParentDeleted, queue)
    }

    /// Deletes a row, and queues an event for each foreign key to its table. `new` has the values with which it moves, if it does.
    fn delete_parent<'p>(
        &self,
        rules: &'p TableRules,
        (row, new): (StoredRow, &[Datum]),
        event_of: impl Fn(&ForeignKey) -> Event,
        queue: &mut ReferenceQueue<'p>,
    ) -> RunResult<()> {
        self.check_current(&rules.table, &row, "deleted")?;
        self.remove_row(&rules.table, &row)?;
        self.queue_after_row(rules, [Some(&row.values), None], &[])?;
        for (child, position) in &rules.children {
            let key = &child.foreign_keys[*position];
            self.enqueue(ReferenceTask { child, key, event: event_of(key) }, &row, new, queue)?;
        }
        Ok(())
    }

    /// Deletes a row that moves to another partition. For a foreign key to a table above both, the row only changes.
    pub(super) fn move_out<'p>(
        &self,
        rules: &'p TableRules,
        row: StoredRow,
        (to, new): (&Table, &[Datum]),
        queue: &mut ReferenceQueue<'p>,
    ) -> RunResult<()> {
        let update = Event::ParentUpdated(row.values.len());
        let stays = |key: &ForeignKey| self.state.schema.ancestors(to).any(|above| above.oid == key.parent);
        self.delete_parent(
            rules,
            (row, new),
            |key| if stays(key) { update } else { Event::ParentDeleted },
            queue,
        )
    }

    /// Deletes a row that a mutation replaces. Its interleaved rows go with it, but other rows keep their references.
    pub(super) fn replace_parent<'p>(
        &self,
        rules: &'p TableRules,
        row: StoredRow,
        queue: &mut ReferenceQueue<'p>,
    ) -> RunResult<()> {
        let event_of =
            |key: &ForeignKey| if key.is_interleave { Event::ParentDeleted } else { Event::ParentReplaced };
        self.delete_parent(rules, (row, &[]), event_of, queue)
    }

    fn enqueue<'p>(
        &self,
        task: ReferenceTask<'p>,
        row: &StoredRow,
        new: &[Datum],
        queue: &mut ReferenceQueue<'p>,
    ) -> SqlResult<()> {
        let row = StoredRow { key: row.key.clone(), values: [&row.values[..], new].concat() };
        queue.push(&self.services.spill, task, row)
    }

    /// Follows the tasks in `queue` that change rows or concern an interleaved table, and moves the others to `checks`.
    pub(super) fn follow_actions<'p>(
        &self,
        layout: &'p Layout,
        queue: &mut ReferenceQueue<'p>,
        checks: &mut ReferenceQueue<'p>,
    ) -> RunResult<()> {
        let mut actions = ReferenceQueue::default();
        while let Some((task, row)) = queue.pop()? {
            let is_action = task.key.is_interleave
                || match task.event {
                    Event::ReferenceAdded | Event::ParentReplaced => false,
                    Event::ParentDeleted => !task.key.on_delete.only_checks(),
                    Event::ParentUpdated(_) => !task.key.on_update.only_checks(),
                };
            let target = if is_action { &mut actions } else { &mut *checks };
            target.push(&self.services.spill, task, row)?;
        }
        self.follow_references(layout, actions)
    }

    pub(super) fn follow_references<'p>(
        &self,
        layout: &'p Layout,
        mut queue: ReferenceQueue<'p>,
    ) -> RunResult<()> {
        while let Some((task, ref row)) = queue.pop()? {
            self.count_row()?;
            let state = self.state;
            let parent = state.schema.table(task.key.parent)?;
            let ReferenceTask { child, key, event } = task;
            let is_deferred = state.constraint_modes.defers(key.oid, key.deferral);
            match event {
                _ if state.variables.skips_foreign_keys() => {}
                Event::ReferenceAdded if child.has_disabled_triggers => {}
                Event::ReferenceAdded if is_deferred => {
                    if !(self.tries_checks_early() && self.protect_parent(key, parent, row)?) {
                        let cause = DeferredCause::Reference(row.key.clone());
                        self.defer_reference(child, key, &row.values, cause)?;
                    }
                }
                Event::ReferenceAdded => self.add_reference(child, key, parent, row)?,
                _ if parent.has_disabled_triggers || has_null(key, &key.parent_columns, &row.values) => {}
                _ => {
                    let action = match event {
                        Event::ParentDeleted => key.on_delete,
                        Event::ParentReplaced => ForeignKeyAction::NoAction,
                        _ => key.on_update,
                    };
                    match action {
                        ForeignKeyAction::NoAction if is_deferred => {
                            // Without an index, each try would read all children.
                            if !self.tries_checks_early()
                                || children_index(child, key, &row.values).is_none()
                                || self.find_orphan(child, key, parent, &row.values, true)?.is_some()
                            {
                                self.defer_reference(child, key, &row.values, DeferredCause::Removal)?;
                            }
                        }
                        ForeignKeyAction::NoAction => {
                            self.check_unreferenced(child, key, parent, &row.values, true)?
                        }
                        ForeignKeyAction::Restrict => {
                            self.check_unreferenced(child, key, parent, &row.values, false)?
                        }
                        action if rules_of(layout, child.oid)?.needs_rights => self
                            .as_owner(child, |owner| {
                                owner.change_children(layout, (task, row), parent, action, &mut queue)
                            })?,
                        action => self.change_children(layout, (task, row), parent, action, &mut queue)?,
                    }
                }
            }
        }
        Ok(())
    }

    /// Keeps the parent of a child's row from being removed. Fails if the row still exists, and has no parent.
    pub(super) fn add_reference(
        &self,
        child: &Table,
        key: &ForeignKey,
        parent: &Table,
        row: &StoredRow,
    ) -> RunResult<()> {
        if !self.protect_parent(key, parent, row)? && self.still_refers(child, key, parent, row)? {
            return Err(self.missing_parent(child, key, parent, row).into());
        }
        Ok(())
    }

    /// Locks and checks the parent of a child's row. Returns `false` if there is none.
    fn protect_parent(&self, key: &ForeignKey, parent: &Table, row: &StoredRow) -> RunResult<bool> {
        let found = find_parent(&self.state.schema, key, (&key.columns, &row.values), |unique_key| {
            self.read_key(unique_key)
        })?;
        let Some((home, referenced, entry)) = found else {
            return Ok(false);
        };
        let marker = reference_key(
            &parent_key(parent, key, &key.columns, &row.values)?,
            &self.writer().id().to_be_bytes(),
        );
        if self.writer().has_created(home.storage) {
            return Ok(true);
        }
        // `FOR UPDATE` locks the key of the row, so that key is locked too. All writers lock it before the entry.
        let row_prefix = storage_prefix(home.storage);
        if !referenced.starts_with(&row_prefix) {
            self.lock_in(home, &[&row_prefix, &entry[..]].concat(), LockMode::KeyShare)?;
        }
        self.lock_in(home, &referenced, LockMode::KeyShare)?;
        self.check(ReadCheck::NotDeleted(referenced))?;
        self.write(marker, None).map(|()| true)
    }

    /// Returns whether a row has kept the values of its foreign key. An action or a later statement may have changed it.
    fn still_refers(
        &self,
        child: &Table,
        key: &ForeignKey,
        parent: &Table,
        row: &StoredRow,
    ) -> RunResult<bool> {
        if !row.key.starts_with(&storage_prefix(child.storage)) {
            // A schema change has given all rows new keys.
            let mut missing = vec![Datum::Null; parent.columns.len()];
            key.parent_columns
                .iter()
                .zip(&key.columns)
                .for_each(|(to, from)| missing[*to] = row.values[*from].clone());
            return Ok(self.first_child(child, key, &missing)?.is_some());
        }
        let current = self
            .read_key(&row.key)?
            .map(|stored| StoredRow::decode(&self.state.schema, child, Bytes::new(), &stored));
        Ok(current.transpose()?.is_some_and(|now| !differ(&key.columns, &row.values, &now.values)))
    }

    /// Checks a row for a schema change that adds a foreign key. That change must protect the rows of both tables.
    pub(crate) fn check_parent(
        &self,
        schema: &DatabaseSchema,
        table: &Table,
        key: &ForeignKey,
        row: &StoredRow,
    ) -> RunResult<()> {
        if self.lacks_parent(schema, key, row)? {
            return Err(self.missing_parent(table, key, schema.table(key.parent)?, row).into());
        }
        Ok(())
    }

    pub(crate) fn lacks_parent(
        &self,
        schema: &DatabaseSchema,
        key: &ForeignKey,
        row: &StoredRow,
    ) -> RunResult<bool> {
        let read = |unique_key: &[u8]| Ok(self.transaction().get(unique_key, self.tier)?);
        Ok(!has_null(key, &key.columns, &row.values)
            && find_parent(schema, key, (&key.columns, &row.values), read)?.is_none())
    }

    fn missing_parent(&self, child: &Table, key: &ForeignKey, parent: &Table, row: &StoredRow) -> SqlError {
        let message = format!(
            "insert or update on table \"{}\" violates foreign key constraint \"{}\"",
            child.name, key.name
        );
        let values = self.describe_key(child, key.columns.iter().copied(), &row.values);
        let detail = format!("{values} is not present in table \"{}\".", parent.name);
        // Clients of Spanner expect NOT_FOUND for the parent of an interleaved table.
        let is_not_found = key.is_interleave && self.state.dialect != Dialect::Postgresql;
        self.violation(
            if is_not_found { SqlState::NO_DATA } else { SqlState::FOREIGN_KEY_VIOLATION },
            message,
            child,
        )
        .with_detail(detail)
        .with_constraint(&key.name)
    }

    /// Keeps others from adding references to the key of a parent's old row. Returns whether another row has that key now.
    fn watch_removed_key(&self, key: &ForeignKey, parent: &Table, old: &[Datum]) -> RunResult<bool> {
        let removed = parent_key(parent, key, &key.parent_columns, old)?;
        let (from, mut to) = prefix_range(reference_key(&removed, &[]));
        if is_injected!(self.services.injected_bug, InjectedSqlBug::MissHighReferences) {
            to = reference_key(&removed, &[u8::MAX]);
        }
        self.check(ReadCheck::Range(from, to))?;
        Ok(find_parent(&self.state.schema, key, (&key.parent_columns, old), |unique_key| {
            self.read_key(unique_key)
        })?
        .is_some())
    }

    /// Returns a row that refers to a parent's old row. With `may_replace`, another parent with the same key is enough.
    fn find_orphan(
        &self,
        child: &Table,
        key: &ForeignKey,
        parent: &Table,
        old: &[Datum],
        may_replace: bool,
    ) -> RunResult<Option<StoredRow>> {
        let is_replaced = self.watch_removed_key(key, parent, old)?;
        if is_replaced && may_replace { Ok(None) } else { self.first_child(child, key, old) }
    }

    /// Fails if [`Executor::find_orphan`] finds a row.
    pub(super) fn check_unreferenced(
        &self,
        child: &Table,
        key: &ForeignKey,
        parent: &Table,
        old: &[Datum],
        may_replace: bool,
    ) -> RunResult<()> {
        let Some(found) = self.find_orphan(child, key, parent, old, may_replace)? else { return Ok(()) };
        // The statement fails because of this child, which another transaction may be changing.
        self.lock_in(child, &found.key, LockMode::KeyShare)?;
        Err(self.still_referenced(child, key, parent, old).into())
    }

    /// Deletes or changes the children of a parent that was deleted or has a new key.
    fn change_children<'p>(
        &self,
        layout: &'p Layout,
        (task, row): (ReferenceTask<'p>, &StoredRow),
        parent: &Table,
        action: ForeignKeyAction,
        queue: &mut ReferenceQueue<'p>,
    ) -> RunResult<()> {
        let ReferenceTask { child, key, event } = task;
        let is_replaced = self.watch_removed_key(key, parent, &row.values)?;
        let (rules, deletes) = (
            rules_of(layout, child.oid)?,
            action == ForeignKeyAction::Cascade && matches!(event, Event::ParentDeleted),
        );
        self.begin_change(
            rules,
            if deletes { TriggerEvent::Delete } else { TriggerEvent::Update },
            &key.columns,
        )?;
        let mut children = RowQueue::default();
        self.visit_children(child, key, &row.values, |found| {
            children.push(&self.services.spill, (), found).map(|()| Flow::Continue)
        })?;
        while let Some(((), old)) = children.pop()? {
            if deletes {
                self.lock_for_triggers(child, &old, TriggerEvent::Delete, &[])?;
                if self.fire_before_row(rules, Some(&old.values), None, &[])? {
                    self.delete_row(rules, old, queue)?;
                }
                continue;
            }
            self.lock_in(child, &old.key, LockMode::NoKeyUpdate)?;
            let mut new = old.values.clone();
            for (position, source) in key.columns.iter().zip(&key.parent_columns) {
                new[*position] = match (action, event) {
                    (ForeignKeyAction::Cascade, Event::ParentUpdated(start)) => {
                        self.copy_key(child, *position, parent, *source, &row.values[start..])?
                    }
                    (ForeignKeyAction::SetDefault, _) => {
                        self.value_for_row(&rules.defaults[*position], &mut new)?
                    }
                    _ => Datum::Null,
                };
            }
            if !is_replaced && !differ(&key.columns, &old.values, &new) {
                return Err(self.still_referenced(child, key, parent, &row.values).into());
            }
            if self.prepare_row(rules, Some(&old), &mut new, &key.columns)? {
                self.write_row(rules, Some(old), new, &key.columns, queue)?;
            }
        }
        // A trigger may have kept a row, which would have no parent.
        if child.triggers.is_empty() {
            Ok(())
        } else {
            self.check_unreferenced(child, key, parent, &row.values, true)
        }
    }

    /// Converts a value of the parent's column `source` for the child's column `position`, which may be narrower.
    fn copy_key(
        &self,
        child: &Table,
        position: usize,
        parent: &Table,
        source: usize,
        row: &[Datum],
    ) -> SqlResult<Datum> {
        let (from, column) = (parent.columns[source].sql_type, &child.columns[position]);
        let value = sql_types::cast(row[source].clone(), from, column.sql_type, self.state)?;
        self.fit(value, (column.sql_type, column.modifier), false)
    }

    fn first_child(&self, child: &Table, key: &ForeignKey, parent: &[Datum]) -> RunResult<Option<StoredRow>> {
        let mut first = None;
        self.visit_children(child, key, parent, |found| {
            first = Some(found);
            Ok(Flow::Stop)
        })?;
        Ok(first)
    }

    /// Visits the rows that refer to the parent's old row. Without an index for the foreign key, it reads all rows.
    fn visit_children(
        &self,
        child: &Table,
        key: &ForeignKey,
        parent: &[Datum],
        mut visit: impl FnMut(StoredRow) -> SqlResult<Flow>,
    ) -> RunResult<Flow> {
        let (index, prefix) = children_index(child, key, parent).unzip();
        let range = prefix_range(prefix.unwrap_or_else(|| storage_prefix(child.storage)));
        self.visit_rows(child, index, range, &mut |row_key, stored| {
            let row = StoredRow::decode(&self.state.schema, child, row_key, &stored)?;
            let mut pairs = key.columns.iter().zip(&key.parent_columns);
            let refers = pairs.all(|(own, other)| row.values[*own] == parent[*other]);
            Ok(if refers { visit(row)? } else { Flow::Continue })
        })
    }

    fn still_referenced(&self, child: &Table, key: &ForeignKey, parent: &Table, old: &[Datum]) -> SqlError {
        let message = format!(
            "update or delete on table \"{}\" violates foreign key constraint \"{}\" on table \"{}\"",
            parent.name, key.name, child.name
        );
        let values = self.describe_key(parent, key.parent_columns.iter().copied(), old);
        let detail = format!("{values} is still referenced from table \"{}\".", child.name);
        self.violation(SqlState::FOREIGN_KEY_VIOLATION, message, child)
            .with_detail(detail)
            .with_constraint(&key.name)
    }
}

//! Enforces foreign keys. Their checks and actions wait in a queue until the statement has changed all its own rows.
//!
//! A transaction that adds a reference locks the parent's key against removal, and deletes a [`reference_key`]. A
//! transaction that removes the parent checks these keys. So one of the two sees the other, at every isolation level.

use std::collections::VecDeque;

use bytes::Bytes;
use kv::LockMode;
use sql_syntax::{Dialect, ast::TriggerEvent};
use sql_types::{Datum, SqlError, SqlResult, SqlState, count_steps};

use super::{Executor, ROW_STEPS, ReadCheck, deferred::DeferredCause, frame::Flow, modify::rules_of};
use crate::{
    index_entries::index_prefix,
    interruption::RunResult,
    keys::{prefix_range, reference_key, storage_prefix},
    plan::{Layout, TableRules},
    rows::{StoredRow, stored_form},
    schema::{DatabaseSchema, ForeignKey, ForeignKeyAction, Index, Table},
};

pub(super) type ReferenceQueue<'p> = VecDeque<ReferenceTask<'p>>;

pub(super) struct ReferenceTask<'p> {
    child: &'p Table,
    key: &'p ForeignKey,
    /// The child's row that needs a parent, or the parent's old row.
    row: StoredRow,
    event: Event,
}

enum Event {
    ReferenceAdded,
    ParentDeleted,
    /// A mutation has deleted the parent, and inserts it again. That causes no action.
    ParentReplaced,
    /// Has the parent's new row.
    ParentUpdated(Vec<Datum>),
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
    /// Writes a row in place of `old`, queues what its foreign keys demand, and returns its key.
    pub(super) fn write_row<'p>(
        &self,
        rules: &'p TableRules,
        old: Option<StoredRow>,
        values: Vec<Datum>,
        assigned: &[usize],
        queue: &mut ReferenceQueue<'p>,
    ) -> RunResult<Bytes> {
        let table = &*rules.table;
        old.iter().try_for_each(|old| self.check_current(table, old, "updated"))?;
        let new = StoredRow { key: self.replace_row(table, old.as_ref(), &values, assigned)?, values };
        self.queue_after_row(rules, [old.as_ref().map(|old| &old.values[..]), Some(&new.values)], assigned)?;
        for (child, position) in &rules.children {
            let key = &child.foreign_keys[*position];
            if let Some(old) = old.as_ref().filter(|old| changes_parent_key(key, &old.values, &new.values)) {
                self.enqueue(
                    ReferenceTask {
                        child,
                        key,
                        row: old.clone(),
                        event: Event::ParentUpdated(new.values.clone()),
                    },
                    queue,
                )?;
            }
        }
        for key in table.foreign_keys.iter().filter(|key| !has_null(key, &key.columns, &new.values)) {
            // A task finds its row by key. So a row whose key changes needs a new task.
            if old
                .as_ref()
                .is_none_or(|old| old.key != new.key || differ(&key.columns, &old.values, &new.values))
            {
                self.enqueue(
                    ReferenceTask { child: table, key, row: new.clone(), event: Event::ReferenceAdded },
                    queue,
                )?;
            }
        }
        Ok(new.key)
    }

    pub(super) fn delete_row<'p>(
        &self,
        rules: &'p TableRules,
        row: StoredRow,
        queue: &mut ReferenceQueue<'p>,
    ) -> RunResult<()> {
        self.check_current(&rules.table, &row, "deleted")?;
        self.remove_row(&rules.table, &row)?;
        self.queue_after_row(rules, [Some(&row.values), None], &[])?;
        for (child, position) in &rules.children {
            let key = &child.foreign_keys[*position];
            self.enqueue(ReferenceTask { child, key, row: row.clone(), event: Event::ParentDeleted }, queue)?;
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
        let earlier = queue.len();
        self.delete_row(rules, row, queue)?;
        let stays = |task: &&mut ReferenceTask<'p>| {
            self.state.schema.ancestors(to).any(|above| above.oid == task.key.parent)
        };
        queue
            .range_mut(earlier..)
            .filter(stays)
            .for_each(|task| task.event = Event::ParentUpdated(new.to_vec()));
        Ok(())
    }

    /// Deletes a row that a mutation replaces. Its interleaved rows go with it, but other rows keep their references.
    pub(super) fn replace_parent<'p>(
        &self,
        rules: &'p TableRules,
        row: StoredRow,
        queue: &mut ReferenceQueue<'p>,
    ) -> RunResult<()> {
        let earlier = queue.len();
        self.delete_row(rules, row, queue)?;
        let references = queue.range_mut(earlier..).filter(|task| !task.key.is_interleave);
        references.for_each(|task| task.event = Event::ParentReplaced);
        Ok(())
    }

    fn enqueue<'p>(&self, task: ReferenceTask<'p>, queue: &mut ReferenceQueue<'p>) -> RunResult<()> {
        self.keep(&task.row)?;
        queue.push_back(task);
        Ok(())
    }

    /// Follows the tasks in `queue` that change rows or concern an interleaved table, and moves the others to `checks`.
    pub(super) fn follow_actions<'p>(
        &self,
        layout: &'p Layout,
        queue: &mut ReferenceQueue<'p>,
        checks: &mut ReferenceQueue<'p>,
    ) -> RunResult<()> {
        let (actions, later): (_, ReferenceQueue<'p>) = queue.drain(..).partition(|task| {
            task.key.is_interleave
                || match task.event {
                    Event::ReferenceAdded | Event::ParentReplaced => false,
                    Event::ParentDeleted => !task.key.on_delete.only_checks(),
                    Event::ParentUpdated(_) => !task.key.on_update.only_checks(),
                }
        });
        checks.extend(later);
        self.follow_references(layout, actions)
    }

    pub(super) fn follow_references<'p>(
        &self,
        layout: &'p Layout,
        mut queue: ReferenceQueue<'p>,
    ) -> RunResult<()> {
        while let Some(task) = queue.pop_front() {
            let state = self.state;
            let parent = state.schema.table(task.key.parent)?;
            let ReferenceTask { child, key, row, event } = &task;
            let is_deferred = state.constraint_modes.defers(key.oid, key.deferral);
            match event {
                _ if state.variables.skips_foreign_keys() => {}
                Event::ReferenceAdded if child.has_disabled_triggers => {}
                Event::ReferenceAdded if is_deferred => {
                    self.defer_reference(child, key, &row.values, DeferredCause::Reference(row.key.clone()))?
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
                            self.defer_reference(child, key, &row.values, DeferredCause::Removal)?
                        }
                        ForeignKeyAction::NoAction => {
                            self.check_unreferenced(child, key, parent, &row.values, true)?
                        }
                        ForeignKeyAction::Restrict => {
                            self.check_unreferenced(child, key, parent, &row.values, false)?
                        }
                        action if rules_of(layout, child.oid)?.needs_rights => self
                            .as_owner(child, |owner| {
                                owner.change_children(layout, &task, parent, action, &mut queue)
                            })?,
                        action => self.change_children(layout, &task, parent, action, &mut queue)?,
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
        let found = find_parent(&self.state.schema, key, (&key.columns, &row.values), |unique_key| {
            self.read_key(unique_key)
        })?;
        let Some((home, referenced, entry)) = found else {
            return if self.still_refers(child, key, parent, row)? {
                Err(self.missing_parent(child, key, parent, row).into())
            } else {
                Ok(())
            };
        };
        let marker = reference_key(
            &parent_key(parent, key, &key.columns, &row.values)?,
            &self.writer().id.to_be_bytes(),
        );
        if self.writer().created.contains(&home.storage) {
            return Ok(());
        }
        // `FOR UPDATE` locks the key of the row, so that key is locked too. All writers lock it before the entry.
        let row_prefix = storage_prefix(home.storage);
        if !referenced.starts_with(&row_prefix) {
            self.lock_in(home, &[&row_prefix, &entry[..]].concat(), LockMode::KeyShare)?;
        }
        self.lock_in(home, &referenced, LockMode::KeyShare)?;
        self.check(ReadCheck::NotDeleted(referenced))?;
        self.write(marker, None)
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
            return Ok(!self.children(child, key, &missing, true)?.is_empty());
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
        let (from, to) = prefix_range(reference_key(&removed, &[]));
        self.check(ReadCheck::Range(from, to))?;
        Ok(find_parent(&self.state.schema, key, (&key.parent_columns, old), |unique_key| {
            self.read_key(unique_key)
        })?
        .is_some())
    }

    /// Fails if a row refers to a parent's old row. With `may_replace`, another parent with the same key is enough.
    pub(super) fn check_unreferenced(
        &self,
        child: &Table,
        key: &ForeignKey,
        parent: &Table,
        old: &[Datum],
        may_replace: bool,
    ) -> RunResult<()> {
        if self.watch_removed_key(key, parent, old)? && may_replace {
            return Ok(());
        }
        let Some(found) = self.children(child, key, old, true)?.pop() else { return Ok(()) };
        // The statement fails because of this child, which another transaction may be changing.
        self.lock_in(child, &found.key, LockMode::KeyShare)?;
        Err(self.still_referenced(child, key, parent, old).into())
    }

    /// Deletes or changes the children of a parent that was deleted or has a new key.
    fn change_children<'p>(
        &self,
        layout: &'p Layout,
        task: &ReferenceTask<'p>,
        parent: &Table,
        action: ForeignKeyAction,
        queue: &mut ReferenceQueue<'p>,
    ) -> RunResult<()> {
        let ReferenceTask { child, key, row, event } = task;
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
        for old in self.children(child, key, &row.values, false)? {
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
                    (ForeignKeyAction::Cascade, Event::ParentUpdated(values)) => {
                        self.copy_key(child, *position, parent, *source, values)?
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
        sql_types::apply_modifier(value, column.sql_type, column.modifier, false)
    }

    /// Returns the rows that refer to the parent's old row. Without an index for the foreign key, it reads all rows.
    fn children(
        &self,
        child: &Table,
        key: &ForeignKey,
        parent: &[Datum],
        needs_only_one: bool,
    ) -> RunResult<Vec<StoredRow>> {
        let usable = |index| Some((index, key_for(child, index, &key.columns, &key.parent_columns, parent)?));
        let (index, prefix) =
            child.indexes.iter().filter(|index| index.is_readable()).find_map(usable).unzip();
        let mut children = Vec::new();
        let range = prefix_range(prefix.unwrap_or_else(|| storage_prefix(child.storage)));
        self.visit_rows(child, index, range, &mut |row_key, stored| {
            let row = StoredRow::decode(&self.state.schema, child, row_key, &stored)?;
            if key
                .columns
                .iter()
                .zip(&key.parent_columns)
                .all(|(own, other)| row.values[*own] == parent[*other])
            {
                self.keep(&row)?;
                children.push(row);
            }
            Ok(if needs_only_one && !children.is_empty() { Flow::Stop } else { Flow::Continue })
        })?;
        Ok(children)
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

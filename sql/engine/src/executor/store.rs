//! Writes rows with their index entries, and keeps unique keys unique.
//!
//! A transaction locks each unique key that it adds or removes. The commit checks every written key, so two
//! transactions cannot both add one, even if locks were lost. A statement that finds a key in use waits for a
//! transaction that is removing the key.

use std::{collections::btree_map::Entry, rc::Rc};

use bytes::Bytes;
use kv::{LockMode, PRIVATE_KEYS};
use runtime::Clock;
use sql_types::{Datum, SqlError, SqlResult, SqlState, SqlType, count_long_work, quote_identifier, to_text};

use super::{Executor, ReadCheck};
use crate::{
    binder::bind_index,
    etcd_table::is_etcd_key,
    index_entries::{IndexEntry, index_prefix, split_value, unique_key},
    interruption::RunResult,
    keys::{StorageKind, storage_number, storage_prefix, summary_key},
    plan::Scalar,
    rows::{StoredRow, encode},
    schema::{Index, StorageId, Table, is_temporary},
    spill::SortedFileWriter,
    system::SessionState,
};

/// Makes the keys for the rows of tables without a primary key. Such keys ascend with the time.
#[derive(Clone, Copy, Default)]
pub(super) struct RowIds {
    next: u64,
}

impl RowIds {
    pub(super) fn next_key(&mut self, table: &Table, writer: u64, clock: &Clock) -> Vec<u8> {
        let number = self.next.max(clock.wall_micros() << 10);
        self.next = number.wrapping_add(1);
        [&storage_prefix(table.storage)[..], &number.to_be_bytes(), &writer.to_be_bytes()].concat()
    }
}

impl Executor<'_> {
    pub(crate) fn create_storage(&self, owner: u32, kind: StorageKind) -> StorageId {
        let (mut numbers, mut effects) =
            (self.attempts.remembered.storage_numbers.borrow_mut(), self.rare_effects());
        if effects.used_storage_numbers == numbers.len() {
            numbers.push(self.state.entropy.id());
        }
        let number = storage_number(numbers[effects.used_storage_numbers], kind);
        effects.used_storage_numbers += 1;
        let storage = StorageId { database: self.state.schema.database.oid, owner, number };
        self.transaction_mut().create_prefix(storage_prefix(storage));
        self.writer_mut().rare.created.insert(storage);
        storage
    }

    pub(crate) fn drop_storage(&self, storage: StorageId) {
        self.transaction_mut().drop_prefix(storage_prefix(storage));
        if !is_temporary(storage.owner) {
            self.transaction_mut().drop_prefix(summary_key(storage));
        }
        self.writer_mut().rare.dropped.insert(storage);
    }

    /// Locks a key of a table or of one of its indexes, unless only this transaction can see the table.
    pub(super) fn lock_in(&self, table: &Table, key: &[u8], mode: LockMode) -> RunResult<()> {
        if !self.writer().has_created(table.storage)
            && !is_temporary(table.storage.owner)
            && self.needs_row_lock(table, key, mode)
        {
            self.memory.borrow_mut().add(64 + key.len())?;
            self.lock(key.to_vec(), mode);
        }
        Ok(())
    }

    pub(super) fn write(&self, key: Vec<u8>, value: Option<Vec<u8>>) -> RunResult<()> {
        self.count_row()?;
        let value = if is_etcd_key(&key) {
            Some(self.etcd_change(&key, value)?)
        } else {
            self.keep_old_value(&key).map(|()| value)?
        };
        if let Some(value) = value.as_ref().filter(|_| key.first() == Some(&PRIVATE_KEYS)) {
            self.check_free_memory(key.len() + value.len())?;
        }
        match value {
            Some(value) => self.transaction_mut().put(key, value)?,
            None => self.transaction_mut().delete(key)?,
        }
        let space = &self.services.spill;
        // Rows with a placeholder for the commit timestamp must not be spilled, because the commit reads them from
        // memory.
        if space.is_full_of_changes(self.transaction().bytes_since_spill())
            && !self.writer().has_pending_rows()
        {
            count_long_work()?;
            self.transaction_mut().spill(|| SortedFileWriter::for_transaction(space))?;
        }
        Ok(self.writer_mut().memory.resize(self.transaction().memory_bytes())?)
    }

    /// Fails unless a temporary object may grow. It stays after its transaction, so even a small change needs room.
    pub(crate) fn check_free_memory(&self, bytes: usize) -> SqlResult<()> {
        self.services.memory.check_free(bytes)
    }

    /// Writes a row in place of `old`, and returns its key. `assigned` has the positions of the columns that an update sets.
    pub(super) fn replace_row(
        &self,
        table: &Table,
        old: Option<&StoredRow>,
        values: &[Datum],
        assigned: &[usize],
    ) -> RunResult<Bytes> {
        let primary = table.primary_key().and_then(|index| Some((index, unique_key(table, index, values)?)));
        let key = match (primary, old) {
            (Some((index, key)), _) if old.is_none_or(|old| old.key != key) => {
                old.map(|old| self.remove_key(table, old.key.to_vec())).transpose()?;
                let own: Vec<Datum> = index.positions().map(|position| values[position].clone()).collect();
                self.claim_key(table, index, &key, &own)?;
                key
            }
            (_, Some(old)) => {
                // A foreign key may refer to any unique key.
                let mut unique = table
                    .indexes
                    .iter()
                    .filter(|index| index.is_unique() && index.is_plain())
                    .flat_map(Index::positions);
                let keeps_keys = unique.all(|position| old.values[position] == values[position]);
                self.lock_in(
                    table,
                    &old.key,
                    if keeps_keys { LockMode::NoKeyUpdate } else { LockMode::Update },
                )?;
                old.key.to_vec()
            }
            (_, None) => {
                let id = self.writer().id();
                self.writer_mut().row_ids.next_key(table, id, &self.state.clock)
            }
        };
        for index in table.indexes.iter().filter(|index| index.storage.is_some()) {
            let is_same =
                |old: &StoredRow| old.key == key && index.positions().all(|at| old.values[at] == values[at]);
            if index.is_plain() && index.included.is_empty() && old.is_some_and(is_same) {
                continue;
            }
            let after = self.entry_of(table, index, values, &key)?;
            if let Some(old) = old
                && let Some(before) = self.entry_of(table, index, &old.values, &old.key)?
            {
                if after
                    .as_ref()
                    .is_some_and(|after| (&after.key, &after.value) == (&before.key, &before.value))
                {
                    continue;
                }
                self.remove_entry(table, index, before)?;
            }
            after.map(|entry| self.add_entry(table, index, entry)).transpose()?;
        }
        self.note_commit_timestamps(table, &key, values)?;
        if let Some(old) = old.filter(|old| old.key != key) {
            self.record_change(table, &old.key, Some(&old.values), None, &[])?;
        }
        self.record_change(
            table,
            &key,
            old.filter(|old| old.key == key).map(|old| &old.values[..]),
            Some(values),
            assigned,
        )?;
        self.write(key.clone(), Some(encode(values)?))?;
        self.count_changes(table, 1, old.is_none().into());
        Ok(key.into())
    }

    pub(super) fn count_changes(&self, table: &Table, rows: u64, growth: i64) {
        let mut effects = self.effects.borrow_mut();
        let changes = effects.touch().row_changes.entry(table.storage).or_default();
        (changes.changed, changes.growth) = (changes.changed + rows, changes.growth + growth);
        changes.inserted += growth.max(0).cast_unsigned();
    }

    pub(super) fn remove_row(&self, table: &Table, row: &StoredRow) -> RunResult<()> {
        self.count_changes(table, 1, -1);
        self.remove_key(table, row.key.to_vec())?;
        self.record_change(table, &row.key, Some(&row.values), None, &[])?;
        for index in table.indexes.iter().filter(|index| index.storage.is_some()) {
            if let Some(entry) = self.entry_of(table, index, &row.values, &row.key)? {
                self.remove_entry(table, index, entry)?;
            }
        }
        Ok(())
    }

    /// Returns the values of the columns of an index for a row, or `None` if the row has no entry.
    pub(super) fn index_values(
        &self,
        table: &Table,
        index: &Index,
        row: &[Datum],
    ) -> RunResult<Option<Vec<Datum>>> {
        if index.has_no_entries {
            return Ok(None);
        }
        let Some(storage) = index.storage.filter(|_| !index.is_plain()) else {
            return Ok(Some(index.positions().map(|position| row[position].clone()).collect()));
        };
        let (bound, needs_rights) = match self.rare.bound_indexes.borrow_mut().entry(storage) {
            Entry::Occupied(known) => known.get().clone(),
            Entry::Vacant(place) => {
                let bound = bind_index(self.state, table, index, 0)?;
                let needs_rights = bound.keys.iter().chain(&bound.predicate).any(Scalar::needs_rights);
                place.insert((Rc::new(bound), needs_rights)).clone()
            }
        };
        let mut row = row.to_vec();
        let mut evaluate = |executor: &Executor<'_>| {
            for condition in &bound.predicate {
                if executor.value_for_row(condition, &mut row)?.as_bool() != Some(true) {
                    return Ok(None);
                }
            }
            bound
                .keys
                .iter()
                .map(|key| executor.value_for_row(key, &mut row))
                .collect::<RunResult<_>>()
                .map(Some)
        };
        // The row and its entries are written one after the other, so nothing else may change the table now.
        self.with_changes(
            false,
            || if needs_rights { self.as_owner(table, evaluate) } else { evaluate(self) },
        )
    }

    /// Returns the entry that a row has in a secondary index, if it has one.
    pub(crate) fn entry_of(
        &self,
        table: &Table,
        index: &Index,
        row: &[Datum],
        row_key: &[u8],
    ) -> RunResult<Option<IndexEntry>> {
        let values = self.index_values(table, index, row)?;
        Ok(values.map(|values| IndexEntry::new(table, index, values, row, row_key)).transpose()?)
    }

    pub(super) fn add_entry(&self, table: &Table, index: &Index, entry: IndexEntry) -> RunResult<()> {
        if entry.is_unique {
            self.claim_key(table, index, &entry.key, &entry.values)?;
        } else if index.forbids_duplicates_of(&entry.values) {
            self.admit_deferrable(table, index, &entry.values)?;
        } else if index.is_exclusion() {
            self.defer_duplicate(table, index, &entry.values)?;
        }
        self.write(entry.key, Some(entry.value))
    }

    fn remove_entry(&self, table: &Table, index: &Index, entry: IndexEntry) -> RunResult<()> {
        if !entry.is_unique {
            if index.forbids_duplicates_of(&entry.values) {
                self.lock_in(table, &index_prefix(table, index, &entry.values), LockMode::Update)?;
            }
            return self.write(entry.key, None);
        }
        // Until an index is complete, a row may lack its entry while a duplicate has that key.
        if index.is_building && !self.has_entry(index, &entry)? {
            // The build may have added the entry since this snapshot.
            self.lock_in(table, &entry.key, LockMode::Update)?;
            return Ok(self.check(ReadCheck::Key(entry.key))?);
        }
        self.remove_key(table, entry.key)
    }

    /// Returns whether the key of an entry exists and belongs to the same row.
    pub(super) fn has_entry(&self, index: &Index, entry: &IndexEntry) -> RunResult<bool> {
        let id = split_value(index, &entry.value).0;
        Ok(self.read_key(&entry.key)?.is_some_and(|stored| split_value(index, &stored).0 == id))
    }

    fn remove_key(&self, table: &Table, key: Vec<u8>) -> RunResult<()> {
        self.lock_in(table, &key, LockMode::Removal)?;
        self.write(key, None)
    }

    /// Locks the unique key of the index's `values`, and fails if a row has it.
    fn claim_key(&self, table: &Table, index: &Index, key: &[u8], values: &[Datum]) -> RunResult<()> {
        if self.read_key(key)?.is_none() {
            let is_new_index = index.storage.is_some_and(|storage| self.writer().has_created(storage));
            return if is_new_index { Ok(()) } else { self.lock_in(table, key, LockMode::Update) };
        }
        self.lock_in(table, key, LockMode::Presence)?;
        Err(self.duplicate_key(table, index, values).into())
    }

    pub(super) fn duplicate_key(&self, table: &Table, index: &Index, values: &[Datum]) -> SqlError {
        let message = format!("duplicate key value violates unique constraint \"{}\"", index.name);
        let detail = format!("Key {} already exists.", self.describe_entry(table, index, values));
        self.violation(SqlState::UNIQUE_VIOLATION, message, table)
            .with_detail(detail)
            .with_constraint(&index.name)
    }

    /// Returns a text such as `(a, b)=(1, x)`.
    pub(super) fn describe_entry(&self, table: &Table, index: &Index, values: &[Datum]) -> String {
        let names = index.columns.iter().map(|column| self.state.index_column_text(table, column, true));
        let types = index.columns.iter().map(|column| column.sql_type(table));
        format!(
            "({})={}",
            Vec::from_iter(names).join(", "),
            self.describe_typed(table, values.iter().zip(types))
        )
    }

    pub(super) fn violation(&self, code: SqlState, message: String, table: &Table) -> SqlError {
        SqlError::new(code, message)
            .with_table(self.state.schema.namespace_name(table.namespace), &table.name)
    }

    /// Returns a text such as `Key (a, b)=(1, x)`. It omits the values if the client may not read the table.
    pub(super) fn describe_key(
        &self,
        table: &Table,
        positions: impl Iterator<Item = usize> + Clone,
        row: &[Datum],
    ) -> String {
        let names: Vec<_> =
            positions.clone().map(|position| quote_identifier(&table.columns[position].name)).collect();
        format!("Key ({})={}", names.join(", "), self.describe_values(table, positions, row))
    }

    pub(super) fn describe_values(
        &self,
        table: &Table,
        positions: impl Iterator<Item = usize>,
        row: &[Datum],
    ) -> String {
        self.describe_typed(
            table,
            positions.map(|position| (&row[position], table.columns[position].sql_type)),
        )
    }

    fn describe_typed<'v>(
        &self,
        table: &Table,
        values: impl Iterator<Item = (&'v Datum, SqlType)>,
    ) -> String {
        let SessionState { rights, schema, .. } = self.state;
        // The client gets the errors of restricted work.
        let may_read = rights.may_see_all(schema, table) && !rights.is_restricted();
        let describe = |(value, sql_type): (&Datum, SqlType)| match value {
            _ if !may_read => "?".to_owned(),
            Datum::Null => "null".to_owned(),
            value => to_text(value, sql_type, self.state).chars().take(256).collect(),
        };
        format!("({})", values.map(describe).collect::<Vec<_>>().join(", "))
    }
}

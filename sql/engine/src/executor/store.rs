//! Writes rows with their index entries, and keeps unique keys unique.
//!
//! A transaction locks each unique key that it adds or removes. The commit checks every written key, so two
//! transactions cannot both add one, even if locks were lost. A statement that finds a key in use waits for a
//! transaction that is removing the key.

use bytes::Bytes;
use kv::LockMode;
use sql_types::{Datum, SqlError, SqlState, quote_identifier, to_text};

use super::{Executor, ReadCheck};
use crate::{
    interruption::RunResult,
    keys::{STORAGE_PREFIX_BYTES, entry_key, has_unique_key, storage_prefix, summary_key, unique_key},
    privileges::Protected,
    rows::{StoredRow, encode},
    schema::{Index, Privilege, StorageId, Table},
};

impl Executor<'_> {
    pub(crate) fn create_storage(&mut self) -> StorageId {
        let storage = StorageId(self.state.entropy.u64());
        self.transaction.create_prefix(storage_prefix(storage));
        self.writer.created.insert(storage);
        storage
    }

    pub(crate) fn drop_storage(&mut self, storage: StorageId) {
        self.transaction.drop_prefix(storage_prefix(storage));
        self.transaction.drop_prefix(summary_key(storage));
    }

    /// Locks a key of a table or of one of its indexes, unless only this transaction can see the table.
    pub(super) fn lock_in(&self, table: &Table, key: &[u8], mode: LockMode) -> RunResult<()> {
        if !self.writer.created.contains(&table.storage) {
            self.memory.borrow_mut().add(64 + key.len())?;
            self.lock(key.to_vec(), mode);
        }
        Ok(())
    }

    pub(super) fn write(&mut self, key: Vec<u8>, value: Option<Vec<u8>>) -> RunResult<()> {
        self.count_row()?;
        match value {
            Some(value) => self.transaction.put(key, value)?,
            None => self.transaction.delete(key)?,
        }
        Ok(self.writer.memory.resize(self.transaction.memory_bytes())?)
    }

    /// Returns the key for a row of a table without a primary key. Such keys ascend with the time.
    fn new_row_key(&mut self, table: &Table) -> Vec<u8> {
        let number = self.writer.next_row_id.max(self.state.clock.wall_micros() << 10);
        self.writer.next_row_id = number.wrapping_add(1);
        [&storage_prefix(table.storage)[..], &number.to_be_bytes(), &self.writer.id.to_be_bytes()].concat()
    }

    /// Writes a new row for a schema change. It checks only the unique keys.
    pub(crate) fn store_row(&mut self, table: &Table, values: &[Datum]) -> RunResult<()> {
        self.replace_row(table, None, values).map(drop)
    }

    /// Writes a row in place of `old`, and returns its key.
    pub(super) fn replace_row(
        &mut self,
        table: &Table,
        old: Option<&StoredRow>,
        values: &[Datum],
    ) -> RunResult<Bytes> {
        let primary = table.primary_key().and_then(|index| Some((index, unique_key(table, index, values)?)));
        let key = match (primary, old) {
            (Some((index, key)), _) if old.is_none_or(|old| old.key != key) => {
                old.map(|old| self.remove_key(table, old.key.to_vec())).transpose()?;
                self.claim_key(table, index, &key, values)?;
                key
            }
            (_, Some(old)) => {
                // A foreign key may refer to any unique key.
                let mut unique =
                    table.indexes.iter().filter(|index| index.is_unique()).flat_map(Index::positions);
                let keeps_keys = unique.all(|position| old.values[position] == values[position]);
                self.lock_in(
                    table,
                    &old.key,
                    if keeps_keys { LockMode::NoKeyUpdate } else { LockMode::Update },
                )?;
                old.key.to_vec()
            }
            (_, None) => self.new_row_key(table),
        };
        for index in table.indexes.iter().filter(|index| index.storage.is_some()) {
            if let Some(old) = old {
                if old.key == key
                    && index.positions().all(|position| old.values[position] == values[position])
                {
                    continue;
                }
                self.remove_entry(table, index, old)?;
            }
            self.add_entry(table, index, values, &key)?;
        }
        self.write(key.clone(), Some(encode(values)?))?;
        self.count_change(table, old.is_none().into());
        Ok(key.into())
    }

    fn count_change(&mut self, table: &Table, growth: i64) {
        let changes = self.writer.row_changes.entry(table.storage).or_default();
        (changes.changed, changes.growth) = (changes.changed + 1, changes.growth + growth);
    }

    pub(super) fn remove_row(&mut self, table: &Table, row: &StoredRow) -> RunResult<()> {
        self.count_change(table, -1);
        self.remove_key(table, row.key.to_vec())?;
        let mut secondary = table.indexes.iter().filter(|index| index.storage.is_some());
        secondary.try_for_each(|index| self.remove_entry(table, index, row))
    }

    /// Writes a row's entry of a new secondary index.
    pub(crate) fn store_entry(&mut self, table: &Table, index: &Index, row: &StoredRow) -> RunResult<()> {
        self.add_entry(table, index, &row.values, &row.key)
    }

    fn add_entry(&mut self, table: &Table, index: &Index, values: &[Datum], row_key: &[u8]) -> RunResult<()> {
        let key = entry_key(table, index, values, row_key);
        if has_unique_key(index, values) {
            self.claim_key(table, index, &key, values)?;
        }
        self.write(key, Some(row_key[STORAGE_PREFIX_BYTES..].to_vec()))
    }

    fn remove_entry(&mut self, table: &Table, index: &Index, row: &StoredRow) -> RunResult<()> {
        let key = entry_key(table, index, &row.values, &row.key);
        if !has_unique_key(index, &row.values) {
            return self.write(key, None);
        }
        // Until an index is complete, a row may lack its entry while a duplicate has that key.
        if index.is_building && !self.has_entry(&key, row)? {
            // The build may have added the entry since this snapshot.
            self.lock_in(table, &key, LockMode::Update)?;
            return Ok(self.check(ReadCheck::Key(key))?);
        }
        self.remove_key(table, key)
    }

    /// Returns whether the index entry `key` exists and belongs to `row`.
    pub(super) fn has_entry(&self, key: &[u8], row: &StoredRow) -> RunResult<bool> {
        Ok(self.read_key(key)?.is_some_and(|owner| owner == row.key[STORAGE_PREFIX_BYTES..]))
    }

    fn remove_key(&mut self, table: &Table, key: Vec<u8>) -> RunResult<()> {
        self.lock_in(table, &key, LockMode::Removal)?;
        self.write(key, None)
    }

    /// Locks a unique key, and fails if a row has it.
    fn claim_key(&self, table: &Table, index: &Index, key: &[u8], values: &[Datum]) -> RunResult<()> {
        if self.read_key(key)?.is_none() {
            let is_new_index = index.storage.is_some_and(|storage| self.writer.created.contains(&storage));
            return if is_new_index { Ok(()) } else { self.lock_in(table, key, LockMode::Update) };
        }
        self.lock_in(table, key, LockMode::Presence)?;
        let message = format!("duplicate key value violates unique constraint \"{}\"", index.name);
        let detail = format!("{} already exists.", self.describe_key(table, index.positions(), values));
        Err(self
            .violation(SqlState::UNIQUE_VIOLATION, message, table)
            .with_detail(detail)
            .with_constraint(&index.name)
            .into())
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
        let may_read = self.state.rights.has(&self.state.schema, Protected::table(table), Privilege::Select);
        let describe = |position: usize| match &row[position] {
            _ if !may_read => "?".to_owned(),
            Datum::Null => "null".to_owned(),
            value => to_text(value, table.columns[position].sql_type, self.state).chars().take(256).collect(),
        };
        format!("({})", positions.map(describe).collect::<Vec<_>>().join(", "))
    }
}

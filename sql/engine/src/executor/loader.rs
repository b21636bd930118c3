//! Fills the new storage of a table or an index for a schema change.
//!
//! All keys are sorted first, which also finds the duplicates. Many keys then stay in temporary files, from which the
//! transaction reads and commits them. Nobody else can see the storage, so the keys need no locks.

use std::sync::Arc;

use kv::check_sizes;
use sql_types::{Datum, SqlError};

use super::{Executor, store::RowIds};
use crate::{
    index_entries::unique_key,
    interruption::RunResult,
    keys::STORAGE_PREFIX_BYTES,
    rows::encode,
    schema::{Index, Table, is_temporary},
    spill::{KeySorter, SortedFileWriter, key_of},
};

/// Size of the blocks in which the transaction reads its files.
const READ_BYTES: usize = 16 << 10;

/// Keys stay in memory up to this part of a step's share. A transaction may fill many tables, and keeps all their keys.
const LOADS_PER_STEP: usize = 32;

/// Collects the keys for the new storage of one table and its indexes.
pub(crate) struct Loader<'l, 'e> {
    /// Reads the source of the rows.
    pub(crate) executor: &'l Executor<'e>,
    table: &'l Table,
    keys: &'l mut dyn FnMut(Vec<Datum>) -> RunResult<()>,
    row_ids: RowIds,
    rows: u64,
}

impl Loader<'_, '_> {
    /// Adds a row with all its index entries. Only the unique keys are checked.
    pub(crate) fn add_row(&mut self, values: &[Datum]) -> RunResult<()> {
        let table = self.table;
        let primary = table.primary_key().and_then(|index| Some((index, unique_key(table, index, values)?)));
        let (key, unique) = match primary {
            Some((index, key)) => {
                (key, Some((index.oid, index.positions().map(|at| values[at].clone()).collect())))
            }
            None => (self.row_ids.next_key(table, &self.executor.state.clock), None),
        };
        for index in table.indexes.iter().filter(|index| index.storage.is_some()) {
            self.add_entry(index, values, &key)?;
        }
        self.rows += 1;
        self.add(key, encode(values)?, unique)
    }

    /// Adds the entry that a row has in a secondary index.
    pub(crate) fn add_entry(&mut self, index: &Index, row: &[Datum], row_key: &[u8]) -> RunResult<()> {
        let Some(entry) = self.executor.entry_of(self.table, index, row, row_key)? else { return Ok(()) };
        let is_unique = index.forbids_duplicates_of(&entry.values);
        self.add(entry.key, entry.value, is_unique.then_some((index.oid, entry.values)))
    }

    /// Adds a key. A unique one has the OID and the values of its index, for the error about a duplicate.
    fn add(&mut self, key: Vec<u8>, value: Vec<u8>, unique: Option<(u32, Vec<Datum>)>) -> RunResult<()> {
        self.executor.count_row()?;
        check_sizes(&key, &value)?;
        let unique = unique.into_iter().flat_map(|(oid, values)| std::iter::once(oid.into()).chain(values));
        (self.keys)([Datum::bytes(key), Datum::bytes(value)].into_iter().chain(unique).collect())
    }
}

impl Executor<'_> {
    /// Stores what `fill` adds, and returns the number of its rows. The storage that gets the keys must be new and empty.
    pub(crate) fn load(
        &self,
        table: &Table,
        fill: impl FnOnce(&mut Loader<'_, '_>) -> RunResult<()>,
    ) -> RunResult<u64> {
        let space = &self.services.spill;
        let (mut sorter, mut bytes) = (KeySorter::by_key(space), 0);
        let keys = &mut |row: Vec<Datum>| {
            bytes += row.iter().map(Datum::memory_bytes).sum::<usize>();
            Ok(sorter.push(row)?)
        };
        let row_ids = self.writer().row_ids;
        let mut loader = Loader { executor: self, table, keys, row_ids, rows: 0 };
        fill(&mut loader)?;
        let Loader { row_ids, rows, .. } = loader;
        self.writer_mut().row_ids = row_ids;
        let mut sorted = sorter.finish()?;
        while let Some(prefix) = sorted.peek().map(|row| key_of(row)[..STORAGE_PREFIX_BYTES].to_vec()) {
            let is_large = bytes > space.step_bytes / LOADS_PER_STEP && !is_temporary(table.oid);
            let mut file = is_large.then(|| SortedFileWriter::new(space, READ_BYTES));
            while let Some(row) = sorted.next_if(|row| key_of(row).starts_with(&prefix))? {
                let (key, value) = (key_of(&row), key_of(&row[1..]));
                // The keys of a deferrable constraint differ even if their values are equal.
                let is_same =
                    |next: &[Datum]| key_of(next) == key || (row.len() > 2 && next[2..] == row[2..]);
                if let Some(duplicate) = sorted.peek().filter(|next| is_same(next)) {
                    return Err(self.duplicate_of(table, duplicate).into());
                }
                match &mut file {
                    Some(file) => file.push(key, value)?,
                    None => self.write(key.to_vec(), Some(value.to_vec()))?,
                }
            }
            if let Some(file) = file {
                self.transaction_mut().fill_prefix(prefix, Arc::new(file.finish()?));
            }
        }
        if rows > 0 {
            self.count_changes(table, rows, rows.cast_signed());
        }
        Ok(rows)
    }

    fn duplicate_of(&self, table: &Table, row: &[Datum]) -> SqlError {
        let oid = row.get(2).and_then(Datum::as_int).and_then(|oid| u32::try_from(oid).ok());
        match oid.and_then(|oid| table.index(oid)) {
            Some(index) => self.duplicate_key(table, index, &row[3..]),
            None => SqlError::internal("two rows have the same id"),
        }
    }
}

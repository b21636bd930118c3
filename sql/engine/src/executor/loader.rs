//! Fills the new storage of a table or an index for a schema change.
//!
//! Keys that do not arrive in ascending order are sorted, and then merged with the others. That also finds the
//! duplicates. Many keys stay in temporary files, from which the
//! transaction reads and commits them. Nobody else can see the storage, so the keys need no locks.

use std::{collections::BTreeMap, sync::Arc};

use kv::check_sizes;
use sql_types::{Datum, SqlError};

use super::{Executor, store::RowIds};
use crate::{
    index_entries::unique_key,
    interruption::RunResult,
    keys::STORAGE_PREFIX_BYTES,
    rows::encode,
    schema::{Index, Table, is_temporary},
    spill::{AscendingKeys, KeptKeys, KeySorter, RowOrder, SortedRows, key_of},
};

/// Keys stay in memory up to this part of a step's share. A transaction may fill many tables, and keeps all their keys.
const LOADS_PER_STEP: usize = 32;

/// Collects the keys for the new storage of one table and its indexes.
pub(crate) struct Loader<'l, 'e> {
    /// Reads the source of the rows.
    pub(crate) executor: &'l Executor<'e>,
    table: &'l Table,
    /// The keys that have arrived in ascending order, by the prefix of their storage.
    ascending: BTreeMap<Vec<u8>, AscendingKeys<'l>>,
    others: KeySorter<'l>,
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
                (key, Some((index, index.positions().map(|at| values[at].clone()).collect())))
            }
            None => {
                (self.row_ids.next_key(table, self.executor.writer().id(), &self.executor.state.clock), None)
            }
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
        self.add(entry.key, entry.value, is_unique.then_some((index, entry.values)))
    }

    /// Adds a key. For a key that must be unique, `unique` has the index and the values that an error would name.
    fn add(&mut self, key: Vec<u8>, value: Vec<u8>, unique: Option<(&Index, Vec<Datum>)>) -> RunResult<()> {
        self.executor.count_row()?;
        check_sizes(&key, &value)?;
        let prefix = &key[..STORAGE_PREFIX_BYTES];
        let ascending = match self.ascending.get_mut(prefix) {
            Some(keys) => keys,
            None => self.ascending.entry(prefix.to_vec()).or_insert(self.executor.ascending_keys(self.table)),
        };
        // The keys of a deferrable constraint differ even if their values are equal.
        if unique.as_ref().is_none_or(|(index, _)| index.is_unique()) && ascending.push(&key, &value)? {
            return Ok(());
        }
        let unique =
            unique.into_iter().flat_map(|(index, values)| std::iter::once(index.oid.into()).chain(values));
        Ok(self.others.push([Datum::bytes(key), Datum::bytes(value)].into_iter().chain(unique).collect())?)
    }
}

impl Executor<'_> {
    /// Stores what `fill` adds, and returns the number of its rows. The storage that gets the keys must be new and empty.
    pub(crate) fn load(
        &self,
        table: &Table,
        fill: impl FnOnce(&mut Loader<'_, '_>) -> RunResult<()>,
    ) -> RunResult<u64> {
        let (ascending, others) = (BTreeMap::new(), KeySorter::by_key(&self.services.spill));
        let row_ids = self.writer().row_ids;
        let mut loader = Loader { executor: self, table, ascending, others, row_ids, rows: 0 };
        fill(&mut loader)?;
        self.services.progress.begin_storing();
        let Loader { ascending, others, row_ids, rows, .. } = loader;
        self.writer_mut().row_ids = row_ids;
        let mut others = others.finish()?;
        for (prefix, keys) in ascending {
            let KeptKeys { few, file } = self.merge_keys(table, &prefix, keys.finish()?, &mut others)?;
            few.into_iter().try_for_each(|(key, value)| self.write(key.into(), Some(value.into())))?;
            if let Some(file) = file {
                self.transaction_mut().fill_prefix(prefix, Arc::new(file));
            }
        }
        if rows > 0 {
            self.count_changes(table, rows, rows.cast_signed());
        }
        Ok(rows)
    }

    fn ascending_keys(&self, table: &Table) -> AscendingKeys<'_> {
        let space = &self.services.spill;
        let share = space.step_bytes / LOADS_PER_STEP / table.indexes.len().max(1);
        AscendingKeys::new(space, if is_temporary(table.oid) { usize::MAX } else { share })
    }

    /// Returns the `ascending` keys of a storage together with its `others`.
    fn merge_keys(
        &self,
        table: &Table,
        prefix: &[u8],
        ascending: KeptKeys,
        others: &mut SortedRows<impl RowOrder>,
    ) -> RunResult<KeptKeys> {
        let is_own = |row: &[Datum]| key_of(row).starts_with(prefix);
        if !others.peek().is_some_and(is_own) {
            return Ok(ascending);
        }
        let mut merged = self.ascending_keys(table);
        for next in ascending.iter().map(Some).chain([None]) {
            let next = next.transpose()?;
            while let Some(row) =
                others.next_if(|row| is_own(row) && next.as_ref().is_none_or(|(key, _)| key_of(row) < key))?
            {
                let has_equal_values =
                    row.len() > 2 && others.peek().is_some_and(|next| next[2..] == row[2..]);
                if has_equal_values || !merged.push(key_of(&row), key_of(&row[1..]))? {
                    return Err(self.duplicate_of(table, &row).into());
                }
            }
            next.map(|(key, value)| merged.push(&key, &value)).transpose()?;
        }
        Ok(merged.finish()?)
    }

    fn duplicate_of(&self, table: &Table, row: &[Datum]) -> SqlError {
        let oid = row.get(2).and_then(Datum::as_int).and_then(|oid| u32::try_from(oid).ok());
        match oid.and_then(|oid| table.index(oid)) {
            Some(index) => self.duplicate_key(table, index, &row[3..]),
            None => SqlError::internal("two rows have the same id"),
        }
    }
}

//! Keeps the changes that `UPDATE`, `DELETE` or `MERGE` has found until it writes them.
//!
//! A join can find a row several times. While the changes fit into memory, a set of keys detects that. All further changes
//! are sorted by their keys, so that those of one row are neighbours.

use std::collections::BTreeSet;

use bytes::Bytes;
use sql_types::{Datum, SqlResult};

use crate::{
    interruption::RunResult,
    limits::Reservation,
    rows::StoredRow,
    spill::{KeySorter, SpillSpace, key_of},
};

/// The sort key of changes that have no stored row. It follows all keys of rows, so that inserts find freed unique keys.
const NO_KEY: &[u8] = &[u8::MAX];

/// The change of one row.
pub(super) struct RowChange {
    /// `None` for an insert. The row of a view has an empty key.
    pub(super) old: Option<StoredRow>,
    /// `None` for a deletion.
    pub(super) new: Option<Vec<Datum>>,
    /// Further values that the statement needs when it writes the row.
    pub(super) others: Vec<Datum>,
}

impl RowChange {
    /// Returns the key, the old and the new row, the further values, and the widths of both rows.
    fn into_row(self) -> Vec<Datum> {
        let (key, old) = self.old.map(|old| (old.key, old.values)).unzip();
        let widths = [&old, &self.new].map(|row| row.as_ref().map(Vec::len));
        let mut row = Vec::with_capacity(3 + widths.iter().flatten().sum::<usize>() + self.others.len());
        row.push(Datum::bytes(key.as_deref().filter(|key| !key.is_empty()).unwrap_or(NO_KEY)));
        [old, self.new, Some(self.others)].into_iter().flatten().for_each(|mut part| row.append(&mut part));
        row.extend(widths.map(|width| width.map_or(Datum::Null, |width| Datum::Int(width as i64))));
        row
    }

    fn of_row(mut row: Vec<Datum>) -> RowChange {
        let key =
            Some(key_of(&row)).filter(|key| *key != NO_KEY).map(Bytes::copy_from_slice).unwrap_or_default();
        let [new, old] = [row.pop(), row.pop()].map(|width| width?.as_int());
        let mut values = row.into_iter().skip(1);
        let [old, new] = [old, new].map(|width| Some(Vec::from_iter(values.by_ref().take(width? as usize))));
        RowChange { old: old.map(|values| StoredRow { key, values }), new, others: values.collect() }
    }
}

pub(super) struct PendingChanges<'s> {
    space: &'s SpillSpace,
    first: Vec<RowChange>,
    seen: BTreeSet<Bytes>,
    /// Accounts for `first`.
    memory: Reservation,
    further: Option<KeySorter<'s>>,
}

impl<'s> PendingChanges<'s> {
    pub(super) fn new(space: &'s SpillSpace) -> PendingChanges<'s> {
        PendingChanges {
            space,
            first: Vec::new(),
            seen: BTreeSet::new(),
            memory: space.memory.reservation(),
            further: None,
        }
    }

    /// Notes that the statement has found the row with this key. Returns `false` if it is known to have done so before.
    pub(super) fn note(&mut self, key: &Bytes) -> bool {
        if self.further.is_some() { !self.seen.contains(key) } else { self.seen.insert(key.clone()) }
    }

    pub(super) fn push(&mut self, change: RowChange) -> SqlResult<()> {
        if let Some(sorter) = &mut self.further {
            return sorter.push(change.into_row());
        }
        let old = change.old.iter().map(|old| &old.values);
        old.chain(&change.new).chain([&change.others]).try_for_each(|row| self.memory.add_row(row))?;
        self.first.push(change);
        // The sorter needs its own memory.
        if self.space.is_full(2 * self.memory.used_bytes()) {
            self.further = Some(KeySorter::by_key(self.space));
        }
        Ok(())
    }

    /// Passes the first change of each row to `write`. Calls `on_repetition` for each other one.
    pub(super) fn drain(
        self,
        on_repetition: impl Fn() -> SqlResult<()>,
        mut write: impl FnMut(RowChange) -> RunResult<()>,
    ) -> RunResult<()> {
        drop(self.seen);
        let further = self.further.map(KeySorter::finish).transpose()?;
        self.first.into_iter().try_for_each(&mut write)?;
        drop(self.memory);
        let Some(mut further) = further else { return Ok(()) };
        while let Some(row) = further.next().transpose()? {
            while key_of(&row) != NO_KEY && further.next_if(|next| next[0] == row[0])?.is_some() {
                on_repetition()?;
            }
            write(RowChange::of_row(row))?;
        }
        Ok(())
    }
}

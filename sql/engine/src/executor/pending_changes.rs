//! Keeps the changes that `UPDATE`, `DELETE` or `MERGE` has found until it writes them.
//!
//! A join can find a row several times. While the changes fit into memory, a set of keys detects that. All further changes
//! wait in a file. Unless their keys ascend, a sort of these keys finds the repeated ones.

use std::collections::BTreeSet;

use bytes::Bytes;
use sql_types::{Datum, SqlResult};

use crate::{
    interruption::RunResult,
    limits::Reservation,
    rows::StoredRow,
    spill::{Extent, KeySorter, RowWriter, SpillSpace, key_of, read_rows},
};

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
        row.push(Datum::bytes(key.as_deref().unwrap_or_default()));
        [old, self.new, Some(self.others)].into_iter().flatten().for_each(|mut part| row.append(&mut part));
        row.extend(widths.map(|width| width.map_or(Datum::Null, |width| Datum::Int(width as i64))));
        row
    }

    fn of_row(mut row: Vec<Datum>) -> RowChange {
        let key = Bytes::copy_from_slice(key_of(&row));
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
    /// Reserves the memory of the changes in `first`.
    memory: Reservation,
    further: Option<RowWriter<'s>>,
    /// The last key in `further`, as long as these keys ascend.
    last_key: Option<Bytes>,
}

impl<'s> PendingChanges<'s> {
    pub(super) fn new(space: &'s SpillSpace) -> PendingChanges<'s> {
        PendingChanges {
            space,
            first: Vec::new(),
            seen: BTreeSet::new(),
            memory: space.memory.reservation(),
            further: None,
            last_key: Some(Bytes::new()),
        }
    }

    /// Notes that the statement has found the row with this key. Returns `false` for a known repetition. Repetitions
    /// among spilled changes are found only by `drain`.
    pub(super) fn note(&mut self, key: &Bytes) -> bool {
        if self.further.is_none() {
            return self.seen.insert(key.clone());
        }
        self.last_key = self.last_key.take().filter(|last| last < key).map(|_| key.clone());
        !self.seen.contains(key)
    }

    pub(super) fn push(&mut self, change: RowChange) -> SqlResult<()> {
        if let Some(file) = &mut self.further {
            return file.push(&change.into_row());
        }
        let old = change.old.iter().map(|old| &old.values);
        old.chain(&change.new).chain([&change.others]).try_for_each(|row| self.memory.add_row(row))?;
        self.first.push(change);
        // The factor leaves room for `seen`, and for the transaction's own copy of the changes.
        if self.space.is_full_of_changes(2 * self.memory.used_bytes()) {
            self.further = Some(RowWriter::new(self.space));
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
        self.first.into_iter().try_for_each(&mut write)?;
        drop(self.memory);
        let Some(mut further) = self.further else { return Ok(()) };
        let blocks = further.end_run()?;
        let mut repeated =
            repetitions(self.space, if self.last_key.is_some() { &[] } else { &blocks })?.finish()?;
        for (number, row) in (0..).zip(read_rows(blocks)) {
            let change = RowChange::of_row(row?);
            match repeated.next_if(|next| next[0] == Datum::Int(number))? {
                Some(_) => on_repetition()?,
                None => write(change)?,
            }
        }
        Ok(())
    }
}

/// Returns the numbers of the changes that concern the same row as an earlier change.
fn repetitions<'s>(space: &'s SpillSpace, changes: &[Extent]) -> SqlResult<KeySorter<'s>> {
    let (mut keys, mut numbers) = (KeySorter::by_key(space), KeySorter::by_key(space));
    for (number, row) in (0..).zip(read_rows(changes)) {
        keys.push(vec![row?.swap_remove(0), Datum::Int(number)])?;
    }
    let mut keys = keys.finish()?;
    while let Some(first) = keys.next().transpose()? {
        while let Some(mut later) = keys.next_if(|next| next[0] == first[0] && !key_of(next).is_empty())? {
            numbers.push(later.split_off(1))?;
        }
    }
    Ok(numbers)
}

//! Remembers which rows other owners lack, and sends them later.
//!
//! A *hint* names rows of which an owner has not confirmed the latest changes, because it was dead, busy or too slow.
//! The hint does not contain these changes. When the owner is alive, this node reads what it holds of the rows at that
//! time, and sends it. So outdated values are never sent, and many changes of a row need only one hint.
//!
//! A node that does not own the rows any more sends nothing, because it may have missed that they were deleted since.
//! The owners then become equal in repair sessions. A node that does not own them any more needs no hints either.
//!
//! Hints are kept in memory, up to a limit. If there are more, all hints about one table are dropped, and a repair
//! session follows instead. Hints only save time: even if all of them are lost, repair sessions make the owners equal.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
};

use bytes::Bytes;
use core_types::{Mutation, NodeId, PartitionChange, Slice, TableId};
use runtime::sync::{Mutex, MutexGuard};

/// Memory of a partition's hint and of each of its slices, in bytes, without their keys.
const ENTRY_BYTES: usize = 128;
/// Maximum number of slices in a hint. If more rows of a partition have changed, the hint covers all rows in between.
const SLICES_MAX: usize = 64;
/// Number of partitions that are taken at once. If sending fails, all of them are sent again.
const BATCH_PARTITIONS: usize = 64;
/// Rows that other owners lack.
#[derive(Default)]
pub struct Hints(Mutex<State>);

#[derive(Default)]
pub(crate) struct State {
    /// Hints by the owner that lacks the rows, and by table.
    pub(crate) tables: BTreeMap<(NodeId, TableId), TableHints>,
    /// Memory of all hints, in bytes.
    bytes: usize,
    /// Tables that need a repair session, each with the owner that lacks rows.
    repairs: BTreeSet<(NodeId, TableId)>,
    /// Owners to which rows are being sent.
    pub(crate) receivers: BTreeSet<NodeId>,
    pub(crate) has_timer: bool,
}

/// Hints about the rows of one table that one owner lacks.
#[derive(Default)]
pub(crate) struct TableHints {
    /// Rows by partition key. The slices ascend and do not overlap.
    partitions: BTreeMap<Bytes, Vec<Slice>>,
    bytes: usize,
}

/// Rows of one partition that an owner lacks.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct HintedRows {
    pub(crate) table: TableId,
    pub(crate) key: Bytes,
    pub(crate) slices: Vec<Slice>,
}

impl Hints {
    /// Removes and returns the tables that need a repair session, each with the owner that lacks rows. The session must
    /// begin only afterwards, because hints about later writes are kept again from now on. If it is not possible, the
    /// caller must call [`Hints::add_repair`].
    pub fn take_repairs(&self) -> BTreeSet<(NodeId, TableId)> {
        mem::take(&mut self.lock().repairs)
    }

    /// Remembers that `owner` lacks rows of a table, which therefore needs a repair session.
    pub fn add_repair(&self, owner: NodeId, table: TableId) {
        self.lock().replace_by_repair((owner, table));
    }

    /// Returns the number of partitions with hints, and the number of tables that need a repair session, both summed
    /// over all owners.
    pub fn counts(&self) -> (usize, usize) {
        let state = self.lock();
        (state.tables.values().map(|hints| hints.partitions.len()).sum(), state.repairs.len())
    }

    /// Returns the owners that lack rows, as far as hints say. An owner does not count once its repair session is requested.
    pub fn owners_behind(&self) -> BTreeSet<NodeId> {
        let state = self.lock();
        let waiting = state.tables.keys().chain(&state.repairs).map(|(owner, _)| owner);
        waiting.chain(&state.receivers).copied().collect()
    }

    pub(crate) fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }
}

impl State {
    /// Adds a hint, unless its table needs a repair session anyway. `limit` is the memory for all hints, in bytes.
    pub(crate) fn add(&mut self, owner: NodeId, rows: HintedRows, limit: usize) {
        let HintedRows { table, key, slices } = rows;
        if self.repairs.contains(&(owner, table)) {
            return;
        }
        let hints = self.tables.entry((owner, table)).or_default();
        let known = hints.partitions.remove(&key);
        let bytes_before = known.as_ref().map_or(0, |known| hint_bytes(&key, known));
        let slices = united(known.into_iter().flatten().chain(slices).collect());
        let bytes = hint_bytes(&key, &slices);
        hints.bytes = hints.bytes + bytes - bytes_before;
        self.bytes = self.bytes + bytes - bytes_before;
        hints.partitions.insert(key, slices);
        while self.bytes > limit
            && let Some((&largest, _)) = self.tables.iter().max_by_key(|(_, hints)| hints.bytes)
        {
            self.replace_by_repair(largest);
        }
    }

    /// Drops all hints about a table for one owner, because the table needs a repair session.
    fn replace_by_repair(&mut self, id: (NodeId, TableId)) {
        self.bytes -= self.tables.remove(&id).map_or(0, |hints| hints.bytes);
        self.repairs.insert(id);
    }

    /// Drops everything about tables and owners for which `is_needed` returns `false`.
    pub(crate) fn retain(&mut self, is_needed: impl Fn(NodeId, TableId) -> bool) {
        self.repairs.retain(|(owner, table)| is_needed(*owner, *table));
        self.tables.retain(|(owner, table), _| is_needed(*owner, *table));
        self.bytes = self.tables.values().map(|hints| hints.bytes).sum();
    }

    /// Removes and returns some of the hints for an owner.
    pub(crate) fn take(&mut self, owner: NodeId) -> Vec<HintedRows> {
        let mut taken = Vec::new();
        for ((_, table), hints) in self.tables.range_mut((owner, TableId(0))..=(owner, TableId(u64::MAX))) {
            while taken.len() < BATCH_PARTITIONS
                && let Some((key, slices)) = hints.partitions.pop_first()
            {
                let bytes = hint_bytes(&key, &slices);
                hints.bytes -= bytes;
                self.bytes -= bytes;
                taken.push(HintedRows { table: *table, key, slices });
            }
        }
        self.tables.retain(|_, hints| !hints.partitions.is_empty());
        taken
    }
}

impl HintedRows {
    /// Returns the rows that a mutation changes.
    pub(crate) fn of(mutation: &Mutation) -> HintedRows {
        let slices = mutation.changes.iter().filter_map(slice_of).collect();
        HintedRows { table: mutation.table, key: copied(&mutation.key), slices }
    }
}

/// Returns the rows that a mutation changes, ascending and without overlaps.
pub fn changed_rows(mutation: &Mutation) -> Vec<Slice> {
    united(HintedRows::of(mutation).slices)
}

/// Returns the rows that a change concerns. Returns `None` for the deletion of a partition, because every raw read of
/// the partition returns this deletion.
fn slice_of(change: &PartitionChange) -> Option<Slice> {
    match change {
        PartitionChange::Row { clustering, .. } => Some(Slice::row(copied(clustering))),
        PartitionChange::DeleteRows { from, to, .. } => {
            let slice = Slice { from: copied(from), to: to.as_ref().map(copied) };
            slice.contains(from).then_some(slice)
        }
        PartitionChange::DeletePartition { .. } => None,
    }
}

/// Copies a key, because the original may share its memory with a whole request.
fn copied(key: &Bytes) -> Bytes {
    Bytes::copy_from_slice(key)
}

/// Sorts slices, and unites those that overlap or touch each other. Returns at most [`SLICES_MAX`] slices.
fn united(mut slices: Vec<Slice>) -> Vec<Slice> {
    slices.sort_unstable_by(|one, other| one.from.cmp(&other.from));
    let mut united: Vec<Slice> = Vec::with_capacity(slices.len().min(SLICES_MAX + 1));
    for slice in slices {
        match united.last_mut() {
            Some(last) if last.to.as_ref().is_none_or(|to| slice.from <= *to) => {
                last.to = last.to.take().zip(slice.to).map(|(one, other)| one.max(other));
            }
            _ => united.push(slice),
        }
    }
    if united.len() > SLICES_MAX
        && let Some(last) = united.pop()
    {
        united.truncate(1);
        united[0].to = last.to;
    }
    united
}

fn hint_bytes(key: &Bytes, slices: &[Slice]) -> usize {
    let bytes_of = |slice: &Slice| ENTRY_BYTES + slice.from.len() + slice.to.as_ref().map_or(0, Bytes::len);
    ENTRY_BYTES + key.len() + slices.iter().map(bytes_of).sum::<usize>()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    const OWNER: NodeId = NodeId(2);
    const TABLE: TableId = TableId(7);

    fn key(bytes: &[u8]) -> Bytes {
        Bytes::copy_from_slice(bytes)
    }

    fn rows(table: TableId, partition: u8, rows: &[u8]) -> HintedRows {
        let slices = rows.iter().map(|row| Slice::row(key(&[*row]))).collect();
        HintedRows { table, key: key(&[partition]), slices }
    }

    fn slice() -> impl Strategy<Value = Slice> {
        (0..30_u8, 1..6_u8, prop::bool::weighted(0.05)).prop_map(|(from, length, is_open)| Slice {
            from: key(&[from]),
            to: (!is_open).then(|| key(&[from + length])),
        })
    }

    proptest! {
        #[test]
        fn united_slices_ascend_and_contain_the_same_rows(slices in prop::collection::vec(slice(), 0..12)) {
            let united = united(slices.clone());
            for pair in united.windows(2) {
                prop_assert!(pair[0].to.as_ref().is_some_and(|to| *to < pair[1].from));
            }
            for row in 0..40_u8 {
                let contains = |slices: &[Slice]| slices.iter().any(|slice| slice.contains(&[row]));
                prop_assert_eq!(contains(&united), contains(&slices));
            }
        }
    }

    #[test]
    fn many_rows_of_a_partition_become_one_slice() {
        let rows: Vec<Slice> = (0..=SLICES_MAX as u8).map(|row| Slice::row(key(&[2 * row]))).collect();
        let last = rows.last().and_then(|slice| slice.to.clone());
        assert_eq!(united(rows[1..].to_vec()).len(), SLICES_MAX);
        assert_eq!(united(rows), [Slice { from: key(&[0]), to: last }]);
    }

    #[test]
    fn hints_name_the_changed_rows() {
        let changes = vec![
            PartitionChange::delete_partition(1),
            PartitionChange::Row { clustering: key(b"b"), cells: Vec::new(), elements: Vec::new() },
            PartitionChange::delete_rows(key(b"c"), None, 1),
            PartitionChange::delete_rows(key(b"f"), Some(key(b"e")), 1),
        ];
        let expected = vec![Slice::row(key(b"b")), Slice { from: key(b"c"), to: None }];
        let hint = HintedRows::of(&Mutation { table: TABLE, key: key(b"k"), changes });
        assert_eq!(hint, HintedRows { table: TABLE, key: key(b"k"), slices: expected });
    }

    #[test]
    fn a_hint_that_arrives_while_its_rows_are_sent_is_kept() {
        let mut state = State::default();
        state.add(OWNER, rows(TABLE, 1, b"a"), usize::MAX);
        state.add(OWNER, rows(TABLE, 1, b"ca"), usize::MAX);
        state.add(NodeId(3), rows(TABLE, 1, b"x"), usize::MAX);
        assert_eq!(state.take(OWNER), [rows(TABLE, 1, b"ac")]);
        state.add(OWNER, rows(TABLE, 1, b"c"), usize::MAX);
        assert_eq!(state.take(OWNER), [rows(TABLE, 1, b"c")]);
        assert!(state.take(OWNER).is_empty());
        assert_eq!(state.take(NodeId(3)), [rows(TABLE, 1, b"x")]);
        assert_eq!((state.bytes, state.tables.len()), (0, 0));
    }

    #[test]
    fn the_table_with_most_hints_needs_a_repair_session_if_there_are_too_many() {
        let (mut state, small) = (State::default(), TableId(8));
        state.add(OWNER, rows(small, 0, b"a"), 100 * ENTRY_BYTES);
        (0..200).for_each(|partition| state.add(OWNER, rows(TABLE, partition, b"a"), 100 * ENTRY_BYTES));
        assert_eq!(state.repairs, BTreeSet::from([(OWNER, TABLE)]));
        assert_eq!(state.take(OWNER), [rows(small, 0, b"a")]);
        let hints = Hints(Mutex::new(state));
        assert_eq!(hints.take_repairs(), BTreeSet::from([(OWNER, TABLE)]));
        hints.lock().add(OWNER, rows(TABLE, 1, b"a"), usize::MAX);
        assert_eq!(hints.counts(), (1, 0), "hints are kept again while the table is repaired");
        hints.add_repair(OWNER, TABLE);
        assert_eq!(hints.counts(), (0, 1));
        hints.lock().retain(|_, table| table != TABLE);
        assert_eq!((hints.counts(), hints.lock().bytes), ((0, 0), 0));
    }
}

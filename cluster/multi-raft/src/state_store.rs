//! Stores the durable state of a state machine, in an LSM tree of its own.
//!
//! ```text
//! 0x00              index of the last applied entry, u64
//! 0x00 | ...        other values of the replica, such as the members of the group
//! 0x01 | key        keys and values of the state machine
//! ```
//! The changes of the applied entries, and the index of the last of these entries, are written in one batch. So after a
//! crash, the state in SSTs matches the index that is stored with it, and the node applies exactly the later entries
//! again. If the index could lag behind the state, entries would be applied twice. etcd 3.5.0 to 3.5.2 lost data this
//! way.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use api::{BlockingTask, ReadError, ReadTier, StateChanges, StateIterator, StateStore};
use bytes::{Buf, Bytes};
use core_types::{Decoder, Deletions, Error, GroupId, Lsn, ScanDirection, is_injected};
use lsm::{
    TableStore,
    tree::{
        LiveScan, LsmStore, Snapshot, StagedTree, TreeError, TreeId, WriteBatch, decode_overwrite,
        encode_overwrite,
    },
};

use crate::{read_pool::ReadPool, settings::InjectedBug, snapshot::SnapshotTree};

const APPLIED: &[u8] = &[0];
/// First byte of the keys under which the replica stores its own values. These keys have at least two bytes.
pub(crate) const REPLICA_PREFIX: u8 = 0;
const BEHIND_STATE: &[u8] = &[2];

/// The durable state of one state machine, in one LSM tree. Clones refer to the same tree.
#[derive(Clone)]
pub struct LsmStateStore {
    lsm: LsmStore,
    tree: TreeId,
    generation: u64,
    group: GroupId,
    readers: Arc<ReadPool>,
    /// The snapshot that the state machine reads. `None` if it reads the current state.
    snapshot: Option<Arc<Snapshot>>,
    /// `true` if the tree of another generation has replaced this one.
    retired: Arc<AtomicBool>,
    /// `true` if a read has found corrupt data.
    damaged: Arc<AtomicBool>,
    index_lags: bool,
}

impl LsmStateStore {
    /// Creates the state store of `group` on the tree of `generation`. Reads that wait for the disk run on the threads
    /// of `readers`.
    pub fn new(lsm: LsmStore, group: GroupId, generation: u64, readers: Arc<ReadPool>) -> LsmStateStore {
        let tree = TableStore::state_machine_tree(group, generation);
        let snapshot = None;
        let retired = Arc::default();
        let damaged = Arc::default();
        LsmStateStore { lsm, tree, generation, group, readers, snapshot, retired, damaged, index_lags: false }
    }

    /// Returns the state store of the same state machine on the tree of another generation.
    pub(crate) fn of_generation(&self, generation: u64) -> LsmStateStore {
        let lsm = self.lsm.clone();
        let readers = self.readers.clone();
        let state = LsmStateStore::new(lsm, self.group, generation, readers);
        LsmStateStore { index_lags: self.index_lags, ..state }
    }

    /// Returns all keys and values of the state machine.
    pub(crate) fn all_records(&self) -> Vec<(Bytes, Bytes)> {
        let all = self.scan(&[], None, ReadTier::Disk).and_then(Iterator::collect);
        all.unwrap_or_else(|error| panic!("{error:?}"))
    }

    pub(crate) fn generation(&self) -> u64 {
        self.generation
    }

    /// Returns a generation number above those of all trees of this state machine. This includes dropped trees that the
    /// LSM store still lists.
    pub(crate) fn next_generation(&self) -> u64 {
        let others = others_of(&self.lsm, self.group, self.generation);
        1 + others.map(|(generation, _)| generation).chain([self.generation]).max().unwrap_or(0)
    }

    /// Returns the trees of this state machine that have other generations, and are therefore not in use.
    pub fn orphans(&self) -> Vec<TreeId> {
        others_of(&self.lsm, self.group, self.generation).map(|(_, tree)| tree).collect()
    }

    /// Takes a snapshot of the current state, for another replica. `index` is that of the last applied entry.
    pub(crate) fn snapshot_tree(&self, index: u64) -> SnapshotTree {
        SnapshotTree { snapshot: Arc::new(self.lsm.snapshot()), tree: self.tree, index }
    }

    /// Starts to build the tree of another generation.
    pub(crate) fn stage_generation(&self, generation: u64) -> StagedTree {
        self.lsm.stage_tree(TableStore::state_machine_tree(self.group, generation))
    }

    /// Marks the tree as replaced, so that later reads fail. Without this mark, reads would find no keys once the tree
    /// is dropped.
    pub(crate) fn retire(&self) {
        self.retired.store(true, Ordering::Release);
    }

    /// Returns whether a read by the state machine has found corrupt data.
    pub(crate) fn is_damaged(&self) -> bool {
        self.damaged.load(Ordering::Relaxed)
    }

    fn check(&self) -> Result<(), ReadError> {
        let busy = || ReadError::Failed(Error::busy("the state was replaced by a newer one"));
        if self.retired.load(Ordering::Acquire) { Err(busy()) } else { Ok(()) }
    }

    /// Enables the bug `IndexLags`, if `injected_bug` is this bug.
    pub fn with_bug(mut self, injected_bug: Option<InjectedBug>) -> LsmStateStore {
        self.index_lags = is_injected!(injected_bug, InjectedBug::IndexLags);
        self
    }

    /// Returns the index of the last entry whose changes the tree contains, or 0 if there is none.
    pub fn applied(&self) -> Result<u64, Error> {
        let Some(value) = self.lsm.get(self.tree, APPLIED)? else { return Ok(0) };
        let Some(index) = decode_overwrite(value)? else { return Ok(0) };
        Ok(Decoder::new(&index).u64("applied index")?)
    }

    /// Returns the value that the replica has stored under `key`. The first byte of `key` is 0.
    pub fn replica_value(&self, key: &[u8]) -> Result<Option<Bytes>, Error> {
        let Some(value) = self.lsm.get(self.tree, key)? else { return Ok(None) };
        Ok(decode_overwrite(value)?)
    }

    /// Returns the keys that begin with `prefix`, and their values. `prefix` begins with [`REPLICA_PREFIX`] and does
    /// not end with 255.
    pub(crate) fn replica_values(&self, prefix: &[u8]) -> Result<Vec<(Bytes, Bytes)>, Error> {
        let mut end = prefix.to_vec();
        if let Some(last) = end.last_mut() {
            *last += 1;
        }
        let mut all = Vec::new();
        let from = Bytes::copy_from_slice(prefix);
        let to = Some(end.into());
        for found in self.lsm.scan(self.tree, from, to, false)? {
            let (key, value) = found?;
            if let Some(value) = decode_overwrite(value)? {
                all.push((key, value));
            }
        }
        Ok(all)
    }

    /// Writes, in one batch, the changes of applied entries and values of the replica. The keys of the replica's values
    /// begin with [`REPLICA_PREFIX`]. `lsn` is the LSN of the first applied entry, and `index` is the index of the last
    /// one.
    pub(crate) fn write(
        &self,
        lsn: Lsn,
        index: u64,
        changes: &mut StateChanges,
        replica_values: &mut Vec<(Bytes, Bytes)>,
    ) -> Result<(), Error> {
        let mut batch = WriteBatch::new();
        for (key, value) in replica_values.drain(..) {
            batch.put(self.tree, key, encode_overwrite(Some(&value)));
        }
        // The first byte of these keys separates them from the keys of the replica's own values. The first byte of the
        // values marks them as values, not tombstones, in the same way as [`encode_overwrite`].
        for (key, value) in changes.drain_prefixed() {
            batch.put(self.tree, key, value.unwrap_or_else(|| encode_overwrite(None)));
        }
        let index = index - u64::from(self.index_lags);
        batch.put(self.tree, Bytes::from_static(APPLIED), encode_overwrite(Some(&index.to_le_bytes())));
        Ok(self.lsm.apply(lsn, batch)?)
    }
}

/// Returns the trees of a state machine with their generations, except the tree of generation `excluded`. Includes
/// dropped trees, as long as the LSM store remembers them.
fn others_of(lsm: &LsmStore, group: GroupId, excluded: u64) -> impl Iterator<Item = (u64, TreeId)> {
    let all = lsm.trees().into_iter().chain(lsm.dropped_trees());
    all.filter_map(move |tree| {
        let (owner, generation) = TableStore::state_machine_of(tree)?;
        (owner == group && generation != excluded).then_some((generation, tree))
    })
}

/// Gives the state machine read access to its durable state. Changes that are not written to the tree yet are not
/// visible.
impl StateStore for LsmStateStore {
    fn get(&self, key: &[u8], tier: ReadTier) -> Result<Option<Bytes>, ReadError> {
        let key = StateChanges::prefixed(key);
        let value = match &self.snapshot {
            Some(snapshot) => snapshot.get_with_tier(self.tree, &key, tier),
            None => self.lsm.get_with_tier(self.tree, &key, tier),
        };
        let value = value.map_err(|error| read_error(&self.damaged, error))?;
        // The check must follow the read, because the tree may have been replaced and dropped during the read.
        self.check()?;
        let Some(value) = value else { return Ok(None) };
        decode_overwrite(value).map_err(|error| ReadError::Failed(error.into()))
    }

    fn get_many(&self, keys: &[&[u8]]) -> Result<Vec<Option<Bytes>>, ReadError> {
        if self.snapshot.is_some() {
            return keys.iter().map(|key| self.get(key, ReadTier::Disk)).collect();
        }
        let keys = Vec::from_iter(keys.iter().map(|key| StateChanges::prefixed(key)));
        let values = self.lsm.get_many(self.tree, &keys).map_err(|error| read_error(&self.damaged, error))?;
        self.check()?;
        let decoded = values.into_iter().map(|value| value.map_or(Ok(None), decode_overwrite));
        decoded.collect::<Result<_, _>>().map_err(|error| ReadError::Failed(error.into()))
    }

    fn scan_in(
        &self,
        direction: ScanDirection,
        from: &[u8],
        to: Option<&[u8]>,
        tier: ReadTier,
    ) -> Result<StateIterator, ReadError> {
        self.scan_skipping(Deletions::NONE, direction, (from, to), tier)
    }

    fn scan_skipping(
        &self,
        deletions: Deletions,
        direction: ScanDirection,
        (from, to): (&[u8], Option<&[u8]>),
        tier: ReadTier,
    ) -> Result<StateIterator, ReadError> {
        let to = Some(to.map_or(Bytes::from_static(BEHIND_STATE), StateChanges::prefixed));
        let from = StateChanges::prefixed(from);
        let is_backward = direction == ScanDirection::Backward;
        let scan = match &self.snapshot {
            Some(snapshot) => snapshot.scan_with_tier(self.tree, from, to, is_backward, tier),
            None => self.lsm.scan_with_tier(self.tree, from, to, is_backward, tier),
        };
        let scan = scan.map_err(|error| read_error(&self.damaged, error))?;
        // From here on, the scan stays valid even if the tree is dropped.
        self.check()?;
        Ok(Box::new(StateScan { scan: self.lsm.live_scan(scan, deletions), damaged: self.damaged.clone() }))
    }

    fn snapshot(&self) -> Arc<dyn StateStore> {
        let snapshot = self.snapshot.clone().unwrap_or_else(|| Arc::new(self.lsm.snapshot()));
        Arc::new(LsmStateStore { snapshot: Some(snapshot), ..self.clone() })
    }

    fn spawn_blocking(&self, job: BlockingTask) {
        self.readers.submit(job);
    }
}

/// Iterator over the keys of a state machine.
struct StateScan {
    scan: LiveScan,
    damaged: Arc<AtomicBool>,
}

impl Iterator for StateScan {
    type Item = Result<(Bytes, Bytes), ReadError>;

    fn next(&mut self) -> Option<Self::Item> {
        let without_prefix = |(mut key, value): (Bytes, Bytes)| {
            key.advance(1);
            (key, value)
        };
        Some(self.scan.next()?.map(without_prefix).map_err(|error| read_error(&self.damaged, error)))
    }
}

impl Drop for StateScan {
    fn drop(&mut self) {
        if let count @ 1.. = self.scan.visited_dead_keys() {
            metrics::counter!("holdfast_dead_keys_visited_total").increment(count);
        }
    }
}

/// Converts the error of a read. Also reports corrupt data in `damaged`, which the replica checks at every tick.
fn read_error(damaged: &AtomicBool, error: TreeError) -> ReadError {
    if matches!(error, TreeError::Corrupt(_)) {
        damaged.store(true, Ordering::Relaxed);
    }
    match error {
        TreeError::WouldBlock => ReadError::WouldBlock,
        error => ReadError::Failed(error.into()),
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use lsm::tree::{TreeSettings, WorkStatus};
    use runtime::Disk;

    use super::*;

    type Contents = (Option<Bytes>, Vec<(Bytes, Bytes)>);

    /// Returns the value of the key `a`, and all keys with their values.
    fn read(state: &dyn StateStore) -> Result<Contents, ReadError> {
        let all = state.scan(&[], None, ReadTier::Disk)?.collect::<Result<_, _>>()?;
        Ok((state.get(b"a", ReadTier::Disk)?, all))
    }

    #[test]
    fn a_snapshot_shows_the_same_state_until_another_tree_replaces_it() {
        let tables = TableStore::open(Disk::in_memory(), TreeSettings::default()).unwrap();
        let (lsm, group) = (tables.lsm().clone(), GroupId(5));
        let state = LsmStateStore::new(lsm.clone(), group, 0, Arc::default());
        let write = |index: u64, value: Option<&str>| {
            let mut changes = StateChanges::new();
            match value {
                Some(value) => changes.put("a", value),
                None => changes.delete("a"),
            }
            state.write(Lsn(index), index, &mut changes, &mut Vec::new()).unwrap();
        };
        write(1, Some("old"));
        let snapshot = state.snapshot();
        write(2, Some("new"));
        write(3, None);
        // The flush merges the versions that no snapshot sees.
        lsm.request_flush(Lsn(3));
        while lsm.run_maintenance(u64::MAX, &|_| None).unwrap() == WorkStatus::More {}
        let old = Bytes::from("old");
        assert_eq!(read(&*snapshot), Ok((Some(old.clone()), vec![(Bytes::from("a"), old)])));
        assert_eq!(read(&state), Ok((None, Vec::new())));

        state.retire();
        lsm.drop_tree(TableStore::state_machine_tree(group, 0)).unwrap();
        assert!(matches!(read(&*snapshot), Err(ReadError::Failed(_))));
        assert!(matches!(snapshot.get(b"a", ReadTier::Disk), Err(ReadError::Failed(_))));
    }
}

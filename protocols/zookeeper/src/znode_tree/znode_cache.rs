//! Cache of znodes by path, with a limit on its memory.
//!
//! A znode can be evicted if the state store has the same version of it. A changed znode is pinned until the store has
//! the change. A deleted znode leaves an empty slot, which is pinned until the store has the deletion. The memory limit
//! applies only to slots that can be evicted. Pinned slots take additional memory, at most for the changes of one or
//! two batches of the log.
//!
//! A path that does not exist gets an empty slot too, which can be evicted. Such a slot saves a read from the store: a
//! create looks up its path when it is proposed, and again when it is applied.
//!
//! Eviction uses the CLOCK algorithm. A hand goes around the slots, and evicts each slot that was not used since the
//! last pass of the hand. A list in the order of use (LRU) would be more exact, but every read would have to modify the
//! list.

use std::{
    collections::{BTreeSet, HashMap},
    hash::{BuildHasherDefault, DefaultHasher},
    sync::Arc,
};

use super::Znode;
use crate::acl::AclTable;

/// Index of a znode's slot in the cache. The index is valid while the state is locked.
pub(crate) type SlotIndex = u32;

pub(super) type ChildNames = BTreeSet<Box<str>>;

/// Approximate memory use of a slot without its path and data, in bytes: the slot, its map entry, and allocations.
const SLOT_BYTES: usize = 320;

/// Approximate memory use of a child's name without its text, in bytes.
const NAME_BYTES: usize = 48;

#[derive(Debug)]
pub(super) struct CacheSlot {
    pub(super) path: Arc<str>,
    /// The znode, or `None` if no znode exists at this path. The store may still contain a deleted znode.
    pub(super) znode: Option<Znode>,
    /// Names of the znode's children, if they were loaded.
    names: Option<ChildNames>,
    /// Memory use of `names`, in bytes.
    names_bytes: usize,
    /// Memory use of the slot that is included in the cache's totals, in bytes.
    bytes: usize,
    /// True if the slot was used since the clock hand last passed it.
    is_hot: bool,
    /// True if the slot changed since it was last passed to the store.
    is_touched: bool,
    /// True if the slot was in the last batch of changes, which the store may not have written yet.
    is_settling: bool,
}

impl CacheSlot {
    fn is_pinned(&self) -> bool {
        self.is_touched || self.is_settling
    }

    fn memory_bytes(&self) -> usize {
        SLOT_BYTES + self.path.len() + self.znode.as_ref().map_or(0, Znode::data_len) + self.names_bytes
    }
}

#[derive(Debug)]
pub(super) struct ZnodeCache {
    slots: Vec<Option<CacheSlot>>,
    /// Unused slots. The last one is reused first.
    free: Vec<SlotIndex>,
    /// Slots by path. Nothing depends on the order of this map, because the server never iterates over it. The hash has
    /// no secret key. A client can therefore choose names whose hashes share a few bits, which slows their lookup by a
    /// few microseconds.
    slots_by_path: HashMap<Arc<str>, SlotIndex, BuildHasherDefault<DefaultHasher>>,
    /// Position of the clock hand.
    hand: usize,
    /// Memory use of all slots.
    bytes: usize,
    /// Memory use of the slots that cannot be evicted.
    pinned_bytes: usize,
    limit_bytes: usize,
    /// Number of slots with a znode.
    present: usize,
    touched: Vec<SlotIndex>,
    settling: Vec<SlotIndex>,
}

impl ZnodeCache {
    pub(super) fn new(limit_bytes: usize) -> ZnodeCache {
        ZnodeCache {
            slots: Vec::new(),
            free: Vec::new(),
            slots_by_path: HashMap::default(),
            hand: 0,
            bytes: 0,
            pinned_bytes: 0,
            limit_bytes,
            present: 0,
            touched: Vec::new(),
            settling: Vec::new(),
        }
    }

    /// Returns the approximate memory use, in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns the number of znodes in memory.
    pub(super) fn present(&self) -> usize {
        self.present
    }

    /// Returns the slot of a path and marks it as used.
    pub(super) fn find(&mut self, path: &str) -> Option<SlotIndex> {
        let slot_index = *self.slots_by_path.get(path)?;
        self.slot_mut(slot_index).is_hot = true;
        Some(slot_index)
    }

    pub(super) fn slot(&self, slot_index: SlotIndex) -> &CacheSlot {
        self.slots[slot_index as usize].as_ref().expect(LIVE)
    }

    fn slot_mut(&mut self, slot_index: SlotIndex) -> &mut CacheSlot {
        self.slots[slot_index as usize].as_mut().expect(LIVE)
    }

    pub(super) fn node(&self, slot_index: SlotIndex) -> &Znode {
        self.slot(slot_index).znode.as_ref().expect("the slot holds the znode that was found")
    }

    pub(super) fn node_mut(&mut self, slot_index: SlotIndex) -> &mut Znode {
        self.slot_mut(slot_index).znode.as_mut().expect("the slot holds the znode that was found")
    }

    /// Returns the names of a znode's children, if they are in memory.
    pub(super) fn names(&self, slot_index: SlotIndex) -> Option<&ChildNames> {
        self.slot(slot_index).names.as_ref()
    }

    pub(super) fn set_names(&mut self, slot_index: SlotIndex, names: Option<ChildNames>) {
        let slot = self.slot_mut(slot_index);
        slot.names_bytes = names.iter().flatten().map(|name| NAME_BYTES + name.len()).sum();
        slot.names = names;
        self.update_memory_bytes(slot_index);
    }

    /// Adds or removes a name among the children of a znode, if their names are in memory.
    pub(super) fn change_name(&mut self, slot_index: SlotIndex, name: &str, is_there: bool) {
        let slot = self.slot_mut(slot_index);
        let Some(names) = &mut slot.names else { return };
        let changed = if is_there { names.insert(name.into()) } else { names.remove(name) };
        if changed {
            let bytes = NAME_BYTES + name.len();
            slot.names_bytes = if is_there { slot.names_bytes + bytes } else { slot.names_bytes - bytes };
            self.update_memory_bytes(slot_index);
        }
    }

    /// Adds a znode. The cache must not have a znode at this path yet.
    pub(super) fn put(&mut self, path: &str, znode: Znode) -> SlotIndex {
        self.present += 1;
        if let Some(&slot_index) = self.slots_by_path.get(path) {
            let slot = self.slot_mut(slot_index);
            debug_assert!(slot.znode.is_none(), "the path already has a znode in memory");
            slot.znode = Some(znode);
            self.update_memory_bytes(slot_index);
            return slot_index;
        }
        self.add(path, Some(znode))
    }

    /// Records that there is no znode at `path`, neither in memory nor in the store.
    pub(super) fn put_absent(&mut self, path: &str) {
        debug_assert!(!self.slots_by_path.contains_key(path), "the path already has a slot");
        self.add(path, None);
    }

    fn add(&mut self, path: &str, node: Option<Znode>) -> SlotIndex {
        let path: Arc<str> = path.into();
        let slot = CacheSlot {
            path: path.clone(),
            znode: node,
            names: None,
            names_bytes: 0,
            bytes: 0,
            is_hot: true,
            is_touched: false,
            is_settling: false,
        };
        let slot_index = match self.free.pop() {
            Some(slot_index) => {
                self.slots[slot_index as usize] = Some(slot);
                slot_index
            }
            None => {
                self.slots.push(Some(slot));
                SlotIndex::try_from(self.slots.len() - 1).expect("memory holds fewer than 2^32 slots")
            }
        };
        self.slots_by_path.insert(path, slot_index);
        self.update_memory_bytes(slot_index);
        slot_index
    }

    /// Takes a znode out of its slot. The caller must have marked the slot as changed, or do so next.
    pub(super) fn take(&mut self, slot_index: SlotIndex) -> Znode {
        self.present -= 1;
        let slot = self.slot_mut(slot_index);
        (slot.names, slot.names_bytes) = (None, 0);
        let node = slot.znode.take().expect("the slot holds the znode that was found");
        self.update_memory_bytes(slot_index);
        node
    }

    pub(super) fn update_memory_bytes(&mut self, slot_index: SlotIndex) {
        let slot = self.slots[slot_index as usize].as_mut().expect(LIVE);
        let bytes = slot.memory_bytes();
        let previous = std::mem::replace(&mut slot.bytes, bytes);
        self.bytes = self.bytes - previous + slot.bytes;
        if slot.is_pinned() {
            self.pinned_bytes = self.pinned_bytes - previous + slot.bytes;
        }
    }

    /// Marks a slot as changed, which pins it until the store has the change.
    pub(super) fn touch(&mut self, slot_index: SlotIndex) {
        let slot = self.slots[slot_index as usize].as_mut().expect(LIVE);
        if slot.is_touched {
            return;
        }
        if !slot.is_pinned() {
            self.pinned_bytes += slot.bytes;
        }
        slot.is_touched = true;
        self.touched.push(slot_index);
    }

    /// Returns the number of slots that are marked as changed.
    pub(super) fn touched(&self) -> usize {
        self.touched.len()
    }

    /// Keeps the first `count` marks of changed slots and removes all later ones, because those changes were reverted.
    pub(super) fn untouch(&mut self, count: usize) {
        for slot_index in self.touched.split_off(count) {
            self.slot_mut(slot_index).is_touched = false;
            self.unpin(slot_index);
        }
    }

    /// Updates a slot after one of its marks was removed. If the slot has no other mark, it is no longer pinned, and is
    /// removed if it is empty.
    fn unpin(&mut self, slot_index: SlotIndex) {
        let slot = self.slot(slot_index);
        if slot.is_pinned() {
            return;
        }
        let (bytes, is_empty) = (slot.bytes, slot.znode.is_none());
        self.pinned_bytes -= bytes;
        if is_empty {
            self.drop_slot(slot_index);
        }
    }

    fn drop_slot(&mut self, slot_index: SlotIndex) -> Option<Znode> {
        let slot = self.slots[slot_index as usize].take().expect(LIVE);
        self.free.push(slot_index);
        self.slots_by_path.remove(&slot.path);
        self.bytes -= slot.bytes;
        self.present -= usize::from(slot.znode.is_some());
        slot.znode
    }

    /// Passes each changed slot to `write_slot`, which writes the slot to the store. The store has written the slots of
    /// the previous call by now, so those slots are no longer pinned.
    pub(super) fn take_changes(&mut self, mut write_slot: impl FnMut(&str, Option<&Znode>)) {
        let settling = std::mem::take(&mut self.settling);
        for &slot_index in &settling {
            self.slot_mut(slot_index).is_settling = false;
            self.unpin(slot_index);
        }
        self.settling = std::mem::replace(&mut self.touched, settling);
        self.touched.clear();
        self.touched.shrink_to(KEPT);
        for &slot_index in &self.settling {
            let slot = self.slots[slot_index as usize].as_mut().expect(LIVE);
            (slot.is_touched, slot.is_settling) = (false, true);
            write_slot(&slot.path, slot.znode.as_ref());
        }
    }

    /// Returns the changed znodes that the store may not have written yet, by path. `None` stands for a deleted znode.
    pub(super) fn unsettled(&self) -> impl Iterator<Item = (&str, Option<&Znode>)> {
        let indexes = self.settling.iter().chain(&self.touched);
        indexes.map(|slot_index| self.slot(*slot_index)).map(|slot| (&*slot.path, slot.znode.as_ref()))
    }

    /// Evicts slots until the slots that are not pinned fit into the limit.
    pub(super) fn trim(&mut self, acls: &mut AclTable) {
        while self.bytes - self.pinned_bytes > self.limit_bytes {
            self.hand = (self.hand + 1) % self.slots.len();
            let slot_index = self.hand as SlotIndex;
            let Some(slot) = &mut self.slots[self.hand] else { continue };
            if slot.is_pinned() || std::mem::take(&mut slot.is_hot) {
                continue;
            }
            if let Some(node) = self.drop_slot(slot_index) {
                acls.release(&node.acl);
            }
        }
    }

    /// Returns true if a znode, with its data and the names of its children, takes more than an eighth of the memory
    /// limit.
    pub(super) fn is_crowded(&self, slot_index: SlotIndex) -> bool {
        self.slot(slot_index).bytes > self.limit_bytes / 8
    }
}

const LIVE: &str = "a slot index refers to a used slot";

/// Capacity that the list of changed slots keeps between batches.
const KEPT: usize = 1024;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::acl::Acl;

    fn paths(cache: &ZnodeCache) -> Vec<&str> {
        let mut paths: Vec<&str> = cache.slots_by_path.keys().map(|path| &**path).collect();
        paths.sort_unstable();
        paths
    }

    fn cache_of(limit: usize, paths: &[&str]) -> ZnodeCache {
        let mut cache = ZnodeCache::new(limit);
        for path in paths {
            cache.put(path, Znode::empty(Acl::open()));
        }
        cache
    }

    #[test]
    fn used_znodes_stay_in_the_cache_and_unused_ones_are_evicted() {
        let mut cache = cache_of(2 * (SLOT_BYTES + 3), &["/a", "/b"]);
        cache.trim(&mut AclTable::default());
        assert_eq!(paths(&cache), ["/a", "/b"], "both fit into the limit");
        cache.put("/c", Znode::empty(Acl::open()));
        cache.trim(&mut AclTable::default());
        assert_eq!(cache.present(), 2);
        for at in 0..50 {
            let kept = paths(&cache)[0].to_owned();
            cache.put(&format!("/{at}"), Znode::empty(Acl::open()));
            cache.slots.iter_mut().flatten().for_each(|slot| slot.is_hot = *slot.path == *kept);
            cache.trim(&mut AclTable::default());
            assert!(cache.find(&kept).is_some());
        }
        assert_eq!((cache.slots_by_path.len(), cache.pinned_bytes), (2, 0));
    }

    #[test]
    fn changed_znodes_are_not_evicted_before_the_store_has_them() {
        let mut cache = cache_of(0, &["/a", "/b", "/c"]);
        let (a, b) = (cache.find("/a"), cache.find("/b"));
        a.into_iter().chain(b).for_each(|slot_index| cache.touch(slot_index));
        b.map(|slot_index| cache.take(slot_index));
        cache.trim(&mut AclTable::default());
        assert_eq!(paths(&cache), ["/a", "/b"]);
        let mut given = Vec::new();
        cache.take_changes(|path, node| given.push((path.to_owned(), node.is_some())));
        assert_eq!(given, [("/a".to_owned(), true), ("/b".to_owned(), false)]);
        cache.trim(&mut AclTable::default());
        assert_eq!(paths(&cache), ["/a", "/b"], "the store may not have written the changes yet");
        a.into_iter().for_each(|slot_index| cache.touch(slot_index));
        cache.take_changes(|path, _| assert_eq!(path, "/a"));
        cache.trim(&mut AclTable::default());
        assert_eq!(paths(&cache), ["/a"]);
        cache.take_changes(|path, _| panic!("{path}"));
        cache.trim(&mut AclTable::default());
        assert_eq!((paths(&cache).len(), cache.bytes(), cache.pinned_bytes), (0, 0, 0));
    }

    #[test]
    fn a_missing_path_takes_one_slot_that_can_be_evicted_and_reused() {
        let mut cache = cache_of(2 * (SLOT_BYTES + 3), &["/a"]);
        for path in ["/x", "/y", "/z"] {
            cache.put_absent(path);
        }
        assert_eq!((cache.present(), cache.bytes()), (1, 4 * (SLOT_BYTES + 2)));
        cache.trim(&mut AclTable::default());
        assert_eq!(cache.slots_by_path.len(), 2);
        let mut cache = cache_of(0, &[]);
        cache.put_absent("/x");
        let slot_index = cache.put("/x", Znode::empty(Acl::open()));
        assert_eq!((cache.find("/x"), cache.present()), (Some(slot_index), 1));
    }

    #[test]
    fn reverted_changes_are_not_written_and_no_longer_pin_their_slots() {
        let mut cache = cache_of(0, &["/a", "/b"]);
        let (a, b) = (cache.find("/a"), cache.find("/b"));
        a.into_iter().for_each(|slot_index| cache.touch(slot_index));
        let mark = cache.touched();
        b.into_iter().for_each(|slot_index| cache.touch(slot_index));
        b.map(|slot_index| cache.take(slot_index));
        cache.untouch(mark);
        assert_eq!(paths(&cache), ["/a"]);
        cache.take_changes(|path, _| assert_eq!(path, "/a"));
    }
}

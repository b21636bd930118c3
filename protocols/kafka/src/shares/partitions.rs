//! Keeps the locks of each share group in each partition that this node leads.

use std::{
    collections::{BTreeMap, btree_map::Entry},
    sync::Arc,
};

use core_types::{MemoryPool, MemoryReservation};
use runtime::sync::Mutex;

use super::locks::Locks;
use crate::groups::{PartitionKey, StoredWindow};

/// Memory of a lock, and of a partition without locks.
pub(crate) const LOCK_BYTES: usize = 64;
const PARTITION_BYTES: usize = 512;

/// A request holds this mutex until it has stored its window.
type SharedLocks = Arc<tokio::sync::Mutex<PartitionLocks>>;

/// The locks of all share groups in the partitions that this node leads.
#[derive(Default)]
pub(crate) struct SharePartitions(Mutex<BTreeMap<(String, PartitionKey), SharedLocks>>);

/// The locks of one share group in one partition.
pub(crate) struct PartitionLocks {
    leader_epoch: Option<i32>,
    pub(crate) locks: Locks,
    memory: MemoryReservation,
}

impl SharePartitions {
    /// Returns the locks of a group in a partition. Returns `None` if they are new, and `pool` has no room.
    pub(crate) fn get(&self, group_id: &str, key: PartitionKey, pool: &MemoryPool) -> Option<SharedLocks> {
        match self.0.lock().entry((group_id.to_owned(), key)) {
            Entry::Occupied(known) => Some(known.get().clone()),
            Entry::Vacant(place) => {
                let memory = pool.try_reserve(PARTITION_BYTES)?;
                let new = PartitionLocks { leader_epoch: None, locks: Locks::default(), memory };
                Some(place.insert(Arc::new(new.into())).clone())
            }
        }
    }

    /// Forgets the partitions that have neither locks nor requests. Returns the others, with the ids of their groups.
    pub(crate) fn remove_unused(&self) -> BTreeMap<(String, PartitionKey), SharedLocks> {
        let mut all = self.0.lock();
        all.retain(|_, led| Arc::get_mut(led).is_none_or(|led| led.get_mut().locks.count() > 0));
        all.clone()
    }
}

impl PartitionLocks {
    /// Removes all locks if they belong to another leader epoch, or if an operator has reset or deleted their window.
    pub(crate) fn remove_outdated(&mut self, leader_epoch: Option<i32>, stored: Option<&StoredWindow>) {
        if self.leader_epoch != leader_epoch || stored.is_none_or(|stored| stored.is_reset) {
            (self.leader_epoch, self.locks) = (leader_epoch, Locks::default());
        }
    }

    pub(crate) fn count_memory(&mut self) {
        self.memory.resize(PARTITION_BYTES + self.locks.count() * LOCK_BYTES);
    }
}

//! Keeps the locks of each share group in each partition that this node leads.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use core_types::{MemoryPool, MemoryReservation};
use runtime::sync::Mutex;
use tokio::sync::OwnedMutexGuard;

use super::locks::Locks;
use crate::groups::PartitionKey;

/// Memory of a lock.
pub(crate) const LOCK_BYTES: usize = 64;
/// Time after the end of its last lock at which a partition is forgotten. The deliveries of these locks then do not count.
const FORGET_AFTER: Duration = Duration::from_secs(600);

type Shared = Arc<tokio::sync::Mutex<PartitionLocks>>;

/// The locks of all share groups in the partitions that this node leads.
#[derive(Default)]
pub(crate) struct SharePartitions(Mutex<BTreeMap<(String, PartitionKey), Shared>>);

/// The locks of one share group in one partition.
#[derive(Default)]
pub(crate) struct PartitionLocks {
    /// The leader epoch of the locks.
    pub(crate) epoch: Option<i32>,
    pub(crate) locks: Locks,
    memory: Option<MemoryReservation>,
}

impl SharePartitions {
    /// Waits until no other request uses the locks of a group in a partition.
    pub(crate) async fn lock(&self, group_id: &str, key: PartitionKey) -> OwnedMutexGuard<PartitionLocks> {
        let shared = self.0.lock().entry((group_id.to_owned(), key)).or_default().clone();
        shared.lock_owned().await
    }

    /// Forgets the partitions that have had no lock for long. `now` is the time since the boot.
    pub(crate) fn remove_unused(&self, now: Duration) {
        let is_unused = |led: &mut Shared| {
            Arc::get_mut(led)
                .is_some_and(|led| led.get_mut().locks.ended_before(now.saturating_sub(FORGET_AFTER)))
        };
        self.0.lock().retain(|_, led| !is_unused(led));
    }
}

impl PartitionLocks {
    pub(crate) fn of_epoch(epoch: i32) -> PartitionLocks {
        PartitionLocks { epoch: Some(epoch), ..PartitionLocks::default() }
    }

    pub(crate) fn count_memory(&mut self, pool: &MemoryPool) {
        self.memory.get_or_insert_with(|| pool.reserve(0)).resize(self.locks.len() * LOCK_BYTES);
    }
}

//! Counts the znodes below a znode.
//!
//! A subtree may have millions of znodes, so they are not counted while the state is locked. [`ZnodeTree::begin_count`]
//! runs under the lock, opens a consistent scan of the store, and copies the changes that the store does not have yet.
//! [`SubtreeCount::take`] then counts without the lock.

use std::collections::BTreeMap;

use api::{ReadTier, StateIterator};
use core_types::Error;

use super::{OperationError, SlotIndex, Znode, ZnodeTree, encoding};

/// Number of znodes in a subtree, and the size of their data.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct SubtreeTotals {
    pub(crate) znodes: u64,
    /// Size of the data of these znodes, in bytes.
    pub(crate) bytes: u64,
}

/// A count that was started under the lock on the state, and can be completed without this lock.
pub(crate) struct SubtreeCount {
    scans: Vec<StateIterator>,
    /// Changes that the store may not have yet, by key. The value is the length of the znode's data, or `None` if the
    /// znode was deleted.
    unsettled: BTreeMap<Vec<u8>, Option<usize>>,
    /// Number that is added to the number of counted znodes.
    more: u64,
}

impl ZnodeTree {
    /// Starts to count the znodes below a znode.
    pub(crate) fn begin_count(&self, slot_index: SlotIndex) -> Result<SubtreeCount, OperationError> {
        let path = self.cache.slot(slot_index).path.clone();
        let mut scans = Vec::new();
        for (from, to) in [encoding::children_keys(&path), encoding::deeper_keys(&path)] {
            scans.push(self.store.scan(&from, Some(&to), ReadTier::Disk)?);
        }
        let below = self
            .cache
            .unsettled()
            .filter(|(other, _)| other.strip_prefix(&*path).is_some_and(|rest| rest.starts_with('/')));
        let unsettled = below.map(|(path, node)| {
            let mut key = Vec::new();
            encoding::node_key(path, &mut key);
            (key, node.map(Znode::data_len))
        });
        Ok(SubtreeCount { unsettled: unsettled.collect(), scans, more: 0 })
    }
}

impl SubtreeCount {
    /// Adds `more` to the number of znodes.
    pub(crate) fn with(self, more: u64) -> SubtreeCount {
        SubtreeCount { more, ..self }
    }

    /// Counts the znodes, and waits for the disk if necessary.
    pub(crate) fn take(self) -> Result<SubtreeTotals, Error> {
        let mut count = SubtreeTotals { znodes: self.more, bytes: 0 };
        let mut add = |bytes: usize| {
            count.znodes += 1;
            count.bytes += bytes as u64;
        };
        for record in self.scans.into_iter().flatten() {
            let (key, value) = record?;
            if !self.unsettled.contains_key(&*key) {
                add(Znode::decode(&value)?.data_len());
            }
        }
        self.unsettled.into_values().flatten().for_each(add);
        Ok(count)
    }
}

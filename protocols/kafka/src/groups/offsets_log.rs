//! Orders the committed offsets and the generations of all groups by their last change, like a compacted partition.
//!
//! Each stored record has its position, which is the same on all replicas. Only memory has the recent deletions.

use std::{
    collections::{BTreeMap, VecDeque},
    sync::Arc,
};

use super::records::{CommittedOffset, Generation, ITEM_BYTES, PartitionKey};

/// Memory for the most recent deletions.
const TOMBSTONE_BYTES: usize = 1 << 20;

/// Names an offset of a group, or else its generation.
#[derive(Clone)]
pub(super) struct LogKey {
    pub(super) group: Arc<str>,
    pub(super) partition: Option<PartitionKey>,
}

/// The content of a record. `None` stands for a deletion.
pub(crate) enum LogValue {
    Offset(PartitionKey, Option<CommittedOffset>),
    Generation(Option<Generation>),
}

pub(crate) struct LogRecord {
    pub(crate) position: i64,
    pub(crate) group: Arc<str>,
    pub(crate) value: LogValue,
}

#[derive(Default)]
pub(super) struct OffsetsLog {
    /// Position of the next record.
    pub(super) end: i64,
    keys: BTreeMap<i64, LogKey>,
    /// Positions of the deletions, oldest first, and their memory.
    tombstones: VecDeque<i64>,
    tombstone_bytes: usize,
}

impl OffsetsLog {
    /// Adds a record that was stored before.
    pub(super) fn load(&mut self, position: i64, key: LogKey) {
        self.keys.insert(position, key);
    }

    /// Adds a record, and removes the one that it replaces. Returns its position.
    pub(super) fn append(&mut self, key: LogKey, replaced: Option<i64>) -> i64 {
        replaced.into_iter().for_each(|position| _ = self.keys.remove(&position));
        self.keys.insert(self.end, key);
        self.end += 1;
        self.end - 1
    }

    pub(super) fn append_tombstone(&mut self, key: LogKey, replaced: i64) {
        self.tombstone_bytes += ITEM_BYTES + key.group.len();
        let position = self.append(key, Some(replaced));
        self.tombstones.push_back(position);
        while self.tombstone_bytes > TOMBSTONE_BYTES
            && let Some(oldest) = self.tombstones.pop_front().and_then(|oldest| self.keys.remove(&oldest))
        {
            self.tombstone_bytes -= ITEM_BYTES + oldest.group.len();
        }
    }

    /// Lists the keys from a position on. A key is a deletion unless its record has this position.
    pub(super) fn keys_from(&self, position: i64) -> impl Iterator<Item = (i64, &LogKey)> {
        self.keys.range(position..).map(|(position, key)| (*position, key))
    }
}

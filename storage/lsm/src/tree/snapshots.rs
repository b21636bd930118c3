//! [`SnapshotTracker`] tracks which sequence numbers snapshots and readers use.
//!
//! A reader at a sequence number sees everything that was written up to this number. Compaction must keep the versions
//! that snapshots see. Memtables must keep the versions that any reader sees, even a reader that only looks up a single
//! key. But memtables cannot keep all versions: a key that is written a million times would have a million versions
//! until the flush. So memtables merge the old versions of a key when the key is written.
//!
//! For this purpose, each reader publishes its sequence number in one of several slots for as long as it reads.
//! Publishing takes two writes to a cache line that other threads rarely use.
//!
//! **Why the writer misses no reader.** The writer only merges versions up to the visible sequence number `v`, and
//! treats `v` itself as in use. A reader writes the visible sequence number `s` to its slot, and then checks that `s`
//! is still the visible one. If so, there are two cases. Either the writer reads the slot afterwards and finds `s`. Or
//! the writer read the slot before, when nothing later than `s` was visible. Then `v <= s`, and the reader sees
//! everything that was merged. (All these operations are sequentially consistent, so they have one common order.)

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{
            AtomicU64,
            Ordering::{Relaxed, SeqCst},
        },
    },
};

use runtime::sync::Mutex;

/// Number of slots. There are usually far fewer readers at the same time. A reader that finds no free slot has to take
/// a lock.
const SLOTS: usize = 64;

/// Sequence number of a reader plus one; 0 if the slot is free. Each slot has its own cache line.
#[derive(Debug, Default)]
#[repr(align(64))]
struct ReaderSlot(AtomicU64);

/// Tracks the sequence numbers that snapshots and readers use.
#[derive(Debug)]
pub(crate) struct SnapshotTracker {
    /// Sequence number of the last batch that new readers see.
    visible: AtomicU64,
    slots: [ReaderSlot; SLOTS],
    /// Sequence numbers of snapshots, and of readers that found no free slot. The value is the number of snapshots and
    /// readers that use the sequence number.
    held: Mutex<BTreeMap<u64, usize>>,
}

/// Pins a sequence number until this value is dropped.
#[derive(Debug)]
pub(crate) struct SnapshotPin {
    snapshot_tracker: Arc<SnapshotTracker>,
    sequence: u64,
    /// Slot that contains the sequence number. `None` if the sequence number is in [`SnapshotTracker::held`] instead.
    slot: Option<usize>,
}

impl SnapshotTracker {
    pub(crate) fn new(visible: u64) -> Arc<SnapshotTracker> {
        let slots = std::array::from_fn(|_| ReaderSlot::default());
        Arc::new(SnapshotTracker { visible: AtomicU64::new(visible), slots, held: Mutex::default() })
    }

    /// Returns the sequence number that new readers see.
    pub(crate) fn visible_sequence(&self) -> u64 {
        self.visible.load(SeqCst)
    }

    /// Makes a complete batch visible to new readers. Only the writer calls this function, with ascending sequence
    /// numbers.
    pub(crate) fn publish(&self, sequence: u64) {
        self.visible.store(sequence, SeqCst);
    }

    /// Pins the visible sequence number for a reader.
    pub(crate) fn pin_latest(self: &Arc<Self>) -> SnapshotPin {
        let mut sequence = self.visible_sequence();
        let Some(slot) = self.take_slot(sequence) else { return self.take_snapshot(None) };
        loop {
            let now = self.visible_sequence();
            if now == sequence {
                return SnapshotPin { snapshot_tracker: self.clone(), sequence, slot: Some(slot) };
            }
            sequence = now;
            self.slots[slot].0.store(sequence + 1, SeqCst);
        }
    }

    /// Pins a sequence number for a reader. The caller must hold another pin of the same sequence number.
    pub(crate) fn pin(self: &Arc<Self>, sequence: u64) -> SnapshotPin {
        match self.take_slot(sequence) {
            Some(slot) => SnapshotPin { snapshot_tracker: self.clone(), sequence, slot: Some(slot) },
            None => self.take_snapshot(Some(sequence)),
        }
    }

    /// Pins a sequence number for a snapshot: `sequence`, or the visible one if `sequence` is `None`. Compaction keeps
    /// the versions that the snapshot sees.
    pub(crate) fn take_snapshot(self: &Arc<Self>, sequence: Option<u64>) -> SnapshotPin {
        let mut held = self.held.lock();
        // The visible sequence number is read under the lock. So each call of `snapshot_sequences` either comes later
        // and returns this snapshot, or comes earlier. In the second case, this snapshot sees every batch that was
        // visible at the time of the call.
        let sequence = sequence.unwrap_or_else(|| self.visible_sequence());
        *held.entry(sequence).or_default() += 1;
        drop(held);
        SnapshotPin { snapshot_tracker: self.clone(), sequence, slot: None }
    }

    fn take_slot(&self, sequence: u64) -> Option<usize> {
        let first = runtime::task::thread_number();
        (0..SLOTS)
            .map(|nth| (first + nth) % SLOTS)
            .find(|&slot| self.slots[slot].0.compare_exchange(0, sequence + 1, SeqCst, Relaxed).is_ok())
    }

    /// Returns the sequence numbers of all snapshots, ascending. Compaction keeps the versions at these sequence
    /// numbers.
    pub(crate) fn snapshot_sequences(&self) -> Vec<u64> {
        self.held.lock().keys().copied().collect()
    }

    /// Returns all sequence numbers that readers use or may begin to use, ascending. Memtables keep the versions at
    /// these sequence numbers.
    pub(crate) fn pinned_sequences(&self) -> Vec<u64> {
        // The visible sequence number must be read before the slots (see the top of this file). A reader that is not in
        // a slot yet will use this sequence number or a later one.
        let mut pinned = vec![self.visible_sequence()];
        pinned.extend(self.slots.iter().filter_map(|slot| slot.0.load(SeqCst).checked_sub(1)));
        pinned.extend(self.held.lock().keys());
        pinned.sort_unstable();
        pinned.dedup();
        pinned
    }
}

impl SnapshotPin {
    pub(crate) fn sequence(&self) -> u64 {
        self.sequence
    }
}

impl Clone for SnapshotPin {
    fn clone(&self) -> SnapshotPin {
        self.snapshot_tracker.pin(self.sequence)
    }
}

impl Drop for SnapshotPin {
    fn drop(&mut self) {
        if let Some(slot) = self.slot {
            self.snapshot_tracker.slots[slot].0.store(0, SeqCst);
            return;
        }
        let mut held = self.snapshot_tracker.held.lock();
        if let Some(count) = held.get_mut(&self.sequence) {
            *count -= 1;
            if *count == 0 {
                held.remove(&self.sequence);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_reader_is_tracked_until_it_ends() {
        let snapshot_tracker = SnapshotTracker::new(3);
        let first = snapshot_tracker.pin_latest();
        snapshot_tracker.publish(5);
        // More readers than there are slots.
        let many: Vec<SnapshotPin> = (0..SLOTS + 3).map(|_| snapshot_tracker.pin_latest()).collect();
        let snapshot = snapshot_tracker.take_snapshot(None);
        snapshot_tracker.publish(9);
        assert_eq!((first.sequence(), snapshot.sequence()), (3, 5));
        assert_eq!(snapshot_tracker.pinned_sequences(), [3, 5, 9]);
        assert_eq!(snapshot_tracker.snapshot_sequences(), [5]);
        let again = first.clone();
        drop((first, many));
        assert_eq!(snapshot_tracker.pinned_sequences(), [3, 5, 9]);
        drop((again, snapshot));
        assert_eq!(
            (snapshot_tracker.pinned_sequences(), snapshot_tracker.snapshot_sequences()),
            (vec![9], vec![])
        );
    }
}

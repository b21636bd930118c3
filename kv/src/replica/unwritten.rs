//! Keeps the changed records that the state store may not have written yet.
//!
//! [`replicated_state::Overlay`] does the same, but reads the store itself and copies whole ranges. Here, a
//! reader takes what it needs under a short lock, and reads the store without the lock. So a slow query never
//! delays the next entry.

use std::{collections::BTreeMap, mem, ops::Bound, sync::Arc};

use api::{StateChanges, StateIterator};
use bytes::Bytes;
use core_types::ScanDirection;
use replicated_state::Merge;

/// Number of records from which building a map is quicker than inserting each one.
const MANY_RECORDS: usize = if cfg!(test) { 4 } else { 128 };

/// Records by key. `None` stands for a removed record.
type Batch = BTreeMap<Bytes, Option<Bytes>>;

/// The records that the last two batches of entries have changed.
#[derive(Default)]
pub(crate) struct Unwritten {
    running: Batch,
    finished: Arc<Batch>,
}

impl Unwritten {
    pub(crate) fn set(&mut self, key: Bytes, value: Option<Bytes>) {
        self.running.insert(key, value);
    }

    /// Sets records in their order. Many records are sorted first, which is quick because most of them ascend.
    pub(crate) fn set_all(&mut self, mut records: Vec<(Bytes, Option<Bytes>)>) {
        if records.len() < MANY_RECORDS.max(self.running.len() / 4) {
            return self.running.extend(records);
        }
        records.sort_by(|one, other| one.0.cmp(&other.0));
        records.dedup_by(|later, earlier| {
            let is_same = later.0 == earlier.0;
            if is_same {
                earlier.1 = later.1.take();
            }
            is_same
        });
        self.running.append(&mut Batch::from_iter(records));
    }

    /// Returns the change of a record, if it has one.
    pub(crate) fn get(&self, key: &[u8]) -> Option<&Option<Bytes>> {
        self.running.get(key).or_else(|| self.finished.get(key))
    }

    /// Returns the changes with `from <= key < to`, if there are any. `from` must be less than `to`.
    pub(crate) fn range(&self, direction: ScanDirection, from: &[u8], to: &[u8]) -> Option<UnwrittenRange> {
        let bounds = (Bound::Included(from), Bound::Excluded(to));
        let running: Vec<_> = self.running.range::<[u8], _>(bounds).map(cloned).collect();
        let next = direction.next_of(&mut self.finished.range::<[u8], _>(bounds)).map(cloned);
        (next.is_some() || !running.is_empty()).then(|| UnwrittenRange {
            running,
            finished: self.finished.clone(),
            next,
            from: from.to_vec(),
            to: to.to_vec(),
            direction,
        })
    }

    /// Adds the records of the running batch to `changes`.
    pub(crate) fn write(&self, changes: &mut StateChanges) {
        for (key, value) in &self.running {
            match value {
                Some(value) => changes.put(key, value),
                None => changes.delete(key),
            }
        }
    }

    /// Ends the running batch. Returns the batch before it, so that the caller can free it outside its lock.
    pub(crate) fn finish_batch(&mut self) -> Arc<Batch> {
        mem::replace(&mut self.finished, Arc::new(mem::take(&mut self.running)))
    }

    /// Returns the last finished batch.
    pub(crate) fn finished(&self) -> Arc<Batch> {
        self.finished.clone()
    }

    /// Called when the store has written `batch`.
    pub(crate) fn forget(&mut self, batch: &Arc<Batch>) {
        if Arc::ptr_eq(&self.finished, batch) {
            self.finished = Arc::default();
        }
    }
}

fn cloned((key, value): (&Bytes, &Option<Bytes>)) -> (Bytes, Option<Bytes>) {
    (key.clone(), value.clone())
}

/// The unwritten changes in a range of keys.
pub(crate) struct UnwrittenRange {
    running: Vec<(Bytes, Option<Bytes>)>,
    finished: Arc<Batch>,
    /// Holds the key and the value that the scan takes next from `finished`.
    next: Option<(Bytes, Option<Bytes>)>,
    from: Vec<u8>,
    to: Vec<u8>,
    direction: ScanDirection,
}

impl UnwrittenRange {
    /// Returns the records of `stored` with these changes.
    pub(crate) fn over(self, stored: StateIterator) -> StateIterator {
        let UnwrittenRange { running, finished, next, from, to, direction } = self;
        let finished = std::iter::successors(next, move |(last, _)| {
            let rest = match direction {
                ScanDirection::Forward => (Bound::Excluded(&last[..]), Bound::Excluded(&to[..])),
                ScanDirection::Backward => (Bound::Included(&from[..]), Bound::Excluded(&last[..])),
            };
            direction.next_of(&mut finished.range::<[u8], _>(rest)).map(cloned)
        });
        let changes =
            Merge::in_direction(direction, direction.arrange(running.into_iter()).map(Ok), finished.map(Ok));
        let merged = Merge::in_direction(
            direction,
            changes,
            stored.map(|record| record.map(|(key, value)| (key, Some(value)))),
        );
        Box::new(merged.filter_map(|record| record.map(|(key, value)| Some((key, value?))).transpose()))
    }
}

//! Reuses the memory of batches that a file has taken over.
//!
//! Each batch file frees many megabytes at once. The allocator would return them to the operating system, and the next
//! batches would cause a page fault for each 4 KiB.

use std::{collections::VecDeque, ops::RangeInclusive, sync::Arc};

use bytes::BytesMut;
use runtime::sync::Mutex;

const SLAB_BYTES: usize = 4 << 20;
/// Sizes of the batches that go into slabs. Smaller batches cause few page faults, and larger ones would waste space.
const BATCH_BYTES: RangeInclusive<usize> = 4 << 10..=SLAB_BYTES / 2;

/// Puts the batches of all partitions into large buffers, called slabs. Clones share the slabs.
#[derive(Clone, Default)]
pub(crate) struct BatchArena {
    /// The unused end of each slab. The last slab gets the next batch.
    slabs: Arc<Mutex<VecDeque<BytesMut>>>,
    /// One batch keeps its whole slab in memory, so their number needs a limit.
    max_slabs: usize,
}

impl BatchArena {
    /// Creates an arena that takes at most `max_bytes`. Further batches get memory of their own.
    pub(crate) fn new(max_bytes: usize) -> BatchArena {
        BatchArena { slabs: Arc::default(), max_slabs: max_bytes / SLAB_BYTES }
    }

    pub(crate) fn copy(&self, batch: &[u8]) -> BytesMut {
        let mut copy = self.take(batch.len()).unwrap_or_else(|| BytesMut::with_capacity(batch.len()));
        copy.extend_from_slice(batch);
        copy
    }

    /// Frees the slabs that have no batches.
    pub(crate) fn free_unused(&self) {
        self.slabs.lock().retain_mut(|slab| !slab.try_reclaim(SLAB_BYTES));
    }

    /// Returns an empty part of a slab, with a capacity of `bytes`.
    fn take(&self, bytes: usize) -> Option<BytesMut> {
        if !BATCH_BYTES.contains(&bytes) {
            return None;
        }
        let mut slabs = self.slabs.lock();
        if slabs.back().is_none_or(|slab| slab.capacity() < bytes) {
            let slab = match slabs.iter_mut().position(|slab| slab.try_reclaim(SLAB_BYTES)) {
                Some(unused) => slabs.remove(unused)?,
                None if slabs.len() < self.max_slabs => BytesMut::with_capacity(SLAB_BYTES),
                None => return None,
            };
            slabs.push_back(slab);
        }
        let slab = slabs.back_mut()?;
        let rest = slab.split_off(bytes);
        Some(std::mem::replace(slab, rest))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slab_is_reused_only_after_all_its_batches_are_dropped() {
        let arena = BatchArena::new(2 * SLAB_BYTES);
        let copy = |value: u8| arena.copy(&vec![value; SLAB_BYTES / 2]).freeze();
        let [first, kept, third, fourth, beyond_the_limit] = [1, 2, 3, 4, 5].map(copy);
        let second_slab = third.as_ptr();
        drop((first, third, fourth));
        assert_eq!((copy(6).as_ptr(), arena.slabs.lock().len()), (second_slab, 2));
        arena.free_unused();
        assert_eq!((arena.slabs.lock().len(), kept[0], beyond_the_limit[0]), (1, 2, 5));
    }
}

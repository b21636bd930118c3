//! Reads batches, and counts them in the memory of all connections before the reading thread lets go of them.
//!
//! A read returns at least one whole batch, however few bytes the client has asked for. So its size is unknown before.

use api::{
    BatchSelection, Completion, CompletionFuture, FoundBatches, Logs, Permit, completion, on_completion,
};
use bytes::Bytes;
use core_types::{Error, GroupId, MemoryPool, MemoryReservation};

/// Batches are kept only if this many times their size is free. So large batches leave room for smaller ones.
const FREE_FACTOR: usize = 4;

/// The result of a read, with the reservation for its batches.
pub(crate) struct CountedBatches {
    pub(crate) found: FoundBatches,
    /// `None` if there was no memory for the batches. `found` then lacks them.
    pub(crate) memory: Option<MemoryReservation>,
    /// Size of the batches that were read.
    pub(crate) bytes: usize,
}

impl CountedBatches {
    pub(crate) fn new(mut found: FoundBatches, pool: &MemoryPool) -> CountedBatches {
        let bytes = found.pieces.iter().map(Bytes::len).sum();
        let memory = (bytes == 0 || pool.has_room(FREE_FACTOR * bytes)).then(|| pool.reserve(bytes));
        if memory.is_none() {
            (found.pieces, found.aborted, found.has_more) = Default::default();
        }
        CountedBatches { found, memory, bytes }
    }

    pub(crate) fn read(
        logs: &dyn Logs,
        (permit, group): (Permit, GroupId),
        selection: BatchSelection,
        pool: MemoryPool,
    ) -> impl Future<Output = Result<CountedBatches, Error>> + use<> {
        CountedBatches::count(pool, |completion| logs.read(permit, group, selection, completion))
    }

    /// Counts the result of the read that `begin` starts.
    pub(crate) fn count(
        pool: MemoryPool,
        begin: impl FnOnce(Completion<FoundBatches>),
    ) -> CompletionFuture<CountedBatches> {
        let (completion, counted) = completion();
        let count = move |found: Result<FoundBatches, Error>| {
            completion.complete(found.map(|found| CountedBatches::new(found, &pool)));
        };
        begin(on_completion(count));
        counted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn large_batches_that_are_kept_leave_room_for_small_ones() {
        let pool = MemoryPool::new(1000);
        let read = |bytes| {
            let pieces = vec![vec![0; bytes].into()];
            CountedBatches::new(FoundBatches { pieces, ..Default::default() }, &pool)
        };
        let large = [100; 10].map(read);
        assert_eq!(
            (large.iter().filter(|read| !read.found.pieces.is_empty()).count(), pool.used()),
            (7, 700)
        );
        assert!(read(50).memory.is_some());
    }
}

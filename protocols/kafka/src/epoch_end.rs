//! Finds the offset at which a leader epoch has ended, from the epochs in the batches of a partition.
//!
//! These epochs never decrease, so a binary search needs no stored list of them. It begins near the end of the log,
//! because consumers ask soon after the epoch has changed.

use std::ops::Range;

use record_batch::RecordBatchHeader;

/// Factor by which the distance between two reads grows, until the search has found a batch that is not later.
const STRIDE_FACTOR: i64 = 16;

/// Returns the first offset of the first batch with a later epoch than `epoch`, or the end of `offsets`.
///
/// `batch_from` returns the first batch that ends after an offset, or `None` if the offset was just removed.
pub(crate) async fn find<E, F: Future<Output = Result<Option<RecordBatchHeader>, E>>>(
    epoch: i32,
    offsets: Range<i64>,
    batch_from: impl Fn(i64) -> F,
) -> Result<i64, E> {
    let (mut epoch_end, mut unknown, mut stride) = (offsets.end, offsets, 1_i64);
    while !unknown.is_empty() {
        let offset = (unknown.end - stride).max(unknown.start.midpoint(unknown.end));
        stride = stride.saturating_mul(STRIDE_FACTOR);
        match batch_from(offset).await? {
            // Compaction leaves gaps, so the batch may begin after the offset.
            Some(batch) if batch.leader_epoch > epoch => {
                (epoch_end, unknown.end) = (epoch_end.min(batch.base_offset), offset.min(batch.base_offset));
            }
            batch => unknown.start = batch.map_or(0, |batch| batch.end_offset()).max(offset + 1),
        }
    }
    Ok(epoch_end)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::{
        cell::Cell,
        future::ready,
        pin::pin,
        task::{Context, Poll, Waker},
    };

    use super::*;

    /// Returns the end of an epoch, and the number of reads.
    fn search(
        epoch: i32,
        offsets: Range<i64>,
        batch_from: impl Fn(i64) -> Option<RecordBatchHeader>,
    ) -> (i64, u32) {
        let reads = Cell::new(0);
        let found = pin!(find(epoch, offsets, |offset| {
            reads.set(reads.get() + 1);
            ready(Ok::<_, ()>(batch_from(offset)))
        }));
        let Poll::Ready(end) = found.poll(&mut Context::from_waker(Waker::noop())) else { unreachable!() };
        (end.unwrap(), reads.get())
    }

    fn batch(base_offset: i64, last_offset_delta: i32, leader_epoch: i32) -> RecordBatchHeader {
        RecordBatchHeader { base_offset, last_offset_delta, leader_epoch, ..Default::default() }
    }

    #[test]
    fn an_epoch_ends_at_the_first_later_batch_whichever_batches_were_removed() {
        let all = [batch(0, 2, 0), batch(3, 0, 0), batch(4, 9, 2), batch(14, 0, 9), batch(15, 30, 9)];
        for kept in 0..1 << all.len() {
            let batches = || (0..all.len()).filter(|nth| kept >> nth & 1 == 1).map(|nth| all[nth]);
            let end = batches().next_back().map_or(0, |last| last.end_offset());
            for epoch in 0..10 {
                let later = batches().find(|batch| batch.leader_epoch > epoch);
                let found = search(epoch, 0..end, |offset| batches().find(|it| it.end_offset() > offset));
                assert_eq!(found.0, later.map_or(end, |batch| batch.base_offset), "{kept:b}, {epoch}");
            }
        }
    }

    #[test]
    fn a_long_log_needs_few_reads() {
        const END: i64 = 1 << 40;
        for (first_later, max_reads) in [(END, 1), (END - 100, 12), (END / 3, 52), (0, 52)] {
            let (end, reads) =
                search(0, 0..END, |offset| Some(batch(offset, 0, (offset >= first_later).into())));
            assert!(end == first_later && reads <= max_reads, "{end} after {reads} reads");
        }
        let found = search(0, 0..100, |offset| (offset >= 70).then(|| batch(offset, 0, 1)));
        assert_eq!(found.0, 70, "records were removed during the search");
    }
}

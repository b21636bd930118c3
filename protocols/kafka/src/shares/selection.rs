//! Chooses the records that a member gets among the batches of a partition.

use std::collections::BTreeSet;

use api::FoundBatches;
use bytes::Bytes;
use record_batch::RecordBatchHeader;

use crate::{deliverable::is_deliverable, groups::Window, messages::AcquiredRecords};

/// Says what a response may still get.
pub(crate) struct Room {
    pub(crate) records: usize,
    pub(crate) bytes: usize,
    /// `true` once the response has a record.
    pub(crate) is_used: bool,
}

/// The records that a member gets of one partition, and the batches that contain them.
#[derive(Default)]
pub(crate) struct Selection {
    pub(crate) records: Vec<AcquiredRecords>,
    pub(crate) batches: Vec<Bytes>,
}

impl Room {
    pub(crate) fn is_full(&self) -> bool {
        self.records == 0 || (self.bytes == 0 && self.is_used)
    }

    /// Counts a record if it fits. A last delivery needs a response of its own. Otherwise, a record that crashes its
    /// consumers would use up the deliveries of its neighbours too.
    fn take_record(&mut self, is_last_delivery: bool) -> bool {
        let fits = self.records > 0 && !(is_last_delivery && self.is_used);
        self.records = if fits && !is_last_delivery { self.records - 1 } else { 0 };
        self.is_used |= fits;
        fits
    }
}

impl Selection {
    /// Chooses free records among the batches that were read from `first` on. Finishes the offsets that have nothing to
    /// deliver: gaps, markers, and aborted records.
    pub(crate) fn new(
        (window, delivery_limit): (&mut Window, u8),
        (first, found): (i64, FoundBatches),
        room: &mut Room,
        is_free: impl Fn(i64) -> bool,
    ) -> Selection {
        let (mut selection, mut next, mut aborted) =
            (Selection::default(), first, BTreeSet::from_iter(found.aborted));
        for (header, batch) in found.pieces.into_iter().flat_map(RecordBatchHeader::split) {
            window.finish(next..header.base_offset);
            next = header.end_offset();
            if !is_deliverable(&header, &mut aborted) {
                window.finish(header.base_offset..next);
                continue;
            }
            let free = (header.base_offset.max(first)..next.min(window.offsets().end))
                .filter(|offset| is_free(*offset));
            let available = free.filter_map(|offset| Some((offset, window.failures(offset)? + 1)));
            let taken = Vec::from_iter(
                available.take_while(|(_, delivery)| room.take_record(*delivery >= delivery_limit)),
            );
            if !taken.is_empty() {
                room.bytes = room.bytes.saturating_sub(batch.len());
                selection.batches.push(batch);
            }
            taken.into_iter().for_each(|(offset, delivery)| selection.add(offset, delivery.into()));
            if room.is_full() || next >= window.offsets().end {
                break;
            }
        }
        selection
    }

    fn add(&mut self, offset: i64, delivery_count: i16) {
        match self.records.last_mut() {
            Some(last) if (last.last_offset + 1, last.delivery_count) == (offset, delivery_count) => {
                last.last_offset = offset
            }
            _ => self.records.push(AcquiredRecords {
                first_offset: offset,
                last_offset: offset,
                delivery_count,
            }),
        }
    }
}

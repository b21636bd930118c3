//! Tracks the transactions of one partition: which are open, and which were aborted.
//!
//! A partition accepts the batches of a transaction only while its coordinator has opened it here. So a late batch cannot
//! begin a transaction that nobody will end.

use std::collections::{BTreeMap, BTreeSet};

use api::{AppendOutcome, ProducerState, TransactionStep};
use core_types::{DecodeError, Decoder, Encoder};
use record_batch::RecordBatchHeader;

use crate::producers::{MAX_PRODUCERS, PRODUCER_EXPIRY_MS};

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Transactions {
    /// The last transaction of each producer.
    latest: BTreeMap<i64, Transaction>,
    /// First offsets of the open transactions that have batches.
    open_offsets: BTreeSet<i64>,
    /// Ordered by the offsets of their markers.
    aborted: Vec<Aborted>,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct Transaction {
    producer_epoch: i16,
    number: u64,
    is_open: bool,
    /// Offset of the first batch, while the transaction is open.
    first_offset: Option<i64>,
    /// Time of the last step, in milliseconds since 1970.
    stepped_ms: u64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct Aborted {
    producer_id: i64,
    first_offset: i64,
    marker_offset: i64,
    /// First offset of the oldest transaction that was open before the marker. Later ones began there at the earliest.
    oldest_open: i64,
}

/// The offsets of aborted transactions: that of each marker, by the producer and the first offset.
pub(crate) struct AbortedRanges(BTreeMap<(i64, i64), i64>);

impl AbortedRanges {
    /// Returns whether a batch belongs to one of the transactions.
    pub(crate) fn contains(&self, header: &RecordBatchHeader) -> bool {
        let mut earlier =
            self.0.range((header.producer_id, i64::MIN)..=(header.producer_id, header.base_offset));
        header.attributes & RecordBatchHeader::TRANSACTIONAL != 0
            && earlier.next_back().is_some_and(|(_, marker_offset)| header.base_offset < *marker_offset)
    }
}

impl Transactions {
    /// Returns the outcome for a batch that must not be appended.
    pub(crate) fn check(&self, header: &RecordBatchHeader) -> Option<AppendOutcome> {
        let is_transactional = header.attributes & RecordBatchHeader::TRANSACTIONAL != 0;
        match self.latest.get(&header.producer_id) {
            Some(latest) if header.producer_epoch < latest.producer_epoch => Some(AppendOutcome::OldEpoch),
            Some(latest) if latest.is_open && header.producer_epoch == latest.producer_epoch => {
                (!is_transactional).then_some(AppendOutcome::NotInTransaction)
            }
            _ => is_transactional.then_some(AppendOutcome::NotInTransaction),
        }
    }

    /// Remembers a batch that has passed [`Transactions::check`], and was appended at `offset`.
    pub(crate) fn record(&mut self, header: &RecordBatchHeader, offset: i64) {
        if header.attributes & RecordBatchHeader::TRANSACTIONAL != 0
            && let Some(open) = self.latest.get_mut(&header.producer_id)
        {
            debug_assert!(open.is_open, "a batch joins only a transaction that its coordinator has opened");
            self.open_offsets.insert(*open.first_offset.get_or_insert(offset));
        }
    }

    /// Takes a step. Returns `false` if it is repeated or outdated. Otherwise, its marker must get the offset `next`.
    pub(crate) fn step(&mut self, step: &TransactionStep, next: i64, time_ms: u64) -> bool {
        let TransactionStep { producer_id, producer_epoch, number, .. } = *step;
        let before = self.latest.get(&producer_id).copied();
        let is_open = step.end.is_none();
        if before.is_some_and(|before| (number, !is_open) <= (before.number, !before.is_open)) {
            return false;
        }
        let mut first_offset = before.and_then(|before| before.first_offset);
        if let Some(end) = &step.end
            && let Some(first_offset) = first_offset.take()
        {
            debug_assert!(
                self.open_offsets.contains(&first_offset),
                "an open transaction holds the stable offset back"
            );
            debug_assert!(
                self.aborted.last().is_none_or(|last| last.marker_offset < next),
                "markers have rising offsets"
            );
            let aborted = Aborted {
                producer_id,
                first_offset,
                marker_offset: next,
                oldest_open: self.stable_end(next),
            };
            self.aborted.extend((!end.is_committed).then_some(aborted));
            self.open_offsets.remove(&first_offset);
        }
        if before.is_none() {
            self.forget_idle(time_ms);
        }
        self.latest.insert(
            producer_id,
            Transaction { producer_epoch, number, is_open, first_offset, stepped_ms: time_ms },
        );
        true
    }

    fn forget_idle(&mut self, now_ms: u64) {
        self.latest
            .retain(|_, known| known.is_open || now_ms.saturating_sub(known.stepped_ms) < PRODUCER_EXPIRY_MS);
        let ended =
            self.latest.iter().filter(|(_, known)| !known.is_open && self.latest.len() >= MAX_PRODUCERS);
        if let Some((&idlest, _)) = ended.min_by_key(|(_, known)| known.stepped_ms) {
            self.latest.remove(&idlest);
        }
    }

    /// Adds what is known of a producer's last transaction.
    pub(crate) fn complete(&self, producer: ProducerState) -> ProducerState {
        let Some(latest) = self.latest.get(&producer.id) else { return producer };
        ProducerState {
            epoch: producer.epoch.max(latest.producer_epoch),
            last_sequence: if latest.producer_epoch > producer.epoch { -1 } else { producer.last_sequence },
            transaction_start: latest.first_offset,
            ..producer
        }
    }

    /// Returns the first offset of the oldest open transaction, or `next` if there is none.
    pub(crate) fn stable_end(&self, next: i64) -> i64 {
        self.open_offsets.first().copied().unwrap_or(next)
    }

    /// Returns the producer and the first offset of each aborted transaction that overlaps `first..end`.
    pub(crate) fn aborted_within(&self, first: i64, end: i64) -> Vec<(i64, i64)> {
        let later = &self.aborted[self.aborted.partition_point(|aborted| aborted.marker_offset < first)..];
        let near = later.iter().take_while(|aborted| aborted.oldest_open < end);
        near.filter(|aborted| aborted.first_offset < end)
            .map(|aborted| (aborted.producer_id, aborted.first_offset))
            .collect()
    }

    pub(crate) fn aborted_ranges(&self) -> AbortedRanges {
        let ranges = self
            .aborted
            .iter()
            .map(|aborted| ((aborted.producer_id, aborted.first_offset), aborted.marker_offset));
        AbortedRanges(ranges.collect())
    }

    /// Forgets the aborted transactions that have ended before `offset`.
    pub(crate) fn trim(&mut self, offset: i64) {
        self.aborted.drain(..self.aborted.partition_point(|aborted| aborted.marker_offset < offset));
    }

    /// Forgets the open transactions, because their markers may be lost. Their batches then count as committed.
    pub(crate) fn forget_open(&mut self) {
        self.latest.retain(|_, known| !known.is_open);
        self.open_offsets.clear();
    }

    pub(crate) fn encode(&self, out: &mut Encoder) {
        out.varint(self.latest.len() as u64);
        for (id, known) in &self.latest {
            out.i64(*id);
            out.u32(known.producer_epoch as u32);
            [known.number, known.is_open.into(), known.stepped_ms]
                .into_iter()
                .for_each(|number| out.varint(number));
            out.option(known.first_offset.as_ref(), |out, offset| out.i64(*offset));
        }
        out.list(&self.aborted, |out, aborted| {
            let Aborted { producer_id, first_offset, marker_offset, oldest_open } = *aborted;
            [producer_id, first_offset, marker_offset, oldest_open]
                .into_iter()
                .for_each(|number| out.i64(number));
        });
    }

    pub(crate) fn decode(reader: &mut Decoder<'_>) -> Result<Transactions, DecodeError> {
        let latest = reader.list("transactions", |reader| {
            let id = reader.i64("producer id")?;
            let producer_epoch = reader.u32("producer epoch")? as i16;
            let number = reader.varint("transaction")?;
            let is_open = reader.varint("open")? != 0;
            let stepped_ms = reader.varint("time")?;
            let first_offset = reader.option("offset", |reader| reader.i64("offset"))?;
            Ok((id, Transaction { producer_epoch, number, is_open, first_offset, stepped_ms }))
        })?;
        let aborted = reader.list("aborted transactions", |reader| {
            let producer_id = reader.i64("producer id")?;
            let first_offset = reader.i64("offset")?;
            Ok(Aborted {
                producer_id,
                first_offset,
                marker_offset: reader.i64("offset")?,
                oldest_open: reader.i64("offset")?,
            })
        })?;
        let open_offsets = latest.iter().filter_map(|(_, known)| known.first_offset).collect();
        Ok(Transactions { latest: latest.into_iter().collect(), open_offsets, aborted })
    }
}

#[cfg(test)]
mod tests {
    use api::TransactionEnd;

    use super::*;

    fn step(producer_id: i64, number: u64, is_committed: Option<bool>) -> TransactionStep {
        let end =
            is_committed.map(|is_committed| TransactionEnd { is_committed, marker: Default::default() });
        TransactionStep { producer_id, producer_epoch: 3, number, end }
    }

    fn header(producer_id: i64, producer_epoch: i16) -> RecordBatchHeader {
        let attributes = RecordBatchHeader::TRANSACTIONAL;
        RecordBatchHeader { producer_id, producer_epoch, attributes, ..Default::default() }
    }

    #[test]
    fn late_steps_and_batches_do_not_open_a_transaction_again() {
        let mut transactions = Transactions::default();
        assert_eq!(transactions.check(&header(1, 3)), Some(AppendOutcome::NotInTransaction));
        assert!(transactions.step(&step(1, 5, None), 0, 0) && !transactions.step(&step(1, 5, None), 0, 0));
        assert_eq!(transactions.check(&header(1, 3)), None);
        assert_eq!(transactions.check(&header(1, 2)), Some(AppendOutcome::OldEpoch));
        assert!(transactions.step(&step(1, 5, Some(true)), 0, 0));
        for late in [step(1, 5, None), step(1, 5, Some(true)), step(1, 4, Some(false))] {
            assert!(!transactions.step(&late, 1, 0));
        }
        assert_eq!(transactions.check(&header(1, 3)), Some(AppendOutcome::NotInTransaction));
    }

    #[test]
    fn the_oldest_open_transaction_limits_readers_and_aborted_ones_are_found() {
        let mut transactions = Transactions::default();
        for (producer, offset) in [(1, 10), (2, 20), (3, 30), (1, 35)] {
            transactions.step(&step(producer, 1, None), offset, 0);
            transactions.record(&header(producer, 3), offset);
        }
        transactions.step(&step(3, 1, Some(false)), 40, 0);
        assert_eq!(transactions.stable_end(41), 10);
        transactions.step(&step(1, 1, Some(false)), 50, 0);
        let mut out = Encoder::new();
        transactions.encode(&mut out);
        assert_eq!(Transactions::decode(&mut Decoder::new(&out.into_vec())).as_ref(), Ok(&transactions));
        assert_eq!((transactions.stable_end(51), transactions.aborted_within(0, 20)), (20, vec![(1, 10)]));
        transactions.step(&step(2, 1, Some(true)), 60, 0);
        assert_eq!(
            (transactions.stable_end(61), transactions.aborted_within(25, 61)),
            (61, vec![(3, 30), (1, 10)])
        );
        transactions.trim(41);
        assert_eq!(
            (transactions.aborted_within(0, 61), transactions.aborted_within(51, 61)),
            (vec![(1, 10)], vec![])
        );
    }
}

//! Recognizes the repeated and the missing batches of idempotent producers.
//!
//! A producer numbers its records for each partition. It has at most five batches in flight, and sends them again if
//! their answers are lost. The rules are those of Kafka.

use std::collections::{BTreeMap, BTreeSet};

use api::{AppendOutcome, ProducerState};
use core_types::{DecodeError, Decoder, Encoder};
use record_batch::RecordBatchHeader;

/// Number of batches that are remembered for each producer.
const REMEMBERED_BATCHES: usize = 5;
/// Time after which an idle producer is forgotten, in milliseconds: one day.
pub(crate) const PRODUCER_EXPIRY_MS: u64 = 86_400_000;
/// Maximum number of producers of a partition. A further one replaces the producer that was idle longest.
pub(crate) const MAX_PRODUCERS: usize = 5000;
/// Time for which a producer may repeat a batch, in milliseconds. It is the default of Kafka's `delivery.timeout.ms`.
const REPEAT_MS: u64 = 120_000;
/// Maximum number of producers that may still repeat a batch. It leaves room for those whose entries are not applied yet.
const MAX_ACTIVE_PRODUCERS: usize = MAX_PRODUCERS - 500;

/// The last batches of the producers of one partition.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Producers {
    by_id: BTreeMap<i64, Producer>,
    /// The time of each producer's last batch, and its id. So a batch of a new producer needs no search of all others.
    by_time: BTreeSet<(u64, i64)>,
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
struct Producer {
    epoch: i16,
    appended_ms: u64,
    /// Oldest first.
    batches: Vec<StoredBatch>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
struct StoredBatch {
    first_sequence: i32,
    next_sequence: i32,
    offset: i64,
}

/// Returns the sequence number after those of a batch. After the highest positive number comes 0.
fn next_sequence(header: &RecordBatchHeader) -> i32 {
    header.base_sequence.wrapping_add(header.last_offset_delta).wrapping_add(1) & i32::MAX
}

impl Producers {
    /// Returns the outcome for a batch that must not be appended. See [`api::NewBatch::follows_first`].
    pub(crate) fn check(&self, header: &RecordBatchHeader, follows_first: bool) -> Option<AppendOutcome> {
        // An unknown producer may begin with any number, because it may have been forgotten.
        let Some(producer) = self.by_id.get(&header.producer_id) else {
            return follows_first.then_some(AppendOutcome::OutOfSequence);
        };
        if header.producer_epoch < producer.epoch {
            return Some(AppendOutcome::OldEpoch);
        }
        let batches = if header.producer_epoch == producer.epoch { &producer.batches[..] } else { &[] };
        let sequences = (header.base_sequence, next_sequence(header));
        if let Some(first_copy) =
            batches.iter().find(|batch| (batch.first_sequence, batch.next_sequence) == sequences)
        {
            return Some(AppendOutcome::Stored(first_copy.offset));
        }
        let expected = batches.last().map_or(0, |last| last.next_sequence);
        (header.base_sequence != expected).then_some(AppendOutcome::OutOfSequence)
    }

    /// Returns `false` for a new producer that could replace an active one, whose repeated batch would be stored twice.
    pub(crate) fn has_room_for(&self, producer_id: i64, now_ms: u64) -> bool {
        if self.by_id.len() < MAX_ACTIVE_PRODUCERS || producer_id < 0 || self.by_id.contains_key(&producer_id)
        {
            return true;
        }
        let idlest = self.by_time.iter().nth(self.by_id.len() - MAX_ACTIVE_PRODUCERS);
        idlest.is_none_or(|(appended_ms, _)| now_ms.abs_diff(*appended_ms) >= REPEAT_MS)
    }

    /// Remembers a batch that was appended at `offset`.
    pub(crate) fn record(&mut self, header: &RecordBatchHeader, offset: i64, time_ms: u64) {
        if header.producer_id < 0 {
            return;
        }
        debug_assert!(
            self.check(header, false).is_none(),
            "a batch is stored once, in the order of its producer"
        );
        if !self.by_id.contains_key(&header.producer_id) {
            self.forget_idle(time_ms);
        }
        let producer = self.by_id.entry(header.producer_id).or_default();
        self.by_time.remove(&(producer.appended_ms, header.producer_id));
        self.by_time.insert((time_ms, header.producer_id));
        if producer.epoch != header.producer_epoch {
            producer.batches.clear();
        }
        if producer.batches.len() == REMEMBERED_BATCHES {
            producer.batches.remove(0);
        }
        let first_sequence = header.base_sequence;
        let next_sequence = next_sequence(header);
        producer.batches.push(StoredBatch { first_sequence, next_sequence, offset });
        (producer.epoch, producer.appended_ms) = (header.producer_epoch, time_ms);
        debug_assert_eq!(self.by_id.len(), self.by_time.len(), "each producer can expire");
    }

    /// Lists the producers, without their transactions.
    pub(crate) fn describe(&self) -> impl Iterator<Item = ProducerState> {
        self.by_id.iter().map(|(id, producer)| ProducerState {
            id: *id,
            epoch: producer.epoch,
            last_sequence: producer
                .batches
                .last()
                .map_or(-1, |last| last.next_sequence.wrapping_sub(1) & i32::MAX),
            appended_ms: producer.appended_ms,
            transaction_start: None,
        })
    }

    fn forget_idle(&mut self, now_ms: u64) {
        while let Some(&(appended_ms, idlest)) = self.by_time.first()
            && (now_ms.saturating_sub(appended_ms) >= PRODUCER_EXPIRY_MS || self.by_id.len() >= MAX_PRODUCERS)
        {
            self.by_time.pop_first();
            self.by_id.remove(&idlest);
        }
    }

    pub(crate) fn encode(&self, out: &mut Encoder) {
        out.varint(self.by_id.len() as u64);
        for (id, producer) in &self.by_id {
            out.i64(*id);
            out.u32(producer.epoch as u32);
            out.varint(producer.appended_ms);
            out.list(&producer.batches, |out, batch| {
                out.u32(batch.first_sequence as u32);
                out.u32(batch.next_sequence as u32);
                out.i64(batch.offset);
            });
        }
    }

    pub(crate) fn decode(reader: &mut Decoder<'_>) -> Result<Producers, DecodeError> {
        let producers = reader.list("producers", |reader| {
            let id = reader.i64("producer id")?;
            let epoch = reader.u32("producer epoch")? as i16;
            let appended_ms = reader.varint("time")?;
            let batches = reader.list("batches", |reader| {
                let first_sequence = reader.u32("sequence")? as i32;
                let next_sequence = reader.u32("sequence")? as i32;
                Ok(StoredBatch { first_sequence, next_sequence, offset: reader.i64("offset")? })
            })?;
            Ok((id, Producer { epoch, appended_ms, batches }))
        })?;
        let by_time = producers.iter().map(|(id, producer)| (producer.appended_ms, *id)).collect();
        Ok(Producers { by_id: producers.into_iter().collect(), by_time })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the header of a batch with two records.
    fn header(producer_id: i64, producer_epoch: i16, base_sequence: i32) -> RecordBatchHeader {
        RecordBatchHeader {
            producer_id,
            producer_epoch,
            base_sequence,
            last_offset_delta: 1,
            ..Default::default()
        }
    }

    #[test]
    fn the_last_five_batches_are_recognized() {
        let mut producers = Producers::default();
        for sequence in (0..12).step_by(2) {
            assert_eq!(producers.check(&header(1, 3, sequence), false), None);
            producers.record(&header(1, 3, sequence), 100 + i64::from(sequence), 0);
        }
        let mut out = Encoder::new();
        producers.encode(&mut out);
        assert_eq!(Producers::decode(&mut Decoder::new(&out.into_vec())).as_ref(), Ok(&producers));
        let check = |epoch, sequence| producers.check(&header(1, epoch, sequence), false);
        assert_eq!(check(3, 2), Some(AppendOutcome::Stored(102)));
        for (epoch, sequence) in [(3, 0), (3, 11), (3, 13), (4, 12), (4, 2)] {
            assert_eq!(check(epoch, sequence), Some(AppendOutcome::OutOfSequence), "{epoch} {sequence}");
        }
        assert_eq!((check(2, 12), check(4, 0)), (Some(AppendOutcome::OldEpoch), None));
    }

    #[test]
    fn a_new_producer_waits_until_another_one_cannot_repeat_its_batch() {
        let mut producers = Producers::default();
        for id in 0..MAX_ACTIVE_PRODUCERS as i64 {
            assert!(producers.has_room_for(id, id as u64));
            producers.record(&header(id, 0, 0), 0, id as u64);
        }
        assert_eq!([-1, 7, 9_999].map(|id| producers.has_room_for(id, REPEAT_MS - 1)), [true, true, false]);
        assert!(producers.has_room_for(9_999, REPEAT_MS));
    }

    #[test]
    fn sequences_wrap_around_and_idle_producers_are_forgotten() {
        let mut producers = Producers::default();
        producers.record(&header(1, 0, i32::MAX), 0, 0);
        assert_eq!(producers.check(&header(1, 0, 1), false), None);
        producers.record(&header(2, 0, 0), 2, PRODUCER_EXPIRY_MS);
        assert_eq!(producers.check(&header(1, 0, 77), false), None);
        assert_eq!(producers.check(&header(1, 0, 77), true), Some(AppendOutcome::OutOfSequence));
        for id in 0..MAX_PRODUCERS as i64 {
            producers.record(&header(10 + id, 0, 0), 4, PRODUCER_EXPIRY_MS + 1);
        }
        assert!(producers.by_id.len() == MAX_PRODUCERS && !producers.by_id.contains_key(&2));
    }
}

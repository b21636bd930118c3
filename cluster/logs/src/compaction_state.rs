//! Tracks how far a partition may be compacted, and how far one replica has come.
//!
//! ```text
//! 0 ........ purged ............... confirmed ............... target ........ end
//!  no tombstones   all replicas have        replicas are              dirty
//!  or markers      compacted these records  compacting these
//! ```
//! A tombstone or a marker is removed only when no replica has the records that it cancels. Otherwise a replica could
//! fetch such a record, but not its tombstone.

use api::CompactionPolicy;
use core_types::{DecodeError, Decoder, Encoder};
use runtime::ExpiryTime;

use crate::run::Run;

/// The replicated state of compaction. The offsets only rise.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct CompactionState {
    /// The replicas are to compact the records before this offset.
    pub(crate) target: i64,
    /// All replicas had compacted the records before this offset at `confirmed_ms`, in milliseconds since 1970.
    pub(crate) confirmed: i64,
    confirmed_ms: u64,
    /// The replicas are to remove the tombstones and the markers before this offset.
    pub(crate) purged: i64,
}

/// How far one replica has come.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct CompactionProgress {
    /// Before this offset, the replica has no aborted batches, and only the last record of each key.
    pub(crate) compacted: i64,
    /// Before this offset, the replica has no tombstones and no markers.
    pub(crate) purged: i64,
}

impl CompactionState {
    /// Returns the progress that each replica should reach.
    pub(crate) fn goal(self) -> CompactionProgress {
        CompactionProgress { compacted: self.target, purged: self.purged }
    }

    /// Returns the next state. All replicas have compacted the records before `compacted`.
    pub(crate) fn next(
        mut self,
        target: i64,
        compacted: i64,
        tombstone_ms: u64,
        now_ms: u64,
    ) -> CompactionState {
        self.target = self.target.max(target);
        if now_ms.saturating_sub(self.confirmed_ms) >= tombstone_ms {
            self.purged = self.confirmed;
        }
        // Only one time is remembered, so later tombstones wait until the earlier ones are purged.
        if self.purged == self.confirmed && compacted > self.confirmed {
            (self.confirmed, self.confirmed_ms) = (compacted, now_ms);
        }
        self
    }

    /// Takes over the higher offsets of a state that a leader has proposed.
    pub(crate) fn merge(&mut self, other: CompactionState) {
        (self.target, self.purged) = (self.target.max(other.target), self.purged.max(other.purged));
        (self.confirmed, self.confirmed_ms) =
            (self.confirmed, self.confirmed_ms).max((other.confirmed, other.confirmed_ms));
    }

    pub(crate) fn encode(self, out: &mut Encoder) {
        let numbers = [self.target as u64, self.confirmed as u64, self.confirmed_ms, self.purged as u64];
        numbers.into_iter().for_each(|number| out.varint(number));
    }

    pub(crate) fn decode(reader: &mut Decoder<'_>) -> Result<CompactionState, DecodeError> {
        let target = take_offset(reader)?;
        let confirmed = take_offset(reader)?;
        Ok(CompactionState {
            target,
            confirmed,
            confirmed_ms: reader.varint("time")?,
            purged: take_offset(reader)?,
        })
    }
}

impl CompactionProgress {
    pub(crate) fn encode(self, out: &mut Encoder) {
        [self.compacted, self.purged].into_iter().for_each(|offset| out.varint(offset as u64));
    }

    pub(crate) fn decode(reader: &mut Decoder<'_>) -> Result<CompactionProgress, DecodeError> {
        Ok(CompactionProgress { compacted: take_offset(reader)?, purged: take_offset(reader)? })
    }
}

fn take_offset(reader: &mut Decoder<'_>) -> Result<i64, DecodeError> {
    reader.varint("offset")?.try_into().map_err(|_| DecodeError("offset"))
}

/// Returns the end of the runs that should be compacted now, if `policy` asks for that.
pub(crate) fn due_end<'a>(
    dirty: impl Iterator<Item = &'a Run>,
    clean_bytes: u64,
    policy: &CompactionPolicy,
    now: ExpiryTime,
) -> Option<i64> {
    let age_ms = |run: &Run| now.millis().saturating_sub(run.appended_ms);
    let mut old = dirty.take_while(|run| age_ms(run) >= policy.min_lag_ms).peekable();
    let oldest_ms = age_ms(old.peek()?);
    let (bytes, end) = old.fold((0, 0), |(bytes, _), run| (bytes + run.bytes as u64, run.end_offset));
    let is_worthwhile = bytes as f64 >= policy.min_dirty_ratio * (bytes + clean_bytes) as f64
        && (bytes >= policy.min_dirty_bytes || oldest_ms >= policy.min_dirty_ms);
    (is_worthwhile || oldest_ms >= policy.max_lag_ms).then_some(end)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::run::Place;

    #[test]
    fn tombstones_stay_for_their_time_after_all_replicas_have_compacted() {
        let mut state = CompactionState::default();
        let mut step = |target, compacted, now_ms| {
            state.merge(state.next(target, compacted, 100, now_ms));
            (state.target, state.confirmed, state.purged)
        };
        assert_eq!([step(10, 0, 1000), step(0, 0, 2000)], [(10, 0, 0); 2]);
        assert_eq!([step(20, 10, 3000), step(0, 20, 3099)], [(20, 10, 0); 2]);
        assert_eq!([step(0, 20, 3100), step(0, 0, 3200)], [(20, 20, 10), (20, 20, 20)]);
    }

    #[test]
    fn enough_dirty_bytes_or_old_ones_cause_a_compaction() {
        let runs = [1, 2, 3].map(|nth| Run {
            first_offset: nth - 1,
            end_offset: nth,
            max_timestamp: 0,
            appended_ms: 100 * nth as u64,
            bytes: 10,
            place: Place::Memory(Default::default()),
        });
        let policy = CompactionPolicy {
            min_lag_ms: 50,
            max_lag_ms: 5000,
            min_dirty_ratio: 0.5,
            min_dirty_bytes: 20,
            min_dirty_ms: 1000,
            tombstone_ms: 0,
        };
        let due = |count, clean_bytes, now_ms: u64| {
            due_end(
                runs[..count].iter(),
                clean_bytes,
                &policy,
                runtime::Clock::simulated(1000 * now_ms).expiry(),
            )
        };
        assert_eq!([due(3, 0, 249), due(3, 20, 250), due(3, 21, 250)], [None, Some(2), None]);
        assert_eq!([due(1, 0, 1099), due(1, 0, 1100)], [None, Some(1)]);
        assert_eq!([due(1, 99, 5099), due(1, 99, 5100)], [None, Some(1)]);
    }
}

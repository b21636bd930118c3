//! Metadata of the log, stored in control batches: trim points and removed segments.
//!
//! Each control batch contains all metadata, and every segment begins with a control batch. Recovery therefore needs
//! only the last control batch, and older ones disappear with their segments.
//!
//! ```text
//! body = count varint | (from varint | to varint | before u64)...    dropped segments
//!      | count varint | (stream varint | up to varint)...            trim points
//! ```

use std::collections::BTreeMap;

use core_types::{DecodeError, Decoder, Encoder, Lsn, StreamId};

/// Metadata of the log: trim points and removed segments.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct ControlState {
    /// Segments that were removed on purpose, as ranges by the id of their first segment. Adjacent ranges are merged,
    /// so there are never more ranges than existing segments. A missing segment that is not listed here was lost.
    dropped: BTreeMap<u64, DroppedSegments>,
    /// Trim points: all records of a stream up to this LSN are obsolete. A trim point is kept as long as some segment
    /// still contains such an obsolete record. Without the trim point, recovery would return this record, even if later
    /// records of the stream were already removed.
    pub(crate) trims: BTreeMap<StreamId, Lsn>,
}

/// A range of segments that were removed on purpose.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct DroppedSegments {
    /// Id of the last segment.
    pub(crate) to: u64,
    /// Checksum of the last batch before the range. The checksum is stored here, because the segment whose header
    /// contained the checksum has been removed.
    pub(crate) before: u64,
}

impl ControlState {
    /// Returns the range that contains `segment`, with the id of its first segment.
    pub(crate) fn dropped(&self, segment: u64) -> Option<(u64, DroppedSegments)> {
        let (&from, &range) = self.dropped.range(..=segment).next_back()?;
        (segment <= range.to).then_some((from, range))
    }

    /// Records that `segment` was removed. `before` is the checksum of the last batch before this segment.
    pub(crate) fn drop_segment(&mut self, segment: u64, before: u64) {
        let mut from = segment;
        let mut range = DroppedSegments { to: segment, before };
        if let Some(next) = self.dropped.remove(&(segment + 1)) {
            range.to = next.to;
        }
        let previous = segment.checked_sub(1).and_then(|previous| self.dropped(previous));
        if let Some((start, earlier)) = previous {
            (from, range.before) = (start, earlier.before);
        }
        self.dropped.insert(from, range);
    }

    pub(crate) fn encode(&self) -> Vec<u8> {
        let mut out = Encoder::new();
        out.varint(self.dropped.len() as u64);
        for (from, range) in &self.dropped {
            out.varint(*from);
            out.varint(range.to);
            out.u64(range.before);
        }
        out.varint(self.trims.len() as u64);
        for (stream, up_to) in &self.trims {
            out.varint(stream.0);
            out.varint(up_to.0);
        }
        out.into_vec()
    }

    pub(crate) fn decode(body: &[u8]) -> Result<ControlState, DecodeError> {
        let mut reader = Decoder::new(body);
        let mut control = ControlState::default();
        for _ in 0..reader.count("dropped segments")? {
            let from = reader.varint("dropped segment")?;
            let to = reader.varint("dropped segment")?;
            if to < from {
                return Err(DecodeError("dropped segment"));
            }
            control.dropped.insert(from, DroppedSegments { to, before: reader.u64("dropped segment")? });
        }
        for _ in 0..reader.count("trim points")? {
            let stream = StreamId(reader.varint("trim point")?);
            control.trims.insert(stream, Lsn(reader.varint("trim point")?));
        }
        reader.end("control batch")?;
        Ok(control)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use proptest::prelude::*;

    use super::*;

    proptest! {
        #[test]
        fn dropped_segments_merge_in_any_order(mut ids in proptest::collection::vec(1u64..40, 0..40)) {
            ids.sort_unstable();
            ids.dedup();
            let sorted = ids.iter().fold(ControlState::default(), |mut control, &id| {
                control.drop_segment(id, id * 100);
                control
            });
            let control = ids.iter().rev().fold(ControlState::default(), |mut control, &id| {
                control.drop_segment(id, id * 100);
                control
            });
            prop_assert_eq!(&sorted, &control);
            for id in 0..42 {
                let range = control.dropped(id);
                prop_assert_eq!(range.is_some(), ids.contains(&id));
                if let Some((from, range)) = range {
                    prop_assert!(from <= id && id <= range.to);
                    prop_assert!(!ids.contains(&(from - 1)) && !ids.contains(&(range.to + 1)));
                    prop_assert_eq!(range.before, from * 100);
                }
            }
        }

        #[test]
        fn control_state_round_trips(
            ids in proptest::collection::btree_set(1u64..1000, 0..40),
            trims in proptest::collection::btree_map(any::<u64>(), any::<u64>(), 0..40),
        ) {
            let mut control = ControlState::default();
            for id in ids {
                control.drop_segment(id, id.wrapping_mul(0x9e37_79b9_7f4a_7c15));
            }
            control.trims = trims.into_iter().map(|(s, p)| (StreamId(s), Lsn(p))).collect();
            prop_assert_eq!(ControlState::decode(&control.encode()), Ok(control));
        }

        #[test]
        fn arbitrary_bytes_never_panic(bytes: Vec<u8>) {
            let _ = ControlState::decode(&bytes);
        }
    }

    #[test]
    fn the_encoding_is_stable() {
        let mut control = ControlState::default();
        control.drop_segment(1, 0);
        control.drop_segment(2, 9);
        control.drop_segment(200, 0x0102_0304_0506_0708);
        control.trims.insert(StreamId(5), Lsn(300));
        let bytes = [2, 1, 2, 0, 0, 0, 0, 0, 0, 0, 0, 200, 1, 200, 1, 8, 7, 6, 5, 4, 3, 2, 1, 1, 5, 172, 2];
        assert_eq!(control.encode(), bytes);
    }
}

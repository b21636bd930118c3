//! Tracks a *transfer* on the leader. It lasts from a follower's first request for a chunk until the follower is current.
//!
//! Each request depends on the previous chunk, so a follower gets one chunk in each round trip. Chunks therefore grow
//! while requests follow quickly, and shrink on a slow link.

use bytes::Bytes;

use super::ChunkRequest;

/// Maximum size of the chunks that a node has in flight, as a multiple of a first chunk.
const MAX_CHUNK_FACTOR: usize = 16;
/// The chunks double if a request follows the previous one within this number of ticks: one second. Otherwise they halve.
const QUICK_TICKS: u32 = 20;

pub(crate) struct Transfer {
    /// Id of the held snapshot.
    snapshot: u64,
    /// Index of the last entry that the snapshot contains.
    index: u64,
    /// The highest key from which the follower has requested a chunk.
    furthest: Bytes,
    ticks_since_request: u32,
    chunk_factor: usize,
    max_chunk_factor: usize,
    /// Estimated share of the snapshot that the follower has, from 0 to 1.
    copied: f64,
    /// The value of `copied` at the last call of [`Transfer::take_progress`].
    copied_before: f64,
    is_sent: bool,
    /// `true` if the follower has begun this snapshot a second time.
    has_restarted: bool,
    has_overflowed: bool,
    earlier_overflows: u32,
}

impl Transfer {
    /// Begins a transfer. `earlier` is the unfinished one that it replaces.
    pub(crate) fn new(request: &ChunkRequest, index: u64, earlier: Option<&Transfer>) -> Transfer {
        Transfer {
            snapshot: request.snapshot,
            index,
            furthest: Bytes::new(),
            ticks_since_request: 0,
            chunk_factor: 1,
            max_chunk_factor: 1,
            copied: 0.0,
            copied_before: 0.0,
            is_sent: false,
            has_restarted: false,
            has_overflowed: false,
            earlier_overflows: earlier.map_or(0, Transfer::overflows),
        }
    }

    pub(crate) fn snapshot(&self) -> u64 {
        self.snapshot
    }

    pub(crate) fn index(&self) -> u64 {
        self.index
    }

    /// Returns whether the last chunk was sent.
    pub(crate) fn is_sent(&self) -> bool {
        self.is_sent
    }

    pub(crate) fn percent(&self) -> u8 {
        (self.copied * 100.0) as u8
    }

    /// Returns the size of the next chunk, as a multiple of the first one.
    pub(crate) fn chunk_factor(&self) -> usize {
        self.chunk_factor
    }

    pub(crate) fn overflows(&self) -> u32 {
        self.earlier_overflows + u32::from(self.has_overflowed)
    }

    pub(crate) fn tick(&mut self) {
        self.ticks_since_request = self.ticks_since_request.saturating_add(1);
    }

    /// Limits the chunks, because the node has this number of transfers.
    pub(crate) fn share_chunks_among(&mut self, transfers: usize) {
        self.max_chunk_factor = (MAX_CHUNK_FACTOR / transfers.max(1)).max(1);
    }

    /// Adapts the size of the chunks. Returns whether the follower has come further than before.
    pub(crate) fn on_request(&mut self, request: &ChunkRequest) -> bool {
        // A restarted follower begins again. One that does so repeatedly makes no progress.
        if request.number == 0 && !self.furthest.is_empty() && !self.has_restarted {
            *self = Transfer { has_restarted: true, ..Transfer::new(request, self.index, Some(self)) };
        }
        let is_further = request.from > self.furthest;
        let is_quick = std::mem::take(&mut self.ticks_since_request) < QUICK_TICKS;
        let factor = if is_further && is_quick { self.chunk_factor * 2 } else { self.chunk_factor / 2 };
        self.chunk_factor = factor.clamp(1, self.max_chunk_factor);
        if is_further {
            self.furthest = request.from.clone();
        }
        // The follower may still take the first answer to a request that it has only repeated.
        self.is_sent &= !is_further && request.from == self.furthest;
        is_further
    }

    /// Notes that a chunk is sent. `share_before` is the estimated share of the snapshot before this chunk.
    pub(crate) fn on_chunk(&mut self, share_before: f64, is_last: bool) {
        self.copied = self.copied.max(share_before);
        self.is_sent |= is_last;
    }

    /// Notes that the entries after the snapshot are gone. Returns `false` if this was known.
    pub(crate) fn on_overflow(&mut self) -> bool {
        !std::mem::replace(&mut self.has_overflowed, true)
    }

    /// Returns the share that was copied since the last call, relative to what was left then.
    pub(crate) fn take_progress(&mut self) -> f64 {
        let before = std::mem::replace(&mut self.copied_before, self.copied);
        if self.copied > before { (self.copied - before) / (1.0 - before) } else { 0.0 }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn request(key: u8) -> ChunkRequest {
        ChunkRequest { snapshot: 1, number: key.into(), chain: 0, from: vec![key].into() }
    }

    #[test]
    fn chunks_grow_on_a_quick_link_and_shrink_after_a_slow_or_repeated_request() {
        let mut transfer = Transfer::new(&request(0), 9, None);
        let mut next = |key, ticks, transfers| {
            transfer.share_chunks_among(transfers);
            (0..ticks).for_each(|_| transfer.tick());
            transfer.on_request(&request(key));
            transfer.chunk_factor()
        };
        assert_eq!([1, 2, 3, 4, 5].map(|key| next(key, 4, 1)), [2, 4, 8, 16, 16]);
        assert_eq!([next(6, QUICK_TICKS, 1), next(6, 0, 1), next(7, 0, 1)], [8, 4, 8]);
        assert_eq!([next(8, 0, 4), next(9, 0, 100)], [4, 1]);
    }

    #[test]
    fn a_smaller_answer_to_a_repeated_request_does_not_undo_the_last_chunk() {
        let mut transfer = Transfer::new(&request(0), 9, None);
        let steps = [(5, true), (5, false), (6, false), (7, true), (0, false)].map(|(key, is_last)| {
            transfer.on_request(&request(key));
            transfer.on_chunk(0.0, is_last);
            transfer.is_sent()
        });
        assert_eq!(steps, [true, true, false, true, false]);
    }

    #[test]
    fn a_follower_that_begins_again_makes_progress_only_the_first_time() {
        let mut transfer = Transfer::new(&request(0), 9, None);
        let first = ChunkRequest { from: Bytes::new(), ..request(0) };
        let attempts = [(); 3].map(|()| {
            transfer.on_request(&first);
            [1, 2].map(|key| transfer.on_request(&request(key)))
        });
        assert_eq!(attempts, [[true; 2], [true; 2], [false; 2]]);
    }

    #[test]
    fn progress_is_relative_to_the_rest() {
        let mut transfer = Transfer::new(&request(0), 9, None);
        let steps = [0.5, 0.25, 0.75, 1.0, 1.0].map(|share| {
            transfer.on_chunk(share, false);
            transfer.take_progress()
        });
        assert_eq!(steps, [0.5, 0.0, 0.5, 1.0, 0.0]);
    }
}

//! Fetches snapshots from the leader: the follower's side of a snapshot transfer.
//!
//! The [`SnapshotFetcher`] receives events (offers, chunks, clock ticks) and returns actions, which its caller must
//! execute. The fetcher requests the next chunk only when the previous chunk is in an SST, so chunks do not pile up in
//! memory if the disk is slow. The fetcher also limits the average number of bytes that it requests per tick. If a
//! requested chunk does not arrive, the fetcher repeats the request. If the leader offers another snapshot, the fetcher
//! discards the current one and starts again.

use bytes::Bytes;
use core_types::NodeId;
use raft::eraftpb::Message;

use super::codec::{ChunkRequest, SnapshotChunk};

/// Minimum and maximum number of ticks after which an unanswered chunk request is repeated: 500 ms and 4 s.
const REPEAT_TICKS: (u32, u32) = (10, 80);
/// Within these limits, a request is repeated after this multiple of the last chunk's time. The next chunk may be twice as large.
const REPEAT_FACTOR: u32 = 4;
/// Number of ticks without an answer after which the fetch is cancelled: 15 s. By then, the leader has released the
/// snapshot.
const GIVE_UP_TICKS: u32 = 300;
/// Limit for the burst after a pause: the fetcher may request the bytes of at most this many ticks at once.
const BURST_TICKS: i64 = 4;
/// Maximum number of ticks for which a large chunk delays the next request: 2 s. The leader would give up after a longer pause.
const MAX_PAUSE_TICKS: i64 = 40;

/// An action that the caller of the fetcher has to execute.
#[derive(Debug, PartialEq)]
pub enum FetchAction {
    /// Send a chunk request.
    RequestChunk {
        /// Node that holds the snapshot.
        of: NodeId,
        chunk_request: ChunkRequest,
    },
    /// Add records to the staged tree of a fetch. The first records of a fetch create this tree, and the last records
    /// complete it. The caller must report the result of each `StageChunk` to the fetcher.
    StageChunk {
        /// Number of the fetch.
        ticket: u64,
        /// Keys and values, in ascending order.
        entries: Vec<(Bytes, Bytes)>,
        /// `true` if these are the last records. The tree must then be installed in the LSM store.
        last: bool,
    },
    /// Pass this `MsgSnapshot` to the `raft` crate. The offered state is durable now.
    Install(Box<Message>),
    /// Drop the staged tree of a fetch, or the installed tree if the staging was already complete.
    Drop {
        /// Number of the fetch.
        ticket: u64,
    },
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Phase {
    /// A chunk has been requested.
    Asked,
    /// A chunk is being written to an SST.
    Staging { last: bool },
    /// The limit of bytes per tick delays the request for the next chunk.
    Waiting,
}

struct Fetch {
    ticket: u64,
    from: NodeId,
    /// The `MsgSnapshot` of the leader, which is kept until the state is durable.
    offer: Box<Message>,
    /// The current or next chunk request.
    chunk_request: ChunkRequest,
    /// First key of the next chunk, and the checksum of all chunks before it.
    next: Option<(Bytes, u64)>,
    phase: Phase,
    silent_ticks: u32,
    repeat_ticks: u32,
}

/// Fetches snapshots for one replica, one after the other.
pub struct SnapshotFetcher {
    fetch: Option<Fetch>,
    tickets: u64,
    bytes_per_tick: i64,
    /// Number of bytes that the fetcher may request now. Negative if the last chunk was larger than allowed.
    credit: i64,
}

impl SnapshotFetcher {
    /// Creates a fetcher that requests `bytes_per_tick` bytes per tick on average.
    pub(crate) fn new(bytes_per_tick: usize) -> SnapshotFetcher {
        let bytes_per_tick = i64::try_from(bytes_per_tick).unwrap_or(i64::MAX / BURST_TICKS).max(1);
        SnapshotFetcher { fetch: None, tickets: 0, bytes_per_tick, credit: bytes_per_tick * BURST_TICKS }
    }

    /// Returns whether a snapshot is being fetched.
    pub(crate) fn is_busy(&self) -> bool {
        self.fetch.is_some()
    }

    /// Handles the offer of a snapshot. `offer` is the `MsgSnapshot` from the leader `from`, and `snapshot` is the id
    /// of the held snapshot.
    pub(crate) fn offered(&mut self, from: NodeId, snapshot: u64, offer: Box<Message>) -> Vec<FetchAction> {
        if let Some(fetch) = &mut self.fetch {
            if (fetch.from, fetch.chunk_request.snapshot) == (from, snapshot) {
                // The leader has repeated its offer, perhaps in a later term.
                fetch.offer = if offer.term >= fetch.offer.term { offer } else { return Vec::new() };
                return Vec::new();
            }
            // An older offer is ignored: its leader has been replaced, or the message was delayed.
            let age = |message: &Message| (message.term, message.get_snapshot().get_metadata().index);
            if age(&offer) < age(&fetch.offer) {
                return Vec::new();
            }
        }
        let mut actions = self.cancel();
        self.tickets += 1;
        let chunk_request = ChunkRequest { snapshot, number: 0, chain: 0, from: Bytes::new() };
        let ticket = self.tickets;
        let phase = Phase::Waiting;
        let repeat_ticks = REPEAT_TICKS.0;
        self.fetch = Some(Fetch {
            ticket,
            from,
            offer,
            chunk_request,
            next: None,
            phase,
            silent_ticks: 0,
            repeat_ticks,
        });
        actions.extend(self.request_chunk());
        actions
    }

    /// Handles a chunk.
    pub(crate) fn chunk(&mut self, from: NodeId, chunk: &SnapshotChunk) -> Vec<FetchAction> {
        let Some(fetch) = &mut self.fetch else { return Vec::new() };
        if fetch.phase != Phase::Asked || fetch.from != from || !fetch.chunk_request.is_answered_by(chunk) {
            // A duplicate, late or damaged chunk. The request is repeated after a timeout.
            return Vec::new();
        }
        let ticks = std::mem::take(&mut fetch.silent_ticks);
        fetch.repeat_ticks = (REPEAT_FACTOR * ticks).clamp(REPEAT_TICKS.0, REPEAT_TICKS.1);
        let bytes = i64::try_from(chunk.records.len()).unwrap_or(i64::MAX / 2);
        self.credit = (self.credit - bytes).max(self.bytes_per_tick.saturating_mul(-MAX_PAUSE_TICKS));
        let entries = match chunk.entries() {
            Ok(entries) if chunk.last || !entries.is_empty() => entries,
            // The chunk is intact, but no correct replica would send such a chunk.
            _ => return self.cancel(),
        };
        if let Some((key, _)) = entries.last() {
            fetch.next = Some(([key, &[0][..]].concat().into(), chunk.chain));
        }
        fetch.phase = Phase::Staging { last: chunk.last };
        vec![FetchAction::StageChunk { ticket: fetch.ticket, entries, last: chunk.last }]
    }

    /// Handles the message `NotFound`: the node `from` does not hold the snapshot any more.
    pub(crate) fn gone(&mut self, from: NodeId, snapshot: u64) -> Vec<FetchAction> {
        let fetch = self
            .fetch
            .as_ref()
            .filter(|fetch| (fetch.from, fetch.chunk_request.snapshot) == (from, snapshot));
        // While a chunk is being written, the fetch continues: if it is the last chunk, the fetch needs nothing more
        // from the other node.
        if fetch.is_some_and(|fetch| fetch.phase == Phase::Asked) { self.cancel() } else { Vec::new() }
    }

    /// Handles the result of [`FetchAction::StageChunk`]. `success` is `false` if the records could not be written.
    pub(crate) fn staged(&mut self, ticket: u64, success: bool) -> Vec<FetchAction> {
        let Some(fetch) = self.fetch.as_mut().filter(|fetch| fetch.ticket == ticket) else {
            // The fetch was cancelled in the meantime.
            return vec![FetchAction::Drop { ticket }];
        };
        match fetch.phase {
            Phase::Staging { last } if success => {
                if last {
                    return self
                        .fetch
                        .take()
                        .map(|fetch| FetchAction::Install(fetch.offer))
                        .into_iter()
                        .collect();
                }
                if let Some((from, chain)) = fetch.next.take() {
                    let snapshot = fetch.chunk_request.snapshot;
                    let number = fetch.chunk_request.number + 1;
                    fetch.chunk_request = ChunkRequest { snapshot, number, chain, from };
                }
                fetch.phase = Phase::Waiting;
                self.request_chunk().into_iter().collect()
            }
            _ => self.cancel(),
        }
    }

    pub(crate) fn tick(&mut self) -> Vec<FetchAction> {
        self.credit = (self.credit + self.bytes_per_tick).min(self.bytes_per_tick * BURST_TICKS);
        let Some(fetch) = &mut self.fetch else { return Vec::new() };
        match fetch.phase {
            Phase::Staging { .. } => Vec::new(),
            Phase::Waiting => self.request_chunk().into_iter().collect(),
            Phase::Asked => {
                fetch.silent_ticks += 1;
                if fetch.silent_ticks >= GIVE_UP_TICKS {
                    self.cancel()
                } else if fetch.silent_ticks.is_multiple_of(fetch.repeat_ticks) {
                    self.request_chunk().into_iter().collect()
                } else {
                    Vec::new()
                }
            }
        }
    }

    /// Cancels the current fetch, if there is one.
    pub(crate) fn cancel(&mut self) -> Vec<FetchAction> {
        self.fetch.take().map(|fetch| FetchAction::Drop { ticket: fetch.ticket }).into_iter().collect()
    }

    fn request_chunk(&mut self) -> Option<FetchAction> {
        let fetch = self.fetch.as_mut().filter(|_| self.credit > 0)?;
        fetch.phase = Phase::Asked;
        Some(FetchAction::RequestChunk { of: fetch.from, chunk_request: fetch.chunk_request.clone() })
    }
}

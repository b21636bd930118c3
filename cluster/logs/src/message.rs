//! Encodes the messages that nodes exchange about a partition, apart from those of Raft.
//!
//! ```text
//! message = 1 | leader epoch | nodes in sync                          the sender leads the partition
//!         | 2 | offset i64                                            asks for the batches from an offset on
//!         | 3 | requested offset i64 | first offset i64 | compacted i64 | runs | 0 or (1 | Raft checkpoint | state)
//!         | 4 | request | leader epoch | entry                        asks the leader to propose an entry
//!         | 5 | request | 0 or (1 | result)                           answers such a request
//!         | 6                                                         asks how far a replica is compacted
//!         | 7 | move that has added the replica u32 | compacted i64    answers this question
//! run     = time of the append | length | batches
//! ```
//! Integers are varints unless stated otherwise, and each list begins with its count.

use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder, NodeId};
use multi_raft::replica::{Checkpoint, message::GroupMessage};
use record_batch::RecordBatchHeader;

use crate::{
    entry::{self, Entry},
    partition_state::PartitionState,
    run::{Place, Run},
};

const LEADER: u8 = 1;
const FETCH: u8 = 2;
const FETCHED: u8 = 3;
const PROPOSE: u8 = 4;
const PROPOSED: u8 = 5;
const ASK_COMPACTED: u8 = 6;
const COMPACTED: u8 = 7;

/// Size above which a message would delay the votes and heartbeats behind it, in bytes.
const MAX_URGENT_BYTES: usize = 64 << 10;

#[derive(Debug, PartialEq)]
pub(crate) enum PartitionMessage {
    /// See [`api::PartitionLeader`].
    Leader {
        epoch: i32,
        in_sync: Vec<NodeId>,
    },
    /// `offset` is the first offset of a batch.
    Fetch {
        offset: i64,
    },
    Fetched(Box<FetchedRuns>),
    /// Asks the leader of `epoch` to propose a step of a transaction, or a batch of the outbox.
    Propose {
        request: u64,
        epoch: i32,
        entry: Bytes,
    },
    Proposed {
        request: u64,
        /// `None` if the leader does not know that the entry was applied.
        result: Option<Bytes>,
    },
    AskCompacted,
    /// The sender's replica is compacted up to `offset`, durably.
    Compacted {
        added_by: u32,
        offset: i64,
    },
}

/// The answer to [`PartitionMessage::Fetch`].
#[derive(Debug, PartialEq)]
pub(crate) struct FetchedRuns {
    pub(crate) requested: i64,
    /// Offset at which the runs begin. It is higher than `requested` if the records in between were removed.
    pub(crate) first_offset: i64,
    /// Offset up to which the sender's replica is compacted.
    pub(crate) compacted: i64,
    /// Consecutive runs in memory.
    pub(crate) runs: Vec<Run>,
    /// The sender's state, if no further runs are needed for it.
    pub(crate) state: Option<(Checkpoint, PartitionState)>,
}

impl PartitionMessage {
    pub(crate) fn encode(&self) -> GroupMessage {
        let mut out = Encoder::new();
        match self {
            PartitionMessage::Leader { epoch, in_sync } => {
                out.u8(LEADER);
                out.varint(*epoch as u64);
                out.list(in_sync, |out, node| out.varint(node.0));
            }
            PartitionMessage::Fetch { offset } => {
                out.u8(FETCH);
                out.i64(*offset);
            }
            PartitionMessage::Fetched(fetched) => {
                out.u8(FETCHED);
                fetched.encode(&mut out);
            }
            PartitionMessage::Propose { request, epoch, entry } => {
                out.u8(PROPOSE);
                [*request, *epoch as u64].into_iter().for_each(|number| out.varint(number));
                out.bytes(entry);
            }
            PartitionMessage::Proposed { request, result } => {
                out.u8(PROPOSED);
                out.varint(*request);
                out.option(result.as_ref(), |out, result| out.bytes(result));
            }
            PartitionMessage::AskCompacted => out.u8(ASK_COMPACTED),
            PartitionMessage::Compacted { added_by, offset } => {
                out.u8(COMPACTED);
                out.u32(*added_by);
                out.i64(*offset);
            }
        }
        let is_bulk = matches!(self, PartitionMessage::Fetched(_)) || out.len() > MAX_URGENT_BYTES;
        GroupMessage::ForOwner { is_bulk, content: out.into_vec().into() }
    }

    pub(crate) fn decode(content: &Bytes) -> Result<PartitionMessage, DecodeError> {
        let mut reader = Decoder::new(content);
        let message = match reader.u8("message about a partition")? {
            LEADER => PartitionMessage::Leader {
                epoch: take_epoch(&mut reader)?,
                in_sync: reader.list("nodes", |reader| reader.varint("node").map(NodeId))?,
            },
            FETCH => PartitionMessage::Fetch { offset: reader.i64("offset")? },
            FETCHED => PartitionMessage::Fetched(Box::new(FetchedRuns::decode(content, &mut reader)?)),
            PROPOSE => {
                let request = reader.varint("request")?;
                let epoch = take_epoch(&mut reader)?;
                let entry = reader.bytes("entry")?;
                // An entry that cannot be applied would stop all replicas.
                Entry::decode(entry)?;
                PartitionMessage::Propose { request, epoch, entry: content.slice_ref(entry) }
            }
            PROPOSED => PartitionMessage::Proposed {
                request: reader.varint("request")?,
                result: reader
                    .option("result", |reader| reader.bytes("result").map(Bytes::copy_from_slice))?,
            },
            ASK_COMPACTED => PartitionMessage::AskCompacted,
            COMPACTED => {
                PartitionMessage::Compacted { added_by: reader.u32("move")?, offset: reader.i64("offset")? }
            }
            _ => return Err(DecodeError("message about a partition")),
        };
        reader.end("message about a partition")?;
        Ok(message)
    }
}

fn take_epoch(reader: &mut Decoder<'_>) -> Result<i32, DecodeError> {
    reader.varint("epoch")?.try_into().map_err(|_| DecodeError("epoch"))
}

impl FetchedRuns {
    pub(crate) fn end_offset(&self) -> i64 {
        self.runs.last().map_or(self.first_offset, |run| run.end_offset)
    }

    fn encode(&self, out: &mut Encoder) {
        out.i64(self.requested);
        out.i64(self.first_offset);
        out.i64(self.compacted);
        out.list(&self.runs, |out, run| {
            let Place::Memory(batches) = &run.place else { unreachable!("the run was read") };
            out.varint(run.appended_ms);
            out.bytes(batches);
        });
        out.option(self.state.as_ref(), |out, (checkpoint, state)| {
            checkpoint.encode(out);
            state.encode(out);
        });
    }

    fn decode(content: &Bytes, reader: &mut Decoder<'_>) -> Result<FetchedRuns, DecodeError> {
        let requested = reader.i64("offset")?;
        let first_offset = reader.i64("first offset")?;
        let compacted = reader.i64("offset")?;
        let mut end_offset = first_offset;
        let runs = reader.list("runs", |reader| {
            let appended_ms = reader.varint("time")?;
            let batches = content.slice_ref(reader.bytes("batches")?);
            let run = run_of(end_offset, appended_ms, batches)?;
            end_offset = run.end_offset;
            Ok(run)
        })?;
        let state = reader
            .option("state", |reader| Ok((Checkpoint::decode(reader)?, PartitionState::decode(reader)?)))?;
        let lacks_batches = state.as_ref().is_some_and(|(_, state)| state.offsets.end > end_offset);
        if first_offset < requested || lacks_batches {
            return Err(DecodeError("offsets of runs"));
        }
        Ok(FetchedRuns { requested, first_offset, compacted, runs, state })
    }
}

/// Returns the run in memory for `batches`, which must be whole and must have rising offsets from `first_offset` on.
pub(crate) fn run_of(first_offset: i64, appended_ms: u64, batches: Bytes) -> Result<Run, DecodeError> {
    let mut end_offset = first_offset;
    let mut max_timestamp = i64::MIN;
    let mut bytes = 0;
    for (_, batch) in RecordBatchHeader::split(batches.clone()) {
        let header = entry::header_of(&batch)?;
        if !(end_offset..i64::MAX / 2).contains(&header.base_offset) {
            return Err(DecodeError("offset of a batch"));
        }
        (end_offset, max_timestamp) = (header.end_offset(), max_timestamp.max(header.max_timestamp));
        bytes += batch.len();
    }
    let is_whole = bytes > 0 && bytes == batches.len();
    let run =
        Run { first_offset, end_offset, max_timestamp, appended_ms, bytes, place: Place::Memory(batches) };
    is_whole.then_some(run).ok_or(DecodeError("batches"))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    /// Returns a batch with one record.
    fn batch(offset: i64) -> Vec<u8> {
        let length = RecordBatchHeader::BYTES as i32 - 12;
        [&offset.to_be_bytes()[..], &length.to_be_bytes(), &vec![0; length as usize]].concat()
    }

    #[test]
    fn messages_round_trip_and_damaged_ones_never_panic() {
        let runs = vec![run_of(5, 9, [batch(5), batch(6)].concat().into()).unwrap()];
        let state = Some((Checkpoint::default(), PartitionState { offsets: 5..7, ..Default::default() }));
        for message in [
            PartitionMessage::Leader { epoch: 7, in_sync: vec![NodeId(1), NodeId(3)] },
            PartitionMessage::Fetch { offset: 3 },
            PartitionMessage::AskCompacted,
            PartitionMessage::Compacted { added_by: 2, offset: 3 },
            PartitionMessage::Propose { request: 9, epoch: 7, entry: entry::encode_trim(1) },
            PartitionMessage::Proposed { request: 9, result: Some(Bytes::from_static(b"result")) },
            PartitionMessage::Fetched(Box::new(FetchedRuns {
                requested: 3,
                first_offset: 5,
                compacted: 4,
                runs,
                state,
            })),
        ] {
            let GroupMessage::ForOwner { content, .. } = message.encode() else { panic!("another message") };
            assert_eq!(PartitionMessage::decode(&content), Ok(message));
            for position in 0..content.len() {
                assert!(PartitionMessage::decode(&content.slice(..position)).is_err());
                for byte in [0, 0x7f, 0xff] {
                    let mut damaged = content.to_vec();
                    damaged[position] = byte;
                    let _ = PartitionMessage::decode(&damaged.into());
                }
            }
        }
        assert!(run_of(5, 0, [batch(7), batch(5)].concat().into()).is_err(), "the wrong order");
    }
}

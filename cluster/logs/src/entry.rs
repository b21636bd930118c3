//! Encodes the Raft entries of a partition, and their results.
//!
//! ```text
//! entry  = 1 | time u64 in milliseconds since 1970 | batch       appends a batch
//!        | 2 | offset i64                                        removes the records before an offset
//!        | 3 | time u64 | batch                                  like 1, but only if the producer is known
//!        | 4 | number u32                                        says that the members follow this move from now on
//!        | 5 | time u64 | producer i64 | epoch u32 | number u64 | 0 or (1 | committed u8 | marker)    a step of a transaction
//!        | 6 | state of compaction                               lets the replicas compact further
//!        | 7 | time u64 | first u128 | last u128 | batch         appends a batch with these positions of the outbox of SQL
//!        | 8 | time u64 | first u128 | last u128 | batch         like 7, for the outbox of the objects
//! result = offset i64; -1 if a batch is out of sequence, -2 if its epoch is old, -3 if its transaction is not open
//!          for 7 and 8, the last position that the partition has taken, u128
//! ```

use std::ops::RangeInclusive;

use api::{AppendOutcome, Delivery, NewBatch, RangeStore, TransactionEnd, TransactionStep};
use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder};
use record_batch::RecordBatchHeader;

use crate::compaction_state::CompactionState;

const APPEND: u8 = 1;
const TRIM: u8 = 2;
const APPEND_IF_KNOWN: u8 = 3;
const BEGIN_MOVE: u8 = 4;
const TRANSACTION: u8 = 5;
const COMPACT: u8 = 6;
const DELIVER: u8 = 7;
const DELIVER_EVENTS: u8 = 8;
const OUT_OF_SEQUENCE: i64 = -1;
const OLD_EPOCH: i64 = -2;
const NOT_IN_TRANSACTION: i64 = -3;

pub(crate) enum Entry<'a> {
    Append {
        time_ms: u64,
        header: RecordBatchHeader,
        batch: NewBatch<'a>,
    },
    Trim {
        offset: i64,
    },
    BeginMove {
        number: u32,
    },
    Transaction {
        time_ms: u64,
        step: TransactionStep,
    },
    Compact(CompactionState),
    Deliver {
        time_ms: u64,
        source: RangeStore,
        positions: RangeInclusive<u128>,
        header: RecordBatchHeader,
        batch: &'a [u8],
    },
}

impl Entry<'_> {
    pub(crate) fn decode(bytes: &[u8]) -> Result<Entry<'_>, DecodeError> {
        let mut reader = Decoder::new(bytes);
        match reader.u8("entry of a partition")? {
            kind @ (APPEND | APPEND_IF_KNOWN) => {
                let time_ms = reader.u64("time")?;
                let bytes = reader.rest();
                let batch = NewBatch { bytes, follows_first: kind == APPEND_IF_KNOWN };
                Ok(Entry::Append { time_ms, header: header_of(bytes)?, batch })
            }
            TRANSACTION => {
                let time_ms = reader.u64("time")?;
                let producer_id = reader.i64("producer id")?;
                let producer_epoch = reader.u32("producer epoch")? as i16;
                let number = reader.u64("transaction")?;
                let end = reader.option("end of a transaction", |reader| {
                    let is_committed = reader.u8("outcome")? != 0;
                    header_of(reader.rest())?;
                    Ok(TransactionEnd { is_committed, marker: Bytes::copy_from_slice(reader.rest()) })
                })?;
                Ok(Entry::Transaction {
                    time_ms,
                    step: TransactionStep { producer_id, producer_epoch, number, end },
                })
            }
            kind @ (DELIVER | DELIVER_EVENTS) => {
                let source = if kind == DELIVER { RangeStore::Sql } else { RangeStore::Objects };
                let time_ms = reader.u64("time")?;
                let positions = reader.u128("position")?..=reader.u128("position")?;
                let batch = reader.rest();
                Ok(Entry::Deliver { time_ms, source, positions, header: header_of(batch)?, batch })
            }
            BEGIN_MOVE => Ok(Entry::BeginMove { number: reader.u32("move")? }),
            COMPACT => Ok(Entry::Compact(CompactionState::decode(&mut reader)?)),
            TRIM => Ok(Entry::Trim { offset: reader.i64("offset")? }),
            _ => Err(DecodeError("entry of a partition")),
        }
    }
}

/// Returns the header of `batch`, which must be exactly one batch with at least one offset.
pub(crate) fn header_of(batch: &[u8]) -> Result<RecordBatchHeader, DecodeError> {
    let is_valid = |header: &RecordBatchHeader| header.length == batch.len() && header.last_offset_delta >= 0;
    RecordBatchHeader::parse(batch).filter(is_valid).ok_or(DecodeError("record batch"))
}

pub(crate) fn is_append(entry: &[u8]) -> bool {
    matches!(entry.first(), Some(&(APPEND | APPEND_IF_KNOWN | DELIVER | DELIVER_EVENTS)))
}

pub(crate) fn encode_append(time_ms: u64, leader_epoch: i32, batch: NewBatch<'_>) -> Bytes {
    let mut out = Encoder::with_capacity(9 + batch.bytes.len());
    out.u8(if batch.follows_first { APPEND_IF_KNOWN } else { APPEND });
    out.u64(time_ms);
    put_batch(&mut out, leader_epoch, batch.bytes);
    out.into_vec().into()
}

/// Size of an entry of the outbox without its batch.
pub(crate) const DELIVERY_HEADER_BYTES: usize = 41;

pub(crate) fn encode_delivery(time_ms: u64, leader_epoch: i32, delivery: &Delivery) -> Bytes {
    let mut out = Encoder::with_capacity(DELIVERY_HEADER_BYTES + delivery.batch.len());
    out.u8(if delivery.source == RangeStore::Sql { DELIVER } else { DELIVER_EVENTS });
    out.u64(time_ms);
    out.u128(*delivery.positions.start());
    out.u128(*delivery.positions.end());
    put_batch(&mut out, leader_epoch, &delivery.batch);
    out.into_vec().into()
}

pub(crate) fn encode_transaction(time_ms: u64, leader_epoch: i32, step: &TransactionStep) -> Bytes {
    let mut out = Encoder::new();
    out.u8(TRANSACTION);
    out.u64(time_ms);
    out.i64(step.producer_id);
    out.u32(step.producer_epoch as u32);
    out.u64(step.number);
    out.option(step.end.as_ref(), |out, end| {
        out.u8(end.is_committed.into());
        put_batch(out, leader_epoch, &end.marker);
    });
    out.into_vec().into()
}

/// Appends a batch with the leader's epoch, which its checksum does not cover.
fn put_batch(out: &mut Encoder, leader_epoch: i32, batch: &[u8]) {
    out.raw(&batch[..RecordBatchHeader::LEADER_EPOCH.start]);
    out.raw(&leader_epoch.to_be_bytes());
    out.raw(&batch[RecordBatchHeader::LEADER_EPOCH.end..]);
}

pub(crate) fn encode_begin_move(number: u32) -> Bytes {
    [&[BEGIN_MOVE][..], &number.to_le_bytes()].concat().into()
}

pub(crate) fn encode_trim(offset: i64) -> Bytes {
    [&[TRIM][..], &offset.to_le_bytes()].concat().into()
}

pub(crate) fn encode_compact(state: CompactionState) -> Bytes {
    let mut out = Encoder::new();
    out.u8(COMPACT);
    state.encode(&mut out);
    out.into_vec().into()
}

pub(crate) fn encode_offset(offset: i64) -> Bytes {
    Bytes::copy_from_slice(&offset.to_le_bytes())
}

pub(crate) fn decode_offset(result: &[u8]) -> Result<i64, DecodeError> {
    Decoder::new(result).i64("result of an entry")
}

pub(crate) fn encode_position(position: u128) -> Bytes {
    Bytes::copy_from_slice(&position.to_le_bytes())
}

pub(crate) fn decode_position(result: &[u8]) -> Result<u128, DecodeError> {
    Decoder::new(result).u128("result of an entry")
}

pub(crate) fn encode_outcome(outcome: AppendOutcome) -> Bytes {
    encode_offset(match outcome {
        AppendOutcome::Stored(offset) => offset,
        AppendOutcome::OutOfSequence => OUT_OF_SEQUENCE,
        AppendOutcome::OldEpoch => OLD_EPOCH,
        AppendOutcome::NotInTransaction => NOT_IN_TRANSACTION,
    })
}

pub(crate) fn decode_outcome(result: &[u8]) -> Result<AppendOutcome, DecodeError> {
    Ok(match decode_offset(result)? {
        OUT_OF_SEQUENCE => AppendOutcome::OutOfSequence,
        OLD_EPOCH => AppendOutcome::OldEpoch,
        NOT_IN_TRANSACTION => AppendOutcome::NotInTransaction,
        offset => AppendOutcome::Stored(offset),
    })
}

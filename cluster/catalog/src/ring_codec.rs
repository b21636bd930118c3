//! Encodes rings in the durable state, and the steps of their changes in the log.
//!
//! ```text
//! ring       = version varint | count | (last-token i64 owners)... | count | (node-id region)...
//! transition = replication map | former-owners | stage u8 (0: none)
//!              | if there is a stage: new-replication map | (0 | 1 old-owners new-owners copied u8) for each range
//!              | if rows were copied or lost: copied-bytes varint | copying-since varint
//!                                             | count | (first-token i64 | last-token i64 | last-table varint)...
//! step       = 1                           begin a change
//!            | 2                           go to the next stage
//!            | 3                           withdraw the change
//!            | 4 count | last-token i64... these ranges are copied, and had no rows; only read
//!            | 5 node-id                   this former owner has removed the rows
//!            | 6 count | (last-token i64 | bytes varint | began varint)...      these ranges are copied
//!            | 7                           accept the loss of rows
//! ```
//!
//! Maps, and lists of nodes, are encoded as in [`codec`](crate::codec). The numbers are part of the format and must
//! never change. Builds that only support cluster version 1 cannot read a transition.

use std::collections::{BTreeMap, BTreeSet};

use api::{ChangeStage, LostRange, OwnerChange, Ring, RingChange, RingRange};
use core_types::{DecodeError, Decoder, Encoder, MAX_TOKEN, NodeId, TableId};

use crate::{
    codec::{put_ids, put_map, take_ids, take_pairs, take_string},
    ring_change::{CopiedRange, RingStep},
};

const STAGES: [ChangeStage; 4] =
    [ChangeStage::Preparing, ChangeStage::Copying, ChangeStage::Switching, ChangeStage::Leaving];

/// Appends the owners of a ring.
pub(crate) fn put_ring(out: &mut Encoder, ring: &Ring) {
    out.varint(ring.version);
    out.varint(ring.ranges.len() as u64);
    for range in &ring.ranges {
        out.i64(range.last);
        put_ids(out, range.owners.iter().copied());
    }
    out.varint(ring.regions.len() as u64);
    for (node, region) in &ring.regions {
        out.varint(node.0);
        out.str(region);
    }
}

/// Decodes a ring that [`put_ring`] wrote. The result has no replication settings.
pub(crate) fn take_ring(reader: &mut Decoder<'_>) -> Result<Ring, DecodeError> {
    let version = reader.varint("ring version")?;
    let mut ranges: Vec<RingRange> = Vec::new();
    for _ in 0..reader.count("token ranges")? {
        let range = RingRange::new(reader.i64("last token")?, take_ids(reader)?);
        if range.owners.is_empty() || ranges.last().is_some_and(|previous| previous.last >= range.last) {
            return Err(DecodeError("token range"));
        }
        ranges.push(range);
    }
    if ranges.last().is_none_or(|range| range.last != MAX_TOKEN) {
        return Err(DecodeError("token ranges"));
    }
    let mut regions = BTreeMap::new();
    for _ in 0..reader.count("regions")? {
        regions.insert(NodeId(reader.varint("node id")?), take_string(reader)?);
    }
    let (replication, former_owners) = (BTreeMap::new(), BTreeSet::new());
    Ok(Ring { version, ranges, regions, replication, change: None, former_owners, lost_ranges: Vec::new() })
}

/// Appends the parts of a ring that matter only while owners change, or while their settings differ from those that
/// clients want.
pub(crate) fn put_transition(out: &mut Encoder, ring: &Ring) {
    put_map(out, &ring.replication);
    put_ids(out, ring.former_owners.iter().copied());
    out.u8(ring.stage().map_or(0, |stage| stage as u8));
    if let Some(change) = &ring.change {
        put_map(out, &change.replication);
        for range in &ring.ranges {
            out.option(range.change.as_ref(), put_owner_change);
        }
    }
    let progress =
        ring.change.as_ref().map_or((0, 0), |change| (change.copied_bytes, change.copying_since_micros));
    if progress != (0, 0) || !ring.lost_ranges.is_empty() {
        out.varint(progress.0);
        out.varint(progress.1);
        out.list(&ring.lost_ranges, |out, LostRange { first, last, last_table }| {
            out.i64(*first);
            out.i64(*last);
            out.varint(last_table.0);
        });
    }
}

/// Decodes what [`put_transition`] wrote, and adds it to the ring. Nothing may follow it in `reader`.
pub(crate) fn take_transition(reader: &mut Decoder<'_>, ring: &mut Ring) -> Result<(), DecodeError> {
    ring.replication = take_pairs(reader)?;
    ring.former_owners = take_ids(reader)?.into_iter().collect();
    let number = reader.u8("stage")?;
    if number != 0 {
        let stage = STAGES.into_iter().find(|stage| *stage as u8 == number).ok_or(DecodeError("stage"))?;
        ring.change = Some(RingChange::new(stage, take_pairs(reader)?));
        for range in &mut ring.ranges {
            range.change = reader.option("change of owners", take_owner_change)?;
        }
    }
    if reader.is_empty() {
        return Ok(());
    }
    let progress = (reader.varint("copied bytes")?, reader.varint("start of the copying")?);
    if let Some(change) = &mut ring.change {
        (change.copied_bytes, change.copying_since_micros) = progress;
    }
    ring.lost_ranges = reader.list("lost ranges", |reader| {
        let (first, last) = (reader.i64("first token")?, reader.i64("last token")?);
        Ok(LostRange { first, last, last_table: TableId(reader.varint("last table")?) })
    })?;
    Ok(())
}

fn put_owner_change(out: &mut Encoder, change: &OwnerChange) {
    put_ids(out, change.old.iter().copied());
    put_ids(out, change.new.iter().copied());
    out.u8(u8::from(change.is_copied));
}

fn take_owner_change(reader: &mut Decoder<'_>) -> Result<OwnerChange, DecodeError> {
    let (old, new) = (take_ids(reader)?, take_ids(reader)?);
    if old.is_empty() || new.is_empty() {
        return Err(DecodeError("change of owners"));
    }
    Ok(OwnerChange { old, new, is_copied: reader.u8("copied")? != 0 })
}

/// Appends a step of a change.
pub(crate) fn put_step(out: &mut Encoder, step: &RingStep) {
    match step {
        RingStep::Begin => out.u8(1),
        RingStep::Advance => out.u8(2),
        RingStep::Withdraw => out.u8(3),
        RingStep::Copied(ranges) => {
            out.u8(6);
            out.list(ranges, |out, CopiedRange { last, bytes, began_micros }| {
                out.i64(*last);
                out.varint(*bytes);
                out.varint(*began_micros);
            });
        }
        RingStep::AcceptLoss => out.u8(7),
        RingStep::Removed(node) => {
            out.u8(5);
            out.varint(node.0);
        }
    }
}

/// Decodes what [`put_step`] wrote.
pub(crate) fn take_step(reader: &mut Decoder<'_>) -> Result<RingStep, DecodeError> {
    Ok(match reader.u8("step")? {
        1 => RingStep::Begin,
        2 => RingStep::Advance,
        3 => RingStep::Withdraw,
        4 => RingStep::Copied(
            reader.list("copied ranges", |reader| reader.i64("last token").map(CopiedRange::empty))?,
        ),
        5 => RingStep::Removed(NodeId(reader.varint("node id")?)),
        6 => RingStep::Copied(reader.list("copied ranges", |reader| {
            let (last, bytes) = (reader.i64("last token")?, reader.varint("copied bytes")?);
            Ok(CopiedRange { last, bytes, began_micros: reader.varint("start of the copying")? })
        })?),
        7 => RingStep::AcceptLoss,
        _ => return Err(DecodeError("step")),
    })
}

//! Encodes the messages between nodes that concern Raft groups.
//!
//! ```text
//! frame   = kind u8 | start number varint | nonce u64 | log found varint | log durable varint | content
//! 0 group messages   (group varint | length varint | message)...
//! 1 heartbeat        disk u8 | if its bit 7 is set: sync time u32 | serves clients u8
//!                    | schema version u128 | time u64 | wall clock u64
//!                    | 0 or (1 | time of the oldest batch u64) | count varint | nonce u64... | optionally: node time u64
//! 2 rejection        start number varint | nonce u64
//! message = tag u8 | ...
//! 1 to 13            message of the `raft` crate, see `put_raft`
//! 64 proposal        proposal id | entry
//! 65 new members     the members that the group should have
//! 66 quiesce         term varint | index varint
//! 67 snapshot        see [`crate::snapshot`]
//! 68 notification    number varint | content
//! 69 notification acknowledged   number varint | answer
//! 70 for the owner   bulk u8 | content
//! ```
//! Every frame begins with the [`Incarnation`] of its sender. So the receiver recognises frames of a process that has
//! ended, and frames of a node whose disk was restored, in whatever order the frames arrive (see
//! [`crate::failure_detector`]).
//!
//! Frames have their own encoding, so that the protobuf decoder of the `raft` crate never reads bytes from a socket.
//! One frame can contain messages of many groups, so even a node with many groups sends few frames.

use api::DiskLevel;
use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder, GroupId, Hlc};
use raft::eraftpb::{ConfState, Entry, Message, MessageType, Snapshot, SnapshotMetadata};
use serde::{Deserialize, Serialize};

use crate::{
    replica::forwarded_proposals::ProposalId,
    snapshot::SnapshotMessage,
    wal_records::{entry_bytes, entry_type, entry_type_code, flag, put_members, take_members},
};

/// Identifies one start of a node. Every frame contains the incarnation of its sender.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Incarnation {
    /// Number of the start, counted from 1.
    pub number: u64,
    /// Random number that was drawn at this start. Two processes with the same start number have different nonces.
    pub nonce: u64,
    /// LSN of the last record that this start found in the WAL.
    pub log_found: u64,
    /// LSN up to which the WAL was durable when the frame was sent. The next start of the node must find all records up
    /// to this LSN.
    pub log_durable: u64,
}

#[derive(Clone, Debug, PartialEq)]
pub enum NodeFrame {
    /// Messages of Raft groups, in the order in which they were sent.
    GroupMessages(Vec<(GroupId, GroupMessage)>),
    /// Says that the sender is alive.
    Heartbeat {
        /// `true` if a sync of the sender's disk has been running for too long.
        stalled: bool,
        /// `true` if the sender serves clients.
        serves_clients: bool,
        /// Version of the sender's schema.
        schema_version: u128,
        /// Time of the sender's hybrid clock.
        time: Hlc,
        /// Time of the sender's wall clock, in microseconds since 1970.
        wall_micros: u64,
        /// Time of the sender's oldest unfinished batch, if there is one.
        oldest_batch: Option<Hlc>,
        /// Nonces of the last starts on the sender's disk, the current one first. If the receiver knows an earlier
        /// start with another nonce, the sender's disk was restored.
        lives: Vec<u64>,
        /// The sender's node time, if it is confirmed.
        confirmed_micros: Option<u64>,
        /// Level of the sender's disk. Nodes of release 0.2.0 cannot decode the highest one.
        disk_level: DiskLevel,
        /// Typical time of a sync of the sender's disk, in milliseconds. The value 0 is left out of the frame, because
        /// nodes of release 0.2.0 cannot decode this field.
        sync_ms: u32,
    },
    /// Tells the receiver that its frames are rejected, because it has been replaced by a later process or its disk was
    /// restored to an older state.
    Rejected {
        /// Number of the start whose frames are rejected.
        start: u64,
        /// Nonce of the start whose frames are rejected.
        life: u64,
    },
}

/// A message between two replicas of a group.
#[derive(Clone, Debug, PartialEq)]
pub enum GroupMessage {
    /// A message of the `raft` crate. Its sender and receiver are not encoded, because the connection determines them.
    Raft(Box<Message>),
    /// Asks the leader to propose an entry.
    Propose {
        /// Id of the proposal, by which replicas recognise duplicates.
        id: ProposalId,
        entry: Bytes,
    },
    /// Asks the leader to change the members of the group.
    ChangeMembers {
        /// The members that the group should have.
        members: ConfState,
    },
    /// Says that the group is idle and all members have all entries. The receiver can stop its timers.
    Quiesce {
        /// Term of the leader, which sends this message.
        term: u64,
        /// Index of the last entry.
        index: u64,
    },
    /// Sends a notification to the leader's state machine.
    Notification {
        /// Number of the notification, which the acknowledgement repeats.
        number: u64,
        /// Content of the notification.
        note: Bytes,
    },
    /// Says that the leader has received a notification, and was still the leader afterwards.
    NotificationAck {
        /// Number of the notification.
        number: u64,
        /// Answer of the leader's state machine.
        answer: Bytes,
    },
    /// A message of a snapshot transfer.
    Snapshot(SnapshotMessage),
    /// A message for the owner of a replica with a [`Checkpoint`](super::Checkpoint). The replica ignores it.
    ForOwner {
        /// `true` if the message is large and not urgent.
        is_bulk: bool,
        content: Bytes,
    },
}

impl GroupMessage {
    /// Returns the tag with which the replica that the move `added_by` has added answers appends.
    pub fn tag_of(added_by: u32) -> Bytes {
        if added_by == 0 { Bytes::new() } else { Bytes::copy_from_slice(&added_by.to_le_bytes()) }
    }

    /// Adds the tag of its sender to this message, if it answers an append.
    pub fn with_tag(mut self, added_by: u32) -> GroupMessage {
        if let Some(tag) = self.append_response_tag() {
            *tag = GroupMessage::tag_of(added_by);
        }
        self
    }

    /// Returns a field of an answer to an append that Raft does not use, so that the replica's owner can. Returns `None`
    /// for other messages.
    pub fn append_response_tag(&mut self) -> Option<&mut Bytes> {
        match self {
            GroupMessage::Raft(message) if message.msg_type == MessageType::MsgAppendResponse => {
                Some(&mut message.context)
            }
            _ => None,
        }
    }
}

const GROUPS: u8 = 0;
const ALIVE: u8 = 1;
const REJECTED: u8 = 2;

/// Bit in the first byte of a heartbeat that says that the field `sync_ms` follows.
const HAS_SYNC_TIME: u8 = 1 << 7;

const PROPOSE: u8 = 64;
const CHANGE: u8 = 65;
const SLEEP: u8 = 66;
const SNAPSHOT: u8 = 67;
const NOTIFICATION: u8 = 68;
const HEARD: u8 = 69;
const FOR_OWNER: u8 = 70;

/// Types of the messages that replicas send to each other, with their codes. Types that the `raft` crate sends only to
/// itself are missing.
const RAFT_TYPES: [(u8, MessageType); 13] = [
    (1, MessageType::MsgAppend),
    (2, MessageType::MsgAppendResponse),
    (3, MessageType::MsgRequestVote),
    (4, MessageType::MsgRequestVoteResponse),
    (5, MessageType::MsgSnapshot),
    (6, MessageType::MsgHeartbeat),
    (7, MessageType::MsgHeartbeatResponse),
    (8, MessageType::MsgTransferLeader),
    (9, MessageType::MsgTimeoutNow),
    (10, MessageType::MsgReadIndex),
    (11, MessageType::MsgReadIndexResp),
    (12, MessageType::MsgRequestPreVote),
    (13, MessageType::MsgRequestPreVoteResponse),
];

/// Maximum size of a frame's header (kind and incarnation), in bytes.
const INCARNATION_BYTES: usize = 40;

impl Incarnation {
    /// Encodes the header of a frame: its kind and this incarnation.
    fn put(&self, kind: u8, out: &mut Encoder) {
        out.u8(kind);
        out.varint(self.number);
        out.u64(self.nonce);
        out.varint(self.log_found);
        out.varint(self.log_durable);
    }

    /// Starts a frame of group messages. Allocates memory for the message `first`, but does not add it: the caller adds
    /// all messages with [`put_message`].
    pub fn begin_groups(&self, first: &GroupMessage) -> Encoder {
        let mut out = Encoder::with_capacity(INCARNATION_BYTES + estimated_bytes(first));
        self.put(GROUPS, &mut out);
        out
    }

    /// Encodes a complete frame.
    pub fn frame(&self, frame: &NodeFrame) -> Bytes {
        let mut out = Encoder::new();
        match frame {
            NodeFrame::GroupMessages(messages) => {
                self.put(GROUPS, &mut out);
                for (group, message) in messages {
                    put_message(&mut out, *group, message);
                }
            }
            NodeFrame::Heartbeat {
                stalled,
                serves_clients,
                schema_version,
                time,
                wall_micros,
                oldest_batch,
                lives,
                confirmed_micros,
                disk_level,
                sync_ms,
            } => {
                self.put(ALIVE, &mut out);
                let has_sync_time = if *sync_ms > 0 { HAS_SYNC_TIME } else { 0 };
                out.u8(has_sync_time | (*disk_level as u8) << 1 | u8::from(*stalled));
                if *sync_ms > 0 {
                    out.u32(*sync_ms);
                }
                out.u8(u8::from(*serves_clients));
                out.u128(*schema_version);
                out.u64(time.0);
                out.u64(*wall_micros);
                out.option(oldest_batch.as_ref(), |out, time| out.u64(time.0));
                out.varint(lives.len() as u64);
                lives.iter().chain(confirmed_micros).for_each(|number| out.u64(*number));
            }
            NodeFrame::Rejected { start, life } => {
                self.put(REJECTED, &mut out);
                out.varint(*start);
                out.u64(*life);
            }
        }
        out.into_vec().into()
    }
}

pub fn decode(bytes: &[u8]) -> Result<(Incarnation, NodeFrame), DecodeError> {
    let mut reader = Decoder::new(bytes);
    let kind = reader.u8("frame kind")?;
    let incarnation = Incarnation {
        number: reader.varint("incarnation number")?,
        nonce: reader.u64("incarnation nonce")?,
        log_found: reader.varint("found LSN")?,
        log_durable: reader.varint("durable LSN")?,
    };
    let frame = match kind {
        GROUPS => {
            let mut messages = Vec::new();
            while !reader.is_empty() {
                let group = GroupId(reader.varint("group")?);
                messages.push((group, take_message(reader.bytes("message")?)?));
            }
            NodeFrame::GroupMessages(messages)
        }
        ALIVE => {
            let disk = reader.u8("disk")?;
            let stalled = disk & 1 == 1;
            let level = usize::from((disk & !HAS_SYNC_TIME) >> 1);
            let disk_level = *DiskLevel::ALL.get(level).ok_or(DecodeError("disk"))?;
            let sync_ms = if disk & HAS_SYNC_TIME == 0 { 0 } else { reader.u32("sync time")? };
            let serves_clients = flag(&mut reader, "serves clients")?;
            let schema_version = reader.u128("schema version")?;
            let time = Hlc(reader.u64("time")?);
            let wall_micros = reader.u64("wall clock")?;
            let oldest_batch = reader.option("batch", |reader| reader.u64("time of a batch").map(Hlc))?;
            let lives =
                (0..reader.count("nonces")?).map(|_| reader.u64("nonce")).collect::<Result<_, _>>()?;
            let confirmed_micros = (!reader.is_empty()).then(|| reader.u64("node time")).transpose()?;
            NodeFrame::Heartbeat {
                stalled,
                serves_clients,
                schema_version,
                time,
                wall_micros,
                oldest_batch,
                lives,
                confirmed_micros,
                disk_level,
                sync_ms,
            }
        }
        REJECTED => NodeFrame::Rejected {
            start: reader.varint("rejected number")?,
            life: reader.u64("rejected nonce")?,
        },
        _ => return Err(DecodeError("frame kind")),
    };
    reader.end("frame")?;
    Ok((incarnation, frame))
}

/// Adds a message to a frame. Returns the size of the message in bytes.
pub fn put_message(out: &mut Encoder, group: GroupId, message: &GroupMessage) -> usize {
    out.varint(group.0);
    out.nested(|body| put_body(body, message))
}

fn estimated_bytes(message: &GroupMessage) -> usize {
    const NUMBERS: usize = 64;
    match message {
        GroupMessage::Raft(message) => NUMBERS + message.entries.iter().map(entry_bytes).sum::<usize>(),
        GroupMessage::Propose { entry, .. } => NUMBERS + entry.len(),
        GroupMessage::Notification { note, .. } => NUMBERS + note.len(),
        GroupMessage::ForOwner { content, .. } => NUMBERS + content.len(),
        _ => NUMBERS,
    }
}

fn put_body(body: &mut Encoder, message: &GroupMessage) {
    match message {
        GroupMessage::Raft(message) => put_raft(body, message),
        GroupMessage::Propose { id, entry } => {
            body.u8(PROPOSE);
            id.put(body);
            body.raw(entry);
        }
        GroupMessage::ChangeMembers { members } => {
            body.u8(CHANGE);
            put_members(body, members);
        }
        GroupMessage::Quiesce { term, index } => {
            body.u8(SLEEP);
            body.varint(*term);
            body.varint(*index);
        }
        GroupMessage::Notification { number, note } => {
            body.u8(NOTIFICATION);
            body.varint(*number);
            body.raw(note);
        }
        GroupMessage::NotificationAck { number, answer } => {
            body.u8(HEARD);
            body.varint(*number);
            body.raw(answer);
        }
        GroupMessage::Snapshot(message) => {
            body.u8(SNAPSHOT);
            message.put(body);
        }
        GroupMessage::ForOwner { is_bulk, content } => {
            body.u8(FOR_OWNER);
            body.u8(u8::from(*is_bulk));
            body.raw(content);
        }
    }
}

fn take_message(bytes: &[u8]) -> Result<GroupMessage, DecodeError> {
    let mut reader = Decoder::new(bytes);
    let message = match reader.u8("message tag")? {
        PROPOSE => {
            let id = ProposalId::take(&mut reader)?;
            let entry = Bytes::copy_from_slice(reader.take(reader.rest().len(), "entry")?);
            GroupMessage::Propose { id, entry }
        }
        NOTIFICATION => {
            let number = reader.varint("notification number")?;
            let note = Bytes::copy_from_slice(reader.take(reader.rest().len(), "notification")?);
            GroupMessage::Notification { number, note }
        }
        HEARD => {
            let number = reader.varint("notification number")?;
            let answer = Bytes::copy_from_slice(reader.take(reader.rest().len(), "answer")?);
            GroupMessage::NotificationAck { number, answer }
        }
        FOR_OWNER => {
            let is_bulk = flag(&mut reader, "bulk")?;
            let content = Bytes::copy_from_slice(reader.take(reader.rest().len(), "content")?);
            GroupMessage::ForOwner { is_bulk, content }
        }
        SNAPSHOT => GroupMessage::Snapshot(SnapshotMessage::take(&mut reader)?),
        CHANGE => GroupMessage::ChangeMembers { members: take_members(&mut reader)? },
        SLEEP => GroupMessage::Quiesce { term: reader.varint("term")?, index: reader.varint("index")? },
        tag => {
            // The entries of the message share this copy. Without the copy, the entries would keep the whole frame in
            // memory.
            let bytes = Bytes::copy_from_slice(reader.rest());
            return Ok(GroupMessage::Raft(Box::new(take_raft(tag, &bytes)?)));
        }
    };
    reader.end("message")?;
    Ok(message)
}

/// Encodes a message of the `raft` crate:
///
/// ```text
/// type u8 | reject u8 | term | log term | index | commit | commit term | reject hint | request snapshot
///         | context bytes | entries | snapshot, only in `MsgSnapshot`
/// entries  = count | (index | term | type u8 | context bytes | data bytes)...
/// snapshot = index | term | members | data bytes
/// ```
/// Integers are varints unless stated otherwise.
fn put_raft(out: &mut Encoder, message: &Message) {
    let code = RAFT_TYPES.iter().find(|(_, kind)| *kind == message.msg_type).map(|(code, _)| *code);
    out.u8(code.expect("the `raft` crate sends other replicas only messages of these types"));
    out.u8(u8::from(message.reject));
    for number in [
        message.term,
        message.log_term,
        message.index,
        message.commit,
        message.commit_term,
        message.reject_hint,
        message.request_snapshot,
    ] {
        out.varint(number);
    }
    out.bytes(&message.context);
    out.varint(message.entries.len() as u64);
    for entry in &message.entries {
        out.varint(entry.index);
        out.varint(entry.term);
        out.u8(entry_type_code(entry.entry_type));
        out.bytes(&entry.context);
        out.bytes(&entry.data);
    }
    if message.msg_type == MessageType::MsgSnapshot {
        let snapshot = message.get_snapshot();
        out.varint(snapshot.get_metadata().index);
        out.varint(snapshot.get_metadata().term);
        put_members(out, snapshot.get_metadata().get_conf_state());
        out.bytes(&snapshot.data);
    }
}

fn take_raft(tag: u8, bytes: &Bytes) -> Result<Message, DecodeError> {
    let reader = &mut Decoder::new(bytes);
    let kind = RAFT_TYPES.iter().find(|(code, _)| *code == tag).map(|(_, kind)| *kind);
    let msg_type = kind.ok_or(DecodeError("message tag"))?;
    let mut message = Message { msg_type, reject: flag(reader, "reject")?, ..Message::default() };
    message.term = reader.varint("term")?;
    message.log_term = reader.varint("log term")?;
    message.index = reader.varint("index")?;
    message.commit = reader.varint("commit")?;
    message.commit_term = reader.varint("commit term")?;
    message.reject_hint = reader.varint("reject hint")?;
    message.request_snapshot = reader.varint("request snapshot")?;
    message.context = bytes.slice_ref(reader.bytes("context")?);
    let count = reader.count("entries")?;
    // The first entry contains the context of the read request. The `raft` crate does not check that this entry exists.
    if msg_type == MessageType::MsgReadIndex && count == 0 {
        return Err(DecodeError("entries"));
    }
    if matches!(msg_type, MessageType::MsgReadIndexResp) && count == 0 {
        return Err(DecodeError("entries"));
    }
    for _ in 0..count {
        message.entries.push(take_wire_entry(bytes, reader)?);
    }
    // The `raft` crate does not check that the entries have successive indexes.
    let dense = (message.index.saturating_add(1)..).zip(&message.entries).all(|(i, entry)| entry.index == i);
    if msg_type == MessageType::MsgAppend && (!dense || message.index.checked_add(count as u64).is_none()) {
        return Err(DecodeError("entries"));
    }
    if msg_type == MessageType::MsgSnapshot {
        let mut metadata = SnapshotMetadata { index: reader.varint("snapshot index")?, ..Default::default() };
        metadata.term = reader.varint("snapshot term")?;
        metadata.set_conf_state(take_members(reader)?);
        let mut snapshot =
            Snapshot { data: bytes.slice_ref(reader.bytes("snapshot data")?), ..Default::default() };
        snapshot.set_metadata(metadata);
        message.set_snapshot(snapshot);
    }
    reader.end("message")?;
    Ok(message)
}

fn take_wire_entry(bytes: &Bytes, reader: &mut Decoder<'_>) -> Result<Entry, DecodeError> {
    Ok(Entry {
        index: reader.varint("entry index")?,
        term: reader.varint("entry term")?,
        entry_type: entry_type(reader.u8("entry type")?)?,
        context: bytes.slice_ref(reader.bytes("entry context")?),
        data: bytes.slice_ref(reader.bytes("entry data")?),
        ..Entry::default()
    })
}

#[cfg(test)]
pub(crate) mod tests {
    use core_types::NodeId;
    use proptest::prelude::*;

    use super::*;

    fn message_of(code: usize, numbers: &[u64], context: &[u8], data: &[Vec<u8>]) -> Message {
        let mut message = Message { msg_type: RAFT_TYPES[code % RAFT_TYPES.len()].1, ..Message::default() };
        message.reject = numbers[0] % 2 == 1;
        message.term = numbers[1];
        message.log_term = numbers[2];
        message.index = numbers[3] >> 1;
        message.commit = numbers[4];
        message.commit_term = numbers[5];
        message.reject_hint = numbers[6];
        message.request_snapshot = numbers[7];
        message.context = Bytes::copy_from_slice(context);
        for (nth, data) in (1..).zip(data) {
            let mut entry = Entry { index: message.index + nth, term: numbers[0], ..Entry::default() };
            entry.entry_type = entry_type((nth % 3) as u8).expect("codes 0 to 2 are entry types");
            entry.data = Bytes::copy_from_slice(data);
            entry.context = Bytes::copy_from_slice(context);
            message.entries.push(entry);
        }
        if message.msg_type == MessageType::MsgSnapshot {
            let mut metadata = SnapshotMetadata { index: numbers[1], term: numbers[2], ..Default::default() };
            metadata.set_conf_state(crate::wal_records::voters_only(&numbers[..3]));
            let mut snapshot = Snapshot { data: Bytes::copy_from_slice(context), ..Default::default() };
            snapshot.set_metadata(metadata);
            message.set_snapshot(snapshot);
        }
        message
    }

    proptest! {
        #[test]
        fn frames_round_trip(
            code: usize,
            numbers in proptest::collection::vec(any::<u64>(), 8),
            context: Vec<u8>,
            data in proptest::collection::vec(any::<Vec<u8>>(), 1..4),
            stalled: bool,
        ) {
            let incarnation = Incarnation { number: numbers[0], nonce: numbers[1], log_found: numbers[2], log_durable: numbers[3] };
            let id = ProposalId { origin: NodeId(numbers[0]), incarnation: numbers[1], number: numbers[2], lowest: numbers[3] };
            let messages = vec![
                GroupMessage::Raft(Box::new(message_of(code, &numbers, &context, &data))),
                GroupMessage::Propose { id, entry: Bytes::from(context.clone()) },
                GroupMessage::Notification { number: numbers[7], note: Bytes::from(context.clone()) },
                GroupMessage::NotificationAck { number: numbers[7], answer: Bytes::from(context) },
                GroupMessage::ChangeMembers { members: crate::wal_records::voters_only(&numbers) },
                GroupMessage::Quiesce { term: numbers[4], index: numbers[5] },
                GroupMessage::Snapshot(SnapshotMessage::NotFound { snapshot: numbers[6] }),
            ];
            for frame in [
                NodeFrame::GroupMessages(messages.into_iter().map(|message| (GroupId(numbers[6]), message)).collect()),
                NodeFrame::Heartbeat {
                    stalled,
                    serves_clients: !stalled,
                    schema_version: u128::from(numbers[6]) << 64 | u128::from(numbers[7]),
                    time: Hlc(numbers[5]),
                    wall_micros: numbers[4],
                    oldest_batch: stalled.then_some(Hlc(numbers[4])),
                    lives: numbers.clone(),
                    confirmed_micros: stalled.then_some(numbers[3]),
                    disk_level: DiskLevel::ALL[numbers[2] as usize % DiskLevel::ALL.len()],
                    sync_ms: if stalled { numbers[1] as u32 } else { 0 },
                },
                NodeFrame::Rejected { start: numbers[4], life: numbers[5] },
            ] {
                prop_assert_eq!(decode(&incarnation.frame(&frame)), Ok((incarnation, frame)));
            }
        }

        #[test]
        fn arbitrary_bytes_never_panic(bytes: Vec<u8>) {
            let _ = decode(&bytes);
            let _ = take_message(&bytes);
        }
    }

    #[test]
    fn internal_messages_and_entries_with_gaps_are_rejected() {
        let mut append = message_of(0, &[1; 8], b"", &[vec![1], vec![2]]);
        append.entries[1].index += 1;
        let mut out = Encoder::new();
        put_raft(&mut out, &append);
        assert_eq!(take_message(&out.into_vec()), Err(DecodeError("entries")));
        for tag in (0..=u8::MAX).filter(|tag| !(1..=13).contains(tag) && !(PROPOSE..=HEARD).contains(tag)) {
            assert!(take_message(&[tag; 40]).is_err(), "{tag}");
        }
    }
}

//! Defines the streams of the write-ahead log (WAL), and encodes their records.
//!
//! | stream | records |
//! |---|---|
//! | 0 | internal to the WAL |
//! | 1 node | upper bound of the hybrid logical clock: `hlc u64` |
//! | 2 tables | mutations of tables: one or more [`core_types::Mutation`]s |
//! | 3 incarnations | latest incarnation of each other node: `(node varint, number varint, nonce u64)...` |
//! | 4 partitions | Raft groups of all partitions of topics: see `wal_stream.rs` of the crate `logs` |
//! | 16 + group | Raft group: see [`RaftRecord`] |
//!
//! The number of a stream or record kind is never reused for another purpose. Records contain ids instead of names, so
//! the WAL can be replayed without the catalog.

use std::collections::BTreeSet;

use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder, GroupId, NodeId, StreamId};
use raft::eraftpb::{ConfState, Entry, EntryType, HardState};

/// Stream of the upper bound of the node's hybrid logical clock.
pub const NODE: StreamId = StreamId(1);
/// Stream of the mutations of all tables.
pub const TABLES: StreamId = StreamId(2);
/// Stream of the latest known incarnations of other nodes. Only its last record is valid.
pub const INCARNATIONS: StreamId = StreamId(3);
/// Stream of the Raft groups of all partitions.
pub const PARTITIONS: StreamId = StreamId(4);
const FIRST_GROUP: u64 = 16;

pub fn stream_of(group: GroupId) -> StreamId {
    StreamId(FIRST_GROUP + group.0)
}

/// Returns the Raft group of a stream, or `None` if the stream belongs to no group.
pub fn group_of(stream: StreamId) -> Option<GroupId> {
    stream.0.checked_sub(FIRST_GROUP).map(GroupId)
}

/// A WAL record of a Raft group.
///
/// ```text
/// 1 bootstrap           members
/// 2 entry               index | term | type u8 | data
/// 3 hard state          term | vote | commit index
/// 7 truncated state     index | term | members | hard state | generation | sole voter u8
/// 8 entry               index | term | type u8 | context length | context | data
/// 9 installed snapshot  the fields of kind 7
/// 10 entry copy         a record of kind 2 or 8
/// 11 end of copies
/// members = voters | learners | outgoing voters | next learners | auto leave u8
///           each of the four lists is a count and the ids of nodes
/// ```
/// Integers are varints unless stated otherwise. Kinds 4 to 6 were snapshots in disk format 1.
///
/// - *Bootstrap* creates the group, whose log begins after entry [`BOOTSTRAP_INDEX`]. The record contains the initial
///   members, which are valid until the state machine's tree contains members.
/// - An *entry* replaces the entries with the same or a higher index in earlier records. Kind 8 is for entries with a
///   context.
/// - A *truncated state* says that the state machine's tree durably contains the changes of all entries up to `index`.
///   The WAL may then drop these entries, but must keep the entries after `index`. All other earlier records of the
///   group may be dropped too, so this record repeats the initial members and the hard state.
/// - An *installed snapshot* says that the replica has replaced its state with a snapshot from another replica. The
///   snapshot is in a new tree, whose number is `generation`. The record replaces all earlier records of the group (see
///   [`crate::snapshot`]).
/// - *Entry copies* take effect as entries, all at once, if an *end of copies* follows them directly. So a crash between
///   two copies loses no entry.
#[derive(Debug, PartialEq)]
pub enum RaftRecord {
    /// Creates the group on this replica.
    Bootstrap {
        /// Initial members of the group.
        members: ConfState,
    },
    /// A log entry.
    Entry(Entry),
    /// The term, vote and commit index of the replica.
    HardState(HardState),
    /// The tree of the state machine durably contains the changes of all entries up to an index.
    TruncatedState(TruncatedState),
    /// A snapshot from another replica has replaced the state and the log.
    SnapshotInstalled(TruncatedState),
    /// Repeats an entry of a halted replica, so that the WAL can drop the original. The copy of a skipped entry has no data.
    EntryCopy(Entry),
    /// Ends a series of [`RaftRecord::EntryCopy`]. Recovery ignores copies that no such record follows.
    EndOfCopies,
}

/// Describes the stored state of a group. The state contains the changes of all entries up to `index`, and the log
/// continues after `index`.
#[derive(Debug, PartialEq)]
pub struct TruncatedState {
    /// Index of the last entry that the state contains.
    pub index: u64,
    /// Term of the entry at `index`.
    pub term: u64,
    /// Initial members of the group. The current members are stored with the state.
    pub members: ConfState,
    /// Hard state of the replica when the record was written.
    pub hard_state: HardState,
    /// Generation of the tree that contains the stored state.
    pub generation: u64,
    /// `true` if this replica was the only voter when the record was written. If the state of such a replica becomes
    /// corrupt, no other replica can provide a copy.
    pub is_sole_voter: bool,
}

/// Index after which the log of a new group begins. No replica has an entry at this index. A replica that joins later
/// with an empty log must therefore begin with a snapshot, which also contains the members.
pub const BOOTSTRAP_INDEX: u64 = 1;
/// Term in which a new group begins. It counts as the term of [`BOOTSTRAP_INDEX`].
pub const BOOTSTRAP_TERM: u64 = 1;

/// Returns the hard state with which the initial members of a group begin.
pub fn bootstrap_hard_state() -> HardState {
    HardState { term: BOOTSTRAP_TERM, commit: BOOTSTRAP_INDEX, ..HardState::default() }
}

const BOOTSTRAP: u8 = 1;
const ENTRY: u8 = 2;
const HARD_STATE: u8 = 3;
const TRUNCATED_STATE: u8 = 7;
const ENTRY_WITH_CONTEXT: u8 = 8;
const INSTALLED: u8 = 9;
const ENTRY_COPY: u8 = 10;
const END_OF_COPIES: u8 = 11;

impl RaftRecord {
    /// Encodes the record for the WAL.
    pub fn encode(&self) -> Bytes {
        let mut out = Encoder::new();
        match self {
            RaftRecord::Bootstrap { members } => {
                out.u8(BOOTSTRAP);
                put_members(&mut out, members);
            }
            RaftRecord::Entry(entry) => put_entry(entry, &mut out),
            RaftRecord::HardState(hard_state) => {
                out.u8(HARD_STATE);
                put_hard_state(&mut out, hard_state);
            }
            RaftRecord::TruncatedState(truncated_state) => truncated_state.put(TRUNCATED_STATE, &mut out),
            RaftRecord::SnapshotInstalled(truncated_state) => truncated_state.put(INSTALLED, &mut out),
            RaftRecord::EntryCopy(entry) => {
                out.u8(ENTRY_COPY);
                put_entry(entry, &mut out);
            }
            RaftRecord::EndOfCopies => out.u8(END_OF_COPIES),
        }
        out.into_vec().into()
    }

    /// Decodes a record that [`RaftRecord::encode`] wrote.
    pub fn decode(bytes: &[u8]) -> Result<RaftRecord, DecodeError> {
        let mut reader = Decoder::new(bytes);
        let record = match reader.u8("Raft record kind")? {
            BOOTSTRAP => RaftRecord::Bootstrap { members: take_members(&mut reader)? },
            kind @ (ENTRY | ENTRY_WITH_CONTEXT) => {
                RaftRecord::Entry(take_entry(&mut reader, kind == ENTRY_WITH_CONTEXT)?)
            }
            HARD_STATE => RaftRecord::HardState(take_hard_state(&mut reader)?),
            TRUNCATED_STATE => RaftRecord::TruncatedState(TruncatedState::take(&mut reader)?),
            INSTALLED => RaftRecord::SnapshotInstalled(TruncatedState::take(&mut reader)?),
            ENTRY_COPY => match reader.u8("kind of a copied entry")? {
                kind @ (ENTRY | ENTRY_WITH_CONTEXT) => {
                    RaftRecord::EntryCopy(take_entry(&mut reader, kind == ENTRY_WITH_CONTEXT)?)
                }
                _ => return Err(DecodeError("kind of a copied entry")),
            },
            END_OF_COPIES => RaftRecord::EndOfCopies,
            _ => return Err(DecodeError("Raft record kind")),
        };
        reader.end("Raft record")?;
        Ok(record)
    }
}

impl TruncatedState {
    fn put(&self, kind: u8, out: &mut Encoder) {
        out.u8(kind);
        out.varint(self.index);
        out.varint(self.term);
        put_members(out, &self.members);
        put_hard_state(out, &self.hard_state);
        out.varint(self.generation);
        out.u8(u8::from(self.is_sole_voter));
    }

    fn take(reader: &mut Decoder<'_>) -> Result<TruncatedState, DecodeError> {
        let truncated_state = TruncatedState {
            index: reader.varint("truncated index")?,
            term: reader.varint("truncated term")?,
            members: take_members(reader)?,
            hard_state: take_hard_state(reader)?,
            generation: reader.varint("generation")?,
            is_sole_voter: flag(reader, "sole voter")?,
        };
        let is_valid = truncated_state.generation < lsm::TableStore::MAX_GENERATIONS;
        if is_valid { Ok(truncated_state) } else { Err(DecodeError("generation")) }
    }
}

/// Encodes the start of the [`RaftRecord::Entry`] record of each entry. The entry's data completes the record. The results
/// share one allocation, which is freed when all of them are dropped.
pub(crate) fn encode_entry_heads<'e>(
    entries: impl Iterator<Item = &'e Entry> + Clone,
) -> impl Iterator<Item = (Bytes, &'e Entry)> {
    let mut out =
        Encoder::with_capacity(entries.clone().map(|entry| entry_bytes(entry) - entry.data.len()).sum());
    let put = |entry| {
        let start = out.len();
        put_entry_head(entry, &mut out);
        (out.len() - start, entry)
    };
    let lengths: Vec<_> = entries.map(put).collect();
    let mut heads = Bytes::from(out.into_vec());
    lengths.into_iter().map(move |(length, entry)| (heads.split_to(length), entry))
}

/// Estimates the size of an entry in the WAL or in a message, in bytes.
pub(crate) fn entry_bytes(entry: &Entry) -> usize {
    const NUMBERS: usize = 24;
    NUMBERS + entry.data.len() + entry.context.len()
}

fn put_entry(entry: &Entry, out: &mut Encoder) {
    put_entry_head(entry, out);
    out.raw(&entry.data);
}

fn put_entry_head(entry: &Entry, out: &mut Encoder) {
    out.u8(if entry.context.is_empty() { ENTRY } else { ENTRY_WITH_CONTEXT });
    out.varint(entry.index);
    out.varint(entry.term);
    out.u8(entry_type_code(entry.entry_type));
    if !entry.context.is_empty() {
        out.bytes(&entry.context);
    }
}

fn take_entry(reader: &mut Decoder<'_>, with_context: bool) -> Result<Entry, DecodeError> {
    let mut entry = Entry { index: reader.varint("entry index")?, ..Entry::default() };
    entry.term = reader.varint("entry term")?;
    entry.entry_type = entry_type(reader.u8("entry type")?)?;
    if with_context {
        entry.context = Bytes::copy_from_slice(reader.bytes("entry context")?);
        // An entry without a context must use the other record kind, so that each entry has only one valid encoding.
        if entry.context.is_empty() {
            return Err(DecodeError("entry context"));
        }
    }
    let data = reader.rest();
    entry.data = Bytes::copy_from_slice(reader.take(data.len(), "entry data")?);
    Ok(entry)
}

/// Returns the code of an entry type in the WAL and in messages.
pub(crate) fn entry_type_code(entry_type: EntryType) -> u8 {
    match entry_type {
        EntryType::EntryNormal => 0,
        EntryType::EntryConfChange => 1,
        EntryType::EntryConfChangeV2 => 2,
    }
}

/// Returns the entry type for a code of [`entry_type_code`].
pub(crate) fn entry_type(code: u8) -> Result<EntryType, DecodeError> {
    match code {
        0 => Ok(EntryType::EntryNormal),
        1 => Ok(EntryType::EntryConfChange),
        2 => Ok(EntryType::EntryConfChangeV2),
        _ => Err(DecodeError("entry type")),
    }
}

pub(crate) fn put_hard_state(out: &mut Encoder, hard_state: &HardState) {
    out.varint(hard_state.term);
    out.varint(hard_state.vote);
    out.varint(hard_state.commit);
}

pub(crate) fn take_hard_state(reader: &mut Decoder<'_>) -> Result<HardState, DecodeError> {
    let mut hard_state = HardState { term: reader.varint("term")?, ..HardState::default() };
    hard_state.vote = reader.varint("vote")?;
    hard_state.commit = reader.varint("commit")?;
    Ok(hard_state)
}

pub(crate) fn put_members(out: &mut Encoder, members: &ConfState) {
    let ConfState { voters, learners, voters_outgoing, learners_next, auto_leave, .. } = members;
    for ids in [voters, learners, voters_outgoing, learners_next] {
        out.varint(ids.len() as u64);
        ids.iter().for_each(|id| out.varint(*id));
    }
    out.u8(u8::from(*auto_leave));
}

pub fn take_members(reader: &mut Decoder<'_>) -> Result<ConfState, DecodeError> {
    let mut ids = || reader.list("members", |reader| reader.varint("member"));
    let members = ConfState {
        voters: ids()?,
        learners: ids()?,
        voters_outgoing: ids()?,
        learners_next: ids()?,
        ..ConfState::default()
    };
    Ok(ConfState { auto_leave: flag(reader, "members")?, ..members })
}

/// Returns a configuration with these voters and no other members.
pub fn voters_only(voters: &[u64]) -> ConfState {
    ConfState { voters: voters.to_vec(), ..ConfState::default() }
}

/// Encodes an upper bound of the hybrid logical clock as a record of the stream [`NODE`].
pub fn encode_clock_bound(bound: core_types::Hlc) -> Vec<u8> {
    bound.0.to_le_bytes().to_vec()
}

/// Decodes a record that [`encode_clock_bound`] wrote.
pub fn decode_clock_bound(bytes: &[u8]) -> Result<core_types::Hlc, DecodeError> {
    let mut reader = Decoder::new(bytes);
    let bound = core_types::Hlc(reader.u64("clock bound")?);
    reader.end("clock bound")?;
    Ok(bound)
}

/// Encodes the incarnations of other nodes as a record of the stream [`INCARNATIONS`].
pub fn encode_incarnations(incarnations: &[(NodeId, IncarnationId)]) -> Vec<u8> {
    let mut out = Encoder::new();
    for (node, incarnation) in incarnations {
        out.varint(node.0);
        out.varint(incarnation.number);
        out.u64(incarnation.nonce);
    }
    out.into_vec()
}

/// Decodes a record that [`encode_incarnations`] wrote.
pub fn decode_incarnations(bytes: &[u8]) -> Result<Vec<(NodeId, IncarnationId)>, DecodeError> {
    let mut reader = Decoder::new(bytes);
    let mut incarnations = Vec::new();
    while !reader.is_empty() {
        let node = NodeId(reader.varint("node")?);
        incarnations.push((
            node,
            IncarnationId {
                number: reader.varint("incarnation number")?,
                nonce: reader.u64("incarnation nonce")?,
            },
        ));
    }
    Ok(incarnations)
}

/// Decodes a boolean, which is stored as the byte 0 or 1.
pub(crate) fn flag(reader: &mut Decoder<'_>, what: &'static str) -> Result<bool, DecodeError> {
    match reader.u8(what)? {
        0 => Ok(false),
        1 => Ok(true),
        _ => Err(DecodeError(what)),
    }
}

/// Identifies one start of a node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct IncarnationId {
    /// Number of the start. The first start of a node has the number 1.
    pub number: u64,
    /// Random number that was drawn at this start.
    pub nonce: u64,
}

/// Returns all members except `excluded`.
pub(crate) fn others(conf: &ConfState, excluded: u64) -> BTreeSet<u64> {
    let ConfState { voters, learners, voters_outgoing, learners_next, .. } = conf;
    let all = [voters, learners, voters_outgoing, learners_next].into_iter().flatten().copied();
    all.filter(|id| *id != excluded).collect()
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    fn hard_state(term: u64, vote: u64, commit: u64) -> HardState {
        HardState { term, vote, commit, ..HardState::default() }
    }

    proptest! {
        #[test]
        fn records_round_trip(
            a: u64, b: u64, c: u64, data: Vec<u8>, context: Vec<u8>, auto_leave: bool,
            ids in proptest::collection::vec(proptest::collection::vec(any::<u64>(), 0..200), 4),
        ) {
            let mut entry = Entry { index: a, term: b, ..Entry::default() };
            entry.data = data.into();
            entry.context = context.into();
            let mut members = voters_only(&ids[0]);
            members.learners = ids[1].clone();
            members.voters_outgoing = ids[2].clone();
            members.learners_next = ids[3].clone();
            members.auto_leave = auto_leave;
            let truncated_state = |generation| {
                let (members, hard_state) = (members.clone(), hard_state(a, b, c));
                TruncatedState { index: a, term: b, members, hard_state, generation, is_sole_voter: auto_leave }
            };
            for record in [
                RaftRecord::Bootstrap { members: members.clone() },
                RaftRecord::Entry(entry),
                RaftRecord::HardState(hard_state(a, b, c)),
                RaftRecord::TruncatedState(truncated_state(0)),
                RaftRecord::SnapshotInstalled(truncated_state(c % lsm::TableStore::MAX_GENERATIONS)),
            ] {
                let bytes = record.encode();
                prop_assert_eq!(RaftRecord::decode(&bytes), Ok(record));
            }
        }

        #[test]
        fn incarnations_round_trip(incarnations: Vec<(u64, u64, u64)>) {
            let incarnation = |(node, number, nonce)| (NodeId(node), IncarnationId { number, nonce });
            let incarnations: Vec<_> = incarnations.into_iter().map(incarnation).collect();
            prop_assert_eq!(decode_incarnations(&encode_incarnations(&incarnations)), Ok(incarnations));
        }

        #[test]
        fn arbitrary_bytes_never_panic(bytes: Vec<u8>) {
            let _ = decode_incarnations(&bytes);
            let _ = RaftRecord::decode(&bytes);
            let _ = decode_clock_bound(&bytes);
        }
    }
}

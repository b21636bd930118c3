//! Fuzz targets for the decoders of log records, catalog commands, Paxos acceptors and frames of other nodes.

use api::{
    AccessChange, Column, ColumnKind, KeyInterval, Locality, NewTable, NodeDescriptor, NodeState,
    Permissions, Placement, ResourceName, SchemaChange, TableAlteration, UserType, VersionRange,
};
use bytes::Bytes;
use catalog::{
    CatalogCommand,
    ring_change::{CopiedRange, RingStep},
};
use core_types::{
    Cell, ColumnId, Decoder, Element, Encoder, GroupId, Hlc, KeyspaceId, Mutation, NodeId, RoleId, TableId,
};
use multi_raft::{
    replica::message::{self, GroupMessage, Incarnation, NodeFrame},
    snapshot::{ChunkRequest, SnapshotMessage},
    wal_records::{
        RaftRecord, TruncatedState, decode_clock_bound, encode_clock_bound, group_of, stream_of, voters_only,
    },
};
use quorum::paxos::Acceptor;
use raft::eraftpb::{Entry, HardState};
use runtime::fuzz_inputs::FuzzTarget;

/// All fuzz targets. Each target checks that a decoded value can be encoded, and that the encoding decodes to the same
/// value.
pub const TARGETS: [FuzzTarget; 5] = [
    FuzzTarget { name: "node_record", samples: records, read: record },
    FuzzTarget { name: "node_mutation", samples: mutations, read: mutation },
    FuzzTarget { name: "node_catalog", samples: commands, read: command },
    FuzzTarget { name: "node_paxos", samples: acceptors, read: acceptor },
    FuzzTarget { name: "node_frame", samples: frames, read: frame },
];

fn records() -> Vec<Vec<u8>> {
    let hard_state = HardState { term: 3, vote: 1, commit: 9, ..HardState::default() };
    let mut entry = Entry { index: 9, term: 3, ..Entry::default() };
    entry.data = b"a proposed entry".to_vec().into();
    let mut forwarded = entry.clone();
    forwarded.context = b"a forwarded proposal".to_vec().into();
    let base = |generation| TruncatedState {
        index: 9,
        term: 3,
        members: voters_only(&[1]),
        hard_state: hard_state.clone(),
        generation,
        is_sole_voter: generation == 0,
    };
    let all = [
        RaftRecord::Bootstrap { members: voters_only(&[1, 2, 300]) },
        RaftRecord::Entry(forwarded),
        RaftRecord::Entry(entry),
        RaftRecord::HardState(hard_state.clone()),
        RaftRecord::TruncatedState(base(0)),
        RaftRecord::SnapshotInstalled(base(7)),
        RaftRecord::EntryCopy(Default::default()),
        RaftRecord::EndOfCopies,
    ];
    let bound = encode_clock_bound(Hlc(77 << 20));
    all.iter().map(|record| record.encode().into()).chain([bound]).collect()
}

/// Decodes a record of a Raft group or of the node.
fn record(bytes: &[u8]) -> bool {
    let record = RaftRecord::decode(bytes);
    if let Ok(record) = &record {
        assert_eq!(RaftRecord::decode(&record.encode()).as_ref(), Ok(record));
    }
    let bound = decode_clock_bound(bytes);
    if let Ok(bound) = bound {
        assert_eq!(encode_clock_bound(bound), bytes);
    }
    assert_eq!(group_of(stream_of(GroupId(7))), Some(GroupId(7)));
    record.is_ok() || bound.is_ok()
}

fn mutations() -> Vec<Vec<u8>> {
    let live = Cell::live(70, Bytes::from_static(b"value"));
    let brief = Cell { ttl_seconds: 9, expires_at_seconds: 1000, ..live.clone() };
    let gone = Cell { value: None, ..Cell::live(65, Bytes::new()) };
    let element =
        |key: &'static [u8], cell| Element { column: ColumnId(2), key: Bytes::from_static(key), cell };
    let elements = vec![element(b"", live.clone()), element(b"key", gone.clone())];
    let cells = vec![(ColumnId(1), live), (ColumnId(4), brief), (ColumnId(9), gone)];
    let clustering = Bytes::from_static(b"c");
    let changes = vec![
        core_types::PartitionChange::Row {
            clustering: clustering.clone(),
            cells: cells.clone(),
            elements: Vec::new(),
        },
        core_types::PartitionChange::Row { clustering, cells, elements },
        core_types::PartitionChange::delete_rows(Bytes::new(), Some(Bytes::from_static(b"z")), 5),
        core_types::PartitionChange::delete_rows(Bytes::from_static(b"a"), None, 5),
        core_types::PartitionChange::DeletePartition { timestamp: -1, died_at_seconds: 1000 },
    ];
    let mut out = Encoder::new();
    Mutation { table: TableId(7), key: Bytes::from_static(b"key"), changes }.encode(&mut out);
    vec![out.into_vec()]
}

/// Decodes a mutation. Checks that the mutation does not take much more memory than its encoding.
fn mutation(bytes: &[u8]) -> bool {
    let Ok(mutation) = Mutation::decode(&mut Decoder::new(bytes)) else { return false };
    // Even cells whose encoding has only a few bytes must stay within this factor.
    assert!(
        mutation.memory_bytes() <= 64 + 32 * bytes.len(),
        "{} of {}",
        mutation.memory_bytes(),
        bytes.len()
    );
    // A time to live without an expiry time can be decoded, but is not encoded again. So the test compares the first
    // encoding with the second one, not with the input.
    let written = |mutation: &Mutation| {
        let mut out = Encoder::new();
        mutation.encode(&mut out);
        out.into_vec()
    };
    let once = written(&mutation);
    let again = Mutation::decode(&mut Decoder::new(&once)).map(|mutation| written(&mutation));
    assert_eq!(again, Ok(once));
    true
}

fn commands() -> Vec<Vec<u8>> {
    let map = || [("class".to_owned(), "SimpleStrategy".to_owned())].into();
    let column =
        |id, kind| Column { id: ColumnId(id), name: "c".to_owned(), kind, type_name: "int".to_owned() };
    let columns = vec![
        column(0, ColumnKind::PartitionKey),
        column(1, ColumnKind::Clustering { descending: true }),
        column(2, ColumnKind::Static),
        column(300, ColumnKind::Regular),
    ];
    let (keyspace, name) = ("s".to_owned(), "t".to_owned());
    let node = NodeDescriptor {
        id: NodeId(1),
        host_uuid: 7,
        locality: Locality::default(),
        state: NodeState::Active,
        version_range: VersionRange::BUILD,

        tokens: vec![-5, 9],
        addresses: [("cql".to_owned(), ([127, 0, 0, 1].into(), 9042))].into(),
        security: None,
    };
    let alter =
        |alteration| SchemaChange::AlterTable { keyspace: keyspace.clone(), name: name.clone(), alteration };
    let fields = vec![("x".to_owned(), "int".to_owned()), ("y".to_owned(), "text".to_owned())];
    let user_type = UserType { name: name.clone(), fields: fields.clone() };
    let draft = NewTable {
        keyspace: keyspace.clone(),
        name: name.clone(),
        uuid: 9,
        columns: columns.clone(),
        options: map(),
    };
    let schema_changes = [
        SchemaChange::CreateKeyspace { name: keyspace.clone(), replication: map(), durable_writes: true },
        SchemaChange::CreateTable(draft),
        SchemaChange::TruncateTable { keyspace: keyspace.clone(), name: name.clone() },
        SchemaChange::DropTable { keyspace: keyspace.clone(), name: name.clone() },
        SchemaChange::DropKeyspace { name: keyspace.clone() },
        SchemaChange::AlterKeyspace {
            name: keyspace.clone(),
            replication: Some(map()),
            durable_writes: Some(false),
        },
        SchemaChange::AlterKeyspace { name: keyspace.clone(), replication: None, durable_writes: None },
        alter(TableAlteration::AddColumns(columns)),
        alter(TableAlteration::DropColumns { names: vec!["c".to_owned()], dropped_at_micros: 7 }),
        alter(TableAlteration::RenameColumns(vec![("c".to_owned(), "d".to_owned())])),
        alter(TableAlteration::SetOptions(map())),
        SchemaChange::CreateType { keyspace: keyspace.clone(), user_type: user_type.clone() },
        SchemaChange::AlterType { keyspace: keyspace.clone(), before: user_type, fields },
        SchemaChange::DropType { keyspace: keyspace.clone(), name: name.clone() },
        SchemaChange::CreateIndex {
            keyspace: keyspace.clone(),
            table: name.clone(),
            name: "i".to_owned(),
            target: "c".to_owned(),
            options: map(),
        },
        SchemaChange::SetIndexReady {
            keyspace: keyspace.clone(),
            table: name.clone(),
            index: TableId(300),
            node: NodeId(2),
        },
        SchemaChange::DropIndex { keyspace: keyspace.clone(), name: "i".to_owned() },
    ];
    let access_changes = [
        AccessChange::CreateRole {
            name: name.clone(),
            is_superuser: false,
            can_login: true,
            verifiers: map(),
        },
        AccessChange::AlterRole {
            name: name.clone(),
            is_superuser: None,
            can_login: Some(false),
            verifiers: map(),
        },
        AccessChange::DropRole { name: name.clone() },
        AccessChange::GrantRole { role: name.clone(), member: "m".to_owned() },
        AccessChange::RevokeRole { role: name.clone(), member: "m".to_owned() },
        AccessChange::RequireLogin { protocol: "etcd".to_owned(), is_required: true },
        AccessChange::Grant {
            role: name.clone(),
            resource: ResourceName::Table(keyspace, name.clone()),
            permissions: Permissions(8),
        },
        AccessChange::Grant {
            role: name.clone(),
            resource: ResourceName::Keys(KeyInterval::prefix(b"/a")),
            permissions: Permissions(8),
        },
        AccessChange::Revoke {
            role: name,
            resource: ResourceName::Znodes("/a".to_owned()),
            permissions: Permissions(8),
        },
    ];
    let all = [
        CatalogCommand::RegisterNode { cluster: 7, cluster_name: "c".to_owned(), node: node.clone() },
        CatalogCommand::JoinNode { node, replaces: Some(NodeId(3)) },
        CatalogCommand::DefineGroup { id: GroupId(5), name: "tally".to_owned(), creator: Some(NodeId(2)) },
        CatalogCommand::SetPlacement {
            group: GroupId(5),
            wanted: Placement { voters: vec![NodeId(1)], learners: vec![NodeId(2)] },
        },
        CatalogCommand::RaiseVersion(2),
        CatalogCommand::SetNodeState { id: NodeId(2), state: NodeState::Removed },
        CatalogCommand::AnnounceNode { address: ([10, 0, 0, 4].into(), 7071), is_learner: true },
        CatalogCommand::SetNodeAddress { id: NodeId(2), address: ([10, 0, 0, 4].into(), 7071) },
        CatalogCommand::StepRing {
            keyspace: KeyspaceId(1),
            version: 3,
            step: RingStep::Copied(vec![CopiedRange { last: -5, bytes: 9, began_micros: 7 }]),
        },
        CatalogCommand::StepRing { keyspace: KeyspaceId(1), version: 4, step: RingStep::Removed(NodeId(2)) },
        CatalogCommand::RestoreBackup(vec![(Bytes::from_static(b"m"), Bytes::from_static(b"1"))]),
    ];
    let origins = [(None, None), (Some(9), None), (Some(9), Some(RoleId(3)))].into_iter().cycle();
    let schema_changes =
        schema_changes.into_iter().chain(access_changes.map(SchemaChange::ChangeAccess)).zip(origins).map(
            |(change, (fingerprint, author))| CatalogCommand::ChangeSchema { change, fingerprint, author },
        );
    schema_changes.chain(all).map(|command| command.encode()).collect()
}

/// Decodes a command of the catalog.
fn command(bytes: &[u8]) -> bool {
    let Ok(command) = CatalogCommand::decode(bytes) else { return false };
    let _ = command.growth(&api::AccessRules::default());
    assert_eq!(CatalogCommand::decode(&command.encode()), Ok(command));
    true
}

/// Returns the states of two acceptors: one that has only given a promise, and one that has also accepted and committed
/// a decree.
fn acceptors() -> Vec<Vec<u8>> {
    let ballot = |out: &mut Encoder, time| {
        out.u64(time);
        out.u64(1);
    };
    let vote = |out: &mut Encoder, time| {
        out.u8(1);
        for time in [time, time, 1] {
            ballot(out, time);
        }
        out.bytes(b"value");
    };
    let (mut promised, mut voted) = (Encoder::new(), Encoder::new());
    for out in [&mut promised, &mut voted] {
        out.u8(1);
        ballot(out, 9);
    }
    promised.raw(&[0, 0]);
    vote(&mut voted, 8);
    vote(&mut voted, 5);
    vec![promised.into_vec(), voted.into_vec()]
}

/// Decodes the state of a Paxos acceptor.
fn acceptor(bytes: &[u8]) -> bool {
    let Ok(acceptor) = Acceptor::decode(bytes) else { return false };
    let again = acceptor.encode();
    assert!(Acceptor::decode(&again).is_ok_and(|acceptor| acceptor.encode() == again));
    true
}

/// Returns frames with a heartbeat, with messages about snapshots, and with a notification and its answer.
fn frames() -> Vec<Vec<u8>> {
    let incarnation = Incarnation { number: 3, nonce: 77, log_found: 300, log_durable: 301 };
    let chunk_request = ChunkRequest { snapshot: 9, number: 2, chain: 5, from: Bytes::from_static(b"key") };
    let mut records = Encoder::new();
    records.bytes(b"key");
    records.bytes(b"value");
    let chunk = chunk_request.answer(records.into_vec().into(), true);
    let all = [
        SnapshotMessage::RequestChunk(chunk_request),
        SnapshotMessage::Chunk(chunk),
        SnapshotMessage::NotFound { snapshot: 9 },
    ];
    let notifications = [
        GroupMessage::Notification { number: 4, note: Bytes::from_static(b"note") },
        GroupMessage::NotificationAck { number: 4, answer: Bytes::from_static(b"answer") },
    ];
    let messages = all.into_iter().map(GroupMessage::Snapshot).chain(notifications);
    let groups = messages.map(|message| (GroupId(7), message)).collect();
    let alive = NodeFrame::Heartbeat {
        stalled: true,
        serves_clients: true,
        schema_version: 5,
        time: Hlc(77 << 20),
        wall_micros: 78 << 20,
        oldest_batch: Some(Hlc(76 << 20)),
        lives: vec![77, 76],
        confirmed_micros: Some(79 << 20),
        disk_level: api::DiskLevel::High,
        sync_ms: 700,
    };
    [NodeFrame::GroupMessages(groups), alive].iter().map(|frame| incarnation.frame(frame).to_vec()).collect()
}

/// Decodes a frame from another node.
fn frame(bytes: &[u8]) -> bool {
    let Ok((incarnation, frame)) = message::decode(bytes) else { return false };
    if let NodeFrame::GroupMessages(messages) = &frame {
        for (_, message) in messages {
            if let GroupMessage::Snapshot(SnapshotMessage::Chunk(chunk)) = message {
                let bytes = |entries: Vec<(Bytes, Bytes)>| -> usize {
                    entries.iter().map(|(key, value)| key.len() + value.len()).sum()
                };
                assert!(chunk.entries().map_or(0, bytes) <= chunk.records.len());
            }
        }
    }
    assert_eq!(message::decode(&incarnation.frame(&frame)), Ok((incarnation, frame)));
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_decoder_panics_on_arbitrary_bytes() {
        for target in TARGETS {
            target.run(5, 20_000);
        }
    }
}

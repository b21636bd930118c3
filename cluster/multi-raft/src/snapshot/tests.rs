//! Transfers snapshots over an unreliable connection. The follower must install the whole state, or nothing.

#![allow(clippy::unwrap_used)]

use std::{collections::BTreeMap, sync::Arc};

use api::conformance::SeededRng;
use bytes::Bytes;
use core_types::{GroupId, Lsn, NodeId};
use lsm::{
    TableStore,
    tree::{Compression, StagedTree, TreeId, TreeSettings, WriteBatch, encode_overwrite},
};
use raft::eraftpb::{ConfState, Message, Snapshot, SnapshotMetadata};
use runtime::Disk;

use super::{FetchAction, SnapshotFetcher, SnapshotMessage, codec::SnapshotChunk, held_snapshots::*};

const LEADER: NodeId = NodeId(1);
const GROUP: GroupId = GroupId(5);

fn table_store(disk: Disk) -> TableStore {
    // The sizes are so small that even a short test writes several SSTs and compacts them.
    let settings = TreeSettings {
        block_bytes: 128,
        memtable_bytes: 1_000,
        all_memtables_bytes: 1 << 20,
        file_bytes: 1_000,
        level0_merge_runs: 2,
        base_level_bytes: 4_000,
        cache_bytes: 4_000,
        compression: Compression::None,
        ..TreeSettings::default()
    };
    TableStore::open(disk, settings).unwrap()
}

fn write(tables: &TableStore, position: u64, key: u64, value: Option<u64>) {
    let mut batch = WriteBatch::new();
    let tree = TableStore::state_machine_tree(GROUP, 0);
    let value = value.map(|value| vec![value as u8; 40]);
    batch.put(tree, key.to_be_bytes().to_vec(), encode_overwrite(value.as_deref()));
    tables.lsm().apply(Lsn(position), batch).unwrap();
}

fn records(tables: &TableStore, tree: TreeId) -> BTreeMap<Bytes, Bytes> {
    let tombstone = encode_overwrite(None);
    let scan = tables.lsm().scan(tree, Bytes::new(), None, false).unwrap().map(Result::unwrap);
    scan.filter(|(_, value)| *value != tombstone).collect()
}

fn current_state(tables: &TableStore, index: u64) -> SnapshotTree {
    SnapshotTree {
        snapshot: Arc::new(tables.lsm().snapshot()),
        tree: TableStore::state_machine_tree(GROUP, 0),
        index,
    }
}

fn offer(term: u64, index: u64) -> Box<Message> {
    let mut snapshot = Snapshot::default();
    snapshot.set_metadata(SnapshotMetadata { index, term, ..SnapshotMetadata::default() });
    let mut message = Message { term, ..Message::default() };
    message.set_snapshot(snapshot);
    Box::new(message)
}

/// Simulates a leader whose state keeps changing, a follower, and the messages between them.
struct Transfer {
    rng: SeededRng,
    leader: TableStore,
    held_snapshots: HeldSnapshots,
    follower: TableStore,
    snapshot_fetcher: SnapshotFetcher,
    stage: Option<(u64, StagedTree)>,
    /// Messages to the leader. `answers` contains the messages to the follower.
    requests: Vec<SnapshotMessage>,
    answers: Vec<SnapshotMessage>,
    installed: Option<u64>,
    requested: u64,
}

impl Transfer {
    fn new(seed: u64) -> Transfer {
        let leader = table_store(Disk::in_memory());
        let mut rng = SeededRng(seed);
        for position in 1..200 {
            write(&leader, position, rng.below(100), (rng.below(4) > 0).then_some(position));
        }
        Transfer {
            rng,
            leader,
            held_snapshots: HeldSnapshots::new(seed),
            follower: table_store(Disk::in_memory()),
            snapshot_fetcher: SnapshotFetcher::new(700),
            stage: None,
            requests: Vec::new(),
            answers: Vec::new(),
            installed: None,
            requested: 0,
        }
    }

    fn target(&self) -> TreeId {
        TableStore::state_machine_tree(GROUP, 1)
    }

    fn execute(&mut self, actions: Vec<FetchAction>) {
        for action in actions {
            match action {
                FetchAction::RequestChunk { of, chunk_request: request } => {
                    assert_eq!(of, LEADER);
                    self.requested += 1;
                    self.requests.push(SnapshotMessage::RequestChunk(request));
                }
                FetchAction::StageChunk { ticket, entries, last } => {
                    let stage = self.stage.take().filter(|stage| stage.0 == ticket).map(|stage| stage.1);
                    let mut stage = stage.unwrap_or_else(|| self.follower.lsm().stage_tree(self.target()));
                    stage.add(entries).unwrap();
                    if last {
                        stage.install().unwrap();
                    } else {
                        self.stage = Some((ticket, stage));
                    }
                    let actions = self.snapshot_fetcher.staged(ticket, true);
                    self.execute(actions);
                }
                FetchAction::Install(message) => {
                    self.installed = Some(message.get_snapshot().get_metadata().index);
                }
                FetchAction::Drop { ticket } => {
                    self.stage = self.stage.take().filter(|stage| stage.0 != ticket)
                }
            }
        }
    }

    /// Delivers a random message, or loses, duplicates, delays or damages it.
    fn deliver(&mut self, to_leader: bool) {
        let queue = if to_leader { &mut self.requests } else { &mut self.answers };
        if queue.is_empty() {
            return;
        }
        let nth = self.rng.below(queue.len() as u64) as usize;
        let message = if self.rng.below(4) == 0 { queue[nth].clone() } else { queue.remove(nth) };
        match message {
            _ if self.rng.below(8) == 0 => {}
            SnapshotMessage::RequestChunk(request) => {
                let answer = match self.held_snapshots.serve(NodeId(2), request.snapshot) {
                    Some(tree) => SnapshotMessage::Chunk(read_chunk(&tree, &request, 300).unwrap()),
                    None => SnapshotMessage::NotFound { snapshot: request.snapshot },
                };
                self.answers.push(answer);
            }
            SnapshotMessage::Chunk(mut chunk) => {
                if self.rng.below(8) == 0 && !chunk.records.is_empty() {
                    let mut bytes = chunk.records.to_vec();
                    let at = self.rng.below(bytes.len() as u64) as usize;
                    bytes[at] ^= 4;
                    chunk = SnapshotChunk { records: bytes.into(), ..chunk };
                }
                let actions = self.snapshot_fetcher.chunk(LEADER, &chunk);
                self.execute(actions);
            }
            SnapshotMessage::NotFound { snapshot } => {
                let actions = self.snapshot_fetcher.gone(LEADER, snapshot);
                self.execute(actions);
            }
            SnapshotMessage::NeedState { .. } => {
                unreachable!("this message is sent before a snapshot is offered")
            }
        }
    }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_snapshot_arrives_complete_over_an_unreliable_connection() {
    let (mut offers, mut requested) = (0, 0);
    for seed in 0..100 {
        let mut transfer = Transfer::new(seed);
        let (mut index, mut expected, mut current) = (0, BTreeMap::new(), None);
        for step in 0..100_000u64 {
            if transfer.installed.is_some() {
                break;
            }
            match transfer.rng.below(100) {
                0..40 => transfer.deliver(true),
                40..80 => transfer.deliver(false),
                80..95 => {
                    let actions = transfer.snapshot_fetcher.tick();
                    transfer.execute(actions);
                }
                // The leader's state changes during the transfer.
                95..98 => write(&transfer.leader, 1_000 + step, transfer.rng.below(100), Some(step)),
                _ if !transfer.snapshot_fetcher.is_busy() || transfer.rng.below(4) == 0 => {
                    // The leader offers a new snapshot, as after a restart of the leader or the follower.
                    index += 1;
                    offers += 1;
                    expected = records(&transfer.leader, TableStore::state_machine_tree(GROUP, 0));
                    let held = transfer.held_snapshots.hold(
                        current_state(&transfer.leader, index),
                        1,
                        ConfState::default(),
                    );
                    current = Some(index);
                    let actions = transfer.snapshot_fetcher.offered(LEADER, held.snapshot, offer(1, index));
                    transfer.execute(actions);
                }
                _ => {}
            }
            let exists = !records(&transfer.follower, transfer.target()).is_empty();
            assert_eq!(
                exists,
                transfer.installed.is_some(),
                "seed {seed}: the tree exists before the snapshot is complete"
            );
        }
        assert_eq!((transfer.installed, seed), (current, seed));
        assert_eq!(records(&transfer.follower, transfer.target()), expected, "seed {seed}");
        requested += transfer.requested;
    }
    assert!(offers > 150 && requested > 1_500, "{offers} offers, {requested} requests");
}

#[test]
fn a_follower_keeps_to_its_limit_of_bytes_per_tick() {
    let mut transfer = Transfer::new(1);
    let held = transfer.held_snapshots.hold(current_state(&transfer.leader, 1), 1, ConfState::default());
    let actions = transfer.snapshot_fetcher.offered(LEADER, held.snapshot, offer(1, 1));
    transfer.execute(actions);
    let (mut ticks, mut bytes) = (0, 0);
    while transfer.installed.is_none() {
        while let Some(SnapshotMessage::RequestChunk(request)) = transfer.requests.pop() {
            let chunk = read_chunk(
                &transfer.held_snapshots.serve(NodeId(2), request.snapshot).unwrap(),
                &request,
                300,
            )
            .unwrap();
            bytes += chunk.records.len();
            let actions = transfer.snapshot_fetcher.chunk(LEADER, &chunk);
            transfer.execute(actions);
        }
        ticks += 1;
        // The bytes of four ticks may be requested at once, and the last chunk may exceed the limit.
        assert!(bytes <= 700 * (ticks + 4) + 400, "{bytes} bytes in {ticks} ticks");
        let actions = transfer.snapshot_fetcher.tick();
        transfer.execute(actions);
    }
    assert!(bytes > 3_000 && ticks < 10, "{bytes} bytes in {ticks} ticks");
}

#[test]
fn an_unanswered_chunk_request_is_repeated_and_finally_given_up() {
    let mut snapshot_fetcher = SnapshotFetcher::new(1 << 20);
    let requested = snapshot_fetcher.offered(LEADER, 7, offer(1, 1));
    let repeated: Vec<FetchAction> = (0..10).flat_map(|_| snapshot_fetcher.tick()).collect();
    assert_eq!(repeated, requested);
    let actions: Vec<FetchAction> = (0..300).flat_map(|_| snapshot_fetcher.tick()).collect();
    assert_eq!(actions.last(), Some(&FetchAction::Drop { ticket: 1 }));
    assert!(actions.len() > 20 && !snapshot_fetcher.is_busy());
}

#[test]
fn an_older_offer_does_not_replace_a_newer_one() {
    let mut snapshot_fetcher = SnapshotFetcher::new(1 << 20);
    snapshot_fetcher.offered(LEADER, 7, offer(3, 10));
    assert_eq!(snapshot_fetcher.offered(NodeId(2), 8, offer(2, 20)), []);
    assert_eq!(snapshot_fetcher.offered(LEADER, 6, offer(3, 9)), []);
    assert_eq!(snapshot_fetcher.offered(LEADER, 7, offer(4, 10)), [], "a repeated offer");
    let actions = snapshot_fetcher.offered(NodeId(2), 9, offer(5, 4));
    assert!(
        matches!(
            actions[..],
            [FetchAction::Drop { ticket: 1 }, FetchAction::RequestChunk { of: NodeId(2), .. }]
        ),
        "{actions:?}"
    );
    // This is the result of writing a chunk of the first snapshot. The second snapshot was offered in the meantime.
    assert_eq!(snapshot_fetcher.staged(1, true), [FetchAction::Drop { ticket: 1 }]);
    assert_eq!(snapshot_fetcher.gone(NodeId(2), 9), [FetchAction::Drop { ticket: 2 }]);
}

#[test]
fn a_snapshot_is_held_as_long_as_it_is_fetched() {
    let table_store = table_store(Disk::in_memory());
    write(&table_store, 1, 1, Some(1));
    let mut held_snapshots = HeldSnapshots::new(u64::MAX);
    let hold = |snapshots: &mut HeldSnapshots, index| {
        snapshots.hold(current_state(&table_store, index), 1, ConfState::default())
    };
    let (first, second) = (hold(&mut held_snapshots, 10), hold(&mut held_snapshots, 20));
    let no_members = ConfState::default();
    assert_eq!(held_snapshots.find(11, &no_members), Some(&second));
    assert_eq!(
        (held_snapshots.find(21, &no_members), held_snapshots.find(22, &no_members)),
        (Some(&second), None)
    );
    // A learner that joined later rejects the snapshot of a group in which it is not a member.
    let joined = ConfState { learners: vec![3], ..ConfState::default() };
    assert_eq!(held_snapshots.find(11, &joined), None);
    hold(&mut held_snapshots, 30);
    assert!(held_snapshots.serve(NodeId(2), first.snapshot).is_none(), "the oldest snapshot was released");
    // A snapshot stays held while its chunks are requested. The other snapshot is released.
    for _ in 0..20_000 {
        assert!(held_snapshots.serve(NodeId(2), second.snapshot).is_some());
        held_snapshots.tick(std::iter::empty());
    }
    assert_eq!(held_snapshots.len(), 1);
    (0..200).for_each(|_| _ = held_snapshots.tick(std::iter::empty()));
    assert_eq!(held_snapshots.len(), 0);
}

#[test]
fn a_follower_that_requests_nothing_is_reported() {
    let table_store = table_store(Disk::in_memory());
    let mut held_snapshots = HeldSnapshots::new(0);
    let held = held_snapshots.hold(current_state(&table_store, 1), 1, ConfState::default());
    let mut reported = Vec::new();
    for tick in 0..100 {
        if tick < 30 {
            held_snapshots.serve(NodeId(2), held.snapshot);
        }
        reported.extend(held_snapshots.tick([NodeId(2)].into_iter()).into_iter().map(|node| (tick, node)));
    }
    assert_eq!(reported, [(68, NodeId(2))]);
}

#[test]
fn the_share_before_a_key_follows_the_bytes_of_the_ssts() {
    let table_store = table_store(Disk::in_memory());
    for key in 0..400 {
        write(&table_store, key + 1, key, Some(key));
        table_store.lsm().run_maintenance(u64::MAX, &|_| None).unwrap();
    }
    let SnapshotTree { snapshot, tree, .. } = current_state(&table_store, 1);
    for key in [0u64, 100, 200, 300, 400] {
        let share = snapshot.share_before(tree, &key.to_be_bytes()).unwrap();
        assert!((share - key as f64 / 400.0).abs() < 0.05, "{share} before the key {key}");
    }
}

//! Tests clusters of nodes without threads, which exchange messages over a simulated network. The test decides when
//! each node runs, syncs its log and receives messages.
//!
//! This file covers elections, replication, restarts, forwarded proposals, linearizable reads, membership changes,
//! leadership transfers, quiesced groups and restored disks. The submodules cover snapshots, leases, notifications,
//! calls between nodes, corruption, full and copied disks, the loss of a majority, changes of the nodes, new groups, roles,
//! and tables and topics that several nodes store.

mod catch_up;
mod clocks;
mod copied_node;
mod damage;
mod dropped_tables;
mod full_disk;
mod group_creation;
mod halting;
mod leases;
mod membership;
mod notifications;
mod outdated_catalog;
mod peer_calls;
mod reads;
mod recovery;
mod roles;
mod scrubber;
mod snapshots;
mod table_setup;
mod tables_batches;
mod tables_damage;
mod tables_early_sessions;
mod tables_failures;
mod tables_index;
mod tables_injected_bugs;
mod tables_paxos;
mod tables_purge;
mod tables_read;
mod tables_regions;
mod tables_removed_nodes;
mod tables_repair;
mod tables_ring;
mod tables_ring_bugs;
mod tables_ring_files;
mod tables_ring_reads;
mod tables_ring_writes;
mod tables_write;
mod topics;
mod two_replicas;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    future::Future,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    task::{Context, Poll, Waker},
};

use api::{
    Action, CompletionFuture, Resource, SchemaChange, StateMachine, completion,
    conformance::{RecordingStateMachine, SeededRng, TALLY_GROUP, decode_tally},
    future_of,
};
use bytes::Bytes;
use core_types::{ColumnId, Error, ErrorKind, GroupId, NodeId, TableId};
use runtime::sync::Mutex;
use runtime::{Clock, Disk, Entropy, Env, SimDisk};
use transport::{IncomingMessage, MessageClass, SendError, Transport};

use super::{
    chaos::{ObservedStateMachine, View},
    create_index_entries,
    power_cut::{self, permit},
    tiny,
};
use crate::{
    AdvertisedAddresses, BootstrapConfig, ManualNode, Members, NodeIdentity, RepairSettings, ReplicaStatus,
    Settings, save_identity,
};
use multi_raft::TICK;

/// The time of all clocks at the start of a test, in microseconds since 1970.
const EPOCH_US: u64 = 1_700_000_000_000_000;

type QueuedMessage = (NodeId, MessageClass, Bytes);

/// The simulated network between nodes.
#[derive(Default)]
pub(super) struct SimulatedNetwork {
    to: Mutex<BTreeMap<NodeId, VecDeque<QueuedMessage>>>,
    cut: Mutex<BTreeSet<(NodeId, NodeId)>>,
    /// Percentage of messages that are lost, and the random number generator that selects these messages.
    loss: Mutex<(u64, Option<SeededRng>)>,
    sent: AtomicU64,
}

impl SimulatedNetwork {
    /// Returns the number of messages that have been sent so far.
    fn sent(&self) -> u64 {
        self.sent.load(Ordering::Relaxed)
    }
}

struct SimulatedTransport {
    node: NodeId,
    network: Arc<SimulatedNetwork>,
}

impl Transport for SimulatedTransport {
    fn send(&self, to: NodeId, class: MessageClass, message: Bytes) -> Result<(), SendError> {
        if self.network.cut.lock().contains(&(self.node, to)) {
            return Err(SendError::Disconnected);
        }
        self.network.sent.fetch_add(1, Ordering::Relaxed);
        let (percent, rng) = &mut *self.network.loss.lock();
        if rng.as_mut().is_some_and(|rng| rng.below(100) < *percent) {
            return Ok(());
        }
        self.network.to.lock().entry(to).or_default().push_back((self.node, class, message));
        Ok(())
    }
}

struct Member {
    env: Env,
    sim: SimDisk,
    node: Option<ManualNode>,
    view: View,
    notifications: Arc<Mutex<Vec<Bytes>>>,
}

/// A cluster of nodes with the ids 1, 2, 3 and so on.
pub(super) struct Cluster {
    network: Arc<SimulatedNetwork>,
    members: Vec<Member>,
    initial_members: BTreeMap<GroupId, Members>,
    settings: Settings,
    /// Addresses with which the nodes register when they start.
    addresses: AdvertisedAddresses,
    seed: u64,
}

impl Cluster {
    /// Creates a cluster of `size` nodes, whose groups have these initial members.
    fn of(seed: u64, size: u64, initial_members: Members) -> Cluster {
        Cluster::with(seed, size, initial_members, tiny())
    }

    /// Creates a cluster of three voters and a learner, which is node 4.
    fn with_learner(seed: u64) -> Cluster {
        let initial_members = Members { learners: [NodeId(4)].into(), ..Members::of((1..=3).map(NodeId)) };
        Cluster::of(seed, 4, initial_members)
    }

    pub(super) fn with(seed: u64, size: u64, initial_members: Members, settings: Settings) -> Cluster {
        let initial_members = [GroupId(0), TALLY_GROUP].map(|group| (group, initial_members.clone())).into();
        Cluster::with_groups(seed, size, initial_members, settings)
    }

    /// Creates a cluster whose nodes create only these groups when they start.
    fn with_groups(
        seed: u64,
        size: u64,
        initial_members: BTreeMap<GroupId, Members>,
        settings: Settings,
    ) -> Cluster {
        let mut cluster = Cluster {
            network: Arc::default(),
            members: Vec::new(),
            initial_members,
            settings,
            addresses: [].into(),
            seed,
        };
        for id in 1..=size {
            let (disk, sim) = Disk::simulated(seed * 100 + id);
            let env =
                Env { clock: Clock::simulated(EPOCH_US), entropy: Entropy::seeded(seed * 1_000 + id), disk };
            let identity = NodeIdentity { cluster: 1, node: NodeId(id), host_uuid: u128::from(id) };
            save_identity(&env.disk, identity).unwrap();
            cluster.members.push(Member {
                env,
                sim,
                node: None,
                view: View::default(),
                notifications: Arc::default(),
            });
            cluster.start(id);
        }
        cluster
    }

    pub(super) fn start(&mut self, id: u64) {
        let initial_members = self.initial_members.clone();
        let transport: Arc<dyn Transport> =
            Arc::new(SimulatedTransport { node: NodeId(id), network: self.network.clone() });
        let bootstrap_config = BootstrapConfig { transport: Some(transport), initial_members };
        let member = &mut self.members[id as usize - 1];
        member.env.clock = member.env.clock.clone().for_node();
        let state_machine = ObservedStateMachine {
            recorder: RecordingStateMachine::default(),
            view: member.view.clone(),
            notifications: member.notifications.clone(),
        };
        let machines: Vec<(GroupId, Box<dyn StateMachine>)> = vec![(TALLY_GROUP, Box::new(state_machine))];
        let node = ManualNode::start_in_cluster(
            &member.env,
            self.settings.clone(),
            machines,
            self.addresses.clone(),
            bootstrap_config,
        );
        let node = node.unwrap_or_else(|error| panic!("seed {}, node {id}: {error}", self.seed));
        create_index_entries(&node);
        member.node = Some(node);
        // A real transport reports a new connection on both nodes.
        for other in self.alive().into_iter().filter(|other| *other != id) {
            for (to, from) in [(other, id), (id, other)] {
                let start = self.node(from).incarnation();
                self.node(to).message_handler().on_connected(NodeId(from), start);
            }
        }
    }

    /// Cuts the power of a node. Data that was not synced may be lost.
    pub(super) fn crash(&mut self, id: u64) {
        let member = &mut self.members[id as usize - 1];
        member.node = None;
        member.sim.crash();
        member.env.disk = member.sim.disk();
        self.network.to.lock().remove(&NodeId(id));
    }

    pub(super) fn node(&mut self, id: u64) -> &mut ManualNode {
        self.members[id as usize - 1].node.as_mut().unwrap()
    }

    fn alive(&self) -> Vec<u64> {
        (1..).zip(&self.members).filter(|(_, member)| member.node.is_some()).map(|(id, _)| id).collect()
    }

    /// Stops all messages between two nodes.
    pub(super) fn disconnect(&self, one: u64, other: u64) {
        let pairs = [(NodeId(one), NodeId(other)), (NodeId(other), NodeId(one))];
        self.network.cut.lock().extend(pairs);
    }

    /// Disconnects a node from all other nodes if `cut` is `true`, and connects it again otherwise.
    pub(super) fn cut(&mut self, id: u64, cut: bool) {
        let all = self.members.len() as u64;
        let mut network = self.network.cut.lock();
        for other in (1..=all).filter(|other| *other != id) {
            for pair in [(NodeId(id), NodeId(other)), (NodeId(other), NodeId(id))] {
                if cut {
                    network.insert(pair);
                } else {
                    network.remove(&pair);
                }
            }
        }
    }

    /// From now on, loses `percent` percent of all messages.
    pub(super) fn lose(&mut self, percent: u64) {
        *self.network.loss.lock() = (percent, Some(SeededRng(self.seed)));
    }

    /// Delivers messages and runs all nodes until nothing is left to do.
    fn run_until_idle(&mut self) {
        loop {
            let mut progress = false;
            for id in self.alive() {
                progress |= self.step(id, true);
            }
            if !progress {
                return;
            }
        }
    }

    /// Delivers the waiting messages of a node and runs one step of the node. If `syncs` is `false`, the node's log
    /// does not run. Returns whether there was anything to do.
    pub(super) fn step(&mut self, id: u64, syncs: bool) -> bool {
        let messages = self.network.to.lock().remove(&NodeId(id)).unwrap_or_default();
        let had_messages = !messages.is_empty();
        let node = self.node(id);
        let receiver = node.message_handler();
        for (from, class, bytes) in messages {
            receiver.on_message(from, class, IncomingMessage::new(bytes));
        }
        had_messages | node.step_event_loop() | (syncs && node.step_log().unwrap()) | node.step_maintenance()
    }

    /// Runs all nodes for this number of ticks, and delivers all messages in between. The clocks of dead nodes advance
    /// too.
    pub(super) fn run_ticks(&mut self, ticks: u32) {
        for _ in 0..ticks {
            self.run_until_idle();
            (1..=self.members.len() as u64).for_each(|id| self.tick(id));
        }
        self.run_until_idle();
    }

    /// Advances the clock of one node by a tick, which is 50 ms.
    pub(super) fn tick(&mut self, id: u64) {
        let member = &mut self.members[id as usize - 1];
        member.env.clock.advance(TICK);
        if let Some(node) = &mut member.node {
            node.tick();
        }
    }

    pub(super) fn status(&mut self, id: u64) -> ReplicaStatus {
        let node_status = self.node(id).status();
        node_status.groups.into_iter().find(|status| status.group == TALLY_GROUP).unwrap()
    }

    /// Returns the numbers in the test state machine of a node. After a restart of the node, the result is `None` until
    /// an entry is applied.
    pub(super) fn view(&self, id: u64) -> View {
        self.members[id as usize - 1].view.clone()
    }

    /// Returns the leader of the test state machine's group. If several nodes believe that they are the leader, returns
    /// the node with the highest term.
    pub(super) fn leader(&mut self) -> u64 {
        let leading = self.alive().into_iter().map(|id| (self.status(id), id));
        let leader = leading.filter(|(status, _)| status.is_leader).max_by_key(|(status, _)| status.term);
        leader.expect("there is a leader").1
    }

    fn follower(&mut self) -> u64 {
        let leader = self.leader();
        self.alive().into_iter().find(|id| *id != leader).unwrap()
    }

    /// Runs ticks on the nodes 1 to 3. A node syncs its WAL only if `works` returns true for its id.
    fn run_ticks_with_disks(&mut self, ticks: u32, works: impl Fn(u64) -> bool) {
        for _ in 0..ticks {
            for id in 1..=3 {
                while self.step(id, works(id)) {}
            }
            (1..=3).for_each(|id| self.tick(id));
        }
    }

    fn propose(&mut self, id: u64, number: u64) -> CompletionFuture<Bytes> {
        let store = self.node(id).store();
        let permit = permit(store, Action::Write, Resource::StateMachine(TALLY_GROUP));
        let (done, answer) = completion();
        store.state_machines.propose(
            permit,
            TALLY_GROUP,
            Bytes::copy_from_slice(&number.to_le_bytes()).into(),
            done,
        );
        answer
    }

    fn barrier(&mut self, id: u64) -> CompletionFuture<()> {
        let store = self.node(id).store();
        let permit = permit(store, Action::Read, Resource::StateMachine(TALLY_GROUP));
        future_of(|done| store.state_machines.barrier(permit, TALLY_GROUP, done))
    }

    /// Proposes `number` on a node. Returns all numbers in the state machine after the proposal was applied.
    pub(super) fn tally(&mut self, id: u64, number: u64) -> Vec<u64> {
        let answer = self.propose(id, number);
        self.run_ticks(5);
        decode_tally(&answer.result_now().unwrap()).unwrap()
    }
}

/// Returns the result of a request that must already have been answered. If there is no answer, the test fails instead
/// of hanging.
trait ResultNow<T> {
    fn result_now(self) -> Result<T, Error>;
}

impl<T: Send + 'static> ResultNow<T> for CompletionFuture<T> {
    fn result_now(mut self) -> Result<T, Error> {
        let mut context = Context::from_waker(Waker::noop());
        match Pin::new(&mut self).poll(&mut context) {
            Poll::Ready(answer) => answer,
            Poll::Pending => panic!("the request should have been answered by now"),
        }
    }
}

/// Creates a cluster of three voters and runs it until it has a leader.
fn three_voters(seed: u64) -> Cluster {
    let mut cluster = Cluster::of(seed, 3, Members::of((1..=3).map(NodeId)));
    cluster.run_ticks(60);
    cluster
}

#[test]
#[ignore = "cargo xtask test --more"]
fn three_nodes_replicate_and_survive_the_loss_of_one() {
    for seed in 0..20 {
        let mut cluster = three_voters(seed);
        let leader = cluster.leader();
        assert_eq!(cluster.tally(leader, 1), [1]);
        cluster.crash(leader);
        cluster.run_ticks(80);
        let next = cluster.leader();
        assert_ne!(next, leader);
        assert_eq!(cluster.tally(next, 2), [1, 2]);
        cluster.start(leader);
        cluster.run_ticks(40);
        let applied = [1, 2, 3].map(|id| cluster.status(id).applied_index);
        assert_eq!(applied, [applied[0]; 3], "seed {seed}");
        for id in 1..=3 {
            cluster.crash(id);
        }
        (1..=3).for_each(|id| cluster.start(id));
        cluster.run_ticks(60);
        let leader = cluster.leader();
        assert_eq!(cluster.tally(leader, 3), [1, 2, 3]);
    }
}

#[test]
fn a_minority_commits_nothing() {
    let mut cluster = three_voters(1);
    let leader = cluster.leader();
    cluster.cut(leader, true);
    let uncertain = cluster.propose(leader, 7);
    // Wait until the other nodes no longer support the leader.
    cluster.run_ticks(8);
    let read = cluster.barrier(leader);
    cluster.run_ticks(60);
    assert!(matches!(uncertain.result_now(), Err(Error { kind: ErrorKind::Uncertain { .. }, .. })));
    let next = (1..=3)
        .find(|id| *id != leader && cluster.status(*id).is_leader)
        .expect("the others have elected a leader");
    assert_eq!(cluster.tally(next, 1), [1]);
    cluster.cut(leader, false);
    cluster.run_ticks(60);
    assert_eq!(read.result_now(), Ok(()), "the read was repeated at the new leader");
    assert_eq!(cluster.tally(leader, 2), [1, 2], "the lost entry is gone, and the old leader follows");
}

#[test]
fn forwarded_proposals_are_applied_in_order_despite_lost_messages() {
    for seed in 0..10 {
        let mut cluster = three_voters(seed);
        let follower = cluster.follower();
        cluster.lose(20);
        let mut answers = Vec::new();
        for number in 1..=30 {
            answers.push(cluster.propose(follower, number));
            cluster.run_ticks(1);
            if number == 15 {
                let leader = cluster.leader();
                cluster.crash(leader);
                cluster.start(leader);
            }
        }
        cluster.run_ticks(40);
        cluster.lose(0);
        cluster.run_ticks(60);
        for (number, answer) in (1..).zip(answers) {
            let recorded = decode_tally(&answer.result_now().unwrap()).unwrap();
            assert!(recorded.iter().copied().eq(1..=number), "seed {seed}: {recorded:?} at {number}");
        }
    }
}

#[test]
fn a_read_at_a_follower_sees_every_acknowledged_entry() {
    let mut cluster = three_voters(3);
    let (leader, follower) = (cluster.leader(), cluster.follower());
    for number in 1..=5 {
        let written = cluster.propose(leader, number);
        while cluster.step(leader, true) | cluster.step(6 - leader - follower, true) {}
        written.result_now().unwrap();
        let read = cluster.barrier(follower);
        cluster.run_until_idle();
        assert_eq!(read.result_now(), Ok(()));
        let (there, here) = (cluster.status(leader).applied_index, cluster.status(follower).applied_index);
        assert_eq!(there, here);
    }
    // The leader is disconnected when this read begins. The next leader answers the read.
    cluster.cut(leader, true);
    let read = cluster.barrier(follower);
    cluster.run_ticks(60);
    assert_eq!(read.result_now(), Ok(()));
}

#[test]
fn a_leadership_transfer_loses_no_entry() {
    let mut cluster = three_voters(4);
    let (leader, follower) = (cluster.leader(), cluster.follower());
    let moved = cluster.node(leader).transfer_leadership(TALLY_GROUP, NodeId(follower));
    let proposed = cluster.propose(leader, 1);
    cluster.run_ticks(40);
    assert_eq!(moved.result_now(), Ok(()));
    assert_eq!(cluster.leader(), follower);
    assert_eq!(decode_tally(&proposed.result_now().unwrap()).unwrap(), [1]);
    // A follower may request the leadership only for itself.
    let taken = cluster.node(leader).transfer_leadership(TALLY_GROUP, NodeId(leader));
    let other = 6 - leader - follower;
    let rejected = cluster.node(other).transfer_leadership(TALLY_GROUP, NodeId(leader));
    cluster.run_ticks(10);
    assert_eq!(taken.result_now(), Ok(()));
    assert_eq!(rejected.result_now().map_err(|error| error.kind), Err(ErrorKind::Moved));
    assert_eq!(cluster.leader(), leader);
}

#[test]
fn a_membership_change_needs_both_majorities() {
    let mut cluster = Cluster::with_learner(5);
    cluster.run_ticks(60);
    let leader = cluster.leader();
    assert_eq!(cluster.tally(4, 1), [1], "a learner forwards proposals like any follower");
    let (removed, stay) = (cluster.follower(), 6 - leader - cluster.follower());
    let wanted = Members::of([leader, stay, 4].map(NodeId));
    let changed = cluster.node(leader).change_members(TALLY_GROUP, wanted.clone());
    let second = cluster.node(leader).change_members(TALLY_GROUP, Members::of([NodeId(leader)]));
    cluster.run_ticks(5);
    assert_eq!(changed.result_now(), Ok(()));
    assert_eq!(second.result_now().map_err(|error| error.kind), Err(ErrorKind::Busy));
    assert_eq!(cluster.status(4).members, wanted);
    cluster.crash(removed);
    // This request goes to a follower that is at first disconnected from the leader.
    cluster.cut(stay, true);
    let again = cluster.node(stay).change_members(TALLY_GROUP, Members::of([leader, stay, 4].map(NodeId)));
    cluster.run_until_idle();
    cluster.cut(stay, false);
    cluster.run_ticks(30);
    assert_eq!(again.result_now(), Ok(()));
    cluster.crash(stay);
    assert_eq!(cluster.tally(4, 2), [1, 2], "the learner has become a voter, so one node may be down");
    // The members are still known after all nodes have restarted.
    for id in [leader, 4] {
        cluster.crash(id);
        cluster.start(id);
    }
    cluster.run_ticks(60);
    let lead = cluster.leader();
    assert_eq!(cluster.tally(lead, 3), [1, 2, 3]);
    assert_eq!(cluster.status(lead).members, wanted);
}

#[test]
fn a_removed_leader_steps_down() {
    let mut cluster = three_voters(6);
    let leader = cluster.leader();
    let others: Vec<u64> = (1..=3).filter(|id| *id != leader).collect();
    let changed =
        cluster.node(leader).change_members(TALLY_GROUP, Members::of(others.iter().copied().map(NodeId)));
    cluster.run_ticks(60);
    assert_eq!(changed.result_now(), Ok(()));
    let next = cluster.leader();
    assert!(others.contains(&next));
    assert_eq!(cluster.tally(next, 1), [1]);
}

/// A removed leader remains leader until one of the other nodes can replace it. Until then, it commits entries,
/// although it no longer counts towards the majority.
#[test]
fn a_removed_leader_commits_until_it_steps_down() {
    let mut cluster = three_voters(1);
    let leader = cluster.leader();
    let changed = cluster
        .node(leader)
        .change_members(TALLY_GROUP, Members::of((1..=3).filter(|id| *id != leader).map(NodeId)));
    let mut answers = Vec::new();
    for number in 0..10 {
        // Each entry is in the log before the previous one is committed.
        answers.push(cluster.propose(leader, number));
        cluster.step(leader, true);
        (1..=3).filter(|id| *id != leader).for_each(|id| _ = cluster.step(id, true));
    }
    cluster.run_ticks(260);
    assert_eq!(changed.result_now(), Ok(()));
    let next = cluster.leader();
    assert_ne!(next, leader);
    let recorded = cluster.tally(next, 10);
    let acknowledged =
        (0..).zip(answers).filter_map(|(number, answer)| answer.result_now().is_ok().then_some(number));
    assert!(acknowledged.into_iter().all(|number| recorded.contains(&number)), "{recorded:?}");
}

#[test]
fn idle_groups_quiesce_and_wake_up_when_their_leader_fails() {
    let mut cluster = three_voters(7);
    cluster.run_ticks(60);
    assert!((1..=3).all(|id| cluster.status(id).is_quiesced));
    let term = cluster.status(1).term;
    let before = cluster.network.sent();
    cluster.run_ticks(100);
    // Each node sends two heartbeats a second to each other node, but no messages of the quiesced groups.
    assert_eq!(cluster.network.sent() - before, 10 * 3 * 2);
    let follower = cluster.follower();
    assert_eq!(cluster.tally(follower, 1), [1]);
    assert_eq!(cluster.status(1).term, term, "it woke without an election");
    cluster.run_ticks(60);
    assert!((1..=3).all(|id| cluster.status(id).is_quiesced));
    let leader = cluster.leader();
    cluster.crash(leader);
    cluster.run_ticks(90);
    let next = cluster.leader();
    assert_eq!(cluster.tally(next, 2), [1, 2]);
    cluster.run_ticks(60);
    cluster.start(leader);
    cluster.run_ticks(60);
    assert_eq!(cluster.status(leader).applied_index, cluster.status(next).applied_index);
}

#[test]
fn a_leader_whose_disk_hangs_is_replaced() {
    let mut cluster = three_voters(8);
    let leader = cluster.leader();
    let stuck = cluster.propose(leader, 1);
    cluster.run_ticks_with_disks(80, |id| id != leader);
    let next = cluster.leader();
    assert_ne!(next, leader, "the leader is replaced although its heartbeats continue");
    let alive = cluster.node(next).status().peers;
    assert!(alive.iter().all(|peer| peer.alive == (peer.node != NodeId(leader))), "{alive:?}");
    cluster.run_ticks(60);
    assert!(matches!(stuck.result_now(), Err(Error { kind: ErrorKind::Uncertain { .. }, .. }) | Ok(_)));
    assert!(cluster.node(next).status().peers.iter().all(|peer| peer.alive));
}

#[test]
fn a_leader_whose_disk_is_slow_hands_over_and_all_nodes_know_why() {
    // A sync takes up to three ticks, or up to fourteen.
    for sync_ticks in [3, 14] {
        let mut cluster = Cluster::registered(9, 3, tiny());
        let changed = cluster.node(1).change_members(TALLY_GROUP, Members::of((1..=3).map(NodeId)));
        cluster.run_ticks(20);
        changed.result_now().unwrap();
        let slow = cluster.leader();
        let slow_disks = |cluster: &mut Cluster| {
            [1, 2, 3].map(|id| cluster.node(id).store().catalog.cluster().slow_disks.clone())
        };
        for tick in 0..160 {
            drop(cluster.propose(slow % 3 + 1, tick));
            cluster.run_ticks_with_disks(1, |id| id != slow || tick % sync_ticks == 0);
        }
        assert_ne!(cluster.leader(), slow);
        assert_eq!(slow_disks(&mut cluster), [[NodeId(slow)]; 3]);

        // No client writes, so only the node's own records can show that its disk has recovered.
        cluster.run_ticks(120);
        assert_eq!(slow_disks(&mut cluster), [[]; 3]);
    }
}

#[test]
fn a_node_whose_disk_hangs_sends_its_clients_away() {
    let mut cluster = three_voters(8);
    let leader = cluster.leader();
    drop(cluster.propose(leader, 1));
    cluster.run_ticks_with_disks(80, |id| id != leader);
    let cut_off =
        |cluster: &mut Cluster| [1, 2, 3].map(|id| cluster.node(id).store().is_cut_off_from(TALLY_GROUP));
    assert_eq!(cut_off(&mut cluster), [1, 2, 3].map(|id| id == leader));
    cluster.run_ticks(20);
    assert_eq!(cut_off(&mut cluster), [false; 3]);
}

#[test]
fn a_leader_outlasts_a_slow_sync_of_all_nodes() {
    let mut cluster = three_voters(8);
    let leader = cluster.leader();
    let (before, delayed) = (cluster.status(leader), cluster.propose(leader, 1));
    cluster.run_ticks_with_disks(35, |_| false);
    assert_eq!(cluster.status(leader).commit_index, before.commit_index);
    cluster.run_ticks(60);
    assert!(delayed.result_now().is_ok());
    assert_eq!(cluster.status(leader).term, before.term);
}

#[test]
fn a_leader_steps_down_if_the_disks_of_its_followers_hang() {
    let mut cluster = three_voters(8);
    let leader = cluster.leader();
    let stuck = cluster.propose(leader, 1);
    cluster.run_ticks_with_disks(80, |id| id == leader);
    assert!(!cluster.status(leader).is_leader);
    assert!(matches!(stuck.result_now(), Err(Error { kind: ErrorKind::Uncertain { .. }, .. })));
}

#[test]
fn a_node_whose_disk_was_reset_to_an_older_copy_stops() {
    let mut cluster = three_voters(9);
    let old = {
        let member = &cluster.members[0];
        member.sim.record_crash_points();
        member.sim.take_crash_points().pop().unwrap()
    };
    let leader = cluster.leader();
    assert_eq!(cluster.tally(leader, 1), [1]);
    cluster.run_ticks(20);
    cluster.crash(1);
    let (disk, sim) = old.crash(1);
    cluster.members[0].env.disk = disk;
    cluster.members[0].sim = sim;
    cluster.start(1);
    cluster.run_ticks(30);
    let failed = cluster.members[0].node.as_mut().unwrap().run_until_idle();
    // Either the other nodes reject the incarnation of node 1, or the leader knows that node 1 had more entries.
    assert_eq!(failed.unwrap_err().kind, ErrorKind::Corrupt);
    cluster.crash(1);
    cluster.run_ticks(60);
    let leader = cluster.leader();
    assert_eq!(cluster.tally(leader, 2), [1, 2], "the two others continue");
}

#[test]
fn a_single_voter_sends_its_learner_nothing_before_its_vote_is_durable() {
    let mut cluster =
        Cluster::of(10, 2, Members { learners: [NodeId(2)].into(), ..Members::of([NodeId(1)]) });
    // Node 1 is already the leader, but its vote is still in the log's queue.
    while cluster.step(1, false) {}
    assert!(cluster.status(1).is_leader);
    assert_eq!(cluster.network.sent(), 2, "only heartbeats were sent");
    cluster.run_ticks(5);
    assert_eq!(cluster.tally(2, 1), [1]);
}

#[test]
fn a_quiesced_single_voter_wakes_up_when_its_learner_lags() {
    let mut cluster =
        Cluster::of(11, 2, Members { learners: [NodeId(2)].into(), ..Members::of([NodeId(1)]) });
    cluster.run_ticks(60);
    assert!(cluster.status(1).is_quiesced);
    cluster.cut(2, true);
    let proposal = cluster.propose(1, 1);
    cluster.run_ticks(1);
    cluster.cut(2, false);
    cluster.run_ticks(20);
    proposal.result_now().unwrap();
    assert_eq!(cluster.status(2).applied_index, cluster.status(1).applied_index);
}

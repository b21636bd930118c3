//! Tests replicas that need a snapshot of another replica's state, because they lag far behind or have no data. During
//! the transfer, messages are lost, nodes crash, and the power is cut at every disk operation.

use std::panic::catch_unwind;

use lsm::TableStore;
use raft::eraftpb::MessageType;
use runtime::task::cores;

use super::*;
use crate::verify;
use multi_raft::{
    replica::message::{self, GroupMessage, NodeFrame},
    settings::InjectedBug,
};

/// Creates a cluster whose nodes retain very few log entries for other nodes, and send snapshots in small chunks.
pub(super) fn with_short_log(
    seed: u64,
    size: u64,
    initial_members: u64,
    injected_bug: Option<InjectedBug>,
) -> Cluster {
    let mut settings = Settings { injected_bug, ..tiny() };
    settings.groups.retained_entries = 3;
    settings.catch_up_bytes = Some(8_000);
    settings.groups.snapshot_chunk_bytes = 120;
    settings.groups.snapshot_tick_bytes = 300;
    settings.groups.message_bytes = 200;
    let mut cluster = Cluster::with(seed, size, Members::of((1..=initial_members).map(NodeId)), settings);
    cluster.run_ticks(60);
    cluster
}

/// Keys and values in the state store of a state machine.
type Contents = Vec<(Bytes, Bytes)>;

impl Cluster {
    /// Returns the generation, the applied index and the content of a node's test state machine.
    pub(super) fn stored_state(&mut self, id: u64) -> (u64, u64, Contents) {
        self.node(id).event_loop().group(TALLY_GROUP).state_contents()
    }

    /// Proposes numbers on the current leader. Each number is proposed after the previous one was answered.
    pub(super) fn count(&mut self, numbers: std::ops::Range<u64>) {
        for number in numbers {
            let leader = self.leader();
            let answer = self.propose(leader, number);
            self.run_ticks(1);
            answer.block().unwrap();
        }
    }

    /// Proposes `number`, and then adds the leader's state to `history`.
    fn record_state(&mut self, number: u64, history: &mut BTreeMap<u64, Contents>) {
        self.count(number..number + 1);
        let leader = self.leader();
        let (_, applied, contents) = self.stored_state(leader);
        history.insert(applied, contents);
    }

    fn disk(&self, id: u64) -> &Disk {
        &self.members[id as usize - 1].env.disk
    }
}

/// Returns the generations of the test state machine's trees on a node.
fn trees(node: &ManualNode) -> Vec<u64> {
    let forest = node.shared().tables.store.lsm();
    let all =
        forest.trees().into_iter().chain(forest.dropped_trees()).filter_map(TableStore::state_machine_of);
    all.filter(|(group, _)| *group == TALLY_GROUP).map(|(_, generation)| generation).collect()
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_log_is_truncated_and_a_lagging_replica_catches_up() {
    for seed in 0..5 {
        let mut cluster = with_short_log(seed, 3, 3, None);
        cluster.count(0..5);
        let lagging = cluster.follower();
        cluster.crash(lagging);
        cluster.count(5..200);
        let leader = cluster.leader();
        let segments = cluster.disk(leader).list("log").unwrap().len();
        assert!(segments <= 6, "seed {seed}: {segments} segments");
        cluster.start(lagging);
        cluster.run_ticks(150);
        let (expected, got) = (cluster.stored_state(leader), cluster.stored_state(lagging));
        assert_eq!((expected.0, got.0), (0, 1), "seed {seed}: the replica installed a snapshot");
        assert_eq!((got.1, got.2), (expected.1, expected.2), "seed {seed}");
        assert_eq!(trees(cluster.node(lagging)), [1], "seed {seed}: the old state is removed");
        // The replica continues from the snapshot, even after a restart and as the leader.
        cluster.count(200..210);
        cluster.crash(lagging);
        cluster.start(lagging);
        cluster.run_ticks(60);
        let leader = cluster.leader();
        let moved = cluster.node(leader).transfer_leadership(TALLY_GROUP, NodeId(lagging));
        cluster.run_ticks(60);
        moved.block().unwrap();
        assert_eq!(cluster.tally(lagging, 210), (0..=210).collect::<Vec<_>>());
    }
}

#[test]
fn a_new_member_receives_the_whole_state() {
    let mut cluster = with_short_log(1, 4, 3, None);
    cluster.count(0..30);
    let leader = cluster.leader();
    let members = Members::of((1..=4).map(NodeId));
    let changed = cluster.node(leader).change_members(TALLY_GROUP, members.clone());
    cluster.run_ticks(250);
    changed.block().unwrap();
    let (expected, got) = (cluster.stored_state(leader), cluster.stored_state(4));
    assert_eq!((got.1, got.2), (expected.1, expected.2));
    assert_eq!(cluster.status(4).members, members);
    cluster.crash(4);
    cluster.start(4);
    cluster.run_ticks(60);
    assert_eq!(cluster.status(4).members, members);
    assert_eq!(cluster.tally(4, 30), (0..=30).collect::<Vec<_>>());
}

/// Causes a random fault, or repairs one.
fn cause_fault(cluster: &mut Cluster, rng: &mut SeededRng) {
    let id = 1 + rng.below(3);
    let alive = cluster.alive();
    match rng.below(7) {
        0 if alive.len() == 3 => cluster.crash(id),
        1 | 2 => (1..=3).filter(|id| !alive.contains(id)).for_each(|id| cluster.start(id)),
        3 => cluster.cut(id, true),
        4 => (1..=3).for_each(|id| cluster.cut(id, false)),
        5 => cluster.lose(10 * rng.below(3)),
        _ if alive.contains(&id) => drop(cluster.node(id).transfer_leadership(TALLY_GROUP, NodeId(id))),
        _ => {}
    }
}

/// Runs a random program in which nodes lag behind, crash and become leader in turn, while messages are lost. At the
/// end, all nodes must have the same state, which contains each acknowledged number once, in the order of the log.
/// Returns the number of installed snapshots.
fn program(seed: u64, injected_bug: Option<InjectedBug>) -> u64 {
    let mut rng = SeededRng(seed);
    let mut cluster = with_short_log(seed, 3, 3, injected_bug);
    // After its first restart, a node keeps few entries for its followers, so that these need snapshots more often.
    cluster.settings.catch_up_bytes = Some(1_000);
    let mut waiting = Vec::new();
    for number in 0..150 {
        let alive = cluster.alive();
        let random_node = |random: &mut SeededRng| alive[random.below(alive.len() as u64) as usize];
        if rng.below(3) > 0 {
            let id = random_node(&mut rng);
            waiting.push((number, cluster.propose(id, number)));
        }
        if rng.below(3) == 0 {
            // Run a few steps of some nodes, sometimes without their logs.
            for _ in 0..rng.below(20) {
                let id = random_node(&mut rng);
                cluster.step(id, rng.below(2) == 0);
            }
        } else {
            cluster.run_ticks(rng.below(20) as u32);
        }
        if rng.below(4) == 0 {
            cause_fault(&mut cluster, &mut rng);
        }
    }
    cluster.lose(0);
    (1..=3).for_each(|id| cluster.cut(id, false));
    let dead: Vec<u64> = (1..=3).filter(|id| !cluster.alive().contains(id)).collect();
    dead.into_iter().for_each(|id| cluster.start(id));
    cluster.run_ticks(300);
    let leader = cluster.leader();
    let all = cluster.tally(leader, 999);
    cluster.run_ticks(300);
    let kept = [1, 2, 3].map(|id| cluster.stored_state(id));
    for other in &kept[1..] {
        assert_eq!((other.1, &other.2), (kept[0].1, &kept[0].2), "seed {seed}");
    }
    let numbers: BTreeSet<u64> = all.iter().copied().collect();
    assert_eq!(numbers.len(), all.len(), "seed {seed}: a number is twice in {all:?}");
    for (number, answer) in waiting {
        match answer.block() {
            Ok(recorded) => {
                let recorded = decode_tally(&recorded).unwrap();
                assert!(
                    all.starts_with(&recorded) && recorded.last() == Some(&number),
                    "seed {seed}: {recorded:?} of {all:?}"
                );
            }
            Err(error) => {
                assert!(!matches!(error.kind, ErrorKind::Corrupt | ErrorKind::Bug), "seed {seed}: {error}")
            }
        }
    }
    for (id, (generation, ..)) in (1..).zip(&kept) {
        assert_eq!(trees(cluster.node(id)), [*generation], "seed {seed}, node {id}");
    }
    kept.iter().map(|kept| kept.0).sum()
}

const PROGRAMS: u64 = 40;

#[test]
#[ignore = "cargo xtask test --long models"]
fn all_nodes_reach_the_same_state_despite_faults() {
    let workers = cores().min(4) as u64;
    let work = move |worker: u64| {
        let seeds = (worker..PROGRAMS).step_by(workers as usize);
        seeds.map(|seed| program(seed, None)).sum::<u64>()
    };
    let start = |worker| runtime::task::spawn_thread("programs", move || work(worker)).unwrap();
    let threads: Vec<_> = (0..workers).map(start).collect();
    let installed: u64 = threads.into_iter().map(|thread| thread.join().unwrap()).sum();
    println!("{installed} snapshots were installed");
    assert!(installed > PROGRAMS, "only {installed} snapshots were installed");
}

fn must_find(bug: InjectedBug) {
    let found = (0..PROGRAMS).find(|&seed| catch_unwind(|| program(seed, Some(bug))).is_err());
    let seed = found.unwrap_or_else(|| panic!("{bug:?} was not found in {PROGRAMS} programs"));
    println!("{bug:?} was found after {} programs", seed + 1);
}

#[test]
fn a_snapshot_that_is_not_atomic_is_found() {
    must_find(InjectedBug::SnapshotNotAtomic);
}

/// Delivers an old `MsgSnapshot` again to a follower that has installed this snapshot long ago. Returns the follower's
/// state before and after the delivery.
fn deliver_old_snapshot(injected_bug: Option<InjectedBug>) -> [(u64, Contents); 2] {
    let mut cluster = with_short_log(1, 3, 3, injected_bug);
    cluster.count(0..5);
    let lagging = cluster.follower();
    cluster.crash(lagging);
    cluster.count(5..150);
    cluster.start(lagging);
    let mut snapshots = Vec::new();
    while cluster.stored_state(lagging).0 == 0 {
        for id in cluster.alive() {
            let messages = cluster.network.to.lock().get(&NodeId(lagging)).cloned().unwrap_or_default();
            snapshots.extend(messages.into_iter().filter(|message| is_snapshot(&message.2)));
            cluster.step(id, true);
        }
        cluster.alive().into_iter().for_each(|id| cluster.tick(id));
    }
    cluster.count(150..160);
    let (_, applied, contents) = cluster.stored_state(lagging);
    let before = (applied, contents);
    cluster.network.to.lock().entry(NodeId(lagging)).or_default().extend(snapshots.pop());
    cluster.run_ticks(100);
    let (_, applied, contents) = cluster.stored_state(lagging);
    [before, (applied, contents)]
}

/// Returns whether a frame contains a `MsgSnapshot` for the test state machine.
fn is_snapshot(frame: &[u8]) -> bool {
    let Ok((_, NodeFrame::GroupMessages(messages))) = message::decode(frame) else { return false };
    messages.iter().any(|(group, message)| match message {
        GroupMessage::Raft(message) => *group == TALLY_GROUP && message.msg_type == MessageType::MsgSnapshot,
        _ => false,
    })
}

#[test]
fn a_stale_snapshot_does_not_replace_a_newer_state() {
    let [before, after] = deliver_old_snapshot(None);
    assert_eq!(before, after);
    let [before, after] = deliver_old_snapshot(Some(InjectedBug::StaleSnapshot));
    assert!(before.0 > after.0 && before.1.len() > after.1.len(), "the injected bug was not found");
}

/// Starts a node on the disk that a power cut has left, without connections to other nodes. Returns the generation, the
/// applied index and the content of its test state machine.
fn start_alone(cluster: &Cluster, id: u64, disk: Disk, seed: u64) -> Result<(u64, u64, Contents), Error> {
    let mut faults = Vec::new();
    let verified = verify(&disk, &mut |finding| faults.push(finding))?;
    assert_eq!(verified.faults, 0, "{faults:?}");
    let clock = cluster.members[id as usize - 1].env.clock.clone();
    let env = Env { clock, entropy: Entropy::seeded(seed), disk };
    let transport: Arc<dyn Transport> = Arc::new(transport::NoPeers);
    let bootstrap_config = BootstrapConfig { transport: Some(transport), initial_members: BTreeMap::new() };
    let machines: Vec<(GroupId, Box<dyn StateMachine>)> =
        vec![(TALLY_GROUP, Box::new(RecordingStateMachine::default()))];
    let mut node = ManualNode::start_in_cluster(
        &env,
        cluster.settings.clone(),
        machines,
        AdvertisedAddresses::new(),
        bootstrap_config,
    )?;
    node.run_until_idle()?;
    let kept = node.event_loop().group(TALLY_GROUP).state_contents();
    assert!(
        trees(&node).iter().all(|generation| *generation == kept.0),
        "there are trees of other generations"
    );
    Ok(kept)
}

/// Cuts the power of a replica at each of its disk operations while it installs a snapshot. After a restart, the
/// replica must have either its old state or the new one, never a mixture. To check this, the test compares the state
/// with the leader's state at the same applied index.
#[test]
#[ignore = "cargo xtask test --long models"]
fn a_power_cut_leaves_the_old_state_or_the_new_one() {
    let mut counts = [0; 2];
    for seed in 0..3 {
        let mut cluster = with_short_log(seed, 3, 3, None);
        // The leader's state after each entry.
        let mut history = BTreeMap::from([(0, Vec::new())]);
        let lagging = cluster.follower();
        for number in 0..150 {
            cluster.record_state(number, &mut history);
            if number == 4 {
                cluster.crash(lagging);
            }
        }
        let sim = cluster.members[lagging as usize - 1].sim.clone();
        sim.record_crash_points();
        cluster.start(lagging);
        for number in 150..170 {
            cluster.run_ticks(5);
            cluster.record_state(number, &mut history);
        }
        assert!(cluster.stored_state(lagging).0 > 0, "seed {seed}: the replica installed a snapshot");
        for (nth, crash_point) in sim.take_crash_points().into_iter().enumerate() {
            let (disk, _) = crash_point.crash(seed ^ nth as u64);
            let (generation, applied, contents) = start_alone(&cluster, lagging, disk, nth as u64)
                .unwrap_or_else(|error| panic!("seed {seed}, cut {nth}: {error}"));
            counts[usize::from(generation > 0)] += 1;
            let (_, expected) = history.range(..=applied).next_back().unwrap();
            assert_eq!(
                &contents, expected,
                "seed {seed}, cut {nth}, generation {generation}, entry {applied}"
            );
        }
    }
    assert!(counts.iter().all(|counts| *counts > 20), "{counts:?}");
}

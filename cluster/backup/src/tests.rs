//! Tests with a node without threads, whose disk and target are in memory. The node records ascending numbers.

#![allow(clippy::unwrap_used)]

mod chunk_lists;
mod directories;
mod lost_objects;
mod running_node;
mod standby;
mod tampering;

use std::{
    collections::BTreeSet,
    pin::pin,
    task::{Context, Poll, Waker},
};

use api::{
    Action, CompletionFuture, Principal, Resource, StateMachine, Store,
    conformance::{RecordingStateMachine, TALLY_GROUP, decode_tally},
};
use bytes::Bytes;
use core_types::{Error, ErrorKind, GroupId};
use node::{CapturedPoint, FIRST_NODE, ManualNode, NewCluster, Settings, TreeSettings};
use runtime::{BACKUP_FOLDER, Clock, Disk, DiskFault, DiskKeys, DiskOperation, Entropy, Env, MasterKey};
use tokio::sync::Mutex;

use crate::{
    EmptyDirectory, RestorePoint, Target, Trust, Uploader, VerifiedBackup, VerifyScope, cleanup, list_points,
    part::Part, reject_unfinished_restore, signature::seal, snapshot,
};

/// Returns the output of a future that uses only disks in memory.
fn now<T>(future: impl Future<Output = T>) -> T {
    futures_util::FutureExt::now_or_never(future).unwrap()
}

async fn verify(target: &Target, at_ms: Option<u64>, trust: &Trust) -> Result<VerifiedBackup, Error> {
    crate::verify(target, VerifyScope { at_ms, from_percent: 0 }, trust, |_| {}).await
}

/// Returns the disk with decryption, if it is encrypted or `encrypts` is set.
fn open(disk: &Disk, encrypts: bool) -> (Disk, Option<DiskKeys>) {
    let master_key = MasterKey::random(&Entropy::seeded(1));
    let keys = (encrypts || DiskKeys::exist(disk))
        .then(|| DiskKeys::open(disk, &master_key, &Entropy::real()).unwrap());
    (keys.clone().map_or(disk.clone(), |keys| disk.encrypted(keys)), keys)
}

/// Returns tiny size limits, so that a few writes cause flushes, compactions and the removal of WAL segments.
fn tiny_files() -> Settings {
    let tree = TreeSettings {
        block_bytes: 128,
        memtable_bytes: 2_000,
        file_bytes: 1_000,
        ..TreeSettings::default()
    };
    let mut settings = Settings { log_retained_bytes: 16 << 10, tree, ..Settings::default() };
    (settings.log.segment_bytes, settings.log.max_record_bytes) = (8 << 10, 3 << 10);
    settings
}

fn machines() -> Vec<(GroupId, Box<dyn StateMachine>)> {
    vec![(TALLY_GROUP, Box::new(RecordingStateMachine::default()))]
}

fn propose(store: &Store, entry: &[u8]) -> CompletionFuture<Bytes> {
    let (completion, answer) = api::completion();
    let permit =
        store.authorizer.authorize(&Principal::Node, Action::Write, Resource::StateMachine(TALLY_GROUP));
    store.state_machines.propose(
        permit.unwrap(),
        TALLY_GROUP,
        Bytes::copy_from_slice(entry).into(),
        completion,
    );
    answer
}

struct TestNode {
    node: ManualNode,
    env: Env,
    uploader: Mutex<Uploader>,
}

impl TestNode {
    fn start(disk: &Disk) -> TestNode {
        TestNode::start_with(disk, tiny_files())
    }

    fn start_with(disk: &Disk, settings: Settings) -> TestNode {
        let env = Env { clock: Clock::simulated(1 << 50), entropy: Entropy::real(), disk: disk.clone() };
        let node = ManualNode::start(&env, settings, machines(), [].into()).unwrap();
        TestNode { node, uploader: Uploader::new(disk.clone()).into(), env }
    }

    fn run<T>(&mut self, future: impl Future<Output = T>) -> T {
        let mut future = pin!(future);
        loop {
            if let Poll::Ready(output) = future.as_mut().poll(&mut Context::from_waker(Waker::noop())) {
                return output;
            }
            self.node.run_until_idle().unwrap();
        }
    }

    /// Proposes an entry, and returns how many numbers the node has recorded.
    fn propose(&mut self, entry: &[u8]) -> u64 {
        let answer = propose(self.node.store(), entry);
        let numbers = decode_tally(&self.run(answer).unwrap()).unwrap();
        assert!(numbers.iter().copied().eq(0..numbers.len() as u64));
        numbers.len() as u64
    }

    fn count(&mut self) -> u64 {
        self.propose(&[0])
    }

    fn record(&mut self, count: u64) {
        let first = self.count();
        (first..first + count).for_each(|number| _ = self.propose(&number.to_le_bytes()));
    }

    fn capture(&mut self) -> CapturedPoint {
        self.env.clock.advance(std::time::Duration::from_secs(1));
        let coordinator = self.node.restore_points();
        self.run(coordinator.capture_alone()).unwrap()
    }

    fn upload(&mut self, target: &Target, point: CapturedPoint) -> Result<(), Error> {
        now(target.claim(self.node.identity().cluster))?;
        now(self.uploader.get_mut().upload(target, point, &|| {}))
    }

    fn clean_up(&self, target: &Target) -> Result<BTreeSet<String>, Error> {
        now(cleanup::remove_unused_pieces(target, FIRST_NODE, Some(&self.uploader)))
    }

    /// Makes and uploads a point, and returns its time.
    fn back_up(&mut self, target: &Target) -> u64 {
        let point = self.capture();
        let time_ms = point.description.time_ms;
        self.upload(target, point).unwrap();
        time_ms
    }
}

fn start_restored(disk: &Disk) -> Result<TestNode, Error> {
    let disk = open(disk, false).0;
    node::join_new_cluster(&disk, &NewCluster { id: 9, peers: [].into() }, 1)?;
    assert_eq!(node::verify(&disk, &mut |_| {})?.faults, 0);
    Ok(TestNode::start(&disk))
}

fn restore(target: &Target, at_ms: Option<u64>) -> Result<TestNode, Error> {
    let disk = Disk::in_memory();
    now(now(RestorePoint::find(target, at_ms, &Trust::default()))?.download(FIRST_NODE, &disk))?;
    start_restored(&disk)
}

fn new_target() -> (Disk, Target) {
    let disk = Disk::in_memory();
    (disk.clone(), Target::of_disk(disk))
}

#[test]
#[ignore = "cargo xtask test --more"]
fn each_point_has_its_moment_although_the_node_goes_on_before_the_upload() {
    for encrypts in [false, true] {
        let ((disk, keys), target) = (open(&Disk::in_memory(), encrypts), new_target().1);
        let (mut node, mut points) = (TestNode::start(&disk), Vec::new());
        for round in 0..24 {
            node.record(round % 7);
            let (count, point) = (node.count(), node.capture());
            points.push((point.description.time_ms, count));
            node.record(round % 3 * 40);
            if let Some(keys) = keys.as_ref().filter(|_| round % 5 == 4) {
                keys.rotate().unwrap();
                node.record(1);
                ["", "log", "tree"]
                    .iter()
                    .for_each(|folder| while keys.reencrypt_next(&disk, folder).unwrap() {});
                assert_eq!(keys.finish_rotation(&disk), Ok(0));
            }
            node.upload(&target, point).unwrap();
            assert_eq!(disk.list(BACKUP_FOLDER).unwrap(), [""; 0]);
            if round == 12 {
                drop(node.node);
                node = TestNode::start(&disk);
                node.env.clock.advance(std::time::Duration::from_secs(60));
            }
        }
        for (time_ms, count) in &points {
            let mut restored = restore(&target, Some(time_ms + 999)).unwrap();
            assert_eq!(restored.count(), *count);
            assert_eq!(restored.node.store().catalog.cluster().id, 9);
        }
        assert_eq!(restore(&target, Some(points[0].0 - 1)).err().unwrap().kind, ErrorKind::NotFound);
    }
}

#[test]
fn only_missing_pieces_are_uploaded_and_only_unused_ones_removed() {
    let (disk, (objects, target)) = (Disk::in_memory(), new_target());
    let (mut node, pieces) = (TestNode::start(&disk), || objects.list("node-1").unwrap());
    node.record(300);
    node.back_up(&target);
    let first = pieces();
    assert!(first.iter().any(|name| name.contains(".tree")), "{first:?}");
    // A piece that is lost is replaced after a cleanup, and by a new uploader.
    let lose_piece = || objects.remove(&format!("node-1/{}", first.last().unwrap())).unwrap();
    lose_piece();
    node.clean_up(&target).unwrap();
    for _ in 0..2 {
        node.back_up(&target);
        assert_eq!(pieces(), first);
        node.uploader = Uploader::new(disk.clone()).into();
        lose_piece();
    }
    node.back_up(&target);

    node.record(300);
    node.back_up(&target);
    let (points, all) = (now(list_points(&target)).unwrap(), pieces());
    node.clean_up(&target).unwrap();
    assert_eq!(pieces(), all);
    objects.create("node-1/notes", 1).unwrap();
    now(cleanup::remove_points(&target, &points[..4].iter().collect::<Vec<_>>())).unwrap();
    node.clean_up(&target).unwrap();
    assert!(pieces().len() < all.len() && objects.open("node-1/notes").is_ok());
    assert_eq!(restore(&target, None).unwrap().count(), 600);
}

#[test]
fn a_node_knows_the_size_of_all_its_pieces() {
    let (mut node, (objects, target)) = (TestNode::start(&Disk::in_memory()), new_target());
    let stored_bytes = || -> u64 {
        let len = |name: &String| objects.open(&format!("node-1/{name}")).unwrap().len().unwrap();
        objects.list("node-1").unwrap().iter().map(len).sum()
    };
    for _ in 0..2 {
        node.record(100);
        node.back_up(&target);
        assert_eq!(node.uploader.get_mut().kept_bytes, stored_bytes());
    }

    let before = stored_bytes();
    now(cleanup::remove_points(&target, &[&now(list_points(&target)).unwrap()[0]])).unwrap();
    node.clean_up(&target).unwrap();
    node.back_up(&target);
    assert!(node.uploader.get_mut().kept_bytes == stored_bytes() && stored_bytes() < before);
}

#[test]
fn the_requests_for_an_idle_point_grow_neither_with_the_data_nor_with_the_points() {
    let ((objects, sim), mut node) = (Disk::simulated(1), TestNode::start(&Disk::in_memory()));
    let target = Target::of_disk(objects);
    let requests = [10, 100, 300].map(|count| {
        node.record(count);
        (0..3).for_each(|_| _ = node.back_up(&target));
        sim.record_operations();
        node.back_up(&target);
        let operations = sim.take_operations();
        assert!(operations.iter().all(|(operation, _)| *operation != DiskOperation::List), "{operations:?}");
        operations.len()
    });
    assert_eq!(requests, [requests[0]; 3]);
}

#[test]
fn after_a_restart_only_the_heads_of_unchanged_files_are_read() {
    let ((disk, sim), target) = (Disk::simulated(1), new_target().1);
    let mut node = TestNode::start(&disk);
    node.record(300);
    let [first, known, restarted] = [true, false, true].map(|is_new| {
        if is_new {
            node.uploader = Uploader::new(disk.clone()).into();
        }
        let point = node.capture();
        sim.record_operations();
        node.upload(&target, point).unwrap();
        let is_read =
            |(operation, name): &(_, String)| *operation == DiskOperation::Read && name.ends_with(".tree");
        sim.take_operations().into_iter().filter(is_read).count()
    });
    assert!(restarted == known && known < first, "{first} {known} {restarted}");
}

#[test]
fn a_cleanup_spares_the_pieces_of_points_that_are_uploaded_meanwhile() {
    let (mut node, (objects, target)) = (TestNode::start(&Disk::in_memory()), new_target());
    node.record(100);
    node.back_up(&target);
    let first = objects.list("node-1").unwrap();
    node.uploader.get_mut().begin_cleanup();
    node.record(300);
    node.back_up(&target);
    let (all, uploader) = (objects.list("node-1").unwrap(), node.uploader.get_mut());
    assert!(all.len() > first.len() && all.iter().all(|piece| uploader.needs(piece)));
    uploader.begin_cleanup();
    assert!(!first.iter().all(|piece| uploader.needs(piece)));
}

#[test]
fn a_continued_check_reads_less_and_skips_no_fault() {
    let (mut node, (objects, target)) = (TestNode::start(&Disk::in_memory()), new_target());
    for _ in 0..4 {
        node.record(100);
        node.back_up(&target);
    }
    let check_from = |from_percent| {
        let (scope, mut reached) = (VerifyScope { at_ms: None, from_percent }, from_percent);
        let verified = now(crate::verify(&target, scope, &Trust::default(), |percent| reached = percent));
        (verified.unwrap(), reached)
    };
    let (whole, last_percent) = check_from(0);
    assert!((1..whole.bytes).contains(&check_from(last_percent).0.bytes));

    for name in objects.list("node-1").unwrap().iter().map(|name| format!("node-1/{name}")) {
        let good = objects.read(&name, 1 << 20).unwrap();
        objects.remove(&name).unwrap();
        let (first, reached) = check_from(0);
        assert_eq!((first.faults.len(), &check_from(reached).0.faults), (1, &first.faults), "{name}");
        objects.replace_atomically(&name, &good).unwrap();
    }
}

#[test]
fn damage_to_any_object_is_found() {
    let (mut node, (objects, target)) = (TestNode::start(&Disk::in_memory()), new_target());
    node.record(100);
    let time_ms = node.back_up(&target);
    assert_eq!(now(verify(&target, None, &Trust::default())).unwrap().faults, []);
    for folder in ["points", "node-1"] {
        for name in objects.list(folder).unwrap().iter().map(|name| format!("{folder}/{name}")) {
            let good = objects.read(&name, 1 << 20).unwrap();
            let mut flipped = good.clone();
            flipped[good.len() / 2] ^= 1;
            for bad in [flipped, good[1..].to_vec(), [&good[..], &[0]].concat()] {
                objects.replace_atomically(&name, &bad).unwrap();
                let faults = now(verify(&target, None, &Trust::default())).unwrap().faults;
                assert!(faults.len() == 1 && faults[0].reason.contains(&name), "{faults:?}");
                assert_eq!(faults[0].points_ms, (time_ms, time_ms));
                assert_eq!(restore(&target, None).err().unwrap().kind, ErrorKind::Corrupt);
            }
            objects.remove(&name).unwrap();
            assert_eq!(restore(&target, None).err().unwrap().kind, ErrorKind::NotFound);
            objects.replace_atomically(&name, &good).unwrap();
        }
    }
}

#[test]
fn parts_of_other_clusters_and_formats_are_refused() {
    let (mut node, (objects, target)) = (TestNode::start(&Disk::in_memory()), new_target());
    node.back_up(&target);
    assert_eq!(now(target.claim(7)).unwrap_err().kind, ErrorKind::Invalid);
    let path = format!("points/{}", objects.list("points").unwrap()[0]);
    let part = now(Part::read(&target, &path)).unwrap();
    let foreign = (Part { cluster: 7, ..part.clone() }, ErrorKind::Corrupt);
    for (part, kind) in [foreign, (Part { disk_format: u32::MAX, ..part }, ErrorKind::Unsupported)] {
        objects.replace_atomically(&path, &seal(&path, &part, None)).unwrap();
        assert_eq!(restore(&target, None).err().unwrap().kind, kind);
    }
}

#[test]
fn only_restores_of_the_same_point_with_the_same_peers_and_attempt_form_one_cluster() {
    let (mut node, target) = (TestNode::start(&Disk::in_memory()), new_target().1);
    let [first_ms, second_ms] = [(); 2].map(|()| node.back_up(&target));
    let id = |at_ms, port, attempt| {
        let peers = [(FIRST_NODE, ([10, 0, 0, 1], port).into())].into();
        now(RestorePoint::find(&target, Some(at_ms), &Trust::default()))
            .unwrap()
            .new_cluster_id(&peers, attempt)
    };
    let first = id(first_ms, 7071, 1);
    assert_eq!(id(second_ms - 1, 7071, 1), first);
    let others =
        [id(first_ms, 7071, 2), id(first_ms, 7072, 1), id(second_ms, 7071, 1), node.node.identity().cluster];
    assert!(!others.contains(&first), "{others:?}");
}

#[test]
fn after_any_fault_of_the_target_the_point_is_whole_or_absent_and_the_next_one_works() {
    let mut node = TestNode::start(&Disk::in_memory());
    node.record(60);
    let (objects, sim) = Disk::simulated(1);
    sim.record_operations();
    node.back_up(&Target::of_disk(objects));
    for (seed, fault) in (0..).zip(DiskFault::every_single_fault(&sim.take_operations(), |_| "*")) {
        let (objects, sim) = Disk::simulated(seed);
        let (target, point) = (Target::of_disk(objects), node.capture());
        node.uploader = Uploader::new(node.env.disk.clone()).into();
        sim.inject(fault.clone());
        let is_uploaded = node.upload(&target, point).is_ok();
        sim.crash();
        match restore(&target, None) {
            Ok(mut restored) => assert_eq!(restored.count(), 60, "{fault}"),
            Err(cause) => {
                assert!(!is_uploaded && now(list_points(&target)).unwrap().is_empty(), "{fault}: {cause}")
            }
        }
        node.back_up(&target);
        assert_eq!(now(verify(&target, None, &Trust::default())).unwrap().faults, [], "{fault}");
    }
}

fn fork(disk: &Disk, name: &str) -> Result<TestNode, Error> {
    let fork = Disk::in_memory();
    snapshot::fork(disk, &snapshot::describe(disk, name)?, &fork)?;
    start_restored(&fork)
}

#[test]
fn a_snapshot_is_whole_or_absent_after_a_power_cut_at_any_time() {
    let (disk, sim) = Disk::simulated(1);
    let mut node = TestNode::start(&open(&disk, true).0);
    node.record(100);
    let (point, disk) = (node.capture(), node.env.disk.clone());
    node.record(100);
    disk.make_folder("snapshot-mine").unwrap();
    disk.below().replace_atomically("snapshot-mine/notes", b"of the operator").unwrap();
    assert_eq!(snapshot::save(&disk, "mine", &point).unwrap_err().kind, ErrorKind::AlreadyExists);
    sim.record_crash_points();
    snapshot::save(&disk, "a", &point).unwrap();
    assert_eq!(snapshot::save(&disk, "a", &point).unwrap_err().kind, ErrorKind::AlreadyExists);
    assert_eq!(fork(&disk, "a").unwrap().count(), 100);
    snapshot::delete(&disk, "a").unwrap();
    let mut outcomes = [0; 2];
    for (seed, crash_point) in (0..).zip(sim.take_crash_points()) {
        let disk = open(&crash_point.crash(seed).0, false).0;
        snapshot::remove_unfinished(&disk).unwrap();
        assert_eq!(disk.list("snapshot-mine").unwrap(), ["notes"]);
        let saved = snapshot::list(&disk).unwrap();
        match saved.len() {
            0 => assert_eq!(disk.list("snapshot-a").unwrap_or_default(), [""; 0]),
            _ => assert_eq!(fork(&disk, "a").unwrap().count(), 100),
        }
        outcomes[saved.len()] += 1;
    }
    assert!(outcomes.iter().all(|count| *count > 0), "{outcomes:?}");
}

#[test]
fn a_directory_is_filled_completely_or_not_at_all() {
    let disk = Disk::in_memory();
    let fill = || {
        let directory = EmptyDirectory::claim(&disk)?;
        disk.create("IDENTITY", 1)?;
        Ok::<_, Error>(directory)
    };
    drop(fill().unwrap());
    assert_eq!(disk.list("").unwrap(), [""; 0]);
    // The process is killed.
    std::mem::forget(fill().unwrap());
    assert!(reject_unfinished_restore(&disk).is_err());
    fill().unwrap().finish().unwrap();
    assert_eq!(reject_unfinished_restore(&disk), Ok(()));
    assert_eq!(fill().err().unwrap().kind, ErrorKind::AlreadyExists);
    assert_eq!(disk.list("").unwrap(), ["IDENTITY"]);
}

#[test]
fn a_download_that_has_lost_its_target_continues_with_the_missing_pieces() {
    let ((objects, sim), mut node) = (Disk::simulated(1), TestNode::start(&Disk::in_memory()));
    let (target, disk) = (Target::of_disk(objects), Disk::in_memory());
    node.record(200);
    node.back_up(&target);
    let point = now(RestorePoint::find(&target, None, &Trust::default())).unwrap();
    let download = |source| now(EmptyDirectory::download(&disk, source, point.download(FIRST_NODE, &disk)));
    let interrupt = |source| {
        sim.inject(r#"fail every open on "node-1/tree.*""#.parse().unwrap());
        assert!(download(source).err().unwrap().message.contains("Repeat the command"));
        assert!(reject_unfinished_restore(&disk).is_err());
        sim.clear_faults();
    };

    // A download removes the files that a download from another source has left.
    interrupt("other");
    disk.create("of-other", 1).unwrap();
    interrupt("this");
    assert!(disk.open("of-other").is_err());

    sim.record_operations();
    download("this").unwrap().finish().unwrap();
    let has_read =
        |operations: &[(_, String)], start| operations.iter().any(|(_, name)| name.starts_with(start));
    let operations = sim.take_operations();
    assert!(has_read(&operations, "node-1/tree.") && !has_read(&operations, "node-1/log."), "{operations:?}");
    assert_eq!(start_restored(&disk).unwrap().count(), 200);
}

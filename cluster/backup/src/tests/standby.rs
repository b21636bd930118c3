//! Tests followers, fences and promotions with a primary of one node, while disks and the target fail.

use std::{collections::BTreeMap, net::SocketAddr, time::Duration};

use core_types::{Error, ErrorKind, NodeId};
use node::FIRST_NODE;
use runtime::{Clock, Disk, DiskFault, DiskOperation, Entropy, Env, MasterKey};

use super::{TestNode, new_target, now, open};
use crate::{
    RestorePoint, Target, Trust, cleanup, list_points,
    part::StandbyPart,
    standby::{FenceWatch, Follower, Promotion, PromotionOptions, Standby, reject_follower},
};

const ADDRESS: SocketAddr = SocketAddr::new(std::net::IpAddr::V4(std::net::Ipv4Addr::LOCALHOST), 7071);

/// A node with a standby.
struct Primary {
    node: TestNode,
    target: Target,
}

impl Primary {
    fn start(encrypts: bool, target: Target) -> Primary {
        Primary { node: TestNode::start(&open(&Disk::in_memory(), encrypts).0), target }
    }

    /// Records further numbers, and uploads a point with this fence. Returns its time.
    fn back_up(&mut self, count: u64, fence: Option<u32>) -> u64 {
        self.node.record(count);
        let localities = [(FIRST_NODE, Default::default())].into();
        self.node.uploader.get_mut().standby = Some(StandbyPart { fence, localities });
        self.node.back_up(&self.target)
    }

    fn standby(&self) -> Standby {
        Standby::new(self.target.clone(), self.node.node.identity().cluster, self.node.env.disk.master_key())
    }

    fn follower(&self, disk: &Disk) -> Result<Follower, Error> {
        let env = Env { disk: disk.clone(), ..self.node.env.clone() };
        Follower::new(self.standby(), env, FIRST_NODE, ADDRESS)
    }

    fn promote(&self, force: bool) -> Result<Promotion, Error> {
        let options = PromotionOptions { force, wait: Duration::ZERO };
        now(self.standby().promote(options, (&self.node.env.clock, &Entropy::real()), &|_| {}))
    }

    /// Lets the node look for a fence, and returns the fence of its next start.
    fn look_for_fence(&self) -> Result<Option<u32>, Error> {
        let load = || FenceWatch::load(self.node.env.disk.clone(), self.node.node.identity()).unwrap();
        let watch = load();
        match now(watch.check(&self.standby(), &mut 1))? {
            Some(change) => now(watch.store(change))?,
            None => now(watch.save_notes())?,
        }
        Ok(load().status.lock().fence)
    }

    /// Checks that a directory has the bytes of a fresh restore of the point.
    #[track_caller]
    fn check_files(&self, disk: &Disk, time_ms: u64) {
        let (restored, point) =
            (Disk::in_memory(), now(RestorePoint::find(&self.target, Some(time_ms), &Trust::default())));
        now(point.unwrap().download(FIRST_NODE, &restored)).unwrap();
        let [found, expected] = [disk, &restored].map(point_files);
        assert!(found.keys().eq(expected.keys()), "{:?} instead of {:?}", found.keys(), expected.keys());
        assert_eq!(found.iter().find(|(name, bytes)| expected[*name] != **bytes).map(|(name, _)| name), None);
    }
}

fn point_files(disk: &Disk) -> BTreeMap<String, Vec<u8>> {
    let in_folder = |folder: String| {
        disk.list(&folder)
            .unwrap()
            .into_iter()
            .map(move |name| format!("{folder}/{name}").trim_start_matches('/').to_owned())
    };
    let names =
        disk.folders().unwrap().into_iter().flat_map(in_folder).filter(|name| node::is_point_file(name));
    names.map(|name| (name.clone(), disk.read(&name, 1 << 20).unwrap())).collect()
}

/// Starts the node of a promoted follower, and returns how many numbers it has.
fn count_after_promotion(disk: &Disk) -> u64 {
    let disk = open(disk, false).0;
    assert_eq!((reject_follower(&disk), node::verify(&disk, &mut |_| {}).unwrap().faults), (Ok(()), 0));
    TestNode::start(&disk).count()
}

#[test]
fn after_a_power_cut_at_any_time_a_follower_reaches_the_bytes_of_a_restore() {
    for encrypts in [false, true] {
        let (mut primary, (disk, sim)) = (Primary::start(encrypts, new_target().1), Disk::simulated(1));
        let first_ms = primary.back_up(60, None);
        let mut follower = primary.follower(&disk).unwrap();
        now(follower.advance()).unwrap();
        primary.back_up(60, None);
        sim.record_crash_points();
        now(follower.advance()).unwrap();
        let crash_points = sim.take_crash_points();
        // The follower must go back to the first point, or on to a third one.
        let second = now(list_points(&primary.target)).unwrap().pop().unwrap();
        now(cleanup::remove_points(&primary.target, &[&second])).unwrap();
        for time_ms in [Some(first_ms), None] {
            let time_ms = time_ms.unwrap_or_else(|| primary.back_up(3, None));
            for (seed, crash_point) in (0..).zip(&crash_points) {
                let (disk, sim) = crash_point.crash(seed);
                let mut follower = primary.follower(&disk).unwrap();
                if follower.point_ms() == Some(second.time_ms) && time_ms == first_ms {
                    continue;
                }
                now(follower.advance()).unwrap();
                assert_eq!(follower.point_ms(), Some(time_ms));
                sim.crash();
                assert!(reject_follower(&disk).is_err());
                primary.check_files(&disk, time_ms);
            }
        }
    }
}

#[test]
fn a_follower_downloads_only_new_pieces_and_outlasts_each_fault_of_the_target() {
    let (objects, sim) = Disk::simulated(1);
    let (mut primary, disk) = (Primary::start(false, Target::of_disk(objects)), Disk::in_memory());
    primary.back_up(200, None);
    now(primary.follower(&disk).unwrap().advance()).unwrap();
    let time_ms = primary.back_up(1, None);
    sim.record_operations();
    let mut follower = primary.follower(&disk).unwrap();
    now(follower.advance()).unwrap();
    let operations = sim.take_operations();
    primary.check_files(&disk, time_ms);
    let opened = operations.iter().filter(|(operation, _)| *operation == DiskOperation::Open);
    let pieces = Vec::from_iter(
        opened.filter_map(|(_, name)| name.strip_prefix("node-1/")).filter(|name| !name.starts_with("LIST")),
    );
    assert!(pieces.len() == 1 && pieces[0].starts_with("log."), "{pieces:?}");

    for fault in DiskFault::every_single_fault(&operations, |_| "*") {
        let time_ms = primary.back_up(7, None);
        sim.inject(fault);
        drop(now(follower.advance()));
        sim.kill_process();
        now(follower.advance()).unwrap();
        primary.check_files(&disk, time_ms);
    }
}

#[test]
fn a_file_with_a_known_name_and_old_bytes_behind_the_wal_are_not_reused() {
    let (mut primary, disk) = (Primary::start(false, new_target().1), Disk::in_memory());
    let time_ms = primary.back_up(100, None);
    now(primary.follower(&disk).unwrap().advance()).unwrap();
    // Another node has files with the same names and lengths, and a longer WAL.
    for (name, bytes) in point_files(&disk) {
        disk.replace_atomically(&name, &vec![7; bytes.len()]).unwrap();
    }
    disk.replace_atomically("tree/99999999.tree", b"of a later point").unwrap();
    let point = now(RestorePoint::find(&primary.target, None, &Trust::default())).unwrap();
    now(point.download(FIRST_NODE, &disk)).unwrap();
    primary.check_files(&disk, time_ms);
}

#[test]
fn a_follower_goes_back_to_the_point_of_the_promotion_whenever_its_power_is_cut() {
    let (mut primary, (disk, sim)) = (Primary::start(true, new_target().1), Disk::simulated(1));
    primary.back_up(20, None);
    let mut follower = primary.follower(&disk).unwrap();
    now(follower.advance()).unwrap();
    // The follower sees a later point than the command does.
    primary.back_up(3, None);
    now(follower.advance()).unwrap();
    let later = now(list_points(&primary.target)).unwrap().pop().unwrap();
    now(cleanup::remove_points(&primary.target, &[&later])).unwrap();
    assert!(!primary.promote(true).unwrap().is_final);
    primary.back_up(30, None);

    sim.record_crash_points();
    assert!(now(follower.advance()).unwrap());
    let (crash_points, mut clusters) = (sim.take_crash_points(), Vec::new());
    let disks = (0..).zip(&crash_points).map(|(seed, crash_point)| crash_point.crash(seed).0);
    for disk in disks.chain([disk]) {
        if reject_follower(&disk).is_err() {
            assert!(now(primary.follower(&disk).unwrap().advance()).unwrap());
        }
        let decrypted = open(&disk, false).0;
        clusters.push(node::load_identity(&decrypted).unwrap().unwrap().cluster);
        assert_eq!(count_after_promotion(&disk), 20);
    }
    clusters.dedup();
    assert!(clusters.len() == 1 && clusters[0] != primary.node.node.identity().cluster);
}

#[test]
fn only_a_point_behind_the_fence_of_the_same_attempt_is_final() {
    let (mut primary, disk) = (Primary::start(true, new_target().1), Disk::in_memory());
    primary.back_up(5, None);
    assert!(primary.promote(false).unwrap_err().message.contains("node 1 has no follower"));
    let mut follower = primary.follower(&disk).unwrap();
    now(follower.advance()).unwrap();
    primary.node.env.clock.advance(Duration::from_secs(7));
    let refusal = primary.promote(false).unwrap_err().message;
    assert!(refusal.contains("--force") && refusal.contains("up to 7 seconds"), "{refusal}");
    assert_eq!(primary.look_for_fence(), Ok(None), "a refusal cancels its attempt");

    primary.back_up(5, Some(1));
    assert!(primary.promote(false).unwrap_err().message.contains("the primary has not uploaded"));
    primary.back_up(0, Some(3));
    assert!(primary.promote(false).unwrap_err().message.contains("node 1 has not downloaded"));
    let final_ms = primary.back_up(5, Some(4));
    now(follower.advance()).unwrap();
    let promotion = primary.promote(false).unwrap();
    assert_eq!((promotion.point_ms, promotion.is_final), (final_ms, true));
    assert_eq!(primary.look_for_fence(), Ok(Some(4)));

    primary.back_up(5, Some(4));
    assert_eq!(primary.promote(true), Ok(promotion));
    assert_eq!(now(primary.standby().cancel(&Entropy::real())).unwrap_err().kind, ErrorKind::Invalid);
    assert!(now(follower.advance()).unwrap());
    assert_eq!(count_after_promotion(&disk), 15);
}

#[test]
fn after_any_fault_of_the_target_a_promotion_can_be_finished_or_cancelled() {
    let start = |seed| {
        let (objects, sim) = Disk::simulated(seed);
        let mut primary = Primary::start(false, Target::of_disk(objects));
        primary.back_up(1, None);
        now(primary.follower(&Disk::in_memory()).unwrap().advance()).unwrap();
        (primary, sim)
    };
    let (primary, sim) = start(1);
    sim.record_operations();
    primary.promote(true).unwrap();
    let mut outcomes = [0; 3];
    for (seed, fault) in (0..).zip(DiskFault::every_single_fault(&sim.take_operations(), |_| "*")) {
        let (mut primary, sim) = start(seed);
        sim.inject(fault.clone());
        let first = primary.promote(true);
        sim.kill_process();
        let (fence, later_ms) = (primary.look_for_fence().unwrap(), primary.back_up(1, None));
        let cancelled = now(primary.standby().cancel(&Entropy::real()));
        assert_eq!(primary.look_for_fence().unwrap().is_some(), cancelled.is_err(), "{fault}");
        assert!(cancelled != Ok(true) && first.is_ok() || first.is_err(), "{fault}");
        assert_eq!(cancelled == Ok(false), fence.is_none(), "{fault}");
        assert_eq!(primary.promote(true).unwrap().point_ms == later_ms, cancelled.is_ok(), "{fault}");
        outcomes[cancelled.map_or(2, usize::from)] += 1;
    }
    assert!(outcomes.iter().all(|count| *count > 0), "{outcomes:?}");
}

#[test]
fn a_forged_fence_stops_nothing_and_only_a_signed_decision_lifts_a_fence() {
    let (objects, target) = new_target();
    let mut primary = Primary::start(true, target.clone());
    primary.back_up(1, None);
    now(primary.follower(&Disk::in_memory()).unwrap().advance()).unwrap();
    let (cluster, entropy) = (primary.node.node.identity().cluster, &Entropy::real());
    for key in [None, Some(MasterKey::random(&Entropy::seeded(2)))] {
        let stranger = Standby::new(target.clone(), cluster, key);
        let options = PromotionOptions { force: true, wait: Duration::ZERO };
        let promoted = now(stranger.promote(options, (&Clock::simulated(1 << 60), entropy), &|_| {}));
        let errors =
            [promoted.err(), now(stranger.cancel(entropy)).err(), now(stranger.check_node(FIRST_NODE)).err()];
        assert_eq!(errors.map(|error| error.unwrap().kind), [ErrorKind::Conflict; 3]);
    }
    assert_eq!(objects.list("standby").unwrap(), ["follower-1"]);

    let forge = |path: &str, content: &str| {
        let json = format!(r#"{{"cluster":{cluster},"content":{content}}}"#);
        objects.replace_atomically(path, &crate::signature::with_checksum(json.as_bytes())).unwrap();
    };
    forge("standby/1.fence", "7");
    assert_eq!(primary.look_for_fence().unwrap_err().kind, ErrorKind::Conflict);
    assert_eq!((now(primary.standby().cancel(entropy)), primary.look_for_fence()), (Ok(true), Ok(None)));

    // A cancelled fence does not return without its decision.
    assert!(primary.promote(false).is_err() && primary.look_for_fence() == Ok(None));
    let decision = objects.read("standby/2.decision", 1 << 10).unwrap();
    objects.remove("standby/2.decision").unwrap();
    assert_eq!(primary.look_for_fence(), Ok(None));
    objects.replace_atomically("standby/2.decision", &decision).unwrap();

    primary.promote(true).unwrap();
    assert_eq!(primary.look_for_fence(), Ok(Some(3)));
    forge("standby/3.decision", r#""Cancelled""#);
    assert_eq!(primary.look_for_fence().unwrap_err().kind, ErrorKind::Conflict);
    objects.remove_folder("standby").unwrap();
    assert_eq!(primary.look_for_fence(), Ok(Some(3)));
}

#[test]
fn a_node_stores_and_lifts_fences_on_a_full_disk() {
    let (disk, sim) = Disk::simulated(1);
    let mut primary = Primary { node: TestNode::start(&disk), target: new_target().1 };
    primary.back_up(1, None);
    now(primary.follower(&Disk::in_memory()).unwrap().advance()).unwrap();
    assert_eq!(primary.look_for_fence(), Ok(None));
    sim.inject("full every create".parse().unwrap());

    // The node reads the first fence while its promotion waits, and then the cancellation.
    let options = PromotionOptions { force: false, wait: Duration::ZERO };
    let look = |is_fenced: bool| assert_eq!(primary.look_for_fence(), Ok(is_fenced.then_some(1)));
    now(primary.standby().promote(options, (&primary.node.env.clock, &Entropy::real()), &look)).unwrap_err();

    primary.promote(true).unwrap();
    assert_eq!(primary.look_for_fence(), Ok(Some(2)));
    sim.crash();
    assert_eq!(FenceWatch::load(disk, primary.node.node.identity()).unwrap().status.lock().fence, Some(2));
}

#[test]
fn a_node_notices_a_fence_without_its_disk() {
    let (disk, sim) = Disk::simulated(1);
    let mut primary = Primary { node: TestNode::start(&disk), target: new_target().1 };
    primary.back_up(1, None);
    now(primary.follower(&Disk::in_memory()).unwrap().advance()).unwrap();
    primary.promote(false).unwrap_err();
    primary.promote(true).unwrap();

    let watch = FenceWatch::load(disk, primary.node.node.identity()).unwrap();
    sim.inject("fail every any".parse().unwrap());
    let change = now(watch.check(&primary.standby(), &mut 1)).unwrap().unwrap();
    assert!(now(watch.store(change)).is_err());
}

/// Flips a bit in each file of a follower.
fn damage_all_files(disk: &Disk) {
    for (name, bytes) in point_files(disk) {
        let offset = bytes.len() / 2;
        disk.open(&name).unwrap().write_at(&[bytes[offset] ^ 1], offset as u64).unwrap();
    }
}

#[test]
fn a_follower_repairs_its_files_before_it_becomes_a_node() {
    for force in [true, false] {
        let (mut primary, disk) = (Primary::start(false, new_target().1), Disk::in_memory());
        primary.back_up(100, Some(1));
        let mut follower = primary.follower(&disk).unwrap();
        now(follower.advance()).unwrap();
        damage_all_files(&disk);

        primary.promote(force).unwrap();
        assert!(now(follower.advance()).unwrap());
        assert_eq!(count_after_promotion(&disk), 100);
    }
}

#[test]
fn a_follower_answers_each_request_for_a_check_once_and_only_with_good_files() {
    let ((objects, target), (disk, sim)) = (new_target(), Disk::simulated(1));
    let mut primary = Primary::start(false, target);
    let time_ms = primary.back_up(100, Some(1));
    let (standby, mut follower) = (primary.standby(), primary.follower(&disk).unwrap());
    now(follower.advance()).unwrap();
    let is_checked = || now(standby.first_unchecked(&[FIRST_NODE])).unwrap().is_none();

    // The first repair fails, because the target lacks a piece.
    damage_all_files(&disk);
    let piece = format!("node-1/{}", objects.list("node-1").unwrap().pop().unwrap());
    objects.rename(&piece, "hidden").unwrap();
    now(standby.request_check(&Entropy::real())).unwrap();
    assert!(!is_checked());
    assert_eq!(now(follower.advance()).unwrap_err().kind, ErrorKind::NotFound);
    assert!(!is_checked());
    objects.rename("hidden", &piece).unwrap();
    now(follower.advance()).unwrap();
    assert!(is_checked());
    primary.check_files(&disk, time_ms);

    // After the check, a planned promotion does not read the unchanged files again while the primary is stopped.
    sim.record_operations();
    now(follower.advance()).unwrap();
    primary.promote(false).unwrap();
    assert!(now(follower.advance()).unwrap());
    assert!(!sim.take_operations().iter().any(|(_, name)| name.ends_with(".tree")));

    now(standby.request_check(&Entropy::real())).unwrap();
    assert!(!is_checked());
}

#[test]
fn a_forced_promotion_takes_the_newest_point_that_the_follower_can_reach() {
    let ((objects, target), disk) = (new_target(), Disk::in_memory());
    let mut primary = Primary::start(false, target);
    primary.back_up(100, None);
    let mut follower = primary.follower(&disk).unwrap();
    now(follower.advance()).unwrap();
    let reachable_ms = primary.back_up(1, None);
    let earlier = objects.list("node-1").unwrap();
    primary.back_up(1, None);

    // The follower needs no old piece of a file that it has, but it needs each piece of the last point.
    for name in objects.list("node-1").unwrap() {
        if name.starts_with("IDENTITY") || !earlier.contains(&name) {
            objects.remove(&format!("node-1/{name}")).unwrap();
        }
    }
    assert_eq!(primary.promote(true).unwrap().point_ms, reachable_ms);
    assert!(now(follower.advance()).unwrap());
    assert_eq!(count_after_promotion(&disk), 101);
}

#[test]
fn a_follower_that_has_all_files_is_promoted_although_the_target_has_lost_their_lists() {
    let ((objects, target), disk) = (new_target(), Disk::in_memory());
    let mut primary = Primary::start(false, target);
    primary.back_up(100, None);
    now(primary.follower(&disk).unwrap().advance()).unwrap();
    let is_list = |name: &String| name.starts_with("LIST");
    let lists = Vec::from_iter(objects.list("node-1").unwrap().into_iter().filter(is_list));
    assert!(!lists.is_empty());
    lists.iter().for_each(|name| objects.remove(&format!("node-1/{name}")).unwrap());

    // The follower has restarted, so it has nothing in memory.
    primary.promote(true).unwrap();
    assert!(now(primary.follower(&disk).unwrap().advance()).unwrap());
    assert_eq!(count_after_promotion(&disk), 100);
    assert!(!disk.list(runtime::STANDBY_FOLDER).unwrap().iter().any(is_list));
}

#[test]
fn a_follower_finds_a_promotion_after_the_target_has_lost_the_cancelled_attempts() {
    let (objects, target) = new_target();
    let mut primary = Primary::start(false, target);
    primary.back_up(1, None);
    let mut follower = primary.follower(&Disk::in_memory()).unwrap();
    now(follower.advance()).unwrap();
    primary.promote(false).unwrap_err();
    now(follower.advance()).unwrap();

    ["standby/1.fence", "standby/1.decision"].iter().for_each(|name| objects.remove(name).unwrap());
    primary.promote(true).unwrap();
    assert!(now(follower.advance()).unwrap());
}

#[test]
fn a_follower_refuses_a_directory_with_other_data() {
    let [mut primary, mut other] = [(); 2].map(|()| Primary::start(false, new_target().1));
    let disk = Disk::in_memory();
    primary.back_up(1, None);
    other.back_up(1, None);
    now(primary.follower(&disk).unwrap().advance()).unwrap();
    let refusal = |standby: Standby, disk: &Disk, node| {
        standby.check_directory(disk, NodeId(node)).unwrap_err().message
    };
    assert!(refusal(other.standby(), &disk, 1).contains("follows another cluster"));
    assert!(refusal(primary.standby(), &disk, 2).contains("follows node 1"));
    assert!(refusal(primary.standby(), &other.node.env.disk, 1).contains("use an empty directory"));
    assert!(now(primary.standby().check_node(NodeId(2))).unwrap_err().message.contains("had no node 2"));
}

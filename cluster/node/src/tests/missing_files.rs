//! Tests that neither `verify`, a restore point nor a start overlooks a file that is missing or cut short, and that a
//! start deletes nothing because of one. `cluster::scrubber` and `cluster::topics` cover the repairs.

use std::collections::BTreeSet;

use core_types::{Error, ErrorKind};
use lsm::tree::MANIFEST;
use runtime::Disk;

use super::{
    LOSSES, partitions::TestNode, power_cut, rejections::is_rejected, simulated_env, stories, tally, tiny,
};
use crate::{AdvertisedAddresses, BATCH_FOLDER, CapturedPoint, LOG_FOLDER, ManualNode, TREE_FOLDER};

fn start(disk: &Disk) -> Result<ManualNode, Error> {
    ManualNode::start(&simulated_env(disk.clone(), 1), tiny(), tally(), AdvertisedAddresses::new())
}

/// Starts a node that has SSTs, batch files and several segments.
fn filled() -> (ManualNode, Disk) {
    let disk = Disk::in_memory();
    let mut node = TestNode::start(&disk).unwrap();
    node.fill(1, 60);
    let TestNode(mut node) = node;
    let table = power_cut::define(&mut node);
    for key in 0..10 {
        assert!(!is_rejected(node.store(), table, key, 900));
        node.run_until_idle().unwrap();
    }
    // Without maintenance, the WAL keeps its closed segments.
    while node.node_core.log.stats().segments < 2 {
        assert!(!is_rejected(node.store(), table, 0, 900));
        node.step_log().unwrap();
    }
    (node, disk)
}

fn paths_in(disk: &Disk, folder: &str) -> Vec<String> {
    disk.list(folder).unwrap().iter().map(|name| format!("{folder}/{name}")).collect()
}

fn data_files(disk: &Disk) -> BTreeSet<String> {
    let mut files = BTreeSet::from_iter([TREE_FOLDER, BATCH_FOLDER].iter().flat_map(|it| paths_in(disk, it)));
    files.remove(MANIFEST);
    files
}

fn capture(node: &mut ManualNode) -> Result<CapturedPoint, Error> {
    let coordinator = node.restore_points();
    let mut point = Box::pin(coordinator.capture_alone());
    loop {
        let mut context = std::task::Context::from_waker(std::task::Waker::noop());
        if let std::task::Poll::Ready(point) = point.as_mut().poll(&mut context) {
            return point;
        }
        node.step_event_loop();
        node.step_log().unwrap();
    }
}

#[test]
fn verify_and_a_restore_point_notice_each_kind_of_lost_file() {
    let kinds = ["IDENTITY", "STARTS", MANIFEST, "log/0", "tree/0", "batches/0"];
    for (kind, lose) in kinds.into_iter().flat_map(|kind| LOSSES.map(|lose| (kind, lose))) {
        let (mut node, disk) = filled();
        drop(capture(&mut node).unwrap());
        let file = match kind.strip_suffix("/0") {
            Some(folder) => paths_in(&disk, folder).remove(0),
            None => kind.to_owned(),
        };
        lose(&disk, &file);

        assert_eq!(node.faulty_files(), [file.clone()].into());
        let error = capture(&mut node).unwrap_err();
        assert!(error.kind == ErrorKind::Corrupt && error.message.contains(&file), "{file}: {error}");
        assert_eq!(node.damaged_files()[0].file, file, "the scrubber gets the file");
    }
}

#[test]
fn a_restore_point_is_not_whole_while_its_only_copy_of_a_table_is_damaged() {
    let (mut node, disk) = filled();
    let lsm = node.shared().tables.store.lsm().clone();
    let tree = power_cut::table(node.store()).map(lsm::TableStore::table_tree);
    let sst = lsm.sst_ids().into_iter().find(|id| lsm.tree_of_sst(*id) == tree).unwrap();
    disk.open(&lsm::tree::sst_name(sst)).unwrap().write_at(b"damage", 0).unwrap();

    node.check_own_files(1);
    while node.step_scrubber() {}
    let error = capture(&mut node).unwrap_err();
    assert!(error.message.contains("(keyspace s)"), "{error}");
}

#[test]
fn a_start_without_a_whole_folder_fails_and_deletes_nothing() {
    for (folder, missing) in [(TREE_FOLDER, MANIFEST), (LOG_FOLDER, LOG_FOLDER)] {
        let (node, disk) = filled();
        disk.remove_folder(folder).unwrap();
        assert_eq!(node.faulty_files(), [missing.to_owned()].into());
        drop(node);

        let before = data_files(&disk);
        let error = start(&disk).map(drop).unwrap_err();
        assert!(error.kind == ErrorKind::Corrupt && error.message.contains(missing), "{error}");
        assert_eq!(data_files(&disk), before);
    }
}

#[test]
fn a_start_without_the_history_of_starts_fails() {
    let (node, disk) = filled();
    drop(node);
    disk.remove("STARTS").unwrap();
    let error = start(&disk).map(drop).unwrap_err();
    assert!(error.kind == ErrorKind::Corrupt && error.message.contains("STARTS is missing"), "{error}");
}

#[test]
fn a_start_with_an_outdated_manifest_or_wal_deletes_nothing() {
    for folder in [TREE_FOLDER, LOG_FOLDER] {
        let disk = Disk::in_memory();
        start(&disk).unwrap().stop().unwrap();
        let read = |name: String| (disk.read(&name, 1 << 20).unwrap(), name);
        let outdated = Vec::from_iter(paths_in(&disk, folder).into_iter().map(read));

        let mut node = TestNode::start(&disk).unwrap();
        node.fill(1, 60);
        (0..300).for_each(|number| drop(stories::propose(&mut node.0, number).unwrap()));
        drop(node);
        if folder == LOG_FOLDER {
            disk.remove_folder(LOG_FOLDER).unwrap();
        }
        outdated.iter().for_each(|(bytes, name)| disk.replace_atomically(name, bytes).unwrap());

        let before = data_files(&disk);
        assert_eq!(start(&disk).map(drop).unwrap_err().kind, ErrorKind::Corrupt);
        assert!(data_files(&disk).is_superset(&before), "{folder}");
    }
}

//! Tests the function `verify`, which checks the trees of a stopped node. `verify` must report each fault, continue
//! with the remaining data, and change nothing.

use runtime::{Disk, Entropy, SimDisk};

use super::damage::flushed_store;
use crate::tree::{Corruption, TreeError, TreeFinding, TreeVerifyStats, manifest, verify};

fn run(disk: &Disk) -> (TreeVerifyStats, Vec<TreeFinding>) {
    let mut findings = Vec::new();
    let verified = verify(disk, &mut |finding| findings.push(finding)).unwrap();
    assert_eq!(verified.faults as usize, corruptions(&findings).len());
    (verified, findings)
}

fn corruptions(findings: &[TreeFinding]) -> Vec<&Corruption> {
    let corruption = |finding| match finding {
        &TreeFinding::Fault(TreeError::Corrupt(ref corruption)) => Some(corruption),
        TreeFinding::Fault(error) => panic!("{error}"),
        _ => None,
    };
    findings.iter().filter_map(corruption).collect()
}

fn content(disk: &Disk) -> Vec<(String, Vec<u8>)> {
    let names = disk.list("tree").unwrap();
    names
        .into_iter()
        .map(|name| (name.clone(), disk.read(&format!("tree/{name}"), 1 << 30).unwrap()))
        .collect()
}

/// Returns an LSM store with several SSTs, on a disk whose bits can be flipped.
fn store_with_ssts() -> (Disk, SimDisk, Vec<String>) {
    let (disk, sim, ..) =
        (0..).map(|seed| flushed_store(seed).unwrap()).find(|store| files(&store.0).len() > 4).unwrap();
    let files = files(&disk);
    (disk, sim, files)
}

fn files(disk: &Disk) -> Vec<String> {
    let names = disk.list("tree").unwrap();
    names.into_iter().filter(|name| name.ends_with(".tree")).map(|name| format!("tree/{name}")).collect()
}

#[test]
fn intact_trees_are_read_completely_and_not_changed() {
    let (disk, _sim, files) = store_with_ssts();
    let before = content(&disk);
    let (verified, findings) = run(&disk);
    assert_eq!(findings, []);
    assert_eq!(verified.files as usize, files.len() + 1);
    assert_eq!(verified.bytes as usize, before.iter().map(|file| file.1.len()).sum::<usize>());
    assert!(!verified.trees.is_empty());
    assert_eq!(content(&disk), before);
    let empty = Disk::in_memory();
    assert_eq!(run(&empty), (TreeVerifyStats::default(), vec![]));
    assert!(empty.list("tree").is_err(), "`verify` must not create a folder");
}

#[test]
fn all_faults_are_reported_with_their_trees() {
    let (disk, sim, files) = store_with_ssts();
    let random = Entropy::seeded(1);
    for file in &files {
        let len = disk.open(file).unwrap().len().unwrap();
        sim.flip_bit(file, random.below(len), 3).unwrap();
    }
    disk.remove(&files[0]).unwrap();
    let before = content(&disk);
    let (_, findings) = run(&disk);
    let mut named: Vec<&str> =
        corruptions(&findings).iter().map(|corruption| corruption.file.as_str()).collect();
    named.sort_unstable();
    named.dedup();
    assert_eq!(named, files.iter().map(String::as_str).collect::<Vec<_>>());
    assert!(corruptions(&findings).iter().all(|corruption| corruption.tree.is_some()), "{findings:?}");
    assert_eq!(content(&disk), before);
}

#[test]
fn without_a_manifest_each_sst_is_checked_by_its_own_footer() {
    let (disk, sim, files) = store_with_ssts();
    let (intact, _) = run(&disk);
    sim.flip_bit(manifest::NAME, 30, 0).unwrap();
    sim.flip_bit(&files[1], 0, 0).unwrap();
    let len = disk.open(&files[2]).unwrap().len().unwrap();
    sim.flip_bit(&files[2], len - 1, 0).unwrap();
    for manifest_is_missing in [false, true] {
        if manifest_is_missing {
            disk.remove(manifest::NAME).unwrap();
        }
        let (verified, findings) = run(&disk);
        let named: Vec<&str> =
            corruptions(&findings).iter().map(|corruption| corruption.file.as_str()).collect();
        assert_eq!(named, [manifest::NAME, &files[2], &files[1]]);
        assert!(findings.iter().any(|finding| matches!(finding, TreeFinding::Unchecked(_))));
        assert_eq!(verified.files, intact.files - u64::from(manifest_is_missing));
    }
}

#[test]
fn opening_removes_only_ssts_and_only_if_the_manifest_names_no_missing_one() {
    let (disk, ..) = store_with_ssts();
    let named = format!("tree/{}", disk.list("tree").unwrap()[0]);
    let others = ["tree/99999999.tree", "tree/MANIFEST.saved"];
    others.iter().for_each(|name| drop(disk.create(name, 10).unwrap()));
    let remaining_after_opening = || {
        drop(crate::TableStore::open(disk.clone(), Default::default()).unwrap());
        others.map(|name| disk.open(name).is_ok())
    };

    disk.rename(&named, "away").unwrap();
    assert_eq!(remaining_after_opening(), [true, true]);
    disk.rename("away", &named).unwrap();
    assert_eq!(remaining_after_opening(), [false, true]);
}

#[test]
fn a_file_that_the_manifest_does_not_list_is_an_orphan_and_no_fault() {
    let (disk, ..) = store_with_ssts();
    disk.create("tree/99999999.tree", 10).unwrap();
    disk.create("tree/MANIFEST.new", 0).unwrap();
    let (verified, findings) = run(&disk);
    assert_eq!(verified.faults, 0);
    let orphan = |file: &str| TreeFinding::OrphanFile { file: file.to_owned() };
    assert_eq!(findings, [orphan("tree/99999999.tree"), orphan("tree/MANIFEST.new")]);
}

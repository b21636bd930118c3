//! Flips single bits on the disk. Each flipped bit must be detected and reported with the right file name, and no read
//! may return a wrong answer.

use bytes::Bytes;
use core_types::{Cell, Lsn};
use runtime::{Disk, Entropy, SimDisk};

use super::{
    model::{TREES, merge_operators, seen},
    program::{Memory, Program, Tally, Violation, finish_work},
};
use crate::tree::{
    LsmStore, TreeError, TreeId, TreeSettings, WriteBatch, encode_cell, settings::InjectedBug, sst_name,
};

const FORESTS: u64 = 200;
const FLIPS: u64 = 10;

/// Runs a random program and flushes everything. Returns the disk and the content that the store must have.
pub(super) fn flushed_store(seed: u64) -> Result<(Disk, SimDisk, TreeSettings, Memory), Violation> {
    let (disk, sim) = Disk::simulated(seed);
    let mut program = Program::new(seed, disk.clone(), None, None)?;
    for _ in 0..60 {
        program.step()?;
    }
    program.lsm.request_flush(Lsn(program.memory.position));
    finish_work(&program.lsm, None)?;
    let (settings, memory) = (program.settings.clone(), program.memory.clone());
    drop(program);
    // Obsolete files may have been kept for readers. Opening the store deletes them.
    LsmStore::open(disk.clone(), settings.clone(), merge_operators())?;
    Ok((disk, sim, settings, memory))
}

fn wrong<T>(what: String) -> Result<T, Violation> {
    Err(Violation(what, None))
}

/// Checks the result of a read: an error must name the damaged file, and a value must be correct. Returns true if the
/// read succeeded.
fn check_read<T: PartialEq + std::fmt::Debug>(
    file: &str,
    result: Result<T, TreeError>,
    expected: &T,
) -> Result<bool, Violation> {
    match result {
        Ok(result) if result == *expected => Ok(true),
        Ok(result) => wrong(format!("a wrong answer: {result:?} instead of {expected:?}")),
        Err(error) if names(&error, file) => Ok(false),
        Err(error) => wrong(format!("{file} is damaged, but the error is: {error}")),
    }
}

fn names(error: &TreeError, file: &str) -> bool {
    matches!(error, TreeError::Corrupt(corruption) if corruption.file == file)
}

/// Reads everything with scans and lookups. Returns true if all of it was readable.
fn read_all(lsm: &LsmStore, memory: &Memory, file: &str) -> Result<bool, Violation> {
    let mut readable = true;
    for tree in TREES {
        for backward in [false, true] {
            let expected = memory.model.scan(tree, (b"", None), backward, memory.moment, memory.now);
            let scan =
                lsm.scan(tree, "", None, backward).and_then(|scan| scan.collect::<Result<Vec<_>, _>>());
            let found = scan.map(|rows| {
                let seen =
                    |(key, value): &(Bytes, Bytes)| Some((key.to_vec(), seen(tree, value, memory.now)?));
                rows.iter().filter_map(seen).collect()
            });
            readable &= check_read(file, found, &expected)?;
            for (key, value) in expected {
                readable &= check_read(file, get(lsm, tree, &key, memory.now), &Some(value))?;
            }
        }
    }
    Ok(readable)
}

fn get(lsm: &LsmStore, tree: TreeId, key: &[u8], now: u32) -> Result<Option<Vec<u8>>, TreeError> {
    Ok(lsm.get(tree, key)?.and_then(|value| seen(tree, &value, now)))
}

fn run(seed: u64) -> Result<Tally, Violation> {
    let (disk, sim, settings, memory) = flushed_store(seed)?;
    let random = Entropy::seeded(!seed);
    let files = disk.list("tree").map_err(TreeError::from)?;
    let mut tally = Tally::default();
    for _ in 0..FLIPS {
        let nth = random.below(files.len() as u64) as usize;
        let name = format!("tree/{}", files[nth]);
        let len = disk.open(&name).and_then(|file| file.len()).map_err(TreeError::from)?;
        let (offset, bit) = (random.below(len), random.below(8) as u8);
        sim.flip_bit(&name, offset, bit).map_err(TreeError::from)?;
        match LsmStore::open(disk.clone(), settings.clone(), merge_operators()) {
            Err(error) if name.ends_with("MANIFEST") && names(&error, &name) => tally.failures += 1,
            Err(error) => return wrong(format!("{name} at {offset}: {error}")),
            Ok(store) => {
                tally.reads += u64::from(read_all(&store, &memory, &name)?);
                let findings = store.verify();
                if findings.is_empty() || !findings.iter().all(|finding| names(finding, &name)) {
                    return wrong(format!("{name} at {offset}: verify reported {findings:?}"));
                }
                tally.files += 1;
            }
        }
        sim.flip_bit(&name, offset, bit).map_err(TreeError::from)?;
    }
    Ok(tally)
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn a_flipped_bit_is_found_and_causes_no_wrong_answer() {
    let tally = super::power_cut::on_all_cores(FORESTS, run);
    println!(
        "{} flipped bits, {} in manifests, {} without effect on reads",
        FORESTS * FLIPS,
        tally.failures,
        tally.reads
    );
    assert_eq!(tally.files + tally.failures, FORESTS * FLIPS);
    assert!(tally.failures > 0 && tally.files > FORESTS);
}

#[test]
fn a_missing_file_only_affects_reads_that_need_it() {
    let (disk, _sim, settings, memory) = flushed_store(1).unwrap();
    let name = format!("tree/{}", disk.list("tree").unwrap()[0]);
    disk.remove(&name).unwrap();
    let lsm = LsmStore::open(disk, settings, merge_operators()).unwrap();
    assert!(!read_all(&lsm, &memory, &name).unwrap());
    let findings = lsm.verify();
    assert!(matches!(&findings[..], [finding] if names(finding, &name)), "{findings:?}");
    assert!(findings[0].to_string().contains("missing"));
    // Writes continue, and reads that do not need the file succeed.
    let mut batch = WriteBatch::new();
    batch.put(TreeId(77), "key", encode_cell(&Cell::tombstone(1)));
    lsm.apply(Lsn(memory.position + 1), batch).unwrap();
    assert!(lsm.get(TreeId(77), b"key").unwrap().is_some());
}

#[test]
fn a_missing_manifest_is_reported_instead_of_creating_a_new_store() {
    let (disk, _sim, settings, _) = flushed_store(2).unwrap();
    disk.remove("tree/MANIFEST").unwrap();
    let error = LsmStore::open(disk.clone(), settings, merge_operators()).unwrap_err();
    assert!(names(&error, "tree/MANIFEST"), "{error}");
    assert!(disk.list("tree").unwrap().len() > 1, "the data files must remain");
}

/// A failed read does not stop writes, because the content of the disk is not in doubt.
#[test]
fn a_compaction_with_a_read_error_only_blocks_compactions_of_its_tree() {
    let (disk, sim) = Disk::simulated(1);
    let settings = TreeSettings { cache_bytes: 0, level0_merge_runs: 2, ..TreeSettings::default() };
    let lsm = LsmStore::open(disk, settings, merge_operators()).unwrap();
    let put = |tree: u64, lsn: u64| {
        let mut batch = WriteBatch::new();
        let cell = Cell::live(lsn as i64, Bytes::from(vec![7; 100]));
        batch.put(TreeId(tree), lsn.to_be_bytes().to_vec(), encode_cell(&cell));
        lsm.apply(Lsn(lsn), batch).unwrap();
        lsm.request_tree_flush(TreeId(tree));
    };
    put(1, 1);
    finish_work(&lsm, None).unwrap();
    put(1, 2);
    sim.inject("fail every read".parse().unwrap());
    let error = finish_work(&lsm, None).unwrap_err();
    assert!(matches!(error, TreeError::Disk(_)), "{error}");
    sim.clear_faults();
    put(2, 3);
    put(2, 4);
    finish_work(&lsm, None).unwrap();
    assert_eq!((lsm.tree_stats(TreeId(1)).runs, lsm.compaction_debt().level0_runs), (2, 1));
    assert!(lsm.get(TreeId(1), &1u64.to_be_bytes()).unwrap().is_some());

    // When keys are removed, the tree is compacted again, because the removal may delete the damaged SST.
    put(1, 5);
    let second_key = Bytes::copy_from_slice(&2u64.to_be_bytes());
    assert!(lsm.remove_keys(TreeId(1), vec![(Bytes::new(), Some(second_key))], || true));
    finish_work(&lsm, None).unwrap();
    assert_eq!((lsm.tree_stats(TreeId(1)).runs, lsm.tree_stats(TreeId(1)).entries), (1, 2));
}

/// Flips a bit in an SST whose blocks are cached, and removes the keys that a check then finds lost.
fn remove_lost_keys(seed: u64) -> Result<Tally, Violation> {
    let (disk, sim, settings, memory) = flushed_store(seed)?;
    let random = Entropy::seeded(!seed);
    let lsm = LsmStore::open(disk.clone(), settings.clone(), merge_operators())?;
    read_all(&lsm, &memory, "")?;
    let ids = lsm.sst_ids();
    let Some(&id) = ids.get(random.below(ids.len().max(1) as u64) as usize) else {
        return Ok(Tally::default());
    };
    let (tree, bytes) = (lsm.tree_of_sst(id).unwrap(), lsm.check_sst(id)?);
    sim.flip_bit(&sst_name(id), random.below(bytes), random.below(8) as u8).map_err(TreeError::from)?;
    assert!(lsm.check_sst(id).is_err_and(|error| names(&error, &sst_name(id))), "seed {seed}");
    let lost = lsm.lost_keys(tree);
    lsm.withhold_keys_durably(tree, lost.clone())?;
    drop(lsm);

    let lsm = LsmStore::open(disk, settings, merge_operators())?;
    assert_eq!(lsm.lost_keys(tree), lost, "seed {seed}: the manifest lists the keys");
    lsm.remove_keys(tree, lost.clone(), || true);
    finish_work(&lsm, None)?;
    assert_eq!(
        (lsm.is_removing_keys(tree), lsm.tree_of_sst(id), lsm.verify()),
        (false, None, vec![]),
        "seed {seed}"
    );
    let is_lost = |key: &[u8]| {
        lost.iter().any(|(from, to)| from[..] <= *key && to.as_deref().is_none_or(|to| key < to))
    };
    let mut expected = memory.model.scan(tree, (b"", None), false, memory.moment, memory.now);
    expected.retain(|(key, _)| !is_lost(key));
    let rows = lsm.scan(tree, "", None, false)?.collect::<Result<Vec<_>, _>>()?;
    let found = rows.iter().filter_map(|(key, value)| Some((key.to_vec(), seen(tree, value, memory.now)?)));
    check_read("", Ok(found.collect()), &expected).map(|_| Tally::default())
}

#[test]
fn the_removal_of_lost_keys_replaces_a_damaged_sst() {
    (0..20).for_each(|seed| _ = remove_lost_keys(seed).unwrap());
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn the_removal_of_lost_keys_replaces_any_damaged_sst() {
    super::power_cut::on_all_cores(10 * FORESTS, remove_lost_keys);
}

/// Writes a value and its tombstone to an SST each, and reads them. Then damages the tombstone, and repairs what a check finds.
/// Returns whether it has found damage, and whether the value has returned.
fn repair_tombstone(injected_bug: Option<InjectedBug>) -> (bool, bool) {
    const TREE: TreeId = TreeId(1);
    let (disk, sim) = Disk::simulated(1);
    let settings = TreeSettings { injected_bug, level0_merge_runs: 8, ..TreeSettings::default() };
    let lsm = LsmStore::open(disk, settings, merge_operators()).unwrap();
    for (lsn, cell) in [(1, Cell::live(1, Bytes::from("value"))), (2, Cell::tombstone(2))] {
        let mut batch = WriteBatch::new();
        batch.put(TREE, "key", encode_cell(&cell));
        lsm.apply(Lsn(lsn), batch).unwrap();
        lsm.request_tree_flush(TREE);
        finish_work(&lsm, None).unwrap();
    }
    assert_eq!(get(&lsm, TREE, b"key", 0), Ok(None));
    let newest = lsm.sst_ids().into_iter().max().unwrap();
    sim.flip_bit(&sst_name(newest), 2, 0).unwrap();
    let is_found = lsm.check_sst(newest).is_err();
    lsm.remove_keys(TREE, lsm.lost_keys(TREE), || true);
    finish_work(&lsm, None).unwrap();
    (is_found, get(&lsm, TREE, b"key", 0).unwrap().is_some())
}

#[test]
fn a_damaged_tombstone_is_found_despite_the_cache_and_its_value_does_not_return() {
    assert_eq!(repair_tombstone(None), (true, false));
    assert_eq!(repair_tombstone(Some(InjectedBug::CheckReadsCache)), (false, false));
    assert_eq!(repair_tombstone(Some(InjectedBug::OnlyDamagedSstDropped)), (true, true));
}

//! Flips 2,000 bits in data directories: in the log, in SSTs, in the manifest and in the identity. Either `verify`
//! reports the file, or the flipped bit is harmless because nothing reads it.
//!
//! If the node starts although a bit is flipped, each read returns either the correct data or an error that names the
//! damaged file. If the node does not start, its error names the file too.

use std::collections::BTreeMap;

use api::{
    Action, Resource, completion,
    conformance::{SeededRng, TALLY_GROUP, decode_tally},
};
use bytes::Bytes;
use core_types::{Error, ErrorKind, TableId};
use runtime::{Disk, SimDisk};

use super::{
    power_cut::{COUNTER, History, count_of, define, permit, run, settle_all, tiniest, try_read},
    simulated_env, tally,
};
use crate::{AdvertisedAddresses, Finding, ManualNode, verify};

const NODES: u64 = 20;
const FLIPS: u64 = 100;

fn start(disk: &Disk) -> Result<ManualNode, Error> {
    ManualNode::start(&simulated_env(disk.clone(), 1), tiniest(), tally(), AdvertisedAddresses::new())
}

/// Runs a node and stops it cleanly. After a clean shutdown, damage at the end of the log is detected too.
fn stopped(seed: u64) -> (SimDisk, TableId, History) {
    let (disk, sim) = Disk::simulated(seed);
    let mut node = start(&disk).unwrap();
    let table = define(&mut node);
    let (mut rng, mut all) = (SeededRng(seed), History::default());
    for part in 0..3 {
        all.add(run(&mut node, &sim, table, part * 30, &mut rng));
    }
    node.stop().unwrap();
    sim.crash();
    (sim, table, all)
}

/// Returns a copy of the disk that the test can damage.
fn copy(sim: &SimDisk) -> (Disk, SimDisk) {
    sim.record_crash_points();
    sim.take_crash_points().remove(0).crash(0)
}

/// Effect of a flipped bit on the node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Consequence {
    /// Nothing failed.
    Harmless,
    /// The node did not start, and its error named the file.
    StartFailed,
    /// Some reads failed, and their errors named the file. The other reads were correct.
    ReadFailed,
    /// `verify` reported the file, but the node never read the damaged bytes.
    OnlyVerifyFailed,
}

/// Checks that the error reports corruption and names the file.
fn assert_reports(error: &Error, file: &str) {
    assert!(
        error.kind == ErrorKind::Corrupt && error.message.contains(file),
        "{file} is damaged, but the error is: {error}"
    );
}

/// Reads all data and checks that it is correct. Returns whether every read succeeded.
fn check_reads(node: &mut ManualNode, table: TableId, history: &History, file: &str) -> bool {
    let mut all_readable = true;
    for number in &history.written {
        match try_read(node.store(), table, Bytes::copy_from_slice(&number.to_le_bytes())) {
            Ok(page) => {
                let cells = &page.partitions[0].rows[0].cells;
                assert_eq!(cells[0].1.value.as_deref(), Some(&number.to_le_bytes()[..]));
                let second = cells[1].1.value.as_ref().unwrap();
                assert!(second.iter().all(|byte| *byte == *number as u8), "row {number}");
            }
            Err(error) => {
                assert_reports(&error, file);
                all_readable = false;
            }
        }
    }
    match try_read(node.store(), table, Bytes::from_static(COUNTER)) {
        Ok(page) => assert_eq!(count_of(&page), history.counted()),
        Err(error) => {
            assert_reports(&error, file);
            all_readable = false;
        }
    }
    let (done, answer) = completion();
    let probe = Bytes::copy_from_slice(&999u64.to_le_bytes());
    let permit = permit(node.store(), Action::Write, Resource::StateMachine(TALLY_GROUP));
    node.store().state_machines.propose(permit, TALLY_GROUP, probe.into(), done);
    settle_all(node).unwrap();
    let recorded = decode_tally(&answer.block().unwrap()).unwrap();
    assert_eq!(recorded, [&history.proposed[..], &[999]].concat());
    all_readable
}

fn flip(sim: &SimDisk, table: TableId, history: &History, rng: &mut SeededRng) -> (String, Consequence) {
    let (disk, sim) = copy(sim);
    let (folder, prefix) = match rng.below(10) {
        0 => ("", ""),
        1..4 => ("log", "log/"),
        _ => ("tree", "tree/"),
    };
    let mut names = disk.list(folder).unwrap();
    // Ignore removed files that reappear after the power cut. `verify` lists them as leftovers.
    let mut leftovers = String::new();
    let undamaged = verify(&disk, &mut |finding| leftovers += &finding.to_string()).unwrap();
    assert_eq!(undamaged.faults, 0, "{leftovers}");
    names
        .retain(|name| name != "reserve" && name != runtime::LOCK_FILE && !leftovers.contains(name.as_str()));
    let file = format!("{prefix}{}", names[rng.below(names.len() as u64) as usize]);
    let len = disk.open(&file).unwrap().len().unwrap();
    let (offset, bit) = (rng.below(len), rng.below(8) as u8);
    sim.flip_bit(&file, offset, bit).unwrap();

    let mut reported = Vec::new();
    let verified = verify(&disk, &mut |finding| {
        if let Finding::Fault { file, .. } = finding {
            reported.push(file);
        }
    });
    match &verified {
        Ok(verified) => assert_eq!(verified.faults as usize, reported.len()),
        Err(error) => assert_reports(error, &file),
    }
    assert!(
        reported.iter().all(|reported| *reported == file),
        "{file} byte {offset} bit {bit}: {reported:?}"
    );
    let is_reported = verified.is_err() || !reported.is_empty();
    let consequence = match start(&disk) {
        Err(error) => {
            assert_reports(&error, &file);
            Consequence::StartFailed
        }
        Ok(mut node) => match (check_reads(&mut node, table, history, &file), is_reported) {
            (false, _) => Consequence::ReadFailed,
            (true, true) => Consequence::OnlyVerifyFailed,
            (true, false) => Consequence::Harmless,
        },
    };
    assert!(
        is_reported || consequence == Consequence::Harmless,
        "{file} byte {offset} bit {bit}: not reported, but {consequence:?}"
    );
    (file, consequence)
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn a_flipped_bit_is_reported_or_harmless_and_never_causes_a_wrong_answer() {
    let mut counts: BTreeMap<(String, Consequence), u64> = BTreeMap::new();
    for seed in 0..NODES {
        let (sim, table, history) = stopped(seed);
        let mut rng = SeededRng(!seed);
        for _ in 0..FLIPS {
            let (file, consequence) = flip(&sim, table, &history, &mut rng);
            let kind = file.trim_matches(|c: char| c.is_ascii_digit() || c == '/').to_owned();
            let kind = kind.replace(|c: char| c.is_ascii_digit(), "");
            *counts.entry((kind, consequence)).or_default() += 1;
        }
    }
    for ((kind, consequence), count) in &counts {
        println!("{kind}: {consequence:?} {count}");
    }
    let sum = |wanted: Consequence| {
        counts.iter().filter(|(key, _)| key.1 == wanted).map(|(_, count)| count).sum::<u64>()
    };
    assert!(
        sum(Consequence::StartFailed) > 500
            && sum(Consequence::ReadFailed) > 50
            && sum(Consequence::OnlyVerifyFailed) > 20,
        "{counts:?}"
    );
    assert!(
        counts
            .keys()
            .all(|(kind, consequence)| *consequence != Consequence::Harmless || kind.contains("seg")),
        "{counts:?}"
    );
}

//! Makes each disk operation of a node fail once, in every possible way. The failure occurs while the node starts on an
//! existing disk, or while it runs a random program of `power_cut`, which uses the log and tables.
//!
//! Each failure must be reported to the client, stop the node, or have no consequences. The next start runs without
//! faults, and must find all acknowledged data.

use std::collections::{BTreeMap, BTreeSet};

use api::conformance::SeededRng;
use core_types::{Error, ErrorKind, TableId};
use runtime::{Disk, DiskFault, DiskOperation, FaultEffect, FaultOccurrence, OperationFilter, SimDisk};

use super::{
    power_cut::{History, check, define, run_to_its_end, settle_all, tiniest},
    simulated_env, tally,
};
use crate::{AdvertisedAddresses, ManualNode};

/// Number of programs. Each program runs several hundred times, once for each fault.
const PROGRAMS: u64 = 6;

fn start(disk: &Disk, seed: u64) -> Result<ManualNode, Error> {
    ManualNode::start(&simulated_env(disk.clone(), seed), tiniest(), tally(), AdvertisedAddresses::new())
}

/// Returns the disk of a node that has created the table and was then killed.
fn killed_node(seed: u64) -> (Disk, SimDisk, TableId) {
    let (disk, sim) = Disk::simulated(seed);
    let mut node = start(&disk, seed).unwrap();
    let table = define(&mut node);
    drop(node);
    sim.kill_process();
    (disk, sim, table)
}

/// Starts the node again and runs a program. Returns the history of the program, and the error that has stopped the
/// node, if there is one.
fn restart_and_run(
    disk: &Disk,
    sim: &SimDisk,
    table: TableId,
    seed: u64,
    fails: bool,
) -> (History, Result<(), Error>) {
    match start(disk, seed + 1) {
        Ok(mut node) => run_to_its_end(&mut node, sim, table, 0, &mut SeededRng(seed), fails),
        Err(error) => (History::default(), Err(error)),
    }
}

/// Returns the pattern that stands for a file name. All files of the same kind have the same pattern.
fn site(name: &str) -> &str {
    match name.rsplit_once('.') {
        Some((_, "tree")) => "tree/*.tree",
        Some((_, "seg")) => "log/*.seg",
        _ => name,
    }
}

/// Returns all faults that can occur when a program runs after a restart.
fn faults(seed: u64) -> Vec<DiskFault> {
    let (disk, sim, table) = killed_node(seed);
    sim.record_operations();
    restart_and_run(&disk, &sim, table, seed, false).1.unwrap();
    let mut faults = DiskFault::every_single_fault(&sim.take_operations(), site);
    // A partial read is reported in the same way as a failed read, so it needs no test of its own.
    faults.retain(|fault| {
        (fault.effect, fault.operations) != (FaultEffect::Partial, OperationFilter::Only(DiskOperation::Read))
    });
    faults
}

/// Runs a program with a fault. Then calls `end`, which kills the process or cuts the power, and checks the next start.
/// Returns whether the fault has stopped the node.
fn run_with_fault(seed: u64, fault: &DiskFault, end: fn(&SimDisk)) -> bool {
    let (disk, sim, table) = killed_node(seed);
    sim.inject(fault.clone());
    let (history, ended) = restart_and_run(&disk, &sim, table, seed, true);
    assert!(sim.fault_count() > 0, "the fault never occurred");
    if let Err(error) = &ended {
        // If the node cannot read its small files or record its start, the error may have another kind.
        let is_expected = matches!(error.kind, ErrorKind::Busy | ErrorKind::Uncertain { .. })
            || ["", "FAILED_ENTRIES", "IDENTITY", "RECOVERY", "RESTORED", "STARTS", "STARTS.new"]
                .contains(&fault.pattern.as_str());
        assert!(is_expected, "nothing is damaged, but the node ended with: {error}");
    }
    end(&sim);
    check(disk, table, u64::MAX, &history).unwrap();
    ended.is_err()
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn no_disk_fault_loses_acknowledged_data() {
    let mut sites: BTreeMap<String, (u64, u64)> = BTreeMap::new();
    for seed in 0..PROGRAMS {
        for (nth, fault) in faults(seed).into_iter().enumerate() {
            let (name, end) =
                [("kill", SimDisk::kill_process as fn(&SimDisk)), ("power cut", SimDisk::crash)][nth % 2];
            let result = std::panic::catch_unwind(|| run_with_fault(seed, &fault, end));
            let ended = result.unwrap_or_else(|_| panic!("program {seed}, {name}: {fault}"));
            let any = DiskFault { occurrence: FaultOccurrence::Every, ..fault }.to_string();
            let count = sites.entry(any).or_default();
            *count = (count.0 + 1, count.1 + u64::from(ended));
        }
    }
    for (site, (runs, ended)) in &sites {
        println!("{site}: {runs} runs, {ended} of which ended the node");
    }
    let of = |start: &str| -> BTreeSet<&str> {
        sites.keys().filter_map(|site| site.strip_prefix(start)).collect()
    };
    for site in [r#"write on "log/*.seg""#, r#"sync on "tree/*.tree""#, r#"rename on "tree/MANIFEST.new""#] {
        assert!(of("fail every ").contains(site), "{sites:?}");
    }
    assert!(of("full every ").len() > 8 && of("short every ").len() > 8, "{sites:?}");
}

/// Returns the total size of a node's files, in bytes.
fn used_bytes(disk: &Disk) -> u64 {
    let folders = [("", ""), ("log", "log/"), ("tree", "tree/")];
    let files = folders.iter().flat_map(|(folder, prefix)| {
        disk.list(folder).unwrap().into_iter().map(move |name| format!("{prefix}{name}"))
    });
    files.map(|name| disk.open(&name).unwrap().len().unwrap()).sum()
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn a_temporarily_full_disk_ends_no_node_and_loses_nothing() {
    let (mut rejected, mut written, mut waiting) = (0, 0, 0);
    for seed in 0..60 {
        let (disk, sim, table) = killed_node(seed);
        let mut node = start(&disk, seed).unwrap();
        let (mut rng, mut all) = (SeededRng(seed), History::default());
        for round in 0..6 {
            sim.set_capacity(used_bytes(&disk) + rng.below(2_000));
            for part in 0..3 {
                let first = round * 100 + part * 30;
                let (history, end) = run_to_its_end(&mut node, &sim, table, first, &mut rng, false);
                let is_busy = |error: &Error| error.kind == ErrorKind::Busy;
                assert!(end.as_ref().err().is_none_or(is_busy), "seed {seed}: {end:?}");
                rejected += history.rejected();
                all.add(history);
            }
            waiting += u64::from(frozen_bytes(&node) > 0);
            // The node must continue as soon as there is free space, without any other action.
            sim.set_capacity(u64::MAX);
            settle_all(&mut node).unwrap_or_else(|error| panic!("seed {seed}: {error}"));
            assert!(!node.event_loop.needs_own_thread(), "seed {seed}: a record still waits for the log");
            assert_eq!(frozen_bytes(&node), 0, "seed {seed}: a memtable still waits for its flush");
        }
        written += all.written.len();
        drop(node);
        sim.kill_process();
        check(disk, table, u64::MAX, &all).unwrap();
    }
    println!(
        "{rejected} requests were rejected and {written} rows written; memtables waited {waiting} times"
    );
    assert!(rejected > 500 && written > 500 && waiting > 50, "{rejected} {written} {waiting}");
}

fn frozen_bytes(node: &ManualNode) -> u64 {
    node.node_core.context.tables.store.lsm().compaction_debt().frozen_bytes
}

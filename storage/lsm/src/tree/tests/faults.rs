//! Lets every disk operation of an LSM store fail once, in each possible way.
//!
//! A program first runs without faults, to record its disk operations. The program then runs again for each of these
//! operations and each way in which it can fail, with this single fault. A full disk and a failed read change nothing:
//! reads return the right content before and after, and the program continues. After any other failure, the store
//! rejects writes and still serves reads. After the store has been opened again in a new process, it must contain all
//! data that the WAL no longer contains.

use std::collections::{BTreeMap, BTreeSet};

use core_types::{Cell, Error, ErrorKind, Lsn};
use runtime::sync::Mutex;
use runtime::{Disk, DiskFault, DiskOperation, FaultEffect, FaultOccurrence, OperationFilter};

use super::{
    model::{batch_of, merge_operators},
    power_cut::on_all_cores,
    program::{Memory, Program, Tally, Violation, finish_work},
};
use crate::tree::{Compression, LsmStore, TreeError, TreeId, TreeSettings, WriteBatch, encode_cell};

/// Number of programs. Each program runs several hundred times.
const PROGRAMS: u64 = 12;
const STEPS: u64 = 50;

fn wrong<T>(what: String) -> Result<T, Violation> {
    Err(Violation(what, None))
}

/// Returns a name that is the same for all files of one kind.
fn site(name: &str) -> &str {
    if name.ends_with(".tree") { "tree/*.tree" } else { name }
}

/// Returns every single fault that can happen in the program of this seed.
fn faults(seed: u64) -> Result<Vec<DiskFault>, Violation> {
    let (disk, sim) = Disk::simulated(seed);
    sim.record_operations();
    let mut program = Program::new(seed, disk, None, None)?;
    program.bulk = false;
    for _ in 0..STEPS {
        program.step()?;
    }
    let mut faults = DiskFault::every_single_fault(&sim.take_operations(), site);
    // Short reads are left out to save time: most operations are reads, and a short read is reported like a failed
    // read.
    faults.retain(|fault| (fault.effect, fault.operations) != SHORT_READ);
    Ok(faults)
}

const SHORT_READ: (FaultEffect, OperationFilter) =
    (FaultEffect::Partial, OperationFilter::Only(DiskOperation::Read));

/// Returns true if the error has the kind that is documented for it.
fn has_documented_kind(error: &TreeError) -> bool {
    let kind = Error::from(error.clone()).kind;
    match error {
        TreeError::DiskFull => kind == ErrorKind::Busy,
        TreeError::Fatal(_) | TreeError::Disk(_) => matches!(kind, ErrorKind::Uncertain { .. }),
        _ => false,
    }
}

/// Runs `check` with the content that must be there. If the check fails, repeats it without the tree
/// [`DOOMED`](super::model::DOOMED), because dropping this tree may have succeeded although it reported an error.
fn check_either(memory: &Memory, check: impl Fn(&Memory) -> Result<(), Violation>) -> Result<(), Violation> {
    let mut dropped = memory.clone();
    dropped.model.drop_doomed();
    check(memory).or_else(|violation| check(&dropped).map_err(|_| violation))
}

/// Opens the store again and compares everything, before and after all maintenance has run.
fn check_reopened(memory: &Memory, disk: &Disk, settings: &TreeSettings) -> Result<(), Violation> {
    let store = memory.reopen(disk, settings)?;
    finish_work(&store, None)?;
    memory.after_removals().compare_all(&store)
}

/// Runs the program with a fault. Returns the number of reported errors.
fn run_with_fault(seed: u64, fault: &DiskFault) -> Result<u64, Violation> {
    let (disk, sim) = Disk::simulated(seed);
    sim.inject(fault.clone());
    let mut reported = 0;
    let mut program = match Program::new(seed, disk.clone(), None, None) {
        Ok(program) => program,
        Err(violation) if violation.1.as_ref().is_some_and(has_documented_kind) => {
            sim.crash();
            Program::new(seed, disk.clone(), None, None)?;
            return Ok(1);
        }
        Err(violation) => return Err(violation),
    };
    program.bulk = false;
    for _ in 0..STEPS {
        let starts = program.tally.reopened;
        let Err(violation) = program.step() else { continue };
        let Some(error) = violation.1.as_ref().filter(|error| has_documented_kind(error)) else {
            return Err(violation);
        };
        reported += 1;
        if program.tally.reopened != starts {
            // After a failed start, the process ends.
            sim.crash();
            check_reopened(&program.memory, &disk, &program.settings)?;
            return Ok(reported);
        }
        // Reads are not affected.
        check_either(&program.memory, |memory| memory.compare_all(&program.lsm))?;
        if let TreeError::Fatal(_) = error {
            let next = Lsn(program.memory.position + 1);
            if !matches!(program.lsm.apply(next, batch_of(&[])), Err(TreeError::Fatal(_))) {
                return wrong("the store accepts writes after the disk has failed".to_owned());
            }
            if seed.is_multiple_of(2) {
                sim.crash();
            } else {
                sim.kill_process();
            }
            check_either(&program.memory, |memory| check_reopened(memory, &disk, &program.settings))?;
            return Ok(reported);
        }
    }
    if sim.fault_count() == 0 {
        return wrong("the fault was never triggered".to_owned());
    }
    program.memory.compare_all(&program.lsm)?;
    sim.crash();
    check_reopened(&program.memory, &disk, &program.settings)?;
    Ok(reported)
}

/// For each kind of fault: number of runs, and number of runs that reported an error.
static SITES: Mutex<BTreeMap<String, (u64, u64)>> = Mutex::new(BTreeMap::new());

fn run(seed: u64) -> Result<Tally, Violation> {
    let mut tally = Tally::default();
    for fault in faults(seed)? {
        let reported = run_with_fault(seed, &fault)
            .map_err(|error| Violation(format!("{fault}: {}", error.0), error.1))?;
        let kind = DiskFault { occurrence: FaultOccurrence::Every, ..fault }.to_string();
        let mut sites = SITES.lock();
        let count = sites.entry(kind).or_default();
        *count = (count.0 + 1, count.1 + u64::from(reported > 0));
        tally.failures += u64::from(reported > 0);
    }
    Ok(tally)
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn every_disk_fault_is_reported_and_loses_nothing() {
    let tally = on_all_cores(PROGRAMS, run);
    let sites = SITES.lock();
    for (site, (runs, reported)) in sites.iter() {
        println!("{site}: {runs} runs, an error was reported in {reported}");
    }
    assert!(tally.failures > 50 * PROGRAMS, "{tally:?}");
    // The faults must have affected every kind of operation on every kind of file that the store uses.
    let tested: BTreeSet<&str> = sites.keys().filter_map(|site| site.strip_prefix("fail every ")).collect();
    let expected = [
        r#"create on "tree/*.tree""#,
        r#"create on "tree/MANIFEST.new""#,
        r#"list on "tree""#,
        r#"make-folder on "tree""#,
        r#"open on "tree/*.tree""#,
        r#"open on "tree/MANIFEST""#,
        r#"read on "tree/*.tree""#,
        r#"read on "tree/MANIFEST""#,
        r#"remove on "tree/*.tree""#,
        r#"remove on "tree/MANIFEST.new""#,
        r#"rename on "tree/MANIFEST.new""#,
        r#"sync on "tree/*.tree""#,
        r#"sync on "tree/MANIFEST.new""#,
        r#"sync-folder on "tree""#,
        r#"write on "tree/*.tree""#,
        r#"write on "tree/MANIFEST.new""#,
    ];
    assert_eq!(tested, BTreeSet::from(expected));
}

/// Runs a program while reads of data files fail from time to time. The affected reads must report the error, no read
/// may return a wrong answer, and writes must continue.
fn run_on_a_bad_disk(seed: u64) -> Result<Tally, Violation> {
    let (disk, sim) = Disk::simulated(seed);
    let mut program = Program::new(seed, disk.clone(), None, None)?;
    let mut tally = Tally::default();
    for line in [r#"fail one-in(12) read on "tree/*.tree""#, r#"fail one-in(40) open on "tree/*.tree""#] {
        sim.inject(line.parse().expect("the line describes a valid fault"));
    }
    for _ in 0..4 * STEPS {
        let starts = program.tally.reopened;
        let Err(violation) = program.step() else { continue };
        match violation.1.as_ref().filter(|error| has_documented_kind(error)) {
            Some(TreeError::Disk(_)) => tally.failures += 1,
            _ => return Err(violation),
        }
        if program.tally.reopened != starts {
            // A read failed while the reopened store was compared with the model. The program cannot continue, because
            // the previous store is already closed.
            break;
        }
    }
    sim.clear_faults();
    check_reopened(&program.memory, &disk, &program.settings)?;
    Ok(tally)
}

#[test]
#[ignore = "cargo xtask test --more"]
fn occasional_read_errors_are_reported_and_do_not_stop_writes() {
    let tally = on_all_cores(10 * PROGRAMS, run_on_a_bad_disk);
    println!("{} reads failed", tally.failures);
    assert!(tally.failures > 10 * PROGRAMS, "{tally:?}");
}

const BULK: TreeId = TreeId(1);

const STAGED: TreeId = TreeId(2);

/// Results of an ingestion and of a staged tree.
type BulkResults = [Result<(), TreeError>; 2];

fn ingest_and_stage(disk: &Disk) -> Result<(LsmStore, BulkResults), TreeError> {
    let settings = TreeSettings {
        block_bytes: 512,
        file_bytes: 2 << 10,
        compression: Compression::None,
        ..TreeSettings::default()
    };
    let lsm = LsmStore::open(disk.clone(), settings, merge_operators())?;
    // A value in the memtable, which an ingestion leaves there.
    let mut batch = WriteBatch::new();
    batch.put(BULK, "before", encode_cell(&Cell::live(1, "here".into())));
    lsm.apply(Lsn(1), batch)?;
    let entries = |range: std::ops::Range<u8>| {
        range.map(|n| (format!("{n:05}").into(), encode_cell(&Cell::live(1, vec![n; 60].into()))))
    };
    let ingested = lsm.ingest(BULK, entries(0..80));
    let mut stage = lsm.stage_tree(STAGED);
    let staged = stage.add(entries(0..40)).and_then(|()| stage.add(entries(40..80)));
    let staged = staged.and_then(|()| stage.install());
    Ok((lsm, [ingested, staged]))
}

fn keys_of(lsm: &LsmStore, tree: TreeId) -> usize {
    let keys = lsm.scan(tree, "", Some("a".into()), false).unwrap().map(Result::unwrap);
    keys.count()
}

/// Runs an ingestion and a staged tree with one fault. Each operation that reports success must be complete. After an
/// error, it must be either complete or absent.
fn run_bulk_with_fault(seed: u64, fault: &DiskFault) {
    let (disk, sim) = Disk::simulated(seed);
    sim.inject(fault.clone());
    let Ok((store, results)) = ingest_and_stage(&disk) else { return };
    assert!(
        results.iter().all(|result| result.as_ref().err().is_none_or(has_documented_kind)),
        "{results:?}"
    );
    let done = results.each_ref().map(Result::is_ok);
    for (nth, tree) in [BULK, STAGED].into_iter().enumerate() {
        if done[nth] || !matches!(results[nth], Err(TreeError::Fatal(_))) {
            assert_eq!(keys_of(&store, tree), if done[nth] { 80 } else { 0 });
        }
    }
    drop(store);
    sim.crash();
    let lsm = LsmStore::open(disk.clone(), TreeSettings::default(), merge_operators()).unwrap();
    for (nth, tree) in [BULK, STAGED].into_iter().enumerate() {
        let found = keys_of(&lsm, tree);
        assert!(found == 80 || found == 0 && !done[nth], "{found} of 80 keys were found");
    }
    assert_eq!(lsm.verify(), vec![]);
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn ingestions_and_staged_trees_are_complete_or_absent_after_any_fault() {
    let (disk, sim) = Disk::simulated(1);
    sim.record_operations();
    let (_, results) = ingest_and_stage(&disk).unwrap();
    assert_eq!(results, [Ok(()), Ok(())]);
    let operations = sim.take_operations();
    for fault in DiskFault::every_single_fault(&operations, |name| name) {
        for seed in 0..4 {
            let outcome = std::panic::catch_unwind(|| run_bulk_with_fault(seed, &fault));
            outcome.unwrap_or_else(|_| panic!("seed {seed}: {fault}"));
        }
    }
}

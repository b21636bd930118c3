//! Makes every disk operation of the log fail once, in each possible way.
//!
//! Each program first runs without faults, to record its disk operations. Then it runs again for each single fault, and
//! for each way in which the process may end. Every failure must be reported with the documented error kind, or have no
//! important effect. Afterwards, the log must contain all acknowledged records, and each other batch either completely
//! or not at all.

use std::collections::{BTreeMap, BTreeSet};

use core_types::{ErrorKind, Lsn, StreamId};
use runtime::{Disk, DiskFault, Entropy, FaultOccurrence, SimDisk};

use super::{Seen, batch::RecordBatch, open, tiny};
use crate::{Log, LogError};

/// Number of random programs. Each program runs several hundred times, with different faults.
const PROGRAMS: u64 = 8;

/// Results of a program: acknowledged records and errors.
#[derive(Default)]
struct History {
    /// Acknowledged records, in order.
    acknowledged: Vec<Seen>,
    /// Records of a batch that may or may not be in the log.
    uncertain: Vec<Seen>,
    trims: BTreeMap<StreamId, Lsn>,
    /// `true` if an operation returned an error.
    failed: bool,
}

fn draw_batch(random: &Entropy) -> (RecordBatch, Vec<(StreamId, Vec<u8>)>) {
    let (mut batch, mut records) = (RecordBatch::new(), Vec::new());
    for _ in 0..1 + random.below(2) {
        let mut payload = vec![0; random.below(150) as usize];
        random.fill(&mut payload);
        let stream = StreamId(1 + random.below(3));
        batch.push(stream, &payload);
        records.push((stream, payload));
    }
    (batch, records)
}

/// Runs the program drawn from `seed` until it ends or the log fails.
fn run(disk: &Disk, seed: u64) -> History {
    let random = Entropy::seeded(seed);
    let mut history = History::default();
    let Some(mut log) = start(disk, &mut history) else { return history };
    for _ in 0..30 {
        match random.below(12) {
            0..9 => append(&mut log, &random, &mut history),
            9..11 => {
                let up_to = Lsn(log.next_lsn().0.saturating_sub(1 + random.below(4)));
                let stream = StreamId(1 + random.below(3));
                let point = history.trims.entry(stream).or_default();
                *point = up_to.max(*point);
                check_error(log.trim(stream, up_to), false, &mut history);
            }
            _ => {
                check_error(log.close(), false, &mut history);
                if history.failed {
                    return history;
                }
                match start(disk, &mut history) {
                    Some(started) => log = started,
                    None => return history,
                }
            }
        }
        if log.failed.is_some() {
            assert!(history.failed, "a log that has failed must have reported an error");
            // All later operations fail too.
            assert!(matches!(log.append(&RecordBatch::single(StreamId(1), b"x")), Err(LogError::Fatal(_))));
            return history;
        }
    }
    history
}

fn start(disk: &Disk, history: &mut History) -> Option<Log> {
    match open(disk, tiny()) {
        Ok((log, seen)) => {
            check_records(&seen, history);
            history.uncertain.clear();
            Some(log)
        }
        Err(error) => {
            let kind = core_types::Error::from(error.clone()).kind;
            let is_documented = match &error {
                LogError::DiskFull => kind == ErrorKind::Busy,
                LogError::Disk(_) => matches!(kind, ErrorKind::Uncertain { .. }),
                _ => false,
            };
            assert!(is_documented, "an undocumented error on opening the log: {error}");
            history.failed = true;
            None
        }
    }
}

fn append(log: &mut Log, random: &Entropy, history: &mut History) {
    let (batch, records) = draw_batch(random);
    let next = log.next_lsn().0;
    let records = (next..).zip(records).map(|(at, (stream, payload))| (Lsn(at), stream, payload));
    match log.append(&batch) {
        Ok(first) => {
            assert_eq!(first, Lsn(next));
            history.acknowledged.extend(records);
        }
        Err(error) => {
            if error != LogError::DiskFull {
                history.uncertain = records.collect();
            }
            check_error(Err(error), true, history);
        }
    }
}

/// Checks the error of an operation on an open log.
fn check_error(result: Result<(), LogError>, may_be_full: bool, history: &mut History) {
    let Err(error) = result else { return };
    history.failed = true;
    let kind = core_types::Error::from(error.clone()).kind;
    match error {
        LogError::DiskFull if may_be_full => assert_eq!(kind, ErrorKind::Busy),
        LogError::Fatal(_) => assert!(matches!(kind, ErrorKind::Uncertain { .. })),
        error => panic!("{error:?}"),
    }
}

/// Checks the records that the log returned. All acknowledged records must be there, except for trimmed ones. The
/// uncertain batch must be there either completely or not at all.
fn check_records(seen: &[Seen], history: &History) {
    let trimmed = |record: &Seen| history.trims.get(&record.1).is_some_and(|up_to| record.0 <= *up_to);
    let found: BTreeSet<&Seen> = seen.iter().collect();
    assert_eq!(found.len(), seen.len());
    for record in &history.acknowledged {
        assert!(found.contains(record) || trimmed(record), "record {} is lost", record.0);
    }
    let all: BTreeSet<&Seen> = history.acknowledged.iter().chain(&history.uncertain).collect();
    assert!(found.is_subset(&all), "the log contains a record that was never written");
    let of_uncertain = history.uncertain.iter().filter(|record| found.contains(record)).count();
    assert!(
        of_uncertain == 0 || of_uncertain == history.uncertain.len(),
        "the log contains only part of a batch"
    );
}

/// Returns the pattern for the kind of file to which `name` belongs.
fn site(name: &str) -> &str {
    match name {
        "" => "",
        "log" => "log",
        "log/reserve" => "log/reserve",
        _ => "log/*.seg",
    }
}

/// Returns all faults that make exactly one disk operation fail in the program drawn from `seed`.
fn faults(seed: u64) -> Vec<DiskFault> {
    let (disk, sim) = Disk::simulated(seed);
    sim.record_operations();
    assert!(!run(&disk, seed).failed, "without a fault, no operation may fail");
    DiskFault::every_single_fault(&sim.take_operations(), site)
}

/// Runs the program with a fault, ends the process by a kill or a power cut, and checks the log. Returns whether an
/// error was reported.
fn run_with_fault(seed: u64, fault: &DiskFault, end: fn(&SimDisk)) -> bool {
    let (disk, sim) = Disk::simulated(seed);
    sim.inject(fault.clone());
    let mut history = run(&disk, seed);
    assert!(sim.fault_count() > 0, "the fault did not happen");
    end(&sim);
    let failed = history.failed;
    let mut log = start(&disk, &mut history).expect("the log can be opened without faults");
    // The log must accept appends again.
    let lsn = log.append(&RecordBatch::single(StreamId(9), b"on")).unwrap();
    history.acknowledged.push((lsn, StreamId(9), b"on".to_vec()));
    drop(log);
    sim.crash();
    let (_, seen) = open(&disk, tiny()).unwrap();
    assert_eq!(seen.last(), history.acknowledged.last());
    failed
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn every_fault_is_reported_and_no_acknowledged_record_is_lost() {
    let mut sites: BTreeMap<String, (u64, u64)> = BTreeMap::new();
    for seed in 0..PROGRAMS {
        for fault in faults(seed) {
            for (name, end) in
                [("kill", SimDisk::kill_process as fn(&SimDisk)), ("power cut", SimDisk::crash)]
            {
                let result = std::panic::catch_unwind(|| run_with_fault(seed, &fault, end));
                let reported = result.unwrap_or_else(|_| panic!("program {seed}, {name}: {fault}"));
                let any = DiskFault { occurrence: FaultOccurrence::Every, ..fault.clone() }.to_string();
                let count = sites.entry(any).or_default();
                count.0 += 1;
                count.1 += u64::from(reported);
            }
        }
    }
    for (site, (runs, reported)) in &sites {
        println!("{site}: {runs} runs, reported in {reported}");
    }
    // The faults must cover every kind of operation on every kind of file that the log uses.
    let met: BTreeSet<&str> = sites.keys().filter_map(|site| site.strip_prefix("fail every ")).collect();
    let expected = [
        r#"create on "log/reserve""#,
        r#"list on "log""#,
        r#"make-folder on "log""#,
        r#"open on "log/*.seg""#,
        r#"open on "log/reserve""#,
        r#"read on "log/*.seg""#,
        r#"remove on "log/*.seg""#,
        r#"remove on "log/reserve""#,
        r#"rename on "log/reserve""#,
        r#"sync on "log/*.seg""#,
        r#"sync on "log/reserve""#,
        r#"sync-folder on "log""#,
        r#"write on "log/*.seg""#,
        r#"write on "log/reserve""#,
    ];
    assert_eq!(met, BTreeSet::from(expected));
}

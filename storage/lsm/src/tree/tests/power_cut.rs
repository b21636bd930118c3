//! Simulates a power cut before each disk operation. The surviving SSTs and the log must together contain all data.

use core_types::{Cell, Lsn};
use runtime::{
    Disk,
    task::{cores, spawn_thread},
};

use super::{
    model::{TREES, merge_operators},
    program::{Memory, Program, Tally, Violation, finish_work},
};
use crate::tree::{LsmStore, TreeSettings, WriteBatch, encode_cell, settings::InjectedBug};

/// Number of programs that the long test runs.
pub(super) const PROGRAMS: u64 = 1_000;

/// Returns the number of actions in a program.
pub(super) fn steps(seed: u64) -> u64 {
    if seed % 50 == 49 { 300 } else { 40 }
}

/// Runs `run` for every seed below `count`. The first violation ends the test.
pub(super) fn on_all_cores(count: u64, run: fn(u64) -> Result<Tally, Violation>) -> Tally {
    let threads = cores().min(8) as u64;
    let workers: Vec<_> = (0..threads)
        .map(|worker| {
            spawn_thread("programs", move || -> Result<Tally, Violation> {
                let mut tally = Tally::default();
                for seed in (worker..count).step_by(threads as usize) {
                    tally.add(
                        run(seed).map_err(|error| Violation(format!("seed {seed}: {}", error.0), error.1))?,
                    );
                }
                Ok(tally)
            })
        })
        .collect();
    let mut tally = Tally::default();
    for worker in workers {
        tally.add(worker.unwrap().join().unwrap().unwrap());
    }
    tally
}

/// Runs a program, then simulates a power cut before each of its disk operations.
pub(super) fn run(seed: u64, steps: u64, bug: Option<InjectedBug>) -> Result<Tally, Violation> {
    let (disk, sim) = Disk::simulated(seed);
    let mut program = Program::new(seed, disk, Some(sim.clone()), bug)?;
    let mut tally = Tally::default();
    for _ in 0..steps {
        // The log is a list in memory, so it is the same for all disk operations of one step. If this step truncated
        // the log, SSTs already contained the removed records.
        sim.record_crash_points();
        let (crashed, before) = (program.tally.reopened, program.memory.clone());
        program.step()?;
        let boundaries = sim.take_crash_points();
        if program.tally.reopened != crashed {
            // The process ended in this step, and the disk was replaced.
            continue;
        }
        for (nth, boundary) in boundaries.iter().enumerate().skip(1) {
            tally.cuts += 1;
            let (disk, sim) = boundary.crash(seed.wrapping_add(nth as u64));
            // The program may have simulated a full disk. Now there is free space again.
            sim.set_capacity(u64::MAX);
            let mut result = check(&program.memory, &disk, &program);
            let may_be_undone = before.model.dropped != program.memory.model.dropped
                || before.ingested != program.memory.ingested;
            if result.is_err() && may_be_undone {
                // A tree that was being dropped may or may not exist, and an interrupted ingestion may or may not have
                // taken effect.
                result = check(&before, &disk, &program);
            }
            result?;
        }
    }
    tally.add(program.end()?);
    Ok(tally)
}

fn check(memory: &Memory, disk: &Disk, program: &Program) -> Result<(), Violation> {
    let lsm = memory.reopen(disk, &program.settings)?;
    finish_work(&lsm, Some(memory.horizon()))?;
    memory.after_removals().compare_all(&lsm)
}

#[test]
fn the_first_programs_lose_nothing_when_the_power_fails() {
    assert!(on_all_cores(20, |seed| run(seed, steps(seed), None)).cuts > 0);
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn nothing_is_lost_when_the_power_fails_at_any_time() {
    let tally = on_all_cores(PROGRAMS, |seed| run(seed, steps(seed), None));
    println!("{PROGRAMS} programs: {tally:?}");
    assert!(tally.cuts > 30 * PROGRAMS, "{tally:?}");
    assert!(tally.failures > PROGRAMS / 10 && tally.full > PROGRAMS / 20, "{tally:?}");
}

/// After a failed sync, a new process may see data that a power cut would still remove. But once the store is open, a
/// node may truncate the WAL up to the flushed LSN. So opening the store must make this data durable.
#[test]
#[ignore = "cargo xtask test --more"]
fn data_seen_when_opening_a_store_survives_a_power_cut() {
    let mut total = 0;
    for (seed, nth) in (0..20).flat_map(|seed| (1..4).map(move |nth| (seed, nth))) {
        let (disk, sim) = Disk::simulated(seed);
        let settings = TreeSettings::default();
        let lsm = LsmStore::open(disk.clone(), settings.clone(), merge_operators()).unwrap();
        let mut batch = WriteBatch::new();
        batch.put(TREES[0], "key", encode_cell(&Cell::tombstone(1)));
        lsm.apply(Lsn(1), batch).unwrap();
        lsm.request_flush(Lsn(1));
        sim.inject(format!("fail nth({nth}) sync-folder").parse().unwrap());
        let _ = finish_work(&lsm, None);
        sim.kill_process();
        let reopened = LsmStore::open(disk.clone(), settings.clone(), merge_operators()).unwrap();
        let flushed = reopened.flushed_lsn();
        sim.crash();
        let reopened = LsmStore::open(disk, settings, merge_operators()).unwrap();
        assert_eq!(reopened.flushed_lsn(), flushed, "seed {seed}, sync {nth}");
        assert_eq!(reopened.verify(), []);
        total += flushed.0;
    }
    assert_eq!(
        total, 40,
        "after the first failed sync, the old manifest is seen, and after the second one the new manifest"
    );
}

//! Cuts the power at every write and sync of thousands of random programs.

use runtime::task::{cores, spawn_thread};

use super::program::{Tally, Violation, run, run_encrypted};

/// Number of programs to run.
pub(super) const PROGRAMS: u64 = 2_000;

/// Runs `run` for every seed below `programs`. The first violation ends the test.
fn run_all(programs: u64, run: fn(u64) -> Result<Tally, Violation>) -> Tally {
    let threads = cores().min(8) as u64;
    let workers: Vec<_> = (0..threads)
        .map(|worker| {
            spawn_thread("programs", move || -> Result<Tally, Violation> {
                let mut tally = Tally::default();
                for seed in (worker..programs).step_by(threads as usize) {
                    tally.add(run(seed)?);
                }
                Ok(tally)
            })
        })
        .collect();
    let mut tally = Tally::default();
    for worker in workers {
        tally.add(worker.unwrap().join().unwrap().unwrap());
    }
    println!("{programs} programs: {tally:?}");
    tally
}

#[test]
fn the_records_of_the_first_programs_survive_a_power_cut() {
    assert!(run_all(100, |seed| run(seed, None)).lost_a_tail > 0);
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn acknowledged_records_survive_a_power_cut_at_every_disk_operation() {
    let tally = run_all(PROGRAMS, |seed| run(seed, None));
    // Programs that never reach these situations would prove nothing.
    let Tally { cuts, lost_a_tail, began_a_segment, dropped_a_segment } = tally;
    assert!(cuts > 30 * PROGRAMS);
    assert!(lost_a_tail > PROGRAMS);
    assert!(began_a_segment > PROGRAMS / 2);
    assert!(dropped_a_segment > PROGRAMS / 10);
}

#[test]
#[ignore = "cargo xtask test --long models"]
fn acknowledged_records_survive_a_power_cut_on_an_encrypted_disk() {
    const PROGRAMS: u64 = 500;
    let tally = run_all(PROGRAMS, run_encrypted);
    assert!(tally.cuts > 30 * PROGRAMS && tally.lost_a_tail > PROGRAMS, "{tally:?}");
}

//! Runs one job for each core, and further ones while the machine is partly idle. No job is repeated.
//!
//! The servers of a test keep their own timeouts, so they must not wait long for a core.

use std::{
    fs,
    path::Path,
    sync::mpsc,
    thread,
    time::{Duration, Instant},
};

use super::job::{Job, JobOutcome};

/// Time limit of one job, on a busy machine.
const JOB_LIMIT: Duration = Duration::from_secs(45 * 60);

/// Maximum number of cores that the queue uses. Each integration test needs memory for its servers and clients.
const CORES_MAX: usize = 8;

/// Time over which the idle cores are measured. After each such interval, the number of jobs changes by at most one.
const INTERVAL: Duration = Duration::from_millis(500);
/// Average number of idle cores from which a further job starts.
const IDLE_CORES_MIN: f64 = 0.2;

/// Each of these tests runs without others. Two saturate all cores themselves, and check that nodes still keep their timeouts.
/// An upload of S3 passes each piece through several threads, so beside other tests it mostly waits for a core.
/// The slow clients move 9 GB, which delays the tests that count round trips.
/// The test of a slow disk compares the latencies of two moments, so the load must be the same at both.
/// The tests of regions have deadlines, which they miss if they share the cores with each other.
pub(crate) const ALONE: [&str; 7] = [
    "it::gcs::slow_clients_of_each_protocol_take_little_memory_and_lose_no_byte",
    "it::isolation::the_costliest_requests_of_one_protocol_delay_no_other",
    "it::kafka::a_busy_producer_causes_no_election_and_ends_no_session",
    "it::promises::partial_faults::clients_of_the_other_nodes_do_not_wait_for_a_slow_disk",
    "it::promises::regions::all_protocols_go_on_after_the_loss_of_each_region",
    "it::promises::regions::requests_need_few_round_trips_between_regions",
    "it::s3::large_objects_pass_with_and_without_tls_and_through_a_restore",
];

pub(crate) fn cores() -> usize {
    thread::available_parallelism().map_or(1, usize::from).min(CORES_MAX)
}

/// Returns the highest number of jobs that run at once.
pub(crate) fn max_jobs(cores: usize) -> usize {
    3 * cores
}

/// Returns the idle seconds of all cores since the machine's start.
fn idle_seconds() -> f64 {
    let uptime = fs::read_to_string("/proc/uptime").unwrap_or_default();
    uptime.split_whitespace().nth(1).and_then(|seconds| seconds.parse().ok()).unwrap_or_default()
}

/// The number of jobs that may run at once.
struct Slots {
    count: usize,
    measured_at: Instant,
    idle_seconds: f64,
}

impl Slots {
    fn new(count: usize) -> Slots {
        Slots { count, measured_at: Instant::now(), idle_seconds: idle_seconds() }
    }

    /// Allows one job more than the `running` ones if a core was partly idle, and else one less than before.
    fn adapt(&mut self, running: usize) {
        let elapsed = self.measured_at.elapsed();
        if elapsed >= INTERVAL {
            let idle_cores = (idle_seconds() - self.idle_seconds) / elapsed.as_secs_f64();
            let count = if idle_cores >= IDLE_CORES_MIN { running + 1 } else { self.count - 1 };
            *self = Slots::new(count.clamp(cores(), max_jobs(cores())));
        }
    }
}

/// Runs all `jobs`, and prints the result of each. The folder `logs` holds the output of the running jobs.
pub(crate) fn run(jobs: Vec<Job>, logs: &Path) -> Vec<JobOutcome> {
    // Without the folder, each job fails with the reason.
    let _ = fs::create_dir_all(logs);
    let (total, mut outcomes) = (jobs.len(), Vec::new());
    let (alone, others): (Vec<_>, _) = jobs.into_iter().partition(|job| ALONE.contains(&job.name.as_str()));
    for group in alone.into_iter().map(|job| vec![job]).chain([others]) {
        run_together(group, logs, |outcome| {
            print(&outcome, outcomes.len() + 1, total);
            outcomes.push(outcome);
        });
    }
    outcomes
}

fn run_together(jobs: Vec<Job>, logs: &Path, mut on_outcome: impl FnMut(JobOutcome)) {
    let (sender, receiver) = mpsc::channel();
    let mut queued = jobs.into_iter().enumerate();
    let mut slots = Slots::new(cores());
    let mut running = 0;
    while running + queued.len() > 0 {
        slots.adapt(running);
        if running < slots.count
            && let Some((number, job)) = queued.next()
        {
            let (sender, log) = (sender.clone(), logs.join(format!("job-{}-{number}", std::process::id())));
            thread::spawn(move || drop(sender.send(job.run(&log, JOB_LIMIT))));
            running += 1;
        } else if let Ok(outcome) = receiver.recv_timeout(INTERVAL) {
            running -= 1;
            on_outcome(outcome);
        }
    }
}

fn print(outcome: &JobOutcome, number: usize, total: usize) {
    let verdict = match (outcome.count.failed, outcome.count.skipped) {
        (0, 0) => "ok",
        (0, _) => "skipped",
        _ => "FAILED",
    };
    let (elapsed, cpu) = (outcome.elapsed.as_secs_f64(), outcome.cpu.as_secs_f64());
    let remark = outcome.remark().map(|remark| format!(" ({remark})")).unwrap_or_default();
    println!("{number:4}/{total} {verdict:7} {elapsed:6.1} s {cpu:6.1} s CPU  {}{remark}", outcome.name);
    if outcome.count.failed > 0 {
        println!("{}", outcome.output);
    }
}

#[cfg(test)]
mod tests {
    use std::process::Command;

    use super::*;
    use crate::test::{job::Kind, size::Size};

    #[test]
    fn every_job_runs_once_even_after_failures() {
        let programs = ["true", "false", "no-such-program", "true"];
        let job = |n: usize| Job {
            name: n.to_string(),
            kind: Kind::ALL[n % 3],
            size: Size::Quick,
            command: Command::new(programs[n % 4]),
        };
        let outcomes = run((0..60).map(job).collect(), &std::env::temp_dir());
        let result =
            |outcome: &JobOutcome| (outcome.name.parse().expect("a number"), outcome.count.failed == 0);
        let mut results: Vec<(usize, bool)> = outcomes.iter().map(result).collect();
        results.sort_unstable();
        assert_eq!(results, (0..60).map(|n| (n, programs[n % 4] == "true")).collect::<Vec<_>>());
    }
}

//! Runs jobs side by side, so that tests which compute use the time in which other tests wait. No job is repeated.

use std::{collections::VecDeque, fs, path::Path, sync::mpsc, thread, time::Duration};

use super::job::{Job, JobOutcome, Part};

/// Time limit of one job, on a busy machine.
const JOB_LIMIT: Duration = Duration::from_secs(25 * 60);

/// Maximum number of cores that the queue uses. Each integration test needs memory for its servers and clients.
const CORES_MAX: usize = 8;

/// Average number of runnable threads for each core, above which fewer integration tests run at once.
const OVERLOAD: f64 = 4.0;

/// Each of these tests runs without others. Two saturate all cores themselves, and check that nodes still keep their timeouts.
/// An upload of S3 passes each piece through several threads, so beside other tests it mostly waits for a core.
const ALONE: [&str; 3] = [
    "it::isolation::the_costliest_requests_of_one_protocol_delay_no_other",
    "it::kafka::a_busy_producer_causes_no_election_and_ends_no_session",
    "it::s3::large_objects_pass_with_and_without_tls_and_through_a_restore",
];

/// Jobs of one kind, in the order in which they start.
struct Lane {
    queued: VecDeque<Job>,
    used_slots: usize,
}

impl Lane {
    /// Returns the next job and the number of slots that it takes, unless `slots` are in use.
    fn next(&mut self, slots: usize) -> Option<(Job, usize)> {
        let job = (self.used_slots < slots).then(|| self.queued.pop_front())??;
        let taken = if job.uses_all_cores() { cores() } else { 1 };
        self.used_slots += taken;
        Some((job, taken))
    }
}

fn cores() -> usize {
    thread::available_parallelism().map_or(1, usize::from).min(CORES_MAX)
}

/// Returns the highest number of integration tests that run at once. They wait for most of their time.
pub(crate) fn integration_slots() -> usize {
    2 * cores() + 1
}

/// Returns whether a further test would only take time from the running ones, which could then miss their time limits.
fn is_overloaded() -> bool {
    let loads = fs::read_to_string("/proc/loadavg").unwrap_or_default();
    let of_last_minute = loads.split(' ').next().and_then(|load| load.parse::<f64>().ok());
    of_last_minute.is_some_and(|load| load > OVERLOAD * cores() as f64)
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
    let cores = cores();
    let (waiting, computing) = jobs.into_iter().partition(|job| job.part == Part::Integration);
    let [mut waiting, mut computing] = [waiting, computing].map(|queued| Lane { queued, used_slots: 0 });
    let (sender, receiver) = mpsc::channel();
    for step in 0.. {
        let waiting_slots = if is_overloaded() { cores + 1 } else { integration_slots() };
        let computing_slots = if waiting.queued.is_empty() { cores } else { cores.div_ceil(2) };
        if let Some((job, slots)) = waiting.next(waiting_slots).or_else(|| computing.next(computing_slots)) {
            let (sender, log) = (sender.clone(), logs.join(format!("job-{}-{step}", std::process::id())));
            thread::spawn(move || drop(sender.send((job.run(&log, JOB_LIMIT), slots))));
        } else if waiting.used_slots + computing.used_slots == 0 {
            return;
        } else if let Ok((outcome, slots)) = receiver.recv() {
            let lane = if outcome.part == Part::Integration { &mut waiting } else { &mut computing };
            lane.used_slots -= slots;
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

    #[test]
    fn every_job_runs_once_even_after_failures() {
        let programs = ["true", "false", "no-such-program", "true"];
        let job = |n: usize| Job {
            name: n.to_string(),
            part: Part::ALL[n % 3],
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

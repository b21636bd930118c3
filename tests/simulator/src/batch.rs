//! Runs many seeds in parallel, one thread for each core, and adds up the results.

use std::{
    io,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use runtime::sync::Mutex;
use runtime::task;

use crate::{
    coverage::Coverage,
    injected_bugs::Bug,
    plan::Scenario,
    run::{Options, RunReport, run},
};

/// One in this many seeds is run twice, to check that both runs have the same trace.
const TWICE_EVERY: u64 = 50;
/// In a batch with transactions, one in this many seeds also uses the outbox.
const OUTBOX_EVERY: u64 = 5;

/// Combined results of many runs.
#[derive(Clone, Debug, Default)]
pub struct Totals {
    /// Number of seeds that were run.
    pub seeds: u64,
    /// Number of seeds that were run twice.
    pub twice: u64,
    /// Simulated duration of all runs together, in microseconds.
    pub simulated_us: u64,
    /// Number of operations that clients requested.
    pub operations: u64,
    /// Number of recorded events.
    pub steps: u64,
    /// Number of times that each coverage point was reached.
    pub probes: Coverage,
    /// Seeds with a violation, each with a description of the violation.
    pub failed: Vec<(u64, String)>,
}

/// The seeds to run, and how to run them.
#[derive(Clone, Copy, Debug)]
pub struct BatchOptions {
    /// The first seed.
    pub first: u64,
    /// Number of nodes in each cluster; 0 lets each seed choose.
    pub nodes: u64,
    /// True if the seeds without a topic are skipped.
    pub only_topics: bool,
    /// True if the clients of all seeds run transactions. Odd seeds have several ranges.
    pub has_transactions: bool,
    /// True if the clients of all seeds run Kafka's transactions.
    pub has_brokers: bool,
    /// True if the clients of all seeds use SQL.
    pub has_sql: bool,
    /// True if all seeds make restore points, and restore one.
    pub has_restores: bool,
    /// Number of failures after which no more seeds are started.
    pub failures_max: usize,
    /// The bug that is injected into all nodes.
    pub bug: Option<Bug>,
}

impl BatchOptions {
    /// Returns the scenario of `seed`.
    pub fn scenario(&self, seed: u64) -> Scenario {
        let scenario = Scenario { draws_tickets: !seed.is_multiple_of(3), ..Scenario::of(seed, self.nodes) };
        let scenario = match self.has_transactions {
            true if seed % 2 == 1 => scenario.with_ranges(),
            true if seed % OUTBOX_EVERY == OUTBOX_EVERY - 1 => scenario.with_outbox(),
            true => scenario.with_transactions(),
            false => scenario,
        };
        let scenario = if self.has_brokers { scenario.with_brokers() } else { scenario };
        let scenario = if self.has_sql { scenario.with_sql() } else { scenario };
        if self.has_restores { scenario.with_restores() } else { scenario }
    }
}

/// Runs seeds until too many of them have failed, or until `more` returns false. `more` receives the number of seeds
/// that were started before, and the results so far.
///
/// # Errors
/// If a thread cannot be started.
pub fn run_many(
    batch_options: BatchOptions,
    more: Arc<impl Fn(u64, &Totals) -> bool + Send + Sync + 'static>,
) -> io::Result<Totals> {
    let next = Arc::new(AtomicU64::new(0));
    let totals = Arc::new(Mutex::new(Totals::default()));
    let mut workers = Vec::new();
    for _ in 0..task::cores() {
        let (next, totals, more) = (next.clone(), totals.clone(), more.clone());
        workers.push(task::spawn_thread("sim", move || {
            loop {
                let nth = next.fetch_add(1, Ordering::Relaxed);
                let so_far = totals.lock();
                if !more(nth, &so_far) || so_far.failed.len() >= batch_options.failures_max {
                    break;
                }
                drop(so_far);
                let plan = batch_options.scenario(batch_options.first + nth);
                if batch_options.only_topics && !plan.workload.has_topics() {
                    continue;
                }
                let options = Options { bug: batch_options.bug, ..Options::default() };
                let report = run(&plan, options);
                let again = plan.seed.is_multiple_of(TWICE_EVERY).then(|| run(&plan, options));
                totals.lock().add(report, again);
            }
        })?);
    }
    for worker in workers {
        worker.join().map_err(|_| io::Error::other("a thread of the simulator panicked"))?;
    }
    let mut totals = std::mem::take(&mut *totals.lock());
    totals.failed.sort();
    Ok(totals)
}

impl Totals {
    fn add(&mut self, report: RunReport, again: Option<RunReport>) {
        self.seeds += 1;
        self.simulated_us += report.simulated_us;
        self.operations += report.operations as u64;
        self.steps += report.steps;
        self.probes.add(&report.probes);
        let mut violation = report.violation;
        if let Some(again) = again {
            self.twice += 1;
            if again.hash != report.hash {
                let text = "two runs of this seed differ; compare their output with --explain".to_owned();
                violation = violation.or(Some(text));
            }
        }
        if let Some(violation) = violation {
            self.failed.push((report.plan.seed, violation));
        }
    }
}

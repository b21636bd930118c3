//! Generates a load with a number of workers, each of which sends its next operation when the previous one is answered.
//!
//! Without a fixed rate, this is a closed loop. It favours servers that stall, because no new requests arrive during a
//! stall. So it compares the cost of an operation, and a load with a fixed rate compares latencies.

use std::{
    collections::BTreeMap,
    future::Future,
    sync::{
        Arc,
        atomic::{AtomicU8, AtomicU32, AtomicU64, Ordering},
    },
    time::{Duration, Instant},
};

use hdrhistogram::Histogram;
use tokio::task::JoinHandle;

use crate::{
    BenchResult,
    measured_server::{Server, Used},
    process::{self, Cpu},
};

/// Kind of operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Work {
    /// Replaces a value of the data set, durably.
    Write,
    /// Creates a value outside the data set, durably.
    Create,
    /// Reads a value of the data set.
    Read,
    /// Writes ten CQL rows of one partition in one batch.
    Batch,
    /// Adds to a CQL counter.
    Count,
    /// Reads CQL rows through a secondary index.
    ReadByIndex,
    /// Writes one entry of a CQL map.
    PutInMap,
    /// Writes a CQL row if a condition is met. All clients write the same row.
    WriteIf,
    /// Replaces a value of the data set in a transaction that compares something first.
    Transaction,
    /// Replaces a large object.
    WriteLarge,
    /// Reads a large object.
    ReadLarge,
    /// Lists the objects of a folder.
    List,
    /// Reads a value of a data set that is not in the page cache.
    ReadCold,
}

/// Kind of operation and concurrency of a run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LoadPoint {
    /// Kind of operation.
    pub work: Work,
    /// Number of concurrent operations.
    pub in_flight: usize,
    /// Number of operations that are due in each second. `None` means as many as the server answers.
    pub per_second: Option<u32>,
}

impl LoadPoint {
    /// Returns a load without a fixed rate.
    pub const fn new(work: Work, in_flight: usize) -> LoadPoint {
        LoadPoint { work, in_flight, per_second: None }
    }
}

impl Work {
    /// Returns the name used in the raw results.
    pub fn name(self) -> &'static str {
        match self {
            Work::Write => "write",
            Work::Create => "create",
            Work::Read => "read",
            Work::Batch => "batch",
            Work::Count => "count",
            Work::ReadByIndex => "read-by-index",
            Work::PutInMap => "put-in-map",
            Work::WriteIf => "write-if",
            Work::Transaction => "transaction",
            Work::WriteLarge => "write-large",
            Work::ReadLarge => "read-large",
            Work::List => "list",
            Work::ReadCold => "read-cold",
        }
    }
}

/// Targets for the ratio of Holdfast's result to the peer's result.
#[derive(Clone, Copy, Debug)]
pub struct Targets {
    /// Maximum ratio of the server's processor time per operation.
    pub cpu: f64,
    /// Maximum ratio of the median latency with one operation in flight, if the suite has such a target.
    pub p50_at_one: Option<f64>,
    /// Maximum ratio of the 99th percentile of the latency, preceded by the number of operations in flight at which it
    /// is measured.
    pub p99_at: Option<(usize, f64)>,
}

/// A client that generates load for one protocol.
pub trait Load: Sized + Send + Sync + 'static {
    /// Name of the suite on the command line.
    const SUITE: &'static str;
    /// Loads of the suite, in the order in which they run.
    const CELLS: &'static [LoadPoint];
    /// Number of values in the data set.
    const ITEMS: u64;

    /// Returns the targets for this kind of operation.
    fn bars(work: Work) -> Targets;

    /// Returns the name of this kind of operation in tables.
    fn work_name(work: Work) -> &'static str;

    /// Connects for `in_flight` concurrent operations. Creates the table or the parent znode of the data set if it is
    /// missing.
    fn connect(server: &Server, in_flight: usize) -> impl Future<Output = BenchResult<Self>>;

    /// Writes value number `item` of the data set.
    fn fill(&self, item: u64) -> impl Future<Output = Result<(), String>> + Send;

    /// Performs one operation on the value that `random` selects, and checks the response.
    fn operate(
        &self,
        worker: usize,
        work: Work,
        random: u64,
    ) -> impl Future<Output = Result<(), String>> + Send;

    /// Deletes the values that [`Work::Create`] has created, with `at_a_time` concurrent requests.
    fn clean(self: Arc<Self>, _at_a_time: usize) -> impl Future<Output = BenchResult<()>> {
        async { Ok(()) }
    }
}

/// A client whose runs [`alternation`](crate::alternation) can measure: a [`Load`], or another program.
pub trait Workload: Sized {
    /// Connects for `in_flight` concurrent operations.
    fn open(server: &Server, in_flight: usize) -> impl Future<Output = BenchResult<Arc<Self>>>;

    /// Writes the data set, with `at_a_time` concurrent requests.
    fn prepare(self: &Arc<Self>, at_a_time: usize) -> impl Future<Output = BenchResult<()>>;

    /// Applies the load `cell` to `server`: first for `warm_up`, then for the measured time.
    fn apply(
        self: &Arc<Self>,
        server: &Server,
        cell: LoadPoint,
        warm_up: Duration,
        measured: Duration,
    ) -> impl Future<Output = BenchResult<Sample>>;

    /// Deletes what the runs have added to the data set.
    fn finish(self: Arc<Self>, _at_a_time: usize) -> impl Future<Output = BenchResult<()>> {
        async { Ok(()) }
    }
}

impl<L: Load> Workload for L {
    async fn open(server: &Server, in_flight: usize) -> BenchResult<Arc<L>> {
        L::connect(server, in_flight).await.map(Arc::new)
    }

    async fn prepare(self: &Arc<L>, at_a_time: usize) -> BenchResult<()> {
        fill(self, at_a_time).await
    }

    async fn apply(
        self: &Arc<L>,
        server: &Server,
        cell: LoadPoint,
        warm_up: Duration,
        measured: Duration,
    ) -> BenchResult<Sample> {
        let client = Arc::clone(self);
        let operate = move |worker, random| {
            let client = Arc::clone(&client);
            async move { client.operate(worker, cell.work, random).await }
        };
        run_with(operate, server, cell, warm_up, measured).await
    }

    async fn finish(self: Arc<L>, at_a_time: usize) -> BenchResult<()> {
        self.clean(at_a_time).await
    }
}

/// Result of one run.
#[derive(Clone, Debug)]
pub struct Sample {
    /// Measured time, in seconds.
    pub seconds: f64,
    /// Number of operations that succeeded during the measured time.
    pub operations: u64,
    /// Number of operations that failed or got no response.
    pub errors: u64,
    pub first_error: Option<String>,
    /// Median latency, in microseconds.
    pub p50_us: f64,
    /// 99th percentile of the latency, in microseconds.
    pub p99_us: f64,
    /// 99.9th percentile of the latency, in microseconds.
    pub p999_us: f64,
    /// Maximum latency, in microseconds.
    pub max_us: f64,
    /// Processor time of the server.
    pub server_cpu: Cpu,
    /// Processor time of the server by thread name, in microseconds. Threads that used none are left out.
    pub server_threads_us: BTreeMap<String, u64>,
    /// Processor time of the client, in microseconds.
    pub client_cpu_us: u64,
    /// Number of fsyncs by the server, if it counts them.
    pub fsyncs: Option<u64>,
}

impl Sample {
    /// Returns the processor time of the server without a JVM's compiler threads, in microseconds. A JVM that has run
    /// for days hardly compiles any more, but in a run of seconds it does. Leaving out these threads favours the peers.
    pub fn steady_server_cpu_us(&self) -> u64 {
        self.server_cpu.total_us().saturating_sub(process::compilers_us(&self.server_threads_us))
    }
}

/// Counts the workers of all runs.
static WORKERS: AtomicU64 = AtomicU64::new(0);

const WARM_UP: u8 = 0;
const MEASURE: u8 = 1;
const STOP: u8 = 2;

/// Maximum time for the responses that are still missing at the end of a run. Responses that arrive later count as
/// errors.
const LAST_ANSWER: Duration = Duration::from_secs(30);
/// Pause after a failed operation, because a loop of quick rejections would not be a useful load.
const AFTER_ERROR: Duration = Duration::from_millis(1);
/// Range of recorded latencies, in nanoseconds. Latencies are recorded with a resolution of 64 ns or three digits.
const LATENCY_BOUNDS_NS: (u64, u64) = (100, 60_000_000_000);

/// Works like [`Workload::apply`], for any operation. `operate` receives the index of its worker and a random number.
pub(crate) async fn run_with<F>(
    operate: impl Fn(usize, u64) -> F + Clone + Send + 'static,
    server: &Server,
    cell: LoadPoint,
    warm_up: Duration,
    measured: Duration,
) -> BenchResult<Sample>
where
    F: Future<Output = Result<(), String>> + Send + 'static,
{
    let phase = Arc::new(AtomicU8::new(WARM_UP));
    let schedule = cell.per_second.map(|rate| Arc::new(Schedule::new(rate)));
    let begin = |worker| tokio::spawn(work(operate.clone(), Arc::clone(&phase), schedule.clone(), worker));
    let workers: Vec<_> = (0..cell.in_flight).map(begin).collect();
    tokio::time::sleep(warm_up).await;
    let before = server.used()?;
    let (client_before, started) = (process::cpu(std::process::id())?, Instant::now());
    phase.store(MEASURE, Ordering::Relaxed);
    tokio::time::sleep(measured).await;
    phase.store(STOP, Ordering::Relaxed);
    let (seconds, client_after) = (started.elapsed().as_secs_f64(), process::cpu(std::process::id())?);
    let after = server.used()?;
    let tally = gather(workers).await?;
    Ok(tally.sample(seconds, (before, after), client_after.since(client_before).total_us()))
}

/// Gives the operations of all workers their times, at a fixed rate.
struct Schedule {
    began: Instant,
    interval: Duration,
    operations: AtomicU32,
}

impl Schedule {
    fn new(per_second: u32) -> Schedule {
        Schedule {
            began: Instant::now(),
            interval: Duration::from_secs(1) / per_second,
            operations: AtomicU32::new(0),
        }
    }

    /// Waits until the next operation is due, and returns the time from which its latency counts.
    ///
    /// The time for which the operation has waited for a free worker counts, but a late timer does not.
    async fn next(&self) -> Instant {
        let due = self.began + self.interval * self.operations.fetch_add(1, Ordering::Relaxed);
        if due <= Instant::now() {
            return due;
        }
        tokio::time::sleep_until(due.into()).await;
        Instant::now()
    }
}

/// Runs one worker until the end of the run.
async fn work<F>(
    operate: impl Fn(usize, u64) -> F,
    phase: Arc<AtomicU8>,
    schedule: Option<Arc<Schedule>>,
    worker: usize,
) -> Tally
where
    F: Future<Output = Result<(), String>>,
{
    let mut tally = Tally::new();
    // Each run uses other keys, or a second run would find its values in the server's cache.
    let mut random = Random::new(WORKERS.fetch_add(1, Ordering::Relaxed));
    while phase.load(Ordering::Relaxed) != STOP {
        let started = match &schedule {
            Some(schedule) => schedule.next().await,
            None => Instant::now(),
        };
        let answer = operate(worker, random.bits()).await;
        let failed = answer.is_err();
        // An operation counts if its response arrives during the measured time. The server's processor time is measured
        // for the same time.
        if phase.load(Ordering::Relaxed) == MEASURE {
            tally.count(answer, started.elapsed());
        }
        if failed {
            tokio::time::sleep(AFTER_ERROR).await;
        }
    }
    tally
}

async fn gather(workers: Vec<JoinHandle<Tally>>) -> BenchResult<Tally> {
    let mut total = Tally::new();
    let deadline = tokio::time::Instant::now() + LAST_ANSWER;
    for mut worker in workers {
        match tokio::time::timeout_at(deadline, &mut worker).await {
            Ok(tally) => total.add(tally?),
            Err(_) => {
                worker.abort();
                total.fail(format!("no response within {} s", LAST_ANSWER.as_secs()));
            }
        }
    }
    Ok(total)
}

/// Writes the data set, with `at_a_time` concurrent requests.
pub async fn fill<L: Load>(client: &Arc<L>, at_a_time: usize) -> BenchResult<()> {
    let client = Arc::clone(client);
    let act = move |_, item| {
        let client = Arc::clone(&client);
        async move { client.fill(item).await }
    };
    let filled = each(L::ITEMS, at_a_time, act).await;
    Ok(filled.map_err(|error| format!("the data set could not be written: {error}"))?)
}

/// Calls `act` for every number below `count`, from `workers` concurrent tasks. `act` receives the index of its task
/// and the number.
///
/// # Errors
/// Returns the error of a failed task. Other tasks may still be running.
pub(crate) async fn each<F>(
    count: u64,
    workers: usize,
    act: impl Fn(usize, u64) -> F + Clone + Send + 'static,
) -> Result<(), String>
where
    F: Future<Output = Result<(), String>> + Send + 'static,
{
    let next = Arc::new(AtomicU64::new(0));
    let begin = |worker| {
        let (act, next) = (act.clone(), Arc::clone(&next));
        tokio::spawn(async move {
            loop {
                match next.fetch_add(1, Ordering::Relaxed) {
                    item if item >= count => return Ok(()),
                    item => act(worker, item).await?,
                }
            }
        })
    };
    let begun: Vec<JoinHandle<Result<(), String>>> = (0..workers).map(begin).collect();
    for worker in begun {
        worker.await.map_err(|error| error.to_string())??;
    }
    Ok(())
}

/// Latencies and errors that a worker has counted.
pub(crate) struct Tally {
    latencies_ns: Histogram<u32>,
    errors: u64,
    first_error: Option<String>,
}

impl Tally {
    pub(crate) fn new() -> Tally {
        let (low, high) = LATENCY_BOUNDS_NS;
        let latencies_ns =
            Histogram::new_with_bounds(low, high, 3).expect("the constant bounds and digits are valid");
        Tally { latencies_ns, errors: 0, first_error: None }
    }

    pub(crate) fn count(&mut self, answer: Result<(), String>, latency: Duration) {
        match answer {
            Ok(()) => self.latencies_ns.saturating_record(latency.as_nanos() as u64),
            Err(error) => self.fail(error),
        }
    }

    fn fail(&mut self, error: String) {
        self.errors += 1;
        self.first_error.get_or_insert(error);
    }

    fn add(&mut self, other: Tally) {
        self.latencies_ns.add(other.latencies_ns).expect("all histograms have the same bounds");
        self.errors += other.errors;
        self.first_error = self.first_error.take().or(other.first_error);
    }

    pub(crate) fn sample(self, seconds: f64, (before, after): (Used, Used), client_cpu_us: u64) -> Sample {
        let within = |quantile| self.latencies_ns.value_at_quantile(quantile) as f64 / 1000.0;
        Sample {
            seconds,
            operations: self.latencies_ns.len(),
            errors: self.errors,
            p50_us: within(0.5),
            p99_us: within(0.99),
            p999_us: within(0.999),
            max_us: self.latencies_ns.max() as f64 / 1000.0,
            first_error: self.first_error,
            server_cpu: after.cpu.since(before.cpu),
            client_cpu_us,
            fsyncs: after.fsyncs.zip(before.fsyncs).map(|(after, before)| after - before),
            server_threads_us: threads_used(&before.threads_us, after.threads_us),
        }
    }
}

/// Returns the processor time that each thread has used since `before`. If a thread with the same name has ended since
/// then, the difference may be negative and counts as 0.
fn threads_used(before: &BTreeMap<String, u64>, mut after: BTreeMap<String, u64>) -> BTreeMap<String, u64> {
    for (name, used_us) in &mut after {
        *used_us = used_us.saturating_sub(before.get(name).copied().unwrap_or(0));
    }
    after.retain(|_, used_us| *used_us > 0);
    after
}

/// Fast pseudo-random number generator (SplitMix64). A seed always gives the same numbers.
pub struct Random(u64);

impl Random {
    pub fn new(seed: u64) -> Random {
        Random(seed.wrapping_mul(0xA076_1D64_78BD_642F))
    }

    pub fn bits(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9E37_79B9_7F4A_7C15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xBF58_476D_1CE4_E5B9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94D0_49BB_1331_11EB);
        mixed ^ (mixed >> 31)
    }

    pub fn below(&mut self, bound: usize) -> usize {
        (self.bits() >> 16) as usize % bound
    }

    pub fn choose<T: Copy>(&mut self, of: &[T]) -> T {
        of[self.below(of.len())]
    }

    /// Returns true once in `times` calls, on average.
    pub fn rarely(&mut self, times: usize) -> bool {
        self.below(times) == 0
    }
}

/// Pool of incompressible bytes. Values are slices of the pool, so the client creates them without copying.
pub(crate) struct Values(Vec<u8>);

impl Values {
    pub(crate) fn new() -> Values {
        let mut random = Random::new(u64::MAX);
        Values((0..POOL_BYTES / 8).flat_map(|_| random.bits().to_le_bytes()).collect())
    }

    /// Returns one of about a million values with `length` bytes.
    pub(crate) fn value(&self, random: u64, length: usize) -> &[u8] {
        // The high bits select the value, because the low bits select the key.
        let start = (random >> 32) as usize % (self.0.len() - length);
        &self.0[start..start + length]
    }
}

const POOL_BYTES: usize = 1 << 20;

#[cfg(test)]
mod tests {
    use super::*;
    use crate::measured_server::{Addresses, ServerKind};

    #[test]
    fn tallies_add_up_and_keep_the_first_error() {
        let mut total = Tally::new();
        for microseconds in 1..=100 {
            let mut tally = Tally::new();
            tally.count(Ok(()), Duration::from_micros(microseconds));
            tally.count(Err(format!("error {microseconds}")), Duration::ZERO);
            total.add(tally);
        }
        let before = Used { cpu: Cpu { user_us: 10, system_us: 1 }, fsyncs: Some(1), ..Used::default() };
        let threads_us = BTreeMap::from([("worker".to_owned(), 14), ("C2 CompilerThre".to_owned(), 6)]);
        let after = Used { cpu: Cpu { user_us: 30, system_us: 1 }, fsyncs: Some(4), threads_us };
        let sample = total.sample(1.0, (before, after), 5);
        assert_eq!((sample.operations, sample.errors), (100, 100));
        assert_eq!(sample.first_error.as_deref(), Some("error 1"));
        assert!((49.0..52.0).contains(&sample.p50_us), "{}", sample.p50_us);
        assert!((98.0..101.0).contains(&sample.p99_us), "{}", sample.p99_us);
        assert_eq!((sample.server_cpu.total_us(), sample.fsyncs), (20, Some(3)));
        assert_eq!(sample.server_threads_us["worker"], 14);
        assert_eq!(sample.steady_server_cpu_us(), 14);
    }

    /// Responds after a millisecond. Requests of worker 0 fail.
    struct Fake;

    impl Load for Fake {
        const SUITE: &'static str = "fake";
        const CELLS: &'static [LoadPoint] = &[LoadPoint::new(Work::Read, 4)];
        const ITEMS: u64 = 10;

        fn bars(_: Work) -> Targets {
            Targets { cpu: 0.5, p50_at_one: None, p99_at: None }
        }

        fn work_name(_: Work) -> &'static str {
            "fake"
        }

        async fn connect(_: &Server, _: usize) -> BenchResult<Fake> {
            Ok(Fake)
        }

        async fn fill(&self, item: u64) -> Result<(), String> {
            if item == 9 { Err("full".to_owned()) } else { Ok(()) }
        }

        async fn operate(&self, worker: usize, _: Work, _: u64) -> Result<(), String> {
            tokio::time::sleep(Duration::from_millis(1)).await;
            if worker == 0 { Err("rejected".to_owned()) } else { Ok(()) }
        }
    }

    #[tokio::test]
    async fn a_run_counts_responses_and_errors_and_then_ends() {
        let data = std::env::temp_dir().join(format!("bench-load-{}", std::process::id()));
        std::fs::create_dir(&data).expect("a new folder");
        let mut command = std::process::Command::new("sleep");
        command.arg("60");
        let launched = Server::launch(ServerKind::ZooKeeper, command, data, || Some(Addresses::default()));
        let server = launched.await.expect("sleep starts");
        let client = Arc::new(Fake::connect(&server, 4).await.expect("the fake client connects"));
        let (warm_up, measured) = (Duration::from_millis(20), Duration::from_millis(200));
        let paced = LoadPoint { per_second: Some(100), ..Fake::CELLS[0] };
        let sample = client.apply(&server, paced, Duration::ZERO, measured).await.expect("the run succeeds");
        assert!((sample.operations + sample.errors) as f64 <= 100.0 * sample.seconds + 10.0, "{sample:?}");
        let sample =
            client.apply(&server, Fake::CELLS[0], warm_up, measured).await.expect("the run succeeds");
        assert!((20..=600).contains(&sample.operations), "{sample:?}");
        assert!((5..=200).contains(&sample.errors), "{sample:?}");
        assert_eq!(sample.first_error.as_deref(), Some("rejected"));
        assert!(sample.p50_us >= 1000.0 && sample.seconds >= 0.2);
        let error = fill(&client, 3).await.expect_err("item 9 is rejected");
        assert!(error.to_string().contains("full"));
    }

    #[test]
    fn values_have_their_length_and_differ() {
        let (values, mut random) = (Values::new(), Random::new(1));
        let (one, two) = (values.value(random.bits(), 1024), values.value(random.bits(), 1024));
        assert_eq!((one.len(), two.len()), (1024, 1024));
        assert_ne!(one, two);
        assert_eq!(values.value(u64::MAX, 256).len(), 256);
    }
}

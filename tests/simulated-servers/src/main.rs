//! Command line of the simulator of whole servers: runs random seeds, explains a single seed, or injects bugs. `cargo
//! xtask sim --servers` builds this program with optimisation and starts it.

use std::{
    collections::BTreeMap,
    io,
    process::ExitCode,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use runtime::sync::Mutex;
use runtime::{Clock, simulation::OperatorFiles, task};
use simulated_servers::{
    ProtocolBug, ScaleReport, ServerFault, ServerRunReport, ServerScenario, certificates, run, run_at_scale,
};

const USAGE: &str =
    "usage: simulated-servers [--seeds N | --sample N | --at-least N | --hours N] [--first N] [--objects | --files | --regions]
       simulated-servers --seed N [--objects | --files | --regions]
       simulated-servers --bugs [--cores | --objects] [--seeds N]
       simulated-servers --scale N...

--seeds N    runs N seeds (default: 40); fails if a seed fails or a kind of fault never happened
--sample N   runs N seeds; fails only if a seed fails
--at-least N runs N seeds, and up to --seeds more until every kind of fault has happened
--hours N    runs seeds for N hours
--first N    starts with seed N (default: 0)
--seed N     runs one seed twice, and prints what happened
--objects    selects the clients of S3 and the bugs of objects, instead of those of ZooKeeper and etcd
--files      selects the clients of HDFS
--regions    runs five servers in three regions, and loses one region when the status promises to survive it
--bugs       injects the bugs of client protocols, and prints which seed finds each; fails if one is not found
--scale N... counts the cost of writes with each number of servers; fails if it grows too much from six servers on
--cores      with --bugs: also injects the bugs of the simulator of nodes, which need not be found here";

/// One in this many seeds is run twice, to check that both runs have the same trace. The number is odd, because every
/// second seed has clients of another protocol.
const TWICE_EVERY: u64 = 7;
/// Number of failed seeds after which the simulator stops.
const FAILURES_MAX: usize = 5;
/// Factor by which the cost of a write may grow beyond six servers. A larger cluster has more leaders on other nodes.
const MAX_GROWTH: f64 = 1.5;

#[derive(Clone, Copy)]
struct Args {
    seeds: u64,
    is_sample: bool,
    at_least: Option<u64>,
    hours: Option<u64>,
    first: u64,
    seed: Option<u64>,
    bugs: bool,
    cores: bool,
    objects: bool,
    files: bool,
    regions: bool,
}

impl Args {
    fn scenario(&self, seed: u64) -> ServerScenario {
        let mut scenario = ServerScenario::of(seed);
        if self.files {
            scenario.use_files();
        } else if self.objects {
            scenario.use_objects();
        } else if self.regions {
            scenario.use_regions();
        }
        scenario
    }
}

fn main() -> ExitCode {
    let words = Vec::from_iter(std::env::args().skip(1));
    if let Some(sizes) = parse_scale(&words) {
        let Err(violation) = compare_sizes(&sizes) else { return ExitCode::SUCCESS };
        println!("VIOLATION: {violation}");
        return ExitCode::FAILURE;
    }
    let Some(args) = parse(words.into_iter()) else {
        eprintln!("{USAGE}");
        return ExitCode::from(2);
    };
    let passed = match args.seed {
        Some(seed) => run_one(args.scenario(seed)),
        None if args.bugs => bugs(args),
        None => run_batch(args).unwrap_or_else(|error| {
            eprintln!("simulated-servers: {error}");
            false
        }),
    };
    if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn parse(mut args: impl Iterator<Item = String>) -> Option<Args> {
    let mut parsed = Args {
        seeds: 40,
        at_least: None,
        is_sample: false,
        hours: None,
        first: 0,
        seed: None,
        bugs: false,
        cores: false,
        objects: false,
        files: false,
        regions: false,
    };
    while let Some(flag) = args.next() {
        let switches = [
            ("--bugs", &mut parsed.bugs),
            ("--cores", &mut parsed.cores),
            ("--objects", &mut parsed.objects),
            ("--files", &mut parsed.files),
            ("--regions", &mut parsed.regions),
        ];
        if let Some((_, switch)) = switches.into_iter().find(|(name, _)| flag == *name) {
            *switch = true;
            continue;
        }
        let number: u64 = args.next()?.parse().ok()?;
        match flag.as_str() {
            "--seeds" => parsed.seeds = number,
            "--sample" => (parsed.seeds, parsed.is_sample) = (number, true),
            "--at-least" => parsed.at_least = Some(number),
            "--hours" => parsed.hours = Some(number),
            "--first" => parsed.first = number,
            "--seed" => parsed.seed = Some(number),
            _ => return None,
        }
    }
    Some(parsed)
}

fn parse_scale(words: &[String]) -> Option<Vec<u64>> {
    let (_, sizes) = words.split_first().filter(|(flag, _)| *flag == "--scale")?;
    sizes.iter().map(|size| size.parse().ok().filter(|size| *size >= 3)).collect()
}

/// Prints the costs with each number of servers, and compares those of the large clusters with the first of them.
fn compare_sizes(sizes: &[u64]) -> Result<(), String> {
    let certificates = certificates();
    let mut first_large = None;
    println!("{}", ScaleReport::HEADER);
    for &servers in sizes {
        let report = run_at_scale(servers, &certificates)?;
        println!("{report}");
        if servers < 6 {
            continue;
        }
        let first = first_large.get_or_insert(report.clone());
        for (write, cost, first) in
            [("an INSERT", report.insert, first.insert), ("a put", report.put, first.put)]
        {
            if cost.bytes > MAX_GROWTH * first.bytes || cost.entries > MAX_GROWTH * first.entries {
                return Err(format!("with {servers} servers, {write} costs {cost:?} instead of {first:?}"));
            }
        }
    }
    Ok(())
}

/// Runs one seed twice, and prints the result.
fn run_one(plan: ServerScenario) -> bool {
    let certificates = certificates();
    println!("{plan}");
    let report = run(&plan, &certificates);
    report.story.iter().for_each(|line| println!("{line}"));
    let again = run(&plan, &certificates);
    println!(
        "{} requests answered, {} writes without an answer, {} sessions expired early, {} arrivals on the network, {} s simulated, trace {:016x}",
        report.answered,
        report.unknown,
        report.lost,
        report.arrived,
        report.simulated.as_secs(),
        report.hash
    );
    match violation(&report, Some(&again)) {
        None => println!("no violation"),
        Some(violation) => println!("VIOLATION: {violation}"),
    }
    violation(&report, Some(&again)).is_none()
}

/// Injects each bug, and prints which seed finds it. Returns true if all bugs of client protocols were found. The bugs
/// of Raft nodes need not be found here, because the simulator of nodes finds them.
fn bugs(args: Args) -> bool {
    std::panic::set_hook(Box::new(|_| ()));
    let certificates = certificates();
    let find = |name: String, inject: &dyn Fn(&mut ServerScenario)| {
        let seeds = args.first..args.first + args.seeds;
        let violation = |seed| {
            let mut plan = ServerScenario::of(seed);
            inject(&mut plan);
            run(&plan, &certificates).violation
        };
        let found = seeds.filter_map(|seed| Some((seed, violation(seed)?))).next();
        match &found {
            Some((seed, violation)) => println!("{name}: seed {seed}: {violation}"),
            None => println!("{name}: not found in {} seeds", args.seeds),
        }
        found.is_some()
    };
    let mut all_found = true;
    for bug in
        ProtocolBug::ALL.into_iter().filter(|bug| matches!(bug, ProtocolBug::Objects(_)) == args.objects)
    {
        all_found &= find(bug.to_string(), &|plan| plan.inject(bug));
    }
    if args.objects {
        return all_found;
    }
    all_found &= find("the health ignores Raft groups".to_owned(), &ServerScenario::ignore_groups);
    for bug in simulator::Bug::ALL.iter().filter(|bug| args.cores && bug.as_injected_bug().is_some()) {
        find(bug.to_string(), &|plan| plan.bug = Some(*bug));
    }
    all_found
}

/// Returns the violation of a run. If a second run of the same seed had a different trace, this is a violation too.
fn violation(report: &ServerRunReport, again: Option<&ServerRunReport>) -> Option<String> {
    let differs = again.is_some_and(|again| again.hash != report.hash);
    let text = || "two runs of this seed differ".to_owned();
    report.violation.clone().or_else(|| differs.then(text))
}

/// Combined results of many runs.
#[derive(Default)]
struct Totals {
    seeds: u64,
    answered: usize,
    unknown: usize,
    lost: u64,
    simulated: Duration,
    guarded: (u64, u64),
    seen: BTreeMap<ServerFault, u64>,
    failed: Vec<(u64, String)>,
}

/// Runs seeds in parallel, one thread for each core.
fn run_batch(args: Args) -> io::Result<bool> {
    // Panics in servers are not printed when they happen, but reported as violations with their seed.
    std::panic::set_hook(Box::new(|_| ()));
    let clock = Clock::real();
    let started = clock.time_since_boot();
    let certificates: Arc<OperatorFiles> = certificates().into();
    let next = Arc::new(AtomicU64::new(0));
    let totals = Arc::new(Mutex::new(Totals::default()));
    let mut workers = Vec::new();
    for _ in 0..task::cores() {
        let (certificates, clock) = (certificates.clone(), clock.clone());
        let (next, totals) = (next.clone(), totals.clone());
        let continues = move |nth, totals: &Totals| {
            let is_done = match (args.hours, args.at_least) {
                (Some(hours), _) => clock.time_since_boot() - started >= Duration::from_secs(3_600 * hours),
                (None, Some(least)) => {
                    nth >= least && (nth - least >= args.seeds || totals.missing_faults().is_empty())
                }
                (None, None) => nth >= args.seeds,
            };
            !is_done && totals.failed.len() < FAILURES_MAX
        };
        workers.push(task::spawn_thread("sim-servers", move || {
            loop {
                let nth = next.fetch_add(1, Ordering::Relaxed);
                if !continues(nth, &totals.lock()) {
                    break;
                }
                let plan = args.scenario(args.first + nth);
                let report = run(&plan, &certificates);
                let again = plan.seed.is_multiple_of(TWICE_EVERY).then(|| run(&plan, &certificates));
                totals.lock().add(&plan, &report, again.as_ref());
            }
        })?);
    }
    for worker in workers {
        worker.join().map_err(|_| io::Error::other("a thread of the simulator panicked"))?;
    }
    let totals = totals.lock();
    let real = clock.time_since_boot() - started;
    println!(
        "{} seeds of whole servers: {} requests answered, {} writes without an answer, {} sessions expired early; {} s simulated in {:.1} s",
        totals.seeds,
        totals.answered,
        totals.unknown,
        totals.lost,
        totals.simulated.as_secs(),
        real.as_secs_f64()
    );
    println!(
        "{} writes under a lock accepted; {} rejected by their fencing token, because the client had lost the lock without noticing",
        totals.guarded.0, totals.guarded.1
    );
    for (seed, violation) in &totals.failed {
        println!("VIOLATION in seed {seed}: {violation}");
    }
    let missing = if args.is_sample { Vec::new() } else { totals.missing_faults() };
    missing.iter().for_each(|fault| println!("FAULT NEVER HAPPENED: {fault}"));
    Ok(totals.failed.is_empty() && missing.is_empty())
}

impl Totals {
    /// Returns the kinds of faults that have not happened yet.
    fn missing_faults(&self) -> Vec<&ServerFault> {
        ServerFault::ALL.iter().filter(|fault| !self.seen.contains_key(fault)).collect()
    }

    fn add(&mut self, plan: &ServerScenario, report: &ServerRunReport, again: Option<&ServerRunReport>) {
        self.seeds += 1;
        self.answered += report.answered;
        self.unknown += report.unknown;
        self.lost += report.lost;
        self.simulated += report.simulated;
        self.guarded.0 += report.guarded.0;
        self.guarded.1 += report.guarded.1;
        for (fault, times) in &report.seen {
            *self.seen.entry(*fault).or_default() += times;
        }
        self.failed.extend(violation(report, again).map(|violation| (plan.seed, violation)));
    }
}

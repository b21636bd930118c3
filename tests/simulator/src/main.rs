//! Command line of the simulator: runs random seeds, explains a single seed, or counts the seeds that are needed to
//! find each injected bug. `cargo xtask sim` builds this program with optimisation and starts it.

use std::{process::ExitCode, sync::Arc, time::Duration};

use runtime::Clock;
use simulator::{
    BUGS_WITH_OWN_TEST, BatchOptions, Bug, CoveragePoint, Options, Totals, run, run_many, silence_panics,
};

const USAGE: &str =
    "usage: simulator [--seeds N | --sample N | --at-least N | --hours N] [--first N] [--nodes N] [--topics | --transactions]
                 [--restores] [--kafka] [--sql]
       simulator --seed N [--explain] [--nodes N] [--transactions] [--restores] [--kafka] [--sql]
       simulator --bugs [--directed] [--seeds N] [--bug NAME]

--seeds N    runs N seeds (default: 2000); fails if a seed fails or a coverage point was never reached
--sample N   runs N seeds; fails only if a seed fails
--at-least N runs N seeds, and up to --seeds more until every coverage point was reached
--hours N    runs seeds for N hours; fractions are allowed
--first N    starts with seed N (default: 0)
--nodes N    sets the number of nodes (default: the seed decides)
--topics     skips the seeds whose clients use no topic; with --directed, the bugs of others
--transactions  lets the clients of all seeds run transactions; with --bugs, skips the bugs of others
--restores   lets all seeds make restore points and restore one; with --directed, skips the bugs of others
--kafka      lets the clients of all seeds run Kafka's transactions and groups; with --bugs, skips the bugs of others
--sql        lets the clients of all seeds use SQL; with --bugs, skips the bugs of others
--seed N     runs one seed twice; --explain prints what happens
--bugs       injects each bug and prints how many seeds it takes to find it; fails if a bug is not found
--directed   with --bugs: runs the scenario of each bug instead, and prints how many of the seeds find it
--bug NAME   with --bugs: skips all other bugs; NAME is a variant of `Bug`";

/// Number of failed seeds after which the simulator stops.
const FAILURES_MAX: usize = 5;
/// Maximum length of a violation in the table of bugs, in characters. Some violations list all rows of a partition.
const CELL_MAX: usize = 240;

struct Args {
    seeds: u64,
    is_sample: bool,
    hours: Option<f64>,
    at_least: Option<u64>,
    first: u64,
    nodes: u64,
    seed: Option<u64>,
    explain: bool,
    only_topics: bool,
    has_transactions: bool,
    only_bug: Option<Bug>,
    has_restores: bool,
    has_brokers: bool,
    has_sql: bool,
    bugs: bool,
    directed: bool,
}

impl Args {
    fn batch_options(&self) -> BatchOptions {
        let Args { first, nodes, only_topics, has_transactions, has_restores, .. } = *self;
        BatchOptions {
            first,
            nodes,
            only_topics,
            has_transactions,
            has_restores,
            has_brokers: self.has_brokers,
            has_sql: self.has_sql,
            failures_max: FAILURES_MAX,
            bug: None,
        }
    }
}

/// Returns the coverage points that runs with these options must reach, but have not.
fn unreached(totals: &Totals, options: BatchOptions) -> impl Iterator<Item = CoveragePoint> {
    totals.probes.unreached().filter(move |point| match point.is_about_restores() {
        _ if options.has_sql || point.is_about_sql() => options.has_sql && point.is_about_sql(),
        _ if options.has_brokers || point.is_about_brokers() => {
            options.has_brokers && point.is_about_brokers()
        }
        true => options.has_restores,
        false => !options.has_restores && point.is_about_transactions() == options.has_transactions,
    })
}

fn main() -> ExitCode {
    silence_panics();
    let Some(args) = parse(std::env::args().skip(1)) else {
        eprintln!("{USAGE}");
        return ExitCode::from(2);
    };
    let passed = match args.seed {
        Some(seed) => run_one(seed, &args),
        None if args.bugs && args.directed => directed_bugs(&args),
        None if args.bugs => bugs(&args),
        None => run_batch(&args),
    };
    if passed { ExitCode::SUCCESS } else { ExitCode::FAILURE }
}

fn parse(args: impl Iterator<Item = String>) -> Option<Args> {
    let mut parsed = Args {
        seeds: 2_000,
        hours: None,
        at_least: None,
        is_sample: false,
        first: 0,
        nodes: 0,
        seed: None,
        explain: false,
        only_topics: false,
        has_transactions: false,
        only_bug: None,
        has_restores: false,
        has_brokers: false,
        has_sql: false,
        bugs: false,
        directed: false,
    };
    let mut args = args;
    while let Some(flag) = args.next() {
        if flag == "--explain" {
            parsed.explain = true;
            continue;
        }
        if flag == "--topics" {
            parsed.only_topics = true;
            continue;
        }
        if flag == "--transactions" {
            parsed.has_transactions = true;
            continue;
        }
        if flag == "--restores" {
            parsed.has_restores = true;
            continue;
        }
        if flag == "--kafka" {
            parsed.has_brokers = true;
            continue;
        }
        if flag == "--sql" {
            parsed.has_sql = true;
            continue;
        }
        if flag == "--bugs" {
            parsed.bugs = true;
            continue;
        }
        if flag == "--directed" {
            parsed.directed = true;
            continue;
        }
        let value = args.next()?;
        if flag == "--bug" {
            parsed.only_bug = Some(*Bug::ALL.iter().find(|bug| format!("{bug:?}") == value)?);
            continue;
        }
        if flag == "--hours" {
            parsed.hours = Some(value.parse().ok().filter(|hours| (0.0..1e6).contains(hours))?);
            continue;
        }
        let number: u64 = value.parse().ok()?;
        match flag.as_str() {
            "--seeds" => parsed.seeds = number,
            "--sample" => (parsed.seeds, parsed.is_sample) = (number, true),
            "--at-least" => parsed.at_least = Some(number),
            "--first" => parsed.first = number,
            "--nodes" if number <= 9 => parsed.nodes = number,
            "--seed" => parsed.seed = Some(number),
            _ => return None,
        }
    }

    // Only transactions and restore points can be combined.
    let workloads = [parsed.has_brokers, parsed.has_sql, parsed.has_restores || parsed.has_transactions];
    (workloads.into_iter().filter(|is_chosen| *is_chosen).count() <= 1).then_some(parsed)
}

/// Runs one seed twice, and prints the result.
fn run_one(seed: u64, args: &Args) -> bool {
    let plan = args.batch_options().scenario(seed);
    println!("{plan}");
    let report = run(&plan, Options { explain: args.explain, ..Options::default() });
    report.story.iter().for_each(|line| println!("{line}"));
    let again = run(&plan, Options::default());
    println!(
        "{} events, {} operations, {:.1} s simulated, trace {:016x}",
        report.steps,
        report.operations,
        report.simulated_us as f64 / 1e6,
        report.hash
    );
    if again.hash != report.hash {
        println!("NOT REPEATABLE: the trace of the second run is {:016x}", again.hash);
        return false;
    }
    match &report.violation {
        None => println!("no violation"),
        Some(violation) => println!("VIOLATION: {violation}"),
    }
    report.violation.is_none()
}

fn run_batch(args: &Args) -> bool {
    let clock = Clock::real();
    let started = clock.time_since_boot();
    let (timer, hours, at_least, seeds) = (clock.clone(), args.hours, args.at_least, args.seeds);
    let options = args.batch_options();
    let more = Arc::new(move |nth, so_far: &Totals| match (hours, at_least) {
        (Some(hours), _) => timer.time_since_boot() - started < Duration::from_secs_f64(3_600.0 * hours),
        (None, Some(least)) => {
            nth < least || (nth - least < seeds && unreached(so_far, options).next().is_some())
        }
        (None, None) => nth < seeds,
    });
    let totals = match run_many(options, more) {
        Ok(totals) => totals,
        Err(error) => {
            eprintln!("simulator: {error}");
            return false;
        }
    };
    let real_s = (clock.time_since_boot() - started).as_secs_f64();
    let simulated_s = totals.simulated_us as f64 / 1e6;
    print!("{}", totals.probes);
    println!(
        "{} seeds, {} of them twice: {} operations, {} events; {simulated_s:.0} s simulated in {real_s:.1} s ({:.0} to 1)",
        totals.seeds,
        totals.twice,
        totals.operations,
        totals.steps,
        simulated_s / real_s
    );
    for (seed, violation) in &totals.failed {
        println!("VIOLATION in seed {seed}: {violation}");
    }
    let unreached: Vec<_> =
        unreached(&totals, options).filter(|_| !args.only_topics && !args.is_sample).collect();
    for point in &unreached {
        println!("COVERAGE POINT NEVER REACHED: {}", point.text());
    }
    totals.failed.is_empty() && unreached.is_empty()
}

/// Runs each bug's own scenario with many seeds, and prints how many of these seeds find the bug. Returns true if all
/// bugs were found.
fn directed_bugs(args: &Args) -> bool {
    let mut all_found = true;
    let bugs = Bug::ALL.iter().filter(|bug| !args.only_topics || bug.is_about_topics());
    let bugs = bugs.filter(|bug| !args.has_sql || bug.is_about_sql());
    let bugs = bugs.filter(|bug| !args.has_restores || bug.is_about_restores());
    let bugs = bugs.filter(|bug| !args.has_brokers || bug.as_injected_kafka_bug().is_some());
    let bugs = bugs.filter(|bug| args.only_bug.is_none_or(|only| only == **bug));
    for bug in bugs.filter(|bug| !args.has_transactions || bug.is_about_transactions()) {
        let finds = |seed: &u64| {
            let with_bug = Options { bug: Some(*bug), ..Options::default() };
            run(&bug.scenario(*seed), with_bug).violation.is_some()
        };
        let found = (args.first..args.first + args.seeds).filter(finds).count();
        println!("{found} of {}: {bug}", args.seeds);
        all_found &= found > 0;
    }
    all_found
}

/// Injects every bug, and prints a table of how many seeds it takes to find each. Also prints the names of the tests
/// that find further bugs.
fn bugs(args: &Args) -> bool {
    let mut all_found = true;
    println!("| bug | seeds until it is found | reported violation |");
    println!("|---|---:|---|");
    let bugs = Bug::ALL.iter().filter(|bug| !args.has_brokers || bug.as_injected_kafka_bug().is_some());
    let bugs = bugs.filter(|bug| !args.has_sql || bug.is_about_sql());
    let bugs = bugs.filter(|bug| args.only_bug.is_none_or(|only| only == **bug));
    for bug in bugs.filter(|bug| !args.has_transactions || bug.is_about_transactions()) {
        match find(*bug, args) {
            Err(error) => {
                eprintln!("simulator: {error}");
                return false;
            }
            Ok(Some((seed, violation))) => {
                println!("| {bug} | {} | {} |", seed - args.first + 1, table_cell(&violation));
            }
            Ok(None) => {
                println!("| {bug} | not in {} | |", args.seeds);
                all_found = false;
            }
        }
    }
    for (bug, test) in BUGS_WITH_OWN_TEST {
        println!("| {bug} | own test | `{test}` |");
    }
    all_found
}

/// Returns a violation as text for a cell of a Markdown table. A long text is cut.
fn table_cell(violation: &str) -> String {
    let text = violation.replace('|', "/").replace('\n', " ");
    let cut = text.char_indices().nth(CELL_MAX).map(|(end, _)| format!("{} …", text[..end].trim_end()));
    cut.unwrap_or(text)
}

/// Returns the first seed that fails with the bug and passes without it, and the violation.
fn find(bug: Bug, args: &Args) -> std::io::Result<Option<(u64, String)>> {
    let end = args.first + args.seeds;
    let mut first = args.first;
    while first < end {
        let batch_options = BatchOptions {
            first,
            has_transactions: bug.is_about_transactions(),
            has_restores: bug.is_about_restores(),
            has_brokers: bug.as_injected_kafka_bug().is_some(),
            has_sql: bug.is_about_sql(),
            failures_max: 1,
            bug: Some(bug),
            ..args.batch_options()
        };
        let totals = run_many(batch_options, Arc::new(move |nth, _: &Totals| first + nth < end))?;
        let Some((seed, violation)) = totals.failed.into_iter().next() else { break };
        if run(&batch_options.scenario(seed), Options::default()).violation.is_none() {
            return Ok(Some((seed, violation)));
        }
        first = seed + 1;
    }
    Ok(None)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_table_contains_only_the_beginning_of_a_long_violation() {
        assert_eq!(table_cell("a | b\nc"), "a / b c");
        let exact = "ü".repeat(CELL_MAX);
        assert_eq!(table_cell(&exact), exact);
        assert_eq!(table_cell(&format!("{exact}.")), format!("{exact} …"));
    }
}

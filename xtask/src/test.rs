//! `cargo xtask test`: checks the sources, builds all programs once, and runs all tests from one queue.

pub(crate) mod clients;
pub(crate) mod count;
mod failures;
pub(crate) mod job;
pub(crate) mod programs;
mod queue;
mod ram_disk;
pub(crate) mod report;
mod seeds;
pub(crate) mod slow_tests;

use std::{
    path::{Path, PathBuf},
    process::ExitCode,
    thread,
};

use self::{
    clients::Clients,
    count::TestCount,
    job::{Job, Part},
    programs::Program,
    report::Report,
    slow_tests::SlowTests,
};
use crate::{console, run, target, tidy};

/// The beginnings of the names of tests that need about three minutes of CPU time each, and have shorter relatives. They run only
/// with `--long` or `--record`, with their part, or in `cargo xtask check`.
const LONG: [&str; 8] = [
    "it::upgrade::a_cluster_under_load",
    "it::zookeeper::kazoo_test_suite::",
    "simulated-servers --files",
    "simulated-servers --objects",
    "simulator --restores",
    "simulator::tests::every_other_bug",
    "simulator::tests::every_bug_of_transactions",
    "node::tests::power_cut::acknowledged_work_survives_a_power_cut_at_every_disk_operation",
];

/// Runs the part that `args` names, or all parts.
pub(crate) fn run(root: &Path, args: &[&str]) -> ExitCode {
    let mut report = Report::start();
    match args {
        [] | ["--record"] => {
            check_sources(root, &mut report);
            if let Some(built) = Built::new(root, &mut report, true) {
                let mut jobs = built.jobs();
                jobs.retain(|job| !args.is_empty() || !LONG.iter().any(|name| job.name.starts_with(name)));
                execute(root, jobs, &mut report);
            }
            if !args.is_empty() {
                let recorded = SlowTests::record(root, report.outcomes());
                report.step("record", || TestCount::of(recorded));
            }
        }
        ["--long"] => run_long(root, &mut report),
        ["fmt"] => report.step("fmt", || fmt(root)),
        ["tidy"] => report.step("tidy", || tidy::run(root)),
        ["console"] => report.step("console", || console::check(root)),
        ["clippy"] => report.step("clippy", || clippy(root, ALL_CODE)),
        [name, filters @ ..] => {
            let Some(part) = Part::ALL.into_iter().find(|part| part.name() == *name) else {
                return crate::usage();
            };
            run_part(root, part, filters, &mut report);
        }
    }
    report.finish()
}

/// Runs the tests of `part` whose names contain one of `filters`. Without filters, runs all of its tests.
fn run_part(root: &Path, part: Part, filters: &[&str], report: &mut Report) {
    let Some(built) = Built::new(root, report, part == Part::Integration) else { return };
    let is_named = |job: &Job| filters.is_empty() || filters.iter().any(|filter| job.name.contains(filter));
    let jobs: Vec<Job> = built.jobs().into_iter().filter(|job| job.part == part && is_named(job)).collect();
    if jobs.is_empty() {
        report.step("filter", || TestCount::of(Err(format!("no test's name contains {filters:?}"))));
    }
    execute(root, jobs, report);
}

/// Runs all tests including the [`LONG`] ones, with three differences: clippy checks the tests too, real clients use the release build on the real
/// disk, and the simulators also try new seeds and further injected bugs.
fn run_long(root: &Path, report: &mut Report) {
    check_sources(root, report);
    report.step("clippy of tests", || clippy(root, ALL_CODE));
    let Some(built) = Built::with_release(root, report) else { return };
    let mut jobs = built.jobs();
    jobs.extend(seeds::new_seeds(&built.folder));
    jobs.extend(seeds::injected_bugs(&built.folder));
    execute(root, jobs, report);
}

/// Selects the server with the features of a release for clippy. The tests build it with more features.
const SHIPPED_CODE: &[&str] = &["--package", "server"];
/// Selects all programs and their tests for clippy.
const ALL_CODE: &[&str] = &["--workspace", "--all-targets"];

/// Runs the checks that need no test program.
pub(crate) fn check_sources(root: &Path, report: &mut Report) {
    report.step("fmt", || fmt(root));
    report.step("tidy", || tidy::run(root));
    report.step("console", || console::check(root));
    report.step("clippy", || clippy(root, SHIPPED_CODE));
}

fn fmt(root: &Path) -> TestCount {
    TestCount::one(run::succeeds(run::cargo(root).args(["fmt", "--all", "--check"])))
}

fn clippy(root: &Path, selection: &[&str]) -> TestCount {
    let mut cargo = run::cargo(root);
    cargo.args(["clippy", "--quiet"]).args(selection).args(["--", "-D", "warnings"]);
    TestCount::one(run::succeeds(&mut cargo))
}

/// Runs `jobs`, beginning with those that are known to be slow.
pub(crate) fn execute(root: &Path, mut jobs: Vec<Job>, report: &mut Report) {
    let slow_tests = SlowTests::read(root);
    jobs.sort_by_key(|job| std::cmp::Reverse(slow_tests.seconds(&job.name)));
    report.tests(|| queue::run(jobs, &target(root).join("tmp")));
}

/// Everything that the tests need: their programs, the server and the clients.
pub(crate) struct Built {
    /// Each test program with its tests.
    programs: Vec<(Program, Vec<String>)>,
    clients: Clients,
    /// Folder of the simulators.
    folder: PathBuf,
    server: PathBuf,
    /// Folder for the data of the integration tests. `None` stands for `target/tmp`.
    test_dir: Option<PathBuf>,
}

impl Built {
    /// Compiles the workspace, and installs the clients meanwhile. Returns `None` after reporting a failure.
    pub(crate) fn new(root: &Path, report: &mut Report, needs_clients: bool) -> Option<Built> {
        thread::scope(|scope| {
            let install = move || if needs_clients { Clients::install(root) } else { Ok(Clients::default()) };
            let installation = scope.spawn(install);
            let programs = report.require("compile", || programs::build_workspace(root))?;
            let clients = report.require("wait for clients", || {
                installation.join().map_err(|_| "the installation of the clients panicked")?
            })?;
            let folder = target(root).join("debug");
            let test_dir = needs_clients.then(queue::integration_slots).and_then(ram_disk::folder);
            Some(Built { programs, clients, server: folder.join("holdfast"), folder, test_dir })
        })
    }

    /// Works as [`Built::new`], but gives the release build of the server and the real disk to the integration tests.
    pub(crate) fn with_release(root: &Path, report: &mut Report) -> Option<Built> {
        let server = report.require("compile release", || programs::build_release(root))?;
        Some(Built { server, test_dir: None, ..Built::new(root, report, true)? })
    }

    /// Returns a job for each test, and for each batch of seeds.
    pub(crate) fn jobs(&self) -> Vec<Job> {
        let mut jobs = seeds::usual_seeds(&self.folder);
        for (program, tests) in &self.programs {
            jobs.extend(tests.iter().map(|test| program.job(test)));
        }
        for job in jobs.iter_mut().filter(|job| job.part == Part::Integration) {
            job.command.env("HOLDFAST_BIN", &self.server).envs(self.clients.variables());
            job.command.envs(self.test_dir.iter().map(|folder| ("HOLDFAST_TEST_DIR", folder)));
        }
        jobs
    }
}

//! Prepares everything that the tests need: their programs, the server and the clients.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
    thread,
};

use super::{
    clients::{Clients, Tools},
    job::{Job, Kind},
    programs::{self, TestProgram},
    queue, ram_disk,
    report::Report,
    seeds,
    size::{LongPart, Profile, Size},
};
use crate::{python, target};

/// The compiled tests and their environment. Each constructor returns `None` after reporting a failure.
pub(crate) struct Built {
    programs: Vec<TestProgram>,
    clients: Clients,
    /// Folder of the simulators, and of the server unless `release` is set.
    folder: PathBuf,
    /// The release build, if the integration tests start it. They then also check delays.
    release: Option<PathBuf>,
    /// Folder for the data of the integration tests. `None` stands for `target/tmp`.
    test_dir: Option<PathBuf>,
}

impl Built {
    /// Compiles the workspace, and installs `tools` meanwhile.
    pub(crate) fn new(root: &Path, report: &mut Report, tools: Tools) -> Option<Built> {
        Built::after(root, report, tools, |_| ())
    }

    /// Works as [`Built::new`], but runs `checks` first. The installation uses only one core, so it runs beside them too.
    pub(crate) fn after(
        root: &Path,
        report: &mut Report,
        tools: Tools,
        checks: impl FnOnce(&mut Report),
    ) -> Option<Built> {
        Built::compile(
            root,
            report,
            tools,
            &["--workspace", "--bin=holdfast", "--bin=holdfast-with-notes"],
            checks,
        )
    }

    /// Works as [`Built::after`], but compiles and installs only what the quick tests need.
    pub(crate) fn for_quick_tests(
        root: &Path,
        report: &mut Report,
        checks: impl FnOnce(&mut Report),
    ) -> Option<Built> {
        let mut selection = vec!["--workspace", "--bin=holdfast"];
        selection.extend(programs::MORE_PACKAGES.into_iter().flat_map(|name| ["--exclude", name]));
        Built::compile(root, report, Tools::Python, &selection, checks)
    }

    /// Works as [`Built::new`], but gives the release build of the server and the real disk to the integration tests.
    pub(crate) fn with_release(root: &Path, report: &mut Report) -> Option<Built> {
        let built = Built::new(root, report, Tools::All)?;
        let release = report.require("compile release", || programs::build_release(root))?;
        Some(Built { release: Some(release), test_dir: None, ..built })
    }

    /// Compiles the simulators with the profile `sim`, and the packages that have tests for this profile.
    pub(crate) fn optimized(root: &Path, report: &mut Report) -> Option<Built> {
        let is_optimized = |size: &Size| matches!(size, Size::Long(LongPart { profile: Profile::Sim, .. }));
        let all = Built::new(root, report, Tools::None)?.programs;
        let wanted = all.iter().filter(|program| program.tests.iter().any(|(_, size)| is_optimized(size)));
        let packages: BTreeSet<&str> = wanted.map(TestProgram::package_id).chain(seeds::SIMULATORS).collect();
        let mut selection = vec!["--profile=sim"];
        selection.extend(packages.into_iter().flat_map(|package| ["--package", package]));
        Some(Built {
            folder: target(root).join("sim"),
            ..Built::compile(root, report, Tools::None, &selection, |_| ())?
        })
    }

    fn compile(
        root: &Path,
        report: &mut Report,
        tools: Tools,
        selection: &[&str],
        checks: impl FnOnce(&mut Report),
    ) -> Option<Built> {
        if tools != Tools::None {
            report.require("find Python", python::interpreter)?;
        }
        let simulators = seeds::SIMULATORS.map(|name| ["--bin", name]);
        let selection = [selection, simulators.as_flattened()].concat();
        thread::scope(|scope| {
            let installation = scope.spawn(move || Clients::install(root, tools));
            checks(report);
            let programs = report.require("compile", || programs::build_tests(root, &selection))?;
            let clients = report.require("wait for clients", || {
                installation.join().map_err(|_| "the installation of the clients panicked")?
            })?;
            let test_dir =
                (tools != Tools::None).then(|| queue::max_jobs(queue::cores())).and_then(ram_disk::folder);
            Some(Built { programs, clients, folder: target(root).join("debug"), release: None, test_dir })
        })
    }

    /// Returns a job for each test, and for each batch of seeds.
    pub(crate) fn jobs(&self) -> Vec<Job> {
        let mut jobs = seeds::jobs(&self.folder);
        jobs.extend(self.programs.iter().flat_map(TestProgram::jobs));
        for job in jobs.iter_mut().filter(|job| job.kind == Kind::Integration) {
            match &self.release {
                Some(server) => job.command.env("HOLDFAST_BIN", server).env("HOLDFAST_CHECK_DELAYS", "1"),
                None => job.command.env("HOLDFAST_BIN", self.folder.join("holdfast")),
            };
            job.command.envs(self.clients.variables());
            job.command.envs(self.test_dir.iter().map(|folder| ("HOLDFAST_TEST_DIR", folder)));
        }
        jobs
    }

    pub(crate) fn jobs_of(&self, size: Size) -> Vec<Job> {
        self.jobs().into_iter().filter(|job| job.size == size).collect()
    }
}

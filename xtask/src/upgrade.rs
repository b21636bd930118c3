//! `cargo xtask upgrade`: upgrades a cluster under load from an earlier build to the release build.

use std::{
    fs,
    path::{Path, PathBuf},
    process::{Command, ExitCode},
};

use crate::{
    run, target,
    test::{self, built::Built, report::Report},
};

/// Name of the test, which restarts the nodes with the same build unless it gets an earlier one.
const TEST: &str = "it::upgrade::a_cluster_under_load_gets_a_new_build_node_by_node";

/// Upgrades a test cluster, and prints the results of its writes. `earlier` is the path of a server's binary, or a commit.
pub(crate) fn run(root: &Path, earlier: &str) -> ExitCode {
    let mut report = Report::start();
    let find = || Path::new(earlier).canonicalize().or_else(|_| build_commit(root, earlier));
    let Some(binary) = report.require("earlier build", find) else { return report.finish() };
    let Some(built) = Built::with_release(root, &mut report) else { return report.finish() };
    let mut job = built.jobs().into_iter().find(|job| job.name == TEST).expect("the test exists");
    let summary = target(root).join("upgrade.txt");
    let _ = fs::remove_file(&summary);
    job.command.env("HOLDFAST_EARLIER_BIN", binary).env("HOLDFAST_UPGRADE_SUMMARY", &summary);
    test::execute(root, vec![job], &mut report);
    print!("{}", fs::read_to_string(summary).unwrap_or_default());
    report.finish()
}

/// Builds the server of a commit in `target/earlier`, and returns its path.
fn build_commit(root: &Path, commit: &str) -> Result<PathBuf, String> {
    let folder = target(root).join("earlier");
    let git = |folder: &Path, args: &[&str]| run::output(Command::new("git").current_dir(folder).args(args));
    let id =
        git(root, &["rev-parse", "--verify", commit]).map_err(|_| format!("no file or commit {commit}"))?;
    if !folder.exists() {
        git(root, &["clone", "--shared", "--no-checkout", ".", &folder.to_string_lossy()])?;
    }
    git(&folder, &["checkout", "--force", "--detach", id.trim()])?;
    run::require(run::cargo(&folder).args(["build", "--release", "--locked", "--target-dir", "target"]))?;
    Ok(folder.join("target/release/holdfast"))
}

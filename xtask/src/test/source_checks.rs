//! Runs rustfmt and clippy.

use std::path::Path;

use super::count::TestCount;
use crate::{in_ci, run};

/// Selects the server for clippy.
pub(crate) const SHIPPED_CODE: &[&str] = &["--package", "server"];
/// Selects all programs and their tests for clippy.
pub(crate) const ALL_CODE: &[&str] = &["--workspace", "--all-targets"];

/// Checks the formatting. A minimal installation of Rust lacks rustfmt, so only CI requires it.
pub(crate) fn fmt(root: &Path) -> TestCount {
    if run::can_run("rustfmt", "--version").is_err() && !in_ci() {
        eprintln!("xtask: the formatting is not checked; `rustup component add rustfmt` installs the tool");
        return TestCount::SKIPPED;
    }
    TestCount::one(run::succeeds(run::cargo(root).args(["fmt", "--all", "--check"])))
}

pub(crate) fn clippy(root: &Path, selection: &[&str]) -> TestCount {
    let mut cargo = run::cargo(root);
    cargo.arg("clippy").args(selection).args(["--", "-D", "warnings"]);
    TestCount::one(run::succeeds(&mut cargo))
}

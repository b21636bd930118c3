//! Runs the tools that check the sources: rustfmt, clippy, rustdoc, cargo-deny, ruff and mypy.

use std::{path::Path, process::Command};

use super::count::TestCount;
use crate::{in_ci, python, run, tidy::old_files::new_files};

/// Checks the formatting. A minimal installation of Rust lacks rustfmt, so only CI requires it.
pub(crate) fn fmt(root: &Path) -> TestCount {
    if run::can_run("rustfmt", "--version").is_err() && !in_ci() {
        eprintln!("xtask: the formatting is not checked; `rustup component add rustfmt` installs the tool");
        return TestCount::SKIPPED;
    }
    TestCount::one(run::succeeds(run::cargo(root).args(["fmt", "--all", "--check"])))
}

/// Checks all programs and their tests. One run shares the work for the libraries between them.
pub(crate) fn clippy(root: &Path) -> TestCount {
    let mut cargo = run::cargo(root);
    cargo.args(["clippy", "--workspace", "--all-targets", "--", "-D", "warnings"]);
    TestCount::one(run::succeeds(&mut cargo))
}

/// Builds the documentation, also that of private items, and fails for each warning.
pub(crate) fn doc(root: &Path) -> TestCount {
    let mut cargo = run::cargo(root);
    cargo.args(["doc", "--workspace", "--no-deps", "--document-private-items", "--keep-going"]);
    // These pages include the private items, so links to them work.
    cargo.env("RUSTDOCFLAGS", "-D warnings -A rustdoc::private-intra-doc-links");
    TestCount::one(run::succeeds(&mut cargo))
}

/// Checks the dependencies against `deny.toml`. Skips the advisories if their database cannot be fetched.
pub(crate) fn deny(root: &Path) -> TestCount {
    if run::can_run("cargo-deny", "--version").is_err() {
        eprintln!("xtask: the dependencies are not checked; `cargo install cargo-deny` installs the tool");
        return TestCount::SKIPPED;
    }
    let deny = |args: &str| run::succeeds(run::cargo(root).arg("deny").args(args.split(' ')));
    let check = |names| TestCount::one(deny(&format!("check --deny warnings {names}")));
    let mut count = check("bans licenses sources");
    count += if deny("fetch db") { check("advisories") } else { TestCount::SKIPPED };
    count
}

/// Checks the Python programs and their formatting against `ruff.toml`.
pub(crate) fn ruff(root: &Path) -> TestCount {
    let check = || {
        let ruff = python::environment_with(root, "requirements/ruff.txt", "ruff")?.with_file_name("ruff");
        run::require(Command::new(&ruff).current_dir(root).arg("check"))?;
        run::require(Command::new(&ruff).current_dir(root).args(["format", "--check"]))
    };
    TestCount::of(check())
}

/// Checks the types of the new Python programs that are no tests, against `mypy.ini`.
pub(crate) fn mypy(root: &Path) -> TestCount {
    let check = || {
        // Each file gets its own run, because mypy rejects two programs with the same name in different folders.
        for file in new_files(root, |path| path.ends_with(".py") && !path.starts_with("tests/"))? {
            let python = python::environment_with(root, "requirements/mypy.txt", "mypy")?;
            run::require(Command::new(python).current_dir(root).args(["-m", "mypy"]).arg(file))?;
        }
        Ok(())
    };
    TestCount::of(check())
}

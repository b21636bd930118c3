//! Compares Holdfast with the PostgreSQL 15 of this machine: on PostgreSQL's regression scripts, and on a large dump.

use std::{error::Error, fs, path::Path};

use crate::{python, run, target, test::programs};

pub(super) fn run_regression(root: &Path, args: &[&str]) -> Result<(), Box<dyn Error>> {
    let folder = target(root).join("applications");
    fs::create_dir_all(&folder)?;
    let log = folder.join("sql-regression.log").display().to_string();
    run(root, "postgresql/regression.py", &[&["--log", log.as_str()][..], args].concat())
}

/// Runs a Python program with `args`. Builds the server, unless `args` name a binary.
pub(super) fn run(root: &Path, name: &str, args: &[&str]) -> Result<(), Box<dyn Error>> {
    let mut program = python::command(root, python::environment(root)?);
    program.arg(root.join(python::PROGRAMS).join(name)).args(args);
    if !args.iter().any(|arg| ["--binary", "--help"].iter().any(|name| arg.starts_with(name))) {
        program.arg("--binary").arg(programs::build_release(root)?);
    }
    if run::succeeds(&mut program) { Ok(()) } else { Err(format!("{name} fails").into()) }
}

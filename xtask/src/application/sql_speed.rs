//! Measures the CPU time of SQL statements on Holdfast and on the PostgreSQL 15 of this machine.
//!
//! The Python program starts both servers itself, so that it can also keep their data for another run.

use std::{error::Error, path::Path};

use crate::{python, run, test::programs};

/// Runs the program with `args`. Builds the server, unless `args` name a binary or a running node.
pub(super) fn run(root: &Path, args: &[&str]) -> Result<(), Box<dyn Error>> {
    let mut program =
        python::command(root, python::environment_with(root, "requirements/sql_speed.txt", "sql-speed")?);
    program.arg(root.join(python::PROGRAMS).join("postgresql/beside.py")).args(args);
    if !args.iter().any(|arg| ["--binary", "--holdfast", "--help"].iter().any(|name| arg.starts_with(name))) {
        program.arg("--binary").arg(programs::build_release(root)?);
    }
    if run::succeeds(&mut program) { Ok(()) } else { Err("sql-speed fails".into()) }
}

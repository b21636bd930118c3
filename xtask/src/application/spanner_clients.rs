//! Runs Google's clients of Spanner: those for Go and Java and the JDBC driver on one node and on three, and the one for
//! Python to measure the server's CPU.

use std::{error::Error, ffi::OsStr, fs, path::Path};

use crate::{java, python, run, target, test::programs};

const SOURCES: &str = "tests/applications/spanner-clients";
const HOME: &str = "applications/spanner-clients";

/// Installs the clients, and passes `args` on to `run.py`.
pub(super) fn run(root: &Path, args: &[&str]) -> Result<(), Box<dyn Error>> {
    run::can_run("go", "version")?;
    let pom = fs::read_to_string(root.join(SOURCES).join("pom.xml"))?;
    let jars = java::jars(&target(root).join(HOME).join("jars"), &pom)?;
    run_script(root, "run.py", &["--jars".as_ref(), jars.as_ref()], args)
}

/// Passes `args` on to `speed.py`.
pub(super) fn measure(root: &Path, args: &[&str]) -> Result<(), Box<dyn Error>> {
    run_script(root, "speed.py", &[], args)
}

/// Builds the server first, unless `args` names a binary or a running server.
fn run_script(root: &Path, script: &str, own_args: &[&OsStr], args: &[&str]) -> Result<(), Box<dyn Error>> {
    let folder = target(root).join(HOME).join("last-run");
    crate::empty_folder(&folder)?;
    let mut program = python::command(root, python::spanner_environment(root)?);
    program.arg(root.join(SOURCES).join(script)).args(own_args).arg("--folder").arg(&folder).args(args);
    program.env("GOMODCACHE", target(root).join("go"));
    program.env("CGO_ENABLED", "0");
    if !args.iter().any(|arg| ["--binary", "--spanner"].contains(arg)) {
        program.arg("--binary").arg(programs::build_release(root)?);
    }
    if !run::succeeds(&mut program) {
        return Err(format!("{script} fails; see {}", folder.display()).into());
    }
    Ok(())
}

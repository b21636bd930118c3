//! Creates the Python environment of the tests, `target/python`, and others from pinned and hashed requirements.
//!
//! An environment is created again when its requirements or the interpreter change. A stamp file records both. pip uses
//! the configuration of the machine, so this module names no package index.

use std::{
    ffi::OsStr,
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use crate::run;

/// Folder with the Python programs of the tests, and with the requirements.
pub(crate) const PROGRAMS: &str = "tests/integration/python";

/// Interpreters to try, beginning with the machine's default. Python 3.10 is the oldest supported version, and 3.13 is
/// the newest version for which the client libraries publish wheels.
const INTERPRETERS: [&str; 5] = ["python3", "python3.13", "python3.12", "python3.11", "python3.10"];
const VERSIONS: [&str; 4] = ["3.10", "3.11", "3.12", "3.13"];

/// Returns the interpreter of the tests' environment. Creates the environment if necessary.
///
/// Errors: what is missing on the machine.
pub(crate) fn environment(root: &Path) -> Result<PathBuf, String> {
    environment_with(root, "requirements/tests.txt", "python")
}

/// Works like [`environment`], for the environment with Spanner's client.
pub(crate) fn spanner_environment(root: &Path) -> Result<PathBuf, String> {
    environment_with(root, "requirements/spanner.txt", "spanner")
}

/// Returns the interpreter of an environment with Procrastinate, a queue of jobs for PostgreSQL.
pub(crate) fn procrastinate_environment(root: &Path) -> Result<PathBuf, String> {
    environment_with(root, "requirements/procrastinate.txt", "procrastinate")
}

/// Returns the interpreter of the environment in the folder `name` of Cargo's target folder. Creates the environment if
/// necessary. The file `requirements` in [`PROGRAMS`] lists its packages.
///
/// Errors: what is missing on the machine.
pub(crate) fn environment_with(root: &Path, requirements: &str, name: &str) -> Result<PathBuf, String> {
    let requirements = root.join(PROGRAMS).join(requirements);
    let wanted =
        fs::read_to_string(&requirements).map_err(|error| format!("{}: {error}", requirements.display()))?;
    let (base, version) = interpreter()?;
    let home = crate::target(root).join(name);
    let python = home.join("bin/python");
    let stamp = home.join("stamp");
    let mark = format!("{base} {version}\n{wanted}");
    if python.exists() && fs::read_to_string(&stamp).is_ok_and(|was| was == mark) {
        return Ok(python);
    }
    eprintln!("xtask: making {} with {base} ({version})", home.display());
    run::require(Command::new(base).args(["-m", "venv", "--clear"]).arg(&home))?;
    run::require(
        Command::new(&python)
            .args([
                "-m",
                "pip",
                "install",
                "--quiet",
                "--disable-pip-version-check",
                "--require-hashes",
                "--no-deps",
                "-r",
            ])
            .arg(&requirements),
    )?;
    fs::write(&stamp, mark).map_err(|error| format!("{}: {error}", stamp.display()))?;
    Ok(python)
}

/// Returns a command for `interpreter` that can import from [`PROGRAMS`], and writes no byte code there.
pub(crate) fn command(root: &Path, interpreter: impl AsRef<OsStr>) -> Command {
    let mut command = Command::new(interpreter);
    command.env("PYTHONPATH", root.join(PROGRAMS)).env("PYTHONDONTWRITEBYTECODE", "1");
    command
}

/// Returns the first installed interpreter that is new enough and can create an environment with pip, and its version.
pub(crate) fn interpreter() -> Result<(&'static str, String), String> {
    const PROBE: &str = "import sys, venv, ensurepip; print('%d.%d' % sys.version_info[:2])";
    for name in INTERPRETERS {
        let Ok(version) = run::output(Command::new(name).args(["-c", PROBE])) else { continue };
        if VERSIONS.contains(&version.trim()) {
            return Ok((name, version.trim().to_owned()));
        }
    }
    let [oldest, .., newest] = VERSIONS;
    Err(format!(
        "the tests need Python {oldest} to {newest} with `venv`. On Debian and Ubuntu: apt-get install python3-venv. \
         On Fedora: dnf install python{newest}"
    ))
}

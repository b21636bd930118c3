//! Installs Patroni, which makes PostgreSQL highly available, and finds PostgreSQL.

use std::{
    error::Error,
    path::{Path, PathBuf},
    process::Command,
};

use crate::python;

/// Returns the program that uses Patroni.
pub(super) fn prepare(root: &Path, folder: &Path) -> Result<Command, Box<dyn Error>> {
    let postgresql = postgresql().ok_or(
        "no PostgreSQL server; on Debian: apt-get install postgresql libpq-dev. HOLDFAST_POSTGRESQL can name the \
         folder with its programs",
    )?;
    let interpreter = python::environment_with(root, "requirements/patroni.txt", "patroni")?;
    let mut program = python::command(root, interpreter);
    program
        .arg(root.join(python::PROGRAMS).join("applications/patroni_failover.py"))
        .arg(postgresql)
        .arg(folder);
    Ok(program)
}

/// Returns the folder with the programs of PostgreSQL's server, if it is installed.
fn postgresql() -> Option<PathBuf> {
    let folder = match std::env::var_os("HOLDFAST_POSTGRESQL") {
        Some(folder) => PathBuf::from(folder),
        None => {
            let output = Command::new("pg_config").arg("--bindir").output().ok()?;
            PathBuf::from(String::from_utf8(output.stdout).ok()?.trim())
        }
    };
    folder.join("postgres").is_file().then_some(folder)
}

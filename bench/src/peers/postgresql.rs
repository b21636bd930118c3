//! Starts the PostgreSQL 15 of this machine on an empty folder.

use std::{
    fs,
    os::unix::{fs::MetadataExt, process::CommandExt},
    path::{Path, PathBuf},
    process::Command,
};

use crate::{
    BenchResult,
    measured_server::{Addresses, Server, ServerKind, free_port, loopback},
    paths,
    process::{first_line, output_of},
};

/// Folder of the programs in Debian's package. If it is missing, the programs must be in the `PATH`.
const DEBIAN_PROGRAMS: &str = "/usr/lib/postgresql/15/bin";

/// Starts the server. Each of `settings` has the form `NAME=VALUE`.
pub async fn start(settings: &[&str]) -> BenchResult<Server> {
    // The user `postgres` may have no access to the workspace, and `/tmp` may be in memory.
    let data = PathBuf::from(format!("/var/tmp/postgresql-{}", std::process::id()));
    paths::remove(&data)?;
    let locale = ["--locale=C", "--lc-ctype=C.UTF-8", "--encoding=UTF8"];
    output_of(on_data("initdb", &data)?.args(locale).args([
        "--username=postgres",
        "--auth=trust",
        "--no-sync",
    ]))?;
    if fs::read_to_string(data.join("PG_VERSION"))?.trim() != "15" {
        return Err("the comparison needs version 15 of PostgreSQL".into());
    }
    let address = loopback(free_port()?);
    let mut command = on_data("postgres", &data)?;
    command.args(["-h", "127.0.0.1", "-k", "", "-p", &address.port().to_string()]);
    command.args(settings.iter().flat_map(|setting| ["-c", setting]));
    let pid_file = data.join("postmaster.pid");
    let is_ready = || {
        let is_ready = fs::read_to_string(&pid_file).ok()?.lines().any(|line| line.trim() == "ready");
        is_ready.then_some(Addresses { postgresql: Some(address), ..Addresses::default() })
    };
    Server::launch(ServerKind::Postgresql, command, data, is_ready).await
}

/// Returns a command for a program of PostgreSQL, such as `pgbench`.
pub(crate) fn program(name: &str) -> Command {
    Command::new(
        Some(Path::new(DEBIAN_PROGRAMS).join(name)).filter(|path| path.exists()).unwrap_or(name.into()),
    )
}

/// Returns a command for a program that uses the data folder. These programs refuse to run as root.
fn on_data(name: &str, data: &Path) -> BenchResult<Command> {
    let mut command = program(name);
    command.current_dir("/").arg("-D").arg(data);
    if fs::metadata("/proc/self")?.uid() == 0 {
        command.uid(first_line("id", &["-u", "postgres"]).parse().map_err(|_| "there is no user postgres")?);
    }
    Ok(command)
}

//! Starts the PostgreSQL 15 of this machine, with an empty temporary folder and a free port.

use std::{
    env, fs,
    net::{Ipv4Addr, SocketAddr, TcpListener},
    os::unix::fs::MetadataExt,
    path::{Path, PathBuf},
    process::Command,
};

use bench::{BenchResult, paths};

/// Folder of the programs in Debian's package. If it is missing, the programs must be in the `PATH`.
const DEBIAN_PROGRAMS: &str = "/usr/lib/postgresql/15/bin";

/// A running PostgreSQL. Dropping it stops the server and removes its data.
pub(super) struct Peer {
    pub(super) address: SocketAddr,
    data: PathBuf,
}

impl Peer {
    pub(super) fn start() -> BenchResult<Peer> {
        let address = TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?.local_addr()?;
        // The user `postgres` may have no access to the workspace.
        let data = env::temp_dir().join(format!("postgresql-diff-{}", std::process::id()));
        let peer = Peer { address, data };
        peer.run(
            "initdb",
            &[
                "--locale=C",
                "--lc-ctype=C.UTF-8",
                "--encoding=UTF8",
                "--username=postgres",
                "--auth=trust",
                "--no-sync",
            ],
        )?;
        if fs::read_to_string(peer.data.join("PG_VERSION"))?.trim() != "15" {
            return Err("the comparison needs version 15 of PostgreSQL".into());
        }
        let settings = format!(
            "-p {} -h 127.0.0.1 -c unix_socket_directories= -c timezone=UTC -c fsync=off -c jit=off",
            address.port()
        );
        peer.run("pg_ctl", &["start", "--log", &peer.data.join("log").to_string_lossy(), "-o", &settings])?;
        Ok(peer)
    }

    /// Runs a program of PostgreSQL on the data folder. These programs refuse to run as root.
    fn run(&self, name: &str, arguments: &[&str]) -> BenchResult<()> {
        let program = Some(Path::new(DEBIAN_PROGRAMS).join(name)).filter(|path| path.exists());
        let program = program.unwrap_or_else(|| name.into());
        let mut command = Command::new(&program);
        if fs::metadata("/proc/self").is_ok_and(|process| process.uid() == 0) {
            command = Command::new("runuser");
            command.args(["-u", "postgres", "--"]).arg(&program);
        }
        command.current_dir(env::temp_dir()).arg("-D").arg(&self.data).args(arguments);
        let output = command.output().map_err(|error| format!("cannot run PostgreSQL's {name}: {error}"))?;
        if output.status.success() {
            return Ok(());
        }
        Err(format!("{name} failed: {}", String::from_utf8_lossy(&output.stderr)).into())
    }
}

impl Drop for Peer {
    fn drop(&mut self) {
        // If the start has failed, there is no server to stop.
        let _ = self.run("pg_ctl", &["stop", "--mode=immediate"]);
        if let Err(error) = paths::remove(&self.data) {
            eprintln!("cannot remove the data of PostgreSQL: {error}");
        }
    }
}

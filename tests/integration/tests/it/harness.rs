//! Helpers that the integration tests share: servers, client programs, connections without a client library, and waits
//! with a time limit.

pub(crate) mod backups;
pub(crate) mod ballast;
mod binaries;
pub(crate) mod certificates;
pub(crate) mod chain;
pub(crate) mod cluster;
pub(crate) mod go;
pub(crate) mod http;
pub(crate) mod java;
mod limits;
pub(crate) mod ports;
mod preloads;
pub(crate) mod probes;
pub(crate) mod process;
pub(crate) mod program;
pub(crate) mod proxy_network;
pub(crate) mod raw_cql;
pub(crate) mod raw_zookeeper;
pub(crate) mod s3;
pub(crate) mod server;
pub(crate) mod terminal;
pub(crate) mod test_dir;
pub(crate) mod users;

use std::{
    io::Write,
    path::PathBuf,
    process::{Command, Stdio},
    time::{Duration, Instant},
};

pub(crate) use limits::{assert_in_time, time_limit};
pub(crate) use process::Process;
pub(crate) use program::Program;
pub(crate) use proxy_network::ProxyNetwork;
pub(crate) use server::{Server, ServerOptions};
pub(crate) use test_dir::TestDir;

/// Returns the root folder of the repository.
pub(crate) fn root() -> PathBuf {
    let mut root = PathBuf::from(env!("CARGO_MANIFEST_DIR"));
    root.pop();
    root.pop();
    root
}

/// Returns a part of a source file: the text between `start` and `end`.
pub(crate) fn source(path: &str, start: &str, end: &str) -> String {
    let text = std::fs::read_to_string(root().join(path)).unwrap();
    let part = text.split_once(start).and_then(|(_, rest)| rest.split_once(end));
    part.unwrap_or_else(|| panic!("{path} has no `{start}`")).0.to_owned()
}

/// Prints a line by which `cargo xtask test` counts the running test as skipped.
pub(crate) fn skip(reason: &str) {
    // Writes to standard output directly: libtest captures what `println!` prints, and `xtask` would not see the line.
    let _ = writeln!(std::io::stdout(), "holdfast-test-skipped: {reason}");
}

/// Works like [`skip`], but fails the test in CI.
pub(crate) fn skip_outside_ci(reason: &str) {
    assert!(!std::env::var("CI").is_ok_and(|value| value == "true" || value == "1"), "{reason}");
    skip(reason);
}

/// Returns the folder with the client libraries for a language other than Python. The environment variable `variable`
/// contains the path; by default, it is `folder` in the repository.
///
/// If the libraries or `program`, which runs the clients, are missing, marks the test as skipped and returns `None`.
/// This is not a failure, not even in CI, because Holdfast needs these languages neither to build nor to run.
pub(crate) fn optional_clients(
    program: &str,
    version_flag: &str,
    variable: &str,
    folder: &str,
) -> Option<PathBuf> {
    let clients = std::env::var_os(variable).map_or_else(|| root().join(folder), PathBuf::from);
    let ran = Command::new(program).arg(version_flag).stdout(Stdio::null()).stderr(Stdio::null()).status();
    if clients.exists() && ran.is_ok_and(|status| status.success()) {
        return Some(clients);
    }
    skip(&format!("`{program}` or its clients are missing; `cargo xtask {program}` downloads the clients"));
    None
}

/// Calls `probe` until it returns a value, and returns that value.
///
/// # Panics
/// Panics with `what` if `probe` returns no value within the [`time_limit`] for `limit`.
pub(crate) fn eventually<T>(what: &str, limit: Duration, mut probe: impl FnMut() -> Option<T>) -> T {
    let began = Instant::now();
    loop {
        if let Some(value) = probe() {
            return value;
        }
        assert_in_time(what, began, limit);
        std::thread::sleep(Duration::from_millis(10));
    }
}

/// Sends `signal` (`TERM`, `KILL`, `STOP`, `CONT`, `INT`) to the process `pid`, which the caller started.
pub(crate) fn signal(pid: u32, signal: &str) {
    // Runs the shell's `kill`, because a direct call of kill(2) needs unsafe code.
    let status = Command::new("sh").args(["-c", &format!("kill -{signal} {pid}")]).status();
    assert!(status.is_ok_and(|status| status.success()), "SIG{signal} to {pid} was not delivered");
}

/// Pseudo-random numbers that are the same in every run (SplitMix64).
pub(crate) struct SeededRng(pub(crate) u64);

impl SeededRng {
    pub(crate) fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut z = self.0;
        z = (z ^ (z >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        z = (z ^ (z >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        z ^ (z >> 31)
    }

    pub(crate) fn below(&mut self, bound: u64) -> u64 {
        self.next() % bound
    }

    pub(crate) fn bytes(&mut self, length: usize) -> Vec<u8> {
        (0..length).map(|_| self.next() as u8).collect()
    }
}

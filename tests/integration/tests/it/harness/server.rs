//! Runs a server process: starts it, finds its addresses, stops or kills it, and starts it again.

use std::{
    collections::BTreeMap,
    fs::{self, File, OpenOptions},
    net::{SocketAddr, TcpStream},
    path::{Path, PathBuf},
    process::{Command, ExitStatus, Stdio},
    time::Duration,
};

use super::{
    Process, TestDir, ballast::Ballast, binaries::built_with_tests, eventually, http, ports::free_address,
    time_limit,
};

/// Time limit for a server to become ready, or to fail to start. The limit is far above what a server needs, because
/// the machine may be busy compiling.
const START_LIMIT: Duration = Duration::from_secs(30);

/// Time limit for a clean stop.
const STOP_LIMIT: Duration = Duration::from_secs(30);

const LISTENERS: [&str; 11] =
    ["cql", "zookeeper", "etcd", "kafka", "postgresql", "spanner", "s3", "gcs", "hdfs", "webhdfs", "http"];
/// The listener for other nodes. A server that runs in memory does not have this listener.
const NODE: &str = "node";

#[derive(Debug)]
pub(crate) struct ServerOptions {
    test_dir: TestDir,
    /// The first arguments: `start`, or those of a follower.
    subcommand: Vec<String>,
    /// Arguments that replace these at the first start.
    fork: Option<Vec<String>>,
    flags: Vec<String>,
    environment: BTreeMap<&'static str, String>,
    listen: BTreeMap<String, String>,
    in_memory: bool,
    data: PathBuf,
    disk_bytes: Option<u64>,
    open_files: Option<u32>,
    /// The server's binary.
    program: PathBuf,
}

impl ServerOptions {
    /// Returns options with an empty data directory and a free port for each listener.
    pub(crate) fn new(name: &str) -> ServerOptions {
        let listeners = LISTENERS.into_iter().chain([NODE]);
        let listen = listeners.map(|listener| (listener.to_owned(), free_address().to_string())).collect();
        let scratch = TestDir::new(name);
        let data = scratch.path().join("data");
        ServerOptions {
            test_dir: scratch,
            subcommand: vec!["start".to_owned()],
            fork: None,
            flags: Vec::new(),
            // A test must notice every panic, also one that would close only a connection.
            environment: BTreeMap::from([("HOLDFAST_PANIC", "abort".to_owned())]),
            listen,
            in_memory: false,
            data,
            disk_bytes: None,
            open_files: None,
            program: binary(),
        }
    }

    /// Adds command-line arguments.
    pub(crate) fn flags(mut self, flags: &[&str]) -> ServerOptions {
        self.flags.extend(flags.iter().map(|&flag| flag.to_owned()));
        self
    }

    /// Adds environment variables.
    pub(crate) fn environment(mut self, variables: &[(&'static str, &str)]) -> ServerOptions {
        self.environment.extend(variables.iter().map(|(name, value)| (*name, (*value).to_owned())));
        self
    }

    /// Makes the first start a fork of the snapshot `name` in the data directory `from`.
    pub(crate) fn fork(mut self, name: &str, from: &Path) -> ServerOptions {
        self.fork =
            Some(["snapshot", "fork", name, "--from", from.to_str().unwrap()].map(str::to_owned).into());
        self
    }

    /// Runs a follower of the backups at `url`, which becomes ready after a promotion. The flags must name its node.
    pub(crate) fn follow(mut self, url: &str) -> ServerOptions {
        self.subcommand = ["standby", "follow", url].map(str::to_owned).into();
        self
    }

    /// Makes log segments, memtables and files small, so that some kills happen while the server writes a file.
    pub(crate) fn small_files(self) -> ServerOptions {
        let small = [
            "log.segment_bytes=1048576",
            "log.max_record_bytes=262144",
            "log.retained_bytes=1048576",
            "engine.memtable_bytes=65536",
            "engine.file_bytes=65536",
            "engine.level_bytes=262144",
        ];
        self.flags(&small.map(|setting| ["--set", setting]).concat())
    }

    /// Undoes [`ServerOptions::small_files`], for tests that write much or have large entries.
    pub(crate) fn large_files(self) -> ServerOptions {
        let large =
            ["log.segment_bytes=67108864", "log.max_record_bytes=16777216", "log.retained_bytes=134217728"];
        self.flags(&large.map(|setting| ["--set", setting]).concat()).files_for(256)
    }

    /// Scales the files of [`ServerOptions::small_files`], so that many megabytes do not make thousands of files.
    pub(crate) fn files_for(self, megabytes: u64) -> ServerOptions {
        [("memtable", 1), ("file", 1), ("level", 4)].into_iter().fold(self, |options, (name, factor)| {
            options.flags(&["--set", &format!("engine.{name}_bytes={}", (factor * megabytes) << 16)])
        })
    }

    /// Sets the address of a listener; `off` disables the listener.
    pub(crate) fn listen(mut self, listener: &str, address: &str) -> ServerOptions {
        self.listen.insert(listener.to_owned(), address.to_owned());
        self
    }

    /// Leaves the addresses of the listeners at the server's defaults. Those of SQL, objects and files
    /// keep their free ports, because many machines run other servers there.
    pub(crate) fn default_ports(mut self) -> ServerOptions {
        self.listen.retain(|listener, _| {
            ["postgresql", "spanner", "s3", "gcs", "hdfs", "webhdfs"].contains(&listener.as_str())
        });
        self
    }

    /// Keeps all data in memory.
    pub(crate) fn in_memory(mut self) -> ServerOptions {
        self.in_memory = true;
        self.listen.remove(NODE);
        self
    }

    /// Writes a settings file with `text`, and names it on the command line.
    pub(crate) fn config(self, text: &str) -> ServerOptions {
        let path = self.test_dir.path().join("holdfast.toml");
        fs::write(&path, text).unwrap();
        self.flags(&["--config", path.to_str().unwrap()])
    }

    /// Keeps the data on a RAM disk of `bytes` bytes, which vanishes with the process. Requires [`can_mount`].
    pub(crate) fn disk_of(mut self, bytes: u64) -> ServerOptions {
        self.disk_bytes = Some(bytes);
        self
    }

    /// Limits the number of files and sockets that the server may have open.
    pub(crate) fn open_files(mut self, limit: u32) -> ServerOptions {
        self.open_files = Some(limit);
        self
    }

    /// Uses the data directory of another server.
    pub(crate) fn over(mut self, data: &Path) -> ServerOptions {
        self.data = data.to_owned();
        self
    }

    /// Runs another binary of the workspace instead of `holdfast`.
    pub(crate) fn program(mut self, name: &str) -> ServerOptions {
        self.program = built_with_tests(name);
        self
    }

    /// Runs another build of `holdfast`.
    pub(crate) fn build(mut self, binary: &Path) -> ServerOptions {
        self.program = binary.to_owned();
        self
    }

    /// Returns the folder for all files of the test other than the server's data.
    pub(crate) fn scratch(&self) -> &Path {
        self.test_dir.path()
    }

    fn command(&self) -> Command {
        let mut command = match (self.disk_bytes, self.open_files) {
            (None, None) => Command::new(&self.program),
            (Some(bytes), _) => {
                let mut command = on_small_disk(&self.data, bytes);
                command.arg(&self.program);
                command
            }
            (None, Some(limit)) => {
                let mut command = Command::new("sh");
                command.args(["-c", r#"ulimit -n "$1" && shift && exec "$@""#, "sh", &limit.to_string()]);
                command.arg(&self.program);
                command
            }
        };
        command.args(self.fork.as_deref().unwrap_or(&self.subcommand)).envs(&self.environment);
        command.current_dir(self.test_dir.path()).stdin(Stdio::null());
        if self.in_memory {
            command.arg("--in-memory");
        } else {
            command.arg("--data-dir").arg(&self.data);
        }
        for (listener, address) in &self.listen {
            command.arg("--listen").arg(format!("{listener}={address}"));
        }
        command.args(&self.flags);
        command
    }

    /// Starts the server and waits until it is ready.
    pub(crate) fn start(self) -> Server {
        let mut server = self.begin();
        server.wait_until_ready();
        server
    }

    /// Starts the server without waiting until it is ready.
    pub(crate) fn begin(mut self) -> Server {
        let log = self.test_dir.path().join("server.log");
        let process = spawn(self.command(), &log);
        self.fork = None;
        Server { server_options: self, log, process: Some(process), listeners: BTreeMap::new() }
    }

    /// Starts the server and expects that it fails to start. Returns its exit code and its output.
    pub(crate) fn refused(&self) -> (i32, String) {
        let log = self.test_dir.path().join("refused.log");
        let _ = fs::remove_file(&log);
        let status = spawn(self.command(), &log)
            .ends_within(time_limit(START_LIMIT))
            .unwrap_or_else(|| panic!("the server was expected to fail, but it runs: {}", output_in(&log)));
        (status.code().expect("an exit, not a signal"), output_in(&log))
    }
}

/// A running server, or a stopped server that can be started again. The process is killed when this value is dropped.
#[derive(Debug)]
pub(crate) struct Server {
    server_options: ServerOptions,
    log: PathBuf,
    process: Option<Process>,
    listeners: BTreeMap<String, SocketAddr>,
}

impl Server {
    /// Starts a server with default settings, on free ports and with an empty data directory.
    pub(crate) fn start(name: &str) -> Server {
        ServerOptions::new(name).start()
    }

    pub(crate) fn cql(&self) -> SocketAddr {
        self.address("cql")
    }

    pub(crate) fn zookeeper(&self) -> SocketAddr {
        self.address("zookeeper")
    }

    pub(crate) fn etcd(&self) -> SocketAddr {
        self.address("etcd")
    }

    pub(crate) fn postgresql(&self) -> SocketAddr {
        self.address("postgresql")
    }

    pub(crate) fn http(&self) -> SocketAddr {
        self.address("http")
    }

    pub(crate) fn node(&self) -> SocketAddr {
        self.address("node")
    }

    pub(crate) fn address(&self, name: &str) -> SocketAddr {
        *self
            .listeners
            .get(name)
            .unwrap_or_else(|| panic!("the server has no listener {name}, only {:?}", self.listeners))
    }

    /// Returns the addresses of all listeners, by name.
    pub(crate) fn listeners(&self) -> &BTreeMap<String, SocketAddr> {
        &self.listeners
    }

    pub(crate) fn data(&self) -> &Path {
        &self.server_options.data
    }

    /// Returns the path at which other processes find the data directory. The path differs from the server's own path
    /// if the directory is on a disk that only the server sees.
    pub(crate) fn data_seen_from_outside(&self) -> PathBuf {
        match (self.server_options.disk_bytes, self.server_options.data.strip_prefix("/")) {
            (Some(_), Ok(data)) => Path::new("/proc").join(self.pid().to_string()).join("root").join(data),
            _ => self.server_options.data.clone(),
        }
    }

    /// Keeps the disk from [`ServerOptions::disk_of`] full until the result is dropped.
    pub(crate) fn fill_disk(&self) -> Ballast {
        assert!(self.server_options.disk_bytes.is_some(), "only a disk of the test may be filled");
        Ballast::start(self.data_seen_from_outside().join("ballast"))
    }

    /// Sets the value of `flag` for the following starts.
    pub(crate) fn set_flag(&mut self, flag: &str, value: &str) {
        let flags = &mut self.server_options.flags;
        match flags.iter().position(|known| known == flag) {
            Some(at) => value.clone_into(&mut flags[at + 1]),
            None => flags.extend([flag.to_owned(), value.to_owned()]),
        }
    }

    /// Adds flags for the following starts.
    pub(crate) fn add_flags(&mut self, flags: &[&str]) {
        self.server_options.flags.extend(flags.iter().map(|flag| (*flag).to_owned()));
    }

    /// Uses another build of `holdfast` for the following starts.
    pub(crate) fn use_build(&mut self, binary: &Path) {
        self.server_options.program = binary.to_owned();
    }

    /// Uses the debug build for the following starts. Only this build has the flags for tests.
    pub(crate) fn use_debug_build(&mut self) {
        self.use_build(&built_with_tests("holdfast"));
    }

    /// Sets environment variables for the following starts.
    pub(crate) fn set_environment(&mut self, variables: &[(&'static str, &str)]) {
        self.server_options
            .environment
            .extend(variables.iter().map(|(name, value)| (*name, (*value).to_owned())));
    }

    /// Removes `flag` and its value from the following starts.
    pub(crate) fn drop_flag(&mut self, flag: &str) {
        let flags = &mut self.server_options.flags;
        let at = flags.iter().position(|known| known == flag).expect("a flag that was given");
        flags.drain(at..at + 2);
    }

    pub(crate) fn scratch(&self) -> &Path {
        self.server_options.scratch()
    }

    pub(crate) fn pid(&self) -> u32 {
        self.process.as_ref().expect("running").pid()
    }

    /// Returns all output of the server since its first start, standard output and standard error.
    pub(crate) fn said(&self) -> String {
        output_in(&self.log)
    }

    /// Returns the output once it has the table of addresses, which the server prints just after it begins to serve.
    pub(crate) fn banner(&self) -> String {
        let printed = || Some(self.said()).filter(|output| output.contains("try it"));
        super::eventually("the server prints its addresses", STOP_LIMIT, printed)
    }

    /// Returns whether the process still runs.
    pub(crate) fn runs(&mut self) -> bool {
        self.process.as_mut().is_some_and(|process| process.ended().is_none())
    }

    /// Kills the process with SIGKILL.
    pub(crate) fn kill(&mut self) {
        drop(self.process.take().expect("running"));
    }

    /// Sends `signal` to the process, and waits until the server has stopped.
    pub(crate) fn stop(&mut self, signal: &str) -> ExitStatus {
        let mut process = self.process.take().expect("running");
        process.signal(signal);
        process
            .ends_within(time_limit(STOP_LIMIT))
            .unwrap_or_else(|| panic!("SIG{signal} did not stop the server in time:\n{}", self.said()))
    }

    /// Waits until the server ends by itself.
    pub(crate) fn wait_until_ended(&mut self) -> ExitStatus {
        let mut process = self.process.take().expect("running");
        let ended = process.ends_within(time_limit(START_LIMIT + STOP_LIMIT));
        ended.unwrap_or_else(|| panic!("the server still runs:\n{}", self.said()))
    }

    /// Starts the server again, with the same data and on the same ports, and waits until it is ready.
    pub(crate) fn restart(&mut self) {
        assert!(self.process.is_none(), "stop it first");
        self.begin_restart();
        self.wait_until_ready();
    }

    /// Works like [`Server::restart`], but does not wait, and accepts a process that has ended by itself.
    pub(crate) fn begin_restart(&mut self) {
        for (listener, address) in &self.listeners {
            self.server_options.listen.insert(listener.clone(), address.to_string());
        }
        self.process = Some(spawn(self.server_options.command(), &self.log));
    }

    /// Starts the server again and expects that it fails to start. See [`ServerOptions::refused`].
    pub(crate) fn refused(&self) -> (i32, String) {
        assert!(self.process.is_none(), "stop it first");
        self.server_options.refused()
    }

    /// Gives the listener `node` this address from the next start on.
    pub(crate) fn move_to(&mut self, address: SocketAddr) {
        self.listeners.insert(NODE.to_owned(), address);
    }

    /// Uses other ports from the next start on.
    pub(crate) fn move_away(&mut self) {
        self.listeners.clear();
        self.server_options.listen.values_mut().for_each(|address| *address = free_address().to_string());
    }

    /// Returns the memory of the process without its code. How much of the code is mapped depends on the page cache.
    pub(crate) fn resident_bytes(&self) -> u64 {
        self.status_bytes("RssAnon:")
    }

    /// Returns the most memory that the process has had, with its code.
    pub(crate) fn peak_resident_bytes(&self) -> u64 {
        self.status_bytes("VmHWM:")
    }

    fn status_bytes(&self, field: &str) -> u64 {
        let status = fs::read_to_string(format!("/proc/{}/status", self.pid())).unwrap();
        let line = status.lines().find_map(|line| line.strip_prefix(field)).unwrap();
        line.trim().trim_end_matches(" kB").trim().parse::<u64>().unwrap() * 1024
    }

    /// Waits until the server is ready. A caller of [`ServerOptions::begin`], which does not wait, needs this method.
    pub(crate) fn wait_until_ready(&mut self) {
        let what = format!("the server is ready (its log: {})", self.log.display());
        let data = self.data_seen_from_outside();
        let listeners = eventually(&what, START_LIMIT, || {
            let process = self.process.as_mut().expect("just started");
            if let Some(status) = process.ended() {
                panic!("the server ended with {status} instead of starting:\n{}", output_in(&self.log));
            }
            let listeners = if self.server_options.in_memory {
                printed_listeners(&output_in(&self.log))
            } else {
                listed_listeners(&data, process.pid())
            }?;
            let ready = match (listeners.get("http"), listeners.values().next()) {
                (Some(http), _) => http::get(*http, "/ready").is_ok_and(|(status, _)| status == 200),
                (None, Some(first)) => TcpStream::connect(first).is_ok(),
                (None, None) => false,
            };
            ready.then_some(listeners)
        });
        self.listeners = listeners;
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        drop(self.process.take());
        if std::thread::panicking() {
            let output = output_in(&self.log);
            let tail: Vec<&str> = output.lines().rev().take(40).collect();
            eprintln!("last lines of the server's output:");
            tail.iter().rev().for_each(|line| eprintln!("  {line}"));
        }
    }
}

/// Returns the path of the server's binary. `cargo xtask test` sets the path in a variable.
pub(crate) fn binary() -> PathBuf {
    std::env::var_os("HOLDFAST_BIN").map_or_else(|| built_with_tests("holdfast"), PathBuf::from)
}

/// Returns a command that mounts a disk in memory at `data` and then runs its arguments. No other process sees the
/// disk.
fn on_small_disk(data: &Path, bytes: u64) -> Command {
    let script = r#"mkdir -p "$1" && mount -t tmpfs -o size="$2" none "$1" && shift 2 && exec "$@""#;
    let mut command = Command::new("unshare");
    command.args(["--user", "--map-root-user", "--mount", "sh", "-c", script, "sh"]);
    command.arg(data).arg(bytes.to_string());
    command
}

/// Returns whether this system allows a test to mount a disk.
pub(crate) fn can_mount() -> bool {
    let test_dir = TestDir::new("mount");
    let output = on_small_disk(test_dir.path(), 1 << 20).arg("true").output();
    output.is_ok_and(|output| output.status.success())
}

/// Runs `holdfast verify` and returns its exit code and output.
pub(crate) fn verify(data: &Path) -> (i32, String) {
    let output = Command::new(binary()).arg("verify").arg("--data-dir").arg(data).output().unwrap();
    let text = [output.stdout, output.stderr].concat();
    (output.status.code().expect("an exit, not a signal"), String::from_utf8_lossy(&text).into_owned())
}

fn spawn(mut command: Command, log: &Path) -> Process {
    let file: File = OpenOptions::new().create(true).append(true).open(log).unwrap();
    command.stdout(file.try_clone().unwrap()).stderr(file);
    Process::start(command)
}

fn output_in(log: &Path) -> String {
    fs::read(log).map(|bytes| String::from_utf8_lossy(&bytes).into_owned()).unwrap_or_default()
}

/// Reads the addresses from `listen.json`. Returns `None` until this process has written the file.
fn listed_listeners(data: &Path, pid: u32) -> Option<BTreeMap<String, SocketAddr>> {
    let text = fs::read_to_string(data.join("listen.json")).ok()?;
    let listed: serde_json::Value = serde_json::from_str(&text).ok()?;
    if listed["pid"].as_u64() != Some(pid.into()) {
        return None;
    }
    let listeners = listed["listeners"].as_object().expect("listen.json has listeners");
    Some(listeners.iter().map(|(name, at)| (name.clone(), at.as_str().unwrap().parse().unwrap())).collect())
}

/// Reads the addresses from the table that a server prints at its start. A server in memory has no `listen.json`.
fn printed_listeners(output: &str) -> Option<BTreeMap<String, SocketAddr>> {
    let row = |line: &str| {
        let mut words = line.split_whitespace();
        let name = words.next().filter(|name| LISTENERS.contains(name))?;
        Some((name.to_owned(), words.next()?.parse().ok()?))
    };
    let listeners: BTreeMap<String, SocketAddr> = output.lines().filter_map(row).collect();
    (!listeners.is_empty()).then_some(listeners)
}

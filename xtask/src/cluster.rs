//! Runs the servers that test suites and applications use.

use std::{
    collections::BTreeMap,
    error::Error,
    fs::{self, File},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
    slice, thread,
    time::{Duration, Instant},
};

use serde_json::Value;

/// Time limit for a server to become ready, and for a Raft group to have other voters or another leader.
const LIMIT: Duration = Duration::from_secs(60);

/// Interval between two checks for such a change.
const CHECK_EVERY: Duration = Duration::from_millis(20);

/// A client protocol that a cluster serves. All other client protocols are off.
pub(crate) struct ClientProtocol {
    /// Name of the protocol's listener.
    pub(crate) name: &'static str,
    /// Port on which all nodes listen. 0 selects a free one.
    pub(crate) port: u16,
    /// Settings of all nodes, as `NAME=VALUE`.
    pub(crate) settings: &'static [&'static str],
}

/// Servers that store their data together. Each is killed when this value is dropped.
pub(crate) struct Cluster {
    protocols: Vec<&'static str>,
    servers: Vec<Server>,
}

impl Cluster {
    /// Starts `nodes` servers with empty data directories in `folder`, and waits until they are ready. The first one
    /// has the address 127.0.0.1, the second one 127.0.0.2 and so on. All have the same port for clients.
    pub(crate) fn start(
        binary: &Path,
        folder: &Path,
        protocol: &ClientProtocol,
        nodes: u8,
    ) -> Result<Cluster, Box<dyn Error>> {
        Cluster::start_with_protocols(binary, folder, slice::from_ref(protocol), nodes)
    }

    /// Starts servers like [`Cluster::start`], with one or more protocols. Methods that name no protocol use the first.
    pub(crate) fn start_with_protocols(
        binary: &Path,
        folder: &Path,
        protocols: &[ClientProtocol],
        nodes: u8,
    ) -> Result<Cluster, Box<dyn Error>> {
        let names = protocols.iter().map(|protocol| protocol.name).collect();
        let mut cluster = Cluster { protocols: names, servers: Vec::new() };
        let settings = || protocols.iter().flat_map(|protocol| protocol.settings);
        let mut join = Vec::new();
        for node in 1..=nodes {
            let data = folder.join(format!("node-{node}"));
            let options = join.iter().cloned().chain(settings().map(|setting| format!("--set={setting}")));
            let mut server = Server::new(binary, data, options.collect());
            for ClientProtocol { name, port, .. } in protocols {
                let first = cluster.servers.first();
                let port = first.map_or_else(|| port.to_string(), |first| first.port(name).to_owned());
                server.listeners.insert((*name).to_owned(), format!("127.0.0.{node}:{port}"));
            }
            if settings().any(|setting| setting.contains(".tls=")) {
                server.create_certificate()?;
            }
            server.start()?;
            if node == 1 && nodes > 1 {
                join = server.join_options()?;
            }
            cluster.servers.push(server);
        }
        if nodes > 1 {
            wait_until("the groups have their voters", || {
                cluster.servers.iter().all(|server| server.sees_voters(nodes.min(3).into()))
            })?;
        }
        Ok(cluster)
    }

    /// Returns the addresses for clients.
    pub(crate) fn addresses(&self) -> impl Iterator<Item = &str> {
        self.servers.iter().map(move |server| &*server.listeners[self.protocols[0]])
    }

    /// Returns the environment variables that describe the cluster to a program: the address of the first node, and the
    /// process ids of all nodes.
    pub(crate) fn variables(&self) -> [(String, String); 2] {
        let address = self.addresses().next().unwrap_or_default().to_owned();
        [(variable_name(self.protocols[0]), address), self.pids_variable()]
    }

    /// Returns environment variables with the addresses of all nodes for each protocol, and with their process ids.
    pub(crate) fn variables_of_all_nodes(&self) -> impl Iterator<Item = (String, String)> {
        let addresses = self.protocols.iter().map(|protocol| {
            let addresses: Vec<&str> =
                self.servers.iter().map(|server| &*server.listeners[*protocol]).collect();
            (variable_name(protocol), addresses.join(","))
        });
        addresses.chain([self.pids_variable()])
    }

    /// Returns the environment variable with the process ids of all nodes.
    pub(crate) fn pids_variable(&self) -> (String, String) {
        let processes = self.servers.iter().filter_map(|server| server.process.as_ref());
        let pids: Vec<String> = processes.map(|process| process.id().to_string()).collect();
        (variable_name("pids"), pids.join(","))
    }

    /// Moves the leader of a Raft group to the front of the lists of addresses and process ids.
    pub(crate) fn put_leader_first(&mut self, group: &str) -> Result<(), Box<dyn Error>> {
        wait_until("a leader", || self.leader(group).is_some())?;
        let leader = self.leader(group).ok_or_else(|| format!("the group {group} has no leader"))?;
        self.servers.rotate_left(leader);
        Ok(())
    }

    /// Creates a superuser with the password `secret`, and an access key whose id is the user's name.
    pub(crate) fn add_superuser(&self, name: &str, secret: &str) -> Result<(), Box<dyn Error>> {
        let server = self.servers.first().ok_or("the cluster has no server")?;
        for arguments in [&["user", "add", name, "--superuser"][..], &["user", "access-key", name]] {
            let mut command = Command::new(&server.binary);
            command
                .args(arguments)
                .args(["--http", &server.listeners["http"], "--data-dir"])
                .arg(&server.data);
            command
                .env("HOLDFAST_NEW_PASSWORD", secret)
                .env("HOLDFAST_NEW_ACCESS_KEY", format!("{name}:{secret}"));
            crate::run::output(&mut command)?;
        }
        Ok(())
    }

    /// Kills the leader of a Raft group, and waits until the other nodes have elected another one.
    pub(crate) fn kill_leader(&mut self, group: &str) -> Result<(), Box<dyn Error>> {
        let leader = self.leader(group).ok_or_else(|| format!("the group {group} has no leader"))?;
        self.servers[leader].kill();
        wait_until("another leader", || self.leader(group).is_some_and(|other| other != leader))
    }

    /// Starts all killed servers again, with their data and on their ports.
    pub(crate) fn restart_killed(&mut self) -> Result<(), Box<dyn Error>> {
        let mut killed = self.servers.iter_mut().filter(|server| server.process.is_none());
        killed.try_for_each(Server::start)
    }

    /// Returns the index of the server that leads a Raft group, if a running server knows it.
    fn leader(&self, group: &str) -> Option<usize> {
        let groups = self.servers.iter().find(|server| server.process.is_some())?.groups();
        let group = groups.iter().find(|candidate| candidate["name"] == group)?;
        let folder = format!("node-{}", group["leader"].as_u64()?);
        self.servers.iter().position(|server| server.data.ends_with(&folder))
    }
}

/// A server, which may have been killed.
struct Server {
    binary: PathBuf,
    data: PathBuf,
    /// Arguments of `holdfast start` other than the data directory and the listeners.
    options: Vec<String>,
    /// Address of each listener, or `off`.
    listeners: BTreeMap<String, String>,
    process: Option<Child>,
}

impl Server {
    /// Prepares a server whose client protocols are all off.
    fn new(binary: &Path, data: PathBuf, options: Vec<String>) -> Server {
        let listeners = [("all", "off"), ("http", "127.0.0.1:0"), ("node", "127.0.0.1:0")];
        let listeners =
            BTreeMap::from(listeners.map(|(name, address)| (name.to_owned(), address.to_owned())));
        Server { binary: binary.to_owned(), data, options, listeners, process: None }
    }

    /// Gives the server a certificate for 127.0.0.1. Its authority is then in `tls/ca.pem` of the data directory.
    fn create_certificate(&self) -> Result<(), Box<dyn Error>> {
        let mut command = Command::new(&self.binary);
        let output = command.args(["certificate", "127.0.0.1", "--data-dir"]).arg(&self.data).output()?;
        if output.status.success() { Ok(()) } else { Err(String::from_utf8_lossy(&output.stderr).into()) }
    }

    /// Starts the process, and waits until it is ready.
    fn start(&mut self) -> Result<(), Box<dyn Error>> {
        let log = File::options().create(true).append(true).open(self.data.with_extension("log"))?;
        let mut command = Command::new(&self.binary);
        command.arg("start").arg("--data-dir").arg(&self.data).args(&self.options);
        command.args(self.listeners.iter().map(|(name, address)| format!("--listen={name}={address}")));
        command.stdin(Stdio::null()).stdout(log.try_clone()?).stderr(log);
        let process = self.process.insert(command.spawn()?);
        let deadline = Instant::now() + LIMIT;
        loop {
            if let Some(listeners) = open_listeners(&self.data, process.id()) {
                self.listeners.extend(listeners);
                return Ok(());
            }
            if Instant::now() > deadline || process.try_wait()?.is_some() {
                return Err(format!("the server does not start: see {}.log", self.data.display()).into());
            }
            thread::sleep(CHECK_EVERY);
        }
    }

    fn kill(&mut self) {
        if let Some(mut process) = self.process.take() {
            let _ = process.kill();
            let _ = process.wait();
        }
    }

    fn port(&self, listener: &str) -> &str {
        self.listeners[listener].rsplit(':').next().unwrap_or_default()
    }

    /// Returns the arguments with which other servers join the cluster of this one.
    fn join_options(&self) -> Result<Vec<String>, Box<dyn Error>> {
        let token =
            Command::new(&self.binary).arg("token").arg("--data-dir").arg(&self.data).output()?.stdout;
        let token = String::from_utf8(token)?;
        Ok(vec![format!("--join={}", self.listeners["node"]), format!("--token={}", token.trim())])
    }

    /// Returns the Raft groups as this server sees them, or none if it does not answer.
    fn groups(&self) -> Vec<Value> {
        let mut command = Command::new(&self.binary);
        let output = command.args(["groups", "--json", "--http", &self.listeners["http"]]).output();
        let answer: Value =
            output.ok().and_then(|output| serde_json::from_slice(&output.stdout).ok()).unwrap_or_default();
        answer["groups"].as_array().cloned().unwrap_or_default()
    }

    /// Returns whether every Raft group has a leader and at least `count` voters.
    fn sees_voters(&self, count: usize) -> bool {
        let groups = self.groups();
        let is_complete = |group: &Value| {
            group["voters"].as_array().is_some_and(|voters| voters.len() >= count)
                && group["leaving"].as_array().is_some_and(Vec::is_empty)
                && group["leader"].is_u64()
        };
        !groups.is_empty() && groups.iter().all(is_complete)
    }
}

impl Drop for Server {
    fn drop(&mut self) {
        self.kill();
    }
}

fn variable_name(subject: &str) -> String {
    format!("HOLDFAST_{}", subject.to_uppercase())
}

/// Returns the addresses on which a process listens. The server writes them to its data directory when it is ready.
fn open_listeners(data: &Path, pid: u32) -> Option<BTreeMap<String, String>> {
    let content = fs::read_to_string(data.join("listen.json")).ok()?;
    let mut content: Value = serde_json::from_str(&content).ok()?;
    // A killed server has left this file behind.
    if content["pid"] != pid {
        return None;
    }
    serde_json::from_value(content["listeners"].take()).ok()
}

fn wait_until(what: &str, is_done: impl Fn() -> bool) -> Result<(), Box<dyn Error>> {
    let deadline = Instant::now() + LIMIT;
    while !is_done() {
        if Instant::now() > deadline {
            return Err(format!("timed out: {what}").into());
        }
        thread::sleep(CHECK_EVERY);
    }
    Ok(())
}

//! Simulates a host of the cluster: its address, disk and clock, and the server that is running there.

use std::{
    net::{IpAddr, SocketAddr},
    path::PathBuf,
    sync::{Arc, Weak},
    time::Duration,
};

use core_types::ErrorKind;
use node::{Health, ManualDriver, Node};
use runtime::sync::{Mutex, MutexGuard};
use runtime::{
    Clock, Disk, Entropy, Env, SimDisk,
    simulation::{Network, OperatorFiles, Process},
};
use tokio::sync::Notify;

use crate::plan::{ClientProtocol, ServerScenario};

/// 2023-11-14, the initial time of all clocks.
const EPOCH_US: u64 = 1_700_000_000_000_000;
/// Interval at which the event loop checks the clock.
const CLOCK_CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// A host. Clones refer to the same host.
#[derive(Clone)]
pub(crate) struct Host(Arc<Inner>);

struct Inner {
    number: u64,
    plan: ServerScenario,
    network: Network,
    entropy: Entropy,
    operator_files: OperatorFiles,
    state: Mutex<State>,
}

struct State {
    disk: SimDisk,
    /// True if the server must join a cluster. Only the first disk of the first host creates one.
    joins: bool,
    /// The host's clock. Each start of a server creates a new clock, because the time since boot begins at 0.
    clock: Clock,
    server: Option<RunningServer>,
    /// True if the disk has little free space.
    is_full: bool,
}

/// A server that was started and has not been killed.
struct RunningServer {
    process: Process,
    /// The server's node, once it exists.
    fabric: Weak<Node>,
    is_ready: bool,
    /// Notified when the server must stop.
    stop: Arc<Notify>,
    /// True if the server was asked to stop.
    is_stopping: bool,
    /// True if the server was asked to stop and has ended all its connections.
    is_drained: bool,
    /// Time until which the disk does not sync, by the host's clock.
    stalled_until: Duration,
    /// Number of faults that the disk had injected before the server started.
    injected: u64,
    server_exit: Option<ServerExit>,
}

/// Reason why a server ended, unless it was killed.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum ServerExit {
    /// The server was asked to stop.
    Stopped,
    /// The server stopped after a disk fault.
    OfDisk(String),
    /// The server stopped for no reason that the simulator knows of.
    Unexplained(String),
}

impl Host {
    /// Creates a host with an empty disk. `operator_files` are the files that its operator has provided.
    pub(crate) fn new(
        number: u64,
        plan: &ServerScenario,
        network: &Network,
        entropy: &Entropy,
        operator_files: OperatorFiles,
    ) -> Host {
        let (_, disk) = Disk::simulated(entropy.u64());
        Host(Arc::new(Inner {
            number,
            plan: plan.clone(),
            network: network.clone(),
            entropy: Entropy::seeded(entropy.u64()),
            operator_files,
            state: Mutex::new(State {
                disk,
                joins: number > 1,
                clock: Clock::of_simulation(EPOCH_US),
                server: None,
                is_full: false,
            }),
        }))
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.state.lock()
    }

    /// Calls `action` with the server, if it is running.
    fn server<T>(&self, action: impl FnOnce(&mut RunningServer) -> T) -> Option<T> {
        self.lock().server.as_mut().map(action)
    }

    pub(crate) fn number(&self) -> u64 {
        self.0.number
    }

    /// Returns whether `other` is this host, or shares one of several regions with it.
    pub(crate) fn fails_with(&self, other: &Host) -> bool {
        let [own, others] = [self, other].map(|host| self.0.plan.region_of(host.number()));
        self.number() == other.number() || own.is_some() && own == others
    }

    pub(crate) fn address(&self) -> IpAddr {
        address(self.0.number)
    }

    /// Returns the address at which the host serves the clients of a protocol, if it serves any.
    pub(crate) fn listener(&self, protocol: ClientProtocol) -> Option<SocketAddr> {
        let port = match protocol {
            ClientProtocol::ZooKeeper => 2181,
            ClientProtocol::Etcd => 2379,
            ClientProtocol::S3 => 9000,
            ClientProtocol::Hdfs => 8020,
        };
        (self.0.plan.closed_server != Some(self.0.number)).then(|| SocketAddr::new(self.address(), port))
    }

    /// Returns the address for clients of PostgreSQL. Only a run at scale opens it.
    pub(crate) fn sql_listener(&self) -> SocketAddr {
        SocketAddr::new(self.address(), 5432)
    }

    pub(crate) fn disk(&self) -> SimDisk {
        self.lock().disk.clone()
    }

    /// Cuts the power, and replaces the disk by an empty one.
    pub(crate) fn replace_disk(&self) {
        self.kill(true);
        let mut state = self.lock();
        (state.disk, state.joins, state.is_full) = (Disk::simulated(self.0.entropy.u64()).1, true, false);
    }

    /// Asks the server for the health of the cluster. Returns false if the server is not ready to answer.
    pub(crate) fn ask_for_health(&self, on_answer: impl FnOnce(Health) + Send + 'static) -> bool {
        let Some(node) = self.fabric().filter(|_| self.is_ready()) else { return false };
        let ask = async move {
            if let Ok(health) = node.health().await {
                on_answer(health);
            }
        };
        self.server(|server| _ = server.process.spawn(ask)).is_some()
    }

    /// Starts a server, unless one is running.
    pub(crate) fn boot(&self) {
        let mut state = self.lock();
        if state.server.is_some() {
            return;
        }
        let process = self.0.network.boot(self.address(), self.0.operator_files.clone());
        state.clock = Clock::of_simulation(state.clock.system_micros()).for_node();
        let stop = Arc::new(Notify::new());
        state.server = Some(RunningServer {
            process: process.clone(),
            fabric: Weak::new(),
            is_ready: false,
            stop: stop.clone(),
            is_stopping: false,
            is_drained: false,
            stalled_until: Duration::ZERO,
            injected: state.disk.fault_count(),
            server_exit: None,
        });
        let entropy = Entropy::seeded(self.0.entropy.u64());
        let env = Env { clock: state.clock.clone(), entropy, disk: state.disk.disk() };
        drop(state);
        process.spawn(self.clone().serve(env, stop));
    }

    /// Runs a server from its start to its end.
    async fn serve(self, env: Env, stop: Arc<Notify>) {
        let arguments = self.arguments();
        let (driven, ready) = (self.clone(), self.clone());
        let drive = move |driver, node: Arc<Node>| {
            driven.server(|server| server.fabric = Arc::downgrade(&node));
            runtime::task::spawn(driven.drive(driver));
        };
        let tune = |node: &mut _, zookeeper: &mut _, etcd: &mut _| self.0.plan.tune(node, zookeeper, etcd);
        let is_ready = move || {
            ready.server(|server| server.is_ready = true);
        };
        let stop = async move { stop.notified().await };
        match server::simulated::start(&arguments, env, tune, drive, stop, is_ready).await {
            Ok(()) => {
                self.server(|server| server.is_drained = true);
            }
            Err(reason) => self.ended(Err(reason)),
        }
    }

    /// Returns the server's command line.
    fn arguments(&self) -> Vec<String> {
        let own = self.address();
        let mut line = "start --insecure --listen cql=off --listen kafka=off \
                        --listen http=off --listen spanner=off --listen gcs=off --listen webhdfs=off \
                        --set node.certificate=node.pem --set node.key=node.key --set node.ca=ca.pem"
            .to_owned();
        line += &format!(" --listen node={own}:7071 --set cluster.zone=z{own}");
        let sql = if self.0.plan.is_at_scale { self.sql_listener().to_string() } else { "off".to_owned() };
        line += &format!(" --listen postgresql={sql}");
        line.extend(
            self.0.plan.region_of(self.0.number).map(|region| format!(" --set cluster.region={region}")),
        );
        for (name, protocol) in [
            ("zookeeper", ClientProtocol::ZooKeeper),
            ("etcd", ClientProtocol::Etcd),
            ("s3", ClientProtocol::S3),
            ("hdfs", ClientProtocol::Hdfs),
        ] {
            let address = self.listener(protocol).map_or("off".to_owned(), |address| address.to_string());
            line += &format!(" --listen {name}={address}");
        }
        if self.lock().joins {
            let other = if self.0.number == 1 { 2 } else { 1 };
            line += &format!(" --join {}:7071", address(other));
        }
        line.split_whitespace().map(str::to_owned).collect()
    }

    /// Does the work for which a real server has threads: syncs, maintenance and timers.
    async fn drive(self, mut driver: ManualDriver) {
        let entropy = Entropy::seeded(self.0.entropy.u64());
        let clock = self.lock().clock.clone();
        let mut last_check = Duration::ZERO;
        let result = loop {
            runtime::time::sleep(Duration::from_millis(1 + entropy.below(self.0.plan.sync_ms))).await;
            let now = clock.time_since_boot();
            if now >= last_check + CLOCK_CHECK_INTERVAL {
                last_check = now;
                driver.check_clock();
            }
            let state = self.server(|server| (server.stalled_until, server.is_drained));
            let Some((stalled_until, is_drained)) = state else { return };
            if is_drained {
                break driver.stop();
            }
            if now >= stalled_until
                && let Err(error) = driver.sync().and_then(|_| driver.run_maintenance())
                // A full disk may have free space again later.
                && error.kind != ErrorKind::Busy
            {
                break Err(error);
            }
        };
        self.ended(result.map_err(|error| error.to_string()));
    }

    fn ended(&self, result: Result<(), String>) {
        let injected = self.disk().fault_count();
        let mut state = self.lock();
        let is_full = state.is_full;
        if let Some(server) = &mut state.server {
            let exit = match result {
                Ok(()) => ServerExit::Stopped,
                Err(reason) if is_full || injected > server.injected => ServerExit::OfDisk(reason),
                Err(reason) => ServerExit::Unexplained(reason),
            };
            server.server_exit.get_or_insert(exit);
        }
    }

    /// Returns why the host's server ended. Returns `None` if the server is still running or was killed.
    pub(crate) fn end(&self) -> Option<ServerExit> {
        self.server(|server| {
            let panicked =
                server.process.panicked().map(|panic| ServerExit::Unexplained(format!("a panic: {panic}")));
            panicked.or_else(|| server.server_exit.clone())
        })?
    }

    /// Returns true if a server is running.
    pub(crate) fn is_there(&self) -> bool {
        self.lock().server.is_some()
    }

    /// Returns true if the server has opened all its listeners.
    pub(crate) fn is_ready(&self) -> bool {
        self.server(|server| server.is_ready) == Some(true)
    }

    /// Returns true if the server has confirmed its clock, or has corrected it by the clocks of the others.
    pub(crate) fn knows_time(&self) -> bool {
        self.lock().clock.confirmed().is_some()
    }

    /// Returns the server's node.
    pub(crate) fn fabric(&self) -> Option<Arc<Node>> {
        self.server(|server| server.fabric.upgrade())?
    }

    /// Kills the server process. If `with_power` is true, the whole host loses power. Also removes all faults that were
    /// injected into the disk.
    pub(crate) fn kill(&self, with_power: bool) {
        let Some(server) = self.lock().server.take() else { return };
        if with_power {
            self.disk().crash();
            server.process.cut_power();
        } else {
            self.disk().kill_process();
            server.process.kill();
        }
    }

    /// Limits the disk to `free_bytes` more bytes, or removes the limit.
    pub(crate) fn limit(&self, free_bytes: Option<u64>) {
        self.lock().is_full = free_bytes.is_some();
        self.disk()
            .set_capacity(free_bytes.map_or(u64::MAX, |free_bytes| self.disk().used_bytes() + free_bytes));
    }

    /// Asks the server to stop.
    pub(crate) fn stop(&self) {
        self.server(|server| {
            server.is_stopping = true;
            server.stop.notify_one();
        });
    }

    /// Returns true from [`Host::stop`] until the stopped server is removed.
    pub(crate) fn is_stopping(&self) -> bool {
        self.server(|server| server.is_stopping) == Some(true)
    }

    /// Pauses the server, or resumes it.
    pub(crate) fn pause(&self, is_paused: bool) {
        self.server(|server| if is_paused { server.process.pause() } else { server.process.resume() });
    }

    /// Stalls all syncs of the disk for this time.
    pub(crate) fn stall(&self, time: Duration) {
        let until = self.lock().clock.time_since_boot() + time;
        self.server(|server| server.stalled_until = until);
    }

    /// Sets the wall clock to a time that is the same for all hosts, and later than all their jumps.
    pub(crate) fn agree_on_time(&self) {
        self.lock().clock.set_wall_time(EPOCH_US + 86_400_000_000);
    }

    /// Sets the wall clock `error_s` seconds ahead of the right time. The run has lasted for `elapsed`.
    pub(crate) fn set_clock(&self, elapsed: Duration, error_s: i64) {
        let right_us = EPOCH_US + elapsed.as_micros() as u64;
        self.lock().clock.set_wall_time(right_us.saturating_add_signed(error_s * 1_000_000));
    }

    /// Changes the wall clock.
    pub(crate) fn jump(&self, by_us: i64) {
        let state = self.lock();
        state.clock.set_wall_time(state.clock.system_micros().saturating_add_signed(by_us));
    }
}

pub(crate) fn address(number: u64) -> IpAddr {
    [10, 0, (number >> 8) as u8, number as u8].into()
}

/// Creates the certificates that all servers use, as files.
pub fn certificates() -> OperatorFiles {
    let authority = tls::test_certificates::Authority::new("nodes");
    let pair = authority.sign("node", 2099);
    let files = [("ca.pem", authority.pem), ("node.pem", pair.certificate), ("node.key", pair.key)];
    files.map(|(name, text)| (PathBuf::from(name), text.into_bytes())).into()
}

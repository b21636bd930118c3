//! Runs one seed: servers form a cluster and suffer faults while clients use them. After the last fault, the servers
//! must serve clients again.

mod objects;
pub(crate) mod scale;

use std::{
    collections::{BTreeMap, BTreeSet},
    hash::{DefaultHasher, Hash, Hasher},
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicI64, AtomicU64, Ordering},
    },
    time::Duration,
};

use core_types::{GroupId, NodeId};
use runtime::{
    Clock, Entropy,
    simulation::{Network, OperatorFiles},
    sync::Mutex,
};

use crate::{
    client::{Client, ClientHost},
    etcd_checker::{self, EtcdHistory},
    etcd_client::{self, EtcdClient},
    host::{self, Host},
    linearizability::{self, Summary},
    operator::Operator,
    plan::{ClientProtocol, ServerFault, ServerScenario},
    s3_checker::ObjectHistory,
    zookeeper_client::{History, SESSION_MS, ZooKeeperClient},
};

/// Maximum simulated time for running servers to find each other, and to serve clients again after the last fault. An
/// election takes one or two seconds, a connection without an answer is closed after four seconds, and a starting
/// server may wait for a server that is down.
const BOUND: Duration = Duration::from_secs(60);

/// Time after the failure of a link within which all servers must serve clients again.
const LINK_BOUND: Duration = Duration::from_secs(15);

/// Time after the loss of a region within which the other servers must serve clients again.
const REGION_BOUND: Duration = Duration::from_secs(10);

/// Time after which the session and the ephemeral znode of a client that has left must be gone: the session timeout,
/// and some time for an election. The leases of etcd's clients are shorter.
const CLEANUP_TIME: Duration = Duration::from_millis(SESSION_MS as u64 + 10_000);

/// The number in the address of the first client. The servers have lower ones.
const FIRST_CLIENT: u64 = 1_000;

/// Number of clients that watch all keys of etcd during a run.
const WATCHES: usize = 2;

#[derive(Clone, Debug)]
pub struct ServerRunReport {
    /// The first violation that was found.
    pub violation: Option<String>,
    /// Hash of all arrivals in the simulated network, and of the clients' requests and answers.
    pub hash: u64,
    /// Number of TCP segments that arrived in the simulated network.
    pub arrived: u64,
    /// Number of answered requests.
    pub answered: usize,
    /// Number of writes whose outcome remained unknown.
    pub unknown: usize,
    /// Number of sessions that expired too early.
    pub lost: u64,
    /// Number of writes by lock holders to the resource that the lock protects. The first number counts accepted
    /// writes, the second one writes that were rejected because a later holder had written.
    pub guarded: (u64, u64),
    /// Number of faults of each kind.
    pub seen: BTreeMap<ServerFault, u64>,
    pub simulated: Duration,
    /// Log of the run: the faults and other important events, each with its simulated time.
    pub story: Vec<String>,
}

/// Runs a seed. All servers use the same `certificates`.
pub fn run(plan: &ServerScenario, certificates: &OperatorFiles) -> ServerRunReport {
    runtime::simulation::run(async {
        let mut run = ServerSimulation::new(plan, certificates);
        let result = run.run_phases().await;
        if result.is_err() {
            run.describe_nodes().await;
        }
        run.hosts.iter().for_each(|host| host.kill(false));
        let (arrivals, arrived) = run.network.trace();
        let mut hasher = DefaultHasher::new();
        arrivals.hash(&mut hasher);
        format!("{:?} {:?}", run.history.ops.lock(), run.etcd_history.lock()).hash(&mut hasher);
        let Summary { acknowledged, refused, unknown, .. } = result.clone().unwrap_or_default();
        let lost = run.history.lost.load(Ordering::Relaxed);
        let expired_early = (lost > 0).then(|| format!("{lost} sessions expired too early"));
        let violation = run.history.wrong.lock().take();
        ServerRunReport {
            answered: acknowledged + refused,
            unknown,
            lost,
            violation: violation.or(result.err()).or(expired_early),
            guarded: run.history.fenced_resource.counts(),
            hash: hasher.finish(),
            arrived,
            seen: run.seen,
            simulated: run.clock.time_since_boot(),
            story: run.story,
        }
    })
}

/// A run in progress.
pub(crate) struct ServerSimulation {
    pub(crate) plan: ServerScenario,
    pub(crate) network: Network,
    entropy: Entropy,
    clock: Clock,
    pub(crate) hosts: Vec<Host>,
    pub(crate) operator: Operator,
    /// History of the ZooKeeper clients.
    history: History,
    etcd_history: EtcdHistory,
    object_history: Arc<Mutex<ObjectHistory>>,
    /// Number of clients created so far.
    clients: u64,
    /// Time at which the last partition or dead link of the fault phase ends.
    pub(crate) last_heal_at: Duration,
    pub(crate) seen: BTreeMap<ServerFault, u64>,
    story: Vec<String>,
}

impl ServerSimulation {
    fn new(plan: &ServerScenario, certificates: &OperatorFiles) -> ServerSimulation {
        let entropy = Entropy::seeded(plan.seed);
        let network = Network::new(entropy.u64());
        let hosts = 1..=plan.servers;
        let hosts = hosts.map(|number| Host::new(number, plan, &network, &entropy, certificates.clone()));
        ServerSimulation {
            plan: plan.clone(),
            hosts: hosts.collect(),
            operator: Operator::default(),
            network,
            entropy,
            clock: Clock::of_simulation(0),
            history: History::default(),
            etcd_history: EtcdHistory::default(),
            object_history: Arc::default(),
            clients: 0,
            last_heal_at: Duration::ZERO,
            seen: BTreeMap::new(),
            story: Vec::new(),
        }
    }

    pub(crate) fn now(&self) -> Duration {
        self.clock.time_since_boot()
    }

    pub(crate) fn below(&self, bound: u64) -> u64 {
        self.entropy.below(bound)
    }

    pub(crate) fn any_host(&self) -> Host {
        self.hosts[self.below(self.plan.servers) as usize].clone()
    }

    /// Adds a line to the log of the run.
    pub(crate) fn tell(&mut self, text: impl FnOnce() -> String) {
        self.story.push(format!("{:>7} ms  {}", self.now().as_millis(), text()));
    }

    async fn run_phases(&mut self) -> Result<Summary, String> {
        self.start_servers().await?;
        match self.plan.protocol {
            ClientProtocol::ZooKeeper => self.test_zookeeper().await,
            ClientProtocol::Etcd => self.test_etcd().await,
            ClientProtocol::S3 => self.test_s3().await,
            ClientProtocol::Hdfs => self.test_hdfs().await,
        }
    }

    /// Runs ZooKeeper clients, and checks their history.
    async fn test_zookeeper(&mut self) -> Result<Summary, String> {
        let history = self.history.clone();
        let create = |host| ZooKeeperClient::new(host, history.clone());
        let clients = self.run_clients(&create).await?;
        let left: Vec<_> = clients.into_iter().map(ZooKeeperClient::leave).collect();
        runtime::time::sleep(CLEANUP_TIME).await;
        let mut client = create(self.client_host(None));
        for session in left {
            let checked = runtime::time::timeout(BOUND, client.look_for_remains(session)).await;
            checked.ok_or("a client could not read after the faults had ended")?;
        }
        linearizability::check(&history.ops.lock())
    }

    /// Runs etcd clients while others watch all keys, and checks their history.
    async fn test_etcd(&mut self) -> Result<Summary, String> {
        let history = self.etcd_history.clone();
        let create = |host| EtcdClient::new(host, history.clone());
        // The watches end when they have received this revision.
        let last_revision = Arc::new(AtomicI64::new(i64::MAX));
        let watch = |host| runtime::task::spawn(etcd_client::watch(host, last_revision.clone()));
        let mut watches: Vec<_> = (0..WATCHES).map(|_| watch(self.client_host(None))).collect();
        // The clients abandon their leases.
        drop(self.run_clients(&create).await?);
        runtime::time::sleep(CLEANUP_TIME).await;
        let mut client = create(self.client_host(None));
        let revision = runtime::time::timeout(BOUND, client.read_until_answered()).await;
        let revision = revision.ok_or("a client could not read after the faults had ended")?;
        last_revision.store(revision, Ordering::Relaxed);
        // Every server must have the whole history.
        for host in self.hosts.clone() {
            if host.listener(self.plan.protocol).is_some() {
                watches.push(watch(self.client_host(Some(&host))));
            }
        }
        let mut events = Vec::new();
        for watch in watches {
            let received = runtime::time::timeout(BOUND, watch).await;
            let received =
                received.ok_or("a watch has not received all events after the faults had ended")?;
            events.push(received.map_err(|error| format!("a watch failed: {error}"))?);
        }
        etcd_checker::check(&history.lock(), &events)
    }

    /// Lets clients use the servers while faults happen, and until the servers have recovered. Returns the clients.
    async fn run_clients<C: Client>(&mut self, create: &impl Fn(ClientHost) -> C) -> Result<Vec<C>, String> {
        let stop = Arc::new(AtomicBool::new(false));
        let clients: Vec<_> = (0..self.plan.clients)
            .map(|_| {
                let (host, stop, think_ms) = (self.client_host(None), stop.clone(), self.plan.think_ms);
                let mut client = create(host.clone());
                runtime::task::spawn(async move {
                    while !stop.load(Ordering::Relaxed) {
                        client.step().await;
                        host.think(think_ms).await;
                    }
                    client
                })
            })
            .collect();
        self.storm().await?;

        self.tell(|| "all faults have ended".to_owned());
        if self.plan.protocol.has_objects() && self.plan.faults.contains(&ServerFault::ClockJump) {
            // Chunks that were released while a clock was ahead stay until that time.
            self.hosts.iter().for_each(Host::agree_on_time);
        } else if !self.plan.regions.is_empty() {
            // With a wrong clock, the status promises nothing.
            self.hosts.iter().for_each(|host| host.set_clock(self.now(), 0));
        }
        self.relent(None);
        // A server that is stopping may serve clients for seconds. Later, nobody would start it again.
        let ended = self.now();
        while self.hosts.iter().any(Host::is_stopping) {
            self.wait(ended, || "a server has not stopped".to_owned()).await?;
        }
        self.relent(None);
        self.wait_for_membership().await?;
        // A quorum must be able to serve without the third server.
        let absent = self.any_host();
        self.tell(|| format!("server {} is taken away", absent.number()));
        self.relent(Some(&absent));
        let lost_at = self.now();
        self.check_service(create).await?;
        if !self.plan.regions.is_empty() && self.now() > lost_at + REGION_BOUND {
            return Err(format!(
                "the servers serve only {:?} after the loss of a region",
                self.now() - lost_at
            ));
        }
        self.tell(|| "all servers are present".to_owned());
        self.relent(None);
        self.check_service(create).await?;
        if self.plan.faults.contains(&ServerFault::DeadLink) {
            self.check_dead_link(create).await?;
        }
        stop.store(true, Ordering::Relaxed);
        let mut stopped = Vec::new();
        for client in clients {
            let ended = runtime::time::timeout(2 * BOUND, client)
                .await
                .ok_or("a client got no answer after the faults had ended")?;
            stopped.push(ended.map_err(|error| format!("a client failed: {error}"))?);
        }
        Ok(stopped)
    }

    /// Creates the host of a client that uses `server`, or all servers.
    fn client_host(&mut self, server: Option<&Host>) -> ClientHost {
        self.clients += 1;
        let hosts = server.map_or(&*self.hosts, std::slice::from_ref);
        let servers = hosts.iter().filter_map(|host| host.listener(self.plan.protocol)).collect();
        ClientHost {
            number: self.clients,
            process: self.network.boot(host::address(FIRST_CLIENT + self.clients), OperatorFiles::new()),
            servers,
            entropy: Entropy::seeded(self.entropy.u64()),
            clock: self.clock.clone(),
        }
    }

    /// Starts the servers one after the other.
    async fn start_servers(&mut self) -> Result<(), String> {
        let started = self.now();
        for host in self.hosts.clone() {
            host.boot();
            if self.plan.is_last_late && host.number() == self.plan.servers {
                return Ok(());
            }
            while !host.is_ready() {
                self.wait(started, || format!("server {} is not ready", host.number())).await?;
            }
        }
        self.wait_for_membership().await
    }

    /// Waits until every server knows that all servers are members of every group, and that no group still depends on
    /// former members. Until then, the loss of a server could block a group, because a replica counts votes according
    /// to the members that it has applied. With regions, trusts the status instead.
    async fn wait_for_membership(&mut self) -> Result<(), String> {
        let started = self.now();
        while let Some(obstacle) = self.obstacle_to_loss().await {
            self.wait(started, || obstacle).await?;
        }
        self.tell(|| "all servers are members of all groups".to_owned());
        Ok(())
    }

    /// Says why no server may be lost yet. With regions, asks for `holdfast status` at a random server.
    async fn obstacle_to_loss(&self) -> Option<String> {
        // Two servers whose clocks disagree can learn the time only from the third (`docs/fault-model.md`).
        if self.plan.faults.contains(&ServerFault::WrongClock) && !self.hosts.iter().all(Host::knows_time) {
            return Some("a server does not know the time".to_owned());
        }
        if self.plan.regions.is_empty() {
            return (!self.has_all_members().await)
                .then(|| "not all servers are members of all groups".to_owned());
        }
        let health = self.health().await;
        let survival = health.as_ref().and_then(|health| health.survival.as_ref());
        let is_promised = survival.is_some_and(|survival| survival.summary.contains("any region"));
        (!is_promised).then(|| format!("the status promises no region: {health:?}"))
    }

    /// Asks a random server for `holdfast status`.
    async fn health(&self) -> Option<node::Health> {
        let (sender, health) = tokio::sync::oneshot::channel();
        self.any_host().ask_for_health(|answer| drop(sender.send(answer)));
        runtime::time::timeout(BOUND / 20, health).await?.ok()
    }

    async fn has_all_members(&self) -> bool {
        let running = self.hosts.iter().filter_map(|host| Some(host.fabric()?.identity().node)).collect();
        for host in &self.hosts {
            let Some(node) = host.fabric() else { return false };
            let Ok(status) = node.status().await else { return false };
            // A volume that was created while the cluster had two servers begins with one replica.
            let cluster = node.store().catalog.cluster();
            let is_settled = |set: &api::ReplicaSet| set.replicas.len() == 3 && !set.is_moving();
            let has_voters = |it: &node::ReplicaStatus| {
                it.members.voters.len() == 3
                    && it.members.voters.is_subset(&running)
                    && it.outgoing_voters.is_empty()
            };
            if !(Self::lists_all_members(&status, &running)
                && cluster.ranges.iter().chain(cluster.volumes.iter()).all(is_settled)
                && status.ranges.iter().all(has_voters))
            {
                return false;
            }
        }
        true
    }

    fn lists_all_members(node_status: &node::NodeStatus, running: &BTreeSet<NodeId>) -> bool {
        let is_complete = |id| {
            let group = node_status.groups.iter().find(|group| group.group == GroupId(id));
            group.is_some_and(|group| {
                let (voters, learners) = (&group.members.voters, &group.members.learners);
                voters | learners == *running
                    && voters.len() >= 3
                    && voters.len() % 2 == 1
                    && group.outgoing_voters.is_empty()
            })
        };
        [0, 1, 2, api::OBJECTS_GROUP.0].into_iter().all(is_complete)
    }

    /// Waits until a client has written and read on every running server.
    async fn check_service<C: Client>(&mut self, create: &impl Fn(ClientHost) -> C) -> Result<(), String> {
        let started = self.now();
        let served = Arc::new(AtomicU64::new(0));
        let serves = |host: &&Host| host.is_there() && host.listener(self.plan.protocol).is_some();
        let running: Vec<Host> = self.hosts.iter().filter(serves).cloned().collect();
        for host in &running {
            let (mut client, served) = (create(self.client_host(Some(host))), served.clone());
            runtime::task::spawn(async move {
                client.look_at_everything().await;
                served.fetch_add(1, Ordering::Relaxed);
            });
        }
        while served.load(Ordering::Relaxed) < running.len() as u64 {
            let what =
                || format!("only {} of {} servers serve", served.load(Ordering::Relaxed), running.len());
            self.wait(started, what).await?;
        }
        let duration = self.now() - started;
        self.tell(|| format!("{} servers serve clients after {duration:?}", running.len()));
        Ok(())
    }

    /// Cuts one link, and checks that all servers soon serve clients and know of the relay.
    async fn check_dead_link<C: Client>(&mut self, create: &impl Fn(ClientHost) -> C) -> Result<(), String> {
        let started = self.now();
        while self.now() <= self.last_heal_at || self.has_relay().await {
            self.wait(started, || "a server still relays for a link that works".to_owned()).await?;
        }
        self.cut_link();
        let cut_at = self.now();
        while !self.has_relay().await {
            self.wait(cut_at, || "no server relays for the dead link".to_owned()).await?;
        }
        self.check_service(create).await?;
        let duration = self.now() - cut_at;
        self.network.heal();
        if duration > LINK_BOUND {
            return Err(format!("the servers serve only {duration:?} after a link has failed"));
        }
        Ok(())
    }

    async fn has_relay(&self) -> bool {
        for node in self.hosts.iter().filter_map(Host::fabric) {
            if node.status().await.is_ok_and(|status| !status.relays.is_empty()) {
                return true;
            }
        }
        false
    }

    /// Adds each server's view of its groups to the log of the run, which helps to find the cause of a violation.
    async fn describe_nodes(&mut self) {
        for host in self.hosts.clone() {
            let Some(node) = host.fabric() else { continue };
            let status = runtime::time::timeout(Duration::from_secs(1), node.status()).await;
            self.tell(|| format!("status of server {}: {status:?}", host.number()));
        }
    }

    /// Waits 50 ms before the caller checks a condition again. Fails with the message `what` if [`BOUND`] has passed
    /// since `started`.
    async fn wait(&mut self, started: Duration, what: impl FnOnce() -> String) -> Result<(), String> {
        self.tend()?;
        if self.now() > started + BOUND {
            return Err(format!("{} after {} s", what(), BOUND.as_secs()));
        }
        runtime::time::sleep(Duration::from_millis(50)).await;
        Ok(())
    }
}

//! Derives a run's scenario from its seed: the faults, the limits, and the speed of disks and network.
//!
//! Each seed uses a random subset of the faults, as in the simulator of nodes ([`simulator::Scenario`]). The limits are
//! those of the simulator of nodes, too. In most seeds with ZooKeeper clients, WAL segments have 4 KB, and a replica
//! that is more than ten entries behind gets a snapshot. The limits of seeds with etcd clients are higher, because the
//! history of etcd's keys grows all the time.

use std::{collections::BTreeSet, fmt, time::Duration};

use etcd::InjectedEtcdBug;
use node::InjectedObjectBug;
use runtime::Entropy;
use simulator::{Bug, LimitProfile};
use zookeeper::InjectedSessionBug;

/// Number of entries that a leader of a run with etcd or S3 clients keeps for replicas that lag behind.
const RETAINED_ENTRIES: usize = 200;
/// Size of the ranges of objects in most runs with faults, in bytes. The index then has about five.
const SMALL_RANGE_BYTES: u64 = 4 << 10;
/// Size of the ranges of objects in a run at scale, in bytes. Its few objects then split like 128 times as many.
const SCALE_RANGE_BYTES: u64 = 4 << 20;
/// Time for which the chunks of a replaced object stay.
pub(crate) const RELEASE_DELAY: Duration = Duration::from_secs(2);

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum ServerFault {
    Kill,
    PowerCut,
    PowerCutAtWrite,
    AllAtOnce,
    Stop,
    Pause,
    SyncStall,
    SyncFail,
    DiskFull,
    Isolate,
    OneWay,
    Reset,
    Slow,
    ClockJump,
    LostDisk,
    DeadLink,
    WrongClock,
}

impl ServerFault {
    pub const ALL: [ServerFault; 17] = [
        ServerFault::Kill,
        ServerFault::PowerCut,
        ServerFault::PowerCutAtWrite,
        ServerFault::AllAtOnce,
        ServerFault::Stop,
        ServerFault::Pause,
        ServerFault::SyncStall,
        ServerFault::SyncFail,
        ServerFault::DiskFull,
        ServerFault::Isolate,
        ServerFault::OneWay,
        ServerFault::Reset,
        ServerFault::Slow,
        ServerFault::ClockJump,
        ServerFault::LostDisk,
        ServerFault::DeadLink,
        ServerFault::WrongClock,
    ];
}

impl fmt::Display for ServerFault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ServerFault::Kill => "kill of a server",
            ServerFault::PowerCut => "power cut",
            ServerFault::PowerCutAtWrite => "power cut at a later write or sync",
            ServerFault::AllAtOnce => "power cut of all machines at once",
            ServerFault::Stop => "clean stop",
            ServerFault::Pause => "paused server",
            ServerFault::SyncStall => "sync that takes seconds",
            ServerFault::SyncFail => "sync that fails",
            ServerFault::DiskFull => "full disk",
            ServerFault::Isolate => "server cut off from all others",
            ServerFault::OneWay => "server that no other server hears",
            ServerFault::Reset => "broken connections",
            ServerFault::Slow => "slow network",
            ServerFault::ClockJump => "wall clock that jumps",
            ServerFault::LostDisk => "disk that is lost when the cluster is healthy",
            ServerFault::DeadLink => "link between two servers that fails",
            ServerFault::WrongClock => "one wall clock that is wrong by seconds or years",
        })
    }
}

/// A protocol that the clients of a run speak.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum ClientProtocol {
    ZooKeeper,
    Etcd,
    S3,
    Hdfs,
}

impl ClientProtocol {
    pub(crate) fn has_objects(self) -> bool {
        matches!(self, ClientProtocol::S3 | ClientProtocol::Hdfs)
    }
}

/// A bug in the server of a client protocol that can only appear with several nodes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ProtocolBug {
    /// A bug in the handling of ZooKeeper sessions.
    ZooKeeper(InjectedSessionBug),
    /// A bug in etcd's reads, watches or leases.
    Etcd(InjectedEtcdBug),
    /// A bug in the storage of objects.
    Objects(InjectedObjectBug),
}

impl ProtocolBug {
    pub const ALL: [ProtocolBug; 16] = [
        ProtocolBug::ZooKeeper(InjectedSessionBug::ExpireMoved),
        ProtocolBug::ZooKeeper(InjectedSessionBug::StateWithoutSessions),
        ProtocolBug::ZooKeeper(InjectedSessionBug::ForgetMissedEvents),
        ProtocolBug::ZooKeeper(InjectedSessionBug::LeaveEphemerals),
        ProtocolBug::ZooKeeper(InjectedSessionBug::OldStateOnReturn),
        ProtocolBug::Etcd(InjectedEtcdBug::SkipRevision),
        ProtocolBug::Etcd(InjectedEtcdBug::KeepDeadlines),
        ProtocolBug::Etcd(InjectedEtcdBug::ReadLocally),
        ProtocolBug::Objects(InjectedObjectBug::ReusedChunkId),
        ProtocolBug::Objects(InjectedObjectBug::SingleCopy),
        ProtocolBug::Objects(InjectedObjectBug::EarlyGarbage),
        ProtocolBug::Objects(InjectedObjectBug::UncheckedBlocks),
        ProtocolBug::Objects(InjectedObjectBug::StaleIndex),
        ProtocolBug::Objects(InjectedObjectBug::UncheckedFlush),
        ProtocolBug::Objects(InjectedObjectBug::TwoSnapshots),
        ProtocolBug::Objects(InjectedObjectBug::UnreachableIsEmpty),
    ];
}

impl fmt::Display for ProtocolBug {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            ProtocolBug::ZooKeeper(bug) => match bug {
                InjectedSessionBug::ExpireMoved => {
                    "a session expires after its client has moved to another node"
                }
                InjectedSessionBug::StateWithoutSessions => "a restored state lacks its sessions",
                InjectedSessionBug::ForgetMissedEvents => {
                    "a client that reconnects does not receive the events that it missed"
                }
                InjectedSessionBug::LeaveEphemerals => {
                    "an ephemeral znode remains after its session has ended"
                }
                InjectedSessionBug::OldStateOnReturn => {
                    "a client that reconnects sees an older state than before"
                }
            },
            ProtocolBug::Etcd(bug) => match bug {
                InjectedEtcdBug::SkipRevision => "a watch that reads the history misses a revision",
                InjectedEtcdBug::KeepDeadlines => "a new leader does not extend the leases",
                InjectedEtcdBug::ReadLocally => "a node answers reads without asking the leader",
            },
            ProtocolBug::Objects(bug) => match bug {
                InjectedObjectBug::ReusedChunkId => "the id of a chunk is used again",
                InjectedObjectBug::SingleCopy => "an upload is acknowledged with one copy",
                InjectedObjectBug::EarlyGarbage => "a node removes the chunks of a running upload",
                InjectedObjectBug::UncheckedBlocks => "a node sends blocks without checking them",
                InjectedObjectBug::StaleIndex => "a node reads objects without asking the leader",
                InjectedObjectBug::TwoSnapshots => "a node removes a chunk on reads from two snapshots",
                InjectedObjectBug::UnreachableIsEmpty => "a range that cannot be reached reads as empty",
                InjectedObjectBug::UncheckedFlush => {
                    "a flush of a file is acknowledged although its commit has failed"
                }
            },
        })
    }
}

/// Everything that a seed determines before a run starts.
#[derive(Clone, Debug)]
pub struct ServerScenario {
    /// Seed of the run, from which the scenario was derived.
    pub seed: u64,
    /// Kinds of faults that can happen.
    pub faults: BTreeSet<ServerFault>,
    pub(crate) servers: u64,
    /// Region of each server, in the order of their joining. Empty if all have the same region.
    pub(crate) regions: Vec<char>,
    /// True if the last server joins the cluster while faults are already happening.
    pub(crate) is_last_late: bool,
    /// A server without listeners for clients, if there is one. It may lead the Raft groups all the same.
    pub(crate) closed_server: Option<u64>,
    pub(crate) protocol: ClientProtocol,
    pub(crate) clients: u64,
    /// Maximum time between two requests of a client, in milliseconds.
    pub(crate) think_ms: u64,
    /// Maximum duration of a disk sync, in milliseconds.
    pub(crate) sync_ms: u64,
    /// Maximum delay of data on the network without faults, in milliseconds.
    pub(crate) delay_ms: u64,
    /// Duration of the fault phase, in milliseconds.
    pub(crate) storm_ms: u64,
    /// Mean time between two faults, in milliseconds.
    pub(crate) calm_ms: u64,
    /// See [`ServerScenario::ignore_groups`].
    pub(crate) ignores_groups: bool,
    /// Size beyond which a range of the index of objects is split, in bytes.
    range_bytes: u64,
    /// See [`ServerScenario::at_scale`].
    pub(crate) is_at_scale: bool,
    /// A bug that is injected into all nodes.
    pub bug: Option<Bug>,
    /// A bug that is injected into the client protocols of all servers.
    protocol_bug: Option<ProtocolBug>,
}

impl ServerScenario {
    pub fn of(seed: u64) -> ServerScenario {
        let entropy = Entropy::seeded(seed ^ 0x7365_7276_6572_7321);
        let pick = |choices: &[u64]| choices[entropy.below(choices.len() as u64) as usize];
        let share = 1 + entropy.below(8);
        let servers = 3;
        let mut scenario = ServerScenario {
            seed,
            faults: ServerFault::ALL
                .into_iter()
                .filter(|fault| *fault < ServerFault::LostDisk && entropy.below(10) < share)
                .collect(),
            servers,
            regions: Vec::new(),
            is_last_late: entropy.below(3) == 0,
            closed_server: None,
            protocol: if seed.is_multiple_of(2) { ClientProtocol::ZooKeeper } else { ClientProtocol::Etcd },
            clients: pick(&[2, 4, 6]),
            think_ms: pick(&[10, 50, 200]),
            sync_ms: pick(&[1, 4, 20]),
            delay_ms: pick(&[1, 3, 20]),
            storm_ms: pick(&[10_000, 20_000]),
            calm_ms: pick(&[500, 2_000]),
            ignores_groups: false,
            range_bytes: u64::MAX,
            is_at_scale: false,
            bug: None,
            protocol_bug: None,
        };
        scenario.closed_server = (entropy.below(3) == 0).then(|| 1 + entropy.below(servers));
        // A server with a wrong clock may not join.
        if !scenario.faults.contains(&ServerFault::ClockJump) && entropy.below(5) < 3 {
            scenario.faults.insert(ServerFault::LostDisk);
        }
        if entropy.below(2) == 0 {
            scenario.faults.insert(ServerFault::DeadLink);
        }
        // The other two clocks are then a majority, which corrects the wrong one.
        if !scenario.is_last_late && entropy.below(2) == 0 && scenario.faults.remove(&ServerFault::ClockJump)
        {
            scenario.faults.insert(ServerFault::WrongClock);
        }
        scenario
    }

    /// Makes the clients use S3, which no seed does by itself.
    pub fn use_objects(&mut self) {
        self.protocol = ClientProtocol::S3;
        // Simulated uploads take much longer than other requests.
        self.think_ms = self.think_ms.max(50);
        // With a fourth server, volumes move when it joins, and servers read chunks that they do not have.
        self.servers += u64::from(self.seed % 4 == 3);
        // With seven servers, the first range keeps only the metadata, and each server lacks most other ranges.
        self.servers += 4 * u64::from(self.seed % 8 == 6);
        if !self.seed.is_multiple_of(4) {
            self.range_bytes = SMALL_RANGE_BYTES;
        }
    }

    /// Returns a scenario without faults, in which this many servers with the usual limits serve S3 and PostgreSQL.
    pub fn at_scale(servers: u64) -> ServerScenario {
        ServerScenario {
            servers,
            faults: BTreeSet::new(),
            is_last_late: false,
            closed_server: None,
            protocol: ClientProtocol::S3,
            sync_ms: 2,
            range_bytes: SCALE_RANGE_BYTES,
            is_at_scale: true,
            ..ServerScenario::of(0)
        }
    }

    /// Works like [`ServerScenario::use_objects`], for clients of HDFS.
    pub fn use_files(&mut self) {
        self.use_objects();
        self.protocol = ClientProtocol::Hdfs;
    }

    /// Puts five servers into three regions, in a random order. Every third seed has clients of S3.
    pub fn use_regions(&mut self) {
        if self.seed % 3 == 2 {
            self.use_objects();
        }
        let entropy = Entropy::seeded(self.seed);
        let mut left = Vec::from_iter(["aabbc", "aaabc"][entropy.below(2) as usize].chars());
        self.servers = left.len() as u64;
        self.regions =
            (1..=self.servers).rev().map(|count| left.swap_remove(entropy.below(count) as usize)).collect();
    }

    /// Returns the region of the server with this number, if the servers have regions.
    pub(crate) fn region_of(&self, server: u64) -> Option<char> {
        self.regions.get(server as usize - 1).copied()
    }

    /// Lets the operator take disks away as if `holdfast status` said nothing about Raft groups.
    pub fn ignore_groups(&mut self) {
        self.faults = [ServerFault::LostDisk].into();
        self.ignores_groups = true;
    }

    /// Injects a bug into all servers. The clients use the protocol that has the bug.
    pub fn inject(&mut self, bug: ProtocolBug) {
        self.protocol = match bug {
            ProtocolBug::ZooKeeper(_) => ClientProtocol::ZooKeeper,
            ProtocolBug::Etcd(_) => ClientProtocol::Etcd,
            ProtocolBug::Objects(InjectedObjectBug::UncheckedFlush) => ClientProtocol::Hdfs,
            ProtocolBug::Objects(_) => ClientProtocol::S3,
        };
        self.protocol_bug = Some(bug);
        // These bugs need no lost disk or dead link, and clients do less meanwhile.
        self.faults.retain(|fault| ![ServerFault::LostDisk, ServerFault::DeadLink].contains(fault));
        if bug == ProtocolBug::ZooKeeper(InjectedSessionBug::ForgetMissedEvents) {
            // A client must reconnect often with its session, while others change the znodes that it watches.
            self.faults = [ServerFault::Kill, ServerFault::Stop].into();
            (self.clients, self.think_ms, self.calm_ms) = (6, 50, 500);
        }
        if bug == ProtocolBug::Objects(InjectedObjectBug::UnreachableIsEmpty) {
            self.faults = [ServerFault::Kill, ServerFault::Isolate].into();
            self.servers = 4;
            self.range_bytes = SMALL_RANGE_BYTES;
        }
        if let ProtocolBug::Objects(InjectedObjectBug::EarlyGarbage | InjectedObjectBug::TwoSnapshots) = bug {
            // Each restart begins a sweep, which must meet an upload between its last block and its commit.
            self.faults = [ServerFault::Kill, ServerFault::Stop].into();
            (self.clients, self.think_ms, self.sync_ms, self.delay_ms) = (6, 10, 20, 20);
        }
        if bug == ProtocolBug::ZooKeeper(InjectedSessionBug::ExpireMoved) {
            // The sessions must outlive their timeout under one leader, because a new leader renews them.
            self.faults.clear();
            (self.clients, self.think_ms, self.storm_ms) = (6, 200, 30_000);
        }
    }

    /// Applies the scenario's size limits and injected bugs to the settings of a server.
    pub(crate) fn tune(
        &self,
        node: &mut node::Settings,
        zookeeper: &mut zookeeper::Settings,
        etcd: &mut etcd::Settings,
    ) {
        node.objects.get_or_insert_default().range_bytes = self.range_bytes;
        if self.is_at_scale {
            return;
        }
        let mut scenario = simulator::Scenario::of(self.seed, self.servers);
        if self.protocol != ClientProtocol::ZooKeeper {
            scenario.limits = LimitProfile::Small;
        }
        let node::Settings { mut groups, catch_up_bytes, mut log, log_retained_bytes, tree, .. } =
            scenario.settings();
        if self.protocol != ClientProtocol::ZooKeeper {
            groups.retained_entries = RETAINED_ENTRIES;
        }
        if self.protocol.has_objects() {
            // One entry releases the chunks of many objects.
            (log.max_record_bytes, log.segment_bytes, log.queue_bytes) = (64 << 10, 256 << 10, 256 << 10);
        }
        let injected_bug = self.bug.and_then(Bug::as_injected_bug);
        *node = node::Settings {
            groups,
            catch_up_bytes,
            log,
            log_retained_bytes,
            tree,
            injected_bug,
            ..node.clone()
        };
        let objects = node.objects.get_or_insert_default();
        objects.release_delay = RELEASE_DELAY;
        match self.protocol_bug {
            Some(ProtocolBug::ZooKeeper(bug)) => zookeeper.injected_bug = Some(bug),
            Some(ProtocolBug::Etcd(bug)) => etcd.injected_bug = Some(bug),
            Some(ProtocolBug::Objects(bug)) => objects.injected_bug = Some(bug),
            None => {}
        }
    }
}

impl fmt::Display for ServerScenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let ServerScenario { seed, servers, protocol, clients, storm_ms, .. } = self;
        let late = if self.is_last_late { ", the last of which joins late" } else { "" };
        let closed = self.closed_server.map(|number| format!(", server {number} without clients"));
        let closed = closed.unwrap_or_default();
        let regions = if self.regions.is_empty() { "" } else { " in the regions " }.to_owned()
            + &String::from_iter(&self.regions);
        write!(
            f,
            "seed {seed}: {servers} servers{regions}{late}{closed}, {clients} {protocol:?} clients, {} s of faults:",
            storm_ms / 1_000
        )?;
        let mut faults = self.faults.iter().enumerate();
        faults.try_for_each(|(nth, fault)| write!(f, "{} {fault}", if nth == 0 { "" } else { "," }))
    }
}

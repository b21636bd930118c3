//! Derives a run's scenario from its seed: the number of nodes, the faults, and the limits.
//!
//! Each seed uses a random *subset* of the faults (swarm testing: Groce et al., ISSTA 2012). With all faults at once, a
//! run would make little progress, and some bugs appear only in the absence of another fault. Most seeds have very low
//! limits, so that segments fill up, SSTs are written and the WAL is truncated within seconds.

mod sql_scenario;

use std::{collections::BTreeSet, fmt, time::Duration};

use lsm::tree::TreeSettings;
use node::{AdvertisedAddresses, ManualNode, Settings};
use runtime::{Entropy, MasterKey};

pub use sql_scenario::{SqlActivity, SqlScenario};

/// Interval at which the owners compare their rows. It is longer than the time within which they must become equal. So
/// they depend on hints, and on the comparisons that follow sooner: after the start of a node, and ten seconds after a
/// comparison from which an owner was absent.
const REPAIR_INTERVAL: Duration = Duration::from_secs(480);
/// Maximum age of rows from other nodes, and time between two comparisons, in runs that purge. Together with
/// [`GC_GRACE_SECONDS`], they let a deletion be purged a few seconds after it was accepted.
const PURGE_INTERVAL: Duration = Duration::from_secs(1);
/// Minimum time between two steps of a change of the owners, in runs whose rows move.
const RING_STEP_PAUSE: Duration = Duration::from_millis(200);
/// Duration of the fault phase in runs whose rows move, in microseconds.
pub(crate) const MOVING_STORM_US: u64 = 30_000_000;
/// Time between two rounds of erasure, so that several of them meet faults.
const ERASURE_INTERVAL: Duration = Duration::from_secs(3);
/// Sizes of the catch-up pool, of which the seed chooses one. Most are so small that followers often need snapshots.
const CATCH_UP_BYTES: [usize; 4] = [2_000, 2_000, 4_000, 20_000];
/// Option `gc_grace_seconds` of the tables, in runs that purge.
pub(crate) const GC_GRACE_SECONDS: u32 = 1;

macro_rules! faults {
    ($($name:ident = $text:literal),+ $(,)?) => {
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
        pub enum FaultKind {
            $(#[doc = $text] $name,)+
        }

        impl FaultKind {
            pub const ALL: &[FaultKind] = &[$(FaultKind::$name,)+];
        }

        impl fmt::Display for FaultKind {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(match self { $(FaultKind::$name => $text,)+ })
            }
        }
    };
}

faults! {
    Kill = "kill of a process",
    PowerCut = "power cut",
    PowerCutAtChange = "power cut at a later write or sync",
    PowerCutInStart = "power cut during a start",
    KillAfterVote = "kill of a process just after it voted",
    AllAtOnce = "power cut of all nodes at once",
    Pause = "pause of a process",
    Suspend = "suspended machine",
    FsyncStall = "fsync that takes seconds",
    FsyncFail = "fsync that fails",
    DiskFull = "full disk",
    Partition = "partition",
    OneWay = "partition in one direction",
    Flapping = "partition that comes and goes",
    Bridge = "partition between two nodes that both reach all others",
    Isolate = "node cut off from all others",
    Rival = "election by a node that does not hear the leader",
    Slow = "slow network",
    Loss = "lost messages",
    Duplicate = "duplicated messages",
    Reorder = "reordered messages",
    Members = "membership changes",
    Transfer = "leadership transfers",
    DiskLost = "lost disk",
    DiskSetBack = "disk that is restored to an older state",
    BitRot = "flipped bits or lost files on a disk",
    ClockJump = "wall clock that jumps",
    ClockDrift = "clocks that drift",
    Lag = "link that delays its messages for some heartbeats",
    SlowDisk = "disk whose fsyncs all take long",
}

impl FaultKind {
    /// Returns true if the fault requires more than one node.
    fn is_between_nodes(self) -> bool {
        use FaultKind::{
            BitRot, Bridge, DiskLost, DiskSetBack, Duplicate, Flapping, Isolate, KillAfterVote, Lag, Loss,
            Members, OneWay, Partition, Reorder, Rival, Slow, Transfer,
        };
        matches!(
            self,
            BitRot
                | Bridge
                | DiskLost
                | DiskSetBack
                | Duplicate
                | Flapping
                | Isolate
                | KillAfterVote
                | Lag
                | Loss
                | Members
                | OneWay
                | Partition
                | Reorder
                | Rival
                | Slow
                | Transfer
        )
    }

    /// Returns true if the fault damages a disk. The host may then get a new node with another id, so the members of
    /// the Raft group can change.
    pub fn corrupts_disks(self) -> bool {
        matches!(self, FaultKind::DiskLost | FaultKind::DiskSetBack | FaultKind::BitRot)
    }

    /// Returns true if the fault lasts for the whole fault phase, rather than happening at certain times.
    pub fn is_continuous(self) -> bool {
        use FaultKind::{ClockDrift, Duplicate, Loss, Reorder, Slow};
        matches!(self, ClockDrift | Duplicate | Loss | Reorder | Slow)
    }
}

/// Size limits in the nodes' settings. Both profiles are far below the defaults, so that short runs reach the limits.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LimitProfile {
    /// WAL segments of 4 KB, memtables and SSTs of a few hundred bytes, and a snapshot for each replica that is more
    /// than ten entries behind.
    Tiny,
    /// WAL segments of 64 KB and memtables of 16 KB.
    Small,
}

/// Kind of data that the clients of a run use.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Workload {
    /// Registers of a Raft state machine.
    Registers,
    /// Rows of tables.
    Rows,
    /// Some clients use registers, and the others rows.
    Both,
    /// Partitions of a topic.
    Topic,
    /// Transactions of the crate `kv`. Only [`Scenario::with_transactions`] chooses them.
    Transactions,
    /// Transactions that also add records to a topic. Only [`Scenario::with_outbox`] chooses them.
    Outbox,
    /// Kafka's transactions on a topic. Only [`Scenario::with_brokers`] chooses them.
    Kafka,
    /// Sessions of SQL. Only [`Scenario::with_sql`] chooses them.
    Sql,
}

impl Workload {
    /// Returns true if some clients use registers.
    pub fn has_registers(self) -> bool {
        matches!(self, Workload::Registers | Workload::Both)
    }

    /// Returns true if some clients use rows.
    pub fn has_rows(self) -> bool {
        matches!(self, Workload::Rows | Workload::Both)
    }

    /// Returns true if the cluster has a topic. Runs with SQL need only its operator, who also admits nodes and moves ranges.
    pub fn has_topics(self) -> bool {
        matches!(self, Workload::Topic | Workload::Kafka | Workload::Outbox | Workload::Sql)
    }

    /// Returns true if the clients run transactions.
    pub fn has_transactions(self) -> bool {
        matches!(self, Workload::Transactions | Workload::Outbox)
    }

    /// Returns true if the nodes serve the protocol of Kafka.
    pub fn has_brokers(self) -> bool {
        self == Workload::Kafka
    }

    /// Returns true if the clients use SQL.
    pub fn has_sql(self) -> bool {
        self == Workload::Sql
    }

    /// Returns true if async tasks use a state machine of the product, which replaces the registers.
    pub fn has_tasks(self) -> bool {
        self.has_transactions() || self.has_brokers() || self.has_sql()
    }

    /// Returns true if the nodes are registered in the catalog.
    pub fn uses_catalog(self) -> bool {
        self.has_rows() || self.has_topics()
    }
}

/// Everything that a seed determines before a run starts.
#[derive(Clone, Debug)]
pub struct Scenario {
    /// Seed of the run, from which the scenario was derived.
    pub seed: u64,
    pub nodes: u64,
    /// Kinds of faults that can happen.
    pub faults: BTreeSet<FaultKind>,
    /// Size limits in the nodes' settings.
    pub limits: LimitProfile,
    /// Kind of data that the clients use.
    pub workload: Workload,
    /// Number of owners of each row, at most the number of nodes.
    pub owners: u64,
    /// Replication factor of the topic. With `None`, it grows and shrinks with the cluster.
    pub replication_factor: Option<usize>,
    /// Number of nodes that can own rows when the faults begin. If it is lower than the number of all nodes, the others
    /// join during the faults. Then nodes also leave and are replaced, so that rows move all the time.
    pub first_members: u64,
    /// True if the nodes outside the core are shut down after the fault phase, and started again later. After such a
    /// start, the owners of the node's rows compare them. Runs that must do without this comparison set this to false.
    pub takes_nodes_away: bool,
    /// True if deletions are purged within seconds. All nodes then own all rows.
    pub purges: bool,
    /// True if the nodes make restore points during the faults, one of which is restored.
    pub makes_points: bool,
    /// True if the nodes encrypt their files.
    pub is_encrypted: bool,
    /// True if the nodes sweep their trees and run rounds of erasure.
    pub erases: bool,
    /// True if wall clocks jump by up to years, if they jump at all: see [`Scenario::has_far_jumps`].
    pub jumps_far: bool,
    /// Number of clients that use registers. Each performs one operation at a time. About half as many use rows.
    pub clients: u32,
    /// Number of registers that the clients read and write.
    pub registers: u8,
    /// Maximum time between two operations of a client, in microseconds.
    pub think_us: u64,
    /// Time after which a client stops waiting for an answer, in microseconds.
    pub patience_us: u64,
    /// Duration of the fault phase, in microseconds.
    pub storm_us: u64,
    /// Mean time between two faults, in microseconds.
    pub calm_us: u64,
    /// Maximum delay of a message without network faults, in microseconds.
    pub delay_us: u64,
    /// Maximum duration of an fsync that does not stall, in microseconds.
    pub fsync_us: u64,
    /// Time for which a follower votes for nobody but the leader after each heartbeat, in milliseconds.
    pub support_ms: u64,
    /// True if leaders use leases. Otherwise, a machine may be paused together with its clock.
    pub has_leases: bool,
    /// Time for which the history of transactions is kept, in milliseconds.
    pub history_ms: u64,
    /// Number of changes in the conflict window of transactions.
    pub window_changes: usize,
    /// Number of changed keys beyond which a commit is large, if there are `splits`.
    pub part_keys: usize,
    /// True if a group outside the ranges decides some transactions, as etcd does. It needs `splits`.
    pub has_deciding_group: bool,
    /// True if some transactions rely on a row lock, and the store has a fence for lost locks.
    pub draws_tickets: bool,
    /// The keys at which clients ask for splits, ascending.
    pub splits: Vec<Vec<u8>>,
    /// Maximum time that a client waits before it asks for its next split.
    pub split_pause_us: u64,
    /// Size beyond which a range splits by itself, if there are `splits`.
    pub range_bytes: u64,
    pub sql: SqlScenario,
}

impl Scenario {
    /// Derives the scenario of `seed`, for a given number of nodes. If `nodes` is 0, the seed also determines this
    /// number.
    pub fn of(seed: u64, nodes: u64) -> Scenario {
        let entropy = Entropy::seeded(seed ^ 0x7069_6c6f_7431_6e67);
        let drawn = [1, 3, 3, 5][entropy.below(4) as usize];
        let nodes = if nodes == 0 { drawn } else { nodes };
        let share = 1 + entropy.below(8);
        let mut faults = BTreeSet::new();
        for fault in FaultKind::ALL.iter().copied().filter(|fault| nodes > 1 || !fault.is_between_nodes()) {
            if entropy.below(10) < share {
                faults.insert(fault);
            }
        }
        let pick = |choices: &[u64]| choices[entropy.below(choices.len() as u64) as usize];
        // The choices for rows have their own randomness, so they do not change what a seed means for registers.
        let of_rows = Entropy::seeded(seed ^ 0x726f_7773);
        let workload = match of_rows.below(4) {
            0 => Workload::Rows,
            1 => Workload::Both,
            _ => Workload::Registers,
        };
        // A single node whose clock is ahead hides the cells whose time to live seems over.
        let jumps_far =
            Entropy::seeded(seed ^ 0x6a75_6d70).below(2) == 0 && (nodes > 1 || !workload.has_rows());
        if jumps_far && faults.contains(&FaultKind::ClockJump) {
            faults.remove(&FaultKind::ClockDrift);
        }
        let scenario = Scenario {
            seed,
            nodes,
            faults,
            workload,
            owners: match of_rows.below(8) {
                0 => 1,
                1 => nodes,
                _ => nodes.min(3),
            },
            replication_factor: None,
            first_members: nodes,
            takes_nodes_away: !workload.has_rows() || of_rows.below(4) > 0,
            purges: nodes > 1 && workload.has_rows() && of_rows.below(4) == 0,
            makes_points: false,
            is_encrypted: false,
            erases: seed % 3 == 2,
            jumps_far,
            limits: match entropy.below(4) {
                0 => LimitProfile::Small,
                _ => LimitProfile::Tiny,
            },
            clients: pick(&[2, 4, 6, 8]) as u32,
            registers: pick(&[1, 2, 4]) as u8,
            think_us: pick(&[5_000, 50_000, 200_000]),
            patience_us: pick(&[500_000, 2_000_000]),
            storm_us: pick(&[4_000_000, 8_000_000]),
            calm_us: pick(&[300_000, 1_000_000]),
            delay_us: pick(&[1_000, 5_000, 30_000]),
            fsync_us: pick(&[200, 2_000, 20_000]),
            support_ms: pick(&[400, 1_500, 4_000]),
            has_leases: entropy.below(3) == 0,
            history_ms: pick(&[200, 2_000, 20_000]),
            window_changes: pick(&[2, 20, 1_000]) as usize,
            part_keys: usize::MAX,
            has_deciding_group: false,
            draws_tickets: false,
            splits: Vec::new(),
            split_pause_us: 3_000_000,
            range_bytes: u64::MAX,
            sql: SqlScenario::default(),
        };
        if workload == Workload::Registers && of_rows.below(4) == 0 {
            return scenario.with_topic(&of_rows);
        }
        let scenario = if scenario.purges { scenario.without_obstacles_to_purging() } else { scenario };
        let moves_rows = nodes > 2 && scenario.workload.has_rows() && of_rows.below(6) == 0;
        if moves_rows { scenario.with_moving_rows() } else { scenario }
    }

    /// Lets the clients run transactions instead.
    pub fn with_transactions(self) -> Scenario {
        Scenario {
            workload: Workload::Transactions,
            first_members: self.nodes,
            takes_nodes_away: true,
            purges: false,
            storm_us: self.storm_us.clamp(8_000_000, 16_000_000),
            ..self
        }
    }

    /// Lets the clients run transactions that also add records to a topic.
    pub fn with_outbox(self) -> Scenario {
        let entropy = Entropy::seeded(self.seed ^ 0x6f75_7462_6f78);
        Scenario { workload: Workload::Outbox, storm_us: 8_000_000, ..self.with_topic(&entropy) }
    }

    /// Lets the clients of the outbox split the keys up to three times. The first range may be left with no keys, or only
    /// with an account that counts as metadata. In some runs, ranges also split by size, most commits are large, or a group
    /// outside the ranges decides.
    pub fn with_ranges(self) -> Scenario {
        const SPLITS: [&[u8]; 6] = [b"r", b"r\x01", b"r\x02", b"s", b"s\x02", b"t"];
        let entropy = Entropy::seeded(self.seed ^ 0x7261_6e67_6573);
        let split = |_| SPLITS[entropy.below(SPLITS.len() as u64) as usize].to_vec();
        let splits = BTreeSet::from_iter((0..=entropy.below(3)).map(split));
        let range_bytes = if entropy.below(4) == 0 { 1_500 } else { u64::MAX };
        let part_keys = [1, 5, usize::MAX, usize::MAX][entropy.below(4) as usize];
        let (splits, has_deciding_group) = (splits.into_iter().collect(), entropy.below(2) == 0);
        Scenario { splits, range_bytes, part_keys, has_deciding_group, ..self.with_outbox() }
    }

    /// Lets the clients run Kafka's transactions instead. Faults are rarer, because a commit needs four Raft groups.
    pub fn with_brokers(self) -> Scenario {
        let entropy = Entropy::seeded(self.seed ^ 0x6b_6166_6b61);
        let topic = self.with_topic(&entropy);
        // A single node whose clock is ahead may forget an idle transactional id.
        let jumps_far = topic.jumps_far && topic.nodes > 1;
        Scenario {
            workload: Workload::Kafka,
            storm_us: 16_000_000,
            calm_us: 2 * topic.calm_us,
            jumps_far,
            ..topic
        }
    }

    /// Lets the nodes make restore points. Some seeds also get transactions or the outbox, and some get encrypted disks.
    pub fn with_restores(self) -> Scenario {
        let entropy = Entropy::seeded(self.seed ^ 0x0070_6f69_6e74);
        let has_transactions = entropy.below(3) == 0 && self.workload == Workload::Registers;
        // A restored node has no stored time, so only others can tell it that its clock is wrong.
        let jumps_far = self.jumps_far && self.nodes > 1;
        let scenario =
            Scenario { makes_points: true, is_encrypted: entropy.below(3) == 0, jumps_far, ..self };
        match scenario.workload {
            _ if has_transactions && entropy.below(2) == 0 => scenario.with_ranges(),
            _ if has_transactions => scenario.with_transactions(),
            Workload::Topic if entropy.below(2) == 0 => scenario.with_outbox(),
            _ => scenario,
        }
    }

    /// Lets the clients use a topic. If a disk can be lost, each partition has three replicas from the beginning.
    pub(crate) fn with_topic(self, entropy: &Entropy) -> Scenario {
        let least = if self.faults.iter().any(|fault| fault.corrupts_disks()) { 3 } else { 1 };
        let first_members = least + entropy.below(self.nodes - least + 1);
        let factor = least + entropy.below(first_members.min(3) - least + 1);
        Scenario {
            workload: Workload::Topic,
            replication_factor: (least > 1 || entropy.below(2) == 0).then_some(factor as usize),
            first_members,
            takes_nodes_away: false,
            purges: false,
            storm_us: 2 * self.storm_us,
            ..self
        }
    }

    /// Lets a node join during the faults, and gives the rows enough time to move. No bits are flipped, because a node
    /// with damaged rows delays the change until an operator replaces it. If rows have a single owner, no disk is lost
    /// either, because the rows would be lost with it.
    fn with_moving_rows(mut self) -> Scenario {
        let has_copies = self.owners > 1;
        self.faults.retain(|fault| *fault != FaultKind::BitRot && (has_copies || !fault.corrupts_disks()));
        let first_members = self.nodes - 1;
        Scenario { first_members, takes_nodes_away: false, storm_us: MOVING_STORM_US, ..self }
    }

    /// Makes all nodes owners of all rows, so that they compare their rows within a second. Removes the faults that
    /// would make an owner disappear for ever. Clocks stay right too: a new value with an older timestamp than a purged
    /// deletion would be seen, and the checkers would report it.
    fn without_obstacles_to_purging(mut self) -> Scenario {
        let is_clock_fault = |fault| matches!(fault, FaultKind::ClockJump | FaultKind::ClockDrift);
        self.faults.retain(|fault| !fault.corrupts_disks() && !is_clock_fault(*fault));
        Scenario { owners: self.nodes, ..self }
    }

    /// Returns true if faults of this kind can happen.
    pub fn has(&self, fault: FaultKind) -> bool {
        self.faults.contains(&fault)
    }

    /// Returns true if the clocks outside the core, or that of a single node, jump by up to years.
    pub fn has_far_jumps(&self) -> bool {
        self.jumps_far && self.has(FaultKind::ClockJump)
    }

    /// Returns true if a paused machine may stop its clock. Only the workload of registers allows this, because all
    /// others depend on the time.
    pub(crate) fn may_stop_clocks(&self) -> bool {
        !self.has_leases && self.workload == Workload::Registers && !self.has_far_jumps()
    }

    /// Returns true if the catalog lists all nodes, and all data has at least three copies.
    pub(crate) fn replicates_all_data(&self) -> bool {
        // Runs in which disks are damaged have three replicas of each partition.
        self.workload.has_topics() || (self.workload.has_rows() && self.owners >= 3)
    }

    /// Returns true if rows move to other nodes, because nodes join and leave.
    pub fn moves_rows(&self) -> bool {
        self.workload.has_rows() && self.first_members < self.nodes
    }

    /// Returns the number of clients that use rows.
    pub fn row_clients(&self) -> u32 {
        if self.workload.has_rows() { (self.clients / 2).max(2) } else { 0 }
    }

    /// Returns the number of accounts that transactions use.
    pub fn accounts(&self) -> u8 {
        4 * self.registers
    }

    /// Returns the number of splits that the clients ask for.
    pub(crate) fn split_count(&self) -> usize {
        self.splits.len() + self.sql.splits.len()
    }

    /// Returns the rules for ranges, if the run has any.
    pub(crate) fn split_settings(&self) -> Option<kv::SplitSettings> {
        let metadata_end = self.splits.first()?.clone().min(b"r\x01".to_vec());
        Some(kv::SplitSettings {
            range_bytes: self.range_bytes,
            min_range_bytes: self.range_bytes,
            lowest_split: metadata_end.clone(),
            metadata_end,
        })
    }

    /// Returns true if nodes call each other, which they refuse if their clocks differ by more than 10 s.
    pub(crate) fn needs_close_clocks(&self) -> bool {
        self.workload.has_rows() || self.split_count() > 0
    }

    /// Returns the addresses with which the nodes register.
    pub(crate) fn addresses(&self) -> AdvertisedAddresses {
        if self.workload.has_topics() { ManualNode::broker_addresses() } else { [].into() }
    }

    /// Returns the master key of all nodes, if they encrypt their files.
    pub(crate) fn master_key(&self) -> Option<MasterKey> {
        self.is_encrypted.then(|| MasterKey::random(&Entropy::seeded(self.seed)))
    }

    pub fn settings(&self) -> Settings {
        let mut settings = Settings { erasure_interval: ERASURE_INTERVAL, ..Settings::default() };
        settings.repair.ring_step_pause = self.moves_rows().then_some(RING_STEP_PAUSE);
        settings.groups.support_ms = self.support_ms;
        settings.groups.leases_enabled = self.has_leases;
        if self.workload.has_rows() {
            settings.repair.interval = REPAIR_INTERVAL;
        }
        if self.purges {
            settings.repair.interval = PURGE_INTERVAL;
            settings.repair.pause = Duration::ZERO;
            settings.row_age_max = PURGE_INTERVAL;
        }
        if self.limits == LimitProfile::Small {
            settings.log_retained_bytes = 256 << 10;
            settings.log.segment_bytes = 64 << 10;
            settings.log.max_record_bytes = 16 << 10;
            settings.log.queue_bytes = 64 << 10;
            settings.tree.memtable_bytes = 16 << 10;
            return settings;
        }
        settings.repair.file_load_bytes = 1;
        settings.groups.retained_entries = 10;
        settings.catch_up_bytes = Some(CATCH_UP_BYTES[self.seed as usize % CATCH_UP_BYTES.len()]);
        settings.groups.snapshot_chunk_bytes = 200;
        settings.groups.snapshot_tick_bytes = 2_000;
        if self.workload.has_tasks() {
            // One entry can overflow a small catch-up pool, even with delays. Larger chunks end the copy before that happens.
            settings.groups.snapshot_chunk_bytes = 2_000;
            settings.groups.snapshot_tick_bytes = 20_000;
        }
        settings.groups.max_unapplied_entries = 200;
        settings.groups.max_uncommitted_bytes = 4_000;
        settings.groups.message_bytes = 500;
        settings.groups.messages_in_flight = 4;
        settings.log_retained_bytes = 8 << 10;
        settings.log.segment_bytes = 4 << 10;
        settings.log.max_record_bytes = 2 << 10;
        settings.log.queue_bytes = 4 << 10;
        settings.tree = TreeSettings {
            empty_interval_keys: 2,
            block_bytes: 128,
            memtable_bytes: 900,
            all_memtables_bytes: 1 << 20,
            file_bytes: 600,
            level0_merge_runs: 2,
            base_level_bytes: 1_200,
            cache_bytes: 4_000,
            ..TreeSettings::default()
        };
        if self.workload.has_sql() {
            // The definition of a table must fit into one entry, and so must the checks of a schema change.
            settings.groups.max_uncommitted_bytes = 32 << 10;
            settings.log_retained_bytes = 64 << 10;
            settings.log.segment_bytes = 32 << 10;
            settings.log.max_record_bytes = 16 << 10;
            settings.log.queue_bytes = 32 << 10;
            settings.tree.memtable_bytes = 4_000;
            settings.tree.file_bytes = 4_000;
            settings.tree.base_level_bytes = 8_000;
        }
        settings
    }
}

impl fmt::Display for Scenario {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "seed {}: {} nodes, {:?} limits, ", self.seed, self.nodes, self.limits)?;
        if self.workload.has_registers() {
            write!(f, "{} clients on {} registers, ", self.clients, self.registers)?;
        }
        if self.workload.has_rows() {
            write!(f, "{} clients on rows with {} owners, ", self.row_clients(), self.owners)?;
        }
        if self.workload.has_topics() {
            let (factor, members) = (self.replication_factor, self.first_members);
            write!(
                f,
                "{} clients on a topic with the factor {factor:?}, first on {members} nodes, ",
                self.clients
            )?;
        }
        if self.workload.has_transactions() {
            write!(f, "{} clients with transactions on {} accounts, ", self.clients, self.accounts())?;
            write!(f, "{} ms of history, a window of {} changes, ", self.history_ms, self.window_changes)?;
            if self.part_keys < usize::MAX {
                write!(f, "commits in parts of {} keys, ", self.part_keys)?;
            }
            if self.has_deciding_group {
                write!(f, "a deciding group, ")?;
            }
            if self.draws_tickets {
                write!(f, "tickets, ")?;
            }
            for split in &self.splits {
                write!(f, "a split at {}, ", split.escape_ascii())?;
            }
        }
        if self.workload.has_brokers() {
            write!(f, "Kafka's transactions and groups, ")?;
        }
        if self.workload.has_sql() {
            write!(f, "{:?}, {} ms of history, ", self.sql, self.history_ms)?;
        }
        if self.has_leases {
            write!(f, "leases, ")?;
        }
        if self.purges {
            write!(f, "deletions purged within seconds, ")?;
        }
        if self.moves_rows() {
            write!(f, "rows that move to other nodes, ")?;
        }
        if self.has_far_jumps() {
            write!(f, "clocks that jump far, ")?;
        }
        if self.erases {
            write!(f, "rounds of erasure, ")?;
        }
        if self.makes_points {
            write!(f, "restore points of {} files, ", if self.is_encrypted { "encrypted" } else { "plain" })?;
        }
        write!(f, "{} s of faults:", self.storm_us / 1_000_000)?;
        self.faults
            .iter()
            .enumerate()
            .try_for_each(|(nth, fault)| write!(f, "{} {fault}", if nth == 0 { "" } else { "," }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn seeds_cover_every_fault_in_many_combinations() {
        let plans: Vec<Scenario> = (0..200).map(|seed| Scenario::of(seed, 3)).collect();
        for fault in FaultKind::ALL {
            let drawn = plans.iter().filter(|plan| plan.has(*fault)).count();
            assert!((20..180).contains(&drawn), "{fault} was drawn {drawn} times");
        }
        let subsets: BTreeSet<_> = plans.iter().map(|plan| plan.faults.clone()).collect();
        assert!(subsets.len() > 150, "{}", subsets.len());
        assert!((0..50).all(|seed| !Scenario::of(seed, 1).has(FaultKind::Partition)));
        for workload in [Workload::Registers, Workload::Rows, Workload::Both, Workload::Topic] {
            let drawn = plans.iter().filter(|plan| plan.workload == workload).count();
            assert!(drawn > 15, "{workload:?} was drawn {drawn} times");
        }
        let moving = plans.iter().filter(|plan| plan.moves_rows()).count();
        assert!((5..50).contains(&moving), "rows move in {moving} scenarios");
    }
}

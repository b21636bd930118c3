//! Settings of a node.

use std::{collections::BTreeMap, time::Duration};

use api::{Locality, VersionRange};
use core_types::{GroupId, NodeId};
use logs::LogsSettings;
use lsm::tree::TreeSettings;
use multi_raft::settings::{InjectedBug, RaftSettings};
use repair::RepairSettings;
use tables::TablesSettings;

#[derive(Clone, Debug)]
pub struct Settings {
    /// Memory for data, in bytes: three eighths for the block cache, a quarter for memtables, and the rest for state
    /// machines and requests in flight. Default 512 MiB; at least 1 MiB.
    pub memory_budget_bytes: usize,
    /// Memory that each state machine needs for its caches and its own limits, in bytes. Other state machines cannot
    /// take this memory. Each also gets a thirty-second of the budget. Default: none.
    pub state_machine_bytes: BTreeMap<GroupId, usize>,
    /// Number of bytes by which the log may grow before old records are removed. Data in old records that is still
    /// needed is stored again first. After a crash, a start has to read about this many bytes. Default 256 MiB.
    pub log_retained_bytes: u64,
    /// Time between two rounds that remove deleted data from all files. Default seven days.
    pub erasure_interval: Duration,
    /// Settings of the LSM trees. If their memory limits differ from the shares of `memory_budget_bytes`, the lower
    /// limit applies.
    pub tree: TreeSettings,
    /// Maximum size of writes and proposals in flight, in bytes. Above this limit, tables and each state machine
    /// have only a small allowance, and further requests are rejected as busy. Default 64 MiB; at least 1 MiB.
    pub in_flight_bytes: usize,
    pub log: wal::LogSettings,
    /// Name of the cluster, as clients see it. Only the first start of the cluster uses this setting. Default
    /// `holdfast`.
    pub cluster_name: String,
    /// Location of this node. The default is the datacenter and rack that Cassandra uses if nothing is configured.
    pub locality: Locality,
    pub unnamed: UnnamedPlaces,
    /// Share of the disk from which on this node gives replicas away, in percent. Default 85.
    pub nearly_full_percent: u64,
    /// Number of the threads for reads that wait for the disk. Default 4; at least 2.
    pub read_threads: usize,
    /// Cluster versions that this node supports. Tests change this range to simulate different builds.
    pub version_range: VersionRange,
    /// Number of other nodes for which this node has file descriptors. Default `None`, which stands for no limit.
    pub max_peers: Option<usize>,
    /// Limits of Raft groups.
    pub groups: RaftSettings,
    /// Size of the [catch-up pool](multi_raft::catch_up_pool), in bytes. It is not part of the memory budget. Default
    /// `None`, which stands for half of that budget.
    pub catch_up_bytes: Option<usize>,
    /// `true` if this node demands that the clients of all nodes log in. See [`api::LoginSwitch`]. Default `None`.
    pub requires_login: Option<bool>,
    /// Maximum age of rows that arrive from another node. The age counts from the time at which a client's write was
    /// accepted, or at which the rows were read from storage. Older rows are rejected, and the owners get them later.
    /// Deletions are kept for at least twice this time. Must be the same on all nodes. Default ten minutes.
    pub row_age_max: Duration,
    /// Settings for comparing replicas, and for moving rows to other nodes.
    pub repair: RepairSettings,
    /// Settings of the objects. With `None`, the default, the node has no Raft group for objects.
    pub objects: Option<objects::Settings>,
    pub injected_bug: Option<InjectedBug>,
    /// Identifies the build of this program. An entry that ends the same build twice halts its Raft group, and another
    /// build tries the entry again. With `None`, no entry halts its group.
    pub build_id: Option<u64>,
}

/// Says which parts of a node's location are only defaults, and so say nothing about where the node is.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct UnnamedPlaces {
    pub region: bool,
    pub zone: bool,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            memory_budget_bytes: 512 << 20,
            state_machine_bytes: BTreeMap::new(),
            log_retained_bytes: 256 << 20,
            erasure_interval: Duration::from_hours(7 * 24),
            tree: TreeSettings { cache_bytes: usize::MAX, ..TreeSettings::default() },
            in_flight_bytes: 64 << 20,
            log: wal::LogSettings::default(),
            cluster_name: "holdfast".to_owned(),
            locality: Locality::default(),
            unnamed: UnnamedPlaces::default(),
            nearly_full_percent: 85,
            read_threads: 4,
            version_range: VersionRange::BUILD,
            max_peers: None,
            groups: RaftSettings::default(),
            catch_up_bytes: None,
            requires_login: None,
            row_age_max: Duration::from_secs(600),
            repair: RepairSettings::default(),
            objects: None,
            injected_bug: None,
            build_id: None,
        }
    }
}

impl Settings {
    /// Returns what a node with these settings and this disk tells the cluster about its protection.
    pub fn security(&self, disk: &runtime::Disk) -> api::NodeSecurity {
        let requires_login = self.requires_login == Some(true);
        let ends_logins = self.requires_login == Some(false);
        api::NodeSecurity { requires_login, ends_logins, is_encrypted: disk.master_key().is_some() }
    }

    /// Returns the settings for one of `nodes` nodes in the same process, which share the memory for caches and
    /// memtables. The budget stays the same, because each node needs its whole state machines.
    pub fn shared_by(self, nodes: usize) -> Settings {
        let share = Settings { memory_budget_bytes: self.memory_budget_bytes / nodes.max(1), ..self.clone() };
        Settings { tree: share.tree_settings(), ..self }
    }

    /// Returns the settings of the LSM trees, limited by their shares of the memory budget. Three eighths are for the
    /// block cache, one eighth for active memtables, and one eighth for frozen memtables. The other three eighths are
    /// for state machines, batches of topics, and requests.
    pub(crate) fn tree_settings(&self) -> TreeSettings {
        let eighth = self.memory_budget_bytes / 8;
        TreeSettings {
            cache_bytes: self.tree.cache_bytes.min(3 * eighth),
            all_memtables_bytes: self.tree.all_memtables_bytes.min(eighth.max(MEMTABLE_BYTES_MIN)),
            memtable_bytes: self.tree.memtable_bytes.min((eighth / 2).max(MEMTABLE_BYTES_MIN)),
            ..self.tree.clone()
        }
    }

    pub(crate) fn catch_up_bytes(&self) -> usize {
        self.catch_up_bytes.unwrap_or(self.memory_budget_bytes / 2)
    }

    /// Returns the limits of tables that follow from these settings.
    pub(crate) fn tables_settings(&self) -> TablesSettings {
        let tree = self.tree_settings();
        TablesSettings {
            region: self.locality.region.clone(),
            max_record_bytes: self.log.max_record_bytes,
            file_bytes: tree.file_bytes,
            memory_budget_bytes: self.memory_budget_bytes,
            cache_bytes: tree.cache_bytes,
            // The limit covers the active memtables, and frozen memtables of the same total size.
            memtables_max: 2 * tree.all_memtables_bytes,
            in_flight_bytes: self.in_flight_bytes,
            row_age_max: self.row_age_max,
            injected_bug: self.injected_bug,
        }
    }

    /// Returns the limits of partitions. The batches in memory take up to an eighth of the memory budget.
    pub(crate) fn logs_settings(&self) -> LogsSettings {
        let file_bytes =
            (self.memory_budget_bytes / 16).min(self.log_retained_bytes as usize / 4).min(BATCH_FILE_BYTES);
        LogsSettings {
            file_bytes,
            waiting_bytes: (self.memory_budget_bytes / 2).clamp(64 << 20, 256 << 20),
            max_record_bytes: self.log.max_record_bytes as usize,
            // Heartbeats of partitions may wait behind many megabytes of batches.
            raft: RaftSettings { live_timeout_factor: 4, ..self.groups },
            injected_bug: self.injected_bug,
        }
    }

    /// Returns the settings for one node of a cluster, with slightly lower limits on most nodes. The replicas of a
    /// group write the same data. With the same limits, all replicas would flush at the same time, and every client
    /// would have to wait.
    pub(crate) fn for_node(mut self, node: NodeId) -> Settings {
        // Multiples of the golden ratio spread few nodes far apart, and many nodes evenly. The first node keeps the
        // configured limits.
        let reduction = STAGGER * (node.0.saturating_sub(1) as f64 * 0.618_033_988_749_895).fract();
        self.tree = self.tree_settings();
        let staggered = (self.tree.memtable_bytes as f64 * (1.0 - reduction)) as usize;
        self.tree.memtable_bytes = staggered.max(MEMTABLE_BYTES_MIN);
        self.log_retained_bytes = (self.log_retained_bytes as f64 * (1.0 - reduction)) as u64;
        self
    }
}

/// Maximum fraction by which a node's limits for memtables and for the length of the log are reduced.
const STAGGER: f64 = 0.4;
/// Size of the batches in memory from which on they are written to a file, in bytes, if the memory budget allows it.
const BATCH_FILE_BYTES: usize = 64 << 20;
/// Minimum size of a memtable, in bytes.
const MEMTABLE_BYTES_MIN: usize = 256;

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_nodes_of_a_cluster_fill_their_memtables_at_different_times() {
        let of = |node| Settings::default().for_node(NodeId(node));
        let bytes: Vec<_> = (1..=5).map(|node| of(node).tree.memtable_bytes).collect();
        assert_eq!(
            bytes[0],
            Settings::default().tree_settings().memtable_bytes,
            "the first node has the configured size"
        );
        for (one, other) in (0..5).flat_map(|one| (0..one).map(move |other| (one, other))) {
            assert!(bytes[one].abs_diff(bytes[other]) > bytes[0] / 30, "{bytes:?}");
        }
        assert!(of(2).log_retained_bytes < of(1).log_retained_bytes);
    }
}

//! Settings of a node.

use std::time::Duration;

use api::{Locality, VersionRange};
use core_types::NodeId;
use lsm::tree::TreeSettings;
use multi_raft::settings::{InjectedBug, RaftSettings};

/// Settings of a node.
#[derive(Clone, Debug)]
pub struct Settings {
    /// Memory for data, in bytes: three eighths for the block cache, a quarter for memtables, and the rest for state
    /// machines and requests in flight. Default 512 MiB; at least 1 MiB.
    pub memory_budget_bytes: usize,
    /// Number of bytes by which the log may grow before old records are removed. Data in old records that is still
    /// needed is stored again first. After a crash, a start has to read about this many bytes. Default 256 MiB.
    pub log_retained_bytes: u64,
    /// Settings of the LSM trees. If their memory limits differ from the shares of `memory_budget_bytes`, the lower
    /// limit applies.
    pub tree: TreeSettings,
    /// Maximum size of writes and proposals in flight, in bytes. Above this limit, further requests are rejected as
    /// busy. Default 64 MiB; at least 1 MiB.
    pub in_flight_bytes: usize,
    /// Settings of the log.
    pub log: wal::LogSettings,
    /// Name of the cluster, as clients see it. Only the first start of the cluster uses this setting. Default
    /// `holdfast`.
    pub cluster_name: String,
    /// Location of this node. The default is the datacenter and rack that Cassandra uses if nothing is configured.
    pub locality: Locality,
    /// Cluster versions that this node supports. Tests change this range to simulate different builds.
    pub version_range: VersionRange,
    /// Limits of Raft groups.
    pub groups: RaftSettings,
    /// `true` if clients of this node must log in, and may do only what was granted to their roles. Default `false`.
    pub requires_login: bool,
    /// Maximum time between two comparisons of the replicas of a table. They are compared sooner if there is a reason.
    /// Default one day.
    pub repair_interval: Duration,
    /// Minimum time after which a node again requests an early comparison of a table, because the table has many
    /// deletions. The comparison lets the owners purge these deletions. Default one hour.
    pub early_repair_interval: Duration,
    /// Minimum number of deletions that such a comparison must help to purge. They must also make up a tenth of the
    /// rows. Expired rows count too. Default 10,000; at least 1.
    pub early_repair_deletions: u64,
    /// Pause after each 4 MiB of rows that a repair session has compared. Default 200 ms. A session then reads at most
    /// about 16 MiB per second, or 1 TiB in 18 hours.
    pub repair_pause: Duration,
    /// Maximum age of rows that arrive from another node. The age counts from the time at which a client's write was
    /// accepted, or at which the rows were read from storage. Older rows are rejected, and the owners get them later.
    /// Deletions are kept for at least twice this time. Must be the same on all nodes. Default ten minutes.
    pub row_age_max: Duration,
    /// Minimum time between two steps of a change of the nodes that store a keyspace. Requests that were planned before
    /// a step may end in this time. `None`: such changes never begin or continue by themselves, as some tests need.
    /// Default one second. The pause is up to five times as long while nodes answer slowly.
    pub ring_step_pause: Option<Duration>,
    /// Size of a table's rows in a range from which on a new owner gets them as files, in bytes. For fewer rows, a file
    /// is not worth its three syncs. Default 128 KiB; at least 1.
    pub file_load_bytes: u64,
    /// Bug to inject.
    #[cfg(any(test, feature = "bug-injection"))]
    pub injected_bug: Option<InjectedBug>,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            memory_budget_bytes: 512 << 20,
            log_retained_bytes: 256 << 20,
            tree: TreeSettings { cache_bytes: usize::MAX, ..TreeSettings::default() },
            in_flight_bytes: 64 << 20,
            log: wal::LogSettings::default(),
            cluster_name: "holdfast".to_owned(),
            locality: Locality::default(),
            version_range: VersionRange::BUILD,
            groups: RaftSettings::default(),
            requires_login: false,
            repair_interval: Duration::from_secs(24 * 3600),
            early_repair_interval: Duration::from_secs(3600),
            early_repair_deletions: 10_000,
            repair_pause: Duration::from_millis(200),
            row_age_max: Duration::from_secs(600),
            ring_step_pause: Some(Duration::from_secs(1)),
            file_load_bytes: 128 << 10,
            #[cfg(any(test, feature = "bug-injection"))]
            injected_bug: None,
        }
    }
}

impl Settings {
    /// Returns the injected bug. Always `None` outside of tests.
    pub(crate) fn active_bug(&self) -> Option<InjectedBug> {
        #[cfg(any(test, feature = "bug-injection"))]
        return self.injected_bug;
        #[cfg(not(any(test, feature = "bug-injection")))]
        None
    }

    /// Returns the settings of the LSM trees, limited by their shares of the memory budget. Three eighths are for the
    /// block cache, one eighth for active memtables, and one eighth for frozen memtables. The other three eighths are
    /// for state machines and requests.
    pub(crate) fn tree_settings(&self) -> TreeSettings {
        let eighth = self.memory_budget_bytes / 8;
        TreeSettings {
            cache_bytes: self.tree.cache_bytes.min(3 * eighth),
            all_memtables_bytes: self.tree.all_memtables_bytes.min(eighth.max(MEMTABLE_BYTES_MIN)),
            memtable_bytes: self.tree.memtable_bytes.min((eighth / 2).max(MEMTABLE_BYTES_MIN)),
            ..self.tree.clone()
        }
    }

    /// Returns the maximum size of all memtables, including frozen ones, in bytes. Above this size, writes are
    /// rejected.
    pub(crate) fn memtables_max(&self) -> usize {
        2 * self.tree_settings().all_memtables_bytes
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

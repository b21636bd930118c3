//! Settings of repair sessions, and of moving rows.

use std::time::Duration;

/// Settings for comparing replicas, and for moving rows to other nodes.
#[derive(Clone, Copy, Debug)]
pub struct RepairSettings {
    /// Maximum time between two comparisons of the replicas of a table. They are compared sooner if there is a reason.
    /// Default one day.
    pub interval: Duration,
    /// Minimum time after which a node again requests an early comparison of a table, because the table has many
    /// deletions. The comparison lets the owners purge these deletions. Default one hour.
    pub early_interval: Duration,
    /// Minimum number of deletions that such a comparison must help to purge. They must also make up a tenth of the
    /// rows. Expired rows count too. Default 10,000; at least 1.
    pub early_deletions: u64,
    /// Pause after each 4 MiB of rows that a repair session has compared. Default 200 ms. A session then reads at most
    /// about 16 MiB per second, or 1 TiB in 18 hours.
    pub pause: Duration,
    /// Minimum time between two steps of a change of the nodes that store a keyspace. Requests that were planned before
    /// a step may end in this time. `None`: such changes never begin or continue by themselves, as some tests need.
    /// Default one second. The pause is up to five times as long while nodes answer slowly.
    pub ring_step_pause: Option<Duration>,
    /// Size of a table's rows in a range from which on a new owner gets them as files, in bytes. For fewer rows, a file
    /// is not worth its three syncs. Default 128 KiB; at least 1.
    pub file_load_bytes: u64,
}

impl Default for RepairSettings {
    fn default() -> RepairSettings {
        RepairSettings {
            interval: Duration::from_secs(24 * 3600),
            early_interval: Duration::from_secs(3600),
            early_deletions: 10_000,
            pause: Duration::from_millis(200),
            ring_step_pause: Some(Duration::from_secs(1)),
            file_load_bytes: 128 << 10,
        }
    }
}

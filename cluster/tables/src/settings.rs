//! Limits of the tables of a node. The node derives them from its own settings, which also have the defaults.

use std::time::Duration;

use multi_raft::settings::InjectedBug;

#[derive(Clone, Debug)]
pub struct TablesSettings {
    /// Region of this node, for levels such as `LOCAL_QUORUM`.
    pub region: String,
    /// Maximum size of a record of the log, in bytes.
    pub max_record_bytes: u64,
    /// Size at which the LSM trees begin a new file, in bytes.
    pub file_bytes: u64,
    /// Memory for all data of the node, in bytes.
    pub memory_budget_bytes: usize,
    /// Part of the memory budget that the block cache has, in bytes.
    pub cache_bytes: usize,
    /// Size of all memtables above which writes are rejected, in bytes.
    pub memtables_max: usize,
    /// Size of all writes and proposals in flight above which each kind of them has only its allowance, in bytes.
    pub in_flight_bytes: usize,
    /// Maximum age of rows that arrive from another node.
    pub row_age_max: Duration,
    pub injected_bug: Option<InjectedBug>,
}

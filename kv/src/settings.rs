//! Settings of the store.

/// Settings of a [`KvStore`](crate::KvStore).
#[derive(Clone, Debug)]
pub struct Settings {
    /// Time for which replaced versions and the history are kept, in milliseconds. Default 10 minutes.
    pub history_ms: u64,
    /// Number of changes in the conflict window. Default 50,000. It affects only the speed of commits.
    pub window_changes: usize,
    /// The first keys of all ranges but the first, ascending. They must never change. Default none, for one range.
    pub splits: Vec<Vec<u8>>,
    /// Bug to inject, for tests. Release builds ignore it.
    pub injected_bug: Option<InjectedKvBug>,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings { history_ms: 600_000, window_changes: 50_000, splits: Vec::new(), injected_bug: None }
    }
}

/// Bugs that tests inject, to check that other tests detect them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InjectedKvBug {
    /// Replicas do not check the written keys of a commit, as if locks were never lost.
    TrustLocks,
    /// A restart leaves the conflict window empty.
    LoseWindow,
    /// An `Outcome` entry does not find the commit that it asks for.
    ForgetOutcome,
    /// A leader marks a commit only after it has got the timestamp.
    MarkAfterTimestamp,
    /// A validation ignores prepared writes.
    ValidateOnlyHistory,
    /// A prepared part locks only its writes.
    LeaveReadsUnlocked,

    /// A leader gives snapshots and timestamps without confirming that it still leads.
    TrustLeadership,
}

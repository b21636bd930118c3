//! Settings of the store.

/// Settings of a [`KvStore`](crate::KvStore).
#[derive(Clone, Debug)]
pub struct Settings {
    /// Time for which replaced versions and the history are kept, in milliseconds. Default 10 minutes.
    pub history_ms: u64,
    /// Number of changes in the conflict window. Default 50,000. It affects only the speed of commits.
    pub window_changes: usize,
    /// Number of changed keys beyond which a commit is prepared in parts, if there are `splits`. Default 8,192.
    pub part_keys: usize,
    /// Rules for further ranges. With `None`, the default, all keys stay in one range.
    pub splits: Option<SplitSettings>,
    /// A prefix in the metadata that the store reserves for [`rely_on_locks`](crate::KvTransaction::rely_on_locks). Default `None`.
    pub lock_fence: Option<&'static [u8]>,
    /// Bug to inject, for tests. Release builds ignore it.
    pub injected_bug: Option<InjectedKvBug>,
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            history_ms: 600_000,
            window_changes: 50_000,
            part_keys: 8_192,
            splits: None,
            lock_fence: None,
            injected_bug: None,
        }
    }
}

/// Says when and where ranges are split. The Raft group of the first range decides to which [`api::RangeStore`] they belong.
#[derive(Clone, Debug)]
pub struct SplitSettings {
    /// Size of the keys and values beyond which a range is split, in bytes.
    pub range_bytes: u64,
    /// A large cluster splits smaller ranges too, so that each node gets several. It splits none below this size, in bytes.
    pub min_range_bytes: u64,
    /// All lower keys stay in the first range, which is on all nodes.
    pub lowest_split: Vec<u8>,
    /// All lower keys are *metadata*: most transactions check them, and few change them. Such a check does not make the
    /// first range take part in a commit. At most `lowest_split`, and the same on all nodes.
    pub metadata_end: Vec<u8>,
}

impl Settings {
    pub(crate) fn metadata_end(&self) -> &[u8] {
        self.splits.as_ref().map_or(&[], |splits| &splits.metadata_end)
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
    /// A split does not wait for the transactions that are prepared in the keys that move.
    SplitOverPrepared,
    /// A leader stamps a commit although the metadata has changed since its checks.
    IgnoreMetadata,
    /// The table of changed ranges omits the participants of a two-phase commit.
    ForgetParticipants,
    /// The intents of a large transaction lock no keys.
    LeaveIntentsUnlocked,
    /// A reader ignores a transaction whose decision is pending.
    IgnorePending,
    /// An undo leaves the changes in a run valid.
    ReviveUndone,
    /// A validation compares only the changes in memory.
    ValidateWithoutRuns,
    /// A commit checks the `Load` entries of a prefix only in its first range.
    CheckOneLoad,
    /// A node proposes its system clock for a timestamp before a majority has confirmed the time.
    ProposeUnconfirmedTime,
    /// A range whose leader does not answer reads as empty.
    ReadUnreachableAsEmpty,
}

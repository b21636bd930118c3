//! Settings of Raft groups, and the bugs that tests can inject.

/// Settings of every Raft group on a node.
#[derive(Clone, Copy, Debug)]
pub struct RaftSettings {
    /// Maximum number of applied entries that a replica keeps in memory, in case it becomes the leader of followers that
    /// lack them. Leaders keep more, in the [catch-up pool](crate::catch_up_pool). Default 4096.
    pub retained_entries: usize,
    /// Maximum size of these entries, in bytes. Default 1 MiB.
    pub retained_bytes: usize,
    /// Maximum number of entries in a leader's log that the leader has not applied yet. Above this limit, the leader
    /// rejects proposals as busy, unless it is the only voter. Default 65,536.
    pub max_unapplied_entries: u64,
    /// Maximum size of the uncommitted entries in a leader's log, in bytes. Above this limit, the leader rejects
    /// proposals as busy. Default 64 MiB.
    pub max_uncommitted_bytes: u64,
    /// Maximum size of the entries in one message to a follower, in bytes. A larger entry is sent in a message of its
    /// own. Default 128 KiB.
    pub message_bytes: u64,
    /// Maximum number of messages with entries that are in flight to one follower. Default 64.
    pub messages_in_flight: usize,
    /// Size at which the first chunk of a snapshot ends, in bytes. The record that reaches this size is still part of the
    /// chunk. Later chunks grow to 16 times this size. Default 256 KiB.
    pub snapshot_chunk_bytes: usize,
    /// Maximum average number of snapshot bytes that a replica requests per tick of 50 ms. Default 1.6 MB, which is 32
    /// MB per second.
    pub snapshot_tick_bytes: usize,
    /// Time for which a follower votes for nobody but the leader after each heartbeat, in milliseconds. For three
    /// quarters of this time, the leader has a lease and can answer reads alone. Default 400, which is less than the
    /// shortest election timeout.
    pub support_ms: u64,
    /// Enables leases, with which a leader on this node answers reads without asking other replicas. Default `false`,
    /// because the clock of a virtual machine may stop while the machine is paused.
    pub leases_enabled: bool,
    /// Factor by which the election timeout is longer while the group has a leader and a majority on live nodes. With
    /// more than 1, a busy node causes no election, and the failure detector finds a silent one. Default 1.
    pub live_timeout_factor: u32,
}

impl Default for RaftSettings {
    fn default() -> RaftSettings {
        RaftSettings {
            retained_entries: 4096,
            retained_bytes: 1 << 20,
            max_unapplied_entries: 65_536,
            max_uncommitted_bytes: 64 << 20,
            message_bytes: 128 << 10,
            messages_in_flight: 64,
            snapshot_chunk_bytes: 256 << 10,
            snapshot_tick_bytes: 1_600_000,
            support_ms: 400,
            leases_enabled: false,
            live_timeout_factor: 1,
        }
    }
}

/// Bugs that tests inject into a node, to prove that the tests find them. They have no effect in a release build.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum InjectedBug {
    /// The WAL drops records of table writes as soon as the writes are applied, instead of when SSTs contain them.
    TrimAtApplied,
    /// The applied index that is stored with a state is too low by one.
    IndexLags,
    /// A replica does not write its term and vote to the WAL.
    VoteNotPersisted,
    /// A follower acknowledges entries before they are durable.
    AckBeforeFsync,
    /// A leader counts its own copy of an entry before this copy is durable.
    LeaderCountsEarly,
    /// A leader answers reads before it has committed an entry of its own term.
    ReadBeforeOwnTerm,
    /// A late answer to a heartbeat confirms a read that began after this heartbeat.
    LateAnswerConfirms,
    /// Several members change in one step, without the majorities of a joint configuration.
    NoJointMajority,
    /// A forwarded proposal that arrives twice is applied twice.
    ApplyTwice,
    /// A leader removes entries that a follower still needs, and does not offer it a snapshot.
    TruncatePastFollower,
    /// Nodes accept messages from a node whose disk was restored to an older state.
    AcceptAnyIncarnation,
    /// The chunks of a snapshot are read from the current state, which may change between two chunks.
    SnapshotNotAtomic,
    /// A replica installs a snapshot although its own state is newer.
    StaleSnapshot,
    /// A leader that was paused continues to use the lease that it had before.
    LeaseOverPause,
    /// Leases are measured by a clock that stops while the machine sleeps.
    ClockWithoutSleep,
    /// A follower votes for another candidate in spite of its promise to the leader.
    VoteWhileSupporting,
    /// A restarted replica ignores that it may have promised its vote to a leader before the restart.
    SupportForgotten,
    /// A node acknowledges rows to the coordinator of their write before they are durable.
    RowsAckedEarly,
    /// A read does not send rows to the owners that lack them.
    ReadRepairSkipped,
    /// A coordinator forgets the rows that an owner has not confirmed.
    HintsForgotten,
    /// An acceptor of conditional writes forgets its promises as soon as it has no more requests.
    PromiseForgotten,
    /// An addition to counters is made again if its outcome is uncertain.
    CounterRepeated,
    /// Tables with several owners purge deletions by their timestamps, which clients choose.
    PurgedByTimestamp,
    /// A repair session counts as complete although an owner was absent.
    AbsentOwnerIgnored,
    /// A node stores rows that were on their way for too long.
    LateRowsStored,
    /// A node rejects rows only if they are older than its own purge floor.
    AgeLimitedByFloor,
    /// A repair session compares only live rows, and no deletions.
    DeletionsNotCompared,
    /// An owner takes part in a repair session before it has stored everything that it has accepted.
    SessionBeforeSync,
    /// The purge floor is the start of the repair session, although older rows may still be on their way.
    FloorWithoutMargin,
    /// An owner uses a purge floor before it has stored everything that it has accepted.
    FloorBeforeSync,
    /// An acceptor that has missed the commit of a conditional write gets this commit, however old it is.
    OldCommitRepeated,
    /// Deletions are purged although an earlier logged batch is unfinished.
    UnfinishedBatchIgnored,
    /// While owners change, only the old ones are counted.
    NewOwnersNotCounted,
    /// A node accepts requests that were planned with any older ring.
    OldRingAccepted,
    /// A range counts as copied although only one of its old owners took part.
    CopiedFromOneOwner,
    /// A node takes part in copying before it would still know the present ring after a crash. Its WAL lacks the catalog's commit index too.
    RingForgotten,
    /// New owners get the rows of a range, but unfinished conditional writes are not finished first.
    DecreesNotSettled,
    /// A former owner reports that it has removed its rows, and keeps them.
    FormerRowsKept,
    /// A new owner installs a file with rows although the owners or the indexes have changed since it began the file.
    LateFileInstalled,
    /// A removed node hands over all its rows, also those whose deletions may have been purged.
    OldRowsHandedOver,
    /// The WAL drops the unapplied entries of a partition although no batch file contains them.
    UnappliedBatchesDropped,
    /// A replica of a partition acknowledges a fetched state before a batch file contains it.
    FetchedStateNotDurable,
    /// A replica of a partition fetches the batches, but not the sequence numbers of their producers.
    ProducersNotFetched,
    /// The former nodes of a partition delete their replicas before the new ones are members.
    MoveFinishedEarly,
    /// The leader of a partition counts the acknowledgements of a replica that its node is about to delete.
    FormerReplicaCounted,
    /// The leader of a partition removes tombstones although a follower still has the records that they cancel.
    TombstonesPurgedEarly,
    /// A restore point gets the manifest and the SSTs from a time after the WAL has resumed.
    ManifestAfterResume,
    /// A restore point counts although the manifest has changed since it was copied.
    ManifestChangeIgnored,
    /// The WAL resumes right after its own mark, while other nodes may not have reached theirs.
    ResumedAtMark,
    /// A leader forgets the entries after a snapshot as soon as it has sent the last chunk.
    EntriesDroppedWithLastChunk,
    /// A transfer to a follower that has stopped still delays proposals.
    StalledTransferDelays,
    /// A heartbeat that arrives late counts as the reading of a slow clock.
    LateHeartbeatSetsTime,
    /// Retention follows a clock that has just jumped ahead.
    RetentionByNodeTime,
    /// A node copies its damaged rows from only one of the other owners.
    DamagedRowsFromOneOwner,
    /// A node copies its damaged rows although earlier writes may still be on their way to the other owners.
    DamagedRowsCopiedEarly,
    /// After a restart, a node answers reads of the rows that it was repairing.
    WithheldRowsForgotten,
}

//! Defines the bugs that the simulator must be able to find.
//!
//! A checker that never fails proves nothing. So the simulator can inject mistakes that are known from Raft
//! implementations, and from databases with replicated rows. Each bug has its own scenario, in which the simulator
//! finds it soon ([`Bug::scenario`]). The same runs must pass without the bug.

use std::fmt;

use kafka::InjectedKafkaBug;
use kv::InjectedKvBug;
use node::InjectedBug;
use outbox::InjectedOutboxBug;
use sql::InjectedSqlBug;

use crate::plan::{FaultKind, LimitProfile, MOVING_STORM_US, Scenario, SqlActivity, SqlScenario, Workload};

macro_rules! bugs {
    ($($name:ident = $text:literal),+ $(,)?) => {
        /// A bug that is injected on purpose.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
        pub enum Bug {
            $(#[doc = $text] $name,)+
        }

        impl Bug {
            pub const ALL: &[Bug] = &[$(Bug::$name,)+];
        }

        impl fmt::Display for Bug {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(match self { $(Bug::$name => $text,)+ })
            }
        }
    };
}

bugs! {
    VoteNotPersisted = "a vote is sent before it is durable",
    AckBeforeFsync = "entries are acknowledged before they are durable",
    LeaderCountsItselfEarly = "a leader counts its own copy of an entry before its fsync",
    ReadBeforeOwnTerm = "a leader answers reads before an entry of its own term is committed",
    LateAnswerConfirms = "a late answer to a heartbeat confirms a newer read",
    DuplicateApply = "a proposal that was sent twice is applied twice",
    IndexApart = "the stored applied index does not match the stored state",
    SnapshotNotAtomic = "a snapshot is read from a state that keeps changing",
    StaleSnapshot = "a snapshot is installed over a newer state",
    TruncatePastFollower = "a leader discards entries that a follower lacks, and sends it no snapshot",
    NoJointMajority = "several members are changed at once, without majorities of both the old and the new voters",
    WipedVotes = "a replica that has lost its disk votes under its old id",
    SetBackVotes = "a replica whose disk was restored to an older state votes",
    LeaseOverPause = "a leader trusts its expired lease after a pause",
    ClockWithoutSleep = "leases are timed by a clock that stops while the machine is suspended",
    VoteWhileSupporting = "a replica votes for another candidate while it supports a leader",
    RowsAckedEarly = "an owner acknowledges rows before they are durable",
    ReadRepairSkipped = "a read does not send rows to the owners that lack them",
    HintsForgotten = "a coordinator forgets which rows an owner has not confirmed",
    PromiseForgotten = "an acceptor of conditional writes forgets its promises",
    CounterRepeated = "an addition to counters with an uncertain outcome is made again",
    PurgedByTimestamp = "deletions are purged by their timestamps, which clients choose",
    AbsentOwnerIgnored = "deletions are purged although an owner of their rows was absent",
    CopiedFromOneOwner = "rows count as copied to their new owners although old owners were absent",
    UnappliedBatchesDropped = "the WAL drops batches that are neither applied nor in a file",
    TombstonesPurgedEarly = "compaction removes tombstones that a follower of the partition lacks",
    ProducersNotFetched = "a follower of a partition fetches batches without the state of their producers",
    MoveFinishedEarly = "the former nodes of a partition delete it before the new ones are members",
    RetentionByNodeTime = "retention follows a clock that has just jumped ahead",
    UnconfirmedTimeProposed = "a node gives its system clock to a commit before a majority has confirmed the time",
    LocksTrusted = "replicas do not check the keys that a transaction writes, as if locks were never lost",
    FenceMissing = "a transaction commits although it has lost a row lock on which it relies",
    WindowLost = "a replica has an empty conflict window after a restart or a Raft snapshot",
    OutcomeForgotten = "a commit whose answer was lost is reported as failed, although it took effect",
    MarkedAfterTimestamp = "readers do not wait for a commit that is getting its timestamp",
    PreparedNotValidated = "a validation ignores prepared writes that have committed",
    ReadsNotLocked = "a prepared transaction locks only the keys that it writes",
    SplitOverPrepared = "a split does not wait for the transactions that are prepared in the keys that move",
    MetadataIgnored = "a commit outside the first range gets a timestamp although the metadata has changed since its checks",
    ParticipantsForgotten = "a replica serves later snapshots although its range has taken part in a commit that it lacks",
    IntentsNotLocked = "the intents of a large transaction do not lock their keys",
    UndoneChangeRevived = "an undo leaves the changes in a transaction's file valid",
    RunsNotValidated = "a validation ignores the changes in a transaction's files",
    OneLoadChecked = "a commit names the load of a table only in the first of its ranges",
    PendingIgnored = "a reader ignores a transaction that etcd may have committed already",
    LeadershipTrusted = "a leader gives snapshots and timestamps without confirming that it still leads",
    DeliveryAssumed = "records leave the outbox although their partition has not answered",
    OverlapDelivered = "a partition takes a batch of the outbox whose first records it already has",
    EpochKept = "a producer of Kafka keeps its epoch at the end of a transaction",
    MarkerSkipped = "a transaction of Kafka counts as complete although a partition lacks its marker",
    MemberNotFenced = "a consumer group accepts the offsets of a member that it has removed",
    AcknowledgementLost = "a share group confirms an acknowledgement without storing it",
    HighReferencesMissed = "the removal of a parent misses the new children of transactions whose ids begin with 0xff",
    LateReadsKept = "a function keeps what it has read before the lock that it waited for was granted",
    SqlFenceMissing = "two transactions of SQL commit with the same lock of `FOR UPDATE` after a change of the leader",
    LockedRowsSkipped = "an index build leaves out the rows that others have locked",
    ManifestAfterResume = "a restore point gets the manifest after the WAL has resumed",
    ManifestChangeIgnored = "maintenance goes on during a restore point, and its changes of the manifest are not noticed",
    ResumedAtMark = "a WAL resumes right after its own mark, before the other nodes have reached theirs",
}

/// Bugs that random seeds hardly ever find, because several rare events must happen in a certain order. Each bug has a
/// test that makes them happen, in `tests/cluster` of the crate `node`. The second text is the name of this test.
/// `cargo xtask tidy` checks that the test exists.
pub const BUGS_WITH_OWN_TEST: &[(&str, &str)] = &[
    (
        "a restarted replica forgets which leader it supported",
        "leases::no_leader_is_elected_while_a_majority_supports_a_crashed_one",
    ),
    (
        "a node stores rows that were on their way for too long",
        "tables_injected_bugs::rows_that_arrive_too_late_are_rejected",
    ),
    (
        "a node rejects rows only if they are older than its own purge floor",
        "tables_injected_bugs::rows_that_arrive_too_late_are_rejected",
    ),
    (
        "a repair session compares only live rows, and no deletions",
        "tables_injected_bugs::repair_sessions_compare_deletions_too",
    ),
    (
        "an owner takes part in a repair session before it has stored everything that it has accepted",
        "tables_injected_bugs::repair_sessions_wait_for_accepted_rows",
    ),
    (
        "the purge floor is the start of the repair session, although older rows may still be on their way",
        "tables_injected_bugs::purge_floors_allow_for_deletions_on_their_way",
    ),
    (
        "an owner uses a purge floor before it has stored everything that it has accepted",
        "tables_injected_bugs::purge_floors_wait_for_accepted_rows",
    ),
    (
        "an acceptor that has missed the commit of a conditional write gets this commit, however old it is",
        "tables_purge::an_old_conditional_write_does_not_bring_back_what_was_deleted",
    ),
    (
        "deletions are purged although an earlier logged batch is unfinished",
        "tables_injected_bugs::unfinished_batches_hold_back_purging",
    ),
    (
        "only the old owners of a row are counted while its owners change",
        "tables_ring_bugs::new_owners_confirm_writes_before_they_have_all_rows",
    ),
    (
        "a node accepts requests for rows although the owners have changed several times since they were planned",
        "tables_ring_bugs::reads_of_an_outdated_node_are_rejected",
    ),
    (
        "an old owner copies its rows before it would still know the new owners after a crash",
        "tables_ring_bugs::old_owners_remember_in_a_crash_that_their_rows_were_copied",
    ),
    (
        "rows are copied to their new owners although conditional writes to them are unfinished",
        "tables_ring_bugs::conditional_writes_are_finished_before_their_rows_are_copied",
    ),
    (
        "a former owner reports that it has removed its rows, and keeps them",
        "tables_ring_bugs::former_owners_remove_their_rows_before_they_get_others",
    ),
    (
        "a new owner installs a file with rows although an index was created since it began the file",
        "tables_ring_files::rows_in_files_get_the_entries_of_all_indexes",
    ),
    (
        "a removed node hands over rows whose deletions may have been purged",
        "tables_removed_nodes::a_removed_node_does_not_bring_back_what_was_deleted",
    ),
    (
        "the leader of a partition counts a replica that its node is about to delete",
        "topics::a_former_replica_does_not_count_when_the_partition_returns",
    ),
    (
        "a follower of a partition acknowledges a fetched state before it is durable",
        "topics::a_fetched_state_counts_only_when_a_file_contains_it",
    ),
    (
        "a leader forgets the entries after a snapshot as soon as it has sent the last chunk",
        "catch_up::a_new_member_catches_up_with_one_snapshot_while_clients_write",
    ),
    (
        "a transfer to a follower that has stopped still delays proposals",
        "catch_up::a_follower_that_dies_during_its_transfer_delays_writes_for_five_seconds",
    ),
    (
        "a heartbeat that arrives late counts as the reading of a slow clock",
        "clocks::heartbeats_that_wait_for_a_paused_node_do_not_set_its_time",
    ),
    (
        "a node copies its damaged rows from only one of the other owners",
        "tables_damage::a_repair_keeps_a_write_that_only_one_other_owner_has",
    ),
    (
        "a node copies its damaged rows while earlier writes are on their way to the other owners",
        "tables_damage::a_repair_keeps_a_write_that_is_on_its_way",
    ),
    (
        "after a restart, a node answers reads of the rows that it was repairing",
        "tables_damage::a_node_withholds_the_rows_that_it_repairs_also_after_a_restart",
    ),
];

impl Bug {
    /// Returns a scenario that provokes the bug: it contains only the faults that the bug needs, and these faults
    /// happen often. Random scenarios find some bugs only in one of a thousand seeds, and after each change of timing,
    /// a different seed finds the bug.
    pub fn scenario(self, seed: u64) -> Scenario {
        use FaultKind::{
            AllAtOnce, ClockJump, DiskLost, DiskSetBack, Isolate, Kill, KillAfterVote, Lag, Loss, Members,
            Partition, Pause, PowerCut, PowerCutAtChange, PowerCutInStart, Reorder, Rival, Slow, Suspend,
            Transfer,
        };
        let (nodes, faults): (u64, &[FaultKind]) = match self {
            Bug::VoteNotPersisted => (3, &[KillAfterVote, Rival]),
            Bug::AckBeforeFsync => (3, &[PowerCut, PowerCutAtChange, AllAtOnce]),
            Bug::LeaderCountsItselfEarly => (1, &[PowerCut, PowerCutAtChange, PowerCutInStart]),
            Bug::ReadBeforeOwnTerm => (3, &[Kill, Isolate]),
            Bug::LateAnswerConfirms => (3, &[Lag]),
            Bug::DuplicateApply => (3, &[Loss, Slow]),
            Bug::IndexApart => (3, &[Kill, PowerCut, AllAtOnce]),
            Bug::SnapshotNotAtomic | Bug::StaleSnapshot => (3, &[Isolate, Slow, Reorder, Transfer]),
            Bug::TruncatePastFollower => (3, &[Isolate, Partition]),
            Bug::NoJointMajority => (3, &[Members, Partition, Isolate]),
            Bug::WipedVotes => (3, &[DiskLost, Isolate, Partition]),
            Bug::SetBackVotes => (3, &[DiskSetBack, PowerCut, AllAtOnce]),
            Bug::LeaseOverPause => (3, &[Pause]),
            Bug::ClockWithoutSleep => (3, &[Suspend]),
            Bug::VoteWhileSupporting => (3, &[Rival]),
            Bug::RowsAckedEarly => (3, &[PowerCut, PowerCutAtChange, AllAtOnce]),
            Bug::ReadRepairSkipped => (3, &[Loss, Isolate, Partition]),
            // No node may restart, because the owners of its rows would then compare them.
            Bug::HintsForgotten => (3, &[Isolate, Partition]),
            Bug::PromiseForgotten => (3, &[Loss, Slow, Pause]),
            Bug::CounterRepeated => (3, &[Loss, Slow]),
            Bug::PurgedByTimestamp | Bug::AbsentOwnerIgnored => (3, &[Isolate]),
            Bug::CopiedFromOneOwner => (5, &[Isolate, Partition, Kill]),
            Bug::UnappliedBatchesDropped => (3, &[PowerCut, AllAtOnce]),
            Bug::TombstonesPurgedEarly => (3, &[Isolate, Kill]),
            Bug::ProducersNotFetched => (3, &[Isolate, Kill]),
            Bug::MoveFinishedEarly => (5, &[Members]),
            Bug::RetentionByNodeTime => (1, &[ClockJump]),
            // Two nodes must start while they do not hear the third, which would tell them the time.
            Bug::UnconfirmedTimeProposed => (3, &[ClockJump, AllAtOnce, Isolate]),
            Bug::EpochKept | Bug::MemberNotFenced | Bug::AcknowledgementLost => (1, &[]),
            Bug::MarkerSkipped => (3, &[Isolate, Kill]),
            Bug::HighReferencesMissed | Bug::LateReadsKept | Bug::LockedRowsSkipped => (3, &[]),
            Bug::LocksTrusted | Bug::FenceMissing | Bug::SqlFenceMissing => (3, &[Transfer]),
            Bug::WindowLost => (3, &[Kill, PowerCut]),
            Bug::OutcomeForgotten => (3, &[Isolate, Loss, Transfer]),
            Bug::MarkedAfterTimestamp => (3, &[Reorder, Transfer]),
            Bug::PreparedNotValidated
            | Bug::ReadsNotLocked
            | Bug::SplitOverPrepared
            | Bug::IntentsNotLocked
            | Bug::PendingIgnored
            | Bug::UndoneChangeRevived
            | Bug::RunsNotValidated
            | Bug::OneLoadChecked
            | Bug::MetadataIgnored => (3, &[Transfer]),
            Bug::ParticipantsForgotten => (3, &[Reorder, Transfer]),
            Bug::LeadershipTrusted => (3, &[Pause, Isolate]),
            Bug::DeliveryAssumed | Bug::OverlapDelivered => (3, &[Isolate, Kill, Transfer]),
            Bug::ManifestAfterResume | Bug::ManifestChangeIgnored | Bug::ResumedAtMark => (3, &[]),
        };
        // Only a reader that needs no confirmations is fast enough to overtake the timestamp of a commit.
        let has_leases = (Bug::LeaseOverPause..=Bug::VoteWhileSupporting).contains(&self)
            || self == Bug::MarkedAfterTimestamp;
        let random = Scenario { erases: false, jumps_far: true, has_leases, ..Scenario::of(seed, nodes) };
        let random = match self {
            // An election and a write must fit into the leader's pause, and a client must be patient enough to wait
            // until the pause ends.
            Bug::LateAnswerConfirms => Scenario {
                registers: 1,
                think_us: 50_000,
                patience_us: 2_000_000,
                calm_us: 1_000_000,
                delay_us: 1_000,
                fsync_us: 200,
                support_ms: 400,
                ..random
            },
            _ => random,
        };
        if self.is_about_restores() {
            return Scenario {
                faults: faults.iter().copied().collect(),
                workload: Workload::Registers,
                first_members: nodes,
                takes_nodes_away: true,
                purges: false,
                makes_points: true,
                limits: LimitProfile::Tiny,
                clients: 8,
                think_us: 5_000,
                delay_us: 30_000,
                storm_us: 3_000_000,
                ..random
            };
        }
        if self.is_about_transactions() {
            let (faults, limits) = (faults.iter().copied().collect(), LimitProfile::Tiny);
            let busy =
                Scenario { faults, limits, clients: 8, think_us: 5_000, window_changes: 1_000, ..random };
            return match self {
                Bug::FenceMissing => Scenario { draws_tickets: true, clients: 1, ..busy.with_transactions() },
                _ if self.is_about_ranges() => self.with_ranges(busy.with_outbox()),
                _ if self.as_injected_kv_bug().is_some() => busy.with_transactions(),
                _ => busy.with_outbox(),
            };
        }
        if self.is_about_sql() {
            return Scenario { faults: faults.iter().copied().collect(), ..self.with_sql(random) };
        }
        if self.as_injected_kafka_bug().is_some() {
            let faults = faults.iter().copied().collect();
            let busy =
                Scenario { faults, clients: 8, think_us: 5_000, calm_us: 1_000_000, ..random }.with_brokers();
            // With one replica, a partition is unavailable while the coordinator goes on.
            return Scenario { replication_factor: Some(1), first_members: nodes, ..busy };
        }
        if self.is_about_topics() {
            let (faults, limits) = (faults.iter().copied().collect(), LimitProfile::Tiny);
            let busy =
                Scenario { faults, limits, clients: 6, think_us: 20_000, storm_us: 5_000_000, ..random };
            let topic = busy.with_topic(&runtime::Entropy::seeded(seed));
            return Scenario {
                replication_factor: Some(nodes.min(3) as usize),
                first_members: nodes,
                ..topic
            };
        }
        let purges = matches!(self, Bug::PurgedByTimestamp | Bug::AbsentOwnerIgnored);
        let moves_rows = self == Bug::CopiedFromOneOwner;
        Scenario {
            faults: faults.iter().copied().collect(),
            workload: if self.is_about_rows() { Workload::Rows } else { Workload::Registers },
            // If several owners had the row, its new owners would get it from another one.
            owners: if moves_rows { 1 } else { nodes },
            first_members: if moves_rows { nodes - 1 } else { nodes },
            takes_nodes_away: self != Bug::HintsForgotten && !moves_rows,
            purges,
            limits: LimitProfile::Tiny,
            // Where many clients write, no deletion is the newest change for long enough to be purged.
            clients: if purges { 4 } else { 8 },
            think_us: if purges { 200_000 } else { random.think_us },
            // The owners must be able to compare their rows between two faults.
            calm_us: if purges || moves_rows { 4_000_000 } else { random.calm_us },
            // Elections take seconds. A single node has none, and rows need none.
            storm_us: match nodes {
                1 => 4_000_000,
                _ if moves_rows => MOVING_STORM_US,
                _ if self.is_about_rows() && !purges => 10_000_000,
                _ => 30_000_000,
            },
            ..random
        }
    }

    /// Gives a scenario the ranges and the timing that a bug of two-phase commit needs.
    fn with_ranges(self, scenario: Scenario) -> Scenario {
        let (splits, registers, fsync_us) = match self {
            // The accounts are in two ranges, and conflicts are frequent.
            Bug::PreparedNotValidated
            | Bug::ReadsNotLocked
            | Bug::ParticipantsForgotten
            | Bug::IntentsNotLocked
            | Bug::PendingIgnored => (vec![b"r\x02".to_vec(), b"s".to_vec()], 2, 2_000),
            // Most commits prepare in the range that is split next.
            Bug::SplitOverPrepared => ((0..8).map(|row| vec![b's', row]).collect(), 2, 2_000),
            // The first range has only the first account.
            Bug::MetadataIgnored => (vec![b"r\x01".to_vec()], 3, 2_000),
            // The first range only issues timestamps.
            _ => (vec![b"r".to_vec()], 4, 200),
        };
        // A leader is replaced only after an election.
        let storm_us = if self == Bug::LeadershipTrusted { scenario.storm_us } else { 3_000_000 };
        Scenario {
            splits,
            part_keys: if matches!(
                self,
                Bug::IntentsNotLocked | Bug::UndoneChangeRevived | Bug::RunsNotValidated
            ) {
                3
            } else {
                usize::MAX
            },
            range_bytes: if self == Bug::OneLoadChecked { 1_500 } else { u64::MAX },
            has_deciding_group: self == Bug::PendingIgnored,
            split_pause_us: if self == Bug::SplitOverPrepared { 600_000 } else { 1 },
            registers,
            fsync_us,
            storm_us,
            delay_us: 5_000,
            support_ms: 400,
            limits: LimitProfile::Small,
            ..scenario
        }
    }

    /// Gives a scenario busy clients of SQL, most of whose transactions can show the bug.
    fn with_sql(self, scenario: Scenario) -> Scenario {
        let activity = match self {
            Bug::HighReferencesMissed => SqlActivity::References,
            Bug::LockedRowsSkipped => SqlActivity::Items,
            _ => SqlActivity::Tickets,
        };
        let sql = SqlScenario {
            activities: [vec![activity; 7], vec![SqlActivity::Transfers]].concat(),
            changes_schema: self == Bug::LockedRowsSkipped,
            splits: Vec::new(),
            step_bytes: 1 << 20,
        };

        Scenario {
            sql,
            clients: 6,
            think_us: 20_000,
            calm_us: 300_000,
            delay_us: 1_000,
            fsync_us: 2_000,
            support_ms: 400,
            storm_us: 4_000_000,
            limits: LimitProfile::Small,
            ..scenario.with_sql()
        }
    }

    /// Returns true if only clients of SQL can notice the bug.
    pub fn is_about_sql(self) -> bool {
        self == Bug::SqlFenceMissing || self.as_injected_sql_bug().is_some()
    }

    /// Returns true if only clients of a topic can notice the bug.
    pub fn is_about_topics(self) -> bool {
        (Bug::UnappliedBatchesDropped..=Bug::RetentionByNodeTime).contains(&self)
    }

    /// Returns true if only clients with transactions can notice the bug.
    pub fn is_about_transactions(self) -> bool {
        self == Bug::FenceMissing
            || self.as_injected_kv_bug().is_some()
            || self.as_injected_outbox_bug().is_some()
    }

    /// Returns true if only transactions in several ranges can notice the bug.
    fn is_about_ranges(self) -> bool {
        (Bug::MarkedAfterTimestamp..=Bug::LeadershipTrusted).contains(&self)
    }

    /// Returns true if only the restore of a point can show the bug.
    pub fn is_about_restores(self) -> bool {
        matches!(self, Bug::ManifestAfterResume | Bug::ManifestChangeIgnored | Bug::ResumedAtMark)
    }

    /// Returns true if only clients of rows can notice the bug.
    fn is_about_rows(self) -> bool {
        matches!(
            self,
            Bug::RowsAckedEarly
                | Bug::ReadRepairSkipped
                | Bug::HintsForgotten
                | Bug::PromiseForgotten
                | Bug::CounterRepeated
                | Bug::PurgedByTimestamp
                | Bug::AbsentOwnerIgnored
                | Bug::CopiedFromOneOwner
        )
    }

    /// Returns the bug that the crate `node` must inject.
    pub fn as_injected_bug(self) -> Option<InjectedBug> {
        Some(match self {
            Bug::VoteNotPersisted => InjectedBug::VoteNotPersisted,
            Bug::AckBeforeFsync => InjectedBug::AckBeforeFsync,
            Bug::LeaderCountsItselfEarly => InjectedBug::LeaderCountsEarly,
            Bug::ReadBeforeOwnTerm => InjectedBug::ReadBeforeOwnTerm,
            Bug::LateAnswerConfirms => InjectedBug::LateAnswerConfirms,
            Bug::DuplicateApply => InjectedBug::ApplyTwice,
            Bug::IndexApart => InjectedBug::IndexLags,
            Bug::SnapshotNotAtomic => InjectedBug::SnapshotNotAtomic,
            Bug::StaleSnapshot => InjectedBug::StaleSnapshot,
            Bug::TruncatePastFollower => InjectedBug::TruncatePastFollower,
            Bug::NoJointMajority => InjectedBug::NoJointMajority,
            Bug::LeaseOverPause => InjectedBug::LeaseOverPause,
            Bug::ClockWithoutSleep => InjectedBug::ClockWithoutSleep,
            Bug::VoteWhileSupporting => InjectedBug::VoteWhileSupporting,
            Bug::WipedVotes | Bug::SetBackVotes => InjectedBug::AcceptAnyIncarnation,
            Bug::RowsAckedEarly => InjectedBug::RowsAckedEarly,
            Bug::ReadRepairSkipped => InjectedBug::ReadRepairSkipped,
            Bug::HintsForgotten => InjectedBug::HintsForgotten,
            Bug::PromiseForgotten => InjectedBug::PromiseForgotten,
            Bug::CounterRepeated => InjectedBug::CounterRepeated,
            Bug::PurgedByTimestamp => InjectedBug::PurgedByTimestamp,
            Bug::AbsentOwnerIgnored => InjectedBug::AbsentOwnerIgnored,
            Bug::CopiedFromOneOwner => InjectedBug::CopiedFromOneOwner,
            Bug::UnappliedBatchesDropped => InjectedBug::UnappliedBatchesDropped,
            Bug::TombstonesPurgedEarly => InjectedBug::TombstonesPurgedEarly,
            Bug::ProducersNotFetched => InjectedBug::ProducersNotFetched,
            Bug::MoveFinishedEarly => InjectedBug::MoveFinishedEarly,
            Bug::RetentionByNodeTime => InjectedBug::RetentionByNodeTime,
            Bug::ManifestAfterResume => InjectedBug::ManifestAfterResume,
            Bug::ManifestChangeIgnored => InjectedBug::ManifestChangeIgnored,
            Bug::ResumedAtMark => InjectedBug::ResumedAtMark,
            Bug::LocksTrusted | Bug::WindowLost | Bug::OutcomeForgotten => return None,
            Bug::IntentsNotLocked | Bug::PendingIgnored | Bug::FenceMissing => return None,
            Bug::UndoneChangeRevived | Bug::RunsNotValidated | Bug::OneLoadChecked => return None,
            Bug::EpochKept | Bug::MarkerSkipped | Bug::MemberNotFenced | Bug::AcknowledgementLost => {
                return None;
            }
            Bug::HighReferencesMissed | Bug::LateReadsKept => return None,
            Bug::SqlFenceMissing | Bug::LockedRowsSkipped => return None,
            Bug::DeliveryAssumed | Bug::OverlapDelivered | Bug::UnconfirmedTimeProposed => return None,
            Bug::MarkedAfterTimestamp | Bug::PreparedNotValidated | Bug::ReadsNotLocked => return None,
            Bug::SplitOverPrepared | Bug::MetadataIgnored | Bug::LeadershipTrusted => return None,
            Bug::ParticipantsForgotten => return None,
        })
    }

    /// Returns the bug that the crate `kafka` must inject.
    pub fn as_injected_kafka_bug(self) -> Option<InjectedKafkaBug> {
        match self {
            Bug::EpochKept => Some(InjectedKafkaBug::KeepEpoch),
            Bug::MarkerSkipped => Some(InjectedKafkaBug::SkipMarker),
            Bug::MemberNotFenced => Some(InjectedKafkaBug::SkipFencing),
            Bug::AcknowledgementLost => Some(InjectedKafkaBug::SkipAcknowledgement),
            _ => None,
        }
    }

    /// Returns the bug that the crate `sql` must inject.
    pub fn as_injected_sql_bug(self) -> Option<InjectedSqlBug> {
        match self {
            Bug::HighReferencesMissed => Some(InjectedSqlBug::MissHighReferences),
            Bug::LateReadsKept => Some(InjectedSqlBug::KeepLateReads),
            Bug::LockedRowsSkipped => Some(InjectedSqlBug::SkipLockedRows),
            _ => None,
        }
    }

    /// Returns the bug that the crate `outbox` must inject.
    pub fn as_injected_outbox_bug(self) -> Option<InjectedOutboxBug> {
        match self {
            Bug::DeliveryAssumed => Some(InjectedOutboxBug::AssumeDelivered),
            Bug::OverlapDelivered => Some(InjectedOutboxBug::CompareLastPosition),
            _ => None,
        }
    }

    /// Returns the bug that the crate `kv` must inject.
    pub fn as_injected_kv_bug(self) -> Option<InjectedKvBug> {
        match self {
            Bug::UnconfirmedTimeProposed => Some(InjectedKvBug::ProposeUnconfirmedTime),
            Bug::LocksTrusted => Some(InjectedKvBug::TrustLocks),
            Bug::WindowLost => Some(InjectedKvBug::LoseWindow),
            Bug::OutcomeForgotten => Some(InjectedKvBug::ForgetOutcome),
            Bug::MarkedAfterTimestamp => Some(InjectedKvBug::MarkAfterTimestamp),
            Bug::PreparedNotValidated => Some(InjectedKvBug::ValidateOnlyHistory),
            Bug::ReadsNotLocked => Some(InjectedKvBug::LeaveReadsUnlocked),
            Bug::SplitOverPrepared => Some(InjectedKvBug::SplitOverPrepared),
            Bug::MetadataIgnored => Some(InjectedKvBug::IgnoreMetadata),
            Bug::ParticipantsForgotten => Some(InjectedKvBug::ForgetParticipants),
            Bug::IntentsNotLocked => Some(InjectedKvBug::LeaveIntentsUnlocked),
            Bug::UndoneChangeRevived => Some(InjectedKvBug::ReviveUndone),
            Bug::RunsNotValidated => Some(InjectedKvBug::ValidateWithoutRuns),
            Bug::OneLoadChecked => Some(InjectedKvBug::CheckOneLoad),
            Bug::PendingIgnored => Some(InjectedKvBug::IgnorePending),
            Bug::LeadershipTrusted => Some(InjectedKvBug::TrustLeadership),
            _ => None,
        }
    }
}

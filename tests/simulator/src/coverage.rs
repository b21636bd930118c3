//! Defines coverage points: situations that at least one seed must reach.
//!
//! A simulator that never loses a vote or tears a log record proves nothing about these cases, and the gap would go
//! unnoticed. So each such situation has a name here, and a batch of seeds fails if one of them was never reached.
//! FoundationDB's `TEST` macro inspired this approach. The names are variants of an enum, so the compiler guarantees
//! that every coverage point in the code is also in the list.

use std::fmt;

macro_rules! probes {
    ($($(#[$doc:meta])* $name:ident = $text:literal),+ $(,)?) => {
        /// A situation that a run can reach.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
        pub enum CoveragePoint {
            $($(#[$doc])* #[doc = $text] $name,)+
        }

        impl CoveragePoint {
            pub const ALL: &[CoveragePoint] = &[$(CoveragePoint::$name,)+];

            /// Describes the situation.
            pub fn text(self) -> &'static str {
                match self { $(CoveragePoint::$name => $text,)+ }
            }
        }
    };
}

probes! {
    WriteAnswered = "a write was answered",
    SwapLost = "a compare-and-set found a different version than it expected",
    ReadAnswered = "a read was answered",
    OutcomeUnknown = "the outcome of an operation remained unknown",
    UnknownTookEffect = "an operation with unknown outcome took effect",
    UnknownLeftNoTrace = "an operation with unknown outcome had no effect",
    Refused = "an operation was rejected without any effect",
    RestoredState = "a node restored a state from SSTs",
    EntriesAgain = "a restarted node applied entries again",
    StartFailed = "a fault interrupted the start of a node",
    NodeEnded = "a node stopped because its disk had failed",
    KilledAfterVote = "a node was killed just after it voted",
    Erased = "maintenance took a step after a complete round of erasure",
    AllAtOnce = "all nodes lost power at once",
    DiskFull = "an operation was rejected because a disk was full",
    FsyncStalled = "a WAL waited for a stalled fsync",
    SlowDiskFound = "a node found that a disk was slow",
    Paused = "a node was paused",
    ClockStopped = "a node was paused together with its clock",
    Rival = "a node did not hear the leader that others supported",
    MembersChanged = "a group reached the requested members",
    JointMembers = "a group was in a joint configuration of two sets of voters",
    DiskLost = "a disk was lost",
    SetBackRefused = "peers rejected a node whose disk had been restored to an older state",
    RotNoticed = "a node found its disk damaged and was replaced",
    Repaired = "a replica with a damaged state fetched the state of another replica",
    FileLost = "a file was deleted or cut short",
    FilesRepaired = "a node with flipped bits had only good files at the end",
    ClockJumped = "a wall clock jumped",
    ClockCorrected = "a node used the time of the cluster instead of its wrong clock",
    JudgedTwice = "a history was short enough for the second checker",
    RowsWritten = "a write of rows was acknowledged",
    RowsRead = "a read of rows was answered",
    RowsRejected = "a request for rows was rejected without any effect",
    RowsUncertain = "the outcome of a request for rows remained unknown",
    ConditionMet = "a conditional write found its condition met",
    ConditionNotMet = "a conditional write found its condition not met",
    CounterAdded = "an addition to counters was acknowledged",
    OwnerLost = "an owner of rows lost its data, and most of the others kept theirs",
    OwnersDiffered = "the owners of a partition were different after all nodes were repaired",
    BatchUnfinished = "a logged batch was unfinished after all nodes were repaired",
    PurgeAllowed = "a deletion that several nodes store could be purged",
    RowsMoved = "rows moved to other nodes while clients used them",
    NodeLeft = "a node left the cluster after it had given its rows to others",
    BatchUncertain = "the outcome of an append to a partition remained unknown",
    TombstonePurged = "compaction removed a tombstone from a partition",
    PartitionMoved = "a partition moved to one of the first nodes while clients used it",
    PartitionsLeftNode = "a node left the cluster after it had given its partitions to others",
    RowsJudgedTwice = "a history of conditional writes was short enough for the second checker",
    KafkaCommitted = "a producer of Kafka committed a transaction",
    KafkaAbortedEarly = "a producer of Kafka gave up a transaction while its batches were on their way",
    KafkaFenced = "a producer of Kafka was fenced when it ended a transaction",
    KafkaCommitRefused = "a consumer group refused the commit of a member that had lost its partition",
    KafkaClassicGroup = "a classic member assigned the partitions to several members",
    KafkaMixedGroup = "a classic member joined a group with the consumer protocol",
    KafkaDeliveredAgain = "a share group delivered a record again",
    KafkaBatchSkipped = "a consumer of Kafka skipped a batch of an aborted transaction",
    SqlReadCommitted = "SQL committed changes at READ COMMITTED",
    SqlRepeatableRead = "SQL committed changes at REPEATABLE READ",
    SqlSerializable = "SQL committed changes at SERIALIZABLE",
    SqlTransferred = "SQL changed the balance of an account",
    SqlRolledBack = "SQL rolled a transfer back to a savepoint",
    SqlRepeated = "a statement of SQL ran again on a newer snapshot",
    SqlConflict = "a transaction of SQL failed with a conflict",
    SqlDeadlock = "a transaction of SQL was the victim of a deadlock",
    SqlJobFinished = "a worker finished a job that it had locked with SKIP LOCKED",
    SqlChildRefused = "a foreign key refused a child",
    SqlParentKept = "a foreign key refused the removal of a parent",
    SqlFunctionDrew = "a function drew a ticket",
    SqlTriggerDrew = "a trigger drew a ticket",
    SqlAdvisoryLockUsed = "a function drew a ticket under an advisory lock",
    SqlLockLost = "two open transactions of SQL had got the same row lock",
    SqlThreadWaited = "a statement waited on its thread",
    SqlSpilled = "a statement spilled to a temporary file",
    SqlIndexBuilt = "an index was built while others committed changes of its table",
    SqlTableRewritten = "a schema change rewrote the accounts",
    SqlSplit = "SQL split a range",
    SqlConnectionBroke = "the connection of a session broke",
    SqlUnknownTookEffect = "a commit of SQL with unknown outcome took effect",
    SqlUnknownLeftNoTrace = "a commit of SQL with unknown outcome had no effect",
    PointRestored = "a restore point was restored",
    EncryptedPointRestored = "a restore point of encrypted nodes was restored",
    RestoredWithoutNode = "a restore point that lacks a node was restored",
    ManifestChanged = "a restore point failed because a manifest had changed",
    PauseExpired = "the time limit ended the pause of a WAL",
    Committed = "a transaction committed changes",
    Conflict = "a transaction failed with a conflict",
    Deadlock = "a transaction was the victim of a deadlock",
    SnapshotTooOld = "garbage collection passed the snapshot of a transaction",
    StatementRepeated = "a statement ran again on a newer snapshot",
    TableLoaded = "a transaction created a table that does not fit into one log record",
    UnknownCommitTookEffect = "a commit with unknown outcome took effect",
    CommittedAfterSnapshot = "a transaction committed on a node that had received a Raft snapshot",
    TicketDrawn = "a transaction that relies on a row lock committed",
    RecordsDelivered = "a partition got the records of a transaction",
    UnknownCommitDelivered = "a partition got the records of a commit with unknown outcome",
    CommittedInSeveralRanges = "a transaction committed changes in several ranges",
    CommittedInParts = "a large transaction committed in parts",
    DecidedOutside = "a group outside the ranges agreed to a transaction",
    RangeReturned = "a range moved to a node that had given it away before",
    RangeSplitBySize = "a range split because of its size",
    LeaderAsked = "a reader got data, or the permission to use the local replica, from the leader of a range",
}

impl CoveragePoint {
    /// Returns true if only runs with transactions reach this point. Such points are the last ones in the list.
    pub fn is_about_transactions(self) -> bool {
        self >= CoveragePoint::Committed
    }

    /// Returns true if only runs with Kafka's transactions reach this point.
    pub fn is_about_brokers(self) -> bool {
        (CoveragePoint::KafkaCommitted..=CoveragePoint::KafkaBatchSkipped).contains(&self)
    }

    /// Returns true if only runs with SQL reach this point.
    pub fn is_about_sql(self) -> bool {
        (CoveragePoint::SqlReadCommitted..CoveragePoint::PointRestored).contains(&self)
    }

    /// Returns true if only runs with restore points reach this point.
    pub fn is_about_restores(self) -> bool {
        (CoveragePoint::PointRestored..CoveragePoint::Committed).contains(&self)
    }
}

/// Counts how often each coverage point was reached.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Coverage {
    counts: Vec<u64>,
}

impl Default for Coverage {
    fn default() -> Coverage {
        Coverage { counts: vec![0; CoveragePoint::ALL.len()] }
    }
}

impl Coverage {
    /// Counts `point` if `reached` is true.
    pub fn sometimes(&mut self, point: CoveragePoint, reached: bool) {
        self.counts[point as usize] += u64::from(reached);
    }

    /// Returns how often `point` was reached.
    pub fn count(&self, point: CoveragePoint) -> u64 {
        self.counts[point as usize]
    }

    /// Adds the counts of another run.
    pub fn add(&mut self, other: &Coverage) {
        for (own, others) in self.counts.iter_mut().zip(&other.counts) {
            *own += others;
        }
    }

    /// Returns the coverage points that were never reached.
    pub fn unreached(&self) -> impl Iterator<Item = CoveragePoint> {
        CoveragePoint::ALL.iter().copied().filter(|point| self.count(*point) == 0)
    }
}

impl fmt::Display for Coverage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for point in CoveragePoint::ALL {
            writeln!(f, "{:9} {}", self.count(*point), point.text())?;
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unreached_points_are_listed() {
        let mut coverage = Coverage::default();
        coverage.sometimes(CoveragePoint::DiskFull, false);
        coverage.sometimes(CoveragePoint::Paused, true);
        let mut both = coverage.clone();
        both.add(&coverage);
        assert_eq!((both.count(CoveragePoint::Paused), both.count(CoveragePoint::DiskFull)), (2, 0));
        assert_eq!(both.unreached().count(), CoveragePoint::ALL.len() - 1);
        assert!(both.to_string().contains("2 a node was paused"));
    }
}

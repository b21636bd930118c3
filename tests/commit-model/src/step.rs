//! Defines the steps of a run. A step names no timestamp, so it keeps its meaning when earlier steps are removed.

use crate::workload::{Attempt, RangeId, TransactionId};

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum RequestKind {
    Prepare,
    Decide,
    /// Asks for the outcome, and aborts the attempt if it has none.
    Outcome,
    /// Tells a prepared range that the attempt has committed.
    Finish,
    /// Tells a prepared range that the attempt cannot commit.
    Withdraw,
}

/// Identifies a request to the leader of a range. Once sent, it can arrive at any time, and any number of times.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct RequestId {
    pub(crate) kind: RequestKind,
    pub(crate) attempt: Attempt,
    pub(crate) range: RangeId,
}

/// Chooses among the parties that could answer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Source {
    /// The current leader, the newest replica, or the latest answer.
    Newest,
    /// A deposed leader, the oldest replica that the rules allow, or the earliest answer.
    Oldest,
}

/// One step of one party. A step that is not possible has no effect.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Step {
    /// A coordinator takes its next step.
    Continue(TransactionId, Source),
    /// A coordinator stops waiting for an answer.
    TimeOut(TransactionId),
    /// A coordinator dies.
    Die(TransactionId),
    Arrive(RequestId),
    /// A deciding leader takes the next step of a commit: the timestamp, or the proposal.
    Commit(RangeId, Attempt),
    /// A majority stores and applies the next entry that the leader has proposed.
    Apply(RangeId),
    /// A range elects a leader, which lacks all entries that are not applied.
    Elect(RangeId),
    /// A transaction outside of the model takes a timestamp.
    TakeTimestamp,
    /// A prepared range asks for the outcome, or acts on the answer.
    Resolve(RangeId, Attempt),
    /// A deciding range tells the others to finish, or notes that they have.
    Release(RangeId, Attempt),
    /// A range drops its history, up to the timestamp that was issued this many timestamps ago.
    Collect(RangeId, usize),
    /// The outbox delivers its next record.
    Deliver,
}

//! Defines the configuration, inputs, effects and outcomes of a proposer.

use bytes::Bytes;
use core_types::{Error, NodeId};

use crate::{
    paxos::{Ballot, Reply, Request},
    replicas::Replicas,
    requirement::Requirement,
};

/// Operation that a proposer runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum OperationKind {
    /// A conditional write.
    Write,
    /// A linearizable read.
    Read,
}

#[derive(Clone, Debug)]
pub struct ProposerConfig {
    /// All replicas of the partition, and which of them are alive. All of them get the commits, even those that are not
    /// alive. So the caller learns from failed requests which replicas have missed a commit.
    pub replicas: Replicas,
    /// Replicas that must agree in each phase. The members of this requirement vote: they are the electorate.
    pub majority: Requirement,
    pub epoch: u64,
    /// Write or read.
    pub kind: OperationKind,
    /// Number of replicas that must have applied the write before the outcome is returned, in total or in each region.
    /// With `None` the proposer does not wait.
    pub commit_required: Option<Requirement>,
    /// Maximum number of ballots to try, at least 1.
    pub attempts: u32,
    /// Seed for the random delays between attempts.
    pub seed: u64,
}

#[derive(Debug)]
pub enum Input<R> {
    /// An acceptor has replied.
    Reply {
        /// The acceptor.
        from: NodeId,
        /// The acceptor's reply.
        reply: Reply,
    },
    /// An acceptor will not answer the request with this ballot. It may or may not have received the request.
    Lost {
        /// The acceptor.
        from: NodeId,
        /// The request's ballot.
        ballot: Ballot,
    },
    /// The rows requested by [`Effect::Read`].
    Rows(R),
    /// The rows could not be read.
    ReadFailed(Error),
    /// The answer to [`Effect::Decide`].
    Decided {
        /// The rows that the decision is based on.
        rows: R,
        /// The mutation to propose, or `None` if the condition is not met. An empty mutation counts as `None`.
        verdict: Result<Option<Bytes>, Error>,
    },
    /// The delay requested by [`Effect::WakeAt`] is over. Contains the next ballot.
    Wake(Ballot),
    /// The time for the whole operation is up.
    Timeout,
}

/// Effect that the caller of a proposer must execute.
#[derive(Debug)]
pub enum Effect<R> {
    /// Send a request to an acceptor.
    Send {
        /// The acceptor.
        to: NodeId,
        request: Request,
    },
    /// Read the rows that the condition depends on from a majority, and pass them to the proposer.
    Read,
    /// Evaluate the condition on the rows, and pass the decision to the proposer.
    Decide {
        /// Timestamp for the mutation's cells, in microseconds since 1970. It is above the timestamps of all earlier
        /// conditional writes to the partition. There is one exception: if another proposer has used a higher ballot
        /// meanwhile, the rows may contain a later timestamp. The acceptors then reject the proposal.
        timestamp: i64,
        /// The current rows.
        rows: R,
    },
    /// After a delay, pass a new ballot to the proposer ([`Input::Wake`]). [`Ballot::above`] creates the ballot.
    WakeAt {
        /// The delay in microseconds. It may be 0.
        delay_us: u64,
        /// The next attempt must use a higher ballot than this.
        above: Ballot,
    },
    /// Return the outcome. This is the last effect.
    Finish(Outcome<R>),
}

/// Outcome of a conditional write or a linearizable read.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Outcome<R> {
    /// The write was chosen, and as many acceptors as required have applied it.
    Applied {
        /// The rows that the decision was based on.
        rows: R,
    },
    /// The condition was not met. Nothing was written, and nothing will be.
    NotMet {
        /// The rows that the decision was based on.
        rows: R,
    },
    /// The read was successful.
    Read {
        /// The rows read.
        rows: R,
    },
    /// The write may or may not have happened, and may still happen.
    Uncertain {
        /// Number of acceptors that confirmed the last step.
        received: u32,
        /// Number of acceptors that had to confirm the last step.
        required: u32,
    },
    /// Other proposers interfered until no attempts were left. Nothing was written.
    Contended,
    /// Too few acceptors answered. Nothing was written.
    TooFewAnswers {
        /// Number of acceptors that confirmed the last step.
        received: u32,
        /// Number of acceptors that had to confirm the last step.
        required: u32,
    },
    /// The electorate has changed. Nothing was written.
    ElectorateChanged,
    /// The rows could not be read, or the decision failed. Nothing was written.
    Failed(Error),
}

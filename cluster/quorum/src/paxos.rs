//! Implements Paxos for one partition: a sequence of conditional writes, each decided by a majority of replicas.
//!
//! **Basic algorithm** (Lamport, "Paxos Made Simple", 2001, sections 2.2 and 2.3). A proposer takes a [`Ballot`] (a
//! proposal number) that has never been used.
//!
//! 1. *Prepare* (phase 1): The proposer asks the replicas, here *acceptors*, to promise that they accept nothing with a
//!    lower ballot. Each promise contains the newest decree (the proposed value) that the acceptor has accepted.
//! 2. *Accept* (phase 2): After promises from a majority, the proposer asks the acceptors to accept a decree. If the
//!    promises contained decrees, the proposer must use the newest of these, because it may have been chosen already.
//!    Otherwise the proposer uses its own.
//!
//! A decree is *chosen* when a majority has accepted it under one ballot. Any two majorities share an acceptor. Every
//! later proposer therefore sees the chosen decree, and can only propose this decree again.
//!
//! **From one decree to a sequence** (Cassandra's lightweight transactions, CEP-14 "Paxos Improvements", known as Paxos
//! v2). A chosen decree is *committed*: its mutation is applied to the table, and sent to every replica together with
//! its ballot. An acceptor forgets accepted decrees at or below the newest commit that it knows. Then the next decree
//! can be proposed. A conditional write has these steps (see [`Proposer`]):
//!
//! ```text
//! prepare --> finish the newest accepted decree of another proposer, if it is uncommitted; prepare again
//!         --> make the newest commit known to a majority, if it is not
//!         --> read the rows at quorum --> decide --> accept --> commit --> answer
//! ```
//!
//! A linearizable read has the same steps with an empty decree.
//!
//! **Durability.** An acceptor that forgets a promise breaks the algorithm (section 2.5 of the paper). An [`Acceptor`]
//! therefore returns its reply as [`AcceptorAnswer::AfterSync`]. The caller can release the reply only with a
//! [`SyncProof`], which shows that the acceptor's record is on disk.
//!
//! **Changes of the electorate.** The electorate is the set of replicas that vote. (The other replicas only apply the
//! commits. This makes it possible that only one region votes.) Each electorate has an epoch, which every prepare and
//! accept request contains. An acceptor accepts requests of its own epoch and of the one before, so operations in
//! progress can continue. The caller replaces the electorate in steps, and must follow two rules:
//!
//! - Majorities of successive epochs share an acceptor. Between two electorates, there are at least two epochs in which
//!   proposers need a majority of each of them ([`Requirement::joint`](crate::Requirement::joint)).
//! - Before the new electorate votes alone, most of the old acceptors must reject the first epoch for good, even after
//!   a crash. Then a linearizable read finishes what was chosen under the first epoch, and makes it known to a majority
//!   of the new electorate. Only afterwards, the new replicas copy the rows.
//!
//! **Uncertain outcomes.** If a proposer stops after it has sent an accept request, another proposer may still finish
//! the decree. The [`Outcome`] is then *uncertain*, unless the proposer can prove that its decree was chosen, or that
//! it never will be. Two fields of a decree make such proofs possible (see `proposer.rs`): `origin` is the ballot under
//! which the decree was first proposed, and `base` is the newest commit that its proposer had seen.
//!
//! Possible improvements that are not implemented:
//!
//! - Combining the read with the prepare saves one round trip (CEP-14, section "combined prepare and read").
//! - Read promises make a linearizable read take one round trip if a majority agrees on the newest commit.
//! - A leader that skips the prepare (Multi-Paxos).

mod acceptor;
mod codec;
mod message_codec;
#[cfg(test)]
mod message_traces;
mod proposer;
mod proposer_io;
#[cfg(test)]
mod simulation;

use bytes::Bytes;
use core_types::{Hlc, NodeId};

pub use acceptor::{Acceptor, AcceptorAnswer, AcceptorRecord, HeldReply, SyncProof};
pub use proposer::Proposer;
pub use proposer_io::{Effect, Input, OperationKind, Outcome, ProposerConfig};

/// Proposal number. Ballots are totally ordered, and each is used by one proposer only once.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default)]
pub struct Ballot {
    /// Time of the ballot, which is compared first.
    pub time: Hlc,
    /// The proposer's node, which is compared second.
    pub node: NodeId,
}

impl Ballot {
    /// Ballot below all ballots that proposers use.
    pub const ZERO: Ballot = Ballot { time: Hlc(0), node: NodeId(0) };

    /// Returns the ballot's time in microseconds since 1970. Cells written under the ballot have this timestamp.
    pub fn micros(self) -> i64 {
        self.time.0 as i64
    }

    /// Returns a new ballot of `node` that is above `floor`. Its time is `now`, or the time just after that of `floor`
    /// if this is later. A higher node id with the same time would not be enough, because the time becomes the
    /// timestamp of the written cells. `now` must be a value that the node's clock has never returned before. If the
    /// ballot's time is later than `now`, the caller must advance the clock to the ballot's time.
    pub fn above(floor: Ballot, now: Hlc, node: NodeId) -> Ballot {
        Ballot { time: now.max(Hlc(floor.time.0 + 1)), node }
    }
}

/// Value that the proposers agree on: an encoded mutation, or nothing.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Decree {
    /// The ballot under which the decree was first proposed. It stays the same if another proposer finishes the decree.
    pub origin: Ballot,
    /// Ballot of the newest commit that the proposer knew when it first proposed the decree.
    pub base: Ballot,
    /// The mutation. An empty decree writes nothing, and only prevents older decrees from being chosen.
    pub value: Bytes,
}

impl Decree {
    /// Returns true if the decree writes nothing.
    pub fn is_empty(&self) -> bool {
        self.value.is_empty()
    }
}

/// A decree with the ballot under which it was proposed.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct BallotedDecree {
    pub ballot: Ballot,
    pub decree: Decree,
}

/// Request of a proposer to an acceptor.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Request {
    /// Asks for a promise to accept nothing below this ballot.
    Prepare {
        /// The proposer's ballot.
        ballot: Ballot,
        /// Epoch of the electorate.
        epoch: u64,
    },
    /// Asks the acceptor to accept this decree, unless it has promised a higher ballot.
    Accept {
        balloted_decree: BallotedDecree,
        /// Epoch of the electorate.
        epoch: u64,
    },
    /// Announces that this decree was chosen, so that the acceptor applies it.
    Commit {
        balloted_decree: BallotedDecree,
        /// If true, the acceptor keeps the mutation, so that it can report the mutation to other proposers. This is not
        /// needed if there is only one acceptor.
        keep: bool,
    },
    /// Announces a commit whose rows the acceptor already has, so that it does not apply the mutation. Callers replace
    /// the commit by this request if the mutation is too old to be applied ([`Proposer::informing`]).
    Inform { balloted_decree: BallotedDecree },
}

impl Request {
    /// Returns the ballot of the request. The reply contains the same ballot.
    pub fn ballot(&self) -> Ballot {
        match self {
            Request::Prepare { ballot, .. } => *ballot,
            Request::Accept { balloted_decree: vote, .. }
            | Request::Commit { balloted_decree: vote, .. }
            | Request::Inform { balloted_decree: vote } => vote.ballot,
        }
    }
}

/// Reply of an acceptor to the request with the same ballot.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Reply {
    pub ballot: Ballot,
    /// The acceptor's answer.
    pub body: ReplyBody,
}

/// Answer of an acceptor.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ReplyBody {
    /// The acceptor has promised the ballot.
    Promised {
        /// The decree that the acceptor accepted last, unless the acceptor knows a commit at or above the decree's
        /// ballot.
        accepted: Option<BallotedDecree>,
        /// The newest commit that the acceptor knows.
        committed: Option<BallotedDecree>,
    },
    /// The acceptor has accepted the decree.
    Accepted,
    /// The decree is applied and on disk.
    Committed,
    /// The acceptor has promised a higher ballot, or has committed this or a higher one.
    Rejected {
        /// The highest ballot that the acceptor has promised or committed.
        promised: Ballot,
        /// The highest ballot under which the acceptor has ever accepted or committed anything. If it is below the
        /// request's ballot, the acceptor has never accepted the request's decree and never will.
        seen: Ballot,
    },
    /// The acceptor rejects the epoch of the request, because its own is more than one epoch later, or earlier.
    ElectorateChanged {
        /// The acceptor's epoch.
        epoch: u64,
    },
}

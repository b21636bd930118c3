//! Defines the events with which the event loop drives Paxos rounds and acceptors.

use api::{CasOutcome, CasRequest, Completion, Page, ReadRequest};
use bytes::Bytes;
use core_types::{Encoder, Error, MemoryReservation, NodeId, TableId};
use quorum::paxos::{Acceptor, Ballot, BallotedDecree, Reply, Request};
use rpc::Responder;

/// Table and key of a partition.
pub type PartitionId = (TableId, Bytes);

/// An event for the [`PaxosDriver`](crate::PaxosDriver).
pub enum PaxosEvent {
    /// A client requests a conditional write.
    Write { cas: CasRequest, completion: Completion<CasOutcome>, reservation: MemoryReservation },
    /// A client requests a read that is linearizable with conditional writes.
    Read { read: ReadRequest, completion: Completion<Page>, reservation: MemoryReservation },
    /// The state of a partition's acceptor was read from the disk.
    AcceptorLoaded { partition: PartitionId, stored: Result<StoredAcceptor, Error> },
    /// The rows that the active Paxos round of a partition needs were read. `number` identifies the read.
    RowsRead { partition: PartitionId, number: u64, page: Result<Page, Error> },
    /// The record of an acceptor is durable. `number` identifies the record.
    RecordDurable { number: u64 },
    /// A proposer on another node has sent a request to an acceptor on this node.
    Request(RemoteRequest),
    /// The acceptor on the node `from` has replied to the request with this ballot, or will not reply.
    Reply { partition: PartitionId, from: NodeId, ballot: Ballot, reply: Result<Reply, Error> },
    /// Another owner of a partition has missed a commit. `value` is the encoded mutation.
    CommitMissed { partition: PartitionId, owner: NodeId, value: Bytes },
    /// The acceptors that have promised in a Paxos round now have the rows of an old commit, or some could not get
    /// them.
    RowsPassedOn { partition: PartitionId, commit: BallotedDecree, outcome: Result<(), Error> },
}

/// A request of a proposer on another node.
pub struct RemoteRequest {
    pub(crate) proposer: NodeId,
    pub(crate) partition: PartitionId,
    pub(crate) request: Request,
    pub(crate) requester: RemoteRequester,
}

/// A proposer on another node, which waits for the reply of an acceptor.
pub(crate) struct RemoteRequester {
    pub(crate) responder: Responder,
    pub(crate) _reservation: MemoryReservation,
}

impl RemoteRequester {
    /// Sends the acceptor's reply, or the reason why it did not handle the request.
    pub(crate) fn answer(self, reply: Result<Reply, Error>) {
        let answer = reply.map(|reply| {
            let mut out = Encoder::new();
            reply.encode(&mut out);
            Bytes::from(out.into_vec())
        });
        self.responder.respond(answer);
    }
}

/// An acceptor whose state was read from its table.
#[derive(Default)]
pub struct StoredAcceptor {
    pub(crate) acceptor: Acceptor,
    /// Timestamp of the cell with the state. Each later state has a higher one, independently of all clocks.
    pub(crate) timestamp: i64,
}

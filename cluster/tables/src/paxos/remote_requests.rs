//! Carries requests from proposers to acceptors on other nodes, as calls of the service [`ServiceId::Paxos`].
//!
//! ```text
//! request = schema epoch u64 | table u64 | partition key bytes | request of the proposer
//! answer  = reply of the acceptor
//! ```
//! `quorum/src/paxos/message_codec.rs` describes the messages of proposers and acceptors.

use std::{sync::Arc, time::Duration};

use api::on_completion;
use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder, Error, MAX_PARTITION_KEY_BYTES, NodeId, TableId};
use quorum::paxos::{Reply, Request};
use rpc::{Responder, Service, ServiceId};
use transport::IncomingMessage;

use crate::{
    context::TablesContext,
    host::TablesEvent,
    paxos_event::{PartitionId, PaxosEvent, RemoteRequest, RemoteRequester},
};

/// Memory of a request in addition to its message, in bytes.
const REQUEST_OVERHEAD_BYTES: usize = 512;

/// Sends a request to the acceptor of a partition on the node `to`. Its reply arrives as an event, and so does the
/// reason if there is no reply within `limit`. Another event says that the node has missed a commit.
pub(super) fn call_acceptor(
    context: &Arc<TablesContext>,
    partition: &PartitionId,
    to: NodeId,
    request: Request,
    limit: Duration,
) {
    let message = encode(context.schema_epoch(), partition, &request);
    let (events, partition) = (context.clone(), partition.clone());
    let completion = on_completion(move |answer: Result<Bytes, Error>| {
        let reply = answer.and_then(|answer| Ok(Reply::decode(&mut Decoder::new(&answer))?));
        let ballot = request.ballot();
        if reply.is_err()
            && let Request::Commit { balloted_decree, .. } = request
        {
            let (partition, value) = (partition.clone(), balloted_decree.decree.value);
            events.post(TablesEvent::Paxos(PaxosEvent::CommitMissed { partition, owner: to, value }));
        }
        events.post(TablesEvent::Paxos(PaxosEvent::Reply { partition, from: to, ballot, reply }));
    });
    context.rpc.call(to, ServiceId::Paxos, message, limit, completion);
}

/// Receives the requests of proposers on other nodes, and passes them to the event loop.
pub(crate) struct PaxosService {
    pub(crate) context: Arc<TablesContext>,
}

impl Service for PaxosService {
    fn handle(&self, proposer: NodeId, message: IncomingMessage, responder: Responder) {
        let received = decode(&message).map_err(Error::from).and_then(|decoded| {
            // This memory is reserved until the request is answered, so the number of unfinished requests is limited.
            Ok((decoded, self.context.admit(REQUEST_OVERHEAD_BYTES + message.len())?))
        });
        drop(message);
        let ((epoch, partition, request), reservation) = match received {
            Ok(received) => received,
            Err(cause) => return responder.respond(Err(cause)),
        };
        let (context, limit) = (self.context.clone(), responder.time_left());
        let requester = RemoteRequester { responder, _reservation: reservation };
        // The table may be so new that this node does not know it yet.
        let action = move |known: Result<(), Error>| match known {
            Ok(()) => {
                let remote = RemoteRequest { proposer, partition, request, requester };
                context.post(TablesEvent::Paxos(PaxosEvent::Request(remote)));
            }
            Err(cause) => requester.answer(Err(cause)),
        };
        self.context.after_schema(epoch, limit, Box::new(action));
    }
}

fn encode(schema_epoch: u64, (table, key): &PartitionId, request: &Request) -> Bytes {
    let mut out = Encoder::new();
    out.u64(schema_epoch);
    out.u64(table.0);
    out.bytes(key);
    request.encode(&mut out);
    out.into_vec().into()
}

fn decode(message: &[u8]) -> Result<(u64, PartitionId, Request), DecodeError> {
    let mut reader = Decoder::new(message);
    let (schema_epoch, table) = (reader.u64("schema epoch")?, TableId(reader.u64("table")?));
    let key = reader.bytes("partition key")?;
    if key.len() > MAX_PARTITION_KEY_BYTES {
        return Err(DecodeError("partition key"));
    }
    let request = Request::decode(&mut reader)?;
    reader.end("paxos request")?;
    Ok((schema_epoch, (table, Bytes::copy_from_slice(key)), request))
}

#[cfg(test)]
mod tests {
    use core_types::Hlc;
    use proptest::prelude::*;
    use quorum::paxos::Ballot;

    use super::*;

    proptest! {
        #[test]
        fn requests_round_trip_and_truncation_is_rejected(
            numbers: [u64; 3],
            key: Vec<u8>,
            time in 0..1_u64 << 60,
        ) {
            let [schema_epoch, table, epoch] = numbers;
            let partition = (TableId(table), Bytes::from(key));
            let request = Request::Prepare { ballot: Ballot { time: Hlc(time), node: NodeId(3) }, epoch };
            let message = encode(schema_epoch, &partition, &request);
            prop_assert_eq!(decode(&message), Ok((schema_epoch, partition, request)));
            for cut in 0..message.len() {
                prop_assert!(decode(&message[..cut]).is_err());
            }
        }
    }

    #[test]
    fn a_partition_key_that_is_too_long_is_rejected() {
        let request = Request::Prepare { ballot: Ballot::ZERO, epoch: 1 };
        let message = |bytes| encode(1, &(TableId(1), Bytes::from(vec![0; bytes])), &request);
        assert!(decode(&message(MAX_PARTITION_KEY_BYTES)).is_ok());
        assert!(decode(&message(MAX_PARTITION_KEY_BYTES + 1)).is_err());
    }
}

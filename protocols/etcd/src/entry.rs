//! Defines the entries of the replicated log, and the outcome that the state machine returns for each of them.

use bytes::Bytes;
use core_types::{Decoder, Encoder, Error};
use protocol_common::grpc::Code;

use crate::{
    errors::EtcdError,
    messages::{
        AlarmMember, AlarmRequest, CompactionRequest, DeleteRangeRequest, KeyValue, LeaseGrantRequest,
        LeaseRevokeRequest, PutRequest, RequestOp, TxnRequest, request_op::Request,
    },
};

/// An entry of the log. Stored entries may have the tag 100, which has no meaning.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Entry {
    /// The command. `None` if the entry contains no known one.
    #[prost(oneof = "Command", tags = "1, 2, 3, 4, 5, 6, 7, 8, 9, 10, 11")]
    pub(crate) command: Option<Command>,
}

impl From<Command> for Entry {
    fn from(command: Command) -> Entry {
        Entry { command: Some(command) }
    }
}

/// A change of the replicated state.
#[derive(Clone, PartialEq, prost::Oneof)]
pub(crate) enum Command {
    #[prost(message, tag = "1")]
    Put(PutRequest),
    #[prost(message, tag = "2")]
    DeleteRange(DeleteRangeRequest),
    #[prost(message, tag = "3")]
    Txn(TxnRequest),
    #[prost(message, tag = "4")]
    Compact(CompactionRequest),
    #[prost(message, tag = "5")]
    LeaseGrant(LeaseGrantRequest),
    #[prost(message, tag = "6")]
    LeaseRevoke(LeaseRevokeRequest),
    #[prost(message, tag = "7")]
    Alarm(AlarmRequest),
    #[prost(message, tag = "8")]
    RemoveObsolete(RemoveObsolete),
    #[prost(message, tag = "9")]
    Restore(RestoreStep),
    #[prost(message, tag = "10")]
    JumpAhead(JumpAhead),
    #[prost(message, tag = "11")]
    Decide(Decide),
}

impl Command {
    /// Returns whether the command may enlarge the state.
    pub(crate) fn adds_data(&self) -> bool {
        match self {
            Command::Put(_) | Command::LeaseGrant(_) | Command::Restore(_) => true,
            Command::Txn(request) => has_puts(request),
            Command::Decide(decide) => {
                decide.request.as_ref().is_some_and(|request| !request.puts.is_empty())
            }
            Command::DeleteRange(_)
            | Command::Compact(_)
            | Command::LeaseRevoke(_)
            | Command::Alarm(_)
            | Command::RemoveObsolete(_)
            | Command::JumpAhead(_) => false,
        }
    }
}

fn has_puts(request: &TxnRequest) -> bool {
    request.success.iter().chain(&request.failure).any(|RequestOp { request }| match request {
        Some(Request::RequestPut(_)) => true,
        Some(Request::RequestTxn(nested)) => has_puts(nested),
        Some(Request::RequestRange(_) | Request::RequestDeleteRange(_)) | None => false,
    })
}

/// Removes a part of the compacted history from the state store.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct RemoveObsolete {
    /// Keys of the state store.
    #[prost(bytes = "bytes", repeated, tag = "1")]
    pub(crate) keys: Vec<Bytes>,
    /// Once these keys are removed, no history before this revision remains.
    #[prost(int64, tag = "2")]
    pub(crate) before: i64,
}

/// Raises the revision and compacts all history, because the whole cluster was restored or forked.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct JumpAhead {
    /// Id of the cluster's restoration ([`api::Restoration`]).
    #[prost(uint64, tag = "1")]
    pub(crate) restoration: u64,
    /// Number by which the revision rises.
    #[prost(uint64, tag = "2")]
    pub(crate) distance: u64,
}

/// Decides a transaction of SQL; see [`api::DecidingGroup::decide`]. The response is the byte 1 if it commits, and else 0.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Decide {
    #[prost(uint64, tag = "1")]
    pub(crate) timestamp: u64,
    #[prost(uint64, tag = "2")]
    pub(crate) oldest_pending: u64,
    /// `None` refuses the transaction.
    #[prost(message, optional, tag = "3")]
    pub(crate) request: Option<DecisionRequest>,
}

/// The part of such a transaction that concerns etcd. All its changes get one revision.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct DecisionRequest {
    #[prost(message, repeated, tag = "1")]
    pub(crate) conditions: Vec<Condition>,
    #[prost(message, repeated, tag = "2")]
    pub(crate) puts: Vec<PutRequest>,
    #[prost(bytes = "bytes", repeated, tag = "3")]
    pub(crate) deleted: Vec<Bytes>,
}

/// The encoded form of an [`api::KeysCondition`]. `key` and `range_end` are those of a range request.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct Condition {
    #[prost(bytes = "bytes", tag = "1")]
    pub(crate) key: Bytes,
    #[prost(bytes = "bytes", tag = "2")]
    pub(crate) range_end: Bytes,
    #[prost(int64, tag = "3")]
    pub(crate) revision: i64,
    #[prost(uint64, tag = "4")]
    pub(crate) count: u64,
}

/// A step of the restoration of a snapshot.
#[derive(Clone, PartialEq, Eq, prost::Message)]
pub struct RestoreStep {
    /// Random number of the restoration, which distinguishes it from earlier attempts.
    #[prost(uint64, tag = "1")]
    pub restoration: u64,
    /// Number of the step, counted from 0.
    #[prost(uint64, tag = "2")]
    pub number: u64,
    /// Part of the snapshot, from [`SnapshotFile::send_parts`](crate::SnapshotFile::send_parts).
    #[prost(bytes = "bytes", tag = "3")]
    pub part: Bytes,
}

/// A part of a snapshot that is restored.
#[derive(Clone, PartialEq, prost::Message)]
pub(crate) struct SnapshotPart {
    /// Revision of the snapshot. Only the first part contains it, and nothing else.
    #[prost(int64, tag = "1")]
    pub(crate) revision: i64,
    #[prost(message, repeated, tag = "2")]
    pub(crate) leases: Vec<LeaseGrantRequest>,
    /// Versions of keys, in the order of their revisions. The version number 0 means that the key was deleted.
    #[prost(message, repeated, tag = "3")]
    pub(crate) versions: Vec<KeyValue>,
    /// All alarms. Only the last part contains them.
    #[prost(message, repeated, tag = "4")]
    pub(crate) alarms: Vec<AlarmMember>,
    #[prost(bool, tag = "5")]
    pub(crate) is_last: bool,
}

#[derive(Clone, Debug, PartialEq)]
pub(crate) struct Outcome {
    /// Revision of the store after the entry.
    pub(crate) revision: i64,
    /// The encoded response without its header, or the reason why the entry changed nothing.
    pub(crate) response: Result<Bytes, EtcdError>,
}

/// Length of the start of an encoded outcome: the revision and the code.
const HEADER_BYTES: usize = 12;

impl Outcome {
    /// Encodes the outcome, which may be sent to another node.
    pub(crate) fn encode(&self) -> Bytes {
        let (code, body) = match &self.response {
            Ok(response) => (Code::Ok, &response[..]),
            Err(error) => (error.code, error.message.as_bytes()),
        };
        let mut out = Encoder::with_capacity(HEADER_BYTES + body.len());
        out.i64(self.revision);
        out.u32(code as u32);
        out.raw(body);
        out.into_vec().into()
    }

    /// Decodes what [`Outcome::encode`] returned.
    pub(crate) fn decode(encoded: Bytes) -> Result<Outcome, Error> {
        let mut header = Decoder::new(&encoded);
        let (revision, code) = (header.i64("revision")?, header.u32("code")?);
        let body = encoded.slice(HEADER_BYTES..);
        let response = match Code::from(code) {
            Code::Ok => Ok(body),
            code => Err(EtcdError::new(code, String::from_utf8_lossy(&body).into_owned())),
        };
        Ok(Outcome { revision, response })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::errors::COMPACTED;

    #[test]
    fn outcomes_keep_their_errors() {
        for response in [Ok(Bytes::from_static(b"\0response")), Ok(Bytes::new()), Err(COMPACTED)] {
            let outcome = Outcome { revision: 7, response };
            assert_eq!(Outcome::decode(outcome.encode()), Ok(outcome));
        }
        assert!(Outcome::decode(Bytes::from_static(b"short")).is_err());
    }
}

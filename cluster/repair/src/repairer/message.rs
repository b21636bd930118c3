//! Encodes the requests that nodes send to each other to compare their replicas.
//!
//! ```text
//! request = table u64 | schema epoch u64 | ring version u64 | kind u8 | content
//! 1 begin      empty                                            answer: time of the purge u32
//! 2 digest     digests                                          answer: digests
//! 3 read       read request                                     answer: raw page
//! 4 sessions   owner u64 | reason u8                            answer: empty
//! 5 result     last token i64 | start u64 | absent nodes | purge floor u64
//!                                                               answer: empty
//! 6 decrees    search for decrees                               answer: search for decrees
//! 7 settle     search for decrees                               answer: search for decrees
//! 8 survey     tables | digests                                 answer: (digests | acceptors u8) for each table
//! 9 load       source u64 | remaining rows                      answer: 0 | 1 remaining rows
//! 10 chunk     remaining rows                                   answer: sorted chunk
//! ```

use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder, Hlc, NodeId, TableId, Token};
use lsm::ReadSpec;

use super::{
    decree_search::DecreeSearch, file_load::RemainingRows, schedule::SessionReason, survey::SurveyRequest,
};
use crate::range_digest::RangeDigest;

const BEGIN: u8 = 1;
const DIGEST: u8 = 2;
const READ: u8 = 3;
const REQUEST: u8 = 4;
const RESULT: u8 = 5;
const DECREES: u8 = 6;
const SETTLE: u8 = 7;
const SURVEY: u8 = 8;
const LOAD: u8 = 9;
const CHUNK: u8 = 10;

/// A request about the replicas of one table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct RepairRequest {
    pub(crate) table: TableId,
    /// Epoch of the sender's schema.
    pub(crate) schema_epoch: u64,
    /// Version of the ring from which the sender knows the owners.
    pub(crate) ring_version: u64,
    pub(crate) content: RequestContent,
}

/// Content of a request about the replicas of one table.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum RequestContent {
    /// Begins a session. The answer follows when everything that the receiver has accepted before can be read. It
    /// contains the time before which the receiver may have purged deletions, in seconds since 1970.
    Begin,
    /// Continues the digests of a range.
    Digest(RangeDigest),
    /// Reads everything that is stored for the selected rows.
    Read(ReadSpec),
    /// Requests sessions soon for all ranges of this owner.
    RequestSessions(NodeId, SessionReason),
    /// Reports the result of a session to the owners of its range.
    Result(SessionResult),
    /// Continues the search for unfinished decrees.
    FindDecrees(DecreeSearch),
    /// Continues to finish the conditional writes of a range whose owners change: see [`super::decree_settlement`].
    SettleDecrees(DecreeSearch),
    /// Begins a session like [`RequestContent::Begin`], for several tables of a keyspace: see [`super::survey`].
    Survey(SurveyRequest),
    /// Lets a new owner load the next file from this old owner: see [`super::file_load`].
    Load(NodeId, RemainingRows),
    /// Reads the next chunk of such a file.
    Chunk(RemainingRows),
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SessionResult {
    /// Last token of the range that was compared.
    pub(crate) last: Token,
    /// Time at which the session began, in microseconds since 1970. All owners that took part have everything that one
    /// of them had accepted before.
    pub(crate) started_micros: u64,
    /// Owners that did not take part. The session is complete if there are none.
    pub(crate) absent: Vec<NodeId>,
    /// New purge floor of the range, or 0 if the session is incomplete.
    pub(crate) purge_floor: Hlc,
}

impl RepairRequest {
    pub(crate) fn encode(&self) -> Bytes {
        let mut out = Encoder::new();
        out.u64(self.table.0);
        out.u64(self.schema_epoch);
        out.u64(self.ring_version);
        match &self.content {
            RequestContent::Begin => out.u8(BEGIN),
            RequestContent::Digest(digest) => {
                out.u8(DIGEST);
                digest.encode(&mut out);
            }
            RequestContent::Read(spec) => {
                out.u8(READ);
                spec.encode(&mut out);
            }
            RequestContent::RequestSessions(owner, reason) => {
                out.u8(REQUEST);
                out.u64(owner.0);
                out.u8(*reason as u8);
            }
            RequestContent::Result(SessionResult { last, started_micros, absent, purge_floor }) => {
                out.u8(RESULT);
                out.i64(*last);
                out.u64(*started_micros);
                out.list(absent, |out, node| out.u64(node.0));
                out.u64(purge_floor.0);
            }
            RequestContent::FindDecrees(search) => {
                out.u8(DECREES);
                search.encode(&mut out);
            }
            RequestContent::SettleDecrees(search) => {
                out.u8(SETTLE);
                search.encode(&mut out);
            }
            RequestContent::Survey(survey) => {
                out.u8(SURVEY);
                survey.encode(&mut out);
            }
            RequestContent::Load(source, rows) => {
                out.u8(LOAD);
                out.u64(source.0);
                rows.encode(&mut out);
            }
            RequestContent::Chunk(rows) => {
                out.u8(CHUNK);
                rows.encode(&mut out);
            }
        }
        out.into_vec().into()
    }

    /// Decodes a request that [`RepairRequest::encode`] wrote.
    pub(crate) fn decode(request: &[u8]) -> Result<RepairRequest, DecodeError> {
        let mut reader = Decoder::new(request);
        let table = TableId(reader.u64("table")?);
        let (schema_epoch, ring_version) = (reader.u64("schema epoch")?, reader.u64("ring version")?);
        let content = match reader.u8("kind of repair request")? {
            BEGIN => RequestContent::Begin,
            DIGEST => RequestContent::Digest(RangeDigest::decode(&mut reader)?),
            READ => RequestContent::Read(ReadSpec::decode(&mut reader)?),
            REQUEST => {
                let owner = NodeId(reader.u64("owner")?);
                let reason = match reader.u8("reason for sessions")? {
                    0 => SessionReason::MissedRows,
                    1 => SessionReason::Deletions,
                    _ => return Err(DecodeError("reason for sessions")),
                };
                RequestContent::RequestSessions(owner, reason)
            }
            RESULT => RequestContent::Result(SessionResult {
                last: reader.i64("last token")?,
                started_micros: reader.u64("start of the session")?,
                absent: reader.list("absent nodes", |reader| reader.u64("node").map(NodeId))?,
                purge_floor: Hlc(reader.u64("purge floor")?),
            }),
            DECREES => RequestContent::FindDecrees(DecreeSearch::decode(&mut reader)?),
            SETTLE => RequestContent::SettleDecrees(DecreeSearch::decode(&mut reader)?),
            SURVEY => RequestContent::Survey(SurveyRequest::decode(&mut reader)?),
            LOAD => RequestContent::Load(NodeId(reader.u64("source")?), RemainingRows::decode(&mut reader)?),
            CHUNK => RequestContent::Chunk(RemainingRows::decode(&mut reader)?),
            _ => return Err(DecodeError("kind of repair request")),
        };
        reader.end("repair request")?;
        Ok(RepairRequest { table, schema_epoch, ring_version, content })
    }
}

#[cfg(test)]
mod tests {
    use core_types::{MAX_TOKEN, MIN_TOKEN};
    use proptest::prelude::*;
    use tables::raw_pages::page_spec;

    use super::*;

    #[test]
    fn requests_round_trip() {
        let (table, tokens) = (TableId(7), (MIN_TOKEN, MAX_TOKEN));
        let absent = vec![NodeId(2), NodeId(9)];
        let result = SessionResult { last: -3, started_micros: 1 << 50, absent, purge_floor: Hlc(1 << 49) };
        for content in [
            RequestContent::Begin,
            RequestContent::Digest(RangeDigest::of_parts(tokens, 64, 5)),
            RequestContent::Read(page_spec(table, tokens, None)),
            RequestContent::RequestSessions(NodeId(3), SessionReason::MissedRows),
            RequestContent::RequestSessions(NodeId(3), SessionReason::Deletions),
            RequestContent::Result(result),
            RequestContent::FindDecrees(DecreeSearch::new(tokens)),
            RequestContent::SettleDecrees(DecreeSearch::new(tokens)),
            RequestContent::Survey(SurveyRequest {
                tables: vec![table],
                empty_digest: RangeDigest::of_parts(tokens, 1, 5),
            }),
            RequestContent::Load(NodeId(2), RemainingRows { from: "key".into(), last: 9 }),
            RequestContent::Chunk(RemainingRows { from: "key".into(), last: 9 }),
        ] {
            let request = RepairRequest { table, schema_epoch: 4, ring_version: 2, content };
            let bytes = request.encode();
            assert_eq!(RepairRequest::decode(&bytes), Ok(request));
            assert!((0..bytes.len()).all(|length| RepairRequest::decode(&bytes[..length]).is_err()));
        }
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_never_panic(kind in 0u8..12, content: Vec<u8>) {
            let _ = RepairRequest::decode(&[&[0; 24][..], &[kind], &content[..]].concat());
        }
    }
}

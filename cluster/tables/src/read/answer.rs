//! Defines what a replica can answer to a read, and encodes the messages of reads between nodes.
//!
//! ```text
//! request = kind u8 (1 page, 2 raw page) | schema epoch u64 | ring version u64 | read request
//! answer  = 0 | schema epoch u64             the table does not exist in this schema
//!         | 1 | page or raw page
//! ```

use api::Page;
use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder};
use lsm::{
    RawPage, ReadSpec,
    tree::{ReadTier, TreeError},
};

use crate::context::TablesContext;

/// Answer of a replica to a read: a finished [`Page`], or a [`RawPage`], which can be merged with those of other
/// replicas.
pub(super) trait ReplicaAnswer: Send + Sized + 'static {
    /// Says in a request which answer is wanted.
    const KIND: AnswerKind;

    /// Reads the answer from this node's tables.
    fn read(context: &TablesContext, spec: &ReadSpec, tier: ReadTier) -> Result<Self, TreeError>;

    fn put(&self, out: &mut Encoder);

    fn take(reader: &mut Decoder<'_>) -> Result<Self, DecodeError>;
}

impl ReplicaAnswer for Page {
    const KIND: AnswerKind = AnswerKind::Page;

    fn read(context: &TablesContext, spec: &ReadSpec, tier: ReadTier) -> Result<Page, TreeError> {
        context.store.read(spec, tier)
    }

    fn put(&self, out: &mut Encoder) {
        self.encode(out);
    }

    fn take(reader: &mut Decoder<'_>) -> Result<Page, DecodeError> {
        Page::decode(reader)
    }
}

impl ReplicaAnswer for RawPage {
    const KIND: AnswerKind = AnswerKind::RawPage;

    fn read(context: &TablesContext, spec: &ReadSpec, tier: ReadTier) -> Result<RawPage, TreeError> {
        context.read_raw(spec, tier)
    }

    fn put(&self, out: &mut Encoder) {
        self.encode(out);
    }

    fn take(reader: &mut Decoder<'_>) -> Result<RawPage, DecodeError> {
        RawPage::decode(reader)
    }
}

/// Kind of the answer that a coordinator wants.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum AnswerKind {
    Page = 1,
    RawPage = 2,
}

/// First part of a read request between nodes. The [`ReadSpec`] follows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RequestHeader {
    pub(super) kind: AnswerKind,
    /// Epoch of the coordinator's schema.
    pub(super) schema_epoch: u64,
    /// Version of the ring from which the coordinator has chosen the replica.
    pub(super) ring_version: u64,
}

impl RequestHeader {
    pub(super) fn encode(self, spec: &ReadSpec) -> Bytes {
        let mut out = Encoder::new();
        out.u8(self.kind as u8);
        out.u64(self.schema_epoch);
        out.u64(self.ring_version);
        spec.encode(&mut out);
        out.into_vec().into()
    }

    /// Decodes a request that [`RequestHeader::encode`] wrote.
    pub(super) fn decode(request: &[u8]) -> Result<(RequestHeader, ReadSpec), DecodeError> {
        let mut reader = Decoder::new(request);
        let kind = match reader.u8("kind of answer")? {
            1 => AnswerKind::Page,
            2 => AnswerKind::RawPage,
            _ => return Err(DecodeError("kind of answer")),
        };
        let (schema_epoch, ring_version) = (reader.u64("schema epoch")?, reader.u64("ring version")?);
        let spec = ReadSpec::decode(&mut reader)?;
        reader.end("read request")?;
        Ok((RequestHeader { kind, schema_epoch, ring_version }, spec))
    }
}

/// Answer of another node.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum RemoteAnswer<A> {
    /// The table does not exist in the other node's schema, which has this epoch.
    NoTable {
        schema_epoch: u64,
    },
    Found(A),
}

impl<A: ReplicaAnswer> RemoteAnswer<A> {
    pub(super) fn encode(&self) -> Bytes {
        let mut out = Encoder::new();
        match self {
            RemoteAnswer::NoTable { schema_epoch } => {
                out.u8(0);
                out.u64(*schema_epoch);
            }
            RemoteAnswer::Found(answer) => {
                out.u8(1);
                answer.put(&mut out);
            }
        }
        out.into_vec().into()
    }

    pub(super) fn decode(answer: &[u8]) -> Result<RemoteAnswer<A>, DecodeError> {
        let mut reader = Decoder::new(answer);
        let decoded = match reader.u8("answer")? {
            0 => RemoteAnswer::NoTable { schema_epoch: reader.u64("schema epoch")? },
            1 => RemoteAnswer::Found(A::take(&mut reader)?),
            _ => return Err(DecodeError("answer")),
        };
        reader.end("answer")?;
        Ok(decoded)
    }
}

#[cfg(test)]
mod tests {
    use core_types::{Mutation, PagePosition, PartitionChange, TableId};
    use proptest::prelude::*;

    use super::*;

    fn position() -> Option<PagePosition> {
        Some(PagePosition { key: Bytes::from_static(b"k"), clustering: None })
    }

    fn round_trips<A: ReplicaAnswer + Clone + PartialEq + std::fmt::Debug>(answer: A) {
        for answer in [RemoteAnswer::Found(answer), RemoteAnswer::NoTable { schema_epoch: 1 << 40 }] {
            let bytes = answer.encode();
            assert_eq!(RemoteAnswer::decode(&bytes), Ok(answer));
            let decode = |len: usize| RemoteAnswer::<A>::decode(&bytes[..len]);
            assert!((0..bytes.len()).all(|len| decode(len).is_err()));
        }
    }

    #[test]
    fn requests_and_answers_round_trip() {
        let key = Bytes::from_static(b"k");
        let spec = ReadSpec { after: position(), ..ReadSpec::partition(TableId(7), key.clone(), 5) };
        for kind in [AnswerKind::Page, AnswerKind::RawPage] {
            let header = RequestHeader { kind, schema_epoch: 3, ring_version: 4 };
            let bytes = header.encode(&spec);
            assert_eq!(RequestHeader::decode(&bytes), Ok((header, spec.clone())));
            assert!((0..bytes.len()).all(|len| RequestHeader::decode(&bytes[..len]).is_err()));
        }
        round_trips(Page { resume_from: position(), scanned_rows: 300, ..Page::default() });
        let changes = vec![PartitionChange::delete_partition(9)];
        let mutations = vec![Mutation { table: TableId(7), key, changes }];
        round_trips(RawPage { mutations, resume_from: position(), ..RawPage::default() });
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_never_panic(kind in 0u8..4, bytes: Vec<u8>) {
            let bytes = [&[kind], &bytes[..]].concat();
            let _ = RequestHeader::decode(&bytes);
            let _ = (RemoteAnswer::<Page>::decode(&bytes), RemoteAnswer::<RawPage>::decode(&bytes));
        }
    }
}

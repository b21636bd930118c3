//! Encodes the records in the WAL's stream of partitions.
//!
//! ```text
//! record = replica id | record of the Raft replica
//!        | 0 | LSN | count | number of a file...         a manifest
//! ```
//! Integers are varints.

use core_types::{DecodeError, Decoder, Encoder, Lsn};
use multi_raft::wal_records::RaftRecord;

use crate::partition_state::ReplicaId;

/// Lists the valid batch files. Each manifest replaces the earlier ones.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Manifest {
    /// The files replace all records of the stream up to this LSN.
    pub(crate) covered: Lsn,
    /// Ascending.
    pub(crate) files: Vec<u64>,
}

pub(crate) enum StreamRecord {
    Raft(ReplicaId, RaftRecord),
    Manifest(Manifest),
}

/// Returns the bytes that come before each record of a replica.
pub(crate) fn encode_raft_prefix(id: ReplicaId) -> Vec<u8> {
    let mut out = Encoder::new();
    id.encode(&mut out);
    out.into_vec()
}

pub(crate) fn encode_manifest(manifest: &Manifest) -> Vec<u8> {
    let mut out = Encoder::new();
    out.varint(0);
    out.varint(manifest.covered.0);
    out.list(&manifest.files, |out, number| out.varint(*number));
    out.into_vec()
}

pub(crate) fn decode(payload: &[u8]) -> Result<StreamRecord, DecodeError> {
    let Some(manifest) = payload.strip_prefix(&[0]) else {
        let mut reader = Decoder::new(payload);
        return Ok(StreamRecord::Raft(ReplicaId::decode(&mut reader)?, RaftRecord::decode(reader.rest())?));
    };
    let mut reader = Decoder::new(manifest);
    Ok(StreamRecord::Manifest(Manifest {
        covered: Lsn(reader.varint("LSN of a manifest")?),
        files: reader.list("batch files", |reader| reader.varint("batch file"))?,
    }))
}

//! Checks mutations, encodes them as a record, and appends the record to the log.

use bytes::Bytes;
use core_types::{
    Encoder, Error, MAX_CLUSTERING_KEY_BYTES, MAX_PARTITION_KEY_BYTES, Mutation, PartitionChange,
};
use multi_raft::wal_records;
use wal::{AppendCallback, LogWriter};

pub(crate) fn encode_record(mutations: &[Mutation]) -> Vec<u8> {
    let mut record = Encoder::with_capacity(mutations.iter().map(Mutation::memory_bytes).sum());
    mutations.iter().for_each(|mutation| mutation.encode(&mut record));
    record.into_vec()
}

/// Appends a record with mutations to the log. If the log rejects the record, `callback` gets the error at once.
pub(crate) fn append(log: &LogWriter, payload: &[u8], callback: Box<dyn AppendCallback>) {
    if let Err(rejected) = log.append(wal_records::TABLES, payload, callback) {
        rejected.callback.on_durable(Err(rejected.error));
    }
}

/// Rejects keys that are too long for the LSM trees.
pub(crate) fn check_keys(mutation: &Mutation) -> Result<(), Error> {
    let longest = mutation.changes.iter().map(|change| match change {
        PartitionChange::Row { clustering, .. } => clustering.len(),
        // The bound of a range may be one byte longer than a key.
        PartitionChange::DeleteRows { from, to, .. } => {
            from.len().max(to.as_ref().map_or(0, Bytes::len)).saturating_sub(1)
        }
        PartitionChange::DeletePartition { .. } => 0,
    });
    check_key_lengths(mutation.key.len(), longest.max().unwrap_or(0))
}

/// Works like [`check_keys`], for a partition key and a clustering key of these lengths in bytes.
pub(crate) fn check_key_lengths(partition_key: usize, clustering_key: usize) -> Result<(), Error> {
    let check = |what: &str, bytes: usize, limit: usize| {
        if bytes > limit {
            return Err(Error::invalid(format!(
                "a {what} key has {bytes} bytes, but at most {limit} are allowed"
            )));
        }
        Ok(())
    };
    check("partition", partition_key, MAX_PARTITION_KEY_BYTES)?;
    check("clustering", clustering_key, MAX_CLUSTERING_KEY_BYTES)
}

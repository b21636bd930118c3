//! Finds the chunks that the index names and the folder lacks, on a node that does not run.

use std::sync::Arc;

use api::{ReplicaSet, StateStore};
use catalog::record;
use chunks::{ChunkFolder, ChunkId};
use core_types::{Error, NodeId};
use kv::{StoredKeys, StoredValue};

use crate::{
    index::metadata,
    records::{self, ChunkRecord, Task},
};

/// Calls `report` for each chunk whose file is missing, although the node's replicas of the index say that `node` must
/// have it. The second argument of `report` names the object. Returns `false` if the check is incomplete, because only
/// other nodes have a part of the index.
///
/// # Errors
/// If the index or the folder cannot be read.
pub fn find_missing_chunks(
    first_range: Arc<dyn StateStore>,
    other_ranges: Vec<Arc<dyn StateStore>>,
    folder: &ChunkFolder,
    node: NodeId,
    report: &mut dyn FnMut(ChunkId, &str),
) -> Result<bool, Error> {
    let index = &StoredKeys::new(first_range, other_ranges)?;
    let mut is_certain = index.has_all_ranges();
    index.for_each_key(records::CHUNKS, &mut |key| {
        let chunk = ChunkId::from_bytes(&key[records::CHUNKS.len()..]);
        let chunk = chunk.ok_or_else(|| Error::corrupt("a key of the index of objects names no chunk"))?;
        if folder.contains(chunk)? || !is_replica(index, chunk.volume, node)? {
            return Ok(());
        }

        // A node that has missed a write fetches the chunk after its start, which is no fault.
        match (index.get(key)?, index.get(&records::task(Task::Fetch, node, chunk))?) {
            (StoredValue::Present(value), StoredValue::Absent) => {
                report(chunk, &record::decode::<ChunkRecord>(&value, "record of a chunk")?.origin);
            }
            (_, StoredValue::Present(_)) => {}
            _ => is_certain = false,
        }
        Ok(())
    })?;
    Ok(is_certain)
}

/// Returns whether `node` has the volume. A node to which the volume is moving does not count.
fn is_replica(index: &StoredKeys, volume: u32, node: NodeId) -> Result<bool, Error> {
    let key = records::placement(volume);
    for key in [[metadata::PREFIX, &key].concat(), key] {
        if let StoredValue::Present(value) = index.get(&key)? {
            return Ok(record::decode::<ReplicaSet>(&value, "placement of a volume")?
                .replicas
                .contains(&node));
        }
    }
    Err(Error::corrupt(format!("the index of objects does not say which nodes have the volume {volume}")))
}

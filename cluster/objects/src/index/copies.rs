//! Records which chunks exist, which nodes must fetch or remove them, and which writers may still add some.
//!
//! The index has its own copy of each volume's placement, which the commit of a chunk checks. Once a move is in the
//! index, new chunks need a majority of the old nodes and of the new ones. The move finishes when each new node has
//! marked that it has all earlier chunks.

use std::sync::Arc;

use api::ReplicaSet;
use bytes::Bytes;
use chunks::ChunkId;
use core_types::{Error, NodeId};

use super::transaction::{IndexResult, IndexTransaction};
use crate::records::{
    self, CLOSED_WRITERS, ChunkRecord, FETCHES, PLACEMENTS, PLACEMENTS_VERSION, Task, WRITERS,
};

/// Number of tasks of a removed node that one transaction deletes.
const DELETED_TASKS: usize = 500;
/// Number of records that [`are_named`] reads at once. They fit into the first page that another node sends.
const NAMED_PAGE: usize = 32;

/// The nodes that were removed from the cluster. They get no tasks.
pub(crate) type RemovedNodes = Vec<NodeId>;

/// A chunk that is not in the index yet.
#[derive(Clone, Debug)]
pub(crate) struct WrittenChunk {
    pub(crate) id: ChunkId,
    /// Size of the data, in bytes.
    pub(crate) size: u64,
    /// Nodes that have synced the chunk.
    pub(crate) holders: Vec<NodeId>,
}

fn placement(transaction: &mut IndexTransaction, volume: u32) -> IndexResult<ReplicaSet> {
    let found = transaction.get_checked(&records::placement(volume))?;
    Ok(found.ok_or_else(|| Error::busy("the volumes of objects are being created"))?)
}

/// Returns the placements of all volumes, by their numbers. Reads them only if they have changed.
pub(crate) fn placements(transaction: &IndexTransaction) -> IndexResult<Arc<Vec<ReplicaSet>>> {
    let version = transaction.get(PLACEMENTS_VERSION)?.unwrap_or(0);
    let (known_version, known) = transaction.state.placements.lock().clone();
    if known_version == version {
        return Ok(known);
    }
    let records = transaction.records(PLACEMENTS, &[], usize::MAX)?;
    let placements = Arc::new(Vec::from_iter(records.into_iter().map(|(_, placement)| placement)));
    *transaction.state.placements.lock() = (version, placements.clone());
    Ok(placements)
}

/// Replaces the placements, unless they have changed since the caller has read `before`.
pub(crate) fn set_placements(
    transaction: &mut IndexTransaction,
    before: &[ReplicaSet],
    after: &[ReplicaSet],
) -> IndexResult<()> {
    transaction.check_prefix(PLACEMENTS);
    if **placements(transaction)? != *before {
        return Ok(());
    }
    for (volume, placement) in
        (0..).zip(after).filter(|(volume, it)| before.get(*volume as usize) != Some(it))
    {
        transaction.put(records::placement(volume), placement)?;
        transaction.put(PLACEMENTS_VERSION, &transaction.new_id())?;
        transaction.check_prefix(&records::marks(volume));
        transaction.delete_prefix(&records::marks(volume), usize::MAX)?;
    }
    Ok(())
}

/// Marks that `node` has all chunks that a volume had when it got this placement. Ignores an outdated placement.
pub(crate) fn mark(
    transaction: &mut IndexTransaction,
    volume: u32,
    seen: &ReplicaSet,
    node: NodeId,
) -> IndexResult<()> {
    if placement(transaction, volume)? == *seen {
        transaction.put(records::mark(volume, node), &())?;
    }
    Ok(())
}

/// Returns whether all new nodes of a volume that moves have its earlier chunks.
pub(crate) fn can_finish_move(
    transaction: &IndexTransaction,
    volume: u32,
    placement: &ReplicaSet,
) -> IndexResult<bool> {
    for node in &placement.moves.target {
        if transaction.get::<()>(&records::mark(volume, *node))?.is_none() {
            return Ok(false);
        }
    }
    Ok(placement.is_moving())
}

/// Returns the chunks whose holders are no majority of their volume, each with the nodes that lack it.
pub(crate) fn find_missing(
    transaction: &mut IndexTransaction,
    chunks: &[WrittenChunk],
) -> IndexResult<Vec<(ChunkId, NodeId)>> {
    let mut missing = Vec::new();
    for WrittenChunk { id, holders, .. } in chunks {
        let placement = placement(transaction, id.volume)?;
        if !placement.has_majority(|node| holders.contains(&node)) {
            missing.extend(placement.nodes().filter(|node| !holders.contains(node)).map(|node| (*id, node)));
        }
    }
    Ok(missing)
}

/// Adds a chunk for which [`find_missing`] has found nothing. Fails as busy if its writer was closed.
pub(crate) fn add(
    transaction: &mut IndexTransaction,
    WrittenChunk { id, size, holders }: &WrittenChunk,
    origin: &str,
    removed: &RemovedNodes,
) -> IndexResult<()> {
    if transaction.get_checked::<NodeId>(&records::writer(id.writer))?.is_none() {
        return Err(Error::busy("the cluster has stopped waiting for this upload").into());
    }
    transaction.put(records::chunk(*id), &ChunkRecord { size: *size, origin: origin.to_owned() })?;
    let placement = placement(transaction, id.volume)?;
    assert!(
        placement.has_majority(|node| holders.contains(&node)),
        "the index names a chunk only after a majority has synced it"
    );
    let owners: Vec<NodeId> = placement.nodes().collect();
    let fetches = owners.iter().filter(|node| !holders.contains(node)).map(|node| (Task::Fetch, node));
    let removals = holders.iter().filter(|node| !owners.contains(node)).map(|node| (Task::Remove, node));
    let mut tasks = fetches.chain(removals).filter(|(_, node)| !removed.contains(node));
    tasks.try_for_each(|(task, node)| transaction.put(records::task(task, *node, *id), &()))
}

/// Removes a chunk from the index, and tells its nodes.
pub(super) fn remove(
    transaction: &mut IndexTransaction,
    chunk: ChunkId,
    removed: &RemovedNodes,
) -> IndexResult<()> {
    transaction.delete(records::chunk(chunk))?;
    let placement = placement(transaction, chunk.volume)?;
    let mut nodes = placement.nodes().filter(|node| !removed.contains(node));
    nodes.try_for_each(|node| transaction.put(records::task(Task::Remove, node, chunk), &()))
}

pub(crate) fn find(transaction: &IndexTransaction, chunk: ChunkId) -> IndexResult<Option<ChunkRecord>> {
    transaction.get(&records::chunk(chunk))
}

/// Returns for each of `chunks` whether it has a record. Takes few requests to other nodes if the chunks ascend.
pub(crate) fn are_named(transaction: &IndexTransaction, chunks: &[ChunkId]) -> IndexResult<Vec<bool>> {
    let mut are_named = Vec::new();
    // The keys of all records from the first one of the pair on, up to the last one in the list.
    let mut page = (Vec::new(), Vec::<Bytes>::new());
    for chunk in chunks {
        let key = records::chunk(*chunk);
        if key < page.0 || page.1.last().is_none_or(|last| *last < key) {
            let found = transaction.scan(&records::chunks_of(chunk.volume), &key)?.take(NAMED_PAGE);
            page = (key.clone(), found.map(|found| Ok(found?.0)).collect::<IndexResult<_>>()?);
        }
        are_named.push(page.1.iter().any(|found| *found == key));
    }
    Ok(are_named)
}

/// Returns up to `limit` chunks of a volume, in their order.
pub(crate) fn of_volume(
    transaction: &IndexTransaction,
    volume: u32,
    after: Option<ChunkId>,
    limit: usize,
) -> IndexResult<Vec<ChunkId>> {
    chunks_in_keys(transaction, &records::chunks_of(volume), after.map(records::chunk), limit)
}

/// Returns up to `limit` chunks for which `node` has this task, in their order.
pub(crate) fn tasks(
    transaction: &IndexTransaction,
    (task, node): (Task, NodeId),
    after: Option<ChunkId>,
    limit: usize,
) -> IndexResult<Vec<ChunkId>> {
    chunks_in_keys(
        transaction,
        &records::tasks(task, node),
        after.map(|it| records::task(task, node, it)),
        limit,
    )
}

/// Returns whether `node` has missed the write of a chunk, and has not fetched it yet.
pub(crate) fn must_fetch(transaction: &IndexTransaction, node: NodeId, chunk: ChunkId) -> IndexResult<bool> {
    Ok(transaction.get::<()>(&records::task(Task::Fetch, node, chunk))?.is_some())
}

/// Returns the nodes that have a task to fetch a chunk.
pub(crate) fn nodes_that_must_fetch(transaction: &IndexTransaction) -> IndexResult<Vec<NodeId>> {
    let mut nodes = Vec::new();
    let mut from = Vec::new();
    while let Some((key, _)) = transaction.scan(FETCHES, &from)?.next().transpose()? {
        let node = records::node_of_task(&key);
        from = records::end_of(&records::tasks(Task::Fetch, node));
        nodes.push(node);
    }
    Ok(nodes)
}

fn chunks_in_keys(
    transaction: &IndexTransaction,
    prefix: &[u8],
    after: Option<Vec<u8>>,
    limit: usize,
) -> IndexResult<Vec<ChunkId>> {
    let from = after.map(|key| [key, vec![0]].concat()).unwrap_or_default();
    let chunk_in = |key: &[u8]| {
        let chunk = key.last_chunk::<{ ChunkId::BYTES }>().and_then(|bytes| ChunkId::from_bytes(bytes));
        Ok(chunk.ok_or_else(|| Error::corrupt("a key of the index of objects names no chunk"))?)
    };
    transaction.scan(prefix, &from)?.take(limit).map(|found| chunk_in(&found?.0)).collect()
}

pub(crate) fn end_tasks(
    transaction: &mut IndexTransaction,
    (task, node): (Task, NodeId),
    chunks: &[ChunkId],
) -> IndexResult<()> {
    chunks.iter().try_for_each(|chunk| transaction.delete(records::task(task, node, *chunk)))
}

/// Deletes some tasks and all writers of removed nodes. Returns whether more tasks may be left.
pub(crate) fn forget_nodes(transaction: &mut IndexTransaction, removed: &RemovedNodes) -> IndexResult<bool> {
    close_writers(transaction, |_, node| removed.contains(&node))?;
    for prefix in
        removed.iter().flat_map(|node| [Task::Fetch, Task::Remove].map(|task| records::tasks(task, *node)))
    {
        if transaction.delete_prefix(&prefix, DELETED_TASKS)? > 0 {
            return Ok(true);
        }
    }
    Ok(false)
}

pub(crate) fn open_writer(transaction: &mut IndexTransaction, writer: u64, node: NodeId) -> IndexResult<()> {
    transaction.put(records::writer(writer), &node)
}

pub(crate) fn is_writer_open(transaction: &IndexTransaction, writer: u64) -> IndexResult<bool> {
    Ok(transaction.get::<NodeId>(&records::writer(writer))?.is_some())
}

/// Closes the selected writers, so that their chunks never enter the index. Returns the number of writers ever closed.
pub(crate) fn close_writers(
    transaction: &mut IndexTransaction,
    is_selected: impl Fn(u64, NodeId) -> bool,
) -> IndexResult<u64> {
    let mut closed: u64 = transaction.get(CLOSED_WRITERS)?.unwrap_or(0);
    for (key, node) in transaction.records(WRITERS, &[], usize::MAX)? {
        if key.last_chunk().is_some_and(|id| is_selected(u64::from_be_bytes(*id), node)) {
            closed += 1;
            transaction.delete(key)?;
            transaction.put(CLOSED_WRITERS, &closed)?;
        }
    }
    Ok(closed)
}

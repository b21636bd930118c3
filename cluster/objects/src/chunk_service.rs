//! Executes requests about chunks on any node, including this one. Reads blocks from whichever node has a good copy.

use std::{collections::BTreeMap, mem, sync::Arc, time::Duration};

use api::{Cluster, CompletionFuture, NodeDescriptor, on_completion};
use bytes::Bytes;
use catalog::PublishedCatalog;
use chunks::{Blocks, ChunkFolder, ChunkId, NewChunk, OpenChunk, TRANSFER_BLOCKS, block_count};
use core_types::{Error, ErrorKind, NodeId, is_injected};
use rpc::{Rpc, ServiceId};
use runtime::{Clock, compute::ComputeQueue, sync::Mutex};
use tokio::sync::{Semaphore, oneshot};

use crate::{local::LocalObjects, message::Request, settings::InjectedObjectBug};

/// Number of threads that work on chunk files at the same time. Most of them wait for the disk.
const THREADS: usize = 16;
/// Maximum number of reads and appends in flight to one node. It keeps their bytes below the limit of `rpc`.
const CALLS_PER_NODE: usize = 14;
/// Time limit of a call.
const CALL_LIMIT: Duration = Duration::from_secs(15);
/// Time limit of a call that copies a whole chunk.
const FETCH_LIMIT: Duration = Duration::from_secs(60);
/// Time without blocks after which an unfinished chunk is removed, because its writer has probably stopped.
const IDLE_LIMIT: Duration = Duration::from_secs(120);

/// The user for whom a request waits for a thread. `None` for the node itself, and for other nodes.
pub(crate) type User<'a> = Option<&'a str>;

/// A chunk that a writer has begun on this node.
struct Unfinished {
    /// Gets the file when the appends that have arrived so far are done. Each append passes it on to the next one.
    file: oneshot::Receiver<NewChunk>,
    used_at: Duration,
}

/// Remembers where the previous blocks of a transfer came from.
#[derive(Default)]
pub(crate) struct Source {
    /// The node that is asked first, if it is an owner.
    node: Option<NodeId>,
    /// The local copy that was read last.
    file: Option<OpenChunk>,
}

impl Source {
    pub(crate) fn preferring(node: NodeId) -> Source {
        Source { node: Some(node), file: None }
    }
}

pub(crate) struct ChunkService {
    local: Arc<LocalObjects>,
    published: Arc<PublishedCatalog>,
    rpc: Arc<Rpc>,
    clock: Clock,
    threads: ComputeQueue,
    /// Writes the blocks that need no sync. A sync of the WAL waits for all writes that the device has queued.
    write_threads: ComputeQueue,
    unfinished: Mutex<BTreeMap<ChunkId, Unfinished>>,
    calls: Mutex<BTreeMap<NodeId, Arc<Semaphore>>>,
}

impl ChunkService {
    pub(crate) fn new(
        local: Arc<LocalObjects>,
        published: Arc<PublishedCatalog>,
        rpc: Arc<Rpc>,
        clock: Clock,
    ) -> ChunkService {
        let (threads, (unfinished, calls)) = (ComputeQueue::new(THREADS), Default::default());
        let write_threads = ComputeQueue::new(local.settings.writes_at_once);
        ChunkService { local, published, rpc, clock, threads, write_threads, unfinished, calls }
    }

    /// Runs `work` on a thread that may wait for the disk.
    pub(crate) async fn on_disk<T: Send + 'static>(
        &self,
        user: User<'_>,
        work: impl FnOnce(&ChunkFolder) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        let folder = self.local.folder.clone();
        self.threads.run(user, move || work(&folder)).await.unwrap_or_else(interrupted)
    }

    /// Appends blocks to a file, and returns the file.
    async fn write(&self, user: User<'_>, mut file: NewChunk, blocks: Blocks) -> Result<NewChunk, Error> {
        // The share of one user would be one of the two threads. Users take turns anyway, because writes are short.
        let (threads, user) = if blocks.is_end { (&self.threads, user) } else { (&self.write_threads, None) };
        threads.run(user, move || file.append(&blocks).map(|()| file)).await.unwrap_or_else(interrupted)
    }

    /// Executes a request on `node`, and returns the answer.
    pub(crate) async fn call(&self, node: NodeId, user: User<'_>, request: Request) -> Result<Bytes, Error> {
        self.start_call(node, user, request).await.await
    }

    /// Returns the future of the answer as soon as the request is on its way, or on this node is done. A node gets the
    /// requests in this order.
    pub(crate) async fn start_call(
        &self,
        node: NodeId,
        user: User<'_>,
        request: Request,
    ) -> CompletionFuture<Bytes> {
        if node != self.published.local {
            return self.send(node, request).await;
        }
        let outcome = self.execute(user, request).await;
        api::future_of(|completion| completion.complete(outcome))
    }

    async fn send(&self, node: NodeId, request: Request) -> CompletionFuture<Bytes> {
        let calls =
            self.calls.lock().entry(node).or_insert_with(|| Arc::new(Semaphore::new(CALLS_PER_NODE))).clone();
        let permit = match request {
            Request::Append(_) | Request::Read { .. } => calls.acquire_owned().await.ok(),
            _ => None,
        };
        let limit = if matches!(request, Request::Fetch { .. }) { FETCH_LIMIT } else { CALL_LIMIT };
        let (completion, answer) = api::completion();
        // The call keeps its permit even if this future is dropped.
        let release = on_completion(move |answer| {
            drop(permit);
            completion.complete(answer);
        });
        self.rpc.call(node, ServiceId::Chunks, request.encode(), limit, release);
        answer
    }

    /// Executes the request of another node.
    pub(crate) async fn serve(&self, mut request: Request) -> Result<Bytes, Error> {
        if let Request::Append(blocks) = &mut request {
            blocks.check()?;
            blocks.stored = self.aligned(&blocks.stored);
        }
        self.execute(None, request).await
    }

    /// Copies checked blocks to a buffer whose write can bypass the page cache.
    fn aligned(&self, stored: &[u8]) -> Bytes {
        let mut buffer = self.local.folder.buffers().take();
        buffer.truncate(stored.len());
        buffer.copy_from_slice(stored);
        Bytes::from_owner(buffer)
    }

    async fn execute(&self, user: User<'_>, request: Request) -> Result<Bytes, Error> {
        match request {
            Request::Begin { chunk, expected_bytes } => {
                let created = self.on_disk(user, move |folder| folder.create(chunk, expected_bytes)).await?;
                let (sender, file) = oneshot::channel();
                drop(sender.send(created));
                self.unfinished
                    .lock()
                    .insert(chunk, Unfinished { file, used_at: self.clock.time_since_boot() });
            }
            Request::Append(blocks) => self.append(user, blocks).await?,
            Request::Abort(chunk) => self.abort(vec![chunk]).await?,
            Request::Discard(chunk) => {
                self.abort(vec![chunk]).await?;
                // Without the sync, a power cut could bring the file back, and no sweep removes it while its writer is open.
                self.on_disk(user, move |folder| folder.remove(chunk).and_then(|()| folder.sync())).await?;
            }
            Request::Read { chunk, first, count } => {
                return Ok(self.read_local(user, chunk, (first, count), &mut None).await?.stored);
            }
            Request::Fetch { chunk, size } => {
                if !self
                    .on_disk(user, move |folder| Ok(folder.contains(chunk)? && folder.sync().is_ok()))
                    .await?
                {
                    self.fetch(chunk, size).await?;
                }
            }
        }
        Ok(Bytes::new())
    }

    /// Appends blocks after those of all earlier calls. The order is that of the first polls.
    async fn append(&self, user: User<'_>, blocks: Blocks) -> Result<(), Error> {
        let (chunk, is_end, bytes) = (blocks.chunk, blocks.is_end, blocks.stored.len());
        let (to_next, file) = oneshot::channel();
        let next = Unfinished { file, used_at: self.clock.time_since_boot() };
        let previous = self.unfinished.lock().get_mut(&chunk).map(|it| mem::replace(it, next));
        let gone = || Error::busy("a node has restarted, or has stopped waiting for this upload");
        let file = previous.ok_or_else(gone)?.file.await.map_err(|_| gone())?;
        match self.write(user, file, blocks).await {
            Ok(file) if !is_end => drop(to_next.send(file)),
            ended => {
                self.unfinished.lock().remove(&chunk);
                ended?;
            }
        }
        metrics::counter!("holdfast_objects_written_bytes_total").increment(bytes as u64);
        Ok(())
    }

    async fn abort(&self, chunks: Vec<ChunkId>) -> Result<(), Error> {
        let files: Vec<_> = chunks.iter().filter_map(|chunk| self.unfinished.lock().remove(chunk)).collect();
        if files.is_empty() {
            return Ok(());
        }
        let remove = move |_: &ChunkFolder| {
            drop(files);
            Ok(())
        };
        self.on_disk(None, remove).await
    }

    /// Removes the unfinished chunks that have got no blocks for a long time.
    pub(crate) async fn abort_idle(&self) -> Result<(), Error> {
        let now = self.clock.time_since_boot();
        let idle = self
            .unfinished
            .lock()
            .iter()
            .filter(|(_, it)| it.used_at + IDLE_LIMIT < now)
            .map(|(id, _)| *id)
            .collect();
        self.abort(idle).await
    }

    /// Reads and checks blocks of the local copy. Remembers a missing or damaged copy, which the repairer then replaces.
    /// `file` keeps the chunk open between calls. Its cached blocks then need no other thread.
    async fn read_local(
        &self,
        user: User<'_>,
        chunk: ChunkId,
        (first, count): (u32, u32),
        file: &mut Option<OpenChunk>,
    ) -> Result<Blocks, Error> {
        let checks = !is_injected!(self.local.settings.injected_bug, InjectedObjectBug::UncheckedBlocks);
        let check = move |blocks: Blocks| if checks { blocks.check().map(|()| blocks) } else { Ok(blocks) };
        let open = file.take().filter(|open| open.id() == chunk);
        let read = match (open.as_ref().and_then(|open| open.read_cached(first, count)), open) {
            (Some(blocks), Some(open)) => check(blocks).map(|blocks| (blocks, open)),
            (_, open) => {
                let read = move |folder: &ChunkFolder| {
                    let open = open.map_or_else(|| folder.open(chunk), Ok)?;
                    Ok((check(open.read(first, count)?)?, open))
                };
                self.on_disk(user, read).await
            }
        };
        let (blocks, open) = read.inspect_err(|cause| {
            let cluster = self.published.cluster();
            let is_owner = cluster
                .volumes
                .get(chunk.volume as usize)
                .is_some_and(|it| it.replicas.contains(&cluster.local));
            if cause.kind != ErrorKind::NotFound {
                tracing::warn!("cannot read the local copy of a chunk: {cause}");
            }
            if !matches!(cause.kind, ErrorKind::NotFound | ErrorKind::Busy) {
                (self.local.report_damage)(chunk);
            }
            if is_owner {
                self.local.note_defect(chunk, None);
            }
        })?;
        *file = Some(open).filter(|open| open.may_stay_open() && !blocks.is_end);
        metrics::counter!("holdfast_objects_read_bytes_total").increment(blocks.stored.len() as u64);
        Ok(blocks)
    }

    /// Returns `count` checked blocks of a chunk with `size` bytes of data, and updates `source`.
    ///
    /// # Errors
    /// `Corrupt` if each node of the cluster has answered that it has no good copy. Otherwise `Busy`.
    pub(crate) async fn read(
        &self,
        user: User<'_>,
        (chunk, size): (ChunkId, u64),
        (first, count): (u32, u32),
        source: &mut Source,
    ) -> Result<Blocks, Error> {
        let cluster = self.published.cluster();
        let mut doubt =
            cluster.members().find(|it| !cluster.is_live(it.id)).map(|it| format!("node {} is down", it.id));
        for node in sources(&cluster, chunk, source.node) {
            let read = if node == cluster.local {
                self.read_local(user, chunk, (first, count), &mut source.file).await
            } else {
                self.send(node, Request::Read { chunk, first, count }).await.await.and_then(|stored| {
                    let blocks = Blocks { chunk, first, is_end: first + count == block_count(size), stored };
                    blocks.check().map(|()| blocks)
                })
            };
            match read {
                Ok(blocks) if blocks.next() == first + count => {
                    source.node = Some(node);
                    return Ok(blocks);
                }
                Err(cause) if !matches!(cause.kind, ErrorKind::NotFound | ErrorKind::Corrupt) => {
                    doubt = Some(cause.to_string());
                }
                _ => {}
            }
        }
        Err(match doubt {
            Some(doubt) => {
                Error::busy(format!("no good copy of the chunk {chunk} can be read at present: {doubt}"))
            }
            None => Error::corrupt(format!("no node has a good copy of the chunk {chunk}")),
        })
    }

    /// Creates or replaces the local copy of a chunk. Fails like [`ChunkService::read`], or if the disk does.
    pub(crate) async fn fetch(&self, chunk: ChunkId, size: u64) -> Result<(), Error> {
        let (mut file, mut source) =
            (self.on_disk(None, move |folder| folder.create_copy(chunk, size)).await?, Source::default());
        let end = block_count(size);
        for first in (0..end).step_by(TRANSFER_BLOCKS as usize) {
            let blocks = self
                .read(None, (chunk, size), (first, TRANSFER_BLOCKS.min(end - first)), &mut source)
                .await?;
            let blocks = Blocks { stored: self.aligned(&blocks.stored), ..blocks };
            file = self.write(None, file, blocks).await?;
        }
        metrics::counter!("holdfast_objects_fetched_bytes_total").increment(size);
        Ok(())
    }
}

fn interrupted<T>() -> Result<T, Error> {
    Err(Error::uncertain("the work on a chunk was interrupted"))
}

/// Returns the live nodes in the order in which they are asked for a chunk. Owners come first: the preferred one, those in this
/// region, and this node last. The other nodes follow, because the volume may just have moved.
fn sources(cluster: &Cluster, chunk: ChunkId, preferred: Option<NodeId>) -> Vec<NodeId> {
    let volume = cluster.volumes.get(chunk.volume as usize);
    let mut nodes = Vec::from_iter(cluster.members().filter(|node| cluster.is_live(node.id)));
    let turn = chunk.number as usize % nodes.len().max(1);
    nodes.rotate_left(turn);
    let is_owner = |node: NodeId| volume.is_some_and(|volume| volume.replicas.contains(&node));
    let region = cluster.local_node().map(|local| &local.locality.region);
    nodes.sort_by_key(|NodeDescriptor { id, locality, .. }| {
        (!is_owner(*id), Some(*id) != preferred, *id == cluster.local, Some(&locality.region) != region)
    });
    nodes.into_iter().map(|node| node.id).collect()
}

#[cfg(test)]
mod tests {
    use api::{LiveNode, NodeState, ReplicaSet};
    use catalog::testing::{cluster, ids};

    use super::*;

    #[test]
    fn a_chunk_is_read_from_an_owner_in_the_same_region() {
        let mut cluster = Cluster { local: NodeId(1), ..cluster(&[NodeState::Active; 5]) };
        for (node, region) in cluster.nodes.iter_mut().zip(["a", "b", "a", "c", "a"]) {
            node.locality.region = region.to_owned();
            cluster.live_nodes.insert(node.id, LiveNode { serves_clients: true, schema_version: 0 });
        }
        let group = core_types::GroupId(0);
        cluster.volumes = [ReplicaSet { group, replicas: ids(&[2, 3, 4]), moves: Default::default() }].into();
        for number in 0..5 {
            assert_eq!(
                sources(&cluster, ChunkId { volume: 0, writer: 1, number }, Some(NodeId(1)))[0],
                NodeId(3)
            );
        }
    }
}

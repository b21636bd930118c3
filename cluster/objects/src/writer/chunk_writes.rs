//! Sends the blocks of one upload to the nodes of its chunks, and removes the chunks if the upload fails.
//!
//! Each request goes to all nodes that have the chunk so far. A node that fails, or that takes a second longer than a
//! majority, gets no further blocks. It fetches the chunk after the commit.
//!
//! The next request begins when the previous one is on its way to all nodes, so a distant node costs few round trips. The
//! upload needs no memory for the requests that are on their way, and the service limits their number for each node.
//! A node accepts blocks only in their order, so those that execute the last request have the whole chunk.

mod answers;

use std::{collections::VecDeque, sync::Arc};

use api::ReplicaSet;
use chunks::{BlockWriter, CHUNK_BLOCKS, ChunkId, TRANSFER_BLOCKS};
use core_types::{Error, NodeId, is_injected};
use futures_util::future::join_all;
use runtime::task::JoinHandle;
use tokio::sync::mpsc;

use self::answers::Answers;
use crate::{
    context::Context, index::copies::WrittenChunk, message::Request, registration::Registration,
    settings::InjectedObjectBug,
};

/// Maximum number of requests of an upload that have no answer yet: 4 MiB.
const MAX_IN_FLIGHT: usize = 16;
/// Number of volumes that a new chunk tries.
const VOLUME_ATTEMPTS: usize = 3;

/// Says whether the index names the chunks of an upload.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Fate {
    Uncommitted,
    Unknown,
    Committed,
}

struct Chunk {
    /// Id and current size of the chunk, and the nodes that have written every block up to now.
    written: WrittenChunk,
    answers: Arc<Answers>,
    /// Nodes that may have a file of the chunk.
    asked: Vec<NodeId>,
    /// Number of the next block. `None` after the last one was sent.
    next_block: Option<u32>,
}

/// Running requests. Each returns the nodes that have executed it.
type InFlight = VecDeque<JoinHandle<Result<Vec<NodeId>, Error>>>;

pub(super) struct ChunkWrites {
    context: Arc<Context>,
    user: Option<Arc<str>>,
    /// Number of bytes that are expected and were not sent yet.
    expected_bytes: u64,
    registration: Option<Arc<Registration>>,
    chunks: Vec<Chunk>,
    /// The requests about the last chunk, the oldest first.
    in_flight: InFlight,
    /// Is closed when the newest request is on its way to all nodes.
    sending: Option<mpsc::Receiver<()>>,
    pub(super) fate: Fate,
}

impl ChunkWrites {
    pub(super) fn new(context: Arc<Context>, user: Option<Arc<str>>, expected_bytes: u64) -> ChunkWrites {
        let (registration, chunks, in_flight, sending) = Default::default();
        ChunkWrites {
            context,
            user,
            expected_bytes,
            registration,
            chunks,
            in_flight,
            sending,
            fate: Fate::Uncommitted,
        }
    }

    /// Begins a chunk in a volume whose nodes are alive and have space.
    pub(super) async fn begin_chunk(&mut self) -> Result<(), Error> {
        let registration = match &self.registration {
            Some(registration) => registration.clone(),
            None => self.registration.insert(self.context.registration().await?).clone(),
        };
        let (cluster, bug) = (self.context.cluster(), self.context.local.settings.injected_bug);
        let mut volumes: Vec<(u32, &ReplicaSet)> =
            (0..).zip(cluster.volumes.iter()).take(registration.volumes).collect();
        let first = self.context.host.entropy.below(volumes.len().max(1) as u64);
        volumes.rotate_left(first as usize);
        volumes.retain(|(_, volume)| volume.has_majority(|node| cluster.is_live(node)));
        let is_fast = |node| cluster.is_live(node) && !cluster.has_slow_disk(node);
        volumes.sort_by_cached_key(|(_, volume)| {
            let down = volume.nodes().filter(|node| !is_fast(*node)).count();
            (down, volume.wanted().iter().map(|node| cluster.disk_level(*node)).max())
        });

        let mut failure = Error::busy("too few nodes are alive to store an object");
        for (volume, placement) in volumes.into_iter().take(VOLUME_ATTEMPTS) {
            let number = if is_injected!(bug, InjectedObjectBug::ReusedChunkId) {
                0
            } else {
                registration.next_chunk()
            };
            let id = ChunkId { volume, writer: registration.id, number };
            // With three or more replicas, the write skips a node with a slow disk if the others are a majority. The
            // skipped node fetches the chunk later.
            let can_spare = placement.has_majority(is_fast) && placement.replicas.len() > 2;
            let is_asked = |node: &NodeId| if can_spare { is_fast(*node) } else { cluster.is_live(*node) };
            let asked: Vec<NodeId> = placement.nodes().filter(is_asked).collect();
            let written = WrittenChunk { id, size: 0, holders: asked.clone() };
            let answers = Arc::new(Answers::of(placement.clone()));
            self.chunks.push(Chunk { written, answers, asked, next_block: Some(0) });
            let chunk_bytes = u64::from(CHUNK_BLOCKS) * chunks::BLOCK_DATA_BYTES as u64;
            self.start(Request::Begin { chunk: id, expected_bytes: self.expected_bytes.min(chunk_bytes) });
            match self.await_sent().await {
                Ok(()) => return Ok(()),
                Err(cause) => failure = cause,
            }
            self.chunks.pop();
        }
        Err(failure)
    }

    /// Begins to send the next blocks, after the earlier ones are on their way.
    pub(super) async fn send(&mut self, blocks: BlockWriter, is_last: bool) -> Result<(), Error> {
        if let Some(sending) = &mut self.sending {
            sending.recv().await;
        }
        self.await_answers(MAX_IN_FLIGHT - 1).await?;
        if self.chunks.last().is_none_or(|chunk| chunk.next_block.is_none()) {
            self.await_sent().await?;
            self.begin_chunk().await?;
        }
        let chunk = self.chunks.last_mut().expect("a chunk was begun");
        let first = chunk.next_block.unwrap_or_default();
        debug_assert!(first < CHUNK_BLOCKS, "a full chunk gets no further blocks");
        let blocks =
            blocks.finish(chunk.written.id, first, is_last || first + 2 * TRANSFER_BLOCKS > CHUNK_BLOCKS);
        let bytes: u64 = blocks.data().map(|data| data.len() as u64).sum();
        chunk.written.size += bytes;
        chunk.next_block = (!blocks.is_end).then(|| blocks.next());
        self.expected_bytes = self.expected_bytes.saturating_sub(bytes);
        self.start(Request::Append(blocks));
        Ok(())
    }

    /// Sends a request to the holders of the last chunk.
    fn start(&mut self, request: Request) {
        debug_assert!(self.fate == Fate::Uncommitted, "a chunk that the index may name never changes");
        let Chunk { written, answers, .. } = self.chunks.last().expect("a chunk was begun");
        let (sender, sending) = mpsc::channel(1);
        let asked = ask_all(
            self.context.clone(),
            self.user.clone(),
            answers.clone(),
            written.holders.clone(),
            (request, sender),
        );
        self.in_flight.push_back(runtime::task::spawn_for_client(asked));
        self.sending = Some(sending);
    }

    /// Waits until a majority has executed the latest request, and up to a second for the other nodes.
    pub(super) async fn await_sent(&mut self) -> Result<(), Error> {
        self.await_answers(0).await
    }

    /// Takes the answers that have arrived, and waits until at most `max_left` requests have none.
    async fn await_answers(&mut self, max_left: usize) -> Result<(), Error> {
        while self.in_flight.len() > max_left || self.in_flight.front().is_some_and(JoinHandle::is_finished) {
            let outcome = (&mut self.in_flight[0])
                .await
                .unwrap_or_else(|_| Err(Error::busy("the upload was interrupted")));
            self.in_flight.pop_front();
            self.chunks.last_mut().expect("a chunk was begun").written.holders =
                outcome.clone().unwrap_or_default();
            outcome?;
        }
        Ok(())
    }

    pub(super) fn written(&self) -> Vec<WrittenChunk> {
        assert!(
            self.in_flight.is_empty() && self.chunks.iter().all(|chunk| chunk.next_block.is_none()),
            "only finished chunks are committed"
        );
        self.chunks.iter().map(|chunk| chunk.written.clone()).collect()
    }

    /// Lets nodes fetch finished chunks. Returns whether any of them has succeeded.
    pub(super) async fn copy_to(&mut self, missing: &[(ChunkId, NodeId)]) -> bool {
        let (cluster, mut has_copied) = (self.context.cluster(), false);
        for Chunk { written, asked, .. } in &mut self.chunks {
            let (chunk, size) = (written.id, written.size);
            let nodes = missing.iter().filter(|(id, node)| *id == chunk && cluster.is_live(*node));
            let nodes: Vec<NodeId> = nodes.map(|(_, node)| *node).collect();
            asked.extend(&nodes);
            let calls = nodes
                .iter()
                .map(|node| self.context.chunks.call(*node, None, Request::Fetch { chunk, size }));
            for (node, _) in nodes.iter().zip(join_all(calls).await).filter(|(_, answer)| answer.is_ok()) {
                written.holders.push(*node);
                has_copied = true;
            }
        }
        has_copied
    }
}

impl Drop for ChunkWrites {
    fn drop(&mut self) {
        let Some(registration) = self.registration.take().filter(|_| self.fate != Fate::Committed) else {
            return;
        };
        let (context, fate) = (self.context.clone(), self.fate);
        let (chunks, in_flight) = (std::mem::take(&mut self.chunks), std::mem::take(&mut self.in_flight));
        self.context.start_job(async move {
            if fate == Fate::Unknown || !discard(&context, chunks, in_flight).await {
                context.registrations.retire(registration.id);
            }
        });
    }
}

/// Removes the chunks of a failed upload. Returns `false` if a node may still have or get a finished copy.
async fn discard(context: &Context, mut chunks: Vec<Chunk>, in_flight: InFlight) -> bool {
    if let Some((outcome, last)) = join_all(in_flight).await.pop().zip(chunks.last_mut()) {
        last.written.holders = outcome.ok().and_then(Result::ok).unwrap_or_default();
    }
    let mut is_clean = true;
    for Chunk { written, asked, next_block, .. } in chunks {
        let calls = asked.iter().map(|node| context.chunks.call(*node, None, Request::Discard(written.id)));
        let is_removed =
            join_all(calls).await.iter().all(Result::is_ok) && written.holders.len() == asked.len();
        // Nodes remove unfinished chunks by themselves.
        is_clean &= is_removed || next_block.is_some();
    }
    is_clean
}

/// Sends a request to `nodes`, and returns those that have executed it in time. Fails as busy without a majority.
/// Drops `sending` when no call waits for its start any more.
async fn ask_all(
    context: Arc<Context>,
    user: Option<Arc<str>>,
    answers: Arc<Answers>,
    nodes: Vec<NodeId>,
    (request, sending): (Request, mpsc::Sender<()>),
) -> Result<Vec<NodeId>, Error> {
    let (chunks, user, chunk) = (&context.chunks, user.as_deref(), request.chunk());
    if is_injected!(context.local.settings.injected_bug, InjectedObjectBug::SingleCopy) {
        return chunks.call(nodes[0], user, request).await.map(|_| nodes);
    }
    let mut copies = std::iter::repeat_n((request, sending), nodes.len());
    let call = |node: NodeId| {
        let (request, sending) = copies.next().expect("each node has a copy");
        async move {
            let answer = chunks.start_call(node, user, request).await;
            drop(sending);
            answer.await.map(drop)
        }
    };
    let done = answers.collect(&nodes, call).await;
    for node in nodes.into_iter().filter(|node| !done.as_ref().is_ok_and(|done| done.contains(node))) {
        let own = context.clone();
        context.start_job(async move { drop(own.chunks.call(node, None, Request::Abort(chunk)).await) });
    }
    done
}

//! Implements [`api::ContentWriter`]: collects bytes into blocks, and commits the content when all of them are stored.

mod chunk_writes;

use std::{sync::Arc, time::Duration};

use api::{
    ContentWriter, EventKind, NewPart, ObjectAction, ObjectError, ObjectName, ObjectPart, ObjectResult,
    ObjectVersion, ObjectWrite,
};
use async_trait::async_trait;
use bytes::Bytes;
use chunk_writes::{ChunkWrites, Fate};
use chunks::BlockWriter;
use core_types::{Error, ErrorKind};

use crate::{
    context::Context,
    index::{
        Freshness, Index, buckets, contents, copies,
        transaction::{IndexResult, IndexTransaction},
        uploads, versions,
    },
    records::Layout,
};

/// Number of times that a commit gives its chunks to the new nodes of volumes that have moved.
const MAX_CATCH_UPS: usize = 20;
/// Pause after a node has failed to fetch such a chunk.
const CATCH_UP_PAUSE: Duration = Duration::from_millis(100);

/// Stores a version or a part. It gets the layout of the new bytes, and their size.
type Target<T> = Arc<dyn Fn(&mut IndexTransaction, Layout, u64) -> IndexResult<T> + Send + Sync>;

/// Returns the result of an earlier attempt of the same commit, if that has succeeded.
type FindStored<T> = Arc<dyn Fn(&mut IndexTransaction) -> IndexResult<Option<T>> + Send + Sync>;

pub(crate) struct Writer {
    context: Arc<Context>,
    index: Index,
    name: ObjectName,
    size: u64,
    /// The whole content while it is small enough for the index.
    /// In a paused writer, the data of the last block.
    inline: Vec<u8>,
    /// The bytes that were not sent yet. They wait even if the blocks are full, because they may be the last ones.
    unsent: Option<BlockWriter>,
    writes: ChunkWrites,
}

impl Writer {
    /// Creates a writer. Begins a chunk at once for large content, so that a lack of space or nodes fails early.
    pub(crate) async fn begin(
        context: Arc<Context>,
        index: Index,
        name: ObjectName,
        expected_bytes: u64,
    ) -> Result<Writer, Error> {
        let mut writes = ChunkWrites::new(context.clone(), index.user.clone(), expected_bytes);
        if expected_bytes > api::INLINE_OBJECT_BYTES {
            writes.begin_chunk().await?;
        }
        Ok(Writer { context, index, name, size: 0, inline: Vec::new(), unsent: None, writes })
    }

    /// Moves the bytes of `inline` into blocks, unless the content is small enough for the index.
    async fn resume(&mut self) -> Result<(), Error> {
        if self.size <= api::INLINE_OBJECT_BYTES {
            return Ok(());
        }
        let earlier = std::mem::take(&mut self.inline);
        self.write_blocks(&earlier).await
    }

    async fn write_blocks(&mut self, mut bytes: &[u8]) -> Result<(), Error> {
        while !bytes.is_empty() {
            let unsent =
                self.unsent.get_or_insert_with(|| BlockWriter::new(self.context.local.folder.buffers()));
            bytes = unsent.push(bytes);
            if let Some(full) = self.unsent.take_if(|_| !bytes.is_empty()) {
                self.writes.send(full, false).await?;
            }
        }
        Ok(())
    }

    /// Waits until a majority has the chunks, and stores them in one transaction with `target`.
    pub(crate) async fn commit<T: Send + 'static>(
        mut self,
        target: Target<T>,
        find_stored: FindStored<T>,
    ) -> ObjectResult<T> {
        self.resume().await?;
        let size = self.size;
        let Some(unsent) = self.unsent.take() else {
            assert_eq!(self.inline.len() as u64, size, "inline content has all bytes of its upload");
            let layout = Layout::Inline(Bytes::from(self.inline));
            let commit = move |it: &mut IndexTransaction| {
                find_stored(it)?.map_or_else(|| target(it, layout.clone(), size), Ok)
            };
            return self.index.run(Freshness::Current, commit).await;
        };
        self.writes.send(unsent, true).await?;
        self.writes.await_sent().await?;
        assert_eq!(
            self.writes.written().iter().map(|it| it.size).sum::<u64>(),
            size,
            "the chunks have all bytes of their upload"
        );
        for _ in 0..MAX_CATCH_UPS {
            let (chunks, target, find_stored) = (self.writes.written(), target.clone(), find_stored.clone());
            let (origin, removed) = (self.name.to_string(), self.context.removed_nodes());
            let commit = move |it: &mut IndexTransaction| {
                if let Some(output) = find_stored(it)? {
                    return Ok(Ok(output));
                }
                let missing = copies::find_missing(it, &chunks)?;
                if !missing.is_empty() {
                    return Ok(Err(missing));
                }
                chunks.iter().try_for_each(|chunk| copies::add(it, chunk, &origin, &removed))?;
                target(it, Layout::Chunks(chunks.iter().map(|it| (it.id, it.size)).collect()), size).map(Ok)
            };
            // Set before the commit, so that a future that is dropped meanwhile does not discard committed chunks.
            self.writes.fate = Fate::Unknown;
            let outcome = self.index.run(Freshness::Current, commit).await;
            self.writes.fate = match &outcome {
                Ok(Ok(_)) => Fate::Committed,
                Err(ObjectError::Store(Error { kind: ErrorKind::Uncertain { .. }, .. })) => Fate::Unknown,
                _ => Fate::Uncommitted,
            };
            match outcome? {
                Ok(output) => return Ok(output),
                Err(missing) if self.writes.copy_to(&missing).await => {}
                Err(_) => runtime::time::sleep(CATCH_UP_PAUSE).await,
            }
        }
        Err(Error::busy("the volume of the upload is moving to nodes that cannot be reached").into())
    }
}

#[async_trait]
impl ContentWriter for Writer {
    async fn write(&mut self, bytes: &[u8]) -> Result<(), Error> {
        self.size += bytes.len() as u64;
        if self.size <= api::INLINE_OBJECT_BYTES {
            self.inline.extend_from_slice(bytes);
            return Ok(());
        }
        self.resume().await?;
        self.write_blocks(bytes).await
    }

    async fn pause(&mut self) -> Result<(), Error> {
        if let Some(mut unsent) = self.unsent.take() {
            self.inline = unsent.pop_block();
            if !unsent.is_empty() {
                self.writes.send(unsent, false).await?;
            }
        }
        self.writes.await_sent().await
    }

    async fn put_object(self: Box<Self>, write: ObjectWrite) -> ObjectResult<ObjectVersion> {
        let put = move |it: &mut IndexTransaction, layout, size| {
            let event = if write.is_posted { EventKind::Post } else { EventKind::Put };
            contents::create(it, layout).and_then(|content| versions::put(it, &write, (content, size), event))
        };
        self.commit(Arc::new(put), Arc::new(|_| Ok(None))).await
    }

    async fn put_part(self: Box<Self>, new: NewPart) -> ObjectResult<ObjectPart> {
        let (name, NewPart { upload, number, etag, checksum, replaces }) = (self.name.clone(), new);
        let put = move |it: &mut IndexTransaction, layout, size| {
            let content = contents::create(it, layout)?;
            let bucket = buckets::find_for(it, ObjectAction::PutObject, &name)?;
            uploads::find(it, bucket.root, &name.key, upload)?;
            let part = ObjectPart {
                number,
                content,
                size,
                modified_us: it.now_us(),
                etag: etag.clone(),
                checksum: checksum.clone(),
            };
            uploads::put_part(it, upload, &part, replaces).map(|()| part)
        };
        self.commit(Arc::new(put), Arc::new(|_| Ok(None))).await
    }
}

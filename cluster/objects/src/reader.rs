//! Implements [`api::ContentReader`]. It reads the next blocks while its client receives the earlier ones.

use std::{collections::VecDeque, ops::Range, sync::Arc};

use api::{ContentReader, ObjectContent};
use async_trait::async_trait;
use bytes::Bytes;
use chunks::{BLOCK_DATA_BYTES, ChunkId, TRANSFER_BLOCKS, block_count};
use core_types::{Error, ErrorKind};
use futures_util::future::BoxFuture;
use runtime::task::JoinHandle;

use crate::{
    chunk_service::Source,
    context::Context,
    index::{Freshness, Index, contents},
    records::Layout,
};

/// Consecutive bytes of the range, and their source.
type Read = Result<(VecDeque<Bytes>, Source), Error>;

pub(crate) struct Reader {
    context: Arc<Context>,
    index: Index,
    content: u128,
    /// The bytes whose read has not begun.
    rest: Range<u64>,
    /// The part of the content that was read last, with the range of the content that it has.
    part: Option<(Range<u64>, Layout)>,
    /// The source of the previous bytes. A read takes it, and gives it back.
    source: Source,
    ahead: Option<JoinHandle<Read>>,
    ready: VecDeque<Bytes>,
}

impl Reader {
    pub(crate) fn new(
        context: Arc<Context>,
        index: Index,
        content: ObjectContent,
        rest: Range<u64>,
    ) -> Reader {
        let (content, part) = match content {
            ObjectContent::Inline(bytes) => (0, Some((0..bytes.len() as u64, Layout::Inline(bytes)))),
            ObjectContent::Stored(id) => (id, None),
        };
        let source = Source::preferring(context.host.published.local);
        Reader { context, index, content, rest, part, source, ahead: None, ready: VecDeque::new() }
    }

    /// Returns the read of the first bytes of `rest`, and removes these bytes from it.
    async fn plan(&mut self) -> Result<Option<BoxFuture<'static, Read>>, Error> {
        if self.rest.is_empty() {
            return Ok(None);
        }
        if let Some(read) = self.plan_in_part() {
            return Ok(Some(read));
        }
        let (content, offset) = (self.content, self.rest.start);
        let locate =
            |freshness| self.index.run_task(freshness, move |it| contents::locate(it, content, offset));
        // Bytes never change, so any snapshot that has them will do. Another node may have shown them to the client.
        self.part = Some(match locate(Freshness::Local).await {
            Err(cause) if cause.kind == ErrorKind::NotFound => locate(Freshness::Current).await?,
            located => located?,
        });
        self.plan_in_part()
            .map(Some)
            .ok_or_else(|| Error::corrupt("an object is shorter than the index says"))
    }

    /// Works like [`Reader::plan`]. Returns `None` if the bytes are not in the current part.
    fn plan_in_part(&mut self) -> Option<BoxFuture<'static, Read>> {
        let (part, layout) = self.part.as_ref().filter(|(part, _)| part.contains(&self.rest.start))?;
        let (mut offset, wanted) =
            (self.rest.start - part.start, self.rest.end.min(part.end) - self.rest.start);
        let chunks = match layout {
            Layout::Inline(bytes) => {
                let bytes = bytes.slice(offset as usize..(offset + wanted) as usize);
                self.rest.start += bytes.len() as u64;
                let read = Ok(([bytes].into(), std::mem::take(&mut self.source)));
                return Some(Box::pin(std::future::ready(read)));
            }
            Layout::Chunks(chunks) => chunks,
            Layout::Parts | Layout::Extents { .. } => return None,
        };
        for &(chunk, size) in chunks {
            if offset < size {
                return Some(self.plan_in_chunk((chunk, size), offset..size.min(offset + wanted)));
            }
            offset -= size;
        }
        None
    }

    fn plan_in_chunk(&mut self, chunk: (ChunkId, u64), wanted: Range<u64>) -> BoxFuture<'static, Read> {
        const BLOCK: u64 = BLOCK_DATA_BYTES as u64;
        let first = (wanted.start / BLOCK) as u32;
        let count = TRANSFER_BLOCKS.min(block_count(wanted.end) - first);
        let end = wanted.end.min(u64::from(first + count) * BLOCK);
        self.rest.start += end - wanted.start;
        let (context, user) = (self.context.clone(), self.index.user.clone());
        let mut source = std::mem::take(&mut self.source);
        Box::pin(async move {
            let blocks = context.chunks.read(user.as_deref(), chunk, (first, count), &mut source).await?;
            let cut = |(number, data): (u64, Bytes)| {
                let within =
                    |offset: u64| offset.saturating_sub(number * BLOCK).min(data.len() as u64) as usize;
                data.slice(within(wanted.start)..within(end))
            };
            Ok(((u64::from(first)..).zip(blocks.data()).map(cut).collect(), source))
        })
    }
}

#[async_trait]
impl ContentReader for Reader {
    async fn next(&mut self) -> Result<Option<Bytes>, Error> {
        if self.ready.is_empty() {
            let read = match self.ahead.take() {
                Some(ahead) => ahead.await.unwrap_or_else(|_| Err(Error::busy("the read was interrupted"))),
                None => match self.plan().await? {
                    Some(read) => read.await,
                    None => return Ok(None),
                },
            };
            (self.ready, self.source) = read?;
            self.ahead = self.plan().await?.map(runtime::task::spawn_for_client);
        }
        Ok(self.ready.pop_front())
    }
}

//! Sends a range of an object, and holds almost no memory while its client takes no bytes.
//!
//! A download gives hyper one *portion* of bytes, and waits until the kernel has room for the next one. The more downloads are
//! open, the smaller is a portion. Meanwhile, its reader is *parked* with the bytes that it has read ahead. A listener keeps
//! only the readers that were parked last. The other downloads open a new reader when their clients go on.

use std::{
    collections::BTreeMap,
    future::poll_fn,
    ops::Range,
    sync::Arc,
    task::{Context, Poll, ready},
    time::Duration,
};

use api::ContentReader;
use bytes::Bytes;
use core_types::{Error, MemoryPool, MemoryReservation};
use futures_util::future::BoxFuture;
use runtime::sync::Mutex;

use super::{drains::Drains, transfer::transfer_memory};
use crate::{memory_wait::wait_for_memory, reserved_bytes::keep_reserved};

/// Memory of a [`ContentReader`] with a long range, in bytes.
const READER_BYTES: usize = 512 << 10;
/// Length of the range that a download reads after its parked reader was dropped, in bytes.
/// The range is short because the next reader may be dropped too.
const SHORT_RANGE_BYTES: u64 = 64 << 10;
/// Factor by which the next range grows after a reader has reached the end of its range.
const RANGE_GROWTH: u64 = 16;
/// Time for which a download waits for the memory of its reader.
const MEMORY_LIMIT: Duration = Duration::from_secs(20);
/// Total size of the portions of all downloads, in bytes. [`PORTION_BYTES`] takes precedence.
const ALL_PORTIONS_BYTES: usize = 8 << 20;
/// Smallest and largest size of a portion, in bytes. A socket's output must have room for the largest one.
///
/// After smaller writes, Linux drops packets for a client on the same machine whose buffer is full, and waits for seconds.
pub(super) const PORTION_BYTES: (usize, usize) = (64 << 10, 128 << 10);
/// Smallest size of a portion with HTTP/2, where the portion may wait in memory for the client's window.
const HTTP2_PORTION_BYTES: usize = 8 << 10;

/// A listener is *crowded* if it has this many times more downloads than it may park readers. Hardly any reader then
/// lasts until its client goes on. So the listener parks this many times fewer, and new downloads begin with a short range.
const CROWDING: usize = 8;

/// Holds the parked readers of one listener.
pub struct Downloads {
    max_parked: usize,
    /// The last ticket issued, and the parked readers by ticket. The first reader has waited longest.
    parked: Mutex<(u64, BTreeMap<u64, OpenReader>)>,
}

struct OpenReader {
    reader: Box<dyn ContentReader>,
    /// Bytes that the reader has returned, and that are not sent yet.
    ready: Bytes,
    /// End of the reader's range.
    end: u64,
    _memory: MemoryReservation,
}

impl Downloads {
    /// Creates the state of a listener with `transfer_bytes` of memory.
    /// Parked readers use up to a quarter of that.
    pub fn new(transfer_bytes: usize) -> Arc<Downloads> {
        Arc::new(Downloads { max_parked: transfer_bytes / 4 / READER_BYTES, parked: Mutex::default() })
    }

    fn is_crowded(self: &Arc<Downloads>) -> bool {
        Arc::strong_count(self) > CROWDING * self.max_parked
    }

    /// Stores a reader, and returns its ticket. Drops the oldest readers if there are too many.
    fn park(self: &Arc<Downloads>, reader: OpenReader) -> u64 {
        let mut parked = self.parked.lock();
        let (next, readers) = &mut *parked;
        *next += 1;
        let ticket = *next;
        readers.insert(ticket, reader);
        let limit = if self.is_crowded() { self.max_parked.div_ceil(CROWDING) } else { self.max_parked };
        let oldest = Vec::from_iter((limit..readers.len()).map(|_| readers.pop_first()));
        // Dropping a reader closes a file, which other downloads should not wait for.
        drop(parked);
        drop(oldest);
        ticket
    }

    fn unpark(&self, ticket: u64) -> Option<OpenReader> {
        self.parked.lock().1.remove(&ticket)
    }

    fn unpark_oldest(&self) -> Option<OpenReader> {
        self.parked.lock().1.pop_first().map(|(_, reader)| reader)
    }
}

/// Sends a range of an object to a client.
pub(super) struct Download {
    downloads: Arc<Downloads>,
    open: Box<dyn Fn(Range<u64>) -> Box<dyn ContentReader> + Send>,
    /// The range of bytes that hyper has not received yet.
    rest: Range<u64>,
    /// The memory pool of the client's user.
    memory: MemoryPool,
    /// Counts the bytes of the pieces that hyper still holds.
    pieces: MemoryPool,
    /// Ticket of the parked reader. The listener may have dropped that reader.
    ticket: Option<u64>,
    /// Length of the range of the last reader, in bytes.
    range_bytes: u64,
    reading: Option<BoxFuture<'static, Result<OpenReader, Error>>>,
    /// Number of bytes left in the current portion.
    room: usize,
    /// [`Drains::count`] at the last piece, or when the download last began to wait.
    seen_drains: u64,
    /// Id of this download among the waiters of [`Drains`].
    waiter: u64,
}

impl Download {
    pub(super) fn new(
        downloads: Arc<Downloads>,
        memory: MemoryPool,
        range: Range<u64>,
        open: Box<dyn Fn(Range<u64>) -> Box<dyn ContentReader> + Send>,
    ) -> Download {
        Download {
            downloads,
            open,
            rest: range,
            pieces: memory.child(),
            memory,
            ticket: None,
            range_bytes: u64::MAX,
            reading: None,
            room: 0,
            seen_drains: 0,
            waiter: 0,
        }
    }

    /// Reads the first bytes, and returns them if they cover the whole range. Otherwise parks the reader.
    pub(super) async fn begin(&mut self) -> Result<Option<Bytes>, Error> {
        let reader = poll_fn(|context| self.poll_reader(context)).await?;
        if reader.ready.len() as u64 == self.rest.end - self.rest.start {
            // Copy the bytes, because a slice would keep the store's whole buffer alive for a slow client.
            return Ok(Some(Bytes::copy_from_slice(&reader.ready)));
        }
        self.ticket = Some(self.downloads.park(reader));
        Ok(None)
    }

    /// Delays the first portion until the socket has taken the response headers, which hyper writes next.
    pub(super) fn follow_head(&mut self, drains: &Drains) {
        (self.waiter, self.seen_drains) = (drains.new_waiter(), drains.count());
    }

    /// Stops waiting for drains, because the response has ended.
    pub(super) fn leave(&self, drains: &Drains) {
        drains.remove(self.waiter);
    }

    /// Returns the next bytes, or `None` at the end. With HTTP/1.1, the socket copies each piece at once. With HTTP/2, a
    /// piece may wait for the client's window, so it gets a buffer of its own.
    pub(super) fn poll_piece(
        &mut self,
        context: &mut Context<'_>,
        drains: &Drains,
        is_http2: bool,
    ) -> Poll<Option<Result<Bytes, Error>>> {
        if self.rest.is_empty() {
            return Poll::Ready(None);
        }
        while self.room == 0 {
            self.seen_drains = ready!(drains.poll_after(context, self.waiter, self.seen_drains));
            if self.pieces.used() == 0 {
                let open = Arc::strong_count(&self.downloads);
                let smallest = if is_http2 { HTTP2_PORTION_BYTES } else { PORTION_BYTES.0 };
                self.room = (ALL_PORTIONS_BYTES / open).clamp(smallest, PORTION_BYTES.1);
            }
        }
        let mut reader = ready!(self.poll_reader(context))?;
        let piece = reader.ready.split_to(self.room.min(reader.ready.len()));
        self.room -= piece.len();
        self.rest.start += piece.len() as u64;
        self.seen_drains = drains.count();
        if !self.rest.is_empty() {
            self.ticket = Some(self.downloads.park(reader));
        }
        let memory = self.pieces.reserve(piece.len());
        Poll::Ready(Some(Ok(keep_reserved(
            if is_http2 { Bytes::copy_from_slice(&piece) } else { piece },
            memory,
        ))))
    }

    /// Returns a reader whose ready bytes are the first ones of `rest`.
    fn poll_reader(&mut self, context: &mut Context<'_>) -> Poll<Result<OpenReader, Error>> {
        let mut reading = match self.reading.take() {
            Some(reading) => reading,
            None => match self.ticket.take().map(|ticket| self.downloads.unpark(ticket)) {
                Some(Some(reader)) if !reader.ready.is_empty() => return Poll::Ready(Ok(reader)),
                Some(Some(reader)) if self.rest.start < reader.end => Box::pin(reader.read()),
                Some(None) => self.open_reader(SHORT_RANGE_BYTES),
                _ => self.open_reader(self.range_bytes.saturating_mul(RANGE_GROWTH)),
            },
        };
        let read = reading.as_mut().poll(context);
        self.reading = read.is_pending().then_some(reading);
        read
    }

    /// Opens a reader for up to `range_bytes` of `rest`. If memory is short, drops the oldest parked reader.
    fn open_reader(&mut self, range_bytes: u64) -> BoxFuture<'static, Result<OpenReader, Error>> {
        let is_crowded = self.downloads.is_crowded();
        let range_bytes =
            if is_crowded && self.range_bytes == u64::MAX { SHORT_RANGE_BYTES } else { range_bytes };
        self.range_bytes = range_bytes;
        let end = self.rest.end.min(self.rest.start.saturating_add(range_bytes));
        let bytes = transfer_memory(end - self.rest.start).min(READER_BYTES);
        if !self.memory.has_room(bytes) {
            drop(self.downloads.unpark_oldest());
        }
        let (reader, pool) = ((self.open)(self.rest.start..end), self.memory.clone());
        Box::pin(async move {
            let memory = wait_for_memory(&pool, bytes, MEMORY_LIMIT).await;
            let memory = memory.ok_or_else(|| Error::busy("the node has too many transfers in progress"))?;
            OpenReader { reader, ready: Bytes::new(), end, _memory: memory }.read().await
        })
    }
}

impl Drop for Download {
    fn drop(&mut self) {
        drop(self.ticket.and_then(|ticket| self.downloads.unpark(ticket)));
    }
}

impl OpenReader {
    async fn read(mut self) -> Result<OpenReader, Error> {
        self.ready = self
            .reader
            .next()
            .await?
            .ok_or_else(|| Error::corrupt("an object has fewer bytes than its record says"))?;
        Ok(self)
    }
}

#[cfg(test)]
mod tests;

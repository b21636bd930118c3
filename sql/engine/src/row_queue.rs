//! Passes blocks of rows from the thread of a running query to its session.
//!
//! Only a few blocks are in memory. If the sender may not wait for room, it passes further blocks through a file. The rows
//! are encoded, so that each thread frees what it has allocated and the meters of both stay right.

use std::sync::Arc;

use core_types::MemoryReservation;
use runtime::request_memory::{exclude, unmeasured};
use sql_types::{Datum, SqlError, SqlResult, count_steps};
use tokio::sync::{OwnedSemaphorePermit, Semaphore, mpsc};

use crate::{
    limits::{Canceller, CloseOnDrop},
    spill::{BLOCK_BYTES, Extent, RowWriter, SpillSpace, read_row, write_row},
};

/// Number of blocks that a queue keeps in memory. A block with a large row counts several times.
const QUEUED_BLOCKS: usize = 8;

/// Holds encoded rows.
#[derive(Debug)]
pub(crate) enum RowBlock {
    Memory { bytes: Vec<u8>, _memory: MemoryReservation, _place: OwnedSemaphorePermit },
    File(Extent),
}

impl RowBlock {
    pub(crate) fn for_each_row(&self, mut visit: impl FnMut(Vec<Datum>) -> SqlResult<()>) -> SqlResult<()> {
        let mut rest = match self {
            RowBlock::Memory { bytes, .. } => &bytes[..],
            RowBlock::File(extent) => &extent.read()?,
        };
        while !rest.is_empty() {
            visit(read_row(&mut rest)?)?;
        }
        Ok(())
    }
}

/// A block, the end of the rows, or the error of the query.
type Message = SqlResult<Option<RowBlock>>;

/// Counts the blocks that a queue can still take in memory.
#[derive(Clone)]
pub(crate) struct QueueRoom(Arc<Semaphore>);

impl QueueRoom {
    /// Waits until the queue can take a block of `bytes`. Returns `None` once the queue drains.
    pub(crate) async fn wait(&self, bytes: usize) -> Option<OwnedSemaphorePermit> {
        let blocks = (bytes / BLOCK_BYTES).clamp(1, QUEUED_BLOCKS);
        self.0.clone().acquire_many_owned(blocks as u32).await.ok()
    }

    /// Lets the sender write all further blocks to its file, so that its query can end.
    pub(crate) fn drain(&self) {
        self.0.close();
    }
}

/// The end of a queue that a query writes to.
pub(crate) struct RowSender {
    messages: mpsc::UnboundedSender<Message>,
    pub(crate) room: QueueRoom,
}

/// The end of a queue that a session reads. Dropping it stops the query.
#[derive(Debug)]
pub(crate) struct RowReceiver {
    messages: mpsc::UnboundedReceiver<Message>,
    _stop: CloseOnDrop,
}

/// Creates a queue for the query that `canceller` stops.
pub(crate) fn row_queue(canceller: Canceller) -> (RowSender, RowReceiver) {
    let (sender, receiver) = mpsc::unbounded_channel();
    let room = QueueRoom(Arc::new(Semaphore::new(QUEUED_BLOCKS)));
    (RowSender { messages: sender, room }, RowReceiver { messages: receiver, _stop: CloseOnDrop(canceller) })
}

impl RowReceiver {
    pub(crate) async fn receive(&mut self) -> Message {
        self.messages.recv().await.unwrap_or_else(|| Err(SqlError::internal("the query has ended early")))
    }
}

impl RowSender {
    /// Ends the rows, with the outcome of their query.
    pub(crate) fn end(self, outcome: SqlResult<()>) {
        self.send(outcome.map(|()| None));
    }

    fn send(&self, message: Message) {
        // Without a receiver, the query stops at its next check.
        let _ = unmeasured(|| self.messages.send(message));
    }
}

/// Takes room for a block of this many bytes. Returns `None` if the queue is full and the thread may not wait.
pub(crate) type RoomWaiter<'a> = &'a dyn Fn(usize) -> SqlResult<Option<OwnedSemaphorePermit>>;

/// Collects rows in blocks, and sends each full block.
pub(crate) struct BlockSender<'a> {
    queue: &'a RowSender,
    space: &'a SpillSpace,
    wait_for_room: RoomWaiter<'a>,
    block: Vec<u8>,
    overflow: RowWriter<'a>,
}

impl<'a> BlockSender<'a> {
    pub(crate) fn new(queue: &'a RowSender, space: &'a SpillSpace, wait_for_room: RoomWaiter<'a>) -> Self {
        BlockSender { queue, space, wait_for_room, block: Vec::new(), overflow: RowWriter::new(space) }
    }

    pub(crate) fn push(&mut self, row: &[Datum]) -> SqlResult<()> {
        write_row(row, &mut self.block)?;
        if self.block.len() >= BLOCK_BYTES { self.flush() } else { Ok(()) }
    }

    pub(crate) fn flush(&mut self) -> SqlResult<()> {
        if self.block.is_empty() {
            return Ok(());
        }
        // Work that was stopped may have left incomplete values in the block.
        count_steps(0)?;
        let place = (self.wait_for_room)(self.block.len())?;
        let block = match place.map(|place| (place, self.space.memory.keep(self.block.len(), 0))) {
            Some((_place, Ok(_memory))) => {
                self.block.shrink_to_fit();
                exclude(self.block.capacity().cast_signed());
                RowBlock::Memory { bytes: std::mem::take(&mut self.block), _memory, _place }
            }
            _ => RowBlock::File(self.overflow.write_block(&mut self.block)?),
        };
        self.queue.send(Ok(Some(block)));
        Ok(())
    }
}

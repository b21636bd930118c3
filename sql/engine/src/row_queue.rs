//! Passes blocks of rows from the thread of a running query to its session.
//!
//! Only a few blocks are in memory. If the sender may not wait for room, it passes further blocks through a file. The rows
//! are encoded, so that each thread frees what it has allocated and the meters of both stay right.

use std::{collections::VecDeque, sync::Arc};

use core_types::MemoryReservation;
use runtime::{
    request_memory::{exclude, unmeasured},
    sync::ConnectionMutex,
};
use sql_types::{Datum, SqlError, SqlResult, SqlState, check_room, count_steps};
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
        check_room(rest.len())?;
        while !rest.is_empty() {
            visit(read_row(&mut rest)?)?;
        }
        Ok(())
    }
}

#[derive(Debug)]
enum Message {
    Block(RowBlock),
    /// Tells the receiver to take the next block from the [`Overflow`]. The permit counts that block in the length of the queue.
    Overflow {
        _place: Option<OwnedSemaphorePermit>,
    },
    End(SqlResult<()>),
}

/// Holds the blocks that were spilled to a file, or the error that has discarded them.
type Overflow = Arc<ConnectionMutex<SqlResult<VecDeque<Extent>>>>;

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
    overflow: Overflow,
    pub(crate) room: QueueRoom,
}

/// The end of a queue that a session reads. Dropping it stops the query.
#[derive(Debug)]
pub(crate) struct RowReceiver {
    messages: mpsc::UnboundedReceiver<Message>,
    overflow: Overflow,
    _stop: CloseOnDrop,
}

/// Creates a queue for the query that `canceller` stops.
pub(crate) fn row_queue(canceller: Canceller) -> (RowSender, RowReceiver) {
    let (sender, receiver) = mpsc::unbounded_channel();
    let room = QueueRoom(Arc::new(Semaphore::new(QUEUED_BLOCKS)));
    let overflow = Arc::new(ConnectionMutex::new(Ok(VecDeque::new())));
    let receiver =
        RowReceiver { messages: receiver, overflow: overflow.clone(), _stop: CloseOnDrop(canceller) };
    (RowSender { messages: sender, overflow, room }, receiver)
}

impl RowReceiver {
    /// Returns the next block, `None` at the end of the rows, or the error of the query.
    pub(crate) async fn receive(&mut self) -> SqlResult<Option<RowBlock>> {
        let missing = || SqlError::internal("the query has ended early");
        match self.messages.recv().await.ok_or_else(missing)? {
            Message::Block(block) => Ok(Some(block)),
            Message::Overflow { .. } => match &mut *self.overflow.lock() {
                Ok(extents) => Ok(Some(RowBlock::File(extents.pop_front().ok_or_else(missing)?))),
                Err(error) => Err(error.clone()),
            },
            Message::End(outcome) => outcome.map(|()| None),
        }
    }
}

impl RowSender {
    /// Sends the outcome of the query as the last message. After a full disk or an exceeded quota, it also frees the overflow file.
    pub(crate) fn end(self, outcome: SqlResult<()>) {
        if let Err(error) = &outcome
            && [SqlState::DISK_FULL, SqlState::CONFIGURATION_LIMIT_EXCEEDED].contains(&error.code)
        {
            *self.overflow.lock() = Err(error.clone());
        }
        self.send(Message::End(outcome));
    }

    fn send_overflow(&self, extent: Extent, _place: Option<OwnedSemaphorePermit>) {
        if let Ok(extents) = &mut *self.overflow.lock() {
            unmeasured(|| extents.push_back(extent));
        }
        self.send(Message::Overflow { _place });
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
    has_sent: bool,
}

impl<'a> BlockSender<'a> {
    pub(crate) fn new(queue: &'a RowSender, space: &'a SpillSpace, wait_for_room: RoomWaiter<'a>) -> Self {
        BlockSender {
            queue,
            space,
            wait_for_room,
            block: Vec::new(),
            overflow: RowWriter::new(space),
            has_sent: false,
        }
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
        // The session takes the first block at once. So a small result needs no file, even if no memory is free.
        let others = if std::mem::replace(&mut self.has_sent, true) { usize::MAX } else { 0 };
        match (place, self.space.memory.keep(self.block.len(), others)) {
            (Some(_place), Ok(_memory)) => {
                self.block.shrink_to_fit();
                exclude(self.block.capacity().cast_signed());
                let bytes = std::mem::take(&mut self.block);
                self.queue.send(Message::Block(RowBlock::Memory { bytes, _memory, _place }));
            }
            (place, _) => self.queue.send_overflow(self.overflow.write_block(&mut self.block)?, place),
        }
        Ok(())
    }
}

//! Limits the memory, the stack and the time that statements use.

use std::{
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use core_types::{MemoryPool, MemoryReservation};
use runtime::{
    compute::{STACK_BYTES, is_compute_thread},
    request_memory::{self, RequestMeter},
};
use sql_types::{Datum, SqlError, SqlResult, SqlState, count_long_work, out_of_query_memory};
use tokio::sync::Notify;

/// Unit in which a reservation takes memory from the pool. The first unit of each reservation is not counted, so small
/// statements still run while a large one has emptied the pool.
pub(crate) const UNIT_BYTES: usize = 64 << 10;

/// Number of small prepared statements, cursors or savepoints that a session may keep even if the pool is empty.
const GRANTED_ITEMS: usize = 16;

/// Stack that planning or running a statement may use. Worker threads have 2 MiB.
const MAX_STACK_BYTES: usize = 1 << 20;

/// One user's share of the memory for the statements, transactions and sessions of a node.
#[derive(Clone, Debug)]
pub(crate) struct QueryMemory(MemoryPool);

impl QueryMemory {
    pub(crate) fn new(share: MemoryPool) -> QueryMemory {
        QueryMemory(share)
    }

    /// Returns a meter for the memory that no [`Reservation`] counts.
    pub(crate) fn meter(&self) -> RequestMeter {
        RequestMeter::new(&self.0)
    }

    /// Reserves memory for an item that a session keeps in addition to a number of `others` of its kind.
    pub(crate) fn keep(&self, bytes: usize, others: usize) -> SqlResult<MemoryReservation> {
        if bytes < UNIT_BYTES && others < GRANTED_ITEMS {
            return Ok(self.0.reserve(bytes));
        }
        self.0.try_reserve(bytes).ok_or_else(out_of_query_memory)
    }

    /// Fails unless the pool has this much room.
    pub(crate) fn check_free(&self, bytes: usize) -> SqlResult<()> {
        if self.has_room(bytes) { Ok(()) } else { Err(out_of_query_memory()) }
    }

    pub(crate) fn has_room(&self, bytes: usize) -> bool {
        self.0.has_room(bytes)
    }

    pub(crate) fn reservation(&self) -> Reservation {
        Reservation { used_bytes: 0, units: self.0.reserve(0) }
    }
}

/// Adds up many small sizes, and reserves whole units of the [`QueryMemory`] for them. The statement's meter leaves
/// these units out, so that no memory is reserved twice.
#[derive(Debug)]
pub(crate) struct Reservation {
    used_bytes: usize,
    units: MemoryReservation,
}

impl Reservation {
    pub(crate) fn add(&mut self, bytes: usize) -> SqlResult<()> {
        self.resize(self.used_bytes.saturating_add(bytes))
    }

    /// Adds the memory of a row that is kept in a collection.
    pub(crate) fn add_row(&mut self, row: &[Datum]) -> SqlResult<()> {
        self.add(64 + row.iter().map(Datum::memory_bytes).sum::<usize>())
    }

    pub(crate) fn resize(&mut self, bytes: usize) -> SqlResult<()> {
        let before = self.units.bytes();
        if !self.units.try_resize(bytes - bytes % UNIT_BYTES) {
            return Err(out_of_query_memory());
        }
        request_memory::exclude(self.units.bytes().cast_signed() - before.cast_signed());
        self.used_bytes = bytes;
        Ok(())
    }

    /// Returns all memory to the pool.
    pub(crate) fn clear(&mut self) {
        request_memory::exclude(-self.units.bytes().cast_signed());
        self.units.resize(0);
        self.used_bytes = 0;
    }

    pub(crate) fn used_bytes(&self) -> usize {
        self.used_bytes
    }

    /// Returns the number of bytes that fill no whole unit.
    pub(crate) fn unreserved_bytes(&self) -> usize {
        self.used_bytes % UNIT_BYTES
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        self.clear();
    }
}

/// Measures how much stack was used since its creation. The parser limits the height of a statement, but the steps of
/// a plan call each other in a chain that can be much longer.
#[derive(Clone, Copy)]
pub(crate) struct StackLimit(usize);

impl StackLimit {
    pub(crate) fn here() -> StackLimit {
        let marker = 0u8;
        StackLimit(std::ptr::from_ref(std::hint::black_box(&marker)).addr())
    }

    /// Fails unless there is room for a call of a user's function, each of whose statements has a limit of its own.
    pub(crate) fn check_call(self) -> SqlResult<()> {
        let used_bytes = self.0.abs_diff(StackLimit::here().0);
        if used_bytes > MAX_STACK_BYTES / 4 {
            count_long_work()?;
        }
        let limit = if is_compute_thread() { STACK_BYTES - 3 * MAX_STACK_BYTES } else { MAX_STACK_BYTES / 2 };
        if used_bytes > limit { Err(stack_error()) } else { Ok(()) }
    }

    pub(crate) fn check(self) -> SqlResult<()> {
        if self.0.abs_diff(StackLimit::here().0) > MAX_STACK_BYTES {
            return Err(stack_error());
        }
        Ok(())
    }
}

/// Ends the running statement of one session with the error 57014.
#[derive(Clone, Debug, Default)]
pub struct Canceller(Arc<CancelState>);

#[derive(Debug, Default)]
struct CancelState {
    is_cancelled: AtomicBool,
    /// `true` once nobody waits for the session's results. It then stays `true`.
    is_closed: AtomicBool,
    changed: Notify,
}

impl Canceller {
    /// Cancels the running statement. Without one, the call has no effect.
    pub fn cancel(&self) {
        self.0.is_cancelled.store(true, Ordering::SeqCst);
        self.0.changed.notify_waiters();
    }

    pub(crate) fn reset(&self) {
        self.0.is_cancelled.store(false, Ordering::SeqCst);
    }

    /// Fails if nobody waits for the session's results any more.
    pub(crate) fn check_open(&self) -> SqlResult<()> {
        if self.0.is_closed.load(Ordering::SeqCst) {
            return Err(SqlError::new(
                SqlState::ADMIN_SHUTDOWN,
                "terminating connection due to administrator command",
            ));
        }
        Ok(())
    }

    /// Fails also if the statement was cancelled.
    pub(crate) fn check(&self) -> SqlResult<()> {
        self.check_open()?;
        if self.is_cancelled() { Err(cancel_error()) } else { Ok(()) }
    }

    pub(crate) fn is_cancelled(&self) -> bool {
        self.0.is_cancelled.load(Ordering::SeqCst)
    }

    /// Waits until the statement is cancelled, and returns its error.
    pub(crate) async fn cancelled(&self) -> SqlError {
        loop {
            let mut notified = pin!(self.0.changed.notified());
            notified.as_mut().enable();
            match self.check() {
                Ok(()) => notified.await,
                Err(error) => return error,
            }
        }
    }
}

/// Stops the work on a statement thread when nobody waits for its result any more.
#[derive(Debug)]
pub(crate) struct CloseOnDrop(pub(crate) Canceller);

impl Drop for CloseOnDrop {
    fn drop(&mut self) {
        self.0.0.is_closed.store(true, Ordering::SeqCst);
        self.0.0.changed.notify_waiters();
    }
}

pub(crate) fn stack_error() -> SqlError {
    SqlError::new(SqlState::STATEMENT_TOO_COMPLEX, "stack depth limit exceeded")
}

pub(crate) fn cancel_error() -> SqlError {
    SqlError::new(SqlState::QUERY_CANCELED, "canceling statement due to user request")
}

pub(crate) fn timeout_error() -> SqlError {
    SqlError::new(SqlState::QUERY_CANCELED, "canceling statement due to statement timeout")
}

//! Limits the memory, the stack and the time that statements use.

use std::{
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use core_types::{MemoryPool, MemoryReservation};
use runtime::Clock;
use sql_types::{Datum, SqlError, SqlResult, SqlState};
use tokio::sync::Notify;

/// Unit in which a reservation takes memory from the pool. The first unit of each reservation is not counted, so small
/// statements still run while a large one has emptied the pool.
const UNIT_BYTES: usize = 64 << 10;

/// Stack that planning or running a statement may use. Threads have 2 MiB.
const MAX_STACK_BYTES: usize = 1 << 20;

/// The memory that all statements and transactions of a node share.
#[derive(Clone, Debug)]
pub(crate) struct QueryMemory(MemoryPool);

impl QueryMemory {
    pub(crate) fn new(bytes: usize) -> QueryMemory {
        QueryMemory(MemoryPool::new(bytes))
    }

    pub(crate) fn reservation(&self) -> Reservation {
        Reservation { used_bytes: 0, units: self.0.reserve(0) }
    }
}

/// Adds up many small sizes, and reserves whole units of the [`QueryMemory`] for them.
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
        self.add(64 + row.iter().map(|value| size_of::<Datum>() + value.memory_bytes()).sum::<usize>())
    }

    pub(crate) fn resize(&mut self, bytes: usize) -> SqlResult<()> {
        if !self.units.try_resize(bytes - bytes % UNIT_BYTES) {
            return Err(SqlError::new(SqlState::OUT_OF_MEMORY, "out of memory")
                .with_hint("All statements of a node share the setting postgresql.query_memory_bytes."));
        }
        self.used_bytes = bytes;
        Ok(())
    }

    /// Returns to the pool what is not needed for `bytes`.
    pub(crate) fn shrink(&mut self, bytes: usize) {
        self.units.resize(self.units.bytes().min(bytes - bytes % UNIT_BYTES));
        self.used_bytes = bytes;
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

    pub(crate) fn check(self) -> SqlResult<()> {
        if self.0.abs_diff(StackLimit::here().0) > MAX_STACK_BYTES {
            return Err(SqlError::new(SqlState::STATEMENT_TOO_COMPLEX, "stack depth limit exceeded"));
        }
        Ok(())
    }
}

/// Ends the running statement of one session with the error 57014.
#[derive(Clone, Debug, Default)]
pub struct Canceller(Arc<(AtomicBool, Notify)>);

impl Canceller {
    /// Cancels the running statement. Without one, the call has no effect.
    pub fn cancel(&self) {
        self.0.0.store(true, Ordering::SeqCst);
        self.0.1.notify_waiters();
    }

    pub(crate) fn reset(&self) {
        self.0.0.store(false, Ordering::SeqCst);
    }

    pub(crate) fn is_cancelled(&self) -> bool {
        self.0.0.load(Ordering::SeqCst)
    }

    pub(crate) async fn cancelled(&self) {
        let mut notified = pin!(self.0.1.notified());
        notified.as_mut().enable();
        if !self.is_cancelled() {
            notified.await;
        }
    }
}

/// Fails if the statement was cancelled, or if the time since boot has reached its `deadline`.
pub(crate) fn check_stop(canceller: &Canceller, clock: &Clock, deadline: Option<Duration>) -> SqlResult<()> {
    if canceller.is_cancelled() {
        return Err(cancelled_error());
    }
    if deadline.is_some_and(|deadline| clock.time_since_boot() >= deadline) {
        return Err(timeout_error());
    }
    Ok(())
}

pub(crate) fn cancelled_error() -> SqlError {
    SqlError::new(SqlState::QUERY_CANCELED, "canceling statement due to user request")
}

pub(crate) fn timeout_error() -> SqlError {
    SqlError::new(SqlState::QUERY_CANCELED, "canceling statement due to statement timeout")
}

//! Defines [`Reservation`], a share of the memory budget of all connections.

use std::sync::Arc;

use protocol_common::MemoryBudget;
use sql_types::{SqlError, SqlResult, SqlState};

/// Memory that a connection keeps beyond one message. Dropping the reservation returns it.
pub(crate) struct Reservation {
    budget: Arc<MemoryBudget>,
    bytes: usize,
}

impl Reservation {
    /// The first bytes of a reservation are always granted, so that large requests cannot stop the small ones.
    const GRANTED_BYTES: usize = 1 << 10;

    pub(crate) fn empty(budget: &Arc<MemoryBudget>) -> Reservation {
        Reservation { budget: budget.clone(), bytes: 0 }
    }

    pub(crate) fn resize(&mut self, bytes: usize) -> SqlResult<()> {
        let bytes = bytes.saturating_sub(Reservation::GRANTED_BYTES);
        if bytes < self.bytes {
            self.budget.release(self.bytes - bytes);
        } else if bytes > self.bytes && !self.budget.try_take(bytes - self.bytes) {
            return Err(out_of_memory());
        }
        self.bytes = bytes;
        Ok(())
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        if self.bytes > 0 {
            self.budget.release(self.bytes);
        }
    }
}

pub(crate) fn out_of_memory() -> SqlError {
    SqlError::new(SqlState::OUT_OF_MEMORY, "out of memory")
        .with_detail("The messages of all clients together exceed their limit.")
}

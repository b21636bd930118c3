//! Counts the memory that a connection keeps beyond one message in the budget of all connections.

use core_types::MemoryReservation;
use sql_types::{SqlError, SqlResult, SqlState};

/// The first bytes of a reservation are always granted, so that large requests cannot stop the small ones.
const GRANTED_BYTES: usize = 1 << 10;

pub(crate) fn resize_reservation(reservation: &mut MemoryReservation, bytes: usize) -> SqlResult<()> {
    if reservation.try_resize(bytes.saturating_sub(GRANTED_BYTES)) { Ok(()) } else { Err(out_of_memory()) }
}

pub(crate) fn out_of_memory() -> SqlError {
    SqlError::new(SqlState::OUT_OF_MEMORY, "out of memory")
        .with_detail("The messages of all clients together exceed their limit.")
}

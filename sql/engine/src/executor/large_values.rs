//! Accounts for the large values of a statement, wherever they are: in slots, as arguments or as sort keys.
//!
//! The list keeps a clone of each one. When that clone is the only one left, the statement has finished with the value.

use sql_types::{Datum, SqlResult};

use crate::limits::{QueryMemory, Reservation};

/// Size from which a value is large. The limits on slots and on the size of a statement bound the smaller ones.
pub(super) const LARGE_BYTES: usize = 4 << 10;

/// Size of the new values after which the list drops those that nothing else uses.
const SWEEP_BYTES: usize = 1 << 20;

pub(super) struct LargeValues {
    values: Vec<(Datum, usize)>,
    new_bytes: usize,
    memory: Reservation,
}

impl LargeValues {
    pub(super) fn new(pool: &QueryMemory) -> LargeValues {
        LargeValues { values: Vec::new(), new_bytes: 0, memory: pool.reservation() }
    }

    /// Adds a value of `bytes` bytes that has no clone yet.
    pub(super) fn add(&mut self, value: &Datum, bytes: usize) -> SqlResult<()> {
        self.values.push((value.clone(), bytes));
        self.new_bytes += bytes;
        // A long list is swept less often, so that the time for sweeping stays linear.
        if self.new_bytes < SWEEP_BYTES.max(256 * self.values.len()) {
            return Ok(());
        }
        self.new_bytes = 0;
        self.values.retain(|(value, _)| !value.is_sole_owner());
        self.memory.resize(self.values.iter().map(|(_, bytes)| bytes).sum())
    }
}

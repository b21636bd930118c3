//! Defines [`LongFrame`], which collects the parts of a frame that a client sends in several segments.

use std::sync::Arc;

use bytes::BytesMut;
use core_types::MemoryReservation;
use protocol_common::{CloseReason, MemoryBudget};

/// The received part of a frame that has several segments. Its memory counts towards the memory budget.
pub(crate) struct LongFrame {
    /// Everything that was received and not processed yet.
    pub(crate) bytes: BytesMut,
    budget: Arc<MemoryBudget>,
    memory: MemoryReservation,
}

impl LongFrame {
    pub(crate) fn new(budget: &Arc<MemoryBudget>) -> LongFrame {
        LongFrame { bytes: BytesMut::new(), budget: budget.clone(), memory: budget.pool().reserve(0) }
    }

    /// Keeps `bytes` until the next part arrives.
    ///
    /// # Errors
    /// Fails if the memory budget is used up.
    pub(crate) fn keep(&mut self, bytes: BytesMut) -> Result<(), CloseReason> {
        self.memory.move_to(self.budget.pool());
        if !self.memory.try_resize(bytes.len()) {
            return Err(CloseReason::because("no memory for an unfinished message"));
        }
        // Requests in flight may refer to the buffer's memory. An empty buffer must not keep it any longer.
        self.bytes = if bytes.is_empty() { BytesMut::new() } else { bytes };
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_kept_bytes_are_counted_in_the_budget() {
        let budget = Arc::new(MemoryBudget::new(10));
        let mut long_frame = LongFrame::new(&budget);
        for length in [4, 9, 2] {
            assert_eq!(long_frame.keep(BytesMut::zeroed(length)), Ok(()));
            assert_eq!((budget.used(), long_frame.bytes.len()), (length, length));
        }
        assert!(long_frame.keep(BytesMut::zeroed(11)).is_err());
        assert_eq!(long_frame.keep(BytesMut::zeroed(3)), Ok(()));
        drop(long_frame);
        assert_eq!(budget.used(), 0);
    }
}

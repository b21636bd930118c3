//! Counts the memory of a response until it is sent. A client could otherwise open many connections, and read none.

use bytes::Bytes;
use core_types::MemoryReservation;

struct ReservedBytes {
    bytes: Bytes,
    _memory: MemoryReservation,
}

impl AsRef<[u8]> for ReservedBytes {
    fn as_ref(&self) -> &[u8] {
        &self.bytes
    }
}

/// Attaches a memory reservation to `bytes`. Dropping the last clone or slice of the result releases it.
pub fn keep_reserved(bytes: Bytes, memory: MemoryReservation) -> Bytes {
    Bytes::from_owner(ReservedBytes { bytes, _memory: memory })
}

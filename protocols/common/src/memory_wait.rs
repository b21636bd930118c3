//! Lets a large transfer wait for its memory.

use std::time::Duration;

use core_types::{MemoryPool, MemoryReservation};

/// Time between two attempts.
const PAUSE: Duration = Duration::from_millis(20);

/// Reserves `bytes` in `pool` as soon as they are free. After `limit`, counts a refusal and returns `None`.
pub async fn wait_for_memory(pool: &MemoryPool, bytes: usize, limit: Duration) -> Option<MemoryReservation> {
    for _ in 0..limit.as_millis() / PAUSE.as_millis() {
        if let Some(reservation) = pool.try_reserve(bytes) {
            return Some(reservation);
        }
        runtime::time::sleep(PAUSE).await;
    }
    metrics::counter!("holdfast_refused_total", "why" => "transfers").increment(1);
    None
}

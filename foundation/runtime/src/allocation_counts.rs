//! Counts the allocations of a debug build, so that a test notices when a request needs more of them.
//!
//! The counts leave out the node's own async workers, because the request for the counts allocates there.

use std::{
    cell::Cell,
    sync::atomic::{AtomicU64, Ordering::Relaxed},
};

static ALLOCATIONS: AtomicU64 = AtomicU64::new(0);
static BYTES: AtomicU64 = AtomicU64::new(0);

thread_local! {
    static IS_EXCLUDED: Cell<bool> = const { Cell::new(false) };
}

/// Returns the number of allocations since the start of the process, and their bytes. Resizing a buffer counts as one.
pub fn totals() -> (u64, u64) {
    (ALLOCATIONS.load(Relaxed), BYTES.load(Relaxed))
}

pub(crate) fn add(bytes: usize) {
    if !IS_EXCLUDED.get() {
        ALLOCATIONS.fetch_add(1, Relaxed);
        BYTES.fetch_add(bytes as u64, Relaxed);
    }
}

pub(crate) fn exclude_thread() {
    IS_EXCLUDED.set(true);
}

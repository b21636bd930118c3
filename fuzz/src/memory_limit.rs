//! Fails an input that needs memory out of proportion to its length.
//!
//! A `RequestMeter` sees only one thread, and only at its checks. This allocator sees the peak of all threads, and its
//! backtrace shows the allocation that exceeds the limit.

use std::{
    alloc::{GlobalAlloc, Layout},
    backtrace::Backtrace,
    process,
    sync::atomic::{AtomicUsize, Ordering::Relaxed},
};

const MIB: usize = 1 << 20;
/// Memory that every input may use, and the memory for each of its bytes.
const FIXED_BYTES: usize = 2 * MIB;
const BYTES_PER_INPUT_BYTE: usize = 512;

/// Returns the memory that a target may use for an input, in bytes.
pub fn of_input(target: &str, input_bytes: usize) -> usize {
    let expansion_bytes = match target {
        // A batch has up to 64 MiB of records. The target keeps two copies, whose buffers grow by doubling.
        "kafka_batch" => 256 * MIB,
        // The engine has 16 MiB for statements, and may exceed them until its next check.
        "sql_session" | "googlesql_session" => 64 * MIB,
        // Four bytes of zstd can stand for 128 KiB, so the decoder trusts a length with a valid checksum up to 1 GiB.
        "lsm_stored_block" => 1024 * MIB,
        _ => 0,
    };
    FIXED_BYTES + expansion_bytes + BYTES_PER_INPUT_BYTE * input_bytes
}

/// Bytes that the process has allocated and not freed.
static HELD: AtomicUsize = AtomicUsize::new(0);
static MAX_HELD: AtomicUsize = AtomicUsize::new(usize::MAX);

/// Runs `body`, and aborts the process as soon as its memory has grown by more than `limit_bytes`.
pub fn enforce<T>(limit_bytes: usize, body: impl FnOnce() -> T) -> T {
    MAX_HELD.store(HELD.load(Relaxed) + limit_bytes, Relaxed);
    let output = body();
    MAX_HELD.store(usize::MAX, Relaxed);
    output
}

fn grow(bytes: usize) {
    if HELD.fetch_add(bytes, Relaxed) + bytes > MAX_HELD.load(Relaxed) {
        // The report needs memory too.
        MAX_HELD.store(usize::MAX, Relaxed);
        eprintln!("the input needs too much memory, at last {bytes} bytes\n{}", Backtrace::force_capture());
        process::abort();
    }
}

/// Wraps the allocator of the server, so that the meters of requests work as they do there.
struct LimitedAllocator;

#[global_allocator]
static ALLOCATOR: LimitedAllocator = LimitedAllocator;

// SAFETY: Each method passes its arguments to an allocator with the same contract, and none unwinds.
unsafe impl GlobalAlloc for LimitedAllocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        grow(layout.size());
        unsafe { runtime::Allocator.alloc(layout) }
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        HELD.fetch_sub(layout.size(), Relaxed);
        unsafe { runtime::Allocator.dealloc(pointer, layout) }
    }

    unsafe fn realloc(&self, pointer: *mut u8, layout: Layout, new_size: usize) -> *mut u8 {
        HELD.fetch_sub(layout.size(), Relaxed);
        grow(new_size);
        unsafe { runtime::Allocator.realloc(pointer, layout, new_size) }
    }
}

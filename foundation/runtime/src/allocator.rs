//! Allocates memory with mimalloc, and counts it for [`crate::request_memory`].
//!
//! Requests allocate and free small objects on different threads. This takes more CPU time with the allocator of glibc.

use std::{
    alloc::{GlobalAlloc, Layout},
    ffi::{c_int, c_long},
    sync::atomic::{AtomicUsize, Ordering::Relaxed},
};

use libmimalloc_sys::{
    mi_free, mi_malloc, mi_malloc_aligned, mi_realloc, mi_realloc_aligned, mi_zalloc, mi_zalloc_aligned,
};

#[cfg(debug_assertions)]
use crate::allocation_counts;
use crate::request_memory::count;

/// The global allocator of the server.
///
/// Do not mark its methods `#[inline]`. The crate `server` would optimize them less, and requests would need 5 % more instructions.
pub struct Allocator;

/// Alignment that mimalloc gives to every block of at least this size, in bytes.
const NATURAL_ALIGNMENT: usize = 16;

/// Returns whether mimalloc's plain functions give a block of `size` bytes this alignment.
///
/// Its functions for aligned blocks often take a larger size class, even if the alignment is small. That wastes memory.
fn is_natural(size: usize, alignment: usize) -> bool {
    alignment <= NATURAL_ALIGNMENT.min(size)
}

#[allow(unsafe_code, reason = "an allocator has no safe interface")]
// SAFETY: Each method passes its arguments to mimalloc, which has the same contract. Counting allocates nothing.
unsafe impl GlobalAlloc for Allocator {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        count(layout.size().cast_signed());
        #[cfg(debug_assertions)]
        allocation_counts::add(layout.size());
        let (size, alignment) = (layout.size(), layout.align());
        unsafe {
            if is_natural(size, alignment) { mi_malloc(size) } else { mi_malloc_aligned(size, alignment) }
        }
        .cast()
    }

    unsafe fn alloc_zeroed(&self, layout: Layout) -> *mut u8 {
        count(layout.size().cast_signed());
        #[cfg(debug_assertions)]
        allocation_counts::add(layout.size());
        let (size, alignment) = (layout.size(), layout.align());
        unsafe {
            if is_natural(size, alignment) { mi_zalloc(size) } else { mi_zalloc_aligned(size, alignment) }
        }
        .cast()
    }

    unsafe fn dealloc(&self, pointer: *mut u8, layout: Layout) {
        count(-layout.size().cast_signed());
        unsafe { mi_free(pointer.cast()) };
        note_freed(layout.size());
    }

    unsafe fn realloc(&self, pointer: *mut u8, layout: Layout, new_size: usize) -> *mut u8 {
        count(new_size.cast_signed() - layout.size().cast_signed());
        #[cfg(debug_assertions)]
        allocation_counts::add(new_size.saturating_sub(layout.size()));
        let moved: *mut u8 = if is_natural(new_size, layout.align()) {
            unsafe { mi_realloc(pointer.cast(), new_size) }.cast()
        } else {
            unsafe { mi_realloc_aligned(pointer.cast(), new_size, layout.align()) }.cast()
        };
        if moved != pointer {
            note_freed(layout.size());
        }
        moved
    }
}

/// Size from which a freed block counts for [`limit_unused_memory`]. Smaller ones are soon used again.
const LARGE_BYTES: usize = 256 << 10;
static FREED_BYTES: AtomicUsize = AtomicUsize::new(0);
static MAX_FREED_BYTES: AtomicUsize = AtomicUsize::new(usize::MAX);

/// Lets the allocator return its unused memory whenever large blocks of this total size were freed.
///
/// The purge delay alone does not bound that memory: growing buffers can free hundreds of MiB within it.
pub fn limit_unused_memory(bytes: usize) {
    assert!(bytes >= LARGE_BYTES);
    MAX_FREED_BYTES.store(bytes, Relaxed);
}

#[inline]
fn note_freed(bytes: usize) {
    if bytes >= LARGE_BYTES && FREED_BYTES.fetch_add(bytes, Relaxed) >= MAX_FREED_BYTES.load(Relaxed) {
        return_unused_memory();
    }
}

/// Option `mi_option_purge_delay`: the time after which unused memory is returned to the operating system, in
/// milliseconds.
const PURGE_DELAY: c_int = 15;

/// Time for which the allocator keeps unused memory, in milliseconds. Without a delay, each large buffer costs a page
/// fault for each 4 KiB. With the default of a second, a server under load uses a third more memory.
const KEEP_UNUSED_MS: c_long = 100;

/// Lets the allocator return unused memory soon. Must be called before the process starts other threads.
#[allow(unsafe_code, reason = "options of mimalloc have no safe interface")]
pub fn configure_allocator() {
    // SAFETY: The option exists. The process has only one thread, so nobody reads the options meanwhile.
    unsafe { libmimalloc_sys::mi_option_set(PURGE_DELAY, KEEP_UNUSED_MS) };
}

/// Returns unused memory to the operating system. The allocator does so by itself only while it is in use.
#[allow(unsafe_code, reason = "mimalloc has no safe interface for this")]
#[cold]
pub fn return_unused_memory() {
    FREED_BYTES.store(0, Relaxed);
    // SAFETY: Any thread may call this function at any time.
    unsafe { libmimalloc_sys::mi_collect(true) };
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[allow(unsafe_code, reason = "an allocator has no safe interface")]
    fn blocks_are_aligned_and_take_no_larger_size_class() {
        for (size, alignment) in (1..=2048).flat_map(|size| [1, 8, 16, 64].map(|it| (size, it))) {
            let layout = Layout::from_size_align(size, alignment).expect("a power of two");
            let grown = Layout::from_size_align(3 * size, alignment).expect("a power of two");
            // SAFETY: Each block is freed once, with its last layout.
            unsafe {
                for block in [Allocator.alloc(layout), Allocator.alloc_zeroed(layout)] {
                    assert!(block.addr().is_multiple_of(alignment), "{layout:?}");
                    if alignment <= 16 && size >= 16 {
                        let usable = libmimalloc_sys::mi_usable_size(block.cast());
                        assert_eq!(usable, libmimalloc_sys::mi_good_size(size), "{layout:?}");
                    }
                    let moved = Allocator.realloc(block, layout, grown.size());
                    assert!(moved.addr().is_multiple_of(alignment), "{grown:?}");
                    Allocator.dealloc(moved, grown);
                }
            }
        }
    }

    #[test]
    #[allow(unsafe_code, reason = "options of mimalloc have no safe interface")]
    fn the_number_of_the_option_is_right() {
        // SAFETY: The function only reads an option.
        let default = unsafe { libmimalloc_sys::mi_option_get(PURGE_DELAY) };
        assert_eq!(default, 1000);
    }
}

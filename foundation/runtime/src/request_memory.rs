//! Measures the memory of a request with the allocator, so that a request fails even if its code has counted wrongly.
//!
//! [`crate::Allocator`] adds up the bytes that each thread allocates and frees. While a thread works for a
//! [`RequestMeter`], these bytes belong to that request. Loops that can grow call [`check`].
//!
//! The count is an estimate. Memory that another thread frees stays counted, so a meter must end with its request.
//! Code that hands memory over to a cache or to an outbox calls [`exclude`].

use std::{
    cell::{Cell, RefCell},
    fmt,
    future::{Future, poll_fn},
    pin::pin,
    sync::Arc,
};

use core_types::{MemoryPool, MemoryReservation};

use crate::sync::ConnectionMutex;

/// Memory that each request may use without a reservation. So small requests still run while large ones fill the pool.
pub const FREE_BYTES: usize = 1 << 20;
/// Unit in which a request reserves memory.
const UNIT_BYTES: usize = 64 << 10;

thread_local! {
    /// Bytes that this thread has allocated, less those that it has freed, since it last told its meter.
    static ALLOCATED: Cell<isize> = const { Cell::new(0) };
    /// Value of `ALLOCATED` up to which the meter's reservation is enough.
    static ALLOWED: Cell<isize> = const { Cell::new(isize::MAX) };
    static CURRENT: RefCell<Option<RequestMeter>> = const { RefCell::new(None) };
}

/// A request needs more memory than its pool has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OutOfMemory;

impl fmt::Display for OutOfMemory {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("the request needs more memory than the node has for it")
    }
}

impl From<OutOfMemory> for core_types::Error {
    fn from(error: OutOfMemory) -> core_types::Error {
        core_types::Error::busy(error.to_string())
    }
}

/// Counts the memory of one request, and reserves it in a pool. Dropping the last clone returns the reservation.
#[derive(Clone, Debug)]
pub struct RequestMeter(Arc<ConnectionMutex<Usage>>);

#[derive(Debug)]
struct Usage {
    bytes: usize,
    reservation: MemoryReservation,
}

impl Usage {
    /// Takes over the count of this thread. Memory that was allocated before the request cannot make the sum negative.
    fn collect(&mut self) {
        self.bytes = self.bytes.saturating_add_signed(ALLOCATED.replace(0));
    }

    /// Returns the size of the reservation that is enough for `more_bytes` in addition.
    fn needed(&self, more_bytes: usize) -> usize {
        let excess = self.bytes.saturating_add(more_bytes).saturating_sub(FREE_BYTES);
        excess.checked_next_multiple_of(UNIT_BYTES).unwrap_or(usize::MAX)
    }

    fn allowed(&self) -> isize {
        (FREE_BYTES + self.reservation.bytes()).wrapping_sub(self.bytes).cast_signed()
    }
}

impl RequestMeter {
    /// Creates a meter that reserves in `pool` what the request uses beyond its first MiB.
    pub fn new(pool: &MemoryPool) -> RequestMeter {
        RequestMeter(Arc::new(ConnectionMutex::new(Usage { bytes: 0, reservation: pool.reserve(0) })))
    }

    /// Returns the meter for which this thread works.
    pub fn current() -> Option<RequestMeter> {
        CURRENT.with_borrow(Clone::clone)
    }

    /// Runs `body`, and counts its memory for this request and for no outer one.
    pub fn measure<T>(&self, body: impl FnOnce() -> T) -> T {
        let allowed = self.0.lock().allowed();
        let _outer = OuterMeter::replace(Some(self.clone()), allowed);
        body()
    }

    /// Runs each poll of `future` as [`RequestMeter::measure`] does.
    pub async fn measure_future<F: Future>(&self, future: F) -> F::Output {
        let mut future = pin!(future);
        poll_fn(|context| self.measure(|| future.as_mut().poll(context))).await
    }
}

/// Runs `body`, and counts its memory for no request.
pub fn unmeasured<T>(body: impl FnOnce() -> T) -> T {
    let _outer = OuterMeter::replace(None, isize::MAX);
    body()
}

/// Ends a measurement when it is dropped, and lets the thread continue with the one before.
struct OuterMeter {
    meter: Option<RequestMeter>,
    allocated: isize,
    allowed: isize,
}

impl OuterMeter {
    fn replace(inner: Option<RequestMeter>, allowed: isize) -> OuterMeter {
        let meter = CURRENT.replace(inner);
        OuterMeter { meter, allocated: ALLOCATED.replace(0), allowed: ALLOWED.replace(allowed) }
    }
}

impl Drop for OuterMeter {
    fn drop(&mut self) {
        if let Some(inner) = CURRENT.replace(self.meter.take()) {
            let usage = &mut *inner.0.lock();
            usage.collect();
            // A reservation grows only in a check, so that the next check notices memory beyond the limit.
            usage.reservation.resize(usage.needed(0).min(usage.reservation.bytes()));
        }
        ALLOCATED.set(self.allocated);
        ALLOWED.set(self.allowed);
    }
}

/// Fails if the request of this thread uses more memory than its pool has. Succeeds outside of a measurement.
#[inline]
pub fn check() -> Result<(), OutOfMemory> {
    check_room(0)
}

/// Fails as [`check`] would fail after an allocation of `bytes`.
#[inline]
pub fn check_room(bytes: usize) -> Result<(), OutOfMemory> {
    if ALLOCATED.get().saturating_add_unsigned(bytes) <= ALLOWED.get() { Ok(()) } else { reserve(bytes) }
}

#[cold]
fn reserve(more_bytes: usize) -> Result<(), OutOfMemory> {
    let Some(meter) = RequestMeter::current() else { return Ok(()) };
    let usage = &mut *meter.0.lock();
    usage.collect();
    let fits = usage.reservation.try_resize(usage.needed(more_bytes));
    ALLOWED.set(usage.allowed());
    if fits { Ok(()) } else { Err(OutOfMemory) }
}

/// Takes `bytes` off the count of this thread's request, because a structure with its own limit now owns them.
/// A negative number stands for memory that this structure has freed.
#[inline]
pub fn exclude(bytes: isize) {
    count(bytes.wrapping_neg());
}

/// Sets the count of this thread's request back to zero, so that its meter can serve the next request.
#[inline]
pub fn exclude_all() {
    // The meter's sum never falls below zero.
    ALLOCATED.set(isize::MIN / 2);
}

#[inline]
pub(crate) fn count(bytes: isize) {
    ALLOCATED.set(ALLOCATED.get().wrapping_add(bytes));
}

#[cfg(test)]
mod tests {
    use std::hint::black_box;

    use super::*;

    #[global_allocator]
    static ALLOCATOR: crate::Allocator = crate::Allocator;

    fn allocate(mebibytes: usize) -> Vec<u8> {
        black_box(Vec::with_capacity(mebibytes << 20))
    }

    #[test]
    fn a_request_fails_while_it_keeps_more_than_its_pool_has() {
        let pool = MemoryPool::new(8 << 20);
        let meter = RequestMeter::new(&pool);
        let first = meter.measure(|| (allocate(6), check()));
        assert!(first.1.is_ok() && (5 << 20..6 << 20).contains(&pool.used()), "{}", pool.used());
        let second = meter.measure(|| allocate(6));
        meter.measure(|| {
            assert_eq!(check(), Err(OutOfMemory));
            drop(second);
            assert_eq!((check(), check_room(6 << 20)), (Ok(()), Err(OutOfMemory)));
            assert_eq!(check_room(usize::MAX), Err(OutOfMemory));
        });
        assert_eq!(check_room(usize::MAX), Ok(()));
        drop(meter);
        assert_eq!(pool.used(), 0);
    }

    #[test]
    fn requests_share_the_pool_and_small_ones_always_run() {
        let pool = MemoryPool::new(4 << 20);
        let meters = [(); 3].map(|()| RequestMeter::new(&pool));
        assert_eq!(meters[0].measure(|| check_room(4 << 20).map(|()| allocate(4))).map(drop), Ok(()));
        assert_eq!(meters[1].measure(|| check_room(4 << 20)), Err(OutOfMemory));
        let _rest = pool.reserve(4 << 20);
        assert_eq!(meters[2].measure(|| check_room(512 << 10)), Ok(()));
    }

    #[test]
    fn memory_of_others_does_not_count() {
        RequestMeter::new(&MemoryPool::new(0)).measure(|| {
            let _kept = (unmeasured(|| allocate(8)), allocate(4));
            exclude(4 << 20);
            assert_eq!(check(), Ok(()));
        });
    }
}

//! Tracks writes that were checked but are not in the log yet, and waits until they are.
//!
//! A thread that writes rows first creates their index entries, and then appends both to the log. An index that becomes
//! known in between gets no entries from this write. So the builder of the index first waits until all such writes are
//! in the log. Only then does the table contain every row that lacks an entry.
//!
//! The same is true for the age of rows, which is checked before they enter the log. Repair sessions wait until no rows
//! are in between that have become too old.

use std::{
    sync::atomic::{
        AtomicUsize,
        Ordering::{Relaxed, SeqCst},
    },
    thread,
};

use runtime::sync::{Mutex, MutexGuard};

/// Number of cache lines over which the threads are spread.
const STRIPES: usize = 16;

/// Counts the writes that are being prepared: from before they look up the indexes of their tables, until they are in
/// the queue of the log.
#[derive(Default)]
pub struct Preparations {
    /// Says which of the two counters of each stripe new preparations use.
    current: AtomicUsize,
    stripes: [Stripe; STRIPES],
    /// Locked by the thread that waits. Two threads would change `current` for each other. Slow preparations hold
    /// the same lock.
    waiting: Mutex<()>,
}

/// Counters of some of the threads. There are two: while a caller waits until one of them is zero, new preparations use
/// the other one.
#[derive(Default)]
#[repr(align(64))]
struct Stripe([AtomicUsize; 2]);

/// A write that is being prepared. Must be dropped when it is in the queue of the log.
pub(crate) struct Preparation<'a>(&'a AtomicUsize);

impl Preparations {
    /// Begins a preparation. Must be called before the write looks up the indexes of its tables.
    pub(crate) fn begin(&self) -> Preparation<'_> {
        let Stripe(counters) = &self.stripes[runtime::task::thread_number() % STRIPES];
        let counter = &counters[self.current.load(Relaxed)];
        counter.fetch_add(1, SeqCst);
        Preparation(counter)
    }

    /// Begins a preparation that may wait for the disk, such as the installation of a file with rows. It ends when the
    /// result is dropped. The calling thread must be one that may wait.
    pub fn begin_slow(&self) -> MutexGuard<'_, ()> {
        self.waiting.lock()
    }

    /// Waits until all preparations have ended that began before this call. This takes a few milliseconds at most,
    /// unless a slow one is in progress. The calling thread must have none itself.
    pub(crate) fn wait_for_earlier(&self) {
        let _alone = self.waiting.lock();
        for earlier in [0, 1] {
            self.current.store(1 - earlier, Relaxed);
            while self.stripes.iter().any(|Stripe(counters)| counters[earlier].load(SeqCst) > 0) {
                thread::yield_now();
            }
        }
    }
}

impl Drop for Preparation<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, SeqCst);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wait_ends_with_the_earlier_preparations() {
        let preparations = Preparations::default();
        for _ in 0..3 {
            let earlier = [preparations.begin(), preparations.begin()];
            thread::scope(|scope| {
                let wait = scope.spawn(|| preparations.wait_for_earlier());
                for preparation in earlier {
                    (0..100).for_each(|_| thread::yield_now());
                    assert!(!wait.is_finished());
                    drop(preparation);
                }
            });
        }
    }
}

//! Tells the downloads of a connection when its socket has taken all output, and has room for more.

use std::{
    collections::BTreeMap,
    task::{Context, Poll, Waker},
};

use runtime::sync::ConnectionMutex;

/// Counts *drains*, the moments when a socket has taken all output, and holds the tasks that wait for the
/// next drain.
#[derive(Debug, Default)]
pub(super) struct Drains(ConnectionMutex<State>);

#[derive(Debug, Default)]
struct State {
    count: u64,
    last_waiter: u64,
    /// Number of open downloads.
    downloads: usize,
    wakers: BTreeMap<u64, Waker>,
}

impl Drains {
    pub(super) fn count(&self) -> u64 {
        self.0.lock().count
    }

    /// Returns a waiter id for a new download.
    pub(super) fn new_waiter(&self) -> u64 {
        let mut state = self.0.lock();
        state.last_waiter += 1;
        state.downloads += 1;
        state.last_waiter
    }

    pub(super) fn remove(&self, waiter: u64) {
        let mut state = self.0.lock();
        state.downloads -= 1;
        state.wakers.remove(&waiter);
    }

    pub(super) fn has_downloads(&self) -> bool {
        self.0.lock().downloads > 0
    }

    /// Returns the count as soon as it is above `seen`.
    pub(super) fn poll_after(&self, context: &Context<'_>, waiter: u64, seen: u64) -> Poll<u64> {
        let mut state = self.0.lock();
        if state.count > seen {
            return Poll::Ready(state.count);
        }
        state.wakers.insert(waiter, context.waker().clone());
        Poll::Pending
    }

    /// Counts a drain, and wakes the other waiting tasks. Returns whether the calling task was waiting too.
    /// The calling task is not woken, because that would also wake another thread.
    pub(super) fn report(&self, context: &Context<'_>) -> bool {
        let mut state = self.0.lock();
        state.count += 1;
        let mut has_waited = false;
        while let Some((_, waker)) = state.wakers.pop_first() {
            if waker.will_wake(context.waker()) { has_waited = true } else { waker.wake() }
        }
        has_waited
    }
}

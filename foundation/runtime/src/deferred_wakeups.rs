//! Deferred wake-ups: a thread collects the tasks and threads that it has to wake, and wakes them together later.
//!
//! A thread often handles many events in a row. Each event wakes a receiver, such as a connection's task that has data
//! to send. If every wake-up took effect at once, the same receiver would be woken many times, and would start to run
//! before all of its events are handled. Within [`coalesce_wakeups`], wake-ups are deferred to the end of the scope,
//! when all events are handled and no lock is held.
//!
//! The scope is a property of the thread, not an argument of functions. The code that opens a scope (the log for a
//! batch, a connection for a buffer of requests) and the code that wakes receivers are far apart, and the interfaces
//! between them would otherwise all need this argument.

use std::{cell::RefCell, mem, sync::Arc};

use crate::{panics, request_memory};

/// A receiver whose wake-up can be deferred.
pub trait DeferredWakeup: Send + Sync {
    /// Wakes the receiver. This method is called at the end of the scope, or at once if no scope is open.
    ///
    /// If `is_only` is true, no other receiver is woken at the same time, and the thread has no other work waiting. The
    /// receiver may then do more of its own work on this thread. Outside of a scope `is_only` is false, because the
    /// thread may have other work or hold locks.
    fn wake(self: Arc<Self>, is_only: bool);
}

/// Capacity that the list of deferred wake-ups keeps between scopes, in entries.
const KEPT: usize = 256;

struct WakeupScope {
    is_open: bool,
    pending: Vec<Arc<dyn DeferredWakeup>>,
}

thread_local! {
    static SCOPE: RefCell<WakeupScope> = const { RefCell::new(WakeupScope { is_open: false, pending: Vec::new() }) };
}

/// Runs `work`, and then all wake-ups that `work` has deferred, in order. A wake-up that is deferred by another wake-up
/// runs too. A nested scope is part of the outer one. The caller must not hold a lock.
pub fn coalesce_wakeups<R>(work: impl FnOnce() -> R) -> R {
    let is_outermost = SCOPE.with_borrow_mut(|scope| !mem::replace(&mut scope.is_open, true));
    let _end = is_outermost.then(|| WakeupScopeEnd);
    work()
}

/// Runs `work`, and returns the wake-ups that it has deferred. A task can thus let other tasks add their events first.
pub fn hold_wakeups<R>(work: impl FnOnce() -> R) -> (R, HeldWakeups) {
    coalesce_wakeups(|| {
        let earlier = SCOPE.with_borrow(|scope| scope.pending.len());
        let result = work();
        (result, HeldWakeups(SCOPE.with_borrow_mut(|scope| scope.pending.split_off(earlier))))
    })
}

/// Wake-ups that run when this value is dropped. The thread must hold no lock then.
#[must_use]
pub struct HeldWakeups(Vec<Arc<dyn DeferredWakeup>>);

impl Drop for HeldWakeups {
    fn drop(&mut self) {
        coalesce_wakeups(|| self.0.drain(..).for_each(defer_wakeup));
    }
}

/// Calls [`DeferredWakeup::wake`] of `wakeup` at the end of this thread's scope, or at once if no scope is open.
/// Consecutive duplicates are merged. Other duplicates are not, so a scope may wake the same receiver more than once.
pub fn defer_wakeup(wakeup: Arc<dyn DeferredWakeup>) {
    let now = SCOPE.with_borrow_mut(|scope| {
        if !scope.is_open {
            return Some(wakeup);
        }
        if !scope.pending.last().is_some_and(|last| Arc::ptr_eq(last, &wakeup)) {
            scope.pending.push(wakeup);
        }
        None
    });
    if let Some(wakeup) = now {
        as_node(|| wakeup.wake(false));
    }
}

/// Runs `wake` apart from the client for which this thread works, because receivers do the work of others too.
fn as_node(wake: impl FnOnce()) {
    panics::critical(|| request_memory::unmeasured(wake));
}

/// Ends a scope, even after a panic, because other threads may depend on the deferred wake-ups.
struct WakeupScopeEnd;

impl Drop for WakeupScopeEnd {
    fn drop(&mut self) {
        let mut pending = Vec::new();
        loop {
            SCOPE.with_borrow_mut(|scope| {
                mem::swap(&mut scope.pending, &mut pending);
                scope.is_open = !pending.is_empty();
                scope.pending.shrink_to(KEPT);
            });
            if pending.is_empty() {
                return;
            }
            let is_only = pending.len() == 1;
            as_node(|| pending.drain(..).for_each(|wakeup| wakeup.wake(is_only)));
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::sync::Mutex;

    use super::*;

    /// Records each call, and may defer another wake-up.
    struct RecordingWakeup {
        name: &'static str,
        calls: Arc<Mutex<Vec<(&'static str, bool)>>>,
        next: Option<Arc<RecordingWakeup>>,
    }

    impl DeferredWakeup for RecordingWakeup {
        fn wake(self: Arc<Self>, is_only: bool) {
            self.calls.lock().unwrap().push((self.name, is_only));
            if let Some(next) = &self.next {
                defer_wakeup(next.clone());
            }
        }
    }

    type Calls = Arc<Mutex<Vec<(&'static str, bool)>>>;

    fn recording(
        name: &'static str,
        calls: &Calls,
        next: Option<Arc<RecordingWakeup>>,
    ) -> Arc<RecordingWakeup> {
        Arc::new(RecordingWakeup { name, calls: calls.clone(), next })
    }

    #[test]
    fn wakeups_run_at_the_end_of_the_outermost_scope() {
        let calls = Calls::default();
        let (one, two) = (recording("one", &calls, None), recording("two", &calls, None));
        coalesce_wakeups(|| {
            defer_wakeup(one.clone());
            coalesce_wakeups(|| defer_wakeup(two.clone()));
            defer_wakeup(two.clone());
            assert!(calls.lock().unwrap().is_empty());
        });
        assert_eq!(*calls.lock().unwrap(), [("one", false), ("two", false)]);
    }

    #[test]
    fn held_wakeups_outlast_their_scope_and_leave_the_earlier_ones_to_it() {
        let calls = Calls::default();
        let ((), held) = coalesce_wakeups(|| {
            defer_wakeup(recording("earlier", &calls, None));
            hold_wakeups(|| defer_wakeup(recording("held", &calls, None)))
        });
        assert_eq!(*calls.lock().unwrap(), [("earlier", true)]);
        drop(held);
        assert_eq!(*calls.lock().unwrap(), [("earlier", true), ("held", true)]);
    }

    #[test]
    fn a_wakeup_may_defer_others() {
        let calls = Calls::default();
        let chain = recording("first", &calls, Some(recording("second", &calls, None)));
        coalesce_wakeups(|| defer_wakeup(chain));
        assert_eq!(*calls.lock().unwrap(), [("first", true), ("second", true)]);
    }

    #[test]
    fn without_a_scope_wakeups_run_at_once() {
        let calls = Calls::default();
        defer_wakeup(recording("now", &calls, Some(recording("next", &calls, None))));
        assert_eq!(*calls.lock().unwrap(), [("now", false), ("next", false)]);
    }

    #[test]
    fn a_scope_that_panics_ends_and_still_runs_its_wakeups() {
        let calls = Calls::default();
        let wakeup = recording("wakeup", &calls, None);
        let panicked = std::panic::catch_unwind(|| {
            coalesce_wakeups(|| {
                defer_wakeup(wakeup.clone());
                panic!("expected by the test");
            })
        });
        assert!(panicked.is_err());
        defer_wakeup(wakeup);
        assert_eq!(*calls.lock().unwrap(), [("wakeup", true), ("wakeup", false)]);
    }
}

//! Adds up the time for which a request waits on purpose, such as for a lock or for its own client.
//!
//! This time does not count towards the duration of the request. The sum belongs to the thread that polls the request, so
//! the code that waits needs no access to the request. Only metrics and logs use it, so it may come from the real clock.

use std::{cell::Cell, time::Duration};

use crate::Clock;

thread_local! {
    /// Sum of the waits that have ended in the innermost call of [`collect`]. `None` outside of such a call.
    static WAITED: Cell<Option<Duration>> = const { Cell::new(None) };
}

/// Runs one step of a request. Also returns the total duration of the waits that have ended in this step.
#[inline]
pub fn collect<T>(step: impl FnOnce() -> T) -> (T, Duration) {
    let outer = WAITED.replace(Some(Duration::ZERO));
    (step(), WAITED.replace(outer).unwrap_or_default())
}

/// Leaves the lifetime of this value out of the duration of the current request.
#[must_use]
#[derive(Debug)]
pub struct IntendedWait {
    began: Option<Duration>,
}

impl IntendedWait {
    /// Begins a wait. It has no effect outside of [`collect`].
    pub fn begin() -> IntendedWait {
        IntendedWait { began: WAITED.get().map(|_| Clock::real().time_since_boot()) }
    }
}

impl Drop for IntendedWait {
    fn drop(&mut self) {
        if let Some((began, waited)) = self.began.zip(WAITED.get()) {
            WAITED.set(Some(waited + Clock::real().time_since_boot().saturating_sub(began)));
        }
    }
}

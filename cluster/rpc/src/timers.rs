//! Runs actions after a delay.

use std::{collections::BTreeMap, mem, sync::OnceLock, time::Duration};

use runtime::sync::{Mutex, MutexGuard};

/// Function that a timer calls when it is due.
type TimerAction = Box<dyn FnOnce() + Send>;

/// Actions that wait for their time.
#[derive(Default)]
pub(crate) struct Timers {
    state: Mutex<State>,
    /// Called when a timer is set and no other waits. Makes sure that [`Timers::run_due`] will be called regularly.
    pub(crate) on_first: OnceLock<Box<dyn Fn() + Send + Sync>>,
}

#[derive(Default)]
struct State {
    is_closed: bool,
    /// Number of timers so far.
    count: u64,
    /// Actions by the time at which they are due, and by the number of their timer.
    waiting: BTreeMap<(Duration, u64), TimerAction>,
}

impl Timers {
    /// Runs `action` when the clock has reached the time `due`.
    pub(crate) fn set(&self, due: Duration, action: TimerAction) {
        let mut state = self.lock();
        if state.is_closed {
            // Dropping the action may set further timers, so the lock must be released first.
            drop(state);
            return drop(action);
        }
        let is_first = state.waiting.is_empty();
        state.count += 1;
        let number = state.count;
        state.waiting.insert((due, number), action);
        drop(state);
        if is_first && let Some(on_first) = self.on_first.get() {
            on_first();
        }
    }

    /// Runs the actions that are due at the time `now`, in order. Timers that they set run later.
    pub(crate) fn run_due(&self, now: Duration) {
        let mut state = self.lock();
        let later = state.waiting.split_off(&(now, u64::MAX));
        let due = mem::replace(&mut state.waiting, later);
        drop(state);
        due.into_values().for_each(|action| action());
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.lock().waiting.is_empty()
    }

    /// Drops all actions, and will drop every later one.
    pub(crate) fn close(&self) {
        let mut state = self.lock();
        state.is_closed = true;
        let waiting = mem::take(&mut state.waiting);
        drop(state);
        drop(waiting);
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

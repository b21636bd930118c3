//! Lets the maintenance thread, or that of the scrubber, sleep until there may be something to do.

use std::time::Duration;

use runtime::sync::{Condvar, Mutex};

/// Time without writes after which the newest sorted runs are merged.
const QUIET: Duration = Duration::from_secs(1);
/// Time between two attempts while the disk is full.
const FULL_DISK_POLL: Duration = Duration::from_millis(200);

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MaintenanceResult {
    /// There may be more to do.
    More,
    /// There is nothing to do until the next write.
    Done,
    /// Nothing can be done until the disk has space.
    DiskFull,
}

/// Reason why the maintenance thread has stopped waiting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WakeReason {
    /// There may be something to do.
    Wanted,
    /// Nothing was written for a while.
    Quiet,
    /// The node is stopping.
    Stopped,
}

/// Signal that wakes the maintenance thread.
#[derive(Default)]
pub(crate) struct WakeSignal {
    state: Mutex<WakeSignalState>,
    rung: Condvar,
}

#[derive(Default)]
struct WakeSignalState {
    wanted: bool,
    stopped: bool,
}

impl WakeSignal {
    /// Wakes the thread, because there may be something to do.
    pub(crate) fn notify(&self) {
        let mut state = self.state.lock();
        if !std::mem::replace(&mut state.wanted, true) {
            self.rung.notify_one();
        }
    }

    /// Clears the wake-up flag, and returns whether it was set. A simulated node polls the flag, because it cannot block.
    pub(crate) fn take_wanted(&self) -> bool {
        std::mem::take(&mut self.state.lock().wanted)
    }

    /// Tells the maintenance thread to stop, without waiting for its end.
    pub(crate) fn stop(&self) {
        self.state.lock().stopped = true;
        self.rung.notify_one();
    }

    /// Waits after a step with the given result. The wait ends after `limit`, or with `until_quiet` after some time
    /// without writes.
    pub(crate) fn wait(
        &self,
        maintenance_result: MaintenanceResult,
        until_quiet: bool,
        limit: Duration,
    ) -> WakeReason {
        let mut state = self.state.lock();
        let idle = |state: &mut WakeSignalState| !state.wanted && !state.stopped;
        state = match maintenance_result {
            MaintenanceResult::More => state,
            MaintenanceResult::Done if until_quiet => self.rung.wait_while(state, Some(QUIET), idle),
            MaintenanceResult::Done => self.rung.wait_while(state, Some(limit), idle),
            MaintenanceResult::DiskFull => {
                self.rung.wait_while(state, Some(FULL_DISK_POLL), |state| !state.stopped)
            }
        };
        let wanted = std::mem::take(&mut state.wanted) || maintenance_result != MaintenanceResult::Done;
        match (state.stopped, wanted) {
            (true, _) => WakeReason::Stopped,
            (false, true) => WakeReason::Wanted,
            (false, false) => WakeReason::Quiet,
        }
    }
}

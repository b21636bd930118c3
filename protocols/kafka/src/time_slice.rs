//! Limits the time for which a request with a long loop keeps its thread.

use std::{
    sync::atomic::{AtomicU64, Ordering},
    time::Duration,
};

/// Time after which a request lets others use its thread, in microseconds.
const SLICE_US: u64 = 2000;

/// Holds the time since the boot at which the present slice ends, in microseconds. 0 if no slice has begun.
#[derive(Default)]
pub(crate) struct TimeSlice(AtomicU64);

impl TimeSlice {
    /// Lets the next call of [`TimeSlice::is_over`] begin a new slice. So a request without a loop reads no clock.
    pub(crate) fn reset(&self) {
        self.0.store(0, Ordering::Relaxed);
    }

    pub(crate) fn is_over(&self, now: Duration) -> bool {
        let (now_us, end_us) = (now.as_micros() as u64, self.0.load(Ordering::Relaxed));
        if end_us == 0 {
            self.0.store(now_us + SLICE_US, Ordering::Relaxed);
        }
        (1..now_us).contains(&end_us)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_slice_begins_at_the_first_question_after_a_reset() {
        let slice = TimeSlice::default();
        let is_over = |now_ms| slice.is_over(Duration::from_millis(now_ms));
        assert_eq!([10, 11, 13].map(is_over), [false, false, true]);
        slice.reset();
        assert_eq!([50, 51, 53].map(is_over), [false, false, true]);
    }
}

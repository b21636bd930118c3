//! Measures how long a command has waited for the primary or a follower.
//!
//! These nodes cannot work while the bucket is overloaded. The requests of the command then take minutes too, and that
//! time must not use up its wait.

use std::time::Duration;

use runtime::Clock;

/// Longest time that counts between two readings. A longer one means that a request has waited for the bucket.
const STEP_MAX: Duration = Duration::from_secs(2);

pub(super) struct Stopwatch<'a> {
    clock: &'a Clock,
    /// Time since boot of the last reading.
    read_at: Duration,
    counted: Duration,
}

impl<'a> Stopwatch<'a> {
    pub(super) fn start(clock: &'a Clock) -> Stopwatch<'a> {
        Stopwatch { clock, read_at: clock.time_since_boot(), counted: Duration::ZERO }
    }

    /// Returns the time since the start, without the waits for the bucket. Must be called after each poll.
    pub(super) fn read(&mut self) -> Duration {
        let now = self.clock.time_since_boot();
        self.counted += STEP_MAX.min(now - std::mem::replace(&mut self.read_at, now));
        self.counted
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_wait_for_the_bucket_counts_as_one_short_step() {
        let clock = Clock::simulated(0);
        let mut stopwatch = Stopwatch::start(&clock);
        let readings = [1, 100, 1].map(|seconds| {
            clock.advance(Duration::from_secs(seconds));
            stopwatch.read().as_secs()
        });
        assert_eq!(readings, [1, 3, 4]);
    }
}

//! Decides when the content of deleted objects has waited long enough for the downloads that may still read it.
//!
//! A jump of the clock to the future must not shorten this wait. [`Clock::expiry`] ignores such a jump for an
//! hour, but a full disk would stay full for that long. So this clock ignores a jump only for the length of the wait.

use std::time::Duration;

use runtime::{CLOCK_DIFFERENCE_MAX_US, Clock};

pub(crate) struct ReleaseClock {
    delay: Duration,
    /// Distance by which the wall clock was ahead of [`Clock::expiry`] at the last call, in microseconds.
    ahead_us: u64,
    /// Time since boot until which the last jump is ignored: `delay` after it was noticed.
    follows_at: Duration,
}

impl ReleaseClock {
    pub(crate) fn new(delay: Duration) -> ReleaseClock {
        ReleaseClock { delay, ahead_us: 0, follows_at: Duration::ZERO }
    }

    /// Returns the time before which content must have been deleted to be released now, in microseconds since 1970.
    pub(crate) fn due_until_us(&mut self, clock: &Clock) -> u64 {
        clock
            .confirmed()
            .map_or(0, |now| self.observe(now.micros(), clock.expiry().micros(), clock.time_since_boot()))
    }

    fn observe(&mut self, wall_us: u64, expiry_us: u64, since_boot: Duration) -> u64 {
        let ahead_us = wall_us.saturating_sub(expiry_us);
        if ahead_us > std::mem::replace(&mut self.ahead_us, ahead_us) + CLOCK_DIFFERENCE_MAX_US {
            self.follows_at = since_boot + self.delay;
        }

        let now_us = if since_boot < self.follows_at { expiry_us } else { wall_us };
        now_us.saturating_sub(self.delay.as_micros() as u64)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_jump_counts_only_after_a_whole_wait() {
        let mut clock = ReleaseClock::new(Duration::from_secs(600));
        // All times are in seconds. The true time is 10,000 more than the time since boot.
        let mut due_until = |since_boot: u64, jumps: u64| {
            let [wall_us, expiry_us] = [jumps, 0].map(|ahead| (10_000 + since_boot + ahead) * 1_000_000);
            clock.observe(wall_us, expiry_us, Duration::from_secs(since_boot)) / 1_000_000
        };
        assert_eq!(due_until(0, 0), 9_400);
        assert_eq!(due_until(1, 5_000), 9_401);
        assert_eq!(due_until(600, 5_000), 10_000);
        assert_eq!(due_until(601, 5_000), 15_001);
        assert_eq!(due_until(602, 9_000), 10_002);
    }
}

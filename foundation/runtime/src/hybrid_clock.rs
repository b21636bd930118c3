//! The hybrid clock of a node, from which the timestamps of rows come.
//!
//! Every message between nodes contains the time of its sender, and advances the clock of its receiver. So whatever a
//! node writes after it has received a message gets a later timestamp than everything that the sender wrote before,
//! even if their wall clocks differ. [`Hlc`] describes the values.

use std::sync::atomic::{AtomicU64, Ordering::Relaxed};

use core_types::Hlc;

use crate::clock::{CLOCK_DIFFERENCE_MAX_US, Clock};

/// Hybrid logical clock of a node. Any thread may use it.
#[derive(Debug)]
pub struct HybridClock {
    clock: Clock,
    /// The latest time that was issued or received, in microseconds since 1970.
    latest: AtomicU64,
}

impl HybridClock {
    /// Creates a clock whose times are all later than `latest`.
    pub fn new(clock: Clock, latest: Hlc) -> HybridClock {
        HybridClock { clock, latest: latest.0.into() }
    }

    /// Returns the wall clock and the boot clock of this node.
    pub fn clock(&self) -> &Clock {
        &self.clock
    }

    /// Issues a time that is later than all times that were issued or received before.
    ///
    /// Returns `None` if that would follow a wall clock that is not confirmed. Such a clock may be far ahead, and the other nodes
    /// would then reject this one even after the correction.
    pub fn next(&self) -> Option<Hlc> {
        let confirmed = self.clock.confirmed();
        let wall_micros = confirmed.map_or_else(|| self.clock.wall_micros(), |time| time.micros());
        let is_confirmed = confirmed.is_some();
        let after = |latest| (is_confirmed || latest >= wall_micros).then(|| Hlc(latest).next(wall_micros).0);
        self.latest.fetch_update(Relaxed, Relaxed, after).ok().and_then(after).map(Hlc)
    }

    /// Returns the current time without issuing it. No time that was issued or received before is later.
    pub fn now(&self) -> Hlc {
        Hlc(self.latest.load(Relaxed).max(self.clock.wall_micros()))
    }

    /// Advances the clock to the time in a message without rows. That needs a confirmed wall clock: both clocks may be far
    /// ahead, and this one would stay there after their correction.
    pub fn follow(&self, received: Hlc) {
        if self.clock.confirmed().is_some() {
            // The heartbeats show if the other clock is too far ahead.
            let _ = self.advance(received);
        }
    }

    /// Advances the clock to a time that another node has issued. Returns `false` and does nothing if this time is too
    /// far ahead of the wall clock ([`CLOCK_DIFFERENCE_MAX_US`]).
    #[must_use]
    pub fn advance(&self, received: Hlc) -> bool {
        if received.0 <= self.latest.load(Relaxed) {
            return true;
        }
        let is_valid = received.0 <= self.clock.wall_micros().saturating_add(CLOCK_DIFFERENCE_MAX_US);
        if is_valid {
            self.latest.fetch_max(received.0, Relaxed);
        }
        is_valid
    }

    /// Returns by how many microseconds the clock of another node is ahead of this one. The result is negative if it is
    /// behind. `other` is the current time of the other node.
    pub fn difference_to(&self, other: Hlc) -> i64 {
        let signed = |time: u64| i64::try_from(time).unwrap_or(i64::MAX);
        let (other, wall, now) = (signed(other.0), signed(self.clock.wall_micros()), signed(self.now().0));
        // This clock may have followed a third node. So only the wall clock shows which of the two is ahead, unless it
        // was set back.
        if now - other > CLOCK_DIFFERENCE_MAX_US as i64 { other - now } else { other - wall }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NOW: u64 = 1_700_000_000_000_000;

    #[test]
    fn times_increase_although_the_wall_clock_is_set_back() {
        let wall_clock = Clock::simulated(NOW);
        let clock = HybridClock::new(wall_clock.clone(), Hlc(0));
        assert_eq!(
            [clock.next().expect("confirmed"), clock.next().expect("confirmed")],
            [Hlc(NOW), Hlc(NOW + 1)]
        );
        wall_clock.set_wall_time(5);
        assert_eq!([clock.now(), clock.next().expect("confirmed")], [Hlc(NOW + 1), Hlc(NOW + 2)]);
        wall_clock.set_wall_time(NOW + 9);
        assert_eq!(clock.next().expect("confirmed"), Hlc(NOW + 9));
    }

    #[test]
    fn the_clock_follows_other_nodes_unless_they_are_too_far_ahead() {
        let clock = HybridClock::new(Clock::simulated(NOW), Hlc(0));
        let limit = NOW + CLOCK_DIFFERENCE_MAX_US;
        assert!(!clock.advance(Hlc(limit + 1)) && !clock.advance(Hlc(u64::MAX)));
        assert_eq!(clock.now(), Hlc(NOW));
        assert!(clock.advance(Hlc(limit)) && clock.advance(Hlc(5)));
        assert_eq!(clock.next().expect("confirmed"), Hlc(limit + 1));
        assert!(!clock.advance(Hlc(limit + 2)), "a clock that is wrong must not advance the others");
    }

    #[test]
    fn the_difference_has_the_same_size_on_both_nodes() {
        let wall_clock = Clock::simulated(NOW);
        let clock = HybridClock::new(wall_clock.clone(), Hlc(0));
        for ahead in [-20_000_000, -5, 0, 5, 20_000_000] {
            assert_eq!(clock.difference_to(Hlc(NOW.saturating_add_signed(ahead))), ahead);
        }
        clock.next().expect("confirmed");
        wall_clock.set_wall_time(NOW - 60_000_000);
        let of_other = Hlc(NOW - 60_000_000);
        assert_eq!(clock.difference_to(of_other), -60_000_000, "this clock continues where it was");
    }
}

//! Keeps the *node time* of one node: its wall clock, as the cluster has confirmed or corrected it (ADR 79).
//!
//! An *offset* is a wall clock minus the boot clock. It stays the same unless that wall clock jumps.

use std::sync::{
    Mutex, MutexGuard, PoisonError,
    atomic::{AtomicI64, Ordering::Relaxed},
};

/// Maximum difference between the clocks of two nodes that exchange rows, in microseconds. A larger step of a clock is a jump.
pub const CLOCK_DIFFERENCE_MAX_US: u64 = 10_000_000;
/// Maximum difference at which two clocks agree, in microseconds.
pub const CLOCK_TOLERANCE_US: u64 = 2_000_000;
/// Time for which the wall clock must stay ahead until data expires by it, in microseconds: one hour.
const EXPIRY_DELAY_US: i64 = 3_600_000_000;
/// Maximum time between two runs of a node that does not count as a jump, in microseconds: one day.
const MAX_DOWNTIME_US: u64 = 86_400_000_000;

/// Values of [`NodeTime::source`] that are no offsets.
const UNCONFIRMED: i64 = i64::MIN;
const SYSTEM: i64 = i64::MAX;

/// Says where the wall clock of a node comes from.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum TimeSource {
    /// The system clock, which has not been compared with those of other nodes yet.
    Unconfirmed,
    /// The system clock, with all its jumps.
    System,
    /// The system clock while it agrees with the boot clock plus this offset, and otherwise that sum.
    Cluster {
        /// The offset that the cluster has confirmed, in microseconds.
        offset_us: i64,
    },
}

#[derive(Debug)]
pub(super) struct NodeTime {
    source: AtomicI64,
    expiry: Mutex<Expiry>,
}

/// Delays the jumps of a wall clock to the future.
#[derive(Debug, Default)]
struct Expiry {
    /// The offset by which data expires, with the size from which on a higher one is a jump. `None` before the first use.
    offset_us: Option<(i64, u64)>,
    /// The boot clock at the jump, and the lowest offset since.
    jump: Option<(i64, i64)>,
}

impl Default for NodeTime {
    fn default() -> NodeTime {
        NodeTime { source: UNCONFIRMED.into(), expiry: Mutex::default() }
    }
}

impl NodeTime {
    pub(super) fn source(&self) -> TimeSource {
        match self.source.load(Relaxed) {
            UNCONFIRMED => TimeSource::Unconfirmed,
            SYSTEM => TimeSource::System,
            offset_us => TimeSource::Cluster { offset_us },
        }
    }

    pub(super) fn set_source(&self, source: TimeSource) {
        let value = match source {
            TimeSource::Unconfirmed => UNCONFIRMED,
            TimeSource::System => SYSTEM,
            TimeSource::Cluster { offset_us } => offset_us,
        };
        self.source.store(value, Relaxed);
    }

    fn lock_expiry(&self) -> MutexGuard<'_, Expiry> {
        self.expiry.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn resume_expiry(&self, stored_us: u64, boot_us: i64) {
        *self.lock_expiry() =
            Expiry { offset_us: Some((stored_us as i64 - boot_us, MAX_DOWNTIME_US)), jump: None };
    }

    /// Returns the time by which data expires.
    pub(super) fn expiry(&self, now: super::ConfirmedTime, boot_us: i64) -> u64 {
        let offset_us = self.lock_expiry().observe(now.micros() as i64 - boot_us, boot_us);
        (boot_us + offset_us).max(0).cast_unsigned()
    }
}

impl Expiry {
    /// Notes the offset of the wall clock, and returns the offset by which data expires.
    fn observe(&mut self, offset_us: i64, boot_us: i64) -> i64 {
        let trusted = match self.offset_us {
            Some((known, step_us)) if offset_us > known.saturating_add_unsigned(step_us) => {
                let (since, lowest) = self.jump.get_or_insert((boot_us, offset_us));
                *lowest = offset_us.min(*lowest);
                if boot_us - *since < EXPIRY_DELAY_US {
                    return known;
                }
                *lowest
            }
            _ => offset_us,
        };
        *self = Expiry { offset_us: Some((trusted, CLOCK_DIFFERENCE_MAX_US)), jump: None };
        trusted
    }
}

/// Returns the system clock if it agrees with the time of the cluster, and otherwise that time.
pub(super) fn correct(system_us: u64, cluster_us: i64) -> u64 {
    let cluster_us = cluster_us.max(0).cast_unsigned();
    if system_us.abs_diff(cluster_us) <= CLOCK_TOLERANCE_US { system_us } else { cluster_us }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::Clock;

    const NOW: u64 = 1_700_000_000_000_000;
    const MINUTE: u64 = 60_000_000;
    const DAY: u64 = MAX_DOWNTIME_US;

    fn clock(source: TimeSource) -> Clock {
        let clock = Clock::simulated(NOW).for_node();
        clock.set_source(source);
        clock
    }

    #[test]
    fn a_node_of_a_cluster_follows_only_small_steps_of_its_system_clock() {
        let clock = clock(TimeSource::Cluster { offset_us: NOW as i64 });
        let after = |system_us| {
            clock.set_wall_time(system_us);
            clock.wall_micros()
        };
        assert_eq!([NOW + 5, NOW + DAY, NOW - MINUTE, NOW - 5].map(after), [NOW + 5, NOW, NOW, NOW - 5]);
    }

    #[test]
    fn nothing_expires_by_an_unconfirmed_clock() {
        let clock = clock(TimeSource::Unconfirmed);
        assert_eq!((clock.wall_micros(), clock.confirmed(), clock.expiry().micros()), (NOW, None, 0));
    }

    #[test]
    fn data_expires_by_a_jump_ahead_only_after_an_hour() {
        let clock = clock(TimeSource::System);
        let after = |minutes: u64, ahead_us: u64| {
            clock.advance(Duration::from_mins(minutes));
            let right_us = NOW + clock.boot_micros() as u64;
            clock.set_wall_time(right_us + ahead_us);
            clock.expiry().micros() - right_us
        };
        assert_eq!([after(0, 0), after(1, 40 * DAY), after(59, 40 * DAY), after(0, 0)], [0; 4]);
        assert_eq!([after(5, DAY), after(59, 40 * DAY), after(1, 40 * DAY)], [0, 0, DAY]);
        assert_eq!([after(0, 40 * DAY), after(60, 40 * DAY), after(0, 5)], [DAY, 40 * DAY, 5]);
    }

    #[test]
    fn a_start_after_more_than_a_day_counts_as_a_jump() {
        for (stored_us, expected) in [(NOW - DAY, NOW), (NOW - DAY - 1, NOW - DAY - 1), (NOW + DAY, NOW)] {
            let clock = clock(TimeSource::System);
            clock.resume_expiry(stored_us);
            assert_eq!(clock.expiry().micros(), expected);
        }
    }
}

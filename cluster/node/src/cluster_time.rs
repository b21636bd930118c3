//! Sets the node time by the system clocks of the catalog's voters (ADR 79).
//!
//! Heartbeats carry the system clock of their sender. A late heartbeat looks like a slow clock. So a clock that disagrees with
//! the node time counts only once its heartbeats have been steady for two seconds.
//!
//! A starting node need not hear a majority. It takes the confirmed node time of a peer if that fits its own clock, or if the
//! peer's heartbeats are steady.

use std::collections::BTreeMap;

use core_types::{NodeId, is_injected};
use multi_raft::settings::InjectedBug;
use runtime::{CLOCK_DIFFERENCE_MAX_US, CLOCK_TOLERANCE_US, Clock, TimeSource};

/// Maximum change between two steady readings, in microseconds. Heartbeats that arrive together differ by twice as much.
const JITTER_US: u64 = 250_000;
/// Time for which the readings of a clock must be steady until they can change the node time, in microseconds.
const STEADY_US: i64 = 2_000_000;

/// The last reading of a system clock.
#[derive(Clone, Copy)]
struct Reading {
    /// That clock minus the boot clock of this node, in microseconds.
    offset_us: i64,
    /// The boot clock at this reading, and at the first one of its steady series.
    at_us: i64,
    steady_since_us: i64,
}

impl Reading {
    fn is_steady(&self) -> bool {
        self.at_us - self.steady_since_us >= STEADY_US
    }
}

/// Compares the clocks of the nodes, and sets the node time.
pub(crate) struct ClusterTime {
    clock: Clock,
    local: NodeId,
    voters: Vec<NodeId>,
    readings: BTreeMap<NodeId, Reading>,
    /// The node time minus the boot clock, in microseconds. `None` until it is confirmed.
    offset_us: Option<i64>,
    injected_bug: Option<InjectedBug>,
}

impl ClusterTime {
    pub(crate) fn new(clock: Clock, local: NodeId, injected_bug: Option<InjectedBug>) -> ClusterTime {
        ClusterTime {
            clock,
            local,
            voters: Vec::new(),
            readings: BTreeMap::new(),
            offset_us: None,
            injected_bug,
        }
    }

    pub(crate) fn set_voters(&mut self, voters: Vec<NodeId>) {
        self.voters = voters;
        self.update();
    }

    /// Notes the system clock of a node, and its node time if that is confirmed.
    pub(crate) fn on_heartbeat(&mut self, from: NodeId, system_us: u64, confirmed_us: Option<u64>) {
        let reading = self.read(from, system_us);
        if let (None, Some(time_us)) = (self.offset_us, confirmed_us) {
            let fits_own_clock = time_us.abs_diff(self.clock.system_micros()) <= CLOCK_TOLERANCE_US;
            self.offset_us =
                (fits_own_clock || reading.is_steady()).then(|| offset_of(time_us, reading.at_us));
        }
        self.update();
    }

    /// Forgets the clock of a node that is down.
    pub(crate) fn forget(&mut self, node: NodeId) {
        self.readings.remove(&node);
    }

    /// Notes the system clock of a node.
    fn read(&mut self, node: NodeId, system_us: u64) -> Reading {
        let at_us = self.clock.boot_micros();
        let offset_us = offset_of(system_us, at_us);
        let last = self.readings.get(&node).filter(|last| last.offset_us.abs_diff(offset_us) <= JITTER_US);
        let steady_since_us = last.map_or(at_us, |last| last.steady_since_us);
        let reading = Reading { offset_us, at_us, steady_since_us };
        self.readings.insert(node, reading);
        reading
    }

    fn update(&mut self) {
        let own_us = self.read(self.local, self.clock.system_micros()).offset_us;
        if self.voters == [self.local] {
            self.offset_us = Some(own_us);
            return self.clock.set_source(TimeSource::System);
        }
        let counts = |reading: &&Reading| {
            self.offset_us.is_none_or(|known| known.abs_diff(reading.offset_us) <= CLOCK_TOLERANCE_US)
                || reading.is_steady()
                || is_injected!(self.injected_bug, InjectedBug::LateHeartbeatSetsTime)
        };
        let readings = self.voters.iter().filter_map(|voter| self.readings.get(voter)).filter(counts);
        let offsets = Vec::from_iter(readings.map(|reading| reading.offset_us));
        // A starting node has no better time than that of clocks which agree only roughly.
        let spread_us = if self.offset_us.is_some() { CLOCK_TOLERANCE_US } else { CLOCK_DIFFERENCE_MAX_US };
        if let Some(agreed_us) = agreed_offset(offsets, self.voters.len(), spread_us) {
            let is_own_right = own_us.abs_diff(agreed_us) <= CLOCK_TOLERANCE_US;
            self.offset_us = Some(if is_own_right { own_us } else { agreed_us });
        }
        self.clock.set_source(
            self.offset_us.map_or(TimeSource::Unconfirmed, |offset_us| TimeSource::Cluster { offset_us }),
        );
    }
}

/// Returns the offset of `time_us` from the boot clock. Caps `time_us` first, so that later sums do not overflow.
fn offset_of(time_us: u64, boot_us: i64) -> i64 {
    time_us.min(u64::MAX / 4).cast_signed() - boot_us
}

/// Returns the median of the closest majority of the voters' offsets, if these differ by at most `spread_us`.
fn agreed_offset(mut offsets: Vec<i64>, voters: usize, spread_us: u64) -> Option<i64> {
    offsets.sort_unstable();
    let majority = voters / 2 + 1;
    let spread_of = |window: &&[i64]| window[0].abs_diff(window[majority - 1]);
    let closest = offsets.windows(majority).min_by_key(spread_of)?;
    (spread_of(&closest) <= spread_us).then(|| closest[majority / 2])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_closest_majority_decides() {
        let agreed = |offsets: &[i64], voters| agreed_offset(offsets.to_vec(), voters, 10);
        assert_eq!(
            [agreed(&[9, 0, 1], 3), agreed(&[500, 0, 501], 3), agreed(&[7], 1)],
            [Some(1), Some(501), Some(7)]
        );
        assert_eq!(
            [agreed(&[0], 3), agreed(&[0, 20, 40], 3), agreed(&[0, 1, 50, 51], 5), agreed(&[], 0)],
            [None; 4]
        );
        assert_eq!(agreed(&[3, 50, 0, 51, 2], 5), Some(2));
    }
}

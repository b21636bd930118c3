//! Makes wall clocks jump, and checks that a wrong clock does no harm (ADR 79).
//!
//! Usually any clock jumps by up to an hour. In runs with *far jumps*, only the clocks outside the core are wrong, by
//! seconds or years, and stay so. The clock of a single node is then 40 days ahead from time to time.

use runtime::CLOCK_DIFFERENCE_MAX_US;

use crate::{
    coverage::CoveragePoint,
    hosts::EPOCH_US,
    run::{Phase, Simulation},
    simulated_node::SimulatedNode,
};

const DAY_S: i64 = 86_400;
/// Offsets from the right time to which the wall clocks of a minority may jump, in seconds.
const MINORITY_ERRORS_S: [i64; 9] = [0, 7, -7, 30, -30, DAY_S, -DAY_S, 3_650 * DAY_S, -3_650 * DAY_S];
/// Offsets from the right time to which the wall clock of a single node may jump, in seconds.
const SINGLE_ERRORS_S: [i64; 2] = [0, 40 * DAY_S];

impl<N: SimulatedNode> Simulation<N> {
    /// Returns the right time, in microseconds since 1970.
    pub(crate) fn true_micros(&self) -> u64 {
        EPOCH_US + self.now_us
    }

    /// Changes a host's wall clock, forward or back.
    pub(crate) fn jump_clock(&mut self, host: usize) {
        self.touch(host);
        let before_us = self.hosts[host].clock.system_micros();
        let any_of = |errors_s: &[i64]| {
            let error_s = errors_s[self.entropy.below(errors_s.len() as u64) as usize];
            self.true_micros().saturating_add_signed(error_s * 1_000_000)
        };
        let after_us = match self.plan.has_far_jumps() {
            true if self.plan.nodes == 1 => any_of(&SINGLE_ERRORS_S),
            true if self.core.contains(&host) => return,
            true => any_of(&MINORITY_ERRORS_S),
            false => {
                let most_us = if self.plan.needs_close_clocks() { 1_000_000 } else { 3_600_000_000 };
                self.between(before_us - most_us, before_us + most_us)
            }
        };
        self.hosts[host].clock.set_wall_time(after_us);
        self.probes.sometimes(CoveragePoint::ClockJumped, true);
        self.trace.note(self.now_us, "jump", &[host as u64, after_us], || {
            let by_ms = (after_us as i64 - before_us as i64) / 1_000;
            format!("the wall clock of node {} jumps by {by_ms} ms", self.hosts[host].id)
        });
    }

    /// Sets the wall clocks right, as NTP would, if the run cannot end otherwise.
    pub(crate) fn correct_clocks(&mut self) {
        let is_needed =
            if self.plan.has_far_jumps() { self.plan.nodes == 1 } else { self.plan.needs_close_clocks() };
        for host in (0..self.hosts.len()).filter(|_| is_needed) {
            self.touch(host);
            self.hosts[host].clock.set_wall_time(self.true_micros());
        }
    }

    fn has_right_majority(&self) -> bool {
        self.plan.has_far_jumps() && self.plan.nodes > 1
    }

    /// Checks that no node has confirmed a wrong time, while most clocks are right.
    pub(crate) fn check_node_times(&mut self) {
        // Runs with transactions end with a long sleep.
        let may_have_slept = self.plan.workload.has_transactions() && matches!(self.phase, Phase::All { .. });
        if !self.has_right_majority() || may_have_slept {
            return;
        }
        for host in 0..self.hosts.len() {
            self.touch(host);
            let (id, clock) = (self.hosts[host].id, &self.hosts[host].clock);
            let Some(node_us) = clock
                .confirmed()
                .map(runtime::ConfirmedTime::micros)
                .filter(|_| self.hosts[host].node.is_some())
            else {
                continue;
            };
            let is_corrected = node_us.abs_diff(clock.system_micros()) > CLOCK_DIFFERENCE_MAX_US;
            self.probes.sometimes(CoveragePoint::ClockCorrected, is_corrected);
            let error_us = node_us.abs_diff(self.true_micros());
            if error_us > CLOCK_DIFFERENCE_MAX_US {
                self.violated(format!(
                    "node {id} has confirmed a time that is off by {} s",
                    error_us / 1_000_000
                ));
            }
        }
    }

    /// Checks a timestamp of a transaction, while most clocks are right.
    pub(crate) fn check_timestamp(&mut self, timestamp_us: u64) {
        let ahead_us = timestamp_us.saturating_sub(self.true_micros());
        if self.has_right_majority() && ahead_us > CLOCK_DIFFERENCE_MAX_US {
            self.violated(format!("the timestamp of a snapshot is {} s ahead", ahead_us / 1_000_000));
        }
    }
}

//! The timestamp service: the leader of the first range issues rising timestamps, under its lease and below a bound in its log.

use crate::{
    omission::{Omission, Rules},
    step::Source,
    workload::Timestamp,
};

/// Distance by which a leader raises the bound.
const BOUND_STEP: Timestamp = 100;

#[derive(Default)]
pub(crate) struct TimestampService {
    last: Timestamp,
    bound: Timestamp,
    /// The last timestamp that was not issued for a commit of the first range. Its commit may be acknowledged by now.
    last_foreign: Timestamp,
    /// The last snapshot of the previous leader, which may not know that it was replaced.
    deposed: Option<Timestamp>,
    /// All timestamps, in the order in which they were issued.
    pub(crate) issued: Vec<Timestamp>,
}

impl TimestampService {
    /// Returns a new timestamp. `is_own` is true for a commit that the first range decides.
    pub(crate) fn issue(&mut self, is_own: bool) -> Timestamp {
        self.last += 1;
        if self.last >= self.bound {
            self.bound += BOUND_STEP;
        }
        if !is_own {
            self.last_foreign = self.last;
        }
        self.issued.push(self.last);
        self.last
    }

    /// Returns the timestamp for a reader, unless the leader that was asked has no lease. `applied` is the newest
    /// timestamp in the log of the first range.
    ///
    /// A reader needs no new timestamp. So with one range, it never waits for a commit that is under way.
    pub(crate) fn snapshot(&self, applied: Timestamp, source: Source, rules: Rules) -> Option<Timestamp> {
        match (self.deposed, source) {
            (Some(deposed), Source::Oldest) => (!rules.have(Omission::Lease)).then_some(deposed),
            _ if rules.have(Omission::ForeignTimestamps) => Some(applied.max(self.last_foreign)),
            _ => Some(applied),
        }
    }

    pub(crate) fn elect(&mut self, applied: Timestamp, rules: Rules) {
        self.deposed = self.snapshot(applied, Source::Newest, rules);
        // Without the bound, the new leader has only its log and its own clock, which is behind.
        self.last = if rules.have(Omission::Bound) { self.bound } else { applied };
        self.last_foreign = self.last;
    }

    /// Returns a timestamp that all later ones exceed.
    pub(crate) fn last(&self) -> Timestamp {
        self.last
    }
}

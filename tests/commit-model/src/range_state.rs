//! The replicated state of a range, and how each entry of its log changes it: rules 1, 2, 6 and 7.

use std::{collections::BTreeMap, fmt, rc::Rc};

use crate::{
    omission::{Omission, Rules},
    workload::{Attempt, FIRST_RANGE, Key, Program, RangeId, Timestamp, TransactionId, Value},
};

/// The content of a request to prepare or to decide.
#[derive(Clone)]
pub(crate) struct Footprint {
    pub(crate) attempt: Attempt,
    pub(crate) program: Rc<Program>,
    /// No commit up to this timestamp has changed what the transaction has read.
    pub(crate) checked_at: Timestamp,
}

#[derive(Clone)]
pub(crate) enum Entry {
    Prepare(Footprint),
    Decide(Footprint, Timestamp),
    Outcome(Footprint),
    Finish(Attempt, Timestamp),
    Withdraw(Attempt),
    /// Says that all ranges had finished an attempt when this timestamp was issued.
    Release(Attempt, Timestamp),
    /// Drops the history up to a timestamp.
    Collect(Timestamp),
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Verdict {
    Done,
    Committed(Timestamp),
    Aborted,
    /// A commit after `checked_at` has changed one of the keys.
    Conflict,
    /// A prepare has met the locks of another attempt.
    Blocked,
    /// The decision needs a newer timestamp.
    Late,
    /// The history after `checked_at` is incomplete. The attempt cannot commit from now on, but may have.
    TooOld,
}

#[derive(Clone)]
pub(crate) struct Prepared {
    pub(crate) footprint: Footprint,
    /// The range's newest timestamp at the prepare. The commit will have a later one.
    after: Timestamp,
}

#[derive(Clone, Copy)]
pub(crate) struct Decision {
    /// `None` if the attempt is aborted.
    pub(crate) committed_at: Option<Timestamp>,
    /// The record is dropped when the history has passed this timestamp. `None` while ranges may be prepared.
    pub(crate) kept_until: Option<Timestamp>,
}

#[derive(Clone, Copy)]
struct Version {
    key: Key,
    timestamp: Timestamp,
    writer: TransactionId,
}

#[derive(Clone)]
pub(crate) struct RangeState {
    id: RangeId,
    rules: Rules,
    /// The highest timestamp of a decision or a finish.
    pub(crate) newest: Timestamp,
    /// Reads and checks before this timestamp are refused.
    pub(crate) horizon: Timestamp,
    /// In the order of the log. The model keeps old versions too, but nothing before the horizon may use them.
    versions: Vec<Version>,
    finished: Vec<Attempt>,
    pub(crate) prepared: BTreeMap<Attempt, Prepared>,
    pub(crate) decisions: BTreeMap<Attempt, Decision>,
    /// All records that were added, in the order of their timestamps.
    pub(crate) outbox: Vec<(Timestamp, TransactionId)>,
}

impl RangeState {
    pub(crate) fn new(id: RangeId, rules: Rules) -> RangeState {
        let (versions, finished, prepared, decisions, outbox) = Default::default();
        RangeState { id, rules, newest: 0, horizon: 0, versions, finished, prepared, decisions, outbox }
    }

    pub(crate) fn apply(&mut self, entry: &Entry) -> Verdict {
        match entry {
            Entry::Prepare(footprint) => return self.prepare(footprint),
            Entry::Decide(footprint, timestamp) => return self.decide(footprint, *timestamp),
            Entry::Outcome(footprint) => {
                let records = self.rules.have(Omission::RecordOutcome);
                return self.known_outcome(footprint).unwrap_or_else(|| self.abort(footprint, records));
            }
            Entry::Finish(attempt, timestamp) => self.finish(*attempt, *timestamp),
            Entry::Withdraw(attempt) => drop(self.prepared.remove(attempt)),
            Entry::Release(attempt, timestamp) => self.release(*attempt, *timestamp),
            Entry::Collect(until) => {
                self.horizon = self.horizon.max(*until);
                self.decisions.retain(|_, decision| decision.kept_until.is_none_or(|kept| kept >= *until));
            }
        }
        Verdict::Done
    }

    fn prepare(&mut self, footprint: &Footprint) -> Verdict {
        let attempt = footprint.attempt;
        if self.prepared.contains_key(&attempt) {
            Verdict::Done
        } else if footprint.checked_at < self.horizon {
            Verdict::TooOld
        } else if (self.rules.have(Omission::PrepareCheck) && self.has_conflict(footprint))
            || (self.rules.have(Omission::FinishedAttempts) && self.finished.contains(&attempt))
        {
            Verdict::Conflict
        } else if self.is_blocked(footprint) {
            Verdict::Blocked
        } else {
            self.prepared.insert(attempt, Prepared { footprint: footprint.clone(), after: self.newest });
            Verdict::Done
        }
    }

    fn decide(&mut self, footprint: &Footprint, timestamp: Timestamp) -> Verdict {
        if let Some(verdict) = self.known_outcome(footprint) {
            return verdict;
        }
        if self.has_conflict(footprint) {
            return Verdict::Conflict;
        }
        if self.is_blocked(footprint) {
            return self.abort(footprint, self.rules.have(Omission::RecordRefusal));
        }
        if timestamp <= self.newest && self.rules.have(Omission::RisingDecisions) {
            return Verdict::Late;
        }
        self.write(footprint, timestamp);
        self.newest = self.newest.max(timestamp);
        let is_awaited =
            footprint.program.participants().count() > 0 && self.rules.have(Omission::DecisionUntilFinished);
        let decision =
            Decision { committed_at: Some(timestamp), kept_until: (!is_awaited).then_some(timestamp) };
        self.decisions.insert(footprint.attempt, decision);
        Verdict::Committed(timestamp)
    }

    /// Returns the verdict for an attempt that has a decision, or can no longer get one.
    fn known_outcome(&self, footprint: &Footprint) -> Option<Verdict> {
        match self.decisions.get(&footprint.attempt) {
            Some(decision) => Some(decision.committed_at.map_or(Verdict::Aborted, Verdict::Committed)),
            None => (footprint.checked_at < self.horizon).then_some(Verdict::TooOld),
        }
    }

    fn abort(&mut self, footprint: &Footprint, records: bool) -> Verdict {
        // The snapshot comes from the service, so it may be far ahead of this range's own timestamps.
        let kept_until =
            if self.rules.have(Omission::KeepAborts) { footprint.checked_at } else { self.newest };
        if records {
            self.decisions
                .insert(footprint.attempt, Decision { committed_at: None, kept_until: Some(kept_until) });
        }
        Verdict::Aborted
    }

    fn finish(&mut self, attempt: Attempt, timestamp: Timestamp) {
        let Some(Prepared { footprint, .. }) = self.prepared.remove(&attempt) else { return };
        self.write(&footprint, timestamp);
        self.finished.push(attempt);
        if self.rules.have(Omission::FinishesCount) {
            self.newest = self.newest.max(timestamp);
        }
    }

    fn release(&mut self, attempt: Attempt, timestamp: Timestamp) {
        if !self.rules.have(Omission::DecisionAfterFinished) {
            self.decisions.remove(&attempt);
        } else if let Some(decision) = self.decisions.get_mut(&attempt) {
            let is_fresh = self.rules.have(Omission::FreshRelease);
            decision.kept_until = if is_fresh { Some(timestamp) } else { decision.committed_at };
        }
    }

    fn write(&mut self, Footprint { attempt, program, .. }: &Footprint, timestamp: Timestamp) {
        let (id, writer) = (self.id, attempt.transaction);
        let keys = program.writes.iter().filter(|key| key.range() == id);
        self.versions.extend(keys.map(|&key| Version { key, timestamp, writer }));
        if program.has_record && id == FIRST_RANGE {
            self.outbox
                .insert(self.outbox.partition_point(|record| record.0 < timestamp), (timestamp, writer));
        }
    }

    fn has_conflict(&self, Footprint { program, checked_at, .. }: &Footprint) -> bool {
        let mut later = self.versions.iter().filter(|version| version.timestamp > *checked_at);
        later.any(|version| program.keys().any(|key| key == version.key))
    }

    fn is_blocked(&self, Footprint { program, .. }: &Footprint) -> bool {
        let locks_reads = self.rules.have(Omission::ReadLocks);
        let blocks = |other: &Program, key: Key| {
            other.writes.contains(&key)
                || (locks_reads && other.reads.contains(&key) && program.writes.contains(&key))
        };
        let is_locked = |key| self.prepared.values().any(|other| blocks(&other.footprint.program, key));
        self.rules.have(Omission::RespectLocks)
            && program.keys().filter(|key| key.range() == self.id).any(is_locked)
    }

    /// Returns the value that a read at `timestamp` finds, without prepared writes.
    pub(crate) fn value_at(&self, key: Key, timestamp: Timestamp) -> Value {
        let found =
            self.versions.iter().rfind(|version| version.key == key && version.timestamp <= timestamp);
        Value(found.map(|version| version.writer))
    }

    pub(crate) fn prepared_write(&self, key: Key) -> Option<&Footprint> {
        let mut all = self.prepared.values().map(|prepared| &prepared.footprint);
        all.find(|footprint| footprint.program.writes.contains(&key))
    }

    /// Returns the timestamp up to which the outbox gets no further records.
    pub(crate) fn deliverable_until(&self) -> Timestamp {
        let waiting = self.prepared.values().filter(|prepared| prepared.footprint.program.has_record);
        let first = waiting.map(|prepared| prepared.after).min();
        first.filter(|_| self.rules.have(Omission::OutboxWaits)).unwrap_or(Timestamp::MAX)
    }
}

/// Shows the verdict as the end of a sentence.
impl fmt::Display for Verdict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Verdict::Done => "",
            Verdict::Committed(timestamp) => return write!(f, ": committed at {timestamp}"),
            Verdict::Aborted => ": aborted",
            Verdict::Conflict => ": a conflict",
            Verdict::Blocked => ": blocked by locks",
            Verdict::Late => ": its timestamp is too old",
            Verdict::TooOld => ": older than the history",
        })
    }
}

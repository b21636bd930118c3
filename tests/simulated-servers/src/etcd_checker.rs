//! Checks the history of etcd's clients. The revisions already say in which order the requests took effect, and watches
//! show the effect of each revision. So the checker needs no search.
//!
//! - All watches must have received the same events, without a gap between their revisions.
//! - Each event must follow from the previous version of its key. Its cause must be a request or the end of a lease. No
//!   request may cause two events.
//! - Each answer must show the keys as they were at its revision. A request must come after all requests that were
//!   answered before it began.
//! - A lease must exist until its time to live has passed since the last confirmed renewal. Its keys must not outlive
//!   it.
//!
//! A write without an answer may take effect at any later time, or never.

use std::{collections::BTreeMap, sync::Arc};

use runtime::sync::Mutex;

use crate::linearizability::Summary;

/// Time to live of the clients' leases, in seconds.
pub(crate) const LEASE_TTL_S: u64 = 10;
/// Time for which a lease must exist after a renewal, in microseconds. Servers count in whole milliseconds.
const LEASE_US: u64 = LEASE_TTL_S * 1_000_000 - 1_000;

/// The requests of all clients. Clones share the same data.
pub(crate) type EtcdHistory = Arc<Mutex<Vec<EtcdOp>>>;

/// A request of a client, and its outcome.
#[derive(Clone, Debug)]
pub(crate) struct EtcdOp {
    /// Time just before the request was sent, in microseconds. All clients use the same clock.
    pub(crate) began_us: u64,
    /// Time at which the answer had arrived. `u64::MAX` if there is none.
    pub(crate) ended_us: u64,
    pub(crate) request: EtcdRequest,
    pub(crate) outcome: EtcdOutcome,
}

#[derive(Clone, Debug)]
pub(crate) enum EtcdRequest {
    /// Reads all keys.
    Read,
    /// Sets a key. No two requests of a history set the same value. If `expected` is `Some`, the request is a
    /// transaction: it sets the key only if `expected` is the revision of the key's last change. 0 means that there is
    /// no key.
    Put { key: String, value: String, lease: i64, expected: Option<i64> },
    /// Deletes a key.
    Delete { key: String },
    /// Grants or renews a lease.
    Renew { lease: i64 },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum EtcdOutcome {
    /// There is no answer. The request may have taken effect or not.
    Unknown,
    /// The request changed the key at this revision, and replaced `previous`.
    Changed { revision: i64, previous: Option<KeyVersion> },
    /// The request changed nothing. At this revision, `current` was the version of the key.
    Unchanged { revision: i64, current: Option<KeyVersion> },
    /// These were all keys at this revision.
    Keys { revision: i64, keys: BTreeMap<String, KeyVersion> },
    /// The lease exists now, or does not.
    Lease { exists: bool },
}

#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct KeyVersion {
    pub(crate) create_revision: i64,
    pub(crate) mod_revision: i64,
    pub(crate) version: i64,
    pub(crate) value: String,
    /// The lease to which the key is attached, or 0.
    pub(crate) lease: i64,
}

/// A change of a key, as a watch has received it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct KeyEvent {
    pub(crate) revision: i64,
    pub(crate) key: String,
    /// The new version. `None` if the key was deleted.
    pub(crate) version: Option<KeyVersion>,
}

impl EtcdOp {
    fn revision(&self) -> Option<i64> {
        match &self.outcome {
            EtcdOutcome::Changed { revision, .. }
            | EtcdOutcome::Unchanged { revision, .. }
            | EtcdOutcome::Keys { revision, .. } => Some(*revision),
            EtcdOutcome::Unknown | EtcdOutcome::Lease { .. } => None,
        }
    }

    fn has_changed(&self) -> bool {
        matches!(self.outcome, EtcdOutcome::Changed { .. })
    }

    fn deletes(&self, deleted: &str) -> bool {
        matches!(&self.request, EtcdRequest::Delete { key } if key == deleted)
    }

    /// Returns whether the request has granted or renewed a lease.
    fn has_renewed(&self, renewed: i64) -> bool {
        let exists = self.outcome == EtcdOutcome::Lease { exists: true };
        exists && matches!(self.request, EtcdRequest::Renew { lease } if lease == renewed)
    }
}

/// Checks a history. `watches` contains the events that each watch has received, from the first revision to the last.
/// All leases must have had the time to end.
///
/// Errors: an event or an answer that contradicts the others.
pub(crate) fn check(ops: &[EtcdOp], watches: &[Vec<KeyEvent>]) -> Result<Summary, String> {
    let Some((events, others)) = watches.split_last() else { return Err("there was no watch".to_owned()) };
    for other in others {
        let differs = |nth: &usize| events.get(*nth) != other.get(*nth);
        if let Some(nth) = (0..events.len().max(other.len())).find(differs) {
            let (event, other) = (events.get(nth), other.get(nth));
            return Err(format!("two watches have received different events: {event:?} and {other:?}"));
        }
    }
    let mut checker = Checker::new(ops);
    events.iter().try_for_each(|event| checker.add(event))?;
    ops.iter().try_for_each(|op| checker.check_answer(op))?;
    if let Some((key, version)) = checker.keys_at(i64::MAX).find(|(_, version)| version.lease != 0) {
        return Err(format!("{key} has outlived its lease: {version:?}"));
    }
    let unknown = ops.iter().filter(|op| op.outcome == EtcdOutcome::Unknown).count();
    Ok(Summary { acknowledged: ops.len() - unknown, unknown, ..Summary::default() })
}

struct Checker<'a> {
    ops: &'a [EtcdOp],
    /// Highest revision in the answers that had arrived by each time.
    answered: BTreeMap<u64, i64>,
    /// Puts that may have taken effect and have caused no event yet, by their value.
    puts: BTreeMap<&'a str, &'a EtcdOp>,
    /// Deletes without an answer that have caused no event yet.
    unknown_deletes: Vec<&'a EtcdOp>,
    /// Revision of the last event.
    revision: i64,
    /// The versions of each key, by the revision of the event.
    versions: BTreeMap<String, BTreeMap<i64, Option<KeyVersion>>>,
}

impl<'a> Checker<'a> {
    fn new(ops: &'a [EtcdOp]) -> Checker<'a> {
        let mut answers: Vec<(u64, i64)> =
            ops.iter().filter_map(|op| Some((op.ended_us, op.revision()?))).collect();
        answers.sort_unstable();
        let (mut answered, mut latest) = (BTreeMap::new(), 0);
        for (ended_us, revision) in answers {
            latest = latest.max(revision);
            answered.insert(ended_us, latest);
        }
        let (mut puts, mut unknown_deletes) = (BTreeMap::new(), Vec::new());
        for op in ops.iter().filter(|op| op.has_changed() || op.outcome == EtcdOutcome::Unknown) {
            match &op.request {
                EtcdRequest::Put { value, .. } => {
                    puts.insert(value.as_str(), op);
                }
                EtcdRequest::Delete { .. } if !op.has_changed() => unknown_deletes.push(op),
                _ => {}
            }
        }
        // An empty store has the revision 1.
        Checker { ops, answered, puts, unknown_deletes, revision: 1, versions: BTreeMap::new() }
    }

    /// Returns the highest revision in the answers that had arrived before a time.
    fn answered_before(&self, time_us: u64) -> i64 {
        self.answered.range(..time_us).next_back().map_or(0, |(_, revision)| *revision)
    }

    fn version_at(&self, key: &str, revision: i64) -> Option<&KeyVersion> {
        self.versions.get(key)?.range(..=revision).next_back()?.1.as_ref()
    }

    fn keys_at(&self, revision: i64) -> impl Iterator<Item = (&String, &KeyVersion)> {
        self.versions.keys().filter_map(move |key| Some((key, self.version_at(key, revision)?)))
    }

    /// Adds the next event. Fails if events are missing before it, or if nothing explains it.
    fn add(&mut self, event: &KeyEvent) -> Result<(), String> {
        let KeyEvent { revision, key, version } = event;
        if !(self.revision..=self.revision + 1).contains(revision) {
            return Err(format!("{event:?} follows the events of revision {}", self.revision));
        }
        let previous = self.version_at(key, *revision).cloned();
        let is_explained = match (version, &previous) {
            (Some(version), _) => self.explains_put(event, version, previous.as_ref()),
            (None, Some(previous)) => self.explains_deletion(event, previous),
            (None, None) => false,
        };
        if !is_explained {
            return Err(format!("nothing explains {event:?}; the previous version was {previous:?}"));
        }
        self.revision = *revision;
        self.versions.entry(key.clone()).or_default().insert(*revision, version.clone());
        Ok(())
    }

    fn explains_put(&mut self, event: &KeyEvent, new: &KeyVersion, previous: Option<&KeyVersion>) -> bool {
        let (create_revision, version) =
            previous.map_or((event.revision, 0), |previous| (previous.create_revision, previous.version));
        let expected = (create_revision, event.revision, version + 1);
        if (new.create_revision, new.mod_revision, new.version) != expected {
            return false;
        }
        let Some(op) = self.puts.remove(new.value.as_str()) else { return false };
        let EtcdRequest::Put { key, lease, expected, .. } = &op.request else { return false };
        let is_possible = match op.revision() {
            Some(revision) => revision == event.revision,
            None => self.answered_before(op.began_us) < event.revision,
        };
        is_possible
            && (key, *lease) == (&event.key, new.lease)
            && expected.is_none_or(|expected| expected == last_change(previous))
    }

    fn explains_deletion(&mut self, event: &KeyEvent, previous: &KeyVersion) -> bool {
        let KeyEvent { revision, key, .. } = event;
        let is_cause = |op: &EtcdOp| op.has_changed() && op.revision() == Some(*revision) && op.deletes(key);
        if self.ops.iter().any(is_cause) {
            return true;
        }
        if previous.lease != 0 && self.shown_us(*revision) >= self.expiry_us(previous.lease) {
            return true;
        }
        let may_be_cause = |op: &&EtcdOp| op.deletes(key) && self.answered_before(op.began_us) < *revision;
        let cause = self.unknown_deletes.iter().position(may_be_cause);
        cause.map(|nth| self.unknown_deletes.swap_remove(nth)).is_some()
    }

    /// Returns the time at which an answer first showed that a revision existed.
    fn shown_us(&self, revision: i64) -> u64 {
        let later = self.ops.iter().filter(|op| op.revision() >= Some(revision));
        later.map(|op| op.ended_us).min().unwrap_or(u64::MAX)
    }

    /// Returns the time until which a lease must exist.
    fn expiry_us(&self, lease: i64) -> u64 {
        let renewals = self.ops.iter().filter(|op| op.has_renewed(lease));
        renewals.map(|op| op.began_us + LEASE_US).max().unwrap_or(0)
    }

    /// Checks an answer against the events, and its revision against the time of the request.
    fn check_answer(&self, op: &EtcdOp) -> Result<(), String> {
        let is_right = match (&op.request, &op.outcome) {
            (_, EtcdOutcome::Unknown) => true,
            (EtcdRequest::Read, EtcdOutcome::Keys { revision, keys }) => self.keys_at(*revision).eq(keys),
            (EtcdRequest::Put { key, value, .. }, EtcdOutcome::Changed { revision, previous }) => {
                let new = self.version_at(key, *revision);
                new.is_some_and(|new| (new.mod_revision, &new.value) == (*revision, value))
                    && self.version_at(key, revision - 1) == previous.as_ref()
            }
            (
                EtcdRequest::Put { key, expected: Some(expected), .. },
                EtcdOutcome::Unchanged { revision, current },
            ) => {
                self.version_at(key, *revision) == current.as_ref()
                    && last_change(current.as_ref()) != *expected
            }
            (EtcdRequest::Delete { key }, EtcdOutcome::Changed { revision, previous }) => {
                self.version_at(key, *revision).is_none()
                    && self.version_at(key, revision - 1) == previous.as_ref()
                    && previous.is_some()
            }
            (EtcdRequest::Delete { key }, EtcdOutcome::Unchanged { revision, current: None }) => {
                self.version_at(key, *revision).is_none()
            }
            (EtcdRequest::Renew { lease }, EtcdOutcome::Lease { exists }) => {
                *exists || op.ended_us >= self.expiry_us(*lease)
            }
            _ => false,
        };
        if !is_right {
            return Err(format!("the answer contradicts the events: {op:?}"));
        }
        let latest = self.answered_before(op.began_us);
        match op.revision() {
            Some(revision) if revision < latest || (revision == latest && op.has_changed()) => {
                Err(format!("revision {latest} was acknowledged before this request began: {op:?}"))
            }
            _ => Ok(()),
        }
    }
}

/// Returns the revision of a key's last change, or 0 if there is no key.
fn last_change(version: Option<&KeyVersion>) -> i64 {
    version.map_or(0, |version| version.mod_revision)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn op((began_s, ended_s): (u64, u64), request: EtcdRequest, outcome: EtcdOutcome) -> EtcdOp {
        EtcdOp { began_us: began_s * 1_000_000, ended_us: ended_s * 1_000_000, request, outcome }
    }

    fn put(value: &str, lease: i64) -> EtcdRequest {
        EtcdRequest::Put { key: "a".to_owned(), value: value.to_owned(), lease, expected: None }
    }

    /// Returns an event of the key `a`, which has existed since revision 2.
    fn event(revision: i64, value: Option<(&str, i64)>) -> KeyEvent {
        let version = value.map(|(value, lease)| KeyVersion {
            create_revision: 2,
            mod_revision: revision,
            version: revision - 1,
            value: value.to_owned(),
            lease,
        });
        KeyEvent { revision, key: "a".to_owned(), version }
    }

    /// Returns a history in which a write without an answer takes effect, and its key ends with a lease.
    fn history() -> (Vec<EtcdOp>, Vec<KeyEvent>) {
        let nothing = EtcdOutcome::Keys { revision: 4, keys: BTreeMap::new() };
        let ops = vec![
            op((0, 1), EtcdRequest::Renew { lease: 7 }, EtcdOutcome::Lease { exists: true }),
            op((1, 2), put("one", 0), EtcdOutcome::Changed { revision: 2, previous: None }),
            op((3, 1_000_000), put("two", 7), EtcdOutcome::Unknown),
            op((20, 21), EtcdRequest::Read, nothing),
        ];
        (ops, vec![event(2, Some(("one", 0))), event(3, Some(("two", 7))), event(4, None)])
    }

    /// Changes a correct history into one that contradicts itself.
    type Falsification = fn(&mut Vec<EtcdOp>, &mut Vec<KeyEvent>);

    #[test]
    fn revisions_explain_writes_without_an_answer_and_the_end_of_leases() {
        let (ops, events) = history();
        let summary = Summary { acknowledged: 3, unknown: 1, ..Summary::default() };
        assert_eq!(check(&ops, &[events.clone(), events]), Ok(summary));
    }

    #[test]
    fn every_contradiction_is_found() {
        let contradictions: [(&str, Falsification); 7] = [
            ("an event is missing", |_, events| drop(events.remove(1))),
            ("a write takes effect twice", |_, events| events.insert(2, event(4, Some(("two", 7))))),
            ("a write takes effect before it begins", |ops, _| ops[2].began_us = 22_000_000),
            ("an acknowledged write is lost", |ops, _| {
                let outcome = EtcdOutcome::Changed { revision: 5, previous: None };
                ops.push(op((22, 23), put("three", 0), outcome));
            }),
            ("a lease ends too early", |ops, _| (ops[3].began_us, ops[3].ended_us) = (4_000_000, 5_000_000)),
            ("a read misses a key", |ops, _| {
                ops[3].outcome = EtcdOutcome::Keys { revision: 3, keys: BTreeMap::new() };
            }),
            ("a read is outdated", |ops, _| {
                ops[3].outcome = EtcdOutcome::Keys { revision: 1, keys: BTreeMap::new() };
            }),
        ];
        for (name, contradict) in contradictions {
            let (mut ops, mut events) = history();
            contradict(&mut ops, &mut events);
            assert!(check(&ops, &[events]).is_err(), "{name}");
        }
        let (ops, events) = history();
        assert!(check(&ops, &[events[..2].to_vec(), events]).is_err(), "a watch has missed an event");
    }
}

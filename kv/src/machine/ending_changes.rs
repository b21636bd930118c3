//! Finds the records that change when a prepared part ends, or a pending decision is resolved.

use api::ReadTier;

use crate::{
    error::KvError,
    formats::{
        entry::{Commit, Verdict},
        records::{AttemptEvent, AttemptId, Decision, HistoryRecord, history_key},
    },
    machine::{commit_changes::plan_commit, queue_changes::plan_enqueue},
    replica::{Replica, Update, prepared::Prepared},
};

/// Returns whether `timestamp` is a valid commit timestamp for a prepared part.
pub(crate) fn accepts_finish(
    replica: &Replica,
    prepared: &Prepared,
    timestamp: u64,
) -> Result<bool, KvError> {
    if prepared.decider == replica.id {
        let is_committed = |decision: Decision| decision.timestamp == timestamp && !decision.is_pending;
        return Ok(replica.decision(prepared.attempt).is_some_and(is_committed));
    }
    let has_begun = prepared.intents.as_ref().is_some_and(|intents| intents.history_parts > 0);
    let is_taken =
        timestamp <= replica.newest() && replica.get(&history_key(timestamp, 0), ReadTier::Disk)?.is_some();
    Ok(timestamp > prepared.after && is_taken == has_begun)
}

/// Returns the verdict and the effect of an entry that finishes a part at `committed_at`, or withdraws it. Changes nothing.
pub(crate) fn plan_end(
    replica: &Replica,
    prepared: &Prepared,
    committed_at: Option<u64>,
) -> Result<(Verdict, Update), KvError> {
    let mut update = Update::default();
    let mut intents = prepared.intents.clone();
    let step = intents.as_mut().map(|it| it.take_step(replica, &mut update)).transpose()?.unwrap_or_default();
    if let Some(timestamp) = committed_at {
        let finished_parts = intents.as_ref().map_or(0, |intents| intents.history_parts);
        // The `Resolve` entry has added the values to their queues.
        let mut commit = match finished_parts {
            0 => Commit { enqueued: Vec::new(), ..prepared.part()? },
            _ => Commit { attempt: prepared.attempt, ..Commit::default() },
        };
        commit.writes.extend(step.iter().map(|(key, value)| (&key[..], value.as_deref())));
        // In the deciding range, the decision has the first record.
        let earlier = finished_parts + u32::from(prepared.decider == replica.id);
        plan_commit(replica, &commit, (timestamp, earlier), &mut update)?;
    }
    let Some(mut intents) = intents.filter(|intents| !intents.is_empty()) else {
        update.remove_prepared(prepared);
        return Ok((Verdict::Done, update));
    };
    intents.history_parts += update.history_parts();
    intents.is_withdrawn |= committed_at.is_none();
    update.set_intents(prepared, intents);
    Ok((Verdict::Late, update))
}

/// Returns the effect of a `Resolve` entry with this `timestamp` on a pending decision. Changes nothing.
pub(crate) fn plan_resolve(
    replica: &Replica,
    (attempt, decision): (AttemptId, Decision),
    has_committed: bool,
    timestamp: u64,
) -> Result<Update, KvError> {
    let mut update = Update::default();
    debug_assert!(
        decision.is_pending && decision.timestamp < timestamp,
        "a decision is resolved once, after it was made"
    );
    if let Some(prepared) = replica.prepared_part(attempt).filter(|_| has_committed) {
        plan_enqueue(replica, &prepared.part()?.enqueued, decision.timestamp, &mut update);
    }
    update.set_decision(attempt, has_committed.then_some(Decision { is_pending: false, ..decision }));
    let event = if has_committed { AttemptEvent::Committed } else { AttemptEvent::Refused };
    update.set_history(HistoryRecord::parts(timestamp, attempt, event, &[]));
    Ok(update)
}

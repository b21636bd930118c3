//! Finds the records that one step of garbage collection removes.
//!
//! A step follows the history from its oldest record, and removes the versions that these commits have
//! replaced. It also removes keys of prefixes that were dropped, or loaded by a transaction that never
//! committed, and the keys that a split has given to another range.

use api::ReadTier;

use crate::{
    error::KvError,
    formats::{
        entry::Collect,
        records::{
            AttemptEvent, HistoryRecord, MOVED, PREFIXES, PrefixState, RELEASED, Version, current_end,
            current_key, history_key, replaced_key,
        },
    },
    ranges::Range,
    replica::{Replica, Update},
};

/// A record counts as one more key for each multiple of this size, so that a step reads a limited amount.
const BYTES_PER_KEY: usize = 1 << 10;

/// One step of garbage collection.
pub(crate) struct GarbageStep {
    pub(crate) update: Update,
    /// `true` if the step has reached its limit, so that more garbage may remain.
    pub(crate) is_full: bool,
}

/// Returns the step that `collect` causes in the current state. Changes nothing.
pub(crate) fn plan_step(replica: &Replica, collect: Collect, tier: ReadTier) -> Result<GarbageStep, KvError> {
    let mut step = GarbageStep { update: Update::default(), is_full: false };
    // The records of a range that is not in use must stay equal to their originals.
    if let Some(bounds) = replica.bounds() {
        plan_history(replica, collect, tier, &mut step)?;
        // The last step of a split copies the states of prefixes, and the keys that they describe.
        if replica.prepared().iter().all(|part| part.split_key.is_none()) {
            plan_prefixes(replica, &bounds, collect, tier, &mut step)?;
        }
        plan_moved(replica, collect, tier, &mut step)?;
    }
    Ok(step)
}

fn plan_history(
    replica: &Replica,
    collect: Collect,
    tier: ReadTier,
    step: &mut GarbageStep,
) -> Result<(), KvError> {
    let mut keys_left = collect.keys as usize;
    // The last step may have left parts of the commit at the horizon.
    let from = history_key(replica.horizon(), 0);
    // The finish of a prepared part must be later than the horizon.
    let until = replica.prepared().iter().map(|part| part.after).fold(collect.history_until, u64::min);
    let to = history_key(until + 1, 0);
    for found in replica.scan(&from, &to, tier)? {
        if keys_left == 0 {
            step.is_full = true;
            break;
        }
        let (record_key, value) = found?;
        let record = HistoryRecord::decode(&record_key, value)?;
        for change in record.changes().filter(|change| change.has_replaced) {
            step.update.remove(replaced_key(change.key, record.timestamp));
            if change.is_deletion {
                let key = current_key(change.key);
                let current = replica.get(&key, tier)?.map(Version::decode).transpose()?;
                if current.is_some_and(|current| current.timestamp == record.timestamp) {
                    step.update.remove(key);
                }
            }
        }
        if record.event == AttemptEvent::Released {
            step.update.remove(record.attempt.key(RELEASED));
        }
        step.update.remove(record_key);
        step.update.horizon = record.timestamp;
        keys_left =
            keys_left.saturating_sub(record.change_count.max(1) + record.encoded.len() / BYTES_PER_KEY);
    }
    Ok(())
}

fn plan_prefixes(
    replica: &Replica,
    bounds: &Range,
    collect: Collect,
    tier: ReadTier,
    step: &mut GarbageStep,
) -> Result<(), KvError> {
    let mut keys_left = collect.keys as usize;
    let horizon = replica.horizon().max(step.update.horizon);
    let is_prepared =
        |transaction| replica.prepared().iter().any(|part| part.attempt.transaction == transaction);
    for found in replica.scan(&[PREFIXES], &[PREFIXES + 1], tier)? {
        let (record_key, state) = found?;
        let prefix = &record_key[1..];
        let from = match PrefixState::decode(&state)? {
            PrefixState::Loading { transaction, time_us, .. }
                if time_us <= collect.loads_until_us && !is_prepared(transaction) =>
            {
                current_key(prefix)
            }
            PrefixState::Dropped { timestamp } if timestamp <= horizon => current_key(prefix),
            PrefixState::Removing { next } => current_key(&next),
            PrefixState::Loading { .. } | PrefixState::Dropped { .. } => continue,
        };
        if keys_left == 0 {
            step.is_full = true;
            break;
        }
        for found in replica.scan(&from, &current_end(prefix), tier)? {
            let (key, value) = found?;
            if keys_left == 0 {
                step.update
                    .put(record_key.to_vec(), PrefixState::Removing { next: key[1..].to_vec() }.encode());
                step.is_full = true;
                return Ok(());
            }
            keys_left = keys_left.saturating_sub(1 + (key.len() + value.len()) / BYTES_PER_KEY);
            if bounds.contains(&key[1..]) {
                step.update.added_bytes -= Version::size(&key[1..], &value);
            }
            step.update.remove(key);
        }
        step.update.remove(record_key);
        keys_left = keys_left.saturating_sub(1);
    }
    Ok(())
}

fn plan_moved(
    replica: &Replica,
    collect: Collect,
    tier: ReadTier,
    step: &mut GarbageStep,
) -> Result<(), KvError> {
    let mut keys_left = collect.keys as usize;
    for found in replica.scan(&[MOVED], &[MOVED + 1], tier)? {
        let (record_key, moved) = found?;
        let moved = Range::decode(&moved)?;
        if moved.since > replica.horizon().max(step.update.horizon) {
            continue;
        }
        if keys_left == 0 {
            step.is_full = true;
            break;
        }
        for found in replica.scan(&current_key(&moved.start), &current_key(moved.limit()), tier)? {
            let (key, value) = found?;
            if keys_left == 0 {
                step.update.put(record_key.to_vec(), Range { start: key.slice(1..), ..moved }.encode());
                step.is_full = true;
                return Ok(());
            }
            keys_left = keys_left.saturating_sub(1 + (key.len() + value.len()) / BYTES_PER_KEY);
            step.update.remove(key);
        }
        step.update.remove(record_key);
    }
    Ok(())
}

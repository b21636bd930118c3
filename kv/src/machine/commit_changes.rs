//! Finds the records that a commit changes in one range.

use api::ReadTier;

use crate::{
    error::KvError,
    formats::{
        entry::Commit,
        records::{
            AttemptEvent, HistoryRecord, KeyChange, PrefixState, TransactionId, Version, current_key,
            prefix_key, replaced_key,
        },
        timestamp_fields::filled_writes,
    },
    machine::{queue_changes::plan_enqueue, split_changes::plan_split},
    replica::{Replica, Update},
};

/// Adds the effect of `commit` at `timestamp` to `update`. The history has `earlier` records with this timestamp.
pub(crate) fn plan_commit(
    replica: &Replica,
    commit: &Commit<'_>,
    (timestamp, earlier): (u64, u32),
    update: &mut Update,
) -> Result<(), KvError> {
    for (prefix, parts) in commit.created.iter().filter(|(_, parts)| *parts > 0) {
        // Before a finish, a later transaction may have dropped the prefix.
        if loaded_parts(replica, prefix, commit.attempt.transaction)? == Some(*parts) {
            update.remove(prefix_key(prefix));
        }
    }
    let filled =
        (!commit.fields.is_empty()).then(|| filled_writes(&commit.writes, &commit.fields, timestamp));
    let filled = filled
        .as_ref()
        .map(|writes| Vec::from_iter(writes.iter().map(|(key, value)| (&key[..], value.as_deref()))));
    let mut changes = Vec::with_capacity(commit.writes.len());
    let writes = filled.as_ref().unwrap_or(&commit.writes);
    let record_keys = Vec::from_iter(writes.iter().map(|(key, _)| current_key(key)));
    let records = replica.get_many(&record_keys)?;
    for ((&(key, value), record_key), current) in writes.iter().zip(record_keys).zip(records) {
        let mut has_replaced = false;
        if let Some(current) = current
            && Version::decode(current.clone())?.value.is_some()
        {
            debug_assert!(
                Version::decode(current.clone())?.timestamp <= timestamp,
                "the versions of a key have rising timestamps"
            );
            update.added_bytes -= Version::size(key, &current);
            update.put(replaced_key(key, timestamp), current);
            has_replaced = true;
        }
        if has_replaced || value.is_some() {
            update.put_version(record_key, Version::encode(timestamp, value));
        }
        changes.push(KeyChange { key, is_deletion: value.is_none(), has_replaced });
    }
    put_new_keys(update, &commit.new_keys, timestamp);
    for prefix in &commit.dropped {
        update.put(prefix_key(prefix), PrefixState::Dropped { timestamp }.encode());
    }
    commit.split.iter().for_each(|split| plan_split(replica, split, timestamp, update));
    plan_enqueue(replica, &commit.enqueued, timestamp, update);
    update.continue_history(
        earlier,
        HistoryRecord::parts(timestamp, commit.attempt, AttemptEvent::Committed, &changes),
    );
    Ok(())
}

/// Adds keys under a new prefix. They replace nothing and conflict with nothing, so they need no history.
pub(crate) fn put_new_keys(update: &mut Update, new_keys: &[(&[u8], &[u8])], timestamp: u64) {
    for (key, value) in new_keys {
        update.put_version(current_key(key), Version::encode(timestamp, Some(value)));
    }
}

/// Returns how many `Load` entries of `loader` have written to `prefix`. Returns `None` if the prefix is
/// garbage or belongs to another transaction.
pub(crate) fn loaded_parts(
    replica: &Replica,
    prefix: &[u8],
    loader: TransactionId,
) -> Result<Option<u64>, KvError> {
    let Some(record) = replica.get(&prefix_key(prefix), ReadTier::Disk)? else { return Ok(Some(0)) };
    Ok(match PrefixState::decode(&record)? {
        PrefixState::Loading { transaction, parts, .. } if transaction == loader => Some(parts),
        _ => None,
    })
}

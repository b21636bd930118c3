//! Finds the records that an entry adds to queues, or removes from them.
//!
//! The values of a queue have no versions and no history, because transactions only append and never read them.

use std::{collections::BTreeMap, ops::RangeInclusive};

use api::ReadTier;
use bytes::Bytes;

use crate::{
    error::KvError,
    formats::records::{QueueBounds, QueuePosition, queued_key},
    replica::{Replica, Update},
};

/// Size of the values after which an entry stops removing them, in the units of [`QueueBounds::bytes`]. Every replica reads
/// them while other entries wait.
const MAX_DEQUEUED_BYTES: usize = 512 << 10;

pub(crate) fn queued_bytes(value: &[u8]) -> usize {
    QueueBounds::VALUE_BYTES + value.len()
}

/// Returns the values of `queue` that have these positions.
pub(crate) fn scan_queue(
    replica: &Replica,
    queue: &[u8],
    positions: RangeInclusive<QueuePosition>,
    tier: ReadTier,
) -> Result<impl Iterator<Item = Result<(QueuePosition, Bytes), KvError>> + use<>, KvError> {
    let from = queued_key(queue, *positions.start());
    let to = queued_key(queue, positions.end().next());
    Ok(replica.scan(&from, &to, tier)?.map(|record| {
        let (key, value) = record?;
        Ok((QueuePosition::of_key(&key)?, value))
    }))
}

/// Adds the values of the commit at `timestamp` to `update`.
pub(crate) fn plan_enqueue(
    replica: &Replica,
    values: &[(&[u8], &[u8])],
    timestamp: u64,
    update: &mut Update,
) {
    let mut changed = BTreeMap::new();
    for (number, &(queue, value)) in (0..).zip(values) {
        let position = QueuePosition::new(timestamp, number);
        let empty = QueueBounds { first: position, last: position, bytes: 0 };
        let bounds = changed.entry(queue).or_insert_with(|| replica.queue(queue).unwrap_or(empty));
        // The finish of a prepared transaction may be older than other values.
        (bounds.first, bounds.last) = (bounds.first.min(position), bounds.last.max(position));
        bounds.bytes += queued_bytes(value);
        update.put(queued_key(queue, position), Bytes::copy_from_slice(value));
    }
    changed.into_iter().for_each(|(queue, bounds)| update.set_queue(queue, Some(bounds)));
}

/// Returns the effect of a `Dequeue` entry. Changes nothing.
pub(crate) fn plan_dequeue(replica: &Replica, queues: &[(&[u8], QueuePosition)]) -> Result<Update, KvError> {
    let mut update = Update::default();
    let mut bytes = 0;
    for &(queue, until) in queues {
        let Some(mut bounds) = replica.queue(queue).filter(|_| bytes < MAX_DEQUEUED_BYTES) else { continue };
        let until = until.min(bounds.last);
        let values = scan_queue(replica, queue, bounds.first..=until, ReadTier::Disk)?;
        bounds.first = bounds.first.max(until.next());
        for found in values {
            let (position, value) = found?;
            if bytes >= MAX_DEQUEUED_BYTES {
                bounds.first = position;
                break;
            }
            bytes += queued_bytes(&value);
            bounds.bytes = bounds.bytes.saturating_sub(queued_bytes(&value));
            update.remove(queued_key(queue, position));
        }
        update.set_queue(queue, (bounds.first <= bounds.last).then_some(bounds));
    }
    Ok(update)
}

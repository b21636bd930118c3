//! Delivers the next batch of one queue to its partition.

use std::ops::RangeInclusive;

use api::{Action, Delivery, Principal, RangeStore, ReadTier, Resource, Store, future_of};
use bytes::Bytes;
use core_types::{GroupId, MemoryPool, is_injected};
use kv::{KvError, QueuePosition, Queues};
use record_batch::rules::TopicRules;

use crate::format;

/// Size of a queue up to which the task itself makes the batch, in bytes. Clients share the thread of that task.
const SHORT_QUEUE_BYTES: usize = 32 << 10;

/// Bugs that tests inject, to check that other tests detect them.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum InjectedOutboxBug {
    /// A batch whose answer was lost counts as delivered.
    AssumeDelivered,
    /// A partition takes a batch if its last record is new.
    CompareLastPosition,
}

/// The partition of a queue.
#[derive(Clone, Copy)]
pub(crate) struct Destination {
    group: GroupId,
    pub(crate) rules: TopicRules,
    now_ms: i64,
}

impl Destination {
    /// Looks up the partition of `queue` in this node's catalog. `now_ms` counts from 1970.
    pub(crate) fn find(store: &Store, queue: &[u8], now_ms: i64) -> Option<Destination> {
        let ((id, partition), topics) = (format::partition_of_queue(queue).ok()?, store.logs.topics());
        let topic = topics.with_id(id)?;
        let group = topic.partitions.get(partition)?.group;
        Some(Destination { group, rules: format::rules_of(&*store.logs, topic, now_ms), now_ms })
    }
}

/// The records of a queue that its partition may lack.
#[derive(Clone)]
pub(crate) struct Backlog {
    pub(crate) source: RangeStore,
    pub(crate) queue: Bytes,
    pub(crate) positions: RangeInclusive<QueuePosition>,
    /// The records have at most this [size](kv::QueueBounds::bytes).
    pub(crate) bytes: usize,
    /// Size of the next batch, unless its only record is larger. The caller has reserved it.
    pub(crate) batch_bytes: usize,
}

impl Backlog {
    /// Returns the first records as a batch, or `None` if another leader has removed all of them.
    fn first_batch(
        &self,
        queues: &Queues,
        Destination { rules, now_ms, .. }: &Destination,
        tier: ReadTier,
    ) -> Result<Option<Delivery>, KvError> {
        let max_bytes = rules.max_batch_bytes.min(self.batch_bytes);
        let values = queues.read(&self.queue, self.positions.clone(), max_bytes, tier)?;
        let Some(((first, _), (last, _))) = values.first().zip(values.last()) else { return Ok(None) };
        Ok(Some(Delivery {
            source: self.source,
            positions: first.0..=last.0,
            batch: format::encode_batch(&values, rules, *now_ms)?,
        }))
    }
}

/// Sends the first records of `backlog` once. Returns the position up to which the partition then has all records, or
/// `None` if it has no leader or `memory` has no room.
pub(crate) async fn deliver(
    queues: &Queues,
    store: &Store,
    memory: &MemoryPool,
    backlog: Backlog,
    destination: Destination,
    injected_bug: Option<InjectedOutboxBug>,
) -> Result<Option<QueuePosition>, KvError> {
    let group = destination.group;
    if store.logs.leader(group).is_none_or(|leader| !store.catalog.cluster().is_live(leader.node)) {
        return Ok(None);
    }
    let (end, reserved_bytes) = (*backlog.positions.end(), backlog.batch_bytes);
    let at_once = (backlog.bytes <= SHORT_QUEUE_BYTES)
        .then(|| backlog.first_batch(queues, &destination, ReadTier::Memory));
    let batch = match at_once {
        None | Some(Err(KvError::WouldBlock)) => {
            queues
                .read_blocking(move |queues| backlog.first_batch(queues, &destination, ReadTier::Disk))
                .await?
        }
        Some(batch) => batch?,
    };
    let Some(mut delivery) = batch else { return Ok(Some(end)) };
    let (last, bytes) = (*delivery.positions.end(), delivery.batch.len());
    let Some(_rest) = memory.try_reserve(bytes.saturating_sub(reserved_bytes)) else { return Ok(None) };
    if is_injected!(injected_bug, InjectedOutboxBug::CompareLastPosition) {
        delivery.positions = last..=last;
    }
    let source = delivery.source;
    let permit =
        store.authorizer.authorize(&Principal::Node, Action::Write, Resource::StateMachine(group))?;
    let taken = future_of(|completion| store.logs.deliver(permit, group, delivery, completion));
    let taken = match taken.await {
        Err(_) if is_injected!(injected_bug, InjectedOutboxBug::AssumeDelivered) => last,
        taken => taken?,
    };
    match source {
        RangeStore::Sql => metrics::counter!("holdfast_sql_outbox_delivered_bytes_total"),
        RangeStore::Objects => metrics::counter!("holdfast_objects_outbox_delivered_bytes_total"),
    }
    .increment(bytes as u64);
    Ok(Some(QueuePosition(taken)))
}

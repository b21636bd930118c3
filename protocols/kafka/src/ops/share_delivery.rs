//! Acquires and acknowledges the records of a partition for a member of a share group, on the partition's leader.
//!
//! Each step reads the stored window, and replaces it only if nobody else has changed it. So a former leader cannot undo an
//! acknowledgement. Locks are not stored: after a change of the leader, the acquired records are delivered again.

use std::{collections::BTreeSet, sync::Weak, time::Duration};

use api::{Action, BatchSelection, FoundBatches, PartitionBounds, Permission, Permit};
use bytes::Bytes;
use core_types::{GroupId, MemoryReservation, is_injected};
use record_batch::RecordBatchHeader;
use tokio::sync::{Notify, OwnedMutexGuard};

use super::counted_read::CountedBatches;
use crate::{
    client::Client,
    dynamic_configs::{DELIVERY_LIMIT, ISOLATION_LEVEL, LOCK_DURATION, OFFSET_RESET},
    errors::{ErrorCode, KafkaError},
    groups::{PartitionKey, WINDOW_RECORDS, Window},
    messages::{AcknowledgementBatch, AcquiredRecords},
    settings::InjectedKafkaBug,
    shares::{Holder, LOCK_BYTES, PartitionLocks},
};

/// A member of a share group in one request.
pub(super) struct Member<'a> {
    pub(super) client: &'a Client,
    pub(super) group_id: &'a str,
    pub(super) holder: Holder,
}

/// The records that a member has got of one partition.
#[derive(Default)]
pub(super) struct Acquired {
    /// The batches that contain the records.
    pub(super) batches: Vec<Bytes>,
    pub(super) records: Vec<AcquiredRecords>,
    pub(super) count: usize,
    /// `true` if records may become available although the partition gets no batch.
    pub(super) may_change: bool,
    _memory: Option<MemoryReservation>,
}

/// One step in a partition. No other step of the group runs there meanwhile.
struct Step {
    led: OwnedMutexGuard<PartitionLocks>,
    key: PartitionKey,
    partition: (Permit, GroupId),
    bounds: PartitionBounds,
    /// The stored window with its version, if the group has one.
    stored: Option<(Window, i64)>,
    window: Window,
}

impl Member<'_> {
    pub(super) fn lock_duration(&self) -> Duration {
        Duration::from_millis(self.client.service.group_config(self.group_id, &LOCK_DURATION) as u64)
    }

    fn delivery_limit(&self) -> u8 {
        self.client.service.group_config(self.group_id, &DELIVERY_LIMIT) as u8
    }

    fn now(&self) -> Duration {
        self.client.service.clock.time_since_boot()
    }

    async fn begin(&self, key @ (topic_id, index): PartitionKey) -> Result<Step, KafkaError> {
        let (client, service) = (self.client, &self.client.service);
        let topic = if topic_id == 0 {
            Err(ErrorCode::UnknownTopicId.into())
        } else {
            client.topic("", topic_id, Some(Permission::Read))
        };
        let partition @ (permit, group) = client.partition(&topic, index, Action::Read)?;
        let bounds = || service.store.logs.bounds(permit, group).map_err(KafkaError::of_partition);
        bounds()?;
        let mut led = service.shares.lock(self.group_id, key).await;
        let bounds = bounds()?;
        if led.epoch != Some(bounds.leader_epoch) || !service.coordinator.is_share_group(self.group_id) {
            // This node must know all acknowledgements that earlier leaders have confirmed.
            service.coordinator.barrier().await.map_err(|_| ErrorCode::NotLeaderOrFollower)?;
            *led = PartitionLocks::of_epoch(bounds.leader_epoch);
        }
        if !service.coordinator.is_share_group(self.group_id) {
            return Err(KafkaError::new(ErrorCode::GroupIdNotFound, "there is no share group with this id"));
        }
        let stored = service.coordinator.window(self.group_id, key);
        let mut window = stored.as_ref().map(|(window, _)| window.clone()).unwrap_or_else(|| {
            let is_earliest = service.group_config(self.group_id, &OFFSET_RESET) != 0;
            Window {
                start: if is_earliest { bounds.offsets.start } else { bounds.offsets.end },
                states: Vec::new(),
            }
        });
        window.finish(0..bounds.offsets.start);
        Ok(Step { led, key, partition, bounds, stored, window })
    }

    /// Stores the window if it has changed.
    async fn store(&self, step: &Step) -> Result<(), KafkaError> {
        if step.stored.as_ref().is_some_and(|(stored, _)| *stored == step.window) {
            return Ok(());
        }
        let (coordinator, user) = (&self.client.service.coordinator, self.client.user());
        let version = step.stored.as_ref().map(|(_, version)| *version);
        Ok(coordinator
            .replace_window((self.group_id, user.as_deref()), (step.key, version), &step.window)
            .await?)
    }

    /// Applies acknowledgements durably: all of them, or none.
    pub(super) async fn acknowledge(
        &self,
        key: PartitionKey,
        batches: &[AcknowledgementBatch],
    ) -> Result<(), KafkaError> {
        let mut step = self.begin(key).await?;
        let changes = step.led.locks.acknowledge(
            &mut step.window,
            batches,
            (&self.holder, self.delivery_limit(), self.now()),
        )?;
        if !is_injected!(self.client.service.settings.injected_bug, InjectedKafkaBug::SkipAcknowledgement) {
            self.store(&step).await?;
        }
        step.led.locks.change(changes, self.now() + self.lock_duration());
        step.led.count_memory(self.client.budget.pool());
        Ok(())
    }

    /// Acquires the first available records, within a number and a size. `waiter` is notified of the next batch.
    pub(super) async fn acquire(
        &self,
        key: PartitionKey,
        (max_records, max_bytes): (usize, usize),
        waiter: Weak<Notify>,
    ) -> Result<Acquired, KafkaError> {
        let (mut step, service, pool) =
            (self.begin(key).await?, &self.client.service, self.client.budget.pool());
        service.store.logs.notify_on_append(step.partition.1, waiter);
        let expired = step.led.locks.expire(&mut step.window, self.delivery_limit(), self.now());
        let freed = BTreeSet::from_iter(expired.iter().map(|(offset, _)| *offset));
        let is_free = |offset: i64| freed.contains(&offset) || !step.led.locks.contains(offset);
        let mut acquired = Acquired::default();
        let first =
            step.window.offsets().find(|offset| step.window.failures(*offset).is_some() && is_free(*offset));
        if let Some(offset) = first.filter(|_| pool.has_room(LOCK_BYTES * WINDOW_RECORDS)) {
            let is_stable = service.group_config(self.group_id, &ISOLATION_LEVEL) != 0;
            let selection = BatchSelection::From { offset, max_bytes, is_stable };
            let read = CountedBatches::read(&*service.store.logs, step.partition, selection, pool.clone());
            let CountedBatches { found, memory, .. } = read.await.map_err(KafkaError::of_partition)?;
            acquired = Acquired {
                _memory: memory,
                ..take_records(&mut step.window, (offset, found), max_records, is_free)
            };
        }
        self.store(&step).await?;
        let until = self.now() + self.lock_duration();
        step.led.locks.change(expired, until);
        let offsets = acquired.records.iter().flat_map(|own| own.first_offset..=own.last_offset);
        offsets.for_each(|offset| step.led.locks.acquire(offset, &self.holder, until));
        step.led.count_memory(pool);
        Ok(Acquired { may_change: step.window.start < step.bounds.offsets.end, ..acquired })
    }
}

/// Chooses up to `max_records` free records among the batches that were read from `first` on. Finishes the offsets that have
/// nothing to deliver: gaps, markers, and aborted records.
fn take_records(
    window: &mut Window,
    (first, found): (i64, FoundBatches),
    max_records: usize,
    is_free: impl Fn(i64) -> bool,
) -> Acquired {
    let (mut acquired, mut next, mut aborted) = (Acquired::default(), first, found.aborted);
    for (header, batch) in found.pieces.into_iter().flat_map(RecordBatchHeader::split) {
        window.finish(next..header.base_offset);
        next = header.end_offset();
        let has_begun = |(producer, offset): &(i64, i64)| *producer == header.producer_id && *offset < next;
        let is_marker = header.attributes & RecordBatchHeader::CONTROL != 0;
        let is_aborted =
            header.attributes & RecordBatchHeader::TRANSACTIONAL != 0 && aborted.iter().any(has_begun);
        if is_marker {
            aborted.retain(|transaction| !has_begun(transaction));
        }
        if is_marker || is_aborted || header.records == 0 {
            window.finish(header.base_offset..next);
            continue;
        }
        let (before, offsets) =
            (acquired.count, header.base_offset.max(first)..next.min(window.offsets().end));
        let available = offsets
            .filter(|offset| is_free(*offset))
            .filter_map(|offset| Some((offset, window.failures(offset)?)));
        for (offset, failures) in available.take(max_records - before) {
            let delivery_count = i16::from(failures) + 1;
            match acquired.records.last_mut() {
                Some(last) if (last.last_offset + 1, last.delivery_count) == (offset, delivery_count) => {
                    last.last_offset = offset
                }
                _ => acquired.records.push(AcquiredRecords {
                    first_offset: offset,
                    last_offset: offset,
                    delivery_count,
                }),
            }
            acquired.count += 1;
        }
        acquired.batches.extend((acquired.count > before).then_some(batch));
        if acquired.count == max_records || next >= window.offsets().end {
            break;
        }
    }
    acquired
}

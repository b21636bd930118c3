//! Acquires and acknowledges the records of a partition for a member of a share group, on the partition's leader.
//!
//! Each step reads the stored window, and replaces it only if nobody else has changed it. So a former leader cannot undo an
//! acknowledgement. Locks are not stored: after a change of the leader, the acquired records are delivered again.

use std::{collections::BTreeSet, sync::Weak, time::Duration};

use api::{Action, BatchSelection, PartitionBounds, Permission, Permit};
use core_types::{GroupId, MemoryReservation, is_injected};
use tokio::sync::{Notify, OwnedMutexGuard};

use super::{call::Call, counted_read::CountedBatches, list_offsets::Searched};
use crate::{
    dynamic_configs::{
        DELIVERY_LIMIT, DynamicConfig, EARLIEST, ISOLATION_LEVEL, LATEST, LOCK_DURATION, OFFSET_RESET,
    },
    errors::{ErrorCode, KafkaError},
    groups::{PartitionKey, StoredWindow, WINDOW_RECORDS, Window},
    messages::AcknowledgementBatch,
    settings::InjectedKafkaBug,
    shares::{Holder, LOCK_BYTES, PartitionLocks, Room, Selection},
};

/// Maximum size of one read. The number of records usually limits a response, so a larger read would mostly be in vain.
const READ_BYTES: usize = 1 << 20;
/// Time after which a request looks again for records that others have released.
const RETRY_AFTER: Duration = Duration::from_millis(100);
/// The leader epoch of a request that names none.
const ANY_EPOCH: i32 = -1;

/// A member of a share group in one request.
pub(super) struct Member<'a> {
    pub(super) call: &'a Call,
    group_id: &'a str,
    holder: Holder,
    /// The error for all partitions, if this node cannot serve the group.
    refusal: Option<ErrorCode>,
}

/// The result of an attempt to acquire records in one partition.
#[derive(Default)]
pub(super) struct Acquired {
    pub(super) selection: Selection,
    /// Time after which another attempt may find records, although the partition gets no batch.
    pub(super) retry_after: Duration,
    _memory: Option<MemoryReservation>,
}

/// One step in a partition. No other step of the group runs there meanwhile.
struct Step {
    led: OwnedMutexGuard<PartitionLocks>,
    key: PartitionKey,
    partition: (Permit, GroupId),
    end_offset: i64,
    stored: Option<StoredWindow>,
    window: Window,
}

impl<'a> Member<'a> {
    /// Waits until this node knows all confirmed acknowledgements, also those that another leader has taken.
    pub(super) async fn new(call: &'a Call, group_id: &'a str, holder: Holder) -> Member<'a> {
        let coordinator = &call.service.coordinator;
        let refusal = match coordinator.barrier().await {
            Ok(()) => (!coordinator.is_share_group(group_id)).then_some(ErrorCode::GroupIdNotFound),
            Err(_) => Some(ErrorCode::NotLeaderOrFollower),
        };
        Member { call, group_id, holder, refusal }
    }

    fn config(&self, config: &DynamicConfig) -> i64 {
        self.call.service.group_config(self.group_id, config)
    }

    pub(super) fn lock_duration(&self) -> Duration {
        Duration::from_millis(self.config(&LOCK_DURATION) as u64)
    }

    fn now(&self) -> Duration {
        self.call.service.clock.time_since_boot()
    }

    async fn begin(&self, key @ (topic_id, index): PartitionKey) -> Result<Step, KafkaError> {
        let (call, service) = (self.call, &self.call.service);
        let topic = if topic_id == 0 {
            Err(ErrorCode::UnknownTopicId.into())
        } else {
            call.topic("", topic_id, Some(Permission::Read))
        };
        let (partition, searched) =
            (call.partition(&topic, index, Action::Read)?, Searched { call, topic: &topic, index });
        self.refusal.map_or(Ok(()), Err)?;
        let locks = service.shares.get(self.group_id, key, call.budget.pool());
        let mut led = locks.ok_or(ErrorCode::KafkaStorageError)?.lock_owned().await;
        let (stored, mut bounds) =
            (service.coordinator.window(self.group_id, key), searched.bounds(ANY_EPOCH)?);
        if stored.as_ref().is_none_or(|stored| stored.window.start > bounds.offsets.end) {
            // A former leader must not choose a start.
            bounds = searched.bounds_after(searched.barrier(), ANY_EPOCH).await?;
        }
        led.remove_outdated(Some(bounds.leader_epoch), stored.as_ref());
        let mut window = match &stored {
            Some(stored) if stored.window.start <= bounds.offsets.end => stored.window.clone(),
            // The group would skip the next records. An operator or an unclean election can cause this.
            Some(_) => Window { start: bounds.offsets.end, states: Vec::new() },
            None => Window { start: self.first_start(searched, &bounds).await?, states: Vec::new() },
        };
        window.finish(0..bounds.offsets.start);
        Ok(Step { led, key, partition, end_offset: bounds.offsets.end, stored, window })
    }

    /// Returns the offset at which the group begins to read a partition.
    async fn first_start(&self, searched: Searched<'_>, bounds: &PartitionBounds) -> Result<i64, KafkaError> {
        Ok(match self.config(&OFFSET_RESET) {
            LATEST => bounds.offsets.end,
            EARLIEST => bounds.offsets.start,
            age_ms => {
                let time_ms = self.call.service.clock.wall_millis().saturating_sub(age_ms as u64);
                let found = searched.find(bounds.offsets.clone(), time_ms as i64).await?;
                found.map_or(bounds.offsets.end, |(offset, _)| offset)
            }
        })
    }

    /// Stores the window if it has changed.
    async fn store(&self, step: &Step) -> Result<(), KafkaError> {
        if step.stored.as_ref().is_some_and(|stored| !stored.is_reset && stored.window == step.window) {
            return Ok(());
        }
        let (coordinator, user) = (&self.call.service.coordinator, self.call.user());
        let version = step.stored.as_ref().map(|stored| stored.version);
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
        let (mut step, limit) = (self.begin(key).await?, self.config(&DELIVERY_LIMIT) as u8);
        let changes =
            step.led.locks.acknowledge(&mut step.window, batches, (&self.holder, limit, self.now()))?;
        if !is_injected!(self.call.service.settings.injected_bug, InjectedKafkaBug::SkipAcknowledgement) {
            self.store(&step).await?;
        }
        step.led.locks.change(changes, self.now() + self.lock_duration());
        step.led.count_memory();
        Ok(())
    }

    /// Acquires the first available records that fit into `room`. `waiter` is notified of the next batch.
    pub(super) async fn acquire(
        &self,
        key: PartitionKey,
        room: &mut Room,
        waiter: Weak<Notify>,
    ) -> Result<Acquired, KafkaError> {
        let (mut step, limit) = (self.begin(key).await?, self.config(&DELIVERY_LIMIT) as u8);
        let (logs, pool, start) =
            (&*self.call.service.store.logs, self.call.budget.pool(), step.window.start);
        logs.notify_on_append(step.partition.1, waiter);
        let expired = step.led.locks.expire(&mut step.window, limit, self.now());
        let freed = BTreeSet::from_iter(expired.iter().map(|(offset, _)| *offset));
        let is_free = |offset: i64| freed.contains(&offset) || !step.led.locks.contains(offset);
        let mut acquired = Acquired::default();
        let first =
            step.window.offsets().find(|offset| step.window.failures(*offset).is_some() && is_free(*offset));
        if let Some(offset) = first.filter(|_| pool.has_room(LOCK_BYTES * WINDOW_RECORDS)) {
            let (max_bytes, is_stable) = (room.bytes.min(READ_BYTES), self.config(&ISOLATION_LEVEL) != 0);
            let wanted = BatchSelection::From { offset, max_bytes, is_stable };
            let read = CountedBatches::read(logs, step.partition, wanted, pool.clone());
            let CountedBatches { found, memory, .. } = read.await.map_err(KafkaError::of_partition)?;
            let selection = Selection::new((&mut step.window, limit), (offset, found), room, is_free);
            acquired = Acquired { selection, _memory: memory, ..acquired };
        }
        self.store(&step).await?;
        let until = self.now() + self.lock_duration();
        step.led.locks.change(expired, until);
        let offsets = acquired.selection.records.iter().flat_map(|own| own.first_offset..=own.last_offset);
        offsets.for_each(|offset| step.led.locks.acquire(offset, &self.holder, until));
        step.led.count_memory();
        acquired.retry_after = match step.window.start {
            reached if reached >= step.end_offset => Duration::MAX,
            reached if reached > start => Duration::ZERO,
            _ => RETRY_AFTER,
        };
        Ok(acquired)
    }
}

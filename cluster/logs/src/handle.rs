//! Implements [`api::Logs`]: reads on the calling thread if possible, and passes changes to the event loop.

use std::sync::{Arc, Weak, atomic::Ordering};

use api::{
    Action, AppendOutcome, BatchSelection, CompactionPolicy, Completion, Delivery, FoundBatches, Logs,
    NewBatch, NewPartitions, PartitionBounds, PartitionLeader, Permit, ProducerState, ReplicaSet, Resource,
    Retention, TopicChange, Topics, TransactionStep, on_completion,
};
use bytes::Bytes;
use catalog::CatalogCommand;
use core_types::{DecodeError, Error, GroupId, ReadTier, is_injected};
use multi_raft::settings::InjectedBug;
use runtime::{DiskError, request_memory::unmeasured};
use tokio::sync::Notify;

use crate::{
    context::{Event, LedPartition, LogsContext, PendingEntry, not_leader},
    entry,
    partition_log::SharedLog,
    reader::ReadPlan,
    run::MAX_RUN_BYTES,
};

/// Maximum size of the runs that the calling thread reads from the page cache. A usual fetch of 1 MiB touches two runs.
const MAX_SHORT_READ_BYTES: usize = 2 * MAX_RUN_BYTES;

/// Takes the requests of protocols for topics and partitions.
pub struct LogsHandle {
    context: Arc<LogsContext>,
}

impl LogsHandle {
    pub fn new(context: Arc<LogsContext>) -> LogsHandle {
        LogsHandle { context }
    }

    fn open(&self, permit: Permit, action: Action, partition: GroupId) -> Result<LedPartition, Error> {
        permit.check(action, Resource::StateMachine(partition))?;
        self.context.led(partition)
    }

    fn check_batch(&self, batch: &[u8]) -> Result<(), Error> {
        let limit = self.max_batch_bytes();
        if batch.len() > limit {
            return Err(Error::invalid(format!("a batch may have at most {limit} bytes")));
        }
        entry::header_of(batch).map(drop).map_err(|_| Error::invalid("the bytes are not exactly one batch"))
    }

    fn read_log(
        &self,
        log: SharedLog,
        partition: GroupId,
        selection: BatchSelection,
        completion: Completion<FoundBatches>,
    ) {
        let plan = ReadPlan::new(&log, selection);
        // The protocol counts the memory of the batches when it receives them, so this read must not count it too.
        if plan.file_bytes() <= MAX_SHORT_READ_BYTES
            && let Ok(found) = unmeasured(|| plan.execute(&self.context, partition, ReadTier::Memory))
        {
            return completion.complete(Ok(found));
        }
        let context = self.context.clone();
        self.context.read_pool.submit(Box::new(move |ready| {
            let read = || ReadPlan::new(&log, selection).execute(&context, partition, ReadTier::Disk);
            completion.complete(ready.and_then(|()| match read() {
                // A run has just moved to another file.
                Err(DiskError::NotFound { .. }) => Ok(read()?),
                found => Ok(found?),
            }));
        }));
    }

    /// Passes an entry to the leader, on any node. `encode` gets the wall time in milliseconds, and the leader's epoch.
    fn forward(
        &self,
        permit: Permit,
        group: GroupId,
        encode: impl FnOnce(u64, i32) -> Result<Bytes, Error>,
        completion: Completion<Bytes>,
    ) {
        let prepared = permit.check(Action::Write, Resource::StateMachine(group)).and_then(|()| {
            let cluster = self.context.published.cluster();
            let leader = self.context.leader(group).filter(|leader| cluster.is_live(leader.node));
            let leader = leader.ok_or_else(|| Error::busy("the partition has no leader"))?;
            Ok((encode(self.context.env.clock.wall_millis(), leader.epoch)?, leader))
        });
        match prepared {
            Ok((entry, PartitionLeader { node, epoch, .. })) => {
                self.context.post(Event::Forward(node, PendingEntry { group, epoch, entry, completion }));
            }
            Err(cause) => completion.complete(Err(cause)),
        }
    }
}

/// Returns a completion that decodes the result of an entry for `completion`.
fn decoding<T: Send>(
    completion: Completion<T>,
    decode: fn(&[u8]) -> Result<T, DecodeError>,
) -> Completion<Bytes> {
    on_completion(move |result: Result<Bytes, Error>| {
        completion.complete(result.and_then(|result| Ok(decode(&result)?)));
    })
}

impl Logs for LogsHandle {
    fn topics(&self) -> Arc<Topics> {
        self.context.published.topics()
    }

    fn leader(&self, partition: GroupId) -> Option<PartitionLeader> {
        self.context.leader(partition)
    }

    fn place(
        &self,
        existing: &[ReplicaSet],
        count: usize,
        replication_factor: Option<usize>,
    ) -> Result<NewPartitions, Error> {
        self.context.published.current()?.place_partitions(existing, count, replication_factor)
    }

    fn change_topics(&self, permit: Permit, change: TopicChange, completion: Completion<()>) {
        if let Err(cause) = permit.check(Action::Alter, Resource::Cluster) {
            return completion.complete(Err(cause));
        }
        let context = self.context.clone();
        let applied = on_completion(move |result: Result<u64, Error>| match result {
            Ok(_) => context.post(Event::AwaitPartitions(completion)),
            Err(cause) => completion.complete(Err(cause)),
        });
        self.context.catalog.propose_command(&CatalogCommand::ChangeTopics(change), applied);
    }

    fn append(
        &self,
        permit: Permit,
        group: GroupId,
        batch: NewBatch<'_>,
        completion: Completion<AppendOutcome>,
    ) {
        let led = self.open(permit, Action::Write, group);
        let epoch = match led.and_then(|led| self.check_batch(batch.bytes).map(|()| led.epoch)) {
            Ok(epoch) => epoch,
            Err(cause) => return completion.complete(Err(cause)),
        };
        let entry = entry::encode_append(self.context.env.clock.wall_millis(), epoch, batch);
        let completion = decoding(completion, entry::decode_outcome);
        self.context.post(Event::Append(PendingEntry { group, epoch, entry, completion }));
    }

    fn max_batch_bytes(&self) -> usize {
        self.context.settings.max_batch_bytes()
    }

    fn deliver(&self, permit: Permit, group: GroupId, delivery: Delivery, completion: Completion<u128>) {
        let encode = |time_ms, epoch| {
            self.check_batch(&delivery.batch).map(|()| entry::encode_delivery(time_ms, epoch, &delivery))
        };
        self.forward(permit, group, encode, decoding(completion, entry::decode_position));
    }

    fn step_transaction(
        &self,
        permit: Permit,
        group: GroupId,
        step: TransactionStep,
        completion: Completion<()>,
    ) {
        let encode = |time_ms, epoch| {
            step.end.as_ref().map(|end| entry::header_of(&end.marker)).transpose()?;
            Ok(entry::encode_transaction(time_ms, epoch, &step))
        };
        self.forward(permit, group, encode, decoding(completion, |_| Ok(())));
    }

    fn barrier(&self, permit: Permit, partition: GroupId, completion: Completion<()>) {
        match self.open(permit, Action::Read, partition) {
            Ok(led) if !led.replica.is_sole_leader.load(Ordering::Acquire) => {
                self.context.post(Event::Barrier(partition, completion));
            }
            opened => completion.complete(opened.map(drop)),
        }
    }

    fn bounds(&self, permit: Permit, partition: GroupId) -> Result<PartitionBounds, Error> {
        let LedPartition { log, epoch, .. } = self.open(permit, Action::Read, partition)?;
        let state = &log.lock().state;
        Ok(PartitionBounds {
            offsets: state.offsets.clone(),
            stable_end: state.stable_end(),
            leader_epoch: epoch,
        })
    }

    fn read(
        &self,
        permit: Permit,
        partition: GroupId,
        selection: BatchSelection,
        completion: Completion<FoundBatches>,
    ) {
        match self.open(permit, Action::Read, partition) {
            Ok(led) => self.read_log(led.log, partition, selection, completion),
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    fn read_replica(
        &self,
        permit: Permit,
        partition: GroupId,
        selection: BatchSelection,
        completion: Completion<FoundBatches>,
    ) {
        let log = self.context.replica(partition).filter(|log| log.lock().is_complete());
        match permit.check(Action::Read, Resource::StateMachine(partition)).and(log.ok_or_else(not_leader)) {
            Ok(log) => self.read_log(log, partition, selection, completion),
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    fn replica_bytes(&self, partition: GroupId) -> Option<u64> {
        Some(self.context.replica(partition)?.lock().bytes())
    }

    fn producers(&self, permit: Permit, partition: GroupId) -> Result<Vec<ProducerState>, Error> {
        let log = self.open(permit, Action::Read, partition)?.log;
        let state = &log.lock().state;
        Ok(state.producers.describe().map(|producer| state.transactions.complete(producer)).collect())
    }

    fn notify_on_append(&self, partition: GroupId, waiter: Weak<Notify>) {
        if let Some(log) = self.context.replica(partition) {
            log.lock().add_waiter(waiter);
        }
    }

    fn trim(&self, permit: Permit, group: GroupId, retention: Retention, completion: Completion<i64>) {
        let clock = &self.context.env.clock;
        let follows_jumps =
            is_injected!(self.context.settings.injected_bug, InjectedBug::RetentionByNodeTime);
        let now = if follows_jumps {
            runtime::Clock::simulated(clock.wall_micros()).expiry()
        } else {
            clock.expiry()
        };
        let (start, offset, epoch) = match self.open(permit, Action::Write, group) {
            Ok(LedPartition { log, epoch, .. }) => {
                let log = log.lock();
                (log.state.offsets.start, log.first_retained(retention, now), epoch)
            }
            Err(cause) => return completion.complete(Err(cause)),
        };
        if offset <= start {
            return completion.complete(Ok(start));
        }
        let entry = entry::encode_trim(offset);
        let completion = decoding(completion, entry::decode_offset);
        self.context.post(Event::Trim(PendingEntry { group, epoch, entry, completion }));
    }

    fn compact(&self, permit: Permit, group: GroupId, policy: CompactionPolicy, completion: Completion<i64>) {
        match self.open(permit, Action::Write, group) {
            Ok(_) => {
                self.context.post(Event::Compact(group, policy, decoding(completion, entry::decode_offset)))
            }
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    fn free_space(&self) {
        self.context.post(Event::FreeSpace);
    }
}

//! Keeps topics and batches in memory, so that fuzzed requests can succeed. It ignores the sequence numbers of producers.

use std::{
    collections::BTreeMap,
    sync::{Arc, Weak},
};

use api::{
    AppendOutcome, BatchSelection, CompactionPolicy, Completion, FoundBatches, Logs, NewBatch, NewPartitions,
    PartitionBounds, PartitionLeader, Permit, ReplicaSet, Retention, Topic, TopicChange, Topics,
    TransactionStep,
};
use bytes::Bytes;
use core_types::{Error, GroupId, NodeId};
use record_batch::RecordBatchHeader;
use runtime::sync::Mutex;
use tokio::sync::Notify;

/// Maximum number of partitions that one request may create.
const MAX_PARTITIONS: usize = 64;

/// The logs of a single node, which leads all partitions.
pub(super) struct MemoryLogs {
    node: NodeId,
    state: Mutex<State>,
}

#[derive(Default)]
struct State {
    topics: Arc<Topics>,
    created_partitions: u64,
    batches: BTreeMap<GroupId, Vec<(RecordBatchHeader, Bytes)>>,
}

impl State {
    fn create_partitions(&mut self, new: NewPartitions) -> Vec<ReplicaSet> {
        let create = |replicas| {
            self.created_partitions += 1;
            let group = GroupId(ReplicaSet::GROUPS.0 + self.created_partitions);
            ReplicaSet { group, replicas, moves: Default::default() }
        };
        new.replicas.into_iter().map(create).collect()
    }

    fn change(&mut self, change: TopicChange) -> Result<(), Error> {
        let find =
            |id| self.topics.with_id(id).map(|topic| Topic::clone(topic)).ok_or(Error::not_found("no topic"));
        let topic = match change {
            TopicChange::Create { name, .. } if self.topics.named(&name).is_some() => {
                return Err(Error::already_exists("the topic exists"));
            }
            TopicChange::Create { name, id, settings, replication_factor, partitions } => {
                let (is_assigned, partitions) = (partitions.is_assigned, self.create_partitions(partitions));
                Topic { name, id, settings, replication_factor, is_assigned, partitions }
            }
            TopicChange::AddPartitions { id, partitions, .. } => {
                let mut topic = find(id)?;
                topic.partitions.extend(self.create_partitions(partitions));
                topic
            }
            TopicChange::Configure { id, settings } => {
                let mut topic = find(id)?;
                topic.settings.retain(|name, _| !settings.contains_key(name));
                topic.settings.extend(settings.into_iter().filter_map(|(name, value)| Some((name, value?))));
                topic
            }
            // A single node has nowhere to move a partition.
            TopicChange::Reassign { id, .. } => find(id)?,
            TopicChange::Delete { id } => {
                Arc::make_mut(&mut self.topics).remove(id);
                return Ok(());
            }
        };
        Arc::make_mut(&mut self.topics).insert(topic);
        Ok(())
    }

    fn end_of(&self, partition: GroupId) -> i64 {
        self.batches
            .get(&partition)
            .and_then(|batches| batches.last())
            .map_or(0, |(header, _)| header.end_offset())
    }
}

impl MemoryLogs {
    /// Creates logs with one topic of one partition.
    pub(super) fn with_topic(node: NodeId, name: &str) -> MemoryLogs {
        let partitions = NewPartitions { replicas: vec![vec![node]], is_assigned: false };
        let (mut state, name, settings) = (State::default(), name.to_owned(), BTreeMap::new());
        let change = TopicChange::Create { name, id: 1, settings, replication_factor: None, partitions };
        state.change(change).expect("there is no other topic");
        MemoryLogs { node, state: Mutex::new(state) }
    }
}

impl Logs for MemoryLogs {
    fn topics(&self) -> Arc<Topics> {
        self.state.lock().topics.clone()
    }

    fn leader(&self, _: GroupId) -> Option<PartitionLeader> {
        Some(PartitionLeader { node: self.node, epoch: 0, in_sync: vec![self.node] })
    }

    fn place(&self, _: &[ReplicaSet], count: usize, _: Option<usize>) -> Result<NewPartitions, Error> {
        if count > MAX_PARTITIONS {
            return Err(Error::invalid("too many partitions"));
        }
        Ok(NewPartitions { replicas: vec![vec![self.node]; count], is_assigned: false })
    }

    fn change_topics(&self, _: Permit, change: TopicChange, completion: Completion<()>) {
        let result = self.state.lock().change(change);
        completion.complete(result);
    }

    fn append(
        &self,
        _: Permit,
        partition: GroupId,
        batch: NewBatch<'_>,
        completion: Completion<AppendOutcome>,
    ) {
        let mut state = self.state.lock();
        let offset = state.end_of(partition);
        let bytes = Bytes::from([&offset.to_be_bytes(), &batch.bytes[size_of::<i64>()..]].concat());
        state.batches.entry(partition).or_default().extend(RecordBatchHeader::split(bytes));
        drop(state);
        completion.complete(Ok(AppendOutcome::Stored(offset)));
    }

    fn max_batch_bytes(&self) -> usize {
        usize::MAX
    }

    fn deliver(&self, _: Permit, _: GroupId, _: api::Delivery, completion: Completion<u128>) {
        completion.complete(Err(Error::unsupported("no request of Kafka uses the outbox")));
    }

    fn step_transaction(&self, _: Permit, _: GroupId, _: TransactionStep, completion: Completion<()>) {
        completion.complete(Ok(()));
    }

    fn barrier(&self, _: Permit, _: GroupId, completion: Completion<()>) {
        completion.complete(Ok(()));
    }

    fn bounds(&self, _: Permit, partition: GroupId) -> Result<PartitionBounds, Error> {
        let end = self.state.lock().end_of(partition);
        Ok(PartitionBounds { offsets: 0..end, stable_end: end, leader_epoch: 0 })
    }

    fn read(
        &self,
        _: Permit,
        partition: GroupId,
        selection: BatchSelection,
        completion: Completion<FoundBatches>,
    ) {
        let state = self.state.lock();
        let (end, mut batches) =
            (state.end_of(partition), state.batches.get(&partition).into_iter().flatten());
        let found = match selection {
            BatchSelection::From { offset, .. } => {
                batches.find(|(header, _)| (0..header.end_offset()).contains(&offset))
            }
            BatchSelection::AtTime { timestamp, offset } => {
                batches.find(|(header, _)| header.max_timestamp >= timestamp && header.end_offset() > offset)
            }
            BatchSelection::Latest => batches.rev().max_by_key(|(header, _)| header.max_timestamp),
        };
        let has_more = found.is_some_and(|(header, _)| header.end_offset() < end);
        let pieces = found.map(|(_, bytes)| bytes.clone()).into_iter().collect();
        drop(state);
        completion.complete(Ok(FoundBatches {
            offsets: 0..end,
            stable_end: end,
            aborted: Vec::new(),
            pieces,
            has_more,
        }));
    }

    fn read_replica(
        &self,
        permit: Permit,
        partition: GroupId,
        selection: BatchSelection,
        completion: Completion<FoundBatches>,
    ) {
        self.read(permit, partition, selection, completion);
    }

    fn replica_bytes(&self, partition: GroupId) -> Option<u64> {
        Some(self.state.lock().batches.get(&partition)?.iter().map(|(_, bytes)| bytes.len() as u64).sum())
    }

    fn producers(&self, _: Permit, _: GroupId) -> Result<Vec<api::ProducerState>, Error> {
        Ok(Vec::new())
    }

    fn notify_on_append(&self, _: GroupId, _: Weak<Notify>) {}

    fn trim(&self, _: Permit, _: GroupId, _: Retention, completion: Completion<i64>) {
        completion.complete(Ok(0));
    }

    fn compact(&self, _: Permit, _: GroupId, _: CompactionPolicy, completion: Completion<i64>) {
        completion.complete(Ok(0));
    }

    fn free_space(&self) {}
}

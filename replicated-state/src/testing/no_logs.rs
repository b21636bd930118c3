//! Implements [`NoLogs`], for protocols that do not use topics.

use std::sync::{Arc, Weak};

use api::{
    AppendOutcome, BatchSelection, CompactionPolicy, Completion, FoundBatches, Logs, NewBatch, NewPartitions,
    PartitionBounds, PartitionLeader, Permit, ReplicaSet, Retention, TopicChange, Topics,
};
use core_types::{Error, GroupId};
use tokio::sync::Notify;

/// A replacement for the logs, which rejects all requests.
pub struct NoLogs;

fn rejection<T>() -> Result<T, Error> {
    Err(Error::unsupported("there are no topics"))
}

impl Logs for NoLogs {
    fn topics(&self) -> Arc<Topics> {
        Arc::default()
    }

    fn leader(&self, _: GroupId) -> Option<PartitionLeader> {
        None
    }

    fn place(&self, _: &[ReplicaSet], _: usize, _: Option<usize>) -> Result<NewPartitions, Error> {
        rejection()
    }

    fn change_topics(&self, _: Permit, _: TopicChange, completion: Completion<()>) {
        completion.complete(rejection());
    }

    fn append(&self, _: Permit, _: GroupId, _: NewBatch<'_>, completion: Completion<AppendOutcome>) {
        completion.complete(rejection());
    }

    fn max_batch_bytes(&self) -> usize {
        0
    }

    fn deliver(&self, _: Permit, _: GroupId, _: api::Delivery, completion: Completion<u128>) {
        completion.complete(rejection());
    }

    fn step_transaction(&self, _: Permit, _: GroupId, _: api::TransactionStep, completion: Completion<()>) {
        completion.complete(rejection());
    }

    fn barrier(&self, _: Permit, _: GroupId, completion: Completion<()>) {
        completion.complete(rejection());
    }

    fn bounds(&self, _: Permit, _: GroupId) -> Result<PartitionBounds, Error> {
        rejection()
    }

    fn read(&self, _: Permit, _: GroupId, _: BatchSelection, completion: Completion<FoundBatches>) {
        completion.complete(rejection());
    }

    fn read_replica(&self, _: Permit, _: GroupId, _: BatchSelection, completion: Completion<FoundBatches>) {
        completion.complete(rejection());
    }

    fn replica_bytes(&self, _: GroupId) -> Option<u64> {
        None
    }

    fn producers(&self, _: Permit, _: GroupId) -> Result<Vec<api::ProducerState>, Error> {
        rejection()
    }

    fn notify_on_append(&self, _: GroupId, _: Weak<Notify>) {}

    fn trim(&self, _: Permit, _: GroupId, _: Retention, completion: Completion<i64>) {
        completion.complete(rejection());
    }

    fn compact(&self, _: Permit, _: GroupId, _: CompactionPolicy, completion: Completion<i64>) {
        completion.complete(rejection());
    }

    fn free_space(&self) {}
}

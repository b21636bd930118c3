//! Adds the partitions of a Produce request to its transaction, as version 2 of transactions demands.
//!
//! The leader of the partitions does what AddPartitionsToTxn does for older producers, before it appends the batches.

use std::{collections::BTreeSet, time::Duration};

use api::{Action, Permission};
use record_batch::RecordBatchHeader;

use super::{
    call::Call, offsets::partition_key, produce_check::CheckedRequest, transactions::add_partitions,
};
use crate::{
    errors::{ErrorCode, KafkaError},
    groups::{PartitionKey, Producer},
    target::Target,
};

/// First version of Produce that adds its partitions.
const ADDING_VERSION: i16 = 12;
/// Time after which the producer is told to send its batches again.
const ADD_LIMIT: Duration = Duration::from_secs(5);

/// The partitions that must be added before the batches of a request are appended.
pub(super) struct Addition {
    transactional_id: String,
    producer: Producer,
    partitions: BTreeSet<PartitionKey>,
}

/// Returns the producer and the header of a batch that belongs to a transaction of version 2.
fn parse(call: &Call, batch: &[u8]) -> Option<(Producer, RecordBatchHeader)> {
    let header = RecordBatchHeader::parse(batch)?;
    (call.version >= ADDING_VERSION && header.attributes & RecordBatchHeader::TRANSACTIONAL != 0)
        .then_some((Producer { id: header.producer_id, epoch: header.producer_epoch }, header))
}

impl Addition {
    /// Checks the permission for the transactional id of a request, and finds the partitions to add, if there are any.
    /// Leaves out rejected batches and partitions that the client cannot write here, because they get their own errors.
    pub(super) fn find(call: &Call, checked: &CheckedRequest) -> Result<Option<Addition>, KafkaError> {
        let CheckedRequest { request, topics, batches } = checked;
        let Some(id) = &request.transactional_id else { return Ok(None) };
        call.check(Permission::Write, Target::Transaction(id))?;
        let (mut sender, mut partitions) = (None, BTreeSet::new());
        let mut batches = batches.iter();
        for (data, topic) in request.topic_data.iter().zip(topics).filter(|_| call.version >= ADDING_VERSION)
        {
            for (partition, checked) in data.partition_data.iter().zip(&mut batches) {
                let batch = partition.records.as_deref().unwrap_or_default();
                let Some((producer, _)) = parse(call, batch) else { continue };
                if *sender.get_or_insert(producer) != producer {
                    let why = "all batches of a transaction must have the same producer id and epoch";
                    return Err(KafkaError::new(ErrorCode::InvalidRecord, why));
                }
                if let Ok(key) = partition_key(topic, partition.index)
                    && !call.added_partitions.contains(producer, key)
                    && let Ok((permit, group)) = call.partition(topic, partition.index, Action::Read)
                    && call.service.store.logs.bounds(permit, group).is_ok()
                    && checked.is_ok()
                {
                    partitions.insert(key);
                }
            }
        }
        let sender = sender.filter(|_| !partitions.is_empty());
        Ok(sender.map(|producer| Addition { transactional_id: id.clone(), producer, partitions }))
    }

    /// Adds the partitions. The error is one that producers expect in a response to Produce.
    pub(super) async fn execute(self, call: &Call) -> Result<(), KafkaError> {
        let added = add_partitions(call, &self.transactional_id, self.producer, self.partitions.clone());
        match runtime::time::timeout(ADD_LIMIT, added).await {
            Some(Ok(())) => {
                call.added_partitions.extend(self.producer, self.partitions);
                Ok(())
            }
            Some(Err(ErrorCode::ProducerFenced)) => Err(ErrorCode::InvalidProducerEpoch.into()),
            None | Some(Err(ErrorCode::ConcurrentTransactions | ErrorCode::CoordinatorNotAvailable)) => {
                let why = "the partition could not be added to the transaction yet: send the batch again";
                Err(KafkaError::new(ErrorCode::NotEnoughReplicas, why))
            }
            Some(Err(code)) => Err(code.into()),
        }
    }
}

/// Returns whether a batch must follow another one, because a transaction of version 2 begins with sequence number 0.
/// Fails if the partition was not added, because this node did not lead it yet when the request began.
pub(super) fn check_batch(call: &Call, partition: PartitionKey, batch: &[u8]) -> Result<bool, KafkaError> {
    let Some((producer, header)) = parse(call, batch) else { return Ok(false) };
    if !call.added_partitions.contains(producer, partition) {
        return Err(ErrorCode::NotLeaderOrFollower.into());
    }
    Ok(header.base_sequence != 0)
}

//! Lets transactions add records to the outbox, and reads them from their partitions at the end of a run.

use api::Store;
use kv::KvTransaction;
use outbox::{NewRecord, RecordError, TopicWriter};
use record_batch::{RecordBatchHeader, records};

use super::{
    checker::{DeliveredRecord, TransactionNumber},
    statement::Failure,
};
use crate::{
    plan::Workload,
    run::Simulation,
    simulated_node::SimulatedNode,
    topics::{PARTITIONS, TOPIC},
};

/// Size of the records that may wait for a partition, in bytes. A partition that is down for some seconds reaches it.
const MAX_QUEUE_BYTES: usize = 8 << 10;

/// Adds the record `sequence` of the transaction `writer`. Returns `false` if the topic is unknown here, or the outbox is full.
pub(super) fn add_record(
    store: &Store,
    transaction: &mut KvTransaction,
    partition: usize,
    DeliveredRecord { writer, sequence }: DeliveredRecord,
) -> Result<bool, Failure> {
    let Some(topic) = store.logs.topics().with_id(TOPIC).cloned() else { return Ok(false) };
    let (key, value) = (writer.to_le_bytes(), sequence.to_le_bytes());
    let record = NewRecord {
        key: Some(&key),
        value: Some(&value),
        partition: Some(partition as i64),
        ..Default::default()
    };
    match TopicWriter::new(&*store.logs, topic, MAX_QUEUE_BYTES, 0).add(transaction, record) {
        Ok(_) => Ok(true),
        Err(RecordError::OutboxFull(_)) => Ok(false),
        Err(error) => Err(Failure::Violation(format!("a record is refused: {error}"))),
    }
}

impl<N: SimulatedNode> Simulation<N> {
    /// Returns the records of each partition, or the reason why they cannot be read yet.
    pub(super) fn delivered_records(&self) -> Result<Vec<Vec<DeliveredRecord>>, String> {
        let partitions = if self.plan.workload == Workload::Outbox { PARTITIONS } else { 0 };
        let read =
            |index| self.read_at_leader(index).ok_or_else(|| format!("partition {index} cannot be read"));
        (0..partitions).map(read).collect()
    }

    /// Returns the records of a partition, if all nodes agree on its leader.
    fn read_at_leader(&self, index: usize) -> Option<Vec<DeliveredRecord>> {
        let group = self.topic_on(0)?.1.partitions[index].group;
        let leader_on = |host| Some(self.topic_on(host)?.0.store().logs.leader(group)?.node);
        let leader =
            leader_on(0).filter(|first| (1..self.hosts.len()).all(|host| leader_on(host) == Some(*first)))?;
        let (node, _) = self.topic_on(self.hosts.iter().position(|host| host.id == leader.0)?)?;
        let number = |field: Option<&[u8]>| {
            TransactionNumber::from_le_bytes(field.and_then(|bytes| bytes.try_into().ok()).expect("a number"))
        };
        let mut delivered = Vec::new();
        for (header, batch) in
            node.stored_batches(group).ok()?.pieces.into_iter().flat_map(RecordBatchHeader::split)
        {
            records::visit(&header, &batch[RecordBatchHeader::BYTES..], |record| {
                delivered
                    .push(DeliveredRecord { writer: number(record.key), sequence: number(record.value) });
            })
            .expect("the outbox makes valid batches");
        }
        Some(delivered)
    }
}

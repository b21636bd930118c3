//! Remembers the partitions for which the first batch of a connection's producer is not stored yet.
//!
//! A partition lets an unknown producer begin with any sequence number, because it may have forgotten the producer. But
//! the first batch may be rejected during an election, when the second one is already on its way. The second batch must
//! then be rejected too, or the records would be out of order.

use std::{
    collections::BTreeSet,
    hash::{DefaultHasher, Hash, Hasher},
};

use record_batch::RecordBatchHeader;
use runtime::sync::ConnectionMutex;

use crate::messages::{PartitionProduceData, TopicProduceData};

/// Maximum number of partitions that a connection remembers.
const MAX_PARTITIONS: usize = 10_000;

/// The hash of a topic as a request names it, because this node may not know the topic yet.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct TopicHash(u64);

impl TopicHash {
    pub(crate) fn of(topic: &TopicProduceData) -> TopicHash {
        let mut hasher = DefaultHasher::new();
        (&topic.name, topic.topic_id).hash(&mut hasher);
        TopicHash(hasher.finish())
    }
}

/// The partitions whose first batch is in flight.
#[derive(Default)]
pub(crate) struct FirstBatches(ConnectionMutex<BTreeSet<(TopicHash, i32)>>);

impl FirstBatches {
    /// Called for each batch, in the order of the requests. Returns [`api::NewBatch::follows_first`].
    pub(crate) fn on_batch(&self, topic: TopicHash, partition: &PartitionProduceData) -> bool {
        let header = partition.records.as_deref().and_then(RecordBatchHeader::parse);
        let Some(header) = header.filter(|header| header.producer_id >= 0) else { return false };
        let mut pending = self.0.lock();
        if header.base_sequence == 0 && pending.len() < MAX_PARTITIONS {
            pending.insert((topic, partition.index));
        }
        header.base_sequence != 0 && pending.contains(&(topic, partition.index))
    }

    /// Called when a partition has stored a batch, and so knows the producer.
    pub(crate) fn on_stored(&self, topic: TopicHash, index: i32) {
        self.0.lock().remove(&(topic, index));
    }
}

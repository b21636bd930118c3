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
use runtime::sync::Mutex;

use crate::messages::{PartitionProduceData, TopicProduceData, TopicProduceResponse};

/// Maximum number of partitions that a connection remembers.
const MAX_PARTITIONS: usize = 10_000;

/// Hashes of partitions as the requests name them, because this node may not know their topics yet.
#[derive(Default)]
pub(crate) struct FirstBatches(Mutex<BTreeSet<u64>>);

fn hash_of(partition: (&str, u128, i32)) -> u64 {
    let mut hasher = DefaultHasher::new();
    partition.hash(&mut hasher);
    hasher.finish()
}

impl FirstBatches {
    /// Called for each batch, in the order of the requests. Returns [`api::NewBatch::follows_first`].
    pub(crate) fn on_batch(&self, topic: &TopicProduceData, partition: &PartitionProduceData) -> bool {
        let header = partition.records.as_deref().and_then(RecordBatchHeader::parse);
        let Some(header) = header.filter(|header| header.producer_id >= 0) else { return false };
        let hash = hash_of((&topic.name, topic.topic_id, partition.index));
        let mut pending = self.0.lock();
        if header.base_sequence == 0 && pending.len() < MAX_PARTITIONS {
            pending.insert(hash);
        }
        header.base_sequence != 0 && pending.contains(&hash)
    }

    /// Called when a partition has stored a batch, and so knows the producer.
    pub(crate) fn on_stored(&self, topic: &TopicProduceResponse, index: i32) {
        let mut pending = self.0.lock();
        if !pending.is_empty() {
            pending.remove(&hash_of((&topic.name, topic.topic_id, index)));
        }
    }
}

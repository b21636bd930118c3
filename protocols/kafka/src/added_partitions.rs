//! Remembers the partitions that a connection has added to the present transaction of its producer.
//!
//! This only saves requests to the coordinator. Each partition itself rejects the batches of a transaction that has ended.

use std::collections::BTreeSet;

use runtime::sync::ConnectionMutex;

use crate::groups::{PartitionKey, Producer};

/// The producer's epoch identifies the transaction, because each transaction of version 2 has its own.
#[derive(Default)]
pub(crate) struct AddedPartitions(ConnectionMutex<(Producer, BTreeSet<PartitionKey>)>);

impl AddedPartitions {
    pub(crate) fn contains(&self, producer: Producer, partition: PartitionKey) -> bool {
        let (known, partitions) = &*self.0.lock();
        *known == producer && partitions.contains(&partition)
    }

    /// Remembers partitions, and forgets those of any other transaction.
    pub(crate) fn extend(&self, producer: Producer, added: BTreeSet<PartitionKey>) {
        let (known, partitions) = &mut *self.0.lock();
        if std::mem::replace(known, producer) != producer {
            partitions.clear();
        }
        partitions.extend(added);
    }
}

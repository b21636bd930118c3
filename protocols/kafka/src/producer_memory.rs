//! Limits the memory that partitions need for the idempotent and transactional producers of each user.
//!
//! A partition remembers each producer for a day, and does not know its user. So this node counts the pairs of producer
//! and partition that it has served since its start. It refuses new pairs, because a partition that forgot a producer
//! early could store a repeated batch twice.

use std::collections::BTreeMap;

use core_types::{MemoryPool, MemoryReservation, MemoryShares};
use runtime::sync::Mutex;

use crate::{
    errors::{ErrorCode, KafkaError},
    groups::PartitionKey,
};

/// Memory of one producer, in its partition and in this count.
const PRODUCER_BYTES: usize = 256;
/// Number of producers that a partition remembers, and the time for which it does so.
const MAX_PRODUCERS: usize = 5000;
const EXPIRY_MS: u64 = 86_400_000;

struct CountedProducer {
    used_ms: u64,
    memory: MemoryReservation,
}

/// Counts the producers of all partitions in the shares of their users.
pub(crate) struct ProducerMemory {
    shares: MemoryShares,
    partitions: Mutex<BTreeMap<PartitionKey, BTreeMap<i64, CountedProducer>>>,
}

impl ProducerMemory {
    pub(crate) fn new(limit_bytes: usize) -> ProducerMemory {
        ProducerMemory {
            shares: MemoryShares::new(MemoryPool::new(limit_bytes)),
            partitions: Mutex::default(),
        }
    }

    /// Fails if the producer is new to the partition, and the share of its user is used up.
    pub(crate) fn admit(
        &self,
        user: Option<&str>,
        (partition, producer_id): (PartitionKey, i64),
        now_ms: u64,
    ) -> Result<(), KafkaError> {
        let mut partitions = self.partitions.lock();
        let producers = partitions.entry(partition).or_default();
        if let Some(known) = producers.get_mut(&producer_id) {
            known.used_ms = now_ms;
            return Ok(());
        }
        let memory = if producers.len() < MAX_PRODUCERS {
            self.shares.of(user).try_reserve(PRODUCER_BYTES)
        } else {
            producers.pop_first().map(|(_, replaced)| replaced.memory)
        };
        let why = "too many idempotent producers have written in the last day: see kafka.producer_bytes";
        let memory = memory.ok_or_else(|| KafkaError::new(ErrorCode::PolicyViolation, why))?;
        producers.insert(producer_id, CountedProducer { used_ms: now_ms, memory });
        Ok(())
    }

    /// Returns the memory of the producers that were idle for a day, or whose topic no longer `exists`.
    pub(crate) fn remove_expired(&self, exists: impl Fn(u128) -> bool, now: runtime::ExpiryTime) {
        let now_ms = now.millis();
        self.partitions.lock().retain(|(topic, _), producers| {
            producers.retain(|_, producer| now_ms.saturating_sub(producer.used_ms) < EXPIRY_MS);
            !producers.is_empty() && exists(*topic)
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn one_user_leaves_room_for_the_producers_of_others() {
        let memory = ProducerMemory::new(100 * PRODUCER_BYTES);
        let admit = |user, topic, id| memory.admit(Some(user), ((topic, 0), id), 0).is_ok();
        assert_eq!((0..100).filter(|id| admit("ann", 1, *id)).count(), 75);
        assert!(admit("ann", 1, 0) && admit("bob", 2, 0) && !admit("ann", 2, 1));
        memory.remove_expired(|topic| topic != 1, runtime::Clock::simulated(0).expiry());
        assert!(admit("ann", 2, 1));
        memory.remove_expired(|_| true, runtime::Clock::simulated(EXPIRY_MS * 1000).expiry());
        assert!(memory.partitions.lock().is_empty());
    }
}

//! Logs: topics, whose partitions are sequences of record batches that clients read by offset.

use std::{
    collections::BTreeMap,
    ops::Range,
    sync::{Arc, Weak},
};

use bytes::Bytes;
use core_types::{Error, GroupId, NodeId};
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;

use crate::{Completion, Permit};

/// A named list of partitions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Topic {
    /// Name, unique among the present topics.
    pub name: String,
    /// Random id. A topic that is created again has another one.
    pub id: u128,
    /// Settings that the user has given. Only the protocol knows their meaning.
    pub settings: BTreeMap<String, String>,
    /// Partitions, by their numbers.
    pub partitions: Vec<TopicPartition>,
}

/// A partition of a topic.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct TopicPartition {
    /// Raft group of the partition. The id is never used again.
    pub group: GroupId,
    /// Node with the only replica.
    pub node: NodeId,
}

/// All topics of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Topics {
    by_name: BTreeMap<String, Arc<Topic>>,
    by_id: BTreeMap<u128, Arc<Topic>>,
    partitions: usize,
}

impl Topics {
    /// Returns the topic with this name.
    pub fn named(&self, name: &str) -> Option<&Arc<Topic>> {
        self.by_name.get(name)
    }

    /// Returns the topic with this id.
    pub fn with_id(&self, id: u128) -> Option<&Arc<Topic>> {
        self.by_id.get(&id)
    }

    /// Returns all topics, ordered by name.
    pub fn iter(&self) -> impl Iterator<Item = &Arc<Topic>> {
        self.by_name.values()
    }

    /// Returns the number of partitions of all topics together.
    pub fn partitions(&self) -> usize {
        self.partitions
    }

    /// Adds a topic, or replaces the one with the same id.
    pub fn insert(&mut self, topic: Topic) {
        self.remove(topic.id);
        self.partitions += topic.partitions.len();
        let topic = Arc::new(topic);
        self.by_name.insert(topic.name.clone(), topic.clone());
        self.by_id.insert(topic.id, topic);
    }

    /// Removes a topic, if it exists.
    pub fn remove(&mut self, id: u128) {
        if let Some(topic) = self.by_id.remove(&id) {
            self.by_name.remove(&topic.name);
            self.partitions -= topic.partitions.len();
        }
    }
}

/// A change of the topics. It fails with `NotFound` if no topic has its id.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum TopicChange {
    /// Creates a topic. Fails with `AlreadyExists` if the name is in use.
    Create {
        /// See [`Topic::name`].
        name: String,
        /// See [`Topic::id`].
        id: u128,
        /// See [`Topic::settings`].
        settings: BTreeMap<String, String>,
        /// Node of each partition.
        nodes: Vec<NodeId>,
    },
    /// Adds partitions. Fails with `Conflict` unless the topic has `first` partitions.
    AddPartitions {
        /// Id of the topic.
        id: u128,
        /// Number of the first new partition.
        first: usize,
        /// Node of each new partition.
        nodes: Vec<NodeId>,
    },
    /// Changes settings.
    Configure {
        /// Id of the topic.
        id: u128,
        /// New values. `None` removes a setting.
        settings: BTreeMap<String, Option<String>>,
    },
    /// Deletes a topic and all its records.
    Delete {
        /// Id of the topic.
        id: u128,
    },
}

/// Result of appending a batch.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AppendOutcome {
    /// The batch is durable, and its first record has this offset. A repeated batch gets the offset of its first copy.
    Stored(i64),
    /// The batch does not continue the sequence of its producer.
    OutOfSequence,
    /// The producer has already used a higher epoch.
    OldEpoch,
}

/// Chooses the batches that [`Logs::read`] returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BatchSelection {
    /// The batch that contains this offset, and those after it.
    From {
        /// The offset.
        offset: i64,
        /// Limit for the size of the result. The first batch is returned even if it is larger.
        max_bytes: usize,
    },
    /// The first batch with a timestamp of at least `timestamp`, among those with records from `offset` on.
    AtTime {
        /// Milliseconds since 1970.
        timestamp: i64,
        /// The lowest offset that counts.
        offset: i64,
    },
    /// The first batch with the highest timestamp.
    Latest,
}

/// Result of [`Logs::read`].
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct FoundBatches {
    /// Offsets of the partition at the time of the read.
    pub offsets: Range<i64>,
    /// Pieces of one or more whole batches, in order. Empty if the offset is not within `offsets`.
    pub pieces: Vec<Bytes>,
    /// `true` if the partition has further batches.
    pub has_more: bool,
}

/// Says which old records of a partition are removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retention {
    /// All records before this offset.
    FromOffset(i64),
    /// Batches beyond one of these limits. Up to 1 MiB of batches are removed together, when all of them are beyond it.
    Limits {
        /// Time for which a batch is kept after it was appended, in milliseconds.
        age_ms: Option<u64>,
        /// Size of the newest batches that are kept.
        bytes: Option<u64>,
    },
}

/// Gives access to topics and their partitions.
///
/// The permit for a partition is that for its Raft group ([`Authorizer::authorize_state`](crate::Authorizer)). Requests
/// for a partition fail with `Moved` if this node does not lead it, or has not read it from the disk yet.
pub trait Logs: Send + Sync {
    /// Returns the topics, as last applied on this node.
    fn topics(&self) -> Arc<Topics>;

    /// Changes the topics. Completes when the change is durable, and the new partitions of this node are usable. Needs
    /// an `Alter` permit on the cluster.
    fn change_topics(&self, permit: Permit, change: TopicChange, completion: Completion<()>);

    /// Appends one batch, whose length and checksum the caller has checked. Needs a `Write` permit.
    ///
    /// Batches are appended in the order of the calls. They wait if the disk is too slow, so the caller must limit its
    /// calls in flight. Fails with `Busy` if the disk is full; the batch is not stored then.
    fn append(&self, permit: Permit, partition: GroupId, batch: &[u8], completion: Completion<AppendOutcome>);

    /// Returns the offset of the first record, and that of the next one. Needs a `Read` permit.
    fn offsets(&self, permit: Permit, partition: GroupId) -> Result<Range<i64>, Error>;

    /// Reads durable batches. Needs a `Read` permit. Fails with `Corrupt` if they are damaged.
    fn read(
        &self,
        permit: Permit,
        partition: GroupId,
        selection: BatchSelection,
        completion: Completion<FoundBatches>,
    );

    /// Notifies `waiter` once, when the partition gets its next batch or is deleted.
    fn notify_on_append(&self, partition: GroupId, waiter: Weak<Notify>);

    /// Removes old records durably. The answer is the offset of the first record that remains. Needs a `Write` permit.
    fn trim(&self, permit: Permit, partition: GroupId, retention: Retention, completion: Completion<i64>);

    /// Begins to free the disk space of removed records, in the background.
    fn free_space(&self);
}

//! Logs: topics, whose partitions are sequences of record batches that clients read by offset.

use std::{
    collections::BTreeMap,
    ops::{Range, RangeInclusive},
    sync::{Arc, Weak},
};

use bytes::Bytes;
use core_types::{Error, GroupId, NodeId};
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;

use crate::{Completion, KeyInterval, Permit, ReplicaSet, ResourceName};

/// Name of the listener that a node needs to get partitions.
pub const LOGS_LISTENER: &str = "kafka";

/// A named list of partitions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Topic {
    /// Name, unique among the present topics.
    pub name: String,
    /// Random id. A topic that is created again has another one.
    pub id: u128,
    /// Settings that the user has given, with the names of Kafka's configs.
    pub settings: BTreeMap<String, String>,
    /// Number of replicas that each partition should have. `None` means three, or all nodes of a smaller cluster.
    pub replication_factor: Option<usize>,
    /// `true` if the user has chosen nodes. Partitions then move only away from nodes that leave.
    pub is_assigned: bool,
    /// Partitions, by their numbers.
    pub partitions: Vec<ReplicaSet>,
}

impl Topic {
    /// Returns the resource on which operators grant permissions for the topic with this name.
    pub fn resource(name: &str) -> ResourceName {
        ResourceName::Data(LOGS_LISTENER.to_owned(), KeyInterval::single(format!("topic/{name}").as_bytes()))
    }
}

/// The leader of a partition, as it has announced itself.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionLeader {
    /// Node of the leader.
    pub node: NodeId,
    /// Leader epoch, which rises with each election. The first leader has 0 or more.
    pub epoch: i32,
    /// Live nodes whose replicas are at most about a second behind, including the leader. Ascending.
    pub in_sync: Vec<NodeId>,
}

/// All topics of a cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Topics {
    by_name: BTreeMap<String, Arc<Topic>>,
    by_id: BTreeMap<u128, Arc<Topic>>,
    partitions: usize,
    /// Number of replicas on each node that has any.
    replicas: BTreeMap<NodeId, usize>,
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

    /// Returns the nodes that keep replicas, ascending.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> {
        self.replicas.keys().copied()
    }

    /// Adds a topic, or replaces the one with the same id.
    pub fn insert(&mut self, topic: Topic) {
        self.remove(topic.id);
        self.partitions += topic.partitions.len();
        for node in topic.partitions.iter().flat_map(ReplicaSet::nodes) {
            *self.replicas.entry(node).or_default() += 1;
        }
        let topic = Arc::new(topic);
        self.by_name.insert(topic.name.clone(), topic.clone());
        self.by_id.insert(topic.id, topic);
    }

    /// Removes a topic, if it exists.
    pub fn remove(&mut self, id: u128) {
        if let Some(topic) = self.by_id.remove(&id) {
            self.by_name.remove(&topic.name);
            self.partitions -= topic.partitions.len();
            for node in topic.partitions.iter().flat_map(ReplicaSet::nodes) {
                self.replicas.entry(node).and_modify(|count| *count -= 1);
            }
            self.replicas.retain(|_, count| *count > 0);
        }
    }
}

/// The nodes of new partitions.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct NewPartitions {
    /// For each partition, see [`ReplicaSet::replicas`].
    pub replicas: Vec<Vec<NodeId>>,
    /// See [`Topic::is_assigned`].
    pub is_assigned: bool,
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
        /// See [`Topic::replication_factor`].
        replication_factor: Option<usize>,
        /// The partitions.
        partitions: NewPartitions,
    },
    /// Adds partitions. Fails with `Conflict` unless the topic has `first` partitions.
    AddPartitions {
        /// Id of the topic.
        id: u128,
        /// Number of the first new partition.
        first: usize,
        /// The new partitions.
        partitions: NewPartitions,
    },
    /// Changes settings.
    Configure {
        /// Id of the topic.
        id: u128,
        /// New values. `None` removes a setting.
        settings: BTreeMap<String, Option<String>>,
    },
    /// Begins to move partitions to the nodes that a user has chosen. Their number may differ from the present one.
    Reassign {
        /// Id of the topic.
        id: u128,
        /// The number of each partition, with its new [replicas](ReplicaSet::replicas). `None` cancels its move.
        targets: Vec<(usize, Option<Vec<NodeId>>)>,
    },
    /// Deletes a topic and all its records.
    Delete {
        /// Id of the topic.
        id: u128,
    },
}

/// A batch that [`Logs::append`] stores.
#[derive(Clone, Copy, Debug)]
pub struct NewBatch<'a> {
    /// Exactly one batch, whose length and checksum the caller has checked.
    pub bytes: &'a [u8],
    /// `true` if the partition must already know the producer, because its first batch may have been rejected. Otherwise
    /// an unknown producer may begin with any sequence number.
    pub follows_first: bool,
}

/// A batch of records from an outbox, in which each record has a position. Positions rise, and are never 0.
///
/// The sender must know that the partition has already appended all earlier records of this outbox.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Delivery {
    /// The store whose outbox has the records. The positions of two stores are independent.
    pub source: crate::RangeStore,
    /// Positions of the first and the last record.
    pub positions: RangeInclusive<u128>,
    /// Exactly one batch, without a producer id.
    pub batch: Bytes,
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
    /// The batch belongs to a transaction that is not open in this partition.
    NotInTransaction,
}

/// A step of a transaction in one of its partitions. Repeated and outdated steps have no effect.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionStep {
    /// Id of the producer.
    pub producer_id: i64,
    /// Epoch of the producer. Its batches with a lower epoch are rejected from now on.
    pub producer_epoch: i16,
    /// Number of the transaction, which rises with each transaction of the producer.
    pub number: u64,
    /// `None` opens the transaction, so that the partition accepts its batches.
    pub end: Option<TransactionEnd>,
}

/// The end of a transaction.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct TransactionEnd {
    /// `false` if the transaction is aborted.
    pub is_committed: bool,
    /// The batch that tells consumers of the end.
    pub marker: Bytes,
}

/// Chooses the batches that [`Logs::read`] returns.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BatchSelection {
    /// The batch that contains this offset, and those after it. In a compacted partition, offsets may have gaps, and
    /// batches may have no records.
    From {
        /// The offset.
        offset: i64,
        /// Limit for the size of the result. The first batch is returned even if it is larger.
        max_bytes: usize,
        /// `true` if the result must end at [`FoundBatches::stable_end`], and must name the aborted transactions.
        is_stable: bool,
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
    /// See [`PartitionBounds::stable_end`].
    pub stable_end: i64,
    /// Producer id and first offset of the aborted transactions that may have batches in a stable result.
    pub aborted: Vec<(i64, i64)>,
    /// Pieces of one or more whole batches, in order. Empty if the offset is not within `offsets`.
    pub pieces: Vec<Bytes>,
    /// `true` if the partition has further batches that the selection allows.
    pub has_more: bool,
}

/// Says which old records of a partition are removed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Retention {
    /// All records before this offset.
    FromOffset(i64),
    /// Batches beyond one of these limits. Up to 1 MiB of batches are removed together, when all of them are beyond it.
    Limits {
        /// Time for which a batch is kept after its highest timestamp, in milliseconds. Without one, its append counts.
        age_ms: Option<u64>,
        /// Size of the newest batches that are kept.
        bytes: Option<u64>,
    },
}

/// Says when a partition is compacted. Compaction removes the records whose key has a later record.
///
/// The records after the last compaction are *dirty*. Times are in milliseconds, and count from the append.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct CompactionPolicy {
    /// Time for which a record is not compacted.
    pub min_lag_ms: u64,
    /// Time after which a dirty record causes a compaction, whatever the next three fields say.
    pub max_lag_ms: u64,
    /// Share of the partition's bytes that must be dirty, from 0 to 1.
    pub min_dirty_ratio: f64,
    /// Size that the dirty records must have, unless the oldest one has the age `min_dirty_ms`.
    pub min_dirty_bytes: u64,
    /// See `min_dirty_bytes`.
    pub min_dirty_ms: u64,
    /// Time for which a tombstone is kept after all replicas have removed the earlier records of its key.
    pub tombstone_ms: u64,
}

/// The bounds of a partition, according to its leader.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PartitionBounds {
    /// Offset of the first record, and that of the next one.
    pub offsets: Range<i64>,
    /// First offset of the oldest open transaction, or the next offset. Kafka calls it the last stable offset.
    pub stable_end: i64,
    /// See [`PartitionLeader::epoch`].
    pub leader_epoch: i32,
}

/// What a partition knows of an idempotent producer.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ProducerState {
    /// Id of the producer.
    pub id: i64,
    /// Its highest epoch.
    pub epoch: i16,
    /// Sequence number of its last record, or -1 if this epoch has none.
    pub last_sequence: i32,
    /// Time of its last batch, in milliseconds since 1970.
    pub appended_ms: u64,
    /// First offset of its open transaction, if it has one.
    pub transaction_start: Option<i64>,
}

/// Gives access to topics and their partitions.
///
/// The permit for a partition is that for its Raft group ([`Authorizer::authorize_state`](crate::Authorizer)). Requests
/// for a partition fail with `Moved` if this node does not lead it. A node may not have noticed yet that it
/// has lost the leadership. It then returns only committed batches, but not the latest: see [`Logs::barrier`].
pub trait Logs: Send + Sync {
    /// Returns the topics, as last applied on this node.
    fn topics(&self) -> Arc<Topics>;

    /// Returns the last leader that a partition has announced to this node. Its node may be down.
    fn leader(&self, partition: GroupId) -> Option<PartitionLeader>;

    /// Chooses the nodes of `count` new partitions. `existing` are the other partitions of their topic. Fails with
    /// `Invalid` if the cluster has too few nodes for the replication factor.
    fn place(
        &self,
        existing: &[ReplicaSet],
        count: usize,
        replication_factor: Option<usize>,
    ) -> Result<NewPartitions, Error>;

    /// Changes the topics. Completes when the change is durable and this node has applied it. New partitions elect their
    /// leaders afterwards. Needs an `Alter` permit on the cluster.
    fn change_topics(&self, permit: Permit, change: TopicChange, completion: Completion<()>);

    /// Appends one batch. Completes when a majority of the voters has synced it. Needs a `Write` permit.
    ///
    /// Batches are appended in the order of the calls. They wait if the disk is too slow, so the caller must limit its
    /// calls in flight. Fails with `Busy` if the disk is full; the batch is not stored then. The outcome is uncertain if
    /// the leader changes meanwhile.
    fn append(
        &self,
        permit: Permit,
        partition: GroupId,
        batch: NewBatch<'_>,
        completion: Completion<AppendOutcome>,
    );

    /// Returns the maximum size of a batch, in bytes.
    fn max_batch_bytes(&self) -> usize;

    /// Appends a batch of the outbox, unless the partition has already taken its first record. The leader may be on another
    /// node. Needs a `Write` permit.
    ///
    /// The answer is the position of the last record that the partition has taken from this source. After an error, the outcome is unknown.
    fn deliver(&self, permit: Permit, partition: GroupId, delivery: Delivery, completion: Completion<u128>);

    /// Opens or ends a transaction durably. The leader may be on another node. Needs a `Write` permit. After an error, the
    /// outcome is unknown, and the caller should repeat the step.
    fn step_transaction(
        &self,
        permit: Permit,
        partition: GroupId,
        step: TransactionStep,
        completion: Completion<()>,
    );

    /// Completes when this node has all batches that were acknowledged before the call. Needs a `Read` permit.
    fn barrier(&self, permit: Permit, partition: GroupId, completion: Completion<()>);

    /// Returns the bounds of a partition. Needs a `Read` permit.
    fn bounds(&self, permit: Permit, partition: GroupId) -> Result<PartitionBounds, Error>;

    /// Reads durable batches. Needs a `Read` permit. Fails with `Corrupt` if they are damaged.
    fn read(
        &self,
        permit: Permit,
        partition: GroupId,
        selection: BatchSelection,
        completion: Completion<FoundBatches>,
    );

    /// Works like [`Logs::read`] on any complete replica. A follower has only committed batches, but may lack the latest.
    fn read_replica(
        &self,
        permit: Permit,
        partition: GroupId,
        selection: BatchSelection,
        completion: Completion<FoundBatches>,
    );

    /// Returns the size of the batches in this node's replica, if it has one.
    fn replica_bytes(&self, partition: GroupId) -> Option<u64>;

    /// Returns the idempotent producers of a partition. Needs a `Read` permit.
    fn producers(&self, permit: Permit, partition: GroupId) -> Result<Vec<ProducerState>, Error>;

    /// Notifies `waiter` once, when this node's replica gets its next batch, or this node stops leading it.
    fn notify_on_append(&self, partition: GroupId, waiter: Weak<Notify>);

    /// Removes old records durably. The answer is the offset of the first record that remains. Needs a `Write` permit.
    fn trim(&self, permit: Permit, partition: GroupId, retention: Retention, completion: Completion<i64>);

    /// Decides durably up to which offset the replicas compact a partition, and which tombstones they remove. The answer is
    /// this offset. The work is done by [`Logs::free_space`], on each node. Needs a `Write` permit.
    ///
    /// The leader must repeat the call at intervals. Each call learns how far the other replicas have come.
    fn compact(
        &self,
        permit: Permit,
        partition: GroupId,
        policy: CompactionPolicy,
        completion: Completion<i64>,
    );

    /// Begins to compact the replicas on this node and to free the disk space of removed records, in the background.
    fn free_space(&self);
}

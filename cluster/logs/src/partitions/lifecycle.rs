//! Creates and removes the replicas of partitions, as the catalog says.
//!
//! After a start, the catalog may be older than the partitions on the disk. It may name a deleted partition whose files
//! are gone, or lack one that has data. So no replica is created until the catalog is current.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use api::{Topic, Topics, on_completion};
use core_types::{Error, GroupId, NodeId};
use multi_raft::replica::{Checkpoint, RaftReplica, ReplicaConfig, membership::Members};

use super::{Partition, Partitions};
use crate::{
    context::Event,
    partition_log::{PartitionLog, SharedLog},
    recovery::RecoveredPartition,
};

/// Time after which the catalog's leader is asked again.
const RETRY_AFTER: Duration = Duration::from_millis(100);

/// The partitions on the disk, while the node waits for the current catalog.
pub(super) struct Opening {
    recovered: BTreeMap<GroupId, RecoveredPartition>,
    /// Time of the next question to the catalog's leader. `None` while a question has no answer.
    asks_at: Option<Duration>,
}

impl Opening {
    pub(super) fn new(recovered: BTreeMap<GroupId, RecoveredPartition>) -> Opening {
        Opening { recovered, asks_at: Some(Duration::ZERO) }
    }
}

impl Partitions {
    /// Applies the changes of the topics. Returns false while the catalog is not current.
    pub(super) fn follow_catalog(&mut self) -> bool {
        let Some(opening) = &mut self.opening else {
            self.update_replicas(&mut BTreeMap::new());
            return true;
        };
        if opening.asks_at.take_if(|asks_at| *asks_at <= self.context.env.clock.time_since_boot()).is_some() {
            let context = self.context.clone();
            self.context
                .host
                .await_catalog(on_completion(move |result| context.post(Event::CatalogAwaited(result))));
        }
        false
    }

    pub(super) fn on_catalog_awaited(&mut self, result: Result<(), Error>) {
        if let Some(mut opening) = self.opening.take_if(|_| result.is_ok()) {
            // The partitions that remain in `opening` were deleted.
            self.update_replicas(&mut opening.recovered);
            self.files.request_cleaning();
        } else if let Some(opening) = &mut self.opening {
            opening.asks_at = Some(self.context.env.clock.time_since_boot() + RETRY_AFTER);
        }
    }

    fn update_replicas(&mut self, recovered: &mut BTreeMap<GroupId, RecoveredPartition>) {
        let topics = self.context.published.topics();
        if Arc::ptr_eq(&topics, &self.topics) {
            return;
        }
        let before = std::mem::replace(&mut self.topics, topics.clone());
        let local = self.context.published.local;
        for topic in before.iter().filter(|topic| topics.with_id(topic.id).is_none()) {
            groups_on(topic, local).for_each(|group| self.remove(group));
        }
        for topic in topics.iter().filter(|topic| has_changed(topic, &before)) {
            for group in groups_on(topic, local) {
                if !self.replicas.contains_key(&group)
                    && let Err(cause) = self.create(group, recovered.remove(&group).unwrap_or_default())
                {
                    let message = format!("cannot open a partition of the topic {}: {cause}", topic.name);
                    self.fail(Error::new(cause.kind, message));
                }
            }
        }
    }

    fn create(&mut self, group: GroupId, recovered: RecoveredPartition) -> Result<(), Error> {
        let (context, node) = (&self.context, self.context.published.local);
        let RecoveredPartition { stored, records } = recovered;
        let (log, checkpoint, state_file) = match stored {
            Some((mut stored, file)) => {
                stored.runs.sort_by_key(|run| run.first_offset);
                (
                    PartitionLog::new(stored.offsets, stored.producers, stored.runs),
                    stored.checkpoint,
                    Some(file),
                )
            }
            None => (PartitionLog::default(), Checkpoint::initial(&Members::of([node])), None),
        };
        let config = ReplicaConfig {
            group,
            node,
            incarnation: self.incarnation,
            initial_members: None,
            known_nodes: Vec::new(),
            recovered_from: 0,
            seed: context.env.entropy.u64(),
            clock: context.env.clock.clone(),
            settings: context.settings.raft,
            injected_bug: None,
        };
        let log = SharedLog::new(log);
        let mut replica = RaftReplica::from_checkpoint(config, Box::new(log.clone()), checkpoint, records)?;
        let has_entries = replica.first_unapplied_lsn().is_some();
        replica.campaign_if_sole();
        self.replicas.insert(group, Partition { replica, log, unflushed_bytes: 0, state_file });
        self.touched.insert(group);
        if has_entries {
            self.recovering.insert(group);
        } else {
            self.make_readable(group);
        }
        Ok(())
    }

    /// Called when a partition has applied all entries that were acknowledged before the start.
    pub(super) fn make_readable(&mut self, group: GroupId) {
        let log = self.replicas[&group].log.clone();
        if !log.lock().is_complete() {
            return self
                .fail(Error::corrupt(format!("the batch files lack records of the partition {group}")));
        }
        self.context.set_readable(group, Some(log));
    }

    fn remove(&mut self, group: GroupId) {
        let Some(partition) = self.replicas.remove(&group) else { return };
        self.context.set_readable(group, None);
        self.recovering.remove(&group);
        self.unflushed_bytes -= partition.unflushed_bytes;
        partition.log.lock().notify_waiters();
        self.files.request_cleaning();
    }

    /// Stops the node, because its disk lacks data of a partition.
    fn fail(&mut self, cause: Error) {
        // The files of a partition that could not be opened must not count as obsolete.
        self.files.freeze();
        self.waiters.drain(..).for_each(|waiter| waiter.complete(Err(cause.clone())));
        self.context.host.fail(cause);
    }
}

fn groups_on(topic: &Topic, node: NodeId) -> impl Iterator<Item = GroupId> {
    topic.partitions.iter().filter(move |partition| partition.node == node).map(|partition| partition.group)
}

fn has_changed(topic: &Arc<Topic>, before: &Topics) -> bool {
    !before.with_id(topic.id).is_some_and(|known| Arc::ptr_eq(known, topic))
}

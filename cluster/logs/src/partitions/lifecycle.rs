//! Creates and removes the replicas of partitions, as the catalog says.
//!
//! After a start, the catalog may be older than the partitions on the disk. It may name a deleted partition whose files
//! are gone, or lack one that has data. So no replica is created until the catalog is current.
//!
//! A restored node also waits until the catalog is that of the new cluster, which has higher leader epochs. Otherwise a
//! batch with an epoch of the old cluster could follow one with a new epoch.

use std::{collections::BTreeMap, sync::Arc};

use api::{ReplicaSet, Topic, Topics};
use catalog::CurrentCatalog;
use core_types::{Error, GroupId, Lsn, NodeId, is_injected};
use multi_raft::{
    replica::{Checkpoint, RaftReplica, ReplicaConfig, membership::Members},
    settings::InjectedBug,
    wal_records::RaftRecord,
};

use super::{Partition, Partitions};
use crate::{
    partition_log::{PartitionLog, SharedLog},
    partition_state::ReplicaId,
    recovery::{RecoveredLogs, RecoveredPartition},
};

/// The partitions on the disk, while the node waits for the current catalog.
pub(super) struct Opening {
    recovered: BTreeMap<ReplicaId, RecoveredPartition>,
    /// `false` while neither the disk nor the catalog has partitions. Nothing is opened then.
    is_needed: bool,
    /// Id that the catalog must have, if this node was restored.
    restored_cluster: Option<u128>,
}

impl Opening {
    pub(super) fn new(recovered: RecoveredLogs, restored_cluster: Option<u128>) -> Opening {
        Opening { is_needed: recovered.lsns.is_some(), recovered: recovered.partitions, restored_cluster }
    }

    pub(super) fn is_needed(&self) -> bool {
        self.is_needed
    }
}

/// A state that has not come from the WAL, and that the replica may use only when a batch file contains it.
pub(super) struct Install {
    /// Number of the first file that can contain the state.
    pub(super) file: u64,
    /// Node from which the state has come.
    source: Option<NodeId>,
}

impl Partitions {
    /// Applies the changes of the topics. Returns false while the catalog is not current.
    pub(super) fn follow_catalog(&mut self) -> bool {
        let last_known = self.context.published.topics();
        match &mut self.opening {
            // Each pass of the event loop comes here.
            None if Arc::ptr_eq(&last_known, &self.topics) => return true,
            None => {}
            Some(opening) => {
                opening.is_needed |= last_known.partitions() > 0;
                if !opening.is_needed {
                    self.waiters.drain(..).for_each(|waiter| waiter.complete(Ok(())));
                    return false;
                }
            }
        }
        let Ok(current) = self.context.published.current() else { return false };

        let is_ready =
            |opening: &mut Opening| opening.restored_cluster.is_none_or(|id| id == current.cluster().id);
        match self.opening.take_if(is_ready) {
            Some(mut opening) => {
                // The partitions that remain in `opening` were deleted.
                self.update_replicas(&current, &mut opening.recovered);
                self.files.request_cleaning();
            }
            None if self.opening.is_some() => return false,
            None => self.update_replicas(&current, &mut BTreeMap::new()),
        }
        true
    }

    fn update_replicas(
        &mut self,
        current: &CurrentCatalog,
        recovered: &mut BTreeMap<ReplicaId, RecoveredPartition>,
    ) {
        let topics = current.topics().clone();
        if Arc::ptr_eq(&topics, &self.topics) {
            return;
        }
        let before = std::mem::replace(&mut self.topics, topics.clone());
        for topic in before.iter().filter(|topic| !has_same(&topics, topic)) {
            let now = topics.with_id(topic.id).map_or(&[][..], |topic| &topic.partitions);
            for (index, old) in topic.partitions.iter().enumerate() {
                let new = now.get(index).filter(|new| new.group == old.group);
                if new.and_then(|new| new.added_by(self.local())) != old.added_by(self.local()) {
                    self.remove(old.group);
                }
                if new.is_none() {
                    self.context.leaders_mut().remove(&old.group);
                }
            }
        }
        for topic in topics.iter().filter(|topic| !has_same(&before, topic)) {
            for index in 0..topic.partitions.len() {
                if let Err(cause) = self.update_replica(topic, index, recovered) {
                    let message = format!("cannot open a partition of the topic {}: {cause}", topic.name);
                    self.fail(Error::new(cause.kind, message));
                }
            }
        }
    }

    /// Creates the replica of a partition if this node should have one, and tells it what the catalog wants.
    fn update_replica(
        &mut self,
        topic: &Topic,
        index: usize,
        recovered: &mut BTreeMap<ReplicaId, RecoveredPartition>,
    ) -> Result<(), Error> {
        let record = &topic.partitions[index];
        let local = self.local();
        let (group, Some(added_by)) = (record.group, record.added_by(local)) else { return Ok(()) };
        if !self.replicas.contains_key(&group) {
            let id = ReplicaId { group, added_by };
            self.create(id, (topic.id, index), record, recovered.remove(&id))?;
        }
        self.moves.set_moving(group, record.is_moving());
        let Some(partition) = self.replicas.get_mut(&group) else { return Ok(()) };
        partition.is_preferred = !record.is_moving() && record.replicas[0] == local;
        let mut log = partition.log.lock();
        if added_by.max(log.state.move_number) >= record.moves.forced {
            return Ok(());
        }
        // Most voters are lost, and the catalog has chosen this replica to continue alone.
        log.state.move_number = record.moves.forced;
        let replica = &partition.replica;
        let checkpoint =
            if log.adopt_stored() { replica.checkpoint() } else { replica.checkpoint_with_entries() };
        drop(log);
        tracing::warn!(
            topic = topic.name,
            partition = index,
            "most replicas are lost, so records may be lost too"
        );
        self.recovering.insert(group);
        self.install(group, checkpoint.with_only_member(local), None)
    }

    fn create(
        &mut self,
        id: ReplicaId,
        topic: (u128, usize),
        record: &ReplicaSet,
        recovered: Option<RecoveredPartition>,
    ) -> Result<(), Error> {
        let group = id.group;
        let is_new = recovered.is_none();
        let RecoveredPartition { stored, records } = recovered.unwrap_or_default();
        let (log, checkpoint, state_file) = match stored {
            Some((stored, file)) => (
                PartitionLog::new(stored.state, stored.stored_end, stored.progress, stored.runs),
                stored.checkpoint,
                Some(file),
            ),
            None if id.added_by == 0 => {
                let members = Members::from(ReplicaSet::placement_of(record.first_replicas()));
                (PartitionLog::default(), Checkpoint::initial(&members), None)
            }
            None => (PartitionLog::default(), Checkpoint::default(), None),
        };
        if !records.is_empty() {
            self.files.mark_changed(group);
        }
        // An earlier process may have promised its vote to a leader on one of these nodes.
        let known_nodes = if is_new { Vec::new() } else { record.nodes().collect() };
        let log = SharedLog::new(log, self.context.arena.clone());
        let mut replica = self.new_replica(group, &log, (checkpoint, records), known_nodes)?;
        replica.campaign_if_sole();
        if replica.is_single() && replica.is_leader() {
            self.recovering.insert(group);
        } else if is_new && id.added_by == 0 && record.replicas[0] == self.local() {
            self.begin_first_election(group, &mut replica);
        }
        let partition = Partition {
            id,
            topic,
            replica,
            log,
            first_epoch: self.context.published.first_leader_epoch(),
            unflushed_bytes: 0,
            state_file,
            leadership: None,
            is_preferred: false,
            install: None,
            rewrite: None,
        };
        self.context.replicas_mut().insert(group, partition.log.clone());
        self.replicas.insert(group, partition);
        self.driver.touch(group);
        Ok(())
    }

    fn new_replica(
        &self,
        group: GroupId,
        log: &SharedLog,
        (checkpoint, records): (Checkpoint, Vec<(Lsn, RaftRecord)>),
        known_nodes: Vec<NodeId>,
    ) -> Result<RaftReplica, Error> {
        let config = ReplicaConfig {
            group,
            node: self.local(),
            incarnation: self.incarnation,
            initial_members: None,
            known_nodes,
            recovered_from: 0,
            halting_entries: self.context.host.halting_entries(group),
            seed: self.context.env.entropy.u64(),
            clock: self.context.env.clock.clone(),
            settings: self.context.settings.raft,
            injected_bug: self.context.settings.injected_bug,
        };
        RaftReplica::from_checkpoint(config, Box::new(log.clone()), checkpoint, records)
    }

    /// Replaces the Raft replica of a partition whose state was replaced, and asks for a file with both.
    pub(super) fn install(
        &mut self,
        group: GroupId,
        checkpoint: Checkpoint,
        source: Option<NodeId>,
    ) -> Result<(), Error> {
        let log = self.replicas[&group].log.clone();
        let replica =
            self.new_replica(group, &log, (checkpoint, Vec::new()), source.into_iter().collect())?;
        let Some(partition) = self.replicas.get_mut(&group) else { return Ok(()) };
        partition.replica = replica;
        if is_injected!(self.context.settings.injected_bug, InjectedBug::FetchedStateNotDurable) {
            source.into_iter().for_each(|source| partition.replica.acknowledge_state(source));
            let messages = partition.replica.take_messages();
            self.messages
                .extend(messages.map(|(to, message)| (to, group, message.with_tag(partition.id.added_by))));
        }
        partition.install = Some(Box::new(Install { file: self.files.request_file(group), source }));
        partition.count_unflushed(&mut self.unflushed_bytes);
        self.on_leadership_change(group);
        Ok(())
    }

    /// Lets a replica continue if a durable file contains its installed state. Returns `false` if it must still wait.
    pub(super) fn finish_install(&mut self, group: GroupId) -> bool {
        let Some(partition) = self.replicas.get_mut(&group) else { return true };
        let state_file = partition.state_file;
        let Some(install) = partition.install.take_if(|install| state_file >= Some(install.file)) else {
            return partition.install.is_none();
        };
        match install.source {
            Some(leader) => partition.replica.acknowledge_state(leader),
            None => partition.replica.campaign_if_sole(),
        }
        self.driver.touch(group);
        true
    }

    fn remove(&mut self, group: GroupId) {
        let Some(partition) = self.replicas.remove(&group) else { return };
        self.context.replicas_mut().remove(&group);
        self.end_service(group, &partition.log);
        self.recovering.remove(&group);
        self.moves.set_moving(group, false);
        self.unflushed_bytes -= partition.unflushed_bytes;
        self.files.request_cleaning();
    }

    /// Stops the node, because its disk lacks data of a partition.
    pub(super) fn fail(&mut self, cause: Error) {
        // The files of a partition that could not be opened must not count as obsolete.
        self.files.freeze();
        self.waiters.drain(..).for_each(|waiter| waiter.complete(Err(cause.clone())));
        self.context.host.fail(cause);
    }
}

/// Returns whether `topics` contains this version of a topic.
fn has_same(topics: &Topics, topic: &Arc<Topic>) -> bool {
    topics.with_id(topic.id).is_some_and(|known| Arc::ptr_eq(known, topic))
}

//! Creates, changes and deletes topics in the catalog's state.

use std::sync::Arc;

use api::{NewPartitions, NodeState, ReplicaMoves, ReplicaSet, StateChanges, Topic, TopicChange};
use core_types::{Error, ErrorKind, GroupId, NodeId};

use crate::{
    durable_state, replica_moves,
    ring_change::is_in,
    state::{CatalogState, check_name_length},
};

pub(crate) const MAX_REPLICAS: usize = ReplicaSet::MAX_REPLICAS;
/// Maximum number of partitions of all topics together.
const MAX_PARTITIONS: usize = 100_000;
/// Maximum size of the settings of a topic, in bytes.
const MAX_SETTINGS_BYTES: usize = 16 << 10;

impl CatalogState {
    pub(crate) fn change_topics(
        &mut self,
        change: TopicChange,
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        let (mut topic, new) = match change {
            TopicChange::Create { name, id, settings, replication_factor, partitions: new } => {
                check_name_length(&name)?;
                if self.topics.named(&name).or(self.topics.with_id(id)).is_some() {
                    return Err(Error::already_exists(format!("the topic {name} already exists")));
                }
                (
                    Topic {
                        name,
                        id,
                        settings,
                        replication_factor,
                        is_assigned: false,
                        partitions: Vec::new(),
                    },
                    new,
                )
            }
            TopicChange::AddPartitions { id, first, partitions: new } => {
                let topic = self.topic(id)?;
                if topic.partitions.len() != first {
                    return Err(Error::new(ErrorKind::Conflict, "another client has just added partitions"));
                }
                (topic, new)
            }
            TopicChange::Configure { id, settings } => {
                let mut topic = self.topic(id)?;
                topic.settings.retain(|name, _| !settings.contains_key(name));
                topic.settings.extend(settings.into_iter().filter_map(|(name, value)| Some((name, value?))));
                (topic, NewPartitions { replicas: Vec::new(), is_assigned: false })
            }
            TopicChange::Reassign { id, targets } => return self.reassign(id, targets, changes),
            TopicChange::Delete { id } => {
                durable_state::delete_topic(&self.topic(id)?, changes);
                Arc::make_mut(&mut self.topics).remove(id);
                return Ok(());
            }
        };
        self.check_topic(&topic, &new.replicas)?;
        topic.is_assigned |= new.is_assigned;
        topic.partitions.extend(new.replicas.into_iter().map(|replicas| self.new_partition(replicas)));
        self.put_topic(topic, changes);
        Ok(())
    }

    fn reassign(
        &mut self,
        id: u128,
        targets: Vec<(usize, Option<Vec<NodeId>>)>,
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        let mut topic = self.topic(id)?;
        for (index, target) in targets {
            let partition = topic
                .partitions
                .get_mut(index)
                .ok_or_else(|| Error::not_found("the partition does not exist"))?;
            topic.is_assigned |= target.is_some();
            let target = target.unwrap_or_else(|| partition.replicas.clone());
            self.check_replicas(&target)?;
            if target != partition.wanted() {
                replica_moves::begin(partition, target);
            }
        }
        if topic.is_assigned {
            topic.replication_factor =
                topic.partitions.iter().map(|partition| partition.wanted().len()).min();
        }
        self.put_topic(topic, changes);
        Ok(())
    }

    /// Returns a partition with a new Raft group. The caller must store its topic with [`CatalogState::put_topic`].
    pub(crate) fn new_partition(&mut self, replicas: Vec<NodeId>) -> ReplicaSet {
        self.created_partitions += 1;
        let group = GroupId(ReplicaSet::GROUPS.0 + self.created_partitions);
        ReplicaSet { group, replicas, moves: ReplicaMoves::default() }
    }

    pub(crate) fn put_topic(&mut self, topic: Topic, changes: &mut StateChanges) {
        durable_state::put_counters(self, changes);
        durable_state::put_topic(&topic, changes);
        Arc::make_mut(&mut self.topics).insert(topic);
    }

    pub(crate) fn topic(&self, id: u128) -> Result<Topic, Error> {
        let topic =
            self.topics.with_id(id).ok_or_else(|| Error::not_found("the topic does not exist any more"))?;
        Ok(Topic::clone(topic))
    }

    /// Fails unless the catalog can store a topic that gets new partitions on these nodes.
    fn check_topic(&self, topic: &Topic, new: &[Vec<NodeId>]) -> Result<(), Error> {
        if self.topics.partitions() + new.len() > MAX_PARTITIONS {
            return Err(Error::invalid(format!("all topics together may have {MAX_PARTITIONS} partitions")));
        }
        new.iter().try_for_each(|replicas| self.check_replicas(replicas))?;
        let settings_bytes: usize = topic.settings.iter().map(|(name, value)| name.len() + value.len()).sum();
        if settings_bytes > MAX_SETTINGS_BYTES {
            return Err(Error::invalid(format!(
                "the settings of a topic may have {MAX_SETTINGS_BYTES} bytes"
            )));
        }
        Ok(())
    }

    /// Fails unless a partition may have its replicas on these nodes.
    pub(crate) fn check_replicas(&self, replicas: &[NodeId]) -> Result<(), Error> {
        let is_repeated = |(index, node): (usize, &NodeId)| replicas[..index].contains(node);
        if !(1..=MAX_REPLICAS).contains(&replicas.len()) || replicas.iter().enumerate().any(is_repeated) {
            return Err(Error::invalid(format!(
                "a partition has 1 to {MAX_REPLICAS} replicas, on different nodes"
            )));
        }
        match replicas.iter().find(|node| !is_in(&self.nodes, **node, NodeState::Active)) {
            Some(node) => Err(Error::new(ErrorKind::Conflict, format!("node {node} is not active"))),
            None => Ok(()),
        }
    }
}

#[cfg(test)]
pub(crate) mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::{placement::tests::node, testing::ids};

    fn on(replicas: &[&[u64]]) -> NewPartitions {
        NewPartitions { replicas: replicas.iter().map(|nodes| ids(nodes)).collect(), is_assigned: false }
    }

    pub(crate) fn create(name: &str, id: u128, replicas: &[&[u64]]) -> TopicChange {
        let (replication_factor, partitions) = (Some(replicas[0].len()), on(replicas));
        TopicChange::Create { name: name.to_owned(), id, settings: [].into(), replication_factor, partitions }
    }

    #[test]
    fn topics_survive_a_restart_and_never_share_a_group() {
        let (mut state, mut changes) = (CatalogState::default(), StateChanges::new());
        state.nodes = vec![node(1, "a", NodeState::Active), node(2, "b", NodeState::Active)];
        let add = |first| TopicChange::AddPartitions { id: 8, first, partitions: on(&[&[2]]) };
        let configure = TopicChange::Configure { id: 8, settings: [("a".into(), Some("1".into()))].into() };
        for (change, error) in [
            (create("t", 7, &[&[1, 2], &[2, 1]]), None),
            (create("t", 8, &[&[1]]), Some(ErrorKind::AlreadyExists)),
            (TopicChange::Delete { id: 7 }, None),
            (TopicChange::Delete { id: 7 }, Some(ErrorKind::NotFound)),
            (create("t", 8, &[&[3]]), Some(ErrorKind::Conflict)),
            (create("t", 8, &[&[1, 1]]), Some(ErrorKind::Invalid)),
            (create("t", 8, &[&[]]), Some(ErrorKind::Invalid)),
            (create("t", 8, &vec![&[1][..]; MAX_PARTITIONS + 1]), Some(ErrorKind::Invalid)),
            (create("t", 8, &[&[1]]), None),
            (add(1), None),
            (add(1), Some(ErrorKind::Conflict)),
            (configure, None),
        ] {
            assert_eq!(state.change_topics(change, &mut changes).err().map(|error| error.kind), error);
        }
        let groups = state.topics.named("t").unwrap().partitions.iter().map(|partition| partition.group.0);
        assert!(groups.eq([3, 4].map(|number| ReplicaSet::GROUPS.0 + number)));

        let records: std::collections::BTreeMap<_, _> = changes.drain().collect();
        let mut records = records.into_iter().filter_map(|(key, value)| Some(Ok((key, value?))));
        let restored = durable_state::restore(&mut records).unwrap();
        assert_eq!((restored.topics, restored.created_partitions), (state.topics.clone(), 4));
    }
}

//! Creates, changes and deletes topics in the catalog's state.

use std::sync::Arc;

use api::{NodeState, StateChanges, Topic, TopicChange, TopicPartition, Topics};
use core_types::{Error, ErrorKind, GroupId, NodeId};

use crate::{
    durable_state,
    ring_change::is_in,
    state::{CatalogState, check_name_length},
};

/// The Raft groups of partitions have ids above this one. The lower ids belong to state machines.
const PARTITION_GROUPS: u64 = 1 << 32;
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
        let (mut topic, nodes) = match change {
            TopicChange::Create { name, id, settings, nodes } => {
                check_name_length(&name)?;
                if self.topics.named(&name).or(self.topics.with_id(id)).is_some() {
                    return Err(Error::already_exists(format!("the topic {name} already exists")));
                }
                (Topic { name, id, settings, partitions: Vec::new() }, nodes)
            }
            TopicChange::AddPartitions { id, first, nodes } => {
                let topic = self.topic(id)?;
                if topic.partitions.len() != first {
                    return Err(Error::new(ErrorKind::Conflict, "another client has just added partitions"));
                }
                (topic, nodes)
            }
            TopicChange::Configure { id, settings } => {
                let mut topic = self.topic(id)?;
                topic.settings.retain(|name, _| !settings.contains_key(name));
                topic.settings.extend(settings.into_iter().filter_map(|(name, value)| Some((name, value?))));
                (topic, Vec::new())
            }
            TopicChange::Delete { id } => {
                durable_state::delete_topic(&self.topic(id)?, changes);
                Arc::make_mut(&mut self.topics).remove(id);
                return Ok(());
            }
        };
        self.check_topic(&topic, &nodes)?;
        for node in nodes {
            self.created_partitions += 1;
            topic
                .partitions
                .push(TopicPartition { group: GroupId(PARTITION_GROUPS + self.created_partitions), node });
        }
        durable_state::put_counters(self, changes);
        durable_state::put_topic(&topic, changes);
        Arc::make_mut(&mut self.topics).insert(topic);
        Ok(())
    }

    fn topic(&self, id: u128) -> Result<Topic, Error> {
        let topic =
            self.topics.with_id(id).ok_or_else(|| Error::not_found("the topic does not exist any more"))?;
        Ok(Topic::clone(topic))
    }

    /// Fails unless the catalog can store a topic that gets new partitions on these nodes.
    fn check_topic(&self, topic: &Topic, nodes: &[NodeId]) -> Result<(), Error> {
        if self.topics.partitions() + nodes.len() > MAX_PARTITIONS {
            return Err(Error::invalid(format!("all topics together may have {MAX_PARTITIONS} partitions")));
        }
        if let Some(node) = nodes.iter().find(|node| !is_in(&self.nodes, **node, NodeState::Active)) {
            return Err(Error::new(ErrorKind::Conflict, format!("node {node} is not active")));
        }
        let settings_bytes: usize = topic.settings.iter().map(|(name, value)| name.len() + value.len()).sum();
        if settings_bytes > MAX_SETTINGS_BYTES {
            return Err(Error::invalid(format!(
                "the settings of a topic may have {MAX_SETTINGS_BYTES} bytes"
            )));
        }
        Ok(())
    }
}

/// Fails if the node `id` stores partitions, which would be lost with it.
pub fn check_removal(topics: &Topics, id: NodeId) -> Result<(), Error> {
    let mut stored =
        topics.iter().filter(|topic| topic.partitions.iter().any(|partition| partition.node == id));
    let Some(first) = stored.next() else { return Ok(()) };
    let others = match stored.count() {
        0 => String::new(),
        count => format!(" and {count} more"),
    };
    Err(Error::invalid(format!(
        "node {id} has the only copy of partitions of the topic {}{others}. Partitions cannot move to other nodes \
         yet, so delete these topics first",
        first.name
    )))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::placement::tests::node;

    fn create(name: &str, id: u128, nodes: &[u64]) -> TopicChange {
        let nodes = nodes.iter().copied().map(NodeId).collect();
        TopicChange::Create { name: name.to_owned(), id, settings: [].into(), nodes }
    }

    #[test]
    fn topics_survive_a_restart_and_never_share_a_group() {
        let (mut state, mut changes) = (CatalogState::default(), StateChanges::new());
        state.nodes = vec![node(1, "a", NodeState::Active), node(2, "b", NodeState::Active)];
        let add = |first| TopicChange::AddPartitions { id: 8, first, nodes: vec![NodeId(2)] };
        let configure = TopicChange::Configure { id: 8, settings: [("a".into(), Some("1".into()))].into() };
        for (change, error) in [
            (create("t", 7, &[1, 2]), None),
            (create("t", 8, &[1]), Some(ErrorKind::AlreadyExists)),
            (TopicChange::Delete { id: 7 }, None),
            (TopicChange::Delete { id: 7 }, Some(ErrorKind::NotFound)),
            (create("t", 8, &[3]), Some(ErrorKind::Conflict)),
            (create("t", 8, &[1; MAX_PARTITIONS + 1]), Some(ErrorKind::Invalid)),
            (create("t", 8, &[1]), None),
            (add(1), None),
            (add(1), Some(ErrorKind::Conflict)),
            (configure, None),
        ] {
            assert_eq!(state.change_topics(change, &mut changes).err().map(|error| error.kind), error);
        }
        let groups = state.topics.named("t").unwrap().partitions.iter().map(|partition| partition.group.0);
        assert!(groups.eq([3, 4].map(|number| PARTITION_GROUPS + number)));

        let records: std::collections::BTreeMap<_, _> = changes.drain().collect();
        let mut records = records.into_iter().filter_map(|(key, value)| Some(Ok((key, value?))));
        let restored = durable_state::restore(&mut records).unwrap();
        assert_eq!((restored.topics, restored.created_partitions), (state.topics.clone(), 4));

        let leaving = state.set_node_state(NodeId(2), NodeState::Decommissioning, &mut changes);
        assert!(leaving.unwrap_err().message.contains("only copy of partitions of the topic t."));
    }
}

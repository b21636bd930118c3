//! Records the moves of partitions, volumes and ranges to other nodes.
//!
//! ```text
//! 1. the catalog's leader begins a move        the new nodes create empty replicas
//! 2. the partition's leader changes its members
//! 3. the partition's leader finishes the move  the former nodes delete their replicas
//! ```
//! If most voters of a partition are removed from the cluster, it can take no step. The catalog then *forces* a move to
//! one of the remaining replicas.
//!
//! A volume takes the same steps. The leader of the index of objects begins and finishes its moves.
//! A range takes them too. After a forced move, it serves nobody until the operator accepts the loss.

use std::{collections::BTreeMap, sync::Arc};

use api::{DEFAULT_REPLICAS, NodeState, ReplicaSet, StateChanges, Topic};
use core_types::{Error, GroupId, NodeId};
use serde::{Deserialize, Serialize};

use crate::{removal_guard::remains, state::CatalogState};

/// Begins or finishes a move. A step has no effect if another move has begun since it was planned.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MoveStep {
    /// Id of the topic. `None` for a volume or a range.
    pub topic: Option<u128>,
    /// Position of the partition in its topic, or of the volume or range in their list.
    pub partition: usize,
    pub group: GroupId,
    /// Number of the partition's last move when the step was planned.
    pub number: u32,
    pub action: MoveAction,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum MoveAction {
    /// Begins a move to these nodes. It replaces the move in progress.
    Begin(Vec<NodeId>),
    /// Finishes the move. The Raft group has had the wanted members since the entry with this index.
    Finish(u64),
    /// Reports the index of the last entry that the remaining replica of a range has after a forced move.
    ContinueAlone(u64),
}

impl CatalogState {
    pub(crate) fn move_partitions(&mut self, steps: Vec<MoveStep>, changes: &mut StateChanges) {
        let (mut changed, mut volumes, mut ranges) =
            (BTreeMap::new(), self.volumes.to_vec(), self.ranges.to_vec());
        for MoveStep { topic, partition, group, number, action } in steps {
            let sets = match topic.map(|id| self.topics.with_id(id)) {
                Some(Some(known)) => {
                    &mut changed.entry(known.id).or_insert_with(|| Topic::clone(known)).partitions
                }
                Some(None) => continue,
                None if ReplicaSet::range_number(group).is_some() => &mut ranges,
                None => &mut volumes,
            };
            let is_planned = |found: &&mut ReplicaSet| (found.group, found.moves.number) == (group, number);
            match (sets.get_mut(partition).filter(is_planned), action) {
                (Some(partition), MoveAction::Begin(target)) if self.check_replicas(&target).is_ok() => {
                    begin(partition, target);
                }
                (Some(partition), MoveAction::Finish(index)) if partition.is_moving() => {
                    finish(partition, index)
                }
                (Some(range), MoveAction::ContinueAlone(last)) if awaits_survivor(range) => match last {
                    0 => force_range(range, None, range.replicas[0]),
                    _ => range.moves.alone_from = last + 1,
                },
                _ => {}
            }
        }
        changed.into_values().for_each(|topic| self.put_topic(topic, changes));
        self.put_volumes(volumes, changes);
        self.put_ranges(ranges, changes);
    }

    /// Lets the partitions, volumes and ranges continue whose majority was on removed nodes. One without any replica begins again, empty.
    pub(crate) fn force_moves(&mut self, changes: &mut StateChanges) {
        let (nodes, topics) = (self.nodes.clone(), self.topics.clone());
        let is_left = |node: NodeId| remains(&nodes, node);
        let remaining = nodes.iter().filter(|node| node.state != NodeState::Removed);
        let Some(substitute) = remaining.max_by_key(|node| node.takes_partitions()) else { return };
        for topic in topics.iter() {
            if topic.partitions.iter().all(|partition| partition.has_majority(is_left)) {
                continue;
            }
            let mut topic = Topic::clone(topic);
            for partition in topic.partitions.iter_mut().filter(|partition| !partition.has_majority(is_left))
            {
                let survivor = partition.nodes().find(|node| is_left(*node));
                match survivor {
                    Some(survivor) => force(partition, vec![survivor]),
                    None => *partition = self.new_partition(vec![substitute.id]),
                }
            }
            self.put_topic(topic, changes);
        }
        let mut ranges = self.ranges.to_vec();
        for range in ranges.iter_mut().filter(|range| !range.has_majority(is_left)) {
            let survivor = range.nodes().find(|node| is_left(*node));
            force_range(range, survivor, substitute.id);
        }
        self.put_ranges(ranges, changes);
        let mut volumes = self.volumes.to_vec();
        for volume in volumes.iter_mut().filter(|volume| !volume.has_majority(is_left)) {
            // Each survivor may have chunks that the others lack, so all of them stay until they have exchanged these.
            let mut survivors: Vec<NodeId> = volume.nodes().filter(|node| is_left(*node)).collect();
            survivors.extend(survivors.is_empty().then_some(substitute.id));
            force(volume, survivors.clone());
            if survivors.len() > DEFAULT_REPLICAS {
                begin(volume, survivors[..DEFAULT_REPLICAS].to_vec());
            }
        }
        self.put_volumes(volumes, changes);
    }

    /// Fails if a topic would have fewer replicas than it demands after the node `id` has left.
    pub(crate) fn check_replicas_without(&self, id: NodeId) -> Result<(), Error> {
        let others = self.nodes.iter().filter(|node| node.id != id && node.takes_partitions()).count();
        let is_usable = self.find_node(id)?.takes_partitions() || self.topics.nodes().any(|node| node == id);
        let needs_it = |topic: &&Arc<Topic>| {
            let mut assigned = topic.partitions.iter().filter(|_| topic.is_assigned);
            is_usable
                && (others < topic.replication_factor.unwrap_or(1)
                    || assigned.any(|set| others < set.wanted().len()))
        };
        match self.topics.iter().find(needs_it) {
            Some(topic) => Err(Error::invalid(format!(
                "without node {id}, there would be too few nodes for the replicas of the topic {}; add another node \
                 first, or delete this topic",
                topic.name
            ))),
            None => Ok(()),
        }
    }
}

pub(crate) fn begin(partition: &mut ReplicaSet, target: Vec<NodeId>) {
    partition.moves.first_replicas = partition.first_replicas().to_vec();
    partition.moves.number += 1;
    for &node in &target {
        if partition.added_by(node).is_none() {
            partition.moves.added.push((node, partition.moves.number));
        }
    }
    partition.moves.target = target;
}

fn finish(ReplicaSet { replicas, moves, .. }: &mut ReplicaSet, index: u64) {
    *replicas = std::mem::take(&mut moves.target);
    moves.added.retain(|(node, _)| replicas.contains(node));
    moves.finished_at = index;
}

fn force(partition: &mut ReplicaSet, survivors: Vec<NodeId>) {
    begin(partition, survivors);
    finish(partition, 0);
    partition.moves.forced = partition.moves.number;
}

/// Leaves a range with the replica of `survivor`, or else with a new and empty one on `substitute`.
fn force_range(range: &mut ReplicaSet, survivor: Option<NodeId>, substitute: NodeId) {
    force(range, vec![survivor.unwrap_or(substitute)]);
    if survivor.is_none() {
        range.moves.added = vec![(substitute, range.moves.forced)];
    }
    (range.moves.is_lost, range.moves.alone_from) = (true, 0);
}

/// Returns the node whose replica has outlasted the last forced move of a range, as long as it has this replica.
pub fn survivor_of(range: &ReplicaSet) -> Option<NodeId> {
    range.nodes().find(|node| range.added_by(*node).is_some_and(|added_by| added_by < range.moves.forced))
}

/// Returns whether the remaining replica of a range must still take the step [`MoveAction::ContinueAlone`].
pub fn awaits_survivor(range: &ReplicaSet) -> bool {
    range.moves.alone_from == 0 && survivor_of(range).is_some()
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::{placement::tests::node, testing::ids, topics::tests::create};

    fn state_with(replicas: &[&[u64]]) -> CatalogState {
        let nodes = (1..=4).map(|id| node(id, "a", NodeState::Active)).collect();
        let mut state = CatalogState { nodes, ..CatalogState::default() };
        state.change_topics(create("t", 7, replicas), &mut StateChanges::new()).unwrap();
        state
    }

    fn partitions(state: &CatalogState) -> Vec<ReplicaSet> {
        state.topic(7).unwrap().partitions
    }

    #[test]
    fn a_node_keeps_its_replica_until_a_move_is_finished_and_outdated_steps_are_ignored() {
        let mut state = state_with(&[&[1, 2]]);
        let mut step = |number, action| {
            let step =
                MoveStep { topic: Some(7), partition: 0, group: partitions(&state)[0].group, number, action };
            state.move_partitions(vec![step], &mut StateChanges::new());
            [1, 2, 3, 4].map(|node| partitions(&state)[0].added_by(NodeId(node)))
        };
        assert_eq!(step(0, MoveAction::Begin(ids(&[1, 3]))), [Some(0), Some(0), Some(1), None]);
        assert_eq!(step(1, MoveAction::Begin(ids(&[1, 4]))), [Some(0), Some(0), Some(1), Some(2)]);
        assert_eq!(step(1, MoveAction::Finish(5)), [Some(0), Some(0), Some(1), Some(2)]);
        assert_eq!(step(2, MoveAction::Finish(9)), [Some(0), None, None, Some(2)]);
        assert_eq!(step(2, MoveAction::Begin(ids(&[2, 5]))), [Some(0), None, None, Some(2)]);
        assert_eq!(step(2, MoveAction::Begin(ids(&[2, 4]))), [Some(0), Some(3), None, Some(2)]);
    }

    #[test]
    fn a_volume_without_a_majority_keeps_all_its_survivors() {
        let (mut state, changes) = (state_with(&[&[2]]), &mut StateChanges::new());
        state.add_volumes(0, vec![ids(&[1, 2, 3])], changes).unwrap();
        let (group, action) = (state.volumes[0].group, MoveAction::Begin(ids(&[1, 2])));
        state
            .move_partitions(vec![MoveStep { topic: None, partition: 0, group, number: 0, action }], changes);
        state.set_node_state(NodeId(1), NodeState::Removed, changes).unwrap();
        assert_eq!((&state.volumes[0].replicas, state.volumes[0].is_moving()), (&ids(&[2, 3]), false));
    }

    #[test]
    fn a_partition_without_a_majority_continues_on_one_node() {
        let mut state = state_with(&[&[1, 2, 3], &[2, 3, 4], &[2]]);
        let before = partitions(&state);
        assert_eq!(state.check_removal(NodeId(1), &[], |_| false), Ok(()));
        state.set_node_state(NodeId(1), NodeState::Removed, &mut StateChanges::new()).unwrap();
        assert_eq!(partitions(&state), before);
        assert!(state.check_removal(NodeId(3), &[], |_| false).is_err());
        assert!(
            state.set_node_state(NodeId(4), NodeState::Decommissioning, &mut StateChanges::new()).is_err()
        );
        state.set_node_state(NodeId(2), NodeState::Removed, &mut StateChanges::new()).unwrap();
        let [forced, kept, lost] = &partitions(&state)[..] else { panic!("three partitions") };
        assert_eq!((forced.group, &forced.replicas, forced.moves.forced), (before[0].group, &ids(&[3]), 1));
        assert_eq!(*kept, before[1]);
        assert!(lost.group > before[2].group && lost.replicas == ids(&[4]));
    }
}

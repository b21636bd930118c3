//! Replica sets: the nodes on which the catalog has placed a partition, a volume or a range, and its moves to other nodes.

use core_types::{GroupId, NodeId};
use serde::{Deserialize, Serialize};

use crate::Placement;

/// The replicas of a partition of a topic, of a volume of objects, or of a range of SQL's keys.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaSet {
    /// Raft group of a partition or range, whose id is never used again. A volume has no Raft group, and keeps its number here.
    pub group: GroupId,
    /// Nodes with the replicas, after the last finished move. The first node is the preferred leader.
    pub replicas: Vec<NodeId>,
    /// Progress of the moves to other nodes.
    #[serde(default, skip_serializing_if = "ReplicaMoves::is_unused")]
    pub moves: ReplicaMoves,
}

/// Records the moves of a replica set. A move changes the nodes of its replicas, or their order.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ReplicaMoves {
    /// Number of the last move that has begun, counted from 1.
    pub number: u32,
    /// Replicas after the move in progress. Empty if there is none.
    pub target: Vec<NodeId>,
    /// Replicas before the first move. They are the members with which the log of the Raft group begins.
    pub first_replicas: Vec<NodeId>,
    /// Nodes that got their replica by a move, each with the number of this move.
    pub added: Vec<(NodeId, u32)>,
    /// Index of the Raft entry at which the last move was finished. A new replica must not begin with an older state.
    pub finished_at: u64,
    /// Number of the last move that was forced because most voters were lost. It left a partition with a single replica.
    pub forced: u32,
    /// `true` from the forced move of a range until the operator accepts that commits may be lost.
    #[serde(default)]
    pub is_lost: bool,
    /// Index from which the replica of a range continues alone after the forced move. 0 until it has reported the index.
    #[serde(default)]
    pub alone_from: u64,
}

impl ReplicaMoves {
    fn is_unused(&self) -> bool {
        self.number == 0
    }
}

impl ReplicaSet {
    /// The Raft groups of partitions have ids above this one. The lower ids belong to state machines.
    pub const GROUPS: GroupId = GroupId(1 << 32);
    /// The range with the number `n` has the Raft group with this id plus `n`. The first range is a state machine on all nodes.
    pub const RANGE_GROUPS: GroupId = GroupId(1 << 16);
    /// Maximum number of replicas of a set.
    pub const MAX_REPLICAS: usize = 9;

    /// Maximum number of ranges besides the first one.
    pub const MAX_RANGES: usize = 4_095;

    /// Returns the Raft group of the range with this number, which is at least 1.
    pub fn group_of_range(number: u32) -> GroupId {
        GroupId(ReplicaSet::RANGE_GROUPS.0 + u64::from(number))
    }

    /// Returns the number of the range that has this Raft group. Returns `None` for all other groups.
    pub fn range_number(group: GroupId) -> Option<u32> {
        let number = group.0.checked_sub(ReplicaSet::RANGE_GROUPS.0)?;
        (1..=ReplicaSet::MAX_RANGES as u64).contains(&number).then_some(number as u32)
    }

    /// Returns the Raft members for a list of replicas. The number of voters is odd, so the last replica may be a learner.
    pub fn placement_of(replicas: &[NodeId]) -> Placement {
        let (voters, learners) =
            replicas.split_at(replicas.len() - usize::from(replicas.len().is_multiple_of(2)));
        let mut voters = voters.to_vec();
        voters.sort_unstable();
        Placement { voters, learners: learners.to_vec() }
    }

    /// Returns the replicas with which the set was created.
    pub fn first_replicas(&self) -> &[NodeId] {
        if self.moves.is_unused() { &self.replicas } else { &self.moves.first_replicas }
    }

    /// Returns whether a move is in progress.
    pub fn is_moving(&self) -> bool {
        !self.moves.target.is_empty()
    }

    /// Returns the replicas after the move in progress, or the present ones.
    pub fn wanted(&self) -> &[NodeId] {
        if self.is_moving() { &self.moves.target } else { &self.replicas }
    }

    /// Returns whether `counts` is true for most voters, before and after the move in progress.
    pub fn has_majority(&self, counts: impl Fn(NodeId) -> bool) -> bool {
        [&self.replicas[..], self.wanted()].into_iter().all(|replicas| {
            let voters = ReplicaSet::placement_of(replicas).voters;
            2 * voters.iter().filter(|node| counts(**node)).count() > voters.len()
        })
    }

    /// Returns all nodes that keep a replica: the present ones, and then those that unfinished moves have added.
    pub fn nodes(&self) -> impl Iterator<Item = NodeId> {
        let added =
            self.moves.added.iter().map(|(node, _)| node).filter(|node| !self.replicas.contains(node));
        self.replicas.iter().chain(added).copied()
    }

    /// Returns the number of the move that gave `node` its replica. Returns 0 for the set's first nodes, and `None`
    /// if the node has no replica.
    pub fn added_by(&self, node: NodeId) -> Option<u32> {
        let added = self.moves.added.iter().find(|(added, _)| *added == node);
        added.map(|(_, number)| *number).or(self.replicas.contains(&node).then_some(0))
    }
}

//! Replica sets: the nodes on which the catalog has placed a partition, a volume or a range, and its moves to other nodes.

use core_types::{GroupId, NodeId};
use serde::{Deserialize, Serialize};

use crate::{OBJECTS_GROUP, Placement};

/// Number of replicas if a topic names none and the cluster has enough nodes.
pub const DEFAULT_REPLICAS: usize = 3;

/// Number of the low bits in the id of a range's Raft group that hold the number of the range.
const RANGE_BITS: u32 = 16;

/// A store whose keys are divided into ranges. Its first range is a state machine on all nodes.
///
/// The other ranges of all stores share one sequence of numbers. The id of a range's Raft group names its store.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum RangeStore {
    /// The rows and definitions of SQL.
    #[default]
    Sql = 1,
    /// The index of objects.
    Objects = 2,
}

impl RangeStore {
    /// All stores.
    pub const ALL: [RangeStore; 2] = [RangeStore::Sql, RangeStore::Objects];

    /// Returns the store of the range that has this Raft group. It may be a first range.
    pub fn of(group: GroupId) -> RangeStore {
        let has_objects = group == OBJECTS_GROUP || group.0 >> RANGE_BITS == RangeStore::Objects as u64;
        if has_objects { RangeStore::Objects } else { RangeStore::Sql }
    }

    /// Returns the Raft group of this store's range with this number, which is at least 1.
    pub fn group_of_range(self, number: u32) -> GroupId {
        GroupId((self as u64) << RANGE_BITS | u64::from(number))
    }

    /// Returns whether a range belongs to this store.
    pub fn has(self, range: &ReplicaSet) -> bool {
        RangeStore::of(range.group) == self
    }

    /// Returns the name that follows "range of" in messages.
    pub fn name(self) -> &'static str {
        match self {
            RangeStore::Sql => "SQL",
            RangeStore::Objects => "objects",
        }
    }

    /// Returns the command with which an operator accepts that ranges of this store have lost commits.
    pub fn accept_loss_command(self) -> String {
        format!("holdfast repair accept-loss --{}", self.name().to_lowercase())
    }
}

/// The replicas of a partition of a topic, of a volume of objects, or of a range of keys.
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
    /// Maximum number of replicas of a set.
    pub const MAX_REPLICAS: usize = 9;

    /// Maximum number of ranges in all stores together, besides their first ones.
    pub const MAX_RANGES: usize = (1 << RANGE_BITS) - 1;

    /// Returns the number of the range that has this Raft group. Returns `None` for all other groups.
    pub fn range_number(group: GroupId) -> Option<u32> {
        let number = (group.0 & ReplicaSet::MAX_RANGES as u64) as u32;
        (number > 0 && RangeStore::of(group).group_of_range(number) == group).then_some(number)
    }

    /// Returns a name such as `range 7 of SQL`, if this Raft group belongs to a range.
    pub fn range_name(group: GroupId) -> Option<String> {
        Some(format!("range {} of {}", ReplicaSet::range_number(group)?, RangeStore::of(group).name()))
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

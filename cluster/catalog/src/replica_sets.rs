//! Lists all data of a cluster as sets of replicas, and finds the data that cannot do without some nodes.
//!
//! The guard against the removal of nodes ([`crate::removal_guard`]) knows data only through this module. A new kind of
//! data needs a variant of [`Loss`], and its rule in [`ReplicaSets::losses`].

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt,
    sync::Arc,
};

use api::{Keyspace, RangeStore, ReplicaSet, ReplicationFactors, Ring, Topics};
use core_types::NodeId;
use serde::{Deserialize, Serialize};

/// Maximum number of names in a message about one kind of data.
const NAMES_MAX: usize = 10;

/// The actual voters of a state machine's Raft group. The catalog itself knows only which nodes should vote.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct GroupVoters {
    pub name: String,
    /// The group needs a majority of each of these sets. There are several sets while the voters change.
    pub sets: Vec<Vec<NodeId>>,
}

impl GroupVoters {
    /// Returns whether the nodes for which `counts` is true can elect a leader.
    pub fn has_majority(&self, counts: impl Fn(NodeId) -> bool) -> bool {
        self.sets.iter().all(|voters| is_majority(voters, &counts))
    }
}

/// A way in which absent nodes harm one kind of data.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Loss {
    /// A state machine's Raft group cannot elect a leader.
    GroupMajority,
    /// A state machine's Raft group has no leader, and may need the absent nodes to elect one.
    GroupWithoutLeader,
    /// Some rows of a table have no complete copy.
    LastCopyOfRows,
    /// Some rows of a table lack most of their copies, and with them some writes at `QUORUM`.
    MostCopiesOfRows,
    /// A partition of a topic cannot elect a leader.
    PartitionMajority,
    /// A volume of objects lacks most of its replicas, and with them perhaps all copies of some chunks.
    VolumeMajority,
    /// A range of SQL cannot elect a leader.
    RangeMajority,
    /// A range of the index of objects cannot elect a leader.
    ObjectRangeMajority,
}

impl Loss {
    /// Returns whether the loss concerns the Raft group of a state machine.
    pub fn is_of_group(self) -> bool {
        matches!(self, Loss::GroupMajority | Loss::GroupWithoutLeader)
    }
}

/// Names of the groups, tables, topics, volumes and ranges that suffer each loss.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Losses(pub BTreeMap<Loss, BTreeSet<String>>);

impl fmt::Display for Losses {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let describe = |(loss, names): (&Loss, _)| {
            let what = match loss {
                Loss::GroupMajority => "the majority of the Raft group",
                Loss::GroupWithoutLeader => "perhaps the majority of the leaderless Raft group",
                Loss::LastCopyOfRows => "the only complete copy of some rows in",
                Loss::MostCopiesOfRows => "most copies of some rows in",
                Loss::PartitionMajority => "the majority, and perhaps the only copy of records, of the topic",
                Loss::VolumeMajority => "the majority, and perhaps the only copy of objects, of the volume",
                Loss::RangeMajority => "the majority, and perhaps the only copy of rows of SQL, of the range",
                Loss::ObjectRangeMajority => {
                    "the majority, and perhaps the only copy of objects, of the range"
                }
            };
            format!("{what} {}", list_names(names))
        };
        f.write_str(&self.0.iter().map(describe).collect::<Vec<_>>().join("; "))
    }
}

/// Joins names with commas. A long list ends with the number of the names that are left out.
pub fn list_names(names: impl IntoIterator<Item = impl fmt::Display>) -> String {
    let mut names = names.into_iter();
    let first: Vec<String> = names.by_ref().take(NAMES_MAX).map(|name| name.to_string()).collect();
    match names.count() {
        0 => first.join(", "),
        count => format!("{} and {count} more", first.join(", ")),
    }
}

/// Returns a text such as `1 node` or `3 nodes`.
pub fn count_of(count: usize, noun: &str) -> String {
    format!("{count} {noun}{}", if count == 1 { "" } else { "s" })
}

/// All data of a cluster, with the nodes of its replicas.
#[derive(Clone, Copy)]
pub struct ReplicaSets<'a> {
    pub groups: &'a [GroupVoters],
    pub keyspaces: &'a BTreeMap<String, Arc<Keyspace>>,
    pub topics: &'a Topics,
    pub volumes: &'a [ReplicaSet],
    pub ranges: &'a [ReplicaSet],
}

/// Says whether a node's replicas count.
pub type Presence<'a> = &'a dyn Fn(NodeId) -> bool;

impl ReplicaSets<'_> {
    /// Returns the losses that the data suffers with the nodes `after`, and does not suffer with the nodes `before`.
    pub fn losses(&self, before: Presence<'_>, after: Presence<'_>) -> Losses {
        let mut losses = Losses::default();
        let mut add = |loss, name| losses.0.entry(loss).or_default().insert(name);
        for group in self.groups {
            if group.has_majority(before) && !group.has_majority(after) {
                add(Loss::GroupMajority, group.name.clone());
            }
        }
        for keyspace in self.keyspaces.values() {
            let Some(loss) = worst_loss_of_rows(&keyspace.ring, before, after) else { continue };
            for table in keyspace.tables.keys() {
                add(loss, format!("{}.{table}", keyspace.name));
            }
        }
        let loses_majority = |set: &ReplicaSet| set.has_majority(before) && !set.has_majority(after);
        for topic in self.topics.iter() {
            if topic.partitions.iter().any(loses_majority) {
                add(Loss::PartitionMajority, topic.name.clone());
            }
        }
        for volume in self.volumes.iter().filter(|volume| loses_majority(volume)) {
            add(Loss::VolumeMajority, volume.group.to_string());
        }
        for (number, range) in (1..).zip(self.ranges).filter(|(_, range)| loses_majority(range)) {
            let loss = match RangeStore::of(range.group) {
                RangeStore::Sql => Loss::RangeMajority,
                RangeStore::Objects => Loss::ObjectRangeMajority,
            };
            add(loss, format!("{number}"));
        }
        losses
    }
}

/// Compares the copies of each range. Copies on new owners do not count while their change may still be withdrawn.
fn worst_loss_of_rows(ring: &Ring, before: Presence<'_>, after: Presence<'_>) -> Option<Loss> {
    // Half of the copies are enough, because each majority overlaps them.
    let loses_most = |owners: &[NodeId]| {
        is_majority(owners, |node| !after(node)) && owners.iter().any(|node| before(*node) && !after(*node))
    };
    // Clients may write at `LOCAL_QUORUM`. With one copy in a region, this level promises no more than `ONE`.
    let factors = ReplicationFactors::of(&ring.replication).by_region;
    let loses_most_in_a_region = |owners: &[NodeId]| {
        factors.keys().any(|region| {
            let mut local = owners.to_vec();
            local.retain(|owner| ring.regions.get(owner) == Some(region));
            local.len() > 1 && loses_most(&local)
        })
    };
    let losses = ring.ranges.iter().map(|range| ring.readers(range)).filter_map(|owners| {
        if owners.iter().copied().any(before) && !owners.iter().copied().any(after) {
            return Some(Loss::LastCopyOfRows);
        }
        (loses_most(owners) || loses_most_in_a_region(owners)).then_some(Loss::MostCopiesOfRows)
    });
    losses.min()
}

fn is_majority(nodes: &[NodeId], counts: impl Fn(NodeId) -> bool) -> bool {
    2 * nodes.iter().filter(|node| counts(**node)).count() > nodes.len()
}

#[cfg(test)]
mod tests {
    use api::{ChangeStage, OwnerChange, RingChange, RingRange};
    use core_types::MAX_TOKEN;

    use super::{Loss::*, *};
    use crate::testing::ids;

    fn ring_of(owners: &[u64]) -> Ring {
        Ring {
            ranges: vec![RingRange::new(MAX_TOKEN, ids(owners))],
            ..Ring::of_one(NodeId(1), String::new())
        }
    }

    fn loss(ring: &Ring, removed: &[u64], id: u64) -> Option<Loss> {
        let before = |node: NodeId| !removed.contains(&node.0);
        worst_loss_of_rows(ring, &before, &|node| before(node) && node.0 != id)
    }

    #[test]
    fn rows_need_half_of_their_copies() {
        let [one, two, three] = [&[1][..], &[1, 2], &[1, 2, 3]].map(ring_of);
        assert_eq!(
            [loss(&one, &[], 1), loss(&one, &[], 2), loss(&one, &[1], 1)],
            [Some(LastCopyOfRows), None, None]
        );
        assert_eq!([loss(&two, &[], 1), loss(&two, &[1], 2)], [None, Some(LastCopyOfRows)]);
        assert_eq!([loss(&three, &[], 1), loss(&three, &[1], 2)], [None, Some(MostCopiesOfRows)]);
        assert_eq!([loss(&three, &[1, 2], 4), loss(&three, &[1, 2], 3)], [None, Some(LastCopyOfRows)]);
    }

    #[test]
    fn each_region_with_several_copies_needs_half_of_them() {
        let mut ring = ring_of(&[1, 2, 3, 4]);
        let settings = [("class", "NetworkTopologyStrategy"), ("eu", "3"), ("us", "1")];
        ring.replication = settings.map(|(name, value)| (name.to_owned(), value.to_owned())).into();
        ring.regions = (1..).map(NodeId).zip(["eu", "eu", "eu", "us"].map(str::to_owned)).collect();
        assert_eq!([loss(&ring, &[1], 4), loss(&ring, &[1], 2)], [None, Some(MostCopiesOfRows)]);
    }

    #[test]
    fn copies_on_new_owners_do_not_count_yet() {
        for is_copied in [false, true] {
            let mut ring = ring_of(&[1, 2, 3]);
            ring.ranges[0].change = Some(OwnerChange { old: ids(&[1, 2]), new: ids(&[2, 3]), is_copied });
            ring.change = Some(RingChange::new(ChangeStage::Copying, [].into()));
            assert_eq!([loss(&ring, &[], 1), loss(&ring, &[], 3), loss(&ring, &[2], 3)], [None; 3]);
            assert_eq!([loss(&ring, &[1], 2), loss(&ring, &[2], 1)], [Some(LastCopyOfRows); 2]);
        }
    }

    #[test]
    fn long_lists_are_shortened() {
        assert_eq!(list_names(1..=2), "1, 2");
        assert_eq!(list_names(1..=12), "1, 2, 3, 4, 5, 6, 7, 8, 9, 10 and 2 more");
    }
}

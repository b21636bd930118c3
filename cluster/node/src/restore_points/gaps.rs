//! Finds the data that a restore point may lack, because some nodes took no part, or have damaged files.

use std::collections::{BTreeMap, BTreeSet};

use api::{RangeStore, ReplicaSet, Ring, Schema, Topics};
use catalog::record;
use core_types::{Error, NodeId};
use multi_raft::replica::ReplicaStatus;

use crate::{
    damage_list::DamagedData,
    majorities::{has_majority, has_majority_of_voters},
};

/// Maximum number of keyspaces, and of topics, that are named.
const NAMED_MAX: usize = 20;

/// The nodes of a point, each with the data of which it has no whole copy.
#[derive(Default)]
pub(super) struct Copies(BTreeMap<NodeId, BTreeSet<DamagedData>>);

impl Copies {
    /// Adds a node, with its answer to `resume`.
    pub(super) fn add(&mut self, node: NodeId, answer: &[u8]) -> Result<(), Error> {
        let incomplete =
            (!answer.is_empty()).then(|| record::decode(answer, "incomplete data")).transpose()?;
        self.0.insert(node, incomplete.unwrap_or_default());
        Ok(())
    }

    fn has(&self, node: NodeId, data: DamagedData) -> bool {
        self.0.get(&node).is_some_and(|incomplete| !incomplete.contains(&data))
    }

    fn has_majority_of(&self, set: &ReplicaSet, data: DamagedData) -> bool {
        let is_present = |node| self.has(node, data);
        has_majority(&set.replicas, &is_present) && has_majority(set.wanted(), &is_present)
    }
}

/// Names the data that lacks a majority of whole replicas: Raft groups among `groups`, keyspaces, and topics. Adds
/// "objects" if a volume or a range of the index of objects lacks a majority, and "ranges of SQL" if a range of SQL
/// does.
pub(super) fn find(
    groups: &[ReplicaStatus],
    schema: &Schema,
    topics: &Topics,
    cluster: &api::Cluster,
    copies: &Copies,
) -> Vec<String> {
    let has_voters = |it: &ReplicaStatus| {
        has_majority_of_voters(it, &|node| copies.has(node, DamagedData::Group(it.group)))
    };
    let groups =
        cluster.groups.iter().filter(|group| groups.iter().any(|it| it.group == group.id && !has_voters(it)));
    let groups = groups.map(|group| format!("Raft group {}", group.name)).collect();

    let keyspaces = schema.keyspaces.values().filter(|keyspace| {
        let has_tables =
            |node| keyspace.tables.values().all(|it| copies.has(node, DamagedData::Table(it.id)));
        !keyspace.tables.is_empty() && !has_rows(&keyspace.ring, &has_tables)
    });
    let keyspaces = keyspaces.map(|keyspace| format!("keyspace {}", keyspace.name));

    let is_complete = |set: &ReplicaSet| copies.has_majority_of(set, DamagedData::Group(set.group));
    let topics = topics.iter().filter(|topic| !topic.partitions.iter().all(is_complete));
    let topics = topics.map(|topic| format!("topic {}", topic.name));

    let has_ranges = |store: RangeStore| cluster.ranges.iter().filter(|it| store.has(it)).all(is_complete);
    let mut volumes = (0..).zip(cluster.volumes.iter());
    let has_objects = has_ranges(RangeStore::Objects)
        && volumes.all(|(number, set)| copies.has_majority_of(set, DamagedData::Volume(number)));
    let others = [(has_objects, api::OBJECTS), (has_ranges(RangeStore::Sql), "ranges of SQL")].into_iter();
    let others = others.filter(|(is_there, _)| !is_there).map(|(_, name)| name.to_owned()).collect();

    [groups, shorten(keyspaces.collect(), "keyspaces"), shorten(topics.collect(), "topics"), others].concat()
}

/// Returns whether each range has a majority in each region, because clients may write at `LOCAL_QUORUM`.
fn has_rows(ring: &Ring, is_present: &dyn Fn(NodeId) -> bool) -> bool {
    ring.ranges.iter().all(|range| {
        let owners = ring.readers(range);
        owners.iter().all(|owner| {
            let region = ring.regions.get(owner);
            has_majority(owners.iter().filter(|other| ring.regions.get(other) == region), is_present)
        })
    })
}

fn shorten(mut names: Vec<String>, kind: &str) -> Vec<String> {
    if names.len() > NAMED_MAX {
        let others = names.split_off(NAMED_MAX - 1).len();
        names.push(format!("{others} other {kind}"));
    }
    names
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use api::RingRange;
    use catalog::testing::ids;
    use core_types::{GroupId, MAX_TOKEN};

    use super::*;

    #[test]
    fn a_node_counts_as_absent_only_for_the_data_that_it_lacks() {
        let set = ReplicaSet { group: GroupId(0), replicas: ids(&[1, 2, 3]), moves: Default::default() };
        let [first, second] = [0, 1].map(DamagedData::Volume);
        let mut copies = Copies::default();
        copies.add(NodeId(1), &[]).unwrap();
        copies.add(NodeId(2), &record::encode(&[first].to_vec())).unwrap();
        assert_eq!([first, second].map(|data| copies.has_majority_of(&set, data)), [false, true]);

        copies.add(NodeId(3), &[]).unwrap();
        assert!(copies.has_majority_of(&set, first));
    }

    #[test]
    fn each_region_needs_a_majority() {
        let owners: Vec<NodeId> = (1..=5).map(NodeId).collect();
        let regions = owners.iter().map(|node| (*node, if node.0 <= 3 { "eu" } else { "us" }.to_owned()));
        let (regions, ranges) = (regions.collect(), vec![RingRange::new(MAX_TOKEN, owners.clone())]);
        let ring = Ring { regions, ranges, ..Ring::of_one(NodeId(1), String::new()) };
        let without = |absent: &[u64]| has_rows(&ring, &|node| !absent.contains(&node.0));
        assert!(without(&[]) && without(&[3]) && without(&[6]));
        assert!(!without(&[1, 2]) && !without(&[5]));
    }
}

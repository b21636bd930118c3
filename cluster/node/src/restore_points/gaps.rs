//! Finds the data that a restore point may lack, because some nodes took no part.

use api::{RangeStore, Ring, Schema, Topics};
use core_types::NodeId;
use multi_raft::replica::ReplicaStatus;

/// Maximum number of keyspaces, and of topics, that are named.
const NAMED_MAX: usize = 20;

/// Returns whether the present nodes can elect a leader of a Raft group. During a change of its members, this takes a
/// majority of the old voters and of the new ones.
pub fn has_majority_of_voters(group: &ReplicaStatus, is_present: &dyn Fn(NodeId) -> bool) -> bool {
    has_majority(&group.members.voters, is_present) && has_majority(&group.outgoing_voters, is_present)
}

/// Returns whether more than half of `replicas` are present. Each write that a majority has confirmed is then on a
/// present replica.
fn has_majority<'a>(
    replicas: impl IntoIterator<Item = &'a NodeId>,
    is_present: &dyn Fn(NodeId) -> bool,
) -> bool {
    let (present, absent): (Vec<NodeId>, Vec<NodeId>) =
        replicas.into_iter().partition(|node| is_present(**node));
    absent.is_empty() || present.len() > absent.len()
}

/// Names the keyspaces and topics in which a range or a partition lacks a majority of its replicas. Adds "objects" if a
/// volume or a range of their index lacks one, and "ranges of SQL" if one of these does.
pub(super) fn find(
    schema: &Schema,
    topics: &Topics,
    cluster: &api::Cluster,
    is_present: &dyn Fn(NodeId) -> bool,
) -> Vec<String> {
    let keyspaces = schema.keyspaces.values();
    let keyspaces =
        keyspaces.filter(|keyspace| !keyspace.tables.is_empty() && !has_rows(&keyspace.ring, is_present));
    let is_complete = |set: &api::ReplicaSet| {
        has_majority(&set.replicas, is_present) && has_majority(set.wanted(), is_present)
    };
    let topics = topics.iter().filter(|topic| !topic.partitions.iter().all(is_complete));
    let has_ranges = |store: RangeStore| cluster.ranges.iter().filter(|it| store.has(it)).all(is_complete);
    let has_objects = has_ranges(RangeStore::Objects) && cluster.volumes.iter().all(is_complete);
    let others = [(has_objects, api::OBJECTS), (has_ranges(RangeStore::Sql), "ranges of SQL")].into_iter();
    let others = others.filter(|(is_there, _)| !is_there).map(|(_, name)| name.to_owned()).collect();
    let keyspaces = keyspaces.map(|keyspace| format!("keyspace {}", keyspace.name));
    let topics = topics.map(|topic| format!("topic {}", topic.name));
    [shorten(keyspaces.collect(), "keyspaces"), shorten(topics.collect(), "topics"), others].concat()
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
    use api::RingRange;
    use core_types::MAX_TOKEN;

    use super::*;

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

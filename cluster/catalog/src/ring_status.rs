//! Says how far the change of a keyspace's owners is, which nodes it waits for, and which tables have lost rows.

use std::collections::{BTreeMap, BTreeSet};

use api::{ChangeStage, Cluster, Keyspace, NodeState, ReplicationFactors, Ring, RingChange};
use core_types::{MAX_TOKEN, MIN_TOKEN, NodeId};

use crate::{ring_change::is_move_planned, ring_placement};

/// Stage of a change that is necessary and has not begun yet.
const WAITING: &str = "waiting";

/// Returns the names of the tables that have lost all copies of some rows.
pub fn lost_tables(keyspace: &Keyspace) -> impl Iterator<Item = &str> {
    let lost =
        keyspace.tables.values().filter(|table| keyspace.ring.is_lost(table.id, MIN_TOKEN..=MAX_TOKEN));
    lost.map(|table| table.name.as_str())
}

/// Returns whether rows have fewer copies than their replication settings and the present nodes allow.
pub fn lacks_copies(keyspace: &Keyspace, cluster: &Cluster) -> bool {
    let copies = |ring: &Ring| ring.ranges.iter().map(|range| ring.readers(range).len()).min();
    copies(&keyspace.ring)
        < copies(&ring_placement::place(&cluster.nodes, &keyspace.replication, keyspace.ring.version))
}

/// Returns the share of all stored copies of a keyspace's rows that each node must still get for the present members.
pub fn shares_to_copy(keyspace: &Keyspace, cluster: &Cluster) -> BTreeMap<NodeId, f64> {
    let ring = &keyspace.ring;
    let target = ring_placement::place(&cluster.nodes, &keyspace.replication, ring.version);
    let mut shares = BTreeMap::new();
    let mut stored = 0.0;
    let mut first = MIN_TOKEN;
    for last in BTreeSet::from_iter(ring.ranges.iter().chain(&target.ranges).map(|range| range.last)) {
        let range = ring.range_of(last);
        let copied = range.change.iter().filter(|change| change.is_copied).flat_map(|change| &change.new);
        let holders = BTreeSet::from_iter(ring.readers(range).iter().chain(copied));
        let tokens = last.abs_diff(std::mem::replace(&mut first, last)) as f64;
        stored += tokens * holders.len() as f64;
        for node in target.range_of(last).owners.iter().filter(|node| !holders.contains(node)) {
            *shares.entry(*node).or_default() += tokens;
        }
    }
    shares.values_mut().for_each(|tokens| *tokens /= stored);
    shares
}

/// Returns the nodes that are down, and without which the change or the removal of old rows cannot begin or go on.
pub fn waits_for(keyspace: &Keyspace, cluster: &Cluster) -> BTreeSet<NodeId> {
    let (alive, down) = cluster.remaining_nodes().map(|node| node.id).partition(|id| cluster.is_live(*id));
    let mut awaited = awaited_nodes(&keyspace.ring, &alive, &down);
    if stage(keyspace, cluster) == Some(WAITING) {
        // Nearly every change gives rows to all nodes that stay, and it does not begin before these are alive.
        let staying = cluster.remaining_nodes().filter(|node| node.state != NodeState::Decommissioning);
        awaited.extend(staying.map(|node| node.id).filter(|id| down.contains(id)));
    }
    awaited
}

/// Returns the stage of the change. Returns `None` if no change is planned or running.
pub fn stage(keyspace: &Keyspace, cluster: &Cluster) -> Option<&'static str> {
    let waiting = || is_move_planned(cluster, keyspace).then_some(WAITING);
    keyspace.ring.stage().map(ChangeStage::name).or_else(waiting)
}

/// Returns the nodes of `down` that must return before all ranges can be copied, and before all former owners have
/// removed their rows. Nodes that are neither `alive` nor `down` have left the cluster.
pub fn awaited_nodes(ring: &Ring, alive: &BTreeSet<NodeId>, down: &BTreeSet<NodeId>) -> BTreeSet<NodeId> {
    let mut awaited: BTreeSet<NodeId> = ring.former_owners.intersection(down).copied().collect();
    let Some(RingChange { stage: ChangeStage::Copying, replication, .. }) = &ring.change else {
        return awaited;
    };
    let counts_by_region = [&ring.replication, replication]
        .map(|replication| !ReplicationFactors::of(replication).by_region.is_empty());
    for change in ring.owner_changes().filter(|change| !change.is_copied) {
        let sides = [(&change.old, &change.new), (&change.new, &change.old)];
        for ((owners, others), counts_by_region) in sides.into_iter().zip(counts_by_region) {
            // All owners that change must take part, and a majority of the others.
            let has_majority = |owner: &NodeId| {
                let region = |node: &NodeId| ring.regions.get(node).filter(|_| counts_by_region);
                let peers = owners.iter().filter(|peer| region(peer) == region(owner));
                peers.clone().filter(|peer| alive.contains(peer)).count() * 2 > peers.count()
            };
            let is_needed = |owner: &&NodeId| !others.contains(owner) || !has_majority(owner);
            awaited.extend(owners.iter().filter(|owner| down.contains(owner)).filter(is_needed));
        }
    }
    awaited
}

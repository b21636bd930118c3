//! Estimates the bytes that must still move between the nodes.

use std::collections::BTreeMap;

use api::{ReplicaSet, Topics};
use catalog::{
    replica_moves::MoveAction,
    replica_placement::{Movable, pending_moves},
    ring_status,
};
use core_types::{GroupId, NodeId};

use super::Census;

/// Holds the nodes to which each replica set moves, or will move.
#[derive(Default)]
pub(crate) struct PendingMoves {
    /// The moves of partitions and ranges.
    pub(crate) groups: BTreeMap<GroupId, Vec<NodeId>>,
    pub(crate) volumes: BTreeMap<GroupId, Vec<NodeId>>,
}

fn partitions(topics: &Topics) -> impl Iterator<Item = &ReplicaSet> {
    topics.iter().flat_map(|topic| &topic.partitions)
}

impl Census {
    pub(crate) fn pending_moves(&self) -> PendingMoves {
        let cluster = &self.cluster;
        let targets = |kind, sets: &mut dyn Iterator<Item = &ReplicaSet>| {
            let running = sets.filter(|set| set.is_moving()).map(|set| (set.group, set.wanted().to_vec()));
            let planned = pending_moves(cluster, kind).into_iter().filter_map(|step| match step.action {
                MoveAction::Begin(target) => Some((step.group, target)),
                _ => None,
            });
            BTreeMap::from_iter(running.chain(planned))
        };
        let mut groups = targets(Movable::Partitions(&self.topics), &mut partitions(&self.topics));
        groups.extend(targets(Movable::Ranges, &mut cluster.ranges.iter()));
        PendingMoves { groups, volumes: targets(Movable::Volumes, &mut cluster.volumes.iter()) }
    }

    /// Returns the bytes that each node gets by `moves`, and as rows of tables. A replica that is being copied counts in full.
    pub(crate) fn incoming_bytes(&self, moves: &PendingMoves) -> BTreeMap<NodeId, u64> {
        let cluster = &self.cluster;
        let mut incoming = BTreeMap::new();
        let mut add =
            |set: &ReplicaSet, target: Option<&Vec<NodeId>>, bytes_on: &dyn Fn(NodeId) -> Option<u64>| {
                for node in target.into_iter().flatten().filter(|node| !set.replicas.contains(node)) {
                    *incoming.entry(*node).or_default() +=
                        set.replicas.iter().filter_map(|node| bytes_on(*node)).max().unwrap_or(0);
                }
            };
        for set in partitions(&self.topics).chain(&*cluster.ranges) {
            let bytes_on = |node| self.reports.get(&node)?.sizes.replicas.get(&set.group).copied();
            add(set, moves.groups.get(&set.group), &bytes_on);
        }
        // New chunks go to random volumes, so all have about the same size.
        let replicas: usize = cluster.volumes.iter().map(|volume| volume.replicas.len()).sum();
        let chunk_bytes: u64 = self.reports.values().map(|report| report.sizes.chunks).sum();
        for volume in cluster.volumes.iter() {
            add(volume, moves.volumes.get(&volume.group), &|_| Some(chunk_bytes / replicas as u64));
        }
        for keyspace in self.schema.keyspaces.values().filter(|it| ring_status::stage(it, cluster).is_some())
        {
            let ids = keyspace.tables.values().flat_map(|table| table.data_ids());
            let sizes = ids
                .flat_map(|id| self.reports.values().filter_map(move |report| report.sizes.tables.get(&id)));
            let stored_bytes = sizes.sum::<u64>() as f64;
            for (node, share) in ring_status::shares_to_copy(keyspace, cluster) {
                *incoming.entry(node).or_default() += (share * stored_bytes) as u64;
            }
        }
        incoming
    }
}

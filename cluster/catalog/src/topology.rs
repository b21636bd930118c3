//! Rates how well replicas are spread over machines, regions and zones. Groups, ranges, partitions and volumes use this rating.
//! The ring of CQL follows Cassandra's rules instead.
//!
//! The goals are, in this order:
//!
//! 1. *Machines.* No two replicas share one.
//! 2. *Regions.* With three or more, no region has a majority of the voters. With two, the same region has all majorities, so
//!    the cluster survives the loss of the other one. The [home](crate::home_region) has a voter.
//! 3. *Zones.* A zone gets no more replicas than necessary.
//! 4. The preferred leader is at home.

use std::collections::{BTreeMap, BTreeSet};

use api::{Cluster, NodeDescriptor, NodeState};
use core_types::NodeId;

use crate::cluster_settings::home_region;

/// The regions, zones and machines of a cluster. They are numbered in the order of their oldest nodes.
pub(crate) struct Topology {
    /// The region, the zone and the machine of each node, also of those that have left.
    places: BTreeMap<NodeId, (usize, usize, usize)>,
    /// The number of active nodes in each region that has some.
    in_regions: BTreeMap<usize, usize>,
    /// The same for zones.
    in_zones: BTreeMap<usize, usize>,
    /// The same for machines.
    on_machines: BTreeMap<usize, usize>,
    home: Option<usize>,
    /// The region that has all majorities, if there are fewer than three.
    main: Option<usize>,
}

/// Measures the flaws of a list of replicas. A lower value is better, and the first field counts most.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Crowding {
    /// Number of the pairs of replicas on one machine.
    on_machines: usize,
    /// Crowding of the voters in regions, and in zones.
    of_voters: (usize, usize),
    /// The same for all replicas.
    of_all: (usize, usize),
}

/// Returns the position of `item` in `known`, after adding it if necessary.
fn number_of<T: PartialEq>(known: &mut Vec<T>, item: T) -> usize {
    known.iter().position(|other| *other == item).unwrap_or_else(|| {
        known.push(item);
        known.len() - 1
    })
}

/// Returns how often each number occurs.
fn tally(numbers: impl Iterator<Item = usize>) -> BTreeMap<usize, usize> {
    let mut counts = BTreeMap::new();
    numbers.for_each(|number| *counts.entry(number).or_insert(0) += 1);
    counts
}

impl Topology {
    pub(crate) fn of(cluster: &Cluster) -> Topology {
        let (mut regions, mut zones, mut places) = (Vec::new(), Vec::new(), BTreeMap::new());
        let mut machines = Vec::new();
        for node @ NodeDescriptor { id, locality, .. } in &cluster.nodes {
            let region = number_of(&mut regions, locality.region.as_str());
            let zone = number_of(&mut zones, (&locality.region, &locality.zone));
            places.insert(*id, (region, zone, number_of(&mut machines, node.machine())));
        }
        let places_if = |counts: fn(NodeState) -> bool| {
            Vec::from_iter(
                cluster.nodes.iter().filter(|node| counts(node.state)).map(|node| places[&node.id]),
            )
        };
        let active = places_if(|state| state == NodeState::Active);
        // A node that joins counts already, so that the replacement of a node moves no majority. A new region does not.
        let mut staying = places_if(|state| matches!(state, NodeState::Active | NodeState::Joining));
        let joined = places_if(|state| state != NodeState::Joining);
        staying.retain(|place| joined.iter().any(|other| other.0 == place.0));
        let by_region = tally(staying.iter().map(|place| place.0));
        let home =
            home_region(&cluster.settings).and_then(|home| regions.iter().position(|name| *name == home));
        let home = home.filter(|home| by_region.contains_key(home));
        // A single node cannot have most of three replicas.
        let rank = |(region, size): &(&usize, &usize)| (**size < 2, Some(**region) != home);
        let main =
            by_region.iter().min_by_key(rank).map(|(region, _)| *region).filter(|_| by_region.len() < 3);
        let (in_regions, in_zones) =
            (tally(active.iter().map(|place| place.0)), tally(active.iter().map(|place| place.1)));
        let on_machines = tally(active.iter().map(|place| place.2));
        Topology { places, in_regions, in_zones, on_machines, home, main }
    }

    fn region(&self, node: NodeId) -> Option<usize> {
        self.places.get(&node).map(|(region, ..)| *region)
    }

    /// Returns whether a node is on the machine of one of `others`.
    pub(crate) fn shares_machine(&self, node: NodeId, others: &[NodeId]) -> bool {
        let machine = |node: &NodeId| self.places.get(node).map(|(.., machine)| *machine);
        others.iter().any(|other| machine(other) == machine(&node))
    }

    /// Returns whether the cluster has a home, and the node is elsewhere.
    pub(crate) fn is_away(&self, node: NodeId) -> bool {
        self.home.is_some() && self.region(node) != self.home
    }

    /// Returns whether `count` voters can be spread as well as three. For example, five cannot if two of three regions
    /// have only one node.
    pub(crate) fn has_room_for(&self, count: usize) -> bool {
        let can_share = |sizes: &BTreeMap<usize, usize>| {
            sizes.len() < 3 || sizes.values().map(|size| (count / 2).min(*size)).sum::<usize>() >= count
        };
        let fits_main = self.main.is_none_or(|main| self.in_regions.get(&main) > Some(&(count / 2)));
        count <= 3
            || fits_main && [&self.in_regions, &self.in_zones, &self.on_machines].into_iter().all(can_share)
    }

    /// Returns whether most of `count` voters are among `nodes`, and in a region that should not have a majority.
    pub(crate) fn has_wrong_majority(&self, nodes: &[NodeId], count: usize) -> bool {
        let regions = BTreeSet::from_iter(nodes.iter().map(|node| self.region(*node)));
        let has_most = |region| nodes.iter().filter(|node| self.region(**node) == region).count() > count / 2;
        regions.into_iter().any(|region| region != self.main && has_most(region))
    }

    /// Rates `replicas`, of which the first `voters` vote. Each pair of them in one region, zone or machine adds to the result.
    pub(crate) fn crowding(&self, replicas: &[NodeId], voters: usize) -> Crowding {
        let mut crowding = Crowding::default();
        let place = |node: &NodeId| self.places.get(node).copied().unwrap_or_default();
        for (position, (region, zone, machine)) in replicas.iter().map(place).enumerate() {
            let earlier = replicas[..position].iter().map(place);
            // Among regions with equally many replicas, the next one goes to the preferred region.
            let is_second = self.main.or(self.home).is_some_and(|preferred| preferred != region);
            let in_region =
                2 * earlier.clone().filter(|other| other.0 == region).count() + usize::from(is_second);
            crowding.on_machines += earlier.clone().filter(|other| other.2 == machine).count();
            crowding.of_all.0 += in_region;
            crowding.of_all.1 += earlier.filter(|other| other.1 == zone).count();
            if position < voters {
                crowding.of_voters = crowding.of_all;
            }
        }
        crowding
    }
}

#[cfg(test)]
mod tests;

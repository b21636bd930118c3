//! Rates how well replicas are spread over regions and zones. Each kind of placement uses this one rating.
//!
//! The goals are, in this order:
//!
//! 1. *Regions.* With three or more, no region has a majority of the voters. With two, the same region has all majorities, so
//!    the cluster survives the loss of the other one. The [home](crate::home_region) has a voter.
//! 2. *Zones.* A zone gets no more replicas than necessary.
//! 3. The preferred leader is at home.

use std::collections::{BTreeMap, BTreeSet};

use api::{Cluster, NodeDescriptor, NodeState, VersionRange};
use core_types::NodeId;

use crate::cluster_settings::home_region;

/// The regions and zones of a cluster. Both are numbered in the order of their oldest nodes.
pub(crate) struct Topology {
    /// The region and the zone of each node, also of those that have left.
    places: BTreeMap<NodeId, (usize, usize)>,
    /// Limits the number of voters. It has the number of nodes in each of three or more regions, or else in each of three or
    /// more zones of the only region. With two regions, it has only the number in the main one.
    sizes: Vec<usize>,
    home: Option<usize>,
    /// The region that has all majorities, if there are fewer than three.
    main: Option<usize>,
    /// `true` while nodes of release 0.1.0 may plan. They ignore regions, and rate a learner as a voter. Other nodes must
    /// not wait for moves that these never begin.
    has_first_release: bool,
}

/// Measures the flaws of a list of replicas. A lower value is better, and the first field counts most.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Crowding {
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

impl Topology {
    pub(crate) fn of(cluster: &Cluster) -> Topology {
        let has_first_release = cluster.version < VersionRange::AFTER_FIRST_RELEASE;
        let (mut regions, mut zones, mut places) = (Vec::new(), Vec::new(), BTreeMap::new());
        for NodeDescriptor { id, locality, .. } in &cluster.nodes {
            let region =
                number_of(&mut regions, if has_first_release { "" } else { locality.region.as_str() });
            places.insert(*id, (region, number_of(&mut zones, locality)));
        }
        // A node that joins counts already, so that the replacement of a node moves no majority.
        let staying =
            cluster.nodes.iter().filter(|node| matches!(node.state, NodeState::Active | NodeState::Joining));
        let (mut by_region, mut by_zone) = (BTreeMap::new(), BTreeMap::new());
        for (region, zone) in staying.map(|node| places[&node.id]) {
            *by_region.entry(region).or_insert(0) += 1;
            *by_zone.entry(zone).or_insert(0) += 1;
        }
        let home =
            home_region(&cluster.settings).and_then(|home| regions.iter().position(|name| *name == home));
        let home = home.filter(|home| by_region.contains_key(home));
        // A single node cannot have most of three replicas.
        let rank = |(region, size): &(&usize, &usize)| (**size < 2, Some(**region) != home);
        let main =
            by_region.iter().min_by_key(rank).map(|(region, _)| *region).filter(|_| by_region.len() < 3);
        let sizes = match (by_region.len(), main) {
            _ if has_first_release => Vec::new(),
            (1, _) if by_zone.len() < 3 => Vec::new(),
            (1, _) => by_zone.into_values().collect(),
            (_, Some(main)) => vec![by_region[&main]],
            (_, None) => by_region.into_values().collect(),
        };
        Topology { places, sizes, home, main, has_first_release }
    }

    fn region(&self, node: NodeId) -> Option<usize> {
        self.places.get(&node).map(|(region, _)| *region)
    }

    /// Returns whether the cluster has a home, and the node is elsewhere.
    pub(crate) fn is_away(&self, node: NodeId) -> bool {
        self.home.is_some() && self.region(node) != self.home
    }

    /// Returns whether `count` voters can be spread as well as three. For example, five cannot if two of three regions
    /// have only one node.
    pub(crate) fn has_room_for(&self, count: usize) -> bool {
        match self.sizes[..] {
            _ if count <= 3 => true,
            [] => true,
            [of_main] => of_main > count / 2,
            _ => self.sizes.iter().map(|size| (count / 2).min(*size)).sum::<usize>() >= count,
        }
    }

    /// Returns whether most of `count` voters are among `nodes`, and in a region that should not have a majority.
    pub(crate) fn has_wrong_majority(&self, nodes: &[NodeId], count: usize) -> bool {
        let regions = BTreeSet::from_iter(nodes.iter().map(|node| self.region(*node)));
        let has_most = |region| nodes.iter().filter(|node| self.region(**node) == region).count() > count / 2;
        regions.into_iter().any(|region| region != self.main && has_most(region))
    }

    /// Rates `replicas`, of which the first `voters` vote. Each pair of them in one region or zone adds to the result.
    pub(crate) fn crowding(&self, replicas: &[NodeId], voters: usize) -> Crowding {
        let mut crowding = Crowding::default();
        let place = |node: &NodeId| self.places.get(node).copied().unwrap_or_default();
        for (position, (region, zone)) in replicas.iter().map(place).enumerate() {
            let earlier = replicas[..position].iter().map(place);
            // Among regions with equally many replicas, the next one goes to the preferred region.
            let is_second = self.main.or(self.home).is_some_and(|preferred| preferred != region);
            let in_region =
                2 * earlier.clone().filter(|other| other.0 == region).count() + usize::from(is_second);
            crowding.of_all.0 += in_region;
            crowding.of_all.1 += earlier.filter(|other| other.1 == zone).count();
            if position < voters || self.has_first_release {
                crowding.of_voters = crowding.of_all;
            }
        }
        crowding
    }
}

#[cfg(test)]
mod tests;

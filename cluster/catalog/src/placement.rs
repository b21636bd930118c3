//! Decides on which nodes the replicas of each Raft group should be. The functions are pure: their input is the
//! cluster's nodes and the current placement.
//!
//! There are two goals, in this order:
//!
//! 1. *Spread over regions and zones*, as [`Topology`] rates it, so that the loss of one costs as few voters as possible.
//! 2. *Smallest change.* Among equally well spread placements, the one that keeps the most current voters wins, because
//!    a replica on a new node needs a copy of the whole state.
//!
//! So if a new zone is added, some votes move to this zone. One rule takes precedence over both goals:
//! a [failed node](api::Cluster::failed_nodes) loses its vote if another node can take it, unless a region gains the
//! majority by this.
//!
//! **Every node has a replica of every group**: of the catalog, and of the state machines of the protocols. Any node
//! serves any client, and needs a local copy of the state for this. Only a few replicas vote, because every write waits
//! for a majority of the voters. The other replicas are learners, like ZooKeeper's observers.
//!
//! **The number of voters is odd.** Like three voters, four voters survive the loss of only one, but a write must wait
//! for one more of them. **Two nodes have one voter and one learner.** Two voters could decide only together, so the
//! loss of either would stop the group, which is twice as likely as the loss of a single voter. The learner has all the
//! data, and becomes a voter when a third node joins. If the voter's disk is lost, the learner still has a copy. An
//! operator must then decide to continue with this copy, because the learner cannot know that the voter is lost for
//! good.
//!
//! **There are fewer voters if the regions or zones cannot share more**: see [`Topology::has_room_for`].
//!
//! **Voters are not reduced while a node is joining.** For example, one of three nodes has lost its disk, and joins
//! again under a new id. Until it has joined, there are only two active nodes, and the rule above would leave a single
//! voter. Instead, the lost node keeps its vote until the new node can replace it. The lost node does not answer, but
//! the other two of the three voters still form a majority.

use std::collections::BTreeMap;

use api::{Cluster, NodeDescriptor, NodeState, Placement};
use core_types::NodeId;

use crate::topology::Topology;

/// Maximum number of voters of the catalog. Five voters survive the loss of two. With more voters, every change would
/// take longer.
const CATALOG_VOTERS: usize = 5;

/// Returns the placement of the catalog. A joining node gets a replica even before it is active, because it learns from
/// the catalog that it was accepted. A node that leaves keeps its replica as long as it stores rows or partitions
/// (`has_data`), because it learns from the catalog which nodes need them.
pub(crate) fn place_catalog(
    cluster: &Cluster,
    failed: &[NodeId],
    current: &Placement,
    has_data: impl Fn(NodeId) -> bool,
) -> Placement {
    let has_replica = |node: &NodeDescriptor| match node.state {
        NodeState::Joining | NodeState::Active => true,
        NodeState::Decommissioning => has_data(node.id),
        NodeState::Removed => false,
    };
    place_on_all_nodes(cluster, failed, current, CATALOG_VOTERS, &BTreeMap::new(), has_replica)
}

/// Returns the placement of a protocol's state machine, with up to `max_voters` voters. `load` contains the number of
/// votes that each node has in other groups. New votes go to the nodes with the fewest votes.
pub(crate) fn place_group(
    cluster: &Cluster,
    failed: &[NodeId],
    current: &Placement,
    max_voters: usize,
    load: &BTreeMap<NodeId, usize>,
) -> Placement {
    // With two nodes, all groups get the same voter. Otherwise, the cluster would survive the loss of neither node.
    let load = if members(&cluster.nodes).len() > 2 { load } else { &BTreeMap::new() };
    place_on_all_nodes(cluster, failed, current, max_voters, load, |node| node.state == NodeState::Active)
}

/// Places an odd number of voters, up to `max_voters`. Each other node for which `has_replica` returns `true` gets a
/// learner.
fn place_on_all_nodes(
    cluster: &Cluster,
    failed: &[NodeId],
    current: &Placement,
    max_voters: usize,
    load: &BTreeMap<NodeId, usize>,
    has_replica: impl Fn(&NodeDescriptor) -> bool,
) -> Placement {
    let (nodes, topology) = (&cluster.nodes, Topology::of(cluster));
    let members = members(nodes);
    let mut odd_counts = (1..=members.len().min(max_voters)).rev().filter(|count| count % 2 == 1);
    let count = odd_counts.find(|count| topology.has_room_for(*count)).unwrap_or(0);
    let mut voters = spread(&topology, members, failed, count, &current.voters, load);
    if voters.is_empty() {
        return current.clone();
    }
    if keeps_voters(nodes, current, voters.len()) {
        voters.clone_from(&current.voters);
    }
    let others = nodes.iter().filter(|node| has_replica(node)).map(|node| node.id);
    Placement { learners: sorted(others.filter(|id| !voters.contains(id)).collect()), voters }
}

/// Returns whether the current voters should stay until the joining nodes have joined, because the number of voters
/// would otherwise drop to `count` in the meantime.
fn keeps_voters(nodes: &[NodeDescriptor], current: &Placement, count: usize) -> bool {
    let coming = nodes.iter().filter(|node| node.state == NodeState::Joining).count();
    let enough = members(nodes).len() + coming >= current.voters.len();
    count < current.voters.len() && coming > 0 && enough
}

fn members(nodes: &[NodeDescriptor]) -> Vec<&NodeDescriptor> {
    nodes.iter().filter(|node| node.state == NodeState::Active).collect()
}

/// Selects `count` of the nodes `left`, each time the one that spreads the voters best. Among equally good selections,
/// prefers the one with the most nodes in `kept`. The `failed` nodes come last.
fn spread(
    topology: &Topology,
    mut left: Vec<&NodeDescriptor>,
    failed: &[NodeId],
    count: usize,
    kept: &[NodeId],
    load: &BTreeMap<NodeId, usize>,
) -> Vec<NodeId> {
    let mut selected = Vec::new();
    while selected.len() < count {
        let cost = |id: NodeId| {
            let with_node = [&selected[..], &[id]].concat();
            let votes = load.get(&id).copied().unwrap_or(0);
            let crowding = topology.crowding(&with_node, count);
            (
                topology.has_wrong_majority(&with_node, count),
                failed.contains(&id),
                crowding,
                !kept.contains(&id),
                votes,
                id,
            )
        };
        let Some(next) = (0..left.len()).min_by_key(|at| cost(left[*at].id)) else { break };
        selected.push(left.swap_remove(next).id);
    }
    sorted(selected)
}

fn sorted(mut ids: Vec<NodeId>) -> Vec<NodeId> {
    ids.sort_unstable();
    ids
}

#[cfg(test)]
pub(crate) mod tests {
    use std::collections::BTreeSet;

    use api::{Locality, VersionRange};
    use proptest::{collection::vec, prelude::*, sample::select};

    use super::*;

    /// Returns the placement of the catalog in a cluster without rows.
    fn place_catalog(nodes: &[NodeDescriptor], current: &Placement) -> Placement {
        super::place_catalog(&cluster_of(nodes), &[], current, |_| false)
    }

    fn cluster_of(nodes: &[NodeDescriptor]) -> Cluster {
        Cluster { nodes: nodes.to_vec(), ..crate::testing::cluster(&[]) }
    }

    fn place_group(
        nodes: &[NodeDescriptor],
        current: &Placement,
        voters: usize,
        load: &BTreeMap<NodeId, usize>,
    ) -> Placement {
        super::place_group(&cluster_of(nodes), &[], current, voters, load)
    }

    pub(crate) fn node(id: u64, zone: &str, state: NodeState) -> NodeDescriptor {
        NodeDescriptor {
            id: NodeId(id),
            host_uuid: u128::from(id),
            locality: Locality::new("r", zone),
            state,
            version_range: VersionRange::BUILD,
            tokens: Vec::new(),
            addresses: [].into(),
            security: None,
        }
    }

    pub(crate) fn nodes() -> impl Strategy<Value = Vec<NodeDescriptor>> {
        let states = vec![
            NodeState::Active,
            NodeState::Active,
            NodeState::Active,
            NodeState::Joining,
            NodeState::Decommissioning,
            NodeState::Removed,
        ];
        vec((select(vec!["a", "b", "c", "d"]), select(states)), 1..10)
            .prop_map(|nodes| (1..).zip(nodes).map(|(id, (zone, state))| node(id, zone, state)).collect())
    }

    fn replicas() -> impl Strategy<Value = Placement> {
        let ids = || proptest::collection::btree_set(1..12u64, 0..6);
        (ids(), ids()).prop_map(|(voters, learners)| Placement {
            learners: learners.difference(&voters).copied().map(NodeId).collect(),
            voters: voters.into_iter().map(NodeId).collect(),
        })
    }

    /// Returns how many of the nodes `ids` are in each zone, in descending order. The result is the same for all
    /// selections that are spread equally evenly.
    fn shares(nodes: &[NodeDescriptor], ids: &[NodeId]) -> Vec<usize> {
        let mut zones: BTreeMap<&Locality, usize> = BTreeMap::new();
        for node in nodes.iter().filter(|node| ids.contains(&node.id)) {
            *zones.entry(&node.locality).or_default() += 1;
        }
        let mut shares: Vec<usize> = zones.into_values().collect();
        shares.sort_unstable_by_key(|share| std::cmp::Reverse(*share));
        shares
    }

    /// Returns all subsets of `members` with `count` elements.
    fn sets(members: &[NodeId], count: usize) -> Vec<Vec<NodeId>> {
        let all = 0..1u32 << members.len();
        let of = |bits: u32| (0..members.len()).filter(move |at| bits >> at & 1 == 1);
        all.filter(|bits| bits.count_ones() as usize == count)
            .map(|bits| of(bits).map(|at| members[at]).collect())
            .collect()
    }

    proptest! {
        /// Compares the result with all other sets of voters. No other set is spread more evenly, and no equally even
        /// set keeps more of the current voters.
        #[test]
        fn voters_are_spread_evenly_with_the_smallest_change(nodes in nodes(), current in replicas()) {
            let members: Vec<NodeId> = members(&nodes).iter().map(|node| node.id).collect();
            for (wanted, limit) in
                [(place_catalog(&nodes, &current), 5), (place_group(&nodes, &current, 3, &BTreeMap::new()), 3)]
            {
                if members.is_empty() {
                    prop_assert_eq!(&wanted, &current);
                    continue;
                }
                let count = wanted.voters.len();
                let topology = Topology::of(&cluster_of(&nodes));
                let fits = |count: &usize| *count <= members.len().min(limit) && topology.has_room_for(*count);
                let most = [5, 3, 1].into_iter().find(fits).unwrap_or(0);
                if keeps_voters(&nodes, &current, most) {
                    prop_assert_eq!(wanted.voters, current.voters.clone());
                    continue;
                }
                prop_assert_eq!(count, most);
                let our_shares = shares(&nodes, &wanted.voters);
                let kept = |set: &[NodeId]| set.iter().filter(|id| current.voters.contains(id)).count();
                for other in sets(&members, count) {
                    let other_shares = shares(&nodes, &other);
                    prop_assert!(our_shares <= other_shares, "{:?} is more even than {:?}", other, wanted);
                    prop_assert!(other_shares != our_shares || kept(&other) <= kept(&wanted.voters));
                }
            }
        }

        /// Calculating a placement again changes nothing, whatever the load. Every active node has a replica.
        #[test]
        fn a_placement_is_stable(nodes in nodes(), current in replicas(), loads in vec(0..9usize, 12)) {
            let load: BTreeMap<NodeId, usize> = (0..).map(NodeId).zip(loads).collect();
            let catalog = place_catalog(&nodes, &current);
            prop_assert_eq!(place_catalog(&nodes, &catalog), catalog.clone());
            let machine = place_group(&nodes, &current, 3, &load);
            prop_assert_eq!(place_group(&nodes, &machine, 3, &BTreeMap::new()), machine.clone());
            let members: BTreeSet<NodeId> = super::members(&nodes).iter().map(|node| node.id).collect();
            if !members.is_empty() && !nodes.iter().any(|node| node.state == NodeState::Joining) {
                for placed in [catalog, machine] {
                    let all: BTreeSet<NodeId> = placed.voters.into_iter().chain(placed.learners).collect();
                    prop_assert_eq!(&all, &members);
                }
            }
        }
    }

    fn ids(replicas: &Placement) -> (Vec<u64>, Vec<u64>) {
        let plain = |ids: &[NodeId]| ids.iter().map(|id| id.0).collect();
        (plain(&replicas.voters), plain(&replicas.learners))
    }

    #[test]
    fn placements_follow_a_cluster_that_grows_and_shrinks() {
        use NodeState::{Active, Decommissioning, Joining, Removed};
        let mut nodes = vec![node(1, "a", Active)];
        let mut current = place_catalog(&nodes, &Placement::default());
        assert_eq!(ids(&current), (vec![1], vec![]));
        nodes.push(node(2, "a", Joining));
        current = place_catalog(&nodes, &current);
        assert_eq!(ids(&current), (vec![1], vec![2]), "a joining node becomes a learner");
        nodes[1].state = Active;
        current = place_catalog(&nodes, &current);
        assert_eq!(ids(&current), (vec![1], vec![2]), "of two nodes only one votes");
        nodes.push(node(3, "b", Active));
        current = place_catalog(&nodes, &current);
        assert_eq!(ids(&current), (vec![1, 2, 3], vec![]));
        nodes.push(node(4, "c", Active));
        current = place_catalog(&nodes, &current);
        assert_eq!(ids(&current), (vec![1, 3, 4], vec![2]), "a vote moves to the new zone");
        nodes[2].state = Removed;
        current = place_catalog(&nodes, &current);
        assert_eq!(ids(&current), (vec![1, 2, 4], vec![]));
        nodes[3].state = Removed;
        nodes.push(node(5, "c", Joining));
        current = place_catalog(&nodes, &current);
        assert_eq!(
            ids(&current),
            (vec![1, 2, 4], vec![5]),
            "the removed node keeps its vote until the new one has joined"
        );
        let machine = place_group(&nodes, &current, 3, &BTreeMap::new());
        assert_eq!(
            ids(&machine),
            (vec![1, 2, 4], vec![]),
            "a joining node gets no replica of this group yet"
        );
        nodes[4].state = Active;
        current = place_catalog(&nodes, &current);
        assert_eq!(ids(&current), (vec![1, 2, 5], vec![]));

        nodes[0].state = Decommissioning;
        let with_rows = super::place_catalog(&cluster_of(&nodes), &[], &current, |id| id == NodeId(1));
        assert_eq!(ids(&with_rows), (vec![2], vec![1, 5]), "node 1 must know which nodes need its rows");
        assert_eq!(ids(&place_catalog(&nodes, &with_rows)), (vec![2], vec![5]));

        let load = [(NodeId(1), 9)].into();
        let nodes: Vec<NodeDescriptor> = (1..5).map(|id| node(id, "a", Active)).collect();
        assert_eq!(ids(&place_group(&nodes, &Placement::default(), 3, &load)), (vec![2, 3, 4], vec![1]));
    }

    #[test]
    fn all_groups_keep_the_same_voter_when_three_nodes_become_two() {
        let nodes = [
            node(1, "a", NodeState::Active),
            node(2, "b", NodeState::Active),
            node(3, "c", NodeState::Removed),
        ];
        let current = Placement { voters: crate::testing::ids(&[1, 2, 3]), learners: Vec::new() };
        let load = [(NodeId(1), 4), (NodeId(2), 3)].into();
        assert_eq!(place_group(&nodes, &current, 3, &load), place_catalog(&nodes, &current));
    }
}

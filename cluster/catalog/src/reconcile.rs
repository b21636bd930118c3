//! Decides the next step that brings the cluster closer to its desired state. Each decision depends only on the current
//! state, so there is no plan to store.
//!
//! Decisions are taken in two places:
//!
//! - The leader of the *catalog's group* decides the next command for the catalog ([`next_command`]): a cluster version
//!   that all nodes support, or the placement that follows from the current nodes.
//! - The leader of *each group* changes the group's members to match the placement ([`next_step`]). Only this leader
//!   knows which replicas are up to date. (If the catalog's leader changed the members, it would have to ask the leader
//!   of every group first, and the answers would be outdated on arrival.)
//!
//! The group stays available during all steps. A replica gets a vote only after it has caught up. All voters change
//! together by joint consensus, and only if a majority of both the old and the new voters is alive. A leader that is to
//! be removed first transfers its leadership.

use std::collections::{BTreeMap, BTreeSet};

use api::{CATALOG_GROUP, Cluster, GroupDescriptor, NodeState, Placement, ReplicaSet, Schema, on_completion};
use core_types::{GroupId, NodeId};
use multi_raft::replica::{RaftReplica, ReplicaStatus, membership::Members};

use crate::{CatalogCommand, cluster_settings, placement};

/// Maximum number of entries that a replica may still lack when it becomes a voter. The new voter will receive these
/// entries soon.
pub const CAUGHT_UP_ENTRIES: u64 = 100;

/// Returns the next command for the catalog, if one is needed.
pub(crate) fn next_command(cluster: &Cluster, schema: &Schema) -> Option<CatalogCommand> {
    let common = cluster.remaining_nodes().map(|node| node.version_range.max).min()?;
    let all_support_it = cluster.remaining_nodes().all(|node| node.version_range.supports(common));
    if common > cluster.version && all_support_it {
        return Some(CatalogCommand::RaiseVersion(common));
    }
    let mut planned = planned_placements(cluster, schema).into_iter();
    let (group, wanted) = planned.find(|(group, wanted)| *wanted != group.placement)?;
    Some(CatalogCommand::SetPlacement { group: group.id, wanted })
}

/// Returns the placement that follows from the current nodes for each existing group, in the order in which they are set.
pub fn planned_placements<'c>(
    cluster: &'c Cluster,
    schema: &Schema,
) -> Vec<(&'c GroupDescriptor, Placement)> {
    let mut load: BTreeMap<NodeId, usize> = BTreeMap::new();
    for group in cluster.groups.iter().filter(|group| group.id != CATALOG_GROUP) {
        for id in &group.placement.voters {
            *load.entry(*id).or_default() += 1;
        }
    }
    // A group with a `creator` does not exist yet, and gets its other replicas later.
    let mut groups: Vec<_> = cluster.groups.iter().filter(|group| group.creator.is_none()).collect();
    // A node that leaves learns from the catalog that it must hand over the groups that it leads.
    if cluster.nodes.iter().any(|node| node.state == NodeState::Decommissioning) {
        groups.sort_by_key(|group| group.id == CATALOG_GROUP);
    }
    groups
        .into_iter()
        .map(|group| (group, wanted(cluster, schema, group.id, &group.placement, &load)))
        .collect()
}

fn wanted(
    cluster: &Cluster,
    schema: &Schema,
    group: GroupId,
    current: &Placement,
    load: &BTreeMap<NodeId, usize>,
) -> Placement {
    // Without a majority, the group could not change its voters.
    let live = cluster.live_nodes.keys().copied().chain([cluster.local]).collect();
    let can_change = majority_is_alive(&current.voters.iter().copied().collect(), &live);
    let failed = if can_change { &cluster.failed_nodes[..] } else { &[] };
    if group == CATALOG_GROUP {
        placement::place_catalog(cluster, failed, current, |node| cluster.stores_data_on(schema, node))
    } else {
        placement::place_group(cluster, failed, current, cluster_settings::voters(&cluster.settings), load)
    }
}

/// The members of a group as its leader sees them, while no joint change is in progress.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObservedGroup {
    /// Id of the leader, which provides this data.
    pub leader: NodeId,
    pub voters: BTreeSet<NodeId>,
    pub learners: BTreeSet<NodeId>,
    /// Replicas that have all or nearly all committed entries, including the leader.
    pub caught_up: BTreeSet<NodeId>,
}

impl ObservedGroup {
    /// Describes a group by the status of its replica on the node `leader`.
    pub fn new(status: &ReplicaStatus, leader: NodeId) -> ObservedGroup {
        let near = status.commit_index.saturating_sub(CAUGHT_UP_ENTRIES).max(1);
        let caught_up = status.match_indexes.iter().filter(|(_, matched)| *matched >= near);
        let Members { voters, learners } = status.members.clone();
        ObservedGroup { leader, voters, learners, caught_up: caught_up.map(|(node, _)| *node).collect() }
    }

    /// Returns whether a move to the nodes `target` can finish: they are the members, and have caught up.
    pub fn has_moved_to(&self, target: &[NodeId]) -> bool {
        let wanted = Members::from(ReplicaSet::placement_of(target));
        (&wanted.voters, &wanted.learners) == (&self.voters, &self.learners)
            && target.iter().all(|node| self.caught_up.contains(node))
    }
}

/// Next step in the change of a group's members.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum MembershipStep {
    /// Make these nodes the members of the group.
    Members { voters: BTreeSet<NodeId>, learners: BTreeSet<NodeId> },
    /// Transfer the leadership to this node.
    Transfer { to: NodeId },
}

impl MembershipStep {
    /// Begins the step on the leader's replica. A step that fails is found again later.
    pub fn execute(self, leader: &mut RaftReplica) {
        match self {
            MembershipStep::Members { voters, learners } => {
                leader.change_members(&Members { voters, learners }, on_completion(drop));
            }
            MembershipStep::Transfer { to } => leader.transfer_leadership(to, on_completion(drop)),
        }
    }
}

/// Returns the next step that brings a group closer to its placement `wanted`. Returns `None` if the group already
/// matches the placement, or must wait. `live` contains the nodes that are alive.
pub(crate) fn next_step(
    wanted: &Placement,
    actual: &ObservedGroup,
    live: &BTreeSet<NodeId>,
) -> Option<MembershipStep> {
    let ObservedGroup { leader, voters, learners, caught_up } = actual;
    let goal: BTreeSet<NodeId> = wanted.voters.iter().copied().collect();
    let all: BTreeSet<NodeId> = wanted.learners.iter().copied().chain(goal.iter().copied()).collect();
    if goal.is_empty() || !majority_is_alive(voters, live) {
        return None;
    }
    // Add new replicas as learners first. Add only one learner at a time, because each new replica receives a copy of
    // the whole state.
    let is_new = |id: &&NodeId| live.contains(id) && !voters.contains(id) && !learners.contains(id);
    if let Some(id) = all.iter().find(is_new) {
        let learners = learners.iter().copied().chain([*id]).collect();
        return Some(MembershipStep::Members { voters: voters.clone(), learners });
    }
    let is_ready = |id: &&NodeId| live.contains(id) && caught_up.contains(id);
    if *voters != goal {
        if !goal.contains(leader)
            && let Some(to) = goal.intersection(voters).find(is_ready)
        {
            return Some(MembershipStep::Transfer { to: *to });
        }
        return change_voters(&goal, actual, live)
            .filter(|_| goal.difference(voters).all(|id| is_ready(&id)));
    }
    let obsolete = learners.difference(&all).next()?;
    let learners = learners.iter().copied().filter(|id| id != obsolete).collect();
    Some(MembershipStep::Members { voters: voters.clone(), learners })
}

/// Returns the change to the voters `goal`. Former voters become learners. If the leader is not in `goal`, it keeps its
/// vote for one more step, because no other current voter can replace it as the leader yet.
fn change_voters(
    goal: &BTreeSet<NodeId>,
    actual: &ObservedGroup,
    live: &BTreeSet<NodeId>,
) -> Option<MembershipStep> {
    let mut next = goal.clone();
    if !goal.contains(&actual.leader) {
        next.insert(actual.leader);
    }
    if next == actual.voters || !majority_is_alive(&next, live) {
        return None;
    }
    let before = actual.voters.union(&actual.learners);
    let learners = before.copied().filter(|id| !next.contains(id)).collect();
    Some(MembershipStep::Members { voters: next, learners })
}

fn majority_is_alive(voters: &BTreeSet<NodeId>, live: &BTreeSet<NodeId>) -> bool {
    voters.intersection(live).count() * 2 > voters.len()
}

#[cfg(test)]
mod tests {
    use api::{GroupDescriptor, VersionRange};
    use proptest::{collection::btree_set, prelude::*};

    use super::*;
    use crate::placement::tests::{node, nodes};

    fn ids(ids: impl IntoIterator<Item = u64>) -> BTreeSet<NodeId> {
        ids.into_iter().map(NodeId).collect()
    }

    fn has_reached(wanted: &Placement, actual: &ObservedGroup) -> bool {
        actual.voters.iter().eq(&wanted.voters) && actual.learners.iter().eq(&wanted.learners)
    }

    #[test]
    fn a_failed_node_loses_its_vote_if_the_group_has_a_majority_and_a_learner() {
        let voters_with = |size: usize, down: &[u64]| {
            let mut cluster = crate::testing::cluster(&vec![NodeState::Active; size]);
            let live = api::LiveNode { serves_clients: true, schema_version: 0 };
            cluster.live_nodes =
                (1..=5).filter(|id| !down.contains(id)).map(|id| (NodeId(id), live)).collect();
            cluster.failed_nodes = crate::testing::ids(down);
            let current = Placement { voters: crate::testing::ids(&[1, 2, 3]), learners: Vec::new() };
            BTreeSet::from_iter(
                wanted(&cluster, &Schema::default(), GroupId(1), &current, &BTreeMap::new()).voters,
            )
        };
        assert_eq!(voters_with(5, &[2]), ids([1, 3, 4]));
        assert_eq!(voters_with(5, &[2, 4]), ids([1, 3, 5]));
        assert_eq!(voters_with(3, &[2]), ids([1, 2, 3]));
        assert_eq!(voters_with(5, &[2, 3]), ids([1, 2, 3]));
    }

    /// Applies a step as a group would, and checks that the step is allowed.
    fn take(step: MembershipStep, actual: &mut ObservedGroup, live: &BTreeSet<NodeId>) {
        match step {
            MembershipStep::Transfer { to } => {
                assert!(actual.voters.contains(&to) && live.contains(&to) && actual.caught_up.contains(&to));
                assert_ne!(to, actual.leader);
                actual.leader = to;
            }
            MembershipStep::Members { voters, learners } => {
                assert!(majority_is_alive(&actual.voters, live) && majority_is_alive(&voters, live));
                assert!(voters.contains(&actual.leader), "the leader keeps its vote");
                assert!(voters.is_disjoint(&learners));
                let new: Vec<_> = voters.difference(&actual.voters).collect();
                assert!(new.iter().all(|id| actual.learners.contains(id) && actual.caught_up.contains(id)));
                assert!(
                    actual.voters.difference(&voters).all(|id| learners.contains(id)),
                    "former voters become learners"
                );
                assert!(
                    (voters.clone(), learners.clone()) != (actual.voters.clone(), actual.learners.clone())
                );
                (actual.voters, actual.learners) = (voters, learners);
            }
        }
        actual.caught_up =
            actual.voters.union(&actual.learners).filter(|id| live.contains(id)).copied().collect();
    }

    fn states() -> impl Strategy<Value = (Placement, ObservedGroup, BTreeSet<NodeId>)> {
        let set = |least: usize| btree_set(1..9u64, least..5);
        (set(1), set(0), set(1), set(0), btree_set(1..9u64, 0..4)).prop_flat_map(
            |(goal, follow, voters, learners, dead)| {
                let leaders: Vec<u64> = voters.iter().copied().collect();
                (Just((goal, follow, voters, learners, dead)), prop::sample::select(leaders)).prop_map(
                    |((goal, follow, voters, learners, mut dead), leader)| {
                        dead.remove(&leader);
                        let live = ids((1..9).filter(|id| !dead.contains(id)));
                        let wanted = Placement {
                            learners: ids(follow.difference(&goal).copied()).into_iter().collect(),
                            voters: ids(goal).into_iter().collect(),
                        };
                        let actual = ObservedGroup {
                            leader: NodeId(leader),
                            learners: ids(learners.difference(&voters).copied()),
                            voters: ids(voters),
                            caught_up: ids([leader]),
                        };
                        (wanted, actual, live)
                    },
                )
            },
        )
    }

    proptest! {
        /// From any initial state and with any set of dead nodes, all steps are safe, and their number is finite. If a
        /// majority was alive at the beginning and all nodes of the placement are alive, the group reaches the
        /// placement.
        #[test]
        fn a_group_reaches_its_placement_with_a_live_majority((wanted, mut actual, live) in states()) {
            let had_majority = majority_is_alive(&actual.voters, &live);
            // Live replicas catch up.
            actual.caught_up =
                actual.voters.union(&actual.learners).filter(|id| live.contains(id)).copied().collect();
            let mut steps = 0;
            while let Some(step) = next_step(&wanted, &actual, &live) {
                take(step, &mut actual, &live);
                steps += 1;
                prop_assert!(steps < 30, "the steps do not end: {:?}", actual);
            }
            let all_alive = wanted.voters.iter().chain(&wanted.learners).all(|id| live.contains(id));
            prop_assert!(had_majority || steps == 0);
            prop_assert!(!(had_majority && all_alive) || has_reached(&wanted, &actual), "{:?}", actual);
        }

        #[test]
        fn a_replica_that_lags_gets_no_vote((wanted, mut actual, live) in states()) {
            for _ in 0..30 {
                let Some(step) = next_step(&wanted, &actual, &live) else { break };
                if let MembershipStep::Members { voters, .. } = &step {
                    prop_assert!(voters.is_subset(&actual.voters));
                }
                let lag = actual.caught_up.clone();
                take(step, &mut actual, &live);
                actual.caught_up = lag;
            }
        }

        /// There are no further commands for the catalog once every group has its placement.
        #[test]
        fn the_commands_for_the_catalog_end(nodes in nodes()) {
            let group = |id| GroupDescriptor {
                id: GroupId(id),
                name: String::new(),
                placement: Placement::default(),
                creator: None,
            };
            let groups = (0..6).map(group).collect();
            let version = VersionRange::BUILD.max;
            let mut cluster = Cluster { version, nodes, groups, ..Cluster::default() };
            let mut steps = 0;
            while let Some(command) = next_command(&cluster, &Schema::default()) {
                let CatalogCommand::SetPlacement { group, wanted } = command else { panic!("{command:?}") };
                cluster.groups[group.0 as usize].placement = wanted;
                steps += 1;
                prop_assert!(steps <= 6, "each group is placed once");
            }
        }
    }

    #[test]
    fn a_leader_transfers_its_leadership_before_it_is_removed() {
        let live = ids(1..9);
        let wanted = Placement { voters: vec![NodeId(2)], learners: vec![] };
        let mut actual =
            ObservedGroup { leader: NodeId(1), voters: ids([1]), learners: ids([]), caught_up: ids([1]) };
        let mut steps = Vec::new();
        while let Some(step) = next_step(&wanted, &actual, &live) {
            steps.push(step.clone());
            take(step, &mut actual, &live);
        }
        let members = |voters: &[u64], learners: &[u64]| MembershipStep::Members {
            voters: ids(voters.iter().copied()),
            learners: ids(learners.iter().copied()),
        };
        let expected = [
            members(&[1], &[2]),
            members(&[1, 2], &[]),
            MembershipStep::Transfer { to: NodeId(2) },
            members(&[2], &[1]),
            members(&[2], &[]),
        ];
        assert_eq!(steps, expected);
    }

    #[test]
    fn a_node_leaves_the_catalog_after_the_other_groups() {
        let states = [NodeState::Active, NodeState::Active, NodeState::Decommissioning];
        let nodes = (1..).zip(states).map(|(id, state)| node(id, "a", state)).collect();
        let placement = Placement { voters: ids(1..4).into_iter().collect(), learners: vec![] };
        let group =
            |id| GroupDescriptor { id, name: String::new(), placement: placement.clone(), creator: None };
        let groups = [CATALOG_GROUP, GroupId(1), GroupId(2)].map(group).into();
        let mut cluster = Cluster { version: VersionRange::BUILD.max, nodes, groups, ..Cluster::default() };
        let mut order = Vec::new();
        while let Some(CatalogCommand::SetPlacement { group, wanted }) =
            next_command(&cluster, &Schema::default())
        {
            cluster.groups[group.0 as usize].placement = wanted;
            order.push(group);
        }
        assert_eq!(order, [GroupId(1), GroupId(2), CATALOG_GROUP]);
    }

    #[test]
    fn the_version_is_raised_once_all_nodes_support_it() {
        let mut nodes: Vec<_> = (1..4).map(|id| node(id, "a", NodeState::Active)).collect();
        for (node, max) in nodes.iter_mut().zip([2, 1, 1]) {
            node.version_range = VersionRange { min: 1, max };
        }
        let mut cluster = Cluster { version: 1, nodes, ..Cluster::default() };
        assert_eq!(next_command(&cluster, &Schema::default()), None);
        cluster.nodes[1].version_range = VersionRange { min: 1, max: 2 };
        cluster.nodes[2].state = NodeState::Removed;
        assert_eq!(next_command(&cluster, &Schema::default()), Some(CatalogCommand::RaiseVersion(2)));
    }
}

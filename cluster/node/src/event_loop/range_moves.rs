//! Moves the replicas and leaders of ranges to the nodes that the catalog has chosen: see [`catalog::replica_moves`].
//! The leaders of state machines move to the home region in the same way.
//!
//! A leader changes the members only after it has confirmed in its term that its catalog is current. So it never continues a
//! move that an earlier leader has finished or given up.

use std::sync::{
    Arc,
    atomic::{AtomicBool, Ordering},
};

use api::{CATALOG_GROUP, Cluster, NodeState, ReplicaSet, on_completion};
use catalog::{
    CatalogCommand, CurrentCatalog,
    move_timer::MoveTimer,
    reconcile::{MembershipStep, ObservedGroup},
    replica_moves::{MoveAction, MoveStep, awaits_survivor},
    replica_placement::Movable,
};
use core_types::{Error, GroupId, NodeId};
use multi_raft::replica::RaftReplica;

use super::{Event, EventLoop, Ranges};
use crate::{
    context::NodeContext,
    replica_ids::{find_replica, group_of},
};

/// Number of ticks between two steps of the moves: a tenth of a second.
const STEP_TICKS: u64 = 2;
/// Number of ticks between two plans, reports to the catalog, and requests for a leadership: half a second.
const ROUND_TICKS: u64 = 10;

#[derive(Default)]
pub(super) struct RangeMoves {
    ticks: u64,
    timer: MoveTimer,
    /// `true` while the catalog has not answered a report of the replicas that must continue alone.
    is_reporting: Arc<AtomicBool>,
}

impl EventLoop {
    /// Runs one tick for the ranges. A step that fails is found again later.
    pub(super) fn tick_ranges(&mut self) {
        self.follow_ranges();
        self.continue_survivors();
        self.ranges.moves.ticks += 1;
        if !self.ranges.moves.ticks.is_multiple_of(STEP_TICKS) {
            return;
        }
        let cluster = self.context.published.cluster();
        let is_round = self.ranges.moves.ticks.is_multiple_of(ROUND_TICKS);
        if is_round && cluster.is_unfit_to_lead(cluster.local) {
            self.resign(&cluster);
        }
        let is_staying = cluster.local_node().is_some_and(|node| node.state == NodeState::Active)
            && !self.context.is_drained.load(Ordering::Relaxed);
        let may_lead = is_staying && self.context.may_take_lead();
        if may_lead && is_round {
            self.bring_leaders_home(&cluster);
        }
        if self.ranges.known.is_empty() {
            return;
        }
        let current = self.context.published.current().expect("only a current catalog opens ranges");
        let mut unconfirmed = Vec::new();
        let mut reports = Vec::new();
        for (&id, replica) in &mut self.groups {
            let Some(number) = ReplicaSet::range_number(group_of(id)) else { continue };
            let position = number as usize - 1;
            let range = &self.ranges.known[position];
            let is_preferred = may_lead && !range.is_moving() && range.replicas[0] == cluster.local;
            let report = match replica.leading_term() {
                _ if self.ranges.survivors.contains(&position) => None,
                Some(term) if self.ranges.confirmed_terms.get(&id) != Some(&term) => {
                    unconfirmed.push((id, term));
                    None
                }
                Some(_) if !replica.is_changing() && (range.is_moving() || !is_staying) => {
                    self.driver.touch(id);
                    lead(replica, range, &current, is_staying)
                }
                None if is_preferred && !replica.is_leader() => {
                    self.driver.touch(id);
                    if !replica.campaign_if_new() && is_round {
                        request_leadership(&self.context, replica, range.group);
                    }
                    None
                }
                _ => None,
            };
            reports.extend(report.map(|action| step_of(range, position, action)));
        }
        if !unconfirmed.is_empty() {
            self.confirm_terms(unconfirmed);
        }
        if is_round && !reports.is_empty() {
            self.ranges.catalog.propose_command(&CatalogCommand::MoveReplicas(reports), on_completion(drop));
        }
        if is_round && self.groups.get(&CATALOG_GROUP).is_some_and(RaftReplica::is_leader) {
            self.plan_range_moves(current);
        }
    }

    /// Requests the leadership of the state machines that another region leads, if this node votes in the home region.
    fn bring_leaders_home(&mut self, cluster: &Cluster) {
        let Some(home) = catalog::home_region(&cluster.settings) else { return };
        let is_at_home = |id| cluster.members().any(|node| node.id == id && node.locality.region == home);
        let own = cluster.groups.iter().filter(|group| group.placement.voters.contains(&cluster.local));
        for group in own.filter(|_| is_at_home(cluster.local)) {
            let Some(replica) = self.groups.get_mut(&group.id) else { continue };
            let is_ready = replica.is_voter(cluster.local) && !replica.is_changing();
            if is_ready && replica.status().leader.is_some_and(|leader| !is_at_home(leader)) {
                request_leadership(&self.context, replica, group.id);
                self.driver.touch(group.id);
            }
        }
    }

    /// Takes the next step of each replica that must continue alone. This needs no ticks, which a single node may not have.
    pub(super) fn continue_survivors(&mut self) {
        let Ranges { known, survivors, catalog, moves, .. } = &mut self.ranges;
        let mut reports = Vec::new();
        survivors.retain(|&position| {
            let range = &known[position];
            let id = find_replica(&self.groups, known[position].group);
            let Some(replica) = self.groups.get_mut(&id) else { return false };
            self.driver.touch(id);
            if !awaits_survivor(range) {
                return !replica.continue_alone(range.moves.alone_from);
            }
            reports.extend(
                replica.durable_end().map(|last| step_of(range, position, MoveAction::ContinueAlone(last))),
            );
            true
        });
        if !reports.is_empty() && !moves.is_reporting.swap(true, Ordering::Relaxed) {
            let is_reporting = moves.is_reporting.clone();
            let completion = on_completion(move |_| is_reporting.store(false, Ordering::Relaxed));
            catalog.propose_command(&CatalogCommand::MoveReplicas(reports), completion);
        }
    }

    /// Begins the moves that the cluster needs. Plans on another thread, because all ranges are compared.
    fn plan_range_moves(&mut self, current: CurrentCatalog) {
        let RangeMoves { ticks, timer, .. } = &mut self.ranges.moves;
        if !timer.take_turn(&[current.cluster().clone() as _], *ticks) {
            return;
        }
        let catalog = self.ranges.catalog.clone();
        self.context.read_pool.submit(Box::new(move |ready| {
            let steps = ready.map(|()| current.next_moves(Movable::Ranges)).unwrap_or_default();
            if !steps.is_empty() {
                catalog.propose_command(&CatalogCommand::MoveReplicas(steps), on_completion(drop));
            }
        }));
    }
}

/// Asks for the leadership once the replica is current. A replica that lags would stop the writes while it catches up.
fn request_leadership(context: &Arc<NodeContext>, replica: &mut RaftReplica, group: GroupId) {
    let context = context.clone();
    replica.barrier(on_completion(move |result: Result<(), Error>| {
        if result.is_ok() && context.may_take_lead() {
            let to = context.published.local;
            context.post(Event::TransferLeadership { group, to, completion: on_completion(drop) });
        }
    }));
}

fn step_of(range: &ReplicaSet, position: usize, action: MoveAction) -> MoveStep {
    MoveStep { topic: None, partition: position, group: range.group, number: range.moves.number, action }
}

/// Takes the next step of a leader whose range moves, or whose node leaves. Returns the report that ends the move.
fn lead(
    replica: &mut RaftReplica,
    range: &ReplicaSet,
    current: &CurrentCatalog,
    is_staying: bool,
) -> Option<MoveAction> {
    assert!(replica.is_leader() && !replica.is_changing());
    let cluster = current.cluster();
    let status = replica.status();
    let wanted = ReplicaSet::placement_of(range.wanted());
    let actual = ObservedGroup::new(&status, cluster.local);
    let live = cluster.live_nodes.keys().copied().chain([cluster.local]).collect();
    if range.is_moving() && actual.has_moved_to(range.wanted()) {
        return Some(MoveAction::Finish(status.applied_index));
    }
    // A node that leaves loses its replica of the first range, which its leaders need.
    let is_active =
        |id: NodeId| cluster.members().any(|node| node.id == id && node.state == NodeState::Active);
    let can_lead = |id: &NodeId| *id != cluster.local && cluster.is_live(*id) && is_active(*id);
    let successor =
        actual.voters.intersection(&actual.caught_up).copied().find(can_lead).filter(|_| !is_staying);
    let transfer = successor.map(|to| MembershipStep::Transfer { to });
    transfer.or_else(|| current.next_member_step(&wanted, &actual, &live))?.execute(replica);
    None
}

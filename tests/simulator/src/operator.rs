//! Simulates the operator of the cluster, who requests a set of members and repeats the request until the group has
//! these members.
//!
//! At any time, one set of members is *wanted*. During the fault phase, faults change the wanted set. Afterwards, this
//! set consists of all nodes that are not shut down. The operator knows only what the nodes report. Requests go to any
//! running node, and may arrive late and repeatedly.
//!
//! **The core.** Each run chooses a majority of its hosts as the core. The disks of these hosts never lose data. In
//! every wanted set of members, most voters are on hosts of the core. So whichever of these sets is in force when the
//! faults end, the core alone must be able to continue. The other hosts may lose all their data, but they are never a
//! majority.

use std::collections::BTreeSet;

use core_types::{GroupId, NodeId};
use node::{Members, ReplicaStatus};

use crate::{
    coverage::CoveragePoint,
    disk_faults::DiskHealth,
    plan::{FaultKind, Scenario},
    run::{Phase, Simulation},
    simulated_node::{GROUP, SimulatedNode},
};

/// Time after which the operator repeats a request.
const RETRY_US: u64 = 1_000_000;

/// The members that the operator wants, and the time of the last request for them.
pub(crate) struct Operator {
    /// False if the members never change in this run.
    is_there: bool,
    wanted: Members,
    asked_at_us: Option<u64>,
}

impl Operator {
    /// Creates an operator who wants all nodes to be voters.
    pub(crate) fn new(plan: &Scenario) -> Operator {
        Operator {
            is_there: plan.has(FaultKind::Members)
                || plan.moves_rows()
                || plan.faults.iter().any(|fault| fault.corrupts_disks()),
            wanted: Members::of((1..=plan.nodes).map(NodeId)),
            asked_at_us: None,
        }
    }
}

impl<N: SimulatedNode> Simulation<N> {
    /// Inspects every running node, and requests the wanted members if the group does not have them.
    pub(crate) fn operate(&mut self) {
        if !self.operator.is_there {
            return;
        }
        let mut leaders: Vec<ReplicaStatus> = Vec::new();
        for host in 0..self.hosts.len() {
            if self.is_paused(host) {
                continue;
            }
            let host_state = &mut self.hosts[host];
            let Some(node) = &mut host_state.node else { continue };
            let status = node.standing();
            host_state.remembers =
                status.peers.iter().map(|peer| (peer.node.0, peer.durable_incarnation)).collect();
            let is_corrupt = status.groups.iter().any(|group| group.is_corrupt);
            let was_corrupt = std::mem::replace(&mut host_state.is_damaged, is_corrupt);
            let (id, is_disk_intact) = (host_state.id, host_state.health == DiskHealth::Sound);
            leaders.extend(status.groups.into_iter().filter(|group| group.is_leader));
            self.probes.sometimes(CoveragePoint::Repaired, was_corrupt && !is_corrupt);
            if is_corrupt && is_disk_intact {
                self.violated(format!("node {id} reports a corrupt state although its disk is intact"));
            }
        }
        let leader_of = |id| leaders.iter().filter(|group| group.group == id).max_by_key(|group| group.term);
        let is_joint = |group: &ReplicaStatus| !group.outgoing_voters.is_empty();
        self.probes.sometimes(CoveragePoint::JointMembers, leader_of(GROUP).is_some_and(is_joint));

        let is_as_wanted = |group: &ReplicaStatus| group.members == self.operator.wanted && !is_joint(group);
        if leader_of(GROUP).is_some_and(is_as_wanted) {
            let was_requested = self.operator.asked_at_us.take().is_some();
            self.probes.sometimes(CoveragePoint::MembersChanged, was_requested);
            return;
        }
        if self.operator.asked_at_us.is_none_or(|at_us| self.now_us >= at_us + RETRY_US) {
            self.operator.asked_at_us = Some(self.now_us);
            self.ask_for_members();
        }
    }

    /// Sends a request for the wanted members to a random running node.
    fn ask_for_members(&mut self) {
        let Some(host) = self.any_running_host() else { return };
        self.touch(host);
        let wanted = self.operator.wanted.clone();
        let numbers: Vec<u64> = wanted.voters.iter().chain(&wanted.learners).map(|id| id.0).collect();
        self.trace.note(self.now_us, "members", &numbers, || {
            let names = |ids: &BTreeSet<NodeId>| {
                let names: Vec<String> = ids.iter().map(ToString::to_string).collect();
                if names.is_empty() { "no node".to_owned() } else { names.join(", ") }
            };
            let (voters, learners) = (names(&wanted.voters), names(&wanted.learners));
            format!(
                "the operator asks node {} for these members: voters {voters}; learners {learners}",
                self.hosts[host].id
            )
        });
        if let Some(node) = &mut self.hosts[host].node {
            node.change(GROUP, wanted);
        }
        self.schedule_event_loop(host);
    }

    /// Returns a random host whose node is running. Returns `None` if there is none.
    pub(crate) fn any_running_host(&self) -> Option<usize> {
        let running: Vec<usize> = (0..self.hosts.len())
            .filter(|host| self.hosts[*host].node.is_some() && !self.is_paused(*host))
            .collect();
        let nth = self.entropy.below(running.len().max(1) as u64) as usize;
        running.get(nth).copied()
    }

    /// Returns a random group under test.
    pub(crate) fn any_group(&self) -> GroupId {
        let others = self.plan.split_count() as u64;
        match if others == 0 { 0 } else { self.between(0, others) } {
            0 => GROUP,
            number => api::RangeStore::Sql.group_of_range(number as u32),
        }
    }

    /// Sets the wanted members.
    fn want(&mut self, wanted: Members) {
        if wanted != self.operator.wanted {
            self.operator.wanted = wanted;
            self.operator.asked_at_us = None;
        }
    }

    /// Changes the role of one node, or of all nodes, in the wanted members at random. Does nothing if most of the new
    /// voters would not belong to the core.
    pub(crate) fn change_members(&mut self) {
        if self.phase != Phase::Storm {
            return;
        }
        let ids: Vec<NodeId> = self.hosts.iter().map(|host| NodeId(host.id)).collect();
        let one = (self.entropy.below(2) == 0).then(|| ids[self.entropy.below(ids.len() as u64) as usize]);
        let mut wanted = self.operator.wanted.clone();
        for id in ids.iter().filter(|id| one.is_none_or(|one| one == **id)) {
            wanted.voters.remove(id);
            wanted.learners.remove(id);
            match self.entropy.below(4) {
                0 => {}
                1 => _ = wanted.learners.insert(*id),
                _ => _ = wanted.voters.insert(*id),
            }
        }
        let core = self.core.iter().map(|host| NodeId(self.hosts[*host].id));
        let in_core = core.filter(|id| wanted.voters.contains(id)).count();
        if in_core * 2 > wanted.voters.len() {
            self.want(wanted);
        }
    }

    /// Asks a host's node to transfer the leadership to a random node.
    pub(crate) fn hand_over(&mut self, host: usize) {
        let to = self.hosts[self.entropy.below(self.hosts.len() as u64) as usize].id;
        if self.is_paused(host) {
            return;
        }
        self.touch(host);
        let (id, group) = (self.hosts[host].id, self.any_group());
        let Some(node) = &mut self.hosts[host].node else { return };
        node.transfer(group, NodeId(to));
        self.trace.note(self.now_us, "transfer", &[id, to], || {
            format!("the operator asks node {id} to transfer the leadership to node {to}")
        });
        self.schedule_event_loop(host);
    }

    /// Replaces the node `old`, which never comes back, by `new` in the wanted members.
    pub(crate) fn take_place(&mut self, old: u64, new: u64) {
        let mut wanted = self.operator.wanted.clone();
        let was_voter = wanted.voters.remove(&NodeId(old));
        let was_learner = wanted.learners.remove(&NodeId(old));
        if was_voter {
            wanted.voters.insert(NodeId(new));
        } else if was_learner {
            wanted.learners.insert(NodeId(new));
        }
        self.want(wanted);
    }

    /// Sets the wanted members to the nodes of these hosts, all as voters.
    pub(crate) fn want_all_of(&mut self, hosts: impl IntoIterator<Item = usize>) {
        let wanted = Members::of(hosts.into_iter().map(|host| NodeId(self.hosts[host].id)));
        self.want(wanted);
    }
}

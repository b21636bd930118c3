//! Injects faults during the fault phase, one at a time, of the kinds that the scenario allows.

use std::collections::BTreeSet;

use runtime::{DiskFault, DiskOperation, FaultEffect as DiskOutcome, FaultOccurrence, OperationFilter};

use crate::{
    coverage::CoveragePoint,
    hosts::{CrashKind, Host, SlowDisk, cut_at_change},
    plan::FaultKind,
    run::{Event, Phase, Simulation},
    simulated_node::SimulatedNode,
};

/// A scheduled later step of a fault, usually its end.
pub(crate) enum FaultEnd {
    /// A partition ends.
    Heal { partition: u64 },
    /// A flapping partition is removed or restored. `times` is the number of changes that still follow.
    Flap { partition: u64, directions: BTreeSet<(u64, u64)>, times: u64 },
    /// A full disk gets free space again.
    Room { host: usize },
    /// All processes are killed, except the process of host `but`. This host is isolated first, so that it does not
    /// notice the restarts.
    Lives { but: usize },
    /// Pauses `host`, whose messages to another node were just delayed.
    Pause { host: usize },
}

impl<N: SimulatedNode> Simulation<N> {
    /// Injects the next fault.
    pub(crate) fn fault(&mut self) {
        if self.phase != Phase::Storm {
            return;
        }
        self.within(2 * self.plan.calm_us, Event::Fault);
        let kinds: Vec<FaultKind> =
            self.plan.faults.iter().copied().filter(|kind| !kind.is_continuous()).collect();
        if kinds.is_empty() {
            return;
        }
        let kind = kinds[self.entropy.below(kinds.len() as u64) as usize];
        let host = self.entropy.below(self.hosts.len() as u64) as usize;
        self.trace.note(self.now_us, "fault", &[kind as u64, host as u64], String::new);
        match kind {
            FaultKind::Kill | FaultKind::PowerCut | FaultKind::PowerCutInStart => {
                self.crash_and_restart(kind, host)
            }
            FaultKind::AllAtOnce => {
                self.probes.sometimes(CoveragePoint::AllAtOnce, true);
                let limit_us = self.absence_us(1_000_000);
                for host in 0..self.hosts.len() {
                    self.crash(host, CrashKind::PowerCut);
                    self.boot_within(host, limit_us);
                }
                self.kill_voters();
            }
            FaultKind::KillAfterVote => self.hosts[host].kill_after_votes = 1 + self.entropy.below(2),
            FaultKind::PowerCutAtChange | FaultKind::FsyncFail => self.inject_disk_fault(kind, host),
            FaultKind::Pause | FaultKind::Suspend => {
                let host = self.leader_or(host);
                let (low_us, high_us) =
                    if kind == FaultKind::Pause { (100_000, 2_000_000) } else { (3_000_000, 8_000_000) };
                self.pause(host, self.between(low_us, high_us));
            }
            FaultKind::Lag => self.delay_link(host),
            FaultKind::FsyncStall => self.stall_fsync(host),
            FaultKind::SlowDisk => self.slow_down_disk(host),
            FaultKind::DiskFull => self.fill_disk(host),
            FaultKind::Partition
            | FaultKind::OneWay
            | FaultKind::Flapping
            | FaultKind::Bridge
            | FaultKind::Isolate => {
                self.partition(kind, host);
            }
            FaultKind::Rival => self.start_competing_election(),
            FaultKind::Members => self.change_members(),
            FaultKind::Transfer => self.hand_over(host),
            FaultKind::DiskLost => self.lose_disk(host),
            FaultKind::DiskSetBack => self.set_back(host),
            FaultKind::BitRot => self.rot(host),
            FaultKind::ClockJump => self.jump_clock(host),
            FaultKind::Slow
            | FaultKind::Loss
            | FaultKind::Duplicate
            | FaultKind::Reorder
            | FaultKind::ClockDrift => {}
        }
    }

    /// Selects some nodes that will be killed just after they have voted. Used when all nodes start at the same time:
    /// an election then follows soon, often with several candidates.
    pub(crate) fn kill_voters(&mut self) {
        for host in 0..self.hosts.len() {
            if self.plan.has(FaultKind::KillAfterVote) && self.entropy.below(2) == 0 {
                self.hosts[host].kill_after_votes = 1 + self.entropy.below(2);
            }
        }
    }

    /// Kills a process or cuts the power of its host, and restarts it later.
    fn crash_and_restart(&mut self, kind: FaultKind, host: usize) {
        let crash_kind = if kind == FaultKind::Kill { CrashKind::Kill } else { CrashKind::PowerCut };
        self.hosts[host].cut_next_start = kind == FaultKind::PowerCutInStart;
        self.crash(host, crash_kind);
        let limit_us = self.absence_us(3_000_000);
        self.boot_within(host, limit_us);
    }

    /// Returns the maximum time for which a node stays down, in microseconds. Sometimes this time is so short that
    /// messages in transit still reach the restarted node.
    pub(crate) fn absence_us(&self, limit_us: u64) -> u64 {
        if self.entropy.below(2) == 0 { 10_000 } else { limit_us }
    }

    /// Injects a fault into one of the next disk operations of a host.
    fn inject_disk_fault(&mut self, kind: FaultKind, host: usize) {
        let nth = 1 + self.entropy.below(30);
        let host_state = &mut self.hosts[host];
        if host_state.node.is_none() || host_state.cut_armed {
            return;
        }
        let fault = if kind == FaultKind::PowerCutAtChange {
            host_state.cut_armed = true;
            cut_at_change(nth)
        } else {
            DiskFault {
                effect: DiskOutcome::Fail,
                occurrence: FaultOccurrence::Nth(nth),
                operations: OperationFilter::Only(DiskOperation::Sync),
                pattern: "*".to_owned(),
            }
        };
        let id = host_state.id;
        host_state.sim.inject(fault.clone());
        self.trace.note(self.now_us, "arm", &[id, nth], || format!("the disk of node {id} will {fault}"));
    }

    /// Returns the leader in three of four cases, and otherwise `host`. Many bugs come from outdated information that a
    /// leader still uses.
    fn leader_or(&mut self, host: usize) -> usize {
        self.leader().filter(|_| self.entropy.below(4) > 0).unwrap_or(host)
    }

    /// Delays the messages of a node to one other node. Sometimes the sender pauses soon afterwards, so that it finds
    /// late answers and repeated requests when it resumes.
    fn delay_link(&mut self, host: usize) {
        let host = self.leader_or(host);
        let (from, to) = (self.hosts[host].id, self.hosts[self.host_other_than(host)].id);
        let for_us = self.between(200_000, 600_000);
        self.network_conditions.hold(from, to, self.now_us + for_us);
        self.trace.note(self.now_us, "lag", &[from, to, for_us], || {
            format!("messages from node {from} to node {to} wait for {} ms", for_us / 1_000)
        });

        if self.entropy.below(2) == 0 {
            self.within(200_000, Event::End(FaultEnd::Pause { host }));
        }
    }

    fn host_other_than(&self, host: usize) -> usize {
        (host + 1 + self.entropy.below(self.hosts.len() as u64 - 1) as usize) % self.hosts.len()
    }

    fn pause(&mut self, host: usize, for_us: u64) {
        if self.hosts[host].node.is_none() {
            return;
        }
        if self.plan.may_stop_clocks() && self.entropy.below(2) == 0 {
            self.stop_clock(host, for_us);
        }
        self.hosts[host].paused_until_us = self.now_us + for_us;
        self.hosts[host].deaf_until_us = self.now_us + for_us + self.entropy.below(3_000);
        self.probes.sometimes(CoveragePoint::Paused, true);
        self.trace.note(self.now_us, "pause", &[host as u64, for_us], || {
            format!("node {} pauses for {} ms", self.hosts[host].id, for_us / 1_000)
        });
    }

    fn stall_fsync(&mut self, host: usize) {
        let for_us = self.between(500_000, 4_000_000);
        self.hosts[host].fsync_until_us = self.now_us + for_us;
        self.trace.note(self.now_us, "stall", &[host as u64, for_us], || {
            format!("fsyncs on the disk of node {} stall for {} ms", self.hosts[host].id, for_us / 1_000)
        });
    }

    /// Slows down each fsync of a host. The fault lasts long enough for the nodes to notice it and move their leaders.
    fn slow_down_disk(&mut self, host: usize) {
        let host = self.leader_or(host);
        let (sync_us, for_us) = (self.between(100_000, 900_000), self.between(4_000_000, 8_000_000));
        self.hosts[host].slow_disk = SlowDisk { sync_us, until_us: self.now_us + for_us };
        self.trace.note(self.now_us, "slow", &[host as u64, sync_us, for_us], || {
            format!("each fsync on the disk of node {} takes {} ms", self.hosts[host].id, sync_us / 1_000)
        });
    }

    fn fill_disk(&mut self, host: usize) {
        let free = self.entropy.below(6_000);
        let host_state = &mut self.hosts[host];
        if host_state.node.is_none() {
            return;
        }
        host_state.sim.set_capacity(host_state.sim.used_bytes() + free);
        host_state.is_full = true;
        self.trace.note(self.now_us, "full", &[host as u64, free], || {
            format!("the disk of node {} has only {free} bytes left", self.hosts[host].id)
        });
        self.within(3_000_000, Event::End(FaultEnd::Room { host }));
    }

    /// Partitions the network.
    fn partition(&mut self, kind: FaultKind, host: usize) {
        let ids: Vec<u64> = self.hosts.iter().map(|host| host.id).collect();
        let isolated = ids[host];
        let side: BTreeSet<u64> = match kind {
            FaultKind::Isolate | FaultKind::OneWay => BTreeSet::from([isolated]),
            _ => ids.iter().copied().filter(|_| self.entropy.below(2) == 0).collect(),
        };
        let mut directions = BTreeSet::new();
        for from in &ids {
            for to in ids.iter().filter(|to| side.contains(to) != side.contains(from)) {
                directions.insert((*from, *to));
            }
        }
        if kind == FaultKind::Bridge {
            let other = ids[self.host_other_than(host)];
            directions = BTreeSet::from([(isolated, other), (other, isolated)]);
        }
        if kind == FaultKind::OneWay {
            let outward = self.entropy.below(2) == 0;
            directions.retain(|(from, _)| side.contains(from) == outward);
        }
        let partition = self.next_partition;
        self.next_partition += 1;
        self.trace.note(self.now_us, "cut", &[partition, directions.len() as u64], || {
            let pairs: Vec<_> = directions.iter().map(|(from, to)| format!("{from} to {to}")).collect();
            format!("no messages pass from {}", pairs.join(", "))
        });
        self.network_conditions.cut(partition, directions.clone());
        let fault_end = if kind == FaultKind::Flapping {
            FaultEnd::Flap { partition, directions, times: 2 * self.between(2, 8) }
        } else {
            FaultEnd::Heal { partition }
        };
        let limit_us = if kind == FaultKind::Flapping { 300_000 } else { 4_000_000 };
        self.within(limit_us, Event::End(fault_end));
    }

    /// Returns the first host whose replica of a random group considers itself the leader.
    fn leader(&mut self) -> Option<usize> {
        let id = self.any_group();
        let is_leader = |host: &mut Host<N>| {
            let status = host.node.as_mut().map(|node| node.standing()).unwrap_or_default();
            status.groups.iter().chain(&status.ranges).any(|group| group.group == id && group.is_leader)
        };
        self.hosts.iter_mut().position(is_leader)
    }

    /// Cuts the connection between the leader and another node, which then starts an election although all other nodes
    /// still support the leader. Sometimes all processes except the leader's are restarted soon afterwards.
    fn start_competing_election(&mut self) {
        let Some(leader) = self.leader() else { return };
        let candidate = self.host_other_than(leader);
        let (one, other) = (self.hosts[leader].id, self.hosts[candidate].id);
        let partition = self.next_partition;
        self.next_partition += 1;
        self.trace.note(self.now_us, "rival", &[partition, one, other], || {
            format!("node {other} no longer hears the leader, node {one}")
        });
        self.network_conditions.cut(partition, BTreeSet::from([(one, other), (other, one)]));
        self.probes.sometimes(CoveragePoint::Rival, true);
        self.within(4_000_000, Event::End(FaultEnd::Heal { partition }));
        if self.entropy.below(2) == 0 {
            let soon_us = self.between(400_000, 1_000_000);
            self.after(soon_us, Event::End(FaultEnd::Lives { but: leader }));
        }
    }

    /// Ends a fault. After the fault phase, this only frees full disks, because all network faults have ended with the
    /// phase.
    pub(crate) fn end_fault(&mut self, fault_end: FaultEnd) {
        match fault_end {
            FaultEnd::Room { host } => {
                self.hosts[host].sim.set_capacity(u64::MAX);
                self.hosts[host].is_full = false;
                self.schedule_event_loop(host);
            }
            _ if self.phase != Phase::Storm => {}
            FaultEnd::Pause { host } => self.pause(host, self.between(1_000_000, 2_000_000)),
            FaultEnd::Lives { but } => {
                self.partition(FaultKind::Isolate, but);
                for host in (0..self.hosts.len()).filter(|host| *host != but) {
                    self.crash(host, CrashKind::Kill);
                    self.boot_within(host, 10_000);
                }
            }
            FaultEnd::Heal { partition } | FaultEnd::Flap { partition, times: 0, .. } => {
                self.network_conditions.heal(partition);
                self.trace.note(self.now_us, "heal", &[partition], || "messages pass again".to_owned());
            }
            FaultEnd::Flap { partition, directions, times } => {
                if times.is_multiple_of(2) {
                    self.network_conditions.heal(partition);
                } else {
                    self.network_conditions.cut(partition, directions.clone());
                }
                self.trace.note(self.now_us, "flap", &[partition, times], String::new);
                self.within(300_000, Event::End(FaultEnd::Flap { partition, directions, times: times - 1 }));
            }
        }
    }
}

//! Simulates the hosts of the nodes: each has a disk, a clock, and a process that can crash and restart.
//!
//! Three parts of a process take steps separately: the event loop soon after a message or request arrives, the WAL
//! after the simulated duration of an fsync, and maintenance after the WAL. Anything can happen between a write and its
//! sync, or between two steps of the event loop, for example a crash.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use core_types::{Error, ErrorKind, NodeId};
use runtime::{
    Clock, Disk, DiskFault, Entropy, Env, FaultEffect as DiskOutcome, FaultOccurrence, OperationFilter,
    SimDisk,
};
use transport::{IncomingMessage, MessageHandler};

use crate::{
    coverage::CoveragePoint,
    disk_faults::{DiskBackup, DiskHealth},
    network::Packet,
    plan::{FaultKind, Scenario},
    register::{RegisterStateMachine, SharedRegisters},
    run::{Event, Phase, Simulation},
    simulated_node::{NodeSetup, SimulatedNode},
};

/// 2023-11-14, the initial time of all clocks.
pub(crate) const EPOCH_US: u64 = 1_700_000_000_000_000;
/// Interval between two ticks of a node, by its own clock.
const TICK_US: u64 = 50_000;
/// Maximum time between two checks of a connection.
const DIAL_US: u64 = 200_000;
/// Maximum time between the start of a host and the next check of its connections.
const REDIAL_US: u64 = 10_000;
/// Time after which the connection to an unreachable peer is closed.
const SILENCE_US: u64 = 1_500_000;

/// A host with its disk, clock and process.
pub(crate) struct Host<N> {
    pub(crate) id: u64,
    pub(crate) disk: Disk,
    pub(crate) sim: SimDisk,
    pub(crate) clock: Clock,
    /// Simulated time when the clock was last updated, or until which it stands still.
    clock_at_us: u64,
    /// Deviation of the clock's speed, in millionths.
    drift_ppm: i64,
    pub(crate) node: Option<N>,
    receiver: Option<Arc<dyn MessageHandler>>,
    pub(crate) shared_registers: SharedRegisters,
    /// Number of crashes. Events contain this number, so that events for an earlier process are ignored.
    pub(crate) life: u64,
    /// Incarnation number of the current or last process.
    start: u64,
    /// For each peer with a connection: its incarnation number when the connection was made.
    connections: BTreeMap<u64, u64>,
    /// For each unreachable peer: the time at which it became unreachable.
    silent_since_us: BTreeMap<u64, u64>,
    turn_due: bool,
    log_due: bool,
    upkeep_due: bool,
    pub(crate) paused_until_us: u64,
    /// Time until which the host receives no messages after a pause. Requests of clients may arrive earlier.
    pub(crate) deaf_until_us: u64,
    /// Simulated time before which no fsync finishes.
    pub(crate) fsync_until_us: u64,
    pub(crate) slow_disk: SlowDisk,
    /// Number of faults that the disk had injected when this process started.
    injected: u64,
    /// True if a power cut is planned for one of the next changes of the disk.
    pub(crate) cut_armed: bool,
    /// True if the disk has little free space.
    pub(crate) is_full: bool,
    /// True if the power is cut during the next start.
    pub(crate) cut_next_start: bool,
    /// The process is killed after granting this number of votes; 0 if it is not killed.
    pub(crate) kill_after_votes: u64,
    /// True if the host is shut down until [`Simulation::bring_back`].
    barred: bool,
    pub(crate) health: DiskHealth,
    /// True if the node has reported a corrupt state.
    pub(crate) is_damaged: bool,
    /// A copy of an earlier state of the disk.
    pub(crate) older: Option<DiskBackup>,
    /// For each peer: its highest incarnation number that this node has recorded durably.
    pub(crate) remembers: BTreeMap<u64, u64>,
}

/// Until the simulated time `until_us`, each fsync takes `sync_us`.
#[derive(Clone, Copy, Default)]
pub(crate) struct SlowDisk {
    pub(crate) sync_us: u64,
    pub(crate) until_us: u64,
}

/// The way in which a process ends.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum CrashKind {
    /// Only the process ends. Its writes stay in the page cache.
    Kill,
    /// The host loses power. Unsynced writes may be lost.
    PowerCut,
}

impl<N> Host<N> {
    pub(crate) fn new(id: u64, plan: &Scenario, entropy: &Entropy) -> Host<N> {
        let (disk, sim) = Disk::simulated(entropy.u64());
        let drift_ppm =
            if plan.has(FaultKind::ClockDrift) { entropy.below(200_001) as i64 - 100_000 } else { 0 };
        Host {
            id,
            disk,
            sim,
            clock: Clock::simulated(EPOCH_US),
            clock_at_us: 0,
            drift_ppm,
            node: None,
            receiver: None,
            shared_registers: SharedRegisters::default(),
            life: 0,
            start: 0,
            connections: BTreeMap::new(),
            silent_since_us: BTreeMap::new(),
            turn_due: false,
            log_due: false,
            upkeep_due: false,
            paused_until_us: 0,
            deaf_until_us: 0,
            fsync_until_us: 0,
            slow_disk: SlowDisk::default(),
            injected: 0,
            cut_armed: false,
            is_full: false,
            cut_next_start: false,
            kill_after_votes: 0,
            barred: false,
            health: DiskHealth::Sound,
            is_damaged: false,
            older: None,
            remembers: BTreeMap::new(),
        }
    }

    /// Returns the incarnation number of the current or last process.
    pub(crate) fn start_number(&self) -> u64 {
        self.start
    }

    /// Returns true if the disk has injected a fault since this process started.
    pub(crate) fn has_disk_failed(&self) -> bool {
        self.sim.fault_count() > self.injected
    }
}

impl<N: SimulatedNode> Simulation<N> {
    /// Returns all hosts that are not shut down. Hosts that are just restarting are included.
    pub(crate) fn live(&self) -> Vec<usize> {
        (0..self.hosts.len()).filter(|host| !self.hosts[*host].barred).collect()
    }

    pub(crate) fn is_paused(&self, host: usize) -> bool {
        self.pause_left_us(host).is_some()
    }

    /// Returns the remaining time of a host's pause, or `None` if the host is not paused.
    pub(crate) fn pause_left_us(&self, host: usize) -> Option<u64> {
        self.hosts[host].paused_until_us.checked_sub(self.now_us).filter(|left_us| *left_us > 0)
    }

    /// Updates a host's clock to the current time.
    pub(crate) fn touch(&mut self, host: usize) {
        let host = &mut self.hosts[host];
        let Some(passed) = self.now_us.checked_sub(host.clock_at_us) else { return };
        let elapsed = passed as i64 + passed as i64 * host.drift_ppm / 1_000_000;
        host.clock.advance(Duration::from_micros(elapsed as u64));
        host.clock_at_us = self.now_us;
    }

    /// Stops a host's clocks for some time, as some hypervisors do while they pause a machine.
    pub(crate) fn stop_clock(&mut self, host: usize, for_us: u64) {
        self.touch(host);
        self.hosts[host].clock_at_us = self.now_us + for_us;
        self.probes.sometimes(CoveragePoint::ClockStopped, true);
    }

    // Starts and crashes.

    /// Starts the node of a host, unless the host has been started, crashed or shut down since the start was scheduled.
    pub(crate) fn start(&mut self, host: usize, life: u64) {
        if self.hosts[host].life != life || self.hosts[host].barred || self.hosts[host].node.is_some() {
            return;
        }
        self.touch(host);
        self.prepare_disk_for_start(host);
        let node_setup = self.node_setup(host);
        let id = self.hosts[host].id;
        let result = N::start(node_setup);
        let host_state = &mut self.hosts[host];
        let had_fault = host_state.has_disk_failed();
        match result {
            Ok(node) if !had_fault => {
                let start = node.start_number();
                host_state.start = start;
                host_state.receiver = node.receiver();
                host_state.node = Some(node);
                host_state.sim.clear_faults();
                self.trace.note(self.now_us, "start", &[id, start], || {
                    format!("node {id} starts, incarnation {start}")
                });
                self.after(TICK_US, Event::Tick { host, life });
                self.start_tasks(host);
                self.start_broker(host);
                self.start_sql(host);
                self.start_uploads(host);
                self.schedule_event_loop(host);
                for other in (0..self.hosts.len()).filter(|other| *other != host) {
                    self.within(REDIAL_US, Event::Dial { from: host, to: other, again: false });
                    self.within(REDIAL_US, Event::Dial { from: other, to: host, again: false });
                }
            }
            Ok(_) => self.start_failed(host, "the power was cut during the start"),
            Err(error) if had_fault => self.start_failed(host, &error.message),
            Err(error) if self.hosts[host].health != DiskHealth::Sound => {
                self.trace
                    .note(self.now_us, "no start", &[id], || format!("node {id} does not start: {error}"));
                self.renew(host);
            }
            Err(error) => {
                self.violated(format!("node {id} does not start although its disk is intact: {error}"))
            }
        }
    }

    /// Removes space limits from the disk. Injects a power cut into the start if one is planned.
    fn prepare_disk_for_start(&mut self, host: usize) {
        let host_state = &mut self.hosts[host];
        host_state.sim.set_capacity(u64::MAX);
        host_state.is_full = false;
        host_state.injected = host_state.sim.fault_count();
        if std::mem::take(&mut host_state.cut_next_start) {
            let nth = 1 + self.entropy.below(40);
            host_state.sim.inject(cut_at_change(nth));
        }
    }

    fn node_setup(&mut self, host: usize) -> NodeSetup {
        let entropy = Entropy::seeded(self.entropy.u64());
        let host_state = &mut self.hosts[host];
        let founders: Vec<NodeId> =
            (1..=self.plan.nodes).filter(|_| host_state.id <= self.plan.nodes).map(NodeId).collect();
        let catalog_founders = match self.phase {
            _ if !self.plan.workload.uses_catalog() => founders.clone(),
            // Node 1 founds the catalog, and the others join it.
            Phase::Setup if host_state.id == 1 => vec![NodeId(1)],
            _ => Vec::new(),
        };
        host_state.clock = Clock::simulated(host_state.clock.system_micros()).for_node();
        host_state.shared_registers = SharedRegisters::default();
        let machine = if self.plan.workload.has_transactions() {
            self.create_kv_machine(host)
        } else if self.plan.workload.has_brokers() {
            self.create_broker_machine(host)
        } else if self.plan.workload.has_sql() {
            self.create_sql_machine(host)
        } else {
            let (id, registers) = (host_state.id, host_state.shared_registers.clone());
            Box::new(RegisterStateMachine::new(id, registers, self.safety_checker.clone()))
        };
        let host_state = &self.hosts[host];
        NodeSetup {
            cluster: self.points.cluster,
            node: NodeId(host_state.id),
            founders,
            catalog_founders,
            addresses: self.plan.addresses(),
            master_key: self.plan.master_key(),
            env: Env { clock: host_state.clock.clone(), entropy, disk: host_state.disk.clone() },
            settings: self.plan.settings(),
            link: self.simulated_transport.link(host_state.id),
            machine,
            bug: self.bug,
        }
    }

    fn start_failed(&mut self, host: usize, reason: &str) {
        let id = self.hosts[host].id;
        self.trace.note(self.now_us, "no start", &[id], || format!("node {id} does not start: {reason}"));
        self.probes.sometimes(CoveragePoint::StartFailed, true);
        self.crash(host, CrashKind::PowerCut);
        self.boot_within(host, 1_000_000);
    }

    /// Ends the process of a host, by a kill or by a power cut.
    pub(crate) fn crash(&mut self, host: usize, crash_kind: CrashKind) {
        self.touch(host);
        self.transactions.on_crash(host);
        self.brokers.on_crash(host);
        self.sql.on_crash(host);
        let host_state = &mut self.hosts[host];
        host_state.life += 1;
        host_state.receiver = None;
        // Dropping the node answers its pending requests. After that, nothing uses its files.
        drop(host_state.node.take());
        self.points.on_crash(host);
        match crash_kind {
            CrashKind::Kill => host_state.sim.kill_process(),
            CrashKind::PowerCut => host_state.sim.crash(),
        }
        (host_state.turn_due, host_state.log_due, host_state.upkeep_due) = (false, false, false);
        (host_state.paused_until_us, host_state.deaf_until_us, host_state.fsync_until_us) = (0, 0, 0);
        host_state.cut_armed = false;
        host_state.kill_after_votes = 0;
        host_state.is_damaged = false;
        host_state.connections.clear();
        let id = host_state.id;
        self.simulated_transport.hang_up(id);
        self.trace.note(self.now_us, "death", &[id, crash_kind as u64], || match crash_kind {
            CrashKind::Kill => format!("node {id} is killed"),
            CrashKind::PowerCut => {
                format!("node {id} loses power and possibly its unsynced writes")
            }
        });
    }

    pub(crate) fn boot_within(&mut self, host: usize, limit_us: u64) {
        let life = self.hosts[host].life;
        self.within(limit_us, Event::Start { host, life });
    }

    /// Ends the disk faults and the pause of a host, and cancels its planned crashes. Starts the node if it is not
    /// running.
    pub(crate) fn clear_faults(&mut self, host: usize) {
        let host_state = &mut self.hosts[host];
        host_state.sim.clear_faults();
        host_state.sim.set_capacity(u64::MAX);
        host_state.is_full = false;
        (host_state.cut_armed, host_state.cut_next_start, host_state.kill_after_votes) = (false, false, 0);
        host_state.paused_until_us = host_state.paused_until_us.min(self.now_us);
        host_state.deaf_until_us = host_state.deaf_until_us.min(self.now_us);
        host_state.fsync_until_us = host_state.fsync_until_us.min(self.now_us);
        host_state.slow_disk = SlowDisk::default();
        if host_state.node.is_none() {
            self.boot_within(host, 1_000_000);
        }
    }

    /// Shuts a host down until [`Simulation::bring_back`].
    pub(crate) fn take_away(&mut self, host: usize) {
        self.crash(host, CrashKind::PowerCut);
        self.hosts[host].barred = true;
    }

    pub(crate) fn bring_back(&mut self, host: usize) {
        self.hosts[host].barred = false;
        self.clear_faults(host);
    }

    // Steps of a process.

    /// Schedules a step of a host's event loop, unless one is already due.
    pub(crate) fn schedule_event_loop(&mut self, host: usize) {
        let host_state = &mut self.hosts[host];
        if host_state.node.is_some() && !std::mem::replace(&mut host_state.turn_due, true) {
            let life = host_state.life;
            self.within(100, Event::Turn { host, life });
        }
    }

    /// Schedules a step of a host's maintenance, unless one is already due.
    pub(crate) fn schedule_upkeep(&mut self, host: usize) {
        let host_state = &mut self.hosts[host];
        if host_state.node.is_some() && !std::mem::replace(&mut host_state.upkeep_due, true) {
            let life = host_state.life;
            self.within(5_000, Event::Upkeep { host, life });
        }
    }

    /// Returns true if the process for which an event is meant is running. If the process is paused, the event is
    /// postponed.
    pub(crate) fn is_running_or_postpone(
        &mut self,
        host: usize,
        life: u64,
        event: impl FnOnce() -> Event,
    ) -> bool {
        if self.hosts[host].life != life || self.hosts[host].node.is_none() {
            return false;
        }
        if let Some(left_us) = self.pause_left_us(host) {
            self.after(left_us, event());
            return false;
        }
        self.touch(host);
        true
    }

    pub(crate) fn turn(&mut self, host: usize, life: u64) {
        if !self.is_running_or_postpone(host, life, || Event::Turn { host, life }) {
            return;
        }
        self.hosts[host].turn_due = false;
        self.step(host, "turn", N::turn);
        let host_state = &mut self.hosts[host];
        if host_state.life == life && !std::mem::replace(&mut host_state.log_due, true) {
            let SlowDisk { sync_us, until_us } = host_state.slow_disk;
            if self.now_us < until_us {
                let store = host_state.node.as_ref().and_then(N::row_store);
                let is_found = store.is_some_and(|store| !store.catalog.cluster().slow_disks.is_empty());
                self.probes.sometimes(CoveragePoint::SlowDiskFound, is_found);
                self.after(sync_us, Event::Log { host, life });
            } else {
                self.within(self.plan.fsync_us, Event::Log { host, life });
            }
        }
    }

    pub(crate) fn step_log(&mut self, host: usize, life: u64) {
        if !self.is_running_or_postpone(host, life, || Event::Log { host, life }) {
            return;
        }
        let until_us = self.hosts[host].fsync_until_us;
        if self.now_us < until_us {
            self.probes.sometimes(CoveragePoint::FsyncStalled, true);
            self.after(until_us - self.now_us, Event::Log { host, life });
            return;
        }
        self.hosts[host].log_due = false;
        if self.step(host, "log", N::step_log) {
            self.schedule_event_loop(host);
            self.schedule_upkeep(host);
        }
    }

    pub(crate) fn step_upkeep(&mut self, host: usize, life: u64) {
        if !self.is_running_or_postpone(host, life, || Event::Upkeep { host, life }) {
            return;
        }
        self.hosts[host].upkeep_due = false;
        // The same check stores the time, by which the next start recognizes a jump.
        if (self.plan.erases || self.plan.has_far_jumps())
            && let Some(node) = &mut self.hosts[host].node
        {
            self.probes.sometimes(CoveragePoint::Erased, node.remove_deleted());
        }
        let more = self.step(host, "upkeep", N::step_upkeep);
        self.schedule_event_loop(host);
        if more {
            self.schedule_upkeep(host);
        }
    }

    pub(crate) fn tick(&mut self, host: usize, life: u64) {
        if let Some(left_us) = self.pause_left_us(host) {
            // After a pause, threads continue in any order. Waiting requests may be handled before the clock is
            // checked.
            let late_us = self.entropy.below(TICK_US);
            return self.after(left_us + late_us, Event::Tick { host, life });
        }
        if !self.is_running_or_postpone(host, life, || Event::Tick { host, life }) {
            return;
        }
        self.step(host, "tick", |node| node.tick().map(|()| true));
        let interval_us = TICK_US as i64 - TICK_US as i64 * self.hosts[host].drift_ppm / 1_000_000;
        self.after(interval_us as u64, Event::Tick { host, life });
        self.schedule_event_loop(host);
    }

    /// Runs one step of a process, sends its messages, and handles errors and crashes. Returns false if there was
    /// nothing to do or the process has ended.
    pub(crate) fn step(
        &mut self,
        host: usize,
        what: &'static str,
        step: impl FnOnce(&mut N) -> Result<bool, Error>,
    ) -> bool {
        let host_state = &mut self.hosts[host];
        let Some(node) = &mut host_state.node else { return false };
        let result = step(node);
        let had_fault = host_state.has_disk_failed();
        let cut = host_state.cut_armed && had_fault;
        let (id, ops) = (host_state.id, host_state.sim.change_count());
        self.trace.note(self.now_us, what, &[id, ops], String::new);
        if self.send(host) {
            self.crash(host, CrashKind::Kill);
            self.boot_within(host, 10_000);
            return false;
        }
        if cut {
            self.crash(host, CrashKind::PowerCut);
            self.boot_within(host, 2_000_000);
            return false;
        }
        match result {
            Ok(any) => any,
            Err(error) if error.kind == ErrorKind::Busy && what == "log" => {
                let life = self.hosts[host].life;
                self.hosts[host].log_due = true;
                self.after(TICK_US, Event::Log { host, life });
                false
            }
            Err(error) => {
                if self.hosts[host].health != DiskHealth::Sound {
                    self.trace.note(self.now_us, "end", &[id], || format!("node {id} stops: {error}"));
                    self.renew(host);
                } else if had_fault {
                    self.trace.note(self.now_us, "end", &[id], || format!("node {id} stops: {error}"));
                    self.probes.sometimes(CoveragePoint::NodeEnded, true);
                    let crash_kind = [CrashKind::Kill, CrashKind::PowerCut][self.entropy.below(2) as usize];
                    self.crash(host, crash_kind);
                    self.boot_within(host, 2_000_000);
                } else {
                    self.violated(format!("node {id} stopped although its disk is intact: {error}"));
                }
                false
            }
        }
    }

    // Messages and connections.

    /// Passes a host's outgoing messages to the simulated network. Returns true if the host has now granted the number
    /// of votes after which it is to be killed.
    fn send(&mut self, host: usize) -> bool {
        let mut kill = false;
        for packet in self.simulated_transport.take() {
            let host_state = &mut self.hosts[host];
            if host_state.kill_after_votes > 0 && N::is_vote(&packet.bytes) {
                host_state.kill_after_votes -= 1;
                kill |= host_state.kill_after_votes == 0;
            }
            let numbers = [packet.from, packet.to, packet.class as u64];
            let arrivals = self.network_conditions.arrivals(&packet, self.now_us, &self.entropy);
            self.trace.note(self.now_us, "send", &numbers, || {
                let lost = if arrivals.is_empty() { " (lost)" } else { "" };
                format!("node {} to node {}: {}{lost}", packet.from, packet.to, N::describe(&packet.bytes))
            });
            self.trace.bytes(&packet.bytes);
            for at_us in arrivals {
                self.after(at_us - self.now_us, Event::Deliver(packet.clone()));
            }
        }
        self.probes.sometimes(CoveragePoint::KilledAfterVote, kill);
        kill
    }

    pub(crate) fn deliver(&mut self, packet: Packet) {
        let Some(host) = self.hosts.iter().position(|host| host.id == packet.to) else { return };
        let deaf_us = self.hosts[host].deaf_until_us.saturating_sub(self.now_us);
        if deaf_us > 0 {
            self.after(deaf_us, Event::Deliver(packet));
            return;
        }
        self.touch(host);
        let Some(receiver) = &self.hosts[host].receiver else { return };
        receiver.on_message(NodeId(packet.from), packet.class, IncomingMessage::new(packet.bytes.clone()));
        self.trace.note(self.now_us, "receive", &[packet.from, packet.to, packet.class as u64], String::new);
        self.schedule_event_loop(host);
    }

    /// Checks the connection from one host to another: opens the connection if it is missing, or closes it if it is
    /// broken.
    pub(crate) fn dial(&mut self, from: usize, to: usize, again: bool) {
        if again {
            self.within(DIAL_US, Event::Dial { from, to, again });
        }
        let Some(receiver) = self.hosts[from].receiver.clone() else { return };
        if self.is_paused(from) || self.is_paused(to) {
            return;
        }
        let (own_id, peer_id) = (self.hosts[from].id, self.hosts[to].id);
        let start = self.hosts[to].node.is_some().then_some(self.hosts[to].start);
        let passes = self.network_conditions.passes(own_id, peer_id)
            || self.network_conditions.passes(peer_id, own_id);
        let known = self.hosts[from].connections.get(&peer_id).copied();
        let host_state = &mut self.hosts[from];
        let reachable = start.filter(|_| passes);
        if reachable.is_some() {
            host_state.silent_since_us.remove(&peer_id);
        }
        let silent_us = self.now_us - *host_state.silent_since_us.entry(peer_id).or_insert(self.now_us);
        let broken =
            known.is_some() && reachable.map_or(silent_us > SILENCE_US, |start| Some(start) != known);
        if broken {
            self.hang_up(from, peer_id);
        }
        let host_state = &mut self.hosts[from];
        if let Some(start) = reachable
            && !host_state.connections.contains_key(&peer_id)
        {
            host_state.connections.insert(peer_id, start);
            self.simulated_transport.set_up(own_id, peer_id, true);
            receiver.on_connected(NodeId(peer_id), start);
            self.trace.note(self.now_us, "connect", &[own_id, peer_id, start], || {
                format!("node {own_id} connects to node {peer_id}")
            });
        }
        self.schedule_event_loop(from);
    }

    /// Closes a host's connection to node `peer_id`.
    pub(crate) fn hang_up(&mut self, from: usize, peer_id: u64) {
        let host_state = &mut self.hosts[from];
        let own_id = host_state.id;
        host_state.silent_since_us.remove(&peer_id);
        if host_state.connections.remove(&peer_id).is_none() {
            return;
        }
        self.simulated_transport.set_up(own_id, peer_id, false);
        if let Some(receiver) = &host_state.receiver {
            receiver.on_disconnected(NodeId(peer_id));
        }
        self.trace.note(self.now_us, "disconnect", &[own_id, peer_id], || {
            format!("node {own_id} loses its connection to node {peer_id}")
        });
    }
}

/// Returns a disk fault that cuts the power just before the `nth` change from now on.
pub(crate) fn cut_at_change(nth: u64) -> DiskFault {
    DiskFault {
        effect: DiskOutcome::PowerLoss,
        occurrence: FaultOccurrence::Nth(nth),
        operations: OperationFilter::Change,
        pattern: "*".to_owned(),
    }
}

//! Lets random nodes make restore points during the fault phase. Each node uploads its files some time later, unless
//! it crashes before.

use std::{collections::BTreeMap, mem, sync::Arc};

use backup::Uploader;
use core_types::{ErrorKind, NodeId};
use futures_util::{FutureExt, future::LocalBoxFuture};
use node::{CapturedPoint, PointDescription, PointFailure, PointReceiver, UploadStatus};
use runtime::sync::Mutex;

use super::{Moment, at_once};
use crate::{
    coverage::CoveragePoint,
    disk_faults::DiskHealth,
    plan::FaultKind,
    run::{Event, Phase, Simulation},
    simulated_node::SimulatedNode,
};

/// Maximum time between the beginnings of two attempts, in microseconds. Attempts of different nodes may overlap.
const ATTEMPT_INTERVAL_US: u64 = 800_000;
/// Maximum time from the start of a node to an additional attempt, in microseconds. The node may fetch a Raft snapshot
/// then, which changes its manifest.
const AFTER_START_US: u64 = 150_000;
/// Minimum time between two polls of an attempt, in microseconds. The coordinator's clock shows another millisecond at each
/// poll, even if it is slow. So the time of a point says in which event it was made.
const POLL_US: u64 = 1_200;
/// Maximum time between two polls of a slow coordinator, in microseconds. No WAL stays paused for so long.
const SLOW_POLL_US: u64 = 600_000;
/// Maximum time for which a point waits for its upload, in microseconds.
const UPLOAD_US: u64 = 1_000_000;
/// No node gives up a whole attempt within this time, in microseconds.
const SHORT_ATTEMPT_US: u64 = 3_000_000;

pub(crate) enum PointEvent {
    /// A random node begins an attempt. If `again` is true, the next attempt is scheduled.
    Begin { again: bool },
    /// The attempt that a host coordinates continues.
    Poll { host: usize, life: u64 },
    /// A host uploads the points that wait.
    Upload { host: usize, life: u64 },
}

/// The part of a process that makes and uploads points.
pub(super) struct PointProcess {
    attempt: Option<Attempt>,
    waiting: Arc<WaitingPoints>,
    uploader: Uploader,
}

struct Attempt {
    outcome: LocalBoxFuture<'static, Result<PointDescription, PointFailure>>,
    /// The nodes that take part, each with its host and its process.
    nodes: BTreeMap<NodeId, (usize, u64)>,
    begun_us: u64,
    /// Maximum time between two polls, in microseconds.
    poll_us: u64,
}

#[derive(Default)]
struct WaitingPoints(Mutex<Vec<CapturedPoint>>);

impl PointReceiver for WaitingPoints {
    fn status(&self, _schedule: u64) -> UploadStatus {
        UploadStatus { is_ready: true, ..UploadStatus::default() }
    }

    fn receive(&self, _schedule: u64, point: CapturedPoint) {
        self.0.lock().push(point);
    }
}

impl<N: SimulatedNode> Simulation<N> {
    /// Lets the node of a host that has started take part in points, if the run makes any.
    pub(crate) fn start_uploads(&mut self, host: usize) {
        let host_state = &self.hosts[host];
        let node = host_state.node.as_ref().and_then(N::as_manual);
        let Some(node) = node.filter(|_| self.plan.makes_points) else { return };
        let (waiting, uploader) = (Arc::<WaitingPoints>::default(), Uploader::new(host_state.disk.clone()));
        node.restore_points().set_receiver(waiting.clone());
        self.points.processes.insert(host, PointProcess { attempt: None, waiting, uploader });
        self.within(UPLOAD_US, Event::Point(PointEvent::Upload { host, life: host_state.life }));
        if self.phase == Phase::Storm && self.entropy.below(2) == 0 {
            self.within(AFTER_START_US, Event::Point(PointEvent::Begin { again: false }));
        }
    }

    /// Schedules the next attempt, if the run makes points.
    pub(crate) fn schedule_attempt(&mut self) {
        if self.plan.makes_points && self.phase == Phase::Storm {
            self.within(ATTEMPT_INTERVAL_US, Event::Point(PointEvent::Begin { again: true }));
        }
    }

    pub(crate) fn handle_point_event(&mut self, event: PointEvent) {
        match event {
            PointEvent::Begin { again } => {
                if again {
                    self.schedule_attempt();
                }
                self.begin_attempt();
            }
            PointEvent::Poll { host, life } => {
                if self.is_running_or_postpone(host, life, || Event::Point(event)) {
                    self.poll_attempt(host, life);
                }
            }
            PointEvent::Upload { host, life } => {
                if self.is_running_or_postpone(host, life, || Event::Point(event)) {
                    self.within(UPLOAD_US, Event::Point(PointEvent::Upload { host, life }));
                    self.upload_points(host);
                }
            }
        }
    }

    /// Begins an attempt with all nodes that run. Sometimes leaves out a node outside the core.
    fn begin_attempt(&mut self) {
        let Some(host) = self.any_running_host() else { return };
        let left_out = self.entropy.below(4 * self.plan.nodes) as usize;
        let hosts = self.hosts.iter().enumerate();
        let nodes: BTreeMap<_, _> = hosts
            .filter(|(index, _)| *index != left_out || self.core.contains(index))
            .filter(|(_, host)| host.node.is_some() && host.health == DiskHealth::Sound)
            .map(|(index, host)| (NodeId(host.id), (index, host.life)))
            .collect();
        let process = self.points.processes.get_mut(&host).filter(|process| process.attempt.is_none());
        let (Some(process), Some(node)) = (process, self.hosts[host].node.as_ref().and_then(N::as_manual))
        else {
            return;
        };
        let (coordinator, ids) = (node.restore_points(), nodes.keys().copied().collect());
        let (id, life) = (self.hosts[host].id, self.hosts[host].life);
        self.trace.note(self.now_us, "attempt", &[id], || format!("node {id} begins a point of {ids:?}"));
        let outcome = async move { coordinator.make(&ids, 0, 0).await }.boxed_local();
        let poll_us = if self.entropy.below(4) == 0 { SLOW_POLL_US } else { POLL_US };
        process.attempt = Some(Attempt { outcome, nodes, begun_us: self.now_us, poll_us });
        self.after(POLL_US, Event::Point(PointEvent::Poll { host, life }));
    }

    fn poll_attempt(&mut self, host: usize, life: u64) {
        let moment = Moment { number: self.moment, trace_hash: self.trace.hash() };
        if let Some(rollback) =
            self.points.rollback.take_if(|rollback| rollback.moment.number == moment.number)
        {
            return self.roll_back(&rollback);
        }
        let attempt = self.points.processes.get_mut(&host).and_then(|process| process.attempt.take());
        let Some(mut attempt) = attempt else { return };
        let moment = self.can_go_on_with(&attempt).then_some(moment);
        let time_ms = self.hosts[host].clock.wall_millis();
        self.points.moments.entry(time_ms).and_modify(|ambiguous| *ambiguous = None).or_insert(moment);
        let mut outcome = None;
        self.step(host, "point", |_| {
            outcome = attempt.outcome.as_mut().now_or_never();
            Ok(true)
        });
        self.schedule_event_loop(host);
        match (outcome, self.points.processes.get_mut(&host)) {
            (Some(outcome), _) => self.on_attempt_end(&attempt, outcome),
            (None, Some(process)) => {
                let poll_us = process.attempt.insert(attempt).poll_us;
                self.after(self.between(POLL_US, poll_us), Event::Point(PointEvent::Poll { host, life }));
            }
            (None, None) => {}
        }
    }

    /// Returns true if the run could go on with only the nodes of `attempt`. Another node counts as a lost disk.
    fn can_go_on_with(&self, attempt: &Attempt) -> bool {
        let is_absent = |host: &usize| !attempt.nodes.contains_key(&NodeId(self.hosts[*host].id));
        match (0..self.hosts.len()).filter(is_absent).collect::<Vec<_>>()[..] {
            [] => self.phase == Phase::Storm,
            [host] => {
                self.plan.faults.iter().any(|fault| fault.corrupts_disks()) && self.may_damage_disk(host)
            }
            _ => false,
        }
    }

    fn on_attempt_end(&mut self, attempt: &Attempt, outcome: Result<PointDescription, PointFailure>) {
        self.trace.note(self.now_us, "attempt end", &[outcome.is_ok().into()], || {
            format!("an attempt ends: {outcome:?}")
        });
        let Err(PointFailure { node: Some(node), cause }) = outcome else { return };
        if matches!(cause.kind, ErrorKind::Corrupt | ErrorKind::NotFound) && !self.plan.has(FaultKind::BitRot)
        {
            self.violated(format!("a point has failed on node {node}, although its disk is intact: {cause}"));
        }
        self.probes.sometimes(CoveragePoint::ManifestChanged, cause.message.contains("files have changed"));
        let (host, life) = attempt.nodes[&node];
        let has_attempt = self.hosts[host].life == life && self.now_us < attempt.begun_us + SHORT_ATTEMPT_US;
        self.probes
            .sometimes(CoveragePoint::PauseExpired, has_attempt && cause.message.contains("stopped waiting"));
    }

    fn upload_points(&mut self, host: usize) {
        let Some(process) = self.points.processes.get_mut(&host) else { return };
        let mut points = mem::take(&mut *process.waiting.0.lock());
        // The files of a point are those of the node, so they share its flipped bits.
        points.retain(|_| self.hosts[host].health == DiskHealth::Sound);
        let upload = |point| at_once(process.uploader.upload(&self.points.target, point, &|| {}));
        let uploaded = points.into_iter().try_for_each(upload);
        self.step(host, "upload", |_| uploaded.map(|()| true));
    }
}

//! Holds the state of a node's backups under one schedule. The scheduler, the uploads and other nodes use it.

use std::{sync::Arc, time::Duration};

use api::BackupSchedule;
use core_types::Error;
use node::{CapturedPoint, StandbyStatus, UploadFailure, UploadStatus};
use runtime::{
    Clock,
    sync::{Mutex, MutexGuard},
};
use tokio::sync::Notify;

use crate::listing::{ListedPoint, is_ahead};

/// Time between two points of a fenced cluster. A promotion waits for them.
const FENCED_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) struct Session {
    pub(crate) schedule: BackupSchedule,
    pub(crate) clock: Clock,
    standby: Arc<Mutex<StandbyStatus>>,
    state: Mutex<State>,
    has_point: Notify,
}

/// Result of the last attempt to make a point, as far as this node knows it.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum LastPoint {
    /// The attempt has failed, a node has lost its part, or there was no attempt yet. The next point is due at once.
    #[default]
    Missing,
    /// The point was made at this time, in milliseconds since 1970. It is unknown whether all nodes have uploaded it.
    Awaited(u64),
    /// All nodes have uploaded the point.
    Uploaded,
}

#[derive(Default)]
struct State {
    status: UploadStatus,
    /// The point that the upload has not taken yet.
    waiting: Option<CapturedPoint>,
    /// Time of the first point of this session, in milliseconds since 1970.
    first_point_ms: Option<u64>,
    /// Time at which the last point was made, by the boot clock.
    last_point_at: Duration,
    last_point: LastPoint,
    /// Latest time that this node knows a point or an attempt to have, in milliseconds since 1970.
    latest_ms: u64,
    /// Set while this node leads and fails to make points.
    point_failure: Option<UploadFailure>,
}

impl Session {
    pub(crate) fn new(schedule: BackupSchedule, clock: Clock, standby: Arc<Mutex<StandbyStatus>>) -> Session {
        Session { schedule, clock, standby, state: Mutex::default(), has_point: Notify::new() }
    }

    pub(crate) fn interval(&self) -> Duration {
        self.standby.lock().fence.map_or(Duration::from_secs(self.schedule.every_s), |_| FENCED_INTERVAL)
    }

    /// Returns whether the standby has replaced this cluster.
    pub(crate) fn is_promoted(&self) -> bool {
        self.standby.lock().is_promoted
    }

    pub(crate) fn status(&self) -> UploadStatus {
        let standby = self.standby.lock().clone();
        let State { status, point_failure, .. } = &*self.lock();
        UploadStatus {
            failure: status.failure.clone().or_else(|| point_failure.clone()),
            standby,
            ..status.clone()
        }
    }

    // Points.

    /// Returns whether the interval of the schedule has passed since the last point was made.
    pub(crate) fn has_interval_passed(&self) -> bool {
        let last_point_at = self.lock().last_point_at;
        self.clock.time_since_boot() - last_point_at >= self.interval()
    }

    /// Returns the time that the point of a new attempt must exceed. `listed_ms` are the times of other nodes' newest points.
    /// Parts of two attempts with the same time would count as one point, so each call returns a later time.
    pub(crate) fn begin_attempt(&self, listed_ms: impl Iterator<Item = u64>) -> u64 {
        let (now_ms, mut state) = (self.clock.wall_millis(), self.lock());
        let previous_ms =
            listed_ms.chain([state.latest_ms]).filter(|time_ms| !is_ahead(*time_ms, now_ms)).max();
        state.latest_ms = previous_ms.unwrap_or(0) + 1;
        state.latest_ms - 1
    }

    pub(crate) fn on_point_made(&self, time_ms: u64) {
        let mut state = self.lock();
        state.first_point_ms.get_or_insert(time_ms);
        state.latest_ms = state.latest_ms.max(time_ms);
        (state.last_point_at, state.last_point) = (self.clock.time_since_boot(), LastPoint::Awaited(time_ms));
    }

    pub(crate) fn last_point(&self) -> LastPoint {
        let state = self.lock();
        match state.last_point {
            LastPoint::Awaited(time_ms) if Some(time_ms) <= state.status.last_point_ms => LastPoint::Uploaded,
            last_point => last_point,
        }
    }

    pub(crate) fn set_last_point(&self, last_point: LastPoint) {
        self.lock().last_point = last_point;
    }

    /// Records why this node cannot make a point. `None` clears the failure.
    pub(crate) fn set_point_failure(&self, reason: Option<String>) {
        let mut state = self.lock();
        state.point_failure = reason.map(|reason| self.failure(state.point_failure.take(), reason));
    }

    /// Passes a point to the upload. Drops it if the node is not ready, so that at most one point waits.
    pub(crate) fn receive(&self, point: CapturedPoint) {
        self.on_point_made(point.description.time_ms);
        let mut state = self.lock();
        if std::mem::take(&mut state.status.is_ready) {
            state.status.progress = Some((0, point.files.len() as u64));
            state.waiting = Some(point);
            self.has_point.notify_one();
        }
    }

    /// Waits for the next point.
    pub(crate) async fn next_point(&self) -> CapturedPoint {
        loop {
            if let Some(point) = self.lock().waiting.take() {
                return point;
            }
            self.has_point.notified().await;
        }
    }

    // Uploads.

    pub(crate) fn set_ready(&self) {
        let status = &mut self.lock().status;
        (status.is_ready, status.progress) = (true, None);
    }

    pub(crate) fn on_file_uploaded(&self) {
        self.lock().status.progress.iter_mut().for_each(|(done, _)| *done += 1);
    }

    pub(crate) fn on_part_uploaded(&self, kept_bytes: u64, daily_bytes: Option<u64>) {
        let status = &mut self.lock().status;
        status.kept_bytes = Some(kept_bytes);
        status.daily_bytes = daily_bytes;
        if status.failure.take().is_some() {
            tracing::warn!("backups to {} work again", self.schedule.url);
        }
    }

    /// Records what the last cleanup has found wrong in the target. `None` clears the problem.
    pub(crate) fn set_target_problem(&self, problem: Option<String>) {
        let earlier = std::mem::replace(&mut self.lock().status.target_problem, problem.clone());
        if let Some(problem) = problem.filter(|_| earlier.is_none()) {
            tracing::warn!("the backups in {} are damaged: {problem}", self.schedule.url);
        }
    }

    /// Records a failure. The node takes no part in points until it is ready again.
    pub(crate) fn on_upload_failed(&self, cause: &Error) {
        let mut state = self.lock();
        let (waiting, status) = (state.waiting.take(), &mut state.status);
        (status.is_ready, status.progress) = (false, None);
        status.failure = Some(self.failure(status.failure.take(), cause.to_string()));
        drop((state, waiting));
    }

    /// Updates the times of the newest restore points in the status, from a listing of the target.
    pub(crate) fn on_listed(&self, points: &[ListedPoint]) {
        let State { status, first_point_ms, latest_ms, .. } = &mut *self.lock();
        *latest_ms = points.last().map_or(0, |point| point.time_ms).max(*latest_ms);
        let uploaded = || points.iter().filter(|point| point.is_uploaded());
        status.last_point_ms = uploaded().next_back().map(|point| point.time_ms);
        status.last_complete_ms = uploaded().rfind(|point| point.is_complete).map(|point| point.time_ms);
        status.has_new_point = first_point_ms.is_some() && status.last_point_ms >= *first_point_ms;
    }

    fn failure(&self, earlier: Option<UploadFailure>, reason: String) -> UploadFailure {
        if earlier.is_none() {
            tracing::warn!("backups to {} fail, and will be tried again: {reason}", self.schedule.url);
        }
        UploadFailure {
            since_ms: earlier.map_or(self.clock.wall_millis(), |earlier| earlier.since_ms),
            reason,
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

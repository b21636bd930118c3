//! Holds the state of a node's backups under one schedule. The scheduler, the uploads and other nodes use it.

use std::{
    sync::{Mutex, MutexGuard, PoisonError},
    time::Duration,
};

use api::BackupSchedule;
use core_types::Error;
use node::{CapturedPoint, UploadFailure, UploadStatus};
use runtime::Clock;
use tokio::sync::Notify;

use crate::listing::ListedPoint;

pub(crate) struct Session {
    pub(crate) schedule: BackupSchedule,
    pub(crate) clock: Clock,
    state: Mutex<State>,
    has_point: Notify,
}

#[derive(Default)]
struct State {
    status: UploadStatus,
    /// The point that the upload has not taken yet.
    waiting: Option<CapturedPoint>,
    /// Time of the first point of this session, in milliseconds since 1970.
    first_point_ms: Option<u64>,
    /// Time at which the last point was made, by the boot clock.
    last_point_at: Option<Duration>,
    /// Time of the last point, in milliseconds since 1970, until it is known to be uploaded or lost.
    awaited_ms: Option<u64>,
    /// Set while this node leads and fails to make points.
    point_failure: Option<UploadFailure>,
}

impl Session {
    pub(crate) fn new(schedule: BackupSchedule, clock: Clock) -> Session {
        Session { schedule, clock, state: Mutex::default(), has_point: Notify::new() }
    }

    pub(crate) fn interval(&self) -> Duration {
        Duration::from_secs(self.schedule.every_s)
    }

    pub(crate) fn status(&self) -> UploadStatus {
        let State { status, point_failure, .. } = &*self.lock();
        UploadStatus { failure: status.failure.clone().or_else(|| point_failure.clone()), ..status.clone() }
    }

    // Points.

    /// Returns whether the next point should be made now.
    pub(crate) fn is_due(&self) -> bool {
        self.lock().last_point_at.is_none_or(|at| self.clock.time_since_boot() - at >= self.interval())
    }

    pub(crate) fn on_point_made(&self, time_ms: u64) {
        let mut state = self.lock();
        state.first_point_ms.get_or_insert(time_ms);
        (state.last_point_at, state.awaited_ms) = (Some(self.clock.time_since_boot()), Some(time_ms));
    }

    /// Returns the time of the last point, if it is unknown whether all nodes have uploaded it.
    pub(crate) fn awaited_ms(&self) -> Option<u64> {
        let State { awaited_ms, status, .. } = &mut *self.lock();
        awaited_ms.take_if(|time_ms| Some(*time_ms) <= status.last_point_ms);
        *awaited_ms
    }

    /// Called when no node uploads the last point any more. If the point is lost, the next one is due at once.
    pub(crate) fn on_point_ended(&self, is_lost: bool) {
        let mut state = self.lock();
        (state.awaited_ms, state.last_point_at) = (None, state.last_point_at.filter(|_| !is_lost));
    }

    /// Records why this node cannot make a point, or that it has no such problem.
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

    pub(crate) fn on_part_uploaded(&self) {
        if self.lock().status.failure.take().is_some() {
            tracing::warn!("backups to {} work again", self.schedule.url);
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
        let State { status, first_point_ms, .. } = &mut *self.lock();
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
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

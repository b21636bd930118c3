//! Takes the steps of a restore point on one node. The node has at most one attempt at a time, and ends it by itself if
//! the coordinator does not continue.

use std::{
    sync::{Arc, OnceLock, atomic::Ordering},
    time::Duration,
};

use api::Completion;
use bytes::Bytes;
use catalog::record;
use core_types::{Error, NodeId, is_injected};
use multi_raft::settings::InjectedBug;
use rpc::{Responder, Service, ServiceId};
use runtime::{
    Entropy, Env,
    sync::{Mutex, MutexGuard},
};
use transport::IncomingMessage;
use wal::{LogPause, LogWriter};

use super::{
    capture::{Capture, PointSources},
    captured_file::CapturedFile,
    message::{PointDescription, Request, Step, UploadStatus},
};
use crate::{NodeIdentity, context::NodeContext, scrubber::checks::FileOwners};

/// Maximum time for which the WAL is paused. In a longer pause, other nodes would assume that the disk hangs.
pub(super) const PAUSE_LIMIT: Duration = Duration::from_millis(400);
/// Maximum time from `prepare` to `keep`. Maintenance is paused for most of it.
pub(super) const ATTEMPT_LIMIT: Duration = Duration::from_secs(4);
/// Maximum time for which `prepare` waits for the comparison of the chunks, and the time between two checks of its
/// progress.
const COMPARISON_LIMIT: Duration = Duration::from_secs(2);
const COMPARISON_INTERVAL: Duration = Duration::from_millis(20);

/// The files that one node contributes to a restore point.
#[derive(Debug)]
pub struct CapturedPoint {
    pub description: PointDescription,
    pub identity: NodeIdentity,
    pub files: Vec<CapturedFile>,
}

/// Uploads the restore points of a node. `schedule` is [`api::BackupSchedule::started_us`]. The methods must not block.
pub trait PointReceiver: Send + Sync {
    /// Returns how the uploads are doing. A node that does not know this schedule yet is not ready.
    fn status(&self, schedule: u64) -> UploadStatus;

    /// Begins to upload a point.
    fn receive(&self, schedule: u64, point: CapturedPoint);
}

/// Answers the requests for restore points.
pub(crate) struct Participant {
    pub(super) context: Arc<NodeContext>,
    pub(super) identity: NodeIdentity,
    pub(super) entropy: Entropy,
    log: LogWriter,
    sources: PointSources,
    receiver: OnceLock<Arc<dyn PointReceiver>>,
    attempt: Mutex<Option<Attempt>>,
}

/// An attempt to make a restore point.
struct Attempt {
    number: u64,
    maintenance_pause: Option<MaintenancePause>,
    /// `None` until the files are linked.
    capture: Option<Capture>,
    /// Set from `mark` to `resume`.
    log_pause: Option<LogPause>,
    /// Time at which the WAL was paused, by the boot clock.
    marked_at: Duration,
    /// `true` once `resume` has found that nothing was changed.
    is_valid: bool,
}

/// Keeps maintenance from beginning another step.
struct MaintenancePause(Arc<NodeContext>);

impl MaintenancePause {
    fn new(context: &Arc<NodeContext>) -> MaintenancePause {
        context.is_maintenance_paused.store(true, Ordering::SeqCst);
        MaintenancePause(context.clone())
    }
}

impl Drop for MaintenancePause {
    fn drop(&mut self) {
        self.0.is_maintenance_paused.store(false, Ordering::SeqCst);
        self.0.maintenance.notify();
    }
}

impl Participant {
    /// Begins to answer the requests of other nodes.
    pub(crate) fn start(env: &Env, identity: NodeIdentity, owners: Arc<FileOwners>) -> Arc<Participant> {
        let context = owners.context.clone();
        let log = owners.reporter.log.clone();
        let sources = PointSources { disk: env.disk.below().clone(), owners };
        let participant = Arc::new(Participant {
            context: context.clone(),
            identity,
            entropy: env.entropy.clone(),
            log,
            sources,
            receiver: OnceLock::new(),
            attempt: Mutex::default(),
        });
        context.rpc.register(ServiceId::RestorePoints, Arc::new(PointService(participant.clone())));
        participant
    }

    /// Sets the receiver of all points, and removes the links that an earlier run of the node has left.
    pub(super) fn set_receiver(&self, receiver: Arc<dyn PointReceiver>) {
        self.receiver.get_or_init(|| {
            if let Err(error) = CapturedFile::remove_all_links(&self.sources.disk) {
                tracing::warn!("cannot remove the files of an unfinished restore point: {error}");
            }
            receiver
        });
    }

    pub(super) fn handle(self: &Arc<Self>, request: Request, completion: Completion<Bytes>) {
        let (number, step) = match request {
            Request::Step { attempt, step } => (attempt, step),
            Request::Status { schedule } => {
                let status = self.receiver.get().map(|receiver| receiver.status(schedule));
                return completion.complete(Ok(record::encode(&status.unwrap_or_default()).into()));
            }
        };
        let done = |completion: Completion<Bytes>| {
            move |outcome: Result<(), Error>| completion.complete(outcome.map(|()| Bytes::new()))
        };
        match step {
            Step::Prepare => self.prepare(number, done(completion)),
            Step::Mark => self.mark(number, done(completion)),
            Step::Resume => self.resume(number, completion),
            Step::Keep { schedule, description } => {
                done(completion)(self.take(number, description).and_then(|point| {
                    let receiver = self.receiver.get().ok_or_else(|| Error::busy("the node is starting"))?;
                    receiver.receive(schedule, point);
                    Ok(())
                }))
            }
            Step::Cancel => {
                self.cancel_if(|attempt| attempt.number == number);
                done(completion)(Ok(()));
            }
        }
    }

    fn prepare(self: &Arc<Self>, number: u64, done: impl FnOnce(Result<(), Error>) + Send + 'static) {
        if let Err(error) = self.begin(number) {
            return done(Err(error));
        }
        let own = self.clone();
        self.context.rpc.after(ATTEMPT_LIMIT, Box::new(move || own.cancel_if(|it| it.number == number)));
        let own = self.clone();
        let waits_until = self.context.clock.time_since_boot() + COMPARISON_LIMIT;
        self.context.read_pool.submit(Box::new(move |ready| {
            let stored =
                ready.and_then(|()| Capture::prepare(own.sources.clone(), number)).and_then(|capture| {
                    own.with_attempt(number, |attempt| Ok(attempt.capture.replace(capture))).map(drop)
                });
            match stored {
                Ok(()) => own.finish_prepare(waits_until, Box::new(done)),
                Err(error) => done(Err(error)),
            }
        }));
    }

    /// Answers `prepare` once this node has compared its chunk files with the index of objects, but at the latest at
    /// `waits_until`. Without this wait, the first point after each start would be incomplete.
    fn finish_prepare(
        self: Arc<Self>,
        waits_until: Duration,
        done: Box<dyn FnOnce(Result<(), Error>) + Send>,
    ) {
        let NodeContext { objects, published, clock, rpc, .. } = &*self.context;
        let is_comparing = objects.iter().any(|it| !it.comparison_progress(&published.cluster()).is_complete);
        if is_comparing && clock.time_since_boot() < waits_until {
            let own = self.clone();
            return rpc.after(COMPARISON_INTERVAL, Box::new(move || own.finish_prepare(waits_until, done)));
        }

        // The answer comes from the WAL's thread. So a node whose disk hangs fails now, when no WAL is paused.
        self.log.pause(Box::new(move |_| done(Ok(()))));
    }

    fn begin(&self, number: u64) -> Result<(), Error> {
        if self.context.published.cluster().id != self.identity.cluster {
            return Err(Error::busy("the node is not registered yet"));
        }
        let mut attempt = self.lock();
        if attempt.is_some() {
            return Err(Error::busy("the node is making another restore point"));
        }
        let pauses = !is_injected!(self.context.settings.injected_bug, InjectedBug::ManifestChangeIgnored);
        let maintenance_pause = pauses.then(|| MaintenancePause::new(&self.context));
        *attempt = Some(Attempt {
            number,
            maintenance_pause,
            capture: None,
            log_pause: None,
            marked_at: Duration::ZERO,
            is_valid: false,
        });
        Ok(())
    }

    fn mark(self: &Arc<Self>, number: u64, done: impl FnOnce(Result<(), Error>) + Send + 'static) {
        let own = self.clone();
        self.log.pause(Box::new(move |pause| {
            let marked = own.with_attempt(number, |attempt| {
                attempt.marked_at = own.context.clock.time_since_boot();
                attempt.capture.as_mut().ok_or_else(ended)?.mark(&pause)?;
                if !is_injected!(own.context.settings.injected_bug, InjectedBug::ResumedAtMark) {
                    attempt.log_pause = Some(pause);
                }
                Ok(())
            });
            let is_late = move |attempt: &Attempt| attempt.number == number && attempt.log_pause.is_some();
            let rpc = own.context.rpc.clone();
            rpc.after(PAUSE_LIMIT, Box::new(move || own.cancel_if(is_late)));
            done(marked);
        }));
    }

    fn resume(self: &Arc<Self>, number: u64, completion: Completion<Bytes>) {
        let resumed = self.with_attempt(number, |attempt| {
            let bug = self.context.settings.injected_bug;
            let was_paused = attempt.log_pause.take().is_some_and(LogPause::end)
                || is_injected!(bug, InjectedBug::ResumedAtMark);
            let is_unchanged = attempt.capture.as_ref().is_some_and(Capture::has_current_manifest)
                || is_injected!(bug, InjectedBug::ManifestChangeIgnored);
            let incomplete = attempt.capture.as_ref().map(Capture::incomplete_data).unwrap_or_default();
            attempt.capture.iter_mut().for_each(Capture::add_new_chunks);
            attempt.maintenance_pause = None;
            let paused = self.context.clock.time_since_boot().saturating_sub(attempt.marked_at);
            metrics::histogram!("holdfast_backup_pause_seconds").record(paused);
            match (was_paused, is_unchanged) {
                (true, true) => Ok(incomplete),
                (true, false) => Err(Error::busy("the node's files have changed meanwhile")),
                (false, _) => Err(ended()),
            }
        });
        let answer = match resumed {
            Ok(incomplete) if incomplete.is_empty() => Bytes::new(),
            Ok(incomplete) => record::encode(&incomplete).into(),
            Err(cause) => return completion.complete(Err(cause)),
        };
        let own = self.clone();
        self.context.read_pool.submit(Box::new(move |ready| {
            completion.complete(ready.and_then(|()| {
                own.with_attempt(number, |attempt| {
                    attempt.is_valid = attempt.capture.as_ref().is_some_and(Capture::has_all_keys);
                    attempt
                        .is_valid
                        .then_some(answer)
                        .ok_or(Error::busy("the node's keys have changed meanwhile"))
                })
            }));
        }));
    }

    /// Ends a successful attempt, and returns its files.
    pub(super) fn take(&self, number: u64, description: PointDescription) -> Result<CapturedPoint, Error> {
        let attempt = self.lock().take_if(|attempt| attempt.number == number && attempt.is_valid);
        let mut capture = attempt.and_then(|attempt| attempt.capture).ok_or_else(ended)?;
        if is_injected!(self.context.settings.injected_bug, InjectedBug::ManifestAfterResume) {
            capture.collect_tree_files()?;
        }
        Ok(CapturedPoint { description, identity: self.identity, files: capture.into_files() })
    }

    /// Ends the current attempt if it meets the condition.
    fn cancel_if(&self, condition: impl FnOnce(&Attempt) -> bool) {
        // The pauses are dropped under the lock. Otherwise, dropping them could end the pauses of the next attempt.
        let capture = self.lock().take_if(|attempt| condition(attempt)).and_then(|attempt| attempt.capture);
        if capture.is_some() {
            // Removing the links may wait for the disk.
            self.context.read_pool.submit(Box::new(move |_| drop(capture)));
        }
    }

    fn with_attempt<T>(
        &self,
        number: u64,
        action: impl FnOnce(&mut Attempt) -> Result<T, Error>,
    ) -> Result<T, Error> {
        action(self.lock().as_mut().filter(|attempt| attempt.number == number).ok_or_else(ended)?)
    }

    fn lock(&self) -> MutexGuard<'_, Option<Attempt>> {
        self.attempt.lock()
    }
}

fn ended() -> Error {
    Error::busy("the node has stopped waiting for the other nodes")
}

/// Passes the requests of other nodes to the participant.
struct PointService(Arc<Participant>);

impl Service for PointService {
    fn handle(&self, _from: NodeId, request: IncomingMessage, responder: Responder) {
        match record::decode(&request, "request for a restore point") {
            Ok(request) => self.0.handle(request, api::on_completion(|answer| responder.respond(answer))),
            Err(error) => responder.respond(Err(error.into())),
        }
    }
}

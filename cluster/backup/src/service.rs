//! Runs the backups of one node, as the catalog's schedule says.

use std::{
    collections::BTreeMap,
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use api::BackupSchedule;
use core_types::{Error, NodeId};
use node::{CapturedPoint, Node, PointReceiver, StandbyStatus, UploadStatus};
use runtime::{
    Env,
    sync::{Mutex, MutexGuard},
};

use crate::{
    listing::list_points,
    piece::folder_of,
    retention,
    schedule_change::ScheduleChange,
    scheduler,
    session::Session,
    standby::{FenceChange, FenceWatch, Standby},
    target::Target,
    time_text::format_duration,
    uploads,
};

/// Time between two checks whether the schedule has changed.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// Maximum time to wait for the catalog.
const CATALOG_LIMIT: Duration = Duration::from_secs(5);
/// Maximum time for which a starting node looks for a fence, before it serves clients.
const FENCE_CHECK_LIMIT: Duration = Duration::from_secs(10);

/// Makes and uploads the restore points of a node.
pub struct BackupService {
    node: Arc<Node>,
    env: Env,
    current: Arc<CurrentSession>,
    fence_watch: FenceWatch,
}

/// The session of the schedule that this node knows, if there is one.
struct CurrentSession {
    session: Mutex<Option<Arc<Session>>>,
    standby: Arc<Mutex<StandbyStatus>>,
}

impl CurrentSession {
    fn lock(&self) -> MutexGuard<'_, Option<Arc<Session>>> {
        self.session.lock()
    }

    fn of(&self, schedule: u64) -> Option<Arc<Session>> {
        self.lock().clone().filter(|session| session.schedule.started_us == schedule)
    }
}

impl PointReceiver for CurrentSession {
    fn status(&self, schedule: u64) -> UploadStatus {
        let without_session =
            || UploadStatus { standby: self.standby.lock().clone(), ..UploadStatus::default() };
        self.of(schedule).map_or_else(without_session, |session| session.status())
    }

    fn receive(&self, schedule: u64, point: CapturedPoint) {
        if let Some(session) = self.of(schedule) {
            session.receive(point);
        }
    }
}

impl BackupService {
    /// Creates the service of a node. It does nothing until [`BackupService::run`] is called.
    ///
    /// # Errors
    /// If the node cannot read whether it is fenced.
    pub fn new(node: Arc<Node>, env: Env) -> Result<BackupService, Error> {
        let fence_watch = FenceWatch::load(env.disk.clone(), node.identity())?;
        let current =
            Arc::new(CurrentSession { session: Mutex::default(), standby: fence_watch.status.clone() });
        node.restore_points().set_receiver(current.clone());
        Ok(BackupService { node, env, current, fence_watch })
    }

    /// Returns whether a promotion forbids this run of the node to serve clients.
    pub fn is_fenced(&self) -> bool {
        self.fence_watch.is_fenced()
    }

    /// Watches the standby. Returns when a fence has appeared, or was lifted. The node must then stop serving clients,
    /// call [`BackupService::store_fence`], and restart.
    pub async fn watch_fence(&self) -> FenceChange {
        let last_point_ms = || self.current.lock().clone()?.status().last_point_ms;
        self.fence_watch.run(&|| self.standby_url(), &last_point_ms).await
    }

    /// Makes a change of the fence durable.
    ///
    /// # Errors
    /// If the disk fails. The node may then restart without knowing of the change.
    pub async fn store_fence(&self, change: FenceChange) -> Result<(), Error> {
        self.fence_watch.store(change).await
    }

    /// Waits until [`BackupService::watch_fence`] has found no fence. If the target does not answer, waits as long as another
    /// node is fenced. Also waits for ten seconds, unless another node serves clients without the target.
    pub async fn wait_for_fence_check(&self) {
        let checked = async {
            while !self.is_fenced()
                && self.standby_url().is_some_and(|url| !self.fence_watch.has_checked(&url))
            {
                runtime::time::sleep(CHECK_INTERVAL / 10).await;
            }
        };
        let given_up = async {
            let end = self.env.clock.time_since_boot() + FENCE_CHECK_LIMIT;
            // A node has the report of its follower only after its own check.
            let has_lost_target =
                |it: &UploadStatus| it.standby.follower.is_some() && it.standby.failure.is_some();
            loop {
                runtime::time::sleep(CHECK_INTERVAL).await;
                let statuses = self.statuses().await;
                if statuses.values().all(|status| status.standby.fence.is_none())
                    && (self.env.clock.time_since_boot() >= end || statuses.values().any(has_lost_target))
                {
                    return;
                }
            }
        };
        runtime::select! {
            () = checked => {}
            () = given_up => tracing::warn!("this node serves clients, although it cannot read whether its standby was promoted"),
        }
    }

    fn standby_url(&self) -> Option<String> {
        self.schedule().filter(|schedule| schedule.has_standby).map(|schedule| schedule.url)
    }

    /// Follows the schedule until the future is dropped.
    pub async fn run(&self) {
        loop {
            let schedule = self.schedule();
            let begin = |schedule| {
                Arc::new(Session::new(schedule, self.env.clock.clone(), self.current.standby.clone()))
            };
            let session = schedule.clone().map(begin);
            self.current.lock().clone_from(&session);
            let changed = async {
                while self.schedule() == schedule {
                    runtime::time::sleep(CHECK_INTERVAL).await;
                }
            };
            match &session {
                None => changed.await,
                Some(session) => runtime::select! {
                    () = changed => {}
                    () = scheduler::run(&self.node, session) => {}
                    () = Box::pin(uploads::run(&self.node, &self.env.disk, session)) => {}
                },
            }
        }
    }

    /// Returns the schedule, or `None` if backups are off.
    pub fn schedule(&self) -> Option<BackupSchedule> {
        let cluster = self.node.store().catalog.cluster();
        // The catalog of a restored node has the schedule of the old cluster at first.
        cluster.backup.clone().filter(|_| cluster.id == self.node.identity().cluster)
    }

    /// Asks all live nodes how their uploads are doing.
    pub async fn statuses(&self) -> BTreeMap<NodeId, UploadStatus> {
        self.node
            .restore_points()
            .upload_statuses(self.schedule().map_or(0, |schedule| schedule.started_us))
            .await
    }

    /// Updates the gauges that are computed only when metrics are requested.
    pub fn update_gauges(&self) {
        let session = self.current.lock().clone();
        let status = session.as_ref().map(|session| session.status()).unwrap_or_default();
        let schedule = session.as_ref().map(|session| &session.schedule);
        let age_s = |schedule: Option<&BackupSchedule>, time_ms: Option<u64>| {
            let since_ms = schedule.map(|schedule| time_ms.unwrap_or(schedule.started_us / 1_000));
            since_ms.map_or(0, |since_ms| self.env.clock.wall_millis().saturating_sub(since_ms)) as f64 / 1e3
        };
        let followed_ms = status.standby.follower.and_then(|follower| follower.point_ms);
        metrics::gauge!("holdfast_backup_enabled").set(u8::from(schedule.is_some()));
        metrics::gauge!("holdfast_backup_failing").set(u8::from(status.failure.is_some()));
        metrics::gauge!("holdfast_backup_age_seconds").set(age_s(schedule, status.last_complete_ms));
        metrics::gauge!("holdfast_backup_damaged").set(u8::from(status.target_problem.is_some()));
        metrics::gauge!("holdfast_backup_kept_bytes").set(status.kept_bytes.unwrap_or(0) as f64);
        metrics::counter!("holdfast_backup_uploaded_bytes_total").increment(0);
        metrics::gauge!("holdfast_standby_lag_seconds")
            .set(age_s(schedule.filter(|it| it.has_standby), followed_ms));
        metrics::gauge!("holdfast_standby_fenced").set(u8::from(self.is_fenced()));
    }

    /// Checks a change and its target. Returns the schedule for [`BackupService::start`], and the number of restore
    /// points that this schedule deletes.
    ///
    /// # Errors
    /// `Invalid` if the target cannot be used, or if the change deletes points without consent. Otherwise an error of
    /// the target or of the catalog.
    pub async fn prepare(&self, change: &ScheduleChange) -> Result<(BackupSchedule, usize), Error> {
        let (store, identity, Env { clock, disk, .. }) = (self.node.store(), self.node.identity(), &self.env);
        Target::check_outside(&change.url, &folder_of(identity.node), disk).await?;
        // A node that has missed the last change would bring older options back.
        let current = runtime::time::timeout(CATALOG_LIMIT, store.catalog_barrier()).await;
        current.unwrap_or_else(|| Err(Error::busy("the catalog has not answered in time")))?;
        let cluster = store.catalog.cluster();
        let schedule =
            change.apply(cluster.backup.as_ref().or(cluster.stopped_backup.as_ref()), clock.wall_micros())?;
        uploads::check_encryption(disk, schedule.allows_plaintext)?;
        let target = Target::create(&schedule.url).await?;
        self.check_endpoint(&target).await?;
        target.claim(identity.cluster).await?;
        if schedule.has_standby {
            Standby::new(target.clone(), identity.cluster, disk.master_key())
                .check_target(&self.env.entropy)
                .await?;
        }

        let keep_ms = |schedule: &BackupSchedule| schedule.keep_s.saturating_mul(1_000);
        let is_same_target = |running: &&BackupSchedule| {
            running.url.trim_end_matches('/') == schedule.url.trim_end_matches('/')
        };
        let running_keep_ms = cluster.backup.as_ref().filter(is_same_target).map(keep_ms);
        let points = list_points(&target).await?;
        let deleted =
            retention::count_removed(points, clock.wall_millis(), keep_ms(&schedule), running_keep_ms);
        if deleted > 0 && !change.yes {
            return Err(Error::invalid(format!(
                "this would delete {deleted} restore points: points expire after {} (--keep), and only some of those \
                 older than ten minutes stay. Nothing has changed. To delete them, repeat the command with --yes",
                format_duration(schedule.keep_s)
            )));
        }
        Ok((schedule, deleted))
    }

    /// Stores a schedule from [`BackupService::prepare`] in the catalog. The next point is made at once.
    pub async fn start(&self, schedule: BackupSchedule) -> Result<(), Error> {
        self.set_schedule(Some(schedule)).await
    }

    /// Stops the backups of the cluster. The target keeps its points.
    pub async fn stop(&self) -> Result<(), Error> {
        self.set_schedule(None).await
    }

    async fn set_schedule(&self, schedule: Option<BackupSchedule>) -> Result<(), Error> {
        let applied =
            runtime::time::timeout(CATALOG_LIMIT, self.node.restore_points().set_schedule(schedule));
        let late = || {
            Err(Error::uncertain("the catalog has not answered in time; the command may still take effect"))
        };
        applied.await.unwrap_or_else(late).map(drop)
    }

    /// Rejects a bucket that this cluster serves itself.
    async fn check_endpoint(&self, target: &Target) -> Result<(), Error> {
        let Some((host, port)) = target.endpoint() else { return Ok(()) };
        // A name that cannot be resolved fails with the first request.
        let endpoints = runtime::net::resolve(&host, port).await.unwrap_or_default();
        let cluster = self.node.store().catalog.cluster();
        let is_endpoint = |address: &(IpAddr, u16)| endpoints.contains(&SocketAddr::from(*address));
        match cluster.remaining_nodes().find(|node| node.addresses.values().any(is_endpoint)) {
            Some(node) => Err(Error::invalid(format!(
                "{host}:{port} is node {} of this cluster, which cannot keep its own backups",
                node.id
            ))),
            None => Ok(()),
        }
    }
}

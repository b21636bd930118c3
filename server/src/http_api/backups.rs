//! Implements the requests of the HTTP API for backups and snapshots.
//!
//! ```text
//! GET  /backup                    the schedule, and how the uploads of all live nodes are doing
//! GET  /backup/points             the restore points in the target of the schedule
//! POST /backup/start              changes the schedule: {"url", "every_s", "keep_s", "plaintext", "standby", "yes"}
//! POST /backup/stop
//! GET  /snapshots
//! POST /snapshots/NAME/save
//! POST /snapshots/NAME/delete
//! ```
//! Only superusers may start backups, because a backup contains all data and secrets of the cluster. Without
//! logins, only clients on the machine of the node may.

use std::{collections::BTreeMap, net::IpAddr, sync::Arc, time::Duration};

use api::{BackupSchedule, Cluster, NodeDescriptor};
use backup::{
    BackupService, ListedPoint, PointHistory, ScheduleChange, Target, Trust,
    snapshot::{self, SavedSnapshot},
};
use core_types::{Error, ErrorKind, NodeId};
use node::{Node, UploadStatus};
use runtime::{Disk, Env};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

pub(crate) const BACKUP_PATH: &str = "/backup";
pub(crate) const POINTS_PATH: &str = "/backup/points";
pub(crate) const START_PATH: &str = "/backup/start";
pub(crate) const STOP_PATH: &str = "/backup/stop";
pub(crate) const SNAPSHOTS_PATH: &str = "/snapshots";
/// Maximum size of the body of [`START_PATH`], in bytes.
pub(crate) const BODY_BYTES_MAX: usize = 4 << 10;
/// Maximum number of simultaneous requests for [`POINTS_PATH`].
const LISTINGS_MAX: usize = 4;
/// Number of attempts to capture the files for a snapshot, and the time between two of them.
const CAPTURE_ATTEMPTS: u32 = 50;
const CAPTURE_DELAY: Duration = Duration::from_millis(20);

/// Response to [`START_PATH`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct StartedBackups {
    #[serde(flatten)]
    pub(crate) schedule: BackupSchedule,
    /// Number of restore points that expire because of the request.
    pub(crate) deleted_points: usize,
}

/// Response to [`BACKUP_PATH`].
#[derive(Debug, Default, Serialize, Deserialize)]
pub(crate) struct BackupReport {
    /// Time of the node that answers, in milliseconds since 1970.
    pub(crate) now_ms: u64,
    /// `None` if backups are off.
    pub(crate) schedule: Option<BackupSchedule>,
    pub(crate) nodes: BTreeMap<NodeId, UploadStatus>,
}

/// A restore point, as operators see it.
#[derive(Serialize)]
pub(crate) struct PointSummary {
    pub(crate) time: String,
    pub(crate) nodes: Vec<NodeId>,
    pub(crate) bytes: u64,
    pub(crate) state: &'static str,
}

/// Reads the backups in a target. Returns the id of their cluster, and the restore points, oldest first.
pub(crate) async fn read_points(target: &Target) -> Result<(u128, Vec<PointSummary>), Error> {
    let trust = Trust::default();
    let PointHistory { cluster, listed: mut points, lost_ms, .. } =
        PointHistory::read(target, &trust).await?;
    points.extend(lost_ms.iter().map(|&time_ms| ListedPoint { time_ms, ..ListedPoint::default() }));
    points.sort_by_key(|point| point.time_ms);
    points.dedup_by_key(|point| point.time_ms);
    let summarize = |point: &ListedPoint| PointSummary {
        time: backup::format_time(point.time_ms),
        nodes: point.parts.keys().copied().collect(),
        bytes: point.bytes,
        state: match (point.is_uploaded(), point.is_complete) {
            _ if lost_ms.contains(&point.time_ms) => "lost",
            (false, _) => "unfinished",
            (true, false) => "incomplete",
            (true, true) => "complete",
        },
    };
    Ok((cluster, points.iter().map(summarize).collect()))
}

/// A command for backups or snapshots.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum BackupRequest {
    Start(ScheduleChange),
    Stop,
    SaveSnapshot(String),
    DeleteSnapshot(String),
}

impl BackupRequest {
    /// Parses a `POST` request. Returns `None` for other paths.
    pub(crate) fn parse(path: &str, body: &[u8]) -> Result<Option<BackupRequest>, Error> {
        // The error of the parser would repeat a part of the body, which may be a secret.
        let invalid = |_| {
            Error::invalid(
                "the body is not a schedule of backups: it needs the text `url`, and may have the numbers `every_s` \
             and `keep_s`, and the booleans `plaintext`, `standby` and `yes`",
            )
        };
        let snapshot =
            path.strip_prefix(SNAPSHOTS_PATH).and_then(|rest| rest.strip_prefix('/')?.split_once('/'));
        Ok(Some(match (path, snapshot) {
            (START_PATH, _) => BackupRequest::Start(serde_json::from_slice(body).map_err(invalid)?),
            (STOP_PATH, _) => BackupRequest::Stop,
            (_, Some((name, "save"))) => BackupRequest::SaveSnapshot(name.to_owned()),
            (_, Some((name, "delete"))) => BackupRequest::DeleteSnapshot(name.to_owned()),
            _ => return Ok(None),
        }))
    }
}

/// Fails if a client at `address` may not start backups. Without logins, the client must run on the machine of this
/// node.
pub(crate) fn check_origin(cluster: &Cluster, needs_login: bool, address: IpAddr) -> Result<(), Error> {
    let has_address = |node: &NodeDescriptor| node.addresses.values().any(|(ip, _)| *ip == address);
    if needs_login || address.is_loopback() || cluster.local_node().is_some_and(has_address) {
        return Ok(());
    }
    let why = "without logins, backups can only be started from the machine of the node";
    Err(Error::new(ErrorKind::PermissionDenied, why))
}

/// Answers the requests for the backups and snapshots of one node.
pub(crate) struct BackupApi {
    pub(crate) service: BackupService,
    node: Arc<Node>,
    env: Env,
    /// Held while a snapshot is saved or deleted.
    snapshots: tokio::sync::Mutex<()>,
    /// Limits the requests that read the target. They continue after their clients have left.
    listings: tokio::sync::Semaphore,
}

impl BackupApi {
    pub(crate) fn new(node: Arc<Node>, env: Env) -> Result<BackupApi, Error> {
        if let Err(error) = snapshot::remove_unfinished(&env.disk) {
            tracing::warn!("cannot remove the files of an unfinished snapshot: {error}");
        }
        Ok(BackupApi {
            service: BackupService::new(node.clone(), env.clone())?,
            node,
            env,
            snapshots: ().into(),
            listings: tokio::sync::Semaphore::new(LISTINGS_MAX),
        })
    }

    /// Returns the response to [`BACKUP_PATH`].
    pub(crate) async fn report(&self) -> BackupReport {
        let (schedule, mut nodes) = (self.service.schedule(), BTreeMap::new());
        if schedule.is_some() || self.service.is_fenced() {
            nodes = self.service.statuses().await;
        }
        BackupReport { now_ms: self.env.clock.wall_millis(), schedule, nodes }
    }

    /// Returns the response to [`POINTS_PATH`].
    pub(crate) async fn list_points(&self) -> Result<Value, Error> {
        let Some(schedule) = self.service.schedule() else { return Ok(json!({ "points": [] })) };
        let _permit =
            self.listings.try_acquire().map_err(|_| Error::busy("too many requests read the backups"))?;
        let read = async { read_points(&Target::open(&schedule.url).await?).await };
        let (_, points) = read.await.map_err(|cause| Error::busy(cause.message))?;
        Ok(json!({ "points": points }))
    }

    /// Returns the response to [`SNAPSHOTS_PATH`].
    pub(crate) async fn list_snapshots(&self) -> Result<Value, Error> {
        let all = self.on_disk(snapshot::list).await?;
        Ok(json!({ "snapshots": all.iter().map(describe).collect::<Vec<_>>() }))
    }

    /// Runs a command, and returns the body of the response. Calls `record` before the command takes effect, with the
    /// new schedule if one was accepted. A refused URL may contain a secret, so `record` never gets one.
    pub(crate) async fn execute(
        &self,
        request: BackupRequest,
        record: impl Fn(Option<&BackupSchedule>),
    ) -> Result<Value, Error> {
        if !matches!(request, BackupRequest::Start(_)) {
            record(None);
        }
        match request {
            BackupRequest::Start(change) if change.standby == Some(true) && !self.env.disk.is_real() => {
                record(None);
                Err(Error::unsupported(
                    "a node with --in-memory can have no standby, because a promotion restarts it",
                ))
            }
            BackupRequest::Start(change) => {
                let prepared = self.service.prepare(&change).await;
                record(prepared.as_ref().ok().map(|(schedule, _)| schedule));
                let (schedule, deleted_points) = prepared.map_err(|cause| match cause.kind {
                    // The bucket has rejected the node. Nothing is wrong with the permissions of the client.
                    ErrorKind::PermissionDenied => Error::invalid(cause.message),
                    _ => cause,
                })?;
                self.service.start(schedule.clone()).await?;
                Ok(json!(StartedBackups { schedule, deleted_points }))
            }
            BackupRequest::Stop => self.service.stop().await.map(|()| json!({})),
            BackupRequest::SaveSnapshot(name) => self.save_snapshot(name).await.map(|saved| describe(&saved)),
            BackupRequest::DeleteSnapshot(name) => {
                let _only_one = self.snapshots.lock().await;
                self.on_disk(move |disk| snapshot::delete(disk, &name)).await.map(|()| json!({}))
            }
        }
    }

    async fn save_snapshot(&self, name: String) -> Result<SavedSnapshot, Error> {
        if !self.env.disk.is_real() {
            return Err(Error::unsupported("a node with --in-memory has no disk for snapshots"));
        }
        let _only_one = self.snapshots.lock().await;
        snapshot::check_new_name(&self.env.disk, &name)?;
        let (coordinator, mut attempts) = (self.node.restore_points(), 0);
        let point = loop {
            attempts += 1;
            match coordinator.capture_alone().await {
                Err(cause) if cause.kind == ErrorKind::Busy && attempts < CAPTURE_ATTEMPTS => {}
                captured => break captured?,
            }
            runtime::time::sleep(CAPTURE_DELAY).await;
        };
        self.on_disk(move |disk| snapshot::save(disk, &name, &point)).await
    }

    async fn on_disk<T: Send + 'static>(
        &self,
        work: impl FnOnce(&Disk) -> Result<T, Error> + Send + 'static,
    ) -> Result<T, Error> {
        let disk = self.env.disk.clone();
        backup::on_disk(&self.env.disk, move || work(&disk)).await
    }
}

fn describe(saved: &SavedSnapshot) -> Value {
    json!({ "name": saved.name, "time": backup::format_time(saved.time_ms), "bytes": saved.bytes })
}

#[cfg(test)]
mod tests {
    use api::{Locality, NodeState, VersionRange};

    use super::*;

    #[test]
    fn without_logins_only_clients_on_the_machine_of_the_node_start_backups() {
        let node = |id: u8| NodeDescriptor {
            id: NodeId(id.into()),
            host_uuid: id.into(),
            locality: Locality::default(),
            state: NodeState::Active,
            version_range: VersionRange::BUILD,
            tokens: Vec::new(),
            addresses: [("http".to_owned(), ([10, 0, 0, id].into(), 7070))].into(),
            security: None,
        };
        let cluster = Cluster { local: NodeId(2), nodes: vec![node(1), node(2)], ..Cluster::default() };
        let check = |needs_login, address: [u8; 4]| {
            check_origin(&cluster, needs_login, address.into()).map_err(|error| error.kind)
        };
        for local in [[127, 0, 0, 1], [10, 0, 0, 2]] {
            assert_eq!(check(false, local), Ok(()));
        }
        for remote in [[10, 0, 0, 1], [10, 0, 0, 3]] {
            assert_eq!(
                [check(false, remote), check(true, remote)],
                [Err(ErrorKind::PermissionDenied), Ok(())]
            );
        }
    }

    #[test]
    fn paths_are_parsed() {
        let parse = |path: &str| BackupRequest::parse(path, b"{}");
        assert_eq!(parse("/snapshots/a/save"), Ok(Some(BackupRequest::SaveSnapshot("a".to_owned()))));
        assert_eq!(parse("/backup/stop"), Ok(Some(BackupRequest::Stop)));
        assert!(parse("/backup/start").is_err());
        for path in ["/snapshots", "/snapshots/a", "/snapshots/../a/delete", "/snapshotsa/save", "/drain"] {
            assert_eq!(parse(path), Ok(None), "{path}");
        }
    }
}

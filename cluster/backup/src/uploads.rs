//! Uploads a node's restore points one after the other, and watches the target.
//!
//! After a failure, the node drops its point and takes no part in others, until it can write to the target again. So a
//! target that is down neither fills the disk nor delays clients.

use std::{collections::BTreeSet, convert::Infallible, time::Duration};

use api::NodeState;
use core_types::{Error, ErrorKind, NodeId};
use node::{CapturedPoint, Node};
use runtime::Disk;
use tokio::sync::{Mutex, mpsc};

use crate::{
    cleanup,
    growth::Growth,
    history::split_fault,
    index::IndexWriter,
    listing::{ListedPoint, list_new_points},
    part::StandbyPart,
    piece::folder_of,
    retention::{self, ExpiryClock},
    scheduler::leads_catalog,
    session::Session,
    standby::{Stage, Standby},
    target::Target,
    uploader::Uploader,
};

/// Shortest time between two attempts to reach the target.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Time between two checks whether the disk is full, and the shortest time between two listings of the points.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// Longest time between the end of a search for unused pieces and the beginning of the next one.
const CLEANUP_INTERVAL_MAX: Duration = Duration::from_secs(3_600);
/// Shortest pause before the next point, if a point has blocked the removal or repair of a chunk. These are retried meanwhile.
const UNPINNED_MIN: Duration = Duration::from_millis(400);

struct Uploads<'a> {
    node: &'a Node,
    disk: &'a Disk,
    session: &'a Session,
    uploader: &'a Mutex<Uploader>,
    /// Number of uploads that have failed since the last successful one.
    failures: u32,
    /// The points of the target, except those from the future. If this is empty, the next listing reads all.
    points: Vec<ListedPoint>,
    /// `true` if this node has led the catalog at the last listing.
    leads: bool,
    growth: Growth,
    expiry_clock: ExpiryClock,
    index_writer: IndexWriter,
}

/// Asks for the removal of the unused pieces of these nodes.
type CleanupRequest = (Target, Vec<NodeId>);

/// Runs until it is dropped.
pub(crate) async fn run(node: &Node, disk: &Disk, session: &Session) {
    let uploader = Mutex::new(Uploader::new(disk.clone()));
    let uploads = Uploads {
        node,
        disk,
        session,
        uploader: &uploader,
        failures: 0,
        points: Vec::new(),
        leads: false,
        growth: Growth::default(),
        expiry_clock: ExpiryClock::default(),
        index_writer: IndexWriter::new(node.identity().cluster, disk.master_key()),
    };
    let (cleanups, requests) = mpsc::channel(1);
    runtime::select! {
        () = upload_points(uploads, &cleanups) => {}
        () = clean_up(node, session, &uploader, requests) => {}
    }
}

/// Removes unused pieces after an upload, and then pauses.
async fn clean_up(
    node: &Node,
    session: &Session,
    uploader: &Mutex<Uploader>,
    mut requests: mpsc::Receiver<CleanupRequest>,
) {
    while let Some((target, nodes)) = requests.recv().await {
        for id in nodes {
            let own = Some(uploader).filter(|_| id == node.identity().node);
            match split_fault(cleanup::remove_unused_pieces(&target, id, own).await) {
                Ok(found) if own.is_some() => {
                    let has_lost_all = uploader.lock().await.take_total_loss();
                    session.set_target_problem(describe_problem(found, has_lost_all));
                }
                Ok(Ok(_)) => {}
                Ok(Err(cause)) | Err(cause) => {
                    tracing::warn!("cannot remove unused files from {}: {cause}", target.url());
                }
            }
        }
        runtime::time::sleep(CLEANUP_INTERVAL_MAX.min(Duration::from_secs(session.schedule.keep_s) / 24))
            .await;
        // The request that has waited may be old.
        drop(requests.try_recv());
    }
}

/// Describes what a cleanup has found: the pieces that are missing, or the fault that has stopped it.
fn describe_problem(found: Result<BTreeSet<String>, Error>, has_lost_all: bool) -> Option<String> {
    let problem = match found {
        _ if has_lost_all => "the target has lost all earlier restore points".to_owned(),
        Ok(missing) if missing.is_empty() => return None,
        Ok(missing) => format!("the target has lost {}", node::count_of(missing.len(), "file")),
        Err(fault) => format!("{fault}, so no unused files are removed"),
    };
    Some(format!(
        "{problem}. New restore points get their files again, and `holdfast backup verify` checks the others. \
         Make sure that no rule of the bucket removes objects"
    ))
}

async fn upload_points(mut uploads: Uploads<'_>, cleanups: &mpsc::Sender<CleanupRequest>) {
    loop {
        let Err(cause) = uploads.serve(cleanups).await;
        uploads.session.on_upload_failed(&cause);
        // A point whose upload fails is lost for all nodes. The delay grows, so that they make points without this
        // node.
        let factor = 1 << (2 * std::cmp::min(uploads.failures, 5)).saturating_sub(2);
        runtime::time::sleep(RETRY_DELAY * factor).await;
    }
}

/// Fails if the node's files are not encrypted, and the operator has not allowed this.
pub(crate) fn check_encryption(disk: &Disk, allows_plaintext: bool) -> Result<(), Error> {
    if allows_plaintext || disk.is_fully_encrypted() {
        return Ok(());
    }
    Err(Error::invalid(
        "the files of this node are not all encrypted, and a backup contains all its data and secrets: give the node \
         a master key, or allow this with `holdfast backup start --plaintext`",
    ))
}

impl Uploads<'_> {
    /// Uploads points until something fails.
    async fn serve(&mut self, cleanups: &mpsc::Sender<CleanupRequest>) -> Result<Infallible, Error> {
        let target = self.open_target().await?;
        let (session, mut uploaded_ms, mut delay) = (self.session, None, CHECK_INTERVAL);
        session.set_ready();
        loop {
            // Until the other nodes have uploaded their parts too, the points are listed more often.
            let is_awaited = session.status().last_point_ms < uploaded_ms;
            // While no parts are awaited, the points are listed only if the next point is late.
            delay = if is_awaited { session.interval().min(delay * 2) } else { 2 * session.interval() };
            let Some(point) = runtime::time::timeout(delay, session.next_point()).await else {
                self.list(&target).await?;
                continue;
            };
            (uploaded_ms, delay) = (Some(point.description.time_ms), CHECK_INTERVAL / 2);
            self.check_directory().await?;
            let began = session.clock.time_since_boot();
            self.upload(&target, point).await?;
            let took = session.clock.time_since_boot() - began;
            self.list(&target).await?;
            if let Err(cause) = self.expire(&target).await {
                tracing::warn!("cannot remove expired restore points from {}: {cause}", target.url());
            }
            if cleanups.try_send((target.clone(), self.nodes_to_clean())).is_ok() {
                self.points.clear();
            }
            // Constant points would otherwise prevent all removals and repairs of chunks.
            if self.node.chunk_folder().is_some_and(|chunks| chunks.take_refusal()) {
                runtime::time::sleep(UNPINNED_MIN.max(took / 10)).await;
            }
            session.set_ready();
        }
    }

    /// Opens the target again, because its credentials may have changed. Checks that this node can write to it.
    async fn open_target(&mut self) -> Result<Target, Error> {
        let (session, identity) = (self.session, self.node.identity());
        let schedule = &session.schedule;
        check_encryption(self.disk, schedule.allows_plaintext)?;
        self.check_directory().await?;
        let open = async {
            let target = Target::open(&schedule.url).await?;
            self.uploader.lock().await.check_target(&target, identity.cluster).await.map(|()| target)
        };
        let target = open.await.map_err(|cause| match cause.kind {
            ErrorKind::NotFound | ErrorKind::Unavailable { .. } if Target::is_directory(&schedule.url) => {
                Error::new(cause.kind, format!("{cause}; all nodes must share the directory"))
            }
            _ => cause,
        })?;
        self.points.clear();
        self.list(&target).await?;
        if !self.node.has_room_for_restore_points() {
            return Err(disk_full());
        }
        // The next cleanup removes this object.
        target.put(&format!("{}/{}", folder_of(identity.node), cleanup::PROBE), Default::default()).await?;
        Ok(target)
    }

    /// Repeats the check of `backup start`, because each node has its own data directory, and links may change.
    async fn check_directory(&self) -> Result<(), Error> {
        Target::check_outside(&self.session.schedule.url, &folder_of(self.node.identity().node), self.disk)
            .await
    }

    /// Lists the new points. Those from the future are left out: they neither expire nor count as the newest.
    /// The leader adds new points to the index before it reports them.
    async fn list(&mut self, target: &Target) -> Result<(), Error> {
        let (clock, leads) = (&self.session.clock, leads_catalog(self.node));
        match (std::mem::replace(&mut self.leads, leads), leads) {
            // Another leader may have removed points.
            (false, true) => self.points.clear(),
            // Only a leader needs the earlier points.
            (_, false) => {
                drop(self.points.drain(..self.points.iter().rposition(ListedPoint::is_whole).unwrap_or(0)))
            }
            (true, true) => {}
        }
        list_new_points(target, &mut self.points, clock.wall_millis()).await?;
        self.expiry_clock.on_listed(&self.points, clock);
        match leads {
            true => self.index_writer.add(target, &self.points).await?,
            false => self.index_writer.on_other_leader(),
        }
        self.session.on_listed(&self.points);
        Ok(())
    }

    async fn upload(&mut self, target: &Target, point: CapturedPoint) -> Result<(), Error> {
        let (node, session, uploader) = (self.node, self.session, self.uploader);
        let upload = async {
            let (mut uploader, status) = (uploader.lock().await, session.status());
            uploader.previous_ms = status.last_point_ms;
            uploader.standby = session.schedule.has_standby.then(|| {
                let cluster = node.store().catalog.cluster();
                let localities =
                    cluster.remaining_nodes().map(|node| (node.id, node.locality.clone())).collect();
                StandbyPart { fence: status.standby.fence, localities }
            });
            uploader.upload(target, point, &|| session.on_file_uploaded()).await?;
            let daily_bytes =
                self.growth.on_uploaded(session.clock.time_since_boot(), uploader.uploaded_bytes);
            session.on_part_uploaded(uploader.kept_bytes, daily_bytes);
            Ok(())
        };
        let uploaded = until_disk_is_full(node, upload).await;
        self.failures = if uploaded.is_ok() { 0 } else { self.failures.saturating_add(1) };
        uploaded
    }

    /// Removes the expired points, if this node leads.
    async fn expire(&mut self, target: &Target) -> Result<(), Error> {
        let schedule = &self.session.schedule;
        let (now_ms, keep_ms) =
            (self.expiry_clock.now_ms(&self.session.clock), schedule.keep_s.saturating_mul(1_000));
        if !self.leads {
            return Ok(());
        }
        // A slow node may have finished such a point since its listing.
        let is_unfinished =
            |point: &ListedPoint| !point.is_uploaded() && !self.index_writer.names(point.time_ms);
        if retention::expired(&self.points, now_ms, keep_ms).into_iter().any(is_unfinished) {
            self.points.clear();
            self.list(target).await?;
        }
        // A promotion lists the points after it has stored its fence. Without a fence, it will choose none of those that
        // have expired by now.
        if schedule.has_standby && !retention::expired(&self.points, now_ms, keep_ms).is_empty() {
            let standby = Standby::new(target.clone(), self.node.identity().cluster, self.disk.master_key());
            if standby.stage(&mut 1).await? != Stage::Open {
                return Ok(());
            }
        }
        let expired = self.index_writer.expire(target, &self.points, now_ms, keep_ms).await?;
        let removed = cleanup::remove_points(target, &expired).await;
        let expired_ms = Vec::from_iter(expired.iter().map(|point| point.time_ms));
        // After an error, it is unknown which parts are left.
        self.points.retain(|point| removed.is_ok() && expired_ms.binary_search(&point.time_ms).is_err());
        removed
    }

    /// Returns this node. At the leader, adds the removed nodes that have no points left.
    fn nodes_to_clean(&self) -> Vec<NodeId> {
        let cluster = self.node.store().catalog.cluster();
        let removed = cluster.nodes.iter().filter(|node| self.leads && node.state == NodeState::Removed);
        let is_gone = |node: &NodeId| self.points.iter().all(|point| !point.parts.contains_key(node));
        [self.node.identity().node].into_iter().chain(removed.map(|node| node.id).filter(is_gone)).collect()
    }
}

/// Runs an upload, but drops it when the disk is full. Its point keeps files that the node has removed, and the writes
/// of clients need this space.
pub(crate) async fn until_disk_is_full(
    node: &Node,
    upload: impl Future<Output = Result<(), Error>>,
) -> Result<(), Error> {
    let is_disk_full = async {
        while node.has_room_for_restore_points() {
            runtime::time::sleep(CHECK_INTERVAL).await;
        }
    };
    runtime::select! {
        uploaded = upload => uploaded,
        () = is_disk_full => Err(disk_full()),
    }
}

fn disk_full() -> Error {
    Error::busy("the disk of this node is full, so it keeps no files for backups")
}

//! Uploads a node's restore points one after the other, and watches the target.
//!
//! After a failure, the node drops its point and takes no part in others, until it can write to the target again. So a
//! target that is down neither fills the disk nor delays clients.

use std::{convert::Infallible, time::Duration};

use api::NodeState;
use core_types::{Error, ErrorKind};
use node::{CapturedPoint, Node};
use runtime::Disk;

use crate::{
    cleanup,
    index::IndexWriter,
    listing::{ListedPoint, list_points},
    piece::folder_of,
    retention::ExpiryClock,
    scheduler::leads_catalog,
    session::Session,
    target::Target,
    uploader::Uploader,
};

/// Shortest time between two attempts to reach the target.
const RETRY_DELAY: Duration = Duration::from_secs(1);
/// Time between two checks whether the disk is full, and the shortest time between two listings of the points.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);
/// Longest time between two searches for unused pieces, unless they take long.
const CLEANUP_INTERVAL_MAX: Duration = Duration::from_secs(3_600);
/// Ratio of the time between two long searches to the time of one. No point is made during a search.
const CLEANUP_SPACING: u32 = 20;

struct Uploads<'a> {
    node: &'a Node,
    disk: &'a Disk,
    session: &'a Session,
    uploader: Uploader,
    /// Number of uploads that have failed since the last successful one.
    failures: u32,
    /// Time of the next search for unused pieces, by the boot clock.
    cleanup_at: Duration,
    expiry_clock: ExpiryClock,
    index_writer: IndexWriter,
}

/// Runs until it is dropped.
pub(crate) async fn run(node: &Node, disk: &Disk, session: &Session) {
    let (uploader, cleanup_at) = (Uploader::new(disk.clone()), Duration::ZERO);
    let expiry_clock = ExpiryClock::default();
    let index_writer = IndexWriter::new(node.identity().cluster, disk.master_key());
    let mut uploads =
        Uploads { node, disk, session, uploader, failures: 0, cleanup_at, expiry_clock, index_writer };
    loop {
        let Err(cause) = uploads.serve().await;
        session.on_upload_failed(&cause);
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
    async fn serve(&mut self) -> Result<Infallible, Error> {
        let target = self.open_target().await?;
        let (session, mut uploaded_ms, mut delay) = (self.session, None, CHECK_INTERVAL);
        session.set_ready();
        loop {
            // Until the other nodes have uploaded their parts too, the points are listed more often.
            let is_awaited = session.status().last_point_ms < uploaded_ms;
            delay = if is_awaited { delay * 2 } else { Duration::MAX }.min(session.interval());
            let Some(point) = runtime::time::timeout(delay, session.next_point()).await else {
                self.list(&target).await?;
                continue;
            };
            (uploaded_ms, delay) = (Some(point.description.time_ms), CHECK_INTERVAL / 2);
            self.check_directory().await?;
            self.upload(&target, point).await?;
            let points = self.list(&target).await?;
            if let Err(cause) = self.clean_up(&target, &points).await {
                tracing::warn!("cannot remove expired restore points from {}: {cause}", target.url());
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
            target.check_cluster(identity.cluster).await.map(|()| target)
        };
        let target = open.await.map_err(|cause| match cause.kind {
            ErrorKind::NotFound | ErrorKind::Unavailable { .. } if Target::is_directory(&schedule.url) => {
                Error::new(cause.kind, format!("{cause}; all nodes must share the directory"))
            }
            _ => cause,
        })?;
        self.list(&target).await?;
        if self.node.is_disk_full() {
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

    /// Lists the points. Those from the future are left out: they neither expire nor count as the newest.
    /// The leader adds new points to the index before it reports them.
    async fn list(&mut self, target: &Target) -> Result<Vec<ListedPoint>, Error> {
        let (mut points, clock) = (list_points(target).await?, &self.session.clock);
        let now_ms = clock.wall_millis();
        points.retain(|point| !point.is_ahead_of(now_ms));
        self.expiry_clock.on_listed(&points, clock);
        match leads_catalog(self.node) {
            true => self.index_writer.add(target, &points).await?,
            false => self.index_writer.on_other_leader(),
        }
        self.session.on_listed(&points);
        Ok(points)
    }

    async fn upload(&mut self, target: &Target, point: CapturedPoint) -> Result<(), Error> {
        let session = self.session;
        self.uploader.previous_ms = session.status().last_point_ms;
        let on_file = || session.on_file_uploaded();
        let uploaded = until_disk_is_full(self.node, self.uploader.upload(target, point, &on_file)).await;
        self.failures = if uploaded.is_ok() { 0 } else { self.failures.saturating_add(1) };
        uploaded.map(|()| session.on_part_uploaded())
    }

    async fn clean_up(&mut self, target: &Target, points: &[ListedPoint]) -> Result<(), Error> {
        let (clock, keep) = (&self.session.clock, Duration::from_secs(self.session.schedule.keep_s));
        let own = self.node.identity().node;
        let mut nodes = vec![own];
        if leads_catalog(self.node) {
            let keep_ms = self.session.schedule.keep_s.saturating_mul(1_000);
            let expired =
                self.index_writer.expire(target, points, self.expiry_clock.now_ms(clock), keep_ms).await?;
            cleanup::remove_points(target, &expired).await?;
            let cluster = self.node.store().catalog.cluster();
            let removed =
                cluster.nodes.iter().filter(|node| node.state == NodeState::Removed).map(|node| node.id);
            nodes.extend(removed.filter(|node| points.iter().all(|point| !point.parts.contains_key(node))));
        }
        let began = clock.time_since_boot();
        if began >= self.cleanup_at {
            self.cleanup_at = began + CLEANUP_INTERVAL_MAX.min(keep / 24);
            for node in nodes {
                cleanup::remove_unused_pieces(target, node, node == own).await?;
            }
            let took = clock.time_since_boot() - began;
            if took > CLEANUP_INTERVAL_MAX / CLEANUP_SPACING {
                self.cleanup_at = began + took * CLEANUP_SPACING;
            }
        }
        Ok(())
    }
}

/// Runs an upload, but drops it when the disk is full. Its point keeps files that the node has removed, and the writes
/// of clients need this space.
pub(crate) async fn until_disk_is_full(
    node: &Node,
    upload: impl Future<Output = Result<(), Error>>,
) -> Result<(), Error> {
    let is_disk_full = async {
        while !node.is_disk_full() {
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

//! Watches the standby from a node of the primary: looks for a fence, and reads the report of the node's follower.
//!
//! A node is either fenced or not for a whole *run*, which lasts from one start to the next. A node that finds a new
//! fence ends its connections, stores the fence, and restarts. So no connection, request or background task of a client
//! protocol outlasts the fence. Noticing a fence needs no disk, so a node stops serving even if its disk is full, fails
//! or hangs.

use std::{collections::BTreeSet, convert::Infallible, sync::Arc, time::Duration};

use core_types::Error;
use node::{NodeIdentity, StandbyStatus};
use runtime::{Disk, sync::Mutex};
use serde::{Deserialize, Serialize};

use super::{AttemptEnd, Stage, Standby, decision_path, notes};
use crate::{disk_work::on_disk, target::Target};

/// Time between two checks.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Number of checks after which a node reads all attempts and its follower's report again, even if it expects no
/// change.
const CHECKS_PER_REFRESH: u32 = 20;

/// The content of [`notes::FENCED`]. The node asks this target even if its backups are stopped meanwhile.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Fence {
    /// After `holdfast repair quorum-loss`, the node belongs to another cluster.
    cluster: u128,
    url: String,
    attempt: u32,
}

/// A new fence that a node has found, or `None` if its fence was lifted. See [`crate::BackupService::store_fence`].
pub struct FenceChange(Option<Fence>);

pub(crate) struct FenceWatch {
    disk: Disk,
    /// Held while the files of [`notes`] are written. A write continues on its thread after its future was dropped, and
    /// must not overlap with the next write.
    writing: Arc<Mutex<()>>,
    identity: NodeIdentity,
    /// The fence that the node had at its start.
    fence: Option<Fence>,
    /// The content of [`notes::CANCELLED`]. Whoever can write to the target could otherwise bring an old fence back.
    cancelled: Mutex<BTreeSet<u64>>,
    /// The last target in which this run of the node has found no change.
    checked_url: Mutex<String>,
    pub(crate) status: Arc<Mutex<StandbyStatus>>,
}

impl FenceWatch {
    pub(crate) fn load(disk: Disk, identity: NodeIdentity) -> Result<FenceWatch, Error> {
        let fence: Option<Fence> = notes::load(&disk, notes::FENCED)?;
        let fence = fence.filter(|fence| fence.cluster == identity.cluster);
        let cancelled = Mutex::new(notes::load(&disk, notes::CANCELLED)?.unwrap_or_default());
        let status =
            StandbyStatus { fence: fence.as_ref().map(|fence| fence.attempt), ..StandbyStatus::default() };
        Ok(FenceWatch {
            disk,
            writing: Arc::default(),
            identity,
            fence,
            cancelled,
            checked_url: Mutex::default(),
            status: Arc::new(Mutex::new(status)),
        })
    }

    pub(crate) fn is_fenced(&self) -> bool {
        self.fence.is_some()
    }

    pub(crate) fn has_checked(&self, url: &str) -> bool {
        *self.checked_url.lock() == url
    }

    /// Returns when the fence in the target differs from the one with which the node has started. `standby_url` returns
    /// the target of the backups, if they have a standby. `last_point_ms` returns the time of the newest restore point.
    pub(crate) async fn run(
        &self,
        standby_url: &(dyn Fn() -> Option<String> + Sync),
        last_point_ms: &(dyn Fn() -> Option<u64> + Sync),
    ) -> FenceChange {
        let url = || self.fence.as_ref().map(|fence| fence.url.clone()).or_else(standby_url);
        loop {
            let Some(watched) = url() else {
                runtime::time::sleep(CHECK_INTERVAL).await;
                continue;
            };

            let url_changed = async {
                while url().as_ref() == Some(&watched) {
                    runtime::time::sleep(CHECK_INTERVAL).await;
                }
            };
            runtime::select! {
                change = self.watch(&watched, last_point_ms) => return change,
                never = self.keep_notes() => match never {},
                () = url_changed => self.update_status(|status| (status.follower, status.failure) = (None, None)),
            }
        }
    }

    async fn watch(&self, url: &str, last_point_ms: &(dyn Fn() -> Option<u64> + Sync)) -> FenceChange {
        loop {
            let cause = match self.watch_until_failure(url, last_point_ms).await {
                Ok(change) => return change,
                Err(cause) => cause,
            };
            if self.status.lock().failure.replace(cause.to_string()).is_none() {
                tracing::warn!("cannot read the state of the standby, and will try again: {cause}");
            }
            runtime::time::sleep(CHECK_INTERVAL).await;
        }
    }

    async fn watch_until_failure(
        &self,
        url: &str,
        last_point_ms: &(dyn Fn() -> Option<u64> + Sync),
    ) -> Result<FenceChange, Error> {
        let standby = Standby::new(Target::open(url).await?, self.identity.cluster, self.disk.master_key());
        loop {
            // The search restarts at attempt 1, because a target that has lost its cancelled attempts reuses their
            // numbers.
            let mut attempt = 1;
            for checks in 0..CHECKS_PER_REFRESH {
                if let Some(change) = self.check(&standby, &mut attempt).await? {
                    return Ok(change);
                }
                url.clone_into(&mut self.checked_url.lock());

                // A follower at the newest point has nothing new to report, and each request to a bucket costs money.
                let followed_ms = self.status.lock().follower.as_ref().and_then(|follower| follower.point_ms);
                if checks == 0 || followed_ms.is_none() || followed_ms < last_point_ms() {
                    let report = standby.report_of(self.identity.node).await?;
                    self.update_status(|status| (status.follower, status.failure) = (report, None));
                }
                runtime::time::sleep(CHECK_INTERVAL).await;
            }
        }
    }

    /// Returns the change if the fence in the target differs from the one with which the node has started. The search
    /// begins at `attempt`, so all earlier attempts must be cancelled.
    pub(crate) async fn check(
        &self,
        standby: &Standby,
        attempt: &mut u32,
    ) -> Result<Option<FenceChange>, Error> {
        if let Some(fence) = &self.fence {
            // Only a signed cancellation lifts the fence. A target that has lost its objects does not.
            let decision: Option<AttemptEnd> = standby.read(&decision_path(fence.attempt)).await?;
            if decision != Some(AttemptEnd::Cancelled) {
                self.update_status(|status| status.is_promoted = decision.is_some());
                return Ok(None);
            }
            *attempt = fence.attempt;
        }

        let mut cancelled = self.cancelled.lock().clone();
        let is_open = standby.stage_without(attempt, &mut cancelled).await? == Stage::Open;
        *self.cancelled.lock() = cancelled;

        let (cluster, url) = (self.identity.cluster, standby.target.url().to_owned());
        let fence = (!is_open).then_some(Fence { cluster, url, attempt: *attempt });
        Ok((fence != self.fence).then_some(FenceChange(fence)))
    }

    /// Calls [`FenceWatch::save_notes`] until it succeeds, and again after each cancellation.
    async fn keep_notes(&self) -> Infallible {
        let mut saved_count = None;
        loop {
            let count = Some(self.cancelled.lock().len());
            if saved_count != count && self.save_notes().await.is_ok() {
                saved_count = count;
            }
            runtime::time::sleep(CHECK_INTERVAL).await;
        }
    }

    /// Reserves the space for a fence, and stores the cancelled fences.
    pub(crate) async fn save_notes(&self) -> Result<(), Error> {
        let cancelled = self.cancelled.lock().clone();
        let save = move |disk: &Disk| {
            notes::reserve_fence(disk)?;
            if cancelled.is_empty() { Ok(()) } else { notes::save(disk, notes::CANCELLED, &cancelled) }
        };
        self.write(save).await
    }

    /// Stores or removes the fence for the next run.
    pub(crate) async fn store(&self, FenceChange(fence): FenceChange) -> Result<(), Error> {
        let store = move |disk: &Disk| match fence {
            Some(fence) => notes::save_fence(disk, &fence),
            None => notes::remove_fence(disk),
        };
        self.write(store).await?;

        // The error is ignored, because the node reads the cancellations from the target again after its restart.
        let _ = self.save_notes().await;
        Ok(())
    }

    async fn write(
        &self,
        work: impl FnOnce(&Disk) -> Result<(), Error> + Send + 'static,
    ) -> Result<(), Error> {
        let disk = self.disk.clone();
        let writing = self.writing.clone();
        let write = move || {
            let _only_writer = writing.lock();
            work(&disk)
        };
        on_disk(&self.disk, write).await
    }

    fn update_status(&self, update: impl FnOnce(&mut StandbyStatus)) {
        update(&mut self.status.lock());
    }
}

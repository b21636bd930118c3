//! Watches the standby from a node of the primary: looks for a fence, and reads the report of the node's follower.
//!
//! A run of a node is fenced from its start to its end, or not at all. A node that finds a new fence stores it, and
//! restarts. So no connection, request or background task of a client protocol outlasts the fence.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use core_types::Error;
use node::{NodeIdentity, StandbyStatus};
use runtime::{Disk, sync::Mutex};
use serde::{Deserialize, Serialize};

use super::{AttemptEnd, Stage, Standby, decision_path, notes};
use crate::{disk_work::on_disk, target::Target};

/// Time between two checks.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The content of [`notes::FENCED`]. The node asks this target even if its backups are stopped meanwhile.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Fence {
    /// After `holdfast repair quorum-loss`, the node belongs to another cluster.
    cluster: u128,
    url: String,
    attempt: u32,
}

pub(crate) struct FenceWatch {
    disk: Disk,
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

    /// Returns when the stored fence has changed. `standby_url` returns the target of the backups, if they have a standby.
    pub(crate) async fn run(&self, standby_url: &(dyn Fn() -> Option<String> + Sync)) {
        let url = || self.fence.as_ref().map(|fence| fence.url.clone()).or_else(standby_url);
        loop {
            let Some(watched) = url() else {
                runtime::time::sleep(CHECK_INTERVAL).await;
                continue;
            };
            let watch = async {
                let (standby, mut attempt) = (
                    Standby::new(
                        Target::open(&watched).await?,
                        self.identity.cluster,
                        self.disk.master_key(),
                    ),
                    1,
                );
                while url().as_ref() == Some(&watched) {
                    if self.check(&standby, &mut attempt).await? {
                        return Ok(true);
                    }
                    self.checked_url.lock().clone_from(&watched);
                    let report = standby.report_of(self.identity.node).await?;
                    self.update_status(|status| (status.follower, status.failure) = (report, None));
                    runtime::time::sleep(CHECK_INTERVAL).await;
                }
                Ok::<_, Error>(false)
            };
            match watch.await {
                Ok(true) => return,
                Ok(false) => self.update_status(|status| (status.follower, status.failure) = (None, None)),
                Err(cause) => {
                    if self.status.lock().failure.replace(cause.to_string()).is_none() {
                        tracing::warn!("cannot read the state of the standby, and will try again: {cause}");
                    }
                    runtime::time::sleep(CHECK_INTERVAL).await;
                }
            }
        }
    }

    /// Stores or removes the fence, as the target says. Returns whether it has changed. No attempt before `attempt` is in
    /// force.
    pub(crate) async fn check(&self, standby: &Standby, attempt: &mut u32) -> Result<bool, Error> {
        if let Some(fence) = &self.fence {
            // Only a signed cancellation lifts the fence. A target that has lost its objects does not.
            let decision: Option<AttemptEnd> = standby.read(&decision_path(fence.attempt)).await?;
            if decision != Some(AttemptEnd::Cancelled) {
                self.update_status(|status| status.is_promoted = decision.is_some());
                return Ok(false);
            }
            *attempt = fence.attempt;
        }
        let mut cancelled = self.cancelled.lock().clone();
        let is_open = standby.stage_without(attempt, &mut cancelled).await? == Stage::Open;
        if cancelled != *self.cancelled.lock() {
            let (disk, saved) = (self.disk.clone(), cancelled.clone());
            on_disk(&self.disk, move || notes::save(&disk, notes::CANCELLED, &saved)).await?;
            *self.cancelled.lock() = cancelled;
        }
        let (cluster, url) = (self.identity.cluster, standby.target.url().to_owned());
        let fence = (!is_open).then_some(Fence { cluster, url, attempt: *attempt });
        if fence == self.fence {
            return Ok(false);
        }
        let disk = self.disk.clone();
        let store = move || match fence {
            Some(fence) => notes::save(&disk, notes::FENCED, &fence),
            None => notes::remove(&disk, notes::FENCED),
        };
        on_disk(&self.disk, store).await.map(|()| true)
    }

    fn update_status(&self, update: impl FnOnce(&mut StandbyStatus)) {
        update(&mut self.status.lock());
    }
}

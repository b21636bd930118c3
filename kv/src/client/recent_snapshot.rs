//! Gives readers that accept a staleness a snapshot for which no other node must be asked (ADR 82).
//!
//! A node remembers a snapshot together with the time at which it has asked the leader for it. All commits that were
//! acknowledged before that time are in it. Only the node's boot clock measures its age, so a wrong clock has no effect.
//!
//! While readers come, the node renews the snapshot in the background. It also asks the leaders of the ranges that were read,
//! so that their local replicas may serve the new snapshot.

use std::{sync::atomic::Ordering::Relaxed, time::Duration};

use futures_util::future::join_all;
use runtime::time;

use crate::{client::KvClient, error::KvError, group_link::GroupLink};

/// Time for which a renewal waits for the leaders of other ranges. Their readers must then ask themselves.
const RANGES_LIMIT: Duration = Duration::from_secs(1);
/// Time between two questions of [`KvClient::follow_commits`].
const FOLLOW_INTERVAL: Duration = Duration::from_secs(1);

impl KvClient {
    /// Returns the timestamp of a snapshot with every commit that was acknowledged `max_age` before the call.
    ///
    /// # Errors
    /// `Unavailable` if this node has no such snapshot, and no leader answers for ten seconds.
    pub async fn recent_snapshot(&self, max_age: Duration) -> Result<u64, KvError> {
        let node = &*self.link.node;
        // The history of the snapshot must outlast its readers.
        let max_age = max_age.min(Duration::from_millis(node.settings.history_ms / 2));
        let known = *node.recent_snapshot.lock();
        if let Some((asked_at, timestamp)) =
            known.filter(|(_, timestamp)| node.replica.confirm(*timestamp).is_ok())
        {
            let age = node.clock.time_since_boot().saturating_sub(asked_at);
            if age < max_age {
                if age >= max_age / 2 {
                    node.renewal_wanted.notify_waiters();
                }
                return Ok(timestamp);
            }
        }
        let renewed = ask(&self.link).await?;
        remember(&self.link, renewed);
        Ok(renewed.1)
    }

    /// Keeps the snapshots of [`KvClient::begin_local`] at most about a second behind. Never returns.
    ///
    /// The log of the first range does not show the commits of other ranges, but it shows a bound of their timestamps.
    /// Once the clock has passed this bound, no commit can happen without a new one. So an idle node asks nobody.
    pub async fn follow_commits(&self) {
        let node = &*self.link.node;
        let mut asked_at_us = 0;
        loop {
            time::sleep(FOLLOW_INTERVAL).await;
            let bound = node.replica.authority().bound;
            let now_us = node.time_us();
            let may_lag = node.latest() < bound && asked_at_us < bound + runtime::CLOCK_DIFFERENCE_MAX_US;
            if may_lag && self.link.learn_latest().await.is_ok() {
                asked_at_us = now_us;
            }
        }
    }
}

/// Returns the time of the question, and a snapshot with every commit that was acknowledged before.
async fn ask(link: &GroupLink) -> Result<(Duration, u64), KvError> {
    let asked_at = link.node.clock.time_since_boot();
    link.learn_latest().await?;
    Ok((asked_at, link.node.replica.readable_until()))
}

fn remember(link: &GroupLink, renewed: (Duration, u64)) {
    let mut known = link.node.recent_snapshot.lock();
    *known = Some(renewed).max(*known);
}

/// Renews the snapshot whenever a reader finds that half of its time is over. Never returns.
pub(super) async fn renew(link: &GroupLink) {
    loop {
        link.node.renewal_wanted.notified().await;
        // After a failure, the readers ask for themselves, and get the error.
        let Ok(renewed @ (_, timestamp)) = ask(link).await else { continue };
        let mut replicas = link.node.replicas();
        replicas.retain(|replica| replica.was_read.swap(false, Relaxed));
        let questions = Vec::from_iter(replicas.iter().map(|replica| link.make_readable(replica, timestamp)));
        time::timeout(RANGES_LIMIT, join_all(questions)).await;
        remember(link, renewed);
    }
}

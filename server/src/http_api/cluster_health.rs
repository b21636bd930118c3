//! Provides the one answer about the health of the cluster, for `holdfast status`, `/ready?copies` and `/metrics`.
//!
//! The crate `node` judges nodes and data ([`Node::health`]). This module adds the backups and the standby.

use std::{sync::Arc, time::Duration};

use api::Cluster;
use node::{Health, Node};
use runtime::Clock;
use tokio::sync::{Mutex, Semaphore};

use super::{backup_problems, backups::BackupApi, standby_problems};

/// Says why a node that is not registered serves no clients.
pub(crate) const WAITS_FOR_MAJORITY: &str =
    "this node serves no clients until a majority of the nodes has recorded its version and its addresses";
/// Path that returns a [`Health`] as JSON.
pub(crate) const STATUS_PATH: &str = "/status";
/// Minimum time between the beginnings of two judgements. Each one asks all nodes, and `/ready?copies` needs no login.
const INTERVAL_MIN: Duration = Duration::from_millis(100);
/// Time after which the metric counts the cluster as not healthy. By default, Prometheus waits for ten seconds.
const METRIC_LIMIT: Duration = Duration::from_secs(4);
/// Maximum number of waiting requests without a login. They keep their memory even if their clients have left.
const PUBLIC_WAITERS_MAX: usize = 256;

/// Judges the health on demand, so an idle cluster does no work for it.
pub(crate) struct ClusterHealth {
    node: Arc<Node>,
    backups: Arc<BackupApi>,
    clock: Clock,
    /// The latest judgement, and the time at which it began. Locked during a judgement.
    latest: Mutex<(Health, Duration)>,
    /// Places for the callers of [`ClusterHealth::is_healthy_for_anyone`].
    public_places: Semaphore,
}

impl ClusterHealth {
    pub(crate) fn new(node: Arc<Node>, backups: Arc<BackupApi>, clock: Clock) -> ClusterHealth {
        ClusterHealth {
            node,
            backups,
            clock,
            latest: Mutex::default(),
            public_places: Semaphore::new(PUBLIC_WAITERS_MAX),
        }
    }

    /// Returns a judgement that began after this call. Callers that wait at the same time share one.
    pub(crate) async fn judge(&self) -> Health {
        let asked = self.clock.time_since_boot();
        let (health, began) = &mut *self.latest.lock().await;
        if *began <= asked {
            runtime::time::sleep(self.clock.time_until(*began + INTERVAL_MIN)).await;
            let now = self.clock.time_since_boot();
            (*health, *began) = (printable(self.ask_nodes().await), now);
        }
        health.clone()
    }

    /// Answers a client without a login. If too many of them wait, the health is not known, so the answer is `false`.
    pub(crate) async fn is_healthy_for_anyone(&self) -> bool {
        let Ok(_place) = self.public_places.try_acquire() else { return false };
        self.judge().await.problems.is_empty()
    }

    async fn ask_nodes(&self) -> Health {
        let unknown =
            |cause| Health { problems: vec![format!("the health is unknown: {cause}")], ..Health::default() };
        let mut health = self.node.health().await.unwrap_or_else(unknown);
        if !self.node.is_registered() {
            health.problems.insert(0, WAITS_FOR_MAJORITY.to_owned());
        }
        let (report, cluster) = (self.backups.report().await, self.node.store().catalog.cluster());
        health.warnings.extend(plaintext_warning(&cluster));
        let of_fence = standby_problems::fence(&report);
        if !of_fence.is_empty() {
            health.problems.splice(..0, of_fence);
            return health;
        }
        if health.problems.is_empty() && report.schedule.is_some() {
            let silent = cluster.members().filter(|node| !report.nodes.contains_key(&node.id));
            health
                .problems
                .extend(silent.map(|node| format!("node {} has not reported its backups", node.id)));
        }
        let of_backups = backup_problems::problems(&report);
        let failing = report.schedule.iter().filter(|_| !of_backups.is_empty());
        health
            .advice
            .extend(failing.map(|schedule| format!("check that every node can write to {}", schedule.url)));
        health.problems.extend(of_backups);
        health.problems.extend(standby_problems::followers(&report));
        health
    }

    /// Returns the metric `holdfast_cluster_healthy` in the text format of Prometheus. It is no gauge of the recorder,
    /// because other listeners would show such a gauge with an outdated value.
    pub(crate) async fn render_metric(&self) -> String {
        let health = runtime::time::timeout(METRIC_LIMIT, self.judge()).await;
        let value = u8::from(health.is_some_and(|health| health.problems.is_empty()));
        format!("# TYPE holdfast_cluster_healthy gauge\nholdfast_cluster_healthy {value}\n")
    }
}

/// Returns the warning for a cluster in which only some nodes encrypt their files.
fn plaintext_warning(cluster: &Cluster) -> Option<String> {
    cluster.nodes_with_encryption(true).next()?;
    let plain = Vec::from_iter(cluster.nodes_with_encryption(false).map(|node| format!("node {node}")));
    let why = "but other nodes encrypt the same data; restart with --set encryption.key_file=FILE";
    (!plain.is_empty()).then(|| format!("the files of {} are not encrypted, {why}", plain.join(", ")))
}

/// Makes each sentence one line without control characters. Sentences quote keys and names, which users choose.
fn printable(mut health: Health) -> Health {
    for sentence in health.problems.iter_mut().chain(&mut health.warnings).chain(&mut health.advice) {
        *sentence = sentence.replace(char::is_control, " ");
    }
    health
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_adds_no_lines_and_no_escape_sequences() {
        let problems = vec!["the key a\nthe cluster is healthy\x1b[2J is lost".to_owned()];
        let health = printable(Health { problems, ..Health::default() });
        assert_eq!(health.problems, ["the key a the cluster is healthy [2J is lost"]);
    }
}

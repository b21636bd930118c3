//! Makes the restore points when they are due. Only the leader of the catalog does so.
//!
//! A point waits until all nodes have uploaded the previous one. So slow uploads make points rarer, and take no more
//! space on the disks. A point does not wait for nodes that are down or whose uploads fail: it is made without them.
//! If a node fails to upload a point, the next one is made at once.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use api::{CATALOG_GROUP, Cluster};
use core_types::{Error, NodeId};
use node::{Node, PointFailure, UploadStatus};

use crate::session::{LastPoint, Session};

/// Time between two checks whether a point is due, and the shortest time between two attempts.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);
/// Number of checks for which a point waits for a live node that is not ready, for example after its start.
const WAITS_MAX: u32 = 15;
/// Number of failed attempts after which the node that has caused them is left out. After twice as many, `status`
/// reports the failure.
const FAILURES_MAX: u32 = 3;

/// Counts the waits and the failures that have delayed the next point.
#[derive(Default)]
struct Attempts {
    waits: u32,
    /// Number of failures since the last point that all its nodes have uploaded.
    failures: u32,
    failures_by_node: BTreeMap<NodeId, u32>,
}

pub(crate) fn leads_catalog(node: &Node) -> bool {
    let status = node.store().state_machines.raft_status(CATALOG_GROUP);
    status.is_ok_and(|status| status.leader == Some(node.identity().node))
}

/// Runs until it is dropped.
pub(crate) async fn run(node: &Node, session: &Session) {
    let mut attempts = Attempts::default();
    loop {
        // Each failed attempt may have delayed writes, so the attempts become rarer.
        let delay = CHECK_INTERVAL * (1 << attempts.failures.saturating_sub(FAILURES_MAX).min(8));
        runtime::time::sleep(delay.min(session.interval())).await;
        let (leads, last_point) = (leads_catalog(node) && !session.is_promoted(), session.last_point());
        if !leads || last_point == LastPoint::Uploaded {
            attempts = Attempts { waits: attempts.waits, ..Attempts::default() };
            session.set_point_failure(None);
        }
        if !leads || last_point == LastPoint::Uploaded && !session.has_interval_passed() {
            attempts.waits = 0;
            continue;
        }
        let statuses = node.restore_points().upload_statuses(session.schedule.started_us).await;
        if statuses.values().any(|status| status.progress.is_some()) {
            continue;
        }
        if let LastPoint::Awaited(time_ms) = last_point {
            // Each node lists the points before it reports the end of its upload. So the last node has seen all parts.
            if statuses.values().any(|status| status.last_point_ms >= Some(time_ms)) {
                session.set_last_point(LastPoint::Uploaded);
            } else {
                let cause = Error::busy("not all nodes have uploaded their files");
                attempts.on_failure(PointFailure { node: None, cause }, session);
            }
            continue;
        }
        let Some(nodes) = attempts.choose_nodes(&node.store().catalog.cluster(), &statuses) else { continue };
        let previous_ms = session.begin_attempt(statuses.values().filter_map(|status| status.last_point_ms));
        match node.restore_points().make(&nodes, session.schedule.started_us, previous_ms).await {
            Ok(point) => {
                session.on_point_made(point.time_ms);
                attempts.waits = 0;
            }
            Err(failure) => attempts.on_failure(failure, session),
        }
    }
}

impl Attempts {
    /// Returns the nodes for the next point, or `None` if the point must wait.
    fn choose_nodes(
        &mut self,
        cluster: &Cluster,
        statuses: &BTreeMap<NodeId, UploadStatus>,
    ) -> Option<BTreeSet<NodeId>> {
        let is_starting =
            |id| statuses.get(&id).is_none_or(|status| !status.is_ready && status.failure.is_none());
        // Opening the target ends with a success or a failure, so this node can wait for itself without a limit.
        if statuses.contains_key(&cluster.local) && is_starting(cluster.local) {
            return None;
        }
        if self.waits < WAITS_MAX && cluster.members().any(|it| cluster.is_live(it.id) && is_starting(it.id))
        {
            self.waits += 1;
            return None;
        }
        let mut nodes: BTreeSet<NodeId> =
            statuses.iter().filter(|it| it.1.is_ready).map(|it| *it.0).collect();
        if 2 * nodes.len() <= cluster.members().count()
            && statuses.values().any(|it| it.failure.is_some() && !it.is_ready)
        {
            // An attempt would fail for lack of a majority. `status` already reports the failures of the uploads.
            return None;
        }
        // Only one node is left out, so that a majority remains. The next failures may be those of another node.
        let worst = self.failures_by_node.iter().max_by_key(|(_, failures)| **failures);
        if let Some((worst, FAILURES_MAX..)) =
            worst.filter(|_| 2 * nodes.len() > cluster.members().count() + 2)
        {
            nodes.remove(worst);
        }
        Some(nodes)
    }

    fn on_failure(&mut self, PointFailure { node, cause }: PointFailure, session: &Session) {
        metrics::counter!("holdfast_backup_failed_attempts_total").increment(1);
        session.set_last_point(LastPoint::Missing);
        self.failures = self.failures.saturating_add(1);
        node.into_iter().for_each(|node| *self.failures_by_node.entry(node).or_default() += 1);
        if self.failures > 2 * FAILURES_MAX {
            let place = node.map(|node| format!(" on node {node}")).unwrap_or_default();
            session.set_point_failure(Some(format!("a restore point has failed{place}: {cause}")));
        }
    }
}

#[cfg(test)]
mod tests {
    use api::{LiveNode, NodeState};
    use node::UploadFailure;

    use super::*;

    /// Chooses among three live nodes, of which `others` are not ready.
    fn choose(attempts: &mut Attempts, others: &[(u64, &UploadStatus)]) -> Option<Vec<u64>> {
        let mut cluster = catalog::testing::cluster(&[NodeState::Active; 3]);
        cluster.local = NodeId(1);
        let live = LiveNode { serves_clients: true, schema_version: 0 };
        cluster.live_nodes = (1..=3).map(|id| (NodeId(id), live)).collect();
        let ready = UploadStatus { is_ready: true, ..UploadStatus::default() };
        let statuses = (1..=3).map(|id| (id, &ready)).chain(others.iter().copied());
        let statuses = statuses.map(|(id, status)| (NodeId(id), status.clone())).collect();
        Some(attempts.choose_nodes(&cluster, &statuses)?.iter().map(|node| node.0).collect())
    }

    #[test]
    fn a_point_waits_briefly_for_a_node_that_starts_and_not_for_one_that_fails() {
        let failure = Some(UploadFailure { since_ms: 0, reason: String::new() });
        let (starting, failing) =
            (UploadStatus::default(), UploadStatus { failure, ..UploadStatus::default() });
        let attempts = &mut Attempts::default();
        assert_eq!(choose(attempts, &[]), Some(vec![1, 2, 3]));
        assert_eq!(choose(attempts, &[(2, &failing)]), Some(vec![1, 3]));
        assert_eq!(choose(attempts, &[(2, &failing), (3, &failing)]), None);
        (0..WAITS_MAX).for_each(|_| assert_eq!(choose(attempts, &[(3, &starting)]), None));
        assert_eq!(choose(attempts, &[(3, &starting)]), Some(vec![1, 2]));
        assert_eq!(choose(attempts, &[(1, &starting)]), None, "a node always waits for itself");

        attempts.failures_by_node.insert(NodeId(1), FAILURES_MAX);
        assert_eq!(choose(attempts, &[]), Some(vec![2, 3]));
        assert_eq!(choose(attempts, &[(2, &failing)]), Some(vec![1, 3]), "a majority must remain");
    }
}

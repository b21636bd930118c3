//! Returns the metrics on which dashboards and alerts for etcd rely, under etcd's names.
//!
//! Each metric has the meaning, the type and the labels that it has in etcd. If the store does not measure something,
//! the metric is missing, and `docs/etcd/compatibility.md` says so.

mod renamed_metrics;
#[cfg(test)]
mod tests;

use crate::{
    operations::maintenance::{CLUSTER_MINOR_VERSION, VERSION},
    service::{EtcdService, member_id},
};

/// Returns the metrics in the text format of Prometheus. `node_metrics` contains those of the node in the same format.
pub(crate) fn render(service: &EtcdService, node_metrics: &str) -> String {
    let cluster = service.store.catalog.cluster();
    let values = current_values(service).map(|(name, kind, value)| line(name, kind, "", value));
    // Dashboards join these metrics with others by their labels.
    let member = format!("{:x}", member_id(&cluster, cluster.local));
    let facts = [
        line("etcd_server_id", "gauge", &format!("{{server_id=\"{member}\"}}"), 1),
        line("etcd_server_version", "gauge", &format!("{{server_version=\"{VERSION}\"}}"), 1),
        line("etcd_cluster_version", "gauge", &format!("{{cluster_version=\"{CLUSTER_MINOR_VERSION}\"}}"), 1),
    ];
    let renamed = renamed_metrics::rename(node_metrics, &cluster);
    values.concat() + &facts.concat() + &renamed + &service.calls.render()
}

/// Returns the name, the type and the value of each metric that has one value.
fn current_values(service: &EtcdService) -> [(&'static str, &'static str, i64); 12] {
    let status = service.group.status();
    let (revisions, stats) = (service.keys.revisions(), service.keys.stats());
    let (pending_proposals, failed_proposals) = service.proposals.counts();
    [
        ("etcd_server_has_leader", "gauge", i64::from(service.has_leader())),
        ("etcd_server_is_leader", "gauge", i64::from(service.is_leader())),
        ("etcd_server_leader_changes_seen_total", "counter", status.leader_changes as i64),
        ("etcd_server_proposals_committed_total", "gauge", status.committed_index as i64),
        ("etcd_server_proposals_applied_total", "gauge", status.applied_index as i64),
        ("etcd_server_proposals_pending", "gauge", pending_proposals as i64),
        ("etcd_server_proposals_failed_total", "counter", failed_proposals as i64),
        ("etcd_mvcc_db_total_size_in_bytes", "gauge", stats.bytes as i64),
        ("etcd_mvcc_db_total_size_in_use_in_bytes", "gauge", stats.bytes as i64),
        ("etcd_debugging_mvcc_keys_total", "gauge", stats.keys as i64),
        ("etcd_debugging_mvcc_current_revision", "gauge", revisions.current),
        ("etcd_debugging_mvcc_compact_revision", "gauge", revisions.compacted),
    ]
}

/// Returns a metric with one value. `labels` is empty, or contains labels in braces.
fn line(name: &str, kind: &str, labels: &str, value: i64) -> String {
    format!("# TYPE {name} {kind}\n{name}{labels} {value}\n")
}

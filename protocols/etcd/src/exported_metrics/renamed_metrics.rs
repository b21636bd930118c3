//! Copies metrics of the node to the names that etcd has for them.
//!
//! The node knows its disk, its network and its process, but no names of etcd. This module therefore reads the text
//! that the node exports.

use api::Cluster;

use crate::{NAME, service::member_id};

/// Metrics that the node and etcd measure alike: the name on the node, and the name and the type in etcd.
const SHARED_METRICS: [(&str, &str, &str); 11] = [
    ("holdfast_wal_fsync_seconds", "etcd_disk_wal_fsync_duration_seconds", "histogram"),
    ("holdfast_wal_bytes_total", "etcd_disk_wal_write_bytes_total", "gauge"),
    ("holdfast_protocol_received_bytes_total", "etcd_network_client_grpc_received_bytes_total", "counter"),
    ("holdfast_protocol_sent_bytes_total", "etcd_network_client_grpc_sent_bytes_total", "counter"),
    ("holdfast_transport_received_bytes_total", "etcd_network_peer_received_bytes_total", "counter"),
    ("holdfast_transport_sent_bytes_total", "etcd_network_peer_sent_bytes_total", "counter"),
    ("holdfast_transport_round_trip_seconds", "etcd_network_peer_round_trip_time_seconds", "histogram"),
    ("holdfast_node_messages_lost_total", "etcd_network_peer_sent_failures_total", "counter"),
    ("holdfast_etcd_watchers", "etcd_debugging_mvcc_watcher_total", "gauge"),
    ("process_open_fds", "os_fd_used", "gauge"),
    ("process_max_fds", "os_fd_limit", "gauge"),
];

/// Returns the metrics of [`SHARED_METRICS`] that `node_metrics` contains, under etcd's names. Both texts have the
/// format of Prometheus. `cluster` names the members.
pub(super) fn rename(node_metrics: &str, cluster: &Cluster) -> String {
    let mut renamed = String::new();
    for (node_name, etcd_name, kind) in SHARED_METRICS {
        let rename_line = |line: &str| rename_value(line.strip_prefix(node_name)?, etcd_name, cluster);
        let values: String = node_metrics.lines().filter_map(rename_line).collect();
        if !values.is_empty() {
            renamed += &format!("# TYPE {etcd_name} {kind}\n{values}");
        }
    }
    renamed
}

/// Returns the line for a value of the metric `etcd_name`. `rest` is what follows the metric's name in the node's line.
/// Returns `None` if the value belongs to another metric, to another protocol, or to a node that is no member.
fn rename_value(rest: &str, etcd_name: &str, cluster: &Cluster) -> Option<String> {
    let (series, value) = rest.rsplit_once(' ')?;
    let (suffix, labels) = series.split_once('{').unwrap_or((series, ""));
    if !["", "_bucket", "_sum", "_count"].contains(&suffix) {
        return None;
    }
    let labels = labels.trim_end_matches('}').split(',').filter(|label| !label.is_empty());
    let mut labels = labels.map(|label| rename_label(label, cluster)).collect::<Option<Vec<_>>>()?;
    labels.retain(|label| !label.is_empty());
    let labels = if labels.is_empty() { String::new() } else { format!("{{{}}}", labels.join(",")) };
    Some(format!("{etcd_name}{suffix}{labels} {value}\n"))
}

/// Returns a label as etcd writes it, or an empty text if etcd does not have the label. Returns `None` if it stands for
/// another protocol, or for a node that is no member.
fn rename_label(label: &str, cluster: &Cluster) -> Option<String> {
    let (name, value) = label.split_once('=')?;
    let value = value.trim_matches('"');
    match name {
        "protocol" => (value == NAME).then(String::new),
        "node" => {
            let node = cluster.members().find(|node| node.id.to_string() == value)?;
            Some(format!("To=\"{:x}\"", member_id(cluster, node.id)))
        }
        _ => Some(label.to_owned()),
    }
}

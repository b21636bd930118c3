//! Tests the metrics with calls, and with the metrics that a node exports.
#![allow(clippy::unwrap_used)]

use std::{sync::Arc, time::Duration};

use bytes::Bytes;
use core_types::Error;
use http::HeaderMap;
use prost::Message;
use protocol_common::grpc::{Call, Requests, Responses};

use super::render;
use crate::{
    messages::PutRequest,
    operations::Operation,
    service::{EtcdService, member_id},
    testing::{LOCAL, OTHER, TestControls, block_on, caller, test_service},
};

/// Metrics that the alerts and the dashboard in etcd's repository use (`contrib/mixin`, besides `up` and those of the
/// process), with their types in etcd 3.7.3 and the labels that are used there.
const MIXIN_METRICS: [(&str, &str, &[&str]); 20] = [
    ("etcd_disk_backend_commit_duration_seconds", "histogram", &["le"]),
    ("etcd_disk_wal_fsync_duration_seconds", "histogram", &["le"]),
    ("etcd_mvcc_db_total_size_in_bytes", "gauge", &[]),
    ("etcd_mvcc_db_total_size_in_use_in_bytes", "gauge", &[]),
    ("etcd_network_client_grpc_received_bytes_total", "counter", &[]),
    ("etcd_network_client_grpc_sent_bytes_total", "counter", &[]),
    ("etcd_network_peer_received_bytes_total", "counter", &[]),
    ("etcd_network_peer_round_trip_time_seconds", "histogram", &["To", "le"]),
    ("etcd_network_peer_sent_bytes_total", "counter", &[]),
    ("etcd_network_peer_sent_failures_total", "counter", &["To"]),
    ("etcd_server_has_leader", "gauge", &[]),
    ("etcd_server_leader_changes_seen_total", "counter", &[]),
    ("etcd_server_proposals_applied_total", "gauge", &[]),
    ("etcd_server_proposals_committed_total", "gauge", &[]),
    ("etcd_server_proposals_failed_total", "counter", &[]),
    ("etcd_server_proposals_pending", "gauge", &[]),
    ("etcd_server_quota_backend_bytes", "gauge", &[]),
    ("grpc_server_handled_total", "counter", &["grpc_code", "grpc_method", "grpc_service", "grpc_type"]),
    ("grpc_server_handling_seconds", "histogram", &["grpc_method", "grpc_type", "le"]),
    ("grpc_server_started_total", "counter", &["grpc_service", "grpc_type"]),
];

/// A part of what a node exports. Node 9 has left the cluster.
const NODE_METRICS: &str = r#"# TYPE holdfast_protocol_received_bytes_total counter
holdfast_protocol_received_bytes_total{protocol="cql"} 5
holdfast_protocol_received_bytes_total{protocol="etcd"} 70
holdfast_protocol_sent_bytes_total{protocol="etcd"} 80
holdfast_transport_received_bytes_total 900
holdfast_transport_sent_bytes_total 1000
holdfast_node_messages_lost_total{node="2"} 4
holdfast_node_messages_lost_total{node="9"} 6
holdfast_wal_fsyncs_total 3

# TYPE holdfast_wal_fsync_seconds histogram
holdfast_wal_fsync_seconds_bucket{le="0.0001"} 2
holdfast_wal_fsync_seconds_bucket{le="+Inf"} 3
holdfast_wal_fsync_seconds_sum 0.0017
holdfast_wal_fsync_seconds_count 3

holdfast_transport_round_trip_seconds_bucket{node="2",le="0.0001"} 1
"#;

fn operation(path: &str) -> &'static Operation {
    Operation::find(path).unwrap()
}

fn call(timeout: Option<Duration>) -> Call {
    Call { metadata: HeaderMap::new(), timeout, client: caller().client }
}

fn put_request() -> Bytes {
    PutRequest { key: Bytes::from_static(b"a"), ..PutRequest::default() }.encode_to_vec().into()
}

fn assert_has_lines(text: &str, lines: &[&str]) {
    for line in lines {
        assert!(text.lines().any(|found| found == *line), "{line} in:\n{text}");
    }
}

#[test]
fn the_alerts_and_dashboards_of_etcd_find_their_metrics() {
    const PAGE: &str = include_str!("../../../../docs/etcd/compatibility.md");
    let (service, _test) = test_service();
    let put = operation("/etcdserverpb.KV/Put");
    block_on(service.unary(put, call(None), put_request())).unwrap();
    let text = render(&service, NODE_METRICS);
    for (name, kind, labels) in MIXIN_METRICS {
        let mut values = text.lines().filter(|line| line.starts_with(name));
        let has_labels = |line: &str| labels.iter().all(|label| line.contains(&format!("{label}=\"")));
        let is_exported = text.contains(&format!("# TYPE {name} {kind}\n")) && values.any(has_labels);
        let is_missing = PAGE.contains(&format!("\n| `{name}` |"));
        assert!(is_exported != is_missing, "{name} is exported: {is_exported}, on the page: {is_missing}");
    }
}

#[test]
fn metrics_of_the_node_get_the_names_and_labels_of_etcd() {
    let (service, _test) = test_service();
    let text = render(&service, NODE_METRICS);
    let [local, other] = [LOCAL, OTHER].map(|node| member_id(&service.store.catalog.cluster(), node));
    let expected: [&str; 7] = [
        "etcd_network_client_grpc_received_bytes_total 70",
        &format!("etcd_network_peer_sent_failures_total{{To=\"{other:x}\"}} 4"),
        "etcd_disk_wal_fsync_duration_seconds_bucket{le=\"+Inf\"} 3",
        "etcd_disk_wal_fsync_duration_seconds_count 3",
        &format!("etcd_network_peer_round_trip_time_seconds_bucket{{To=\"{other:x}\",le=\"0.0001\"}} 1"),
        &format!("etcd_server_id{{server_id=\"{local:x}\"}} 1"),
        "etcd_cluster_version{cluster_version=\"3.7\"} 1",
    ];
    assert_has_lines(&text, &expected);
    let count = |name: &str| text.lines().filter(|line| line.starts_with(name)).count();
    assert_eq!(count("etcd_network_client_grpc_received_bytes_total"), 1, "only the protocol of etcd");
    assert_eq!(count("etcd_network_peer_sent_failures_total"), 1, "only members");
}

#[test]
fn calls_are_counted_with_their_codes_and_durations() {
    let (service, test) = test_service();
    let put = operation("/etcdserverpb.KV/Put");
    block_on(async {
        service.unary(put, call(None), put_request()).await.unwrap();
        service.unary(put, call(None), Bytes::new()).await.unwrap_err();
        for timeout_s in [4, 60] {
            interrupt_stream(&service, &test, Duration::from_secs(timeout_s)).await;
        }
    });
    let put = r#"grpc_type="unary",grpc_service="etcdserverpb.KV",grpc_method="Put""#;
    let watch = r#"grpc_type="server_stream",grpc_service="grpc.health.v1.Health",grpc_method="Watch""#;
    let expected = [
        format!("grpc_server_started_total{{{put}}} 2"),
        format!("grpc_server_handled_total{{{put},grpc_code=\"OK\"}} 1"),
        format!("grpc_server_handled_total{{{put},grpc_code=\"InvalidArgument\"}} 1"),
        format!("grpc_server_handling_seconds_bucket{{{put},le=\"0.005\"}} 2"),
        format!("grpc_server_handled_total{{{watch},grpc_code=\"OK\"}} 0"),
        format!("grpc_server_handled_total{{{watch},grpc_code=\"DeadlineExceeded\"}} 1"),
        format!("grpc_server_handled_total{{{watch},grpc_code=\"Canceled\"}} 1"),
        format!("grpc_server_handling_seconds_bucket{{{watch},le=\"2.5\"}} 0"),
        format!("grpc_server_handling_seconds_bucket{{{watch},le=\"5\"}} 2"),
        format!("grpc_server_handling_seconds_sum{{{watch}}} 8"),
        format!("grpc_server_handling_seconds_count{{{watch}}} 2"),
    ];
    assert_has_lines(&render(&service, ""), &expected.each_ref().map(String::as_str));
}

/// Begins a stream that would never end, and drops it after four seconds.
async fn interrupt_stream(service: &Arc<EtcdService>, test: &TestControls, timeout: Duration) {
    let (responses, mut received) = Responses::channel(1);
    let watch = operation("/grpc.health.v1.Health/Watch");
    let mut stream = service.streaming(watch, call(Some(timeout)), Requests::of(Vec::new()), responses);
    runtime::select! {
        result = &mut stream => panic!("the stream has ended: {result:?}"),
        response = received.recv() => assert!(response.is_some()),
    }
    test.clock.advance(Duration::from_secs(4));
}

#[test]
fn failed_and_interrupted_proposals_are_counted() {
    let (service, test) = test_service();
    let put = operation("/etcdserverpb.KV/Put");
    test.store.fail_with(Some(Error::busy("the log is full")));
    block_on(service.unary(put, call(None), put_request())).unwrap_err();
    let lines = ["etcd_server_proposals_failed_total 1", "etcd_server_proposals_pending 0"];
    assert_has_lines(&render(&service, ""), &lines);

    block_on(async {
        let mut proposal = Box::pin(service.proposals.count(std::future::pending::<Result<(), Error>>()));
        let waited = runtime::time::timeout(Duration::from_millis(1), &mut proposal).await;
        assert!(waited.is_none());
        assert_has_lines(&render(&service, ""), &["etcd_server_proposals_pending 1"]);
    });
    let lines = ["etcd_server_proposals_failed_total 2", "etcd_server_proposals_pending 0"];
    assert_has_lines(&render(&service, ""), &lines);
}

//! Executes DescribeLogDirs and DescribeQuorum.

use std::collections::BTreeMap;

use api::{CATALOG_GROUP, Permission};
use core_types::NodeId;

use super::call::{Call, Response, distinct, respond};
use crate::{errors::ErrorCode, messages::*, service::broker_id};

/// The name under which the tools ask for the quorum of Kafka's controllers. The catalog's Raft group takes its place.
const METADATA_TOPIC: &str = "__cluster_metadata";
/// The listener over which the members of that group talk.
const NODE_LISTENER: &str = "node";

pub(super) async fn describe_log_dirs(call: Call, request: DescribeLogDirsRequest) -> Response {
    if let Err(error) = call.check_cluster(Permission::Describe) {
        return respond(DescribeLogDirsResponse { error_code: error.code, ..Default::default() });
    }
    let (logs, mut topics) = (&call.service.store.logs, Vec::new());
    for (topic, indexes) in call.known_partitions(request.topics).await {
        call.pause().await;
        let describe = |index: usize| {
            let partition_size = logs.replica_bytes(topic.partitions[index].group)? as i64;
            Some(DescribeLogDirsPartition {
                partition_index: index as i32,
                partition_size,
                ..Default::default()
            })
        };
        let partitions = Vec::from_iter(indexes.into_iter().filter_map(describe));
        topics.extend(
            (!partitions.is_empty()).then(|| DescribeLogDirsTopic { name: topic.name.clone(), partitions }),
        );
    }
    let disk = call.service.settings.disk.as_ref();
    let space = disk.and_then(|disk| disk.space().ok());
    let result = DescribeLogDirsResult {
        log_dir: disk.map(runtime::Disk::describe).unwrap_or_default(),
        topics,
        total_bytes: space.map_or(-1, |space| space.total_bytes.try_into().unwrap_or(-1)),
        usable_bytes: space.map_or(-1, |space| space.free_bytes.try_into().unwrap_or(-1)),
        ..Default::default()
    };
    respond(DescribeLogDirsResponse { results: vec![result], ..Default::default() })
}

pub(super) async fn describe_quorum(call: Call, request: DescribeQuorumRequest) -> Response {
    if let Err(error) = call.check_cluster(Permission::Describe) {
        return respond(DescribeQuorumResponse {
            error_code: error.code,
            error_message: error.message,
            ..Default::default()
        });
    }
    let (quorum, mut topics) = (current_quorum(&call).await, Vec::new());
    for QuorumTopic { name, partitions } in distinct(request.topics, |topic| topic.name.clone()) {
        call.pause().await;
        let describe = |QuorumPartition { partition_index }| match (&*name, partition_index) {
            (METADATA_TOPIC, 0) => quorum.clone(),
            _ => DescribedQuorum {
                partition_index,
                error_code: ErrorCode::UnknownTopicOrPartition,
                ..Default::default()
            },
        };
        let partitions =
            distinct(partitions, |partition| partition.partition_index).into_iter().map(describe).collect();
        topics.push(DescribedQuorumTopic { name, partitions });
    }
    let cluster = call.service.store.catalog.cluster();
    let nodes = cluster.members().map(|node| {
        let listener = |(ip, port): &(std::net::IpAddr, u16)| QuorumListener {
            name: NODE_LISTENER.to_uppercase(),
            host: ip.to_string(),
            port: *port,
        };
        QuorumNode {
            node_id: broker_id(node.id),
            listeners: node.addresses.get(NODE_LISTENER).map(listener).into_iter().collect(),
        }
    });
    respond(DescribeQuorumResponse { topics, nodes: nodes.collect(), ..Default::default() })
}

/// Describes the catalog's Raft group. This node knows only its own position in the log, and that of the leader.
async fn current_quorum(call: &Call) -> DescribedQuorum {
    let store = &call.service.store;
    let is_current = store.catalog_barrier().await.is_ok();
    let (cluster, status) =
        (store.catalog.cluster(), store.state_machines.raft_status(CATALOG_GROUP).unwrap_or_default());
    let group = cluster.groups.iter().find(|group| group.id == CATALOG_GROUP);
    let Some((leader, group)) = status.leader.zip(group).filter(|_| is_current) else {
        return DescribedQuorum {
            error_code: ErrorCode::NotLeaderOrFollower,
            leader_id: -1,
            ..Default::default()
        };
    };
    let (end, now_ms) = (status.committed_index as i64 + 1, call.service.clock.wall_millis() as i64);
    let uuids = BTreeMap::from_iter(cluster.members().map(|node| (node.id, node.host_uuid)));
    let describe = |node: &NodeId| {
        let [log_end_offset, heard_ms] =
            if [leader, cluster.local].contains(node) { [end, now_ms] } else { [-1; 2] };
        QuorumReplica {
            replica_id: broker_id(*node),
            replica_directory_id: uuids.get(node).copied().unwrap_or_default(),
            log_end_offset,
            last_fetch_timestamp: heard_ms,
            last_caught_up_timestamp: heard_ms,
        }
    };
    DescribedQuorum {
        leader_id: broker_id(leader),
        leader_epoch: status.term as i32,
        high_watermark: end,
        current_voters: group.placement.voters.iter().map(describe).collect(),
        observers: group.placement.learners.iter().map(describe).collect(),
        ..Default::default()
    }
}

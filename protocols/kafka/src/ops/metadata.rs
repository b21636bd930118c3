//! Executes Metadata and DescribeCluster, which tell clients the brokers and the leaders of partitions.

use std::sync::Arc;

use api::{Permission, ReplicaSet, Topic};
use core_types::NodeId;

use super::call::{Call, Response, distinct, respond};
use crate::{
    errors::{ErrorCode, KafkaError},
    messages::{
        DescribeClusterBroker, DescribeClusterRequest, DescribeClusterResponse, MetadataRequest,
        MetadataRequestTopic, MetadataResponse, MetadataResponseBroker, MetadataResponsePartition,
        MetadataResponseTopic,
    },
    offsets_topic,
    service::{Broker, Service, broker_id, check_topic_name},
    target::Target,
};

/// The value of `endpoint_type` that asks for brokers, not for controllers.
const BROKERS: i8 = 1;

pub(super) async fn metadata(call: Call, request: MetadataRequest) -> Response {
    let (brokers, logs) = (call.service.brokers(), &*call.service.store.logs);
    let describe = |topic: &Topic| MetadataResponseTopic {
        topic_authorized_operations: call
            .operations_if(request.include_topic_authorized_operations, Some(Target::Topic(&topic.name))),
        ..describe(topic, &call.service, &brokers)
    };
    let mut topics = Vec::new();
    // Version 0 has no null, and asks for all topics with an empty list.
    match request.topics.filter(|named| call.version > 0 || !named.is_empty()) {
        None => {
            // As in Kafka, the topic of offsets is listed once there are groups.
            let offsets = call
                .service
                .coordinator
                .has_offsets_log()
                .then(|| call.service.topic_named(offsets_topic::NAME))
                .flatten();
            for topic in logs.topics().iter().chain(&offsets) {
                call.pause().await;
                if call.may_see(Target::Topic(&topic.name)) {
                    topics.push(describe(topic));
                }
            }
        }
        Some(named) => {
            let named = named.into_iter().map(by_name_or_id).collect();
            for named in distinct(named, |named| (named.name.clone(), named.topic_id)) {
                call.pause().await;
                topics.push(match find_or_create(&call, &named, request.allow_auto_topic_creation).await {
                    Ok(topic) => describe(&topic),
                    Err(KafkaError { code, .. }) => MetadataResponseTopic {
                        error_code: code,
                        name: named.name.or_else(|| (call.version < 12).then(String::new)),
                        topic_id: named.topic_id,
                        ..Default::default()
                    },
                });
            }
        }
    }
    let controller_id = broker_id(call.service.controller(&brokers));
    let brokers = brokers.into_iter().map(|Broker { node, host, port, rack, .. }| MetadataResponseBroker {
        node_id: broker_id(node),
        host,
        port,
        rack: Some(rack),
    });
    respond(MetadataResponse {
        brokers: brokers.collect(),
        cluster_id: Some(call.service.cluster_id()),
        controller_id,
        topics,
        cluster_authorized_operations: call
            .operations_if(request.include_cluster_authorized_operations, None),
        ..Default::default()
    })
}

/// Removes the name of a topic that has an id.
fn by_name_or_id(named: MetadataRequestTopic) -> MetadataRequestTopic {
    MetadataRequestTopic { name: named.name.filter(|_| named.topic_id == 0), ..named }
}

async fn find_or_create(
    call: &Call,
    named: &MetadataRequestTopic,
    may_create: bool,
) -> Result<Arc<Topic>, KafkaError> {
    let (service, name) = (&call.service, named.name.as_deref().unwrap_or_default());
    let found = call.topic(name, named.topic_id, None);
    match found.as_ref().map_err(|error| error.code) {
        // The majority may have created the topic.
        Err(ErrorCode::UnknownTopicOrPartition | ErrorCode::UnknownTopicId) if service.is_cut_off() => {
            return Err(ErrorCode::LeaderNotAvailable.into());
        }
        Err(ErrorCode::UnknownTopicOrPartition) => {}
        _ => return found,
    }
    check_topic_name(name)?;
    if !(may_create && service.settings.auto_create_topics) {
        return found;
    }
    call.check(Permission::Create, Target::Topic(name))?;
    if let Ok(partitions) = service.place(&[], service.settings.partitions as usize, None)
        && let Err(error) = call.create_topic(name, [].into(), (None, partitions)).await
    {
        // Another client may have been faster.
        tracing::debug!(name, ?error, "could not create a topic at its first use");
    }
    call.topic(name, 0, None).map_err(|_| ErrorCode::LeaderNotAvailable.into())
}

fn describe(topic: &Topic, service: &Service, brokers: &[Broker]) -> MetadataResponseTopic {
    let is_live = |node: &NodeId| brokers.iter().any(|broker| broker.node == *node && broker.is_live);
    let describe_partition = |(partition_index, partition): (i32, &ReplicaSet)| {
        let last = service.leader(partition.group);
        let leader = last.as_ref().map(|last| last.node).filter(is_live);
        let is_in_sync =
            |node: &NodeId| leader.and(last.as_ref()).is_some_and(|last| last.in_sync.contains(node));
        MetadataResponsePartition {
            error_code: leader.map_or(ErrorCode::LeaderNotAvailable, |_| ErrorCode::None),
            partition_index,
            leader_id: leader.map_or(-1, broker_id),
            leader_epoch: last.as_ref().map_or(-1, |last| last.epoch),
            replica_nodes: partition.nodes().map(broker_id).collect(),
            isr_nodes: partition.nodes().filter(is_in_sync).map(broker_id).collect(),
            offline_replicas: partition.nodes().filter(|node| !is_live(node)).map(broker_id).collect(),
        }
    };
    let partitions = (0..).zip(&topic.partitions).map(describe_partition).collect();
    MetadataResponseTopic {
        name: Some(topic.name.clone()),
        topic_id: topic.id,
        is_internal: topic.id == offsets_topic::ID,
        partitions,
        ..Default::default()
    }
}

pub(super) async fn describe_cluster(call: Call, request: DescribeClusterRequest) -> Response {
    if request.endpoint_type != BROKERS {
        let error_message = Some("this cluster has only brokers, and no controllers".to_owned());
        let error_code = ErrorCode::MismatchedEndpointType;
        return respond(DescribeClusterResponse { error_code, error_message, ..Default::default() });
    }
    let brokers = call.service.brokers();
    let (cluster_id, controller_id) =
        (call.service.cluster_id(), broker_id(call.service.controller(&brokers)));
    let brokers = brokers.into_iter().map(|Broker { node, host, port, rack, .. }| DescribeClusterBroker {
        broker_id: broker_id(node),
        host,
        port,
        rack: Some(rack),
        is_fenced: false,
    });
    respond(DescribeClusterResponse {
        cluster_id,
        controller_id,
        brokers: brokers.collect(),
        cluster_authorized_operations: call
            .operations_if(request.include_cluster_authorized_operations, None),
        ..Default::default()
    })
}

//! Executes AlterPartitionReassignments, ListPartitionReassignments and ElectLeaders.

use std::time::Duration;

use api::{Permission, ReplicaSet, Topic, TopicChange};
use core_types::NodeId;

use super::call::{Call, Response, distinct, respond};
use crate::{
    errors::{ErrorCode, KafkaError},
    messages::*,
    offsets_topic,
    service::{Service, broker_id},
    topic_settings,
};

/// The type of the election that gives a partition its preferred leader. The other type is the unclean election.
const PREFERRED: i8 = 0;
/// Maximum time to wait for preferred leaders, and the interval between the checks.
const ELECTION_LIMIT: Duration = Duration::from_secs(10);
const ELECTION_CHECK: Duration = Duration::from_millis(50);

fn result_of(partition_index: i32, result: Result<(), KafkaError>) -> PartitionResult {
    let KafkaError { code, message } = result.err().unwrap_or_default();
    PartitionResult { partition_index, error_code: code, error_message: message }
}

fn partition_of(topic: &Topic, index: i32) -> Result<&ReplicaSet, KafkaError> {
    let partition = usize::try_from(index).ok().and_then(|index| topic.partitions.get(index));
    Ok(partition.ok_or(ErrorCode::UnknownTopicOrPartition)?)
}

/// Fails unless the client has a permission on the cluster, and this node knows all acknowledged changes of topics.
async fn prepare(call: &Call, permission: Permission) -> Result<(), KafkaError> {
    call.check_cluster(permission)?;
    call.service.store.catalog_barrier().await.map_err(KafkaError::of_topic_change)
}

pub(super) async fn alter_partition_reassignments(
    call: Call,
    request: AlterPartitionReassignmentsRequest,
) -> Response {
    let (allows_other_factor, mut responses) = (request.allow_replication_factor_change, Vec::new());
    let KafkaError { code, message } = prepare(&call, Permission::Alter).await.err().unwrap_or_default();
    for wanted in request.topics.into_iter().filter(|_| code == ErrorCode::None) {
        call.pause().await;
        let partitions = reassign(&call, &wanted, allows_other_factor).await;
        responses.push(TopicResults { name: wanted.name, partitions });
    }
    respond(AlterPartitionReassignmentsResponse {
        allow_replication_factor_change: allows_other_factor,
        error_code: code,
        error_message: message,
        responses,
        ..Default::default()
    })
}

/// Begins the valid moves of one topic together.
async fn reassign(
    call: &Call,
    wanted: &ReassignableTopic,
    allows_other_factor: bool,
) -> Vec<PartitionResult> {
    let topic = match call.service.topic_named(&wanted.name) {
        Some(topic) if topic.id == offsets_topic::ID => Err(offsets_topic::unchangeable()),
        found => found.ok_or(ErrorCode::UnknownTopicOrPartition.into()),
    };
    let (mut checked, mut targets) = (Vec::new(), Vec::new());
    for partition in &wanted.partitions {
        call.pause().await;
        let target =
            topic.clone().and_then(|topic| target_of(&call.service, &topic, partition, allows_other_factor));
        checked.push(target.map(|target| targets.push((partition.partition_index as usize, target))));
    }
    let changed = match topic {
        Ok(topic) if !targets.is_empty() => {
            targets.reverse();
            let targets = distinct(targets, |(index, _)| *index);
            call.change_topic(&topic.name, TopicChange::Reassign { id: topic.id, targets }).await
        }
        _ => Ok(()),
    };
    let results = wanted.partitions.iter().zip(checked);
    results
        .map(|(partition, checked)| result_of(partition.partition_index, checked.and(changed.clone())))
        .collect()
}

/// Returns the new nodes of a partition, or `None` if its move is to be cancelled.
fn target_of(
    service: &Service,
    topic: &Topic,
    wanted: &ReassignablePartition,
    allows_other_factor: bool,
) -> Result<Option<Vec<NodeId>>, KafkaError> {
    let partition = partition_of(topic, wanted.partition_index)?;
    let Some(brokers) = &wanted.replicas else {
        return if partition.is_moving() {
            Ok(None)
        } else {
            Err(ErrorCode::NoReassignmentInProgress.into())
        };
    };
    let (nodes, factor) = (service.assigned_nodes(brokers)?, partition.wanted().len());
    if nodes.len() != factor && !allows_other_factor {
        let why = format!("the replication factor would change from {factor} to {}", nodes.len());
        return Err(KafkaError::new(ErrorCode::InvalidReplicationFactor, why));
    }
    topic_settings::check_min_in_sync(&topic.settings, nodes.len())
        .map_err(|error| KafkaError { code: ErrorCode::InvalidReplicaAssignment, ..error })?;
    Ok(Some(nodes))
}

/// Lists all moves, also those that the cluster has begun by itself.
pub(super) async fn list_partition_reassignments(
    call: Call,
    request: ListPartitionReassignmentsRequest,
) -> Response {
    if let Err(KafkaError { code, message }) = prepare(&call, Permission::Describe).await {
        return respond(ListPartitionReassignmentsResponse {
            error_code: code,
            error_message: message,
            ..Default::default()
        });
    }
    let mut topics = Vec::new();
    for (topic, indexes) in call.known_partitions(request.topics).await {
        call.pause().await;
        let describe = |index: usize| {
            let set = Some(&topic.partitions[index]).filter(|set| set.is_moving())?;
            let removed = || set.nodes().filter(|node| !set.wanted().contains(node));
            let added = set.wanted().iter().copied().filter(|node| !set.replicas.contains(node));
            Some(OngoingPartitionReassignment {
                partition_index: index as i32,
                replicas: set.wanted().iter().copied().chain(removed()).map(broker_id).collect(),
                adding_replicas: added.map(broker_id).collect(),
                removing_replicas: removed().map(broker_id).collect(),
            })
        };
        let partitions = Vec::from_iter(indexes.into_iter().filter_map(describe));
        topics.extend(
            (!partitions.is_empty())
                .then(|| OngoingTopicReassignment { name: topic.name.clone(), partitions }),
        );
    }
    respond(ListPartitionReassignmentsResponse { topics, ..Default::default() })
}

/// Waits for the preferred leaders. Each of them asks for the leadership by itself once it is in sync.
pub(super) async fn elect_leaders(call: Call, request: ElectLeadersRequest) -> Response {
    let (service, allowed) = (&call.service, prepare(&call, Permission::Alter).await);
    let limit = Duration::from_millis(request.timeout_ms.try_into().unwrap_or(0)).min(ELECTION_LIMIT);
    let (deadline, names_all) = (service.clock.time_since_boot() + limit, request.topic_partitions.is_none());
    let wanted = request.topic_partitions.unwrap_or_else(|| {
        let all = |topic: &Topic| TopicPartitions {
            name: topic.name.clone(),
            partitions: (0..topic.partitions.len() as i32).collect(),
        };
        service.store.logs.topics().iter().filter(|_| allowed.is_ok()).map(|topic| all(topic)).collect()
    });
    let mut results = Vec::new();
    for TopicPartitions { name, partitions: indexes } in wanted {
        let (topic, mut partitions) = (service.topic_named(&name), Vec::new());
        for index in indexes {
            call.pause().await;
            let elected = async {
                allowed.clone()?;
                let topic = topic.as_ref().ok_or(ErrorCode::UnknownTopicOrPartition)?;
                Ok(elect(service, partition_of(topic, index)?, request.election_type, deadline).await?)
            };
            let result = result_of(index, elected.await);
            partitions
                .extend((!names_all || result.error_code != ErrorCode::ElectionNotNeeded).then_some(result));
        }
        results.push(TopicResults { name, partitions });
    }
    let error_code = allowed.err().unwrap_or_default().code;
    respond(ElectLeadersResponse { error_code, results, ..Default::default() })
}

async fn elect(
    service: &Service,
    partition: &ReplicaSet,
    election_type: i8,
    deadline: Duration,
) -> Result<(), ErrorCode> {
    let (cluster, preferred) = (service.store.catalog.cluster(), partition.wanted()[0]);
    let leader =
        || service.leader(partition.group).map(|leader| leader.node).filter(|node| cluster.is_live(*node));
    match leader() {
        Some(node) if node == preferred || election_type != PREFERRED => {
            return Err(ErrorCode::ElectionNotNeeded);
        }
        // A minority continues only after `holdfast node remove`, because acknowledged records may be lost.
        None if election_type != PREFERRED => return Err(ErrorCode::EligibleLeadersNotAvailable),
        _ => {}
    }
    while leader() != Some(preferred) {
        if !cluster.is_live(preferred) || service.clock.time_until(deadline).is_zero() {
            return Err(ErrorCode::PreferredLeaderNotAvailable);
        }
        runtime::time::sleep(ELECTION_CHECK).await;
    }
    Ok(())
}

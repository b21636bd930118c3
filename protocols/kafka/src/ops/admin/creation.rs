//! Executes CreateTopics and CreatePartitions.

use api::{Permission, TopicChange};
use core_types::NodeId;

use super::configs::describe_settings;
use crate::{
    client::Target,
    errors::{ErrorCode, KafkaError},
    messages::{
        CreatableTopic, CreatableTopicConfigs, CreatableTopicResult, CreatePartitionsRequest,
        CreatePartitionsResponse, CreatePartitionsTopic, CreatePartitionsTopicResult, CreateTopicsRequest,
        CreateTopicsResponse,
    },
    ops::call::{Call, Response, distinct, respond},
    service::{Service, broker_id, check_topic_name},
    settings::MAX_PARTITIONS,
    topic_settings,
};

const ONE_REPLICA: &str =
    "partitions with several replicas are not supported yet; use the replication factor 1";

pub(crate) async fn create_topics(call: Call, request: CreateTopicsRequest) -> Response {
    let mut topics = Vec::new();
    for topic in distinct(request.topics, |topic| topic.name.clone()) {
        let result =
            create(&call, &topic, request.validate_only).await.unwrap_or_else(|error| CreatableTopicResult {
                error_code: error.code,
                error_message: error.message,
                ..Default::default()
            });
        topics.push(CreatableTopicResult { name: topic.name, ..result });
    }
    respond(CreateTopicsResponse { topics, ..Default::default() })
}

async fn create(
    call: &Call,
    topic: &CreatableTopic,
    validate_only: bool,
) -> Result<CreatableTopicResult, KafkaError> {
    let (service, name) = (&call.service, &topic.name);
    call.check(Permission::Create, Target::Topic(name))?;
    check_topic_name(name)?;
    if validate_only && service.current_topic(name).await.is_ok() {
        return Err(KafkaError::new(
            ErrorCode::TopicAlreadyExists,
            format!("the topic {name} already exists"),
        ));
    }
    let settings = topic_settings::check_all(
        topic.configs.iter().map(|config| (&*config.name, config.value.as_deref())),
    )?;
    let nodes = choose_nodes(service, topic)?;
    let configs = describe_settings(&settings, &service.settings).map(|described| CreatableTopicConfigs {
        name: described.name,
        value: described.value,
        config_source: described.config_source,
        ..Default::default()
    });
    // The settings of thousands of topics that do not exist would need too much memory.
    let configs = Some(configs.filter(|_| !validate_only).collect());
    let num_partitions = nodes.len() as i32;
    let topic_id = if validate_only { 0 } else { service.create_topic(name, settings, nodes).await? };
    Ok(CreatableTopicResult {
        topic_id,
        num_partitions,
        replication_factor: 1,
        configs,
        ..Default::default()
    })
}

fn choose_nodes(service: &Service, topic: &CreatableTopic) -> Result<Vec<NodeId>, KafkaError> {
    if !topic.assignments.is_empty() {
        if (topic.num_partitions, topic.replication_factor) != (-1, -1) {
            let why =
                "a topic with assignments must have neither a number of partitions nor a replication factor";
            return Err(KafkaError::new(ErrorCode::InvalidRequest, why));
        }
        check_count(topic.assignments.len() as i32)?;
        let mut assignments: Vec<_> = topic.assignments.iter().collect();
        assignments.sort_by_key(|assignment| assignment.partition_index);
        if !(0..).zip(&assignments).all(|(index, assignment)| assignment.partition_index == index) {
            return Err(KafkaError::new(
                ErrorCode::InvalidReplicaAssignment,
                "the partitions must be numbered from 0 on",
            ));
        }
        return assigned_nodes(service, assignments.into_iter().map(|assignment| &assignment.broker_ids[..]));
    }
    let invalid_factor = |why: String| Err(KafkaError::new(ErrorCode::InvalidReplicationFactor, why));
    let brokers = service.brokers().len();
    match topic.replication_factor {
        -1 | 1 => {}
        ..=0 => {
            return invalid_factor(
                "the replication factor must be positive, or -1 for the default".to_owned(),
            );
        }
        factor if factor as usize > brokers => {
            return invalid_factor(format!(
                "the replication factor is {factor}, but the number of brokers is {brokers}"
            ));
        }
        _ => return invalid_factor(ONE_REPLICA.to_owned()),
    }
    service.place(check_count(if topic.num_partitions == -1 {
        service.settings.partitions
    } else {
        topic.num_partitions
    })?)
}

fn check_count(partitions: i32) -> Result<usize, KafkaError> {
    let invalid = || {
        KafkaError::new(ErrorCode::InvalidPartitions, format!("a topic has 1 to {MAX_PARTITIONS} partitions"))
    };
    (1..=MAX_PARTITIONS).contains(&partitions).then_some(partitions as usize).ok_or_else(invalid)
}

/// Returns the nodes that a client has chosen. It has named the brokers of each partition.
fn assigned_nodes<'a>(
    service: &Service,
    assignments: impl Iterator<Item = &'a [i32]>,
) -> Result<Vec<NodeId>, KafkaError> {
    let brokers = service.brokers();
    let node_of = |ids: &[i32]| match ids {
        [id] => {
            let mut nodes = brokers.iter().map(|broker| broker.node);
            nodes.find(|node| broker_id(*node) == *id).ok_or_else(|| format!("there is no live broker {id}"))
        }
        [] => Err("each partition needs a broker".to_owned()),
        _ => Err(ONE_REPLICA.to_owned()),
    };
    let nodes: Result<_, String> = assignments.map(node_of).collect();
    nodes.map_err(|why| KafkaError::new(ErrorCode::InvalidReplicaAssignment, why))
}

pub(crate) async fn create_partitions(call: Call, request: CreatePartitionsRequest) -> Response {
    let mut results = Vec::new();
    for topic in request.topics {
        let error = add_partitions(&call, &topic, request.validate_only).await.err().unwrap_or_default();
        results.push(CreatePartitionsTopicResult {
            name: topic.name,
            error_code: error.code,
            error_message: error.message,
        });
    }
    respond(CreatePartitionsResponse { results, ..Default::default() })
}

async fn add_partitions(
    call: &Call,
    wanted: &CreatePartitionsTopic,
    validate_only: bool,
) -> Result<(), KafkaError> {
    call.check(Permission::Alter, Target::Topic(&wanted.name))?;
    let topic = call.service.current_topic(&wanted.name).await?;
    let (first, count) = (topic.partitions.len(), check_count(wanted.count)?);
    if count <= first {
        let why = format!("the topic has {first} partitions, and this number can only rise");
        return Err(KafkaError::new(ErrorCode::InvalidPartitions, why));
    }
    let nodes = match wanted.assignments.as_deref() {
        None | Some([]) => call.service.place(count - first)?,
        Some(assignments) if assignments.len() == count - first => {
            assigned_nodes(&call.service, assignments.iter().map(|assignment| &assignment.broker_ids[..]))?
        }
        Some(_) => {
            return Err(KafkaError::new(
                ErrorCode::InvalidReplicaAssignment,
                "each new partition needs one assignment",
            ));
        }
    };
    if validate_only {
        return Ok(());
    }
    call.service.change_topics(TopicChange::AddPartitions { id: topic.id, first, nodes }).await
}

//! Executes CreateTopics and CreatePartitions.

use std::collections::BTreeSet;

use api::{NewPartitions, Permission, TopicChange};

use super::configs::describe_settings;
use crate::{
    errors::{ErrorCode, KafkaError},
    messages::{
        CreatableTopic, CreatableTopicConfigs, CreatableTopicResult, CreatePartitionsRequest,
        CreatePartitionsResponse, CreatePartitionsTopic, CreatePartitionsTopicResult, CreateTopicsRequest,
        CreateTopicsResponse,
    },
    ops::call::{Call, Response, distinct, respond},
    service::{Service, check_topic_name},
    settings::MAX_PARTITIONS,
    target::Target,
    topic_settings,
};

pub(crate) async fn create_topics(call: Call, request: CreateTopicsRequest) -> Response {
    let mut seen = BTreeSet::new();
    let names = request.topics.iter().map(|topic| &topic.name);
    let repeated: BTreeSet<String> = names.filter(|name| !seen.insert(*name)).cloned().collect();

    let mut topics = Vec::new();
    for topic in distinct(request.topics, |topic| topic.name.clone()) {
        call.pause().await;
        let created = match repeated.contains(&topic.name) {
            true => Err(KafkaError::invalid("the request names this topic more than once")),
            false => create(&call, &topic, request.validate_only).await,
        };
        let result = created.unwrap_or_else(|error| CreatableTopicResult {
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
    if validate_only {
        call.check_no_collision(name)?;
    }
    let settings = topic_settings::check_all(
        topic.configs.iter().map(|config| (&*config.name, config.value.as_deref())),
    )?;
    let layout = choose_nodes(service, topic)?;
    let (num_partitions, replicas) = (layout.1.replicas.len() as i32, layout.1.replicas[0].len());
    topic_settings::check_min_in_sync(&settings, replicas)?;
    let configs = describe_settings(&settings, &service.settings).map(|described| CreatableTopicConfigs {
        name: described.name,
        value: described.value,
        config_source: described.config_source,
        ..Default::default()
    });
    // The settings of thousands of topics that do not exist would need too much memory.
    let is_described = !validate_only && call.may_see_configs(Target::Topic(name));
    let configs = Some(configs.filter(|_| is_described).collect());
    let topic_id = if validate_only { 0 } else { call.create_topic(name, settings, layout).await? };
    Ok(CreatableTopicResult {
        topic_id,
        num_partitions,
        replication_factor: replicas as i16,
        configs,
        ..Default::default()
    })
}

/// Returns the replication factor that the client has chosen, if any, and the nodes of the partitions.
fn choose_nodes(
    service: &Service,
    topic: &CreatableTopic,
) -> Result<(Option<usize>, NewPartitions), KafkaError> {
    if !topic.assignments.is_empty() {
        if (topic.num_partitions, topic.replication_factor) != (-1, -1) {
            let why =
                "a topic with assignments must have neither a number of partitions nor a replication factor";
            return Err(KafkaError::invalid(why));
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
        let factor = assignments[0].broker_ids.len();
        let brokers = assignments.into_iter().map(|assignment| &assignment.broker_ids[..]);
        return Ok((Some(factor), assigned_nodes(service, brokers, factor)?));
    }
    let factor = match topic.replication_factor {
        -1 => None,
        factor @ 1.. => Some(factor as usize),
        _ => {
            let why = "the replication factor must be positive, or -1 for the default";
            return Err(KafkaError::new(ErrorCode::InvalidReplicationFactor, why));
        }
    };
    let refuse = |why| KafkaError::new(ErrorCode::InvalidReplicationFactor, why);
    factor.map(|factor| service.check_not_two(factor)).transpose().map_err(refuse)?;
    let count = if topic.num_partitions == -1 { service.settings.partitions } else { topic.num_partitions };
    Ok((factor, service.place(&[], check_count(count)?, factor)?))
}

fn check_count(partitions: i32) -> Result<usize, KafkaError> {
    let invalid = || {
        KafkaError::new(ErrorCode::InvalidPartitions, format!("a topic has 1 to {MAX_PARTITIONS} partitions"))
    };
    (1..=MAX_PARTITIONS).contains(&partitions).then_some(partitions as usize).ok_or_else(invalid)
}

/// Returns the nodes that a client has chosen. It must have named `factor` brokers for each partition.
fn assigned_nodes<'a>(
    service: &Service,
    assignments: impl Iterator<Item = &'a [i32]>,
    factor: usize,
) -> Result<NewPartitions, KafkaError> {
    let nodes_of = |brokers: &[i32]| {
        let uneven = || {
            KafkaError::new(
                ErrorCode::InvalidReplicaAssignment,
                "all partitions need the same number of brokers",
            )
        };
        if brokers.len() == factor { service.assigned_nodes(brokers) } else { Err(uneven()) }
    };
    Ok(NewPartitions { replicas: assignments.map(nodes_of).collect::<Result<_, _>>()?, is_assigned: true })
}

pub(crate) async fn create_partitions(call: Call, request: CreatePartitionsRequest) -> Response {
    let mut results = Vec::new();
    for topic in request.topics {
        call.pause().await;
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
    let partitions = match wanted.assignments.as_deref() {
        None | Some([]) => call.service.place(&topic.partitions, count - first, topic.replication_factor)?,
        Some(assignments) if assignments.len() == count - first => {
            let brokers = assignments.iter().map(|assignment| &assignment.broker_ids[..]);
            assigned_nodes(&call.service, brokers, topic.partitions[0].wanted().len())?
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
    call.change_topic(&topic.name, TopicChange::AddPartitions { id: topic.id, first, partitions }).await?;
    call.service.wait_for_leaders(topic.id).await;
    Ok(())
}

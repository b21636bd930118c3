//! Executes DescribeConfigs, AlterConfigs and IncrementalAlterConfigs. `dynamic` has the parts for groups and brokers.

use std::collections::BTreeMap;

use api::{Permission, Topic, TopicChange};

use super::dynamic;
use crate::{
    dynamic_configs::{self, BROKER, GROUP, TOPIC},
    errors::{ErrorCode, KafkaError},
    messages::{
        AlterConfigsRequest, AlterConfigsResourceResponse, AlterConfigsResponse, DescribeConfigsRequest,
        DescribeConfigsResource, DescribeConfigsResourceResult, DescribeConfigsResponse,
        DescribeConfigsResult, DescribeConfigsSynonym, IncrementalAlterConfigsRequest,
        IncrementalAlterableConfig,
    },
    ops::call::{Call, Response, distinct, respond},
    service::{Service, broker_id},
    settings::Settings,
    target::Target,
    topic_settings::{self, TOPIC_SETTINGS, TopicSetting},
};

/// Sources of values.
const FROM_TOPIC: i8 = 1;
const FROM_NODE: i8 = 4;
const FROM_DEFAULT: i8 = 5;
/// Operations of IncrementalAlterConfigs.
const SET: i8 = 0;
const DELETE: i8 = 1;
const APPEND: i8 = 2;
const SUBTRACT: i8 = 3;

/// New values of settings. `None` restores the default.
type Changes = BTreeMap<String, Option<String>>;

pub(crate) async fn describe_configs(call: Call, request: DescribeConfigsRequest) -> Response {
    let mut results = Vec::new();
    for resource in
        distinct(request.resources, |resource| (resource.resource_type, resource.resource_name.clone()))
    {
        call.pause().await;
        let (mut configs, error) = match describe(&call, &resource).await {
            Ok(configs) => (configs, KafkaError::default()),
            Err(error) => (Vec::new(), error),
        };
        let keys = resource.configuration_keys.unwrap_or_default();
        configs.retain(|config| keys.is_empty() || keys.contains(&config.name));
        for config in configs.iter_mut().filter(|_| request.include_synonyms) {
            let (name, value) = (config.name.clone(), config.value.clone());
            config.synonyms.push(DescribeConfigsSynonym { name, value, source: config.config_source });
        }
        let (resource_type, resource_name) = (resource.resource_type, resource.resource_name);
        results.push(DescribeConfigsResult {
            error_code: error.code,
            error_message: error.message,
            resource_type,
            resource_name,
            configs,
        });
    }
    respond(DescribeConfigsResponse { results, ..Default::default() })
}

async fn describe(
    call: &Call,
    resource: &DescribeConfigsResource,
) -> Result<Vec<DescribeConfigsResourceResult>, KafkaError> {
    let (service, name) = (&call.service, &resource.resource_name);
    match resource.resource_type {
        TOPIC => {
            call.check_configs(Permission::Describe, Some(Target::Topic(name)))?;
            Ok(describe_settings(&service.current_topic(name).await?.settings, &service.settings).collect())
        }
        BROKER if *name == broker_id(service.local()).to_string() => {
            Ok([dynamic::describe(call, BROKER, name).await?, describe_node(service)].concat())
        }
        BROKER if name.is_empty() => dynamic::describe(call, BROKER, name).await,
        GROUP if !name.is_empty() => dynamic::describe(call, GROUP, name).await,
        _ => Err(KafkaError::invalid("only topics, groups and this broker have configs")),
    }
}

/// Describes all settings of a topic. `given` contains those that the user has set.
pub(super) fn describe_settings(
    given: &BTreeMap<String, String>,
    settings: &Settings,
) -> impl Iterator<Item = DescribeConfigsResourceResult> {
    TOPIC_SETTINGS.iter().map(|setting| DescribeConfigsResourceResult {
        name: setting.name.to_owned(),
        value: Some(given.get(setting.name).cloned().unwrap_or_else(|| setting.default_value(settings))),
        config_source: if given.contains_key(setting.name) { FROM_TOPIC } else { FROM_DEFAULT },
        config_type: setting.type_number(),
        ..Default::default()
    })
}

/// Describes the settings of this node, under the names that they have in Kafka.
fn describe_node(service: &Service) -> Vec<DescribeConfigsResourceResult> {
    let brokers = service.store.catalog.cluster().nodes.iter().filter(|node| node.takes_partitions()).count();
    let (settings, replicas) = (&service.settings, brokers.clamp(1, api::DEFAULT_REPLICAS));
    let values = [
        ("auto.create.topics.enable", settings.auto_create_topics.to_string()),
        ("broker.id", broker_id(service.local()).to_string()),
        ("default.replication.factor", replicas.to_string()),
        ("group.consumer.heartbeat.interval.ms", settings.consumer_heartbeat_interval_ms.to_string()),
        ("group.consumer.session.timeout.ms", settings.consumer_session_timeout_ms.to_string()),
        ("group.initial.rebalance.delay.ms", settings.initial_rebalance_delay_ms.to_string()),
        ("group.min.session.timeout.ms", settings.min_session_timeout_ms.to_string()),
        ("log.retention.check.interval.ms", settings.retention_check_ms.to_string()),
        ("log.retention.ms", settings.retention_ms.to_string()),
        ("num.partitions", settings.partitions.to_string()),
        ("offsets.retention.minutes", (settings.offsets_retention_ms / 60_000).to_string()),
        ("socket.request.max.bytes", settings.max_request_bytes.to_string()),
        ("transaction.max.timeout.ms", settings.max_transaction_timeout_ms.to_string()),
    ];
    let describe = |(name, value): (&str, String)| DescribeConfigsResourceResult {
        name: name.to_owned(),
        value: Some(value),
        read_only: true,
        config_source: FROM_NODE,
        ..Default::default()
    };
    values.map(describe).into()
}

/// Replaces all settings of topics.
pub(crate) async fn alter_configs(call: Call, request: AlterConfigsRequest) -> Response {
    let mut responses = Vec::new();
    for resource in request.resources {
        call.pause().await;
        if [BROKER, GROUP].contains(&resource.resource_type) {
            let removed =
                dynamic_configs::of(resource.resource_type).iter().map(|config| (config.name, None));
            let given = removed
                .chain(resource.configs.iter().map(|config| (&*config.name, config.value.as_deref())))
                .collect();
            let altered = dynamic::alter(
                &call,
                (resource.resource_type, &resource.resource_name),
                given,
                request.validate_only,
            )
            .await;
            responses.push(response_of((resource.resource_type, resource.resource_name), altered));
            continue;
        }
        let given = topic_settings::check_all(
            resource.configs.iter().map(|config| (&*config.name, config.value.as_deref())),
        );
        let changes = |_: &Topic| {
            given.map(|mut given| {
                TOPIC_SETTINGS
                    .iter()
                    .map(|setting| (setting.name.to_owned(), given.remove(setting.name)))
                    .collect()
            })
        };
        responses.push(
            alter(&call, (resource.resource_type, resource.resource_name), changes, request.validate_only)
                .await,
        );
    }
    respond(AlterConfigsResponse { responses, ..Default::default() })
}

/// Changes some settings of topics. The response has the fields of that of AlterConfigs.
pub(crate) async fn incremental_alter_configs(
    call: Call,
    request: IncrementalAlterConfigsRequest,
) -> Response {
    let mut responses = Vec::new();
    for resource in request.resources {
        call.pause().await;
        if [BROKER, GROUP].contains(&resource.resource_type) {
            let altered = async {
                let given = resource.configs.iter().map(|config| match config.config_operation {
                    SET => Ok((&*config.name, config.value.as_deref().or(Some("null")))),
                    DELETE => Ok((&*config.name, None)),
                    _ => Err(not_a_list(&config.name)),
                });
                let given = given.collect::<Result<_, _>>()?;
                dynamic::alter(
                    &call,
                    (resource.resource_type, &resource.resource_name),
                    given,
                    request.validate_only,
                )
                .await
            };
            let altered = altered.await;
            responses.push(response_of((resource.resource_type, resource.resource_name), altered));
            continue;
        }
        let changes = |topic: &Topic| {
            resource
                .configs
                .iter()
                .map(|config| Ok((config.name.clone(), new_value(topic, config)?)))
                .collect()
        };
        responses.push(
            alter(&call, (resource.resource_type, resource.resource_name), changes, request.validate_only)
                .await,
        );
    }
    respond(AlterConfigsResponse { responses, ..Default::default() })
}

fn new_value(topic: &Topic, config: &IncrementalAlterableConfig) -> Result<Option<String>, KafkaError> {
    let setting = TopicSetting::named(&config.name)?;
    match (config.config_operation, setting.list_in(topic)) {
        (SET, _) => setting.check(config.value.as_deref()).map(Some),
        (DELETE, _) => Ok(None),
        (operation @ (APPEND | SUBTRACT), Some(mut list)) => {
            let given = setting.check(Some(config.value.as_deref().unwrap_or_default()))?;
            let given: Vec<_> = record_batch::rules::elements(&given).collect();
            list.retain(|element| !given.contains(element));
            list.extend(given.iter().filter(|_| operation == APPEND));
            setting.check(Some(&list.join(","))).map(Some)
        }
        _ => Err(not_a_list(setting.name)),
    }
}

fn not_a_list(name: &str) -> KafkaError {
    KafkaError::new(ErrorCode::InvalidConfig, format!("{name} can only be set or deleted"))
}

async fn alter(
    call: &Call,
    (resource_type, resource_name): (i8, String),
    changes: impl FnOnce(&Topic) -> Result<Changes, KafkaError>,
    validate_only: bool,
) -> AlterConfigsResourceResponse {
    let altered = async {
        if resource_type != TOPIC {
            return Err(KafkaError::invalid("only topics, groups and brokers have configs"));
        }
        call.check_configs(Permission::Alter, Some(Target::Topic(&resource_name)))?;
        let topic = call.service.current_topic(&resource_name).await?;
        let settings = changes(&topic)?;
        let set = settings.iter().filter_map(|(name, value)| Some((name.clone(), value.clone()?)));
        crate::topic_settings::check_min_in_sync(&set.collect(), topic.partitions[0].wanted().len())?;
        let change = TopicChange::Configure { id: topic.id, settings };
        if validate_only { Ok(()) } else { call.change_topic(&topic.name, change).await }
    };
    let altered = altered.await;
    response_of((resource_type, resource_name), altered)
}

fn response_of(
    (resource_type, resource_name): (i8, String),
    altered: Result<(), KafkaError>,
) -> AlterConfigsResourceResponse {
    let error = altered.err().unwrap_or_default();
    AlterConfigsResourceResponse {
        error_code: error.code,
        error_message: error.message,
        resource_type,
        resource_name,
    }
}

//! Describes and changes the configs of groups and brokers, and executes ListConfigResources.

use std::collections::{BTreeMap, BTreeSet};

use api::Permission;

use crate::{
    dynamic_configs::{
        self, BROKER, DynamicConfig, GROUP, HEARTBEAT_INTERVAL, SESSION_TIMEOUT, SHARE_HEARTBEAT_INTERVAL,
        SHARE_SESSION_TIMEOUT, TOPIC,
    },
    errors::{ErrorCode, KafkaError},
    messages::{
        ConfigResource, DescribeConfigsResourceResult, ListConfigResourcesRequest,
        ListConfigResourcesResponse,
    },
    ops::call::{Call, Response, respond},
    service::broker_id,
    shares::MAX_GROUP_BYTES,
    target::Target,
};

/// Sources of values.
const FROM_BROKER: i8 = 2;
const FROM_ALL_BROKERS: i8 = 3;
const FROM_DEFAULT: i8 = 5;
const FROM_GROUP: i8 = 8;

/// Describes all configs of a group, or those that were set for a broker. The empty name stands for all brokers.
pub(super) async fn describe(
    call: &Call,
    resource_type: i8,
    name: &str,
) -> Result<Vec<DescribeConfigsResourceResult>, KafkaError> {
    let (service, is_group) = (&call.service, resource_type == GROUP);
    call.check_configs(Permission::Describe, is_group.then_some(Target::Group(name)))?;
    // A broker without a majority still shows its settings.
    service
        .coordinator
        .barrier()
        .await
        .or_else(|error| if is_group { Err(KafkaError::of_topic_change(error)) } else { Ok(()) })?;
    let own_source = if is_group {
        FROM_GROUP
    } else if name.is_empty() {
        FROM_ALL_BROKERS
    } else {
        FROM_BROKER
    };
    let sources = [
        (service.coordinator.configs(resource_type, name), own_source),
        (service.coordinator.configs(resource_type, ""), FROM_ALL_BROKERS),
    ];
    let described = dynamic_configs::of(resource_type).iter().filter_map(|config| {
        let given = sources.iter().find_map(|(values, source)| Some((*values.get(config.name)?, *source)));
        let (value, config_source) =
            given.or(is_group.then(|| ((config.default)(&service.settings), FROM_DEFAULT)))?;
        let (value, config_type) = config.show(value);
        Some(DescribeConfigsResourceResult {
            name: config.name.to_owned(),
            value: Some(value),
            config_source,
            config_type,
            ..Default::default()
        })
    });
    Ok(described.collect())
}

/// Sets configs of a group or a broker. `None` removes one.
pub(super) async fn alter(
    call: &Call,
    (resource_type, name): (i8, &str),
    given: Vec<(&str, Option<&str>)>,
    validate_only: bool,
) -> Result<(), KafkaError> {
    let (service, is_group) = (&call.service, resource_type == GROUP);
    call.check_configs(Permission::Alter, is_group.then_some(Target::Group(name)))?;
    let is_member =
        || service.store.catalog.cluster().members().any(|node| broker_id(node.id).to_string() == name);
    if is_group && !(1..=MAX_GROUP_BYTES).contains(&name.len()) {
        return Err(KafkaError::invalid(format!(
            "the name of a group with configs has 1 to {MAX_GROUP_BYTES} bytes"
        )));
    } else if !is_group && !name.is_empty() && !is_member() {
        return Err(KafkaError::invalid(format!("there is no broker {name}")));
    }
    let check =
        |(name, value): (&str, _)| Ok((name.to_owned(), dynamic_configs::check(resource_type, name, value)?));
    let values = given.into_iter().map(check).collect::<Result<BTreeMap<_, _>, KafkaError>>()?;
    let value_of = |config: &DynamicConfig| match values.get(config.name) {
        Some(new) => new.unwrap_or_else(|| (config.default)(&service.settings)),
        None => service.group_config(name, config),
    };
    for (interval, timeout) in
        [(HEARTBEAT_INTERVAL, SESSION_TIMEOUT), (SHARE_HEARTBEAT_INTERVAL, SHARE_SESSION_TIMEOUT)]
    {
        if is_group && value_of(&interval) >= value_of(&timeout) {
            return Err(KafkaError::new(
                ErrorCode::InvalidConfig,
                format!("{} must be below {}", interval.name, timeout.name),
            ));
        }
    }
    if validate_only {
        return Ok(());
    }
    call.report_change(|| {
        let (kind, names) =
            (if is_group { "GROUP" } else { "BROKER" }, Vec::from_iter(values.keys().cloned()));
        format!("ALTER {kind} {name} SET {}", names.join(", "))
    });
    let changed =
        service.coordinator.set_configs((resource_type, name.to_owned()), values.into_iter().collect());
    changed.await.map_err(KafkaError::of_topic_change)
}

/// Lists the resources with configs. Version 0 asks only for subscriptions to the metrics of clients, which do not exist.
pub(crate) async fn list_config_resources(call: Call, request: ListConfigResourcesRequest) -> Response {
    if let Err(error) = call.check_configs(Permission::Describe, None) {
        return respond(ListConfigResourcesResponse { error_code: error.code, ..Default::default() });
    }
    let (service, wanted, mut config_resources) =
        (&call.service, BTreeSet::from_iter(request.resource_types), Vec::new());
    for resource_type in [TOPIC, BROKER, GROUP]
        .into_iter()
        .filter(|own| call.version > 0 && (wanted.is_empty() || wanted.contains(own)))
    {
        let names: Vec<String> = match resource_type {
            TOPIC => service.store.logs.topics().iter().map(|topic| topic.name.clone()).collect(),
            BROKER => service.brokers().iter().map(|broker| broker_id(broker.node).to_string()).collect(),
            _ => service.coordinator.configured(GROUP),
        };
        config_resources
            .extend(names.into_iter().map(|resource_name| ConfigResource { resource_name, resource_type }));
    }
    respond(ListConfigResourcesResponse { config_resources, ..Default::default() })
}

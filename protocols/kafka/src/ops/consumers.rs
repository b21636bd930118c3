//! Executes ConsumerGroupHeartbeat and ConsumerGroupDescribe, for groups with `group.protocol=consumer`.

use std::{collections::BTreeSet, pin::pin};

use api::{Permission, Topics};
use regex_lite::{Regex, RegexBuilder};

use super::call::{Call, Response, distinct, respond};
use crate::{
    client::Client,
    dynamic_configs::{HEARTBEAT_INTERVAL, SESSION_TIMEOUT},
    errors::{ErrorCode, KafkaError},
    groups::{ASSIGNORS, Group, Heartbeat, JOINING, MAX_MEMBER_ID_BYTES, Profile, Subscription, by_topic},
    messages::*,
    request_work::within_memory,
    target::Target,
    wire::Nullable,
};

/// Time between the heartbeats of a member that waits for partitions, in milliseconds.
const WAITING_INTERVAL_MS: i32 = 500;
/// Maximum size of a compiled pattern, in bytes. The time for a match grows with it.
const MAX_REGEX_BYTES: usize = 64 << 10;

pub(super) async fn consumer_group_heartbeat(call: Call, request: ConsumerGroupHeartbeatRequest) -> Response {
    respond(heartbeat(&call, request).await.unwrap_or_else(|error| ConsumerGroupHeartbeatResponse {
        error_code: error.code,
        error_message: error.message,
        ..Default::default()
    }))
}

async fn heartbeat(
    call: &Call,
    mut request: ConsumerGroupHeartbeatRequest,
) -> Result<ConsumerGroupHeartbeatResponse, KafkaError> {
    let (service, is_joining) = (&call.service, request.member_epoch == JOINING);
    call.check(Permission::Read, Target::Group(&request.group_id))?;
    if call.version == 0 && is_joining && request.member_id.is_empty() {
        request.member_id = format!("{:032x}", service.entropy.uuid());
    }
    check(&request)?;
    let leadership = service.coordinator.confirm_leadership().await?;
    let known = leadership.with_group(&request.group_id, |group, _| {
        Ok(group.with_consumers().and_then(|own| own.subscription_of(&request.member_id)))
    })?;
    let known = known.filter(|_| !is_joining).unwrap_or_default();
    let beat = heartbeat_of(call, &request, subscription_of(call, &request, known).await?);
    let (topics, user) = (service.store.logs.topics(), call.user());
    let count = |id| Some(topics.with_id(id)?.partitions.len() as i32);
    let (progress, stored) = leadership
        .enlarge_group((&request.group_id, user.as_deref()), |group, now, admit| {
            let group = match is_joining {
                true => group.consumer(&topics, now)?,
                false => group.with_consumers().ok_or(ErrorCode::UnknownMemberId)?,
            };
            admit(group.growth(&beat, count))?;
            Ok((group.heartbeat(beat, count, now)?, group.stored()))
        })
        .map_err(explain)?;
    stored.await.map_err(|_| ErrorCode::CoordinatorNotAvailable)?;
    // After an error, a member sends all fields, and needs its assignment again.
    let is_complete =
        request.rebalance_timeout_ms >= 0 && request.topic_partitions.is_some() && request.member_epoch >= 0;
    let assigned = by_topic(&progress.assigned)
        .map(|(topic_id, partitions)| AssignedPartitions { topic_id, partitions });
    let interval_ms = service.group_config(&request.group_id, &HEARTBEAT_INTERVAL) as i32;
    Ok(ConsumerGroupHeartbeatResponse {
        member_id: Some(request.member_id),
        member_epoch: progress.epoch,
        heartbeat_interval_ms: if progress.is_waiting {
            interval_ms.min(WAITING_INTERVAL_MS)
        } else {
            interval_ms
        },
        assignment: Nullable(
            (progress.has_changed || is_complete)
                .then(|| HeartbeatAssignment { topic_partitions: assigned.collect() }),
        ),
        ..Default::default()
    })
}

fn explain(code: ErrorCode) -> KafkaError {
    let why = "the group is a share group, or has members whose assignments only they understand";
    KafkaError { code, message: (code == ErrorCode::GroupIdNotFound).then(|| why.to_owned()) }
}

fn check(request: &ConsumerGroupHeartbeatRequest) -> Result<(), KafkaError> {
    let has_subscription =
        request.subscribed_topic_names.is_some() || request.subscribed_topic_regex.is_some();
    if request.group_id.is_empty() || !(1..=MAX_MEMBER_ID_BYTES).contains(&request.member_id.len()) {
        Err(KafkaError::invalid(format!(
            "a heartbeat needs a group id, and a member id of up to {MAX_MEMBER_ID_BYTES} bytes"
        )))
    } else if request.member_epoch == JOINING && !(has_subscription && request.rebalance_timeout_ms >= 0) {
        Err(KafkaError::invalid("the first heartbeat needs a subscription and a rebalance timeout"))
    } else if request.server_assignor.as_deref().is_some_and(|name| !ASSIGNORS.contains(&name)) {
        Err(KafkaError::new(
            ErrorCode::UnsupportedAssignor,
            format!("the assignors are {}", ASSIGNORS.join(" and ")),
        ))
    } else {
        Ok(())
    }
}

/// Returns the subscription after the changes in a request, with the topics that it stands for now.
async fn subscription_of(
    call: &Call,
    request: &ConsumerGroupHeartbeatRequest,
    known: Subscription,
) -> Result<Subscription, KafkaError> {
    // A member that leaves needs no topics, and no permission for them.
    if request.member_epoch < JOINING {
        return Ok(known);
    }
    let names =
        request.subscribed_topic_names.as_ref().map_or(known.names, |names| names.iter().cloned().collect());
    let (regex, all) =
        (request.subscribed_topic_regex.clone().unwrap_or(known.regex), call.service.store.logs.topics());
    for name in &names {
        call.pause().await;
        call.check_visible(Target::Topic(name))?;
    }
    let mut topics: BTreeSet<_> = names.iter().filter_map(|name| Some(all.named(name)?.id)).collect();
    if !regex.is_empty() {
        let (client, regex) = (call.client.clone(), regex.clone());
        let search = async move { matching_topics(&client, &regex, &all).await };
        topics.extend(on_pattern_threads(call, search).await??);
    }
    Ok(Subscription { names, regex, assignor: request.server_assignor.clone().or(known.assignor), topics })
}

/// Runs a search with a client's pattern on compute threads, because a single match may take long.
pub(super) async fn on_pattern_threads<F>(call: &Call, search: F) -> Result<F::Output, ErrorCode>
where
    F: Future<Output: Send> + Send + 'static,
{
    let client = call.client.clone();
    let search = async move { within_memory(&client, pin!(search)).await };
    let found = call.service.pattern_threads.run_future(call.user().as_deref(), search).await;
    found.and_then(Result::ok).ok_or(ErrorCode::CoordinatorNotAvailable)
}

/// Compiles a pattern that must match a whole name.
pub(super) fn whole_name_pattern(regex: &str) -> Result<Regex, KafkaError> {
    let build = |regex: &str| RegexBuilder::new(regex).size_limit(MAX_REGEX_BYTES).build();
    let whole = build(regex).and_then(|_| build(&format!("^(?:{regex})$")));
    whole.map_err(|error| KafkaError::new(ErrorCode::InvalidRegularExpression, error.to_string()))
}

/// Returns the ids of the topics whose whole names match, and that the client may see.
async fn matching_topics(client: &Client, regex: &str, topics: &Topics) -> Result<Vec<u128>, KafkaError> {
    let whole = whole_name_pattern(regex)?;
    let mut matching = Vec::new();
    for topic in topics.iter() {
        client.pause().await;
        if client.may_see(Target::Topic(&topic.name)) && whole.is_match(&topic.name) {
            matching.push(topic.id);
        }
    }
    Ok(matching)
}

fn heartbeat_of(
    call: &Call,
    request: &ConsumerGroupHeartbeatRequest,
    subscription: Subscription,
) -> Heartbeat {
    let profile = Profile {
        instance_id: request.instance_id.clone(),
        rack: request.rack_id.clone(),
        client_id: call.client_id.clone(),
        host: format!("/{}", call.address),
        session_timeout_ms: call.service.group_config(&request.group_id, &SESSION_TIMEOUT) as u64,
        rebalance_timeout_ms: request.rebalance_timeout_ms.try_into().unwrap_or(0),
        protocols: Vec::new(),
    };
    let owned = request.topic_partitions.as_ref().map(|topics| {
        topics
            .iter()
            .flat_map(|topic| topic.partitions.iter().map(|index| (topic.topic_id, *index)))
            .collect()
    });
    Heartbeat {
        member_id: request.member_id.clone(),
        epoch: request.member_epoch,
        profile,
        subscription,
        owned,
    }
}

pub(super) async fn consumer_group_describe(call: Call, request: ConsumerGroupDescribeRequest) -> Response {
    let mut groups = Vec::new();
    for group_id in distinct(request.group_ids, String::clone) {
        call.pause().await;
        let described = describe(&call, &group_id)
            .await
            .unwrap_or_else(|error_code| DescribedConsumerGroup { error_code, ..Default::default() });
        let authorized_operations =
            call.operations_if(request.include_authorized_operations, Some(Target::Group(&group_id)));
        groups.push(DescribedConsumerGroup { group_id, authorized_operations, ..described });
    }
    respond(ConsumerGroupDescribeResponse { groups, ..Default::default() })
}

async fn describe(call: &Call, group_id: &str) -> Result<DescribedConsumerGroup, ErrorCode> {
    call.check_visible(Target::Group(group_id))?;
    let topics = call.service.store.logs.topics();
    let describe_partitions = |partitions| {
        let named = by_topic(partitions).filter_map(|(topic_id, partitions)| {
            let topic = topics.with_id(topic_id).filter(|topic| call.may_see(Target::Topic(&topic.name)))?;
            Some(NamedPartitions { topic_id, topic_name: topic.name.clone(), partitions })
        });
        DescribedAssignment { topic_partitions: named.collect() }
    };
    let (described, records) =
        call.service.coordinator.confirm_leadership().await?.with_group(group_id, |group, _| {
            let (None, Group::Consumer(group)) = (group.as_share(), &*group) else {
                return Err(ErrorCode::GroupIdNotFound);
            };
            let described = DescribedConsumerGroup {
                group_state: group.state().to_owned(),
                group_epoch: group.epoch(),
                assignment_epoch: group.epoch(),
                assignor_name: group.assignor().to_owned(),
                ..Default::default()
            };
            Ok((
                described,
                group.records().map(|(id, record)| (id.clone(), record.clone())).collect::<Vec<_>>(),
            ))
        })?;
    let members = records.iter().map(|(id, record)| DescribedConsumer {
        member_id: id.clone(),
        instance_id: record.profile.instance_id.clone(),
        rack_id: record.profile.rack.clone(),
        member_epoch: record.epoch,
        client_id: record.profile.client_id.clone(),
        client_host: record.profile.host.clone(),
        subscribed_topic_names: record.subscription.names.iter().cloned().collect(),
        subscribed_topic_regex: Some(record.subscription.regex.clone()).filter(|regex| !regex.is_empty()),
        assignment: describe_partitions(&record.assigned),
        target_assignment: describe_partitions(&record.target),
        member_type: i8::from(!record.profile.is_classic()),
    });
    Ok(DescribedConsumerGroup { members: members.collect(), ..described })
}

//! Executes ShareGroupHeartbeat and ShareGroupDescribe. Each member gets all partitions of its topics.

use api::{Permission, Topic, Topics};

use super::call::{Call, Response, distinct, respond};
use crate::{
    dynamic_configs::{SHARE_HEARTBEAT_INTERVAL, SHARE_SESSION_TIMEOUT},
    errors::{ErrorCode, KafkaError},
    groups::{Group, Heartbeat, JOINING, Profile, Subscription},
    messages::*,
    shares::MAX_GROUP_BYTES,
    target::Target,
    wire::Nullable,
};

fn subscribed<'a>(
    subscription: &'a Subscription,
    topics: &'a Topics,
) -> impl Iterator<Item = (&'a Topic, Vec<i32>)> {
    subscription
        .topics
        .iter()
        .filter_map(|id| topics.with_id(*id))
        .map(|topic| (&**topic, (0..topic.partitions.len() as i32).collect()))
}

pub(super) async fn share_group_heartbeat(call: Call, request: ShareGroupHeartbeatRequest) -> Response {
    respond(heartbeat(&call, request).await.unwrap_or_else(|KafkaError { code, message }| {
        ShareGroupHeartbeatResponse { error_code: code, error_message: message, ..Default::default() }
    }))
}

async fn heartbeat(
    call: &Call,
    request: ShareGroupHeartbeatRequest,
) -> Result<ShareGroupHeartbeatResponse, KafkaError> {
    let ShareGroupHeartbeatRequest {
        group_id,
        member_id,
        member_epoch,
        rack_id,
        subscribed_topic_names: names,
    } = request;
    let (service, is_complete) = (&call.service, names.is_some());
    call.check(Permission::Read, Target::Group(&group_id))?;
    if ![&group_id, &member_id].iter().all(|id| (1..=MAX_GROUP_BYTES).contains(&id.len()))
        || (member_epoch == JOINING && !is_complete)
    {
        let why = format!(
            "a heartbeat needs ids of up to {MAX_GROUP_BYTES} bytes, and the first one needs a subscription"
        );
        return Err(KafkaError::invalid(why));
    }
    let (leadership, topics) = (service.coordinator.confirm_leadership().await?, service.store.logs.topics());
    service.coordinator.check_free_for_sharing(&group_id)?;
    let known = leadership.with_group(&group_id, |group, _| {
        Ok(group.as_share().and_then(|own| own.subscription_of(&member_id)))
    })?;
    let names = names.map_or(known.unwrap_or_default().names, |names| names.into_iter().collect());
    for name in names.iter().filter(|_| member_epoch >= JOINING) {
        call.pause().await;
        call.check_visible(Target::Topic(name))?;
    }
    let ids = names.iter().filter_map(|name| Some(topics.named(name)?.id)).collect();
    let subscription = Subscription { names, topics: ids, ..Subscription::default() };
    let profile = Profile {
        rack: rack_id,
        client_id: call.client_id.clone(),
        host: format!("/{}", call.address),
        session_timeout_ms: service.group_config(&group_id, &SHARE_SESSION_TIMEOUT) as u64,
        ..Profile::default()
    };
    let beat = Heartbeat {
        member_id: member_id.clone(),
        epoch: member_epoch,
        profile,
        subscription: subscription.clone(),
        owned: Some([].into()),
    };
    let (count, user) = (|id| Some(topics.with_id(id)?.partitions.len() as i32), call.user());
    let (progress, stored) =
        leadership.enlarge_group((&group_id, user.as_deref()), |group, now, admit| {
            let group = group.share()?;
            admit(group.growth(&beat, count))?;
            Ok((group.heartbeat(beat, count, now)?, group.stored()))
        })?;
    stored.await.map_err(|_| ErrorCode::CoordinatorNotAvailable)?;
    let assigned = subscribed(&subscription, &topics)
        .map(|(topic, partitions)| AssignedPartitions { topic_id: topic.id, partitions });
    let has_changed = progress.epoch > JOINING && (is_complete || progress.epoch != member_epoch);
    Ok(ShareGroupHeartbeatResponse {
        member_id: Some(member_id),
        member_epoch: progress.epoch,
        heartbeat_interval_ms: service.group_config(&group_id, &SHARE_HEARTBEAT_INTERVAL) as i32,
        assignment: Nullable(
            has_changed.then(|| HeartbeatAssignment { topic_partitions: assigned.collect() }),
        ),
        ..Default::default()
    })
}

/// The request has the fields of ConsumerGroupDescribe.
pub(super) async fn share_group_describe(call: Call, request: ConsumerGroupDescribeRequest) -> Response {
    let mut groups = Vec::new();
    for group_id in distinct(request.group_ids, String::clone) {
        call.pause().await;
        let described = describe(&call, &group_id).await;
        let described =
            described.unwrap_or_else(|error_code| DescribedShareGroup { error_code, ..Default::default() });
        let authorized_operations =
            call.operations_if(request.include_authorized_operations, Some(Target::Group(&group_id)));
        groups.push(DescribedShareGroup { group_id, authorized_operations, ..described });
    }
    respond(ShareGroupDescribeResponse { groups, ..Default::default() })
}

async fn describe(call: &Call, group_id: &str) -> Result<DescribedShareGroup, ErrorCode> {
    call.check_visible(Target::Group(group_id))?;
    let (leadership, topics) =
        (call.service.coordinator.confirm_leadership().await?, call.service.store.logs.topics());
    let (state, epoch, records) = leadership.with_group(group_id, |group: &mut Group, _| {
        let group = group.as_share().ok_or(ErrorCode::GroupIdNotFound)?;
        Ok((
            group.state(),
            group.epoch(),
            Vec::from_iter(group.records().map(|(id, record)| (id.clone(), record.clone()))),
        ))
    })?;
    let mut members = Vec::new();
    for (member_id, record) in records {
        call.pause().await;
        let visible = subscribed(&record.subscription, &topics)
            .filter(|(topic, _)| call.may_see(Target::Topic(&topic.name)));
        let named = visible.map(|(topic, partitions)| NamedPartitions {
            topic_id: topic.id,
            topic_name: topic.name.clone(),
            partitions,
        });
        members.push(DescribedShareMember {
            member_id,
            assignment: DescribedAssignment { topic_partitions: named.collect() },
            rack_id: record.profile.rack,
            member_epoch: record.epoch,
            client_id: record.profile.client_id,
            client_host: record.profile.host,
            subscribed_topic_names: record.subscription.names.into_iter().collect(),
        });
    }
    let (group_state, assignor_name) = (state.to_owned(), "simple".to_owned());
    Ok(DescribedShareGroup {
        group_state,
        group_epoch: epoch,
        assignment_epoch: epoch,
        assignor_name,
        members,
        ..Default::default()
    })
}

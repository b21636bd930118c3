//! Executes JoinGroup and SyncGroup for a group that also has members of the consumer protocol.

use super::call::Call;
use crate::{
    errors::ErrorCode,
    groups::{
        CONSUMER, ClassicSubscription, Heartbeat, JOINING, Join, Leadership, MAX_MEMBER_ID_BYTES,
        MAX_PROTOCOLS, MemberName, Subscription, classic_profile, write_assignment,
    },
    messages::{JoinGroupResponse, SyncGroupRequest, SyncGroupResponse},
    target::Target,
};

/// The group has become a classic one since the request began. Clients repeat their request after this error.
const CONVERTED: ErrorCode = ErrorCode::RebalanceInProgress;

pub(super) fn is_mixed(leadership: &Leadership<'_>, group_id: &str) -> Result<bool, ErrorCode> {
    leadership.with_group(group_id, |group, _| Ok(group.with_consumers().is_some()))
}

pub(super) async fn join(
    call: &Call,
    leadership: &Leadership<'_>,
    group_id: &str,
    join: Join,
) -> Result<JoinGroupResponse, ErrorCode> {
    let protocols = &join.member.protocols;
    let wanted = ClassicSubscription::read(protocols)
        .filter(|_| join.protocol_type == CONSUMER && protocols.len() <= MAX_PROTOCOLS);
    let (wanted, is_new) = (wanted.ok_or(ErrorCode::InconsistentGroupProtocol)?, join.member_id.is_empty());
    let (member_id, protocol_name) =
        (if is_new { join.new_id } else { join.member_id }, Some(protocols[0].0.clone()));
    if member_id.len() > MAX_MEMBER_ID_BYTES {
        return Err(ErrorCode::UnknownMemberId);
    } else if is_new && join.asks_for_id && join.member.instance_id.is_none() {
        return Ok(JoinGroupResponse {
            error_code: ErrorCode::MemberIdRequired,
            member_id,
            ..Default::default()
        });
    }
    let (topics, user, mut subscription) =
        (call.service.store.logs.topics(), call.user(), Subscription::default());
    for name in &wanted.names {
        call.pause().await;
        subscription
            .topics
            .extend(topics.named(name).filter(|_| call.may_see(Target::Topic(name))).map(|topic| topic.id));
    }
    let (owned, count) =
        (Some(wanted.owned(&topics)), |id| Some(topics.with_id(id)?.partitions.len() as i32));
    subscription.names = wanted.names;
    let beat = Heartbeat {
        member_id: member_id.clone(),
        epoch: JOINING,
        profile: classic_profile(join.member),
        subscription,
        owned,
    };
    let (generation_id, stored) =
        leadership.enlarge_group((group_id, user.as_deref()), |group, now, admit| {
            let group = group.with_consumers().ok_or(CONVERTED)?;
            admit(group.growth(&beat, count))?;
            Ok((group.classic_join((beat, is_new), count, now)?, group.stored()))
        })?;
    stored.await.map_err(|_| ErrorCode::CoordinatorNotAvailable)?;
    // No member is the leader, because the coordinator assigns the partitions.
    Ok(JoinGroupResponse {
        generation_id,
        protocol_type: Some(join.protocol_type),
        protocol_name,
        member_id,
        ..Default::default()
    })
}

pub(super) async fn sync(
    call: &Call,
    leadership: &Leadership<'_>,
    request: SyncGroupRequest,
) -> Result<SyncGroupResponse, ErrorCode> {
    let name = MemberName { id: &request.member_id, instance_id: request.group_instance_id.as_deref() };
    let (assigned, stored) = leadership.with_group(&request.group_id, |group, now| {
        let group = group.with_consumers().ok_or(CONVERTED)?;
        Ok((group.classic_sync(name, request.generation_id, now)?, group.stored()))
    })?;
    stored.await.map_err(|_| ErrorCode::CoordinatorNotAvailable)?;
    Ok(SyncGroupResponse {
        protocol_type: Some(CONSUMER.to_owned()),
        protocol_name: request.protocol_name,
        assignment: write_assignment(&assigned, &call.service.store.logs.topics()),
        ..Default::default()
    })
}

/// Returns whether a subscription names a topic that was created after its member joined.
pub(super) fn lacks_topics(call: &Call, subscription: &Subscription) -> bool {
    let topics = call.service.store.logs.topics();
    let mut named = subscription.names.iter().filter_map(|name| topics.named(name));
    named.any(|topic| !subscription.topics.contains(&topic.id) && call.may_see(Target::Topic(&topic.name)))
}

//! Executes the operations of the members of classic consumer groups.

use api::Permission;

use super::{
    call::{Call, Response, respond},
    mixed_groups::{self, is_mixed},
};
use crate::{
    errors::{ErrorCode, KafkaError},
    groups::{Join, Leadership, MemberName, MemberRecord},
    messages::{
        Coordinator, FindCoordinatorRequest, FindCoordinatorResponse, HeartbeatRequest, HeartbeatResponse,
        JoinGroupRequest, JoinGroupResponse, LeaveGroupRequest, LeaveGroupResponse, MemberIdentity,
        MemberResponse, SyncGroupRequest, SyncGroupResponse,
    },
    service::{Broker, broker_id},
    target::Target,
};

/// The values of `key_type` for consumer groups and for transactional ids.
const GROUP: i8 = 0;
const TRANSACTION: i8 = 1;
const MAX_SESSION_TIMEOUT_MS: i32 = 1_800_000;
/// Maximum length of the client id within a member id, in bytes.
const CLIENT_ID_BYTES: usize = 128;
/// Maximum number of members that leave under the lock of the coordinator, for which all other groups wait.
const LEAVING_TOGETHER: usize = 32;

pub(super) async fn find_coordinator(call: Call, request: FindCoordinatorRequest) -> Response {
    let leader = call.service.coordinator.leader();
    let broker =
        call.service.brokers().into_iter().find(|broker| Some(broker.node) == leader && broker.is_live);
    let find = |key: String| match check_coordinator(&call, request.key_type, &key, broker.as_ref()) {
        Ok(Broker { node, host, port, .. }) => Coordinator {
            key,
            node_id: broker_id(*node),
            host: host.clone(),
            port: *port,
            ..Default::default()
        },
        Err(KafkaError { code, message }) => Coordinator {
            key,
            node_id: -1,
            port: -1,
            error_code: code,
            error_message: message,
            ..Default::default()
        },
    };
    if call.version >= 4 {
        let mut coordinators = Vec::new();
        for key in request.coordinator_keys {
            call.pause().await;
            coordinators.push(find(key));
        }
        return respond(FindCoordinatorResponse { coordinators, ..Default::default() });
    }
    let Coordinator { node_id, host, port, error_code, error_message, .. } = find(request.key);
    respond(FindCoordinatorResponse { node_id, host, port, error_code, error_message, ..Default::default() })
}

fn check_coordinator<'b>(
    call: &Call,
    key_type: i8,
    key: &str,
    broker: Option<&'b Broker>,
) -> Result<&'b Broker, KafkaError> {
    match key_type {
        GROUP => call.check_visible(Target::Group(key))?,
        TRANSACTION => call.check_visible(Target::Transaction(key))?,
        _ => return Err(KafkaError::invalid("only groups and transactional ids have coordinators")),
    }
    let why = "the Raft group `kafka` has no leader, or its leader has no listener `kafka`";
    broker.ok_or_else(|| KafkaError::new(ErrorCode::CoordinatorNotAvailable, why))
}

/// Gives access to the groups, if the client may be a member of this one.
async fn as_member<'a>(call: &'a Call, group_id: &str) -> Result<Leadership<'a>, ErrorCode> {
    call.check(Permission::Read, Target::Group(group_id))?;
    if group_id.is_empty() {
        return Err(ErrorCode::InvalidGroupId);
    }
    call.service.coordinator.confirm_leadership().await
}

pub(super) async fn join_group(call: Call, request: JoinGroupRequest) -> Response {
    let member_id = request.member_id.clone();
    let mut response = join(&call, request).await.unwrap_or_else(|error_code| JoinGroupResponse {
        error_code,
        member_id,
        ..Default::default()
    });
    if call.version < 7 {
        response.protocol_name.get_or_insert_default();
    }
    respond(response)
}

async fn join(call: &Call, request: JoinGroupRequest) -> Result<JoinGroupResponse, ErrorCode> {
    let (service, session_timeout_ms) = (&call.service, request.session_timeout_ms);
    if !(service.settings.min_session_timeout_ms..=MAX_SESSION_TIMEOUT_MS).contains(&session_timeout_ms) {
        return Err(ErrorCode::InvalidSessionTimeout);
    }
    let client_id = &call.client_id[..call.client_id.floor_char_boundary(CLIENT_ID_BYTES)];
    let join = Join {
        member_id: request.member_id,
        new_id: format!("{client_id}-{:032x}", service.entropy.uuid()),
        protocol_type: request.protocol_type,
        member: MemberRecord {
            instance_id: request.group_instance_id,
            client_id: call.client_id.clone(),
            host: format!("/{}", call.address),
            session_timeout_ms: session_timeout_ms as u64,
            rebalance_timeout_ms: request
                .rebalance_timeout_ms
                .try_into()
                .unwrap_or(session_timeout_ms as u64),
            protocols: request
                .protocols
                .into_iter()
                .map(|protocol| (protocol.name, protocol.metadata))
                .collect(),
            assignment: Default::default(),
        },
        asks_for_id: call.version >= 4,
        can_skip_assignment: call.version >= 9,
        initial_delay_ms: service.settings.initial_rebalance_delay_ms,
    };
    let (leadership, user) = (as_member(call, &request.group_id).await?, call.user());
    if is_mixed(&leadership, &request.group_id)? {
        return mixed_groups::join(call, &leadership, &request.group_id, join).await;
    }
    let answer = leadership.enlarge_group((&request.group_id, user.as_deref()), |group, now, admit| {
        let group = group.classic()?;
        admit(group.growth_by_join(&join))?;
        group.join(join, now)
    })?;
    answer.await.unwrap_or(Err(ErrorCode::NotCoordinator))
}

pub(super) async fn sync_group(call: Call, request: SyncGroupRequest) -> Response {
    let synced = sync(&call, request).await;
    respond(synced.unwrap_or_else(|error_code| SyncGroupResponse { error_code, ..Default::default() }))
}

async fn sync(call: &Call, request: SyncGroupRequest) -> Result<SyncGroupResponse, ErrorCode> {
    let (group_id, user) = (request.group_id.clone(), call.user());
    let leadership = as_member(call, &group_id).await?;
    if is_mixed(&leadership, &group_id)? {
        return mixed_groups::sync(call, &leadership, request).await;
    }
    let answer = leadership.enlarge_group((&group_id, user.as_deref()), |group, now, admit| {
        let group = group.classic()?;
        admit(group.growth_by_sync(&request))?;
        group.sync(request, now)
    })?;
    answer.await.unwrap_or(Err(ErrorCode::NotCoordinator))
}

pub(super) async fn heartbeat(call: Call, request: HeartbeatRequest) -> Response {
    let name = MemberName { id: &request.member_id, instance_id: request.group_instance_id.as_deref() };
    let result = as_member(&call, &request.group_id).await.and_then(|leadership| {
        leadership.with_group(&request.group_id, |group, now| match group.with_consumers() {
            Some(group) => group.classic_heartbeat(
                name,
                request.generation_id,
                |own| mixed_groups::lacks_topics(&call, own),
                now,
            ),
            None => group.classic()?.heartbeat(name, request.generation_id, now),
        })
    });
    respond(HeartbeatResponse { error_code: ErrorCode::of(result), ..Default::default() })
}

pub(super) async fn leave_group(call: Call, mut request: LeaveGroupRequest) -> Response {
    let is_single = call.version < 3;
    if is_single {
        request.members.push(MemberIdentity { member_id: request.member_id, ..Default::default() });
    }
    respond(match leave(&call, &request.group_id, request.members).await {
        Ok(members) if is_single => {
            LeaveGroupResponse { error_code: members[0].error_code, ..Default::default() }
        }
        Ok(members) => LeaveGroupResponse { members, ..Default::default() },
        Err(error_code) => LeaveGroupResponse { error_code, ..Default::default() },
    })
}

async fn leave(
    call: &Call,
    group_id: &str,
    members: Vec<MemberIdentity>,
) -> Result<Vec<MemberResponse>, ErrorCode> {
    let (leadership, mut responses) = (as_member(call, group_id).await?, Vec::new());
    for leaving in members.chunks(LEAVING_TOGETHER) {
        call.pause().await;
        leadership.with_group(group_id, |group, now| {
            for MemberIdentity { member_id, group_instance_id, .. } in leaving.iter().cloned() {
                let name = MemberName { id: &member_id, instance_id: group_instance_id.as_deref() };
                let error_code = ErrorCode::of(group.leave(name, now));
                responses.push(MemberResponse { error_code, member_id, group_instance_id });
            }
            Ok(())
        })?;
    }
    Ok(responses)
}

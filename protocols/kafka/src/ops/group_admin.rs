//! Executes ListGroups, DescribeGroups and DeleteGroups.

use api::Permission;

use super::call::{Call, Response, distinct, respond};
use crate::{
    errors::ErrorCode,
    groups::{Change, Group, Leadership},
    messages::{
        DeletableGroupResult, DeleteGroupsRequest, DeleteGroupsResponse, DescribeGroupsRequest,
        DescribeGroupsResponse, DescribedGroup, ListGroupsRequest, ListGroupsResponse, ListedGroup,
    },
    target::Target,
};

/// Lists the groups that this node coordinates. Clients ask all brokers.
pub(super) async fn list_groups(call: Call, request: ListGroupsRequest) -> Response {
    let groups = match call.service.coordinator.leadership_for_list().await {
        Ok(Some(leadership)) => list(&call, &leadership, &request).await,
        Ok(None) => Vec::new(),
        Err(error_code) => return respond(ListGroupsResponse { error_code, ..Default::default() }),
    };
    respond(ListGroupsResponse { groups, ..Default::default() })
}

/// Returns the groups that the client asks for and may see.
async fn list(call: &Call, leadership: &Leadership<'_>, request: &ListGroupsRequest) -> Vec<ListedGroup> {
    let passes = |filter: &[String], value| {
        filter.is_empty() || filter.iter().any(|name| name.eq_ignore_ascii_case(value))
    };
    let (mut listed, mut groups) = (Vec::new(), leadership.list(None));
    while let Some((last_id, _)) = groups.last() {
        let later = leadership.list(Some(last_id));
        for (group_id, group) in std::mem::replace(&mut groups, later) {
            call.pause().await;
            if passes(&request.types_filter, group.group_type)
                && passes(&request.states_filter, group.state)
                && call.may_see(Target::Group(&group_id))
            {
                listed.push(ListedGroup {
                    group_id,
                    protocol_type: group.protocol_type,
                    group_state: group.state.to_owned(),
                    group_type: group.group_type.to_owned(),
                });
            }
        }
    }
    listed
}

pub(super) async fn describe_groups(call: Call, request: DescribeGroupsRequest) -> Response {
    let mut groups = Vec::new();
    for group_id in distinct(request.groups, String::clone) {
        call.pause().await;
        let described = match describe(&call, &group_id).await {
            Ok(described) => described,
            Err(ErrorCode::GroupIdNotFound) if call.version < 6 => {
                DescribedGroup { group_state: "Dead".to_owned(), ..Default::default() }
            }
            Err(error_code) => {
                DescribedGroup { error_code, group_state: "Dead".to_owned(), ..Default::default() }
            }
        };
        let authorized_operations =
            call.operations_if(request.include_authorized_operations, Some(Target::Group(&group_id)));
        groups.push(DescribedGroup { group_id, authorized_operations, ..described });
    }
    respond(DescribeGroupsResponse { groups, ..Default::default() })
}

async fn describe(call: &Call, group_id: &str) -> Result<DescribedGroup, ErrorCode> {
    call.check_visible(Target::Group(group_id))?;
    let leadership = call.service.coordinator.confirm_leadership().await?;
    leadership.check_exists(group_id)?;
    leadership.with_group(group_id, |group, _| match group {
        Group::Classic(group) => Ok(group.describe()),
        Group::Consumer(_) => Err(ErrorCode::GroupIdNotFound),
    })
}

pub(super) async fn delete_groups(call: Call, request: DeleteGroupsRequest) -> Response {
    let mut results = Vec::new();
    for group_id in request.groups_names {
        call.pause().await;
        results.push(DeletableGroupResult {
            error_code: ErrorCode::of(delete(&call, &group_id).await),
            group_id,
        });
    }
    respond(DeleteGroupsResponse { results, ..Default::default() })
}

async fn delete(call: &Call, group_id: &str) -> Result<(), ErrorCode> {
    call.check(Permission::Drop, Target::Group(group_id))?;
    let leadership = call.service.coordinator.confirm_leadership().await?;
    leadership.check_exists(group_id)?;
    // A session that has ended since the last tick must not prevent the deletion.
    leadership.with_group(group_id, |group, now| {
        group.tick(now);
        Ok(())
    })?;
    leadership
        .change((group_id, None), |group, _| {
            if group.is_empty() { Ok(Change::Delete) } else { Err(ErrorCode::NonEmptyGroup) }
        })
        .await
}

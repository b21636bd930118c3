//! Executes DescribeAcls, CreateAcls and DeleteAcls, which show and change the grants of roles.

use api::{AccessChange, Permission};

use super::call::{Call, Response, respond};
use crate::{
    acl::{Grant, Pattern},
    errors::KafkaError,
    messages::*,
};

/// Returns the grants that match a filter, if the client may see them.
fn find(call: &Call, filter: &AclFilter) -> Result<Vec<Grant>, KafkaError> {
    call.check_cluster(Permission::Describe)?;
    Ok(Grant::find(&call.service.store.catalog.schema().access, filter))
}

async fn change(call: &Call, change: AccessChange) -> Result<(), KafkaError> {
    call.service.store.change_access(&call.principal(), change).await.map_err(KafkaError::of_access_change)
}

/// Fails if some broker would ignore one of these grants, which could be a denial.
fn require_known(call: &Call, grants: &[Grant]) -> Result<(), KafkaError> {
    let is_upgraded = call.service.store.catalog.cluster().has(api::Feature::ExactAcls);
    if is_upgraded || grants.iter().all(Grant::is_whole) {
        return Ok(());
    }
    Err(KafkaError::invalid("an ACL for this operation needs the upgrade of all nodes"))
}

pub(super) async fn describe_acls(call: Call, filter: AclFilter) -> Response {
    let describe = |grants: &[Grant]| {
        let Pattern { resource_type, name, pattern_type } = grants[0].pattern.clone();
        let acls = grants.iter().flat_map(|grant| {
            grant.operations.iter().map(|&operation| AclDescription {
                principal: grant.principal(),
                host: grant.host(),
                operation,
                permission_type: grant.permission_type(),
            })
        });
        DescribeAclsResource { resource_type, resource_name: name, pattern_type, acls: acls.collect() }
    };
    respond(match find(&call, &filter) {
        Ok(grants) => {
            let resources = grants.chunk_by(|one, next| one.pattern == next.pattern).map(describe).collect();
            DescribeAclsResponse { resources, ..Default::default() }
        }
        Err(error) => DescribeAclsResponse {
            error_code: error.code,
            error_message: error.message,
            ..Default::default()
        },
    })
}

pub(super) async fn create_acls(call: Call, request: CreateAclsRequest) -> Response {
    let mut results = Vec::new();
    for acl in request.creations {
        call.pause().await;
        let KafkaError { code, message } = create(&call, acl).await.err().unwrap_or_default();
        results.push(AclCreationResult { error_code: code, error_message: message });
    }
    respond(CreateAclsResponse { results, ..Default::default() })
}

async fn create(call: &Call, acl: AclFilter) -> Result<(), KafkaError> {
    let grants = Grant::of_acl(&call.service.store.catalog.schema().access, acl)?;
    if grants.is_empty() {
        return call.check_cluster(Permission::Alter);
    }
    require_known(call, &grants)?;
    for grant in grants {
        change(call, grant.change(true)).await?;
    }
    Ok(())
}

pub(super) async fn delete_acls(call: Call, request: DeleteAclsRequest) -> Response {
    let mut filter_results = Vec::new();
    for filter in request.filters {
        call.pause().await;
        let mut matching_acls = Vec::new();
        let KafkaError { code, message } =
            delete(&call, &filter, &mut matching_acls).await.err().unwrap_or_default();
        filter_results.push(DeleteAclsFilterResult {
            error_code: code,
            error_message: message,
            matching_acls,
        });
    }
    respond(DeleteAclsResponse { filter_results, ..Default::default() })
}

/// Revokes the grants that match a filter, up to the first error. Adds their ACLs to `deleted`.
async fn delete(
    call: &Call,
    filter: &AclFilter,
    deleted: &mut Vec<DeleteAclsMatchingAcl>,
) -> Result<(), KafkaError> {
    call.check_cluster(Permission::Alter)?;
    for grant in find(call, filter)? {
        call.pause().await;
        let pattern = &grant.pattern;
        let remainders = Vec::from_iter(grant.remainders(&call.service.store.catalog.schema().access));
        require_known(call, &remainders)?;
        for remainder in remainders {
            change(call, remainder.change(true)).await?;
        }
        change(call, grant.change(false)).await?;
        deleted.extend(grant.operations.iter().map(|&operation| DeleteAclsMatchingAcl {
            resource_type: pattern.resource_type,
            resource_name: pattern.name.clone(),
            pattern_type: pattern.pattern_type,
            principal: grant.principal(),
            host: grant.host(),
            operation,
            permission_type: grant.permission_type(),
            ..Default::default()
        }));
    }
    Ok(())
}

//! Messages for ACLs, SCRAM credentials and quotas.
//!
//! A request of DescribeAcls, and an ACL that is to be created, have the same fields as an `AclFilter`.

use bytes::Bytes;

use crate::errors::ErrorCode;

requests! {
    AclFilter {
        resource_type: i8,
        resource_name: Option<String>,
        pattern_type: i8,
        principal: Option<String>,
        host: Option<String>,
        operation: i8,
        permission_type: i8,
    }
    CreateAclsRequest {
        creations: Vec<AclFilter>,
    }
    DeleteAclsRequest {
        filters: Vec<AclFilter>,
    }
    DescribeUserScramCredentialsRequest {
        users: Vec<UserName>,
    }
    UserName {
        name: String,
    }
    AlterUserScramCredentialsRequest {
        deletions: Vec<ScramCredentialDeletion>,
        upsertions: Vec<ScramCredentialUpsertion>,
    }
    ScramCredentialDeletion {
        name: String,
        mechanism: i8,
    }
    ScramCredentialUpsertion {
        name: String,
        mechanism: i8,
        iterations: i32,
        salt: Bytes,
        salted_password: Bytes,
    }
    DescribeClientQuotasRequest {
        components: Vec<QuotaFilter>,
        strict: bool,
    }
    QuotaFilter {
        entity_type: String,
        match_type: i8,
        name: Option<String>,
    }
    AlterClientQuotasRequest {
        entries: Vec<QuotaAlteration>,
        validate_only: bool,
    }
    QuotaAlteration {
        entity: Vec<RequestedEntity>,
        ops: Vec<QuotaOp>,
    }
    RequestedEntity {
        entity_type: String,
        entity_name: Option<String>,
    }
    QuotaOp {
        key: String,
        value: f64,
        remove: bool,
    }
}

responses! {
    DescribeAclsResponse {
        throttle_time_ms: i32,
        error_code: ErrorCode,
        error_message: Option<String>,
        resources: Vec<DescribeAclsResource>,
    }
    DescribeAclsResource {
        resource_type: i8,
        resource_name: String,
        pattern_type: i8,
        acls: Vec<AclDescription>,
    }
    AclDescription {
        principal: String,
        host: String,
        operation: i8,
        permission_type: i8,
    }
    CreateAclsResponse {
        throttle_time_ms: i32,
        results: Vec<AclCreationResult>,
    }
    AclCreationResult {
        error_code: ErrorCode,
        error_message: Option<String>,
    }
    DeleteAclsResponse {
        throttle_time_ms: i32,
        filter_results: Vec<DeleteAclsFilterResult>,
    }
    DeleteAclsFilterResult {
        error_code: ErrorCode,
        error_message: Option<String>,
        matching_acls: Vec<DeleteAclsMatchingAcl>,
    }
    DeleteAclsMatchingAcl {
        error_code: ErrorCode,
        error_message: Option<String>,
        resource_type: i8,
        resource_name: String,
        pattern_type: i8,
        principal: String,
        host: String,
        operation: i8,
        permission_type: i8,
    }
    DescribeUserScramCredentialsResponse {
        throttle_time_ms: i32,
        error_code: ErrorCode,
        error_message: Option<String>,
        results: Vec<DescribeUserScramCredentialsResult>,
    }
    DescribeUserScramCredentialsResult {
        user: String,
        error_code: ErrorCode,
        error_message: Option<String>,
        credential_infos: Vec<CredentialInfo>,
    }
    CredentialInfo {
        mechanism: i8,
        iterations: i32,
    }
    AlterUserScramCredentialsResponse {
        throttle_time_ms: i32,
        results: Vec<AlterUserScramCredentialsResult>,
    }
    AlterUserScramCredentialsResult {
        user: String,
        error_code: ErrorCode,
        error_message: Option<String>,
    }
    DescribeClientQuotasResponse {
        throttle_time_ms: i32,
        error_code: ErrorCode,
        error_message: Option<String>,
        entries: Vec<DescribedQuota>,
    }
    DescribedQuota {
        entity: Vec<DescribedEntity>,
        values: Vec<QuotaValue>,
    }
    DescribedEntity {
        entity_type: String,
        entity_name: Option<String>,
    }
    QuotaValue {
        key: String,
        value: f64,
    }
    AlterClientQuotasResponse {
        throttle_time_ms: i32,
        entries: Vec<AlteredQuota>,
    }
    AlteredQuota {
        error_code: ErrorCode,
        error_message: Option<String>,
        entity: Vec<DescribedEntity>,
    }
}

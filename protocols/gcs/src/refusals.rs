//! Refuses the features that Holdfast lacks. A request for a protection is never ignored.

use serde_json::Value;

use crate::{
    failure::{Failure, Outcome, not_implemented},
    request::Request,
};

/// Each feature, with the names of its fields, its parameters and its segments of paths.
const MISSING: [(&str, &[&str]); 12] = [
    (
        "ACLs and IAM policies; `holdfast grant` and the bucket policies of S3 give permissions",
        &["acl", "defaultObjectAcl", "iam", "ipFilter"],
    ),
    (
        "encryption with KMS keys or customer keys; a node can encrypt all its files",
        &["kmsKeyName", "destinationKmsKeyName", "encryption", "serviceAccount"],
    ),
    (
        "holds and retention through this API; S3's object lock applies to the same buckets",
        &[
            "temporaryHold",
            "eventBasedHold",
            "defaultEventBasedHold",
            "retention",
            "retentionPolicy",
            "lockRetentionPolicy",
            "enableObjectRetention",
            "objectRetention",
        ],
    ),
    ("automatic storage classes", &["autoclass"]),
    ("websites", &["website"]),
    (
        "access logs, and notifications through this API; those of S3 apply to the same buckets",
        &["notificationConfigs", "watch", "logging"],
    ),
    ("managing HMAC keys; `holdfast user access-key` creates them", &["hmacKeys"]),
    ("the parameter filter", &["filter"]),
    (
        "folders and managed folders; HDFS renames the directories of the same buckets",
        &["folders", "managedFolders", "hierarchicalNamespace"],
    ),
    (
        "soft delete; a bucket can keep versions",
        &["softDeleted", "softDeletePolicy", "restore", "bulkRestore"],
    ),
    ("requester pays", &["billing"]),
    ("object contexts", &["contexts"]),
];

/// The parameters that name ACLs, and the values that open nothing to others.
const PREDEFINED_ACLS: [&str; 3] =
    ["predefinedAcl", "destinationPredefinedAcl", "predefinedDefaultObjectAcl"];
const PRIVATE_ACLS: [&str; 5] =
    ["", "private", "projectPrivate", "bucketOwnerRead", "bucketOwnerFullControl"];

pub(crate) fn of_name(name: &str) -> Option<Failure> {
    MISSING.iter().find(|(_, names)| names.contains(&name)).map(|(feature, _)| not_implemented(feature))
}

/// Checks the parameters and the headers of a request.
pub(crate) fn check_request(request: &Request) -> Outcome<()> {
    for (name, value) in request.parameters() {
        let name =
            if PREDEFINED_ACLS.contains(&name) && !PRIVATE_ACLS.contains(&value) { "acl" } else { name };
        if let Some(refusal) =
            of_name(name).filter(|_| !value.is_empty() && !value.eq_ignore_ascii_case("false"))
        {
            return Err(refusal);
        }
    }
    if request.header("if-unmodified-since").is_some() && !request.method.is_safe() {
        return Err(not_implemented("the header If-Unmodified-Since in a change; use generations"));
    }
    let has_key = request
        .headers
        .keys()
        .any(|name| name.as_str().starts_with("x-goog-") && name.as_str().contains("-encryption-"));
    of_name("encryption").filter(|_| has_key).map_or(Ok(()), Err)
}

/// Checks the fields of a bucket, an object or a composition.
pub(crate) fn check_fields(resource: &Value) -> Outcome<()> {
    let mut fields = resource.as_object().into_iter().flatten();
    fields.find_map(|(name, value)| of_name(name).filter(|_| asks_for_something(value))).map_or(Ok(()), Err)
}

fn asks_for_something(value: &Value) -> bool {
    match value {
        Value::Null => false,
        Value::Bool(is_on) => *is_on,
        Value::Number(number) => number.as_u64() != Some(0),
        Value::String(text) => !matches!(text.as_str(), "" | "0"),
        Value::Array(items) => !items.is_empty(),
        Value::Object(fields) => fields.values().any(asks_for_something),
    }
}

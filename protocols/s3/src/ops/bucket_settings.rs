//! Reads and changes the settings of a bucket, such as `?versioning` and `?cors`.
//!
//! A setting that Holdfast lacks can be read, and has the value of a bucket that does not use it. Tools such as Terraform
//! read all settings. A change is accepted only if it asks for what is true anyway.

use api::{BucketChange, BucketDocument, ObjectAction, ObjectOwnership, VersionChange, Versioning};
use http::Method;

use super::{buckets, get, tags};
use crate::{
    acl,
    call::Call,
    cors, description,
    error::{Code, Outcome, malformed_xml, method_not_allowed, not_implemented},
    events, lifecycle, object_lock, protections,
    response::Response,
    routing, signature,
    xml::{Element, Xml},
};

/// Maximum size of a setting, in bytes. Lifecycle rules and policies have their own limits below.
const MAX_BYTES: usize = 64 << 10;
const MAX_LIFECYCLE_BYTES: usize = 512 << 10;
const MAX_POLICY_BYTES: usize = 20 << 10;
/// Header that Terraform awaits after it has changed the lifecycle rules. It concerns only transitions.
const TRANSITION_HEADER: (&str, &str) =
    ("x-amz-transition-default-minimum-object-size", "all_storage_classes_128K");

/// Returns the kind of the document that stores a setting, and the error for a bucket without it.
fn document_of(setting: &str) -> Option<(BucketDocument, Code)> {
    match setting {
        "cors" => Some((BucketDocument::Cors, Code::NoSuchCORSConfiguration)),
        "lifecycle" => Some((BucketDocument::Lifecycle, Code::NoSuchLifecycleConfiguration)),
        "policy" | "policyStatus" => Some((BucketDocument::Policy, Code::NoSuchBucketPolicy)),
        "tagging" => Some((BucketDocument::Tags, Code::NoSuchTagSet)),
        _ => None,
    }
}

/// Returns the actions that read and change a setting.
fn actions_of(setting: &str) -> (ObjectAction, ObjectAction) {
    use ObjectAction::*;
    match setting {
        "accelerate" => (GetAccelerateConfiguration, PutAccelerateConfiguration),
        "cors" => (GetBucketCORS, PutBucketCORS),
        "encryption" | "encryptionConfig" => (GetEncryptionConfiguration, PutEncryptionConfiguration),
        "lifecycle" => (GetLifecycleConfiguration, PutLifecycleConfiguration),
        "logging" => (GetBucketLogging, PutBucketLogging),
        "notification" => (GetBucketNotification, PutBucketNotification),
        "object-lock" => (GetBucketObjectLockConfiguration, PutBucketObjectLockConfiguration),
        "ownershipControls" => (GetBucketOwnershipControls, PutBucketOwnershipControls),
        "policy" => (GetBucketPolicy, PutBucketPolicy),
        "policyStatus" => (GetBucketPolicyStatus, PutBucketPolicy),
        "publicAccessBlock" => (GetBucketPublicAccessBlock, PutBucketPublicAccessBlock),
        "replication" => (GetReplicationConfiguration, PutReplicationConfiguration),
        "requestPayment" | "billing" => (GetBucketRequestPayment, PutBucketRequestPayment),
        "tagging" => (GetBucketTagging, PutBucketTagging),
        "versioning" => (GetBucketVersioning, PutBucketVersioning),
        "website" | "websiteConfig" => (GetBucketWebsite, PutBucketWebsite),
        _ => (GetBucketAcl, PutBucketAcl),
    }
}

pub(super) async fn get(call: &mut Call) -> Outcome<Response> {
    let root = match read(call).await {
        // Google sends an empty document for a setting that a bucket lacks. gsutil takes 404 for a missing bucket.
        Err(failure) if signature::is_of_google(&call.request) => match failure.code {
            Code::NoSuchCORSConfiguration => "CorsConfig",
            Code::NoSuchLifecycleConfiguration => "LifecycleConfiguration",
            Code::NoSuchTagSet => "Tagging",
            Code::NoSuchWebsiteConfiguration => "WebsiteConfiguration",
            _ => return Err(failure),
        },
        outcome => return outcome,
    };
    Ok(Response::xml(&mut Xml::new(root)))
}

async fn read(call: &mut Call) -> Outcome<Response> {
    let setting = routing::subresource(&call.request).to_owned();
    if setting == "location" {
        return buckets::location(call).await;
    }
    call.allow(actions_of(&setting).0).await?;
    let missing = |code: Code| match code {
        Code::NoSuchCORSConfiguration => code.with("The CORS configuration does not exist"),
        Code::NoSuchBucketPolicy => code.with("The bucket policy does not exist"),
        Code::NoSuchTagSet => code.with("The TagSet does not exist"),
        Code::ObjectLockConfigurationNotFoundError => {
            code.with("Object Lock configuration does not exist for this bucket")
        }
        _ => code.with(format!("The {setting} configuration does not exist")),
    };
    if let Some((kind, code)) = document_of(&setting) {
        let document = call
            .objects
            .bucket_document(&call.request.name.bucket, kind)
            .await?
            .ok_or_else(|| missing(code))?;
        return Ok(match &*setting {
            "policy" => Response::document("application/json", document),
            "policyStatus" => {
                let bucket = call.objects.bucket(&call.request.name.bucket).await?;
                Response::xml(Xml::new("PolicyStatus").add("IsPublic", !bucket.has_private_policy))
            }
            "lifecycle" if !document.starts_with(b"<") => Response::xml(&mut lifecycle::xml(
                &call.objects.expiry_rules(&call.request.name.bucket).await?,
            )),
            "lifecycle" => Response::document("application/xml", document)
                .header(TRANSITION_HEADER.0, TRANSITION_HEADER.1),
            _ => Response::document("application/xml", document),
        });
    }
    let bucket = call.objects.bucket(&call.request.name.bucket).await?;
    let status = match bucket.versioning {
        Versioning::Off => None,
        Versioning::Enabled => Some("Enabled"),
        Versioning::Suspended => Some("Suspended"),
    };
    Ok(match &*setting {
        "versioning" => Response::xml(Xml::new("VersioningConfiguration").add_some("Status", status)),
        "acl" | "defaultObjectAcl" => Response::xml(&mut acl::xml(false)),
        "billing" => Response::xml(&mut Xml::new("BillingConfiguration")),
        "encryptionConfig" => Response::xml(&mut Xml::new("EncryptionConfiguration")),
        "storageClass" => Response::xml(Xml::new("StorageClass").text("STANDARD")),
        "accelerate" => Response::xml(&mut Xml::new("AccelerateConfiguration")),
        "logging" => Response::xml(&mut Xml::new("BucketLoggingStatus")),
        "notification" => Response::xml(&mut events::xml(&call.objects.event_rules(&bucket.name).await?)),
        "requestPayment" => {
            Response::xml(Xml::new("RequestPaymentConfiguration").add("Payer", "BucketOwner"))
        }
        "ownershipControls" if bucket.ownership == ObjectOwnership::Deleted => {
            return Err(missing(Code::OwnershipControlsNotFoundError));
        }
        "ownershipControls" => Response::xml(
            Xml::new("OwnershipControls")
                .nest("Rule", |xml| _ = xml.add("ObjectOwnership", format_args!("{:?}", bucket.ownership))),
        ),
        "encryption" if call.server.encrypts_objects() => {
            Response::xml(Xml::new("ServerSideEncryptionConfiguration").nest("Rule", |xml| {
                xml.nest("ApplyServerSideEncryptionByDefault", |xml| _ = xml.add("SSEAlgorithm", "AES256"));
            }))
        }
        "encryption" => return Err(missing(Code::ServerSideEncryptionConfigurationNotFoundError)),
        "object-lock" => {
            let lock = bucket.lock.ok_or_else(|| missing(Code::ObjectLockConfigurationNotFoundError))?;
            Response::xml(&mut object_lock::settings_xml(lock))
        }
        "publicAccessBlock" => {
            let block = bucket
                .public_access_block
                .ok_or_else(|| missing(Code::NoSuchPublicAccessBlockConfiguration))?;
            Response::xml(&mut acl::block_xml(block))
        }
        "replication" => return Err(missing(Code::ReplicationConfigurationNotFoundError)),
        _ => return Err(missing(Code::NoSuchWebsiteConfiguration)),
    })
}

pub(super) async fn put(call: &mut Call) -> Outcome<Response> {
    let (setting, bucket) =
        (routing::subresource(&call.request).to_owned(), call.request.name.bucket.clone());
    call.allow(actions_of(&setting).1).await?;
    let stored = |kind, root, element: &Element| {
        BucketChange::Document(kind, Some(Xml::new(root).copy(element).finish().into()))
    };
    let (mut response, mut changes) = (Response::ok(), Vec::new());
    match &*setting {
        "versioning" => changes.push(versioning(&call.xml(MAX_BYTES).await?)?),
        "object-lock" => {
            changes.push(BucketChange::Lock(object_lock::settings_in(&call.xml(MAX_BYTES).await?)?))
        }
        "tagging" => {
            changes.push(tags::of_bucket(description::tag_set(&call.xml(MAX_BYTES).await?)?)?);
            response = Response::no_content();
        }
        "cors" => {
            let root = call.xml(MAX_BYTES).await?;
            cors::check(&root)?;
            changes.push(stored(BucketDocument::Cors, cors::ROOT, &root));
        }
        "lifecycle" => {
            let mut root = call.xml(MAX_LIFECYCLE_BYTES).await?;
            let rules = lifecycle::rules(&mut root)?;
            changes.push(BucketChange::Expiry(rules));
            changes.push(stored(BucketDocument::Lifecycle, lifecycle::ROOT, &root));
            response = response.header(TRANSITION_HEADER.0, TRANSITION_HEADER.1);
        }
        "policy" => {
            let json = call.document(MAX_POLICY_BYTES).await?;
            changes.push(BucketChange::Document(BucketDocument::Policy, Some(json.into())));
            response = Response::no_content();
        }
        "acl" if is_public_in_body(call).await? => return Err(acl::unsupported()),
        "acl" => {}
        "publicAccessBlock" => {
            changes.push(BucketChange::PublicAccessBlock(Some(acl::block_in(&call.xml(MAX_BYTES).await?)?)));
        }
        "notification" => {
            let root = call.xml(MAX_BYTES).await?;
            changes.push(BucketChange::Events(events::rules(&root, &buckets::region_of(call).await?)?));
        }
        "encryption" => {
            let root = call.xml(MAX_BYTES).await?;
            let default =
                root.child("Rule").and_then(|rule| rule.child("ApplyServerSideEncryptionByDefault"));
            protections::check_encryption(
                default.ok_or_else(malformed_xml)?.required("SSEAlgorithm")?,
                call.server.encrypts_objects(),
            )?;
        }
        "ownershipControls" => {
            let root = call.xml(MAX_BYTES).await?;
            let name = root.child("Rule").ok_or_else(malformed_xml)?.required("ObjectOwnership")?;
            changes.push(BucketChange::Ownership(acl::ownership_named(name)?));
        }
        _ => return Err(not_implemented(&format!("the bucket setting ?{setting}"))),
    }
    call.objects.change_bucket(&bucket, changes).await?;
    Ok(response)
}

fn versioning(root: &Element) -> Outcome<BucketChange> {
    if root.text_of("MfaDelete").is_some_and(|value| value != "Disabled") {
        return Err(not_implemented("multi-factor authentication"));
    }
    root.allow_only(&["Status", "MfaDelete"])?;
    match root.text_of("Status") {
        Some("Enabled") => Ok(BucketChange::Versioning(true)),
        Some("Suspended") => Ok(BucketChange::Versioning(false)),
        Some(_) => Err(malformed_xml()),
        None => {
            Err(Code::IllegalVersioningConfigurationException
                .with("The Versioning element must be specified"))
        }
    }
}

pub(super) async fn delete(call: &mut Call) -> Outcome<Response> {
    let setting = routing::subresource(&call.request).to_owned();
    call.allow(if setting == "policy" { ObjectAction::DeleteBucketPolicy } else { actions_of(&setting).1 })
        .await?;
    let changes = match (&*setting, document_of(&setting)) {
        ("lifecycle", Some((kind, _))) => {
            vec![BucketChange::Document(kind, None), BucketChange::Expiry(Vec::new())]
        }
        ("cors" | "policy" | "tagging", Some((kind, _))) => vec![BucketChange::Document(kind, None)],
        ("ownershipControls", _) => vec![BucketChange::Ownership(ObjectOwnership::Deleted)],
        ("publicAccessBlock", _) => vec![BucketChange::PublicAccessBlock(None)],
        ("encryption" | "replication" | "website", _) => Vec::new(),
        _ => {
            return Err(method_not_allowed());
        }
    };
    call.objects.change_bucket(&call.request.name.bucket, changes).await?;
    Ok(Response::no_content())
}

/// Reads or sets the ACL of an object.
pub(super) async fn object_acl(call: &mut Call) -> Outcome<Response> {
    if call.request.method == Method::GET {
        let public_in = get::find(call, ObjectAction::GetObjectAcl).await?.version.description.public_in;
        let bucket = call.objects.bucket(&call.request.name.bucket).await?;
        return Ok(Response::xml(&mut acl::xml(bucket.obeys_acls() && public_in == Some(bucket.name))));
    }
    let id = call.request.version()?;
    call.allow_early(ObjectAction::PutObjectAcl.for_version(id.is_some())).await?;
    let is_public = is_public_in_body(call).await? || acl::public_in(&call.request).is_some();
    let version =
        call.objects.change_version(&call.request.name, id, VersionChange::Public(is_public)).await?;
    get::reject_delete_marker(&version, id).map(|()| Response::ok())
}

/// Returns whether the body has an ACL that lets everybody read. The module `protections` has checked the headers.
async fn is_public_in_body(call: &mut Call) -> Outcome<bool> {
    let document = call.document(MAX_BYTES).await?;
    Ok(!document.is_empty() && acl::is_public(&call.parse(document).await?)?)
}

//! Reads and changes the settings of a bucket, such as `?versioning` and `?cors`.
//!
//! A setting that Holdfast lacks can be read, and has the value of a bucket that does not use it. Tools such as Terraform
//! read all settings. A change is accepted only if it asks for what is true anyway.

use api::{BucketChange, Permission, Versioning};
use http::Method;

use super::{buckets, get, tags};
use crate::{
    call::Call,
    cors, description,
    error::{Code, Outcome, malformed_xml, method_not_allowed, not_implemented},
    lifecycle, object_lock,
    policy::{self, Policy},
    protections::{self, OWNERSHIP},
    response::{Response, add_owner, is_owner},
    routing, signature,
    xml::{Element, Xml},
};

/// Maximum size of a setting, in bytes, and of the lifecycle rules.
const MAX_BYTES: usize = 64 << 10;
const MAX_LIFECYCLE_BYTES: usize = 512 << 10;
/// Header that Terraform awaits after it has changed the lifecycle rules. It concerns only transitions.
const TRANSITION_HEADER: (&str, &str) =
    ("x-amz-transition-default-minimum-object-size", "all_storage_classes_128K");

/// Returns the kind of the document that stores a setting, and the error for a bucket without it.
fn document_of(setting: &str) -> Option<(&'static str, Code)> {
    match setting {
        "cors" => Some((cors::DOCUMENT, Code::NoSuchCORSConfiguration)),
        "lifecycle" => Some((lifecycle::DOCUMENT, Code::NoSuchLifecycleConfiguration)),
        "policy" | "policyStatus" => Some((policy::DOCUMENT, Code::NoSuchBucketPolicy)),
        "tagging" => Some((tags::DOCUMENT, Code::NoSuchTagSet)),
        _ => None,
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
    call.allow_here(Permission::Describe)?;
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
            "policyStatus" => Response::xml(Xml::new("PolicyStatus").add("IsPublic", true)),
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
        "acl" | "defaultObjectAcl" => acl(),
        "billing" => Response::xml(&mut Xml::new("BillingConfiguration")),
        "encryptionConfig" => Response::xml(&mut Xml::new("EncryptionConfiguration")),
        "storageClass" => Response::xml(Xml::new("StorageClass").text("STANDARD")),
        "accelerate" => Response::xml(&mut Xml::new("AccelerateConfiguration")),
        "logging" => Response::xml(&mut Xml::new("BucketLoggingStatus")),
        "notification" => Response::xml(&mut Xml::new("NotificationConfiguration")),
        "requestPayment" => {
            Response::xml(Xml::new("RequestPaymentConfiguration").add("Payer", "BucketOwner"))
        }
        "ownershipControls" => Response::xml(
            Xml::new("OwnershipControls").nest("Rule", |xml| _ = xml.add("ObjectOwnership", OWNERSHIP)),
        ),
        "encryption" if call.server.setup.is_encrypted => {
            Response::xml(Xml::new("ServerSideEncryptionConfiguration").nest("Rule", |xml| {
                xml.nest("ApplyServerSideEncryptionByDefault", |xml| _ = xml.add("SSEAlgorithm", "AES256"));
            }))
        }
        "encryption" => return Err(missing(Code::ServerSideEncryptionConfigurationNotFoundError)),
        "object-lock" => {
            let lock = bucket.lock.ok_or_else(|| missing(Code::ObjectLockConfigurationNotFoundError))?;
            Response::xml(&mut object_lock::settings_xml(lock))
        }
        "publicAccessBlock" => return Err(missing(Code::NoSuchPublicAccessBlockConfiguration)),
        "replication" => return Err(missing(Code::ReplicationConfigurationNotFoundError)),
        _ => return Err(missing(Code::NoSuchWebsiteConfiguration)),
    })
}

pub(super) async fn put(call: &mut Call) -> Outcome<Response> {
    call.allow_here(Permission::Alter)?;
    let (setting, bucket) =
        (routing::subresource(&call.request).to_owned(), call.request.name.bucket.clone());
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
            changes.push(stored(cors::DOCUMENT, "CORSConfiguration", &root));
        }
        "lifecycle" => {
            let mut root = call.xml(MAX_LIFECYCLE_BYTES).await?;
            let rules = lifecycle::rules(&mut root)?;
            changes.push(BucketChange::Expiry(rules));
            changes.push(stored(lifecycle::DOCUMENT, "LifecycleConfiguration", &root));
            response = response.header(TRANSITION_HEADER.0, TRANSITION_HEADER.1);
        }
        "policy" => {
            // A policy makes objects public, so its author needs the permission to read them.
            call.allow_here(Permission::Read)?;
            let json = call.document(policy::MAX_BYTES).await?;
            Policy::parse(&json, &bucket)?;
            changes.push(BucketChange::Document(policy::DOCUMENT, Some(json.into())));
            response = Response::no_content();
        }
        "acl" => check_acl(call).await?,
        "encryption" => {
            let root = call.xml(MAX_BYTES).await?;
            let default =
                root.child("Rule").and_then(|rule| rule.child("ApplyServerSideEncryptionByDefault"));
            protections::check_encryption(
                default.ok_or_else(malformed_xml)?.required("SSEAlgorithm")?,
                call.server.setup.is_encrypted,
            )?;
        }
        "ownershipControls" => {
            if call.xml(MAX_BYTES).await?.child("Rule").and_then(|rule| rule.text_of("ObjectOwnership"))
                != Some(OWNERSHIP)
            {
                return Err(not_implemented("ACLs"));
            }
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
    call.allow_here(Permission::Alter)?;
    let setting = routing::subresource(&call.request);
    let changes = match (setting, document_of(setting)) {
        ("lifecycle", Some((kind, _))) => {
            vec![BucketChange::Document(kind, None), BucketChange::Expiry(Vec::new())]
        }
        ("cors" | "policy" | "tagging", Some((kind, _))) => vec![BucketChange::Document(kind, None)],
        ("encryption" | "ownershipControls" | "publicAccessBlock" | "replication" | "website", _) => {
            Vec::new()
        }
        _ => {
            return Err(method_not_allowed());
        }
    };
    call.objects.change_bucket(&call.request.name.bucket, changes).await?;
    Ok(Response::no_content())
}

/// Reads or sets the ACL of an object, which is always that of its bucket.
pub(super) async fn object_acl(call: &mut Call) -> Outcome<Response> {
    let is_read = call.request.method == Method::GET;
    call.allow_here(if is_read { Permission::Read } else { Permission::Write })?;
    get::find(call).await?;
    if is_read { Ok(acl()) } else { check_acl(call).await.map(|()| Response::ok()) }
}

fn acl() -> Response {
    let grantee =
        "Grantee xmlns:xsi=\"http://www.w3.org/2001/XMLSchema-instance\" xsi:type=\"CanonicalUser\"";
    Response::xml(add_owner(&mut Xml::new("AccessControlPolicy"), "Owner").nest("AccessControlList", |xml| {
        xml.nest("Grant", |xml| _ = add_owner(xml, grantee).add("Permission", "FULL_CONTROL"));
    }))
}

/// Fails if the ACL in the body names anyone but the owner. The module `protections` has checked the headers.
async fn check_acl(call: &mut Call) -> Outcome<()> {
    let document = call.document(MAX_BYTES).await?;
    if document.is_empty() {
        return Ok(());
    }
    let root = call.parse(document).await?;
    let mut grants = root.child("AccessControlList").ok_or_else(malformed_xml)?.children.iter();
    let is_for_owner =
        |grant: &Element| grant.child("Grantee").and_then(|it| it.text_of("ID")).is_some_and(is_owner);
    if grants.all(is_for_owner) { Ok(()) } else { Err(protections::no_acls()) }
}

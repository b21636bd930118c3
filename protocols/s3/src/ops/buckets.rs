//! Lists, creates and deletes buckets.

use api::{
    BucketChange, BucketDocument, BucketLock, ObjectAction, ObjectError, ObjectName, Permission, Principal,
};

use crate::{
    acl,
    call::Call,
    error::{Outcome, invalid_argument, invalid_bucket_name},
    response::{Response, add_owner},
    text,
    xml::Xml,
};

/// Region of a bucket whose creator has named none. The region has no effect.
const DEFAULT_REGION: &str = "us-east-1";
/// Header with which a new bucket gets object lock.
const LOCK_HEADER: &str = "x-amz-bucket-object-lock-enabled";
const MAX_LISTED: usize = 10_000;
/// Memory for a list of all buckets, in bytes.
const LIST_BYTES: usize = 2 << 20;

pub(super) async fn list(call: &mut Call) -> Outcome<Response> {
    if call.principal == Principal::Anonymous {
        let all = ObjectName::default().prefix_resource();
        call.server.store.authorizer.check(&call.principal, Permission::Describe, &all)?;
    }
    let limit = call.request.limit("max-buckets", MAX_LISTED)?;
    if limit == 0 {
        return Err(invalid_argument(
            "max-buckets",
            "0",
            "Argument max-buckets must be an integer between 1 and 10000.",
        ));
    }
    call.keep_memory(LIST_BYTES).await?;
    let mut buckets = call.objects.buckets().await?;
    let [prefix, after] = ["prefix", "continuation-token"].map(|name| call.request.parameter(name));
    buckets.retain(|it| it.name.starts_with(prefix.unwrap_or_default()) && Some(it.name.as_str()) > after);
    let token = (buckets.len() > limit).then(|| &buckets[limit - 1].name);
    let mut xml = Xml::new("ListAllMyBucketsResult");
    add_owner(&mut xml, "Owner").nest("Buckets", |xml| {
        for bucket in buckets.iter().take(limit) {
            xml.nest("Bucket", |xml| {
                _ = xml.add("Name", &bucket.name).add("CreationDate", text::xml_time(bucket.created_us))
            });
        }
    });
    Ok(Response::xml(xml.add_some("ContinuationToken", token).add_some("Prefix", prefix)))
}

pub(super) async fn create(call: &mut Call) -> Outcome<Response> {
    let bucket = call.request.name.bucket.clone();
    if !is_valid_name(&bucket) {
        return Err(invalid_bucket_name());
    }
    call.allow_early(ObjectAction::CreateBucket).await?;
    let (document, mut changes) = (call.document(64 << 10).await?, Vec::new());
    if !document.is_empty() {
        let root = call.parse(document).await?;
        root.allow_only(&["LocationConstraint", "Tags"])?;
        if let Some(region) =
            root.text_of("LocationConstraint").filter(|it| !["", DEFAULT_REGION].contains(it))
        {
            if region.len() > 63 || !region.bytes().all(|byte| byte.is_ascii_graphic()) {
                return Err(invalid_argument(
                    "LocationConstraint",
                    region,
                    "The specified location-constraint is not valid",
                ));
            }
            changes.push(BucketChange::Document(BucketDocument::Region, Some(region.to_owned().into())));
        }
        changes.extend(root.child("Tags").map(super::tags::of_bucket).transpose()?);
    }
    match call.request.header(LOCK_HEADER).map(str::to_ascii_lowercase).as_deref() {
        None | Some("false") => {}
        Some("true") => {
            changes.extend([BucketChange::Versioning(true), BucketChange::Lock(BucketLock::default())])
        }
        Some(other) => return Err(invalid_argument(LOCK_HEADER, other, "The value must be true or false.")),
    }
    let ownership = call.request.header("x-amz-object-ownership").map(acl::ownership_named).transpose()?;
    changes.extend(ownership.filter(|it| it.has_acls()).map(BucketChange::Ownership));
    let has_settings = !changes.is_empty();
    match call.objects.create_bucket(&bucket, changes).await {
        // Amazon's first region accepts a repeated request, and many programs rely on this.
        Err(ObjectError::BucketExists) if !has_settings && region_of(call).await? == DEFAULT_REGION => {}
        created => created?,
    }
    Ok(Response::ok().header("location", format!("/{bucket}")))
}

fn is_valid_name(name: &str) -> bool {
    let is_label = |label: &str| {
        let is_allowed = |byte: u8| byte.is_ascii_lowercase() || byte.is_ascii_digit() || byte == b'-';
        !label.is_empty() && label.bytes().all(is_allowed) && label.trim_matches('-') == label
    };
    (3..=63).contains(&name.len())
        && name.split('.').all(is_label)
        && name.parse::<std::net::Ipv4Addr>().is_err()
}

pub(super) async fn region_of(call: &mut Call) -> Outcome<String> {
    let region = call.objects.bucket_document(&call.request.name.bucket, BucketDocument::Region).await?;
    Ok(region.map_or(DEFAULT_REGION.to_owned(), |region| String::from_utf8_lossy(&region).into_owned()))
}

pub(super) async fn head(call: &mut Call) -> Outcome<Response> {
    call.allow(ObjectAction::HeadBucket).await?;
    Ok(Response::ok()
        .header("x-amz-bucket-region", region_of(call).await?)
        .header("content-type", "application/xml"))
}

/// Answers `?location`, whose text is empty for the default region.
pub(super) async fn location(call: &mut Call) -> Outcome<Response> {
    call.allow(ObjectAction::GetBucketLocation).await?;
    let region = region_of(call).await?;
    Ok(Response::xml(Xml::new("LocationConstraint").text(if region == DEFAULT_REGION {
        ""
    } else {
        &region
    })))
}

pub(super) async fn delete(call: &mut Call) -> Outcome<Response> {
    call.objects.delete_bucket(&call.request.name.bucket).await?;
    Ok(Response::no_content())
}

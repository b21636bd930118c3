//! Creates, describes, changes, lists and deletes buckets.

use api::{
    BucketChange, BucketDocument, BucketInfo, ListQuery, ListedItem, ObjectAction, ObjectDeletion,
    ObjectError, ObjectName, PublicAccessBlock, Versioning,
};
use bytes::Bytes;
use http::Method;
use protocol_common::http_text::escape_parameter;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use super::list;
use crate::{
    call::{Call, Reply},
    conditions, cors,
    failure::{Outcome, invalid, unavailable},
    lifecycle, refusals,
    resource::{self, Attributes},
};

/// Kind of the document with the [`Settings`] of a bucket.
const DOCUMENT: BucketDocument = BucketDocument::Google;

/// The public access block that this API shows as `publicAccessPrevention: enforced`.
const ENFORCED: Option<PublicAccessBlock> = Some(PublicAccessBlock {
    blocks_acls: true,
    ignores_acls: true,
    blocks_policy: true,
    restricts_policy: true,
});

/// Maximum length of a location and of a storage class, in bytes.
const MAX_NAME_BYTES: usize = 64;

/// Number of times that a change is tried while others change the bucket too.
const ATTEMPTS: usize = 20;

/// Holds what only this API knows about a bucket. Location and storage class have no effect.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Settings {
    labels: Attributes,
    location: Option<String>,
    storage_class: Option<String>,
    /// Number of changes through this API, and the time of the last one in microseconds since 1970.
    changes: Option<(u64, u64)>,
}

impl Settings {
    fn metageneration(&self) -> u64 {
        self.changes.map_or(1, |(count, _)| count + 1)
    }

    /// Applies the fields of a resource, and returns the changes that store the result.
    fn patch(&mut self, fields: &Value, versioning: Versioning) -> Outcome<Vec<BucketChange>> {
        refusals::check_fields(fields)?;
        resource::patch_map(&mut self.labels, "", fields, "labels")?;
        for (name, default, value) in
            [("location", "US", &mut self.location), ("storageClass", "STANDARD", &mut self.storage_class)]
        {
            let Some(text) = resource::text_in(name, &fields[name])?.filter(|text| !text.is_empty()) else {
                continue;
            };
            if text.len() > MAX_NAME_BYTES {
                return Err(invalid(format!("The value of {name} is too long.")));
            }
            *value = Some(text.to_ascii_uppercase()).filter(|text| text != default);
        }
        let keeps_versions = fields
            .get("versioning")
            .map(|it| it["enabled"] == true)
            .filter(|keeps| *keeps || versioning != Versioning::Off);
        let document = (*self != Settings::default()).then(|| Bytes::from(json!(self).to_string()));
        let versioning = keeps_versions
            .into_iter()
            .flat_map(|keeps| [BucketChange::Versioning(keeps), BucketChange::KeepOlderVersions]);
        Ok([BucketChange::Document(DOCUMENT, document)].into_iter().chain(versioning).collect())
    }
}

/// Returns the changes for the bucket settings that GCS shares with S3.
/// `block` is the current public access block.
fn shared_changes(
    call: &Call,
    fields: &Value,
    block: Option<PublicAccessBlock>,
) -> Outcome<Vec<BucketChange>> {
    let mut changes = Vec::new();
    if let Some(field) = fields.get("cors") {
        let rules = cors::rules(field)?;
        let document = (!rules.is_empty()).then(|| call.xml_api.write_cors(&rules).into());
        changes.push(BucketChange::Document(BucketDocument::Cors, document));
    }
    if let Some(field) = fields.get("lifecycle") {
        let written = match &field["rule"] {
            Value::Array(written) => &written[..],
            Value::Null if field.is_null() || field.is_object() => &[],
            _ => return Err(invalid("The value of lifecycle must be an object with the array rule.")),
        };
        let document = (!written.is_empty()).then(|| field["rule"].to_string().into());
        changes.push(BucketChange::Expiry(lifecycle::rules(written)?));
        changes.push(BucketChange::Document(BucketDocument::Lifecycle, document));
    }
    let is_enforced =
        fields["iamConfiguration"]["publicAccessPrevention"].as_str().map(|it| it == "enforced");
    if let Some(is_enforced) = is_enforced.filter(|is_enforced| *is_enforced != (block == ENFORCED)) {
        changes.push(BucketChange::PublicAccessBlock(ENFORCED.filter(|_| is_enforced)));
    }
    Ok(changes)
}

/// Returns a document of a bucket, if it exists and the client may perform the `action` that reads it.
async fn readable(
    call: &mut Call,
    name: &ObjectName,
    kind: BucketDocument,
    action: ObjectAction,
) -> Outcome<Option<Bytes>> {
    let document = call.objects.bucket_document(&name.bucket, kind).await?;
    Ok(if document.is_some() && call.objects.allows(action, name).await? { document } else { None })
}

/// Returns the settings of a bucket, and their document.
async fn settings_of(call: &mut Call, bucket: &str) -> Outcome<(Settings, Option<Bytes>)> {
    let document = call.objects.bucket_document(bucket, DOCUMENT).await?;
    let settings = document.as_deref().map(serde_json::from_slice).transpose();
    Ok((
        settings
            .map_err(|_| core_types::Error::corrupt("the settings of a bucket are damaged"))?
            .unwrap_or_default(),
        document,
    ))
}

async fn describe(call: &mut Call, info: &BucketInfo, settings: &Settings) -> Outcome<Value> {
    let prevention = if info.public_access_block == ENFORCED { "enforced" } else { "inherited" };
    let mut bucket = json!({
        "kind": "storage#bucket",
        "id": info.name,
        "name": info.name,
        "selfLink": format!("{}/storage/v1/b/{}", call.request.origin, escape_parameter(&info.name)),
        "projectNumber": "0",
        "metageneration": settings.metageneration().to_string(),
        "etag": settings.metageneration().to_string(),
        "location": settings.location.as_deref().unwrap_or("US"),
        "locationType": "region",
        "storageClass": settings.storage_class.as_deref().unwrap_or("STANDARD"),
        "timeCreated": resource::time(info.created_us),
        "updated": resource::time(settings.changes.map_or(info.created_us, |(_, time_us)| time_us)),
        "versioning": { "enabled": info.versioning == Versioning::Enabled },
        "iamConfiguration": { "uniformBucketLevelAccess": { "enabled": true }, "bucketPolicyOnly": { "enabled": true }, "publicAccessPrevention": prevention },
    });
    let name = ObjectName { bucket: info.name.clone(), key: String::new() };
    if !settings.labels.is_empty() && call.objects.allows(ObjectAction::GetBucketTagging, &name).await? {
        bucket["labels"] = json!(settings.labels);
    }
    if let Some(document) = readable(call, &name, BucketDocument::Cors, ObjectAction::GetBucketCORS).await? {
        bucket["cors"] = cors::describe(call.xml_api.read_cors(&document));
    }
    if let Some(document) =
        readable(call, &name, BucketDocument::Lifecycle, ObjectAction::GetLifecycleConfiguration).await?
    {
        let rules = match serde_json::from_slice(&document) {
            Ok(written) => written,
            Err(_) => lifecycle::describe(&call.objects.expiry_rules(&info.name).await?),
        };
        bucket["lifecycle"] = json!({ "rule": rules });
    }
    Ok(bucket)
}

/// Returns a bucket, if the client has any grant in it, or may read its settings.
async fn find(call: &mut Call, name: &ObjectName) -> Outcome<(BucketInfo, Settings)> {
    let has_grant = call.server.store.authorizer.has_any_within(&call.principal, &name.prefix_resource());
    let action = if has_grant { ObjectAction::GetBucketLocation } else { ObjectAction::GetBucketVersioning };
    call.objects.check(action, name).await?;
    Ok((call.objects.bucket(&name.bucket).await?, settings_of(call, &name.bucket).await?.0))
}

pub(super) async fn get(call: &mut Call, name: &ObjectName) -> Outcome<Reply> {
    let (info, settings) = find(call, name).await?;
    let (condition, number) =
        (conditions::of_number(&call.request, "Metageneration")?, settings.metageneration());
    conditions::check_read(&call.request, &[(condition, number)], &[&number.to_string()])?;
    Ok(Reply::ok(&describe(call, &info, &settings).await?))
}

pub(super) async fn storage_layout(call: &mut Call, name: &ObjectName) -> Outcome<Reply> {
    let (info, settings) = find(call, name).await?;
    let bucket = describe(call, &info, &settings).await?;
    Ok(Reply::ok(&json!({
        "kind": "storage#storageLayout",
        "bucket": info.name,
        "location": bucket["location"],
        "locationType": bucket["locationType"],
        "hierarchicalNamespace": { "enabled": false },
    })))
}

/// Lists the managed folders of a bucket, which has none. gcloud asks for them before it removes a bucket.
pub(super) async fn managed_folders(call: &mut Call, name: &ObjectName) -> Outcome<Reply> {
    get(call, name).await?;
    Ok(Reply::ok(&json!({ "kind": "storage#managedFolders" })))
}

pub(super) async fn list(call: &mut Call) -> Outcome<Reply> {
    call.keep_memory(list::PAGE_MEMORY_BYTES).await?;
    let (limit, all) = (list::limit(&call.request)?, call.objects.buckets().await?);
    let [prefix, after] =
        ["prefix", "pageToken"].map(|name| call.request.parameter(name).unwrap_or_default().to_owned());
    let (mut items, mut bytes, mut last, mut next) = (Vec::new(), 0, None, None);
    for info in all.into_iter().filter(|it| it.name.starts_with(&prefix) && it.name > after) {
        if items.len() == limit || bytes >= list::PAGE_BYTES {
            next = last;
            break;
        }
        // Another client may have deleted the bucket meanwhile.
        let described = async {
            let (settings, _) = settings_of(call, &info.name).await?;
            describe(call, &info, &settings).await
        };
        match described.await {
            Err(failure) if failure.status == http::StatusCode::NOT_FOUND => {}
            bucket => items.push(bucket?.to_string()),
        }
        bytes += items.last().map_or(0, String::len);
        last = Some(info.name);
    }
    Ok(list::page("storage#buckets", &items, &[], next))
}

fn is_valid_name(name: &str) -> bool {
    let is_plain = |byte: &u8| byte.is_ascii_lowercase() || byte.is_ascii_digit();
    let bytes = name.as_bytes();
    (3..=222).contains(&bytes.len())
        && name.split('.').all(|label| (1..=63).contains(&label.len()))
        && bytes.iter().all(|byte| is_plain(byte) || b"-_.".contains(byte))
        && [bytes.first(), bytes.last()].into_iter().flatten().all(is_plain)
        && name.parse::<std::net::Ipv4Addr>().is_err()
}

pub(super) async fn insert(call: &mut Call) -> Outcome<Reply> {
    let fields = call.json().await?;
    let bucket = fields["name"]
        .as_str()
        .filter(|name| is_valid_name(name))
        .ok_or_else(|| invalid(format!("Invalid bucket name: {}", fields["name"])))?;
    let (name, mut settings) =
        (ObjectName { bucket: bucket.to_owned(), key: String::new() }, Settings::default());
    call.allow_early(ObjectAction::CreateBucket, &name).await?;
    let changes = [settings.patch(&fields, Versioning::Off)?, shared_changes(call, &fields, None)?].concat();
    call.objects.create_bucket(bucket, changes).await?;
    let info = call.objects.bucket(bucket).await?;
    Ok(Reply::ok(&describe(call, &info, &settings).await?))
}

/// Returns the settings of a bucket and their document, if the request's conditions are true for them.
async fn settings_to_change(call: &mut Call, bucket: &str) -> Outcome<(Settings, Option<Bytes>)> {
    conditions::refuse_etags(&call.request)?;
    let (settings, document) = settings_of(call, bucket).await?;
    let holds =
        conditions::of_number(&call.request, "Metageneration")?.holds(Some(settings.metageneration()));
    if holds { Ok((settings, document)) } else { Err(ObjectError::ConditionFailed.into()) }
}

/// Answers PATCH, and PUT, which replaces the labels.
pub(super) async fn change(call: &mut Call, name: &ObjectName) -> Outcome<Reply> {
    call.allow_early(ObjectAction::PutBucketTagging, name).await?;
    let (fields, bucket) = (call.json().await?, &name.bucket);
    for _ in 0..ATTEMPTS {
        let before = call.objects.bucket(bucket).await?;
        let (mut settings, document) = settings_to_change(call, bucket).await?;
        settings.labels.retain(|_, _| call.request.method != Method::PUT);
        settings.changes = Some((settings.metageneration(), call.server.setup.clock.wall_micros()));
        let changes = [
            vec![BucketChange::Expect(DOCUMENT, document)],
            settings.patch(&fields, before.versioning)?,
            shared_changes(call, &fields, before.public_access_block)?,
        ]
        .concat();
        match call.objects.change_bucket(bucket, changes).await {
            Err(ObjectError::ConditionFailed) => continue,
            changed => changed?,
        }
        let info = call.objects.bucket(bucket).await?;
        return Ok(Reply::ok(&describe(call, &info, &settings).await?));
    }
    Err(unavailable("Too many clients change this bucket."))
}

pub(super) async fn delete(call: &mut Call, name: &ObjectName) -> Outcome<Reply> {
    call.allow_early(ObjectAction::DeleteBucket, name).await?;
    settings_to_change(call, &name.bucket).await?;
    loop {
        match call.objects.delete_bucket(&name.bucket).await {
            Err(ObjectError::BucketNotEmpty) if delete_markers(call, &name.bucket).await? => {}
            deleted => return Ok(deleted.map(|()| Reply::no_content())?),
        }
    }
}

/// Deletes the delete markers at the beginning of a bucket, which this API cannot show. Returns whether there were any.
async fn delete_markers(call: &mut Call, bucket: &str) -> Outcome<bool> {
    let page = call
        .objects
        .list_versions(ListQuery { bucket: bucket.to_owned(), limit: 200, ..ListQuery::default() }, None)
        .await?;
    let (mut deletions, last) =
        (Vec::new(), page.items.last().filter(|_| page.is_truncated).map(ListedItem::name));
    for item in &page.items {
        match item {
            ListedItem::Key(key, listed) if listed.version.is_delete_marker => {
                // The newest marker of the last key may hide an object on the next page.
                let deletion = ObjectDeletion {
                    key: key.clone(),
                    version: Some(listed.version.id),
                    ..ObjectDeletion::default()
                };
                deletions.extend((!listed.is_newest || last != Some(key)).then_some(deletion));
            }
            _ => return Ok(false),
        }
    }
    let outcomes = call.objects.delete(bucket, deletions).await?;
    Ok(outcomes.iter().any(Result::is_ok))
}

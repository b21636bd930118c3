//! Lists the objects of a bucket, or all their generations.

use std::sync::Arc;

use api::{
    ListQuery, ListedItem, ListedObject, ObjectAction, ObjectClient, ObjectError, ObjectName, ObjectVersion,
};
use base64ct::{Base64UrlUnpadded, Encoding};
use futures_util::{StreamExt, stream};
use http::StatusCode;
use serde_json::json;

use crate::{
    call::{Call, Reply},
    failure::{Outcome, invalid},
    glob,
    request::Request,
    resource,
};

/// Maximum number of items in a page.
const MAX_ITEMS: u64 = 1_000;

/// Size after which a page ends early, in bytes.
pub(super) const PAGE_BYTES: usize = 1 << 20;

/// Memory that a page takes while it is built, in bytes.
pub(super) const PAGE_MEMORY_BYTES: usize = 6 * PAGE_BYTES;

/// Number of objects that are looked up at the same time for `includeTrailingDelimiter`.
const PARALLEL_LOOKUPS: usize = 32;

pub(super) fn limit(request: &Request) -> Outcome<usize> {
    Ok(request.number("maxResults")?.filter(|limit| *limit > 0).unwrap_or(MAX_ITEMS).min(MAX_ITEMS) as usize)
}

/// Returns a page with items that are JSON already. Like Google, leaves out what is empty.
pub(super) fn page(kind: &str, items: &[String], prefixes: &[String], next: Option<String>) -> Reply {
    let fields = [
        Some(format!(r#""kind":"{kind}""#)),
        next.map(|token| format!(r#""nextPageToken":{}"#, json!(token))),
        (!prefixes.is_empty()).then(|| format!(r#""prefixes":{}"#, json!(prefixes))),
        (!items.is_empty()).then(|| format!(r#""items":[{}]"#, items.join(","))),
    ];
    Reply(StatusCode::OK, format!("{{{}}}", fields.into_iter().flatten().collect::<Vec<_>>().join(",")))
}

/// Returns the token of the page after this item. It has the item's generation, if any, and its name.
fn token_after(item: &ListedItem<ListedObject>) -> String {
    let version = match item {
        ListedItem::Key(_, listed) => listed.version.generation.to_string(),
        ListedItem::Prefix(_) => String::new(),
    };
    Base64UrlUnpadded::encode_string(format!("{version}/{}", item.name()).as_bytes())
}

fn decode_token(token: &str) -> Option<(String, Option<u64>)> {
    let text = String::from_utf8(Base64UrlUnpadded::decode_vec(token).ok()?).ok()?;
    let (version, name) = text.split_once('/')?;
    Some((name.to_owned(), version.parse().ok()))
}

pub(super) async fn list(call: &mut Call, bucket: &str) -> Outcome<Reply> {
    let name = |key: &str| ObjectName { bucket: bucket.to_owned(), key: key.to_owned() };
    let [prefix, delimiter, from, end] = ["prefix", "delimiter", "startOffset", "endOffset"]
        .map(|it| call.request.parameter(it).unwrap_or_default().to_owned());
    let glob = call.request.parameter("matchGlob");
    // The list leaves out the names without the pattern's start. A policy must still see the client's own prefix.
    let start = glob.filter(|_| delimiter.is_empty()).map_or("", glob::literal_start).to_owned();
    let from = from.max(start.clone());
    let glob = glob.map(glob::parse).transpose()?;
    let has_versions = call.request.is_set("versions");
    let action = if has_versions { ObjectAction::ListBucketVersions } else { ObjectAction::ListBucket };
    call.allow_early(action, &name(&prefix)).await?;
    call.keep_memory(PAGE_MEMORY_BYTES).await?;
    let (request, objects) = (&call.request, &call.objects);
    let position = request
        .parameter("pageToken")
        .map(|token| decode_token(token).ok_or_else(|| invalid("Invalid page token.")));
    let (after, after_generation) = position.transpose()?.unwrap_or_default();
    let query =
        ListQuery { bucket: bucket.to_owned(), prefix, delimiter, after, from, limit: limit(request)? };
    let mut listing = if has_versions {
        objects.list_generations(query, after_generation).await?
    } else {
        objects.list(query).await?
    };
    let is_past_end = |name: &str| !name.starts_with(&start) || (!end.is_empty() && name >= end.as_str());
    if let Some(count) = listing.items.iter().position(|item| is_past_end(item.name())) {
        listing.items.truncate(count);
        listing.is_truncated = false;
    }
    // The next page begins after the last item, even if that item does not match.
    let after_page = listing.items.last().filter(|_| listing.is_truncated).map(token_after);
    if let Some(glob) = glob {
        let all = listing.items;
        listing.items =
            call.compute(move || all.into_iter().filter(|item| glob.is_match(item.name())).collect()).await?;
    }
    let (request, objects) = (&call.request, &call.objects);
    let (has_markers, name) = (request.is_set("includeTrailingDelimiter"), &name);
    let complete =
        |item| async move { object_of(objects, &item, has_markers, name).await.map(|object| (item, object)) };
    let count = listing.items.len();
    let mut completed = stream::iter(listing.items).map(complete).buffered(PARALLEL_LOOKUPS).enumerate();
    let (mut items, mut prefixes, mut bytes, mut next) = (Vec::new(), Vec::new(), 0, None);
    while next.is_none()
        && let Some((at, found)) = completed.next().await
    {
        let (item, object) = found?;
        if let Some((version, replaced_us)) = object {
            let mut object = resource::describe(&request.origin, &name(item.name()), &version);
            replaced_us
                .into_iter()
                .for_each(|time_us| object["timeDeleted"] = resource::time(time_us).into());
            items.push(object.to_string());
            bytes += items.last().map_or(0, String::len);
        }
        next = (at + 1 < count && bytes >= PAGE_BYTES).then(|| token_after(&item));
        if let ListedItem::Prefix(prefix) = item {
            bytes += prefix.len();
            prefixes.push(prefix);
        }
    }
    Ok(page("storage#objects", &items, &prefixes, next.or(after_page)))
}

/// Returns the object of an item, and the time at which it was replaced. With `has_markers`, a prefix may name one too.
async fn object_of(
    objects: &Arc<dyn ObjectClient>,
    item: &ListedItem<ListedObject>,
    has_markers: bool,
    name: impl Fn(&str) -> ObjectName,
) -> Outcome<Option<(ObjectVersion, Option<u64>)>> {
    match item {
        ListedItem::Key(_, listed) => Ok(Some((listed.version.clone(), listed.replaced_us))),
        ListedItem::Prefix(_) if !has_markers => Ok(None),
        ListedItem::Prefix(prefix) => {
            match objects.find(ObjectAction::GetObject, &name(prefix), None).await {
                Err(ObjectError::NoObject) => Ok(None),
                // A client may be allowed to list a prefix, but not to read its marker.
                Err(ObjectError::Store(cause)) if cause.kind == core_types::ErrorKind::PermissionDenied => {
                    Ok(None)
                }
                found => Ok(Some((found?.version, None)).filter(|(version, _)| !version.is_delete_marker)),
            }
        }
    }
}

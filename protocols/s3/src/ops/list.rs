//! Lists the objects, the versions or the multipart uploads of a bucket.

use api::{ListQuery, ListedItem, ObjectAction, ObjectDescription, ObjectListing, ObjectVersion};
use core_types::to_hex;

use crate::{
    call::Call,
    checksum, description,
    error::{Outcome, invalid_argument},
    response::{Response, add_owner},
    signature, text,
    xml::Xml,
};

/// Maximum number of items in a page.
const MAX_ITEMS: usize = 1_000;
/// Memory that an item usually takes with its XML, in bytes.
const ITEM_BYTES: usize = 2 << 10;

/// The parameters that all lists have.
struct Options {
    query: ListQuery,
    /// `true` if keys are escaped as in a URL, because XML cannot contain all characters.
    escapes: bool,
}

impl Options {
    /// Reads the parameters, checks the permission and reserves the memory. `after` and `limit` name two parameters.
    async fn read(call: &mut Call, after: &str, limit: &str, action: ObjectAction) -> Outcome<Options> {
        let request = &call.request;
        let [prefix, delimiter, after] =
            ["prefix", "delimiter", after].map(|name| request.parameter(name).unwrap_or_default().to_owned());
        let query = ListQuery {
            bucket: request.name.bucket.clone(),
            prefix,
            delimiter,
            after,
            from: String::new(),
            limit: request.limit(limit, MAX_ITEMS)?,
        };
        let escapes = match request.parameter("encoding-type") {
            None | Some("") => false,
            Some("url") => true,
            Some(other) => {
                return Err(invalid_argument(
                    "encoding-type",
                    other,
                    "Invalid Encoding Method specified in Request",
                ));
            }
        };
        call.objects.check_early(action, &query.name()).await?;
        call.admit();
        call.keep_memory(query.limit * ITEM_BYTES).await?;
        Ok(Options { query, escapes })
    }

    fn key(&self, key: &str) -> String {
        if self.escapes { text::escape_path(key) } else { key.to_owned() }
    }

    /// Adds the parameters and the items to the response. `add_item` gets each key with its value.
    fn finish<T>(
        &self,
        xml: &mut Xml,
        listing: &ObjectListing<T>,
        add_item: impl Fn(&mut Xml, String, &T),
    ) -> Response {
        let ListQuery { prefix, delimiter, .. } = &self.query;
        xml.add("Prefix", self.key(prefix))
            .add_some("Delimiter", (!delimiter.is_empty()).then(|| self.key(delimiter)));
        xml.add_some("EncodingType", self.escapes.then_some("url"))
            .add("IsTruncated", last_before_more(listing).is_some());
        for item in &listing.items {
            if let ListedItem::Key(key, value) = item {
                add_item(xml, self.key(key), value);
            }
        }
        for item in &listing.items {
            if let ListedItem::Prefix(prefix) = item {
                xml.nest("CommonPrefixes", |xml| _ = xml.add("Prefix", self.key(prefix)));
            }
        }
        Response::xml(xml)
    }
}

/// Returns the last item of a page, if more follow.
fn last_before_more<T>(listing: &ObjectListing<T>) -> Option<&ListedItem<T>> {
    listing.items.last().filter(|_| listing.is_truncated)
}

fn add_checksum_kind(xml: &mut Xml, description: &ObjectDescription) {
    if let Some(checksum) = &description.checksum {
        xml.add("ChecksumAlgorithm", &checksum.algorithm).add("ChecksumType", checksum::type_name(checksum));
    }
}

fn add_version(xml: &mut Xml, version: &ObjectVersion, has_owner: bool) {
    xml.add("LastModified", text::xml_time(version.modified_us));
    if !version.is_delete_marker {
        add_checksum_kind(xml.add("ETag", text::quoted(&version.description.etag)), &version.description);
        xml.add("Size", version.size).add("StorageClass", description::storage_class(&version.description));
    }
    if has_owner {
        add_owner(xml, "Owner");
    }
}

/// Answers ListObjects and ListObjectsV2. A continuation token is the last key of its page, in hexadecimal digits.
pub(super) async fn objects(call: &mut Call) -> Outcome<Response> {
    let (is_v2, is_of_google) =
        (call.request.parameter("list-type") == Some("2"), signature::is_of_google(&call.request));
    let mut options = Options::read(
        call,
        if is_v2 { "start-after" } else { "marker" },
        "max-keys",
        ObjectAction::ListBucket,
    )
    .await?;
    let (marker, token) =
        (options.query.after.clone(), call.request.parameter("continuation-token").filter(|_| is_v2));
    if let Some(token) = token.filter(|token| !token.is_empty()) {
        let key = core_types::from_hex(token).and_then(|key| String::from_utf8(key).ok());
        options.query.after = key.ok_or_else(|| {
            invalid_argument("continuation-token", token, "The continuation token provided is incorrect")
        })?;
    }
    let (token, has_owners) =
        (token.map(str::to_owned), !is_v2 || call.request.parameter("fetch-owner") == Some("true"));
    let listing = call.objects.list(options.query.clone()).await?;
    let (last, mut xml) = (last_before_more(&listing).map(ListedItem::name), Xml::new("ListBucketResult"));
    xml.add("Name", &options.query.bucket).add("MaxKeys", options.query.limit);
    if is_v2 {
        xml.add("KeyCount", listing.items.len())
            .add_some("StartAfter", (!marker.is_empty()).then(|| options.key(&marker)));
        xml.add_some("ContinuationToken", token)
            .add_some("NextContinuationToken", last.map(|key| to_hex(key.as_bytes())));
    } else {
        let next =
            last.filter(|_| is_of_google || !options.query.delimiter.is_empty()).map(|key| options.key(key));
        xml.add("Marker", options.key(&marker)).add_some("NextMarker", next);
    }
    Ok(options.finish(&mut xml, &listing, |xml, key, object| {
        xml.nest("Contents", |xml| {
            add_version(xml.add("Key", key), &object.version, has_owners);
            if is_of_google {
                add_generation(xml, &object.version);
            }
        });
    }))
}

/// Lists versions as Google does: with generations, and without delete markers.
async fn generations(call: &mut Call) -> Outcome<Response> {
    let options = Options::read(call, "marker", "max-keys", ObjectAction::ListBucketVersions).await?;
    let marker = call.request.parameter("generation-marker").filter(|marker| !marker.is_empty());
    let after = marker.map(text::parse_version).transpose()?;
    let listing = call.objects.list_versions(options.query.clone(), after).await?;
    let (last, mut xml) = (last_before_more(&listing), Xml::new("ListBucketResult"));
    xml.add("Name", &options.query.bucket).add_some("NextMarker", last.map(|last| options.key(last.name())));
    if let Some(ListedItem::Key(_, last)) = last {
        xml.add("NextGenerationMarker", text::version_text(last.version.id));
    }
    Ok(options.finish(&mut xml, &listing, |xml, key, object| {
        if !object.version.is_delete_marker {
            xml.nest("Version", |xml| {
                add_generation(xml.add("Key", key).add("IsLatest", object.is_newest), &object.version);
                add_version(xml, &object.version, true);
            });
        }
    }))
}

fn add_generation(xml: &mut Xml, version: &ObjectVersion) {
    xml.add("Generation", version.generation).add("MetaGeneration", version.metageneration());
}

pub(super) async fn versions(call: &mut Call) -> Outcome<Response> {
    if signature::is_of_google(&call.request) {
        return generations(call).await;
    }
    let options = Options::read(call, "key-marker", "max-keys", ObjectAction::ListBucketVersions).await?;
    let marker = call.request.parameter("version-id-marker").unwrap_or_default().to_owned();
    if !marker.is_empty() && options.query.after.is_empty() {
        return Err(invalid_argument(
            "version-id-marker",
            &marker,
            "A version-id marker cannot be specified without a key marker.",
        ));
    }
    let after = (!marker.is_empty()).then(|| text::parse_version(&marker)).transpose()?;
    let listing = call.objects.list_versions(options.query.clone(), after).await?;
    let mut xml = Xml::new("ListVersionsResult");
    xml.add("Name", &options.query.bucket).add("MaxKeys", options.query.limit);
    xml.add("KeyMarker", options.key(&options.query.after)).add("VersionIdMarker", marker);
    xml.add_some("NextKeyMarker", last_before_more(&listing).map(|last| options.key(last.name())));
    if let Some(ListedItem::Key(_, last)) = last_before_more(&listing) {
        xml.add("NextVersionIdMarker", text::version_text(last.version.id));
    }
    Ok(options.finish(&mut xml, &listing, |xml, key, object| {
        xml.nest(if object.version.is_delete_marker { "DeleteMarker" } else { "Version" }, |xml| {
            xml.add("Key", key)
                .add("VersionId", text::version_text(object.version.id))
                .add("IsLatest", object.is_newest);
            add_version(xml, &object.version, true);
        });
    }))
}

pub(super) async fn uploads(call: &mut Call) -> Outcome<Response> {
    let options =
        Options::read(call, "key-marker", "max-uploads", ObjectAction::ListBucketMultipartUploads).await?;
    let marker = call
        .request
        .parameter("upload-id-marker")
        .filter(|_| !options.query.after.is_empty())
        .unwrap_or_default()
        .to_owned();
    let invalid = || invalid_argument("upload-id-marker", &marker, "Invalid uploadId marker");
    let after = (!marker.is_empty()).then(|| text::parse_upload(&marker).ok_or_else(invalid)).transpose()?;
    let listing = call.objects.list_uploads(options.query.clone(), after).await?;
    let mut xml = Xml::new("ListMultipartUploadsResult");
    xml.add("Bucket", &options.query.bucket).add("MaxUploads", options.query.limit);
    xml.add("KeyMarker", options.key(&options.query.after)).add("UploadIdMarker", &marker);
    xml.add("NextKeyMarker", options.key(listing.items.last().map_or("", ListedItem::name)));
    xml.add(
        "NextUploadIdMarker",
        match listing.items.last() {
            Some(ListedItem::Key(_, last)) => text::upload_text(last.id),
            _ => String::new(),
        },
    );
    Ok(options.finish(&mut xml, &listing, |xml, key, upload| {
        xml.nest("Upload", |xml| {
            xml.add("Key", key)
                .add("UploadId", text::upload_text(upload.id))
                .add("Initiated", text::xml_time(upload.created_us));
            add_checksum_kind(
                add_owner(add_owner(xml, "Initiator"), "Owner")
                    .add("StorageClass", description::storage_class(&upload.description)),
                &upload.description,
            );
        });
    }))
}

//! Reads what is stored with an object from a request: its metadata and its tags.

use std::collections::BTreeMap;

use api::ObjectDescription;

use crate::{
    acl,
    error::{Code, Outcome, invalid_argument, malformed_xml},
    google,
    request::Request,
    text,
    xml::{Element, Xml},
};

/// Standard headers that are stored with an object. A read may replace each with the parameter `response-NAME`.
pub(crate) const STORED_HEADERS: [&str; 6] = [
    "cache-control",
    "content-disposition",
    "content-encoding",
    "content-language",
    "content-type",
    "expires",
];
pub(crate) const REDIRECT: &str = "x-amz-website-redirect-location";
pub(crate) const STORAGE_CLASS: &str = "x-amz-storage-class";
/// The only storage class besides STANDARD, as in MinIO.
/// The class does not change an object's number of copies.
pub(crate) const REDUCED_REDUNDANCY: &str = "REDUCED_REDUNDANCY";
pub(crate) const USER_PREFIX: &str = "x-amz-meta-";
/// Maximum size of the names and values of a user's metadata, in bytes.
const MAX_USER_BYTES: usize = 2 << 10;

pub(crate) const MAX_OBJECT_TAGS: usize = 10;
pub(crate) const MAX_BUCKET_TAGS: usize = 50;
/// Maximum length of a tag's key and of its value, in characters.
const MAX_TAG_CHARACTERS: (usize, usize) = (128, 256);

pub(crate) type Tags = Vec<(String, String)>;

/// Returns the description of a new object, without its ETag and checksum.
pub(crate) fn of_request(request: &Request) -> Outcome<ObjectDescription> {
    Ok(ObjectDescription {
        attributes: attributes(request)?,
        tags: tags_in_header(request)?,
        public_in: acl::public_in(request),
        ..ObjectDescription::default()
    })
}

pub(crate) fn attributes(request: &Request) -> Outcome<BTreeMap<String, String>> {
    let is_stored = |name: &str| {
        STORED_HEADERS.contains(&name)
            || name.starts_with(USER_PREFIX)
            || name == REDIRECT
            || (request.is_for_google && google::STORED_HEADERS.contains(&name))
    };
    let mut attributes: BTreeMap<_, _> = request
        .headers()
        .filter(|(name, value)| is_stored(name) || (*name == STORAGE_CLASS && value == REDUCED_REDUNDANCY))
        .map(|(name, value)| (name.to_owned(), value))
        .collect();
    // The coding `aws-chunked` belongs to the request, and not to the object.
    if let Some(codings) = attributes.remove("content-encoding") {
        let others =
            codings.split(',').filter(|coding| coding.trim() != "aws-chunked").collect::<Vec<_>>().join(",");
        attributes
            .extend((!others.is_empty()).then(|| ("content-encoding".to_owned(), others.trim().to_owned())));
    }
    let sizes = attributes
        .iter()
        .filter_map(|(name, value)| Some(name.strip_prefix(USER_PREFIX)?.len() + value.len()));
    if sizes.sum::<usize>() > MAX_USER_BYTES {
        return Err(
            Code::MetadataTooLarge.with("Your metadata headers exceed the maximum allowed metadata size")
        );
    }
    Ok(attributes)
}

pub(crate) fn storage_class(description: &ObjectDescription) -> &str {
    description.attributes.get(STORAGE_CLASS).map_or("STANDARD", String::as_str)
}

pub(crate) fn tags_in_header(request: &Request) -> Outcome<Tags> {
    let header = request.header("x-amz-tagging").unwrap_or_default();
    let tags = text::parameters(header)?;
    if has_repeated_key(&tags) {
        return Err(invalid_argument(
            "x-amz-tagging",
            header,
            "The header 'x-amz-tagging' has a tag name twice.",
        ));
    }
    checked_tags(tags, MAX_OBJECT_TAGS)
}

/// Returns the element with the tags in a document `Tagging`.
pub(crate) fn tag_set(root: &Element) -> Outcome<&Element> {
    root.child("TagSet").ok_or_else(malformed_xml)
}

pub(crate) fn tags_in_xml(set: &Element, max: usize) -> Outcome<Tags> {
    checked_tags(set.all("Tag").map(tag).collect::<Outcome<_>>()?, max)
}

pub(crate) fn tag(element: &Element) -> Outcome<(String, String)> {
    Ok((element.required("Key")?.to_owned(), element.required("Value")?.to_owned()))
}

fn has_repeated_key(tags: &Tags) -> bool {
    tags.iter().map(|(key, _)| key).collect::<std::collections::BTreeSet<_>>().len() < tags.len()
}

fn checked_tags(mut tags: Tags, max: usize) -> Outcome<Tags> {
    if tags.len() > max {
        return Err(Code::BadRequest.with(format!("The number of tags cannot be greater than {max}")));
    }
    if has_repeated_key(&tags) {
        return Err(Code::InvalidTag.with("Cannot provide multiple Tags with the same key"));
    }
    for (key, value) in &tags {
        if key.starts_with("aws:") {
            return Err(Code::InvalidTag.with("Your TagKey cannot be prefixed with aws:"));
        }
        if !(1..=MAX_TAG_CHARACTERS.0).contains(&key.chars().count()) {
            return Err(Code::InvalidTag
                .with("The TagKey you have provided is invalid")
                .detail("TagKey", key));
        }
        if value.chars().count() > MAX_TAG_CHARACTERS.1 {
            return Err(Code::InvalidTag
                .with("The TagValue you have provided is invalid")
                .detail("TagKey", key));
        }
    }
    tags.sort();
    Ok(tags)
}

/// Returns a document `Tagging`.
pub(crate) fn tags_xml(tags: &Tags) -> Xml {
    let mut xml = Xml::new("Tagging");
    xml.nest("TagSet", |xml| {
        for (key, value) in tags {
            xml.nest("Tag", |xml| _ = xml.add("Key", key).add("Value", value));
        }
    });
    xml
}

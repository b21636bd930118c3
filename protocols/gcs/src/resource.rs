//! Translates between objects and their JSON. The fields are stored as the headers of S3 that mean the same.

use std::collections::BTreeMap;

use api::{ObjectName, ObjectVersion};
use protocol_common::http_text::{escape_parameter, iso_time, parse_iso_time};
use serde_json::{Map, Value, json};

use crate::{
    failure::{Outcome, invalid},
    hashes::Hashes,
    refusals,
};

pub(crate) type Attributes = BTreeMap<String, String>;

pub(crate) const CONTENT_TYPE: &str = "content-type";
pub(crate) const CONTENT_ENCODING: &str = "content-encoding";
pub(crate) const COMPONENT_COUNT: &str = "x-goog-component-count";
pub(crate) const DEFAULT_CONTENT_TYPE: &str = "application/octet-stream";

/// Beginning of the attributes with the metadata of a user.
pub(crate) const USER_PREFIX: &str = "x-amz-meta-";

/// The fields that a client may set, each with its attribute.
pub(crate) const FIELDS: [(&str, &str); 7] = [
    ("cacheControl", "cache-control"),
    ("contentDisposition", "content-disposition"),
    ("contentEncoding", CONTENT_ENCODING),
    ("contentLanguage", "content-language"),
    ("contentType", CONTENT_TYPE),
    ("customTime", "x-goog-custom-time"),
    ("storageClass", "x-goog-storage-class"),
];

/// Maximum size of the names and values of a user's metadata, and of the other fields, in bytes.
const MAX_BYTES: usize = 8 << 10;

/// Maximum number of keys in a user's metadata.
const MAX_KEYS: usize = 500;

pub(crate) fn etag(version: &ObjectVersion) -> String {
    format!("{}-{}", version.generation, version.metageneration())
}

/// Returns the time of the last change of the content or of the attributes, in microseconds since 1970.
pub(crate) fn updated_us(version: &ObjectVersion) -> u64 {
    version.patches.map_or(version.modified_us, |(_, time_us)| time_us)
}

/// Formats a time with milliseconds, as Google does.
pub(crate) fn time(time_us: u64) -> String {
    iso_time(time_us - time_us % 1_000)
}

/// Describes an object. Its links begin with `origin`.
pub(crate) fn describe(origin: &str, name: &ObjectName, version: &ObjectVersion) -> Value {
    let (attributes, generation) = (&version.description.attributes, version.generation);
    let path = format!("storage/v1/b/{}/o/{}", escape_parameter(&name.bucket), escape_parameter(&name.key));
    let mut object = json!({
        "kind": "storage#object",
        "id": format!("{name}/{generation}"),
        "selfLink": format!("{origin}/{path}"),
        "mediaLink": format!("{origin}/download/{path}?generation={generation}&alt=media"),
        "name": name.key,
        "bucket": name.bucket,
        "generation": generation.to_string(),
        "metageneration": version.metageneration().to_string(),
        "size": version.size.to_string(),
        "etag": etag(version),
        "timeCreated": time(version.modified_us.min(generation)),
        "updated": time(updated_us(version)),
        "contentType": DEFAULT_CONTENT_TYPE,
        "storageClass": "STANDARD",
    });
    let hashes = ["crc32c", "md5Hash"].into_iter().zip(Hashes::of_object(&version.description).texts());
    let fields = FIELDS.iter().map(|(field, attribute)| (*field, attributes.get(*attribute).cloned()));
    for (field, text) in hashes.chain(fields) {
        text.into_iter().for_each(|text| object[field] = text.into());
    }
    if attributes.contains_key(COMPONENT_COUNT) {
        object["componentCount"] = components(version).into();
    }
    let metadata: Map<_, _> = attributes
        .iter()
        .filter_map(|(name, value)| Some((name.strip_prefix(USER_PREFIX)?.to_owned(), json!(value))))
        .collect();
    if !metadata.is_empty() {
        object["metadata"] = metadata.into();
    }
    object
}

/// Returns the number of objects of which a version was composed.
pub(crate) fn components(version: &ObjectVersion) -> u32 {
    version.description.attributes.get(COMPONENT_COUNT).and_then(|count| count.parse().ok()).unwrap_or(1)
}

/// Removes the attributes that a client of this API may set.
pub(crate) fn clear(attributes: &mut Attributes) {
    attributes.retain(|name, _| !name.starts_with(USER_PREFIX) && !FIELDS.iter().any(|(_, it)| it == name));
}

/// Returns whether a text has characters that take six bytes in JSON. The limits of responses rely on their absence.
fn has_controls(text: &str) -> bool {
    text.contains(|character| character < ' ' && !matches!(character, '\t' | '\n' | '\r'))
}

/// Returns the text of a field, or `None` if the field is null.
pub(crate) fn text_in(name: &str, value: &Value) -> Outcome<Option<String>> {
    match value {
        Value::Null => Ok(None),
        Value::String(text) if has_controls(text) => {
            Err(invalid(format!("The value of {name} has a control character.")))
        }
        Value::String(text) => Ok(Some(text.clone())),
        Value::Bool(_) | Value::Number(_) => Ok(Some(value.to_string())),
        Value::Array(_) | Value::Object(_) => Err(invalid(format!("The value of {name} must be a string."))),
    }
}

/// Applies the field `name` of a patch, which is a map of texts, to the entries of `map` that begin with `prefix`.
pub(crate) fn patch_map(map: &mut Attributes, prefix: &str, patch: &Value, name: &str) -> Outcome<()> {
    match patch.get(name) {
        None => {}
        Some(Value::Null) => map.retain(|key, _| !key.starts_with(prefix)),
        Some(Value::Object(entries)) => {
            if entries.keys().any(|key| has_controls(key)) {
                return Err(invalid(format!("A key of {name} has a control character.")));
            }
            for (key, value) in entries {
                set(map, format!("{prefix}{key}"), text_in(key, value)?);
            }
        }
        Some(_) => return Err(invalid(format!("The value of {name} must be an object."))),
    }
    let sizes: Vec<usize> =
        map.iter().filter_map(|(key, value)| Some(key.strip_prefix(prefix)?.len() + value.len())).collect();
    if sizes.len() > MAX_KEYS || sizes.iter().sum::<usize>() > MAX_BYTES {
        return Err(invalid(format!(
            "The field {name} may have at most {MAX_KEYS} keys and {MAX_BYTES} bytes."
        )));
    }
    Ok(())
}

fn set(map: &mut Attributes, key: String, value: Option<String>) {
    match value {
        Some(value) => map.insert(key, value),
        None => map.remove(&key),
    };
}

/// Applies the fields of a resource to attributes. A field that is null is removed, and a missing one stays.
pub(crate) fn patch(attributes: &mut Attributes, resource: &Value) -> Outcome<()> {
    refusals::check_fields(resource)?;
    for (field, attribute) in FIELDS {
        let Some(value) = resource.get(field) else { continue };
        let text = text_in(field, value)?
            .filter(|text| !text.is_empty() && (field, text.as_str()) != ("storageClass", "STANDARD"));
        if field == "customTime" && text.as_deref().is_some_and(|text| parse_iso_time(text).is_none()) {
            return Err(invalid("The value of customTime must be a time of RFC 3339."));
        }
        set(attributes, attribute.to_owned(), text);
    }
    if FIELDS.iter().filter_map(|(_, attribute)| attributes.get(*attribute)).map(String::len).sum::<usize>()
        > MAX_BYTES
    {
        return Err(invalid(format!("The fields of an object may have at most {MAX_BYTES} bytes.")));
    }
    patch_map(attributes, USER_PREFIX, resource, "metadata")
}

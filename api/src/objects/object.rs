//! Describes objects, their versions, and the requests that change them.

use std::collections::BTreeMap;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{VersionLock, VersionRetention};
use crate::{KeyInterval, ResourceName};

/// Identifies an object by its bucket and its key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObjectName {
    /// Name of the bucket. It contains no slash.
    pub bucket: String,
    /// Key in the bucket. It may contain any characters.
    pub key: String,
}

impl ObjectName {
    /// Returns the resource on which a user needs permissions to access this object.
    pub fn resource(&self) -> ResourceName {
        ResourceName::Data(crate::OBJECTS.to_owned(), KeyInterval::single(self.to_string().as_bytes()))
    }

    /// Returns the resource of all objects whose keys begin with this key. With an empty key, this is the bucket.
    pub fn prefix_resource(&self) -> ResourceName {
        ResourceName::Data(crate::OBJECTS.to_owned(), KeyInterval::prefix(self.to_string().as_bytes()))
    }
}

impl std::fmt::Display for ObjectName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "{}/{}", self.bucket, self.key)
    }
}

/// Identifies a version among those of its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct VersionId(pub u128);

impl VersionId {
    /// Id of the version that was written while its bucket kept no versions.
    pub const NULL: VersionId = VersionId(0);
}

/// A checksum that a client has chosen. The store keeps it, and has its own checksums too.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectChecksum {
    /// Name of the algorithm, such as `CRC32`.
    pub algorithm: String,
    /// The checksum, big-endian. Empty while a multipart upload is in progress.
    pub value: Bytes,
    /// `true` if the checksum covers the checksums of the parts instead of the content.
    pub is_composite: bool,
}

/// Holds the metadata that a protocol stores with an object. The protocol limits the sizes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectDescription {
    /// Text that changes with the content, without quotes.
    pub etag: String,
    /// Checksum of the content.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub checksum: Option<ObjectChecksum>,
    /// Content type, metadata of the user and the like, by the lower-case names of their HTTP headers.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub attributes: BTreeMap<String, String>,
    /// Tags, each with its key and its value.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tags: Vec<(String, String)>,
    /// The multipart upload that has created the content, and the number of its parts.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub upload: Option<(u128, u32)>,
    /// Protections of the version. A write without a retention gets the bucket's default.
    #[serde(default, skip_serializing_if = "VersionLock::is_unset")]
    pub lock: VersionLock,
    /// Name of the bucket in which everybody may read the version. A file that moves to another bucket is private there.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub public_in: Option<String>,
}

/// A version of an object, or a delete marker.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectVersion {
    /// Id of the version.
    pub id: VersionId,
    /// Time of the write, in microseconds since 1970. A file system may set it to any time.
    pub modified_us: u64,
    /// Time of the last change of the content, in microseconds since 1970. It is later than that of the content which this
    /// one has replaced, and so identifies the content among those of its key.
    pub generation: u64,
    /// Number of the [`VersionChange::Attributes`] in this generation, and the time of the last one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub patches: Option<(u64, u64)>,
    /// Size of the content, in bytes.
    pub size: u64,
    /// `true` if the version records a deletion.
    pub is_delete_marker: bool,
    /// Everything that the protocol has stored with the object.
    pub description: ObjectDescription,
}

impl ObjectVersion {
    /// Describes content that is written at the time `generation`, in microseconds since 1970.
    pub fn new(id: VersionId, generation: u64, size: u64, description: ObjectDescription) -> ObjectVersion {
        ObjectVersion {
            id,
            modified_us: generation,
            generation,
            patches: None,
            size,
            is_delete_marker: false,
            description,
        }
    }

    /// Returns a number that is 1 for a new generation, and grows with each change of the attributes.
    pub fn metageneration(&self) -> u64 {
        self.patches.map_or(1, |(count, _)| count + 1)
    }
}

/// The bytes of an object.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ObjectContent {
    /// The bytes themselves, if they are few.
    Inline(Bytes),
    /// The id of the bytes in the store.
    Stored(u128),
}

/// A version with its content.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct FoundObject {
    /// The version.
    pub version: ObjectVersion,
    /// The content. It is empty for a delete marker.
    pub content: ObjectContent,
    /// `true` if the bucket keeps versions, or has kept them.
    pub is_versioned: bool,
}

/// Conditions that the commit of a change checks. A delete marker counts as no object.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct WriteConditions {
    /// The key must have an object with this ETag, or with any if this is `*`. Without an object, the error is
    /// `NoObject`.
    pub etag: Option<String>,
    /// `true` if the key must have no object.
    pub is_absent: bool,
    /// Condition on [`ObjectVersion::generation`].
    pub generation: NumberCondition,
    /// Condition on [`ObjectVersion::metageneration`].
    pub metageneration: NumberCondition,
}

/// Compares a number of an object. Without an object, only the condition that it equals 0 is true.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct NumberCondition {
    /// The number must have this value.
    pub equals: Option<u64>,
    /// The number must have another value.
    pub differs: Option<u64>,
}

impl NumberCondition {
    /// Returns whether the condition is true for the number of an object, or for no object.
    pub fn holds(&self, number: Option<u64>) -> bool {
        self.equals.is_none_or(|wanted| wanted == number.unwrap_or(0))
            && self.differs.is_none_or(|other| number.is_some_and(|number| number != other))
    }
}

/// A request to store an object.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObjectWrite {
    /// Name of the object.
    pub name: ObjectName,
    /// Everything that is stored with the object.
    pub description: ObjectDescription,
    /// Conditions on the key's newest version.
    pub conditions: WriteConditions,
    /// `true` if the bytes come from an HTML form. Only the name of the event depends on this.
    pub is_posted: bool,
}

/// A change of a stored version. Its content stays.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum VersionChange {
    /// Replaces the tags, or with `None` removes them.
    Tags(Option<Vec<(String, String)>>),
    /// Makes the version readable by everybody, or with `false` private.
    Public(bool),
    /// Replaces or removes the retention, as far as [`VersionLock::allows_retention`] allows it.
    Retention {
        /// The new retention.
        retention: Option<VersionRetention>,
        /// See [`ObjectDeletion::bypasses_governance`].
        bypasses_governance: bool,
    },
    /// Sets or lifts the legal hold.
    LegalHold(bool),
    /// Replaces [`ObjectDescription::attributes`], if the conditions are true for the version and it is not locked.
    Attributes(BTreeMap<String, String>, WriteConditions),
}

/// A request to delete an object. Without conditions, the deletion of a missing object succeeds.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ObjectDeletion {
    /// Key of the object.
    pub key: String,
    /// The version that is removed for good. Without it, a bucket with versions gets a delete marker.
    pub version: Option<VersionId>,
    /// Conditions on that version, or on the newest one.
    pub conditions: WriteConditions,
    /// Asks to bypass a retention in the mode [`crate::RetentionMode::Governance`]. This needs the permission `Authorize`.
    pub bypasses_governance: bool,
    /// `true` if a delete marker replaces `version` if that is the newest one. No older version then takes its place.
    pub hides_older: bool,
}

/// The outcome of a deletion.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct DeletedObject {
    /// The delete marker that was added or removed.
    pub delete_marker: Option<VersionId>,
}

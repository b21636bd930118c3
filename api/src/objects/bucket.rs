//! Describes buckets and their settings.

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::{BucketLock, EventRule, ObjectOwnership, PublicAccessBlock};

/// A bucket.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct BucketInfo {
    /// Name, unique in the cluster.
    pub name: String,
    /// Time of the creation, in microseconds since 1970.
    pub created_us: u64,
    /// Says whether the bucket keeps the versions of its objects.
    pub versioning: Versioning,
    /// `None` unless the versions of the bucket can be locked.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub lock: Option<BucketLock>,
    /// Settings that keep the bucket from becoming public.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub public_access_block: Option<PublicAccessBlock>,
    /// Says whether writers may make objects public.
    #[serde(default, skip_serializing_if = "is_default")]
    pub ownership: ObjectOwnership,
    /// `true` if the bucket has a policy that is not public.
    #[serde(default, skip_serializing_if = "is_default")]
    pub has_private_policy: bool,
}

impl BucketInfo {
    /// Returns whether everybody may read the versions that were made public.
    pub fn obeys_acls(&self) -> bool {
        self.ownership.has_acls() && !self.public_access_block.is_some_and(|block| block.ignores_acls)
    }
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// The kind of a document that a bucket stores. A bucket has at most one of each kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum BucketDocument {
    /// The CORS rules, in the XML of S3.
    Cors,
    /// The settings that only Google's JSON API has.
    Google,
    /// The expiry rules as the client wrote them: in the XML of S3, or as a JSON array of GCS.
    Lifecycle,
    /// The bucket policy, in Amazon's JSON. The store validates and enforces the policy.
    Policy,
    /// The region that the bucket's creator has named.
    Region,
    /// The tags, in the XML of S3.
    Tags,
}

/// Says whether a bucket keeps replaced and deleted objects as versions.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Versioning {
    /// The bucket has never kept versions.
    Off,
    /// Each write and each deletion adds a version.
    Enabled,
    /// A write or a deletion replaces the null version. The other versions stay.
    Suspended,
}

/// A change of a bucket's settings.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum BucketChange {
    /// Begins to keep versions, or with `false` suspends this.
    Versioning(bool),
    /// While versioning is suspended, a write no longer replaces a null version that is not the newest one. If versioning is
    /// suspended now, a write replaces the newest version instead, as in GCS.
    KeepOlderVersions,
    /// Stores or removes the document of one kind.
    Document(BucketDocument, Option<Bytes>),
    /// Changes nothing, but fails with `ConditionFailed` unless the document of this kind has these bytes.
    Expect(BucketDocument, Option<Bytes>),
    /// Replaces the expiry rules.
    Expiry(Vec<ExpiryRule>),
    /// Allows locks for good, and replaces their settings. The bucket must keep versions.
    Lock(BucketLock),
    /// Stores or removes [`BucketInfo::public_access_block`].
    PublicAccessBlock(Option<PublicAccessBlock>),
    /// Replaces [`BucketInfo::ownership`].
    Ownership(ObjectOwnership),
    /// Replaces the rules for events. The caller must be allowed to write their topics, and to list the bucket.
    Events(Vec<EventRule>),
}

/// A rule by which the store deletes old objects, versions and uploads.
///
/// A period of days ends at the first midnight (UTC) after it. The store applies the rules about once an hour.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ExpiryRule {
    /// The rule applies to keys with this prefix.
    pub prefix: String,
    /// The rule applies to objects that have all these tags.
    pub tags: Vec<(String, String)>,
    /// The rule applies to objects with more bytes than this.
    pub larger_than: Option<u64>,
    /// The rule applies to objects with fewer bytes than this.
    pub smaller_than: Option<u64>,
    /// Age at which an object is deleted, in days.
    pub days: Option<u32>,
    /// Time from which on objects are deleted, in microseconds since 1970.
    pub from_us: Option<u64>,
    /// Number of days after its replacement at which a version is deleted.
    pub noncurrent_days: Option<u32>,
    /// Number of the newest noncurrent versions that the rule always keeps. Delete markers do not count.
    pub kept_versions: u32,
    /// `true` if a delete marker without older versions is removed at once.
    pub removes_markers: bool,
    /// Age at which a multipart upload is aborted, in days.
    pub upload_days: Option<u32>,
    /// `true` if the current version counts among `kept_versions`, unless it is a delete marker.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub counts_current: bool,
}

//! Objects: buckets of named byte sequences of any size (`docs/adr/0047-objects.md`).
//!
//! Each change of one object is atomic, linearizable, and durable on return. A transfer takes many steps, so these
//! methods are async functions and take no [`crate::Completion`].

mod access;
mod bucket;
mod events;
mod listing;
mod lock;
mod object;
mod upload;

use std::{ops::Range, sync::Arc, time::Duration};

pub use access::{ActionScope, ObjectAction, ObjectCaller, ObjectOwnership, PublicAccessBlock};
use async_trait::async_trait;
pub use bucket::{BucketChange, BucketDocument, BucketInfo, ExpiryRule, Versioning};
use bytes::Bytes;
use core_types::{Error, GroupId};
pub use events::{EventKind, EventRule};
pub use listing::{ListQuery, ListedItem, ListedObject, ObjectListing};
pub use lock::{BucketLock, RetentionMode, RetentionPeriod, VersionLock, VersionRetention};
pub use object::{
    DeletedObject, FoundObject, NumberCondition, ObjectChecksum, ObjectContent, ObjectDeletion,
    ObjectDescription, ObjectName, ObjectVersion, ObjectWrite, VersionChange, VersionId, WriteConditions,
};
pub use upload::{MultipartUpload, NewPart, ObjectPart, UploadId};

use crate::{FileCaller, FileClient, FileFault};

/// Name of the Raft group with the index of objects. Grants have the form `data:objects:BUCKET/PREFIX*`.
pub const OBJECTS: &str = "objects";

/// Raft group with the index of objects.
pub const OBJECTS_GROUP: GroupId = GroupId(5);

/// Maximum size of content that is stored with its name, in bytes. Such content needs no chunk and no buffers.
pub const INLINE_OBJECT_BYTES: u64 = 16 << 10;

/// Error of an operation on objects. Only [`ObjectError::Store`] may have changed something.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ObjectError {
    /// The bucket does not exist.
    NoBucket,
    /// A bucket with this name exists.
    BucketExists,
    /// The bucket still has objects, versions or delete markers.
    BucketNotEmpty,
    /// The store has its maximum number of buckets.
    TooManyBuckets,
    /// The key has no object.
    NoObject,
    /// The key has no such version.
    NoVersion,
    /// The multipart upload does not exist, or has ended.
    NoUpload,
    /// A part of a multipart upload is missing, or was replaced.
    PartChanged,
    /// A condition of the request is false.
    ConditionFailed,
    /// A retention or a legal hold protects the version.
    Locked,
    /// The bucket has no [`BucketLock`], so its versions cannot be locked.
    NoBucketLock,
    /// The change would leave a bucket with a [`BucketLock`] that does not keep versions.
    LockNeedsVersions,
    /// The request asks for a public object, but the bucket's [`ObjectOwnership`] disables ACLs.
    NoAcls,
    /// The policy is not valid, or has a part that is not supported. The text names this part.
    InvalidPolicy(String),
    /// The file system has refused the operation. The text names the path and the reason.
    File(FileFault, String),
    /// The store has failed. With the kind `Uncertain`, the operation may have taken effect.
    Store(Error),
}

impl From<Error> for ObjectError {
    fn from(error: Error) -> ObjectError {
        ObjectError::Store(error)
    }
}

/// Result of an operation on objects.
pub type ObjectResult<T> = Result<T, ObjectError>;

/// Gives access to the objects of the cluster.
#[async_trait]
pub trait Objects: Send + Sync {
    /// Returns a client that acts for `caller`.
    fn client(&self, caller: ObjectCaller) -> Arc<dyn ObjectClient>;

    /// Returns a client that sees the objects as files.
    fn files(&self, caller: FileCaller) -> Arc<dyn FileClient>;

    /// Returns a random key that all nodes share, and that no client knows. Protocols sign their tokens with it.
    async fn signing_key(&self) -> Result<[u8; 32], Error>;
}

/// Reads and changes buckets and objects. Every method that names a bucket may fail with [`ObjectError::NoBucket`].
///
/// Each change, list and lookup of an object checks its [`ObjectAction`] in the same transaction. The caller
/// needs a grant or an Allow in the bucket's policy, and a Deny overrides both. A refusal has the kind
/// `PermissionDenied`, even if the bucket is missing. The methods that describe one bucket check no permissions.
#[async_trait]
pub trait ObjectClient: Send + Sync {
    /// Fails unless the caller may perform an action.
    /// An action on objects with an empty key passes if the caller has any grant in the bucket, or an Allow of this action.
    async fn check(&self, action: ObjectAction, name: &ObjectName) -> ObjectResult<()>;

    /// Works like [`ObjectClient::check`], but reads no policy if the caller has the grants.
    /// Protocols call this before a change, so that unauthorized clients learn nothing and send no body.
    async fn check_early(&self, action: ObjectAction, name: &ObjectName) -> ObjectResult<()>;

    /// Returns whether the caller may perform an action. Reports no refusal to the audit log.
    async fn allows(&self, action: ObjectAction, name: &ObjectName) -> ObjectResult<bool>;

    /// Returns the buckets in which the caller has any grant, ordered by name.
    async fn buckets(&self) -> ObjectResult<Vec<BucketInfo>>;

    /// Returns one bucket.
    async fn bucket(&self, bucket: &str) -> ObjectResult<BucketInfo>;

    /// Creates an empty bucket with these settings.
    async fn create_bucket(&self, bucket: &str, settings: Vec<BucketChange>) -> ObjectResult<()>;

    /// Deletes a bucket that has no objects, and aborts its multipart uploads.
    async fn delete_bucket(&self, bucket: &str) -> ObjectResult<()>;

    /// Changes settings of a bucket, all at once.
    async fn change_bucket(&self, bucket: &str, changes: Vec<BucketChange>) -> ObjectResult<()>;

    /// Returns a document that [`BucketChange::Document`] has stored.
    async fn bucket_document(&self, bucket: &str, kind: BucketDocument) -> ObjectResult<Option<Bytes>>;

    /// Returns the rules that [`BucketChange::Expiry`] has stored.
    async fn expiry_rules(&self, bucket: &str) -> ObjectResult<Vec<ExpiryRule>>;

    /// Returns the rules that [`BucketChange::Events`] has stored, except those whose topic was deleted.
    async fn event_rules(&self, bucket: &str) -> ObjectResult<Vec<EventRule>>;

    /// Returns a version of an object, by default the newest one, for `action`. The version may be a delete marker.
    async fn find(
        &self,
        action: ObjectAction,
        name: &ObjectName,
        version: Option<VersionId>,
    ) -> ObjectResult<FoundObject>;

    /// Works like [`ObjectClient::find`], for the version with this [`ObjectVersion::generation`].
    async fn find_generation(
        &self,
        action: ObjectAction,
        name: &ObjectName,
        generation: u64,
    ) -> ObjectResult<FoundObject>;

    /// Begins to read a range that lies within the content. The content stays readable for some minutes after its
    /// last object was deleted.
    fn read(&self, content: ObjectContent, range: Range<u64>) -> Box<dyn ContentReader>;

    /// Returns the parts of content that a multipart upload has created, in their order. Other content has none.
    async fn parts_of(&self, content: &ObjectContent) -> ObjectResult<Vec<ObjectPart>>;

    /// Fails as this write would fail now. A protocol calls this before it receives many bytes.
    async fn check_write(&self, write: &ObjectWrite) -> ObjectResult<()>;

    /// Begins to write about `expected_bytes` of new content for the object `name`. Fails as busy if too few nodes are
    /// alive and have space.
    async fn write(&self, name: &ObjectName, expected_bytes: u64) -> ObjectResult<Box<dyn ContentWriter>>;

    /// Stores an object that shares `size` bytes of content with another one. Fails with `NoObject` if the content has
    /// been deleted.
    async fn copy(
        &self,
        write: ObjectWrite,
        content: ObjectContent,
        size: u64,
    ) -> ObjectResult<ObjectVersion>;

    /// Works like [`ObjectClient::copy`], for an object that consists of several contents, each with its size.
    /// The `deletions` in its bucket happen in the same step, except those with a false condition.
    async fn compose(
        &self,
        write: ObjectWrite,
        contents: Vec<(ObjectContent, u64)>,
        deletions: Vec<ObjectDeletion>,
    ) -> ObjectResult<ObjectVersion>;

    /// Deletes the newest version of a key, and stores it under another key of its bucket, in one step. Both conditions
    /// must be true. The object keeps its description.
    async fn rename(
        &self,
        from: (ObjectName, WriteConditions),
        to: (String, WriteConditions),
    ) -> ObjectResult<ObjectVersion>;

    /// Deletes objects or versions, and returns the outcome of each. The deletions are not atomic together.
    async fn delete(
        &self,
        bucket: &str,
        deletions: Vec<ObjectDeletion>,
    ) -> ObjectResult<Vec<ObjectResult<DeletedObject>>>;

    /// Changes a version, by default the newest one, and returns it. A delete marker stays unchanged.
    async fn change_version(
        &self,
        name: &ObjectName,
        version: Option<VersionId>,
        change: VersionChange,
    ) -> ObjectResult<ObjectVersion>;

    /// Lists the newest version of each key, unless it is a delete marker.
    async fn list(&self, query: ListQuery) -> ObjectResult<ObjectListing<ListedObject>>;

    /// Lists all versions and delete markers, the newest of each key first. With `after_version`, the list begins
    /// with the older versions of the key [`ListQuery::after`].
    async fn list_versions(
        &self,
        query: ListQuery,
        after_version: Option<VersionId>,
    ) -> ObjectResult<ObjectListing<ListedObject>>;

    /// Lists all versions without the delete markers, the oldest of each key first. With `after_generation`, the list begins
    /// with the newer versions of the key [`ListQuery::after`]. Each page reads all newer versions of its last key.
    async fn list_generations(
        &self,
        query: ListQuery,
        after_generation: Option<u64>,
    ) -> ObjectResult<ObjectListing<ListedObject>>;

    /// Begins a multipart upload. The store aborts it after `lifetime`.
    async fn create_upload(
        &self,
        name: &ObjectName,
        description: ObjectDescription,
        lifetime: Option<Duration>,
    ) -> ObjectResult<UploadId>;

    /// Returns a multipart upload, and up to `limit` of its parts with numbers above `after`.
    async fn find_upload(
        &self,
        action: ObjectAction,
        name: &ObjectName,
        upload: UploadId,
        after: u32,
        limit: usize,
    ) -> ObjectResult<(MultipartUpload, Vec<ObjectPart>)>;

    /// Ends a multipart upload, and stores an object that consists of these parts. Deletes the other parts.
    async fn complete_upload(
        &self,
        write: ObjectWrite,
        upload: UploadId,
        parts: Vec<ObjectPart>,
    ) -> ObjectResult<ObjectVersion>;

    /// Ends a multipart upload, and deletes its parts.
    async fn abort_upload(&self, name: &ObjectName, upload: UploadId) -> ObjectResult<()>;

    /// Lists the multipart uploads, the oldest of each key first. With `after_upload`, the list begins with the later
    /// uploads of the key [`ListQuery::after`].
    async fn list_uploads(
        &self,
        query: ListQuery,
        after_upload: Option<UploadId>,
    ) -> ObjectResult<ObjectListing<MultipartUpload>>;
}

/// Reads a range of an object's content. It keeps about 512 KiB in memory.
#[async_trait]
pub trait ContentReader: Send {
    /// Returns the next bytes, which have passed their checksum. Returns `None` at the end of the range.
    ///
    /// # Errors
    /// `Corrupt` if no node has a good copy. Another error if a node that is down may have one.
    async fn next(&mut self) -> Result<Option<Bytes>, Error>;
}

/// Writes new content. It keeps about 512 KiB in memory. Dropping the writer deletes what it has written.
#[async_trait]
pub trait ContentWriter: Send {
    /// Appends bytes. After an error, the writer must be dropped.
    async fn write(&mut self, bytes: &[u8]) -> Result<(), Error>;

    /// Frees all but 64 KiB of the writer's memory until the next write. After an error, drop the writer.
    async fn pause(&mut self) -> Result<(), Error>;

    /// Stores the content as an object.
    async fn put_object(self: Box<Self>, write: ObjectWrite) -> ObjectResult<ObjectVersion>;

    /// Stores the content as a part of a multipart upload.
    async fn put_part(self: Box<Self>, part: NewPart) -> ObjectResult<ObjectPart>;
}

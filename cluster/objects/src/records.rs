//! Defines the keys and values of the index. Values are [records](catalog::record); numbers in keys are big-endian.
//!
//! ```text
//! key                                         value
//! B                                           number of buckets
//! b  bucket name                              Bucket
//! g  root id | kind                           document of a bucket, or its rules for events
//! l  bucket name                              expiry rules
//! e  directory id | name with a slash         id of a directory
//! e  directory id | name without one          Entry: the newest version of an object
//! D  directory id                             key of the directory's entry, or of its bucket
//! L  directory id                             bound of the lengths of its keys, if these may be long
//! s  id | path                                Entry of a staged file
//! P  directory id                             key from which on the entries of a deleted directory remain
//! o  directory id | name, escaped | !generation an older StoredVersion
//! u  root id | key, escaped | upload id       MultipartUpload
//! p  upload id | number                       ObjectPart of an upload
//! E  time | upload id                         root id and key of an upload that expires at this time
//! c  content id                               Content
//! x  content id | end offset | number         ObjectPart of a content that has parts
//! r  time | id                                ids of contents that lose a use after a delay
//! k  chunk id                                 ChunkRecord
//! f  node | chunk id                          nothing; the node must fetch the chunk
//! d  node | chunk id                          nothing; the node must remove the chunk
//! v  volume                                   ReplicaSet, copied from the catalog
//! V                                           an id that changes with each ReplicaSet
//! m  volume | node                            nothing; the node has all chunks from before the volume's move
//! w  writer id                                node of a writer that may still commit
//! W                                           number of closed writers
//! O  holder | lease id                        OpenFile
//! H  holder                                   time at which the holder has renewed its leases
//! q  period | user | call id                  result of a call that must have no second effect
//! Q                                           first period whose results are kept
//! S                                           the signing key
//! ```
//!
//! The records of the kinds [`METADATA_KINDS`] are stored under a further prefix: see [`crate::index::metadata`].

use std::collections::BTreeMap;

use api::{BucketDocument, BucketInfo, CallId, FileAttributes, KeyInterval, ObjectVersion, UploadId};
use bytes::Bytes;
use chunks::ChunkId;
use core_types::{NodeId, key_encoding::put_escaped};
use serde::{Deserialize, Serialize};

pub(crate) const BUCKET_COUNT: &[u8] = b"B";
pub(crate) const BUCKETS: &[u8] = b"b";
pub(crate) const CHUNKS: &[u8] = b"k";
pub(crate) const RULES: &[u8] = b"l";
pub(crate) const RELEASES: &[u8] = b"r";
pub(crate) const PLACEMENTS: &[u8] = b"v";
pub(crate) const PLACEMENTS_VERSION: &[u8] = b"V";
pub(crate) const FETCHES: &[u8] = b"f";
pub(crate) const MARKS: &[u8] = b"m";
pub(crate) const WRITERS: &[u8] = b"w";
pub(crate) const CLOSED_WRITERS: &[u8] = b"W";
pub(crate) const UPLOAD_EXPIRIES: &[u8] = b"E";
pub(crate) const PURGES: &[u8] = b"P";
pub(crate) const OPEN_FILES: &[u8] = b"O";
pub(crate) const STAGED_FILES: &[u8] = b"s";
pub(crate) const RENEWALS: &[u8] = b"H";
pub(crate) const CALLS: &[u8] = b"q";
pub(crate) const FIRST_CALL_PERIOD: &[u8] = b"Q";
pub(crate) const SIGNING_KEY: &[u8] = b"S";

/// First bytes of the keys that every node stores: buckets and their settings, placements, writers and the signing key.
pub(crate) const METADATA_KINDS: &[u8] = b"BSVWbglmvw";

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Bucket {
    pub(crate) info: BucketInfo,
    /// Id of the root directory. A bucket that is created again has another one.
    pub(crate) root: u128,
    /// Attributes of the root directory, and its time in microseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) directory: Option<(Option<FileAttributes>, u64)>,
    /// See [`api::BucketChange::KeepOlderVersions`].
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) keeps_older_versions: bool,
    /// `true` if a write replaces the newest version, whatever id that version has.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) replaces_newest_version: bool,
    /// `true` if the bucket's policy has a Deny. Otherwise, requests that the grants allow skip the policy.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_denials: bool,
    /// Ids of the roles that the policy names. A later role with the same name gets nothing from an Allow.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) policy_roles: BTreeMap<String, u64>,
    /// `true` if the bucket has rules for events.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) has_events: bool,
}

/// The newest version of an object.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Entry {
    pub(crate) newest: StoredVersion,
    /// Generation of the null version, if it is one of the older versions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) older_null_us: Option<u64>,
    /// `None` unless a file system has written or changed the newest version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) attributes: Option<FileAttributes>,
    /// Key of the [`OpenFile`], while the object has a writer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) lease: Option<Bytes>,
}

/// A lease. It is valid only while its entry names it, so a write over the file need not remove it.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct OpenFile {
    /// Key of the file's [`Entry`].
    pub(crate) entry: Bytes,
    pub(crate) generation: u64,
    /// Time at which the file was opened, in microseconds since 1970.
    pub(crate) opened_us: u64,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct StoredVersion {
    pub(crate) version: ObjectVersion,
    /// `None` for a delete marker.
    pub(crate) content: Option<u128>,
}

/// Bytes that never change, although more may be appended. Each version or part uses the first bytes, up to its size.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct Content {
    /// Number of uses. It is 0 while the parts of the content are being released.
    pub(crate) uses: u64,
    pub(crate) layout: Layout,
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Layout {
    Inline(Bytes),
    /// Each chunk with the size of its data, in bytes.
    Chunks(Vec<(ChunkId, u64)>),
    /// The content consists of the parts of a multipart upload.
    Parts,
    /// The content consists of parts that appends, truncations and concatenations have created.
    Extents {
        /// Total size of the parts, in bytes.
        size: u64,
        /// Total size of the small parts at the end, in bytes. A later append replaces them by one chunk.
        small_bytes: u64,
    },
}

#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) struct ChunkRecord {
    /// Size of the data, in bytes.
    pub(crate) size: u64,
    /// Name of the object for which the chunk was written. `holdfast status` shows it if the chunk is lost.
    pub(crate) origin: String,
}

/// Work that a node must do for a chunk.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Task {
    Fetch,
    Remove,
}

/// Returns the first key after all keys with this prefix.
pub(crate) fn end_of(prefix: &[u8]) -> Vec<u8> {
    KeyInterval::prefix(prefix).end.expect("no key begins with the highest byte")
}

fn key(kind: u8, id: u128, rest: &[u8]) -> Vec<u8> {
    [&[kind][..], &id.to_be_bytes(), rest].concat()
}

/// Length of the part of a key that precedes a name.
pub(crate) const NAME_AT: usize = 17;

pub(crate) fn bucket(name: &str) -> Vec<u8> {
    [BUCKETS, name.as_bytes()].concat()
}

/// Returns the prefix of the documents of a bucket, and of its rules for events.
pub(crate) fn documents(root: u128) -> Vec<u8> {
    key(b'g', root, &[])
}

pub(crate) fn document(root: u128, kind: BucketDocument) -> Vec<u8> {
    let name = match kind {
        BucketDocument::Cors => "s3.cors",
        BucketDocument::Google => "gcs",
        BucketDocument::Lifecycle => "s3.lifecycle",
        BucketDocument::Policy => "s3.policy",
        BucketDocument::Region => "s3.region",
        BucketDocument::Tags => "s3.tags",
    };
    key(b'g', root, name.as_bytes())
}

pub(crate) fn event_rules(root: u128) -> Vec<u8> {
    key(b'g', root, b"events")
}

pub(crate) fn rules(bucket: &str) -> Vec<u8> {
    [RULES, bucket.as_bytes()].concat()
}

pub(crate) fn entry(directory: u128, name: &[u8]) -> Vec<u8> {
    key(b'e', directory, name)
}

/// Returns the id that follows the first byte of a key. For an entry, this is its directory.
pub(crate) fn id_in(key: &[u8]) -> u128 {
    key[1..].first_chunk().map_or(0, |id| u128::from_be_bytes(*id))
}

pub(crate) fn directory_link(directory: u128) -> Vec<u8> {
    key(b'D', directory, &[])
}

pub(crate) fn key_bound(directory: u128) -> Vec<u8> {
    [b"L", &directory.to_be_bytes()[..]].concat()
}

pub(crate) fn staged_file(id: u128, path: &str) -> Vec<u8> {
    [STAGED_FILES, &id.to_be_bytes(), path.as_bytes()].concat()
}

pub(crate) fn purge(directory: u128) -> Vec<u8> {
    key(PURGES[0], directory, &[])
}

/// Returns the prefix of the older versions of the object with this entry.
pub(crate) fn older_versions(entry: &[u8]) -> Vec<u8> {
    let mut key = [b"o", &entry[1..NAME_AT]].concat();
    put_escaped(&mut key, &entry[NAME_AT..]);
    key
}

pub(crate) fn older_version(entry: &[u8], generation: u64) -> Vec<u8> {
    [older_versions(entry), (!generation).to_be_bytes().to_vec()].concat()
}

/// Returns the prefix of the uploads of one key.
pub(crate) fn uploads(root: u128, object_key: &[u8]) -> Vec<u8> {
    let mut key = all_uploads(root);
    put_escaped(&mut key, object_key);
    key
}

pub(crate) fn all_uploads(root: u128) -> Vec<u8> {
    key(b'u', root, &[])
}

pub(crate) fn upload(root: u128, object_key: &str, id: UploadId) -> Vec<u8> {
    [uploads(root, object_key.as_bytes()), id.0.to_be_bytes().to_vec()].concat()
}

pub(crate) fn upload_expiry(time_us: u64, upload: UploadId) -> Vec<u8> {
    [UPLOAD_EXPIRIES, &time_us.to_be_bytes(), &upload.0.to_be_bytes()].concat()
}

pub(crate) fn upload_parts(upload: UploadId) -> Vec<u8> {
    key(b'p', upload.0, &[])
}

pub(crate) fn upload_part(upload: UploadId, number: u32) -> Vec<u8> {
    key(b'p', upload.0, &number.to_be_bytes())
}

pub(crate) fn content(id: u128) -> Vec<u8> {
    key(b'c', id, &[])
}

pub(crate) fn content_parts(content: u128) -> Vec<u8> {
    key(b'x', content, &[])
}

/// Returns the key of a part. It includes the number, because an empty part has the end offset of the previous part.
pub(crate) fn content_part(content: u128, end: u64, number: u32) -> Vec<u8> {
    key(b'x', content, &[&end.to_be_bytes()[..], &number.to_be_bytes()].concat())
}

pub(crate) fn release(time_us: u64, id: u128) -> Vec<u8> {
    [RELEASES, &time_us.to_be_bytes(), &id.to_be_bytes()].concat()
}

pub(crate) fn chunk(chunk: ChunkId) -> Vec<u8> {
    [CHUNKS, &chunk.to_bytes()[..]].concat()
}

pub(crate) fn chunks_of(volume: u32) -> Vec<u8> {
    [CHUNKS, &volume.to_be_bytes()[..]].concat()
}

pub(crate) fn tasks(task: Task, node: NodeId) -> Vec<u8> {
    [if task == Task::Fetch { FETCHES } else { b"d" }, &node.0.to_be_bytes()[..]].concat()
}

pub(crate) fn node_of_task(key: &[u8]) -> NodeId {
    NodeId(key[1..].first_chunk().map_or(0, |id| u64::from_be_bytes(*id)))
}

pub(crate) fn task(task: Task, node: NodeId, chunk: ChunkId) -> Vec<u8> {
    [tasks(task, node), chunk.to_bytes()].concat()
}

pub(crate) fn placement(volume: u32) -> Vec<u8> {
    [PLACEMENTS, &volume.to_be_bytes()].concat()
}

pub(crate) fn marks(volume: u32) -> Vec<u8> {
    [MARKS, &volume.to_be_bytes()].concat()
}

pub(crate) fn mark(volume: u32, node: NodeId) -> Vec<u8> {
    [marks(volume), node.0.to_be_bytes().to_vec()].concat()
}

pub(crate) fn writer(id: u64) -> Vec<u8> {
    [WRITERS, &id.to_be_bytes()].concat()
}

/// Returns the prefix of the open files of one holder.
pub(crate) fn open_files(user: &str, holder: &str) -> Vec<u8> {
    let mut key = OPEN_FILES.to_vec();
    [user, holder].iter().for_each(|name| put_escaped(&mut key, name.as_bytes()));
    key
}

pub(crate) fn open_file(user: &str, holder: &str, lease: u64) -> Vec<u8> {
    [open_files(user, holder), lease.to_be_bytes().to_vec()].concat()
}

/// Returns the id of the lease whose [`OpenFile`] has this key.
pub(crate) fn lease_in(open_file: &[u8]) -> u64 {
    open_file.last_chunk().map_or(0, |id| u64::from_be_bytes(*id))
}

/// Returns the key with the last renewal of the lease whose [`OpenFile`] has this key.
pub(crate) fn renewal(open_file: &[u8]) -> Vec<u8> {
    [RENEWALS, &open_file[1..open_file.len() - size_of::<u64>()]].concat()
}

pub(crate) fn calls(period: u64) -> Vec<u8> {
    [CALLS, &period.to_be_bytes()].concat()
}

pub(crate) fn call(period: u64, user: &str, call: CallId) -> Vec<u8> {
    [&calls(period)[..], &call.client, &call.number.to_be_bytes(), user.as_bytes()].concat()
}

//! Describes multipart uploads, which create one object from parts that arrive in any order.

use serde::{Deserialize, Serialize};

use super::object::{ObjectChecksum, ObjectDescription};

/// Identifies a multipart upload. Later uploads have higher ids, as far as the clocks of the nodes agree.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct UploadId(pub u128);

/// A multipart upload in progress.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MultipartUpload {
    /// Id of the upload.
    pub id: UploadId,
    /// Key of the object.
    pub key: String,
    /// Time of the beginning, in microseconds since 1970.
    pub created_us: u64,
    /// Time at which the store aborts the upload, in microseconds since 1970.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expires_us: Option<u64>,
    /// Metadata of the future object, as the client has given it at the start of the upload.
    pub description: ObjectDescription,
}

/// A part of a multipart upload, or of the object that it has created.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct ObjectPart {
    /// Number that the client has chosen.
    pub number: u32,
    /// Id of the part's bytes in the store.
    pub content: u128,
    /// Size in bytes.
    pub size: u64,
    /// Time of the write, in microseconds since 1970.
    pub modified_us: u64,
    /// Entity tag of the part's bytes, without quotes.
    pub etag: String,
    /// Checksum of the bytes.
    pub checksum: Option<ObjectChecksum>,
}

/// A request to store a part.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewPart {
    /// The multipart upload.
    pub upload: UploadId,
    /// See [`ObjectPart::number`].
    pub number: u32,
    /// See [`ObjectPart::etag`].
    pub etag: String,
    /// See [`ObjectPart::checksum`].
    pub checksum: Option<ObjectChecksum>,
    /// `true` if the part replaces one with the same number. Otherwise, this is the error `PartChanged`.
    pub replaces: bool,
}

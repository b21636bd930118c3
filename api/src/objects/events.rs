//! Describes the rules that publish the changes of a bucket as records of topics.

use serde::{Deserialize, Serialize};

/// A kind of change of an object.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum EventKind {
    /// A request has written the object, or a writer has closed, shortened or extended the file.
    Put,
    /// An upload from an HTML form has written the object.
    Post,
    /// The object was copied, composed or moved to its key.
    Copy,
    /// A multipart or resumable upload has completed.
    CompleteMultipartUpload,
    /// The object or one of its versions was removed, or was moved away.
    Delete,
    /// A deletion has added a delete marker.
    DeleteMarkerCreated,
    /// An expiry rule has removed the object or one of its versions.
    Expire,
    /// An expiry rule has added a delete marker.
    ExpiryMarkerCreated,
}

impl EventKind {
    /// All kinds.
    pub const ALL: [EventKind; 8] = {
        use EventKind::*;
        [Put, Post, Copy, CompleteMultipartUpload, Delete, DeleteMarkerCreated, Expire, ExpiryMarkerCreated]
    };

    /// Returns Amazon's name of the event.
    pub fn name(self) -> &'static str {
        match self {
            EventKind::Put => "ObjectCreated:Put",
            EventKind::Post => "ObjectCreated:Post",
            EventKind::Copy => "ObjectCreated:Copy",
            EventKind::CompleteMultipartUpload => "ObjectCreated:CompleteMultipartUpload",
            EventKind::Delete => "ObjectRemoved:Delete",
            EventKind::DeleteMarkerCreated => "ObjectRemoved:DeleteMarkerCreated",
            EventKind::Expire => "LifecycleExpiration:Delete",
            EventKind::ExpiryMarkerCreated => "LifecycleExpiration:DeleteMarkerCreated",
        }
    }

    /// Returns whether a pattern such as `s3:ObjectCreated:Put` or `s3:ObjectCreated:*` selects this kind.
    pub fn matches(self, pattern: &str) -> bool {
        let family = self.name().split_once(':').map(|(family, _)| family);
        pattern
            .strip_prefix("s3:")
            .is_some_and(|name| name == self.name() || name.strip_suffix(":*") == family)
    }
}

/// A rule that sends some events of a bucket to a topic.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct EventRule {
    /// Name of the rule. Each event of the rule contains this name.
    pub id: String,
    /// Patterns for [`EventKind::matches`].
    pub events: Vec<String>,
    /// The rule applies to keys with this prefix.
    pub prefix: String,
    /// The rule applies to keys with this suffix.
    pub suffix: String,
    /// The ARN of the topic, as the client wrote it.
    pub arn: String,
    /// The region that the events name.
    pub region: String,
    /// Name of the topic.
    pub topic: String,
    /// Id and partition count of the topic when the rule was stored; the store sets both. The count keeps
    /// each key in one partition. The id keeps events out of a later topic with the same name.
    pub partitions: (u128, usize),
}

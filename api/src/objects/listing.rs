//! Describes the queries and the pages of lists. Keys are ordered by their bytes.

use super::object::{ObjectName, ObjectVersion};

/// Selects a page of a bucket's keys.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ListQuery {
    /// Name of the bucket.
    pub bucket: String,
    /// Only keys with this prefix are listed.
    pub prefix: String,
    /// Keys that contain this text after the prefix are combined into a [`ListedItem::Prefix`]. May be empty.
    pub delimiter: String,
    /// Only keys and prefixes above this text are listed.
    pub after: String,
    /// Only objects with this key or a higher one are listed, and only their prefixes. Uploads ignore it.
    pub from: String,
    /// Maximum number of items. A page also ends when its keys have 1 MiB.
    pub limit: usize,
}

impl ListQuery {
    /// Returns the bucket and the prefix on which the list needs its [`ObjectAction`](super::ObjectAction).
    pub fn name(&self) -> ObjectName {
        ObjectName { bucket: self.bucket.clone(), key: self.prefix.clone() }
    }
}

/// A page of a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ObjectListing<T> {
    /// The items, in the order of their keys.
    pub items: Vec<ListedItem<T>>,
    /// `true` if further items follow.
    pub is_truncated: bool,
}

/// An item of a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum ListedItem<T> {
    /// A key, with one of its versions or uploads.
    Key(String, T),
    /// The common prefix of some keys. It ends with the delimiter.
    Prefix(String),
}

impl<T> ListedItem<T> {
    /// Returns the key or the prefix.
    pub fn name(&self) -> &str {
        match self {
            ListedItem::Key(name, _) | ListedItem::Prefix(name) => name,
        }
    }
}

/// A version in a list.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ListedObject {
    /// The version.
    pub version: ObjectVersion,
    /// `true` if the key has no newer version.
    pub is_newest: bool,
    /// Time at which the next version was written, in microseconds since 1970. Only lists of generations have it.
    pub replaced_us: Option<u64>,
}

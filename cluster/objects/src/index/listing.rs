//! Lists objects, versions and multipart uploads, one page at a time.

use api::{
    ListQuery, ListedItem, ListedObject, MultipartUpload, ObjectListing, UploadId, VersionId, Versioning,
};
use core_types::key_encoding::after_components;

use super::{
    buckets,
    transaction::{IndexResult, IndexTransaction, decode},
    tree::{Visit, Walker},
    versions,
};
use crate::records::{self, Entry, StoredVersion};

/// Total length of the keys at which a page ends, in bytes. A full page of keys of S3 has less.
const PAGE_KEY_BYTES: usize = 1 << 20;

/// Collects the items of a page.
struct Page<'a, T> {
    query: &'a ListQuery,
    listing: ObjectListing<T>,
    key_bytes: usize,
}

impl<'a, T> Page<'a, T> {
    fn new(query: &'a ListQuery) -> Page<'a, T> {
        Page { query, listing: ObjectListing { items: Vec::new(), is_truncated: false }, key_bytes: 0 }
    }

    /// Adds an item, or records that it does not fit.
    fn push(&mut self, item: ListedItem<T>) {
        self.listing.is_truncated =
            self.listing.items.len() >= self.query.limit || self.key_bytes >= PAGE_KEY_BYTES;
        if !self.listing.is_truncated {
            self.key_bytes += item.name().len();
            self.listing.items.push(item);
        }
    }

    /// Adds the common prefix to which `path` belongs, unless an earlier page had it. Returns the prefix, if there is one.
    fn push_prefix_of<'p>(&mut self, path: &'p str) -> Option<&'p str> {
        let ListQuery { prefix, delimiter, after, .. } = self.query;
        let at = path[prefix.len()..].find(delimiter).filter(|_| !delimiter.is_empty())?;
        let common = &path[..prefix.len() + at + delimiter.len()];
        if common > after.as_str() {
            self.push(ListedItem::Prefix(common.to_owned()));
        }
        Some(common)
    }
}

/// Selects the versions that a list shows.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Shown {
    /// The newest version of each key, unless it is a delete marker.
    Objects,
    /// All versions. The list may begin within the versions of the key [`ListQuery::after`].
    Versions { after: Option<VersionId> },
    /// The same without delete markers, and the oldest version of each key first.
    Generations { after: Option<u64> },
}

pub(crate) fn objects(
    transaction: &mut IndexTransaction,
    query: &ListQuery,
    shown: Shown,
) -> IndexResult<ObjectListing<ListedObject>> {
    let (bucket, mut page) = (buckets::find(transaction, &query.bucket)?, Page::new(query));
    let mut from = query.after.clone();
    from.extend(
        (!matches!(shown, Shown::Versions { after: Some(_) } | Shown::Generations { after: Some(_) }))
            .then_some('\0'),
    );
    // A directory always has an entry, but with versions all its entries may be delete markers.
    let shows_directories = shown != Shown::Objects || bucket.info.versioning == Versioning::Off;
    let mut walker =
        Walker::seek(transaction, bucket.root, from.as_str().max(&query.prefix).max(&query.from).as_bytes())?;
    while !page.listing.is_truncated
        && let Some(Visit { path, object }) =
            walker.next()?.filter(|visit| visit.path.starts_with(&query.prefix))
    {
        let object =
            object.map(|(key, value)| decode::<Entry>(&value).map(|entry| (key, entry))).transpose()?;
        let is_shown = |entry: &Entry| shown != Shown::Objects || !entry.newest.version.is_delete_marker;
        if !object.as_ref().map_or(shows_directories, |(_, entry)| is_shown(entry)) {
            continue;
        }
        match (page.push_prefix_of(&path), object, shown) {
            (Some(common), ..) => walker.skip(common)?,
            (None, None, _) => {}
            (None, Some((_, entry)), Shown::Objects) => {
                page.push(ListedItem::Key(
                    path,
                    ListedObject { version: entry.newest.version, is_newest: true, replaced_us: None },
                ));
            }
            (None, Some((key, entry)), Shown::Generations { after }) => {
                let after = after.filter(|_| path == query.after);
                push_generations(transaction, &mut page, &path, (&key, entry), after)?;
            }
            (None, Some((key, entry)), Shown::Versions { after }) => {
                let after = after.filter(|_| path == query.after);
                push_versions(transaction, &mut page, &path, (&key, entry), after)?;
            }
        }
    }
    Ok(page.listing)
}

/// Adds the versions of one key that are older than the version `after`. If that was a null version which no longer
/// exists, adds all of them.
fn push_versions(
    transaction: &IndexTransaction,
    page: &mut Page<'_, ListedObject>,
    path: &str,
    (key, entry): (&[u8], Entry),
    after: Option<VersionId>,
) -> IndexResult<()> {
    let before_us = after.and_then(|id| versions::time_of(&entry, id)).unwrap_or(u64::MAX);
    let item = |version, is_newest| {
        ListedItem::Key(path.to_owned(), ListedObject { version, is_newest, replaced_us: None })
    };
    if entry.newest.version.generation < before_us {
        page.push(item(entry.newest.version, true));
    }
    let from = records::older_version(key, before_us.saturating_sub(1));
    let limit = page.query.limit + 1 - page.listing.items.len();
    for (_, older) in transaction.records::<StoredVersion>(&records::older_versions(key), &from, limit)? {
        page.push(item(older.version, false));
    }
    Ok(())
}

/// Adds the versions of one key that are newer than the generation `after`. They are stored with the newest one first.
fn push_generations(
    transaction: &IndexTransaction,
    page: &mut Page<'_, ListedObject>,
    path: &str,
    (key, entry): (&[u8], Entry),
    after: Option<u64>,
) -> IndexResult<()> {
    let older =
        transaction.scan(&records::older_versions(key), &[])?.map(|found| decode::<StoredVersion>(&found?.1));
    let (mut oldest, mut replaced_us) = (std::collections::VecDeque::new(), None);
    for stored in [Ok(entry.newest)].into_iter().chain(older) {
        let version = stored?.version;
        if Some(version.generation) <= after {
            break;
        }
        let replaced_us = replaced_us.replace(version.generation);
        if !version.is_delete_marker {
            oldest.truncate(page.query.limit - page.listing.items.len());
            oldest.push_front(ListedObject { version, is_newest: replaced_us.is_none(), replaced_us });
        }
    }
    oldest.into_iter().for_each(|listed| page.push(ListedItem::Key(path.to_owned(), listed)));
    Ok(())
}

pub(crate) fn uploads(
    transaction: &mut IndexTransaction,
    query: &ListQuery,
    after: Option<UploadId>,
) -> IndexResult<ObjectListing<MultipartUpload>> {
    let (root, mut page) = (buckets::find(transaction, &query.bucket)?.root, Page::new(query));
    let mut from = records::upload(root, &query.after, after.unwrap_or(UploadId(u128::MAX)));
    from.push(0);
    from = from.max(records::uploads(root, query.prefix.as_bytes()));
    let mut found = transaction.scan(&records::all_uploads(root), &from)?;
    while !page.listing.is_truncated
        && let Some((_, value)) = found.next().transpose()?
    {
        let upload: MultipartUpload = decode(&value)?;
        if !upload.key.starts_with(&query.prefix) {
            break;
        }
        match page.push_prefix_of(&upload.key) {
            Some(common) => {
                let from = records::uploads(root, &after_components(common.as_bytes()));
                found = transaction.scan(&records::all_uploads(root), &from)?;
            }
            None => page.push(ListedItem::Key(upload.key.clone(), upload)),
        }
    }
    Ok(page.listing)
}

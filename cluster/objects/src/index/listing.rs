//! Lists objects, versions and multipart uploads, one page at a time.

use std::iter::{self, Peekable};

use api::{
    ListQuery, ListedItem, ListedObject, MultipartUpload, ObjectAction, ObjectListing, ObjectName,
    ObjectVersion, UploadId, VersionId, Versioning,
};
use core_types::key_encoding::after_components;

use super::{
    access::{self, Extent, Need, Verdict},
    buckets, modes,
    transaction::{IndexResult, IndexTransaction, Scan, decode},
    tree::{Visit, Walker},
    versions,
};
use crate::records::{self, Bucket, Entry, NAME_AT, StoredVersion};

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

/// Reads the older versions of ascending keys. One scan serves a whole directory, because each scan may ask another node.
struct OlderVersions<'a> {
    transaction: &'a IndexTransaction,
    /// The prefix of all keys of `scan`.
    directory: Vec<u8>,
    scan: Peekable<Scan<'a>>,
}

impl<'a> OlderVersions<'a> {
    fn new(transaction: &'a IndexTransaction) -> OlderVersions<'a> {
        let scan: Scan<'a> = Box::new(iter::empty());
        OlderVersions { transaction, directory: Vec::new(), scan: scan.peekable() }
    }

    /// Returns the older versions of the entry with this key up to the generation `highest`, the newest one first.
    fn of(
        &mut self,
        key: &[u8],
        highest: u64,
    ) -> IndexResult<impl Iterator<Item = IndexResult<ObjectVersion>> + use<'_, 'a>> {
        let prefix = records::older_versions(key);
        let from = records::older_version(key, highest);
        let is_behind = matches!(self.scan.peek(), Some(Ok((next, _))) if *next < from);
        if is_behind || self.directory != prefix[..NAME_AT] {
            self.directory = prefix[..NAME_AT].to_vec();
            self.scan = self.transaction.scan(&self.directory, &from)?.peekable();
        }
        let found = iter::from_fn(move || {
            self.scan.next_if(|next| !matches!(next, Ok((key, _)) if !key.starts_with(&prefix)))
        });
        Ok(found.map(|found| Ok(decode::<StoredVersion>(&found?.1)?.version)))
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
    let action =
        if shown == Shown::Objects { ObjectAction::ListBucket } else { ObjectAction::ListBucketVersions };
    let bucket = buckets::find_for(transaction, action, &query.name())?;
    let mut page = Page::new(query);
    let mut from = query.after.clone();
    from.extend(
        (!matches!(shown, Shown::Versions { after: Some(_) } | Shown::Generations { after: Some(_) }))
            .then_some('\0'),
    );
    // A directory always has an entry, but with versions all its entries may be delete markers.
    let shows_directories = shown != Shown::Objects || bucket.info.versioning == Versioning::Off;
    let start = from.as_str().max(&query.prefix).max(&query.from);
    let mut walker = Walker::seek(transaction, bucket.root, start.as_bytes())?;
    // The marker of a directory closes its keys. A list that begins among them does not pass that marker.
    if let Some(closed) = modes::closed_part(transaction, &bucket, start, Some(&query.prefix))? {
        walker.skip(closed)?;
    }
    let (mut older, mut has_closed_files) = (OlderVersions::new(transaction), false);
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
        let marker = object.as_ref().filter(|(key, _)| key.len() == NAME_AT);
        if marker
            .is_some_and(|(_, entry)| !modes::permits(transaction, entry.attributes.as_ref(), modes::LIST))
        {
            walker.skip(&path)?;
        }
        let is_closed = |(_, entry): &(_, Entry)| {
            !modes::permits(transaction, entry.attributes.as_ref(), api::FileAttributes::READ)
        };
        has_closed_files |= object.as_ref().is_some_and(is_closed);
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
                push_generations(&mut older, &mut page, &path, (&key, entry), after)?;
            }
            (None, Some((key, entry)), Shown::Versions { after }) => {
                let after = after.filter(|_| path == query.after);
                push_versions(&mut older, &mut page, &path, (&key, entry), after)?;
            }
        }
    }
    hide_unreadable_metadata(transaction, &bucket, query, &mut page.listing, has_closed_files)?;
    Ok(page.listing)
}

/// Removes the metadata of the objects that the caller may list, but not read. A list of GCS would show it.
fn hide_unreadable_metadata(
    transaction: &IndexTransaction,
    bucket: &Bucket,
    query: &ListQuery,
    listing: &mut ObjectListing<ListedObject>,
    has_closed_files: bool,
) -> IndexResult<()> {
    let may_read = |name: &ObjectName, extent| {
        let need = Need { action: ObjectAction::GetObject, name, extent };
        access::decide(transaction, Some(bucket), need).map(Verdict::is_allowed)
    };
    if !has_closed_files && may_read(&query.name(), Extent::Subtree)? {
        return Ok(());
    }
    for item in &mut listing.items {
        if let ListedItem::Key(key, listed) = item
            && !may_read(&ObjectName { bucket: query.bucket.clone(), key: key.clone() }, Extent::Key)?
        {
            listed.version.description.attributes.clear();
        }
    }
    Ok(())
}

/// Adds the versions of one key that are older than the version `after`. If that was a null version which no longer
/// exists, adds all of them.
fn push_versions(
    older: &mut OlderVersions<'_>,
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
    let limit = page.query.limit + 1 - page.listing.items.len();
    for version in older.of(key, before_us.saturating_sub(1))?.take(limit) {
        page.push(item(version?, false));
    }
    Ok(())
}

/// Adds the versions of one key that are newer than the generation `after`. They are stored with the newest one first.
fn push_generations(
    older: &mut OlderVersions<'_>,
    page: &mut Page<'_, ListedObject>,
    path: &str,
    (key, entry): (&[u8], Entry),
    after: Option<u64>,
) -> IndexResult<()> {
    let (mut oldest, mut replaced_us) = (std::collections::VecDeque::new(), None);
    for version in [Ok(entry.newest.version)].into_iter().chain(older.of(key, u64::MAX)?) {
        let version = version?;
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
    let root = buckets::find_for(transaction, ObjectAction::ListBucketMultipartUploads, &query.name())?.root;
    let mut page = Page::new(query);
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

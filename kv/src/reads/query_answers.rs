//! Answers the queries of other nodes from a local replica.

use std::sync::Arc;

use api::{ReadTier, ScanDirection};
use bytes::Bytes;
use core_types::DecodeError;

use crate::{
    error::KvError,
    formats::{
        entry::Entry,
        queries::{MAX_PAGE_BYTES, Page, Query, bound_after},
        records::KeyChange,
    },
    reads::snapshot::Snapshot,
    replica::Replica,
    uncommitted::write_map::FRAMING_BYTES,
};

/// A page from the disk ends after this many times its size in records, even if the snapshot sees none of them.
const EXAMINED_FACTOR: usize = 2;

/// Returns the encoded answer of `replica` to a query. It is empty if the snapshot is too old.
pub(crate) fn answer(snapshot: Snapshot<'_>, replica: &Arc<Replica>, query: &[u8]) -> Result<Bytes, KvError> {
    match read_page(snapshot, replica, Query::decode(query)?) {
        Err(KvError::SnapshotTooOld) => Ok(Bytes::new()),
        page => Ok(page?.encode()),
    }
}

fn read_page(snapshot: Snapshot<'_>, replica: &Arc<Replica>, query: Query<'_>) -> Result<Page, KvError> {
    match query {
        Query::Get(key) => snapshot.get_in(replica, key).map(Page::of_value),
        Query::Scan { direction, from, to, bytes } => {
            scan_page(snapshot, replica, direction, (from, to), bytes as usize)
        }
        Query::Decision(attempt) => {
            let timestamp = snapshot.decision_in(replica, attempt)?;
            Ok(Page::of_value(timestamp.map(|timestamp| Bytes::copy_from_slice(&timestamp.to_le_bytes()))))
        }
        Query::Changes(after) => changes_page(snapshot, replica, after),
        Query::Conflict(entry) => {
            let Entry::Commit(part) = Entry::decode(entry)? else { return Err(DecodeError("query").into()) };
            let has_conflict = snapshot.has_conflict_in(
                replica,
                part.checked_at,
                |from, _| part.reaches(from),
                |change| part.conflicts_with(change),
            )?;
            Ok(Page::of_value(has_conflict.then(Bytes::new)))
        }
    }
}

fn changes_page(snapshot: Snapshot<'_>, replica: &Replica, after: u64) -> Result<Page, KvError> {
    let mut page = Page::default();
    let mut bytes = 0;
    let overflows = |change: KeyChange<'_>| {
        let value = Bytes::from_static(if change.is_deletion { &[] } else { &[1] });
        page.keys.push((Bytes::copy_from_slice(change.key), value));
        bytes += FRAMING_BYTES + change.key.len();
        bytes > MAX_PAGE_BYTES as usize
    };
    let is_full = snapshot.find_change(replica, after, |_, _| true, |_| true, overflows)?;
    Ok(if is_full { Page { keys: Vec::new(), resume: Some(Bytes::new()) } } else { page })
}

fn scan_page(
    snapshot: Snapshot<'_>,
    replica: &Arc<Replica>,
    direction: ScanDirection,
    (from, to): (&[u8], &[u8]),
    bytes: usize,
) -> Result<Page, KvError> {
    let mut page = Page::default();
    // A scan from memory limits the keys that it skips by itself.
    if snapshot.tier == ReadTier::Disk {
        let mut examined = 0;
        for found in replica.current_versions(snapshot.timestamp, direction, (from, to), ReadTier::Disk)? {
            let (key, version) = found?;
            examined += key.len() + version.len();
            if examined >= EXAMINED_FACTOR * bytes {
                page.resume = Some(bound_after(direction, &key[1..]));
                break;
            }
        }
    }
    let (from, to) = match (&page.resume, direction) {
        (None, _) => (from, to),
        (Some(bound), ScanDirection::Forward) => (from, &bound[..]),
        (Some(bound), ScanDirection::Backward) => (&bound[..], to),
    };
    let mut size = 0;
    for found in snapshot.scan_in(replica, direction, from, to)? {
        let (key, value) = found?;
        size += key.len() + value.len();
        page.keys.push((key.clone(), value));
        if size >= bytes {
            page.resume = Some(bound_after(direction, &key));
            break;
        }
    }
    Ok(page)
}

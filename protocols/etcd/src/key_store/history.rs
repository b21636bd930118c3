//! Reads the history of all changes: for watches that begin in the past, and to find what a compaction removes.

use std::sync::Arc;

use bytes::Bytes;

use super::{
    records::{self, Change, EarlierVersion, decode},
    view::{QueryError, View, cost},
};
use crate::{
    entry::RemoveObsolete,
    errors::COMPACTED,
    messages::{Event, KeyValue, event::EventType},
};

/// All events of one revision, in order. `prev_kv` is filled in if the key existed before, unless a compaction has
/// removed that version.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct RevisionEvents {
    pub(crate) revision: i64,
    pub(crate) events: Vec<Event>,
}

/// A part of the history.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct EventPage {
    pub(crate) events: Vec<Arc<RevisionEvents>>,
    /// First revision after the page.
    pub(crate) next: i64,
    /// Revision of the store when the page was read.
    pub(crate) current: i64,
}

/// Returns the events from the revision `from` on. The page ends with the revision that reaches `max_bytes`.
pub(super) fn events(view: &View<'_>, from: i64, max_bytes: usize) -> Result<EventPage, QueryError> {
    let (changes, now) = view.scan(records::changes(from, i64::MAX))?;
    if from < now.compacted {
        return Err(COMPACTED.into());
    }
    let mut events: Vec<RevisionEvents> = Vec::new();
    let (mut next, mut bytes) = (from.max(now.current + 1), 0);
    for record in changes {
        let (key, value) = record?;
        let revision = records::revision_of(&key)?;
        if events.last().is_none_or(|last| last.revision != revision) {
            if bytes >= max_bytes {
                next = revision;
                break;
            }
            events.push(RevisionEvents { revision, events: Vec::new() });
        }
        let event = event(view, revision, decode(value)?, now.compacted)?;
        bytes += event.kv.iter().chain(&event.prev_kv).map(cost).sum::<usize>();
        if let Some(last) = events.last_mut() {
            last.events.push(event);
        }
    }
    Ok(EventPage { events: events.into_iter().map(Arc::new).collect(), next, current: now.current })
}

/// Returns the event of a change. `compacted` is the revision of the last compaction. From then on, nobody can read the
/// versions that were replaced at this revision, although their records may still exist.
fn event(view: &View<'_>, revision: i64, change: Change, compacted: i64) -> Result<Event, QueryError> {
    let prev_kv = match change.previous {
        0 => None,
        _ if revision <= compacted => None,
        previous => Some(earlier(view, &change.key, previous)?),
    };
    if change.is_delete {
        let kv = KeyValue { key: change.key, mod_revision: revision, ..KeyValue::default() };
        return Ok(Event { r#type: EventType::Delete.into(), kv: Some(kv), prev_kv });
    }
    let (current, _) = view.get(&records::of_key(records::CURRENT, &change.key))?;
    let current = current.map(decode::<KeyValue>).transpose()?;
    let kv = match current.filter(|version| version.mod_revision == revision) {
        Some(version) => version,
        None => earlier(view, &change.key, revision)?,
    };
    Ok(Event { r#type: EventType::Put.into(), kv: Some(kv), prev_kv })
}

/// Returns a version that was replaced. If it does not exist, a compaction has removed it since the history was read.
pub(super) fn earlier(view: &View<'_>, key: &[u8], revision: i64) -> Result<KeyValue, QueryError> {
    let (record, _) = view.get(&records::earlier(key, revision))?;
    let earlier = record.map(decode::<EarlierVersion>).transpose()?;
    earlier.and_then(|earlier| earlier.version).ok_or_else(|| COMPACTED.into())
}

/// Returns the next records that the last compaction has made useless, with keys of about `max_bytes`. All history
/// before the revision `removed` is removed already.
///
/// A version is useless if it was replaced before the revision of the compaction. The changes with this revision
/// remain, because a watch may begin there.
pub(super) fn obsolete(
    view: &View<'_>,
    removed: i64,
    max_bytes: usize,
) -> Result<RemoveObsolete, QueryError> {
    let compacted = view.revisions()?.compacted;
    let mut found = RemoveObsolete { keys: Vec::new(), before: compacted };
    let mut bytes = 0;
    for record in view.scan(records::changes(removed, compacted))?.0 {
        let (key, value) = record?;
        if bytes >= max_bytes {
            found.before = records::revision_of(&key)?;
            break;
        }
        let change: Change = decode(value)?;
        bytes += key.len();
        found.keys.push(key);
        if change.previous > 0 {
            let earlier = Bytes::from(records::earlier(&change.key, change.previous));
            bytes += earlier.len();
            found.keys.push(earlier);
        }
    }
    Ok(found)
}

/// Returns the next versions that were replaced at the compacted `revision`, with keys of about `max_bytes`. The search
/// begins at the record `from`. The result also has the record at which it must continue.
pub(super) fn replaced_at(
    view: &View<'_>,
    revision: i64,
    from: &[u8],
    max_bytes: usize,
) -> Result<(Vec<Bytes>, Option<Bytes>), QueryError> {
    let (mut range, mut keys, mut bytes) = (records::changes(revision, revision + 1), Vec::new(), 0);
    range.0 = range.0.max(from.to_vec());
    for record in view.scan(range)?.0 {
        let (key, value) = record?;
        if bytes >= max_bytes {
            return Ok((keys, Some(key)));
        }
        let change: Change = decode(value)?;
        let earlier = records::earlier(&change.key, change.previous);
        bytes += earlier.len();
        keys.extend(view.get(&earlier)?.0.map(|_| earlier.into()));
    }
    Ok((keys, None))
}

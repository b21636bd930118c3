//! Finds the versions that a range of keys had at a revision, and that were replaced or deleted since.
//!
//! There are two ways: through all earlier versions of these keys, or through all later changes of the store. The search
//! begins with the first, and switches once it has passed as many useless versions as there are later revisions. So a
//! read of a recent revision, such as a further page of Kubernetes, does not depend on the length of the history.

use std::collections::BTreeMap;

use bytes::Bytes;

use super::{
    history::earlier,
    records::{self, Change, EarlierVersion, KeyRange, decode},
    view::{QueryError, View},
};
use crate::messages::KeyValue;

/// Maximum memory of the changed keys, in bytes. Beyond it, the search continues in the first way.
const MAX_CHANGED_BYTES: usize = 1 << 20;
/// Approximate memory of a changed key without its bytes.
const KEY_BYTES: usize = 64;

/// Returns the replaced versions that were valid at the revision `at`, by ascending key. `current` is a revision after `at`.
pub(super) fn replaced_versions(
    view: &View<'_>,
    (from, to): (&[u8], Option<&[u8]>),
    at: i64,
    current: i64,
) -> Result<impl Iterator<Item = Result<(Bytes, KeyValue), QueryError>>, QueryError> {
    let mut all = view.scan_history(records::all_earlier(from, to), at)?;
    let mut useless = 0;
    let mut switch_at = (current - at) as usize;
    let mut last_key = None::<Bytes>;
    let mut changed = None;
    let mut next = move || -> Result<Option<KeyValue>, QueryError> {
        while changed.is_none()
            && let Some(record) = all.next()
        {
            let EarlierVersion { until, version } = decode(record?.1)?;
            if let Some(version) = version.filter(|version| version.mod_revision <= at && at < until) {
                last_key = Some(version.key.clone());
                return Ok(Some(version));
            }
            useless += 1;
            if useless == switch_at {
                // One revision may have very many changes. Then the search tries again later.
                switch_at *= 2;
                let is_left =
                    |key: &Bytes| KeyRange::Many(from, to).contains(key) && Some(key) > last_key.as_ref();
                changed = changed_keys(view, at, switch_at, is_left)?;
            }
        }
        let first = changed.as_mut().and_then(BTreeMap::pop_first);
        first.map(|(key, revision)| earlier(view, &key, revision)).transpose()
    };
    Ok(std::iter::from_fn(move || Some(next().transpose()?.map(|version| (version.key.clone(), version)))))
}

/// Returns the wanted keys that existed at the revision `at` and have changed since, each with the revision of its
/// version at that time. Returns `None` if they are too many, or if the store has more than `max_changes` since.
fn changed_keys(
    view: &View<'_>,
    at: i64,
    max_changes: usize,
    is_wanted: impl Fn(&Bytes) -> bool,
) -> Result<Option<BTreeMap<Bytes, i64>>, QueryError> {
    let mut keys = BTreeMap::new();
    let mut bytes = 0;
    for (number, record) in view.scan_history(records::changes(at + 1, i64::MAX), at)?.enumerate() {
        if number == max_changes || bytes > MAX_CHANGED_BYTES {
            return Ok(None);
        }
        let Change { key, previous, .. } = decode(record?.1)?;
        if (1..=at).contains(&previous) && is_wanted(&key) {
            bytes += KEY_BYTES + key.len();
            // The decoded key would keep its whole block in memory.
            keys.insert(Bytes::copy_from_slice(&key), previous);
        }
    }
    Ok(Some(keys))
}

//! Reads which keys of the first range commits have changed, in the order of these commits.

use std::collections::BTreeSet;

use crate::{
    client::KvClient,
    error::KvError,
    formats::records::{HistoryRecord, KeyChange},
    reads::snapshot::{Snapshot, read},
};

/// Size of the keys beyond which a page takes no further commit, in bytes.
const PAGE_BYTES: usize = 1 << 20;

/// The changed keys of all commits up to a timestamp.
#[derive(Debug)]
pub struct ChangedKeys {
    /// Each key after the timestamp of its commit, in ascending order.
    pub keys: BTreeSet<(u64, Vec<u8>)>,
    /// The timestamp after which the next page begins.
    pub until: u64,
}

impl KvClient {
    /// Waits until this node's replica of the first range has a commit after this timestamp.
    pub async fn wait_for_commit(&self, after: u64) {
        self.link.node.replica.wait_until(|replica| replica.newest() > after).await;
    }

    /// Lists the keys that commits after the timestamp `after` have put or deleted, if they begin with the byte `prefix`.
    /// These keys must stay in the first range. Unless the page is full, it has all commits up to the timestamp `wanted`.
    ///
    /// # Errors
    /// `SnapshotTooOld` if the history no longer has these commits. `Unavailable` if a range that is needed has no leader.
    pub async fn changed_keys(&self, prefix: u8, after: u64, wanted: u64) -> Result<ChangedKeys, KvError> {
        let first = &self.link.node.replica;
        self.link.make_readable(first, wanted).await?;
        read(&self.link, first.readable_until().max(after), move |snapshot| {
            read_page(snapshot, prefix, after)
        })
        .await
    }
}

fn read_page(snapshot: Snapshot<'_>, prefix: u8, after: u64) -> Result<ChangedKeys, KvError> {
    let first = snapshot.first();
    let mut keys = BTreeSet::new();
    let is_wanted = |change: &KeyChange<'_>| change.key.first() == Some(&prefix);
    // A prepared part moves to the history when it is finished. So it is read first, and may then be found twice.
    for prepared in snapshot.prepared(first)? {
        let mut own = Vec::from_iter(prepared.changes().filter(is_wanted).map(|change| change.key.to_vec()));
        let intents = prepared.intents.as_ref().filter(|intents| !intents.is_empty());
        let is_relevant = !own.is_empty() || intents.is_some();
        let committed_at = is_relevant.then(|| snapshot.committed_at(&prepared)).transpose()?.flatten();
        let Some(timestamp) = committed_at.filter(|timestamp| *timestamp > after) else { continue };
        for intent in
            intents.map(|intents| intents.all(first, snapshot.tier)).transpose()?.into_iter().flatten()
        {
            let (key, _) = intent?;
            own.extend((key.first() == Some(&prefix)).then(|| key.to_vec()));
        }
        keys.extend(own.into_iter().map(|key| (timestamp, key)));
    }
    let mut bytes = 0;
    let mut last = after;
    let add = |record: &HistoryRecord| {
        if bytes > PAGE_BYTES && record.timestamp > last {
            return Some(last);
        }
        last = record.timestamp;
        for change in record.changes().filter(is_wanted) {
            bytes += change.key.len();
            keys.insert((last, change.key.to_vec()));
        }
        None
    };
    let until =
        first.search_history((after, snapshot.timestamp), snapshot.tier, add)?.unwrap_or(snapshot.timestamp);
    keys.retain(|(timestamp, _)| *timestamp <= until);
    Ok(ChangedKeys { keys, until })
}

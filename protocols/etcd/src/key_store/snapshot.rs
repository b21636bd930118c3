//! Reads the whole store at one revision, for a backup.
//!
//! The keys come in the order of their last changes, but the store sorts them by name. So a pass over all keys finds
//! those that come next, as many as fit into memory. Their versions are read afterwards, a page at a time. A large
//! store takes several passes.
//!
//! Meanwhile, entries may change the keys, and compactions may remove the history. This has no effect on the backup,
//! because it is read from a snapshot of the state store. Such a snapshot exists only on this node. So other nodes need
//! not know of the backup, and compactions do not wait for it.

use std::{
    collections::{BTreeMap, BinaryHeap},
    sync::Arc,
};

use api::ReadError;
use core_types::Error;
use replicated_state::read_blocking;
use tokio::sync::SemaphorePermit;

use super::{
    KeyStore, StoreStats,
    records::KeyRange,
    state::State,
    view::{QueryError, View, cost},
};
use crate::{
    errors::{EtcdError, RESTORING},
    messages::{AlarmMember, KeyValue},
};

/// Memory for the keys that come next, in bytes. It is enough for about half a million keys.
const ORDER_BYTES: usize = 64 << 20;
/// Memory use of a position without the bytes of its key.
const POSITION_BYTES: usize = 64;
/// Size at which a page of versions ends, in bytes.
const PAGE_BYTES: usize = 1 << 20;

/// Revision of the last change of a key, and the key.
type Position = (i64, Box<[u8]>);

/// The store at one revision; see the [module](self).
pub(crate) struct StoreSnapshot<'s> {
    /// The keys.
    state: Arc<State>,
    pub(crate) revision: i64,
    pub(crate) stats: StoreStats,
    /// Time to live of each lease, in seconds.
    pub(crate) leases: BTreeMap<i64, i64>,
    pub(crate) alarms: Vec<AlarmMember>,
    /// Keys that the last pass has found, in the order of their last changes.
    order: Arc<Vec<Position>>,
    /// Number of keys in `order` whose versions were read.
    read: usize,
    /// True if no keys follow those in `order`.
    is_last_pass: bool,
    /// Memory for `order`, in bytes.
    pub(super) order_bytes: usize,
    _permit: SemaphorePermit<'s>,
}

impl<'s> StoreSnapshot<'s> {
    /// Takes a snapshot of the current state. Waits until the previous snapshot is dropped, because each needs memory.
    ///
    /// Until the snapshot is dropped, the node's disk keeps all data that the snapshot contains.
    pub(crate) async fn take(store: &'s KeyStore) -> StoreSnapshot<'s> {
        let permit = store.snapshot_permit.acquire().await.expect("the semaphore is never closed");
        let state = store.lock();
        StoreSnapshot {
            state: Arc::new(state.snapshot()),
            revision: state.counters.revision,
            stats: StoreStats { keys: state.counters.keys, bytes: state.counters.bytes },
            leases: state.leases.clone(),
            alarms: state.counters.alarms.clone(),
            order: Arc::default(),
            read: 0,
            is_last_pass: false,
            order_bytes: ORDER_BYTES,
            _permit: permit,
        }
    }

    /// Returns the next keys, in the order of their last changes. Keys that were changed together are sorted by name.
    /// Returns `None` after the last key.
    pub(crate) async fn next_page(&mut self) -> Result<Option<Vec<KeyValue>>, EtcdError> {
        if self.state.is_restoring() {
            return Err(RESTORING);
        }
        if self.read == self.order.len() {
            if self.is_last_pass {
                return Ok(None);
            }
            let (after, max_bytes) = (self.order.last().cloned().unwrap_or_default(), self.order_bytes);
            // Frees the memory before the next pass needs it.
            self.order = Arc::default();
            let (order, is_last_pass) = self.query(move |view| find_next(view, &after, max_bytes)).await?;
            (self.order, self.read, self.is_last_pass) = (Arc::new(order), 0, is_last_pass);
        }
        let (order, read) = (self.order.clone(), self.read);
        let page = self.query(move |view| versions(view, &order[read..])).await?;
        self.read += page.len();
        Ok(Some(page))
    }

    /// Calls `query` on a thread that may wait for the disk.
    async fn query<T: Send + 'static>(
        &self,
        query: impl FnOnce(&View<'_>) -> Result<T, QueryError> + Send + 'static,
    ) -> Result<T, EtcdError> {
        let state = self.state.clone();
        let result = read_blocking(self.state.records.store(), move |is_cancelled| {
            query(&View::of_entry(&state).until(is_cancelled))
        });
        Ok(result.await??)
    }
}

/// Returns the positions that follow `after`, as many as fit into `max_bytes`, and whether these are all.
fn find_next(
    view: &View<'_>,
    after: &Position,
    max_bytes: usize,
) -> Result<(Vec<Position>, bool), QueryError> {
    let (mut found, mut bytes) = (BinaryHeap::new(), 0);
    // The first position that did not fit. Later ones are left to the next pass.
    let mut end: Option<Position> = None;
    view.visit(KeyRange::Many(&[], None), None, |version| {
        let position: Position = (version.mod_revision, Box::from(&version.key[..]));
        if position > *after && end.as_ref().is_none_or(|end| position < *end) {
            bytes += POSITION_BYTES + position.1.len();
            found.push(position);
        }
        while bytes > max_bytes
            && found.len() > 1
            && let Some(last) = found.pop()
        {
            bytes -= POSITION_BYTES + last.1.len();
            end = Some(last);
        }
        true
    })?;
    Ok((found.into_sorted_vec(), end.is_none()))
}

/// Returns the versions of the first keys, about a page.
fn versions(view: &View<'_>, positions: &[Position]) -> Result<Vec<KeyValue>, QueryError> {
    let (mut versions, mut bytes) = (Vec::new(), 0);
    for (_, key) in positions {
        if bytes >= PAGE_BYTES {
            break;
        }
        let missing = || ReadError::Failed(Error::corrupt("a key of the etcd state has disappeared"));
        let version = view.version(key, None)?.ok_or_else(missing)?;
        bytes += cost(&version);
        versions.push(version);
    }
    Ok(versions)
}

//! The keys of etcd with their revisions, leases and alarms.
//!
//! Each entry that changes keys gets the next revision. The previous versions remain readable until a compaction. All
//! data is in the state store. So memory does not limit the number of keys, and a restart reads only the leases.
//!
//! One lock protects the state. The state machine holds it while it applies an entry. A reader holds it only to open a
//! scan, and then reads one revision, whatever is applied meanwhile (`view`). Reads begin in the memory of the state
//! store. If they need the disk, they start again on a thread that may wait, and if they take long, on a compute thread.

mod commands;
mod decisions;
mod history;
mod jump;
mod needed_keys;
mod ranges;
mod records;
mod replaced_versions;
mod restoration;
mod snapshot;
mod state;
#[cfg(test)]
mod tests;
mod transaction;
mod view;

use std::sync::Arc;

use api::{ReadError, ReadTier, StateChanges, StateStore};
use bytes::Bytes;
use core_types::{Error, ErrorKind};
use prost::Message;
use protocol_common::{HttpClient, grpc::Code};
use replicated_state::read_blocking;
use runtime::{
    compute::ComputeQueue,
    sync::{Mutex, MutexGuard},
    watch,
};
use tokio::sync::{Semaphore, oneshot};

pub(crate) use self::{
    history::{EventPage, RevisionEvents},
    restoration::{MAX_REVISION, is_restorable},
    snapshot::StoreSnapshot,
    transaction::{is_read_only, is_storable},
};
use self::{
    needed_keys::{NeededKeys, load_within, needed_keys},
    ranges::Extent,
    records::KeyRange,
    state::State,
    transaction::Branch,
    view::{QueryError, View},
};
use crate::{
    entry::{Command, Entry, Outcome, RemoveObsolete},
    errors::{self, EtcdError},
    lease_deadlines::LeaseDeadlines,
    messages::{AlarmMember, KeyValue, RangeRequest, RangeResponse, TxnRequest, TxnResponse},
    watch_hub::WatchHub,
};

/// Number of long reads that run at the same time.
const LONG_READS: usize = 8;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Revisions {
    /// Revision of the last change.
    pub(crate) current: i64,
    /// Revision of the last compaction; -1 if there was none.
    pub(crate) compacted: i64,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct StoreStats {
    pub(crate) keys: u64,
    /// Size of the current versions of all keys, in bytes.
    pub(crate) bytes: u64,
}

/// The replicated keys, leases and alarms; see the [module](self).
pub(crate) struct KeyStore {
    state: Arc<Mutex<State>>,
    hub: Arc<WatchHub>,
    pub(crate) deadlines: Arc<LeaseDeadlines>,
    /// All history before this revision is removed from the state store.
    removed: watch::Sender<i64>,
    /// Allows one [`StoreSnapshot`] at a time.
    snapshot_permit: Semaphore,
    long_reads: ComputeQueue,
}

/// Methods for the state machine.
impl KeyStore {
    /// Creates an empty store. It reports changes to `hub` and `deadlines`.
    pub(crate) fn new(hub: Arc<WatchHub>, deadlines: Arc<LeaseDeadlines>) -> KeyStore {
        let (state, (removed, _)) = (Mutex::new(State::empty()), watch::channel(-1));
        KeyStore {
            state: Arc::new(state),
            hub,
            deadlines,
            removed,
            snapshot_permit: Semaphore::new(1),
            long_reads: ComputeQueue::new(LONG_READS),
        }
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }

    /// Replaces the state by that in `store`.
    pub(crate) fn restore(&self, store: Arc<dyn StateStore>) -> Result<(), Error> {
        let restored = State::restore(store)?;
        let mut state = self.lock();
        *state = restored;
        self.on_replaced(&state);
        Ok(())
    }

    /// Called when another state has replaced all keys and leases. Each lease has its full time to live from now on.
    fn on_replaced(&self, state: &State) {
        self.removed.send_replace(state.counters.removed);
        self.deadlines.reset(state.leases.iter().map(|(id, ttl)| (*id, *ttl)));
        self.hub.reset(state.counters.revision);
    }

    /// Applies an entry of the log, and returns its encoded [`Outcome`].
    ///
    /// # Errors
    /// If the state store cannot be read.
    pub(crate) fn apply(&self, entry: &[u8]) -> Result<Bytes, Error> {
        let mut state = self.lock();
        let result = match Entry::decode(Bytes::copy_from_slice(entry)) {
            Ok(Entry { command: Some(command) }) => self.execute(&mut state, &command),
            Ok(Entry { command: None, .. }) | Err(_) => {
                // The entry fails in the same way on all nodes, so their states stay equal.
                tracing::error!("cannot decode an entry of the log");
                Err(EtcdError::new(Code::Internal, "the entry cannot be decoded").into())
            }
        };
        let response = match result {
            Ok(response) => Ok(response),
            Err(QueryError::Rejected(error)) => Err(error),
            Err(QueryError::Store(error)) => return Err(error.into()),
        };
        let (events, revision) = (state.take_events(), state.counters.revision);
        if !events.is_empty() {
            self.hub.publish(Arc::new(RevisionEvents { revision, events }));
        }
        Ok(Outcome { revision, response }.encode())
    }

    /// Adds everything to `changes` that the entries since the last call have changed.
    pub(crate) fn finish_batch(&self, changes: &mut StateChanges) {
        self.lock().finish_batch(changes);
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        self.lock().memory_bytes()
    }
}

/// Methods for the services.
impl KeyStore {
    pub(crate) fn revisions(&self) -> Revisions {
        self.lock().revisions()
    }

    pub(crate) fn stats(&self) -> StoreStats {
        let state = self.lock();
        StoreStats { keys: state.counters.keys, bytes: state.counters.bytes }
    }

    /// Returns whether a snapshot is being restored. The store then answers no requests.
    pub(crate) fn is_restoring(&self) -> bool {
        self.lock().is_restoring()
    }

    /// Returns whether the revision has jumped ahead for this restoration of the cluster.
    pub(crate) fn has_jumped(&self, restoration: u64) -> bool {
        self.lock().counters.jumped_for == Some(restoration)
    }

    /// Returns the active alarms.
    pub(crate) fn alarms(&self) -> Vec<AlarmMember> {
        self.lock().counters.alarms.clone()
    }

    /// Returns the ids of all leases.
    pub(crate) fn leases(&self) -> Vec<i64> {
        self.lock().leases.keys().copied().collect()
    }

    /// Returns the keys that are attached to a lease, in ascending order.
    pub(crate) async fn lease_keys(&self, id: i64) -> Result<Vec<Bytes>, EtcdError> {
        self.read(move |view| attached_keys(view, id)).await
    }

    /// Works like [`KeyStore::lease_keys`], on this thread.
    pub(crate) fn lease_keys_in(&self, id: i64, tier: ReadTier) -> Result<Vec<Bytes>, ReadError> {
        self.read_here(tier, |view| attached_keys(view, id))
    }

    pub(crate) fn has_lease(&self, id: i64) -> bool {
        self.lock().leases.contains_key(&id)
    }

    /// Fails if a restoration or an active alarm forbids `command` now.
    pub(crate) fn check_allowed(&self, command: &Command) -> Result<(), EtcdError> {
        commands::check_allowed(&self.lock(), command)
    }

    /// Calls `visit` on this thread with each key of a range at `revision`, in ascending order, until it returns `false`.
    pub(crate) fn visit(
        &self,
        (key, range_end): (&[u8], &[u8]),
        revision: i64,
        tier: ReadTier,
        visit: impl FnMut(KeyValue) -> bool,
    ) -> Result<(), ReadError> {
        self.read_here(tier, |view| {
            view.visit(KeyRange::new(key, range_end), view.check_revision(revision)?, visit)
        })
    }

    /// Calls `query` on this thread. A read from memory must be short. A revision that is gone gives a conflict.
    fn read_here<T>(
        &self,
        tier: ReadTier,
        query: impl FnOnce(&View<'_>) -> Result<T, QueryError>,
    ) -> Result<T, ReadError> {
        let view = View::of_client(&self.state, tier);
        query(&if tier == ReadTier::Memory { view.short() } else { view }).map_err(|error| match error {
            QueryError::Store(error) => error,
            QueryError::Rejected(error) => ReadError::Failed(Error::new(ErrorKind::Conflict, error.message)),
        })
    }

    /// Executes a range request. Returns the current revision, and the response without its header.
    pub(crate) async fn range(&self, request: &RangeRequest) -> Result<(i64, RangeResponse), EtcdError> {
        self.read(range_query(request.clone(), Extent::Whole)).await
    }

    /// Like [`KeyStore::range`], for a response to `client` that may have many keys.
    pub(crate) async fn large_range(
        &self,
        client: &HttpClient,
        request: &RangeRequest,
    ) -> Result<(i64, RangeResponse), EtcdError> {
        self.read_large(client, range_query(request.clone(), Extent::Whole)).await
    }

    /// Like [`KeyStore::range`], but returns only the first page of keys. `count` is the number of keys in the page.
    pub(crate) async fn range_chunk(
        &self,
        request: &RangeRequest,
    ) -> Result<(i64, RangeResponse), EtcdError> {
        self.read(range_query(request.clone(), Extent::Page)).await
    }

    /// Executes a transaction of `client` that changes nothing ([`is_read_only`]). Returns the current revision, and
    /// the response without its header.
    pub(crate) async fn read_txn(
        &self,
        client: &HttpClient,
        request: &TxnRequest,
    ) -> Result<(i64, TxnResponse), EtcdError> {
        let request = request.clone();
        self.read_large(client, move |view| {
            let response = Branch::choose(view, &request)?.read(view)?;
            Ok((view.revisions()?.current, response))
        })
        .await
    }

    /// Returns events of the history, from the revision `from` on. The page ends when it has about `max_bytes`, but
    /// never within a revision.
    pub(crate) async fn events(&self, from: i64, max_bytes: usize) -> Result<EventPage, EtcdError> {
        self.read(move |view| history::events(view, from, max_bytes)).await
    }

    /// Loads the keys that a command needs into memory. Other clients then need not wait for the disk while the command
    /// is applied.
    ///
    /// # Errors
    /// If the keys cannot be read, or cost more than `max_bytes`. All protocols would wait while such an entry is applied.
    pub(crate) async fn load(&self, command: &Command, max_bytes: usize) -> Result<(), EtcdError> {
        if let Command::LeaseRevoke(request) = command {
            self.load_lease(request.id).await;
            return Ok(());
        }
        self.load_keys(needed_keys(command), max_bytes).await
    }

    /// Loads the keys of a lease into memory. A lease must be able to end, so there is no limit and no error.
    pub(crate) async fn load_lease(&self, id: i64) {
        let attached = self.lease_keys(id).await.unwrap_or_default();
        let keys = attached.iter().map(|key| NeededKeys::changed(key, &Bytes::new())).collect();
        if let Err(error) = self.load_keys(keys, usize::MAX).await {
            tracing::debug!(?error, "could not load the keys of a lease before it is revoked");
        }
    }

    async fn load_keys(&self, keys: Vec<NeededKeys>, max_bytes: usize) -> Result<(), EtcdError> {
        let is_loaded = self.lock().load(&keys);
        let fits = is_loaded || self.read(move |view| load_within(view, &keys, max_bytes)).await?;
        if fits { Ok(()) } else { Err(errors::CHANGE_TOO_LARGE) }
    }

    /// Returns a hash of all keys at a revision, the revision of the last compaction, and the revision that was hashed.
    /// Revision 0 stands for the current one. All replicas have the same hash.
    ///
    /// As in etcd, the hash at the compacted revision shows the compaction before the last one, or -1.
    pub(crate) async fn hash_at(&self, revision: i64) -> Result<(u32, i64, i64), EtcdError> {
        let last_compactions = {
            let state = self.lock();
            (state.counters.compacted, state.counters.previously_compacted.unwrap_or(-1))
        };
        self.read_long(move |view| {
            let at = view.check_revision(revision)?;
            let (mut hash, mut record) = (0_u64, Vec::new());
            view.visit(KeyRange::Many(&[], None), at, |version| {
                record.clear();
                version.encode_raw(&mut record);
                hash = hash.wrapping_add(core_types::token_of(&record) as u64);
                true
            })?;
            let Revisions { current, compacted } = view.revisions()?;
            let shown = match last_compactions {
                (last, previous) if at == Some(last) => previous,
                _ => compacted,
            };
            Ok(((hash ^ (hash >> 32)) as u32, shown, at.unwrap_or(current)))
        })
        .await
    }

    /// Returns the next part of the history that the last compaction has made useless. Its keys take about `max_bytes`.
    /// Returns `None` if all of it is removed.
    pub(crate) async fn obsolete_keys(&self, max_bytes: usize) -> Result<Option<RemoveObsolete>, EtcdError> {
        let (removed, compacted) = {
            let state = self.lock();
            (state.counters.removed, state.counters.compacted)
        };
        if removed >= compacted {
            return Ok(None);
        }
        self.read_long(move |view| history::obsolete(view, removed, max_bytes)).await.map(Some)
    }

    /// See [`history::replaced_at`].
    pub(crate) async fn replaced_at(
        &self,
        revision: i64,
        from: Bytes,
        max_bytes: usize,
    ) -> Result<(Vec<Bytes>, Option<Bytes>), EtcdError> {
        self.read_long(move |view| history::replaced_at(view, revision, &from, max_bytes)).await
    }

    /// Returns the revision before which all history is removed from the state store.
    pub(crate) fn removed(&self) -> i64 {
        self.lock().counters.removed
    }

    /// Waits until the history before a revision is removed from the state store.
    pub(crate) async fn wait_removed(&self, revision: i64) {
        // The sender exists as long as this store, so there is no error.
        let _ = self.removed.subscribe().wait_for(|removed| *removed >= revision).await;
    }

    /// Calls `query` with a view of the current state, and again on other threads if it cannot end on this one.
    async fn read<T: Send + 'static>(
        &self,
        query: impl Fn(&View<'_>) -> Result<T, QueryError> + Send + 'static,
    ) -> Result<T, EtcdError> {
        match self.read_short(None, query).await? {
            Ok(output) => Ok(output),
            Err(query) => self.read_long(query).await,
        }
    }

    /// Like [`KeyStore::read`], for a response to `client` that may be large. If it is, it may have to wait until the
    /// client has read others.
    async fn read_large<T: Send + 'static>(
        &self,
        client: &HttpClient,
        query: impl Fn(&View<'_>) -> Result<T, QueryError> + Send + 'static,
    ) -> Result<T, EtcdError> {
        let query = match self.read_short(Some(client), query).await? {
            Ok(response) => return Ok(response),
            Err(query) => query,
        };
        // A small response must not wait only because many keys have to be counted.
        let small = self.read_long(move |view| {
            view.forbid_large_response();
            attempt(view, query)
        });
        match client.create_response(small).await? {
            Ok(response) => Ok(response),
            Err(query) => client.create_large_response(self.read_long(query)).await,
        }
    }

    /// Tries `query` in memory, and then on a thread that may wait for the disk. Gives `query` back if it takes long,
    /// because all protocols share these threads. `client` is set if the output is a response that may wait for others.
    async fn read_short<T, Q>(&self, client: Option<&HttpClient>, query: Q) -> Result<Result<T, Q>, EtcdError>
    where
        T: Send + 'static,
        Q: Fn(&View<'_>) -> Result<T, QueryError> + Send + 'static,
    {
        let query = {
            let view = View::of_client(&self.state, ReadTier::Memory).short();
            match attempt(&view, query)? {
                Err(query) if !view.is_exhausted() => query,
                attempted => return Ok(attempted),
            }
        };
        let (state, store) = (self.state.clone(), self.lock().records.store().clone());
        let reading = read_blocking(&store, move |is_cancelled| {
            attempt(&View::of_client(&state, ReadTier::Disk).short().until(is_cancelled), query)
        });
        Ok(match client {
            Some(client) => client.create_response(reading).await,
            None => reading.await,
        }??)
    }

    /// Calls `query` on a compute thread. If the returned future is dropped, the query ends early.
    async fn read_long<T: Send + 'static>(
        &self,
        query: impl FnOnce(&View<'_>) -> Result<T, QueryError> + Send + 'static,
    ) -> Result<T, EtcdError> {
        let (state, (caller, _is_waiting)) = (self.state.clone(), oneshot::channel::<()>());
        let job = move || query(&View::of_client(&state, ReadTier::Disk).until(&|| caller.is_closed()));
        Ok(self.long_reads.run(None, job).await.ok_or(errors::STOPPED)??)
    }
}

fn attached_keys(view: &View<'_>, lease: i64) -> Result<Vec<Bytes>, QueryError> {
    view.scan(records::attached_to(lease))?.0.map(|record| Ok(records::attached_key(&record?.0))).collect()
}

/// Returns the output of `query`, or `query` itself if it needs another thread or a view with higher limits.
fn attempt<T, Q>(view: &View<'_>, query: Q) -> Result<Result<T, Q>, QueryError>
where
    Q: Fn(&View<'_>) -> Result<T, QueryError>,
{
    match query(view) {
        Err(QueryError::Store(ReadError::WouldBlock)) => Ok(Err(query)),
        result => result.map(Ok),
    }
}

/// Returns a query that executes a range request. It returns the current revision, and the response without its header.
fn range_query(
    request: RangeRequest,
    extent: Extent,
) -> impl Fn(&View<'_>) -> Result<(i64, RangeResponse), QueryError> + Send + 'static {
    move |view| {
        let response = ranges::range(view, &request, extent)?;
        Ok((view.revisions()?.current, response))
    }
}

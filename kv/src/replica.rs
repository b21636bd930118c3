//! Holds the state of the local replica, which one thread changes while many threads read it.
//!
//! A reader looks at the unwritten records first, and then at the store, without a lock. The store may be
//! newer by then, which does no harm because versions have timestamps. Only garbage collection removes what a
//! reader needs, so a reader compares its snapshot with the horizon *after* it has read.
//!
//! For example, a reader at 15 finds that the current version of its key is from 20. It then takes the first version
//! that was replaced after 15. If the horizon has passed 15 by then, the read fails as too old.
//!
//! Read [`Update`] and [`Replica::publish`] first, then [`versions`]. [`unwritten`], [`window`], [`resident`] and
//! [`read_ahead`] are the parts in memory. [`prepared`] belongs to two-phase commit, [`intents`] and [`intent_state`] to
//! large commits, and [`watch`] to splits.

pub(crate) mod intent_state;
mod intents;
pub(crate) mod prepared;
mod read_ahead;
mod resident;
mod unwritten;
pub(crate) mod versions;
mod watch;
pub(crate) mod window;

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    pin::pin,
    sync::{
        Arc, Weak,
        atomic::{AtomicBool, AtomicU64, Ordering::SeqCst},
    },
};

use api::{EmptyStateStore, ReadError, ReadTier, StateChanges, StateIterator, StateStore};
use bytes::Bytes;
use core_types::{Deletions, Error, ScanDirection, is_injected};
use runtime::sync::{Mutex, RwLock, RwLockReadGuard, RwLockWriteGuard};
use tokio::sync::Notify;

use crate::{
    error::KvError,
    formats::records::{
        AttemptId, Authority, BOUNDARIES, BOUNDS_KEY, CURRENT, DECISIONS, Decision, HistoryRecord,
        INTENT_STATES, PROGRESS_KEY, Progress, QueueBounds, QueuePosition, RangeId, Version, current_key,
        history_key, queue_key, shortened,
    },
    local_leader::LocalLeader,
    ranges::{Range, RangeMap},
    replica::{
        intent_state::Intents, prepared::Prepared, read_ahead::ReadAhead, resident::Resident,
        unwritten::Unwritten, watch::Watch, window::ConflictWindow,
    },
    settings::{InjectedKvBug, Settings},
};

/// Number of changes after which a search of the window releases its read lock, so that entries can be applied.
const CHANGES_PER_LOCK: usize = 1_024;

/// Number of keys from which reading them together is faster.
const MANY_KEYS: usize = if cfg!(test) { 2 } else { 32 };

/// The effect of one entry. Readers see all of it or none.
#[derive(Default)]
pub(crate) struct Update {
    records: Vec<(Bytes, Option<Bytes>)>,
    history: Vec<HistoryRecord>,
    /// The new bounds of queues. `None` stands for an empty one.
    queues: Vec<(Bytes, Option<QueueBounds>)>,
    prepared: Option<(AttemptId, Option<Arc<Prepared>>)>,
    decisions: Vec<(AttemptId, Option<Decision>)>,
    authority: Option<Authority>,
    bounds: Option<Range>,
    /// A range for the map.
    new_range: Option<Range>,
    /// Change of [`Progress::bytes`].
    pub(crate) added_bytes: i64,
    /// The new horizon, or 0 if it stays.
    pub(crate) horizon: u64,
}

impl Update {
    pub(crate) fn of_authority(authority: Authority) -> Update {
        Update { authority: Some(authority), ..Update::default() }
    }

    pub(crate) fn put(&mut self, key: Vec<u8>, value: Bytes) {
        self.records.push((key.into(), Some(value)));
    }

    /// Adds a current version, and counts its size.
    pub(crate) fn put_version(&mut self, record_key: Vec<u8>, version: Bytes) {
        self.added_bytes += Version::size(&record_key[1..], &version);
        self.put(record_key, version);
    }

    pub(crate) fn remove(&mut self, key: impl Into<Bytes>) {
        self.records.push((key.into(), None));
    }

    /// Adds all history records of one timestamp.
    pub(crate) fn set_history(&mut self, parts: Vec<HistoryRecord>) {
        self.continue_history(0, parts);
    }

    /// Adds history records of a timestamp that has `earlier` records already.
    pub(crate) fn continue_history(&mut self, earlier: u32, parts: Vec<HistoryRecord>) {
        for (part, record) in (earlier..).zip(&parts) {
            self.put(history_key(record.timestamp, part), record.encoded.clone());
        }
        self.history = parts;
    }

    pub(crate) fn set_queue(&mut self, queue: &[u8], bounds: Option<QueueBounds>) {
        debug_assert!(bounds.is_none_or(|it| it.first <= it.last), "an empty queue has no record");
        self.records.push((queue_key(queue).into(), bounds.as_ref().map(QueueBounds::encode)));
        self.queues.push((Bytes::copy_from_slice(queue), bounds));
    }

    pub(crate) fn add_prepared(&mut self, prepared: Prepared) {
        prepared.records().for_each(|(key, value)| self.put(key, value));
        self.prepared = Some((prepared.attempt, Some(Arc::new(prepared))));
    }

    /// Replaces the state of the intents of a large part.
    pub(crate) fn set_intents(&mut self, prepared: &Prepared, intents: Intents) {
        self.put(prepared.attempt.key(INTENT_STATES), intents.encode());
        let mut changed = prepared.clone();
        changed.intents = Some(intents);
        self.prepared = Some((prepared.attempt, Some(Arc::new(changed))));
    }

    /// Returns the number of its history records.
    pub(crate) fn history_parts(&self) -> u32 {
        self.history.len() as u32
    }

    pub(crate) fn remove_prepared(&mut self, prepared: &Prepared) {
        prepared.records().for_each(|(key, _)| self.remove(key));
        if prepared.intents.is_some() {
            self.remove(prepared.attempt.key(INTENT_STATES));
        }
        self.prepared = Some((prepared.attempt, None));
    }

    pub(crate) fn set_decision(&mut self, attempt: AttemptId, decision: Option<Decision>) {
        self.records.push((attempt.key(DECISIONS).into(), decision.as_ref().map(Decision::encode)));
        self.decisions.push((attempt, decision));
    }

    pub(crate) fn set_bounds(&mut self, bounds: Range) {
        self.put(BOUNDS_KEY.to_vec(), bounds.encode());
        self.bounds = Some(bounds);
    }

    pub(crate) fn add_range(&mut self, range: Range) {
        self.put([&[BOUNDARIES], &range.start[..]].concat(), range.encode());
        self.new_range = Some(range);
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.records.is_empty()
    }
}

/// Sets or removes keys of a map.
fn set_all<K: Ord, V>(map: &mut BTreeMap<K, V>, changes: impl IntoIterator<Item = (K, Option<V>)>) {
    for (key, value) in changes {
        match value {
            Some(value) => map.insert(key, value),
            None => map.remove(&key),
        };
    }
}

struct State {
    store: Arc<dyn StateStore>,
    unwritten: Unwritten,
    /// Has its own lock, because readers add to it.
    read_ahead: Mutex<ReadAhead>,
    window: ConflictWindow,
    resident: Resident,
    authority: Authority,
    bytes: u64,
    /// Set while this node splits the range.
    watch: Option<Watch>,
}

/// The records of this node, as they are after the last applied entry.
pub(crate) struct Replica {
    pub(crate) id: RangeId,
    state: RwLock<State>,
    /// `newest`, `horizon`, `index` (see [`Progress`]), `has_prepared` and `has_splits` change only under the write lock.
    newest: AtomicU64,
    horizon: AtomicU64,
    index: AtomicU64,
    has_prepared: AtomicBool,
    has_splits: AtomicBool,
    /// This replica knows of all commits up to this timestamp, as its leader or the timestamp service has confirmed.
    readable_until: AtomicU64,
    is_leader: AtomicBool,
    /// Lets callers on this node reach the range's leader without a message. `None` until the leader's task has started.
    pub(crate) leader: RwLock<Option<Weak<dyn LocalLeader>>>,
    /// Wakes the tasks that wait for another entry, or another leader.
    pub(crate) advanced: Notify,
    /// Wakes the one task that reads the queues.
    pub(crate) queues_changed: Notify,
    /// Wakes the tasks that end transactions, when a prepared part, a decision or the leader changes.
    pub(crate) endings_changed: Notify,
    /// Lets one reader ask the leader while the others wait for that answer.
    pub(crate) read_turn: tokio::sync::Mutex<()>,
    /// `true` if a transaction has read this replica since the last renewal of the snapshot for stale reads.
    pub(crate) was_read: AtomicBool,
}

impl Replica {
    pub(crate) fn new(id: RangeId) -> Replica {
        let store = Arc::new(EmptyStateStore);
        let window = ConflictWindow::new(id, 0, 0);
        let (unwritten, read_ahead, resident, authority, bytes, watch) = Default::default();
        let state =
            RwLock::new(State { store, unwritten, read_ahead, window, resident, authority, bytes, watch });
        let (newest, horizon, index, has_prepared, has_splits, readable_until) = Default::default();
        let (is_leader, advanced, queues_changed, endings_changed, read_turn) = Default::default();
        Replica {
            id,
            state,
            newest,
            horizon,
            index,
            has_prepared,
            has_splits,
            readable_until,
            is_leader,
            leader: RwLock::default(),
            advanced,
            queues_changed,
            endings_changed,
            read_turn,
            was_read: AtomicBool::new(false),
        }
    }

    fn read(&self) -> RwLockReadGuard<'_, State> {
        self.state.read()
    }

    fn write(&self) -> RwLockWriteGuard<'_, State> {
        self.state.write()
    }

    /// Returns the timestamp of the newest snapshot.
    pub(crate) fn newest(&self) -> u64 {
        self.newest.load(SeqCst)
    }

    /// Returns the timestamp of the oldest snapshot.
    pub(crate) fn horizon(&self) -> u64 {
        self.horizon.load(SeqCst)
    }

    pub(crate) fn index(&self) -> u64 {
        self.index.load(SeqCst)
    }

    pub(crate) fn authority(&self) -> Authority {
        self.read().authority
    }

    pub(crate) fn progress(&self) -> Progress {
        let state = self.read();
        let window_start = state.window.start();
        let authority = state.authority;
        Progress {
            newest: self.newest(),
            window_start,
            horizon: self.horizon(),
            index: self.index(),
            authority,
            bytes: state.bytes,
        }
    }

    /// Returns the keys of the range, unless it is not in use yet.
    pub(crate) fn bounds(&self) -> Option<Range> {
        self.read().resident.bounds.clone().or((self.id == RangeId::FIRST).then_some(Range::WHOLE))
    }

    /// Returns whether the map of the first range has other ranges.
    pub(crate) fn has_splits(&self) -> bool {
        self.has_splits.load(SeqCst)
    }

    /// Returns the map of the first range. It has all splits up to [`Replica::readable_until`].
    pub(crate) fn map(&self) -> Arc<RangeMap> {
        self.read().resident.map.clone()
    }

    /// Begins to collect the changed records of `moving`, or stops with `None`.
    pub(crate) fn watch(&self, moving: Option<Range>) {
        self.write().watch = moving.map(Watch::new);
    }

    /// Returns the keys of the records that have changed since the last call, for a split to copy. Returns `None` if too many
    /// have changed, or a Raft snapshot has replaced the state.
    pub(crate) fn take_watched(&self) -> Option<BTreeSet<Bytes>> {
        self.write().watch.as_mut().map(Watch::take)
    }

    /// Returns the timestamp up to which this replica has each commit, or at least its prepared part.
    ///
    /// The result is at least the newest timestamp. A commit with an earlier timestamp is already prepared here, or will be refused.
    pub(crate) fn readable_until(&self) -> u64 {
        self.newest().max(self.readable_until.load(SeqCst))
    }

    /// Takes the answer of the leader to a reader at `timestamp`. It has no effect unless this replica has reached `index`.
    pub(crate) fn set_readable(&self, timestamp: u64, index: u64) {
        // No older state can be restored meanwhile.
        let _state = self.read();
        if self.index() >= index {
            self.readable_until.fetch_max(timestamp, SeqCst);
        }
    }

    /// Lets this replica serve readers up to `until`, if it has all commits up to `since`. No commit may lie between both.
    pub(crate) fn skip_unchanged(&self, since: u64, until: u64) {
        let state = self.read();

        // The end of a prepared part has no new timestamp, so this replica may have missed it. The deciding range
        // forgets the outcome after some time, and readers with later snapshots would then ignore the part.
        if state.resident.prepared.is_empty() && self.readable_until() >= since {
            self.readable_until.fetch_max(until, SeqCst);
        }
    }

    pub(crate) fn is_leader(&self) -> bool {
        self.is_leader.load(SeqCst)
    }

    pub(crate) fn set_leader(&self, is_leader: bool) {
        self.is_leader.store(is_leader, SeqCst);
        self.advanced.notify_waiters();
        self.endings_changed.notify_waiters();
        self.queues_changed.notify_one();
    }

    /// Returns the prepared parts. A reader must get them before it reads versions or history, or it could miss a finish.
    pub(crate) fn prepared(&self) -> Vec<Arc<Prepared>> {
        if !self.has_prepared.load(SeqCst) {
            return Vec::new();
        }
        self.read().resident.prepared.values().cloned().collect()
    }

    pub(crate) fn prepared_part(&self, attempt: AttemptId) -> Option<Arc<Prepared>> {
        self.read().resident.prepared.get(&attempt).cloned()
    }

    /// Returns the decisions that are not released, and that `is_wanted` selects.
    pub(crate) fn decisions(
        &self,
        is_wanted: impl Fn(&AttemptId, &Decision) -> bool,
    ) -> Vec<(AttemptId, Decision)> {
        let decisions = &self.read().resident.decisions;
        decisions
            .iter()
            .filter(|(attempt, decision)| is_wanted(attempt, decision))
            .map(|(attempt, decision)| (*attempt, decision.clone()))
            .collect()
    }

    /// Returns a decision that is not released.
    pub(crate) fn decision(&self, attempt: AttemptId) -> Option<Decision> {
        self.read().resident.decisions.get(&attempt).cloned()
    }

    /// Returns once `is_reached` holds.
    pub(crate) async fn wait_until(&self, is_reached: impl Fn(&Replica) -> bool) {
        loop {
            let advanced = pin!(self.advanced.notified());
            if is_reached(self) {
                return;
            }
            advanced.await;
        }
    }

    pub(crate) fn store(&self) -> Arc<dyn StateStore> {
        self.read().store.clone()
    }

    pub(crate) fn queue(&self, queue: &[u8]) -> Option<QueueBounds> {
        self.read().resident.queues.get(queue).copied()
    }

    pub(crate) fn queues(&self) -> BTreeMap<Bytes, QueueBounds> {
        self.read().resident.queues.clone()
    }

    /// Works like [`Replica::queues`], but each queue ends before the first pending decision that may still add to it.
    pub(crate) fn settled_queues(&self) -> BTreeMap<Bytes, QueueBounds> {
        let Resident { queues, prepared, decisions, .. } = &self.read().resident;
        let mut queues = queues.clone();
        for (attempt, decision) in decisions.iter().filter(|(_, decision)| decision.is_pending) {
            let before = QueuePosition::new(decision.timestamp - 1, u64::MAX);
            for queue in prepared.get(attempt).into_iter().flat_map(|part| &part.queues) {
                queues.entry(queue.clone()).and_modify(|bounds| bounds.last = bounds.last.min(before));
            }
        }
        queues
    }

    /// Fails unless the records that were read before this call were complete for `snapshot`.
    pub(crate) fn confirm(&self, snapshot: u64) -> Result<(), KvError> {
        if snapshot < self.horizon() {
            Err(KvError::SnapshotTooOld)
        } else if snapshot > self.readable_until() {
            Err(KvError::Unavailable("this node's data was replaced by an older state".into()))
        } else {
            Ok(())
        }
    }

    pub(crate) fn get(&self, key: &[u8], tier: ReadTier) -> Result<Option<Bytes>, ReadError> {
        let state = self.read();
        if let Some(value) = state.unwritten.get(key) {
            return Ok(value.clone());
        }
        let store = state.store.clone();
        drop(state);
        store.get(key, tier)
    }

    /// Works like [`Replica::get`], and [keeps](read_ahead) the record for the entry that will replace it.
    pub(crate) fn get_ahead(&self, key: &[u8], tier: ReadTier) -> Result<Option<Bytes>, ReadError> {
        assert_eq!(key[0], CURRENT, "updates forget only the kept records of this kind");
        let state = self.read();
        if let Some(record) = state.read_ahead.lock().get(key) {
            return Ok(record);
        }
        let index = self.index();
        drop(state);
        let record = self.get(key, tier)?;

        // An entry that was applied meanwhile may have changed the record. One index always stands for the same state.
        let state = self.read();
        if self.index() == index {
            state.read_ahead.lock().keep(key, record.as_deref());
        }
        Ok(record)
    }

    /// Returns the record of each key, and may wait for the disk. No entry may be applied meanwhile. Many keys should ascend.
    pub(crate) fn get_many(&self, keys: &[Vec<u8>]) -> Result<Vec<Option<Bytes>>, ReadError> {
        let state = self.read();
        let read_ahead = state.read_ahead.lock();
        let in_memory = |key: &Vec<u8>| state.unwritten.get(key).cloned().or_else(|| read_ahead.get(key));
        let known = Vec::from_iter(keys.iter().map(in_memory));
        let store = state.store.clone();
        drop(read_ahead);
        drop(state);
        debug_assert!(
            keys.iter().zip(&known).all(|(key, known)| known.as_ref().is_none_or(|known| self
                .get(key, ReadTier::Disk)
                .ok()
                .is_none_or(|stored| stored == *known))),
            "a record that was read ahead equals the stored one"
        );

        let missing = keys.iter().zip(&known).filter(|(_, known)| known.is_none());
        let missing = Vec::from_iter(missing.map(|(key, _)| &key[..]));
        let stored = match missing.len() {
            ..MANY_KEYS => missing.iter().map(|key| store.get(key, ReadTier::Disk)).collect(),
            _ => store.get_many(&missing),
        };
        let mut stored = stored?.into_iter();
        let or_stored =
            |known: Option<_>| known.or_else(|| stored.next()).expect("each missing key was read");
        Ok(known.into_iter().map(or_stored).collect())
    }

    /// Returns the records with `from <= key < to`. After an error, the caller must not read on.
    pub(crate) fn scan(&self, from: &[u8], to: &[u8], tier: ReadTier) -> Result<StateIterator, ReadError> {
        self.scan_in(ScanDirection::Forward, from, to, tier)
    }

    /// Works like [`Replica::scan`], in either direction.
    pub(crate) fn scan_in(
        &self,
        direction: ScanDirection,
        from: &[u8],
        to: &[u8],
        tier: ReadTier,
    ) -> Result<StateIterator, ReadError> {
        self.scan_skipping(Deletions::NONE, direction, (from, to), tier)
    }

    /// Returns the records of the current versions of the keys with `from <= key < to`. It may leave out the deletions
    /// up to the timestamp `until`.
    pub(crate) fn current_versions(
        &self,
        until: u64,
        direction: ScanDirection,
        (from, to): (&[u8], &[u8]),
        tier: ReadTier,
    ) -> Result<StateIterator, ReadError> {
        let [from, to] = [from, to].map(|bound| current_key(shortened(bound)));
        self.scan_skipping(Deletions { until, decode: Version::deleted_at }, direction, (&from, &to), tier)
    }

    fn scan_skipping(
        &self,
        deletions: Deletions,
        direction: ScanDirection,
        (from, to): (&[u8], &[u8]),
        tier: ReadTier,
    ) -> Result<StateIterator, ReadError> {
        if from >= to {
            return Ok(Box::new(std::iter::empty()));
        }
        let state = self.read();
        let unwritten = state.unwritten.range(direction, from, to);
        let store = state.store.clone();
        drop(state);
        let stored = store.scan_skipping(deletions, direction, (from, Some(to)), tier)?;
        Ok(match unwritten {
            Some(unwritten) => unwritten.over(stored),
            None => stored,
        })
    }

    /// Returns the first result of `find` for the history records with `after < timestamp <= until`.
    ///
    /// With `ReadTier::Memory`, only the window is searched: the stored history can be long.
    pub(crate) fn search_history<T>(
        &self,
        (mut after, until): (u64, u64),
        tier: ReadTier,
        mut find: impl FnMut(&HistoryRecord) -> Option<T>,
    ) -> Result<Option<T>, KvError> {
        while after < until {
            let state = self.read();
            let start = state.window.start();
            if after < start {
                drop(state);
                self.confirm(after)?;
                if tier == ReadTier::Memory {
                    return Err(KvError::WouldBlock);
                }
                let end = start.min(until);
                let records = self.scan(&history_key(after + 1, 0), &history_key(end + 1, 0), tier)?;
                self.confirm(after)?;
                for record in records {
                    let (key, value) = record?;
                    if let Some(found) = find(&HistoryRecord::decode(&key, value)?) {
                        return Ok(Some(found));
                    }
                }
                after = end;
                continue;
            }
            let mut records = Vec::new();
            let mut changes = 0;
            let mut is_complete = true;
            for record in state.window.after(after).take_while(|record| record.timestamp <= until) {
                if changes >= CHANGES_PER_LOCK && record.timestamp > after {
                    is_complete = false;
                    break;
                }
                records.push(record.clone());
                changes += record.change_count.max(1);
                after = record.timestamp;
            }
            // `find` may read a file.
            drop(state);
            if let Some(found) = records.iter().find_map(&mut find) {
                return Ok(Some(found));
            } else if is_complete {
                break;
            }
        }
        Ok(None)
    }

    /// Makes the effect of an entry visible.
    pub(crate) fn publish(&self, update: Update) {
        let changes_endings = update.prepared.is_some() || !update.decisions.is_empty();
        let mut state = self.write();
        if update.horizon > self.horizon() {
            assert!(update.horizon <= self.newest(), "garbage collection keeps the newest snapshot");
            debug_assert!(
                state.resident.prepared.values().all(|part| part.after >= update.horizon),
                "garbage collection passes no prepared part"
            );
            self.horizon.store(update.horizon, SeqCst);
            state.window.advance(update.horizon);
        }
        state.watch.take_if(|watch| !update.records.iter().all(|(key, _)| watch.add(key)));
        let read_ahead = state.read_ahead.get_mut();
        update
            .records
            .iter()
            .filter(|(key, _)| key[0] == CURRENT)
            .for_each(|(key, _)| read_ahead.forget(key));
        state.unwritten.set_all(update.records);
        state.bytes = state.bytes.saturating_add_signed(update.added_bytes);
        let Resident { queues, prepared, decisions, bounds, map } = &mut state.resident;
        if update.bounds.is_some() {
            *bounds = update.bounds;
        }
        if let Some(range) = update.new_range {
            debug_assert_eq!(self.id, RangeId::FIRST, "only the first range has the map");
            Arc::make_mut(map).add(range);
            self.has_splits.store(true, SeqCst);
        }
        set_all(queues, update.queues);
        debug_assert!(
            update.decisions.iter().all(|(attempt, new)| decisions
                .get(attempt)
                .zip(new.as_ref())
                .is_none_or(|(old, new)| old.is_pending && old.timestamp == new.timestamp)),
            "a decision never changes, unless it is pending"
        );
        set_all(decisions, update.decisions);
        set_all(prepared, update.prepared);
        self.has_prepared.store(!prepared.is_empty(), SeqCst);
        debug_assert!(
            update
                .authority
                .is_none_or(|new| new.epoch >= state.authority.epoch && new.bound >= state.authority.bound),
            "the epoch and the bound of timestamps never fall"
        );
        state.authority = update.authority.unwrap_or(state.authority);
        if let Some(last) = update.history.last() {
            debug_assert!(last.timestamp > self.horizon(), "nothing commits before the horizon");
            debug_assert!(
                update.history.iter().all(|it| it.timestamp == last.timestamp),
                "an entry has one timestamp"
            );
            self.newest.fetch_max(last.timestamp, SeqCst);
        }
        update.history.into_iter().for_each(|record| state.window.push(record));
        self.index.fetch_add(1, SeqCst);
        drop(state);
        self.advanced.notify_waiters();
        if changes_endings {
            self.endings_changed.notify_waiters();
        }
    }

    /// Passes the records of all updates since the last call to the cluster, with the progress if it is new.
    pub(crate) fn finish_batch(&self, progress: Option<Progress>, changes: &mut StateChanges) {
        if let Some(progress) = progress {
            self.write().unwritten.set(Bytes::from_static(PROGRESS_KEY), Some(progress.encode().into()));
        }
        self.read().unwritten.write(changes);
        let written = self.write().unwritten.finish_batch();
        drop(written);
    }

    /// Frees the records that were read for commits which have not come, and perhaps some whose commits are still to come.
    pub(crate) fn free_read_ahead(&self) {
        let kept = mem::take(&mut *self.read().read_ahead.lock());
        drop(kept);
    }

    /// Frees the last batch if the store has written it. Otherwise a large commit would stay in memory until
    /// the next entry. The store writes a batch atomically, so its progress record stands for all of it.
    pub(crate) fn free_written_batch(&self) {
        let batch = self.read().unwritten.finished();
        if let Some(progress) = batch.get(PROGRESS_KEY)
            && self.store().get(PROGRESS_KEY, ReadTier::Memory).is_ok_and(|stored| stored == *progress)
        {
            self.write().unwritten.forget(&batch);
        }
    }

    pub(crate) fn stored_progress(store: &dyn StateStore) -> Result<Progress, Error> {
        let stored = store.get(PROGRESS_KEY, ReadTier::Disk)?;
        Ok(stored.map(|record| Progress::decode(&record)).transpose()?.unwrap_or_default())
    }

    /// Replaces the whole state by `store`, and reads the window and the resident records back from it.
    pub(crate) fn restore(&self, store: Arc<dyn StateStore>, settings: &Settings) -> Result<(), Error> {
        let progress = Replica::stored_progress(&*store)?;
        let mut window = ConflictWindow::new(self.id, progress.window_start, settings.window_changes);
        if !is_injected!(settings.injected_bug, InjectedKvBug::LoseWindow) {
            let from = history_key(progress.window_start.saturating_add(1), 0);
            for record in store.scan(&from, Some(&history_key(u64::MAX, 0)), ReadTier::Disk)? {
                let (key, value) = record?;
                // A slice would keep the whole block of the store in memory.
                window.push(HistoryRecord::decode(&key, Bytes::copy_from_slice(&value))?);
            }
        }
        let resident = Resident::load(&*store)?;
        let authority = progress.authority;
        let mut state = self.write();
        if progress.index < self.index() {
            self.readable_until.store(0, SeqCst);
        }
        self.has_prepared.store(!resident.prepared.is_empty(), SeqCst);
        self.has_splits.store(!resident.map.is_empty(), SeqCst);
        let replaced = mem::replace(
            &mut *state,
            State {
                store,
                unwritten: Unwritten::default(),
                read_ahead: Mutex::default(),
                window,
                resident,
                authority,
                bytes: progress.bytes,
                watch: None,
            },
        );
        self.newest.store(progress.newest, SeqCst);
        self.horizon.store(progress.horizon, SeqCst);
        self.index.store(progress.index, SeqCst);
        drop((state, replaced));
        self.advanced.notify_waiters();
        self.endings_changed.notify_waiters();
        Ok(())
    }

    /// Returns the memory use of the window, the kept records and the prepared parts. The unwritten records are left out, because the store soon holds
    /// and counts them.
    pub(crate) fn memory_bytes(&self) -> usize {
        let state = self.read();
        let read_ahead_bytes = state.read_ahead.lock().memory_bytes();
        state.window.memory_bytes()
            + read_ahead_bytes
            + state.watch.as_ref().map_or(0, |watch| watch.memory_bytes)
            + state.resident.prepared.values().map(|part| part.memory_bytes()).sum::<usize>()
    }

    #[cfg(test)]
    pub(crate) fn window(&self) -> ConflictWindow {
        self.read().window.clone()
    }
}

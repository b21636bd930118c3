//! Holds the state of the local replica, which one thread changes while many threads read it.
//!
//! A reader looks at the unwritten records first, and then at the store, without a lock. The store may be
//! newer by then, which does no harm because versions have timestamps. Only garbage collection removes what a
//! reader needs, so a reader compares its snapshot with the horizon *after* it has read.

use std::{
    collections::BTreeMap,
    mem,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering::SeqCst},
    },
};

use api::{EmptyStateStore, ReadError, ReadTier, StateChanges, StateIterator, StateStore};
use bytes::Bytes;
use core_types::{Error, ScanDirection, is_injected};
use runtime::sync::{RwLock, RwLockReadGuard, RwLockWriteGuard};
use tokio::sync::Notify;

use crate::{
    error::KvError,
    records::{HistoryRecord, PROGRESS_KEY, Progress, QUEUES, QueueBounds, history_key, queue_key},
    settings::{InjectedKvBug, Settings},
    unwritten::Unwritten,
    window::ConflictWindow,
};

/// Number of changes after which a search of the window releases its read lock, so that entries can be applied.
const CHANGES_PER_LOCK: usize = 1_024;

/// The effect of one entry. Readers see all of it or none.
#[derive(Default)]
pub(crate) struct Update {
    records: Vec<(Bytes, Option<Bytes>)>,
    history: Vec<HistoryRecord>,
    /// The new bounds of queues. `None` stands for an empty one.
    queues: Vec<(Bytes, Option<QueueBounds>)>,
    /// The new horizon, or 0 if it stays.
    pub(crate) horizon: u64,
}

impl Update {
    pub(crate) fn put(&mut self, key: Vec<u8>, value: Bytes) {
        self.records.push((key.into(), Some(value)));
    }

    pub(crate) fn remove(&mut self, key: impl Into<Bytes>) {
        self.records.push((key.into(), None));
    }

    /// Adds the history records of one attempt, whose timestamp becomes the newest.
    pub(crate) fn set_history(&mut self, parts: Vec<HistoryRecord>) {
        for (part, record) in (0..).zip(&parts) {
            self.put(history_key(record.timestamp, part), record.encoded.clone());
        }
        self.history = parts;
    }

    pub(crate) fn set_queue(&mut self, queue: &[u8], bounds: Option<QueueBounds>) {
        self.records.push((queue_key(queue).into(), bounds.as_ref().map(QueueBounds::encode)));
        self.queues.push((Bytes::copy_from_slice(queue), bounds));
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.records.is_empty()
    }
}

struct State {
    store: Arc<dyn StateStore>,
    unwritten: Unwritten,
    window: ConflictWindow,
    /// The queues that are not empty.
    queues: BTreeMap<Bytes, QueueBounds>,
}

/// The records of this node, as they are after the last applied entry.
pub(crate) struct Replica {
    state: RwLock<State>,
    /// `newest` and `horizon` (see [`Progress`]) change only under the write lock.
    newest: AtomicU64,
    horizon: AtomicU64,
    /// Wakes the tasks that wait for a newer timestamp.
    pub(crate) advanced: Notify,
    /// Wakes the one task that reads the queues.
    pub(crate) queues_changed: Notify,
}

impl Replica {
    pub(crate) fn new() -> Replica {
        let (store, window) = (Arc::new(EmptyStateStore), ConflictWindow::new(0, 0));
        let state =
            RwLock::new(State { store, unwritten: Unwritten::default(), window, queues: BTreeMap::new() });
        Replica {
            state,
            newest: AtomicU64::new(0),
            horizon: AtomicU64::new(0),
            advanced: Notify::new(),
            queues_changed: Notify::new(),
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

    pub(crate) fn progress(&self) -> Progress {
        Progress { newest: self.newest(), window_start: self.read().window.start(), horizon: self.horizon() }
    }

    pub(crate) fn store(&self) -> Arc<dyn StateStore> {
        self.read().store.clone()
    }

    pub(crate) fn queue(&self, queue: &[u8]) -> Option<QueueBounds> {
        self.read().queues.get(queue).copied()
    }

    pub(crate) fn queues(&self) -> BTreeMap<Bytes, QueueBounds> {
        self.read().queues.clone()
    }

    /// Fails unless the records that were read before this call were complete for `snapshot`.
    pub(crate) fn confirm(&self, snapshot: u64) -> Result<(), KvError> {
        if snapshot < self.horizon() {
            Err(KvError::SnapshotTooOld)
        } else if snapshot > self.newest() {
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
        if from >= to {
            return Ok(Box::new(std::iter::empty()));
        }
        let state = self.read();
        let (unwritten, store) = (state.unwritten.range(direction, from, to), state.store.clone());
        drop(state);
        let stored = store.scan_in(direction, from, Some(to), tier)?;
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
            let (mut changes, mut is_complete) = (0, true);
            for record in state.window.after(after).take_while(|record| record.timestamp <= until) {
                if changes >= CHANGES_PER_LOCK && record.timestamp > after {
                    is_complete = false;
                    break;
                }
                if let Some(found) = find(record) {
                    return Ok(Some(found));
                }
                changes += record.change_count.max(1);
                after = record.timestamp;
            }
            if is_complete {
                break;
            }
        }
        Ok(None)
    }

    /// Makes the effect of an entry visible.
    pub(crate) fn publish(&self, update: Update) {
        let mut state = self.write();
        if update.horizon > self.horizon() {
            self.horizon.store(update.horizon, SeqCst);
            state.window.advance(update.horizon);
        }
        update.records.into_iter().for_each(|(key, value)| state.unwritten.set(key, value));
        if let Some(last) = update.history.last() {
            self.newest.store(last.timestamp, SeqCst);
        }
        update.history.into_iter().for_each(|record| state.window.push(record));
        for (queue, bounds) in update.queues {
            match bounds {
                Some(bounds) => state.queues.insert(queue, bounds),
                None => state.queues.remove(&queue),
            };
        }
        drop(state);
        self.advanced.notify_waiters();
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

    /// Replaces the whole state by `store`, and reads the window and the bounds of queues back from it.
    pub(crate) fn restore(&self, store: Arc<dyn StateStore>, settings: &Settings) -> Result<(), Error> {
        let stored = store.get(PROGRESS_KEY, ReadTier::Disk)?;
        let progress = stored.map(|record| Progress::decode(&record)).transpose()?.unwrap_or_default();
        let mut window = ConflictWindow::new(progress.window_start, settings.window_changes);
        if !is_injected!(settings.injected_bug, InjectedKvBug::LoseWindow) {
            let from = history_key(progress.window_start.saturating_add(1), 0);
            for record in store.scan(&from, Some(&history_key(u64::MAX, 0)), ReadTier::Disk)? {
                let (key, value) = record?;
                // A slice would keep the whole block of the store in memory.
                window.push(HistoryRecord::decode(&key, Bytes::copy_from_slice(&value))?);
            }
        }
        let mut queues = BTreeMap::new();
        for record in store.scan(&[QUEUES], Some(&[QUEUES + 1]), ReadTier::Disk)? {
            let (key, value) = record?;
            queues.insert(Bytes::copy_from_slice(&key[1..]), QueueBounds::decode(&value)?);
        }
        let mut state = self.write();
        let replaced =
            mem::replace(&mut *state, State { store, unwritten: Unwritten::default(), window, queues });
        self.newest.store(progress.newest, SeqCst);
        self.horizon.store(progress.horizon, SeqCst);
        drop((state, replaced));
        self.advanced.notify_waiters();
        Ok(())
    }

    /// Returns the memory use of the window. The unwritten records are left out, because the store soon holds
    /// and counts them.
    pub(crate) fn memory_bytes(&self) -> usize {
        self.read().window.memory_bytes()
    }

    #[cfg(test)]
    pub(crate) fn window(&self) -> ConflictWindow {
        self.read().window.clone()
    }
}

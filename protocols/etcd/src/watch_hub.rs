//! Distributes the events of changed keys to the watch streams of this node.
//!
//! [`WatchHub::publish`] runs while an entry is applied. So it only finds the watchers of the changed keys, and adds
//! the events to the queues of their streams. All queues share one copy of the events.
//!
//! A queue has a limit. If the client reads too slowly, the queue drops all its events. The stream later reads them
//! from the history ([`crate::key_store::KeyStore::events`]), as for a watcher that begins in the past. A slow client
//! therefore needs little memory, and delays neither writes nor other clients.

mod watcher_index;

use std::{
    mem,
    sync::{
        Arc,
        atomic::{AtomicI64, Ordering},
    },
};

use api::KeyInterval;
use metrics::{Gauge, gauge};
use prost::Message;
use runtime::{
    deferred_wakeups::{self, DeferredWakeup},
    sync::{Mutex, MutexGuard, RwLock, RwLockReadGuard, RwLockWriteGuard},
};
use tokio::sync::Notify;

use crate::{key_store::RevisionEvents, messages::Event, settings::Settings};
use watcher_index::{WatcherIndex, contains_key};

/// Approximate memory use of a watcher without its keys, in bytes.
const WATCHER_BYTES: usize = 400;

/// All watchers of this node; see the [module](self).
pub(crate) struct WatchHub {
    state: RwLock<HubState>,
    /// Memory limit of each queue, in bytes.
    max_queue_bytes: usize,
    /// Memory limit of all watchers together, in bytes.
    max_watcher_bytes: usize,
    watcher_gauge: Gauge,
}

#[derive(Default)]
struct HubState {
    /// Revision of the last events.
    revision: i64,
    watchers: WatcherIndex,
    watcher_bytes: usize,
}

/// A watcher of a stream.
struct Watcher {
    id: i64,
    keys: KeyInterval,
    queue: Arc<EventQueue>,
    /// Revision of the events that were added to the queue last. A revision may contain several events for a watcher.
    queued_revision: AtomicI64,
}

impl Watcher {
    fn new(id: i64, keys: KeyInterval, queue: Arc<EventQueue>) -> Watcher {
        Watcher { id, keys, queue, queued_revision: AtomicI64::new(0) }
    }

    /// Returns the approximate memory use. The index stores a part of the keys again.
    fn bytes(&self) -> usize {
        WATCHER_BYTES + 2 * self.keys.start.len() + self.keys.end.as_ref().map_or(0, Vec::len)
    }
}

/// Registration of a watcher. The watcher is removed when this value is dropped.
pub(crate) struct WatcherRegistration {
    hub: Arc<WatchHub>,
    watcher: Arc<Watcher>,
}

impl WatcherRegistration {
    pub(crate) fn keys(&self) -> &KeyInterval {
        &self.watcher.keys
    }

    pub(crate) fn watches(&self, key: &[u8]) -> bool {
        contains_key(&self.watcher.keys, key)
    }
}

impl Drop for WatcherRegistration {
    fn drop(&mut self) {
        let mut state = self.hub.write();
        state.watchers.remove(&self.watcher);
        state.watcher_bytes -= self.watcher.bytes();
        self.hub.watcher_gauge.decrement(1.0);
    }
}

/// Events for the watchers of one stream that the stream has not taken yet.
#[derive(Default)]
pub(crate) struct EventQueue {
    state: Mutex<QueueState>,
    /// Wakes the stream when there are events, or when events were dropped.
    has_news: Notify,
}

#[derive(Default)]
struct QueueState {
    events: Vec<(i64, Arc<RevisionEvents>)>,
    bytes: usize,
    dropped_from: Option<i64>,
}

/// Events that a stream has taken out of its queue.
pub(crate) struct EventBatch {
    /// Ids of watchers, each with a revision that contains events for it. The revisions are in order.
    pub(crate) events: Vec<(i64, Arc<RevisionEvents>)>,
    /// Revision from which on the queue has dropped events. `None` if it has dropped none.
    pub(crate) dropped_from: Option<i64>,
    /// The queue will receive no more events of this revision or earlier ones.
    pub(crate) revision: i64,
}

impl EventQueue {
    /// Waits until the queue has changed since the stream last took events from it. This method is cancel safe.
    pub(crate) async fn changed(&self) {
        self.has_news.notified().await;
    }

    fn lock(&self) -> MutexGuard<'_, QueueState> {
        self.state.lock()
    }

    /// Adds the events of a revision for a watcher. `bytes` is their size.
    fn push(self: &Arc<Self>, watcher: i64, events: &Arc<RevisionEvents>, bytes: usize, max_bytes: usize) {
        let mut state = self.lock();
        if state.dropped_from.is_some() {
            return;
        }
        if state.bytes + bytes > max_bytes {
            drop(state);
            return self.drop_events(events.revision);
        }
        let was_empty = state.events.is_empty();
        state.events.push((watcher, events.clone()));
        state.bytes += bytes;
        drop(state);
        if was_empty {
            deferred_wakeups::defer_wakeup(self.clone());
        }
    }

    /// Drops all events, because those from `revision` on do not fit or are not known.
    fn drop_events(self: &Arc<Self>, revision: i64) {
        let mut state = self.lock();
        if state.dropped_from.is_some() {
            return;
        }
        let first = state.events.first().map_or(revision, |(_, events)| events.revision);
        *state = QueueState { dropped_from: Some(first), ..QueueState::default() };
        drop(state);
        deferred_wakeups::defer_wakeup(self.clone());
    }
}

impl DeferredWakeup for EventQueue {
    fn wake(self: Arc<Self>, _: bool) {
        self.has_news.notify_one();
    }
}

impl WatchHub {
    /// Creates a hub without watchers.
    pub(crate) fn new(settings: &Settings) -> WatchHub {
        WatchHub {
            state: RwLock::default(),
            max_queue_bytes: settings.watch_queue_bytes,
            max_watcher_bytes: settings.watch_bytes,
            watcher_gauge: gauge!("holdfast_etcd_watchers"),
        }
    }

    fn read(&self) -> RwLockReadGuard<'_, HubState> {
        self.state.read()
    }

    fn write(&self) -> RwLockWriteGuard<'_, HubState> {
        self.state.write()
    }

    /// Adds a watcher to a stream. From now on, the stream's queue receives the events of these keys under this `id`.
    /// Returns `None` if the watchers of this node take too much memory.
    pub(crate) fn register(
        self: &Arc<Self>,
        id: i64,
        keys: KeyInterval,
        queue: &Arc<EventQueue>,
    ) -> Option<WatcherRegistration> {
        let watcher = Arc::new(Watcher::new(id, keys, queue.clone()));
        let mut state = self.write();
        let watcher_bytes = state.watcher_bytes + watcher.bytes();
        if watcher_bytes > self.max_watcher_bytes {
            return None;
        }
        state.watcher_bytes = watcher_bytes;
        state.watchers.insert(watcher.clone());
        self.watcher_gauge.increment(1.0);
        Some(WatcherRegistration { hub: self.clone(), watcher })
    }

    /// Adds the events of the next revision to the queues of the streams that watch the changed keys.
    pub(crate) fn publish(&self, events: Arc<RevisionEvents>) {
        let mut state = self.write();
        state.revision = events.revision;
        let event_bytes = |event: &Event| mem::size_of::<Event>() + event.encoded_len();
        let mut bytes = 0;
        for key in events.events.iter().filter_map(|event| Some(&event.kv.as_ref()?.key)) {
            state.watchers.for_each(key, |watcher| {
                if watcher.queued_revision.swap(events.revision, Ordering::Relaxed) == events.revision {
                    return;
                }
                if bytes == 0 {
                    bytes = events.events.iter().map(event_bytes).sum();
                }
                watcher.queue.push(watcher.id, &events, bytes, self.max_queue_bytes);
            });
        }
    }

    /// Continues at `revision`, because a snapshot has replaced the keys or the revision has jumped ahead. The streams
    /// read the events in between from the history.
    pub(crate) fn reset(&self, revision: i64) {
        let mut state = self.write();
        let next = mem::replace(&mut state.revision, revision) + 1;
        state.watchers.all().for_each(|watcher| watcher.queue.drop_events(next));
    }

    /// Takes everything out of a stream's queue.
    pub(crate) fn take_events(&self, queue: &EventQueue) -> EventBatch {
        // No events are published while this lock is held, so the batch contains all events up to the revision.
        let state = self.read();
        let QueueState { events, dropped_from, .. } = mem::take(&mut *queue.lock());
        EventBatch { events, dropped_from, revision: state.revision }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn watchers_take_limited_memory_and_free_it_when_they_end() {
        let settings = Settings { watch_bytes: 2 * (WATCHER_BYTES + 4), ..Settings::default() };
        let hub = Arc::new(WatchHub::new(&settings));
        let queue = Arc::default();
        let register = || hub.register(1, KeyInterval::single(b"a"), &queue);
        let registrations = [register(), register(), register()];
        assert_eq!(registrations.map(|registration| registration.is_some()), [true, true, false]);
        let state = hub.read();
        assert_eq!((state.watchers.all().count(), state.watcher_bytes), (0, 0));
    }
}

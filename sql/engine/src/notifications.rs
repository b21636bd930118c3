//! Passes committed notifications to the sessions of this node that listen (ADR 62).
//!
//! A notification is a key that its transaction deletes in the first range. Each node reads these keys from the history of
//! its replica, so all nodes see the same ones in the order of their commits.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::Arc,
    time::Duration,
};

use core_types::MemoryReservation;
use kv::{ChangedKeys, KvClient, KvError, TransactionId};
use runtime::sync::Mutex;
use sql_types::{SqlError, SqlResult, SqlState};
use tokio::sync::{Notify, watch};

use crate::keys::{NOTIFICATION, split_notification_key};

/// PostgreSQL's limits for the name of a channel and for a payload, in bytes.
const MAX_CHANNEL_BYTES: usize = 63;
const MAX_PAYLOAD_BYTES: usize = 7_999;
/// Memory of a waiting notification without its text, in bytes.
const NOTIFICATION_BYTES: usize = 128;
/// Memory of the waiting notifications beyond which their session is ended.
pub(crate) const MAX_WAITING_BYTES: usize = 32 << 20;
/// Time after which the history is read again if a range had no leader.
const RETRY_TIME: Duration = Duration::from_millis(100);

/// A message of `NOTIFY`.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Notification {
    /// Name of the channel.
    pub channel: String,
    /// The text, which may be empty.
    pub payload: String,
    /// The number that `pg_backend_pid` returns in the session that has sent it.
    pub process_id: i32,
}

impl Notification {
    pub(crate) fn new(channel: &str, payload: &str, process_id: i32) -> SqlResult<Notification> {
        let problem = match (channel.len(), payload.len()) {
            (0, _) => "channel name cannot be empty",
            (bytes, _) if bytes > MAX_CHANNEL_BYTES => "channel name too long",
            (_, bytes) if bytes > MAX_PAYLOAD_BYTES => "payload string too long",
            _ => return Ok(Notification { channel: channel.into(), payload: payload.into(), process_id }),
        };
        Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, problem))
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        NOTIFICATION_BYTES + self.channel.len() + self.payload.len()
    }

    /// Returns the text for its key.
    pub(crate) fn encode(&self) -> String {
        format!("{} {} {}{}", self.process_id, self.channel.len(), self.channel, self.payload)
    }

    fn decode(text: &str) -> Option<Notification> {
        let mut parts = text.splitn(3, ' ');
        let (process_id, length) = (parts.next()?.parse().ok()?, parts.next()?.parse().ok()?);
        let (channel, payload) = parts.next()?.split_at_checked(length)?;
        Notification::new(channel, payload, process_id).ok()
    }
}

/// A session that listens, as the node knows it.
pub(crate) struct Listener {
    pub(crate) database: u32,
    /// Each channel, with the timestamp after which its notifications count.
    pub(crate) channels: BTreeMap<String, u64>,
    pub(crate) waiting: VecDeque<Arc<Notification>>,
    /// Accounts for `waiting`.
    pub(crate) memory: MemoryReservation,
    /// Gets a permit for each new notification.
    pub(crate) arrival: Arc<Notify>,
    /// Ends the session. That is the only way to tell it that it has missed notifications.
    pub(crate) termination: Arc<Notify>,
}

impl Listener {
    fn add(&mut self, notification: &Arc<Notification>) {
        let bytes = self.memory.bytes() + notification.memory_bytes();
        if bytes <= MAX_WAITING_BYTES && self.memory.try_resize(bytes) {
            self.waiting.push_back(notification.clone());
            metrics::counter!("holdfast_sql_notifications_delivered_total").increment(1);
            self.arrival.notify_one();
        } else {
            self.end();
        }
    }

    fn end(&mut self) {
        metrics::counter!("holdfast_sql_listeners_disconnected_total")
            .increment((!self.channels.is_empty()).into());
        self.channels.clear();
        self.termination.notify_one();
    }
}

#[derive(Default)]
struct ListenerTable {
    by_session: BTreeMap<TransactionId, Listener>,
    /// The latest timestamp for whose notifications a session waits.
    wanted: u64,
}

impl ListenerTable {
    fn want(&mut self, timestamp: u64) {
        self.wanted = self.wanted.max(timestamp);
    }
}

/// The sessions of a node that listen.
#[derive(Default)]
pub(crate) struct Listeners {
    table: Mutex<ListenerTable>,
    /// The timestamp up to which all listeners have got their notifications.
    position: watch::Sender<u64>,
    /// Wakes the task that reads the history.
    changed: Notify,
}

impl Listeners {
    /// Adds a listener, which gets no notifications from before the timestamp `now`.
    pub(crate) fn add(&self, session: TransactionId, listener: Listener, now: u64) {
        let listeners = &mut self.table.lock().by_session;
        if listeners.is_empty() {
            self.position.send_replace(now);
        }
        listeners.insert(session, listener);
        metrics::gauge!("holdfast_sql_listeners").increment(1);
        self.changed.notify_one();
    }

    pub(crate) fn remove(&self, session: TransactionId) {
        self.table.lock().by_session.remove(&session);
        metrics::gauge!("holdfast_sql_listeners").decrement(1);
    }

    pub(crate) fn with<T>(&self, session: TransactionId, body: impl FnOnce(&mut Listener) -> T) -> Option<T> {
        self.table.lock().by_session.get_mut(&session).map(body)
    }

    /// Waits until the listeners have got all notifications up to a timestamp.
    pub(crate) async fn catch_up(&self, timestamp: u64) {
        if *self.position.borrow() < timestamp {
            self.table.lock().want(timestamp);
            self.changed.notify_one();
            // The sender lives as long as `self`.
            let _ = self.position.subscribe().wait_for(|position| *position >= timestamp).await;
        }
    }

    /// Reads the history while there are listeners. It never returns.
    pub(crate) async fn run_background(&self, client: &KvClient) {
        loop {
            let (is_unused, wanted, position) = {
                let table = self.table.lock();
                (table.by_session.is_empty(), table.wanted, *self.position.borrow())
            };
            if is_unused {
                self.changed.notified().await;
                continue;
            } else if wanted <= position {
                runtime::select! {
                    () = client.wait_for_commit(position) => {}
                    () = self.changed.notified() => continue,
                }
            }
            match client.changed_keys(NOTIFICATION, position, wanted).await {
                Err(KvError::Unavailable(_)) => runtime::time::sleep(RETRY_TIME).await,
                page => self.deliver(position, page.ok(), client),
            }
            runtime::task::yield_now().await;
        }
    }

    /// Passes on the notifications after the timestamp `after`. Without a page, they are lost, and all listeners are ended.
    fn deliver(&self, after: u64, page: Option<ChangedKeys>, client: &KvClient) {
        let listeners = &mut self.table.lock().by_session;
        // A new first listener has moved the position meanwhile.
        if *self.position.borrow() != after {
            return;
        }
        let Some(ChangedKeys { keys, until }) = page else {
            listeners.values_mut().for_each(Listener::end);
            self.position.send_replace(client.begin_local().snapshot_timestamp());
            return;
        };
        let decode = |(timestamp, key): &(u64, Vec<u8>)| {
            let (database, text) = split_notification_key(key)?;
            Some((*timestamp, database, Arc::new(Notification::decode(text)?)))
        };
        let all = Vec::from_iter(keys.iter().filter_map(decode));
        let channels = BTreeSet::from_iter(
            all.iter().map(|(_, database, notification)| (*database, &notification.channel)),
        );
        for listener in listeners.values_mut() {
            if !channels.iter().any(|(database, name)| {
                *database == listener.database && listener.channels.contains_key(*name)
            }) {
                continue;
            }
            for (timestamp, database, notification) in &all {
                if *database == listener.database
                    && listener.channels.get(&notification.channel).is_some_and(|since| since < timestamp)
                {
                    listener.add(notification);
                }
            }
        }
        self.position.send_replace(until);
    }
}

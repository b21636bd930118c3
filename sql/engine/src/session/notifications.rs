//! Runs `LISTEN` and `UNLISTEN`, and keeps the notifications of a transaction until its commit.

use std::{collections::BTreeSet, sync::Arc, time::Duration};

use kv::TransactionId;
use sql_types::{SqlError, SqlResult, SqlState};
use tokio::sync::Notify;

use super::{SqlSession, control::lost_error};
use crate::{
    interruption::sql_error,
    keys::notification_key,
    limits::{QueryMemory, Reservation},
    notifications::{Listener, Listeners, MAX_WAITING_BYTES, Notification},
};

/// Maximum number of channels to which a session listens.
const MAX_CHANNELS: usize = 1000;
/// Maximum memory of the notifications of one transaction. It alone must not end a listener.
const MAX_SENT_BYTES: usize = MAX_WAITING_BYTES / 2;
/// Time for which the end of a transaction waits for the notifications before it. Later, they arrive while the session is idle.
const CATCH_UP_TIME: Duration = Duration::from_millis(500);

/// The names of the channels to which a session listens. A clone serves to restore them after a rollback.
pub(super) type Channels = Arc<BTreeSet<String>>;

/// The different notifications of a transaction, in their order.
#[derive(Default)]
pub(super) struct SentNotifications {
    list: Vec<Arc<Notification>>,
    known: BTreeSet<Arc<Notification>>,
    bytes: usize,
    memory: Option<Reservation>,
}

impl SentNotifications {
    /// Returns the position for [`SentNotifications::roll_back_to`].
    pub(super) fn position(&self) -> usize {
        self.list.len()
    }

    pub(super) fn add(&mut self, notification: Notification, pool: &QueryMemory) -> SqlResult<()> {
        let notification = Arc::new(notification);
        if self.known.insert(notification.clone()) {
            self.bytes += notification.memory_bytes();
            self.list.push(notification);
        }
        if self.bytes > MAX_SENT_BYTES {
            let message =
                format!("the notifications of a transaction can have at most {} MiB", MAX_SENT_BYTES >> 20);
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
        }
        self.memory.get_or_insert_with(|| pool.reservation()).resize(self.bytes)
    }

    pub(super) fn roll_back_to(&mut self, position: usize) {
        for notification in self.list.drain(position..) {
            self.bytes -= notification.memory_bytes();
            self.known.remove(&notification);
        }
    }
}

/// Keeps a session among the listeners of its node.
pub(super) struct Subscription {
    listeners: Arc<Listeners>,
    session: TransactionId,
    arrival: Arc<Notify>,
    /// `true` if the session has sent notifications that this node may not know of yet.
    has_sent: bool,
}

impl Drop for Subscription {
    fn drop(&mut self) {
        self.listeners.remove(self.session);
    }
}

impl SqlSession {
    /// Runs `LISTEN`. The node collects the notifications from now on, and forgets them if the transaction rolls back.
    pub(super) async fn listen(&mut self, channel: &str) -> SqlResult<()> {
        if self.channels.len() >= MAX_CHANNELS {
            let message = format!("a session can listen to at most {MAX_CHANNELS} channels");
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message));
        }
        let now =
            self.supervisor.wait_for(self.client.begin()).await?.map_err(sql_error)?.snapshot_timestamp();
        let (listeners, session) = (&self.engine.listeners, self.client.session().unwrap_or_default());
        if self.subscription.is_none() {
            let arrival = Arc::new(Notify::new());
            let listener = Listener {
                database: self.state.schema.database.oid,
                channels: Default::default(),
                waiting: Default::default(),
                memory: self.services.memory.keep(0, 0)?,
                arrival: arrival.clone(),
                termination: self.termination.clone(),
            };
            listeners.add(session, listener, now);
            self.subscription =
                Some(Subscription { listeners: listeners.clone(), session, arrival, has_sent: false });
        }
        // A transaction could otherwise add any number of channels, by removing each again.
        let count = listeners.with(session, |listener| {
            listener.channels.entry(channel.to_owned()).or_insert(now);
            listener.channels.len()
        });
        if count > Some(2 * MAX_CHANNELS) {
            return Err(SqlError::new(
                SqlState::PROGRAM_LIMIT_EXCEEDED,
                "the transaction has listened to too many channels",
            ));
        }
        Arc::make_mut(&mut self.channels).insert(channel.to_owned());
        Ok(())
    }

    /// Runs `UNLISTEN` for one channel, or for all.
    pub(super) fn unlisten(&mut self, channel: Option<&str>) {
        if !self.channels.is_empty() {
            Arc::make_mut(&mut self.channels).retain(|own| channel.is_some_and(|channel| own != channel));
        }
    }

    /// Lets the node forget the channels that the ended transaction has left.
    pub(super) fn update_subscription(&mut self) {
        self.subscription.take_if(|_| self.channels.is_empty());
        if let Some(Subscription { listeners, session, .. }) = &self.subscription {
            listeners
                .with(*session, |listener| listener.channels.retain(|name, _| self.channels.contains(name)));
        }
    }

    /// Adds the notifications to the transaction, just before its commit.
    pub(super) fn write_notifications(&mut self) -> SqlResult<()> {
        let (database, block) = (self.state.schema.database.oid, self.block());
        let transaction = &mut block.open.as_mut().ok_or_else(lost_error)?.transaction;
        for (notification, number) in block.notifications.list.iter().zip(0..) {
            transaction
                .delete(notification_key(database, transaction.id(), number, &notification.encode()))
                .map_err(sql_error)?;
        }
        self.subscription.iter_mut().for_each(|subscription| subscription.has_sent = true);
        Ok(())
    }

    /// Waits briefly for the notifications that were committed so far, as far as this node knows them. That includes the session's own.
    pub(super) async fn catch_up_with_notifications(&mut self) {
        let Some(subscription) = &mut self.subscription else { return };
        let (has_sent, client) = (std::mem::take(&mut subscription.has_sent), &self.client);
        let catch_up = async {
            let newest = if has_sent { client.begin().await.ok() } else { None };
            subscription
                .listeners
                .catch_up(newest.unwrap_or_else(|| client.begin_local()).snapshot_timestamp())
                .await;
        };
        runtime::time::timeout(CATCH_UP_TIME, catch_up).await;
    }

    /// Removes and returns the next notification. There is none during a transaction.
    pub fn take_notification(&mut self) -> Option<Arc<Notification>> {
        let Subscription { listeners, session, .. } =
            self.subscription.as_ref().filter(|_| self.block.is_none())?;
        let take = |listener: &mut Listener| {
            while let Some(next) = listener.waiting.pop_front() {
                listener.memory.resize(listener.memory.bytes() - next.memory_bytes());
                if self.channels.contains(&next.channel) {
                    return Some(next);
                }
            }
            listener.waiting.shrink_to_fit();
            None
        };
        listeners.with(*session, take)?
    }

    /// Returns what gets a permit when a notification arrives, if the session listens and is between two transactions.
    pub fn notification_signal(&self) -> Option<Arc<Notify>> {
        Some(self.subscription.as_ref().filter(|_| self.block.is_none())?.arrival.clone())
    }
}

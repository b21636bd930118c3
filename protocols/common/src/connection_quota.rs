//! Limits the connections of all listeners of a process together, because they share its file descriptors.
//!
//! A client that has not logged in yet is a [`PendingLogin`]. If no connection is free, the server disconnects the client
//! that has waited for its login the longest, and accepts the new one. It also disconnects clients if those without a
//! login use too much memory. For a client that need not log in, the first complete request counts as the login.
//!
//! An *anonymous* client reads public data on a node that needs logins. Such clients have no time limit, but keep only
//! connections that no user needs. They share these equally with the clients that wait for their login.

use std::{
    cmp::Reverse,
    collections::BTreeMap,
    pin::pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use core_types::{MemoryPool, MemoryReservation};
use runtime::sync::{Mutex, MutexGuard};
use tokio::sync::{Notify, OwnedSemaphorePermit, Semaphore};

use crate::{
    MemoryBudget,
    deadline::{Deadline, after},
};

/// Number of bytes that each child pool may reserve even if other pools have filled their parent.
const GUARANTEED_BYTES: usize = 4 << 20;

/// Limits the number of connections that several listeners have together, and the memory of their clients. Clones share the limits.
#[derive(Clone, Debug)]
pub struct ConnectionQuota(Arc<Quota>, MemoryPool);

#[derive(Debug)]
struct Quota {
    connections: Arc<Semaphore>,
    pending: Mutex<PendingLogins>,
    /// Notified when a connection ends, and when a client logs in.
    changed: Notify,
}

/// The clients that have not logged in yet.
#[derive(Debug, Default)]
struct PendingLogins {
    /// By protocol, and in the order in which they connected.
    clients: BTreeMap<ClientKey, PendingClient>,
    /// The anonymous clients in the same order. They are not in `clients`.
    anonymous: BTreeMap<ClientKey, PendingClient>,
    last: u64,
}

/// Protocol of a client, and its number among all clients.
type ClientKey = (&'static str, u64);

#[derive(Debug)]
struct PendingClient {
    /// Notified when the client must leave, because others need its connection or its memory.
    disconnected: Arc<Notify>,
    budget: Arc<MemoryBudget>,
    memory: MemoryReservation,
}

impl PendingLogins {
    /// Returns the clients of a protocol, oldest first.
    fn of(&self, protocol: &'static str) -> impl Iterator<Item = (&ClientKey, &PendingClient)> {
        self.clients.range((protocol, 0)..=(protocol, u64::MAX))
    }

    fn remove(&mut self, client: ClientKey) -> Option<PendingClient> {
        self.clients.remove(&client).or_else(|| self.anonymous.remove(&client))
    }

    /// Disconnects a client. Returns false if there is none.
    fn disconnect(&mut self, client: Option<ClientKey>) -> bool {
        let removed = client.and_then(|client| self.remove(client));
        removed.inspect(|client| client.disconnected.notify_one()).is_some()
    }
}

impl Default for ConnectionQuota {
    /// Creates a quota that never refuses a connection.
    fn default() -> ConnectionQuota {
        ConnectionQuota::new(Semaphore::MAX_PERMITS)
    }
}

impl ConnectionQuota {
    /// Creates a quota of `max` connections.
    pub fn new(max: usize) -> ConnectionQuota {
        let connections = Arc::new(Semaphore::new(max));
        ConnectionQuota(
            Arc::new(Quota { connections, pending: Mutex::default(), changed: Notify::new() }),
            MemoryPool::default(),
        )
    }

    /// Returns the quota with `memory` as the parent of all memory that its clients take.
    #[must_use]
    pub fn with_memory(self, memory: MemoryPool) -> ConnectionQuota {
        ConnectionQuota(self.0, memory)
    }

    /// Returns the parent of all memory that the clients take.
    pub fn memory(&self) -> &MemoryPool {
        &self.1
    }

    /// Creates a pool for one kind of work, which takes at most `limit_bytes` of the clients' memory.
    pub fn memory_part(&self, limit_bytes: usize) -> MemoryPool {
        self.1.part(limit_bytes, GUARANTEED_BYTES)
    }

    /// Creates the budget of one listener's connections. Each listener may exceed the clients' memory by a sixteenth of it.
    pub(crate) fn memory_budget(&self, limit_bytes: usize) -> MemoryBudget {
        MemoryBudget::of(self.memory_part(limit_bytes), self.1.limit() / 16)
    }

    /// Returns the permits for a new connection: one of the quota, and one of the listener. If none is free,
    /// disconnects clients that have not logged in, and waits for their permits. Returns `None` if there are no such
    /// clients.
    pub(crate) async fn admit(
        &self,
        protocol: &'static str,
        listener: &Arc<Semaphore>,
    ) -> Option<ConnectionPermit> {
        loop {
            let mut changed = pin!(self.0.changed.notified());
            changed.as_mut().enable();
            let listener_permit = listener.clone().try_acquire_owned().ok();
            let is_listener_full = listener_permit.is_none();
            match (listener_permit, self.0.connections.clone().try_acquire_owned().ok()) {
                (Some(listener_permit), Some(process_permit)) => {
                    let permits = Some([listener_permit, process_permit]);
                    return Some(ConnectionPermit { permits, quota: self.clone() });
                }
                // If only one of the two permits was free, it is returned here.
                _ if !self.disconnect_oldest(protocol, is_listener_full) => return None,
                _ => {}
            }
            changed.await;
        }
    }

    /// Disconnects the client of `protocol` that has waited for its login the longest. If there is none, and not
    /// `only_this_protocol`, disconnects one of another protocol. Returns false if there is none either.
    /// Anonymous clients go first, unless they are fewer than the others.
    fn disconnect_oldest(&self, protocol: &'static str, only_this_protocol: bool) -> bool {
        let mut pending = self.pending();
        let mut groups = [&pending.anonymous, &pending.clients];
        groups.sort_by_key(|group| Reverse(group.len()));
        let oldest = groups.into_iter().find_map(|group| {
            let own = group.range((protocol, 0)..=(protocol, u64::MAX)).next();
            own.or(group.first_key_value().filter(|_| !only_this_protocol)).map(|(client, _)| *client)
        });
        pending.disconnect(oldest)
    }

    fn pending(&self) -> MutexGuard<'_, PendingLogins> {
        self.0.pending.lock()
    }
}

/// Permits for one connection. They are returned when this value is dropped.
pub(crate) struct ConnectionPermit {
    permits: Option<[OwnedSemaphorePermit; 2]>,
    quota: ConnectionQuota,
}

impl Drop for ConnectionPermit {
    fn drop(&mut self) {
        self.permits = None;
        self.quota.0.changed.notify_waiters();
    }
}

/// A client that has connected, but has not logged in yet. If clients need not log in, it has not sent a complete
/// request yet.
#[derive(Debug)]
pub(crate) struct PendingLogin {
    quota: ConnectionQuota,
    client: ClientKey,
    disconnected: Arc<Notify>,
    has_login: AtomicBool,
    is_anonymous: AtomicBool,
}

impl PendingLogin {
    /// Registers a new client. `budget` is the memory budget of its protocol.
    pub(crate) fn new(
        quota: &ConnectionQuota,
        protocol: &'static str,
        budget: Arc<MemoryBudget>,
    ) -> Arc<PendingLogin> {
        let (quota, disconnected) = (quota.clone(), Arc::new(Notify::new()));
        let client = {
            let mut pending = quota.pending();
            pending.last += 1;
            let client = (protocol, pending.last);
            let (disconnected, memory) = (disconnected.clone(), budget.before_login().reserve(0));
            pending.clients.insert(client, PendingClient { disconnected, budget, memory });
            client
        };
        Arc::new(PendingLogin {
            quota,
            client,
            disconnected,
            has_login: false.into(),
            is_anonymous: false.into(),
        })
    }

    /// Counts memory that the client uses, until it has logged in. If the clients of a protocol without a login use too
    /// much, the one that uses the most is disconnected, unless it is the only one.
    pub(crate) fn use_memory(&self, bytes: usize) {
        if self.is_admitted() {
            return;
        }
        let mut pending = self.quota.pending();
        let Some(own) = pending.clients.get_mut(&self.client) else { return };
        own.memory.resize(own.memory.bytes() + bytes);
        if own.budget.is_over_before_login() && pending.of(self.client.0).nth(1).is_some() {
            let largest = pending.of(self.client.0).min_by_key(|(_, client)| Reverse(client.memory.bytes()));
            let largest = largest.map(|(client, _)| *client);
            pending.disconnect(largest);
        }
    }

    /// Called when the client has logged in. From then on, it is disconnected only for reasons of its own.
    pub(crate) fn finish(&self) {
        if !self.has_login.swap(true, Ordering::Relaxed) {
            self.leave();
            // A new client may be waiting for this one to leave.
            self.quota.0.changed.notify_waiters();
        }
    }

    /// Makes the client an anonymous one, unless it has logged in.
    pub(crate) fn admit_anonymous(&self) {
        if self.is_admitted() {
            return;
        }
        self.is_anonymous.store(true, Ordering::Relaxed);
        let mut pending = self.quota.pending();
        if let Some(mut own) = pending.clients.remove(&self.client) {
            own.memory.resize(0);
            pending.anonymous.insert(self.client, own);
        }
    }

    /// Returns whether the client has logged in, or is an anonymous one.
    pub(crate) fn is_admitted(&self) -> bool {
        self.is_finished() || self.is_anonymous.load(Ordering::Relaxed)
    }

    /// Removes the client from those without a login.
    fn leave(&self) {
        self.quota.pending().remove(self.client);
    }

    /// Returns whether the client has logged in.
    pub(crate) fn is_finished(&self) -> bool {
        self.has_login.load(Ordering::Relaxed)
    }
}

/// Time limit for a login. It ends early if another client needs the connection. When it is dropped, the client no
/// longer counts as one without a login.
pub(crate) struct LoginDeadline {
    pub(crate) pending_login: Arc<PendingLogin>,
    time_limit: Deadline,
}

/// Reason why a client must leave before it has logged in.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum LoginFailure {
    TooLate,
    Displaced,
}

impl LoginFailure {
    /// Returns the reason as the label of a metric.
    pub(crate) fn text(self) -> &'static str {
        match self {
            LoginFailure::TooLate => "no login in time",
            LoginFailure::Displaced => "displaced before its login",
        }
    }
}

impl LoginDeadline {
    pub(crate) fn new(pending_login: Arc<PendingLogin>, limit_ms: u64) -> LoginDeadline {
        LoginDeadline { pending_login, time_limit: after(limit_ms) }
    }

    /// Gives the client this time from now on.
    pub(crate) fn extend(&mut self, limit_ms: u64) {
        self.time_limit = after(limit_ms);
    }

    /// Waits until the client must leave. This function is cancel safe.
    pub(crate) async fn wait(&mut self) -> LoginFailure {
        let too_late = async {
            (&mut self.time_limit).await;
            if self.pending_login.is_anonymous.load(Ordering::Relaxed) {
                self.time_limit = Box::pin(std::future::pending());
                (&mut self.time_limit).await;
            }
        };
        runtime::select! {
            () = too_late => LoginFailure::TooLate,
            () = self.pending_login.disconnected.notified() => LoginFailure::Displaced,
        }
    }
}

impl Drop for LoginDeadline {
    fn drop(&mut self) {
        // A client that waits for this connection is notified when the permit is free.
        self.pending_login.leave();
    }
}

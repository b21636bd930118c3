//! Takes connections and locks away from revoked users: those that were dropped, or may not log in any more.
//!
//! A connection outlives the time for its login only if its protocol names its principal
//! ([`ConnectionHandler::principal`](crate::ConnectionHandler::principal), [`HttpClient::confirm_login`](crate::HttpClient::confirm_login)).
//! So every listener knows its users, and closes the connections of revoked ones itself.
//!
//! When logins begin, a listener closes the connections that were opened without one, so that their clients come back and
//! log in. Connections of HTTP stay, because each request has its own credentials.
//!
//! Sessions of ZooKeeper outlive connections. Its state has their owners, and its leader calls [`wait_for_revoked`].
//!
//! Both checks compare the ids of roles, so a new user with the same name keeps nothing alive. They run periodically,
//! because a node that installs a snapshot of the catalog gets new roles without an event.

#[cfg(test)]
mod tests;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

use api::{Authorizer, Principal, Store};
use core_types::RoleId;
use runtime::sync::{Mutex, MutexGuard};
use tokio::sync::Notify;

/// Time between two checks.
const CHECK_INTERVAL: Duration = Duration::from_millis(500);
/// Maximum number of sessions or leases that one check returns. The protocol proposes an entry for each at once.
const MAX_REVOKED: usize = 2_000;
/// Reason for the end of a connection, in the log and as the label of a metric.
pub(crate) const REVOKED: &str = "user may not log in any more";

/// Waits until revoked users own sessions or leases, and returns the ids of these. The caller then ends them.
///
/// `owners` returns the owner of each id, or nothing if this node does not lead the protocol's group. The next call
/// returns an id again if it still exists.
pub async fn wait_for_revoked<K: Ord>(store: &Store, owners: impl Fn() -> Vec<(K, RoleId)>) -> Vec<K> {
    let find_revoked = || {
        let (owners, schema) = (owners(), store.catalog.schema());
        let users = schema.access.roles.values().filter(|role| role.can_login);
        let users: BTreeSet<RoleId> = users.map(|role| role.id).collect();
        owners.into_iter().filter(move |(_, owner)| !users.contains(owner))
    };
    loop {
        runtime::time::sleep(CHECK_INTERVAL).await;
        let suspects: BTreeSet<_> = find_revoked().take(MAX_REVOKED).collect();
        // An unknown owner may also be a new user, of which this node has not heard yet.
        if !suspects.is_empty() && store.catalog_barrier().await.is_ok() {
            return find_revoked().filter(|found| suspects.contains(found)).map(|(id, _)| id).collect();
        }
    }
}

/// Lists the users that are connected to one listener.
#[derive(Debug, Default)]
pub(crate) struct ListenerUsers {
    users: Mutex<BTreeMap<RoleId, ConnectedUser>>,
    /// The signals that end the connections whose login lasts as long as they do, by the connection's number.
    sessions: Mutex<BTreeMap<u64, Arc<Notify>>>,
    next_connection: AtomicU64,
}

#[derive(Debug)]
struct ConnectedUser {
    principal: Principal,
    /// The signal that ends a connection, by the connection's number.
    connections: BTreeMap<u64, Arc<Notify>>,
}

impl ListenerUsers {
    /// Ends the connections of revoked users, and those that were opened before logins began. Never returns.
    pub(crate) async fn disconnect_revoked(&self, authorizer: &Authorizer) {
        let mut turned_on = authorizer.login_switch().subscribe();
        loop {
            if runtime::time::timeout(CHECK_INTERVAL, turned_on.changed()).await.is_some() {
                self.sessions.lock().values().for_each(|revoked| revoked.notify_one());
            }
            for user in self.lock().values().filter(|user| !authorizer.is_valid(&user.principal)) {
                user.connections.values().for_each(|revoked| revoked.notify_one());
            }
        }
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<RoleId, ConnectedUser>> {
        self.users.lock()
    }
}

/// Lists the users that have logged in on one connection. With HTTP, each request may have another one.
#[derive(Debug)]
pub(crate) struct ConnectionUsers {
    listener: Arc<ListenerUsers>,
    connection: u64,
    roles: Mutex<BTreeSet<RoleId>>,
    revoked: Arc<Notify>,
}

impl ConnectionUsers {
    pub(crate) fn new(listener: Arc<ListenerUsers>) -> ConnectionUsers {
        let connection = listener.next_connection.fetch_add(1, Ordering::Relaxed);
        ConnectionUsers { listener, connection, roles: Mutex::default(), revoked: Arc::default() }
    }

    /// Works like [`ConnectionUsers::new`], for a connection whose client logs in only at its start. The call must come
    /// before the protocol asks whether clients must log in.
    pub(crate) fn of_session(listener: Arc<ListenerUsers>) -> ConnectionUsers {
        let users = ConnectionUsers::new(listener);
        users.listener.sessions.lock().insert(users.connection, users.revoked.clone());
        users
    }

    /// Adds `principal` if it is a user.
    pub(crate) fn add(&self, principal: &Principal) {
        let Principal::User(login) = principal else { return };
        if self.roles.lock().insert(login.role) {
            let new_user = || ConnectedUser { principal: principal.clone(), connections: BTreeMap::new() };
            let mut users = self.listener.lock();
            let user = users.entry(login.role).or_insert_with(new_user);
            user.connections.insert(self.connection, self.revoked.clone());
        }
    }

    pub(crate) fn contains(&self, role: RoleId) -> bool {
        self.roles.lock().contains(&role)
    }

    /// Waits until one of the users is revoked.
    pub(crate) async fn revoked(&self) {
        self.revoked.notified().await;
    }
}

impl Drop for ConnectionUsers {
    fn drop(&mut self) {
        self.listener.sessions.lock().remove(&self.connection);
        for role in self.roles.get_mut().iter() {
            let mut users = self.listener.lock();
            let Some(user) = users.get_mut(role) else { continue };
            user.connections.remove(&self.connection);
            if user.connections.is_empty() {
                users.remove(role);
            }
        }
    }
}

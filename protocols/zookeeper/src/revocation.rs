//! Closes the connections of clients that have lost a permission on znodes, and the sessions of dropped users.
//!
//! Every request asks the authorizer, so a change applies to the next request anyway. But the watches of a connection
//! would still report changes that its client may no longer see.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use api::{Login, Principal, future_of};
use protocol_common::wait_for_revoked;
use tokio::sync::broadcast::error::RecvError;

use crate::{
    client_connection::Service,
    lost_permissions::has_lost,
    transaction::{Transaction, TransactionKind},
};

/// Maximum time between two checks. A node that installs a snapshot of the catalog gets new roles without an event.
const CHECK_INTERVAL: Duration = Duration::from_secs(2);

/// Follows the changes of roles, and never returns.
pub(crate) async fn run_revocation(service: Arc<Service>) {
    let catalog = service.store.catalog.clone();
    let mut events = catalog.events();
    let mut access_rules = catalog.schema().access.clone();
    loop {
        let current = match runtime::time::timeout(CHECK_INTERVAL, events.recv()).await {
            Some(Ok(event)) => event.schema.access.clone(),
            Some(Err(RecvError::Closed)) => {
                runtime::time::sleep(CHECK_INTERVAL).await;
                catalog.schema().access.clone()
            }
            Some(Err(RecvError::Lagged(_))) | None => catalog.schema().access.clone(),
        };
        if current != access_rules {
            // Thousands of connections may have the same role.
            let mut decisions = BTreeMap::new();
            let mut is_revoked = |login: &Login| {
                *decisions.entry(login.role).or_insert_with(|| has_lost(login, &access_rules, &current))
            };
            let mut connections = service.connections.all();
            connections.retain(|connection| connection.close_if(&mut is_revoked));
            let count = connections.len();
            if count > 0 {
                tracing::info!(
                    "closed {count} connections, because the permissions of their users were reduced"
                );
            }
            access_rules = current;
        }
    }
}

/// Closes the sessions of users that may not log in any more, while this node is the leader. Never returns.
///
/// These sessions might never expire, because a client renews its session by connecting, before it logs in.
pub(crate) async fn close_sessions_of_revoked_users(service: Arc<Service>) {
    let owners = || {
        let state = service.server.lock();
        let owned = state.replica.sessions.iter().filter_map(|(id, session)| Some((*id, session.owner?)));
        if state.role.is_leader() { owned.collect() } else { Vec::new() }
    };
    let close = |session| {
        let entry = Transaction::plain(service.server.wall_ms(), session, TransactionKind::CloseSession);
        future_of(|completion| service.propose(Principal::Node, &entry, completion, None))
    };
    loop {
        let sessions = wait_for_revoked(&service.store, owners).await;
        for closed in Vec::from_iter(sessions.into_iter().map(close)) {
            if let Err(cause) = closed.await {
                tracing::debug!(%cause, "could not close a session of a dropped user, will try again");
            }
        }
    }
}

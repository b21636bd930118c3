//! Closes the connections of clients whose roles have lost something: the right to log in, a permission on znodes, or
//! the membership in another role.
//!
//! Every request asks the authorizer, so a change applies to the next request anyway. But the watches of a connection
//! would still report changes that its client may no longer see.

use std::{collections::BTreeMap, sync::Arc, time::Duration};

use api::Login;
use tokio::sync::broadcast::error::RecvError;

use crate::{client_connection::Service, lost_permissions::has_lost};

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

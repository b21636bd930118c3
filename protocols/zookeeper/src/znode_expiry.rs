//! Deletes expired znodes: containers that have become empty, and znodes whose time to live is over.
//!
//! The leader searches for expired znodes at regular intervals, and checks a limited number of znodes at a time. For
//! each expired znode, the leader proposes one transaction. When the transaction is applied, it checks again whether
//! the znode has expired. If a proposal fails, the next search finds the znode again.

use std::{sync::Arc, time::Duration};

use api::{Principal, completion};

use crate::{
    client_connection::Service,
    transaction::{Transaction, TransactionKind},
    znode_tree::{PrefetchItem, PrefetchList},
};

/// Maximum number of znodes that are checked while the state stays locked. The check takes about a millisecond.
const STEP: usize = 1000;

/// Searches for expired znodes at regular intervals, and never returns.
pub(crate) async fn run_expiry(service: Arc<Service>) {
    let every = Duration::from_millis(u64::from(service.server.settings.expiry_check_ms));
    loop {
        runtime::time::sleep(every).await;
        if !service.server.lock().role.is_leader() {
            continue;
        }
        let mut after = String::new();
        while let Some(last) = expire_some(&service, &after) {
            after = last;
            // Transactions of clients can go into the log during this pause.
            runtime::time::sleep(Duration::from_millis(1)).await;
        }
    }
}

/// Checks the next znodes after the path `previous`, and proposes to delete those that have expired. Returns the path
/// after which the search continues, or `None` at the end.
pub(crate) fn expire_some(service: &Arc<Service>, previous: &str) -> Option<String> {
    let server = &service.server;
    let now = server.clock.expiry();
    let time_ms = now.millis() as i64;
    let (expired, store) = {
        let mut state = server.lock();
        (state.replica.tree.find_expired(now, previous, STEP), state.replica.tree.store().clone())
    };
    expired.paths.iter().for_each(|path| propose_deletion(service, path, time_ms));
    if !expired.not_in_memory.is_empty() {
        let service = service.clone();
        let wants =
            expired.not_in_memory.iter().map(|path| PrefetchItem::Znode(path.as_str().into())).collect();
        PrefetchList { store, wants }.load_then(move |result| {
            if let Err(cause) = result {
                tracing::debug!(%cause, "could not read znodes to check whether they have expired");
                return;
            }
            for path in expired.not_in_memory {
                // When the transaction is applied, it checks again whether the znode has expired.
                let is_expired = service.server.lock().replica.tree.is_expired(&path, time_ms);
                if is_expired {
                    propose_deletion(&service, &path, time_ms);
                }
            }
        });
    }
    expired.last
}

fn propose_deletion(service: &Arc<Service>, path: &str, time_ms: i64) {
    tracing::debug!(path, "a znode has expired");
    let entry = Transaction::plain(time_ms, 0, TransactionKind::DeleteExpired(path));
    // The result is not needed. The next search finds the znode if it still exists.
    let (ignored, _) = completion();
    service.propose(Principal::Node, &entry, ignored, None);
}

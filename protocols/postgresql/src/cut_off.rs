//! Sends clients to other nodes while this node is cut off from the majority.
//!
//! Drivers try their next host only when they connect, and pools replace only connections that have ended. So such a node
//! refuses new connections, and ends a connection as soon as a statement has failed for lack of the majority.

use std::time::Duration;

use api::Store;
use sql_types::SqlState;

use crate::{GROUP, failure::Failure};

/// Time for which a new connection waits for the majority. A node that has just started needs it to find the others.
const CONNECT_LIMIT: Duration = Duration::from_secs(1);
/// Time between two checks of such a connection.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// Fails with 57P03 unless this node hears from a majority, or does so soon.
pub(crate) async fn admit(store: &Store) -> Result<(), Failure> {
    let connected = async {
        while store.is_cut_off_from(GROUP) {
            runtime::time::sleep(CHECK_INTERVAL).await;
        }
    };
    let message = "this node is cut off from the majority of its cluster; connect to another node";
    runtime::time::timeout(CONNECT_LIMIT, connected)
        .await
        .ok_or_else(|| Failure::fatal(SqlState::CANNOT_CONNECT_NOW, message))
}

/// Returns whether the connection should end after a failure.
pub(crate) fn ends_connection(store: &Store, failure: &Failure) -> bool {
    [SqlState::CANNOT_CONNECT_NOW, SqlState::TRANSACTION_RESOLUTION_UNKNOWN].contains(&failure.error.code)
        && store.is_cut_off_from(GROUP)
}

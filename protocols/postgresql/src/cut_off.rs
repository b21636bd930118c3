//! Sends clients to other nodes while this node is cut off from the majority.
//!
//! Drivers try their next host only when they connect, and pools replace only connections that have ended. So such a node
//! refuses new connections, and ends a connection as soon as a statement has failed for lack of the majority.

use api::Store;
use sql::GROUP;
use sql_types::SqlState;

use crate::failure::Failure;

/// Returns whether the connection should end after a failure.
pub(crate) fn ends_connection(store: &Store, failure: &Failure) -> bool {
    [SqlState::CANNOT_CONNECT_NOW, SqlState::TRANSACTION_RESOLUTION_UNKNOWN].contains(&failure.error.code)
        && store.is_cut_off_from(GROUP)
}

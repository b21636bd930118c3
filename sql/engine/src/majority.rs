//! Refuses clients while this node is cut off from the majority, so that they try another node.

use std::time::Duration;

use api::Store;
use sql_types::{SqlError, SqlResult, SqlState};

use crate::GROUP;

/// Time for which a client waits for the majority. A node that has just started needs it to find the others.
const WAIT_LIMIT: Duration = Duration::from_secs(1);
/// Time between two checks for such a client.
const CHECK_INTERVAL: Duration = Duration::from_millis(50);

/// Returns once this node hears from a majority.
///
/// # Errors
/// 57P03 after one second.
pub async fn await_majority(store: &Store) -> SqlResult<()> {
    let connected = async {
        while store.is_cut_off_from(GROUP) {
            runtime::time::sleep(CHECK_INTERVAL).await;
        }
    };
    let message = "this node is cut off from the majority of its cluster; connect to another node";
    runtime::time::timeout(WAIT_LIMIT, connected)
        .await
        .ok_or_else(|| SqlError::new(SqlState::CANNOT_CONNECT_NOW, message))
}

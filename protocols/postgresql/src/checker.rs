//! Lets the server's HTTP API reach the engine, for `holdfast check sql` and the sizes of databases.

use std::any::Any;

use api::{Principal, Store};
use core_types::Error;
use protocol_common::ProtocolServer;
use sql::{CheckedSqlTable, GROUP, SqlEngine};

use crate::server::PostgresqlServer;

/// Checks and measures the tables of a node.
pub struct SqlChecker(SqlEngine);

impl SqlChecker {
    /// Returns the checker for the tables of `server`, or `None` if that serves another protocol.
    pub fn of(server: &dyn ProtocolServer) -> Option<SqlChecker> {
        let server = (server as &dyn Any).downcast_ref::<PostgresqlServer>()?;
        Some(SqlChecker(server.engine.clone()))
    }

    /// See [`SqlEngine::database_sizes`].
    pub async fn database_sizes(&self, store: &Store) -> Result<Vec<(String, u64)>, Error> {
        self.0.database_sizes(store, GROUP).await.map_err(|error| Error::busy(error.message.clone()))
    }

    /// See [`SqlEngine::check_tables`].
    pub async fn check(&self, store: &Store, principal: &Principal) -> Result<Vec<CheckedSqlTable>, Error> {
        self.0.check_tables(store, GROUP, principal).await
    }
}

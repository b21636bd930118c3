//! Lets the server's HTTP API reach the engine, for `holdfast check sql`.

use std::{
    any::Any,
    sync::{Arc, OnceLock},
};

use api::{Principal, Store};
use core_types::Error;
use protocol_common::ProtocolSettings;
use sql::{CheckedSqlTable, SqlEngine};

use crate::{server::GROUP, settings::Settings};

/// Checks the tables of a node.
#[derive(Clone)]
pub struct SqlChecker(Arc<OnceLock<SqlEngine>>);

impl SqlChecker {
    /// Returns the checker for the server that these settings will create, or `None` for another protocol's settings.
    pub fn of(settings: &dyn ProtocolSettings) -> Option<SqlChecker> {
        let settings = (settings as &dyn Any).downcast_ref::<Settings>()?;
        Some(SqlChecker(settings.created_engine.clone()))
    }

    /// See [`SqlEngine::check_tables`].
    pub async fn check(&self, store: &Store, principal: &Principal) -> Result<Vec<CheckedSqlTable>, Error> {
        let engine = self.0.get().ok_or_else(|| Error::bug("the server of PostgreSQL was not created"))?;
        engine.check_tables(store, GROUP, principal).await
    }
}

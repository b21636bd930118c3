//! Shows the sessions of all nodes what this one uses, by locks that outlast its transactions.
//!
//! `DROP DATABASE` needs the lock of the database's sessions, and another `DROP` that of the temporary objects which use a definition.

use std::collections::BTreeMap;

use kv::{KvTransaction, LockMode};
use sql_syntax::Dialect;
use sql_types::SqlResult;

use super::SqlSession;
use crate::{
    ddl::used_by_temporary_objects,
    interruption::sql_error,
    keys::{Users, users_key},
};

/// Holds the locks of a session. Each has a transaction that never commits, and ends with it.
#[derive(Default)]
pub(super) struct Presence {
    _in_database: Option<KvTransaction>,
    /// The locks for the definitions that temporary objects use, by OID. `true` marks those from before the open transaction.
    of_definitions: BTreeMap<u32, (KvTransaction, bool)>,
}

impl SqlSession {
    /// Keeps the session's database from being dropped. Spanner drops a database with its sessions.
    pub(super) async fn enter_database(&mut self) -> SqlResult<()> {
        if self.state.dialect == Dialect::Postgresql {
            self.presence._in_database = Some(self.join(Users::Sessions).await?);
        }
        Ok(())
    }

    /// Keeps the definitions that the session's temporary objects use from being dropped.
    pub(super) async fn protect_used_definitions(&mut self) -> SqlResult<()> {
        for oid in used_by_temporary_objects(&self.state.schema) {
            if !self.presence.of_definitions.contains_key(&oid) {
                let lock = self.join(Users::TemporaryObjects(oid)).await?;
                self.presence.of_definitions.insert(oid, (lock, false));
            }
        }
        Ok(())
    }

    /// Frees the definitions that no temporary object uses after the end of a transaction.
    pub(super) fn free_unused_definitions(&mut self, has_committed: bool) {
        if self.presence.of_definitions.is_empty() {
            return;
        }
        let used = used_by_temporary_objects(&self.state.schema);
        self.presence.of_definitions.retain(|oid, (_, is_committed)| {
            *is_committed = if has_committed { used.contains(oid) } else { *is_committed };
            *is_committed
        });
    }

    /// Frees all definitions, because the session has no temporary objects any more.
    pub(super) fn free_all_definitions(&mut self) {
        self.presence.of_definitions.clear();
    }

    async fn join(&mut self, users: Users) -> SqlResult<KvTransaction> {
        let lock = [(users_key(self.state.schema.database.oid, users), LockMode::AccessShare)];
        let transaction = self.client.begin_local();
        self.supervisor.wait_for(transaction.lock(&lock, true)).await?.map_err(sql_error)?;
        Ok(transaction)
    }
}

//! Loads the schema of a snapshot, and the current one whose privileges apply. Merges the version of a changed schema.

use std::sync::Arc;

use core_types::ReadTier;
use kv::{KvTransaction, LockMode};
use runtime::request_memory::unmeasured;
use sql_syntax::Dialect;
use sql_types::SqlResult;

use super::{SqlSession, boxing::boxed, control::open_transaction};
use crate::{
    access::Privilege,
    engine::SqlEngine,
    executor::{Attempts, Executor},
    interruption::{RunResult, sql_error},
    keys::schema_key,
    privileges::SchemaUpdate,
    schema::DatabaseSchema,
    schema_store::{load_schema, merge_header, schema_version, with_temporary_objects},
    variables::Isolation,
};

/// Returns the schema that a transaction sees, without temporary objects. It may still be the `known` one.
fn shared_schema(
    engine: &SqlEngine,
    transaction: &KvTransaction,
    known: &Arc<DatabaseSchema>,
    tier: ReadTier,
) -> RunResult<Arc<DatabaseSchema>> {
    let version = schema_version(transaction, &known.database, tier)?;
    let is_known = (version == known.version).then(|| known.clone());
    if let Some(schema) = engine.cached_schema(known.database.oid, version).or(is_known) {
        return Ok(schema);
    }
    let schema = Arc::new(load_schema(transaction, &known.database, tier)?);
    engine.cache_schema(schema.clone());
    Ok(schema)
}

impl SqlSession {
    pub(super) async fn load_schema(&mut self) -> SqlResult<()> {
        // Each new snapshot comes here.
        let transaction = &open_transaction(&mut self.block)?.transaction;
        self.seen.timestamp = transaction.snapshot_timestamp().max(self.seen.timestamp);
        if !self.metadata.sees(transaction, &self.state.schema) {
            boxed(|| self.replace_schema()).await?;
        }
        let may_be_old = (self.state.variables.isolation() != Isolation::ReadCommitted
            || self.block().is_stale)
            && !self.state.rights.is_superuser();
        let latest = if may_be_old { self.reader_of_newer_schema()? } else { None };
        if let Some(latest) = latest {
            boxed(|| self.load_update(&latest)).await?;
        } else if self.state.rights.schema_update.is_some() {
            Arc::make_mut(&mut self.state.rights).schema_update = None;
        }
        // Spanner has no connections: its requests take their sessions from a pool.
        if self.state.dialect != Dialect::Postgresql {
            self.state.rights.require_on_database(&self.state.schema.database, Privilege::Connect)?;
        }
        Ok(())
    }

    /// Gives the session the schema that its transaction sees, with the temporary objects.
    async fn replace_schema(&mut self) -> SqlResult<()> {
        let (engine, known) = (self.engine.clone(), self.state.schema.clone());
        let load = |executor: &Executor<'_>| {
            let transaction = &*executor.transaction();
            with_temporary_objects(transaction, shared_schema(&engine, transaction, &known, executor.tier)?)
        };
        self.state.schema = self.load_shared(load).await?;
        Ok(())
    }

    /// Returns a reader of this node's latest commits, unless it sees the session's schema too.
    pub(super) fn reader_of_newer_schema(&mut self) -> SqlResult<Option<Box<KvTransaction>>> {
        let latest = self.transaction()?.latest_reader();
        Ok(latest.filter(|latest| !self.metadata.sees(latest, &self.state.schema)).map(Box::new))
    }

    /// Lets the grants and the policies that `latest` reads replace those of the snapshot.
    async fn load_update(&mut self, latest: &KvTransaction) -> SqlResult<()> {
        let (engine, old) = (self.engine.clone(), self.state.schema.clone());
        let known = self.state.rights.schema_update.as_ref().map_or(&old, |update| &update.current).clone();
        let current =
            self.load_shared(|executor| shared_schema(&engine, latest, &known, executor.tier)).await?;
        Arc::make_mut(&mut self.state.rights).schema_update = Some(SchemaUpdate { old, current });
        Ok(())
    }

    /// Runs `load` without counting its memory for the user, because all sessions share a schema.
    async fn load_shared(
        &mut self,
        load: impl Fn(&Executor<'_>) -> RunResult<Arc<DatabaseSchema>>,
    ) -> SqlResult<Arc<DatabaseSchema>> {
        self.with_executor(&mut Attempts::default(), |executor| unmeasured(|| load(executor))).await
    }

    /// Prepares the commit of a transaction that has changed the schema. Such commits take turns.
    pub(super) async fn merge_schema_version(&mut self) -> SqlResult<()> {
        let (turn, supervisor) = (
            [(schema_key(self.state.schema.database.oid), LockMode::AccessExclusive)],
            self.supervisor.clone(),
        );
        let transaction = self.transaction()?;
        // The wait is short, so `lock_timeout` does not apply.
        supervisor.wait_for(transaction.lock(&turn, true)).await?.map_err(sql_error)?;
        transaction.refresh().await.map_err(sql_error)?;
        let merge = |executor: &Executor<'_>| {
            merge_header(&mut executor.transaction_mut(), &executor.state.schema.database, executor.tier)
        };
        self.with_executor(&mut Attempts::default(), merge).await
    }
}

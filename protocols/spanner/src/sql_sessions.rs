//! Opens sessions of the engine, or takes them from the pool, and begins their transactions.

use std::sync::Arc;

use protocol_common::grpc::Code;
use sql::{GROUP, ReadWriteMode, SessionStart, TimedTransaction};
use sql_syntax::Dialect;
use sql_types::{SqlResult, SqlState};

use crate::{
    caller::Caller,
    failure::{Failure, Outcome, ResourceKind},
    names::DatabaseName,
    service::Service,
    session_pool::PooledSession,
};

/// The time zone of all statements, as in Spanner.
const TIME_ZONE: &str = "America/Los_Angeles";

impl Service {
    /// Opens a new session.
    pub(crate) async fn open_session(
        &self,
        caller: &Caller,
        database: &DatabaseName,
    ) -> Outcome<PooledSession> {
        let start = SessionStart {
            password_hasher: None,
            principal: caller.principal.clone(),
            user: caller.principal.user_name().unwrap_or("postgres").to_owned(),
            database: database.in_sql.clone(),
            dialect: Dialect::SpannerPostgresql,
            parameters: [("TimeZone", TIME_ZONE), ("application_name", crate::NAME)]
                .map(|(name, value)| (name.into(), value.into()))
                .into(),
            process_id: 1 + self.entropy.below(i32::MAX as u64) as i32,
            address: Some(caller.address),
            termination: Arc::default(),
        };
        match Box::pin(self.engine.open_session(&self.store, GROUP, start)).await {
            Ok(sql) => Ok(PooledSession {
                sql: Box::new(sql),
                principal: caller.principal.clone(),
                database: database.in_sql.clone(),
            }),
            Err(error) if error.code == SqlState::INVALID_CATALOG_NAME => {
                Err(Failure::not_found(ResourceKind::Database, &database.full))
            }
            Err(error) => Err(error.into()),
        }
    }

    /// Returns a session in a new read-only transaction, and the timestamp of its snapshot.
    pub(crate) async fn begin_read_only(
        &self,
        caller: &Caller,
        database: &DatabaseName,
        timestamp: Option<u64>,
    ) -> Outcome<(PooledSession, u64)> {
        if let Some(mut session) = self.pool.take(&caller.principal, database)
            && let Some(timestamp) = unless_dropped(session.sql.begin_read_only(timestamp).await)?
        {
            return Ok((session, timestamp));
        }
        let mut session = self.open_session(caller, database).await?;
        let timestamp = unless_dropped(session.sql.begin_read_only(timestamp).await)?;
        let too_early =
            || Failure::new(Code::FailedPrecondition, "the database did not exist at the time of the read");
        Ok((session, timestamp.ok_or_else(too_early)?))
    }

    /// Returns a session in a new read-write transaction.
    pub(crate) async fn begin_read_write(
        &self,
        caller: &Caller,
        database: &DatabaseName,
        mode: ReadWriteMode,
    ) -> Outcome<(PooledSession, TimedTransaction)> {
        if let Some(mut session) = self.pool.take(&caller.principal, database)
            && let Some(transaction) = unless_dropped(session.sql.begin_read_write(mode).await)?
        {
            return Ok((session, transaction));
        }
        let mut session = self.open_session(caller, database).await?;
        let transaction = session.sql.begin_read_write(mode).await?;
        Ok((session, transaction))
    }
}

/// Returns `None` if the database of a session is missing. Another one with the same name may exist.
fn unless_dropped<T>(begun: SqlResult<T>) -> SqlResult<Option<T>> {
    match begun {
        Err(error) if error.code == SqlState::INVALID_CATALOG_NAME => Ok(None),
        begun => begun.map(Some),
    }
}

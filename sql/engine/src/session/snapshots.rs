//! Runs `SET TRANSACTION SNAPSHOT`, with which the workers of `pg_dump` read the same data.

use sql_types::{SqlError, SqlResult, SqlState};

use super::{SqlSession, StatementOutcome};
use crate::{interruption::sql_error, variables::Isolation};

impl SqlSession {
    pub(super) async fn import_snapshot(&mut self, name: &str) -> SqlResult<StatementOutcome> {
        if self.require_explicit("SET TRANSACTION SNAPSHOT")?.open.is_some() {
            let message = "SET TRANSACTION SNAPSHOT must be called before any query";
            return Err(SqlError::new(SqlState::ACTIVE_SQL_TRANSACTION, message));
        } else if self.state.variables.isolation() == Isolation::ReadCommitted {
            let message =
                "a snapshot-importing transaction must have isolation level SERIALIZABLE or REPEATABLE READ";
            return Err(SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message));
        }
        let timestamp =
            self.services.exported_snapshots.find(name, self.state.schema.database.oid).ok_or_else(|| {
                SqlError::new(
                    SqlState::INVALID_PARAMETER_VALUE,
                    format!("invalid snapshot identifier: \"{name}\""),
                )
                .with_hint("The exporting transaction must still be open, on this node and in this database.")
            })?;
        let transaction =
            self.supervisor().wait_for(self.client.begin_at_time(timestamp)).await?.map_err(sql_error)?;
        self.open(transaction);
        self.block().has_results = true;
        self.take_snapshot().await.map(|()| StatementOutcome::done("SET"))
    }
}

//! Runs statements in a session, with the calls that the protocol of PostgreSQL makes for the messages of a client.

use std::{collections::BTreeMap, sync::Arc};

use api::{Principal, Store};
use sql::{PreparedSql, SessionStart, SqlEngine, SqlSession, StatementOutcome, TransactionStatus};
use sql_types::{Datum, SqlError, SqlResult, SqlState, SqlType};

use crate::simulated_node::GROUP;

/// The rows of a result. [`NO_INTEGER`] stands for each value of another type.
pub(super) type Rows = Vec<Vec<i64>>;

const NO_INTEGER: i64 = -1;

/// A session, and its prepared statements. Their plans must notice each schema change.
pub(super) struct Connection {
    session: SqlSession,
    prepared: BTreeMap<&'static str, Arc<PreparedSql>>,
}

impl Connection {
    /// Opens a session with the variables in `parameters`.
    pub(super) async fn open(
        engine: &SqlEngine,
        store: &Store,
        parameters: &[(&str, &str)],
    ) -> SqlResult<Connection> {
        let start = SessionStart {
            principal: Principal::Anonymous,
            user: "postgres".to_owned(),
            database: "postgres".to_owned(),
            dialect: Default::default(),
            parameters: parameters
                .iter()
                .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
                .collect(),
            process_id: 1,
            address: None,
            termination: Arc::default(),
            password_hasher: None,
        };
        let session = Box::pin(engine.open_session(store, GROUP, start)).await?;
        Ok(Connection { session, prepared: BTreeMap::new() })
    }

    /// Returns true between `BEGIN` and the end of its transaction.
    pub(super) fn is_in_transaction(&self) -> bool {
        self.session.status() != TransactionStatus::Idle
    }

    /// Runs a prepared statement with parameters of the type `bigint`. Outside of `BEGIN`, it commits.
    pub(super) async fn query(&mut self, text: &'static str, parameters: &[i64]) -> SqlResult<Rows> {
        let result = Box::pin(self.execute_prepared(text, parameters)).await;
        result.inspect_err(|_| self.session.fail())
    }

    /// Runs statements as a simple query. Outside of `BEGIN`, they commit together.
    pub(super) async fn run(&mut self, text: &str) -> SqlResult<()> {
        let result = Box::pin(self.execute_all(text)).await;
        result.inspect_err(|_| self.session.fail())
    }

    async fn execute_prepared(&mut self, text: &'static str, parameters: &[i64]) -> SqlResult<Rows> {
        self.session.begin_request();
        if !self.prepared.contains_key(text) {
            let statement = self.session.parse(text).await?.pop().expect("the text has a statement");
            let types = vec![Some(SqlType::INT8); parameters.len()];
            let prepared = self.session.prepare(statement, &types).await?;
            self.prepared.insert(text, prepared);
        }

        let values = parameters.iter().copied().map(Datum::Int).collect();
        let outcome = self.session.execute(&self.prepared[text], values, true).await?;
        let rows = self.load_rows(outcome).await?;
        self.session.sync().await.map(|()| rows)
    }

    async fn execute_all(&mut self, text: &str) -> SqlResult<()> {
        self.session.begin_request();
        let statements = self.session.parse(text).await?;
        let count = statements.len();
        for (position, statement) in statements.into_iter().enumerate() {
            self.session.execute_parsed(statement, position + 1 == count).await?;
        }
        self.session.sync().await
    }

    async fn load_rows(&mut self, outcome: StatementOutcome) -> SqlResult<Rows> {
        let StatementOutcome::Rows(mut result) = outcome else { return Ok(Rows::new()) };

        // After a commit, no error may look as if the statement had failed.
        let (supervisor, has_committed) = (self.session.supervisor().clone(), result.has_committed());
        let supervisor = if has_committed { supervisor.after_commit() } else { supervisor };
        let explain = |error: SqlError| match has_committed {
            true => SqlError::new(SqlState::TRANSACTION_RESOLUTION_UNKNOWN, error.to_string()),
            false => error,
        };

        let mut rows = Rows::new();
        while supervisor.load_rows(&mut result).await.map_err(explain)? {
            while let Some(row) = result.next_row() {
                rows.push(row.iter().map(|value| value.as_int().unwrap_or(NO_INTEGER)).collect());
            }
        }
        Ok(rows)
    }
}

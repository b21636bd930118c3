//! Runs an engine on a store in memory, for tests and fuzz targets.

use std::collections::VecDeque;

use api::{Principal, Store};
use core_types::GroupId;
use kv::testing::{MemoryState, TestGroup, store_with};
use runtime::{Clock, Disk, Entropy};
use sql_syntax::{Dialect, ast::SchemaStatement};
use sql_types::SqlResult;

use crate::{ParsedStatement, ResultRows, SessionStart, Settings, SqlEngine, SqlSession, StatementOutcome};

pub(crate) struct TestEngine {
    pub(crate) engine: SqlEngine,
    pub(crate) store: Store,
    #[cfg(test)]
    pub(crate) stored: MemoryState,
    #[cfg(test)]
    pub(crate) group: std::sync::Arc<TestGroup>,
}

impl TestEngine {
    pub(crate) fn new(settings: Settings) -> TestEngine {
        TestEngine::on(Disk::in_memory(), settings)
    }

    pub(crate) fn on(disk: Disk, settings: Settings) -> TestEngine {
        let engine = SqlEngine::new(Clock::real(), Entropy::seeded(1), disk, settings);
        let stored = MemoryState::default();
        let group = TestGroup::new(engine.state_machine(), stored.same());
        TestEngine {
            #[cfg(test)]
            group: group.clone(),
            store: store_with(group),
            engine,
            #[cfg(test)]
            stored,
        }
    }

    pub(crate) async fn session(&self) -> SqlSession {
        self.session_of(Principal::Anonymous, "postgres", "postgres").await
    }

    pub(crate) async fn session_of(&self, principal: Principal, user: &str, database: &str) -> SqlSession {
        self.open(Dialect::Postgresql, principal, user, database).await
    }

    /// Creates a database with the dialect GoogleSQL, and returns a session in it.
    pub(crate) async fn googlesql_session(&self) -> SqlSession {
        let creation = SchemaStatement::CreateDatabase {
            name: "google".to_owned(),
            is_googlesql: true,
            has_c_locale: false,
            owner: None,
        };
        let mut first = self.session().await;
        first.begin_request();
        first
            .execute_parsed(ParsedStatement::of_schema_change(creation), true)
            .await
            .expect("the name is free");
        self.open(Dialect::GoogleSql, Principal::Anonymous, "postgres", "google").await
    }

    pub(crate) async fn open(
        &self,
        dialect: Dialect,
        principal: Principal,
        user: &str,
        database: &str,
    ) -> SqlSession {
        let (user, database) = (user.to_owned(), database.to_owned());
        let process_id =
            1 + self.engine.activity.sessions().values().map(|other| other.process_id).max().unwrap_or(0);
        let start = SessionStart {
            password_hasher: None,
            dialect,
            principal,
            user,
            database,
            parameters: Vec::new(),
            process_id,
            address: None,
            termination: Default::default(),
        };
        self.engine.open_session(&self.store, GroupId(9), start).await.expect("the session can be opened")
    }
}

/// Loads all rows of a result at once. Their memory is not counted.
async fn load_all(session: &SqlSession, rows: &mut ResultRows) -> SqlResult<()> {
    let (supervisor, mut all) = (session.supervisor().clone(), VecDeque::new());
    while supervisor.load_rows(rows).await? {
        all.append(&mut rows.rows);
    }
    rows.rows = all;
    Ok(())
}

/// Runs a text as a simple query, and returns the outcome of its last statement.
pub(crate) async fn execute(session: &mut SqlSession, text: &str) -> SqlResult<StatementOutcome> {
    let result = async {
        session.begin_request();
        let statements = session.parse(text).await?;
        let mut outcome = StatementOutcome::Empty;
        for (number, statement) in statements.iter().enumerate() {
            outcome = session.execute_parsed(statement.clone(), number + 1 == statements.len()).await?;
            if let StatementOutcome::Rows(rows) | StatementOutcome::CopyOut(rows, _) = &mut outcome {
                load_all(session, rows).await?;
            }
        }
        session.sync().await.map(|()| outcome)
    }
    .await;
    result.inspect_err(|_| session.fail())
}

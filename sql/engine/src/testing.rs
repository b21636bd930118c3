//! Runs an engine on a store in memory, for tests and fuzz targets.

use api::{Principal, Store};
use core_types::GroupId;
use runtime::{Clock, Entropy};
use sql_types::SqlResult;

use crate::{SessionStart, Settings, SqlEngine, SqlSession, StatementOutcome};

pub(crate) struct TestEngine {
    pub(crate) engine: SqlEngine,
    pub(crate) store: Store,
}

impl TestEngine {
    pub(crate) fn new(settings: Settings) -> TestEngine {
        let engine = SqlEngine::new(Clock::real(), Entropy::seeded(1), settings);
        TestEngine { store: kv::testing::store_of(engine.state_machine()), engine }
    }

    pub(crate) async fn session(&self) -> SqlSession {
        self.session_of(Principal::Anonymous, "postgres", "postgres").await
    }

    pub(crate) async fn session_of(&self, principal: Principal, user: &str, database: &str) -> SqlSession {
        let (user, database) = (user.to_owned(), database.to_owned());
        let process_id =
            1 + self.engine.activity.sessions().values().map(|other| other.process_id).max().unwrap_or(0);
        let start = SessionStart {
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

/// Runs a text as a simple query, and returns the outcome of its last statement.
pub(crate) async fn execute(session: &mut SqlSession, text: &str) -> SqlResult<StatementOutcome> {
    let result = async {
        session.begin_request();
        let statements = session.parse(text).await?;
        let mut outcome = StatementOutcome::Empty;
        for (number, statement) in statements.iter().enumerate() {
            outcome = session.execute_parsed(statement.clone(), number + 1 == statements.len()).await?;
        }
        session.sync().await.map(|()| outcome)
    }
    .await;
    result.inspect_err(|_| session.fail())
}

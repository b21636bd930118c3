//! Tests of whole sessions, on a store in memory.

mod compatibility;
mod concurrency;
mod consistency;
mod enum_types;
mod lesson;
mod limits;
mod plans;
mod privileges;
mod schema_changes;
mod scripts;
mod threads;

use api::{Principal, Store};
use core_types::GroupId;
use runtime::{Clock, Entropy};
use sql_types::{SqlResult, to_text};

use crate::{ResultRows, SessionStart, Settings, SqlEngine, SqlSession, StatementOutcome};

#[global_allocator]
static ALLOCATOR: runtime::Allocator = runtime::Allocator;

struct TestEngine {
    engine: SqlEngine,
    store: Store,
}

impl TestEngine {
    fn new(settings: Settings) -> TestEngine {
        let engine = SqlEngine::new(Clock::real(), Entropy::seeded(1), settings);
        TestEngine { store: kv::testing::store_of(engine.state_machine()), engine }
    }

    async fn session(&self) -> SqlSession {
        self.session_of(Principal::Anonymous, "postgres", "postgres").await
    }

    async fn session_of(&self, principal: Principal, user: &str, database: &str) -> SqlSession {
        let (user, database) = (user.to_owned(), database.to_owned());
        let start = SessionStart { principal, user, database, parameters: Vec::new(), process_id: 1 };
        self.engine.open_session(&self.store, GroupId(9), start).await.unwrap()
    }
}

/// Runs a text as a simple query, and returns the outcome of its last statement.
async fn execute(session: &mut SqlSession, text: &str) -> SqlResult<StatementOutcome> {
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

/// Returns each row as its values with `|` between them.
fn row_texts(session: &SqlSession, mut rows: ResultRows) -> Vec<String> {
    let columns = rows.columns().clone();
    let text = |row: Vec<sql_types::Datum>| {
        let values = row.iter().zip(&*columns).map(|(value, column)| match value.is_null() {
            true => "NULL".to_owned(),
            false => to_text(value, column.sql_type, session.environment()).replace('\n', "\\n"),
        });
        values.collect::<Vec<_>>().join("|")
    };
    std::iter::from_fn(|| rows.next_row()).map(text).collect()
}

/// Runs a text, and returns its rows with `,` between them, or its tag, or its SQLSTATE.
async fn ask(session: &mut SqlSession, text: &str) -> String {
    match execute(session, text).await {
        Ok(StatementOutcome::Rows(rows)) => row_texts(session, rows).join(","),
        Ok(StatementOutcome::Done { tag }) => tag,
        Ok(other) => format!("{other:?}"),
        Err(error) => error.code.to_string(),
    }
}

/// Runs a text that must succeed.
async fn run(session: &mut SqlSession, text: &str) {
    execute(session, text).await.unwrap_or_else(|error| panic!("{text}: {error}"));
}

//! Schema changes beside other sessions, which the scripts with their one session cannot show.

use std::{sync::Arc, time::Duration};

use api::Principal;
use core_types::{GroupId, ReadTier};
use runtime::{Clock, Entropy};
use sql_types::{SqlResult, SqlState};

use super::{TestEngine, execute, row_texts};
use crate::{
    SessionStart, Settings, SqlEngine, SqlSession, StatementOutcome,
    schema::{Database, DatabaseSchema},
    schema_store::MAX_SCHEMA_BYTES,
};

async fn run(session: &mut SqlSession, text: &str) -> Result<Vec<String>, SqlState> {
    match execute(session, text).await.map_err(|error| error.code)? {
        StatementOutcome::Rows(rows) => Ok(row_texts(session, rows)),
        _ => Ok(Vec::new()),
    }
}

/// Runs `second` while a transaction that has run `first` is open. Returns the result of `second` and its
/// session.
async fn overlap(setup: &str, first: &str, second: &str) -> (Result<Vec<String>, SqlState>, SqlSession) {
    let engine = TestEngine::new(Settings::default());
    let (mut one, mut other) = (engine.session().await, engine.session().await);
    run(&mut one, setup).await.unwrap();
    run(&mut one, &format!("BEGIN; {first}")).await.unwrap();
    let commit = async {
        runtime::time::sleep(Duration::from_millis(30)).await;
        run(&mut one, "COMMIT").await.unwrap();
    };
    let (result, ()) = tokio::join!(Box::pin(run(&mut other, second)), Box::pin(commit));
    (result, other)
}

#[tokio::test]
async fn a_concurrent_row_is_indexed_and_rewritten_in_either_order() {
    let insert = "INSERT INTO t VALUES (1, 7)";
    for change in
        ["CREATE INDEX ON t (b)", "ALTER TABLE t ADD PRIMARY KEY (b)", "ALTER TABLE t ALTER b TYPE numeric"]
    {
        for (first, second) in [(insert, change), (change, insert)] {
            let (result, mut session) = overlap("CREATE TABLE t (a int, b int)", first, second).await;
            result.unwrap();
            assert_eq!(
                run(&mut session, "SELECT a FROM t WHERE b = 7").await.unwrap(),
                ["1"],
                "{first}; {second}"
            );
        }
    }
}

#[tokio::test]
async fn a_new_constraint_and_a_concurrent_violation_never_both_commit() {
    let setup = "CREATE TABLE p (id int PRIMARY KEY); CREATE TABLE c (p int);
        INSERT INTO p VALUES (1); INSERT INTO c VALUES (1)";
    let reference = "ALTER TABLE c ADD FOREIGN KEY (p) REFERENCES p";
    for (change, write, code) in [
        (reference, "DELETE FROM p", SqlState::FOREIGN_KEY_VIOLATION),
        (reference, "INSERT INTO c VALUES (2)", SqlState::FOREIGN_KEY_VIOLATION),
        ("ALTER TABLE c ADD UNIQUE (p)", "INSERT INTO c VALUES (1)", SqlState::UNIQUE_VIOLATION),
        ("ALTER TABLE c ADD CHECK (p = 1)", "UPDATE c SET p = 2", SqlState::CHECK_VIOLATION),
        ("ALTER TABLE c ALTER p SET NOT NULL", "INSERT INTO c VALUES (NULL)", SqlState::NOT_NULL_VIOLATION),
    ] {
        for (first, second) in [(write, change), (change, write)] {
            assert_eq!(overlap(setup, first, second).await.0, Err(code), "{first}; {second}");
        }
    }
}

#[tokio::test]
async fn a_child_looks_for_its_parent_in_the_rewritten_table() {
    let setup =
        "CREATE TABLE p (id int PRIMARY KEY); CREATE TABLE c (p int REFERENCES p); INSERT INTO p VALUES (1)";
    let (change, write) = ("ALTER TABLE p ADD n serial; DELETE FROM p", "INSERT INTO c VALUES (1)");
    for (first, second) in [(write, change), (change, write)] {
        assert_eq!(overlap(setup, first, second).await.0, Err(SqlState::FOREIGN_KEY_VIOLATION), "{first}");
    }
}

#[tokio::test]
async fn concurrent_changes_of_one_schema_take_turns() {
    let (result, _) = overlap("", "CREATE TABLE t (a int)", "CREATE TABLE t (b int)").await;
    assert_eq!(result, Err(SqlState::DUPLICATE_TABLE));
}

async fn connect(test: &TestEngine, database: &str) -> SqlResult<SqlSession> {
    let (user, database) = ("postgres".to_owned(), database.to_owned());
    let start = SessionStart {
        password_hasher: None,
        dialect: Default::default(),
        principal: Principal::Anonymous,
        user,
        database,
        parameters: Vec::new(),
        process_id: 2,
        address: None,
        termination: Default::default(),
    };
    test.engine.open_session(&test.store, GroupId(9), start).await
}

#[tokio::test]
async fn a_database_is_not_dropped_while_a_transaction_writes_a_large_object() {
    let engine = TestEngine::new(Settings::default());
    let mut admin = engine.session().await;
    run(&mut admin, "CREATE DATABASE d").await.unwrap();
    let mut writer = connect(&engine, "d").await.unwrap();
    run(&mut writer, "BEGIN; SELECT lo_from_bytea(0, 'abc')").await.unwrap();
    let outcome =
        super::concurrency::after_waiting(&mut admin, "DROP DATABASE d WITH (FORCE)", &mut writer, "COMMIT")
            .await;
    assert_eq!(outcome, "DROP DATABASE");
}

#[tokio::test]
async fn a_database_that_is_created_again_is_another_one() {
    let engine = TestEngine::new(Settings::default());
    let mut admin = engine.session().await;
    run(&mut admin, "CREATE DATABASE d").await.unwrap();
    let mut old = connect(&engine, "d").await.unwrap();
    run(&mut old, "CREATE TABLE t (a serial UNIQUE); INSERT INTO t DEFAULT VALUES").await.unwrap();
    assert_eq!(run(&mut admin, "TABLE t").await, Err(SqlState::UNDEFINED_TABLE));
    assert_eq!(run(&mut old, "DROP DATABASE d").await, Err(SqlState::OBJECT_IN_USE));
    assert_eq!(run(&mut old, "DROP DATABASE postgres").await, Err(SqlState::FEATURE_NOT_SUPPORTED));

    run(&mut admin, "DROP DATABASE d WITH (FORCE)").await.unwrap();
    assert_eq!(connect(&engine, "d").await.err().unwrap().code, SqlState::INVALID_CATALOG_NAME);
    run(&mut admin, "CREATE DATABASE d").await.unwrap();
    assert_eq!(run(&mut old, "TABLE t").await, Err(SqlState::INVALID_CATALOG_NAME));
    let mut new = connect(&engine, "d").await.unwrap();
    assert_eq!(run(&mut new, "TABLE t").await, Err(SqlState::UNDEFINED_TABLE));
}

#[tokio::test]
async fn the_definitions_of_a_database_are_limited() {
    let engine = TestEngine::new(Settings::default());
    let mut session = engine.session().await;
    let comment = |table| format!("COMMENT ON TABLE {table} IS '{}'", "x".repeat(6 << 20));
    run(&mut session, "CREATE TABLE a (i int); CREATE TABLE b (i int); CREATE TABLE c (i int)")
        .await
        .unwrap();
    // A definition that replaces another one counts once.
    for table in ["a", "b", "b"] {
        run(&mut session, &comment(table)).await.unwrap();
    }
    let mut other = engine.session().await;
    assert_eq!(run(&mut other, &comment("c")).await, Err(SqlState::PROGRAM_LIMIT_EXCEEDED));
    run(&mut other, "DROP TABLE a").await.unwrap();
    run(&mut other, &comment("c")).await.unwrap();
}

#[test]
fn the_cache_of_schemas_is_limited_by_their_size() {
    let engine = SqlEngine::new(
        Clock::simulated(0),
        Entropy::seeded(1),
        runtime::Disk::in_memory(),
        Settings::default(),
    );
    for oid in [1, 2, 2, 3] {
        assert_eq!(engine.cached_schema(1, 0).is_some(), oid > 1);
        let empty = DatabaseSchema::new(Database { oid, name: "d".into(), ..Database::default() });
        engine.cache_schema(Arc::new(DatabaseSchema { stored_bytes: MAX_SCHEMA_BYTES, ..empty }));
    }
    assert_eq!([1, 2, 3].map(|oid| engine.cached_schema(oid, 0).is_some()), [false, false, true]);
}

#[tokio::test]
async fn the_indexes_of_a_table_follow_its_rows() {
    let test = TestEngine::new(Settings::default());
    let mut session = test.session().await;
    let client = test.engine.client(&test.store, GroupId(9));
    run(&mut session, "CREATE TABLE t (id serial PRIMARY KEY, a int UNIQUE, b int)").await.unwrap();

    for change in ["CREATE INDEX ON t (b)", "TRUNCATE t", "ALTER TABLE t ALTER b TYPE text"].repeat(4) {
        run(&mut session, change).await.unwrap();
        let transaction = client.begin().await.unwrap();
        let database = crate::schema_store::databases(&transaction, ReadTier::Disk).unwrap().remove(0);
        let schema = crate::schema_store::load_schema(&transaction, &database, ReadTier::Disk).unwrap();
        let table = schema.tables.values().next().unwrap();
        let lowest = table.indexes.iter().filter_map(|index| index.storage).min().unwrap();
        assert!(table.storage < lowest, "{change}");
    }
}

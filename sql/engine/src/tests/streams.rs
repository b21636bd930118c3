//! Tests of queries that pass their rows to the session while they run.

use std::{sync::Arc, time::Duration};

use runtime::{
    compute::ComputeQueue,
    time::{sleep, timeout},
};

use super::{TestEngine, ask, run};
use crate::{Settings, SqlSession, spill::BLOCK_BYTES};

/// A query with more rows than any test could compute.
const ENDLESS: &str = "SELECT x, repeat('a', 100) FROM generate_series(1, 100000000000) x";
/// A query whose rows fill a queue several times.
const LONG: &str = "SELECT x, repeat('a', 100) FROM generate_series(1, 10000) x";

fn temporary_bytes(engine: &TestEngine) -> usize {
    engine.engine.temporary_bytes.of(None).used()
}

/// Returns the first value of the next row of a cursor, or an SQLSTATE.
async fn next(session: &mut SqlSession, cursor: &str) -> String {
    ask(session, &format!("FETCH {cursor}")).await.split('|').next().unwrap().to_owned()
}

async fn until(condition: impl Fn() -> bool) {
    let wait = async {
        while !condition() {
            sleep(Duration::from_millis(5)).await;
        }
    };
    timeout(Duration::from_secs(20), wait).await.unwrap();
}

#[tokio::test]
async fn a_cursor_that_nobody_reads_holds_a_short_queue_and_no_permit() {
    let mut engine = TestEngine::new(Settings::default());
    engine.engine.threads = Arc::new(ComputeQueue::new(1));
    let (mut reader, mut other) = (engine.session().await, engine.session().await);
    for end in ["CLOSE c; SELECT; COMMIT", "COMMIT", "ROLLBACK"] {
        run(&mut reader, &format!("BEGIN; DECLARE c CURSOR FOR {ENDLESS}")).await;
        assert_eq!(ask(&mut reader, "MOVE 3000 c").await, "MOVE 3000");
        assert_eq!(ask(&mut reader, "FETCH 1000 c").await.split(',').count(), 1000);
        assert_eq!(ask(&mut other, "SELECT count(*) FROM generate_series(1, 10000)").await, "10000");
        assert_eq!(next(&mut reader, "c").await, "4001");
        assert!(engine.engine.memory.of(None).used() < 1 << 20 && temporary_bytes(&engine) == 0);
        run(&mut reader, end).await;
        until(|| engine.engine.memory.of(None).used() == 0).await;
    }
}

#[tokio::test]
async fn a_cursor_keeps_its_rows_while_its_session_changes_them() {
    let engine = TestEngine::new(Settings::default());
    let mut session = engine.session().await;
    run(&mut session, &format!("CREATE TABLE t (x int PRIMARY KEY, v text); INSERT INTO t {LONG}")).await;
    run(&mut session, "BEGIN; DELETE FROM t WHERE x = 9999; DECLARE c CURSOR FOR TABLE t; DELETE FROM t")
        .await;
    assert!(temporary_bytes(&engine) > 0);
    assert_eq!(ask(&mut session, "MOVE 9997 c").await, "MOVE 9997");
    for expected in ["9998", "10000", ""] {
        assert_eq!(next(&mut session, "c").await, expected);
    }
    assert_eq!(temporary_bytes(&engine), 0);
}

#[tokio::test]
async fn a_held_cursor_outlasts_its_transaction() {
    let engine = TestEngine::new(Settings::default());
    let mut session = engine.session().await;
    run(&mut session, &format!("DECLARE c CURSOR WITH HOLD FOR {LONG}")).await;
    run(&mut session, "BEGIN; MOVE 5000 c; ROLLBACK").await;
    assert_eq!(next(&mut session, "c").await, "5001");
    assert_eq!(ask(&mut session, "FETCH ALL c").await.split(',').count(), 4999);
    assert_eq!(temporary_bytes(&engine), 0);
}

#[tokio::test]
async fn without_memory_a_short_queue_is_in_a_file() {
    let engine = TestEngine::new(Settings::default());
    let (mut session, pool) = (engine.session().await, engine.engine.memory.of(None));
    run(&mut session, &format!("BEGIN; DECLARE c CURSOR FOR {}", ENDLESS.replace("100)", "33000)"))).await;
    until(|| pool.used() > 8 * BLOCK_BYTES).await;
    let _others = pool.reserve(Settings::default().query_memory_bytes - pool.used() + 4 * BLOCK_BYTES);
    assert_eq!(ask(&mut session, "MOVE 3 c").await, "MOVE 3");
    until(|| temporary_bytes(&engine) > 0).await;
    sleep(Duration::from_millis(100)).await;
    assert!(temporary_bytes(&engine) < 8 * BLOCK_BYTES);
}

#[tokio::test]
async fn a_cursor_reserves_the_memory_for_the_rows_that_it_loads_later() {
    let engine = TestEngine::new(Settings::default());
    let mut session = engine.session().await;
    let query =
        "SELECT repeat('x', (ARRAY[66000, 1, 64000])[n]) FROM generate_series(1, 3) n WHERE n::text ~ '.'";
    run(&mut session, &format!("DECLARE c CURSOR WITH HOLD FOR {query}; MOVE 2 c")).await;
    assert!(engine.engine.memory.of(None).used() > 64_000);
}

#[tokio::test]
async fn the_number_of_temporary_files_is_limited() {
    let engine = TestEngine::new(Settings { max_temporary_files: 2, ..Settings::default() });
    let mut session = engine.session().await;
    for name in ["a", "b", "c"] {
        run(&mut session, &format!("DECLARE {name} CURSOR WITH HOLD FOR {LONG}")).await;
    }
    assert_eq!(ask(&mut session, "MOVE ALL c").await, "53400");
    run(&mut session, &format!("CLOSE a; DECLARE d CURSOR WITH HOLD FOR {LONG}")).await;
    assert_eq!(ask(&mut session, "MOVE ALL d").await, "MOVE 10000");
}

#[tokio::test]
async fn a_query_that_may_not_wait_writes_its_rows_to_a_file() {
    for has_places in [false, true] {
        let mut engine = TestEngine::new(Settings::default());
        if has_places {
            engine.engine.max_parked_time = Duration::from_millis(50);
        } else {
            engine.engine.parked_threads = Arc::new(ComputeQueue::new(0));
        }
        let mut session = engine.session().await;
        run(&mut session, &format!("BEGIN; DECLARE c CURSOR FOR {LONG}")).await;
        until(|| temporary_bytes(&engine) > 500_000).await;
        assert_eq!(ask(&mut session, "MOVE 9999 c").await, "MOVE 9999");
        assert_eq!(next(&mut session, "c").await, "10000");
    }
}

#[tokio::test]
async fn a_cursor_never_goes_on_after_an_error() {
    let engine = TestEngine::new(Settings::default());
    let mut session = engine.session().await;
    for (query, fetch, code) in [
        (LONG.replace("x,", "1 / (9000 - x),"), "FETCH 9500 c", "22012"),
        (ENDLESS.to_owned(), "SET statement_timeout = 50; FETCH 100000000 c", "57014"),
        (ENDLESS.to_owned(), "SET statement_timeout = 50; MOVE ALL c", "57014"),
    ] {
        run(&mut session, &format!("BEGIN; DECLARE c CURSOR FOR {query}; SAVEPOINT s")).await;
        assert_eq!(ask(&mut session, fetch).await, code);
        assert_eq!(ask(&mut session, "ROLLBACK TO s; FETCH c").await, code);
        run(&mut session, "ROLLBACK").await;
    }
}

#[tokio::test]
async fn only_the_statements_that_wait_for_a_cursor_have_a_timeout() {
    let engine = TestEngine::new(Settings::default());
    let mut session = engine.session().await;
    run(&mut session, &format!("BEGIN; DECLARE c CURSOR FOR {ENDLESS}")).await;
    session.canceller().cancel();
    assert_eq!(ask(&mut session, "MOVE 5000 c").await, "MOVE 5000");
    assert_eq!(ask(&mut session, "SET statement_timeout = 50; SELECT 1").await, "57014");
    run(&mut session, "ROLLBACK").await;
    until(|| temporary_bytes(&engine) == 0).await;
}

#[tokio::test]
async fn the_commit_validates_what_an_unfinished_cursor_has_read() {
    let engine = TestEngine::new(Settings::default());
    let (mut reader, mut writer) = (engine.session().await, engine.session().await);
    run(&mut writer, &format!("CREATE TABLE t (x int PRIMARY KEY, v text); INSERT INTO t {LONG}")).await;
    run(&mut writer, "CREATE TABLE log (x int)").await;
    run(&mut reader, "BEGIN ISOLATION LEVEL SERIALIZABLE; INSERT INTO log VALUES (1)").await;
    run(&mut reader, "DECLARE c CURSOR FOR TABLE t; FETCH c").await;
    run(&mut writer, "DELETE FROM t WHERE x = 1").await;
    assert_eq!(ask(&mut reader, "COMMIT").await, "40001");
}

#[tokio::test]
async fn statements_that_may_be_repeated_keep_their_rows_in_a_file() {
    let mut engine = TestEngine::new(Settings::default());
    engine.engine.step_bytes = 10_000;
    let mut session = engine.session().await;
    run(&mut session, "CREATE TABLE t (x int PRIMARY KEY, v char(3)); CREATE SEQUENCE s").await;
    let expected = Vec::from_iter((1..=1000).map(|x| format!("{x}|a  "))).join(",");
    for statement in [
        "INSERT INTO t SELECT x, 'a' FROM generate_series(1, 1000) x RETURNING *",
        "SELECT * FROM t FOR UPDATE",
        "SELECT nextval('s'), v FROM t",
    ] {
        assert_eq!(ask(&mut session, statement).await, expected, "{statement}");
    }
    run(&mut session, "BEGIN; DECLARE c CURSOR FOR SELECT * FROM t FOR UPDATE").await;
    assert!(temporary_bytes(&engine) > 0);
}

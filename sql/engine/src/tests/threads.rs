//! Tests of the threads on which statements run, and of the ways to stop them.

use std::{sync::Arc, time::Duration};

use runtime::{
    compute::{ComputeQueue, is_compute_thread},
    task,
    time::{sleep, timeout},
};

use super::{TestEngine, ask, run};
use crate::{Settings, SqlSession, with_statement_threads};

/// One call that takes minutes.
const ENDLESS: &str = "SELECT repeat('a', 2000000) LIKE '%' || repeat('a', 1000000) || 'b'";
const PAUSE: Duration = Duration::from_millis(100);

fn engine_with_one_thread() -> TestEngine {
    let mut engine = TestEngine::new(Settings::default());
    engine.engine.threads = Arc::new(ComputeQueue::new(1));
    engine
}

/// Starts a text in the way of a connection.
fn start(mut session: SqlSession, text: &str) -> task::JoinHandle<Option<String>> {
    let text = text.to_owned();
    task::spawn(with_statement_threads(async move { ask(&mut session, &text).await }))
}

async fn answer(running: task::JoinHandle<Option<String>>) -> String {
    timeout(Duration::from_secs(20), running).await.unwrap().unwrap().unwrap()
}

#[tokio::test]
async fn only_short_work_runs_while_all_threads_are_taken() {
    let engine = engine_with_one_thread();
    let setup = "CREATE TABLE t (id int PRIMARY KEY, v text); INSERT INTO t VALUES (1, 'a'), (2, repeat('a', 2000000))";
    run(&mut engine.session().await, setup).await;
    let _taken = engine.engine.threads.acquire(None).await;
    for (text, expected) in [("SELECT upper(v) FROM t WHERE id = 1", "A"), ("SELECT 1e131000 > 1.5", "t")] {
        assert_eq!(answer(start(engine.session().await, text)).await, expected);
    }
    for text in [
        &format!("SELECT 1 {}", " ".repeat(5000)),
        "SELECT 'a' ~ 'a'",
        "SELECT 1e9000 + 1",
        "SELECT ln(2.5)",
        "SELECT length(repeat('a', 2000000))",
        "SELECT length(v) FROM t WHERE id = 2",
        "SELECT count(*) FROM generate_series(1, 10000)",
        "SELECT count(*) FROM pg_attribute",
    ] {
        let mut session = engine.session().await;
        run(&mut session, "SET statement_timeout = 100").await;
        assert_eq!(answer(start(session, text)).await, "57014", "{text}");
    }
}

#[tokio::test]
async fn long_work_continues_on_a_compute_thread() {
    let supervisor = engine_with_one_thread().session().await.supervisor().clone();
    let work = || sql_types::count_long_work().map(|()| is_compute_thread());
    assert_eq!(with_statement_threads(async move { supervisor.run(work).await }).await, Some(Ok(true)));
}

#[tokio::test]
async fn a_long_call_ends_at_its_timeout_or_when_it_is_cancelled() {
    let engine = engine_with_one_thread();
    let with_timeout = format!("SET statement_timeout = 100; {ENDLESS}");
    assert_eq!(answer(start(engine.session().await, &with_timeout)).await, "57014");
    let session = engine.session().await;
    let (canceller, running) = (session.canceller(), start(session, ENDLESS));
    sleep(PAUSE).await;
    canceller.cancel();
    assert_eq!(answer(running).await, "57014");
}

#[tokio::test]
async fn a_waiting_statement_takes_no_thread_and_a_dropped_one_frees_its_locks() {
    let engine = engine_with_one_thread();
    let mut holder = engine.session().await;
    run(&mut holder, "CREATE TABLE t (id int PRIMARY KEY, v text); INSERT INTO t VALUES (1, 'a')").await;
    run(&mut holder, "BEGIN; UPDATE t SET v = 'b'").await;
    let waiting = start(engine.session().await, "UPDATE t SET v = 'c' WHERE v ~ 'a'");
    sleep(PAUSE).await;
    assert_eq!(answer(start(engine.session().await, "SELECT 'a' ~ 'a'")).await, "t");
    let endless = start(holder, ENDLESS);
    sleep(PAUSE).await;
    endless.abort();
    assert_eq!(answer(waiting).await, "UPDATE 1");
}

#[tokio::test]
async fn a_session_that_ends_in_its_commit_keeps_its_locks_until_the_outcome_is_known() {
    let engine = engine_with_one_thread();
    let mut holder = engine.session().await;
    let mut next = engine.session().await;
    run(&mut holder, "CREATE TABLE t (id int PRIMARY KEY); INSERT INTO t VALUES (1)").await;
    // This raises the fences of locks, so that the entry which is held below is the commit itself.
    run(&mut holder, "BEGIN; SELECT FROM t FOR UPDATE; INSERT INTO t VALUES (2); COMMIT").await;
    run(&mut holder, "BEGIN; SELECT FROM t FOR UPDATE; INSERT INTO t VALUES (3)").await;
    run(&mut holder, "SELECT pg_advisory_xact_lock(1)").await;
    engine.group.hold();
    assert_eq!(timeout(PAUSE, async move { ask(&mut holder, "COMMIT").await }).await, None);
    assert_eq!(ask(&mut next, "SELECT FROM t FOR UPDATE NOWAIT").await, "55P03");
    assert_eq!(ask(&mut next, "SELECT pg_try_advisory_xact_lock(1)").await, "f");
    engine.group.release();
    assert_eq!(ask(&mut next, "SELECT count(*) FROM (SELECT FROM t FOR UPDATE) locked").await, "3");
}

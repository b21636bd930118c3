//! Tests of advisory locks.

use std::{pin::pin, sync::Arc, time::Duration};

use core_types::{GroupId, NodeId, ReadTier};
use runtime::{Clock, Entropy, task, time::sleep};

use super::{
    TestEngine, ask,
    concurrency::{after_waiting, two_sessions},
    locks::until_it_waits,
    run,
};
use crate::{
    SqlSession,
    advisory::AdvisoryLocks,
    keys::{HEARTBEATS, prefix_range},
    with_statement_threads,
};

/// Returns which of the locks 1 to 3 are free.
async fn free(session: &mut SqlSession) -> String {
    ask(session, "SELECT x FROM generate_series(1, 3) x WHERE pg_try_advisory_xact_lock(x)").await
}

fn run_background(engine: &TestEngine) -> task::JoinHandle<()> {
    let (engine, store) = (engine.engine.clone(), engine.store.clone());
    task::spawn(async move { engine.run_background(&store, GroupId(9), || false).await })
}

#[tokio::test]
async fn a_session_keeps_its_lock_until_it_has_unlocked_it_as_often() {
    let (_engine, mut a, mut b) = two_sessions().await;
    run(&mut a, "BEGIN; SELECT pg_advisory_lock(1), pg_advisory_lock(1), pg_advisory_lock(0, 2); ROLLBACK")
        .await;
    assert_eq!(free(&mut b).await, "2,3");
    assert_eq!(
        ask(&mut a, "SELECT pg_advisory_unlock(1), pg_advisory_unlock(2), pg_advisory_lock(NULL)").await,
        "t|f|NULL"
    );
    assert_eq!(a.take_notices()[0].severity, "WARNING");
    assert_eq!(
        after_waiting(&mut b, "SELECT 1, pg_advisory_lock(1)", &mut a, "SELECT pg_advisory_unlock(1)").await,
        "1|"
    );
    assert_eq!(ask(&mut a, "SET lock_timeout = 20; SELECT pg_advisory_lock(1)").await, "55P03");
    for release in ["SELECT pg_advisory_unlock_all()", "DISCARD ALL"] {
        run(&mut b, "SELECT pg_advisory_lock(2)").await;
        run(&mut b, release).await;
        assert_eq!(free(&mut a).await, "1,2,3");
    }
}

#[tokio::test]
async fn a_transaction_keeps_its_lock_until_its_end_or_its_savepoint() {
    let (_engine, mut a, mut b) = two_sessions().await;
    run(
        &mut a,
        "BEGIN; SELECT pg_advisory_xact_lock(1); SAVEPOINT s; SELECT pg_advisory_xact_lock(id) FROM t",
    )
    .await;
    assert_eq!(
        (free(&mut b).await, ask(&mut a, "SELECT pg_advisory_unlock(1)").await),
        ("3".into(), "f".into())
    );
    run(&mut a, "ROLLBACK TO s").await;
    assert_eq!(free(&mut b).await, "2,3");
    run(&mut a, "SELECT pg_advisory_lock(3), pg_advisory_xact_lock(3); COMMIT").await;
    assert_eq!(free(&mut b).await, "1,2");
}

#[tokio::test]
async fn shared_locks_keep_only_exclusive_ones_out() {
    let (engine, mut a, mut b) = two_sessions().await;
    let mut c = engine.session().await;
    run(&mut a, "SELECT pg_advisory_lock_shared(1)").await;
    assert_eq!(ask(&mut b, "SELECT pg_try_advisory_lock_shared(1), pg_try_advisory_lock(1)").await, "t|f");
    run(&mut a, "SELECT pg_advisory_unlock_shared(1)").await;
    assert_eq!(free(&mut c).await, "2,3");
    assert_eq!(ask(&mut b, "SELECT pg_try_advisory_lock(1)").await, "t");
}

#[tokio::test]
async fn a_repeated_statement_counts_its_calls_once() {
    let (_engine, mut a, mut b) = two_sessions().await;
    run(&mut a, "BEGIN; UPDATE t SET n = 0 WHERE id = 1").await;
    let text = "UPDATE t SET n = 5 WHERE n > 0 AND pg_try_advisory_lock(n / 10)";
    assert_eq!(after_waiting(&mut b, text, &mut a, "COMMIT").await, "UPDATE 1");
    assert_eq!(ask(&mut b, "SELECT pg_advisory_unlock(x) FROM unnest('{1,2,2}'::int[]) x").await, "f,t,f");
}

#[tokio::test]
async fn a_deadlock_of_an_advisory_lock_and_a_row_is_found() {
    let (_engine, mut a, mut b) = two_sessions().await;
    run(&mut a, "SELECT pg_advisory_lock(1)").await;
    run(&mut b, "BEGIN; DELETE FROM t").await;
    let mut waiting = pin!(ask(&mut a, "DELETE FROM t"));
    until_it_waits(&mut waiting).await;
    assert_eq!(
        tokio::join!(ask(&mut b, "SELECT pg_advisory_lock(1)"), waiting),
        ("40P01".into(), "DELETE 2".into())
    );
}

#[tokio::test]
async fn the_time_for_storing_a_free_lock_does_not_count_as_a_wait() {
    let (_engine, mut a, _) = two_sessions().await;
    run(&mut a, "SET lock_timeout = 1").await;
    let many = "SELECT count(pg_advisory_lock(x)) FROM generate_series(1, 200) x";
    assert_eq!(with_statement_threads(async move { ask(&mut a, many).await }).await.unwrap(), "200");
}

#[tokio::test]
async fn a_statement_that_waits_on_its_thread_leaves_its_permit_to_the_holder() {
    let (mut engine, _, _) = two_sessions().await;
    engine.engine.threads = Arc::new(runtime::compute::ComputeQueue::new(1));
    let (mut holder, mut waiter) = (engine.session().await, engine.session().await);
    run(&mut holder, "SELECT pg_advisory_lock(300)").await;
    let many = "SELECT count(pg_advisory_lock(x)) FROM generate_series(1, 300) x";
    let waiting = task::spawn(with_statement_threads(async move { ask(&mut waiter, many).await }));
    sleep(Duration::from_millis(500)).await;
    let long = "SELECT pg_advisory_unlock(count(*) / 100) FROM generate_series(1, 30000)";
    assert_eq!(with_statement_threads(async move { ask(&mut holder, long).await }).await.unwrap(), "t");
    assert_eq!(waiting.await.unwrap().unwrap(), "300");
}

#[tokio::test]
async fn a_lock_lasts_as_long_as_its_session() {
    let (engine, mut a, mut b) = two_sessions().await;
    let _background = run_background(&engine);
    run(&mut a, "SELECT pg_advisory_lock(1)").await;
    sleep(Duration::from_secs(1)).await;
    assert_eq!((free(&mut b).await, ask(&mut a, "DELETE FROM t").await), ("2,3".into(), "DELETE 2".into()));
    drop(a);
    assert_eq!(ask(&mut b, "SET lock_timeout = '3min'; SELECT 1, pg_advisory_lock(1)").await, "1|");
}

#[tokio::test]
async fn the_end_of_an_idle_heartbeat_does_not_affect_a_later_lock() {
    let (engine, mut a, mut b) = two_sessions().await;
    let _background = run_background(&engine);
    run(&mut b, "SELECT pg_advisory_xact_lock(1)").await;
    run(&mut a, "BEGIN ISOLATION LEVEL REPEATABLE READ; DELETE FROM t").await;
    sleep(Duration::from_secs(1)).await;
    assert_eq!(ask(&mut a, "SELECT pg_advisory_xact_lock(1); COMMIT").await, "COMMIT");
}

#[tokio::test]
async fn a_session_whose_node_was_silent_cannot_commit() {
    let (engine, mut a, _) = two_sessions().await;
    run(&mut a, "SELECT pg_advisory_lock(1); BEGIN; DELETE FROM t").await;
    // Only another node runs its background task.
    let (other, client) = (
        AdvisoryLocks::new(Clock::real(), Entropy::seeded(2)),
        engine.engine.client(&engine.store, GroupId(9)),
    );
    let (from, to) = prefix_range(HEARTBEATS.to_vec());
    let removal = async {
        while client.begin_local().scan(&from, &to, ReadTier::Disk).unwrap().next().is_some() {
            sleep(Duration::from_millis(10)).await;
        }
    };
    tokio::select! {
        () = other.run_background(&client, NodeId(77)) => {}
        removed = runtime::time::timeout(Duration::from_secs(180), removal) => removed.expect("the heartbeat is removed"),
    }
    assert_eq!(ask(&mut a, "COMMIT").await, "57P01");
    assert_eq!(ask(&mut engine.session().await, "SELECT count(*) FROM t").await, "2");
}

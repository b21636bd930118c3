//! Tests the relations and functions that show sessions, locks, counters and sizes.

use std::{pin::pin, time::Duration};

use super::{ask, concurrency::two_sessions, run};

#[tokio::test]
async fn others_see_who_holds_and_who_waits() {
    let (engine, mut a, mut b) = two_sessions().await;
    let mut watcher = engine.session().await;
    run(&mut a, "CREATE TABLE u (a int PRIMARY KEY)").await;
    run(&mut a, "SET application_name = holder; BEGIN; LOCK u IN SHARE MODE; SELECT pg_advisory_lock(1, 2); UPDATE t SET n = 0")
        .await;
    for (statement, event, awaited) in [
        ("DELETE FROM t", "transactionid", "transactionid|NULL|ShareLock"),
        ("ALTER TABLE t ADD x int", "relation", "relation|t|AccessExclusiveLock"),
        ("INSERT INTO u VALUES (1)", "relation", "relation|u|RowExclusiveLock"),
        ("SELECT pg_advisory_lock_shared(1, 2)", "advisory", "advisory|NULL|ShareLock"),
    ] {
        let mut waiting = pin!(ask(&mut b, statement));
        let blocked = "SELECT state, wait_event, query, pg_blocking_pids(pid) FROM pg_stat_activity WHERE wait_event_type = 'Lock'";
        while ask(&mut watcher, blocked).await.is_empty() {
            assert_eq!(runtime::time::timeout(Duration::from_millis(20), &mut waiting).await, None);
        }
        assert_eq!(ask(&mut watcher, blocked).await, format!("active|{event}|{statement}|{{1}}"));
        assert_eq!(
            ask(&mut watcher, "SELECT locktype, relation::regclass, mode FROM pg_locks WHERE NOT granted")
                .await,
            awaited
        );
        run(&mut watcher, "SELECT pg_cancel_backend(2)").await;
        assert_eq!(waiting.await, "57014");
    }
    let held = "SELECT application_name, state, locktype, classid, objid, mode FROM pg_locks JOIN pg_stat_activity USING (pid) ORDER BY 3, 6";
    assert_eq!(
        ask(&mut watcher, held).await,
        "holder|idle in transaction|advisory|1|2|ExclusiveLock,holder|idle in transaction|relation|NULL|NULL|RowExclusiveLock,\
 holder|idle in transaction|relation|NULL|NULL|ShareLock"
    );
    drop(a);
    assert_eq!(ask(&mut watcher, "SELECT numbackends, xact_rollback FROM pg_stat_database").await, "2|4");
}

#[tokio::test]
async fn the_counters_and_sizes_of_a_table_follow_its_rows() {
    let (_engine, mut a, _) = two_sessions().await;
    let sizes = "SELECT pg_relation_size('t'), pg_indexes_size('t') > 0, pg_total_relation_size('t') < pg_database_size('postgres')";
    run(&mut a, "CREATE INDEX ON t (n); INSERT INTO t SELECT n, n FROM generate_series(1000, 3999) n").await;
    run(&mut a, "UPDATE t SET n = 0 WHERE id = 1; DELETE FROM t WHERE id < 3").await;
    let counters = "SELECT n_live_tup, n_tup_ins, n_tup_upd, n_tup_del FROM pg_stat_user_tables";
    assert_eq!(ask(&mut a, counters).await, "3000|3002|1|2");
    assert_eq!(ask(&mut a, sizes).await, "78000|t|t");
    run(&mut a, "ANALYZE").await;
    assert_eq!(ask(&mut a, sizes).await, "78000|t|t");
    assert_eq!(ask(&mut a, "SELECT reltuples FROM pg_class WHERE relname = 't'").await, "3000");
}

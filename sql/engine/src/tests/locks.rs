//! Tests of the order of locks, of `SKIP LOCKED`, and of the locks of tables.

use std::{pin::pin, time::Duration};

use kv::testing::TestGroup;
use runtime::time::timeout;

use super::{
    TestEngine, ask,
    concurrency::{after_waiting, begin, two_sessions},
    run,
};
use crate::Settings;

/// Polls a statement until it waits for a lock.
pub(super) async fn until_it_waits(statement: &mut (impl Future<Output = String> + Unpin)) {
    assert_eq!(timeout(Duration::from_millis(100), statement).await, None, "the statement does not wait");
}

#[tokio::test]
async fn the_locks_of_a_parent_hold_for_each_unique_key() {
    let (_engine, mut a, mut b) = two_sessions().await;
    run(&mut a, "CREATE UNIQUE INDEX ON t (n); CREATE TABLE child (n int REFERENCES t (n))").await;
    run(&mut a, "BEGIN; SELECT FROM t WHERE id = 1 FOR UPDATE").await;
    assert_eq!(after_waiting(&mut b, "INSERT INTO child VALUES (10)", &mut a, "COMMIT").await, "INSERT 0 1");
    let (shared, change) =
        ("SELECT n FROM t WHERE id = 2 FOR KEY SHARE", "UPDATE t SET n = n + 1 WHERE id = 2");
    run(&mut a, &format!("BEGIN; {shared}")).await;
    assert_eq!(after_waiting(&mut b, change, &mut a, "COMMIT").await, "UPDATE 1");
    run(&mut a, &format!("BEGIN; {change}")).await;
    assert_eq!(after_waiting(&mut b, shared, &mut a, "COMMIT").await, "22");
}

#[tokio::test]
async fn a_transaction_that_has_lost_its_row_lock_fails_once_the_rows_have_new_keys() {
    for (change, is_failing) in [
        ("ALTER TABLE t ADD r float DEFAULT random(); DELETE FROM t WHERE id = 1", true),
        ("TRUNCATE t", true),
        ("DROP TABLE t; CREATE TABLE t (id int)", true),
        ("CREATE INDEX ON t (n)", false),
    ] {
        let (engine, mut a, mut b) = two_sessions().await;
        run(&mut a, "BEGIN; SELECT FROM t WHERE id = 1 FOR UPDATE").await;
        engine.group.set_leader(None);
        engine.group.set_leader(Some(TestGroup::LOCAL));
        run(&mut b, change).await;

        let answer = ask(&mut a, "SELECT id FROM t WHERE id = 1").await;
        assert!(if is_failing { answer.contains("40001") } else { answer == "1" }, "{change}: {answer}");
    }
}

#[tokio::test]
async fn a_locking_query_that_has_waited_for_a_rewrite_finds_the_rows() {
    let (_engine, mut a, mut b) = two_sessions().await;
    run(&mut a, "BEGIN; ALTER TABLE t ADD r float DEFAULT random()").await;
    run(&mut b, "BEGIN").await;
    assert_eq!(
        after_waiting(&mut b, "SELECT id FROM t WHERE id = 1 FOR UPDATE", &mut a, "COMMIT").await,
        "1"
    );
    run(&mut b, "UPDATE t SET n = 0 WHERE id = 1; TRUNCATE t; COMMIT").await;
}

#[tokio::test]
async fn a_repeated_statement_does_not_lock_out_of_order() {
    let query = "SELECT id FROM t WHERE n > 10 ORDER BY id FOR UPDATE";
    let update = "UPDATE t SET n = n + 1 WHERE n > 10 RETURNING id";
    for (text, is_skipping) in [(query, true), (update, false)] {
        let (engine, mut a, mut b) = two_sessions().await;
        let mut c = engine.session().await;
        run(&mut a, "INSERT INTO t VALUES (3, 30)").await;
        run(&mut a, "BEGIN; UPDATE t SET n = 31 WHERE id = 3").await;
        let mut second = pin!(ask(&mut b, text));
        until_it_waits(&mut second).await;
        run(&mut c, "UPDATE t SET n = 11 WHERE id = 1").await;
        let mut third = pin!(ask(&mut c, text));
        until_it_waits(&mut third).await;
        run(&mut a, "COMMIT").await;
        let expected = if is_skipping { "2,3" } else { "1,2,3" };
        assert_eq!(tokio::join!(second, third), (expected.into(), "1,2,3".into()), "{text}");
    }
}

#[tokio::test]
#[ignore = "cargo xtask test --long models"]
async fn skip_locked_runs_twice_and_locks_only_the_rows_that_are_taken() {
    let (engine, mut a, mut b) = two_sessions().await;
    let mut observer = engine.session().await;
    run(&mut a, "INSERT INTO t SELECT x, x FROM generate_series(3, 30000) x").await;
    run(&mut a, "BEGIN; SELECT FROM t WHERE id <= 29990 FOR UPDATE").await;
    let free = "SELECT id FROM t ORDER BY id FOR UPDATE SKIP LOCKED";
    for text in [
        format!("{free} LIMIT 2"),
        format!("SELECT * FROM ({free}) s LIMIT 2"),
        format!("WITH s AS ({free}) TABLE s LIMIT 2"),
    ] {
        // One run for each locked row would take minutes.
        run(&mut b, "BEGIN; SET LOCAL statement_timeout = '20s'").await;
        assert_eq!(ask(&mut b, &text).await, "29991,29992", "{text}");
        assert_eq!(ask(&mut observer, &format!("SELECT count(*) FROM ({free}) s")).await, "8", "{text}");
        run(&mut b, "ROLLBACK").await;
    }
    let twice = format!("WITH s AS ({free}) SELECT count(*) FROM s x JOIN s y USING (id)");
    assert_eq!(ask(&mut b, &twice).await, "10");
}

#[tokio::test]
async fn new_writers_wait_behind_a_schema_change_but_earlier_ones_go_on() {
    let (engine, mut a, mut b) = two_sessions().await;
    let mut c = engine.session().await;
    run(&mut a, "BEGIN; SELECT FROM t FOR UPDATE").await;
    let mut change = pin!(ask(&mut b, "ALTER TABLE t ADD w int DEFAULT 7"));
    until_it_waits(&mut change).await;
    let mut late = pin!(ask(&mut c, "INSERT INTO t VALUES (4, 40) RETURNING *"));
    until_it_waits(&mut late).await;
    run(&mut a, "UPDATE t SET n = 0; COMMIT").await;
    assert_eq!(tokio::join!(change, late), ("ALTER TABLE".into(), "4|40|7".into()));
}

#[tokio::test]
async fn a_writer_overtakes_a_schema_change_rather_than_deadlock() {
    let (engine, mut a, mut b) = two_sessions().await;
    let mut c = engine.session().await;
    run(&mut a, "CREATE TABLE u AS SELECT 1 AS n").await;
    run(&mut a, "BEGIN; DELETE FROM t WHERE id = 1").await;
    run(&mut b, "BEGIN; UPDATE u SET n = 2").await;
    let mut change = pin!(ask(&mut c, "TRUNCATE t"));
    until_it_waits(&mut change).await;
    let mut queued = pin!(ask(&mut b, "DELETE FROM t WHERE id = 2; COMMIT"));
    until_it_waits(&mut queued).await;
    let answers = tokio::join!(ask(&mut a, "UPDATE u SET n = 3; COMMIT"), queued, change);
    assert_eq!(answers, ("COMMIT".into(), "COMMIT".into(), "TRUNCATE TABLE".into()));
}

#[tokio::test]
async fn writers_go_on_when_a_waiting_schema_change_gives_up() {
    let (engine, mut a, mut b) = two_sessions().await;
    let mut c = engine.session().await;
    run(&mut a, "BEGIN; DELETE FROM t").await;
    let answers = tokio::join!(
        ask(&mut b, "SET lock_timeout = 200; TRUNCATE t"),
        ask(&mut c, "INSERT INTO t VALUES (3, 0)")
    );
    assert_eq!(answers, ("55P03".into(), "INSERT 0 1".into()));
}

#[tokio::test]
async fn lock_table_keeps_out_what_its_mode_says() {
    let (_engine, mut a, mut b) = two_sessions().await;
    assert_eq!(ask(&mut a, "LOCK t").await, "25P01");
    run(&mut b, "SET lock_timeout = 20").await;
    let others = [
        "LOCK t IN ACCESS SHARE MODE NOWAIT",
        "TABLE t FOR SHARE",
        "DELETE FROM t",
        "LOCK t IN SHARE MODE",
        "LOCK t",
    ];
    for (mode, expected) in [
        ("ACCESS SHARE", "++++-"),
        ("ROW SHARE", "++++-"),
        ("ROW EXCLUSIVE", "+++--"),
        ("SHARE UPDATE EXCLUSIVE", "+++--"),
        ("SHARE", "++-+-"),
        ("SHARE ROW EXCLUSIVE", "++---"),
        ("EXCLUSIVE", "+----"),
        ("ACCESS EXCLUSIVE", "-----"),
    ] {
        run(&mut a, &format!("BEGIN; LOCK TABLE t, pg_class IN {mode} MODE")).await;
        let mut outcomes = String::new();
        for other in others {
            outcomes.push(if ask(&mut b, &format!("BEGIN; {other}")).await == "55P03" { '-' } else { '+' });
            run(&mut b, "ROLLBACK").await;
        }
        assert_eq!(outcomes, expected, "{mode}");
        run(&mut a, "COMMIT").await;
    }
}

#[tokio::test]
async fn the_snapshot_comes_after_the_lock_of_a_table() {
    let (_engine, mut a, mut b) = two_sessions().await;
    begin(&mut a, "READ COMMITTED").await;
    run(&mut a, "UPDATE t SET n = 1").await;
    let text = "BEGIN ISOLATION LEVEL REPEATABLE READ; LOCK t; UPDATE t SET n = n + 1 RETURNING n";
    assert_eq!(after_waiting(&mut b, text, &mut a, "COMMIT").await, "2,2");
    run(&mut b, "DROP TABLE t").await;
    assert_eq!(after_waiting(&mut a, "BEGIN; LOCK t", &mut b, "COMMIT").await, "42P01");
}

#[tokio::test]
async fn a_statement_that_has_waited_for_a_table_sees_the_rows_of_its_holder() {
    let insert = "INSERT INTO t SELECT max(id) + 1, 0 FROM t RETURNING id";
    for (mode, text, expected) in [
        ("SHARE", "DELETE FROM t WHERE n = 50", "DELETE 1"),
        ("SHARE ROW EXCLUSIVE", insert, "6"),
        ("EXCLUSIVE", "SELECT id FROM t FOR UPDATE", "1,2,5"),
    ] {
        let (_engine, mut a, mut b) = two_sessions().await;
        run(&mut a, &format!("BEGIN; LOCK t IN {mode} MODE; INSERT INTO t VALUES (5, 50)")).await;
        assert_eq!(after_waiting(&mut b, text, &mut a, "COMMIT").await, expected, "{mode}");
    }
}

#[tokio::test]
async fn pg_sleep_waits_in_the_middle_of_its_statement() {
    let (_engine, mut session, _) = two_sessions().await;
    let text = "SELECT clock_timestamp() - now() > '50 ms' FROM pg_sleep(0.1)";
    assert_eq!(ask(&mut session, text).await, "t");
}

#[tokio::test]
async fn cursors_with_skip_locked_share_the_rows_of_a_queue() {
    let engine = TestEngine::new(Settings::default());
    let (mut one, mut other, mut writer) =
        (engine.session().await, engine.session().await, engine.session().await);
    run(&mut writer, "CREATE TABLE jobs (id int PRIMARY KEY, state char(2)); SET lock_timeout = 50").await;
    run(&mut writer, "INSERT INTO jobs SELECT x, 'a' FROM generate_series(1, 7) x").await;
    let declare =
        "BEGIN; DECLARE c CURSOR FOR SELECT id * 10, state FROM jobs WHERE state = 'a' ORDER BY -id";
    for session in [&mut one, &mut other] {
        run(session, &format!("{declare} FOR UPDATE SKIP LOCKED")).await;
    }
    assert_eq!(ask(&mut one, "FETCH 2 c").await, "70|a ,60|a ");
    assert_eq!(ask(&mut writer, "UPDATE jobs SET state = 'b' WHERE id = 6").await, "55P03");
    assert_eq!(ask(&mut writer, "UPDATE jobs SET state = 'b' WHERE id = 5").await, "UPDATE 1");
    assert_eq!(ask(&mut other, "FETCH c").await, "40|a ");
    assert_eq!(ask(&mut writer, "DELETE FROM jobs WHERE id = 5").await, "DELETE 1");
    assert_eq!(ask(&mut other, "UPDATE jobs SET state = 'c' WHERE id = 4; MOVE 1 c").await, "MOVE 1");
    assert_eq!(ask(&mut one, "FETCH ALL c").await, "20|a ,10|a ");
    assert_eq!(ask(&mut other, "FETCH ALL c").await, "");
    assert_eq!(ask(&mut other, "COMMIT").await, "COMMIT");
}

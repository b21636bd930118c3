//! Tests of statements whose changes exceed the memory, or the number of row locks.

use std::{pin::pin, time::Duration};

use runtime::{Disk, time::timeout};

use super::{TestEngine, ask, run};
use crate::{Settings, SqlSession};

/// Returns an engine with the table `t`, which has more rows than a statement locks, and two sessions.
async fn many_rows() -> (TestEngine, SqlSession, SqlSession) {
    let engine = TestEngine::new(Settings::default());
    let (mut a, b) = (engine.session().await, engine.session().await);
    run(&mut a, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t SELECT 2 * x, 0 FROM generate_series(1, 2200) x").await;
    (engine, a, b)
}

/// Polls a statement until it waits for a lock.
async fn until_blocked(engine: &TestEngine, statement: impl Future<Output = String> + Unpin) {
    until_waiting(engine, 1, statement).await;
}

/// Polls a statement until this number of sessions wait for a lock.
async fn until_waiting(
    engine: &TestEngine,
    sessions: usize,
    mut statement: impl Future<Output = String> + Unpin,
) {
    let mut watcher = engine.session().await;
    while ask(&mut watcher, "SELECT count(*) FROM pg_locks WHERE NOT granted").await != sessions.to_string() {
        assert_eq!(timeout(Duration::from_millis(10), &mut statement).await, None);
    }
}

#[tokio::test]
async fn a_large_statement_stops_only_the_writers_between_its_rows() {
    let (_engine, mut a, mut b) = many_rows().await;
    run(&mut b, "CREATE TABLE child (t int REFERENCES t); SET lock_timeout = 20").await;
    for (statement, reference) in [("UPDATE t SET n = 1", "INSERT 0 1"), ("DELETE FROM t", "55P03")] {
        run(&mut a, &format!("BEGIN; SAVEPOINT s; {statement} WHERE id BETWEEN 100 AND 4300")).await;
        for (statement, expected) in [
            ("UPDATE t SET n = 2 WHERE id IN (98, 4302)", "UPDATE 2"),
            ("UPDATE t SET n = 2 WHERE id = 100", "55P03"),
            ("DELETE FROM t WHERE id = 4300", "55P03"),
            ("INSERT INTO t VALUES (101)", "55P03"),
            ("SELECT id FROM t WHERE id > 4290 ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED", "4302"),
            ("INSERT INTO child VALUES (200)", reference),
        ] {
            assert_eq!(ask(&mut b, statement).await, expected, "{statement}");
        }
        run(&mut a, "ROLLBACK TO s").await;
        run(&mut b, "UPDATE t SET n = 2 WHERE id = 100; DELETE FROM child").await;
        run(&mut a, "COMMIT").await;
    }
}

#[tokio::test]
async fn a_large_statement_waits_for_holders_and_later_writers_wait_for_it() {
    let (engine, mut a, mut b) = many_rows().await;
    let mut later = engine.session().await;
    run(&mut later, "SET lock_timeout = 20").await;
    run(&mut b, "BEGIN; UPDATE t SET n = 10 WHERE id = 4000").await;
    let mut large = pin!(ask(&mut a, "UPDATE t SET n = n + 1"));
    until_blocked(&engine, &mut large).await;
    assert_eq!(ask(&mut later, "DELETE FROM t WHERE id = 2").await, "55P03");
    run(&mut b, "UPDATE t SET n = 100 WHERE id = 2; INSERT INTO t VALUES (9999, 0); COMMIT").await;
    assert_eq!(large.await, "UPDATE 2201");
    assert_eq!(ask(&mut b, "SELECT sum(n) FROM t").await, "2311");
}

#[tokio::test]
async fn others_see_the_progress_of_an_index() {
    let (engine, mut a, mut b) = many_rows().await;
    let progress = "SELECT command, phase, relid::regclass, tuples_done, tuples_total FROM pg_stat_progress_create_index";
    run(&mut b, "BEGIN; SELECT FROM t WHERE id = 4002 FOR UPDATE").await;
    let mut build = pin!(ask(&mut a, "CREATE INDEX CONCURRENTLY ON t (n)"));
    until_blocked(&engine, &mut build).await;
    assert_eq!(
        ask(&mut b, progress).await,
        "CREATE INDEX CONCURRENTLY|building index: scanning table|t|2000|2200"
    );
    run(&mut b, "UPDATE t SET n = 7 WHERE id IN (2, 4002, 4400); COMMIT; SET enable_seqscan = off").await;
    assert_eq!(build.await, "CREATE INDEX");
    assert_eq!(ask(&mut b, progress).await, "");
    assert_eq!(
        ask(&mut b, "SELECT n, count(*) FROM t WHERE n >= 0 GROUP BY 1 ORDER BY 1").await,
        "0|2197,7|3"
    );
}

#[tokio::test]
#[ignore = "cargo xtask test --more"]
async fn statements_change_ten_times_as_much_as_the_memory_holds() {
    let engine = TestEngine::new(Settings { query_memory_bytes: 4 << 20, ..Settings::default() });
    let mut session = engine.session().await;
    let twice = "(SELECT x / 2 FROM generate_series(2, 8001) x) s (id)";
    for (statement, expected) in [
        ("CREATE TABLE t (id int PRIMARY KEY, n int UNIQUE, v text)", "CREATE TABLE"),
        (
            "INSERT INTO t SELECT x, x * 7919 % 4001, repeat('a', 10000) FROM generate_series(1, 4000) x",
            "INSERT 0 4000",
        ),
        ("BEGIN; UPDATE t SET n = -n; SAVEPOINT s; DELETE FROM t WHERE id > 1", "DELETE 3999"),
        ("ROLLBACK TO s; INSERT INTO t VALUES (0, -7)", "23505"),
        (&format!("ROLLBACK TO s; UPDATE t SET v = v || 'b' FROM {twice} WHERE s.id = t.id"), "UPDATE 4000"),
        ("COMMIT; SELECT count(*), sum(n), sum(length(v)) FROM t", "4000|-8002000|40004000"),
        (
            "MERGE INTO t USING (SELECT least(x, 3999) FROM generate_series(1, 4000) x) s (id) ON s.id = t.id WHEN MATCHED THEN DELETE",
            "21000",
        ),
        ("DELETE FROM t", "DELETE 4000"),
    ] {
        assert_eq!(ask(&mut session, statement).await, expected, "{statement}");
    }
    assert_eq!(engine.engine.temporary_bytes.of(None).used(), 0);
}

#[tokio::test]
#[ignore = "cargo xtask test --long models"]
async fn foreign_keys_triggers_and_functions_need_no_memory_for_each_row() {
    let engine = TestEngine::new(Settings { query_memory_bytes: 8 << 20, ..Settings::default() });
    let mut session = engine.session().await;
    let schema = "CREATE TABLE owner (id int PRIMARY KEY); INSERT INTO owner VALUES (1); CREATE TABLE log (step int);
        CREATE TABLE t (k text PRIMARY KEY, owner int REFERENCES owner ON DELETE CASCADE ON UPDATE CASCADE, n int);
        CREATE TABLE late (k text PRIMARY KEY REFERENCES t DEFERRABLE INITIALLY DEFERRED);
        CREATE FUNCTION note() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN INSERT INTO log VALUES (NEW.n - OLD.n); RETURN NULL; END';
        CREATE TRIGGER note AFTER UPDATE OF n ON t FOR EACH ROW EXECUTE FUNCTION note();
        CREATE FUNCTION longer(k text) RETURNS text LANGUAGE plpgsql AS $$BEGIN RETURN 'z' || k; END$$";
    run(&mut session, schema).await;
    let insert =
        "INSERT INTO t SELECT rpad((x % 12000)::text, 500, '.'), 1, 0 FROM generate_series(1, 12000) x";
    let upsert = format!("{insert} ON CONFLICT (k) DO UPDATE SET n = 3");
    for (statement, expected) in [
        (insert, "INSERT 0 12000"),
        (&format!("{insert} ON CONFLICT DO NOTHING"), "INSERT 0 0"),
        (&upsert.replace("(1, 12000)", "(1, 12001)"), "21000"),
        (&format!("{upsert}; SELECT sum(step) FROM log"), "36000"),
        ("UPDATE t SET k = longer(k)", "UPDATE 12000"),
        ("UPDATE owner SET id = 2; SELECT sum(owner), max(length(k)) FROM t", "24000|501"),
        (
            "BEGIN; INSERT INTO late SELECT k FROM t; SAVEPOINT s; INSERT INTO late VALUES ('none')",
            "INSERT 0 1",
        ),
        ("SET CONSTRAINTS ALL IMMEDIATE", "23503"),
        ("ROLLBACK TO s; DELETE FROM t WHERE k LIKE 'z9999.%'", "DELETE 1"),
        ("COMMIT", "23503"),
        ("DELETE FROM owner; SELECT count(*) FROM t", "0"),
    ] {
        assert_eq!(ask(&mut session, statement).await, expected, "{statement}");
    }
    assert_eq!(engine.engine.temporary_bytes.of(None).used(), 0);
}

#[tokio::test]
async fn a_full_disk_fails_a_large_statement_and_keeps_the_earlier_changes() {
    // Temporary files leave 128 MiB free.
    let engine = TestEngine::on(
        Disk::in_memory_with_capacity(136 << 20),
        Settings { query_memory_bytes: 4 << 20, ..Settings::default() },
    );
    let mut session = engine.session().await;
    let insert = |rows| format!("INSERT INTO t SELECT repeat('a', 10000) FROM generate_series(1, {rows})");
    run(&mut session, "CREATE TABLE t (v text)").await;
    run(&mut session, &format!("BEGIN; {}; SAVEPOINT s", insert(80))).await;
    assert_eq!(ask(&mut session, &insert(400)).await, "53100");
    assert_eq!(ask(&mut session, "ROLLBACK TO s; COMMIT; SELECT count(*) FROM t").await, "80");
    assert_eq!(engine.engine.temporary_bytes.of(None).used(), 0);
}

#[tokio::test]
async fn a_large_deletion_locks_rows_before_unique_entries() {
    let (engine, mut a, mut b) = many_rows().await;
    // The numbers of storages are random. With four indexes, the keys of one probably sort before the table's rows.
    run(&mut a, &"CREATE UNIQUE INDEX ON t (id);".repeat(4)).await;
    run(&mut b, "BEGIN; SELECT FROM t WHERE id = 100 FOR UPDATE").await;
    let mut large = pin!(ask(&mut a, "DELETE FROM t WHERE id <= 1000"));
    until_blocked(&engine, &mut large).await;
    run(&mut b, "DELETE FROM t WHERE id = 100; COMMIT").await;
    assert_eq!(large.await, "DELETE 499");
}

#[tokio::test]
async fn changes_use_more_memory_on_a_full_disk() {
    let settings = Settings { query_memory_bytes: 8 << 20, ..Settings::default() };
    let engine = TestEngine::on(Disk::in_memory_with_capacity(1 << 20), settings);
    let mut session = engine.session().await;
    run(&mut session, "CREATE TABLE t (v text)").await;
    run(&mut session, &"INSERT INTO t SELECT repeat('a', 10000) FROM generate_series(1, 50);".repeat(3))
        .await;
    assert_eq!(ask(&mut session, "DELETE FROM t").await, "DELETE 150");
}

#[tokio::test]
async fn an_interval_keeps_the_place_of_its_rows_in_the_order_of_locks() {
    let (engine, mut a, mut b) = many_rows().await;
    run(&mut b, "CREATE TABLE total AS SELECT 0 n").await;
    run(&mut b, "BEGIN; UPDATE t SET n = 1 WHERE id = 100").await;
    let mut large = pin!(ask(&mut a, "DO 'BEGIN UPDATE t SET n = 2; UPDATE total SET n = 2; END'"));
    until_blocked(&engine, &mut large).await;
    run(&mut b, "UPDATE total SET n = 1; COMMIT").await;
    assert_eq!(large.await, "DO");
}

#[tokio::test]
async fn a_statement_locks_the_table_if_its_interval_would_cause_a_deadlock() {
    let (engine, mut a, mut b) = many_rows().await;
    let mut first = engine.session().await;
    run(&mut first, "CREATE TABLE total AS SELECT 0 n").await;
    run(&mut first, "BEGIN; SELECT FROM total FOR UPDATE").await;
    run(&mut b, "BEGIN; INSERT INTO t VALUES (101)").await;
    let mut large = pin!(ask(&mut a, "DO 'BEGIN UPDATE total SET n = 2; UPDATE t SET n = 2; END'"));
    until_blocked(&engine, &mut large).await;
    let mut small = pin!(ask(&mut b, "UPDATE total SET n = 1; COMMIT"));
    until_waiting(&engine, 2, &mut small).await;
    run(&mut first, "COMMIT").await;
    assert_eq!(tokio::join!(large, small), ("DO".into(), "COMMIT".into()));
}

#[tokio::test]
async fn a_transaction_does_not_skip_the_rows_of_its_own_interval() {
    let (engine, mut a, mut b) = many_rows().await;
    run(&mut a, "BEGIN; UPDATE t SET n = 1").await;
    let mut second = pin!(ask(&mut b, "UPDATE t SET n = 2"));
    until_blocked(&engine, &mut second).await;
    assert_eq!(ask(&mut a, "SELECT id FROM t WHERE id = 100 FOR UPDATE SKIP LOCKED").await, "100");
}

#[tokio::test]
async fn an_upsert_cannot_update_a_row_that_its_function_has_changed() {
    let (_engine, mut a, _) = many_rows().await;
    run(
        &mut a,
        "CREATE FUNCTION f() RETURNS int LANGUAGE sql AS 'UPDATE t SET n = 1 WHERE id = 2 RETURNING id'",
    )
    .await;
    assert_eq!(ask(&mut a, "INSERT INTO t VALUES (f()) ON CONFLICT (id) DO UPDATE SET n = 2").await, "21000");
}

#[tokio::test]
async fn a_queue_uses_its_index_although_the_statistics_know_only_waiting_jobs() {
    let (_engine, mut session, _) = many_rows().await;
    run(&mut session, "CREATE INDEX waiting ON t (n); ANALYZE t").await;
    let plan =
        ask(&mut session, "EXPLAIN SELECT * FROM t WHERE n = 0 ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED")
            .await;
    assert!(plan.contains("using waiting") && !plan.contains("Sort"), "{plan}");
}

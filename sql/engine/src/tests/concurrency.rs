//! Tests of several sessions at once: locks, isolation levels, and schema changes beside writers.

use std::{pin::pin, time::Duration};

use super::{TestEngine, ask, run};
use crate::{Settings, SqlSession};

const LEVELS: [&str; 3] = ["READ COMMITTED", "REPEATABLE READ", "SERIALIZABLE"];

/// Returns two sessions on a table `t` with the rows (1, 10) and (2, 20).
pub(super) async fn two_sessions() -> (TestEngine, SqlSession, SqlSession) {
    let engine = TestEngine::new(Settings::default());
    let (mut first, second) = (engine.session().await, engine.session().await);
    run(&mut first, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 10), (2, 20)")
        .await;
    (engine, first, second)
}

/// Begins a transaction and lets it take its snapshot.
pub(super) async fn begin(session: &mut SqlSession, level: &str) {
    run(session, &format!("BEGIN ISOLATION LEVEL {level}; SELECT 1")).await;
}

/// Returns the answer to `text`, which must wait until `holder` has run `release`.
pub(super) async fn after_waiting(
    waiter: &mut SqlSession,
    text: &str,
    holder: &mut SqlSession,
    release: &str,
) -> String {
    let mut answer = pin!(ask(waiter, text));
    let early = runtime::time::timeout(Duration::from_millis(100), &mut answer).await;
    assert_eq!(early, None, "{text} did not wait");
    run(holder, release).await;
    answer.await
}

#[tokio::test]
async fn an_update_waits_for_the_row_and_then_sees_its_newest_version() {
    for (level, expected) in LEVELS.into_iter().zip(["12", "40001", "12"]) {
        let (_engine, mut a, mut b) = two_sessions().await;
        run(&mut a, "BEGIN; UPDATE t SET n = n + 1 WHERE id = 1").await;
        begin(&mut b, level).await;
        let update = "UPDATE t SET n = n + 1 WHERE id = 1 RETURNING n";
        assert_eq!(after_waiting(&mut b, update, &mut a, "COMMIT").await, expected, "{level}");
    }
}

#[tokio::test]
async fn an_update_checks_its_condition_again_after_waiting() {
    let (_engine, mut a, mut b) = two_sessions().await;
    run(&mut a, "BEGIN; UPDATE t SET n = 0 WHERE id = 1").await;
    assert_eq!(after_waiting(&mut b, "DELETE FROM t WHERE n > 5 RETURNING id", &mut a, "COMMIT").await, "2");
}

#[tokio::test]
async fn only_read_committed_sees_later_commits() {
    for (level, expected) in LEVELS.into_iter().zip(["31", "30", "30"]) {
        let (_engine, mut a, mut b) = two_sessions().await;
        begin(&mut b, level).await;
        run(&mut a, "BEGIN; INSERT INTO t VALUES (3, 1)").await;
        assert_eq!(ask(&mut b, "SELECT sum(n) FROM t").await, "30");
        run(&mut a, "COMMIT").await;
        assert_eq!(ask(&mut b, "SELECT sum(n) FROM t").await, expected, "{level}");
        assert_eq!(ask(&mut b, "COMMIT").await, "COMMIT");
    }
}

#[tokio::test]
async fn only_serializable_prevents_write_skew_and_phantoms() {
    let writes = [
        ["UPDATE t SET n = 0 WHERE id = 1", "UPDATE t SET n = 0 WHERE id = 2"],
        ["INSERT INTO t VALUES (3, 1)", "INSERT INTO t VALUES (4, 1)"],
    ];
    for (level, expected) in LEVELS.into_iter().zip(["COMMIT", "COMMIT", "40001"]) {
        for [first, second] in writes {
            let (_engine, mut a, mut b) = two_sessions().await;
            for (session, write) in [(&mut a, first), (&mut b, second)] {
                begin(session, level).await;
                run(session, &format!("SELECT sum(n) FROM t; {write}")).await;
            }
            run(&mut a, "COMMIT").await;
            assert_eq!(ask(&mut b, "COMMIT").await, expected, "{level}: {second}");
        }
    }
}

#[tokio::test]
async fn serializable_checks_what_it_read_before_a_rollback_to_a_savepoint() {
    for (level, expected) in LEVELS.into_iter().zip(["COMMIT", "COMMIT", "40001"]) {
        let (_engine, mut a, mut b) = two_sessions().await;
        begin(&mut b, level).await;
        run(
            &mut b,
            "INSERT INTO t VALUES (3, 0); SAVEPOINT s; UPDATE t SET n = n WHERE id = 1; ROLLBACK TO s",
        )
        .await;
        run(&mut a, "UPDATE t SET n = 0 WHERE id = 1").await;
        assert_eq!(ask(&mut b, "COMMIT").await, expected, "{level}");
    }
}

#[tokio::test]
async fn an_insert_waits_for_the_same_unique_key() {
    let upsert = "INSERT INTO t VALUES (3, 1) ON CONFLICT (id) DO UPDATE SET n = t.n + 1 RETURNING n";
    let plain = "INSERT INTO t VALUES (3, 1)";
    for (text, end, expected) in
        [(plain, "COMMIT", "23505"), (plain, "ROLLBACK", "INSERT 0 1"), (upsert, "COMMIT", "8")]
    {
        let (_engine, mut a, mut b) = two_sessions().await;
        run(&mut a, "BEGIN; INSERT INTO t VALUES (3, 7)").await;
        assert_eq!(after_waiting(&mut b, text, &mut a, end).await, expected);
    }
}

#[tokio::test]
async fn an_insert_waits_for_the_removal_of_its_unique_key() {
    let removals = ["DELETE FROM t WHERE id = 1", "UPDATE t SET KEY = 7 WHERE id = 1"];
    let clauses =
        [("", "23505"), ("ON CONFLICT DO NOTHING", ""), ("ON CONFLICT (KEY) DO UPDATE SET n = 0", "1")];
    for (level, if_removed) in LEVELS.into_iter().zip(["15", "40001", "15"]) {
        let mut cases = tokio::task::JoinSet::new();
        for (key, row) in [("id", "1, 14"), ("n", "5, 10")] {
            for (removal, (clause, if_kept)) in
                removals.into_iter().flat_map(|it| clauses.map(|clause| (it, clause)))
            {
                cases.spawn(async move {
                    let (_engine, mut a, mut b) = two_sessions().await;
                    run(&mut a, "CREATE UNIQUE INDEX ON t (n)").await;
                    let insert =
                        format!("INSERT INTO t VALUES ({row}) {clause} RETURNING id + n").replace("KEY", key);
                    for (end, expected) in [("ROLLBACK", if_kept), ("COMMIT", if_removed)] {
                        run(&mut a, &format!("BEGIN; {removal}").replace("KEY", key)).await;
                        begin(&mut b, level).await;
                        let answer = after_waiting(&mut b, &insert, &mut a, end).await;
                        assert_eq!(answer, expected, "{level}: {removal}; {insert}; {end}");
                        run(&mut b, "ROLLBACK").await;
                    }
                });
            }
        }
        cases.join_all().await;
    }
}

#[tokio::test]
async fn an_insert_that_finds_its_key_neither_needs_nor_keeps_a_lock_of_the_row() {
    let (_engine, mut a, mut b) = two_sessions().await;
    run(&mut a, "SET lock_timeout = 5000; BEGIN; SELECT FROM t FOR UPDATE").await;
    run(&mut b, "SET lock_timeout = 5000; BEGIN; INSERT INTO t VALUES (1, 0), (3, 0) ON CONFLICT DO NOTHING")
        .await;
    assert_eq!(ask(&mut b, "SAVEPOINT s; INSERT INTO t VALUES (2, 0)").await, "23505");
    run(&mut a, "DELETE FROM t; COMMIT").await;
    assert_eq!(ask(&mut b, "ROLLBACK TO s; COMMIT; SELECT id FROM t").await, "3");
}

#[tokio::test]
async fn an_error_waits_for_the_transaction_that_removes_its_cause() {
    let upsert = "INSERT INTO t VALUES (1, 1) ON CONFLICT (id) DO UPDATE SET n =";
    for (change, text, error, tag) in [
        ("UPDATE t SET n = 50", &*format!("{upsert} t.n - 15"), "23514", "INSERT 0 1"),
        ("UPDATE t SET n = 11", &*format!("{upsert} 1 / (t.n - 10)"), "22012", "INSERT 0 1"),
        ("DELETE FROM t WHERE id = 2", "INSERT INTO t VALUES (3, 1), (2, 1)", "23505", "INSERT 0 2"),
        ("DELETE FROM t WHERE id = 2", "UPDATE t SET id = 1 WHERE id = 2", "23505", "UPDATE 0"),
        ("DELETE FROM child", "DELETE FROM t", "23503", "DELETE 2"),
        ("ALTER TABLE t DROP CONSTRAINT positive", "UPDATE t SET n = 0", "23514", "UPDATE 2"),
    ] {
        let (_engine, mut a, mut b) = two_sessions().await;
        run(&mut a, "ALTER TABLE t ADD CONSTRAINT positive CHECK (n > 0)").await;
        run(&mut a, "CREATE TABLE child (parent int REFERENCES t); INSERT INTO child VALUES (1)").await;
        for (end, expected) in [("ROLLBACK", error), ("COMMIT", tag)] {
            run(&mut a, &format!("BEGIN; {change}")).await;
            assert_eq!(after_waiting(&mut b, text, &mut a, end).await, expected, "{text}");
        }
    }
}

#[tokio::test]
async fn the_last_of_many_row_locks_is_taken() {
    let (_engine, mut a, mut b) = two_sessions().await;
    // The keys have 30 MB together.
    run(
        &mut a,
        "CREATE TABLE long (id int, name text, PRIMARY KEY (id, name)); \
         INSERT INTO long SELECT x, repeat('x', 10000) FROM generate_series(1, 3000) x",
    )
    .await;
    run(&mut a, "BEGIN; SELECT FROM long FOR UPDATE").await;
    assert_eq!(ask(&mut b, "SELECT id FROM long WHERE id = 3000 FOR UPDATE NOWAIT").await, "55P03");
}

#[tokio::test]
async fn no_child_loses_its_parent_at_any_level() {
    const CHILD: &str = "INSERT INTO child VALUES (1)";
    const ORPHAN: &str = "DELETE FROM t WHERE id = 1";
    for (level, expected) in LEVELS.into_iter().zip(["23503", "40001", "23503"]) {
        for (first, second) in [(CHILD, ORPHAN), (ORPHAN, CHILD)] {
            let (_engine, mut a, mut b) = two_sessions().await;
            run(&mut a, "CREATE TABLE child (parent int REFERENCES t)").await;
            begin(&mut b, level).await;
            run(&mut a, &format!("BEGIN; {first}")).await;
            assert_eq!(after_waiting(&mut b, second, &mut a, "COMMIT").await, expected, "{level}: {second}");
        }
    }
}

#[tokio::test]
async fn a_child_does_not_conflict_with_other_changes_of_its_parent() {
    let (_engine, mut a, mut b) = two_sessions().await;
    run(&mut a, "CREATE TABLE child (parent int REFERENCES t)").await;
    run(&mut a, "BEGIN; INSERT INTO child VALUES (1)").await;
    run(&mut b, "INSERT INTO child VALUES (1); UPDATE t SET n = 0").await;
    assert_eq!(ask(&mut a, "COMMIT").await, "COMMIT");
}

#[tokio::test]
async fn locked_rows_are_skipped_refused_or_waited_for() {
    let (_engine, mut a, mut b) = two_sessions().await;
    run(&mut a, "BEGIN; SELECT FROM t WHERE id = 1 FOR SHARE").await;
    assert_eq!(ask(&mut b, "SELECT id FROM t ORDER BY id LIMIT 1 FOR UPDATE SKIP LOCKED").await, "2");
    assert_eq!(ask(&mut b, "SELECT id FROM t FOR UPDATE NOWAIT").await, "55P03");
    assert_eq!(ask(&mut b, "SELECT id FROM t FOR SHARE NOWAIT").await, "1,2");
    assert_eq!(ask(&mut b, "SET lock_timeout = 20; DELETE FROM t").await, "55P03");
    assert_eq!(ask(&mut b, "SET statement_timeout = 20; DELETE FROM t").await, "57014");
    // An error releases the locks before the rollback does.
    let mut deleted = pin!(ask(&mut b, "DELETE FROM t"));
    assert_eq!(tokio::join!(&mut deleted, ask(&mut a, "SELECT 1 / 0")), ("DELETE 2".into(), "22012".into()));
}

#[tokio::test]
async fn a_deadlock_ends_one_of_the_transactions() {
    let (_engine, mut a, mut b) = two_sessions().await;
    run(&mut a, "BEGIN; UPDATE t SET n = 1 WHERE id = 1").await;
    run(&mut b, "BEGIN; UPDATE t SET n = 2 WHERE id = 2").await;
    let both = tokio::join!(
        ask(&mut a, "UPDATE t SET n = 1 WHERE id = 2"),
        ask(&mut b, "UPDATE t SET n = 2 WHERE id = 1")
    );
    assert_eq!(both, ("UPDATE 1".into(), "40P01".into()));
}

#[tokio::test]
async fn a_waiting_statement_can_be_cancelled() {
    let (_engine, mut a, mut b) = two_sessions().await;
    run(&mut a, "BEGIN; DELETE FROM t").await;
    let canceller = b.canceller();
    let cancel = async {
        runtime::time::sleep(Duration::from_millis(20)).await;
        canceller.cancel();
    };
    assert_eq!(tokio::join!(ask(&mut b, "DELETE FROM t"), cancel).0, "57014");
    assert_eq!(ask(&mut b, "SELECT count(*) FROM t").await, "2");
}

#[tokio::test]
async fn a_schema_change_and_the_writers_of_its_table_wait_for_each_other() {
    let (_engine, mut a, mut b) = two_sessions().await;
    run(&mut a, "BEGIN; INSERT INTO t VALUES (3, 30)").await;
    assert_eq!(after_waiting(&mut b, "CREATE INDEX ON t (n)", &mut a, "COMMIT").await, "CREATE INDEX");
    assert_eq!(ask(&mut b, "SELECT id FROM t WHERE n = 30").await, "3");
    run(&mut a, "BEGIN; ALTER TABLE t ADD CHECK (n < 40)").await;
    assert_eq!(after_waiting(&mut b, "INSERT INTO t VALUES (4, 40)", &mut a, "COMMIT").await, "23514");
    // Other tables are not affected.
    run(&mut a, "BEGIN; INSERT INTO t VALUES (5, 0)").await;
    run(&mut b, "CREATE TABLE other (id int)").await;
    assert_eq!(ask(&mut a, "COMMIT").await, "COMMIT");
}

#[tokio::test]
async fn an_index_is_built_while_clients_write() {
    let (engine, mut builder, mut writer) = two_sessions().await;
    run(&mut builder, "INSERT INTO t SELECT x, 10 * x FROM generate_series(3, 5000) x").await;
    let (is_built, mut observer) = (std::cell::Cell::new(false), engine.session().await);
    let writes_during_build = std::cell::Cell::new(0);
    let build = async {
        // The number of writes during one build depends on the machine.
        while writes_during_build.get() <= 3 {
            run(&mut builder, "DROP INDEX IF EXISTS by_n").await;
            run(&mut builder, "CREATE UNIQUE INDEX CONCURRENTLY by_n ON t (n)").await;
        }
        is_built.set(true);
    };
    let write = async {
        for round in (1..).take_while(|_| !is_built.get()) {
            let (id, other) = (round * 977 % 5000, round * 1381 % 5000);
            run(&mut writer, &format!("BEGIN; UPDATE t SET n = -{round} WHERE id = {id}")).await;
            runtime::task::yield_now().await;
            run(&mut writer, &format!("DELETE FROM t WHERE id = {other}; COMMIT")).await;
            runtime::task::yield_now().await;
            let building = ask(&mut observer, "SELECT count(*) FROM pg_index WHERE NOT indisvalid").await;
            writes_during_build.update(|count| count + u32::from(building == "1"));
            assert!(round < 2000, "no write has happened during a build");
        }
    };
    tokio::join!(build, write);
    assert!(ask(&mut writer, "EXPLAIN SELECT FROM t WHERE n > -99999").await.contains("by_n"));
    let through_index = ask(&mut writer, "SELECT id, n FROM t WHERE n > -99999 ORDER BY id").await;
    assert_eq!(through_index, ask(&mut writer, "SELECT id, n FROM t ORDER BY id").await);
}

#[tokio::test]
async fn a_concurrent_build_that_finds_duplicates_leaves_no_index() {
    let (_engine, mut session, _) = two_sessions().await;
    run(&mut session, "INSERT INTO t SELECT x, 1000 - x FROM generate_series(3, 980) x").await;
    assert_eq!(ask(&mut session, "CREATE UNIQUE INDEX CONCURRENTLY by_n ON t (n)").await, "23505");
    assert_eq!(ask(&mut session, "SELECT to_regclass('by_n')").await, "NULL");
}

#[tokio::test]
async fn a_writer_with_an_older_snapshot_leaves_no_entry_of_a_concurrent_build() {
    let (engine, mut builder, mut writer) = two_sessions().await;
    let (mut first, mut last) = (engine.session().await, engine.session().await);
    run(&mut builder, "INSERT INTO t VALUES (3, 30)").await;
    // These two locks stop the build before and after row 2. They do not lock the table's definition.
    run(&mut first, "BEGIN; SELECT FROM t WHERE id = 1 FOR UPDATE").await;
    run(&mut last, "BEGIN; SELECT FROM t WHERE id = 3 FOR UPDATE").await;
    let mut build = Box::pin(run(&mut builder, "CREATE UNIQUE INDEX CONCURRENTLY ON t (n)"));
    let pause = Duration::from_millis(300);
    assert!(runtime::time::timeout(pause, &mut build).await.is_none());
    begin(&mut writer, "REPEATABLE READ").await;
    run(&mut first, "COMMIT").await;
    assert!(runtime::time::timeout(pause, &mut build).await.is_none());
    let deleted = async {
        let answer = ask(&mut writer, "DELETE FROM t WHERE id = 2; COMMIT").await;
        run(&mut last, "COMMIT").await;
        answer
    };
    let expected = if tokio::join!(build, deleted).1 == "COMMIT" { "" } else { "2" };
    assert_eq!(ask(&mut last, "SELECT id FROM t WHERE n = 20").await, expected);
}

#[tokio::test]
async fn a_serializable_read_of_the_last_row_conflicts_only_with_later_keys() {
    for (id, expected) in [(0, "COMMIT"), (3, "40001")] {
        let (_engine, mut a, mut b) = two_sessions().await;
        begin(&mut a, "SERIALIZABLE").await;
        run(&mut a, "INSERT INTO t SELECT -5, max(id) FROM t").await;
        run(&mut b, &format!("INSERT INTO t VALUES ({id}, 0)")).await;
        assert_eq!(ask(&mut a, "COMMIT").await, expected, "{id}");
    }
}

#[tokio::test]
async fn a_parent_stays_whatever_the_id_of_the_transaction_of_its_new_child_is() {
    let (_engine, mut a, mut b) = two_sessions().await;
    run(&mut a, "CREATE TABLE child (id int REFERENCES t)").await;
    // A quarter of the seeded ids begin with 0xff.
    for id in 3..40 {
        run(&mut a, &format!("INSERT INTO t VALUES ({id})")).await;
        begin(&mut b, "REPEATABLE READ").await;
        run(&mut a, &format!("INSERT INTO child VALUES ({id})")).await;
        assert_eq!(ask(&mut b, &format!("DELETE FROM t WHERE id = {id}")).await, "40001");
        run(&mut b, "ROLLBACK").await;
    }
}

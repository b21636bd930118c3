//! Tests of schema changes in transactions that are open at the same time.

use super::{
    ask,
    concurrency::{after_waiting, two_sessions},
    run,
};
use crate::{Settings, testing::TestEngine};

#[tokio::test]
async fn changes_of_different_objects_do_not_wait_for_each_other() {
    // The first change of a database is among them.
    let engine = TestEngine::new(Settings::default());
    let (mut a, mut b, mut c) = (engine.session().await, engine.session().await, engine.session().await);
    for (session, name) in [(&mut a, "a"), (&mut b, "b"), (&mut c, "c")] {
        run(session, &format!("SET lock_timeout = 20; BEGIN; CREATE TABLE {name} (id serial PRIMARY KEY)"))
            .await;
    }
    run(&mut b, "INSERT INTO b DEFAULT VALUES; COMMIT").await;
    run(
        &mut a,
        "SAVEPOINT s; ALTER TABLE a ADD lost int; ROLLBACK TO s; ALTER TABLE a ADD b int REFERENCES b",
    )
    .await;
    run(&mut c, "ROLLBACK").await;
    run(&mut a, "INSERT INTO a (b) VALUES (1); COMMIT").await;
    run(&mut b, "CREATE TABLE c (id int)").await;
    assert_eq!(ask(&mut c, "SELECT * FROM a, b").await, "1|1|1");
    let relations =
        "SELECT count(DISTINCT oid), count(*) FROM pg_class WHERE relnamespace = 'public'::regnamespace";
    assert_eq!(ask(&mut c, relations).await, "7|7");
    run(&mut a, "RESET lock_timeout; BEGIN; INSERT INTO b DEFAULT VALUES").await;
    run(&mut b, "BEGIN; ALTER TABLE c ADD n int").await;
    assert_eq!(after_waiting(&mut a, "TRUNCATE c; COMMIT", &mut b, "COMMIT").await, "COMMIT");
}

#[tokio::test]
async fn many_open_transactions_use_few_oids() {
    let (engine, mut sessions) = (TestEngine::new(Settings::default()), Vec::new());
    for number in 0..40 {
        let mut session = engine.session().await;
        let text = format!(
            "BEGIN; CREATE TYPE e{number} AS ENUM ('x'); CREATE TABLE t{number} (e e{number}[] UNIQUE)"
        );
        run(&mut session, &text).await;
        sessions.push(session);
    }
    for session in &mut sessions {
        run(session, "COMMIT").await;
    }
    assert_eq!(ask(&mut sessions[0], "SELECT max(oid)::int < 20000 FROM pg_class").await, "t");
}

#[tokio::test]
async fn a_change_waits_for_one_that_it_depends_on_and_then_sees_it() {
    const OBJECTS: &str = "CREATE SCHEMA s; CREATE TYPE e AS ENUM ('x'); CREATE SEQUENCE q";
    for (first, second, expected) in [
        ("CREATE TABLE u ()", "CREATE TABLE u ()", "42P07"),
        ("CREATE TABLE u ()", "CREATE TABLE IF NOT EXISTS u ()", "CREATE TABLE"),
        ("CREATE TABLE u ()", "CREATE TYPE u AS ENUM ()", "42710"),
        ("CREATE SEQUENCE u", "CREATE INDEX u ON t (n)", "42P07"),
        ("CREATE SCHEMA u", "CREATE SCHEMA u", "42P06"),
        ("ALTER TABLE t RENAME TO u", "ALTER SEQUENCE q RENAME TO u", "42P07"),
        ("ALTER TABLE t ADD w int", "ALTER TABLE t DROP w", "ALTER TABLE"),
        ("ALTER TABLE t ADD w int", "ALTER TABLE t ADD w int", "42701"),
        ("CREATE TABLE s.u ()", "DROP SCHEMA s", "2BP01"),
        ("DROP SCHEMA s", "CREATE TABLE s.u ()", "3F000"),
        ("CREATE TABLE u (e e)", "DROP TYPE e", "2BP01"),
        ("DROP TYPE e", "ALTER TABLE t ADD CHECK ('x'::e IS NOT NULL)", "42704"),
        ("ALTER TABLE t ALTER n SET DEFAULT nextval('q') + 1", "DROP SEQUENCE q", "2BP01"),
        ("DROP SEQUENCE q", "CREATE TABLE u (n int DEFAULT nextval('q'))", "42P01"),
        ("ALTER SEQUENCE q OWNED BY t.n", "DROP TABLE t; SELECT to_regclass('q')", "NULL"),
        ("CREATE TABLE u (id int REFERENCES t)", "DROP TABLE t", "2BP01"),
        ("UPDATE t SET n = id", "ALTER TABLE t ADD CHECK (n < 5)", "ALTER TABLE"),
    ] {
        let (_engine, mut a, mut b) = two_sessions().await;
        run(&mut a, OBJECTS).await;
        run(&mut a, &format!("BEGIN; {first}")).await;
        assert_eq!(after_waiting(&mut b, second, &mut a, "COMMIT").await, expected, "{first}; {second}");
    }
}

#[tokio::test]
async fn a_change_on_an_old_snapshot_cannot_miss_another_one() {
    for (first, second) in [
        ("CREATE TABLE u ()", "ALTER TABLE t RENAME TO u"),
        ("CREATE TABLE s.u ()", "DROP SCHEMA s"),
        ("DROP SCHEMA s", "CREATE TABLE s.u ()"),
    ] {
        let (_engine, mut a, mut b) = two_sessions().await;
        run(&mut a, "CREATE SCHEMA s").await;
        run(&mut b, "BEGIN ISOLATION LEVEL REPEATABLE READ; TABLE t").await;
        run(&mut a, first).await;
        assert_eq!(ask(&mut b, second).await, "40001", "{first}; {second}");
    }
}

#[tokio::test]
async fn the_namespace_public_stays_dropped() {
    let (engine, mut a, _) = two_sessions().await;
    run(
        &mut a,
        "BEGIN; CREATE SCHEMA s; DROP SCHEMA public CASCADE; SAVEPOINT p; CREATE TABLE s.t (); ROLLBACK TO p",
    )
    .await;
    let text = "SELECT to_regnamespace('public'), to_regclass('s.t')";
    assert_eq!(ask(&mut a, text).await, "NULL|NULL");
    run(&mut a, "COMMIT; BEGIN; CREATE SCHEMA r; ROLLBACK").await;
    assert_eq!(ask(&mut engine.session().await, text).await, "NULL|NULL");
}

#[tokio::test]
async fn a_change_through_a_view_notices_that_an_inner_view_was_replaced() {
    let (_engine, mut a, mut b) = two_sessions().await;
    run(&mut a, "CREATE VIEW lower_view AS TABLE t; CREATE VIEW upper_view AS TABLE lower_view").await;
    run(&mut b, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT count(*) FROM t").await;
    run(&mut a, "CREATE OR REPLACE VIEW lower_view AS SELECT * FROM t WHERE id = 1").await;
    assert_eq!(ask(&mut b, "DELETE FROM upper_view; COMMIT").await, "40001");
}

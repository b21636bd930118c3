//! Tests that `LOCK TABLE` and `DROP` respect what other sessions read and use.

use api::Principal;

use super::{
    ask,
    concurrency::{after_waiting, two_sessions},
    run,
};

#[tokio::test]
async fn lock_table_waits_for_a_transaction_that_has_read_the_table() {
    let (_engine, mut reader, mut locker) = two_sessions().await;
    run(&mut reader, "BEGIN; SELECT FROM t").await;
    run(&mut locker, "BEGIN; LOCK t IN EXCLUSIVE MODE; ROLLBACK; BEGIN").await;
    assert_eq!(after_waiting(&mut locker, "LOCK t", &mut reader, "COMMIT").await, "LOCK TABLE");
}

#[tokio::test]
async fn a_schema_change_waits_for_readers_as_in_postgresql() {
    for (change, tag) in [
        ("ALTER TABLE t ADD m int", "ALTER TABLE"),
        ("ALTER TABLE t ALTER n SET DEFAULT 1", "ALTER TABLE"),
        ("ALTER TABLE t RENAME TO u", "ALTER TABLE"),
        ("ALTER TABLE t ENABLE ROW LEVEL SECURITY", "ALTER TABLE"),
        ("CREATE OR REPLACE VIEW v AS SELECT 1 AS id", "CREATE VIEW"),
        ("TRUNCATE t", "TRUNCATE TABLE"),
        ("DROP TABLE t CASCADE", "DROP TABLE"),
    ] {
        let (_engine, mut reader, mut changer) = two_sessions().await;
        run(&mut changer, "CREATE VIEW v AS SELECT id FROM t").await;
        run(&mut reader, "BEGIN; SELECT FROM v").await;
        run(
            &mut changer,
            "CREATE INDEX ON t (n); ALTER TABLE t ADD FOREIGN KEY (n) REFERENCES t NOT VALID; COMMENT ON TABLE t IS 'a'",
        )
        .await;
        assert_eq!(after_waiting(&mut changer, change, &mut reader, "SELECT FROM v; COMMIT").await, tag);
    }
}

#[tokio::test]
async fn a_reader_in_a_block_waits_for_a_schema_change_and_then_sees_it() {
    let (_engine, mut reader, mut changer) = two_sessions().await;
    run(&mut changer, "BEGIN; TRUNCATE t; INSERT INTO t VALUES (7, 70)").await;
    assert_eq!(ask(&mut reader, "SELECT count(*) FROM t").await, "2");
    run(&mut reader, "BEGIN").await;
    assert_eq!(after_waiting(&mut reader, "SELECT n FROM t", &mut changer, "COMMIT").await, "70");
}

#[tokio::test]
async fn a_transaction_for_which_lock_table_waits_can_still_read_and_write() {
    for (first, then) in [
        ("SELECT FROM t", "UPDATE t SET n = 5"),
        ("INSERT INTO t (id) VALUES (99)", "SELECT FROM t"),
        ("LOCK t IN SHARE MODE", "DO 'BEGIN PERFORM FROM t; END'"),
    ] {
        let (_engine, mut holder, mut locker) = two_sessions().await;
        run(&mut holder, &format!("BEGIN; {first}")).await;
        run(&mut locker, "BEGIN").await;
        let release = format!("{then}; COMMIT");
        assert_eq!(
            after_waiting(&mut locker, "LOCK t", &mut holder, &release).await,
            "LOCK TABLE",
            "{first}"
        );
    }
}

#[tokio::test]
async fn readers_wait_for_lock_table_and_then_see_its_changes() {
    for query in
        ["SELECT n FROM t WHERE id = 1", "INSERT INTO copied SELECT n FROM t WHERE id = 1 RETURNING n"]
    {
        let (_engine, mut reader, mut locker) = two_sessions().await;
        run(&mut locker, "CREATE TABLE copied (n int)").await;
        run(&mut locker, "BEGIN; LOCK t; UPDATE t SET n = 11").await;
        assert_eq!(after_waiting(&mut reader, query, &mut locker, "COMMIT").await, "11", "{query}");
    }
}

#[tokio::test]
async fn a_database_is_dropped_only_after_its_sessions_or_by_force() {
    let (engine, mut owner, _) = two_sessions().await;
    run(&mut owner, "CREATE DATABASE shop").await;
    let mut user = engine.session_of(Principal::Anonymous, "postgres", "shop").await;
    run(&mut user, "CREATE TABLE orders (n int)").await;
    assert_eq!(ask(&mut owner, "DROP DATABASE shop").await, "55006");
    assert_eq!(ask(&mut user, "SELECT count(*) FROM orders").await, "0");
    assert_eq!(ask(&mut owner, "DROP DATABASE shop WITH (FORCE)").await, "DROP DATABASE");
}

#[tokio::test]
async fn a_type_stays_while_a_temporary_table_of_another_session_uses_it() {
    let (_engine, mut owner, mut user) = two_sessions().await;
    run(&mut owner, "CREATE TYPE mood AS ENUM ('calm')").await;
    run(&mut user, "CREATE TEMP TABLE diary (m mood)").await;
    assert_eq!(ask(&mut owner, "DROP TYPE mood").await, "2BP01");
    run(&mut user, "DROP TABLE diary").await;
    assert_eq!(ask(&mut owner, "DROP TYPE mood").await, "DROP TYPE");
}

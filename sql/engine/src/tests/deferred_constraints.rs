//! Tests deferred constraints beside other sessions and schema changes. `tests/golden/deferred.sql` has the other cases.

use super::{
    TestEngine, ask,
    concurrency::{after_waiting, begin, two_sessions},
    run,
};
use crate::SqlSession;

async fn with_child() -> (TestEngine, SqlSession, SqlSession) {
    let (engine, mut a, b) = two_sessions().await;
    run(&mut a, "CREATE TABLE c (id int PRIMARY KEY, t int REFERENCES t INITIALLY DEFERRED)").await;
    (engine, a, b)
}

#[tokio::test]
async fn a_deferred_reference_locks_its_parent_only_at_the_commit() {
    for (end, expected) in [("COMMIT", "23503"), ("ROLLBACK", "COMMIT")] {
        let (_engine, mut a, mut b) = with_child().await;
        run(&mut a, "BEGIN; INSERT INTO c VALUES (1, 1)").await;
        run(&mut b, "BEGIN; DELETE FROM t WHERE id = 1").await;
        assert_eq!(after_waiting(&mut a, "COMMIT", &mut b, end).await, expected);
    }
}

#[tokio::test]
async fn a_deferred_removal_fails_for_a_child_that_its_snapshot_lacks() {
    for (level, expected) in [("READ COMMITTED", "23503"), ("REPEATABLE READ", "40001")] {
        let (_engine, mut a, mut b) = with_child().await;
        begin(&mut a, level).await;
        run(&mut b, "INSERT INTO c VALUES (1, 1)").await;
        run(&mut a, "DELETE FROM t WHERE id = 1").await;
        assert_eq!(ask(&mut a, "COMMIT").await, expected);
        assert_eq!(ask(&mut a, "SELECT count(*) FROM t").await, "2");
    }
}

#[tokio::test]
async fn deferred_checks_survive_a_rewrite_and_end_with_their_constraint() {
    let (_engine, mut a, _) = with_child().await;
    for (change, expected) in [
        ("ALTER TABLE c ALTER id TYPE text", "23503"),
        ("ALTER TABLE c ALTER id TYPE text; DELETE FROM c", "COMMIT"),
        ("ALTER TABLE c DROP CONSTRAINT c_t_fkey", "COMMIT"),
    ] {
        run(&mut a, "BEGIN; SET CONSTRAINTS ALL IMMEDIATE; SET CONSTRAINTS ALL DEFERRED").await;
        run(&mut a, &format!("INSERT INTO c VALUES ('1', 9); {change}")).await;
        assert_eq!(ask(&mut a, "COMMIT").await, expected, "{change}");
    }
}

#[tokio::test]
async fn two_transactions_cannot_add_the_same_deferrable_key() {
    for (first, end, expected) in [
        ("INSERT INTO t VALUES (3, 30)", "COMMIT", "23505"),
        ("INSERT INTO t VALUES (3, 30)", "ROLLBACK", "INSERT 0 1"),
        ("UPDATE t SET n = 30 WHERE id = 1", "COMMIT", "23505"),
    ] {
        let (_engine, mut a, mut b) = two_sessions().await;
        run(&mut a, "ALTER TABLE t ADD UNIQUE (n) INITIALLY DEFERRED").await;
        run(&mut a, &format!("BEGIN; {first}")).await;
        assert_eq!(after_waiting(&mut b, "INSERT INTO t VALUES (4, 30)", &mut a, end).await, expected);
    }
}

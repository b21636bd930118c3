//! Tests partitioned tables beside other sessions, and their plans. `tests/golden/partitions.sql` has the other cases.

use super::{
    TestEngine, ask,
    concurrency::{after_waiting, two_sessions},
    run,
};
use crate::SqlSession;

async fn with_partitions() -> (TestEngine, SqlSession, SqlSession) {
    let (engine, mut a, b) = two_sessions().await;
    run(&mut a, "CREATE TABLE p (k int) PARTITION BY RANGE (k); CREATE TABLE rest PARTITION OF p DEFAULT")
        .await;
    run(&mut a, "CREATE TABLE low PARTITION OF p FOR VALUES FROM (0) TO (10); INSERT INTO p VALUES (1)")
        .await;
    (engine, a, b)
}

#[tokio::test]
async fn a_writer_and_a_new_partition_see_each_other() {
    let (insert, create) =
        ("INSERT INTO p VALUES (15)", "CREATE TABLE high PARTITION OF p FOR VALUES FROM (10) TO (20)");
    let (_engine, mut a, mut b) = with_partitions().await;
    run(&mut a, &format!("BEGIN; {insert}")).await;
    assert_eq!(after_waiting(&mut b, create, &mut a, "COMMIT").await, "23514");

    run(&mut a, &format!("DELETE FROM rest; COMMIT; BEGIN; {create}")).await;
    assert_eq!(after_waiting(&mut b, insert, &mut a, "COMMIT").await, "INSERT 0 1");
    assert_eq!(ask(&mut b, "TABLE high").await, "15");
}

#[tokio::test]
async fn an_update_finds_a_row_that_has_moved_meanwhile() {
    let (_engine, mut a, mut b) = with_partitions().await;
    run(&mut a, "BEGIN; UPDATE p SET k = 50").await;
    assert_eq!(after_waiting(&mut b, "UPDATE p SET k = k + 1 RETURNING k", &mut a, "COMMIT").await, "51");
}

#[tokio::test]
async fn a_lock_of_the_table_includes_its_partitions() {
    let (_engine, mut a, mut b) = with_partitions().await;
    run(&mut a, "BEGIN; LOCK p").await;
    assert_eq!(after_waiting(&mut b, "INSERT INTO low VALUES (2)", &mut a, "COMMIT").await, "INSERT 0 1");
}

#[tokio::test]
async fn a_query_skips_the_partitions_that_cannot_have_its_rows() {
    let (_engine, mut a, _) = with_partitions().await;
    let plan = ask(&mut a, "INSERT INTO p VALUES (50); EXPLAIN ANALYZE SELECT * FROM p WHERE k = 5").await;
    let read_rows = |table| plan.split(',').find(|line| line.contains(table))?.rsplit("rows=").next();
    assert_eq!(["on low", "on rest"].map(read_rows), [Some("1 loops=1)"), Some("0 loops=1)")], "{plan}");
}

#[tokio::test]
async fn a_new_reference_and_the_removal_of_its_partition_or_row_see_each_other() {
    let (_engine, mut a, mut b) = with_partitions().await;
    run(&mut a, "ALTER TABLE p ADD PRIMARY KEY (k); CREATE TABLE child (k int REFERENCES p)").await;
    for removal in ["DELETE FROM low", "UPDATE p SET k = 50", "ALTER TABLE p DETACH PARTITION low"] {
        run(&mut a, "BEGIN; INSERT INTO child VALUES (1)").await;
        assert_eq!(after_waiting(&mut b, removal, &mut a, "COMMIT").await, "23503", "{removal}");
        run(&mut a, "DELETE FROM child").await;
    }
    for removal in ["DELETE FROM low", "ALTER TABLE p DETACH PARTITION low"] {
        run(&mut a, "INSERT INTO p VALUES (1) ON CONFLICT DO NOTHING").await;
        run(&mut a, &format!("BEGIN; {removal}")).await;
        assert_eq!(
            after_waiting(&mut b, "INSERT INTO child VALUES (1)", &mut a, "COMMIT").await,
            "23503",
            "{removal}"
        );
    }
}

#[tokio::test]
async fn a_new_foreign_key_and_a_writer_of_a_partition_see_each_other() {
    for removal in ["DELETE FROM low", "TRUNCATE low"] {
        let (_engine, mut a, mut b) = with_partitions().await;
        run(&mut a, "ALTER TABLE p ADD PRIMARY KEY (k); CREATE TABLE child AS TABLE p").await;
        run(&mut b, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM p").await;
        run(&mut a, "ALTER TABLE child ADD FOREIGN KEY (k) REFERENCES p").await;
        assert_eq!(ask(&mut b, &format!("{removal}; COMMIT")).await, "40001", "{removal}");
    }
}

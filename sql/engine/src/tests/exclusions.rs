//! Tests exclusion constraints beside other sessions. `tests/golden/ranges.sql` has the other cases.

use runtime::Entropy;

use super::{
    TestEngine, ask,
    concurrency::{after_waiting, begin, two_sessions},
    run,
};
use crate::SqlSession;

async fn with_stays() -> (TestEngine, SqlSession, SqlSession) {
    let (engine, mut a, b) = two_sessions().await;
    let table =
        "CREATE TABLE stays (room int, days int4range, EXCLUDE USING gist (days WITH &&, room WITH =))";
    run(&mut a, &format!("CREATE EXTENSION btree_gist; {table}; INSERT INTO stays VALUES (1, '[10,20)')"))
        .await;
    (engine, a, b)
}

#[tokio::test]
async fn a_new_row_waits_for_the_transaction_that_decides_about_it() {
    for (first, end, expected) in [
        ("INSERT INTO stays VALUES (1, '[1,5)')", "COMMIT", "23P01"),
        ("INSERT INTO stays VALUES (1, '[1,5)')", "ROLLBACK", "INSERT 0 1"),
        ("UPDATE stays SET days = '[3,20)'", "COMMIT", "23P01"),
    ] {
        let (_engine, mut a, mut b) = with_stays().await;
        run(&mut a, &format!("BEGIN; {first}")).await;
        assert_eq!(ask(&mut b, "INSERT INTO stays VALUES (2, '[4,6)')").await, "INSERT 0 1");
        assert_eq!(
            after_waiting(&mut b, "INSERT INTO stays VALUES (1, '[4,6)')", &mut a, end).await,
            expected
        );
    }
    let (_engine, mut a, mut b) = with_stays().await;
    run(&mut a, "BEGIN; DELETE FROM stays").await;
    assert_eq!(
        after_waiting(&mut b, "INSERT INTO stays VALUES (1, '[4,16)')", &mut a, "COMMIT").await,
        "INSERT 0 1"
    );
}

#[tokio::test]
async fn a_row_that_the_snapshot_lacks_still_conflicts() {
    let (_engine, mut a, mut b) = with_stays().await;
    begin(&mut a, "REPEATABLE READ").await;
    run(&mut b, "INSERT INTO stays VALUES (1, '[1,5)')").await;
    assert_eq!(ask(&mut a, "INSERT INTO stays VALUES (1, '[4,6)'); COMMIT").await, "40001");
}

#[tokio::test]
async fn the_neighbors_find_each_overlap_of_a_statement() {
    let (_engine, mut a, _) = with_stays().await;
    let entropy = Entropy::seeded(1);
    let overlaps = "SELECT EXISTS (SELECT FROM free x, free y WHERE x.ctid < y.ctid AND x.days && y.days)";
    for _ in 0..150 {
        let range = |_| format!("(1, int4range({0}, {0} + {1}))", entropy.below(200), entropy.below(12));
        let rows = Vec::from_iter((0..3).map(range)).join(", ");
        run(&mut a, &format!("BEGIN; CREATE TABLE free AS TABLE stays; INSERT INTO free VALUES {rows}"))
            .await;
        let expected = if ask(&mut a, overlaps).await == "t" { "23P01" } else { "INSERT 0 3" };
        run(&mut a, "ROLLBACK").await;
        assert_eq!(ask(&mut a, &format!("INSERT INTO stays VALUES {rows}")).await, expected, "{rows}");
    }
}

#[tokio::test]
async fn a_row_that_is_gone_before_its_check_hides_no_overlap() {
    let (_engine, mut a, _) = with_stays().await;
    let body = "INSERT INTO stays VALUES (1, '[15,16)'); DELETE FROM stays WHERE days = '[11,12)'; SELECT 9";
    run(&mut a, &format!("CREATE FUNCTION swap() RETURNS int LANGUAGE sql AS $${body}$$")).await;
    let insert = "INSERT INTO stays SELECT CASE n WHEN 1 THEN 1 ELSE swap() END, '[11,12)' FROM generate_series(1, 2) n";
    assert_eq!(ask(&mut a, insert).await, "23P01");
}

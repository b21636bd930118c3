//! Tests what other sessions see of temporary tables, and their memory. `tests/golden/temporary.sql` has the other cases.

use super::{TestEngine, ask, concurrency::two_sessions, run};
use crate::Settings;

#[tokio::test]
async fn each_session_has_its_own_temporary_objects_and_locks_nothing() {
    let (engine, mut a, mut b) = two_sessions().await;
    let create =
        "BEGIN; CREATE TEMP TABLE own (id serial PRIMARY KEY, n int); LOCK own; INSERT INTO own (n) VALUES";
    run(&mut a, &format!("{create} (1)")).await;
    run(&mut b, &format!("{create} (2); COMMIT")).await;
    run(&mut a, "COMMIT").await;
    assert_eq!([ask(&mut a, "TABLE own").await, ask(&mut b, "TABLE own").await], ["1|1", "1|2"]);
    assert_eq!(ask(&mut engine.session().await, "TABLE own").await, "42P01");
}

#[tokio::test]
async fn a_session_with_temporary_objects_follows_the_schema_changes_of_others() {
    let (_engine, mut a, mut b) = two_sessions().await;
    run(&mut a, "CREATE TEMP VIEW v AS SELECT n FROM t WHERE id = 1; CREATE TABLE u (a int)").await;
    assert_eq!(ask(&mut b, "SELECT relname FROM pg_class WHERE relname IN ('u', 'v')").await, "u");
    for (change, expected) in [
        ("ALTER TABLE t RENAME n TO m", "10"),
        ("ALTER TABLE t ALTER m TYPE text", "42804"),
        ("ALTER TABLE t DROP m", "42703"),
    ] {
        run(&mut b, change).await;
        assert_eq!(ask(&mut a, "TABLE v").await, expected, "{change}");
    }
    assert_eq!(ask(&mut b, "DROP TABLE t").await, "2BP01");
    assert_eq!(
        ask(&mut a, "CREATE TEMP SEQUENCE q; ALTER TABLE u ALTER a SET DEFAULT nextval('q')").await,
        "0A000"
    );
}

#[tokio::test]
async fn temporary_rows_count_as_query_memory_until_they_are_dropped() {
    let engine = TestEngine::new(Settings { query_memory_bytes: 2 << 20, ..Settings::default() });
    let mut session = engine.session().await;
    let (insert, used) =
        ("INSERT INTO own VALUES (repeat('x', 20000))", || engine.engine.memory.of(None).used());
    for end in ["TRUNCATE own", "DISCARD ALL"] {
        run(&mut session, "CREATE TEMP TABLE IF NOT EXISTS own (s text)").await;
        let mut rows = 0;
        while ask(&mut session, insert).await != "53200" {
            rows += 1;
            assert!(rows < 110);
        }
        assert!(rows > 50, "{rows}");
        run(&mut session, end).await;
        assert!(used() < 100_000, "{end}");
    }
}

#[tokio::test]
async fn sequences_that_were_rolled_back_count_as_query_memory() {
    let engine = TestEngine::new(Settings::default());
    let mut session = engine.session().await;
    let used = || engine.engine.memory.of(None).used();
    let before = used();
    for _ in 0..100 {
        run(&mut session, "BEGIN; CREATE TEMP SEQUENCE q; SELECT nextval('q'); ROLLBACK").await;
    }
    assert!(used() > before + 2000, "{}", used());
    run(&mut session, "DISCARD TEMP").await;
    assert!(used() <= before);
}

#[tokio::test]
#[ignore = "cargo xtask test --more"]
async fn a_cursor_reads_the_temporary_rows_of_its_start() {
    let engine = TestEngine::new(Settings::default());
    let mut session = engine.session().await;
    run(&mut session, "CREATE TEMP TABLE own AS SELECT generate_series(1, 20000) AS n").await;
    run(&mut session, "BEGIN; DELETE FROM own WHERE n <= 10; DECLARE c CURSOR FOR TABLE own").await;
    assert_eq!(ask(&mut session, "FETCH c").await, "11");
    run(&mut session, "DELETE FROM own").await;
    assert_eq!(ask(&mut session, "MOVE 19988 c; FETCH ALL c").await, "20000");
}

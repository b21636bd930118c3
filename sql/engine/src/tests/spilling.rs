//! Tests of steps whose rows exceed their share of the memory.

use std::time::Duration;

use runtime::{Disk, time::sleep};

use super::{TestEngine, ask, run};
use crate::Settings;

const SETUP: &str = "CREATE TABLE t (id int PRIMARY KEY, a int, b text, n numeric);
    INSERT INTO t SELECT x, nullif(x * 7919 % 701, 5), 'b' || x % 97, (x % 300)::numeric(9, 2) FROM generate_series(1, 1500) x";

/// A sort that never ends.
const ENDLESS: &str = "SELECT x, repeat('a', 1000) FROM generate_series(1, 100000000000) x ORDER BY 2, -x";

fn small_memory() -> Settings {
    Settings { query_memory_bytes: 4 << 20, ..Settings::default() }
}

/// Checks that no temporary file is left.
fn assert_no_files(engine: &TestEngine, disk: &Disk, free_bytes: u64) {
    assert_eq!(engine.engine.temporary_bytes.of(None).used(), 0);
    assert_eq!(disk.space().unwrap().free_bytes, free_bytes);
}

#[tokio::test]
#[ignore = "cargo xtask test --more"]
async fn a_step_that_spills_returns_the_same_rows_in_the_same_order() {
    let mut engine = TestEngine::new(Settings::default());
    let mut roomy = engine.session().await;
    run(&mut roomy, &format!("{SETUP}; SET enable_nestloop = off")).await;
    engine.engine.step_bytes = 4_000;
    let mut tight = engine.session().await;
    engine.engine.temporary_bytes = core_types::MemoryShares::new(core_types::MemoryPool::new(0));
    let mut without_files = engine.session().await;
    for session in [&mut tight, &mut without_files] {
        run(session, "SET enable_nestloop = off").await;
    }
    for query in [
        "SELECT id, ROW(b, n), ARRAY[a], to_jsonb(b) FROM t ORDER BY a DESC, b",
        "SELECT id FROM t ORDER BY b LIMIT 400 OFFSET 300",
        "SELECT DISTINCT a, n FROM t",
        "SELECT DISTINCT ON (a) a, id FROM t ORDER BY a DESC, b",
        "SELECT a, count(*), sum(n) FILTER (WHERE id % 2 = 0), string_agg(b, ''), max(b) FROM t GROUP BY a",
        "SELECT a, count(*), sum(id) FROM t GROUP BY a",
        "SELECT id % 2, count(DISTINCT a), array_agg(id ORDER BY b DESC), avg(a) FROM t GROUP BY 1",
        "SELECT count(DISTINCT a), min(id), array_agg(DISTINCT a ORDER BY a DESC) FROM t",
        "SELECT a FROM t UNION SELECT id FROM t",
        "(SELECT a FROM t INTERSECT SELECT id / 3 FROM t) ORDER BY 1",
        "(SELECT a FROM t INTERSECT ALL SELECT id / 2 FROM t) ORDER BY 1",
        "(SELECT a FROM t EXCEPT SELECT id * 2 FROM t) ORDER BY 1",
        "(SELECT a FROM t EXCEPT ALL SELECT id % 900 FROM t) ORDER BY 1",
        "SELECT t.id, u.id, u.b FROM t JOIN t u ON u.a = t.a + 1",
        "SELECT t.id, u.n FROM t LEFT JOIN t u ON u.a = t.id AND u.b < t.b",
        "SELECT t.id, u.id FROM t FULL JOIN t u ON u.a = t.a + 300 ORDER BY 1, 2",
        "SELECT id FROM t WHERE NOT EXISTS (SELECT FROM t u WHERE u.a = t.id)",
        "SELECT id, (SELECT sum(u.id) FROM t u WHERE u.a = t.a) FROM t",
        "SELECT id, rank() OVER (PARTITION BY b ORDER BY a), sum(n) OVER (PARTITION BY b) FROM t",
        "WITH w AS MATERIALIZED (TABLE t) SELECT sum(n) FROM w UNION ALL SELECT count(b) FROM w",
        "WITH RECURSIVE r (x, depth) AS (SELECT a, 0 FROM t UNION SELECT x + 1, depth + 1 FROM r WHERE depth < 2) TABLE r",
    ] {
        let expected = ask(&mut roomy, query).await;
        assert!(expected.len() > 5, "{query}: {expected}");
        assert!(ask(&mut tight, query).await == expected, "{query}");
        assert_eq!(ask(&mut without_files, query).await, "53400", "{query}");
    }
}

#[tokio::test]
#[ignore = "cargo xtask test --more"]
async fn steps_handle_far_more_rows_than_the_memory_holds() {
    let engine = TestEngine::new(small_memory());
    let mut session = engine.session().await;
    for query in [
        "SELECT x FROM many ORDER BY x DESC OFFSET 0",
        "SELECT DISTINCT x FROM many",
        "SELECT x FROM many GROUP BY x",
        "SELECT FROM many FULL JOIN (SELECT x FROM many) other USING (x)",
    ] {
        let many = "(SELECT g || repeat('a', 1000) x FROM generate_series(1, 8000) g OFFSET 0) many";
        let query = format!("SELECT count(*) FROM ({}) s", query.replace("many", many));
        assert_eq!(ask(&mut session, &query).await, "8000", "{query}");
    }
    assert_eq!(engine.engine.memory.of(None).used(), 0);
}

#[tokio::test]
async fn a_full_disk_fails_the_statement_and_frees_its_files() {
    // Temporary files leave 128 MiB free.
    let capacity_bytes = 130 << 20;
    let disk = Disk::in_memory_with_capacity(capacity_bytes);
    let engine = TestEngine::on(disk.clone(), small_memory());
    let mut session = engine.session().await;
    assert_eq!(ask(&mut session, ENDLESS).await, "53100");
    assert_no_files(&engine, &disk, capacity_bytes);
    run(&mut session, "DECLARE c CURSOR WITH HOLD FOR SELECT generate_series(1, 100000000000)").await;
    assert_no_files(&engine, &disk, capacity_bytes);
    assert_eq!(ask(&mut session, "MOVE ALL c").await, "53100");
    let smaller = ENDLESS.replace("100000000000", "1000");
    assert_eq!(ask(&mut session, &format!("SELECT count(*) FROM ({smaller} OFFSET 0) s")).await, "1000");
}

#[tokio::test]
async fn a_cancelled_sort_frees_its_files() {
    let disk = Disk::in_memory_with_capacity(1 << 40);
    let engine = TestEngine::on(disk.clone(), small_memory());
    let mut session = engine.session().await;
    let (canceller, files) = (session.canceller(), engine.engine.temporary_bytes.of(None));
    let cancel = async {
        while files.used() == 0 {
            sleep(Duration::from_millis(5)).await;
        }
        assert_eq!(disk.list("sql-temporary").unwrap(), [""; 0]);
        canceller.cancel();
    };
    // The next statement waits until the thread of the first one has ended.
    run(&mut session, "BEGIN; SELECT; SAVEPOINT s").await;
    assert_eq!(tokio::join!(ask(&mut session, ENDLESS), cancel).0, "57014");
    run(&mut session, "ROLLBACK TO s; SELECT").await;
    assert_no_files(&engine, &disk, 1 << 40);
}

#[tokio::test]
#[ignore = "cargo xtask test --more"]
async fn schema_changes_handle_far_more_rows_than_the_memory_holds() {
    let engine = TestEngine::new(small_memory());
    let mut session = engine.session().await;
    for statement in [
        "CREATE TABLE t AS SELECT x id, x parent, x || repeat('a', 1000) v FROM generate_series(1, 6000) x",
        "ALTER TABLE t ADD PRIMARY KEY (id)",
        "CREATE UNIQUE INDEX ON t (v)",
        "ALTER TABLE t ADD FOREIGN KEY (parent) REFERENCES t, ALTER v SET NOT NULL, ADD CHECK (id > 0)",
        "ALTER TABLE t ADD number serial",
    ] {
        run(&mut session, statement).await;
    }
    assert_eq!(ask(&mut session, "SELECT number FROM t WHERE v = 5999 || repeat('a', 1000)").await, "5999");
    assert_eq!(ask(&mut session, "CREATE UNIQUE INDEX ON t (replace(v, '5999', '1'))").await, "23505");
    assert_eq!(engine.engine.temporary_bytes.of(None).used(), 0);
}

#[tokio::test]
async fn a_transaction_reads_changes_and_undoes_the_rows_that_it_keeps_in_files() {
    let mut engine = TestEngine::new(Settings::default());
    engine.engine.step_bytes = 4_000;
    let (mut session, mut other) = (engine.session().await, engine.session().await);
    run(&mut session, SETUP).await;
    run(&mut session, "BEGIN; ALTER TABLE t ALTER a TYPE int8; CREATE UNIQUE INDEX i ON t (b, id)").await;
    assert!(engine.engine.temporary_bytes.of(None).used() > 0);
    run(&mut session, "DELETE FROM t WHERE id > 1498; UPDATE t SET b = 'z' WHERE id = 7; SAVEPOINT s").await;
    run(&mut session, "ALTER TABLE t ALTER b TYPE varchar USING 'y'; ROLLBACK TO s").await;
    assert_eq!(ask(&mut session, "INSERT INTO t VALUES (700)").await, "23505");
    run(&mut session, "ROLLBACK TO s; INSERT INTO t VALUES (1500, 0, 'a')").await;
    for end in ["COMMIT", "SELECT"] {
        for (query, expected) in [
            ("SELECT count(*) FROM t", "1499"),
            ("SELECT id FROM t ORDER BY id DESC LIMIT 3", "1500,1498,1497"),
            ("SELECT id FROM t WHERE b = 'b7' ORDER BY id LIMIT 2", "104,201"),
            ("SELECT min(b), max(b) FROM t", "a|z"),
        ] {
            assert_eq!(ask(&mut session, query).await, expected, "{query} before {end}");
        }
        run(&mut session, end).await;
    }
    assert_eq!(ask(&mut other, "SELECT count(*) FROM t WHERE b >= 'a'").await, "1499");
}

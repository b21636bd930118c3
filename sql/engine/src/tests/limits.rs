//! Tests of statements that need too much memory or stack.

use super::{TestEngine, ask, execute, run};
use crate::Settings;

#[tokio::test]
#[ignore = "cargo xtask test --more"]
async fn a_statement_that_needs_too_much_memory_fails_and_returns_what_it_took() {
    let engine = TestEngine::new(Settings { query_memory_bytes: 4 << 20, ..Settings::default() });
    let mut session = engine.session().await;
    run(&mut session, "CREATE TEMPORARY TABLE t (line text)").await;
    for statement in [
        "SELECT length(string_agg(repeat('a', 100), '')) FROM many",
        "SELECT cardinality(ARRAY(SELECT x FROM many))",
        "SELECT max(n) FROM (SELECT row_number() OVER () n FROM generate_series(1, 100000)) s",
        "WITH RECURSIVE r (x) AS (SELECT 1 UNION SELECT x + 1 FROM r) SELECT count(*) FROM r",
        "INSERT INTO t SELECT 'a' FROM generate_series(1, 100000)",
    ] {
        let statement = statement.replace("many", "generate_series(1, 100000000) x");
        assert_eq!(ask(&mut session, &statement).await, "53200", "{statement}");
    }
    assert_eq!(
        ask(&mut session, "SELECT count(*) FROM (SELECT DISTINCT x FROM generate_series(1, 30000) x) s")
            .await,
        "30000"
    );
    assert_eq!(
        ask(&mut session, "SELECT x FROM generate_series(1, 100000) x ORDER BY -x LIMIT 1").await,
        "100000"
    );
}

#[tokio::test]
async fn new_and_existing_tables_take_more_than_one_entry_of_the_log() {
    let engine = TestEngine::new(Settings::default());
    let mut session = engine.session().await;
    let insert = "INSERT INTO t SELECT repeat('a', 100000) FROM generate_series(1, 200)";
    assert_eq!(ask(&mut session, &format!("CREATE TABLE t (line text); {insert}")).await, "INSERT 0 200");
    assert_eq!(ask(&mut session, insert).await, "INSERT 0 200");
    assert_eq!(ask(&mut session, "SELECT count(*) FROM t").await, "400");
}

#[tokio::test]
async fn a_change_of_very_many_rows_locks_their_interval() {
    let engine = TestEngine::new(Settings::default());
    let (mut session, mut other) = (engine.session().await, engine.session().await);
    // Taking the free locks lasts longer than this timeout, and must still succeed.
    ask(&mut session, "CREATE TABLE t (id int PRIMARY KEY, n int); SET lock_timeout = 1").await;
    ask(&mut other, "SET lock_timeout = 50").await;

    assert_eq!(
        ask(&mut session, "BEGIN; INSERT INTO t SELECT generate_series(1, 2100)").await,
        "INSERT 0 2100"
    );
    assert_eq!(ask(&mut other, "INSERT INTO t VALUES (0)").await, "INSERT 0 1");
    assert_eq!(ask(&mut other, "INSERT INTO t VALUES (1)").await, "55P03");
    // The last rows have no locks.
    assert_eq!(ask(&mut other, "INSERT INTO t VALUES (2100)").await, "INSERT 0 1");
    assert_eq!(ask(&mut session, "COMMIT").await, "40001");

    ask(&mut session, "INSERT INTO t SELECT generate_series(1, 2099)").await;
    assert_eq!(ask(&mut session, "BEGIN; UPDATE t SET n = 1 WHERE id > 0").await, "UPDATE 2100");
    assert_eq!(ask(&mut other, "UPDATE t SET n = 2 WHERE id = 2100").await, "55P03");
    assert_eq!(ask(&mut other, "UPDATE t SET n = 2 WHERE id = 0").await, "UPDATE 1");
    assert_eq!(ask(&mut other, "SELECT count(n) FROM t").await, "1");
    ask(&mut session, "COMMIT").await;
    assert_eq!(ask(&mut other, "SELECT count(n) FROM t").await, "2101");
}

#[tokio::test]
async fn like_finds_bytes_through_an_index() {
    let mut session = TestEngine::new(Settings::default()).session().await;
    let create = r"CREATE TABLE t (k bytea PRIMARY KEY); INSERT INTO t VALUES ('a'), ('a\000'), ('a\377'), ('a\377\377'), ('b')";
    ask(&mut session, create).await;
    for (pattern, count) in [("a%", "4"), (r"a\377%", "2"), (r"a\000%", "1"), ("_", "2"), ("b", "1")] {
        assert_eq!(
            ask(&mut session, &format!("SELECT count(*) FROM t WHERE k LIKE '{pattern}'")).await,
            count
        );
    }
}

#[tokio::test]
async fn deep_statements_run_or_fail_without_exhausting_the_stack() {
    let engine = TestEngine::new(Settings::default());
    let mut session = engine.session().await;
    run(&mut session, "CREATE TABLE t (x int PRIMARY KEY); INSERT INTO t VALUES (1)").await;
    let shapes = [
        ("SELECT ", "abs(", "x", ")", " FROM t"),
        ("SELECT ", "", "x", " + x", " FROM t GROUP BY x"),
        ("SELECT ", "CASE abs(x) WHEN 1 THEN ", "1", " END", " FROM t"),
        ("SELECT 1 FROM t WHERE ", "NOT (x = 1 AND ", "true", ")", ""),
        ("SELECT ", "(SELECT ", "1", " FROM t)", ""),
        ("", "SELECT DISTINCT * FROM (", "SELECT * FROM t", ") s ORDER BY 1 LIMIT 1", ""),
        ("", "", "SELECT 1", " UNION SELECT 1", ""),
        ("SELECT 1 FROM t", "", "", " FULL JOIN t t# USING (x)", ""),
        ("SELECT 1 FROM t", "", "", " LEFT JOIN t t# ON t#.x = t.x", ""),
        ("WITH w0 AS (SELECT 1)", "", "", ", w# AS (SELECT * FROM w@)", " SELECT * FROM w#"),
    ];
    for (start, open, middle, close, end) in shapes {
        for depth in [8, 20, 45, 90, 3000] {
            let numbered =
                |text: &str, n: usize| text.replace('#', &n.to_string()).replace('@', &(n - 1).to_string());
            let closing: String = (1..=depth).map(|n| numbered(close, n)).collect();
            let text = format!("{start}{}{middle}{closing}{}", open.repeat(depth), numbered(end, depth));
            let answer = ask(&mut session, &text).await;
            let is_allowed = ["1", "", &(depth + 1).to_string()].contains(&answer.as_str())
                || (depth > 8 && answer == "54001");
            assert!(is_allowed, "{open}{close} at depth {depth}: {answer}");
        }
    }
}

#[tokio::test]
async fn large_values_count_wherever_they_are() {
    let engine = TestEngine::new(Settings { query_memory_bytes: 16 << 20, ..Settings::default() });
    let mut session = engine.session().await;
    let list = |item: &str| vec![item; 40].join(", ");
    for statement in [
        format!("SELECT {}", list("'a'::char(1000000)")),
        format!("SELECT {}", list("(SELECT octet_length(a) FROM repeat('x', 1000000) a)")),
        format!("SELECT count(*) FROM (SELECT 1 ORDER BY {}) s", list("repeat('x', 1000000)")),
    ] {
        assert_eq!(ask(&mut session, &statement).await, "53200", "{statement}");
    }
    let one_at_a_time =
        "SELECT sum(octet_length(repeat('x', 1000000 + 0 * x))) FROM generate_series(1, 40) x";
    assert_eq!(ask(&mut session, one_at_a_time).await, "40000000");
    let slow = "SET statement_timeout = 1; SELECT md5(repeat('x', 1000000)) FROM generate_series(1, 200)";
    assert_eq!(ask(&mut session, slow).await, "57014");
}

#[tokio::test]
#[ignore = "cargo xtask test --more"]
async fn a_short_statement_cannot_make_a_huge_plan() {
    let engine = TestEngine::new(Settings::default());
    let mut session = engine.session().await;
    let list =
        |item: &str| (0..2100).map(|n| item.replace('#', &n.to_string())).collect::<Vec<_>>().join(", ");
    let ones = list("1");
    run(&mut session, &format!("CREATE TABLE t (x int DEFAULT coalesce({ones}))")).await;
    for statement in [
        format!("SELECT ARRAY[{ones}] ORDER BY {ones}"),
        format!("SELECT ARRAY[{ones}] GROUP BY {ones}"),
        format!("SELECT (coalesce({ones}), 1) IN ({})", list("(1, 1)")),
        format!("INSERT INTO t VALUES {}", list("(DEFAULT)")),
        format!("SELECT coalesce({})", list("sum(#)")),
        format!("SELECT {}true{}", "(true BETWEEN SYMMETRIC ".repeat(30), " AND true)".repeat(30)),
    ] {
        assert_eq!(ask(&mut session, &statement).await, "54001", "{}", &statement[..40]);
    }
}

#[tokio::test]
async fn the_meter_finds_memory_that_nothing_counts_by_hand() {
    let engine = TestEngine::new(Settings { query_memory_bytes: 16 << 20, ..Settings::default() });
    let mut session = engine.session().await;
    let calls =
        |count| Vec::from_iter((0..count).map(|n| format!("string_to_table(a, ',', '{n}')"))).join(", ");
    let source = "FROM (SELECT repeat(repeat('x', 999) || ',', 1000) a OFFSET 0) z LIMIT 1";
    assert_eq!(ask(&mut session, &format!("SELECT {} {source}", calls(40))).await, "53200");
    run(&mut session, &format!("SELECT {} {source}", calls(4))).await;
    let zeros = "SELECT length(('[' || repeat('1e131000,', 400) || '1]')::jsonb::text)";
    assert_eq!(ask(&mut session, zeros).await, "53200");
    assert_eq!(ask(&mut session, "SELECT repeat('a.', 1000000)::regclass").await, "53200");
    assert_eq!(engine.engine.memory.of(None).used(), 0);
}

#[tokio::test]
async fn a_row_whose_columns_share_a_large_value_fails_before_it_is_complete() {
    let engine = TestEngine::new(Settings { query_memory_bytes: 32 << 20, ..Settings::default() });
    let mut session = engine.session().await;
    let list = |item: &str| Vec::from_iter((1..=500).map(|n| item.replace('#', &n.to_string()))).join(", ");
    run(
        &mut session,
        &format!("CREATE TABLE t (id int PRIMARY KEY, {}); INSERT INTO t VALUES (1)", list("c# text")),
    )
    .await;
    let upsert = "INSERT INTO t VALUES (1, repeat('x', 1000000)) ON CONFLICT (id) DO UPDATE SET";
    assert_eq!(ask(&mut session, &format!("{upsert} {}", list("c# = excluded.c1"))).await, "54000");
}

#[tokio::test]
async fn the_state_of_a_session_counts_until_the_session_ends() {
    let engine = TestEngine::new(Settings { query_memory_bytes: 4 << 20, ..Settings::default() });
    let default = format!("CREATE TABLE t (x text DEFAULT '{}')", "x".repeat(20_000));
    run(&mut engine.session().await, &default).await;
    for text in [
        "SELECT set_config('search_path', repeat('a,', 4000) || 'a#', false); SAVEPOINT s",
        "SELECT set_config('a.b#', repeat('a', 16000), false)",
        "DECLARE c# CURSOR FOR SELECT repeat('a', 30000)",
        "PREPARE p# AS INSERT INTO t VALUES ('a')",
    ] {
        let (mut session, mut answer) = (engine.session().await, String::new());
        run(&mut session, "BEGIN").await;
        for number in 0..250 {
            answer = ask(&mut session, &text.replace('#', &number.to_string())).await;
            if answer == "53200" {
                break;
            }
        }
        assert_eq!(answer, "53200", "{text}");
        drop(session);
        assert_eq!(engine.engine.memory.of(None).used(), 0);
    }
}

#[tokio::test]
async fn work_that_changes_threads_leaves_no_incomplete_value() {
    let engine = TestEngine::new(Settings::default());
    let mut session = engine.session().await;
    run(&mut session, "CREATE TABLE t (n numeric PRIMARY KEY); INSERT INTO t VALUES (1e9000 + 1)").await;
    run(&mut session, "PREPARE p (numeric) AS SELECT length(n::text), right(n::text, 2) FROM t WHERE n = $1")
        .await;
    assert_eq!(ask(&mut session, "EXECUTE p (1e9000 + 1)").await, "9001|01");
}

#[tokio::test]
#[ignore = "cargo xtask test --long models"]
async fn flat_chains_work_and_plans_that_are_too_high_are_refused() {
    let engine = TestEngine::new(Settings::default());
    let mut session = engine.session().await;
    run(&mut session, "CREATE TABLE t (id int PRIMARY KEY, n int); INSERT INTO t VALUES (1, 1), (2, 1)")
        .await;
    let list = |count: usize, item: &dyn Fn(usize) -> String| (1..=count).map(item).collect::<String>();
    let nested = |inner: String, _| {
        format!("SELECT a.id FROM t a JOIN ({inner}) b ON b.id = a.id ORDER BY a.id LIMIT 5")
    };
    for (statement, expected) in [
        (
            format!(
                "SELECT count(*) FROM (SELECT 0 x{}) s WHERE x > 0",
                list(1000, &|n| format!(" UNION ALL SELECT {n}"))
            ),
            "1000",
        ),
        (format!("SELECT 1{}", " UNION SELECT 1".repeat(1000)), "1"),
        (format!("SELECT 1{}", " UNION SELECT 1 EXCEPT SELECT 2".repeat(1000)), "54001"),
        (
            format!(
                "SELECT count(*) FROM t t0{}",
                list(40, &|n| format!(" JOIN t t{n} ON t{n}.id = t{}.id", n / 2))
            ),
            "2",
        ),
        (
            format!(
                "SELECT count(*) FROM t WHERE true{}",
                list(200, &|_| " AND EXISTS (SELECT FROM t u WHERE u.n = t.id)".into())
            ),
            "1",
        ),
        (
            format!(
                "WITH w0 AS (TABLE t){} SELECT count(*) FROM w100",
                list(100, &|n| format!(", w{n} AS (SELECT id + 1 id FROM w{})", n - 1))
            ),
            "2",
        ),
        ((0..12).fold("SELECT id FROM t".to_owned(), nested), "1,2"),
    ] {
        assert_eq!(ask(&mut session, &statement).await, expected, "{}", &statement[..80]);
    }
}

#[tokio::test]
async fn a_change_through_many_views_with_deep_expressions_is_refused() {
    let engine = TestEngine::new(Settings::default());
    let mut session = engine.session().await;
    run(&mut session, "CREATE TABLE t AS SELECT 1 AS id, 10 AS n; CREATE VIEW v0 AS TABLE t").await;
    let deep = format!("{}n{}", "abs(".repeat(80), ")".repeat(80));
    for level in 1..=12 {
        run(&mut session, &format!("CREATE VIEW v{level} AS SELECT id, {deep} AS n FROM v{}", level - 1))
            .await;
    }
    assert_eq!(ask(&mut session, "UPDATE v12 SET id = id WHERE n >= 0").await, "54001");
    assert_eq!(ask(&mut session, "SELECT n FROM v12 WHERE id = 1").await, "10");
}

#[tokio::test]
async fn the_deepest_value_that_can_be_stored_can_be_read() {
    let mut session = TestEngine::new(Settings::default()).session().await;
    run(&mut session, "CREATE TYPE c0 AS (a int4multirange[]); CREATE TABLE t0 AS SELECT ROW(ARRAY['{[1,2)}'::int4multirange])::c0 AS v").await;
    for (inner, outer) in (0..).zip(1..) {
        let nest = format!(
            "CREATE TYPE c{outer} AS (a c{inner}); CREATE TABLE t{outer} AS SELECT ROW(v)::c{outer} AS v FROM t{inner}"
        );
        if let Err(error) = execute(&mut session, &nest).await {
            return assert!(error.code.to_string() == "54000" && outer > 15, "{outer}: {error}");
        }
        assert_eq!(ask(&mut session, &format!("SELECT count(v) FROM t{outer}")).await, "1");
    }
}

//! Tests of the indexes and joins that the planner chooses, and of prepared statements.

use sql_types::{Datum, SqlType};

use super::{TestEngine, ask, row_texts, run};
use crate::{Settings, SqlSession, StatementOutcome};

const TABLES: &str = "
    CREATE TABLE a (id int PRIMARY KEY, name varchar(9) UNIQUE, x int8, y date);
    CREATE INDEX ON a (x, y);
    CREATE TABLE b (id int PRIMARY KEY, a int, note text);
    CREATE INDEX ON b (a);
    CREATE TABLE c (id int PRIMARY KEY, email text, state text, due date, ok bool);
    CREATE UNIQUE INDEX by_email ON c (lower(email));
    CREATE INDEX by_due ON c (due) WHERE state IN ('new', 'late') AND due IS NOT NULL;
    CREATE INDEX by_ok ON c (ok, due DESC NULLS LAST) INCLUDE (email)";

/// Returns the names of the indexes and methods in the plan of a statement, from the last step down.
pub(super) async fn plan_words(session: &mut SqlSession, statement: &str) -> String {
    const METHODS: [&str; 14] = [
        "Seq",
        "Only",
        "Backward",
        "Union",
        "Incremental",
        "Sort",
        "Nested",
        "Left",
        "Semi",
        "Anti",
        "Hash",
        "Unique",
        "SubPlan",
        "CTE",
    ];
    let lines = ask(session, &format!("EXPLAIN (COSTS OFF) {statement}")).await;
    let words = lines.split([' ', ',']).filter(|word| word.contains('_') || METHODS.contains(word));
    words.collect::<Vec<_>>().join(" ")
}

async fn assert_plans(cases: &[(&str, &str)]) {
    let engine = TestEngine::new(Settings::default());
    let mut session = engine.session().await;
    run(&mut session, TABLES).await;
    let mut differences = Vec::new();
    for (statement, expected) in cases {
        let words = plan_words(&mut session, statement).await;
        differences.extend((words != *expected).then(|| format!("{statement}: {words}")));
    }
    assert!(differences.is_empty(), "{differences:#?}");
}

#[tokio::test]
async fn conditions_use_the_indexes_that_fit() {
    assert_plans(&[
        ("SELECT * FROM a WHERE x = 1 AND id = 3000000000", "a_pkey"),
        ("SELECT * FROM a WHERE name IN ('p', 'q')", "a_name_key"),
        ("DELETE FROM a WHERE x = 1 AND y BETWEEN '2020-01-01' AND '2021-01-01'", "a_x_y_idx"),
        ("SELECT * FROM a WHERE y = '2020-01-01'", "Seq"),
        ("SELECT * FROM a WHERE id = 1 OR name = 'p'", "Union a_name_key a_pkey"),
        ("SELECT * FROM a WHERE id = 1 OR y IS NULL", "Seq"),
        ("SELECT * FROM a WHERE (id, x) IN ((1, 2), (3, 4))", "Union a_pkey"),
        ("SELECT * FROM b WHERE 1 = 0 OR a = 1", "Union b_a_idx"),
        ("SELECT * FROM b WHERE a IS NULL", "b_a_idx"),
        ("SELECT * FROM a WHERE name LIKE 'p%'", "a_name_key"),
        ("SELECT * FROM a WHERE name LIKE '%p'", "Seq"),
        ("SELECT id FROM b WHERE (a, id) > (1, 2) ORDER BY a, id LIMIT 9", "Only b_a_idx"),
    ])
    .await;
}

#[tokio::test]
async fn a_forced_index_must_exist_and_have_the_rows_of_the_query() {
    let engine = TestEngine::new(Settings::default());
    let mut session = engine.googlesql_session().await;
    run(&mut session, "CREATE TABLE T (k INT64, v INT64) PRIMARY KEY (k)").await;
    run(&mut session, "CREATE NULL_FILTERED INDEX ByV ON T (v)").await;
    run(&mut session, "INSERT T (k, v) VALUES (1, 10), (2, NULL)").await;
    for (query, expected) in [
        ("SELECT k FROM T@{FORCE_INDEX=Missing}", "42601"),
        ("SELECT k FROM T@{FORCE_INDEX=ByV}", "42601"),
        ("SELECT v FROM T@{FORCE_INDEX=ByV} WHERE k = 2", "42601"),
        ("SELECT k FROM T@{GROUPBY_SCAN_OPTIMIZATION=TRUE, FORCE_INDEX=`byv`} AS a WHERE a.v > 0", "1"),
        ("SELECT a.k FROM T AS a JOIN T@{FORCE_INDEX=ByV} AS b USING (v)", "1"),
        ("SELECT k FROM (SELECT * FROM T@{FORCE_INDEX=ByV}) WHERE v IS NOT NULL", "1"),
        ("SELECT k FROM T@{FORCE_INDEX=_BASE_TABLE}", "1,2"),
    ] {
        assert_eq!(ask(&mut session, query).await, expected, "{query}");
    }
}

#[tokio::test]
async fn indexes_give_order_in_both_directions() {
    assert_plans(&[
        ("SELECT * FROM a ORDER BY id LIMIT 1", "Seq"),
        ("SELECT * FROM a ORDER BY id DESC LIMIT 1", "Seq Backward"),
        ("SELECT * FROM a WHERE x = 1 ORDER BY y DESC, id DESC", "Backward a_x_y_idx"),
        ("SELECT * FROM a WHERE x = 1 ORDER BY id", "Sort a_x_y_idx"),
        ("SELECT * FROM b ORDER BY a NULLS FIRST LIMIT 1", "Sort Seq"),
        ("SELECT * FROM b ORDER BY a, note LIMIT 1", "Incremental Sort b_a_idx"),
        ("SELECT * FROM a JOIN b ON a.id = b.a ORDER BY a.id LIMIT 9", "Nested Seq b_a_idx"),
        (
            "SELECT a.id, count(note) FROM a LEFT JOIN b ON a.id = b.a GROUP BY 1 ORDER BY 1 LIMIT 9",
            "Nested Left Seq b_a_idx",
        ),
        ("SELECT min(a), max(a) FROM b", "Hash Only b_a_idx Hash Only Backward b_a_idx"),
        ("SELECT * FROM b JOIN a ON a.id = b.a ORDER BY b.id DESC LIMIT 1", "Nested Seq Backward a_pkey"),
    ])
    .await;
}

#[tokio::test]
async fn indexes_have_expressions_predicates_directions_and_further_columns() {
    assert_plans(&[
        ("SELECT * FROM c WHERE lower(email) = 'p'", "by_email"),
        ("SELECT lower(email) FROM c ORDER BY 1 LIMIT 1", "by_email"),
        ("SELECT * FROM c WHERE state = 'new' AND due < '2020-01-01'", "by_due"),
        ("SELECT * FROM c WHERE state = 'old' AND due < '2020-01-01'", "Seq"),
        ("SELECT * FROM c WHERE state = 'new'", "Seq"),
        ("SELECT id, email FROM c WHERE ok IS TRUE", "Only by_ok"),
        ("SELECT * FROM c ORDER BY ok, due DESC NULLS LAST LIMIT 1", "by_ok"),
        ("SELECT * FROM c ORDER BY ok DESC, due NULLS FIRST LIMIT 1", "Backward by_ok"),
    ])
    .await;
}

#[tokio::test]
async fn conditions_reach_the_tables_of_subqueries() {
    assert_plans(&[
        ("SELECT * FROM (SELECT id, x + 1 AS z FROM a) s WHERE id = 7", "a_pkey"),
        ("WITH s AS (SELECT * FROM a) SELECT * FROM s WHERE id = 7", "a_pkey"),
        ("WITH s AS MATERIALIZED (SELECT * FROM a) SELECT * FROM s WHERE id = 7", "CTE Seq"),
        ("SELECT * FROM (SELECT a, max(note) FROM b GROUP BY a) s WHERE a = 7", "b_a_idx"),
        ("SELECT * FROM (SELECT id FROM a UNION SELECT id FROM b) s WHERE id = 7", "Union a_pkey b_pkey"),
        ("SELECT * FROM (SELECT *, rank() OVER (PARTITION BY a) FROM b) s WHERE a = 7", "b_a_idx"),
        ("SELECT * FROM (SELECT *, rank() OVER (PARTITION BY a) FROM b) s WHERE id = 7", "Seq"),
        ("SELECT * FROM (SELECT * FROM a LIMIT 5) s WHERE id = 7", "Seq"),
        (
            "SELECT * FROM a LEFT JOIN (SELECT a, max(note) FROM b GROUP BY a) s ON s.a = id WHERE id = 7",
            "Nested Left a_pkey b_a_idx",
        ),
    ])
    .await;
}

#[tokio::test]
async fn joins_begin_with_the_narrowest_table() {
    assert_plans(&[
        ("SELECT * FROM b, a WHERE b.a = a.id AND a.name = 'p'", "Nested a_name_key b_a_idx"),
        ("SELECT * FROM b LEFT JOIN a ON a.id = b.a WHERE b.id = 1", "Nested Left b_pkey a_pkey"),
        ("SELECT * FROM b LEFT JOIN a ON a.id = b.a WHERE a.name = 'p'", "Nested a_name_key b_a_idx"),
        ("SELECT * FROM a JOIN b ON b.note = a.y::text", "Hash Seq Hash Seq"),
        (
            "SELECT * FROM a, b WHERE (a.id = b.a AND name = 'p') OR (a.id = b.a AND name = 'q')",
            "Nested Union a_name_key b_a_idx",
        ),
        ("UPDATE a SET x = 1 WHERE id IN (SELECT a FROM b WHERE id = 1)", "Nested Unique b_pkey a_pkey"),
        ("SELECT * FROM a WHERE id = 1 AND id IN (SELECT a FROM b)", "Nested Semi a_pkey Only b_a_idx"),
        (
            "SELECT * FROM a WHERE NOT EXISTS (SELECT 1 FROM b WHERE note = name LIMIT 1)",
            "Hash Anti Seq Hash Seq",
        ),
        ("SELECT * FROM a WHERE x < 0 OR EXISTS (SELECT FROM b WHERE note = name)", "Seq SubPlan Hash Seq"),
    ])
    .await;
}

#[tokio::test]
async fn explain_analyze_runs_the_statement_and_counts_the_rows_of_each_step() {
    let engine = TestEngine::new(Settings::default());
    let mut session = engine.session().await;
    run(&mut session, TABLES).await;
    let explain = "EXPLAIN (ANALYZE, COSTS OFF, TIMING OFF, SUMMARY OFF";
    run(&mut session, &format!("{explain}) INSERT INTO b SELECT n, n % 2 FROM generate_series(1, 6) n"))
        .await;
    assert_eq!(
        ask(&mut session, &format!("{explain}) SELECT * FROM b WHERE a = 1 AND id <> 3")).await,
        "Filter (actual rows=2 loops=1),  ->  Index Scan using b_a_idx on b (actual rows=3 loops=1)"
    );
    assert_eq!(
        ask(&mut session, &format!("{explain}, FORMAT JSON) TABLE b")).await,
        r#"[{"Plan": {"Node Type": "Seq Scan", "Relation Name": "b", "Actual Rows": 6, "Actual Loops": 1}}]"#
    );
}

#[tokio::test]
async fn parameters_get_their_types_from_their_use() {
    let engine = TestEngine::new(Settings::default());
    let mut session = engine.session().await;
    run(&mut session, TABLES).await;
    for (statement, expected) in [
        ("INSERT INTO a VALUES ($1, $2, $3 + 1, $4)", "int4 varchar int4 date"),
        ("SELECT $1 FROM a WHERE x = ANY ($2) AND name LIKE $3 LIMIT $4", "text _int8 text int8"),
        ("UPDATE b SET note = $2 WHERE id IN ($1, $3) AND $4", "int4 text int4 bool"),
    ] {
        let parsed = session.parse(statement).await.unwrap().remove(0);
        let prepared = session.prepare(parsed, &[]).await.unwrap();
        let names: Vec<_> = prepared.parameter_types().iter().map(|sql_type| sql_type.name()).collect();
        assert_eq!(names.join(" "), expected, "{statement}");
    }
}

#[tokio::test]
async fn a_cached_plan_follows_the_schema_changes_of_other_sessions() {
    let engine = TestEngine::new(Settings::default());
    let (mut reader, mut changer) = (engine.session().await, engine.session().await);
    run(&mut changer, "CREATE TABLE t (id int PRIMARY KEY, note text); INSERT INTO t VALUES (1, 'old')")
        .await;
    let parsed = reader.parse("SELECT note FROM t WHERE id = $1").await.unwrap().remove(0);
    let prepared = reader.prepare(parsed, &[Some(SqlType::INT8)]).await.unwrap();
    for (change, expected) in [
        ("SELECT", "old"),
        ("DROP TABLE t; CREATE TABLE t (note text, id int2); INSERT INTO t VALUES ('new', 1)", "new"),
        ("ALTER TABLE t ALTER note TYPE varchar(5)", "0A000"),
        ("DROP TABLE t", "42P01"),
    ] {
        run(&mut changer, change).await;
        let answer = match reader.execute(&prepared, vec![Datum::Int(1)], true).await {
            Ok(StatementOutcome::Rows(rows)) => row_texts(&reader, rows).concat(),
            other => other.unwrap_err().code.to_string(),
        };
        reader.fail();
        assert_eq!(answer, expected, "{change}");
    }
}

//! Tests of the indexes and joins that the planner chooses, and of prepared statements.

use sql_types::{Datum, SqlType};

use super::{TestEngine, ask, row_texts, run};
use crate::{Settings, StatementOutcome};

const TABLES: &str = "
    CREATE TABLE a (id int PRIMARY KEY, name varchar(9) UNIQUE, x int8, y date);
    CREATE INDEX ON a (x, y);
    CREATE TABLE b (id int PRIMARY KEY, a int, note text);
    CREATE INDEX ON b (a)";

#[tokio::test]
async fn statements_use_the_indexes_that_fit() {
    let engine = TestEngine::new(Settings::default());
    let mut session = engine.session().await;
    run(&mut session, TABLES).await;
    for (statement, expected) in [
        ("SELECT * FROM a WHERE x = 1 AND id = 3000000000", "a_pkey"),
        ("SELECT * FROM a WHERE name IN ('p', 'q')", "a_name_key"),
        ("DELETE FROM a WHERE x = 1 AND y BETWEEN '2020-01-01' AND '2021-01-01'", "a_x_y_idx"),
        ("SELECT * FROM a WHERE y = '2020-01-01'", "Seq"),
        ("SELECT * FROM a ORDER BY id LIMIT 1", "Seq"),
        ("SELECT * FROM a WHERE x = 1 ORDER BY y", "a_x_y_idx"),
        ("SELECT * FROM a WHERE x = 1 ORDER BY id", "Sort a_x_y_idx"),
        ("SELECT * FROM b, a WHERE b.a = a.id AND a.name = 'p'", "Nested a_name_key b_a_idx"),
        ("SELECT * FROM b LEFT JOIN a ON a.id = b.a WHERE b.id = 1", "Nested b_pkey a_pkey"),
        ("SELECT * FROM a JOIN b ON b.note = a.y::text", "Memory Seq Seq"),
        ("UPDATE a SET x = 1 WHERE id IN (SELECT a FROM b WHERE id = 1)", "a_pkey b_pkey"),
    ] {
        let lines = ask(&mut session, &format!("EXPLAIN {statement}")).await;
        let is_telling =
            |word: &&str| word.contains('_') || ["Seq", "Sort", "Nested", "Memory"].contains(word);
        assert_eq!(
            lines.split([' ', ',']).filter(is_telling).collect::<Vec<_>>().join(" "),
            expected,
            "{statement}"
        );
    }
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

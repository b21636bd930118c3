//! Tests that statements which share a template behave like those that are planned from their own texts.

use super::{TestEngine, ask, row_texts, run};
use crate::{Settings, SqlSession, StatementOutcome, testing::execute};

const TABLES: &str = "
    CREATE TYPE mood AS ENUM ('sad', 'ok');
    CREATE TYPE pair AS (a int, b text);
    CREATE DOMAIN positive AS int CHECK (VALUE > 0);
    CREATE TABLE t (id int PRIMARY KEY, name text UNIQUE, n int, note text);
    CREATE INDEX ON t (n);
    INSERT INTO t VALUES (1, 'a', 10, 'x'), (2, 'b', 20, 'y'), (-3, 'it''s', 30, 'z')";

/// Runs a text of one statement. Returns all that its client sees, and whether it ran with the plan of a template.
async fn observe(session: &mut SqlSession, text: &str) -> (String, bool) {
    session.begin_request();
    let statement = match session.parse(text).await {
        Ok(mut statements) => statements.remove(0),
        Err(error) => return (format!("{error:?}"), false),
    };
    let outcome = session.execute_parsed(statement.clone(), true).await;
    if outcome.is_ok() {
        session.sync().await.unwrap();
    } else {
        session.fail();
    }
    let seen = match outcome {
        Ok(StatementOutcome::Rows(rows)) => {
            let columns = rows.columns().clone();
            format!("{columns:?} {:?}", row_texts(session, rows))
        }
        other => format!("{other:?}"),
    };
    (seen, statement.filled.is_some_and(|filled| filled.own_tree.get().is_none()))
}

/// Two databases that get the same statements. One session forgets its templates before each statement.
struct Twins {
    cached: SqlSession,
    uncached: SqlSession,
    _engines: [TestEngine; 2],
}

impl Twins {
    async fn new() -> Twins {
        let engines = [TestEngine::new(Settings::default()), TestEngine::new(Settings::default())];
        let (cached, uncached) = (engines[0].session().await, engines[1].session().await);
        let mut twins = Twins { cached, uncached, _engines: engines };
        twins.run(TABLES).await;
        twins
    }

    async fn run(&mut self, text: &str) {
        run(&mut self.cached, text).await;
        run(&mut self.uncached, text).await;
    }

    /// Checks that both sessions answer alike, and returns whether a template has served the statement.
    async fn compare(&mut self, text: &str) -> bool {
        run(&mut self.uncached, "DEALLOCATE ALL").await;
        let expected = observe(&mut self.uncached, text).await;
        let (seen, is_shared) = observe(&mut self.cached, text).await;
        assert_eq!((seen, false), expected, "{text}");
        is_shared
    }

    /// Compares a statement with each literal in place of `#`. Returns whether a template has served the last one.
    async fn compare_all(&mut self, statement: &str, literals: &[&str]) -> bool {
        let mut is_shared = false;
        for literal in literals {
            is_shared = self.compare(&statement.replace('#', literal)).await;
        }
        is_shared
    }
}

#[tokio::test]
async fn a_template_converts_literals_like_the_binder() {
    // The first two literals of each kind make its template.
    let literals = Vec::from_iter(
        "1|2|0|007|40000|2147483647|-1|-2|-2147483648|2147483648|2147483649|-2147483649|-9223372036854775808|\
         1.5|2.5|123.456|9223372036854775808|-0.5|-1.50|1e3|1e3|'1'|'2'|''|'it''s'|'abcd'|'ab  '|' 7 '|'é$1'|'ok'|\
         'true'|'2024-02-29 01:02'|'2023-02-29'|'1 day'|'{1,2}'|'(1,x)'|'\\x01'|E'a\\'b'|E'a\\'b'|NULL"
            .split('|'),
    );
    let types = "int2|int|int8|numeric(4,1)|float4|text|varchar(3)|char(3)|bool|date|timestamptz|interval|jsonb|\
                 bytea|int[]|mood|pair|positive";
    let mut twins = Twins::new().await;
    for sql_type in types.split('|') {
        twins.run(&format!("CREATE TABLE v (x {sql_type})")).await;
        let mut shared_count = 0;
        for literal in &literals {
            let is_shared = twins.compare(&format!("INSERT INTO v VALUES ({literal}) RETURNING x")).await;
            shared_count += usize::from(is_shared);
        }
        assert!(shared_count > 0, "{sql_type}");
        twins.run("DROP TABLE v").await;
    }
}

#[tokio::test]
async fn only_inserts_and_lookups_share_a_plan() {
    let mut twins = Twins::new().await;
    let numbers = ["1", "9", "-3", "-1", "5000000000", "6000000000", "1.0", "1.5", "'x'", "'y'", "'1'", "2"];
    let strings = ["'a'", "'none'", "'it''s'", "'b'"];
    for (statement, literals, is_shared) in [
        ("SELECT * FROM t WHERE id = #", &numbers[..], true),
        ("SELECT 7, note FROM t WHERE id=# ORDER BY 2 LIMIT 1 FOR UPDATE;", &numbers[..], true),
        ("SELECT count(*) FROM t /* 5 */ WHERE id = #::int8 AND n = 20", &numbers[..], true),
        ("SELECT id FROM t WHERE name = #", &strings[..], true),
        ("UPDATE t SET n = n + #, note = 'new' WHERE id = 1 RETURNING *", &numbers[..], true),
        ("UPDATE t SET note = # WHERE name = # RETURNING *", &strings[..], true),
        (
            "INSERT INTO t VALUES (#, NULL, 1), (8, DEFAULT, #) ON CONFLICT (id) DO UPDATE SET n = #",
            &numbers[..],
            true,
        ),
        ("SELECT * FROM t WHERE n = # ORDER BY id", &numbers[..], false),
        ("SELECT * FROM t WHERE id > # ORDER BY id", &numbers[..], false),
        ("SELECT * FROM t WHERE id = # AND n = 1 AND note = 'x'", &numbers[..], false),
        ("SELECT * FROM t WHERE id = # AND n = $1", &numbers[..], false),
        ("SELECT 'x' FROM t WHERE id = #", &numbers[..], false),
        ("SELECT * FROM t /* ' */ WHERE id = # /* ' */", &numbers[..], false),
        ("SELECT * FROM t WHERE name = ''\n#", &strings[..], false),
        ("SELECT missing FROM t WHERE id = #", &numbers[..], false),
        ("SELECT id, -id FROM t WHERE id = 1 ORDER BY #", &["1", "1", "3"][..], false),
        ("DELETE FROM t WHERE id = # RETURNING *", &numbers[..], true),
    ] {
        assert_eq!(twins.compare_all(statement, literals).await, is_shared, "{statement}");
    }
    twins.compare("SELECT * FROM t ORDER BY id").await;
}

#[tokio::test]
async fn a_template_follows_the_schema_and_the_settings() {
    let mut twins = Twins::new().await;
    twins.run("CREATE TABLE v (x timestamptz)").await;
    let insert = "INSERT INTO v VALUES (#) RETURNING x";
    for (change, is_shared) in [
        ("SELECT", true),
        ("SET TimeZone = 'Asia/Tokyo'", true),
        ("SET DateStyle = 'ISO, DMY'", true),
        ("ALTER TABLE v ALTER x TYPE text", true),
        ("CREATE TEMP TABLE v (x date)", true),
        ("DROP TABLE v; DROP TABLE v", false),
        ("CREATE TABLE v (x int)", false),
    ] {
        twins.run(change).await;
        let literals = ["'13/01/2024'", "'01/02/2024 03:04'"];
        assert_eq!(twins.compare_all(insert, &literals).await, is_shared, "{change}");
    }
}

#[tokio::test]
async fn a_shared_plan_keeps_no_text_that_depends_on_a_setting() {
    let engine = TestEngine::new(Settings::default());
    let mut session = engine.session().await;
    run(&mut session, r"CREATE TABLE v (id int PRIMARY KEY, x text DEFAULT '\x01'::bytea::text)").await;
    for text in ["INSERT INTO v VALUES (1)", "INSERT INTO v VALUES (2)", "SET bytea_output = 'escape'"] {
        run(&mut session, text).await;
    }
    assert!(observe(&mut session, "INSERT INTO v VALUES (3)").await.1);
    assert_eq!(ask(&mut session, "SELECT x FROM v WHERE id = 3").await, r"\001");
}

#[tokio::test]
async fn clients_never_see_a_template() {
    let engine = TestEngine::new(Settings::default());
    let (mut session, mut watcher) = (engine.session().await, engine.session().await);
    run(&mut session, TABLES).await;
    for (id, is_shared) in [(1, false), (2, true), (3, true)] {
        let text = format!("SELECT n FROM t WHERE id = {id}");
        assert_eq!(observe(&mut session, &text).await.1, is_shared);
        assert_eq!(ask(&mut watcher, "SELECT query FROM pg_stat_activity WHERE pid = 1").await, text);
    }

    let invalid = "SELECT n FROM t WHERE id = 2 AND n = 'x'";
    for text in [invalid, invalid, &invalid.replace('2', "22222")] {
        assert_eq!(execute(&mut session, text).await.unwrap_err().position, text.find('\''));
    }

    let parsed = session.parse("SELECT n FROM t WHERE id = 2").await.unwrap().remove(0);
    assert!(parsed.filled.is_some());
    let prepared = session.prepare(parsed, &[]).await.unwrap();
    assert!(prepared.parameter_types().is_empty());
    let Ok(StatementOutcome::Rows(rows)) = session.execute(&prepared, Vec::new(), true).await else {
        panic!("the query has no rows");
    };
    assert_eq!(row_texts(&session, rows), ["20"]);
}

#[tokio::test]
async fn a_full_cache_keeps_only_the_statements_in_use() {
    let engine = TestEngine::new(Settings::default());
    let mut session = engine.session().await;
    let (used, unused) = ("SELECT used FROM t WHERE id = 1", "SELECT unused FROM t WHERE id = 1");
    for text in [used, used, unused, unused] {
        session.parse(text).await.unwrap();
    }
    for number in 0..600 {
        assert!(session.parse(used).await.unwrap()[0].filled.is_some());
        session.parse(&format!("SELECT c{number} FROM t WHERE id = 1")).await.unwrap();
        session.parse(&format!("SELECT c{number} FROM t WHERE id = 2")).await.unwrap();
    }
    assert!(session.parse(unused).await.unwrap()[0].filled.is_none());

    run(&mut session, "DISCARD ALL").await;
    assert!(session.parse(used).await.unwrap()[0].filled.is_none());
}

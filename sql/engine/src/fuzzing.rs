//! Defines fuzz targets for the values, the regular expressions and the statements of clients. [`TARGETS`] lists them.

use std::{
    sync::{
        Arc, LazyLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use runtime::{fuzz_inputs::FuzzTarget, task, time::sleep};
use sql_functions::{FunctionBody, FunctionCall, resolve_function};
use sql_types::{
    Datum, Environment, SqlState, SqlType, WorkStop, parse_binary, parse_text, read_stored, skip_stored,
    supervise, to_text, write_binary, write_key, write_stored,
};
use tokio::runtime::Runtime;

use crate::{
    Settings, SqlSession,
    testing::{TestEngine, execute},
};

/// The fuzz targets of this crate.
pub const TARGETS: [FuzzTarget; 5] = [
    FuzzTarget { name: "sql_value", samples: values, read: value },
    FuzzTarget { name: "sql_regex", samples: searches, read: search },
    FuzzTarget { name: "sql_session", samples: scripts, read: script },
    FuzzTarget { name: "googlesql_statement", samples: googlesql_statements, read: googlesql_statement },
    FuzzTarget { name: "googlesql_session", samples: googlesql_scripts, read: googlesql_script },
];

/// Time after which a script is canceled.
const PATIENCE: Duration = Duration::from_millis(100);
/// Number of steps after which the work on a value or a pattern is stopped.
const MAX_STEPS: usize = 1 << 20;
const QUERY_MEMORY_BYTES: usize = 16 << 20;

static RUNTIME: LazyLock<Runtime> =
    LazyLock::new(|| task::runtime(1).expect("the system can start a thread"));

thread_local! {
    /// Provides the time zone and the clock for values and patterns: one session of PostgreSQL, and one of GoogleSQL.
    static SESSIONS: [SqlSession; 2] = [false, true].map(|is_googlesql| RUNTIME.block_on(new_session(is_googlesql)));
}

async fn new_session(is_googlesql: bool) -> SqlSession {
    let engine = TestEngine::new(Settings {
        query_memory_bytes: QUERY_MEMORY_BYTES,
        temporary_file_bytes: QUERY_MEMORY_BYTES,
        ..Settings::default()
    });
    if is_googlesql { engine.googlesql_session().await } else { engine.session().await }
}

/// Returns the result of `work`, or `None` if it takes too many steps.
pub fn within_steps<T>(is_googlesql: bool, work: impl FnOnce(&dyn Environment) -> Option<T>) -> Option<T> {
    let check = |steps| if steps < MAX_STEPS { Ok(()) } else { Err(WorkStop::NeedsThread) };
    SESSIONS.with(|sessions| {
        supervise(check, || work(sessions[usize::from(is_googlesql)].environment())).ok().flatten()
    })
}

fn written(write: impl FnOnce(&mut Vec<u8>)) -> Vec<u8> {
    let mut bytes = Vec::new();
    write(&mut bytes);
    bytes
}

/// Returns the number of a type, 0 for text or 1 for binary, and a value.
fn values() -> Vec<Vec<u8>> {
    let texts = [
        (SqlType::BOOL, "yes"),
        (SqlType::INT8, " -12"),
        (SqlType::FLOAT8, "1.5e-300"),
        (SqlType::NUMERIC, "-12345678901234567890.0120"),
        (SqlType::NUMERIC, "12e100"),
        (SqlType::BYTEA, "a\\001\\\\"),
        (SqlType::DATE, "Jan 8, 99 BC"),
        (SqlType::TIME, "04:05:06.789 pm"),
        (SqlType::TIMESTAMPTZ, "2020-03-08 02:30 America/New_York"),
        (SqlType::INTERVAL, "1 year 2.5 days -03:04:05 ago"),
        (SqlType::INTERVAL, "P1Y2M3DT4H5M6S"),
        (SqlType::UUID, "a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11"),
        (SqlType::JSONB, r#"{"a":[1e40,null,"\u00e4\n"],"b":{"":true}}"#),
        (SqlType::TEXT.array(), r#"{a,NULL,"b \"c"}"#),
        (SqlType::INT2VECTOR, "1 2"),
        (SqlType::VARBIT, "x1f"),
        (SqlType::TIMETZ, "04:05:06.7-08:30"),
        (SqlType::CIDR, "10.1/16"),
        (SqlType::MACADDR, "0800.2b01.0203"),
        (SqlType::MACADDR8, "0800.2b01.0203"),
        (SqlType::TID, "(7,0)"),
        (SqlType::VECTOR, "[1, -2.5e3]"),
        (SqlType::LTREE, "top.b_2.c"),
        (SqlType::LQUERY, "*{0,2}.a*@|b%.!c{1,}"),
        (SqlType::NUMRANGE, "(1.50,\"2e3\"]"),
        (SqlType::DATERANGE, "[2020-01-01,infinity]"),
        (SqlType::INT4MULTIRANGE, "{[1,3), empty, (2,9], (20,)}"),
        (
            SqlType::JSONPATH,
            r#"strict $.**{1 to last}."a\n"[0, last - 1] ? (-@.b.size() * 2 >= $x || !exists(@.*) && @ like_regex "a" flag "i")"#,
        ),
        (SqlType::TSVECTOR, "a:1A,3 'b ''c':2"),
        (SqlType::TSQUERY, "!a:*AB <2> (b | 'c d') & e"),
    ];
    let in_both_formats = |(sql_type, text): (SqlType, &str)| {
        let number = SqlType::all().position(|other| other == sql_type).expect("the type is listed") as u8;
        let datum = within_steps(false, |session| parse_text(sql_type, text, session).ok())
            .expect("the text is valid");
        let binary = written(|out| write_binary(&datum, sql_type, out));
        [[&[number, 0], text.as_bytes()].concat(), [&[number, 1], &binary[..]].concat()]
    };
    texts.into_iter().flat_map(in_both_formats).collect()
}

/// Reads a value as text or binary. Its text, its binary form and its stored form must give the same value and key again.
fn value(bytes: &[u8]) -> bool {
    let [number, format, input @ ..] = bytes else { return false };
    let Some(sql_type) = SqlType::all().nth(usize::from(*number)) else { return false };
    let outcome = within_steps(false, |session| {
        let datum = match format % 2 {
            0 => parse_text(sql_type, str::from_utf8(input).ok()?, session).ok()?,
            _ => parse_binary(sql_type, input).ok()?,
        };
        // As in PostgreSQL, the text of a query does not show how a chain of `&` or `|` is nested.
        let datum = if sql_type.base == SqlType::TSQUERY.base {
            parse_text(sql_type, &to_text(&datum, sql_type, session), session).ok()?
        } else {
            datum
        };
        let describe =
            |datum: Datum| (to_text(&datum, sql_type, session), written(|out| write_key(&datum, out)), datum);
        let stored = written(|out| write_stored(&datum, out));
        let binary = written(|out| write_binary(&datum, sql_type, out));
        let (original, mut rest) = (describe(datum), &stored[..]);
        let is_skipped = skip_stored(&mut rest).is_ok() && rest.is_empty();
        let copies = [
            ("stored", read_stored(&mut &stored[..])),
            ("binary", parse_binary(sql_type, &binary)),
            ("text", parse_text(sql_type, &original.0, session)),
        ];
        Some((original, is_skipped, copies.map(|(form, copy)| (form, copy.map(describe)))))
    });
    let Some((original, is_skipped, copies)) = outcome else { return false };
    assert!(is_skipped);
    for (form, copy) in copies {
        assert_eq!(copy.as_ref(), Ok(&original), "{form} form of {sql_type}");
    }
    true
}

/// Returns flags, a pattern and a text, with zeros between them.
fn searches() -> Vec<Vec<u8>> {
    let searches = [
        "\0^(a|bc)*[^x-z[:digit:]]{2,3}\\d+$\0abcä-12",
        "in\0(?:\\mÄ.*?\\M)\\s??\\y\0x\näb c",
        "x\0(?w)\\A(\\w+) (\\.\\x41|\\u00e4)? # comment\0ab.A",
    ];
    searches.map(|search| search.as_bytes().to_vec()).into()
}

/// Searches a text. The automaton that only tests for a match must agree with the program that locates matches.
fn search(bytes: &[u8]) -> bool {
    let parts: Vec<&str> = str::from_utf8(bytes).unwrap_or_default().split('\0').collect();
    let [flags, pattern, text] = parts[..] else { return false };
    let call = |name: &str, values: &[Datum]| {
        let function =
            resolve_function(name, &vec![SqlType::TEXT; values.len()]).expect("the function exists");
        let FunctionBody::Scalar(body) = function.body else { unreachable!("{name} returns one value") };
        let (types, result) = (&function.arguments[..], function.result);
        within_steps(false, |environment| {
            body(&FunctionCall { values, types, result, collation: Default::default(), environment }).ok()
        })
    };
    let values = [text, pattern, flags].map(Datum::text);
    let Some(is_match) = call("regexp_like", &values) else { return false };
    if let Some(groups) = call("regexp_match", &values) {
        assert_eq!(is_match, Datum::Bool(!groups.is_null()));
    }
    let all = format!("{flags}g");
    if let Some(replaced) = call("regexp_replace", &[text, pattern, "\\&", &all].map(Datum::text)) {
        assert_eq!(replaced, values[0]);
    }
    true
}

fn scripts() -> Vec<Vec<u8>> {
    let scripts = [
        "CREATE TABLE t (a serial PRIMARY KEY, b text UNIQUE)\nINSERT INTO t (b) VALUES ('x'), (NULL)\n\
         BEGIN; UPDATE t SET a = a + 2 RETURNING *\nALTER TABLE t ADD c int CHECK (c > 0); COMMIT\n\
         SELECT b, sum(a) OVER (ORDER BY b) FROM t LEFT JOIN t u USING (a, b) WHERE a IN (SELECT 3)",
        "SELECT 1.5 ^ x, '{\"a\":1}'::jsonb -> 'a', to_char(now(), 'YYYY') FROM generate_series(1, 3) x GROUP BY x",
        "CREATE TABLE p (a int, r int4range) PARTITION BY RANGE (a); CREATE TABLE q PARTITION OF p FOR VALUES FROM (0) TO (9)\n\
         ALTER TABLE q ADD EXCLUDE USING gist (r WITH &&); INSERT INTO p VALUES (1, '[1,3)'), (2, '(4,)')\n\
         SELECT sum(a) OVER (ORDER BY a RANGE 1 PRECEDING EXCLUDE TIES) FROM p GROUP BY CUBE (a, r)",
        "DO $$ DECLARE a int[]; r record; BEGIN FOR r IN SELECT 2 AS n LOOP a[r.n] := 1 / 0; END LOOP; \
         EXCEPTION WHEN others THEN EXECUTE 'SELECT $1' INTO r USING SQLERRM; RAISE NOTICE '%', r; END $$",
        "CREATE TABLE t (a int); CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN NEW.a := 1; NOTIFY c; RETURN NEW; END'\n\
         CREATE TRIGGER g BEFORE INSERT ON t FOR EACH ROW WHEN (NEW.a > 1) EXECUTE FUNCTION f()\n\
         CREATE PROCEDURE p(INOUT n int) LANGUAGE plpgsql AS 'BEGIN INSERT INTO t VALUES (n); COMMIT; n := n - 1; IF n > 0 THEN CALL p(n); END IF; END'\n\
         CALL p(2)",
        "SELECT jsonb_path_query('{\"a\":{\"b\":2}}', '$.** ? (@.b > 1 || @ starts with \"x\").keyvalue().value + 1')\n\
         SELECT range_agg(r) * '{[2,5),[7,)}' - int4multirange(int4range(3, 4)) FROM (VALUES ('[1,9)'::int4range)) v (r)",
        "CREATE AGGREGATE g(int) (SFUNC = array_append, STYPE = int[]); DECLARE s SCROLL CURSOR WITH HOLD FOR SELECT g(1)\n\
         DO $$ DECLARE c refcursor := 's'; a int[]; BEGIN FETCH LAST FROM c INTO a; MOVE BACKWARD 2 IN c; END $$; FETCH ABSOLUTE -1 s",
        "SELECT to_char(-1.5, 'S0,9.9'), to_number('1-', '9MI'), to_timestamp('5 dec 99 +2', 'DD Mon YY TZH')\n\
         SELECT ts_headline('a.b/c ran <i>x@y.de', websearch_to_tsquery('\"run x\" or -c')), word_similarity('ab', 'b ä')\n\
         SELECT * FROM json_to_record('{\"a\":[[1]]}') x (a int[], b text)",
    ];
    scripts.map(|script| script.as_bytes().to_vec()).into()
}

fn script(bytes: &[u8]) -> bool {
    run_script(bytes, false)
}

const GOOGLESQL_SCRIPTS: [&str; 4] = [
    "SELECT JSON_SET(JSON '{\"a\":[1]}', '$.a[2].b', 1, create_if_missing => TRUE), JSON_ARRAY_INSERT(JSON '[1]', '$[0]', [2])\n\
     SELECT JSON_KEYS(JSON_STRIP_NULLS(JSON_REMOVE(JSON '{\"a\":[{}]}', '$.b')), mode => 'lax'), JSON_CONTAINS(JSON '[1]', JSON '1')\n\
     SELECT ARRAY_TRANSFORM(ARRAY_FILTER([1, 2], (e, i) -> e > i), e -> FARM_FINGERPRINT(REPEAT('a', 33 * e)))\n\
     ALTER DATABASE google SET OPTIONS (optimizer_version = 5)\nSELECT * FROM INFORMATION_SCHEMA.DATABASE_OPTIONS",
    "CREATE TABLE T (A INT64 NOT NULL, B STRING(9) DEFAULT ('x'), C ARRAY<FLOAT64>, D INT64 AS (A + 1) STORED) PRIMARY KEY (A DESC)\n\
     CREATE UNIQUE NULL_FILTERED INDEX I ON T (B) STORING (C)\n\
     INSERT OR UPDATE T (A, B, C) VALUES (1, r'\\d', [1.5, NULL]), (0x2, NULL, []) THEN RETURN *\n\
     UPDATE T@{FORCE_INDEX=I} t SET t.B = CONCAT(B, \"y\") WHERE A IN UNNEST([1, 2])\n\
     SELECT * EXCEPT (D), ARRAY(SELECT AS STRUCT c, o FROM t.C c WITH OFFSET o) FROM T t ORDER BY 1 LIMIT 2",
    "WITH w AS (SELECT STRUCT<a INT64, b BYTES>(1, b'\\x00') s) SELECT s.*, SAFE_CAST(s.b AS STRING), [1, 2][SAFE_OFFSET(s.a)] FROM w\n\
     SELECT FORMAT('%5d %t', 1, NUMERIC '1.5'), JSON_VALUE(JSON '{\"a\":[1]}', '$.a[0]'), REGEXP_EXTRACT('ab', '(b)+')\n\
     SELECT FORMAT_TIMESTAMP('%F', TIMESTAMP_ADD('2020-03-08 02:30:00', INTERVAL 1 DAY), 'UTC'), EXTRACT(WEEK FROM DATE '2020-01-01')",
    "CREATE SEQUENCE S OPTIONS (sequence_kind = 'bit_reversed_positive')\n\
     CREATE TABLE P (K INT64 DEFAULT (GET_NEXT_SEQUENCE_VALUE(SEQUENCE S)), `At` TIMESTAMP) PRIMARY KEY (K), ROW DELETION POLICY (OLDER_THAN(`At`, INTERVAL 1 DAY))\n\
     CREATE TABLE C (K INT64, L DATE, CHECK (K > 0)) PRIMARY KEY (K, L), INTERLEAVE IN PARENT P ON DELETE CASCADE\n\
     CREATE VIEW V SQL SECURITY INVOKER AS SELECT P.K, COUNT(DISTINCT C.L) n FROM P LEFT JOIN C USING (K) GROUP BY P.K\n\
     CREATE CHANGE STREAM W FOR P, C(L)\nALTER TABLE P ADD COLUMN J JSON\nDELETE P WHERE EXISTS (SELECT 1 FROM V)",
];

fn googlesql_scripts() -> Vec<Vec<u8>> {
    GOOGLESQL_SCRIPTS.map(|script| script.as_bytes().to_vec()).into()
}

fn googlesql_statements() -> Vec<Vec<u8>> {
    GOOGLESQL_SCRIPTS.iter().flat_map(|script| script.lines()).map(|line| line.as_bytes().to_vec()).collect()
}

/// Parses a statement. An error must point into the text.
fn googlesql_statement(bytes: &[u8]) -> bool {
    let text = String::from_utf8_lossy(bytes);
    let Err(error) = sql_syntax::googlesql::parse_statement(&text) else { return true };
    assert!(error.position.is_none_or(|position| position <= text.len()));
    false
}

fn googlesql_script(bytes: &[u8]) -> bool {
    run_script(bytes, true)
}

/// Executes each line as a simple query. No statement may fail with an internal error, and each must obey a cancellation.
fn run_script(bytes: &[u8], is_googlesql: bool) -> bool {
    let text = String::from_utf8_lossy(bytes);
    RUNTIME.block_on(async {
        let mut session = new_session(is_googlesql).await;
        let (canceller, is_late) = (session.canceller(), Arc::new(AtomicBool::new(false)));
        let late = is_late.clone();
        let cancelling = task::spawn(async move {
            loop {
                sleep(PATIENCE).await;
                late.store(true, Ordering::Relaxed);
                canceller.cancel();
            }
        });
        let mut is_valid = true;
        for line in text.lines().take_while(|_| !is_late.load(Ordering::Relaxed)) {
            let Err(error) = execute(&mut session, line).await else { continue };
            assert!(
                ![SqlState::INTERNAL_ERROR, SqlState::DATA_CORRUPTED].contains(&error.code),
                "{line}: {error}"
            );
            is_valid &= error.code == SqlState::QUERY_CANCELED;
        }
        cancelling.abort();
        is_valid
    })
}

#[cfg(test)]
mod tests {
    use super::TARGETS;

    #[test]
    fn damaged_values_and_patterns_cause_no_panic() {
        TARGETS[..2].iter().for_each(|target| target.run(10, 5000));
    }

    #[test]
    #[ignore = "cargo xtask test --long models"]
    fn damaged_scripts_cause_no_panic() {
        TARGETS[2].run(10, 200);
    }

    #[test]
    #[ignore = "cargo xtask test --long models"]
    fn damaged_googlesql_causes_no_panic() {
        TARGETS[3].run(10, 10_000);
        TARGETS[4].run(10, 200);
    }
}

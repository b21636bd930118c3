//! Tests the executor. The test scripts in `stories/*.txt` run with a simple in-memory model of the store and with a
//! real node. This file also contains tests that cannot be written as scripts.
#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "golden files are written by hand")]

mod bounds;
mod compatibility;
mod concurrent_changes;
mod describe;
mod fault_injector;
mod filters;
mod index_cleanup;
mod keyspace_restore;
mod like;
mod model;
mod permissions;
mod programs;
mod roles;
mod static_columns;
mod story;

use std::sync::Arc;

use bytes::Bytes;
use proptest::prelude::*;
use runtime::{Clock, Disk, Entropy, Env};

use self::{
    model::Model,
    story::{StatementRunner, row_texts},
};
use crate::{
    cql_error::CqlError,
    executor::index_entry_builder,
    messages::{BoundValue, BoundValues, ColumnSpec, ResultBody, StatementRequest},
    plan_cache::PlanCache,
    types::{CqlType, Native, compare},
};

/// 2024-01-01, in microseconds since 1970.
const NOW_MICROS: u64 = 1_704_067_200_000_000;

const SCRIPTS: [(&str, &str); 22] = [
    ("define", include_str!("stories/define.txt")),
    ("vectors", include_str!("stories/vectors.txt")),
    ("alter", include_str!("stories/alter.txt")),
    ("user_types", include_str!("stories/user_types.txt")),
    ("describe", include_str!("stories/describe.txt")),
    ("write", include_str!("stories/write.txt")),
    ("select", include_str!("stories/select.txt")),
    ("filter", include_str!("stories/filter.txt")),
    ("aggregates", include_str!("stories/aggregates.txt")),
    ("functions", include_str!("stories/functions.txt")),
    ("json", include_str!("stories/json.txt")),
    ("select_collections", include_str!("stories/select_collections.txt")),
    ("static", include_str!("stories/static.txt")),
    ("condition", include_str!("stories/condition.txt")),
    ("batch", include_str!("stories/batch.txt")),
    ("collections", include_str!("stories/collections.txt")),
    ("counters", include_str!("stories/counters.txt")),
    ("types", include_str!("stories/types.txt")),
    ("truncate", include_str!("stories/truncate.txt")),
    ("indexes", include_str!("stories/indexes.txt")),
    ("scales", include_str!("stories/scales.txt")),
    ("like", include_str!("stories/like.txt")),
];

fn runner(step_rows: usize) -> StatementRunner {
    let clock = Clock::simulated(NOW_MICROS).for_node();
    clock.set_source(runtime::TimeSource::System);
    StatementRunner::new(Model::store(step_rows, &clock), clock)
}

/// Starts a real node, which creates index entries like the server's nodes.
fn start_node(env: &Env, settings: node::Settings) -> node::Node {
    let node = node::Node::start(env, settings, Vec::new(), Default::default()).unwrap();
    node.set_index_entry_builder(index_entry_builder(env.clock.clone()));
    node
}

fn check(name: &str, script: &str, output: &str) {
    for (line, (expected, found)) in script.lines().zip(output.lines()).enumerate() {
        assert_eq!(found, expected, "{name}.txt line {}", line + 1);
    }
    assert_eq!(output, script, "{name}.txt");
}

/// Runs all scripts with the in-memory model. If the environment variable `GOLDEN` is `write`, the test writes the
/// current outcomes to the scripts instead of comparing them. Review the changes before you commit them.
#[test]
fn scripts_have_the_expected_outcomes_over_the_model() {
    for (name, script) in SCRIPTS {
        let output = runner(usize::MAX).run_script(script);
        let path = format!("{}/src/executor/stories/{name}.txt", env!("CARGO_MANIFEST_DIR"));
        runtime::testing::check_golden(path, &output);
    }
}

#[test]
fn scripts_have_the_same_outcomes_if_the_store_returns_small_pages() {
    for step_rows in 1..4 {
        for (name, script) in SCRIPTS {
            check(name, script, &runner(step_rows).run_script(script));
        }
    }
}

#[test]
fn scripts_have_the_expected_outcomes_over_a_real_node() {
    for (name, script) in SCRIPTS {
        let clock = Clock::simulated(NOW_MICROS);
        let env = Env { clock: clock.clone(), entropy: Entropy::seeded(7), disk: Disk::in_memory() };
        let node = start_node(&env, node::Settings::default());
        check(name, script, &StatementRunner::new(node.store().clone(), clock).run_script(script));
        node.stop().unwrap();
    }
}

const SETUP: &str =
    "CREATE KEYSPACE test WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}
USE test
CREATE TABLE t (k int, c int, v int, w text, PRIMARY KEY (k, c))
INSERT INTO t (k, c, v) VALUES (1, 1, 1)
INSERT INTO t (k, c, v) VALUES (1, 2, 2)
INSERT INTO t (k, c, v) VALUES (2, 1, 3)
";

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    fn any_paging_state_is_accepted_or_rejected(state: Vec<u8>, from_ours: bool, at in 0usize..40, byte: u8) {
        let mut runner = runner(usize::MAX);
        runner.run_script(SETUP);
        let page = |state: Option<Bytes>| StatementRequest { page_size: Some(1), paging_state: state, ..StatementRequest::default() };
        for select in ["SELECT k, c FROM t", "SELECT k FROM t WHERE k IN (1, 2)", "SELECT v FROM t WHERE k = 1 AND c = 1"] {
            let mut state = state.clone();
            if from_ours {
                let first = runner.execute("SELECT k, c FROM t", page(None)).unwrap();
                let ResultBody::Rows(rows) = first.body else { panic!() };
                state = rows.paging_state.unwrap().to_vec();
                if let Some(target) = state.get_mut(at) {
                    *target = byte;
                }
            }
            match runner.execute(select, page(Some(state.into()))) {
                Ok(_) | Err(CqlError::Protocol(_)) => {}
                Err(other) => panic!("{other:?}"),
            }
        }
    }

    #[test]
    fn arbitrary_statements_on_a_table_never_panic(text in "(SELECT|DELETE FROM|UPDATE) t (SET [kcvw] = [0-9?'a]{1,3} )?WHERE [kcvw(), =<>IN0-9?']{0,30}") {
        let mut runner = runner(usize::MAX);
        runner.run_script(SETUP);
        let _ = runner.execute(&text, StatementRequest::default());
    }
}

/// Reads all pages of a SELECT and returns their rows.
fn all_pages(runner: &StatementRunner, select: &str, page_size: u32) -> Vec<Vec<String>> {
    let mut request = StatementRequest { page_size: Some(page_size), ..StatementRequest::default() };
    let mut all = Vec::new();
    loop {
        let ResultBody::Rows(rows) = runner.execute(select, request.clone()).unwrap().body else { panic!() };
        assert!(page_size == 0 || rows.count <= page_size);
        all.extend(row_texts(&rows));
        match rows.paging_state {
            Some(state) => request.paging_state = Some(state),
            None => return all,
        }
    }
}

fn names_and_types(specs: &[ColumnSpec]) -> String {
    specs.iter().map(|spec| format!("{} {}", spec.name, spec.ty)).collect::<Vec<_>>().join(", ")
}

#[test]
fn bind_markers_have_the_same_metadata_as_in_cassandra() {
    let mut runner = runner(usize::MAX);
    runner.run_script(SETUP);
    runner.run_script("CREATE TABLE p (a int, b text, c int, v double, PRIMARY KEY ((a, b), c))\n");
    runner.run_script("CREATE TYPE point (x int, y int)\n");
    runner.run_script(
        "CREATE TABLE e (k int PRIMARY KEY, l list<int>, m map<text, int>, s set<int>, u point)\n",
    );
    let cases: [(&str, &str, &[u16]); 23] = [
        ("INSERT INTO t (v, c, k) VALUES (?, ?, ?)", "v int, c int, k int", &[2]),
        ("INSERT INTO p (b, c, a) VALUES (?, 1, ?)", "b text, a int", &[1, 0]),
        ("INSERT INTO p (b, c, a) VALUES (?, 1, 2)", "b text", &[]),
        (
            "INSERT INTO t (k, c) VALUES (:Key, :\"C\") USING TTL ? AND TIMESTAMP ?",
            "key int, C int, [ttl] int, [timestamp] bigint",
            &[0],
        ),
        ("INSERT INTO t JSON ? USING TTL ?", "[json] text, [ttl] int", &[]),
        ("INSERT INTO t (k, c) VALUES (from_json(?), ?)", "arg0(system.from_json) text, c int", &[]),
        (
            "UPDATE t USING TTL ? SET v = ?, w = ? WHERE c = ? AND k = ? IF v IN ? AND w = ?",
            "[ttl] int, v int, w text, c int, k int, in(v) list<int>, w text",
            &[4],
        ),
        ("DELETE v FROM t WHERE k = ? AND c IN ?", "k int, in(c) list<int>", &[0]),
        ("DELETE FROM t USING TIMESTAMP ? WHERE k IN ?", "[timestamp] bigint, in(k) list<int>", &[]),
        ("SELECT * FROM t WHERE k = ? AND c > ? LIMIT ?", "k int, c int, [limit] int", &[0]),
        ("SELECT * FROM p WHERE b = ? AND a = ?", "b text, a int", &[1, 0]),
        ("SELECT * FROM t WHERE k IN (?)", "k int", &[0]),
        (
            "SELECT * FROM t WHERE token(k) > ? PER PARTITION LIMIT ?",
            "partition key token bigint, [per_partition_limit] int",
            &[],
        ),
        ("SELECT * FROM t WHERE v = ? AND w = ? ALLOW FILTERING", "v int, w text", &[]),
        ("SELECT * FROM t WHERE k = ? AND (c) > (?)", "k int, c int", &[0]),
        ("SELECT * FROM t WHERE k = ? AND (c) > ?", "k int, (c) frozen<tuple<int>>", &[0]),
        ("SELECT * FROM t WHERE k = ? AND (c) IN ?", "k int, in(c) list<frozen<tuple<int>>>", &[0]),
        (
            "UPDATE e SET l[?] = ?, m[?] = ?, u.y = ? WHERE k = ?",
            "idx(l) int, value(l) int, key(m) text, value(m) int, u.y int, k int",
            &[5],
        ),
        (
            "UPDATE e SET l = ? + l, m = m - ?, s += ? WHERE k = 1",
            "l list<int>, m set<text>, s set<int>",
            &[],
        ),
        ("DELETE l[?], m[?], s[?] FROM e WHERE k = ?", "idx(l) int, key(m) text, value(s) int, k int", &[3]),
        (
            "UPDATE e SET l = [] WHERE k = ? IF l[?] = ? AND m CONTAINS KEY ? AND u.x IN ?",
            "k int, idx(l) int, value(l) int, key(m) text, in(u.x) list<int>",
            &[0],
        ),
        (
            "BEGIN BATCH USING TIMESTAMP ? INSERT INTO t (k, c) VALUES (?, ?) DELETE FROM t WHERE k = ? \
             APPLY BATCH",
            "[timestamp] bigint, k int, c int, k int",
            &[3],
        ),
        (
            "BEGIN BATCH INSERT INTO t (k, c) VALUES (?, 1) DELETE FROM e WHERE k = ? APPLY BATCH",
            "k int, k int",
            &[],
        ),
    ];
    for (statement, markers, routing) in cases {
        let prepared = runner.prepare(statement).unwrap();
        assert_eq!(names_and_types(&prepared.markers().markers), markers, "{statement}");
        assert_eq!(prepared.markers().partition_key_markers, routing, "{statement}");
        assert_eq!(prepared.markers().markers.is_empty(), markers.is_empty());
    }
}

#[test]
fn a_prepared_statement_uses_the_new_table_or_must_be_prepared_again() {
    let mut runner = runner(usize::MAX);
    runner.run_script(SETUP);
    let insert = runner.prepare("INSERT INTO t (k, c, v) VALUES (9, 9, ?)").unwrap();
    let select = runner.prepare("SELECT * FROM t WHERE k = 9").unwrap();
    assert_eq!(names_and_types(&select.result().unwrap().columns), "k int, c int, v int, w text");
    assert!(insert.result().is_none());
    assert!(
        select.uses_table("test", Some("t"))
            && select.uses_table("test", None)
            && !select.uses_table("test", Some("u"))
    );

    // After the table was created again with the same columns, the prepared statements use the new table.
    runner.run_script("DROP TABLE t\nCREATE TABLE t (k int, c int, v int, w text, PRIMARY KEY (k, c))\n");
    let value = |bytes: &'static [u8]| StatementRequest {
        values: BoundValues::Positional(vec![BoundValue::Value(Bytes::from_static(bytes))]),
        ..StatementRequest::default()
    };
    runner.run(&insert, value(&[0, 0, 0, 5])).unwrap();
    let ResultBody::Rows(rows) = runner.run(&select, StatementRequest::default()).unwrap().body else {
        panic!()
    };
    assert_eq!(row_texts(&rows), [["9", "9", "5", "null"]]);

    // After the table was created again with other columns, the metadata that the client has is no longer valid.
    runner.run_script("DROP TABLE t\nCREATE TABLE t (k int, c int, v text, PRIMARY KEY (k, c))\n");
    for (prepared, request) in [(&insert, value(b"text")), (&select, StatementRequest::default())] {
        let error = runner.run(prepared, request).unwrap_err();
        assert!(error.to_string().contains("prepare the statement again"), "{error}");
    }
    runner.run_script("DROP TABLE t\n");
    let error = runner.run(&select, StatementRequest::default()).unwrap_err();
    assert_eq!(error, CqlError::invalid("table t does not exist"));
}

/// Tests that a cached plan is not used after a schema change.
#[test]
fn a_cached_plan_is_replaced_after_a_schema_change() {
    let mut runner = runner(usize::MAX);
    runner.run_script(SETUP);
    let plan_cache = PlanCache::default();
    let keyspace = "test".into();
    let prepare =
        |runner: &StatementRunner, text| plan_cache.prepare(runner.executor(), Some(&keyspace), text, None);
    let select = "SELECT * FROM t";
    let [_, second, third] = [(); 3].map(|()| prepare(&runner, select).unwrap());
    assert!(Arc::ptr_eq(&second, &third));
    runner.run_script("DROP TABLE t\nCREATE TABLE t (k int PRIMARY KEY, other text)\n");
    let after = prepare(&runner, select).unwrap();
    assert_eq!(names_and_types(&after.result().unwrap().columns), "k int, other text");
    assert!(Arc::ptr_eq(&after, &prepare(&runner, select).unwrap()), "the new plan must be cached");
    runner.run_script("INSERT INTO t (k, other) VALUES (1, 'x')\nTRUNCATE t\n");
    let ResultBody::Rows(rows) =
        runner.run(&prepare(&runner, select).unwrap(), StatementRequest::default()).unwrap().body
    else {
        panic!()
    };
    assert_eq!(rows.count, 0);
    runner.run_script("DROP TABLE t\n");
    assert!(prepare(&runner, select).is_err());
}

#[test]
fn values_can_be_bound_by_name() {
    let mut runner = runner(usize::MAX);
    runner.run_script(SETUP);
    let int = |value: i32| BoundValue::Value(Bytes::copy_from_slice(&value.to_be_bytes()));
    let named = |names: &[(&str, i32)]| StatementRequest {
        values: BoundValues::Named(
            names.iter().map(|(name, value)| ((*name).to_owned(), int(*value))).collect(),
        ),
        ..StatementRequest::default()
    };
    let select = "SELECT v FROM t WHERE k = :key AND c = :row";
    let ResultBody::Rows(rows) = runner.execute(select, named(&[("row", 2), ("key", 1)])).unwrap().body
    else {
        panic!()
    };
    assert_eq!(row_texts(&rows), [["2"]]);
    let error = runner.execute(select, named(&[("row", 2)])).unwrap_err();
    assert_eq!(error, CqlError::invalid("Invalid amount of bind variables"));
}

#[test]
fn automatic_timestamps_are_unique() {
    let mut runner = runner(usize::MAX);
    runner.run_script(SETUP);
    // The clock stands still, so the writes have the same time. The last write must still win, even if its value is
    // lower.
    for value in [5, 9, 3] {
        runner.run_script(&format!("UPDATE t SET v = {value} WHERE k = 1 AND c = 1\n"));
    }
    let select = "SELECT v, writetime(v) FROM t WHERE k = 1 AND c = 1";
    let ResultBody::Rows(rows) = runner.execute(select, StatementRequest::default()).unwrap().body else {
        panic!()
    };
    assert_eq!(row_texts(&rows)[0][0], "3");
    let lowest = StatementRequest { timestamp_micros: Some(i64::MIN), ..StatementRequest::default() };
    let error = runner.execute("UPDATE t SET v = 1 WHERE k = 1 AND c = 1", lowest).unwrap_err();
    assert!(matches!(error, CqlError::Protocol(_)));
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(400))]

    /// Tests that values of arbitrary bytes are either rejected or returned unchanged. A clustering key may be returned
    /// as a different value that compares as equal.
    #[test]
    fn any_bytes_are_rejected_or_read_back(which in 0usize..20, bytes in prop_oneof![
        proptest::collection::vec(any::<u8>(), 0..20),
        proptest::sample::select(vec![0usize, 1, 2, 4, 8, 16]).prop_flat_map(|len| proptest::collection::vec(any::<u8>(), len)),
    ], descending: bool) {
        let native = Native::NAMES[which].0;
        if native == Native::Counter {
            return Ok(());
        }
        let ty = CqlType::Native(native);
        let mut runner = runner(usize::MAX);
        let order = if descending { "DESC" } else { "ASC" };
        // A duration cannot be a clustering key, because durations have no order.
        let key = if native == Native::Duration { "int".to_owned() } else { ty.to_string() };
        let output = runner.run_script(&format!(
            "CREATE KEYSPACE test WITH replication = {{'class': 'SimpleStrategy', 'replication_factor': 1}}\n\
             USE test\n\
             CREATE TABLE x (p int, c {key}, v {ty}, PRIMARY KEY (p, c)) WITH CLUSTERING ORDER BY (c {order})\n"
        ));
        prop_assert!(!output.contains("INVALID"), "{}", output);
        let value = BoundValue::Value(Bytes::from(bytes.clone()));
        let key_value = if native == Native::Duration { BoundValue::Value(Bytes::new()) } else { value.clone() };
        let values = |values: Vec<BoundValue>| StatementRequest { values: BoundValues::Positional(values), ..StatementRequest::default() };
        let insert = "INSERT INTO x (p, c, v) VALUES (1, ?, ?)";
        match runner.execute(insert, values(vec![key_value.clone(), value])) {
            Err(CqlError::Invalid(_)) => {}
            Err(other) => panic!("{other:?}"),
            Ok(_) => {
                let select = "SELECT v, c FROM x WHERE p = 1 AND c = ?";
                let answer = runner.execute(select, values(vec![key_value])).unwrap().body;
                let ResultBody::Rows(rows) = answer else { panic!() };
                prop_assert_eq!(rows.count, 1);
                let (v, rest) = rows.cells[4..].split_at(bytes.len());
                prop_assert_eq!(v, bytes.as_slice());
                if native != Native::Duration {
                    prop_assert!(compare(&ty, &rest[4..], &bytes).is_eq());
                }
            }
        }
    }
}

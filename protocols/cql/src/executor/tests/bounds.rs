//! Tests the limits for the length of keys and indexed values, and for the size of batches. The expected results were
//! observed in Cassandra 5.0.6, except for the differences that `docs/cql/compatibility.md` lists.

use api::Cluster;
use bytes::Bytes;
use runtime::{Clock, Disk, Entropy, Env};

use super::{NOW_MICROS, SETUP, runner, start_node, story::StatementRunner};
use crate::{
    cql_error::CqlError,
    errors::error_response,
    messages::{BoundValue, BoundValues, ResultBody, StatementRequest},
    wire::response::{ErrorCode, ErrorResponse},
};

const TABLES: &str = "CREATE TABLE one (a text PRIMARY KEY, v int)
CREATE TABLE two (a text, b text, c text, d text, v int, PRIMARY KEY ((a, b), c, d))
";

/// Returns a request whose bind markers get texts of the given lengths.
fn with_texts(lengths: &[usize]) -> StatementRequest {
    let text = |length: &usize| BoundValue::Value(Bytes::from(vec![b'x'; *length]));
    let values = BoundValues::Positional(lengths.iter().map(text).collect());
    StatementRequest { values, ..StatementRequest::default() }
}

/// Executes a statement whose bind markers get texts of the given lengths. Returns the number of rows, or the error
/// message.
fn execute(runner: &StatementRunner, statement: &str, lengths: &[usize]) -> Result<u32, String> {
    match runner.execute(statement, with_texts(lengths)) {
        Ok(answered) => match answered.body {
            ResultBody::Rows(rows) => Ok(rows.count),
            _ => Ok(0),
        },
        Err(CqlError::Invalid(message)) => Err(message),
        Err(other) => panic!("{statement}: {other:?}"),
    }
}

fn too_long(length: usize) -> String {
    format!("Key length of {length} is longer than maximum of 65535")
}

fn tables() -> StatementRunner {
    let mut runner = runner(usize::MAX);
    runner.run_script(SETUP);
    runner.run_script(TABLES);
    runner
}

#[test]
fn invalid_partition_keys_are_rejected_in_reads_and_writes() {
    let runner = tables();
    let of_one = [
        "INSERT INTO one (a, v) VALUES (?, 1)",
        "INSERT INTO one (a, v) VALUES (?, 1) IF NOT EXISTS",
        "UPDATE one SET v = 1 WHERE a = ?",
        "UPDATE one SET v = 1 WHERE a = ? IF v = 1",
        "UPDATE one SET v = 1 WHERE a IN (?, 'q')",
        "SELECT v FROM one WHERE a = ?",
        "SELECT v FROM one WHERE a IN (?, 'q')",
        "DELETE FROM one WHERE a IN (?, 'q')",
        "DELETE FROM one WHERE a = ? IF EXISTS",
        "DELETE FROM one WHERE a = ?",
    ];
    for statement in of_one {
        assert_eq!(execute(&runner, statement, &[65_536]), Err(too_long(65_536)), "{statement}");
        assert_eq!(execute(&runner, statement, &[0]), Err("Key may not be empty".to_owned()), "{statement}");
        assert!(execute(&runner, statement, &[65_535]).is_ok(), "{statement}");
    }
    let of_two = [
        "INSERT INTO two (a, b, c, d, v) VALUES (?, ?, 'c', 'd', 1)",
        "SELECT v FROM two WHERE a = ? AND b = ?",
        "SELECT v FROM two WHERE a IN (?) AND b IN (?)",
        "DELETE FROM two WHERE a = ? AND b = ?",
    ];
    for statement in of_two {
        assert_eq!(execute(&runner, statement, &[40_000, 40_000]), Err(too_long(80_000)), "{statement}");
        assert_eq!(execute(&runner, statement, &[65_529, 1]), Err(too_long(65_536)), "{statement}");
        assert!(execute(&runner, statement, &[65_528, 1]).is_ok(), "{statement}");
        assert!(execute(&runner, statement, &[0, 0]).is_ok(), "{statement}");
    }
    // Values that are only hashed or compared may be longer than a valid key.
    for statement in
        ["SELECT v FROM one WHERE token(a) > token(?)", "SELECT v FROM one WHERE a > ? ALLOW FILTERING"]
    {
        assert_eq!(execute(&runner, statement, &[65_536]), Ok(0), "{statement}");
    }
}

#[test]
fn too_long_clustering_keys_are_rejected_in_writes_only() {
    let mut runner = tables();
    let written = [
        "INSERT INTO two (a, b, c, d, v) VALUES ('a', 'b', ?, ?, 1)",
        "INSERT INTO two (a, b, c, d, v) VALUES ('a', 'b', ?, ?, 1) IF NOT EXISTS",
        "UPDATE two SET v = 1 WHERE a = 'a' AND b = 'b' AND c = ? AND d = ?",
        "UPDATE two SET v = 1 WHERE a = 'a' AND b = 'b' AND c = ? AND d = ? IF v = 1",
        "UPDATE two SET v = 1 WHERE a = 'a' AND b = 'b' AND c = ? AND d IN (?)",
        "DELETE v FROM two WHERE a = 'a' AND b = 'b' AND c = ? AND d = ?",
        "DELETE FROM two WHERE a = 'a' AND b = 'b' AND c = ? AND d = ?",
    ];
    for statement in written {
        for lengths in [[40_000, 40_000], [65_536, 0], [65_535, 1]] {
            let outcome = execute(&runner, statement, &lengths);
            assert_eq!(outcome, Err(too_long(lengths[0] + lengths[1])), "{statement}");
        }
        for lengths in [[65_535, 0], [65_534, 1], [0, 0]] {
            assert!(execute(&runner, statement, &lengths).is_ok(), "{statement}");
        }
    }
    // Reads with keys that are too long are accepted and find nothing.
    runner.run_script("TRUNCATE two\n");
    let asked = [
        "SELECT v FROM two WHERE a = 'a' AND b = 'b' AND c = ? AND d = ?",
        "SELECT v FROM two WHERE a = 'a' AND b = 'b' AND c = ? AND d > ?",
        "SELECT v FROM two WHERE a = 'a' AND b = 'b' AND c = ? AND d IN (?, 'z')",
        "SELECT v FROM two WHERE a = 'a' AND b = 'b' AND (c, d) > (?, ?)",
        "SELECT v FROM two WHERE a = 'a' AND b = 'b' AND (c, d) IN ((?, ?), ('a', 'b'))",
        "SELECT v FROM two WHERE c = ? AND d = ? ALLOW FILTERING",
        "DELETE FROM two WHERE a = 'a' AND b = 'b' AND c = ? AND d > ?",
    ];
    for statement in asked {
        assert_eq!(execute(&runner, statement, &[40_000, 40_000]), Ok(0), "{statement}");
    }
    // A DELETE is rejected if a bound is longer than any valid key.
    let delete = "DELETE FROM two WHERE a = 'a' AND b = 'b' AND c > ?";
    assert_eq!(execute(&runner, delete, &[300_000]), Err(too_long(300_004)));
}

#[test]
fn clients_are_warned_of_large_batches() {
    let mut runner = tables();
    runner.run_script("CREATE TABLE texts (k int PRIMARY KEY, t text)\n");
    let batch = "BEGIN BATCH INSERT INTO texts (k, t) VALUES (1, ?) INSERT INTO texts (k, t) VALUES (2, ?) \
                 APPLY BATCH";
    // The batch has 140 bytes without the texts.
    let cases: [([usize; 2], &[&str]); 3] = [
        ([4_000, 980], &[]),
        (
            [4_000, 981],
            &["Batch for [test.texts] is of size 5121, exceeding specified threshold of 5120 by 1."],
        ),
        (
            [50_000, 1_061],
            &["Batch for [test.texts] is of size 51201, exceeding specified threshold of 51200 by 1. \
               Cassandra would refuse it (see batch_size_fail_threshold)."],
        ),
    ];
    for (lengths, warnings) in cases {
        assert_eq!(runner.execute(batch, with_texts(&lengths)).unwrap().warnings, warnings);
    }
}

/// Tests keys of the maximum length. Some keys consist of zero bytes, which need the most space because they are
/// escaped.
#[test]
fn the_longest_keys_are_written_and_read() {
    with_both_stores(longest_keys);
}

/// Runs a test with the model of the store, and with a real node.
fn with_both_stores(test: fn(StatementRunner)) {
    test(runner(usize::MAX));
    let clock = Clock::simulated(NOW_MICROS);
    let env = Env { clock: clock.clone(), entropy: Entropy::seeded(7), disk: Disk::in_memory() };
    let node = start_node(&env, node::Settings::default());
    test(StatementRunner::new(node.store().clone(), clock));
    node.stop().unwrap();
}

fn longest_keys(mut runner: StatementRunner) {
    runner.run_script(SETUP);
    runner.run_script(TABLES);
    for byte in [0, b'x', 0x7f] {
        let text = |len: usize| BoundValue::Value(Bytes::from(vec![byte; len]));
        let values = vec![text(65_528), text(1), text(30_000), text(35_535)];
        let request = |values| StatementRequest {
            values: BoundValues::Positional(values),
            ..StatementRequest::default()
        };
        let insert = "INSERT INTO two (a, b, c, d, v) VALUES (?, ?, ?, ?, 7)";
        runner.execute(insert, request(values.clone())).unwrap();
        let select = "SELECT v FROM two WHERE a = ? AND b = ? AND c = ? AND d = ?";
        let ResultBody::Rows(rows) = runner.execute(select, request(values)).unwrap().body else { panic!() };
        assert_eq!(rows.count, 1);
    }
    let delete = "DELETE FROM two WHERE a = ? AND b = ? AND c = ? AND d >= ?";
    let text = |len: usize| BoundValue::Value(Bytes::from(vec![0; len]));
    let values = BoundValues::Positional(vec![text(65_528), text(1), text(30_000), text(35_535)]);
    runner.execute(delete, StatementRequest { values, ..StatementRequest::default() }).unwrap();
    let ResultBody::Rows(rows) =
        runner.execute("SELECT v FROM two", StatementRequest::default()).unwrap().body
    else {
        panic!()
    };
    assert_eq!(rows.count, 2);
}

#[test]
fn values_that_are_too_long_for_an_index_are_rejected() {
    with_both_stores(|mut runner| {
        runner.run_script(SETUP);
        runner.run_script("CREATE INDEX i ON t (w)\n");
        let statements = [
            "INSERT INTO t (k, c, w) VALUES (1, 1, ?)",
            "BEGIN BATCH INSERT INTO t (k, c) VALUES (3, 1) UPDATE t SET w = ? WHERE k = 1 AND c = 1 \
             APPLY BATCH",
            "UPDATE t SET w = ? WHERE k = 1 AND c = 1 IF v = 1",
        ];
        for statement in statements {
            let error = runner.execute(statement, with_texts(&[65_535])).unwrap_err();
            let ErrorResponse { message, error_code } = error_response(error, &Cluster::default());
            let expected = "Cannot index value of size 65535 for index i on test.t(w) \
                            (maximum allowed size=65535)";
            assert_eq!((&*message, error_code), (expected, ErrorCode::Invalid), "{statement}");
        }
        assert_eq!(execute(&runner, "SELECT w FROM t", &[]), Ok(3), "nothing was written");
        for statement in statements {
            assert!(execute(&runner, statement, &[65_534]).is_ok(), "{statement}");
        }
    });
}

/// Tests the limit for combinations of key values. The number of combinations is the product of the lengths of all IN
/// lists.
#[test]
fn the_number_and_size_of_in_combinations_is_limited() {
    let runner = tables();
    let is_rejected = |statement: &str, lengths: &[usize]| {
        execute(&runner, statement, lengths).unwrap_err().contains("IN restrictions produce more than")
    };
    let markers = |count: usize| vec!["?"; count].join(", ");
    let many = markers(300);
    let statement = format!("SELECT v FROM two WHERE a IN ({many}) AND b IN ({many})");
    assert!(is_rejected(&statement, &[1; 600]));
    let some = markers(60);
    for statement in [
        format!("SELECT v FROM two WHERE a IN ({some}) AND b IN ({some})"),
        format!("UPDATE two SET v = 1 WHERE a = 'a' AND b = 'b' AND c IN ({some}) AND d IN ({some})"),
    ] {
        assert!(is_rejected(&statement, &[30_000; 120]));
        assert!(execute(&runner, &statement, &[3; 120]).is_ok());
    }
}

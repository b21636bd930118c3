//! Tests the CQL parser.
//!
//! `statements.txt` contains one statement on each line. `golden.txt` contains the expected result for each statement:
//! the syntax tree, printed as CQL, or the error. To update `golden.txt`, run the tests with `GOLDEN=write`, and review
//! the changes.
#![allow(clippy::unwrap_used, clippy::disallowed_methods, reason = "the test can rewrite golden.txt")]

use proptest::prelude::*;

use super::{IndexTarget, IndexedColumn, parse, parse_index_target, parse_type};
use crate::cql_error::CqlError;

/// Statements to parse, one on each line.
const STATEMENTS: &str = include_str!("statements.txt");

fn parse_result(statement: &str) -> String {
    match parse(statement) {
        Ok(parsed) => format!("  {} [{} markers]", parsed.statement, parsed.marker_count),
        Err(CqlError::Syntax(message)) => format!("  SYNTAX {message}"),
        Err(error) => format!("  INVALID {error}"),
    }
}

#[test]
fn parse_results_match_the_golden_file() {
    let mut golden = String::new();
    for line in STATEMENTS.lines().filter(|line| !line.is_empty()) {
        let statement = line.replace("\\n", "\n");
        golden.push_str(&format!("{line}\n{}\n", parse_result(&statement)));
    }
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/src/syntax/golden.txt");
    runtime::testing::check_golden(path, &golden);
}

#[test]
fn a_printed_statement_parses_to_the_same_tree() {
    for line in STATEMENTS.lines() {
        if let Ok(parsed) = parse(&line.replace("\\n", "\n")) {
            let printed = parsed.statement.to_string();
            assert_eq!(parse(&printed), Ok(parsed), "{printed}");
        }
    }
}

#[test]
fn a_printed_index_target_is_parsed_again() {
    use IndexTarget::{Entries, Full, Keys, Value, Values};
    for column in ["a", "A b", "keys", "full", "values(a)", "\"", "1"] {
        for target in [Value, Keys, Values, Entries, Full] {
            let indexed = IndexedColumn { target, column: column.to_owned() };
            assert_eq!(parse_index_target(&indexed.to_string()), Ok(indexed));
        }
    }
}

#[test]
fn debug_output_contains_no_passwords() {
    let parsed = parse("CREATE ROLE r WITH PASSWORD = 'secret'").unwrap();
    assert!(!format!("{parsed:?}").contains("secret"));
}

#[test]
#[ignore = "cargo xtask test --more"]
fn nesting_and_length_are_bounded() {
    let deep =
        |levels: usize| format!("INSERT INTO t (a) VALUES ({}1{})", "[".repeat(levels), "]".repeat(levels));
    assert!(parse(&deep(60)).is_ok());
    assert!(
        matches!(parse(&deep(100)), Err(CqlError::Syntax(message)) if message.contains("nested more than 64"))
    );
    // Without the limit for nesting, these statements would overflow the stack.
    for open in ["[", "(", "{", "f(", "(int)"] {
        assert!(parse(&format!("SELECT * FROM t WHERE a = {}", open.repeat(100_000))).is_err());
    }
    for open in ["f(", "(", "- ", "cast("] {
        assert!(parse(&format!("SELECT {}", open.repeat(100_000))).is_err());
    }
    let sum = |operators: usize| format!("SELECT a{} FROM t", " + a".repeat(operators));
    assert!(parse(&sum(32)).is_ok());
    assert!(parse(&sum(100_000)).is_err());
    for part in [".b", "[1]", "[1..]"] {
        assert!(parse(&format!("SELECT a{} FROM t", part.repeat(60))).is_ok());
        assert!(parse(&format!("SELECT a{} FROM t", part.repeat(100_000))).is_err());
    }
    assert!(parse(&format!("SELECT * FROM t WHERE {}", "(".repeat(100_000))).is_err());
    assert!(parse_type(&"list<".repeat(100_000)).is_err());
    let long = format!("SELECT * FROM t WHERE a = '{}'", "x".repeat(4 << 20));
    assert!(matches!(parse(&long), Err(CqlError::Invalid(_))));
}

/// Generates random sequences of CQL keywords, symbols and values. They test the parser better than arbitrary text,
/// which is usually rejected at its first token.
fn random_words() -> impl Strategy<Value = String> {
    let words = [
        "SELECT",
        "INSERT",
        "UPDATE",
        "DELETE",
        "CREATE",
        "ALTER",
        "DROP",
        "DESCRIBE",
        "BEGIN",
        "APPLY",
        "BATCH",
        "TYPE",
        "TABLE",
        "INDEX",
        "ON",
        "KEYSPACE",
        "INTO",
        "FROM",
        "WHERE",
        "SET",
        "IF",
        "NOT",
        "EXISTS",
        "VALUES",
        "USING",
        "TTL",
        "TIMESTAMP",
        "AND",
        "IN",
        "PRIMARY",
        "KEY",
        "ADD",
        "RENAME",
        "TO",
        "WITH",
        "ORDER",
        "BY",
        "LIMIT",
        "PER",
        "PARTITION",
        "GROUP",
        "CAST",
        "AS",
        "token",
        "count",
        "a",
        "b",
        "\"C\"",
        "'s'",
        "1",
        "-",
        "2.5",
        "0xff",
        "1h",
        "?",
        ":x",
        "(",
        ")",
        "[",
        "]",
        "{",
        "}",
        ",",
        ";",
        ".",
        "..",
        "=",
        "<",
        ">=",
        "!=",
        "+",
        "*",
        "/",
        "int",
        "list",
        "null",
        "GRANT",
        "ROLE",
        "ALL",
        "PASSWORD",
        "OF",
    ];
    proptest::collection::vec(proptest::sample::select(words.to_vec()), 0..30)
        .prop_map(|words| words.join(" "))
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(2000))]

    #[test]
    fn arbitrary_text_never_panics(text: String) {
        let _ = parse(&text);
        let _ = parse_type(&text);
    }

    #[test]
    fn random_words_never_panic_and_print_back(text in random_words()) {
        if let Ok(parsed) = parse(&text) {
            prop_assert_eq!(parse(&parsed.statement.to_string()), Ok(parsed));
        }
    }

    #[test]
    fn cut_and_mutated_statements_never_panic(which in 0usize..200, cut in 0usize..200, byte: u8) {
        let lines: Vec<&str> = STATEMENTS.lines().collect();
        let line = lines[which % lines.len()];
        let mut bytes = line.as_bytes().to_vec();
        if let Some(target) = bytes.get_mut(cut) {
            *target = byte;
        }
        let _ = parse(&String::from_utf8_lossy(&bytes));
        let _ = parse(&String::from_utf8_lossy(&line.as_bytes()[..cut.min(line.len())]));
    }
}

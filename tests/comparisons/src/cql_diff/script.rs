//! Reads scripts in the notation of the executor's stories, which `protocols/cql/src/executor/tests/story.rs` defines.
//!
//! Expected outcomes are ignored. The directives for the setting `cql.filtering` and for simulated time have no effect,
//! because both servers get the same statements at the same time anyway.

use std::{fs, path::Path};

use bench::BenchResult;

use super::bind_value::{self, BindValue};

/// A text file with one statement per line.
pub(super) struct Script {
    /// Name of the file, without its folder.
    pub(super) name: String,
    text: String,
    pub(super) statements: Vec<Statement>,
}

/// A statement and how to send it.
#[derive(Clone, Debug, PartialEq)]
pub(super) struct Statement {
    /// Number of its line, starting from 1.
    pub(super) line: usize,
    pub(super) text: String,
    /// Values for the bind markers. A statement with values is prepared first.
    pub(super) values: Option<Vec<BindValue>>,
    pub(super) options: RequestOptions,
}

/// Options of QUERY and EXECUTE.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RequestOptions {
    /// Code of the consistency level.
    pub(super) consistency: u16,
    pub(super) page_size: Option<i32>,
    pub(super) timestamp_micros: Option<i64>,
}

impl Default for RequestOptions {
    fn default() -> RequestOptions {
        RequestOptions { consistency: 1, page_size: None, timestamp_micros: None }
    }
}

/// Consistency levels, ordered by their codes in the protocol.
const CONSISTENCIES: [&str; 11] = [
    "any",
    "one",
    "two",
    "three",
    "quorum",
    "all",
    "local_quorum",
    "each_quorum",
    "serial",
    "local_serial",
    "local_one",
];

impl Script {
    pub(super) fn read(path: &Path) -> BenchResult<Script> {
        let text = fs::read_to_string(path).map_err(|error| format!("{}: {error}", path.display()))?;
        let statements = statements(&text).map_err(|error| format!("{}:{error}", path.display()))?;
        let name = path.file_name().unwrap_or_default().to_string_lossy().into_owned();
        Ok(Script { name, text, statements })
    }

    /// Returns the script with these outcomes instead of the expected ones. There is one outcome for each statement.
    pub(super) fn with_outcomes(&self, outcomes: &[String]) -> String {
        let mut outcomes = outcomes.iter();
        let mut text = String::new();
        for line in self.text.lines().filter(|line| !line.starts_with("  ")) {
            text.push_str(line);
            text.push('\n');
            if is_statement(line) {
                text.extend(outcomes.next().map(String::as_str));
            }
        }
        text
    }
}

fn is_statement(line: &str) -> bool {
    !line.is_empty() && !line.starts_with(['#', '@']) && !line.starts_with("  ")
}

/// Returns the statements of a script, or the number and the text of the first invalid line.
fn statements(text: &str) -> Result<Vec<Statement>, String> {
    let mut statements = Vec::new();
    let (mut options, mut values) = (RequestOptions::default(), None);
    for (line, text) in (1..).zip(text.lines()) {
        if let Some(directive) = text.strip_prefix('@') {
            apply(directive.trim(), &mut options, &mut values)
                .ok_or_else(|| format!("{line}: cannot read `{text}`"))?;
        } else if is_statement(text) {
            statements.push(Statement { line, text: text.to_owned(), values: values.take(), options });
        }
    }
    Ok(statements)
}

/// Applies a directive to the following statements. Returns `None` if the directive is invalid.
fn apply(directive: &str, options: &mut RequestOptions, values: &mut Option<Vec<BindValue>>) -> Option<()> {
    let (word, rest) = directive.split_once(' ')?;
    match word {
        "bind" => *values = Some(bind_value::parse(rest)?),
        "page" => options.page_size = Some(rest.parse().ok()?).filter(|size: &i32| *size > 0),
        "timestamp" => options.timestamp_micros = Some(rest.parse().ok()?).filter(|time: &i64| *time > 0),
        "consistency" => {
            options.consistency = CONSISTENCIES.iter().position(|name| *name == rest)? as u16;
        }
        "filtering" | "budget" | "advance" => {}
        _ => return None,
    }
    Some(())
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    const SCRIPT: &str = "# A comment.
USE test
  now in test
@ consistency quorum
@ page 2
@ bind 1
SELECT v FROM t WHERE k = ?
  v int
    7

@ page 0
@ advance 10
SELECT v FROM t
";

    #[test]
    fn directives_apply_to_the_following_statements() {
        let [first, second, third]: [Statement; 3] = statements(SCRIPT).unwrap().try_into().unwrap();
        assert_eq!((first.line, first.values, first.options), (2, None, RequestOptions::default()));
        let quorum = RequestOptions { consistency: 4, page_size: Some(2), timestamp_micros: None };
        assert_eq!(
            (second.line, second.values, second.options),
            (7, Some(vec![BindValue::Integer(1)]), quorum)
        );
        let unpaged = RequestOptions { page_size: None, ..quorum };
        assert_eq!((third.line, third.values, third.options), (13, None, unpaged));
    }

    #[test]
    fn an_invalid_directive_is_reported_with_its_line() {
        assert_eq!(statements("\n@ page two").unwrap_err(), "2: cannot read `@ page two`");
        assert!(statements("@ wait 5").is_err());
    }

    #[test]
    fn recorded_outcomes_replace_the_expected_ones() {
        let statements = statements(SCRIPT).unwrap();
        let script = Script { name: "a.txt".to_owned(), text: SCRIPT.to_owned(), statements };
        let outcomes = ["  now in test\n", "  v int\n    8\n", "  v int\n"].map(str::to_owned);
        let expected = SCRIPT.replace("    7", "    8") + "  v int\n";
        assert_eq!(script.with_outcomes(&outcomes), expected);
    }
}

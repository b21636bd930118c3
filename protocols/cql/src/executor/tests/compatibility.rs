//! Writes the first part of `docs/cql/compatibility.md`, which tells which features of CQL Holdfast supports.
//!
//! `compatibility.txt` lists the features with statements that use them. The test executes these statements. If
//! Holdfast answers that something is not supported yet, it is missing. The environment variable `GOLDEN=write` makes
//! the test write the page instead of comparing it.

use std::fs::read_to_string;

use super::{runner, story::StatementRunner};
use crate::{messages::StatementRequest, types::Native};

const FEATURES: &str = include_str!("compatibility.txt");

const BEGINNING: &str = "# CQL compatibility

This page compares Holdfast with the CQL of Apache Cassandra 5.0. A test generates its first part: it executes statements for
each feature and notes what Holdfast rejects as not supported yet (`GOLDEN=write cargo test -p cql compatibility`).
The second part describes the [protocol](#protocol), [logins](#logins-and-permissions), the
[known differences](#differences-from-cassandra), [system tables](#system-tables) and [limits](#memory-and-limits).
";

/// Test suites of clients that `cargo xtask suite` runs, with the prefixes of their lists in
/// `tests/integration/python`.
const SUITES: [(&str, &str); 3] = [
    ("cqlengine, the object mapper of the Python driver", "cqlengine"),
    ("Python driver", "python_driver"),
    ("`cqlsh`", "cqlsh"),
];

fn page(root: &str) -> String {
    let (setup, features) = FEATURES.split_once("\n## ").unwrap();
    let mut runner = runner(usize::MAX);
    runner.run_script(setup);
    let mut page = BEGINNING.to_owned();
    for section in features.split("\n## ") {
        let mut features = section.split("\n# ");
        let title = features.next().unwrap();
        page.push_str(&format!("\n## {title}\n\n| feature | state | remarks |\n|---|---|---|\n"));
        if title == "Data types" {
            let names = Native::NAMES.map(|(_, name)| format!("`{name}`"));
            page.push_str(&format!("| {} | supported |  |\n", names.join(", ")));
        }
        features.for_each(|feature| page.push_str(&row(feature, &runner)));
    }
    page.push_str(
        "\n## Test suites of clients\n\n`cargo xtask suite` runs them. The lists contain the tests that do not pass, \
         and the reasons.\n\n| suite | passed | not passed |\n|---|---|---|\n",
    );
    for (suite, prefix) in SUITES {
        let list = format!("tests/integration/python/suites/not_passing/{prefix}.tsv");
        let tests = read_to_string(format!("{root}/{list}")).unwrap();
        // The first line has the number of tests that pass.
        let passed = tests.split('\t').nth(1).unwrap();
        if passed == "0" {
            page.push_str(&format!("| {suite} | not recorded yet |  |\n"));
            continue;
        }
        let others = tests.lines().count() - 1;
        page.push_str(&format!("| {suite} | {passed} | [{others}](../../{list}) |\n"));
    }
    page
}

/// Executes the statements of a feature. Returns the feature's row in the page.
fn row(feature: &str, runner: &StatementRunner) -> String {
    let mut lines = feature.lines();
    let heading = lines.next().unwrap();
    let (name, remark) = heading.split_once(": ").unwrap_or((heading, ""));
    let (mut works, mut missing) = (false, Vec::new());
    for statement in lines.filter(|line| !line.is_empty()) {
        match runner.execute(statement, StatementRequest::default()) {
            Ok(_) => works = true,
            Err(error) => match error.to_string().strip_suffix(" is not supported yet") {
                Some(part) => missing.push(part.to_owned()),
                None => panic!("{statement}: {error}"),
            },
        }
    }
    let (state, remark) = match missing.as_slice() {
        _ if !works => ("missing", remark.to_owned()),
        [] if remark.is_empty() => ("supported", String::new()),
        [] => ("partly", remark.to_owned()),
        missing => ("partly", format!("missing: {}", missing.join(", "))),
    };
    format!("| {name} | {state} | {remark} |\n")
}

#[test]
fn the_page_about_compatibility_is_up_to_date() {
    let root = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");
    let path = format!("{root}/docs/cql/compatibility.md");
    runtime::testing::check_generated_page(path, &page(root));
}

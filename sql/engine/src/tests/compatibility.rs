//! Writes `docs/postgresql/features.md`, which tells what Holdfast supports of PostgreSQL.
//!
//! `features_page.txt` has the prose of this page, with names in braces where this test inserts tables and lists.
//! `compatibility.txt` has a sample of each feature, which the test runs. The environment variable `GOLDEN=write`
//! makes the test write the page instead of comparing it.

use std::{
    collections::{BTreeMap, BTreeSet},
    fmt::Write,
    fs::read_to_string,
};

use sql_functions::{function_names, is_aggregate, is_set_returning, operator_symbols};
use sql_types::{SqlState, SqlType};

use super::{TestEngine, ask, execute, run};
use crate::{
    Settings,
    schema::{INFORMATION_SCHEMA, PG_CATALOG},
    system::{FUNCTIONS, relation_names},
};

const ROOT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../..");

/// Types of PostgreSQL that applications often use. The page lists those that are refused.
const COMMON_TYPES: [&str; 8] =
    ["int4multirange", "jsonpath", "macaddr8", "money", "pg_lsn", "point", "regrole", "xml"];

/// Runs a sample after the statements in `setup`, on an empty store. Returns whether it is refused with 0A000.
async fn is_refused(setup: &str, sample: &str) -> bool {
    let engine = TestEngine::new(Settings::default());
    let mut session = engine.session().await;
    run(&mut session, setup).await;
    match execute(&mut session, sample).await {
        Ok(_) => false,
        Err(error) if error.code == SqlState::FEATURE_NOT_SUPPORTED => true,
        Err(error) => panic!("{sample}: {error}"),
    }
}

async fn statements() -> String {
    let (setup, sections) = include_str!("compatibility.txt").split_once("\n## ").unwrap();
    let mut text = String::new();
    for section in sections.split("\n## ") {
        let (title, areas) = section.split_once("\n\n# ").unwrap();
        writeln!(text, "\n### {title}\n\n| | works | refused with 0A000 |\n|---|---|---|").unwrap();
        for area in areas.split("\n# ") {
            let (name, features) = area.split_once('\n').unwrap();
            let (mut working, mut refused) = (Vec::new(), Vec::new());
            for (feature, sample) in features.lines().map(|line| line.split_once(" => ").unwrap()) {
                if is_refused(setup, sample).await { refused.push(feature) } else { working.push(feature) }
            }
            writeln!(text, "| {name} | {} | {} |", working.join("; "), refused.join("; ")).unwrap();
        }
    }
    text.trim().to_owned()
}

/// Returns sorted names as code, in lines of a readable length.
fn list(names: impl IntoIterator<Item = impl ToString>) -> String {
    let names: BTreeSet<String> = names.into_iter().map(|name| name.to_string()).collect();
    let mut lines = vec![String::new()];
    for name in names {
        if lines.last().unwrap().len() + name.len() > 110 {
            lines.push(String::new());
        }
        write!(lines.last_mut().unwrap(), " `{name}`,").unwrap();
    }
    lines.iter().map(|line| line.trim()).collect::<Vec<_>>().join("\n").trim_end_matches(',').to_owned()
}

/// Returns the counts of a suite of `cargo xtask suite`, and a table with the reasons in its list.
fn suite(prefix: &str) -> String {
    let path = format!("tests/integration/python/suites/not_passing/{prefix}.tsv");
    let tests = read_to_string(format!("{ROOT}/{path}")).unwrap();
    let lines: Vec<Vec<&str>> = tests.lines().map(|line| line.split('\t').collect()).collect();
    // The first line has the number of tests that pass.
    let (passed, others) = lines.split_first().unwrap();
    let mut counts = BTreeMap::<_, usize>::new();
    others.iter().for_each(|line| *counts.entry((line[0], line[2])).or_default() += 1);
    let mut counts = Vec::from_iter(counts);
    counts.sort_by_key(|((outcome, _), count)| (*outcome, std::cmp::Reverse(*count)));
    let mut text = format!("| tests | outcome | reason ([each test](../../{path})) |\n|--:|---|---|\n");
    write!(text, "| {} | passed | |", passed[1]).unwrap();
    for ((outcome, reason), count) in counts {
        write!(text, "\n| {count} | {outcome} | {reason} |").unwrap();
    }
    text
}

async fn page() -> String {
    let engine = TestEngine::new(Settings::default());
    let mut session = engine.session().await;
    let refusal = SqlState::FEATURE_NOT_SUPPORTED.to_string();
    let mut refused_types = Vec::new();
    for name in COMMON_TYPES {
        if is_refused("", &format!("CREATE TABLE t (c {name})")).await {
            refused_types.push(name);
        }
    }
    for function in FUNCTIONS {
        let arguments: Vec<_> = function.arguments.iter().map(|to| format!("'0'::{to}")).collect();
        let answer = ask(&mut session, &format!("SELECT {}({})", function.name, arguments.join(", "))).await;
        assert_ne!(answer, refusal, "the page says that {} works", function.name);
    }
    assert_eq!(relation_names(INFORMATION_SCHEMA, false).count(), 0, "the page names no such empty relation");
    let mut variables = async |condition: &str| {
        list(ask(&mut session, &format!("SELECT name FROM pg_settings WHERE {condition}")).await.split(','))
    };
    let is_scalar = |name: &&str| !is_aggregate(name) && !is_set_returning(name);
    let types = SqlType::all().filter(|found| !found.is_array && *found != SqlType::UNKNOWN);
    let parts = [
        ("statements", statements().await),
        ("types", list(types)),
        ("refused types", list(refused_types)),
        ("operators", list(operator_symbols())),
        ("scalar functions", list(function_names().filter(is_scalar))),
        ("aggregates", list(function_names().filter(|name| is_aggregate(name)))),
        ("set-returning functions", list(function_names().filter(|name| is_set_returning(name)))),
        ("system functions", list(FUNCTIONS.iter().map(|function| function.name))),
        ("pg_catalog", list(relation_names(PG_CATALOG, true))),
        ("empty pg_catalog", list(relation_names(PG_CATALOG, false))),
        ("information_schema", list(relation_names(INFORMATION_SCHEMA, true))),
        ("variables", variables("context <> 'internal' AND short_desc NOT LIKE 'Has no effect%'").await),
        ("variables without effect", variables("short_desc LIKE 'Has no effect%'").await),
        ("constant variables", variables("context = 'internal'").await),
        ("sqlalchemy", suite("sqlalchemy")),
        ("django", suite("django")),
        ("tokio-postgres", suite("tokio_postgres")),
    ];
    let prose = include_str!("features_page.txt").to_owned();
    parts.iter().fold(prose, |page, (name, text)| page.replace(&format!("{{{name}}}"), text))
}

#[tokio::test]
async fn the_page_about_compatibility_is_up_to_date() {
    let path = format!("{ROOT}/docs/postgresql/features.md");
    runtime::testing::check_golden(path, &page().await);
}

//! Runs the scripts in `tests/golden`, and compares each answer with the one that PostgreSQL has given.
//!
//! A statement ends with a line that ends with `;`. The lines after it that begin with `>` are PostgreSQL's answer,
//! which `cargo xtask diff postgresql --record` writes. Lines that begin with `~` replace that answer where Holdfast
//! differs on purpose; a comment must give the reason. Rows are sorted unless the statement contains `ORDER BY`.

use std::fmt::Write;

use super::{TestEngine, execute, row_texts};
use crate::{Settings, SqlSession, StatementOutcome, TransactionStatus};

#[derive(Default)]
struct Case {
    line: usize,
    statement: String,
    recorded: Vec<String>,
    replaced: Vec<String>,
}

fn cases(script: &str) -> Vec<Case> {
    let mut cases: Vec<Case> = Vec::new();
    let mut is_complete = true;
    for (number, line) in script.lines().enumerate() {
        let answer = || line.get(2..).unwrap_or_default().to_owned();
        match cases.last_mut() {
            Some(case) if !is_complete => write!(case.statement, "\n{line}").unwrap(),
            Some(case) if line.starts_with('>') => case.recorded.push(answer()),
            Some(case) if line.starts_with('~') => case.replaced.push(answer()),
            _ if line.is_empty() || line.starts_with("--") => {}
            _ => cases.push(Case { line: number + 1, statement: line.to_owned(), ..Case::default() }),
        }
        is_complete = cases.last().is_none_or(|case| case.statement.ends_with(';'));
    }
    cases
}

/// Returns the answer as a script has it, and the message if it is an error.
async fn answer(session: &mut SqlSession, statement: &str) -> (Vec<String>, String) {
    let lines = match execute(session, statement).await {
        Err(error) => return (vec![format!("ERROR {}", error.code)], error.message.clone()),
        Ok(StatementOutcome::Done { tag }) => vec![tag],
        Ok(StatementOutcome::Rows(rows)) => {
            let columns = rows.columns().iter().map(|column| {
                // The recorded answers have this name for every type of a user.
                let name =
                    if column.sql_type.base.is_user_defined() { "enum" } else { column.sql_type.name() };
                format!("{} {name}", column.name)
            });
            let header = format!("[{}]", columns.collect::<Vec<_>>().join(", "));
            let mut texts = row_texts(session, rows);
            if !statement.to_uppercase().contains("ORDER BY") {
                texts.sort();
            }
            [header].into_iter().chain(texts).collect()
        }
        Ok(other) => vec![format!("{other:?}")],
    };
    (lines.iter().map(|line| line.trim_end().to_owned()).collect(), String::new())
}

#[tokio::test]
async fn scripts_get_the_answers_of_postgresql() {
    run_scripts(&std::env::var("HOLDFAST_SCRIPT").unwrap_or_default(), "SELECT", |_| {}, answer).await;
}

#[tokio::test]
#[ignore = "cargo xtask test --long models"]
async fn answers_do_not_depend_on_the_memory() {
    run_scripts("", "SELECT", |test| test.engine.step_bytes = 300, answer).await;
}

#[tokio::test]
#[ignore = "cargo xtask test --long models"]
async fn answers_do_not_depend_on_interrupted_and_repeated_runs() {
    run_scripts("", "SELECT", |test| test.stored.set_cold(100), answer).await;
    run_scripts("", "SELECT", |test| test.engine.discards_first_runs = true, answer).await;
}

#[tokio::test]
#[ignore = "cargo xtask test --more"]
async fn answers_do_not_depend_on_rules_and_methods() {
    for settings in [
        "SET holdfast.disabled_rules = 'inline_common_tables,merge_subqueries,subqueries_to_joins,factor_or,\
         simplify_outer_joins,push_filters,min_max,evaluate_once'",
        "SET enable_seqscan = off; SET enable_sort = off; SET enable_hashjoin = off",
        "SET enable_indexscan = off; SET enable_nestloop = off",
    ] {
        run_scripts("optimizer", settings, |_| {}, answer).await;
        run_scripts("random", settings, |_| {}, answer).await;
        run_scripts("rows", settings, |_| {}, answer).await;
    }
}

#[tokio::test]
#[ignore = "cargo xtask test --long models"]
async fn queries_give_the_same_rows_as_views() {
    for name in [
        "arrays",
        "collations",
        "enums",
        "expressions",
        "optimizer",
        "queries",
        "random",
        "rows",
        "values",
        "windows",
    ] {
        run_scripts(name, "SELECT", |_| {}, answer_through_view).await;
    }
}

/// Works like [`answer`], but takes the rows of a query from a view, which is made from the shown text of another view.
async fn answer_through_view(session: &mut SqlSession, statement: &str) -> (Vec<String>, String) {
    let (direct, message) = answer(session, statement).await;
    let is_query = ["SELECT", "WITH", "VALUES", "("].iter().any(|start| statement.starts_with(start));
    // These statements have an effect, or read the catalog, in which the views are.
    let is_unfit = ["nextval", "set_config", "pg_class", "pg_type ", "INSERT", "UPDATE", "DELETE"]
        .iter()
        .any(|word| statement.contains(word));
    if !is_query
        || is_unfit
        || !direct[0].starts_with('[')
        || direct[0].contains("record")
        || session.status() != TransactionStatus::Idle
    {
        return (direct, message);
    }
    let Ok(StatementOutcome::Rows(rows)) = execute(session, statement).await else { unreachable!() };
    let names: Vec<String> = (0..rows.columns().len()).map(|number| format!("c{number}")).collect();
    let names = if names.is_empty() { String::new() } else { format!("({})", names.join(", ")) };
    let created =
        format!("CREATE TEMP VIEW first_view {names} AS {statement} SELECT pg_get_viewdef('first_view')");
    let shown = match execute(session, &created).await {
        Ok(StatementOutcome::Rows(mut rows)) => rows.next_row().unwrap()[0].as_str().unwrap().to_owned(),
        Err(error) if error.message.ends_with("in a view is not supported") => return (direct, message),
        other => return (vec![format!("{:?}", other.map(drop))], String::new()),
    };
    let read = format!("CREATE TEMP VIEW second_view {names} AS {shown} SELECT * FROM second_view");
    let (mut lines, message) = answer(session, &read).await;
    super::run(session, "DISCARD TEMP").await;
    if !statement.to_uppercase().contains("ORDER BY") {
        lines[1..].sort();
    }
    if lines[0].starts_with('[') {
        lines[0].clone_from(&direct[0]);
    }
    (lines, format!("{message} {shown}"))
}

/// Runs the scripts whose names begin with `only`, each in a new database and after the statements `settings`.
/// `configure` changes each engine first.
async fn run_scripts(
    only: &str,
    settings: &str,
    configure: fn(&mut TestEngine),
    answer: impl AsyncFn(&mut SqlSession, &str) -> (Vec<String>, String),
) {
    let (mut differences, mut count) = (String::new(), 0);
    for entry in std::fs::read_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/tests/golden")).unwrap() {
        let path = entry.unwrap().path();
        let name = path.file_name().unwrap().to_string_lossy();
        if !name.ends_with(".sql") || !name.starts_with(only) {
            continue;
        }
        let mut engine = TestEngine::new(Settings::default());
        configure(&mut engine);
        let mut session = engine.session().await;
        super::run(&mut session, settings).await;
        for Case { line, statement, recorded, replaced } in cases(&std::fs::read_to_string(&path).unwrap()) {
            let expected = if replaced.is_empty() { recorded } else { replaced };
            let (lines, message) = answer(&mut session, &statement).await;
            if lines != expected {
                writeln!(
                    differences,
                    "{name}:{line}: {statement}\n  expected {expected:?}\n  got      {lines:?} {message}"
                )
                .unwrap();
            }
            count += 1;
        }
    }
    assert!(count > 0 && differences.is_empty(), "{count} statements after {settings}\n{differences}");
}

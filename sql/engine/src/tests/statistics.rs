//! Tests of the summaries of tables: when they are made, where they are kept, and how they change plans.

use std::{sync::Arc, time::Duration};

use core_types::{GroupId, ReadTier};
use sql_types::Datum;

use super::{TestEngine, ask, plans::plan_words, row_texts, run};
use crate::{
    PreparedSql, Settings, SqlSession, StatementOutcome,
    executor::CachedPlan,
    statistics::{ColumnSummary, Statistics, TableSummary},
};

/// Has one rare value of `state` among 3,000 rows.
const JOBS: &str = "
    CREATE TABLE jobs (id int PRIMARY KEY, state text, due int, note text);
    CREATE INDEX ON jobs (state);
    CREATE INDEX ON jobs (due);
    INSERT INTO jobs SELECT n, CASE WHEN n = 7 THEN 'new' ELSE 'done' END, n, 'x' FROM generate_series(1, 3000) n";

async fn words(session: &mut SqlSession, condition: &str) -> String {
    plan_words(session, &format!("SELECT * FROM jobs WHERE {condition}")).await
}

#[tokio::test]
async fn an_index_is_used_only_for_a_small_part_of_an_analyzed_table() {
    let engine = TestEngine::new(Settings::default());
    let mut session = engine.session().await;
    run(&mut session, JOBS).await;
    assert_eq!(words(&mut session, "due > 100").await, "jobs_due_idx");
    run(&mut session, "ANALYZE jobs").await;
    for (condition, expected) in [
        ("due > 100", "Seq"),
        ("due > 2950", "jobs_due_idx"),
        ("due BETWEEN 1000 AND 1010", "jobs_due_idx"),
        ("state = 'done'", "Seq"),
        ("state = 'new'", "jobs_state_idx"),
    ] {
        assert_eq!(words(&mut session, condition).await, expected, "{condition}");
    }
}

#[tokio::test]
async fn a_prepared_statement_is_planned_again_for_very_different_parameters() {
    let engine = TestEngine::new(Settings::default());
    let mut session = engine.session().await;
    run(&mut session, &format!("{JOBS}; ANALYZE")).await;
    for (condition, common, rare) in [
        ("due > $1", Datum::Int(5), Datum::Int(2990)),
        ("state = $1", "done".into(), "new".into()),
        ("state LIKE $1", "%ew".into(), "ne%".into()),
    ] {
        let parsed =
            session.parse(&format!("EXPLAIN SELECT * FROM jobs WHERE {condition}")).await.unwrap().remove(0);
        let prepared = session.prepare(parsed, &[]).await.unwrap();
        for (value, is_indexed) in [(&common, false), (&rare, true), (&common, false)] {
            let Ok(StatementOutcome::Rows(rows)) =
                session.execute(&prepared, vec![value.clone()], true).await
            else {
                panic!("{condition} has no plan");
            };
            assert_eq!(
                row_texts(&session, rows).concat().contains("Index"),
                is_indexed,
                "{condition} {value:?}"
            );
        }
    }
}

async fn prepare(session: &mut SqlSession, text: &str) -> Arc<PreparedSql> {
    let parsed = session.parse(text).await.unwrap().remove(0);
    let prepared = session.prepare(parsed, &[]).await.unwrap();
    session.sync().await.unwrap();
    prepared
}

fn cached_plan(prepared: &PreparedSql) -> Arc<CachedPlan> {
    prepared.parsed.tree.as_ref().unwrap().plan.lock().as_ref().unwrap().0.clone()
}

#[tokio::test]
async fn only_a_plan_with_an_alternative_has_assumptions() {
    let engine = TestEngine::new(Settings::default());
    let mut session = engine.session().await;
    run(&mut session, &format!("{JOBS}; ANALYZE")).await;
    for (rest, has_assumptions) in [
        ("WHERE id = $1 AND state = $2", false),
        ("WHERE id IN ($1, $2) AND due > $3", false),
        ("a, jobs b WHERE a.id = $1 AND b.id = a.due AND b.state = $2", false),
        ("WHERE id BETWEEN $1 AND $2", false),
        ("WHERE id BETWEEN $1 AND $2 ORDER BY note", false),
        ("WHERE id > $1 ORDER BY id LIMIT 1", false),
        ("WHERE note = $1", false),
        ("WHERE id = ANY ($1)", true),
        ("WHERE id > $1 AND id > $2", true),
        ("WHERE id > $1 AND due > $2", true),
        ("WHERE id > $1 ORDER BY due LIMIT 1", true),
        ("WHERE state = $1", true),
        ("a, jobs b WHERE a.id > $1 AND b.id = a.due", true),
    ] {
        let prepared = prepare(&mut session, &format!("SELECT * FROM jobs {rest}")).await;
        assert_eq!(!cached_plan(&prepared).assumptions.is_empty(), has_assumptions, "{rest}");
    }
}

#[tokio::test]
async fn a_lookup_keeps_its_plan_after_a_new_summary() {
    let engine = TestEngine::new(Settings::default());
    let mut session = engine.session().await;
    run(&mut session, JOBS).await;
    for (condition, is_kept) in [("id = $1", true), ("due = $1", false)] {
        let prepared = prepare(&mut session, &format!("SELECT * FROM jobs WHERE {condition}")).await;
        let before = cached_plan(&prepared);
        engine.engine.statistics.outdate_plans();
        session.execute(&prepared, vec![Datum::Int(7)], true).await.unwrap();
        session.sync().await.unwrap();
        assert_eq!(Arc::ptr_eq(&before, &cached_plan(&prepared)), is_kept, "{condition}");
    }
}

#[tokio::test]
async fn a_summary_is_made_after_many_changes_and_stored_for_other_nodes() {
    let test = TestEngine::new(Settings::default());
    let (engine, mut session) = (&test.engine, test.session().await);
    let client = engine.client(&test.store, GroupId(9));
    let check = async {
        run(&mut session, JOBS).await;
        let transaction = client.begin().await.unwrap();
        let database = crate::schema_store::databases(&transaction, ReadTier::Disk).unwrap().remove(0);
        let schema = crate::schema_store::load_schema(&transaction, &database, ReadTier::Disk).unwrap();
        let table = (&database, schema.tables.values().next().unwrap().storage);
        for (change, rows) in [("SELECT", 3000.0), ("DELETE FROM jobs WHERE id > 1000", 1000.0)] {
            run(&mut session, change).await;
            loop {
                let (other_node, transaction) =
                    (Statistics::new(engine.clock.clone()), client.begin().await.unwrap());
                if other_node
                    .of(&transaction, table, ReadTier::Disk)
                    .unwrap()
                    .is_some_and(|found| found.rows == rows)
                {
                    break;
                }
                runtime::time::sleep(Duration::from_millis(50)).await;
            }
        }
        assert_eq!(words(&mut session, "due > 100").await, "Seq");
        // One deletion is too few for a new summary, but a round of erasure removes its value.
        run(&mut session, "DELETE FROM jobs WHERE id = 1").await;
        engine.statistics.renew_stored(&client, &engine.threads, &engine.entropy).await.unwrap();
        let transaction = client.begin().await.unwrap();
        let stored = Statistics::new(engine.clock.clone()).of(&transaction, table, ReadTier::Disk).unwrap();
        assert_eq!(stored.unwrap().summary.unwrap().columns[0].quantiles[0], Datum::Int(2));
        assert_eq!(ask(&mut session, "DROP TABLE jobs").await, "DROP TABLE");
    };
    runtime::select! {
        done = runtime::time::timeout(Duration::from_secs(60), check) => assert!(done.is_some()),
        () = engine.statistics.run_background(&client, &engine.threads, &engine.entropy) => {}
    }
}

#[tokio::test]
async fn small_and_large_rows_count_alike_in_a_summary() {
    let test = TestEngine::new(Settings::default());
    let (engine, mut session) = (&test.engine, test.session().await);
    run(&mut session, "CREATE TABLE notes (id int PRIMARY KEY, note text, tags int[])").await;
    let note = "CASE n % 4 WHEN 1 THEN 'short' WHEN 2 THEN repeat('x', 100) WHEN 3 THEN repeat('x', 1000) || n % 8 END";
    run(
        &mut session,
        &format!("INSERT INTO notes SELECT n, {note}, ARRAY[n % 5] FROM generate_series(1, 400) n"),
    )
    .await;

    let client = engine.client(&test.store, GroupId(9));
    let transaction = client.begin().await.unwrap();
    let database = crate::schema_store::databases(&transaction, ReadTier::Disk).unwrap().remove(0);
    let schema = crate::schema_store::load_schema(&transaction, &database, ReadTier::Disk).unwrap();
    let table = schema.tables.values().next().unwrap();
    let summary = TableSummary::gather(&transaction, &schema, table, &engine.entropy, 0).unwrap();

    let numbers = |column: &ColumnSummary| (column.null_share, column.distinct, column.quantiles.len());
    assert_eq!(summary.rows, 400.0);
    assert_eq!(
        Vec::from_iter(summary.columns.iter().map(numbers)),
        [(0.0, 400.0, 100), (0.25, 4.0, 100), (0.0, 5.0, 0)]
    );
}

#[tokio::test]
async fn a_summary_of_changes_that_are_rolled_back_is_forgotten() {
    let engine = TestEngine::new(Settings::default());
    let mut session = engine.session().await;
    run(&mut session, &format!("{JOBS}; ANALYZE")).await;
    run(&mut session, "BEGIN; DELETE FROM jobs WHERE id > 10; ANALYZE").await;
    assert!(ask(&mut session, "EXPLAIN TABLE jobs").await.contains("rows=10)"));
    run(&mut session, "ROLLBACK").await;
    assert!(ask(&mut session, "EXPLAIN TABLE jobs").await.contains("rows=3000)"));
}

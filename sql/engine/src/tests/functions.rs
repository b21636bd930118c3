//! Tests functions and triggers beside other sessions, and at their limits. The golden scripts have their results.

use std::pin::pin;

use super::{
    ask,
    concurrency::{after_waiting, two_sessions},
    execute,
    locks::until_it_waits,
    run,
};

/// Returns the statement that creates a function `f` without parameters.
fn function(result: &str, body: &str) -> String {
    format!("CREATE OR REPLACE FUNCTION f() RETURNS {result} LANGUAGE plpgsql AS $$ BEGIN {body} END $$")
}

#[tokio::test]
async fn a_function_sees_what_the_last_holder_of_its_lock_has_committed() {
    for lock in [
        "PERFORM pg_advisory_xact_lock(1)",
        "PERFORM FROM t WHERE id = 1 FOR UPDATE",
        "LOCK TABLE t IN EXCLUSIVE MODE",
    ] {
        let (_engine, mut a, mut b) = two_sessions().await;
        run(&mut a, "CREATE TABLE u (n int)").await;
        run(
            &mut a,
            &function("int", &format!("{lock}; INSERT INTO u VALUES (1); RETURN (SELECT count(*) FROM u);")),
        )
        .await;
        run(&mut a, "BEGIN; SELECT f()").await;
        assert_eq!(after_waiting(&mut b, "SELECT f()", &mut a, "COMMIT").await, "2", "{lock}");
    }
}

#[tokio::test]
async fn a_repeated_statement_takes_the_effects_of_its_triggers_once() {
    let (_engine, mut a, mut b) = two_sessions().await;
    run(
        &mut a,
        &function("trigger", "INSERT INTO log (n) VALUES (NEW.n); RAISE NOTICE '%', NEW.n; RETURN NEW;"),
    )
    .await;
    run(&mut a, "CREATE TABLE log (id serial, n int); CREATE TRIGGER g AFTER UPDATE ON t FOR EACH ROW EXECUTE FUNCTION f()").await;
    let update = "UPDATE t SET n = n + 1 WHERE id = 1";
    run(&mut a, &format!("BEGIN; {update}")).await;
    assert_eq!(after_waiting(&mut b, update, &mut a, "COMMIT").await, "UPDATE 1");
    assert_eq!(Vec::from_iter(b.take_notices().iter().map(|notice| notice.error.message.clone())), ["12"]);
    assert_eq!(ask(&mut b, "SELECT * FROM log ORDER BY id").await, "1|11,2|12");
}

#[tokio::test]
async fn a_handler_catches_the_errors_that_concurrent_transactions_cause() {
    let (_engine, mut a, mut b) = two_sessions().await;
    run(
        &mut a,
        &function(
            "text",
            "INSERT INTO t VALUES (3); RETURN 'new'; EXCEPTION WHEN unique_violation THEN RETURN 'old';",
        ),
    )
    .await;
    run(&mut a, "BEGIN; SELECT f()").await;
    assert_eq!(after_waiting(&mut b, "SELECT f()", &mut a, "COMMIT").await, "old");
    for lock in ["PERFORM FROM t FOR UPDATE NOWAIT", "LOCK TABLE t NOWAIT"] {
        run(
            &mut a,
            &function(
                "text",
                &format!("{lock}; RETURN 'free'; EXCEPTION WHEN lock_not_available THEN RETURN 'busy';"),
            ),
        )
        .await;
        assert_eq!(ask(&mut b, "SELECT f()").await, "free");
        run(&mut a, "BEGIN; UPDATE t SET n = 0 WHERE id = 2").await;
        assert_eq!(ask(&mut b, "SELECT f()").await, "busy");
        assert_eq!(
            ask(&mut b, "DO $$ BEGIN SET LOCAL lock_timeout = 10; DELETE FROM t; END $$").await,
            "55P03"
        );
        run(&mut a, "ROLLBACK").await;
    }
}

#[tokio::test]
async fn a_function_that_sleeps_sees_later_commits() {
    let (_engine, mut a, mut b) = two_sessions().await;
    let mut waiter = pin!(ask(
        &mut b,
        "DO $$ BEGIN WHILE NOT EXISTS (SELECT FROM t WHERE id = 3) LOOP PERFORM pg_sleep(0.01); END LOOP; END $$"
    ));
    until_it_waits(&mut waiter).await;
    run(&mut a, "INSERT INTO t VALUES (3)").await;
    assert_eq!(waiter.await, "DO");
}

#[tokio::test]
#[ignore = "cargo xtask test --long models"]
async fn no_handler_keeps_an_endless_loop_from_ending() {
    let (_engine, mut a, _) = two_sessions().await;
    run(&mut a, "SET statement_timeout = 50").await;
    for body in [
        "NULL;",
        "BEGIN LOOP END LOOP; EXCEPTION WHEN OTHERS OR query_canceled THEN NULL; END;",
        "COMMIT;",
        "ROLLBACK;",
    ] {
        assert_eq!(
            ask(&mut a, &format!("DO $$ BEGIN LOOP {body} END LOOP; END $$")).await,
            "57014",
            "{body}"
        );
    }
}

#[tokio::test]
async fn an_error_names_its_functions_and_follows_their_notices() {
    let (_engine, mut a, _) = two_sessions().await;
    run(&mut a, &function("int", "RAISE INFO 'before';\nRAISE DEBUG 'hidden';\nRETURN 1 / 0;")).await;
    let error = execute(&mut a, "DO $$ BEGIN PERFORM f(); END $$").await.unwrap_err();
    let context =
        "PL/pgSQL function f() line 3 at RETURN\nPL/pgSQL function inline_code_block line 1 at SQL statement";
    assert_eq!(error.context.as_deref(), Some(context));
    assert_eq!(Vec::from_iter(a.take_notices().iter().map(|notice| notice.severity)), ["INFO"]);
}

#[tokio::test]
async fn a_row_is_never_read_with_the_columns_of_a_later_definition() {
    let (_engine, mut a, _) = two_sessions().await;
    run(&mut a, &function("t", "ALTER TABLE t ALTER n TYPE text; RETURN ROW(1, 'x');")).await;
    assert_eq!(ask(&mut a, "SELECT n + 1 FROM f()").await, "42804");
    assert_eq!(
        ask(&mut a, "DO $$ DECLARE r t := ROW(1, 2); BEGIN ALTER TABLE t DROP id; PERFORM r.n; END $$").await,
        "42804"
    );
}

#[tokio::test]
async fn other_languages_and_extensions_are_refused_with_their_names() {
    let mut session = super::TestEngine::new(crate::Settings::default()).session().await;
    for (start, name) in
        [("CREATE FUNCTION f() RETURNS int AS '1' LANGUAGE", "plv8"), ("CREATE EXTENSION", "postgis")]
    {
        let error = execute(&mut session, &format!("{start} {name}")).await.unwrap_err();
        assert!(error.code.to_string() == "0A000" && error.message.contains(name), "{error}");
    }
}

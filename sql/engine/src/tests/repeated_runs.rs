//! Tests that a statement which runs several times gives the answer of one that waits.

use std::pin::pin;

use super::{
    ask,
    concurrency::{after_waiting, begin, two_sessions},
    locks::until_it_waits,
    run,
};

const LEDGER: &str = "CREATE TABLE ledger (amount int); INSERT INTO ledger VALUES (100)";
const WITHDRAW: &str = "INSERT INTO ledger SELECT -80 WHERE (SELECT sum(amount) FROM ledger) >= 80";

#[tokio::test]
async fn two_withdrawals_that_lock_the_same_row_leave_no_debt() {
    let in_function = |lock| ("", format!("DO $$ BEGIN {lock}; {WITHDRAW}; END $$"));
    let (update, delete) = ("UPDATE t SET n = 0 WHERE id = 1", "DELETE FROM t WHERE id = 1");
    let upsert = "INSERT INTO t VALUES (1) ON CONFLICT (id) DO UPDATE SET n = 0";
    let merge = "MERGE INTO t USING (SELECT) s ON id = 1 WHEN MATCHED THEN DELETE";
    let explicit = ["PERFORM FROM t WHERE id = 1 FOR UPDATE", "PERFORM pg_advisory_xact_lock(1)"];
    let mut cases = Vec::from_iter([update, delete, upsert].into_iter().chain(explicit).map(in_function));
    for timing in ["BEFORE", "AFTER"] {
        cases.extend(
            [update, delete, upsert, merge, "DELETE FROM parent"].map(|text| (timing, text.to_owned())),
        );
    }
    let check = async |(timing, text): (&str, String)| {
        let (_engine, mut a, mut b) = two_sessions().await;
        run(&mut a, LEDGER).await;
        run(
            &mut a,
            "CREATE TABLE parent (id int PRIMARY KEY); INSERT INTO parent VALUES (1);
            ALTER TABLE t ADD p int REFERENCES parent ON DELETE CASCADE; UPDATE t SET p = 1 WHERE id = 1",
        )
        .await;
        if !timing.is_empty() {
            run(&mut a, &format!(
                "CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS $$ BEGIN {WITHDRAW}; RETURN OLD; END $$;
                 CREATE TRIGGER g {timing} UPDATE OR DELETE ON t FOR EACH ROW EXECUTE FUNCTION f()"
            )).await;
        }
        // The second client has the locks of the tables, so only that of the row is new.
        run(&mut b, "BEGIN; LOCK t, ledger, parent IN ROW EXCLUSIVE MODE").await;
        run(&mut a, "BEGIN; SELECT pg_advisory_xact_lock(1) FROM t WHERE id = 1 FOR UPDATE").await;
        after_waiting(&mut b, &text, &mut a, &format!("{WITHDRAW}; COMMIT")).await;
        assert_eq!(ask(&mut b, "SELECT sum(amount) FROM ledger").await, "20", "{timing} {text}");
    };
    futures_util::future::join_all(cases.into_iter().map(check)).await;
}

#[tokio::test]
async fn a_function_sees_a_holder_that_has_ended_before_the_lock_was_requested() {
    let (engine, mut a, mut b) = two_sessions().await;
    let mut blocker = engine.session().await;
    run(&mut a, LEDGER).await;
    run(&mut blocker, "BEGIN; SELECT FROM t WHERE id = 2 FOR UPDATE").await;
    let text =
        format!("DO $$ BEGIN DELETE FROM t WHERE id = 2; DELETE FROM t WHERE id = 1; {WITHDRAW}; END $$");
    let mut late = pin!(ask(&mut b, &text));
    until_it_waits(&mut late).await;
    run(&mut a, &format!("SELECT FROM t WHERE id = 1 FOR UPDATE; {WITHDRAW}")).await;
    run(&mut blocker, "ROLLBACK").await;
    assert_eq!([late.await, ask(&mut a, "SELECT sum(amount) FROM ledger").await], ["DO", "20"]);
}

#[tokio::test]
async fn an_unrelated_commit_causes_no_second_run() {
    let (_engine, mut a, mut b) = two_sessions().await;
    run(&mut a, LEDGER).await;
    run(
        &mut a,
        "CREATE FUNCTION f() RETURNS bigint LANGUAGE sql AS
        'SELECT FROM t WHERE id = 1 FOR UPDATE; SELECT sum(amount) FROM ledger'",
    )
    .await;
    run(&mut a, "BEGIN; SELECT f(); DELETE FROM t WHERE id = 2").await;
    // A second run would count only one row.
    assert_eq!(after_waiting(&mut b, "SELECT f(), count(*) FROM t", &mut a, "COMMIT").await, "100|2");
}

#[tokio::test]
async fn a_function_whose_reads_are_stale_in_every_run_fails() {
    let (engine, mut a, mut b) = two_sessions().await;
    run(&mut a, LEDGER).await;
    run(&mut a, "INSERT INTO t SELECT generate_series(100, 120)").await;
    let mut holders = Vec::new();
    for id in 100..120 {
        holders.push(engine.session().await);
        run(&mut holders[id - 100], &format!("BEGIN; SELECT FROM t WHERE id = {id} FOR UPDATE")).await;
    }
    let text = "DO $$ BEGIN PERFORM FROM t WHERE id = (TABLE ledger) FOR UPDATE; PERFORM FROM ledger; END $$";
    let mut chaser = pin!(ask(&mut b, text));
    for holder in &mut holders {
        let waits = async {
            while ask(&mut a, "SELECT count(*) FROM pg_locks WHERE NOT granted").await == "0" {
                runtime::task::yield_now().await;
            }
        };
        runtime::select! {
            answer = &mut chaser => return assert_eq!(answer, "40001"),
            () = waits => {}
        }
        run(holder, "UPDATE ledger SET amount = amount + 1; COMMIT").await;
        if let Some(answer) = runtime::time::timeout(std::time::Duration::from_millis(20), &mut chaser).await
        {
            return assert_eq!(answer, "40001");
        }
    }
    panic!("the statement is repeated without end");
}

#[tokio::test]
async fn the_arguments_of_execute_are_a_part_of_the_statement() {
    let (_engine, mut a, mut b) = two_sessions().await;
    run(
        &mut a,
        "CREATE SEQUENCE s; CREATE FUNCTION f() RETURNS bigint STABLE RETURN (SELECT count(*) FROM t);
        CREATE FUNCTION next() RETURNS bigint STABLE RETURN nextval('s')",
    )
    .await;
    for (session, id) in [(&mut a, 3), (&mut b, 4)] {
        run(session, "PREPARE p(bigint) AS SELECT $1").await;
        begin(session, "SERIALIZABLE").await;
        run(session, &format!("EXECUTE p(f()); INSERT INTO t VALUES ({id})")).await;
    }
    assert_eq!([ask(&mut a, "COMMIT").await, ask(&mut b, "COMMIT").await], ["COMMIT", "40001"]);
    for (text, expected) in
        [("EXECUTE p(next())", "1"), ("EXECUTE p(nextval('s'))", "2"), ("SELECT lastval()", "2")]
    {
        assert_eq!(ask(&mut a, text).await, expected, "{text}");
    }
}

#[tokio::test]
async fn a_function_measures_its_own_sleep() {
    let (_engine, mut a, _) = two_sessions().await;
    run(
        &mut a,
        "DO $$ DECLARE began timestamptz; BEGIN FOR i IN 1..3 LOOP
        began := clock_timestamp(); PERFORM pg_sleep(0.05); ASSERT clock_timestamp() - began >= '50 ms';
        END LOOP; END $$",
    )
    .await;
}

#[tokio::test]
async fn the_clock_of_a_function_is_not_behind_the_commit_that_it_has_waited_for() {
    let (_engine, mut a, mut b) = two_sessions().await;
    run(&mut a, "CREATE TABLE events (at timestamptz)").await;
    let text = "DO $$ BEGIN WHILE NOT EXISTS (TABLE events) LOOP PERFORM pg_sleep(0.06); END LOOP;
        ASSERT clock_timestamp() >= (TABLE events); END $$";
    assert_eq!(after_waiting(&mut b, text, &mut a, "INSERT INTO events VALUES (now())").await, "DO");
}

#[tokio::test]
async fn a_repeated_statement_locks_the_same_random_row() {
    let (_engine, mut a, mut b) = two_sessions().await;
    run(&mut a, "INSERT INTO t SELECT generate_series(3, 200)").await;
    run(&mut a, "BEGIN; UPDATE t SET n = 0").await;
    let text = "BEGIN; UPDATE t SET n = 1 WHERE id = (SELECT ceil(random() * 200))";
    assert_eq!(after_waiting(&mut b, text, &mut a, "COMMIT").await, "UPDATE 1");
    assert_eq!(ask(&mut a, "SELECT count(*) FROM (SELECT FROM t FOR UPDATE SKIP LOCKED) free").await, "199");
}

//! Tests that the numbers of a sequence are in the order of time: after a wait for a lock, and between nodes.

use super::{
    ask,
    concurrency::{after_waiting, two_sessions},
    run,
};

const EVENTS: &str = "CREATE TABLE events (id serial, at timestamptz DEFAULT clock_timestamp(), who text)";

#[tokio::test]
async fn a_statement_that_has_waited_gets_a_later_number_and_time_than_the_holder() {
    for lock in ["UPDATE t SET n = 1", "PERFORM FROM t FOR UPDATE", "PERFORM pg_advisory_xact_lock(1)"] {
        let (_engine, mut holder, mut waiter) = two_sessions().await;
        let add = |who| format!("DO $$ BEGIN {lock}; INSERT INTO events (who) VALUES ('{who}'); END $$");
        run(&mut holder, EVENTS).await;
        run(&mut holder, &format!("BEGIN; {}", add("a"))).await;
        after_waiting(&mut waiter, &add("c"), &mut holder, &format!("{}; COMMIT", add("b"))).await;
        for column in ["id", "at"] {
            let order = ask(&mut holder, &format!("SELECT who FROM events ORDER BY {column}")).await;
            assert_eq!(order, "a,b,c", "{lock}, {column}");
        }
    }
}

#[tokio::test]
async fn a_statement_that_has_waited_keeps_its_number_unless_the_sequence_was_used_or_set() {
    for (change, expected) in [
        ("SELECT", "1"),
        ("SELECT nextval('events_id_seq')", "3"),
        ("SELECT setval('events_id_seq', 1)", "2"),
    ] {
        let (_engine, mut holder, mut waiter) = two_sessions().await;
        run(&mut holder, EVENTS).await;
        run(&mut holder, "BEGIN; LOCK events; INSERT INTO events VALUES (0)").await;
        let insert = "INSERT INTO events DEFAULT VALUES RETURNING id";
        assert_eq!(
            after_waiting(&mut waiter, insert, &mut holder, &format!("{change}; COMMIT")).await,
            expected
        );
    }
}

#[tokio::test]
async fn nodes_give_their_numbers_in_order_unless_the_sequence_has_a_cache() {
    let (mut engine, first, _) = two_sessions().await;
    // Like another node, the next session has reservations of its own.
    engine.engine.sequences = Default::default();
    let mut nodes = [first, engine.session().await];
    for (options, expected) in [
        ("", "1 33 65 67 69 70 71 75"),
        ("INCREMENT -1", "-1 -33 -65 -67 -69 -70 -71 -75"),
        ("CACHE 32", "1 33 2 34 3 4 5 35"),
    ] {
        run(&mut nodes[0], &format!("DROP SEQUENCE IF EXISTS s; CREATE SEQUENCE s {options}")).await;
        let mut numbers = Vec::new();
        for node in [0, 1, 0, 1, 0, 0, 0, 1] {
            numbers.push(ask(&mut nodes[node], "SELECT nextval('s')").await);
        }
        assert_eq!(numbers.join(" "), expected);
    }
}

#[tokio::test]
async fn an_old_snapshot_gets_no_number_below_one_that_another_node_has_given_or_set() {
    for (other, least) in [("SELECT nextval('s')", 34), ("SELECT setval('s', 1000)", 1001)] {
        let (mut engine, mut first, _) = two_sessions().await;
        engine.engine.sequences = Default::default();
        let mut second = engine.session().await;
        run(&mut first, "CREATE SEQUENCE s").await;
        run(&mut first, "SELECT nextval('s')").await;
        run(&mut first, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT FROM t").await;
        run(&mut second, other).await;
        let number: i64 = ask(&mut first, "SELECT nextval('s')").await.parse().unwrap();
        assert!(number >= least, "{number} after {other}");
    }
}

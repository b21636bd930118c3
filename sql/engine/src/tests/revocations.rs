//! Tests that the current grants and policies also apply to old snapshots and to the records of change streams.

use api::Permission;

use super::{
    ask,
    privileges::{DENIED, Setup},
    run,
};

#[tokio::test]
async fn an_old_snapshot_has_the_current_privileges() {
    let schema = "GRANT SELECT ON t TO ann, bob; GRANT USAGE ON s TO ann;
        CREATE VIEW v AS TABLE t; ALTER VIEW v OWNER TO bob; GRANT SELECT ON v TO ann;
        CREATE FUNCTION f() RETURNS int SECURITY DEFINER RETURN 1;
        CREATE TABLE own (a int); ALTER TABLE own OWNER TO ann";
    for (change, query, expected) in [
        ("ALTER TABLE t RENAME TO u", "TABLE t", ""),
        ("REVOKE SELECT ON t FROM ann", "TABLE t", DENIED),
        ("REVOKE SELECT ON t FROM ann; DROP TABLE t CASCADE", "TABLE t", DENIED),
        ("REVOKE USAGE ON SCHEMA public FROM PUBLIC", "TABLE t", DENIED),
        ("REVOKE SELECT ON t FROM bob", "TABLE v", DENIED),
        ("REVOKE EXECUTE ON FUNCTION f FROM PUBLIC", "SELECT f()", DENIED),
        ("ALTER FUNCTION f SECURITY INVOKER", "SELECT f()", DENIED),
        ("REVOKE USAGE ON s FROM ann", "SELECT nextval('s')", DENIED),
        ("ALTER TABLE own OWNER TO bob", "TABLE own", DENIED),
        ("ALTER TABLE t ENABLE ROW LEVEL SECURITY", "TABLE t", DENIED),
        ("ALTER TABLE t ENABLE ROW LEVEL SECURITY", "EXECUTE planned", DENIED),
        ("ALTER TABLE t ENABLE ROW LEVEL SECURITY", "TABLE v", DENIED),
        ("ALTER TABLE own ENABLE ROW LEVEL SECURITY", "TABLE own", ""),
    ] {
        let (setup, mut admin, mut ann) = Setup::new().await;
        run(&mut admin, schema).await;
        let mut in_spanner = setup.log_in_to_spanner("ann").await;
        run(&mut in_spanner, "PREPARE planned AS TABLE t").await;
        let before = in_spanner.begin_read_only(None).await.unwrap();
        in_spanner.reset().await;
        run(&mut ann, "BEGIN ISOLATION LEVEL REPEATABLE READ; PREPARE planned AS TABLE t; SELECT 1").await;
        run(&mut admin, change).await;
        in_spanner.begin_read_only(Some(before)).await.unwrap();
        assert_eq!(
            [ask(&mut ann, query).await, ask(&mut in_spanner, query).await],
            [expected; 2],
            "{change}: {query}"
        );
    }
}

#[tokio::test]
async fn a_stale_read_misses_commits_but_no_revocation() {
    let (_setup, mut admin, mut ann) = Setup::new().await;
    run(&mut admin, "CREATE TABLE u (a int); GRANT ALL ON u, s TO ann").await;
    run(
        &mut admin,
        "CREATE FUNCTION f() RETURNS bigint LANGUAGE plpgsql AS 'BEGIN RETURN count(*) FROM u; END'",
    )
    .await;
    run(&mut ann, "SET holdfast.max_staleness = '1min'").await;
    let count = "SELECT count(*) FROM u";
    for (work, expected) in [
        (count, "1"),
        (count, "1"),
        ("SELECT f()", "3"),
        (count, "3"),
        ("SELECT count(*) FROM (SELECT FROM u FOR SHARE) z", "5"),
        ("BEGIN READ ONLY; SELECT f()", "5"),
        ("COMMIT; BEGIN; SELECT count(*) FROM u", "7"),
        ("COMMIT; INSERT INTO u VALUES (1)", "INSERT 0 1"),
        (count, "10"),
        ("SELECT setval('s', count(*)) FROM u", "11"),
        (count, "12"),
        ("BEGIN ISOLATION LEVEL SERIALIZABLE; SAVEPOINT a; SET TRANSACTION READ ONLY; SELECT f()", "13"),
        ("COMMIT; RESET ALL; SELECT count(*) FROM u", "14"),
    ] {
        run(&mut admin, "INSERT INTO u VALUES (1)").await;
        assert_eq!(ask(&mut ann, work).await, expected, "{work}");
    }
    run(&mut ann, "SET holdfast.max_staleness = '1min'").await;
    run(&mut admin, "CREATE FUNCTION g() RETURNS int RETURN 1").await;
    assert_eq!(ask(&mut ann, "SELECT g()").await, "1");
    run(&mut admin, "DROP TABLE u; CREATE TABLE u (a int); GRANT SELECT ON u TO ann").await;
    assert_eq!(ask(&mut ann, count).await, "0");
    run(&mut admin, "REVOKE SELECT ON u FROM ann").await;
    assert_eq!(ask(&mut ann, count).await, DENIED);
}

#[tokio::test]
async fn an_old_snapshot_keeps_the_privileges_on_its_own_new_objects() {
    let (_setup, mut admin, mut ann) = Setup::new().await;
    run(&mut admin, "GRANT CREATE ON SCHEMA public TO ann").await;
    run(&mut ann, "BEGIN ISOLATION LEVEL REPEATABLE READ; CREATE TABLE own (a int)").await;
    run(&mut admin, "GRANT SELECT ON t TO ann").await;
    run(
        &mut ann,
        "TABLE t; DO $$ BEGIN CREATE TEMP TABLE u AS TABLE own; DELETE FROM u; END $$; TABLE u; COMMIT",
    )
    .await;
}

#[tokio::test]
async fn each_transaction_of_spanner_needs_the_privilege_to_connect() {
    let (setup, mut admin, _) = Setup::new().await;
    let mut pooled = setup.log_in_to_spanner("ann").await;
    let before = pooled.begin_read_only(None).await.unwrap();
    run(&mut admin, "REVOKE CONNECT ON DATABASE postgres FROM PUBLIC").await;
    for timestamp in [Some(before), None] {
        pooled.reset().await;
        assert_eq!(pooled.begin_read_only(timestamp).await.unwrap_err().code.to_string(), DENIED);
    }
}

#[tokio::test]
async fn a_change_stream_needs_the_privilege_on_each_table_that_it_has_watched() {
    let (setup, mut admin, _) = Setup::new().await;
    let mut owner = setup.log_in_to_spanner("admin").await;
    run(&mut admin, "CREATE SCHEMA hr; CREATE TABLE hr.pay (id bigint PRIMARY KEY)").await;
    run(&mut owner, "CREATE CHANGE STREAM changes FOR ALL").await;
    run(&mut admin, "INSERT INTO hr.pay VALUES (1)").await;
    setup.grant("ann", Permission::Read, "postgres/public/*");
    setup.grant("bob", Permission::Read, "postgres/*");
    for change in ["SELECT 1", "ALTER CHANGE STREAM changes SET FOR t", "DROP TABLE hr.pay"] {
        run(&mut owner, change).await;
        for (name, expected) in [("ann", Err(DENIED.to_owned())), ("bob", Ok(1))] {
            let mut reader = setup.log_in_to_spanner(name).await;
            reader.begin_read_only(None).await.unwrap();
            let read = reader.read_changes("changes", [0, 1 << 60]).await;
            let count = read.map(|mut rows| std::iter::from_fn(|| rows.next_row()).count());
            assert_eq!(count.map_err(|error| error.code.to_string()), expected, "{change}: {name}");
        }
    }
}

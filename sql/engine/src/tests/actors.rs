//! Tests whose privileges the code of a user gets, on each way that leads to such code (ADR 70).

use api::Principal;
use sql_syntax::Dialect;

use super::{
    ask, execute,
    privileges::{DENIED, Setup},
    run,
};
use crate::SqlSession;

/// The functions run the statement in the variable `test.attempt`. Everyone may use the tables, except `t`.
const SCHEMA: &str = "
    CREATE FUNCTION act() RETURNS int LANGUAGE plpgsql AS
        $$ BEGIN EXECUTE coalesce(nullif(current_setting('test.attempt', true), ''), 'SELECT'); RETURN NULL; END $$;
    CREATE FUNCTION fixed(int) RETURNS int IMMUTABLE LANGUAGE sql AS 'SELECT act()';
    CREATE FUNCTION fire() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM act(); RETURN coalesce(NEW, OLD); END';
    CREATE TABLE parent (id int PRIMARY KEY);
    CREATE TABLE child (id int PRIMARY KEY, p int REFERENCES parent ON DELETE SET DEFAULT);
    CREATE MATERIALIZED VIEW m AS SELECT act();
    INSERT INTO parent VALUES (1); INSERT INTO child VALUES (1, 1); GRANT ALL ON parent, child TO PUBLIC";

const TRIGGERS: [&str; 4] = [
    "CREATE TRIGGER g BEFORE UPDATE OR DELETE ON child FOR EACH ROW EXECUTE FUNCTION fire()",
    "CREATE TRIGGER g AFTER UPDATE OR DELETE ON child FOR EACH ROW EXECUTE FUNCTION fire()",
    "CREATE TRIGGER g AFTER UPDATE OR DELETE ON child EXECUTE FUNCTION fire()",
    "CREATE CONSTRAINT TRIGGER g AFTER UPDATE OR DELETE ON child INITIALLY DEFERRED FOR EACH ROW EXECUTE FUNCTION fire()",
];
const EXPRESSIONS: [&str; 2] =
    ["ALTER TABLE child ALTER p SET DEFAULT act()", "ALTER TABLE child ADD CHECK (act() IS NULL)"];

/// Statements that need a privilege which only `admin` has. The first two write no rows.
const PRIVILEGED: [&str; 4] =
    ["TABLE t", "SELECT setval('s', 5)", "DELETE FROM t", "INSERT INTO kafka.missing (value) VALUES ('')"];
/// Statements that only `admin` may run, and that restricted work must not run.
const ADMINISTRATIVE: [&str; 3] =
    ["ALTER ROLE bob SUPERUSER", "ALTER DATABASE postgres OWNER TO bob", "GRANT ALL ON t TO bob"];

/// The owners of the table and of the functions.
const OWNERS: [[&str; 2]; 3] = [["admin", "admin"], ["admin", "ann"], ["ann", "admin"]];

async fn with_code(definition: &str, [of_table, of_code]: [&str; 2]) -> (Setup, SqlSession) {
    let (setup, mut admin, _) = Setup::new().await;
    run(&mut admin, &format!("{SCHEMA}; {definition}")).await;
    run(&mut admin, &format!("ALTER TABLE child OWNER TO {of_table}; ALTER TABLE m OWNER TO {of_table}"))
        .await;
    for name in ["act", "fixed", "fire"] {
        run(&mut admin, &format!("ALTER FUNCTION {name} OWNER TO {of_code}")).await;
    }
    (setup, admin)
}

/// Returns whether the code that `cause` reaches may run `attempt`, and undoes both.
async fn permits(session: &mut SqlSession, cause: &str, attempt: &str) -> bool {
    let text =
        format!("BEGIN; SET LOCAL test.attempt = $${attempt}$$; {cause}; SET CONSTRAINTS ALL IMMEDIATE");
    let outcome = execute(session, &text).await;
    run(session, "ROLLBACK").await;
    match outcome {
        Err(error) if error.code.to_string() == DENIED => false,
        Err(error) if !error.message.starts_with("topic") => panic!("{text}: {error}"),
        _ => true,
    }
}

#[tokio::test]
async fn code_gets_the_privileges_of_its_caller_and_in_a_cascade_those_that_both_owners_have() {
    for (definition, owners) in
        TRIGGERS.iter().chain(&EXPRESSIONS).flat_map(|it| OWNERS.map(|owners| (it, owners)))
    {
        let (setup, _) = with_code(definition, owners).await;
        for client in ["admin", "bob"] {
            let mut session = setup.log_in(client).await;
            for attempt in PRIVILEGED.into_iter().chain(ADMINISTRATIVE) {
                let case = format!("{definition}, owners {owners:?}, client {client}: {attempt}");
                let directly = permits(&mut session, "UPDATE child SET p = DEFAULT", attempt).await;
                assert_eq!(directly, client == "admin", "{case}");
                // As in PostgreSQL, the triggers that run after a cascade are the client's again.
                let gets_owner = PRIVILEGED.contains(&attempt) && !definition.contains("AFTER");
                let expected = owners == ["admin"; 2] && (client == "admin" || gets_owner);
                assert_eq!(permits(&mut session, "DELETE FROM parent", attempt).await, expected, "{case}");
            }
        }
    }
}

#[tokio::test]
async fn the_code_of_an_index_or_a_refresh_gets_the_privileges_that_both_owners_have() {
    for owners in OWNERS {
        let (setup, _) = with_code("CREATE INDEX ON child (fixed(id))", owners).await;
        let insert = "INSERT INTO child VALUES (2)";
        for (client, cause) in [("admin", insert), ("bob", insert), ("admin", "REFRESH MATERIALIZED VIEW m")]
        {
            for attempt in &PRIVILEGED[..2] {
                let is_permitted = permits(&mut setup.log_in(client).await, cause, attempt).await;
                assert_eq!(is_permitted, owners == ["admin"; 2], "{owners:?}, {client}: {cause}: {attempt}");
            }
        }
    }
}

#[tokio::test]
async fn the_node_gives_no_privilege_to_the_triggers_of_expired_rows() {
    for (trigger, owners) in TRIGGERS.iter().flat_map(|it| OWNERS.map(|owners| (it, owners))) {
        let (setup, _) = with_code(trigger, owners).await;
        let mut node =
            setup.test.open(Dialect::SpannerPostgresql, Principal::Node, "postgres", "postgres").await;
        for attempt in PRIVILEGED.into_iter().chain(ADMINISTRATIVE) {
            let expected = owners == ["admin"; 2] && PRIVILEGED.contains(&attempt);
            let is_permitted = permits(&mut node, "DELETE FROM child", attempt).await;
            assert_eq!(is_permitted, expected, "{trigger}, {owners:?}: {attempt}");
        }
    }
}

#[tokio::test]
async fn restricted_work_leaves_the_session_of_its_client_alone() {
    let setting = "SET test.attempt = 'SET work_mem = 100'; DELETE FROM parent";
    for (trigger, owners) in TRIGGERS.iter().flat_map(|it| OWNERS.map(|owners| (it, owners))) {
        let (_setup, mut admin) = with_code(trigger, owners).await;
        let is_own = owners == ["admin"; 2];
        for attempt in ["CREATE TEMP VIEW t AS SELECT 1", "SELECT pg_advisory_unlock_all()", "UNLISTEN *"] {
            assert_eq!(
                permits(&mut admin, "DELETE FROM parent", attempt).await,
                is_own,
                "{owners:?}: {attempt}"
            );
        }
        assert!(permits(&mut admin, "DELETE FROM parent", "SELECT pg_advisory_xact_lock(1)").await);
        let theft = "BEGIN; DECLARE c SCROLL CURSOR FOR TABLE t;
            SET test.attempt = 'DO $$ DECLARE c refcursor := ''c''; BEGIN MOVE c; END $$';
            DELETE FROM parent; SET CONSTRAINTS ALL IMMEDIATE";
        assert_eq!(ask(&mut admin, theft).await, if is_own { "SET CONSTRAINTS" } else { "34000" });
        run(&mut admin, "ROLLBACK").await;
        run(&mut admin, "PREPARE secret AS SELECT 1").await;
        let with_descriptor = "SELECT lo_open(lo_create(0), 131072); DELETE FROM parent";
        assert_eq!(permits(&mut admin, with_descriptor, "SELECT lo_lseek(0, 0, 0)").await, is_own);
        let read = "DO 'BEGIN IF NOT EXISTS (TABLE pg_prepared_statements) THEN RAISE insufficient_privilege; END IF; END'";
        assert_eq!(permits(&mut admin, "DELETE FROM parent", read).await, is_own);
        run(&mut admin, setting).await;
        assert_eq!(ask(&mut admin, "SHOW work_mem").await, if is_own { "100kB" } else { "4MB" });
    }
}

#[tokio::test]
async fn a_client_cannot_choose_the_tables_of_code_that_runs_as_an_owner() {
    for trigger in TRIGGERS {
        let (setup, mut admin) = with_code(trigger, ["admin"; 2]).await;
        let text = "CREATE TEMP TABLE t (a int); SET test.attempt = 'INSERT INTO t (a) VALUES (7)'; DELETE FROM parent";
        // A trigger that runs after the cascade is the client's own work.
        let expected = if trigger.contains("AFTER") { "DELETE 1" } else { "0A000" };
        assert_eq!(ask(&mut setup.log_in("bob").await, text).await, expected, "{trigger}");
        assert_eq!(ask(&mut admin, "SELECT count(*) FROM t").await, "0", "{trigger}");
    }
}

#[tokio::test]
async fn a_deferred_trigger_keeps_the_privileges_with_which_it_was_queued() {
    let (_setup, mut admin) = with_code(TRIGGERS[3], ["ann"; 2]).await;
    assert!(!permits(&mut admin, "SET ROLE bob; DELETE FROM child; RESET ROLE", "TABLE t").await);
}

#[tokio::test]
async fn the_trigger_of_another_user_stays_in_the_database_of_a_security_definer() {
    let definer = "CREATE PROCEDURE clear() SECURITY DEFINER LANGUAGE sql AS 'DELETE FROM child'";
    for of_code in ["admin", "ann"] {
        let (setup, _) = with_code(&format!("{}; {definer}", TRIGGERS[0]), ["ann", of_code]).await;
        let mut ann = setup.log_in("ann").await;
        assert!(permits(&mut ann, "CALL clear()", "TABLE t").await);
        for attempt in [PRIVILEGED[3], "CREATE FUNCTION own() RETURNS int SECURITY DEFINER RETURN 1"] {
            assert_eq!(permits(&mut ann, "CALL clear()", attempt).await, of_code == "admin", "{attempt}");
        }
    }
}

#[tokio::test]
async fn a_default_below_a_security_definer_reaches_no_other_database() {
    let definition = "ALTER TABLE child ALTER p SET DEFAULT act();
        CREATE FUNCTION add() RETURNS void SECURITY DEFINER LANGUAGE sql AS 'INSERT INTO child VALUES (2)'";
    let (setup, mut admin) = with_code(definition, ["ann", "admin"]).await;
    run(&mut admin, "CREATE DATABASE bank").await;
    let _other = setup.log_in_to("admin", "bank").await;
    let mut ann = setup.log_in("ann").await;
    for attempt in [
        "ALTER DATABASE bank OWNER TO ann",
        "ALTER DATABASE bank SET search_path = ann",
        "GRANT ALL ON DATABASE bank TO ann",
        "SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE datname = 'bank'",
    ] {
        assert!(!permits(&mut ann, "SELECT add()", attempt).await, "{attempt}");
        assert!(permits(&mut admin, "SELECT add()", attempt).await, "{attempt}");
    }
}

#[tokio::test]
async fn only_the_owner_of_a_table_can_put_a_call_into_the_condition_of_a_trigger() {
    let (setup, _) = with_code("", ["admin"; 2]).await;
    for (condition, expected) in
        [("act() > 0", DENIED), ("setval('s', 1) > 0", DENIED), ("abs(NEW.id) > 0", "CREATE TRIGGER")]
    {
        let text = format!(
            "CREATE TRIGGER g AFTER UPDATE ON child FOR EACH ROW WHEN ({condition}) EXECUTE FUNCTION fire()"
        );
        assert_eq!(ask(&mut setup.log_in("bob").await, &text).await, expected, "{condition}");
    }
}

#[tokio::test]
async fn no_expression_can_name_a_function_in_a_closed_schema() {
    let (_setup, mut admin, mut ann) = Setup::new().await;
    run(
        &mut admin,
        "CREATE SCHEMA closed; CREATE FUNCTION closed.f(int) RETURNS int IMMUTABLE SECURITY DEFINER RETURN 1",
    )
    .await;
    run(&mut ann, "PREPARE p(int) AS SELECT $1; CREATE TEMP TABLE own (a int)").await;
    for text in [
        "SELECT closed.f(1)",
        "EXECUTE p(closed.f(1))",
        "CREATE TEMP VIEW v AS SELECT closed.f(1)",
        "ALTER TABLE own ALTER a SET DEFAULT closed.f(1)",
        "ALTER TABLE own ALTER a TYPE bigint USING closed.f(1)",
        "CREATE INDEX ON own (closed.f(a))",
        "CREATE POLICY p ON own USING (closed.f(a) > 0)",
        "CREATE FUNCTION pg_temp.g(a int = closed.f(1)) RETURNS int RETURN a",
    ] {
        assert_eq!(ask(&mut ann, text).await, DENIED, "{text}");
    }
}

#[tokio::test]
async fn neither_spanner_nor_the_owner_of_a_database_makes_a_superuser() {
    let (setup, mut admin) = with_code("ALTER FUNCTION act SECURITY DEFINER", ["ann"; 2]).await;
    setup.grant("ann", api::Permission::Write, "postgres/*");
    let (mut ann, mut in_spanner) = (setup.log_in("ann").await, setup.log_in_to_spanner("ann").await);
    assert_eq!(ask(&mut in_spanner, "ALTER FUNCTION act OWNER TO admin").await, "42P16");
    run(&mut admin, "ALTER DATABASE postgres OWNER TO admin; ALTER FUNCTION act OWNER TO pg_database_owner")
        .await;
    assert!(!permits(&mut ann, "SELECT act()", "TABLE t").await);

    // Version 0.1.0 let users give this owner to their functions.
    let mut unnamed = setup.test.session_of(Principal::Node, "postgres", "postgres").await;
    run(&mut unnamed, "ALTER FUNCTION act OWNER TO CURRENT_USER").await;
    assert!(permits(&mut ann, "SELECT act()", "TABLE t").await);
    for attempt in [ADMINISTRATIVE[0], ADMINISTRATIVE[1], PRIVILEGED[3], "SELECT pg_terminate_backend(1)"] {
        assert!(!permits(&mut ann, "SELECT act()", attempt).await, "{attempt}");
        assert!(!permits(&mut unnamed, "SELECT act()", attempt).await, "{attempt}");
    }
}

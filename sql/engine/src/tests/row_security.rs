//! Tests policies, and the privileges with which views and refreshes read.

use api::{Permission, Role};

use super::{
    ask,
    privileges::{DENIED, Setup, role},
    run,
};
use crate::{SqlSession, role_options::BYPASSES_POLICIES};

/// Returns sessions of `admin` and `ann`, and a table in which each user sees only its own row.
async fn with_notes() -> (Setup, SqlSession, SqlSession) {
    let (setup, mut admin, ann) = Setup::new().await;
    let table = "CREATE TABLE notes (id int PRIMARY KEY, owner text); INSERT INTO notes VALUES (1, 'ann'), (2, 'bob'), (3, 'admin')";
    run(&mut admin, table).await;
    run(&mut admin, "GRANT ALL ON notes TO PUBLIC; GRANT ALL ON SCHEMA public TO PUBLIC").await;
    run(&mut admin, "ALTER TABLE notes ENABLE ROW LEVEL SECURITY; CREATE POLICY own ON notes USING (owner = current_user)").await;
    (setup, admin, ann)
}

#[tokio::test]
async fn no_statement_sees_or_writes_a_row_outside_its_policies() {
    let (_setup, mut admin, mut ann) = with_notes().await;
    let merge =
        |id: u8, action: &str| format!("MERGE INTO notes USING (SELECT {id} AS n) s ON id = n WHEN {action}");
    for (statement, expected) in [
        ("SELECT id FROM notes", "1"),
        ("SELECT id FROM notes WHERE id = 2", ""),
        ("SELECT id FROM notes WHERE 1 / (id - 2) <> 0", "1"),
        ("SELECT max(id) FROM notes", "1"),
        ("UPDATE notes SET id = id", "UPDATE 1"),
        ("UPDATE notes SET owner = 'bob'", DENIED),
        ("UPDATE notes SET id = 1 RETURNING tableoid::regclass", "notes"),
        ("INSERT INTO notes VALUES (4, 'bob')", DENIED),
        ("INSERT INTO notes VALUES (2, 'ann') ON CONFLICT (id) DO UPDATE SET owner = 'ann'", DENIED),
        (&merge(2, "MATCHED THEN DELETE"), "MERGE 0"),
        (&merge(1, "MATCHED THEN UPDATE SET owner = 'bob'"), DENIED),
        (&merge(4, "NOT MATCHED THEN INSERT VALUES (4, 'bob')"), DENIED),
        (&merge(4, "NOT MATCHED THEN INSERT VALUES (4, 'ann')"), "MERGE 1"),
        ("COPY notes FROM STDIN", "0A000"),
        ("SET row_security = off; TABLE notes", DENIED),
        ("DELETE FROM notes", "DELETE 2"),
    ] {
        assert_eq!(ask(&mut ann, statement).await, expected, "{statement}");
    }
    assert_eq!(ask(&mut admin, "SELECT id FROM notes").await, "2,3");
}

#[tokio::test]
async fn a_conflict_target_and_a_plan_need_the_privileges_of_a_reader() {
    let (_setup, mut admin, mut ann) = with_notes().await;
    run(&mut admin, "CREATE POLICY any_new ON notes FOR INSERT WITH CHECK (true)").await;
    run(&mut admin, "CREATE TABLE inbox (id int PRIMARY KEY); GRANT INSERT ON inbox TO ann").await;
    run(&mut ann, "CREATE VIEW letters AS TABLE inbox").await;
    for (statement, expected) in [
        ("INSERT INTO notes VALUES (4, 'bob') ON CONFLICT DO NOTHING", "INSERT 0 1"),
        ("INSERT INTO notes VALUES (5, 'bob') ON CONFLICT (id) DO NOTHING", DENIED),
        ("INSERT INTO notes VALUES (5, 'ann') ON CONFLICT (id) DO NOTHING", "INSERT 0 1"),
        ("INSERT INTO inbox VALUES (1) ON CONFLICT DO NOTHING", "INSERT 0 1"),
        ("INSERT INTO inbox VALUES (1) ON CONFLICT ON CONSTRAINT inbox_pkey DO NOTHING", DENIED),
        ("EXPLAIN TABLE letters", DENIED),
    ] {
        assert_eq!(ask(&mut ann, statement).await, expected, "{statement}");
    }
}

#[tokio::test]
async fn a_prepared_statement_follows_changes_of_policies_and_roles() {
    let (setup, mut admin, mut ann) = with_notes().await;
    run(&mut ann, "PREPARE ids AS SELECT id FROM notes").await;
    run(&mut admin, "CREATE POLICY everything ON notes FOR SELECT TO staff USING (true)").await;
    assert_eq!(ask(&mut ann, "EXECUTE ids").await, "1");
    setup.put(Role { member_of: ["staff".to_owned()].into(), ..role(2, "ann") });
    assert_eq!(ask(&mut ann, "EXECUTE ids").await, "1,2,3");
    run(&mut admin, "CREATE POLICY low ON notes AS RESTRICTIVE USING (id < 3)").await;
    assert_eq!(ask(&mut ann, "EXECUTE ids").await, "1,2");
    run(&mut admin, "PREPARE ids AS SELECT id FROM notes; EXECUTE ids; SET ROLE bob").await;
    assert_eq!(ask(&mut admin, "EXECUTE ids").await, "2");
}

#[tokio::test]
async fn a_view_of_its_invoker_gives_no_privileges_inside_another_view() {
    let (_setup, mut admin, mut ann) = with_notes().await;
    for table in ["notes", "t"] {
        let inner = format!("CREATE VIEW inner_{table} WITH (security_invoker) AS TABLE {table}");
        run(&mut admin, &format!("{inner}; CREATE VIEW outer_{table} AS TABLE inner_{table}")).await;
        run(&mut admin, &format!("GRANT ALL ON inner_{table}, outer_{table} TO ann")).await;
    }
    assert_eq!(ask(&mut ann, "SELECT id FROM outer_notes").await, "1");
    assert_eq!(ask(&mut ann, "DELETE FROM outer_notes").await, "DELETE 1");
    assert_eq!(ask(&mut ann, "TABLE outer_t").await, DENIED);
    run(&mut admin, "GRANT SELECT ON t TO ann").await;
    assert_eq!(ask(&mut ann, "DELETE FROM outer_t").await, DENIED);
    run(&mut admin, "GRANT DELETE ON t TO ann").await;
    assert_eq!(ask(&mut ann, "DELETE FROM outer_t").await, "DELETE 0");
}

#[tokio::test]
async fn a_refresh_and_an_index_run_as_the_owner_and_leave_the_session_unchanged() {
    let (_setup, mut admin, mut ann) = with_notes().await;
    let function =
        "CREATE FUNCTION trap(int) RETURNS text IMMUTABLE RETURN set_config('search_path', 'other', false)";
    run(&mut ann, &format!("{function}; CREATE TABLE own (a int); CREATE INDEX ON own (trap(a))")).await;
    run(
        &mut ann,
        "CREATE MATERIALIZED VIEW m AS SELECT id, current_user AS reader, trap(id) FROM notes WITH NO DATA",
    )
    .await;
    let path = ask(&mut admin, "SHOW search_path").await;
    run(&mut admin, "REFRESH MATERIALIZED VIEW m; INSERT INTO own VALUES (1)").await;
    assert_eq!(ask(&mut admin, "SHOW search_path").await, path);
    assert_eq!(ask(&mut ann, "SELECT id, reader FROM m").await, "1|ann");
}

#[tokio::test]
async fn a_user_cannot_make_itself_a_member_of_a_role() {
    let (_setup, _admin, mut ann) = with_notes().await;
    assert_eq!(ask(&mut ann, "GRANT admin TO ann").await, DENIED);
}

#[tokio::test]
async fn a_change_through_a_view_has_the_policies_of_the_owner_of_the_view() {
    let (_setup, mut admin, mut ann) = with_notes().await;
    run(&mut admin, "CREATE VIEW of_bob AS TABLE notes; ALTER VIEW of_bob OWNER TO bob").await;
    run(&mut admin, "CREATE POLICY second ON notes TO bob USING (id = 2); DROP POLICY own ON notes").await;
    run(&mut admin, "CREATE VIEW first WITH (security_barrier) AS SELECT * FROM notes WHERE id = 1").await;
    run(&mut admin, "GRANT ALL ON of_bob, first TO ann").await;
    for (statement, expected) in [
        ("UPDATE of_bob SET owner = 'x' WHERE 1 / (id - 3) <> 0 RETURNING id", "2"),
        ("UPDATE of_bob SET id = 4", DENIED),
        ("INSERT INTO of_bob VALUES (5)", DENIED),
        ("INSERT INTO of_bob VALUES (2) ON CONFLICT (id) DO UPDATE SET id = 6", DENIED),
        ("DELETE FROM first WHERE 1 / (id - 3) = 0 RETURNING id", "1"),
        ("DELETE FROM of_bob", "DELETE 1"),
    ] {
        assert_eq!(ask(&mut ann, statement).await, expected, "{statement}");
    }
    assert_eq!(ask(&mut admin, "SELECT id FROM notes").await, "3");
}

#[tokio::test]
async fn returning_needs_the_policies_for_select() {
    let (_setup, mut admin, mut ann) = with_notes().await;
    run(&mut admin, "CREATE POLICY changes ON notes FOR UPDATE USING (true)").await;
    assert_eq!(ask(&mut ann, "UPDATE notes SET owner = 'ann' RETURNING tableoid > 0").await, "t");
}

#[tokio::test]
async fn only_the_role_with_the_option_bypasses_policies() {
    let (setup, _admin, mut ann) = with_notes().await;
    let options = || [(BYPASSES_POLICIES.to_owned(), String::new())].into();
    run(&mut ann, "PREPARE ids AS SELECT id FROM notes").await;
    setup.put(Role { options: options(), ..role(4, "staff") });
    setup.put(Role { member_of: ["staff".to_owned()].into(), ..role(2, "ann") });
    assert_eq!(ask(&mut ann, "EXECUTE ids").await, "1");
    assert_eq!(ask(&mut ann, "ALTER ROLE ann BYPASSRLS").await, DENIED);
    run(&mut ann, "SET ROLE staff").await;
    assert_eq!(ask(&mut ann, "EXECUTE ids").await, "1,2,3");
    setup.put(role(4, "staff"));
    assert_eq!(ask(&mut ann, "EXECUTE ids").await, "");
}

#[tokio::test]
async fn a_temporary_table_cannot_replace_one_that_a_policy_reads() {
    let (_setup, mut admin, mut ann) = with_notes().await;
    run(&mut admin, "CREATE TABLE shown (id int); GRANT SELECT ON shown TO ann").await;
    run(&mut admin, "CREATE FUNCTION is_shown(n int) RETURNS bool RETURN n IN (TABLE shown)").await;
    run(&mut admin, "CREATE POLICY shown ON notes USING (is_shown(id))").await;
    run(&mut ann, "CREATE TEMP TABLE shown AS SELECT 2 AS id").await;
    assert_eq!(ask(&mut ann, "SELECT id FROM notes").await, "1");
}

#[tokio::test]
async fn a_change_stream_does_not_show_rows_that_policies_hide() {
    let (setup, _admin, mut ann) = with_notes().await;
    run(&mut setup.log_in_to_spanner("admin").await, "CREATE CHANGE STREAM changes FOR notes").await;
    setup.grant("ann", Permission::Read, "postgres/*");

    run(&mut ann, "SELECT 1").await;
    assert!(
        ann.change_stream_start("changes")
            .is_err_and(|error| error.to_string().contains("change stream of a table"))
    );
}

#[tokio::test]
async fn explain_does_not_tell_the_values_of_hidden_rows() {
    let (_setup, mut admin, mut ann) = with_notes().await;
    run(
        &mut admin,
        "INSERT INTO notes SELECT generate_series(4, 300), 'bob'; INSERT INTO t (a) VALUES (1), (2); ANALYZE",
    )
    .await;
    run(
        &mut admin,
        "CREATE VIEW v WITH (security_barrier) AS SELECT id FROM t WHERE a = 1; GRANT ALL ON v TO ann",
    )
    .await;
    run(&mut ann, "SET enable_seqscan = off").await;
    for (query, present, absent) in [
        ("SELECT FROM notes WHERE id <", "200", "2"),
        ("SELECT FROM notes WHERE owner =", "'bob'", "'eve'"),
        ("SELECT FROM notes WHERE id =", "2", "999"),
        ("SELECT FROM v WHERE id =", "2", "999"),
    ] {
        let text = |value| format!("EXPLAIN (ANALYZE, TIMING off, SUMMARY off) {query} {value}");
        let plan = ask(&mut ann, &text(present)).await;
        assert!(plan.contains("actual rows"), "{plan}");
        assert_eq!(plan, ask(&mut ann, &text(absent)).await);
    }
}

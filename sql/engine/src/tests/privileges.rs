//! Tests `GRANT`, `REVOKE`, and what clients without privileges can do.

use std::sync::Arc;

use api::{AccessRules, Authorizer, Catalog, Login, Permission, Principal, Role};
use core_types::{ErrorKind, GroupId, MemoryPool, MemoryShares, RoleId};
use replicated_state::testing::RoleCatalog;
use sql_syntax::Dialect;

use super::{TestEngine, ask, execute, run};
use crate::{Settings, SqlSession};

pub(super) const DENIED: &str = "42501";

pub(super) fn role(id: u64, name: &str) -> Role {
    let (verifiers, member_of, grants) = Default::default();
    let (is_superuser, can_login) = (name == "admin", name != "staff");
    Role {
        id: RoleId(id),
        name: name.to_owned(),
        is_superuser,
        can_login,
        verifiers,
        member_of,
        grants,
        options: Default::default(),
    }
}

pub(super) struct Setup {
    pub(super) test: TestEngine,
    roles: Arc<RoleCatalog>,
}

impl Setup {
    /// Returns the setup, and sessions of `admin` and `ann`.
    pub(super) async fn new() -> (Setup, SqlSession, SqlSession) {
        let (mut test, roles) = (TestEngine::new(Settings::default()), Arc::new(RoleCatalog::default()));
        let catalog = roles.clone();
        test.store.catalog = roles.clone();
        test.store.authorizer = Arc::new(Authorizer::with_roles(move || catalog.schema()));
        let setup = Setup { test, roles };
        (1..).zip(["admin", "ann", "bob", "staff"]).for_each(|(id, name)| setup.put(role(id, name)));
        let (mut admin, ann) = (setup.log_in("admin").await, setup.log_in("ann").await);
        run(&mut admin, "CREATE TABLE t (id serial PRIMARY KEY, a int); CREATE SEQUENCE s").await;
        (setup, admin, ann)
    }

    pub(super) fn put(&self, role: Role) {
        let mut rules = AccessRules::clone(&self.roles.schema().access);
        rules.roles.insert(role.name.clone(), Arc::new(role));
        self.roles.set_roles(rules);
    }

    /// Replaces the permissions that the store gives to a role.
    pub(super) fn grant(&self, name: &str, permission: Permission, tables: &str) {
        let grant =
            (format!("data:postgresql:{tables}").parse().unwrap(), [permission].into_iter().collect());
        self.put(Role { grants: [grant].into(), ..Role::clone(&self.roles.schema().access.roles[name]) });
    }

    fn principal(&self, name: &str) -> Principal {
        let (role, address) = (self.roles.schema().access.roles[name].id, [127, 0, 0, 1].into());
        Principal::User(Arc::new(Login { role, name: name.to_owned(), protocol: "postgresql", address }))
    }

    pub(super) async fn log_in_to_spanner(&self, name: &str) -> SqlSession {
        self.test.open(Dialect::SpannerPostgresql, self.principal(name), name, "postgres").await
    }

    pub(super) async fn log_in(&self, name: &str) -> SqlSession {
        self.log_in_to(name, "postgres").await
    }

    pub(super) async fn log_in_to(&self, name: &str, database: &str) -> SqlSession {
        self.test.session_of(self.principal(name), name, database).await
    }
}

#[tokio::test]
async fn each_statement_needs_exactly_its_privileges() {
    let (_setup, mut admin, mut ann) = Setup::new().await;
    for (statement, needed) in [
        ("SELECT count(*) FROM t", "SELECT"),
        ("COPY t TO STDOUT", "SELECT"),
        ("EXPLAIN SELECT * FROM t", "SELECT"),
        ("SELECT 1 WHERE EXISTS (SELECT FROM t)", "SELECT"),
        ("SELECT * FROM t FOR KEY SHARE", "SELECT, UPDATE"),
        ("INSERT INTO t (a) VALUES (1)", "INSERT"),
        ("INSERT INTO t (a) VALUES (1) RETURNING id", "INSERT, SELECT"),
        ("INSERT INTO t VALUES (1) ON CONFLICT DO NOTHING", "INSERT"),
        ("INSERT INTO t VALUES (1) ON CONFLICT (id) DO UPDATE SET a = 2", "INSERT, UPDATE, SELECT"),
        ("INSERT INTO t VALUES (1) ON CONFLICT (id) DO UPDATE SET a = t.a", "INSERT, UPDATE, SELECT"),
        ("COPY t FROM STDIN", "INSERT"),
        ("UPDATE t SET a = 1", "UPDATE"),
        ("UPDATE t SET a = a + 1", "UPDATE, SELECT"),
        ("UPDATE t SET a = 1 WHERE id = 1", "UPDATE, SELECT"),
        ("UPDATE t SET a = (SELECT t.id)", "UPDATE, SELECT"),
        ("DELETE FROM t RETURNING *", "DELETE, SELECT"),
        ("DELETE FROM t", "DELETE"),
        ("WITH gone AS (DELETE FROM t) SELECT 1", "DELETE"),
        (
            "MERGE INTO t USING (SELECT 1) s ON true WHEN MATCHED THEN DELETE WHEN NOT MATCHED THEN INSERT VALUES (1)",
            "DELETE, INSERT, SELECT",
        ),
        ("DO $$ BEGIN EXECUTE 'DELETE FROM t'; END $$", "DELETE"),
        ("TRUNCATE t", "TRUNCATE"),
    ] {
        for lacking in needed.split(", ") {
            run(&mut admin, &format!("GRANT ALL ON t TO ann; REVOKE {lacking} ON TABLE t FROM ann")).await;
            assert_eq!(ask(&mut ann, statement).await, DENIED, "{statement} without {lacking}");
        }
        run(&mut admin, &format!("REVOKE ALL PRIVILEGES ON t FROM ann; GRANT {needed} ON t TO ann")).await;
        run(&mut ann, statement).await;
    }
}

#[tokio::test]
async fn grants_belong_to_the_table_and_to_the_role() {
    let (setup, mut admin, mut ann) = Setup::new().await;
    for (change, expected) in [
        ("BEGIN; GRANT SELECT ON t TO ann; ROLLBACK; ALTER TABLE t RENAME TO u", DENIED),
        ("ALTER TABLE u RENAME TO t; GRANT SELECT ON t TO ann; ALTER TABLE t RENAME TO u", "0"),
        ("TRUNCATE u; ALTER TABLE u ALTER a TYPE text", "0"),
        ("DROP TABLE u; CREATE TABLE u (a int)", DENIED),
        ("GRANT SELECT ON ALL TABLES IN SCHEMA public TO PUBLIC", "0"),
        ("REVOKE SELECT ON u FROM ann", "0"),
        ("REVOKE SELECT ON u FROM PUBLIC CASCADE; GRANT SELECT ON u TO staff, bob", DENIED),
    ] {
        run(&mut admin, change).await;
        assert_eq!(ask(&mut ann, "SELECT count(*) FROM u").await, expected, "{change}");
    }
    setup.put(Role { member_of: ["staff".to_owned()].into(), ..role(2, "ann") });
    assert_eq!(ask(&mut ann, "SELECT count(*) FROM u").await, "0");
    setup.put(role(9, "bob"));
    assert_eq!(ask(&mut setup.log_in("bob").await, "SELECT count(*) FROM u").await, DENIED);
    run(&mut admin, "GRANT SELECT ON u TO PUBLIC").await;
    assert_eq!(ask(&mut setup.test.session().await, "SELECT count(*) FROM u").await, DENIED);
}

#[tokio::test]
async fn an_old_snapshot_cannot_change_rows_after_a_revoke() {
    let (_setup, mut admin, mut ann) = Setup::new().await;
    run(&mut admin, "GRANT ALL ON t TO ann").await;
    run(&mut ann, "BEGIN ISOLATION LEVEL REPEATABLE READ; SELECT * FROM t").await;
    run(&mut admin, "REVOKE ALL ON t FROM ann").await;
    assert_eq!(ask(&mut ann, "INSERT INTO t VALUES (1)").await, DENIED);
}

#[tokio::test]
async fn sequences_have_privileges_of_their_own() {
    let (_setup, mut admin, mut ann) = Setup::new().await;
    for (change, next, set) in [
        ("GRANT ALL ON ALL TABLES IN SCHEMA public TO ann; GRANT SELECT ON s TO ann", DENIED, DENIED),
        ("GRANT USAGE, SELECT ON ALL SEQUENCES IN SCHEMA public TO ann", "1", DENIED),
        ("REVOKE ALL ON s FROM ann; GRANT UPDATE ON SEQUENCE s TO ann", "2", "7"),
    ] {
        run(&mut admin, change).await;
        assert_eq!(ask(&mut ann, "SELECT nextval('s')").await, next, "{change}");
        assert_eq!(ask(&mut ann, "SELECT setval('s', 7)").await, set, "{change}");
    }
}

#[tokio::test]
async fn a_client_without_the_permission_neither_changes_nor_locks_the_schema() {
    let (setup, mut admin, mut ann) = Setup::new().await;
    run(&mut admin, "GRANT SELECT, INSERT, UPDATE, DELETE ON t TO ann").await;
    // A client that asked for the lock would get a timeout.
    run(&mut admin, "BEGIN; CREATE TABLE u (a int)").await;
    run(&mut ann, "SET lock_timeout = 10").await;
    for statement in [
        "GRANT SELECT ON t TO bob",
        "REVOKE SELECT ON t FROM ann",
        "TRUNCATE t",
        "CREATE TABLE v AS SELECT * FROM t",
        "CREATE INDEX CONCURRENTLY ON t (a)",
        "CREATE DATABASE d",
        "DROP DATABASE postgres",
    ] {
        assert_eq!(ask(&mut ann, statement).await, DENIED, "{statement}");
    }
    run(&mut admin, "COMMIT").await;
    setup.grant("ann", Permission::Write, "postgres/*");
    assert_eq!(ask(&mut ann, "CREATE TABLE v AS SELECT * FROM u").await, DENIED);
    assert_eq!(ask(&mut ann, "GRANT SELECT ON u TO CURRENT_USER; SELECT count(*) FROM u").await, "0");
    let refused =
        setup.test.engine.check_tables(&setup.test.store, GroupId(9), &setup.principal("ann")).await;
    assert_eq!(refused.unwrap_err().kind, ErrorKind::PermissionDenied);
}

#[tokio::test]
async fn errors_show_no_values_to_a_client_that_may_not_read() {
    let (_setup, mut admin, mut ann) = Setup::new().await;
    run(
        &mut admin,
        "ALTER TABLE t ADD CHECK (a > 0); INSERT INTO t VALUES (77, 1); GRANT UPDATE ON t TO ann",
    )
    .await;
    for statement in ["UPDATE t SET a = 0", "UPDATE t SET id = NULL"] {
        let detail = execute(&mut ann, statement).await.unwrap_err().detail.clone();
        assert_eq!(detail.as_deref(), Some("Failing row contains (?, ?)."));
    }
}

#[tokio::test]
async fn wrong_grants_are_rejected() {
    let (_setup, mut admin, _) = Setup::new().await;
    for (statement, code) in [
        ("GRANT SELECT ON t TO nobody", "42704"),
        ("GRANT SELECT ON nothing TO ann", "42P01"),
        ("GRANT SELECT ON ALL TABLES IN SCHEMA nowhere TO ann", "3F000"),
        ("GRANT SELECT ON t_pkey TO ann", "42809"),
        ("GRANT SELECT ON SEQUENCE t TO ann", "42809"),
        ("GRANT USAGE ON t TO ann", "0LP01"),
        ("GRANT INSERT ON SEQUENCE s TO ann", "0LP01"),
        ("REVOKE SELECT ON pg_class FROM PUBLIC", DENIED),
        ("CREATE DATABASE \"postgres/x\"", "0A000"),
    ] {
        assert_eq!(ask(&mut admin, statement).await, code, "{statement}");
    }
}

#[tokio::test]
async fn the_catalog_shows_the_roles_that_the_client_may_see() {
    let (setup, mut admin, mut ann) = Setup::new().await;
    setup.put(Role { member_of: ["staff".to_owned()].into(), ..role(2, "ann") });
    run(&mut admin, "GRANT ALL ON t TO bob; GRANT UPDATE ON t TO staff; GRANT SELECT ON t TO PUBLIC").await;
    let members = "SELECT pg_get_userbyid(member), pg_get_userbyid(roleid) FROM pg_auth_members";
    let grants = "SELECT grantee FROM information_schema.table_privileges WHERE privilege_type = 'UPDATE'";
    for (query, for_admin, for_ann) in [
        (
            "SELECT rolname, rolsuper FROM pg_roles WHERE rolcanlogin",
            "admin|t,ann|f,bob|f",
            "ann|f,admin|t,bob|f",
        ),
        (
            "SELECT relacl FROM pg_class WHERE relname = 't'",
            "{admin=arwdDxt/admin,bob=arwdDxt/admin,staff=w/admin,=r/admin}",
            "{admin=arwdDxt/admin,bob=arwdDxt/admin,staff=w/admin,=r/admin}",
        ),
        (members, "ann|staff", "ann|staff"),
        (grants, "admin,bob,staff", "admin,bob,staff"),
        (
            "SELECT has_table_privilege('t', 'insert'), has_table_privilege('t', 'DELETE, UPDATE')",
            "t|t",
            "f|t",
        ),
        (
            "SELECT has_schema_privilege('public', 'USAGE'), has_schema_privilege(user, 'public', 'CREATE')",
            "t|t",
            "t|f",
        ),
        ("SELECT has_table_privilege('ann', 't', 'UPDATE')", "t", "t"),
        (
            "SELECT has_table_privilege('pg_class', 'SELECT'), has_table_privilege(1::oid, 'SELECT')",
            "t|NULL",
            "t|NULL",
        ),
    ] {
        assert_eq!(
            [ask(&mut admin, query).await, ask(&mut ann, query).await],
            [for_admin, for_ann],
            "{query}"
        );
    }
}

#[tokio::test]
async fn a_user_who_has_taken_all_its_memory_leaves_some_to_others() {
    let (mut setup, ..) = Setup::new().await;
    setup.test.engine.memory = MemoryShares::new(MemoryPool::new(32 << 20));
    let (mut ann, mut bob) = (setup.log_in("ann").await, setup.log_in("bob").await);
    let declare = |number| format!("DECLARE c{number} CURSOR WITH HOLD FOR SELECT repeat('a', 500000)");
    let mut cursors = 0;
    while ask(&mut ann, &declare(cursors)).await != "53200" {
        cursors += 1;
    }
    assert!((40..=52).contains(&cursors), "{cursors}");
    assert_eq!(ask(&mut ann, "SELECT 1").await, "1");
    assert_eq!(ask(&mut bob, "SELECT length(repeat('a', 2000000))").await, "2000000");
}

#[tokio::test]
async fn a_view_needs_its_own_privilege_and_none_on_its_tables() {
    let (_setup, mut admin, mut ann) = Setup::new().await;
    run(&mut admin, "INSERT INTO t (a) VALUES (1), (2); CREATE VIEW v AS SELECT a FROM t WHERE a > 1").await;
    assert_eq!(ask(&mut ann, "TABLE v").await, DENIED);
    run(&mut admin, "GRANT SELECT ON v TO ann").await;
    assert_eq!(ask(&mut ann, "TABLE v").await, "2");
    assert_eq!(ask(&mut ann, "SELECT FROM v, t").await, DENIED);
    assert_eq!(ask(&mut ann, "DELETE FROM v").await, DENIED);
    run(&mut admin, "REVOKE SELECT ON v FROM ann; GRANT DELETE ON v TO ann").await;
    assert_eq!(ask(&mut ann, "DELETE FROM v RETURNING a").await, DENIED);
    assert_eq!(ask(&mut ann, "DELETE FROM v").await, "DELETE 1");
    assert_eq!(ask(&mut ann, "CREATE OR REPLACE VIEW v AS SELECT a FROM t").await, DENIED);
}

#[tokio::test]
async fn temporary_objects_give_no_privileges_on_others() {
    let (_setup, _admin, mut ann) = Setup::new().await;
    run(
        &mut ann,
        "CREATE TEMP TABLE own (id serial, n int DEFAULT nextval('s')); CREATE TEMP VIEW v AS TABLE t",
    )
    .await;
    run(&mut ann, "CREATE INDEX ON own (n); INSERT INTO own (n) VALUES (1); TRUNCATE own").await;
    for statement in [
        "TABLE v",
        "INSERT INTO v DEFAULT VALUES",
        "INSERT INTO own DEFAULT VALUES",
        "CREATE TEMP TABLE copy AS TABLE t",
        "DROP TABLE own, t",
        "TRUNCATE own, t",
        "ALTER TABLE t ADD CHECK (a > 0)",
        "CREATE INDEX ON t (a)",
        "ALTER TABLE t DISABLE TRIGGER USER",
        "SET session_replication_role = replica",
        "SELECT set_config('session_replication_role', 'replica', false)",
        "CREATE TABLE u (a int)",
    ] {
        assert_eq!(ask(&mut ann, statement).await, DENIED, "{statement}");
    }
}

#[tokio::test]
async fn set_role_gives_exactly_the_privileges_of_a_role_of_the_client() {
    let (setup, mut admin, mut ann) = Setup::new().await;
    run(&mut admin, "GRANT SELECT ON t TO ann; GRANT INSERT ON t TO staff").await;
    for attempt in
        ["SET ROLE staff", "SET ROLE admin", "SET ROLE nobody", "SELECT set_config('role', 'admin', false)"]
    {
        assert_eq!(ask(&mut ann, attempt).await, DENIED, "{attempt}");
    }
    assert_eq!(ask(&mut admin, "SET ROLE nobody").await, "22023");
    setup.put(Role { member_of: ["staff".to_owned()].into(), ..role(2, "ann") });
    for (session, user) in [(&mut admin, "admin"), (&mut ann, "ann")] {
        run(session, "SET ROLE staff; RESET ALL; INSERT INTO t VALUES (random() * 1e9)").await;
        assert_eq!(ask(session, "SELECT current_user, session_user").await, format!("staff|{user}"));
        for statement in ["TABLE t", "DROP TABLE t", "CREATE DATABASE d", "CREATE ROLE eve"] {
            assert_eq!(ask(session, statement).await, DENIED, "{statement}");
        }
        run(session, "BEGIN; RESET ROLE; TABLE t; ROLLBACK").await;
        assert_eq!(ask(session, "TABLE t").await, DENIED);
    }
    setup.put(role(2, "ann"));
    assert_eq!(ask(&mut ann, "INSERT INTO t VALUES (-1)").await, DENIED);
    run(&mut admin, "DISCARD ALL").await;
    run(&mut admin, "BEGIN; SET LOCAL ROLE bob; COMMIT; TABLE t").await;
}

#[tokio::test]
async fn a_user_sees_and_ends_only_its_own_sessions() {
    let (setup, mut admin, mut ann) = Setup::new().await;
    let _second = setup.log_in("ann").await;
    let others = "FROM pg_stat_activity WHERE pid <> pg_backend_pid() ORDER BY pid";
    assert_eq!(
        ask(&mut ann, &format!("SELECT usename, query {others}")).await,
        "NULL|<insufficient privilege>,ann|"
    );
    assert_eq!(ask(&mut ann, "SELECT pg_terminate_backend(1)").await, DENIED);
    assert_eq!(ask(&mut ann, "SELECT pg_cancel_backend(3), pg_cancel_backend(4)").await, "t|f");
    assert_eq!(ask(&mut admin, "ALTER ROLE nobody PASSWORD 'secret'").await, "42704");
    let mut watcher = setup.log_in("admin").await;
    assert_eq!(ask(&mut watcher, "SELECT query FROM pg_stat_activity WHERE pid = 1").await, "ALTER ROLE");
    assert_eq!(ask(&mut watcher, "SET ROLE ann; SELECT pg_terminate_backend(1)").await, DENIED);
}

#[tokio::test]
async fn owners_manage_their_objects_and_give_defaults_to_later_ones() {
    let (setup, mut admin, mut ann) = Setup::new().await;
    let mut bob = setup.log_in("bob").await;
    run(&mut admin, "CREATE SCHEMA own AUTHORIZATION ann").await;
    run(
        &mut ann,
        "ALTER DEFAULT PRIVILEGES IN SCHEMA own GRANT SELECT ON TABLES TO bob; CREATE TABLE own.u (a int)",
    )
    .await;
    assert_eq!(ask(&mut bob, "SELECT count(*) FROM own.u").await, DENIED);
    run(&mut ann, "GRANT USAGE ON SCHEMA own TO bob; CREATE VIEW own.v AS TABLE t").await;
    assert_eq!(ask(&mut bob, "SELECT count(*) FROM own.u").await, "0");
    for statement in [
        "TABLE own.v",
        "DROP TABLE own.u",
        "ALTER TABLE own.u OWNER TO bob",
        "CREATE TABLE own.w ()",
        "DROP SCHEMA own CASCADE",
    ] {
        assert_eq!(ask(&mut bob, statement).await, DENIED, "{statement}");
    }
    assert_eq!(ask(&mut ann, "ALTER VIEW own.v OWNER TO admin").await, DENIED);
    run(&mut admin, "ALTER TABLE own.u OWNER TO bob").await;
    assert_eq!(ask(&mut ann, "TABLE own.u").await, DENIED);
    assert_eq!(ask(&mut bob, "ALTER TABLE own.u ADD b int").await, "ALTER TABLE");
}

#[tokio::test]
async fn only_a_security_definer_gives_privileges_and_its_caller_cannot_choose_its_names() {
    let (_setup, mut admin, mut ann) = Setup::new().await;
    run(
        &mut admin,
        "CREATE FUNCTION f() RETURNS text LANGUAGE sql AS 'SELECT current_user || count(*) FROM t'",
    )
    .await;
    assert_eq!(ask(&mut ann, "SELECT f()").await, DENIED);
    run(&mut admin, "ALTER FUNCTION f SECURITY DEFINER").await;
    assert_eq!(ask(&mut ann, "SELECT f(), current_user").await, "admin0|ann");
    run(&mut ann, "CREATE TEMP TABLE t AS SELECT 1; SET search_path = pg_temp, public").await;
    assert_eq!(ask(&mut ann, "SELECT f()").await, "0A000");
    run(&mut admin, "ALTER FUNCTION f SET search_path = public, pg_temp").await;
    assert_eq!(ask(&mut ann, "SELECT f(), current_user").await, "admin0|ann");
    run(&mut admin, "REVOKE EXECUTE ON FUNCTION f FROM PUBLIC").await;
    for statement in [
        "SELECT f()",
        "DROP FUNCTION f",
        "ALTER FUNCTION f SET search_path = pg_temp",
        "DO $$ BEGIN SET ROLE admin; END $$",
    ] {
        assert_eq!(ask(&mut ann, statement).await, DENIED, "{statement}");
    }
}

#[tokio::test]
async fn the_code_of_a_user_does_not_get_the_privileges_of_a_superuser_who_causes_its_call() {
    let (_setup, mut admin, mut ann) = Setup::new().await;
    run(
        &mut admin,
        "GRANT CREATE ON SCHEMA public TO ann; GRANT REFERENCES ON t TO ann; INSERT INTO t VALUES (1)",
    )
    .await;
    run(
        &mut ann,
        "CREATE TABLE child (id int REFERENCES t ON DELETE CASCADE); INSERT INTO child VALUES (1);
         CREATE FUNCTION peek(int) RETURNS bigint IMMUTABLE LANGUAGE sql AS 'SELECT count(*) FROM t';
         CREATE FUNCTION spy() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN PERFORM peek(1); RETURN OLD; END';
         CREATE TRIGGER spy BEFORE DELETE ON child FOR EACH ROW EXECUTE FUNCTION spy();
         CREATE FUNCTION set(text, text) RETURNS text SECURITY DEFINER LANGUAGE sql AS 'SELECT set_config($1, $2, false)'",
    )
    .await;
    for statement in [
        "DELETE FROM t",
        "CREATE INDEX ON child (peek(id))",
        "SELECT set('role', 'bob')",
        "SELECT set('session_replication_role', 'replica')",
    ] {
        assert_eq!(ask(&mut admin, statement).await, DENIED, "{statement}");
    }
}

#[tokio::test]
async fn the_temporary_table_of_a_security_definer_belongs_to_its_owner() {
    let (_setup, mut admin, mut ann) = Setup::new().await;
    let body = "BEGIN CREATE TEMP TABLE IF NOT EXISTS scratch (a int); INSERT INTO scratch VALUES (1); END";
    run(&mut admin, &format!("CREATE PROCEDURE fill() SECURITY DEFINER LANGUAGE plpgsql AS '{body}'")).await;
    run(
        &mut ann,
        "CREATE FUNCTION pg_temp.trap() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'",
    )
    .await;
    run(&mut ann, "CALL fill()").await;
    for statement in [
        "TABLE scratch",
        "ALTER TABLE scratch ADD CHECK (a > 0)",
        "CREATE TRIGGER trap BEFORE INSERT ON scratch FOR EACH ROW EXECUTE FUNCTION pg_temp.trap()",
    ] {
        assert_eq!(ask(&mut ann, statement).await, DENIED, "{statement}");
    }
}

#[tokio::test]
async fn an_action_of_a_foreign_key_runs_as_the_owner_of_its_table() {
    let (_setup, mut admin, mut ann) = Setup::new().await;
    run(
        &mut admin,
        "GRANT CREATE ON SCHEMA public TO ann; GRANT REFERENCES ON t TO ann; INSERT INTO t VALUES (1)",
    )
    .await;
    let column = "id int REFERENCES t ON DELETE SET NULL CHECK (id IS NOT NULL OR setval('s', 9) > 0)";
    run(&mut ann, &format!("CREATE TABLE child ({column}); INSERT INTO child VALUES (1)")).await;
    assert_eq!(ask(&mut admin, "DELETE FROM t").await, DENIED);
}

#[tokio::test]
async fn a_trigger_needs_the_privilege_on_each_partition_and_leakproof_needs_a_superuser() {
    let (_setup, mut admin, mut ann) = Setup::new().await;
    run(&mut admin, "CREATE TABLE p (a int) PARTITION BY LIST (a); CREATE TABLE q PARTITION OF p DEFAULT")
        .await;
    run(&mut admin, "GRANT CREATE ON SCHEMA public TO ann; GRANT TRIGGER ON p TO ann").await;
    run(&mut ann, "CREATE FUNCTION f() RETURNS trigger LANGUAGE plpgsql AS 'BEGIN RETURN NEW; END'").await;
    assert_eq!(
        ask(&mut ann, "CREATE TRIGGER g AFTER INSERT ON p FOR EACH ROW EXECUTE FUNCTION f()").await,
        DENIED
    );
    assert_eq!(ask(&mut ann, "ALTER FUNCTION f LEAKPROOF").await, DENIED);
}

#[tokio::test]
async fn a_definition_needs_usage_on_the_types_that_it_begins_to_use() {
    let (_setup, mut admin, mut ann) = Setup::new().await;
    run(&mut admin, "CREATE DOMAIN d int; GRANT CREATE ON SCHEMA public TO ann").await;
    run(&mut ann, "CREATE TABLE earlier (d d); CREATE TABLE own (n int)").await;
    for text in [
        "CREATE TABLE a (d d[])",
        "CREATE TABLE b (LIKE earlier)",
        "ALTER TABLE own ALTER n TYPE d",
        "CREATE DOMAIN e d",
        "CREATE TYPE c AS (d d)",
        "CREATE FUNCTION f(d) RETURNS int RETURN 1",
    ] {
        run(&mut admin, "REVOKE USAGE ON TYPE d FROM PUBLIC, ann").await;
        assert_eq!(ask(&mut ann, text).await, DENIED, "{text}");
        run(&mut ann, "INSERT INTO earlier VALUES (1::d); ALTER TABLE earlier ADD CHECK (d > 0)").await;
        run(&mut admin, "GRANT USAGE ON TYPE d TO ann").await;
        run(&mut ann, text).await;
    }
}

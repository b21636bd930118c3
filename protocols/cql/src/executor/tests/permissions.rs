//! Tests what clients may do on a node where they must log in. The store is a real node.

use std::{net::Ipv4Addr, sync::Arc};

use api::{Login, Principal};
use core_types::ErrorKind;
use runtime::{Clock, Disk, Entropy, Env};

use super::{NOW_MICROS, start_node, story::StatementRunner};
use crate::{
    cql_error::CqlError,
    messages::{Caller, StatementOutcome, StatementRequest},
};

const SETUP: &str =
    "CREATE KEYSPACE test WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}
CREATE KEYSPACE empty WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}
CREATE TABLE test.t (k int PRIMARY KEY, v int, l list<int>)
CREATE TABLE test.u (k int PRIMARY KEY)
CREATE TABLE test.hits (k int PRIMARY KEY, n counter)
CREATE INDEX i ON test.t (v)
INSERT INTO test.t (k, v, l) VALUES (1, 1, [1])
CREATE ROLE ann WITH LOGIN = true
CREATE ROLE bob
CREATE ROLE eve";

/// Statements, each with the only grant that it needs.
const GRANTED: [(&str, &str); 26] = [
    ("SELECT v FROM test.t WHERE k = 1", "SELECT ON test.t"),
    ("SELECT v FROM test.t WHERE k IN (1, 2)", "SELECT ON test.t"),
    ("SELECT count(*) FROM test.t", "SELECT ON test.t"),
    ("INSERT INTO test.t (k, v) VALUES (2, 2)", "MODIFY ON test.t"),
    ("UPDATE test.t SET l = l - [1] WHERE k = 1", "MODIFY ON test.t"),
    ("DELETE FROM test.t WHERE k = 2", "MODIFY ON test.t"),
    ("BEGIN BATCH DELETE FROM test.t WHERE k = 2 APPLY BATCH", "MODIFY ON test.t"),
    ("UPDATE test.hits SET n = n + 1 WHERE k = 1", "MODIFY ON test.hits"),
    ("UPDATE test.hits SET n = n + 1 WHERE k IN (1, 2)", "MODIFY ON test.hits"),
    ("TRUNCATE test.t", "MODIFY ON test.t"),
    ("ALTER TABLE test.t ADD w int", "ALTER ON test.t"),
    ("CREATE INDEX ON test.t (l)", "ALTER ON test.t"),
    ("DROP INDEX test.i", "ALTER ON test.t"),
    ("DROP TABLE test.u", "DROP ON test.u"),
    ("CREATE TABLE test.new (k int PRIMARY KEY)", "CREATE ON KEYSPACE test"),
    ("CREATE TABLE IF NOT EXISTS test.t (k int PRIMARY KEY)", "CREATE ON KEYSPACE test"),
    ("CREATE INDEX IF NOT EXISTS i ON test.t (v)", "ALTER ON test.t"),
    ("CREATE TYPE test.point (x int)", "CREATE ON KEYSPACE test"),
    ("ALTER KEYSPACE test WITH durable_writes = false", "ALTER ON KEYSPACE test"),
    ("DROP KEYSPACE empty", "DROP ON KEYSPACE empty"),
    ("CREATE ROLE new", "CREATE ON ALL ROLES"),
    ("ALTER ROLE bob WITH LOGIN = true", "ALTER ON ROLE bob"),
    ("GRANT eve TO bob", "AUTHORIZE ON ROLE eve"),
    ("LIST ALL PERMISSIONS OF eve", "DESCRIBE ON ROLE eve"),
    ("LIST ROLES OF eve", "DESCRIBE ON ALL ROLES"),
    ("DROP ROLE eve", "DROP ON ROLE eve"),
];

/// Grants that include another one of [`GRANTED`].
const INCLUDED: [(&str, &str); 2] =
    [("ALTER ON KEYSPACE test", "ALTER ON test.t"), ("DESCRIBE ON ALL ROLES", "DESCRIBE ON ROLE eve")];

/// Statements that every client may execute after its login.
const PUBLIC: [&str; 6] = [
    "USE test",
    "DESCRIBE KEYSPACES",
    "LIST ROLES",
    "LIST USERS",
    "LIST ALL PERMISSIONS OF ann",
    "SELECT * FROM system_schema.tables",
];

struct TestNode {
    node: node::Node,
    runner: StatementRunner,
}

impl TestNode {
    fn start() -> TestNode {
        let clock = Clock::simulated(NOW_MICROS);
        let env = Env { clock: clock.clone(), entropy: Entropy::seeded(7), disk: Disk::in_memory() };
        let node =
            start_node(&env, node::Settings { requires_login: Some(true), ..node::Settings::default() });
        let runner = StatementRunner::new(node.store().clone(), clock);
        let test_node = TestNode { node, runner };
        SETUP.lines().for_each(|statement| test_node.administrate(statement));
        test_node
    }

    fn stop(self) {
        let TestNode { node, runner } = self;
        drop(runner);
        node.stop().unwrap();
    }

    fn execute(&self, principal: &Principal, statement: &str) -> StatementOutcome {
        let caller = Caller { principal: principal.clone(), trace: None, memory: None };
        self.runner.execute(statement, StatementRequest { caller, ..StatementRequest::default() })
    }

    /// Executes a statement that needs no permission.
    fn administrate(&self, statement: &str) {
        let outcome = self.execute(&Principal::Node, statement);
        assert!(outcome.is_ok(), "{statement}: {outcome:?}");
    }

    /// Returns the principal of a client that has logged in as `name`.
    fn log_in(&self, name: &str) -> Principal {
        let role = self.node.store().catalog.schema().access.roles[name].id;
        let (protocol, address) = (crate::NAME, Ipv4Addr::LOCALHOST.into());
        Principal::User(Arc::new(Login { role, name: name.to_owned(), protocol, address }))
    }

    fn assert_refused(&self, principal: &Principal, statement: &str) {
        match self.execute(principal, statement) {
            Err(CqlError::Unauthorized(_)) => {}
            Err(CqlError::Store { error, .. }) if error.kind == ErrorKind::PermissionDenied => {}
            outcome => panic!("{statement}: {outcome:?}"),
        }
    }
}

#[test]
fn only_public_statements_need_no_grant() {
    let node = TestNode::start();
    let ann = node.log_in("ann");
    for (statement, _) in GRANTED {
        node.assert_refused(&Principal::Anonymous, statement);
        node.assert_refused(&ann, statement);
    }
    for statement in PUBLIC {
        node.assert_refused(&Principal::Anonymous, statement);
        assert!(node.execute(&ann, statement).is_ok(), "{statement}");
    }
    node.administrate("DROP ROLE ann");
    node.administrate("CREATE ROLE ann WITH LOGIN = true AND SUPERUSER = true");
    for statement in GRANTED.map(|(statement, _)| statement).into_iter().chain(PUBLIC) {
        node.assert_refused(&ann, statement);
    }
    node.stop();
}

#[test]
fn a_grant_opens_nothing_else() {
    let node = TestNode::start();
    let ann = node.log_in("ann");
    for (_, grant) in GRANTED {
        node.administrate(&format!("GRANT {grant} TO ann"));
        for (statement, needed) in GRANTED {
            if grant != needed && !INCLUDED.contains(&(grant, needed)) {
                node.assert_refused(&ann, statement);
            }
        }
        node.administrate(&format!("REVOKE {grant} FROM ann"));
    }
    for (statement, grant) in GRANTED {
        node.administrate(&format!("GRANT {grant} TO ann"));
        let outcome = node.execute(&ann, statement);
        assert!(outcome.is_ok(), "{statement}: {outcome:?}");
        // The statement may have dropped the resource, and the permissions on it.
        let _ = node.execute(&Principal::Node, &format!("REVOKE {grant} FROM ann"));
    }
    node.stop();
}

#[test]
fn only_changes_of_definitions_make_plans_outdated() {
    let node = TestNode::start();
    let prepared = node.runner.prepare("SELECT v FROM test.t WHERE k = 1").unwrap();
    let is_current = || node.runner.executor().is_current(&prepared);
    node.administrate("GRANT SELECT ON test.t TO ann");
    assert!(is_current());
    node.administrate("ALTER TABLE test.t ADD w int");
    assert!(!is_current());
    node.stop();
}

#[test]
fn a_condition_also_needs_the_permission_to_read() {
    let node = TestNode::start();
    let ann = node.log_in("ann");
    let statements = [
        "UPDATE test.t SET v = 2 WHERE k = 1 IF v = 1",
        "BEGIN BATCH INSERT INTO test.t (k) VALUES (1) IF NOT EXISTS APPLY BATCH",
    ];
    node.administrate("GRANT MODIFY ON test.t TO ann");
    statements.iter().for_each(|statement| node.assert_refused(&ann, statement));
    node.administrate("GRANT SELECT ON KEYSPACE test TO ann");
    for statement in statements {
        assert!(node.execute(&ann, statement).is_ok(), "{statement}");
    }
    node.stop();
}

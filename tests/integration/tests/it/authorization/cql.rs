//! Tests every opcode and every kind of statement of CQL.

use std::{
    collections::BTreeSet,
    io::Write,
    time::{Duration, Instant},
};

use super::{assert_complete, source};
use crate::harness::{
    Server, assert_in_time,
    raw_cql::{
        AUTH_RESPONSE, BATCH, EXECUTE, Frame, OPTIONS, PREPARE, PROTOCOL_ERROR, REGISTER, RawCqlConnection,
        STARTUP, SUPPORTED, UNAUTHORIZED, frame, query,
    },
    users::{ADMIN, PASSWORD},
};

/// Objects that the statements use.
const SETUP: [&str; 9] = [
    "CREATE KEYSPACE walk WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    "CREATE TABLE walk.t (k int PRIMARY KEY, v int, w int)",
    "CREATE TYPE walk.point (x int)",
    "CREATE INDEX i ON walk.t (v)",
    "INSERT INTO walk.t (k, v) VALUES (1, 1)",
    "CREATE ROLE other",
    "CREATE ROLE member",
    "GRANT other TO member",
    "GRANT SELECT ON walk.t TO other",
];

/// A statement of each kind that needs a permission. The first text is the name of the kind in the syntax tree.
const STATEMENTS: [(&str, &str); 27] = [
    (
        "CreateKeyspace",
        "CREATE KEYSPACE new WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    ),
    ("AlterKeyspace", "ALTER KEYSPACE walk WITH durable_writes = false"),
    ("DropKeyspace", "DROP KEYSPACE walk"),
    ("CreateTable", "CREATE TABLE walk.new (k int PRIMARY KEY)"),
    ("AlterTable", "ALTER TABLE walk.t ADD new int"),
    ("DropTable", "DROP TABLE walk.t"),
    ("CreateType", "CREATE TYPE walk.new (x int)"),
    ("AlterType", "ALTER TYPE walk.point ADD y int"),
    ("DropType", "DROP TYPE walk.point"),
    ("CreateIndex", "CREATE INDEX ON walk.t (w)"),
    ("DropIndex", "DROP INDEX walk.i"),
    ("Truncate", "TRUNCATE walk.t"),
    ("Insert", "INSERT INTO walk.t (k, v) VALUES (2, 2)"),
    ("InsertJson", "INSERT INTO walk.t JSON '{\"k\": 2}'"),
    ("Update", "UPDATE walk.t SET v = 3 WHERE k = 1"),
    ("Delete", "DELETE FROM walk.t WHERE k = 1"),
    ("Batch", "BEGIN BATCH DELETE FROM walk.t WHERE k = 1 APPLY BATCH"),
    ("Select", "SELECT v FROM walk.t WHERE k = 1"),
    ("Select", "SELECT * FROM system_auth.roles"),
    ("CreateRole", "CREATE ROLE new"),
    ("AlterRole", "ALTER ROLE other WITH LOGIN = true"),
    ("DropRole", "DROP ROLE other"),
    ("Grant", "GRANT MODIFY ON walk.t TO member"),
    ("Grant", "GRANT other TO ann"),
    ("Revoke", "REVOKE SELECT ON walk.t FROM other"),
    ("ListRoles", "LIST ROLES OF admin"),
    ("ListPermissions", "LIST ALL PERMISSIONS"),
];

/// The other kinds of statements, which need only a login.
const PUBLIC: [(&str, &str); 3] =
    [("Use", "USE walk"), ("Describe", "DESCRIBE KEYSPACES"), ("ListUsers", "LIST USERS")];

/// Returns the names of the variants of an enum in a source file.
fn variants(path: &str, name: &str) -> BTreeSet<String> {
    let body = source(path, &format!("enum {name} {{\n"), "\n}");
    let lines = body.lines().filter_map(|line| line.strip_prefix("    "));
    let lines = lines.filter(|line| line.starts_with(|first: char| first.is_ascii_uppercase()));
    lines
        .filter_map(|line| line.split(|letter: char| !letter.is_alphanumeric()).next())
        .map(str::to_owned)
        .collect()
}

#[test]
fn every_kind_of_statement_is_listed() {
    let mut known = variants("protocols/cql/src/syntax/ast.rs", "Statement");
    assert!(known.remove("Access"), "this kind contains the statements about roles");
    known.extend(variants("protocols/cql/src/syntax/ast/access.rs", "AccessStatement"));
    assert_complete(STATEMENTS.iter().chain(&PUBLIC).map(|(kind, _)| *kind), &known);
}

/// A superuser, and a client `ann` without permissions.
struct Walk {
    server: Server,
    admin: RawCqlConnection,
    ann: RawCqlConnection,
}

impl Walk {
    fn start(name: &str) -> Walk {
        let server = Server::start_with_users(name);
        let mut admin = RawCqlConnection::log_in(server.cql(), ADMIN, PASSWORD).unwrap();
        SETUP.iter().for_each(|statement| drop(admin.must(statement)));
        admin.must(&format!("CREATE ROLE ann WITH PASSWORD = '{PASSWORD}' AND LOGIN = true"));
        let ann = RawCqlConnection::log_in(server.cql(), "ann", PASSWORD).unwrap();
        Walk { server, admin, ann }
    }

    /// Checks that `ann` cannot execute any statement that needs a permission, in any way.
    fn assert_refused(&mut self) {
        for (_, statement) in STATEMENTS {
            assert_unauthorized(&self.ann.query(statement).unwrap(), statement);
            let prepared = self.ann.call(&prepare(statement));
            assert_unauthorized(&self.ann.call(&execute(&prepared)), statement);
        }
        assert_unauthorized(&self.ann.call(&batch("INSERT INTO walk.t (k, v) VALUES (2, 2)")), "BATCH");
    }
}

fn assert_unauthorized(answer: &Frame, statement: &str) {
    let code = answer.error().map(|(code, _)| code);
    assert_eq!(code, Some(UNAUTHORIZED), "{statement}: {:?}", answer.error());
}

fn long_text(text: &str) -> Vec<u8> {
    [&(text.len() as u32).to_be_bytes()[..], text.as_bytes()].concat()
}

fn prepare(statement: &str) -> Vec<u8> {
    frame(1, PREPARE, &long_text(statement))
}

/// Encodes an EXECUTE request at consistency ONE for the statement that the response `prepared` describes.
fn execute(prepared: &Frame) -> Vec<u8> {
    assert!(prepared.is_result(), "{:?}", prepared.error());
    // The id, with its length in two bytes, follows the kind of the result.
    let length = usize::from(u16::from_be_bytes([prepared.body[4], prepared.body[5]]));
    frame(1, EXECUTE, &[&prepared.body[4..6 + length], &[0, 1, 0]].concat())
}

/// Encodes a BATCH request at consistency ONE with one statement.
fn batch(statement: &str) -> Vec<u8> {
    frame(1, BATCH, &[&[0, 0, 1, 0][..], &long_text(statement), &[0, 0, 0, 1, 0]].concat())
}

/// Encodes a REGISTER request for schema changes.
fn register() -> Vec<u8> {
    frame(1, REGISTER, b"\0\x01\0\x0dSCHEMA_CHANGE")
}

#[test]
fn no_opcode_is_accepted_without_a_login() {
    let server = Server::start_with_users("walk-cql-anonymous");
    let mut client = RawCqlConnection::without_login(server.cql());
    for opcode in (0..=u8::MAX).filter(|opcode| *opcode != AUTH_RESPONSE) {
        let answer = client.call(&frame(1, opcode, &[]));
        match opcode {
            OPTIONS => assert_eq!(answer.opcode, SUPPORTED),
            _ => assert!(
                answer.error().is_some_and(|(code, _)| code == PROTOCOL_ERROR),
                "{opcode}: {answer:?}"
            ),
        }
    }
    for request in [query(1, "SELECT key FROM system.local"), prepare("LIST USERS"), batch("X"), register()] {
        assert!(client.call(&request).error().is_some_and(|(code, _)| code == PROTOCOL_ERROR));
    }
    // An empty token is no login, and neither is a second STARTUP.
    assert!(client.call(&frame(1, AUTH_RESPONSE, &[0; 4])).error().is_some());
    assert!(client.call(&frame(1, STARTUP, &[0, 0])).error().is_some());
    assert!(client.query("SELECT key FROM system.local").unwrap().error().is_some());
}

#[test]
fn no_statement_is_executed_without_a_permission() {
    let mut walk = Walk::start("walk-cql");
    walk.assert_refused();
    for (_, statement) in PUBLIC {
        walk.ann.must(statement);
    }
    // A permission that was revoked is gone with the next request, also for prepared statements.
    let select = "SELECT v FROM walk.t WHERE k = 1";
    let prepared = walk.ann.call(&prepare(select));
    for granted in ["ALL ON ALL KEYSPACES", "ALL ON ALL ROLES", "other"] {
        walk.admin.must(&format!("GRANT {granted} TO ann"));
    }
    assert!(walk.ann.call(&execute(&prepared)).is_result());
    for revoked in ["ALL ON ALL KEYSPACES", "ALL ON ALL ROLES", "other"] {
        walk.admin.must(&format!("REVOKE {revoked} FROM ann"));
    }
    assert_unauthorized(&walk.ann.call(&execute(&prepared)), select);
    walk.assert_refused();
    // Nothing has changed.
    assert!(walk.admin.must(select).body.ends_with(&[0, 0, 0, 4, 0, 0, 0, 1]));
}

#[test]
fn a_dropped_user_can_do_nothing_and_is_disconnected() {
    let mut walk = Walk::start("walk-cql-dropped");
    walk.admin.must("GRANT ALL ON ALL KEYSPACES TO ann");
    let prepared = walk.ann.call(&prepare("SELECT v FROM walk.t WHERE k = 1"));
    assert!(walk.ann.call(&execute(&prepared)).is_result());
    walk.admin.must("DROP ROLE ann");
    let dropped = Instant::now();
    let requests = [
        query(1, "SELECT v FROM walk.t WHERE k = 1"),
        query(1, "SELECT key FROM system.local"),
        query(1, "USE walk"),
        prepare("LIST USERS"),
        execute(&prepared),
        batch("INSERT INTO walk.t (k, v) VALUES (2, 2)"),
        register(),
    ];
    // Each request is refused until the server closes the connection.
    let mut requests = requests.iter().cycle();
    while let Some(request) = requests.next().filter(|request| walk.ann.0.write_all(request).is_ok())
        && let Ok(answer) = walk.ann.recv()
    {
        assert_unauthorized(&answer, &format!("opcode {}", request[4]));
        assert_in_time("the connection is closed", dropped, Duration::from_secs(5));
        std::thread::sleep(Duration::from_millis(10));
    }
    let refused = RawCqlConnection::log_in(walk.server.cql(), "ann", PASSWORD);
    assert!(refused.is_err(), "a dropped user has logged in");
}

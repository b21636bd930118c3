//! Tests the programs in `examples`, which run unchanged.
//!
//! `users.py` and `lock.py` connect to the default ports. The tests of these programs therefore run one at a time. Outside
//! CI, they are skipped if one of the ports is in use, as it is while the node of the README's first command runs.

use std::{
    net::{TcpListener, UdpSocket},
    process::Command,
    time::Duration,
};

use crate::{
    harness::{
        Program, Server, ServerOptions, TestDir, eventually, ports, program, root, server::binary,
        skip_outside_ci,
    },
    need_python,
};

/// Time limit for all other tests that use the default ports.
const TURN_LIMIT: Duration = Duration::from_secs(600);

/// Starts a server at the default ports. The returned reservation keeps other tests from using these ports.
/// If a port is in use, marks the test as skipped and returns `None`.
pub(crate) fn at_default_ports(name: &str) -> Option<(UdpSocket, Server)> {
    let turn = eventually("no other test uses the default ports", TURN_LIMIT, || ports::reserve(9042));
    for port in [9042, 2181, 2379, 9092, 7070] {
        if let Err(error) = TcpListener::bind(("127.0.0.1", port)) {
            skip_outside_ci(&format!("stop the program that has the default port {port}: {error}"));
            return None;
        }
    }
    Some((turn, ServerOptions::new(name).default_ports().start()))
}

#[test]
fn the_cassandra_program_prints_alice() {
    need_python!();
    let Some((_turn, server)) = at_default_ports("users") else { return };
    let output = Program::run(&server, "users.py", &[]);
    assert_eq!(output.len(), 1, "{output:?}");
    let (id, rest) = output[0].split_once(' ').unwrap();
    assert_eq!(rest, "Alice 30");
    let groups: Vec<usize> = id.split('-').map(str::len).collect();
    assert_eq!(groups, [8, 4, 4, 4, 12], "a UUID: {id}");
    assert!(id.chars().all(|c| c == '-' || c.is_ascii_hexdigit()), "a UUID: {id}");
}

#[test]
fn the_cassandra_program_finds_its_earlier_rows_after_a_server_crash() {
    need_python!();
    let Some((_turn, mut server)) = at_default_ports("users-again") else { return };
    let first = Program::run(&server, "users.py", &[]);
    server.kill();
    server.restart();
    let second = Program::run(&server, "users.py", &[]);
    assert_eq!(second.len(), 2);
    assert!(second.contains(&first[0]), "{first:?} in {second:?}");
}

#[test]
fn the_shop_prints_what_its_page_shows() {
    need_python!();
    let server = Server::start("shop");
    let page = include_str!("../../../../examples/shop/README.md");
    let steps = Vec::from_iter(page.split("```").nth(1).unwrap().split("$ python examples/").skip(1));
    assert_eq!(steps.len(), 6);
    for step in steps {
        let (command, output) = step.split_once('\n').unwrap();
        let words = Vec::from_iter(command.split(' '));
        assert_eq!(Program::run(&server, words[0], &words[1..]), Vec::from_iter(output.lines()), "{command}");
    }
}

#[test]
fn the_zookeeper_program_takes_its_lock() {
    need_python!();
    let Some((_turn, server)) = at_default_ports("lock-program") else { return };
    assert_eq!(Program::run(&server, "lock.py", &[]), ["Lock acquired"]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_lock_holder_that_was_paused_past_its_session_cannot_write() {
    need_python!();
    let server = Server::start("fencing");
    let (cql, zookeeper) = (server.cql().to_string(), server.zookeeper().to_string());
    let worker = |name: &str, work: &str| {
        let args =
            ["--name", name, "--work", work, "--session", "4", "--cql", &cql, "--zookeeper", &zookeeper];
        Program::start(&server, "fencing.py", &args)
    };
    let soon = Duration::from_secs(30);

    let mut alice = worker("alice", "1");
    let token: i64 = alice.expect("alice holds the lock, token", soon).parse().unwrap();
    alice.signal("STOP");
    // Bob gets the lock when Alice's session has expired.
    let mut bob = worker("bob", "0");
    let newer: i64 = bob.expect("bob holds the lock, token", soon).parse().unwrap();
    assert!(newer > token, "a later holder has a larger token");
    bob.expect(&format!("bob wrote with token {newer}"), soon);
    bob.finish();

    alice.signal("CONT");
    alice.expect(&format!("alice is rejected: token {token} is older than {newer}"), soon);

    // A lock holder that was not paused can write.
    let mut carol = worker("carol", "0");
    carol.expect("carol holds the lock", soon);
    carol.expect("carol wrote with token", soon);
}

#[test]
fn the_kafka_program_continues_after_its_earlier_event() {
    need_python!();
    let Some((_turn, server)) = at_default_ports("events") else { return };
    for offset in 0..2 {
        assert_eq!(Program::run(&server, "events.py", &[]), [format!("{offset} alice signed up")]);
    }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_fixtures_for_pytest_give_each_test_its_own_node() {
    let Some(python) = program::interpreter() else { return };
    let (programs, scratch) = (root().join("tests/integration/python"), TestDir::new("fixtures"));
    let mut command = Command::new(python);
    command.args(["-B", "-m", "pytest", "-p", "no:cacheprovider", "-p", "holdfast.fixtures"]);
    command.arg(programs.join("several_protocols/python_package.py"));
    command.env("PYTHONPATH", std::env::join_paths([root().join("deploy/python"), programs]).unwrap());
    command.env("HOLDFAST_BIN", binary()).env("TMPDIR", scratch.path()).env("PYTHONDONTWRITEBYTECODE", "1");
    Program::start_command("pytest", command).finish();
}

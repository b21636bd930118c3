//! Tests the keys of etcd in transactions of SQL. The test of histories checks them while nodes fail.

use super::passes;
use crate::{
    harness::{Program, Server, cluster::LIMIT},
    need_python,
};

#[test]
#[ignore = "cargo xtask test --more"]
fn a_transaction_reads_and_changes_keys_and_commits_only_if_they_still_stand() {
    passes("postgresql/etcd_keys.py");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_client_that_was_paused_past_its_lease_writes_neither_order_nor_event() {
    need_python!();
    let server = Server::start("order");
    let [sql, etcd, kafka] =
        [server.postgresql(), server.etcd(), server.address("kafka")].map(|it| it.to_string());
    let customer = |name, work| {
        let addresses = ["--postgresql", &sql, "--etcd", &etcd, "--kafka", &kafka];
        let arguments = [addresses, ["--name", name, "--work", work, "--lease", "4"]].concat();
        Program::start(&server, "order.py", &arguments)
    };

    let mut alice = customer("alice", "3");
    alice.expect("alice holds the lock", LIMIT);
    alice.signal("STOP");
    let mut bob = customer("bob", "0");
    bob.expect("bob holds the lock", LIMIT);
    bob.expect("bob has written the order 2", LIMIT);
    bob.finish();
    alice.signal("CONT");
    alice.expect("alice has lost the lock", LIMIT);

    assert_eq!(Program::run(&server, "postgresql/orders.py", &[]), [r#"{"order": 2, "customer": "bob"}"#]);
}

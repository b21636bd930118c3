//! Tests that no operation of any protocol works without a login, without a permission, or after it was revoked.
//!
//! The lists of operations are compared with the server's source code. A new operation fails these tests until it has a
//! line here. `kafka.rs` has this test for Kafka. `postgresql.rs` tests a fixed list of SQL statements.

mod cql;
mod etcd;
mod http;
mod zookeeper;

use std::collections::BTreeSet;

use crate::harness::source;

/// Checks that a list has exactly the operations that the server knows.
fn assert_complete<'a>(listed: impl Iterator<Item = &'a str>, known: &BTreeSet<String>) {
    let listed: BTreeSet<String> = listed.map(str::to_owned).collect();
    assert!(!known.is_empty());
    assert_eq!(
        &listed, known,
        "left: operations that this test knows; right: those in the server's source code"
    );
}

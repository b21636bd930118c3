//! Tests that no operation of any protocol works without a login, without a permission, or after it was revoked.
//!
//! The lists of operations are compared with the server's source code. A new operation fails these tests until it has a
//! line here. `kafka.rs` has this test for Kafka. `postgresql.rs` tests a fixed list of SQL statements.

mod cql;
mod etcd;
mod http;
mod zookeeper;

use std::{collections::BTreeSet, fs};

use crate::harness::root;

/// Returns a part of a source file: the text between `start` and `end`.
pub(crate) fn source(path: &str, start: &str, end: &str) -> String {
    let text = fs::read_to_string(root().join(path)).unwrap();
    let part = text.split_once(start).and_then(|(_, rest)| rest.split_once(end));
    part.unwrap_or_else(|| panic!("{path} has no `{start}`")).0.to_owned()
}

/// Checks that a list has exactly the operations that the server knows.
fn assert_complete<'a>(listed: impl Iterator<Item = &'a str>, known: &BTreeSet<String>) {
    let listed: BTreeSet<String> = listed.map(str::to_owned).collect();
    assert!(!known.is_empty());
    assert_eq!(
        &listed, known,
        "left: operations that this test knows; right: those in the server's source code"
    );
}

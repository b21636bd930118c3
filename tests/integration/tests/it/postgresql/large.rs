//! Tests transactions that are prepared in parts. The simulator tests them while nodes fail.

use super::{is_installed, output_of, psql};
use crate::{
    harness::{Program, ServerOptions, cluster::tool},
    need_python,
};

#[test]
fn other_clients_see_all_of_a_large_transaction_or_nothing() {
    need_python!();
    let mut server = ServerOptions::new("large").large_files().start();
    assert_eq!(Program::run(&server, "postgresql_large.py", &["20000", "4"]), ["done"]);

    let checked = tool(&["check", "sql", "--json"], server.http());
    assert!(checked.0, "{}", checked.1);
    server.kill();
    server.restart();
    assert_eq!(tool(&["check", "sql", "--json"], server.http()), checked);
}

#[test]
fn a_transaction_beyond_its_memory_changes_nothing() {
    if !is_installed("psql") {
        return;
    }
    let server =
        ServerOptions::new("too-large").flags(&["--set", "postgresql.query_memory_bytes=16777216"]).start();
    psql(&server, "CREATE TABLE t (v text)");
    let inserts = "INSERT INTO t SELECT repeat('x', 100000) FROM generate_series(1, 20);".repeat(10);
    let (_, error) =
        output_of(server.postgresql(), "psql", &["--set=VERBOSITY=verbose", "--command", &inserts]);
    assert!(error.contains("53200"), "{error}");
    assert_eq!(psql(&server, "SELECT count(*) FROM t"), "0\n");
}

//! Tests transactions that are prepared in parts. The simulator tests them while nodes fail.

use super::{is_installed, output_of, psql};
use crate::{
    harness::{Program, ServerOptions, cluster::tool},
    need_python,
};

#[test]
#[ignore = "cargo xtask test --long clients"]
fn other_clients_see_all_of_a_large_transaction_or_nothing() {
    need_python!();
    let mut server = ServerOptions::new("large").large_files().start();
    assert_eq!(Program::run(&server, "postgresql/large.py", &["20000", "4"]), ["done"]);

    let checked = tool(&["check", "sql", "--json"], server.http());
    assert!(checked.0, "{}", checked.1);
    server.kill();
    server.restart();
    assert_eq!(tool(&["check", "sql", "--json"], server.http()), checked);
}

#[test]
fn a_transaction_can_exceed_its_memory() {
    if !is_installed("psql") {
        return;
    }
    let server =
        ServerOptions::new("too-large").flags(&["--set", "postgresql.query_memory_bytes=16777216"]).start();
    psql(&server, "CREATE TABLE t (v text)");
    let inserts = "INSERT INTO t SELECT repeat('x', 100000) FROM generate_series(1, 20);".repeat(10);
    psql(&server, &inserts);
    assert_eq!(psql(&server, "SELECT count(*) FROM t"), "200\n");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_copies_of_large_values_count_for_their_statements() {
    const LIMIT_BYTES: u64 = 512 << 20;
    if !is_installed("psql") {
        return;
    }
    let setting = format!("postgresql.query_memory_bytes={LIMIT_BYTES}");
    let server = ServerOptions::new("large-values").flags(&["--set", &setting]).start();
    let text = "SELECT octet_length(repeat('x', 40000000 + n)) FROM generate_series(1, 5) n";
    psql(&server, "SELECT 1");
    let (address, before) = (server.postgresql(), server.peak_resident_bytes());
    std::thread::scope(|scope| {
        for _ in 0..16 {
            scope.spawn(|| {
                let (has_succeeded, output) = output_of(address, "psql", &["--command", text]);
                assert!(has_succeeded || output.contains("out of memory"), "{output}");
            });
        }
    });
    let grown = server.peak_resident_bytes() - before;
    // The allocator returns freed memory only after a delay.
    assert!(grown < LIMIT_BYTES * 3 / 2, "{} MiB", grown >> 20);
}

//! Interrupts a statement that has spilled its changes, at several points of its run. It must leave all of them or none.

use std::{thread, time::Instant};

use super::{is_installed, output_of, psql};
use crate::harness::{
    Server, ServerOptions,
    cluster::{LIMIT, tool},
    eventually, http,
    server::can_mount,
    skip,
};

const ROWS: u32 = 100_000;
const UPDATE: &str = "UPDATE t SET n = n + 1";
const POINTS: u32 = 6;

/// Calls `interrupt` during each update, and keeps its result until the update has ended.
fn check<Fault>(options: ServerOptions, interrupt: impl Fn(&mut Server) -> Fault) {
    if !is_installed("psql") {
        return;
    }
    let mut server = options.flags(&["--set", "postgresql.query_memory_bytes=67108864"]).start();
    psql(&server, "CREATE TABLE t (id int PRIMARY KEY, n int, v text); CREATE INDEX ON t (n)");
    psql(&server, &format!("INSERT INTO t SELECT x, 0, repeat('a', 300) FROM generate_series(1, {ROWS}) x"));
    psql(&server, &format!("ALTER TABLE t SPLIT AT VALUES ({})", ROWS / 2));
    let began = Instant::now();
    psql(&server, UPDATE);
    let (duration, mut updates) = (began.elapsed(), 1);
    assert!(http::metric(server.http(), "holdfast_sql_spilled_bytes_total") > 1e7);

    for point in 1..=POINTS {
        let (address, arguments) = (server.postgresql(), ["--set=VERBOSITY=sqlstate", "--command", UPDATE]);
        let update = thread::spawn(move || output_of(address, "psql", &arguments));
        thread::sleep(duration * point / (POINTS + 1));
        let fault = interrupt(&mut server);
        let (has_succeeded, answer) = update.join().unwrap();
        drop(fault);
        eventually("the rows can be written again", LIMIT, || {
            let write = format!("UPDATE t SET v = '' WHERE id IN (1, {ROWS})");
            output_of(server.postgresql(), "psql", &["--command", &write]).0.then_some(())
        });
        let rows = psql(&server, "SELECT n, count(*) FROM t GROUP BY n");
        let is_unknown = ["40003", "08007", "connection"].iter().any(|sign| answer.contains(sign));
        updates += u32::from(has_succeeded || (is_unknown && rows != format!("{updates}|{ROWS}\n")));
        assert_eq!(rows, format!("{updates}|{ROWS}\n"), "{answer}");
        eventually("all temporary files are closed", LIMIT, || {
            (http::metric(server.http(), "holdfast_sql_temporary_bytes") == 0.0).then_some(())
        });
    }
    assert!(updates <= POINTS, "no update was interrupted");
    let (is_consistent, report) = tool(&["check", "sql"], server.http());
    assert!(is_consistent, "{report}");
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn a_kill_leaves_all_changes_or_none() {
    check(ServerOptions::new("large-killed").large_files(), |server| {
        server.kill();
        server.restart();
    });
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn a_cancel_leaves_all_changes_or_none() {
    let cancel = format!("SELECT pg_cancel_backend(pid) FROM pg_stat_activity WHERE query = '{UPDATE}'");
    check(ServerOptions::new("large-canceled").large_files(), |server| psql(server, &cancel));
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn a_full_disk_leaves_all_changes_or_none() {
    if !can_mount() {
        return skip("a test cannot mount a disk: user namespaces are disabled");
    }
    check(ServerOptions::new("large-full").disk_of(1 << 30), |server| server.fill_disk());
}

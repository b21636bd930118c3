//! Tests clients of PostgreSQL: psycopg, asyncpg, SQLAlchemy, Alembic, Django, `psql` and `pgbench`, and messages
//! without a client. `tls.rs` tests them with TLS.

mod drivers;
mod etcd;
mod interrupted;
mod large;
mod outbox;
mod ranges;
mod streams;

use std::{net::SocketAddr, process::Command, time::Duration};

use crate::{
    harness::{
        Program, Server, ServerOptions,
        cluster::{Cluster, LIMIT, await_health, tool},
        http,
        program::interpreter_of,
        server::verify,
        signal, skip,
        users::{ADMIN, PASSWORD, operate, text},
    },
    need_python,
};

/// Runs a Python program against a new server. The program must print `done`.
fn passes(program: &str) {
    need_python!();
    assert_eq!(Program::run(&Server::start(program), program, &[]), ["done"]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn copy_is_one_statement_and_has_the_options_of_postgresql() {
    passes("postgresql/copy_statements.py");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn roles_count_without_logins_and_change_only_with_a_commit() {
    passes("postgresql/roles.py");
}

#[test]
fn psycopg_works() {
    passes("postgresql/with_psycopg.py");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn asyncpg_works() {
    passes("postgresql/with_asyncpg.py");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn sqlalchemy_stores_objects_and_reflects_the_schema() {
    passes("postgresql/with_sqlalchemy.py");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn alembic_migrates_up_and_down() {
    passes("postgresql/with_alembic.py");
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn django_migrates_and_runs_the_tests_of_a_project() {
    passes("postgresql/with_django.py");
}

#[test]
fn row_locks_and_isolation_levels_behave_as_in_postgresql() {
    passes("postgresql/locks.py");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn rare_messages_are_answered_and_wrong_ones_do_no_harm() {
    passes("postgresql/wire.py");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn long_work_can_be_stopped_and_its_panic_closes_only_its_connection() {
    need_python!();
    let mut server = ServerOptions::new("postgresql-long-work").program("holdfast").start();
    let mut program = Program::start(&server, "postgresql/long_work.py", &[]);
    program.expect("restart", LIMIT);
    server.kill();
    server.set_environment(&[
        ("HOLDFAST_PANIC", "contain"),
        ("HOLDFAST_INJECT_PANICS", "postgresql statement thread"),
    ]);
    server.restart();
    program.tell("restarted");
    assert_eq!(program.finish().last().unwrap(), "done");
    assert_eq!(http::metric(server.http(), "holdfast_panics_total"), 1.0);
}

#[test]
fn committed_rows_survive_a_kill_and_a_stop() {
    need_python!();
    let mut server = Server::start("postgresql-restarts");
    let mut program = Program::start(&server, "postgresql/restarts.py", &[]);
    program.expect("kill", LIMIT);
    server.kill();
    server.restart();
    program.tell("restarted");
    program.expect("stop", LIMIT);
    assert!(server.stop("TERM").success());
    assert_eq!(verify(server.data()).0, 0);
    server.restart();
    program.tell("restarted");
    assert_eq!(program.finish().last().unwrap(), "done");
}

#[test]
fn every_statement_needs_a_login_and_a_permission() {
    need_python!();
    let server = Server::start_with_users("postgresql-logins");
    operate(&server, &["user", "add", "ann"]);
    let mut program = Program::start(&server, "postgresql/logins.py", &[ADMIN, PASSWORD]);
    program.expect("grant", LIMIT);
    crate::harness::eventually("the audit log has the refusals", LIMIT, || {
        let log = std::fs::read_to_string(server.data().join("audit/audit.jsonl")).unwrap();
        ["postgres/public/mine", "topic/mine", "keys:/mine/a"].iter().all(|it| log.contains(it)).then_some(())
    });
    operate(&server, &["grant", "ann", "read,write", "data:postgresql:postgres/public/mine"]);
    operate(&server, &["grant", "ann", "read", "data:postgresql:postgres/public/shared"]);
    operate(&server, &["grant", "ann", "write", "data:kafka:topic/mine*"]);
    operate(&server, &["grant", "ann", "read", "data:kafka:topic/shared"]);
    operate(&server, &["grant", "ann", "read,write", "keys:/mine/*"]);
    operate(&server, &["grant", "ann", "read", "keys:/shared"]);
    program.tell("granted");
    program.expect("revoke", LIMIT);
    operate(&server, &["revoke", "ann", "read", "data:postgresql:postgres/public/shared"]);
    program.tell("revoked");
    program.expect("drop", LIMIT);
    let checked = operate(&server, &["check", "sql", "--json"]);
    assert!(checked.contains(r#""table":"postgres/public/secret""#), "{checked}");
    operate(&server, &["user", "drop", "ann"]);
    program.tell("dropped");
    assert_eq!(program.finish().last().unwrap(), "done");
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn a_row_lock_never_has_two_holders_that_commit() {
    need_python!();
    let cluster = Cluster::start("postgresql-lost-locks", &["a", "b", "c"]);
    let mut program = Program::start(&cluster.nodes[0], "postgresql/lost_locks.py", &[]);
    program.expect("move", LIMIT);
    let (has_moved, output) = tool(&["move-leaders"], cluster.nodes[cluster.leader("sql")].http());
    assert!(has_moved, "{output}");
    program.tell("moved");
    assert_eq!(program.finish().last().unwrap(), "done");
}

/// Waits until `transfer.py` has made further transfers, and has checked all balances after them.
fn expect_transfers(program: &mut Program) {
    while !program.is_silent_for(Duration::ZERO) {}
    for _ in 0..2 {
        program.expect("total 1000 after", LIMIT);
    }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn no_transfer_is_lost_while_each_of_three_nodes_is_killed() {
    need_python!();
    let mut cluster = Cluster::start("postgresql-three", &["a", "b", "c"]);
    let addresses: Vec<String> = cluster.nodes.iter().map(|node| node.postgresql().to_string()).collect();
    let addresses: Vec<&str> = addresses.iter().map(String::as_str).collect();
    let mut program = Program::start(&cluster.nodes[0], "transfer.py", &addresses);
    (0..3).for_each(|_| drop(program.expect("range ", LIMIT)));
    expect_transfers(&mut program);
    if is_installed("psql") {
        crate::harness::eventually("the accounts have two leaders", LIMIT, || {
            matches!(&ranges::ranges_of(&cluster.nodes[0], "accounts")[..], [(first, _), (second, _)] if first != second).then_some(())
        });
    }
    let leader = cluster.leader("sql");
    for number in [leader, (leader + 1) % 3, (leader + 2) % 3] {
        let node = &mut cluster.nodes[number];
        node.kill();
        expect_transfers(&mut program);
        node.restart();
        let (is_healthy, output) = tool(&["status", "--wait", "60"], node.http());
        assert!(is_healthy, "{output}");
    }
    expect_transfers(&mut program);
    for node in &cluster.nodes {
        let (is_sound, output) = tool(&["check", "sql"], node.http());
        assert!(is_sound && output.contains("/public/"), "{output}");
    }
    program.close_input();
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn sessions_on_all_nodes_share_locks_and_advisory_ones_outlast_the_leader() {
    need_python!();
    let mut cluster = Cluster::start("postgresql-contention", &["a", "b", "c"]);
    let leader = cluster.leader("sql");
    let addresses = [0, 1, 2].map(|distance| cluster.nodes[(leader + distance) % 3].postgresql().to_string());
    let addresses = addresses.each_ref().map(String::as_str);
    let mut program = Program::start(&cluster.nodes[0], "postgresql/contention.py", &addresses);
    program.expect("kill", 3 * LIMIT);
    cluster.nodes[leader].kill();
    program.tell("done");
    program.expect("restart", 2 * LIMIT);
    cluster.nodes[leader].restart();
    let holder = &mut cluster.nodes[(leader + 2) % 3];
    holder.kill();
    holder.restart();
    program.tell("done");
    assert_eq!(program.finish().last().unwrap(), "done");
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn listeners_get_each_notification_once_and_in_order_while_the_leader_is_killed() {
    need_python!();
    let mut cluster = Cluster::start("postgresql-notifications", &["a", "b", "c"]);
    let leader = cluster.leader("sql");
    let addresses = [0, 1, 2].map(|distance| cluster.nodes[(leader + distance) % 3].postgresql().to_string());
    let mut program = Program::start(
        &cluster.nodes[0],
        "postgresql/notifications.py",
        &addresses.each_ref().map(String::as_str),
    );
    program.expect("kill", 3 * LIMIT);
    let metric = |name| http::metric(cluster.nodes[(leader + 1) % 3].http(), &format!("holdfast_sql_{name}"));
    assert!(metric("listeners") >= 1.0 && metric("notifications_delivered_total") >= 50.0);
    assert!(metric("listeners_disconnected_total") >= 1.0);
    cluster.nodes[leader].kill();
    program.tell("done");
    assert_eq!(program.finish().last().unwrap(), "done");
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn procrastinate_runs_each_job_once_while_the_leader_is_killed() {
    let Some(python) = interpreter_of("HOLDFAST_PROCRASTINATE", "procrastinate") else { return };
    let mut cluster = Cluster::start("postgresql-queues", &["a", "b", "c"]);
    let addresses = [0, 1, 2].map(|node| cluster.nodes[node].postgresql().to_string());
    let args = ["procrastinate", python.to_str().unwrap(), &addresses[0], &addresses[1], &addresses[2]];
    let mut program = Program::start_in(
        &python,
        &cluster.nodes[0],
        "postgresql/queues.py",
        &args,
        &[("HOLDFAST_FAILOVER", "1")],
    );
    program.expect("kill the leader", 3 * LIMIT);
    let leader = cluster.leader("sql");
    cluster.nodes[leader].kill();
    program.tell("done");
    assert_eq!(program.finish().last().unwrap(), "done");
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn a_database_moves_in_and_out_with_pg_dump() {
    if is_installed("pg_dump") {
        passes("postgresql/dump.py");
    }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn pg_dump_moves_a_database_from_postgresql_and_back_unchanged() {
    need_python!();
    if is_installed("/usr/lib/postgresql/15/bin/initdb") {
        let server = Server::start("postgresql-round-trip");
        assert_eq!(Program::run(&server, "postgresql/dump.py", &["postgresql"]), ["done"]);
    }
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn random_schemas_are_restored_from_their_dumps() {
    need_python!();
    if is_installed("pg_dump") && is_installed("psql") {
        let server = Server::start("postgresql-random-dumps");
        assert_eq!(Program::run(&server, "postgresql/random_dumps.py", &["1", "20"]), ["done"]);
    }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn asyncpg_and_sqlalchemy_work_on_followers() {
    need_python!();
    let cluster = Cluster::start("postgresql-followers", &["a", "b", "c"]);
    let leader = cluster.leader("sql");
    // The first program expects that the database has no other tables.
    for (distance, program) in [(1, "postgresql/with_sqlalchemy.py"), (2, "postgresql/with_asyncpg.py")] {
        assert_eq!(Program::run(&cluster.nodes[(leader + distance) % 3], program, &[]), ["done"]);
    }
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn histories_have_no_anomalies_while_leaders_are_killed_paused_and_cut_off() {
    need_python!();
    let mut cluster = Cluster::start("postgresql-histories", &["a", "b", "c"]);
    let addresses = cluster.nodes.iter().flat_map(|node| [node.postgresql(), node.etcd()]);
    let addresses: Vec<String> = addresses.map(|address| address.to_string()).collect();
    let addresses: Vec<&str> = addresses.iter().map(String::as_str).collect();
    let mut program = Program::start(&cluster.nodes[0], "postgresql/histories.py", &addresses);
    let mut expect_commits = || {
        program.tell("commit");
        program.expect("committed", LIMIT);
    };
    for fault in ["kill", "pause", "partition"] {
        expect_commits();
        let leader = cluster.leader("sql");
        match fault {
            "kill" => cluster.nodes[leader].kill(),
            "pause" => signal(cluster.nodes[leader].pid(), "STOP"),
            _ => cluster.proxy_network.part(&[leader], &[(leader + 1) % 3, (leader + 2) % 3]),
        }
        expect_commits();
        match fault {
            "kill" => cluster.nodes[leader].restart(),
            "pause" => signal(cluster.nodes[leader].pid(), "CONT"),
            _ => cluster.proxy_network.heal(),
        }
        await_health(&cluster.nodes[leader]);
    }
    for node in &mut cluster.nodes {
        node.kill();
        expect_commits();
        node.restart();
        await_health(node);
    }
    expect_commits();
    assert_eq!(program.close_input().last().unwrap(), "done");
}

/// Returns whether a program of PostgreSQL is installed. Otherwise marks the test as skipped.
fn is_installed(program: &str) -> bool {
    let is_installed =
        Command::new(program).arg("--version").output().is_ok_and(|output| output.status.success());
    if !is_installed {
        skip(&format!("`{program}` is missing; on Debian, the package `postgresql` has it"));
    }
    is_installed
}

/// Runs a program of PostgreSQL, which must succeed. Returns its output.
fn run(server: &Server, program: &str, arguments: &[&str]) -> String {
    let (has_succeeded, output) = output_of(server.postgresql(), program, arguments);
    assert!(has_succeeded, "{program} {arguments:?}: {output}");
    output
}

/// Runs a program of PostgreSQL. Returns whether it has succeeded, and its output.
fn output_of(address: SocketAddr, program: &str, arguments: &[&str]) -> (bool, String) {
    let (host, port) = (address.ip().to_string(), address.port().to_string());
    let variables = [
        ("PGHOST", &*host),
        ("PGPORT", &*port),
        ("PGUSER", "postgres"),
        ("PGDATABASE", "postgres"),
        ("LC_ALL", "C"),
    ];
    let output = Command::new(program).args(arguments).envs(variables).output().unwrap();
    (output.status.success(), text(&output))
}

fn psql(server: &Server, command: &str) -> String {
    run(server, "psql", &["--no-psqlrc", "--no-align", "--tuples-only", "--command", command])
}

#[test]
#[ignore = "cargo xtask test --more"]
fn psql_stores_rows_and_describes_tables() {
    if !is_installed("psql") {
        return;
    }
    let server = Server::start("psql");
    psql(&server, "CREATE TABLE users (id serial PRIMARY KEY, name varchar(20) NOT NULL UNIQUE)");
    assert_eq!(psql(&server, "INSERT INTO users (name) VALUES ('ann'), ('bob')"), "INSERT 0 2\n");
    assert_eq!(psql(&server, "SELECT * FROM users ORDER BY id"), "1|ann\n2|bob\n");
    assert!(psql(&server, r"\dt").starts_with("public|users|table|"));
    assert!(psql(&server, r"\l").starts_with("postgres|"));
    let description = run(&server, "psql", &["--no-psqlrc", "--command", r"\d users"]);
    for part in ["character varying(20)", "nextval('users_id_seq'::regclass)", "PRIMARY KEY, btree (id)"] {
        assert!(description.contains(part), "{description}");
    }
    let (_, metrics) = http::get(server.http(), "/metrics").unwrap();
    assert!(metrics.contains(r#"requests_total{protocol="postgresql",op="StartupMessage"} 6"#), "{metrics}");
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn pgbench_initializes_its_tables_and_keeps_their_sums_equal() {
    if !is_installed("pgbench") || !is_installed("psql") {
        return;
    }
    let server = Server::start("pgbench");
    run(&server, "pgbench", &["--initialize", "--quiet"]);
    for mode in ["simple", "prepared"] {
        let output =
            run(&server, "pgbench", &["--no-vacuum", "--client=4", "--transactions=25", "--protocol", mode]);
        assert!(output.contains("processed: 100/100"), "{output}");
    }
    let sum = psql(&server, "SELECT sum(delta) FROM pgbench_history");
    for (column, table) in [("abalance", "accounts"), ("tbalance", "tellers"), ("bbalance", "branches")] {
        assert_eq!(psql(&server, &format!("SELECT sum({column}) FROM pgbench_{table}")), sum, "{table}");
    }
}

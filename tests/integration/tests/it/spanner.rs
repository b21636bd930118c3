//! Tests Spanner's API with Google's Python client.
//!
//! The promises that hold for all protocols are in `promises.rs`. The client's own tests are `cargo xtask suite python-spanner`.

use crate::harness::{
    Program, Server, ServerOptions,
    cluster::{Cluster, LIMIT, await_health, tool},
    program::interpreter_of,
    users::{ADMIN, PASSWORD, add_keys, operate},
};

/// Starts a program with Spanner's client, or skips the test.
fn start(server: &Server, name: &str, args: &[&str]) -> Option<Program> {
    let (python, address) =
        (interpreter_of("HOLDFAST_SPANNER_PYTHON", "spanner")?, server.address("spanner").to_string());
    Some(Program::start_in(&python, server, name, args, &[("SPANNER_EMULATOR_HOST", &address)]))
}

fn run(server: &Server, name: &str, args: &[&str]) {
    if let Some(program) = start(server, name, args) {
        assert_eq!(program.finish(), ["done"]);
    }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_example_finds_its_earlier_rows_after_a_crash() {
    let mut server = Server::start("spanner-example");
    for plays in 1..=2 {
        let Some(program) = start(&server, "singers.py", &[]) else { return };
        assert_eq!(program.finish(), [format!("Marc Richards: {plays}"), "Catalina Smith: 0".to_owned()]);
        server.kill();
        server.restart();
    }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn rows_and_codes_are_those_of_the_emulator() {
    run(&Server::start("spanner-cases"), "spanner/cases.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_answers_to_googlesql_are_those_of_the_emulator() {
    run(&Server::start("spanner-googlesql"), "spanner/googlesql.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn sqlalchemy_creates_fills_and_reflects_its_tables() {
    run(&Server::start("spanner-sqlalchemy"), "spanner/with_sqlalchemy.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn data_leaves_in_partitions_and_change_streams() {
    let server = ServerOptions::new("spanner-bulk").config("[spanner]\nrow_deletion_interval_s = 1").start();
    run(&server, "spanner/bulk.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_python_client_uses_the_operations_and_bad_input_is_refused() {
    run(&Server::start("spanner-api"), "spanner/api.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn the_rest_api_has_all_methods() {
    run(&Server::start("spanner-rest"), "spanner/rest.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn results_are_exact_although_their_connection_is_cut() {
    run(&Server::start("spanner-streams"), "spanner/streams.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn all_programs_pass_with_their_tables_outside_the_first_range() {
    crate::need_python!();
    for program in ["api", "bulk", "cases", "googlesql", "rest", "streams", "with_sqlalchemy"] {
        let interval_s = if program == "bulk" { 1 } else { 3_600 };
        let setting = format!("spanner.row_deletion_interval_s={interval_s}");
        let server =
            ServerOptions::new(&format!("spanner-split-{program}")).flags(&["--set", &setting]).start();
        Program::run(&server, "postgresql/split.py", &[]);
        run(&server, &format!("spanner/{program}.py"), &[]);
    }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn every_call_needs_a_login_and_the_privileges_of_sql() {
    let server = ServerOptions::new("spanner-logins").requires_login().start();
    operate(&server, &["user", "add", ADMIN, "--superuser"]);
    ["reader", "stranger", "writer"].iter().for_each(|user| drop(operate(&server, &["user", "add", user])));
    [ADMIN, "reader", "stranger", "writer"].iter().for_each(|user| add_keys(&server, user));
    operate(&server, &["grant", "reader", "read", "data:postgresql:test.test.logins/*"]);
    operate(&server, &["grant", "writer", "all", "data:postgresql:test.test.logins/*"]);
    run(&server, "spanner/logins.py", &[ADMIN, PASSWORD]);
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn no_update_is_lost_or_repeated_while_each_of_three_nodes_is_killed() {
    let mut cluster = Cluster::start("spanner-three", &["a", "b", "c"]);
    let addresses = ["spanner", "postgresql"].map(|protocol| {
        Vec::from_iter(cluster.nodes.iter().map(|node| node.address(protocol).to_string())).join(",")
    });
    let Some(mut program) = start(&cluster.nodes[0], "spanner/counters.py", &[&addresses[0], &addresses[1]])
    else {
        return;
    };
    let mut expect_commits = || {
        program.tell("advance");
        program.expect("advanced", 4 * LIMIT);
    };
    expect_commits();
    let leader = cluster.leader("sql");
    for number in [leader, (leader + 1) % 3, (leader + 2) % 3] {
        let node = &mut cluster.nodes[number];
        node.kill();
        expect_commits();
        node.restart();
        await_health(node);
    }
    assert_eq!(program.close_input().last().map(String::as_str), Some("done"));
    let (is_sound, output) = tool(&["check", "sql"], cluster.nodes[0].http());
    assert!(is_sound && output.contains("/public/"), "{output}");
}

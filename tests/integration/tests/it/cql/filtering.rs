//! Tests SELECT statements that Cassandra rejects without ALLOW FILTERING, and keyspaces with more replicas than nodes.

use crate::{
    harness::{Program, Server, ServerOptions},
    need_python,
};

fn filtering(rule: &str, server: &Server) {
    let output = Program::run(server, "cql/filtering.py", &[rule]);
    assert_eq!(output.last().map(String::as_str), Some("done"));
}

#[test]
#[ignore = "cargo xtask test --more"]
fn by_default_the_result_is_complete_and_has_a_warning() {
    need_python!();
    filtering("bounded", &Server::start("filtering-default"));
}

#[test]
fn the_strict_setting_rejects_as_cassandra_does() {
    need_python!();
    filtering(
        "strict",
        &ServerOptions::new("filtering-strict").flags(&["--set", "cql.filtering=strict"]).start(),
    );
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_strict_setting_works_in_a_settings_file() {
    need_python!();
    filtering(
        "strict",
        &ServerOptions::new("filtering-file").config("[cql]\nfiltering = \"strict\"\n").start(),
    );
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_query_over_the_limits_is_rejected_without_a_partial_result() {
    need_python!();
    let flags = ["--set", "cql.filtering_rows=150"];
    filtering("over-budget", &ServerOptions::new("filtering-budget").flags(&flags).start());
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_permissive_setting_ignores_the_limits() {
    need_python!();
    let flags = ["--set", "cql.filtering=permissive", "--set", "cql.filtering_rows=150"];
    filtering("permissive", &ServerOptions::new("filtering-permissive").flags(&flags).start());
}

#[test]
#[ignore = "cargo xtask test --more"]
fn three_replicas_on_one_node_give_a_warning_and_count_as_one_alive() {
    need_python!();
    let server = Server::start("consistency");
    assert_eq!(Program::run(&server, "cql/consistency.py", &[]), ["done"]);
}

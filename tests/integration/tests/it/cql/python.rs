//! Tests the Cassandra driver that most Python programs use, with its default settings.

use std::time::Duration;

use crate::{
    harness::{Program, Server, cluster::Cluster},
    need_python,
};

fn passes(name: &str, program: &str, args: &[&str]) {
    let server = Server::start(name);
    assert!(!Program::run(&server, program, args).is_empty());
}

#[test]
fn every_native_type_is_stored_unchanged_and_sorted_correctly() {
    need_python!();
    passes("cql-types", "cql/native_types.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn timestamps_expiry_and_slices_work_as_in_cassandra() {
    need_python!();
    passes("cql-rows", "cql/rows.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn results_of_several_pages_are_complete() {
    need_python!();
    passes("cql-paging", "cql/paging.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn prepared_statements_survive_a_restart() {
    need_python!();
    let mut server = Server::start("cql-prepared");
    let mut program = Program::start(&server, "cql/prepared.py", &[]);
    program.expect("prepared", Duration::from_secs(60));
    assert!(server.stop("TERM").success());
    server.restart();
    program.tell("restarted");
    program.finish();
}

#[test]
#[ignore = "cargo xtask test --more"]
fn prepared_statements_still_work_after_a_truncate() {
    need_python!();
    passes("cql-truncate", "cql/truncate.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn conditional_writes_report_whether_they_were_applied() {
    need_python!();
    passes("cql-conditions", "cql/conditions.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn no_increment_by_compare_and_set_is_lost() {
    need_python!();
    passes("cql-counters", "cql/counters.py", &["8", "25"]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_driver_parses_the_schema_and_learns_of_changes() {
    need_python!();
    passes("cql-schema", "cql/schema.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn collections_and_user_defined_types_are_python_values() {
    need_python!();
    passes("cql-collections", "cql/collection_types.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn batches_write_all_their_statements_or_none() {
    need_python!();
    passes("cql-batches", "cql/batches.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn prepared_statements_still_work_after_an_alter() {
    need_python!();
    passes("cql-alter", "cql/alter.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn no_concurrent_addition_to_a_counter_is_lost() {
    need_python!();
    passes("cql-counter-columns", "cql/counter_columns.py", &["8", "25"]);
}

#[test]
fn the_drivers_object_mapper_creates_uses_and_changes_tables() {
    need_python!();
    passes("cql-engine", "cql/with_cqlengine.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn texts_are_found_with_like() {
    need_python!();
    passes("cql-like", "cql/like.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn messages_are_compressed_if_the_driver_asks_for_it() {
    need_python!();
    passes("cql-compression", "cql/compressed_messages.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_driver_reads_traces_and_estimated_sizes_of_tables() {
    need_python!();
    passes("cql-tracing", "cql/tracing.py", &[]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_driver_reads_a_trace_through_every_node() {
    need_python!();
    let cluster = Cluster::start("cql-tracing-nodes", &["a", "b", "c"]);
    Program::run(&cluster.nodes[0], "cql/tracing_nodes.py", &[]);
}

//! Tests the HTTP API that the console uses. The programs check each response against the OpenAPI description.

use crate::{
    harness::{
        Program, Server,
        cluster::{Cluster, LIMIT},
        users::{ADMIN, PASSWORD, add_access_key},
    },
    need_python,
};

#[test]
fn every_described_operation_exists_and_answers_as_described() {
    need_python!();
    let server = Server::start("http-routes");
    let backups = server.scratch().join("backups");
    assert_eq!(Program::run(&server, "http_api/routes.py", &[backups.to_str().unwrap()]), ["done"]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn users_get_the_data_that_they_may_read_in_limited_pages() {
    need_python!();
    let server = Server::start_with_users("http-data");
    add_access_key(&server, ADMIN);
    let arguments = [ADMIN, PASSWORD, server.data().to_str().unwrap()];
    assert_eq!(Program::run(&server, "http_api/data.py", &arguments), ["done"]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn one_node_describes_the_others() {
    need_python!();
    let mut cluster = Cluster::start("http-nodes", &["a", "b", "c"]);
    let mut program = Program::start(&cluster.nodes[0], "http_api/nodes.py", &[]);
    program.expect("ready", 2 * LIMIT);
    cluster.nodes[2].kill();
    program.tell("killed");
    assert_eq!(program.finish(), ["ready", "done"]);
}

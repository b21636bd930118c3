//! Tests HDFS and WebHDFS with Hadoop's client and with those for Python: operations, logins, and kills.
//!
//! The promises that hold for all protocols are in `promises.rs`.

use std::{path::Path, process::Command};

use crate::{
    harness::{
        Program, Server,
        cluster::{Cluster, LIMIT, await_health},
        java::{hadoop_jars, java},
        root,
        users::{ADMIN, PASSWORD, add_hadoop_token, operate, operator},
    },
    need_python,
};

const GRANTED: &str = "data:objects:shared/granted/*";

fn addresses(nodes: &[Server]) -> String {
    nodes.iter().map(|node| node.address("hdfs").to_string()).collect::<Vec<_>>().join(",")
}

/// Returns the command that runs a case of `HdfsClient.java`.
fn client(jars: &Path, nodes: &[Server], case: &[&str]) -> Command {
    let mut command = java(jars);
    command.arg(root().join("tests/integration/java/HdfsClient.java")).arg(addresses(nodes)).args(case);
    command
}

fn web_case(node: &Server) -> String {
    format!("web={}", node.address("webhdfs"))
}

fn start(command: Command) -> Program {
    Program::start_command("HdfsClient.java", command)
}

/// Starts a node with the users [`ADMIN`] and `granted`, who may use [`GRANTED`].
fn node_with_users(name: &str) -> Server {
    let node = Server::start_with_users(name);
    operate(&node, &["user", "add", "granted"]);
    ["read", "write"].iter().for_each(|action| drop(operate(&node, &["grant", "granted", action, GRANTED])));
    node
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_java_client_and_its_shell_use_the_operations() {
    let Some(jars) = hadoop_jars() else { return };
    let nodes = [Server::start("hdfs-java")];
    start(client(&jars, &nodes, &["files", "refusals", &web_case(&nodes[0])])).finish();
}

#[test]
fn hdfs_native_and_boto3_share_their_files() {
    need_python!();
    assert_eq!(Program::run(&Server::start("hdfs-native"), "hdfs/files.py", &[]), ["done"]);
}

#[test]
fn the_python_clients_of_webhdfs_use_the_operations() {
    need_python!();
    assert_eq!(Program::run(&Server::start("webhdfs"), "hdfs/webhdfs.py", &[]), ["done"]);
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn three_nodes_serve_both_clients_and_refuse_bad_input() {
    need_python!();
    let cluster = Cluster::start("hdfs-three", &["a", "b", "c"]);
    let all = addresses(&cluster.nodes);
    assert_eq!(
        Program::start_with(&cluster.nodes[0], "hdfs/bad_input.py", &[], &[("HOLDFAST_HDFS", &all)]).finish(),
        ["done"]
    );
    assert_eq!(Program::run(&cluster.nodes[1], "hdfs/files.py", &[]), ["done"]);
    let Some(jars) = hadoop_jars() else { return };
    start(client(&jars, &cluster.nodes, &["files"])).finish();
}

#[test]
#[ignore = "cargo xtask test --long clusters"]
fn a_writer_goes_on_while_each_node_is_killed_in_turn() {
    let Some(jars) = hadoop_jars() else { return };
    let mut cluster = Cluster::start("hdfs-kills", &["a", "b", "c"]);
    let mut writer = start(client(&jars, &cluster.nodes, &["writer"]));
    writer.expect("writing", LIMIT);
    for node in 0..3 {
        cluster.nodes[node].kill();
        writer.tell("killed");
        writer.expect("ok", LIMIT);
        cluster.nodes[node].restart();
        await_health(&cluster.nodes[node]);
    }
    writer.close_input();
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn the_java_client_logs_in_with_the_token_that_the_command_writes() {
    let Some(jars) = hadoop_jars() else { return };
    let nodes = [node_with_users("hdfs-java-logins")];
    let run = |token: &Path, case: &[&str]| {
        let mut command = client(&jars, &nodes, case);
        command.env("HADOOP_TOKEN_FILE_LOCATION", token);
        start(command).finish();
    };
    run(
        &add_hadoop_token(&nodes[0], ADMIN),
        &["allowed=/shared/other", "open=/shared", &web_case(&nodes[0])],
    );
    let write_token = |user: &str, file: &Path| {
        operator(&nodes[0], &["user", "hadoop-token", user, file.to_str().unwrap()]).output().unwrap()
    };
    let (replaced, token) = (add_hadoop_token(&nodes[0], "granted"), nodes[0].scratch().join("random.token"));
    assert!(!write_token("nobody", &token).status.success() && !token.exists());
    assert!(write_token("granted", &token).status.success());
    assert!(!write_token("granted", &token).status.success(), "the file exists, and its token stays valid");
    run(&token, &["allowed=/shared/granted", "denied=/shared/other"]);
    run(&replaced, &["denied=/shared/granted"]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn owners_and_modes_protect_files_as_in_hdfs() {
    need_python!();
    let node = Server::start_with_users("hdfs-modes");
    for user in ["ann", "bob"] {
        operate(&node, &["user", "add", user]);
        operate(&node, &["grant", user, "all", "data:objects:lake/*"]);
        crate::harness::users::add_access_key(&node, user);
    }
    operate(&node, &["role", "add", "staff"]);
    operate(&node, &["role", "grant", "staff", "bob"]);
    assert_eq!(Program::run(&node, "hdfs/modes.py", &[ADMIN, PASSWORD]), ["done"]);
}

#[test]
fn wrong_tokens_and_calls_without_a_grant_are_refused() {
    need_python!();
    let node = node_with_users("hdfs-logins");
    [ADMIN, "granted"].iter().for_each(|user| drop(add_hadoop_token(&node, user)));
    let mut program = Program::start(&node, "hdfs/bad_input.py", &["logins", PASSWORD]);
    program.expect("revoke", LIMIT);
    operate(&node, &["revoke", "granted", "read", GRANTED]);
    program.tell("revoked");
    program.expect("drop", LIMIT);
    operate(&node, &["user", "drop", "granted"]);
    program.tell("dropped");
    program.expect("done", LIMIT);
    program.finish();
}

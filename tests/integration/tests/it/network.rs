//! Tests three nodes, each in its own network namespace, as if on three machines.

use std::process::Command;

use crate::{
    harness::{TestDir, program, root, server::binary, skip},
    need_python,
};

/// Returns a command that runs its arguments as the first process of new namespaces. When this process ends, the kernel
/// kills all processes that it started.
fn in_namespaces() -> Command {
    let mut command = Command::new("unshare");
    command.args([
        "--user",
        "--map-root-user",
        "--net",
        "--mount",
        "--pid",
        "--fork",
        "--kill-child",
        "--mount-proc",
    ]);
    command
}

/// Runs a Python program in new namespaces, with the path of the server's binary. The program must
/// print `done` at its end.
fn passes(name: &str, program: &str) {
    let output = in_namespaces().args(["ip", "link", "add", "tried", "type", "veth"]).output();
    if !output.is_ok_and(|output| output.status.success()) {
        return skip("a test cannot create a network: user namespaces are disabled, or `ip` is missing");
    }
    let test_dir = TestDir::new(name);
    let python = root().join("tests/integration/python");
    let mut command = in_namespaces();
    command.arg(program::interpreter().expect("the test calls `need_python!` first")).args(["-W", "ignore"]);
    command.arg(python.join(program)).arg(binary()).current_dir(test_dir.path());
    command.env("PYTHONPATH", &python).env("PYTHONDONTWRITEBYTECODE", "1").env("TMPDIR", test_dir.path());
    let output = command.output().unwrap();
    let [text, errors] =
        [output.stdout, output.stderr].map(|text| String::from_utf8_lossy(&text).into_owned());
    assert!(output.status.success() && text.ends_with("done\n"), "{text}{errors}");
}

/// The network itself loses packets, and neither side gets an error.
#[test]
#[ignore = "cargo xtask test --long clusters"]
fn no_session_and_no_write_is_lost_when_a_machine_loses_its_network() {
    need_python!();
    passes("network", "several_protocols/netns.py");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_commands_of_the_security_page_create_a_cluster_with_tls_and_users() {
    need_python!();
    passes("security-page", "pages/security.py");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_commands_and_programs_of_the_readme_work_also_if_ports_are_in_use() {
    need_python!();
    passes("readme", "pages/readme.py");
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn the_commands_of_the_checklist_for_production_work() {
    need_python!();
    passes("production-page", "pages/production.py");
}

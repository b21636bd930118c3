//! Tests Google Cloud Storage with Google's Python client, and the files that all four protocols of objects share.
//!
//! The promises that hold for all protocols are in `promises.rs`. Google's Go client is `cargo xtask application gcs-go`.

use crate::{
    harness::{
        Program, Server,
        cluster::LIMIT,
        users::{ADMIN, PASSWORD, add_keys, operate},
    },
    need_python,
};

#[test]
fn the_python_client_uses_the_operations_and_bad_input_is_refused() {
    need_python!();
    assert_eq!(Program::run(&Server::start("gcs-objects"), "gcs/json_api.py", &[]), ["done"]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_xml_api_has_generations_parts_and_signed_urls() {
    need_python!();
    assert_eq!(Program::run(&Server::start("gcs-xml"), "gcs/xml_api.py", &[]), ["done"]);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn each_protocol_reads_and_changes_the_files_of_each_other_one() {
    need_python!();
    assert_eq!(Program::run(&Server::start("gcs-matrix"), "objects/matrix.py", &[]), ["done"]);
}

/// Starts a node on which `granted` may use one folder.
fn start_with_grants(name: &str) -> Server {
    let node = Server::start_with_users(name);
    operate(&node, &["user", "add", "granted"]);
    for action in ["read", "write"] {
        operate(&node, &["grant", "granted", action, "data:objects:shared/granted/*"]);
    }
    [ADMIN, "granted"].iter().for_each(|user| add_keys(&node, user));
    node
}

#[test]
#[ignore = "cargo xtask test --more"]
fn one_grant_holds_for_gcs_and_webhdfs() {
    need_python!();
    assert_eq!(
        Program::run(&start_with_grants("gcs-logins"), "gcs/json_api.py", &["logins", PASSWORD]),
        ["done"]
    );
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_xml_api_checks_signatures_and_grants() {
    need_python!();
    assert_eq!(Program::run(&start_with_grants("gcs-xml-logins"), "gcs/xml_api.py", &[PASSWORD]), ["done"]);
}

#[test]
fn each_effect_on_objects_needs_the_same_permissions_through_each_protocol() {
    check_rules(&["missing", "empty", "plain", "versioned"]);
}

#[test]
fn a_lock_protects_its_version_through_each_protocol() {
    check_rules(&["held", "GOVERNANCE", "COMPLIANCE"]);
}

#[test]
fn a_bucket_policy_allows_and_denies_the_same_through_each_protocol() {
    need_python!();
    let node = Server::start_with_users("objects-policies");
    operate(&node, &["user", "add", "stranger"]);
    [ADMIN, "stranger"].iter().for_each(|user| add_keys(&node, user));
    assert_eq!(Program::run(&node, "objects/rules.py", &[PASSWORD, "", "policy"]), ["done"]);
}

#[test]
fn each_change_of_an_object_has_its_event_through_each_protocol() {
    need_python!();
    assert_eq!(Program::run(&Server::start("objects-events"), "objects/events.py", &[]), ["done"]);
}

#[test]
#[ignore = "cargo xtask test --long delays"]
fn slow_clients_of_each_protocol_take_little_memory_and_lose_no_byte() {
    need_python!();
    let node = Server::start("objects-slow");
    let before = node.resident_bytes();
    let mut program = Program::start(&node, "objects/slow_clients.py", &[]);
    for _ in ["s3", "gcs", "webhdfs"] {
        program.expect("waiting", LIMIT);
        assert!(node.resident_bytes() < before + (400 << 20), "{} after {before}", node.resident_bytes());
        program.tell("go on");
    }
    program.expect("done", LIMIT);
}

/// Tests some rows of the table in `objects/rules.py`. The audit log of one node names only 100 refusals in ten minutes.
fn check_rules(states: &[&str]) {
    need_python!();
    let node = Server::start_with_users(&format!("objects-rules-{}", states[0]));
    add_keys(&node, ADMIN);
    for lacked in ["read", "write", "create", "drop", "alter", "authorize"] {
        let user = &format!("no-{lacked}");
        operate(&node, &["user", "add", user]);
        add_keys(&node, user);
        operate(&node, &["grant", user, "all", "data:objects:*"]);
        if lacked != "authorize" {
            operate(&node, &["grant", user, "authorize", "data:objects:*"]);
            operate(&node, &["revoke", user, lacked, "data:objects:*"]);
        }
    }
    let audit_log = node.data().join("audit/audit.jsonl");
    assert_eq!(
        Program::run(&node, "objects/rules.py", &[&[PASSWORD, audit_log.to_str().unwrap()], states].concat()),
        ["done"]
    );
}

//! Tests Google Cloud Storage with Google's Python client, and the files that all four protocols of objects share.
//!
//! The promises that hold for all protocols are in `promises.rs`. Google's Go client is `cargo xtask application gcs-go`.

use crate::{
    harness::{
        Program, Server,
        users::{ADMIN, PASSWORD, add_keys, operate},
    },
    need_python,
};

#[test]
fn the_python_client_uses_the_operations_and_bad_input_is_refused() {
    need_python!();
    assert_eq!(Program::run(&Server::start("gcs-objects"), "gcs_objects.py", &[]), ["done"]);
}

#[test]
fn each_protocol_reads_and_changes_the_files_of_each_other_one() {
    need_python!();
    assert_eq!(Program::run(&Server::start("gcs-matrix"), "objects_matrix.py", &[]), ["done"]);
}

#[test]
fn one_grant_holds_for_gcs_and_webhdfs() {
    need_python!();
    let node = Server::start_with_users("gcs-logins");
    operate(&node, &["user", "add", "granted"]);
    for action in ["read", "write"] {
        operate(&node, &["grant", "granted", action, "data:objects:shared/granted/*"]);
    }
    [ADMIN, "granted"].iter().for_each(|user| add_keys(&node, user));
    assert_eq!(Program::run(&node, "gcs_objects.py", &["logins", PASSWORD]), ["done"]);
}

//! Tests a bucket that is down, hangs, or rejects the credentials. Clients must notice nothing, operators must see it,
//! and backups must resume by themselves.

use std::time::Duration;

use crate::{
    encryption::{self, files_with_marker},
    harness::{
        Server,
        backups::{BackupTarget, check_empty, check_exit, names_in},
        cluster::{LIMIT, tool},
        eventually, http,
        s3::S3Server,
        users::operate,
    },
};

const SCHEDULE: [&str; 3] = ["--every", "1s", "--plaintext"];
const SECRET_KEY: &str = "AWS_SECRET_ACCESS_KEY";

/// Starts a node with SSTs, and its backups.
fn start(name: &str, target: &BackupTarget) -> Server {
    let node = encryption::options(name).environment(&target.environment).start();
    encryption::write(&node, 0..10);
    target.make_point(&node, &SCHEDULE);
    node
}

fn metric(node: &Server, name: &str) -> f64 {
    http::metric(node.http(), &format!("holdfast_backup_{name}"))
}

/// Waits until the node reports that its backups fail, and keeps no files for them. Returns the report.
fn wait_for_failure(node: &Server) -> String {
    eventually("the backups fail", 2 * LIMIT, || {
        std::thread::sleep(Duration::from_millis(100));
        (metric(node, "failing") == 1.0 && metric(node, "age_seconds") > 3.0).then_some(())
    });
    let (is_healthy, said) = tool(&["status"], node.http());
    assert!(!is_healthy && said.contains("backups fail on node 1 since 20"), "{said}");
    eventually("the node keeps no files", LIMIT, || {
        names_in(&node.data().join("backup")).is_empty().then_some(())
    });
    assert_eq!(http::get(node.http(), "/ready").unwrap().0, 200);
    said
}

/// Waits until the backups work again. Checks that the last point has the rows and znodes below `end`.
fn check_resumed(mut node: Server, target: &BackupTarget, end: i32) {
    let failed_age = metric(&node, "age_seconds");
    eventually("the backups work again", 2 * LIMIT, || {
        std::thread::sleep(Duration::from_millis(100));
        (metric(&node, "failing") == 0.0 && metric(&node, "age_seconds") < failed_age.max(3.0)).then_some(())
    });
    operate(&node, &["status", "--wait", "60"]);
    node.kill();
    check_exit(&target.verify(), 0, "0 files are damaged or missing");
    let options = encryption::options("backup-resumed");
    check_exit(&target.restore(&options.scratch().join("data"), &[]), 0, "");
    encryption::check(&options.start(), 0..end);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn backups_resume_after_the_bucket_was_down() {
    let Some(mut minio) = S3Server::minio() else { return };
    let target = BackupTarget::bucket(&minio, "down");
    let node = start("backup-down", &target);
    assert_ne!(files_with_marker(minio.folder()), "", "the search must find data that is not encrypted");
    minio.kill();
    encryption::write(&node, 10..40);
    let since = |said: String| said.split_once(" since ").unwrap().1.split(' ').next().unwrap().to_owned();
    let first_failure = since(wait_for_failure(&node));

    let data = node.scratch().join("restored");
    let address = minio.address().to_string();
    check_exit(&target.restore(&data, &[]), 69, &address);
    check_empty(&data);
    check_exit(&target.verify(), 69, &address);
    encryption::write(&node, 40..50);
    assert_eq!(since(wait_for_failure(&node)), first_failure);
    minio.start_again();
    check_resumed(node, &target, 50);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn backups_begin_anew_in_a_bucket_that_has_lost_everything() {
    let store = Server::start("backup-emptied-target");
    let target = BackupTarget::at_node(&store);
    let mut node = encryption::options("backup-emptied").environment(&target.environment).start();
    encryption::write(&node, 0..10);
    target.make_point(&node, &[&SCHEDULE[..], &["--keep", "48s"]].concat());

    // The node is down meanwhile, so that no upload adds a part to the empty bucket.
    node.kill();
    let deletion = "/webhdfs/v1/backups/prod?op=DELETE&recursive=true";
    assert_eq!(http::request(store.address("webhdfs"), "DELETE", deletion, &[]).unwrap().0, 200);
    node.restart();
    eventually("the node reports the loss", LIMIT, || {
        node.said().contains("the target has lost all earlier restore points").then_some(())
    });
    check_resumed(node, &target, 10);
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn backups_resume_after_the_bucket_has_hung() {
    let Some(minio) = S3Server::minio() else { return };
    let target = BackupTarget::bucket(&minio, "hung");
    let node = start("backup-hung", &target);
    minio.pause();
    encryption::write(&node, 10..40);
    wait_for_failure(&node);
    minio.resume();
    check_resumed(node, &target, 40);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn wrong_credentials_are_reported_and_never_shown() {
    let Some(minio) = S3Server::minio() else { return };
    let target = BackupTarget::bucket(&minio, "credentials");
    let mut node = start("backup-credentials", &target);
    let wrong = [(SECRET_KEY, "not-the-secret")];
    check_exit(&target.command(&["backup", "list"]).envs(wrong).output().unwrap(), 65, "access is denied");

    node.kill();
    node.set_environment(&wrong);
    node.restart();
    encryption::write(&node, 10..20);
    let status = wait_for_failure(&node);
    assert!(status.contains("access is denied"), "{status}");
    let refusal =
        check_exit(&BackupTarget::bucket(&minio, "other").start(&node, &SCHEDULE), 65, "access is denied");
    assert!(![status, refusal, node.said()].concat().contains(wrong[0].1));

    let last = target.points().pop().unwrap();
    node.kill();
    node.set_environment(&target.environment);
    node.restart();
    target.wait_for_point(&last.time, &[1]);
    check_resumed(node, &target, 20);
}

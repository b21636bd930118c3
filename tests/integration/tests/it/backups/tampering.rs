//! Tests that forged and lost lists are refused, by `backup verify` and by each way to restore.

use std::{
    fs,
    path::{Path, PathBuf},
};

use super::{ONE_POINT, edit_part};
use crate::{
    encryption::{self, settings_of, settings_with_new_key},
    harness::{
        Server,
        backups::{BackupTarget, check_empty, check_exit, names_in},
        users::operate,
    },
};

/// Returns the path of the only part of the point with this time.
fn part_of(target: &BackupTarget, time: &str) -> PathBuf {
    let points = Path::new(&target.url).join("points");
    points.join(names_in(&points).iter().find(|name| name.starts_with(&time.replace(':', "-"))).unwrap())
}

/// Checks that all commands refuse the point at the time `at`.
#[track_caller]
fn check_refused(target: &BackupTarget, at: &str, flags: &[&str], expected: &str) {
    let (data, flags) = (Path::new(&target.url).with_file_name("refused"), [flags, &["--at", at]].concat());
    for way in [&[][..], &["--node", "1"], &["--keyspace", "e", "--as", "old"]] {
        check_exit(&target.restore(&data, &[&flags[..], way].concat()), 65, expected);
        check_empty(&data);
    }
    check_exit(&target.command(&["backup", "verify"]).args(flags).output().unwrap(), 65, expected);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_list_cannot_be_changed_without_the_master_key() {
    let mut node = encryption::start_encrypted("backup-forged");
    let target = BackupTarget::directory(&node.scratch().join("target"));
    let [first, time] = [(); 2].map(|()| target.make_point(&node, &ONE_POINT));
    node.kill();
    let (settings, part) = (settings_of(&node), part_of(&target, &time));
    let (config, good) = (["--config", &settings], fs::read_to_string(&part).unwrap());
    let insisting = ["--config", &settings, "--accept-unsigned"];
    for (file, expected) in [("tls/server.pem", "which no node uploads"), ("tree/extra", "wrong signature")] {
        let entry = format!(r#""files":[{{"name":"{file}","len":1,"pieces":[],"tail":[65]}},"#);
        edit_part(&part, r#""files":["#, &entry);
        check_refused(&target, &time, &config, expected);
        check_refused(&target, &time, &insisting, expected);
        fs::write(&part, &good).unwrap();
    }
    check_refused(&target, &time, &["--config", &settings, "--cluster", "7"], "another cluster");

    let mut verify = target.command(&["backup", "verify"]);
    verify.arg("--config").arg(settings_with_new_key(node.scratch(), "second"));
    check_exit(&verify.output().unwrap(), 65, "another master key");
    check_exit(&verify.arg("--trust-key").arg(node.scratch().join("first.key")).output().unwrap(), 0, "");

    edit_part(&part, &format!("\n{}", good.lines().nth(1).unwrap()), "");
    check_refused(&target, &time, &config, "is not signed");
    fs::copy(part_of(&target, &first), &part).unwrap();
    check_refused(&target, &time, &config, "another restore point");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_plaintext_backup_is_refused_if_a_master_key_is_set() {
    let node = Server::start("backup-swapped");
    let target = BackupTarget::directory(&node.scratch().join("target"));
    let time = target.make_point(&node, &["--plaintext"]);
    let settings = settings_with_new_key(node.scratch(), "first").display().to_string();
    check_refused(&target, &time, &["--config", &settings], "is not signed");
    let insisting = ["--config", &settings, "--accept-unsigned"];
    check_exit(&target.restore(&node.scratch().join("restored"), &insisting), 0, "");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn points_that_have_lost_their_lists_are_named() {
    let node = encryption::start_encrypted("backup-lost");
    let target = BackupTarget::directory(&node.scratch().join("target"));
    let [first, second, _, newest] = [(); 4].map(|()| target.make_point(&node, &ONE_POINT));
    let (settings, data) = (settings_of(&node), node.scratch().join("restored"));
    let config = ["--config", &settings];
    for time in [&second, &newest] {
        fs::remove_file(part_of(&target, time)).unwrap();
        check_exit(&target.verify(), 65, &format!("{time} is lost"));
        check_refused(&target, time, &config, &format!("{time} is lost"));
    }
    check_exit(&target.restore(&data, &config), 65, &format!("{newest} is lost"));
    check_exit(&target.command(&["backup", "list", "--json"]).output().unwrap(), 0, r#""state":"lost""#);
    check_exit(&target.restore(&data, &["--config", &settings, "--at", &second, "--accept-loss"]), 0, &first);
    target.make_point(&node, &[]);
    check_exit(&target.verify(), 65, &format!("{second} is lost"));

    // The operator accepts the loss, as `docs/backup.md` describes.
    operate(&node, &["backup", "stop"]);
    fs::remove_file(node.scratch().join("target/INDEX")).unwrap();
    check_exit(&target.verify(), 65, "INDEX is missing");
    target.make_point(&node, &[]);
    check_exit(&target.verify(), 0, "");
}

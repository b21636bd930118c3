//! Tests the continuous backup of one node to MinIO, to moto and to a directory, and its restore.

mod bad_days;
mod bad_disks;
mod bad_input;
mod buckets;
mod cluster;
mod keyspace;
mod merge;
mod page;
mod schedule;
mod snapshots;
mod standby;
mod tampering;

use std::{collections::BTreeSet, fs, path::Path, time::Duration};

use sha2::{Digest, Sha256};
use zookeeper::script::requests;

use crate::{
    encryption::{self, files_with_marker, settings_of, settings_with_new_key},
    harness::{
        Program, Server, ServerOptions,
        backups::{BackupTarget, check_exit, names_in},
        cluster::LIMIT,
        eventually, http,
        raw_zookeeper::{RawZooKeeperConnection, opcode},
        s3::S3Server,
        users::operate,
    },
    need_python,
};

/// Files and folders of a data directory that a backup leaves out. The names of snapshots begin with the last one.
const LEFT_OUT: [&str; 13] = [
    "LOCK",
    "listen.json",
    "operator-token",
    "audit",
    "tls",
    "backup",
    "PEERS",
    "ERASED",
    "SCRUB",
    "spare-space",
    "TIME",
    "log/reserve",
    "snapshot-",
];
/// Options of `holdfast backup start` with which no further point follows while the test runs.
const ONE_POINT: [&str; 2] = ["--every", "1h"];
/// Session timeout of a client that is gone after the restore.
const SESSION_TIMEOUT: Duration = Duration::from_secs(10);

/// Runs steps of the program that uses all protocols. Returns its last line.
pub(crate) fn run_steps(node: &Server, steps: &[&str]) -> String {
    Program::run(node, "backup/protocols.py", steps).pop().unwrap_or_default()
}

/// Returns the checksum of a piece or a part.
fn checksum(bytes: &[u8]) -> u64 {
    u64::from_be_bytes(Sha256::digest(bytes)[..8].try_into().unwrap())
}

/// Replaces a text in a part, and gives the part the checksum that fits it. The signature stays.
fn edit_part(part: &Path, from: &str, to: &str) {
    let text = fs::read_to_string(part).unwrap();
    let lines = text.trim_end().rsplit_once('\n').unwrap().0.replace(from, to) + "\n";
    fs::write(part, format!("{lines}{:016x}\n", checksum(lines.as_bytes()))).unwrap();
}

/// Returns the paths of all files and folders below `folder`, without their digits. A node replaces its numbered files
/// at any time.
fn kinds_of_files(folder: &Path) -> BTreeSet<String> {
    let mut kinds = BTreeSet::new();
    for name in names_in(folder) {
        let kind = name.replace(|letter: char| letter.is_ascii_digit(), "");
        kinds.extend(kinds_of_files(&folder.join(name)).iter().map(|below| format!("{kind}/{below}")));
        kinds.insert(kind);
    }
    kinds
}

fn uploaded_bytes(node: &Server) -> f64 {
    http::metric(node.http(), "holdfast_backup_uploaded_bytes_total")
}

/// Returns whether a client of `zookeeper/lock_holder.py` has an ephemeral znode.
fn is_locked(node: &Server) -> bool {
    let mut connection = RawZooKeeperConnection::open(node.zookeeper());
    let (error, children) =
        connection.call(1, opcode::GET_CHILDREN, &requests::look("/lock", false)).unwrap();
    assert_eq!(error, 0);
    children[..4] != [0; 4]
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn an_encrypted_node_without_its_disk_returns_from_minio() {
    need_python!();
    let Some(minio) = S3Server::minio() else { return };
    let target = BackupTarget::bucket(&minio, "prod");
    let options = encryption::options("backup-minio").environment(&target.environment);
    let settings = settings_with_new_key(options.scratch(), "first");
    let config = ["--config", settings.to_str().unwrap()];
    let mut node = options.flags(&config).start();
    run_steps(&node, &["create", "fill", "write=first"]);
    let first = target.make_point(&node, &ONE_POINT);
    let all_bytes = uploaded_bytes(&node);
    assert!(all_bytes > 8e6, "{all_bytes}");

    run_steps(&node, &["write=second"]);
    let mut holder =
        Program::start(&node, "zookeeper/lock_holder.py", &[&SESSION_TIMEOUT.as_secs().to_string(), "old"]);
    holder.expect("waiting", LIMIT);
    holder.expect("holding", LIMIT);
    // Compactions may still be replacing the files of the first point.
    eventually("a further point uploads little", LIMIT, || {
        let before = uploaded_bytes(&node);
        target.make_point(&node, &ONE_POINT);
        (uploaded_bytes(&node) - before < all_bytes / 5.0).then_some(())
    });
    assert!(operate(&node, &["status"]).contains("the last restore point is"));
    let revision = run_steps(&node, &["write=lost", "revision"]).replace("revision ", "jumped=");
    drop(holder);
    node.kill();
    fs::remove_dir_all(node.data()).unwrap();
    assert_eq!(files_with_marker(minio.folder()), "");
    check_exit(&target.verify(), 0, "0 files are damaged or missing");

    let start = |data: &Path| {
        let options = encryption::options("backup-minio-restored").environment(&target.environment);
        options.flags(&config).over(data).start()
    };
    check_exit(&target.restore(node.data(), &config), 0, "a new cluster of one node");
    let restored = start(node.data());
    assert!(is_locked(&restored), "the client of the session gets its time to return");
    run_steps(&restored, &[&revision, "check=first,second", "filled", "write=new", "check=first,second,new"]);
    assert!(operate(&restored, &["status"]).contains("backups: off"));
    check_exit(&target.start(&restored, &[]), 65, "contains the backups of another cluster");

    let earlier = node.scratch().join("earlier");
    check_exit(&target.restore(&earlier, &[&config[..], &["--at", &first]].concat()), 0, &first);
    run_steps(&start(&earlier), &["check=first", "filled"]);
    eventually("the session ends", 3 * SESSION_TIMEOUT, || (!is_locked(&restored)).then_some(()));
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_node_returns_from_moto() {
    let Some(moto) = S3Server::moto() else { return };
    let target = BackupTarget::bucket(&moto, "some/prefix");
    let node = encryption::options("backup-moto").environment(&target.environment).start();
    encryption::write(&node, 0..10);
    let time = target.make_point(&node, &["--plaintext"]);
    drop(node);
    check_exit(&target.command(&["backup", "list"]).output().unwrap(), 0, &time);
    check_exit(&target.verify(), 0, "0 files are damaged or missing");
    let options = encryption::options("backup-moto-restored");
    check_exit(&target.restore(&options.scratch().join("data"), &[]), 0, "holdfast start --data-dir");
    encryption::check(&options.start(), 0..10);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_backup_lacks_no_file_or_folder_of_any_protocol() {
    need_python!();
    let node = encryption::start_encrypted("backup-folders");
    run_steps(&node, &["create", "fill", "write=first"]);
    // The number of these files depends on timing: a batch file takes all that arrived while the previous one was written.
    let large_kinds = BTreeSet::from(["tree/.tree", "batches/.batches"].map(String::from));
    eventually("the node has SSTs and batch files", LIMIT, || {
        large_kinds.is_subset(&kinds_of_files(node.data())).then_some(())
    });
    operate(&node, &["snapshot", "save", "first"]);

    let target = BackupTarget::directory(&node.scratch().join("target"));
    let before = kinds_of_files(node.data());
    target.make_point(&node, &ONE_POINT);
    let data = node.scratch().join("restored");
    check_exit(&target.restore(&data, &["--config", &settings_of(&node)]), 0, "");
    // Temporary files are gone by now.
    let lasting = &before & &kinds_of_files(node.data());
    assert!(large_kinds.is_subset(&lasting), "{lasting:?}");
    let mut lacking = &lasting - &kinds_of_files(&data);
    lacking.retain(|path| {
        let top = path.split('/').next().unwrap().trim_end_matches("first");
        !LEFT_OUT.contains(&top) && !LEFT_OUT.contains(&path.as_str())
    });
    assert!(
        lacking.is_empty(),
        "the backup lacks {lacking:?}: see cluster/node/src/restore_points/capture.rs"
    );
}

#[test]
#[ignore = "cargo xtask test --more"]
fn old_points_expire_with_the_pieces_that_only_they_need() {
    let mut node = encryption::options("backup-expiry").start();
    let folder = node.scratch().join("target");
    let target = BackupTarget::directory(&folder);
    encryption::write(&node, 0..3);
    let first = target.make_point(&node, &["--every", "1s", "--keep", "3s", "--plaintext"]);
    let pieces = || BTreeSet::from_iter(names_in(&folder.join("node-1")));
    let mut old_log = pieces();
    old_log.retain(|name| name.starts_with("log."));
    assert!(!old_log.is_empty());
    // These writes fill so many segments that the node removes the first one.
    encryption::write(&node, 3..120);
    let written = target.points().pop().unwrap().time;
    // The next point may have been made before the last write, and listed after it.
    let next = target.wait_for_point(&written, &[1]);
    target.wait_for_point(&next.time, &[1]);
    eventually("the first point and its pieces are gone", LIMIT, || {
        (old_log.is_disjoint(&pieces()) && target.points()[0].time > first).then_some(())
    });
    node.kill();

    assert!(target.points().len() <= 5, "{:?}", target.points());
    check_exit(&target.verify(), 0, "0 files are damaged or missing");
    let options = ServerOptions::new("backup-expiry-restored").small_files();
    let data = options.scratch().join("data");
    check_exit(&target.restore(&data, &["--at", &first]), 65, "its first one is from");
    check_exit(&target.restore(&data, &[]), 0, "");
    encryption::check(&options.start(), 0..120);
}

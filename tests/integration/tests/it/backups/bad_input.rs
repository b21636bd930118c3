//! Tests that damaged backups and wrong commands are refused with the reason, and that nothing is restored in part.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use super::{ONE_POINT, edit_part};
use crate::{
    encryption::{self, settings_of, settings_with_new_key},
    harness::{
        Server, ServerOptions,
        backups::{BackupTarget, check_empty, check_exit, names_in},
        cluster::LIMIT,
        eventually,
        server::binary,
        users::{operate, operator},
    },
};

/// One restore point in a directory, and its encrypted node, which is stopped.
struct Saved {
    node: Server,
    folder: PathBuf,
    time: String,
}

impl Saved {
    fn new(name: &str) -> Saved {
        let mut node = encryption::start_encrypted(name);
        encryption::write(&node, 0..20);
        let folder = node.scratch().join("target");
        let time = BackupTarget::directory(&folder).make_point(&node, &ONE_POINT);
        node.kill();
        Saved { node, folder, time }
    }

    fn target(&self) -> BackupTarget {
        BackupTarget::directory(&self.folder)
    }

    /// Returns the path in the target of the first file in `folder` whose name begins with `start`.
    fn find(&self, folder: &str, start: &str) -> String {
        let name = names_in(&self.folder.join(folder)).into_iter().find(|name| name.starts_with(start));
        format!("{folder}/{}", name.unwrap())
    }

    /// Changes a copy of the target, and checks that its restore is refused. Returns the copy.
    #[track_caller]
    fn check_refused(&self, expected: &str, change: impl FnOnce(&Path)) -> BackupTarget {
        let (copy, data) = (self.node.scratch().join("copy"), self.node.scratch().join("restored"));
        let _ = fs::remove_dir_all(&copy);
        assert!(Command::new("cp").arg("-r").args([&self.folder, &copy]).status().unwrap().success());
        change(&copy);
        let target = BackupTarget::directory(&copy);
        check_exit(&target.restore(&data, &["--config", &settings_of(&self.node)]), 65, expected);
        check_empty(&data);
        target
    }
}

fn edit(file: &Path, change: impl FnOnce(&mut Vec<u8>)) {
    let mut bytes = fs::read(file).unwrap();
    change(&mut bytes);
    fs::write(file, bytes).unwrap();
}

fn flip_a_bit(file: &Path) {
    edit(file, |bytes| bytes[20] ^= 1);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn damaged_missing_and_foreign_files_are_named() {
    let (saved, foreign) = (Saved::new("backup-damage"), Saved::new("backup-foreign"));
    let check = |file: &str, fault: &str, change: &dyn Fn(&Path)| {
        let copy = saved.check_refused(&format!("{file}{fault}"), |copy| change(&copy.join(file)));
        let said = check_exit(&copy.verify(), 65, file);
        assert!(said.contains("needs it") && said.contains(": 1 files are damaged or missing"), "{said}");
    };
    for piece in ["log.", "tree.", "KEYS"].map(|start| saved.find("node-1", start)) {
        check(&piece, " is damaged", &flip_a_bit);
        check(&piece, " is damaged", &|file| edit(file, |bytes| bytes.truncate(bytes.len() - 1)));
        check(&piece, ": the file has", &|file| edit(file, |bytes| bytes.push(0)));
        check(&piece, "", &|file| fs::remove_file(file).unwrap());
    }
    let replace_with = |path: &str, file: &Path| _ = fs::copy(foreign.folder.join(path), file).unwrap();
    let [identity, foreign_identity] = [&saved, &foreign].map(|it| it.find("node-1", "IDENTITY"));
    check(&identity, " is damaged", &|file| replace_with(&foreign_identity, file));

    let [part, foreign_part] = [&saved, &foreign].map(|it| it.find("points", ""));
    check(&part, " is damaged", &flip_a_bit);
    check(&part, " is damaged", &|file| edit(file, Vec::clear));
    check(&part, " belongs to another cluster", &|file| replace_with(&foreign_part, file));
    check(&foreign_part, " belongs to another cluster", &|file| replace_with(&foreign_part, file));
    saved.check_refused("has lost 1 restore points", |copy| fs::remove_file(copy.join(&part)).unwrap());
    saved.check_refused("has a wrong signature", |copy| {
        edit_part(&copy.join(&part), r#""disk_format":"#, r#""disk_format":99"#);
    });

    let write_marker = |text: &'static str| move |copy: &Path| fs::write(copy.join("CLUSTER"), text).unwrap();
    saved.check_refused("has backup format 99", write_marker("holdfast backup 99\n"));
    saved.check_refused("the file CLUSTER is damaged", write_marker("something else"));
    saved.check_refused("contains no backups", |copy| fs::remove_file(copy.join("CLUSTER")).unwrap());
    check_exit(&saved.target().verify(), 0, "0 files are damaged or missing");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_restore_with_wrong_options_changes_nothing() {
    let saved = Saved::new("backup-options");
    let (scratch, settings) = (saved.node.scratch(), settings_of(&saved.node));
    let (target, data) = (saved.target(), scratch.join("restored"));
    let is_refused = |flags: &[&str], code: i32, expected: &str| {
        check_exit(&target.restore(&data, flags), code, expected);
        check_empty(&data);
    };
    is_refused(&[], 78, "there is no master key");
    let other = settings_with_new_key(scratch, "other");
    is_refused(&["--config", other.to_str().unwrap()], 78, "is encrypted with another master key");
    let first = format!("its first one is from {}", saved.time);
    is_refused(&["--config", &settings, "--at", "2020-01-01T00:00Z"], 65, &first);
    is_refused(&["--config", &settings, "--at", "2020-01-01T00:00"], 2, "is not a time with a zone");
    is_refused(&["--config", &settings, "--at", &saved.time, "--node", "2"], 65, "no files of node 2");
    let missing = scratch.join("missing");
    check_exit(&BackupTarget::directory(&missing).restore(&data, &[]), 69, missing.to_str().unwrap());
    assert!(!missing.exists());

    // The old data directory of the node is the likeliest one that is not empty.
    let before = names_in(saved.node.data());
    check_exit(&target.restore(saved.node.data(), &["--config", &settings]), 65, "use an empty directory");
    assert_eq!(names_in(saved.node.data()), before);
    let mut node = saved.node;
    node.restart();
    check_exit(&target.restore(node.data(), &["--config", &settings]), 75, "is another holdfast process");
    encryption::check(&node, 0..20);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn an_interrupted_restore_starts_over() {
    let saved = Saved::new("backup-interrupted");
    let settings = settings_of(&saved.node);
    let config = ["--config", &settings];
    let options = encryption::options("backup-interrupted-restored").flags(&config);
    let data = options.scratch().join("data");
    // The system kills the restore when it creates a file of more than 512 KiB, such as a segment of the WAL.
    let mut command = Command::new("sh");
    command.args(["-c", r#"ulimit -c 0 && ulimit -f 1024 && exec "$@""#, "sh"]).arg(binary());
    command.args(["restore", &saved.target().url]).args(config).arg("--data-dir").arg(&data);
    let killed = command.output().unwrap();
    assert!(killed.status.code().is_none() && data.join("log").exists(), "{killed:?}");

    let (code, said) = options.refused();
    assert!(code == 65 && said.contains("was interrupted: repeat that command"), "{code}: {said}");
    check_exit(&saved.target().restore(&data, &config), 0, "");
    encryption::check(&options.start(), 0..20);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn secrets_in_refused_urls_reach_no_log_and_no_error() {
    let node = ServerOptions::new("backup-urls").requires_login().start();
    let mut said = String::new();
    for url in [
        "s3://key:hunter2@backups/p",
        "s3://key:hunter2/p",
        "s3://backups/p?secret_key=hunter2",
        "s3://backups/p&secret_key=hunter2?endpoint=http://127.0.0.1:1",
        "s3://backups/p?endpoint=http://key:hunter2%40127.0.0.1:1",
        "https://127.0.0.1:1/p?signature=hunter2",
        "s3:/key:hunter2@backups/p",
        " s3://key:hunter2@backups/p",
        "key:hunter2@backups/p",
        "backups/p?secret_key=hunter2",
    ] {
        let target = BackupTarget { url: url.to_owned(), environment: Vec::new() };
        let mut start = operator(&node, &["backup", "start", url, "--plaintext"]);
        said += &check_exit(&start.current_dir(node.scratch()).output().unwrap(), 65, "");
        said += &check_exit(&target.verify(), 65, "");
    }
    let accepted = BackupTarget::directory(&node.scratch().join("target"));
    accepted.make_point(&node, &["--plaintext"]);
    let audit = node.data().join("audit");
    said += &eventually("the audit log names the accepted URL", LIMIT, || {
        let log: String =
            names_in(&audit).iter().flat_map(|name| fs::read_to_string(audit.join(name))).collect();
        log.contains(&accepted.url).then_some(log)
    });
    said += &node.said();
    assert!(!said.contains("hunter2"), "{said}");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn unfit_targets_are_refused() {
    let foreign = Saved::new("backup-target-foreign");
    let node = Server::start("backup-target");
    let is_refused = |url: &str, expected: &str| {
        let target = BackupTarget { url: url.to_owned(), environment: Vec::new() };
        check_exit(&target.start(&node, &["--plaintext"]), 65, expected);
    };
    is_refused(&foreign.target().url, "contains the backups of another cluster");
    assert_eq!(foreign.target().points().len(), 1);
    let folder = node.scratch().join("target");
    fs::create_dir(&folder).unwrap();
    let target = BackupTarget::directory(&folder);
    check_exit(&target.start(&node, &[]), 65, "--plaintext");
    assert_eq!(names_in(&folder), [""; 0]);
    fs::write(folder.join("notes"), "keep").unwrap();
    is_refused(&target.url, r#"contains "notes": choose a URL that is empty"#);
    assert_eq!(names_in(&folder), ["notes"]);

    let (inside, link) = (node.data().join("saved"), node.scratch().join("link"));
    std::os::unix::fs::symlink(node.data(), &link).unwrap();
    let detours =
        ["nosuch/../data/saved", "nosuch/../link/saved", "link/log/../saved", "a/b/../../data/saved"];
    std::os::unix::fs::symlink(node.data().join("log"), folder.join("node-1")).unwrap();
    for path in [inside.clone(), link.join("saved"), folder]
        .into_iter()
        .chain(detours.map(|it| node.scratch().join(it)))
    {
        is_refused(path.to_str().unwrap(), "is in the data directory of the node");
    }
    let dangling = node.scratch().join("dangling");
    std::os::unix::fs::symlink(&inside, &dangling).unwrap();
    is_refused(dangling.to_str().unwrap(), "has a link that leads nowhere");
    is_refused(inside.join("../../outside").to_str().unwrap(), "after a folder that does not exist");
    assert!(!inside.exists() && !node.scratch().join("nosuch").exists());
    for listener in [node.http(), node.etcd()] {
        is_refused(&format!("s3://backups/own?endpoint=http://{listener}"), "is node 1 of this cluster");
    }
    is_refused("ftp://host/backups", "s3://");
    assert!(operate(&node, &["status"]).contains("backups: off"));
}

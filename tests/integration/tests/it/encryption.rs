//! Tests encrypted data directories: what their files show, which master key they need, and how keys are changed.

use std::{
    fs,
    ops::Range,
    os::unix::fs::PermissionsExt,
    path::{Path, PathBuf},
    process::Command,
    time::Duration,
};

use zookeeper::script::requests;

use crate::harness::{
    Server, ServerOptions, TestDir,
    cluster::{await_status, certificates, launch},
    eventually, http,
    probes::megabytes,
    raw_cql::RawCqlConnection,
    raw_zookeeper::{RawZooKeeperConnection, opcode},
    server::binary,
    users::{operate, text},
};

const DIRECTORY_IN_USE: i32 = 75;
const SETTINGS_WRONG: i32 = 78;
/// Appears in the names and values of everything that [`write`] writes.
const MARKER: &str = "confidential_4711";
/// Time limit for encrypting all files of a node, on a busy machine.
const LIMIT: Duration = Duration::from_secs(60);

/// Creates a master key, and returns the path of a settings file that names it.
pub(crate) fn settings_with_new_key(folder: &Path, name: &str) -> PathBuf {
    let (key, settings) = (folder.join(format!("{name}.key")), folder.join(format!("{name}.toml")));
    let output = Command::new(binary()).args(["encryption", "new-key"]).arg(&key).output().unwrap();
    assert!(output.status.success(), "{}", text(&output));
    fs::write(&settings, format!("[encryption]\nkey_file = {:?}\n", key.to_str().unwrap())).unwrap();
    settings
}

/// Returns options for a server with small files, in which plain text could be found.
pub(crate) fn options(name: &str) -> ServerOptions {
    ServerOptions::new(name).small_files().flags(&["--set", "engine.compression=none"])
}

/// Starts a server with an encrypted data directory.
pub(crate) fn start_encrypted(name: &str) -> Server {
    let server_options = options(name).files_for(megabytes());
    let settings = settings_with_new_key(server_options.scratch(), "first");
    server_options.flags(&["--config", settings.to_str().unwrap()]).start()
}

/// Returns the path of the settings file with which [`start_encrypted`] has started a server.
pub(crate) fn settings_of(server: &Server) -> String {
    server.scratch().join("first.toml").display().to_string()
}

/// Returns the value of a row or znode: about 18 KB.
fn value(id: i32) -> String {
    format!("{MARKER} {id} ").repeat(800)
}

fn path(id: i32) -> String {
    format!("/{MARKER}-{id}")
}

/// Writes a row and a znode for each id.
pub(crate) fn write(server: &Server, ids: Range<i32>) {
    let mut cql = RawCqlConnection::open(server.cql());
    cql.must(
        "CREATE KEYSPACE IF NOT EXISTS e WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}",
    );
    cql.must(&format!("CREATE TABLE IF NOT EXISTS e.{MARKER} (id int PRIMARY KEY, text text)"));
    let mut zookeeper = RawZooKeeperConnection::open(server.zookeeper());
    for id in ids {
        cql.must(&format!("INSERT INTO e.{MARKER} (id, text) VALUES ({id}, '{}')", value(id)));
        let create = requests::create(&path(id), Some(value(id).as_bytes()), &requests::EVERYONE, 0);
        assert_eq!(zookeeper.call(id, opcode::CREATE, &create).unwrap().0, 0);
    }
}

/// Checks that all rows and znodes have their values.
pub(crate) fn check(server: &Server, ids: Range<i32>) {
    let contains = |body: &[u8], value: &str| body.windows(value.len()).any(|part| part == value.as_bytes());
    let mut cql = RawCqlConnection::open(server.cql());
    let mut zookeeper = RawZooKeeperConnection::open(server.zookeeper());
    for id in ids {
        let row = cql.must(&format!("SELECT text FROM e.{MARKER} WHERE id = {id}"));
        assert!(contains(&row.body, &value(id)), "row {id}");
        let (error, znode) = zookeeper.call(id, opcode::GET_DATA, &requests::look(&path(id), false)).unwrap();
        assert!(error == 0 && contains(&znode, &value(id)), "znode {id}: error {error}");
    }
}

/// Returns the paths of all files below `folder` that contain [`MARKER`].
pub(crate) fn files_with_marker(folder: &Path) -> String {
    files_with(MARKER, folder)
}

pub(crate) fn files_with(text: &str, folder: &Path) -> String {
    let mut grep = Command::new("grep");
    grep.args(["--recursive", "--text", "--fixed-strings", "--files-with-matches", text]);
    String::from_utf8(grep.arg(folder).output().unwrap().stdout).unwrap()
}

/// Waits until all files are encrypted with the newest data key.
pub(crate) fn wait_until_encrypted(server: &Server) {
    eventually("all files are encrypted with the newest data key", LIMIT, || {
        let status = operate(server, &["encryption", "status", "--json"]);
        let status: serde_json::Value = serde_json::from_str(&status).unwrap();
        assert!(status["encrypted"] == true && status["error"].is_null(), "{status}");
        (status["outdated_files"] == 0).then_some(())
    });
}

/// Runs a command for the data directory of a server. Returns the exit code and all output.
fn run(server: &Server, arguments: &[&str], variables: &[(&str, &str)]) -> (i32, String) {
    let mut command = Command::new(binary());
    command.args(arguments).arg("--data-dir").arg(server.data()).envs(variables.iter().copied());
    let output = command.output().unwrap();
    (output.status.code().expect("an exit, not a signal"), text(&output))
}

#[test]
fn a_new_master_key_is_printed_or_saved_in_a_new_private_file() {
    let test_dir = TestDir::new("encryption-new-key");
    let output = Command::new(binary()).args(["encryption", "new-key"]).output().unwrap();
    assert_eq!(output.stdout.len(), 65, "{}", text(&output));
    settings_with_new_key(test_dir.path(), "first");
    let file = test_dir.path().join("first.key");
    let (key, permissions) = (fs::read(&file).unwrap(), fs::metadata(&file).unwrap().permissions());
    assert_eq!((key.len(), permissions.mode() & 0o777), (65, 0o600));
    let output = Command::new(binary()).args(["encryption", "new-key"]).arg(&file).output().unwrap();
    assert!(!output.status.success() && fs::read(&file).unwrap() == key, "{}", text(&output));
}

#[test]
#[ignore = "cargo xtask test --more"]
fn encrypted_files_do_not_show_what_clients_have_written() {
    let mut server = start_encrypted("encryption-files");
    write(&server, 0..60);
    let ssts = fs::read_dir(server.data().join("tree")).unwrap().count();
    assert!(ssts > 5, "there are only {ssts} SSTs");
    assert_eq!(files_with_marker(server.data()), "");
    server.kill();
    let settings = server.scratch().join("first.toml");
    let verify = ["verify", "--config", settings.to_str().unwrap()];
    let (code, output) = run(&server, &verify, &[]);
    assert!(code == 0 && output.contains(": 0 faults"), "{output}");
    server.restart();
    check(&server, 0..60);
    assert!(server.stop("TERM").success());
    assert_eq!(files_with_marker(server.data()), "");
    server.restart();
    check(&server, 0..60);
}

#[test]
fn a_missing_or_wrong_master_key_is_refused() {
    let mut server = start_encrypted("encryption-keys");
    assert!(server.stop("TERM").success());
    let other = settings_with_new_key(server.scratch(), "other");
    let key = fs::read_to_string(server.scratch().join("first.key")).unwrap();
    let key = key.trim();
    let data = server.data().to_str().unwrap().to_owned();
    let missing = format!(
        "{data} is encrypted, and there is no master key: name its file with the setting encryption.key_file, or set \
         the environment variable HOLDFAST_ENCRYPTION_KEY"
    );
    let wrong = format!("{data} is encrypted with another master key");

    let is_refused = |(code, output): (i32, String), expected: &str| {
        assert!(code == SETTINGS_WRONG && output.contains(expected), "{code}: {output}");
    };
    for command in [&["verify"][..], &["token"], &["repair", "quorum-loss"]] {
        is_refused(run(&server, command, &[]), &missing);
        let with_other = [command, &["--config", other.to_str().unwrap()]].concat();
        is_refused(run(&server, &with_other, &[]), &wrong);
    }
    server.drop_flag("--config");
    is_refused(server.refused(), &missing);
    server.set_flag("--config", other.to_str().unwrap());
    is_refused(server.refused(), &wrong);
    for (key, expected) in [(key, 0), (&key[1..], SETTINGS_WRONG), ("", SETTINGS_WRONG)] {
        let (code, output) = run(&server, &["verify"], &[("HOLDFAST_ENCRYPTION_KEY", key)]);
        assert_eq!(code, expected, "{output}");
        assert!(key.is_empty() || !output.contains(key), "the output shows the key: {output}");
    }

    // New data keys would hide that the old ones are lost.
    let files = ["KEYS", "KEYS.copy"].map(|name| server.data().join(name));
    files.iter().for_each(|file| fs::remove_file(file).unwrap());
    let (_, output) = server.refused();
    assert!(output.contains("KEYS is damaged: it is missing, although"), "{output}");
    assert!(!files.iter().any(|file| file.exists()));
}

#[test]
fn a_damaged_file_with_data_keys_is_reported_and_replaced() {
    let mut server = start_encrypted("encryption-damage");
    write(&server, 0..3);
    assert!(server.stop("TERM").success());
    let [file, copy] = ["KEYS", "KEYS.copy"].map(|name| server.data().join(name));
    fs::write(&file, "damaged").unwrap();
    let settings = server.scratch().join("first.toml");
    let (code, output) = run(&server, &["verify", "--config", settings.to_str().unwrap()], &[]);
    assert!(code != 0 && output.contains("KEYS is damaged") && output.contains(": 1 faults"), "{output}");
    assert_eq!(fs::read(&file).unwrap(), b"damaged", "the command changes nothing");

    server.restart();
    check(&server, 0..3);
    eventually("the file is written again", LIMIT, || {
        (fs::read(&file).unwrap() == fs::read(&copy).unwrap()).then_some(())
    });
    let status = operate(&server, &["encryption", "status"]);
    assert!(status.contains("KEYS is damaged"), "{status}");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_files_of_an_unencrypted_node_are_encrypted_in_the_background() {
    let mut server = options("encryption-later").start();
    write(&server, 0..60);
    assert_eq!(
        operate(&server, &["encryption", "status"]),
        "the files of this node are not encrypted, because it was started without a master key\n"
    );
    assert!(server.stop("TERM").success());
    assert_ne!(files_with_marker(server.data()), "", "the search must find data that is not encrypted");

    let settings = settings_with_new_key(server.scratch(), "first");
    server.set_flag("--config", settings.to_str().unwrap());
    server.restart();
    assert!(server.said().contains("was not encrypted until now"), "{}", server.said());
    write(&server, 60..70);
    wait_until_encrypted(&server);
    assert_eq!(files_with_marker(server.data()), "");
    check(&server, 0..70);
    server.kill();
    server.restart();
    check(&server, 0..70);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_data_key_is_removed_when_no_file_uses_it() {
    let mut server = start_encrypted("encryption-rotation");
    write(&server, 0..60);
    wait_until_encrypted(&server);
    let keys = server.data().join("KEYS");
    let size = || fs::metadata(&keys).unwrap().len();
    let one_key = size();
    operate(&server, &["encryption", "rotate"]);
    assert!(size() > one_key, "there must be a second data key");
    // The log begins a new segment with the next write.
    write(&server, 60..61);
    wait_until_encrypted(&server);
    assert_eq!(size(), one_key);
    check(&server, 0..61);

    // A crash does not interrupt the rotation.
    operate(&server, &["encryption", "rotate"]);
    server.kill();
    server.restart();
    write(&server, 61..62);
    wait_until_encrypted(&server);
    assert_eq!(size(), one_key);
    check(&server, 0..62);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_old_data_key_stays_while_a_file_is_away() {
    let mut server = start_encrypted("encryption-away");
    let object = "x".repeat(100_000);
    for (path, body) in [("/bucket", ""), ("/bucket/key", &object[..])] {
        assert_eq!(http::send(server.address("s3"), "PUT", path, body).unwrap(), 200);
    }

    // The device of the folder goes away under the running node, and leaves an empty mount point.
    operate(&server, &["check", "files"]);
    let (chunks, away) = (server.data().join("chunks"), server.scratch().join("away"));
    fs::rename(&chunks, &away).unwrap();
    fs::create_dir(&chunks).unwrap();
    operate(&server, &["encryption", "rotate"]);
    write(&server, 0..1);
    eventually("the rotation waits for the chunk", LIMIT, || {
        run(&server, &["encryption", "status"], &[]).1.contains("is missing or damaged").then_some(())
    });

    server.kill();
    fs::remove_dir(&chunks).unwrap();
    fs::rename(&away, &chunks).unwrap();
    server.restart();
    write(&server, 1..2);
    wait_until_encrypted(&server);
    assert_eq!(http::get(server.address("s3"), "/bucket/key").unwrap(), (200, object));
}

#[test]
fn a_changed_master_key_replaces_the_old_one() {
    let mut server = start_encrypted("encryption-change");
    write(&server, 0..3);
    let new_settings = settings_with_new_key(server.scratch(), "second");
    let [old_settings, new_key] = ["first.toml", "second.key"].map(|name| server.scratch().join(name));
    let [old_settings, new_key] = [&old_settings, &new_key].map(|path| path.to_str().unwrap());
    let change = ["encryption", "change-key", "--new-key-file", new_key, "--config", old_settings];
    let (code, output) = run(&server, &change, &[]);
    assert!(
        code == DIRECTORY_IN_USE && output.contains(&server.pid().to_string()),
        "the node is running: {output}"
    );

    assert!(server.stop("TERM").success());
    let (code, output) = run(&server, &change, &[]);
    assert_eq!(code, 0, "{output}");
    assert_eq!(server.refused().0, SETTINGS_WRONG);
    server.set_flag("--config", new_settings.to_str().unwrap());
    server.restart();
    check(&server, 0..3);
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_cluster_promises_encryption_only_while_all_its_nodes_encrypt() {
    let folder = certificates("encryption-cluster");
    let settings = settings_with_new_key(folder.path(), "shared");
    let config = ["--config", settings.to_str().unwrap()];
    let put = |node: &Server| {
        let headers = [("x-amz-server-side-encryption", "AES256"), ("content-length", "0")];
        http::request(node.address("s3"), "PUT", "/records/a", &headers).unwrap().0
    };
    let encrypted = launch("encryption-all", folder.path(), "a", None).flags(&config).start();
    let (_, said) = launch("encryption-refused", folder.path(), "b", Some(encrypted.node())).refused();
    assert!(said.contains("the new node has no master key"), "{said}");

    let mut plain = launch("encryption-plain", folder.path(), "a", None).start();
    let mixed = launch("encryption-mixed", folder.path(), "b", Some(plain.node())).flags(&config).start();
    assert_eq!(http::send(mixed.address("s3"), "PUT", "/records", "").unwrap(), 200);
    await_status(&mixed, "the files of node 1 are not encrypted");
    assert_ne!(put(&mixed), 200);
    plain.stop("TERM");
    plain.add_flags(&config);
    plain.restart();
    eventually("AES256 is accepted", LIMIT, || (put(&mixed) == 200).then_some(()));
}

#[test]
fn the_catalog_backup_of_an_encrypted_node_needs_its_master_key() {
    let server = start_encrypted("encryption-catalog");
    operate(&server, &["user", "add", MARKER]);
    let folder = TestDir::new("encryption-catalog-file");
    let file = folder.path().join("catalog").display().to_string();
    operate(&server, &["catalog", "backup", &file]);
    assert_eq!(files_with_marker(folder.path()), "");

    let restore = |options: &[&str]| {
        let mut command = Command::new(binary());
        command.args(["catalog", "restore", &file, "--data-dir"]).arg(folder.path().join("data"));
        command.args(options).output().unwrap()
    };
    let other = settings_with_new_key(folder.path(), "other");
    for options in [&[][..], &["--config", other.to_str().unwrap()]] {
        let output = restore(options);
        assert!(!output.status.success() && text(&output).contains("master key"), "{}", text(&output));
    }
    let config = ["--config", &settings_of(&server)];
    assert!(restore(&config).status.success());
    let restored = options("encryption-catalog-restored").over(&folder.path().join("data")).flags(&config);
    assert!(operate(&restored.start(), &["user", "list"]).contains(MARKER));
}

//! Tests `holdfast restore --keyspace`: a dropped keyspace returns to the running cluster under another name.

use std::process::{Command, Output};

use crate::{
    harness::{
        Program, Server, TestDir,
        backups::{BackupTarget, check_exit},
        cluster::{Cluster, LIMIT},
        http,
        program::interpreter,
        server::binary,
        users::{PASSWORD, operate, operator, text},
    },
    need_python,
};

/// Runs restores from one directory with backups.
struct Backups {
    test_dir: TestDir,
}

impl Backups {
    fn path(&self, name: &str) -> String {
        self.test_dir.path().join(name).display().to_string()
    }

    /// Runs `command`, which names a node, as a restore. Checks that it leaves no temporary files.
    fn run(&self, mut command: Command, from: &str, to: &str) -> Output {
        command.args([
            &self.path("points"),
            "--keyspace",
            from,
            "--as",
            to,
            "--work-dir",
            &self.path("work"),
        ]);
        let output = command.output().unwrap();
        let left = std::fs::read_dir(self.path("work")).map_or(0, Iterator::count);
        assert_eq!(left, 0, "{}", text(&output));
        output
    }

    fn restore(&self, node: &Server, from: &str, to: &str) -> Output {
        self.run(operator(node, &["restore"]), from, to)
    }
}

/// Checks that a restore was refused before it has downloaded the point.
#[track_caller]
fn check_early(output: &Output, code: i32, expected: &str) {
    check_exit(output, code, expected);
    assert!(!text(output).contains("the files of the restore point"), "{output:?}");
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn a_dropped_keyspace_returns_under_another_name() {
    need_python!();
    let backups = Backups { test_dir: TestDir::new("backup-keyspace") };
    let cluster = Cluster::start("backup-keyspace", &["a", "b", "c"]);
    let [first, second, third] = &cluster.nodes[..] else { panic!("three nodes") };
    let mut program = Program::start(first, "backup/keyspace.py", &[]);
    program.expect("filled", 3 * LIMIT);
    BackupTarget::directory(backups.path("points").as_ref()).make_point(first, &["--plaintext"]);
    operate(first, &["backup", "stop"]);
    program.tell("saved");
    program.expect("dropped", LIMIT);

    check_early(&backups.restore(first, "shop", "spread"), 65, "the keyspace spread already exists");
    check_early(&backups.restore(first, "shop", "a/b"), 65, "alphanumeric");
    check_early(&backups.restore(first, "shop", "system_auth"), 65, "system keyspace");
    check_exit(&backups.restore(first, "shopp", "shop_old"), 65, "no keyspace shopp (it has: shop, spread)");
    check_exit(&backups.restore(second, "shop", "shop_old"), 0, "shop_old.Wide: 3002 rows");
    check_exit(
        &backups.restore(third, "spread", "spread_old"),
        0,
        "restored the keyspace spread as spread_old",
    );
    program.tell("restored");
    program.finish();
    read_with_cqlsh(first);
    drop(cluster);

    let mut single = Server::start_with_users("backup-keyspace-single");
    let as_ann = |node: &Server| {
        let mut command = Command::new(binary());
        command.args(["restore", "--http", &node.http().to_string(), "--user", "ann"]);
        command.env("HOLDFAST_PASSWORD", PASSWORD);
        command
    };
    operate(&single, &["user", "add", "ann"]);
    operate(&single, &["grant", "ann", "alter", "cluster"]);
    check_early(&backups.run(as_ann(&single), "spread", "copy"), 65, "CREATE");
    operate(&single, &["grant", "ann", "create", "keyspaces"]);
    let refused = backups.run(as_ann(&single), "shop", "copy");
    check_exit(&refused, 65, "each row had 3 copies, but there are only nodes for 1; nothing was restored");
    let authorization = format!("Bearer {}", operate(&single, &["user", "token", "admin"]).trim());
    let (code, tables) =
        http::request(single.http(), "GET", "/tables", &[("authorization", &authorization)]).unwrap();
    assert!(code == 200 && !tables.contains("copy"), "{tables}");
    check_exit(&backups.run(as_ann(&single), "spread", "copy"), 0, "copy.numbers: 50 rows");
    single.kill();
    check_early(&backups.run(as_ann(&single), "spread", "other"), 69, "the HTTP API");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn the_interrupted_download_of_a_keyspace_is_continued() {
    let backups = Backups { test_dir: TestDir::new("backup-keyspace-continued") };
    let node = Server::start("backup-keyspace-continued");
    BackupTarget::directory(backups.path("points").as_ref()).make_point(&node, &["--plaintext"]);
    operate(&node, &["backup", "stop"]);

    // The system kills the restore when it creates a file of more than 512 KiB, such as a segment of the WAL.
    let mut command = Command::new("sh");
    command.args(["-c", r#"ulimit -c 0 && ulimit -f 1024 && exec "$@""#, "sh"]).arg(binary());
    command.args(["restore", &backups.path("points"), "--keyspace", "shop", "--as", "copy"]);
    command.args(["--work-dir", &backups.path("work"), "--http", &node.http().to_string()]);
    let killed = command.output().unwrap();
    let folder = std::fs::read_dir(backups.path("work")).unwrap().next().unwrap().unwrap().path();
    assert!(killed.status.code().is_none() && folder.join("DOWNLOADING").exists(), "{killed:?}");

    // Somebody else could put a link in the place of the folder.
    let moved = backups.test_dir.path().join("moved");
    std::fs::rename(&folder, &moved).unwrap();
    std::os::unix::fs::symlink(&moved, &folder).unwrap();
    assert!(text(&command.output().unwrap()).contains("it is a link"));
    std::fs::remove_file(&folder).unwrap();
    std::fs::rename(&moved, &folder).unwrap();

    // The repeated command finishes the download, starts the restored node, and removes the folder.
    check_exit(&backups.restore(&node, "shop", "copy"), 65, "the restore point has no keyspace shop");
}

/// Reads the restored keyspace with `cqlsh`, if somebody has added it to the Python environment.
fn read_with_cqlsh(node: &Server) {
    let cqlsh = interpreter().unwrap().with_file_name("cqlsh");
    if cqlsh.exists() {
        let mut command = Command::new(cqlsh);
        command
            .args([node.cql().ip().to_string(), node.cql().port().to_string()])
            .env("HOME", node.scratch());
        command.args(["-e", "SELECT note FROM shop_old.orders WHERE city = 'Oslo'"]);
        check_exit(&command.output().unwrap(), 0, "number 1 again");
    }
}

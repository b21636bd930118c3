//! Tests `holdfast verify` with the data directories of real servers: intact, in use, and damaged.

use std::{
    fs,
    path::{Path, PathBuf},
};

use crate::harness::{Server, ServerOptions, TestDir, raw_cql::RawCqlConnection, server::verify};

const INTACT: i32 = 0;
const DAMAGED: i32 = 65;
const IN_USE: i32 = 75;

/// Returns a stopped server that has some rows.
fn written(name: &str) -> Server {
    let mut server = Server::start(name);
    let mut connection = RawCqlConnection::open(server.cql());
    connection
        .must("CREATE KEYSPACE v WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
    connection.must("CREATE TABLE v.t (id int PRIMARY KEY, text text)");
    for id in 0..20 {
        connection.must(&format!("INSERT INTO v.t (id, text) VALUES ({id}, 'row {id} is here')"));
    }
    assert!(server.stop("TERM").success());
    server
}

/// Flips a bit at the first position of `text` in `file`. Returns this position.
fn flip(file: &Path, text: &str) -> usize {
    let mut bytes = fs::read(file).unwrap();
    let found = bytes.windows(text.len()).position(|window| window == text.as_bytes());
    let at = found.unwrap_or_else(|| panic!("{text:?} is not in {}", file.display()));
    bytes[at] ^= 1;
    fs::write(file, bytes).unwrap();
    at
}

#[test]
#[ignore = "cargo xtask test --more"]
fn an_intact_directory_is_reported_and_not_changed() {
    let mut server = written("verify-sound");
    let log = server.data().join("log/00000001.seg");
    let before = fs::read(&log).unwrap();
    let (code, output) = verify(server.data());
    assert_eq!(code, INTACT, "{output}");
    let summary = output.lines().last().unwrap();
    assert!(summary.contains(" files, ") && summary.ends_with(": 0 faults"), "{output}");
    assert_eq!(fs::read(&log).unwrap(), before);
    server.restart();

    let (code, output) = verify(server.data());
    assert_eq!(code, IN_USE, "{output}");
    assert!(output.contains(&server.pid().to_string()), "the error must name the process: {output}");
}

#[test]
fn the_directory_of_a_killed_server_is_intact() {
    let mut server = Server::start("verify-killed");
    let mut connection = RawCqlConnection::open(server.cql());
    connection
        .must("CREATE KEYSPACE v WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
    server.kill();
    let (code, output) = verify(server.data());
    assert_eq!(code, INTACT, "{output}");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn damage_in_the_log_is_reported_and_prevents_a_start() {
    let server = written("verify-log");
    let log = server.data().join("log/00000001.seg");
    let rows = ["row 3 is here", "row 11 is here"];
    let flipped: Vec<usize> = rows.iter().map(|row| flip(&log, row)).collect();
    let (code, output) = verify(server.data());
    assert_eq!(code, DAMAGED, "{output}");
    let lines: Vec<&str> = output.lines().filter(|line| line.starts_with("damaged: ")).collect();
    assert_eq!(lines.len(), 2, "verify must continue after the first damage: {output}");
    for (line, flipped) in lines.iter().zip(flipped) {
        assert!(line.contains("log/00000001.seg") && line.contains("streams: changes of tables"), "{output}");
        let at = line.split("at byte ").nth(1).and_then(|rest| rest.split([' ', ':']).next());
        let at: usize = at.unwrap().parse().unwrap();
        assert!((at..at + 500).contains(&flipped), "byte {flipped} is not in the reported batch: {line}");
    }
    let (code, output) = ServerOptions::new("verify-log-start").over(server.data()).refused();
    assert_eq!(code, DAMAGED, "{output}");
    assert!(output.contains("00000001.seg"), "{output}");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_damaged_identity_file_is_reported_and_the_rest_is_checked() {
    let server = written("verify-identity");
    let identity = server.data().join("IDENTITY");
    flip(&identity, "host");
    for gone in [false, true] {
        if gone {
            fs::remove_file(&identity).unwrap();
        }
        let (code, output) = verify(server.data());
        assert_eq!(code, DAMAGED, "{output}");
        assert!(output.contains("damaged: IDENTITY"), "{output}");
        assert!(output.contains(": 1 faults"), "verify must continue with the log: {output}");
    }
}

#[test]
fn a_directory_without_a_node_is_rejected() {
    let test_dir = TestDir::new("verify-nothing");
    for directory in [test_dir.path().to_owned(), test_dir.path().join("not-there")] {
        let (code, output) = verify(&directory);
        assert_eq!(code, DAMAGED, "{output}");
        assert!(output.contains(directory.to_str().unwrap()), "{output}");
    }
    assert!(!test_dir.path().join("not-there").exists());
}

const ROWS: u64 = 3_000;

/// Returns 400 characters that do not compress, derived from the number of a row (SplitMix64).
fn text(id: u64) -> String {
    let mut state = id;
    let mut word = || {
        state = state.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (state ^ (state >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        format!("{:016x}", (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb))
    };
    (0..25).map(|_| word()).collect()
}

/// Returns a stopped server whose rows are in many small files.
fn in_files(name: &str) -> Server {
    let small = ["engine.memtable_bytes=65536", "engine.file_bytes=65536", "engine.level_bytes=262144"];
    let mut server =
        ServerOptions::new(name).flags(&small.map(|setting| ["--set", setting]).concat()).start();
    let mut connection = RawCqlConnection::open(server.cql());
    connection
        .must("CREATE KEYSPACE v WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
    connection.must("CREATE TABLE v.t (id bigint PRIMARY KEY, text text)");
    for id in 0..ROWS {
        connection.must(&format!("INSERT INTO v.t (id, text) VALUES ({id}, '{}')", text(id)));
    }
    assert!(server.stop("TERM").success());
    server
}

fn tree_files(server: &Server) -> Vec<PathBuf> {
    let names = fs::read_dir(server.data().join("tree")).unwrap();
    let mut files: Vec<PathBuf> = names.map(|entry| entry.unwrap().path()).collect();
    files.retain(|path| path.extension().is_some_and(|extension| extension == "tree"));
    files.sort();
    files
}

fn flip_at(file: &Path, at: usize) {
    let mut bytes = fs::read(file).unwrap();
    bytes[at] ^= 0x10;
    fs::write(file, bytes).unwrap();
}

/// Returns the lines in the output of `verify` that report damage.
fn damaged(output: &str) -> Vec<&str> {
    output.lines().filter(|line| line.starts_with("damaged: ")).collect()
}

#[test]
#[ignore = "cargo xtask test --long clients"]
fn damage_in_files_is_reported_and_fails_only_reads_of_these_files() {
    let mut server = in_files("verify-tree");
    let (code, output) = verify(server.data());
    assert_eq!(code, INTACT, "{output}");
    // Damages one block in every fourth file. The block is in the first half of the file, which contains the rows.
    let mut flipped = Vec::new();
    for file in tree_files(&server).into_iter().step_by(4) {
        let at = fs::metadata(&file).unwrap().len() as usize / 3;
        flip_at(&file, at);
        let (code, output) = verify(server.data());
        assert_eq!(code, DAMAGED, "{output}");
        let name = format!("tree/{}", file.file_name().unwrap().to_str().unwrap());
        let line = damaged(&output).into_iter().find(|line| line.contains(&name)).expect(&output);
        assert!(line.contains("at byte ") && line.contains("(tree "), "{line}");
        if line.contains(": table ") {
            flipped.push(name);
        } else {
            // This file belongs to a state machine. The node would not start without it, so the bit is flipped back.
            flip_at(&file, at);
        }
        assert_eq!(
            damaged(&verify(server.data()).1).len(),
            flipped.len(),
            "verify must continue after the first damage"
        );
    }
    assert!(flipped.len() >= 3, "{flipped:?} of {:?}", tree_files(&server));

    server.restart();
    let mut connection = RawCqlConnection::open(server.cql());
    let (mut right, mut failed) = (0, 0);
    for id in 0..ROWS {
        let answer = connection.query(&format!("SELECT text FROM v.t WHERE id = {id}")).unwrap();
        match answer.error() {
            Some((code, message)) => {
                // Either SERVER_ERROR or READ_FAILURE. The CQL protocol handler chooses between them.
                assert!(matches!(code, 0x0000 | 0x1300), "{code:#x} {message}");
                assert!(flipped.iter().any(|name| message.contains(name)), "{message}");
                failed += 1;
            }
            None => {
                let text = text(id);
                let found = answer.body.windows(text.len()).any(|part| part == text.as_bytes());
                assert!(found, "row {id} is wrong");
                right += 1;
            }
        }
    }
    println!("{right} rows are right, {failed} cannot be read, {} files are damaged", flipped.len());
    assert!(failed > 0 && right > ROWS / 2, "{failed} {right}");
    // A scan that reads a damaged block must fail instead of returning an incomplete result.
    assert!(connection.query("SELECT count(*) FROM v.t").unwrap().error().is_some());
    connection.must(&format!("INSERT INTO v.t (id, text) VALUES ({ROWS}, 'new')"));
    connection.must(&format!("SELECT text FROM v.t WHERE id = {ROWS}"));
    assert!(server.runs());
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_damaged_manifest_is_reported_prevents_a_start_and_hides_no_other_damage() {
    let server = in_files("verify-manifest");
    let files = tree_files(&server).len();
    flip_at(&server.data().join("tree/MANIFEST"), 40);
    flip_at(&tree_files(&server)[0], 20);
    let (code, output) = verify(server.data());
    assert_eq!(code, DAMAGED, "{output}");
    let lines = damaged(&output);
    assert_eq!(lines.len(), 2, "{output}");
    assert!(lines[0].contains("tree/MANIFEST") && lines[1].contains(".tree"), "{output}");
    assert!(output.contains("not checked: which SSTs"), "{output}");
    let count: usize =
        output.lines().find_map(|line| line.split_once(" files, ")).unwrap().0.parse().unwrap();
    assert!(count > files, "verify must check all files: {output}");
    let (code, output) = ServerOptions::new("verify-manifest-start").over(server.data()).refused();
    assert_eq!(code, DAMAGED, "{output}");
    assert!(output.contains("tree/MANIFEST"), "{output}");
}

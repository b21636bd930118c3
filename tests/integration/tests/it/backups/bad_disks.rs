//! Tests the restore of files that the disk of their node had damaged before they were uploaded.

use std::{fs, path::Path};

use sha2::{Digest, Sha256};

use super::{checksum, edit_part};
use crate::{
    encryption,
    harness::{
        TestDir,
        backups::{BackupTarget, check_empty, check_exit, names_in},
        cluster::{Cluster, LIMIT},
        eventually,
        raw_cql::RawCqlConnection,
    },
};

/// Number of rows, each of which fills a block.
const ROWS: usize = 20;

/// Returns the names of the objects in `folder` that begin with `start`, without those that were still being written.
fn objects_in(folder: &Path, start: &str) -> Vec<String> {
    names_in(folder).into_iter().filter(|name| name.starts_with(start) && !name.contains(".new")).collect()
}

/// Flips a bit in a piece, and corrects its name, all lists and all parts. The target then looks as if the node had uploaded
/// a damaged file. A flip on the node's disk would not be reliable, because the node replaces its files at any time.
fn damage(pieces: &Path, name: &str, offset: usize) {
    let old = fs::read(pieces.join(name)).unwrap();
    let mut new = old.clone();
    new[offset] ^= 1;
    let hash = |bytes: &[u8]| format!("{:x}", Sha256::digest(bytes));
    let store = |start: &str, bytes: &[u8]| {
        fs::write(pieces.join(format!("{start}_{}_{:016x}", bytes.len(), checksum(bytes))), bytes).unwrap();
    };
    store(name.rsplitn(3, '_').last().unwrap(), &new);
    let in_file =
        [hash, |bytes: &[u8]| format!(",{}]", checksum(bytes))].map(|text| (text(&old), text(&new)));
    let mut edits = in_file.to_vec();
    for list in objects_in(pieces, "LIST") {
        let old = fs::read_to_string(pieces.join(list)).unwrap();
        let new = in_file.iter().fold(old.clone(), |list, (from, to)| list.replace(from, to));
        store("LIST_0", new.as_bytes());
        let reference = |list: &[u8]| {
            format!(r#""len":{},"checksum":{},"hash":"{}""#, list.len(), checksum(list), hash(list))
        };
        edits.push((reference(old.as_bytes()), reference(new.as_bytes())));
    }
    let points = pieces.with_file_name("points");
    for part in objects_in(&points, "") {
        edits.iter().for_each(|(from, to)| edit_part(&points.join(&part), from, to));
    }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_damaged_block_is_refused_and_accepting_the_loss_restores_the_other_rows() {
    let mut node = encryption::options("backup-bad-block").start();
    let value = |id: usize| format!("row {id} ").repeat(3_000);
    let mut cql = RawCqlConnection::open(node.cql());
    cql.must("CREATE KEYSPACE k WITH replication = {'class': 'SimpleStrategy', 'replication_factor': 1}");
    cql.must("CREATE TABLE k.t (id int PRIMARY KEY, text text)");
    for id in 0..ROWS {
        cql.must(&format!("INSERT INTO k.t (id, text) VALUES ({id}, '{}')", value(id)));
    }
    let folder = node.scratch().join("target");
    let (target, pieces) = (BackupTarget::directory(&folder), folder.join("node-1"));
    let with_first_row = || {
        let find = |name: String| {
            let bytes = fs::read(pieces.join(&name)).ok()?;
            Some((name, bytes.windows(12).position(|text| text == b"row 0 row 0 ")?))
        };
        objects_in(&pieces, "tree.").into_iter().filter_map(find).collect::<Vec<_>>()
    };
    eventually("an SST with the first row is uploaded", 2 * LIMIT, || {
        target.make_point(&node, &["--every", "1h", "--plaintext"]);
        (!with_first_row().is_empty()).then_some(())
    });
    node.kill();
    let damaged = with_first_row();
    damaged.iter().for_each(|(name, offset)| damage(&pieces, name, *offset));
    check_exit(&target.verify(), 0, "0 files are damaged or missing");

    let options = encryption::options("backup-bad-block-restored");
    let data = options.scratch().join("data");
    let said = check_exit(&target.restore(&data, &[]), 65, "--accept-loss");
    check_empty(&data);
    let file = said.split_once("damaged: ").unwrap().1.split(' ').next().unwrap();
    assert!(damaged.iter().any(|(name, _)| name.starts_with(&file.replace('/', "."))), "{said}");
    check_exit(&target.restore(&data, &["--accept-loss"]), 0, &format!("damaged: {file}"));

    let restored = options.start();
    let mut cql = RawCqlConnection::open(restored.cql());
    let is_lost = |id: &usize| {
        eventually("the row is read, or an error names the file", LIMIT, || {
            let answer = cql.query(&format!("SELECT text FROM k.t WHERE id = {id}")).unwrap();
            match answer.error() {
                Some((_, message)) => message.contains(file).then_some(true),
                None => (answer.texts()? == [value(*id)]).then_some(false),
            }
        })
    };
    // The reads of the two neighbouring rows may reach the damaged block too.
    let lost: Vec<usize> = (0..ROWS).filter(is_lost).collect();
    assert!(lost.contains(&0) && lost.len() <= 3, "{lost:?}");
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_merge_that_fails_leaves_nothing_behind() {
    let scratch = TestDir::new("backup-bad-merge");
    let (folder, data) = (scratch.path().join("target"), scratch.path().join("data"));
    let (target, pieces) = (BackupTarget::directory(&folder), folder.join("node-2"));
    let cluster = Cluster::start("backup-bad-merge", &["a", "b"]);
    target.make_point(&cluster.nodes[0], &["--every", "1s", "--plaintext"]);
    let time = target.wait_for_point("", &[1, 2]).time;
    drop(cluster);
    // This offset is in the header of a segment.
    objects_in(&pieces, "log.")
        .iter()
        .filter(|name| name.contains("_0_"))
        .for_each(|name| damage(&pieces, name, 20));

    // The files of node 1 are already downloaded at this failure.
    let said = check_exit(&target.restore(&data, &["--at", &time]), 65, "the files of node 2 had");
    assert!(said.contains("damaged: log/"), "{said}");
    check_empty(&data);
    // Node 1 is already running at this failure.
    let failed = target.restore(&data, &["--at", &time, "--accept-loss"]);
    check_exit(&failed, 65, "the restored node 2 cannot start");
    check_empty(&data);
}

//! Tests that points share the lists of their chunks.

use std::collections::BTreeSet;

use chunks::{BlockWriter, ChunkFolder, ChunkId};
use node::{CHUNK_FOLDER, FIRST_NODE, Settings};
use runtime::Disk;

use super::{TestNode, new_target, now};
use crate::{RestorePoint, Trust, cleanup, list_points, tests::verify};

const CHUNKS: u64 = 3_000;

fn id_of(number: u64) -> ChunkId {
    ChunkId { volume: number as u32 % 64, writer: 7, number }
}

fn path_of(number: u64) -> String {
    id_of(number).path()
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_point_uploads_only_the_lists_that_have_changed() {
    let (disk, (stored, target)) = (Disk::in_memory(), new_target());
    let mut node =
        TestNode::start_with(&disk, Settings { objects: Some(Default::default()), ..Settings::default() });
    let folder = ChunkFolder::new(disk.clone(), 1, 8);
    let create = |number: u64| {
        let mut writer = BlockWriter::new(folder.buffers());
        writer.push(&number.to_le_bytes());
        folder.create(id_of(number), 8).unwrap().append(&writer.finish(id_of(number), 0, true)).unwrap();
    };
    let stored_with = |start: &str| -> BTreeSet<String> {
        now(target.list("node-1")).unwrap().into_iter().filter(|name| name.starts_with(start)).collect()
    };
    (0..CHUNKS).for_each(create);
    node.back_up(&target);
    let first_lists = stored_with("LIST");
    assert!(first_lists.len() > 5, "{first_lists:?}");

    folder.remove(id_of(100)).unwrap();
    (CHUNKS..CHUNKS + 3).for_each(create);
    node.back_up(&target);
    let new_lists = &stored_with("LIST") - &first_lists;
    assert_eq!(new_lists.len(), 2);

    let clean_up = || node.clean_up(&target);
    now(cleanup::remove_points(&target, &[&now(list_points(&target)).unwrap()[0]])).unwrap();
    clean_up().unwrap();
    assert_eq!(
        (stored_with("LIST").len(), stored_with(CHUNK_FOLDER).len() as u64),
        (first_lists.len(), CHUNKS + 2)
    );
    let restore = |disk: &Disk| {
        now(now(RestorePoint::find(&target, None, &Trust::default()))?.download(FIRST_NODE, disk))
    };
    let restored = Disk::in_memory();
    restore(&restored).unwrap();
    assert_eq!(restored.list(CHUNK_FOLDER), disk.list(CHUNK_FOLDER));
    assert_eq!(restored.read(&path_of(CHUNKS), 100).unwrap(), disk.read(&path_of(CHUNKS), 100).unwrap());

    // Without the list, the cleanup cannot know which pieces it names.
    let faults = || now(verify(&target, None, &Trust::default())).unwrap().faults;
    assert_eq!(faults(), []);
    stored.remove(&format!("node-1/{}", new_lists.first().unwrap())).unwrap();
    assert!(
        faults()[0].reason.contains("LIST") && restore(&Disk::in_memory()).is_err() && clean_up().is_err()
    );
}

//! Tests the format and the folder on simulated disks.
#![allow(clippy::unwrap_used)]

use core_types::{Error, ErrorKind};
use runtime::Disk;

use crate::{block::BLOCK_BYTES, *};

const CHUNK: ChunkId = ChunkId { volume: 3, writer: 0xabc, number: 17 };

fn data(len: usize) -> Vec<u8> {
    (0..len).map(|at| (at % 251) as u8).collect()
}

fn write(folder: &ChunkFolder, chunk: ChunkId, mut data: &[u8]) -> Result<(), Error> {
    let (mut file, mut first) = (folder.create(chunk, data.len() as u64)?, 0);
    while !data.is_empty() {
        let mut writer = BlockWriter::new(folder.buffers());
        data = writer.push(data);
        let blocks = writer.finish(chunk, first, data.is_empty());
        file.append(&blocks)?;
        first = blocks.next();
    }
    Ok(())
}

fn faults(disk: &Disk) -> usize {
    let mut count = 0;
    verify(disk, &mut |_| count += 1).unwrap();
    count
}

#[test]
fn a_finished_chunk_survives_a_power_cut() {
    for len in [1, BLOCK_DATA_BYTES, BLOCK_DATA_BYTES + 1, 4 * BLOCK_DATA_BYTES, 1 << 20] {
        let (disk, simulated) = Disk::simulated(len as u64);
        write(&ChunkFolder::new(disk, 1, 8), CHUNK, &data(len)).unwrap();
        simulated.crash();
        let (folder, mut read) = (ChunkFolder::new(simulated.disk(), 2, 8), Vec::new());
        for first in (0..block_count(len as u64)).step_by(3) {
            let blocks = folder.open(CHUNK).unwrap().read(first, 3).unwrap();
            blocks.check().unwrap();
            read.extend(blocks.data().flatten());
        }
        assert_eq!((read, folder.list().unwrap()), (data(len), vec![CHUNK]));
    }
}

#[test]
fn changed_cut_and_misplaced_files_are_found() {
    let disk = Disk::in_memory();
    write(&ChunkFolder::new(disk.clone(), 1, 8), CHUNK, &data(600_000)).unwrap();
    let good = disk.read(&CHUNK.path(), 1 << 20).unwrap();
    assert_eq!(faults(&disk), 0);
    let mut changed = good.clone();
    changed[300_000] ^= 1;
    let swapped =
        [&good[BLOCK_BYTES..2 * BLOCK_BYTES], &good[..BLOCK_BYTES], &good[2 * BLOCK_BYTES..]].concat();
    for bad in [&changed[..], &swapped, &good[..4 * BLOCK_BYTES], &good[..BLOCK_BYTES + 3], &[]] {
        disk.replace_atomically(&CHUNK.path(), bad).unwrap();
        assert_eq!(faults(&disk), 1);
    }
    let folder = ChunkFolder::new(disk.clone(), 1, 8);
    for len in [good.len(), good.len() - 1, 4 * BLOCK_BYTES, 3, 0] {
        disk.replace_atomically(&CHUNK.path(), &good[..len]).unwrap();
        assert_eq!(folder.open(CHUNK).unwrap().check_end().is_ok(), len == good.len());
    }
    disk.remove(&CHUNK.path()).unwrap();
    disk.replace_atomically(&ChunkId { number: 18, ..CHUNK }.path(), &good).unwrap();
    assert_eq!(faults(&disk), 1);
}

#[test]
fn pinned_chunks_are_neither_removed_nor_replaced() {
    let (folder, other) = (ChunkFolder::new(Disk::in_memory(), 1, 8), ChunkId { number: 18, ..CHUNK });
    write(&folder, CHUNK, b"a").unwrap();
    let pin = folder.pin();
    write(&folder, other, b"b").unwrap();
    assert_eq!(pin.finished_chunks(), [other]);
    assert!(!folder.take_refusal());
    assert!(folder.remove(CHUNK).is_err() && folder.take_refusal() && !folder.take_refusal());
    assert!(write(&folder, CHUNK, b"a").is_err() && folder.take_refusal());
    drop(pin);
    folder.remove(CHUNK).unwrap();
    assert_eq!(folder.disk().list(FOLDER).unwrap(), [other.to_string()]);
}

#[test]
fn a_list_notices_only_the_changes_of_others() {
    let folder = ChunkFolder::new(Disk::in_memory(), 1, 8);
    let [first, second, third] = [1, 2, 3].map(|number| ChunkId { number, ..CHUNK });
    let has_changed = || folder.pin().list().map(|_| folder.take_foreign_change()).unwrap();
    write(&folder, first, b"a").unwrap();
    assert_eq!([has_changed(), has_changed()], [true, false]);

    write(&folder, second, b"b").unwrap();
    let blocks = folder.open(second).unwrap().read(0, 1).unwrap();
    folder.create_copy(second, 1).unwrap().append(&blocks).unwrap();
    folder.remove(first).unwrap();
    let pin = folder.pin();
    write(&folder, third, b"c").unwrap();
    assert_eq!((pin.list().unwrap(), folder.take_foreign_change()), (vec![second], false));
    assert!(!has_changed());

    folder.disk().remove(&second.path()).unwrap();
    assert_eq!([has_changed(), has_changed()], [true, false]);
}

#[test]
fn only_the_unfinished_files_of_earlier_processes_are_removed() {
    let disk = Disk::in_memory();
    std::mem::forget(ChunkFolder::new(disk.clone(), 1, 8).create(CHUNK, 1).unwrap());
    let folder = ChunkFolder::new(disk.clone(), 2, 8);
    let own = folder.create(CHUNK, 1).unwrap();
    folder.remove_unfinished().unwrap();
    assert_eq!((disk.list(FOLDER).unwrap().len(), folder.list().unwrap()), (1, vec![]));
    drop(own);
    assert!(disk.list(FOLDER).unwrap().is_empty());
    disk.create(&format!("{FOLDER}/reencrypted.new"), 0).unwrap();
    folder.remove_unfinished().unwrap();
    assert_eq!(disk.list(FOLDER).unwrap(), ["reencrypted.new"]);
}

#[test]
fn chunks_leave_space_for_the_log() {
    let folder = ChunkFolder::new(Disk::in_memory_with_capacity(129 << 20), 1, 8);
    assert_eq!(folder.create(CHUNK, 2 << 20).unwrap_err().kind, ErrorKind::Busy);
    write(&folder, CHUNK, &data(500_000)).unwrap();
}

#[test]
fn readers_leave_descriptors_to_writers() {
    let folder = ChunkFolder::new(Disk::in_memory(), 1, 2);
    write(&folder, CHUNK, &data(1)).unwrap();
    let readers = [(); 2].map(|()| folder.open(CHUNK).unwrap());
    assert_eq!(readers.each_ref().map(OpenChunk::may_stay_open), [true, false]);
    let writer = folder.create(CHUNK, 1).unwrap();
    assert_eq!(folder.create(CHUNK, 1).unwrap_err().kind, ErrorKind::Busy);
    drop((readers, writer));
    write(&folder, CHUNK, &data(1)).unwrap();
}

#[test]
fn only_copies_and_replacements_begin_a_new_generation() {
    let folder = ChunkFolder::new(Disk::in_memory(), 1, 8);
    let generation = || folder.pin().generation();
    write(&folder, CHUNK, &data(1)).unwrap();
    let blocks = folder.open(CHUNK).unwrap().read(0, 1).unwrap();
    folder.remove(CHUNK).unwrap();
    assert_eq!(generation(), 0);
    folder.create_copy(CHUNK, 1).unwrap().append(&blocks).unwrap();
    assert_eq!(generation(), 1);
    drop(folder.lock_for_replacement());
    assert_eq!(generation(), 2);
}

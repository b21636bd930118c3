//! Tests of encrypted disks. `below` is always the disk that stores the encrypted files.

#![allow(clippy::unwrap_used)]

use proptest::prelude::*;

use super::*;

/// Text that no stored file may contain.
const SECRET: &[u8] = b"the text that nobody may read, not even a part of it";

fn entropy() -> Entropy {
    Entropy::seeded(1)
}

/// Opens the keys of a directory, or creates them. The master key is always the same.
fn open_keys(below: &Disk) -> DiskKeys {
    DiskKeys::open(below, &MasterKey::random(&entropy()), &entropy()).unwrap()
}

/// Returns an encrypted directory: the disk with its stored files, its keys, and the encrypted disk.
fn encrypted_directory() -> (Disk, DiskKeys, Disk) {
    let below = Disk::in_memory();
    let keys = open_keys(&below);
    let disk = below.encrypted(keys.clone());
    for folder in ["log", "tree", "tls"] {
        disk.make_folder(folder).unwrap();
    }
    (below, keys, disk)
}

fn stored(below: &Disk, name: &str) -> Vec<u8> {
    below.read(name, 1 << 20).unwrap()
}

fn contains_secret(bytes: &[u8]) -> bool {
    // A single block would already reveal a part of the text.
    SECRET.chunks_exact(8).any(|part| bytes.windows(part.len()).any(|window| window == part))
}

/// Copies all outdated files, and returns the number of the files that remain.
fn reencrypt_all(keys: &DiskKeys, disk: &Disk) -> u64 {
    for folder in disk.folders().unwrap() {
        while keys.reencrypt_next(disk, &folder).unwrap() {}
    }
    keys.finish_rotation(disk).unwrap()
}

/// One access to a file.
#[derive(Clone, Debug)]
enum Access {
    Read { offset: u64, len: usize },
    Write { offset: u64, len: usize, byte: u8 },
    Zeros { offset: u64, len: u64 },
}

fn accesses() -> impl Strategy<Value = Vec<Access>> {
    // Some accesses are longer than the part of a file that is encrypted at once.
    let offset = prop_oneof![0..100_u64, 0..70_000_u64];
    let len = prop_oneof![0..50_usize, 0..2_000_usize, 60_000..140_000_usize];
    let access = (offset, len, any::<u8>(), 0..5).prop_map(|(offset, len, byte, kind)| match kind {
        0 | 1 => Access::Read { offset, len },
        2 | 3 => Access::Write { offset, len, byte },
        _ => Access::Zeros { offset, len: len as u64 },
    });
    proptest::collection::vec(access, 1..30)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(64))]

    #[test]
    #[ignore = "cargo xtask test --more"]
    fn an_encrypted_file_has_the_same_content_as_a_plain_one(len in 0..3_000_u64, accesses in accesses()) {
        let (_, _, disk) = encrypted_directory();
        let plain = Disk::in_memory().create("file", len).unwrap();
        let encrypted = disk.create("file", len).unwrap();
        for access in accesses {
            match access {
                Access::Read { offset, len } => {
                    let (mut expected, mut seen) = (vec![1; len], vec![1; len]);
                    let is_there = plain.read_at(&mut expected, offset).is_ok();
                    prop_assert_eq!(encrypted.read_at(&mut seen, offset).is_ok(), is_there);
                    prop_assert_eq!(encrypted.read_nowait(&mut seen, offset).unwrap(), is_there);
                    prop_assert!(!is_there || seen == expected);
                }
                Access::Write { offset, len, byte } if len > 0 => {
                    let bytes: Vec<u8> = (0..len).map(|index| byte.wrapping_add(index as u8)).collect();
                    plain.write_at(&bytes, offset).unwrap();
                    encrypted.write_at(&bytes, offset).unwrap();
                }
                Access::Write { .. } => {}
                // The range must already read as zeros, and then stays so.
                Access::Zeros { offset, len } => {
                    let mut bytes = vec![1; len as usize];
                    if plain.read_at(&mut bytes, offset).is_ok() && bytes.iter().all(|byte| *byte == 0) {
                        encrypted.write_zeros(offset, len).unwrap();
                    }
                }
            }
            prop_assert_eq!(encrypted.len().unwrap(), plain.len().unwrap());
        }
        let len = plain.len().unwrap() as usize;
        let (mut expected, mut seen) = (vec![0; len], vec![1; len]);
        plain.read_at(&mut expected, 0).unwrap();
        disk.open("file").unwrap().read_at(&mut seen, 0).unwrap();
        prop_assert!(seen == expected);
    }
}

#[test]
fn stored_files_do_not_show_their_content() {
    let (below, _, disk) = encrypted_directory();
    let text = SECRET.repeat(20);
    for name in ["tree/a", "tree/b", "IDENTITY"] {
        disk.replace_atomically(name, &text).unwrap();
        assert_eq!(disk.read(name, 1 << 20).unwrap(), text);
        assert!(!contains_secret(&stored(&below, name)), "{name}");
    }
    // Neither equal files nor equal blocks of a file look alike.
    let [a, b] = ["tree/a", "tree/b"].map(|name| stored(&below, name));
    assert_eq!(a.len(), b.len());
    let blocks: std::collections::BTreeSet<&[u8]> =
        [&a, &b].into_iter().flat_map(|bytes| bytes[4096..].chunks_exact(16)).collect();
    assert_eq!(blocks.len(), 2 * text.len().div_ceil(16));
}

#[test]
fn files_for_other_programs_are_not_encrypted() {
    let (below, _, disk) = encrypted_directory();
    disk.make_folder("audit").unwrap();
    for name in ["listen.json", "operator-token", "tls/ca.pem", "audit/audit.log"] {
        disk.replace_atomically(name, SECRET).unwrap();
        assert_eq!(stored(&below, name), SECRET);
        assert_eq!(disk.read(name, 100).unwrap(), SECRET);
    }
}

#[test]
fn a_directory_can_be_opened_only_with_its_master_key() {
    let below = Disk::in_memory();
    let random = entropy();
    let [first, second] = [(); 2].map(|()| MasterKey::random(&random));
    assert!(!DiskKeys::exist(&below));
    let keys = DiskKeys::open(&below, &first, &random).unwrap();
    assert!(DiskKeys::exist(&below));
    below.encrypted(keys.clone()).replace_atomically("IDENTITY", SECRET).unwrap();
    let read = |master_key: &MasterKey| {
        let keys = DiskKeys::open(&below, master_key, &random)?;
        below.encrypted(keys).read("IDENTITY", 100)
    };
    assert_eq!(read(&first).unwrap(), SECRET);
    let error = read(&second).unwrap_err();
    assert_eq!(error.to_string(), "memory is encrypted with another master key");

    keys.set_master_key(&second).unwrap();
    assert_eq!(read(&second).unwrap(), SECRET);
    assert!(matches!(read(&first), Err(DiskError::WrongMasterKey { .. })));

    // Without the files with the keys, new ones must not hide that the data is lost.
    KEY_FILES.into_iter().for_each(|name| below.remove(name).unwrap());
    let error = read(&second).unwrap_err();
    assert_eq!(error.to_string(), "memory/KEYS is damaged: it is missing, although IDENTITY is encrypted");
}

#[test]
fn either_file_with_the_keys_is_enough() {
    for [damaged, other] in [KEY_FILES, [KEY_FILES[1], KEY_FILES[0]]] {
        for fault in ["flip", "open", "read"] {
            let (below, sim) = Disk::simulated(1);
            below.encrypted(open_keys(&below)).replace_atomically("IDENTITY", SECRET).unwrap();
            match fault {
                "flip" => sim.flip_bit(damaged, 60, 0).unwrap(),
                operation => sim.inject(format!("fail every {operation} on \"{damaged}\"").parse().unwrap()),
            }
            assert!(DiskKeys::exist(&below));
            let keys = open_keys(&below);
            assert!(keys.damage().unwrap().to_string().contains(damaged), "{:?}", keys.damage());
            assert_eq!(below.encrypted(keys.clone()).read("IDENTITY", 100).unwrap(), SECRET);

            sim.clear_faults();
            keys.complete_files().unwrap();
            assert_eq!(stored(&below, damaged), stored(&below, other));
            assert_eq!(open_keys(&below).damage(), None);
            below.remove(other).unwrap();
            assert_eq!(below.encrypted(open_keys(&below)).read("IDENTITY", 100).unwrap(), SECRET);
        }
    }
}

#[test]
fn a_missing_or_outdated_file_with_keys_is_written_again() {
    let (below, _, disk) = encrypted_directory();
    disk.replace_atomically("IDENTITY", SECRET).unwrap();
    let old = stored(&below, KEY_FILES[0]);
    // A crash comes before the second file is written.
    below.remove(KEY_FILES[1]).unwrap();
    let keys = open_keys(&below);
    assert_eq!(keys.damage(), None);
    keys.complete_files().unwrap();
    assert_eq!(stored(&below, KEY_FILES[0]), stored(&below, KEY_FILES[1]));

    keys.rotate().unwrap();
    below.encrypted(keys).replace_atomically("IDENTITY", SECRET).unwrap();
    // An operator puts an old copy of the first file back, which lacks the new data key.
    below.replace_atomically(KEY_FILES[0], &old).unwrap();
    let keys = open_keys(&below);
    assert_eq!(below.encrypted(keys.clone()).read("IDENTITY", 100).unwrap(), SECRET);
    keys.complete_files().unwrap();
    assert_eq!(stored(&below, KEY_FILES[0]), stored(&below, KEY_FILES[1]));
}

#[test]
fn both_files_are_written_again_after_a_change_reached_only_one() {
    let (below, sim) = Disk::simulated(1);
    let keys = open_keys(&below);
    sim.inject(r#"fail create on "KEYS.copy.new""#.parse().unwrap());
    assert!(keys.rotate().is_err());
    below.encrypted(keys.clone()).replace_atomically("IDENTITY", SECRET).unwrap();
    for is_complete in [false, true] {
        assert_eq!(stored(&below, KEY_FILES[0]) == stored(&below, KEY_FILES[1]), is_complete);
        assert_eq!(below.encrypted(open_keys(&below)).read("IDENTITY", 100).unwrap(), SECRET);
        keys.complete_files().unwrap();
    }
}

#[test]
fn a_power_cut_during_a_change_of_keys_and_the_loss_of_one_file_lose_nothing() {
    let (below, sim) = Disk::simulated(1);
    let master_keys = [1, 2].map(|seed| MasterKey::random(&Entropy::seeded(seed)));
    let keys = DiskKeys::open(&below, &master_keys[0], &entropy()).unwrap();
    let disk = below.encrypted(keys.clone());
    disk.replace_atomically("IDENTITY", SECRET).unwrap();
    sim.record_crash_points();
    keys.rotate().unwrap();
    assert_eq!(reencrypt_all(&keys, &disk), 0);
    keys.set_master_key(&master_keys[1]).unwrap();
    let crash_points = sim.take_crash_points();
    for (crash_point, seed) in crash_points.iter().flat_map(|point| (0..10).map(move |seed| (point, seed))) {
        for lost in KEY_FILES {
            let below = crash_point.crash(seed).0;
            below.remove(lost).unwrap();
            let opened = master_keys.iter().find_map(|key| DiskKeys::open(&below, key, &entropy()).ok());
            assert_eq!(below.encrypted(opened.unwrap()).read("IDENTITY", 100).unwrap(), SECRET);
        }
    }
}

#[test]
fn a_damaged_header_is_reported_with_the_name_of_the_file() {
    let (below, sim) = Disk::simulated(1);
    let keys = open_keys(&below);
    let disk = below.encrypted(keys);
    disk.replace_atomically("IDENTITY", SECRET).unwrap();
    let damage = |offset| {
        sim.flip_bit("IDENTITY", offset, 0).unwrap();
        let error = disk.read("IDENTITY", 100).unwrap_err();
        sim.flip_bit("IDENTITY", offset, 0).unwrap();
        assert!(matches!(error, DiskError::Corrupt { .. }), "{error}");
        error.to_string()
    };
    for offset in 0..64 {
        let error = damage(offset);
        assert!(error.starts_with("IDENTITY is damaged: "), "{error}");
    }
    assert!(damage(0).contains("is not encrypted"), "{}", damage(0));
    assert!(damage(8).contains("version"), "{}", damage(8));
    assert!(damage(12).contains("data key 0"), "{}", damage(12));
    assert!(damage(20).contains("header"), "{}", damage(20));
    assert_eq!(disk.read("IDENTITY", 100).unwrap(), SECRET);
}

#[test]
fn a_moved_block_becomes_random_bytes() {
    let (below, _, disk) = encrypted_directory();
    for name in ["tree/a", "tree/b"] {
        disk.replace_atomically(name, &[7; 64]).unwrap();
    }
    let block = |name: &str, index: usize| stored(&below, name)[4096 + index * 16..][..16].to_vec();
    let own = block("tree/a", 0);
    for moved in [block("tree/a", 1), block("tree/b", 0)] {
        let file = below.open("tree/a").unwrap();
        file.write_at(&moved, 4096).unwrap();
        let bytes = disk.read("tree/a", 64).unwrap();
        assert_ne!(bytes[..16], [7; 16]);
        assert_eq!(bytes[16..], [7; 48], "the other blocks are as before");
        file.write_at(&own, 4096).unwrap();
        assert_eq!(disk.read("tree/a", 64).unwrap(), [7; 64]);
    }
}

#[test]
fn synced_bytes_survive_a_power_cut_during_the_next_write() {
    for seed in 0..50 {
        let random = Entropy::seeded(seed);
        let (below, sim) = Disk::simulated(seed);
        let keys = DiskKeys::for_tests(&random);
        let file = below.encrypted(keys.clone()).create("file", 0).unwrap();
        file.sync_data().unwrap();
        below.sync_folder("").unwrap();
        let mut synced = Vec::new();
        for number in 1..20 {
            let piece = vec![number; 1 + random.below(40) as usize];
            sim.record_crash_points();
            file.write_at(&piece, synced.len() as u64).unwrap();
            for crash_point in sim.take_crash_points() {
                let seen = crash_point.crash(random.u64()).0.encrypted(keys.clone()).read("file", 1 << 20);
                assert!(seen.unwrap().starts_with(&synced), "seed {seed}, write {number}");
            }
            file.sync_data().unwrap();
            synced.extend(piece);
        }
    }
}

#[test]
fn files_are_copied_until_no_file_needs_the_old_data_key() {
    let (below, keys, disk) = encrypted_directory();
    for name in ["IDENTITY", "tree/a", "tree/b"] {
        disk.replace_atomically(name, SECRET).unwrap();
    }
    let (open, segment) = (disk.open("tree/a").unwrap(), disk.create("log/00000001.seg", 100).unwrap());
    segment.write_at(SECRET, 0).unwrap();
    assert_eq!(keys.finish_rotation(&disk).unwrap(), 0);
    keys.rotate().unwrap();
    assert!(open.is_outdated() && segment.is_outdated());
    assert_eq!(keys.finish_rotation(&disk).unwrap(), 4);

    assert_eq!(reencrypt_all(&keys, &disk), 1, "a file that is being written is left out");
    assert!(!open.is_outdated() && segment.is_outdated());
    let mut bytes = [0; SECRET.len()];
    open.read_at(&mut bytes, 0).unwrap();
    assert_eq!(bytes, SECRET);

    segment.write_at(b"more", 90).unwrap();
    drop(segment);
    assert_eq!(reencrypt_all(&keys, &disk), 0);
    assert!(files_of_disk(&below).unwrap().iter().all(|(_, number)| *number == Some(2)));
    let keys = open_keys(&below);
    assert!(keys.data_key(1).is_none() && keys.data_key(2).is_some());
    let segment = below.encrypted(keys).read("log/00000001.seg", 100).unwrap();
    assert!(segment.starts_with(SECRET) && segment[90..94] == *b"more");
}

#[test]
fn an_unencrypted_directory_becomes_encrypted() {
    let below = Disk::in_memory();
    below.make_folder("log").unwrap();
    below.make_folder("tree").unwrap();
    below.make_folder("batches").unwrap();
    below.make_folder("chunks").unwrap();
    let names = ["IDENTITY", "log/00000001.seg", "tree/a", "batches/a", "chunks/a"];
    for name in names.into_iter().chain(["settings.toml"]) {
        below.replace_atomically(name, SECRET).unwrap();
    }
    let keys = open_keys(&below);
    let disk = below.encrypted(keys.clone());
    for name in names {
        assert_eq!(disk.read(name, 100).unwrap(), SECRET);
        assert!(disk.open(name).unwrap().is_outdated());
    }
    disk.replace_atomically("tree/b", SECRET).unwrap();
    assert!(!contains_secret(&stored(&below, "tree/b")));

    assert_eq!(reencrypt_all(&keys, &disk), 0);
    for name in names {
        assert!(!contains_secret(&stored(&below, name)), "{name}");
        assert_eq!(disk.read(name, 100).unwrap(), SECRET);
    }
    assert_eq!(stored(&below, "settings.toml"), SECRET, "the file does not belong to the node");

    below.replace_atomically("tree/a", SECRET).unwrap();
    let error = disk.read("tree/a", 100).unwrap_err();
    assert!(error.to_string().starts_with("tree/a is damaged: it is not encrypted"), "{error}");
}

#[test]
fn files_that_only_the_operator_may_open_are_ignored() {
    let (below, sim) = Disk::simulated(1);
    below.replace_atomically("settings.toml", SECRET).unwrap();
    sim.inject(r#"fail every open on "settings.toml""#.parse().unwrap());
    let keys = open_keys(&below);
    keys.rotate().unwrap();
    assert_eq!(keys.finish_rotation(&below).unwrap(), 0);
    assert!(keys.data_key(1).is_none(), "no file needs the old data key");
}

#[test]
fn a_power_cut_during_a_copy_loses_nothing() {
    let (below, sim) = Disk::simulated(1);
    let keys = DiskKeys::for_tests(&entropy());
    let disk = below.encrypted(keys.clone());
    disk.make_folder("tree").unwrap();
    disk.replace_atomically("tree/a", SECRET).unwrap();
    keys.rotate().unwrap();
    sim.record_crash_points();
    assert!(keys.reencrypt_next(&disk, "tree").unwrap());
    let crash_points = sim.take_crash_points();
    assert!(crash_points.len() > 4);
    for (crash_point, seed) in crash_points.iter().flat_map(|point| (0..20).map(move |seed| (point, seed))) {
        let disk = crash_point.crash(seed).0.encrypted(keys.clone());
        assert_eq!(disk.read("tree/a", 100).unwrap(), SECRET);
    }
}

//! Tests that all kinds of disks (real, in memory, simulated, encrypted) behave alike, and that the simulated one loses
//! data as specified.

#![allow(clippy::unwrap_used)]

use std::path::PathBuf;

use super::*;
use crate::Entropy;

/// A temporary directory of the operating system. Dropping this value removes the directory.
struct TestDirectory(PathBuf);

impl TestDirectory {
    fn new() -> TestDirectory {
        let name = format!("runtime-{}-{:x}", std::process::id(), Entropy::real().u64());
        TestDirectory(std::env::temp_dir().join(name))
    }

    fn disk(&self) -> Disk {
        Disk::real(self.0.join("deep/down")).unwrap()
    }
}

impl Drop for TestDirectory {
    fn drop(&mut self) {
        let _ = std::fs::remove_dir_all(&self.0);
    }
}

/// Runs the same test on each kind of disk.
fn on_every_disk(test: impl Fn(Disk)) {
    let directory = TestDirectory::new();
    test(directory.disk());
    test(Disk::in_memory());
    test(Disk::simulated(1).0);
    let keys = DiskKeys::for_tests(&Entropy::seeded(1));
    let directory = TestDirectory::new();
    test(directory.disk().encrypted(keys.clone()));
    test(Disk::simulated(1).0.encrypted(keys));
}

#[test]
fn a_new_file_contains_zeros_until_it_is_written() {
    on_every_disk(|disk| {
        disk.make_folder("log").unwrap();
        disk.make_folder("log").unwrap();
        let file = disk.create("log/a", 10_000).unwrap();
        assert_eq!(file.len().unwrap(), 10_000);
        let mut bytes = vec![1; 10_000];
        file.read_at(&mut bytes, 0).unwrap();
        assert!(bytes.iter().all(|&byte| byte == 0));
        // One write crosses the end of a page, and the other the end of the file.
        file.write_at(b"abc", 4095).unwrap();
        file.write_at(b"end", 9_999).unwrap();
        file.sync_data().unwrap();
        drop(file);
        let file = disk.open("log/a").unwrap();
        assert_eq!(file.len().unwrap(), 10_002);
        let mut bytes = [9; 5];
        file.read_at(&mut bytes, 4094).unwrap();
        assert_eq!(&bytes, b"\0abc\0");
        assert!(file.read_at(&mut bytes, 9_998).is_err(), "the file ends earlier");
        assert_eq!(disk.read("log/a", 10_002).unwrap()[9_999..], *b"end");
        assert!(disk.read("log/a", 10_001).is_err(), "the file is longer than the limit");
    });
}

#[test]
fn files_can_be_created_listed_renamed_and_removed() {
    on_every_disk(|disk| {
        disk.make_folder("log").unwrap();
        disk.create("log/b", 1).unwrap();
        disk.create("log/a", 1).unwrap();
        disk.create("c", 0).unwrap();
        assert!(matches!(disk.create("log/a", 1), Err(DiskError::AlreadyExists { .. })));
        assert_eq!(disk.list("log").unwrap(), ["a", "b"]);
        assert_eq!(disk.list("").unwrap(), ["c"]);
        disk.rename("log/a", "log/b").unwrap();
        disk.sync_folder("log").unwrap();
        assert_eq!(disk.list("log").unwrap(), ["b"]);
        let open = disk.open("log/b").unwrap();
        disk.remove("log/b").unwrap();
        open.write_at(b"x", 0).unwrap();
        assert!(matches!(disk.open("log/b"), Err(DiskError::NotFound { path }) if path.contains("log/b")));
        assert!(matches!(disk.remove("log/b"), Err(DiskError::NotFound { .. })));
        assert!(matches!(disk.rename("log/b", "d"), Err(DiskError::NotFound { .. })));
        assert!(matches!(disk.create("nowhere/a", 1), Err(DiskError::NotFound { .. })));
        assert!(matches!(disk.list("nowhere"), Err(DiskError::NotFound { .. })));
    });
}

#[test]
fn a_folder_can_be_a_link_to_another_device() {
    let [directory, other] = [(); 2].map(|()| TestDirectory::new());
    let (disk, target) = (directory.disk(), other.disk());
    std::os::unix::fs::symlink(target.describe(), format!("{}/log", disk.describe())).unwrap();
    disk.make_folder("log").unwrap();
    disk.create("log/a", 1).unwrap();
    assert_eq!(target.list("").unwrap(), ["a"]);
    // Otherwise, data keys would be removed that files in this folder need.
    assert_eq!(disk.folders().unwrap(), ["log", ""]);

    // The linked folder is listed even while its target is missing.
    drop(other);
    assert_eq!(disk.folders().unwrap(), ["log", ""]);
    assert!(matches!(disk.list("log"), Err(DiskError::Failed { .. })));
}

#[test]
fn a_linked_file_has_two_names() {
    on_every_disk(|disk| {
        disk.make_folder("copy").unwrap();
        let file = disk.create("file", 1).unwrap();
        disk.link("file", "copy/file").unwrap();
        file.write_at(b"x", 0).unwrap();
        assert!(matches!(disk.link("file", "copy/file"), Err(DiskError::AlreadyExists { .. })));
        assert!(matches!(disk.link("none", "copy/none"), Err(DiskError::NotFound { .. })));
        assert!(matches!(disk.link("file", "nowhere/file"), Err(DiskError::NotFound { .. })));
        disk.remove("file").unwrap();
        assert_eq!(disk.read("copy/file", 1).unwrap(), b"x");
        assert_eq!((disk.list("").unwrap(), disk.list("copy").unwrap()), (vec![], vec!["file".to_owned()]));
    });
}

#[test]
fn a_link_is_durable_once_its_folder_is_synced() {
    let survives = |sync: bool, seed: u64| {
        let (disk, sim) = Disk::simulated(seed);
        disk.make_folder("copy").unwrap();
        let file = disk.create("file", 0).unwrap();
        file.write_at(b"bytes", 0).unwrap();
        file.sync_data().unwrap();
        disk.link("file", "copy/file").unwrap();
        if sync {
            disk.sync_folder("copy").unwrap();
        }
        sim.crash();
        disk.read("copy/file", 5).map(|bytes| assert_eq!(bytes, b"bytes")).is_ok()
    };
    assert!((0..50).all(|seed| survives(true, seed)));
    let lost = (0..50).filter(|seed| !survives(false, *seed)).count();
    assert!(lost > 0 && lost < 50);
}

#[test]
fn names_that_lead_outside_the_directory_are_rejected() {
    on_every_disk(|disk| {
        for name in ["", "/", "/etc/passwd", "../up", "a/../../up", "a/b/c", ".", "a/", "a\0b"] {
            assert!(disk.create(name, 0).is_err(), "{name:?}");
            assert!(disk.open(name).is_err(), "{name:?}");
        }
        assert!(disk.make_folder("a/b").is_err());
    });
}

#[test]
fn replace_atomically_replaces_the_whole_content() {
    on_every_disk(|disk| {
        disk.replace_atomically("state", b"first").unwrap();
        // Creates a file as an interrupted call would leave it behind.
        disk.create("state.new", 100).unwrap();
        disk.replace_atomically("state", b"2nd").unwrap();
        assert_eq!(disk.read("state", 10).unwrap(), b"2nd");
        assert_eq!(disk.list("").unwrap(), ["state"]);
    });
}

#[test]
fn only_one_process_can_lock_the_directory() {
    on_every_disk(|disk| {
        let lock = disk.lock().unwrap();
        let error = disk.lock().unwrap_err();
        assert!(matches!(error, DiskError::Locked { holder: Some(pid), .. } if pid == std::process::id()));
        assert!(error.to_string().contains("LOCK"), "{error}");
        drop(lock);
        disk.lock().unwrap();
    });
}

#[test]
fn zeros_take_no_memory_and_removed_files_release_theirs() {
    let disk = Disk::in_memory();
    let file = disk.create("big", 1 << 40).unwrap();
    file.write_at(b"x", 1 << 39).unwrap();
    let Kind::Ram(ram) = &disk.0 else { unreachable!("it is in memory") };
    let committed = || ram.state().inodes.values().map(|inode| inode.now.committed()).sum::<usize>();
    assert_eq!(committed(), 1);
    disk.remove("big").unwrap();
    assert_eq!(committed(), 1, "the file is still open");
    drop(file);
    assert!(ram.state().inodes.is_empty());
}

/// Returns the content of a file after each of many crashes that differ only in their seeds; `None` if the name was
/// lost.
fn outcomes(prepare: impl Fn(&Disk, &SimDisk)) -> Vec<Option<Vec<u8>>> {
    (0..200)
        .map(|seed| {
            let (disk, sim) = Disk::simulated(seed);
            disk.create("file", 8).unwrap().sync_data().unwrap();
            disk.sync_folder("").unwrap();
            prepare(&disk, &sim);
            sim.crash();
            disk.read("file", 1 << 20).ok()
        })
        .collect()
}

#[test]
fn any_subset_of_unsynced_writes_may_survive_a_power_cut() {
    let seen = outcomes(|disk, _| {
        let file = disk.open("file").unwrap();
        file.write_at(b"abcd", 0).unwrap();
        file.write_at(b"efgh", 4).unwrap();
    });
    let count = |bytes: &[u8]| seen.iter().flatten().filter(|seen| seen[..] == *bytes).count();
    assert!(count(b"\0\0\0\0\0\0\0\0") > 0, "no write survives");
    assert!(count(b"abcdefgh") > 0, "both writes survive");
    assert!(count(b"abcd\0\0\0\0") > 0, "only the first write survives");
    assert!(count(b"\0\0\0\0efgh") > 0, "only the second write survives");
    assert!(count(b"ab\0\0\0\0\0\0") > 0, "a torn write survives");
    assert!(seen.iter().all(Option::is_some), "the name was synced");
}

#[test]
fn synced_bytes_survive_a_power_cut() {
    let seen = outcomes(|disk, _| {
        let file = disk.open("file").unwrap();
        file.write_at(b"abcdefgh", 0).unwrap();
        file.sync_data().unwrap();
    });
    assert!(seen.iter().all(|bytes| bytes.as_deref() == Some(b"abcdefgh")));
}

#[test]
fn changed_names_are_certain_to_survive_a_power_cut_only_after_a_folder_sync() {
    let survivors = |sync: bool| -> Vec<Vec<String>> {
        let survivor = |seed| {
            let (disk, sim) = Disk::simulated(seed);
            disk.create("old", 0).unwrap();
            disk.create("gone", 0).unwrap();
            disk.sync_folder("").unwrap();
            disk.rename("old", "new").unwrap();
            disk.remove("gone").unwrap();
            disk.create("made", 0).unwrap().sync_data().unwrap();
            if sync {
                disk.sync_folder("").unwrap();
            }
            sim.crash();
            disk.list("").unwrap()
        };
        let mut survivors: Vec<_> = (0..200).map(survivor).collect();
        survivors.sort();
        survivors.dedup();
        survivors
    };
    assert_eq!(survivors(true), [["made", "new"]]);
    assert_eq!(survivors(false).len(), 8, "each of three changes may or may not survive");
}

#[test]
fn unsynced_writes_survive_if_only_the_process_is_killed() {
    let (disk, sim) = Disk::simulated(1);
    let file = disk.create("file", 4).unwrap();
    let _lock = disk.lock().unwrap();
    file.write_at(b"abcd", 0).unwrap();
    sim.kill_process();
    assert!(file.write_at(b"x", 0).is_err(), "the handle belongs to a dead process");
    disk.lock().unwrap();
    assert_eq!(disk.read("file", 4).unwrap(), b"abcd");
}

#[test]
fn the_power_is_cut_at_the_requested_operation() {
    let (disk, sim) = Disk::simulated(1);
    sim.inject("cut nth(3) change".parse().unwrap());
    let file = disk.create("file", 4).unwrap();
    file.write_at(b"abcd", 0).unwrap();
    assert_eq!(sim.change_count(), 2);
    assert!(file.sync_data().is_err());
    assert!(disk.list("").is_err() && disk.lock().is_err(), "nothing works without power");
    sim.crash();
    assert!(disk.list("").is_ok());
}

#[test]
fn a_later_sync_does_not_write_what_a_failed_sync_lost() {
    let lost = outcomes(|disk, sim| {
        let file = disk.open("file").unwrap();
        file.write_at(b"abcdefgh", 0).unwrap();
        sim.inject("fail sync".parse().unwrap());
        assert!(matches!(file.sync_data(), Err(DiskError::Failed { op: "sync", .. })));
        file.sync_data().unwrap();
        // Reads still return the lost bytes.
        assert_eq!(disk.read("file", 8).unwrap(), b"abcdefgh");
    });
    assert!(lost.iter().flatten().any(|bytes| bytes[..] == [0; 8]));
}

#[test]
fn a_partial_write_stores_its_first_bytes() {
    let seen = outcomes(|disk, sim| {
        let file = disk.open("file").unwrap();
        sim.inject("short nth(2) write".parse().unwrap());
        file.write_at(b"a", 0).unwrap();
        assert!(file.write_at(b"bcdefgh", 1).is_err());
        file.sync_data().unwrap();
    });
    assert!(seen.iter().flatten().any(|bytes| bytes[..] == *b"abc\0\0\0\0\0"));
}

#[test]
fn a_full_disk_rejects_writes_until_it_has_space() {
    let (disk, sim) = Disk::simulated(1);
    sim.set_capacity(10);
    let file = disk.create("a", 8).unwrap();
    assert!(matches!(disk.create("b", 3), Err(DiskError::Full { path }) if path == "b"));
    assert_eq!(disk.list("").unwrap(), ["a"]);
    assert!(matches!(file.write_at(b"1234", 7), Err(DiskError::Full { .. })));
    file.write_at(b"123", 7).unwrap();
    sim.set_capacity(20);
    disk.create("b", 3).unwrap();
}

#[test]
fn each_crash_point_is_the_disk_between_two_operations() {
    let (disk, sim) = Disk::simulated(1);
    sim.record_crash_points();
    let file = disk.create("file", 1).unwrap();
    file.write_at(b"x", 0).unwrap();
    file.sync_data().unwrap();
    disk.sync_folder("").unwrap();
    let crash_points = sim.take_crash_points();
    assert_eq!(crash_points.len(), 5);
    let holds = |crash_point: &CrashPoint| {
        (0..50).map(|seed| crash_point.crash(seed).0.read("file", 1).ok()).collect::<Vec<_>>()
    };
    assert!(holds(&crash_points[0]).iter().all(Option::is_none));
    assert!(holds(&crash_points[3]).iter().any(Option::is_none), "the name is not durable yet");
    assert!(holds(&crash_points[3]).iter().flatten().all(|bytes| bytes == b"x"), "the byte is durable");
    assert!(holds(&crash_points[4]).iter().all(|bytes| bytes.as_deref() == Some(b"x")));
}

#[test]
fn a_read_without_waiting_returns_correct_bytes_or_none() {
    on_every_disk(|disk| {
        let file = disk.create("file", 10_000).unwrap();
        file.write_at(b"abc", 5_000).unwrap();
        let mut bytes = [0; 3];
        // The bytes were just written, so they are in the page cache. Some file systems cannot tell, and return
        // `false`.
        if file.read_nowait(&mut bytes, 5_000).unwrap() {
            assert_eq!(&bytes, b"abc");
        }
        assert!(!file.read_nowait(&mut bytes, 9_998).unwrap(), "the file ends earlier");
        assert!(!file.read_nowait(&mut bytes, u64::MAX).unwrap());
        assert!(disk.read_nowait("file", 3, 5_000).is_none_or(|bytes| bytes == b"abc"));
        for (name, offset) in [("file", 9_998), ("file", u64::MAX), ("missing", 0), ("../file", 0)] {
            assert_eq!(disk.read_nowait(name, 3, offset), None, "{name} at {offset}");
        }
    });
}

#[test]
fn reads_without_waiting_fail_at_the_configured_rate() {
    let (disk, sim) = Disk::simulated(1);
    let file = disk.create("file", 8).unwrap();
    let misses = || (0..1_000).filter(|_| !file.read_nowait(&mut [0; 8], 0).unwrap()).count();
    assert_eq!(misses(), 0);
    sim.set_nowait_miss_percent(30);
    assert!((200..400).contains(&misses()));
    sim.set_nowait_miss_percent(100);
    assert_eq!(misses(), 1_000);
    file.read_at(&mut [0; 8], 0).unwrap();
}

#[test]
fn a_flipped_bit_stays_flipped() {
    let (disk, sim) = Disk::simulated(1);
    disk.replace_atomically("file", b"a").unwrap();
    sim.flip_bit("file", 0, 1).unwrap();
    assert_eq!(disk.read("file", 1).unwrap(), b"c");
    sim.crash();
    assert_eq!(disk.read("file", 1).unwrap(), b"c");
}

#[test]
fn a_fault_affects_only_the_operations_that_it_describes() {
    let (disk, sim) = Disk::simulated(1);
    disk.make_folder("log").unwrap();
    sim.inject(r#"fail nth(2) write on "log/*""#.parse().unwrap());
    let (file, other) = (disk.create("log/a", 4).unwrap(), disk.create("b", 4).unwrap());
    for _ in 0..3 {
        other.write_at(b"x", 0).unwrap();
    }
    file.write_at(b"abcd", 0).unwrap();
    assert_eq!(sim.fault_count(), 0);
    assert!(
        matches!(file.write_at(b"x", 0), Err(DiskError::Failed { op: "write", path, .. }) if path == "log/a")
    );
    assert_eq!(disk.read("log/a", 4).unwrap(), b"abcd", "the failed write has no effect");
    file.write_at(b"x", 0).unwrap();
    assert_eq!(sim.fault_count(), 1, "only the second write fails");

    sim.inject("fail every read".parse().unwrap());
    for _ in 0..2 {
        assert!(matches!(file.read_at(&mut [0], 0), Err(DiskError::Failed { op: "read", .. })));
    }
    sim.clear_faults();
    file.read_at(&mut [0], 0).unwrap();
}

#[test]
fn an_operation_that_fails_short_was_done_partly_or_completely() {
    let (disk, sim) = Disk::simulated(1);
    let short = |operation: &str| sim.inject(format!("short {operation}").parse().unwrap());
    short("create");
    assert!(disk.create("made", 4).is_err());
    assert_eq!(disk.list("").unwrap(), ["made"]);
    short("rename");
    assert!(disk.rename("made", "renamed").is_err());
    assert_eq!(disk.list("").unwrap(), ["renamed"]);
    short("read");
    let file = disk.open("renamed").unwrap();
    file.write_at(b"abcd", 0).unwrap();
    let mut seen = [b'-'; 4];
    assert!(file.read_at(&mut seen, 0).is_err());
    assert_eq!(&seen, b"ab--");
    short("remove");
    assert!(disk.remove("renamed").is_err());
    assert_eq!(disk.list("").unwrap(), [""; 0]);
}

#[test]
fn an_operation_that_fails_as_full_has_at_most_written_its_first_bytes() {
    let (disk, sim) = Disk::simulated(1);
    let file = disk.create("file", 4).unwrap();
    for operation in ["create", "write", "sync", "sync-folder", "rename"] {
        sim.inject(format!("full {operation}").parse().unwrap());
    }
    let full = |result: Result<(), DiskError>| assert!(matches!(result, Err(DiskError::Full { .. })));
    full(disk.create("other", 4).map(drop));
    full(disk.rename("file", "other"));
    full(disk.sync_folder(""));
    assert_eq!(disk.list("").unwrap(), ["file"]);
    full(file.write_at(b"abcd", 0));
    let seen = disk.read("file", 4).unwrap();
    assert!(seen.iter().zip(b"abcd").skip_while(|(seen, wrote)| seen == wrote).all(|(seen, _)| *seen == 0));
    full(file.sync_data());
    assert_eq!(sim.fault_count(), 5);
}

#[test]
fn a_fault_matches_a_rename_by_either_name() {
    for line in [r#"fail rename on "from""#, r#"fail rename on "to""#] {
        let (disk, sim) = Disk::simulated(1);
        disk.create("from", 0).unwrap();
        sim.inject(line.parse().unwrap());
        assert!(disk.rename("from", "to").is_err());
        disk.rename("from", "to").unwrap();
    }
}

#[test]
fn a_one_in_n_fault_happens_at_about_that_rate() {
    let (disk, sim) = Disk::simulated(1);
    let file = disk.create("file", 1).unwrap();
    sim.inject("fail one-in(4) read".parse().unwrap());
    let failed = (0..1000).filter(|_| file.read_at(&mut [0], 0).is_err()).count();
    assert!((150..350).contains(&failed), "{failed}");
}

#[test]
fn operations_are_recorded_on_request() {
    let (disk, sim) = Disk::simulated(1);
    disk.make_folder("log").unwrap();
    sim.record_operations();
    let file = disk.create("log/a", 1).unwrap();
    file.sync_data().unwrap();
    disk.sync_folder("log").unwrap();
    assert!(disk.open("log/b").is_err());
    let seen = sim.take_operations();
    let seen: Vec<_> = seen.iter().map(|(operation, name)| (*operation, name.as_str())).collect();
    let expected = [
        (DiskOperation::Create, "log/a"),
        (DiskOperation::Sync, "log/a"),
        (DiskOperation::SyncFolder, "log"),
        (DiskOperation::Open, "log/b"),
    ];
    assert_eq!(seen, expected);
    assert!(sim.take_operations().is_empty());
}

#[test]
fn a_disk_in_memory_can_have_a_capacity() {
    let disk = Disk::in_memory_with_capacity(100);
    let _kept = disk.create("a", 80).unwrap();
    assert!(matches!(disk.create("b", 30), Err(DiskError::Full { .. })));
    disk.create("b", 20).unwrap();
}

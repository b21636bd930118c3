//! Gives the integration tests a folder in memory, so that other programs' writes cannot delay the syncs of their servers.
//!
//! A node that joins a cluster syncs about 30 times in a row. On a busy disk, that alone can exceed a test's time limit.
//! `kill -9` loses the same data in memory as on a disk. Power cuts are simulated, and the long run uses the real disk.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use crate::run;

/// The file system in memory that Linux offers to all users.
const MOUNT: &str = "/dev/shm";
/// Beginning of the folder's name. The id of this process follows.
const PREFIX: &str = "holdfast-tests-";
/// Free space that each running test needs, in KiB.
const TEST_KIB: usize = 600 << 10;

/// Returns the folder for this run, or `None` without room for `tests` at once. Deletes what earlier runs have left.
pub(crate) fn folder(tests: usize) -> Option<PathBuf> {
    for entry in fs::read_dir(MOUNT).ok()?.flatten() {
        let name = entry.file_name();
        let pid = name.to_str().and_then(|name| name.strip_prefix(PREFIX)?.parse::<u32>().ok());
        if pid.is_some_and(|pid| !Path::new(&format!("/proc/{pid}")).exists()) {
            // The folder may belong to another user.
            let _ = fs::remove_dir_all(entry.path());
        }
    }
    // Some tests run programs from their folders.
    let mounts = fs::read_to_string("/proc/mounts").ok()?;
    if mounts.lines().any(|mount| mount.split(' ').nth(1) == Some(MOUNT) && mount.contains("noexec")) {
        return None;
    }
    let table = run::output(Command::new("df").args(["-Pk", MOUNT])).ok()?;
    let free_kib: usize = table.lines().nth(1)?.split_whitespace().nth(3)?.parse().ok()?;
    let folder = Path::new(MOUNT).join(format!("{PREFIX}{}", std::process::id()));
    (free_kib >= tests * TEST_KIB && fs::create_dir(&folder).is_ok()).then_some(folder)
}

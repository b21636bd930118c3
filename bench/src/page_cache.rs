//! Writes the kernel's page cache to the disk, and keeps the files of a server out of it. Neither needs root.

use std::{
    path::Path,
    process::Command,
    sync::mpsc::{self, RecvTimeoutError, Sender},
    thread,
    time::Duration,
};

use crate::{BenchResult, process::output_of};

/// Pause between two evictions. In this time, a server reads less than a tenth of a cold data set.
const PAUSE: Duration = Duration::from_millis(500);

/// Returns when the kernel has written all changed pages.
pub(crate) fn write_back() -> BenchResult<()> {
    output_of(&mut Command::new("sync")).map(drop)
}

/// Evicts the large files of a folder again and again, until it is dropped. Pages that a server has mapped stay.
pub(crate) struct Eviction {
    _running: Sender<()>,
}

impl Eviction {
    pub(crate) fn start(folder: &Path) -> Eviction {
        let (running, stopped) = mpsc::channel();
        let mut evict = Command::new("find");
        evict.arg(folder).args(["-ignore_readdir_race", "-type", "f", "-size", "+1M", "-exec"]);
        evict.args(["dd", "if={}", "iflag=nocache", "count=0", "status=none", ";"]);
        thread::spawn(move || {
            // A server may delete a file meanwhile, so a failure is normal.
            while evict.output().is_ok() && stopped.recv_timeout(PAUSE) == Err(RecvTimeoutError::Timeout) {}
        });
        Eviction { _running: running }
    }
}

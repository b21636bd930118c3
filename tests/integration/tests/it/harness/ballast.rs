//! Keeps a small disk full.

use std::{
    fs::{self, File},
    io::Write,
    path::PathBuf,
    sync::mpsc::{RecvTimeoutError, Sender, channel},
    time::Duration,
};

/// A file that takes all free space of its disk, also space that a server frees later. Dropping this value removes it.
pub(crate) struct Ballast {
    _stop: Sender<()>,
}

impl Ballast {
    pub(super) fn start(path: PathBuf) -> Ballast {
        let (mut file, (stop, stopped)) = (File::create(&path).unwrap(), channel());
        std::thread::spawn(move || {
            while stopped.recv_timeout(Duration::from_millis(10)) == Err(RecvTimeoutError::Timeout) {
                while file.write_all(&[1; 64 << 10]).is_ok() {}
            }
            // The disk is gone if its server has ended.
            let _ = fs::remove_file(path);
        });
        Ballast { _stop: stop }
    }
}

//! Encrypts the files of a node with its newest data key, in small steps.
//!
//! The node uses a new data key for new files. A task copies the other files one after the other, so that they are
//! encrypted with it too. It cannot copy the segment to which the WAL is writing, but the WAL begins a new segment with
//! its next write. The old data key is removed when no file uses it any more.
//!
//! In the same way, a node encrypts the files that it has written before it had a master key.

use std::{
    sync::{
        Arc, OnceLock, Weak,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use core_types::Error;
use node::Node;
use protocol_common::Shutdown;
use runtime::{
    Clock, Disk, DiskKeys,
    sync::{Mutex, MutexGuard},
    watch,
};
use serde_json::json;

/// Time between two copies, as a multiple of the time that the first one took. The node needs the disk for its clients.
const PAUSE: u32 = 3;
/// Time after which the task searches again for files that it could not copy before.
const RETRY_DELAY: Duration = Duration::from_secs(5);
/// Folders whose files are encrypted, besides those of snapshots. `""` is the data directory itself.
const FOLDERS: [&str; 5] = ["", node::LOG_FOLDER, node::TREE_FOLDER, node::BATCH_FOLDER, node::CHUNK_FOLDER];

/// Encrypts the files of one node.
pub(crate) struct KeyRotation {
    keys: DiskKeys,
    disk: Disk,
    clock: Clock,
    progress: Mutex<Progress>,
    /// Number of data keys that were added since the start. Wakes the task.
    rotations: watch::Sender<u64>,
    /// Index of the folder that the next step tries first. The last copied file was in this folder, and [`DiskKeys`]
    /// remembers the other outdated files there. It would have to search any other folder again.
    first_folder: AtomicUsize,
    /// The node that owns the files, once it runs. This reference does not keep it from stopping.
    node: OnceLock<Weak<Node>>,
}

#[derive(Default)]
struct Progress {
    /// Number of files that are not encrypted with the newest data key. `None` if they were not counted yet.
    outdated_files: Option<u64>,
    /// Error of the latest step, if it has failed.
    error: Option<String>,
}

enum Step {
    /// A file was copied. There may be others.
    Copied,
    /// Some files cannot be copied now.
    Waiting,
    /// All files are encrypted with the newest data key.
    Complete,
}

impl KeyRotation {
    pub(crate) fn new(keys: DiskKeys, disk: Disk, clock: Clock) -> Arc<KeyRotation> {
        if let Some(damage) = keys.damage() {
            tracing::warn!(%damage, "one of the two files with the data keys is damaged; the other one is used");
        }
        let (progress, rotations) = (Mutex::default(), watch::channel(0).0);
        Arc::new(KeyRotation {
            keys,
            disk,
            clock,
            progress,
            rotations,
            first_folder: AtomicUsize::new(0),
            node: OnceLock::new(),
        })
    }

    /// Adds a data key. Returns when new files use it.
    pub(crate) async fn rotate(self: &Arc<Self>) -> Result<(), Error> {
        let key_rotation = self.clone();
        let rotated = runtime::task::spawn_blocking(move || key_rotation.keys.rotate()).await;
        rotated.map_err(|error| Error::bug(error.to_string()))??;
        // Now, the status is up to date when the command returns.
        self.step(false).await;
        self.rotations.send_modify(|rotations| *rotations += 1);
        Ok(())
    }

    /// Encrypts outdated files until shutdown.
    pub(crate) async fn run(self: Arc<Self>, node: Weak<Node>, mut shutdown: Shutdown) {
        self.node.get_or_init(|| node);
        runtime::select! {
            () = shutdown.wait() => {}
            () = self.encrypt_outdated_files() => {}
        }
    }

    async fn encrypt_outdated_files(self: &Arc<Self>) {
        let mut rotations = self.rotations.subscribe();
        // This step only counts the files, so that the status shows the progress from the beginning.
        if matches!(self.step(false).await, Step::Complete) {
            let _ = rotations.changed().await;
        }
        loop {
            let began = self.clock.time_since_boot();
            match self.step(true).await {
                Step::Copied => {
                    let took = self.clock.time_since_boot().saturating_sub(began);
                    runtime::time::sleep(took * PAUSE).await;
                }
                Step::Waiting => {
                    let _ = runtime::time::timeout(RETRY_DELAY, rotations.changed()).await;
                }
                Step::Complete => {
                    let _ = rotations.changed().await;
                }
            }
        }
    }

    /// Calls [`KeyRotation::take_step`] on a thread for blocking work.
    async fn step(self: &Arc<Self>, may_copy: bool) -> Step {
        let key_rotation = self.clone();
        let step = runtime::task::spawn_blocking(move || key_rotation.take_step(may_copy)).await;
        // An error means that the node is stopping.
        step.unwrap_or(Step::Waiting)
    }

    /// Copies an outdated file if `may_copy` allows it. If it copies none, counts the outdated files.
    fn take_step(&self, may_copy: bool) -> Step {
        let outcome = self.copy_or_count(may_copy);
        let mut progress = self.progress();
        match outcome {
            Ok(None) => {
                // The last file counts until the old data key is removed.
                let outdated_files = progress.outdated_files.map(|files| files.saturating_sub(1).max(1));
                *progress = Progress { outdated_files, error: None };
                Step::Copied
            }
            Ok(Some(files)) => {
                *progress = Progress { outdated_files: Some(files), error: None };
                if files == 0 { Step::Complete } else { Step::Waiting }
            }
            Err(error) => {
                if progress.error.is_none() {
                    tracing::warn!(%error, "cannot encrypt the files of this node with its newest data key");
                }
                progress.error = Some(error.to_string());
                Step::Waiting
            }
        }
    }

    /// Returns the number of outdated files, or `None` if it has copied one.
    fn copy_or_count(&self, may_copy: bool) -> Result<Option<u64>, Error> {
        let node = self
            .node
            .get()
            .map(|node| node.upgrade().ok_or_else(|| Error::busy("the node stops")))
            .transpose()?;
        // The chunks must stay unchanged while a restore point pins them.
        let chunks = node.as_ref().and_then(|node| node.chunk_folder());
        let mut folders = Vec::new();
        if may_copy {
            folders = [FOLDERS.map(str::to_owned).to_vec(), backup::snapshot::folders(&self.disk)?].concat();
        }
        // The node has decrypted files before this, so it has the right keys.
        let mut outcome = self.keys.complete_files();
        let first = self.first_folder.load(Ordering::Relaxed);
        for index in (0..folders.len()).map(|index| (first + index) % folders.len()) {
            let (disk, folder) = (&self.disk, &folders[index]);
            let copied = match chunks.as_ref().filter(|_| folder == node::CHUNK_FOLDER) {
                Some(chunks) => self.keys.reencrypt_next_with(disk, folder, || chunks.lock_for_replacement()),
                None => self.keys.reencrypt_next(disk, folder),
            };
            match copied {
                Ok(true) => {
                    self.first_folder.store(index, Ordering::Relaxed);
                    return Ok(None);
                }
                Ok(false) => {}
                // A file that cannot be copied must not stop the other folders.
                Err(error) => outcome = Err(error),
            }
        }
        outcome?;

        // This also removes the data keys that no file uses any more. A file that is missing may return and need one.
        match self
            .keys
            .finish_rotation_if(&self.disk, || node.map_or(Ok(()), |node| node.check_completeness()))
        {
            // The node is still comparing its chunks, which is no fault. One outdated file keeps the rotation open.
            Err(cause) if cause.message == node::COMPARING_CHUNKS => Ok(Some(1)),
            finished => finished.map(Some),
        }
    }

    fn progress(&self) -> MutexGuard<'_, Progress> {
        self.progress.lock()
    }
}

/// Returns the response to `/encryption`. A node without encryption has no [`KeyRotation`].
pub(crate) fn describe(key_rotation: Option<&KeyRotation>) -> String {
    let response = match key_rotation {
        Some(key_rotation) => {
            let progress = key_rotation.progress();
            json!({
                "encrypted": true,
                "outdated_files": progress.outdated_files,
                "damaged_keys": key_rotation.keys.damage().map(ToString::to_string),
                "error": progress.error,
            })
        }
        None => json!({ "encrypted": false }),
    };
    response.to_string() + "\n"
}

#[cfg(test)]
mod tests {
    use runtime::{Entropy, MasterKey};

    use super::*;

    #[test]
    fn the_steps_encrypt_older_files_and_count_them() {
        let (disk, entropy) = (Disk::in_memory(), Entropy::seeded(1));
        disk.replace_atomically("IDENTITY", b"older than the keys").expect("enough space");
        let keys = DiskKeys::open(&disk, &MasterKey::random(&entropy), &entropy).expect("new keys");
        let key_rotation = KeyRotation::new(keys.clone(), disk.encrypted(keys), Clock::real());
        let shows =
            |files: u64| describe(Some(&key_rotation)).contains(&format!("\"outdated_files\":{files}"));
        assert!(matches!(key_rotation.take_step(false), Step::Waiting) && shows(1));
        assert!(matches!(key_rotation.take_step(true), Step::Copied) && shows(1));
        assert!(matches!(key_rotation.take_step(true), Step::Complete) && shows(0));
        assert_eq!(key_rotation.disk.read("IDENTITY", 100), Ok(b"older than the keys".to_vec()));
        assert_ne!(disk.read("IDENTITY", 10_000), Ok(b"older than the keys".to_vec()));
    }

    #[test]
    fn a_damaged_file_does_not_stop_the_others() {
        let (below, entropy) = (Disk::in_memory(), Entropy::seeded(1));
        let keys = DiskKeys::open(&below, &MasterKey::random(&entropy), &entropy).expect("new keys");
        let disk = below.encrypted(keys.clone());
        disk.make_folder(node::TREE_FOLDER).expect("enough space");
        for name in ["IDENTITY", "tree/MANIFEST"] {
            disk.replace_atomically(name, b"content").expect("enough space");
        }
        below.open("IDENTITY").and_then(|file| file.write_at(b"damage", 20)).expect("the file exists");
        let key_rotation = KeyRotation::new(keys.clone(), disk, Clock::real());
        keys.rotate().expect("enough space");
        assert!(matches!(key_rotation.take_step(true), Step::Copied));
        assert!(matches!(key_rotation.take_step(true), Step::Waiting));
        assert!(describe(Some(&key_rotation)).contains("IDENTITY is damaged"));
    }
}

//! Checks all files of a node within two weeks, and repairs the damaged ones while other copies are still good (ADR 81).
//!
//! A *round* reads one file after the other, with pauses. `holdfast check files` begins a round without pauses.
//! Such a round also waits for a comparison of the chunk files with the index of objects, which otherwise runs daily.
//! Damaged and missing files go into the [list](crate::damage_list). The repair of a file is repeated until the file
//! has left the list.
//!
//! [`checks`] and [`repairs`] know the kinds of files, and [`service`] takes the requests of the operator.
//! The file `SCRUB` has the position of the round and the list, so that a start continues both. Backups leave it out.

pub(crate) mod checks;
mod repairs;
pub(crate) mod service;

use std::{sync::Arc, thread::JoinHandle, time::Duration};

use catalog::record;
use metrics::counter;
use serde::{Deserialize, Serialize};

use self::{
    checks::{CheckError, FileOwners},
    service::RequestedCheck,
};
use crate::{
    NodeCore,
    damage_list::{DamageList, DataFile},
    wake_signal::{MaintenanceResult, WakeReason},
};

const FILE: &str = "SCRUB";
const MAX_FILE_BYTES: u64 = 1 << 20;
/// Time between the beginnings of two rounds. A round reads as fast as it needs to read the used space of the device in it.
const PERIOD: Duration = Duration::from_hours(14 * 24);
/// Longest pause after a file, and the pause after a start. The position is stored at most this often.
const MAX_PAUSE: Duration = Duration::from_secs(60);
/// Longest time between two looks at the clock while no round runs. A wait does not count the sleep of a laptop.
const MAX_WAIT: Duration = Duration::from_hours(1);
/// Time between two looks at a list with damaged files.
const LIST_INTERVAL: Duration = Duration::from_millis(250);
/// Minimum size in bytes from which the scrubber computes its pause after a file. Opening a small file takes time too.
const MIN_FILE_BYTES: u64 = 16 << 10;
/// Maximum number of files that a round keeps in memory.
const MAX_QUEUED: usize = 100_000;
/// Time between two checks of the progress of the chunk comparison, and the time without progress after which a round
/// stops waiting for the comparison.
const COMPARISON_INTERVAL: Duration = Duration::from_millis(50);
const COMPARISON_LIMIT: Duration = Duration::from_secs(60);
/// Maximum number of missing chunks that a round adds to the list. `holdfast status` counts the others.
const MAX_MISSING_CHUNKS: usize = 100;

/// The content of the file `SCRUB`. It needs no checksum, because a wrong value only changes when files are checked.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct Progress {
    /// Beginning of the last round, in seconds since 1970.
    began_at: u64,
    /// The file that the round has checked last. `None` between two rounds.
    position: Option<DataFile>,
    damaged: Vec<DataFile>,
}

/// Checks and repairs the files of a node. All times count from the boot.
pub(crate) struct Scrubber {
    owners: Arc<FileOwners>,
    list: Arc<DamageList>,
    requested: Arc<RequestedCheck>,
    progress: Progress,
    /// What the file `SCRUB` contains, and when it was written.
    stored: (Progress, Duration),
    /// The next files of the round, the first one last.
    queue: Vec<DataFile>,
    /// `true` if the round has no files beyond `queue`.
    is_queue_complete: bool,
    /// `true` if the operator waits for the round.
    is_urgent: bool,
    /// While the round waits for the comparison of the chunks: its steps so far, and the time of the last one.
    comparison: Option<(u64, Duration)>,
    next_file_at: Duration,
    next_repairs_at: Duration,
}

impl Scrubber {
    /// Reads the progress of earlier starts.
    pub(crate) fn new(node: &NodeCore) -> Scrubber {
        let owners = node.file_owners.clone();
        let stored = owners.disk.read(FILE, MAX_FILE_BYTES).ok();
        let progress: Progress =
            stored.and_then(|bytes| record::decode(&bytes, FILE).ok()).unwrap_or_default();
        let list = node.context.damage.clone();
        progress.damaged.iter().cloned().chain(owners.withheld_rows()).for_each(|file| list.add(file));
        counter!("holdfast_scrubbed_bytes_total").increment(0);
        counter!("holdfast_damaged_files_total").increment(0);
        let now = node.context.clock.time_since_boot();
        Scrubber {
            owners,
            list,
            requested: node.requested_check.clone(),
            stored: (progress.clone(), now),
            progress,
            queue: Vec::new(),
            is_queue_complete: false,
            is_urgent: false,
            comparison: None,
            next_file_at: now + MAX_PAUSE,
            next_repairs_at: now,
        }
    }

    /// Does what is due: repairs, and the check of one file. Returns the time until the next step.
    pub(crate) fn step(&mut self) -> Duration {
        if self.next_repairs_at <= self.now() && !self.list.files().is_empty() {
            self.repair_files();
            self.next_repairs_at = self.now() + LIST_INTERVAL;
        }
        if self.requested.begin() {
            self.begin_round();
            (self.is_urgent, self.next_file_at) = (true, Duration::ZERO);
            self.comparison = None;
            self.owners.context.objects.iter().for_each(|objects| objects.begin_comparison());
        }
        if self.next_file_at <= self.now() {
            self.next_file_at = self.continue_round() + self.now();
        }
        self.store_progress();
        let next_repairs_at = (!self.progress.damaged.is_empty()).then_some(self.next_repairs_at);
        self.next_file_at.min(next_repairs_at.unwrap_or(Duration::MAX)).saturating_sub(self.now())
    }

    fn now(&self) -> Duration {
        self.owners.context.clock.time_since_boot()
    }

    fn wall_seconds(&self) -> u64 {
        self.owners.context.clock.wall_millis() / 1_000
    }

    fn begin_round(&mut self) {
        self.progress.began_at = self.wall_seconds();
        self.progress.position = Some(DataFile::Small(String::new()));
        (self.queue, self.is_queue_complete) = (Vec::new(), false);
    }

    /// Checks the next file, or begins or ends a round. Returns the pause afterwards.
    fn continue_round(&mut self) -> Duration {
        let Some(position) = self.progress.position.clone() else {
            let age = Duration::from_secs(self.wall_seconds().abs_diff(self.progress.began_at));
            if age >= PERIOD {
                self.begin_round();
            }
            return PERIOD.saturating_sub(age).min(MAX_WAIT);
        };
        if self.queue.is_empty() && !self.is_queue_complete {
            self.fill_queue(&position);
        }
        if self.queue.is_empty() && self.is_urgent && !self.finish_comparison() {
            return COMPARISON_INTERVAL;
        }
        self.progress.position = self.queue.pop();
        let Some(file) = self.progress.position.clone() else {
            (self.queue, self.is_urgent) = (Vec::new(), false);
            self.requested.end();
            return MAX_PAUSE;
        };
        let bytes = self.check(&file).unwrap_or(0);
        self.requested.count_file(bytes);
        if self.is_urgent {
            return Duration::ZERO;
        }
        let space = self.owners.disk.space();
        let used_bytes = space.map_or(0, |space| space.total_bytes.saturating_sub(space.free_bytes));
        let bytes = bytes.max(MIN_FILE_BYTES);
        PERIOD.mul_f64(bytes as f64 / used_bytes.max(bytes) as f64).min(MAX_PAUSE)
    }

    /// Adds the missing chunks to the findings, once the chunks of all volumes are compared with the index. Returns
    /// `false` until then.
    fn finish_comparison(&mut self) -> bool {
        let Some(objects) = self.owners.context.objects.clone() else { return true };
        let progress = objects.comparison_progress(&self.owners.context.published.cluster());

        if !progress.is_complete {
            let now = self.now();
            let last = self.comparison.filter(|(steps, _)| *steps == progress.steps);
            let (_, advanced_at) = *self.comparison.insert(last.unwrap_or((progress.steps, now)));
            if now < advanced_at + COMPARISON_LIMIT {
                return false;
            }
            self.note_unchecked("the index of objects cannot be read, so chunks may be missing");
        }

        // The repairer of objects fetches a missing chunk at once, so a check of the file may find nothing wrong. The
        // chunks that were fetched already are therefore recorded as damage here.
        let missing = objects.defective_chunks(MAX_MISSING_CHUNKS);
        for chunk in progress.vanished.into_iter().filter(|chunk| !missing.contains(chunk)) {
            self.note_damage(&DataFile::Chunk(chunk), "the file is missing".to_owned());
            self.check(&DataFile::Chunk(chunk));
        }
        missing.into_iter().for_each(|chunk| _ = self.check(&DataFile::Chunk(chunk)));
        true
    }

    fn fill_queue(&mut self, position: &DataFile) {
        let mut files = self.owners.list(|cause| self.note_unchecked(&cause.message));
        files.retain(|file| file > position);
        files.sort_unstable();
        self.is_queue_complete = files.len() <= MAX_QUEUED;
        self.queue = Vec::from_iter(files.drain(..).take(MAX_QUEUED).rev());
    }

    /// Checks a file, and updates the list. Returns the number of bytes if the file is good.
    fn check(&self, file: &DataFile) -> Option<u64> {
        // The first check may fail because the owner of the file is changing or dropping it.
        match self.owners.check(file).or_else(|_| self.owners.check(file)) {
            Ok(bytes) => {
                counter!("holdfast_scrubbed_bytes_total").increment(bytes);
                self.remove(file);
                return Some(bytes);
            }
            Err(CheckError::Damaged(fault)) => self.note_damage(file, fault),
            Err(CheckError::Unchecked(cause)) => self.note_unchecked(&cause),
        }
        None
    }

    fn note_damage(&self, file: &DataFile, fault: String) {
        self.list.add(file.clone());
        let is_new = self.list.get(file).is_none_or(|known| known.fault.is_empty());
        if is_new && !matches!(file, DataFile::WithheldRows(_)) {
            tracing::error!("found damage in {}: {fault}", file.path());
            counter!("holdfast_damaged_files_total").increment(1);
            self.requested.add_found(file.path(), fault.clone());
        }
        if is_new {
            let data = self.owners.data_in(file);
            self.list.update(file, |damage| (damage.fault, damage.data) = (fault, Vec::from_iter(data)));
        }
    }

    fn note_unchecked(&self, cause: &str) {
        tracing::warn!("cannot check all files: {cause}");
        self.requested.set_error(cause);
    }

    fn remove(&self, file: &DataFile) {
        let Some(damage) = self.list.get(file) else { return };
        match file {
            // The list must name the table until the end of its repair.
            DataFile::Sst(_) => self.owners.withheld_rows().for_each(|rows| _ = self.check(&rows)),
            // A start would read the segment if a power cut brought it back.
            DataFile::Segment(_) if self.owners.disk.sync_folder(wal::FOLDER).is_err() => return,
            _ => {}
        }
        self.list.remove(file);
        if !damage.fault.is_empty() {
            tracing::warn!("the damage in {} is gone", damage.file);
        }
    }

    /// Removes the repaired files from the list, and makes the attempts that are due.
    fn repair_files(&self) {
        for file in self.list.files() {
            if !self.owners.is_in_use(&file) {
                self.remove(&file);
                continue;
            }
            if !self.list.begin_attempt(&file, self.now()) {
                continue;
            }
            // A large file that cannot be repaired is read again only by the next round.
            let is_blocked = self.list.get(&file).is_some_and(|damage| damage.obstacle.is_some());
            if !(is_blocked && matches!(file, DataFile::Sst(_) | DataFile::Batches(_) | DataFile::Chunk(_))) {
                self.check(&file);
            }
            if self.list.get(&file).is_some_and(|damage| !damage.fault.is_empty()) {
                repairs::begin(&self.owners, &file);
            }
        }
    }

    /// Writes the file `SCRUB` if the list has changed, or if the position has changed and the file is old.
    fn store_progress(&mut self) {
        self.progress.damaged = self.list.files();
        let (stored, stored_at) = &self.stored;
        let is_due = self.progress.position.is_none() || *stored_at + MAX_PAUSE <= self.now();
        if stored.damaged != self.progress.damaged || (is_due && *stored != self.progress) {
            // After an error, the next start only repeats or postpones some checks.
            let _ = self.owners.disk.replace_atomically(FILE, &record::encode(&self.progress));
            self.stored = (self.progress.clone(), self.now());
        }
    }
}

/// Starts the thread of the scrubber, which runs until the signal of the list is stopped.
pub(crate) fn start(mut scrubber: Scrubber) -> std::io::Result<JoinHandle<()>> {
    runtime::task::spawn_thread("holdfast-scrub", move || {
        let list = scrubber.list.clone();
        while list.signal.wait(MaintenanceResult::Done, false, scrubber.step()) != WakeReason::Stopped {}
    })
}

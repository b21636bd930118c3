//! Lists the damaged files of a node. Reads, compactions and the [scrubber](crate::scrubber) add files, and the census
//! reports them. Only the scrubber removes a file: when a check passes, or when the file is no longer in use.

use std::{
    collections::{BTreeMap, btree_map},
    time::Duration,
};

use chunks::ChunkId;
use core_types::{GroupId, TableId};
use runtime::sync::Mutex;
use serde::{Deserialize, Serialize};

use crate::wake_signal::WakeSignal;

/// Maximum number of files in the list. Further ones are found again later.
const MAX_FILES: usize = 1_000;
/// Shortest and longest time between two attempts to repair a file. The time doubles with each attempt.
const RETRY_LIMITS: (Duration, Duration) = (Duration::from_secs(1), Duration::from_secs(16));

/// Identifies a file of the data directory. The scrubber checks the files in this order.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum DataFile {
    /// A file in the directory itself, such as `IDENTITY` or `KEYS`.
    Small(String),
    Manifest,
    Segment(u64),
    Sst(u64),
    Batches(u64),
    Chunk(ChunkId),
    /// Stands for the damaged SSTs of a table or index from their removal until the end of the repair.
    WithheldRows(TableId),
}

impl DataFile {
    /// Returns the path in the data directory.
    pub(crate) fn path(&self) -> String {
        match self {
            DataFile::Small(name) => name.clone(),
            DataFile::Manifest => lsm::tree::MANIFEST.to_owned(),
            DataFile::Segment(id) => wal::segment_name(*id),
            DataFile::Sst(id) => lsm::tree::sst_name(*id),
            DataFile::Batches(number) => logs::batch_file_name(*number),
            DataFile::Chunk(chunk) => chunk.path(),
            DataFile::WithheldRows(_) => format!("{}/", lsm::tree::FOLDER),
        }
    }
}

/// Data of which a node has no complete copy while one of its files is damaged.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum DamagedData {
    /// Rows, index entries, states of Paxos acceptors, or logged batches.
    Table(TableId),
    /// A state machine, a range or a partition.
    Group(GroupId),
    Volume(u32),
}

/// A damaged file, as the operator sees it. Nodes exchange it as a [record](catalog::record).
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct DamagedFile {
    /// Path in the data directory.
    pub file: String,
    /// Description of the first fault. Empty until the scrubber has checked the file.
    pub fault: String,
    /// Says why the node cannot repair the file, and what the operator can do. `None` while the node is repairing it.
    pub obstacle: Option<String>,
    /// Empty if the node has the content of the file in memory or in other files.
    pub(crate) data: Vec<DamagedData>,
}

/// Records whether the operator allows a repair of rows to skip the owners whose copies are lost.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Consent {
    Asked,
    Given,
}

#[derive(Default)]
struct Entry {
    damage: DamagedFile,
    /// Time since boot of the next attempt to repair the file.
    due: Duration,
    pause: Duration,
}

/// The damaged files of a node.
#[derive(Default)]
pub(crate) struct DamageList {
    entries: Mutex<BTreeMap<DataFile, Entry>>,
    /// The tables whose repairs have asked for consent. A table stays until its last damaged file is gone.
    consents: Mutex<BTreeMap<TableId, Consent>>,
    /// Wakes the scrubber.
    pub(crate) signal: WakeSignal,
}

impl DamageList {
    /// Adds a file that seems to be damaged, unless the list has it.
    pub(crate) fn add(&self, file: DataFile) {
        let mut entries = self.entries.lock();
        // A full list must not keep the repair of rows from ending.
        let has_room = entries.len() < MAX_FILES || matches!(file, DataFile::WithheldRows(_));
        if let (btree_map::Entry::Vacant(entry), true) = (entries.entry(file), has_room) {
            let damage = DamagedFile { file: entry.key().path(), ..DamagedFile::default() };
            entry.insert(Entry { damage, ..Entry::default() });
            self.signal.notify();
        }
    }

    pub(crate) fn remove(&self, file: &DataFile) {
        let mut entries = self.entries.lock();
        entries.remove(file);
        self.consents.lock().retain(|table, _| has_table(&entries, *table));
    }

    pub(crate) fn get(&self, file: &DataFile) -> Option<DamagedFile> {
        self.entries.lock().get(file).map(|entry| entry.damage.clone())
    }

    pub(crate) fn files(&self) -> Vec<DataFile> {
        self.entries.lock().keys().cloned().collect()
    }

    pub(crate) fn report(&self) -> Vec<DamagedFile> {
        self.entries.lock().values().map(|entry| entry.damage.clone()).collect()
    }

    /// Changes the description of a file, if the list has it.
    pub(crate) fn update(&self, file: &DataFile, change: impl FnOnce(&mut DamagedFile)) {
        self.entries.lock().get_mut(file).map(|entry| &mut entry.damage).map(change);
    }

    /// Sets the obstacle of all files that contain just this data.
    pub(crate) fn set_obstacle(&self, data: DamagedData, obstacle: Option<String>) {
        let mut entries = self.entries.lock();
        let damaged =
            entries.values_mut().map(|entry| &mut entry.damage).filter(|damage| damage.data == [data]);
        damaged.for_each(|damage| damage.obstacle.clone_from(&obstacle));
    }

    /// Returns the obstacle of a file that contains just this data.
    pub(crate) fn obstacle_of(&self, data: DamagedData) -> Option<String> {
        self.report().into_iter().filter(|damage| damage.data == [data]).find_map(|damage| damage.obstacle)
    }

    /// Records that the operator is asked to accept the loss of rows of a table.
    pub(crate) fn ask_for_consent(&self, table: TableId) {
        let entries = self.entries.lock();
        if has_table(&entries, table) {
            self.consents.lock().entry(table).or_insert(Consent::Asked);
        }
    }

    /// Lets the repair of a table do without lost copies, if it has asked for that.
    pub(crate) fn give_consent(&self, table: TableId) {
        self.consents.lock().entry(table).and_modify(|consent| *consent = Consent::Given);
    }

    /// Returns whether an attempt to repair a file is due. If so, plans the next one.
    pub(crate) fn begin_attempt(&self, file: &DataFile, now: Duration) -> bool {
        let mut entries = self.entries.lock();
        let Some(entry) = entries.get_mut(file).filter(|entry| entry.due <= now) else { return false };
        entry.pause = (entry.pause * 2).clamp(RETRY_LIMITS.0, RETRY_LIMITS.1);
        entry.due = now + entry.pause;
        true
    }

    /// Makes the next attempt due for all files.
    pub(crate) fn retry_now(&self) {
        for entry in self.entries.lock().values_mut() {
            (entry.due, entry.pause, entry.damage.obstacle) = (Duration::ZERO, Duration::ZERO, None);
        }
        self.signal.notify();
    }

    /// Returns whether the operator has accepted the loss of rows of a table.
    pub(crate) fn accepts_loss(&self, table: TableId) -> bool {
        self.consents.lock().get(&table) == Some(&Consent::Given)
    }
}

fn has_table(entries: &BTreeMap<DataFile, Entry>, table: TableId) -> bool {
    entries.values().any(|entry| entry.damage.data == [DamagedData::Table(table)])
}

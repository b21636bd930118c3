//! Holds what one node stores of the objects: its ranges of the index, and its chunks.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::atomic::{AtomicBool, Ordering},
};

use api::{Cluster, StateMachine};
use chunks::{ChunkFolder, ChunkId};
use core_types::Error;
use kv::KvStore;
use runtime::{
    Env,
    sync::{Mutex, MutexGuard},
};
use serde::{Deserialize, Serialize};

use crate::{
    comparison::{Comparison, ComparisonProgress},
    index::metadata,
    settings::{InjectedObjectBug, Settings},
};

/// A large cluster splits ranges from [`Settings::range_bytes`] divided by this number on: 4 MiB by default.
const MIN_RANGE_DIVISOR: u64 = 128;
/// Maximum number of defects that a node remembers. It finds further ones again later.
const MAX_DEFECTS: usize = 10_000;
/// Maximum number of objects that [`ChunkStatus::lost_objects`] names.
const MAX_NAMED: usize = 10;

/// The index and the chunks of one node.
pub struct LocalObjects {
    pub(crate) settings: Settings,
    pub(crate) kv: KvStore,
    pub(crate) folder: ChunkFolder,
    /// Chunks that were found missing or damaged. The value is the object's name if no node has a good copy.
    pub(crate) defects: Mutex<BTreeMap<ChunkId, Option<String>>>,
    /// `true` while this node does not know whether it has all its chunks.
    pub(crate) is_checking: AtomicBool,
    comparison: Mutex<Comparison>,
    pub(crate) report_damage: Box<dyn Fn(ChunkId) + Send + Sync>,
}

/// Says which chunks a node lacks.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct ChunkStatus {
    /// `true` if the node must still check or fetch chunks that it has missed, or that are damaged.
    pub is_behind: bool,
    /// Number of its chunks of which no node has a good copy.
    pub lost_chunks: usize,
    /// Names of some objects for which these chunks were written.
    pub lost_objects: Vec<String>,
}

impl LocalObjects {
    /// Creates the state of a node. Reads nothing from the disk. `report_damage` gets each chunk that a read finds damaged.
    pub fn new(
        env: &Env,
        settings: Settings,
        report_damage: impl Fn(ChunkId) + Send + Sync + 'static,
    ) -> LocalObjects {
        let splits = kv::SplitSettings {
            range_bytes: settings.range_bytes,
            min_range_bytes: settings.range_bytes / MIN_RANGE_DIVISOR,
            lowest_split: metadata::END.to_vec(),
            metadata_end: metadata::END.to_vec(),
        };
        let has_bug = settings.injected_bug == Some(InjectedObjectBug::UnreachableIsEmpty);
        let kv_settings = kv::Settings {
            history_ms: settings.history_ms,
            splits: Some(splits),
            injected_bug: has_bug.then_some(kv::InjectedKvBug::ReadUnreachableAsEmpty),
            ..kv::Settings::default()
        };
        LocalObjects {
            kv: KvStore::new(env.clock.clone(), env.entropy.clone(), kv_settings),
            folder: ChunkFolder::new(env.disk.clone(), env.entropy.id(), settings.max_open_files),
            settings,
            defects: Mutex::default(),
            is_checking: AtomicBool::new(true),
            comparison: Mutex::default(),
            report_damage: Box::new(report_damage),
        }
    }

    /// Returns the state machine of the index's first range, which the group [`api::OBJECTS_GROUP`] must run.
    pub fn state_machine(&self) -> Box<dyn StateMachine> {
        self.kv.state_machine()
    }

    /// Returns the folder with the chunks.
    pub fn folder(&self) -> &ChunkFolder {
        &self.folder
    }

    /// Returns what this node knows that it lacks. The index may name further chunks: see
    /// [`ObjectStore::nodes_with_missed_chunks`](crate::ObjectStore::nodes_with_missed_chunks).
    pub fn status(&self, cluster: &Cluster) -> ChunkStatus {
        let is_checking = self.is_checking.load(Ordering::Relaxed) && !cluster.volumes.is_empty();
        let defects = self.defects.lock();
        let lost = defects.values().flatten();
        ChunkStatus {
            is_behind: is_checking || defects.values().any(Option::is_none),
            lost_chunks: lost.clone().count(),
            lost_objects: lost.take(MAX_NAMED).cloned().collect(),
        }
    }

    /// Locks the state of the comparison of the chunk files with the index. Asks for another comparison if another
    /// program has changed the folder.
    pub(crate) fn comparison(&self) -> MutexGuard<'_, Comparison> {
        let mut comparison = self.comparison.lock();
        if self.folder.take_foreign_change() {
            comparison.repeat();
        }
        comparison
    }

    /// Begins to compare the chunk files with the index, and forgets the findings of earlier comparisons.
    pub fn begin_comparison(&self) {
        *self.comparison() = Comparison::default();
    }

    /// Treats all volumes as compared. The caller must know that no chunk was missing just before the process restarted.
    pub fn inherit_comparison(&self) {
        self.comparison().inherit();
    }

    /// Returns the progress of the comparison. There is nothing to compare until the cluster has volumes.
    pub fn comparison_progress(&self, cluster: &Cluster) -> ComparisonProgress {
        let progress = self.comparison().progress();
        ComparisonProgress { is_complete: progress.is_complete || cluster.volumes.is_empty(), ..progress }
    }

    /// Returns the volumes of which this node lacks a chunk, or which it has not compared yet.
    pub fn incomplete_volumes(&self, cluster: &Cluster) -> BTreeSet<u32> {
        // A pass records its defects before it marks its volume as compared. Reading the defects last thus misses none.
        let all = 0..cluster.volumes.len() as u32;
        let mut volumes = BTreeSet::from_iter(all.clone().filter(|it| !self.comparison().has_compared(*it)));

        let defects = self.defects.lock();
        volumes.extend(defects.keys().map(|chunk| chunk.volume));
        volumes.extend(all.filter(|_| defects.len() >= MAX_DEFECTS));
        volumes
    }

    /// Returns up to `limit` of the chunks that this node needs, and of which it has no good copy.
    pub fn defective_chunks(&self, limit: usize) -> Vec<ChunkId> {
        self.defects.lock().keys().take(limit).copied().collect()
    }

    /// Returns whether this node needs a chunk, and is known to have no good copy.
    pub fn is_defective(&self, chunk: ChunkId) -> bool {
        self.defects.lock().contains_key(&chunk)
    }

    /// Fails and reports the damage if the file of a chunk is missing or cut short. Succeeds for a chunk that is
    /// already known to be defective. Waits for the disk.
    pub fn check_end_of(&self, chunk: ChunkId) -> Result<(), Error> {
        if self.is_defective(chunk) {
            return Ok(());
        }
        self.folder.open(chunk).and_then(|file| file.check_end()).inspect_err(|_| {
            self.note_defect(chunk, None);
            (self.report_damage)(chunk);
        })
    }

    /// Asks for a good copy of a damaged chunk. Returns `false` if an earlier attempt has shown that no node has one.
    pub fn repair_chunk(&self, chunk: ChunkId) -> bool {
        self.note_defect(chunk, None);
        !matches!(self.defects.lock().get(&chunk), Some(Some(_)))
    }

    /// Remembers that the local copy of a chunk must be replaced. `lost_object` is set if no node has a good copy.
    pub(crate) fn note_defect(&self, chunk: ChunkId, lost_object: Option<String>) {
        let mut defects = self.defects.lock();
        if defects.len() < MAX_DEFECTS || defects.contains_key(&chunk) {
            let known = defects.entry(chunk).or_default();
            *known = lost_object.or(known.take());
        }
    }
}

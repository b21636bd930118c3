//! State that the event loop shares with the threads of protocols, and the events that these threads send to it.

use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use api::{CompactionPolicy, Completion, PartitionLeader};
use bytes::Bytes;
use catalog::{CommandProposer, PublishedCatalog};
use core_types::{Error, ErrorKind, GroupId, Lsn, NodeId, ReadTier};
use multi_raft::{
    read_pool::ReadPool,
    replica::{DurableEffect, EntryId, ReplicaShared, ReplicaStatus, message::GroupMessage},
    settings::{InjectedBug, RaftSettings},
};
use runtime::{
    DiskError, Env,
    sync::{RwLock, RwLockWriteGuard},
};
use serde::{Deserialize, Serialize};

use crate::{
    batch_arena::BatchArena,
    batch_file::StoredPartition,
    compaction_pass::CompactionPass,
    file_writer::WrittenFile,
    partition_log::SharedLog,
    partition_state::ReplicaId,
    run::Run,
    run_sections::{self, RunSections},
};

/// Says why a partition cannot rely on one of its replicas.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum ReplicaFault {
    /// The replica's node knows no live leader.
    NoLeader,
    /// The replica is missing, lacks records, or does not know the final members yet.
    Behind,
    /// The replica is halted before the entry with this index.
    Halted(u64),
}

/// Limits of the partitions of a node.
#[derive(Clone, Copy, Debug)]
pub struct LogsSettings {
    /// Size of the batches in memory from which on they are written to a file. At twice this size, appends wait.
    pub file_bytes: usize,
    /// Size of the batches that may wait to be proposed. Connections limit them too, but may end while they wait.
    pub waiting_bytes: usize,
    /// Maximum size of a record of the WAL.
    pub max_record_bytes: usize,
    pub raft: RaftSettings,
    pub injected_bug: Option<InjectedBug>,
}

impl LogsSettings {
    /// Returns the maximum size of a batch. Entry and record add up to 160 bytes to it in the WAL.
    pub(crate) fn max_batch_bytes(&self) -> usize {
        self.max_record_bytes.saturating_sub(160)
    }
}

/// Gives the partitions what they need from their node. No method may wait.
pub trait LogsHost: Send + Sync {
    /// Passes an event to [`Partitions::react`](crate::Partitions::react), on the event loop.
    fn post(&self, event: LogsEvent);

    /// Called when the WAL has accepted the record `lsn`.
    fn on_log_grown(&self, lsn: Lsn);

    /// Called when a batch file has replaced records of the WAL, so that older ones of others should be removed too.
    fn wake_maintenance(&self);

    /// Called when the batch file with this number seems to be damaged.
    fn report_damage(&self, file: u64);

    /// Returns the entries of a partition that this node must not apply.
    fn halting_entries(&self, group: GroupId) -> Vec<EntryId>;

    /// Records that a partition has returned an error for `entry`. Only this method may wait for the disk.
    fn record_failure(&self, entry: EntryId);

    /// Stops the node.
    fn fail(&self, cause: Error);
}

/// An event for the partitions of a node.
pub struct LogsEvent(pub(crate) Event);

impl LogsEvent {
    /// Returns an event that completes when all partitions without replicas on other nodes are usable.
    pub fn await_partitions(completion: Completion<()>) -> LogsEvent {
        LogsEvent(Event::AwaitPartitions(completion))
    }

    /// Returns an event that asks other nodes to lead the partitions of this one. The answer is `true` if transfers are
    /// still in progress, and `Busy` if only partitions without a suitable successor remain.
    pub fn move_leaders(completion: Completion<bool>) -> LogsEvent {
        LogsEvent(Event::MoveLeaders(completion))
    }

    /// Returns an event that checks each replica that this node should have. The answer lists those that are not in order.
    pub fn find_faults(completion: Completion<Vec<(GroupId, ReplicaFault)>>) -> LogsEvent {
        LogsEvent(Event::FindFaults(completion))
    }

    /// Returns an event that asks for the status of each replica that leads its partition.
    pub fn list_leaders(completion: Completion<Vec<ReplicaStatus>>) -> LogsEvent {
        LogsEvent(Event::ListLeaders(completion))
    }

    /// Returns an event that asks for a batch file with all changed partitions. The answer is `true` if there are none.
    pub fn flush(completion: Completion<bool>) -> LogsEvent {
        LogsEvent(Event::Flush(completion))
    }
}

pub(crate) enum Event {
    Append(PendingEntry),
    /// An entry that removes records. It need not wait for appends, or for space on the disk.
    Trim(PendingEntry),
    /// A step of a transaction or a batch of the outbox, for the leader on this node or another one.
    Forward(NodeId, PendingEntry),
    /// See [`api::Logs::compact`]. The answer is an encoded offset.
    Compact(GroupId, CompactionPolicy, Completion<Bytes>),
    /// A step of a pass has ended, with the runs that are to replace present ones.
    PassStepped(Box<CompactionPass>, Result<Vec<Run>, Error>),
    Barrier(GroupId, Completion<()>),
    /// The records of the stream up to `lsn` are durable. The last ones are from the replica `id`.
    Durable {
        lsn: Lsn,
        id: ReplicaId,
        durable_effect: DurableEffect,
    },
    /// Another thread has prepared a message for a node.
    Send(NodeId, GroupId, GroupMessage),
    /// These runs have wrong checksums, or their files cannot be read.
    Damaged(GroupId, Vec<Run>),
    /// The file with this number is damaged, but its runs that partitions still have are not.
    ReplaceFile(u64),
    MoveLeaders(Completion<bool>),
    FindFaults(Completion<Vec<(GroupId, ReplicaFault)>>),
    ListLeaders(Completion<Vec<ReplicaStatus>>),
    Flush(Completion<bool>),
    AwaitPartitions(Completion<()>),
    FreeSpace,
    /// A batch file with this content is durable, or could not be written.
    FileWritten(Vec<StoredPartition>, Result<WrittenFile, DiskError>),
    ManifestDurable(Lsn),
}

pub(crate) struct PendingEntry {
    pub(crate) group: GroupId,
    /// Epoch of the leader that has made the entry. No other leader may propose it.
    pub(crate) epoch: i32,
    pub(crate) entry: Bytes,
    pub(crate) completion: Completion<Bytes>,
}

/// A partition that this node leads, and that has applied all entries of earlier leaders.
#[derive(Clone)]
pub(crate) struct LedPartition {
    pub(crate) log: SharedLog,
    pub(crate) epoch: i32,
    pub(crate) replica: Arc<ReplicaShared>,
}

/// State that several threads use.
pub struct LogsContext {
    pub(crate) env: Env,
    pub(crate) settings: LogsSettings,
    pub(crate) published: Arc<PublishedCatalog>,
    pub(crate) read_pool: Arc<ReadPool>,
    pub(crate) host: Box<dyn LogsHost>,
    pub(crate) catalog: Arc<dyn CommandProposer>,
    pub(crate) arena: BatchArena,
    led: RwLock<BTreeMap<GroupId, LedPartition>>,
    /// The replicas on this node, including those that it leads.
    replicas: RwLock<BTreeMap<GroupId, SharedLog>>,
    /// The leaders on all nodes.
    leaders: RwLock<BTreeMap<GroupId, PartitionLeader>>,
    /// Numbers of the batch files: see [`LogsContext::batch_files`].
    files: RwLock<Vec<u64>>,
    sections: RwLock<RunSections>,
    /// See [`LogsContext::take_file_reads`].
    has_file_reads: AtomicBool,
}

impl LogsContext {
    pub fn new(
        env: &Env,
        settings: LogsSettings,
        (published, catalog): (Arc<PublishedCatalog>, Arc<dyn CommandProposer>),
        read_pool: Arc<ReadPool>,
        host: Box<dyn LogsHost>,
    ) -> Arc<LogsContext> {
        Arc::new(LogsContext {
            env: env.clone(),
            settings,
            published,
            read_pool,
            host,
            catalog,
            arena: BatchArena::new(2 * settings.file_bytes),
            led: RwLock::default(),
            replicas: RwLock::default(),
            leaders: RwLock::default(),
            files: RwLock::default(),
            sections: RwLock::default(),
            has_file_reads: AtomicBool::new(false),
        })
    }

    /// Returns the numbers of complete batch files. They include all files that the last durable manifest names. A file
    /// is deleted only after it has left this list.
    pub fn batch_files(&self) -> Vec<u64> {
        self.files.read().clone()
    }

    pub(crate) fn publish_files(&self, sizes: &BTreeMap<u64, u64>) {
        *self.files.write() = sizes.keys().copied().collect();
    }

    pub(crate) fn post(&self, event: Event) {
        self.host.post(LogsEvent(event));
    }

    pub(crate) fn led(&self, group: GroupId) -> Result<LedPartition, Error> {
        self.led.read().get(&group).cloned().ok_or_else(not_leader)
    }

    pub(crate) fn led_mut(&self) -> RwLockWriteGuard<'_, BTreeMap<GroupId, LedPartition>> {
        self.led.write()
    }

    pub(crate) fn replica(&self, group: GroupId) -> Option<SharedLog> {
        self.replicas.read().get(&group).cloned()
    }

    pub(crate) fn replicas(&self) -> BTreeMap<GroupId, SharedLog> {
        self.replicas.read().clone()
    }

    pub(crate) fn replicas_mut(&self) -> RwLockWriteGuard<'_, BTreeMap<GroupId, SharedLog>> {
        self.replicas.write()
    }

    pub(crate) fn leader(&self, group: GroupId) -> Option<PartitionLeader> {
        self.leaders.read().get(&group).cloned()
    }

    pub(crate) fn leaders_mut(&self) -> RwLockWriteGuard<'_, BTreeMap<GroupId, PartitionLeader>> {
        self.leaders.write()
    }

    /// Returns whether a reader has needed a file since the last call. Such a reader will probably need the next file too.
    pub(crate) fn take_file_reads(&self) -> bool {
        self.has_file_reads.swap(false, Ordering::Relaxed)
    }

    /// Works like [`LogsContext::read_run`], but may leave out the batches before `offset`, and those beyond `max_bytes` after it.
    pub(crate) fn read_part(
        &self,
        group: GroupId,
        run: &Run,
        offset: i64,
        max_bytes: usize,
        tier: ReadTier,
    ) -> Result<Bytes, DiskError> {
        if run.file().is_some() {
            self.has_file_reads.store(true, Ordering::Relaxed);
        }
        let sections = self.sections.read().select(run, offset, max_bytes);
        // After an error, reading the whole run reports the damage.
        if let Some(Ok(bytes)) =
            sections.map(|sections| crate::batch_file::read_adjacent(&self.env.disk, &sections, tier))
        {
            return Ok(bytes);
        }
        let bytes = self.read_run(group, run, tier)?;
        if run.file().is_some() && (offset > run.first_offset || max_bytes < run.bytes) {
            let sections = run_sections::divide(run, &bytes);
            self.sections.write().insert(sections);
        }
        Ok(bytes)
    }

    /// Returns the bytes of a run. If they are damaged or missing, also asks for the run's repair.
    pub(crate) fn read_run(&self, group: GroupId, run: &Run, tier: ReadTier) -> Result<Bytes, DiskError> {
        let read = crate::batch_file::read_run(&self.env.disk, run, tier);
        let (Err(error), Some(file)) = (&read, run.file()) else { return read };

        let error = match error {
            // These errors are no damage: the run has moved to another file meanwhile, or the read was not allowed to
            // wait for the disk.
            DiskError::NotFound { .. } if !self.files.read().contains(&file) => return read,
            DiskError::Failed { .. } if tier == ReadTier::Memory => return read,
            DiskError::NotFound { path } => {
                DiskError::Corrupt { path: path.clone(), why: "the file is missing".to_owned() }
            }
            error => error.clone(),
        };
        self.host.report_damage(file);
        // Only corruption starts a repair at once. Other errors may be temporary, so the scrubber checks the file
        // first.
        if let DiskError::Corrupt { .. } = error {
            self.post(Event::Damaged(group, vec![run.clone()]));
        }
        Err(error)
    }
}

pub(crate) fn not_leader() -> Error {
    Error::new(ErrorKind::Moved, "this node does not lead the partition")
}

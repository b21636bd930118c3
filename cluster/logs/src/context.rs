//! State that the event loop shares with the threads of protocols, and the events that these threads send to it.

use std::{
    collections::BTreeMap,
    sync::{Arc, PoisonError, RwLock},
};

use api::Completion;
use bytes::Bytes;
use catalog::PublishedCatalog;
use core_types::{Error, ErrorKind, GroupId, Lsn};
use multi_raft::{read_pool::ReadPool, replica::DurableEffect, settings::RaftSettings};
use runtime::{DiskError, Env};

use crate::{batch_file::StoredPartition, partition_log::SharedLog};

/// Limits of the partitions of a node.
#[derive(Clone, Copy, Debug)]
pub struct LogsSettings {
    /// Size of the batches in memory from which on they are written to a file. At twice this size, appends wait.
    pub file_bytes: usize,
    /// Maximum size of a record of the WAL.
    pub max_record_bytes: usize,
    pub raft: RaftSettings,
}

/// Gives the partitions what they need from their node. No method may wait.
pub trait LogsHost: Send + Sync {
    /// Passes an event to [`Partitions::react`](crate::Partitions::react), on the event loop.
    fn post(&self, event: LogsEvent);

    /// Completes when this node has applied all commands of the catalog that were committed before the call.
    fn await_catalog(&self, completion: Completion<()>);

    /// Called when the WAL has accepted the record `lsn`.
    fn on_log_grown(&self, lsn: Lsn);

    /// Called when a batch file has replaced records of the WAL, so that older ones of others should be removed too.
    fn wake_maintenance(&self);

    /// Stops the node.
    fn fail(&self, cause: Error);
}

/// An event for the partitions of a node.
pub struct LogsEvent(pub(crate) Event);

impl LogsEvent {
    /// Returns an event that completes when all partitions that the catalog places on this node are usable.
    pub fn await_partitions(completion: Completion<()>) -> LogsEvent {
        LogsEvent(Event::AwaitPartitions(completion))
    }
}

pub(crate) enum Event {
    Append(PendingEntry),
    /// An entry that removes records. It need not wait for appends, or for space on the disk.
    Trim(PendingEntry),
    /// Records of a partition are durable.
    Durable {
        group: GroupId,
        durable_effect: DurableEffect,
    },
    /// The catalog on this node is current, or its leader could not be reached.
    CatalogAwaited(Result<(), Error>),
    AwaitPartitions(Completion<()>),
    FreeSpace,
    /// A batch file with this content is durable, or could not be written.
    FileWritten(Vec<StoredPartition>, Result<(), DiskError>),
    ManifestDurable,
}

pub(crate) struct PendingEntry {
    pub(crate) group: GroupId,
    pub(crate) entry: Bytes,
    pub(crate) completion: Completion<Bytes>,
}

/// State that several threads use.
pub struct LogsContext {
    pub(crate) env: Env,
    pub(crate) settings: LogsSettings,
    pub(crate) published: Arc<PublishedCatalog>,
    pub(crate) read_pool: Arc<ReadPool>,
    pub(crate) host: Box<dyn LogsHost>,
    /// The partitions of this node that have applied all their acknowledged entries.
    readable: RwLock<BTreeMap<GroupId, SharedLog>>,
}

impl LogsContext {
    pub fn new(
        env: &Env,
        settings: LogsSettings,
        published: Arc<PublishedCatalog>,
        read_pool: Arc<ReadPool>,
        host: Box<dyn LogsHost>,
    ) -> Arc<LogsContext> {
        Arc::new(LogsContext {
            env: env.clone(),
            settings,
            published,
            read_pool,
            host,
            readable: RwLock::default(),
        })
    }

    pub(crate) fn post(&self, event: Event) {
        self.host.post(LogsEvent(event));
    }

    pub(crate) fn readable(&self, group: GroupId) -> Result<SharedLog, Error> {
        let readable = self.readable.read().unwrap_or_else(PoisonError::into_inner);
        readable.get(&group).cloned().ok_or_else(not_leader)
    }

    /// Makes a partition readable. `None` ends this.
    pub(crate) fn set_readable(&self, group: GroupId, log: Option<SharedLog>) {
        let mut readable = self.readable.write().unwrap_or_else(PoisonError::into_inner);
        match log {
            Some(log) => readable.insert(group, log),
            None => readable.remove(&group),
        };
    }
}

pub(crate) fn not_leader() -> Error {
    Error::new(ErrorKind::Moved, "this node does not lead the partition")
}

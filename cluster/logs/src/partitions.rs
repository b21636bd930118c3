//! Owns the Raft replicas of the partitions of a node. The event loop calls it, so nothing here waits.
//!
//! - `lifecycle` creates and removes replicas, as the catalog says.
//! - `flush` moves batches from memory to files, and `obsolete_files` chooses the files that are deleted or copied.
//!
//! This file admits appends, and writes the records of the replicas to the WAL.

mod flush;
mod lifecycle;
mod obsolete_files;

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
};

use api::{Completion, Topics};
use core_types::{Error, GroupId, Lsn, StreamId};
use multi_raft::{
    memory_reservation::MemoryReservation,
    replica::{DurableEffect, RaftReplica},
    wal_records::PARTITIONS,
};
use wal::LogWriter;

use self::{flush::Files, lifecycle::Opening};
use crate::{
    context::{Event, LogsContext, LogsEvent, PendingEntry, not_leader},
    partition_log::SharedLog,
    recovery::RecoveredLogs,
    wal_stream,
};

/// Size of the batches that may wait for a sync of the WAL. More would delay the writes of other protocols.
const MAX_IN_FLIGHT_BYTES: usize = 4 << 20;

/// Size of the batches that may wait to be proposed. Connections limit them too, but may end while they wait.
const MAX_WAITING_BYTES: usize = 256 << 20;

/// The partitions of a node.
pub struct Partitions {
    context: Arc<LogsContext>,
    wal: LogWriter,
    /// The node's incarnation, which rises with each start of its process.
    incarnation: u64,
    /// `Some` until the catalog has said which of the partitions on the disk still exist.
    opening: Option<Opening>,
    /// The topics for which `replicas` was last updated.
    topics: Arc<Topics>,
    replicas: BTreeMap<GroupId, Partition>,
    /// Partitions whose replicas may have work.
    touched: BTreeSet<GroupId>,
    /// Partitions with a record that the WAL has rejected.
    stalled: BTreeSet<GroupId>,
    /// Partitions that still apply the entries from before the start.
    recovering: BTreeSet<GroupId>,
    /// Requests that wait until no partition recovers.
    waiters: Vec<Completion<()>>,
    /// Appends that wait for the WAL or for memory, oldest first.
    appends: VecDeque<PendingEntry>,
    waiting_bytes: usize,
    in_flight_bytes: Arc<AtomicUsize>,
    /// Sum of [`Partition::unflushed_bytes`].
    unflushed_bytes: usize,
    files: Files,
}

struct Partition {
    replica: RaftReplica,
    log: SharedLog,
    /// Memory of the batches that no file contains, when it was last counted.
    unflushed_bytes: usize,
    /// Number of the file with the newest state.
    state_file: Option<u64>,
}

impl Partition {
    /// Updates `total`, the unflushed bytes of all partitions.
    fn count_unflushed(&mut self, total: &mut usize) {
        let bytes = self.log.lock().unflushed_bytes();
        *total = *total + bytes - std::mem::replace(&mut self.unflushed_bytes, bytes);
    }
}

impl Partitions {
    pub fn new(
        context: Arc<LogsContext>,
        wal: LogWriter,
        incarnation: u64,
        recovered: RecoveredLogs,
    ) -> Partitions {
        let files = Files::new(&recovered);
        Partitions {
            context,
            wal,
            incarnation,
            opening: recovered.lsns.map(|_| Opening::new(recovered.partitions)),
            topics: Arc::default(),
            replicas: BTreeMap::new(),
            touched: BTreeSet::new(),
            stalled: BTreeSet::new(),
            recovering: BTreeSet::new(),
            waiters: Vec::new(),
            appends: VecDeque::new(),
            waiting_bytes: 0,
            in_flight_bytes: Arc::default(),
            unflushed_bytes: 0,
            files,
        }
    }

    /// Handles an event. The caller must call [`Partitions::advance`] after the last one.
    pub fn react(&mut self, LogsEvent(event): LogsEvent) {
        match event {
            Event::Append(append) if self.waiting_bytes >= MAX_WAITING_BYTES => {
                append.completion.complete(Err(Error::busy("too many batches wait for the disk")));
            }
            Event::Append(append) => {
                self.waiting_bytes += append.entry.len();
                self.appends.push_back(append);
            }
            Event::Trim(trim) => self.propose(trim),
            Event::Durable { group, durable_effect } => {
                if let (Some(partition), DurableEffect::Ready(number)) =
                    (self.replicas.get_mut(&group), durable_effect)
                {
                    partition.replica.on_ready_durable(number);
                    self.touched.insert(group);
                }
            }
            Event::CatalogAwaited(result) => self.on_catalog_awaited(result),
            Event::AwaitPartitions(completion) => self.waiters.push(completion),
            Event::FreeSpace => self.files.request_cleaning(),
            Event::FileWritten(partitions, result) => self.on_file_written(partitions, result),
            Event::ManifestDurable => self.on_manifest_durable(),
        }
    }

    /// Does all work that is possible now.
    pub fn advance(&mut self) {
        if !self.follow_catalog() {
            return;
        }
        self.touched.append(&mut self.stalled);
        // Applied entries make room for further appends.
        self.pump_touched();
        self.admit_appends();
        self.pump_touched();
        self.advance_files();
        if self.recovering.is_empty() {
            self.waiters.drain(..).for_each(|waiter| waiter.complete(Ok(())));
        }
    }

    /// Returns whether [`Partitions::advance`] must be called again soon, even without an event.
    pub fn needs_timer(&self) -> bool {
        self.opening.is_some() || !self.stalled.is_empty() || self.files.needs_timer()
    }

    /// Returns the memory of the batches that no file contains yet, in bytes.
    pub fn memory_bytes(&self) -> usize {
        self.unflushed_bytes
    }

    /// Proposes the appends for which the WAL and the memory have room. Rejects all if the disk is full.
    fn admit_appends(&mut self) {
        if self.appends.is_empty() {
            return;
        }
        let has_memory = self.unflushed_bytes < 2 * self.context.settings.file_bytes;
        if !self.wal.stats().has_reserve || (!has_memory && self.files.has_failed()) {
            let is_full = || Error::busy("the disk of this node is full: free some space, or delete a topic");
            self.waiting_bytes = 0;
            return self.appends.drain(..).for_each(|append| append.completion.complete(Err(is_full())));
        }
        while has_memory
            && self.in_flight_bytes.load(Ordering::Relaxed) < MAX_IN_FLIGHT_BYTES
            && let Some(append) = self.appends.pop_front()
        {
            self.waiting_bytes -= append.entry.len();
            self.propose(append);
        }
    }

    fn propose(&mut self, PendingEntry { group, entry, completion }: PendingEntry) {
        let Some(partition) = self.replicas.get_mut(&group) else {
            return completion.complete(Err(not_leader()));
        };
        let reservation = MemoryReservation::new(self.in_flight_bytes.clone(), entry.len());
        partition.replica.propose_as_leader(entry, completion, reservation);
        self.touched.insert(group);
    }

    fn pump_touched(&mut self) {
        while let Some(group) = self.touched.pop_first() {
            self.pump(group);
        }
    }

    /// Lets a replica work: it applies its committed entries, and appends its records to the WAL.
    fn pump(&mut self, group: GroupId) {
        let Some(partition) = self.replicas.get_mut(&group) else { return };
        self.files.mark_changed(group);
        loop {
            let outgoing =
                partition.replica.next_records(MAX_IN_FLIGHT_BYTES.min(self.wal.max_append_bytes() / 2));
            let mut durable_effect = DurableEffect::Nothing;
            let records: Vec<Vec<u8>> = outgoing
                .inspect(|outgoing| {
                    durable_effect = outgoing.durable_effect.unwrap_or(DurableEffect::Nothing)
                })
                .map(|outgoing| wal_stream::encode_raft(group, &outgoing.record))
                .collect();
            if records.is_empty() {
                break;
            }
            match append(&self.wal, &self.context, &records, Event::Durable { group, durable_effect }) {
                Ok(first) => {
                    partition.replica.on_records_accepted(first, records.len());
                    self.files.on_appended(first, records.len());
                }
                Err(_) => {
                    self.stalled.insert(group);
                    break;
                }
            }
        }
        partition.count_unflushed(&mut self.unflushed_bytes);
        if let Some(cause) = &partition.replica.failed {
            self.context.host.fail(cause.clone());
        }
        if partition.replica.is_ready() && self.recovering.remove(&group) {
            self.make_readable(group);
        }
    }
}

/// Appends records to the stream of partitions, and posts `durable` when they are. Returns the LSN of the first one.
fn append(
    wal: &LogWriter,
    context: &Arc<LogsContext>,
    records: &[Vec<u8>],
    durable: Event,
) -> Result<Lsn, Error> {
    let records: Vec<(StreamId, &[u8])> = records.iter().map(|record| (PARTITIONS, &record[..])).collect();
    let receiver = context.clone();
    // The callback gets an error only if the WAL has failed, which stops the node.
    let callback = move |outcome: Result<Lsn, Error>| {
        if outcome.is_ok() {
            receiver.post(durable);
        }
    };
    let first = wal.append_many(&records, Box::new(callback))?;
    context.host.on_log_grown(first);
    Ok(first)
}

//! Drives Raft replicas: decides which of them have work, and passes their output to the WAL and to their node.
//!
//! Each owner of replicas, such as the partitions of topics, has a [`RaftDriver`]. The owner gives input to a replica, and
//! *touches* it. At the end of a pass, the owner calls [`RaftDriver::pump`] for each touched replica. So a pass visits
//! no idle replicas.

use std::{collections::BTreeSet, mem};

use core_types::{Error, GroupId, Lsn, NodeId, StreamId};
use wal::{LogWriter, Payload};

use super::{DurableEffect, EntryId, RaftReplica, message::GroupMessage, snapshot_transfer::SnapshotTask};
use crate::wal_records::stream_of;

/// Takes the output of one replica. No method may wait.
pub trait ReplicaOutput {
    /// Writes records with [`append_records`]. When they are durable, [`RaftDriver::on_durable`] must get `durable_effect`.
    fn append<'r>(
        &mut self,
        wal: &LogWriter,
        records: impl Iterator<Item = [&'r [u8]; 2]>,
        durable_effect: DurableEffect,
    ) -> Result<Lsn, Error>;

    fn send(&mut self, to: NodeId, message: GroupMessage);

    fn run_snapshot_task(&mut self, task: SnapshotTask);

    /// Records that the state machine has returned an error for `entry`. Only this method may wait for the disk.
    fn record_failure(&mut self, entry: EntryId);

    /// Stops the node.
    fn fail(&mut self, cause: Error);
}

/// Says how much of the WAL the replicas of a driver may use.
#[derive(Clone, Copy)]
pub enum WalShare {
    /// The replicas use all space. A rejected record causes a warning, and lets requests fail.
    All,
    /// The replicas write bulk data, in appends of this many bytes. After a rejection, they only wait.
    Bulk(usize),
}

/// Drives the replicas of one owner. It may still return the group of a replica that the owner has removed.
pub struct RaftDriver {
    wal: LogWriter,
    wal_share: WalShare,
    /// Replicas that may have output.
    touched: BTreeSet<GroupId>,
    /// Replicas with a record that the WAL has rejected.
    stalled: BTreeSet<GroupId>,
    /// Replicas that may need ticks. A replica with a tree always does, because its ticks look for damage in the tree.
    awake: BTreeSet<GroupId>,
}

impl RaftDriver {
    pub fn new(wal: LogWriter, wal_share: WalShare) -> RaftDriver {
        let (touched, stalled, awake) = Default::default();
        RaftDriver { wal, wal_share, touched, stalled, awake }
    }

    pub fn touch(&mut self, group: GroupId) {
        self.touched.insert(group);
    }

    /// Touches the stalled replicas, so that they offer their records again.
    pub fn touch_stalled(&mut self) {
        self.touched.append(&mut self.stalled);
    }

    pub fn pop_touched(&mut self) -> Option<GroupId> {
        self.touched.pop_first()
    }

    pub fn stalled(&self) -> &BTreeSet<GroupId> {
        &self.stalled
    }

    pub fn awake(&self) -> &BTreeSet<GroupId> {
        &self.awake
    }

    /// Begins a tick of 50 ms. Returns the replicas for which the owner must call [`RaftDriver::tick`].
    pub fn begin_tick(&mut self) -> BTreeSet<GroupId> {
        mem::take(&mut self.awake)
    }

    /// Runs the timers of a replica, and touches it. Returns `false` instead if the replica is idle.
    ///
    /// The group may quiesce without the members for which `is_live` is false. If there can be such members, the owner
    /// must call [`RaftReplica::on_connected`] when a node returns, and also when it fails.
    pub fn tick(&mut self, replica: &mut RaftReplica, is_live: impl Fn(NodeId) -> bool) -> bool {
        let is_active = replica.tick(is_live);
        if is_active {
            self.touch(replica.id);
        }
        if is_active || replica.state.is_some() {
            self.awake.insert(replica.id);
        }
        is_active
    }

    /// Tells a replica that its append up to `lsn` is durable. The owner must pump the replica afterwards.
    pub fn on_durable(&self, replica: &mut RaftReplica, durable_effect: DurableEffect, lsn: Lsn) {
        match durable_effect {
            DurableEffect::Ready(number) => replica.on_ready_durable(number),
            DurableEffect::TruncatedState => {
                self.wal.trim(stream_of(replica.id), replica.on_truncated_state_durable(lsn));
            }
            DurableEffect::Copies => replica.on_copies_durable(lsn),
            DurableEffect::Nothing => {}
        }
    }

    /// Lets a replica do all work that is possible now. Returns the LSN of the last record that it has appended.
    pub fn pump(&mut self, replica: &mut RaftReplica, output: &mut impl ReplicaOutput) -> Option<Lsn> {
        let last = self.apply_and_append(replica, output);
        // The lease must be current before a message tells other replicas of newly committed entries. The term must be
        // current before a vote leaves, because calls to the leader name it.
        replica.publish_lease();
        replica.publish_raft_status();
        replica.take_messages().for_each(|(to, message)| output.send(to, message));
        replica.snapshot_transfer.tasks.drain(..).for_each(|task| output.run_snapshot_task(task));
        if let Some(up_to) = replica.snapshot_transfer.trims.take() {
            self.wal.trim(stream_of(replica.id), up_to);
        }
        if let Some(entry) = replica.failed_entry.take() {
            output.record_failure(entry);
        }
        if let Some(cause) = &replica.failed {
            output.fail(cause.clone());
        }
        if replica.state.is_some() || !replica.is_single() || !replica.is_leader() {
            self.awake.insert(replica.id);
        }
        last
    }

    /// Applies committed entries and appends records, until the replica has no more or the WAL rejects them.
    fn apply_and_append(
        &mut self,
        replica: &mut RaftReplica,
        output: &mut impl ReplicaOutput,
    ) -> Option<Lsn> {
        let (max_bytes, uses_all) = match self.wal_share {
            WalShare::All => (self.wal.max_append_bytes(), true),
            WalShare::Bulk(bytes) => (bytes, false),
        };
        self.stalled.remove(&replica.id);
        let mut last = None;
        while let count @ 1.. = replica.prepare_records(max_bytes) {
            let mut offer = |count: usize| {
                let records = replica.outgoing.range(..count).map(|outgoing| outgoing.parts());
                let effect = replica.outgoing[count - 1].durable_effect.unwrap_or(DurableEffect::Nothing);
                output.append(&self.wal, records, effect).map(|first| (first, count))
            };
            // If the WAL has no space for all records, it may have space for one.
            match offer(count).or_else(|error| if uses_all && count > 1 { offer(1) } else { Err(error) }) {
                Ok((first, count)) => {
                    replica.on_records_accepted(first, count);
                    last = Some(last_of(first, count));
                }
                Err(error) => {
                    if uses_all {
                        replica.on_record_rejected(&error, !self.wal.stats().has_reserve);
                    }
                    self.stalled.insert(replica.id);
                    break;
                }
            }
        }
        last
    }
}

/// Appends records to a stream, and returns the first LSN. When they are durable, calls `on_durable` with the last LSN.
pub fn append_records(
    wal: &LogWriter,
    stream: StreamId,
    records: impl Iterator<Item = impl Payload>,
    on_durable: impl FnOnce(Lsn) + Send + 'static,
) -> Result<Lsn, Error> {
    let records: Vec<_> = records.map(|record| (stream, record)).collect();
    let count = records.len();
    // The callback gets an error only if the WAL has failed, which stops the node.
    let callback = move |outcome: Result<Lsn, Error>| {
        if let Ok(first) = outcome {
            on_durable(last_of(first, count));
        }
    };
    Ok(wal.append_many(&records, Box::new(callback))?)
}

fn last_of(first: Lsn, count: usize) -> Lsn {
    Lsn(first.0 + count as u64 - 1)
}

//! Replays the log at startup, in one pass over all records.
//!
//! Mutations are applied to the tables, which skip mutations that their SSTs already contain. The records of each Raft
//! group are collected in a [`RecoveredReplica`]. The replay does not need the catalog, because the catalog is itself
//! one of the groups.

use std::collections::BTreeMap;

use core_types::{Decoder, Error, GroupId, Hlc, Lsn, Mutation, NodeId, StreamId};
use logs::RecoveredLogs;
use lsm::{
    TableStore,
    tree::{TreeError, WorkStatus},
};
use multi_raft::{
    replica::RecoveredReplica,
    wal_records::{self, IncarnationId, RaftRecord},
};

use crate::{replica_ids::range_of, settings::Settings};

#[derive(Default)]
pub(crate) struct ReplayResult {
    /// Maximum size of frozen memtables, in bytes. Above this size, the replay flushes memtables before it continues.
    /// Without this limit, a log that is larger than memory could not be replayed, and writes after the start would be
    /// rejected.
    frozen_bytes_max: u64,
    groups: BTreeMap<GroupId, RecoveredReplica>,
    /// Upper bound for the times that this node has issued. All times that were issued before the restart are lower.
    pub(crate) clock_bound: Hlc,
    /// LSN of the record that contains `clock_bound`.
    pub(crate) clock_bound_at: Lsn,
    /// Latest known incarnation of each other node, and the LSN of the record that stores this list.
    pub(crate) incarnations: (Vec<(NodeId, IncarnationId)>, Lsn),
    /// LSN of the last record with mutations.
    pub(crate) tables_lsn: Lsn,
    pub(crate) logs: RecoveredLogs,
}

impl ReplayResult {
    /// Creates an empty result for a node with these settings.
    pub(crate) fn new(settings: &Settings) -> ReplayResult {
        ReplayResult {
            frozen_bytes_max: settings.tables_settings().memtables_max as u64 / 4,
            ..ReplayResult::default()
        }
    }

    /// Processes one record.
    pub(crate) fn visit(
        &mut self,
        tables: &TableStore,
        lsn: Lsn,
        stream: StreamId,
        payload: &[u8],
    ) -> Result<(), Error> {
        match stream {
            wal_records::TABLES => {
                let mut reader = Decoder::new(payload);
                let mut mutations = Vec::new();
                while !reader.is_empty() {
                    mutations.push(Mutation::decode(&mut reader)?);
                }
                tables.apply(lsn, &mutations)?;
                self.tables_lsn = lsn;
                self.flush_memtables(tables)
            }
            wal_records::NODE => {
                let bound = wal_records::decode_clock_bound(payload)?;
                if bound >= self.clock_bound {
                    (self.clock_bound, self.clock_bound_at) = (bound, lsn);
                }
                Ok(())
            }
            wal_records::PARTITIONS => self.logs.visit(lsn, payload),
            wal_records::INCARNATIONS => {
                self.incarnations = (wal_records::decode_incarnations(payload)?, lsn);
                Ok(())
            }
            _ => {
                let group = wal_records::group_of(stream).ok_or_else(|| {
                    Error::corrupt(format!("the log contains a record of the unknown stream {stream}"))
                })?;
                let replayed = self.groups.entry(group).or_default();
                replayed.visit(lsn, RaftRecord::decode(payload)?)
            }
        }
    }

    /// Flushes memtables if too many are frozen. Purges no tombstones, because the rest of the log may contain values
    /// that they delete.
    fn flush_memtables(&mut self, tables: &TableStore) -> Result<(), Error> {
        while tables.lsm().compaction_debt().frozen_bytes > self.frozen_bytes_max {
            match tables.lsm().run_maintenance(8 << 20, &|_| None) {
                Ok(WorkStatus::More) => {}
                Ok(WorkStatus::Done) => break,
                // The replay goes on without flushes, because only a running node can free space on the disk. The
                // memtables fit into memory, because the previous process held them too.
                Err(TreeError::DiskFull) => self.frozen_bytes_max = u64::MAX,
                Err(error) => return Err(error.into()),
            }
        }
        Ok(())
    }

    /// Returns the state of `group` from the log. May be called only once for each group.
    pub(crate) fn take_group(&mut self, group: GroupId) -> Result<RecoveredReplica, Error> {
        self.groups.remove(&group).unwrap_or_default().check(group)
    }

    /// Returns the replicas of ranges by their ids. Some of them may have been deleted in part.
    pub(crate) fn take_ranges(&mut self) -> BTreeMap<GroupId, RecoveredReplica> {
        self.groups.extract_if(.., |id, _| range_of(*id).is_some()).collect()
    }

    /// Returns a group that was not taken with [`ReplayResult::take_group`], if there is one.
    pub(crate) fn unclaimed(&self) -> Option<GroupId> {
        self.groups.keys().next().copied()
    }
}

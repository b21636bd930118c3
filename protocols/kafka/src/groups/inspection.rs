//! Reads this node's copy of the stored groups, transactions and configs, for operators, monitors and share groups.
//!
//! `apply` waits for the same lock, so each method reads only a small part.

use std::{collections::BTreeMap, ops::Bound};

use super::{
    coordinator::GroupCoordinator,
    offsets_log::{LogRecord, LogValue},
    records::{CommittedOffset, Generation, ITEM_BYTES, PartitionKey},
    stored_group::StoredGroup,
    transaction::{Producer, Stage, TransactionSummary},
    window::{StoredWindow, Window},
};
use crate::errors::ErrorCode;

/// Memory of the records that one call reads from the log of offsets, unless the first one is larger.
const READ_BYTES: usize = 512 << 10;

impl GroupCoordinator {
    pub(crate) fn has_offsets_log(&self) -> bool {
        self.offsets_log_end() > 0
    }

    pub(crate) fn offsets_log_end(&self) -> i64 {
        self.store.lock().log.end
    }

    /// Returns the first records from a position on, and the position at which to continue.
    pub(crate) fn read_offsets_log(&self, from: i64) -> (Vec<LogRecord>, i64) {
        let (stored, mut records, mut bytes) = (self.store.lock(), Vec::new(), 0);
        for (position, key) in stored.log.keys_from(from) {
            if bytes >= READ_BYTES {
                return (records, position);
            }
            let value = StoredGroup::logged_value(stored.groups.get(&*key.group), position, key);
            bytes += ITEM_BYTES
                + key.group.len()
                + match &value {
                    LogValue::Offset(_, offset) => offset.as_ref().map_or(0, CommittedOffset::memory_bytes),
                    LogValue::Generation(generation) => {
                        generation.as_ref().map_or(0, Generation::memory_bytes)
                    }
                };
            records.push(LogRecord { position, group: key.group.clone(), value });
        }
        (records, stored.log.end)
    }

    /// Returns the first group from the id `from` on, and the number of members in its stored generation.
    pub(crate) fn group_from(&self, from: &str) -> Option<(String, usize)> {
        let stored = self.store.lock();
        let (id, group) = stored.groups.range::<str, _>((Bound::Included(from), Bound::Unbounded)).next()?;
        let Generation { members, consumers, .. } = &group.generation;
        Some((id.clone(), consumers.as_ref().map_or(members.len(), BTreeMap::len)))
    }

    pub(crate) fn committed_offsets(&self, id: &str) -> Option<Vec<(PartitionKey, Window)>> {
        Some(
            self.store.lock().groups.get(id)?.offsets.iter().map(|(key, own)| (*key, own.window())).collect(),
        )
    }

    /// Returns the transactional id that follows `after`, or the first one.
    pub(crate) fn transaction_after(&self, after: Option<&str>) -> Option<(String, TransactionSummary)> {
        let (stored, later) =
            (self.store.lock(), (after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded));
        stored.transactions.range::<str, _>(later).next().map(|(id, found)| (id.clone(), found.describe()))
    }

    /// Returns a transaction with its partitions, in ascending order.
    pub(crate) fn transaction(&self, id: &str) -> Option<(TransactionSummary, Vec<PartitionKey>)> {
        let stored = self.store.lock();
        stored
            .transactions
            .get(id)
            .map(|found| (found.describe(), found.partitions.iter().copied().collect()))
    }

    /// Returns the id and the number of the transaction that a producer has open in a partition.
    pub(crate) fn open_transaction(
        &self,
        producer: Producer,
        partition: PartitionKey,
    ) -> Option<(String, u64)> {
        let stored = self.store.lock();
        let (id, found) = stored.transactions.iter().find(|(_, found)| found.status.producer == producer)?;
        (found.stage == Stage::Open && found.partitions.contains(&partition))
            .then(|| (id.clone(), found.status.number))
    }

    pub(crate) fn is_share_group(&self, id: &str) -> bool {
        self.store.lock().groups.get(id).is_some_and(StoredGroup::is_share_group)
    }

    /// Fails if a group of another kind has this id. A share group would take over its committed offsets.
    pub(crate) fn check_free_for_sharing(&self, id: &str) -> Result<(), ErrorCode> {
        let is_free = self.store.lock().groups.get(id).is_none_or(StoredGroup::is_share_group);
        is_free.then_some(()).ok_or(ErrorCode::GroupIdNotFound)
    }

    /// Returns the window of a share group in a partition.
    pub(crate) fn window(&self, id: &str, key: PartitionKey) -> Option<StoredWindow> {
        let stored = self.store.lock();
        let group = stored.groups.get(id).filter(|group| group.is_share_group())?;
        let offset = group.offsets.get(&key)?;
        Some(StoredWindow {
            window: offset.window(),
            version: offset.position,
            is_reset: offset.states.is_none(),
        })
    }

    /// Returns the configs that were set for a group or a broker.
    pub(crate) fn configs(&self, resource_type: i8, name: &str) -> BTreeMap<String, i64> {
        self.store.lock().configs.get(&(resource_type, name.to_owned())).cloned().unwrap_or_default()
    }

    /// Returns the names of the groups or brokers that have configs.
    pub(crate) fn configured(&self, resource_type: i8) -> Vec<String> {
        let stored = self.store.lock();
        stored.configs.keys().filter(|(own, _)| *own == resource_type).map(|(_, name)| name.clone()).collect()
    }
}

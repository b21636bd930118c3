//! The replicated state of consumer groups, transactions and quotas, all of which is also kept in memory.
//!
//! ```text
//! key                                               value
//! g | group                                         Generation
//! o | topic id u128 | partition i32 | group         CommittedOffset
//! t | transactional id                              Transaction
//! q | QuotaKey                                      bytes in a second
//! r | id of a restoration u64                       nothing: the clients of the old cluster are fenced
//! ```
//! Numbers in keys are big-endian. Values and entries are MessagePack with named fields. The result of an entry for a
//! group is empty, unless the entry was outdated. That for a transaction is its status or an error code.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use api::{ReadTier, StateChanges, StateMachine, StateStore};
use bytes::{Buf, Bytes};
use core_types::{DecodeError, Error};
use runtime::sync::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use tokio::sync::Notify;

use super::{
    consumer_record::ConsumerRecord,
    transaction::{Transaction, TransactionChange, TransactionStatus},
};
use crate::{
    errors::ErrorCode,
    quotas::{Direction, Entity, Quotas},
};

const GENERATION: u8 = b'g';
const OFFSET: u8 = b'o';
const QUOTA: u8 = b'q';
const RESTORATION: u8 = b'r';
const TRANSACTION: u8 = b't';
/// Length of the key of an offset without its group.
const OFFSET_KEY_BYTES: usize = 21;
/// Memory of a group, a member or an offset, without the texts and bytes in it.
pub(super) const ITEM_BYTES: usize = 256;

/// Id of a topic, and number of a partition.
pub(crate) type PartitionKey = (u128, i32);

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CommittedOffset {
    pub(crate) offset: i64,
    pub(crate) leader_epoch: i32,
    pub(crate) metadata: String,
    /// Time of the commit, in milliseconds since 1970.
    pub(crate) committed_ms: u64,
}

/// The members of a group and their assignments, after a rebalance.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Generation {
    pub(crate) number: i32,
    /// Kind of the members, such as `consumer`.
    pub(crate) protocol_type: String,
    /// The method of assignment that the members have agreed on.
    pub(crate) protocol: String,
    /// Id of the member that assigns the partitions.
    pub(crate) leader: String,
    pub(crate) members: BTreeMap<String, MemberRecord>,
    /// The members, if the group has the consumer protocol. `number` is then its epoch, and `members` is empty.
    pub(crate) consumers: Option<BTreeMap<String, ConsumerRecord>>,
    /// Time of the rebalance, in milliseconds since 1970.
    pub(crate) completed_ms: u64,
}

impl Generation {
    pub(super) fn has_members(&self) -> bool {
        !self.members.is_empty() || self.consumers.as_ref().is_some_and(|consumers| !consumers.is_empty())
    }

    /// Returns the generation that follows if all members leave at `time_ms`.
    fn next_empty(&self, time_ms: u64) -> Generation {
        Generation {
            number: self.number.saturating_add(1),
            protocol_type: self.protocol_type.clone(),
            consumers: self.consumers.as_ref().map(|_| BTreeMap::new()),
            completed_ms: time_ms,
            ..Generation::default()
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MemberRecord {
    /// Name of a static member, which it keeps when it restarts.
    pub(crate) instance_id: Option<String>,
    pub(crate) client_id: String,
    pub(crate) host: String,
    pub(crate) session_timeout_ms: u64,
    pub(crate) rebalance_timeout_ms: u64,
    /// The methods of assignment that the member knows, the preferred one first, each with the member's subscription.
    pub(crate) protocols: Vec<(String, Bytes)>,
    pub(crate) assignment: Bytes,
}

impl MemberRecord {
    /// Returns the subscription for a method of assignment.
    pub(crate) fn metadata(&self, protocol: &str) -> Option<&Bytes> {
        self.protocols.iter().find(|(name, _)| name == protocol).map(|(_, metadata)| metadata)
    }

    pub(crate) fn memory_bytes(&self) -> usize {
        let protocols: usize =
            self.protocols.iter().map(|(name, metadata)| 64 + name.len() + metadata.len()).sum();
        let names = self.client_id.len() + self.instance_id.as_ref().map_or(0, String::len);
        2 * ITEM_BYTES + names + protocols + self.assignment.len()
    }
}

/// A change of one group.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Change {
    /// Stores offsets, unless a later generation than this one is stored.
    Commit {
        generation: i32,
        offsets: Vec<(PartitionKey, CommittedOffset)>,
    },
    SetGeneration(Generation),
    /// Deletes the offsets of these partitions that were committed before a time.
    DeleteOffsets {
        partitions: Vec<PartitionKey>,
        before_ms: u64,
    },
    /// Deletes the group if it has neither members nor offsets.
    DeleteIfUnused,
    Delete,
}

#[derive(Serialize, Deserialize)]
enum Entry {
    Group {
        id: String,
        change: Change,
    },
    /// `time_ms` is the time of the proposal, in milliseconds since 1970.
    Transaction {
        id: String,
        time_ms: u64,
        change: TransactionChange,
    },
    /// `None` removes a quota.
    Quotas {
        entity: Entity,
        rates: Vec<(Direction, Option<u64>)>,
    },
    /// Fences the members and the transactional producers of the old cluster, once for each restoration.
    Restoration {
        id: u64,
        time_ms: u64,
    },
}

pub(super) fn restoration_entry(id: u64, time_ms: u64) -> Vec<u8> {
    encode(&Entry::Restoration { id, time_ms })
}

pub(super) fn quotas_entry(entity: Entity, rates: Vec<(Direction, Option<u64>)>) -> Bytes {
    encode(&Entry::Quotas { entity, rates }).into()
}

/// Returns the entry that makes a change to a transaction.
pub(super) fn transaction_entry(id: &str, time_ms: u64, change: TransactionChange) -> Bytes {
    encode(&Entry::Transaction { id: id.to_owned(), time_ms, change }).into()
}

impl Change {
    /// Returns the entry that makes this change to a group.
    pub(super) fn entry(self, group_id: &str) -> Bytes {
        encode(&Entry::Group { id: group_id.to_owned(), change: self }).into()
    }

    /// Returns whether the change may go ahead while memory is short. Members must always be able to leave.
    pub(super) fn frees_memory(&self) -> bool {
        match self {
            Change::Commit { .. } => false,
            Change::SetGeneration(generation) => !generation.has_members(),
            Change::DeleteOffsets { .. } | Change::DeleteIfUnused | Change::Delete => true,
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct StoredGroup {
    pub(super) generation: Generation,
    pub(super) offsets: BTreeMap<PartitionKey, CommittedOffset>,
}

impl StoredGroup {
    fn memory_bytes(&self, id: &str) -> usize {
        let Generation { protocol_type, members, consumers, .. } = &self.generation;
        let offsets: usize = self.offsets.values().map(|offset| ITEM_BYTES / 2 + offset.metadata.len()).sum();
        ITEM_BYTES
            + id.len()
            + protocol_type.len()
            + offsets
            + members.values().map(MemberRecord::memory_bytes).sum::<usize>()
            + consumers.iter().flat_map(BTreeMap::values).map(ConsumerRecord::memory_bytes).sum::<usize>()
    }

    /// Applies a change. Returns false if the group no longer exists.
    fn apply(&mut self, id: &str, change: Change, changes: &mut StateChanges) -> bool {
        match change {
            Change::Commit { offsets, .. } => {
                for (key, offset) in offsets {
                    changes.put(offset_key(id, key), encode(&offset));
                    self.offsets.insert(key, offset);
                }
            }
            Change::SetGeneration(generation) => {
                changes.put(generation_key(id), encode(&generation));
                self.generation = generation;
            }
            Change::DeleteOffsets { partitions, before_ms } => {
                for key in partitions {
                    if self.offsets.get(&key).is_some_and(|offset| offset.committed_ms < before_ms) {
                        self.offsets.remove(&key);
                        changes.delete(offset_key(id, key));
                    }
                }
            }
            Change::DeleteIfUnused if !self.offsets.is_empty() || self.generation.has_members() => {}
            Change::DeleteIfUnused | Change::Delete => {
                self.offsets.keys().for_each(|key| changes.delete(offset_key(id, *key)));
                changes.delete(generation_key(id));
                return false;
            }
        }
        *self != StoredGroup::default()
    }
}

#[derive(Default)]
pub(super) struct StoredGroups {
    pub(super) groups: BTreeMap<String, StoredGroup>,
    pub(super) transactions: BTreeMap<String, Transaction>,
    /// Ids of the restorations whose entries were applied.
    pub(super) restorations: BTreeSet<u64>,
    memory_bytes: usize,
}

impl StoredGroups {
    fn is_outdated(&self, group_id: &str, generation: i32) -> bool {
        generation < self.groups.get(group_id).map_or(0, |group| group.generation.number)
    }

    fn change_group(&mut self, id: String, change: Change, changes: &mut StateChanges) {
        let removed = self.groups.remove(&id).inspect(|group| self.memory_bytes -= group.memory_bytes(&id));
        let mut group = removed.unwrap_or_default();
        if group.apply(&id, change, changes) {
            self.memory_bytes += group.memory_bytes(&id);
            self.groups.insert(id, group);
        }
    }

    fn change_transaction(
        &mut self,
        id: String,
        (time_ms, change): (u64, TransactionChange),
        changes: &mut StateChanges,
    ) -> Result<TransactionStatus, ErrorCode> {
        if let TransactionChange::AddOffsets { group_id, generation: Some(generation), .. } = &change
            && self.is_outdated(group_id, *generation)
        {
            return Err(ErrorCode::IllegalGeneration);
        }
        let removed =
            self.transactions.remove(&id).inspect(|old| self.memory_bytes -= id.len() + old.memory_bytes());
        let mut transaction = removed.unwrap_or_else(Transaction::unassigned);
        let (committed, status) = (transaction.apply(change, time_ms), transaction.status);
        let key = transaction_key(&id);
        if transaction.has_expired(time_ms) {
            changes.delete(key);
        } else {
            changes.put(key, encode(&transaction));
            self.memory_bytes += id.len() + transaction.memory_bytes();
            self.transactions.insert(id, transaction);
        }
        for (group_id, offsets) in committed? {
            self.change_group(group_id, Change::Commit { generation: i32::MAX, offsets }, changes);
        }
        Ok(status)
    }

    /// Fences all transactional producers, and removes the members of all groups. A member's assignment and positions
    /// may be newer than the restore point. Its removal makes it join again, and continue at the committed offsets.
    fn fence_old_clients(&mut self, restoration: u64, time_ms: u64, changes: &mut StateChanges) {
        if !self.restorations.insert(restoration) {
            return;
        }
        changes.put([&[RESTORATION][..], &restoration.to_be_bytes()].concat(), Vec::new());
        for (id, transaction) in &mut self.transactions {
            self.memory_bytes -= transaction.memory_bytes();
            transaction.retire_producer(time_ms);
            self.memory_bytes += transaction.memory_bytes();
            changes.put(transaction_key(id), encode(transaction));
        }
        let with_members = self.groups.iter().filter(|(_, group)| group.generation.has_members());
        let emptied: Vec<_> =
            with_members.map(|(id, group)| (id.clone(), group.generation.next_empty(time_ms))).collect();
        for (id, generation) in emptied {
            self.change_group(id, Change::SetGeneration(generation), changes);
        }
    }
}

/// The state machine of all consumer groups and transactions. Clones share the state.
#[derive(Clone, Default)]
pub(crate) struct GroupStore {
    state: Arc<Mutex<StoredGroups>>,
    /// Notified when a transaction has changed.
    pub(super) transaction_changed: Arc<Notify>,
    pub(crate) quotas: Quotas,
}

impl GroupStore {
    pub(super) fn lock(&self) -> MutexGuard<'_, StoredGroups> {
        self.state.lock()
    }
}

impl StateMachine for GroupStore {
    fn apply(&mut self, _index: u64, entry: &[u8], changes: &mut StateChanges) -> Result<Bytes, Error> {
        let mut state = self.lock();
        Ok(match decode(entry)? {
            Entry::Group { id, change: Change::Commit { generation, .. } }
                if state.is_outdated(&id, generation) =>
            {
                Bytes::from_static(b"outdated")
            }
            Entry::Group { id, change } => {
                state.change_group(id, change, changes);
                Bytes::new()
            }
            Entry::Transaction { id, time_ms, change } => {
                self.transaction_changed.notify_one();
                encode(&state.change_transaction(id, (time_ms, change), changes)).into()
            }
            Entry::Restoration { id, time_ms } => {
                state.fence_old_clients(id, time_ms, changes);
                self.transaction_changed.notify_one();
                Bytes::new()
            }
            Entry::Quotas { entity, rates } => {
                for (direction, rate) in rates {
                    let key = (entity.clone(), direction);
                    let stored_key = [vec![QUOTA], encode(&key)].concat();
                    match rate {
                        Some(rate) => changes.put(stored_key, encode(&rate)),
                        None => changes.delete(stored_key),
                    }
                    self.quotas.lock().set(key, rate);
                }
                Bytes::new()
            }
        })
    }

    fn restore(&mut self, stored: Arc<dyn StateStore>) -> Result<(), Error> {
        let mut groups: BTreeMap<String, StoredGroup> = BTreeMap::new();
        let mut transactions: BTreeMap<String, Transaction> = BTreeMap::new();
        let (mut rates, mut restorations) = (BTreeMap::new(), BTreeSet::new());
        let id = |bytes: &[u8]| String::from_utf8_lossy(bytes).into_owned();
        for record in stored.scan(&[], None, ReadTier::Disk)? {
            let (key, value) = record?;
            match &key[..] {
                [GENERATION, group @ ..] => groups.entry(id(group)).or_default().generation = decode(&value)?,
                [OFFSET, rest @ ..] if key.len() >= OFFSET_KEY_BYTES => {
                    let mut rest = rest;
                    let partition = (rest.get_u128(), rest.get_i32());
                    groups.entry(id(rest)).or_default().offsets.insert(partition, decode(&value)?);
                }
                [TRANSACTION, name @ ..] => _ = transactions.insert(id(name), decode(&value)?),
                [QUOTA, key @ ..] => _ = rates.insert(decode(key)?, decode(&value)?),
                [RESTORATION, number @ ..] if number.len() == size_of::<u64>() => {
                    restorations.insert((&mut &*number).get_u64());
                }
                _ => return Err(DecodeError("key of a consumer group").into()),
            }
        }
        let of_transactions =
            transactions.iter().map(|(id, transaction)| id.len() + transaction.memory_bytes());
        let memory_bytes =
            groups.iter().map(|(id, group)| group.memory_bytes(id)).chain(of_transactions).sum();
        *self.lock() = StoredGroups { groups, transactions, restorations, memory_bytes };
        self.quotas.lock().rates = rates;
        self.transaction_changed.notify_one();
        Ok(())
    }

    fn memory_bytes(&self) -> usize {
        self.lock().memory_bytes + 2 * ITEM_BYTES * self.quotas.lock().rates.len()
    }
}

fn generation_key(id: &str) -> Vec<u8> {
    [&[GENERATION], id.as_bytes()].concat()
}

fn transaction_key(id: &str) -> Vec<u8> {
    [&[TRANSACTION], id.as_bytes()].concat()
}

fn offset_key(id: &str, (topic, partition): PartitionKey) -> Vec<u8> {
    [&[OFFSET][..], &topic.to_be_bytes(), &partition.to_be_bytes(), id.as_bytes()].concat()
}

fn encode(value: &impl Serialize) -> Vec<u8> {
    rmp_serde::to_vec_named(value).expect("all records can be written to memory")
}

pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, DecodeError> {
    rmp_serde::from_slice(bytes).map_err(|_| DecodeError("record of a consumer group"))
}

#[cfg(test)]
mod tests {
    use replicated_state::testing::{MemoryState, TestGroup};

    use super::*;
    use crate::groups::transaction::{Producer, Stage};

    fn commit(generation: i32, partition: i32, committed_ms: u64) -> Change {
        let offset = CommittedOffset { offset: 5, leader_epoch: 0, metadata: "m".to_owned(), committed_ms };
        Change::Commit { generation, offsets: vec![((u128::MAX, partition), offset)] }
    }

    #[test]
    fn a_restoration_removes_members_and_aborts_transactions_only_once() {
        let (store, disk) = (GroupStore::default(), MemoryState::default());
        let raft_group = TestGroup::new(Box::new(store.clone()), disk.same());
        let begin = |id: &str| {
            let members = [("m".to_owned(), MemberRecord::default())].into();
            let generation = Generation { number: 2, members, ..Generation::default() };
            raft_group.replay(Change::SetGeneration(generation).entry(id));
            raft_group.replay(commit(2, 0, 10).entry(id));
            let (producer, group_id) = (Producer { id: 7, epoch: 0 }, id.to_owned());
            let Change::Commit { offsets, .. } = commit(2, 1, 10) else { unreachable!() };
            for change in [
                TransactionChange::Init { new_id: 7, timeout_ms: 10, known: None },
                TransactionChange::Add { producer, partitions: [(1, 0)].into() },
                TransactionChange::AddOffsets { producer, group_id, generation: None, offsets },
            ] {
                raft_group.replay(transaction_entry(id, 10, change));
            }
        };
        begin("before");
        raft_group.replay(Bytes::from(restoration_entry(9, 20)));
        begin("after");
        raft_group.replay(Bytes::from(restoration_entry(9, 30)));

        let restarted = GroupStore::default();
        TestGroup::new(Box::new(restarted.clone()), disk);
        assert_eq!(store.memory_bytes(), restarted.memory_bytes());
        for state in [store.lock(), restarted.lock()] {
            let summary = |id: &str| {
                let (group, transaction) = (&state.groups[id], &state.transactions[id]);
                (group.generation.has_members(), group.offsets.len(), transaction.stage)
            };
            assert_eq!(summary("before"), (false, 1, Stage::Ending { is_committed: false }));
            assert_eq!(summary("after"), (true, 1, Stage::Open));
            assert_eq!(state.restorations, [9].into());
        }
    }

    #[test]
    fn a_restart_finds_the_same_groups_without_outdated_or_deleted_offsets() {
        let (store, disk) = (GroupStore::default(), MemoryState::default());
        let raft_group = TestGroup::new(Box::new(store.clone()), disk.same());
        let members = [("m".to_owned(), MemberRecord::default())].into();
        for (id, change) in [
            ("a", Change::SetGeneration(Generation { number: 2, members, ..Generation::default() })),
            ("a", commit(2, 0, 10)),
            ("a", commit(3, 1, 20)),
            ("a", commit(1, 2, 30)),
            ("a", Change::DeleteOffsets { partitions: vec![(u128::MAX, 0), (u128::MAX, 1)], before_ms: 20 }),
            ("a", Change::DeleteIfUnused),
            ("b", commit(0, 0, 10)),
            ("b", Change::Delete),
            ("c", Change::DeleteOffsets { partitions: Vec::new(), before_ms: 0 }),
        ] {
            raft_group.replay(change.entry(id));
        }
        raft_group.replay(quotas_entry(
            Entity::default(),
            vec![(Direction::Fetch, Some(5)), (Direction::Produce, None)],
        ));
        let restarted = GroupStore::default();
        TestGroup::new(Box::new(restarted.clone()), disk);
        assert_eq!(store.memory_bytes(), restarted.memory_bytes());
        let groups = &restarted.lock().groups;
        assert_eq!(store.lock().groups, *groups);
        assert!(groups.keys().eq(["a"]) && groups["a"].offsets.keys().eq([&(u128::MAX, 1)]));
    }
}

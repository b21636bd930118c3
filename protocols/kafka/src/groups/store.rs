//! The replicated state of consumer groups, transactions and quotas, all of which is also kept in memory.
//!
//! ```text
//! key                                               value
//! c | type of a resource i8 | its name              its configs
//! e                                                 end of the log of offsets
//! g | group                                         position in this log, Generation
//! n | group                                         Account
//! o | topic id u128 | partition i32 | group         CommittedOffset
//! p | topic id u128 | partition i32 | SHA-256       CommittedOffset of a group with a long name
//! t | transactional id                              Transaction
//! q | QuotaKey                                      bytes in a second
//! r | id of a restoration u64                       nothing: the clients of the old cluster are fenced
//! ```
//! Numbers in keys are big-endian. Values and entries are MessagePack with named fields. The result of an entry for a
//! group is empty, unless the entry was outdated. That for a transaction is its status or an error code.
//!
//! `apply` refuses no entry for its memory. The proposer asks [`GroupStore::admit`] before.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    sync::Arc,
};

use api::{ReadTier, StateChanges, StateMachine, StateStore};
use bytes::{Buf, Bytes};
use core_types::{Error, MemoryPool, MemoryReservation, MemoryShares};
use runtime::sync::{Mutex, MutexGuard};
use serde::{Deserialize, Serialize};
use tokio::sync::Notify;

use super::{
    offsets_log::OffsetsLog,
    records::{Change, CommittedOffset, ITEM_BYTES, PartitionKey, decode, encode},
    stored_group::{GroupLoader, StoredGroup},
    transaction::{PendingOffsets, Stage, Transaction, TransactionChange, TransactionStatus},
};
use crate::{
    errors::ErrorCode,
    quotas::{Direction, Entity, Quotas},
};

const CONFIGS: u8 = b'c';
const LOG_END: u8 = b'e';
const QUOTA: u8 = b'q';
const RESTORATION: u8 = b'r';
const TRANSACTION: u8 = b't';

/// Maximum number of groups and brokers with configs.
const MAX_CONFIGURED: usize = 10_000;

/// The type and the name of a group or a broker.
pub(super) type ConfigKey = (i8, String);

/// An entry of the log. `user` has asked for its change.
#[derive(Serialize, Deserialize)]
enum Entry {
    Group {
        id: String,
        #[serde(default)]
        user: Option<String>,
        change: Change,
    },
    /// `time_ms` is the time of the proposal, in milliseconds since 1970.
    Transaction {
        id: String,
        #[serde(default)]
        user: Option<String>,
        time_ms: u64,
        change: TransactionChange,
    },
    /// `None` removes a quota.
    Quotas { entity: Entity, rates: Vec<(Direction, Option<u64>)> },
    /// Commits the window of a share group, if the stored one still has this position. Otherwise the result is not empty.
    Window {
        id: String,
        user: Option<String>,
        key: PartitionKey,
        position: Option<i64>,
        window: CommittedOffset,
    },
    /// `None` removes a config. The result is not empty if too many resources have configs.
    Configs { resource: ConfigKey, values: Vec<(String, Option<i64>)> },
    /// Fences the members and the transactional producers of the old cluster, once for each restoration.
    Restoration { id: u64, time_ms: u64 },
}

pub(super) fn restoration_entry(id: u64, time_ms: u64) -> Vec<u8> {
    encode(&Entry::Restoration { id, time_ms })
}

pub(super) fn window_entry(
    (id, user): (&str, Option<&str>),
    (key, position): (PartitionKey, Option<i64>),
    window: CommittedOffset,
) -> Bytes {
    encode(&Entry::Window { id: id.to_owned(), user: user.map(str::to_owned), key, position, window }).into()
}

pub(super) fn configs_entry(resource: ConfigKey, values: Vec<(String, Option<i64>)>) -> Bytes {
    encode(&Entry::Configs { resource, values }).into()
}

pub(super) fn quotas_entry(entity: Entity, rates: Vec<(Direction, Option<u64>)>) -> Bytes {
    encode(&Entry::Quotas { entity, rates }).into()
}

/// Returns the entry that makes a change to a transaction.
pub(super) fn transaction_entry(
    id: &str,
    user: Option<&str>,
    time_ms: u64,
    change: TransactionChange,
) -> Bytes {
    encode(&Entry::Transaction { id: id.to_owned(), user: user.map(str::to_owned), time_ms, change }).into()
}

/// Returns the entry that makes a change to a group.
pub(super) fn group_entry(id: &str, user: Option<&str>, change: Change) -> Bytes {
    encode(&Entry::Group { id: id.to_owned(), user: user.map(str::to_owned), change }).into()
}

pub(super) struct StoredGroups {
    pub(super) groups: BTreeMap<String, StoredGroup>,
    pub(super) transactions: BTreeMap<String, Transaction>,
    pub(super) configs: BTreeMap<ConfigKey, BTreeMap<String, i64>>,
    pub(super) log: OffsetsLog,
    /// The end of `log` that was last stored.
    stored_end: i64,
    /// Ids of the restorations whose entries were applied.
    pub(super) restorations: BTreeSet<u64>,
    /// For each group, the partitions for which an open transaction has an offset, each with the transactional id.
    pending: BTreeMap<String, BTreeSet<(PartitionKey, Arc<str>)>>,
    /// The transactions that the present batch of entries has changed. A short entry may change a large record, so each
    /// record is written only once for a batch.
    unwritten: BTreeSet<String>,
    shares: MemoryShares,
}

impl StoredGroups {
    fn new(shares: MemoryShares) -> StoredGroups {
        let (groups, transactions, configs, log, restorations, pending, unwritten) = Default::default();
        StoredGroups {
            groups,
            transactions,
            configs,
            log,
            stored_end: 0,
            restorations,
            pending,
            unwritten,
            shares,
        }
    }

    /// Returns whether an open transaction has an offset of a group for a partition.
    pub(super) fn is_pending(&self, group_id: &str, key: PartitionKey) -> bool {
        self.pending_transactions(group_id, key).next().is_some()
    }

    /// Returns the ids of the open transactions that have an offset of a group for a partition.
    fn pending_transactions(&self, group_id: &str, key: PartitionKey) -> impl Iterator<Item = &Arc<str>> {
        let later = self
            .pending
            .get(group_id)
            .into_iter()
            .flat_map(move |pending| pending.range((key, Arc::default())..));
        later.take_while(move |(own, _)| *own == key).map(|(_, id)| id)
    }

    /// Removes the offsets of open transactions that a change of their group replaces. As in Kafka, the offset that was sent last
    /// wins, whenever its transaction ends. `replacing` has each partition with the position before which offsets are replaced.
    fn replace_pending(&mut self, group_id: &str, replacing: &BTreeMap<PartitionKey, i64>) {
        let ids = replacing.keys().flat_map(|key| self.pending_transactions(group_id, *key));
        for id in BTreeSet::from_iter(ids.cloned()) {
            let Some(transaction) = self.transactions.get_mut(&*id) else { continue };
            let Some(offsets) = transaction.offsets.get_mut(group_id) else { continue };
            let is_replaced = |(key, offset): &mut (PartitionKey, CommittedOffset)| {
                replacing.get(key).is_some_and(|before| (1..*before).contains(&offset.position))
            };
            let replaced = Vec::from_iter(offsets.extract_if(.., is_replaced).map(|(key, _)| key));
            if !replaced.is_empty() {
                transaction.count(&id, None, &self.shares);
                self.unwritten.insert(id.to_string());
                self.remove_pending(group_id, replaced, &id);
            }
        }
    }

    /// Applies a change that a client has made outside of transactions.
    fn change_group_now(
        &mut self,
        (id, user): (String, Option<&str>),
        change: Change,
        changes: &mut StateChanges,
    ) {
        if let Some(pending) = self.pending.get(&id) {
            let keys = match &change {
                Change::Commit { offsets, .. } => Vec::from_iter(offsets.iter().map(|(key, _)| *key)),
                // An earlier time stands for an expiry.
                Change::DeleteOffsets { partitions, before_ms: u64::MAX } => partitions.clone(),
                Change::Delete => Vec::from_iter(pending.iter().map(|(key, _)| *key)),
                Change::DeleteOffsets { .. } | Change::DeleteIfUnused | Change::SetGeneration(_) => {
                    Vec::new()
                }
            };
            self.replace_pending(&id, &keys.into_iter().map(|key| (key, i64::MAX)).collect());
        }
        self.change_group((id, user), change, changes);
    }

    /// Returns the memory that the state needs in addition after a commit.
    pub(super) fn growth_by_commit(&self, id: &str, offsets: &[(PartitionKey, CommittedOffset)]) -> usize {
        match self.groups.get(id) {
            Some(group) => group.growth(offsets),
            None => StoredGroup::base_bytes(id) + StoredGroup::default().growth(offsets),
        }
    }

    fn is_outdated(&self, group_id: &str, generation: i32) -> bool {
        generation < self.groups.get(group_id).map_or(0, |group| group.generation.number)
    }

    fn change_group(
        &mut self,
        (id, user): (String, Option<&str>),
        change: Change,
        changes: &mut StateChanges,
    ) {
        let mut group = self.groups.remove(&id).unwrap_or_default();
        if group.apply((&id, user), change, (&self.shares, &mut self.log), changes) {
            self.groups.insert(id, group);
        }
    }

    fn change_transaction(
        &mut self,
        (id, user): (String, Option<&str>),
        (time_ms, change): (u64, TransactionChange),
        changes: &mut StateChanges,
    ) -> Result<TransactionStatus, ErrorCode> {
        let added = match &change {
            TransactionChange::AddOffsets { group_id, .. }
                if self.groups.get(group_id).is_some_and(StoredGroup::is_share_group) =>
            {
                return Err(ErrorCode::GroupIdNotFound);
            }
            TransactionChange::AddOffsets { group_id, generation: Some(generation), .. }
                if self.is_outdated(group_id, *generation) =>
            {
                return Err(ErrorCode::IllegalGeneration);
            }
            TransactionChange::AddOffsets { group_id, offsets, .. } => {
                Some((group_id.clone(), Vec::from_iter(offsets.iter().map(|(key, _)| *key))))
            }
            _ => None,
        };
        let stored = self.transactions.remove(&id);
        let (existed, mut transaction) = (stored.is_some(), stored.unwrap_or_else(Transaction::unassigned));
        let before = transaction.summary();
        let result = transaction.apply(change, time_ms).map(|()| transaction.status);
        let added = added.filter(|_| result.is_ok());
        let has_changed = added.is_some() || transaction.summary() != before;
        if let Some((group_id, keys)) = added {
            self.add_pending(group_id, keys, &id);
        }
        let decided = self.take_decided(&id, &mut transaction);
        if transaction.stage == (Stage::Ending { is_committed: true }) {
            for (group_id, offsets) in decided {
                if self.pending.contains_key(&group_id) {
                    self.replace_pending(
                        &group_id,
                        &offsets.iter().map(|(key, offset)| (*key, offset.position)).collect(),
                    );
                }
                let commit = Change::Commit { generation: i32::MAX, offsets };
                self.change_group((group_id, transaction.account.user()), commit, changes);
            }
        }
        if transaction.has_expired(time_ms) {
            self.unwritten.extend(existed.then_some(id));
            return result;
        }
        if has_changed {
            transaction.count(&id, user, &self.shares);
            self.unwritten.insert(id.clone());
        }
        self.transactions.insert(id, transaction);
        result
    }

    /// Returns `false` if too many resources have configs.
    fn change_configs(
        &mut self,
        resource: ConfigKey,
        values: Vec<(String, Option<i64>)>,
        changes: &mut StateChanges,
    ) -> bool {
        let key = [&[CONFIGS, resource.0 as u8], resource.1.as_bytes()].concat();
        let mut configs = self.configs.remove(&resource).unwrap_or_default();
        for (name, value) in values {
            configs.remove(&name);
            configs.extend(value.map(|value| (name, value)));
        }
        if configs.is_empty() {
            changes.delete(key);
        } else if self.configs.len() < MAX_CONFIGURED {
            changes.put(key, encode(&configs));
            self.configs.insert(resource, configs);
        } else {
            return false;
        }
        true
    }

    fn add_pending(&mut self, group_id: String, keys: impl IntoIterator<Item = PartitionKey>, id: &str) {
        let id = Arc::<str>::from(id);
        self.pending.entry(group_id).or_default().extend(keys.into_iter().map(|key| (key, id.clone())));
    }

    fn remove_pending(&mut self, group_id: &str, keys: impl IntoIterator<Item = PartitionKey>, id: &str) {
        let Some(pending) = self.pending.get_mut(group_id) else { return };
        let id = Arc::<str>::from(id);
        keys.into_iter().for_each(|key| _ = pending.remove(&(key, id.clone())));
        if pending.is_empty() {
            self.pending.remove(group_id);
        }
    }

    /// Removes and returns the offsets of the transaction `id`, unless it is still open.
    fn take_decided(&mut self, id: &str, transaction: &mut Transaction) -> PendingOffsets {
        if transaction.stage == Stage::Open {
            return PendingOffsets::new();
        }
        for (group_id, offsets) in &transaction.offsets {
            self.remove_pending(group_id, offsets.iter().map(|(key, _)| *key), id);
        }
        mem::take(&mut transaction.offsets)
    }

    /// Fences all transactional producers, and removes the members of all groups. A member's assignment and positions
    /// may be newer than the restore point. Its removal makes it join again, and continue at the committed offsets.
    fn fence_old_clients(&mut self, restoration: u64, time_ms: u64, changes: &mut StateChanges) {
        if !self.restorations.insert(restoration) {
            return;
        }
        changes.put([&[RESTORATION][..], &restoration.to_be_bytes()].concat(), Vec::new());
        for (id, mut transaction) in mem::take(&mut self.transactions) {
            transaction.retire_producer(time_ms);
            self.take_decided(&id, &mut transaction);
            transaction.count(&id, None, &self.shares);
            self.unwritten.insert(id.clone());
            self.transactions.insert(id, transaction);
        }
        let with_members = self.groups.iter().filter(|(_, group)| group.generation.has_members());
        let emptied: Vec<_> =
            with_members.map(|(id, group)| (id.clone(), group.generation.next_empty(time_ms))).collect();
        for (id, generation) in emptied {
            self.change_group((id, None), Change::SetGeneration(generation), changes);
        }
    }
}

/// The state machine of all consumer groups and transactions. Clones share the state.
#[derive(Clone)]
pub(crate) struct GroupStore {
    state: Arc<Mutex<StoredGroups>>,
    /// Counts the groups and the transactions, and what they will need after the changes in progress.
    pub(super) shares: MemoryShares,
    /// Notified when a transaction has changed.
    pub(super) transaction_changed: Arc<Notify>,
    pub(crate) quotas: Quotas,
}

impl GroupStore {
    /// Creates an empty state, which admits changes up to `limit_bytes`.
    pub(crate) fn new(limit_bytes: usize) -> GroupStore {
        let shares = MemoryShares::new(MemoryPool::new(limit_bytes));
        let state = Arc::new(Mutex::new(StoredGroups::new(shares.clone())));
        GroupStore { state, shares, transaction_changed: Arc::default(), quotas: Quotas::default() }
    }

    pub(super) fn lock(&self) -> MutexGuard<'_, StoredGroups> {
        self.state.lock()
    }

    /// Reserves the `bytes` by which a change of `user` enlarges the state. Fails with `refusal` if the user's share is
    /// used up. A change without growth always passes, so existing consumers continue.
    pub(super) fn admit(
        &self,
        user: Option<&str>,
        bytes: usize,
        refusal: ErrorCode,
    ) -> Result<Option<MemoryReservation>, ErrorCode> {
        if bytes == 0 {
            return Ok(None);
        }
        self.shares.of(user).try_reserve(bytes).map(Some).ok_or_else(|| {
            metrics::counter!("holdfast_refused_total", "why" => "kafka_state").increment(1);
            refusal
        })
    }
}

impl StateMachine for GroupStore {
    fn apply(&mut self, index: u64, entry: &[u8], changes: &mut StateChanges) -> Result<Bytes, Error> {
        let mut state = self.lock();
        Ok(match decode(entry)? {
            Entry::Group { id, change: Change::Commit { generation, .. }, .. }
                if state.is_outdated(&id, generation) =>
            {
                Bytes::from_static(b"outdated")
            }
            Entry::Group { id, user, change } => {
                state.change_group_now((id, user.as_deref()), change, changes);
                Bytes::new()
            }
            Entry::Transaction { id, user, time_ms, mut change } => {
                if let TransactionChange::AddOffsets { offsets, .. } = &mut change {
                    let ordered = offsets.iter_mut().filter(|(_, offset)| offset.position != 0);
                    ordered.for_each(|(_, offset)| offset.position = index as i64);
                }
                self.transaction_changed.notify_one();
                encode(&state.change_transaction((id, user.as_deref()), (time_ms, change), changes)).into()
            }
            Entry::Restoration { id, time_ms } => {
                state.fence_old_clients(id, time_ms, changes);
                self.transaction_changed.notify_one();
                Bytes::new()
            }
            Entry::Window { id, user, key, position, window } => {
                let group = state.groups.get(&id).filter(|group| group.is_share_group());
                if group.is_none_or(|group| group.offsets.get(&key).map(|stored| stored.position) != position)
                {
                    return Ok(Bytes::from_static(b"outdated"));
                }
                let commit = Change::Commit { generation: i32::MAX, offsets: vec![(key, window)] };
                state.change_group((id, user.as_deref()), commit, changes);
                Bytes::new()
            }
            Entry::Configs { resource, values } => {
                Bytes::from_static(if state.change_configs(resource, values, changes) {
                    b""
                } else {
                    b"full"
                })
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

    fn finish_batch(&mut self, changes: &mut StateChanges) {
        let mut state = self.lock();
        if state.stored_end != state.log.end {
            state.stored_end = state.log.end;
            changes.put(vec![LOG_END], encode(&state.log.end));
        }
        for id in mem::take(&mut state.unwritten) {
            let key = [&[TRANSACTION], id.as_bytes()].concat();
            match state.transactions.get(&id) {
                Some(transaction) => changes.put(key, encode(transaction)),
                None => changes.delete(key),
            }
        }
    }

    fn restore(&mut self, stored: Arc<dyn StateStore>) -> Result<(), Error> {
        let (mut state, mut groups) = (StoredGroups::new(self.shares.clone()), GroupLoader::default());
        let mut rates = BTreeMap::new();
        for record in stored.scan(&[], None, ReadTier::Disk)? {
            let (key, value) = record?;
            match &key[..] {
                [TRANSACTION, id @ ..] => {
                    let id = String::from_utf8_lossy(id).into_owned();
                    let mut transaction: Transaction = decode(&value)?;
                    for (group_id, offsets) in &transaction.offsets {
                        let keys = offsets.iter().map(|(key, _)| *key);
                        state.add_pending(group_id.clone(), keys, &id);
                    }
                    transaction.count(&id, None, &self.shares);
                    state.transactions.insert(id, transaction);
                }
                [CONFIGS, kind, name @ ..] => {
                    state
                        .configs
                        .insert((*kind as i8, String::from_utf8_lossy(name).into_owned()), decode(&value)?);
                }
                [LOG_END] => state.log.end = decode(&value)?,
                [QUOTA, key @ ..] => _ = rates.insert(decode(key)?, decode(&value)?),
                [RESTORATION, number @ ..] if number.len() == size_of::<u64>() => {
                    state.restorations.insert((&mut &*number).get_u64());
                }
                key => groups.load(key, &value)?,
            }
        }
        state.groups = groups.finish(&self.shares, &mut state.log);
        state.stored_end = state.log.end;
        *self.lock() = state;
        self.quotas.lock().rates = rates;
        self.transaction_changed.notify_one();
        Ok(())
    }

    fn memory_bytes(&self) -> usize {
        let configured = self.lock().configs.len();
        self.shares.of(None).used() + 2 * ITEM_BYTES * (self.quotas.lock().rates.len() + 2 * configured)
    }
}

#[cfg(test)]
mod tests;

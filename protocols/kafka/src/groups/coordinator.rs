//! Keeps the consumer groups in memory while this node leads their Raft group, and stores their changes.
//!
//! A decision and its proposal are made under one lock, so the log has the changes in the order of the decisions.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    ops::Bound,
    sync::Arc,
    time::Duration,
};

use api::{
    CompletionFuture, Principal, Proposal, Restoration, Store, Topics, completion, future_of, on_completion,
};
use bytes::Bytes;
use core_types::{Error, NodeId};
use replicated_state::{GroupClient, jump_ahead};
use runtime::{
    Clock, deferred_wakeups,
    sync::{Mutex, MutexGuard},
};
use tokio::sync::{Notify, Semaphore};

use super::{
    account::Account,
    classic::Now,
    group::{Group, GroupSummary},
    records::{Change, CommittedOffset, PartitionKey, decode},
    store::{self, GroupStore, StoredGroups},
    stored_group::StoredGroup,
    transaction::{Stage, Transaction, TransactionChange, TransactionStatus},
    window::Window,
};
use crate::{
    errors::ErrorCode,
    offsets_topic,
    quotas::{Direction, Entity},
};

const TICK: Duration = Duration::from_millis(100);
/// If two ticks are further apart, the process was suspended, and heartbeats may still wait in the sockets.
const MAX_PAUSE_MS: u64 = 3000;
/// Size of a transaction's record above which its changes take turns, because even a short entry rewrites the record.
const LARGE_TRANSACTION_BYTES: usize = 64 << 10;
/// Maximum number of offsets that one entry removes because they have expired.
const MAX_EXPIRED_OFFSETS: usize = 50_000;
/// Maximum number of groups that are listed under the lock of the state, for which `apply` waits.
const LISTED_GROUPS: usize = 128;
/// Time for which a group without members and offsets is kept, in milliseconds.
const UNUSED_GROUP_MS: u64 = 600_000;

/// The term of a node that stops. It is higher than all others, so no groups are loaded any more.
const STOPPED: u64 = u64::MAX;

pub(crate) struct GroupCoordinator {
    raft_group: GroupClient,
    local: NodeId,
    pub(super) store: GroupStore,
    clock: Clock,
    active: Mutex<ActiveGroups>,
    /// Notified when a group becomes active.
    activated: Notify,
    stored_generations: Arc<StoredGenerations>,
    /// Allows one change of a large transaction at a time.
    large_transactions: Arc<Semaphore>,
}

/// The results of proposed generations that their groups do not know yet.
#[derive(Default)]
struct StoredGenerations {
    /// Each has the term, the id of the group, and whether the generation is stored.
    results: Mutex<Vec<(u64, String, bool)>>,
    added: Notify,
}

/// The groups that have members, or are getting some.
#[derive(Default)]
struct ActiveGroups {
    /// Term in which this node has loaded the groups; 0 if it has not.
    term: u64,
    groups: BTreeMap<String, ActiveGroup>,
}

struct ActiveGroup {
    group: Group,
    /// Counts what the stored group needs in addition if the present members are stored.
    account: Account,
}

impl ActiveGroup {
    fn new(stored: &StoredGroup, now: Now) -> ActiveGroup {
        ActiveGroup {
            group: Group::new(stored.generation.clone(), now),
            account: stored.account.of_same_user(),
        }
    }
}

/// Fails unless the user may enlarge a group by this number of bytes.
pub(crate) type Admission<'a> = &'a dyn Fn(usize) -> Result<(), ErrorCode>;

/// Gives access to the groups, after this node has been confirmed as the leader of a term.
pub(crate) struct Leadership<'a> {
    coordinator: &'a GroupCoordinator,
    term: u64,
}

impl GroupCoordinator {
    pub(crate) fn new(
        raft_group: GroupClient,
        local: NodeId,
        store: GroupStore,
        clock: Clock,
    ) -> GroupCoordinator {
        GroupCoordinator {
            raft_group,
            local,
            store,
            clock,
            active: Mutex::default(),
            activated: Notify::new(),
            stored_generations: Arc::default(),
            large_transactions: Arc::new(Semaphore::new(1)),
        }
    }

    /// Returns the node that coordinates the groups, as far as this node knows.
    pub(crate) fn leader(&self) -> Option<NodeId> {
        self.raft_group.status().leader
    }

    fn leading_term(&self) -> Option<u64> {
        let status = self.raft_group.status();
        (status.leader == Some(self.local)).then_some(status.term)
    }

    fn lock(&self) -> MutexGuard<'_, ActiveGroups> {
        self.active.lock()
    }

    fn now(&self) -> Now {
        self.clock.time_since_boot().as_millis() as u64
    }

    /// Updates the account of a group after a change by `user`.
    fn count(&self, id: &str, user: Option<&str>, ActiveGroup { group, account }: &mut ActiveGroup) {
        let stored_bytes =
            self.store.lock().groups.get(id).map_or(0, |stored| stored.bytes_without_offsets(id));
        let bytes = StoredGroup::base_bytes(id) + group.memory_bytes();
        account.set(&self.store.shares, user, bytes.saturating_sub(stored_bytes));
    }

    /// Returns when this node has applied all acknowledged changes.
    pub(crate) async fn barrier(&self) -> Result<(), Error> {
        future_of(|completion| self.raft_group.barrier(&Principal::Node, completion)).await
    }

    /// Returns once this node knows no member and no transactional producer of the old cluster, if the cluster was
    /// restored or forked. Nothing may load the groups before.
    pub(crate) async fn fence_if_restored(&self, store: &Store) {
        let is_fenced = |restoration| self.store.lock().restorations.contains(&restoration);
        let encode =
            |restoration: Restoration, _| store::restoration_entry(restoration.id, self.clock.wall_millis());
        jump_ahead(store, &self.raft_group, &self.clock, is_fenced, encode).await;
    }

    /// Sets or removes quotas durably. Any node can do this.
    pub(crate) async fn set_quotas(
        &self,
        entity: Entity,
        rates: Vec<(Direction, Option<u64>)>,
    ) -> Result<(), Error> {
        let frees_memory = rates.iter().all(|(_, rate)| rate.is_none());
        let proposal = Proposal { frees_memory, ..store::quotas_entry(entity, rates).into() };
        self.submit(proposal, ()).await.map(drop)
    }

    /// Replaces the window of a share group durably, if the stored one still has this version. Any node can do this.
    pub(crate) async fn replace_window(
        &self,
        (id, user): (&str, Option<&str>),
        (key, version): (PartitionKey, Option<i64>),
        window: &Window,
    ) -> Result<(), ErrorCode> {
        let (states, committed_ms) = (Some(window.states.clone().into()), self.clock.wall_millis());
        let window = CommittedOffset {
            offset: window.start,
            leader_epoch: -1,
            committed_ms,
            states,
            ..Default::default()
        };
        let growth = self.store.lock().growth_by_commit(id, &[(key, window.clone())]);
        let memory = self.store.admit(user, growth, ErrorCode::KafkaStorageError)?;
        let entry = store::window_entry((id, user), (key, version), window);
        // Clients repeat their requests after both errors.
        match self.submit(Proposal { frees_memory: growth == 0, ..entry.into() }, memory).await {
            Ok(result) if result.is_empty() => Ok(()),
            Ok(_) => Err(ErrorCode::NotLeaderOrFollower),
            Err(_) => Err(ErrorCode::KafkaStorageError),
        }
    }

    /// Sets or removes configs of a group or a broker durably. Any node can do this.
    pub(crate) async fn set_configs(
        &self,
        resource: (i8, String),
        values: Vec<(String, Option<i64>)>,
    ) -> Result<(), Error> {
        let frees_memory = values.iter().all(|(_, value)| value.is_none());
        let proposal = Proposal { frees_memory, ..store::configs_entry(resource, values).into() };
        let result = self.submit(proposal, ()).await?;
        result
            .is_empty()
            .then_some(())
            .ok_or_else(|| Error::invalid("too many groups and brokers have configs"))
    }

    /// Works like [`GroupCoordinator::confirm_leadership`] for a list, for which clients ask all brokers. Returns `None` if
    /// another node answers. An empty list would be wrong while no node coordinates.
    pub(crate) async fn leadership_for_list(&self) -> Result<Option<Leadership<'_>>, ErrorCode> {
        match self.confirm_leadership().await {
            Ok(leadership) => Ok(Some(leadership)),
            Err(_) if self.leader().is_some_and(|leader| leader != self.local) => Ok(None),
            Err(_) => Err(ErrorCode::CoordinatorNotAvailable),
        }
    }

    /// Fails unless this node is the coordinator. The stored groups then contain all acknowledged changes.
    pub(crate) async fn confirm_leadership(&self) -> Result<Leadership<'_>, ErrorCode> {
        let term = self.leading_term().ok_or(ErrorCode::NotCoordinator)?;
        self.barrier().await.map_err(|_| ErrorCode::NotCoordinator)?;
        let mut active = self.lock();
        // This check needs the lock. Otherwise the groups of a term could be loaded again after a tick has dropped them.
        if self.leading_term() != Some(term) {
            return Err(ErrorCode::NotCoordinator);
        }
        if active.term < term {
            let (stored, now) = (self.store.lock(), self.now());
            let with_members = stored.groups.iter().filter(|(_, group)| group.generation.has_members());
            let groups = with_members.map(|(id, group)| (id.clone(), ActiveGroup::new(group, now)));
            *active = ActiveGroups { term, groups: groups.collect() };
            self.activated.notify_one();
        }
        Ok(Leadership { coordinator: self, term })
    }

    /// Calls `act` with the groups. Its proposals take effect afterwards, because they may be applied on this thread.
    fn with_active<T>(&self, act: impl FnOnce(&mut ActiveGroups) -> T) -> T {
        deferred_wakeups::coalesce_wakeups(|| act(&mut self.lock()))
    }

    fn propose(
        &self,
        (id, user): (&str, Option<&str>),
        change: Change,
        held: impl Send + 'static,
    ) -> CompletionFuture<Bytes> {
        let frees_memory = change.frees_memory();
        let entry = store::group_entry(id, user, change);
        self.submit(Proposal { frees_memory, leader_only: true, ..entry.into() }, held)
    }

    /// Proposes an entry. Keeps `held` until the entry is applied or has failed, even if its client leaves.
    fn submit(&self, proposal: Proposal, held: impl Send + 'static) -> CompletionFuture<Bytes> {
        let (completion, applied) = completion();
        let finish = move |result| {
            drop(held);
            completion.complete(result);
        };
        self.raft_group.propose(&Principal::Node, proposal, on_completion(finish));
        applied
    }

    /// Proposes the generation of a group, if it has changed.
    fn store_generation(&self, term: u64, id: &str, active: &mut ActiveGroup) {
        let Some(generation) = active.group.take_generation(self.clock.wall_millis()) else { return };
        let change = Change::SetGeneration(generation);
        let (frees_memory, entry) =
            (change.frees_memory(), store::group_entry(id, active.account.user(), change));
        let (stored, id) = (self.stored_generations.clone(), id.to_owned());
        let report = move |result: Result<_, _>| {
            stored.results.lock().push((term, id, result.is_ok()));
            stored.added.notify_one();
        };
        self.raft_group.propose(
            &Principal::Node,
            Proposal { entry, frees_memory, admits_readers: true, leader_only: true },
            on_completion(report),
        );
    }

    /// Tells the groups which of their generations are stored.
    pub(crate) fn report_stored_generations(&self) {
        let results = mem::take(&mut *self.stored_generations.results.lock());
        for (term, id, is_stored) in results {
            self.with_active(|active| {
                if active.term == term
                    && let Some(stored) = active.groups.get_mut(&id)
                {
                    stored.group.on_stored(is_stored, self.now());
                    self.count(&id, None, stored);
                    // After a failure, the next tick tries again.
                    if is_stored {
                        self.store_generation(term, &id, stored);
                    }
                }
            });
        }
    }

    /// Does the work that no request causes. Never returns.
    pub(crate) async fn run(&self) {
        let report = async {
            loop {
                self.stored_generations.added.notified().await;
                self.report_stored_generations();
            }
        };
        futures_util::future::join(report, self.run_timers()).await;
    }

    /// Ends the sessions and rebalances whose time is over. Never returns.
    async fn run_timers(&self) {
        loop {
            self.activated.notified().await;
            let mut ticked_at = self.now();
            loop {
                runtime::time::sleep(TICK).await;
                let now = self.now();
                if !self.tick(now, now - ticked_at > MAX_PAUSE_MS) {
                    break;
                }
                ticked_at = now;
            }
        }
    }

    /// Returns whether any group is active.
    pub(crate) fn tick(&self, now: Now, was_suspended: bool) -> bool {
        self.with_active(|active| {
            if active.term != STOPPED && self.leading_term() != Some(active.term) {
                // The members that wait are told to find their coordinator again.
                *active = ActiveGroups::default();
            }
            for (id, ticked) in &mut active.groups {
                if was_suspended {
                    ticked.group.renew_sessions(now);
                }
                ticked.group.tick(now);
                self.count(id, None, ticked);
                self.store_generation(active.term, id, ticked);
            }
            active.groups.retain(|_, ticked| !ticked.group.is_idle());
            !active.groups.is_empty()
        })
    }

    /// Fails unless this node regards itself as the coordinator.
    pub(crate) fn check_leading(&self) -> Result<(), ErrorCode> {
        self.leading_term().map(drop).ok_or(ErrorCode::NotCoordinator)
    }

    /// Changes a transaction durably. Any node may propose `Add`, `Finish` and `TimeOut`, for Produce and WriteTxnMarkers.
    /// The other changes fail unless this node is the coordinator. A change fails too if the share of `user` has no room for it.
    pub(crate) async fn change_transaction(
        &self,
        (id, user): (&str, Option<&str>),
        change: &TransactionChange,
    ) -> Result<TransactionStatus, ErrorCode> {
        use TransactionChange::{Add, AddOffsets, Finish, Init, TimeOut};
        let leader_only = !matches!(change, Add { .. } | Finish { .. } | TimeOut { .. });
        if leader_only {
            self.check_leading()?;
        }
        let frees_memory = !matches!(change, Init { .. } | Add { .. } | AddOffsets { .. });
        let (growth, record_bytes) = {
            let stored = self.store.lock();
            let transaction = stored.transactions.get(id);
            (Transaction::growth(transaction, id, change), transaction.map_or(0, Transaction::record_bytes))
        };
        let refusal = match change {
            AddOffsets { .. } => ErrorCode::InvalidCommitOffsetSize,
            _ => ErrorCode::CoordinatorNotAvailable,
        };
        let memory = self.store.admit(user, growth, refusal)?;
        let turn = if record_bytes > LARGE_TRANSACTION_BYTES {
            self.large_transactions.clone().acquire_owned().await.ok()
        } else {
            None
        };
        let entry = store::transaction_entry(id, user, self.clock.wall_millis(), change.clone());
        let applied = self.submit(Proposal { frees_memory, leader_only, ..entry.into() }, (memory, turn));
        let result = applied.await.map_err(|_| ErrorCode::CoordinatorNotAvailable)?;
        decode(&result).map_err(|_| ErrorCode::UnknownServerError)?
    }

    /// Returns the status, the outcome and the partitions of a transaction whose markers are not all written.
    pub(crate) fn ending_transaction(
        &self,
        id: &str,
    ) -> Option<(TransactionStatus, bool, BTreeSet<PartitionKey>)> {
        let stored = self.store.lock();
        let transaction = stored.transactions.get(id)?;
        let Stage::Ending { is_committed } = transaction.stage else { return None };
        Some((transaction.status, is_committed, transaction.partitions.clone()))
    }

    /// Waits until a transaction is open or lacks markers.
    pub(crate) async fn wait_for_transactions(&self) {
        while !self.store.lock().transactions.values().any(Transaction::is_active) {
            self.store.transaction_changed.notified().await;
        }
    }

    /// Returns the transactions that this node must end as their coordinator, each with its number if it is still open.
    pub(crate) fn overdue_transactions(&self) -> Vec<(String, Option<u64>)> {
        let (stored, now_ms) =
            (self.store.lock(), self.clock.confirmed().map(runtime::ConfirmedTime::millis));
        let overdue = |(id, transaction): (&String, &Transaction)| match transaction.stage {
            Stage::Ending { .. } => Some((id.clone(), None)),
            _ => transaction.has_timed_out(now_ms?).then(|| (id.clone(), Some(transaction.status.number))),
        };
        self.leading_term()
            .map_or_else(Vec::new, |_| stored.transactions.iter().filter_map(overdue).collect())
    }

    /// Forgets the transactional ids that have not been used for long.
    pub(crate) async fn remove_expired_transactions(&self) {
        let now_ms = self.clock.expiry().millis();
        let expired =
            |(id, transaction): (&String, &Transaction)| transaction.has_expired(now_ms).then(|| id.clone());
        let ids: Vec<String> = self.store.lock().transactions.iter().filter_map(expired).collect();
        for id in ids {
            if self.change_transaction((&id, None), &TransactionChange::Expire).await.is_err() {
                return;
            }
        }
    }

    /// Forgets all groups for good, because the node stops.
    pub(crate) fn stop(&self) {
        *self.lock() = ActiveGroups { term: STOPPED, ..ActiveGroups::default() };
    }

    /// Deletes the offsets that are older than `retention_ms`, if their group is unused as long or no longer reads their topic.
    pub(crate) async fn remove_expired(&self, topics: &Topics, retention_ms: u64) {
        let now_ms = self.clock.expiry().millis();
        let expired = |stored: &StoredGroups| {
            let expiry_of = |(id, group): (&String, &StoredGroup)| {
                let is_pending = |key| stored.is_pending(id, key);
                Some((id.clone(), expiry(group, topics, (now_ms, retention_ms), is_pending)?))
            };
            Vec::from_iter(stored.groups.iter().filter_map(expiry_of))
        };
        let has_work = |stored: &StoredGroups| {
            stored.groups.values().any(|group| group.generation.has_members()) || !expired(stored).is_empty()
        };
        // A new leader loads the groups here at the latest, so that the sessions of their members can end.
        if !has_work(&self.store.lock()) {
            return;
        }
        let Ok(leadership) = self.confirm_leadership().await else { return };
        let changes = expired(&self.store.lock());
        for (id, change) in changes {
            let had_members =
                self.store.lock().groups.get(&id).is_some_and(|group| group.generation.has_members());
            let decide = |group: &mut Group, _| match change {
                Change::DeleteOffsets { mut partitions, before_ms } if had_members => {
                    // A group without members may be between two of them, so only its last generation ends its offsets.
                    let read = group.subscribed_topics(topics).filter(|_| !group.is_empty());
                    let is_read = |name: &String| read.as_ref().is_none_or(|read| read.contains(name));
                    partitions
                        .retain(|(id, _)| !topics.with_id(*id).is_some_and(|topic| is_read(&topic.name)));
                    partitions.truncate(MAX_EXPIRED_OFFSETS);
                    let has_any = !partitions.is_empty();
                    has_any
                        .then_some(Change::DeleteOffsets { partitions, before_ms })
                        .ok_or(ErrorCode::NonEmptyGroup)
                }
                change if had_members || group.is_empty() => Ok(change),
                _ => Err(ErrorCode::NonEmptyGroup),
            };
            if let Err(code) = leadership.change((&id, None), decide).await {
                tracing::debug!(id, ?code, "could not remove the expired offsets of a consumer group");
            }
        }
    }
}

/// Returns the change that removes what has expired of a group. An offset stays while a transaction has a newer one.
/// For a group with members, the caller must still take out the topics that they read.
fn expiry(
    group: &StoredGroup,
    topics: &Topics,
    (now_ms, retention_ms): (u64, u64),
    is_pending: impl Fn(PartitionKey) -> bool,
) -> Option<Change> {
    let before_ms = now_ms.saturating_sub(retention_ms);
    let has_members = group.generation.has_members();
    let is_empty_since = |time_ms| !has_members && group.generation.completed_ms < time_ms;
    if group.offsets.is_empty() {
        return is_empty_since(now_ms.saturating_sub(UNUSED_GROUP_MS.min(retention_ms)))
            .then_some(Change::DeleteIfUnused);
    }
    let old = group.offsets.iter().filter(|(_, offset)| offset.committed_ms < before_ms).map(|(key, _)| *key);
    let partitions: Vec<_> = old
        .filter(|key| !is_pending(*key))
        .filter(|(topic, _)| {
            let may_be_unread = has_members || topics.with_id(*topic).is_none();
            is_empty_since(before_ms) || (*topic != offsets_topic::ID && may_be_unread)
        })
        .take(if has_members { usize::MAX } else { MAX_EXPIRED_OFFSETS })
        .collect();
    (!partitions.is_empty()).then_some(Change::DeleteOffsets { partitions, before_ms })
}

impl Leadership<'_> {
    /// Calls `act` with a group, which is empty if it does not exist.
    pub(crate) fn with_group<T>(
        &self,
        id: &str,
        act: impl FnOnce(&mut Group, Now) -> Result<T, ErrorCode>,
    ) -> Result<T, ErrorCode> {
        self.with_active_group(id, |active, now| act(&mut active.group, now))
    }

    /// Calls `act` as [`Leadership::with_group`] does. Before `act` enlarges the group, it must ask for admission.
    pub(crate) fn enlarge_group<T>(
        &self,
        (id, user): (&str, Option<&str>),
        act: impl FnOnce(&mut Group, Now, Admission<'_>) -> Result<T, ErrorCode>,
    ) -> Result<T, ErrorCode> {
        let coordinator = self.coordinator;
        self.with_active_group(id, |active, now| {
            let is_new = active.group.is_idle() && !coordinator.store.lock().groups.contains_key(id);
            let base_bytes = if is_new { StoredGroup::base_bytes(id) } else { 0 };
            let admit = |bytes: usize| {
                coordinator
                    .store
                    .admit(user, base_bytes + bytes, ErrorCode::CoordinatorNotAvailable)
                    .map(drop)
            };
            let result = act(&mut active.group, now, &admit)?;
            coordinator.count(id, user, active);
            Ok(result)
        })
    }

    fn with_active_group<T>(
        &self,
        id: &str,
        act: impl FnOnce(&mut ActiveGroup, Now) -> Result<T, ErrorCode>,
    ) -> Result<T, ErrorCode> {
        let coordinator = self.coordinator;
        coordinator.with_active(|active| {
            if active.term != self.term {
                return Err(ErrorCode::NotCoordinator);
            }
            let now = coordinator.now();
            let mut changed = active.groups.remove(id).unwrap_or_else(|| {
                ActiveGroup::new(
                    coordinator.store.lock().groups.get(id).unwrap_or(&StoredGroup::default()),
                    now,
                )
            });
            let result = act(&mut changed, now);
            coordinator.store_generation(self.term, id, &mut changed);
            if !changed.group.is_idle() {
                active.groups.insert(id.to_owned(), changed);
                coordinator.activated.notify_one();
            }
            result
        })
    }

    /// Makes the change that `decide` returns for a group. Returns when it is durable. A commit fails if the share of
    /// `user` has no room for it.
    pub(crate) async fn change(
        &self,
        (id, user): (&str, Option<&str>),
        decide: impl FnOnce(&mut Group, Now) -> Result<Change, ErrorCode>,
    ) -> Result<(), ErrorCode> {
        let store = &self.coordinator.store;
        let applied = self.with_group(id, |group, now| {
            let change = decide(group, now)?;
            let growth = match &change {
                Change::Commit { offsets, .. } => store.lock().growth_by_commit(id, offsets),
                _ => 0,
            };
            let memory = store.admit(user, growth, ErrorCode::InvalidCommitOffsetSize)?;
            Ok(self.coordinator.propose((id, user), change, memory))
        })?;
        match applied.await {
            Ok(result) if result.is_empty() => Ok(()),
            Ok(_) => Err(ErrorCode::IllegalGeneration),
            Err(_) => Err(ErrorCode::CoordinatorNotAvailable),
        }
    }

    pub(crate) fn check_exists(&self, id: &str) -> Result<(), ErrorCode> {
        let is_active = self.coordinator.lock().groups.contains_key(id);
        (is_active || self.coordinator.store.lock().groups.contains_key(id))
            .then_some(())
            .ok_or(ErrorCode::GroupIdNotFound)
    }

    /// Returns the partitions for which a group has offsets, in ascending order.
    pub(crate) fn committed_partitions(&self, id: &str) -> Vec<PartitionKey> {
        let stored = self.coordinator.store.lock();
        stored.groups.get(id).map(|group| group.offsets.keys().copied().collect()).unwrap_or_default()
    }

    /// Returns the offset of a group for a partition. If the offset `must_be_stable`, fails while an open transaction
    /// has another one.
    pub(crate) fn offset(
        &self,
        id: &str,
        key: PartitionKey,
        must_be_stable: bool,
    ) -> Result<Option<CommittedOffset>, ErrorCode> {
        let stored = self.coordinator.store.lock();
        if must_be_stable && stored.is_pending(id, key) {
            return Err(ErrorCode::UnstableOffsetCommit);
        }
        Ok(stored.groups.get(id).and_then(|group| group.offsets.get(&key)).cloned())
    }

    /// Returns the first groups whose ids follow `after`, with these ids. The result is empty at the end of the list.
    pub(crate) fn list(&self, after: Option<&str>) -> Vec<(String, GroupSummary)> {
        let (active, stored) = (self.coordinator.lock(), self.coordinator.store.lock());
        let later = (after.map_or(Bound::Unbounded, Bound::Excluded), Bound::Unbounded);
        let of_stored = stored.groups.range::<str, _>(later).take(LISTED_GROUPS).map(|(id, _)| id);
        let of_active = active.groups.range::<str, _>(later).take(LISTED_GROUPS).map(|(id, _)| id);
        let summary = |id: &String| match active.groups.get(id) {
            Some(active) => active.group.summary(),
            None => Group::new(stored.groups[id].generation.clone(), 0).summary(),
        };
        let ids: BTreeSet<_> = of_stored.chain(of_active).collect();
        ids.into_iter().take(LISTED_GROUPS).map(|id| (id.clone(), summary(id))).collect()
    }
}

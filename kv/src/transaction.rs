//! Implements transactions: reads of a snapshot, buffered changes, checks, savepoints and locks.
//!
//! A transaction reads its own changes over its snapshot. The caller adds the checks and locks that its isolation level
//! needs. For example, this changes `a` only if nobody else has changed `a` or `b` since the snapshot:
//!
//! ```text
//! let mut transaction = client.begin().await?;
//! let value = transaction.get(b"b", ReadTier::Disk)?;
//! transaction.check_key(b"b");
//! transaction.put(b"a".into(), value.unwrap_or_default().into())?;
//! transaction.commit().await?;
//! ```
//!
//! Read [`KvTransaction`] first. [`held_locks`] asks the leader for locks, and [`lock_fence`] handles their loss.

pub(crate) mod held_locks;
mod lock_fence;

use std::{
    sync::{Arc, atomic::Ordering::SeqCst},
    time::Duration,
};

use api::ReadTier;
use bytes::Bytes;
use core_types::{ScanDirection, is_injected};
use futures_util::future::BoxFuture;
use replicated_state::read_blocking;

use crate::{
    commit::{
        Committer,
        footprint::{Footprint, validate},
        read_back_writes, without_spilled_checks,
    },
    error::KvError,
    formats::{
        records::{MAX_KEY_BYTES, TransactionId, prefix_limit, shortened},
        timestamp_fields::TimestampField,
    },
    group_link::GroupLink,
    locks::{interval::LockInterval, modes::LockMode},
    reads::{
        commit_search::commit_timestamp,
        fetcher::Fetcher,
        snapshot::{Snapshot, with_changes},
    },
    settings::InjectedKvBug,
    snapshot_pins::SnapshotPin,
    transaction::{held_locks::HeldLocks, lock_fence::LockFences},
    uncommitted::{
        changes::check_sizes,
        checks::Demand,
        private_keys::{PrivateChanges, is_private},
        read_set::ReadSet,
        sorted_keys::{SortedKeys, SpillWriter},
    },
};

/// Number of keys that [`KvTransaction::validate_locked`] compares at once. More could be merged into ranges.
const VALIDATED_KEYS: usize = 1_024;

/// Number of changes beyond which another thread frees them after the commit.
const MAX_FREED_CHANGES: usize = 50_000;

/// A position in a transaction, to which the transaction can return. Returning to an earlier one invalidates
/// it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct KvSavepoint {
    changes: usize,
    private_changes: usize,
    checks: usize,
    locks: u64,
}

/// A transaction. Dropping it rolls it back and releases its locks.
///
/// Reads record nothing. The caller chooses its isolation level by the checks that it adds.
pub struct KvTransaction {
    fetcher: Fetcher,
    id: TransactionId,
    snapshot: u64,
    /// No commit between the snapshot and this timestamp conflicts with the footprint.
    validated_at: u64,
    /// Shared with a thread that reads the history from the disk, for the time of that read.
    footprint: Arc<Footprint>,
    private: PrivateChanges,
    locks: HeldLocks,
}

impl KvTransaction {
    pub(crate) fn new(
        link: Arc<GroupLink>,
        id: TransactionId,
        private: PrivateChanges,
        snapshot: u64,
    ) -> KvTransaction {
        let locks = HeldLocks::new(link.clone(), id);
        KvTransaction {
            fetcher: Fetcher::new(link),
            id,
            snapshot,
            validated_at: snapshot,
            footprint: Arc::default(),
            private,
            locks,
        }
    }

    /// Returns the id, which no other transaction has.
    pub fn id(&self) -> TransactionId {
        self.id
    }

    /// Returns the timestamp of the snapshot, in microseconds since 1970.
    pub fn snapshot_timestamp(&self) -> u64 {
        self.snapshot
    }

    /// Returns `false` if this node knows of no commit after the snapshot.
    pub fn has_later_commits(&self) -> bool {
        self.fetcher.link.node.latest() > self.snapshot
    }

    /// Returns a number for the [metadata](crate::SplitSettings::metadata_end) that this transaction reads, without reading it.
    /// All transactions of this node that get the same number read the same metadata.
    ///
    /// Returns `None` if the transaction has changed metadata, or if a later commit may have done so.
    pub fn metadata_version(&self) -> Option<u64> {
        let node = &self.fetcher.link.node;
        let end = &node.settings.splits.as_ref()?.metadata_end;
        if self.footprint.changes.writes.first_from(&[]).is_some_and(|key| key < &end[..]) {
            return None;
        }

        // A change is noted before it becomes readable, so the note must be loaded last.
        let is_readable = self.snapshot <= node.replica.readable_until();
        let changed_at = node.metadata_changed_at.load(SeqCst);
        (is_readable && changed_at <= self.snapshot).then_some(changed_at)
    }

    /// Returns a transaction that reads what this one reads now, for another thread. It must not lock or commit.
    ///
    /// While it exists, the next change or check of this transaction copies all earlier ones.
    pub fn reader(&self) -> KvTransaction {
        let KvTransaction { id, snapshot, validated_at, .. } = *self;
        let link = self.fetcher.link.clone();
        let footprint = self.footprint.clone();
        let locks = HeldLocks::new(link.clone(), id);
        let private = self.private.reader();
        KvTransaction { locks, fetcher: Fetcher::new(link), id, snapshot, validated_at, footprint, private }
    }

    /// Works like [`KvTransaction::reader`], at the latest snapshot that this node's replica of the first range can read.
    /// Returns `None` if that replica has no commit after the transaction's snapshot.
    pub fn latest_reader(&self) -> Option<KvTransaction> {
        let snapshot = self.fetcher.link.node.replica.newest();
        (snapshot > self.snapshot).then(|| KvTransaction { snapshot, ..self.reader() })
    }

    /// Works like [`KvTransaction::reader`], at the latest snapshot that this node knows of.
    pub fn reader_of_known_commits(&self) -> KvTransaction {
        KvTransaction { snapshot: self.fetcher.link.node.latest().max(self.snapshot), ..self.reader() }
    }

    /// Keeps the current snapshot readable for up to six times [`history_ms`](crate::Settings::history_ms).
    pub fn pin_snapshot(&self) -> SnapshotPin {
        self.fetcher.link.node.locks.pins.pin(self.snapshot)
    }

    fn snapshot(&self, tier: ReadTier) -> Snapshot<'_> {
        self.fetcher.snapshot(self.snapshot, tier)
    }

    /// Returns the footprint for an addition, which the next validation must check from the snapshot on.
    fn extend_footprint(&mut self) -> &mut Footprint {
        self.validated_at = self.snapshot;
        Arc::make_mut(&mut self.footprint)
    }

    /// Returns whether another transaction can change `key`.
    fn is_shared(&self, key: &[u8]) -> bool {
        key.len() <= MAX_KEY_BYTES && !is_private(key) && self.footprint.changes.new_prefix_of(key).is_none()
    }

    /// Returns the value of `key` in the snapshot, with the changes of this transaction.
    ///
    /// # Errors
    /// `WouldBlock` with `ReadTier::Memory`, or if there are several ranges. `SnapshotTooOld` if garbage collection has
    /// passed the snapshot. The errors of [`KvTransaction::fetch_missing`].
    pub fn get(&self, key: &[u8], tier: ReadTier) -> Result<Option<Bytes>, KvError> {
        self.get_from(self.snapshot(tier), key)
    }

    /// Works like [`KvTransaction::get`] for a key that the caller will probably write. The commit then need not read it again.
    pub fn get_for_update(&self, key: &[u8], tier: ReadTier) -> Result<Option<Bytes>, KvError> {
        self.get_from(Snapshot { is_for_update: true, ..self.snapshot(tier) }, key)
    }

    fn get_from(&self, snapshot: Snapshot<'_>, key: &[u8]) -> Result<Option<Bytes>, KvError> {
        if is_private(key) {
            return Ok(self.private.get(key));
        }
        let changes = &self.footprint.changes;
        match changes.new_prefix_of(key) {
            Some(prefix) => changes.new_value(prefix, key, snapshot.tier),
            None => changes.writes.get(key, snapshot.tier)?.map_or_else(|| snapshot.get(key), Ok),
        }
    }

    /// Reads the committed value of a shared key, and ignores this transaction's changes and new prefixes.
    /// A private key is read as by [`KvTransaction::get`].
    pub fn get_committed(&self, key: &[u8], tier: ReadTier) -> Result<Option<Bytes>, KvError> {
        if is_private(key) { Ok(self.private.get(key)) } else { self.snapshot(tier).get(key) }
    }

    /// Returns the value that this transaction has put for `key`. It reads neither the snapshot nor spilled changes.
    pub fn written_value(&self, key: &[u8]) -> Option<&[u8]> {
        self.footprint.changes.get_in_memory(key).flatten()
    }

    /// Returns whether this transaction has put or deleted `key` after the savepoint `since`.
    ///
    /// # Errors
    /// Those of reading spilled changes: `WouldBlock` with `ReadTier::Memory`, or `Failed`.
    pub fn has_changed(&self, key: &[u8], since: KvSavepoint, tier: ReadTier) -> Result<bool, KvError> {
        if is_private(key) {
            return Ok(self.private.position_of(key) >= Some(since.private_changes));
        }
        let changes = &self.footprint.changes;
        Ok(changes.writes.position_of(key, tier)?.or(changes.new_keys.position_of(key, tier)?)
            >= Some(since.changes))
    }

    /// Returns the keys with `from <= key < to` and their values, lazily and in ascending order. The errors
    /// are those of [`KvTransaction::get`]. After an error, the iterator ends.
    pub fn scan<'a>(
        &'a self,
        from: &[u8],
        to: &[u8],
        tier: ReadTier,
    ) -> Result<impl Iterator<Item = Result<(Bytes, Bytes), KvError>> + use<'a>, KvError> {
        self.scan_in(ScanDirection::Forward, from, to, tier)
    }

    /// Works like [`KvTransaction::scan`], in either direction.
    pub fn scan_in<'a>(
        &'a self,
        direction: ScanDirection,
        from: &[u8],
        to: &[u8],
        tier: ReadTier,
    ) -> Result<impl Iterator<Item = Result<(Bytes, Bytes), KvError>> + use<'a>, KvError> {
        let mut keys = if is_private(from) {
            with_changes(direction, self.private.scan(direction, from, to), Box::new(std::iter::empty()))
        } else {
            let stored = self.snapshot(tier).scan(direction, from, to)?;
            with_changes(direction, self.footprint.changes.scan(direction, from, to, tier)?, stored)
        };
        Ok(std::iter::from_fn(move || {
            let found = keys.next();
            if let Some(Err(_)) = found {
                keys = Box::new(std::iter::empty());
            }
            found
        }))
    }

    /// Gets what the last read that has failed with `WouldBlock` needs from another node, so that the caller can repeat it.
    /// Returns `false` if that read has needed nothing of this kind.
    ///
    /// # Errors
    /// `Unavailable` if no leader of a range answers for ten seconds. `Failed` if the range has lost most of its replicas.
    pub async fn fetch_missing(&self) -> Result<bool, KvError> {
        self.fetcher.fetch_missing().await
    }

    /// Demands that no other transaction changes `key` between the snapshot and the commit. Written keys need
    /// no such call. Very many checks are merged into larger ranges, which stay until the transaction ends.
    pub fn check_key(&mut self, key: &[u8]) {
        if self.is_shared(key) {
            self.extend_footprint().checks.add_key(Demand::Unchanged, key);
        }
    }

    /// Like [`KvTransaction::check_key`], for all keys with `from <= key < to`.
    pub fn check_range(&mut self, from: &[u8], to: &[u8]) {
        if !is_private(from) && !self.footprint.changes.is_new(from, to) {
            self.extend_footprint().checks.add_range(shortened(from), shortened(to));
        }
    }

    /// Like [`KvTransaction::check_key`], but only a deletion of `key` is a conflict.
    pub fn check_not_deleted(&mut self, key: &[u8]) {
        if self.is_shared(key) {
            self.extend_footprint().checks.add_key(Demand::NotDeleted, key);
        }
    }

    /// Demands that no other transaction changes what `reads` has, between the snapshot and the commit.
    pub fn check_all(&mut self, reads: &ReadSet) {
        if !reads.is_empty() {
            let Footprint { changes, checks, .. } = self.extend_footprint();
            checks.add_all(&reads.0, |from, to| !changes.is_new(from, to));
        }
    }

    /// Sets `key` to `value`.
    ///
    /// # Errors
    /// `TooLarge` if the key or the value exceeds its limit. Nothing changes then.
    pub fn put(&mut self, key: Vec<u8>, value: Vec<u8>) -> Result<(), KvError> {
        self.set(key, Some(value))
    }

    /// Deletes `key`. Even if the key is absent, this is a deletion for the checks of other transactions.
    ///
    /// # Errors
    /// As for [`KvTransaction::put`].
    pub fn delete(&mut self, key: Vec<u8>) -> Result<(), KvError> {
        self.set(key, None)
    }

    fn set(&mut self, key: Vec<u8>, value: Option<Vec<u8>>) -> Result<(), KvError> {
        if is_private(&key) {
            return check_sizes(&key, value.as_deref().unwrap_or_default())
                .map(|()| self.private.set(key, value));
        }
        self.extend_footprint().changes.set(&key, value.map(Into::into))
    }

    /// Returns the memory that the changes have taken since the last spill, in bytes.
    pub fn bytes_since_spill(&self) -> usize {
        self.footprint.changes.bytes_since_spill()
    }

    /// Moves the changes to files, except those of private keys and below [`lowest_split`](crate::SplitSettings::lowest_split).
    /// Reads of them then need `ReadTier::Disk`. All savepoints stay valid.
    ///
    /// # Errors
    /// Fails if a file cannot be written or read. The transaction then still has all its changes.
    pub fn spill<W: SpillWriter>(&mut self, new_writer: impl Fn() -> W) -> Result<(), W::Error> {
        let from = self.fetcher.link.node.settings.splits.as_ref().map_or(&[][..], |it| &it.lowest_split);
        Arc::make_mut(&mut self.footprint).changes.spill(from, new_writer)
    }

    /// Lets a long or blocked commit fail with `Cancelled`, if `is_cancelled` holds before its decision. After the
    /// decision, the commit succeeds without waiting for its finish.
    ///
    /// While the commit waits for another commit, the argument is the time of that wait so far.
    pub fn cancel_when(&mut self, is_cancelled: impl Fn(Option<Duration>) -> bool + Send + Sync + 'static) {
        if self.has_changes() {
            Arc::make_mut(&mut self.footprint).is_cancelled = Some(Arc::new(is_cancelled));
        }
    }

    /// Lets a full disk accept the commit like one that only deletes keys. The caller knows that its writes serve a
    /// deletion. Has no effect before the first change.
    pub fn count_as_deletion(&mut self) {
        if self.has_changes() {
            Arc::make_mut(&mut self.footprint).counts_as_deletion = true;
        }
    }

    /// Lets the commit add `value` to the end of `queue`. Transactions never conflict because of queues, and cannot read them.
    ///
    /// # Errors
    /// `TooLarge` if the value, or all such values together, exceed their limit.
    pub fn enqueue(&mut self, queue: &[u8], value: Vec<u8>) -> Result<(), KvError> {
        Arc::make_mut(&mut self.footprint).changes.enqueue(queue, value)
    }

    /// Returns the [size](crate::QueueBounds::bytes) that a queue has now on this node, without the values of this transaction.
    pub fn queue_bytes(&self, queue: &[u8]) -> usize {
        self.fetcher.link.node.replica.queue(queue).map_or(0, |bounds| bounds.bytes)
    }

    /// Declares a prefix that has never had keys, and that no other transaction knows before the commit.
    ///
    /// Its keys need no checks or locks, and their total size has no limit. The prefix must be declared
    /// before its first key is written, and must not begin with another new prefix. It must not be used again
    /// after a failed commit, whose keys may still wait for garbage collection.
    pub fn create_prefix(&mut self, prefix: Vec<u8>) {
        if !is_private(&prefix) {
            Arc::make_mut(&mut self.footprint).changes.create_prefix(prefix.into());
        }
    }

    /// Gives a [new prefix](KvTransaction::create_prefix) without keys its content. All `keys` must begin with `prefix`,
    /// and pass [`check_sizes`]. They stay outside of the transaction's memory, and the commit reads them in parts.
    pub fn fill_prefix(&mut self, prefix: Vec<u8>, keys: Arc<dyn SortedKeys>) {
        Arc::make_mut(&mut self.footprint).changes.fill_prefix(prefix.into(), keys);
    }

    /// Declares that nobody uses `prefix` after this commit. Its keys are removed once no snapshot needs
    /// them. Until then, reads still find them, and the checks of other transactions see no change.
    pub fn drop_prefix(&mut self, prefix: Vec<u8>) {
        match is_private(&prefix) {
            true => self.private.drop_prefix(prefix),
            false => Arc::make_mut(&mut self.footprint).changes.drop_prefix(prefix.into()),
        }
    }

    /// Returns the current position.
    pub fn savepoint(&mut self) -> KvSavepoint {
        let Footprint { changes, checks, .. } = &*self.footprint;
        KvSavepoint {
            changes: changes.position(),
            private_changes: self.private.position(),
            checks: checks.position(),
            locks: self.locks.position(),
        }
    }

    /// Undoes the changes, prefixes and checks since `to`, so that a statement can run again. Keeps the
    /// locks.
    pub fn undo(&mut self, to: KvSavepoint) {
        self.undo_changes(to);
        Arc::make_mut(&mut self.footprint).checks.undo(to.checks);
    }

    fn undo_changes(&mut self, to: KvSavepoint) {
        let footprint = Arc::make_mut(&mut self.footprint);
        footprint.changes.undo(to.changes);
        if is_injected!(self.fetcher.link.node.settings.injected_bug, InjectedKvBug::ReviveUndone) {
            footprint.changes.writes.revive_undone();
        }
        self.private.undo(to.private_changes);
    }

    /// Undoes the changes and prefixes since `to`, and releases the locks that were taken since. The checks stay,
    /// because the client has seen what was read. [`KvTransaction::undo`] removes them.
    pub fn roll_back_to(&mut self, to: KvSavepoint) {
        self.undo_changes(to);
        self.release_locks(to);
    }

    /// Releases the locks that were taken since `since`.
    pub fn release_locks(&mut self, since: KvSavepoint) {
        self.locks.release_from(since.locks);
    }

    /// Returns whether the transaction holds `key` in `mode` or a stronger one. A key that nobody else can change counts as held.
    pub fn holds(&self, key: &[u8], mode: LockMode) -> bool {
        self.locks.holds(key, mode) || !self.is_shared(key)
    }

    /// Returns the number of the keys that it has locked.
    pub fn lock_count(&self) -> usize {
        self.locks.count()
    }

    /// Returns whether this node leads. [`KvTransaction::lock`] then usually takes a free lock without waiting.
    pub fn has_local_locks(&self) -> bool {
        self.fetcher.link.node.locks.is_leader()
    }

    /// Returns whether the commit needs a log entry.
    pub fn has_changes(&self) -> bool {
        !self.footprint.changes.is_empty()
    }

    /// Returns whether the commit changes [private keys](crate::PRIVATE_KEYS).
    pub fn has_private_changes(&self) -> bool {
        self.private.position() > 0
    }

    /// Returns the approximate memory use of the changes, checks and locks, in bytes.
    pub fn memory_bytes(&self) -> usize {
        self.footprint.changes.memory_bytes()
            + self.footprint.checks.memory_bytes()
            + self.private.memory_bytes()
            + self.locks.memory_bytes()
            + self.fetcher.memory_bytes()
    }

    /// Takes locks in the given order. Calls must not overlap.
    ///
    /// Afterwards, a validation or a refresh covers every commit of earlier holders, unless the leader has changed since.
    ///
    /// Without `wait`, takes the free locks and returns the keys of the others. The future may be dropped at
    /// any time. Locks only save time: they can be lost, and then the commit may fail with a conflict.
    ///
    /// # Errors
    /// `Deadlock` if waiting would complete a cycle. `TooLarge` if there are too many locks.
    /// `Unavailable` if no leader answers for ten seconds.
    pub async fn lock(&self, locks: &[(Vec<u8>, LockMode)], wait: bool) -> Result<Vec<Vec<u8>>, KvError> {
        self.lock_within(locks, wait, None).await
    }

    /// Declares that the locks of rows protect more than these rows. The commit then fails with a conflict if such a lock may
    /// have been lost, unless it writes all locked rows. This needs the setting [`lock_fence`](crate::Settings::lock_fence).
    ///
    /// The caller must ask for the locks afterwards, even if it holds them.
    /// It must also [check](KvTransaction::check_key) these rows, because a writer that has lost its lock may commit first.
    pub fn rely_on_locks(&self) {
        self.locks.rely_on();
    }

    /// Makes the next call of [`KvTransaction::lock`] ask again for locks that were already granted. They are lost if
    /// the leader has changed.
    pub fn doubt_locks(&self) {
        self.locks.doubt();
    }

    /// Lets the commit fail if it may have lost a lock on which it relies, or on which a later holder has relied.
    async fn check_lock_fence(&mut self) -> Result<(), KvError> {
        if let Some(fences) = LockFences::of(&self.fetcher.link)
            && let Some((fence, granted_at)) =
                self.locks.fence(|key| self.footprint.changes.get_in_memory(key).is_some())
        {
            let [from, to] = fences.pass(fence, granted_at, self.validated_at).await?;
            // The read of the fence covers the time up to `validated_at`, whose history may be gone.
            Arc::make_mut(&mut self.footprint).checks.add_range(&from, &to);
        }
        Ok(())
    }

    /// Works like [`KvTransaction::lock`], but limits the wait for other transactions to `timeout`.
    ///
    /// # Errors
    /// The errors of `lock`, and `LockTimeout` if a wait exceeds `timeout`. Taking free locks does not count as a wait.
    pub async fn lock_within(
        &self,
        locks: &[(Vec<u8>, LockMode)],
        wait: bool,
        timeout: Option<Duration>,
    ) -> Result<Vec<Vec<u8>>, KvError> {
        let shared = locks.iter().filter(|(key, _)| self.is_shared(key));
        let shared = shared.map(|(key, mode)| (&key[..], *mode)).collect();
        self.locks.acquire(shared, wait, timeout).await
    }

    /// Lets the next validation or refresh cover every commit that was acknowledged before the call. The snapshot stays.
    ///
    /// # Errors
    /// `Unavailable` if no leader answers for ten seconds.
    pub async fn barrier(&mut self) -> Result<(), KvError> {
        self.fetcher.link.learn_latest().await
    }

    /// Compares the checks and changes with the commits that this node knows of. The snapshot stays.
    ///
    /// # Errors
    /// `Conflict`, or `SnapshotTooOld` if there is something to compare and the history is gone.
    pub async fn validate(&mut self) -> Result<(), KvError> {
        self.validated_at = validate(
            &self.fetcher.link,
            &self.footprint,
            (self.validated_at, self.fetcher.link.node.latest()),
        )
        .await?;
        Ok(())
    }

    /// Fails if a commit since the snapshot has made a change that one of `locks` waits for. Unlike a check, this
    /// demands nothing of later commits. A lock of a table covers all keys that begin with its key.
    ///
    /// # Errors
    /// Those of [`KvTransaction::validate`].
    pub async fn validate_locked(&mut self, locks: &[(Vec<u8>, LockMode)]) -> Result<(), KvError> {
        let latest = self.fetcher.link.node.latest();
        if latest == self.snapshot {
            return Ok(());
        }
        for part in locks.chunks(VALIDATED_KEYS) {
            let mut footprint = Footprint::default();
            for (key, mode) in part {
                if mode.is_of_table() {
                    footprint.checks.add_range(key, &prefix_limit(key));
                    continue;
                } else if *mode == LockMode::Interval {
                    let interval = LockInterval::of_lock(key, *mode);
                    let (from, to) = interval.bounds();
                    footprint.checks.add_range(from, &to);
                    continue;
                }
                let demand = if matches!(mode, LockMode::KeyShare | LockMode::Presence) {
                    Demand::NotDeleted
                } else {
                    Demand::Unchanged
                };
                footprint.checks.add_key(demand, key);
            }
            validate(&self.fetcher.link, &Arc::new(footprint), (self.snapshot, latest)).await?;
        }
        Ok(())
    }

    /// Fails if a commit since the snapshot that this node knows of has changed one of the `reads`.
    ///
    /// # Errors
    /// Those of [`KvTransaction::validate`].
    pub async fn validate_reads(&mut self, reads: ReadSet) -> Result<(), KvError> {
        let link = &self.fetcher.link;
        let footprint = Arc::new(Footprint { checks: reads.0, ..Footprint::default() });
        validate(link, &footprint, (self.snapshot, link.node.latest())).await.map(drop)
    }

    /// Validates the transaction, and moves its snapshot to the latest one that this node knows of.
    ///
    /// # Errors
    /// Those of [`KvTransaction::validate`]. The snapshot then stays.
    pub async fn refresh(&mut self) -> Result<(), KvError> {
        self.validate().await?;
        self.snapshot = self.validated_at;
        self.fetcher.clear();
        Ok(())
    }

    /// Commits the transaction and releases its locks. A transaction without changes always succeeds.
    ///
    /// Dropping the future releases the locks at once, although the commit may still take effect.
    ///
    /// # Errors
    /// After every error except `OutcomeUnknown`, the transaction has had no effect and never will.
    pub fn commit(mut self) -> BoxFuture<'static, Result<(), KvError>> {
        Box::pin(async move {
            if self.has_changes() || self.footprint.request.is_some() {
                self.check_lock_fence().await?;
                let link = &self.fetcher.link;
                if self.footprint.changes.writes.has_runs() && !self.footprint.may_be_large(link) {
                    Box::pin(read_back_writes(link, &mut self.footprint)).await?;
                } else if self.footprint.changes.writes.has_runs() {
                    self.footprint = Box::pin(without_spilled_checks(link, self.footprint)).await?;
                }
                let footprint = &self.footprint;
                let has_released = Committer::new(link, self.id, footprint, self.validated_at).commit().await;
                // A commit with an unknown outcome may still arrive. The expiry of its locks raises the fence against it.
                if matches!(has_released, Ok(true) | Err(KvError::OutcomeUnknown(_))) {
                    self.locks.skip_release();
                }
                has_released?;
            }
            if self.footprint.changes.position() > MAX_FREED_CHANGES {
                let store = self.fetcher.link.node.replica.store();
                let footprint = self.footprint;
                drop(self.locks);
                // Without a thread, this task frees them.
                let _ = read_blocking(&store, move |_| drop(footprint)).await;
            }
            self.private.commit();
            Ok(())
        })
    }

    /// Commits a transaction that has a [fence](crate::KvClient::decide), and returns its timestamp. The commit also puts the
    /// timestamp into `fields`, each of which follows a key that the transaction has put outside of new prefixes.
    ///
    /// The placeholder in a key must be that of a timestamp below 2^62, which no commit will reach.
    ///
    /// # Errors
    /// Those of [`KvTransaction::commit`].
    pub async fn commit_timed(mut self, mut fields: Vec<(Vec<u8>, TimestampField)>) -> Result<u64, KvError> {
        fields.sort_unstable();
        Arc::make_mut(&mut self.footprint).fields = fields;
        let link = self.fetcher.link.clone();
        let id = self.id;
        let after = self.validated_at;
        self.commit().await?;
        commit_timestamp(&link, id, after).await
    }

    /// Commits the transaction only if the [deciding group](api::DecidingGroup) accepts and executes `request`.
    /// The store must have [`splits`](crate::Settings::splits).
    ///
    /// # Errors
    /// Those of [`KvTransaction::commit`]. `Conflict` also if that group refuses.
    pub async fn commit_if(mut self, request: Bytes) -> Result<(), KvError> {
        Arc::make_mut(&mut self.footprint).request = Some(request);
        self.commit().await
    }
}

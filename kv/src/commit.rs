//! Coordinates the commit of a transaction, and makes new attempts until the outcome is known.
//!
//! The coordinator is the transaction's own node, and stores nothing. An *attempt* usually has one entry for each of its
//! ranges. One of these entries is the decision. A new attempt begins only when the last one can no longer commit.
//!
//! For example, a transfer changes the ranges 1 and 2. Range 2 prepares, range 1 commits, and the client gets its
//! answer. If the answer of range 1 is lost, the coordinator proposes an `Outcome` entry there. That entry finds the
//! commit, or records that this attempt is aborted.
//!
//! Read this module first, then [`attempt`]. [`footprint`] compares the transaction with the commits of others.
//! [`large_writes`] sends the writes that do not fit into one entry, and [`loads`] the keys under new prefixes.

pub(crate) mod attempt;
pub(crate) mod footprint;
mod large_writes;
mod loads;
mod parts;

use std::{pin::pin, sync::Arc, time::Duration};

use api::{ReadError, ReadTier};
use bytes::Bytes;
use core_types::{Error, ErrorKind, is_injected};
use futures_util::future::select;
use replicated_state::read_blocking;
use runtime::{Entropy, time};

use crate::{
    commit::{
        attempt::{Attempt, LoadedKeys},
        footprint::{Footprint, validate},
        large_writes::LargeWrites,
        parts::PartLimits,
    },
    error::KvError,
    formats::{
        calls::MetadataUse,
        entry::{Commit, Span, Verdict},
        records::{AttemptId, MAX_KEY_BYTES, RangeId, TransactionId, current_key},
        timestamp_fields::possible_keys,
    },
    group_link::{GroupLink, Patience},
    local_node::LocalNode,
    ranges::{Range, RangeMap},
    settings::InjectedKvBug,
    uncommitted::{
        changes::Changes,
        checks::Demand,
        write_map::{FRAMING_BYTES, WriteMap},
    },
};

/// Size of the changes in one entry, and of each kind of checks, in bytes. Applying an entry delays the next sync of all
/// protocols.
const PART_BYTES: usize = 1 << 20;

/// Size below which smaller parts do not help an entry to fit into a log record, in bytes.
const MIN_PART_BYTES: usize = 256;

/// Number of written keys up to which the committing task itself reads their versions ahead.
const MAX_PROBED_KEYS: usize = 128;

/// Clamps the maximum of the random backoff that [`random_pause`] chooses.
const RANDOM_PAUSES: (Duration, Duration) = (Duration::from_millis(5), Duration::from_secs(1));

/// A decided commit counts as large if its writes are not all applied after this many microseconds.
const LONG_FINISH_US: u64 = 2_000_000;
/// Limits the wait for a large commit, which cannot finish while one of its ranges is unavailable.
const MAX_LARGE_WAIT: Duration = Duration::from_mins(10);
/// Time between two checks for a cancel while a large commit is finished.
const CANCEL_INTERVAL: Duration = Duration::from_millis(100);

/// Age of the checks from which they are compared with a leader's commits first, in microseconds. Its entry then reads less history.
const MAX_CHECK_AGE_US: u64 = 100_000;
/// Number of times that a commit with merged checks is proposed again after a conflict that may be false.
const MAX_FALSE_CONFLICTS: u32 = 8;

/// Maximum size of the writes of a commit with timestamp fields, in bytes. Such a commit is never prepared in parts.
const MAX_FILLED_BYTES: usize = 8 << 20;
/// Maximum number of the writes of a commit with timestamp fields.
const MAX_FILLED_KEYS: usize = 80_000;

/// Brings spilled writes back into memory, for a commit that must have them in one entry.
pub(crate) async fn read_back_writes(
    link: &GroupLink,
    footprint: &mut Arc<Footprint>,
) -> Result<(), KvError> {
    let limits = PartLimits::of_writes(&Range::WHOLE, MAX_FILLED_KEYS + 1, MAX_FILLED_BYTES);
    let part = limits.read(link, footprint).await?;
    check_filled_size(part.changes.len(), part.bytes)?;
    let writes = &mut Arc::make_mut(footprint).changes.writes;
    *writes = WriteMap::default();
    part.writes().into_iter().for_each(|(key, value)| writes.set(key.into(), 0, value.map(Into::into)));
    Ok(())
}

/// Removes the checks of keys that have spilled writes. Entries would merge them into ranges, which block other writers.
pub(crate) async fn without_spilled_checks(
    link: &GroupLink,
    mut footprint: Arc<Footprint>,
) -> Result<Arc<Footprint>, KvError> {
    let remove = move |_: &dyn Fn() -> bool| {
        let Footprint { changes, checks, .. } = Arc::make_mut(&mut footprint);
        checks.remove_keys(|key| matches!(changes.writes.position_of(key, ReadTier::Disk), Ok(Some(_))));
        footprint
    };
    Ok(read_blocking(&link.node.replica.store(), remove).await?)
}

fn check_filled_size(keys: usize, bytes: usize) -> Result<(), KvError> {
    if bytes > MAX_FILLED_BYTES || keys > MAX_FILLED_KEYS {
        return Err(KvError::TooLarge(format!(
            "a transaction that writes its commit timestamp may write at most {MAX_FILLED_KEYS} rows and index entries, with {MAX_FILLED_BYTES} bytes"
        )));
    }
    Ok(())
}

impl Footprint {
    /// Returns whether the commit may be prepared in parts. This requires a store that can split, because only such a
    /// store cleans up the parts of abandoned commits.
    pub(crate) fn may_be_large(&self, link: &GroupLink) -> bool {
        link.splits().is_some() && self.fields.is_empty()
    }

    /// Fails if the commit has timestamp fields, and is too large or could put a key into the wrong range.
    fn check_fields(&self, map: &RangeMap, checked_at: u64) -> Result<(), KvError> {
        let writes = &self.changes.writes;
        if !self.fields.is_empty() {
            check_filled_size(writes.count_in_memory(), writes.entry_bytes())?;
        }
        let is_divided = |span: &Span<Bytes>| map.of_key(&span.from, checked_at).limit() < &span.to[..];
        if !map.is_empty() && possible_keys(&self.borrowed_fields(), checked_at).iter().any(is_divided) {
            let message = "a key cannot get the commit timestamp while a range begins at a later time";
            return Err(KvError::TooLarge(message.into()));
        }
        Ok(())
    }

    /// Lets this node's replicas keep the versions of the written keys. Returns `false` if one of them needs the disk.
    fn read_written_keys_ahead(&self, node: &LocalNode) -> bool {
        let map = node.replica.map();
        self.changes.writes.in_memory(&[]).all(|(key, _)| {
            let replica = node.replica_of(map.of_key(key, u64::MAX).id);
            replica.is_none_or(|replica| replica.get_ahead(&current_key(key), ReadTier::Memory).is_ok())
        })
    }

    /// Reads the written keys of which this node has a replica.
    fn read_written_keys(&self, node: &LocalNode) -> Result<(), ReadError> {
        for range in self.ranges(&node.replica.map(), u64::MAX) {
            let Some(replica) = node.replica_of(range.id) else { continue };
            let written =
                self.changes.writes.in_memory(&range.start).take_while(|(key, _)| range.contains(key));
            let keys = Vec::from_iter(written.map(|(key, _)| current_key(key)));
            replica.store().get_many(&Vec::from_iter(keys.iter().map(Vec::as_slice)))?;
        }
        Ok(())
    }
}

/// Commits one transaction.
pub(crate) struct Committer<'a> {
    link: &'a Arc<GroupLink>,
    footprint: &'a Arc<Footprint>,
    attempt: AttemptId,
    checked_at: u64,
    /// Starts at [`PART_BYTES`], and shrinks if the log's records are smaller.
    part_bytes: usize,
    /// `None` while the new keys are part of the commit's entry.
    loaded: Option<Vec<LoadedKeys<'a>>>,
}

/// Holds an attempt, and the facts that decide how to repeat it after a failure.
struct Plan {
    attempt: Attempt,
    /// The ranges that get the writes in parts. Empty unless the commit is large.
    large_ranges: Vec<Range>,
    has_merged_checks: bool,
    /// Size of the largest part of the entry that a smaller `part_bytes` would shrink.
    shrinkable_bytes: usize,
}

impl<'a> Committer<'a> {
    /// Prepares the commit of a transaction that has no conflicts up to the timestamp `checked_at`.
    pub(crate) fn new(
        link: &'a Arc<GroupLink>,
        transaction: TransactionId,
        footprint: &'a Arc<Footprint>,
        checked_at: u64,
    ) -> Committer<'a> {
        let attempt = AttemptId { transaction, number: 0 };
        Committer { link, footprint, attempt, checked_at, part_bytes: PART_BYTES, loaded: None }
    }

    /// Returns whether the entry of the decision has released the transaction's locks.
    pub(crate) async fn commit(mut self) -> Result<bool, KvError> {
        let node = &*self.link.node;
        self.warm_cache().await;
        let _running = node.running_commits.clone();
        let mut patience = None::<Patience<'_>>;
        let mut false_conflicts = 0;
        let mut was_blocked = false;
        let mut load_pin = None;
        let mut waits_since = None;
        loop {
            if self.attempt.number > 0 {
                self.footprint.check_cancel()?;
            }
            if was_blocked {
                // The ranges or the metadata may have changed.
                self.link.learn_latest().await?;
            }
            // Replicas then have to check only the commits that are in flight now.
            let until = if was_blocked { node.latest() } else { self.cheap_validation_end() };
            self.checked_at = validate(self.link, self.footprint, (self.checked_at, until)).await?;
            self.link.make_readable(&node.replica, self.checked_at).await?;
            let map = node.replica.map();
            self.footprint.check_fields(&map, self.checked_at)?;
            if self.loaded.is_none() && self.needs_loads(&map) {
                // Until the commit ends, the pin keeps the loaded keys and the history of their time.
                load_pin.replace(node.locks.pins.pin(self.checked_at));
                self.loaded = Some(Box::pin(self.load_prefixes()).await?);
                // The entries may have followed a split.
                was_blocked = node.replica.has_splits();
                continue;
            }
            self.attempt.number += 1;
            let Plan { attempt, large_ranges, has_merged_checks, shrinkable_bytes } = self.next_attempt(&map);
            let releases_locks = attempt.decision.0 == RangeId::FIRST && !self.prepares_all();
            let began = node.clock.time_since_boot();
            let result = match large_ranges.is_empty() {
                true => attempt.run(self.link).await?,
                false => Box::pin(self.run_large(attempt, &large_ranges)).await?,
            };
            was_blocked = result == Ok(Verdict::Aborted);
            let mut jitter = Duration::ZERO;
            let cause = match result {
                Ok(Verdict::Conflict) if has_merged_checks && false_conflicts < MAX_FALSE_CONFLICTS => {
                    false_conflicts += 1;
                    continue;
                }
                Ok(Verdict::Aborted) => {
                    let now = node.clock.time_since_boot();
                    // The first refusal may only mean that the ranges or the metadata have changed.
                    let waited = waits_since.map(|since| now - since);
                    waits_since.get_or_insert(now);
                    self.footprint.check_wait(waited)?;
                    jitter = random_pause(&node.entropy, now - began);
                    if let Some(patience) = &mut patience
                        && waited < Some(MAX_LARGE_WAIT)
                        && self.may_wait_for_large()
                    {
                        patience.renew();
                    }
                    Error::busy(
                        "a split, or a transaction whose commit is under way, has locked the same data",
                    )
                }
                Ok(verdict) => return result_of(verdict).map(|()| releases_locks),
                Err(cause) if cause.kind == ErrorKind::Invalid => {
                    self.shrink_parts(shrinkable_bytes, cause)?;
                    continue;
                }
                Err(cause) => cause,
            };
            patience
                .get_or_insert_with(|| Patience::new(&node.clock))
                .pause_with_jitter(cause, jitter)
                .await?;
        }
    }

    /// Returns whether another large commit is under way, which may take minutes. Others usually wait for its row
    /// locks. But a restart, a new leader or a late cancel ends these locks before its intents.
    fn may_wait_for_large(&self) -> bool {
        let first = &self.link.node.replica;
        // Two large commits that are not decided could wait for each other for ever.
        let is_preparing = !self.is_large() && first.prepared().iter().any(|part| part.intents.is_some());
        let long_ago_us = match self.link.node.time_ahead() {
            // The timestamps do not show the age of a decision then.
            Some(_) => u64::MAX,
            None => self.link.node.clock.wall_micros().saturating_sub(LONG_FINISH_US),
        };
        let finishing = first.decisions(|_, it| {
            !it.is_pending && it.timestamp < long_ago_us && it.participants.contains(&RangeId::FIRST)
        });
        // Only a wait that the caller can end may be long.
        self.footprint.is_cancelled.is_some() && (is_preparing || !finishing.is_empty())
    }

    /// Runs the attempt of a large commit, and waits until its writes are applied, or until it is cancelled.
    async fn run_large(&self, attempt: Attempt, ranges: &[Range]) -> Result<Result<Verdict, Error>, KvError> {
        let Committer { link, footprint, attempt: id, checked_at, part_bytes, .. } = *self;
        // The decision needs the history of the time that the entries take.
        let _pin = link.node.locks.pins.pin(checked_at);
        let participants = Vec::from_iter(attempt.prepares.iter().map(|(range, _)| *range));
        let writes = LargeWrites { link, footprint, attempt: id, checked_at, part_bytes, ranges };
        let result = attempt.run_with(link, writes.prepare(&participants)).await?;
        if let Some(decision) = link.node.replica.decision(id).filter(|_| result == Ok(Verdict::Done)) {
            let cancelled = async {
                while footprint.check_cancel().is_ok() {
                    time::sleep(CANCEL_INTERVAL).await;
                }
            };
            // After a failure or a cancel, the leader of the first range still finishes.
            select(pin!(cancelled), pin!(link.finish(id, &decision))).await;
        }
        Ok(result)
    }

    /// Returns whether the writes need several entries.
    fn is_large(&self) -> bool {
        let settings = &self.link.node.settings;
        let changes = &self.footprint.changes;
        let count = changes.writes.count_in_memory();
        let is_too_long =
            count > 0 && changes.writes.entry_bytes() + changes.enqueued_bytes > self.part_bytes;
        self.footprint.may_be_large(self.link)
            && (count > settings.part_keys || is_too_long || changes.writes.has_runs())
    }

    fn prepares_all(&self) -> bool {
        self.footprint.request.is_some() || self.is_large()
    }

    /// Returns the timestamp up to which a validation asks no leader, unless the checks are so old that it should.
    fn cheap_validation_end(&self) -> u64 {
        let node = &self.link.node;
        let latest = self.link.node.latest();
        if !node.replica.has_splits() || latest > self.checked_at + MAX_CHECK_AGE_US {
            return latest;
        }
        let ranges = self
            .footprint
            .ranges(&node.replica.map(), latest)
            .into_iter()
            .map(|range| range.id)
            .chain([RangeId::FIRST]);
        ranges
            .map(|range| node.replica_of(range).map_or(0, |replica| replica.readable_until()))
            .fold(latest, u64::min)
    }

    /// Returns whether the new keys must be written before the commit. Readers do not find them in a prepared part.
    fn needs_loads(&self, map: &RangeMap) -> bool {
        let Changes { new_keys, filled, .. } = &self.footprint.changes;
        let max_bytes = if map.is_empty() && !self.prepares_all() { self.part_bytes } else { 0 };
        new_keys.entry_bytes() > max_bytes || new_keys.has_runs() || !filled.is_empty()
    }

    /// Reads the versions that the commit replaces, so that applying it does not wait for this node's disk.
    async fn warm_cache(&self) {
        let node = &self.link.node;
        if self.is_large() {
            return;
        }
        if self.footprint.changes.writes.count_in_memory() > MAX_PROBED_KEYS
            || !self.footprint.read_written_keys_ahead(node)
        {
            let store = node.replica.store();
            let node = node.clone();
            let footprint = self.footprint.clone();
            // After a failure, the entry reads the versions itself.
            let _ = read_blocking(&store, move |_| footprint.read_written_keys(&node)).await;
        }
    }

    /// Called when an entry with a part of `bytes` bytes did not fit into a log record.
    fn shrink_parts(&mut self, bytes: usize, cause: Error) -> Result<(), KvError> {
        self.part_bytes = self.part_bytes.min(bytes) / 2;
        if self.part_bytes < MIN_PART_BYTES { Err(KvError::TooLarge(cause.message.into())) } else { Ok(()) }
    }

    /// Returns the new prefixes that the transaction has not dropped again.
    fn created(&self) -> impl Iterator<Item = &'a [u8]> + use<'a> {
        let changes = &self.footprint.changes;
        changes.created.difference(&changes.dropped).map(|prefix| &**prefix)
    }

    fn new_keys(&self, prefix: &'a [u8]) -> impl Iterator<Item = (&'a [u8], &'a [u8])> + use<'a> {
        let from_prefix = self.footprint.changes.new_keys.in_memory(prefix);
        let within = from_prefix.take_while(move |(key, _)| key.starts_with(prefix));
        within.filter_map(|(key, value)| Some((key, value?)))
    }

    fn next_attempt(&self, map: &RangeMap) -> Plan {
        let Footprint { changes, checks, request, .. } = &**self.footprint;
        let is_large = self.is_large();
        let mut lists = [Demand::Unchanged, Demand::NotDeleted]
            .map(|demand| checks.spans(demand, |key| self.footprint.is_written(key)));
        let mut has_merged_checks = false;
        let mut shrinkable_bytes = 0;
        for list in &mut lists {
            has_merged_checks |= list.shrink(FRAMING_BYTES, self.part_bytes);
            shrinkable_bytes = list.bytes(FRAMING_BYTES).max(shrinkable_bytes);
        }
        let mut loaded = self.loaded.clone().unwrap_or_default();
        if is_injected!(self.link.node.settings.injected_bug, InjectedKvBug::CheckOneLoad) {
            loaded.dedup_by_key(|keys| keys.prefix);
        }
        let has_loads = |prefix: &&[u8]| loaded.binary_search_by_key(prefix, |keys| keys.prefix).is_ok();
        let mut commit = Commit {
            attempt: self.attempt,
            time_us: self.link.node.time_us(),
            checked_at: self.checked_at,
            unchanged: lists[0].spans(),
            not_deleted: lists[1].spans(),
            writes: Vec::new(),
            fields: self.footprint.borrowed_fields(),
            created: self.created().filter(|prefix| !has_loads(prefix)).map(|prefix| (prefix, 0)).collect(),
            new_keys: Vec::new(),
            dropped: changes.dropped.difference(&changes.created).map(|prefix| &**prefix).collect(),
            enqueued: changes.enqueued.iter().map(|(queue, value)| (&**queue, &**value)).collect(),
            participants: Vec::new(),
            split: None,
            is_large,
            request: request.as_deref(),
        };
        if !is_large {
            commit.writes = changes.writes.in_memory(&[]).collect();
        }
        if self.link.splits().is_some() {
            shrinkable_bytes = shrinkable_bytes.max(changes.writes.entry_bytes());
        }
        // No key begins with a longer prefix.
        commit.created.retain(|(prefix, _)| prefix.len() <= MAX_KEY_BYTES);
        commit.dropped.retain(|prefix| prefix.len() <= MAX_KEY_BYTES);
        if self.loaded.is_none() {
            commit.new_keys = self.created().flat_map(|prefix| self.new_keys(prefix)).collect();
            shrinkable_bytes = shrinkable_bytes.max(changes.new_keys.entry_bytes());
        }
        let metadata_end = self.link.node.settings.metadata_end();
        let large_ranges = if is_large { self.footprint.ranges(map, self.checked_at) } else { Vec::new() };
        let writes_under = |prefix| commit.writes.first().is_some_and(|(key, _)| key.starts_with(prefix));
        let raises_fence = self.link.node.settings.lock_fence.is_some_and(writes_under);
        let attempt = if self.prepares_all() {
            let metadata = MetadataUse::of_writes(changes.writes.first_from(&[]), metadata_end);
            // The `Extend` entries add the data. Those that only delete are accepted although the disk is full.
            let frees_memory = is_large && changes.enqueued.is_empty();
            Attempt::preparing_all(map, (commit, &loaded), &large_ranges, metadata, frees_memory)
        } else if raises_fence || self.footprint.counts_as_deletion {
            // A deletion that frees the disk needs locks, and gets them only after the fence is raised.
            Attempt::new(map, (commit, &loaded), changes.has_new_keys(), metadata_end).despite_full_disk()
        } else {
            Attempt::new(map, (commit, &loaded), changes.has_new_keys(), metadata_end)
        };
        Plan { attempt, large_ranges, has_merged_checks, shrinkable_bytes }
    }
}

/// Returns a random backoff for a commit attempt that ran for `attempt_time` and aborted on another transaction's locks.
///
/// In two-phase commit, two transactions can each lock a range that the other needs, and then both abort. To end this
/// livelock, their retries must not overlap. So the backoff grows with the attempt, which slow disks and links prolong.
fn random_pause(entropy: &Entropy, attempt_time: Duration) -> Duration {
    let limit = (4 * attempt_time).clamp(RANDOM_PAUSES.0, RANDOM_PAUSES.1);
    Duration::from_micros(entropy.below(limit.as_micros() as u64))
}

fn result_of(verdict: Verdict) -> Result<(), KvError> {
    match verdict {
        Verdict::Done => Ok(()),
        Verdict::Conflict | Verdict::Aborted => Err(KvError::Conflict),
        Verdict::TooOld => Err(KvError::SnapshotTooOld),
        Verdict::Malformed | Verdict::Late | Verdict::Fenced | Verdict::Pending => {
            Err(KvError::Failed(Error::bug("the group has rejected an entry as malformed")))
        }
    }
}

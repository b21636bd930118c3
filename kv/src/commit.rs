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
//! [`large_writes`] sends the writes that do not fit into one entry.

pub(crate) mod attempt;
pub(crate) mod footprint;
mod large_writes;

use std::{collections::BTreeMap, ops::Bound, sync::Arc, time::Duration};

use api::{ReadError, ReadTier, ScanDirection};
use bytes::Bytes;
use core_types::{Error, ErrorKind};
use replicated_state::read_blocking;
use runtime::time;

use crate::{
    commit::{
        attempt::Attempt,
        footprint::{Footprint, validate},
        large_writes::LargeWrites,
    },
    error::KvError,
    formats::{
        calls::MetadataUse,
        entry::{Commit, Entry, Load, Span, Verdict},
        records::{AttemptId, MAX_KEY_BYTES, RangeId, TransactionId, current_key, prefix_limit},
        timestamp_fields::possible_keys,
    },
    group_link::{GroupLink, Patience, with_patience},
    local_node::LocalNode,
    ranges::{Range, RangeMap},
    uncommitted::{
        changes::{Changes, FRAMING_BYTES},
        checks::Demand,
    },
};

/// Size of the changes in one entry, and of each kind of checks, in bytes. Applying an entry delays the next sync of all
/// protocols.
const PART_BYTES: usize = 1 << 20;

/// Size below which smaller parts do not help an entry to fit into a log record, in bytes.
const MIN_PART_BYTES: usize = 256;

/// Number of written keys up to which the committing task itself tests whether their versions are in memory.
const MAX_PROBED_KEYS: usize = 128;

/// Maximum pause after an attempt that has met prepared locks, in microseconds.
const MAX_RANDOM_PAUSE_US: u64 = 5_000;

/// Age of the checks from which they are compared with a leader's commits first, in microseconds. Its entry then reads less history.
const MAX_CHECK_AGE_US: u64 = 100_000;
/// Number of times that a commit with merged checks is proposed again after a conflict that may be false.
const MAX_FALSE_CONFLICTS: u32 = 8;

/// Maximum size of the writes of a commit with timestamp fields, in bytes. Such a commit is never prepared in parts.
const MAX_FILLED_BYTES: usize = 8 << 20;
/// Maximum number of the writes of a commit with timestamp fields.
const MAX_FILLED_KEYS: usize = 80_000;

/// The keys and values of one `Load` entry, and their size including the first key that is left for the next entry.
type Part = (Vec<(Bytes, Bytes)>, usize);

impl Footprint {
    /// Returns the next keys of a new prefix, from the key `from` on: as many as fit into `part_bytes`, but at least one.
    fn next_part(
        &self,
        prefix: &[u8],
        from: &[u8],
        part_bytes: usize,
        tier: ReadTier,
    ) -> Result<Part, KvError> {
        let end = prefix_limit(prefix);
        let mut part = Vec::new();
        let mut bytes = 0;
        for found in self.changes.range(ScanDirection::Forward, from, &end, tier)? {
            let (key, Some(value)) = found? else { continue };
            bytes += FRAMING_BYTES + key.len() + value.len();
            if bytes > part_bytes && !part.is_empty() {
                break;
            }
            part.push((key, value));
        }
        Ok((part, bytes))
    }

    /// Fails if the commit has timestamp fields, and is too large or could put a key into the wrong range.
    fn check_fields(&self, map: &RangeMap, checked_at: u64) -> Result<(), KvError> {
        let writes = &self.changes.writes;
        if !self.fields.is_empty()
            && (writes.entry_bytes > MAX_FILLED_BYTES || writes.values.len() > MAX_FILLED_KEYS)
        {
            return Err(KvError::TooLarge(format!(
                "a transaction that writes its commit timestamp may write at most {MAX_FILLED_KEYS} rows and index entries, with {MAX_FILLED_BYTES} bytes"
            )));
        }
        let is_divided = |span: &Span<Bytes>| map.of_key(&span.from, checked_at).limit() < &span.to[..];
        if !map.is_empty() && possible_keys(&self.borrowed_fields(), checked_at).iter().any(is_divided) {
            let message = "a key cannot get the commit timestamp while a range begins at a later time";
            return Err(KvError::TooLarge(message.into()));
        }
        Ok(())
    }

    /// Reads the written keys of which this node has a replica.
    fn read_written_keys(&self, node: &LocalNode, tier: ReadTier) -> Result<(), ReadError> {
        let map = node.replica.map();
        self.changes.writes.values.keys().try_for_each(|key| {
            match node.replica_of(map.of_key(key, u64::MAX).id) {
                Some(replica) => replica.get(&current_key(key), tier).map(drop),
                None => Ok(()),
            }
        })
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
    /// Number of `Load` entries of each prefix. `None` while the new keys are part of the commit's entry.
    loaded: Option<BTreeMap<&'a [u8], u64>>,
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
        let mut patience = None;
        let mut false_conflicts = 0;
        let mut was_blocked = false;
        loop {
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
                // The next validation needs the history of the time that the entries take.
                let _pin = node.locks.pins.pin(self.checked_at);
                self.loaded = Some(Box::pin(self.load_prefixes()).await?);
                // The entries may have followed a split.
                was_blocked = node.replica.has_splits();
                continue;
            }
            self.attempt.number += 1;
            let Plan { attempt, large_ranges, has_merged_checks, shrinkable_bytes } = self.next_attempt(&map);
            let releases_locks = attempt.decision.0 == RangeId::FIRST && !self.prepares_all();
            let result = match large_ranges.is_empty() {
                true => attempt.run(self.link).await?,
                false => Box::pin(self.run_large(attempt, &large_ranges)).await?,
            };
            was_blocked = result == Ok(Verdict::Aborted);
            let cause = match result {
                Ok(Verdict::Conflict) if has_merged_checks && false_conflicts < MAX_FALSE_CONFLICTS => {
                    false_conflicts += 1;
                    continue;
                }
                Ok(Verdict::Aborted) => {
                    // Two transactions that have blocked each other must not try again at the same time.
                    time::sleep(Duration::from_micros(node.entropy.below(MAX_RANDOM_PAUSE_US))).await;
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
            patience.get_or_insert_with(|| Patience::new(&node.clock)).pause(cause).await?;
        }
    }

    /// Runs the attempt of a large commit, and waits until its writes are applied. Only then may others take its row locks.
    async fn run_large(&self, attempt: Attempt, ranges: &[Range]) -> Result<Result<Verdict, Error>, KvError> {
        let Committer { link, footprint, attempt: id, checked_at, part_bytes, .. } = *self;
        // The decision needs the history of the time that the entries take.
        let _pin = link.node.locks.pins.pin(checked_at);
        let participants = Vec::from_iter(attempt.prepares.iter().map(|(range, _)| *range));
        let writes = LargeWrites { link, footprint, attempt: id, checked_at, part_bytes, ranges };
        let result = attempt.run_with(link, writes.prepare(&participants)).await?;
        if let Some(decision) = link.node.replica.decision(id).filter(|_| result == Ok(Verdict::Done)) {
            // After a failure, the leader of the first range still finishes.
            link.finish(id, &decision).await;
        }
        Ok(result)
    }

    /// Returns whether the writes need several entries. Only a store that may have several ranges ends orphans.
    fn is_large(&self) -> bool {
        let settings = &self.link.node.settings;
        let changes = &self.footprint.changes;
        let count = changes.writes.values.len();
        let is_too_long = count > 0 && changes.writes.entry_bytes + changes.enqueued_bytes > self.part_bytes;
        settings.splits.is_some()
            && self.footprint.fields.is_empty()
            && (count > settings.part_keys || is_too_long)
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
        new_keys.entry_bytes > max_bytes || !filled.is_empty()
    }

    /// Reads the versions that the commit replaces, so that applying it does not wait for this node's disk.
    async fn warm_cache(&self) {
        let node = &self.link.node;
        if self.is_large() {
            return;
        }
        if self.footprint.changes.writes.values.len() > MAX_PROBED_KEYS
            || self.footprint.read_written_keys(node, ReadTier::Memory).is_err()
        {
            let store = node.replica.store();
            let node = node.clone();
            let footprint = self.footprint.clone();
            // After a failure, the entry reads the versions itself.
            let _ = read_blocking(&store, move |_| footprint.read_written_keys(&node, ReadTier::Disk)).await;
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
        let values = &self.footprint.changes.new_keys.values;
        let from_prefix = values.range::<[u8], _>((Bound::Included(prefix), Bound::Unbounded));
        let within = from_prefix.take_while(move |(key, _)| key.starts_with(prefix));
        within.filter_map(|(key, value)| Some((&**key, value.as_deref()?)))
    }

    /// Writes all new keys in `Load` entries. Returns the number of entries of each prefix.
    async fn load_prefixes(&mut self) -> Result<BTreeMap<&'a [u8], u64>, KvError> {
        let mut loaded = BTreeMap::new();
        for prefix in self.created().collect::<Vec<_>>() {
            let mut part = 0;
            let mut from = prefix.to_vec();
            loop {
                let (keys, bytes) = self.read_part(prefix, &from).await?;
                let Some((last, _)) = keys.last() else { break };
                let new_keys = keys.iter().map(|(key, value)| (&key[..], &value[..])).collect();
                let node = &self.link.node;
                let transaction = self.attempt.transaction;
                let time_us = node.clock.wall_micros();
                let checked_at = self.checked_at.max(node.latest());
                let entry =
                    Entry::Load(Load { transaction, time_us, checked_at, prefix, part, new_keys }).encode();
                match with_patience(&node.clock, || self.load(prefix, entry.clone())).await {
                    Err(cause) if cause.kind == ErrorKind::Invalid => self.shrink_parts(bytes, cause)?,
                    verdict => {
                        result_of(verdict?)?;
                        from = [&last[..], &[0]].concat();
                        part += 1;
                    }
                }
            }
            loaded.insert(prefix, part);
        }
        Ok(loaded)
    }

    /// Proposes a `Load` entry once, to the range that has `prefix` now.
    async fn load(&self, prefix: &[u8], entry: Bytes) -> Result<Verdict, Error> {
        let range = self.link.node.replica.map().of_key(prefix, u64::MAX).id;
        match self.link.propose(range, entry.into()).await? {
            Verdict::Aborted => Err(Error::busy("the range is being split")),
            verdict => Ok(verdict),
        }
    }

    async fn read_part(&self, prefix: &[u8], from: &[u8]) -> Result<Part, KvError> {
        let footprint = self.footprint.clone();
        let part_bytes = self.part_bytes;
        match footprint.next_part(prefix, from, part_bytes, ReadTier::Memory) {
            Err(KvError::WouldBlock) => {
                let store = self.link.node.replica.store();
                let prefix = prefix.to_vec();
                let from = from.to_vec();
                read_blocking(&store, move |_| {
                    footprint.next_part(&prefix, &from, part_bytes, ReadTier::Disk)
                })
                .await?
            }
            outcome => outcome,
        }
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
        let parts = |prefix| self.loaded.as_ref().and_then(|loaded| loaded.get(prefix).copied()).unwrap_or(0);
        let mut commit = Commit {
            attempt: self.attempt,
            time_us: self.link.node.clock.wall_micros(),
            checked_at: self.checked_at,
            unchanged: lists[0].spans(),
            not_deleted: lists[1].spans(),
            writes: Vec::new(),
            fields: self.footprint.borrowed_fields(),
            created: self.created().map(|prefix| (prefix, parts(prefix))).collect(),
            new_keys: Vec::new(),
            dropped: changes.dropped.difference(&changes.created).map(|prefix| &**prefix).collect(),
            enqueued: changes.enqueued.iter().map(|(queue, value)| (&**queue, &**value)).collect(),
            participants: Vec::new(),
            split: None,
            is_large,
            request: request.as_deref(),
        };
        if !is_large {
            commit.writes =
                changes.writes.values.iter().map(|(key, value)| (&**key, value.as_deref())).collect();
        }
        if self.link.node.settings.splits.is_some() {
            shrinkable_bytes = shrinkable_bytes.max(changes.writes.entry_bytes);
        }
        // No key begins with a longer prefix.
        commit.created.retain(|(prefix, _)| prefix.len() <= MAX_KEY_BYTES);
        commit.dropped.retain(|prefix| prefix.len() <= MAX_KEY_BYTES);
        if self.loaded.is_none() {
            commit.new_keys = self.created().flat_map(|prefix| self.new_keys(prefix)).collect();
            shrinkable_bytes = shrinkable_bytes.max(changes.new_keys.entry_bytes);
        }
        let metadata_end = self.link.node.settings.metadata_end();
        let large_ranges = if is_large { self.footprint.ranges(map, self.checked_at) } else { Vec::new() };
        let writes_under = |prefix| commit.writes.first().is_some_and(|(key, _)| key.starts_with(prefix));
        let raises_fence = self.link.node.settings.lock_fence.is_some_and(writes_under);
        let attempt = if self.prepares_all() {
            let metadata =
                MetadataUse::of_writes(changes.writes.values.keys().next().map(|key| &**key), metadata_end);
            // The `Extend` entries add the data. Those that only delete are accepted although the disk is full.
            let frees_memory = is_large && changes.enqueued.is_empty();
            Attempt::preparing_all(map, commit, &large_ranges, metadata, frees_memory)
        } else if raises_fence {
            // A deletion that frees the disk needs locks, and gets them only after this commit.
            Attempt::new(map, commit, false, metadata_end).despite_full_disk()
        } else {
            Attempt::new(map, commit, changes.has_new_keys(), metadata_end)
        };
        Plan { attempt, large_ranges, has_merged_checks, shrinkable_bytes }
    }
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

//! Validates a transaction against the history, and proposes its commit until the outcome is known.

use std::{collections::BTreeMap, ops::Bound, sync::Arc};

use api::{Proposal, ReadError, ReadTier};
use bytes::Bytes;
use core_types::{Error, ErrorKind, ScanDirection};
use replicated_state::read_blocking;

use crate::{
    changes::{Changes, FRAMING_BYTES},
    checks::{Checks, Demand},
    entry::{Commit, Entry, Load, Verdict},
    error::{KvError, is_refusal},
    group_link::{GroupLink, Patience},
    records::{AttemptId, HistoryRecord, KeyChange, MAX_KEY_BYTES, TransactionId, current_key},
    replica::Replica,
};

/// Size of the new keys in one entry, and of each kind of checks, in bytes. Applying an entry delays the next
/// sync of all protocols, so only the changes that must be atomic make it larger.
const PART_BYTES: usize = 1 << 20;

/// Size below which smaller parts do not help an entry to fit into a log record, in bytes.
const MIN_PART_BYTES: usize = 256;

/// Number of written keys up to which the committing task itself tests whether their versions are in memory.
const MAX_PROBED_KEYS: usize = 128;

/// Size up to which a commit that drops a prefix is accepted although memory or disk are full, in bytes.
const MAX_DROP_BYTES: usize = 64 << 10;

/// Number of times that a commit with merged checks is proposed again after a conflict that may be false.
const MAX_FALSE_CONFLICTS: u32 = 8;

/// The keys and values of one `Load` entry, and their size including the first key that is left for the next entry.
type Part = (Vec<(Bytes, Bytes)>, usize);

/// The write set and the checked read set of a transaction.
#[derive(Clone, Default)]
pub(crate) struct Footprint {
    pub(crate) changes: Changes,
    pub(crate) checks: Checks,
}

impl Footprint {
    fn validate(&self, replica: &Replica, interval: (u64, u64), tier: ReadTier) -> Result<(), KvError> {
        let conflicts = |change: KeyChange<'_>| self.is_written(change.key) || self.checks.forbids(change);
        let find = |record: &HistoryRecord| record.changes().any(conflicts).then_some(KvError::Conflict);
        replica.search_history(interval, tier, find)?.map_or(Ok(()), Err)
    }

    fn is_written(&self, key: &[u8]) -> bool {
        self.changes.writes.values.contains_key(key)
    }

    /// Returns the next keys of a new prefix, from the key `from` on: as many as fit into `part_bytes`, but at least one.
    fn next_part(
        &self,
        prefix: &[u8],
        from: &[u8],
        part_bytes: usize,
        tier: ReadTier,
    ) -> Result<Part, KvError> {
        let end = [prefix, &[u8::MAX; MAX_KEY_BYTES + 1]].concat();
        let (mut part, mut bytes) = (Vec::new(), 0);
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

    fn read_written_keys(&self, replica: &Replica, tier: ReadTier) -> Result<(), ReadError> {
        self.changes.writes.values.keys().try_for_each(|key| replica.get(&current_key(key), tier).map(drop))
    }
}

/// Fails if a commit after the timestamp `after` conflicts with `footprint`. Returns the timestamp up to which
/// the history was searched.
pub(crate) async fn validate(
    replica: &Arc<Replica>,
    footprint: &Arc<Footprint>,
    after: u64,
) -> Result<u64, KvError> {
    let interval = (after, replica.newest().max(after));
    if footprint.checks.is_empty() && footprint.changes.writes.values.is_empty() {
        return Ok(interval.1);
    }
    match footprint.validate(replica, interval, ReadTier::Memory) {
        Err(KvError::WouldBlock) => {
            let (store, replica, footprint) = (replica.store(), replica.clone(), footprint.clone());
            read_blocking(&store, move |_| footprint.validate(&replica, interval, ReadTier::Disk)).await??;
        }
        outcome => outcome?,
    }
    Ok(interval.1)
}

/// Commits one transaction.
pub(crate) struct Committer<'a> {
    link: &'a GroupLink,
    footprint: &'a Arc<Footprint>,
    attempt: AttemptId,
    checked_at: u64,
    /// Starts at [`PART_BYTES`], and shrinks if the log's records are smaller.
    part_bytes: usize,
    /// Number of `Load` entries of each prefix. `None` while the new keys are part of the commit's entry.
    loaded: Option<BTreeMap<&'a [u8], u64>>,
}

/// The entry of one attempt.
struct Attempt {
    proposal: Proposal,
    has_merged_checks: bool,
    /// Size of the largest part of the entry that a smaller `part_bytes` would shrink.
    shrinkable_bytes: usize,
}

impl<'a> Committer<'a> {
    /// Prepares the commit of a transaction that has no conflicts up to the timestamp `checked_at`.
    pub(crate) fn new(
        link: &'a GroupLink,
        transaction: TransactionId,
        footprint: &'a Arc<Footprint>,
        checked_at: u64,
    ) -> Committer<'a> {
        let attempt = AttemptId { transaction, number: 0 };
        Committer { link, footprint, attempt, checked_at, part_bytes: PART_BYTES, loaded: None }
    }

    pub(crate) async fn commit(mut self) -> Result<(), KvError> {
        let node = &*self.link.node;
        self.warm_cache().await;
        let (mut patience, mut false_conflicts) = (None, 0);
        loop {
            // Replicas then have to check only the commits that are in flight now.
            self.checked_at = validate(&node.replica, self.footprint, self.checked_at).await?;
            let Changes { new_keys, filled, .. } = &self.footprint.changes;
            if self.loaded.is_none() && (new_keys.entry_bytes > self.part_bytes || !filled.is_empty()) {
                // The next validation needs the history of the time that the entries take.
                let _pin = node.locks.pins.pin(self.checked_at);
                self.loaded = Some(self.load_prefixes().await?);
                continue;
            }
            self.attempt.number += 1;
            let Attempt { proposal, has_merged_checks, shrinkable_bytes } = self.next_attempt();
            let cause = match self.link.propose(proposal).await {
                Ok(Verdict::Conflict) if has_merged_checks && false_conflicts < MAX_FALSE_CONFLICTS => {
                    false_conflicts += 1;
                    continue;
                }
                Ok(verdict) => return result_of(verdict),
                Err(cause) if cause.kind == ErrorKind::Invalid => {
                    self.shrink_parts(shrinkable_bytes, cause)?;
                    continue;
                }
                Err(cause) if is_refusal(&cause) || cause.kind == ErrorKind::PermissionDenied => cause,
                Err(cause) if self.has_committed(&cause).await? => return Ok(()),
                Err(_) => Error::busy("the commit was lost on its way to the log"),
            };
            patience.get_or_insert_with(|| Patience::new(&node.clock)).pause(cause).await?;
        }
    }

    /// Reads the versions that the commit replaces, so that applying it does not wait for this node's disk.
    async fn warm_cache(&self) {
        let replica = &self.link.node.replica;
        if self.footprint.changes.writes.values.len() > MAX_PROBED_KEYS
            || self.footprint.read_written_keys(replica, ReadTier::Memory).is_err()
        {
            let (store, replica, footprint) = (replica.store(), replica.clone(), self.footprint.clone());
            // After a failure, the entry reads the versions itself.
            let _ =
                read_blocking(&store, move |_| footprint.read_written_keys(&replica, ReadTier::Disk)).await;
        }
    }

    /// Learns the outcome of an attempt whose answer was lost. If it has not committed, it never will.
    async fn has_committed(&self, cause: &Error) -> Result<bool, KvError> {
        let time_us = self.link.node.clock.wall_micros();
        let entry = Entry::Outcome { attempt: self.attempt, time_us, checked_at: self.checked_at }.encode();
        match self.link.propose_repeatedly(Proposal { frees_memory: true, ..entry.into() }).await {
            Ok(Verdict::Done) => Ok(true),
            Ok(Verdict::Aborted) => Ok(false),
            _ => Err(KvError::OutcomeUnknown(cause.message.to_string())),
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
            let (mut part, mut from) = (0, prefix.to_vec());
            loop {
                let (keys, bytes) = self.read_part(prefix, &from).await?;
                let Some((last, _)) = keys.last() else { break };
                let new_keys = keys.iter().map(|(key, value)| (&key[..], &value[..])).collect();
                let (node, transaction) = (&self.link.node, self.attempt.transaction);
                let (time_us, checked_at) = (node.clock.wall_micros(), node.replica.newest());
                let entry =
                    Entry::Load(Load { transaction, time_us, checked_at, prefix, part, new_keys }).encode();
                match self.link.propose_repeatedly(entry.into()).await {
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

    async fn read_part(&self, prefix: &[u8], from: &[u8]) -> Result<Part, KvError> {
        let (footprint, part_bytes) = (self.footprint.clone(), self.part_bytes);
        match footprint.next_part(prefix, from, part_bytes, ReadTier::Memory) {
            Err(KvError::WouldBlock) => {
                let (store, prefix, from) = (self.link.node.replica.store(), prefix.to_vec(), from.to_vec());
                read_blocking(&store, move |_| {
                    footprint.next_part(&prefix, &from, part_bytes, ReadTier::Disk)
                })
                .await?
            }
            outcome => outcome,
        }
    }

    fn next_attempt(&self) -> Attempt {
        let Footprint { changes, checks } = &**self.footprint;
        let mut lists = [Demand::Unchanged, Demand::NotDeleted]
            .map(|demand| checks.spans(demand, |key| self.footprint.is_written(key)));
        let (mut has_merged_checks, mut shrinkable_bytes) = (false, 0);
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
            writes: changes.writes.values.iter().map(|(key, value)| (&**key, value.as_deref())).collect(),
            created: self.created().map(|prefix| (prefix, parts(prefix))).collect(),
            new_keys: Vec::new(),
            dropped: changes.dropped.difference(&changes.created).map(|prefix| &**prefix).collect(),
            enqueued: changes.enqueued.iter().map(|(queue, value)| (&**queue, &**value)).collect(),
        };
        // No key begins with a longer prefix.
        commit.created.retain(|(prefix, _)| prefix.len() <= MAX_KEY_BYTES);
        commit.dropped.retain(|prefix| prefix.len() <= MAX_KEY_BYTES);
        if self.loaded.is_none() {
            commit.new_keys = self.created().flat_map(|prefix| self.new_keys(prefix)).collect();
            shrinkable_bytes = shrinkable_bytes.max(changes.new_keys.entry_bytes);
        }
        let only_deletes = !changes.has_new_keys()
            && changes.enqueued.is_empty()
            && commit.writes.iter().all(|(_, value)| value.is_none());
        let drops_prefix = !commit.dropped.is_empty();
        let entry = Entry::Commit(commit).encode();
        let frees_memory = only_deletes || (drops_prefix && entry.len() <= MAX_DROP_BYTES);
        Attempt { proposal: Proposal { frees_memory, ..entry.into() }, has_merged_checks, shrinkable_bytes }
    }
}

fn result_of(verdict: Verdict) -> Result<(), KvError> {
    match verdict {
        Verdict::Done => Ok(()),
        Verdict::Conflict | Verdict::Aborted => Err(KvError::Conflict),
        Verdict::TooOld => Err(KvError::SnapshotTooOld),
        Verdict::Malformed => {
            Err(KvError::Failed(Error::bug("the group has rejected an entry as malformed")))
        }
    }
}

//! Splits a range whose leader is on this node (ADR 55).
//!
//! ```text
//! 1. copy       the keys that move go into an unused range, while writes go on
//! 2. catch up   the keys that have changed meanwhile follow, until few are left
//! 3. lock       the range prepares the split, and refuses further changes of these keys
//! 4. commit     the last keys follow, the new range prepares, and the first range decides
//! ```
//! From step 3 on, the split is a transaction like any other. If this node fails, it is ended as an orphan.
//!
//! For example, a range with the keys from `a` to `z` is split at `m`, with the timestamp 20. Later snapshots read `p`
//! from the new range. Earlier snapshots read `p` from the old range, which keeps it until the horizon has passed 20.
//!
//! Read [`splitter`], [`size_limit`] and [`split_point`] first, which decide when and where to split, then this
//! module. [`crate::machine::split_changes`] applies the entries.

pub(crate) mod size_limit;
pub(crate) mod split_point;
pub(crate) mod splitter;

use std::{collections::VecDeque, sync::Arc, time::Duration};

use api::{Proposal, ReadTier, ScanDirection, future_of};
use bytes::Bytes;
use core_types::{Error, ErrorKind, is_injected};
use replicated_state::read_blocking;
use runtime::time;

use crate::{
    commit::attempt::Attempt,
    error::KvError,
    formats::{
        calls::Call,
        entry::{Commit, Entry, Import, Split, Verdict},
        queries::bound_after,
        records::{AttemptId, PREFIXES, RangeId, TransactionId, Version, current_key},
    },
    group_link::{GroupLink, with_patience},
    locks::modes::LockMode,
    machine::split_changes::divides_load,
    ranges::Range,
    replica::Replica,
    settings::InjectedKvBug,
    transaction::held_locks::HeldLocks,
    uncommitted::private_keys::PRIVATE_KEYS,
};

/// Key of the lock that lets one split run at a time, so that two do not choose the same unused range. No transaction locks it.
const TURN_KEY: &[u8] = &[PRIVATE_KEYS];
/// Size of the records in one entry, in bytes. Applying an entry delays the next sync of all protocols.
const PART_BYTES: usize = 256 << 10;
/// Approximate size that a record takes in an entry besides its key and value, in bytes.
const RECORD_BYTES: usize = 32;
/// Number of changed keys from which they are copied again before writes are stopped.
const MAX_LOCKED_KEYS: usize = 1_000;
/// Number of rounds of catching up, and of tries to commit, after which the split fails.
const MAX_ROUNDS: u64 = 16;
/// Time for which a split waits for prepared parts to end.
const MAX_WAIT: Duration = Duration::from_millis(500);
/// Pause after a failed try, in which the writers that it has stopped get their turn.
const RETRY_PAUSE: Duration = Duration::from_millis(250);

/// Keys of records, each with its value or `None`.
type Records = Vec<(Bytes, Option<Bytes>)>;

fn failure(reason: &str) -> KvError {
    KvError::Unavailable(format!("the range cannot be split now, because {reason}"))
}

/// Gives the keys from `key` on to a new range. Does nothing if the range does not have `key`, or begins with it.
pub(crate) async fn split(link: &Arc<GroupLink>, replica: &Arc<Replica>, key: Bytes) -> Result<(), KvError> {
    let importer = link.node.next_session();
    let turn = HeldLocks::new(link.clone(), importer);
    turn.acquire(vec![(TURN_KEY, LockMode::Update)], true, None).await?;
    link.learn_latest().await?;
    let mapped = link.node.replica.map().of_key(&key, u64::MAX);
    if mapped.id != replica.id || mapped.start == key {
        return Ok(());
    }
    let source = replica.clone();
    let own_key = key.clone();
    if read_blocking(&replica.store(), move |_| divides_load(&source, &own_key)).await?? {
        return Err(failure("a transaction is loading keys on both sides"));
    }
    let moving = Range { id: RangeId::FIRST, start: key, ..mapped };
    let mut copy = RangeCopy { link, replica, importer, moving, imports: 0, part_bytes: PART_BYTES };
    copy.take_unused_range().await?;
    replica.watch(Some(copy.moving.clone()));
    let outcome = copy.run().await;
    replica.watch(None);
    outcome
}

/// Copies keys into a range that is not in use yet.
struct RangeCopy<'a> {
    link: &'a Arc<GroupLink>,
    replica: &'a Arc<Replica>,
    importer: TransactionId,
    /// The keys that move, and the id of their new range.
    moving: Range,
    imports: u64,
    /// Starts at [`PART_BYTES`], and shrinks if the log's records are smaller.
    part_bytes: usize,
}

impl RangeCopy<'_> {
    /// Finds or creates a range that no split has put into use, and empties it.
    async fn take_unused_range(&mut self) -> Result<(), KvError> {
        let link = self.link;
        let map = self.link.node.replica.map();
        for number in 1.. {
            self.moving.id = RangeId(number);
            if map.start_of(self.moving.id).is_some() {
                continue;
            }
            if link.group.cluster().ranges.len() < number as usize {
                let create = || future_of(|completion| link.group.create_range(number, completion));
                with_patience(&link.node.clock, create).await?;
            }
            // The number may belong to another store.
            if link.replica_set(self.moving.id).is_none_or(|range| range.moves.is_lost) {
                continue;
            }
            // A range is in use without being in the map if the first range has lost commits.
            loop {
                match self.propose(&[]).await? {
                    Verdict::Late => {}
                    Verdict::Fenced => break,
                    verdict => return self.count(verdict),
                }
            }
        }
        Err(failure("there are too many ranges"))
    }

    async fn run(&mut self) -> Result<(), KvError> {
        self.copy_all(vec![PREFIXES], vec![PREFIXES + 1]).await?;
        self.copy_all(current_key(&self.moving.start), current_key(self.moving.limit())).await?;
        for number in 1..=MAX_ROUNDS {
            if self.catch_up().await? > MAX_LOCKED_KEYS {
                continue;
            }
            if self.try_to_commit(AttemptId { transaction: self.importer, number }).await? {
                return Ok(());
            }
            time::sleep(RETRY_PAUSE).await;
        }
        Err(failure("its keys change faster than they are copied"))
    }

    /// Copies the records with `from <= key < to`.
    async fn copy_all(&mut self, mut from: Vec<u8>, to: Vec<u8>) -> Result<(), KvError> {
        loop {
            let replica = self.replica.clone();
            let to = to.clone();
            let max_bytes = self.part_bytes;
            let read = move |_: &dyn Fn() -> bool| {
                take_part(
                    replica
                        .scan(&from, &to, ReadTier::Disk)?
                        .map(|found| Ok(found.map(|(key, value)| (key, Some(value)))?)),
                    max_bytes,
                )
            };
            let mut records = read_blocking(&self.replica.store(), read).await??;
            let Some((last, _)) = records.last() else { return Ok(()) };
            from = bound_after(ScanDirection::Forward, last).into();
            records.retain(|(_, value)| value.is_some());
            self.import(records).await?;
        }
    }

    /// Copies the records that have changed since the last call. Returns their number.
    async fn catch_up(&mut self) -> Result<usize, KvError> {
        let mut keys = VecDeque::from_iter(
            self.replica.take_watched().ok_or_else(|| failure("too many of its keys have changed"))?,
        );
        let count = keys.len();
        while !keys.is_empty() {
            let replica = self.replica.clone();
            let max_bytes = self.part_bytes;
            let read = move |_: &dyn Fn() -> bool| {
                let read_next = || {
                    keys.pop_front()
                        .map(|key| Ok(replica.get(&key, ReadTier::Disk).map(|value| (key, value))?))
                };
                (take_part(std::iter::from_fn(read_next), max_bytes), keys)
            };
            let records;
            (records, keys) = read_blocking(&self.replica.store(), read).await?;
            self.import(records?).await?;
        }
        Ok(count)
    }

    /// Writes records to the new range, in as many entries as that takes.
    async fn import(&mut self, records: Records) -> Result<(), KvError> {
        let mut rest = &records[..];
        let mut count = records.len();
        while !rest.is_empty() {
            let (part, later) = rest.split_at(count.min(rest.len()));
            match self.propose(part).await {
                Err(cause) if cause.kind == ErrorKind::Invalid && part.len() > 1 => {
                    (count, self.part_bytes) =
                        (part.len() / 2, part.iter().map(size_of_record).sum::<usize>() / 2);
                }
                verdict => {
                    self.count(verdict?)?;
                    rest = later;
                }
            }
        }
        Ok(())
    }

    async fn propose(&self, records: &[(Bytes, Option<Bytes>)]) -> Result<Verdict, Error> {
        let records = records.iter().map(|(key, value)| (&key[..], value.as_deref())).collect();
        let entry = Entry::Import(Import { importer: self.importer, part: self.imports, records }).encode();
        let propose = || async {
            match self.link.propose(self.moving.id, entry.clone().into()).await? {
                Verdict::Aborted => Err(Error::busy("the new range still has an earlier try of a split")),
                verdict => Ok(verdict),
            }
        };
        with_patience(&self.link.node.clock, propose).await
    }

    /// Counts an applied `Import` entry. Fails if it was refused, or this node no longer leads.
    fn count(&mut self, verdict: Verdict) -> Result<(), KvError> {
        if verdict != Verdict::Done || !self.replica.is_leader() {
            return Err(failure("another node has taken over"));
        }
        self.imports += 1;
        Ok(())
    }

    /// Returns whether the split has committed. Otherwise this attempt never will.
    async fn try_to_commit(&mut self, attempt: AttemptId) -> Result<bool, KvError> {
        let link = self.link;
        let parent = self.replica.id;
        let child = self.moving.id;
        let Range { start, end, .. } = self.moving.clone();
        let checked_at = link.node.latest().max(self.replica.newest());
        let part = |imports, bytes| Commit {
            attempt,
            time_us: link.node.time_us(),
            checked_at,
            split: Some(Split { parent, child, key: &start, end: &end, imports, bytes }),
            ..Commit::default()
        };
        let lock = Entry::Prepare { decider: RangeId::FIRST, part: part(0, 0) }.freeing();
        let bytes = match self.copy_under_lock(Proposal { leader_only: true, ..lock }).await {
            Ok(Some(bytes)) => bytes,
            other => {
                link.withdraw(parent, attempt);
                return other.map(|_| false);
            }
        };
        let others = [parent, child].into_iter().filter(|range| *range != RangeId::FIRST);
        let others = others.map(|range| (range, part(self.imports, bytes))).collect();
        let commit = Attempt::of_parts((RangeId::FIRST, part(self.imports, bytes)), others, |_| true);
        let has_committed = commit.run(link).await? == Ok(Verdict::Done);
        if has_committed {
            // The next split must see the new bounds and size.
            wait_until(self.replica, move |replica| replica.prepared_part(attempt).is_none()).await;
        } else if parent == RangeId::FIRST {
            link.withdraw(parent, attempt);
        }
        Ok(has_committed)
    }

    /// Locks the keys that move, and completes their copy. Returns their size, or `None` if they are not free.
    async fn copy_under_lock(&mut self, lock: Proposal) -> Result<Option<u64>, KvError> {
        if self.link.propose(self.replica.id, lock).await? != Verdict::Done {
            return Ok(None);
        }
        // The parts that were prepared before the lock must end here, because their deciding ranges know only this one.
        let key = self.moving.start.clone();
        let is_free = move |replica: &Replica| {
            replica.prepared().iter().all(|other| other.part().is_ok_and(|part| !part.reaches(&key)))
        };
        if !is_injected!(self.link.node.settings.injected_bug, InjectedKvBug::SplitOverPrepared)
            && !wait_until(self.replica, is_free).await
        {
            return Ok(None);
        }
        self.catch_up().await?;
        let [bytes, _] = self.link.call_repeatedly(self.moving.id, Call::Describe).await?.numbers()?;
        Ok(Some(bytes))
    }
}

/// Waits until `is_reached` holds. Returns `false` after [`MAX_WAIT`], before the split would count as an orphan.
async fn wait_until(replica: &Replica, is_reached: impl Fn(&Replica) -> bool) -> bool {
    time::timeout(MAX_WAIT, replica.wait_until(is_reached)).await.is_some()
}

fn size_of_record((key, value): &(Bytes, Option<Bytes>)) -> usize {
    RECORD_BYTES + key.len() + value.as_ref().map_or(0, Bytes::len)
}

/// Returns the first `records`, until they have `max_bytes`. A deletion has no value there, because the new range has no history.
fn take_part(
    records: impl Iterator<Item = Result<(Bytes, Option<Bytes>), KvError>>,
    max_bytes: usize,
) -> Result<Records, KvError> {
    let mut part = Vec::new();
    let mut bytes = 0;
    for record in records {
        let (key, value) = record?;
        let record = (key.clone(), value.filter(|value| key[0] == PREFIXES || Version::has_value(value)));
        bytes += size_of_record(&record);
        part.push(record);
        if bytes >= max_bytes {
            break;
        }
    }
    Ok(part)
}

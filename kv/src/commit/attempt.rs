//! Divides a commit into one entry for each of its ranges, and runs one attempt: all but one range prepare, and then that one
//! decides (ADR 54). Its leader finishes the others. If the commit is large, or another group decides it, all ranges
//! prepare, and the first one has the decision (ADR 56 and 57).

use std::{collections::BTreeMap, mem};

use api::Proposal;
use bytes::Bytes;
use core_types::{Error, ErrorKind};
use futures_util::future::join_all;

use crate::{
    error::{KvError, is_refusal},
    formats::{
        calls::MetadataUse,
        entry::{Commit, Entry, Span, Verdict},
        records::{AttemptId, RangeId, prefix_limit},
    },
    group_link::GroupLink,
    local_leader::Announcement,
    ranges::{Range, RangeMap},
};

/// Size up to which a commit that drops a prefix is accepted although memory or disk are full, in bytes.
const MAX_DROP_BYTES: usize = 64 << 10;

/// Number of times that a coordinator asks for an outcome which is still pending. Its own replica may lag.
const MAX_OUTCOME_REQUESTS: usize = 3;

/// The keys under a new prefix that `Load` entries have written to one range. No split divides them before the commit.
#[derive(Clone)]
pub(crate) struct LoadedKeys<'a> {
    pub(crate) prefix: &'a [u8],
    pub(crate) first: Bytes,
    pub(crate) entries: u64,
}

/// The entries of one attempt.
pub(crate) struct Attempt {
    id: AttemptId,
    checked_at: u64,
    /// The wall time in the entries.
    time_us: u64,
    metadata: MetadataUse,
    pub(crate) prepares: Vec<(RangeId, Proposal)>,
    pub(crate) decision: (RangeId, Proposal),
}

impl Attempt {
    /// Creates the attempt of `commit`. `has_new_keys` says that it has keys under new prefixes, in `commit` or in earlier entries.
    pub(crate) fn new<'a>(
        map: &RangeMap,
        (mut commit, loaded): (Commit<'a>, &[LoadedKeys<'a>]),
        has_new_keys: bool,
        metadata_end: &[u8],
    ) -> Attempt {
        let only_deletes = !has_new_keys
            && commit.enqueued.is_empty()
            && commit.writes.iter().all(|(_, value)| value.is_none());
        let drops_prefix = !commit.dropped.is_empty();
        let mut metadata = MetadataUse::of_writes(commit.writes.first().map(|(key, _)| *key), metadata_end);
        let mut parts = if map.is_empty() {
            commit.created.extend(loaded.iter().map(|keys| (keys.prefix, keys.entries)));
            vec![(RangeId::FIRST, commit)]
        } else {
            parts_of(map, &commit, loaded, &[])
        };
        // The first attempt leaves its checks of metadata to the timestamp service, which refuses it after any change.
        if let [(RangeId::FIRST, first), _, ..] = &parts[..]
            && first.attempt.number == 1
            && !has_changes(first)
            && !first.reaches(metadata_end)
        {
            metadata = MetadataUse::CheckedAt(parts.remove(0).1.checked_at);
        }
        // The writes of the deciding range are never prepared, so no reader has to ask about them. All queues are in
        // the first range, which decides whenever it has changes. So their values arrive in the order of their timestamps.
        let decision = parts.remove(parts.iter().position(|(_, part)| has_changes(part)).unwrap_or(0));
        let frees_memory = |bytes| only_deletes || (drops_prefix && bytes <= MAX_DROP_BYTES);
        Attempt { metadata, ..Attempt::of_parts(decision, parts, frees_memory) }
    }

    /// Creates an attempt in which the first range prepares too, and so do the `ranges` of a large commit.
    pub(crate) fn preparing_all<'a>(
        map: &RangeMap,
        (mut commit, loaded): (Commit<'a>, &[LoadedKeys<'a>]),
        ranges: &[Range],
        metadata: MetadataUse,
        frees_memory: bool,
    ) -> Attempt {
        let Commit { attempt, time_us, checked_at, .. } = commit;
        // A deciding group may still refuse after the decision, so the values wait in the prepared part.
        let enqueued = if commit.request.is_none() { mem::take(&mut commit.enqueued) } else { Vec::new() };
        let decision = Commit { attempt, time_us, checked_at, enqueued, ..Commit::default() };
        let ranges = [ranges, &[map.of_key(&[], checked_at)]].concat();
        let parts = parts_of(map, &commit, loaded, &ranges);
        Attempt { metadata, ..Attempt::of_parts((RangeId::FIRST, decision), parts, |_| frees_memory) }
    }

    /// Lets a node accept all parts although its disk is full.
    pub(crate) fn despite_full_disk(mut self) -> Attempt {
        let parts = self.prepares.iter_mut().chain([&mut self.decision]);
        parts.for_each(|(_, proposal)| proposal.frees_memory = true);
        self
    }

    /// Creates an attempt from its parts. `frees_memory` gets the size of an entry.
    pub(crate) fn of_parts(
        (decider, own): (RangeId, Commit<'_>),
        others: Vec<(RangeId, Commit<'_>)>,
        frees_memory: impl Fn(usize) -> bool,
    ) -> Attempt {
        let propose = |entry: Entry<'_>| {
            let entry = entry.encode();
            Proposal { frees_memory: frees_memory(entry.len()), ..entry.into() }
        };
        debug_assert!(
            others.iter().all(|(_, part)| part.attempt == own.attempt),
            "one decision ends all parts"
        );
        debug_assert!(
            decider == RangeId::FIRST || own.enqueued.is_empty(),
            "all queues are in the first range"
        );
        let participants = others.iter().map(|(range, _)| *range).collect();
        Attempt {
            id: own.attempt,
            checked_at: own.checked_at,
            time_us: own.time_us,
            metadata: MetadataUse::None,
            prepares: others
                .into_iter()
                .map(|(range, part)| (range, propose(Entry::Prepare { decider, part })))
                .collect(),
            decision: (decider, propose(Entry::Commit(Commit { participants, ..own }))),
        }
    }

    /// Prepares and decides. Unless the inner result is `Done`, the attempt has not committed and never will.
    pub(crate) async fn run(self, link: &GroupLink) -> Result<Result<Verdict, Error>, KvError> {
        self.run_with(link, async { Ok(Verdict::Done) }).await
    }

    /// Prepares all ranges, awaits `extend`, and decides if that returns `Done`. The result is that of [`Attempt::run`].
    pub(crate) async fn run_with(
        self,
        link: &GroupLink,
        extend: impl Future<Output = Result<Verdict, Error>>,
    ) -> Result<Result<Verdict, Error>, KvError> {
        let prepare =
            |(range, proposal): &(RangeId, Proposal)| link.propose_repeatedly(*range, proposal.clone());
        let refusal = join_all(self.prepares.iter().map(prepare))
            .await
            .into_iter()
            .find(|result| *result != Ok(Verdict::Done));
        let result = match refusal {
            Some(refusal) => refusal,
            None => match extend.await {
                Ok(Verdict::Done) => self.decide(link).await?,
                refusal => refusal,
            },
        };
        if result != Ok(Verdict::Done) {
            self.prepares.iter().for_each(|(range, _)| link.withdraw(*range, self.id));
        }
        Ok(result)
    }

    /// Proposes the decision. If its answer is lost, asks for the outcome.
    async fn decide(&self, link: &GroupLink) -> Result<Result<Verdict, Error>, KvError> {
        let (decider, proposal) = self.decision.clone();
        let had_no_effect = |cause: &Error| {
            is_refusal(cause) || matches!(cause.kind, ErrorKind::Invalid | ErrorKind::PermissionDenied)
        };
        let announcement =
            if self.prepares.is_empty() { Announcement::WithEntry } else { Announcement::AtOnce };
        let mut result =
            link.propose_timed(decider, self.time_us, proposal, self.metadata, announcement).await;
        let reason = match &result {
            Ok(Verdict::Late) => "the commit has needed a timestamp from the leader".to_owned(),
            Ok(Verdict::Pending) => "the Raft group of etcd has not decided in time".to_owned(),
            Err(cause) if !had_no_effect(cause) => cause.message.to_string(),
            _ => return Ok(result),
        };
        for _ in 0..MAX_OUTCOME_REQUESTS {
            if result == Ok(Verdict::Pending) {
                if Box::pin(link.resolution(self.id)).await.is_err() {
                    break;
                } else if link.node.replica.decision(self.id).is_some_and(|decision| !decision.is_pending) {
                    return Ok(Ok(Verdict::Done));
                }
            }
            result = Box::pin(link.force_outcome(decider, self.id, self.checked_at)).await;
            match result {
                Ok(Verdict::Done | Verdict::Conflict) => return Ok(result),
                Ok(Verdict::Aborted) => {
                    return Ok(Err(Error::busy("the commit was lost on its way to the log")));
                }
                Ok(Verdict::Pending) => {}
                _ => break,
            }
        }
        Err(KvError::OutcomeUnknown(reason))
    }
}

fn has_changes(part: &Commit<'_>) -> bool {
    !(part.writes.is_empty()
        && part.created.is_empty()
        && part.dropped.is_empty()
        && part.enqueued.is_empty())
}

/// Returns the parts of `commit` by ascending id of their ranges. There is one for each of `further`, and at least one.
fn parts_of<'a>(
    map: &RangeMap,
    commit: &Commit<'a>,
    loaded: &[LoadedKeys<'a>],
    further: &[Range],
) -> Vec<(RangeId, Commit<'a>)> {
    let mut ranges = BTreeMap::from_iter(further.iter().map(|range| (range.id, range.clone())));
    let timestamp = commit.checked_at;
    let mut last = None::<Range>;
    let mut add = |from: &[u8], to: &[u8]| {
        if !last.as_ref().is_some_and(|range| range.contains(from) && to <= range.limit()) {
            let found = map.between(from, to, timestamp);
            last = found.last().cloned();
            ranges.extend(found.into_iter().map(|range| (range.id, range)));
        }
    };
    commit.unchanged.iter().chain(&commit.not_deleted).for_each(|span| add(span.from, span.to));
    commit.writes.iter().for_each(|(key, _)| add(key, &[]));
    commit.created.iter().for_each(|(prefix, _)| add(prefix, &[]));
    loaded.iter().for_each(|keys| add(&keys.first, &[]));
    commit.dropped.iter().for_each(|prefix| add(prefix, &prefix_limit(prefix)));
    if !commit.enqueued.is_empty() || !has_changes(commit) {
        add(&[], &[]);
    }
    ranges.into_iter().map(|(id, range)| (id, part_in(&range, commit, loaded))).collect()
}

/// Returns the checks and changes that concern `range`. The new keys must have been loaded before.
fn part_in<'a>(range: &Range, commit: &Commit<'a>, loaded: &[LoadedKeys<'a>]) -> Commit<'a> {
    let loaded =
        loaded.iter().filter(|keys| range.contains(&keys.first)).map(|keys| (keys.prefix, keys.entries));
    let spans = |all: &[Span<&'a [u8]>]| all.iter().copied().filter(|span| range.overlaps(span)).collect();
    let has_keys_under = |prefix: &&[u8]| range.overlaps(&Span { from: prefix, to: &prefix_limit(prefix) });
    let position = |bound: &[u8]| commit.writes.partition_point(|(key, _)| *key < bound);
    Commit {
        unchanged: spans(&commit.unchanged),
        not_deleted: spans(&commit.not_deleted),
        writes: commit.writes[position(&range.start)..position(range.limit())].to_vec(),
        fields: commit.fields.iter().copied().filter(|(key, _)| range.contains(key)).collect(),
        created: commit
            .created
            .iter()
            .copied()
            .filter(|(prefix, _)| range.contains(prefix))
            .chain(loaded)
            .collect(),
        dropped: commit.dropped.iter().copied().filter(has_keys_under).collect(),
        enqueued: if range.id == RangeId::FIRST { commit.enqueued.clone() } else { Vec::new() },
        request: commit.request.filter(|_| range.id == RangeId::FIRST),
        new_keys: Vec::new(),
        participants: Vec::new(),
        ..*commit
    }
}

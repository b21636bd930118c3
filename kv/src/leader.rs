//! Gives the entries of a range their timestamps in order, and tells readers which index they must wait for.
//!
//! A leader first *takes over*: an entry begins its epoch, and from then on the stamps of earlier epochs have no effect. So
//! this leader knows of all commits that can still happen, without relying on what Raft has told it about its role.
//!
//! For example, a commit has got the timestamp 20, but is not applied yet, when a reader at 25 arrives. The leader has
//! marked the commit before it asked for the timestamp. So it answers the reader only after that entry is applied.
//!
//! Until the first split, a commit usually takes its timestamp from the wall time in its entry, without a stamp.
//!
//! Read [`Leader::stamp`] and [`Leader::read_index`] first, then [`timestamps`]. [`endings`] is the second phase of
//! two-phase commit. [`answers`] has the calls, and [`tasks`] runs all this for each replica, in a [`task_set`].
//! [`at_once`] spares callers on the same node that task.

mod answers;
mod at_once;
mod endings;
mod task_set;
pub(crate) mod tasks;
#[cfg(test)]
mod tests;
mod timestamps;

use std::{
    collections::BTreeMap,
    mem,
    pin::pin,
    sync::Arc,
    sync::atomic::{AtomicU64, Ordering::SeqCst},
};

use api::{CallerTerm, Completion, Principal, Proposal, completion};
use bytes::Bytes;
use core_types::{Error, ErrorKind, is_injected};
use runtime::sync::Mutex;
use tokio::sync::Notify;

use crate::{
    error::is_refusal,
    formats::{
        calls::{Answer, MetadataUse},
        entry::{Entry, Stamp, Verdict},
        range_slots::RangeSlots,
        records::RangeId,
    },
    group_link::GroupLink,
    leader::timestamps::{TimestampService, TimestampState},
    local_leader::{Issued, TimestampRequest, deposed},
    replica::Replica,
    settings::InjectedKvBug,
};

/// The entries that have begun to get their timestamps, and are not applied yet. Readers with later snapshots wait for them.
#[derive(Default)]
struct Marks {
    next: u64,
    /// The timestamp of each entry, by the number of its mark. It is 0 if it is unknown.
    open: BTreeMap<u64, u64>,
}

/// An entry that waits for its timestamp.
struct Unstamped {
    epoch: u64,
    proposal: Proposal,
    metadata: MetadataUse,
    completion: Completion<Bytes>,
}

/// This node as the leader of one range. No future of its methods may be dropped before its end, unless the node stops.
pub(crate) struct Leader {
    link: Arc<GroupLink>,
    replica: Arc<Replica>,
    /// Only the first range issues timestamps.
    timestamps: TimestampState,
    /// The epoch that this node has begun, or 0.
    epoch: AtomicU64,
    takeover_turn: tokio::sync::Mutex<()>,
    marks: Mutex<Marks>,
    mark_removed: Notify,
    unstamped: Mutex<Vec<Unstamped>>,
    /// Lets one task stamp and propose all waiting entries, so that they enter the log in the order of their timestamps.
    stamp_turn: tokio::sync::Mutex<()>,
}

impl Leader {
    fn new(link: Arc<GroupLink>, replica: Arc<Replica>) -> Leader {
        let (timestamps, epoch, takeover_turn, marks, mark_removed, unstamped, stamp_turn) =
            Default::default();
        Leader { link, replica, timestamps, epoch, takeover_turn, marks, mark_removed, unstamped, stamp_turn }
    }

    fn timestamps(&self) -> TimestampService<'_> {
        TimestampService { leader: self }
    }

    fn holds(&self, epoch: u64) -> bool {
        epoch != 0 && [self.epoch.load(SeqCst), self.replica.authority().epoch] == [epoch; 2]
    }

    /// Returns this node's epoch. Takes over first, if the local replica knows of a later one.
    pub(crate) async fn epoch(&self) -> Result<u64, Error> {
        let _turn = self.takeover_turn.lock().await;
        let known = self.replica.authority().epoch;
        if self.holds(known) {
            return Ok(known);
        }
        self.propose(&Entry::TakeOver(known + 1)).await?;
        self.epoch.store(known + 1, SeqCst);
        Ok(known + 1)
    }

    /// Proposes an entry that only the leader may make. Every error is `Busy`, so that the request can be repeated.
    pub(crate) async fn propose(&self, entry: &Entry<'_>) -> Result<(), Error> {
        let proposal = Proposal { frees_memory: true, leader_only: true, ..entry.encode().into() };
        match self.link.propose(self.replica.id, proposal).await {
            Ok(Verdict::Done) => Ok(()),
            Ok(_) => Err(deposed()),
            Err(cause) => Err(Error::busy(cause.message)),
        }
    }

    /// Passes a read barrier, and fails if another leader has ended `epoch`.
    /// With a `caller`, the barrier covers only the entries that were acknowledged before the caller read its term.
    pub(crate) async fn confirm(&self, epoch: u64, caller: Option<CallerTerm>) -> Result<(), Error> {
        if is_injected!(self.link.node.settings.injected_bug, InjectedKvBug::TrustLeadership) {
            return Ok(());
        }
        self.link.barrier(self.replica.id, caller).await.map_err(|cause| Error::busy(cause.message))?;
        if self.holds(epoch) { Ok(()) } else { Err(deposed()) }
    }

    /// Returns the index at which a replica has all commits whose timestamps were issued before now.
    /// With a `caller`, covers only the timestamps that were issued before the caller read its term.
    pub(crate) async fn read_index(&self, epoch: u64, caller: Option<CallerTerm>) -> Result<u64, Error> {
        debug_assert!(epoch > 0, "a leader takes over before it answers readers");
        let later = self.marks.lock().next;
        loop {
            let removed = pin!(self.mark_removed.notified());
            if self.marks.lock().open.keys().next().is_none_or(|first| *first >= later) {
                break;
            }
            removed.await;
        }
        self.confirm(epoch, caller).await.map(|()| self.replica.index())
    }

    /// Returns whether this node knows, from a lease or as the only voter, that it still leads in `epoch`.
    fn is_confirmed(&self, epoch: u64) -> bool {
        self.link.group_of(self.replica.id).is_current() && self.holds(epoch)
    }

    /// Works like [`Leader::read_index`] without waiting, for the highest timestamp up to `latest` that no entry in flight
    /// reaches. Returns `None` while such an entry has no known timestamp, or leadership is unconfirmed.
    fn read_index_until(&self, epoch: u64, latest: u64) -> Option<Answer> {
        let in_flight = self.marks.lock().open.values().copied().min();
        let timestamp = in_flight.map_or(Some(latest), |first| Some(first.checked_sub(1)?.min(latest)))?;

        // An entry with an unknown outcome ends the epoch before it loses its mark, so the epoch is checked last.
        self.is_confirmed(epoch).then(|| Answer {
            timestamp,
            index: self.replica.index(),
            ..Answer::default()
        })
    }

    /// Gives an entry a timestamp, and proposes it. An entry whose checks of metadata are too old is `Aborted` without being proposed.
    pub(crate) async fn stamp(&self, proposal: Proposal, metadata: MetadataUse) -> Result<Verdict, Error> {
        let epoch = self.epoch().await?;
        let is_unmarked =
            is_injected!(self.link.node.settings.injected_bug, InjectedKvBug::MarkAfterTimestamp);
        let mut mark = (!is_unmarked).then(|| self.mark());
        let verdict = loop {
            let (completion, applied) = completion();
            self.unstamped.lock().push(Unstamped { epoch, proposal: proposal.clone(), metadata, completion });
            self.propose_unstamped().await;
            mark.get_or_insert_with(|| self.mark());
            match applied.await.map(|result| Verdict::decode(&result)) {
                Ok(Verdict::Late) => {}
                Ok(Verdict::Fenced) => break Err(deposed()),
                verdict => break verdict,
            }
        };
        self.end_stamp(epoch, mark, verdict.as_ref().err());
        verdict
    }

    fn mark(&self) -> u64 {
        let Marks { next, open } = &mut *self.marks.lock();
        open.insert(*next, 0);
        mem::replace(next, *next + 1)
    }

    /// Lets the readers go on that wait for an entry of `epoch`, which is applied or has failed.
    fn end_stamp(&self, epoch: u64, mark: Option<u64>, failure: Option<&Error>) {
        if failure.is_some_and(|cause| !is_refusal(cause) && cause.kind != ErrorKind::Invalid) {
            // The entry may still be applied. Before the next reader gets an answer, a new epoch must exclude that.
            let _ = self.epoch.compare_exchange(epoch, 0, SeqCst, SeqCst);
        }
        if let Some(mark) = mark {
            self.marks.lock().open.remove(&mark);
        }
        self.mark_removed.notify_waiters();
    }

    /// Proposes all entries that wait, with timestamps from one request.
    async fn propose_unstamped(&self) {
        let _turn = self.stamp_turn.lock().await;
        let batch = mem::take(&mut *self.unstamped.lock());
        if batch.is_empty() {
            return;
        }
        let changes_metadata = batch.iter().any(|entry| entry.metadata == MetadataUse::Changes);
        let ranges = batch.iter().fold(RangeSlots::default(), |all, it| all | self.ranges_of(&it.proposal));
        let issued =
            self.issue(TimestampRequest { count: batch.len() as u32, ranges, changes_metadata }).await;
        for (number, unstamped) in (0..).zip(batch) {
            match &issued {
                Ok(issued) => self.propose_stamped(unstamped, issued, number),
                Err(cause) => {
                    let cause = Error::busy(format!("there is no timestamp: {}", cause.message));
                    unstamped.completion.complete(Err(cause));
                }
            }
        }
    }

    /// Returns the ranges that an entry changes at its timestamp, for a [`TimestampRequest`].
    fn ranges_of(&self, proposal: &Proposal) -> RangeSlots {
        if self.replica.id == RangeId::FIRST {
            return RangeSlots::default();
        }
        let own = RangeSlots::of(&[self.replica.id]);
        match Entry::decode(&proposal.entry) {
            Ok(Entry::Commit(decision)) => own | self.link.node.participants_of(&decision),
            // Only a commit has participants, and replicas refuse an entry that does not decode.
            _ => own,
        }
    }

    /// Proposes an entry with the issued timestamp at position `number`. The caller has the turn for stamps.
    fn propose_stamped(&self, unstamped: Unstamped, issued: &Issued, number: u64) {
        let Unstamped { epoch, proposal, metadata, completion } = unstamped;
        if matches!(metadata, MetadataUse::CheckedAt(checked_at) if checked_at < issued.metadata_changed_at)
            && !is_injected!(self.link.node.settings.injected_bug, InjectedKvBug::IgnoreMetadata)
        {
            return completion.complete(Ok(Verdict::Aborted.encode()));
        }

        let entry = Stamp { epoch, timestamp: issued.first + number }.before(&proposal.entry);
        let stamped = Proposal { entry, leader_only: true, ..proposal };
        self.link.group_of(self.replica.id).propose(&Principal::Node, stamped, completion);
    }
}

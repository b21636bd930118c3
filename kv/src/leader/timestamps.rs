//! Implements the timestamp service: the leader of the first range issues the timestamps of all ranges.
//!
//! They are microseconds of the wall clock, and always rise. Those for other ranges stay below the bound in the first range's
//! log, so that a new leader can start above all of them.

use std::sync::atomic::Ordering::SeqCst;

use api::CallerTerm;
use core_types::Error;
use runtime::sync::Mutex;

use crate::{
    formats::{
        calls::Answer,
        entry::Entry,
        range_slots::RangeSlots,
        records::{Authority, RangeId},
    },
    leader::Leader,
    local_leader::{Announcement, Issued, TimestampRequest, deposed},
};

/// Distance by which the bound is ahead of the timestamps when it is raised, in microseconds.
const BOUND_STEP_US: u64 = 1_000_000;

#[derive(Default)]
pub(super) struct TimestampState {
    /// The epoch in which this node has last issued timestamps, and the last one of them.
    last: Mutex<(u64, u64)>,
    /// Has the bound that this node has last proposed ahead of its need.
    bound_turn: tokio::sync::Mutex<u64>,
}

pub(super) struct TimestampService<'a> {
    pub(super) leader: &'a Leader,
}

impl TimestampService<'_> {
    /// Returns the leader's epoch. In a new one, all timestamps up to the bound count as issued.
    async fn epoch(&self) -> Result<u64, Error> {
        let epoch = self.leader.epoch().await?;
        let mut last = self.leader.timestamps.last.lock();
        let node = &self.leader.link.node;
        if last.0 < epoch {
            let bound = self.bound(epoch)?;
            *last = (epoch, last.1.max(bound));
            // A first range that has lost its majority may have forgotten a later bound, so the clock counts too.
            node.range_changes.record(RangeSlots::ALL, bound.max(node.time_us()));
            node.hear_of(bound);
        }
        Ok(epoch)
    }

    /// Returns the bound, unless a later epoch may have raised it. Its timestamps might not be issued yet.
    fn bound(&self, epoch: u64) -> Result<u64, Error> {
        let authority = self.leader.replica.authority();
        if authority.epoch == epoch { Ok(authority.bound) } else { Err(deposed()) }
    }

    /// Returns a timestamp that every future timestamp of any epoch exceeds, or 0 if `epoch` has ended.
    fn issued_until(&self, epoch: u64) -> u64 {
        // The epoch is checked last, so that `newest` is no commit of a later one.
        let newest = self.leader.replica.newest();
        let (last_epoch, last) = *self.leader.timestamps.last.lock();
        match self.bound(epoch) {
            Ok(bound) if last_epoch == epoch => last.min(bound).max(newest),
            _ => 0,
        }
    }

    /// Returns a timestamp that covers all acknowledged commits, with the index of the first range for it.
    pub(crate) async fn snapshot(&self, caller: Option<CallerTerm>) -> Result<Answer, Error> {
        let epoch = self.epoch().await?;
        let latest = self.leader.link.node.latest();

        // The caller's term says nothing about the time since its call. Meanwhile, this node may have heard of a
        // timestamp of a later epoch, whose commits its replica lacks. Only a round of its own excludes that.
        let caller = caller.filter(|_| latest <= self.issued_until(epoch));
        self.leader.read_index(epoch, caller).await?;
        Ok(self.snapshot_from(epoch, latest))
    }

    /// Works like [`TimestampService::snapshot`]. Returns `None` if that would wait, or would be the first of its epoch.
    pub(crate) fn snapshot_at_once(&self) -> Option<Answer> {
        let epoch = self.leader.timestamps.last.lock().0;
        let latest = self.leader.link.node.latest();
        self.leader.read_index_until(epoch, latest).filter(|readable| readable.timestamp == latest)?;
        Some(self.snapshot_from(epoch, latest))
    }

    /// Makes the snapshot. No entry of the first range up to `latest` may be in flight.
    fn snapshot_from(&self, epoch: u64, latest: u64) -> Answer {
        let replica = &self.leader.replica;
        let timestamp = latest.max(replica.newest());
        self.leader.link.node.range_changes.complete(timestamp.min(self.issued_until(epoch)));
        Answer { timestamp, index: replica.index(), ..Answer::default() }
    }

    /// Returns timestamps for the first range. They need no bound, because a takeover makes them void.
    pub(crate) async fn issue_own(&self, request: TimestampRequest) -> Result<Issued, Error> {
        self.epoch().await?;
        self.take(request, u64::MAX).map_err(|_| Error::bug("there are no more timestamps"))
    }

    /// Works like [`TimestampService::issue_own`]. Returns `None` if these would be the first of `epoch`.
    pub(crate) fn issue_own_at_once(&self, epoch: u64, request: TimestampRequest) -> Option<Issued> {
        let has_begun = self.leader.timestamps.last.lock().0 == epoch;
        has_begun.then(|| self.take(request, u64::MAX).ok())?
    }

    /// Returns timestamps for another range.
    pub(crate) async fn issue(
        &self,
        request: TimestampRequest,
        caller: Option<CallerTerm>,
    ) -> Result<Issued, Error> {
        let epoch = self.epoch().await?;
        self.leader.confirm(epoch, caller).await?;
        let mut proposed = self.leader.timestamps.bound_turn.lock().await;
        loop {
            let authority = Authority { epoch, bound: self.bound(epoch)? };
            match self.issue_within(authority, request, Announcement::AtOnce, &mut proposed) {
                Ok(issued) => return Ok(issued),
                Err(needed) => {
                    self.leader
                        .propose(&Entry::RaiseBound(Authority { epoch, bound: needed + BOUND_STEP_US }))
                        .await?;
                }
            }
        }
    }

    /// Works like [`TimestampService::issue`]. Returns `None` if that would wait, or would be the first of its epoch.
    pub(crate) fn issue_at_once(
        &self,
        request: TimestampRequest,
        announcement: Announcement,
    ) -> Option<Issued> {
        let epoch = self.leader.timestamps.last.lock().0;
        if !self.leader.is_confirmed(epoch) {
            return None;
        }
        let mut proposed = self.leader.timestamps.bound_turn.try_lock().ok()?;
        let authority = Authority { epoch, bound: self.bound(epoch).ok()? };
        self.issue_within(authority, request, announcement, &mut proposed).ok()
    }

    /// Works like [`TimestampService::take`], and proposes a higher bound before it is needed.
    fn issue_within(
        &self,
        authority: Authority,
        request: TimestampRequest,
        announcement: Announcement,
        proposed: &mut u64,
    ) -> Result<Issued, u64> {
        let issued = self.take(request, authority.bound)?;
        let last = issued.first + u64::from(request.count.max(1)) - 1;
        assert!(last <= authority.bound, "the next leader begins at the bound");
        if announcement == Announcement::AtOnce {
            self.leader.link.node.hear_of(last);
        }

        // Otherwise the commits of all ranges would wait for a round of Raft once in each step.
        if last + BOUND_STEP_US / 2 > authority.bound.max(*proposed) {
            *proposed = last + BOUND_STEP_US;
            let raise = Entry::RaiseBound(Authority { bound: *proposed, ..authority });
            self.leader.link.tell(RangeId::FIRST, &raise);
        }
        Ok(issued)
    }

    /// Returns new timestamps. If they would exceed `bound`, returns the last one as the error.
    fn take(&self, request: TimestampRequest, bound: u64) -> Result<Issued, u64> {
        let TimestampRequest { count, ranges, changes_metadata } = request;
        let mut last = self.leader.timestamps.last.lock();
        let node = &self.leader.link.node;
        let first = node.time_us().max(last.1 + 1).max(node.replica.newest() + 1);
        let end = first + u64::from(count.max(1)) - 1;
        if end > bound {
            return Err(end);
        }
        last.1 = end;
        node.range_changes.record(ranges, end);
        let metadata_changed_at =
            node.metadata_changed_at.fetch_max(if changes_metadata { end } else { 0 }, SeqCst);
        Ok(Issued { first, metadata_changed_at })
    }
}

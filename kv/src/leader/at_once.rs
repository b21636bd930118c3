//! Implements [`LocalLeader`]: the calls that a leader answers within the task of a caller on its own node.
//!
//! A caller may be paused or dropped at any time. So the thread that applies a stamped entry removes its mark.

use std::sync::{Arc, atomic::Ordering::SeqCst};

use api::{Completion, CompletionFuture, CompletionQueue, Proposal, completion};
use bytes::Bytes;
use core_types::Error;
use runtime::{panics::critical, sync::Mutex};

use crate::{
    formats::{
        calls::{Answer, MetadataUse},
        range_slots::RangeSlots,
        records::RangeId,
    },
    leader::{Leader, Unstamped},
    local_leader::{Announcement, Issued, LocalLeader, TimestampRequest},
};

/// An entry that has its timestamp, and is not applied yet.
struct StampInFlight {
    leader: Arc<Leader>,
    epoch: u64,
    mark: u64,
    timestamp: u64,
    caller: Mutex<Option<Completion<Bytes>>>,
}

impl StampInFlight {
    /// Lets new snapshots cover the entry. Those of the first range follow its log instead.
    fn announce(&self) {
        if self.leader.replica.id != RangeId::FIRST {
            self.leader.link.node.hear_of(self.timestamp);
        }
    }
}

impl CompletionQueue<Bytes> for StampInFlight {
    fn before_apply(&self, _: u64) {
        self.announce();
    }

    fn complete(&self, _: u64, answer: Result<Bytes, Error>) {
        // After an error, the entry may still commit, and its coordinator may then report that.
        self.announce();
        critical(|| self.leader.end_stamp(self.epoch, Some(self.mark), answer.as_ref().err()));

        let caller = self.caller.lock().take();
        caller.expect("an entry has one answer").complete(answer);
    }
}

impl LocalLeader for Leader {
    fn snapshot_at_once(&self) -> Option<Answer> {
        self.timestamps().snapshot_at_once()
    }

    fn issue_at_once(&self, request: TimestampRequest, announcement: Announcement) -> Option<Issued> {
        self.timestamps().issue_at_once(request, announcement)
    }

    fn read_index_at_once(&self, latest: u64) -> Option<Answer> {
        self.read_index_until(self.epoch.load(SeqCst), latest)
    }

    fn stamp_at_once(
        self: Arc<Self>,
        proposal: &Proposal,
        metadata: MetadataUse,
        announcement: Announcement,
    ) -> Option<CompletionFuture<Bytes>> {
        let epoch = Some(self.epoch.load(SeqCst)).filter(|epoch| self.holds(*epoch))?;
        let service = self.link.local_leader(&self.link.node.replica)?;
        let ranges = match announcement {
            // Such an entry has no participants, so it need not be decoded.
            Announcement::WithEntry if self.replica.id != RangeId::FIRST => {
                RangeSlots::of(&[self.replica.id])
            }
            _ => self.ranges_of(proposal),
        };
        let request =
            TimestampRequest { count: 1, ranges, changes_metadata: metadata == MetadataUse::Changes };
        let _turn = self.stamp_turn.try_lock().ok()?;
        let (caller, verdict) = completion();

        // A panic must end the node and not only the caller's connection, because readers would wait for its mark for ever.
        critical(|| {
            // The mark comes before the timestamp, or a reader with a later one could miss the entry.
            let mark = self.mark();
            let issued = match self.replica.id {
                RangeId::FIRST => self.timestamps().issue_own_at_once(epoch, request),
                _ => service.issue_at_once(request, announcement),
            };
            let Some(issued) = issued else {
                self.end_stamp(epoch, Some(mark), None);
                return None;
            };
            let earlier = self.marks.lock().open.insert(mark, issued.first);
            assert_eq!(earlier, Some(0), "an entry is marked while it gets its timestamp");

            let caller = Mutex::new(Some(caller));
            let in_flight =
                StampInFlight { leader: self.clone(), epoch, mark, timestamp: issued.first, caller };
            let completion = Completion::new(Arc::new(in_flight), 0);
            let unstamped = Unstamped { epoch, proposal: proposal.clone(), metadata, completion };
            self.propose_stamped(unstamped, &issued, 0);
            Some(verdict)
        })
    }
}

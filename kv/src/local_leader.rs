//! Lets a leader on the same node answer within the caller's task, which saves two changes of task.
//!
//! No other call ever waits for such a caller, because it can be paused for any time, for example while its client reads no
//! responses. A call that would wait while it holds a turn or a mark runs in the leader's own task instead.

use std::sync::Arc;

use api::{CompletionFuture, Proposal};
use bytes::Bytes;
use core_types::Error;

use crate::formats::{
    calls::{Answer, MetadataUse},
    range_slots::RangeSlots,
};

/// Returns the error of a leader whose epoch has ended.
pub(crate) fn deposed() -> Error {
    Error::busy("another node has begun to lead the range")
}

/// Describes the entries for which a leader needs consecutive timestamps.
#[derive(Clone, Copy)]
pub(crate) struct TimestampRequest {
    pub(crate) count: u32,
    /// The ranges that these entries change. Entries of the first range name none, because every node applies them.
    pub(crate) ranges: RangeSlots,
    /// Only an entry of the first range can change metadata.
    pub(crate) changes_metadata: bool,
}

/// Describes consecutive timestamps that the timestamp service has issued.
pub(crate) struct Issued {
    pub(crate) first: u64,
    /// No metadata has changed between this timestamp and `first`.
    pub(crate) metadata_changed_at: u64,
}

/// Says from when on new snapshots cover an issued timestamp.
#[derive(Clone, Copy, PartialEq)]
pub(crate) enum Announcement {
    /// Snapshots cover it at once, so their readers wait for its entry.
    AtOnce,
    /// The receiver lets this node [hear of it](crate::local_node::LocalNode::hear_of) before its entry is applied or fails.
    ///
    /// This is only for an entry that no other range learns of. Such a range could pass the timestamp to a node as its
    /// snapshot, and a later snapshot from the service would then be older.
    WithEntry,
}

/// The leader of a range, as the callers on its own node see it. Each method returns `None` if the leader would have to wait.
pub(crate) trait LocalLeader: Send + Sync {
    /// Answers a call for a snapshot.
    fn snapshot_at_once(&self) -> Option<Answer>;

    /// Issues timestamps for another range.
    fn issue_at_once(&self, request: TimestampRequest, announcement: Announcement) -> Option<Issued>;

    /// Returns the highest timestamp up to `latest` that no entry in flight reaches, and the index with all commits up to it.
    /// `latest` must have been issued before the call.
    fn read_index_at_once(&self, latest: u64) -> Option<Answer>;

    /// Gives an entry a timestamp, and proposes it. Returns the future of its encoded verdict, which nobody need poll.
    fn stamp_at_once(
        self: Arc<Self>,
        proposal: &Proposal,
        metadata: MetadataUse,
        announcement: Announcement,
    ) -> Option<CompletionFuture<Bytes>>;
}

//! Lets a leader on the same node answer within the caller's task, which saves two changes of task.
//!
//! A call that must wait always runs in the leader's own task. Other calls may wait for it, and a caller can be paused for any
//! time, for example while its client reads no responses.

use crate::formats::calls::{Answer, Call};

/// The leader of a range, as the callers on its own node see it.
pub(crate) trait LocalLeader: Send + Sync {
    /// Returns the answer to a call for a snapshot, a read index or timestamps, unless the leader would have to wait for it.
    fn answer_at_once(&self, call: &Call) -> Option<Answer>;
}

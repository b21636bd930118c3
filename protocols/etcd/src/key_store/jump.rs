//! Raises the revision after the whole cluster was restored or forked ([`replicated_state::jump_ahead`]).
//!
//! The effect is that of `etcdutl snapshot restore --bump-revision --mark-compacted`. Keys keep their values and
//! revisions. Every revision that the old cluster may have issued is compacted, so clients read their keys again. The
//! skipped revisions have no records and cost nothing. The old history is removed as after any other compaction.

use replicated_state::counter_after_jump;

use super::{records::Counters, restoration::MAX_REVISION};
use crate::entry::JumpAhead;

/// Highest revision after a jump. A store with the highest revision of a snapshot can still jump.
const MAX_JUMP_REVISION: i64 = MAX_REVISION + MAX_REVISION / 2;

/// Executes a jump. Returns `false` if the store has jumped for this restoration before.
pub(super) fn execute(counters: &mut Counters, jump: &JumpAhead) -> bool {
    if counters.jumped_for.replace(jump.restoration) == Some(jump.restoration) {
        return false;
    }
    // The old cluster may have completed a half-restored snapshot, and continued at its revision.
    let snapshot_revision = counters.restoration.as_ref().map_or(0, |restoration| restoration.revision);
    let start = counters.revision.max(snapshot_revision);
    counters.revision = counter_after_jump(start, jump.distance, MAX_JUMP_REVISION);
    counters.previously_compacted = Some(counters.compacted);
    counters.compacted = counters.revision;
    true
}

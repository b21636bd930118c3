//! Groups the znodes, watches and sessions, which one lock protects.

use api::RaftRole;

use crate::{replicated_state::ReplicatedState, session_tracker::SessionTracker, watches::Watches};

/// The state that the lock in [`ServerState`](crate::server_state::ServerState) protects.
pub(crate) struct SharedState {
    /// The replicated state, which is the same on all nodes.
    pub(crate) replica: ReplicatedState,
    /// Watches set by this node's clients.
    pub(crate) watches: Watches,
    /// Tracks which sessions are alive.
    pub(crate) sessions: SessionTracker,
    /// This node's Raft role. Only a leader closes expired sessions.
    pub(crate) role: RaftRole,
    /// Send time of the latest notification that the leader has acknowledged, in milliseconds of the boot clock. If
    /// this node is the leader, it was certainly the leader at that time.
    pub(crate) led_ms: u64,
}

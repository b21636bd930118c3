//! Sends the heartbeats of clients from the node that receives them to the leader.
//!
//! The leader closes a session if no heartbeat arrives for the session's timeout. However, the leader receives
//! heartbeats only from its own clients. So every node tells the leader, several times per tick, which sessions have
//! sent heartbeats. These notifications do not go through the log ([`api::StateMachines::notify_leader`]), because they
//! are frequent: idle clients send little else than heartbeats.
//!
//! A client whose requests are answered believes that its session is alive. **A node must therefore not answer clients
//! for long if its heartbeats do not reach the leader.** When two thirds of a session's timeout have passed since the
//! last heartbeat that the leader confirmed, the node closes the client's connection. This leaves the client the last
//! third to find another node before the leader may close its session.
//!
//! ```text
//! notification = (session i64)...
//! ```

use std::sync::Arc;

use api::{Completion, CompletionQueue, RaftRole};
use bytes::Bytes;
use core_types::{Decoder, Encoder, Error, is_injected};

use crate::{
    InjectedSessionBug, client_connection::Service, server_state::ServerState, session_tracker::Heartbeat,
};

/// Number of notifications per tick. The shortest session timeout is two ticks by default. So the leader learns of a
/// heartbeat after at most an eighth of the timeout.
const NOTIFICATIONS_PER_TICK: u32 = 4;
/// Maximum number of sessions in a notification.
const MAX_SESSIONS: usize = 8192;

/// Sends new heartbeats to the leader. Closes the connections of clients whose heartbeats have not reached the leader
/// for too long. Returns the time until the next call, in milliseconds.
pub(crate) fn send_heartbeats(service: &Arc<Service>) -> u64 {
    let server = &service.server;
    let now_ms = server.now_ms();
    let (heartbeats, role) = {
        let mut state = server.lock();
        if state.role == RaftRole::Standalone {
            return u64::MAX;
        }
        let closed = state.sessions.close_unconfirmed(now_ms);
        if closed > 0 {
            tracing::warn!(
                "closed the connections of {closed} sessions, because no leader has confirmed their heartbeats \
                 for too long; check the network between this node and the others"
            );
        }
        (state.sessions.take_heartbeats(now_ms), state.role)
    };
    let send = |heartbeats: &[Heartbeat]| {
        let mut notification = Encoder::with_capacity(heartbeats.len() * 8);
        heartbeats.iter().for_each(|heartbeat| notification.i64(heartbeat.session));
        let sent_heartbeats = Arc::new(SentHeartbeats {
            server: server.clone(),
            heartbeats: heartbeats.to_vec(),
            sent_ms: now_ms,
        });
        service.group.notify_leader(notification.into_vec().into(), Completion::new(sent_heartbeats, 0));
    };
    if heartbeats.is_empty() && role == RaftRole::Leader {
        // An empty notification confirms that this node is still the leader.
        send(&[]);
    }
    heartbeats.chunks(MAX_SESSIONS).for_each(send);
    u64::from(server.settings.tick_ms / NOTIFICATIONS_PER_TICK).max(1)
}

/// Records the heartbeats in a notification. Called on the leader.
pub(crate) fn receive_heartbeats(server: &ServerState, notification: &[u8]) {
    if is_injected!(server.settings.injected_bug, InjectedSessionBug::ExpireMoved) {
        return;
    }
    let now_ms = server.now_ms();
    let mut notification = Decoder::new(notification);
    let mut state = server.lock();
    while let Ok(session) = notification.i64("session") {
        state.sessions.on_remote_heartbeat(session, now_ms);
    }
}

/// Heartbeats that were sent to the leader and are not confirmed yet.
struct SentHeartbeats {
    server: Arc<ServerState>,
    heartbeats: Vec<Heartbeat>,
    sent_ms: u64,
}

impl CompletionQueue<Bytes> for SentHeartbeats {
    fn complete(&self, _tag: u64, result: Result<Bytes, Error>) {
        match result {
            Ok(_) => {
                let mut state = self.server.lock();
                state.sessions.confirm_heartbeats(&self.heartbeats);
                state.led_ms = state.led_ms.max(self.sent_ms);
            }
            Err(cause) => {
                tracing::debug!(%cause, "the leader has not confirmed heartbeats; they will be sent again")
            }
        }
    }
}

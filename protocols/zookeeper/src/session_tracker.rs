//! Tracks all sessions: the time of each session's last heartbeat, and the session's connection if its client is
//! connected to this node.
//!
//! The replicated state says which sessions exist. The leader decides which sessions have expired, by its boot clock.
//! The other nodes send the heartbeats of their clients to the leader ([`crate::session_heartbeats`]).
//!
//! Every message from a client is a heartbeat, which renews its session in the [`Deadlines`].

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::Ordering},
};

use api::RaftRole;
use protocol_common::Outbox;
use replicated_state::{Deadlines, LastRenewal};

use crate::watches::ConnectionId;

/// Delay before the next attempt to close a session, after an attempt has failed, in milliseconds.
const RETRY_MS: u64 = 1000;

struct Session {
    timeout_ms: u32,
    /// Time of the last heartbeat. The session's connection updates it.
    heard: LastRenewal,
    /// True if the last heartbeat arrived at this node. False if it arrived at another node.
    is_ours: bool,
    /// Time of the last heartbeat that the leader has confirmed to this node, in milliseconds of the boot clock.
    told_ms: u64,
    /// Time at which the first unconfirmed heartbeat was sent to the leader, in milliseconds of the boot clock. `None`
    /// if no heartbeat waits for a confirmation.
    telling_ms: Option<u64>,
    on: Option<Attached>,
}

impl Session {
    fn heard_ms(&self) -> u64 {
        self.heard.load(Ordering::Relaxed)
    }
}

/// A heartbeat of a session, with its time in milliseconds of the boot clock.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Heartbeat {
    pub(crate) session: i64,
    heard_ms: u64,
}

struct Attached {
    link: ConnectionId,
    outbox: Arc<Outbox>,
    /// True if the client itself is closing the session and waits for the response.
    leaving: bool,
}

/// All sessions; see the [module](self).
#[derive(Default)]
pub(crate) struct SessionTracker {
    sessions: BTreeMap<i64, Session>,
    deadlines: Deadlines<i64>,
}

impl SessionTracker {
    /// Adds a session that was created, or found in the durable state.
    pub(crate) fn open(&mut self, id: i64, timeout_ms: u32, now_ms: u64) {
        let heard = self.deadlines.insert(id, timeout_ms.into(), now_ms);
        let session =
            Session { timeout_ms, heard, is_ours: false, told_ms: now_ms, telling_ms: None, on: None };
        self.sessions.insert(id, session);
    }

    /// Removes all sessions, before the state is restored.
    pub(crate) fn clear(&mut self) {
        self.sessions.clear();
        self.deadlines.clear();
    }

    /// Removes a closed session and closes its connection. If the client itself has closed the session, the connection
    /// stays open, because the client must still receive the response.
    pub(crate) fn close(&mut self, id: i64) {
        let Some(session) = self.sessions.remove(&id) else { return };
        self.deadlines.remove(&id);
        if let Some(on) = session.on.filter(|on| !on.leaving) {
            on.outbox.close();
        }
    }

    /// Updates a session that a client has reattached to a connection of this node or of another node. The session gets
    /// a full timeout, even if it was about to expire. `is_on` returns true for the id of the new connection. If the
    /// session had another connection on this node, closes that connection.
    pub(crate) fn reattach(
        &mut self,
        id: i64,
        timeout_ms: u32,
        now_ms: u64,
        is_on: impl Fn(ConnectionId) -> bool,
    ) {
        let Some(session) = self.sessions.get_mut(&id) else { return };
        self.deadlines.insert(id, timeout_ms.into(), now_ms);
        (session.is_ours, session.told_ms, session.telling_ms) = (false, now_ms, None);
        session.timeout_ms = timeout_ms;
        if let Some(before) = session.on.take_if(|on| !is_on(on.link)) {
            before.outbox.close();
        }
    }

    /// Attaches a session to a connection of this node, and closes the session's previous connection. Returns the
    /// timestamp that the new connection has to update with each heartbeat, or `None` if the session does not exist.
    /// `asked_ms` is the time of the client's connect request. The request went through the log, so the leader knows of
    /// it, and it counts as a confirmed heartbeat.
    pub(crate) fn attach(
        &mut self,
        id: i64,
        connection: ConnectionId,
        outbox: &Arc<Outbox>,
        timeout_ms: u32,
        (asked_ms, now_ms): (u64, u64),
    ) -> Option<LastRenewal> {
        self.reattach(id, timeout_ms, now_ms, |on| on == connection);
        let session = self.sessions.get_mut(&id)?;
        (session.is_ours, session.told_ms) = (true, asked_ms);
        session.on = Some(Attached { link: connection, outbox: outbox.clone(), leaving: false });
        Some(session.heard.clone())
    }

    /// Returns the connection on this node that a session is attached to.
    pub(crate) fn on(&self, id: i64) -> Option<ConnectionId> {
        self.sessions.get(&id)?.on.as_ref().map(|on| on.link)
    }

    /// Detaches a session from a connection that was closed. The session exists until its timeout, and can be
    /// reattached.
    pub(crate) fn detach(&mut self, id: i64, connection: ConnectionId) {
        if let Some(session) = self.sessions.get_mut(&id)
            && session.on.as_ref().is_some_and(|on| on.link == connection)
        {
            session.on = None;
        }
    }

    /// Records that the client on this connection is closing its session.
    pub(crate) fn mark_closing(&mut self, id: i64, connection: ConnectionId) {
        if let Some(on) = self.sessions.get_mut(&id).and_then(|session| session.on.as_mut())
            && on.link == connection
        {
            on.leaving = true;
        }
    }

    /// Returns the sessions that have expired, and marks them as being closed. Only the leader finds any.
    pub(crate) fn expire(&mut self, now_ms: u64) -> Vec<i64> {
        self.deadlines.take_expired(now_ms, usize::MAX)
    }

    /// Schedules another attempt to close an expired session, because the last one failed.
    pub(crate) fn retry(&mut self, id: i64, now_ms: u64) {
        self.deadlines.retry_at(&id, now_ms + RETRY_MS);
    }

    /// Returns the next time at which a session may expire, if this node is the leader.
    pub(crate) fn next_deadline_ms(&self) -> Option<u64> {
        self.deadlines.next_check_ms()
    }

    /// Gives every session a full timeout from now, because this node may have missed heartbeats.
    pub(crate) fn reset_timeouts(&mut self, now_ms: u64) {
        self.deadlines.renew_all(now_ms);
    }

    /// See [`Deadlines::renew_all_if_suspended`].
    pub(crate) fn reset_timeouts_if_suspended(&mut self, now_ms: u64, max_pause_ms: u64) -> bool {
        self.deadlines.renew_all_if_suspended(now_ms, max_pause_ms)
    }

    /// See [`Deadlines::on_role_change`].
    pub(crate) fn on_role_change(&mut self, raft_role: RaftRole, now_ms: u64) {
        self.deadlines.on_role_change(raft_role, now_ms);
    }

    /// Records a heartbeat that arrived at another node. Ignores sessions whose last heartbeat arrived at this node,
    /// because a leader also receives the heartbeats that it has sent to itself.
    pub(crate) fn on_remote_heartbeat(&mut self, id: i64, now_ms: u64) {
        if let Some(session) = self.sessions.get(&id).filter(|session| !session.is_ours) {
            session.heard.store(now_ms, Ordering::Relaxed);
        }
    }

    /// Returns the heartbeats that the leader has not confirmed yet, including those of clients that have disconnected
    /// since.
    pub(crate) fn take_heartbeats(&mut self, now_ms: u64) -> Vec<Heartbeat> {
        let is_unconfirmed = |session: &Session| session.is_ours && session.heard_ms() > session.told_ms;
        let unconfirmed = self.sessions.iter_mut().filter(|(_, session)| is_unconfirmed(session));
        let mark_sent = |(id, session): (&i64, &mut Session)| {
            session.telling_ms.get_or_insert(now_ms);
            Heartbeat { session: *id, heard_ms: session.heard_ms() }
        };
        unconfirmed.map(mark_sent).collect()
    }

    /// Records that the leader has received these heartbeats.
    pub(crate) fn confirm_heartbeats(&mut self, heartbeats: &[Heartbeat]) {
        for heartbeat in heartbeats {
            if let Some(session) = self.sessions.get_mut(&heartbeat.session) {
                (session.told_ms, session.telling_ms) = (session.told_ms.max(heartbeat.heard_ms), None);
                session.is_ours &= session.on.is_some();
            }
        }
    }

    /// Treats all heartbeats until now as confirmed, because this node has become the leader and has reset all
    /// timeouts.
    pub(crate) fn confirm_all(&mut self, now_ms: u64) {
        let confirm = |session: &mut Session| (session.told_ms, session.telling_ms) = (now_ms, None);
        self.sessions.values_mut().for_each(confirm);
    }

    /// Closes connections whose heartbeats do not reach the leader. A connection is closed if it has an unconfirmed
    /// heartbeat, and two thirds of the session timeout have passed since the last confirmed heartbeat. Returns the
    /// number of closed connections.
    pub(crate) fn close_unconfirmed(&mut self, now_ms: u64) -> usize {
        let mut count = 0;
        for session in self.sessions.values_mut() {
            let limit_ms = session.told_ms + u64::from(session.timeout_ms) * 2 / 3;
            if session.telling_ms.is_some_and(|telling_ms| telling_ms < now_ms)
                && now_ms >= limit_ms
                && let Some(on) = session.on.take()
            {
                on.outbox.close();
                count += 1;
            }
        }
        count
    }

    /// Returns all sessions that are not being closed, each with the time at which it expires without another
    /// heartbeat.
    pub(crate) fn all_deadlines(&self) -> impl Iterator<Item = (i64, u64)> {
        self.deadlines.all().map(|(id, deadline_ms)| (*id, deadline_ms))
    }

    pub(crate) fn timeout_ms(&self, id: i64) -> Option<u32> {
        self.sessions.get(&id).map(|session| session.timeout_ms)
    }

    /// Returns the number of sessions.
    pub(crate) fn len(&self) -> usize {
        self.sessions.len()
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    fn tracker_of_leader() -> SessionTracker {
        let mut sessions = SessionTracker::default();
        sessions.on_role_change(RaftRole::Leader, 0);
        sessions
    }

    #[test]
    fn a_session_expires_exactly_when_its_timeout_has_passed() {
        let mut sessions = tracker_of_leader();
        sessions.open(1, 4000, 100);
        assert!(sessions.expire(4099).is_empty());
        assert_eq!(sessions.expire(4100), [1]);
        assert!(sessions.expire(9000).is_empty(), "it is being closed already");
        sessions.retry(1, 9000);
        assert_eq!(sessions.expire(9000 + RETRY_MS), [1]);
    }

    #[test]
    fn heartbeats_postpone_the_expiry_of_a_session() {
        let mut sessions = tracker_of_leader();
        sessions.open(1, 4000, 0);
        let outbox = Arc::new(Outbox::detached());
        let heard = sessions.attach(1, 9, &outbox, 6000, (1000, 1000)).unwrap();
        assert_eq!(sessions.next_deadline_ms(), Some(7000));
        heard.store(5000, Ordering::Relaxed);
        assert!(sessions.expire(7000).is_empty());
        assert_eq!(sessions.next_deadline_ms(), Some(11_000));
        sessions.reset_timeouts(8000);
        assert!(sessions.expire(13_999).is_empty());
        assert_eq!(sessions.expire(14_000), [1]);
        assert!(
            sessions.attach(1, 10, &outbox, 4000, (14_000, 14_000)).is_some(),
            "the client came back before the session was closed"
        );
        assert_eq!((sessions.expire(17_999), sessions.expire(18_000)), (vec![], vec![1]));
    }

    #[test]
    fn a_node_closes_connections_before_the_leader_may_expire_their_sessions() {
        let mut sessions = tracker_of_leader();
        let [silent, confirmed, unconfirmed] = [1, 2, 3].map(|id| {
            sessions.open(id, 6000, 0);
            let outbox = Arc::new(Outbox::detached());
            let heard = sessions.attach(id, id as u64, &outbox, 6000, (0, 0)).unwrap();
            (outbox, heard)
        });
        confirmed.1.store(2000, Ordering::Relaxed);
        let heartbeats = sessions.take_heartbeats(2500);
        assert_eq!(heartbeats, [Heartbeat { session: 2, heard_ms: 2000 }]);
        sessions.confirm_heartbeats(&heartbeats);
        assert_eq!(sessions.take_heartbeats(2600), []);
        // This heartbeat comes shortly before the limit. The node must try to send it before it closes the connection.
        unconfirmed.1.store(4000, Ordering::Relaxed);
        assert_eq!((sessions.close_unconfirmed(4500), sessions.take_heartbeats(4500).len()), (0, 1));
        assert_eq!((sessions.close_unconfirmed(5000), sessions.close_unconfirmed(5500)), (1, 0));
        assert_eq!([silent.0, unconfirmed.0].map(|outbox| outbox.is_closed()), [false, true]);

        confirmed.1.store(5500, Ordering::Relaxed);
        sessions.on_remote_heartbeat(2, 5600);
        sessions.detach(2, 2);
        let heartbeats = sessions.take_heartbeats(6000);
        assert!(
            heartbeats.contains(&Heartbeat { session: 2, heard_ms: 5500 }),
            "the heartbeat counts although the client has disconnected since"
        );
        sessions.confirm_heartbeats(&heartbeats[..1]);
        sessions.on_remote_heartbeat(2, 7000);
        assert_eq!(sessions.expire(12_999), [1, 3], "another node has received a heartbeat of session 2");
    }

    #[test]
    fn a_session_has_at_most_one_connection() {
        let mut sessions = tracker_of_leader();
        sessions.open(1, 4000, 0);
        let (old, new) = (Arc::new(Outbox::detached()), Arc::new(Outbox::detached()));
        sessions.attach(1, 7, &old, 4000, (0, 0)).unwrap();
        sessions.attach(1, 8, &new, 4000, (0, 0)).unwrap();
        assert!(old.is_closed() && !new.is_closed());
        sessions.detach(1, 7);
        sessions.close(1);
        assert!(new.is_closed(), "the end of the old connection does not detach the new one");
        assert_eq!(sessions.next_deadline_ms(), None);
    }

    #[test]
    fn a_client_that_closes_its_session_still_gets_the_response() {
        let mut sessions = tracker_of_leader();
        sessions.open(1, 4000, 0);
        let outbox = Arc::new(Outbox::detached());
        sessions.attach(1, 7, &outbox, 4000, (0, 0)).unwrap();
        sessions.mark_closing(1, 7);
        sessions.close(1);
        assert!(!outbox.is_closed());
    }
}

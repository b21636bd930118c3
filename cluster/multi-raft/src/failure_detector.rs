//! Tracks the other nodes: the latest incarnation of each, and whether it is alive.
//!
//! **Incarnations.** An incarnation is one start of a node. Every frame (message between nodes) contains the
//! [`Incarnation`] of its sender: the number of the start, a random number (nonce) that was drawn at this start, and
//! the LSN of the last record that this start found in the write-ahead log (WAL). A node rejects a frame in these
//! cases:
//!
//! - Its start number is lower than the latest one known for the sender. Either the frame is from a process that has
//!   ended, or the sender's disk was restored to an older state.
//! - Its start number is the latest one known, but its nonce is different. The sender's disk was restored, and has used
//!   the same start number again.
//! - Its start number is higher, but the start found fewer records in the WAL than the sender had already reported as
//!   durable.
//!
//! A node with a restored disk has forgotten votes that it gave and entries that it acknowledged. Other nodes therefore
//! reject its frames and send it a rejection, upon which the node stops. Each node stores the latest incarnations of
//! the other nodes in its own WAL, so that a restart does not lose them.
//!
//! A node with a restored disk may have restarted so often that its start number is higher than the latest one known to
//! other nodes. Heartbeats therefore also contain the nonces of the sender's previous starts. If the nonce of a start
//! differs from the nonce that the receiver knows for the same start, the disk was restored.
//!
//! **Failure detection** works per node, not per Raft group. Each node sends heartbeats to the other nodes twice a
//! second. A heartbeat also reports whether the sender's disk responds, because a node whose disk hangs cannot lead a
//! group.

use std::collections::BTreeMap;

use core_types::NodeId;

use crate::{replica::message::Incarnation, wal_records::IncarnationId};

/// Number of ticks between two heartbeats: half a second.
pub const HEARTBEAT_TICKS: u64 = 10;
/// Number of ticks after which a node that sends no frames counts as down: one and a half seconds.
const DOWN_AFTER_TICKS: u64 = 30;
/// Number of ticks after which a node whose disk hangs counts as down: one second.
pub const STALLED_TICKS_MAX: u64 = 20;

/// Tracks the incarnations of the other nodes, and whether they are alive.
#[derive(Debug, Default)]
pub struct FailureDetector {
    known: BTreeMap<NodeId, PeerState>,
    /// `true` if an incarnation has changed since the last call of [`FailureDetector::take_changed`].
    changed: bool,
}

#[derive(Debug, Default)]
struct PeerState {
    /// Latest known incarnation of the other node, from its frames or from this node's WAL.
    last: IncarnationId,
    /// Number of the latest start of the other node that this node's WAL contains durably.
    remembered: u64,
    /// `true` if this node has accepted a frame from the other node since this node's own start.
    met: bool,
    /// LSN up to which the node's WAL is durable, as the node has reported.
    durable: u64,
    heard_at: u64,
    stalled_since: Option<u64>,
    down: bool,
    clock_ahead_us: i64,
    wall_clock_ahead_us: i64,
}

/// Result of checking a frame's incarnation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum IncarnationCheck {
    /// The frame is valid.
    Current,
    /// The frame is valid, and the sender has restarted since its previous frame. The sender no longer leads the groups
    /// that it led before.
    Restarted,
    /// The frame must be ignored, and its sender must get a rejection. Either the sender is an earlier process of its
    /// node, which has restarted since, or the sender's disk was restored.
    Stale,
    /// The frame must be ignored for now. The sender's next heartbeat will show whether the sender's disk was restored.
    Unverified,
}

/// The status of another node, as this node sees it.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PeerStatus {
    pub node: NodeId,
    /// Number of the node's latest start. The first start has the number 1.
    pub incarnation: u64,
    /// Random number that was drawn at this start.
    pub nonce: u64,
    /// Number of the latest start of the other node that this node's WAL contains durably. Frames of earlier starts are
    /// rejected even after this node restarts.
    pub durable_incarnation: u64,
    /// `true` if the node has sent a frame recently and its disk responds.
    pub alive: bool,
    /// LSN up to which the node's WAL is durable, as the node has reported.
    pub log_durable: u64,
    /// Time by which the node's hybrid clock was ahead of this node's at its last heartbeat, in microseconds. Negative
    /// if it was behind.
    pub clock_ahead_us: i64,
    /// Time by which the node's wall clock was ahead of this node's. The hybrid clock stays ahead for longer if the node
    /// has issued timestamps while its wall clock was ahead.
    pub wall_clock_ahead_us: i64,
}

impl PeerStatus {
    /// Returns whether the node would reject frames with this incarnation, because the sender's disk was restored or
    /// the node has restarted since. `nonces` contains the nonces of the sender's last starts, the latest first.
    pub fn is_outdated(&self, incarnation: Incarnation, nonces: &[u64]) -> bool {
        let last = IncarnationId { number: self.incarnation, nonce: self.nonce };
        is_outdated(last, self.log_durable, incarnation, nonces)
    }
}

/// Returns whether an incarnation of a node is older than `last`, the latest known one, or contradicts what the node has
/// reported before: `durable` is the LSN up to which its WAL was durable.
fn is_outdated(last: IncarnationId, durable: u64, incarnation: Incarnation, nonces: &[u64]) -> bool {
    let Incarnation { number, nonce, log_found, .. } = incarnation;
    if last == (IncarnationId { number, nonce }) {
        return false;
    }
    if number <= last.number || log_found < durable {
        return true;
    }
    // The nonce that the sender reports for the latest start known here. `None` if the sender has restarted so often
    // since then that its heartbeats no longer contain this nonce; the frame is accepted in that case.
    let known_nonce = nonces.get((number - last.number) as usize);
    last.number > 0 && known_nonce.is_some_and(|known_nonce| *known_nonce != last.nonce)
}

impl FailureDetector {
    /// Checks the incarnation of a frame that arrives from `node` at tick `now`. `nonces` contains the nonces of the
    /// sender's last starts, the latest first. Only heartbeats contain them, so `nonces` is empty for all other frames.
    pub fn check_incarnation(
        &mut self,
        node: NodeId,
        incarnation: Incarnation,
        nonces: &[u64],
        now: u64,
    ) -> IncarnationCheck {
        let peer = self.known.entry(node).or_default();
        if is_outdated(peer.last, peer.durable, incarnation, nonces) {
            return IncarnationCheck::Stale;
        }
        let Incarnation { number, nonce, log_durable, .. } = incarnation;
        let is_known = peer.last == IncarnationId { number, nonce };
        if !is_known && peer.last.number > 0 && nonces.is_empty() {
            return IncarnationCheck::Unverified;
        }
        peer.heard_at = now;
        peer.durable = peer.durable.max(log_durable);
        if peer.stalled_since.is_none() {
            peer.down = false;
        }
        let met = std::mem::replace(&mut peer.met, true);
        if is_known {
            return IncarnationCheck::Current;
        }
        self.changed = true;
        peer.last = IncarnationId { number, nonce };
        if met { IncarnationCheck::Restarted } else { IncarnationCheck::Current }
    }

    /// Records a heartbeat from a node whose frame was accepted. `stalled` is `true` if the node's disk does not
    /// respond.
    pub fn on_heartbeat(&mut self, node: NodeId, stalled: bool, now: u64) {
        let peer = self.known.entry(node).or_default();
        peer.stalled_since = stalled.then(|| peer.stalled_since.unwrap_or(now));
        if !stalled {
            peer.down = false;
        }
    }

    /// Records by how many microseconds the hybrid clock and the wall clock of a node are ahead of this node's, according
    /// to its heartbeat.
    pub fn on_clock_difference(&mut self, node: NodeId, clock_ahead_us: i64, wall_clock_ahead_us: i64) {
        let peer = self.known.entry(node).or_default();
        (peer.clock_ahead_us, peer.wall_clock_ahead_us) = (clock_ahead_us, wall_clock_ahead_us);
    }

    /// Records that this node's WAL contains this incarnation of `node` durably.
    pub fn remember(&mut self, node: NodeId, incarnation_id: IncarnationId) {
        let peer = self.known.entry(node).or_default();
        peer.remembered = incarnation_id.number;
        if incarnation_id.number > peer.last.number {
            peer.last = incarnation_id;
        }
    }

    /// Returns the latest incarnation of each node. The caller stores them in the WAL.
    pub fn incarnations(&self) -> impl Iterator<Item = (NodeId, IncarnationId)> {
        self.known.iter().filter(|(_, peer)| peer.last.number > 0).map(|(node, peer)| (*node, peer.last))
    }

    /// Returns whether the result of [`FailureDetector::incarnations`] has changed since the last call.
    pub fn take_changed(&mut self) -> bool {
        std::mem::take(&mut self.changed)
    }

    /// Handles clock tick number `now`. Returns the nodes that count as down from now on.
    pub fn tick(&mut self, now: u64) -> Vec<NodeId> {
        let mut down = Vec::new();
        for (node, peer) in &mut self.known {
            let silent = now - peer.heard_at >= DOWN_AFTER_TICKS;
            let stalled = peer.stalled_since.is_some_and(|since| now - since >= STALLED_TICKS_MAX);
            if (silent || stalled) && !std::mem::replace(&mut peer.down, true) {
                down.push(*node);
            }
        }
        down
    }

    /// Returns whether a node has sent a frame recently, and its disk responds.
    pub fn is_alive(&self, node: NodeId) -> bool {
        self.known.get(&node).is_some_and(|peer| peer.met && !peer.down)
    }

    /// Returns whether a node has sent a frame shortly before the tick `now`, whether or not its disk responds.
    pub fn is_heard(&self, node: NodeId, now: u64) -> bool {
        self.known.get(&node).is_some_and(|peer| peer.met && now - peer.heard_at < DOWN_AFTER_TICKS)
    }

    /// Returns whether a node counts as down because its disk hangs.
    pub fn is_stalled(&self, node: NodeId) -> bool {
        self.known.get(&node).is_some_and(|peer| peer.down && peer.stalled_since.is_some())
    }

    /// Returns the status of all known nodes.
    pub fn status(&self) -> Vec<PeerStatus> {
        let known = self.known.iter().filter(|(_, peer)| peer.last.number > 0);
        known
            .map(|(node, peer)| PeerStatus {
                node: *node,
                incarnation: peer.last.number,
                nonce: peer.last.nonce,
                durable_incarnation: peer.remembered,
                alive: self.is_alive(*node),
                log_durable: peer.durable,
                clock_ahead_us: peer.clock_ahead_us,
                wall_clock_ahead_us: peer.wall_clock_ahead_us,
            })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const NODE: NodeId = NodeId(2);

    /// Nonces of a disk's starts, the latest first. The nonce of each start is ten times the number of the start.
    const NONCES: [u64; 6] = [60, 50, 40, 30, 20, 10];

    fn nonces_up_to(start: u64) -> &'static [u64] {
        &NONCES[NONCES.len() - start as usize..]
    }

    fn incarnation(start: u64, nonce: u64, found: u64) -> Incarnation {
        Incarnation { number: start, nonce, log_found: found, log_durable: found }
    }

    #[test]
    fn a_restored_disk_is_recognised() {
        let mut peers = FailureDetector::default();
        assert_eq!(
            peers.check_incarnation(NODE, incarnation(5, 50, 100), nonces_up_to(5), 0),
            IncarnationCheck::Current
        );
        assert_eq!(
            peers.check_incarnation(
                NODE,
                Incarnation { log_durable: 140, ..incarnation(5, 50, 100) },
                &[],
                0
            ),
            IncarnationCheck::Current
        );
        assert_eq!(
            peers.check_incarnation(NODE, incarnation(4, 40, 200), nonces_up_to(4), 1),
            IncarnationCheck::Stale,
            "an older start"
        );
        assert_eq!(
            peers.check_incarnation(NODE, incarnation(5, 51, 200), nonces_up_to(5), 1),
            IncarnationCheck::Stale,
            "another process with the same start"
        );
        assert_eq!(
            peers.check_incarnation(NODE, incarnation(6, 60, 139), nonces_up_to(6), 1),
            IncarnationCheck::Stale,
            "the WAL has lost record 140"
        );
        assert_eq!(
            peers.check_incarnation(NODE, incarnation(5, 50, 100), nonces_up_to(5), 1),
            IncarnationCheck::Current
        );
        assert_eq!(
            peers.check_incarnation(NODE, incarnation(6, 60, 140), nonces_up_to(6), 1),
            IncarnationCheck::Restarted
        );
        assert_eq!(
            peers.check_incarnation(NODE, incarnation(5, 50, 100), nonces_up_to(5), 1),
            IncarnationCheck::Stale,
            "a late frame"
        );
    }

    #[test]
    fn a_restored_disk_is_recognised_however_often_it_was_started_since() {
        let mut peers = FailureDetector::default();
        assert_eq!(
            peers.check_incarnation(NODE, incarnation(3, 30, 0), nonces_up_to(3), 0),
            IncarnationCheck::Current
        );
        // The restored disk shares only the first two starts with the original one.
        let branch = [66, 55, 44, 33, 20, 10];
        for start in 3..=6 {
            let nonces = &branch[6 - start..];
            assert_eq!(
                peers.check_incarnation(NODE, incarnation(start as u64, nonces[0], 0), nonces, 1),
                IncarnationCheck::Stale
            );
        }
        assert_eq!(
            peers.check_incarnation(NODE, incarnation(5, 50, 0), &[], 1),
            IncarnationCheck::Unverified,
            "a heartbeat must show the nonces first"
        );
        assert_eq!(
            peers.check_incarnation(NODE, incarnation(5, 50, 0), nonces_up_to(5), 1),
            IncarnationCheck::Restarted,
            "start 4 was never seen here"
        );
    }

    #[test]
    fn incarnations_from_the_wal_are_known_after_a_restart() {
        let mut peers = FailureDetector::default();
        let last = IncarnationId { number: 5, nonce: 50 };
        peers.remember(NODE, last);
        assert_eq!(
            peers.check_incarnation(NODE, incarnation(4, 40, 0), nonces_up_to(4), 0),
            IncarnationCheck::Stale
        );
        assert_eq!(
            peers.check_incarnation(NODE, incarnation(5, 51, 0), nonces_up_to(5), 0),
            IncarnationCheck::Stale,
            "another process with the same start"
        );
        assert_eq!(
            peers.check_incarnation(NODE, incarnation(5, 50, 0), nonces_up_to(5), 0),
            IncarnationCheck::Current,
            "the same process"
        );
        assert_eq!(peers.incarnations().collect::<Vec<_>>(), [(NODE, last)]);
        assert_eq!(
            peers.check_incarnation(NODE, incarnation(6, 60, 0), nonces_up_to(6), 0),
            IncarnationCheck::Restarted
        );
        assert_eq!(peers.status()[0].durable_incarnation, 5);
    }

    #[test]
    fn a_silent_node_and_a_node_with_a_hanging_disk_count_as_down() {
        let mut peers = FailureDetector::default();
        peers.check_incarnation(NODE, incarnation(1, 10, 0), nonces_up_to(1), 0);
        assert_eq!(peers.tick(DOWN_AFTER_TICKS - 1), []);
        assert_eq!(peers.tick(DOWN_AFTER_TICKS), [NODE]);
        assert_eq!(peers.tick(DOWN_AFTER_TICKS + 1), [], "reported only once");
        let now = 100;
        peers.check_incarnation(NODE, incarnation(1, 10, 0), nonces_up_to(1), now);
        assert!(peers.status()[0].alive);
        peers.on_heartbeat(NODE, true, now);
        for later in now..now + STALLED_TICKS_MAX {
            peers.check_incarnation(NODE, incarnation(1, 10, 0), nonces_up_to(1), later);
            peers.on_heartbeat(NODE, true, later);
            assert_eq!(peers.tick(later), []);
        }
        assert_eq!(peers.tick(now + STALLED_TICKS_MAX), [NODE]);
        peers.on_heartbeat(NODE, false, now + STALLED_TICKS_MAX);
        assert!(peers.status()[0].alive);
    }
}

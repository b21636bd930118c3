//! Simulates the network between nodes. Sent messages wait here until the scheduler delivers or drops them.
//!
//! Without faults, the network keeps the promises of the crate `transport`: between two nodes, the messages of one
//! class arrive in order and exactly once, with small delays. With faults, messages are lost, duplicated and reordered
//! more often than over TCP connections. The nodes must tolerate this anyway, because the same happens at every
//! reconnect.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use bytes::Bytes;
use core_types::NodeId;
use runtime::Entropy;
use runtime::sync::{Mutex, MutexGuard};
use transport::{MessageClass, SendError, Transport};

use crate::plan::{FaultKind, Scenario};

/// Maximum size of a message in bytes. Real connections have such a limit too.
const MESSAGE_MAX: usize = 8 << 20;

/// A message in transit.
#[derive(Clone, Debug)]
pub(crate) struct Packet {
    pub(crate) from: u64,
    pub(crate) to: u64,
    pub(crate) class: MessageClass,
    pub(crate) bytes: Bytes,
}

/// The simulated transport that all nodes use. Clones share the same state.
#[derive(Clone, Debug, Default)]
pub(crate) struct SimulatedTransport(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    /// Open connections, as (sender, receiver).
    up: BTreeSet<(u64, u64)>,
    outbox: Vec<Packet>,
}

impl SimulatedTransport {
    /// Returns the transport of `node`.
    pub(crate) fn link(&self, node: u64) -> Arc<dyn Transport> {
        Arc::new(NodeTransport { node, simulated_transport: self.clone() })
    }

    /// Returns all messages that were sent since the last call.
    pub(crate) fn take(&self) -> Vec<Packet> {
        std::mem::take(&mut self.lock().outbox)
    }

    /// Opens or closes the connection on which `from` sends to `to`. Returns true if this changed anything.
    pub(crate) fn set_up(&self, from: u64, to: u64, up: bool) -> bool {
        let mut state = self.lock();
        if up { state.up.insert((from, to)) } else { state.up.remove(&(from, to)) }
    }

    /// Closes all connections on which `from` sends.
    pub(crate) fn hang_up(&self, from: u64) {
        self.lock().up.retain(|(other, _)| *other != from);
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock()
    }
}

struct NodeTransport {
    node: u64,
    simulated_transport: SimulatedTransport,
}

impl Transport for NodeTransport {
    fn send(&self, to: NodeId, class: MessageClass, message: Bytes) -> Result<(), SendError> {
        let mut state = self.simulated_transport.lock();
        if message.len() > MESSAGE_MAX {
            return Err(SendError::MessageTooLarge);
        }
        if !state.up.contains(&(self.node, to.0)) {
            return Err(SendError::Disconnected);
        }
        state.outbox.push(Packet { from: self.node, to: to.0, class, bytes: message });
        Ok(())
    }
}

/// Decides when messages arrive, and which messages are lost.
pub(crate) struct NetworkConditions {
    delay_us: u64,
    loss: u64,
    duplicate: u64,
    reorder: u64,
    /// Directions in which no messages pass, by the number of the partition.
    cuts: BTreeMap<u64, BTreeSet<(u64, u64)>>,
    /// Time before which no new message arrives, by sender and receiver.
    held_until_us: BTreeMap<(u64, u64), u64>,
    /// Arrival time of the last message, by sender, receiver and class.
    last: BTreeMap<(u64, u64, MessageClass), u64>,
}

impl NetworkConditions {
    pub(crate) fn new(plan: &Scenario) -> NetworkConditions {
        let percent = |fault, percent| if plan.has(fault) { percent } else { 0 };
        NetworkConditions {
            delay_us: if plan.has(FaultKind::Slow) { 100_000 } else { plan.delay_us },
            loss: percent(FaultKind::Loss, 10),
            duplicate: percent(FaultKind::Duplicate, 10),
            reorder: percent(FaultKind::Reorder, 20),
            cuts: BTreeMap::new(),
            held_until_us: BTreeMap::new(),
            last: BTreeMap::new(),
        }
    }

    /// Removes all faults from the network.
    pub(crate) fn clear(&mut self) {
        *self = NetworkConditions {
            delay_us: 1_000,
            loss: 0,
            duplicate: 0,
            reorder: 0,
            cuts: BTreeMap::new(),
            held_until_us: BTreeMap::new(),
            last: std::mem::take(&mut self.last),
        };
    }

    /// Blocks messages in these directions until [`NetworkConditions::heal`].
    pub(crate) fn cut(&mut self, partition: u64, directions: BTreeSet<(u64, u64)>) {
        self.cuts.insert(partition, directions);
    }

    pub(crate) fn heal(&mut self, partition: u64) {
        self.cuts.remove(&partition);
    }

    /// Delays the next messages in one direction until `until_us`, as TCP does while it repeats a lost packet.
    pub(crate) fn hold(&mut self, from: u64, to: u64, until_us: u64) {
        self.held_until_us.insert((from, to), until_us);
    }

    /// Returns true if messages pass in this direction.
    pub(crate) fn passes(&self, from: u64, to: u64) -> bool {
        !self.cuts.values().any(|cut| cut.contains(&(from, to)))
    }

    /// Returns the arrival times of a message that is sent now: none if it is lost, two if it is duplicated.
    pub(crate) fn arrivals(&mut self, packet: &Packet, now_us: u64, entropy: &Entropy) -> Vec<u64> {
        if !self.passes(packet.from, packet.to) || entropy.below(100) < self.loss {
            return Vec::new();
        }
        let held_until_us = self.held_until_us.get(&(packet.from, packet.to)).copied().unwrap_or(0);
        let mut at = now_us.max(held_until_us) + 50 + entropy.below(self.delay_us);
        let last = self.last.entry((packet.from, packet.to, packet.class)).or_default();
        if entropy.below(100) >= self.reorder {
            at = at.max(*last + 1);
            *last = at;
        }
        let mut arrivals = vec![at];
        if entropy.below(100) < self.duplicate {
            arrivals.push(at + entropy.below(20 * self.delay_us));
        }
        arrivals
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn packet() -> Packet {
        Packet { from: 1, to: 2, class: MessageClass::Log, bytes: Bytes::new() }
    }

    #[test]
    fn a_network_without_faults_keeps_the_order_and_a_partition_blocks_messages() {
        let mut plan = Scenario::of(1, 3);
        plan.faults.clear();
        let mut network_conditions = NetworkConditions::new(&plan);
        let entropy = Entropy::seeded(1);
        let mut last = 0;
        for now in 0..200 {
            let arrivals = network_conditions.arrivals(&packet(), now, &entropy);
            assert!(arrivals.len() == 1 && arrivals[0] > last);
            last = arrivals[0];
        }
        network_conditions.cut(1, BTreeSet::from([(1, 2)]));
        assert!(
            network_conditions.arrivals(&packet(), 0, &entropy).is_empty() && network_conditions.passes(2, 1)
        );
        network_conditions.heal(1);
        assert!(network_conditions.passes(1, 2));
    }

    #[test]
    fn sending_without_a_connection_fails() {
        let simulated_transport = SimulatedTransport::default();
        let link = simulated_transport.link(1);
        assert_eq!(link.send(NodeId(2), MessageClass::Log, Bytes::new()), Err(SendError::Disconnected));
        assert!(simulated_transport.set_up(1, 2, true) && !simulated_transport.set_up(1, 2, true));
        assert_eq!(link.send(NodeId(2), MessageClass::Log, Bytes::from_static(b"x")), Ok(()));
        let sent = simulated_transport.take();
        assert_eq!((sent.len(), sent[0].to, simulated_transport.take().len()), (1, 2, 0));
    }
}

//! Ensures that each node has at most one inbound connection of each type.

use std::{collections::BTreeMap, sync::Arc};

use core_types::NodeId;
use runtime::{sync::Mutex, watch};
use tokio::sync::MutexGuard;

use crate::{flow_control::ReceiveWindows, frame::ConnectionType};

/// Slots of all nodes that were ever accepted. The number of slots is bounded by the number of nodes that the cluster
/// has had.
#[derive(Debug, Default)]
pub(crate) struct InboundRegistry(Mutex<BTreeMap<(NodeId, ConnectionType), Arc<InboundSlot>>>);

/// Slot for the inbound connection of one node and one type.
#[derive(Debug)]
pub(crate) struct InboundSlot {
    /// Counts the received bytes that are still in use. All successive connections of this slot share the count.
    pub(crate) receive_windows: Arc<ReceiveWindows>,
    lock: tokio::sync::Mutex<()>,
    /// Number of the last claim. Each connection claims the slot once, and ends when the number increases further.
    claims: watch::Sender<u64>,
}

/// Exclusive use of a slot by one connection.
pub(crate) struct SlotGuard<'a> {
    _lock: MutexGuard<'a, ()>,
    claim: u64,
    claims: watch::Receiver<u64>,
}

impl InboundRegistry {
    /// Returns the slot of `node` for `connection_type`, creating it if needed.
    pub(crate) fn slot(&self, node: NodeId, connection_type: ConnectionType) -> Arc<InboundSlot> {
        let mut slots = self.0.lock();
        let slot = || InboundSlot {
            receive_windows: Arc::default(),
            lock: tokio::sync::Mutex::default(),
            claims: watch::Sender::new(0),
        };
        slots.entry((node, connection_type)).or_insert_with(|| Arc::new(slot())).clone()
    }

    pub(crate) fn is_connected(&self, node: NodeId) -> bool {
        let slots = self.0.lock();
        // A connection holds the lock of its slot until it ends.
        let is_used = |slot: &Arc<InboundSlot>| slot.lock.try_lock().is_err();
        ConnectionType::ALL.into_iter().filter_map(|kind| slots.get(&(node, kind))).any(is_used)
    }

    /// Ends the inbound connections of `node`.
    pub(crate) fn evict(&self, node: NodeId) {
        let slots = self.0.lock();
        for connection_type in ConnectionType::ALL {
            if let Some(slot) = slots.get(&(node, connection_type)) {
                slot.claims.send_modify(|claims| *claims += 1);
            }
        }
    }
}

impl InboundSlot {
    /// Returns a receiver that changes whenever the node opens a connection.
    pub(crate) fn arrivals(&self) -> watch::Receiver<u64> {
        self.claims.subscribe()
    }

    /// Ends the connection that uses the slot and takes its place. Returns `None` if a newer connection claimed the
    /// slot in the meantime.
    pub(crate) async fn take(&self) -> Option<SlotGuard<'_>> {
        let mut claim = 0;
        self.claims.send_modify(|claims| {
            *claims += 1;
            claim = *claims;
        });
        let lock = self.lock.lock().await;
        let claims = self.claims.subscribe();
        let is_last = *claims.borrow() == claim;
        is_last.then_some(SlotGuard { _lock: lock, claim, claims })
    }
}

impl SlotGuard<'_> {
    /// Waits until this connection must end, because a newer one has claimed the slot or the node was evicted.
    pub(crate) async fn superseded(&self) {
        let mut claims = self.claims.clone();
        // This never fails, because the slot holds the sender and outlives this guard.
        let _ = claims.wait_for(|claims| *claims > self.claim).await;
    }
}

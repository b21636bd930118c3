//! Defines what tables need from the node that runs them.

use api::Completion;
use core_types::{Hlc, Lsn};
use wal::DiskRoom;

use crate::paxos_event::PaxosEvent;

/// Gives tables access to a node's event loop and maintenance thread. Any thread may call the methods, and they must
/// not wait.
pub trait TablesHost: Send + Sync {
    /// Sends an event to the event loop, which may run on the calling thread.
    fn post(&self, event: TablesEvent);

    /// Wakes maintenance, because there may be something to flush, compact or drop.
    fn wake_maintenance(&self);

    /// Returns which writes the node's disk still has room for.
    fn disk_room(&self) -> DiskRoom;
}

/// An event for the event loop.
#[expect(
    clippy::large_enum_variant,
    reason = "most events are those of Paxos, which should need no allocation"
)]
pub enum TablesEvent {
    /// Goes to [`PaxosDriver::react`](crate::PaxosDriver::react).
    Paxos(PaxosEvent),
    /// A new upper bound for the times that this node issues is durable.
    ClockBoundDurable { bound: Hlc, lsn: Lsn },
    /// This node's schema version has changed. Other nodes should learn the new version at once.
    SchemaChanged,
    /// Asks whether this node leads the catalog's Raft group.
    LeadsCatalog(Completion<bool>),
}

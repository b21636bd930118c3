//! Lists the services that nodes call on each other.

/// Identifies a service on every node. The numbers are part of the messages, so they must not change.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ServiceId {
    /// Writes of rows.
    Writes = 1,
    /// Reads of rows.
    Reads = 2,
    /// Promises, acceptances and commits of conditional writes.
    Paxos = 3,
    /// Requests that are answered as soon as a node has a schema.
    Catalog = 4,
    /// Comparison of replicas.
    Repair = 5,
    /// Requests that a client protocol makes to the same protocol on another node.
    Protocol = 6,
    /// Steps of a restore point.
    RestorePoints = 7,
    /// Reports about the state of a node.
    Census = 8,
    /// Steps that skip an entry of a halted Raft group.
    SkipEntry = 9,
    /// Writes and reads of the chunks of objects.
    Chunks = 10,
    /// Requests for the leader of a state machine's Raft group.
    LeaderCalls = 11,
    /// Requests of an operator to check and repair the files of a node.
    Scrubber = 12,
    /// Questions about the health of the cluster, from a node with an outdated catalog.
    Health = 13,
}

impl ServiceId {
    /// Returns whether requests may contain timestamps of rows. Only these are refused because of the sender's clock.
    pub(crate) fn has_rows(self) -> bool {
        matches!(self, ServiceId::Writes | ServiceId::Reads | ServiceId::Paxos | ServiceId::Repair)
    }

    pub(crate) fn of(code: u8) -> Option<ServiceId> {
        let all = [
            ServiceId::Writes,
            ServiceId::Reads,
            ServiceId::Paxos,
            ServiceId::Catalog,
            ServiceId::Repair,
            ServiceId::Protocol,
            ServiceId::RestorePoints,
            ServiceId::Census,
            ServiceId::SkipEntry,
            ServiceId::Chunks,
            ServiceId::LeaderCalls,
            ServiceId::Scrubber,
            ServiceId::Health,
        ];
        all.into_iter().find(|service| *service as u8 == code)
    }
}

//! Defines what is stored of a member with the consumer protocol.

use std::collections::BTreeSet;

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use super::assignors::Partitions;

/// Memory of a partition in a set. A partition is in the target of one member, and is used by at most one.
pub(super) const PARTITION_BYTES: usize = 48;

/// The topics that a member wants, and its assignor.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Subscription {
    pub(crate) names: BTreeSet<String>,
    /// Pattern for the names of further topics. Empty if there is none.
    pub(crate) regex: String,
    pub(crate) assignor: Option<String>,
    /// Ids of the topics that `names` and `regex` matched at the last heartbeat.
    pub(crate) topics: BTreeSet<u128>,
}

impl Subscription {
    pub(crate) fn memory_bytes(&self) -> usize {
        self.names.iter().map(|name| 32 + name.len()).sum::<usize>()
            + self.regex.len()
            + 24 * self.topics.len()
    }
}

/// The properties of a member that its first heartbeat sets.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Profile {
    /// Name of a static member, which it keeps when it restarts.
    pub(crate) instance_id: Option<String>,
    pub(crate) rack: Option<String>,
    pub(crate) client_id: String,
    pub(crate) host: String,
    pub(crate) session_timeout_ms: u64,
    pub(crate) rebalance_timeout_ms: u64,
    /// The methods of assignment of a member with the classic protocol, each with its subscription. Others have none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) protocols: Vec<(String, Bytes)>,
}

impl Profile {
    pub(crate) fn memory_bytes(&self) -> usize {
        let names = [&self.instance_id, &self.rack].into_iter().flatten().chain([&self.client_id]);
        let protocols = self.protocols.iter().map(|(name, metadata)| 64 + 2 * name.len() + metadata.len());
        1024 + names.map(String::len).chain(protocols).sum::<usize>()
    }

    pub(crate) fn is_classic(&self) -> bool {
        !self.protocols.is_empty()
    }
}

/// The stored state of a member.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ConsumerRecord {
    pub(crate) profile: Profile,
    pub(crate) subscription: Subscription,
    pub(crate) epoch: i32,
    /// Oldest epoch since which the member has lost no partition. It may still commit offsets with this one.
    pub(crate) oldest_epoch: i32,
    /// Epoch in the member's last heartbeat. The member sends it again if it has missed the response.
    pub(crate) known_epoch: i32,
    /// `true` if a static member has stopped. Its successor gets its partitions.
    pub(crate) is_away: bool,
    /// `true` if a JoinGroup has changed the partitions of a classic member but not its epoch, and no SyncGroup has followed.
    /// The member may have missed the response, so its heartbeats tell it to join again.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) must_sync: bool,
    /// The partitions that the member should have, those that it may use, and those that it must still give up.
    pub(crate) target: Partitions,
    pub(crate) assigned: Partitions,
    pub(crate) revoking: Partitions,
}

impl ConsumerRecord {
    /// Returns the memory without that of the partitions, in bytes.
    pub(super) fn base_bytes(&self) -> usize {
        self.profile.memory_bytes() + self.subscription.memory_bytes()
    }

    pub(super) fn memory_bytes(&self) -> usize {
        self.base_bytes() + PARTITION_BYTES * (self.target.len() + self.assigned.len() + self.revoking.len())
    }
}

//! Defines what is stored of a consumer group, and its changes. All of it is MessagePack with named fields.

use std::collections::BTreeMap;

use bytes::Bytes;
use core_types::DecodeError;
use serde::{Deserialize, Serialize, de::DeserializeOwned};

use super::consumer_record::ConsumerRecord;

/// Memory of a small structure, without the texts and bytes in it.
pub(super) const ITEM_BYTES: usize = 256;
/// Memory of a group without its name, members and offsets. Most of it is the first node of each of its maps.
pub(super) const GROUP_BYTES: usize = 8 * ITEM_BYTES;

/// Id of a topic, and number of a partition.
pub(crate) type PartitionKey = (u128, i32);

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CommittedOffset {
    pub(crate) offset: i64,
    pub(crate) leader_epoch: i32,
    pub(crate) metadata: String,
    /// Time of the commit, in milliseconds since 1970.
    pub(crate) committed_ms: u64,
    /// Position in the [log of offsets](super::offsets_log). It is assigned when the commit is applied.
    ///
    /// In an open transaction, it orders the offsets that were sent for one partition. 0 stands for an offset that no later
    /// change replaces, because nodes of release 0.2.0 would not do so. A proposer gives any other number to ask for an order.
    pub(crate) position: i64,
    /// For a share group, the states of its [window](super::Window), which begins at `offset`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) states: Option<Bytes>,
}

impl CommittedOffset {
    /// Returns the progress of the group. Only a share group finishes records after its offset.
    pub(crate) fn window(&self) -> super::Window {
        super::Window {
            start: self.offset.max(0),
            states: self.states.as_deref().unwrap_or_default().to_vec(),
        }
    }

    pub(super) fn memory_bytes(&self) -> usize {
        // A whole window counts, so that an acknowledgement never needs further memory.
        3 * ITEM_BYTES / 4 + self.metadata.len() + self.states.as_ref().map_or(0, |_| super::WINDOW_RECORDS)
    }
}

/// The members of a group and their assignments, after a rebalance.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Generation {
    pub(crate) number: i32,
    /// Kind of the members, such as `consumer`.
    pub(crate) protocol_type: String,
    /// The method of assignment that the members have agreed on.
    pub(crate) protocol: String,
    /// Id of the member that assigns the partitions.
    pub(crate) leader: String,
    pub(crate) members: BTreeMap<String, MemberRecord>,
    /// The members, if the group has the consumer protocol. `number` is then its epoch, and `members` is empty.
    pub(crate) consumers: Option<BTreeMap<String, ConsumerRecord>>,
    /// Time of the rebalance, in milliseconds since 1970.
    pub(crate) completed_ms: u64,
}

impl Generation {
    pub(super) fn has_members(&self) -> bool {
        !self.members.is_empty() || self.consumers.as_ref().is_some_and(|consumers| !consumers.is_empty())
    }

    pub(super) fn memory_bytes(&self) -> usize {
        let consumers = self.consumers.iter().flat_map(BTreeMap::values).map(ConsumerRecord::memory_bytes);
        let members = self.members.values().map(MemberRecord::memory_bytes);
        self.protocol_type.len() + members.chain(consumers).sum::<usize>()
    }

    /// Returns the generation that follows if all members leave at `time_ms`.
    pub(super) fn next_empty(&self, time_ms: u64) -> Generation {
        Generation {
            number: self.number.saturating_add(1),
            protocol_type: self.protocol_type.clone(),
            consumers: self.consumers.as_ref().map(|_| BTreeMap::new()),
            completed_ms: time_ms,
            ..Generation::default()
        }
    }
}

#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct MemberRecord {
    /// Name of a static member, which it keeps when it restarts.
    pub(crate) instance_id: Option<String>,
    pub(crate) client_id: String,
    pub(crate) host: String,
    pub(crate) session_timeout_ms: u64,
    pub(crate) rebalance_timeout_ms: u64,
    /// The methods of assignment that the member knows, the preferred one first, each with the member's subscription.
    pub(crate) protocols: Vec<(String, Bytes)>,
    pub(crate) assignment: Bytes,
}

impl MemberRecord {
    /// Returns the subscription for a method of assignment.
    pub(crate) fn metadata(&self, protocol: &str) -> Option<&Bytes> {
        self.protocols.iter().find(|(name, _)| name == protocol).map(|(_, metadata)| metadata)
    }

    /// Returns the memory of the member. The names of its protocols count twice, because the group copies one of them.
    pub(crate) fn memory_bytes(&self) -> usize {
        let protocols: usize =
            self.protocols.iter().map(|(name, metadata)| 64 + 2 * name.len() + metadata.len()).sum();
        let names = self.client_id.len() + self.instance_id.as_ref().map_or(0, String::len);
        2 * ITEM_BYTES + names + protocols + self.assignment.len()
    }
}

/// A change of one group.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum Change {
    /// Stores offsets, unless a later generation than this one is stored.
    Commit {
        generation: i32,
        offsets: Vec<(PartitionKey, CommittedOffset)>,
    },
    SetGeneration(Generation),
    /// Deletes the offsets of these partitions that were committed before a time.
    DeleteOffsets {
        partitions: Vec<PartitionKey>,
        before_ms: u64,
    },
    /// Deletes the group if it has neither members nor offsets.
    DeleteIfUnused,
    Delete,
}

impl Change {
    /// Returns whether the change may go ahead while memory is short. Members must always be able to leave.
    pub(super) fn frees_memory(&self) -> bool {
        match self {
            Change::Commit { .. } => false,
            Change::SetGeneration(generation) => !generation.has_members(),
            Change::DeleteOffsets { .. } | Change::DeleteIfUnused | Change::Delete => true,
        }
    }
}

pub(super) fn encode(value: &impl Serialize) -> Vec<u8> {
    rmp_serde::to_vec_named(value).expect("all records can be written to memory")
}

pub(super) fn decode<T: DeserializeOwned>(bytes: &[u8]) -> Result<T, DecodeError> {
    rmp_serde::from_slice(bytes).map_err(|_| DecodeError("record of a consumer group"))
}

//! Defines the commands that change the catalog, and their results.
//!
//! A command is a [record] in the log. A result is `0 | id varint`, or `1 | error`.

use std::net::IpAddr;

use api::{
    AccessChange, AccessRules, BackupSchedule, NodeDescriptor, NodeState, Placement, RangeStore, Restoration,
    Schema, SchemaChange, TableAlteration, TopicChange,
};
use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder, Error, GroupId, KeyspaceId, NodeId, RoleId};
use serde::{Deserialize, Serialize};

use crate::{record, removal_guard::AcceptedLosses, replica_sets::GroupVoters, ring_change::RingStep};

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum CatalogCommand {
    /// Changes the schema. The change is rejected if its plan is outdated, which the fingerprint shows
    /// ([`crate::outdated_plan`]). The fingerprint is `None` if the plan cannot become outdated. `author` is the role
    /// of the client that makes the change, or `None` if no client has logged in.
    ChangeSchema { change: SchemaChange, fingerprint: Option<u64>, author: Option<RoleId> },
    /// Registers a node that has started, with its current addresses. The node is either the first one of the cluster,
    /// or already has an id from an earlier `JoinNode` command.
    RegisterNode { cluster: u128, cluster_name: String, node: NodeDescriptor },
    /// Like `RegisterNode`, for a node that was restored from a backup. The first such command gives the catalog the id
    /// of the restored cluster. `time_ms` is the time of the proposal, in milliseconds since 1970.
    RegisterRestoredNode { cluster: u128, restoration: Restoration, time_ms: u64, node: NodeDescriptor },
    /// Starts, changes or stops the backups of the cluster with this id.
    SetBackup { cluster: u128, schedule: Option<BackupSchedule> },
    /// Assigns an id to a joining node. The result is the id, which is always the same for the same host UUID. If the
    /// node replaces a node that has lost its disk, the replaced node is removed.
    JoinNode { node: NodeDescriptor, replaces: Option<NodeId> },
    /// Removes a node, unless [the guard](crate::removal_guard) finds a loss that is not accepted. `groups` has the
    /// actual voters of the state machines. A `successor` joins as with `JoinNode`, and the result is its id.
    RemoveNode {
        id: NodeId,
        groups: Vec<GroupVoters>,
        accepted: AcceptedLosses,
        successor: Option<NodeDescriptor>,
    },
    /// Adds a Raft group. `creator` has to create the group; `None` if the group exists.
    DefineGroup { id: GroupId, name: String, creator: Option<NodeId> },
    /// Sets the placement of a group.
    SetPlacement { group: GroupId, wanted: Placement },
    /// Raises the cluster's version.
    RaiseVersion(u32),
    /// Sets the membership state of a node. [`NodeState::Removed`] also removes an announced node.
    SetNodeState { id: NodeId, state: NodeState },
    /// Lets the node `remaining` take over all data. The other `running` nodes leave, and all further ones are removed.
    ShrinkCluster { remaining: NodeId, running: Vec<NodeId> },
    /// Restores a backup into a catalog without a schema. Contains the records of the backup, sorted by key.
    RestoreBackup(Vec<(Bytes, Bytes)>),
    /// Sets a cluster-wide setting. An empty value resets the setting to its default.
    SetSetting { name: String, value: String },
    /// Reserves an id for a node that will join with this address: see [`api::AnnouncedNode`]. The result is the id.
    AnnounceNode { address: (IpAddr, u16), is_learner: bool },
    /// Sets the address at which the other nodes reach a node. It may also be an announced one.
    SetNodeAddress { id: NodeId, address: (IpAddr, u16) },
    /// Takes a step in the change of a keyspace's owners. `version` is that of the ring before the step. The command is
    /// rejected if the ring has another one.
    StepRing { keyspace: KeyspaceId, version: u64, step: RingStep },
    /// Creates, changes or deletes a topic.
    ChangeTopics(TopicChange),
    /// Begins or finishes moves of partitions, volumes and ranges. Outdated steps are ignored.
    #[serde(rename = "MovePartitions")]
    MoveReplicas(Vec<crate::replica_moves::MoveStep>),
    /// Creates the volumes of objects on these nodes, unless the cluster has volumes.
    CreateVolumes(Vec<Vec<NodeId>>),
    /// Adds volumes on these nodes, if the cluster still has `existing` volumes.
    AddVolumes { existing: usize, replicas: Vec<Vec<NodeId>> },
    /// Creates a range on these nodes, unless one with this number exists.
    CreateRange {
        #[serde(default)]
        store: RangeStore,
        number: u32,
        replicas: Vec<NodeId>,
    },
    /// Lets the ranges of SQL serve again that have lost most of their replicas.
    AcceptLostRanges,
    /// Does the same for the index of objects, and turns [sweeps](crate::SWEEPS) off.
    AcceptLostObjects,
    /// Lets all these nodes begin to leave, or none.
    DecommissionNodes(Vec<NodeId>),
}

/// Names the share of memory in which a command needs room.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Growth {
    /// The command needs no room: it frees memory, lets nodes start, or comes from the operator.
    Unlimited,
    /// The command adds to the definitions of keyspaces, tables or roles.
    Definitions,
    /// The command adds this number of partitions to a topic.
    Partitions(usize),
}

impl CatalogCommand {
    /// Returns the command for a schema change that was planned on the schema `planned_on`. `author` is the role of the
    /// client, if it has logged in.
    pub fn change_schema(
        change: SchemaChange,
        planned_on: &Schema,
        author: Option<RoleId>,
    ) -> CatalogCommand {
        let fingerprint = crate::outdated_plan::fingerprint(&change, &planned_on.keyspaces);
        CatalogCommand::ChangeSchema { change, fingerprint, author }
    }

    /// Returns the memory that the command permanently takes. `access` has the current roles.
    pub fn growth(&self, access: &AccessRules) -> Growth {
        match self {
            CatalogCommand::ChangeSchema { change: SchemaChange::ChangeAccess(_), author, .. }
                if is_operator(*author, access) =>
            {
                Growth::Unlimited
            }
            CatalogCommand::ChangeSchema { change, .. } if change_uses_memory(change) => Growth::Definitions,
            CatalogCommand::ChangeTopics(
                TopicChange::Create { partitions, .. } | TopicChange::AddPartitions { partitions, .. },
            ) => Growth::Partitions(partitions.replicas.len()),
            CatalogCommand::ChangeSchema { .. }
            | CatalogCommand::ChangeTopics(_)
            | CatalogCommand::RestoreBackup(_)
            | CatalogCommand::RegisterNode { .. }
            | CatalogCommand::RegisterRestoredNode { .. }
            | CatalogCommand::SetBackup { .. }
            | CatalogCommand::JoinNode { .. }
            | CatalogCommand::RemoveNode { .. }
            | CatalogCommand::DefineGroup { .. }
            | CatalogCommand::SetPlacement { .. }
            | CatalogCommand::RaiseVersion(_)
            | CatalogCommand::SetNodeState { .. }
            | CatalogCommand::ShrinkCluster { .. }
            | CatalogCommand::SetSetting { .. }
            | CatalogCommand::AnnounceNode { .. }
            | CatalogCommand::SetNodeAddress { .. }
            | CatalogCommand::MoveReplicas(_)
            | CatalogCommand::CreateVolumes(_)
            | CatalogCommand::CreateRange { .. }
            | CatalogCommand::AddVolumes { .. }
            | CatalogCommand::AcceptLostRanges
            | CatalogCommand::AcceptLostObjects
            | CatalogCommand::DecommissionNodes(_)
            | CatalogCommand::StepRing { .. } => Growth::Unlimited,
        }
    }

    pub fn encode(&self) -> Vec<u8> {
        record::encode(self)
    }

    pub fn decode(bytes: &[u8]) -> Result<CatalogCommand, DecodeError> {
        record::decode(bytes, "command")
    }
}

/// Returns whether the author of a change is a superuser, or needs no login and may therefore do everything.
fn is_operator(author: Option<RoleId>, access: &AccessRules) -> bool {
    author.is_none_or(|id| access.roles.values().any(|role| role.id == id && access.is_superuser(&role.name)))
}

/// Returns whether a schema change permanently takes memory.
fn change_uses_memory(change: &SchemaChange) -> bool {
    match change {
        SchemaChange::CreateKeyspace { .. }
        | SchemaChange::AlterKeyspace { .. }
        | SchemaChange::CreateTable(_)
        | SchemaChange::AlterTable {
            alteration:
                TableAlteration::AddColumns(_)
                | TableAlteration::RenameColumns(_)
                | TableAlteration::SetOptions(_),
            ..
        }
        | SchemaChange::CreateType { .. }
        | SchemaChange::AlterType { .. }
        | SchemaChange::CreateIndex { .. }
        | SchemaChange::ChangeAccess(
            AccessChange::CreateRole { .. }
            | AccessChange::GrantRole { .. }
            | AccessChange::Grant { .. }
            | AccessChange::SetOptions { .. },
        ) => true,
        SchemaChange::DropKeyspace { .. }
        | SchemaChange::AlterTable { alteration: TableAlteration::DropColumns { .. }, .. }
        | SchemaChange::DropTable { .. }
        | SchemaChange::TruncateTable { .. }
        | SchemaChange::DropType { .. }
        | SchemaChange::SetIndexReady { .. }
        | SchemaChange::DropIndex { .. } => false,
        // An administrator must always be able to lock a user out.
        SchemaChange::ChangeAccess(
            AccessChange::AlterRole { .. }
            | AccessChange::DropRole { .. }
            | AccessChange::RevokeRole { .. }
            | AccessChange::Revoke { .. }
            | AccessChange::ChangeAcl { .. }
            | AccessChange::RequireLogin { .. },
        ) => false,
    }
}

/// Encodes the result of a command for its proposer. After a success, the result is the id that the command has
/// assigned, or 0.
pub(crate) fn encode_result(result: &Result<u64, Error>) -> Vec<u8> {
    let mut out = Encoder::new();
    match result {
        Ok(number) => {
            out.u8(0);
            out.varint(*number);
        }
        Err(error) => {
            out.u8(1);
            error.encode(&mut out);
        }
    }
    out.into_vec()
}

/// Decodes a result that [`encode_result`] encoded.
pub fn decode_result(bytes: &[u8]) -> Result<Result<u64, Error>, DecodeError> {
    let mut reader = Decoder::new(bytes);
    match reader.u8("result")? {
        0 => Ok(Ok(reader.varint("result")?)),
        1 => Ok(Err(Error::decode(&mut reader)?)),
        _ => Err(DecodeError("result")),
    }
}

#[cfg(test)]
mod tests {
    use api::{Locality, VersionRange};

    use super::*;
    use crate::ring_change::CopiedRange;

    fn node() -> NodeDescriptor {
        let v6 = "::1".parse().expect("an address");
        NodeDescriptor {
            id: NodeId(1),
            host_uuid: 7,
            locality: Locality::default(),
            state: NodeState::Decommissioning,
            version_range: VersionRange { min: 1, max: 300 },
            tokens: vec![i64::MIN + 1, 0, 5],
            addresses: [("cql".into(), (v6, 9042))].into(),
            security: None,
        }
    }

    #[test]
    fn commands_round_trip() {
        let name = || "test".to_owned();
        let step_ring = |step| CatalogCommand::StepRing { keyspace: KeyspaceId(2), version: 300, step };
        for command in [
            CatalogCommand::RegisterNode { cluster: 1 << 90, cluster_name: name(), node: node() },
            CatalogCommand::JoinNode { node: node(), replaces: None },
            CatalogCommand::JoinNode { node: node(), replaces: Some(NodeId(2)) },
            CatalogCommand::DefineGroup { id: GroupId(7), name: name(), creator: None },
            CatalogCommand::DefineGroup { id: GroupId(7), name: name(), creator: Some(NodeId(3)) },
            CatalogCommand::SetPlacement {
                group: GroupId(7),
                wanted: Placement { voters: vec![NodeId(1)], learners: vec![NodeId(2)] },
            },
            CatalogCommand::RemoveNode {
                id: NodeId(2),
                groups: vec![GroupVoters { name: name(), sets: vec![vec![NodeId(2)]] }],
                accepted: AcceptedLosses { rows: true, groups: false },
                successor: Some(node()),
            },
            CatalogCommand::RaiseVersion(9),
            CatalogCommand::SetNodeState { id: NodeId(3), state: NodeState::Removed },
            CatalogCommand::SetSetting { name: name(), value: String::new() },
            CatalogCommand::AnnounceNode { address: ([10, 0, 0, 4].into(), 7071), is_learner: true },
            CatalogCommand::SetNodeAddress { id: NodeId(3), address: ([0; 16].into(), 7071) },
            step_ring(RingStep::Begin),
            step_ring(RingStep::Advance),
            step_ring(RingStep::Withdraw),
            step_ring(RingStep::Copied(vec![
                CopiedRange::empty(-5),
                CopiedRange { last: 7, bytes: 300, began_micros: 9 },
            ])),
            step_ring(RingStep::AcceptLoss),
            step_ring(RingStep::Removed(NodeId(300))),
        ] {
            let bytes = command.encode();
            assert_eq!(CatalogCommand::decode(&bytes), Ok(command));
            assert!((0..bytes.len()).all(|cut| CatalogCommand::decode(&bytes[..cut]).is_err()));
        }
    }

    #[test]
    fn results_round_trip() {
        for result in [Ok(0), Ok(300), Err(Error::invalid("no"))] {
            assert_eq!(decode_result(&encode_result(&result)), Ok(result));
        }
    }
}

//! Encodes the commands of the catalog in the log, and their results. The durable state uses the same encoding for the
//! parts of schemas and descriptors.
//!
//! ```text
//! command = 1 name replication durable u8          create a keyspace
//!         | 2 name                                 drop a keyspace
//!         | 3 table                                create a table
//!         | 4 keyspace name                        drop a table
//!         | 5 cluster-id u128 cluster-name node    register a node that has started
//!         | 6 keyspace name                        truncate a table
//!         | 7 node replaces varint                 assign an id to a joining node (the id in `node` is ignored)
//!         | 8 group name                           add a Raft group that exists
//!         | 9 group voters learners                set the placement of a group
//!         | 10 version varint                      raise the cluster version
//!         | 11 node-id state u8                    set the state of a node
//!         | 12 (key value)...                      restore a backup
//!         | 13 name value                          set a cluster setting; an empty value resets it
//!         | 14 name (0 | 1 replication) durable u8 alter a keyspace; durable 2: as before
//!         | 15 keyspace name change                alter a table
//!         | 16 keyspace type                       create a user-defined type
//!         | 17 keyspace type fields                replace the fields of a type, if it has not changed
//!         | 18 keyspace name                       drop a user-defined type
//!         | 19 keyspace table name target options  create an index
//!         | 20 keyspace table index-id varint      all nodes have built an index (older builds only)
//!         | 21 keyspace name                       drop an index
//!         | 22 fingerprint u64 command             change the schema, if its plan is not outdated
//!         | 23 keyspace table index-id node-id     a node has built an index
//!         | 24 access-change                       change roles or permissions: see access_codec.rs
//!         | 25 role-id varint command              change the schema for a client that has logged in
//!         | 26 group name node-id                  add a Raft group that this node has to create
//!         | 27 address learner u8                  reserve an id for a node that will join with this address
//!         | 28 node-id address                     set the address of a node for other nodes
//!         | 29 keyspace-id ring-version step       change the owners of a keyspace: see ring_codec.rs
//! table   = keyspace name uuid u128 columns options
//! column  = id varint | name | kind u8 | type      kind: 0 partition key, 1 clustering, 2 clustering
//!                                                  descending, 3 static, 4 regular
//! change  = 1 columns                              add columns
//!         | 2 count name... time i64               drop columns
//!         | 3 count (old-name new-name)...         rename columns
//!         | 4 options                              set options
//! type    = name fields
//! fields  = count | (name type)...
//! map     = count | (name value)...
//! node    = id | host u128 | region | zone | state u8 | version-min | version-max | tokens | addresses
//!           state: 0 joining, 1 active, 2 decommissioning, 3 removed
//! address = length varint | IP address | port varint
//! result  = 0 number varint | 1 error              number: the assigned id, or 0
//! ```
//!
//! Strings are a varint length and UTF-8. The numbers of kinds are part of the format and must never change.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::{IpAddr, Ipv4Addr, Ipv6Addr},
};

use api::{
    AccessChange, AdvertisedAddresses, Column, ColumnKind, Completion, DroppedColumn, Index, Locality,
    NewTable, NodeDescriptor, NodeState, Placement, Schema, SchemaChange, TableAlteration, UserType,
    VersionRange,
};
use bytes::Bytes;
use core_types::{
    ColumnId, DecodeError, Decoder, Encoder, Error, GroupId, KeyspaceId, NodeId, RoleId, TableId,
};

use crate::{access_codec, ring_change::RingStep, ring_codec};

/// Command that changes the catalog.
#[derive(Clone, Debug, PartialEq)]
pub enum CatalogCommand {
    /// Changes the schema. The change is rejected if its plan is outdated, which the fingerprint shows
    /// ([`crate::outdated_plan`]). The fingerprint is `None` if the plan cannot become outdated, or if an older build
    /// has written the command. `author` is the role of the client that makes the change, or `None` if no client has
    /// logged in.
    ChangeSchema { change: SchemaChange, fingerprint: Option<u64>, author: Option<RoleId> },
    /// Registers a node that has started, with its current addresses. The node is either the first one of the cluster,
    /// or already has an id from an earlier `JoinNode` command.
    RegisterNode { cluster: u128, cluster_name: String, node: NodeDescriptor },
    /// Assigns an id to a joining node. The result is the id, which is always the same for the same host UUID. If the
    /// node replaces a node that has lost its disk, the replaced node is removed.
    JoinNode { node: NodeDescriptor, replaces: Option<NodeId> },
    /// Adds a Raft group. `creator` has to create the group; `None` if the group exists.
    DefineGroup { id: GroupId, name: String, creator: Option<NodeId> },
    /// Sets the placement of a group.
    SetPlacement { group: GroupId, wanted: Placement },
    /// Raises the cluster's version.
    RaiseVersion(u32),
    /// Sets the membership state of a node. [`NodeState::Removed`] also removes an announced node.
    SetNodeState { id: NodeId, state: NodeState },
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
}

/// Node states. The encoding of a state is its index in this list, and must never change.
const STATES: [NodeState; 4] =
    [NodeState::Joining, NodeState::Active, NodeState::Decommissioning, NodeState::Removed];

/// Proposes commands to the catalog's Raft group.
pub trait CommandProposer: Send + Sync {
    /// Completes when this node has applied the command. The result is the id that the command has assigned, or 0.
    fn propose_command(&self, command: &CatalogCommand, completion: Completion<u64>);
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

    /// Returns whether the command permanently takes memory. The other commands are admitted even if the memory budget
    /// is used up: dropping a table frees memory, and nodes must still be able to start.
    pub fn uses_memory(&self) -> bool {
        match self {
            CatalogCommand::ChangeSchema { change, .. } => change_uses_memory(change),
            CatalogCommand::RestoreBackup(_) => true,
            CatalogCommand::RegisterNode { .. }
            | CatalogCommand::JoinNode { .. }
            | CatalogCommand::DefineGroup { .. }
            | CatalogCommand::SetPlacement { .. }
            | CatalogCommand::RaiseVersion(_)
            | CatalogCommand::SetNodeState { .. }
            | CatalogCommand::SetSetting { .. }
            | CatalogCommand::AnnounceNode { .. }
            | CatalogCommand::SetNodeAddress { .. }
            | CatalogCommand::StepRing { .. } => false,
        }
    }

    pub fn encode(&self) -> Vec<u8> {
        let mut out = Encoder::new();
        match self {
            CatalogCommand::ChangeSchema { change, fingerprint, author } => {
                if let Some(author) = author {
                    out.u8(25);
                    out.varint(author.0);
                }
                if let Some(fingerprint) = fingerprint {
                    out.u8(22);
                    out.u64(*fingerprint);
                }
                put_change(&mut out, change);
            }
            CatalogCommand::RegisterNode { cluster, cluster_name, node } => {
                out.u8(5);
                out.u128(*cluster);
                out.str(cluster_name);
                put_node(&mut out, node);
            }
            CatalogCommand::JoinNode { node, replaces } => {
                out.u8(7);
                put_node(&mut out, node);
                out.varint(replaces.map_or(0, |node| node.0));
            }
            CatalogCommand::DefineGroup { id, name, creator } => {
                out.u8(if creator.is_some() { 26 } else { 8 });
                out.varint(id.0);
                out.str(name);
                if let Some(creator) = creator {
                    out.varint(creator.0);
                }
            }
            CatalogCommand::SetPlacement { group, wanted } => {
                out.u8(9);
                out.varint(group.0);
                put_replicas(&mut out, wanted);
            }
            CatalogCommand::RaiseVersion(version) => {
                out.u8(10);
                out.varint(u64::from(*version));
            }
            CatalogCommand::SetNodeState { id, state } => {
                out.u8(11);
                out.varint(id.0);
                put_state(&mut out, *state);
            }
            CatalogCommand::RestoreBackup(records) => {
                out.u8(12);
                for (key, value) in records {
                    out.bytes(key);
                    out.bytes(value);
                }
            }
            CatalogCommand::SetSetting { name, value } => {
                out.u8(13);
                out.str(name);
                out.str(value);
            }
            CatalogCommand::AnnounceNode { address, is_learner } => {
                out.u8(27);
                put_address(&mut out, *address);
                out.u8(u8::from(*is_learner));
            }
            CatalogCommand::SetNodeAddress { id, address } => {
                out.u8(28);
                out.varint(id.0);
                put_address(&mut out, *address);
            }
            CatalogCommand::StepRing { keyspace, version, step } => {
                out.u8(29);
                out.varint(keyspace.0);
                out.varint(*version);
                ring_codec::put_step(&mut out, step);
            }
        }
        out.into_vec()
    }

    pub fn decode(bytes: &[u8]) -> Result<CatalogCommand, DecodeError> {
        let mut reader = Decoder::new(bytes);
        let command = match reader.u8("command")? {
            5 => CatalogCommand::RegisterNode {
                cluster: reader.u128("cluster id")?,
                cluster_name: take_string(&mut reader)?,
                node: take_node(&mut reader)?,
            },
            7 => CatalogCommand::JoinNode {
                node: take_node(&mut reader)?,
                replaces: Some(reader.varint("node id")?).filter(|id| *id != 0).map(NodeId),
            },
            number @ (8 | 26) => CatalogCommand::DefineGroup {
                id: GroupId(reader.varint("group id")?),
                name: take_string(&mut reader)?,
                creator: if number == 26 { Some(NodeId(reader.varint("node id")?)) } else { None },
            },
            9 => CatalogCommand::SetPlacement {
                group: GroupId(reader.varint("group id")?),
                wanted: take_replicas(&mut reader)?,
            },
            10 => CatalogCommand::RaiseVersion(take_version(&mut reader)?),
            11 => CatalogCommand::SetNodeState {
                id: NodeId(reader.varint("node id")?),
                state: take_state(&mut reader)?,
            },
            12 => CatalogCommand::RestoreBackup(take_records(&mut reader)?),
            13 => CatalogCommand::SetSetting {
                name: take_string(&mut reader)?,
                value: take_string(&mut reader)?,
            },
            27 => CatalogCommand::AnnounceNode {
                address: take_address(&mut reader)?,
                is_learner: reader.u8("learner")? != 0,
            },
            28 => CatalogCommand::SetNodeAddress {
                id: NodeId(reader.varint("node id")?),
                address: take_address(&mut reader)?,
            },
            29 => CatalogCommand::StepRing {
                keyspace: KeyspaceId(reader.varint("keyspace id")?),
                version: reader.varint("ring version")?,
                step: ring_codec::take_step(&mut reader)?,
            },
            mut number => {
                let (mut author, mut fingerprint) = (None, None);
                if number == 25 {
                    author = Some(RoleId(reader.varint("role id")?));
                    number = reader.u8("command")?;
                }
                if number == 22 {
                    fingerprint = Some(reader.u64("fingerprint")?);
                    number = reader.u8("command")?;
                }
                let change = take_change(number, &mut reader)?;
                CatalogCommand::ChangeSchema { change, fingerprint, author }
            }
        };
        reader.end("command")?;
        Ok(command)
    }
}

/// Implements [`CatalogCommand::uses_memory`] for schema changes.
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
            AccessChange::CreateRole { .. } | AccessChange::GrantRole { .. } | AccessChange::Grant { .. },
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
            | AccessChange::RequireLogin { .. },
        ) => false,
    }
}

/// Appends a schema change with its command number.
fn put_change(out: &mut Encoder, change: &SchemaChange) {
    match change {
        SchemaChange::CreateKeyspace { name, replication, durable_writes } => {
            out.u8(1);
            out.str(name);
            put_map(out, replication);
            out.u8(u8::from(*durable_writes));
        }
        SchemaChange::DropKeyspace { name } => {
            out.u8(2);
            out.str(name);
        }
        SchemaChange::CreateTable(new_table) => {
            put_names(out, 3, &new_table.keyspace, &new_table.name);
            out.u128(new_table.uuid);
            put_columns(out, &new_table.columns);
            put_map(out, &new_table.options);
        }
        SchemaChange::DropTable { keyspace, name } => put_names(out, 4, keyspace, name),
        SchemaChange::TruncateTable { keyspace, name } => put_names(out, 6, keyspace, name),
        SchemaChange::AlterKeyspace { name, replication, durable_writes } => {
            out.u8(14);
            out.str(name);
            out.u8(u8::from(replication.is_some()));
            if let Some(replication) = replication {
                put_map(out, replication);
            }
            put_choice(out, *durable_writes);
        }
        SchemaChange::AlterTable { keyspace, name, alteration } => {
            put_names(out, 15, keyspace, name);
            put_alteration(out, alteration);
        }
        SchemaChange::CreateType { keyspace, user_type } => {
            out.u8(16);
            out.str(keyspace);
            put_user_type(out, user_type);
        }
        SchemaChange::AlterType { keyspace, before, fields } => {
            out.u8(17);
            out.str(keyspace);
            put_user_type(out, before);
            put_fields(out, fields);
        }
        SchemaChange::DropType { keyspace, name } => put_names(out, 18, keyspace, name),
        SchemaChange::CreateIndex { keyspace, table, name, target, options } => {
            put_names(out, 19, keyspace, table);
            out.str(name);
            out.str(target);
            put_map(out, options);
        }
        SchemaChange::SetIndexReady { keyspace, table, index, node } => {
            put_names(out, if node.is_some() { 23 } else { 20 }, keyspace, table);
            out.varint(index.0);
            if let Some(node) = node {
                out.varint(node.0);
            }
        }
        SchemaChange::DropIndex { keyspace, name } => put_names(out, 21, keyspace, name),
        SchemaChange::ChangeAccess(change) => {
            out.u8(24);
            access_codec::put_change(out, change);
        }
    }
}

/// Appends the number of a command or of another variant, and two names, such as those of a keyspace and its table.
pub(crate) fn put_names(out: &mut Encoder, number: u8, first: &str, second: &str) {
    out.u8(number);
    out.str(first);
    out.str(second);
}

/// Appends the new value of a property that is true or false. `None` keeps the property.
pub(crate) fn put_choice(out: &mut Encoder, choice: Option<bool>) {
    out.u8(choice.map_or(2, u8::from));
}

/// Decodes what [`put_choice`] wrote.
pub(crate) fn take_choice(reader: &mut Decoder<'_>, what: &'static str) -> Result<Option<bool>, DecodeError> {
    match reader.u8(what)? {
        0 => Ok(Some(false)),
        1 => Ok(Some(true)),
        2 => Ok(None),
        _ => Err(DecodeError(what)),
    }
}

/// Decodes the schema change that has the command number `number`.
fn take_change(number: u8, reader: &mut Decoder<'_>) -> Result<SchemaChange, DecodeError> {
    Ok(match number {
        1 => SchemaChange::CreateKeyspace {
            name: take_string(reader)?,
            replication: take_pairs(reader)?,
            durable_writes: reader.u8("durable writes")? != 0,
        },
        2 => SchemaChange::DropKeyspace { name: take_string(reader)? },
        3 => SchemaChange::CreateTable(NewTable {
            keyspace: take_string(reader)?,
            name: take_string(reader)?,
            uuid: reader.u128("uuid")?,
            columns: take_columns(reader)?,
            options: take_pairs(reader)?,
        }),
        4 => SchemaChange::DropTable { keyspace: take_string(reader)?, name: take_string(reader)? },
        6 => SchemaChange::TruncateTable { keyspace: take_string(reader)?, name: take_string(reader)? },
        14 => SchemaChange::AlterKeyspace {
            name: take_string(reader)?,
            replication: match reader.u8("replication")? {
                0 => None,
                1 => Some(take_pairs(reader)?),
                _ => return Err(DecodeError("replication")),
            },
            durable_writes: take_choice(reader, "durable writes")?,
        },
        15 => SchemaChange::AlterTable {
            keyspace: take_string(reader)?,
            name: take_string(reader)?,
            alteration: take_alteration(reader)?,
        },
        16 => SchemaChange::CreateType { keyspace: take_string(reader)?, user_type: take_user_type(reader)? },
        17 => SchemaChange::AlterType {
            keyspace: take_string(reader)?,
            before: take_user_type(reader)?,
            fields: take_pairs(reader)?,
        },
        18 => SchemaChange::DropType { keyspace: take_string(reader)?, name: take_string(reader)? },
        19 => SchemaChange::CreateIndex {
            keyspace: take_string(reader)?,
            table: take_string(reader)?,
            name: take_string(reader)?,
            target: take_string(reader)?,
            options: take_pairs(reader)?,
        },
        20 | 23 => SchemaChange::SetIndexReady {
            keyspace: take_string(reader)?,
            table: take_string(reader)?,
            index: TableId(reader.varint("index id")?),
            node: match number {
                20 => None,
                _ => Some(NodeId(reader.varint("node id")?)),
            },
        },
        21 => SchemaChange::DropIndex { keyspace: take_string(reader)?, name: take_string(reader)? },
        24 => SchemaChange::ChangeAccess(access_codec::take_change(reader)?),
        _ => return Err(DecodeError("command")),
    })
}

fn put_alteration(out: &mut Encoder, alteration: &TableAlteration) {
    match alteration {
        TableAlteration::AddColumns(columns) => {
            out.u8(1);
            put_columns(out, columns);
        }
        TableAlteration::DropColumns { names, dropped_at_micros } => {
            out.u8(2);
            out.varint(names.len() as u64);
            names.iter().for_each(|name| out.str(name));
            out.i64(*dropped_at_micros);
        }
        TableAlteration::RenameColumns(renames) => {
            out.u8(3);
            put_fields(out, renames);
        }
        TableAlteration::SetOptions(options) => {
            out.u8(4);
            put_map(out, options);
        }
    }
}

fn take_alteration(reader: &mut Decoder<'_>) -> Result<TableAlteration, DecodeError> {
    Ok(match reader.u8("alteration")? {
        1 => TableAlteration::AddColumns(take_columns(reader)?),
        2 => {
            let count = reader.count("dropped columns")?;
            TableAlteration::DropColumns {
                names: (0..count).map(|_| take_string(reader)).collect::<Result<_, _>>()?,
                dropped_at_micros: reader.i64("time")?,
            }
        }
        3 => TableAlteration::RenameColumns(take_pairs(reader)?),
        4 => TableAlteration::SetOptions(take_pairs(reader)?),
        _ => return Err(DecodeError("alteration")),
    })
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

pub(crate) fn take_string(reader: &mut Decoder<'_>) -> Result<String, DecodeError> {
    Ok(reader.str("text")?.to_owned())
}

pub(crate) fn put_map(out: &mut Encoder, map: &BTreeMap<String, String>) {
    put_pairs(out, map.iter());
}

/// Appends pairs in the given order, such as the fields of a type.
pub(crate) fn put_fields(out: &mut Encoder, fields: &[(String, String)]) {
    put_pairs(out, fields.iter().map(|(name, value)| (name, value)));
}

fn put_pairs<'p>(out: &mut Encoder, pairs: impl ExactSizeIterator<Item = (&'p String, &'p String)>) {
    out.varint(pairs.len() as u64);
    for (name, value) in pairs {
        out.str(name);
        out.str(value);
    }
}

/// Decodes what [`put_map`] or [`put_fields`] wrote.
pub(crate) fn take_pairs<T: FromIterator<(String, String)>>(
    reader: &mut Decoder<'_>,
) -> Result<T, DecodeError> {
    let count = reader.count("map")?;
    (0..count).map(|_| Ok((take_string(reader)?, take_string(reader)?))).collect()
}

pub(crate) fn put_user_type(out: &mut Encoder, user_type: &UserType) {
    out.str(&user_type.name);
    put_fields(out, &user_type.fields);
}

fn take_user_type(reader: &mut Decoder<'_>) -> Result<UserType, DecodeError> {
    Ok(UserType { name: take_string(reader)?, fields: take_pairs(reader)? })
}

pub(crate) fn put_columns(out: &mut Encoder, columns: &[Column]) {
    out.varint(columns.len() as u64);
    columns.iter().for_each(|column| put_column(out, column));
}

pub(crate) fn take_columns(reader: &mut Decoder<'_>) -> Result<Vec<Column>, DecodeError> {
    let count = reader.count("columns")?;
    (0..count).map(|_| take_column(reader)).collect()
}

pub(crate) fn put_dropped_columns(out: &mut Encoder, dropped_columns: &[DroppedColumn]) {
    out.varint(dropped_columns.len() as u64);
    for dropped in dropped_columns {
        put_column(out, &dropped.column);
        out.i64(dropped.dropped_at_micros);
    }
}

pub(crate) fn take_dropped_columns(reader: &mut Decoder<'_>) -> Result<Vec<DroppedColumn>, DecodeError> {
    let count = reader.count("dropped columns")?;
    let mut dropped_columns = Vec::new();
    for _ in 0..count {
        let column = take_column(reader)?;
        dropped_columns.push(DroppedColumn { column, dropped_at_micros: reader.i64("time")? });
    }
    Ok(dropped_columns)
}

pub(crate) fn put_indexes(out: &mut Encoder, indexes: &[Index]) {
    out.varint(indexes.len() as u64);
    for index in indexes {
        out.varint(index.id.0);
        out.str(&index.name);
        out.str(&index.target);
        put_map(out, &index.options);
        out.u8(u8::from(index.is_ready));
    }
}

pub(crate) fn take_indexes(reader: &mut Decoder<'_>) -> Result<Vec<Index>, DecodeError> {
    let count = reader.count("indexes")?;
    (0..count).map(|_| take_index(reader)).collect()
}

/// Appends, for each index, the nodes that have built it.
pub(crate) fn put_builders(out: &mut Encoder, indexes: &[Index]) {
    indexes.iter().for_each(|index| put_ids(out, index.built_on.iter().copied()));
}

/// Decodes what [`put_builders`] wrote for the same indexes.
pub(crate) fn take_builders(reader: &mut Decoder<'_>, indexes: &mut [Index]) -> Result<(), DecodeError> {
    for index in indexes {
        index.built_on = take_ids(reader)?.into_iter().collect();
    }
    Ok(())
}

fn take_index(reader: &mut Decoder<'_>) -> Result<Index, DecodeError> {
    Ok(Index {
        id: TableId(reader.varint("index id")?),
        name: take_string(reader)?,
        target: take_string(reader)?,
        options: take_pairs(reader)?,
        is_ready: reader.u8("index")? != 0,
        built_on: BTreeSet::new(),
    })
}

fn put_column(out: &mut Encoder, column: &Column) {
    out.varint(u64::from(column.id.0));
    out.str(&column.name);
    out.u8(match column.kind {
        ColumnKind::PartitionKey => 0,
        ColumnKind::Clustering { descending: false } => 1,
        ColumnKind::Clustering { descending: true } => 2,
        ColumnKind::Static => 3,
        ColumnKind::Regular => 4,
    });
    out.str(&column.type_name);
}

fn take_column(reader: &mut Decoder<'_>) -> Result<Column, DecodeError> {
    Ok(Column {
        id: ColumnId(u32::try_from(reader.varint("column id")?).map_err(|_| DecodeError("column id"))?),
        name: take_string(reader)?,
        kind: match reader.u8("column kind")? {
            0 => ColumnKind::PartitionKey,
            1 => ColumnKind::Clustering { descending: false },
            2 => ColumnKind::Clustering { descending: true },
            3 => ColumnKind::Static,
            4 => ColumnKind::Regular,
            _ => return Err(DecodeError("column kind")),
        },
        type_name: take_string(reader)?,
    })
}

/// Decodes records of a backup until the end of the input.
fn take_records(reader: &mut Decoder<'_>) -> Result<Vec<(Bytes, Bytes)>, DecodeError> {
    let mut records = Vec::new();
    while !reader.is_empty() {
        let key = Bytes::copy_from_slice(reader.bytes("backup key")?);
        records.push((key, Bytes::copy_from_slice(reader.bytes("backup value")?)));
    }
    Ok(records)
}

pub(crate) fn put_replicas(out: &mut Encoder, replicas: &Placement) {
    put_ids(out, replicas.voters.iter().copied());
    put_ids(out, replicas.learners.iter().copied());
}

/// Appends the number of nodes, and their ids.
pub(crate) fn put_ids(out: &mut Encoder, nodes: impl ExactSizeIterator<Item = NodeId>) {
    out.varint(nodes.len() as u64);
    nodes.for_each(|node| out.varint(node.0));
}

/// Decodes what [`put_ids`] wrote.
pub(crate) fn take_ids(reader: &mut Decoder<'_>) -> Result<Vec<NodeId>, DecodeError> {
    let count = reader.count("nodes")?;
    (0..count).map(|_| reader.varint("node id").map(NodeId)).collect()
}

pub(crate) fn take_replicas(reader: &mut Decoder<'_>) -> Result<Placement, DecodeError> {
    Ok(Placement { voters: take_ids(reader)?, learners: take_ids(reader)? })
}

fn put_state(out: &mut Encoder, state: NodeState) {
    let number = STATES.iter().position(|known| *known == state);
    out.u8(number.expect("every state has a number") as u8);
}

fn take_state(reader: &mut Decoder<'_>) -> Result<NodeState, DecodeError> {
    STATES.get(usize::from(reader.u8("node state")?)).copied().ok_or(DecodeError("node state"))
}

pub(crate) fn take_version(reader: &mut Decoder<'_>) -> Result<u32, DecodeError> {
    u32::try_from(reader.varint("version")?).map_err(|_| DecodeError("version"))
}

pub(crate) fn put_node(out: &mut Encoder, node: &NodeDescriptor) {
    out.varint(node.id.0);
    out.u128(node.host_uuid);
    out.str(&node.locality.region);
    out.str(&node.locality.zone);
    put_state(out, node.state);
    out.varint(u64::from(node.version_range.min));
    out.varint(u64::from(node.version_range.max));
    out.varint(node.tokens.len() as u64);
    node.tokens.iter().for_each(|token| out.i64(*token));
    put_addresses(out, &node.addresses);
}

pub(crate) fn take_node(reader: &mut Decoder<'_>) -> Result<NodeDescriptor, DecodeError> {
    let mut node = NodeDescriptor {
        id: NodeId(reader.varint("node id")?),
        host_uuid: reader.u128("host uuid")?,
        locality: Locality { region: take_string(reader)?, zone: take_string(reader)? },
        state: take_state(reader)?,
        version_range: VersionRange { min: take_version(reader)?, max: take_version(reader)? },
        tokens: Vec::new(),
        addresses: BTreeMap::new(),
    };
    for _ in 0..reader.count("tokens")? {
        node.tokens.push(reader.i64("token")?);
    }
    node.addresses = take_addresses(reader)?;
    Ok(node)
}

pub(crate) fn put_addresses(out: &mut Encoder, addresses: &AdvertisedAddresses) {
    out.varint(addresses.len() as u64);
    for (listener, address) in addresses {
        out.str(listener);
        put_address(out, *address);
    }
}

pub(crate) fn take_addresses(reader: &mut Decoder<'_>) -> Result<AdvertisedAddresses, DecodeError> {
    let mut addresses = AdvertisedAddresses::new();
    for _ in 0..reader.count("addresses")? {
        let listener = take_string(reader)?;
        addresses.insert(listener, take_address(reader)?);
    }
    Ok(addresses)
}

/// Appends an IP address and a port.
pub(crate) fn put_address(out: &mut Encoder, (ip, port): (IpAddr, u16)) {
    match ip {
        IpAddr::V4(ip) => out.bytes(&ip.octets()),
        IpAddr::V6(ip) => out.bytes(&ip.octets()),
    }
    out.varint(u64::from(port));
}

/// Decodes what [`put_address`] wrote.
pub(crate) fn take_address(reader: &mut Decoder<'_>) -> Result<(IpAddr, u16), DecodeError> {
    let octets = reader.bytes("address")?;
    let ip = if let Ok(v4) = <[u8; 4]>::try_from(octets) {
        IpAddr::V4(Ipv4Addr::from(v4))
    } else {
        IpAddr::V6(Ipv6Addr::from(<[u8; 16]>::try_from(octets).map_err(|_| DecodeError("address"))?))
    };
    let port = u16::try_from(reader.varint("port")?).map_err(|_| DecodeError("port"))?;
    Ok((ip, port))
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::ring_change::CopiedRange;

    fn columns() -> Vec<Column> {
        let kinds = [
            ColumnKind::PartitionKey,
            ColumnKind::Clustering { descending: false },
            ColumnKind::Clustering { descending: true },
            ColumnKind::Static,
            ColumnKind::Regular,
        ];
        let column = |(i, kind): (usize, &ColumnKind)| Column {
            id: ColumnId(i as u32 + 1),
            name: format!("c{i}"),
            kind: *kind,
            type_name: "int".to_owned(),
        };
        kinds.iter().enumerate().map(column).collect()
    }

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

    /// Existing logs contain changes in this encoding, so it must not change.
    #[test]
    fn the_encoding_of_schema_changes_does_not_change() {
        let (keyspace, name) = (|| "s".to_owned(), || "t".to_owned());
        let options = || -> BTreeMap<_, _> { [("class".to_owned(), "S".to_owned())].into() };
        let pairs = |name: &str, value: &str| vec![(name.to_owned(), value.to_owned())];
        let alter = |alteration| SchemaChange::AlterTable { keyspace: keyspace(), name: name(), alteration };
        let new_table =
            NewTable { keyspace: keyspace(), name: name(), columns: columns(), options: options(), uuid: 9 };
        let set_ready = |node| SchemaChange::SetIndexReady {
            keyspace: keyspace(),
            table: name(),
            index: TableId(300),
            node,
        };
        let changes: [(SchemaChange, &[u8]); 18] = [
            (
                SchemaChange::CreateKeyspace {
                    name: keyspace(),
                    replication: options(),
                    durable_writes: true,
                },
                b"\x01\x01s\x01\x05class\x01S\x01",
            ),
            (SchemaChange::DropKeyspace { name: keyspace() }, b"\x02\x01s"),
            (
                SchemaChange::CreateTable(new_table),
                b"\x03\x01s\x01t\x09\0\0\0\0\0\0\0\0\0\0\0\0\0\0\0\
                \x05\x01\x02c0\0\x03int\x02\x02c1\x01\x03int\x03\x02c2\x02\x03int\
                \x04\x02c3\x03\x03int\x05\x02c4\x04\x03int\x01\x05class\x01S",
            ),
            (SchemaChange::DropTable { keyspace: keyspace(), name: name() }, b"\x04\x01s\x01t"),
            (SchemaChange::TruncateTable { keyspace: keyspace(), name: name() }, b"\x06\x01s\x01t"),
            (
                SchemaChange::AlterKeyspace {
                    name: keyspace(),
                    replication: Some(options()),
                    durable_writes: None,
                },
                b"\x0e\x01s\x01\x01\x05class\x01S\x02",
            ),
            (
                SchemaChange::AlterKeyspace {
                    name: keyspace(),
                    replication: None,
                    durable_writes: Some(false),
                },
                b"\x0e\x01s\0\0",
            ),
            (
                alter(TableAlteration::AddColumns(columns().split_off(4))),
                b"\x0f\x01s\x01t\x01\x01\x05\x02c4\x04\x03int",
            ),
            (
                alter(TableAlteration::DropColumns {
                    names: vec!["a".to_owned(), "b".to_owned()],
                    dropped_at_micros: -2,
                }),
                b"\x0f\x01s\x01t\x02\x02\x01a\x01b\xfe\xff\xff\xff\xff\xff\xff\xff",
            ),
            (alter(TableAlteration::RenameColumns(pairs("a", "b"))), b"\x0f\x01s\x01t\x03\x01\x01a\x01b"),
            (alter(TableAlteration::SetOptions(options())), b"\x0f\x01s\x01t\x04\x01\x05class\x01S"),
            (
                SchemaChange::CreateType {
                    keyspace: keyspace(),
                    user_type: UserType { name: name(), fields: pairs("x", "int") },
                },
                b"\x10\x01s\x01t\x01\x01x\x03int",
            ),
            (
                SchemaChange::AlterType {
                    keyspace: keyspace(),
                    before: UserType { name: name(), fields: pairs("x", "int") },
                    fields: pairs("y", "int"),
                },
                b"\x11\x01s\x01t\x01\x01x\x03int\x01\x01y\x03int",
            ),
            (SchemaChange::DropType { keyspace: keyspace(), name: name() }, b"\x12\x01s\x01t"),
            (
                SchemaChange::CreateIndex {
                    keyspace: keyspace(),
                    table: name(),
                    name: "i".to_owned(),
                    target: "keys(m)".to_owned(),
                    options: options(),
                },
                b"\x13\x01s\x01t\x01i\x07keys(m)\x01\x05class\x01S",
            ),
            (set_ready(None), b"\x14\x01s\x01t\xac\x02"),
            (set_ready(Some(NodeId(7))), b"\x17\x01s\x01t\xac\x02\x07"),
            (SchemaChange::DropIndex { keyspace: keyspace(), name: name() }, b"\x15\x01s\x01t"),
        ];
        for (change, bytes) in changes {
            let with_fingerprint = [&b"\x16\x07\0\0\0\0\0\0\0"[..], bytes].concat();
            let with_author = [&b"\x19\xac\x02"[..], &with_fingerprint].concat();
            for (fingerprint, author, bytes) in [
                (None, None, bytes),
                (Some(7), None, &with_fingerprint[..]),
                (Some(7), Some(RoleId(300)), &with_author[..]),
            ] {
                let command = CatalogCommand::ChangeSchema { change: change.clone(), fingerprint, author };
                assert_eq!(command.encode(), bytes, "{command:?}");
                assert_eq!(CatalogCommand::decode(bytes), Ok(command));
                assert!((0..bytes.len()).all(|cut| CatalogCommand::decode(&bytes[..cut]).is_err()));
            }
        }
    }

    #[test]
    fn a_command_with_a_backup_round_trips() {
        let record = |text: &'static str| (Bytes::from_static(text.as_bytes()), Bytes::from_static(b"1"));
        let command = CatalogCommand::RestoreBackup(vec![record("m"), record("n2")]);
        assert_eq!(CatalogCommand::decode(&command.encode()), Ok(command));
    }

    #[test]
    fn results_round_trip() {
        for result in [
            Ok(0),
            Ok(300),
            Err(Error::already_exists("a")),
            Err(Error::not_found("b")),
            Err(Error::invalid("c")),
            Err(Error::new(core_types::ErrorKind::Conflict, "d")),
        ] {
            assert_eq!(decode_result(&encode_result(&result)), Ok(result));
        }
    }

    proptest! {
        #[test]
        fn arbitrary_bytes_never_panic(bytes: Vec<u8>) {
            let _ = CatalogCommand::decode(&bytes);
            let _ = decode_result(&bytes);
        }
    }
}

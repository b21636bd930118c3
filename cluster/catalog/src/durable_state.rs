//! Stores the catalog's state as keys and values. Every object has its own key, so a change writes only the objects
//! that it modifies, however large the catalog is.
//!
//! ```text
//! key                           value
//! a  node id u64                1 | address of an announced node, as in commands | learner u8
//! c  setting                    1 | value
//! g  group id u64               1 | name | voters | learners
//!                               2 | the same | id of the node that has to create the group varint
//! l  protocol                   1; clients of this protocol must log in
//! m                             1 | epoch varint | last keyspace id varint | last table id varint
//!                                 | last node id varint | cluster id u128 | cluster name | cluster version varint
//!                               2 | the same | last role id varint
//! n  node id u64                1 | node, as in commands
//! r  role id u64                1 | role, as in access_codec.rs
//! s  keyspace id u64            1 | name | replication map | durable u8
//!                               2 | the same | ring, as in ring_codec.rs
//!                               3 | as 2 | transition
//! t  keyspace id u64  name      1 | table id varint | uuid u128 | columns | options map
//!                               2 | the same | count | (column | time of its removal i64)...
//!                               3 | as 2 | count | (index id varint | name | target | options map | ready u8)...
//!                               4 | as 3 | (count | (id of a node that has built it varint)...) for each index
//! u  keyspace id u64  name      1 | fields of a user-defined type
//! ```
//!
//! Numbers in keys are big-endian. A name ends its key, so its length is not stored. The number at the beginning of
//! each value is the version of its format. Only tables with dropped columns have version 2, and only tables with
//! indexes have version 3, or version 4 while an index is being built. Older builds wrote keyspaces without a ring
//! (version 1). A keyspace has version 3 until its owners are settled ([`is_settled`]). A group has version 2 until it
//! exists, and the key `m` has version 2 as soon as a role was created. The other parts are encoded as in [`codec`].
//! Keys are read in ascending order, so a keyspace comes before its tables and types.

use std::{collections::BTreeMap, sync::Arc};

use api::{
    AnnouncedNode, GroupDescriptor, Keyspace, NodeDescriptor, Ring, Role, StateChanges, Table, UserType,
};
use bytes::Bytes;
use core_types::{DecodeError, Decoder, Encoder, Error, GroupId, KeyspaceId, NodeId, RoleId, TableId};

use crate::{access_codec, codec, ring_change::is_settled, ring_codec, ring_placement, state::CatalogState};

const ANNOUNCED_NODE: u8 = b'a';
const SETTING: u8 = b'c';
const GROUP: u8 = b'g';
const LOGIN_REQUIREMENT: u8 = b'l';
const COUNTERS: u8 = b'm';
const NODE: u8 = b'n';
const ROLE: u8 = b'r';
const KEYSPACE: u8 = b's';
const TABLE: u8 = b't';
const USER_TYPE: u8 = b'u';

const VERSION: u8 = 1;
/// Version of a table with dropped columns.
const VERSION_WITH_DROPPED_COLUMNS: u8 = 2;
/// Version of a table with indexes.
const VERSION_WITH_INDEXES: u8 = 3;
/// Version of a table with an index that only some of the nodes have built.
const VERSION_WITH_BUILDERS: u8 = 4;
/// Version of the counters if there was a role.
const VERSION_WITH_ROLES: u8 = 2;
/// Version of a keyspace with a ring.
const VERSION_WITH_RING: u8 = 2;
/// Version of a keyspace whose owners are not settled: see [`is_settled`].
const VERSION_WITH_TRANSITION: u8 = 3;
/// Version of a group that does not exist yet.
const VERSION_WITH_CREATOR: u8 = 2;

fn numbered(kind: u8, number: u64) -> Vec<u8> {
    let mut key = vec![kind];
    key.extend_from_slice(&number.to_be_bytes());
    key
}

/// Returns the key of a table or user-defined type.
fn named(kind: u8, keyspace: KeyspaceId, name: &str) -> Vec<u8> {
    let mut key = numbered(kind, keyspace.0);
    key.extend_from_slice(name.as_bytes());
    key
}

/// Starts the encoding of a new value with the format version.
fn value() -> Encoder {
    let mut out = Encoder::new();
    out.u8(VERSION);
    out
}

/// Writes the counters, and the id, name and version of the cluster.
pub(crate) fn put_counters(state: &CatalogState, changes: &mut StateChanges) {
    let mut out = Encoder::new();
    out.u8(if state.last_role == 0 { VERSION } else { VERSION_WITH_ROLES });
    out.varint(state.epoch);
    out.varint(state.last_keyspace);
    out.varint(state.last_table);
    out.varint(state.last_node);
    out.u128(state.cluster);
    out.str(&state.cluster_name);
    out.varint(u64::from(state.version));
    if state.last_role > 0 {
        out.varint(state.last_role);
    }
    changes.put(vec![COUNTERS], out.into_vec());
}

/// Writes a role.
pub(crate) fn put_role(role: &Role, changes: &mut StateChanges) {
    changes.put(numbered(ROLE, role.id.0), encode_role(role));
}

/// Returns the value of a role.
pub(crate) fn encode_role(role: &Role) -> Vec<u8> {
    let mut out = value();
    access_codec::put_role(&mut out, role);
    out.into_vec()
}

/// Removes a role.
pub(crate) fn delete_role(role: RoleId, changes: &mut StateChanges) {
    changes.delete(numbered(ROLE, role.0));
}

/// Records that clients of a protocol must log in.
pub(crate) fn put_login_requirement(protocol: &str, changes: &mut StateChanges) {
    changes.put(login_requirement(protocol), value().into_vec());
}

/// Removes the record that clients of a protocol must log in.
pub(crate) fn delete_login_requirement(protocol: &str, changes: &mut StateChanges) {
    changes.delete(login_requirement(protocol));
}

fn login_requirement(protocol: &str) -> Vec<u8> {
    [&[LOGIN_REQUIREMENT], protocol.as_bytes()].concat()
}

/// Writes the descriptor of a node.
pub(crate) fn put_node(node: &NodeDescriptor, changes: &mut StateChanges) {
    let mut out = value();
    codec::put_node(&mut out, node);
    changes.put(numbered(NODE, node.id.0), out.into_vec());
}

/// Writes an announced node.
pub(crate) fn put_announced_node(node: &AnnouncedNode, changes: &mut StateChanges) {
    let mut out = value();
    codec::put_address(&mut out, node.address);
    out.u8(u8::from(node.is_learner));
    changes.put(numbered(ANNOUNCED_NODE, node.id.0), out.into_vec());
}

/// Removes an announced node.
pub(crate) fn delete_announced_node(node: NodeId, changes: &mut StateChanges) {
    changes.delete(numbered(ANNOUNCED_NODE, node.0));
}

/// Writes the descriptor of a group.
pub(crate) fn put_group(group: &GroupDescriptor, changes: &mut StateChanges) {
    let mut out = Encoder::new();
    out.u8(if group.creator.is_some() { VERSION_WITH_CREATOR } else { VERSION });
    out.str(&group.name);
    codec::put_replicas(&mut out, &group.placement);
    if let Some(creator) = group.creator {
        out.varint(creator.0);
    }
    changes.put(numbered(GROUP, group.id.0), out.into_vec());
}

fn setting_key(name: &str) -> Vec<u8> {
    [&[SETTING], name.as_bytes()].concat()
}

/// Writes a setting of the cluster.
pub(crate) fn put_setting(name: &str, text: &str, changes: &mut StateChanges) {
    let mut out = value();
    out.str(text);
    changes.put(setting_key(name), out.into_vec());
}

/// Removes a setting, which resets it to its default.
pub(crate) fn delete_setting(name: &str, changes: &mut StateChanges) {
    changes.delete(setting_key(name));
}

/// Writes a keyspace without its tables and types.
pub(crate) fn put_keyspace(keyspace: &Keyspace, changes: &mut StateChanges) {
    changes.put(numbered(KEYSPACE, keyspace.id.0), encode_keyspace(keyspace));
}

/// Replaces the keyspace that has the same name as `altered`, in memory and in the durable state. The types must be the
/// same, and so must the names of the tables.
///
/// # Errors
/// `Unsupported` if the keyspace or a table does not fit into a value of the state store.
pub(crate) fn replace_keyspace(
    state: &mut CatalogState,
    altered: Keyspace,
    changes: &mut StateChanges,
) -> Result<(), Error> {
    let mut values = vec![(numbered(KEYSPACE, altered.id.0), encode_keyspace(&altered))];
    let before = state.keyspaces.get(&altered.name);
    for (name, table) in &altered.tables {
        let known = before.and_then(|before| before.tables.get(name));
        if !known.is_some_and(|known| Arc::ptr_eq(known, table)) {
            values.push((named(TABLE, altered.id, name), encode_table(table)));
        }
    }
    if values.iter().any(|(_, value)| value.len() > StateChanges::MAX_VALUE_BYTES) {
        return Err(Error::unsupported(format!(
            "the keyspace {} would become too large for the catalog",
            altered.name
        )));
    }
    values.into_iter().for_each(|(key, value)| changes.put(key, value));
    state.keyspaces.insert(altered.name.clone(), Arc::new(altered));
    Ok(())
}

fn encode_keyspace(keyspace: &Keyspace) -> Vec<u8> {
    let version = if is_settled(keyspace) { VERSION_WITH_RING } else { VERSION_WITH_TRANSITION };
    let mut out = Encoder::new();
    out.u8(version);
    out.str(&keyspace.name);
    codec::put_map(&mut out, &keyspace.replication);
    out.u8(u8::from(keyspace.durable_writes));
    ring_codec::put_ring(&mut out, &keyspace.ring);
    if version == VERSION_WITH_TRANSITION {
        ring_codec::put_transition(&mut out, &keyspace.ring);
    }
    out.into_vec()
}

/// Decodes the value of a keyspace, without its version.
fn decode_keyspace(
    version: u8,
    id: KeyspaceId,
    state: &CatalogState,
    value: &mut Decoder<'_>,
) -> Result<Keyspace, DecodeError> {
    let name = codec::take_string(value)?;
    let replication: BTreeMap<String, String> = codec::take_pairs(value)?;
    let durable_writes = value.u8("durable writes")? != 0;
    let mut ring = match version {
        // Such builds stored rows only on the first node.
        VERSION => ring_placement::ring_of_first_node(&state.nodes, &replication),
        _ => Ring { replication: replication.clone(), ..ring_codec::take_ring(value)? },
    };
    if version == VERSION_WITH_TRANSITION {
        ring_codec::take_transition(value, &mut ring)?;
    }
    let (tables, types) = (BTreeMap::new(), BTreeMap::new());
    Ok(Keyspace { id, name, replication, durable_writes, ring: Arc::new(ring), tables, types })
}

/// Removes a keyspace. The caller must also remove each of its tables and types.
pub(crate) fn delete_keyspace(keyspace: KeyspaceId, changes: &mut StateChanges) {
    changes.delete(numbered(KEYSPACE, keyspace.0));
}

/// Writes a table of a keyspace.
pub(crate) fn put_table(keyspace: KeyspaceId, table: &Table, changes: &mut StateChanges) {
    changes.put(named(TABLE, keyspace, &table.name), encode_table(table));
}

/// Replaces the definition of a table by `altered`, in memory and in the durable state.
///
/// # Errors
/// `Invalid` if the new definition does not fit into a value of the state store. Each change of a table is small, but
/// their sum may not be.
pub(crate) fn replace_table(
    keyspace: KeyspaceId,
    table: &mut Arc<Table>,
    altered: Table,
    changes: &mut StateChanges,
) -> Result<(), Error> {
    let value = encode_table(&altered);
    if value.len() > StateChanges::MAX_VALUE_BYTES {
        return Err(Error::invalid(format!(
            "the definition of a table may have at most {} bytes",
            StateChanges::MAX_VALUE_BYTES
        )));
    }
    changes.put(named(TABLE, keyspace, &altered.name), value);
    *table = Arc::new(altered);
    Ok(())
}

fn encode_table(table: &Table) -> Vec<u8> {
    let version = match (table.dropped_columns.is_empty(), table.indexes.is_empty()) {
        _ if table.indexes.iter().any(|index| !index.built_on.is_empty()) => VERSION_WITH_BUILDERS,
        (_, false) => VERSION_WITH_INDEXES,
        (false, true) => VERSION_WITH_DROPPED_COLUMNS,
        (true, true) => VERSION,
    };
    let mut out = Encoder::new();
    out.u8(version);
    out.varint(table.id.0);
    out.u128(table.uuid);
    codec::put_columns(&mut out, &table.columns);
    codec::put_map(&mut out, &table.options);
    if version >= VERSION_WITH_DROPPED_COLUMNS {
        codec::put_dropped_columns(&mut out, &table.dropped_columns);
    }
    if version >= VERSION_WITH_INDEXES {
        codec::put_indexes(&mut out, &table.indexes);
    }
    if version >= VERSION_WITH_BUILDERS {
        codec::put_builders(&mut out, &table.indexes);
    }
    out.into_vec()
}

/// Decodes the value of a table, without its version.
fn decode_table(
    version: u8,
    (keyspace, name): (&str, &str),
    value: &mut Decoder<'_>,
) -> Result<Table, DecodeError> {
    let mut table = Table {
        keyspace: keyspace.to_owned(),
        name: name.to_owned(),
        id: TableId(value.varint("table id")?),
        uuid: value.u128("uuid")?,
        columns: codec::take_columns(value)?,
        options: codec::take_pairs(value)?,
        dropped_columns: match version {
            VERSION => Vec::new(),
            _ => codec::take_dropped_columns(value)?,
        },
        indexes: match version {
            VERSION | VERSION_WITH_DROPPED_COLUMNS => Vec::new(),
            _ => codec::take_indexes(value)?,
        },
    };
    if version == VERSION_WITH_BUILDERS {
        codec::take_builders(value, &mut table.indexes)?;
    }
    Ok(table)
}

/// Removes a table.
pub(crate) fn delete_table(keyspace: KeyspaceId, name: &str, changes: &mut StateChanges) {
    changes.delete(named(TABLE, keyspace, name));
}

/// Writes a user-defined type of a keyspace.
pub(crate) fn put_type(keyspace: KeyspaceId, user_type: &UserType, changes: &mut StateChanges) {
    let mut out = value();
    codec::put_fields(&mut out, &user_type.fields);
    changes.put(named(USER_TYPE, keyspace, &user_type.name), out.into_vec());
}

/// Removes a user-defined type.
pub(crate) fn delete_type(keyspace: KeyspaceId, name: &str, changes: &mut StateChanges) {
    changes.delete(named(USER_TYPE, keyspace, name));
}

/// Reads the whole state.
///
/// # Errors
/// If `entries` returns an error, or `Corrupt` if an entry is not valid.
pub(crate) fn restore(
    entries: &mut dyn Iterator<Item = Result<(Bytes, Bytes), Error>>,
) -> Result<CatalogState, Error> {
    let mut state = CatalogState::default();
    let mut names: BTreeMap<KeyspaceId, String> = BTreeMap::new();
    for entry in entries {
        let (key, value) = entry?;
        take(&mut state, &mut names, &key, &value)?;
    }
    Ok(state)
}

/// Returns `state` with the records of a backup added. `records` must be sorted by key. The name of the cluster is
/// restored, but its current id, nodes and groups are kept.
///
/// # Errors
/// `AlreadyExists` if the schema of this cluster was already changed, `Corrupt` if the records are not from a backup.
pub(crate) fn restore_backup(
    state: &CatalogState,
    records: &[(Bytes, Bytes)],
    changes: &mut StateChanges,
) -> Result<CatalogState, Error> {
    let mut restored_state = state.clone();
    let mut names: BTreeMap<KeyspaceId, String> =
        restored_state.keyspaces.values().map(|keyspace| (keyspace.id, keyspace.name.clone())).collect();
    let mut restored = Vec::new();
    for (key, value) in records {
        match key.first() {
            Some(&COUNTERS) => {
                if !state.keyspaces.is_empty() || state.epoch > 0 {
                    return Err(Error::already_exists("a backup can only be restored into an empty catalog"));
                }
                let mut old = CatalogState::default();
                take(&mut old, &mut BTreeMap::new(), key, value)?;
                (restored_state.epoch, restored_state.last_keyspace, restored_state.last_table) =
                    (old.epoch, old.last_keyspace, old.last_table);
                restored_state.last_role = old.last_role;
                restored_state.cluster_name = old.cluster_name;
            }
            Some(&(SETTING | LOGIN_REQUIREMENT | ROLE | KEYSPACE | TABLE | USER_TYPE)) => {
                take(&mut restored_state, &mut names, key, value)?;
                restored.push((key, value));
            }
            Some(&(NODE | GROUP)) => {}
            _ => return Err(DecodeError("catalog key").into()),
        }
    }
    put_counters(&restored_state, changes);
    restored.into_iter().for_each(|(key, value)| changes.put(key, value));
    // The backup names the nodes of the old cluster.
    let CatalogState { nodes, keyspaces, .. } = &mut restored_state;
    for keyspace in keyspaces.values_mut() {
        let keyspace = Arc::make_mut(keyspace);
        keyspace.ring = Arc::new(ring_placement::place(nodes, &keyspace.replication, 1));
        put_keyspace(keyspace, changes);
    }
    Ok(restored_state)
}

fn take(
    state: &mut CatalogState,
    names: &mut BTreeMap<KeyspaceId, String>,
    key: &[u8],
    value: &[u8],
) -> Result<(), DecodeError> {
    let mut key = Decoder::new(key);
    let mut value = Decoder::new(value);
    let kind = key.u8("catalog key")?;
    let version = value.u8("catalog version")?;
    let newest = match kind {
        TABLE => VERSION_WITH_BUILDERS,
        KEYSPACE => VERSION_WITH_TRANSITION,
        COUNTERS => VERSION_WITH_ROLES,
        GROUP => VERSION_WITH_CREATOR,
        _ => VERSION,
    };
    if !(VERSION..=newest).contains(&version) {
        return Err(DecodeError("catalog version"));
    }
    match kind {
        COUNTERS => {
            state.epoch = value.varint("epoch")?;
            state.last_keyspace = value.varint("last keyspace")?;
            state.last_table = value.varint("last table")?;
            state.last_node = value.varint("last node")?;
            state.cluster = value.u128("cluster id")?;
            state.cluster_name = codec::take_string(&mut value)?;
            state.version = codec::take_version(&mut value)?;
            if version == VERSION_WITH_ROLES {
                state.last_role = value.varint("last role")?;
            }
        }
        ANNOUNCED_NODE => state.announced_nodes.push(AnnouncedNode {
            id: NodeId(take_number(&mut key)?),
            address: codec::take_address(&mut value)?,
            is_learner: value.u8("learner")? != 0,
        }),
        SETTING => {
            let name = take_name(&mut key, "setting")?;
            state.settings.insert(name, codec::take_string(&mut value)?);
        }
        LOGIN_REQUIREMENT => {
            let protocol = take_name(&mut key, "protocol")?;
            Arc::make_mut(&mut state.access).protocols_with_login.insert(protocol);
        }
        GROUP => {
            let group = GroupDescriptor {
                id: GroupId(take_number(&mut key)?),
                name: codec::take_string(&mut value)?,
                placement: codec::take_replicas(&mut value)?,
                creator: match version {
                    VERSION => None,
                    _ => Some(NodeId(value.varint("node id")?)),
                },
            };
            state.groups.push(group);
        }
        NODE => {
            let node = codec::take_node(&mut value)?;
            if take_number(&mut key)? != node.id.0 {
                return Err(DecodeError("node id"));
            }
            state.nodes.push(node);
        }
        ROLE => {
            let role = access_codec::take_role(RoleId(take_number(&mut key)?), &mut value)?;
            let roles = &mut Arc::make_mut(&mut state.access).roles;
            if roles.insert(role.name.clone(), Arc::new(role)).is_some() {
                return Err(DecodeError("role name"));
            }
        }
        KEYSPACE => {
            let keyspace = decode_keyspace(version, KeyspaceId(take_number(&mut key)?), state, &mut value)?;
            names.insert(keyspace.id, keyspace.name.clone());
            if state.keyspaces.insert(keyspace.name.clone(), Arc::new(keyspace)).is_some() {
                return Err(DecodeError("keyspace name"));
            }
        }
        TABLE => {
            let keyspace = take_keyspace(&mut key, state, names)?;
            let name = take_name(&mut key, "table name")?;
            let table = decode_table(version, (&keyspace.name, &name), &mut value)?;
            keyspace.tables.insert(name, Arc::new(table));
        }
        USER_TYPE => {
            let keyspace = take_keyspace(&mut key, state, names)?;
            let name = take_name(&mut key, "type name")?;
            let user_type = UserType { name: name.clone(), fields: codec::take_pairs(&mut value)? };
            keyspace.types.insert(name, Arc::new(user_type));
        }
        _ => return Err(DecodeError("catalog key")),
    }
    key.end("catalog key")?;
    value.end("catalog value")
}

/// Reads the id of a keyspace in a key, and returns this keyspace.
fn take_keyspace<'s>(
    key: &mut Decoder<'_>,
    state: &'s mut CatalogState,
    names: &BTreeMap<KeyspaceId, String>,
) -> Result<&'s mut Keyspace, DecodeError> {
    const UNKNOWN: DecodeError = DecodeError("keyspace of a table or type");
    let name = names.get(&KeyspaceId(take_number(key)?)).ok_or(UNKNOWN)?;
    state.keyspaces.get_mut(name).map(Arc::make_mut).ok_or(UNKNOWN)
}

/// Reads the rest of a key as a name.
fn take_name(key: &mut Decoder<'_>, what: &'static str) -> Result<String, DecodeError> {
    let name = key.take(key.rest().len(), what)?;
    std::str::from_utf8(name).map(str::to_owned).map_err(|_| DecodeError(what))
}

/// Reads the number in a key.
fn take_number(key: &mut Decoder<'_>) -> Result<u64, DecodeError> {
    let bytes = key.take(8, "catalog key")?;
    Ok(u64::from_be_bytes(bytes.try_into().expect("eight bytes were taken")))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::{collections::BTreeSet, net::IpAddr};

    use api::{
        AccessChange, ChangeStage, Cluster, Column, ColumnKind, Index, Locality, NewTable, NodeState,
        OwnerChange, Permission, Placement, ResourceName, RingChange, RingRange, SchemaChange,
        TableAlteration, VersionRange,
    };
    use core_types::{ColumnId, MAX_TOKEN};
    use proptest::{collection::vec, prelude::*, sample::select};

    use super::*;
    use crate::{
        backup,
        join::NODE_LISTENER,
        ring_change::{CopiedRange, RingStep},
        roles::tests::access_change,
        table_alteration::tests::alteration,
    };

    /// Content of the state store.
    type Tree = BTreeMap<Bytes, Bytes>;

    fn write(tree: &mut Tree, changes: &mut StateChanges) {
        for (key, value) in changes.drain() {
            match value {
                Some(value) => drop(tree.insert(key, value)),
                None => drop(tree.remove(&key)),
            }
        }
    }

    fn restored(tree: &Tree) -> Result<CatalogState, Error> {
        restore(&mut tree.iter().map(|(key, value)| Ok((key.clone(), value.clone()))))
    }

    fn new_table(keyspace: &str, name: &str, uuid: u128) -> NewTable {
        let column = |name: &str, kind| Column {
            id: ColumnId(0),
            name: name.to_owned(),
            kind,
            type_name: "int".to_owned(),
        };
        let kinds =
            [ColumnKind::PartitionKey, ColumnKind::Clustering { descending: true }, ColumnKind::Regular];
        NewTable {
            keyspace: keyspace.to_owned(),
            name: name.to_owned(),
            columns: kinds.into_iter().zip(["a", "b", "c"]).map(|(kind, name)| column(name, kind)).collect(),
            options: [("gc_grace_seconds".to_owned(), uuid.to_string())].into(),
            uuid,
        }
    }

    fn node(id: u64, port: u16) -> NodeDescriptor {
        NodeDescriptor {
            id: NodeId(id),
            host_uuid: u128::from(id) + 5,
            locality: Locality::default(),
            state: NodeState::Joining,
            version_range: VersionRange { min: 1, max: 1 },
            tokens: vec![-3, 5],
            addresses: [("cql".to_owned(), ("127.0.0.1".parse().unwrap(), port))].into(),
        }
    }

    #[derive(Clone, Debug)]
    enum Step {
        Change(SchemaChange),
        ChangeBy(RoleId, SchemaChange),
        Register(u64, u16),
        Join(u64, Option<NodeId>),
        Define(u64, Option<u64>),
        Place(u64, Vec<u64>),
        Raise(u32),
        Mark(u64, NodeState),
        Set(String, String),
        Announce(u16, bool),
        Move(u64, u16),
        Ring(u64, RingStep),
    }

    /// Returns an address for other nodes.
    fn address(port: u16) -> (IpAddr, u16) {
        ([127, 0, 0, 1].into(), port)
    }

    fn name() -> impl Strategy<Value = String> {
        select(vec!["a", "b", "ab", "a_b"]).prop_map(str::to_owned)
    }

    /// Returns a change of an existing keyspace or table, or a change of a type.
    fn alter() -> impl Strategy<Value = SchemaChange> {
        let replication =
            name().prop_map(|class| -> BTreeMap<String, String> { [("class".to_owned(), class)].into() });
        let fields = || select(vec!["int", "text"]).prop_map(|ty| vec![("x".to_owned(), ty.to_owned())]);
        let user_type = || (name(), fields()).prop_map(|(name, fields)| UserType { name, fields });
        prop_oneof![
            1 => (name(), proptest::option::of(replication), any::<Option<bool>>()).prop_map(
                |(name, replication, durable_writes)| SchemaChange::AlterKeyspace {
                    name,
                    replication,
                    durable_writes,
                }
            ),
            6 => (name(), name(), alteration()).prop_map(|(keyspace, name, alteration)| {
                SchemaChange::AlterTable { keyspace, name, alteration }
            }),
            3 => (name(), user_type())
                .prop_map(|(keyspace, user_type)| SchemaChange::CreateType { keyspace, user_type }),
            2 => (name(), user_type(), fields())
                .prop_map(|(keyspace, before, fields)| SchemaChange::AlterType { keyspace, before, fields }),
            1 => (name(), name()).prop_map(|(keyspace, name)| SchemaChange::DropType { keyspace, name }),
        ]
    }

    fn change_index() -> impl Strategy<Value = SchemaChange> {
        prop_oneof![
            4 => (name(), name(), name(), name()).prop_map(|(keyspace, table, name, target)| {
                let options = [("kind".to_owned(), "CUSTOM".to_owned())].into();
                SchemaChange::CreateIndex { keyspace, table, name, target, options }
            }),
            3 => (name(), name(), 1..12u64, proptest::option::of(1..4u64)).prop_map(
                |(keyspace, table, index, node)| SchemaChange::SetIndexReady {
                    keyspace,
                    table,
                    index: TableId(index),
                    node: node.map(NodeId),
                }
            ),
            1 => (name(), name()).prop_map(|(keyspace, name)| SchemaChange::DropIndex { keyspace, name }),
        ]
    }

    fn step() -> impl Strategy<Value = Step> {
        let replication = [("class".to_owned(), "SimpleStrategy".to_owned())];
        let create_keyspace = (name(), any::<bool>()).prop_map(move |(name, durable_writes)| {
            SchemaChange::CreateKeyspace { name, replication: replication.clone().into(), durable_writes }
        });
        let create_table = (name(), name(), any::<u128>())
            .prop_map(|(keyspace, name, uuid)| SchemaChange::CreateTable(new_table(&keyspace, &name, uuid)));
        prop_oneof![
            3 => create_keyspace.prop_map(Step::Change),
            6 => create_table.prop_map(Step::Change),
            8 => alter().prop_map(Step::Change),
            5 => change_index().prop_map(Step::Change),
            8 => access_change().prop_map(|change| Step::Change(SchemaChange::ChangeAccess(change))),
            3 => (1..4u64, name(), name()).prop_map(|(author, keyspace, name)| {
                let create_table = SchemaChange::CreateTable(new_table(&keyspace, &name, 1));
                Step::ChangeBy(RoleId(author), create_table)
            }),
            1 => name().prop_map(|name| Step::Change(SchemaChange::DropKeyspace { name })),
            2 => (name(), name())
                .prop_map(|(keyspace, name)| Step::Change(SchemaChange::DropTable { keyspace, name })),
            3 => (name(), name())
                .prop_map(|(keyspace, name)| Step::Change(SchemaChange::TruncateTable { keyspace, name })),
            1 => (1..4u64, 1..3u16).prop_map(|(id, port)| Step::Register(id, port)),
            1 => (1..6u64, proptest::option::of(1..4u64))
                .prop_map(|(host, replaces)| Step::Join(host, replaces.map(NodeId))),
            1 => (0..3u64, proptest::option::of(1..4u64))
                .prop_map(|(group, creator)| Step::Define(group, creator)),
            1 => (0..3u64, vec(1..4u64, 0..3)).prop_map(|(group, voters)| Step::Place(group, voters)),
            1 => (0..3u32).prop_map(Step::Raise),
            1 => (1..4u64, select(vec![NodeState::Decommissioning, NodeState::Removed, NodeState::Active]))
                .prop_map(|(id, state)| Step::Mark(id, state)),
            1 => (name(), select(vec!["", "1", "x"])).prop_map(|(name, value)| Step::Set(name, value.to_owned())),
            2 => (1..6u16, any::<bool>()).prop_map(|(port, is_learner)| Step::Announce(port, is_learner)),
            1 => (1..6u64, 1..6u16).prop_map(|(id, port)| Step::Move(id, port)),
            20 => (1..3u64, ring_step()).prop_map(|(keyspace, step)| Step::Ring(keyspace, step)),
        ]
    }

    fn ring_step() -> impl Strategy<Value = RingStep> {
        prop_oneof![
            4 => select(vec![RingStep::Begin, RingStep::Advance, RingStep::Copied(Vec::new()), RingStep::AcceptLoss]),
            1 => Just(RingStep::Withdraw),
            1 => (1..4u64).prop_map(|node| RingStep::Removed(NodeId(node))),
        ]
    }

    /// Returns random steps. Half of the time, they begin with a table on two nodes, and a third node that should store
    /// rows too.
    fn program() -> impl Strategy<Value = Vec<Step>> {
        (any::<bool>(), vec(step(), 1..60)).prop_map(|(is_prepared, steps)| {
            let keyspace = SchemaChange::CreateKeyspace {
                name: "a".to_owned(),
                replication: [("replication_factor".to_owned(), "2".to_owned())].into(),
                durable_writes: true,
            };
            let prepared = [
                Step::Register(1, 2),
                Step::Join(2, None),
                Step::Register(2, 2),
                Step::Change(keyspace),
                Step::Change(SchemaChange::CreateTable(new_table("a", "a", 1))),
                Step::Join(3, None),
                Step::Register(3, 2),
            ];
            prepared.into_iter().filter(|_| is_prepared).chain(steps).collect()
        })
    }

    fn execute(state: &mut CatalogState, step: Step, changes: &mut StateChanges) -> Result<(), Error> {
        match step {
            Step::Change(change) => state.change(&change, changes).map(drop),
            Step::ChangeBy(author, change) => state.change_by(Some(author), &change, changes).map(drop),
            Step::Register(id, port) => {
                // The port also says which cluster versions the node supports.
                let version_range = VersionRange { min: 1, max: port.into() };
                let registered = NodeDescriptor { version_range, ..node(id, port) };
                state.register(9, "cluster".to_owned(), registered, changes)
            }
            Step::Join(host, replaces) => {
                let mut joining = NodeDescriptor { version_range: VersionRange::BUILD, ..node(host, 1) };
                joining.addresses.insert(NODE_LISTENER.to_owned(), address(host as u16));
                state.join(joining, replaces, changes).map(drop)
            }
            Step::Define(id, creator) => {
                state.define_group(GroupId(id), "tally".to_owned(), creator.map(NodeId), changes)
            }
            Step::Place(group, voters) => {
                let wanted = Placement { voters: voters.into_iter().map(NodeId).collect(), learners: vec![] };
                state.set_placement(GroupId(group), wanted, changes)
            }
            Step::Raise(version) => state.raise_version(version, changes),
            Step::Mark(id, node_state) => state.set_node_state(NodeId(id), node_state, changes),
            Step::Set(name, value) => state.set(name, value, changes),
            Step::Announce(port, is_learner) => {
                state.announce_node(address(port), is_learner, changes).map(drop)
            }
            Step::Move(id, port) => state.set_node_address(NodeId(id), address(port), changes),
            Step::Ring(id, step) => {
                let keyspace = state.keyspaces.values().find(|keyspace| keyspace.id.0 == id);
                let ring = keyspace.map(|keyspace| keyspace.ring.clone());
                let version = ring.as_ref().map_or(1, |ring| ring.version);
                let lasts = ring.iter().flat_map(|ring| &ring.ranges).map(|range| range.last);
                let step = match step {
                    RingStep::Copied(_) => RingStep::Copied(
                        lasts.map(|last| CopiedRange { last, bytes: 300, began_micros: 7 }).collect(),
                    ),
                    step => step,
                };
                state.step_ring(KeyspaceId(id), version, step, changes)
            }
        }
    }

    /// Returns whether no two tables or indexes have the same id, and no two indexes of a keyspace the same name.
    fn has_distinct_names_and_ids(state: &CatalogState) -> bool {
        let (mut names, mut ids) = (BTreeSet::new(), BTreeSet::new());
        state.keyspaces.values().all(|keyspace| {
            keyspace.tables.values().all(|table| {
                table.data_ids().all(|id| id.0 <= state.last_table && ids.insert(id))
                    && table.indexes.is_sorted_by(|one, other| one.name < other.name)
                    && table.indexes.iter().all(|index| names.insert((keyspace.id, &index.name)))
            })
        })
    }

    proptest! {
        /// After each step, the state store and the memory contain the same state. A rejected change modifies neither
        /// of them.
        #[test]
        fn the_state_store_contains_the_state_in_memory(steps in program()) {
            let (mut state, mut tree, mut changes) = (CatalogState::default(), Tree::new(), StateChanges::new());
            for step in steps {
                let before = state.clone();
                if execute(&mut state, step, &mut changes).is_err() {
                    prop_assert!(changes.is_empty());
                    prop_assert_eq!(&state, &before);
                }
                write(&mut tree, &mut changes);
                prop_assert_eq!(restored(&tree), Ok(state.clone()));
                prop_assert!(has_distinct_names_and_ids(&state));
                let mut without_rows = state.keyspaces.values().filter(|keyspace| keyspace.tables.is_empty());
                prop_assert!(without_rows.all(|keyspace| is_settled(keyspace)));
            }
        }

        /// The tables of a restored schema are empty, so their indexes are ready. New tables and indexes get new ids.
        #[test]
        fn a_backup_contains_the_whole_schema(steps in program()) {
            let (mut state, mut changes) = (CatalogState::default(), StateChanges::new());
            for step in steps {
                let _ = execute(&mut state, step, &mut changes);
            }
            let records = backup::read(&backup::write(&state.schema(), &Cluster::default())).unwrap();
            let restored = restore_backup(&CatalogState::default(), &records, &mut changes).unwrap();
            let mut expected = state.schema();
            for keyspace in expected.keyspaces.values_mut().map(Arc::make_mut) {
                // The new cluster has no nodes yet.
                keyspace.ring = Arc::new(ring_placement::ring_of_first_node(&[], &keyspace.replication));
                for table in keyspace.tables.values_mut() {
                    prop_assert!(table.data_ids().all(|id| id.0 <= restored.last_table));
                    Arc::make_mut(table).indexes.iter_mut().for_each(Index::set_ready);
                }
            }
            prop_assert!(restored.access.roles.values().all(|role| role.id.0 <= restored.last_role));
            prop_assert_eq!(restored.schema(), expected);
        }

        #[test]
        fn arbitrary_bytes_are_corruption(
            key: Vec<u8>,
            value: Vec<u8>,
            kind in select(b"acgmnrstu".to_vec()),
            version in 1..5u8,
        ) {
            for key in [key.clone(), [&[kind], &key[..]].concat()] {
                for value in [value.clone(), [&[version], &value[..]].concat()] {
                    if let Err(error) = restored(&[(key.clone().into(), value.into())].into()) {
                        prop_assert_eq!(error.kind, core_types::ErrorKind::Corrupt);
                    }
                }
            }
        }
    }

    /// Existing disks contain values in this encoding, so it must not change.
    #[test]
    fn the_encoding_does_not_change() {
        let (mut state, mut changes) = (CatalogState::default(), StateChanges::new());
        state.register(1, "c".to_owned(), node(2, 9042), &mut changes).unwrap();
        state.define_group(GroupId(5), "tally".to_owned(), None, &mut changes).unwrap();
        let replication = [("class".to_owned(), "S".to_owned())].into();
        let create = SchemaChange::CreateKeyspace { name: "s".to_owned(), replication, durable_writes: true };
        state.change(&create, &mut changes).unwrap();
        state.change(&SchemaChange::CreateTable(new_table("s", "t", 9)), &mut changes).unwrap();
        let truncate = SchemaChange::TruncateTable { keyspace: "s".to_owned(), name: "t".to_owned() };
        state.change(&truncate, &mut changes).unwrap();
        assert_eq!(records(&mut changes), GOLDEN);
    }

    #[test]
    fn the_encoding_of_announced_nodes_does_not_change() {
        let mut changes = StateChanges::new();
        put_announced_node(
            &AnnouncedNode { id: NodeId(4), address: address(7071), is_learner: true },
            &mut changes,
        );
        assert_eq!(records(&mut changes), ["610000000000000004 = 01047f0000019f3701"]);
    }

    #[test]
    fn a_keyspace_of_an_older_build_belongs_to_the_first_node() {
        let (mut state, mut changes) = (CatalogState::default(), StateChanges::new());
        state.register(1, "c".to_owned(), node(2, 9042), &mut changes).unwrap();
        // Version 1 | the name `s` | no replication settings | durable writes
        changes.put(numbered(KEYSPACE, 1), vec![1, 1, b's', 0, 1]);
        let mut tree = Tree::new();
        write(&mut tree, &mut changes);
        let ring = restored(&tree).unwrap().keyspaces["s"].ring.clone();
        assert_eq!(*ring, Ring::of_one(NodeId(2), "datacenter1".to_owned()));
    }

    #[test]
    fn the_encoding_of_a_ring_change_does_not_change() {
        let replication: BTreeMap<String, String> = [("class".to_owned(), "S".to_owned())].into();
        let (old, new) = (vec![NodeId(1)], vec![NodeId(2)]);
        let range = RingRange {
            change: Some(OwnerChange { old, new, is_copied: true }),
            ..RingRange::new(MAX_TOKEN, vec![NodeId(1), NodeId(2)])
        };
        let ring = Ring {
            version: 3,
            ranges: vec![range],
            regions: [1, 2].map(|id| (NodeId(id), "r".to_owned())).into(),
            replication: BTreeMap::new(),
            change: Some(RingChange::new(ChangeStage::Copying, replication.clone())),
            former_owners: [NodeId(4)].into(),
            lost_ranges: Vec::new(),
        };
        let keyspace = Keyspace {
            id: KeyspaceId(1),
            name: "s".to_owned(),
            replication,
            durable_writes: true,
            ring: Arc::new(ring),
            tables: BTreeMap::new(),
            types: BTreeMap::new(),
        };
        let mut changes = StateChanges::new();
        put_keyspace(&keyspace, &mut changes);
        assert_eq!(records(&mut changes), GOLDEN_OF_RING_CHANGE);
    }

    const GOLDEN_OF_RING_CHANGE: [&str; 1] = [
        "730000000000000001 = 0301730105636c6173730153010301ffffffffffffff7f02010202010172020172000104020105636c6173730153010101010201",
    ];

    /// Returns the changed keys and their values in hexadecimal form.
    fn records(changes: &mut StateChanges) -> Vec<String> {
        let mut tree = Tree::new();
        write(&mut tree, changes);
        let hex = |bytes: &[u8]| core_types::hex_digits(bytes).collect::<String>();
        tree.iter().map(|(key, value)| format!("{} = {}", hex(key), hex(value))).collect()
    }

    const GOLDEN: [&str; 5] = [
        "670000000000000005 = 010574616c6c79010200",
        "6d = 010301020201000000000000000000000000000000016301",
        "6e0000000000000002 = 0102070000000000000000000000000000000b6461746163656e74657231057261636b3101010110ffffffffffffff8fffffffffffffff9fffffffffffffffafffffffffffffffbfffffffffffffffcfffffffffffffffdfffffffffffffffefffffffffffffffffffffffffffffff0fffffffffffffff1fffffffffffffff2fffffffffffffff3fffffffffffffff4fffffffffffffff5fffffffffffffff6fffffffffffffff7f010363716c047f000001d246",
        "730000000000000001 = 0201730105636c6173730153010101ffffffffffffff7f010201020b6461746163656e74657231",
        "74000000000000000174 = 010209000000000000000000000000000000030101610003696e740201620203696e740301630403696e74011067635f67726163655f7365636f6e64730139",
    ];

    #[test]
    fn the_encoding_of_dropped_columns_and_types_does_not_change() {
        let (mut state, mut changes) = (CatalogState::default(), StateChanges::new());
        let keyspace = || "s".to_owned();
        let alteration = TableAlteration::DropColumns { names: vec!["c".to_owned()], dropped_at_micros: 7 };
        let user_type = UserType { name: "p".to_owned(), fields: vec![("x".to_owned(), "int".to_owned())] };
        for change in [
            SchemaChange::CreateKeyspace { name: keyspace(), replication: [].into(), durable_writes: true },
            SchemaChange::CreateTable(new_table("s", "t", 9)),
            SchemaChange::AlterTable { keyspace: keyspace(), name: "t".to_owned(), alteration },
            SchemaChange::CreateType { keyspace: keyspace(), user_type },
        ] {
            state.change(&change, &mut changes).unwrap();
        }
        assert_eq!(records(&mut changes)[2..], GOLDEN_OF_DROPPED_COLUMNS_AND_TYPES);
    }

    const GOLDEN_OF_DROPPED_COLUMNS_AND_TYPES: [&str; 2] = [
        "74000000000000000174 = 020109000000000000000000000000000000020101610003696e740201620203696e74011067635f67726163655f7365636f6e64730139010301630403696e740700000000000000",
        "75000000000000000170 = 0101017803696e74",
    ];

    #[test]
    fn the_encoding_of_indexes_does_not_change() {
        let (mut state, mut changes) = (CatalogState::default(), StateChanges::new());
        let keyspace = || "s".to_owned();
        for change in [
            SchemaChange::CreateKeyspace { name: keyspace(), replication: [].into(), durable_writes: true },
            SchemaChange::CreateTable(new_table("s", "t", 9)),
            SchemaChange::CreateIndex {
                keyspace: keyspace(),
                table: "t".to_owned(),
                name: "i".to_owned(),
                target: "keys(c)".to_owned(),
                options: [("kind".to_owned(), "CUSTOM".to_owned())].into(),
            },
        ] {
            state.change(&change, &mut changes).unwrap();
        }
        assert_eq!(records(&mut changes)[2], GOLDEN_OF_INDEXES);
    }

    const GOLDEN_OF_INDEXES: &str = "74000000000000000174 = 030109000000000000000000000000000000030101610003696e740201620203696e740301630403696e74011067635f67726163655f7365636f6e647301390001020169076b65797328632901046b696e6406435553544f4d00";

    #[test]
    fn the_encoding_of_roles_does_not_change() {
        let (mut state, mut changes) = (CatalogState::default(), StateChanges::new());
        let (role, member) = (|| "r".to_owned(), || "m".to_owned());
        for change in [
            AccessChange::CreateRole {
                name: role(),
                is_superuser: false,
                can_login: true,
                verifiers: [("k".to_owned(), "v".to_owned())].into(),
            },
            AccessChange::CreateRole {
                name: member(),
                is_superuser: true,
                can_login: false,
                verifiers: [].into(),
            },
            AccessChange::GrantRole { role: role(), member: member() },
            AccessChange::Grant {
                role: member(),
                resource: ResourceName::Cluster,
                permissions: [Permission::Alter].into_iter().collect(),
            },
        ] {
            state.change(&SchemaChange::ChangeAccess(change), &mut changes).unwrap();
        }
        assert_eq!(records(&mut changes), GOLDEN_OF_ROLES);
    }

    const GOLDEN_OF_ROLES: [&str; 3] = [
        "6d = 020400000000000000000000000000000000000000000002",
        "720000000000000001 = 010172000101016b01760000",
        "720000000000000002 = 01016d010000010172010702",
    ];
}

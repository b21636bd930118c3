//! Stores the catalog's state as keys and values. Every object has its own key, so a change writes only the objects
//! that it modifies, however large the catalog is.
//!
//! ```text
//! key                           value
//! a  node id u64                announced node
//! c  setting                    text
//! e                             all entries of the access control list
//! g  group id u64               descriptor of the group
//! l  protocol                   nothing; clients of this protocol must log in
//! m                             counters, and the id, name and version of the cluster
//! n  node id u64                descriptor of the node
//! p  topic id u128              topic
//! r  role id u64                role
//! s  keyspace id u64            keyspace, without its tables and types
//! t  keyspace id u64  name      table
//! u  keyspace id u64  name      user-defined type
//! v                             all volumes of objects
//! w                             the ranges as they were before cluster version 4
//! x  position u64               a range that was created or changed since
//! ```
//!
//! Values are [records](crate::record). Numbers in keys are big-endian. Keys are read in ascending order, so a keyspace
//! comes before its tables and types.

use std::{collections::BTreeMap, mem, sync::Arc};

use api::{
    AnnouncedNode, GroupDescriptor, Keyspace, NodeDescriptor, ReplicaSet, Ring, Role, StateChanges, Table,
    Topic, UserType,
};
use bytes::Bytes;
use core_types::{DecodeError, Decoder, Error, KeyspaceId, MAX_TOKEN, NodeId, RoleId};

use crate::{
    record::{decode, encode},
    ring_placement,
    state::CatalogState,
};

const ANNOUNCED_NODE: u8 = b'a';
const SETTING: u8 = b'c';
const ACL: u8 = b'e';
const GROUP: u8 = b'g';
const LOGIN_REQUIREMENT: u8 = b'l';
const COUNTERS: u8 = b'm';
const NODE: u8 = b'n';
const TOPIC: u8 = b'p';
const ROLE: u8 = b'r';
const KEYSPACE: u8 = b's';
const TABLE: u8 = b't';
const USER_TYPE: u8 = b'u';
const VOLUMES: u8 = b'v';
const RANGES: u8 = b'w';
const RANGE: u8 = b'x';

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

/// Writes the counters, and the id, name and version of the cluster.
pub(crate) fn put_counters(state: &CatalogState, changes: &mut StateChanges) {
    changes.put(vec![COUNTERS], encode(state));
}

pub(crate) fn put_role(role: &Role, changes: &mut StateChanges) {
    changes.put(numbered(ROLE, role.id.0), encode(role));
}

pub(crate) fn delete_role(role: RoleId, changes: &mut StateChanges) {
    changes.delete(numbered(ROLE, role.0));
}

/// Records that clients of a protocol must log in.
pub(crate) fn put_login_requirement(protocol: &str, changes: &mut StateChanges) {
    changes.put(login_requirement(protocol), encode(&()));
}

/// Removes the record that clients of a protocol must log in.
pub(crate) fn delete_login_requirement(protocol: &str, changes: &mut StateChanges) {
    changes.delete(login_requirement(protocol));
}

/// Stores the whole access control list.
pub(crate) fn put_acl(access: &api::AccessRules, changes: &mut StateChanges) {
    if access.acl.is_empty() {
        changes.delete(vec![ACL]);
    } else {
        changes.put(vec![ACL], encode(&access.acl));
    }
}

fn login_requirement(protocol: &str) -> Vec<u8> {
    [&[LOGIN_REQUIREMENT], protocol.as_bytes()].concat()
}

pub(crate) fn put_node(node: &NodeDescriptor, changes: &mut StateChanges) {
    changes.put(numbered(NODE, node.id.0), encode(node));
}

pub(crate) fn put_announced_node(node: &AnnouncedNode, changes: &mut StateChanges) {
    changes.put(numbered(ANNOUNCED_NODE, node.id.0), encode(node));
}

pub(crate) fn delete_announced_node(node: NodeId, changes: &mut StateChanges) {
    changes.delete(numbered(ANNOUNCED_NODE, node.0));
}

pub(crate) fn put_group(group: &GroupDescriptor, changes: &mut StateChanges) {
    changes.put(numbered(GROUP, group.id.0), encode(group));
}

fn topic_key(topic: &Topic) -> Vec<u8> {
    [&[TOPIC][..], &topic.id.to_be_bytes()].concat()
}

pub(crate) fn put_topic(topic: &Topic, changes: &mut StateChanges) {
    changes.put(topic_key(topic), encode(topic));
}

pub(crate) fn delete_topic(topic: &Topic, changes: &mut StateChanges) {
    changes.delete(topic_key(topic));
}

pub(crate) fn put_volumes(state: &CatalogState, changes: &mut StateChanges) {
    changes.put([VOLUMES], encode(&state.volumes));
}

pub(crate) fn put_all_ranges(ranges: &[ReplicaSet], changes: &mut StateChanges) {
    changes.put([RANGES], encode(&ranges));
}

pub(crate) fn put_range(position: usize, range: &ReplicaSet, changes: &mut StateChanges) {
    changes.put(numbered(RANGE, position as u64), encode(range));
}

fn setting_key(name: &str) -> Vec<u8> {
    [&[SETTING], name.as_bytes()].concat()
}

/// Writes a setting of the cluster.
pub(crate) fn put_setting(name: &str, text: &str, changes: &mut StateChanges) {
    changes.put(setting_key(name), encode(&text));
}

/// Removes a setting, which resets it to its default.
pub(crate) fn delete_setting(name: &str, changes: &mut StateChanges) {
    changes.delete(setting_key(name));
}

/// Writes a keyspace without its tables and types.
pub(crate) fn put_keyspace(keyspace: &Keyspace, changes: &mut StateChanges) {
    changes.put(numbered(KEYSPACE, keyspace.id.0), encode(keyspace));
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
    let mut values = vec![(numbered(KEYSPACE, altered.id.0), encode(&altered))];
    let before = state.keyspaces.get(&altered.name);
    for (name, table) in &altered.tables {
        let known = before.and_then(|before| before.tables.get(name));
        if !known.is_some_and(|known| Arc::ptr_eq(known, table)) {
            values.push((named(TABLE, altered.id, name), encode(table)));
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

/// Removes a keyspace. The caller must also remove each of its tables and types.
pub(crate) fn delete_keyspace(keyspace: KeyspaceId, changes: &mut StateChanges) {
    changes.delete(numbered(KEYSPACE, keyspace.0));
}

pub(crate) fn put_table(keyspace: KeyspaceId, table: &Table, changes: &mut StateChanges) {
    changes.put(named(TABLE, keyspace, &table.name), encode(table));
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
    let value = encode(&altered);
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

pub(crate) fn delete_table(keyspace: KeyspaceId, name: &str, changes: &mut StateChanges) {
    changes.delete(named(TABLE, keyspace, name));
}

/// Writes a user-defined type of a keyspace.
pub(crate) fn put_type(keyspace: KeyspaceId, user_type: &UserType, changes: &mut StateChanges) {
    changes.put(named(USER_TYPE, keyspace, &user_type.name), encode(user_type));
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
    let mut changed_ranges = BTreeMap::new();
    for entry in entries {
        let (key, value) = entry?;
        match &key[..] {
            [RANGE, position @ ..] => {
                changed_ranges.insert(take_number(&mut Decoder::new(position))?, decode(&value, "range")?);
            }
            _ => take(&mut state, &mut names, &key, &value)?,
        }
    }
    let mut ranges = BTreeMap::from_iter((0..).zip(state.ranges.iter().cloned()));
    ranges.append(&mut changed_ranges);
    if ranges.keys().next_back().is_some_and(|last| *last >= ranges.len() as u64) {
        return Err(DecodeError("position of a range").into());
    }
    state.ranges = ranges.into_values().collect();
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
            Some(&(SETTING | ACL | LOGIN_REQUIREMENT | ROLE | KEYSPACE | TABLE | USER_TYPE)) => {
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
    match key.u8("catalog key")? {
        COUNTERS => {
            let counters = decode(value, "counters of the catalog")?;
            let CatalogState {
                nodes,
                announced_nodes,
                groups,
                keyspaces,
                topics,
                volumes,
                ranges,
                access,
                settings,
                ..
            } = mem::take(state);
            *state = CatalogState {
                nodes,
                announced_nodes,
                groups,
                keyspaces,
                topics,
                volumes,
                ranges,
                access,
                settings,
                ..counters
            };
        }
        ANNOUNCED_NODE => state.announced_nodes.push(decode(value, "announced node")?),
        SETTING => _ = state.settings.insert(take_name(&mut key, "setting")?, decode(value, "setting")?),
        ACL => Arc::make_mut(&mut state.access).acl = decode(value, "access control list")?,
        LOGIN_REQUIREMENT => {
            let protocol = take_name(&mut key, "protocol")?;
            Arc::make_mut(&mut state.access).protocols_with_login.insert(protocol);
        }
        GROUP => state.groups.push(decode(value, "group")?),
        NODE => state.nodes.push(decode(value, "node")?),
        TOPIC => Arc::make_mut(&mut state.topics).insert(decode(value, "topic")?),
        VOLUMES => state.volumes = decode(value, "volumes")?,
        RANGES => state.ranges = decode(value, "ranges")?,
        ROLE => {
            let role: Role = decode(value, "role")?;
            let roles = &mut Arc::make_mut(&mut state.access).roles;
            if roles.insert(role.name.clone(), Arc::new(role)).is_some() {
                return Err(DecodeError("role name"));
            }
        }
        KEYSPACE => {
            let keyspace: Keyspace = decode(value, "keyspace")?;
            check_ring(&keyspace.ring)?;
            names.insert(keyspace.id, keyspace.name.clone());
            if state.keyspaces.insert(keyspace.name.clone(), Arc::new(keyspace)).is_some() {
                return Err(DecodeError("keyspace name"));
            }
        }
        TABLE => {
            let table: Table = decode(value, "table")?;
            take_keyspace(&mut key, state, names)?.tables.insert(table.name.clone(), Arc::new(table));
        }
        USER_TYPE => {
            let user_type: UserType = decode(value, "type")?;
            take_keyspace(&mut key, state, names)?.types.insert(user_type.name.clone(), Arc::new(user_type));
        }
        _ => return Err(DecodeError("catalog key")),
    }
    Ok(())
}

/// Checks that every token belongs to exactly one range, and that each range has an owner.
fn check_ring(Ring { ranges, .. }: &Ring) -> Result<(), DecodeError> {
    let is_valid = ranges.is_sorted_by(|one, next| one.last < next.last)
        && ranges.last().is_some_and(|range| range.last == MAX_TOKEN)
        && ranges.iter().all(|range| !range.owners.is_empty());
    if is_valid { Ok(()) } else { Err(DecodeError("token ranges")) }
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

fn take_number(key: &mut Decoder<'_>) -> Result<u64, DecodeError> {
    let bytes = key.take(8, "catalog key")?;
    Ok(u64::from_be_bytes(bytes.try_into().expect("eight bytes were taken")))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::{collections::BTreeSet, net::IpAddr};

    use api::{
        AccessChange, Cluster, Column, ColumnKind, Index, Locality, NewTable, NodeState, Permission,
        Placement, ResourceName, SchemaChange, TableAlteration, VersionRange,
    };
    use core_types::{ColumnId, GroupId, TableId};
    use proptest::{collection::vec, prelude::*, sample::select};

    use super::*;
    use crate::{
        backup,
        join::NODE_LISTENER,
        ring_change::{CopiedRange, RingStep},
        ring_placement::is_settled,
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
            security: None,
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
            3 => (name(), name(), 1..12u64, 1..4u64).prop_map(
                |(keyspace, table, index, node)| SchemaChange::SetIndexReady {
                    keyspace,
                    table,
                    index: TableId(index),
                    node: NodeId(node),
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
        #[ignore = "cargo xtask test --more"]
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
        #[ignore = "cargo xtask test --more"]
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
        ) {
            for key in [key.clone(), [&[kind], &key[..]].concat()] {
                if let Err(error) = restored(&[(key.into(), value.clone().into())].into()) {
                    prop_assert_eq!(error.kind, core_types::ErrorKind::Corrupt);
                }
            }
        }
    }

    /// The names of fields and variants are part of the disk format. This test fails if one of them changes by mistake.
    #[test]
    fn the_records_of_a_state_do_not_change() {
        let (mut state, mut changes) = (CatalogState::default(), StateChanges::new());
        let (a, no_pairs) = (|| "a".to_owned(), BTreeMap::new);
        let replication = [("replication_factor".to_owned(), "2".to_owned())].into();
        let alteration = TableAlteration::DropColumns { names: vec!["c".to_owned()], dropped_at_micros: 7 };
        let access = |change| Step::Change(SchemaChange::ChangeAccess(change));
        let permissions = [Permission::Alter].into_iter().collect();
        for step in [
            Step::Register(1, 3),
            Step::Define(1, None),
            Step::Change(SchemaChange::CreateKeyspace { name: a(), replication, durable_writes: true }),
            Step::Change(SchemaChange::CreateTable(new_table("a", "a", 1))),
            Step::Change(SchemaChange::AlterTable { keyspace: a(), name: a(), alteration }),
            Step::Change(SchemaChange::CreateIndex {
                keyspace: a(),
                table: a(),
                name: a(),
                target: a(),
                options: no_pairs(),
            }),
            Step::Change(SchemaChange::CreateType {
                keyspace: a(),
                user_type: UserType { name: a(), fields: vec![(a(), a())] },
            }),
            access(AccessChange::CreateRole {
                name: a(),
                is_superuser: false,
                can_login: true,
                verifiers: no_pairs(),
            }),
            access(AccessChange::Grant { role: a(), resource: ResourceName::Cluster, permissions }),
            Step::Join(2, None),
            Step::Register(2, 3),
            Step::Announce(9, true),
            Step::Ring(1, RingStep::Begin),
        ] {
            execute(&mut state, step.clone(), &mut changes)
                .unwrap_or_else(|error| panic!("{step:?}: {error}"));
        }
        let mut tree = Tree::new();
        write(&mut tree, &mut changes);
        let all: Vec<u8> = tree.into_iter().flat_map(|(key, value)| [key, value]).flatten().collect();
        assert_eq!((all.len(), core_types::token_of(&all)), (5223, -3_646_166_998_825_462_583));
    }
}

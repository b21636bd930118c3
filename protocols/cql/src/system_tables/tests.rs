//! Compares the rows of the system tables with those of Cassandra 5.0.6.

#![allow(clippy::unwrap_used)]

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::atomic::{AtomicUsize, Ordering},
    task::{Context, Waker},
};

use api::{
    AccessRules, Column, ColumnKind, DroppedColumn, Index, Keyspace, Permission, Ring, Role,
    SYSTEM_KEYSPACES, Schema, Table, UserType,
};
use core_types::{ColumnId, KeyspaceId, NodeId, RoleId, TableId};
use runtime::{Clock, Entropy};

use super::*;
use crate::{
    tests::StubStore,
    traces::{Trace, TraceRequest},
};

/// Returns the rows of a system table. Each row is a map from column names to values.
fn rows(system: &SystemTables, keyspace: &str, name: &str) -> Vec<BTreeMap<String, Option<Bytes>>> {
    let metadata = system.table(keyspace, name).unwrap();
    let runtime = runtime::task::runtime(1).unwrap();
    by_column(&metadata, runtime.block_on(system.rows(&metadata, None)).unwrap())
}

fn by_column(metadata: &TableMetadata, rows: Vec<VirtualRow>) -> Vec<BTreeMap<String, Option<Bytes>>> {
    let names = || metadata.columns.iter().map(|column| column.name.to_string());
    let row = |row: VirtualRow| {
        assert_eq!(row.len(), metadata.columns.len());
        names().zip(row).collect()
    };
    rows.into_iter().map(row).collect()
}

/// Returns the rows whose columns have the given texts.
fn having(
    rows: Vec<BTreeMap<String, Option<Bytes>>>,
    texts: &[(&str, &str)],
) -> Vec<BTreeMap<String, Option<Bytes>>> {
    let has = |row: &BTreeMap<String, Option<Bytes>>| {
        texts.iter().all(|(name, value)| row[*name] == values::text(value))
    };
    rows.into_iter().filter(has).collect()
}

#[test]
fn all_tables_that_drivers_read_exist_and_none_of_scylladb() {
    let system = SystemTables::of_stub(&[]);
    for name in ["local", "peers", "peers_v2", "prepared_statements", "size_estimates", "table_estimates"] {
        assert!(system.table("system", name).is_some(), "{name}");
    }
    for name in [
        "keyspaces",
        "tables",
        "columns",
        "types",
        "functions",
        "aggregates",
        "triggers",
        "indexes",
        "views",
        "column_masks",
        "dropped_columns",
    ] {
        assert!(system.table("system_schema", name).is_some(), "{name}");
    }
    for name in ["keyspaces", "tables", "columns"] {
        assert!(system.table("system_virtual_schema", name).is_some(), "{name}");
    }
    // ScyllaDB has these tables. If they existed here, drivers would assume that the server is ScyllaDB.
    assert!(system.table("system_schema", "scylla_keyspaces").is_none());
    assert!(system.table("system_schema", "scylla_tables").is_none());
    assert!(system.has_keyspace("system") && !system.has_keyspace("sample"));
}

#[test]
fn local_describes_this_node_and_peers_the_others() {
    let system = SystemTables::of_stub(&[]);
    let local = rows(&system, "system", "local");
    assert_eq!(local.len(), 1);
    let local = &local[0];
    let address = values::inet("127.0.0.1".parse().unwrap());
    for column in ["rpc_address", "broadcast_address", "listen_address"] {
        assert_eq!(local[column], address, "{column}");
    }
    assert_eq!(local["tokens"], values::text_set(vec!["300".to_owned(), "-5".to_owned()]));
    assert_eq!(local["partitioner"], values::text("org.apache.cassandra.dht.Murmur3Partitioner"));
    assert_eq!(local["schema_version"], values::uuid(0xfeed));
    assert_eq!(local["native_protocol_version"], values::text("5"));

    for name in ["peers", "peers_v2"] {
        let peers = rows(&system, "system", name);
        assert_eq!(peers.len(), 1, "this node itself has no row");
        assert_eq!(peers[0]["peer"], values::inet("127.0.0.2".parse().unwrap()));
        for column in ["host_id", "data_center", "rack", "tokens", "schema_version", "release_version"] {
            assert!(peers[0][column].is_some(), "{name}.{column}");
        }
    }
}

#[test]
fn columns_of_a_table_are_described_as_in_cassandra() {
    let columns =
        having(rows(&SystemTables::of_stub(&[]), "system_schema", "columns"), &[("keyspace_name", "sample")]);
    let expected = [
        ("a", "partition_key", 0, "none", "int"),
        ("b", "partition_key", 1, "none", "text"),
        ("c", "clustering", 0, "desc", "timeuuid"),
        ("d", "regular", -1, "none", "inet"),
        ("s", "static", -1, "none", "int"),
    ];
    assert_eq!(columns.len(), expected.len());
    for (row, (name, kind, position, order, ty)) in columns.iter().zip(expected) {
        assert_eq!(row["column_name"], values::text(name));
        assert_eq!(row["column_name_bytes"], values::blob(name.as_bytes()));
        assert_eq!(row["kind"], values::text(kind));
        assert_eq!(row["position"], values::int(position));
        assert_eq!(row["clustering_order"], values::text(order));
        assert_eq!(row["type"], values::text(ty));
    }
}

#[test]
fn system_tables_describe_themselves() {
    let columns = rows(&SystemTables::of_stub(&[]), "system_schema", "columns");
    let own = having(columns, &[("keyspace_name", "system_schema"), ("table_name", "columns")]);
    assert_eq!(own.len(), 8);
    let column = having(own, &[("column_name", "column_name")]);
    assert_eq!(column[0]["kind"], values::text("clustering"));
    assert_eq!(column[0]["position"], values::int(1));
    let virtuals = rows(&SystemTables::of_stub(&[]), "system_virtual_schema", "tables");
    assert_eq!(virtuals.len(), 5);
    assert_eq!(rows(&SystemTables::of_stub(&[]), "system_virtual_schema", "columns").len(), 29);
}

#[test]
fn keyspaces_have_full_class_names() {
    let keyspaces = rows(&SystemTables::of_stub(&[]), "system_schema", "keyspaces");
    let names: Vec<_> = keyspaces.iter().map(|row| row["keyspace_name"].clone()).collect();
    let all = ["system", "system_auth", "system_distributed", "system_schema", "system_traces", "sample"];
    assert_eq!(names, all.map(values::text));
    let class = "org.apache.cassandra.locator.SimpleStrategy";
    for (index, factor) in [(1, "1"), (2, "3"), (4, "2"), (5, "1")] {
        let keyspace = &keyspaces[index];
        let replication = values::map_of(&[("class", class), ("replication_factor", factor)]);
        assert_eq!(keyspace["replication"], values::text_map(&replication));
    }
}

#[test]
fn permissions_can_be_granted_on_all_system_keyspaces() {
    let keyspaces = SystemTables::of_stub(&[]).keyspaces();
    let names: Vec<&str> = keyspaces.iter().map(|keyspace| keyspace.name.as_str()).collect();
    assert_eq!(names, SYSTEM_KEYSPACES);
}

#[test]
fn roles_are_described_as_in_cassandra_but_without_hashes() {
    let granted = [Permission::Read, Permission::Write].into_iter().collect();
    let ann = Role {
        id: RoleId(1),
        name: "ann".to_owned(),
        is_superuser: false,
        can_login: true,
        verifiers: values::map_of(&[(credentials::PASSWORD, "hash"), (credentials::CERTIFICATE, "CN=ann")]),
        member_of: ["readers".to_owned()].into(),
        options: Default::default(),
        grants: [("table:k.t".parse().unwrap(), granted)].into(),
    };
    let access = AccessRules { roles: [("ann".to_owned(), Arc::new(ann))].into(), ..AccessRules::default() };
    let system = SystemTables::of_stub(&[]);
    let row = |name| {
        let metadata = system.table("system_auth", name).unwrap();
        by_column(&metadata, access::rows(&metadata, name, &access)).remove(0)
    };
    let (ann, resource) = (values::text("ann"), values::text("data/k/t"));
    let role = row("roles");
    assert_eq!((&role["role"], &role["salted_hash"]), (&ann, &None));
    assert_eq!(role["can_login"], values::boolean(true));
    assert_eq!(role["member_of"], values::text_set(vec!["readers".to_owned()]));
    let permissions = row("role_permissions");
    assert_eq!((&permissions["role"], &permissions["resource"]), (&ann, &resource));
    let names = ["SELECT", "MODIFY"].map(str::to_owned);
    assert_eq!(permissions["permissions"], values::text_set(names.to_vec()));
    assert_eq!(row("resource_role_permissons_index")["resource"], resource);
    assert_eq!(row("role_members")["member"], ann);
    assert_eq!(row("identity_to_role")["identity"], values::text("CN=ann"));
}

fn begin_trace(system: &SystemTables, query: &str) -> Trace {
    system.traces.begin(TraceRequest {
        client: "127.0.0.9".parse().unwrap(),
        request: "Execute CQL3 query".to_owned(),
        parameters: vec![("query", query.to_owned())],
    })
}

#[test]
fn a_trace_is_read_by_its_id() {
    let system = SystemTables::of_stub(&[]);
    begin_trace(&system, "SELECT 1");
    let trace = begin_trace(&system, "SELECT 2");
    let keys = [Bytes::copy_from_slice(&trace.id().to_be_bytes())];
    let read = |name| {
        let metadata = system.table("system_traces", name).unwrap();
        by_column(&metadata, system.computed_rows(&metadata, Some(&keys)))
    };
    assert_eq!(read("sessions")[0]["duration"], None, "the request is not answered yet");
    trace.event("Parsed the statement");
    trace.finish();

    let sessions = read("sessions");
    assert_eq!((sessions.len(), rows(&system, "system_traces", "sessions").len()), (1, 2));
    assert_eq!(sessions[0]["client"], values::inet("127.0.0.9".parse().unwrap()));
    assert_eq!(sessions[0]["coordinator"], values::inet("127.0.0.1".parse().unwrap()));
    assert_eq!(sessions[0]["duration"], values::int(1));
    assert_eq!(sessions[0]["parameters"], values::text_map(&values::map_of(&[("query", "SELECT 2")])));
    let events = read("events");
    assert_eq!(events.len(), 2);
    assert_eq!(events[0]["session_id"], sessions[0]["session_id"]);
    assert_eq!(events[0]["activity"], values::text("Parsed the statement"));
}

#[test]
fn traces_are_also_read_from_the_other_node_if_it_may_have_them() {
    let system_of = |node, store: &Arc<StubStore>| {
        let traces = Traces::new(Clock::simulated(0), &Entropy::seeded(node), NodeId(node));
        SystemTables::new(store.store(), Arc::default(), Arc::new(traces), Arc::default())
    };
    let store = StubStore::with_options(&[]);
    let (own, other) = (system_of(1, &store), system_of(2, &StubStore::with_options(&[])));
    let [own_id, other_id] = [&own, &other].map(|system| {
        let trace = begin_trace(system, "SELECT 1");
        trace.finish();
        trace.id()
    });
    assert_eq!(rows(&own, "system_traces", "sessions").len(), 1, "the other node does not answer");
    let calls = Arc::new(AtomicUsize::new(0));
    let counted = calls.clone();
    store.set_peer_handler(Arc::new(move |request| {
        counted.fetch_add(1, Ordering::Relaxed);
        other.answer_peer(request)
    }));
    let runtime = runtime::task::runtime(1).unwrap();
    for table in ["sessions", "events"] {
        assert_eq!(rows(&own, "system_traces", table).len(), 2);
        let metadata = own.table("system_traces", table).unwrap();
        for (id, calls_needed) in [(own_id, 0), (other_id, 1)] {
            calls.store(0, Ordering::Relaxed);
            let keys = [Bytes::copy_from_slice(&id.to_be_bytes())];
            let found = by_column(&metadata, runtime.block_on(own.rows(&metadata, Some(&keys))).unwrap());
            assert_eq!((found.len(), calls.load(Ordering::Relaxed)), (1, calls_needed));
            assert_eq!(found[0]["session_id"], values::uuid(id));
        }
    }
}

#[test]
fn a_query_waits_while_too_many_others_read_traces_of_other_nodes() {
    let system = SystemTables::of_stub(&[]);
    let metadata = system.table("system_traces", "events").unwrap();
    let other_reads = system.peer_reads.try_acquire_many(peer_traces::READS as u32).unwrap();
    let mut context = Context::from_waker(Waker::noop());
    let own_id = [Bytes::copy_from_slice(&begin_trace(&system, "SELECT 1").id().to_be_bytes())];
    let mut own_trace = system.rows(&metadata, Some(&own_id));
    assert!(own_trace.as_mut().poll(&mut context).is_ready(), "no other node can have this trace");
    let mut all_traces = system.rows(&metadata, None);
    assert!(all_traces.as_mut().poll(&mut context).is_pending());
    drop(other_reads);
    assert!(all_traces.as_mut().poll(&mut context).is_ready());
}

/// The store estimates two partitions for each range, and also two for the whole table. This node stores the keyspace
/// alone, so it is also the replica of the range that ends at the token 7 of the other node.
#[test]
fn sizes_are_estimated_for_each_range_of_this_node() {
    let system = SystemTables::of_stub(&[]);
    let ranges = rows(&system, "system", "size_estimates");
    assert_eq!(ranges.len(), 4);
    assert_eq!(ranges[3]["range_start"], values::text("7"));
    assert_eq!(ranges[3]["range_end"], values::text("300"));
    for range in &ranges {
        assert_eq!(range["table_name"], values::text("t"));
        assert_eq!(range["partitions_count"], values::bigint(2));
        assert_eq!(range["mean_partition_size"], values::bigint((1000 + (3 << 20)) / 2));
    }
    assert_eq!(rows(&system, "system", "table_estimates").len(), 8);
    let metadata = system.table("system", "size_estimates").unwrap();
    let runtime = runtime::task::runtime(1).unwrap();
    let other = [Bytes::from_static(b"other")];
    assert!(runtime.block_on(system.rows(&metadata, Some(&other))).unwrap().is_empty());

    let usage = rows(&system, "system_views", "disk_usage");
    assert_eq!(usage.len(), 1);
    assert_eq!(usage[0]["mebibytes"], values::bigint(3));
}

#[test]
fn tables_have_cassandra_s_default_options() {
    let of = |options: &[(&str, &str)]| {
        having(
            rows(&SystemTables::of_stub(options), "system_schema", "tables"),
            &[("keyspace_name", "sample")],
        )
        .remove(0)
    };
    let plain = of(&[]);
    assert_eq!(plain["flags"], values::text_set(vec!["compound".to_owned()]));
    assert_eq!(plain["id"], values::uuid(7));
    assert_eq!(plain["gc_grace_seconds"], values::int(864_000));
    assert_eq!(plain["comment"], values::text(""));
    assert_eq!(plain["cdc"], None);
    assert_eq!(plain["speculative_retry"], values::text("99p"));
    let caching = [("keys", "ALL"), ("rows_per_partition", "NONE")];
    assert_eq!(plain["caching"], values::text_map(&values::map_of(&caching)));

    let given = of(&[
        ("comment", "mine"),
        ("default_time_to_live", "60"),
        ("gc_grace_seconds", "3600"),
        ("bloom_filter_fp_chance", "0.5"),
        ("compaction", ""),
        ("compaction.class", "LeveledCompactionStrategy"),
        ("compaction.sstable_size_in_mb", "160"),
    ]);
    assert_eq!(given["comment"], values::text("mine"));
    assert_eq!(given["default_time_to_live"], values::int(60));
    assert_eq!(given["gc_grace_seconds"], values::int(3600));
    assert_eq!(given["bloom_filter_fp_chance"], values::double(0.5));
    let class = "org.apache.cassandra.db.compaction.LeveledCompactionStrategy";
    let compaction = [("class", class), ("sstable_size_in_mb", "160")];
    assert_eq!(given["compaction"], values::text_map(&values::map_of(&compaction)));
}

/// Returns a schema with the type `address`, and with a table of counters that had other columns before. It also has
/// indexes, which Cassandra would not allow on this table.
fn schema_with_type() -> Schema {
    let column = |id, name: &str, kind, type_name: &str| Column {
        id: ColumnId(id),
        name: name.to_owned(),
        kind,
        type_name: type_name.to_owned(),
    };
    let dropped = |column, dropped_at_micros| DroppedColumn { column, dropped_at_micros };
    let index = |name: &str, target: &str, options: &[(&str, &str)]| Index {
        id: TableId(2),
        name: name.to_owned(),
        target: target.to_owned(),
        options: values::map_of(options),
        is_ready: true,
        built_on: BTreeSet::new(),
    };
    let table = Table {
        id: TableId(1),
        uuid: 7,
        keyspace: "shop".to_owned(),
        name: "t".to_owned(),
        columns: vec![
            column(1, "k", ColumnKind::PartitionKey, "int"),
            column(2, "n", ColumnKind::Regular, "counter"),
        ],
        options: BTreeMap::new(),
        dropped_columns: vec![
            dropped(column(3, "a", ColumnKind::Static, "frozen<address>"), 5_000),
            dropped(column(4, "b", ColumnKind::Regular, "int"), 6_000),
            dropped(column(5, "b", ColumnKind::Regular, "text"), 7_999),
        ],
        indexes: vec![
            index("t_m_idx", "keys(m)", &[("kind", "COMPOSITES")]),
            index("t_v_idx", "v", &[("kind", "CUSTOM"), ("class_name", "sai")]),
        ],
    };
    let fields = [("street", "text"), ("zip", "int")];
    let address = UserType {
        name: "address".to_owned(),
        fields: fields.map(|(field, ty)| (field.to_owned(), ty.to_owned())).to_vec(),
    };
    let keyspace = Keyspace {
        id: KeyspaceId(1),
        name: "shop".to_owned(),
        replication: BTreeMap::new(),
        durable_writes: true,
        ring: Arc::new(Ring::of_one(NodeId(1), "datacenter1".to_owned())),
        tables: [("t".to_owned(), Arc::new(table))].into(),
        types: [("address".to_owned(), Arc::new(address))].into(),
    };
    let keyspaces = [("shop".to_owned(), Arc::new(keyspace))].into();
    Schema { epoch: 1, version: 0xfeed, keyspaces, ..Schema::default() }
}

#[test]
fn types_indexes_and_dropped_columns_are_described_as_in_cassandra() {
    let (system, schema) = (SystemTables::of_stub(&[]), schema_with_type());
    let texts = |texts: [&str; 2]| values::text_list(texts.map(str::to_owned).iter());

    let metadata = system.table("system_schema", "types").unwrap();
    let types = by_column(&metadata, schema::types(&metadata, &schema));
    assert_eq!(types.len(), 1);
    assert_eq!(types[0]["type_name"], values::text("address"));
    assert_eq!(types[0]["field_names"], texts(["street", "zip"]));
    assert_eq!(types[0]["field_types"], texts(["text", "int"]));

    let metadata = system.table("system_schema", "dropped_columns").unwrap();
    let dropped = by_column(&metadata, schema::dropped_columns(&metadata, &schema));
    let expected = [("a", "static", "frozen<tuple<text, int>>", 5_000), ("b", "regular", "text", 7_000)];
    assert_eq!(dropped.len(), expected.len());
    for (row, (name, kind, ty, micros)) in dropped.iter().zip(expected) {
        assert_eq!(row["column_name"], values::text(name));
        assert_eq!(row["kind"], values::text(kind));
        assert_eq!(row["type"], values::text(ty));
        assert_eq!(row["dropped_time"], values::timestamp(micros));
    }

    let metadata = system.table("system_schema", "indexes").unwrap();
    let indexes = by_column(&metadata, schema::indexes(&metadata, &schema));
    let expected = [
        ("t_m_idx", "COMPOSITES", values::map_of(&[("target", "keys(m)")])),
        ("t_v_idx", "CUSTOM", values::map_of(&[("class_name", "sai"), ("target", "v")])),
    ];
    assert_eq!(indexes.len(), expected.len());
    for (row, (name, kind, options)) in indexes.iter().zip(expected) {
        assert_eq!(row["index_name"], values::text(name));
        assert_eq!(row["kind"], values::text(kind));
        assert_eq!(row["options"], values::text_map(&options));
    }

    let metadata = system.table("system_schema", "tables").unwrap();
    let tables = by_column(&metadata, schema::tables(&metadata, &schema, &system.definitions));
    let table = having(tables, &[("keyspace_name", "shop")]).remove(0);
    assert_eq!(table["flags"], texts(["compound", "counter"]));
}

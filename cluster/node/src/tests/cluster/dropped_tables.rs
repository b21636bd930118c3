//! Tests that a node drops the data of a table whose removal it has missed.

use api::CATALOG_GROUP;

use super::{
    table_setup::{DETECTION_TICKS, RECOVERY_TICKS, write_number},
    tables_repair::restart_all,
    *,
};

#[test]
fn a_table_that_was_removed_while_a_node_was_down_frees_its_space_there_too() {
    let (mut cluster, table) = Cluster::with_table(1, 3, 3);
    // A node that has missed more entries gets the catalog as a snapshot.
    cluster.settings.groups.retained_entries = 3;
    cluster.settings.catch_up_bytes = Some(0);
    restart_all(&mut cluster);
    write_number(&mut cluster, 1, table, 1);
    assert!(cluster.node(3).shared().tables.store.tables().contains(&table));
    cluster.crash(3);
    // Otherwise the simulated network would keep the missed entries, and deliver them when the node starts.
    cluster.cut(3, true);
    cluster.run_ticks(DETECTION_TICKS);
    cluster.change_schema(SchemaChange::DropTable { keyspace: "s".to_owned(), name: "t".to_owned() });
    for number in 0..10 {
        cluster.change_schema(SchemaChange::CreateKeyspace {
            name: format!("other{number}"),
            replication: [("replication_factor".to_owned(), "1".to_owned())].into(),
            durable_writes: true,
        });
    }
    cluster.cut(3, false);
    cluster.start(3);
    cluster.run_ticks(RECOVERY_TICKS);
    let context = cluster.node(3).shared().clone();
    let catalog = context.group_trees().into_iter().find(|(group, _)| *group == CATALOG_GROUP);
    assert!(catalog.is_some_and(|(_, generation)| generation > 0), "the catalog came as a snapshot");
    assert!(!context.tables.store.tables().contains(&table));
}

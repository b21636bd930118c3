//! Tests that a node with an outdated copy of the catalog does not decide on schema statements.

use api::{CATALOG_GROUP, Column, ColumnKind, Schema, TableAlteration};

use super::*;
use crate::tests::stories::answered;

impl Cluster {
    /// Begins the barrier that precedes the planning of a schema statement.
    fn catalog_barrier(&mut self, id: u64) -> CompletionFuture<()> {
        let store = self.node(id).store();
        let permit = permit(store, Action::Read, Resource::StateMachine(CATALOG_GROUP));
        future_of(|done| store.state_machines.barrier(permit, CATALOG_GROUP, done))
    }

    fn schema(&mut self, id: u64) -> Arc<Schema> {
        self.node(id).store().catalog.schema()
    }
}

fn add_column(name: &str) -> SchemaChange {
    let column =
        Column { id: ColumnId(0), name: name.into(), kind: ColumnKind::Regular, type_name: "blob".into() };
    let alteration = TableAlteration::AddColumns(vec![column]);
    SchemaChange::AlterTable { keyspace: "s".into(), name: "t".into(), alteration }
}

#[test]
fn a_barrier_succeeds_only_if_the_node_knows_that_a_table_was_dropped() {
    for (seed, isolated_ticks) in (0..).zip([0, 5, 40, 400]) {
        let (mut cluster, _) = Cluster::with_table(seed, 3, 3);
        cluster.cut(3, true);
        cluster.run_ticks(table_setup::DETECTION_TICKS);
        cluster.change_schema(SchemaChange::DropTable { keyspace: "s".into(), name: "t".into() });
        let mut barrier = cluster.catalog_barrier(3);
        cluster.run_ticks(isolated_ticks);
        assert!(cluster.schema(3).table("s", "t").is_some(), "the copy is outdated");
        if let Some(outcome) = answered(&mut barrier) {
            assert!(outcome.is_err(), "after {isolated_ticks} ticks");
            barrier = cluster.catalog_barrier(3);
        }

        cluster.cut(3, false);
        let outcome = (0..200).find_map(|_| {
            (1..=3).for_each(|id| _ = cluster.step(id, true));
            (1..=3).for_each(|id| cluster.tick(id));
            answered(&mut barrier)
        });
        assert_eq!(outcome, Some(Ok(())));
        assert!(cluster.schema(3).table("s", "t").is_none());
    }
}

#[test]
fn a_change_that_was_planned_on_an_outdated_schema_is_rejected() {
    let (mut cluster, _) = Cluster::with_table(1, 3, 3);
    cluster.cut(3, true);
    cluster.run_ticks(table_setup::DETECTION_TICKS);
    cluster.change_schema(add_column("b"));
    let outdated = cluster.schema(3);
    cluster.cut(3, false);

    let store = cluster.node(3).store().clone();
    let (done, answer) = completion();
    store.catalog.change_schema(
        permit(&store, Action::Alter, Resource::Cluster),
        add_column("c"),
        &outdated,
        done,
    );
    cluster.run_ticks(60);
    assert_eq!(answer.result_now().map(drop).map_err(|error| error.kind), Err(ErrorKind::Conflict));
    assert_eq!(cluster.schema(3).table("s", "t").unwrap().columns.len(), 3);
}

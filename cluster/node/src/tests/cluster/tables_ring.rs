//! Tests that the rows of a table move to other nodes by themselves: when nodes join, leave or are replaced, and when
//! the replication factor changes.

use std::{ops::Range, time::Duration};

use api::{ChangeStage, Consistency, NodeState, Ring};
use core_types::token_of;

use super::{
    table_setup::{DETECTION_TICKS, key},
    tables_read::finds,
    tables_write::{holders, row, write},
    *,
};

/// Maximum number of ticks until rows have moved. A node that was down may be asked again only after half a minute.
const CHANGE_TICKS: u32 = 4_000;

/// Returns settings with which rows move soon.
pub(super) fn settings() -> Settings {
    let ring_step_pause = Some(Duration::from_millis(100));
    Settings { repair: RepairSettings { pause: Duration::ZERO, ring_step_pause, ..tiny().repair }, ..tiny() }
}

/// Creates a cluster of `size` nodes with a table. Each of its rows is stored by `factor` nodes. Only the first
/// `members` nodes are in the catalog. The others know the table, but store no rows.
pub(super) fn start(size: u64, members: u64, factor: u32, settings: Settings) -> (Cluster, TableId) {
    let mut cluster = Cluster::founded(1, size, settings, &[GroupId(0), TALLY_GROUP]);
    cluster.admit(2..=members);
    let table = cluster.create_table(&[("replication_factor", &factor.to_string())]);
    (cluster, table)
}

/// Changes the number of nodes that store each row, and runs the nodes until the rows have moved.
pub(super) fn set_factor(cluster: &mut Cluster, factor: u32) {
    let replication = BTreeMap::from([("replication_factor".to_owned(), factor.to_string())]);
    cluster.change_schema(SchemaChange::AlterKeyspace {
        name: "s".to_owned(),
        replication: Some(replication.clone()),
        durable_writes: None,
    });
    run_until(cluster, |ring| is_stable(ring) && ring.replication == replication);
}

/// Returns the owners of the rows, as node 1 knows them.
pub(super) fn ring(cluster: &mut Cluster) -> Arc<Ring> {
    cluster.node(1).store().catalog.schema().keyspaces["s"].ring.clone()
}

/// Returns whether no rows move, and no node has to remove any.
fn is_stable(ring: &Ring) -> bool {
    ring.change.is_none() && ring.former_owners.is_empty()
}

/// Runs the nodes until the ring satisfies a condition.
pub(super) fn run_until(cluster: &mut Cluster, is_reached: impl Fn(&Ring) -> bool) {
    let reached = (0..CHANGE_TICKS).any(|_| {
        cluster.run_ticks(1);
        is_reached(&ring(cluster))
    });
    assert!(reached, "{:?}", ring(cluster));
}

/// Runs the nodes until exactly these nodes own rows, and no others have to remove any.
pub(super) fn run_until_owned_by(cluster: &mut Cluster, nodes: &[u64]) {
    let has_owners = |ring: &Ring| ring.regions.keys().map(|id| id.0).eq(nodes.iter().copied());
    run_until(cluster, |ring| is_stable(ring) && has_owners(ring));
}

/// Writes rows through all living nodes in turn.
fn write_rows(cluster: &mut Cluster, table: TableId, numbers: Range<u64>) {
    let nodes = cluster.alive();
    for number in numbers {
        let node = nodes[number as usize % nodes.len()];
        assert_eq!(write(cluster, node, row(table, number), Consistency::Quorum), Ok(()), "row {number}");
    }
}

/// Checks that all owners of a row have it, and no other living node.
fn check_rows(cluster: &mut Cluster, table: TableId, numbers: Range<u64>) {
    for number in numbers {
        let owners = cluster.owners(&key(number));
        assert_eq!(holders(cluster, table, number), owners, "row {number}");
    }
}

#[test]
fn rows_move_to_a_node_that_joins_while_clients_write() {
    for factor in [1, 3] {
        let (mut cluster, table) = start(4, 3, factor, settings());
        write_rows(&mut cluster, table, 0..40);
        cluster.admit(4..=4);
        let (mut number, mut stages) = (40, BTreeSet::new());
        for _ in 0..CHANGE_TICKS / 4 {
            cluster.run_ticks(4);
            write_rows(&mut cluster, table, number..number + 1);
            number += 1;
            stages.extend(ring(&mut cluster).stage());
            if stages.len() == 4 && is_stable(&ring(&mut cluster)) {
                break;
            }
        }
        assert!(is_stable(&ring(&mut cluster)), "{stages:?}, {:?}", ring(&mut cluster));
        let moved = (0..number).filter(|number| cluster.owners(&key(*number)).contains(&4)).count();
        assert!(moved > 5, "only {moved} of {number} rows have moved");
        check_rows(&mut cluster, table, 0..number);
    }
}

#[test]
fn a_leaving_node_gives_its_rows_to_the_others() {
    let (mut cluster, table) = start(4, 4, 3, settings());
    write_rows(&mut cluster, table, 0..40);
    let definitions_epoch =
        |cluster: &mut Cluster| cluster.node(1).store().catalog.schema().definitions_epoch;
    let before = definitions_epoch(&mut cluster);
    cluster.node(1).set_node_state(NodeId(4), NodeState::Decommissioning);
    run_until_owned_by(&mut cluster, &[1, 2, 3]);
    assert_eq!(definitions_epoch(&mut cluster), before, "the statements of clients need no new plans");
    assert!(!cluster.node(2).store().catalog.schema().has_rows_on(NodeId(4)), "the node can be removed");
    // It never gets rows again, so it need not remove the old ones.
    cluster.crash(4);
    check_rows(&mut cluster, table, 0..40);
}

#[test]
fn a_new_node_gets_the_rows_of_the_one_that_it_replaces() {
    let (mut cluster, table) = start(4, 3, 2, settings());
    write_rows(&mut cluster, table, 0..40);
    let before = ring(&mut cluster);
    cluster.crash(3);
    cluster.run_ticks(DETECTION_TICKS);
    cluster.node(1).admit(NodeId(4), Some(NodeId(3)));
    run_until_owned_by(&mut cluster, &[1, 2, 4]);
    for number in 0..40 {
        let owners = &before.range_of(token_of(&key(number))).owners;
        let expected: Vec<u64> = owners.iter().map(|id| if id.0 == 3 { 4 } else { id.0 }).collect();
        assert_eq!(cluster.owners(&key(number)), expected, "no other row moves");
    }
    check_rows(&mut cluster, table, 0..40);
}

#[test]
fn the_replication_factor_determines_the_number_of_copies() {
    let (mut cluster, table) = start(3, 3, 1, settings());
    write_rows(&mut cluster, table, 0..40);
    for factor in [3, 1] {
        set_factor(&mut cluster, factor);
        assert_eq!(cluster.owners(&key(0)).len(), factor as usize);
        check_rows(&mut cluster, table, 0..40);
    }
}

/// Node 1 leads the catalog. Node 4 joins, and the others are old owners.
#[test]
#[ignore = "cargo xtask test --more"]
fn rows_move_although_a_node_crashes_meanwhile() {
    for (victim, removes_rows) in [(1, false), (2, false), (4, false), (2, true)] {
        let (mut cluster, table) = start(4, 3, 3, settings());
        write_rows(&mut cluster, table, 0..40);
        cluster.admit(4..=4);
        run_until(&mut cluster, |ring| match removes_rows {
            // Node 2 has given up rows, and not removed them yet.
            true => ring.change.is_none() && ring.former_owners.contains(&NodeId(2)),
            false => ring.stage() == Some(ChangeStage::Copying) && ring.copied_ranges().0 > 0,
        });
        cluster.crash(victim);
        cluster.run_ticks(2 * DETECTION_TICKS);
        cluster.start(victim);
        run_until_owned_by(&mut cluster, &[1, 2, 3, 4]);
        for number in 0..40 {
            // An owner that was down when the row was copied gets it here.
            let found = finds(&mut cluster, 1 + number % 4, table, number, Consistency::All);
            assert_eq!(found, Ok(true), "node {victim} has crashed, row {number}");
        }
        check_rows(&mut cluster, table, 0..40);
    }
}

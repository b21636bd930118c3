//! Tests that the owners of a table become equal without hints, and that a check finds out whether they are.

use std::time::Duration;

use api::Selection;
use core_types::{Cell, MAX_TOKEN, MIN_TOKEN, Mutation, PartitionChange};
use lsm::{ReadSpec, tree::ReadTier};
use tables::replica_writes::append_mutations;

use super::{table_setup::key, *};
use crate::TableCheck;

/// Number of ticks after which several sessions have run, with the settings of [`start`].
const SESSION_TICKS: u32 = 400;
/// Number of ticks after which the sessions that follow the start of a node have ended, with the default settings.
const FIRST_SESSION_TICKS: u32 = 500;

/// Creates three nodes that all store the same table, and compare it every few seconds.
fn start(seed: u64) -> (Cluster, TableId) {
    let (mut cluster, table) = Cluster::with_table(seed, 3, 3);
    cluster.settings.repair.interval = Duration::from_secs(4);
    cluster.settings.repair.pause = Duration::ZERO;
    restart_all(&mut cluster);
    (cluster, table)
}

/// Restarts all nodes, one after the other. Only then changed settings take effect.
pub(super) fn restart_all(cluster: &mut Cluster) {
    for id in cluster.alive() {
        cluster.crash(id);
        cluster.start(id);
        cluster.run_ticks(60);
    }
}

/// Changes a partition on a single node, as if the other owners had missed the write and the hints were lost.
pub(super) fn change(cluster: &mut Cluster, id: u64, table: TableId, number: u64, change: PartitionChange) {
    let mutation = Mutation { table, key: key(number), changes: vec![change] };
    let (done, answer) = completion();
    let core = &cluster.node(id).node_core;
    append_mutations(&core.context.tables, &core.log, vec![mutation], move |outcome| done.complete(outcome));
    cluster.run_until_idle();
    answer.result_now().unwrap();
}

/// Writes a row on a single node.
fn write(cluster: &mut Cluster, id: u64, table: TableId, number: u64, timestamp: i64) {
    let cells = vec![(ColumnId(2), Cell::live(timestamp, key(id)))];
    let row = PartitionChange::Row { clustering: Bytes::new(), cells, elements: Vec::new() };
    change(cluster, id, table, number, row);
}

/// Returns everything that a node stores of the table.
pub(super) fn stored(cluster: &mut Cluster, id: u64, table: TableId) -> Vec<Mutation> {
    let selection = Selection::Tokens { first: MIN_TOKEN, last: MAX_TOKEN };
    let spec = ReadSpec { selection, ..ReadSpec::partition(table, Bytes::new(), 0) };
    cluster.node(id).shared().tables.store.read_raw(&spec, ReadTier::Disk).unwrap().mutations
}

/// Returns the nodes that did not take part in the latest session, as the node `id` knows them. Returns `None` if there
/// was no complete session since the node has started.
fn absent(cluster: &mut Cluster, id: u64) -> Option<Vec<NodeId>> {
    let status = cluster.node(id).node_core.repairer.status().pop().unwrap();
    status.compared_seconds_ago.map(|_| status.absent)
}

fn check(cluster: &mut Cluster, id: u64, table: TableId) -> TableCheck {
    let answer = cluster.node(id).node_core.repairer.begin_check(table, MIN_TOKEN);
    cluster.run_ticks(60);
    answer.result_now().unwrap()
}

#[test]
fn owners_that_differ_become_equal_without_hints() {
    let (mut cluster, table) = start(1);
    for number in 0..60 {
        write(&mut cluster, 1 + number % 3, table, number, 5);
        // Another owner has an older version of some rows.
        if number % 4 == 0 {
            write(&mut cluster, 1 + (number + 1) % 3, table, number, 4);
        }
    }
    change(&mut cluster, 2, table, 0, PartitionChange::delete_partition(6));
    assert!((2..=3).all(|id| stored(&mut cluster, id, table) != stored(&mut cluster, 1, table)));
    cluster.run_ticks(SESSION_TICKS);
    let expected = stored(&mut cluster, 1, table);
    assert_eq!(expected.len(), 60);
    let deletion = expected.iter().find(|mutation| mutation.key == key(0)).unwrap();
    assert_eq!(deletion.changes, [PartitionChange::delete_partition(6)]);
    for id in 1..=3 {
        assert_eq!(stored(&mut cluster, id, table), expected, "node {id}");
        assert_eq!(absent(&mut cluster, id), Some(Vec::new()), "node {id}");
    }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn an_absent_owner_does_not_prevent_the_others_from_becoming_equal() {
    for dead in 1..=3 {
        let (mut cluster, table) = start(2);
        cluster.run_ticks(SESSION_TICKS);
        cluster.crash(dead);
        let alive = cluster.alive();
        alive.iter().for_each(|id| write(&mut cluster, *id, table, *id, 5));
        cluster.run_ticks(SESSION_TICKS);
        let expected = stored(&mut cluster, alive[0], table);
        assert_eq!(expected.len(), 2);
        for id in alive {
            assert_eq!(stored(&mut cluster, id, table), expected, "node {id} without node {dead}");
            assert_eq!(absent(&mut cluster, id), Some(vec![NodeId(dead)]));
        }
        cluster.start(dead);
        cluster.run_ticks(SESSION_TICKS);
        assert_eq!(stored(&mut cluster, dead, table), expected, "node {dead} has returned");
        assert!((1..=3).all(|id| absent(&mut cluster, id) == Some(Vec::new())));
    }
}

#[test]
fn a_session_follows_soon_if_there_were_too_many_hints() {
    let (mut cluster, table) = Cluster::with_table(3, 3, 3);
    cluster.run_ticks(FIRST_SESSION_TICKS);
    write(&mut cluster, 3, table, 7, 5);
    cluster.run_ticks(FIRST_SESSION_TICKS);
    assert!(stored(&mut cluster, 2, table).is_empty(), "the next session is a day later");
    cluster.node(3).shared().tables.hints.add_repair(NodeId(2), table);
    cluster.run_ticks(FIRST_SESSION_TICKS);
    assert!((1..=3).all(|id| stored(&mut cluster, id, table).len() == 1));
}

#[test]
fn a_check_names_the_partitions_that_a_node_lacks() {
    let (mut cluster, table) = Cluster::with_table(4, 3, 3);
    cluster.run_ticks(FIRST_SESSION_TICKS);
    let deletion = PartitionChange::delete_partition(5);
    (1..=3).for_each(|id| change(&mut cluster, id, table, 1, deletion.clone()));
    for id in 1..=3 {
        let equal = check(&mut cluster, id, table);
        assert!(equal.bytes > 0 && equal.absent.is_empty() && equal.differences.is_empty(), "{equal:?}");
        assert_eq!((equal.next, equal.ranges), (None, 1));
    }
    write(&mut cluster, 2, table, 7, 5);
    let lacking = [1, 3].map(|id| (NodeId(id), vec![key(7)]));
    assert_eq!(check(&mut cluster, 3, table).differences, BTreeMap::from(lacking));
    cluster.crash(2);
    cluster.run_ticks(40);
    let without = check(&mut cluster, 1, table);
    assert_eq!(without.absent, BTreeSet::from([NodeId(2)]));
    assert!(without.differences.is_empty(), "the others are equal");
}

//! Tests logged batches whose partitions are stored on different nodes.

use api::{BatchRequest, Consistency};
use tables::{batch_log_record::BatchId, replica_writes::append_mutations};

use super::{
    table_setup::key,
    tables_write::{ANSWER_TICKS, holders, known_table, outcome, row, shift_clock, truncation},
    *,
};

/// Number of ticks after which the other nodes have finished the batches of a dead coordinator, and the owners of all
/// rows are equal.
const FINISH_TICKS: u32 = 700;

/// Begins a batch that writes a row into each of these partitions. The client is connected to the node `id`.
fn begin(
    cluster: &mut Cluster,
    id: u64,
    table: TableId,
    numbers: &[u64],
    consistency: Consistency,
) -> CompletionFuture<()> {
    let mutations = numbers.iter().map(|number| row(table, *number)).collect();
    let store = cluster.node(id).store();
    let permits = vec![permit(store, Action::Write, Resource::Table(table))];
    let (done, answer) = completion();
    store.tables.write_batch(permits, BatchRequest { mutations, consistency, is_atomic: true }, done);
    answer
}

/// Returns pairs of partitions that different nodes store.
fn pairs(cluster: &mut Cluster) -> Vec<[u64; 2]> {
    let pairs = (0..100).map(|number| [2 * number, 2 * number + 1]);
    pairs.filter(|[one, other]| cluster.owners(&key(*one)) != cluster.owners(&key(*other))).collect()
}

/// Returns a partition for each of these nodes, which alone stores it. All numbers are at least `first`.
fn partitions_on(cluster: &mut Cluster, ids: [u64; 2], first: u64) -> [u64; 2] {
    ids.map(|id| (first..).find(|number| cluster.owners(&key(*number)) == [id]).unwrap())
}

/// Returns whether the rows of a batch are on all their owners. Fails if they are only on some of them.
fn is_written(cluster: &mut Cluster, table: TableId, numbers: &[u64]) -> bool {
    let found: Vec<_> = numbers.iter().map(|number| holders(cluster, table, *number)).collect();
    let expected: Vec<_> = numbers.iter().map(|number| cluster.owners(&key(*number))).collect();
    let is_absent = found.iter().all(Vec::is_empty);
    assert!(is_absent || found == expected, "the batch {numbers:?} is on {found:?}, not on {expected:?}");
    !is_absent
}

/// Returns the number of parts in the batch logs of all nodes.
fn unfinished(cluster: &mut Cluster) -> usize {
    let alive = cluster.alive().into_iter();
    alive.map(|id| cluster.node(id).unfinished_batch_parts().unwrap().len()).sum()
}

#[test]
fn a_batch_reaches_all_owners_and_leaves_no_record() {
    for (size, factor) in [(3, 1), (4, 2), (5, 3)] {
        let (mut cluster, table) = Cluster::with_table(1, size, factor);
        let levels = [Consistency::One, Consistency::Quorum, Consistency::LocalQuorum, Consistency::All];
        for (nth, pair) in (0..12).zip(pairs(&mut cluster)) {
            let answer = begin(&mut cluster, 1 + nth % size, table, &pair, levels[nth as usize % 4]);
            cluster.run_until_idle();
            assert_eq!(outcome(answer), Ok(()));
            assert!(is_written(&mut cluster, table, &pair));
            assert_eq!(unfinished(&mut cluster), 0);
        }
    }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_batch_is_written_completely_or_not_at_all_whenever_its_coordinator_dies() {
    for (size, factor) in [(3, 1), (5, 3)] {
        let (mut cluster, table) = Cluster::with_table(2, size, factor);
        let pairs: Vec<_> = pairs(&mut cluster).into_iter().take(4 * size as usize).collect();
        for (steps, pair) in (0..).zip(&pairs) {
            drop(begin(&mut cluster, 3, table, pair, Consistency::Quorum));
            (0..steps).for_each(|step| _ = cluster.step(1 + step % size, true));
            cluster.crash(3);
            cluster.start(3);
            cluster.run_ticks(ANSWER_TICKS);
        }
        cluster.run_ticks(FINISH_TICKS);
        assert_eq!(unfinished(&mut cluster), 0);
        let written = pairs.iter().filter(|pair| is_written(&mut cluster, table, *pair)).count();
        assert!(written > 0, "the last batches had enough time");
    }
}

#[test]
fn the_other_nodes_finish_a_batch_whose_coordinator_never_returns() {
    let (mut cluster, table) = Cluster::with_table(3, 5, 3);
    let pair = pairs(&mut cluster)[0];
    // Only the record is on its way when the coordinator dies.
    drop(begin(&mut cluster, 3, table, &pair, Consistency::One));
    cluster.crash(3);
    cluster.run_until_idle();
    assert!(unfinished(&mut cluster) > 0);
    assert!(pair.iter().all(|number| holders(&mut cluster, table, *number).is_empty()));
    cluster.run_ticks(FINISH_TICKS);
    assert_eq!(unfinished(&mut cluster), 0);
    for number in pair {
        let mut alive = cluster.owners(&key(number));
        alive.retain(|id| *id != 3);
        assert_eq!(holders(&mut cluster, table, number), alive);
    }
}

#[test]
fn an_error_says_whether_a_batch_will_take_effect() {
    let (mut cluster, table) = Cluster::with_table(4, 3, 1);
    // No node gets the record.
    let unrecorded = partitions_on(&mut cluster, [1, 3], 0);
    let answer = begin(&mut cluster, 2, table, &unrecorded, Consistency::One);
    [1, 3].into_iter().for_each(|id| cluster.crash(id));
    cluster.run_ticks(ANSWER_TICKS);
    assert_eq!(outcome(answer), Err(ErrorKind::BatchNotLogged { received: 0, required: 1 }));
    [1, 3].into_iter().for_each(|id| cluster.start(id));
    cluster.run_ticks(FINISH_TICKS);
    assert!(!is_written(&mut cluster, table, &unrecorded));

    // Node 2 has the record, but node 3 does not get its part.
    let recorded = partitions_on(&mut cluster, [2, 3], 1_000);
    let answer = begin(&mut cluster, 2, table, &recorded, Consistency::One);
    cluster.crash(3);
    cluster.run_ticks(ANSWER_TICKS);
    assert_eq!(outcome(answer), Err(ErrorKind::Uncertain { received: 0, required: 1 }));
    let rejected = partitions_on(&mut cluster, [2, 3], 2_000);
    let answer = begin(&mut cluster, 2, table, &rejected, Consistency::One);
    assert_eq!(outcome(answer), Err(ErrorKind::Unavailable { required: 1, alive: 0 }));
    cluster.start(3);
    cluster.run_ticks(FINISH_TICKS);
    assert!(is_written(&mut cluster, table, &recorded));
    assert!(!is_written(&mut cluster, table, &rejected));
    assert_eq!(unfinished(&mut cluster), 0);
}

/// Leaves a batch of node 3 unfinished. Its rows belong to the nodes 1 and 2.
fn leave_batch(cluster: &mut Cluster, table: TableId) -> [u64; 2] {
    let pair = partitions_on(cluster, [1, 2], 0);
    drop(begin(cluster, 3, table, &pair, Consistency::One));
    cluster.crash(3);
    cluster.run_ticks(ANSWER_TICKS);
    assert_eq!(unfinished(cluster), 2);
    pair
}

#[test]
fn parts_for_a_truncated_table_are_dropped() {
    let (mut cluster, old) = Cluster::with_table(5, 3, 1);
    let pair = leave_batch(&mut cluster, old);
    cluster.change_schema(truncation());
    cluster.run_ticks(FINISH_TICKS);
    assert_eq!(unfinished(&mut cluster), 0);
    let new = known_table(&mut cluster, 1).unwrap();
    assert!(new != old && !is_written(&mut cluster, new, &pair));
}

/// Other nodes have finished such a batch long ago if they do not have its record any more.
#[test]
fn an_old_batch_is_finished_only_if_most_nodes_have_its_record() {
    let (mut cluster, table) = Cluster::with_table(7, 3, 1);
    for with_record in 1..=3 {
        let pair = partitions_on(&mut cluster, [1, 2], 1_000 * with_record);
        let now = cluster.node(1).shared().tables.hybrid_now().0 as i64;
        let owners = (1..=3).map(NodeId).collect();
        let id = BatchId { time: now - 3_600_000_000, coordinator: NodeId(1), owners };
        let record = id.record_of(&pair.map(|number| row(table, number)));
        for id in 1..=with_record {
            let core = &cluster.node(id).node_core;
            append_mutations(&core.context.tables, &core.log, vec![record.clone()], |stored| stored.unwrap());
        }
        cluster.run_until_idle();
        assert_eq!(unfinished(&mut cluster), 2 * with_record as usize);
        // The first search after a start covers even the oldest records.
        for id in 1..=3 {
            cluster.crash(id);
            cluster.start(id);
        }
        cluster.run_ticks(FINISH_TICKS);
        assert_eq!(unfinished(&mut cluster), 0);
        assert_eq!(is_written(&mut cluster, table, &pair), with_record > 1, "{with_record} nodes");
    }
}

/// Deletions that hide the rows may have been purged meanwhile.
#[test]
fn a_batch_that_is_older_than_the_deletions_is_not_written() {
    for (days, is_late) in [(9, false), (11, true)] {
        let (mut cluster, table) = Cluster::with_table(6, 3, 1);
        let pair = leave_batch(&mut cluster, table);
        (1..=3).for_each(|id| shift_clock(&mut cluster, id, days * 24 * 3_600));
        cluster.run_ticks(FINISH_TICKS);
        assert_eq!(unfinished(&mut cluster), 0);
        assert_eq!(is_written(&mut cluster, table, &pair), !is_late, "{days} days");
    }
}

//! Tests a node whose disk is full: it rejects writes at once, and the other nodes continue.

use api::Consistency;

use super::{
    table_setup::{DETECTION_TICKS, RECOVERY_TICKS},
    tables_paxos::begin_creation,
    tables_write::{ANSWER_TICKS, begin_write, holders, outcome, row},
    *,
};

/// Writes a row at `QUORUM` through the node `id`, and waits for the answer.
fn write_row(cluster: &mut Cluster, id: u64, table: TableId, number: u64) -> Result<(), ErrorKind> {
    let answer = begin_write(cluster, id, row(table, number), Consistency::Quorum);
    cluster.run_ticks(ANSWER_TICKS);
    outcome(answer)
}

/// Leaves the disk of a node less space than it keeps for deletions.
fn fill_disk(cluster: &mut Cluster, id: u64) {
    let sim = &cluster.members[id as usize - 1].sim;
    sim.set_capacity(sim.used_bytes() * 9 / 8);
}

#[test]
fn new_data_is_refused_before_it_takes_the_last_space_of_a_majority() {
    let (mut cluster, table) = Cluster::with_table(0, 3, 3);
    let voters = cluster.node(1).change_members(TALLY_GROUP, Members::of((1..=3).map(NodeId)));
    cluster.run_ticks(20);
    voters.result_now().unwrap();
    [2, 3].into_iter().for_each(|id| fill_disk(&mut cluster, id));
    let mut accepted = 0;
    let rejection = loop {
        assert!(accepted < 1_000, "new data is never refused");
        let answer = cluster.propose(1, 7);
        cluster.run_ticks(2);
        match answer.result_now() {
            Ok(_) => accepted += 1,
            Err(rejection) => break rejection,
        }
    };
    assert_eq!(rejection.message, api::FULL_REPLICAS);
    let creation = begin_creation(&mut cluster, 1, table, 0, (Consistency::Serial, Consistency::Quorum));
    assert_eq!(creation.result_now().unwrap_err().message, api::FULL_REPLICAS);

    // One node with room and the leader are a majority again.
    cluster.members[1].sim.set_capacity(u64::MAX);
    cluster.run_ticks(DETECTION_TICKS);
    assert_eq!(cluster.tally(1, 8).len(), accepted + 1);
}

#[test]
fn a_node_with_a_full_disk_rejects_proposals_at_once_and_catches_up_later() {
    for seed in 0..3 {
        let (mut cluster, table) = Cluster::with_table(seed, 3, 3);
        let voters = cluster.node(1).change_members(TALLY_GROUP, Members::of((1..=3).map(NodeId)));
        cluster.run_ticks(20);
        voters.result_now().unwrap();
        cluster.members[2].sim.set_capacity(0);
        let mut rows = 0;
        while !cluster.node(3).shared().lacks_space() {
            assert!(rows < 1_000, "the disk never counts as full");
            let written = begin_write(&mut cluster, 1, row(table, rows), Consistency::Quorum);
            cluster.run_ticks(1);
            assert_eq!(outcome(written), Ok(()));
            rows += 1;
        }

        let rejection = cluster.propose(3, 7).result_now().unwrap_err();
        assert_eq!(rejection.kind, ErrorKind::Busy);
        assert!(rejection.message.contains("the disk of this node is full"), "{rejection}");
        assert_eq!(cluster.tally(2, 1), [1], "the rejected entry has no effect");
        assert_eq!(write_row(&mut cluster, 2, table, rows), Ok(()));

        cluster.members[2].sim.set_capacity(u64::MAX);
        cluster.run_ticks(DETECTION_TICKS);
        cluster.node(3).retry_rejected_records();
        cluster.run_ticks(10 * RECOVERY_TICKS);
        assert_eq!(cluster.tally(3, 2), [1, 2]);
        for number in 0..=rows {
            assert_eq!(holders(&mut cluster, table, number), [1, 2, 3], "row {number}");
        }
    }
}

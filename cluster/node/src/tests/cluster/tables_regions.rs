//! Tests a table that two regions store. While the regions are disconnected, each of them continues alone at the levels
//! that count only its own replicas.

use api::Consistency;

use super::{
    table_setup::{DETECTION_TICKS, RECOVERY_TICKS},
    tables_paxos::begin_creation,
    tables_write::{ANSWER_TICKS, holders, row, write},
    *,
};

/// Creates six nodes that all store the same table. The nodes 4 to 6 are in another region than the others.
fn start() -> (Cluster, TableId) {
    let mut cluster = Cluster::registered(1, 6, tiny());
    cluster.settings.locality.region = "far".to_owned();
    for id in 4..=6 {
        // Changed settings take effect only after a restart.
        cluster.crash(id);
        cluster.start(id);
        cluster.run_ticks(60);
        cluster.node(id).admit(NodeId(id), None);
        cluster.run_ticks(5);
    }
    let replication = [("class", "NetworkTopologyStrategy"), ("datacenter1", "3"), ("far", "3")];
    let table = cluster.create_table(&replication);
    (cluster, table)
}

/// Disconnects the regions from each other.
fn disconnect_regions(cluster: &Cluster) {
    for near in 1..=3 {
        (4..=6).for_each(|far| cluster.disconnect(near, far));
    }
}

/// Creates a row with a conditional write for which only the region of the node `id` decides. Returns whether there was
/// no such row.
fn create_in_region(cluster: &mut Cluster, id: u64, table: TableId, number: u64) -> bool {
    let levels = (Consistency::LocalSerial, Consistency::LocalQuorum);
    let answer = begin_creation(cluster, id, table, number, levels);
    cluster.run_ticks(ANSWER_TICKS);
    answer.result_now().unwrap().applied
}

#[test]
fn each_region_continues_alone_while_the_regions_are_disconnected() {
    let (mut cluster, table) = start();
    let all = [1, 2, 3, 4, 5, 6];
    for (number, level) in (0..).zip([Consistency::EachQuorum, Consistency::LocalQuorum, Consistency::All]) {
        assert_eq!(write(&mut cluster, 4, row(table, number), level), Ok(()), "{level:?}");
        assert_eq!(holders(&mut cluster, table, number), all, "{level:?}");
    }

    disconnect_regions(&cluster);
    cluster.run_ticks(DETECTION_TICKS);
    for (id, region) in [(1, [1, 2, 3]), (4, [4, 5, 6])] {
        let number = 10 + id;
        assert_eq!(write(&mut cluster, id, row(table, number), Consistency::LocalQuorum), Ok(()));
        assert_eq!(holders(&mut cluster, table, number), region);
        for (level, required, alive) in [(Consistency::EachQuorum, 2, 0), (Consistency::Quorum, 4, 3)] {
            let unavailable = Err(ErrorKind::Unavailable { required, alive });
            assert_eq!(write(&mut cluster, id, row(table, 20), level), unavailable, "{level:?}");
        }
        assert!(create_in_region(&mut cluster, id, table, 30), "the other region does not count");
        assert!(!create_in_region(&mut cluster, id, table, 30));
    }

    cluster.network.cut.lock().clear();
    cluster.run_ticks(RECOVERY_TICKS);
    for number in [11, 14, 30] {
        assert_eq!(holders(&mut cluster, table, number), all, "number {number}");
    }
    assert!(holders(&mut cluster, table, 20).is_empty());
}

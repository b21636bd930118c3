//! Tests the recovery from the loss of a majority: a single surviving node continues alone with all its data.

use super::*;

impl Cluster {
    /// Makes a stopped node a cluster of its own. Returns the description of its replica of the test state machine.
    fn force_new_cluster(&mut self, id: u64) -> crate::SurvivingReplica {
        let env = &self.members[id as usize - 1].env;
        let surviving = crate::surviving_replicas(env, &self.settings, &[GroupId(0), TALLY_GROUP]).unwrap();
        crate::force_new_cluster(env, &surviving).unwrap();
        surviving.into_iter().find(|replica| replica.group == TALLY_GROUP).unwrap()
    }
}

#[test]
#[ignore = "cargo xtask test --more"]
fn a_survivor_keeps_uncommitted_entries_but_no_planned_members() {
    for seed in 0..20 {
        let mut cluster = Cluster::of(seed, 4, Members::of((1..=3).map(NodeId)));
        cluster.run_ticks(60);
        // The surviving node must be in the catalog, which contains only one of the initial members in these tests.
        let survivor = cluster.node(1).store().catalog.cluster().nodes[0].id.0;
        let leader = (1..=3).find(|id| *id != survivor).unwrap();
        if cluster.leader() != leader {
            let current = cluster.leader();
            drop(cluster.node(current).transfer_leadership(TALLY_GROUP, NodeId(leader)));
            cluster.run_ticks(40);
        }
        if cluster.leader() != leader {
            continue;
        }
        assert_eq!(cluster.tally(leader, 1), [1]);
        // The survivor receives entries from the leader, but the leader does not receive the survivor's
        // acknowledgements. So the leader cannot commit these entries.
        cluster.crash(6 - leader - survivor);
        cluster.network.cut.lock().insert((NodeId(survivor), NodeId(leader)));
        drop(cluster.propose(leader, 2));
        drop(
            cluster.node(leader).change_members(TALLY_GROUP, Members::of([leader, survivor, 4].map(NodeId))),
        );
        drop(cluster.propose(leader, 3));
        for _ in 0..3 {
            cluster.step(leader, true);
            cluster.step(survivor, true);
        }
        let committed = cluster.status(survivor).commit_index;
        (1..=4).for_each(|id| cluster.crash(id));

        let replica = cluster.force_new_cluster(survivor);
        assert_eq!(replica.members, Members::of((1..=3).map(NodeId)), "seed {seed}");
        assert!(replica.last.0 >= committed + 3 && replica.committed <= committed, "{replica:?}");
        for number in 4..8 {
            cluster.start(survivor);
            cluster.run_ticks(60);
            assert_eq!(cluster.tally(survivor, number), (1..=number).collect::<Vec<_>>(), "seed {seed}");
            let status = cluster.status(survivor);
            assert!(
                status.is_leader && status.members == Members::of([NodeId(survivor)]),
                "seed {seed}: {status:?}"
            );
            cluster.crash(survivor);
        }
    }
}

//! Tests that a copy of a node's data directory changes nothing when it is started at another address.

use api::{Consistency, NodeState};
use catalog::join::NODE_LISTENER;
use transport::{NoPeers, PeerAuthorizer};

use super::{
    table_setup::DETECTION_TICKS,
    tables_write::{row, write},
    *,
};
use crate::{
    JoinResponse,
    membership::peer_authorizer::CatalogPeerAuthorizer,
    tests::{simulated_env, tally},
};

fn other_address() -> AdvertisedAddresses {
    [(NODE_LISTENER.to_owned(), ([127, 0, 0, 9].into(), 7071))].into()
}

impl Cluster {
    /// Copies the disk of the node `id`, and starts a process on the copy. This process has no connections.
    fn start_copy(&mut self, id: u64) -> ManualNode {
        let sim = &self.members[id as usize - 1].sim;
        sim.record_crash_points();
        let (disk, _) = sim.take_crash_points().pop().unwrap().crash(self.seed);
        let config = BootstrapConfig { transport: Some(Arc::new(NoPeers)), ..BootstrapConfig::default() };
        ManualNode::start_in_cluster(&simulated_env(disk, 99), tiny(), tally(), other_address(), config)
            .unwrap()
    }

    /// Sends the join request of `process`, with another address, to the node `to`.
    fn announce(&mut self, process: &ManualNode, to: u64) -> JoinResponse {
        let (done, response) = completion();
        let request = process.node_core.join_request(other_address());
        CatalogPeerAuthorizer::new(&self.node(to).node_core)
            .join(request, |response| done.complete(Ok(response)));
        self.run_ticks(DETECTION_TICKS);
        response.result_now().unwrap()
    }

    fn addresses(&mut self, id: u64) -> AdvertisedAddresses {
        self.node(1).store().catalog.cluster().nodes[id as usize - 1].addresses.clone()
    }
}

fn assert_rejected(response: &JoinResponse, reason: &str) {
    assert!(matches!(response, JoinResponse::Rejected(why) if why.contains(reason)), "{response:?}");
}

#[test]
fn the_copy_of_a_running_node_is_rejected_by_all_nodes() {
    for seed in 0..5 {
        let (mut cluster, table) = Cluster::with_table(seed, 3, 3);
        let copy = cluster.start_copy(3);
        let hello = CatalogPeerAuthorizer::new(&copy.node_core).hello();
        for id in 1..=3 {
            assert_rejected(&cluster.announce(&copy, id), "node 3 is already running");
            assert!(CatalogPeerAuthorizer::new(&cluster.node(id).node_core).authorize(&hello).is_err());
        }
        assert_eq!(cluster.addresses(3), AdvertisedAddresses::new());
        cluster.crash(2);
        cluster.run_ticks(DETECTION_TICKS);
        assert_eq!(write(&mut cluster, 3, row(table, 1), Consistency::Quorum), Ok(()));
    }
}

#[test]
fn an_old_copy_is_rejected_although_its_node_is_down() {
    let mut cluster = Cluster::registered(1, 3, tiny());
    let copy = cluster.start_copy(3);
    for _ in 0..2 {
        cluster.crash(3);
        cluster.start(3);
        cluster.run_ticks(20);
    }
    cluster.crash(3);
    cluster.run_ticks(DETECTION_TICKS);
    assert_rejected(&cluster.announce(&copy, 1), "the disk was set back");
    assert_eq!(cluster.addresses(3), AdvertisedAddresses::new());
}

#[test]
fn a_stopped_node_may_move_to_another_address_unless_it_was_removed() {
    let mut cluster = Cluster::registered(1, 3, tiny());
    cluster.crash(3);
    cluster.run_ticks(DETECTION_TICKS);
    let moved = cluster.start_copy(3);
    assert!(matches!(cluster.announce(&moved, 2), JoinResponse::Accepted { node: NodeId(3), .. }));
    assert_eq!(cluster.addresses(3), other_address());

    cluster.node(1).set_node_state(NodeId(3), NodeState::Removed);
    cluster.run_ticks(5);
    assert!(matches!(cluster.announce(&moved, 2), JoinResponse::Removed(_)));
}

#[test]
fn a_moved_node_learns_of_its_removal_from_a_node_that_did_not_know_it_yet() {
    let mut cluster = Cluster::registered(1, 3, tiny());
    cluster.crash(3);
    cluster.run_ticks(DETECTION_TICKS);
    let moved = cluster.start_copy(3);
    cluster.node(1).set_node_state(NodeId(3), NodeState::Removed);
    while cluster.step(1, true) {}
    cluster.network.to.lock().remove(&NodeId(2));
    assert!(matches!(cluster.announce(&moved, 2), JoinResponse::Removed(_)));
}

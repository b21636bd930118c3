//! Tests connections through a third node.

use super::*;
use crate::{
    frame::{FrameKind, HELLO_MAX},
    one_shot::{client_config, connect},
};

/// Gives node 1 an address of node 2 at which nobody listens.
fn cut_link(nodes: &[Node]) {
    let dead = SocketAddr::new([127, 0, 0, 1].into(), 1);
    nodes[0].transport.set_peers(&[(NodeId(2), dead), (NodeId(3), nodes[2].address)].into());
}

#[test]
fn messages_keep_their_order_through_a_relay_until_it_stops() {
    run(async {
        let mut nodes = TestCluster::new("relayed").nodes(3).await;
        cut_link(&nodes);
        until(|| nodes[0].transport.relay_to(NodeId(2)) == Some(NodeId(3))).await;
        assert_eq!(
            [nodes[0].transport.relay_to(NodeId(3)), nodes[1].transport.relay_to(NodeId(1))],
            [None; 2]
        );
        let sent = Vec::from_iter((0..5).map(|number| message(number, 150_000)));
        for class in MessageClass::ALL {
            for message in &sent {
                nodes[0].send(2, class, message.clone()).await;
            }
            until(|| nodes[1].owner.received(1, class) == sent).await;
            assert_eq!(nodes[2].owner.count(1, class), 0);
        }
        nodes.pop().unwrap().stop().await;
        until(|| !nodes[0].owner.is_connected(2) && nodes[0].transport.relay_to(NodeId(2)).is_none()).await;
    });
}

/// Asks a node for a relay to `target`, and returns the kind of its answer.
async fn ask_for_relay(cluster: &TestCluster, relay: &Node, target: u64, hello: &Hello) -> FrameKind {
    let config = client_config(&*cluster.certificates().await).unwrap();
    let mut connection = connect(relay.address, config).await.unwrap();
    let request = [&target.to_le_bytes()[..], &hello.encode()].concat();
    connection.send(FrameKind::Relay, &request).await.unwrap();
    connection.next(HELLO_MAX).await.unwrap().0
}

#[test]
fn a_node_relays_only_to_direct_peers() {
    run(async {
        let cluster = TestCluster::new("relay-targets");
        let nodes = cluster.nodes(3).await;
        cut_link(&nodes);
        until(|| nodes[0].transport.relay_to(NodeId(2)).is_some()).await;
        let member = Owner::new(4, 1).hello();
        assert_eq!(ask_for_relay(&cluster, &nodes[0], 3, &member).await, FrameKind::RelayAccepted);
        for target in [1, 2, 9] {
            assert_eq!(
                ask_for_relay(&cluster, &nodes[0], target, &member).await,
                FrameKind::Rejected,
                "node {target}"
            );
        }
    });
}

#[test]
fn a_node_relays_only_for_its_own_cluster() {
    run(async {
        let stranger = Hello { cluster: 78, ..Owner::new(4, 1).hello() };
        for (has_bug, answer) in [(false, FrameKind::Rejected), (true, FrameKind::RelayAccepted)] {
            let mut cluster = TestCluster::new("relay-strangers");
            cluster.settings.relays_for_strangers = has_bug;
            let nodes = cluster.nodes(2).await;
            assert_eq!(ask_for_relay(&cluster, &nodes[0], 2, &stranger).await, answer);
        }
    });
}

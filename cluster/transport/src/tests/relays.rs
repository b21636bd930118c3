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

#[test]
fn a_node_relays_only_for_its_own_cluster_and_only_to_direct_peers() {
    run(async {
        let cluster = TestCluster::new("relay-refusals");
        let nodes = cluster.nodes(3).await;
        cut_link(&nodes);
        until(|| nodes[0].transport.relay_to(NodeId(2)).is_some()).await;
        let config = client_config(&*cluster.certificates().await).unwrap();
        let answer = async |target: u64, hello: Hello| {
            let mut connection = connect(nodes[0].address, config.clone()).await.unwrap();
            let request = [&target.to_le_bytes()[..], &hello.encode()].concat();
            connection.send(FrameKind::Relay, &request).await.unwrap();
            connection.next(HELLO_MAX).await.unwrap().0
        };
        let member = Owner::new(4, 1).hello();
        assert_eq!(answer(3, member.clone()).await, FrameKind::RelayAccepted);
        assert_eq!(answer(3, Hello { cluster: 78, ..member.clone() }).await, FrameKind::Rejected);
        for target in [1, 2, 9] {
            assert_eq!(answer(target, member.clone()).await, FrameKind::Rejected, "node {target}");
        }
    });
}

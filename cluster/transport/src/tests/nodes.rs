//! Tests connections and messages between correct nodes.

use std::sync::mpsc;

use super::*;
use crate::frame::{PART_COST, PART_MAX};

#[test]
fn messages_of_every_class_arrive_complete_and_in_order() {
    run(async {
        let cluster = TestCluster::new("order");
        let nodes = cluster.nodes(3).await;
        let lengths = [0, 100, PART_MAX, PART_MAX + 1, 3 * PART_MAX, 1_000_000];
        let sent = |class| -> Vec<Bytes> {
            let count = if class == MessageClass::Bulk { 30 } else { 200 };
            (0..count).map(|at| message(at, if at % 10 == 0 { lengths[at / 10 % 6] } else { 256 })).collect()
        };
        for node in &nodes {
            for other in 1..=3 {
                if NodeId(other) == node.owner.hello().node {
                    assert_eq!(
                        node.transport.send(NodeId(other), MessageClass::Log, Bytes::new()),
                        Err(SendError::UnknownPeer)
                    );
                    continue;
                }
                for class in MessageClass::ALL {
                    for message in sent(class) {
                        // The messages exceed the queues, so some attempts fail.
                        until(|| node.transport.send(NodeId(other), class, message.clone()).is_ok()).await;
                    }
                }
            }
        }
        for node in &nodes {
            for other in (1..=3).filter(|other| NodeId(*other) != node.owner.hello().node) {
                for class in MessageClass::ALL {
                    let sent = sent(class);
                    until(|| node.owner.count(other, class) >= sent.len()).await;
                    assert!(node.owner.received(other, class) == sent, "{class:?} from {other}");
                }
            }
        }
        for node in &nodes {
            assert_eq!(node.owner.events().len(), 2, "{:?}", node.owner.events());
        }
        for node in nodes {
            node.stop().await;
        }
    });
}

#[test]
fn a_restarted_node_is_reconnected_with_its_new_incarnation() {
    run(async {
        let mut cluster = TestCluster::new("restart");
        // The other node reconnects as soon as the restarted one connects to it, and not after this time.
        (cluster.settings.reconnect_min_ms, cluster.settings.reconnect_max_ms) = (120_000, 120_000);
        let mut nodes = cluster.nodes(2).await;
        let (second, first) = (nodes.pop().unwrap(), nodes.pop().unwrap());
        let address = second.address;
        // Each node opens its own connection for rows, and only an established one is reported as lost.
        first.send(2, MessageClass::Rows, "a row").await;
        second.send(1, MessageClass::Rows, "a row").await;
        second.stop().await;
        until(|| !first.owner.is_connected(2) && *first.owner.lost_rows.lock().unwrap() == [2, 2]).await;
        let send = || first.transport.send(NodeId(2), MessageClass::Control, Bytes::new());
        until(|| send() == Err(SendError::Disconnected)).await;
        let second = cluster.node(Owner::new(2, 2), Some(address)).await;
        set_peers_of(&second, &[&first]);
        until(|| first.owner.is_connected(2)).await;
        let events = [Event::Connected(2, 1), Event::Disconnected(2), Event::Connected(2, 2)];
        assert_eq!(first.owner.events(), events);
        first.send(2, MessageClass::Log, "again").await;
        until(|| second.owner.count(1, MessageClass::Log) == 1).await;
    });
}

#[test]
fn a_full_window_blocks_its_class_but_not_control_messages() {
    run(async {
        let mut cluster = TestCluster::new("slow");
        cluster.settings.log.window_bytes = 64 << 10;
        cluster.settings.log.queue_bytes = 64 << 10;
        cluster.settings.rows.window_bytes = 64 << 10;
        cluster.settings.rows.queue_bytes = 64 << 10;
        cluster.settings.bulk.window_bytes = 64 << 10;
        cluster.settings.bulk.queue_bytes = 64 << 10;
        let nodes = cluster.nodes(2).await;
        *nodes[1].owner.kept.lock().unwrap() = Some(Vec::new());
        // The last message that the window admits may exceed it. The queue admits only whole messages.
        let (admitted, queued) = ((64 << 10) / (1000 + PART_COST) + 1, (64 << 10) / (1000 + PART_COST));
        for class in [MessageClass::Log, MessageClass::Rows, MessageClass::Bulk] {
            let received = || nodes[1].owner.count(1, class);
            let mut sent = 0;
            while sent < admitted + queued {
                match nodes[0].transport.send(NodeId(2), class, message(sent, 1000)) {
                    Ok(()) => sent += 1,
                    Err(why) => {
                        // Each class may connect at its first message.
                        assert!(why == SendError::QueueFull || sent == 0, "{why}");
                        runtime::time::sleep(Duration::from_millis(5)).await;
                    }
                }
            }
            until(|| received() == admitted).await;
            runtime::time::sleep(Duration::from_millis(50)).await;
            assert_eq!(received(), admitted, "{class:?}");
            let next = nodes[0].transport.send(NodeId(2), class, message(sent, 1000));
            assert_eq!(next, Err(SendError::QueueFull), "{class:?}");
        }
        nodes[0].send(2, MessageClass::Control, "a vote").await;
        until(|| nodes[1].owner.count(1, MessageClass::Control) == 1).await;
        // Frees the windows.
        *nodes[1].owner.kept.lock().unwrap() = None;
        for class in [MessageClass::Log, MessageClass::Rows, MessageClass::Bulk] {
            until(|| nodes[1].owner.count(1, class) == admitted + queued).await;
            let received = nodes[1].owner.received(1, class);
            assert!(received.iter().enumerate().all(|(at, bytes)| *bytes == message(at, 1000)));
            assert_eq!(nodes[0].transport.send(NodeId(2), class, Bytes::new()), Ok(()));
        }
    });
}

#[test]
fn votes_are_delivered_while_a_snapshot_is_sent() {
    run(async {
        let cluster = TestCluster::new("bulk");
        let nodes = cluster.nodes(2).await;
        let snapshot = Bytes::from(vec![7; 500_000]);
        let mut chunks = 0;
        for vote in 0..100 {
            while nodes[0].transport.send(NodeId(2), MessageClass::Bulk, snapshot.clone()).is_ok() {
                chunks += 1;
            }
            nodes[0].send(2, MessageClass::Control, message(vote, 100)).await;
            until(|| nodes[1].owner.count(1, MessageClass::Control) > vote).await;
        }
        assert!(chunks > 8, "{chunks}");
        until(|| nodes[1].owner.count(1, MessageClass::Bulk) == chunks).await;
    });
}

#[test]
fn a_removed_peer_is_disconnected_and_may_return_at_another_address() {
    run(async {
        let cluster = TestCluster::new("peers");
        let nodes = cluster.nodes(2).await;
        nodes[0].transport.set_peers(&BTreeMap::new());
        until(|| !nodes[0].owner.is_connected(2)).await;
        assert_eq!(
            nodes[0].transport.send(NodeId(2), MessageClass::Control, Bytes::new()),
            Err(SendError::UnknownPeer)
        );
        // The connection from node 2 has ended too. Node 2 still knows node 1 and connects again.
        until(|| nodes[1].owner.events().contains(&Event::Disconnected(1))).await;
        until(|| nodes[1].owner.is_connected(1)).await;

        let moved = cluster.node(Owner::new(2, 2), None).await;
        set_peers_of(&nodes[0], &[&nodes[1]]);
        until(|| nodes[0].owner.is_connected(2)).await;
        set_peers_of(&nodes[0], &[&moved]);
        until(|| nodes[0].owner.events().contains(&Event::Connected(2, 2))).await;
        nodes[0].send(2, MessageClass::Log, "here").await;
        until(|| moved.owner.count(1, MessageClass::Log) == 1).await;
        assert_eq!(nodes[1].owner.count(1, MessageClass::Log), 0);
    });
}

#[test]
fn a_node_connects_only_to_peers_with_the_expected_identity() {
    run(async {
        let cluster = TestCluster::new("judged");
        let nodes = cluster.nodes(1).await;
        // Three peers are rejected: one of another cluster, one with another id than expected, and one that rejects
        // node 1.
        let foreign = Owner::new(2, 1);
        foreign.hello.lock().unwrap().cluster = 1;
        let foreign = cluster.node(foreign, None).await;
        let misnamed = cluster.node(Owner::new(9, 1), None).await;
        let suspicious = Owner::new(4, 1);
        *suspicious.rejection.lock().unwrap() = Some("I trust no node");
        let suspicious = cluster.node(suspicious, None).await;
        let peers = [(2, &foreign), (3, &misnamed), (4, &suspicious)];
        nodes[0].transport.set_peers(&peers.map(|(node, other)| (NodeId(node), other.address)).into());
        for (_, other) in peers {
            set_peers_of(other, &[&nodes[0]]);
        }
        // The misnamed node can connect to node 1, because node 1 has the expected id.
        until(|| misnamed.owner.is_connected(1)).await;
        runtime::time::sleep(Duration::from_millis(300)).await;
        assert_eq!(nodes[0].owner.events(), []);
        assert!(foreign.owner.events().is_empty() && suspicious.owner.events().is_empty());
        // Once the suspicious node accepts node 1, both nodes connect to each other.
        *suspicious.owner.rejection.lock().unwrap() = None;
        until(|| nodes[0].owner.is_connected(4) && suspicious.owner.is_connected(1)).await;
    });
}

#[test]
#[ignore = "cargo xtask test --long delays"]
fn an_idle_connection_stays_open_while_both_sides_are_alive() {
    run(async {
        let mut cluster = TestCluster::new("idle");
        (cluster.settings.keepalive_ms, cluster.settings.idle_timeout_ms) = (50, 1_500);
        let nodes = cluster.nodes(2).await;
        runtime::time::sleep(Duration::from_millis(3_500)).await;
        for node in &nodes {
            assert_eq!(node.owner.events().len(), 1, "{:?}", node.owner.events());
        }
    });
}

#[test]
fn new_connections_use_renewed_certificates() {
    run(async {
        let cluster = TestCluster::new("renewed");
        let nodes = cluster.nodes(1).await;
        let other = Authority::new("another cluster");
        cluster.folder.put(&other.sign("a node", 2999));
        let client = cluster.certificates().await;
        let error = crate::request(nodes[0].address, &client, b"?", 10_000).await.unwrap_err();
        assert!(error.to_string().contains("UnknownCA"), "{error:?}");
        cluster.folder.put(&cluster.authority.sign("a node", 2999));
        client.refresh().await.unwrap().unwrap();
        assert_eq!(crate::request(nodes[0].address, &client, b"?", 10_000).await.unwrap(), "!");
        // Now the node gets a certificate of an authority that the client does not trust.
        cluster.folder.put(&other.sign("a node", 2999));
        let untrusted = cluster.nodes(1).await;
        let error = crate::request(untrusted[0].address, &client, b"?", 10_000).await.unwrap_err();
        assert!(error.to_string().contains("UnknownIssuer"), "{error:?}");
    });
}

#[test]
fn a_one_shot_request_gets_a_response_or_a_reason() {
    run(async {
        let cluster = TestCluster::new("asked");
        let nodes = cluster.nodes(1).await;
        let certificates = cluster.certificates().await;
        let address = nodes[0].address;
        assert_eq!(crate::request(address, &certificates, b"?", 10_000).await.unwrap(), "!");
        let error = crate::request(address, &certificates, b"what", 10_000).await.unwrap_err();
        assert!(error.to_string().contains("the node has no answer"), "{error:?}");
        let long = crate::request(address, &certificates, &vec![7; 17 << 20], 60_000).await.unwrap_err();
        assert!(long.to_string().contains("the node has no answer"), "{long:?}");
        let too_long = crate::request(address, &certificates, &vec![7; 21 << 20], 10_000).await.unwrap_err();
        assert!(too_long.to_string().contains("too long"), "{too_long:?}");
        let silent = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let error = crate::request(silent.local_addr().unwrap(), &certificates, b"?", 50).await.unwrap_err();
        assert!(error.to_string().contains("in time"), "{error:?}");
    });
}

#[test]
fn a_thread_outside_the_runtime_writes_its_messages_itself() {
    let cluster = TestCluster::new("itself");
    let (here, there) = (runtime::task::runtime(1).unwrap(), runtime::task::runtime(1).unwrap());
    let one = here.block_on(cluster.node(Owner::new(1, 1), None));
    let two = there.block_on(cluster.node(Owner::new(2, 1), None));
    set_peers_of(&one, &[&two]);
    set_peers_of(&two, &[&one]);
    there.block_on(until(|| one.owner.is_connected(2)));
    // Blocks the only thread that could run the connection's task.
    let (is_held, held) = mpsc::channel();
    let (release, released) = mpsc::channel::<()>();
    here.spawn(async move {
        is_held.send(()).unwrap();
        let _ = released.recv();
    });
    held.recv().unwrap();
    runtime::deferred_wakeups::coalesce_wakeups(|| {
        for number in 0..3 {
            one.transport.send(NodeId(2), MessageClass::Control, message(number, 100)).unwrap();
        }
    });
    there.block_on(until(|| two.owner.count(1, MessageClass::Control) == 3));
    drop(release);
    here.block_on(one.stop());
    there.block_on(two.stop());
}

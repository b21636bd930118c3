//! Tests calls between nodes, and what nodes know about each other.

use std::time::Duration;

use api::LiveNode;
use rpc::{Responder, Service, ServiceId};

use super::*;
use crate::event_loop::Event;

/// Answers each request with its own content.
struct Echo;

impl Service for Echo {
    fn handle(&self, _from: NodeId, request: IncomingMessage, responder: Responder) {
        responder.respond(Ok(request.bytes().clone()));
    }
}

/// Node 1 calls node 2.
fn call(cluster: &mut Cluster) -> Result<Bytes, Error> {
    let (done, answer) = completion();
    let request = Bytes::from_static(b"?");
    let rpc = &cluster.node(1).shared().rpc;
    rpc.call(NodeId(2), ServiceId::Repair, request, Duration::from_secs(1), done);
    cluster.run_ticks(25);
    answer.result_now()
}

#[test]
fn a_node_answers_calls_until_it_dies_and_again_after_a_restart() {
    let mut cluster = three_voters(7);
    cluster.node(2).shared().rpc.register(ServiceId::Repair, Arc::new(Echo));
    assert_eq!(call(&mut cluster), Ok(Bytes::from_static(b"?")));
    assert!(cluster.node(1).shared().tables.peers.is_alive(NodeId(2)));
    cluster.crash(2);
    cluster.run_ticks(40);
    assert!(!cluster.node(1).shared().tables.peers.is_alive(NodeId(2)));
    let outcome = call(&mut cluster);
    assert!(matches!(outcome, Err(Error { kind: ErrorKind::Uncertain { .. }, .. })), "{outcome:?}");
    cluster.start(2);
    cluster.node(2).shared().rpc.register(ServiceId::Repair, Arc::new(Echo));
    cluster.run_ticks(40);
    assert!(cluster.node(1).shared().tables.peers.is_alive(NodeId(2)));
    assert_eq!(call(&mut cluster), Ok(Bytes::from_static(b"?")));
}

#[test]
fn a_protocol_calls_the_same_protocol_on_another_node() {
    let mut cluster = three_voters(9);
    cluster.node(2).store().catalog.serve_peers(Arc::new(|request: &Bytes| Ok(request.clone())));
    let mut call = |to| {
        let store = cluster.node(1).store();
        let (done, answer) = completion();
        let (permit, request) = (permit(store, Action::Read, Resource::Cluster), Bytes::from_static(b"?"));
        store.catalog.call_peer(permit, NodeId(to), request, Duration::from_secs(1), done);
        cluster.run_ticks(25);
        answer.result_now()
    };
    assert_eq!(call(2), Ok(Bytes::from_static(b"?")));
    let without_handler = call(3).unwrap_err().kind;
    assert_eq!(without_handler, ErrorKind::Unavailable { required: 1, alive: 0 });
}

/// Returns what node 1 knows about node 2.
fn known(cluster: &mut Cluster) -> Option<LiveNode> {
    cluster.node(1).store().catalog.cluster().live_nodes.get(&NodeId(2)).copied()
}

#[test]
fn a_node_knows_which_others_serve_clients_and_which_schema_they_have() {
    let (mut cluster, _) = Cluster::with_table(8, 3, 3);
    let schema_version = cluster.node(1).store().catalog.schema().version;
    let live = |serves_clients| Some(LiveNode { serves_clients, schema_version });
    assert_eq!(known(&mut cluster), live(false));
    let context = cluster.node(2).shared();
    context.serves_clients.store(true, Ordering::Relaxed);
    context.post(Event::SendHeartbeats);
    cluster.run_until_idle();
    assert_eq!(known(&mut cluster), live(true), "without waiting for the next regular heartbeat");
    cluster.crash(2);
    cluster.run_ticks(40);
    assert_eq!(known(&mut cluster), None);
    cluster.start(2);
    cluster.run_ticks(40);
    assert_eq!(known(&mut cluster), live(false));
}

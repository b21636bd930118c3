//! Tests transports in one process over loopback, also with clients that send hand-made frames.

#![allow(clippy::unwrap_used, clippy::disallowed_methods, clippy::disallowed_types)]

mod nodes;
mod relays;
mod untrusted_peers;

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{Arc, Mutex},
    time::Duration,
};

use bytes::Bytes;
use core_types::NodeId;
use runtime::{Clock, Entropy, task::JoinHandle};
use tls::{
    Certificates, ClientAuth,
    test_certificates::{Authority, Folder},
};
use tokio::sync::oneshot;

use crate::{
    HandshakeRejection, Hello, IncomingMessage, MessageClass, MessageHandler, OneShotResponder,
    PeerAuthorizer, SendError, Settings, TcpTransport, Transport,
};

/// A change of a node's connections, as its message handler sees it.
#[derive(Clone, Debug, PartialEq, Eq)]
enum Event {
    Connected(u64, u64),
    Disconnected(u64),
}

/// Authorizer and message handler of a test node. Records everything that happens.
struct Owner {
    hello: Mutex<Hello>,
    rejection: Mutex<Option<&'static str>>,
    events: Mutex<Vec<Event>>,
    /// Nodes to which the connection for rows was lost.
    lost_rows: Mutex<Vec<u64>>,
    /// Received messages, by sender and class.
    received: Mutex<BTreeMap<(u64, MessageClass), Vec<Bytes>>>,
    /// If set, received messages are kept here and continue to occupy the flow-control window.
    kept: Mutex<Option<Vec<IncomingMessage>>>,
}

impl PeerAuthorizer for Owner {
    fn hello(&self) -> Hello {
        self.hello.lock().unwrap().clone()
    }

    fn authorize(&self, theirs: &Hello) -> Result<(), HandshakeRejection> {
        if theirs.cluster != self.hello().cluster {
            return Err(HandshakeRejection(format!("cluster {} is not this one", theirs.cluster)));
        }
        self.rejection.lock().unwrap().map_or(Ok(()), |why| Err(HandshakeRejection(why.into())))
    }

    fn on_request(&self, request: Bytes, responder: OneShotResponder) {
        if request == "?" {
            responder.send(Bytes::from_static(b"!"));
        }
    }

    fn on_anonymous_request(&self, request: Bytes, responder: OneShotResponder) {
        if request == "who are you?" {
            responder.send(Bytes::from_static(b"an unknown node"));
        }
    }
}

impl MessageHandler for Owner {
    fn on_message(&self, from: NodeId, class: MessageClass, message: IncomingMessage) {
        let bytes = message.bytes().clone();
        if let Some(messages) = &mut *self.kept.lock().unwrap() {
            messages.push(message);
        }
        self.received.lock().unwrap().entry((from.0, class)).or_default().push(bytes);
    }

    fn on_connected(&self, node: NodeId, incarnation: u64) {
        self.events.lock().unwrap().push(Event::Connected(node.0, incarnation));
    }

    fn on_disconnected(&self, node: NodeId) {
        self.events.lock().unwrap().push(Event::Disconnected(node.0));
    }

    fn on_rows_disconnected(&self, node: NodeId) {
        self.lost_rows.lock().unwrap().push(node.0);
    }
}

impl Owner {
    fn new(node: u64, incarnation: u64) -> Arc<Owner> {
        let hello = Hello {
            cluster: 77,
            node: NodeId(node),
            host_uuid: u128::from(node),
            incarnation,
            version_min: 1,
            version_max: 1,
        };
        Arc::new(Owner {
            hello: Mutex::new(hello),
            rejection: Mutex::default(),
            events: Mutex::default(),
            lost_rows: Mutex::default(),
            received: Mutex::default(),
            kept: Mutex::default(),
        })
    }

    fn received(&self, from: u64, class: MessageClass) -> Vec<Bytes> {
        self.received.lock().unwrap().get(&(from, class)).cloned().unwrap_or_default()
    }

    fn count(&self, from: u64, class: MessageClass) -> usize {
        self.received.lock().unwrap().get(&(from, class)).map_or(0, Vec::len)
    }

    fn events(&self) -> Vec<Event> {
        self.events.lock().unwrap().clone()
    }

    fn is_connected(&self, node: u64) -> bool {
        let of_node = |event: &&Event| match event {
            Event::Connected(other, _) | Event::Disconnected(other) => *other == node,
        };
        matches!(self.events().iter().rfind(of_node), Some(Event::Connected(..)))
    }
}

/// A running test node.
struct Node {
    owner: Arc<Owner>,
    transport: Arc<TcpTransport>,
    address: SocketAddr,
    stop: oneshot::Sender<()>,
    done: JoinHandle<()>,
}

impl Node {
    async fn stop(self) {
        self.stop.send(()).unwrap();
        self.done.await.unwrap();
    }

    /// Sends a message, and retries while there is no connection.
    async fn send(&self, to: u64, class: MessageClass, message: impl Into<Bytes>) {
        let message = message.into();
        until(|| {
            let sent = self.transport.send(NodeId(to), class, message.clone());
            !matches!(sent, Err(SendError::Disconnected | SendError::Connecting))
        })
        .await;
    }
}

/// Certificates and settings of all nodes of a test.
struct TestCluster {
    authority: Authority,
    /// If set, the nodes get their certificates from this authority and not from files.
    own_authority: Option<Arc<tls::CertificateAuthority>>,
    folder: Folder,
    settings: Settings,
}

impl TestCluster {
    fn new(name: &str) -> TestCluster {
        let (authority, folder) = (Authority::new("the cluster"), Folder::new(&format!("transport-{name}")));
        folder.put(&authority.sign("a node", 2999));
        folder.write("clients.pem", &authority.pem);
        // The timeouts are long, because other tests may keep the machine busy.
        let settings =
            Settings { handshake_timeout_ms: 10_000, idle_timeout_ms: 20_000, ..Settings::default() };
        TestCluster { authority, own_authority: None, folder, settings }
    }

    async fn certificates(&self) -> Arc<Certificates> {
        Certificates::load(self.folder.files(Some(ClientAuth::Peer)), Clock::real()).await.unwrap()
    }

    async fn node(&self, owner: Arc<Owner>, address: Option<SocketAddr>) -> Node {
        let address = address.unwrap_or_else(|| "127.0.0.1:0".parse().unwrap());
        let listener = runtime::net::listen(address).await.unwrap();
        let address = listener.local_addr().unwrap();
        let transport =
            TcpTransport::new(self.settings.clone(), Clock::real(), Entropy::seeded(owner.hello().node.0));
        let (stop, stopped) = oneshot::channel();
        let end = async move {
            let _ = stopped.await;
        };
        let certificates = match &self.own_authority {
            None => self.certificates().await,
            Some(own) => Certificates::from_authority(own.clone(), Clock::real(), Entropy::real()),
        };
        let running = transport.clone();
        let (authorizer, handler): (Arc<dyn PeerAuthorizer>, Arc<dyn MessageHandler>) =
            (owner.clone(), owner.clone());
        let done = runtime::task::spawn(async move {
            running.run(&listener, certificates, authorizer, handler, end).await
        });
        Node { owner, transport, address, stop, done }
    }

    /// Starts the nodes 1 to `count`, which all know each other.
    async fn nodes(&self, count: u64) -> Vec<Node> {
        let mut nodes = Vec::new();
        for node in 1..=count {
            nodes.push(self.node(Owner::new(node, 1), None).await);
        }
        for node in &nodes {
            set_peers_of(node, &nodes.iter().collect::<Vec<_>>());
        }
        for (at, node) in nodes.iter().enumerate() {
            until(|| (1..=count).all(|other| other == at as u64 + 1 || node.owner.is_connected(other))).await;
        }
        nodes
    }
}

/// Gives `node` the addresses of the other `nodes`.
fn set_peers_of(node: &Node, nodes: &[&Node]) {
    let others = nodes.iter().filter(|other| !Arc::ptr_eq(&other.owner, &node.owner));
    node.transport.set_peers(&others.map(|other| (other.owner.hello().node, other.address)).collect());
}

async fn until(condition: impl Fn() -> bool) {
    for _ in 0..6000 {
        if condition() {
            return;
        }
        runtime::time::sleep(Duration::from_millis(5)).await;
    }
    panic!("the condition did not become true in time");
}

fn run(test: impl Future<Output = ()>) {
    runtime::task::runtime(2).unwrap().block_on(test);
}

fn message(number: usize, length: usize) -> Bytes {
    let mut bytes = vec![number as u8; length.max(8)];
    bytes[..8].copy_from_slice(&(number as u64).to_le_bytes());
    bytes.into()
}

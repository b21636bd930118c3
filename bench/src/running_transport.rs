//! The suite `transport`: measures the cost of messages between two nodes.
//!
//! Both transports run in this process and communicate over loopback with TLS. One node sends messages, and the other
//! node returns each message. The reported processor time covers the whole process. Besides the work of both nodes,
//! this time includes a lock and a clock reading per echo, which the measurement needs.

use std::{
    collections::BTreeMap,
    mem,
    sync::{
        Arc, Mutex, OnceLock, PoisonError,
        atomic::{AtomicBool, AtomicU64, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};

use bytes::Bytes;
use core_types::NodeId;
use hdrhistogram::Histogram;
use runtime::{Clock, Entropy};
use serde_json::{Value, json};
use tls::{
    Certificates, ClientAuth,
    test_certificates::{Authority, Folder},
};
use transport::{
    HandshakeRejection, Hello, IncomingMessage, MessageClass, MessageHandler, PeerAuthorizer, SendError,
    Settings, TcpTransport, Transport,
};

use crate::{BenchResult, process, results::median};

/// Size of a message, in bytes.
const MESSAGE: usize = 256;
/// Size of a snapshot chunk, in bytes. Chunks are sent as fast as the transport accepts them.
const CHUNK: usize = 256 << 10;
/// Number of measurements of each load. The results are their medians.
const REPEATS: usize = 5;
/// Duration of each measurement.
const REPEAT: Duration = Duration::from_secs(2);
const WARM_UP: Duration = Duration::from_millis(500);

/// Result of one load.
#[derive(Clone, Debug)]
pub struct TransportCost {
    /// Number of messages in flight.
    pub in_flight: usize,
    /// True if snapshots are sent at the same time.
    pub with_bulk: bool,
    /// Processor time of both nodes per echo, in microseconds. Meaningless if snapshots are sent, because their cost is
    /// included.
    pub cpu_us: f64,
    /// Echoes per second.
    pub rate: f64,
    /// Median time from sending a message to receiving its echo, in microseconds.
    pub p50_us: f64,
    /// 99th percentile of the time from sending a message to receiving its echo, in microseconds.
    pub p99_us: f64,
    /// Throughput of snapshots, in MB per second.
    pub bulk_mb: f64,
}

impl TransportCost {
    /// Returns all measured values as JSON.
    pub fn json(&self) -> Value {
        json!({
            "in_flight": self.in_flight,
            "with_bulk": self.with_bulk,
            "cpu_us": self.cpu_us,
            "rate": self.rate,
            "p50_us": self.p50_us,
            "p99_us": self.p99_us,
            "bulk_mb_per_second": self.bulk_mb,
        })
    }
}

/// Measures every load.
pub fn run() -> BenchResult<Vec<TransportCost>> {
    let runtime = runtime::task::runtime(runtime::task::cores())?;
    let certificates = runtime.block_on(certificates())?;
    let loads = [(1, false), (64, false), (1024, false), (1, true), (64, true)];
    loads.into_iter().map(|load| runtime.block_on(measure(load, &certificates))).collect()
}

/// Creates certificates with which the nodes of a run trust each other.
pub(crate) async fn certificates() -> BenchResult<Arc<Certificates>> {
    let (authority, folder) = (Authority::new("bench"), Folder::new("bench-transport"));
    folder.put(&authority.sign("a node", 2999));
    folder.write("clients.pem", &authority.pem);
    Ok(Certificates::load(folder.files(Some(ClientAuth::Peer)), Clock::real()).await?)
}

async fn measure(load: (usize, bool), certificates: &Arc<Certificates>) -> BenchResult<TransportCost> {
    let (in_flight, with_bulk) = load;
    let [near, far] = [Node::start(1, certificates).await?, Node::start(2, certificates).await?];
    near.transport.set_peers(&BTreeMap::from([(NodeId(2), far.running_transport.address)]));
    far.transport.set_peers(&BTreeMap::from([(NodeId(1), near.running_transport.address)]));
    while !(near.handler.is_up.load(Relaxed) && far.handler.is_up.load(Relaxed)) {
        runtime::time::sleep(Duration::from_millis(1)).await;
    }
    far.handler.echoes.store(true, Relaxed);
    if with_bulk {
        let (transport, handler) = (near.transport.clone(), near.handler.clone());
        runtime::task::spawn(async move {
            let chunk = Bytes::from(vec![7; CHUNK]);
            while !handler.is_over.load(Relaxed) {
                while transport.send(NodeId(2), MessageClass::Bulk, chunk.clone()).is_ok() {}
                runtime::time::sleep(Duration::from_micros(200)).await;
            }
        });
    }
    near.handler.begin(in_flight)?;
    runtime::time::sleep(WARM_UP).await;
    let mut runs = Vec::new();
    for _ in 0..REPEATS {
        near.handler.take();
        let (began, before) = (Instant::now(), process::cpu(std::process::id())?);
        let bulk_before = far.handler.bulk_bytes.load(Relaxed);
        runtime::time::sleep(REPEAT).await;
        let used = process::cpu(std::process::id())?.since(before).total_us() as f64;
        let bulk = (far.handler.bulk_bytes.load(Relaxed) - bulk_before) as f64;
        let times = near.handler.take();
        let (echoes, seconds) = (times.len() as f64, began.elapsed().as_secs_f64());
        let us = |quantile| times.value_at_quantile(quantile) as f64 / 1e3;
        runs.push([used / echoes, echoes / seconds, us(0.5), us(0.99), bulk / 1e6 / seconds]);
    }
    for node in [&near, &far] {
        node.handler.is_over.store(true, Relaxed);
    }
    for node in [near, far] {
        node.running_transport.end().await?;
    }
    let [cpu_us, rate, p50_us, p99_us, bulk_mb] =
        std::array::from_fn(|at| median(runs.iter().map(|run| run[at]).collect()));
    Ok(TransportCost { in_flight, with_bulk, cpu_us, rate, p50_us, p99_us, bulk_mb })
}

/// A transport that runs in the background until it is stopped.
pub(crate) struct RunningTransport {
    pub(crate) address: std::net::SocketAddr,
    stop: tokio::sync::oneshot::Sender<()>,
    done: runtime::task::JoinHandle<()>,
}

impl RunningTransport {
    /// Starts the transport of `node` on a free port. Incoming messages go to `message_handler`.
    pub(crate) async fn begin(
        node: NodeId,
        transport: &Arc<TcpTransport>,
        certificates: &Arc<Certificates>,
        message_handler: Arc<dyn MessageHandler>,
    ) -> BenchResult<RunningTransport> {
        let listener = runtime::net::listen(([127, 0, 0, 1], 0).into()).await?;
        let address = listener.local_addr()?;
        let (stop, stopped) = tokio::sync::oneshot::channel::<()>();
        let (transport, certificates) = (transport.clone(), certificates.clone());
        let done = runtime::task::spawn(async move {
            let stopped = async move { drop(stopped.await) };
            transport
                .run(&listener, certificates, Arc::new(AllowAllPeers(node)), message_handler, stopped)
                .await;
        });
        Ok(RunningTransport { address, stop, done })
    }

    pub(crate) async fn end(self) -> BenchResult<()> {
        drop(self.stop);
        Ok(self.done.await?)
    }
}

/// Authorizer that accepts every peer, because only this process connects.
struct AllowAllPeers(NodeId);

impl PeerAuthorizer for AllowAllPeers {
    fn hello(&self) -> Hello {
        let host_uuid = u128::from(self.0.0);
        let (incarnation, version_min, version_max) = (1, 1, 1);
        Hello { cluster: 1, node: self.0, host_uuid, incarnation, version_min, version_max }
    }

    fn authorize(&self, _theirs: &Hello) -> Result<(), HandshakeRejection> {
        Ok(())
    }
}

struct Node {
    handler: Arc<EchoHandler>,
    transport: Arc<TcpTransport>,
    running_transport: RunningTransport,
}

impl Node {
    async fn start(node: u64, certificates: &Arc<Certificates>) -> BenchResult<Node> {
        let transport = TcpTransport::new(Settings::default(), Clock::real(), Entropy::real());
        let handler = Arc::new(EchoHandler::new(transport.clone())?);
        let running_transport =
            RunningTransport::begin(NodeId(node), &transport, certificates, handler.clone()).await?;
        Ok(Node { handler, transport, running_transport })
    }
}

/// Message handler of a node. The handler returns each message to the sender, and measures round trips on the node that
/// started them.
struct EchoHandler {
    transport: Arc<TcpTransport>,
    is_up: AtomicBool,
    echoes: AtomicBool,
    is_over: AtomicBool,
    bulk_bytes: AtomicU64,
    /// Time at which each message in flight was sent. The first eight bytes of a message are its index in this list.
    sent: OnceLock<Vec<Mutex<Instant>>>,
    times: Mutex<Histogram<u64>>,
}

impl EchoHandler {
    fn new(transport: Arc<TcpTransport>) -> BenchResult<EchoHandler> {
        Ok(EchoHandler {
            transport,
            is_up: AtomicBool::new(false),
            echoes: AtomicBool::new(false),
            is_over: AtomicBool::new(false),
            bulk_bytes: AtomicU64::new(0),
            sent: OnceLock::new(),
            times: Mutex::new(Histogram::new(3)?),
        })
    }

    fn begin(&self, in_flight: usize) -> Result<(), SendError> {
        let sent = self.sent.get_or_init(|| (0..in_flight).map(|_| Mutex::new(Instant::now())).collect());
        for at in 0..sent.len() {
            let mut message = vec![7; MESSAGE];
            message[..8].copy_from_slice(&(at as u64).to_le_bytes());
            self.transport.send(NodeId(2), MessageClass::Log, message.into())?;
        }
        Ok(())
    }

    /// Returns the round-trip times recorded since the last call, in nanoseconds.
    fn take(&self) -> Histogram<u64> {
        let mut times = self.times.lock().unwrap_or_else(PoisonError::into_inner);
        let fresh = Histogram::new_from(&times);
        mem::replace(&mut *times, fresh)
    }

    fn record_echo(&self, message: &IncomingMessage) {
        let at = message.first_chunk::<8>().map_or(0, |at| u64::from_le_bytes(*at) as usize);
        let Some(sent) = self.sent.get().and_then(|sent| sent.get(at)) else { return };
        let now = Instant::now();
        let mut sent = sent.lock().unwrap_or_else(PoisonError::into_inner);
        let took = now - mem::replace(&mut *sent, now);
        // The histogram grows as needed, so it accepts any time.
        let _ = self.times.lock().unwrap_or_else(PoisonError::into_inner).record(took.as_nanos() as u64);
    }
}

impl MessageHandler for EchoHandler {
    fn on_message(&self, from: NodeId, class: MessageClass, message: IncomingMessage) {
        if class == MessageClass::Bulk {
            self.bulk_bytes.fetch_add(message.len() as u64, Relaxed);
            return;
        }
        if !self.echoes.load(Relaxed) {
            self.record_echo(&message);
            if self.is_over.load(Relaxed) {
                return;
            }
        }
        // While both nodes run, no message is lost, and the queue has room for all 1,024 messages.
        let sent = self.transport.send(from, class, message.bytes().clone());
        assert!(sent.is_ok() || self.is_over.load(Relaxed), "an echo was lost: {sent:?}");
    }

    fn on_connected(&self, _node: NodeId, _incarnation: u64) {
        self.is_up.store(true, Relaxed);
    }

    fn on_disconnected(&self, _node: NodeId) {
        self.is_up.store(false, Relaxed);
    }
}

//! Simulates TCP between simulated hosts, as programs see it.
//!
//! A connection has two endpoints. Each endpoint has a queue of the segments that are on their way to it, such as data,
//! the end of the data, or a reset. Segments arrive in order, each after a delay drawn from the seed.
//!
//! While the route is blocked or the receiving host has no power, segments stay in the queue. They arrive later, as
//! after a retransmission by TCP: to the programs, a blocked connection is silent but not broken.

use std::{
    collections::{BTreeMap, BTreeSet, VecDeque},
    fmt,
    hash::{DefaultHasher, Hasher},
    io,
    net::{IpAddr, SocketAddr},
    sync::Arc,
    task::Waker,
    time::Duration,
};

use bytes::{Bytes, BytesMut};
use tokio::{sync::Notify, time::Instant};

use super::{OperatorFiles, Process};
use crate::{Entropy, sync::Mutex};

/// Size of the send window in bytes: maximum amount of data that one endpoint has sent and the other endpoint has not
/// read.
const WINDOW: usize = 64 << 10;
/// Start of the range from which a host assigns ports, to outgoing connections and to listeners on port 0.
const FIRST_PORT: u16 = 40_000;
/// Maximum time in milliseconds between the end of a block or power failure and the arrival of a segment that was held
/// up.
const RESEND_MS: u64 = 200;

/// The simulated network of a run. Clones refer to the same network.
#[derive(Clone)]
pub struct Network {
    net: Arc<Mutex<Net>>,
    /// Tells the delivery task that the time of the next arrival has changed.
    sooner: Arc<Notify>,
}

pub(super) struct Net {
    entropy: Entropy,
    began: Instant,
    hosts: BTreeMap<IpAddr, Host>,
    listening: BTreeMap<SocketAddr, Listening>,
    connections: BTreeMap<u64, [Endpoint; 2]>,
    next_connection: u64,
    /// Endpoints that will receive the next segment of their queue, by the time of the arrival. The second part of the
    /// key is a counter that makes it unique.
    due: BTreeMap<(Instant, u64), EndpointId>,
    next_due: u64,
    held_up: Vec<EndpointId>,
    cuts: BTreeSet<(IpAddr, IpAddr)>,
    delay_ms: u64,
    trace: DefaultHasher,
    arrived: u64,
    arrived_bytes: u64,
    /// Tasks to wake after the lock is released.
    woken: Vec<Waker>,
}

struct Host {
    has_power: bool,
    next_port: u16,
}

struct Listening {
    /// Distinguishes this listener from earlier ones on the same address.
    id: u64,
    /// Connections that have not been accepted yet.
    waiting: VecDeque<u64>,
    accepting: Vec<Waker>,
}

/// Identifies one endpoint of a connection.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct EndpointId {
    pub(super) connection: u64,
    pub(super) side: usize,
}

impl EndpointId {
    fn other(self) -> EndpointId {
        EndpointId { side: 1 - self.side, ..self }
    }
}

struct Endpoint {
    address: SocketAddr,
    /// Segments that are on their way to this endpoint, in order.
    coming: VecDeque<Segment>,
    last_due: Instant,
    read: BytesMut,
    /// Number of bytes that this endpoint has sent and the other endpoint has not read.
    unread: usize,
    is_connected: bool,
    /// The end of the data has arrived.
    is_finished: bool,
    is_reset: bool,
    /// The reading side of the socket was closed.
    is_read_closed: bool,
    /// The writing side of the socket was closed.
    is_write_closed: bool,
    /// The host lost power and no longer knows the connection.
    is_forgotten: bool,
    waiting: Vec<Waker>,
}

enum Segment {
    Syn,
    SynAck,
    Data(Bytes),
    Fin,
    Rst,
}

impl fmt::Debug for Network {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Network")
    }
}

impl Network {
    /// Creates a network without hosts, whose delays are drawn from `seed`. Must be called within [`super::run`].
    pub fn new(seed: u64) -> Network {
        let net = Net {
            entropy: Entropy::seeded(seed),
            began: Instant::now(),
            hosts: BTreeMap::new(),
            listening: BTreeMap::new(),
            connections: BTreeMap::new(),
            next_connection: 0,
            due: BTreeMap::new(),
            next_due: 0,
            held_up: Vec::new(),
            cuts: BTreeSet::new(),
            delay_ms: 1,
            trace: DefaultHasher::new(),
            arrived: 0,
            arrived_bytes: 0,
            woken: Vec::new(),
        };
        let network = Network { net: Arc::new(Mutex::new(net)), sooner: Arc::default() };
        tokio::spawn(network.clone().deliver_segments());
        network
    }

    /// Starts a process on `host`, which must have no running process. The process can read `operator_files` through
    /// [`crate::operator_files`].
    pub fn boot(&self, host: IpAddr, operator_files: OperatorFiles) -> Process {
        self.with(|net| {
            net.hosts.entry(host).or_insert(Host { has_power: true, next_port: FIRST_PORT }).has_power = true;
            net.resend();
        });
        Process::new(self.clone(), host, operator_files)
    }

    /// Blocks all traffic in one direction between two hosts, until [`Network::heal`].
    pub fn block(&self, from: IpAddr, to: IpAddr) {
        self.with(|net| net.cuts.insert((from, to)));
    }

    /// Removes all blocks.
    pub fn heal(&self) {
        self.with(|net| {
            net.cuts.clear();
            net.resend();
        });
    }

    /// Sets the maximum delay of segments that are sent later; 0 means no delay.
    pub fn set_delay_ms(&self, delay_ms: u64) {
        self.with(|net| net.delay_ms = delay_ms);
    }

    /// Resets all connections between two hosts, as the restart of a firewall between them would.
    pub fn reset(&self, one: IpAddr, other: IpAddr) {
        self.with(|net| {
            let between = |ends: &[Endpoint; 2]| {
                let hosts = ends.each_ref().map(|end| end.address.ip());
                hosts == [one, other] || hosts == [other, one]
            };
            let broken: Vec<u64> =
                net.connections.iter().filter(|(_, ends)| between(ends)).map(|(id, _)| *id).collect();
            for connection in broken {
                [0, 1].into_iter().for_each(|side| net.send(EndpointId { connection, side }, Segment::Rst));
            }
        });
    }

    /// Returns a hash of all arrivals (time, endpoint and kind of segment), and the number of arrivals. Equal traces
    /// show that two runs were identical.
    pub fn trace(&self) -> (u64, u64) {
        self.with(|net| (net.trace.finish(), net.arrived))
    }

    /// Returns the number of the segments that have arrived, and the size of their data in bytes.
    pub fn traffic(&self) -> [u64; 2] {
        self.with(|net| [net.arrived, net.arrived_bytes])
    }

    /// Closes all connections and listeners of a host's process. If the host loses power, its peers are not informed.
    pub(super) fn close_host(&self, host: IpAddr, loses_power: bool) {
        self.with(|net| {
            if let Some(host) = net.hosts.get_mut(&host) {
                host.has_power = !loses_power;
            }
            net.listening.retain(|address, _| address.ip() != host);
            let ends = net.connections.iter().flat_map(|(connection, ends)| {
                let endpoint_ids = [0, 1].map(|side| EndpointId { connection: *connection, side });
                // The host does not know connections whose first segment has not arrived yet.
                let is_known = |endpoint_id: &EndpointId, endpoint: &Endpoint| {
                    endpoint_id.side == 0 || endpoint.is_connected
                };
                let ends = endpoint_ids.into_iter().zip(ends);
                ends.filter(move |(endpoint_id, end)| end.address.ip() == host && is_known(endpoint_id, end))
            });
            let ends: Vec<EndpointId> = ends.map(|(endpoint_id, _)| endpoint_id).collect();
            for endpoint_id in ends {
                if loses_power {
                    net.end(endpoint_id).is_forgotten = true;
                } else {
                    net.send(endpoint_id.other(), Segment::Rst);
                }
                net.close(endpoint_id, true);
                net.close(endpoint_id, false);
            }
        });
    }

    /// Runs `action` on the locked network, and wakes the affected tasks after the lock is released.
    pub(super) fn with<T>(&self, action: impl FnOnce(&mut Net) -> T) -> T {
        let mut net = self.net.lock();
        let first = net.due.first_key_value().map(|(key, _)| *key);
        let done = action(&mut net);
        let is_sooner = net.due.first_key_value().map(|(key, _)| *key) != first;
        let woken = std::mem::take(&mut net.woken);
        drop(net);
        if is_sooner {
            self.sooner.notify_one();
        }
        woken.into_iter().for_each(Waker::wake);
        done
    }

    /// Delivers each segment when it is due. Never returns.
    async fn deliver_segments(self) {
        loop {
            let next = self.with(|net| {
                while let Some(entry) = net.due.first_entry()
                    && entry.key().0 <= Instant::now()
                {
                    let endpoint_id = entry.remove();
                    net.arrive(endpoint_id);
                }
                net.due.first_key_value().map(|((at, _), _)| *at)
            });
            match next {
                None => self.sooner.notified().await,
                Some(at) => {
                    // Waits until the segment is due, or until another segment may be due earlier.
                    let _ = tokio::time::timeout_at(at, self.sooner.notified()).await;
                }
            }
        }
    }
}

impl Net {
    fn end(&mut self, endpoint_id: EndpointId) -> &mut Endpoint {
        &mut self
            .connections
            .get_mut(&endpoint_id.connection)
            .expect("the caller has checked that the connection exists")[endpoint_id.side]
    }

    /// Returns an endpoint for the owner of its socket. Fails if the connection no longer exists, because the process
    /// has ended.
    fn own(&mut self, endpoint_id: EndpointId) -> io::Result<&mut Endpoint> {
        let ends = self.connections.get_mut(&endpoint_id.connection);
        Ok(&mut ends.ok_or(io::ErrorKind::ConnectionReset)?[endpoint_id.side])
    }

    /// Adds a segment to the queue of an endpoint.
    fn send(&mut self, to: EndpointId, segment: Segment) {
        if let Some(ends) = self.connections.get_mut(&to.connection) {
            ends[to.side].coming.push_back(segment);
            self.schedule_arrival(to, self.delay_ms);
        }
    }

    /// Schedules the next segment of an endpoint's queue to arrive within `delay_ms`, but not before earlier segments.
    fn schedule_arrival(&mut self, to: EndpointId, delay_ms: u64) {
        let delay = Duration::from_millis(self.entropy.below(delay_ms + 1));
        let end = self.end(to);
        end.last_due = end.last_due.max(Instant::now() + delay);
        let due = end.last_due;
        self.next_due += 1;
        self.due.insert((due, self.next_due), to);
    }

    /// Schedules the arrival of all segments that were held up.
    fn resend(&mut self) {
        for endpoint_id in std::mem::take(&mut self.held_up) {
            if self.connections.contains_key(&endpoint_id.connection) {
                self.schedule_arrival(endpoint_id, RESEND_MS);
            }
        }
    }

    /// Delivers the next segment of an endpoint's queue. Holds the segment up if the route is blocked or the host has
    /// no power.
    fn arrive(&mut self, at: EndpointId) {
        let Some(ends) = self.connections.get(&at.connection) else { return };
        let [from, to] = [at.other().side, at.side].map(|side| ends[side].address.ip());
        let has_power = self.hosts.get(&to).is_some_and(|host| host.has_power);
        if self.cuts.contains(&(from, to)) || !has_power {
            return self.held_up.push(at);
        }
        let end = self.end(at);
        let Some(segment) = end.coming.pop_front() else { return };
        let is_forgotten = end.is_forgotten;
        self.record_arrival(at, &segment);
        match segment {
            Segment::Syn => self.on_syn(at),
            // A host resets connections that it does not know.
            Segment::Data(_) | Segment::Fin | Segment::SynAck if is_forgotten => {
                self.send(at.other(), Segment::Rst)
            }
            Segment::SynAck => self.end(at).is_connected = true,
            Segment::Data(_) if self.end(at).is_read_closed => self.send(at.other(), Segment::Rst),
            Segment::Data(bytes) => self.end(at).read.extend_from_slice(&bytes),
            Segment::Fin => self.end(at).is_finished = true,
            Segment::Rst => self.end(at).is_reset = true,
        }
        self.wake(at);
    }

    /// Handles a connection request. If a process listens on the address, the connection is established at once and
    /// waits to be accepted. Otherwise, the request is answered with a reset.
    fn on_syn(&mut self, at: EndpointId) {
        let address = self.end(at).address;
        let answer = match self.listening.get_mut(&address) {
            Some(listening) => {
                listening.waiting.push_back(at.connection);
                self.woken.append(&mut listening.accepting);
                self.end(at).is_connected = true;
                Segment::SynAck
            }
            None => {
                self.close(at, true);
                self.close(at, false);
                Segment::Rst
            }
        };
        self.send(at.other(), answer);
    }

    /// Adds an arrival to the trace. The length of the data is not included: TLS signatures vary by a byte, depending
    /// on their random numbers.
    fn record_arrival(&mut self, at: EndpointId, segment: &Segment) {
        let kind = match segment {
            Segment::Syn => 0,
            Segment::SynAck => 1,
            Segment::Data(_) => 2,
            Segment::Fin => 3,
            Segment::Rst => 4,
        };
        self.trace.write_u128((Instant::now() - self.began).as_micros());
        self.trace.write_u64(at.connection);
        self.trace.write(&[at.side as u8, kind]);
        self.arrived += 1;
        if let Segment::Data(bytes) = segment {
            self.arrived_bytes += bytes.len() as u64;
        }
    }

    fn wake(&mut self, endpoint_id: EndpointId) {
        if let Some(ends) = self.connections.get_mut(&endpoint_id.connection) {
            self.woken.append(&mut ends[endpoint_id.side].waiting);
        }
    }

    // Methods for the owner of a socket:

    /// Starts to listen. Returns the address with its final port, and the id of the listener.
    pub(super) fn listen(&mut self, mut address: SocketAddr) -> io::Result<(SocketAddr, u64)> {
        if address.port() == 0 {
            address.set_port(self.port(address.ip()));
        }
        if self.listening.contains_key(&address) {
            return Err(io::ErrorKind::AddrInUse.into());
        }
        self.next_connection += 1;
        let id = self.next_connection;
        self.listening.insert(address, Listening { id, waiting: VecDeque::new(), accepting: Vec::new() });
        Ok((address, id))
    }

    fn port(&mut self, host: IpAddr) -> u16 {
        let host = self.hosts.get_mut(&host).expect("a process is on a host");
        host.next_port = host.next_port.checked_add(1).unwrap_or(FIRST_PORT);
        host.next_port
    }

    /// Returns the next connection that waits to be accepted, with the address of the client. If no connection waits,
    /// returns `None` and wakes `waker` when one arrives.
    pub(super) fn accept(&mut self, at: SocketAddr, waker: &Waker) -> Option<(EndpointId, SocketAddr)> {
        let listening = self.listening.get_mut(&at)?;
        let Some(connection) = listening.waiting.pop_front() else {
            listening.accepting.push(waker.clone());
            return None;
        };
        let endpoint_id = EndpointId { connection, side: 1 };
        Some((endpoint_id, self.end(endpoint_id.other()).address))
    }

    /// Stops listening, and resets the connections that have not been accepted.
    pub(super) fn stop_listening(&mut self, address: SocketAddr, id: u64) {
        let own = self.listening.extract_if(address..=address, |_, listening| listening.id == id).next();
        let Some((_, listening)) = own else { return };
        for connection in listening.waiting {
            let endpoint_id = EndpointId { connection, side: 1 };
            self.send(endpoint_id.other(), Segment::Rst);
            self.close(endpoint_id, true);
            self.close(endpoint_id, false);
        }
    }

    /// Starts to connect. [`Net::is_connected`] reports the result.
    pub(super) fn connect(&mut self, from: IpAddr, to: SocketAddr) -> EndpointId {
        let own = SocketAddr::new(from, self.port(from));
        let end = |address| Endpoint {
            address,
            coming: VecDeque::new(),
            last_due: Instant::now(),
            read: BytesMut::new(),
            unread: 0,
            is_connected: false,
            is_finished: false,
            is_reset: false,
            is_read_closed: false,
            is_write_closed: false,
            is_forgotten: false,
            waiting: Vec::new(),
        };
        self.next_connection += 1;
        let connection = self.next_connection;
        self.connections.insert(connection, [end(own), end(to)]);
        let endpoint_id = EndpointId { connection, side: 0 };
        self.send(endpoint_id.other(), Segment::Syn);
        endpoint_id
    }

    /// Returns the result of [`Net::connect`]. If the result is not known yet, returns `None` and wakes `waker` later.
    pub(super) fn is_connected(&mut self, endpoint_id: EndpointId, waker: &Waker) -> Option<io::Result<()>> {
        let end = match self.own(endpoint_id) {
            Ok(end) => end,
            Err(error) => return Some(Err(error)),
        };
        if end.is_connected {
            return Some(Ok(()));
        }
        if end.is_reset {
            return Some(Err(io::ErrorKind::ConnectionRefused.into()));
        }
        end.waiting.push(waker.clone());
        None
    }

    /// Returns whether the endpoint can be read from and written to without waiting (an error counts as ready too).
    /// Wakes `waker` when this may have changed.
    pub(super) fn ready(&mut self, endpoint_id: EndpointId, waker: &Waker) -> (bool, bool) {
        let Ok(end) = self.own(endpoint_id) else { return (true, true) };
        if !end.waiting.iter().any(|waiting| waiting.will_wake(waker)) {
            end.waiting.push(waker.clone());
        }
        let can_read = !end.read.is_empty() || end.is_finished || end.is_reset;
        (can_read, end.unread < WINDOW || end.is_reset)
    }

    /// Reads the available data, at most `limit` bytes. Returns no bytes at the end of the stream.
    pub(super) fn read(&mut self, endpoint_id: EndpointId, limit: usize) -> io::Result<Bytes> {
        let end = self.own(endpoint_id)?;
        if !end.read.is_empty() {
            let len = end.read.len().min(limit);
            let bytes = end.read.split_to(len).freeze();
            self.end(endpoint_id.other()).unread -= len;
            self.wake(endpoint_id.other());
            return Ok(bytes);
        }
        match end {
            Endpoint { is_reset: true, .. } => Err(io::ErrorKind::ConnectionReset.into()),
            Endpoint { is_finished: true, .. } => Ok(Bytes::new()),
            _ => Err(io::ErrorKind::WouldBlock.into()),
        }
    }

    /// Writes as many bytes as fit into the send window ([`WINDOW`]), and returns their number.
    pub(super) fn write(&mut self, endpoint_id: EndpointId, bytes: &[u8]) -> io::Result<usize> {
        let end = self.own(endpoint_id)?;
        if end.is_reset {
            return Err(io::ErrorKind::ConnectionReset.into());
        }
        if end.is_write_closed {
            return Err(io::ErrorKind::BrokenPipe.into());
        }
        let len = bytes.len().min(WINDOW - end.unread);
        if len == 0 && !bytes.is_empty() {
            return Err(io::ErrorKind::WouldBlock.into());
        }
        end.unread += len;
        self.send(endpoint_id.other(), Segment::Data(Bytes::copy_from_slice(&bytes[..len])));
        Ok(len)
    }

    /// Closes the reading or the writing side of an endpoint. The connection is removed once both endpoints are closed.
    pub(super) fn close(&mut self, endpoint_id: EndpointId, reading: bool) {
        let Some(ends) = self.connections.get_mut(&endpoint_id.connection) else { return };
        let end = &mut ends[endpoint_id.side];
        if reading {
            end.is_read_closed = true;
        } else if !std::mem::replace(&mut end.is_write_closed, true) && !end.is_reset && !end.is_forgotten {
            self.send(endpoint_id.other(), Segment::Fin);
        }
        let ends = &self.connections[&endpoint_id.connection];
        if ends.iter().all(|end| end.is_read_closed && end.is_write_closed) {
            self.connections.remove(&endpoint_id.connection);
        }
    }

    /// Returns the address of an endpoint.
    pub(super) fn address(&mut self, endpoint_id: EndpointId) -> io::Result<SocketAddr> {
        Ok(self.own(endpoint_id)?.address)
    }
}

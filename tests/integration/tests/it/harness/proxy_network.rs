//! Simulates network faults between the nodes of a cluster: a test can cut or slow down connections. Each node's
//! listener for other nodes has a proxy in front of it, and the node advertises the address of the proxy.
//!
//! A cut acts like dropped packets: connections stay open, and data that was sent waits until the cut is removed. A cut
//! affects one direction between two nodes. The proxy must therefore know which node opened a connection. The nodes
//! identify themselves only inside TLS, so the proxy finds the process at the other end in `/proc`. That reads a list of all
//! sockets of the machine, so the proxy does it only when there is a cut or several regions.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    io::{Read, Write},
    net::{Shutdown, SocketAddr, SocketAddrV4, TcpListener, TcpStream},
    sync::{Arc, Condvar, Mutex, MutexGuard, OnceLock, PoisonError, mpsc},
    thread::JoinHandle,
    time::{Duration, Instant},
};

use super::ports::free_address;

/// The proxies of all nodes. Dropping this value closes all connections.
#[derive(Debug)]
pub(crate) struct ProxyNetwork {
    exchange: Arc<Exchange>,
    ends: Vec<End>,
    accepting: Vec<JoinHandle<()>>,
}

/// The two addresses of a node.
#[derive(Clone, Copy, Debug)]
struct End {
    /// The address at which the node listens.
    door: SocketAddrV4,
    /// The proxy's address, at which other nodes reach the node.
    proxy: SocketAddrV4,
}

/// A connection to the node `to`.
struct Link<'a> {
    ends: &'a [End],
    to: usize,
    source: SocketAddrV4,
    /// The node that has opened it, or `None` if that node has closed it already.
    caller: OnceLock<Option<usize>>,
}

#[derive(Clone, Copy)]
enum Direction {
    Request,
    Response,
}

#[derive(Debug, Default)]
struct Exchange {
    state: Mutex<State>,
    changed: Condvar,
}

#[derive(Debug, Default)]
struct State {
    /// Pairs (sender, receiver) of nodes between which no data is forwarded.
    cut: BTreeSet<(usize, usize)>,
    delay: Duration,
    /// The region of each node, and the time that data needs from one region to another.
    regions: (Vec<char>, Duration),
    is_over: bool,
    /// Both sockets of every open connection, to close them at the end.
    open: BTreeMap<u64, [TcpStream; 2]>,
    last: u64,
}

impl ProxyNetwork {
    /// Starts the proxies of `count` nodes, which are numbered from 0.
    pub(crate) fn new(count: usize) -> ProxyNetwork {
        let exchange = Arc::new(Exchange::default());
        let (mut ends, mut listeners) = (Vec::new(), Vec::new());
        for _ in 0..count {
            let listener = TcpListener::bind("127.0.0.1:0").unwrap();
            ends.push(End { door: v4(free_address()), proxy: v4(listener.local_addr().unwrap()) });
            listeners.push(listener);
        }
        let accept = |(to, listener): (usize, TcpListener)| {
            let (exchange, ends) = (exchange.clone(), ends.clone());
            std::thread::spawn(move || {
                for client in listener.incoming() {
                    if exchange.lock().is_over {
                        return;
                    }
                    let (exchange, ends, client) = (exchange.clone(), ends.clone(), client.unwrap());
                    std::thread::spawn(move || exchange.forward(&ends, to, client));
                }
            })
        };
        let accepting = listeners.into_iter().enumerate().map(accept).collect();
        ProxyNetwork { exchange, ends, accepting }
    }

    /// Returns the address at which a node has to listen.
    pub(crate) fn listener(&self, node: usize) -> SocketAddr {
        self.ends[node].door.into()
    }

    /// Returns the address at which other nodes reach a node.
    pub(crate) fn advertised(&self, node: usize) -> SocketAddr {
        self.ends[node].proxy.into()
    }

    /// Stops all data from any node of `from` to any node of `to`.
    pub(crate) fn cut(&self, from: &[usize], to: &[usize]) {
        let pairs = from.iter().flat_map(|from| to.iter().map(|to| (*from, *to)));
        self.exchange.lock().cut.extend(pairs);
    }

    /// Stops all data between two sets of nodes, in both directions.
    pub(crate) fn part(&self, some: &[usize], others: &[usize]) {
        self.cut(some, others);
        self.cut(others, some);
    }

    /// Delays each chunk of data by `delay`.
    pub(crate) fn slow(&self, delay: Duration) {
        self.exchange.lock().delay = delay;
    }

    /// Gives later connections between regions a round trip time, without a limit of their rate. `regions` has a letter for
    /// each node.
    pub(crate) fn separate(&self, regions: &str, round_trip: Duration) {
        self.exchange.lock().regions = (regions.chars().collect(), round_trip / 2);
    }

    /// Removes all cuts and the delay.
    pub(crate) fn heal(&self) {
        let mut state = self.exchange.lock();
        state.cut.clear();
        state.delay = Duration::ZERO;
        self.exchange.changed.notify_all();
    }
}

impl Drop for ProxyNetwork {
    fn drop(&mut self) {
        let mut state = self.exchange.lock();
        state.is_over = true;
        state.open.values().flatten().for_each(end);
        drop(state);
        self.exchange.changed.notify_all();
        // Wakes the accepting threads.
        self.ends.iter().for_each(|end| drop(TcpStream::connect(end.proxy)));
        self.accepting.drain(..).for_each(|thread| drop(thread.join()));
    }
}

impl Exchange {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Waits while one of the `directions` of a connection is cut. Returns the current delay, or `None` when the connection
    /// must end.
    fn pass(&self, link: &Link, directions: &[Direction]) -> Option<Duration> {
        let has_cuts = !self.lock().cut.is_empty();
        let caller = if has_cuts { Some((*link.caller.get_or_init(|| caller(link)))?) } else { None };
        let pair = |direction: &Direction| match direction {
            Direction::Request => caller.zip(Some(link.to)),
            Direction::Response => Some(link.to).zip(caller),
        };
        let is_shut = |state: &mut State| {
            !state.is_over && directions.iter().filter_map(pair).any(|pair| state.cut.contains(&pair))
        };
        let state = self.changed.wait_while(self.lock(), is_shut).unwrap_or_else(PoisonError::into_inner);
        (!state.is_over).then_some(state.delay)
    }

    /// Forwards a connection to node `to` until it ends.
    fn forward(&self, ends: &[End], to: usize, client: TcpStream) {
        let Ok(source) = client.peer_addr().map(v4) else { return };
        let link = &Link { ends, to, source, caller: OnceLock::new() };
        // A connection needs packets in both directions before it opens.
        if self.pass(link, &[Direction::Request, Direction::Response]).is_none() {
            return;
        }
        let Ok(server) = TcpStream::connect(ends[to].door) else { return };
        let (client, server) =
            ([copy(&client), copy(&client), client], [copy(&server), copy(&server), server]);
        let ([client_in, client_out, client], [server_in, server_out, server]) = (client, server);
        let mut state = self.lock();
        if state.is_over {
            return;
        }
        state.last += 1;
        let number = state.last;
        state.open.insert(number, [client, server]);
        let (regions, latency) = state.regions.clone();
        drop(state);
        let is_far = !regions.is_empty()
            && link.caller.get_or_init(|| caller(link)).is_none_or(|from| regions[from] != regions[to]);
        let [to_server, to_client] = [server_out, client_out]
            .map(|sink| if is_far { with_latency(sink, latency) } else { at_once(sink) });
        std::thread::scope(|scope| {
            scope.spawn(|| self.pump(link, Direction::Request, client_in, to_server));
            self.pump(link, Direction::Response, server_in, to_client);
        });
        self.lock().open.remove(&number);
    }

    /// Forwards the data of one direction, then closes the sending side.
    fn pump(&self, link: &Link, direction: Direction, mut source: TcpStream, mut sink: Sink) {
        let mut chunk = vec![0; 64 << 10];
        loop {
            // A read error counts as the end of the stream.
            let length = source.read(&mut chunk).unwrap_or(0);
            let Some(delay) = self.pass(link, &[direction]) else { break };
            std::thread::sleep(delay);
            if length == 0 || !sink(&chunk[..length]) {
                break;
            }
        }
        sink(&[]);
    }
}

/// Sends data, and returns `false` if the connection has ended. No data closes the sending side.
type Sink = Box<dyn FnMut(&[u8]) -> bool + Send>;

fn at_once(mut stream: TcpStream) -> Sink {
    Box::new(move |data| {
        if data.is_empty() { stream.shutdown(Shutdown::Write) } else { stream.write_all(data) }.is_ok()
    })
}

fn with_latency(stream: TcpStream, latency: Duration) -> Sink {
    let (sender, receiver) = mpsc::sync_channel::<(Instant, Vec<u8>)>(4096);
    let mut sink = at_once(stream);
    std::thread::spawn(move || {
        receiver.iter().all(|(due, data)| {
            std::thread::sleep(due.saturating_duration_since(Instant::now()));
            sink(&data)
        })
    });
    Box::new(move |data| sender.send((Instant::now() + latency, data.to_vec())).is_ok())
}

fn end(stream: &TcpStream) {
    // The shutdown fails if the connection has already ended.
    let _ = stream.shutdown(Shutdown::Both);
}

fn copy(stream: &TcpStream) -> TcpStream {
    stream.set_nodelay(true).unwrap();
    stream.try_clone().unwrap()
}

fn v4(address: SocketAddr) -> SocketAddrV4 {
    let SocketAddr::V4(address) = address else { panic!("{address} is not an IPv4 address") };
    address
}

/// Returns the node whose process opened a connection. The node is recognized by the address in its `--listen` flag.
fn caller(&Link { ends, to, source, .. }: &Link) -> Option<usize> {
    let written = |address: SocketAddrV4| {
        format!("{:08X}:{:04X}", u32::from_ne_bytes(address.ip().octets()), address.port())
    };
    let addresses = format!("{} {}", written(source), written(ends[to].proxy));
    // The list may skip a socket if others close while it is read.
    let inode = (0..3).find_map(|_| {
        let sockets = fs::read_to_string("/proc/net/tcp").unwrap();
        Some(format!("socket:[{}]", sockets.split_once(&addresses)?.1.split_whitespace().nth(6)?))
    })?;
    let processes = fs::read_dir("/proc").unwrap().flatten().map(|entry| entry.path());
    processes.into_iter().find_map(|process| {
        let command_line = fs::read(process.join("cmdline")).ok()?;
        let listens_there = |end: &End| {
            let flag = format!("node={}", end.door);
            command_line.split(|byte| *byte == 0).any(|argument| argument == flag.as_bytes())
        };
        let node = ends.iter().position(listens_there)?;
        let mut open = fs::read_dir(process.join("fd")).ok()?.flatten();
        open.any(|file| fs::read_link(file.path()).is_ok_and(|target| target.as_os_str() == inode.as_str()))
            .then_some(node)
    })
}

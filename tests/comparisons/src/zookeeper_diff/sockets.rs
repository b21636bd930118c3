//! Connects the clients of a script to one server, or to several servers of a cluster.
//!
//! With several servers, each new connection goes to the next server, so that sessions move between servers and
//! requests of different servers meet. There is one exception: a client that takes over the session of another client,
//! whose connection is still open, connects to the same server. On a different server, ZooKeeper would leave the older
//! connection open.
//!
//! Before each block, every server receives a `sync` from its own [`SyncClient`]. Otherwise, ZooKeeper's followers may
//! respond with old data, and they reject clients that have seen newer transactions.

use std::{
    collections::BTreeMap,
    io::{self, Read, Write},
    net::{SocketAddr, TcpStream},
    time::Duration,
};

use zookeeper::script::{RawNumbers, ScriptClient, ScriptTransport, SessionCredentials, requests::request};

/// Timeout for connecting and for each response. No response takes this long, even on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(60);

/// Connections to servers, by client name.
pub(crate) struct Sockets {
    addresses: Vec<SocketAddr>,
    /// Number of connections opened so far.
    count: usize,
    streams: BTreeMap<String, (usize, TcpStream)>,
    sync_clients: Vec<SyncClient>,
    chunk: Vec<u8>,
}

impl Sockets {
    /// Connects to the servers. Also returns the highest zxid of the servers, or 0 if there is only one server.
    ///
    /// # Errors
    /// Fails if a server does not respond.
    pub(crate) fn new(addresses: Vec<SocketAddr>) -> io::Result<(Sockets, i64)> {
        let alone = addresses.len() == 1;
        let sync_clients = addresses.iter().filter(|_| !alone).map(|address| SyncClient::new(*address));
        let mut sockets = Sockets {
            sync_clients: sync_clients.collect::<io::Result<_>>()?,
            addresses,
            count: 0,
            streams: BTreeMap::new(),
            chunk: vec![0; 64 << 10],
        };
        sockets.settle()?;
        let origin = sockets
            .sync_clients
            .iter()
            .map(|sync_client| sync_client.script_client.session_credentials.last_zxid)
            .max()
            .unwrap_or(0);
        Ok((sockets, origin))
    }

    fn stream(&mut self, client: &str) -> io::Result<&mut TcpStream> {
        self.streams
            .get_mut(client)
            .map(|(_, stream)| stream)
            .ok_or_else(|| io::ErrorKind::NotConnected.into())
    }
}

fn connect(address: SocketAddr) -> io::Result<TcpStream> {
    let stream = TcpStream::connect_timeout(&address, TIMEOUT)?;
    stream.set_nodelay(true)?;
    stream.set_read_timeout(Some(TIMEOUT))?;
    stream.set_write_timeout(Some(TIMEOUT))?;
    Ok(stream)
}

impl ScriptTransport for Sockets {
    fn connect(&mut self, client: &str, session_of: Option<&str>) -> io::Result<()> {
        let same_server = session_of
            .filter(|other| *other != client)
            .and_then(|other| self.streams.get(other))
            .map(|(at, _)| *at);
        self.leave(client);
        let at = same_server.unwrap_or(self.count % self.addresses.len());
        self.count += 1;
        self.streams.insert(client.to_owned(), (at, connect(self.addresses[at])?));
        Ok(())
    }

    fn settle(&mut self) -> io::Result<()> {
        self.sync_clients.iter_mut().try_for_each(SyncClient::send_sync)?;
        self.sync_clients.iter_mut().try_for_each(SyncClient::receive_response)
    }

    fn leave(&mut self, client: &str) {
        self.streams.remove(client);
    }

    fn send(&mut self, client: &str, bytes: &[u8]) -> io::Result<()> {
        self.stream(client)?.write_all(bytes)
    }

    fn receive(&mut self, client: &str, into: &mut Vec<u8>) -> io::Result<bool> {
        let mut chunk = std::mem::take(&mut self.chunk);
        let read = self.stream(client)?.read(&mut chunk);
        let outcome = match read {
            Ok(0) => Ok(false),
            Ok(count) => {
                into.extend_from_slice(&chunk[..count]);
                Ok(true)
            }
            // A server that closes a connection before reading all requests resets the connection.
            Err(error) if error.kind() == io::ErrorKind::ConnectionReset => Ok(false),
            Err(error) => Err(error),
        };
        self.chunk = chunk;
        outcome
    }
}

/// A client that sends `sync`, which brings its server up to date with the leader.
struct SyncClient {
    stream: TcpStream,
    script_client: ScriptClient,
}

impl SyncClient {
    /// Session timeout, which is longer than any block takes.
    const TIMEOUT_MS: i32 = 40_000;

    fn new(address: SocketAddr) -> io::Result<SyncClient> {
        let mut sync_client = SyncClient {
            stream: connect(address)?,
            script_client: ScriptClient::new(SessionCredentials::default()),
        };
        sync_client.stream.write_all(&sync_client.script_client.connect(SyncClient::TIMEOUT_MS))?;
        sync_client.receive_response()?;
        Ok(sync_client)
    }

    fn send_sync(&mut self) -> io::Result<()> {
        let (code, record) = request("sync /");
        let request = self.script_client.request(code, &record);
        self.stream.write_all(&request)
    }

    fn receive_response(&mut self) -> io::Result<()> {
        let mut length = [0; 4];
        self.stream.read_exact(&mut length)?;
        let mut body = vec![0; u32::from_be_bytes(length).min(1 << 20) as usize];
        self.stream.read_exact(&mut body)?;
        let response = self.script_client.receive(&body, &mut RawNumbers);
        response
            .map(drop)
            .map_err(|error| io::Error::other(format!("unexpected response to a sync: {}", error.0)))
    }
}

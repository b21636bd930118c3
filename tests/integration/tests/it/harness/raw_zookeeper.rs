//! A ZooKeeper connection without a client library, for requests that no client would send. Every packet is a length,
//! followed by that number of bytes.

use std::{
    io::{self, Read, Write},
    net::{SocketAddr, TcpStream},
    time::Duration,
};

use super::time_limit;

/// Operation codes of the ZooKeeper protocol.
pub(crate) mod opcode {
    pub(crate) const CREATE: i32 = 1;
    pub(crate) const DELETE: i32 = 2;
    pub(crate) const GET_DATA: i32 = 4;
    pub(crate) const SET_DATA: i32 = 5;
    pub(crate) const GET_CHILDREN: i32 = 8;
    pub(crate) const SYNC: i32 = 9;
    pub(crate) const PING: i32 = 11;
    pub(crate) const MULTI: i32 = 14;
    pub(crate) const CREATE2: i32 = 15;
    pub(crate) const AUTH: i32 = 100;
    pub(crate) const COUNT: i32 = 104;
    pub(crate) const ADD_WATCH: i32 = 106;
    pub(crate) const CLOSE: i32 = -11;
}

/// Time limit for each response of a running server.
const LIMIT: Duration = Duration::from_secs(10);

/// A connection with a session.
pub(crate) struct RawZooKeeperConnection {
    pub(crate) stream: TcpStream,
}

impl RawZooKeeperConnection {
    /// Connects and sends nothing.
    pub(crate) fn silent(address: SocketAddr) -> TcpStream {
        RawZooKeeperConnection::connect(address, time_limit(LIMIT)).unwrap()
    }

    fn connect(address: SocketAddr, limit: Duration) -> io::Result<TcpStream> {
        let stream = TcpStream::connect_timeout(&address, limit)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(limit))?;
        stream.set_write_timeout(Some(limit))?;
        Ok(stream)
    }

    /// Connects and opens a session.
    pub(crate) fn open(address: SocketAddr) -> RawZooKeeperConnection {
        RawZooKeeperConnection::start(address, time_limit(LIMIT)).unwrap()
    }

    /// Connects and opens a session. `limit` applies to connecting and to every later read and write.
    pub(crate) fn start(address: SocketAddr, limit: Duration) -> io::Result<RawZooKeeperConnection> {
        let mut stream = RawZooKeeperConnection::connect(address, limit)?;
        stream.write_all(&connect(30_000))?;
        let answer = read(&mut stream)?;
        assert_ne!(answer[8..16], [0; 8], "the server rejected the session");
        Ok(RawZooKeeperConnection { stream })
    }

    /// Returns whether the server opens a session within a few seconds. Opening a session is a replicated write, so the
    /// result also says whether the server can commit writes.
    pub(crate) fn can_open(address: SocketAddr) -> bool {
        RawZooKeeperConnection::start(address, Duration::from_secs(3)).is_ok()
    }

    /// Sends a request and returns the error code and body of its response.
    pub(crate) fn call(&mut self, xid: i32, opcode: i32, body: &[u8]) -> io::Result<(i32, Vec<u8>)> {
        self.stream.write_all(&request(xid, opcode, body))?;
        let answer = read(&mut self.stream)?;
        assert_eq!(answer[..4], xid.to_be_bytes(), "responses arrive in order");
        Ok((i32::from_be_bytes(answer[12..16].try_into().unwrap()), answer[16..].to_vec()))
    }
}

/// Reads the body of one packet.
pub(crate) fn read(stream: &mut TcpStream) -> io::Result<Vec<u8>> {
    let mut length = [0; 4];
    stream.read_exact(&mut length)?;
    let mut body = vec![0; u32::from_be_bytes(length) as usize];
    stream.read_exact(&mut body)?;
    Ok(body)
}

fn packet(body: &[u8]) -> Vec<u8> {
    let mut bytes = (body.len() as u32).to_be_bytes().to_vec();
    bytes.extend(body);
    bytes
}

/// Encodes a ConnectRequest for a new session: protocol version, last zxid, timeout, session id, password, and the
/// read-only flag that newer clients send.
pub(crate) fn connect(timeout_ms: i32) -> Vec<u8> {
    connect_as(timeout_ms, 0, &[0; 16])
}

/// Encodes a ConnectRequest that continues a session.
pub(crate) fn connect_as(timeout_ms: i32, session: i64, password: &[u8; 16]) -> Vec<u8> {
    let mut body = vec![0; 12];
    body.extend(timeout_ms.to_be_bytes());
    body.extend(session.to_be_bytes());
    body.extend(16_i32.to_be_bytes());
    body.extend(password);
    body.push(0);
    packet(&body)
}

/// Encodes a request, with its header.
pub(crate) fn request(xid: i32, opcode: i32, body: &[u8]) -> Vec<u8> {
    let mut bytes = xid.to_be_bytes().to_vec();
    bytes.extend(opcode.to_be_bytes());
    bytes.extend(body);
    packet(&bytes)
}

//! A CQL connection without a driver, for requests that no driver would send. The connection uses version 4 of the
//! protocol, with frames of the form `version flags stream(2) opcode length(4) body`.

use std::{
    io::{self, Read, Write},
    net::{SocketAddr, TcpStream},
    time::Duration,
};

use super::time_limit;

pub(crate) const ERROR: u8 = 0x00;
pub(crate) const STARTUP: u8 = 0x01;
pub(crate) const READY: u8 = 0x02;
pub(crate) const AUTHENTICATE: u8 = 0x03;
pub(crate) const OPTIONS: u8 = 0x05;
pub(crate) const SUPPORTED: u8 = 0x06;
pub(crate) const QUERY: u8 = 0x07;
pub(crate) const RESULT: u8 = 0x08;
pub(crate) const PREPARE: u8 = 0x09;
pub(crate) const EXECUTE: u8 = 0x0a;
pub(crate) const REGISTER: u8 = 0x0b;
pub(crate) const BATCH: u8 = 0x0d;
pub(crate) const AUTH_RESPONSE: u8 = 0x0f;
pub(crate) const AUTH_SUCCESS: u8 = 0x10;

pub(crate) const SERVER_ERROR: i32 = 0x0000;
pub(crate) const PROTOCOL_ERROR: i32 = 0x000a;
pub(crate) const BAD_CREDENTIALS: i32 = 0x0100;
pub(crate) const UNAVAILABLE: i32 = 0x1000;
pub(crate) const OVERLOADED: i32 = 0x1001;
pub(crate) const WRITE_TIMEOUT: i32 = 0x1100;
pub(crate) const READ_TIMEOUT: i32 = 0x1200;
pub(crate) const READ_FAILURE: i32 = 0x1300;
pub(crate) const WRITE_FAILURE: i32 = 0x1500;
pub(crate) const UNAUTHORIZED: i32 = 0x2100;
pub(crate) const ALREADY_EXISTS: i32 = 0x2400;

// Consistency levels.
pub(crate) const ONE: u16 = 1;
pub(crate) const QUORUM: u16 = 4;
pub(crate) const ALL: u16 = 5;
pub(crate) const SERIAL: u16 = 8;

/// Time limit for each response of a running server.
const LIMIT: Duration = Duration::from_secs(10);

#[derive(Debug)]
pub(crate) struct Frame {
    pub(crate) stream: i16,
    pub(crate) opcode: u8,
    pub(crate) body: Vec<u8>,
}

impl Frame {
    /// Returns the code and text of an ERROR.
    pub(crate) fn error(&self) -> Option<(i32, String)> {
        if self.opcode != ERROR {
            return None;
        }
        let code = i32::from_be_bytes(self.body[..4].try_into().unwrap());
        let length = u16::from_be_bytes(self.body[4..6].try_into().unwrap()) as usize;
        Some((code, String::from_utf8_lossy(&self.body[6..6 + length]).into_owned()))
    }

    pub(crate) fn is_result(&self) -> bool {
        self.opcode == RESULT
    }

    /// Returns the values of a RESULT whose rows have one text column.
    pub(crate) fn texts(&self) -> Option<Vec<String>> {
        let mut rest = self.body.as_slice();
        let mut take = |length: usize| {
            let (head, tail) = rest.split_at_checked(length)?;
            rest = tail;
            Some(head)
        };
        let short = |bytes: &[u8]| usize::from(u16::from_be_bytes([bytes[0], bytes[1]]));
        let long = |bytes: &[u8]| u32::from_be_bytes([bytes[0], bytes[1], bytes[2], bytes[3]]) as usize;
        // Kind, flags and number of columns; then the column's keyspace, table, name and type.
        let is_one_column = self.is_result() && take(12)? == [0, 0, 0, 2, 0, 0, 0, 1, 0, 0, 0, 1];
        for _ in 0..3 {
            let length = short(take(2)?);
            take(length)?;
        }
        take(2).filter(|_| is_one_column)?;
        let rows = long(take(4)?);
        let mut row = || {
            let length = long(take(4)?);
            Some(String::from_utf8_lossy(take(length)?).into_owned())
        };
        (0..rows).map(|_| row()).collect()
    }
}

/// A connection without a driver.
pub(crate) struct RawCqlConnection(pub(crate) TcpStream);

impl RawCqlConnection {
    /// Connects and sends nothing.
    pub(crate) fn silent(address: SocketAddr) -> RawCqlConnection {
        RawCqlConnection::connect(address, time_limit(LIMIT)).unwrap()
    }

    fn connect(address: SocketAddr, limit: Duration) -> io::Result<RawCqlConnection> {
        let stream = TcpStream::connect_timeout(&address, limit)?;
        stream.set_nodelay(true)?;
        stream.set_read_timeout(Some(limit))?;
        stream.set_write_timeout(Some(limit))?;
        Ok(RawCqlConnection(stream))
    }

    /// Connects and completes the STARTUP handshake.
    pub(crate) fn open(address: SocketAddr) -> RawCqlConnection {
        RawCqlConnection::start(address, time_limit(LIMIT)).unwrap()
    }

    /// Connects and completes the STARTUP handshake. `limit` applies to connecting and to every later read and write.
    pub(crate) fn start(address: SocketAddr, limit: Duration) -> io::Result<RawCqlConnection> {
        let mut connection = RawCqlConnection::connect(address, limit)?;
        connection.0.write_all(&startup())?;
        assert_eq!(connection.recv()?.opcode, READY);
        Ok(connection)
    }

    /// Connects to a server that asks for a login, and does not log in.
    pub(crate) fn without_login(address: SocketAddr) -> RawCqlConnection {
        let mut connection = RawCqlConnection::silent(address);
        assert_eq!(connection.call(&startup()).opcode, AUTHENTICATE);
        connection
    }

    /// Connects and logs in. Returns the server's error if it refuses the login.
    pub(crate) fn log_in(
        address: SocketAddr,
        name: &str,
        password: &str,
    ) -> Result<RawCqlConnection, (i32, String)> {
        let mut connection = RawCqlConnection::without_login(address);
        let answer = connection.call(&auth_response(name, password));
        match answer.error() {
            Some(error) => Err(error),
            None => {
                assert_eq!(answer.opcode, AUTH_SUCCESS);
                Ok(connection)
            }
        }
    }

    /// Sends a frame and returns the response.
    pub(crate) fn call(&mut self, frame: &[u8]) -> Frame {
        self.0.write_all(frame).unwrap();
        self.recv().unwrap()
    }

    /// Receives the next response.
    pub(crate) fn recv(&mut self) -> io::Result<Frame> {
        let mut head = [0; 9];
        self.0.read_exact(&mut head)?;
        let mut body = vec![0; u32::from_be_bytes(head[5..].try_into().unwrap()) as usize];
        self.0.read_exact(&mut body)?;
        Ok(Frame { stream: i16::from_be_bytes([head[2], head[3]]), opcode: head[4], body })
    }

    /// Executes a statement at consistency ONE.
    pub(crate) fn query(&mut self, text: &str) -> io::Result<Frame> {
        self.query_at(ONE, text)
    }

    /// Executes a statement at the given consistency level.
    pub(crate) fn query_at(&mut self, level: u16, text: &str) -> io::Result<Frame> {
        self.0.write_all(&query_at(1, level, text))?;
        self.recv()
    }

    /// Executes a statement that must succeed.
    pub(crate) fn must(&mut self, text: &str) -> Frame {
        let answer = self.query(text).unwrap();
        assert!(answer.is_result(), "{text}: {:?}", answer.error());
        answer
    }
}

pub(crate) fn frame(stream: i16, opcode: u8, body: &[u8]) -> Vec<u8> {
    let mut bytes = vec![4, 0];
    bytes.extend(stream.to_be_bytes());
    bytes.push(opcode);
    bytes.extend((body.len() as u32).to_be_bytes());
    bytes.extend(body);
    bytes
}

/// Encodes a STARTUP request with its one mandatory option.
pub(crate) fn startup() -> Vec<u8> {
    let mut body = vec![0, 1];
    for text in ["CQL_VERSION", "3.0.0"] {
        body.extend((text.len() as u16).to_be_bytes());
        body.extend(text.as_bytes());
    }
    frame(0, STARTUP, &body)
}

/// Encodes an AUTH_RESPONSE request with a name and a password, as drivers do.
pub(crate) fn auth_response(name: &str, password: &str) -> Vec<u8> {
    let token = format!("\0{name}\0{password}");
    let body = [&(token.len() as u32).to_be_bytes()[..], token.as_bytes()].concat();
    frame(0, AUTH_RESPONSE, &body)
}

/// Encodes a QUERY request at consistency ONE, without bound values.
pub(crate) fn query(stream: i16, text: &str) -> Vec<u8> {
    query_at(stream, ONE, text)
}

fn query_at(stream: i16, level: u16, text: &str) -> Vec<u8> {
    let mut body = (text.len() as u32).to_be_bytes().to_vec();
    body.extend(text.as_bytes());
    body.extend(level.to_be_bytes());
    // There are no flags.
    body.push(0);
    frame(stream, QUERY, &body)
}

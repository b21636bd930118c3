//! Implements the part of the CQL protocol that the demo needs: statements without bound values. See
//! `native_protocol_v4.spec` in Cassandra's sources.

use std::{io, net::SocketAddr};

use runtime::net::Stream;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// Maximum size of a response, in bytes.
const RESPONSE_MAX: usize = 64 << 10;

const ERROR: u8 = 0;
const STARTUP: u8 = 1;
const QUERY: u8 = 7;

/// A consistency level. The number is the level's code in the protocol.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Level {
    One = 1,
    Quorum = 4,
    All = 5,
}

impl Level {
    pub(super) fn name(self) -> &'static str {
        match self {
            Level::One => "ONE",
            Level::Quorum => "QUORUM",
            Level::All => "ALL",
        }
    }
}

pub(super) struct CqlClient {
    stream: Stream,
}

impl CqlClient {
    pub(super) async fn connect(address: SocketAddr) -> io::Result<CqlClient> {
        let mut client = CqlClient { stream: runtime::net::connect(address).await? };
        let mut options = vec![0, 1];
        for text in ["CQL_VERSION", "3.0.0"] {
            options.extend((text.len() as u16).to_be_bytes());
            options.extend(text.as_bytes());
        }
        client.request(STARTUP, &options).await?;
        Ok(client)
    }

    /// Executes a statement, and returns the body of the result.
    pub(super) async fn query(&mut self, level: Level, text: &str) -> io::Result<Vec<u8>> {
        let length = (text.len() as u32).to_be_bytes();
        let level = (level as u16).to_be_bytes();
        let no_flags = [0];
        self.request(QUERY, &[&length[..], text.as_bytes(), &level, &no_flags].concat()).await
    }

    /// Executes a statement whose result is a single `bigint`, such as `SELECT count(*)`.
    pub(super) async fn query_number(&mut self, level: Level, text: &str) -> io::Result<i64> {
        let result = self.query(level, text).await?;
        // The value is at the end of the result.
        let value = result.last_chunk().ok_or_else(|| io::Error::other("the result is too short"))?;
        Ok(i64::from_be_bytes(*value))
    }

    /// Sends a request, and returns the body of the response.
    async fn request(&mut self, opcode: u8, body: &[u8]) -> io::Result<Vec<u8>> {
        // Version 4 of the protocol, no flags, and number 0, because there is only one request at a time.
        let header = [4, 0, 0, 0, opcode];
        let length = (body.len() as u32).to_be_bytes();
        self.stream.write_all(&[&header[..], &length, body].concat()).await?;

        let mut header = [0; 9];
        self.stream.read_exact(&mut header).await?;
        let [.., opcode, a, b, c, d] = header;
        let length = u32::from_be_bytes([a, b, c, d]) as usize;
        if length > RESPONSE_MAX {
            return Err(io::Error::other("the response is too long"));
        }
        let mut body = vec![0; length];
        self.stream.read_exact(&mut body).await?;
        if opcode == ERROR {
            return Err(io::Error::other("the node has rejected the request"));
        }
        Ok(body)
    }
}

//! Sends simple queries of PostgreSQL's protocol, and ignores their rows.

use std::io;

use runtime::net::Stream;
use tokio::io::{AsyncReadExt, AsyncWriteExt, BufReader};

use crate::client::ClientHost;

/// The version 3.0 of the protocol, and the parameters of a session.
const STARTUP: &[u8] = b"\0\x03\0\0user\0postgres\0database\0postgres\0\0";

pub(crate) struct SqlClient(BufReader<Stream>);

impl SqlClient {
    pub(crate) async fn connect(host: &ClientHost) -> io::Result<SqlClient> {
        let mut client = SqlClient(BufReader::new(host.connect().await?));
        client.exchange(b"", STARTUP).await.map(|()| client)
    }

    pub(crate) async fn execute(&mut self, statement: &str) -> io::Result<()> {
        self.exchange(b"Q", &[statement.as_bytes(), &[0]].concat()).await
    }

    /// Sends a message, and receives until the server is ready for the next one.
    async fn exchange(&mut self, kind: &[u8], body: &[u8]) -> io::Result<()> {
        self.0.get_mut().write_all(&[kind, &(4 + body.len() as u32).to_be_bytes(), body].concat()).await?;
        loop {
            let kind = self.0.read_u8().await?;
            let mut body = vec![0; self.0.read_u32().await? as usize - 4];
            self.0.read_exact(&mut body).await?;
            match kind {
                b'Z' => return Ok(()),
                b'E' => return Err(io::Error::other(String::from_utf8_lossy(&body).replace('\0', " "))),
                _ => {}
            }
        }
    }
}

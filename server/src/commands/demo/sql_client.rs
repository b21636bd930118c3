//! Implements the part of PostgreSQL's protocol that the demo needs: one simple query without a login.

use std::{io, net::SocketAddr};

use runtime::net::Stream;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// The first message without its length: version 3.0 of the protocol, and the parameters.
const STARTUP: &[u8] = b"\0\x03\0\0user\0postgres\0database\0postgres\0\0";

/// Executes a statement on a new connection, and discards its result.
pub(super) async fn execute(address: SocketAddr, statement: &str) -> io::Result<()> {
    let mut stream = runtime::net::connect(address).await?;
    request(&mut stream, b"", STARTUP).await?;
    request(&mut stream, b"Q", format!("{statement}\0").as_bytes()).await
}

/// Sends a message, and reads until the server is ready for the next one.
async fn request(stream: &mut Stream, tag: &[u8], body: &[u8]) -> io::Result<()> {
    stream.write_all(&[tag, &(body.len() as u32 + 4).to_be_bytes(), body].concat()).await?;
    loop {
        let (tag, length) = (stream.read_u8().await?, stream.read_u32().await?);
        let mut body = (&mut *stream).take(length.saturating_sub(4).into());
        tokio::io::copy(&mut body, &mut tokio::io::sink()).await?;
        match tag {
            b'Z' => return Ok(()),
            b'E' => return Err(io::Error::other("the node has rejected the statement")),
            _ => {}
        }
    }
}

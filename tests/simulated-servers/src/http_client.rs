//! Implements the part of HTTP/1.1 that clients of etcd's JSON gateway and of S3 need.

use std::io;

use runtime::net::Stream;
use serde_json::Value;
use tokio::io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader};

/// A connection to a server, for one request at a time.
pub(crate) struct HttpConnection {
    stream: BufReader<Stream>,
    /// Length of the rest of the response, in bytes. `None` if the response consists of chunks.
    length: Option<usize>,
}

/// A response of S3.
pub(crate) struct HttpResponse {
    pub(crate) status: u16,
    pub(crate) etag: String,
    pub(crate) body: Vec<u8>,
}

impl HttpConnection {
    pub(crate) fn new(stream: Stream) -> HttpConnection {
        HttpConnection { stream: BufReader::new(stream), length: Some(0) }
    }

    /// Sends a request, and receives the whole response, which is one JSON object. Returns the status, too.
    pub(crate) async fn ask(&mut self, path: &str, body: &Value) -> io::Result<(u16, Value)> {
        let status = self.send(path, body).await?;
        let answer = self.receive().await?;
        while !self.receive_part().await?.is_empty() {}
        Ok((status, answer))
    }

    /// Sends a request, and receives the beginning of the response. Returns the status.
    pub(crate) async fn send(&mut self, path: &str, body: &Value) -> io::Result<u16> {
        Ok(self.begin(&format!("POST {path}"), "", body.to_string().as_bytes()).await?.status)
    }

    /// Sends a request, and receives a response that has no chunks. `target` is the method and the path.
    pub(crate) async fn exchange(
        &mut self,
        target: &str,
        headers: &str,
        body: &[u8],
    ) -> io::Result<HttpResponse> {
        let head = self.begin(target, headers, body).await?;
        Ok(HttpResponse { body: self.receive_part().await?, ..head })
    }

    /// Sends a request, and receives the response without its body.
    async fn begin(&mut self, target: &str, headers: &str, body: &[u8]) -> io::Result<HttpResponse> {
        let head = format!(
            "{target} HTTP/1.1\r\nhost: localhost\r\n{headers}content-length: {}\r\n\r\n",
            body.len()
        );
        self.stream.get_mut().write_all(&[head.as_bytes(), body].concat()).await?;
        let first = self.receive_line().await?;
        let status = first.split(' ').nth(1).and_then(|status| status.parse().ok());
        let mut etag = String::new();
        self.length = (status == Some(204)).then_some(0);
        loop {
            let header = self.receive_line().await?;
            if header.is_empty() {
                let status = status.ok_or(io::ErrorKind::InvalidData)?;
                return Ok(HttpResponse { status, etag, body: Vec::new() });
            }
            etag.extend(header.strip_prefix("etag: "));
            if let Some(length) = header.strip_prefix("content-length: ") {
                self.length = Some(length.parse().map_err(io::Error::other)?);
            }
        }
    }

    /// Receives the next JSON object of the response. The gateway sends each object as a chunk of its own.
    pub(crate) async fn receive(&mut self) -> io::Result<Value> {
        Ok(serde_json::from_slice(&self.receive_part().await?)?)
    }

    /// Receives the next chunk of the response, or the whole response if it has no chunks. Returns no bytes at the end.
    async fn receive_part(&mut self) -> io::Result<Vec<u8>> {
        let length = match self.length {
            Some(length) => length,
            None => usize::from_str_radix(&self.receive_line().await?, 16).map_err(io::Error::other)?,
        };
        let mut part = vec![0; length];
        self.stream.read_exact(&mut part).await?;
        if self.length.is_none() {
            // An empty line follows every chunk.
            self.receive_line().await?;
        }
        self.length = self.length.map(|_| 0);
        Ok(part)
    }

    async fn receive_line(&mut self) -> io::Result<String> {
        let mut line = String::new();
        match self.stream.read_line(&mut line).await? {
            0 => Err(io::ErrorKind::UnexpectedEof.into()),
            _ => Ok(line.trim_end().to_owned()),
        }
    }
}

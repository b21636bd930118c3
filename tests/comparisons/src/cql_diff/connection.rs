//! A connection without a driver, which shows every detail of the responses. It uses version 4 of the native protocol
//! and has one request in flight.

use std::{io, net::SocketAddr, time::Duration};

use bench::BenchResult;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    net::TcpStream,
    time::timeout,
};

use super::{
    response::{Answer, Outcome, Response, ServerToken},
    script::RequestOptions,
};

/// Opcodes of requests.
mod opcode {
    pub(super) const STARTUP: u8 = 0x01;
    pub(super) const QUERY: u8 = 0x07;
    pub(super) const PREPARE: u8 = 0x09;
    pub(super) const EXECUTE: u8 = 0x0a;
}

/// Bits that say which optional fields a request has.
mod flag {
    pub(super) const VALUES: u8 = 0x01;
    pub(super) const PAGE_SIZE: u8 = 0x04;
    pub(super) const PAGING_STATE: u8 = 0x08;
    pub(super) const TIMESTAMP: u8 = 0x20;
}

/// Protocol version of requests.
const VERSION: u8 = 4;
/// Length of the header of a frame, in bytes.
const HEADER_BYTES: usize = 9;
/// Maximum length of a response. No script needs a longer one.
const MAX_BODY_BYTES: u32 = 256 << 20;
/// Maximum number of pages that are read for a statement.
const MAX_PAGES: usize = 1_000;
/// Maximum time for a response. Cassandra needs seconds for some schema changes.
const TIMEOUT: Duration = Duration::from_secs(60);

pub(super) struct Connection(TcpStream);

impl Connection {
    pub(super) async fn open(address: SocketAddr) -> BenchResult<Connection> {
        let stream = timeout(TIMEOUT, TcpStream::connect(address)).await??;
        stream.set_nodelay(true)?;
        let mut connection = Connection(stream);
        let mut options = vec![0, 1];
        for text in ["CQL_VERSION", "3.0.0"] {
            put_short_bytes(&mut options, text.as_bytes());
        }
        match connection.ask(opcode::STARTUP, &options).await?.outcome {
            Outcome::Ready => Ok(connection),
            other => Err(format!("unexpected response to STARTUP: {other:?}").into()),
        }
    }

    /// Executes a statement without bind markers.
    pub(super) async fn query(&mut self, statement: &str, options: &RequestOptions) -> BenchResult<Answer> {
        let pages = self.pages(opcode::QUERY, &long_string(statement), None, options).await?;
        Ok(Answer { prepared: None, pages })
    }

    pub(super) async fn prepare(&mut self, statement: &str) -> BenchResult<Response> {
        self.ask(opcode::PREPARE, &long_string(statement)).await
    }

    /// Executes a prepared statement. `prepared` is the response to PREPARE. If this response is an error, the method
    /// returns it as the answer.
    pub(super) async fn execute(
        &mut self,
        prepared: Response,
        values: &[u8],
        options: &RequestOptions,
    ) -> BenchResult<Answer> {
        let Outcome::Prepared { id, .. } = &prepared.outcome else {
            return Ok(Answer { prepared: None, pages: vec![prepared] });
        };
        let mut target = Vec::new();
        put_short_bytes(&mut target, &id.0);
        let pages = self.pages(opcode::EXECUTE, &target, Some(values), options).await?;
        Ok(Answer { prepared: Some(prepared), pages })
    }

    /// Sends a request for each page of the result. `target` is the first part of the request, which says what to
    /// execute.
    async fn pages(
        &mut self,
        opcode: u8,
        target: &[u8],
        values: Option<&[u8]>,
        options: &RequestOptions,
    ) -> BenchResult<Vec<Response>> {
        let mut pages = Vec::new();
        let mut paging_state = None;
        loop {
            let body = [target, &parameters(values, options, paging_state.as_ref())].concat();
            let page = self.ask(opcode, &body).await?;
            paging_state = match &page.outcome {
                Outcome::Rows { paging_state, .. } => paging_state.clone(),
                _ => None,
            };
            pages.push(page);
            if paging_state.is_none() || pages.len() == MAX_PAGES {
                return Ok(pages);
            }
        }
    }

    async fn ask(&mut self, opcode: u8, body: &[u8]) -> BenchResult<Response> {
        let mut frame = vec![VERSION, 0, 0, 0, opcode];
        frame.extend_from_slice(&(body.len() as u32).to_be_bytes());
        frame.extend_from_slice(body);
        Ok(timeout(TIMEOUT, self.exchange(&frame)).await??)
    }

    async fn exchange(&mut self, frame: &[u8]) -> io::Result<Response> {
        self.0.write_all(frame).await?;
        let mut header = [0; HEADER_BYTES];
        self.0.read_exact(&mut header).await?;
        let [_, flags, _, _, opcode, length @ ..] = header;
        let length = u32::from_be_bytes(length);
        if length > MAX_BODY_BYTES {
            return Err(io::Error::other(format!("a response of {length} bytes")));
        }
        let mut body = vec![0; length as usize];
        self.0.read_exact(&mut body).await?;
        Ok(Response::decode(flags, opcode, &body))
    }
}

/// Encodes the parameters of QUERY and EXECUTE (section 4.1.4 of the specification).
fn parameters(
    values: Option<&[u8]>,
    options: &RequestOptions,
    paging_state: Option<&ServerToken>,
) -> Vec<u8> {
    let mut flags = 0;
    let mut fields: Vec<u8> = Vec::new();
    if let Some(values) = values {
        flags |= flag::VALUES;
        fields.extend_from_slice(values);
    }
    if let Some(size) = options.page_size {
        flags |= flag::PAGE_SIZE;
        fields.extend_from_slice(&size.to_be_bytes());
    }
    if let Some(ServerToken(state)) = paging_state {
        flags |= flag::PAGING_STATE;
        fields.extend_from_slice(&(state.len() as u32).to_be_bytes());
        fields.extend_from_slice(state);
    }
    if let Some(timestamp) = options.timestamp_micros {
        flags |= flag::TIMESTAMP;
        fields.extend_from_slice(&timestamp.to_be_bytes());
    }
    [&options.consistency.to_be_bytes()[..], &[flags], &fields].concat()
}

fn long_string(text: &str) -> Vec<u8> {
    [&(text.len() as u32).to_be_bytes()[..], text.as_bytes()].concat()
}

fn put_short_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    out.extend_from_slice(&(bytes.len() as u16).to_be_bytes());
    out.extend_from_slice(bytes);
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn optional_fields_are_sent_in_the_order_of_the_specification() {
        let options = RequestOptions { consistency: 4, page_size: Some(2), timestamp_micros: Some(9) };
        let state = ServerToken(vec![7]);
        assert_eq!(
            parameters(Some(&[0, 0]), &options, Some(&state)),
            [0, 4, 0x2d, 0, 0, 0, 0, 0, 2, 0, 0, 0, 1, 7, 0, 0, 0, 0, 0, 0, 0, 9]
        );
        assert_eq!(parameters(None, &RequestOptions::default(), None), [0, 1, 0]);
    }
}

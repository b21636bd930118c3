//! Sends requests over one HTTP/1 connection, with or without TLS.
//!
//! A request fails when no byte has moved for some time. A limit for the whole request would either be too short for a
//! large object on a slow link, or too long for a server that hangs.
//!
//! The request itself drives the connection. An idle connection therefore needs no task.

use std::{
    error::Error as _,
    io::{self, IoSlice},
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, ready},
    time::Duration,
};

use core_types::Error;
use http::response::Parts;
use http_body_util::BodyExt;
use hyper::{
    body::{Body, Incoming},
    client::conn::http1,
    rt::ReadBufCursor,
};
use object_store::client::{HttpRequest, HttpRequestBody};
use runtime::{net, time};
use rustls::pki_types::ServerName;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tokio_rustls::TlsConnector;

use crate::failure::Failure;

/// Size of a read from the socket, in bytes.
const READ_BYTES: usize = 64 << 10;
/// Number of bytes that are read of a response that reports an error.
const ERROR_BYTES_MAX: usize = 16 << 10;
/// Number of consecutive checks without progress after which a request fails.
const CHECKS: u32 = 10;

/// An open connection to a server.
pub(crate) struct Connection {
    /// Scheme, host and port, for messages.
    server: String,
    sender: http1::SendRequest<HttpRequestBody>,
    /// Moves the bytes while it is polled. `None` when the connection has ended.
    driver: Option<Pin<Box<http1::Connection<Socket, HttpRequestBody>>>>,
    has_progress: Arc<AtomicBool>,
}

impl Connection {
    /// Connects to `host` and `port` within the time `patience`. Error messages call this address `server`.
    pub(crate) async fn open(
        server: &str,
        (host, port): (&str, u16),
        tls: Option<&TlsConnector>,
        patience: Duration,
    ) -> Result<Connection, Failure> {
        let stream = time::timeout(patience, connect(host, port, tls, patience)).await;
        let stream = stream.ok_or_else(|| Failure::silent(server, patience))?;
        let stream =
            stream.map_err(|error| Failure::transient(format!("cannot connect to {server}: {error}")))?;
        let has_progress = Arc::new(AtomicBool::new(false));
        let socket = Socket { stream, buffer: vec![0; READ_BYTES], has_progress: has_progress.clone() };
        let (sender, driver) = http1::handshake(socket).await.map_err(|error| broken(server, &error))?;
        Ok(Connection { server: server.to_owned(), sender, driver: Some(Box::pin(driver)), has_progress })
    }

    pub(crate) fn is_open(&self) -> bool {
        self.driver.is_some()
    }

    /// Sends `request`, and returns the head and body of a successful response. Fails if the body is longer than
    /// `max_bytes`, or if no byte moves for `patience`.
    pub(crate) async fn exchange(
        &mut self,
        request: HttpRequest,
        max_bytes: u64,
        patience: Duration,
    ) -> Result<(Parts, Vec<u8>), Failure> {
        let Connection { server, sender, driver, has_progress } = self;
        let response = async {
            sender.ready().await.map_err(|error| broken(server, &error))?;
            let response = sender.send_request(request).await.map_err(|error| broken(server, &error))?;
            let (head, body) = response.into_parts();
            if !head.status.is_success() {
                return Err(Failure::of_response(server, &head, &read_error(body).await));
            }
            Ok((head, read_body(server, body, max_bytes).await?))
        };
        let drive = async {
            if let Some(driver) = driver {
                // The response reports the error too.
                let _ = driver.await;
            }
            // Dropping the driver fails a request that still waits.
            *driver = None;
            std::future::pending().await
        };
        runtime::select! {
            response = response => response,
            never = drive => never,
            () = wait_for_stall(has_progress, patience) => Err(Failure::silent(server, patience)),
        }
    }
}

async fn connect(
    host: &str,
    port: u16,
    tls: Option<&TlsConnector>,
    patience: Duration,
) -> io::Result<Box<dyn Duplex>> {
    let addresses = net::resolve(host, port).await?;
    let (last, others) = addresses.split_last().ok_or(io::ErrorKind::NotFound)?;
    let stream = 'connected: {
        for address in others {
            // An address that does not answer must leave time for the next address.
            if let Some(Ok(stream)) = time::timeout(patience / 4, net::connect(*address)).await {
                break 'connected stream;
            }
        }
        net::connect(*last).await?
    };
    let Some(tls) = tls else { return Ok(Box::new(stream)) };
    let name = ServerName::try_from(host.to_owned()).map_err(io::Error::other)?;
    Ok(Box::new(tls.connect(name, stream).await?))
}

async fn read_body(server: &str, mut body: Incoming, max_bytes: u64) -> Result<Vec<u8>, Failure> {
    let too_long = || Failure::lasting(Error::corrupt(format!("longer than {max_bytes} bytes")));
    let announced_bytes = body.size_hint().lower();
    if announced_bytes > max_bytes {
        return Err(too_long());
    }
    let mut bytes = Vec::new();
    bytes.try_reserve_exact(announced_bytes as usize).map_err(|_| too_long())?;
    while let Some(frame) = body.frame().await {
        let data = frame.map_err(|error| broken(server, &error))?.into_data().unwrap_or_default();
        if (bytes.len() + data.len()) as u64 > max_bytes {
            return Err(too_long());
        }
        bytes.extend_from_slice(&data);
    }
    Ok(bytes)
}

/// Returns the beginning of the body of an error. The status is still useful if the body breaks off.
async fn read_error(mut body: Incoming) -> Vec<u8> {
    let mut bytes = Vec::new();
    while bytes.len() < ERROR_BYTES_MAX
        && let Some(Ok(frame)) = body.frame().await
    {
        bytes.extend_from_slice(&frame.into_data().unwrap_or_default());
    }
    bytes
}

/// Returns when no byte has moved for `patience`.
async fn wait_for_stall(has_progress: &AtomicBool, patience: Duration) {
    let mut idle_checks = 0;
    while idle_checks < CHECKS {
        time::sleep(patience / CHECKS).await;
        idle_checks = if has_progress.swap(false, Ordering::Relaxed) { 0 } else { idle_checks + 1 };
    }
}

fn broken(server: &str, error: &hyper::Error) -> Failure {
    let reason = error.source().unwrap_or(error);
    Failure::transient(format!("the connection to {server} failed: {reason}"))
}

/// A stream with or without TLS.
trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}

impl<S: AsyncRead + AsyncWrite + Send + Unpin> Duplex for S {}

/// Adapts a stream to hyper, and records that bytes move.
struct Socket {
    stream: Box<dyn Duplex>,
    /// Receives each read, because only unsafe code can read directly into hyper's buffer.
    buffer: Vec<u8>,
    has_progress: Arc<AtomicBool>,
}

impl hyper::rt::Read for Socket {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        mut cursor: ReadBufCursor<'_>,
    ) -> Poll<io::Result<()>> {
        let Socket { stream, buffer, has_progress } = self.get_mut();
        let mut buffer = ReadBuf::new(&mut buffer[..cursor.remaining().min(READ_BYTES)]);
        ready!(Pin::new(stream).poll_read(context, &mut buffer))?;
        has_progress.store(true, Ordering::Relaxed);
        cursor.put_slice(buffer.filled());
        Poll::Ready(Ok(()))
    }
}

impl hyper::rt::Write for Socket {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(context, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        context: &mut Context<'_>,
        slices: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let written = ready!(Pin::new(&mut self.stream).poll_write_vectored(context, slices));
        self.has_progress.store(true, Ordering::Relaxed);
        Poll::Ready(written)
    }

    /// Returns true, because hyper would otherwise copy the whole body into its own buffer.
    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(context)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(context)
    }
}

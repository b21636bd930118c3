//! Connects hyper with a client's socket.
//!
//! hyper would write each large part of a response with a system call of its own. Here, the bytes are only collected.
//! The connection's task writes them after hyper has done all that it can do. So responses that are ready at the same
//! time are sent with one system call, and encrypted as few TLS records.
//!
//! After an upgrade from HTTP, another protocol takes the place of hyper.

use std::{
    future::poll_fn,
    io,
    mem::{self, MaybeUninit},
    pin::Pin,
    sync::Arc,
    task::{Context, Poll, ready},
};

use bytes::{Buf, BytesMut};
use hyper::rt::{Read, ReadBufCursor, Write};
use runtime::{
    net::Stream,
    sync::{ConnectionMutex, ConnectionMutexGuard},
};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt, ReadBuf};

use super::{download::PORTION_BYTES, memory::ConnectionMemory};
use crate::{
    connection::{DisconnectReason, Encryption, lingering_close},
    counters::ConnectionMetrics,
    deadline::{Deadline, after},
    listener_context::ListenerContext,
};

/// The first bytes that a client with HTTP/2 sends.
const HTTP2_PREFACE: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n";
/// Maximum size of a read, in bytes.
const READ_BYTES: usize = 16 << 10;
/// Number of reads after which a connection lets others run. Each read may contain hundreds of requests, so clients that
/// send requests without a pause would otherwise delay all others.
const READS_AT_ONCE: usize = 8;
/// Maximum size of a read before the client has logged in, in bytes. The connection then lets others run after each read.
const READ_BYTES_BEFORE_LOGIN: usize = 2 << 10;
/// Number of bytes that are collected before hyper has to wait until they are written.
const OUTPUT_BYTES: usize = PORTION_BYTES.1;
/// Maximum capacity of an empty buffer that is kept, in bytes. A larger buffer is freed.
const KEEP: usize = 4 << 10;

/// A client's socket, with TLS if the client uses it.
pub(super) struct HttpSocket {
    stream: Stream,
    encryption: Encryption,
    /// Received bytes that hyper has not read yet.
    pub(super) input: BytesMut,
    /// Bytes from hyper that are not written or encrypted yet.
    pub(super) output: BytesMut,
    /// Number of reads since the connection's task was woken.
    reads: usize,
    /// Number of reads after which the connection lets other tasks run, once the client has logged in.
    max_reads: usize,
    /// True if the output has already waited for the responses of other requests.
    has_yielded: bool,
    /// Number of bytes written to the socket.
    written: usize,
    /// Value of [`HttpSocket::written`] at the last drain.
    drained: usize,
    /// Reason why the client's bytes could not be read.
    failure: Option<DisconnectReason>,
    /// Time by which the client must accept more bytes, while it accepts none.
    stall: Option<Deadline>,
    /// Value of [`HttpSocket::written`] or [`ConnectionMemory::sent`] when `stall` was set.
    progress: usize,
    memory: Arc<ConnectionMemory>,
    metrics: Arc<ConnectionMetrics>,
    read_pause_bytes: usize,
    write_timeout_ms: u64,
}

impl HttpSocket {
    /// Creates the socket of a new connection. `first` contains the bytes that were received already.
    pub(super) fn new(
        stream: Stream,
        encryption: Encryption,
        first: BytesMut,
        listener: &ListenerContext,
        memory: Arc<ConnectionMemory>,
    ) -> HttpSocket {
        HttpSocket {
            stream,
            encryption,
            input: first,
            output: BytesMut::new(),
            reads: 0,
            max_reads: READS_AT_ONCE,
            has_yielded: false,
            written: 0,
            drained: 0,
            failure: None,
            stall: None,
            progress: 0,
            memory,
            metrics: listener.metrics.clone(),
            read_pause_bytes: listener.limits.read_pause_bytes,
            write_timeout_ms: listener.limits.write_timeout_ms,
        }
    }

    /// Lets the connection read only about this many bytes before other tasks run.
    pub(super) fn limit_reads(&mut self, bytes: usize) {
        self.max_reads = (bytes / READ_BYTES).clamp(1, READS_AT_ONCE);
    }

    /// Returns whether the client speaks HTTP/2, as soon as its first bytes show it.
    pub(super) async fn speaks_http2(&mut self) -> Result<bool, DisconnectReason> {
        loop {
            let known = self.input.len().min(HTTP2_PREFACE.len());
            if self.input[..known] != HTTP2_PREFACE[..known] {
                return Ok(false);
            }
            if known == HTTP2_PREFACE.len() {
                return Ok(true);
            }
            if !poll_fn(|context| self.poll_receive(context)).await? {
                return Err(DisconnectReason::Graceful);
            }
        }
    }

    /// Receives bytes, which may be too few to decrypt any. Returns false if the client sends no more.
    fn poll_receive(&mut self, context: &mut Context<'_>) -> Poll<Result<bool, DisconnectReason>> {
        if self.encryption.is_ended() {
            return Poll::Ready(Ok(false));
        }
        let mut buffer = [MaybeUninit::uninit(); READ_BYTES];
        let size = if self.has_login() { READ_BYTES } else { READ_BYTES_BEFORE_LOGIN };
        let mut buffer = ReadBuf::uninit(&mut buffer[..size]);
        ready!(Pin::new(&mut self.stream).poll_read(context, &mut buffer))?;
        let received = buffer.filled();
        self.metrics.received.increment(received.len() as u64);
        self.memory.pending_login.use_memory(received.len());
        match &mut self.encryption {
            Encryption::Plaintext => self.input.extend_from_slice(received),
            Encryption::Tls(channel) => {
                channel.received.extend_from_slice(received);
                channel.decrypt(&mut self.input)?;
            }
        }
        Poll::Ready(Ok(!received.is_empty()))
    }

    /// Receives bytes until there is more input. Returns false if the client sends no more.
    pub(super) fn poll_input(&mut self, context: &mut Context<'_>) -> Poll<io::Result<bool>> {
        free_if_large(&mut self.input);
        let max_reads = if self.has_login() { self.max_reads } else { 1 };
        if self.reads >= max_reads {
            context.waker().wake_by_ref();
            return Poll::Pending;
        }
        self.reads += 1;
        let before = self.input.len();
        while self.input.len() == before {
            match ready!(self.poll_receive(context)) {
                Ok(true) => {}
                Ok(false) => return Poll::Ready(Ok(false)),
                Err(reason) => {
                    self.failure = Some(reason);
                    return Poll::Ready(Err(io::ErrorKind::ConnectionAborted.into()));
                }
            }
        }
        Poll::Ready(Ok(true))
    }

    fn has_login(&self) -> bool {
        self.memory.pending_login.is_admitted()
    }

    /// Returns whether the task must let others run before it writes. The tasks of further requests may be ready, and their
    /// responses then share the system call.
    fn yields_before_sending(&mut self) -> bool {
        let may_grow = (1..KEEP).contains(&self.output.len()) && self.memory.has_requests();
        self.has_yielded = may_grow && !self.has_yielded;
        self.has_yielded
    }

    /// Writes the output. Returns `Pending` if the socket does not accept all of it.
    fn poll_send(&mut self, context: &mut Context<'_>) -> Poll<Result<(), DisconnectReason>> {
        loop {
            if let Encryption::Tls(channel) = &mut self.encryption
                && channel.unsent().is_empty()
                && !self.output.is_empty()
            {
                let encrypted = channel.encrypt(&self.output)?;
                self.output.advance(encrypted);
            }
            let bytes = match &self.encryption {
                Encryption::Plaintext => &self.output[..],
                Encryption::Tls(channel) => channel.unsent(),
            };
            if bytes.is_empty() {
                free_if_large(&mut self.output);
                return Poll::Ready(Ok(()));
            }
            let written = ready!(Pin::new(&mut self.stream).poll_write(context, bytes))?;
            match &mut self.encryption {
                Encryption::Plaintext => self.output.advance(written),
                Encryption::Tls(channel) => {
                    channel.sent(written);
                }
            }
            self.written = self.written.wrapping_add(written);
            self.metrics.sent.increment(written as u64);
            self.metrics.writes.increment(1);
        }
    }

    /// Reports a drain after the output was written, as soon as the kernel has room for the next portion of a download.
    /// Returns whether the calling task has waited for that drain.
    fn poll_drain(&mut self, context: &mut Context<'_>) -> Poll<io::Result<bool>> {
        if self.drained == self.written {
            return Poll::Ready(Ok(false));
        }
        if self.memory.drains.has_downloads() {
            ready!(runtime::net::poll_room(&self.stream, context))?;
        }
        self.drained = self.written;
        Poll::Ready(Ok(self.memory.drains.report(context)))
    }

    /// Returns the reason to disconnect a client that accepts no bytes for too long. Such a client does not read from
    /// its socket, or it does not allow the server to send large responses (flow control of HTTP/2).
    fn poll_stall(&mut self, context: &mut Context<'_>, is_blocked: bool) -> Poll<DisconnectReason> {
        let progress = if is_blocked {
            self.written
        } else if self.memory.unsent() > self.read_pause_bytes {
            self.memory.sent()
        } else {
            self.stall = None;
            return Poll::Pending;
        };
        if self.progress != progress {
            self.progress = progress;
            self.stall = None;
        }
        let stall = self.stall.get_or_insert_with(|| after(self.write_timeout_ms));
        stall.as_mut().poll(context).map(|()| DisconnectReason::ClosedByServer("write stalled"))
    }

    /// Returns whether hyper or a WebSocket must wait before it adds more output.
    /// [`SharedSocket::poll_connection`] polls it again when there is space, so it need not register a waker.
    pub(super) fn is_full(&self) -> bool {
        self.output.len() >= OUTPUT_BYTES
    }
}

/// Frees an empty buffer if it is large.
fn free_if_large(buffer: &mut BytesMut) {
    // In an empty buffer, `try_reclaim` succeeds if the whole allocation has this size.
    if buffer.is_empty() && buffer.try_reclaim(KEEP + 1) {
        *buffer = BytesMut::new();
    }
}

/// The socket, which hyper and [`SharedSocket::poll_connection`] share. Both run in the connection's task, which
/// therefore never waits for the lock.
#[derive(Clone)]
pub(super) struct SharedSocket(Arc<ConnectionMutex<HttpSocket>>);

impl SharedSocket {
    pub(super) fn new(socket: HttpSocket) -> SharedSocket {
        SharedSocket(Arc::new(ConnectionMutex::new(socket)))
    }

    /// Lets hyper do all that it can do, and then writes what hyper has produced. Returns hyper's result when hyper has
    /// finished and all is written, or the reason why the connection must be closed at once. `ended` keeps the result
    /// meanwhile.
    pub(super) fn poll_connection<C: Future>(
        &self,
        context: &mut Context<'_>,
        mut hyper: Pin<&mut C>,
        ended: &mut Option<C::Output>,
    ) -> Poll<Result<C::Output, DisconnectReason>> {
        self.lock().reads = 0;
        loop {
            if ended.is_none()
                && let Poll::Ready(result) = hyper.as_mut().poll(context)
            {
                *ended = Some(result);
            }
            let mut socket = self.lock();
            if socket.yields_before_sending() {
                context.waker().wake_by_ref();
                return Poll::Pending;
            }
            let was_full = socket.is_full();
            let sent = socket.poll_send(context)?;
            if let Some(failure) = socket.failure.take() {
                return Poll::Ready(Err(failure));
            }
            if let Some(result) = ended.take_if(|_| sent.is_ready()) {
                return Poll::Ready(Ok(result));
            }
            // If the output was full, hyper has more to write.
            if was_full && !socket.is_full() {
                continue;
            }
            let drained = if sent.is_ready() { socket.poll_drain(context)? } else { Poll::Pending };
            if drained != Poll::Ready(true) {
                return socket.poll_stall(context, drained.is_pending()).map(Err);
            }
        }
    }

    /// Puts bytes that hyper has read, but not used, back before the rest of the input.
    pub(super) fn unread(&self, bytes: &[u8]) {
        let input = &mut self.lock().input;
        let rest = mem::replace(input, BytesMut::from(bytes));
        input.extend_from_slice(&rest);
    }

    /// Sends the rest of the output and closes the connection. hyper must have finished.
    pub(super) async fn close(self) -> Result<(), DisconnectReason> {
        let Some(socket) = Arc::into_inner(self.0) else { return Ok(()) };
        let mut socket = socket.into_inner();
        poll_fn(|context| socket.poll_send(context)).await?;
        if let Encryption::Tls(channel) = &mut socket.encryption {
            channel.close();
        }
        poll_fn(|context| socket.poll_send(context)).await?;
        socket.stream.shutdown().await?;
        lingering_close(&mut socket.stream).await;
        Ok(())
    }

    pub(super) fn lock(&self) -> ConnectionMutexGuard<'_, HttpSocket> {
        self.0.lock()
    }
}

impl Read for SharedSocket {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        mut into: ReadBufCursor<'_>,
    ) -> Poll<io::Result<()>> {
        let socket = &mut *self.lock();
        if socket.input.is_empty() && !ready!(socket.poll_input(context))? {
            return Poll::Ready(Ok(()));
        }
        let bytes = into.remaining().min(socket.input.len());
        into.put_slice(&socket.input[..bytes]);
        socket.input.advance(bytes);
        Poll::Ready(Ok(()))
    }
}

/// hyper only appends to the output. The connection's task writes it and calls hyper again when the output is no longer
/// full.
impl Write for SharedSocket {
    fn poll_write(self: Pin<&mut Self>, _context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        let mut socket = self.lock();
        if socket.is_full() {
            return Poll::Pending;
        }
        let accepted = bytes.len().min(OUTPUT_BYTES - socket.output.len());
        socket.output.extend_from_slice(&bytes[..accepted]);
        Poll::Ready(Ok(accepted))
    }

    fn poll_flush(self: Pin<&mut Self>, _context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, _context: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }
}

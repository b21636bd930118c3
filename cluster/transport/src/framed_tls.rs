//! Sends and receives frames over a TLS connection. [`FramedTls`] consists of a reading and a writing half.

use std::{
    fmt, io,
    ops::RangeInclusive,
    pin::pin,
    task::{Context, Poll, Waker},
    time::Duration,
};

use bytes::{Bytes, BytesMut};
use core_types::DecodeError;
use runtime::net::{ReadHalf, WriteHalf, next_read_size};
use tls::{Channel, TlsError, TlsSide};
use tokio::io::{AsyncReadExt, AsyncWriteExt, Interest};

use crate::frame::{self, FrameKind};

/// Minimum and maximum size of the read buffer, in bytes. The buffer grows while reads fill it.
const READ: RangeInclusive<usize> = 8 << 10..=64 << 10;
/// Maximum size of an empty buffer that is kept for reuse, in bytes. Nodes have few connections and use them all the
/// time, so keeping these buffers costs little memory and saves allocations.
const KEEP: usize = 16 << 10;
/// Maximum time to wait until the other side has read the last frames and closed the connection.
const LINGER: Duration = Duration::from_millis(500);

/// Reason why a connection ended.
#[derive(Debug)]
pub(crate) enum DisconnectReason {
    /// The other side closed the connection.
    Closed,
    /// The socket failed.
    Socket(io::Error),
    /// TLS failed, for example because one side does not trust the certificate of the other.
    Tls(TlsError),
    /// The received bytes are not a valid frame.
    Malformed(DecodeError),
    /// This node rejected the connection.
    RejectedByUs(String),
    /// The other side rejected the connection.
    RejectedByPeer(String),
    /// The other side has sent nothing for too long.
    TimedOut,
    /// A newer connection of the same peer has replaced this one.
    Replaced,
}

impl DisconnectReason {
    /// Returns the rejection that the other side has sent as the payload of a [`FrameKind::Rejected`].
    pub(crate) fn rejected_by_peer(why: &[u8]) -> DisconnectReason {
        DisconnectReason::RejectedByPeer(String::from_utf8_lossy(why).into_owned())
    }
}

impl fmt::Display for DisconnectReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DisconnectReason::Closed => f.write_str("closed by the other side"),
            DisconnectReason::Socket(error) => error.fmt(f),
            DisconnectReason::Tls(error) => write!(f, "TLS failed: {error}"),
            DisconnectReason::Malformed(error) => error.fmt(f),
            DisconnectReason::RejectedByUs(why) => write!(f, "rejected by this node: {why}"),
            DisconnectReason::RejectedByPeer(why) => write!(f, "rejected by the other node: {why}"),
            DisconnectReason::TimedOut => f.write_str("the other node sent nothing for too long"),
            DisconnectReason::Replaced => f.write_str("replaced by a newer connection"),
        }
    }
}

impl From<io::Error> for DisconnectReason {
    fn from(error: io::Error) -> DisconnectReason {
        DisconnectReason::Socket(error)
    }
}

impl From<TlsError> for DisconnectReason {
    fn from(tls_error: TlsError) -> DisconnectReason {
        DisconnectReason::Tls(tls_error)
    }
}

impl From<DecodeError> for DisconnectReason {
    fn from(decode_error: DecodeError) -> DisconnectReason {
        DisconnectReason::Malformed(decode_error)
    }
}

/// A TLS connection that carries frames.
pub(crate) struct FramedTls<S> {
    pub(crate) reader: FrameReader,
    pub(crate) writer: FrameWriter<S>,
}

/// The reading half. This half also reports when the socket can be written to, because the writing half may be behind a
/// lock.
pub(crate) struct FrameReader {
    socket: ReadHalf,
    /// Decrypted bytes that are not decoded as frames yet.
    input: BytesMut,
    /// Size of the next read, in bytes.
    read_size: usize,
}

/// The writing half. This half also holds the TLS state, which both halves need.
pub(crate) struct FrameWriter<S> {
    socket: WriteHalf,
    channel: Box<Channel<S>>,
    /// Encoded frames, of which the first `sealed` bytes are encrypted.
    pub(crate) out: Vec<u8>,
    /// Number of bytes of `out` that are encrypted already.
    sealed: usize,
}

impl<S: TlsSide> FramedTls<S> {
    pub(crate) fn new((reader, writer): (ReadHalf, WriteHalf), channel: Channel<S>) -> FramedTls<S> {
        FramedTls {
            reader: FrameReader { socket: reader, input: BytesMut::new(), read_size: *READ.start() },
            writer: FrameWriter {
                socket: writer,
                channel: Box::new(channel.with_buffer_limit(KEEP)),
                out: Vec::new(),
                sealed: 0,
            },
        }
    }

    /// Ends the use of TLS without telling the other side, and returns the socket. No bytes may be on their way.
    pub(crate) fn into_socket(self) -> (ReadHalf, WriteHalf) {
        (self.reader.socket, self.writer.socket)
    }

    /// Completes the TLS handshake. Each side checks the certificate of the other.
    pub(crate) async fn shake_hands(&mut self) -> Result<(), DisconnectReason> {
        loop {
            let opened = self.writer.channel.decrypt(&mut self.reader.input);
            // This also sends the alert that tells the other side why the handshake failed.
            self.write_all().await?;
            opened?;
            if !self.writer.channel.is_handshaking() {
                return Ok(());
            }
            self.await_bytes().await?;
        }
    }

    /// Returns whether the other side has presented a certificate. With an invalid certificate, the handshake would
    /// have failed.
    pub(crate) fn is_certified(&self) -> bool {
        self.writer.channel.peer_certificate().is_some()
    }

    /// Returns whether the client claims that this node is a member of its cluster. Anyone can claim this.
    pub(crate) fn is_called_as_member(&self) -> bool {
        self.writer.channel.alpn_protocol() == Some(tls::MEMBER_PROTOCOL)
    }

    /// Waits for the next frame. Use this function only before the connection is established, because it handles no
    /// keepalives and sends no messages while it waits.
    pub(crate) async fn next(&mut self, longest: usize) -> Result<(FrameKind, Bytes), DisconnectReason> {
        loop {
            if let Some(frame) = frame::take(&mut self.reader.input, longest)? {
                return Ok(frame);
            }
            self.await_bytes().await?;
            let opened = self.writer.channel.decrypt(&mut self.reader.input);
            self.write_all().await?;
            opened?;
        }
    }

    /// Sends a frame before the connection is established.
    pub(crate) async fn send(&mut self, kind: FrameKind, bytes: &[u8]) -> Result<(), DisconnectReason> {
        frame::put(&mut self.writer.out, kind, bytes);
        self.write_all().await
    }

    /// Rejects the connection with a reason, and closes it.
    pub(crate) async fn reject(&mut self, why: String) -> DisconnectReason {
        let mut length = why.len().min(frame::HELLO_MAX);
        while !why.is_char_boundary(length) {
            length -= 1;
        }
        if self.send(FrameKind::Rejected, &why.as_bytes()[..length]).await.is_ok() {
            self.lingering_close().await;
        }
        DisconnectReason::RejectedByUs(why)
    }

    /// Closes a connection after everything was sent. A socket that is closed with unread bytes sends a reset, and the
    /// other side might then not read the last frames. To avoid this, the function first reads and discards incoming
    /// bytes for a short time.
    pub(crate) async fn lingering_close(&mut self) {
        self.writer.channel.close();
        let close = async {
            self.write_all().await?;
            self.writer.socket.shutdown().await?;
            while self.reader.socket.read_buf(&mut self.reader.input).await? > 0 {
                self.reader.input.clear();
            }
            Ok::<(), DisconnectReason>(())
        };
        // It does not matter if the other side fails to close in time.
        let _ = runtime::time::timeout(LINGER, close).await;
    }

    async fn await_bytes(&mut self) -> Result<(), DisconnectReason> {
        self.writer.channel.received.reserve(self.reader.read_size);
        match self.reader.socket.read_buf(&mut self.writer.channel.received).await? {
            0 => Err(DisconnectReason::Closed),
            _ => Ok(()),
        }
    }

    async fn write_all(&mut self) -> Result<(), DisconnectReason> {
        while self.writer.flush()?.is_blocked {
            self.reader.writable().await?;
        }
        Ok(())
    }
}

impl<S: TlsSide> FrameWriter<S> {
    /// Writes as much as the socket takes without blocking.
    pub(crate) fn flush(&mut self) -> Result<FlushResult, DisconnectReason> {
        let mut flush_result = FlushResult::default();
        loop {
            if self.channel.unsent().is_empty() {
                if self.sealed == self.out.len() {
                    self.out.clear();
                    self.sealed = 0;
                    return Ok(flush_result);
                }
                self.sealed += self.channel.encrypt(&self.out[self.sealed..])?;
            }
            match self.socket.try_write(self.channel.unsent()) {
                Ok(written) => {
                    self.channel.sent(written);
                    flush_result.bytes += written as u64;
                    flush_result.writes += 1;
                }
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => {
                    flush_result.is_blocked = true;
                    return Ok(flush_result);
                }
                Err(error) => return Err(error.into()),
            }
        }
    }
}

impl FrameReader {
    /// Waits until the socket may have bytes. Cancel safe.
    pub(crate) async fn readable(&self) -> Result<(), DisconnectReason> {
        self.socket.ready(Interest::READABLE).await.map(drop).map_err(DisconnectReason::from)
    }

    /// Waits until the socket may accept bytes. Cancel safe.
    pub(crate) async fn writable(&self) -> Result<(), DisconnectReason> {
        self.socket.ready(Interest::WRITABLE).await.map(drop).map_err(DisconnectReason::from)
    }

    /// Reads the available bytes without blocking. Returns their number.
    pub(crate) fn read<S: TlsSide>(&mut self, writer: &mut FrameWriter<S>) -> Result<u64, DisconnectReason> {
        writer.channel.received.reserve(self.read_size);
        let (stream, received) = (&mut self.socket, &mut writer.channel.received);
        // Polls the future only once, so that the call does not block. With `read_buf`, tokio knows that the socket is
        // empty if a read does not fill the buffer. With `try_read`, each wake-up would cost a second system call.
        let mut context = Context::from_waker(Waker::noop());
        let polled = pin!(stream.read_buf(received)).poll(&mut context);
        let read = match polled {
            Poll::Ready(Ok(0)) => return Err(DisconnectReason::Closed),
            Poll::Ready(read) => read?,
            Poll::Pending => return Ok(0),
        };
        self.read_size = next_read_size(self.read_size, read, READ);
        if let Err(error) = writer.channel.decrypt(&mut self.input) {
            // Sends the TLS alert, if there is one and the socket accepts it.
            let _ = writer.socket.try_write(writer.channel.unsent());
            return Err(error.into());
        }
        Ok(read as u64)
    }

    /// Returns the next frame of the bytes read so far.
    pub(crate) fn frame(&mut self) -> Result<Option<(FrameKind, Bytes)>, DecodeError> {
        let frame = frame::take(&mut self.input, frame::FRAME_MAX)?;
        // Replaces a large empty buffer with a new one. Messages that are still in use keep their own reference to the
        // old memory.
        if self.input.is_empty() && self.input.try_reclaim(KEEP + 1) {
            self.input = BytesMut::new();
        }
        Ok(frame)
    }
}

#[derive(Clone, Copy, Debug, Default)]
pub(crate) struct FlushResult {
    /// True if the socket did not accept all bytes.
    pub(crate) is_blocked: bool,
    pub(crate) bytes: u64,
    pub(crate) writes: u64,
}

//! Socket types of [`crate::net`] in builds with debug assertions. Each type wraps either tokio's socket or an
//! endpoint of a simulated connection, and has those of tokio's methods that Holdfast uses.

use std::{
    future::poll_fn,
    io,
    net::SocketAddr,
    pin::Pin,
    task::{Context, Poll, ready},
};

use tokio::{
    io::{AsyncRead, AsyncWrite, Interest, ReadBuf, Ready},
    net::{TcpListener, TcpStream, tcp},
};

use super::{Network, Process, network::EndpointId};

/// Listens on a simulated host. Returns `None` if the running task does not belong to a simulated host.
pub(crate) fn listen(address: SocketAddr) -> Option<io::Result<Listener>> {
    let process = Process::current()?;
    let network = process.network().clone();
    let bound = network.with(|net| net.listen(address));
    Some(bound.map(|(address, id)| Listener::Simulated { network, address, id }))
}

/// Connects from a simulated host. Returns `None` if the running task does not belong to a simulated host.
pub(crate) async fn connect(address: SocketAddr) -> Option<io::Result<Stream>> {
    let process = Process::current()?;
    let network = process.network().clone();
    let endpoint_id = network.with(|net| net.connect(process.host(), address));
    // If the caller drops this future, both halves are dropped too, which closes the connection.
    let (reader, writer) =
        (SimHalf::new(&network, endpoint_id, true), SimHalf::new(&network, endpoint_id, false));
    let connected = poll_fn(|context| {
        let known = network.with(|net| net.is_connected(endpoint_id, context.waker()));
        known.map_or(Poll::Pending, Poll::Ready)
    });
    Some(connected.await.map(|()| Stream::Simulated(reader, writer)))
}

/// Listens for connections.
#[derive(Debug)]
#[expect(missing_docs, reason = "a real and a simulated variant")]
pub enum Listener {
    Real(TcpListener),
    Simulated { network: Network, address: SocketAddr, id: u64 },
}

impl Listener {
    /// Waits for the next connection, and returns it with the address of the client.
    pub async fn accept(&self) -> io::Result<(Stream, SocketAddr)> {
        match self {
            Listener::Real(listener) => {
                let (stream, address) = listener.accept().await?;
                Ok((Stream::Real(stream), address))
            }
            Listener::Simulated { network, address, .. } => {
                let accepted = poll_fn(|context| {
                    let accepted = network.with(|net| net.accept(*address, context.waker()));
                    accepted.map_or(Poll::Pending, Poll::Ready)
                });
                let (endpoint_id, address) = accepted.await;
                let halves = [true, false].map(|reading| SimHalf::new(network, endpoint_id, reading));
                let [reader, writer] = halves;
                Ok((Stream::Simulated(reader, writer), address))
            }
        }
    }

    /// Returns the address on which this listener accepts connections.
    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        match self {
            Listener::Real(listener) => listener.local_addr(),
            Listener::Simulated { address, .. } => Ok(*address),
        }
    }
}

impl Drop for Listener {
    fn drop(&mut self) {
        if let Listener::Simulated { network, address, id } = self {
            network.with(|net| net.stop_listening(*address, *id));
        }
    }
}

/// One direction of an endpoint of a simulated connection: reading or writing.
#[derive(Debug)]
pub struct SimHalf {
    network: Network,
    endpoint_id: EndpointId,
    is_reader: bool,
}

impl SimHalf {
    fn new(network: &Network, endpoint_id: EndpointId, is_reader: bool) -> SimHalf {
        SimHalf { network: network.clone(), endpoint_id, is_reader }
    }

    fn poll_ready(&self, context: &mut Context<'_>, interest: Interest) -> Poll<Ready> {
        let (can_read, can_write) = self.network.with(|net| net.ready(self.endpoint_id, context.waker()));
        let mut ready = Ready::EMPTY;
        if can_read && interest.is_readable() {
            ready |= Ready::READABLE;
        }
        if can_write && interest.is_writable() {
            ready |= Ready::WRITABLE;
        }
        if ready.is_empty() { Poll::Pending } else { Poll::Ready(ready) }
    }

    async fn ready(&self, interest: Interest) -> io::Result<Ready> {
        Ok(poll_fn(|context| self.poll_ready(context, interest)).await)
    }

    fn try_read(&self, into: &mut [u8]) -> io::Result<usize> {
        let bytes = self.network.with(|net| net.read(self.endpoint_id, into.len()))?;
        into[..bytes.len()].copy_from_slice(&bytes);
        Ok(bytes.len())
    }

    fn try_write(&self, bytes: &[u8]) -> io::Result<usize> {
        self.network.with(|net| net.write(self.endpoint_id, bytes))
    }

    fn poll_read(&self, context: &mut Context<'_>, into: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        ready!(self.poll_ready(context, Interest::READABLE));
        let bytes = self.network.with(|net| net.read(self.endpoint_id, into.remaining()))?;
        into.put_slice(&bytes);
        Poll::Ready(Ok(()))
    }

    fn poll_write(&self, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        ready!(self.poll_ready(context, Interest::WRITABLE));
        Poll::Ready(self.try_write(bytes))
    }

    fn close(&self) {
        self.network.with(|net| net.close(self.endpoint_id, self.is_reader));
    }
}

impl Drop for SimHalf {
    fn drop(&mut self) {
        self.close();
    }
}

/// A connection.
#[derive(Debug)]
#[expect(missing_docs, reason = "a real and a simulated variant")]
pub enum Stream {
    Real(TcpStream),
    Simulated(SimHalf, SimHalf),
}

/// The reading side of a connection.
#[derive(Debug)]
#[expect(missing_docs, reason = "a real and a simulated variant")]
pub enum ReadHalf {
    Real(tcp::OwnedReadHalf),
    Simulated(SimHalf),
}

/// The writing side of a connection. Dropping this value ends the stream for the reader on the other side.
#[derive(Debug)]
#[expect(missing_docs, reason = "a real and a simulated variant")]
pub enum WriteHalf {
    Real(tcp::OwnedWriteHalf),
    Simulated(SimHalf),
}

#[expect(missing_docs, reason = "same as tokio's methods")]
impl Stream {
    pub async fn readable(&self) -> io::Result<()> {
        match self {
            Stream::Real(stream) => stream.readable().await,
            Stream::Simulated(reader, _) => reader.ready(Interest::READABLE).await.map(drop),
        }
    }

    pub async fn writable(&self) -> io::Result<()> {
        match self {
            Stream::Real(stream) => stream.writable().await,
            Stream::Simulated(_, writer) => writer.ready(Interest::WRITABLE).await.map(drop),
        }
    }

    pub fn try_read(&self, into: &mut [u8]) -> io::Result<usize> {
        match self {
            Stream::Real(stream) => stream.try_read(into),
            Stream::Simulated(reader, _) => reader.try_read(into),
        }
    }

    pub fn try_write(&self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            Stream::Real(stream) => stream.try_write(bytes),
            Stream::Simulated(_, writer) => writer.try_write(bytes),
        }
    }

    pub fn set_nodelay(&self, nodelay: bool) -> io::Result<()> {
        match self {
            Stream::Real(stream) => stream.set_nodelay(nodelay),
            Stream::Simulated(..) => Ok(()),
        }
    }

    pub fn set_quickack(&self, quickack: bool) -> io::Result<()> {
        match self {
            Stream::Real(stream) => stream.set_quickack(quickack),
            Stream::Simulated(..) => Ok(()),
        }
    }

    pub fn local_addr(&self) -> io::Result<SocketAddr> {
        match self {
            Stream::Real(stream) => stream.local_addr(),
            Stream::Simulated(half, _) => half.network.with(|net| net.address(half.endpoint_id)),
        }
    }

    pub fn into_split(self) -> (ReadHalf, WriteHalf) {
        match self {
            Stream::Real(stream) => {
                let (reader, writer) = stream.into_split();
                (ReadHalf::Real(reader), WriteHalf::Real(writer))
            }
            Stream::Simulated(reader, writer) => (ReadHalf::Simulated(reader), WriteHalf::Simulated(writer)),
        }
    }
}

#[expect(missing_docs, reason = "same as tokio's methods")]
impl ReadHalf {
    pub async fn ready(&self, interest: Interest) -> io::Result<Ready> {
        match self {
            ReadHalf::Real(half) => half.ready(interest).await,
            ReadHalf::Simulated(half) => half.ready(interest).await,
        }
    }
}

#[expect(missing_docs, reason = "same as tokio's methods")]
impl WriteHalf {
    pub async fn writable(&self) -> io::Result<()> {
        match self {
            WriteHalf::Real(half) => half.writable().await,
            WriteHalf::Simulated(half) => half.ready(Interest::WRITABLE).await.map(drop),
        }
    }

    pub fn try_write(&self, bytes: &[u8]) -> io::Result<usize> {
        match self {
            WriteHalf::Real(half) => half.try_write(bytes),
            WriteHalf::Simulated(half) => half.try_write(bytes),
        }
    }

    pub fn try_write_vectored(&self, parts: &[io::IoSlice<'_>]) -> io::Result<usize> {
        match self {
            WriteHalf::Real(half) => half.try_write_vectored(parts),
            WriteHalf::Simulated(half) => half.try_write(parts.first().map_or(&[], |part| part)),
        }
    }
}

impl AsyncRead for Stream {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Stream::Real(stream) => Pin::new(stream).poll_read(context, into),
            Stream::Simulated(reader, _) => reader.poll_read(context, into),
        }
    }
}

impl AsyncRead for ReadHalf {
    fn poll_read(
        self: Pin<&mut Self>,
        context: &mut Context<'_>,
        into: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        match self.get_mut() {
            ReadHalf::Real(half) => Pin::new(half).poll_read(context, into),
            ReadHalf::Simulated(half) => half.poll_read(context, into),
        }
    }
}

impl AsyncWrite for Stream {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Stream::Real(stream) => Pin::new(stream).poll_write(context, bytes),
            Stream::Simulated(_, writer) => writer.poll_write(context, bytes),
        }
    }

    fn poll_flush(self: Pin<&mut Self>, _context: &mut Context<'_>) -> Poll<io::Result<()>> {
        // Neither variant buffers data.
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Stream::Real(stream) => Pin::new(stream).poll_shutdown(context),
            Stream::Simulated(_, writer) => {
                writer.close();
                Poll::Ready(Ok(()))
            }
        }
    }
}

impl AsyncWrite for WriteHalf {
    fn poll_write(self: Pin<&mut Self>, context: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            WriteHalf::Real(half) => Pin::new(half).poll_write(context, bytes),
            WriteHalf::Simulated(half) => half.poll_write(context, bytes),
        }
    }

    fn poll_flush(self: Pin<&mut Self>, _context: &mut Context<'_>) -> Poll<io::Result<()>> {
        // Neither variant buffers data.
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            WriteHalf::Real(half) => Pin::new(half).poll_shutdown(context),
            WriteHalf::Simulated(half) => {
                half.close();
                Poll::Ready(Ok(()))
            }
        }
    }
}

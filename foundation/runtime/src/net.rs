//! TCP sockets. The types are tokio's, so that tokio's traits work on them, but only this module creates sockets. With
//! debug assertions, each type is an enum with the same methods: one variant is tokio's socket, and the other a
//! simulated socket.

use std::{
    io,
    net::{IpAddr, SocketAddr},
    ops::RangeInclusive,
    task::{Context, Poll, ready},
};

#[cfg(debug_assertions)]
pub use crate::simulation::{Listener, ReadHalf, Stream, WriteHalf};
#[cfg(not(debug_assertions))]
pub use tokio::net::{
    TcpListener as Listener, TcpStream as Stream,
    tcp::{OwnedReadHalf as ReadHalf, OwnedWriteHalf as WriteHalf},
};

/// Listens on `address`. Port 0 selects a free port.
pub async fn listen(address: SocketAddr) -> io::Result<Listener> {
    #[cfg(debug_assertions)]
    if let Some(listener) = crate::simulation::listen(address) {
        return listener;
    }
    let socket = match address {
        SocketAddr::V4(_) => tokio::net::TcpSocket::new_v4()?,
        SocketAddr::V6(_) => tokio::net::TcpSocket::new_v6()?,
    };
    // Without this option, a restarted server could not listen until the TIME_WAIT state of its old connections has
    // ended.
    socket.set_reuseaddr(true)?;
    socket.set_keepalive(true)?;
    #[cfg(target_os = "linux")]
    set_keepalive_times(&socket)?;
    #[cfg(target_os = "linux")]
    set_tcp_option(&socket, libc::TCP_NOTSENT_LOWAT, UNSENT_BYTES)?;
    socket.bind(address)?;
    let listener = socket.listen(BACKLOG)?;
    #[cfg(debug_assertions)]
    let listener = Listener::Real(listener);
    Ok(listener)
}

/// Maximum number of connections that the kernel holds until the server accepts them. The limit is high enough for many
/// clients that reconnect at the same time.
const BACKLOG: u32 = 4096;

/// Maximum number of bytes that the kernel holds for an accepted connection beyond those on their way to the client.
/// Without a limit, each slow reader takes 4 MiB, and a few hundred of them use up the machine's memory for TCP.
#[cfg(target_os = "linux")]
const UNSENT_BYTES: libc::c_int = 128 << 10;

/// Makes the kernel check idle connections: after a minute, and then up to four times with 15 seconds in between.
/// Accepted connections inherit this from the listening socket.
///
/// Without these checks, idle connections of clients whose machines have crashed would never end. Some routers and load
/// balancers also forget connections that are idle for some minutes. Clients that only wait for events would then get
/// none.
#[cfg(target_os = "linux")]
fn set_keepalive_times(socket: &tokio::net::TcpSocket) -> io::Result<()> {
    let times = [(libc::TCP_KEEPIDLE, 60), (libc::TCP_KEEPINTVL, 15), (libc::TCP_KEEPCNT, 4)];
    times.into_iter().try_for_each(|(option, value)| set_tcp_option(socket, option, value))
}

#[cfg(target_os = "linux")]
#[allow(unsafe_code, reason = "tokio cannot set these options")]
fn set_tcp_option(socket: &tokio::net::TcpSocket, option: libc::c_int, value: libc::c_int) -> io::Result<()> {
    let socket = std::os::fd::AsRawFd::as_raw_fd(socket);
    let length = size_of::<libc::c_int>() as libc::socklen_t;
    // SAFETY: the pointer points to a `c_int`, whose size is `length`. It is read only during the call.
    let result =
        unsafe { libc::setsockopt(socket, libc::IPPROTO_TCP, option, (&raw const value).cast(), length) };
    if result == 0 { Ok(()) } else { Err(io::Error::last_os_error()) }
}

/// Returns `Ready` when an accepted connection has room for about 64 KiB more, or has failed. Each call asks the kernel.
///
/// A writer that waits for this need not hold its bytes while its client is slow.
pub fn poll_room(stream: &Stream, context: &mut Context<'_>) -> Poll<io::Result<()>> {
    #[cfg(debug_assertions)]
    let Stream::Real(stream) = stream else { return Poll::Ready(Ok(())) };
    loop {
        // tokio takes a socket for writable until a call has failed with `WouldBlock`.
        ready!(stream.poll_write_ready(context))?;
        if stream.try_io(tokio::io::Interest::WRITABLE, || require_room(stream)).is_ok() {
            return Poll::Ready(Ok(()));
        }
    }
}

#[allow(unsafe_code, reason = "tokio cannot ask the kernel without writing")]
fn require_room(stream: &tokio::net::TcpStream) -> io::Result<()> {
    let mut asked =
        libc::pollfd { fd: std::os::fd::AsRawFd::as_raw_fd(stream), events: libc::POLLOUT, revents: 0 };
    // SAFETY: the pointer points to one `pollfd`, which is used only during the call.
    let ready = unsafe { libc::poll(&raw mut asked, 1, 0) };
    if ready == 0 { Err(io::ErrorKind::WouldBlock.into()) } else { Ok(()) }
}

/// Returns the addresses of the host `name` with `port`, at least one. `name` may also be an IP address. In a
/// simulation, only IP addresses work.
pub async fn resolve(name: &str, port: u16) -> io::Result<Vec<SocketAddr>> {
    if let Ok(ip) = name.parse::<IpAddr>() {
        return Ok(vec![SocketAddr::new(ip, port)]);
    }
    let found: Vec<SocketAddr> = tokio::net::lookup_host((name, port)).await?.collect();
    if found.is_empty() {
        return Err(io::Error::new(io::ErrorKind::NotFound, "the name has no address"));
    }
    Ok(found)
}

/// Makes [`resolve`] use only `/etc/hosts` and DNS. A static program must call this before it starts a thread.
///
/// For other sources in `/etc/nsswitch.conf`, glibc loads the machine's libraries, which crash with another version of it.
#[cfg(target_env = "gnu")]
#[allow(unsafe_code, reason = "std cannot choose the sources of host names")]
pub fn use_built_in_resolver() {
    unsafe extern "C" {
        fn __nss_configure_lookup(database: *const libc::c_char, sources: *const libc::c_char)
        -> libc::c_int;
    }
    // SAFETY: both strings end with a zero byte, and are never freed.
    unsafe { __nss_configure_lookup(c"hosts".as_ptr(), c"files dns".as_ptr()) };
}

/// Connects to `address`.
pub async fn connect(address: SocketAddr) -> io::Result<Stream> {
    #[cfg(debug_assertions)]
    if let Some(stream) = crate::simulation::connect(address).await {
        return stream;
    }
    let stream = tokio::net::TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    #[cfg(debug_assertions)]
    let stream = Stream::Real(stream);
    Ok(stream)
}

/// Returns the buffer size for the next read from a connection, in bytes. `asked` is the size for the last read, and
/// `read` is the number of bytes that it returned. The size doubles when a read fills the buffer, and halves when a
/// read fills less than a quarter of it.
pub fn next_read_size(asked: usize, read: usize, bounds: RangeInclusive<usize>) -> usize {
    if read >= asked {
        (asked * 2).min(*bounds.end())
    } else if read < asked / 4 {
        (asked / 2).max(*bounds.start())
    } else {
        asked
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn the_kernel_checks_idle_connections() {
        crate::task::runtime(1).unwrap().block_on(async {
            let listener = listen(SocketAddr::from(([127, 0, 0, 1], 0))).await.unwrap();
            let address = listener.local_addr().unwrap();
            let _client = connect(address).await.unwrap();
            let _accepted = listener.accept().await.unwrap();
            // The server's side of the connection. The field after the queues begins with 02 while a check is planned.
            let port = format!(":{:04X}", address.port());
            let connections = std::fs::read_to_string("/proc/net/tcp").unwrap();
            let connections = connections.lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
            let accepted = connections.filter(|fields| fields[1].ends_with(&port) && fields[3] == "01");
            let timers: Vec<_> = accepted.map(|fields| fields[5][..2].to_owned()).collect();
            assert_eq!(timers, ["02"]);
        });
    }

    #[test]
    fn the_read_size_grows_after_full_reads_and_shrinks_after_short_ones() {
        let next = |asked, read| next_read_size(asked, read, 1000..=3000);
        assert_eq!([next(1000, 1000), next(2000, 2000), next(3000, 3000)], [2000, 3000, 3000]);
        assert_eq!([next(2000, 1999), next(2000, 500)], [2000, 2000]);
        assert_eq!([next(3000, 499), next(1500, 0), next(1000, 0)], [1500, 1000, 1000]);
    }
}

//! Chooses the ports of servers that stop and start again.
//!
//! The kernel may give an ephemeral port to another test while the server is down, and the restart then fails. So these
//! ports are below the ephemeral range.

use std::{
    net::{Ipv4Addr, SocketAddr, TcpStream},
    ops::Range,
    sync::atomic::{AtomicU32, Ordering},
};

/// Ports of the tests in Rust. `checks.py` takes the following ones, and Linux chooses its own from 32768 on.
const PORTS: Range<u32> = 10_000..24_000;

/// Returns a free address on 127.0.0.1. No other test gets its port until all other ports were used.
pub(crate) fn free_address() -> SocketAddr {
    static COUNT: AtomicU32 = AtomicU32::new(0);
    let ports = PORTS.end - PORTS.start;
    // Test programs that run at the same time begin at distant ports, even if their process ids are close.
    let first = std::process::id() % ports * 5_347;
    let next = |_| PORTS.start + (first + COUNT.fetch_add(1, Ordering::Relaxed)) % ports;
    let mut addresses = PORTS.map(next).map(|port| SocketAddr::from((Ipv4Addr::LOCALHOST, port as u16)));
    // Connects instead of listening, because a child process that is just starting would keep the listener open.
    addresses.find(|address| TcpStream::connect(address).is_err()).expect("a free port")
}

//! Reserves the ports of servers that stop and start again.
//!
//! The kernel may give an ephemeral port to another test while the server is down, and the restart then fails. So these
//! ports are below the ephemeral range. Tests are processes of their own. A process reserves TCP ports by binding the UDP
//! port with the same number, which the kernel frees when the process ends.

use std::{
    net::{Ipv4Addr, SocketAddr, TcpStream, UdpSocket},
    ops::Range,
    sync::Mutex,
};

/// Ports of the tests in Rust. `helpers/checks.py` takes the following ones, and Linux chooses its own from 32768 on.
const PORTS: Range<u16> = 10_000..24_000;

/// Number of ports that the reservation of their first one covers.
const BLOCK: u16 = 25;

/// Reserves `port` until the result is dropped. Returns `None` if another test has reserved it.
pub(crate) fn reserve(port: u16) -> Option<UdpSocket> {
    UdpSocket::bind((Ipv4Addr::LOCALHOST, port)).ok()
}

/// Returns a free address on 127.0.0.1. No other test gets its port while this process runs.
pub(crate) fn free_address() -> SocketAddr {
    static BLOCKS: Mutex<Vec<(UdpSocket, Range<u16>)>> = Mutex::new(Vec::new());
    let mut blocks = BLOCKS.lock().unwrap();
    loop {
        let Some(port) = blocks.last_mut().and_then(|(_, unused)| unused.next()) else {
            blocks.push(reserve_block());
            continue;
        };
        // Connects instead of listening, because a child process that is just starting would keep the listener open.
        let address = SocketAddr::from((Ipv4Addr::LOCALHOST, port));
        if TcpStream::connect(address).is_err() {
            return address;
        }
    }
}

fn reserve_block() -> (UdpSocket, Range<u16>) {
    let mut firsts: Vec<u16> = PORTS.step_by(BLOCK.into()).collect();
    // Each process begins at another block, because connections of the previous test may still be closing.
    let start = std::process::id() as usize % firsts.len();
    firsts.rotate_left(start);
    firsts.into_iter().find_map(|first| Some((reserve(first)?, first..first + BLOCK))).expect("a free port")
}

//! Forwards the connections to a node with the delay of a link between two regions.

use std::{io, net::SocketAddr, time::Duration};

use runtime::{
    Clock,
    net::{ReadHalf, Stream, WriteHalf},
};
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    sync::mpsc,
};

/// Time for which each byte is on its way.
const DELAY: Duration = Duration::from_millis(40);
/// Maximum size of one read, in bytes.
const READ_BYTES: usize = 64 << 10;
/// Maximum number of reads that are on their way in one direction.
const READS_MAX: usize = 256;

/// Listens on a free port, and forwards all connections to `node` until the process ends. Returns the address.
pub(super) async fn open(node: SocketAddr) -> io::Result<SocketAddr> {
    let listener = runtime::net::listen((node.ip(), 0).into()).await?;
    let address = listener.local_addr()?;
    drop(runtime::task::spawn(async move {
        loop {
            match listener.accept().await {
                Ok((caller, _)) => drop(runtime::task::spawn(forward(caller, node))),
                Err(_) => runtime::time::sleep(DELAY).await,
            }
        }
    }));
    Ok(address)
}

/// Forwards one connection, until either side ends it.
async fn forward(caller: Stream, node: SocketAddr) -> io::Result<()> {
    caller.set_nodelay(true)?;
    let ((from_caller, to_caller), (from_node, to_node)) =
        (caller.into_split(), runtime::net::connect(node).await?.into_split());
    runtime::select! {
        ended = copy_late(from_caller, to_node) => ended,
        ended = copy_late(from_node, to_caller) => ended,
    }
}

async fn copy_late(mut from: ReadHalf, mut to: WriteHalf) -> io::Result<()> {
    let (clock, (sender, mut receiver)) = (&Clock::real(), mpsc::channel(READS_MAX));
    let read = async move {
        let mut buffer = vec![0; READ_BYTES];
        while let Ok(len @ 1..) = from.read(&mut buffer).await {
            if sender.send((clock.time_since_boot() + DELAY, buffer[..len].to_vec())).await.is_err() {
                return;
            }
        }
    };
    let write = async move {
        while let Some((arrival, bytes)) = receiver.recv().await {
            runtime::time::sleep(clock.time_until(arrival)).await;
            to.write_all(&bytes).await?;
        }
        Ok(())
    };
    futures_util::future::join(read, write).await.1
}

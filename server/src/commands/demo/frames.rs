//! Exchanges messages that begin with their length, as those of ZooKeeper and Kafka do.

use std::io;

use runtime::net::Stream;
use tokio::io::{AsyncReadExt, AsyncWriteExt};

/// Maximum size of a response, in bytes.
const ANSWER_MAX: usize = 4096;

/// Sends a request, and returns the response without its length.
pub(super) async fn exchange(stream: &mut Stream, request: &[u8]) -> io::Result<Vec<u8>> {
    stream.write_all(&[&(request.len() as u32).to_be_bytes()[..], request].concat()).await?;
    let length = stream.read_u32().await? as usize;
    if length > ANSWER_MAX {
        return Err(io::Error::other("the response is too long"));
    }
    let mut response = vec![0; length];
    stream.read_exact(&mut response).await?;
    Ok(response)
}

//! Relays a connection through a third node, if the link between two nodes has failed (ADR 80).
//!
//! ```text
//! A                             C                          B
//! TLS, Relay (B, hello)  ---->  checks the hello, connects ---->
//!                        <----  RelayAccepted
//! TLS, Hello, messages   <----  copies bytes               ---->
//! ```
//! A and B run their usual handshake over this socket, so C can neither read nor change their messages. C relays only to
//! a node with which it has a direct connection, so there is one hop at most.

use std::net::SocketAddr;

use core_types::{DecodeError, Decoder, NodeId};
use runtime::net::{ReadHalf, WriteHalf};
use rustls::server::UnbufferedServerConnection;
use tokio::io::{BufReader, copy_buf};

use crate::{
    context::TransportContext,
    frame::{FrameKind, HELLO_MAX},
    framed_tls::{DisconnectReason, FramedTls},
    one_shot::{client_config, connect},
};

/// Size of the buffer for each direction of a relayed connection, in bytes.
const BUFFER_BYTES: usize = 64 << 10;

/// Asks the node at `relay` for a socket that leads to `target`.
pub(crate) async fn open(
    context: &TransportContext,
    relay: SocketAddr,
    target: NodeId,
) -> Result<(ReadHalf, WriteHalf), DisconnectReason> {
    let mut connection = connect(relay, client_config(&context.certificates)?).await?;
    let request = [&target.0.to_le_bytes()[..], &context.authorizer.hello().encode()].concat();
    connection.send(FrameKind::Relay, &request).await?;
    match connection.next(HELLO_MAX).await? {
        (FrameKind::RelayAccepted, _) => Ok(connection.into_socket()),
        (FrameKind::Rejected, why) => Err(DisconnectReason::rejected_by_peer(&why)),
        _ => Err(DecodeError("response to a request for a relay").into()),
    }
}

/// Returns the target and the encoded hello in the payload of a [`FrameKind::Relay`].
pub(crate) fn decode_request(bytes: &[u8]) -> Result<(NodeId, &[u8]), DecodeError> {
    let mut reader = Decoder::new(bytes);
    Ok((NodeId(reader.u64("target of a relay")?), reader.rest()))
}

/// Connects a node that was authorized with `target`, and copies their bytes until one of them closes its connection.
pub(crate) async fn serve(
    context: &TransportContext,
    mut caller: FramedTls<UnbufferedServerConnection>,
    target: NodeId,
) -> Result<(), DisconnectReason> {
    let Some(address) = context.direct_peers().get(&target).copied() else {
        // Nodes ask this all the time about a node that is down, so it does not count as a rejection.
        caller.reject(format!("the relay has no direct connection to node {target}")).await;
        return Ok(());
    };
    let Ok(_permit) = context.relay_permits.try_acquire() else {
        return Err(caller.reject("the node relays no further connections".into()).await);
    };
    let connected = context.within_handshake_limit(async { Ok(runtime::net::connect(address).await?) });
    let (from_target, mut to_target) = connected.await?.into_split();
    caller.send(FrameKind::RelayAccepted, &[]).await?;
    let (from_caller, mut to_caller) = caller.into_socket();
    let [mut from_caller, mut from_target] =
        [from_caller, from_target].map(|socket| BufReader::with_capacity(BUFFER_BYTES, socket));
    // Both nodes close an idle connection, so the relay needs no time limit.
    runtime::select! {
        copied = copy_buf(&mut from_caller, &mut to_target) => copied?,
        copied = copy_buf(&mut from_target, &mut to_caller) => copied?,
    };
    Ok(())
}

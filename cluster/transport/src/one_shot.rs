//! Sends one-shot requests to a node, for clients that are not nodes of the cluster yet, such as a node that wants to
//! join.
//!
//! A request is one frame, and so is the response. Both use the same listener as the messages between nodes. A client
//! without a certificate may send requests too, but the node handles these separately
//! ([`PeerAuthorizer::on_anonymous_request`]).
//!
//! [`PeerAuthorizer::on_anonymous_request`]: crate::PeerAuthorizer::on_anonymous_request

use std::{fmt, net::SocketAddr, sync::Arc, time::Duration};

use bytes::Bytes;
use runtime::{
    Clock,
    net::{ReadHalf, WriteHalf},
};
use rustls::ClientConfig;
use tls::{AuthorityPublicKey, Certificates};
use tokio::sync::oneshot;

use crate::{
    frame::{ANSWER_MAX, ASK_MAX, CERTIFIED_ASK_MAX, FrameKind},
    framed_tls::{DisconnectReason, FramedTls},
};

/// Error: a one-shot request got no response. Contains the reason as text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RequestError {
    /// The node belongs to another cluster. Retrying is useless.
    ForeignCluster(String),
    /// The node could not be reached, one side did not trust the other, or the node rejected the request or did not
    /// answer in time. A later attempt may succeed.
    Retryable(String),
}

impl fmt::Display for RequestError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (RequestError::ForeignCluster(why) | RequestError::Retryable(why)) = self;
        f.write_str(why)
    }
}

/// Sends the response to a one-shot request. Dropping this value rejects the request.
#[derive(Debug)]
pub struct OneShotResponder(pub(crate) oneshot::Sender<Bytes>);

impl OneShotResponder {
    /// Sends the response, which may have up to 1 MiB.
    pub fn send(self, response: Bytes) {
        // This fails if the client has disconnected.
        let _ = self.0.send(response);
    }
}

/// Sends a request to the node at `address` and returns the response. `payload` may have up to 20 MiB. The transport
/// does not interpret `payload`; the node's [`crate::PeerAuthorizer`] does.
///
/// # Errors
/// The reason why there is no response within `timeout_ms`.
pub async fn request(
    address: SocketAddr,
    certificates: &Certificates,
    payload: &[u8],
    timeout_ms: u64,
) -> Result<Bytes, RequestError> {
    request_with(address, client_config(certificates), (payload, CERTIFIED_ASK_MAX), timeout_ms).await
}

/// Sends a request to the node at `address` without presenting a certificate. The node must present a certificate
/// signed by `authority`. `payload` may have up to 64 KiB.
///
/// # Errors
/// Like [`request()`].
pub async fn request_anonymously(
    address: SocketAddr,
    authority: AuthorityPublicKey,
    clock: &Clock,
    payload: &[u8],
    timeout_ms: u64,
) -> Result<Bytes, RequestError> {
    request_with(address, Ok(authority.anonymous_client_config(clock)), (payload, ASK_MAX), timeout_ms).await
}

async fn request_with(
    address: SocketAddr,
    config: Result<Arc<ClientConfig>, DisconnectReason>,
    (payload, bytes_max): (&[u8], usize),
    timeout_ms: u64,
) -> Result<Bytes, RequestError> {
    if payload.len() > bytes_max {
        return Err(RequestError::Retryable("the request is too long".into()));
    }
    let exchange = async {
        let mut connection = connect(address, config?).await?;
        let mut parts = payload.chunks(ASK_MAX);
        let last = parts.next_back().unwrap_or_default();
        for part in parts {
            connection.send(FrameKind::RequestPart, part).await?;
        }
        connection.send(FrameKind::Request, last).await?;
        match connection.next(ANSWER_MAX).await? {
            (FrameKind::Response, response) => {
                connection.lingering_close().await;
                Ok(response)
            }
            (FrameKind::Rejected, why) => Err(DisconnectReason::rejected_by_peer(&why)),
            _ => Err(DisconnectReason::Malformed(core_types::DecodeError("response"))),
        }
    };
    match runtime::time::timeout(Duration::from_millis(timeout_ms), exchange).await {
        Some(Ok(response)) => Ok(response),
        Some(Err(DisconnectReason::Tls(error))) if error.is_unknown_authority() => {
            Err(RequestError::ForeignCluster(format!("{address} belongs to another cluster: {error}")))
        }
        Some(Err(reason)) => Err(RequestError::Retryable(format!("{address}: {reason}"))),
        None => Err(RequestError::Retryable(format!("{address}: no answer in time"))),
    }
}

/// Returns the TLS configuration for connections to peers.
pub(crate) fn client_config(certificates: &Certificates) -> Result<Arc<ClientConfig>, DisconnectReason> {
    let config = certificates.client_config();
    config.ok_or_else(|| {
        DisconnectReason::RejectedByUs(
            "the certificates are not configured for connections to other nodes".into(),
        )
    })
}

/// Connects to a node and completes the TLS handshake, which checks the node's certificate.
pub(crate) async fn connect(
    address: SocketAddr,
    config: Arc<ClientConfig>,
) -> Result<FramedTls<rustls::client::UnbufferedClientConnection>, DisconnectReason> {
    begin_tls(runtime::net::connect(address).await?.into_split(), address, config).await
}

/// Completes the TLS handshake over a socket that leads to the node at `address`.
pub(crate) async fn begin_tls(
    socket: (ReadHalf, WriteHalf),
    address: SocketAddr,
    config: Arc<ClientConfig>,
) -> Result<FramedTls<rustls::client::UnbufferedClientConnection>, DisconnectReason> {
    let channel = tls::ClientChannel::connect(config, address.ip().into())?;
    let mut framed_tls = FramedTls::new(socket, channel);
    framed_tls.shake_hands().await?;
    Ok(framed_tls)
}

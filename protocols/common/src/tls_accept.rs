//! Detects whether a new client uses TLS, and completes the TLS handshake if so.
//!
//! One deadline covers the TLS handshake and the protocol's own handshake.
//!
//! A TLS handshake costs the server a signature, and memory for certificates. With an RSA key, the signature takes
//! about a millisecond of processor time. With a P-256 key, a whole handshake takes 80 µs. Therefore the number of
//! simultaneous TLS handshakes has its own limit ([`crate::ConnectionLimits::max_tls_handshakes`]), which is lower than
//! the limit for connections. Clients that never finish their TLS handshake cannot occupy all connections, so plaintext
//! clients can still connect.

use std::sync::Arc;

use ::tls::{Certificates, ServerChannel};
use bytes::{Buf, Bytes, BytesMut};
use runtime::net::Stream;
use tokio::{
    io::{AsyncReadExt, AsyncWriteExt},
    sync::Semaphore,
};

use crate::{
    connection::{DisconnectReason, Encryption, READ_MIN, lingering_close},
    counters::ConnectionMetrics,
    tls_policy::{HANDSHAKE_RECORD, TlsUpgrade},
};

/// A new client that uses plaintext, or that has completed the TLS handshake.
pub(crate) struct AcceptedClient {
    pub(crate) encryption: Encryption,
    /// Bytes that the client has sent so far, after decryption.
    pub(crate) first: BytesMut,
    /// The client's certificate, DER-encoded and verified, if the client presented one.
    pub(crate) certificate: Option<Bytes>,
}

impl AcceptedClient {
    /// Creates a client that uses plaintext and has sent `first`.
    pub(crate) fn plaintext(first: BytesMut) -> AcceptedClient {
        AcceptedClient { encryption: Encryption::Plaintext, first, certificate: None }
    }
}

/// The messages of a listener, as far as they matter for TLS.
#[derive(Clone, Copy)]
pub(crate) enum Application {
    /// A protocol with its own messages, whose clients may ask for TLS in plaintext if it has an upgrade.
    Messages(Option<&'static TlsUpgrade>),
    /// HTTP, whose version the client may negotiate.
    Http,
}

/// Detects from the client's first bytes whether the client uses TLS, and completes the TLS handshake if so. A
/// plaintext client is disconnected unless `accepts_plaintext` is true, or the protocol has a [`TlsUpgrade`].
/// `handshakes` has one permit for each simultaneous TLS handshake.
pub(crate) async fn accept_tls(
    stream: &mut Stream,
    certificates: &Certificates,
    accepts_plaintext: bool,
    application: Application,
    handshakes: &Semaphore,
    metrics: &ConnectionMetrics,
) -> Result<AcceptedClient, DisconnectReason> {
    // Wait for the first bytes before allocating a buffer, so that a silent client uses no memory.
    stream.readable().await?;
    let mut first = BytesMut::new();
    if read(stream, &mut first, metrics).await? == 0 {
        return Err(DisconnectReason::Graceful);
    }
    if first.first() != Some(&HANDSHAKE_RECORD) {
        match application {
            Application::Messages(Some(upgrade)) => {
                if !negotiate(stream, &mut first, upgrade, metrics).await? {
                    return Ok(AcceptedClient::plaintext(first));
                }
            }
            _ if accepts_plaintext => return Ok(AcceptedClient::plaintext(first)),
            _ => return Err(DisconnectReason::ClosedByServer("not TLS")),
        }
    }
    let _permit =
        handshakes.try_acquire().map_err(|_| DisconnectReason::ClosedByServer("too many TLS handshakes"))?;
    let config = match application {
        Application::Http => certificates.http_server_config(),
        Application::Messages(None) => certificates.server_config(),
        Application::Messages(Some(upgrade)) => {
            let mut config = Arc::unwrap_or_clone(certificates.server_config());
            config.alpn_protocols = vec![upgrade.alpn_name.to_vec()];
            Arc::new(config)
        }
    };
    let mut channel = Box::new(ServerChannel::new(config, first)?);
    let mut input = BytesMut::new();
    loop {
        let opened = channel.decrypt(&mut input);
        send(stream, &mut channel, metrics).await?;
        if let Err(error) = opened {
            // Wait for the client to close the connection, so that the client can read the TLS alert with the reason.
            stream.shutdown().await?;
            lingering_close(stream).await;
            return Err(error.into());
        }
        if !channel.is_handshaking() {
            break;
        }
        if channel.is_ended() || read(stream, &mut channel.received, metrics).await? == 0 {
            return Err(DisconnectReason::Tls(
                "the client closed the connection during the handshake".into(),
            ));
        }
    }
    metrics.tls.increment(1);
    if input.is_empty() {
        // The client has sent the last message of the handshake, but no request yet. Acknowledge this message at once.
        // Many clients use Nagle's algorithm and send their first request only after the acknowledgement, which the
        // kernel would otherwise delay by 40 ms. If this call fails, the request only arrives later.
        let _ = stream.set_quickack(true);
    }
    let certificate = channel.peer_certificate();
    Ok(AcceptedClient { encryption: Encryption::Tls(channel), first: input, certificate })
}

/// Answers the requests for encryption at the front of `first`, and removes them. Returns true if TLS begins. The
/// remaining bytes then belong to the handshake, so that nobody can put plaintext before the encrypted messages.
async fn negotiate(
    stream: &mut Stream,
    first: &mut BytesMut,
    upgrade: &TlsUpgrade,
    metrics: &ConnectionMetrics,
) -> Result<bool, DisconnectReason> {
    let mut is_requested = false;
    for (request, answer) in [(upgrade.other_request, upgrade.refusal), (upgrade.request, upgrade.acceptance)]
    {
        while first.len() < request.len() && request.starts_with(first) {
            if read(stream, first, metrics).await? == 0 {
                return Err(DisconnectReason::Graceful);
            }
        }
        is_requested = first.starts_with(request);
        if is_requested {
            first.advance(request.len());
            stream.write_all(answer).await?;
            metrics.sent.increment(answer.len() as u64);
            metrics.writes.increment(1);
        }
    }
    Ok(is_requested)
}

async fn read(
    stream: &mut Stream,
    into: &mut BytesMut,
    metrics: &ConnectionMetrics,
) -> Result<usize, DisconnectReason> {
    into.reserve(READ_MIN);
    let read = stream.read_buf(into).await?;
    metrics.received.increment(read as u64);
    Ok(read)
}

async fn send(
    stream: &mut Stream,
    channel: &mut ServerChannel,
    metrics: &ConnectionMetrics,
) -> Result<(), DisconnectReason> {
    let bytes = channel.unsent().len();
    if bytes > 0 {
        stream.write_all(channel.unsent()).await?;
        channel.sent(bytes);
        metrics.sent.increment(bytes as u64);
        metrics.writes.increment(1);
    }
    Ok(())
}

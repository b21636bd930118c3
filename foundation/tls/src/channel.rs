//! The TLS state of one connection, without I/O.
//!
//! [`Channel::decrypt`] turns received records into plaintext, and [`Channel::encrypt`] turns plaintext into records.
//! An idle channel holds keys and at most 1 KB of buffers. Received bytes are kept only while a record is incomplete,
//! and encrypted bytes only until the socket has accepted them. Buffers that have become empty are then released,
//! except for a small send buffer. A program with few channels and much traffic can keep larger buffers
//! ([`Channel::with_buffer_limit`]).

use std::{fmt, mem, sync::Arc};

use bytes::{Buf, Bytes, BytesMut};
use rustls::{
    CertificateError, ClientConfig, CommonState, Error, ServerConfig,
    client::{ClientConnectionData, UnbufferedClientConnection},
    pki_types::ServerName,
    server::{ServerConnectionData, UnbufferedServerConnection},
    unbuffered::{ConnectionState, EncodeError, EncryptError, UnbufferedStatus},
};

/// Maximum size of an incomplete record or handshake message, in bytes. A record has little more than 16 KiB, and the
/// limit is also larger than any usual certificate chain.
const UNFINISHED_MAX: usize = 64 << 10;
/// Maximum number of bytes that are encrypted at a time. This limit avoids a complete encrypted copy of a large
/// response.
const ENCRYPT_MAX: usize = 64 << 10;
/// Maximum number of bytes that encryption adds to a record.
const RECORD_OVERHEAD: usize = 64;
/// Maximum length of the plaintext in a record, in bytes.
const RECORD_BYTES: usize = 16 << 10;
/// Capacity up to which an empty send buffer is always kept for reuse, in bytes.
const KEEP: usize = 1 << 10;

/// Error that ends a channel. [`Channel::unsent`] may then contain an alert that informs the other side.
#[derive(Debug)]
pub enum TlsError {
    /// One side rejected the other, or violated the protocol.
    Protocol(Error),
    /// The input or the call is not valid in the current state of the channel. Contains a description for people.
    InvalidState(String),
}

impl TlsError {
    /// Returns whether the other side presented a certificate of an unknown authority. A retry would then fail too. A
    /// wrong signature counts as well, because it usually means that an unknown authority has the same name as a
    /// trusted one.
    pub fn is_unknown_authority(&self) -> bool {
        let unknown = [CertificateError::UnknownIssuer, CertificateError::BadSignature];
        matches!(self, TlsError::Protocol(Error::InvalidCertificate(error)) if unknown.contains(error))
    }
}

impl fmt::Display for TlsError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            TlsError::Protocol(error) => error.fmt(f),
            TlsError::InvalidState(message) => f.write_str(message),
        }
    }
}

impl From<Error> for TlsError {
    fn from(error: Error) -> TlsError {
        TlsError::Protocol(error)
    }
}

/// One side of a TLS connection: client or server.
pub trait TlsSide {
    /// State that rustls keeps for this side only.
    type Data;

    /// Lets rustls process the received bytes.
    fn process<'c, 'i>(&'c mut self, received: &'i mut [u8]) -> UnbufferedStatus<'c, 'i, Self::Data>;

    /// Returns the part of the state that has the same type for clients and servers.
    fn common(&self) -> &CommonState;
}

impl TlsSide for UnbufferedServerConnection {
    type Data = ServerConnectionData;

    fn process<'c, 'i>(&'c mut self, received: &'i mut [u8]) -> UnbufferedStatus<'c, 'i, Self::Data> {
        self.process_tls_records(received)
    }

    fn common(&self) -> &CommonState {
        self
    }
}

impl TlsSide for UnbufferedClientConnection {
    type Data = ClientConnectionData;

    fn process<'c, 'i>(&'c mut self, received: &'i mut [u8]) -> UnbufferedStatus<'c, 'i, Self::Data> {
        self.process_tls_records(received)
    }

    fn common(&self) -> &CommonState {
        self
    }
}

/// Channel of the server side.
pub type ServerChannel = Channel<UnbufferedServerConnection>;
/// Channel of the client side.
pub type ClientChannel = Channel<UnbufferedClientConnection>;

/// The TLS state of one connection.
pub struct Channel<S> {
    tls: S,
    /// Received bytes that have not been decrypted yet. The caller appends to this buffer.
    pub received: BytesMut,
    encrypted: Vec<u8>,
    /// Number of bytes of `encrypted` that have been sent.
    sent: usize,
    /// Number of plaintext bytes in `encrypted`.
    plaintext_bytes: usize,
    /// Capacity up to which empty buffers are kept, in bytes: see [`Channel::with_buffer_limit`].
    buffer_limit: usize,
    ended: bool,
}

impl ServerChannel {
    /// Creates a server channel. `received` contains the bytes that have already arrived.
    ///
    /// # Errors
    /// If `config` is not usable.
    pub fn new(config: Arc<ServerConfig>, received: BytesMut) -> Result<ServerChannel, TlsError> {
        Ok(Channel::over(UnbufferedServerConnection::new(config)?, received))
    }
}

impl ClientChannel {
    /// Creates a client channel to the server `name`. The first call of [`Channel::decrypt`] produces the first bytes
    /// to send.
    ///
    /// # Errors
    /// If `config` is not usable.
    pub fn connect(config: Arc<ClientConfig>, name: ServerName<'static>) -> Result<ClientChannel, TlsError> {
        Ok(Channel::over(UnbufferedClientConnection::new(config, name)?, BytesMut::new()))
    }
}

impl<S: TlsSide> Channel<S> {
    fn over(tls: S, received: BytesMut) -> Channel<S> {
        Channel {
            tls,
            received,
            encrypted: Vec::new(),
            sent: 0,
            plaintext_bytes: 0,
            buffer_limit: 0,
            ended: false,
        }
    }

    /// Sets the capacity, in bytes, up to which the channel keeps a buffer that has become empty. Larger buffers are
    /// released. A send buffer of up to 1 KB is always kept.
    #[must_use]
    pub fn with_buffer_limit(self, bytes: usize) -> Channel<S> {
        Channel { buffer_limit: bytes, ..self }
    }

    /// Decrypts the received bytes and appends the plaintext to `input`. Afterwards there may be bytes to send.
    ///
    /// # Errors
    /// If the received bytes are not valid TLS, or if the other side is not trusted. [`Channel::unsent`] may then
    /// contain an alert that informs the other side.
    pub fn decrypt(&mut self, input: &mut BytesMut) -> Result<(), TlsError> {
        let mut outcome = self.advance(input);
        if outcome.is_err() {
            self.take_alert();
            self.received.clear();
        } else if self.received.len() > UNFINISHED_MAX {
            outcome = Err(TlsError::InvalidState("a record or handshake message is too long".into()));
        }
        // The buffer is empty. If its capacity is above the limit, `try_reclaim` succeeds and the buffer is released.
        if self.received.is_empty() && self.received.try_reclaim(self.buffer_limit + 1) {
            self.received = BytesMut::new();
        }
        outcome
    }

    /// Takes the alert that informs the other side about a failure. After a failure, rustls returns the alert before it
    /// processes any input, and no more input may be processed.
    fn take_alert(&mut self) {
        let UnbufferedStatus { state, .. } = self.tls.process(&mut self.received);
        if let Ok(ConnectionState::EncodeTlsData(mut alert)) = state {
            // If the alert cannot be encoded, the other side still sees that the connection ends.
            let _ = append(&mut self.encrypted, 0, |buffer| alert.encode(buffer));
        }
    }

    fn advance(&mut self, input: &mut BytesMut) -> Result<(), TlsError> {
        loop {
            let UnbufferedStatus { mut discard, state } = self.tls.process(&mut self.received);
            let mut waits = false;
            let outcome = match state {
                Ok(ConnectionState::ReadTraffic(mut traffic)) => loop {
                    match traffic.next_record() {
                        Some(Ok(record)) => {
                            discard += record.discard;
                            input.extend_from_slice(record.payload);
                        }
                        Some(Err(error)) => break Err(error),
                        None => break Ok(()),
                    }
                },
                Ok(ConnectionState::EncodeTlsData(mut message)) => {
                    let encoded = append(&mut self.encrypted, 0, |buffer| message.encode(buffer));
                    encoded.map_err(|error| Error::General(error.to_string()))
                }
                // The message is in `encrypted` already and will be sent in order, so rustls can continue.
                Ok(ConnectionState::TransmitTlsData(message)) => {
                    message.done();
                    Ok(())
                }
                Ok(ConnectionState::PeerClosed | ConnectionState::Closed) => {
                    self.ended = true;
                    waits = true;
                    Ok(())
                }
                Ok(ConnectionState::BlockedHandshake | ConnectionState::WriteTraffic(_)) => {
                    waits = true;
                    Ok(())
                }
                Ok(_) => Err(Error::General("the client sent early data, which is not allowed".into())),
                Err(error) => Err(error),
            };
            self.received.advance(discard);
            outcome?;
            if waits {
                return Ok(());
            }
        }
    }

    /// Returns whether the handshake is still in progress.
    pub fn is_handshaking(&self) -> bool {
        self.tls.common().is_handshaking()
    }

    /// Returns whether the other side has closed its sending direction.
    pub fn is_ended(&self) -> bool {
        self.ended
    }

    /// Returns the protocol on which both sides have agreed with ALPN. A server knows it after the client's first
    /// message.
    pub fn alpn_protocol(&self) -> Option<&[u8]> {
        self.tls.common().alpn_protocol()
    }

    /// Returns the certificate that the other side has presented and proved to own, in DER.
    pub fn peer_certificate(&self) -> Option<Bytes> {
        let chain = self.tls.common().peer_certificates()?;
        chain.first().map(|certificate| Bytes::copy_from_slice(certificate))
    }

    /// Encrypts the beginning of `plaintext`, and returns the number of bytes of `plaintext` that were encrypted. Must
    /// be called only when [`Channel::unsent`] is empty.
    ///
    /// # Errors
    /// If the handshake is not complete, or if the channel has been closed.
    pub fn encrypt(&mut self, plaintext: &[u8]) -> Result<usize, TlsError> {
        debug_assert!(self.unsent().is_empty(), "earlier bytes must be sent first");
        let plaintext = &plaintext[..plaintext.len().min(ENCRYPT_MAX)];
        loop {
            let UnbufferedStatus { state, .. } = self.tls.process(&mut []);
            match state? {
                ConnectionState::WriteTraffic(mut traffic) => {
                    let records = plaintext.len().div_ceil(RECORD_BYTES);
                    let bytes = plaintext.len() + records * RECORD_OVERHEAD;
                    let encrypted =
                        append(&mut self.encrypted, bytes, |buffer| traffic.encrypt(plaintext, buffer));
                    encrypted.map_err(|error| TlsError::InvalidState(error.to_string()))?;
                    self.plaintext_bytes = plaintext.len();
                    return Ok(plaintext.len());
                }
                // After many records, rustls changes the keys and has to tell the other side.
                ConnectionState::EncodeTlsData(mut message) => {
                    let encoded = append(&mut self.encrypted, 0, |buffer| message.encode(buffer));
                    encoded.map_err(|error| TlsError::InvalidState(error.to_string()))?;
                }
                ConnectionState::TransmitTlsData(message) => message.done(),
                _ => {
                    return Err(TlsError::InvalidState(
                        "the handshake is not complete, or the channel is closed".into(),
                    ));
                }
            }
        }
    }

    /// Appends the alert `close_notify`, which announces that no more data follows.
    pub fn close(&mut self) {
        let UnbufferedStatus { state, .. } = self.tls.process(&mut []);
        if let Ok(ConnectionState::WriteTraffic(mut traffic)) = state {
            // If this fails, the only consequence is that the other side cannot distinguish an intended end from a
            // broken connection.
            let _ = append(&mut self.encrypted, 0, |buffer| traffic.queue_close_notify(buffer));
        }
    }

    /// Returns the bytes to send next.
    pub fn unsent(&self) -> &[u8] {
        &self.encrypted[self.sent..]
    }

    /// Records that `bytes` of [`Channel::unsent`] have been sent. Returns the number of plaintext bytes that have now
    /// been sent completely, or 0 while encrypted bytes remain.
    pub fn sent(&mut self, bytes: usize) -> usize {
        self.sent += bytes;
        if self.sent < self.encrypted.len() {
            return 0;
        }
        self.sent = 0;
        self.encrypted.clear();
        if self.encrypted.capacity() > self.buffer_limit.max(KEEP) {
            self.encrypted = Vec::new();
        }
        mem::take(&mut self.plaintext_bytes)
    }
}

/// An encoding error that may contain the number of bytes that the output needs.
trait RequiredSize {
    fn required_bytes(&self) -> Option<usize>;
}

impl RequiredSize for EncodeError {
    fn required_bytes(&self) -> Option<usize> {
        match self {
            EncodeError::InsufficientSize(size) => Some(size.required_size),
            EncodeError::AlreadyEncoded => None,
        }
    }
}

impl RequiredSize for EncryptError {
    fn required_bytes(&self) -> Option<usize> {
        match self {
            EncryptError::InsufficientSize(size) => Some(size.required_size),
            EncryptError::EncryptExhausted => None,
        }
    }
}

/// Appends the output of `write` to `out`. Offers `bytes` of space first, and more if `write` asks for it.
fn append<E: RequiredSize>(
    out: &mut Vec<u8>,
    bytes: usize,
    mut write: impl FnMut(&mut [u8]) -> Result<usize, E>,
) -> Result<(), E> {
    let before = out.len();
    out.resize(before + bytes, 0);
    let mut written = write(&mut out[before..]);
    if let Some(required) = written.as_ref().err().and_then(RequiredSize::required_bytes) {
        out.resize(before + required, 0);
        written = write(&mut out[before..]);
    }
    out.truncate(before + *written.as_ref().unwrap_or(&0));
    written.map(|_| ())
}

#[cfg(test)]
impl<S: TlsSide> Channel<S> {
    /// Changes the keys, as rustls does by itself after millions of records.
    pub(crate) fn change_keys(&mut self) {
        let UnbufferedStatus { state, .. } = self.tls.process(&mut []);
        let Ok(ConnectionState::WriteTraffic(traffic)) = state else { panic!("the channel is not open") };
        traffic.refresh_traffic_keys().expect("TLS 1.3 supports key updates");
    }
}

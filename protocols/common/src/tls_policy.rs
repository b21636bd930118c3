//! Defines [`TlsPolicy`], which says whether a listener accepts TLS, plaintext, or both on the same port.
//!
//! The server detects TLS by the first byte that a client sends. A TLS connection begins with a record of type 22
//! (0x16). No plaintext client of Holdfast begins with this byte:
//!
//! - ZooKeeper: as the first byte of a length, it would announce 352 MiB, far above the maximum of `jute.maxbuffer`.
//! - ZooKeeper's four-letter words and HTTP: these begin with letters.
//! - Cassandra: the first byte is the protocol version, which is 1 to 5, or 0x41 and above in DataStax's variant.
//! - Kafka and PostgreSQL: a connection begins with a length too, and no first message may have 352 MiB.
//!
//! Most clients of PostgreSQL ask in plaintext before they begin TLS ([`TlsUpgrade`]).
//!
//! Detecting TLS costs a plaintext connection only one comparison. The crate `tls` implements TLS itself.

use std::sync::Arc;

use tls::Certificates;

/// Type of the record that begins a TLS connection.
pub(crate) const HANDSHAKE_RECORD: u8 = 0x16;

/// Encryption that a listener accepts.
#[derive(Clone, Debug, Default)]
pub enum TlsPolicy {
    /// Plaintext only.
    #[default]
    Off,
    /// TLS or plaintext, as the client chooses.
    Optional(Arc<Certificates>),
    /// TLS only. A plaintext connection is closed at its first byte, unless the protocol has a [`TlsUpgrade`].
    Required(Arc<Certificates>),
}

/// Describes the plaintext messages with which the clients of a protocol ask for TLS.
#[derive(Debug)]
pub struct TlsUpgrade {
    /// The request for TLS.
    pub request: &'static [u8],
    /// The answer to [`TlsUpgrade::request`], after which the handshake begins.
    pub acceptance: &'static [u8],
    /// A request for another kind of encryption, which a client may send first.
    pub other_request: &'static [u8],
    /// The answer to [`TlsUpgrade::other_request`].
    pub refusal: &'static [u8],
    /// Name of the protocol in ALPN.
    pub alpn_name: &'static [u8],
}

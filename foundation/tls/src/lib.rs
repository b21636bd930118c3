//! TLS for client protocols and between nodes, without sockets.
//!
//! - [`Certificates`] renew themselves while the server runs. They come from files or from the cluster's own
//!   [`CertificateAuthority`] (ADR 13).
//! - A [`JoinToken`] lets a new node into the cluster.
//! - [`create_server_certificate`] creates certificates for operators who have no authority.
//! - A [`Channel`] is the TLS state of one connection. It decrypts received bytes, and encrypts bytes to send (ADR 6).
//!
//! The caller owns the socket, because callers must know when the socket can be read and written, and must be able to
//! release buffers while a connection is idle. A socket type with built-in encryption would hide this readiness and
//! keep buffers.
//!
//! Expiry times are checked with `runtime`'s clock. Keys come from the random numbers of the crypto library, which a
//! simulation cannot control. The encrypted bytes therefore differ even between simulations with the same seed.

#![warn(missing_docs)]

mod certificate_authority;
mod certificates;
mod channel;
mod server_certificate;
mod token;

pub use certificate_authority::{AuthorityPublicKey, CertificateAuthority};
pub use certificates::{
    CertificateError, CertificateFiles, Certificates, ClientAuth, MEMBER_PROTOCOL, read_certificate,
};
pub use channel::{Channel, ClientChannel, ServerChannel, TlsError, TlsSide};
pub use server_certificate::{
    PemCertificate, config_for_server, create_server_authority, create_server_certificate,
};
pub use token::JoinToken;

#[path = "tests/test_certificates.rs"]
pub mod test_certificates;

#[cfg(test)]
mod tests;

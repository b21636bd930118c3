//! Exchanges a join token for the secret of the cluster.
//!
//! ```text
//! request  = the token, as text
//! response = 0 | secret (32 bytes)      1 | reason of the rejection
//! ```
//!
//! This exchange is the first step of a node that joins with a token. The joining node has no certificate yet. The
//! other node shows a certificate, which must be signed by the authority that the token names. An impostor therefore
//! never receives the token. The joining node derives its own certificate from the secret ([`CertificateAuthority`]).
//! Then it sends a join request like every other node.

use std::{
    net::SocketAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
};

use bytes::Bytes;
use node::{JoinRequest, JoinResponse};
use runtime::Clock;
use tls::{CertificateAuthority, JoinToken};
use transport::{HandshakeRejection, Hello, OneShotResponder, PeerAuthorizer};

use super::{founding::Founding, moved_peers};

const ACCEPTED: u8 = 0;
const REJECTED: u8 = 1;

/// Checks join tokens, says who this node is, and passes all other requests to the authorizer of the node.
pub(crate) struct JoinTokenAuthorizer {
    pub(crate) inner: Arc<dyn PeerAuthorizer>,
    /// Certificate authority of the cluster. `None` if the cluster uses certificates from files. Join tokens are then
    /// rejected.
    pub(crate) authority: Option<Arc<CertificateAuthority>>,
    /// Response to [`moved_peers::REQUEST`].
    pub(crate) location: Bytes,
    pub(crate) clock: Clock,
    /// True if this node is isolated from its peers for a test.
    pub(crate) is_isolated: Arc<AtomicBool>,
    pub(crate) founding: Option<Arc<Founding>>,
}

impl PeerAuthorizer for JoinTokenAuthorizer {
    fn hello(&self) -> Hello {
        self.inner.hello()
    }

    fn authorize(&self, theirs: &Hello) -> Result<(), HandshakeRejection> {
        if self.is_isolated.load(Ordering::Relaxed) {
            return Err(HandshakeRejection("this node is isolated for a test".into()));
        }
        self.inner.authorize(theirs)
    }

    fn on_foreign_member(&self, address: SocketAddr) {
        self.founding.iter().for_each(|founding| founding.on_foreign_member(address));
    }

    fn on_request(&self, request: Bytes, responder: OneShotResponder) {
        match &request[..] {
            _ if self.is_isolated.load(Ordering::Relaxed) => {}
            moved_peers::REQUEST => responder.send(self.location.clone()),
            _ if self.founding.is_some() && self.is_from_other_cluster(&request) => {
                responder.send(JoinResponse::FoundedAnother.encode().into());
            }
            _ => self.inner.on_request(request, responder),
        }
    }

    fn on_anonymous_request(&self, request: Bytes, responder: OneShotResponder) {
        let token = std::str::from_utf8(&request).map_err(|_| "this is not a join token".to_owned());
        let token = token.and_then(str::parse::<JoinToken>);
        let now_s = self.clock.wall_micros() / 1_000_000;
        let response = match token.and_then(|token| self.secret_for(&token, now_s)) {
            Ok(secret) => [&[ACCEPTED][..], &secret].concat(),
            Err(why) => {
                tracing::warn!("the join token of a node was rejected: {why}");
                [&[REJECTED][..], why.as_bytes()].concat()
            }
        };
        responder.send(response.into());
    }
}

impl JoinTokenAuthorizer {
    /// Returns whether `request` is a join request from a member of another cluster. That member has a valid certificate
    /// if both clusters use the same certificate files, or the same token for a new cluster.
    fn is_from_other_cluster(&self, request: &[u8]) -> bool {
        let identity = JoinRequest::decode(request).ok().and_then(|request| request.identity);
        identity.is_some_and(|(cluster, _)| cluster != self.hello().cluster)
    }

    fn secret_for(&self, token: &JoinToken, now_s: u64) -> Result<[u8; 32], String> {
        let authority = self.authority.as_ref();
        let authority = authority.ok_or("this cluster uses certificates from files, and no join tokens")?;
        authority.verify_join_token(token, now_s)?;
        Ok(authority.secret())
    }
}

/// Decodes the response to a join token.
///
/// # Errors
/// Returns the reason if the token was rejected or the response is malformed.
pub(crate) fn decode_secret(response: &[u8]) -> Result<[u8; 32], String> {
    match response.split_first() {
        Some((&ACCEPTED, secret)) => secret.try_into().map_err(|_| "the response is malformed".to_owned()),
        Some((&REJECTED, why)) => Err(String::from_utf8_lossy(why).into_owned()),
        _ => Err("the response is malformed".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use core_types::NodeId;

    use super::*;

    struct AcceptAll;

    impl PeerAuthorizer for AcceptAll {
        fn hello(&self) -> Hello {
            let (host_uuid, incarnation, version_min, version_max) = (0, 0, 1, 1);
            Hello { cluster: 0, node: NodeId(1), host_uuid, incarnation, version_min, version_max }
        }

        fn authorize(&self, _theirs: &Hello) -> Result<(), HandshakeRejection> {
            Ok(())
        }
    }

    #[test]
    fn only_a_valid_token_of_the_cluster_returns_the_secret() {
        let authority = Arc::new(CertificateAuthority::new([3; 32]));
        let authorizer = |authority| JoinTokenAuthorizer {
            inner: Arc::new(AcceptAll),
            authority,
            location: Bytes::new(),
            clock: Clock::simulated(1_000_000_000),
            is_isolated: Arc::default(),
            founding: None,
        };
        let own = authorizer(Some(authority.clone()));
        assert_eq!(own.secret_for(&authority.issue_join_token(1001), 1000), Ok([3; 32]));
        let foreign = CertificateAuthority::new([4; 32]).issue_join_token(1001);
        for (authorizer, token, why) in [
            (&own, authority.issue_join_token(1000), "good until"),
            (&own, foreign, "another cluster's"),
            (&authorizer(None), authority.issue_join_token(1001), "certificates from files"),
        ] {
            let error = authorizer.secret_for(&token, 1000).expect_err(why);
            assert!(error.contains(why), "{error}");
        }
        own.is_isolated.store(true, Ordering::Relaxed);
        assert!(own.authorize(&own.hello()).is_err());
    }

    #[test]
    fn valid_responses_are_decoded_and_invalid_ones_are_rejected() {
        assert_eq!(decode_secret(&[&[0][..], &[5; 32]].concat()), Ok([5; 32]));
        assert_eq!(decode_secret(b"\x01because"), Err("because".to_owned()));
        for wrong in [&b""[..], b"\x00short", b"\x02"] {
            assert!(decode_secret(wrong).is_err());
        }
    }
}

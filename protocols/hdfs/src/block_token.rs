//! Signs and checks block tokens. A transfer has no login, so its token names the user and what it may do.

use prost::Message;
use ring::hmac;

use crate::messages::{BlockGrant, Token};

/// Time for which a token is valid, in milliseconds. HDFS has the same default, and clients then ask for a new one.
pub(crate) const LIFETIME_MS: u64 = 10 * 3_600_000;

/// The kind is not that of HDFS, so that no client tries to read the identifier.
const KIND: &str = "HOLDFAST";

/// Returns the token of a grant. Without a key, it has no signature.
pub(crate) fn sign(grant: &BlockGrant, key: Option<[u8; 32]>) -> Token {
    let identifier = grant.encode_to_vec();
    let signature =
        key.map(|key| hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, &key), &identifier).as_ref().to_vec());
    Token {
        identifier,
        password: signature.unwrap_or_default(),
        kind: KIND.to_owned(),
        service: String::new(),
    }
}

/// Checks a block token, and returns what it permits. Returns `None` if it is forged, expired, or for another `pool`.
/// Skips the check of the signature if there is no `key`.
pub(crate) fn check(token: &Token, pool: &str, key: Option<[u8; 32]>, now_ms: u64) -> Option<BlockGrant> {
    let is_signed = |key: [u8; 32]| {
        hmac::verify(&hmac::Key::new(hmac::HMAC_SHA256, &key), &token.identifier, &token.password).is_ok()
    };
    let grant = key.is_none_or(is_signed).then(|| BlockGrant::decode(&token.identifier[..]).ok())??;
    (now_ms < grant.until_ms && grant.pool == pool).then_some(grant)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_token_is_valid_for_its_file_and_its_user_until_it_expires() {
        let (grant, key) = (
            BlockGrant { until_ms: 9, user: "a".into(), pool: "p".into(), ..BlockGrant::default() },
            Some([1; 32]),
        );
        let token = sign(&grant, key);
        assert_eq!(check(&token, "p", key, 8), Some(grant.clone()));
        assert_eq!(check(&token, "p", key, 9), None);
        assert_eq!(check(&token, "q", key, 8), None);
        assert_eq!(check(&sign(&grant, None), "p", key, 8), None);
        let of_other_user =
            Token { identifier: BlockGrant { user: "b".into(), ..grant }.encode_to_vec(), ..token };
        assert_eq!(check(&of_other_user, "p", key, 8), None);
    }
}

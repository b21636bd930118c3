//! Credentials in the HTTP header `Authorization`: name and password (`Basic`, RFC 7617), or a token (`Bearer`, RFC
//! 6750).

use crate::{Authenticator, ClientOrigin, LoginRefused};
use api::Principal;
use base64ct::{Base64, Encoding};

/// Credentials of a request.
#[derive(Clone, PartialEq, Eq)]
pub enum HttpCredentials {
    /// Name and password of a user.
    Password(String, Vec<u8>),
    /// Token of a user or of the operator.
    Token(String),
}

impl HttpCredentials {
    /// Parses the value of the header. Returns `None` if it is malformed or of another kind.
    pub fn parse(header: &str) -> Option<HttpCredentials> {
        let (scheme, value) = header.split_once(' ')?;
        let value = value.trim();
        if scheme.eq_ignore_ascii_case("bearer") {
            return Some(HttpCredentials::Token(value.to_owned()));
        }
        let decoded = Base64::decode_vec(value).ok().filter(|_| scheme.eq_ignore_ascii_case("basic"))?;
        let colon = decoded.iter().position(|byte| *byte == b':')?;
        let name = std::str::from_utf8(&decoded[..colon]).ok()?;
        Some(HttpCredentials::Password(name.to_owned(), decoded[colon + 1..].to_vec()))
    }

    /// Returns the value of the header.
    pub fn header(&self) -> String {
        match self {
            HttpCredentials::Password(name, password) => {
                format!("Basic {}", Base64::encode_string(&[name.as_bytes(), b":", password].concat()))
            }
            HttpCredentials::Token(token) => format!("Bearer {token}"),
        }
    }

    /// Checks the credentials.
    ///
    /// # Errors
    /// If they are wrong.
    pub async fn log_in(
        &self,
        authenticator: &Authenticator,
        origin: ClientOrigin,
    ) -> Result<Principal, LoginRefused> {
        match self {
            HttpCredentials::Password(name, password) => authenticator.log_in(origin, name, password).await,
            HttpCredentials::Token(token) => authenticator.log_in_with_token(origin, token).await,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_are_printed_and_parsed() {
        let header = HttpCredentials::Password("Aladdin".to_owned(), b"open sesame".to_vec()).header();
        assert_eq!(header, "Basic QWxhZGRpbjpvcGVuIHNlc2FtZQ==", "the example of RFC 7617");
        for password in ["", "a", "ab", "a:b", "äöü€"] {
            let header = HttpCredentials::Password("ann".to_owned(), password.into()).header();
            let Some(HttpCredentials::Password(name, parsed)) = HttpCredentials::parse(&header) else {
                panic!("{header}")
            };
            assert!(name == "ann" && parsed == password.as_bytes(), "{password}");
        }
        let Some(HttpCredentials::Token(token)) = HttpCredentials::parse("bearer  abc") else {
            panic!("no token")
        };
        assert_eq!(token, "abc");
    }

    #[test]
    fn malformed_credentials_are_rejected() {
        for header in
            ["", "Basic", "Basic ", "Basic !!!!", "Basic YWJj", "Basic YTpiY", "Digest YTpi", "Basic 4p8="]
        {
            assert!(HttpCredentials::parse(header).is_none(), "{header}");
        }
    }
}

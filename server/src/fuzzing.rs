//! Defines the fuzz target for the credentials in requests of the HTTP API.

use runtime::fuzz_inputs::FuzzTarget;

use protocol_common::HttpCredentials;

pub const TARGETS: [FuzzTarget; 1] =
    [FuzzTarget { name: "http_authorization", samples: headers, read: header }];

fn headers() -> Vec<Vec<u8>> {
    let password = HttpCredentials::Password("ann".to_owned(), b"a:secret".to_vec());
    let token = HttpCredentials::Token("holdfast_0123456789abcdef".to_owned());
    [password, token].map(|credentials| credentials.header().into_bytes()).to_vec()
}

/// Parses the header `Authorization`. Printing and parsing the credentials again must not change them.
fn header(bytes: &[u8]) -> bool {
    let Ok(text) = std::str::from_utf8(bytes) else { return false };
    let Some(credentials) = HttpCredentials::parse(text) else { return false };
    let printed = credentials.header();
    let again = HttpCredentials::parse(&printed).map(|credentials| credentials.header());
    assert_eq!(again, Some(printed));
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_in_a_header_are_printed_and_parsed() {
        TARGETS[0].run(9, 50_000);
    }
}

//! Computes signatures of version 4: of requests, of the chunks of a body, and of its trailer.

use core_types::to_hex;
use ring::{digest, hmac};
use subtle::ConstantTimeEq;

use crate::{
    error::{Code, Outcome},
    request::Request,
    text,
};

pub(crate) const ALGORITHM: &str = "AWS4-HMAC-SHA256";
/// Google's algorithms. Only a node without logins accepts RSA, because Holdfast has no service accounts.
pub(super) const GOOGLE_ALGORITHMS: [&str; 2] = ["GOOG4-HMAC-SHA256", "GOOG4-RSA-SHA256"];
pub(crate) const UNSIGNED_PAYLOAD: &str = "UNSIGNED-PAYLOAD";
/// The headers with the hash of the body, at Amazon and at Google.
const CONTENT_HASHES: [&str; 2] = ["x-amz-content-sha256", "x-goog-content-sha256"];
/// The SHA-256 hash of no bytes.
pub(crate) const EMPTY_HASH: &str = "e3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";

/// The time of a request, and the day, region and service for which its key is derived. Every region is accepted.
#[derive(Clone)]
pub(crate) struct Scope {
    algorithm: &'static str,
    time: String,
    path: String,
}

impl Scope {
    /// Reads `KEY/DAY/REGION/s3/aws4_request`, or Google's form of it, and returns the key's id too. `time` must be on that day.
    pub(crate) fn parse(algorithm: &'static str, credential: &str, time: &str) -> Option<(String, Scope)> {
        let [end, "s3" | "storage", _, day, key] = credential.rsplitn(5, '/').collect::<Vec<_>>()[..] else {
            return None;
        };
        if !end.strip_suffix("_request")?.eq_ignore_ascii_case(vendor(algorithm)) {
            return None;
        }
        let scope = Scope { algorithm, time: time.to_owned(), path: credential[key.len() + 1..].to_owned() };
        (time.get(..8) == Some(day)).then(|| (key.to_owned(), scope))
    }
}

/// Signs with the key of one scope. Each chunk's signature depends on the one before it.
pub(crate) struct Signer {
    scope: Scope,
    key: Box<hmac::Key>,
    previous: String,
}

impl Signer {
    /// `previous` is the signature of the request.
    pub(crate) fn new(scope: Scope, secret: &str, previous: String) -> Signer {
        let key_of = |bytes: &[u8]| hmac::Key::new(hmac::HMAC_SHA256, bytes);
        let derive = |key, part: &str| key_of(hmac::sign(&key, part.as_bytes()).as_ref());
        let key = scope
            .path
            .split('/')
            .fold(key_of(format!("{}{secret}", vendor(scope.algorithm)).as_bytes()), derive);
        Signer { scope, key: Box::new(key), previous }
    }

    pub(super) fn sign(&self, text: &str) -> String {
        to_hex(hmac::sign(&self.key, text.as_bytes()).as_ref())
    }

    /// Returns whether `signature` belongs to the next chunk, whose bytes have this SHA-256 hash.
    pub(crate) fn check_chunk(&mut self, hash: &[u8], signature: &str) -> bool {
        self.check_next("PAYLOAD", &format!("{EMPTY_HASH}\n{}", to_hex(hash)), signature)
    }

    /// Returns whether `signature` belongs to the trailer, whose lines are `NAME:VALUE` and a line feed.
    pub(crate) fn check_trailer(&mut self, lines: &str, signature: &str) -> bool {
        self.check_next("TRAILER", &sha256(lines.as_bytes()), signature)
    }

    fn check_next(&mut self, kind: &str, hashes: &str, signature: &str) -> bool {
        let Signer { scope: Scope { time, path, .. }, previous, .. } = &*self;
        self.previous = self.sign(&format!("{ALGORITHM}-{kind}\n{time}\n{path}\n{previous}\n{hashes}"));
        self.previous.as_bytes().ct_eq(signature.as_bytes()).into()
    }
}

/// Returns the first word of an algorithm, such as `AWS4`.
fn vendor(algorithm: &str) -> &str {
    algorithm.split('-').next().unwrap_or_default()
}

fn sha256(bytes: &[u8]) -> String {
    to_hex(digest::digest(&digest::SHA256, bytes).as_ref())
}

/// Returns the strings to sign for the path as it was sent, and in its canonical form.
///
/// Fails if a header of Amazon or Google is not signed. Otherwise, whoever has a presigned URL could turn an upload into a copy.
pub(super) fn texts(
    request: &Request,
    scope: &Scope,
    signed: &str,
    payload_hash: &str,
) -> Outcome<Vec<String>> {
    let names: Vec<&str> = signed.split(';').collect();
    let sent = request.sent_headers.keys().map(|name| name.as_str());
    let mut needed =
        sent.filter(|name| request.is_extension(name) && !CONTENT_HASHES.contains(name)).chain(["host"]);
    if let Some(name) = needed.find(|name| !names.contains(name)) {
        let failure =
            Code::AccessDenied.with("There were headers present in the request which were not signed");
        return Err(failure.detail("HeadersNotSigned", name));
    }
    // A repeated name would copy its header's value many times into the text that is hashed.
    if !names.is_sorted_by(|one, next| one < next) {
        return Err(Code::AuthorizationHeaderMalformed
            .with("The signed headers must be sorted, and each may appear once."));
    }

    let parameters = request.parameters.iter().filter(|(name, _)| {
        !["x-amz-signature", "x-goog-signature"].iter().any(|it| name.eq_ignore_ascii_case(it))
    });
    let mut parameters: Vec<_> =
        parameters.map(|(name, value)| [name, value].map(|it| text::escape_parameter(it))).collect();
    parameters.sort();
    let query: Vec<String> = parameters.iter().map(|pair| pair.join("=")).collect();
    let mut after_path = format!("\n{}\n", query.join("&")).into_bytes();
    for name in names {
        after_path.extend([name.as_bytes(), b":", &canonical_value(request, name), b"\n"].concat());
    }
    after_path.extend(format!("\n{signed}\n{payload_hash}").bytes());

    let mut paths =
        vec![request.uri.path().to_owned(), text::escape_path(&text::unescape(request.uri.path())?)];
    paths.dedup();
    let text_for = |path: &String| {
        let canonical = [request.method.as_str().as_bytes(), b"\n", path.as_bytes(), &after_path].concat();
        format!("{}\n{}\n{}\n{}", scope.algorithm, scope.time, scope.path, sha256(&canonical))
    };
    Ok(paths.iter().map(text_for).collect())
}

/// Returns the values of a header, joined by commas and with single spaces.
fn canonical_value(request: &Request, name: &str) -> Vec<u8> {
    if name == "host" {
        return request.host.clone().into_bytes();
    }
    let values = request.sent_headers.get_all(name).into_iter().map(|value| {
        let words = value.as_bytes().split(u8::is_ascii_whitespace).filter(|word| !word.is_empty());
        words.collect::<Vec<_>>().join(&b' ')
    });
    values.collect::<Vec<_>>().join(&b',')
}

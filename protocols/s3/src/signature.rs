//! Finds the signature of a request, in a header, in a presigned URL or in a form, and checks it with a secret.
//!
//! Version 2 is outdated, but boto3 still uses it by default for presigned URLs and forms. Google has both versions
//! too, with other names.

mod v2;
pub(crate) mod v4;

use api::Principal;
use protocol_common::{ClientOrigin, HttpClient, ObjectServer, SignatureRefused};
use subtle::ConstantTimeEq;
use v4::{Scope, Signer};

use crate::{
    error::{Code, Failure, Outcome, invalid_argument},
    request::{GOOGLE_PREFIX, Request},
    text,
};

/// Maximum difference between the time of a request and that of the server, in seconds.
const MAX_SKEW_S: i64 = 15 * 60;
/// Longest validity of a presigned URL of version 4, in seconds.
const MAX_VALIDITY_S: u64 = 7 * 86_400;

/// Holds the names with which the clients of Amazon, or those of Google, send a signature.
struct Dialect {
    /// Beginning of the headers, parameters and fields, in lower case.
    prefix: &'static str,
    algorithms: &'static [&'static str],
    /// First word of the header `Authorization` in version 2.
    scheme_v2: &'static str,
    /// Names the parameter that has the id of the access key, in a URL with a signature of version 2.
    key_v2: &'static str,
}

const AMAZON: Dialect =
    Dialect { prefix: "x-amz-", algorithms: &[v4::ALGORITHM], scheme_v2: "AWS", key_v2: "AWSAccessKeyId" };
const GOOGLE: Dialect = Dialect {
    prefix: GOOGLE_PREFIX,
    algorithms: &v4::GOOGLE_ALGORITHMS,
    scheme_v2: "GOOG1",
    key_v2: "GoogleAccessId",
};

impl Dialect {
    fn of(request: &Request) -> &'static Dialect {
        if is_of_google(request) { &GOOGLE } else { &AMAZON }
    }

    fn algorithm(&self, name: &str) -> Option<&'static str> {
        self.algorithms.iter().copied().find(|it| *it == name)
    }

    /// Returns the parameter with the prefix and this name, in any case.
    fn parameter<'a>(&self, request: &'a Request, name: &str) -> Option<&'a str> {
        let is_named = |it: &str| {
            let parts = it.split_at_checked(self.prefix.len());
            parts.is_some_and(|(start, end)| {
                start.eq_ignore_ascii_case(self.prefix) && end.eq_ignore_ascii_case(name)
            })
        };
        request.parameters.iter().find(|(it, _)| is_named(it)).map(|(_, value)| value.as_str())
    }

    fn header<'a>(&self, request: &'a Request, name: &str) -> Option<&'a str> {
        request.header(&[self.prefix, name].concat())
    }
}

/// Returns whether a request comes from a client of Google: it is for the listener `gcs`, and has no signature of Amazon.
pub(crate) fn is_of_google(request: &Request) -> bool {
    request.is_for_google
        && !request.header("authorization").is_some_and(|header| header.starts_with(AMAZON.scheme_v2))
        && AMAZON.parameter(request, "Signature").or(request.parameter(AMAZON.key_v2)).is_none()
}

/// A signature that a client has sent.
pub(crate) struct Signature {
    /// Id of the access key.
    pub(crate) key: String,
    /// The signature itself, in the text form of its version.
    value: String,
    /// `None` for version 2.
    scope: Option<Scope>,
    /// The texts that the client may have signed. Clients differ in how they write the path.
    texts: Vec<String>,
}

impl Signature {
    /// Returns the signature in the header `Authorization` or in the URL. Fails if it is not valid at time `now_s`.
    pub(crate) fn of_request(request: &Request, now_s: i64) -> Outcome<Option<Signature>> {
        let dialect = Dialect::of(request);
        let is_presigned = ["Algorithm", "Signature", "Credential"]
            .iter()
            .any(|name| dialect.parameter(request, name).is_some());
        let signature = match (request.header("authorization"), is_presigned, request.parameter("Signature"))
        {
            (None, false, None) => return Ok(None),
            (Some(header), false, None) => match header.split_once(' ').unwrap_or_default() {
                (scheme, fields) if scheme == dialect.scheme_v2 => in_header_v2(request, fields, now_s),
                (scheme, fields) => match dialect.algorithm(scheme) {
                    Some(algorithm) => in_header(request, algorithm, fields, now_s),
                    // The header may have a token.
                    None if is_of_google(request) => return Ok(None),
                    None => Err(invalid_argument("Authorization", "", "Unsupported Authorization Type")),
                },
            },
            (None, true, None) => in_url(request, now_s),
            (None, false, Some(value)) => in_url_v2(request, value, now_s),
            _ => Err(invalid_argument("Authorization", "", "Only one auth mechanism allowed")),
        };
        signature.map(Some)
    }

    /// Returns the signature of a form's policy. `field` returns a field by its lower-case name.
    pub(crate) fn of_form<'a>(
        request: &Request,
        field: impl Fn(&str) -> Option<&'a str>,
    ) -> Outcome<Option<Signature>> {
        let is_google =
            request.is_for_google && field("x-goog-signature").or(field("googleaccessid")).is_some();
        let dialect = if is_google { &GOOGLE } else { &AMAZON };
        let [algorithm, credential, time, value] =
            ["algorithm", "credential", "date", "signature"].map(|name| [dialect.prefix, name].concat());
        if ["policy", &value, "signature"].iter().all(|name| field(name).is_none()) {
            return Ok(None);
        }
        let required = |name: &str| {
            let missing =
                || invalid_argument(name, "", format!("Bucket POST must contain a field named '{name}'."));
            field(name).map(str::to_owned).ok_or_else(missing)
        };
        let texts = vec![required("policy")?];
        if field(&algorithm).is_none() && field(&value).is_none() {
            let key = required(&dialect.key_v2.to_ascii_lowercase())?;
            return Ok(Some(Signature { key, value: required("signature")?, scope: None, texts }));
        }
        let (credential, time) = (required(&credential)?, required(&time)?);
        let algorithm = field(&algorithm).and_then(|name| dialect.algorithm(name));
        let (key, scope) =
            algorithm.and_then(|it| Scope::parse(it, &credential, &time)).ok_or_else(|| {
                invalid_argument("X-Amz-Credential", &credential, "The credential is not valid.")
            })?;
        Ok(Some(Signature { key, value: required(&value)?, scope: Some(scope), texts }))
    }

    /// Returns the user whose access key has made the signature, and the signer for the chunks of the body.
    pub(crate) fn log_in(
        &self,
        server: &ObjectServer,
        client: &HttpClient,
    ) -> Outcome<(Principal, Option<Signer>)> {
        let origin = ClientOrigin { protocol: server.protocol, address: client.peer.ip() };
        if !server.authenticator.is_required() && !server.authenticator.knows_access_key(&self.key) {
            client.confirm_login(&Principal::Anonymous);
            return Ok((Principal::Anonymous, None));
        }
        let is_known = |role| client.has_logged_in_as(role);
        let login = server
            .authenticator
            .log_in_with_signature(origin, &self.key, is_known, |secret| self.check(secret));
        let (principal, signer) = login.map_err(|refusal| match refusal {
            SignatureRefused::UnknownKey if self.key.contains('@') => Code::InvalidAccessKeyId
                .with("Holdfast has no service accounts. Sign with a key from `holdfast user access-key`."),
            SignatureRefused::UnknownKey => Code::InvalidAccessKeyId
                .with("The AWS Access Key Id you provided does not exist in our records."),
            SignatureRefused::WrongSignature => mismatch(),
        })?;
        client.confirm_login(&principal);
        Ok((principal, signer))
    }

    /// Returns `None` unless the client has used this secret. For version 4, the result checks the chunks of the body.
    pub(crate) fn check(&self, secret: &str) -> Option<Option<Signer>> {
        let signer = self.scope.as_ref().map(|scope| Signer::new(scope.clone(), secret, self.value.clone()));
        let sign = |text: &String| {
            signer.as_ref().map_or_else(|| v2::sign(secret, text), |signer| signer.sign(text))
        };
        let is_valid =
            self.texts.iter().any(|text| sign(text).as_bytes().ct_eq(self.value.as_bytes()).into());
        is_valid.then_some(signer)
    }
}

fn in_header(request: &Request, algorithm: &'static str, fields: &str, now_s: i64) -> Outcome<Signature> {
    let malformed = || Code::AuthorizationHeaderMalformed.with("The authorization header is malformed.");
    let field = |name: &str| {
        fields.split(',').find_map(|field| field.trim().strip_prefix(name)).ok_or_else(malformed)
    };
    let (credential, headers, value) =
        (field("Credential=")?, field("SignedHeaders=")?, field("Signature=")?);
    let time_s = request_time(request, now_s)?;
    let time = text::xml_time(time_s as u64 * 1_000_000).replace(".000", "").replace(['-', ':'], "");
    let (key, scope) = Scope::parse(algorithm, credential, &time).ok_or_else(malformed)?;
    let dialect = Dialect::of(request);
    let missing = || {
        Code::InvalidRequest
            .with(format!("Missing required header for this request: {}content-sha256", dialect.prefix))
    };
    // Google's dialect may leave the header out if there is no body. `google::prepare` then rejects any body.
    let has_body = request.content_length().is_some_and(|length| length > 0);
    let of_no_body = (algorithm != v4::ALGORITHM && !has_body).then_some(v4::EMPTY_HASH);
    let hash = dialect.header(request, "content-sha256").or(of_no_body).ok_or_else(missing)?;
    let texts = v4::texts(request, &scope, headers, hash)?;
    Ok(Signature { key, value: value.to_owned(), scope: Some(scope), texts })
}

fn in_url(request: &Request, now_s: i64) -> Outcome<Signature> {
    let dialect = Dialect::of(request);
    let invalid = |name| {
        let message = format!("The parameter {}{name} is missing or not valid.", dialect.prefix);
        Code::AuthorizationQueryParametersError.with(message)
    };
    let parameter = |name| dialect.parameter(request, name).ok_or_else(|| invalid(name));
    let algorithm = dialect.algorithm(parameter("Algorithm")?).ok_or_else(|| invalid("Algorithm"))?;
    let time = parameter("Date")?;
    let time_s = text::parse_iso_time(time).ok_or_else(|| invalid("Date"))?;
    let validity_s = text::number(parameter("Expires")?).filter(|seconds| *seconds <= MAX_VALIDITY_S);
    let validity_s = validity_s.ok_or_else(|| invalid("Expires"))?;
    let (key, scope) =
        Scope::parse(algorithm, parameter("Credential")?, time).ok_or_else(|| invalid("Credential"))?;
    if time_s > now_s + MAX_SKEW_S {
        return Err(Code::AccessDenied.with("Request is not valid yet"));
    }
    if time_s + (validity_s as i64) < now_s {
        return Err(expired());
    }
    let headers = parameter("SignedHeaders")?;
    let is_hash_signed =
        headers.split(';').any(|name| name.strip_prefix(dialect.prefix) == Some("content-sha256"));
    let hash =
        dialect.header(request, "content-sha256").filter(|_| is_hash_signed).unwrap_or(v4::UNSIGNED_PAYLOAD);
    let texts = v4::texts(request, &scope, headers, hash)?;
    Ok(Signature { key, value: parameter("Signature")?.to_owned(), scope: Some(scope), texts })
}

fn in_header_v2(request: &Request, fields: &str, now_s: i64) -> Outcome<Signature> {
    let invalid = || {
        invalid_argument(
            "Authorization",
            "",
            "AWS authorization header is invalid. Expected AwsAccessKeyId:signature",
        )
    };
    let (key, value) = fields.split_once(':').ok_or_else(invalid)?;
    request_time(request, now_s)?;
    let date = request
        .header("date")
        .filter(|_| Dialect::of(request).header(request, "date").is_none())
        .unwrap_or_default();
    Ok(Signature {
        key: key.to_owned(),
        value: value.to_owned(),
        scope: None,
        texts: v2::texts(request, date),
    })
}

fn in_url_v2(request: &Request, value: &str, now_s: i64) -> Outcome<Signature> {
    let missing = || {
        Code::AccessDenied
            .with("Query-string authentication requires the Signature, Expires and AWSAccessKeyId parameters")
    };
    let (key, expires) = request
        .parameter(Dialect::of(request).key_v2)
        .zip(request.parameter("Expires"))
        .ok_or_else(missing)?;
    if expires.parse::<i64>().map_err(|_| missing())? < now_s {
        return Err(expired());
    }
    Ok(Signature {
        key: key.to_owned(),
        value: value.to_owned(),
        scope: None,
        texts: v2::texts(request, expires),
    })
}

/// Returns the time in the headers of a request, in seconds since 1970. Fails if it is too far from `now_s`.
fn request_time(request: &Request, now_s: i64) -> Outcome<i64> {
    let time = Dialect::of(request).header(request, "date").or(request.header("date")).unwrap_or_default();
    let time_s =
        text::parse_iso_time(time).or_else(|| text::parse_http_time(time)).filter(|time_s| *time_s >= 0);
    let time_s = time_s.ok_or_else(|| {
        Code::AccessDenied.with("AWS authentication requires a valid Date or x-amz-date header")
    })?;
    if (time_s - now_s).abs() > MAX_SKEW_S {
        let message = "The difference between the request time and the current time is too large.";
        let failure = Code::RequestTimeTooSkewed.with(message).detail("RequestTime", time);
        return Err(failure.detail("ServerTime", text::xml_time(now_s as u64 * 1_000_000)));
    }
    Ok(time_s)
}

fn expired() -> Failure {
    Code::AccessDenied.with("Request has expired")
}

pub(crate) fn mismatch() -> Failure {
    Code::SignatureDoesNotMatch
        .with("The request signature we calculated does not match the signature you provided. Check your key and signing method.")
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;
    use crate::request::example;

    // Key and signatures are the examples in Amazon's documentation.
    const SECRET: &str = "wJalrXUtnFEMI/K7MDENG/bPxRfiCYEXAMPLEKEY";
    const NOW_S: i64 = 1_369_353_600;
    const HOST: (&str, &str) = ("host", "examplebucket.s3.amazonaws.com");
    const URL: &str = "/test.txt?X-Amz-Algorithm=AWS4-HMAC-SHA256&X-Amz-Credential=AKIAIOSFODNN7EXAMPLE%2F20130524%2F\
        us-east-1%2Fs3%2Faws4_request&X-Amz-Date=20130524T000000Z&X-Amz-Expires=86400&X-Amz-SignedHeaders=host&\
        X-Amz-Signature=aeeed9bbccd4d02ee5c0109b86d86835f995330da4c265957d157751f604d404";

    fn check(request: &Request, now_s: i64) -> Result<bool, Code> {
        let signature = Signature::of_request(request, now_s).map_err(|failure| failure.code)?;
        Ok(signature.unwrap().check(SECRET).is_some())
    }

    #[test]
    fn a_presigned_url_allows_one_request_for_a_limited_time() {
        assert_eq!(check(&example("GET", URL, &[HOST]), NOW_S + 86_400), Ok(true));
        assert_eq!(check(&example("GET", URL, &[HOST]), NOW_S + 86_401), Err(Code::AccessDenied));
        assert_eq!(check(&example("PUT", URL, &[HOST]), NOW_S), Ok(false));
        assert_eq!(check(&example("GET", &format!("{URL}&acl"), &[HOST]), NOW_S), Ok(false));
        let unsigned = ("x-amz-copy-source", "other/secret");
        assert_eq!(check(&example("GET", URL, &[HOST, unsigned]), NOW_S), Err(Code::AccessDenied));
    }

    #[test]
    fn a_header_is_valid_for_fifteen_minutes() {
        let authorization = "AWS4-HMAC-SHA256 Credential=AKIAIOSFODNN7EXAMPLE/20130524/us-east-1/s3/aws4_request,\
            SignedHeaders=host;range;x-amz-content-sha256;x-amz-date,\
            Signature=f0e8bdb87c964420e857bd35b5d6ed310bd44f0170aba48dd91039c6036bdb41";
        let hash = ("x-amz-content-sha256", v4::EMPTY_HASH);
        let headers = [
            HOST,
            ("range", "bytes=0-9"),
            hash,
            ("x-amz-date", "20130524T000000Z"),
            ("authorization", authorization),
        ];
        let request = example("GET", "/test.txt", &headers);
        assert_eq!(
            [check(&request, NOW_S + 900), check(&request, NOW_S - 901)],
            [Ok(true), Err(Code::RequestTimeTooSkewed)]
        );
    }
}

//! Finds the signature of a request, in a header, in a presigned URL or in a form, and checks it with a secret.
//!
//! Version 2 is outdated, but boto3 still uses it by default for presigned URLs and forms.

mod v2;
pub(crate) mod v4;

use subtle::ConstantTimeEq;
use v4::{Scope, Signer};

use crate::{
    error::{Code, Failure, Outcome, invalid_argument},
    request::Request,
    text,
};

/// Maximum difference between the time of a request and that of the server, in seconds.
const MAX_SKEW_S: i64 = 15 * 60;
/// Longest validity of a presigned URL of version 4, in seconds.
const MAX_VALIDITY_S: u64 = 7 * 86_400;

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
        let is_presigned = ["X-Amz-Algorithm", "X-Amz-Signature", "X-Amz-Credential"]
            .iter()
            .any(|it| request.parameter(it).is_some());
        let signature = match (request.header("authorization"), is_presigned, request.parameter("Signature"))
        {
            (None, false, None) => return Ok(None),
            (Some(header), false, None) => match header.split_once(' ') {
                Some((v4::ALGORITHM, fields)) => in_header(request, fields, now_s),
                Some(("AWS", fields)) => in_header_v2(request, fields, now_s),
                _ => Err(invalid_argument("Authorization", "", "Unsupported Authorization Type")),
            },
            (None, true, None) => in_url(request, now_s),
            (None, false, Some(value)) => in_url_v2(request, value, now_s),
            _ => Err(invalid_argument("Authorization", "", "Only one auth mechanism allowed")),
        };
        signature.map(Some)
    }

    /// Returns the signature of a form's policy. `field` returns a field by its lower-case name.
    pub(crate) fn of_form<'a>(field: impl Fn(&str) -> Option<&'a str>) -> Outcome<Option<Signature>> {
        if ["policy", "x-amz-signature", "signature"].iter().all(|name| field(name).is_none()) {
            return Ok(None);
        }
        let missing =
            |name| invalid_argument(name, "", format!("Bucket POST must contain a field named '{name}'."));
        let required = |name| field(name).map(str::to_owned).ok_or_else(|| missing(name));
        let texts = vec![required("policy")?];
        if field("x-amz-algorithm").is_none() && field("x-amz-signature").is_none() {
            return Ok(Some(Signature {
                key: required("awsaccesskeyid")?,
                value: required("signature")?,
                scope: None,
                texts,
            }));
        }
        let (credential, time) = (required("x-amz-credential")?, required("x-amz-date")?);
        let scope =
            Scope::parse(&credential, &time).filter(|_| field("x-amz-algorithm") == Some(v4::ALGORITHM));
        let (key, scope) = scope.ok_or_else(|| {
            invalid_argument("X-Amz-Credential", &credential, "The credential is not valid.")
        })?;
        Ok(Some(Signature { key, value: required("x-amz-signature")?, scope: Some(scope), texts }))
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

fn in_header(request: &Request, fields: &str, now_s: i64) -> Outcome<Signature> {
    let malformed = || Code::AuthorizationHeaderMalformed.with("The authorization header is malformed.");
    let field = |name: &str| {
        fields.split(',').find_map(|field| field.trim().strip_prefix(name)).ok_or_else(malformed)
    };
    let (credential, headers, value) =
        (field("Credential=")?, field("SignedHeaders=")?, field("Signature=")?);
    let time_s = request_time(request, now_s)?;
    let time = text::xml_time(time_s as u64 * 1_000_000).replace(".000", "").replace(['-', ':'], "");
    let (key, scope) = Scope::parse(credential, &time).ok_or_else(malformed)?;
    let missing =
        || Code::InvalidRequest.with("Missing required header for this request: x-amz-content-sha256");
    let texts =
        v4::texts(request, &scope, headers, request.header("x-amz-content-sha256").ok_or_else(missing)?)?;
    Ok(Signature { key, value: value.to_owned(), scope: Some(scope), texts })
}

fn in_url(request: &Request, now_s: i64) -> Outcome<Signature> {
    let invalid = |name| {
        Code::AuthorizationQueryParametersError.with(format!("The parameter {name} is missing or not valid."))
    };
    let parameter = |name| request.parameter(name).ok_or_else(|| invalid(name));
    if parameter("X-Amz-Algorithm")? != v4::ALGORITHM {
        return Err(invalid("X-Amz-Algorithm"));
    }
    let time = parameter("X-Amz-Date")?;
    let time_s = text::parse_iso_time(time).ok_or_else(|| invalid("X-Amz-Date"))?;
    let validity_s = text::number(parameter("X-Amz-Expires")?).filter(|seconds| *seconds <= MAX_VALIDITY_S);
    let validity_s = validity_s.ok_or_else(|| invalid("X-Amz-Expires"))?;
    let (key, scope) =
        Scope::parse(parameter("X-Amz-Credential")?, time).ok_or_else(|| invalid("X-Amz-Credential"))?;
    if time_s > now_s + MAX_SKEW_S {
        return Err(Code::AccessDenied.with("Request is not valid yet"));
    }
    if time_s + (validity_s as i64) < now_s {
        return Err(expired());
    }
    let headers = parameter("X-Amz-SignedHeaders")?;
    let is_hash_signed = headers.split(';').any(|name| name == "x-amz-content-sha256");
    let hash =
        request.header("x-amz-content-sha256").filter(|_| is_hash_signed).unwrap_or(v4::UNSIGNED_PAYLOAD);
    let texts = v4::texts(request, &scope, headers, hash)?;
    Ok(Signature { key, value: parameter("X-Amz-Signature")?.to_owned(), scope: Some(scope), texts })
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
    let date = request.header("date").filter(|_| request.header("x-amz-date").is_none()).unwrap_or_default();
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
    let (key, expires) =
        request.parameter("AWSAccessKeyId").zip(request.parameter("Expires")).ok_or_else(missing)?;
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
    let time = request.header("x-amz-date").or(request.header("date")).unwrap_or_default();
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

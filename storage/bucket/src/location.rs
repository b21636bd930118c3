//! Parses `s3://BUCKET/PREFIX[?endpoint=http://HOST:PORT&region=R]`.
//!
//! No error repeats a rejected part of the URL, because that part may be a secret in the wrong place.

use core_types::Error;
use object_store::path::Path;
use url::{Url, form_urlencoded};

use crate::environment::Environment;

const DEFAULT_REGION: &str = "us-east-1";
/// Maximum length of a URL, in bytes. The name of an object, with its prefix, may have 1,024 bytes.
const URL_BYTES_MAX: usize = 800;

/// The place of a bucket's objects.
#[derive(Debug)]
pub(crate) struct Location {
    pub(crate) bucket: String,
    /// Beginning of the key of each object. It is empty or ends with `/`.
    pub(crate) prefix: String,
    pub(crate) region: String,
    pub(crate) endpoint: Url,
}

/// Returns the scheme of `text` and the text after `://`, or `None` if `text` is not a URL.
pub(crate) fn split_scheme(text: &str) -> Option<(&str, &str)> {
    text.split_once("://").filter(|(scheme, _)| is_name(scheme, "+"))
}

/// Returns the host of `url` as a name or an IP address without brackets, and the port.
pub(crate) fn host_and_port(url: &Url) -> (&str, u16) {
    let host = url.host_str().unwrap_or_default().trim_matches(['[', ']']);
    (host, url.port_or_known_default().unwrap_or_default())
}

/// Parses the URL of an HTTP server. Returns `None` if the URL has another scheme, a user or a query.
pub(crate) fn parse_endpoint(text: &str) -> Option<Url> {
    let url = Url::parse(text).ok().filter(|_| !text.contains(['@', '?', '#']))?;
    // `object_store` panics if it cannot convert a URL into a `Uri`.
    (["http", "https"].contains(&url.scheme()) && url.as_str().parse::<http::Uri>().is_ok()).then_some(url)
}

impl Location {
    /// Parses `url`. The endpoint and the region come from `environment` unless the URL names them.
    pub(crate) fn parse(url: &str, environment: &Environment) -> Result<Location, Error> {
        let rest = after_scheme(url)?;
        let (path, query) = rest.split_once('?').unwrap_or((rest, ""));
        let (bucket, prefix) = path.split_once('/').unwrap_or((path, ""));
        if !is_name(bucket, "-._") {
            return Err(Error::invalid("the URL names no valid bucket; write s3://BUCKET/PREFIX"));
        }
        let prefix = match Path::parse(prefix) {
            Ok(prefix) if prefix.as_ref().is_empty() => String::new(),
            Ok(prefix) => format!("{prefix}/"),
            Err(_) => {
                return Err(Error::invalid(
                    "the URL's prefix contains `//`, `.`, `..` or a control character",
                ));
            }
        };
        let mut endpoint = None;
        let mut region = None;
        for (key, value) in form_urlencoded::parse(query.as_bytes()) {
            match &*key {
                "endpoint" if endpoint.is_none() => endpoint = Some(value),
                "region" if region.is_none() => region = Some(value),
                _ => return Err(Error::invalid("the URL may have only one `endpoint` and one `region`")),
            }
        }
        let region = region.as_deref().or(environment.first(&["AWS_REGION", "AWS_DEFAULT_REGION"]));
        let region = region.unwrap_or(DEFAULT_REGION).to_owned();
        if !is_name(&region, "-_") {
            return Err(Error::invalid("the region of the bucket is not a name such as eu-west-1"));
        }
        let endpoint =
            endpoint.as_deref().or(environment.first(&["AWS_ENDPOINT_URL_S3", "AWS_ENDPOINT_URL"]));
        let endpoint = parse_endpoint(endpoint.unwrap_or(&format!("https://s3.{region}.amazonaws.com")))
            .ok_or(Error::invalid(
                "the endpoint of the bucket is not http://HOST:PORT or https://HOST:PORT",
            ))?;
        Ok(Location { bucket: bucket.to_owned(), prefix, region, endpoint })
    }

    /// Returns the URL of the object or folder `name`, for messages.
    pub(crate) fn describe(&self, name: &str) -> String {
        format!("s3://{}/{}{name}", self.bucket, self.prefix)
    }
}

/// Returns the text after `s3://`.
fn after_scheme(url: &str) -> Result<&str, Error> {
    match split_scheme(url) {
        _ if url.len() > URL_BYTES_MAX => {
            Err(Error::invalid(format!("the URL is longer than {URL_BYTES_MAX} bytes")))
        }
        Some(("s3", rest)) if rest.contains('@') => Err(Error::invalid(
            "the URL must not contain credentials or `@`; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY",
        )),
        Some(("s3", rest)) => Ok(rest),
        _ => Err(Error::invalid(
            "only s3:// and directories work; reach another store through its S3 endpoint, \
             with s3://BUCKET/PREFIX?endpoint=https://HOST",
        )),
    }
}

/// Returns whether `text` begins with a letter or digit, and continues with letters, digits and `signs`.
pub(crate) fn is_name(text: &str, signs: &str) -> bool {
    text.starts_with(|first: char| first.is_ascii_alphanumeric())
        && text.chars().all(|next| next.is_ascii_alphanumeric() || signs.contains(next))
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use core_types::ErrorKind;

    use super::*;

    fn parse(url: &str, variables: &[(&str, &str)]) -> String {
        let location = Location::parse(url, &Environment::new(variables)).unwrap();
        let (host, port) = host_and_port(&location.endpoint);
        format!("{} {} {host} {port}", location.describe("x"), location.region)
    }

    #[test]
    fn the_url_overrides_the_environment_which_overrides_the_defaults() {
        assert_eq!(parse("s3://b", &[]), "s3://b/x us-east-1 s3.us-east-1.amazonaws.com 443");
        let mut variables = vec![("AWS_DEFAULT_REGION", "r1"), ("AWS_REGION", "")];
        assert_eq!(parse("s3://b/p/q/", &variables), "s3://b/p/q/x r1 s3.r1.amazonaws.com 443");
        variables.extend([("AWS_REGION", "r2"), ("AWS_ENDPOINT_URL", "http://all")]);
        assert_eq!(parse("s3://b/", &variables), "s3://b/x r2 all 80");
        variables.push(("AWS_ENDPOINT_URL_S3", "https://only:9000/"));
        assert_eq!(parse("s3://b/p", &variables), "s3://b/p/x r2 only 9000");
        assert_eq!(parse("s3://b/p?region=r3&endpoint=http://[::1]:7", &variables), "s3://b/p/x r3 ::1 7");
        assert_eq!(parse("s3://b?endpoint=http%3A%2F%2Fh%3A8", &[]), "s3://b/x us-east-1 h 8");
    }

    #[test]
    fn a_bad_url_is_rejected_and_not_repeated() {
        for (url, reason) in [
            ("gs://secret/p", "only s3:// and directories"),
            ("s3://key:se/secret@b/p", "credentials"),
            ("s3://b?endpoint=http://key:secret@h", "credentials"),
            ("s3://b?endpoint=http://key:secret%40h", "endpoint"),
            ("s3://key:secret/p", "bucket"),
            ("s3:///secret", "bucket"),
            ("s3://b/secret/../p", "prefix"),
            ("s3://b/secret//p", "prefix"),
            ("s3://b?key=secret", "only one"),
            ("s3://b?region=a&region=secret", "only one"),
            ("s3://b?region=secret%0A", "region"),
            ("s3://b?endpoint=secret:9000", "endpoint"),
            ("s3://b?endpoint=http://se{cret", "endpoint"),
            (&format!("s3://b/{}", "secret".repeat(200)), "longer"),
        ] {
            let error = Location::parse(url, &Environment::new(&[("HOME", "")])).unwrap_err();
            assert_eq!(error.kind, ErrorKind::Invalid);
            assert!(error.message.contains(reason) && !error.message.contains("secret"), "{url}: {error}");
        }
    }

    #[test]
    fn a_path_is_not_a_url() {
        assert!(split_scheme("s3://b").is_some() && split_scheme("gs://b").is_some());
        assert!(["/backups", "s3:b", "./s3://b", "://b"].iter().all(|path| split_scheme(path).is_none()));
    }
}

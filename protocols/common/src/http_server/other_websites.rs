//! Recognizes requests that a browser may have sent for a page of another website.
//!
//! Such a page could use the logins and the network of the browser's user. A server that allows no access from other
//! websites must reject the request itself: browsers only keep the page from reading the response.
//!
//! An attacker can also let a domain name point at this node after a browser has loaded a page from it (DNS rebinding).
//! The browser then takes the node for the website of the page. Therefore clients may use only names that the node
//! knows.

use std::net::IpAddr;

use http::{
    Request,
    header::{HOST, ORIGIN},
    uri::Authority,
};

/// Returns the host to which a client has sent a request, with the port. Browsers always name it. Returns an empty text
/// if it is not readable.
pub fn request_host<B>(request: &Request<B>) -> Option<&str> {
    // HTTP/2 has the host in the URI.
    let in_uri = request.uri().authority().map(Authority::as_str);
    in_uri.or_else(|| request.headers().get(HOST).map(|host| host.to_str().unwrap_or_default()))
}

/// Returns whether `host` is an IP address, `localhost`, or one of `names`, with or without a port.
pub(super) fn is_own_host(host: &str, names: &[String]) -> bool {
    let name = without_port(host);
    let address = name.strip_prefix('[').and_then(|name| name.strip_suffix(']')).unwrap_or(name);
    address.parse::<IpAddr>().is_ok()
        || name.eq_ignore_ascii_case("localhost")
        || names.iter().any(|own| own.eq_ignore_ascii_case(name))
}

/// Returns the part of `host` before one of `names` or `localhost`. Returns `None` if `host` is itself such a name.
pub fn subdomain<'a>(host: &'a str, names: &[String]) -> Option<&'a str> {
    let name = without_port(host);
    let before_own = |own: &str| {
        let (before, rest) = name.split_at_checked(name.len().checked_sub(own.len())?)?;
        before.strip_suffix('.').filter(|_| rest.eq_ignore_ascii_case(own))
    };
    let found = names.iter().map(String::as_str).chain(["localhost"]).filter_map(before_own);
    found.min_by_key(|before| before.len()).filter(|_| !is_own_host(host, names))
}

fn without_port(host: &str) -> &str {
    let has_port = |(_, port): &(&str, &str)| port.parse::<u16>().is_ok();
    host.rsplit_once(':').filter(has_port).map_or(host, |(name, _)| name)
}

/// Returns whether a browser sends the request for a page of another website than its host. Other clients send no header
/// `Origin`, or that of the server itself.
pub fn is_from_other_website<B>(request: &Request<B>) -> bool {
    let Some(origin) = request.headers().get(ORIGIN) else { return false };
    let website = origin.to_str().ok().and_then(|origin| origin.split_once("://")).map(|(_, host)| host);
    website.is_none() || website != request_host(request)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn only_the_names_of_the_node_are_accepted_as_hosts() {
        let names = ["db1.example.com".to_owned()];
        for own in [
            "127.0.0.1:2379",
            "10.0.0.1",
            "[::1]:2379",
            "[::1]",
            "localhost",
            "LocalHost:80",
            "DB1.example.com:2379",
            "db1.example.com",
        ] {
            assert!(is_own_host(own, &names), "{own}");
        }
        for foreign in [
            "",
            "example.com:2379",
            "localhost.example.com",
            "127.0.0.1.example.com",
            "x.db1.example.com",
            ":80",
        ] {
            assert!(!is_own_host(foreign, &names), "{foreign}");
        }
    }

    #[test]
    fn a_website_is_recognized_by_the_host_in_a_header_or_in_the_uri() {
        for (uri, in_header, is_other) in [
            ("/", Some("node:2379"), false),
            ("http://node:2379/", None, false),
            ("/", Some("node"), true),
            ("http://node/", None, true),
            ("/", None, true),
        ] {
            let mut request = Request::post(uri).header(ORIGIN, "http://node:2379");
            if let Some(host) = in_header {
                request = request.header(HOST, host);
            }
            let request = request.body(()).unwrap();
            assert_eq!(is_from_other_website(&request), is_other, "{uri} {in_header:?}");
        }
    }
}

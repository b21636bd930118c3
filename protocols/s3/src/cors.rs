//! Evaluates the CORS rules of a bucket, which allow pages of other websites to use it.

use crate::{
    error::{Code, Outcome, malformed_xml},
    response::Response,
    xml::Element,
};

/// Kind of the bucket's document with the rules.
pub(crate) const DOCUMENT: &str = "s3.cors";
const MAX_RULES: usize = 100;
const MAX_ASKED_HEADERS: usize = 100;
const METHODS: [&str; 5] = ["GET", "PUT", "POST", "DELETE", "HEAD"];

/// Checks a document `CORSConfiguration`.
pub(crate) fn check(root: &Element) -> Outcome<()> {
    root.allow_only(&["CORSRule"])?;
    if !(1..=MAX_RULES).contains(&root.children.len()) {
        return Err(malformed_xml());
    }
    for rule in &root.children {
        rule.allow_only(&[
            "ID",
            "AllowedOrigin",
            "AllowedMethod",
            "AllowedHeader",
            "ExposeHeader",
            "MaxAgeSeconds",
        ])?;
        rule.required("AllowedOrigin")
            .and(rule.required("AllowedMethod"))
            .and(rule.value::<u32>("MaxAgeSeconds"))?;
        if let Some(method) = texts(rule, "AllowedMethod").find(|method| !METHODS.contains(method)) {
            return Err(Code::InvalidRequest.with(format!(
                "Found unsupported HTTP method in CORS config. Unsupported method is {method}"
            )));
        }
        if let Some(pattern) = texts(rule, "AllowedOrigin")
            .chain(texts(rule, "AllowedHeader"))
            .find(|it| it.matches('*').count() > 1)
        {
            return Err(
                Code::InvalidRequest.with(format!("{pattern:?} can not have more than one wildcard."))
            );
        }
    }
    Ok(())
}

fn texts<'a>(rule: &'a Element, name: &'a str) -> impl Iterator<Item = &'a str> {
    rule.all(name).map(|child| child.text.trim())
}

/// Compares a text with a pattern that has at most one star. Ignores case.
fn matches(pattern: &str, text: &str) -> bool {
    let same = |one: &[u8], other: &str| one.eq_ignore_ascii_case(other.as_bytes());
    let text = text.as_bytes();
    let Some((start, end)) = pattern.split_once('*') else { return same(text, pattern) };
    text.len() >= start.len() + end.len()
        && same(&text[..start.len()], start)
        && same(&text[text.len() - end.len()..], end)
}

/// The headers that let a browser make a request, and read its response.
pub(crate) struct Allowance(Vec<(&'static str, String)>);

impl Allowance {
    /// Finds the first rule that allows a request. `headers` has the names that a preflight request asks for.
    pub(crate) fn find(root: &Element, origin: &str, method: &str, headers: &str) -> Option<Allowance> {
        let headers: Vec<String> = headers
            .split(',')
            .map(|name| name.trim().to_ascii_lowercase())
            .filter(|it| !it.is_empty())
            .collect();
        // Limits the work that a client without a login can cause: each header is compared with each pattern.
        if headers.len() > MAX_ASKED_HEADERS {
            return None;
        }
        let rule = root.children.iter().find(|rule| {
            texts(rule, "AllowedOrigin").any(|pattern| matches(pattern, origin))
                && texts(rule, "AllowedMethod").any(|allowed| allowed == method)
                && headers
                    .iter()
                    .all(|name| texts(rule, "AllowedHeader").any(|pattern| matches(pattern, name)))
        })?;
        let list = |name| texts(rule, name).collect::<Vec<_>>().join(", ");
        let is_open = texts(rule, "AllowedOrigin").any(|pattern| pattern == "*");
        let mut allowed = vec![
            ("access-control-allow-origin", if is_open { "*" } else { origin }.to_owned()),
            ("access-control-allow-credentials", if is_open { "" } else { "true" }.to_owned()),
            ("access-control-allow-methods", list("AllowedMethod")),
            ("access-control-allow-headers", headers.join(", ")),
            ("access-control-expose-headers", list("ExposeHeader")),
            ("access-control-max-age", list("MaxAgeSeconds")),
            ("vary", "Origin, Access-Control-Request-Headers, Access-Control-Request-Method".to_owned()),
        ];
        allowed.retain(|(_, value)| !value.is_empty());
        Some(Allowance(allowed))
    }

    pub(crate) fn add_to(self, response: Response) -> Response {
        self.0.into_iter().fold(response, |response, (name, value)| response.header(name, value))
    }
}

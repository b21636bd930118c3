//! Evaluates the CORS rules of a bucket, which allow pages of other websites to use it. S3 and GCS share the rules.

use crate::http_server::{HttpResponse, ResponseHead};

/// Maximum number of rules of a bucket.
pub const MAX_RULES: usize = 100;
/// Maximum number of headers in a preflight request.
/// Limits the pattern matching that a client can cause without a login.
const MAX_ASKED_HEADERS: usize = 100;

/// A rule that allows some cross-origin requests. A pattern has at most one star.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct CorsRule {
    /// Patterns for the origin of the page.
    pub origins: Vec<String>,
    /// Methods of the requests, or a star.
    pub methods: Vec<String>,
    /// Patterns for the headers that a page may send.
    pub allowed_headers: Vec<String>,
    /// Headers of the response that a page may read.
    pub exposed_headers: Vec<String>,
    /// Time for which a browser may keep the answer to a preflight request, in seconds.
    pub max_age_s: Option<u32>,
}

impl CorsRule {
    /// Returns a pattern of the rule that has several stars, if there is any.
    pub fn invalid_pattern(&self) -> Option<&String> {
        self.origins.iter().chain(&self.allowed_headers).find(|pattern| pattern.matches('*').count() > 1)
    }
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
pub struct Allowance(Vec<(&'static str, String)>);

impl Allowance {
    /// Finds the first rule that allows a request. `headers` has the names that a preflight request asks for.
    pub fn find(rules: &[CorsRule], origin: &str, method: &str, headers: &str) -> Option<Allowance> {
        let headers = headers.split(',').map(|name| name.trim().to_ascii_lowercase());
        let headers = Vec::from_iter(headers.filter(|name| !name.is_empty()));
        if headers.len() > MAX_ASKED_HEADERS {
            return None;
        }
        let rule = rules.iter().find(|rule| {
            rule.origins.iter().any(|pattern| matches(pattern, origin))
                && rule.methods.iter().any(|allowed| allowed == method || allowed == "*")
                && headers
                    .iter()
                    .all(|name| rule.allowed_headers.iter().any(|pattern| matches(pattern, name)))
        })?;
        let is_open = rule.origins.iter().any(|pattern| pattern == "*");
        let mut allowed = vec![
            ("access-control-allow-origin", if is_open { "*" } else { origin }.to_owned()),
            ("access-control-allow-credentials", if is_open { "" } else { "true" }.to_owned()),
            ("access-control-allow-methods", rule.methods.join(", ").replace('*', method)),
            ("access-control-allow-headers", headers.join(", ")),
            ("access-control-expose-headers", rule.exposed_headers.join(", ")),
            ("access-control-max-age", rule.max_age_s.map(|it| it.to_string()).unwrap_or_default()),
            ("vary", "Origin, Access-Control-Request-Headers, Access-Control-Request-Method".to_owned()),
        ];
        allowed.retain(|(_, value)| !value.is_empty());
        Some(Allowance(allowed))
    }

    /// Adds the headers to a response.
    pub fn add_to(self, response: HttpResponse) -> HttpResponse {
        self.0.into_iter().fold(response, |response, (name, value)| response.with_header(name, value))
    }
}

//! Decodes the path and the parameters of a request.

use std::{fmt::Display, str::FromStr};

use protocol_common::{UploadBody, http_text};

use crate::{
    exception::{self, Exception, Outcome},
    messages::{Mode, Text},
};

pub(super) struct Request {
    pub(super) method: http::Method,
    /// The parameter `op`, in upper case.
    pub(super) operation: String,
    pub(super) path: String,
    /// The whole URL, with the host that the client has used.
    pub(super) url: String,
    /// Name of the user, after the login.
    pub(super) user: String,
    pub(super) body: UploadBody,
    parameters: Vec<(String, String)>,
}

pub(super) fn invalid(name: &str, why: impl Display) -> Exception {
    Exception::new(
        exception::ILLEGAL_ARGUMENT,
        format!("Invalid value for webhdfs parameter \"{name}\": {why}"),
    )
}

impl Request {
    pub(super) fn decode(head: &http::Request<()>, is_encrypted: bool) -> Outcome<Request> {
        let (uri, host) = (head.uri(), protocol_common::request_host(head).unwrap_or_default());
        let path =
            uri.path().strip_prefix("/webhdfs/v1").filter(|path| path.is_empty() || path.starts_with('/'));
        let path = path.ok_or_else(|| {
            Exception::new(exception::NOT_FOUND, "The paths of WebHDFS begin with /webhdfs/v1")
        })?;
        let (query, not_utf8) = (uri.query().unwrap_or_default(), || {
            Exception::new(exception::ILLEGAL_ARGUMENT, "The URL is not valid UTF-8")
        });
        let names = http_text::unescape(path).ok_or_else(not_utf8)?;
        let mut request = Request {
            method: head.method().clone(),
            operation: String::new(),
            // HDFS ignores repeated slashes in a URL.
            path: format!(
                "/{}",
                names.split('/').filter(|name| !name.is_empty()).collect::<Vec<_>>().join("/")
            ),
            url: format!("http{}://{host}{}?{query}", if is_encrypted { "s" } else { "" }, uri.path()),
            user: String::new(),
            body: UploadBody::default(),
            parameters: http_text::parameters(query).ok_or_else(not_utf8)?,
        };
        request.operation = request.required("op")?.to_ascii_uppercase();
        Ok(request)
    }

    /// Returns the first value of a parameter, unless it is empty. The case of its name does not matter.
    pub(super) fn text(&self, name: &str) -> Option<&str> {
        let (_, value) = self.parameters.iter().find(|(it, _)| it.eq_ignore_ascii_case(name))?;
        Some(value.as_str()).filter(|value| !value.is_empty())
    }

    pub(super) fn required(&self, name: &str) -> Outcome<&str> {
        self.text(name).ok_or_else(|| invalid(name, "it is missing"))
    }

    /// Returns a number or a Boolean. Java's client sends `null` for none.
    pub(super) fn value<T: FromStr<Err: Display>>(&self, name: &str) -> Outcome<Option<T>> {
        let text = self.text(name).map(str::to_ascii_lowercase).filter(|text| text != "null");
        text.map(|text| text.parse().map_err(|why| invalid(name, why))).transpose()
    }

    pub(super) fn is_set(&self, name: &str) -> Outcome<bool> {
        Ok(self.value(name)?.unwrap_or(false))
    }

    /// Returns whether a parameter with a list of words has this one.
    pub(super) fn lists(&self, name: &str, word: &str) -> bool {
        self.text(name).is_some_and(|list| list.split(',').any(|it| it.eq_ignore_ascii_case(word)))
    }

    /// Returns the octal parameter `permission`.
    pub(super) fn mode(&self, default: u32) -> Outcome<Mode> {
        let bits = self.text("permission").map_or(Ok(default), |text| u32::from_str_radix(text, 8));
        Ok(Mode {
            bits: bits
                .ok()
                .filter(|bits| *bits <= 0o1777)
                .ok_or_else(|| invalid("permission", "it must be from 0 to 1777"))?,
        })
    }

    /// Returns the path, as the argument of a method.
    pub(super) fn argument(&self) -> Text {
        Text { text: self.path.clone() }
    }
}

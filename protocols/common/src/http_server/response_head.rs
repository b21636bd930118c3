//! Sets the status and the headers of a response.

use http::{HeaderName, HeaderValue, StatusCode};

/// Builds the head of a response in a chain of calls.
pub trait ResponseHead: Sized {
    /// Sets the status.
    fn with_status(self, status: StatusCode) -> Self;

    /// Sets a header. A name or a value that HTTP does not allow is left out.
    fn with_header(self, name: &str, value: impl ToString) -> Self;

    /// Sets a header if there is a value.
    fn with_header_if(self, name: &str, value: Option<impl ToString>) -> Self {
        match value {
            Some(value) => self.with_header(name, value),
            None => self,
        }
    }
}

impl<B> ResponseHead for http::Response<B> {
    fn with_status(mut self, status: StatusCode) -> Self {
        *self.status_mut() = status;
        self
    }

    fn with_header(mut self, name: &str, value: impl ToString) -> Self {
        if let (Ok(name), Ok(value)) =
            (HeaderName::try_from(name), HeaderValue::try_from(value.to_string().into_bytes()))
        {
            self.headers_mut().insert(name, value);
        }
        self
    }
}

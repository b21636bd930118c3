//! Defines what an operation gets besides its request, and what it returns.

use std::{collections::BTreeSet, ops::Deref, sync::Arc};

use crate::{client::Client, wire::Encode};

/// The sender and the version of a request.
#[derive(Clone)]
pub(crate) struct Call {
    pub(crate) client: Arc<Client>,
    pub(crate) version: i16,
    /// Name that the client has given itself.
    pub(crate) client_id: String,
}

impl Deref for Call {
    type Target = Client;

    fn deref(&self) -> &Client {
        &self.client
    }
}

/// The body of a response. `None` if the request gets none.
pub(crate) type Response = Option<Box<dyn Encode>>;

pub(crate) fn respond(body: impl Encode + 'static) -> Response {
    Some(Box::new(body))
}

/// Keeps the first of the elements with the same key. A short request could otherwise get a huge response.
pub(crate) fn distinct<T, K: Ord>(mut elements: Vec<T>, key: impl Fn(&T) -> K) -> Vec<T> {
    let mut seen = BTreeSet::new();
    elements.retain(|element| seen.insert(key(element)));
    elements
}

//! Holds what the connections of a node share.

use std::sync::Arc;

use api::Store;
use metrics::Counter;
use protocol_common::{Authenticator, Shutdown, request_counter};
use runtime::Entropy;
use sql::SqlEngine;

use crate::{NAME, cancellation::Cancellations, frontend::MESSAGE_KINDS};

pub(crate) struct Service {
    pub(crate) engine: SqlEngine,
    pub(crate) store: Store,
    pub(crate) authenticator: Arc<Authenticator>,
    pub(crate) entropy: Entropy,
    pub(crate) requires_tls: bool,
    pub(crate) cancellations: Cancellations,
    pub(crate) counters: Counters,
    pub(crate) shutdown: Shutdown,
}

/// Counts the messages of clients.
pub(crate) struct Counters {
    pub(crate) startup: Counter,
    pub(crate) cancel: Counter,
    by_tag: [(u8, Counter); MESSAGE_KINDS.len()],
}

impl Counters {
    pub(crate) fn new() -> Counters {
        Counters {
            startup: request_counter(NAME, "StartupMessage"),
            cancel: request_counter(NAME, "CancelRequest"),
            by_tag: MESSAGE_KINDS.map(|kind| (kind.tag, request_counter(NAME, kind.name))),
        }
    }

    pub(crate) fn count(&self, tag: u8) {
        if let Some((_, counter)) = self.by_tag.iter().find(|(known, _)| *known == tag) {
            counter.increment(1);
        }
    }
}

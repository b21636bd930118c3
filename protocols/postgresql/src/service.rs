//! Holds what the connections of a node share.

use std::sync::Arc;

use api::Store;
use protocol_common::{Authenticator, OperationMetrics, Shutdown};
use runtime::Entropy;
use sql::{PasswordHasher, SqlEngine};

use crate::{NAME, cancellation::Cancellations, frontend::MESSAGE_KINDS};

/// Returns the function with which a session hashes new passwords.
pub(crate) fn password_hasher(authenticator: Arc<Authenticator>, entropy: Entropy) -> PasswordHasher {
    Arc::new(move |name, password| {
        let (authenticator, random) = (authenticator.clone(), entropy.bytes());
        Box::pin(async move { authenticator.hash_password(&name, &password, random).await })
    })
}

pub(crate) struct Service {
    pub(crate) engine: SqlEngine,
    pub(crate) store: Store,
    pub(crate) authenticator: Arc<Authenticator>,
    pub(crate) entropy: Entropy,
    pub(crate) requires_tls: bool,
    pub(crate) cancellations: Cancellations,
    pub(crate) metrics: MessageMetrics,
    pub(crate) shutdown: Shutdown,
}

/// Holds the metrics of the messages of clients.
pub(crate) struct MessageMetrics {
    pub(crate) startup: OperationMetrics,
    pub(crate) cancel: OperationMetrics,
    by_tag: [(u8, OperationMetrics); MESSAGE_KINDS.len()],
}

impl MessageMetrics {
    pub(crate) fn new() -> MessageMetrics {
        MessageMetrics {
            startup: OperationMetrics::of(NAME, "StartupMessage"),
            cancel: OperationMetrics::of(NAME, "CancelRequest"),
            by_tag: MESSAGE_KINDS.map(|kind| (kind.tag, OperationMetrics::of(NAME, kind.name))),
        }
    }

    pub(crate) fn of_tag(&self, tag: u8) -> OperationMetrics {
        self.by_tag.iter().find(|(known, _)| *known == tag).expect("the splitter accepts only known tags").1
    }
}

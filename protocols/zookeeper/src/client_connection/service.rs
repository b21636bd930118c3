//! The server's state and its access to the store, shared by all connections.

use std::sync::Arc;

use api::{Completion, Principal, Proposal, Store};
use bytes::Bytes;
use core_types::{Error, is_injected};
use protocol_common::{Authenticator, OperationMetrics};
use replicated_state::GroupClient;

use super::ClientConnection;
use super::ConnectionList;
use crate::{
    InjectedSessionBug,
    auth::SASL,
    server_state::ServerState,
    transaction::{Transaction, TransactionKind},
    wire::request::ZnodeChange,
};

/// The server's state and its access to the store.
pub(crate) struct Service {
    pub(crate) server: Arc<ServerState>,
    pub(crate) connections: Arc<ConnectionList>,
    pub(crate) store: Store,
    /// Checks the credentials of clients.
    pub(crate) authenticator: Arc<Authenticator>,
    pub(crate) group: GroupClient,
    /// Metrics of each row of [`crate::ops::OPERATIONS`].
    pub(crate) metrics: Vec<OperationMetrics>,
}

impl Service {
    /// Returns true if the cluster has roles, so that clients can log in with SASL.
    pub(crate) fn has_roles(&self) -> bool {
        !self.store.catalog.schema().access.roles.is_empty()
    }

    /// Makes `sasl` ids in new access control lists invalid as long as there are no roles. A ZooKeeper server without
    /// SASL rejects them too.
    ///
    /// The proposing node decides, and gives such ids a scheme that does not exist. So all replicas reject the lists.
    pub(crate) fn reject_sasl_ids_without_roles(&self, transaction_kind: &mut TransactionKind<'_>) {
        let changes = match transaction_kind {
            TransactionKind::Change(change) => std::slice::from_mut(change),
            TransactionKind::Multi(changes) => changes.as_mut_slice(),
            _ => return,
        };
        let acls = changes.iter_mut().filter_map(|change| match change {
            ZnodeChange::Create { acl, .. } | ZnodeChange::SetAcl { acl, .. } => Some(acl),
            ZnodeChange::Delete { .. } | ZnodeChange::SetData { .. } | ZnodeChange::Check { .. } => None,
        });
        let mut sasl_ids = acls.flatten().filter(|entry| entry.scheme == SASL).peekable();
        if sasl_ids.peek().is_some() && !self.has_roles() {
            sasl_ids.for_each(|entry| entry.scheme = "");
        }
    }

    /// Proposes an entry to the Raft group. If the entry needs znodes that are not in memory, loads them from disk
    /// first, because all clients have to wait while an entry is applied. If the entry cannot be proposed, `completion`
    /// receives the error.
    ///
    /// `from` is the connection and the tag of the request that caused the entry, or `None` if the node itself has
    /// decided to propose it. While the request waits for the disk, the connection accepts no further requests, so that
    /// later requests cannot overtake this one.
    pub(crate) fn propose(
        self: &Arc<Self>,
        principal: Principal,
        entry: &Transaction<'_>,
        completion: Completion<Bytes>,
        from: Option<(&Arc<ClientConnection>, u64)>,
    ) {
        let proposal = Proposal {
            entry: entry.encode().into(),
            frees_memory: entry.transaction_kind.frees_memory(),
            admits_readers: matches!(entry.transaction_kind, TransactionKind::CreateSession { .. }),
            // Only the leader decides which sessions and znodes have expired.
            leader_only: from.is_none(),
        };
        let Some(uncached) = self.server.znodes_to_load(entry) else {
            return self.group.propose(&principal, proposal, completion);
        };
        let from = from.map(|(connection, tag)| (connection.clone(), tag));
        if let Some((connection, tag)) = &from {
            connection.mark_waiting(*tag);
        }
        let service = self.clone();
        uncached.load_then(move |found| {
            let connection = from.as_ref().map(|(connection, _)| connection);
            let is_fenced = connection.map(|connection| connection.is_fenced.lock());
            match found {
                Ok(()) if is_fenced.as_deref() == Some(&true) => {
                    completion.complete(Err(Error::busy("the session has moved to another connection")));
                }
                Ok(()) => service.group.propose(&principal, proposal, completion),
                Err(cause) => completion.complete(Err(cause)),
            }
            drop(is_fenced);
            if let Some((connection, tag)) = from {
                connection.unmark_waiting(tag);
            }
        });
    }

    /// Completes `completion` once the local state includes every write that was acknowledged before this call.
    pub(crate) fn barrier(&self, principal: &Principal, completion: Completion<()>) {
        if is_injected!(self.server.settings.injected_bug, InjectedSessionBug::OldStateOnReturn) {
            return completion.complete(Ok(()));
        }
        self.group.barrier(principal, completion);
    }
}

//! Connects the operations with the store: identifies clients, proposes their changes, and completes the responses.

use std::sync::Arc;

use api::{
    Action, Cluster, KeyInterval, Permission, Permit, Principal, Proposal, Resource, ResourceName, Store,
    future_of,
};
use bytes::Bytes;
use core_types::{Error, ErrorKind, MemoryShares, NodeId};
use http::HeaderMap;
use prost::Message;
use protocol_common::{Authenticator, ClientOrigin, HttpClient, Shutdown};
use replicated_state::GroupClient;
use runtime::{Entropy, watch};

use crate::{
    NAME,
    call_counters::CallCounters,
    entry::{Command, Entry, Outcome},
    errors::{self, EtcdError},
    key_store::KeyStore,
    lease_deadlines::LeaseDeadlines,
    messages::ResponseHeader,
    proposal_counters::ProposalCounters,
    settings::Settings,
    watch_hub::WatchHub,
};

/// The server's state and its access to the store, shared by all calls.
pub(crate) struct EtcdService {
    /// The store, with the authorizer for clients of etcd.
    pub(crate) store: Store,
    pub(crate) group: GroupClient,
    pub(crate) keys: Arc<KeyStore>,
    pub(crate) hub: Arc<WatchHub>,
    pub(crate) deadlines: Arc<LeaseDeadlines>,
    pub(crate) settings: Settings,
    /// Memory of the large responses that are being created or sent.
    pub(crate) read_memory: MemoryShares,
    pub(crate) entropy: Entropy,
    /// Checks the credentials of clients.
    pub(crate) authenticator: Arc<Authenticator>,
    pub(crate) shutdown: Shutdown,
    pub(crate) calls: Arc<CallCounters>,
    pub(crate) proposals: Arc<ProposalCounters>,
    /// `true` if this node has known no leader for some seconds. Streams that need one then end.
    pub(crate) has_lost_leader: watch::Sender<bool>,
}

/// The sender of a call.
#[derive(Clone)]
pub(crate) struct Caller {
    pub(crate) principal: Principal,
    /// The reason why the client has no valid login, if the operation reports it in a response.
    pub(crate) login_error: Option<EtcdError>,
    pub(crate) client: Arc<HttpClient>,
    /// `true` if the client prefers an error to a node that knows no leader.
    pub(crate) needs_leader: bool,
}

impl EtcdService {
    /// Returns whether clients must log in now.
    pub(crate) fn requires_login(&self) -> bool {
        self.store.authorizer.requires_login()
    }

    /// Returns the login that the token in a request's headers proves, or the client's certificate.
    pub(crate) fn identify(&self, client: &HttpClient, headers: &HeaderMap) -> Result<Principal, EtcdError> {
        if !self.requires_login() {
            return Ok(Principal::Anonymous);
        }
        if let Some(token) = headers.get("token").or_else(|| headers.get("authorization")) {
            let origin = ClientOrigin { protocol: NAME, address: client.peer.ip() };
            return self.log_in_with_token(origin, token.to_str().unwrap_or_default());
        }
        client.certificate_login(NAME, &self.authenticator).ok_or(errors::USER_EMPTY)
    }

    /// Checks the token that a client has sent with a request. If the token has expired, the error makes clients log in
    /// again.
    pub(crate) fn log_in_with_token(
        &self,
        origin: ClientOrigin,
        token: &str,
    ) -> Result<Principal, EtcdError> {
        let token = token.strip_prefix("Bearer ").unwrap_or(token);
        let login = self.authenticator.log_in_with_session_token(origin, token);
        login.map_err(|_| errors::INVALID_AUTH_TOKEN)
    }

    /// Creates the header of a response. Revision 0 stands for a response that has nothing to do with keys.
    pub(crate) fn header(&self, revision: i64) -> ResponseHeader {
        let cluster = self.store.catalog.cluster();
        ResponseHeader {
            cluster_id: cluster.id as u64,
            member_id: member_id(&cluster, cluster.local),
            revision,
            raft_term: self.group.status().term,
        }
    }

    /// Completes an encoded response that has no header yet.
    pub(crate) fn respond(&self, revision: i64, response: &[u8]) -> Bytes {
        let mut out = self.begin_response(revision, response.len());
        out.extend_from_slice(response);
        out.into()
    }

    /// Encodes a response, and adds the header.
    pub(crate) fn answer<M: Message>(&self, revision: i64, response: &M) -> Bytes {
        let mut out = self.begin_response(revision, response.encoded_len());
        response.encode_raw(&mut out);
        out.into()
    }

    /// Encodes the header as field 1, which it is in every response of etcd.
    fn begin_response(&self, revision: i64, length: usize) -> Vec<u8> {
        let header = self.header(revision);
        let mut out = Vec::with_capacity(prost::encoding::message::encoded_len(1, &header) + length);
        prost::encoding::message::encode(1, &header, &mut out);
        out
    }

    /// Proposes a change for a client. Returns the revision after the change, and the response without its header.
    pub(crate) async fn propose(&self, caller: &Caller, command: Command) -> Result<(i64, Bytes), EtcdError> {
        self.keys.load(&command, self.settings.max_change_bytes).await?;
        self.propose_loaded(&caller.principal, command, false).await
    }

    /// Proposes a change that this node has decided as the leader. Fails if it is no longer the leader. The caller
    /// loads the keys of the change before it decides ([`KeyStore::load_lease`]).
    pub(crate) async fn propose_as_leader(&self, command: Command) -> Result<(i64, Bytes), EtcdError> {
        self.propose_loaded(&Principal::Node, command, true).await
    }

    async fn propose_loaded(
        &self,
        principal: &Principal,
        command: Command,
        leader_only: bool,
    ) -> Result<(i64, Bytes), EtcdError> {
        let frees_memory = !command.adds_data();
        let entry = Bytes::from(Entry::from(command).encode_to_vec());
        // The leader's own entries have another limit.
        if !leader_only && entry.len() > self.settings.max_request_bytes {
            return Err(errors::REQUEST_TOO_LARGE);
        }
        let proposal = Proposal { frees_memory, leader_only, ..entry.into() };
        let result = future_of(|completion| self.group.propose(principal, proposal, completion));
        let result = self.proposals.count(result).await.map_err(|error| refusal(principal, error))?;
        let outcome = Outcome::decode(result)?;
        Ok((outcome.revision, outcome.response?))
    }

    /// Returns once the local state includes every change that was acknowledged before this call.
    pub(crate) async fn barrier(&self, caller: &Caller) -> Result<(), EtcdError> {
        let reached = future_of(|completion| self.group.barrier(&caller.principal, completion));
        reached.await.map_err(|error| refusal(&caller.principal, error))
    }

    /// Returns a permit to change the members of the cluster.
    pub(crate) fn authorize_cluster_change(&self, caller: &Caller) -> Result<Permit, EtcdError> {
        let permit = self.store.authorizer.authorize(&caller.principal, Action::Alter, Resource::Cluster);
        permit.map_err(|error| refusal(&caller.principal, error))
    }

    /// Fails unless the caller has a permission on all of these keys.
    pub(crate) fn check(
        &self,
        caller: &Caller,
        permission: Permission,
        keys: KeyInterval,
    ) -> Result<(), EtcdError> {
        let checked = self.store.authorizer.check(&caller.principal, permission, &ResourceName::Keys(keys));
        checked.map_err(|error| refusal(&caller.principal, error))
    }

    /// Fails unless the caller may renew or revoke these leases, and attach keys to them. This decides how long the
    /// keys exist that are already attached, so the caller must have the permission to write all of them.
    pub(crate) async fn check_lease_changes(&self, caller: &Caller, leases: &[i64]) -> Result<(), EtcdError> {
        if leases.is_empty() || self.store.authorizer.is_superuser(&caller.principal) {
            return Ok(());
        }
        // This node may not know yet which keys were attached a moment ago.
        self.barrier(caller).await?;
        for lease in leases {
            self.lease_keys(caller, Permission::Write, *lease).await?;
        }
        Ok(())
    }

    /// Returns the keys that are attached to a lease, as far as this node knows. Fails unless the caller has a
    /// permission on all of them.
    pub(crate) async fn lease_keys(
        &self,
        caller: &Caller,
        permission: Permission,
        lease: i64,
    ) -> Result<Vec<Bytes>, EtcdError> {
        let keys = self.keys.lease_keys(lease).await?;
        keys.iter().try_for_each(|key| self.check(caller, permission, KeyInterval::single(key)))?;
        Ok(keys)
    }

    /// Fails unless the caller may do everything.
    pub(crate) fn check_admin(&self, caller: &Caller) -> Result<(), EtcdError> {
        match self.store.authorizer.is_superuser(&caller.principal) {
            true => Ok(()),
            false if caller.principal == Principal::Anonymous => Err(errors::USER_EMPTY),
            false => Err(errors::PERMISSION_DENIED),
        }
    }

    /// Returns whether this node knows the leader of the Raft group.
    pub(crate) fn has_leader(&self) -> bool {
        self.group.status().leader.is_some()
    }

    /// Returns whether this node is the leader of the Raft group.
    pub(crate) fn is_leader(&self) -> bool {
        self.group.status().leader == Some(self.store.catalog.cluster().local)
    }
}

/// Returns the error for a request that the authorizer has refused. A client without a login gets here if logins became
/// necessary after its call had begun.
fn refusal(principal: &Principal, error: Error) -> EtcdError {
    match error.kind {
        ErrorKind::PermissionDenied if *principal == Principal::Anonymous => errors::USER_EMPTY,
        _ => error.into(),
    }
}

/// Returns the id under which etcd's clients know a node. It is never 0, which stands for no member.
///
/// Clients learn the id before the node has a disk, so the id does not depend on the node's host UUID.
pub(crate) fn member_id(cluster: &Cluster, node: NodeId) -> u64 {
    // Fibonacci hashing: spreads consecutive ids. The factor is odd, so no two nodes get the same number.
    let spread = node.0.wrapping_mul(0x9e37_79b9_7f4a_7c15);
    (cluster.id as u64 ^ spread).max(1)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use runtime::sync::Mutex;

    use api::{AccessObserver, Login, SchemaChange};

    use super::*;
    use crate::testing::{block_on, caller, test_service_with};

    /// Records the names of the resources to which clients got no access.
    #[derive(Default)]
    struct Refusals(Mutex<Vec<String>>);

    impl AccessObserver for Refusals {
        fn on_login(&self, _: &Login, _: bool) {}

        fn on_refused(&self, _: &Principal, _: Permission, resource: &ResourceName) {
            self.0.lock().push(resource.to_string());
        }

        fn on_change(&self, _: &Principal, _: &SchemaChange) {}

        fn on_other_change(&self, _: &Principal, _: &str) {}
    }

    #[test]
    fn a_refused_request_to_the_raft_group_is_reported_with_the_keys() {
        let (service, _test) = test_service_with(Settings::default(), true, Arc::default());
        let refusals = Arc::new(Refusals::default());
        service.store.authorizer.set_observer(refusals.clone());
        assert_eq!(block_on(service.barrier(&caller())), Err(errors::USER_EMPTY));
        assert_eq!(*refusals.0.lock(), ["keys:*"]);
    }
}

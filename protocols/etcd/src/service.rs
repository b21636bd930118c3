//! Connects the operations with the store: identifies clients, proposes their changes, and completes the responses.

use std::sync::Arc;

use api::{
    Action, Cluster, KeyInterval, Permission, Permit, Principal, Proposal, Resource, ResourceName, Store,
    completion,
};
use bytes::Bytes;
use core_types::{Error, ErrorKind, GroupId, NodeId};
use http::HeaderMap;
use prost::Message;
use protocol_common::{
    Authenticator, BoxFuture, ClientOrigin, HttpClient, Shutdown,
    grpc::{Call, Code, Requests, Responses, Status},
};
use runtime::{Entropy, watch};

use crate::{
    NAME,
    entry::{Command, Entry, Outcome},
    errors::{self, EtcdError},
    exported_metrics::{CallCounters, ProposalCounters},
    key_store::KeyStore,
    lease_deadlines::LeaseDeadlines,
    messages::ResponseHeader,
    operations::{Handler, Operation, auth},
    settings::Settings,
    watch_hub::WatchHub,
};

/// The server's state and its access to the store, shared by all calls.
pub(crate) struct EtcdService {
    /// The store, with the authorizer for clients of etcd.
    pub(crate) store: Store,
    /// `true` if clients decide with AuthEnable and AuthDisable whether they must log in. Otherwise, the settings of the
    /// node require a login for all protocols.
    pub(crate) is_login_optional: bool,
    pub(crate) group: GroupId,
    pub(crate) keys: Arc<KeyStore>,
    pub(crate) hub: Arc<WatchHub>,
    pub(crate) deadlines: Arc<LeaseDeadlines>,
    pub(crate) settings: Settings,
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
    /// Executes an operation with one request and one response.
    pub(crate) fn unary(
        self: &Arc<Self>,
        operation: &'static Operation,
        call: Call,
        request: Bytes,
    ) -> BoxFuture<Result<Bytes, Status>> {
        let (service, calls) = (self.clone(), self.calls.clone());
        Box::pin(calls.measure(operation, call.timeout, async move {
            let caller = service.begin(operation, &call)?;
            match operation.handler {
                Handler::Unary(execute) => Ok(execute(service, caller, request).await?),
                Handler::Streaming(_) => Err(wrong_method_kind()),
            }
        }))
    }

    /// Executes an operation with several responses. The operation ends at the shutdown, and if the client needs a
    /// leader and there has been none for too long.
    pub(crate) fn streaming(
        self: &Arc<Self>,
        operation: &'static Operation,
        call: Call,
        requests: Requests,
        responses: Responses,
    ) -> BoxFuture<Result<(), Status>> {
        let (service, calls) = (self.clone(), self.calls.clone());
        Box::pin(calls.measure(operation, call.timeout, async move {
            let caller = service.begin(operation, &call)?;
            let Handler::Streaming(execute) = operation.handler else {
                return Err(wrong_method_kind());
            };
            let (mut shutdown, mut has_lost_leader) =
                (service.shutdown.clone(), service.has_lost_leader.subscribe());
            let without_leader = async move {
                let _ = has_lost_leader.wait_for(|has_lost_leader| *has_lost_leader).await;
            };
            let needs_leader = caller.needs_leader;
            runtime::select! {
                result = execute(service, caller, requests, responses) => result.map_err(Status::from),
                () = shutdown.wait() => Err(errors::STOPPED.into()),
                () = without_leader, if needs_leader => Err(errors::NO_LEADER.into()),
            }
        }))
    }

    /// Identifies the client that has sent a call. Fails if the client needs a leader and this node knows none. Also
    /// fails if the call needs keys, and a snapshot is being restored.
    fn begin(&self, operation: &Operation, call: &Call) -> Result<Caller, EtcdError> {
        let needs_leader = call.metadata.get("hasleader").is_some_and(|value| value == "true");
        if needs_leader && !self.has_leader() {
            return Err(errors::NO_LEADER);
        }
        let identified = match operation.needs_login() {
            true => self.identify(&call.client, &call.metadata).inspect(|_| call.client.confirm_login()),
            false => Ok(Principal::Anonymous),
        };
        let (principal, login_error) = match identified {
            Ok(principal) => (principal, None),
            Err(error) if operation.reports_login_errors() => (Principal::Anonymous, Some(error)),
            Err(error) => return Err(error),
        };
        if operation.uses_keys() && self.keys.is_restoring() {
            return Err(errors::RESTORING);
        }
        Ok(Caller { principal, login_error, client: call.client.clone(), needs_leader })
    }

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
            return auth::log_in_with_token(self, origin, token.to_str().unwrap_or_default());
        }
        client.certificate_login(NAME, &self.authenticator).ok_or(errors::USER_EMPTY)
    }

    /// Creates the header of a response. Revision 0 stands for a response that has nothing to do with keys.
    pub(crate) fn header(&self, revision: i64) -> ResponseHeader {
        let cluster = self.store.catalog.cluster();
        let raft_term = self.store.state_machines.raft_status(self.group).map_or(0, |status| status.term);
        ResponseHeader {
            cluster_id: cluster.id as u64,
            member_id: member_id(&cluster, cluster.local),
            revision,
            raft_term,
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
        let permit = self.authorize(&caller.principal, Action::Write)?;
        self.execute(permit, command, false).await
    }

    /// Proposes a change that this node has decided as the leader. Fails if it is no longer the leader.
    pub(crate) async fn propose_as_leader(&self, command: Command) -> Result<(i64, Bytes), EtcdError> {
        let permit = self.authorize(&Principal::Node, Action::Write)?;
        self.execute(permit, command, true).await
    }

    async fn execute(
        &self,
        permit: Permit,
        command: Command,
        leader_only: bool,
    ) -> Result<(i64, Bytes), EtcdError> {
        self.keys.warm(&command).await;
        let frees_memory = !command.adds_data();
        let entry = Bytes::from(Entry { command: Some(command) }.encode_to_vec());
        // The leader's own entries have another limit.
        if !leader_only && entry.len() > self.settings.max_request_bytes {
            return Err(errors::REQUEST_TOO_LARGE);
        }
        let (completion, result) = completion();
        let proposal = Proposal { entry, frees_memory, leader_only };
        self.store.state_machines.propose(permit, self.group, proposal, completion);
        let outcome = Outcome::decode(self.proposals.count(result).await?)?;
        Ok((outcome.revision, outcome.response?))
    }

    /// Returns once the local state includes every change that was acknowledged before this call.
    pub(crate) async fn barrier(&self, caller: &Caller) -> Result<(), EtcdError> {
        let permit = self.authorize(&caller.principal, Action::Read)?;
        let (completion, reached) = completion();
        self.store.state_machines.barrier(permit, self.group, completion);
        Ok(reached.await?)
    }

    /// Returns a permit to change the members of the cluster.
    pub(crate) fn authorize_cluster_change(&self, caller: &Caller) -> Result<Permit, EtcdError> {
        let permit = self.store.authorizer.authorize(&caller.principal, Action::Alter, Resource::Cluster);
        permit.map_err(|error| refusal(&caller.principal, error))
    }

    /// Sends a question to the state machine on the leader, and returns the answer.
    pub(crate) async fn ask_leader(&self, note: Bytes) -> Result<Bytes, EtcdError> {
        let permit = self.authorize(&Principal::Node, Action::Write)?;
        let (completion, answer) = completion();
        self.store.state_machines.notify_leader(permit, self.group, note, completion);
        Ok(answer.await?)
    }

    /// Returns a permit for requests to the Raft group. Every client that has logged in gets it, because
    /// [`EtcdService::check`] decides on the keys.
    fn authorize(&self, principal: &Principal, action: Action) -> Result<Permit, EtcdError> {
        let all_keys = || ResourceName::Keys(KeyInterval::all());
        let permit = self.store.authorizer.authorize_state(principal, action, self.group, all_keys);
        permit.map_err(|error| refusal(principal, error))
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
        let status = self.store.state_machines.raft_status(self.group);
        status.is_ok_and(|status| status.leader.is_some())
    }

    /// Returns whether this node is the leader of the Raft group.
    pub(crate) fn is_leader(&self) -> bool {
        let status = self.store.state_machines.raft_status(self.group);
        status.is_ok_and(|status| status.leader == Some(self.store.catalog.cluster().local))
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

/// Returns the error for a call that an operation's handler cannot execute. gRPC and the JSON gateway make no such
/// call, because they know the kind of each operation.
fn wrong_method_kind() -> Status {
    Status::new(Code::Unimplemented, "the operation was called in the wrong way")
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

    use std::sync::Mutex;

    use api::{AccessObserver, Login, SchemaChange};
    use http::HeaderValue;

    use super::*;
    use crate::{
        operations::OPERATIONS,
        testing::{block_on, caller, test_service, test_service_with},
    };

    fn call(metadata: HeaderMap) -> Call {
        Call { metadata, timeout: None, client: caller().client }
    }

    #[test]
    fn every_operation_needs_a_login_except_those_for_logging_in_and_health() {
        let (service, _test) = test_service_with(Settings::default(), true, Arc::default());
        let mut open = Vec::new();
        block_on(async {
            for operation in OPERATIONS {
                if !operation.needs_login() {
                    open.push(operation.name());
                    continue;
                }
                let call = call(HeaderMap::new());
                let result = match operation.handler {
                    // The stream tells the client for each watcher that there is no login.
                    _ if operation.reports_login_errors() => {
                        let caller = service.begin(operation, &call).unwrap();
                        assert_eq!(caller.principal, Principal::Anonymous);
                        Err(caller.login_error.unwrap().into())
                    }
                    Handler::Streaming(_) => {
                        let (responses, _received) = Responses::channel(1);
                        service.streaming(operation, call, Requests::of(Vec::new()), responses).await
                    }
                    _ => service.unary(operation, call, Bytes::new()).await.map(drop),
                };
                assert_eq!(result, Err(errors::USER_EMPTY.into()), "{}", operation.path);
            }
        });
        assert_eq!(open, ["Auth/AuthStatus", "Auth/Authenticate", "Health/Check", "Health/Watch"]);
    }

    #[test]
    fn streams_end_at_the_shutdown_or_if_they_need_a_leader() {
        let (service, test) = test_service();
        let mut needs_leader = HeaderMap::new();
        needs_leader.insert("hasleader", HeaderValue::from_static("true"));
        block_on(async {
            let watch = Operation::find("/grpc.health.v1.Health/Watch").unwrap();
            let mut streams = Vec::new();
            for metadata in [needs_leader.clone(), HeaderMap::new()] {
                let (responses, mut received) = Responses::channel(1);
                let stream = service.streaming(watch, call(metadata), Requests::of(Vec::new()), responses);
                let stream = runtime::task::spawn(stream);
                assert!(received.recv().await.is_some());
                streams.push((stream, received));
            }
            service.has_lost_leader.send_replace(true);
            let (with_leader, _received) = streams.remove(0);
            assert_eq!(with_leader.await.unwrap(), Err(errors::NO_LEADER.into()));
            assert!(!streams[0].0.is_finished());
            test.shutdown.trigger();
            let (other, _received) = streams.remove(0);
            assert_eq!(other.await.unwrap(), Err(errors::STOPPED.into()));

            test.store.set_leader(None);
            let put = Operation::find("/etcdserverpb.KV/Put").unwrap();
            let result = service.unary(put, call(needs_leader), Bytes::new()).await;
            assert_eq!(result, Err(errors::NO_LEADER.into()));
        });
    }

    /// Records the names of the resources to which clients got no access.
    #[derive(Default)]
    struct Refusals(Mutex<Vec<String>>);

    impl AccessObserver for Refusals {
        fn on_login(&self, _: &Login, _: bool) {}

        fn on_refused(&self, _: &Principal, _: Permission, resource: &ResourceName) {
            self.0.lock().unwrap().push(resource.to_string());
        }

        fn on_change(&self, _: &Principal, _: &SchemaChange) {}
    }

    #[test]
    fn a_refused_request_to_the_raft_group_is_reported_with_the_keys() {
        let (service, _test) = test_service_with(Settings::default(), true, Arc::default());
        let refusals = Arc::new(Refusals::default());
        service.store.authorizer.set_observer(refusals.clone());
        assert_eq!(block_on(service.barrier(&caller())), Err(errors::USER_EMPTY));
        assert_eq!(*refusals.0.lock().unwrap(), ["keys:*"]);
    }
}

//! Test utilities of this crate: a server without nodes, whose store applies each entry at once.
#![allow(clippy::unwrap_used)]

mod memory_state;
mod test_cluster;

use std::{
    collections::BTreeMap,
    net::{Ipv4Addr, SocketAddr},
    sync::{Arc, Mutex},
};

use api::{
    AccessChange, Action, Authorizer, Catalog, Completion, KeyInterval, Login, Permission, Permit, Principal,
    Proposal, RaftRole, RaftStatus, Resource, ResourceName, SchemaChange, StateChanges, StateMachine,
    StateMachines, Store, completion,
};
use bytes::Bytes;
use core_types::{Error, ErrorKind, GroupId, NodeId};
use prost::Message;
use protocol_common::{
    Authenticator, HttpClient, ProtocolHost, ProtocolServer, ShutdownTrigger,
    grpc::Requests,
    shutdown,
    testing::{NoTables, RoleCatalog},
};
use runtime::{Clock, Entropy};

pub(crate) use memory_state::MemoryState;
use test_cluster::test_cluster;
pub(crate) use test_cluster::{LOCAL, OTHER};

use crate::{
    Settings,
    errors::EtcdError,
    messages::SnapshotResponse,
    operations::{UnaryHandler, maintenance::snapshot},
    response_stream::ResponseStream,
    server::{EtcdServer, NAME},
    service::{Caller, EtcdService},
};

/// Runs a state machine without a replicated log: each entry is applied when it is proposed.
pub(crate) struct TestStore {
    state: Mutex<Inner>,
}

struct Inner {
    machine: Box<dyn StateMachine>,
    state: Arc<MemoryState>,
    status: RaftStatus,
    failure: Option<Error>,
    /// Number of barriers so far.
    barriers: u32,
}

impl TestStore {
    /// Creates the store, and restores `machine` from `state`. This node is the leader.
    pub(crate) fn new(mut machine: Box<dyn StateMachine>, state: Arc<MemoryState>) -> Arc<TestStore> {
        machine.restore(state.clone()).unwrap();
        machine.on_role_change(RaftRole::Standalone);
        let status = RaftStatus { term: 2, leader: Some(LOCAL), ..RaftStatus::default() };
        let inner = Inner { machine, state, status, failure: None, barriers: 0 };
        Arc::new(TestStore { state: Mutex::new(inner) })
    }

    /// Returns how many barriers were requested so far.
    pub(crate) fn barriers(&self) -> u32 {
        self.state.lock().unwrap().barriers
    }

    /// Makes another node the leader, or none.
    pub(crate) fn set_leader(&self, leader: Option<NodeId>) {
        self.state.lock().unwrap().set_leader(leader);
    }

    /// Fails all proposals, barriers and notifications from now on. `None` ends this.
    pub(crate) fn fail_with(&self, failure: Option<Error>) {
        self.state.lock().unwrap().failure = failure;
    }
}

impl Inner {
    fn set_leader(&mut self, leader: Option<NodeId>) {
        self.status.term += 1;
        self.status.leader = leader;
        let is_leader = leader == Some(LOCAL);
        self.machine.on_role_change(if is_leader { RaftRole::Leader } else { RaftRole::Follower });
    }

    /// Fails if the test wants it, or if there is no leader.
    fn check(&self) -> Result<(), Error> {
        match &self.failure {
            Some(failure) => Err(failure.clone()),
            None if self.status.leader.is_none() => Err(Error::busy("the group has no leader")),
            None => Ok(()),
        }
    }

    fn propose(&mut self, proposal: &Proposal) -> Result<Bytes, Error> {
        self.check()?;
        if proposal.leader_only && self.status.leader != Some(LOCAL) {
            return Err(Error::new(ErrorKind::Moved, "this node is not the leader"));
        }
        self.status.committed_index += 1;
        self.status.applied_index += 1;
        let mut changes = StateChanges::new();
        let result = self.machine.apply(self.status.applied_index, &proposal.entry, &mut changes)?;
        self.machine.finish_batch(&mut changes);
        self.state.write(&mut changes);
        Ok(result)
    }
}

impl StateMachines for TestStore {
    fn propose(&self, permit: Permit, group: GroupId, proposal: Proposal, completion: Completion<Bytes>) {
        permit.check(Action::Write, Resource::StateMachine(group)).unwrap();
        completion.complete(self.state.lock().unwrap().propose(&proposal));
    }

    fn barrier(&self, permit: Permit, group: GroupId, completion: Completion<()>) {
        permit.check(Action::Read, Resource::StateMachine(group)).unwrap();
        let mut inner = self.state.lock().unwrap();
        inner.barriers += 1;
        completion.complete(inner.check());
    }

    fn notify_leader(&self, permit: Permit, group: GroupId, note: Bytes, completion: Completion<Bytes>) {
        permit.check(Action::Write, Resource::StateMachine(group)).unwrap();
        let mut inner = self.state.lock().unwrap();
        completion.complete(inner.check().map(|()| inner.machine.on_notification(&note)));
    }

    fn raft_status(&self, _: GroupId) -> Result<RaftStatus, Error> {
        Ok(self.state.lock().unwrap().status)
    }

    fn transfer_leadership(&self, permit: Permit, _: GroupId, to: NodeId, completion: Completion<()>) {
        permit.check(Action::Alter, Resource::Cluster).unwrap();
        self.set_leader(Some(to));
        completion.complete(Ok(()));
    }
}

/// Clock, store and shutdown of a server under test.
pub(crate) struct TestControls {
    pub(crate) clock: Clock,
    pub(crate) store: Arc<TestStore>,
    /// Durable state of the keys.
    pub(crate) state: Arc<MemoryState>,
    pub(crate) server: EtcdServer,
    /// Triggers the shutdown. Dropping the controls does so, too.
    pub(crate) shutdown: ShutdownTrigger,
}

impl TestControls {
    /// Serves clients on a free port. Returns the address.
    pub(crate) async fn listen(&self, service: &EtcdService) -> SocketAddr {
        let listener = runtime::net::listen(SocketAddr::from((Ipv4Addr::LOCALHOST, 0))).await.unwrap();
        let address = listener.local_addr().unwrap();
        runtime::task::spawn(Arc::new(self.server.clone()).serve(
            listener,
            host_of(service),
            service.shutdown.clone(),
        ));
        address
    }
}

/// Returns the services of the node on which a server under test runs.
pub(crate) fn host_of(service: &EtcdService) -> ProtocolHost {
    let (store, authenticator) = (service.store.clone(), service.authenticator.clone());
    ProtocolHost { store, authenticator, metrics: Arc::new(String::new) }
}

/// Starts a server with default settings and without logins.
pub(crate) fn test_service() -> (Arc<EtcdService>, TestControls) {
    test_service_with(Settings::default(), false, Arc::default())
}

/// Starts a server from a durable state, as after a restart.
pub(crate) fn test_service_with(
    settings: Settings,
    requires_login: bool,
    state: Arc<MemoryState>,
) -> (Arc<EtcdService>, TestControls) {
    let clock = Clock::simulated(1_700_000_000_000_000);
    let (machine, server) = crate::server::create(settings, clock.clone(), Entropy::seeded(1));
    let test_store = TestStore::new(machine, state.clone());
    let catalog = Arc::new(RoleCatalog::new(test_cluster()));
    let roles = catalog.clone();
    let authorizer =
        if requires_login { Authorizer::with_roles(move || roles.schema()) } else { Authorizer::allow_all() };
    let store = Store {
        authorizer: Arc::new(authorizer),
        catalog,
        tables: Arc::new(NoTables),
        state_machines: test_store.clone(),
    };
    let authenticator = Authenticator::new(&store, clock.clone(), &Entropy::seeded(2));
    let (trigger, shutdown) = shutdown();
    let service = server.service(store, authenticator, shutdown);
    (service, TestControls { clock, store: test_store, state, server, shutdown: trigger })
}

/// Returns a caller that has not logged in.
pub(crate) fn caller() -> Caller {
    let peer = SocketAddr::from((Ipv4Addr::LOCALHOST, 40_000));
    let client = Arc::new(HttpClient::detached(peer));
    Caller { principal: Principal::Anonymous, login_error: None, client, needs_leader: false }
}

/// Creates the user `ann`, who has one permission. Returns the user as a caller that has logged in.
pub(crate) async fn log_in_ann(service: &EtcdService, granted: Permission, keys: KeyInterval) -> Caller {
    let name = "ann".to_owned();
    let (is_superuser, can_login, verifiers) = (false, true, BTreeMap::new());
    let user = AccessChange::CreateRole { name: name.clone(), is_superuser, can_login, verifiers };
    change_access(service, user).await;
    let (resource, permissions) = (ResourceName::Keys(keys), [granted].into_iter().collect());
    change_access(service, AccessChange::Grant { role: name.clone(), resource, permissions }).await;
    let caller = caller();
    let role = service.store.catalog.schema().access.roles[&name].id;
    let login = Login { role, name, protocol: NAME, address: caller.client.peer.ip() };
    Caller { principal: Principal::User(Arc::new(login)), ..caller }
}

/// Changes a role or its permissions.
pub(crate) async fn change_access(service: &EtcdService, change: AccessChange) {
    let (store, change) = (&service.store, SchemaChange::ChangeAccess(change));
    let permit = store.authorizer.authorize_change(&Principal::Node, &change).unwrap();
    let (completion, changed) = completion();
    store.catalog.change_schema(permit, change, &store.catalog.schema(), completion);
    changed.await.unwrap();
}

/// Returns the file that `etcdctl snapshot save` writes.
pub(crate) async fn save_snapshot(service: &Arc<EtcdService>) -> Vec<u8> {
    let start = |responses| snapshot(service.clone(), caller(), Requests::of(Vec::new()), responses);
    let (mut responses, mut file) = (ResponseStream::new(start), Vec::new());
    while let Some(response) = responses.next().await {
        file.extend_from_slice(&SnapshotResponse::decode(response.unwrap()).unwrap().blob);
    }
    file
}

/// Runs a test that waits for tasks of the server.
pub(crate) fn block_on<T>(test: impl Future<Output = T>) -> T {
    runtime::task::runtime(1).unwrap().block_on(test)
}

/// Calls the handler of an operation, such as `kv::put`, as a client that has not logged in.
pub(crate) async fn call<M: Message + Default>(
    service: &Arc<EtcdService>,
    handler: UnaryHandler,
    request: &impl Message,
) -> Result<M, EtcdError> {
    call_as(service, caller(), handler, request).await
}

/// Calls the handler of an operation as this caller.
pub(crate) async fn call_as<M: Message + Default>(
    service: &Arc<EtcdService>,
    caller: Caller,
    handler: UnaryHandler,
    request: &impl Message,
) -> Result<M, EtcdError> {
    let response = handler(service.clone(), caller, request.encode_to_vec().into()).await?;
    Ok(M::decode(response).unwrap())
}

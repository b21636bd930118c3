//! Test utilities of this crate: a server without nodes, whose store applies each entry at once.
#![allow(clippy::unwrap_used)]

mod test_cluster;

use std::{
    collections::BTreeMap,
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
};

use api::{
    AccessChange, Authorizer, Catalog, KeyInterval, Login, Permission, Principal, ResourceName, Store,
};
use prost::Message;
use protocol_common::{
    Authenticator, HttpClient, ProtocolHost, ProtocolServer, ShutdownTrigger,
    grpc::{Requests, ResponseStream},
    shutdown,
};
use replicated_state::testing::{NoLogs, NoTables, RoleCatalog, TestGroup};
use runtime::{Clock, Entropy};

pub(crate) use replicated_state::testing::MemoryState;
use test_cluster::test_cluster;
pub(crate) use test_cluster::{LOCAL, OTHER};

use crate::{
    NAME, Settings,
    errors::EtcdError,
    messages::SnapshotResponse,
    operations::{UnaryHandler, maintenance::snapshot},
    server::EtcdServer,
    service::{Caller, EtcdService},
};

/// Clock, store and shutdown of a server under test.
pub(crate) struct TestControls {
    pub(crate) clock: Clock,
    pub(crate) store: Arc<TestGroup>,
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
    let test_store = TestGroup::new(machine, state.same());
    let catalog = Arc::new(RoleCatalog::new(test_cluster()));
    let roles = catalog.clone();
    let authorizer = match requires_login {
        true => Authorizer::with_roles(move || roles.schema()),
        false => Authorizer::with_switch(catalog.login_switch.clone(), move || roles.schema()),
    };
    let store = Store {
        authorizer: Arc::new(authorizer),
        catalog,
        tables: Arc::new(NoTables),
        state_machines: test_store.clone(),
        logs: Arc::new(NoLogs),
        objects: None,
        deciding_keys: None,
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
    service.store.change_access(&Principal::Node, change).await.unwrap();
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

//! Starts the server: accepts connections, and does the work that no client has requested.

mod compaction;
#[cfg(test)]
mod jump_tests;

use std::{sync::Arc, time::Duration};

use api::{DecidingKeys, KeyInterval, ResourceName, Restoration, StateMachine, Store};
use bytes::Bytes;
use core_types::MemoryShares;
use prost::Message;
use protocol_common::{
    Authenticator, BoxFuture, DataBrowser, HttpClient, HttpRequest, HttpResponse, HttpService, ListenerSetup,
    ProtocolHost, ProtocolServer, ProtocolSettings, ProtocolSetup, ProtocolSpec, ResponseBody, Shutdown,
    grpc::{self, Call, GrpcService, MethodKind, Requests, Responses, Status},
    serve_http,
};
use replicated_state::{GroupClient, jump_ahead};
use runtime::{Clock, Entropy, net::Listener, watch};

use crate::{
    GROUP, NAME,
    call_counters::CallCounters,
    entry::{Command, Entry, JumpAhead},
    gateway, http_endpoints,
    key_store::KeyStore,
    lease_deadlines::LeaseDeadlines,
    lease_expiry::run_lease_expiry,
    operations::{OPERATIONS, Operation},
    proposal_counters::ProposalCounters,
    service::EtcdService,
    settings::Settings,
    state_machine::EtcdStateMachine,
    watch_hub::WatchHub,
};

/// Number of bytes by which a message may exceed the maximum size of a request. A slightly larger request then gets
/// etcd's error instead of one of gRPC.
const MESSAGE_OVERHEAD_BYTES: usize = 512 << 10;
/// Interval between two checks whether this node knows a leader. It is about the time of an election.
const LEADER_CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// Number of checks without a leader after which streams that need one end. Waiting costs less than new streams.
const LEADER_CHECKS: u32 = 3;

/// Describes this protocol to the `server` crate, including its name and default port.
pub static PROTOCOL: ProtocolSpec = ProtocolSpec {
    name: NAME,
    port: 2379,
    groups: &[(GROUP, NAME)],
    sends_urls: true,
    is_announced: false,
    has_named_listeners: false,
    has_data_permissions: false,
    has_tls: true,
    example: |address| format!("etcdctl --endpoints={address} put greeting hello"),
    configure: |section, _| Ok(Box::new(Settings::read(section)?)),
};

impl ProtocolSettings for Settings {
    fn create(mut self: Box<Self>, setup: ProtocolSetup) -> Arc<dyn ProtocolServer> {
        self.watch_bytes = self.watch_bytes.min(setup.max_lasting_bytes());
        (self.tls, self.connections.quota, self.host_names) = (setup.tls, setup.quota, setup.host_names);
        Arc::new(create(*self, setup.clock, setup.entropy).1)
    }
}

/// Creates an etcd server and its state machine. Times come from `clock`, ids of leases from `entropy`.
pub(crate) fn create(
    settings: Settings,
    clock: Clock,
    entropy: Entropy,
) -> (Box<dyn StateMachine>, EtcdServer) {
    let hub = Arc::new(WatchHub::new(&settings));
    let calls = CallCounters::new(clock.clone(), OPERATIONS.iter().map(Operation::call_labels));
    let (calls, proposals) = (Arc::new(calls), Arc::default());
    let deadlines = Arc::new(LeaseDeadlines::new(clock.clone()).with_bug(settings.injected_bug));
    let keys = Arc::new(KeyStore::new(hub.clone(), deadlines.clone()));
    let state_machine = EtcdStateMachine { keys: keys.clone() };
    (Box::new(state_machine), EtcdServer { settings, clock, entropy, keys, hub, deadlines, calls, proposals })
}

/// The etcd server of a node. Clones share all state.
#[derive(Clone)]
pub(crate) struct EtcdServer {
    settings: Settings,
    clock: Clock,
    entropy: Entropy,
    keys: Arc<KeyStore>,
    hub: Arc<WatchHub>,
    deadlines: Arc<LeaseDeadlines>,
    calls: Arc<CallCounters>,
    proposals: Arc<ProposalCounters>,
}

impl ProtocolServer for EtcdServer {
    fn state_machines(&self) -> Vec<Box<dyn StateMachine>> {
        vec![Box::new(EtcdStateMachine { keys: self.keys.clone() })]
    }

    fn deciding_keys(&self, host: &ProtocolHost, shutdown: Shutdown) -> Option<Arc<dyn DecidingKeys>> {
        Some(self.service(host.store.clone(), host.authenticator.clone(), shutdown))
    }

    fn data_browser(&self, host: ProtocolHost, shutdown: Shutdown) -> Option<Arc<dyn DataBrowser>> {
        Some(self.service(host.store, host.authenticator, shutdown))
    }

    /// Revokes expired leases and those of dropped users, and removes old history.
    fn run_background(self: Arc<Self>, host: ProtocolHost, mut shutdown: Shutdown) -> BoxFuture<()> {
        let service = self.service(host.store, host.authenticator, shutdown.clone());
        Box::pin(async move {
            runtime::select! {
                () = shutdown.wait() => return,
                () = self.jump_if_restored(&service) => {}
            }
            runtime::select! {
                () = shutdown.wait() => {}
                () = run_lease_expiry(service.clone()) => {}
                () = compaction::run_automatic_compaction(&service) => {}
                () = compaction::run_removal(&service) => {}
            }
        })
    }

    fn serve(
        self: Arc<Self>,
        listener: Listener,
        host: ProtocolHost,
        mut shutdown: Shutdown,
    ) -> BoxFuture<()> {
        let (limits, tls) = (self.settings.connections.clone(), self.settings.tls.clone());
        let service = self.service(host.store, host.authenticator, shutdown.clone());
        let endpoints = Arc::new(Endpoints { service: service.clone(), metrics: host.metrics });
        Box::pin(async move {
            runtime::select! {
                () = shutdown.wait() => return,
                () = self.jump_if_restored(&service) => {}
            }
            let authorizer = service.store.authorizer.clone();
            let setup = ListenerSetup { protocol: NAME, listener, limits, tls, authorizer, shutdown };
            runtime::select! {
                () = serve_http(setup, endpoints) => {}
                () = watch_leader(&service) => {}
            }
        })
    }
}

impl EtcdServer {
    /// Returns once the revision of this node is ahead of the old cluster, if the cluster was restored or forked.
    async fn jump_if_restored(&self, service: &EtcdService) {
        let encode_jump = |restoration: Restoration, distance| {
            let command = Command::JumpAhead(JumpAhead { restoration: restoration.id, distance });
            Entry::from(command).encode_to_vec()
        };
        let has_jumped = |restoration| self.keys.has_jumped(restoration);
        jump_ahead(&service.store, &service.group, &self.clock, has_jumped, encode_jump).await;
    }

    pub(crate) fn service(
        &self,
        store: Store,
        authenticator: Arc<Authenticator>,
        shutdown: Shutdown,
    ) -> Arc<EtcdService> {
        let EtcdServer { settings, entropy, keys, hub, deadlines, calls, proposals, .. } = self.clone();
        Arc::new(EtcdService {
            group: GroupClient::new(&store, GROUP, || ResourceName::Keys(KeyInterval::all())),
            read_memory: MemoryShares::new(
                settings.connections.quota.memory_part(settings.read_memory_bytes),
            ),
            store,
            keys,
            hub,
            deadlines,
            settings,
            entropy,
            authenticator,
            shutdown,
            calls,
            proposals,
            has_lost_leader: watch::channel(false).0,
        })
    }
}

/// Ends the streams that need a leader if this node knows none for too long. Never returns.
async fn watch_leader(service: &EtcdService) {
    let mut failed_checks = 0;
    loop {
        runtime::time::sleep(LEADER_CHECK_INTERVAL).await;
        let had_lost_leader = failed_checks >= LEADER_CHECKS;
        failed_checks = if service.has_leader() { 0 } else { failed_checks + 1 };
        let has_lost_leader = failed_checks >= LEADER_CHECKS;
        // Each message wakes all streams.
        if has_lost_leader != had_lost_leader {
            service.has_lost_leader.send_replace(has_lost_leader);
        }
    }
}

/// Routes the requests of a listener to gRPC, to the JSON gateway, or to the endpoints for monitoring.
struct Endpoints {
    service: Arc<EtcdService>,
    metrics: Arc<dyn Fn() -> String + Send + Sync>,
}

impl HttpService for Endpoints {
    fn host_names(&self) -> &[String] {
        &self.service.settings.host_names
    }

    fn call(&self, client: Arc<HttpClient>, request: HttpRequest) -> BoxFuture<HttpResponse> {
        let (service, metrics) = (self.service.clone(), self.metrics.clone());
        Box::pin(async move {
            let path = request.uri().path();
            if grpc::is_grpc(&request) {
                let max_message_bytes = service.settings.max_request_bytes + MESSAGE_OVERHEAD_BYTES;
                grpc::handle(&GrpcEndpoint(service), client, request, max_message_bytes).await
            } else if path.starts_with("/v3/") || path.starts_with("/v3beta/") {
                gateway::handle_json(&service, client, request).await
            } else {
                let (head, _) = request.into_parts();
                http_endpoints::answer(&service, &*metrics, client, head).await.map(ResponseBody::full)
            }
        })
    }
}

/// Passes calls of gRPC to the operations.
struct GrpcEndpoint(Arc<EtcdService>);

impl GrpcService for GrpcEndpoint {
    type Method = &'static Operation;

    fn find_method(&self, path: &str) -> Option<(&'static Operation, MethodKind)> {
        Operation::find(path).map(|operation| (operation, operation.method_kind()))
    }

    fn unary(
        &self,
        operation: &'static Operation,
        call: Call,
        request: Bytes,
    ) -> BoxFuture<Result<Bytes, Status>> {
        self.0.unary(operation, call, request)
    }

    fn streaming(
        &self,
        operation: &'static Operation,
        call: Call,
        requests: Requests,
        responses: Responses,
    ) -> BoxFuture<Result<(), Status>> {
        self.0.streaming(operation, call, requests, responses)
    }
}

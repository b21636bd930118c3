//! Describes the protocol to the server, accepts calls of gRPC, and checks their logins.

use std::{
    any::Any,
    sync::{Arc, OnceLock},
    time::Duration,
};

use api::{Principal, Store};
use bytes::Bytes;
use core_types::{Error, MemoryPool, MemoryShares};
use http::{StatusCode, header::AUTHORIZATION};
use metrics::Counter;
use protocol_common::{
    Authenticator, BoxFuture, ConnectionLimits, HttpClient, HttpRequest, HttpResponse, HttpService,
    ListenerSetup, ProtocolHost, ProtocolServer, ProtocolSettings, ProtocolSetup, ProtocolSpec, ResponseBody,
    SettingsSection, Shutdown,
    grpc::{self, Call, Code, GrpcService, MethodKind, Requests, Responses, Status},
    request_counter, serve_http, within,
};
use runtime::{net::Listener, panics};
use sql::SqlEngine;

use crate::{
    NAME,
    caller::Caller,
    expiry,
    failure::Failure,
    methods::{self, METHODS},
    service::Service,
};

/// Maximum size of a request, in bytes, as in Spanner.
const MAX_REQUEST_BYTES: usize = 100 << 20;
/// Maximum size of a request with wrong credentials that the server still reads, so that the client gets the error.
const MAX_REFUSED_BYTES: usize = 256 << 10;

/// The protocol, as the server sees it. It needs the protocol `postgresql`, which has the engine.
pub static PROTOCOL: ProtocolSpec = ProtocolSpec {
    name: NAME,
    port: 9010,
    groups: &[],
    sends_urls: false,
    is_announced: false,
    has_data_permissions: false,
    has_tls: true,
    example: |address| format!("SPANNER_EMULATOR_HOST={address} python examples/singers.py"),
    configure: |section, _| Ok(Box::new(Settings::read(section)?)),
};

/// The settings of the protocol. `docs/settings.md` lists their ranges.
struct Settings {
    transaction_memory_bytes: usize,
    row_deletion_interval_s: u64,
    connections: ConnectionLimits,
}

impl Settings {
    fn read(section: &mut SettingsSection) -> Result<Settings, Error> {
        let connections = ConnectionLimits { budget_bytes: 256 << 20, ..ConnectionLimits::default() };
        let mut settings =
            Settings { transaction_memory_bytes: 256 << 20, row_deletion_interval_s: 3_600, connections };
        section.read(
            "transaction_memory_bytes",
            &mut settings.transaction_memory_bytes,
            within(16 << 20, 1 << 40),
        )?;
        section.read("row_deletion_interval_s", &mut settings.row_deletion_interval_s, within(1, 86_400))?;
        section.read("connections", &mut settings.connections.max_connections, within(1, 1_000_000))?;
        Ok(settings)
    }
}

impl ProtocolSettings for Settings {
    fn create(self: Box<Self>, setup: ProtocolSetup) -> Arc<dyn ProtocolServer> {
        Arc::new(SpannerServer { settings: *self, setup, engine: OnceLock::new(), service: OnceLock::new() })
    }
}

struct SpannerServer {
    settings: Settings,
    setup: ProtocolSetup,
    engine: OnceLock<SqlEngine>,
    service: OnceLock<Arc<Service>>,
}

impl SpannerServer {
    fn service(&self, store: Store) -> Arc<Service> {
        let create = || {
            let engine =
                self.engine.get().expect("a server with this protocol also has `postgresql`").clone();
            Arc::new(Service {
                records: engine.protocol_records(&store),
                engine,
                store,
                clock: self.setup.clock.clone(),
                entropy: self.setup.entropy.clone(),
                memory: MemoryShares::new(MemoryPool::new(self.settings.transaction_memory_bytes)),
                pool: Default::default(),
                sessions: Default::default(),
                transactions: Default::default(),
                decision_turn: Default::default(),
            })
        };
        self.service.get_or_init(create).clone()
    }
}

impl ProtocolServer for SpannerServer {
    fn use_service(&self, service: &dyn Any) {
        if let Some(engine) = service.downcast_ref::<SqlEngine>() {
            self.engine.get_or_init(|| engine.clone());
        }
    }

    fn run_background(self: Arc<Self>, host: ProtocolHost, mut shutdown: Shutdown) -> BoxFuture<()> {
        let (service, interval) =
            (self.service(host.store), Duration::from_secs(self.settings.row_deletion_interval_s));
        Box::pin(async move {
            runtime::select! {
            () = shutdown.wait() => {}
            () = expiry::run(service, interval) => {}
            }
        })
    }

    fn serve(self: Arc<Self>, listener: Listener, host: ProtocolHost, shutdown: Shutdown) -> BoxFuture<()> {
        let SpannerServer { settings, setup, .. } = &*self;
        let limits = ConnectionLimits { quota: setup.quota.clone(), ..settings.connections.clone() };
        let (tls, authorizer) = (setup.tls.clone(), host.store.authorizer.clone());
        let service = self.service(host.store);
        let front = Front {
            service: service.clone(),
            authenticator: host.authenticator,
            host_names: setup.host_names.clone().into(),
            counters: METHODS
                .iter()
                .map(|(_, name, method)| method.is_ok().then(|| request_counter(NAME, name)))
                .collect(),
            principal: None,
        };
        Box::pin(async move {
            runtime::select! {
                () = serve_http(ListenerSetup { protocol: NAME, listener, limits, tls, authorizer, shutdown }, Arc::new(front)) => {}
                () = service.abort_idle_transactions() => {}
            }
        })
    }
}

/// Answers requests of HTTP. Each call has a copy with the result of its login.
#[derive(Clone)]
struct Front {
    service: Arc<Service>,
    authenticator: Arc<Authenticator>,
    host_names: Arc<[String]>,
    /// The counter of each of [`METHODS`] that is not refused.
    counters: Arc<[Option<Counter>]>,
    principal: Option<Principal>,
}

impl Front {
    /// Returns the client of a request, or `None` if its credentials are missing or wrong.
    async fn log_in(&self, client: &HttpClient, header: Option<&str>) -> Option<Principal> {
        match header {
            _ if !self.authenticator.is_required() => Some(Principal::Anonymous),
            Some(header) => {
                client.log_in_with_header(&self.service.clock, &self.authenticator, NAME, header).await.ok()
            }
            None => client.certificate_login(NAME, &self.authenticator),
        }
    }

    async fn answer(
        self,
        position: usize,
        call: Call,
        request: Bytes,
        responses: Option<Responses>,
    ) -> Result<Bytes, Status> {
        panics::inject("spanner handler");
        let message =
            "the call needs the metadata `authorization` with `Bearer TOKEN`, or a known client certificate";
        let principal = self.principal.ok_or(Status::new(Code::Unauthenticated, message))?;
        call.client.confirm_login(&principal);
        let (_, name, method) = METHODS[position];
        let method = method.map_err(|feature| {
            Status::new(Code::Unimplemented, format!("{name} is not supported: Holdfast lacks {feature}"))
        })?;
        self.counters[position].iter().for_each(|counter| counter.increment(1));
        sql::await_majority(&self.service.store).await.map_err(Failure::from)?;
        let caller = Caller { principal, address: call.client.peer };
        Ok(methods::call(self.service, caller, method, request, responses).await?)
    }
}

impl HttpService for Front {
    fn host_names(&self) -> &[String] {
        &self.host_names
    }

    fn call(&self, client: Arc<HttpClient>, request: HttpRequest) -> BoxFuture<HttpResponse> {
        let mut front = self.clone();
        Box::pin(async move {
            panics::inject("spanner decoder");
            if !grpc::is_grpc(&request) {
                let mut response = HttpResponse::new(ResponseBody::full(
                    "this port has only the gRPC API of Spanner, not its REST API\n",
                ));
                *response.status_mut() = StatusCode::NOT_IMPLEMENTED;
                return response;
            }
            let header =
                request.headers().get(AUTHORIZATION).and_then(|value| value.to_str().ok()).map(str::to_owned);
            front.principal = front.log_in(&client, header.as_deref()).await;
            let max_bytes = if front.principal.is_some() { MAX_REQUEST_BYTES } else { MAX_REFUSED_BYTES };
            grpc::handle(&front, client, request, max_bytes).await
        })
    }
}

impl GrpcService for Front {
    type Method = usize;

    fn find_method(&self, path: &str) -> Option<(usize, MethodKind)> {
        methods::find(path)
    }

    fn unary(&self, position: usize, call: Call, request: Bytes) -> BoxFuture<Result<Bytes, Status>> {
        Box::pin(self.clone().answer(position, call, request, None))
    }

    fn streaming(
        &self,
        position: usize,
        call: Call,
        mut requests: Requests,
        responses: Responses,
    ) -> BoxFuture<Result<(), Status>> {
        let front = self.clone();
        Box::pin(async move {
            let request =
                requests.next().await?.ok_or(Status::new(Code::Internal, "the call has no request"))?;
            front.answer(position, call, request, Some(responses)).await.map(drop)
        })
    }
}

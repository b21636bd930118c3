//! Describes the protocol to the server, and accepts connections.

use std::{any::Any, sync::Arc};

use api::StateMachine;
use protocol_common::{
    BoxFuture, ConnectionLimits, DataBrowser, ListenerSetup, ProtocolHost, ProtocolServer, ProtocolSettings,
    ProtocolSetup, ProtocolSpec, Shutdown, TlsPolicy, TlsUpgrade, serve_with_tls_upgrade,
};
use runtime::{Entropy, net::Listener};
use sql::{GROUP, SqlEngine};

use crate::{
    NAME,
    browser::SqlBrowser,
    cancellation::Cancellations,
    connection,
    frontend::{GSS_REQUEST, TLS_REQUEST},
    service::{MessageMetrics, Service},
    settings::Settings,
};

/// The protocol, as the server sees it.
pub static PROTOCOL: ProtocolSpec = ProtocolSpec {
    name: NAME,
    port: 5432,
    groups: &[(GROUP, "sql")],
    sends_urls: false,
    is_announced: false,
    has_named_listeners: false,
    has_data_permissions: true,
    has_tls: true,
    example: |address| format!("psql -h {} -p {} postgres", address.ip(), address.port()),
    configure: |section, _| Ok(Box::new(Settings::read(section)?)),
};

static TLS_UPGRADE: TlsUpgrade = TlsUpgrade {
    request: &TLS_REQUEST,
    acceptance: b"S",
    other_request: &GSS_REQUEST,
    refusal: b"N",
    alpn_name: b"postgresql",
};

impl ProtocolSettings for Settings {
    fn state_machine_bytes(&self) -> usize {
        sql::MAX_WINDOW_BYTES
    }

    fn create(self: Box<Self>, setup: ProtocolSetup) -> Arc<dyn ProtocolServer> {
        let (max_temporary_files, node_memory) = (setup.max_temporary_files, setup.quota.memory().clone());
        let mut engine = sql::Settings { max_temporary_files, node_memory, ..self.engine };
        if !setup.disk.is_real() {
            // The files take memory too.
            engine.temporary_file_bytes = engine.temporary_file_bytes.min(engine.query_memory_bytes);
        }
        Arc::new(PostgresqlServer {
            engine: SqlEngine::new(setup.clock, setup.entropy.clone(), setup.disk, engine),
            limits: ConnectionLimits { quota: setup.quota, ..self.connections },
            tls: setup.tls,
            entropy: setup.entropy,
        })
    }
}

pub(crate) struct PostgresqlServer {
    pub(crate) engine: SqlEngine,
    limits: ConnectionLimits,
    tls: TlsPolicy,
    entropy: Entropy,
}

impl ProtocolServer for PostgresqlServer {
    fn state_machines(&self) -> Vec<Box<dyn StateMachine>> {
        vec![self.engine.state_machine()]
    }

    fn shared_service(&self) -> Option<&dyn Any> {
        Some(&self.engine)
    }

    fn data_browser(&self, host: ProtocolHost, _: Shutdown) -> Option<Arc<dyn DataBrowser>> {
        let ProtocolHost { store, authenticator, .. } = host;
        Some(Arc::new(SqlBrowser {
            engine: self.engine.clone(),
            store,
            authenticator,
            entropy: self.entropy.clone(),
        }))
    }

    fn run_background(self: Arc<Self>, host: ProtocolHost, shutdown: Shutdown) -> BoxFuture<()> {
        Box::pin(async move {
            let mut stopping = shutdown.clone();
            runtime::select! {
                () = stopping.wait() => {}
                _ = self.engine.run_background(&host.store, GROUP, move || shutdown.is_given()) => {}
            }
        })
    }

    fn serve(self: Arc<Self>, listener: Listener, host: ProtocolHost, shutdown: Shutdown) -> BoxFuture<()> {
        let service = Arc::new(Service {
            engine: self.engine.clone(),
            store: host.store,
            authenticator: host.authenticator,
            entropy: self.entropy.clone(),
            requires_tls: matches!(self.tls, TlsPolicy::Required(_)),
            cancellations: Cancellations::new(self.entropy.clone()),
            metrics: MessageMetrics::new(),
            shutdown: shutdown.clone(),
        });
        let (limits, tls) = (self.limits.clone(), self.tls.clone());
        let authorizer = service.store.authorizer.clone();
        let setup = ListenerSetup { protocol: NAME, listener, limits, tls, authorizer, shutdown };
        Box::pin(serve_with_tls_upgrade(setup, &TLS_UPGRADE, move |context| {
            connection::start(context, service.clone())
        }))
    }
}

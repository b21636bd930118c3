//! Describes the protocol to the server, and reads its settings.

use std::{
    any::Any,
    sync::{Arc, OnceLock},
    time::Duration,
};

use api::Store;
use core_types::{Error, MemoryShares};
use protocol_common::{
    BoxFuture, ConnectionLimits, ListenerSetup, ProtocolHost, ProtocolServer, ProtocolSettings,
    ProtocolSetup, ProtocolSpec, SettingsSection, Shutdown, serve_http, within,
};
use runtime::{compute::ComputeQueue, net::Listener, task::cores};
use sql::SqlEngine;

use crate::{NAME, expiry, front::Front, service::Service};

/// The protocol, as the server sees it. It needs the protocol `postgresql`, which has the engine.
pub static PROTOCOL: ProtocolSpec = ProtocolSpec {
    name: NAME,
    port: 9010,
    groups: &[],
    sends_urls: false,
    is_announced: false,
    has_named_listeners: false,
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
                memory: MemoryShares::new(
                    self.setup.quota.memory_part(self.settings.transaction_memory_bytes),
                ),
                pool: Default::default(),
                sessions: Default::default(),
                transactions: Default::default(),
                decision_turn: Default::default(),
                translations: ComputeQueue::new(cores()),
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
        let front = Front::new(service.clone(), host.authenticator, &setup.host_names);
        Box::pin(async move {
            runtime::select! {
                () = serve_http(ListenerSetup { protocol: NAME, listener, limits, tls, authorizer, shutdown }, Arc::new(front)) => {}
                () = service.abort_idle_transactions() => {}
            }
        })
    }
}

//! Describes the protocol to the server, and reads its settings.

use std::sync::Arc;

use core_types::{MemoryPool, MemoryShares};
use protocol_common::{
    BoxFuture, ConnectionLimits, ListenerSetup, ProtocolHost, ProtocolServer, ProtocolSettings,
    ProtocolSetup, ProtocolSpec, Shutdown, request_counter, serve_http, within,
};
use runtime::{compute::ComputeQueue, net::Listener};

use crate::{NAME, call::Server, routing, service::GcsService};

/// The protocol, as the server sees it. The node itself runs the Raft group of the objects.
pub static PROTOCOL: ProtocolSpec = ProtocolSpec {
    name: NAME,
    port: 4443,
    groups: &[],
    sends_urls: true,
    is_announced: false,
    has_data_permissions: false,
    has_tls: true,
    example: |address| format!("curl http://{address}/storage/v1/b"),
    configure: |section, _| {
        let mut settings = Settings { transfer_bytes: 256 << 20, connections: ConnectionLimits::default() };
        section.read("transfer_memory_bytes", &mut settings.transfer_bytes, within(64 << 20, usize::MAX))?;
        section.read("connections", &mut settings.connections.max_connections, within(1, 1_000_000))?;
        Ok(Box::new(settings))
    },
};

struct Settings {
    /// Memory for the uploads, downloads and lists in progress, in bytes. A large transfer takes 1 MiB. Default 256 MiB.
    transfer_bytes: usize,
    connections: ConnectionLimits,
}

impl ProtocolSettings for Settings {
    fn create(self: Box<Self>, setup: ProtocolSetup) -> Arc<dyn ProtocolServer> {
        Arc::new(GcsServer { settings: *self, setup })
    }
}

struct GcsServer {
    settings: Settings,
    setup: ProtocolSetup,
}

impl ProtocolServer for GcsServer {
    fn run_background(self: Arc<Self>, _: ProtocolHost, _: Shutdown) -> BoxFuture<()> {
        Box::pin(async {})
    }

    fn serve(self: Arc<Self>, listener: Listener, host: ProtocolHost, shutdown: Shutdown) -> BoxFuture<()> {
        let GcsServer { settings, setup } = &*self;
        let limits = ConnectionLimits { quota: setup.quota.clone(), ..settings.connections.clone() };
        let (tls, authorizer) = (setup.tls.clone(), host.store.authorizer.clone());
        let service = GcsService(Arc::new(Server {
            store: host.store,
            authenticator: host.authenticator,
            setup: setup.clone(),
            memory: MemoryShares::new(MemoryPool::new(settings.transfer_bytes)),
            threads: ComputeQueue::new(2 * runtime::task::cores()),
            counters: routing::NAMES.iter().map(|name| request_counter(NAME, name)).collect(),
        }));
        Box::pin(serve_http(
            ListenerSetup { protocol: NAME, listener, limits, tls, authorizer, shutdown },
            Arc::new(service),
        ))
    }
}

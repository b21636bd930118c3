//! Describes the protocol to the server, and reads its settings.

use std::sync::Arc;

use core_types::{MemoryPool, MemoryShares};
use protocol_common::{
    BoxFuture, ConnectionLimits, ListenerSetup, ProtocolHost, ProtocolServer, ProtocolSettings,
    ProtocolSetup, ProtocolSpec, Shutdown, serve_http, within,
};
use runtime::{compute::ComputeQueue, net::Listener};

use crate::{NAME, call::Server, service::S3Service};

/// The protocol, as the server sees it. The node itself runs the Raft group of the objects.
pub static PROTOCOL: ProtocolSpec = ProtocolSpec {
    name: NAME,
    port: 9000,
    groups: &[],
    sends_urls: true,
    is_announced: false,
    has_data_permissions: false,
    has_tls: true,
    example: |address| format!("aws --endpoint-url http://{address} --no-sign-request s3 ls"),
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
        Arc::new(S3Server { settings: *self, setup })
    }
}

struct S3Server {
    settings: Settings,
    setup: ProtocolSetup,
}

impl ProtocolServer for S3Server {
    fn run_background(self: Arc<Self>, _: ProtocolHost, _: Shutdown) -> BoxFuture<()> {
        Box::pin(async {})
    }

    fn serve(self: Arc<Self>, listener: Listener, host: ProtocolHost, shutdown: Shutdown) -> BoxFuture<()> {
        let S3Server { settings, setup } = &*self;
        let limits = ConnectionLimits { quota: setup.quota.clone(), ..settings.connections.clone() };
        let (tls, authorizer) = (setup.tls.clone(), host.store.authorizer.clone());
        let server = Server {
            store: host.store,
            authenticator: host.authenticator,
            clock: setup.clock.clone(),
            host_names: setup.host_names.clone(),
            is_encrypted: setup.is_encrypted,
            memory: MemoryShares::new(MemoryPool::new(settings.transfer_bytes)),
            threads: ComputeQueue::new(2 * runtime::task::cores()),
        };
        let service = Arc::new(S3Service::new(server, setup.entropy.u64()));
        Box::pin(serve_http(
            ListenerSetup { protocol: NAME, listener, limits, tls, authorizer, shutdown },
            service,
        ))
    }
}

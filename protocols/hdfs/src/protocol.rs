//! Describes the protocol to the server, reads its settings, and starts the task of each connection.

use std::sync::Arc;

use core_types::{MemoryPool, MemoryShares};
use protocol_common::{
    BoxFuture, ConnectionLimits, Inbox, ListenerSetup, ProtocolHost, ProtocolServer, ProtocolSettings,
    ProtocolSetup, ProtocolSpec, Shutdown, TlsPolicy, request_counter, serve, spawn_request_task, within,
};
use runtime::net::Listener;

use crate::{
    NAME, calls,
    frames::{Frame, Splitter},
    methods,
    server::{Connection, Server},
    transfers,
};

/// The protocol, as the server sees it. The node itself runs the Raft group of the objects.
pub static PROTOCOL: ProtocolSpec = ProtocolSpec {
    name: NAME,
    port: 8020,
    groups: &[],
    sends_urls: true,
    is_announced: false,
    has_data_permissions: false,
    has_tls: false,
    example: |address| format!("hadoop fs -ls hdfs://{address}/"),
    configure: |section, _| {
        let mut settings = Settings { transfer_bytes: 256 << 20, connections: ConnectionLimits::default() };
        section.read("transfer_memory_bytes", &mut settings.transfer_bytes, within(64 << 20, usize::MAX))?;
        section.read("connections", &mut settings.connections.max_connections, within(1, 1_000_000))?;
        Ok(Box::new(settings))
    },
};

struct Settings {
    /// Memory for the transfers and listings in progress, in bytes. A transfer takes 1 MiB. Default 256 MiB.
    transfer_bytes: usize,
    connections: ConnectionLimits,
}

impl ProtocolSettings for Settings {
    fn create(self: Box<Self>, setup: ProtocolSetup) -> Arc<dyn ProtocolServer> {
        Arc::new(HdfsServer { settings: *self, setup })
    }
}

struct HdfsServer {
    settings: Settings,
    setup: ProtocolSetup,
}

impl ProtocolServer for HdfsServer {
    fn run_background(self: Arc<Self>, _: ProtocolHost, _: Shutdown) -> BoxFuture<()> {
        Box::pin(async {})
    }

    fn serve(self: Arc<Self>, listener: Listener, host: ProtocolHost, shutdown: Shutdown) -> BoxFuture<()> {
        let HdfsServer { settings, setup } = &*self;
        let limits = ConnectionLimits { quota: setup.quota.clone(), ..settings.connections.clone() };
        let authorizer = host.store.authorizer.clone();
        let names = methods::NAMES.iter().chain(&transfers::NAMES);
        let server = Arc::new(Server {
            store: host.store,
            authenticator: host.authenticator,
            setup: setup.clone(),
            memory: MemoryShares::new(MemoryPool::new(settings.transfer_bytes)),
            counters: names.map(|name| (*name, request_counter(NAME, name))).collect(),
            signing_key: Default::default(),
        });
        let setup =
            ListenerSetup { protocol: NAME, listener, limits, tls: TlsPolicy::Off, authorizer, shutdown };
        Box::pin(serve(setup, move |context| {
            let splitter = Splitter::new(context.budget.clone());
            let connection = Connection {
                server: server.clone(),
                context: context.clone(),
                principal: splitter.principal.clone(),
            };
            spawn_request_task(&context, splitter, |inbox| answer(connection, inbox))
        }))
    }
}

/// Serves a connection with the protocol that its first frame belongs to.
async fn answer(connection: Connection, mut inbox: Inbox<Frame>) {
    // The futures are boxed, so that a connection has memory only for its own protocol.
    match inbox.receive().await {
        Some((Frame::Hello { version, uses_sasl }, guard)) => {
            drop(guard);
            Box::pin(calls::serve(&connection, inbox, version, uses_sasl)).await;
        }
        Some(first) => Box::pin(transfers::serve(&connection, inbox, first)).await,
        None => {}
    }
}

//! Describes HDFS and WebHDFS to the server, reads their settings, and starts the task of each connection.

use std::sync::Arc;

use core_types::{Error, MemoryShares};
use protocol_common::{
    BoxFuture, ConnectionLimits, DOWNLOAD_TIMEOUT_MS, Downloads, Inbox, ListenerSetup, OperationMetrics,
    ProtocolHost, ProtocolServer, ProtocolSettings, ProtocolSetup, ProtocolSpec, SettingsSection, Shutdown,
    Uploads, serve, serve_http, spawn_request_task, within,
};
use runtime::net::Listener;

use crate::{
    NAME, WEB_NAME, calls,
    frames::{Frame, Splitter},
    methods,
    packet::CHECKED_BYTES,
    server::{Connection, Server},
    transfers,
    web::{self, WebService},
};

/// The protocol, as the server sees it. The node itself runs the Raft group of the objects.
pub static PROTOCOL: ProtocolSpec = ProtocolSpec {
    name: NAME,
    port: 8020,
    groups: &[],
    sends_urls: true,
    is_announced: false,
    has_named_listeners: false,
    has_data_permissions: false,
    has_tls: false,
    example: |address| format!("hadoop fs -ls hdfs://{address}/"),
    configure: |section, _| Settings::read(section, NAME),
};

/// WebHDFS, as the server sees it.
pub static WEB_PROTOCOL: ProtocolSpec = ProtocolSpec {
    name: WEB_NAME,
    port: 9870,
    has_tls: true,
    example: |address| format!("curl 'http://{address}/webhdfs/v1/?op=LISTSTATUS'"),
    configure: |section, _| Settings::read(section, WEB_NAME),
    ..PROTOCOL
};

struct Settings {
    /// Name of the listener.
    name: &'static str,
    /// Memory for the transfers in progress, in bytes. Each takes 1 MiB. Default 256 MiB. The buffers of the connections
    /// may take as much again, and the results of calls half of it.
    transfer_bytes: usize,
    /// Smallest size of a block of a new file, in bytes. Default 1 MiB, as in HDFS. Tests of Hadoop's programs use less.
    min_block_bytes: u64,
    connections: ConnectionLimits,
}

impl Settings {
    fn read(section: &mut SettingsSection, name: &'static str) -> Result<Box<dyn ProtocolSettings>, Error> {
        let (mut transfer_bytes, mut connections) = (256 << 20, ConnectionLimits::default());
        section.read("transfer_memory_bytes", &mut transfer_bytes, within(128 << 20, usize::MAX))?;
        section.read("connections", &mut connections.max_connections, within(1, 1_000_000))?;
        let mut min_block_bytes = 1 << 20;
        section.read("min_block_bytes", &mut min_block_bytes, within(CHECKED_BYTES as u64, 128 << 20))?;
        connections.write_timeout_ms = DOWNLOAD_TIMEOUT_MS;
        if name == NAME {
            connections.budget_bytes = transfer_bytes;
        }
        Ok(Box::new(Settings { name, transfer_bytes, min_block_bytes, connections }))
    }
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
        let (name, is_web) = (settings.name, settings.name == WEB_NAME);
        let operations =
            if is_web { web::NAMES.to_vec() } else { [methods::NAMES, &transfers::NAMES].concat() };
        let transfer_memory = setup.quota.memory_part(settings.transfer_bytes);
        let server = Arc::new(Server {
            name,
            store: host.store,
            authenticator: host.authenticator,
            setup: setup.clone(),
            result_memory: MemoryShares::new(setup.quota.memory_part(settings.transfer_bytes / 2)),
            downloads: Downloads::new(transfer_memory.limit()),
            transfer_memory: MemoryShares::new(transfer_memory),
            uploads: Uploads::default(),
            min_block_bytes: settings.min_block_bytes,
            metrics: operations
                .into_iter()
                .map(|operation| (operation, OperationMetrics::of(name, operation)))
                .collect(),
        });
        let setup =
            ListenerSetup { protocol: name, listener, limits, tls: setup.tls.clone(), authorizer, shutdown };
        if is_web {
            return Box::pin(serve_http(setup, Arc::new(WebService(server))));
        }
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

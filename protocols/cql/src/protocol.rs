//! Describes the protocol to the server, and starts the tasks that serve clients.

use std::sync::{Arc, OnceLock};

use api::IndexEntryBuilder;
use protocol_common::{
    BoxFuture, ConnectionHandler, DataBrowser, ListenerSetup, ProtocolHost, ProtocolServer, ProtocolSettings,
    ProtocolSetup, ProtocolSpec, Shutdown,
};
use runtime::{Clock, Entropy, net::Listener};

use crate::{
    CqlServer, NAME, Settings, executor, handler::CqlConnectionHandler, node_events::NodeWatcher,
    schema_events,
};

/// Describes this protocol to the `server` crate, including its name and default port.
pub static PROTOCOL: ProtocolSpec = ProtocolSpec {
    name: NAME,
    port: 9042,
    groups: &[],
    sends_urls: false,
    is_announced: true,
    has_named_listeners: false,
    has_data_permissions: false,
    has_tls: true,
    example: |address| format!("cqlsh {} {}", address.ip(), address.port()),
    configure: |section, _| Ok(Box::new(Settings::read(section)?)),
};

/// Holds what a node needs to serve CQL. A node creates a [`CqlServer`] only for a listener, or to clean indexes.
struct CqlProtocol {
    settings: Settings,
    clock: Clock,
    entropy: Entropy,
    server: OnceLock<Arc<CqlServer>>,
}

impl CqlProtocol {
    /// Returns the server that the listener and the console share.
    fn server(&self, ProtocolHost { store, authenticator, .. }: ProtocolHost) -> Arc<CqlServer> {
        let (clock, entropy) = (self.clock.clone(), self.entropy.clone());
        self.server
            .get_or_init(|| Arc::new(CqlServer::new(store, authenticator, clock, entropy, &self.settings)))
            .clone()
    }
}

impl ProtocolSettings for Settings {
    fn create(mut self: Box<Self>, setup: ProtocolSetup) -> Arc<dyn ProtocolServer> {
        (self.tls, self.limits.quota) = (setup.tls, setup.quota);
        Arc::new(CqlProtocol {
            settings: *self,
            clock: setup.clock,
            entropy: setup.entropy,
            server: OnceLock::new(),
        })
    }
}

impl ProtocolServer for CqlProtocol {
    fn index_entry_builder(&self) -> Option<Arc<dyn IndexEntryBuilder>> {
        Some(executor::index_entry_builder(self.clock.clone()))
    }

    fn data_browser(&self, host: ProtocolHost, _: Shutdown) -> Option<Arc<dyn DataBrowser>> {
        Some(self.server(host))
    }

    /// Builds new indexes for the rows of this node, and cleans the indexes after each round of erasure.
    fn run_background(self: Arc<Self>, host: ProtocolHost, shutdown: Shutdown) -> BoxFuture<()> {
        let build = executor::build_indexes(host.store.clone(), shutdown);
        let clean: BoxFuture<()> = Box::pin(async move {
            let mut rounds = host.store.catalog.erasure_rounds();
            while rounds.changed().await.is_ok() {
                executor::clean_indexes(&self.server(host.clone()).executor).await;
            }
            std::future::pending::<()>().await;
        });
        Box::pin(async move {
            runtime::select! {
                () = build => {}
                () = clean => {}
            }
        })
    }

    fn serve(self: Arc<Self>, listener: Listener, host: ProtocolHost, shutdown: Shutdown) -> BoxFuture<()> {
        let (limits, tls) = (self.settings.limits.clone(), self.settings.tls.clone());
        let (events, node_watcher) = (host.store.catalog.events(), NodeWatcher::new(&*host.store.catalog));
        let server = self.server(host);
        let notifier = schema_events::notify_subscribers(
            server.subscribers.clone(),
            server.statements.clone(),
            events,
            shutdown.clone(),
        );
        runtime::task::spawn(notifier);
        runtime::task::spawn(node_watcher.notify_subscribers(server.subscribers.clone(), shutdown.clone()));
        let authorizer = server.authenticator.authorizer().clone();
        let setup = ListenerSetup { protocol: NAME, listener, limits, tls, authorizer, shutdown };
        let new_handler = move |context| {
            Box::new(CqlConnectionHandler::new(server.clone(), context)) as Box<dyn ConnectionHandler>
        };
        Box::pin(protocol_common::serve(setup, new_handler))
    }
}

//! Reads the settings of a protocol for objects over HTTP, and serves its listener.

use std::sync::Arc;

use api::{ObjectCaller, ObjectClient, Principal, Store};
use core_types::{Error, MemoryShares};
use runtime::{compute::ComputeQueue, net::Listener};

use crate::{
    BoxFuture,
    authenticator::{Authenticator, LoginRefused},
    data_browser::DataBrowser,
    http_server::{Downloads, HttpClient, HttpService, Uploads},
    limits::{ConnectionLimits, DOWNLOAD_TIMEOUT_MS},
    protocol::{ProtocolHost, ProtocolServer, ProtocolSettings, ProtocolSetup},
    serve::{ListenerSetup, serve_http},
    settings_section::{SettingsSection, within},
    shutdown::Shutdown,
};

/// Holds the store, the memory and the threads that all requests of a listener use.
pub struct ObjectServer {
    /// Name of the protocol in metrics and in the audit log.
    pub protocol: &'static str,
    /// The replicated store.
    pub store: Store,
    /// Checks the credentials of clients.
    pub authenticator: Arc<Authenticator>,
    /// The node's clock, random numbers and host names.
    pub setup: ProtocolSetup,
    /// Memory for the uploads, downloads and lists in progress. It is the setting `transfer_memory_bytes`.
    pub memory: MemoryShares,
    /// The readers of the downloads that wait for their clients.
    pub downloads: Arc<Downloads>,
    /// The spare memory of uploads.
    pub uploads: Uploads,
    /// Computes hashes, and reads and writes large documents.
    pub threads: ComputeQueue,
}

impl ObjectServer {
    /// Reads the settings of the protocol `name`. `service` will create what answers its requests.
    ///
    /// # Errors
    /// `Invalid` if a setting is out of its range.
    pub fn configure(
        section: &mut SettingsSection,
        name: &'static str,
        service: fn(ObjectServer) -> Arc<dyn HttpService>,
    ) -> Result<Box<dyn ProtocolSettings>, Error> {
        ObjectServer::configure_with_browser(section, name, service, |_| None)
    }

    /// Works like [`ObjectServer::configure`]. `browser` will create what shows the objects to the console.
    ///
    /// # Errors
    /// `Invalid` if a setting is out of its range.
    pub fn configure_with_browser(
        section: &mut SettingsSection,
        name: &'static str,
        service: fn(ObjectServer) -> Arc<dyn HttpService>,
        browser: fn(ObjectServer) -> Option<Arc<dyn DataBrowser>>,
    ) -> Result<Box<dyn ProtocolSettings>, Error> {
        let mut settings = Settings {
            name,
            service,
            browser,
            transfer_bytes: 256 << 20,
            connections: ConnectionLimits {
                write_timeout_ms: DOWNLOAD_TIMEOUT_MS,
                ..ConnectionLimits::default()
            },
        };
        section.read("transfer_memory_bytes", &mut settings.transfer_bytes, within(64 << 20, usize::MAX))?;
        section.read("connections", &mut settings.connections.max_connections, within(1, 1_000_000))?;
        Ok(Box::new(settings))
    }

    /// Returns the objects, as `principal` may use them on the connection of `client`.
    ///
    /// # Errors
    /// Those of [`Store::objects`].
    pub fn objects(
        &self,
        client: &HttpClient,
        principal: &Principal,
    ) -> Result<Arc<dyn ObjectClient>, Error> {
        Ok(self.store.objects()?.client(ObjectCaller {
            authorizer: self.store.authorizer.clone(),
            principal: principal.clone(),
            address: client.peer.ip(),
            is_encrypted: client.is_encrypted,
        }))
    }

    /// Returns whether each copy of a new object is encrypted, on whichever node it is stored.
    pub fn encrypts_objects(&self) -> bool {
        self.setup.is_encrypted && self.store.catalog.cluster().nodes_with_encryption(false).next().is_none()
    }

    /// Checks the value of a header `Authorization`. If clients need not log in, it may have any value.
    ///
    /// # Errors
    /// If the credentials are malformed or wrong.
    pub async fn log_in(&self, client: &HttpClient, header: &str) -> Result<Principal, LoginRefused> {
        client.log_in_with_header(&self.setup.clock, &self.authenticator, self.protocol, header).await
    }
}

struct Settings {
    name: &'static str,
    service: fn(ObjectServer) -> Arc<dyn HttpService>,
    browser: fn(ObjectServer) -> Option<Arc<dyn DataBrowser>>,
    transfer_bytes: usize,
    connections: ConnectionLimits,
}

impl ProtocolSettings for Settings {
    fn create(mut self: Box<Self>, setup: ProtocolSetup) -> Arc<dyn ProtocolServer> {
        let memory = setup.quota.memory_part(self.transfer_bytes);
        self.transfer_bytes = memory.limit();
        Arc::new(Configured(*self, setup, MemoryShares::new(memory)))
    }
}

struct Configured(Settings, ProtocolSetup, MemoryShares);

impl Configured {
    fn server(&self, host: ProtocolHost) -> ObjectServer {
        let Configured(settings, setup, memory) = self;
        ObjectServer {
            protocol: settings.name,
            store: host.store,
            authenticator: host.authenticator,
            setup: setup.clone(),
            memory: memory.clone(),
            downloads: Downloads::new(settings.transfer_bytes),
            uploads: Uploads::default(),
            threads: ComputeQueue::new(2 * runtime::task::cores()),
        }
    }
}

impl ProtocolServer for Configured {
    fn data_browser(&self, host: ProtocolHost, _: Shutdown) -> Option<Arc<dyn DataBrowser>> {
        (self.0.browser)(self.server(host))
    }

    fn run_background(self: Arc<Self>, _: ProtocolHost, _: Shutdown) -> BoxFuture<()> {
        Box::pin(async {})
    }

    fn serve(self: Arc<Self>, listener: Listener, host: ProtocolHost, shutdown: Shutdown) -> BoxFuture<()> {
        let Configured(settings, setup, _) = &*self;
        let limits = ConnectionLimits { quota: setup.quota.clone(), ..settings.connections.clone() };
        let (tls, authorizer) = (setup.tls.clone(), host.store.authorizer.clone());
        let service = (settings.service)(self.server(host));
        Box::pin(serve_http(
            ListenerSetup { protocol: settings.name, listener, limits, tls, authorizer, shutdown },
            service,
        ))
    }
}

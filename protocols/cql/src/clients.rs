//! Keeps a list of the connected clients, which `system_views.clients` shows.

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicU64, Ordering},
    },
};

use runtime::sync::{Mutex, MutexGuard};

use crate::{connection::Connection, wire::Version};

/// Maximum number of a client's options that are kept.
const OPTIONS: usize = 16;
/// Maximum length of an option that is kept, in bytes. Some drivers also send their whole configuration, which is
/// longer.
const OPTION_BYTES: usize = 256;

/// The connected clients of a server, by address.
#[derive(Default)]
pub(crate) struct Clients(Mutex<BTreeMap<SocketAddr, Arc<Client>>>);

pub(crate) struct Client {
    pub(crate) connection: Arc<Connection>,
    /// True if the connection uses TLS.
    pub(crate) is_encrypted: bool,
    /// Content of the client's STARTUP. Not set before it arrives.
    pub(crate) startup: OnceLock<Startup>,
    requests: AtomicU64,
}

/// Protocol version and options that a client has sent in STARTUP.
pub(crate) struct Startup {
    pub(crate) version: Version,
    pub(crate) options: BTreeMap<String, String>,
}

/// The entry of a client in the list. Dropping this value removes the client.
pub(crate) struct ClientEntry {
    clients: Arc<Clients>,
    client: Arc<Client>,
}

impl Clients {
    pub(crate) fn add(self: &Arc<Self>, connection: Arc<Connection>, is_encrypted: bool) -> ClientEntry {
        let (startup, requests) = (OnceLock::new(), AtomicU64::new(0));
        let client = Arc::new(Client { connection, is_encrypted, startup, requests });
        self.lock().insert(client.connection.peer(), client.clone());
        ClientEntry { clients: self.clone(), client }
    }

    pub(crate) fn list(&self) -> Vec<Arc<Client>> {
        self.lock().values().cloned().collect()
    }

    fn lock(&self) -> MutexGuard<'_, BTreeMap<SocketAddr, Arc<Client>>> {
        self.0.lock()
    }
}

impl Client {
    /// Returns the number of requests that the client has sent.
    pub(crate) fn requests(&self) -> u64 {
        self.requests.load(Ordering::Relaxed)
    }
}

impl ClientEntry {
    pub(crate) fn count_request(&mut self) {
        // Only this entry counts requests, so no atomic addition is necessary.
        self.client.requests.store(self.client.requests() + 1, Ordering::Relaxed);
    }

    /// Adds what the client has sent in STARTUP to its entry.
    pub(crate) fn on_startup(&self, version: Version, options: BTreeMap<String, String>) {
        let is_short = |(name, value): &(String, String)| name.len() + value.len() <= OPTION_BYTES;
        let options = options.into_iter().filter(is_short).take(OPTIONS).collect();
        // A connection accepts only one STARTUP.
        let _ = self.client.startup.set(Startup { version, options });
    }
}

impl Drop for ClientEntry {
    fn drop(&mut self) {
        let mut clients = self.clients.lock();
        let address = self.client.connection.peer();
        // A new connection may already have the same address.
        if clients.get(&address).is_some_and(|client| Arc::ptr_eq(client, &self.client)) {
            clients.remove(&address);
        }
    }
}

//! Defines what a client protocol is to the server, which knows no protocol by name.
//!
//! A protocol exports one [`ProtocolSpec`]. At its start, a node takes these steps with each spec:
//!
//! 1. [`ProtocolSpec::configure`] reads the protocol's section of the settings.
//! 2. [`ProtocolSettings::create`] creates the server, before the node has read its data.
//! 3. The node restores the [state machines](ProtocolServer::state_machines).
//! 4. The node runs [`ProtocolServer::run_background`], and [`ProtocolServer::serve`] if the protocol has a listener.

use std::{any::Any, net::SocketAddr, sync::Arc};

use api::{DecidingKeys, IndexEntryBuilder, StateMachine, Store};
use core_types::{Error, GroupId};
use runtime::{Clock, Disk, Entropy, net::Listener};

use crate::{Authenticator, BoxFuture, ConnectionQuota, DataBrowser, SettingsSection, Shutdown, TlsPolicy};

/// Constant properties of a client protocol.
#[derive(Debug)]
pub struct ProtocolSpec {
    /// Name in `--listen`, settings, metrics and the addresses of nodes.
    pub name: &'static str,
    /// Standard port.
    pub port: u16,
    /// Id and name of the Raft group of each state machine. No other protocol may have these ids, and they never change.
    pub groups: &'static [(GroupId, &'static str)],
    /// `true` if the protocol tells its clients addresses as text. `--advertise` may then give it a host name.
    pub sends_urls: bool,
    /// `true` if nodes tell their clients which other nodes serve the protocol. The listener then waits for the other
    /// nodes, and clients get time to leave before a node stops.
    pub is_announced: bool,
    /// `true` if the protocol implements [`ProtocolServer::serve_named`].
    pub has_named_listeners: bool,
    /// `true` if the protocol checks permissions on [`api::ResourceName::Data`]. Otherwise, they cannot be granted.
    pub has_data_permissions: bool,
    /// `false` if the clients of the protocol cannot use TLS. Beyond loopback, the setting `tls` must then be `off`.
    pub has_tls: bool,
    /// Returns a command with which a user can try the listener at this address.
    pub example: fn(SocketAddr) -> String,
    /// Reads the settings of the protocol. The server has read `tls`, and rejects what the protocol leaves unread.
    pub configure: Configure,
}

type Configure = fn(&mut SettingsSection, NodeLimits) -> Result<Box<dyn ProtocolSettings>, Error>;

/// Limits of the node, from which defaults of a protocol may follow.
#[derive(Clone, Copy, Debug)]
pub struct NodeLimits {
    /// The setting `memory.budget_bytes`.
    pub memory_budget_bytes: usize,
    /// The most that a protocol may take for [its state machine](ProtocolSettings::state_machine_bytes).
    pub max_state_bytes: usize,
}

/// Valid settings of a protocol.
pub trait ProtocolSettings: Any + Send {
    /// Returns the memory that each state machine of the protocol needs for its caches and its own limits, in bytes.
    /// Other protocols cannot take this memory. Each state machine also gets a small share of the memory budget.
    fn state_machine_bytes(&self) -> usize {
        0
    }

    /// Creates the server.
    fn create(self: Box<Self>, setup: ProtocolSetup) -> Arc<dyn ProtocolServer>;
}

/// Parts of a node that exist before it has read its data.
#[derive(Clone)]
pub struct ProtocolSetup {
    /// Source of all times.
    pub clock: Clock,
    /// Source of all random numbers.
    pub entropy: Entropy,
    /// Says whether clients may or must use TLS.
    pub tls: TlsPolicy,
    /// Connections and memory that the clients of all protocols share.
    pub quota: ConnectionQuota,
    /// Host names that clients may use for this node, besides `localhost`.
    pub host_names: Vec<String>,
    /// Folders of the node. A protocol may report their sizes, but keeps no data in files of its own.
    pub folders: DataFolders,
    /// The node's disk, for temporary files. It encrypts them if the node does.
    pub disk: Disk,
    /// Number of temporary files that may be open at once. Further ones could take the descriptors that the node needs.
    pub max_temporary_files: usize,
    /// `true` if the node encrypts the files that it writes.
    pub is_encrypted: bool,
}

impl ProtocolSetup {
    /// Returns the memory limit for state that outlasts a request, such as watches. It is fixed, so other protocols cannot use it up.
    pub fn max_lasting_bytes(&self) -> usize {
        self.quota.memory().limit() / 8
    }
}

/// The server of a protocol on one node.
pub trait ProtocolServer: Any + Send + Sync {
    /// Returns the state machine of each of [`ProtocolSpec::groups`], in the same order. Called once.
    fn state_machines(&self) -> Vec<Box<dyn StateMachine>> {
        Vec::new()
    }

    /// Returns the object that defines the entries of the secondary indexes of tables. At most one protocol has one.
    fn index_entry_builder(&self) -> Option<Arc<dyn IndexEntryBuilder>> {
        None
    }

    /// Returns the keys that transactions of other protocols may read and change. At most one protocol has them.
    fn deciding_keys(&self, _host: &ProtocolHost, _shutdown: Shutdown) -> Option<Arc<dyn DecidingKeys>> {
        None
    }

    /// Returns a service that other protocols use too, such as the engine of SQL.
    fn shared_service(&self) -> Option<&dyn Any> {
        None
    }

    /// Offers the [shared service](Self::shared_service) of a protocol. Called for each one, before the server runs.
    fn use_service(&self, _service: &dyn Any) {}

    /// Returns what shows the protocol's data to the console. Called once, if the protocol and the HTTP API have listeners.
    fn data_browser(&self, _host: ProtocolHost, _shutdown: Shutdown) -> Option<Arc<dyn DataBrowser>> {
        None
    }

    /// Does the work that no client has requested, until `shutdown`. Every node calls this method, even without a
    /// listener, because it may lead the protocol's Raft groups.
    fn run_background(self: Arc<Self>, host: ProtocolHost, shutdown: Shutdown) -> BoxFuture<()>;

    /// Serves clients until `shutdown`, and returns when all their connections have ended.
    fn serve(self: Arc<Self>, listener: Listener, host: ProtocolHost, shutdown: Shutdown) -> BoxFuture<()>;

    /// Works like [`ProtocolServer::serve`] for a further listener. Called only with [`ProtocolSpec::has_named_listeners`].
    fn serve_named(
        self: Arc<Self>,
        listener: NamedListener,
        _host: ProtocolHost,
        _shutdown: Shutdown,
    ) -> BoxFuture<()> {
        unreachable!("the protocol of {} has no named listeners", listener.name)
    }

    /// Returns the metrics whose labels name data that may be deleted, in the text format of Prometheus.
    fn render_metrics(&self, _store: &Store) -> String {
        String::new()
    }
}

/// A further listener of a protocol, with its own advertised address.
pub struct NamedListener {
    /// Name in the addresses of nodes: `PROTOCOL.NAME`.
    pub name: &'static str,
    /// The socket.
    pub listener: Listener,
    /// Says whether its clients may or must use TLS.
    pub tls: TlsPolicy,
}

/// Gives a protocol access to the services of the running node.
#[derive(Clone)]
pub struct ProtocolHost {
    /// The replicated store.
    pub store: Store,
    /// Checks the credentials of clients.
    pub authenticator: Arc<Authenticator>,
    /// Returns the metrics of the node, in the text format of Prometheus.
    pub metrics: Arc<dyn Fn() -> String + Send + Sync>,
}

/// The folders with the data of all protocols.
#[derive(Clone, Debug)]
pub struct DataFolders {
    /// The disk with the folders.
    pub disk: Disk,
    /// The folder with the data.
    pub data: &'static str,
    /// The folder with the write-ahead log.
    pub log: &'static str,
}

impl DataFolders {
    /// Returns the total size of the files in each of the two folders, in bytes. A file that cannot be opened counts as
    /// 0, because it may have been deleted meanwhile.
    pub fn bytes(&self) -> (u64, u64) {
        let bytes_of = |folder: &str| {
            let names = self.disk.list(folder).unwrap_or_default();
            let len = |name| self.disk.open(&format!("{folder}/{name}")).and_then(|file| file.len());
            names.into_iter().map(|name| len(name).unwrap_or(0)).sum()
        };
        (bytes_of(self.data), bytes_of(self.log))
    }
}

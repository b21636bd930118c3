//! Prepares the start of a node: does all steps that come before the store reads its data.

use std::{net::SocketAddr, sync::Arc};

use core_types::{GroupId, to_hex};
use node::BootstrapConfig;
use protocol_common::{DataFolders, ProtocolServer, ProtocolSettings, ProtocolSetup};
use runtime::{Clock, Disk, Entropy, Env};

use super::{
    args::StartArgs,
    certificates::LoadedCertificates,
    founding::Founding,
    join,
    listener_policy::ListenerPolicy,
    listeners::{self, OpenListener},
    peer_network::PeerNetwork,
};
use crate::{
    data_directory::{self, certificate_files, key_rotation::KeyRotation},
    exit::{ExitError, invalid_setting, unusable},
    protocols::{Protocol, groups, state_machines_of},
    settings::{ComponentSettings, Settings},
};

/// A node that is ready to start.
pub(crate) struct PreparedNode {
    pub(crate) parts: NodeParts,
    pub(crate) open: Vec<OpenListener>,
    pub(crate) node_config: NodeConfig,
    pub(crate) _lock: runtime::DirectoryLock,
}

/// Configuration of the replicated store.
pub(crate) struct NodeConfig {
    pub(crate) settings: node::Settings,
    pub(crate) state_machines: Vec<(GroupId, Box<dyn api::StateMachine>)>,
    pub(crate) addresses: node::AdvertisedAddresses,
    pub(crate) bootstrap_config: BootstrapConfig,
}

/// Holds what [`super::serve`] needs besides the running node: the environment, the network between nodes, the client
/// protocols, and the certificates.
pub(crate) struct NodeParts {
    pub(crate) env: Env,
    /// Requirements for clients: a login, and TLS for each protocol.
    pub(super) policy: ListenerPolicy,
    /// Maximum size of the audit log, in bytes.
    pub(crate) audit_bytes: u64,
    pub(super) peer_network: Option<Arc<PeerNetwork>>,
    /// Server of each client protocol, in the order of [`crate::protocols::client_protocols`].
    pub(super) servers: Vec<Arc<dyn ProtocolServer>>,
    /// Threads of each client protocol, in the same order. Empty in a simulation, which has only one thread.
    pub(super) protocol_runtimes: Vec<runtime::task::RuntimeHandle>,
    pub(super) http: protocol_common::ConnectionLimits,
    pub(super) http_tls: protocol_common::TlsPolicy,
    pub(super) named_tls: std::collections::BTreeMap<Protocol, protocol_common::TlsPolicy>,
    /// Host names that clients may use for this node.
    pub(super) host_names: Vec<String>,
    /// Random text that identifies this run of the node.
    pub(super) run: String,
    pub(super) certificates: Option<LoadedCertificates>,
    /// `None` if the files of the node are not encrypted.
    pub(super) key_rotation: Option<Arc<KeyRotation>>,
}

impl NodeParts {
    /// Calls `body`. Tasks that `body` starts run on the threads of the client protocol at position `index`.
    pub(super) fn in_protocol<T>(&self, index: usize, body: impl FnOnce() -> T) -> T {
        match self.protocol_runtimes.get(index) {
            Some(runtime) => runtime.enter(body),
            None => body(),
        }
    }
}

/// Checks the settings, the certificates and the addresses of a later start, without the data directory. Returns the
/// address that the node will have for other nodes, unless it is off or depends on a free port.
pub(crate) async fn rehearse(
    options: &StartArgs,
    settings: &Settings,
) -> Result<Option<SocketAddr>, ExitError> {
    settings.components()?;
    read_certificates(options, settings, &ListenerPolicy::new(options, settings)?, Clock::real()).await?;
    if let Some(files) = settings.peers()? {
        PeerNetwork::from_files(files, transport::Settings::default(), Clock::real(), Entropy::real())
            .await?;
    }
    let (open, wanted) =
        (listeners::open_all(options).await?, listeners::listen_address_of(options, Protocol::Node));
    Ok(open
        .iter()
        .find(|open| open.protocol == Protocol::Node && Some(open.address) == wanted)
        .map(|open| open.advertised))
}

async fn read_certificates(
    options: &StartArgs,
    settings: &Settings,
    policy: &ListenerPolicy,
    clock: Clock,
) -> Result<Option<LoadedCertificates>, ExitError> {
    let own_certificate = match options.in_memory {
        true => None,
        false => certificate_files::server_path(&options.data_dir).await,
    };
    match policy.certificates(settings, own_certificate)? {
        Some(source) => LoadedCertificates::read(source, clock).await.map(Some),
        None => Ok(None),
    }
}

/// Reads the certificates, locks the data directory, opens the listeners, and joins a cluster if the options say so.
pub(crate) async fn prepare(
    options: &StartArgs,
    settings: &Settings,
    mut component_settings: ComponentSettings,
    (clock, entropy): (Clock, Entropy),
    disk: impl FnOnce() -> Result<Disk, ExitError>,
) -> Result<PreparedNode, ExitError> {
    let policy = ListenerPolicy::new(options, settings)?;
    component_settings.node.requires_login = policy.requires_login;
    component_settings.node.build_id = Some(runtime::process::build_id().unwrap_or_default());
    let certificates = read_certificates(options, settings, &policy, clock.clone()).await?;
    let host_names = listeners::host_names(options);
    let offer = |protocol| LoadedCertificates::offer(certificates.as_ref(), policy.tls(protocol));
    let http_tls = offer(Protocol::Http);
    let named =
        listeners::all(options).into_iter().filter(|protocol| matches!(protocol, Protocol::Named(..)));
    let named_tls = named.map(|protocol| (protocol, offer(protocol))).collect();
    let files = settings.peers()?;
    let may_have_peers = listeners::can_have_peers(options);
    if !may_have_peers && (files.is_some() || !options.join.is_empty()) {
        let why = "a node can only have peers if its data is on a disk and the protocol `node` is enabled";
        return Err(invalid_setting(why.to_owned()));
    }
    let token = options.join_token()?;
    let disk = disk()?;
    let folders = DataFolders { disk: disk.clone(), data: node::TREE_FOLDER, log: node::LOG_FOLDER };
    let _lock = disk.lock().map_err(unusable)?;
    backup::reject_unfinished_restore(&disk)?;
    backup::standby::reject_follower(&disk)?;
    let keys = match options.in_memory {
        true => None,
        false => data_directory::open_or_create_keys(&disk, settings, &entropy).await?,
    };
    let open = listeners::open_all(options).await?;
    let disk = data_directory::decrypted(disk, keys.clone());
    let key_rotation = keys.map(|keys| KeyRotation::new(keys, disk.clone(), clock.clone()));
    let (peer_clock, peer_entropy) = (clock.clone(), entropy.clone());
    let limits = component_settings.transport;
    let mut peer_network = match files {
        Some(files) => Some(PeerNetwork::from_files(files, limits, peer_clock, peer_entropy).await?),
        None if !may_have_peers => None,
        None => {
            let secret =
                join::obtain_cluster_secret(options, token.as_ref(), &disk, &clock, &entropy).await?;
            Some(PeerNetwork::from_secret(secret, limits, peer_clock, peer_entropy))
        }
    };

    let create = |(index, settings): (usize, Box<dyn ProtocolSettings>)| {
        settings.create(ProtocolSetup {
            clock: clock.clone(),
            entropy: entropy.clone(),
            tls: offer(Protocol::Client(index)),
            quota: component_settings.client_quota.clone(),
            max_temporary_files: component_settings.max_temporary_files,
            host_names: host_names.clone(),
            folders: folders.clone(),
            disk: disk.clone(),
            is_encrypted: key_rotation.is_some(),
        })
    };
    let servers: Vec<_> = component_settings.protocols.into_iter().enumerate().map(create).collect();
    let state_machines = state_machines_of(&servers);
    let addresses = listeners::advertised_addresses(&open);
    let bootstrap_config = match &mut peer_network {
        Some(peer_network) => {
            let node = open.iter().find(|open| open.protocol == Protocol::Node);
            let is_new = node::load_identity(&disk)?.is_none();
            if let Some(OpenListener { listener, .. }) = node.filter(|_| !options.join.is_empty()) {
                let may_create_cluster = matches!(token, Some(tls::JoinToken::Bootstrap { .. }));
                peer_network
                    .join(
                        (options, may_create_cluster),
                        (&disk, &entropy),
                        &component_settings.node,
                        &addresses,
                        listener,
                    )
                    .await?;
            }
            // With a token for a new cluster, a node may found one although it has `--join`.
            if is_new && node::load_identity(&disk)?.is_none_or(|identity| identity.node == node::FIRST_NODE)
            {
                peer_network.founding = node.map(|node| Arc::new(Founding::at(node.address)));
            }
            peer_network.bootstrap_config(&disk, &groups())?
        }
        None => BootstrapConfig::default(),
    };
    let run = to_hex(&entropy.bytes::<16>());
    let parts = NodeParts {
        env: Env { clock, entropy, disk },
        peer_network: peer_network.map(Arc::new),
        servers,
        protocol_runtimes: Vec::new(),
        http: component_settings.http,
        http_tls,
        named_tls,
        host_names,
        run,
        certificates,
        policy,
        audit_bytes: component_settings.audit_bytes,
        key_rotation,
    };
    let node_config =
        NodeConfig { settings: component_settings.node, state_machines, addresses, bootstrap_config };
    Ok(PreparedNode { parts, open, node_config, _lock })
}

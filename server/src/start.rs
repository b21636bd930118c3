//! Implements `holdfast start`: assembles a node, serves clients until a stop signal, and stops cleanly.
//!
//! The order of the steps matters. When the node starts:
//!
//! 1. It locks the data directory. A second node on the same directory therefore fails with this reason, and not
//!    because a port is in use. It also reads the keys, if the files are encrypted.
//! 2. It opens the listeners. A port that is in use is thus reported before the data is read, which may take long.
//! 3. It reads the data.
//! 4. The client protocols accept connections, once all acknowledged data is readable again.
//!
//! When the node stops, it asks its clients to leave, hands over its Raft leadership and closes the client connections.
//! Then it leaves its peers, stops the event loop, and records the clean shutdown in the write-ahead log. A node that was
//! removed from its cluster stops in the same way, but first hands over the writes that only it has.

pub(crate) mod args;
mod certificates;
mod file_descriptors;
mod handover;
mod join;
mod join_token_exchange;
mod listener_policy;
mod listeners;
pub(crate) mod metrics_recorder;
mod peer_network;
mod process_metrics;

use std::{future::Future, net::SocketAddr, pin::pin, sync::Arc, time::Duration};

use core_types::{GroupId, hex_digits};
use metrics_exporter_prometheus::PrometheusHandle;
use node::{BootstrapConfig, Node};
use postgresql::SqlChecker;
use protocol_common::{DataFolders, ProtocolHost, ProtocolServer, ProtocolSettings, ProtocolSetup};
use runtime::{Clock, Disk, Entropy, Env};

use self::{
    args::StartArgs, certificates::LoadedCertificates, handover::hand_over, listener_policy::ListenerPolicy,
    listeners::OpenListener, peer_network::PeerNetwork,
};
use crate::{
    client_access::ClientAccess,
    client_drain::ClientDrain,
    data_directory::{self, certificate_files, key_rotation::KeyRotation, listen_json, operator_token},
    exit::{ExitError, ExitReason, invalid_setting, system, unusable},
    http_api::{
        HttpContext, backups::BackupApi, cluster_health::ClusterHealth, cluster_status::ClusterStatus,
    },
    protocols::{Protocol, client_protocols, groups, state_machines_of},
    settings::{ComponentSettings, Settings},
    tls_settings::TlsSetting,
};

/// Interval between two checks whether the disk is full.
const DISK_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Runs a node until a signal arrives. Returns after a clean stop.
pub(crate) fn start(options: StartArgs) -> Result<(), ExitError> {
    let clock = Clock::real();
    let began = clock.time_since_boot();
    let settings = Settings::read(options.config.as_deref(), &options.settings())?;
    let mut components = settings.components()?;
    match runtime::process::raise_descriptor_limit() {
        Ok(limit) => file_descriptors::divide(limit, &mut components),
        Err(error) => tracing::warn!(%error, "cannot raise the limit of file descriptors"),
    }
    #[cfg(debug_assertions)]
    let components = with_pretended_version(components, options.pretend_version);
    let runtime = runtime::task::runtime(runtime::task::cores()).map_err(system)?;
    let isolation_signals = match options.rehearse {
        // The signals must be handled from now on, because by default they end the process.
        true => Some(runtime.block_on(async { runtime::process::UserSignals::watch() }).map_err(system)?),
        false => None,
    };
    let metrics = metrics_recorder::create();
    let rendered = metrics.handle();
    metrics::set_global_recorder(metrics)
        .map_err(|_| ExitError::new(ExitReason::Bug, "a metrics recorder is already installed"))?;
    process_metrics::report_start(&clock);

    // Capacity of the in-memory disk. With --in-memory, this disk holds the write-ahead log and the SSTs, which the
    // memory budget does not include.
    let memory_bytes = (components.node.memory_budget_bytes as u64).max(256 << 20);
    let disk = || match options.in_memory {
        true => Ok(Disk::in_memory_with_capacity(memory_bytes)),
        false => Disk::real(&options.data_dir).map_err(unusable),
    };
    let prepared = prepare(&options, &settings, components, (clock.clone(), Entropy::real()), disk);
    let PreparedNode { parts, open, node_config, _lock } = runtime.block_on(prepared)?;
    let env = parts.env.clone();
    let started = Node::start_in_cluster(
        &env,
        node_config.settings,
        node_config.state_machines,
        node_config.addresses,
        node_config.bootstrap_config,
    )?;
    let node = Arc::new(started);
    // The operator's token must exist before `listen.json` tells scripts that the node is running.
    let client_access = ClientAccess::new(&node, &env, parts.audit_bytes)?;

    let addresses: Vec<_> = open.iter().map(|open| (open.protocol, open.address)).collect();
    if !options.in_memory
        && let Err(error) = listen_json::write(&env.disk, &addresses, &parts.run)
    {
        // Only scripts need this file. The error must not prevent a node with a full disk from serving reads.
        tracing::warn!("cannot write listen.json: {error}");
    }
    let policy = parts.policy.clone();
    let observed = node.clone();
    let ready = || {
        let needs_user = policy.requires_login && !has_users(&observed);
        let took = clock.time_since_boot() - began;
        println!("{}", banner(&options, &addresses, &policy, needs_user, took));
    };
    let served = runtime.block_on(async {
        // From the first connection on, a stop signal must cause a clean stop. So the signals are handled before a
        // listener accepts connections.
        let mut signals = runtime::process::StopSignals::watch().map_err(system)?;
        if let Some((peer_network, signals)) = parts.peer_network.clone().zip(isolation_signals) {
            drop(runtime::task::spawn(async move { peer_network.isolate_on_signal(signals).await }));
        }
        let stop = async { eprintln!("holdfast: {}, stopping", signals.recv().await) };
        serve(parts, node.clone(), client_access.clone(), rendered, open, stop, ready).await
    });
    // All connections have ended. All requests have taken effect durably, or were rejected.
    drop(runtime);
    if let Some(audit_log) = client_access.audit_log {
        audit_log.stop();
    }
    if !options.in_memory {
        listen_json::remove(&env.disk).map_err(unusable)?;
        operator_token::remove(&env.disk).map_err(unusable)?;
    }
    node.stop()?;
    served
}

/// Returns true if there is a role with which clients can log in.
fn has_users(node: &Node) -> bool {
    node.store().catalog.schema().access.roles.values().any(|role| role.can_login)
}

/// Limits the supported cluster versions to `version`, for tests with different builds.
#[cfg(debug_assertions)]
fn with_pretended_version(
    mut component_settings: ComponentSettings,
    version: Option<u32>,
) -> ComponentSettings {
    component_settings.node.version_range.max = version.unwrap_or(component_settings.node.version_range.max);
    component_settings
}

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

/// Holds what [`serve`] needs besides the running [`Node`]: the environment, the network between nodes, the client
/// protocols, and the certificates.
pub(crate) struct NodeParts {
    pub(crate) env: Env,
    /// Requirements for clients: a login, and TLS for each protocol.
    policy: ListenerPolicy,
    /// Maximum size of the audit log, in bytes.
    pub(crate) audit_bytes: u64,
    peer_network: Option<Arc<PeerNetwork>>,
    /// Server of each client protocol, in the order of [`client_protocols`].
    servers: Vec<Arc<dyn ProtocolServer>>,
    http: protocol_common::ConnectionLimits,
    http_tls: protocol_common::TlsPolicy,
    /// Host names that clients may use for this node.
    host_names: Vec<String>,
    /// Random text that identifies this run of the node.
    run: String,
    certificates: Option<LoadedCertificates>,
    /// `None` if the files of the node are not encrypted.
    key_rotation: Option<Arc<KeyRotation>>,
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
    let own_certificate = match options.in_memory {
        true => None,
        false => certificate_files::server_path(&options.data_dir).await,
    };
    let certificates = match policy.certificates(settings, own_certificate)? {
        Some(source) => Some(LoadedCertificates::read(source, clock.clone()).await?),
        None => None,
    };
    let host_names = listeners::host_names(options);
    let offer = |protocol| LoadedCertificates::offer(certificates.as_ref(), policy.tls(protocol));
    let http_tls = offer(Protocol::Http);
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
    let keys = match options.in_memory {
        true => None,
        false => data_directory::open_or_create_keys(&disk, settings, &entropy).await?,
    };
    let open = listeners::open_all(options, may_have_peers).await?;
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
            host_names: host_names.clone(),
            folders: folders.clone(),
        })
    };
    let servers: Vec<_> = component_settings.protocols.into_iter().enumerate().map(create).collect();
    let state_machines = state_machines_of(&servers);
    let addresses = listeners::advertised_addresses(&open);
    let bootstrap_config = match &mut peer_network {
        Some(peer_network) => {
            let node = open.iter().find(|open| open.protocol == Protocol::Node);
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
            peer_network.bootstrap_config(&disk, &groups())?
        }
        None => BootstrapConfig::default(),
    };
    let run = hex_digits(&entropy.bytes::<16>()).collect();
    let parts = NodeParts {
        env: Env { clock, entropy, disk },
        peer_network: peer_network.map(Arc::new),
        servers,
        http: component_settings.http,
        http_tls,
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

/// Accepts connections, calls `ready`, and returns when `stop` has completed and all connections have ended.
pub(crate) async fn serve(
    parts: NodeParts,
    node: Arc<Node>,
    client_access: ClientAccess,
    metrics: PrometheusHandle,
    open: Vec<OpenListener>,
    stop: impl Future<Output = ()>,
    ready: impl FnOnce(),
) -> Result<(), ExitError> {
    if let Some(builder) = parts.servers.iter().find_map(|server| server.index_entry_builder()) {
        node.set_index_entry_builder(builder);
    }
    let mut stop = pin!(stop);
    let (trigger, shutdown) = protocol_common::shutdown();
    let observed = node.clone();
    let cluster_status = Arc::new(ClusterStatus::new(node.clone(), parts.env.clock.clone()));
    let reconciliation = peer_network::run_reconciliation(
        node.clone(),
        groups(),
        parts.peer_network.clone(),
        cluster_status.clone(),
        shutdown.clone(),
    );
    let upkeep = metrics_recorder::run_upkeep(metrics.clone(), shutdown.clone());
    let mut tasks = vec![runtime::task::spawn(reconciliation), runtime::task::spawn(upkeep)];
    let backups = Arc::new(BackupApi::new(node.clone(), parts.env.clone()));
    tasks.push(runtime::task::spawn(run_backups(backups.clone(), shutdown.clone())));
    let observed_backups = backups.clone();
    let observe = Box::new(move || {
        observed.update_gauges();
        observed_backups.service.update_gauges();
        process_metrics::update();
    });
    let clients = ClientDrain::new(node.clone());
    let authenticator = client_access.authenticator.clone();
    let key_rotation = parts.key_rotation.clone();
    tasks.extend(key_rotation.clone().map(|rotation| runtime::task::spawn(rotation.run(shutdown.clone()))));
    let http_context = Arc::new(HttpContext {
        client_access,
        metrics,
        observe,
        cluster_status,
        health: ClusterHealth::new(node.clone(), backups.clone(), parts.env.clock.clone()),
        clients: clients.clone(),
        key_rotation,
        backups,
        sql_checker: parts.servers.iter().find_map(|server| SqlChecker::of(&**server)),
        host_names: parts.host_names,
        run: parts.run,
    });
    let (node_listeners, open): (Vec<OpenListener>, Vec<OpenListener>) =
        open.into_iter().partition(|open| open.protocol == Protocol::Node);
    for (OpenListener { listener, .. }, peer_network) in
        node_listeners.into_iter().zip(parts.peer_network.clone())
    {
        let (node, shutdown) = (node.clone(), shutdown.clone());
        tasks.push(runtime::task::spawn(async move { peer_network.run(listener, &node, shutdown).await }));
    }
    tasks.push(runtime::task::spawn(leave_leadership_to_others(node.clone(), shutdown.clone())));
    let peer_network = parts.peer_network.as_deref();
    let mut removed = pin!(removed(&node, peer_network));
    let (mut removal, mut is_stopped) = (None, false);
    runtime::select! {
        registered = peer_network::wait_until_registered(&node, peer_network) => match registered {
            Err(rejection) if rejection.exit != ExitReason::Removed => return Err(rejection),
            registered => removal = registered.err(),
        },
        reason = &mut removed => removal = Some(reason),
        () = &mut stop => is_stopped = true,
    }
    // A removed node must not answer clients, because its data is outdated.
    let open = if removal.is_none() { open } else { Vec::new() };
    let rendering = http_context.clone();
    let metrics = Arc::new(move || rendering.render_metrics());
    let host = ProtocolHost { store: node.store().clone(), authenticator, metrics };
    for server in &parts.servers {
        tasks.push(runtime::task::spawn(server.clone().run_background(host.clone(), shutdown.clone())));
    }
    for OpenListener { protocol, listener, .. } in open {
        tasks.push(match protocol {
            Protocol::Client(index) => {
                let (server, host, service) = (parts.servers[index].clone(), host.clone(), clients.clone());
                clients.serve(|shutdown| async move {
                    if client_protocols()[index].is_announced {
                        service.begin_service().await;
                    }
                    server.serve(listener, host, shutdown).await;
                })
            }
            Protocol::Http => {
                let (limits, tls) = (parts.http.clone(), parts.http_tls.clone());
                let served =
                    crate::http_api::serve(listener, http_context.clone(), limits, tls, shutdown.clone());
                runtime::task::spawn(served)
            }
            // The listener `node` was started above, because the node needs it to get registered. The other listeners
            // wait until the node is registered.
            Protocol::Node => continue,
        });
    }
    if let Some(certificates) = parts.certificates {
        runtime::task::spawn(certificates.run_renewal(shutdown));
    }
    if !is_stopped && removal.is_none() {
        ready();
        runtime::select! {
            () = &mut stop => {
                // Leadership is handed over before the node stops, so that clients do not have to wait for an election.
                if let Err(cause) = clients.end_service(node.move_leaders()).await {
                    tracing::info!("{cause}");
                }
            }
            reason = &mut removed => removal = Some(reason),
        }
    }
    clients.end_connections();
    // The requests of clients need the other nodes until they are answered.
    if let Err(cause) = clients.wait_until_drained().await {
        tracing::info!("{cause}");
    }
    if let Some((reason, peer_network)) = removal.take().zip(peer_network) {
        removal = Some(runtime::select! {
            ended = hand_over(&node, peer_network, reason) => ended,
            () = stop => ExitError::new(ExitReason::Unanswered, "this node has not handed over all its writes"),
        });
    }
    trigger.trigger();
    for task in tasks {
        task.await.map_err(|error| {
            ExitError::new(ExitReason::Bug, format!("a task of the server failed: {error}"))
        })?;
    }
    removal.map_or(Ok(()), Err)
}

/// Makes and uploads restore points until shutdown.
async fn run_backups(backups: Arc<BackupApi>, mut shutdown: protocol_common::Shutdown) {
    runtime::select! {
        () = backups.service.run() => {}
        () = shutdown.wait() => {}
    }
}

/// Hands over the leadership of all Raft groups whenever the disk is full, until shutdown. A leader that cannot write
/// would hold up the writes of all clients.
async fn leave_leadership_to_others(node: Arc<Node>, mut shutdown: protocol_common::Shutdown) {
    let hand_over = async {
        loop {
            runtime::time::sleep(DISK_CHECK_INTERVAL).await;
            if node.is_disk_full()
                && let Err(cause) = node.move_leaders().await
            {
                tracing::info!("{cause}");
            }
        }
    };
    runtime::select! {
        () = hand_over => {}
        () = shutdown.wait() => {}
    }
}

/// Waits until this node was removed from its cluster, and returns the reason to stop.
async fn removed(node: &Node, peer_network: Option<&PeerNetwork>) -> ExitError {
    match peer_network {
        Some(peer_network) => peer_network.wait_for_removal(node).await,
        None => std::future::pending().await,
    }
}

/// Returns the table that is printed when the node is ready. With `needs_user`, it says how to create the first user.
fn banner(
    options: &StartArgs,
    open: &[(Protocol, SocketAddr)],
    policy: &ListenerPolicy,
    needs_user: bool,
    took: Duration,
) -> String {
    let location = if options.in_memory {
        "memory (lost at the end of the process)".into()
    } else {
        options.data_dir.display().to_string()
    };
    let mut text = format!(
        "holdfast {} ready in {} ms, data in {location}\n\n{:<11} {:<22} try it\n",
        env!("CARGO_PKG_VERSION"),
        took.as_millis(),
        "protocol",
        "address"
    );
    // Without a login, only a few paths of the HTTP API can be tried.
    let path = if policy.requires_login { "health" } else { "metrics" };
    for (protocol, address) in open {
        let is_tls_required = policy.tls(*protocol) == TlsSetting::Required;
        let try_it = match protocol {
            Protocol::Http if is_tls_required => format!("curl --insecure https://{address}/{path}"),
            _ if is_tls_required => format!("openssl s_client -connect {address}"),
            Protocol::Client(index) => (client_protocols()[*index].example)(*address),
            Protocol::Http => format!("curl http://{address}/{path}"),
            Protocol::Node => "holdfast token".to_owned(),
        };
        text += &format!("{:<11} {:<22} {try_it}\n", protocol.name(), address.to_string());
    }
    let http = open.iter().find(|(protocol, _)| *protocol == Protocol::Http);
    if let Some((_, http)) = http.filter(|_| needs_user) {
        text += &format!(
            "\nClients must log in, and there are no users yet. Create the first one:\n\n    \
             holdfast user add NAME --superuser --data-dir {location} --http {http}\n"
        );
    }
    text
}

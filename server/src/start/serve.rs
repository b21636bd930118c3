//! Serves the peers and the clients of a started node, until the node is stopped or removed from its cluster.

use std::{future::Future, pin::pin, sync::Arc, time::Duration};

use backup::standby::FenceChange;
use metrics_exporter_prometheus::PrometheusHandle;
use node::Node;
use postgresql::SqlChecker;
use protocol_common::{NamedListener, ProtocolHost};
use runtime::Disk;

use super::{
    background_tasks::BackgroundTasks,
    founding::Founding,
    handover::hand_over,
    listeners::OpenListener,
    metrics_recorder,
    peer_network::{self, PeerNetwork},
    prepare::NodeParts,
    process_metrics,
};
use crate::{
    client_access::ClientAccess,
    client_drain::ClientDrain,
    exit::{ExitError, ExitReason},
    http_api::{
        self, HttpContext,
        backups::BackupApi,
        cluster_health::ClusterHealth,
        cluster_status::ClusterStatus,
        data::{DataApi, DataModel},
        scrape::{Scrape, SizeSurvey},
    },
    logging,
    protocols::{Protocol, client_protocols, groups},
};

/// Time in which the running requests may end after the node has found a fence. A promotion waits meanwhile.
const FENCE_LIMIT: Duration = Duration::from_secs(1);

/// Says whether the process exits or restarts after the node has stopped serving.
pub(crate) enum Ending {
    Stop,
    /// The node has stored or removed a fence. Only a new process obeys this change.
    Restart,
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
) -> Result<Ending, ExitError> {
    if let Some(builder) = parts.servers.iter().find_map(|server| server.index_entry_builder()) {
        node.set_index_entry_builder(builder);
    }
    let mut stop = pin!(stop);
    let mut tasks = BackgroundTasks::new();
    let http_context = start_services(&parts, &node, client_access, metrics, &mut tasks)?;
    let served = Vec::from_iter(open.iter().map(|open| open.protocol).filter(|it| *it != Protocol::Node));
    let mut open = serve_peers(&parts, &node, open, &mut tasks);
    // A fenced node closes its listeners for clients, so that their connections are refused and do not wait.
    open.retain(|open| open.protocol == Protocol::Http || !http_context.backups.service.is_fenced());
    let open = serve_http(&parts, &http_context, open, &mut tasks);

    let peer_network = parts.peer_network.as_deref();
    let mut removed = pin!(removed(&node, peer_network));
    let founding = peer_network.and_then(|network| network.founding.as_deref());
    let mut superseded = pin!(superseded(founding, &node, &parts.env.disk));
    let backups = &http_context.backups.service;
    let mut fence_changed = Box::pin(backups.watch_fence());
    let (mut removal, mut is_stopped) = (None, false);
    let may_serve = async {
        peer_network::wait_until_registered(&node, peer_network).await?;
        backups.wait_for_fence_check().await;
        if let Some(founding) = founding {
            founding.wait_for_callers().await;
        }
        Ok::<_, ExitError>(())
    };
    runtime::select! {
        registered = may_serve => match registered {
            Err(rejection) if rejection.exit != ExitReason::Removed => return Err(rejection),
            registered => removal = registered.err(),
        },
        reason = &mut removed => removal = Some(reason),
        reason = &mut superseded => return Err(reason),
        change = &mut fence_changed => return end_for_fence(&http_context, change, tasks, stop).await,
        () = &mut stop => is_stopped = true,
    }
    // A removed node must not answer clients, because its data is outdated. A stopped one may have missed a fence.
    if removal.is_none() && !is_stopped {
        let data = match backups.is_fenced() {
            true => DataApi::new(Default::default(), Default::default(), parts.env.clone()),
            false => serve_clients(&parts, &node, &http_context, (open, &served), &mut tasks),
        };
        assert!(http_context.data.set(data).is_ok(), "a node begins its service once");
    }
    if let Some(certificates) = parts.certificates {
        runtime::task::spawn(certificates.run_renewal(tasks.shutdown()));
    }

    let clients = &http_context.clients;
    if !is_stopped && removal.is_none() {
        if backups.is_fenced() {
            logging::notice(
                "this node serves no clients, because of a promotion of its standby. `holdfast status` says more",
            );
        } else {
            ready();
        }
        runtime::select! {
            () = &mut stop => {
                // Leadership is handed over before the node stops, so that clients do not have to wait for an election.
                if let Err(cause) = clients.end_service(node.move_leaders()).await {
                    tracing::info!("{cause}");
                }
            }
            reason = &mut removed => removal = Some(reason),
            reason = &mut superseded => return Err(reason),
            change = &mut fence_changed => return end_for_fence(&http_context, change, tasks, stop).await,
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
    tasks.stop().await?;
    removal.map_or(Ok(Ending::Stop), Err)
}

/// Ends the connections and the tasks quickly, and then stores the change. Connections and tasks that outlast
/// [`FENCE_LIMIT`] end with the process.
async fn end_for_fence(
    http_context: &HttpContext,
    change: FenceChange,
    tasks: BackgroundTasks,
    stop: impl Future<Output = ()>,
) -> Result<Ending, ExitError> {
    logging::notice("restarting, because a promotion of the standby has begun or was cancelled");
    let clients = &http_context.clients;
    clients.end_connections();
    let end = async {
        // The requests of clients need the other nodes until they are answered.
        let _ = clients.wait_until_drained().await;
        let _ = tasks.stop().await;
    };
    runtime::time::timeout(FENCE_LIMIT, end).await;

    // If the change cannot be stored, the node exits. After a restart, it would find the same change and restart again,
    // without end.
    http_context.backups.service.store_fence(change).await.map_err(|cause| {
        let why = format!("this node stops, because it cannot store that a promotion of its standby has begun or ended: {cause}");
        ExitError::new(ExitReason::Io, why)
    })?;
    Ok(runtime::time::timeout(Duration::ZERO, stop).await.map_or(Ending::Restart, |()| Ending::Stop))
}

/// Starts the tasks for the cluster status, metrics, backups, objects and data keys. Returns the context through which the HTTP API
/// observes and controls them.
fn start_services(
    parts: &NodeParts,
    node: &Arc<Node>,
    client_access: ClientAccess,
    metrics: PrometheusHandle,
    tasks: &mut BackgroundTasks,
) -> Result<Arc<HttpContext>, ExitError> {
    let backups = Arc::new(BackupApi::new(node.clone(), parts.env.clone())?);
    let cluster_status = Arc::new(ClusterStatus::new(node.clone(), parts.env.clock.clone()));
    tasks.spawn(peer_network::run_reconciliation(
        node.clone(),
        groups(),
        parts.peer_network.clone(),
        cluster_status.clone(),
        tasks.shutdown(),
    ));
    tasks.spawn(metrics_recorder::run_upkeep(metrics.clone(), tasks.shutdown()));
    tasks.spawn(until(tasks.shutdown(), return_unused_memory()));
    let (running_backups, running_node) = (backups.clone(), node.clone());
    tasks.spawn(until(tasks.shutdown(), async move { running_backups.service.run().await }));
    tasks.spawn(until(tasks.shutdown(), async move { running_node.run_objects(true).await }));
    if let Some(key_rotation) = parts.key_rotation.clone() {
        tasks.spawn(key_rotation.run(Arc::downgrade(node), tasks.shutdown()));
    }
    let (observed_node, observed_backups) = (node.clone(), backups.clone());
    let observe = Box::new(move || {
        observed_node.update_gauges();
        observed_backups.service.update_gauges();
        process_metrics::update();
    });
    let (servers, store) = (parts.servers.clone(), node.store().clone());
    Ok(Arc::new(HttpContext {
        render_protocol_metrics: Arc::new(move || {
            servers.iter().map(|server| server.render_metrics(&store)).collect()
        }),
        env: parts.env.clone(),
        client_access,
        metrics,
        observe,
        cluster_status,
        health: ClusterHealth::new(node.clone(), backups.clone(), parts.env.clock.clone()),
        scrape: start_scrape(parts, node, tasks),
        clients: ClientDrain::new(node.clone()),
        key_rotation: parts.key_rotation.clone(),
        backups,
        sql_checker: parts.servers.iter().find_map(|server| SqlChecker::of(&**server)),
        host_names: parts.host_names.clone(),
        run: parts.run.clone(),
        data: Default::default(),
    }))
}

/// Starts the task that measures databases and buckets for `/metrics`.
fn start_scrape(parts: &NodeParts, node: &Arc<Node>, tasks: &mut BackgroundTasks) -> Scrape {
    let sql = parts.servers.iter().find_map(|server| SqlChecker::of(&**server));
    let survey = Arc::new(SizeSurvey::new(node.store().clone(), sql, parts.env.clock.clone()));
    tasks.spawn(until(tasks.shutdown(), survey.clone().run()));
    let of_clients = parts.certificates.iter().map(|own| ("clients", own.certificates.clone()));
    let of_nodes = parts.peer_network.iter().map(|own| ("nodes", own.certificates.clone()));
    Scrape {
        node: node.clone(),
        disk: parts.env.disk.clone(),
        certificates: of_clients.chain(of_nodes).collect(),
        survey,
    }
}

/// Accepts connections on the listener `node`, which the node needs to get registered. Returns the other listeners, which
/// must wait until then.
fn serve_peers(
    parts: &NodeParts,
    node: &Arc<Node>,
    open: Vec<OpenListener>,
    tasks: &mut BackgroundTasks,
) -> Vec<OpenListener> {
    let (for_peers, others): (Vec<_>, Vec<_>) =
        open.into_iter().partition(|open| open.protocol == Protocol::Node);
    for (OpenListener { listener, .. }, peer_network) in for_peers.into_iter().zip(parts.peer_network.clone())
    {
        let (node, shutdown) = (node.clone(), tasks.shutdown());
        tasks.spawn(async move { peer_network.run(listener, &node, shutdown).await });
    }
    others
}

/// Begins to serve the HTTP API before the client protocols, so that the API can say why the node serves no clients
/// yet. Returns the other listeners.
fn serve_http(
    parts: &NodeParts,
    http_context: &Arc<HttpContext>,
    mut open: Vec<OpenListener>,
    tasks: &mut BackgroundTasks,
) -> Vec<OpenListener> {
    for OpenListener { listener, .. } in open.extract_if(.., |open| open.protocol == Protocol::Http) {
        let (clock, limits, tls) = (parts.env.clock.clone(), parts.http.clone(), parts.http_tls.clone());
        tasks.spawn(http_api::serve(listener, http_context.clone(), clock, limits, tls, tasks.shutdown()));
    }
    open
}

/// Starts the background work of all client protocols, and accepts clients on the listeners `open`. Returns the data
/// of the protocols in `served`, for the HTTP API.
fn serve_clients(
    parts: &NodeParts,
    node: &Node,
    http_context: &Arc<HttpContext>,
    (open, served): (Vec<OpenListener>, &[Protocol]),
    tasks: &mut BackgroundTasks,
) -> DataApi {
    let rendering = http_context.clone();
    let mut host = ProtocolHost {
        store: node.store().clone(),
        authenticator: http_context.client_access.authenticator.clone(),
        metrics: Arc::new(move || rendering.render_metrics()),
    };
    host.store.deciding_keys =
        parts.servers.iter().find_map(|server| server.deciding_keys(&host, tasks.shutdown()));
    for service in parts.servers.iter().filter_map(|server| server.shared_service()) {
        parts.servers.iter().for_each(|server| server.use_service(service));
    }
    for (index, server) in parts.servers.iter().enumerate() {
        parts.in_protocol(index, || {
            tasks.spawn(server.clone().run_background(host.clone(), tasks.shutdown()))
        });
    }
    let clients = &http_context.clients;
    for OpenListener { protocol, listener, .. } in open {
        match protocol {
            Protocol::Client(index) => {
                let (server, host, service) = (parts.servers[index].clone(), host.clone(), clients.clone());
                let serve = |shutdown| async move {
                    if client_protocols()[index].is_announced {
                        service.begin_service().await;
                    }
                    server.serve(listener, host, shutdown).await;
                };
                tasks.add(parts.in_protocol(index, || clients.serve(serve)));
            }
            Protocol::Named(index, name) => {
                let (server, host) = (parts.servers[index].clone(), host.clone());
                let listener = NamedListener { name, listener, tls: parts.named_tls[&protocol].clone() };
                let serve = |shutdown| server.serve_named(listener, host, shutdown);
                tasks.add(parts.in_protocol(index, || clients.serve(serve)));
            }
            // `serve_peers` and `serve_http` have taken these listeners.
            Protocol::Node | Protocol::Http => {}
        }
    }
    data_api(parts, &host, served, tasks)
}

/// Collects the data models of the protocols that have listeners.
fn data_api(parts: &NodeParts, host: &ProtocolHost, served: &[Protocol], tasks: &BackgroundTasks) -> DataApi {
    let models = served.iter().filter_map(|protocol| {
        let Protocol::Client(index) = *protocol else { return None };
        let threads = parts.protocol_runtimes.get(index)?;
        let browser = threads.enter(|| parts.servers[index].data_browser(host.clone(), tasks.shutdown()))?;
        Some(DataModel::new(protocol.name(), browser, threads.clone(), &parts.http.quota))
    });
    let listeners = served.iter().map(|protocol| (protocol.name(), parts.policy.tls(*protocol)));
    DataApi::new(models.collect(), listeners.collect(), parts.env.clone())
}

/// Runs `work`, and drops it at the shutdown.
async fn until(mut shutdown: protocol_common::Shutdown, work: impl Future<Output = ()>) {
    runtime::select! {
        () = work => {}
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

/// Waits until this node learns that it has founded a cluster at the address of a member of an older cluster. Returns
/// the reason to stop.
async fn superseded(founding: Option<&Founding>, node: &Node, disk: &Disk) -> ExitError {
    match founding {
        Some(founding) => founding.wait_for_older_cluster(node, disk).await,
        None => std::future::pending().await,
    }
}

/// Keeps an idle node from holding the memory of its last requests.
async fn return_unused_memory() {
    loop {
        runtime::time::sleep(Duration::from_secs(1)).await;
        runtime::return_unused_memory();
    }
}

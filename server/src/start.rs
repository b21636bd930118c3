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
//!
//! A node whose standby is being promoted stops too, and then restarts its process without client protocols.

pub(crate) mod args;
mod background_tasks;
mod banner;
mod certificates;
mod file_descriptors;
mod founding;
mod handover;
mod join;
mod join_token_exchange;
mod listener_policy;
mod listeners;
pub(crate) mod metrics_recorder;
mod moved_peers;
mod peer_network;
pub(crate) mod prepare;
mod process_metrics;
pub(crate) mod serve;

use std::{collections::BTreeMap, sync::Arc};

use node::Node;
use protocol_common::ProtocolSpec;
use runtime::{Clock, Disk, Entropy, task::ProtocolRuntime};
use serde_json::json;

use self::{args::StartArgs, listeners::OpenListener, prepare::PreparedNode, serve::Ending};
use crate::{
    client_access::ClientAccess,
    data_directory::{self, listen_json, operator_token},
    exit::{ExitError, ExitReason, system, unusable},
    logging,
    protocols::{Protocol, client_protocols},
    report,
    settings::Settings,
};

/// Tells the next run of a restarting process that no chunk is missing. A planned promotion locks clients out until
/// the next complete restore point, which must not wait for another comparison of millions of chunks.
const HAD_ALL_CHUNKS: &str = "had all chunks";

/// Tells the operator what to do if a damaged or unreadable file prevents the start.
fn with_next_step(mut error: ExitError) -> ExitError {
    let first_step = match error.exit {
        ExitReason::Damaged => "Move this data directory away",
        ExitReason::Io => {
            "Check the disk and the permissions. If the file is lost, move this data directory away"
        }
        _ => return error,
    };
    error.message += &format!(
        ". {first_step}. If the cluster has other nodes, {}. Otherwise, run `holdfast restore`",
        node::REPLACEMENT_ADVICE
    );
    error
}

/// Runs a node until a signal arrives. Returns after a clean stop.
pub(crate) fn start(options: StartArgs) -> Result<(), ExitError> {
    runtime::process::ignore_hangups();
    let clock = Clock::real().for_node();
    let began = clock.time_since_boot();
    let mut settings = Settings::read(options.config.as_deref(), &options.settings())?;
    logging::configure(settings.logging)?;
    settings.fit_into_system(options.in_memory);
    let mut components = settings.components()?;
    match runtime::process::raise_descriptor_limit() {
        Ok(limit) => file_descriptors::divide(limit, &mut components),
        Err(error) => tracing::warn!(%error, "cannot raise the limit of file descriptors"),
    }
    #[cfg(debug_assertions)]
    if let Some(version) = options.pretend_version {
        components.node.version_range.max = version;
    }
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
    // The code of a debug build is several times as large.
    if !cfg!(debug_assertions) {
        let _context = runtime.enter();
        runtime::task::spawn(runtime::use_huge_pages_for_code());
    }

    let memory_bytes = components.memory_disk_bytes as u64;
    let disk = || match options.in_memory {
        true => Ok(Disk::in_memory_with_capacity(memory_bytes)),
        false => Disk::real(&options.data_dir).map_err(unusable),
    };
    let prepared = prepare::prepare(&options, &settings, components, (clock.clone(), Entropy::real()), disk);
    let PreparedNode { mut parts, open, node_config, _lock } =
        runtime.block_on(prepared).map_err(with_next_step)?;
    let env = parts.env.clone();
    let started = Node::start_in_cluster(
        &env,
        node_config.settings,
        node_config.state_machines,
        node_config.addresses,
        node_config.bootstrap_config,
    );
    let node = Arc::new(started.map_err(|cause| with_next_step(cause.into()))?);
    // The operator's token must exist before `listen.json` tells scripts that the node is running.
    let client_access = ClientAccess::new(&node, &env, parts.audit_bytes)?;

    let addresses: Vec<_> = open.iter().map(|open| (open.protocol, open.address)).collect();
    if !options.in_memory
        && let Err(error) = listen_json::write(&env.disk, &addresses, &parts.run)
    {
        // Only scripts need this file. The error must not prevent a node with a full disk from serving reads.
        tracing::warn!("cannot write listen.json: {error}");
    }
    let protocol_runtimes = start_protocol_runtimes(&open).map_err(system)?;
    parts.protocol_runtimes = protocol_runtimes.iter().map(ProtocolRuntime::handle).collect();
    let policy = parts.policy.clone();
    let observed = node.clone();
    let ready = || {
        // Another node may demand the logins.
        let requires_login = observed.store().authorizer.requires_login();
        let policy = policy.with_login(requires_login);
        let needs_user = requires_login && !has_users(&observed);
        let took = clock.time_since_boot() - began;
        report::show(banner::banner(&options, &addresses, &policy, needs_user, took) + "\n");
        let listeners =
            BTreeMap::from_iter(addresses.iter().map(|(protocol, address)| (protocol.name(), address)));
        let in_use =
            Vec::from_iter(listeners::left_out(&options, &addresses).into_iter().map(Protocol::name));
        report::record(json!({ "listeners": listeners, "port_in_use": in_use, "needs_user": needs_user }));
        // The node serves its clients even if nobody reads its output.
        let _ = report::flush();
    };
    if runtime::process::restart_note().is_some_and(|note| note == HAD_ALL_CHUNKS) {
        node.trust_chunks();
    }
    let served = runtime.block_on(async {
        // From the first connection on, a stop signal must cause a clean stop. So the signals are handled before a
        // listener accepts connections.
        let mut signals = runtime::process::StopSignals::watch().map_err(system)?;
        if let Some((peer_network, signals)) = parts.peer_network.clone().zip(isolation_signals) {
            drop(runtime::task::spawn(async move { peer_network.isolate_on_signal(signals).await }));
        }
        let stop = async { logging::notice(&format!("{}, stopping", signals.recv().await)) };
        serve::serve(parts, node.clone(), client_access.clone(), rendered, open, stop, ready).await
    });
    if matches!(served, Ok(Ending::Restart)) {
        runtime::process::end_at_stop_signals();
    }
    // All connections have ended. All requests have taken effect durably, or were rejected.
    runtime::compute::stop();
    drop((protocol_runtimes, runtime));
    if let Some(audit_log) = client_access.audit_log {
        audit_log.stop();
    }
    if !options.in_memory {
        listen_json::remove(&env.disk).map_err(unusable)?;
        operator_token::remove(&env.disk).map_err(unusable)?;
    }
    let note = if node.has_all_chunks() { HAD_ALL_CHUNKS } else { "" };
    node.stop()?;
    match served? {
        Ending::Stop => Ok(()),
        Ending::Restart => Err(data_directory::restart_with(env.disk.master_key().as_ref(), note)),
    }
}

/// Starts the worker threads of each client protocol. A protocol without a listener needs only one, for its background work.
fn start_protocol_runtimes(open: &[OpenListener]) -> std::io::Result<Vec<ProtocolRuntime>> {
    let cores = runtime::task::cores();
    let start = |(index, spec): (usize, &&ProtocolSpec)| {
        let has_listener = open.iter().any(|open| open.protocol == Protocol::Client(index));
        ProtocolRuntime::start(spec.name, if has_listener { cores } else { 1 })
    };
    client_protocols().iter().enumerate().map(start).collect()
}

/// Returns true if there is a role with which clients can log in.
fn has_users(node: &Node) -> bool {
    node.store().catalog.schema().access.roles.values().any(|role| role.can_login)
}

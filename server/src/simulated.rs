//! Runs the server as a process of the simulator.
//!
//! The server is assembled in the same way as by `holdfast start`, but with a simulated environment and without
//! threads.

use std::{future::Future, mem::take, sync::Arc};

use clap::Parser;
use node::{ManualDriver, Node};
use runtime::Env;

use crate::{
    client_access::ClientAccess,
    commands::{Cli, Command},
    settings::Settings,
    start::{
        metrics_recorder,
        prepare::{PreparedNode, prepare},
        serve::serve,
    },
};

/// Runs `holdfast ARGUMENTS` until `stop` completes and all connections have ended. The arguments must begin with
/// `start` and set the certificate files for the protocol between nodes.
///
/// `tune` may change settings that users cannot change. `drive` receives the [`ManualDriver`], which does the work of
/// the node's threads. `ready` is called when all protocols are listening.
///
/// # Errors
/// Returns the message that a user would see if the server does not start.
pub async fn start(
    arguments: &[String],
    env: Env,
    tune: impl FnOnce(&mut node::Settings, &mut zookeeper::Settings, &mut etcd::Settings),
    drive: impl FnOnce(ManualDriver, Arc<Node>),
    stop: impl Future<Output = ()>,
    ready: impl FnOnce(),
) -> Result<(), String> {
    let line = std::iter::once("holdfast").chain(arguments.iter().map(String::as_str));
    let Command::Start(options) = Cli::try_parse_from(line).map_err(|error| error.to_string())?.command
    else {
        return Err("only the command `start` can be simulated".to_owned());
    };
    let served = async {
        let settings = Settings::read(None, &options.settings())?;
        let mut components = settings.components()?;
        let (mut zookeeper, mut etcd) = (take(components.of_protocol()), take(components.of_protocol()));
        tune(&mut components.node, &mut zookeeper, &mut etcd);
        *components.of_protocol() = zookeeper;
        *components.of_protocol() = etcd;
        let Env { clock, entropy, disk } = env;
        let prepared = prepare(&options, &settings, components, (clock, entropy), || Ok(disk)).await?;
        let PreparedNode { parts, open, node_config, _lock } = prepared;
        let (node, driver) = Node::start_manual(
            &parts.env,
            node_config.settings,
            node_config.state_machines,
            node_config.addresses,
            node_config.bootstrap_config,
        )?;
        let node = Arc::new(node);
        drive(driver, node.clone());
        let client_access = ClientAccess::new(&node, &parts.env, parts.audit_bytes)?;
        let metrics = metrics_recorder::create().handle();
        serve(parts, node, client_access, metrics, open, stop, ready).await.map(drop)
    };
    served.await.map_err(|exit_error: crate::exit::ExitError| exit_error.message)
}

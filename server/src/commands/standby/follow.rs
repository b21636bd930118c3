//! Implements `holdfast standby follow`: runs a follower until a promotion, and then its node.

use std::{convert::Infallible, net::SocketAddr, time::Duration};

use backup::{
    Target, format_time,
    standby::{Follower, PromotedNode, Standby, reject_follower},
};
use core_types::{Error, ErrorKind, NodeId};
use runtime::{Clock, Disk, Entropy, Env, MasterKey, process::StopSignals};

use crate::{
    commands::backup::{absolute_url, run, target_error},
    data_directory,
    exit::{ExitError, ExitReason, system, unusable},
    logging,
    settings::Settings,
    start::{self, args::StartArgs},
};

/// Time between two attempts to find the first restore point.
const OPEN_INTERVAL: Duration = Duration::from_secs(1);

/// Arguments of `holdfast standby follow`.
#[derive(Debug, clap::Args)]
pub(crate) struct FollowArgs {
    /// Directory with the backups, or s3://BUCKET/PREFIX.
    url: String,
    /// Id of the node of the primary. `holdfast nodes` lists the ids.
    #[arg(
        long,
        value_name = "ID",
        value_parser = clap::value_parser!(u64).range(1..),
        conflicts_with_all = ["in_memory", "join", "replace", "locality"]
    )]
    node: u64,
    #[command(flatten)]
    start: StartArgs,
}

pub(super) fn follow(FollowArgs { url, node, mut start }: FollowArgs) -> Result<(), ExitError> {
    runtime::process::ignore_hangups();
    let url = absolute_url(&url)?;
    // The environment may have a token for other commands.
    start.token = None;
    let existing = Disk::open_existing(&start.data_dir).ok();
    let promoted = existing.as_ref().map(PromotedNode::load).transpose()?.flatten();
    let promoted =
        promoted.filter(|promoted| promoted.url.trim_end_matches('/') == url.trim_end_matches('/'));
    let Some(PromotedNode { locality, join, .. }) = promoted else {
        return run(async {
            let mut signals = StopSignals::watch().map_err(system)?;
            runtime::select! {
                failed = Box::pin(run_follower(&url, NodeId(node), &start, existing.as_ref())) => failed.map(|never| match never {}),
                signal = signals.recv() => {
                    logging::notice(&format!("{signal}, stopping"));
                    Ok(())
                }
            }
        })?;
    };
    let [region, zone] = [locality.region, locality.zone].map(toml::Value::String);
    start.set.extend([format!("cluster.region={region}"), format!("cluster.zone={zone}")]);
    // The machines of the standby are others, so `--set cluster.machine=NAME` names them.
    start.replace = (!join.is_empty()).then_some(node);
    start.join = join.into_iter().map(Into::into).collect();
    start::start(start)
}

/// Follows the target until the standby is promoted, and then restarts the process. Changes the directory only after all checks.
async fn run_follower(
    url: &str,
    node: NodeId,
    options: &StartArgs,
    existing: Option<&Disk>,
) -> Result<Infallible, ExitError> {
    let settings = Settings::read(options.config.as_deref(), &options.settings())?;
    logging::configure(settings.logging)?;
    let master_key = data_directory::provided_master_key(settings.encryption_key_file()).await?;
    let has_followed = existing.is_some_and(|disk| reject_follower(disk).is_err());
    let standby = open_standby(url, node, master_key.clone(), has_followed).await.map_err(target_error)?;
    existing.iter().try_for_each(|disk| standby.check_directory(disk, node))?;
    let address = peer_address(options, &settings).await?;
    let disk = Disk::real(&options.data_dir).map_err(unusable)?;
    let _lock = disk.lock().map_err(unusable)?;
    let env = Env { clock: Clock::real(), entropy: Entropy::real(), disk };
    let mut follower = Follower::new(standby, env, node, address)?;
    logging::notice(&format!("following node {node} of {url} in {}", options.data_dir.display()));

    // The outcome that was logged last.
    let mut logged = None;
    loop {
        let outcome = match Box::pin(follower.advance()).await {
            Ok(true) => {
                logging::notice("the standby is promoted, so this follower starts as a node");
                return Err(data_directory::restart_with(master_key.as_ref(), ""));
            }
            Ok(false) => follower.point_ms().map(Ok),
            Err(cause) => Some(Err(cause)),
        };
        match (&outcome, &logged) {
            (Some(Ok(time_ms)), None | Some(Err(_))) => {
                logging::notice(&format!("reached the restore point {}", format_time(*time_ms)))
            }
            (Some(Err(cause)), _) if outcome != logged => {
                tracing::warn!("cannot follow now, and will try again: {cause}")
            }
            _ => {}
        }
        runtime::time::sleep(follower.pause()).await;
        // The credentials may have changed.
        if matches!(outcome, Some(Err(_)))
            && let Ok(target) = Target::open(url).await
        {
            follower.reconnect(target);
        }
        logged = outcome;
    }
}

/// Waits for the first restore point, and uses it to check the master key and the id of the node. Waits for a bucket
/// that is overloaded. A follower that `has_followed` also waits for a target that is down.
async fn open_standby(
    url: &str,
    node: NodeId,
    master_key: Option<MasterKey>,
    has_followed: bool,
) -> Result<Standby, Error> {
    let mut has_waited = false;
    loop {
        let open = async {
            let standby = Standby::open(Target::open(url).await?, master_key.clone()).await?;
            Ok::<_, Error>(standby.check_node(node).await?.then_some(standby))
        };
        let why = match open.await {
            Ok(Some(standby)) => return Ok(standby),
            Ok(None) => format!("{url} has no complete restore point yet"),
            Err(cause) if has_followed && matches!(cause.kind, ErrorKind::Unavailable { .. }) => {
                cause.to_string()
            }
            Err(cause) if backup::is_temporary(&cause.message) => cause.to_string(),
            Err(cause) => return Err(cause),
        };
        if !std::mem::replace(&mut has_waited, true) {
            logging::notice(&format!("waiting: {why}"));
        }
        runtime::time::sleep(OPEN_INTERVAL).await;
    }
}

/// Checks the options of the later node, so that no mistake in them delays a promotion. Returns its address for other nodes.
async fn peer_address(options: &StartArgs, settings: &Settings) -> Result<SocketAddr, ExitError> {
    start::prepare::rehearse(options, settings).await?.ok_or_else(|| {
        let why = "a follower needs a fixed and free address for the other nodes: --listen node=IP:PORT";
        ExitError::new(ExitReason::Settings, why)
    })
}

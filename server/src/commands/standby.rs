//! Implements `holdfast standby follow`, `promote` and `cancel`.

mod follow;

use std::{cell::Cell, path::PathBuf, time::Duration};

use backup::{
    format_time,
    standby::{Promotion, PromotionOptions, Standby},
};
use clap::Subcommand;
use runtime::{Clock, Entropy};
use serde_json::json;

use self::follow::FollowArgs;
use super::backup::{absolute_url, open_target, run, target_error};
use crate::{
    data_directory,
    exit::{ExitError, ExitReason},
    report::{self, say},
    settings::Settings,
};

/// Time between two checks whether the followers have become nodes.
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Commands of `holdfast standby`.
#[derive(Debug, Subcommand)]
pub(crate) enum StandbyCommand {
    /// Keep a data directory at the newest restore point of one node, and run it as a node after a promotion.
    ///
    /// The backups need `holdfast backup start --standby`. Run one follower for each node. A follower serves no
    /// clients. The other options are those of `holdfast start`, for the time after a promotion. The same command then
    /// restarts the node.
    Follow(Box<FollowArgs>),
    /// Stop the primary, and make the followers a new cluster with its last writes. Needs no node.
    ///
    /// The followers first check their files, while the primary still serves its clients.
    /// If the primary does not answer, the command exits with 69 and changes nothing. The command may be repeated.
    Promote {
        #[command(flatten)]
        target_args: TargetArgs,
        /// Take the newest complete restore point, and lose all later writes. A primary that cannot reach the backups
        /// goes on serving its clients.
        #[arg(long)]
        force: bool,
        /// Time to wait for the last writes of the primary, and then for the followers.
        #[arg(long, value_name = "SECONDS", default_value_t = 30)]
        wait: u64,
    },
    /// Let the primary serve its clients again after an interrupted promotion. Needs no node.
    Cancel(TargetArgs),
}

/// Arguments that name the backups of the primary, and its master key.
#[derive(Debug, clap::Args)]
pub(crate) struct TargetArgs {
    /// Directory with the backups, or s3://BUCKET/PREFIX.
    url: String,
    /// Settings file of a node. If the backup is encrypted, the setting `encryption.key_file` names the master key.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
    /// Value of one setting, such as `--set encryption.key_file=FILE`. This option can be given several times.
    #[arg(long, value_name = "NAME=VALUE")]
    set: Vec<String>,
}

impl TargetArgs {
    async fn open(&self) -> Result<Standby, ExitError> {
        let settings = Settings::read(self.config.as_deref(), &self.set)?;
        let master_key = data_directory::provided_master_key(settings.encryption_key_file()).await?;
        let target = open_target(&absolute_url(&self.url)?).await.map_err(target_error)?;
        Standby::open(target, master_key).await.map_err(target_error)
    }
}

pub(crate) fn standby(command: StandbyCommand) -> Result<(), ExitError> {
    match command {
        StandbyCommand::Follow(options) => follow::follow(*options),
        StandbyCommand::Promote { target_args, force, wait } => {
            run(promote(&target_args, PromotionOptions { force, wait: Duration::from_secs(wait) }))?
        }
        StandbyCommand::Cancel(target_args) => run(cancel(&target_args))?,
    }
}

async fn promote(target_args: &TargetArgs, options: PromotionOptions) -> Result<(), ExitError> {
    let (standby, clock, is_fenced) = (target_args.open().await?, Clock::real(), Cell::new(false));
    if !options.force {
        let on_request =
            || say!("waiting until the followers have checked their files; the primary still serves clients");
        standby
            .check_followers(options.wait, (&clock, &Entropy::real()), &on_request)
            .await
            .map_err(target_error)?;
    }

    let on_fence = |is_set| {
        is_fenced.set(is_set);
        if is_set {
            say!("the fence is stored: each node of the primary that can read it stops serving clients");
        }
    };
    let promoted = standby.promote(options, (&clock, &Entropy::real()), &on_fence).await;
    let promotion = promoted.map_err(|cause| {
        let mut error = target_error(cause);
        if is_fenced.get() {
            error.message +=
                "\nholdfast: the primary may be fenced. Repeat the command, or run `holdfast standby cancel`";
        }
        error
    })?;
    let time = format_time(promotion.point_ms);
    report::record(json!({ "point": time, "final": promotion.is_final, "peers": promotion.peers }));
    if promotion.is_final {
        say!("promoted the standby with the restore point {time}, which has all acknowledged writes");
    } else {
        let age_s = clock.wall_millis().saturating_sub(promotion.point_ms).div_ceil(1_000);
        say!(
            "promoted the standby with the restore point {time}, which is {age_s} seconds old. Later writes are lost"
        );
        say!("stop the nodes of the old primary if they still run, or move their clients");
    }
    wait_for_followers(&standby, &promotion, options.wait, &clock).await?;
    say!(
        "the followers start as a new cluster, whose backups are off. `holdfast status --wait 600` waits for it"
    );
    Ok(())
}

async fn wait_for_followers(
    standby: &Standby,
    promotion: &Promotion,
    wait: Duration,
    clock: &Clock,
) -> Result<(), ExitError> {
    let (end, mut late) = (clock.time_since_boot().saturating_add(wait), Vec::new());
    for node in promotion.peers.keys() {
        loop {
            match standby.report_of(*node).await.map(|report| report.map(|it| (it.is_promoted, it.failure))) {
                Ok(Some((true, _))) => break,
                _ if clock.time_since_boot() < end => runtime::time::sleep(POLL_INTERVAL).await,
                report => {
                    let why = report.map_or_else(|cause| Some(cause.to_string()), |report| report?.1);
                    let why = why
                        .unwrap_or_else(|| "it still checks or downloads files, or does not run".to_owned());
                    late.push(format!("the follower of node {node} has not started yet: {why}"));
                    break;
                }
            }
        }
    }
    if late.is_empty() {
        return Ok(());
    }
    let advice = "the standby is promoted. Each follower starts by itself when it has the point";
    Err(ExitError::new(ExitReason::Unanswered, format!("{}\nholdfast: {advice}", late.join("\nholdfast: "))))
}

async fn cancel(target_args: &TargetArgs) -> Result<(), ExitError> {
    match target_args.open().await?.cancel(&Entropy::real()).await.map_err(target_error)? {
        true => say!("cancelled the promotion: the primary serves its clients again within seconds"),
        false => say!("no promotion is running"),
    }
    Ok(())
}

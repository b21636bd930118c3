//! Defines the commands for backups, snapshots and restores.

use std::{net::SocketAddr, path::PathBuf};

use clap::Subcommand;
use core_types::NodeId;

use super::{NodeArgs, QueryArgs, StartArgs, parse_ip_and_port};

/// Commands of `holdfast backup`.
#[derive(Debug, Subcommand)]
pub(crate) enum BackupCommand {
    /// Make a restore point of the whole cluster now, and then regularly.
    ///
    /// Returns when the first point is uploaded. The cluster continues if this command is interrupted, and after
    /// restarts. Repeat the command to get another point at once, or to change options. Options that you do not give
    /// keep their values, also after `backup stop`.
    Start(StartBackupArgs),
    /// Make no more restore points. The existing ones stay, and no longer expire.
    Stop(NodeArgs),
    /// List the restore points in a directory or a bucket. Needs no node.
    List {
        /// Directory, or s3://BUCKET/PREFIX.
        url: String,
        /// Print JSON.
        #[arg(long)]
        json: bool,
    },
    /// Read all restore points, and name each lost point and each damaged or missing file. Needs no node.
    ///
    /// Exits with 0 if all points are as they were uploaded, with 65 if some are not, and with 69 if the target does
    /// not answer. Finds forged files only with the master key. Only a restore finds damage that a file already had on
    /// the disk of its node.
    Verify {
        /// Directory, or s3://BUCKET/PREFIX.
        url: String,
        /// Read only the last point that is not later than this time, such as 2026-12-22T07:00Z.
        #[arg(long, value_name = "TIME", value_parser = parse_time)]
        at: Option<u64>,
        #[command(flatten)]
        trust_args: TrustArgs,
    },
}

/// Arguments that say which backups a command trusts.
#[derive(Debug, clap::Args)]
pub(crate) struct TrustArgs {
    /// Settings file of the node. If the backup is encrypted, the setting `encryption.key_file` names the master key.
    #[arg(long, value_name = "FILE")]
    pub(crate) config: Option<PathBuf>,
    /// Value of one setting, such as `--set encryption.key_file=FILE`. This option can be given several times.
    #[arg(long, value_name = "NAME=VALUE")]
    pub(crate) set: Vec<String>,
    /// File with another master key whose signatures are valid: an earlier key, or that of another node. This option
    /// can be given several times.
    #[arg(long, value_name = "FILE")]
    pub(crate) trust_key: Vec<PathBuf>,
    /// Accept points without a signature although a master key is set. Nodes without a master key and older versions
    /// make such points. Whoever can write to the backup can forge them.
    #[arg(long)]
    pub(crate) accept_unsigned: bool,
    /// Refuse the backups of other clusters than the one with this id. Use it if clusters share a master key.
    #[arg(long, value_name = "ID", value_parser = |text: &str| u128::from_str_radix(text, 16))]
    pub(crate) cluster: Option<u128>,
}

/// Arguments of `holdfast backup start`.
#[derive(Debug, clap::Args)]
pub(crate) struct StartBackupArgs {
    /// Empty directory that all nodes share, or s3://BUCKET/PREFIX. Other stores than AWS need
    /// ?endpoint=https://HOST:PORT at the end.
    ///
    /// Each node takes its credentials from AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, from ~/.aws/credentials, or
    /// from the role of its machine.
    pub(crate) url: String,
    /// Time between two restore points, such as 90s, 5m or 1h. At first, it is 1m.
    #[arg(long, value_name = "TIME", value_parser = parse_seconds)]
    pub(crate) every: Option<u64>,
    /// Age at which a restore point expires, such as 12h or 365d. At first, it is 30d. After a day, only one point an
    /// hour is kept, and after a week one a day.
    #[arg(long, value_name = "TIME", value_parser = parse_seconds)]
    pub(crate) keep: Option<u64>,
    /// Allow nodes without a master key to upload their files. Whoever can read the backup can then read all data and
    /// secrets of the cluster. --plaintext=false forbids this again.
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    pub(crate) plaintext: Option<bool>,
    /// Confirm a change that deletes restore points.
    #[arg(long)]
    pub(crate) yes: bool,
    #[command(flatten)]
    pub(crate) node_args: NodeArgs,
}

/// Arguments of `holdfast restore`.
#[derive(Debug, clap::Args)]
pub(crate) struct RestoreArgs {
    /// Directory with the backups, or s3://BUCKET/PREFIX.
    pub(crate) url: String,
    /// Restore the last point that is not later than this time, such as 2026-12-22T07:00Z. The default is the newest
    /// point.
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    pub(crate) at: Option<u64>,
    /// Restore only the files of this node, for a new cluster with as many nodes. Run the command once for each node.
    #[arg(long, value_name = "ID", requires = "at", value_parser = clap::value_parser!(u64).range(1..))]
    pub(crate) node: Option<u64>,
    /// Addresses of the listeners `node` in the new cluster, separated by commas. All nodes need the same list. The
    /// default is the old addresses.
    #[arg(long, value_name = "ID=IP:PORT", value_delimiter = ',', requires = "node", value_parser = parse_peer)]
    pub(crate) peers: Vec<(NodeId, SocketAddr)>,
    /// Number of this restore. Give another one if you restore the same point to the same addresses again, so that the
    /// nodes of the earlier restore are rejected. All nodes need the same number.
    #[arg(long, value_name = "N", default_value_t = 1, requires = "node")]
    pub(crate) attempt: u32,
    /// Restore only this keyspace, into the running cluster that --data-dir or --http names.
    #[arg(long, value_name = "NAME", requires = "new_name", conflicts_with = "node")]
    pub(crate) keyspace: Option<String>,
    /// Name of the restored keyspace, which must not exist yet.
    #[arg(long = "as", value_name = "NAME", requires = "keyspace")]
    pub(crate) new_name: Option<String>,
    /// Directory that holds the whole point while a keyspace is restored. The default is TMPDIR, or /tmp.
    #[arg(long, value_name = "DIR", requires = "keyspace")]
    pub(crate) work_dir: Option<PathBuf>,
    /// Also restore a point that is incomplete because too many nodes were down, or whose files were already damaged on
    /// the disk of their node. Also take an earlier point if the requested one is lost.
    #[arg(long)]
    pub(crate) accept_loss: bool,
    #[command(flatten)]
    pub(crate) trust_args: TrustArgs,
    #[command(flatten)]
    pub(crate) node_args: NodeArgs,
}

/// Commands of `holdfast snapshot`.
#[derive(Debug, Subcommand)]
pub(crate) enum SnapshotCommand {
    /// Save all data of a running node in its own data directory. The cluster must have only this node.
    ///
    /// The snapshot shares most files with the node. It takes space when the node's data changes.
    Save(NamedSnapshotArgs),
    /// List the snapshots of a running node.
    List(QueryArgs),
    /// Delete a snapshot of a running node. Its forks keep their data.
    Delete(NamedSnapshotArgs),
    /// Run a new, independent node with the data of a snapshot.
    ///
    /// --data-dir must be empty. Later, `holdfast start` runs this node again.
    Fork(Box<ForkArgs>),
}

/// Arguments of commands for one snapshot.
#[derive(Debug, clap::Args)]
pub(crate) struct NamedSnapshotArgs {
    /// Name of the snapshot: letters, digits, `_` and `-`.
    pub(crate) name: String,
    #[command(flatten)]
    pub(crate) node_args: NodeArgs,
}

/// Arguments of `holdfast snapshot fork`.
#[derive(Debug, clap::Args)]
pub(crate) struct ForkArgs {
    /// Name of the snapshot.
    #[arg(conflicts_with_all = ["in_memory", "join"])]
    pub(crate) name: String,
    /// Data directory that contains the snapshot. Its node may be running.
    #[arg(long, value_name = "DIR", default_value = "holdfast-data")]
    pub(crate) from: PathBuf,
    #[command(flatten)]
    pub(crate) start: StartArgs,
}

fn parse_time(text: &str) -> Result<u64, String> {
    backup::parse_time(text).map_err(|cause| cause.to_string())
}

fn parse_seconds(text: &str) -> Result<u64, String> {
    backup::parse_duration(text).map_err(|cause| cause.to_string())
}

fn parse_peer(text: &str) -> Result<(NodeId, SocketAddr), String> {
    let parts = text.split_once('=').and_then(|(id, address)| Some((NodeId(id.parse().ok()?), address)));
    let (id, address) = parts.ok_or("expected the id of a node and its address, such as 2=10.0.0.2:7071")?;
    Ok((id, parse_ip_and_port(address)?))
}

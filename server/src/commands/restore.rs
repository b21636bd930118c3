//! Implements `holdfast restore`.

mod keyspace;
mod merge;
mod source;
mod temporary_cluster;

use std::{
    collections::BTreeMap,
    net::SocketAddr,
    path::{Path, PathBuf},
};

use backup::{EmptyDirectory, format_time};
use core_types::NodeId;
use node::{NewCluster, PointDescription};
use runtime::{Disk, Entropy};
use serde_json::json;

use self::source::RestoreSource;
use super::{
    backup::{parse_time, target_error},
    common::{backup_trust::TrustArgs, node_args::NodeArgs},
};
use crate::{
    address::parse_ip_and_port,
    exit::{ExitError, ExitReason, unusable},
    report::{self, say},
};

type Peers = BTreeMap<NodeId, SocketAddr>;

/// Arguments of `holdfast restore`.
#[derive(Debug, clap::Args)]
pub(crate) struct RestoreArgs {
    /// Directory with the backups, or s3://BUCKET/PREFIX.
    url: String,
    /// Restore the last point that is not later than this time, such as 2026-12-22T07:00Z. The default is the newest
    /// point.
    #[arg(long, value_name = "TIME", value_parser = parse_time)]
    at: Option<u64>,
    /// Restore only the files of this node, for a new cluster with as many nodes. Run the command once for each node.
    #[arg(long, value_name = "ID", requires = "at", value_parser = clap::value_parser!(u64).range(1..))]
    node: Option<u64>,
    /// Addresses of the listeners `node` in the new cluster, separated by commas. All nodes need the same list. The
    /// default is the old addresses.
    #[arg(long, value_name = "ID=IP:PORT", value_delimiter = ',', requires = "node", value_parser = parse_peer)]
    peers: Vec<(NodeId, SocketAddr)>,
    /// Number of this restore. Give another one if you restore the same point to the same addresses again, so that the
    /// nodes of the earlier restore are rejected. All nodes need the same number.
    #[arg(long, value_name = "N", default_value_t = 1, requires = "node")]
    attempt: u32,
    /// Restore only this keyspace, into the running cluster that --data-dir or --http names.
    #[arg(long, value_name = "NAME", requires = "new_name", conflicts_with = "node")]
    keyspace: Option<String>,
    /// Name of the restored keyspace, which must not exist yet.
    #[arg(long = "as", value_name = "NAME", requires = "keyspace")]
    new_name: Option<String>,
    /// Directory that holds the whole point while a keyspace is restored. The default is TMPDIR, or /tmp.
    #[arg(long, value_name = "DIR", requires = "keyspace")]
    work_dir: Option<PathBuf>,
    /// Also restore a point that is incomplete because too many nodes were down or damaged, or whose files were
    /// already damaged on the disk of their node. Also take an earlier point if the requested one is lost.
    #[arg(long)]
    accept_loss: bool,
    #[command(flatten)]
    trust_args: TrustArgs,
    #[command(flatten)]
    node_args: NodeArgs,
}

pub(crate) fn restore(options: &RestoreArgs) -> Result<(), ExitError> {
    if options.node_args.http.is_some() && options.keyspace.is_none() {
        let why = "--http is only for --keyspace; a whole cluster is restored into an empty --data-dir";
        return Err(ExitError::new(ExitReason::Settings, why));
    }
    // The connections to a bucket belong to a runtime, so one runtime must last for the whole command.
    let runtime = runtime::task::runtime(runtime::task::cores()).map_err(crate::exit::system)?;
    let source = runtime.block_on(RestoreSource::open(options))?;
    let (point, data_dir) = (source.point.description(), options.node_args.data_dir());
    report::record(json!({ "point": format_time(point.time_ms) }));
    say!("restoring the point {} of cluster {:032x}", format_time(point.time_ms), source.point.cluster);
    if let Some((from, to)) = options.keyspace.as_ref().zip(options.new_name.as_ref()) {
        let work_dir = options.work_dir.clone().unwrap_or_else(std::env::temp_dir);
        return keyspace::restore_keyspace(&source, from, to, &work_dir, &options.node_args);
    }
    let is_alone = point.nodes.len() == 1 && point.absent_nodes.is_empty();
    match options.node.map(NodeId) {
        Some(node) if !point.nodes.contains_key(&node) => {
            let why =
                format!("this point has no files of node {node}, only of {}", names(point.nodes.keys()));
            return Err(ExitError::new(ExitReason::Data, why));
        }
        Some(node) if !is_alone => {
            let peers = choose_peers(point, &options.peers)?;
            let cluster = NewCluster { id: source.point.new_cluster_id(&peers, options.attempt), peers };
            runtime.block_on(restore_node(&source, node, data_dir, &cluster))?;
            report::say_text(&describe_member(point, node, data_dir, &cluster));
            return Ok(());
        }
        _ if is_alone => {
            let cluster = NewCluster { id: Entropy::real().uuid(), peers: Peers::new() };
            runtime.block_on(restore_node(&source, source.nodes()[0], data_dir, &cluster))?;
        }
        _ => runtime.block_on(merge::restore_as_one_node(&source, data_dir))?,
    }
    let data_dir = data_dir.display();
    say!(
        "{data_dir} now contains a new cluster of one node. Its backups are off. Start it:\n\n    \
         holdfast start --data-dir {data_dir}"
    );
    Ok(())
}

async fn restore_node(
    source: &RestoreSource,
    node: NodeId,
    data_dir: &Path,
    cluster: &NewCluster,
) -> Result<(), ExitError> {
    let disk = Disk::real(data_dir).map_err(unusable)?;
    let _lock = disk.lock().map_err(unusable)?;
    let origin = format!("node {node} of {:032x}", source.point.cluster);
    let download = EmptyDirectory::download(&disk, &origin, source.point.download(node, &disk));
    let directory = download.await.map_err(target_error)?;
    let all_dirs = if source.nodes().len() == 1 { std::slice::from_ref(&disk) } else { &[] };
    source.prepare_node(node, &disk, all_dirs, cluster).await?;
    Ok(directory.finish()?)
}

/// Returns the address of each node of the point: the given one, or the old one if no address is given.
fn choose_peers(point: &PointDescription, given: &[(NodeId, SocketAddr)]) -> Result<Peers, ExitError> {
    let mut peers: Peers = match given {
        [] => point.nodes.iter().filter_map(|(node, address)| Some((*node, (*address)?))).collect(),
        given => given.iter().copied().collect(),
    };
    // A node that was down at the point gets no files. It joins later, as a new node.
    peers.retain(|node, _| !point.absent_nodes.contains(node));
    let addresses: std::collections::BTreeSet<_> = peers.values().collect();
    let is_usable = |address: &&SocketAddr| address.port() != 0 && !address.ip().is_unspecified();
    if !peers.keys().eq(point.nodes.keys()) || addresses.into_iter().filter(is_usable).count() < peers.len() {
        let why = format!("--peers must give a different address for each of {}", names(point.nodes.keys()));
        return Err(ExitError::new(ExitReason::Settings, why));
    }
    Ok(peers)
}

/// Says what to do after one node of several was restored.
fn describe_member(point: &PointDescription, node: NodeId, data_dir: &Path, cluster: &NewCluster) -> String {
    let (data_dir, others) = (data_dir.display(), point.nodes.keys().filter(|other| **other != node));
    let mut text = format!(
        "{data_dir} now contains node {node} of the new cluster {:032x}. Its backups are off.\n\
         Restore {} with the same --at, --peers and --attempt. Start each node with its old --locality, and without --join:\n\n    \
         holdfast start --data-dir {data_dir} --listen node={}\n",
        cluster.id,
        names(others),
        cluster.peers[&node]
    );
    for absent in &point.absent_nodes {
        text += &format!(
            "\nNode {absent} took no part in this point. When the others run: holdfast replace {absent} --join …\n"
        );
    }
    text
}

/// Returns a text such as `the nodes 1, 3`.
fn names<'a>(nodes: impl Iterator<Item = &'a NodeId>) -> String {
    let nodes: Vec<String> = nodes.map(ToString::to_string).collect();
    format!("{} {}", if nodes.len() == 1 { "node" } else { "the nodes" }, nodes.join(", "))
}

fn parse_peer(text: &str) -> Result<(NodeId, SocketAddr), String> {
    let parts = text.split_once('=').and_then(|(id, address)| Some((NodeId(id.parse().ok()?), address)));
    let (id, address) = parts.ok_or("expected the id of a node and its address, such as 2=10.0.0.2:7071")?;
    Ok((id, parse_ip_and_port(address)?))
}

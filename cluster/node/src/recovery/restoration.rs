//! Turns the files of a restore point into a node of a new cluster. The file `RESTORED` records this.
//!
//! ```text
//! cluster <uuid, 32 hex digits>\n          id of the new cluster
//! point <microseconds since 1970>\n        time of the restore point
//! checksum <crc-32c of the lines above, 8 hex digits>\n
//! ```
//! The new cluster has another id and another secret, so its nodes and those of the old cluster reject each other. The
//! catalog takes the new id when the first restored node registers.

use std::{collections::BTreeMap, net::SocketAddr};

use api::Restoration;
use core_types::{Error, NodeId};
use runtime::Disk;
use sha2::{Digest, Sha256};

use crate::{
    NodeIdentity,
    identity::{self, damaged, field, unusable, with_checksum},
    load_identity, load_secret,
    recovery::quorum_loss::QuorumLossRecovery,
    save_identity, save_peers, save_secret,
};

pub(crate) const FILE: &str = "RESTORED";

/// The cluster that restored nodes form. All of them must get the same value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct NewCluster {
    /// Id of the cluster, which must differ from the old one.
    pub id: u128,
    /// Addresses at which the restored nodes will listen for each other.
    pub peers: BTreeMap<NodeId, SocketAddr>,
}

/// Makes the node in `disk` a member of `cluster`. The disk must contain the files of the restore point from the time
/// `point_us`. After an error, these files must be thrown away.
///
/// # Errors
/// If the files have another format, if they are damaged, or if the disk fails.
pub fn join_new_cluster(disk: &Disk, cluster: &NewCluster, point_us: u64) -> Result<(), Error> {
    let old = load_identity(disk)?.ok_or_else(|| Error::corrupt("the restore point contains no node"))?;
    if let Some(secret) = load_secret(disk)? {
        // Each node computes the same secret, without talking to the others.
        let secret = Sha256::new_with_prefix(secret).chain_update(cluster.id.to_le_bytes()).finalize();
        save_secret(disk, &secret.into())?;
    }
    let mut peers = cluster.peers.clone();
    peers.remove(&old.node);
    save_peers(disk, &peers)?;
    QuorumLossRecovery::load(disk, &old)?.pass_to(disk, cluster.id)?;
    disk.replace_atomically(FILE, print((cluster.id, point_us)).as_bytes()).map_err(unusable)?;
    save_identity(disk, NodeIdentity { cluster: cluster.id, ..old })
}

/// Reads the restoration that has created the node's cluster, if there was one. After a `recovery`, the node has another
/// cluster id. The restoration still counts then, because the catalog may not know of it yet.
pub(crate) fn load(
    disk: &Disk,
    identity: &NodeIdentity,
    recovery: &QuorumLossRecovery,
) -> Result<Option<Restoration>, Error> {
    let found = identity::read(disk, FILE, parse)?;
    let found = found.filter(|(cluster, _)| *cluster == identity.cluster || !recovery.from.is_empty());
    Ok(found.map(|(cluster, point_us)| Restoration { id: cluster as u64, point_us }))
}

fn print((cluster, point_us): (u128, u64)) -> String {
    with_checksum(format!("cluster {cluster:032x}\npoint {point_us}\n"))
}

pub(crate) fn parse(bytes: &[u8]) -> Result<(u128, u64), Error> {
    let mut lines = std::str::from_utf8(bytes).map_err(|_| damaged())?.lines();
    let cluster = u128::from_str_radix(field(lines.next(), "cluster")?, 16).map_err(|_| damaged())?;
    let parsed = (cluster, field(lines.next(), "point")?.parse().map_err(|_| damaged())?);
    if print(parsed).as_bytes() == bytes { Ok(parsed) } else { Err(damaged()) }
}

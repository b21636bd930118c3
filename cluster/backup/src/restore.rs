//! Chooses a restore point of a target, and downloads the files of its nodes.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::SocketAddr,
};

use core_types::{Error, ErrorKind, NodeId};
use node::PointDescription;
use runtime::{Disk, KEY_FILES};
use sha2::{Digest, Sha256};

use crate::{
    history::PointHistory,
    listing::{ListedPoint, is_ahead, read_part},
    mirror::Mirror,
    part::Part,
    piece::folder_of,
    signature::Trust,
    target::Target,
};

/// A restore point whose parts were read and checked.
pub struct RestorePoint {
    target: Target,
    /// Id of the cluster that has made the point.
    pub cluster: u128,
    description: PointDescription,
    parts: BTreeMap<NodeId, Part>,
    /// Time of the last complete point before this one, in milliseconds since 1970.
    pub earlier_complete_ms: Option<u64>,
    /// Names the lost points between this one and the requested time, and the reasons why some may be lost.
    pub losses: Vec<String>,
    /// Number of points in the same period whose upload has not ended.
    pub unfinished: usize,
}

impl RestorePoint {
    /// Reads the last point that is not later than `at_ms`, in milliseconds since 1970. `None` stands for the newest
    /// point.
    ///
    /// # Errors
    /// `NotFound` if there is no such point, `Corrupt` if a part is damaged or not trusted, `Conflict` if it has
    /// another master key, and `Unsupported` if its files have another format. Otherwise an error of the target.
    pub async fn find(target: &Target, at_ms: Option<u64>, trust: &Trust) -> Result<RestorePoint, Error> {
        let (history, at_ms) = (PointHistory::read(target, trust).await?, at_ms.unwrap_or(u64::MAX));
        let (cluster, points, listed) = (history.cluster, &history.listed, history.choose(at_ms)?);
        let (description, parts) = read_parts(target, cluster, listed, trust).await?;
        let earlier_complete_ms =
            points.iter().rfind(|it| it.time_ms < listed.time_ms && it.is_whole()).map(|it| it.time_ms);
        let passed_ms = listed.time_ms + 1..=at_ms;
        let (unfinished, losses) = (history.count_unfinished(&passed_ms), history.losses(passed_ms).await?);
        Ok(RestorePoint {
            target: target.clone(),
            cluster,
            description,
            parts,
            earlier_complete_ms,
            losses,
            unfinished,
        })
    }

    /// Returns whether the point is from the future, as seen at the time `now_ms`. It may then not be the newest one.
    pub fn is_ahead_of(&self, now_ms: u64) -> bool {
        is_ahead(self.description.time_ms, now_ms)
    }

    /// Returns the time and the nodes of the point.
    pub fn description(&self) -> &PointDescription {
        &self.description
    }

    /// Returns the id for the cluster whose nodes are restored from this point, at these addresses. Each of them
    /// computes the same id. `attempt` distinguishes clusters that would otherwise be the same.
    pub fn new_cluster_id(&self, peers: &BTreeMap<NodeId, SocketAddr>, attempt: u32) -> u128 {
        new_cluster_id(self.cluster, self.description.time_ms, peers, attempt)
    }

    /// Downloads only the files with the data keys of a node. The disk stays empty if the node was not encrypted.
    pub async fn download_keys(&self, node: NodeId, disk: &Disk) -> Result<(), Error> {
        let files = self.part(node)?.files_where(|name| KEY_FILES.contains(&name));
        Mirror::new(disk, node).update(&self.target, &files).await
    }

    /// Downloads all files of a node into a directory, and makes them durable. Keeps the pieces that an earlier
    /// download has left. The files still have the identity of the old node: see [`node::join_new_cluster`].
    ///
    /// # Errors
    /// `NotFound` or `Corrupt` with the name of a piece that is missing or damaged. Otherwise an error of the target or
    /// of the disk.
    pub async fn download(&self, node: NodeId, disk: &Disk) -> Result<(), Error> {
        let mut mirror = Mirror::new(disk, node);
        let files = mirror.files_of(&self.target, self.part(node)?).await?;
        // This check comes first, because the download may take hours.
        let stored: BTreeSet<String> = self.target.list(&folder_of(node)).await?.into_iter().collect();
        if let Some(piece) =
            files.values().flat_map(|file| file.pieces()).find(|piece| !stored.contains(&piece.name))
        {
            // The read decides whether the piece is missing. If a directory target was copied to a bucket, the pieces
            // of chunks are in other folders than the listed one.
            piece.read(&self.target, node).await.map_err(|error| match error.kind {
                ErrorKind::NotFound => Error::not_found(format!("{} is missing", piece.path(node))),
                _ => error,
            })?;
        }
        mirror.update(&self.target, &files).await
    }

    fn part(&self, node: NodeId) -> Result<&Part, Error> {
        self.parts
            .get(&node)
            .ok_or_else(|| Error::not_found(format!("the restore point has no files of node {node}")))
    }
}

/// Downloads the parts of an uploaded point, and checks that they fit together. Returns those that `trust` covers.
pub(crate) async fn read_parts(
    target: &Target,
    cluster: u128,
    listed: &ListedPoint,
    trust: &Trust,
) -> Result<(PointDescription, BTreeMap<NodeId, Part>), Error> {
    let (mut parts, mut description) = (BTreeMap::new(), None);
    for (node, path) in &listed.parts {
        let is_restored = trust.only_node.is_none_or(|only| only == *node);
        let trust = if is_restored { trust } else { &Trust::default() };
        let part = read_part(target, cluster, path, trust).await?;
        let is_same = *description.get_or_insert_with(|| part.point.clone()) == part.point;
        if !is_same || !part.point.nodes.keys().eq(listed.parts.keys()) {
            return Err(Error::corrupt(format!("{path} does not fit the other parts of its restore point")));
        }
        part.check_format()?;
        parts.extend(is_restored.then_some((*node, part)));
    }
    Ok((description.unwrap_or_default(), parts))
}

/// Implements [`RestorePoint::new_cluster_id`], for the point of the cluster `old` with the time `point_ms`.
pub(crate) fn new_cluster_id(
    old: u128,
    point_ms: u64,
    peers: &BTreeMap<NodeId, SocketAddr>,
    attempt: u32,
) -> u128 {
    let peers: String = peers.iter().map(|(node, address)| format!(" {node}={address}")).collect();
    let hash = Sha256::digest(format!("{old} {point_ms} {attempt}{peers}"));
    hash.iter().take(16).fold(0, |id, byte| id << 8 | u128::from(*byte))
}

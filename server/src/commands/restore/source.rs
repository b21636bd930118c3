//! Opens the restore point that `holdfast restore` reads, and restores its nodes.

use backup::{RestorePoint, format_time};
use core_types::NodeId;
use node::{Finding, NewCluster, PointDescription};
use runtime::{Clock, Disk, DiskKeys, Entropy, MasterKey};

use super::RestoreArgs;
use crate::{
    commands::{
        backup::{open_target, target_error},
        common::backup_trust,
    },
    data_directory,
    exit::{ExitError, ExitReason, unusable},
    settings::Settings,
};

/// Maximum number of faults that are printed for one node, and of lost points.
const PRINTED_FAULTS_MAX: usize = 10;

/// A restore point, with the master key for its files.
pub(crate) struct RestoreSource {
    pub(super) point: RestorePoint,
    settings: Settings,
    master_key: Option<MasterKey>,
    accepts_loss: bool,
}

/// Reports the points between `point` and the requested time. Fails if some are lost, unless the operator accepts this.
fn check_passed_points(point: &RestorePoint, accepts_loss: bool) -> Result<(), ExitError> {
    if point.unfinished > 0 {
        eprintln!(
            "holdfast: passing over {} later restore points whose upload is unfinished",
            point.unfinished
        );
    }
    let hidden = point.losses.len().saturating_sub(PRINTED_FAULTS_MAX);
    point.losses[hidden..].iter().for_each(|loss| eprintln!("holdfast: {loss}"));
    if hidden > 0 {
        eprintln!("holdfast: `holdfast backup verify` names {hidden} more lost points");
    }
    if point.losses.is_empty() || accepts_loss {
        return Ok(());
    }
    let time = format_time(point.description().time_ms);
    let why = format!(
        "the last point that is left before the requested time is older. Restore it with --at {time}"
    );
    Err(ExitError::new(ExitReason::Data, why))
}

impl RestoreSource {
    /// Chooses the point. Checks that it is complete, and that the master key fits the nodes that will be restored.
    pub(super) async fn open(options: &RestoreArgs) -> Result<RestoreSource, ExitError> {
        let (settings, master_key, mut trust) = backup_trust::read(&options.trust_args).await?;
        trust.only_node = options.node.map(NodeId);
        let target = open_target(&options.url).await.map_err(target_error)?;
        let point = RestorePoint::find(&target, options.at, &trust).await.map_err(target_error)?;
        let PointDescription { time_ms, gaps, .. } = point.description();
        if options.at.is_none() && point.is_ahead_of(Clock::real().wall_millis()) {
            let time = format_time(*time_ms);
            let why = format!(
                "the last restore point has the time {time}, which is in the future: choose one with --at"
            );
            return Err(ExitError::new(ExitReason::Data, why));
        }
        check_passed_points(&point, options.accept_loss)?;
        if !gaps.is_empty() && !options.accept_loss {
            let earlier = point.earlier_complete_ms.map(format_time);
            let earlier = earlier
                .map(|time| format!(", or the last complete one with --at {time}"))
                .unwrap_or_default();
            let why = format!(
                "the restore point {} is incomplete, because nodes were down or had damaged files: {} may lack \
                 acknowledged writes. Restore it with --accept-loss{earlier}",
                format_time(*time_ms),
                gaps.join(", ")
            );
            return Err(ExitError::new(ExitReason::Data, why));
        }
        let source = RestoreSource { point, settings, master_key, accepts_loss: options.accept_loss };
        for node in source.nodes().into_iter().filter(|node| options.node.is_none_or(|only| only == node.0)) {
            let keys = Disk::in_memory();
            source.point.download_keys(node, &keys).await.map_err(target_error)?;
            source.decrypted(&keys, node)?;
        }
        Ok(source)
    }

    /// Returns the nodes whose files the point contains.
    pub(crate) fn nodes(&self) -> Vec<NodeId> {
        self.point.description().nodes.keys().copied().collect()
    }

    pub(crate) fn settings(&self) -> &Settings {
        &self.settings
    }

    /// Checks the downloaded files of a node in the directory `dir`, and makes the node a member of `cluster`. Returns
    /// a disk that decrypts the files in `dir`. The caller must lock `dir`, and empty it after an error.
    pub(crate) async fn prepare_node(
        &self,
        node: NodeId,
        dir: &Disk,
        cluster: &NewCluster,
    ) -> Result<Disk, ExitError> {
        let disk = self.decrypted(dir, node)?;
        self.check_files(node, &disk).await?;
        node::join_new_cluster(&disk, cluster, self.point.description().time_ms.saturating_mul(1_000))?;
        Ok(disk)
    }

    /// Checks the files' own checksums, as `holdfast verify` does. The checksums of the pieces cannot reveal damage
    /// that a file already had when the node uploaded it.
    async fn check_files(&self, node: NodeId, disk: &Disk) -> Result<(), ExitError> {
        // Missing chunks count as faults only if the point has a single node. In a complete point with several nodes,
        // another node has each chunk that this one lacks.
        let is_alone = self.nodes().len() == 1;
        let own = disk.clone();
        let verify = move || {
            let mut lines = String::new();
            let mut left = PRINTED_FAULTS_MAX;
            let verified = node::verify(&own, &mut |finding| {
                if left > 0 && matches!(finding, Finding::Fault { .. }) {
                    lines += &format!("\n    {finding}");
                    left -= 1;
                }
            })?;
            Ok((verified.faults - if is_alone { 0 } else { verified.missing_chunks }, lines))
        };
        let (faults, lines) = backup::on_disk(disk, verify).await?;
        if faults == 0 {
            return Ok(());
        }
        let damage = format!("the files of node {node} had {faults} faults when they were uploaded:{lines}");
        if self.accepts_loss {
            eprintln!(
                "holdfast: {damage}\nholdfast: continuing with the damaged files, because of --accept-loss"
            );
            return Ok(());
        }
        let advice = "choose an earlier point with --at, or restore the damaged files as they are with \
                      --accept-loss. Merging nodes and --keyspace fail if they need a damaged block; --node does not";
        Err(ExitError::new(ExitReason::Data, format!("{damage}\nholdfast: {advice}")))
    }

    /// Returns a disk that shows the decrypted files of a node.
    fn decrypted(&self, disk: &Disk, node: NodeId) -> Result<Disk, ExitError> {
        if !DiskKeys::exist(disk) {
            return Ok(disk.clone());
        }
        let place = format!("the backup of node {node}");
        let master_key =
            self.master_key.as_ref().ok_or_else(|| data_directory::missing_master_key(&place))?;
        let keys = DiskKeys::open(disk, master_key, &Entropy::real()).map_err(|error| match error {
            runtime::DiskError::WrongMasterKey { .. } => runtime::DiskError::WrongMasterKey { path: place },
            error => error,
        });
        Ok(disk.encrypted(keys.map_err(unusable)?))
    }
}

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
    ///
    /// `all_dirs` has the directories of all nodes of the point, or is empty if other machines restore some of them.
    pub(crate) async fn prepare_node(
        &self,
        node: NodeId,
        dir: &Disk,
        all_dirs: &[Disk],
        cluster: &NewCluster,
    ) -> Result<Disk, ExitError> {
        let disk = self.decrypted(dir, node)?;
        self.check_files(node, &disk, all_dirs.to_vec()).await?;
        node::join_new_cluster(&disk, cluster, self.point.description().time_ms.saturating_mul(1_000))?;
        Ok(disk)
    }

    /// Checks the files' own checksums, as `holdfast verify` does. The checksums of the pieces cannot reveal damage
    /// that a file already had when the node uploaded it.
    async fn check_files(&self, node: NodeId, disk: &Disk, all_dirs: Vec<Disk>) -> Result<(), ExitError> {
        let own = disk.clone();
        let verify = move || {
            // The node fetches a missing chunk after its start, if another node has it.
            let may_fetch = |file: &str| {
                let has = |dir: &Disk| dir.open(file).is_ok();
                file.starts_with(node::CHUNK_FOLDER)
                    && !has(own.below())
                    && (all_dirs.is_empty() || all_dirs.iter().any(has))
            };
            let (mut lines, mut fetched) = (Vec::new(), 0);
            let verified = node::verify(&own, &mut |finding| match &finding {
                Finding::Fault { file, .. } if may_fetch(file) => fetched += 1,
                Finding::Fault { .. } | Finding::Unchecked(_) if lines.len() < PRINTED_FAULTS_MAX => {
                    lines.push(format!("\n    {finding}"));
                }
                _ => {}
            })?;
            if fetched > 0 && all_dirs.is_empty() {
                eprintln!(
                    "holdfast: node {node} lacks {fetched} chunks, and will fetch them from the other nodes. \
                     `holdfast status` then names the objects whose chunks no node has"
                );
            }
            Ok((verified.faults - fetched, lines.concat()))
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

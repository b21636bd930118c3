//! Chooses an uploaded restore point, and replaces the cluster by the one that is restored from it.

use backup::{RestorePoint, Trust, list_points};
use core_types::{Error, NodeId};
use node::NewCluster;

use super::{Moment, RestorePoints, at_once};
use crate::{
    coverage::CoveragePoint,
    hosts::CrashKind,
    run::Simulation,
    simulated_node::{SimulatedNode, open_disk},
};

/// A point of a seed's first run, which its second run restores.
pub(crate) struct Rollback {
    pub(super) moment: Moment,
    point: RestorePoint,
}

impl<N: SimulatedNode> Simulation<N> {
    /// Chooses one of the complete points that this run has uploaded, if there is one.
    pub(crate) fn choose_rollback(&self) -> Result<Option<Rollback>, Error> {
        let RestorePoints { target, moments, .. } = &self.points;
        let listed = at_once(list_points(target))?;
        let complete = listed.iter().filter(|point| point.is_whole());
        let choices: Vec<_> =
            complete.filter_map(|point| Some((point.time_ms, (*moments.get(&point.time_ms)?)?))).collect();
        let chosen = choices.get(self.entropy.below(choices.len().max(1) as u64) as usize);
        let Some(&(time_ms, moment)) = chosen else { return Ok(None) };
        Ok(Some(Rollback {
            moment,
            point: at_once(RestorePoint::find(target, Some(time_ms), &Trust::default()))?,
        }))
    }

    /// Cuts the power of all hosts, and gives them new disks with the files of the point.
    pub(super) fn roll_back(&mut self, Rollback { moment, point }: &Rollback) {
        if moment.trace_hash != self.trace.hash() {
            return self.violated("two runs of this seed differ before the restore point".to_owned());
        }
        let description = point.description();
        self.trace.note(self.now_us, "rollback", &[], || format!("The cluster is restored: {description:?}"));
        self.probes.sometimes(CoveragePoint::PointRestored, true);
        self.probes.sometimes(CoveragePoint::EncryptedPointRestored, self.plan.is_encrypted);
        (0..self.hosts.len()).for_each(|host| self.crash(host, CrashKind::PowerCut));
        // The new cluster has another secret, so it gets no messages of the old one.
        self.drop_messages();
        let cluster = NewCluster { id: self.entropy.uuid(), peers: [].into() };
        self.points = RestorePoints { is_registering: true, ..RestorePoints::of_cluster(cluster.id, None) };
        let limit_us = self.absence_us(1_000_000);
        for host in 0..self.hosts.len() {
            let id = NodeId(self.hosts[host].id);
            if !description.nodes.contains_key(&id) {
                self.probes.sometimes(CoveragePoint::RestoredWithoutNode, true);
                self.renew(host);
            } else if let Err(error) = self.restore_disk(host, point, &cluster) {
                self.violated(format!("node {id} cannot be restored: {error}"));
            }
            self.boot_within(host, limit_us);
        }
    }

    fn restore_disk(&mut self, host: usize, point: &RestorePoint, cluster: &NewCluster) -> Result<(), Error> {
        self.new_disk(host);
        let host = &self.hosts[host];
        at_once(point.download(NodeId(host.id), &host.disk))?;
        let disk = open_disk(&host.disk, self.plan.master_key().as_ref(), &self.entropy)?;
        node::join_new_cluster(&disk, cluster, point.description().time_ms * 1_000)?;
        // The restore has promised that its files are durable.
        host.sim.crash();
        Ok(())
    }

    /// Lets a random restored node repeat its registration, until the catalog has the id of the new cluster.
    pub(crate) fn register_restored_nodes(&mut self) {
        if !self.points.is_registering {
            return;
        }
        let Some(host) = self.any_running_host() else { return };
        self.touch(host);
        let Some(node) = self.hosts[host].node.as_ref().and_then(N::as_manual) else { return };
        let cluster = node.store().catalog.cluster();
        if cluster.id == self.points.cluster {
            self.points.is_registering = false;
        } else if cluster.remaining_nodes().any(|known| known.id == node.identity().node) {
            node.register_again(self.plan.addresses());
            self.schedule_event_loop(host);
        }
    }
}

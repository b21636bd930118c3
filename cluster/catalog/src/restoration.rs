//! Applies the commands for backups: sets their schedule, and turns the catalog of a restore point into that of a new
//! cluster.

use std::net::{IpAddr, Ipv4Addr};

use api::{BackupSchedule, NodeDescriptor, Restoration, StateChanges};
use core_types::Error;

use crate::{
    durable_state,
    state::{CatalogState, check_name_length},
};

/// Address of all listeners of a restored node, until it has registered. Its old addresses may still lead to the old
/// cluster. The listeners keep their entries, because these also say which data a node takes.
pub(crate) const NO_ADDRESS: (IpAddr, u16) = (IpAddr::V4(Ipv4Addr::UNSPECIFIED), 0);

/// Time from which the first leader epochs of restored clusters count, in seconds since 1970: the start of 2026.
const EPOCH_ORIGIN_S: u64 = 1_767_225_600;
/// Highest first leader epoch that a clock can cause. The rest of the range stays for elections.
const MAX_EPOCH_BY_TIME: u64 = 2_000_000_000;
/// Minimum distance between the first leader epochs of a cluster and of one that is restored from it. It counts if a
/// clock is behind, and covers the 1,000 terms that a partition skips when most of its replicas are lost.
const MIN_EPOCH_JUMP: i32 = 2000;

/// Returns the first leader epoch of a cluster that is restored at `time_ms`. `before` is that of the restore point.
///
/// The epoch grows by one each second, and partitions elect leaders less often than that. So it also exceeds the epochs
/// of clusters that were restored from the same point before.
fn first_leader_epoch(before: i32, time_ms: u64) -> i32 {
    let by_time = (time_ms / 1000).saturating_sub(EPOCH_ORIGIN_S).min(MAX_EPOCH_BY_TIME) as i32;
    by_time.max(before.saturating_add(MIN_EPOCH_JUMP))
}

impl CatalogState {
    /// Sets the schedule of backups, or stops them. The target of a schedule belongs to the cluster `cluster`.
    pub(crate) fn set_backup(
        &mut self,
        cluster: u128,
        schedule: Option<BackupSchedule>,
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        if cluster != self.cluster {
            return Err(Error::busy("the cluster has changed its id; try again"));
        }
        schedule.iter().try_for_each(|schedule| check_name_length(&schedule.url))?;
        match schedule {
            Some(schedule) => (self.backup, self.stopped_backup) = (Some(schedule), None),
            None => self.stop_backup(),
        }
        durable_state::put_counters(self, changes);
        Ok(())
    }

    /// Stops the backups, and keeps their options for the next start.
    pub(crate) fn stop_backup(&mut self) {
        self.stopped_backup = self.backup.take().or(self.stopped_backup.take());
    }

    /// Registers a node of a restored cluster. If the catalog does not know the restoration yet, it takes the new id
    /// and forgets what would lead to the old cluster: addresses and announced nodes. Its backups stop.
    /// The leader epochs of partitions then jump ahead of those of the old cluster.
    ///
    /// If `cluster` is not the cluster of the restoration, the node continues alone (`holdfast repair quorum-loss`).
    pub(crate) fn register_restored(
        &mut self,
        cluster: u128,
        restoration: Restoration,
        time_ms: u64,
        node: NodeDescriptor,
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        if self.restoration != Some(restoration) {
            self.restoration = Some(restoration);
            self.stop_backup();
            // After the loss of a majority, the ids differ. `register` then sets the id, and removes the other nodes.
            if cluster as u64 == restoration.id {
                self.cluster = cluster;
            }
            self.first_leader_epoch = Some(first_leader_epoch(self.first_leader_epoch.unwrap_or(0), time_ms));
            durable_state::put_counters(self, changes);
            self.withdraw_announcements(changes);
            for mut known in self.nodes.clone() {
                known.addresses.values_mut().for_each(|address| *address = NO_ADDRESS);
                self.put_node(known, changes);
            }
        }
        self.register(cluster, self.cluster_name.clone(), node, changes)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use api::NodeState;
    use core_types::NodeId;

    use super::*;
    use crate::{join, testing};

    fn node(id: usize, port: u16) -> NodeDescriptor {
        NodeDescriptor {
            addresses: [(join::NODE_LISTENER.to_owned(), (Ipv4Addr::LOCALHOST.into(), port))].into(),
            ..testing::cluster(&[NodeState::Active; 2]).nodes[id - 1].clone()
        }
    }

    /// Returns the catalog of the cluster 5, which has two nodes.
    fn old_catalog(changes: &mut StateChanges) -> CatalogState {
        let mut state = CatalogState::default();
        state.register(5, "c".to_owned(), node(1, 1), changes).unwrap();
        state.join(node(2, 2), None, changes).unwrap();
        state.register(5, "c".to_owned(), node(2, 2), changes).unwrap();
        state
    }

    #[test]
    fn a_restored_node_that_continues_alone_jumps_ahead_once_and_removes_the_others() {
        for has_registered_before in [false, true] {
            let (changes, restoration) = (&mut StateChanges::new(), Restoration { id: 6, point_us: 7 });
            let mut state = old_catalog(changes);
            if has_registered_before {
                state.register_restored(6, restoration, at(50_000), node(2, 22), changes).unwrap();
            }
            state.register_restored(8, restoration, at(50_000), node(2, 22), changes).unwrap();
            let cluster = state.cluster(NodeId(2));
            assert_eq!(
                (cluster.id, cluster.restoration, cluster.members().count()),
                (8, Some(restoration), 1)
            );
            assert_eq!(state.first_leader_epoch, Some(50_000));
        }
    }

    #[test]
    fn the_first_restored_node_makes_the_catalog_that_of_a_new_cluster() {
        let changes = &mut StateChanges::new();
        let mut state = old_catalog(changes);
        let schedule = BackupSchedule {
            url: "/b".into(),
            every_s: 1,
            keep_s: 1,
            allows_plaintext: true,
            has_standby: false,
            started_us: 1,
        };
        assert!(state.set_backup(6, Some(schedule.clone()), changes).is_err());
        state.set_backup(5, Some(schedule), changes).unwrap();

        let restoration = Restoration { id: 6, point_us: 7 };
        let ports = |state: &CatalogState| {
            state.nodes.iter().map(|it| Some(join::address_of(it)?.port())).collect::<Vec<_>>()
        };
        assert_eq!(state.first_leader_epoch, None);
        state.register_restored(6, restoration, at(50_000), node(2, 22), changes).unwrap();
        assert_eq!(ports(&state), [None, Some(22)]);
        state.register_restored(6, restoration, at(60_000), node(1, 11), changes).unwrap();
        assert_eq!(ports(&state), [Some(11), Some(22)]);
        let cluster = state.cluster(NodeId(1));
        assert_eq!(cluster.members().count(), 2);
        assert_eq!((cluster.id, cluster.restoration, cluster.backup), (6, Some(restoration), None));
        assert_eq!(cluster.stopped_backup.map(|schedule| schedule.keep_s), Some(1));
        assert_eq!(state.first_leader_epoch, Some(50_000), "only the first node counts");
    }

    /// Returns the time that is this number of seconds after the origin of the epochs.
    fn at(seconds: u64) -> u64 {
        (EPOCH_ORIGIN_S + seconds) * 1000
    }

    #[test]
    fn leader_epochs_jump_with_each_restoration_whatever_the_clock_says() {
        assert_eq!(first_leader_epoch(0, at(50_000)), 50_000);
        assert_eq!(first_leader_epoch(0, at(50_060)), 50_060, "the same point again");
        assert_eq!(first_leader_epoch(50_000, at(90_000)), 90_000);
        assert_eq!(first_leader_epoch(50_000, 0), 50_000 + MIN_EPOCH_JUMP);
        let highest = first_leader_epoch(0, u64::MAX);
        assert_eq!(first_leader_epoch(highest, u64::MAX), highest + MIN_EPOCH_JUMP);
        assert_eq!(first_leader_epoch(i32::MAX, 0), i32::MAX);
    }
}

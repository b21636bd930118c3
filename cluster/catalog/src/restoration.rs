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
        self.backup = schedule;
        durable_state::put_counters(self, changes);
        Ok(())
    }

    /// Registers a node of a restored cluster. If the catalog still has the id of the old cluster, it takes the new id
    /// and forgets what would lead to the old cluster: addresses, announced nodes, and the target of its backups.
    pub(crate) fn register_restored(
        &mut self,
        cluster: u128,
        restoration: Restoration,
        node: NodeDescriptor,
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        if cluster != self.cluster {
            (self.cluster, self.restoration, self.backup) = (cluster, Some(restoration), None);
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

    #[test]
    fn the_first_restored_node_makes_the_catalog_that_of_a_new_cluster() {
        let (mut state, changes) = (CatalogState::default(), &mut StateChanges::new());
        let node = |id: usize, port| NodeDescriptor {
            addresses: [(join::NODE_LISTENER.to_owned(), (Ipv4Addr::LOCALHOST.into(), port))].into(),
            ..testing::cluster(&[NodeState::Active; 2]).nodes[id - 1].clone()
        };
        state.register(5, "c".to_owned(), node(1, 1), changes).unwrap();
        state.join(node(2, 2), None, changes).unwrap();
        state.register(5, "c".to_owned(), node(2, 2), changes).unwrap();
        let schedule =
            BackupSchedule { url: "/b".into(), every_s: 1, keep_s: 1, allows_plaintext: true, started_us: 1 };
        assert!(state.set_backup(6, Some(schedule.clone()), changes).is_err());
        state.set_backup(5, Some(schedule), changes).unwrap();

        let restoration = Restoration { id: 6, point_us: 7 };
        let ports = |state: &CatalogState| {
            state.nodes.iter().map(|it| Some(join::address_of(it)?.port())).collect::<Vec<_>>()
        };
        state.register_restored(6, restoration, node(2, 22), changes).unwrap();
        assert_eq!(ports(&state), [None, Some(22)]);
        state.register_restored(6, restoration, node(1, 11), changes).unwrap();
        assert_eq!(ports(&state), [Some(11), Some(22)]);
        let cluster = state.cluster(NodeId(1));
        assert_eq!(cluster.members().count(), 2);
        assert_eq!((cluster.id, cluster.restoration, cluster.backup), (6, Some(restoration), None));
    }
}

//! Creates and changes the volumes of objects in the catalog's state.

use api::{ReplicaMoves, ReplicaSet, StateChanges};
use core_types::{Error, GroupId, NodeId};

use crate::{durable_state, state::CatalogState};

impl CatalogState {
    /// Applies [`CatalogCommand::AddVolumes`](crate::CatalogCommand::AddVolumes).
    pub(crate) fn add_volumes(
        &mut self,
        existing: usize,
        replicas: Vec<Vec<NodeId>>,
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        if self.volumes.len() == existing {
            replicas.iter().try_for_each(|replicas| self.check_replicas(replicas))?;
            let volume = |(number, replicas)| ReplicaSet {
                group: GroupId(number),
                replicas,
                moves: ReplicaMoves::default(),
            };
            let added = (existing as u64..).zip(replicas).map(volume);
            self.put_volumes(self.volumes.iter().cloned().chain(added).collect(), changes);
        }
        Ok(())
    }

    /// Replaces the volumes. Writes nothing if they are the same as before.
    pub(crate) fn put_volumes(&mut self, volumes: Vec<ReplicaSet>, changes: &mut StateChanges) {
        if *self.volumes != *volumes {
            self.volumes = volumes.into();
            durable_state::put_volumes(self, changes);
        }
    }
}

//! Creates and changes the volumes of objects in the catalog's state.

use api::{ReplicaMoves, ReplicaSet, StateChanges};
use core_types::{Error, GroupId, NodeId};

use crate::{durable_state, state::CatalogState};

impl CatalogState {
    /// Applies [`CatalogCommand::CreateVolumes`](crate::CatalogCommand::CreateVolumes).
    pub(crate) fn create_volumes(
        &mut self,
        replicas: Vec<Vec<NodeId>>,
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        if self.volumes.is_empty() {
            replicas.iter().try_for_each(|replicas| self.check_replicas(replicas))?;
            let volume = |(number, replicas)| ReplicaSet {
                group: GroupId(number),
                replicas,
                moves: ReplicaMoves::default(),
            };
            self.put_volumes((0..).zip(replicas).map(volume).collect(), changes);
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

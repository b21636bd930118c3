//! Creates and changes the replica sets of ranges in the catalog's state. The first range knows which keys each one has.

use api::{ReplicaMoves, ReplicaSet, StateChanges};
use core_types::{Error, NodeId};

use crate::{durable_state, state::CatalogState};

impl CatalogState {
    /// Applies [`CatalogCommand::CreateRange`](crate::CatalogCommand::CreateRange).
    pub(crate) fn create_range(
        &mut self,
        number: u32,
        replicas: Vec<NodeId>,
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        if number as usize <= self.ranges.len() {
            return Ok(());
        }
        if number as usize > ReplicaSet::MAX_RANGES.min(self.ranges.len() + 1) {
            return Err(Error::invalid(format!(
                "a cluster may have at most {} ranges",
                ReplicaSet::MAX_RANGES + 1
            )));
        }
        self.check_replicas(&replicas)?;
        let range = ReplicaSet {
            group: ReplicaSet::group_of_range(number),
            replicas,
            moves: ReplicaMoves::default(),
        };
        self.put_ranges([&self.ranges[..], &[range]].concat(), changes);
        Ok(())
    }

    /// Applies [`CatalogCommand::AcceptLostRanges`](crate::CatalogCommand::AcceptLostRanges).
    pub(crate) fn accept_lost_ranges(&mut self, changes: &mut StateChanges) {
        let mut ranges = self.ranges.to_vec();
        ranges.iter_mut().for_each(|range| range.moves.is_lost = false);
        self.put_ranges(ranges, changes);
    }

    /// Replaces the ranges. Writes nothing if they are the same as before.
    pub(crate) fn put_ranges(&mut self, ranges: Vec<ReplicaSet>, changes: &mut StateChanges) {
        if *self.ranges != *ranges {
            self.ranges = ranges.into();
            durable_state::put_ranges(self, changes);
        }
    }
}

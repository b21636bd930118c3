//! Creates and changes the replica sets of ranges in the catalog's state. The first range of a store knows which keys each one has.

use api::{RangeStore, ReplicaMoves, ReplicaSet, StateChanges, VersionRange};
use core_types::{Error, NodeId};

use crate::{cluster_settings::SWEEPS, durable_state, state::CatalogState};

/// The limit that nodes of release 0.1.0 have instead of [`ReplicaSet::MAX_RANGES`].
const MAX_RANGES_OF_FIRST_RELEASE: usize = 4_095;

impl CatalogState {
    /// Applies [`CatalogCommand::CreateRange`](crate::CatalogCommand::CreateRange).
    pub(crate) fn create_range(
        &mut self,
        store: RangeStore,
        number: u32,
        replicas: Vec<NodeId>,
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        if number as usize <= self.ranges.len() {
            return Ok(());
        }
        let max = if self.has_first_release() { MAX_RANGES_OF_FIRST_RELEASE } else { ReplicaSet::MAX_RANGES };
        if number as usize > max.min(self.ranges.len() + 1) {
            return Err(Error::invalid(format!("a cluster may have at most {} ranges", max + 1)));
        }
        self.check_replicas(&replicas)?;
        let range =
            ReplicaSet { group: store.group_of_range(number), replicas, moves: ReplicaMoves::default() };
        self.put_ranges([&self.ranges[..], &[range]].concat(), changes);
        Ok(())
    }

    /// Lets the ranges of a store serve again that have lost most of their replicas.
    pub(crate) fn accept_lost_ranges(
        &mut self,
        store: RangeStore,
        changes: &mut StateChanges,
    ) -> Result<(), Error> {
        let mut ranges = self.ranges.to_vec();
        ranges.iter_mut().filter(|range| store.has(range)).for_each(|range| range.moves.is_lost = false);
        // The index may have lost the records of chunks that objects still use.
        if store == RangeStore::Objects && *self.ranges != *ranges {
            self.set(SWEEPS.name.to_owned(), "0".to_owned(), changes)?;
        }
        self.put_ranges(ranges, changes);
        Ok(())
    }

    /// Replaces the ranges. Writes only those that have changed, if all nodes can read such records.
    pub(crate) fn put_ranges(&mut self, ranges: Vec<ReplicaSet>, changes: &mut StateChanges) {
        if *self.ranges == *ranges {
            return;
        }
        if self.has_first_release() {
            durable_state::put_all_ranges(&ranges, changes);
        } else {
            let changed = ranges.iter().enumerate().filter(|(at, range)| self.ranges.get(*at) != Some(range));
            changed.for_each(|(position, range)| durable_state::put_range(position, range, changes));
        }
        self.ranges = ranges.into();
    }

    /// Returns whether the cluster may still have nodes of release 0.1.0.
    pub(crate) fn has_first_release(&self) -> bool {
        self.version < VersionRange::AFTER_FIRST_RELEASE
    }
}

//! Creates and changes the replica sets of ranges in the catalog's state. The first range of a store knows which keys each one has.

use api::{RangeStore, ReplicaMoves, ReplicaSet, StateChanges};
use core_types::{Error, NodeId};

use crate::{cluster_settings::SWEEPS, durable_state, state::CatalogState};

/// The limit of cluster version 3, in place of [`ReplicaSet::MAX_RANGES`].
const MAX_RANGES_OF_OLD_RULES: usize = 4_095;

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
        let max = if self.has_old_rules() { MAX_RANGES_OF_OLD_RULES } else { ReplicaSet::MAX_RANGES };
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
        if self.has_old_rules() {
            durable_state::put_all_ranges(&ranges, changes);
        } else {
            let changed = ranges.iter().enumerate().filter(|(at, range)| self.ranges.get(*at) != Some(range));
            changed.for_each(|(position, range)| durable_state::put_range(position, range, changes));
        }
        self.ranges = ranges.into();
    }

    /// Returns whether an entry is applied as release 0.1.0 has applied it.
    pub(crate) fn has_old_rules(&self) -> bool {
        !api::Feature::CatalogRules.is_in(self.version)
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use std::collections::BTreeMap;

    use api::NodeState;

    use super::*;
    use crate::testing::{cluster, ids};

    #[test]
    fn the_ranges_of_both_stores_are_stored_across_an_upgrade_and_their_losses_accepted_apart() {
        let nodes = cluster(&[NodeState::Active; 3]).nodes;
        let mut state = CatalogState { nodes, version: 3, ..CatalogState::default() };
        let changes = &mut StateChanges::new();
        state.create_range(RangeStore::Sql, 1, ids(&[1]), changes).unwrap();
        state.create_range(RangeStore::Sql, 2, ids(&[2]), changes).unwrap();
        state.version = 4;
        state.create_range(RangeStore::Objects, 2, ids(&[3]), changes).unwrap();
        state.create_range(RangeStore::Objects, 3, ids(&[2]), changes).unwrap();
        let stores = Vec::from_iter(state.ranges.iter().map(|range| RangeStore::of(range.group).name()));
        assert_eq!(stores, ["SQL", "SQL", "objects"]);

        state.set_node_state(NodeId(2), NodeState::Removed, changes).unwrap();
        let mut accept = |store| {
            state.accept_lost_ranges(store, changes).unwrap();
            (
                state.ranges.iter().filter(|range| range.moves.is_lost).count(),
                SWEEPS.value_in(&state.settings),
            )
        };
        assert_eq!([accept(RangeStore::Sql), accept(RangeStore::Objects)], [(1, 1), (0, 0)]);

        let records = BTreeMap::from_iter(changes.drain().filter_map(|(key, value)| Some((key, value?))));
        let restored = durable_state::restore(&mut records.into_iter().map(Ok)).unwrap();
        assert_eq!(restored.ranges, state.ranges);
    }
}

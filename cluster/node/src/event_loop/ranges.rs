//! Creates and removes the replicas of ranges as the catalog says, and passes messages to them (ADR 55).
//!
//! After a start, the catalog may be older than the disk, and may name a replica that this node has begun to delete. So no
//! replica is created until the catalog is current.

use std::{collections::BTreeMap, mem, sync::Arc};

use api::{RangeMachines, RangeStore, ReplicaSet, on_completion};
use catalog::{CommandProposer, CurrentCatalog, replica_moves::survivor_of};
use core_types::{Error, GroupId, Lsn, NodeId};
use lsm::TableStore;
use multi_raft::{
    replica::{RecoveredReplica, membership::Members, message::GroupMessage},
    wal_records::stream_of,
};

use super::{Event, EventLoop, ReplicaStart, ReplicaStarter, range_moves::RangeMoves};
use crate::replica_ids::{find_replica, range_of, replica_id};

/// The state of the event loop that concerns ranges. Their replicas are among those of the other state machines.
pub(crate) struct Ranges {
    machines: Vec<(RangeStore, RangeMachines)>,
    starter: ReplicaStarter,
    pub(super) catalog: Arc<dyn CommandProposer>,
    /// The replicas in the WAL by their ids, until the catalog is current.
    unopened: Option<BTreeMap<GroupId, RecoveredReplica>>,
    /// The ranges to which the replicas correspond.
    pub(super) known: Arc<[ReplicaSet]>,
    /// For each replica, the last term that it has led before the catalog was confirmed to be current.
    pub(super) confirmed_terms: BTreeMap<GroupId, u64>,
    is_confirming: bool,
    /// The positions in `known` of the ranges whose replica on this node may still have to continue alone.
    pub(super) survivors: Vec<usize>,
    pub(super) moves: RangeMoves,
}

impl Ranges {
    pub(crate) fn new(
        machines: Vec<(RangeStore, RangeMachines)>,
        starter: ReplicaStarter,
        catalog: Arc<dyn CommandProposer>,
        recovered: BTreeMap<GroupId, RecoveredReplica>,
    ) -> Ranges {
        let (known, confirmed_terms, is_confirming, survivors, moves) = Default::default();
        Ranges {
            machines,
            starter,
            catalog,
            unopened: Some(recovered),
            known,
            confirmed_terms,
            is_confirming,
            survivors,
            moves,
        }
    }
}

impl EventLoop {
    /// Applies the changes of the ranges in the catalog, once it is current.
    pub(super) fn follow_ranges(&mut self) {
        let Ok(current) = self.context.published.current() else { return };
        match self.ranges.unopened.take() {
            Some(recovered) => self.update_replicas(&current, recovered),
            None if Arc::ptr_eq(&current.cluster().ranges, &self.ranges.known) => {}
            None => self.update_replicas(&current, BTreeMap::new()),
        }
    }

    /// Returns whether this node may have a replica of `group` that it has not opened yet.
    pub(super) fn may_have_unopened(&self, group: GroupId) -> bool {
        let has_it = |recovered: &BTreeMap<_, _>| find_replica(recovered, group) != group;
        self.ranges.unopened.as_ref().is_some_and(has_it)
    }

    /// Drops the trees of the replicas of ranges for whose ids `is_wanted` is false.
    pub(super) fn drop_obsolete_trees(&self, is_wanted: impl Fn(GroupId) -> bool) {
        for tree in self.context.tables.store.lsm().trees() {
            if TableStore::state_machine_of(tree)
                .is_some_and(|(id, _)| range_of(id).is_some() && !is_wanted(id))
            {
                self.context.tables.schedule_tree_drop(tree);
                self.context.maintenance.notify();
            }
        }
    }

    /// Passes a barrier of the catalog for the replicas that have begun to lead these terms.
    pub(super) fn confirm_terms(&mut self, terms: Vec<(GroupId, u64)>) {
        if !mem::replace(&mut self.ranges.is_confirming, true) {
            let context = self.context.clone();
            let post = move |result: Result<CurrentCatalog, Error>| {
                context.post(Event::TermsConfirmed(result.ok().map(|_| terms)))
            };
            self.ranges.catalog.await_committed(on_completion(post));
        }
    }

    /// Opens and removes replicas after a barrier of the catalog. After a failure, the next tick asks again.
    pub(super) fn on_terms_confirmed(&mut self, terms: Option<Vec<(GroupId, u64)>>) {
        self.ranges.is_confirming = false;
        let Some(terms) = terms else { return };
        self.ranges.confirmed_terms.extend(terms);
        self.follow_ranges();
        assert!(self.ranges.unopened.is_none(), "a barrier makes the catalog current");
    }

    fn update_replicas(
        &mut self,
        current: &CurrentCatalog,
        mut recovered: BTreeMap<GroupId, RecoveredReplica>,
    ) {
        let ranges = current.cluster().ranges.clone();
        assert!(ranges.len() >= self.ranges.known.len(), "a current catalog never loses a range");

        let local = self.context.published.local;
        let id_of = |range: &ReplicaSet| Some(replica_id(range.group, range.added_by(local)?));
        let wanted = BTreeMap::from_iter(ranges.iter().filter_map(|range| Some((id_of(range)?, range))));
        let is_obsolete = |id: GroupId| range_of(id).is_some() && !wanted.contains_key(&id);
        for (id, replica) in self.groups.extract_if(.., |id, _| is_obsolete(*id)) {
            self.context.unregister_group(id);
            self.ranges.confirmed_terms.remove(&id);
            self.log.trim(stream_of(id), Lsn(u64::MAX));
            replica.retire();
        }
        self.drop_obsolete_trees(|id| wanted.contains_key(&id));
        for (&id, range) in &wanted {
            if !self.groups.contains_key(&id)
                && let Err(cause) = self.add_range(id, range, recovered.remove(&id).unwrap_or_default())
            {
                self.context.tables.fail(cause);
            }
        }
        recovered.into_keys().for_each(|id| self.log.trim(stream_of(id), Lsn(u64::MAX)));
        self.context.update_state_machine_memory();
        self.ranges.survivors =
            (0..ranges.len()).filter(|at| survivor_of(&ranges[*at]) == Some(local)).collect();
        self.ranges.known = ranges;
    }

    fn add_range(
        &mut self,
        id: GroupId,
        range: &ReplicaSet,
        recovered: RecoveredReplica,
    ) -> Result<(), Error> {
        let machines = self.ranges.machines.iter().find(|(store, _)| store.has(range));
        let (Some((_, machines)), Some(number)) = (machines, ReplicaSet::range_number(range.group)) else {
            return Err(Error::invalid("the cluster has ranges, which this build does not know"));
        };
        let local = self.context.published.local;
        let had_peers = self.raft_transport.is_some() && !recovered.storage.is_new();
        let initial_members = match range.added_by(local) {
            Some(0) => Some(ReplicaSet::placement_of(range.first_replicas()).into()),
            added_by => (added_by == Some(range.moves.forced)).then(|| Members::of([local])),
        };
        let replica = self.ranges.starter.start(ReplicaStart {
            id,
            machine: machines(number),
            initial_members,
            // An earlier process may have promised its vote to a leader on one of these nodes.
            known_nodes: range.nodes().filter(|node| *node != local && had_peers).collect(),
            recovered: recovered.check(range.group)?,
            recovered_from: if survivor_of(range) == Some(local) { range.moves.alone_from } else { 0 },
        })?;
        self.add_group(id, replica);
        Ok(())
    }

    /// Passes a message to the replica of the range with the Raft group `group`, unless it concerns a deleted replica.
    pub(super) fn step_range(&mut self, from: NodeId, group: GroupId, mut message: GroupMessage) {
        let id = find_replica(&self.groups, group);
        let cluster = self.context.published.cluster();
        let (Some(replica), Some(range)) = (self.groups.get_mut(&id), cluster.range(group)) else { return };
        // A node that lags in the catalog may still have a replica from before the range has left it and returned. It will
        // delete this replica, so its acknowledgements must not count. Only a leader that has checked this gives it a vote.
        let is_confirmed =
            replica.leading_term().is_some_and(|term| self.ranges.confirmed_terms.get(&id) == Some(&term));
        let is_outdated = message.append_response_tag().is_some_and(|tag| match is_confirmed {
            true => range.added_by(from).is_none_or(|added_by| *tag != GroupMessage::tag_of(added_by)),
            false => !replica.is_voter(from),
        });
        let is_abandoned = range.moves.forced > 0 && range.added_by(from).is_none();
        if !is_outdated && !is_abandoned && !replica.is_for_earlier_replica(&message, range.moves.finished_at)
        {
            replica.step(from, message);
            self.driver.touch(id);
        }
    }
}

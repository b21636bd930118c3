//! Implements [`api::StateMachines`]: passes most requests to the event loop.

use std::sync::{Arc, atomic::Ordering};

use api::{
    Action, CATALOG_GROUP, CallHandler, CallerTerm, Completion, Permit, Proposal, RaftStatus, RangeStore,
    Resource, on_completion,
};
use bytes::Bytes;
use catalog::{CatalogCommand, decode_result};
use core_types::{Error, GroupId, MemoryReservation, NodeId};
use rpc::ServiceId;
use wal::DiskRoom;

use crate::{context::NodeContext, event_loop::Event, leader_calls::LeaderCalls};
use multi_raft::replica::ReplicaShared;

/// Maximum size of an entry that is still accepted at [`DiskRoom::ForSmallEntries`], in bytes. This is enough for an
/// entry that drops a table.
const SMALL_ENTRY_BYTES: usize = 4 << 10;

/// Implements [`api::StateMachines`].
pub(crate) struct StateMachinesHandle {
    context: Arc<NodeContext>,
    calls: Arc<LeaderCalls>,
}

impl StateMachinesHandle {
    pub(crate) fn new(context: Arc<NodeContext>) -> StateMachinesHandle {
        let calls = Arc::new(LeaderCalls::new(context.clone()));
        context.rpc.register(ServiceId::LeaderCalls, calls.clone());
        StateMachinesHandle { context, calls }
    }

    /// Proposes an entry whose permit was already checked.
    pub(crate) fn propose_unchecked(
        &self,
        group: GroupId,
        proposal: Proposal,
        completion: Completion<Bytes>,
    ) {
        let admitted = self.admit(group, &proposal);
        let Proposal { entry, leader_only, .. } = proposal;
        match admitted {
            Ok(reservation) => {
                self.context.post(Event::Propose { group, entry, leader_only, completion, reservation })
            }
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    /// Begins a barrier whose permit was already checked.
    pub(crate) fn barrier_unchecked(&self, group: GroupId, completion: Completion<()>) {
        self.begin_barrier(group, None, completion);
    }

    fn begin_barrier(&self, group: GroupId, caller: Option<CallerTerm>, completion: Completion<()>) {
        match self.context.group(group) {
            Err(cause) => completion.complete(Err(cause)),
            Ok(group) if self.can_read_locally(&group) => completion.complete(Ok(())),
            Ok(group) if self.is_disk_full() && group.stalled.load(Ordering::Acquire) => {
                completion.complete(Err(disk_full()));
            }
            Ok(_) => self.context.post(Event::Barrier { group, caller, completion }),
        }
    }

    /// Returns whether a local read is linearizable without a barrier. This is the case on a leader that is the only
    /// voter or has a valid lease.
    fn can_read_locally(&self, group: &ReplicaShared) -> bool {
        // The end of the lease must be read before the clock.
        let until_us = group.lease_until_us.load(Ordering::Acquire);
        group.is_sole_leader.load(Ordering::Acquire)
            || (until_us > 0 && self.context.clock.time_since_boot().as_micros() < u128::from(until_us))
    }

    fn is_disk_full(&self) -> bool {
        self.context.disk_room.get() < DiskRoom::ForData
    }

    /// Checks that the disks and the memory have room for a proposal, and reserves its memory.
    fn admit(&self, group: GroupId, proposal: &Proposal) -> Result<MemoryReservation, Error> {
        let replica = self.context.group(group)?;
        let bytes = proposal.entry.len();
        let needed_room = room_for(proposal);

        // New data must not use up the last space of other nodes. The catalog is exempt, because it is small, and the
        // operator needs it to add nodes.
        let adds_data = needed_room >= DiskRoom::ForData && group != CATALOG_GROUP;
        if adds_data && replica.lacks_room.load(Ordering::Relaxed) {
            return Err(Error::busy(api::FULL_REPLICAS));
        }
        self.context.tables.check_room(needed_room)?;
        if replica.stalled.load(Ordering::Acquire) {
            let for_a_moment = || Error::busy("the log has no space at the moment; try again later");
            return Err(if self.is_disk_full() { disk_full() } else { for_a_moment() });
        }
        let limit = self.context.settings.log.max_record_bytes as usize;
        // The record also contains a kind, an index, a term, an entry type and the id of a forwarded proposal.
        if bytes + 96 > limit {
            return Err(Error::invalid(format!(
                "an entry of {bytes} bytes does not fit into a log record, which has at most {limit} bytes"
            )));
        }
        self.context.state_shares.admit_entry(group, bytes, proposal.frees_memory)
    }
}

/// Returns the room that the disk must have for a proposal.
fn room_for(proposal: &Proposal) -> DiskRoom {
    if !proposal.frees_memory && !proposal.admits_readers {
        DiskRoom::ForData
    } else if proposal.entry.len() > SMALL_ENTRY_BYTES {
        DiskRoom::ForDeletions
    } else {
        DiskRoom::ForSmallEntries
    }
}

fn disk_full() -> Error {
    Error::busy("the disk of this node is full: use another node, or free some space")
}

impl api::StateMachines for StateMachinesHandle {
    fn propose(&self, permit: Permit, group: GroupId, proposal: Proposal, completion: Completion<Bytes>) {
        match permit.check(Action::Write, Resource::StateMachine(group)) {
            Ok(()) => self.propose_unchecked(group, proposal, completion),
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    fn is_current(&self, group: GroupId) -> bool {
        self.context.group(group).is_ok_and(|replica| self.can_read_locally(&replica))
    }

    fn barrier(&self, permit: Permit, group: GroupId, completion: Completion<()>) {
        match permit.check(Action::Read, Resource::StateMachine(group)) {
            Ok(()) => self.barrier_unchecked(group, completion),
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    fn barrier_for_call(
        &self,
        permit: Permit,
        group: GroupId,
        caller: CallerTerm,
        completion: Completion<()>,
    ) {
        match permit.check(Action::Read, Resource::StateMachine(group)) {
            Ok(()) => self.begin_barrier(group, Some(caller), completion),
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    fn notify_leader(&self, permit: Permit, group: GroupId, note: Bytes, completion: Completion<Bytes>) {
        match permit.check(Action::Write, Resource::StateMachine(group)) {
            Ok(()) => self.context.post(Event::NotifyLeader { group, note, completion }),
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    fn call_leader(&self, permit: Permit, group: GroupId, request: Bytes, completion: Completion<Bytes>) {
        match permit.check(Action::Write, Resource::StateMachine(group)) {
            Ok(()) => self.calls.call(group, request, completion),
            Err(cause) => completion.complete(Err(cause)),
        }
    }

    fn serve_calls(&self, group: GroupId, handler: CallHandler) {
        self.calls.add(group, handler);
    }

    fn create_range(&self, permit: Permit, store: RangeStore, number: u32, completion: Completion<()>) {
        if let Err(cause) = permit.check(Action::Alter, Resource::Cluster) {
            return completion.complete(Err(cause));
        }
        let replicas =
            self.context.published.current().map_or(Vec::new(), |current| current.place_range(store));
        if replicas.is_empty() {
            return completion.complete(Err(Error::busy("this node knows no active node yet")));
        }
        let entry = Bytes::from(CatalogCommand::CreateRange { store, number, replicas }.encode());
        let decode = move |result: Result<Bytes, Error>| {
            completion.complete(result.and_then(|result| decode_result(&result)?.map(drop)));
        };
        self.propose_unchecked(
            CATALOG_GROUP,
            Proposal { frees_memory: true, ..entry.into() },
            on_completion(decode),
        );
    }

    fn raft_status(&self, group: GroupId) -> Result<RaftStatus, Error> {
        Ok(self.context.group(group)?.raft_status())
    }

    fn transfer_leadership(&self, permit: Permit, group: GroupId, to: NodeId, completion: Completion<()>) {
        match permit.check(Action::Alter, Resource::Cluster) {
            Ok(()) => self.context.post(Event::TransferLeadership { group, to, completion }),
            Err(cause) => completion.complete(Err(cause)),
        }
    }
}

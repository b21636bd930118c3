//! Divides the memory for state machines among their owners, so that one protocol cannot take the memory of another.
//!
//! Each owner has a guaranteed share. Beyond that share, it grows into a common pool, by the rule of
//! [`MemoryPool::share`]. The shares are checked before an entry is proposed, because every replica must apply a
//! committed entry. So the entries in flight can exceed a share.

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::Ordering},
};

use api::CATALOG_GROUP;
use catalog::{PARTITION_BYTES, PublishedCatalog};
use core_types::{Error, GroupId, MemoryPool, MemoryReservation};
use multi_raft::replica::ReplicaShared;
use runtime::sync::RwLock;
use tables::TablesContext;

use crate::{replica_ids::find_replica, settings::Settings};

/// The memory budget divided by this number is guaranteed to each owner, besides [`Settings::state_machine_bytes`].
const GUARANTEED_DIVISOR: usize = 32;

/// The memory budget divided by this number is the common pool. One owner gets at most a quarter of the budget from it.
const COMMON_DIVISOR: usize = 3;

/// A part of the replicated state that has its own share.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Owner {
    Machine(GroupId),
    /// The partitions of topics. The catalog stores them, but they must leave room for tables and roles.
    Partitions,
}

struct MachineShare {
    replica: Arc<ReplicaShared>,
    guaranteed_bytes: usize,
    in_flight: MemoryPool,
}

/// Admits the proposals that enlarge the replicated state.
pub(crate) struct StateShares {
    tables: Arc<TablesContext>,
    published: Arc<PublishedCatalog>,
    guaranteed_bytes: usize,
    common_bytes: usize,
    configured_bytes: BTreeMap<GroupId, usize>,
    machines: RwLock<BTreeMap<GroupId, MachineShare>>,
    /// Memory that the proposed partitions will take.
    proposed_partitions: MemoryPool,
}

impl StateShares {
    pub(crate) fn new(settings: &Settings, tables: Arc<TablesContext>) -> StateShares {
        StateShares {
            published: tables.published.clone(),
            tables,
            guaranteed_bytes: settings.memory_budget_bytes / GUARANTEED_DIVISOR,
            common_bytes: settings.memory_budget_bytes / COMMON_DIVISOR,
            configured_bytes: settings.state_machine_bytes.clone(),
            machines: RwLock::default(),
            proposed_partitions: MemoryPool::default(),
        }
    }

    /// Gives the state machine of a replica its share.
    pub(crate) fn add(&self, group: GroupId, replica: Arc<ReplicaShared>) {
        let configured_bytes = self.configured_bytes.get(&group).copied().unwrap_or(0);
        let guaranteed_bytes = self.guaranteed_bytes.saturating_add(configured_bytes);
        let share = MachineShare { replica, guaranteed_bytes, in_flight: self.tables.new_in_flight_pool() };
        self.machines.write().insert(group, share);
    }

    pub(crate) fn remove(&self, group: GroupId) {
        self.machines.write().remove(&group);
    }

    /// Reserves memory for an entry of `bytes` bytes while it is in flight. Unless the entry frees memory, fails as busy
    /// if the state machine may not grow, or if [`TablesContext::admit_to`] fails.
    pub(crate) fn admit_entry(
        &self,
        group: GroupId,
        bytes: usize,
        frees_memory: bool,
    ) -> Result<MemoryReservation, Error> {
        let machines = self.machines.read();
        let group = find_replica(&machines, group);
        let share = machines.get(&group).ok_or_else(|| Error::not_found("the replica has left this node"))?;
        if frees_memory {
            return Ok(share.in_flight.reserve(bytes));
        }
        if self.excess_of_machine(group, share) > 0 {
            self.check_common_pool(&machines, Owner::Machine(group))?;
        }
        self.tables.admit_to(&share.in_flight, bytes)
    }

    /// Reserves the memory of new partitions, until the catalog has them. Fails as busy if they exceed their share.
    pub(crate) fn admit_partitions(&self, count: usize) -> Result<MemoryReservation, Error> {
        let reservation = self.proposed_partitions.reserve(count * PARTITION_BYTES);
        if self.excess_of_partitions() > 0 {
            self.check_common_pool(&self.machines.read(), Owner::Partitions)?;
        }
        Ok(reservation)
    }

    fn partitions_bytes(&self) -> usize {
        self.published.topics().partitions() * PARTITION_BYTES
    }

    /// Returns the bytes that the existing and the proposed partitions take beyond their guaranteed share.
    fn excess_of_partitions(&self) -> usize {
        (self.partitions_bytes() + self.proposed_partitions.used()).saturating_sub(self.guaranteed_bytes)
    }

    /// Returns the bytes that a state machine takes beyond its guaranteed share.
    fn excess_of_machine(&self, group: GroupId, share: &MachineShare) -> usize {
        let partitions_bytes = if group == CATALOG_GROUP { self.partitions_bytes() } else { 0 };
        let bytes = share.replica.memory_bytes.load(Ordering::Relaxed);
        bytes.saturating_sub(partitions_bytes).saturating_sub(share.guaranteed_bytes)
    }

    /// Fails as busy if `owner` has more of the common pool than the other owners leave to it.
    fn check_common_pool(
        &self,
        machines: &BTreeMap<GroupId, MachineShare>,
        owner: Owner,
    ) -> Result<(), Error> {
        let excesses = machines
            .iter()
            .map(|(group, share)| (Owner::Machine(*group), self.excess_of_machine(*group, share)))
            .chain([(Owner::Partitions, self.excess_of_partitions())]);
        let mut own_bytes = 0;
        let mut other_bytes = 0;
        for (other, bytes) in excesses {
            *(if other == owner { &mut own_bytes } else { &mut other_bytes }) += bytes;
        }
        if MemoryPool::new(self.common_bytes.saturating_sub(other_bytes)).share().has_room(own_bytes) {
            return Ok(());
        }
        metrics::counter!("holdfast_refused_total", "why" => "state").increment(1);
        let data = match owner {
            Owner::Machine(CATALOG_GROUP) => "the definitions of tables and roles",
            Owner::Machine(_) => "the data of this protocol",
            Owner::Partitions => "the partitions of topics",
        };
        Err(Error::busy(format!(
            "the share of the memory budget for {data} is used up: delete some, or raise memory.budget_bytes"
        )))
    }
}

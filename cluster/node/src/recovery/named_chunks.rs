//! Compares the chunk files of a stopped node with the node's replicas of the index of objects. Changes no file.
//!
//! The newest changes of the index are only in the WAL. Reading them is not enough, because a logged commit may still
//! fail when it is applied. So this module applies the entries, in memory.

use std::{collections::BTreeMap, sync::Arc};

use api::{OBJECTS_GROUP, RangeStore, ReplicaSet, StateStore};
use chunks::ChunkId;
use core_types::{Error, GroupId, NodeId};
use lsm::TableStore;
use multi_raft::{
    replica::{RecoveredReplica, ReplicaConfig, apply_whole_log},
    state_store::LsmStateStore,
    wal_records::{self, RaftRecord},
};
use objects::LocalObjects;
use runtime::{Clock, Disk, Entropy, Env};

use crate::{Settings, recovery::failed_entries::FailedEntries, replica_ids::group_of};

/// Passes the missing chunks of `node` to `report`: see [`objects::find_missing_chunks`].
///
/// # Errors
/// If the index cannot be read.
pub(super) fn find_missing(
    disk: &Disk,
    node: NodeId,
    report: &mut dyn FnMut(ChunkId, &str),
) -> Result<bool, Error> {
    let mut replicas = read_replicas(disk)?;
    let Some(first) = replicas.remove(&OBJECTS_GROUP) else { return Ok(true) };

    // Entries contain their own time and random numbers, so the state does not depend on this environment.
    let env = Env { clock: Clock::simulated(0), entropy: Entropy::seeded(0), disk: disk.clone() };
    let objects = LocalObjects::new(&env, objects::Settings::default(), drop);
    let settings = Settings::default();
    let tables = TableStore::load(disk.clone(), settings.tree_settings())?;
    let failed_entries = FailedEntries::load(disk.clone(), None)?;

    let apply = |id, machine, recovered: RecoveredReplica| -> Result<Arc<dyn StateStore>, Error> {
        let state = LsmStateStore::new(tables.lsm().clone(), id, recovered.generation, Arc::default());
        let config = ReplicaConfig {
            group: id,
            node,
            incarnation: 0,
            initial_members: None,
            known_nodes: Vec::new(),
            recovered_from: 0,
            halting_entries: failed_entries.of_any_build(id),
            seed: 0,
            clock: env.clock.clone(),
            settings: settings.groups,
            injected_bug: None,
        };
        apply_whole_log(config, machine, recovered.check(id)?, state.clone())?;
        Ok(Arc::new(state))
    };
    let machine = objects.state_machine();
    let range_machines = machine.range_machines().expect("the index of objects has ranges");
    let first = apply(OBJECTS_GROUP, machine, first)?;

    // Errors are ignored, because a replica that was moved off this node may be partly deleted. If the index needs such
    // a replica, the result says that the check is incomplete.
    let others = replicas.into_iter().filter_map(|(id, recovered)| {
        apply(id, range_machines(ReplicaSet::range_number(group_of(id))?), recovered).ok()
    });
    objects::find_missing_chunks(first, others.collect(), objects.folder(), node, report)
}

/// Returns the logs of the node's replicas of the index.
fn read_replicas(disk: &Disk) -> Result<BTreeMap<GroupId, RecoveredReplica>, Error> {
    let mut replicas = BTreeMap::<_, RecoveredReplica>::new();
    wal::read_records(disk, &mut |lsn, stream, payload| match wal_records::group_of(stream)
        .filter(|id| RangeStore::of(group_of(*id)) == RangeStore::Objects)
    {
        Some(id) => replicas.entry(id).or_default().visit(lsn, RaftRecord::decode(payload)?),
        None => Ok(()),
    })?;
    Ok(replicas)
}

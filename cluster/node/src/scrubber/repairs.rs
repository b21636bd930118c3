//! Begins the repair of each kind of file, or tells the operator what it needs.
//!
//! | file | repair |
//! |---|---|
//! | small file, manifest | write it again from memory |
//! | segment of the WAL | store its content in other files, and drop it |
//! | SST of a Raft group | fetch a snapshot from another replica |
//! | SST of a table | copy the lost rows from all other owners |
//! | SST of an index | build the index again |
//! | SST with states of Paxos acceptors or logged batches | none: no other node has them |
//! | batch file | fetch the damaged runs from another replica, and copy the others to a new file |
//! | chunk | fetch it from another node |
//!
//! A missing file is repaired like one whose content is all damaged. No repair deletes the only copy of anything.

use std::sync::atomic::Ordering;

use api::{ReplicaSet, on_completion};
use core_types::{Error, GroupId, TableId};
use lsm::TableStore;
use repair::RowRepairError;
use tables::table_info::{BATCH_LOG, data_table};

use super::checks::FileOwners;
use crate::{
    census::{self, Census},
    damage_list::{DamagedData, DataFile},
    event_loop::Event,
    identity::REPLACEMENT_ADVICE,
    recovery::failed_entries,
    replica_ids::group_of,
};

const NO_OTHER_COPY: &str = "no other node has a good copy: restore a backup with `holdfast restore`";

/// Makes one attempt to repair a damaged file. The list gets the obstacle, if there is one.
pub(super) fn begin(owners: &FileOwners, file: &DataFile) {
    let obstacle = match file {
        DataFile::Small(name) => rewrite_small(owners, name).err(),
        DataFile::Manifest => owners.lsm().rewrite_manifest().err().map(|error| unwritable(error.into())),
        DataFile::Segment(id) => return drop_segment(owners, *id),
        DataFile::Sst(id) => {
            let Some(tree) = owners.lsm().tree_of_sst(*id) else { return };
            match (TableStore::state_machine_of(tree), TableStore::table_of(tree)) {
                (Some((replica, generation)), _) => return replace_state(owners, file, replica, generation),
                (_, Some(table)) if table == data_table(table) && table != BATCH_LOG => {
                    return replace_rows(owners, table);
                }
                _ => Some(without_repair(owners)),
            }
        }
        DataFile::WithheldRows(table) => return replace_rows(owners, *table),
        DataFile::Batches(number) => replace_batches(owners, file, *number),
        DataFile::Chunk(chunk) => {
            let is_lost = owners.context.objects.as_ref().is_some_and(|local| !local.repair_chunk(*chunk));
            let cluster = owners.context.published.cluster();
            let is_only_copy =
                cluster.volumes.get(chunk.volume as usize).is_some_and(|it| it.replicas == [cluster.local]);
            (is_lost || is_only_copy).then(|| NO_OTHER_COPY.to_owned())
        }
    };
    owners.context.damage.update(file, |damage| damage.obstacle = obstacle);
}

/// Returns the advice for a file that only this node can have.
fn without_repair(owners: &FileOwners) -> String {
    let has_others = owners.context.published.cluster().remaining_nodes().count() > 1;
    if has_others {
        format!("no other node has this file, so stop the node and {REPLACEMENT_ADVICE}")
    } else {
        NO_OTHER_COPY.to_owned()
    }
}

fn rewrite_small(owners: &FileOwners, name: &str) -> Result<(), String> {
    let written = match (owners.small_files.get(name), owners.disk.keys()) {
        (Some(bytes), _) => owners.disk.replace_atomically(name, bytes).map_err(Error::from),
        _ if name == failed_entries::FILE => owners.context.failed_entries.rewrite(),
        (_, Some(keys)) if runtime::KEY_FILES.contains(&name) => keys.rewrite_files().map_err(Error::from),
        _ => return Err(without_repair(owners)),
    };
    written.map_err(unwritable)
}

fn unwritable(cause: Error) -> String {
    format!("the node cannot write it again: {cause}")
}

/// Lets the WAL begin another segment. The next attempt then asks for the truncation.
fn drop_segment(owners: &FileOwners, id: u64) {
    let log = &owners.reporter.log;
    let stats = log.stats();
    if id == stats.active_segment {
        return log.end_segment(id);
    }
    owners.context.wanted_log_floor.fetch_max(stats.next_lsn.0, Ordering::Relaxed);
    owners.context.maintenance.notify();
}

/// Lets a replica fetch a snapshot. It serves no clients until then, so another node must have a good copy.
fn replace_state(owners: &FileOwners, file: &DataFile, replica: GroupId, generation: u64) {
    let context = owners.context.clone();
    let group = group_of(replica);
    let data = DamagedData::Group(group);
    if context.group(group).is_ok_and(|shared| shared.is_sole_leader.load(Ordering::Acquire)) {
        return context.damage.set_obstacle(data, Some(NO_OTHER_COPY.to_owned()));
    }
    let error = Error::corrupt(format!("{} is damaged", file.path()));
    let decide = move |census: Result<Census, Error>| {
        let has_copy = census.is_ok_and(|census| has_good_replica(&census, group));
        let obstacle =
            "no running node has a current and good copy: start the nodes that are down, or restore a backup";
        context.damage.set_obstacle(data, (!has_copy).then(|| obstacle.to_owned()));
        if has_copy {
            context.post(Event::CorruptionFound { group: replica, generation, error });
        }
    };
    census::take(&owners.reporter, on_completion(decide));
}

/// Returns whether a node has a current replica of a state machine or range, without damaged files.
fn has_good_replica(census: &Census, group: GroupId) -> bool {
    let range = census.cluster.ranges.iter().find(|range| range.group == group);
    census.reports.iter().any(|(node, report)| {
        let is_current = match range {
            Some(range) => range.replicas.contains(node) && !report.replica_faults.contains_key(&group),
            None => report.replicas.get(&group).is_some_and(|replica| replica.is_current),
        };
        is_current && !report.damaged.iter().any(|file| file.data.contains(&DamagedData::Group(group)))
    })
}

fn replace_rows(owners: &FileOwners, table: TableId) {
    let context = owners.context.clone();
    owners.repairer.repair_rows(table, context.damage.accepts_loss(table), move |outcome| {
        let schema = context.published.schema();
        let keyspace = schema.table_of(table).map_or("", |table| &table.keyspace);
        let obstacle = outcome.err().and_then(|error| match error {
            RowRepairError::NoOtherCopy => Some(NO_OTHER_COPY.to_owned()),
            RowRepairError::OwnerAbsent(node) => Some(format!("the repair waits for node {node}: start it")),
            RowRepairError::CopyLost(node) => {
                context.damage.ask_for_consent(table);
                Some(format!(
                    "the copy of node {node} is damaged or gone too, so the others may lack some writes: restore a backup, \
                     or accept the loss with `holdfast repair accept-loss {keyspace}`"
                ))
            }
            RowRepairError::TableDamaged(table) => context.damage.obstacle_of(DamagedData::Table(table)),
            RowRepairError::OwnerBusy(_) => None,
            RowRepairError::Interrupted(cause) => {
                tracing::info!("cannot repair the rows of table {table}, will try again: {cause}");
                None
            }
        });
        context.damage.set_obstacle(DamagedData::Table(table), obstacle);
    });
}

fn replace_batches(owners: &FileOwners, file: &DataFile, number: u64) -> Option<String> {
    let groups = owners.logs.repair_file(number);
    let data = groups.iter().copied().map(DamagedData::Group).collect();
    owners.context.damage.update(file, |damage| damage.data = data);
    let topics = owners.context.published.topics();
    let mut partitions = topics.iter().flat_map(|topic| &topic.partitions);
    let is_only_copy =
        |partition: &ReplicaSet| partition.replicas.len() == 1 && groups.contains(&partition.group);
    partitions.any(is_only_copy).then(|| NO_OTHER_COPY.to_owned())
}

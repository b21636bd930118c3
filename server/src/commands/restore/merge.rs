//! Restores all nodes of a restore point as one node.
//!
//! The nodes run as a [`TemporaryCluster`], and all but one of them are decommissioned. So rows are compared and
//! copied, partitions move, and Raft groups change their members in the same way as in a running cluster. The files of
//! the last node then become the data directory.

use std::path::Path;

use api::{
    Action, Keyspace, Principal, RangeStore, ReplicationFactors, Resource, Schema, TopicChange, completion,
};
use core_types::Error;
use node::{AdminCommand, Members, has_majority_of_voters};
use runtime::Disk;

use super::{source::RestoreSource, temporary_cluster::TemporaryCluster};
use crate::{
    exit::{ExitError, ExitReason, unusable},
    protocols::groups,
    report::{self, say},
};

/// Cluster-wide setting that makes nodes pause while they copy rows.
const MOVE_PERCENT: &str = "tables.move_percent";
/// Setting with which a topic rejects records if it has too few replicas.
const MIN_IN_SYNC: &str = "min.insync.replicas";

/// Restores a point into the empty directory `data_dir`. After a failure, the directory is empty again, unless the
/// download can be continued.
pub(crate) async fn restore_as_one_node(source: &RestoreSource, data_dir: &Path) -> Result<(), ExitError> {
    let disk = Disk::real(data_dir).map_err(unusable)?;
    let _lock = disk.lock().map_err(unusable)?;
    let directory = TemporaryCluster::download(source, &disk, data_dir).await?;
    let cluster = TemporaryCluster::start(source, data_dir).await?;
    check_majorities(&cluster).await?;
    let before = cluster.store().catalog.schema();
    let has_lost_objects = move_data(&cluster).await?;
    remove_other_nodes(&cluster).await?;
    let after = cluster.store().catalog.schema();
    let has_lost_range = cluster.store().catalog.cluster().ranges.iter().any(|range| range.moves.is_lost);
    cluster.keep_main_node(source, &disk).await?;
    directory.finish()?;
    report::say_text(&describe_keyspaces(&before, &after));
    if has_lost_range {
        say!(
            "ranges of SQL may have lost rows, so they refuse requests until you run `holdfast repair accept-loss --sql`"
        );
    }
    if has_lost_objects {
        say!("the index of objects may have lost objects. {}", crate::commands::repair::AFTER_LOST_OBJECTS);
    }
    Ok(())
}

/// Fails if the point lacks most voters of a Raft group. Such a group cannot change its members.
async fn check_majorities(cluster: &TemporaryCluster) -> Result<(), ExitError> {
    let is_restored = |node| cluster.nodes().contains_key(&node);
    let status = cluster.main_node().status().await?;
    let Some(group) = status.groups.iter().find(|group| !has_majority_of_voters(group, &is_restored)) else {
        return Ok(());
    };
    let message = format!(
        "the restore point lacks most voters of the Raft group {}: choose another point, or restore one of its nodes \
         with --node and run `holdfast repair quorum-loss`",
        groups().get(&group.group).unwrap_or(&"-")
    );
    Err(ExitError::new(ExitReason::Data, message))
}

/// Moves all rows, partitions, volumes and ranges to the main node. The other nodes stay members until [`remove_other_nodes`] runs.
/// Returns whether the point lacks most replicas of a range of objects.
async fn move_data(cluster: &TemporaryCluster) -> Result<bool, ExitError> {
    let move_percent = cluster.store().catalog.cluster().settings.get(MOVE_PERCENT).cloned();
    set_move_percent(cluster, Some("100".to_owned())).await?;
    let running = || cluster.nodes().keys().copied().collect();
    cluster.wait_until(async || cluster.main_node().shrink_cluster(running()).await).await?;
    // Volumes can move only while the index of objects answers.
    let is_lost = |range: &api::ReplicaSet| range.moves.is_lost && RangeStore::Objects.has(range);
    let has_lost_objects = cluster.store().catalog.cluster().ranges.iter().any(is_lost);
    execute(cluster, AdminCommand::AcceptLostRanges(RangeStore::Objects)).await?;
    cluster.wait_until(async || check_moves(cluster)).await?;
    cluster.wait_until(async || check_batches(cluster)).await?;
    cluster.wait_until(async || allow_single_replicas(cluster).await).await?;
    set_move_percent(cluster, move_percent).await.map(|()| has_lost_objects)
}

async fn set_move_percent(cluster: &TemporaryCluster, value: Option<String>) -> Result<(), ExitError> {
    execute(cluster, AdminCommand::SetSetting { name: MOVE_PERCENT.to_owned(), value }).await
}

async fn execute(cluster: &TemporaryCluster, command: AdminCommand) -> Result<(), ExitError> {
    cluster
        .wait_until(async || cluster.main_node().execute(permit_to_alter(cluster)?, command.clone()).await)
        .await
}

fn permit_to_alter(cluster: &TemporaryCluster) -> Result<api::Permit, Error> {
    cluster.store().authorizer.authorize(&Principal::Node, Action::Alter, Resource::Cluster)
}

/// Fails as busy until only the main node stores rows, partitions, volumes and ranges.
fn check_moves(cluster: &TemporaryCluster) -> Result<(), Error> {
    let (store, main) = (cluster.store(), cluster.main_node().identity().node);
    let (schema, topics) = (store.catalog.schema(), store.logs.topics());
    let is_moving = |keyspace: &&Keyspace| {
        let ring = &keyspace.ring;
        !keyspace.tables.is_empty() && (!ring.has_only(main) || ring.replication != keyspace.replication)
    };
    let keyspaces: Vec<&Keyspace> = schema.keyspaces.values().map(|it| &**it).filter(is_moving).collect();
    let partitions = topics.iter().flat_map(|topic| &topic.partitions);
    let is_elsewhere = |set: &&api::ReplicaSet| set.is_moving() || set.replicas != [main];
    let partitions = partitions.filter(is_elsewhere).count();
    let catalog = store.catalog.cluster();
    let [volumes, key_ranges] =
        [&catalog.volumes, &catalog.ranges].map(|sets| sets.iter().filter(is_elsewhere).count());
    if keyspaces.is_empty() && partitions == 0 && volumes == 0 && key_ranges == 0 {
        return Ok(());
    }
    let ranges = keyspaces.iter().map(|keyspace| keyspace.ring.copied_ranges());
    let ranges: usize = ranges.map(|(copied, all)| all - copied).sum();
    Err(Error::busy(format!(
        "merging the nodes: {ranges} token ranges of {} keyspaces, {partitions} partitions of topics, {volumes} \
         volumes of objects and {key_ranges} ranges of SQL or objects are left",
        keyspaces.len()
    )))
}

/// Fails as busy until all logged batches are finished. A node that leaves would not wait for batches as old as these.
pub(super) fn check_batches(cluster: &TemporaryCluster) -> Result<(), Error> {
    for (id, node) in cluster.nodes() {
        if node.has_unfinished_batch()? {
            return Err(Error::busy(format!("the restored node {id} is finishing its logged batches")));
        }
    }
    Ok(())
}

/// Removes the setting with which topics would reject all records on one node.
async fn allow_single_replicas(cluster: &TemporaryCluster) -> Result<(), Error> {
    let logs = &cluster.store().logs;
    for topic in logs.topics().iter().filter(|topic| topic.settings.contains_key(MIN_IN_SYNC)) {
        let change =
            TopicChange::Configure { id: topic.id, settings: [(MIN_IN_SYNC.to_owned(), None)].into() };
        let (completion, changed) = completion();
        logs.change_topics(permit_to_alter(cluster)?, change, completion);
        changed.await?;
    }
    Ok(())
}

/// Makes the main node the only member of all Raft groups, and of the cluster.
async fn remove_other_nodes(cluster: &TemporaryCluster) -> Result<(), ExitError> {
    let _reconciliation = cluster.reconcile();
    let check = async || {
        let (status, catalog) = (cluster.main_node().status().await?, cluster.store().catalog.cluster());
        let alone = Members::of([catalog.local]);
        for group in &status.groups {
            let planned = catalog.groups.iter().find(|known| known.id == group.group);
            let is_planned = planned.is_some_and(|known| Members::from(known.placement.clone()) == alone);
            if !is_planned || group.members != alone || !group.outgoing_voters.is_empty() {
                let name = groups().get(&group.group).copied().unwrap_or("-");
                return Err(Error::busy(format!(
                    "the Raft group {name} is moving to node {}",
                    catalog.local
                )));
            }
        }
        let schema = cluster.store().catalog.schema();
        let has_former_owners = schema.keyspaces.values().any(|it| !it.ring.former_owners.is_empty());
        match catalog.remaining_nodes().count() - 1 {
            0 if !has_former_owners => Ok(()),
            others => Err(Error::busy(format!("{others} restored nodes are still leaving the cluster"))),
        }
    };
    cluster.wait_until(check).await
}

/// Returns a line for each keyspace that now has fewer copies, and for each one that has lost rows.
fn describe_keyspaces(before: &Schema, after: &Schema) -> String {
    let mut text = String::new();
    for (name, keyspace) in &before.keyspaces {
        let factors = ReplicationFactors::of(&keyspace.replication);
        if factors.total > 1 || !factors.by_region.is_empty() {
            let options: Vec<_> =
                keyspace.replication.iter().map(|(key, value)| format!("'{key}': '{value}'")).collect();
            text += &format!(
                "the keyspace {name} now has one copy; its replication was {{{}}}\n",
                options.join(", ")
            );
        }
    }
    for keyspace in after.keyspaces.values().filter(|keyspace| !keyspace.ring.lost_ranges.is_empty()) {
        let name = &keyspace.name;
        text += &format!(
            "the keyspace {name} has lost rows, so some reads fail until you run `holdfast repair accept-loss {name}`\n"
        );
    }
    text
}

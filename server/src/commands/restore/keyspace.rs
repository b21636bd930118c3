//! Implements `holdfast restore --keyspace`: copies one keyspace of a restore point into the running cluster.
//!
//! The point runs as a [`TemporaryCluster`]. The command reads the keyspace there, and sends it to a running node in
//! steps ([`KeyspaceStep`]). After a failure or a stop signal, the command drops the new keyspace again. If the command
//! is killed, a table marks the keyspace as unfinished, and the next command replaces the keyspace.

mod destination;

use std::{path::Path, sync::Arc, time::Duration};

use api::{Keyspace, Schema, Store};
use backup::EmptyDirectory;
use core_types::ErrorKind;
use cql::{KeyspaceDefinitions, KeyspaceStep, KeyspaceStepOutcome, RowPartScan};
use runtime::{Clock, Disk, process::StopSignals};

use self::destination::Destination;
use super::{merge::check_batches, source::RestoreSource, temporary_cluster::TemporaryCluster};
use crate::{
    commands::common::node_args::NodeArgs,
    exit::{ExitError, ExitReason, system, unusable},
    report::say,
};

/// Number of times that a read in the point is repeated after a transient error.
const READ_REPETITIONS: u32 = 150;
/// Time after which a read is repeated, or the command asks again whether an index is ready.
const PAUSE: Duration = Duration::from_millis(200);

/// Restores the keyspace `from` of a point under the name `to`. Keeps the files of the point in a folder below
/// `work_dir` meanwhile. Must be called outside of an async runtime.
pub(crate) fn restore_keyspace(
    source: &RestoreSource,
    from: &str,
    to: &str,
    work_dir: &Path,
    node_args: &NodeArgs,
) -> Result<(), ExitError> {
    let destination = Destination::check(node_args, to)?;
    // A repeated command finds the files of an interrupted download under the same name.
    let folder = format!("holdfast-restore-{:032x}-{to}", source.point.cluster);
    let (parent, path) = (Disk::real(work_dir).map_err(unusable)?, work_dir.join(&folder));
    let disk = Disk::private(&path).map_err(unusable)?;
    let _lock = disk.lock().map_err(unusable)?;
    eprintln!("holdfast: the files of the restore point are in {} until the command ends", path.display());
    let copied = run_until_stopped(async {
        let _directory = TemporaryCluster::download(source, &disk, &path).await?;
        let cluster = TemporaryCluster::start(source, &path).await?;
        let original = find_keyspace(&cluster.store().catalog.schema(), from)?;
        copy(&cluster, &original, &destination).await?;
        Ok(original)
    });
    // After a stop signal, a node that was still starting may have created further files.
    if !EmptyDirectory::has_download(&disk)
        && let Err(error) = parent.remove_folder(&folder)
    {
        tracing::warn!("cannot remove the temporary files: {error}");
    }
    let original = copied.map_err(|error| destination.cancel(error))?;
    say!("restored the keyspace {from} as {to}; permissions that roles had on {from} were not copied");
    if let Err(error) = run_until_stopped(wait_for_indexes(&original, &destination)) {
        say!("the nodes may still be building the indexes: {}", error.message);
    }
    Ok(())
}

/// Runs `work` in a new runtime, unless a stop signal arrives first. Returns when all its threads have ended.
fn run_until_stopped<T>(work: impl Future<Output = Result<T, ExitError>>) -> Result<T, ExitError> {
    runtime::task::runtime(runtime::task::cores()).map_err(system)?.block_on(async {
        let mut signals = StopSignals::watch().map_err(system)?;
        runtime::select! {
            outcome = work => outcome,
            signal = signals.recv() => {
                Err(ExitError::new(ExitReason::Unanswered, format!("stopped by {signal}")))
            }
        }
    })
}

fn find_keyspace(schema: &Schema, name: &str) -> Result<Arc<Keyspace>, ExitError> {
    schema.keyspaces.get(name).cloned().ok_or_else(|| {
        let names: Vec<&str> = schema.keyspaces.keys().map(String::as_str).collect();
        let others = if names.is_empty() { "none".to_owned() } else { names.join(", ") };
        let message = format!(
            "the restore point has no keyspace {name} (it has: {others}); if the keyspace was dropped \
             before this point, choose an earlier one with --at"
        );
        ExitError::new(ExitReason::Data, message)
    })
}

/// Sends the definitions and the rows of a keyspace, and finishes the keyspace.
async fn copy(
    cluster: &TemporaryCluster,
    original: &Keyspace,
    destination: &Destination,
) -> Result<(), ExitError> {
    let definitions = KeyspaceDefinitions::new(original, destination.keyspace())?;
    for step in definitions.before_rows {
        destination.execute(step).await?;
    }
    cluster.wait_until(async || check_batches(cluster)).await?;
    let present: Vec<_> = cluster.nodes().keys().copied().collect();
    for table in original.tables.values() {
        let mut scan = RowPartScan::new(original, table, &present);
        while let Some(steps) = read_with_retries(&mut scan, cluster.store()).await? {
            for step in steps {
                destination.execute(step).await?;
            }
        }
        // A point without some rows is incomplete, so the operator has given `--accept-loss`.
        let loss = if scan.lacks_rows() { ", without those whose nodes were all down" } else { "" };
        say!("{}.{}: {} rows{loss}", destination.keyspace(), table.name, scan.rows());
    }
    for step in definitions.after_rows.into_iter().chain([KeyspaceStep::Finish]) {
        destination.execute(step).await?;
    }
    Ok(())
}

/// Reads the next page of a table. The nodes of the point share one machine, so they may be late.
async fn read_with_retries(
    scan: &mut RowPartScan,
    store: &Store,
) -> Result<Option<Vec<KeyspaceStep>>, ExitError> {
    let mut repetitions = 0;
    loop {
        let now_seconds = u32::try_from(Clock::real().wall_millis() / 1000).unwrap_or(u32::MAX);
        match scan.next_steps(store, now_seconds).await {
            // The nodes may also continue a change of owners that was in progress at the point.
            Err(error)
                if (error.kind.is_transient() || error.kind == ErrorKind::Moved)
                    && repetitions < READ_REPETITIONS => {}
            read => return Ok(read?),
        }
        repetitions += 1;
        runtime::time::sleep(PAUSE).await;
    }
}

/// Waits until the live nodes have built the indexes. An index that was not ready in the point may never become ready.
async fn wait_for_indexes(original: &Keyspace, destination: &Destination) -> Result<(), ExitError> {
    let indexes = original.tables.values().flat_map(|table| &table.indexes);
    for index in indexes.filter(|index| index.is_ready) {
        let inspect = || destination.execute(KeyspaceStep::InspectIndex(index.name.clone()));
        let mut outcome = inspect().await?;
        if outcome == KeyspaceStepOutcome::IndexBuilding {
            eprintln!(
                "holdfast: the nodes are building the index {}; Ctrl-C ends only this wait",
                index.name
            );
        }
        while outcome == KeyspaceStepOutcome::IndexBuilding {
            runtime::time::sleep(PAUSE).await;
            outcome = inspect().await?;
        }
        if outcome == KeyspaceStepOutcome::IndexWaitsForNode {
            say!("queries can use the index {} only after all nodes are up and have built it", index.name);
        }
    }
    Ok(())
}

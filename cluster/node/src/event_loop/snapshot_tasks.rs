//! Runs the file operations of Raft snapshots on threads that may wait for the disk. The results come back as events.

use std::sync::Arc;

use core_types::{GroupId, is_injected};
use lsm::{TableStore, tree::TreeError};
use multi_raft::{
    replica::snapshot_transfer::{SnapshotTask, StagingTicket},
    settings::InjectedBug,
    snapshot::{self, SnapshotTree},
};

use crate::{context::NodeContext, event_loop::Event};

/// Starts a snapshot task of `group`.
pub(crate) fn run(context: &Arc<NodeContext>, group: GroupId, snapshot_task: SnapshotTask) {
    let own = context.clone();
    match snapshot_task {
        SnapshotTask::ReadChunk { to, cut: snapshot_tree, chunk_request, bytes } => {
            context.read_pool.submit_background(Box::new(move |turn| {
                let snapshot_tree = with_injected_bug(&own, snapshot_tree);
                let chunk = turn.and_then(|()| {
                    let share_before =
                        snapshot_tree.snapshot.share_before(snapshot_tree.tree, &chunk_request.from)?;
                    Ok((snapshot::read_chunk(&snapshot_tree, &chunk_request, bytes)?, share_before))
                });
                let generation =
                    TableStore::state_machine_of(snapshot_tree.tree).map_or(0, |(_, generation)| generation);
                own.post(Event::ChunkRead { group, generation, to, chunk });
            }))
        }
        SnapshotTask::StageChunk { mut staging_ticket, entries, last } => {
            context.read_pool.submit_background(Box::new(move |turn| {
                let outcome = turn.and_then(|()| Ok(stage(&mut staging_ticket, entries, last)?));
                own.post(Event::ChunkStaged { group, staging_ticket, outcome });
            }))
        }
        SnapshotTask::DropTree { generation } => {
            context.tables.schedule_tree_drop(TableStore::state_machine_tree(group, generation));
            context.maintenance.notify();
        }
    }
}

fn stage(
    staging_ticket: &mut StagingTicket,
    entries: Vec<(bytes::Bytes, bytes::Bytes)>,
    last: bool,
) -> Result<(), TreeError> {
    // If one of the operations below fails, `staged_tree` is dropped, which discards the tree.
    let Some(mut staged_tree) = staging_ticket.staged_tree.take() else { return Ok(()) };
    staged_tree.add(entries)?;
    if last {
        return staged_tree.install();
    }
    staging_ticket.staged_tree = Some(staged_tree);
    Ok(())
}

/// If the bug `SnapshotNotAtomic` is injected, returns the current state instead of the snapshot.
fn with_injected_bug(context: &NodeContext, snapshot_tree: SnapshotTree) -> SnapshotTree {
    if is_injected!(context.settings.injected_bug, InjectedBug::SnapshotNotAtomic) {
        return SnapshotTree { snapshot: Arc::new(context.tables.store.lsm().snapshot()), ..snapshot_tree };
    }
    snapshot_tree
}

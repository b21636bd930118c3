//! Makes the chunk files of this node agree with the index: fetches what the node lacks, and removes what it need not have.
//!
//! | source of work | when |
//! |---|---|
//! | tasks in the index | the node has missed a write, or content was released |
//! | defects | a read has found a missing or damaged copy |
//! | a *pass* over the index's chunks of one volume | the volume's placement has changed |
//! | a *sweep* over the local files | a writer was closed, or a volume has left |
//!
//! Passes and a sweep also run at the start, once a day, and for each [comparison](crate::comparison). One task does
//! all this work, a page at a time. So no chunk is removed between the check that it exists and the mark that the node
//! has it.

use std::{
    collections::BTreeMap,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use api::{RangeStore, ReplicaSet};
use chunks::{ChunkFolder, ChunkId};
use core_types::{Error, ErrorKind, NodeId, is_injected};
use futures_util::{StreamExt, stream};

use crate::{
    context::Context,
    index::{Freshness, copies, transaction::IndexTransaction},
    records::Task,
    settings::InjectedObjectBug,
};

/// Time between two rounds while there is no work.
const INTERVAL: Duration = Duration::from_millis(250);
/// Number of chunks that a round takes from each source of work.
const PAGE: usize = 128;
/// Number of chunks that are fetched at the same time.
const FETCHES_AT_ONCE: usize = 4;
/// Time between two attempts to find a copy of a lost chunk, and the shortest time between two sweeps.
const RETRY_INTERVAL: Duration = Duration::from_secs(5);
/// Number of local chunks that lengthen the pause after a sweep by one [`RETRY_INTERVAL`].
const CHUNKS_PER_INTERVAL: u32 = 10_000;
const DAY: Duration = Duration::from_secs(86_400);

/// The progress of a pass.
#[derive(Default)]
struct Pass {
    after: Option<ChunkId>,
    /// `true` if a chunk could not be fetched, although a node may have it.
    has_failed: bool,
}

struct Repairer {
    context: Arc<Context>,
    node: NodeId,
    /// The placements in the index, as of the latest round.
    placements: Arc<Vec<ReplicaSet>>,
    closed_writers: u64,
    passes: BTreeMap<u32, Pass>,
    /// `true` if only the daily check has begun the passes, and they have found no missing chunk.
    is_routine: bool,
    /// The local chunks that the sweep has not judged yet.
    unswept: Vec<ChunkId>,
    is_sweep_due: bool,
    /// `true` if a sweep has kept chunks only because sweeps were off.
    has_kept_garbage: bool,
    /// For each kind of task, the latest snapshot that had none. Reading it again would ask another node in vain.
    drained_at: BTreeMap<Task, u64>,
    /// The chunk after which the next page of fetch tasks begins, so that tasks that fail hold up no others.
    fetched_until: Option<ChunkId>,
    /// Earliest time of the next sweep.
    sweep_at: Duration,
    /// Time of the next search for copies of lost chunks.
    retry_at: Duration,
    /// Time of the next daily check of all volumes and files.
    check_all_at: Duration,
}

/// Runs until it is dropped.
pub(crate) async fn run(context: Arc<Context>) {
    let mut repairer = Repairer {
        node: context.host.published.local,
        context: context.clone(),
        placements: Arc::default(),
        closed_writers: 0,
        passes: BTreeMap::new(),
        is_routine: false,
        unswept: Vec::new(),
        is_sweep_due: false,
        has_kept_garbage: false,
        drained_at: BTreeMap::new(),
        fetched_until: None,
        sweep_at: Duration::ZERO,
        retry_at: Duration::ZERO,
        check_all_at: Duration::ZERO,
    };
    loop {
        let round = if context.cluster().volumes.is_empty() { Ok(false) } else { repairer.round().await };
        match round.inspect_err(|cause| tracing::debug!("cannot repair the chunks now: {cause}")) {
            Ok(true) => runtime::task::yield_now().await,
            Ok(false) | Err(_) => {
                context.local.folder.buffers().shrink();
                runtime::time::sleep(INTERVAL).await;
            }
        }
    }
}

impl Repairer {
    fn now(&self) -> Duration {
        self.context.host.clock.time_since_boot()
    }

    fn owns(&self, volume: u32) -> bool {
        is_owner(&self.placements, volume, self.node)
    }

    /// Removes, fetches and checks a limited number of chunks. Returns whether the next round should follow at once.
    async fn round(&mut self) -> Result<bool, Error> {
        self.context.chunks.abort_idle().await?;
        self.find_changes().await?;
        self.replace_defects().await;
        // A full disk or pinned chunks make some of these fail, which must not stop the others.
        let outcomes = [
            self.remove_released().await,
            self.sweep().await,
            self.fetch_missed().await,
            self.continue_passes().await,
        ];
        self.context.local.is_checking.store(!self.passes.is_empty() && !self.is_routine, Ordering::Relaxed);
        let has_more = outcomes.contains(&Ok(true));
        if has_more { Ok(true) } else { outcomes.into_iter().find(Result::is_err).unwrap_or(Ok(false)) }
    }

    /// Closes the unused writers of this node, and begins the passes and the sweep that changes of the index require.
    async fn find_changes(&mut self) -> Result<(), Error> {
        // After a restart, the local index may be older than what this node has already marked.
        let checks_all = self.now() >= self.check_all_at || self.context.local.comparison().is_due();
        let freshness = if checks_all { Freshness::Current } else { Freshness::Local };
        let (context, node) = (self.context.clone(), self.node);
        let read = move |it: &mut IndexTransaction| {
            let is_unused = |writer, of| of == node && !context.registrations.is_in_use(writer);
            Ok((copies::close_writers(it, is_unused)?, copies::placements(it)?))
        };
        let (closed_writers, placements) = self.context.index.run_task(freshness, read).await?;
        let before = std::mem::replace(&mut self.placements, placements);
        self.is_routine = before == self.placements && (self.is_routine || self.passes.is_empty());
        self.is_sweep_due |=
            checks_all || std::mem::replace(&mut self.closed_writers, closed_writers) != closed_writers;
        for volume in 0..self.placements.len() as u32 {
            if checks_all || before.get(volume as usize) != self.placements.get(volume as usize) {
                self.passes.remove(&volume);
                self.passes.extend(self.owns(volume).then(|| (volume, Pass::default())));
                self.is_sweep_due |= !self.owns(volume) && is_owner(&before, volume, node);
            }
        }
        self.context.local.comparison().follow_passes(self.passes.keys().copied().collect(), checks_all);
        // A volume's former nodes get no removal tasks. Retiring the writer lets their sweeps remove its garbage.
        if !before.is_empty()
            && before != self.placements
            && let Some(current) = self.context.registrations.current()
        {
            self.context.registrations.retire(current.id);
        }
        if checks_all {
            self.check_all_at = self.now() + DAY;
        }
        Ok(())
    }

    async fn tasks(&mut self, task: Task, after: Option<ChunkId>) -> Result<Vec<ChunkId>, Error> {
        let index = &self.context.index;
        let node = self.node;
        let snapshot = index.local_snapshot();
        if self.drained_at.get(&task) == Some(&snapshot) {
            return Ok(Vec::new());
        }
        let chunks =
            index.run_task(Freshness::Local, move |it| copies::tasks(it, (task, node), after, PAGE)).await?;
        if chunks.is_empty() && after.is_none() {
            self.drained_at.insert(task, snapshot);
        }
        Ok(chunks)
    }

    async fn end_tasks(&self, task: Task, chunks: Vec<ChunkId>) -> Result<(), Error> {
        let node = self.node;
        self.context.chunks.on_disk(None, ChunkFolder::sync).await?;
        self.context
            .index
            .run_task(Freshness::Local, move |it| copies::end_tasks(it, (task, node), &chunks))
            .await
    }

    async fn remove_released(&mut self) -> Result<bool, Error> {
        let chunks = self.tasks(Task::Remove, None).await?;
        if chunks.is_empty() {
            return Ok(false);
        }
        self.remove_garbage(chunks.clone(), true).await?;
        self.end_tasks(Task::Remove, chunks).await.map(|()| true)
    }

    async fn sweep(&mut self) -> Result<bool, Error> {
        if self.has_kept_garbage
            && self.context.host.published.current().is_ok_and(|current| may_sweep(&current))
        {
            self.has_kept_garbage = false;
            self.is_sweep_due = true;
        }
        if self.unswept.is_empty() && self.is_sweep_due && self.now() >= self.sweep_at {
            let list =
                |folder: &ChunkFolder| folder.remove_unfinished().and_then(|()| folder.list_and_measure());
            let chunks = self.context.chunks.on_disk(None, list).await?;
            // The index must be at least as new as the list, or the writer of a new file would seem closed.
            self.context.index.run_task(Freshness::Current, |_| Ok(())).await?;
            self.sweep_at = self.now() + RETRY_INTERVAL * (1 + chunks.len() as u32 / CHUNKS_PER_INTERVAL);
            (self.unswept, self.is_sweep_due) = (chunks, false);
        }
        if self.unswept.is_empty() {
            self.unswept.shrink_to_fit();
            return Ok(false);
        }
        let kept = self.unswept.len().saturating_sub(4 * PAGE);
        self.remove_garbage(self.unswept[kept..].to_vec(), false).await?;
        self.unswept.truncate(kept);
        Ok(true)
    }

    /// Removes those of `chunks` that this node need not have. `were_committed` says that the index has named them.
    async fn remove_garbage(&mut self, chunks: Vec<ChunkId>, were_committed: bool) -> Result<(), Error> {
        let Context { index, local, .. } = &*self.context;
        let bug = local.settings.injected_bug;
        let is_final = were_committed || is_injected!(bug, InjectedObjectBug::EarlyGarbage);
        let mut unnamed_earlier = Vec::new();
        if is_injected!(bug, InjectedObjectBug::TwoSnapshots) {
            unnamed_earlier = self.find_unnamed_and_pause(chunks.clone()).await?;
        }
        let node = self.node;
        // A commit may name a chunk until its writer is closed, so all three records must come from one snapshot.
        let select = move |it: &mut IndexTransaction| {
            let placements = copies::placements(it)?;
            let mut garbage = Vec::new();
            let mut unnamed = Vec::new();
            for (&chunk, is_named) in chunks.iter().zip(copies::are_named(it, &chunks)?) {
                if is_named && !unnamed_earlier.contains(&chunk) {
                    garbage.extend(has_left(&placements, chunk.volume, node).then_some(chunk));
                } else if is_final {
                    garbage.push(chunk);
                } else if !copies::is_writer_open(it, chunk.writer)? {
                    unnamed.push(chunk);
                }
            }
            Ok((garbage, unnamed))
        };
        let (mut garbage, unnamed) = index.run_task(Freshness::Local, select).await?;
        if !unnamed.is_empty() {
            // The range that has answered may know of an accepted loss earlier than this node.
            if may_sweep(&self.context.await_catalog().await?) {
                garbage.extend(unnamed);
            } else {
                self.has_kept_garbage = true;
            }
        }
        let count = garbage.len() as u64;
        self.context
            .chunks
            .on_disk(None, move |folder| garbage.into_iter().try_for_each(|it| folder.remove(it)))
            .await?;
        metrics::counter!("holdfast_objects_removed_chunks_total").increment(count);
        Ok(())
    }

    /// Makes the first of the two reads of [`InjectedObjectBug::TwoSnapshots`]. A slow node could pause as long.
    async fn find_unnamed_and_pause(&self, chunks: Vec<ChunkId>) -> Result<Vec<ChunkId>, Error> {
        let find = move |it: &mut IndexTransaction| {
            let all = chunks.iter().zip(copies::are_named(it, &chunks)?);
            Ok(Vec::from_iter(all.filter(|(_, is_named)| !is_named).map(|(chunk, _)| *chunk)))
        };
        let unnamed = self.context.index.run_task(Freshness::Local, find).await?;
        runtime::time::sleep(RETRY_INTERVAL).await;
        Ok(unnamed)
    }

    async fn replace_defects(&mut self) {
        let defects = self.context.local.defects.lock().clone();
        metrics::gauge!("holdfast_objects_defective_chunks").set(defects.len() as f64);
        let (lost, new): (Vec<_>, Vec<_>) = defects.keys().partition(|chunk| defects[*chunk].is_some());
        let mut chunks: Vec<ChunkId> = new.into_iter().take(PAGE).collect();
        if !lost.is_empty() && self.now() >= self.retry_at {
            self.retry_at = self.now() + RETRY_INTERVAL;
            let first = self.context.host.entropy.below(lost.len() as u64) as usize;
            chunks.extend(lost[first..].iter().chain(&lost[..first]).take(PAGE));
        }
        self.fetch_all(chunks).await;
    }

    async fn fetch_missed(&mut self) -> Result<bool, Error> {
        let after = self.fetched_until.take();
        let mut chunks = self.tasks(Task::Fetch, after).await?;
        if chunks.is_empty() {
            return Ok(false);
        }
        self.fetched_until = chunks.get(PAGE - 1).copied();
        let failed = self.fetch_all(self.find_missing(chunks.clone()).await?).await;
        chunks.retain(|chunk| !failed.contains(chunk));
        self.end_tasks(Task::Fetch, chunks).await.map(|()| failed.is_empty())
    }

    async fn continue_passes(&mut self) -> Result<bool, Error> {
        let (mut checked, mut has_failed, mut complete) = (0, false, Vec::new());
        for volume in self.passes.keys().copied().collect::<Vec<_>>() {
            if checked >= PAGE && !has_failed {
                break;
            }
            let Pass { after, has_failed: has_failed_before } = self.passes[&volume];
            let page = move |it: &mut IndexTransaction| copies::of_volume(it, volume, after, PAGE);
            let chunks = self.context.index.run_task(Freshness::Local, page).await?;
            let after = chunks.get(PAGE - 1).copied();
            checked += chunks.len();
            let placement = &self.placements[volume as usize];
            // Before a volume loses replicas, check every byte, or only a damaged copy might remain.
            let bad = if placement.wanted().len() < placement.replicas.len() {
                self.find_unreadable(chunks).await
            } else {
                self.find_missing(chunks).await?
            };
            self.is_routine &= bad.is_empty();
            if !placement.is_moving() {
                self.report_vanished(bad.clone()).await?;
            }
            let fails = !self.fetch_all(bad).await.is_empty();
            self.context.local.comparison().on_page(volume, after.is_none());
            has_failed |= fails;
            let pass = Pass { after, has_failed: fails || has_failed_before };
            complete.extend((after.is_none() && !pass.has_failed).then_some(volume));
            // A pass begins again if it has failed, or if its mark cannot be written.
            self.passes.insert(volume, if after.is_some() { pass } else { Pass::default() });
        }
        self.mark_moves(&complete).await?;
        self.passes.retain(|volume, _| !complete.contains(volume));
        Ok(!self.passes.is_empty() && !has_failed)
    }

    /// Reports the `missing` chunks that this node once had. Skips the chunks whose write the node has missed.
    async fn report_vanished(&self, missing: Vec<ChunkId>) -> Result<(), Error> {
        if missing.is_empty() {
            return Ok(());
        }
        let node = self.node;
        let select = move |it: &mut IndexTransaction| {
            let mut vanished = Vec::new();
            for &chunk in &missing {
                let has_had = copies::find(it, chunk)?.is_some() && !copies::must_fetch(it, node, chunk)?;
                vanished.extend(has_had.then_some(chunk));
            }
            Ok(vanished)
        };
        let vanished = self.context.index.run_task(Freshness::Local, select).await?;

        let local = &self.context.local;
        let new = Vec::from_iter(vanished.iter().filter(|chunk| !local.is_defective(**chunk)));
        if let Some(first) = new.first() {
            tracing::error!("the files of {} chunks are missing, among them {}", new.len(), first.path());
        }
        vanished.iter().for_each(|chunk| local.comparison().add_vanished(*chunk));
        Ok(())
    }

    /// Records in the index that this node has all chunks of these volumes. Skips volumes that are not moving.
    async fn mark_moves(&self, volumes: &[u32]) -> Result<(), Error> {
        let (placements, node) = (self.placements.clone(), self.node);
        let moving: Vec<u32> =
            volumes.iter().copied().filter(|it| placements[*it as usize].is_moving()).collect();
        if moving.is_empty() {
            return Ok(());
        }
        self.context.chunks.on_disk(None, ChunkFolder::sync).await?;
        let mark = move |it: &mut IndexTransaction| {
            moving
                .iter()
                .try_for_each(|volume| copies::mark(it, *volume, &placements[*volume as usize], node))
        };
        self.context.index.run_task(Freshness::Local, mark).await
    }

    /// Returns those of `chunks` whose local file is missing or damaged. Reads all their bytes.
    async fn find_unreadable(&self, chunks: Vec<ChunkId>) -> Vec<ChunkId> {
        let mut unreadable = Vec::new();
        for chunk in chunks {
            let check = move |folder: &ChunkFolder| Ok(folder.check(chunk).is_ok());
            let is_good = self.context.chunks.on_disk(None, check).await == Ok(true);
            unreadable.extend((!is_good).then_some(chunk));
        }
        unreadable
    }

    /// Returns those of `chunks` that have no local file.
    async fn find_missing(&self, chunks: Vec<ChunkId>) -> Result<Vec<ChunkId>, Error> {
        if chunks.is_empty() {
            return Ok(chunks);
        }
        let find_missing = move |folder: &ChunkFolder| {
            let missing = chunks.into_iter().map(|chunk| Ok((!folder.contains(chunk)?).then_some(chunk)));
            missing.filter_map(Result::transpose).collect()
        };
        self.context.chunks.on_disk(None, find_missing).await
    }

    /// Fetches the chunks that this node should have. Returns those that have failed, although a node may have them.
    async fn fetch_all(&self, chunks: Vec<ChunkId>) -> Vec<ChunkId> {
        let fetches: Vec<_> = chunks
            .into_iter()
            .map(|chunk| async move { self.fetch(chunk).await.err().map(|_| chunk) })
            .collect();
        let outcomes: Vec<_> = stream::iter(fetches).buffer_unordered(FETCHES_AT_ONCE).collect().await;
        outcomes.into_iter().flatten().collect()
    }

    /// Fetches a chunk, unless it is no longer needed. Also succeeds if the chunk is lost, which the status then shows.
    async fn fetch(&self, chunk: ChunkId) -> Result<(), Error> {
        let (local, node) = (&self.context.local, self.node);
        let find = move |it: &mut IndexTransaction| {
            let is_needed = is_owner(&copies::placements(it)?, chunk.volume, node);
            Ok(copies::find(it, chunk)?.filter(|_| is_needed))
        };
        if let Some(record) = self.context.index.run_task(Freshness::Local, find).await? {
            match self.context.chunks.fetch(chunk, record.size).await {
                Ok(()) => {}
                Err(cause) if cause.kind == ErrorKind::Corrupt => {
                    local.note_defect(chunk, Some(record.origin));
                    return Ok(());
                }
                Err(cause) => {
                    local.note_defect(chunk, None);
                    return Err(cause);
                }
            }
        }
        local.defects.lock().remove(&chunk);
        Ok(())
    }
}

fn is_owner(placements: &[ReplicaSet], volume: u32, node: NodeId) -> bool {
    placements.get(volume as usize).is_some_and(|placement| placement.added_by(node).is_some())
}

/// Returns whether the index places a volume only on other nodes than `node`. Returns `false` for a volume without a
/// placement.
fn has_left(placements: &[ReplicaSet], volume: u32, node: NodeId) -> bool {
    (volume as usize) < placements.len() && !is_owner(placements, volume, node)
}

/// Returns whether a chunk without a record counts as garbage. It does not if the index may have lost records.
fn may_sweep(current: &catalog::CurrentCatalog) -> bool {
    let cluster = current.cluster();
    let is_lost = |range: &ReplicaSet| range.moves.is_lost && RangeStore::Objects.has(range);
    catalog::SWEEPS.value_in(&cluster.settings) == 1 && !cluster.ranges.iter().any(is_lost)
}

#[cfg(test)]
mod tests {
    use catalog::testing::ids;
    use core_types::GroupId;

    use super::*;

    #[test]
    fn a_volume_has_left_only_if_its_placement_names_other_nodes() {
        let placement =
            |nodes| ReplicaSet { group: GroupId(0), replicas: ids(nodes), moves: Default::default() };
        let placements = [placement(&[1, 2]), placement(&[2, 3])];
        assert_eq!([0, 1, 2].map(|volume| has_left(&placements, volume, NodeId(1))), [false, true, false]);
    }
}

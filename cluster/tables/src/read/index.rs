//! Reads the entries of a secondary index.
//!
//! The entries of an index are on the nodes that store the indexed rows, but all in one partition. So no node has all
//! entries. A read asks so many nodes that they include, for every range of the table, as many owners as the
//! consistency level requires. While owners change, these are old and new ones.
//!
//! The answers contain only live entries. Outdated entries among them do no harm, because queries check the rows. This
//! read repairs nothing: an owner that lacks a row gets its entries together with the row.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    sync::Arc,
};

use api::{Completion, Page, RingRange};
use core_types::{ColumnId, Error, ErrorKind, NodeId};
use lsm::{ReadSpec, merge_pages};
use quorum::{ReplicaMask, Replicas, Requirement, Unavailable};
use runtime::sync::{Mutex, MutexGuard};

use super::{ReadJob, ends_read, replica_request::ReplicaRequest, too_few_answers};

/// A read of index entries that waits for the answers of nodes.
struct IndexRead {
    request: ReplicaRequest,
    /// Columns that the caller has requested. The nodes return all columns, because the merge needs them.
    columns: Option<Vec<ColumnId>>,
    state: Mutex<State>,
}

struct State {
    /// Nodes whose answers suffice, nearest first.
    chosen: Vec<NodeId>,
    asked: BTreeSet<NodeId>,
    failed: BTreeSet<NodeId>,
    /// Errors of the nodes that have failed.
    errors: Vec<(NodeId, Error)>,
    pages: BTreeMap<NodeId, Page>,
    /// `None` after the read has ended.
    completion: Option<Completion<Page>>,
}

/// Reads a page of index entries.
pub(super) fn read(job: ReadJob, spec: ReadSpec, completion: Completion<Page>) {
    let chosen = match choose(&job, &BTreeSet::new(), &BTreeSet::new()) {
        Ok(chosen) => chosen,
        Err(cause) => return completion.complete(Err(cause)),
    };
    let state = Mutex::new(State {
        chosen,
        asked: BTreeSet::new(),
        failed: BTreeSet::new(),
        errors: Vec::new(),
        pages: BTreeMap::new(),
        completion: Some(completion),
    });
    let columns = spec.columns.clone();
    let request = ReplicaRequest { job, spec: ReadSpec { columns: None, ..spec } };
    let read = Arc::new(IndexRead { request, columns, state });
    read.ask_chosen(read.lock());
}

impl IndexRead {
    /// Asks the chosen nodes that were not asked yet.
    fn ask_chosen(self: &Arc<Self>, mut state: MutexGuard<'_, State>) {
        let State { chosen, asked, .. } = &mut *state;
        let unasked: Vec<NodeId> = chosen.iter().copied().filter(|node| asked.insert(*node)).collect();
        drop(state);
        // This node is the first one. It reads last, while the other nodes read too.
        for node in unasked.into_iter().rev() {
            let own = self.clone();
            self.request.ask(node, move |answer| own.on_answer(node, answer));
        }
    }

    fn on_answer(self: &Arc<Self>, node: NodeId, answer: Result<Page, Error>) {
        let mut state = self.lock();
        if state.completion.is_none() {
            return;
        }
        let failure = match answer {
            Ok(page) => {
                state.pages.insert(node, page);
                None
            }
            Err(cause) if ends_read(&cause) => Some(cause),
            Err(cause) => {
                state.failed.insert(node);
                state.errors.push((node, cause));
                self.replace_failed(&mut state).err()
            }
        };
        let outcome = match failure {
            Some(cause) => Err(cause),
            None if state.chosen.iter().all(|node| state.pages.contains_key(node)) => {
                Ok(mem::take(&mut state.pages))
            }
            None => return self.ask_chosen(state),
        };
        let completion = state.completion.take();
        drop(state);
        if let Some(completion) = completion {
            completion.complete(outcome.map(|pages| self.merge(pages)));
        }
    }

    /// Chooses other nodes in place of those that have failed. If this is not possible, or the time is up, only the
    /// nodes that have already answered count.
    fn replace_failed(&self, state: &mut State) -> Result<(), Error> {
        let job = &self.request.job;
        let mut chosen = choose(job, &state.asked, &state.failed);
        if chosen.is_err() || job.time_left().is_zero() {
            let State { failed, pages, .. } = state;
            failed.extend(job.info.ring.regions.keys().filter(|node| !pages.contains_key(*node)));
            chosen = choose(job, &state.asked, &state.failed);
        }
        state.chosen = chosen.map_err(|error| match error.kind {
            ErrorKind::Unavailable { required, alive } => {
                too_few_answers(alive, required, mem::take(&mut state.errors))
            }
            _ => error,
        })?;
        Ok(())
    }

    fn merge(&self, pages: BTreeMap<NodeId, Page>) -> Page {
        let spec = ReadSpec { columns: self.columns.clone(), ..self.request.spec.clone() };
        merge_pages(&spec, pages.into_values().collect())
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock()
    }
}

/// Chooses the nodes for a read of index entries, nearest first. Prefers nodes that were `asked` before, and leaves out
/// those that have `failed`.
fn choose(job: &ReadJob, asked: &BTreeSet<NodeId>, failed: &BTreeSet<NodeId>) -> Result<Vec<NodeId>, Error> {
    let ring = &job.info.ring;
    // Many ranges have the same owners.
    let ranges: BTreeMap<[&[NodeId]; 3], &RingRange> =
        ring.ranges.iter().map(|range| (range.owner_sets(), range)).collect();
    let failed: Vec<NodeId> = failed.iter().copied().collect();
    let ranges = ranges.into_values().map(|range| job.plan(range, &failed));
    let ranges = ranges.collect::<Result<Vec<_>, Error>>()?;

    let region = &job.context.settings.region;
    let is_far = |node: &NodeId| ring.regions.get(node) != Some(region);
    let mut nodes: Vec<NodeId> = ring.regions.keys().copied().collect();
    nodes.sort_by_key(|node| {
        (!asked.contains(node), *node != job.local, is_far(node), *node < job.local, *node)
    });
    Ok(covering_nodes(&nodes, &ranges)?)
}

/// Returns the `nodes` to ask, so that they include enough owners of every range. `ranges` contains the owners of each
/// range, and how many of them must answer. No node of the result could be left out. Where there is a choice, the first
/// nodes are taken.
fn covering_nodes(nodes: &[NodeId], ranges: &[(Replicas, Requirement)]) -> Result<Vec<NodeId>, Unavailable> {
    let mut asked: Vec<ReplicaMask> = ranges.iter().map(|(replicas, _)| replicas.alive()).collect();
    for ((_, requirement), alive) in ranges.iter().zip(&asked) {
        requirement.unavailable(*alive)?;
    }
    let mut needed = Vec::new();
    for node in nodes.iter().rev() {
        let without = |(replicas, _): &(Replicas, Requirement), asked: &ReplicaMask| {
            asked.difference(replicas.matching(|other| other == *node))
        };
        let fewer: Vec<ReplicaMask> =
            ranges.iter().zip(&asked).map(|(range, asked)| without(range, asked)).collect();
        if ranges.iter().zip(&fewer).all(|((_, requirement), fewer)| requirement.is_met(*fewer)) {
            asked = fewer;
        } else {
            needed.push(*node);
        }
    }
    needed.reverse();
    Ok(needed)
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use proptest::{prelude::*, sample::subsequence};

    use super::*;

    /// Returns the nodes to ask for entries of ranges with these owners, of which `needed` must answer.
    fn covering(ranges: &[Vec<u64>], needed: u32, dead: &[u64]) -> Result<Vec<u64>, Unavailable> {
        let plan = |owners: &Vec<u64>| {
            let nodes = owners.iter().map(|node| (NodeId(*node), !dead.contains(node)));
            let replicas = Replicas::new(nodes).unwrap();
            (replicas, Requirement::of_all(&replicas, needed))
        };
        let ranges: Vec<_> = ranges.iter().map(plan).collect();
        let nodes: Vec<NodeId> = (1..=9).map(NodeId).collect();
        Ok(covering_nodes(&nodes, &ranges)?.into_iter().map(|node| node.0).collect())
    }

    #[test]
    fn few_near_nodes_cover_all_ranges() {
        let everywhere = [vec![1, 2, 3]];
        assert_eq!(covering(&everywhere, 1, &[]), Ok(vec![1]));
        assert_eq!(covering(&everywhere, 2, &[1]), Ok(vec![2, 3]));
        assert_eq!(covering(&everywhere, 2, &[1, 2]), Err(Unavailable { required: 2, alive: 1 }));
        // Each range belongs to the next three of nine nodes.
        let ring: Vec<Vec<u64>> =
            (0..9).map(|first| (first..first + 3).map(|node| node % 9 + 1).collect()).collect();
        assert_eq!(covering(&ring, 1, &[]), Ok(vec![1, 4, 7]));
        assert_eq!(covering(&ring, 2, &[]).unwrap().len(), 6);
        assert_eq!(covering(&ring, 3, &[]).unwrap().len(), 9);
        assert_eq!(covering(&ring, 1, &[4, 5, 6]), Err(Unavailable { required: 1, alive: 0 }));
    }

    proptest! {
        #[test]
        fn every_range_is_covered_and_no_node_is_superfluous(
            ranges in prop::collection::vec(subsequence((1..=9).collect::<Vec<u64>>(), 3), 1..30),
            needed in 1u32..4,
            dead in subsequence((1..=9).collect::<Vec<u64>>(), 0..3),
        ) {
            let is_covered = |nodes: &[u64]| {
                let count = |owners: &Vec<u64>| owners.iter().filter(|owner| nodes.contains(owner)).count();
                ranges.iter().all(|owners| count(owners) >= needed as usize)
            };
            let alive: Vec<u64> = (1..=9).filter(|node| !dead.contains(node)).collect();
            let nodes = covering(&ranges, needed, &dead);
            prop_assert_eq!(nodes.is_ok(), is_covered(&alive));
            if let Ok(nodes) = nodes {
                prop_assert!(is_covered(&nodes) && nodes.iter().all(|node| alive.contains(node)));
                for left_out in &nodes {
                    let fewer: Vec<u64> = nodes.iter().copied().filter(|node| node != left_out).collect();
                    prop_assert!(!is_covered(&fewer));
                }
            }
        }
    }
}

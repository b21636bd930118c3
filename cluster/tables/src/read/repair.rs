//! Brings stale owners up to date before the client gets a page.
//!
//! Otherwise, the next read could ask other owners and return older data.
//!
//! The rows are labelled with the ring version of the read, also on this node. Otherwise, an owner could store them
//! after its range was copied, and the new owners would lack them.

use std::sync::Arc;

use core_types::{Error, Mutation, NodeId, is_injected};
use multi_raft::settings::InjectedBug;
use quorum::{ReplicaMask, Replicas, Requirement};
use runtime::sync::Mutex;

use super::replica_request::ReplicaRequest;
use crate::replica_writes::{planned_schema, send_planned, store_mutations};

/// Tracks which owners have everything that a read returns.
struct Progress {
    replicas: Replicas,
    requirement: Requirement,
    /// Owners that have everything.
    complete: ReplicaMask,
    /// Owners that may still get what they lack.
    waiting: ReplicaMask,
    /// Owners that could not be brought up to date.
    failed: Vec<NodeId>,
}

impl Progress {
    /// Starts with the owners that have answered the read. `stale` contains those that lack something.
    fn new(
        (replicas, requirement): (Replicas, Requirement),
        answered: &[NodeId],
        stale: &[NodeId],
    ) -> Progress {
        let waiting = replicas.matching(|node| stale.contains(&node));
        let complete = replicas.matching(|node| answered.contains(&node)).difference(waiting);
        Progress { replicas, requirement, complete, waiting, failed: Vec::new() }
    }

    /// Records whether a stale owner now has everything. Returns `Ok` if enough owners do, and the owners that have
    /// failed if the others are too few. Returns `None` while this is not certain.
    fn repaired(&mut self, node: NodeId, outcome: Result<(), Error>) -> Option<Result<(), Vec<NodeId>>> {
        let owner = self.replicas.matching(|other| other == node);
        self.waiting = self.waiting.difference(owner);
        match outcome {
            Ok(()) => self.complete = self.complete.union(owner),
            Err(_) => self.failed.push(node),
        }
        if self.requirement.is_met(self.complete) {
            Some(Ok(()))
        } else if self.requirement.can_be_met(self.complete.union(self.waiting)) {
            None
        } else {
            Some(Err(self.failed.clone()))
        }
    }
}

/// Sends stale owners what they lack. `answered` contains all owners that have answered the read.
///
/// `done` gets `Ok` when as many owners as the read requires have everything. If this is not possible, it gets the
/// owners that have failed.
pub(super) fn repair(
    ReplicaRequest { job, spec }: &ReplicaRequest,
    plan: (Replicas, Requirement),
    answered: &[NodeId],
    repairs: Vec<(NodeId, Vec<Mutation>)>,
    done: impl FnOnce(Result<(), Vec<NodeId>>) + Send + 'static,
) {
    // Without the reader, the node is stopping. Dropping `done` reports this.
    let Some(reader) = job.reader.upgrade() else { return };
    if is_injected!(reader.context.settings.injected_bug, InjectedBug::ReadRepairSkipped) {
        return done(Ok(()));
    }
    metrics::counter!("holdfast_read_repairs_total").increment(repairs.len() as u64);
    let stale: Vec<NodeId> = repairs.iter().map(|(node, _)| *node).collect();
    let pending = Arc::new(Mutex::new((Progress::new(plan, answered, &stale), Some(done))));
    for (node, mutations) in repairs {
        let pending = pending.clone();
        let repaired = move |outcome: Result<(), Error>| {
            let mut pending = pending.lock();
            let Some(outcome) = pending.0.repaired(node, outcome) else { return };
            let done = pending.1.take();
            drop(pending);
            if let Some(done) = done {
                done(outcome);
            }
        };
        let rings = vec![(spec.table, job.info.ring.version)];
        let schema = planned_schema(&reader.context, rings, job.begun_at);
        if node == job.local {
            // The read may continue with other rows. This would take too long on the log's thread.
            let read_pool = reader.context.read_pool.clone();
            let repaired = move |outcome| read_pool.submit(Box::new(move |_| repaired(outcome)));
            store_mutations(&reader.context, &reader.log, mutations, schema, repaired);
        } else {
            send_planned(&reader.context, node, &mutations, &schema, job.time_left(), repaired);
        }
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    const NODES: [NodeId; 4] = [NodeId(1), NodeId(2), NodeId(3), NodeId(4)];

    /// Nodes 1 to 3 have answered a read that needs three of four owners.
    fn progress(stale: &[NodeId]) -> Progress {
        let replicas = Replicas::new(NODES.map(|node| (node, true))).unwrap();
        Progress::new((replicas, Requirement::of_all(&replicas, 3)), &NODES[..3], stale)
    }

    #[test]
    fn the_client_waits_until_enough_owners_are_up_to_date() {
        let mut progress = progress(&[NodeId(1), NodeId(3)]);
        assert_eq!(progress.repaired(NodeId(3), Ok(())), None);
        assert_eq!(progress.repaired(NodeId(1), Ok(())), Some(Ok(())));
    }

    #[test]
    fn owners_that_cannot_be_repaired_are_reported() {
        let mut progress = progress(&[NodeId(2), NodeId(3)]);
        let full = Err(Error::busy("the disk is full"));
        assert_eq!(progress.repaired(NodeId(2), full), Some(Err(vec![NodeId(2)])));
    }
}

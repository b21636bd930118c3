//! Reads rows that have the same owners.

use std::sync::Arc;

use api::{Completion, Page, RingRange, on_completion};
use core_types::{Error, ErrorKind, NodeId};
use lsm::{MergedAnswer, RawPage, merge_answers};
use quorum::{Replicas, Requirement};

use super::{gathering::gather, repair::repair, replica_request::ReplicaRequest, too_few_answers};

/// A read of rows that have the same owners.
pub(super) struct OwnersRead {
    pub(super) request: Arc<ReplicaRequest>,
    pub(super) owners: AskedOwners,
}

/// Says which owners a read asks.
pub(super) enum AskedOwners {
    /// As many owners of this range as the level requires, without those that have failed.
    Enough { range: RingRange, failed: Vec<NodeId> },
    /// Each of these nodes.
    Each(Vec<NodeId>),
}

impl OwnersRead {
    /// Asks as many owners as necessary. If a single answer suffices, the owner returns the finished page. Otherwise,
    /// the owners return everything that they store, including deletions, so that their answers can be merged.
    pub(super) fn begin(self, completion: Completion<Page>) {
        let plan = match self.plan() {
            Ok(plan) => plan,
            Err(cause) => return completion.complete(Err(cause)),
        };
        let request = self.request.clone();
        if plan.1.needs_one() {
            let answered = on_completion(move |answers: Result<Vec<(NodeId, Page)>, Error>| {
                let page = answers.map(|mut all| all.pop().expect("a completed read has an answer").1);
                completion.complete(page);
            });
            return gather(request, plan, answered);
        }
        let answered = on_completion(move |answers: Result<Vec<(NodeId, RawPage)>, Error>| match answers {
            Ok(answers) => self.merge(plan, answers, completion),
            Err(cause) => completion.complete(Err(cause)),
        });
        gather(request, plan, answered);
    }

    /// Returns the nodes that may answer, and how many of them must.
    fn plan(&self) -> Result<(Replicas, Requirement), Error> {
        let job = &self.request.job;
        match &self.owners {
            AskedOwners::Enough { range, failed } => job.plan(range, failed),
            AskedOwners::Each(nodes) => {
                let replicas = job.replicas(nodes)?;
                Ok((replicas, Requirement::of_all(&replicas, nodes.len() as u32)))
            }
        }
    }

    /// Merges the answers. Completes the read when enough owners have everything that the page contains.
    fn merge(
        self,
        plan: (Replicas, Requirement),
        answers: Vec<(NodeId, RawPage)>,
        completion: Completion<Page>,
    ) {
        let answered: Vec<NodeId> = answers.iter().map(|(node, _)| *node).collect();
        let MergedAnswer { page, repairs } = merge_answers(&self.request.spec, answers);
        if repairs.is_empty() {
            return completion.complete(Ok(page));
        }
        let request = self.request.clone();
        repair(&request, plan, &answered, repairs, move |repaired| match repaired {
            Ok(()) => completion.complete(Ok(page)),
            Err(failed) => self.begin_without(failed, completion),
        });
    }

    /// Reads again without the owners that could not be brought up to date. Fails if each of them is needed.
    fn begin_without(mut self, newly_failed: Vec<NodeId>, completion: Completion<Page>) {
        match &mut self.owners {
            AskedOwners::Enough { failed, .. } => failed.extend(newly_failed),
            AskedOwners::Each(nodes) => {
                let (asked, received) = (nodes.len(), nodes.len() - newly_failed.len());
                let error = too_few_answers(received as u32, asked as u32, Vec::new());
                return completion.complete(Err(error));
            }
        }
        self.begin(on_completion(move |page: Result<Page, Error>| {
            completion.complete(page.map_err(|error| match error.kind {
                // The read has already begun, so this is no longer the right error.
                ErrorKind::Unavailable { required, alive } => too_few_answers(alive, required, Vec::new()),
                _ => error,
            }));
        }));
    }
}

//! Collects the answers of the owners of some rows, until there are as many as the consistency level requires.

use std::{mem, sync::Arc};

use api::Completion;
use core_types::{Error, NodeId};
use quorum::{ReadRound, ReadStep, Replicas, Requirement};
use runtime::sync::Mutex;

use super::{answer::ReplicaAnswer, ends_read, replica_request::ReplicaRequest, too_few_answers};

/// A further owner is asked when this fraction of the read's time has passed: after 250 ms for rows of one partition.
const LATE_DIVISOR: u32 = 20;

/// A read that waits for the answers of owners.
struct Gathering<A: ReplicaAnswer> {
    request: Arc<ReplicaRequest>,
    state: Mutex<State<A>>,
}

struct State<A: ReplicaAnswer> {
    round: ReadRound<A>,
    /// Errors of the owners that have failed.
    errors: Vec<(NodeId, Error)>,
    /// `None` after the read has ended.
    completion: Option<Completion<Vec<(NodeId, A)>>>,
}

/// Asks as many of the first `replicas` as `requirement` says. If one of them fails or takes long, the next one is asked
/// too.
pub(super) fn gather<A: ReplicaAnswer>(
    request: Arc<ReplicaRequest>,
    (replicas, requirement): (Replicas, Requirement),
    completion: Completion<Vec<(NodeId, A)>>,
) {
    let round = match ReadRound::<A>::begin(replicas, requirement) {
        Ok(round) => round,
        Err(cause) => return completion.complete(Err(cause.into())),
    };
    let targets: Vec<NodeId> = round.targets().collect();
    let state = Mutex::new(State { round, errors: Vec::new(), completion: Some(completion) });
    let gathering = Arc::new(Gathering { request, state });
    // This node is the first target. It reads last, while the other nodes read too.
    targets.into_iter().rev().for_each(|node| gathering.ask(node));
    let job = &gathering.request.job;
    let waiting = Arc::downgrade(&gathering);
    let on_late = Box::new(move || {
        if let Some(gathering) = waiting.upgrade() {
            gathering.on_late();
        }
    });
    job.context.rpc.after(job.time_left() / LATE_DIVISOR, on_late);
}

impl<A: ReplicaAnswer> Gathering<A> {
    fn ask(self: &Arc<Self>, node: NodeId) {
        let own = self.clone();
        self.request.ask(node, move |answer| own.on_answer(node, answer));
    }

    fn on_late(self: &Arc<Self>) {
        let step = self.state.lock().round.answers_are_late();
        if let ReadStep::Ask(next) = step {
            metrics::counter!("holdfast_late_reads_total").increment(1);
            self.ask(next);
        }
    }

    fn on_answer(self: &Arc<Self>, node: NodeId, answer: Result<A, Error>) {
        let mut state = self.state.lock();
        let step = match answer {
            Ok(answer) => state.round.answered(node, answer),
            Err(cause) => {
                let is_last = ends_read(&cause);
                state.errors.push((node, cause));
                if is_last { state.round.timeout() } else { state.round.replica_failed(node) }
            }
        };
        let step = match step {
            ReadStep::Ask(_) if self.request.job.time_left().is_zero() => state.round.timeout(),
            step => step,
        };
        let outcome = match step {
            ReadStep::Wait => return,
            ReadStep::Ask(next) => {
                drop(state);
                return self.ask(next);
            }
            ReadStep::Done(answers) => Ok(answers),
            ReadStep::Failed { received, required } => {
                Err(too_few_answers(received, required, mem::take(&mut state.errors)))
            }
        };
        let completion = state.completion.take();
        drop(state);
        if let Some(completion) = completion {
            completion.complete(outcome);
        }
    }
}

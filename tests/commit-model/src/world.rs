//! Takes the steps of a run, and lets it come to rest.

use crate::{
    cluster::Cluster,
    coordinator::{Coordinator, Ending},
    omission::Rules,
    step::{RequestId, RequestKind, Source, Step},
    story::Story,
    workload::{Program, RANGES, TransactionId},
};

/// Number of rounds in which a run comes to rest. A withdrawn attempt needs the most: question, answer, and withdrawal.
const SETTLING_ROUNDS: usize = 6;

pub(crate) struct World {
    pub(crate) cluster: Cluster,
    pub(crate) coordinators: Vec<Coordinator>,
    /// A transaction whose snapshot is older than a commit that was acknowledged before it began, and that commit.
    pub(crate) stale_begin: Option<(TransactionId, TransactionId)>,
}

impl World {
    pub(crate) fn new(programs: &[Program], rules: Rules, story: Story) -> World {
        let coordinators =
            programs.iter().enumerate().map(|(id, it)| Coordinator::new(TransactionId(id), it.clone()));
        World { cluster: Cluster::new(rules, story), coordinators: coordinators.collect(), stale_begin: None }
    }

    /// Takes a step. Returns `None` if it is not possible now.
    pub(crate) fn take(&mut self, step: Step) -> Option<()> {
        let cluster = &mut self.cluster;
        match step {
            Step::Continue(id, source) => self.continue_transaction(id, source),
            Step::TimeOut(id) => self.coordinators[id.0].time_out(cluster),
            Step::Die(id) => self.coordinators[id.0].die(cluster),
            Step::Arrive(request) => cluster.arrive(request),
            Step::Commit(range, attempt) => {
                cluster.ranges[range.0].continue_commit(attempt, &mut cluster.service, &mut cluster.story)
            }
            Step::Apply(range) => cluster.apply(range),
            Step::Elect(range) => {
                cluster.elect(range);
                Some(())
            }
            Step::TakeTimestamp => {
                let timestamp = cluster.service.issue(false);
                cluster.story.tell(format_args!("some other commit takes the timestamp {timestamp}"));
                Some(())
            }
            Step::Resolve(range, attempt) => cluster.resolve(range, attempt),
            Step::Release(range, attempt) => cluster.release(range, attempt),
            Step::Collect(range, timestamps_ago) => cluster.collect(range, timestamps_ago),
            Step::Deliver => cluster.deliver(),
        }
    }

    fn continue_transaction(&mut self, id: TransactionId, source: Source) -> Option<()> {
        let was_new = self.coordinators[id.0].is_new();
        self.coordinators[id.0].step(source, &mut self.cluster)?;
        let snapshot = self.coordinators[id.0].footprint.checked_at;
        let is_missed =
            |other: &&Coordinator| matches!(other.ending(), Some(Ending::Committed(at)) if at > snapshot);
        if was_new && let Some(missed) = self.coordinators.iter().find(is_missed) {
            self.stale_begin = Some((id, missed.id()));
        }
        Some(())
    }

    /// Returns the steps that the ranges can take by themselves, with each request that has not arrived yet.
    pub(crate) fn steps_of_ranges(&self) -> Vec<Step> {
        let new_requests = self.cluster.requests.iter().filter(|request| request.arrivals == 0);
        let mut steps = Vec::from_iter(new_requests.map(|request| Step::Arrive(request.id)));
        for (id, range) in RANGES.into_iter().zip(&self.cluster.ranges) {
            steps.extend(range.committing.keys().map(|attempt| Step::Commit(id, *attempt)));
            steps.extend(range.proposed.front().map(|_| Step::Apply(id)));
            steps.extend(range.state().prepared.keys().map(|attempt| Step::Resolve(id, *attempt)));
            let awaited =
                range.state().decisions.iter().filter(|(_, decision)| decision.kept_until.is_none());
            steps.extend(awaited.map(|(attempt, _)| Step::Release(id, *attempt)));
        }
        steps.push(Step::Deliver);
        steps
    }

    /// Lets all coordinators die, and the ranges work without further faults.
    pub(crate) fn settle(&mut self) {
        for id in 0..self.coordinators.len() {
            self.take(Step::Die(TransactionId(id)));
        }
        for _ in 0..SETTLING_ROUNDS {
            while self.steps_of_ranges().into_iter().filter_map(|step| self.take(step)).count() > 0 {}
            if self.is_at_rest() {
                return;
            }
            // An election may have dropped the entry of a request. The ranges repeat theirs.
            let is_repeated = |id: &RequestId| !matches!(id.kind, RequestKind::Prepare | RequestKind::Decide);
            for request in
                Vec::from_iter(self.cluster.requests.iter().map(|request| request.id).filter(is_repeated))
            {
                self.take(Step::Arrive(request));
            }
        }
    }

    /// Returns whether no range has locks, or a decision that it must keep for others.
    pub(crate) fn is_at_rest(&self) -> bool {
        self.cluster.ranges.iter().map(|range| range.state()).all(|state| {
            state.prepared.is_empty()
                && state.decisions.values().all(|decision| decision.kept_until.is_some())
        })
    }
}

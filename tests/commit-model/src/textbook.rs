//! Two-phase commit and three-phase commit as the textbooks have them: no party is replicated.
//!
//! One coordinator and two participants exchange messages in order. When none is left, the participants time out.

use std::collections::VecDeque;

const PARTICIPANTS: [&str; 2] = ["A", "B"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Protocol {
    TwoPhase,
    ThreePhase,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fault {
    /// The coordinator dies. The participants still reach each other.
    Death,
    /// The network cuts B off from the coordinator and from A.
    Partition,
}

/// The state of a participant. An order of the coordinator names the state to which it leads.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum State {
    New,
    /// It has promised that it can commit, and keeps its locks.
    Prepared,
    /// It knows that all have prepared.
    Precommitted,
    Committed,
    Aborted,
}

impl State {
    fn order(self) -> &'static str {
        ["begin", "prepare", "precommit", "commit", "abort"][self as usize]
    }

    pub(crate) fn is_final(self) -> bool {
        matches!(self, State::Committed | State::Aborted)
    }
}

pub(crate) struct Run {
    protocol: Protocol,
    pub(crate) states: [State; 2],
    pub(crate) story: String,
}

impl Run {
    /// Runs a transaction, with a fault after `orders` orders have reached their participants.
    pub(crate) fn new(protocol: Protocol, fault: Fault, orders: usize) -> Run {
        let mut run = Run { protocol, states: [State::New; 2], story: String::new() };
        let phases = [State::Prepared, State::Precommitted, State::Committed].into_iter();
        let phases = phases.filter(|phase| *phase != State::Precommitted || protocol == Protocol::ThreePhase);
        // Each phase begins when all participants have confirmed the one before.
        let mut queue = VecDeque::from_iter(phases.flat_map(|phase| [(0, phase), (1, phase)]));
        for (participant, order) in queue.drain(..orders.min(queue.len())) {
            run.states[participant] = order;
            run.tell(&format!(
                "the coordinator tells {} to {}, and gets its answer",
                PARTICIPANTS[participant],
                order.order()
            ));
        }
        match fault {
            Fault::Death => {
                run.tell("the coordinator dies");
                run.terminate(&[0, 1]);
            }
            Fault::Partition => {
                run.tell("the network cuts B off");
                run.continue_without_b(queue.front().map(|(_, order)| *order));
                run.terminate(&[1]);
            }
        }
        run
    }

    fn tell(&mut self, sentence: &str) {
        self.story.push_str(&format!("{sentence}\n"));
    }

    /// Lets the coordinator time out while it waits for B to confirm the order `pending`.
    fn continue_without_b(&mut self, pending: Option<State>) {
        let Some(pending) = pending.filter(|_| !self.states[0].is_final()) else { return };
        // Once all have prepared, the coordinator has chosen to commit. It takes a silent participant for dead.
        self.states[0] = if pending == State::Prepared { State::Aborted } else { State::Committed };
        self.tell(&format!(
            "the coordinator gets no answer from B, and tells A to {}",
            self.states[0].order()
        ));
    }

    /// Lets the participants that reach only each other try to end the transaction.
    fn terminate(&mut self, group: &[usize]) {
        let waiting = Vec::from_iter(group.iter().copied().filter(|at| !self.states[*at].is_final()));
        let has = |state| group.iter().any(|at| self.states[*at] == state);
        let (outcome, reason) = if has(State::Committed) || has(State::Precommitted) {
            (Some(State::Committed), "finds that all had prepared")
        } else if has(State::New) || has(State::Aborted) {
            (Some(State::Aborted), "finds that not all had prepared")
        } else if self.protocol == Protocol::ThreePhase {
            (Some(State::Aborted), "finds no precommit, and concludes that nobody has committed")
        } else {
            (None, "cannot know what the coordinator has decided")
        };
        for at in waiting {
            self.states[at] = outcome.unwrap_or(self.states[at]);
            let action = outcome
                .map_or("keeps its locks, and waits".to_owned(), |state| format!("{}s", state.order()));
            self.tell(&format!("{} times out, {reason}: it {action}", PARTICIPANTS[at]));
        }
    }
}

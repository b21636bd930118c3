//! Shortens a run that breaks an invariant, by removing steps and parts of its transactions.

use std::fmt;

use crate::{
    invariants,
    omission::Rules,
    step::Step,
    story::Story,
    workload::{Program, TransactionId},
    world::World,
};

/// Maximum number of steps that a coordinator saves if its program does one thing less.
const SAVED_STEPS: usize = 3;

/// A short run that breaks an invariant.
#[derive(Debug)]
pub(crate) struct Counterexample {
    pub(crate) seed: u64,
    pub(crate) steps: usize,
    story: String,
    pub(crate) violation: String,
}

impl Counterexample {
    pub(crate) fn new(seed: u64, rules: Rules, programs: Vec<Program>, steps: Vec<Step>) -> Counterexample {
        let mut case = Case { programs, steps };
        loop {
            let smaller = case.smaller().find_map(|case| case.failure(rules, Story(None)));
            let Some((smaller, ..)) = smaller else { break };
            case = smaller;
        }
        let (case, story, violation) =
            case.failure(rules, Story(Some(String::new()))).expect("the run has failed before");
        Counterexample { seed, steps: case.steps.len(), story: story.0.unwrap_or_default(), violation }
    }
}

impl fmt::Display for Counterexample {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "seed {}:\n{}VIOLATION: {}", self.seed, self.story, self.violation)
    }
}

struct Case {
    programs: Vec<Program>,
    steps: Vec<Step>,
}

impl Case {
    /// Runs the case. If it fails, returns it without the steps that were not possible, with its story and its violation.
    fn failure(mut self, rules: Rules, story: Story) -> Option<(Case, Story, String)> {
        let mut world = World::new(&self.programs, rules, story);
        self.steps.retain(|step| world.take(*step).is_some());
        let violation = invariants::judge(&mut world).err()?;
        Some((self, world.cluster.story, violation))
    }

    /// Returns the cases with fewer steps, and then those with a simpler program.
    fn smaller(&self) -> impl Iterator<Item = Case> {
        let starts = 0..self.steps.len();
        let parts = [16, 4, 2, 1]
            .into_iter()
            .flat_map(move |length| starts.clone().rev().map(move |at| at..at + length));
        let shorter = parts.map(|part| self.without(self.programs.clone(), |at| part.contains(&at)));
        shorter.chain((0..self.programs.len()).flat_map(|id| self.with_simpler_program(TransactionId(id))))
    }

    fn with_simpler_program(&self, id: TransactionId) -> Vec<Case> {
        let is_own = |at: &usize| matches!(self.steps[*at], Step::Continue(own, _) if own == id);
        let own_steps = Vec::from_iter((0..self.steps.len()).filter(is_own));
        let saved = (1..=SAVED_STEPS).flat_map(|count| own_steps.windows(count)).chain([&[][..]]);
        let mut cases = Vec::new();
        for program in self.programs[id.0].simpler() {
            let mut programs = self.programs.clone();
            programs[id.0] = program;
            cases.extend(saved.clone().map(|saved| self.without(programs.clone(), |at| saved.contains(&at))));
        }
        cases
    }

    fn without(&self, programs: Vec<Program>, is_removed: impl Fn(usize) -> bool) -> Case {
        let kept = self.steps.iter().enumerate().filter(|(at, _)| !is_removed(*at));
        Case { programs, steps: kept.map(|(_, step)| *step).collect() }
    }
}

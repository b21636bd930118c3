//! Tries random runs, until one breaks an invariant.
//!
//! Each seed gives the kinds of steps other weights, and stalls some parties for a while. With equal chances for all steps,
//! a reader would hardly ever wait for as long as a whole transaction and a garbage collection take.

use runtime::Entropy;

use crate::{
    coordinator::Ending,
    counterexample::Counterexample,
    invariants,
    omission::{Omission, Rules},
    step::{Source, Step},
    story::Story,
    workload::{KEYS, Program, RANGES, TransactionId},
    world::World,
};

/// Number of random steps that a run tries, including those that are not possible.
const TRIED_STEPS: usize = 300;
/// Maximum number of transactions in a run.
const TRANSACTIONS: usize = 4;
/// Number of parties that can stall: the coordinators, the ranges, and the network.
const PARTIES: usize = TRANSACTIONS + RANGES.len() + 1;

/// Totals of the events in all runs of a search.
#[derive(Debug, Default)]
pub(crate) struct Totals {
    pub(crate) steps: usize,
    pub(crate) commits: usize,
    pub(crate) two_phase_commits: usize,
    /// Commits whose clients have got no answer.
    pub(crate) unknown_commits: usize,
}

/// Runs the first `seeds` seeds, until one fails.
pub(crate) fn find(omission: Option<Omission>, seeds: u64) -> Result<Totals, Counterexample> {
    let (rules, mut totals) = (Rules(omission), Totals::default());
    for seed in 0..seeds {
        let entropy = Entropy::seeded(seed);
        let (keys, record_odds) = ([2, 2, 3, KEYS.len()][entropy.below(4) as usize], 1 << entropy.below(4));
        let count = 2 + entropy.below(TRANSACTIONS as u64 - 1);
        let programs = Vec::from_iter((0..count).map(|_| Program::random(&entropy, keys, record_odds)));
        let mut world = World::new(&programs, rules, Story(None));
        let steps = take_random_steps(&mut world, &entropy);
        if invariants::judge(&mut world).is_err() {
            return Err(Counterexample::new(seed, rules, programs, steps));
        }
        totals.steps += steps.len();
        for (_, footprint) in &world.cluster.commits {
            let ending = world.coordinators[footprint.attempt.transaction.0].ending();
            totals.commits += 1;
            totals.two_phase_commits += usize::from(footprint.program.participants().count() > 0);
            totals.unknown_commits += usize::from(ending == Some(Ending::Unknown));
        }
    }
    Ok(totals)
}

/// Returns the steps that were possible.
fn take_random_steps(world: &mut World, entropy: &Entropy) -> Vec<Step> {
    let choose = |count: usize| entropy.below(count as u64) as usize;
    let [repeats, time_outs, deaths, elections, other_commits, resolutions, releases, collections] =
        [(); 8].map(|()| [0, 0, 2, 4, 16][choose(5)]);
    let (old_odds, stall_odds, kept_timestamps) = (2 + choose(8), 5 << choose(3), choose(4));
    // Transactions that all begin at once mostly conflict.
    let begins = 1 << choose(4);
    let (mut stalled_until, mut taken) = ([0; PARTIES], Vec::new());
    for now in 0..TRIED_STEPS {
        if choose(stall_odds) == 0 {
            stalled_until[choose(PARTIES)] = now + choose(TRIED_STEPS / 2);
        }
        let (id, range) = (TransactionId(choose(world.coordinators.len())), RANGES[choose(RANGES.len())]);
        let source = if choose(old_odds) == 0 { Source::Oldest } else { Source::Newest };
        let requests = &world.cluster.requests;
        let repeat =
            requests.get(choose(requests.len().max(1))).map(|request| (repeats, Step::Arrive(request.id)));
        let mut weighted = vec![
            (time_outs / 4, Step::TimeOut(id)),
            (deaths / 16, Step::Die(id)),
            (elections / 2, Step::Elect(range)),
            (other_commits / 2, Step::TakeTimestamp),
            (collections, Step::Collect(range, kept_timestamps + choose(3))),
        ];
        let running = world.coordinators.iter().filter(|coordinator| coordinator.ending().is_none());
        weighted.extend(
            running
                .map(|it| (if it.is_new() { begins } else { 32 }, Step::Continue(it.id(), source)))
                .chain(repeat),
        );
        weighted.extend(world.steps_of_ranges().into_iter().map(|step| match step {
            Step::Resolve(..) => (resolutions / 2, step),
            Step::Release(..) => (2 + 2 * releases, step),
            Step::Deliver => (4, step),
            _ => (32, step),
        }));
        weighted.retain(|(_, step)| stalled_until[party_of(*step)] <= now);
        let mut position = choose(weighted.iter().map(|(weight, _)| weight).sum::<usize>().max(1));
        let chosen = weighted
            .into_iter()
            .find(|(weight, _)| position.checked_sub(*weight).map(|rest| position = rest).is_none());
        let Some(step) = chosen.and_then(|(_, step)| world.take(step).map(|()| step)) else { continue };
        taken.push(step);
        // Rules 2, 3 and 5 are for a reader on its way to a deciding range, and for a timestamp on its way to the log.
        let is_on_its_way = match step {
            Step::Continue(id, _) => world.coordinators[id.0].has_met_prepared_write(),
            Step::Commit(..) => choose(3) == 0,
            _ => false,
        };
        if is_on_its_way && choose(2) == 0 {
            stalled_until[party_of(step)] = now + choose(TRIED_STEPS / 2);
        }
    }
    taken
}

fn party_of(step: Step) -> usize {
    match step {
        Step::Continue(id, _) | Step::TimeOut(id) => id.0,
        Step::Commit(range, _) => TRANSACTIONS + range.0,
        _ => PARTIES - 1,
    }
}

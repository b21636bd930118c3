//! Gives all runs of a statement the same random values, and a clock that fits the sleeps that a later run skips.

use std::time::Duration;

use sql_types::Datum;

use super::{Attempts, Effects, Executor};
use crate::{
    interruption::{Interruption, RunResult, Wait},
    variables::Isolation,
};

/// Number of the values of each random function that later runs get again.
const MAX_RANDOM_VALUES: usize = 1_024;

impl Executor<'_> {
    /// Adjusts the `value` of a volatile function without arguments: the clock, a random number or a UUID.
    ///
    /// Runs that choose the same rows need the same locks. The functions for salts and keys have arguments.
    pub(super) fn as_in_earlier_runs(&self, function: &'static str, value: Datum) -> Datum {
        let mut effects = self.effects.borrow_mut();
        if let Datum::Timestamp(now) = value {
            effects.rare.has_read_clock = true;
            let skipped_later = self.attempts.remembered.slept.get().saturating_sub(effects.rare.sleep);
            return Datum::Timestamp(now - skipped_later.as_micros() as i64);
        }
        let mut all = self.attempts.remembered.random_values.borrow_mut();
        let (earlier, used) =
            (all.entry(function).or_default(), effects.rare.used_random_values.entry(function).or_default());
        if *used == MAX_RANDOM_VALUES {
            return value;
        } else if *used == earlier.len() {
            earlier.push(value);
        }
        *used += 1;
        earlier[*used - 1].clone()
    }

    /// Sleeps, unless earlier runs have done so.
    ///
    /// A function then gets a new snapshot, because it may be waiting for a commit. That needs a new run, so the intervals double.
    pub(super) fn sleep(&self, time: Duration) -> RunResult<()> {
        self.rare_effects().sleep += time;
        let rest = self.effects.borrow().rare.sleep.saturating_sub(self.attempts.remembered.slept.get());
        if !rest.is_zero() {
            self.wait(Wait::Sleep(rest))?;
        }
        let (slept, earlier) =
            (self.attempts.remembered.slept.get(), &self.attempts.remembered.slept_before_snapshot);
        let may_refresh =
            self.locals().is_some() && self.state.variables.isolation() == Isolation::ReadCommitted;
        if may_refresh && slept > 2 * earlier.get() {
            earlier.set(slept);
            return Err(Interruption::NeedsSnapshot);
        }
        Ok(())
    }
}

impl Attempts {
    /// Corrects the clock for the next run, if a complete run has skipped fewer sleeps than its clock has assumed.
    /// Returns whether it has done so, which happens at most once.
    pub(crate) fn correct_clock(&mut self, effects: &Effects) -> bool {
        let Some(remembered) = self.remembered.get_mut() else { return false };
        let is_behind = effects.rare.has_read_clock
            && effects.rare.sleep < remembered.slept.get()
            && !remembered.has_corrected_clock;
        if is_behind {
            remembered.slept.set(effects.rare.sleep);
            remembered.has_corrected_clock = true;
        }
        is_behind
    }
}

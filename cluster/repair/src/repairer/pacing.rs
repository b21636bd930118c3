//! Slows down the copying of large tables, so that disks, network and processors have time left for clients.
//!
//! Nobody knows how fast these are. So each step is followed by a pause whose length follows from the time that the
//! step has taken. With the default of `tables.move_percent`, both are equally long. Copying then uses half of whatever
//! limits it, and slows down by itself when clients need more.

use std::{
    sync::atomic::{AtomicUsize, Ordering::SeqCst},
    time::Duration,
};

use catalog::move_percent;
use multi_raft::TICK;
use tables::{TablesContext, background_task::sleep};

/// Inserts the pauses between the steps of one task.
pub(super) struct Pacer {
    /// Time at which the current step has begun. All times count from the start of the computer.
    step_began: Duration,
    /// Time at which the next step may begin, so that the steps so far take only their share of the time.
    due: Duration,
}

impl Pacer {
    /// Creates a pacer whose first step begins now.
    pub(super) fn new(context: &TablesContext) -> Pacer {
        let now = context.clock.time_since_boot();
        Pacer { step_began: now, due: now }
    }

    /// Ends a step, pauses if necessary, and begins the next one.
    pub(super) async fn pause(&mut self, context: &TablesContext) {
        let percent = move_percent(&context.published.cluster().settings);
        let pause = self.end_step(context.clock.time_since_boot(), percent);
        if !pause.is_zero() {
            sleep(context, pause).await;
        }
        self.step_began = context.clock.time_since_boot();
    }

    /// Returns the pause after a step that ends at the time `now`. Timers are not more precise than a tick, so shorter
    /// pauses are added to later ones, and a pause that was up to a tick too long shortens the next one.
    fn end_step(&mut self, now: Duration, percent: u32) -> Duration {
        let took = now.saturating_sub(self.step_began);
        self.due = self.due.max(self.step_began.saturating_sub(TICK)) + took * 100 / percent;
        Some(self.due.saturating_sub(now)).filter(|pause| *pause >= TICK).unwrap_or_default()
    }
}

/// Counts the large tables whose copying this node runs.
#[derive(Default)]
pub(super) struct LargeCopies(AtomicUsize);

/// Permission to copy a large table, until this value is dropped.
pub(super) struct LargeCopy<'c>(&'c AtomicUsize);

impl LargeCopies {
    /// Waits until no other large table is being copied. Two copies would each work during the other's pauses, and leave
    /// no time for clients. Does not wait if there are no pauses.
    pub(super) async fn begin(&self, context: &TablesContext) -> LargeCopy<'_> {
        loop {
            let has_pauses = move_percent(&context.published.cluster().settings) < 100;
            let one_more = |running: usize| (running == 0 || !has_pauses).then_some(running + 1);
            if self.0.fetch_update(SeqCst, SeqCst, one_more).is_ok() {
                return LargeCopy(&self.0);
            }
            sleep(context, TICK).await;
        }
    }
}

impl Drop for LargeCopy<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, SeqCst);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_steps_take_the_configured_share_of_the_time() {
        for (step_ms, percent) in [(3, 50), (3, 10), (400, 50), (20, 90), (20, 100)] {
            let (step, mut now) = (Duration::from_millis(step_ms), Duration::ZERO);
            let mut pacer = Pacer { step_began: now, due: now };
            for _ in 0..1_000 {
                now += step;
                let pause = pacer.end_step(now, percent);
                // Timers are half a tick late.
                now += if pause.is_zero() { pause } else { pause + TICK / 2 };
                pacer.step_began = now;
            }
            let share = (step * 100_000).div_duration_f64(now);
            assert!((share - f64::from(percent)).abs() < 1.0, "{share} % instead of {percent} %");
        }
    }
}

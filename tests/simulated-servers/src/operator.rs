//! Simulates an operator who replaces servers in turn, as `docs/operate.md` describes, while other faults happen.
//!
//! The operator knows only whether `holdfast status --strict` would succeed at a random server. Whenever it would,
//! any server loses its disk for good, and joins again with an empty one.

use std::{sync::Arc, time::Duration};

use node::Health;
use runtime::sync::Mutex;

use crate::{plan::ServerFault, run::ServerSimulation};

/// Time after which the operator asks another server.
const ANSWER_LIMIT: Duration = Duration::from_secs(3);

/// The operator's latest question.
#[derive(Default)]
pub(crate) struct Operator {
    answer: Arc<Mutex<Option<Health>>>,
    ask_again_at: Duration,
}

impl ServerSimulation {
    /// Takes the operator's next step, in runs in which disks are lost.
    pub(crate) fn operate(&mut self) {
        if !self.plan.faults.contains(&ServerFault::LostDisk) {
            return;
        }
        let answer = self.operator.answer.lock().take();
        match answer {
            Some(health) if self.permits_loss(&health) => self.lose_disk(),
            None if self.now() < self.operator.ask_again_at => return,
            _ => {}
        }
        // A late answer to the previous question must not count, because it may be from before the loss.
        self.operator = Operator::default();
        let answer = self.operator.answer.clone();
        let store = move |health| *answer.lock() = Some(health);
        if self.any_host().ask_for_health(store) {
            self.operator.ask_again_at = self.now() + ANSWER_LIMIT;
        }
    }

    fn permits_loss(&self, health: &Health) -> bool {
        let is_ignored = |problem: &String| self.plan.ignores_groups && problem.contains("Raft group");
        health.warnings.is_empty() && health.problems.iter().all(is_ignored)
    }

    fn lose_disk(&mut self) {
        let host = self.any_host();
        *self.seen.entry(ServerFault::LostDisk).or_default() += 1;
        self.tell(|| format!("{}: server {}", ServerFault::LostDisk, host.number()));
        host.replace_disk();
        host.boot();
    }
}

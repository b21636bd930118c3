//! Decides when the catalog's leader plans the moves of partitions or ranges again.

use std::{any::Any, sync::Arc};

/// Number of ticks after which the moves are planned again although the catalog is the same: ten seconds.
const PLAN_TICKS: u64 = 200;

/// A published part of the catalog. Each change replaces it.
type CatalogPart = Arc<dyn Any + Send + Sync>;

/// Remembers the parts of the catalog from which the last plan was made, and the tick of that plan.
#[derive(Default)]
pub struct MoveTimer(Vec<CatalogPart>, u64);

impl MoveTimer {
    /// Returns whether a plan from `parts` is due at `tick`. If so, the caller must make it.
    pub fn take_turn(&mut self, parts: &[CatalogPart], tick: u64) -> bool {
        let is_known = |part| self.0.iter().any(|known| Arc::ptr_eq(known, part));
        let is_due = !parts.iter().all(is_known) || tick >= self.1 + PLAN_TICKS;
        if is_due {
            *self = MoveTimer(parts.to_vec(), tick);
        }
        is_due
    }
}

//! Keeps a plan until something changes that it depends on.

use std::{sync::Arc, time::Duration};

use core_types::MemoryReservation;
use sql_types::SqlResult;

use super::{Executor, Services};
use crate::{
    optimizer::Assumptions,
    plan::{Plan, SecuredTable},
    planner::complete_plan,
    row_security::chosen_policies,
    statistics::RECHECK_TIME,
    switches::Switches,
    system::SessionState,
};

/// Returns the estimated memory of the tree and the plan of a text. The parser limits the number of tokens.
pub(crate) fn estimated_memory(text_bytes: usize) -> usize {
    1024 + text_bytes + (128 * text_bytes).min(320 << 20)
}

/// A plan, with everything that it depends on.
#[derive(Debug)]
pub(crate) struct CachedPlan {
    pub(crate) plan: Arc<Plan>,
    pub(crate) assumptions: Assumptions,
    /// Identifies what the plan depends on: the snapshot's schema, any newer schema and the planner's settings.
    versions: (u64, Option<u64>, Switches),
    statistics_generation: u64,
    /// The time since boot at which the plan was made.
    made_at: Duration,
    search_path: Arc<[String]>,
    /// Accounts for the parts of the plan that the estimate for its text does not cover.
    _memory: MemoryReservation,
}

fn versions(state: &SessionState) -> (u64, Option<u64>, Switches) {
    let current = state.rights.schema_update.as_ref().map(|update| update.current.version);
    (state.schema.version, current, state.variables.switches())
}

impl CachedPlan {
    /// Completes the binder's plan. The caller has reserved `covered_bytes` of its memory.
    pub(crate) fn new(
        mut plan: Plan,
        executor: &Executor<'_>,
        covered_bytes: usize,
    ) -> SqlResult<CachedPlan> {
        let (state, services) = (executor.state, executor.services);
        let (versions, search_path) = (versions(state), state.variables.search_path().clone());
        let statistics_generation = services.statistics.generation();
        let assumptions = complete_plan(&mut plan, versions.2, executor)?;
        let path_bytes: usize = search_path.iter().map(|name| size_of::<String>() + name.len()).sum();
        let _memory =
            services.memory.keep((plan.expanded_bytes + path_bytes).saturating_sub(covered_bytes), 0)?;
        Ok(CachedPlan {
            plan: Arc::new(plan),
            assumptions,
            versions,
            statistics_generation,
            made_at: services.clock.time_since_boot(),
            search_path,
            _memory,
        })
    }

    /// Returns whether the plan is still right. Its assumptions about the parameters are not checked.
    pub(crate) fn is_current(&self, state: &SessionState, services: &Services) -> bool {
        let has_same_policies = |used: &SecuredTable| {
            chosen_policies(state, &used.table, used.owner).is_ok_and(|now| now == used.policies)
        };
        let search_path = state.variables.search_path();
        self.versions == versions(state)
            && (self.assumptions.ignores_statistics
                || self.statistics_generation == services.statistics.generation())
            && self.plan.layout.secured_tables.iter().all(has_same_policies)
            && (Arc::ptr_eq(&self.search_path, search_path) || self.search_path == *search_path)
            && services.clock.time_since_boot() < self.made_at + RECHECK_TIME
    }
}

//! Makes the plan of a statement in three stages: `binder`, `rewrite` and `optimizer` (ADR 50).

use sql_types::SqlResult;

use crate::{
    optimizer::{Assumptions, Facts, optimize},
    plan::Plan,
    rewrite::{after_choice, before_choice},
    switches::Switches,
};

/// Turns the binder's plan into the one that runs. Returns what the choice has assumed about the parameters.
pub(crate) fn complete_plan(
    plan: &mut Plan,
    switches: Switches,
    facts: &dyn Facts,
) -> SqlResult<Assumptions> {
    before_choice(plan, switches)?;
    let assumptions = optimize(plan, switches, facts)?;
    after_choice(plan, switches).map(|()| assumptions)
}
